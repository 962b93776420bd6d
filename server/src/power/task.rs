//! The leader's work on BMCs: it does the steps of operations, and watches the machines that are fenced.
//!
//! A BMC cannot reject a former leader. The leader therefore commits each request, confirms its leadership,
//! and sends the request within [`SEND_WINDOW`] or never. A later leader waits for unanswered requests to expire.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::{Duration, Instant},
};

use futures_util::future::BoxFuture;
use muster_state::{
    ClusterId, NodeName, State,
    command::{AdvancePower, PowerEvent},
    power::{
        Position,
        record::{Bmc, PowerState, PowerStep},
    },
    record::Cluster,
};
use tokio::{
    sync::Semaphore,
    task::{AbortHandle, JoinSet},
    time::sleep,
};

use super::{
    connection::{BmcError, Response, SendBy},
    redfish::{Mutation, Redfish, System},
};
use crate::{
    context::Server,
    store::{ClusterQueue, DueClusters, ProposeError},
};

/// The interval at which all clusters are searched for work that time has made due.
const RESYNC_INTERVAL: Duration = Duration::from_secs(1);
/// How long after its leadership was confirmed the leader may send a request. It is shorter than an election.
const SEND_WINDOW: Duration = Duration::from_millis(500);
/// The interval between reads of a power state that is changing, and between attempts.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How long a BMC may be unreachable, or take to reach a power state, before its step fails.
const STEP_TIMEOUT: Duration = Duration::from_secs(120);
/// The interval between reads of a fenced machine's power state.
const FENCE_INTERVAL: Duration = Duration::from_secs(3);
/// The delay after a BMC of a fenced machine has refused a read. BMCs lock an account after a few failed logins.
const REFUSAL_DELAY: Duration = Duration::from_secs(300);
/// The maximum number of machines whose steps run at once.
const MACHINES_MAX: usize = 64;

/// Queries a cluster's etcd, and records its members. The etcd client is in a higher layer.
pub type RefreshEtcd = for<'a> fn(&'a Server, &'a ClusterId) -> BoxFuture<'a, Result<(), ProposeError>>;

/// The work on one BMC. When it changes, its task is replaced.
#[derive(Clone, PartialEq, Eq)]
struct Assignment {
    cluster: ClusterId,
    name: NodeName,
    bmc: Bmc,
    /// The step of an operation, or `None` to watch the fence.
    step: Option<(Position, PowerStep)>,
}

/// Runs the work on BMCs whenever this server is the Raft leader.
pub async fn run(server: Server, refresh_etcd: RefreshEtcd) {
    server.store.while_leading(|store| run_term(Server { store, ..server.clone() }, refresh_etcd)).await;
}

async fn run_term(server: Server, refresh_etcd: RefreshEtcd) {
    let (mut queue, slots) =
        (ClusterQueue::new(&server.store, RESYNC_INTERVAL), Arc::new(Semaphore::new(MACHINES_MAX)));
    let (mut tasks, mut running) =
        (JoinSet::new(), BTreeMap::<(ClusterId, NodeName), (Assignment, AbortHandle)>::new());
    loop {
        let due: BTreeSet<ClusterId> = match queue.take() {
            DueClusters::Only(changed) => changed,
            DueClusters::All => {
                let known = running.keys().map(|(cluster, _)| cluster);
                server.store.read(|state| state.clusters.keys().cloned().chain(known.cloned()).collect())
            }
        };
        for id in due {
            let now_ms = server.store.now_ms();
            let wanted = server.store.read(|state| state.clusters.get(&id).map(|it| assignments(state, it, now_ms)));
            let mut wanted = wanted.unwrap_or_default();
            running.retain(|(cluster, name), (assignment, task)| {
                let stays = *cluster != id || (!task.is_finished() && wanted.get(name) == Some(assignment));
                if !stays {
                    task.abort();
                }
                stays
            });
            wanted.retain(|name, _| !running.contains_key(&(id.clone(), name.clone())));
            for (name, assignment) in wanted {
                let task = tasks.spawn(work(server.clone(), assignment.clone(), slots.clone(), refresh_etcd));
                running.insert((id.clone(), name), (assignment, task));
            }
        }
        while tasks.try_join_next().is_some() {}
        let Ok(()) = queue.wait().await else { return };
        // One pass covers a burst of changes.
        sleep(RESYNC_INTERVAL / 10).await;
    }
}

fn assignments(state: &State, cluster: &Cluster, now_ms: u64) -> BTreeMap<NodeName, Assignment> {
    let fenced = cluster.machines.iter().filter_map(|(name, machine)| {
        machine.fence.as_ref().filter(|fence| fence.ended.is_none() && fence.off_ms.is_some()).map(|_| (name, None))
    });
    let tasks = state.power_tasks(cluster).filter(|task| state.needs_bmc(*task, now_ms));
    let steps = tasks.map(|task| (task.name, task.step().map(|step| (task.position(), step))));
    // A step replaces the watch of the same machine.
    let assign = |(name, step): (&NodeName, _)| {
        let bmc = cluster.bmc(name)?.clone();
        Some((name.clone(), Assignment { cluster: cluster.id.clone(), name: name.clone(), bmc, step }))
    };
    fenced.chain(steps).filter_map(assign).collect()
}

async fn work(server: Server, assignment: Assignment, slots: Arc<Semaphore>, refresh_etcd: RefreshEtcd) {
    let worker = Worker { server: &server, assignment: &assignment, refresh_etcd };
    match assignment.step {
        Some((_, step)) => {
            let _slot = slots.acquire().await;
            Box::pin(worker.run_step(step)).await;
        }
        None => Box::pin(worker.watch_fence()).await,
    }
    // The task is started again if its report was lost.
    sleep(POLL_INTERVAL).await;
}

struct Worker<'a> {
    server: &'a Server,
    assignment: &'a Assignment,
    refresh_etcd: RefreshEtcd,
}

impl Worker<'_> {
    async fn report(&self, event: PowerEvent) -> Result<(), BmcError> {
        let Assignment { cluster, name, step, .. } = self.assignment;
        let command =
            AdvancePower { cluster: cluster.clone(), name: name.clone(), position: step.map(|it| it.0), event };
        self.server.store.propose(command).await.map_err(|error| BmcError::Transient(error.to_string()))
    }

    async fn read(&self) -> Result<(Redfish<'_>, System), BmcError> {
        let Assignment { cluster, name, bmc, .. } = self.assignment;
        let client = Redfish::of(self.server, cluster, name, bmc)?;
        let system = client.system(name, bmc).await?;
        Ok((client, system))
    }

    /// Reports a fenced machine that is on. Off is reported only while a removal or a restore relies on it.
    async fn watch_fence(&self) {
        let Assignment { cluster, name, .. } = self.assignment;
        let is_relied_on = |state: &State| state.clusters.get(cluster).is_some_and(|it| state.relies_on_off(it, name));
        loop {
            let began_ms = self.server.store.now_ms();
            match self.read().await.map(|(_, system)| system.power_state()) {
                Ok(Some(state)) if state == PowerState::On || self.server.store.read(is_relied_on) => {
                    drop(self.report(PowerEvent::Read(state, began_ms)).await);
                }
                Err(BmcError::Permanent(why)) => {
                    tracing::warn!(node = %name, err = %why, "cannot read the power state of a fenced machine");
                    sleep(REFUSAL_DELAY).await;
                }
                Ok(_) | Err(BmcError::Transient(_)) => {}
            }
            sleep(FENCE_INTERVAL).await;
        }
    }

    async fn run_step(&self, step: PowerStep) {
        let (started, mut is_accepted, mut reported) = (Instant::now(), false, String::new());
        let event = loop {
            let why = match Box::pin(self.attempt(step, &mut is_accepted)).await {
                Ok(true) => {
                    // If this is lost, the request only expires later.
                    if is_accepted {
                        drop(self.report(PowerEvent::Answered).await);
                    }
                    break PowerEvent::Done;
                }
                Ok(false) => None,
                Err(BmcError::Permanent(why)) => break PowerEvent::Failed(why),
                Err(BmcError::Transient(why)) => Some(why),
            };
            if started.elapsed() >= STEP_TIMEOUT {
                let ignored =
                    || "the BMC does not report the requested state: check it in the BMC's interface".to_owned();
                break PowerEvent::Failed(why.unwrap_or_else(ignored));
            } else if let Some(why) = why.filter(|why| *why != reported) {
                drop(self.report(PowerEvent::Retrying(why.clone())).await);
                reported = why;
            }
            sleep(POLL_INTERVAL).await;
        };
        drop(self.report(event).await);
    }

    /// Returns whether the BMC shows the step's result. Otherwise sends the request, until one `is_accepted`.
    async fn attempt(&self, step: PowerStep, is_accepted: &mut bool) -> Result<bool, BmcError> {
        let (client, system) = self.read().await?;
        let requests = match (step, system.power_state()) {
            (PowerStep::Switch(wanted), Some(state)) if wanted == state => return Ok(true),
            (PowerStep::NetworkBoot, Some(PowerState::On)) => {
                let why = "it is powered on, so it would not boot: run `muster node power off` first";
                return Err(BmcError::Permanent(why.to_owned()));
            }
            (PowerStep::NetworkBoot, _) if *is_accepted => return client.boots_from_network(&system).await,
            (PowerStep::Switch(PowerState::Off), _) if !*is_accepted => {
                vec![client.reset_request(&system, PowerState::Off).await?]
            }
            (_, None) => return Ok(false),
            _ if *is_accepted => return Ok(false),
            (PowerStep::Switch(wanted), _) => vec![client.reset_request(&system, wanted).await?],
            _ => client.network_boot_requests(&system).await?,
        };
        let mut refusal = None;
        for request in requests {
            let response = self.send(&client, request).await?;
            let may_take_another = matches!(response.status.as_u16(), 400 | 405 | 412 | 428);
            match client.check(response) {
                Ok(_) => {
                    *is_accepted = true;
                    return Ok(false);
                }
                Err(error) if may_take_another => refusal = refusal.or(Some(error)),
                Err(error) => return Err(error),
            }
        }
        refusal.map_or(Ok(false), Err)
    }

    async fn send(&self, client: &Redfish<'_>, request: Mutation) -> Result<Response, BmcError> {
        Box::pin(self.ask_etcd()).await?;
        let connection = client.open().await?;
        self.report(PowerEvent::Send).await?;
        let send_by = SendBy::after(SEND_WINDOW);
        if !self.is_current().await || send_by.has_passed() {
            self.report(PowerEvent::Answered).await?;
            return Err(BmcError::Transient("the servers have not confirmed the leader in time".to_owned()));
        }
        let response = client.send(connection, request, send_by).await?;
        // A request that was accepted is in flight until its effect is seen.
        if response.status.is_client_error() {
            drop(self.report(PowerEvent::Answered).await);
        }
        Ok(response)
    }

    /// Records etcd's members now, if the commit of the next request depends on them.
    async fn ask_etcd(&self) -> Result<(), BmcError> {
        let Assignment { cluster, name, .. } = self.assignment;
        let depends = |state: &State| {
            state.power_task(cluster, name).is_some_and(|task| {
                task.is_pending_cut() && !task.work.allows_quorum_loss && state.may_hold_quorum(task.cluster, name)
            })
        };
        if !self.server.store.read(depends) {
            return Ok(());
        }
        (self.refresh_etcd)(self.server, cluster).await.map_err(|error| BmcError::Transient(error.to_string()))
    }

    /// Confirms with a quorum that this server still leads, and that the committed request is still wanted.
    async fn is_current(&self) -> bool {
        let (Assignment { cluster, name, step, .. }, store) = (self.assignment, &self.server.store);
        let is_wanted = |state: &State| {
            let task = state.power_task(cluster, name).filter(|task| Some(task.position()) == step.map(|it| it.0));
            task.is_some_and(|task| task.work.is_sent)
        };
        store.linearizable_read(is_wanted).await.unwrap_or_default() && store.is_in_own_term()
    }
}
