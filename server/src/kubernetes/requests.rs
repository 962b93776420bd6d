//! Handles certificate requests: each is decided in the log, then approved or denied at the
//! resource version that was examined.

use std::{
    collections::{BTreeMap, BTreeSet},
    convert::Infallible,
    time::{Duration, Instant},
};

use k8s_openapi::{
    api::{
        certificates::v1::{CertificateSigningRequest, CertificateSigningRequestCondition},
        core::v1::Node,
    },
    apimachinery::pkg::apis::meta::v1::Time,
};
use kube::{Api, Client, ResourceExt as _, api::PostParams};
use muster_state::{
    ClusterId,
    command::DecideCsr,
    csr::{CsrClaim, CsrDecision, NextAction},
    limits,
};
use tokio_util::sync::CancellationToken;

use super::{
    call::answer,
    claim, nodes,
    trouble::Trouble,
    watcher::{Event, LISTED_MAX, Watcher, too_many},
};
use crate::{
    clock::now_ms,
    ledger::{Ledger, ProposeError},
};

/// Maximum remembered requests that wait for a person. A remembered one is proposed only once per
/// link; others are proposed again.
const WAITING_MAX: usize = 1_000;

/// How often held requests are checked. They wait for time to pass, for their machines and for
/// their tokens.
const HELD_LOOK: Duration = Duration::from_millis(500);

/// After a token has been gone for this long, no API server still has it cached.
const FORGOTTEN: Duration = Duration::from_millis(limits::TOKEN_FORGOTTEN_MS);

/// Decides on requests until an error occurs. Cancels `listed` after the first list.
pub(super) async fn watch(
    client: Client,
    ledger: &Ledger,
    cluster: &ClusterId,
    listed: &CancellationToken,
) -> Result<Infallible, Trouble> {
    let (api, nodes, mut watcher) = (Api::all(client.clone()), Api::all(client.clone()), Watcher::new(client));
    let (waiting, held, fading) = (BTreeSet::new(), BTreeMap::new(), BTreeMap::new());
    let mut requests = Requests { api: &api, nodes: &nodes, ledger, cluster, waiting, held, fading };
    let mut ticks = tokio::time::interval(HELD_LOOK);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            event = watcher.next() => match event? {
                Event::Init => {
                    requests.settle_all(watcher.list().await?).await?;
                    listed.cancel();
                }
                Event::Apply(request) => requests.settle(request, Round::Any).await?,
                Event::Delete(request) => requests.forget(&request.uid().unwrap_or_default()),
                Event::InitApply(_) | Event::InitDone => {}
            },
            _ = ticks.tick(), if !requests.held.is_empty() => requests.look().await?,
        }
    }
}

struct Requests<'a> {
    api: &'a Api<CertificateSigningRequest>,
    nodes: &'a Api<Node>,
    ledger: &'a Ledger,
    cluster: &'a ClusterId,
    /// Requests that a person has to decide upon, by uid.
    waiting: BTreeSet<String>,
    /// Requests that are held, by uid: one for each machine that joins, and each printed line.
    held: BTreeMap<String, HeldRequest>,
    /// Since when each request's token is known to be gone, by uid. Uses the monotonic clock,
    /// because the servers' wall clocks may differ.
    fading: BTreeMap<String, Instant>,
}

/// A held request as it was looked at last.
#[derive(Clone)]
struct HeldRequest {
    request: CertificateSigningRequest,
    claim: CsrClaim,
}

impl Requests<'_> {
    async fn settle_all(&mut self, all: Vec<CertificateSigningRequest>) -> Result<(), Trouble> {
        // Requests that are missing from the new list are no longer held.
        self.held.clear();
        for request in all {
            self.settle(request, Round::Any).await?;
        }
        self.fading.retain(|uid, _| self.held.contains_key(uid));
        Ok(())
    }

    async fn look(&mut self) -> Result<(), Trouble> {
        let now_ms = self.ledger.now_ms();
        let looks: Vec<(String, NextAction)> = self.ledger.read(|state| {
            let look = |(uid, held): (&String, &HeldRequest)| {
                (uid.clone(), state.next_csr_action(self.cluster, uid, &held.claim, now_ms))
            };
            self.held.iter().map(look).collect()
        });
        let mut ripe = BTreeSet::new();
        for (uid, look) in looks {
            match look {
                NextAction::KeepWaiting => {}
                NextAction::AwaitCaches | NextAction::CheckOtherRequests => {
                    let gone_for = self.fading.entry(uid.clone()).or_insert_with(Instant::now).elapsed();
                    if look == NextAction::CheckOtherRequests && gone_for >= FORGOTTEN {
                        ripe.insert(uid);
                    }
                }
                NextAction::Decide => {
                    if let Some(held) = self.held.get(&uid).cloned() {
                        self.settle(held.request, Round::Any).await?;
                    }
                }
            }
        }
        if ripe.is_empty() { Ok(()) } else { self.settle_ripe(ripe).await }
    }
}

/// When a request is looked at.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Round {
    Any,
    /// After all other existing requests, once nobody can have made another with the same token.
    Last,
}

impl Requests<'_> {
    /// Decides requests that have been held long enough. It first lists and decides all others,
    /// because the watch may not yet have delivered a second request with the same token.
    async fn settle_ripe(&mut self, ripe: BTreeSet<String>) -> Result<(), Trouble> {
        let all = Watcher::new(self.api.clone().into_client()).list().await?;
        let is_ripe = |request: &CertificateSigningRequest| request.uid().is_some_and(|uid| ripe.contains(&uid));
        let (last, first): (Vec<_>, Vec<_>) = all.into_iter().partition(is_ripe);
        self.held.retain(|uid, _| !ripe.contains(uid));
        for request in first {
            self.settle(request, Round::Any).await?;
        }
        for request in last {
            self.settle(request, Round::Last).await?;
        }
        Ok(())
    }

    /// Holds a request. The limit is checked here too, because a watch can deliver more than a list
    /// may have.
    fn hold(&mut self, uid: String, held: HeldRequest) -> Result<(), Trouble> {
        self.held.insert(uid, held);
        if self.held.len() > LISTED_MAX { Err(too_many(self.api.resource_url())) } else { Ok(()) }
    }

    fn forget(&mut self, uid: &str) {
        self.waiting.remove(uid);
        self.held.remove(uid);
        self.fading.remove(uid);
    }

    async fn settle(&mut self, request: CertificateSigningRequest, round: Round) -> Result<(), Trouble> {
        let uid = request.uid().unwrap_or_default();
        if is_settled(&request) {
            self.forget(&uid);
            return Ok(());
        }
        let mut claim = claim::of(&request);
        let line = self.ledger.read(|state| state.line_name_of(self.cluster, &claim).cloned());
        if let Some(name) = line {
            claim.node_is_ready = nodes::find(self.nodes, &name).await?.is_some_and(|node| node.ready);
        }
        let now_ms = self.ledger.now_ms();
        let look = self.ledger.read(|state| state.next_csr_action(self.cluster, &uid, &claim, now_ms));
        let waits = match look {
            NextAction::KeepWaiting | NextAction::AwaitCaches => true,
            NextAction::CheckOtherRequests => round == Round::Any,
            NextAction::Decide => false,
        };
        if waits {
            return self.hold(uid, HeldRequest { request, claim });
        }
        self.held.remove(&uid);
        let first_look = self.ledger.read(|state| state.judge_csr(self.cluster, &uid, &claim));
        // Requests that are ignored or already waiting do not go through the log.
        if self.waiting.contains(&uid) || first_look == CsrDecision::Ignore {
            return Ok(());
        }
        let (cluster, name, digest) = (self.cluster.clone(), request.name_any(), claim::digest(&request));
        let decide = DecideCsr { cluster, uid: uid.clone(), name, digest, claim: claim.clone() };
        let decided = self.ledger.propose(decide).await;
        // A request that the state refuses must not block the others.
        if let Err(ProposeError::Refused(why)) = &decided {
            tracing::warn!(request = ?request.name_any(), err = %why, "a certificate request is left alone");
            return Ok(());
        }
        match decided? {
            CsrDecision::Approve => {
                conclude(self.api, request, "Approved", "it is what the holder of this token was to ask for").await
            }
            CsrDecision::Deny(why) => conclude(self.api, request, "Denied", &why).await,
            CsrDecision::Wait(_) => {
                if self.waiting.len() < WAITING_MAX {
                    self.waiting.insert(uid);
                }
                Ok(())
            }
            CsrDecision::Hold(_) => self.hold(uid, HeldRequest { request, claim }),
            CsrDecision::Ignore => Ok(()),
        }
    }
}

/// Whether the request was already approved or denied, or its signer has failed.
fn is_settled(request: &CertificateSigningRequest) -> bool {
    let status = request.status.as_ref();
    status.is_some_and(|status| {
        status.certificate.is_some() || status.conditions.as_ref().is_some_and(|all| !all.is_empty())
    })
}

/// Writes the verdict to the cluster. A conflict is ignored: the request has changed, and the watch
/// will deliver it again.
async fn conclude(
    api: &Api<CertificateSigningRequest>,
    mut request: CertificateSigningRequest,
    verdict: &str,
    why: &str,
) -> Result<(), Trouble> {
    let now = Time(k8s_openapi::jiff::Timestamp::from_second(seconds_now()).unwrap_or_default());
    let condition = CertificateSigningRequestCondition {
        type_: verdict.to_owned(),
        status: "True".to_owned(),
        reason: Some(format!("Muster{verdict}")),
        message: Some(why.to_owned()),
        last_update_time: Some(now.clone()),
        last_transition_time: Some(now),
    };
    request.status.get_or_insert_default().conditions.get_or_insert_default().push(condition);
    let name = request.name_any();
    match answer("approval", api.replace_subresource("approval", &name, &PostParams::default(), &request)).await {
        Ok(_) => Ok(()),
        Err(Trouble::Conflict | Trouble::Absent) => Ok(()),
        Err(Trouble::Rejected(why)) => {
            tracing::warn!(request = %name, err = %why, "the API server does not take a decision on a certificate request");
            Ok(())
        }
        Err(other) => Err(other),
    }
}

fn seconds_now() -> i64 {
    i64::try_from(now_ms() / 1000).unwrap_or_default()
}
