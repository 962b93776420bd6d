//! Handles CertificateSigningRequests. Each decision is committed to the Raft log, then the CSR is
//! approved or denied at the resourceVersion that was examined.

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
    jiff::Timestamp,
};
use kube::{Api, Client, ResourceExt as _, api::PostParams};
use muster_state::{
    ClusterId, NodeName,
    command::DecideCsr,
    csr::{CsrClaim, CsrDecision, NextAction},
    limits,
};
use tokio_util::sync::CancellationToken;

use super::{
    csr_claim,
    error::LinkError,
    http_calls::with_timeout,
    nodes,
    watcher::{Event, LISTED_MAX, Watcher, too_many_objects},
};
use crate::{
    clock::now_ms,
    store::{ProposeError, StateStore},
};

/// The maximum number of CSRs to remember as awaiting manual approval. They are remembered so that
/// they are not submitted to Raft repeatedly.
const WAITING_MAX: usize = 1_000;

/// The interval between checks of whether a CSR whose approval was postponed can now be decided.
const HELD_POLL_INTERVAL: Duration = Duration::from_millis(500);

/// How long after a bootstrap token's deletion an API server may still have it cached.
const TOKEN_CACHE_TTL: Duration = Duration::from_millis(limits::TOKEN_CACHE_TTL_MS);

/// Watches CSRs and approves or denies them until an error occurs. Cancels `listed` to signal that
/// the initial list has been processed.
pub(crate) async fn watch(
    client: Client,
    store: &StateStore,
    cluster: &ClusterId,
    listed: &CancellationToken,
) -> Result<Infallible, LinkError> {
    let (api, nodes, mut watcher) = (Api::all(client.clone()), Api::all(client.clone()), Watcher::new(client));
    let (waiting, held, token_deleted_at) = (BTreeSet::new(), BTreeMap::new(), BTreeMap::new());
    let mut requests = Requests { api: &api, nodes: &nodes, store, cluster, waiting, held, token_deleted_at };
    let mut ticks = tokio::time::interval(HELD_POLL_INTERVAL);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let (mut changes, mut declared) = (store.watch_cluster_record(cluster), declared_addresses(store, cluster));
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
            _ = ticks.tick(), if !requests.held.is_empty() => requests.check_held().await?,
            // A kubelet repeats its request only after 15 minutes.
            Ok(()) = changes.changed(), if !requests.waiting.is_empty() => {
                let now = declared_addresses(store, cluster);
                if std::mem::replace(&mut declared, now) != declared {
                    requests.waiting.clear();
                    requests.settle_all(Watcher::new(api.clone().into_client()).list().await?).await?;
                }
            }
        }
    }
}

/// Returns each node that the cluster file lists, with its `address`.
fn declared_addresses(store: &StateStore, cluster: &ClusterId) -> Vec<(NodeName, String)> {
    store.read(|state| {
        let nodes = state.clusters.get(cluster).into_iter().flat_map(|it| it.spec.named_nodes());
        nodes.map(|(_, node)| (node.name.clone(), node.address.clone())).collect()
    })
}

struct Requests<'a> {
    api: &'a Api<CertificateSigningRequest>,
    nodes: &'a Api<Node>,
    store: &'a StateStore,
    cluster: &'a ClusterId,
    /// The UIDs of CSRs that await manual approval.
    waiting: BTreeSet<String>,
    /// The CSRs whose approval has been postponed, by UID.
    held: BTreeMap<String, HeldRequest>,
    /// The time at which this server first saw that each CSR's bootstrap token was deleted, by CSR
    /// UID. Uses the monotonic clock, because the servers' wall clocks may differ.
    token_deleted_at: BTreeMap<String, Instant>,
}

/// The last observed version of a CSR whose approval is delayed.
#[derive(Clone)]
struct HeldRequest {
    request: CertificateSigningRequest,
    claim: CsrClaim,
}

impl Requests<'_> {
    async fn settle_all(&mut self, all: Vec<CertificateSigningRequest>) -> Result<(), LinkError> {
        // Requests that are missing from the new list are no longer held.
        self.held.clear();
        for request in all {
            self.settle(request, Round::Any).await?;
        }
        self.token_deleted_at.retain(|uid, _| self.held.contains_key(uid));
        Ok(())
    }

    async fn check_held(&mut self) -> Result<(), LinkError> {
        let now_ms = self.store.now_ms();
        let actions: Vec<(String, NextAction)> = self.store.read(|state| {
            let action = |(uid, held): (&String, &HeldRequest)| {
                (uid.clone(), state.next_csr_action(self.cluster, uid, &held.claim, now_ms))
            };
            self.held.iter().map(action).collect()
        });
        let mut due = BTreeSet::new();
        for (uid, action) in actions {
            match action {
                NextAction::KeepWaiting => {}
                NextAction::AwaitCaches | NextAction::CheckOtherRequests => {
                    let deleted_for = self.token_deleted_at.entry(uid.clone()).or_insert_with(Instant::now).elapsed();
                    if action == NextAction::CheckOtherRequests && deleted_for >= TOKEN_CACHE_TTL {
                        due.insert(uid);
                    }
                }
                NextAction::Decide => {
                    if let Some(held) = self.held.get(&uid).cloned() {
                        self.settle(held.request, Round::Any).await?;
                    }
                }
            }
        }
        if due.is_empty() { Ok(()) } else { self.settle_due(due).await }
    }
}

/// The kind of a CSR evaluation: a regular one, or the final one after the CSR's approval was
/// postponed.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Round {
    Any,
    /// The final evaluation of a CSR whose approval was postponed. By this time, its bootstrap
    /// token can no longer create another CSR.
    Last,
}

impl Requests<'_> {
    /// Approves or denies the CSRs whose approval delay has ended. First lists and evaluates all
    /// other CSRs, because the watch may not yet have delivered a second CSR that uses the same
    /// bootstrap token.
    async fn settle_due(&mut self, due: BTreeSet<String>) -> Result<(), LinkError> {
        let all = Watcher::new(self.api.clone().into_client()).list().await?;
        let is_due = |request: &CertificateSigningRequest| request.uid().is_some_and(|uid| due.contains(&uid));
        let (last, first): (Vec<_>, Vec<_>) = all.into_iter().partition(is_due);
        self.held.retain(|uid, _| !due.contains(uid));
        for request in first {
            self.settle(request, Round::Any).await?;
        }
        for request in last {
            self.settle(request, Round::Last).await?;
        }
        Ok(())
    }

    /// Stores a CSR whose approval is postponed. Fails if more than `LISTED_MAX` such CSRs are
    /// stored.
    fn hold(&mut self, uid: String, held: HeldRequest) -> Result<(), LinkError> {
        self.held.insert(uid, held);
        if self.held.len() > LISTED_MAX { Err(too_many_objects(self.api.resource_url())) } else { Ok(()) }
    }

    fn forget(&mut self, uid: &str) {
        self.waiting.remove(uid);
        self.held.remove(uid);
        self.token_deleted_at.remove(uid);
    }

    async fn settle(&mut self, request: CertificateSigningRequest, round: Round) -> Result<(), LinkError> {
        let uid = request.uid().unwrap_or_default();
        if is_settled(&request) {
            self.forget(&uid);
            return Ok(());
        }
        let mut claim = csr_claim::from_csr(&request);
        let line = self.store.read(|state| state.join_command_node_name(self.cluster, &claim).cloned());
        if let Some(name) = line {
            claim.node_is_ready = nodes::find(self.nodes, &name).await?.is_some_and(|node| node.ready);
        }
        let now_ms = self.store.now_ms();
        let action = self.store.read(|state| state.next_csr_action(self.cluster, &uid, &claim, now_ms));
        let waits = match action {
            NextAction::KeepWaiting | NextAction::AwaitCaches => true,
            NextAction::CheckOtherRequests => round == Round::Any,
            NextAction::Decide => false,
        };
        if waits {
            return self.hold(uid, HeldRequest { request, claim });
        }
        self.held.remove(&uid);
        let initial_verdict = self.store.read(|state| state.judge_csr(self.cluster, &uid, &claim));
        // Requests that are ignored or already waiting are not proposed to the Raft log.
        if self.waiting.contains(&uid) || initial_verdict == CsrDecision::Ignore {
            return Ok(());
        }
        let (cluster, name, digest) = (self.cluster.clone(), request.name_any(), csr_claim::digest(&request));
        let decide = DecideCsr { cluster, uid: uid.clone(), name, digest, claim: claim.clone() };
        let decided = self.store.propose(decide).await;
        // A rejected proposal for one request must not block the others.
        if let Err(ProposeError::Refused(why)) = &decided {
            tracing::warn!(request = ?request.name_any(), err = %why, "skipping a certificate request");
            return Ok(());
        }
        match decided? {
            CsrDecision::Approve => {
                write_verdict(
                    self.api,
                    request,
                    "Approved",
                    "the request matches the identity expected for this bootstrap token",
                )
                .await
            }
            CsrDecision::Deny(why) => write_verdict(self.api, request, "Denied", &why.to_string()).await,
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

/// Checks whether the CSR was already approved or denied, or its signer has failed.
fn is_settled(request: &CertificateSigningRequest) -> bool {
    let status = request.status.as_ref();
    status.is_some_and(|status| {
        status.certificate.is_some() || status.conditions.as_ref().is_some_and(|all| !all.is_empty())
    })
}

/// Writes the Approved or Denied condition to a CSR. A conflict is ignored, because the watch will
/// deliver the changed CSR again.
async fn write_verdict(
    api: &Api<CertificateSigningRequest>,
    mut request: CertificateSigningRequest,
    verdict: &str,
    why: &str,
) -> Result<(), LinkError> {
    let now = Time(Timestamp::from_second((now_ms() / 1000).cast_signed()).unwrap_or_default());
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
    match with_timeout("approval", api.replace_subresource("approval", &name, &PostParams::default(), &request)).await {
        Ok(_) => Ok(()),
        Err(LinkError::Conflict | LinkError::Absent) => Ok(()),
        Err(LinkError::Rejected(why)) => {
            tracing::warn!(request = %name, err = %why, "the API server rejected the approval or denial of a certificate request");
            Ok(())
        }
        Err(other) => Err(other),
    }
}
