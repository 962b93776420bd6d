//! `muster wait`: waits until a node or a cluster meets a condition, and prints the progress.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

use muster_model::condition::{ClusterCondition, NodeCondition};
use muster_proto::admin::v1::{Cluster, Kind, ListNodesRequest, Node, WatchRequest, node::HealthProblem, put::Item};
use muster_proto::admin::v1::{ListServersRequest, Rollout, Server, server::State as ServerState};
use muster_proto::enrolment::v1::Phase;
use strum::VariantArray;

use crate::args::{Condition, Subject, WaitArgs};
use crate::client::{RetryPolicy, Session, Update, Watch, one_node};
use crate::cluster::output::{kubeconfig_command, running_version};
use crate::common_args::Globals;
use crate::console::{Console, plain, span};
use crate::exit::{Exit, Failure};
use crate::maintenance::rollout;
use crate::node::critical_path::CriticalPath;
use crate::node::output::shown_phase;
use crate::operation;
use crate::show::condition::condition_summary;
use crate::show::{self, node_name};
use crate::verdict::disconnected_reason;

/// The default timeout of `muster wait`, long enough for machines to boot from the network.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(30 * 60);

/// The interval between lists of the servers. Unlike a watch, each list is confirmed by a quorum.
const VOTERS_POLL_INTERVAL: Duration = Duration::from_millis(500);

/// How long a wait that has timed out may take to find the reason.
const DIAGNOSIS_TIMEOUT: Duration = Duration::from_secs(2);

/// Returns what the cluster's running rollout waits for. A log shows that only once it has lasted.
async fn rollout_waits(name: &str, session: &Session) -> Option<String> {
    let cluster = session.cluster(name).await.ok()?;
    let newest = operation::newest(&cluster.id, rollout::TYPES, session).await.ok()??;
    (!newest.waits.is_empty()).then(|| newest.waits.join("; "))
}

pub(crate) async fn run(
    args: &WaitArgs,
    session: &Session,
    globals: &Globals,
    console: &mut Console,
) -> Result<Exit, Failure> {
    let limit = globals.timeout.unwrap_or(DEFAULT_TIMEOUT);
    let seen = RefCell::new(String::from("no status received"));
    let waiting = async {
        match (&args.subject, &args.condition) {
            (Subject::Node(id), Condition::Phase(phase)) => {
                let goal = NodeGoal::Phase(super::phase::parse(phase)?);
                Box::pin(node(id, goal, globals.cluster.as_deref(), session, &seen, console)).await
            }
            (Subject::Node(id), Condition::Healthy(kind)) => {
                let goal = NodeGoal::Healthy(parse_type(kind)?);
                Box::pin(node(id, goal, globals.cluster.as_deref(), session, &seen, console)).await
            }
            (Subject::Cluster(name), Condition::Ready { control_planes, workers }) => {
                let goal = ClusterGoal::Ready { control_planes: *control_planes, workers: *workers };
                Box::pin(cluster(name, goal, session, &seen, console)).await
            }
            (Subject::Cluster(name), Condition::Healthy(kind)) => {
                Box::pin(cluster(name, ClusterGoal::Healthy(parse_type(kind)?), session, &seen, console)).await
            }
            (Subject::Cluster(name), Condition::Version(version)) => {
                Box::pin(cluster(name, ClusterGoal::Version(version), session, &seen, console)).await
            }
            (Subject::Fleet, Condition::Voters(count)) => Box::pin(voters(*count, session, &seen, console)).await,
            (Subject::Fleet, _) | (_, Condition::Voters(_)) => {
                Err(usage_error("for the fleet, and only for it, use: muster wait fleet --for voters=3"))
            }
            (Subject::Node(_), Condition::Ready { .. } | Condition::Version(_)) => {
                Err(usage_error("this condition applies to clusters; for a node, use --for phase=Ready"))
            }
            (Subject::Cluster(_), Condition::Phase(_)) => Err(usage_error(
                "this condition applies to nodes; for a cluster, use --for control-planes=3,workers=40",
            )),
        }
    };
    let outcome = tokio::time::timeout(limit, waiting).await;
    if let (Err(_), Subject::Cluster(name)) = (&outcome, &args.subject)
        && let Ok(Some(waits)) = tokio::time::timeout(DIAGNOSIS_TIMEOUT, Box::pin(rollout_waits(name, session))).await
    {
        let explained = format!("{}; {}", seen.borrow(), plain(&waits));
        seen.replace(explained);
    }
    match outcome {
        Ok(result) => result.map(|()| Exit::Done),
        Err(_) => Err(Failure::new(
            Exit::TimedOut,
            format!("timed out after {}; last seen: {}", span(limit.as_secs()), seen.borrow()),
        )
        .with_next(match &args.subject {
            Subject::Fleet => "muster get servers".to_owned(),
            Subject::Node(id) => format!("muster describe node {id}"),
            Subject::Cluster(name) => format!("muster describe cluster {name}; muster get nodes --cluster {name}"),
        })),
    }
}

/// Waits until a quorum confirms that `count` voters respond to the leader.
async fn voters(count: usize, session: &Session, seen: &RefCell<String>, console: &mut Console) -> Result<(), Failure> {
    let request = ListServersRequest::default();
    loop {
        let progress = match session.call(async |client| client.servers().list_servers(request).await).await {
            Ok(list) => {
                let votes = |server: &&Server| matches!(server.state(), ServerState::Leader | ServerState::Follower);
                let found = list.items.iter().filter(votes).count();
                let progress = format!("voters {found}/{count}");
                if found >= count {
                    return console.print_result("ServerList", &list, "fleet", &format!("fleet: {progress}"));
                }
                progress
            }
            Err(failure) if matches!(failure.exit, Exit::Unreachable | Exit::Sealed) => failure.message,
            Err(failure) => return Err(failure),
        };
        if seen.replace(progress.clone()) != progress {
            console.info(&progress);
        }
        tokio::time::sleep(VOTERS_POLL_INTERVAL).await;
    }
}

fn usage_error(message: &str) -> Failure {
    Failure::new(Exit::Usage, message)
}

/// Parses the type of a condition, ignoring case.
fn parse_type<T: VariantArray + Copy + Into<&'static str>>(text: &str) -> Result<T, Failure> {
    T::VARIANTS.iter().copied().find(|kind| text.eq_ignore_ascii_case((*kind).into())).ok_or_else(|| {
        let all: Vec<&str> = T::VARIANTS.iter().map(|kind| (*kind).into()).collect();
        Failure::new(Exit::Invalid, format!("unknown condition {:?}; expected one of {}", plain(text), all.join(", ")))
    })
}

/// Checks the status condition of type `kind` in `all`. Returns its summary as `Ok` if it is
/// healthy, or as `Err` if it is unhealthy or not reported yet.
fn check(all: &[muster_proto::admin::v1::Condition], kind: &'static str) -> Result<String, String> {
    match show::find_condition(all, kind) {
        Some(condition) if show::is_healthy(condition) => Ok(condition_summary(condition)),
        Some(condition) => Err(condition_summary(condition)),
        // The servers omit this condition when there is no drift.
        None if kind == <&str>::from(ClusterCondition::Drifted) && !all.is_empty() => Ok("no drift".to_owned()),
        None if kind == <&str>::from(NodeCondition::DiskDegraded) && !all.is_empty() => Ok("not degraded".to_owned()),
        None if kind == <&str>::from(ClusterCondition::AddonsReady) && !all.is_empty() => Ok("no add-ons".to_owned()),
        None => Err(format!("condition {kind} is not reported yet")),
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum NodeGoal {
    Phase(Phase),
    Healthy(NodeCondition),
}

impl NodeGoal {
    /// Checks whether `node` is in the state that `muster wait` is waiting for. If it is, returns
    /// `Ok` with text to print after the node's name, such as ` is Ready`. Otherwise returns `Err`
    /// with a progress message.
    fn check(self, node: &Node) -> Result<String, String> {
        match self {
            // The last reported phase of a disconnected machine may be stale.
            Self::Phase(phase) if node.phase() == phase && (phase != Phase::Ready || node.disconnected.is_none()) => {
                Ok(format!(" is {}", shown_phase(node)))
            }
            Self::Phase(_) => Err(progress_of(node)),
            Self::Healthy(kind) => check(&node.conditions, kind.into()).map(|summary| format!(": {summary}")),
        }
    }
}

/// Waits until a node is in the state requested with `--for`. The node need not exist yet, because
/// a node listed in the cluster file appears only when its machine boots and enrols.
async fn node(
    id: &str,
    goal: NodeGoal,
    cluster: Option<&str>,
    session: &Session,
    seen: &RefCell<String>,
    console: &mut Console,
) -> Result<(), Failure> {
    let id = id.strip_prefix("node/").unwrap_or(id);
    let (node, cluster) = (id.to_owned(), cluster.unwrap_or_default().to_owned());
    let nodes = Some(ListNodesRequest { node, cluster, ..ListNodesRequest::default() });
    let begin = || Watch::new(&[Kind::Node], WatchRequest { nodes: nodes.clone(), ..WatchRequest::default() });
    let (mut watch, mut found) = (begin(), BTreeMap::new());
    // The node's ID, once found. Later nodes that match the same query are ignored.
    let mut meant: Option<String> = None;
    loop {
        match watch.next(session, RetryPolicy::Endless).await? {
            Update::Put(key, item) => {
                if let Item::Node(node) = *item
                    && meant.as_ref().is_none_or(|meant| *meant == key)
                {
                    found.insert(key, node);
                }
            }
            // Restart the watch, because another machine may enrol under the same name.
            Update::Removed(_, key) if found.contains_key(&key) => {
                (watch, found, meant) = (begin(), BTreeMap::new(), None)
            }
            Update::Removed(..) => {}
            Update::Synced if found.is_empty() => {
                let absent = format!("no node {id:?}");
                if seen.replace(absent.clone()) != absent {
                    console.info(&format!("{absent}: waiting for it to enrol"));
                }
            }
            Update::Synced => {
                let node = one_node(id, found.values().cloned().collect())?;
                match goal.check(&node) {
                    Ok(result) => {
                        let name = plain(&node_name(&node));
                        console.print_result("Node", &node, &name, &format!("{name}{result}"))?;
                        // This call only provides a hint, so its failure does not affect the
                        // result.
                        if !node.simulated
                            && goal == NodeGoal::Phase(Phase::Ready)
                            && let Ok(cluster) = session.cluster(&node.cluster).await
                        {
                            console.next(&kubeconfig_command(&cluster).unwrap_or_default());
                        }
                        return Ok(());
                    }
                    Err(progress) if seen.replace(progress.clone()) != progress => console.info(&progress),
                    Err(_) => {}
                }
                found.retain(|key, _| *key == node.id);
                meant = Some(node.id);
            }
        }
    }
}

fn has_been_ready(node: &Node) -> bool {
    node.timeline.iter().any(|time| time.phase() == Phase::Ready)
}

/// Formats a node's progress, such as `n1: JoiningEtcd (reason)`.
fn progress_of(node: &Node) -> String {
    let text = format!("{}: {}", plain(show::label(node)), plain(&shown_phase(node)));
    let why = disconnected_reason(node).unwrap_or(&node.message);
    if why.is_empty() { text } else { format!("{text} ({})", plain(why)) }
}

#[derive(Debug, Clone, Copy)]
enum ClusterGoal<'a> {
    Ready { control_planes: Option<u32>, workers: Option<u32> },
    Healthy(ClusterCondition),
    Version(&'a str),
}

/// The reason why a cluster does not yet meet the goal that `muster wait` is waiting for.
enum Pending {
    /// The cluster has too few Ready nodes. Contains the counts, such as `control planes 1/3,
    /// workers 0/40`.
    Nodes(String),
    /// The summary of a condition that is not healthy yet, or of another unmet requirement.
    Condition(String),
}

impl ClusterGoal<'_> {
    /// Checks whether `cluster` is in the state that `muster wait` is waiting for. Returns `Ok`
    /// with a summary, or `Err` with the requirement that is not met yet.
    fn check(self, cluster: &Cluster) -> Result<String, Pending> {
        let healthy = |kind: ClusterCondition| check(&cluster.conditions, kind.into()).map_err(Pending::Condition);
        if self.rollout(cluster).is_some_and(|rollout| rollout.ended.is_none()) {
            return Err(Pending::Condition("a rollout is running".to_owned()));
        }
        let (control_planes, workers) = match self {
            Self::Healthy(kind) => return healthy(kind),
            Self::Version(version) => {
                let runs = format!("runs {}", plain(running_version(cluster)));
                return if cluster.running_version == version { Ok(runs) } else { Err(Pending::Condition(runs)) };
            }
            Self::Ready { control_planes: None, workers: None } => {
                (cluster.control_planes_desired, cluster.workers_desired)
            }
            Self::Ready { control_planes, workers } => (control_planes.unwrap_or(0), workers.unwrap_or(0)),
        };
        let (planes_ready, workers_ready) = (cluster.control_planes_ready, cluster.workers_ready);
        let counts = format!("control planes {planes_ready}/{control_planes}, workers {workers_ready}/{workers}");
        if planes_ready < control_planes || workers_ready < workers {
            return Err(Pending::Nodes(counts));
        }
        let mut needed = ClusterCondition::VARIANTS.iter().copied().filter(|kind| {
            kind.affects_control_plane() || matches!(kind, ClusterCondition::ApiAccess | ClusterCondition::DnsReady)
        });
        needed.try_for_each(|kind| healthy(kind).map(drop))?;
        for kind in [ClusterCondition::EtcdDataIntact, ClusterCondition::VirtualIpReady] {
            if show::find_condition(&cluster.conditions, kind).is_some() {
                healthy(kind)?;
            }
        }
        if self.includes_configuration() {
            let addons = (!cluster.addons.is_empty()).then_some(ClusterCondition::AddonsReady);
            for kind in [ClusterCondition::ConfigurationApplied, ClusterCondition::Drifted].into_iter().chain(addons) {
                check(&cluster.conditions, kind.into()).map_err(|summary| {
                    let condition = show::find_condition(&cluster.conditions, kind).filter(|it| !it.message.is_empty());
                    let message = condition.map(|it| format!(": {}", plain(&it.message))).unwrap_or_default();
                    Pending::Condition(format!("{summary}{message}"))
                })?;
            }
        }
        Ok(counts)
    }

    /// Checks whether this goal also requires the cluster's configuration and add-ons to match its cluster
    /// file. That is the case only for `--for ready`, which specifies no node counts.
    fn includes_configuration(self) -> bool {
        matches!(self, Self::Ready { control_planes: None, workers: None })
    }

    /// Returns the cluster's rollout if this goal depends on its outcome.
    fn rollout(self, cluster: &Cluster) -> Option<&Rollout> {
        cluster.maintenance.as_ref()?.rollout.as_ref().filter(|rollout| match self {
            Self::Version(version) => show::is_upgrade(rollout) && (rollout.ended.is_none() || rollout.to == version),
            Self::Ready { .. } | Self::Healthy(_) => self.includes_configuration() && rollout.ended.is_none(),
        })
    }

    /// Returns an error if this wait goal depends on a rollout that has stopped or was cancelled,
    /// so that further waiting is pointless.
    fn failure(self, cluster: &Cluster) -> Option<Failure> {
        let applied = show::find_condition(&cluster.conditions, ClusterCondition::ConfigurationApplied);
        let describe = || format!("muster describe cluster {}", show::cluster_name(cluster));
        let (message, next) = match applied {
            Some(it) if it.reason == "RolloutStopped" => {
                (format!("the rollout has stopped: {}", it.message), describe())
            }
            Some(it) if it.reason == "RolloutCancelled" => (
                "the rollout was cancelled, so the cluster does not match its cluster file".to_owned(),
                "apply the new or the previous cluster file: muster cluster apply -f FILE".to_owned(),
            ),
            Some(it) if it.reason == "NodesLeftBehind" => (it.message.clone(), "muster status".to_owned()),
            Some(it) if it.reason == "NodesAhead" => (
                format!("the backup is older than the cluster: {}", it.message),
                "apply the current cluster file: muster cluster apply -f FILE".to_owned(),
            ),
            _ => return None,
        };
        let is_needed =
            self.includes_configuration() || matches!(self, Self::Healthy(ClusterCondition::ConfigurationApplied));
        is_needed.then(|| Failure::new(Exit::Failed, plain(&message)).with_next(plain(&next)))
    }
}

/// Waits for the operation of the cluster's running or last rollout.
async fn follow_rollout(
    cluster: &Cluster,
    session: &Session,
    seen: &RefCell<String>,
    console: &mut Console,
) -> Result<(), Failure> {
    let Some(newest) = operation::newest(&cluster.id, rollout::TYPES, session).await? else { return Ok(()) };
    seen.replace(plain(&format!("the {} {} is running", newest.r#type, newest.id)));
    let Err(failure) = operation::follow(&newest, session, console).await else { return Ok(()) };
    // A newer rollout may have replaced this one, and still reach the goal.
    let is_replaced =
        operation::newest(&cluster.id, rollout::TYPES, session).await?.is_some_and(|it| it.id != newest.id);
    if is_replaced { Ok(()) } else { Err(failure) }
}

/// Checks whether an ended upgrade's outcome no longer matters, because all nodes have its version by now.
fn is_superseded<'a>(upgrade: &Rollout, nodes: impl Iterator<Item = &'a Node>) -> bool {
    let mut versions = nodes.map(|node| node.preflight.as_ref().map(|it| &it.kubelet_version)).peekable();
    upgrade.ended.is_some() && versions.peek().is_some() && versions.all(|it| it == Some(&upgrade.to))
}

/// Prints the outcome of a successful wait for a cluster.
fn print_reached(cluster: &Cluster, text: &str, is_simulated: bool, console: &mut Console) -> Result<(), Failure> {
    let name = plain(&format!("cluster/{}", show::cluster_name(cluster)));
    console.print_result("Cluster", cluster, &name, &format!("{name}{text}"))?;
    console.next(&kubeconfig_command(cluster).filter(|_| !is_simulated).unwrap_or_default());
    Ok(())
}

/// Waits until a cluster is in the state requested with `--for`, and prints its nodes' progress in
/// the meantime.
async fn cluster(
    name: &str,
    goal: ClusterGoal<'_>,
    session: &Session,
    seen: &RefCell<String>,
    console: &mut Console,
) -> Result<(), Failure> {
    let mut cluster = session.cluster(name).await?;
    let name = plain(&format!("cluster/{}", show::cluster_name(&cluster)));
    let request = WatchRequest { cluster: cluster.id.clone(), ..WatchRequest::default() };
    let begin = || Watch::new(&[Kind::Node, Kind::Cluster], request.clone());
    let (mut watch, mut followed) = (begin(), None);
    let bar = console.progress_bar();
    // The last printed phase of each node, so that only changes are printed.
    let (mut phases, mut simulated, mut printed) = (BTreeMap::new(), "", None);
    let (mut nodes, mut saw_join) = (BTreeMap::new(), false);
    let watching = async {
        loop {
            match watch.next(session, RetryPolicy::Endless).await? {
                Update::Put(id, item) => match *item {
                    Item::Node(node) => {
                        simulated = if node.simulated { " (simulated)" } else { simulated };
                        // The failure reason arrives after the phase, and its message contains the
                        // fix.
                        let advice = (node.health_problem() != HealthProblem::Healthy).then(|| node.message.clone());
                        let now = (node.phase, node.disconnected.is_some(), advice);
                        if phases.insert(id.clone(), now.clone()) != Some(now) {
                            bar.suspend(|| console.info(&progress_of(&node)));
                        }
                        let was_joining = nodes.get(&id).is_some_and(|before| !has_been_ready(before));
                        saw_join |= was_joining && has_been_ready(&node);
                        nodes.insert(id, node);
                    }
                    Item::Cluster(now) => cluster = now,
                    _ => {}
                },
                Update::Removed(Kind::Cluster, _) => {
                    return Err(Failure::new(Exit::Conflict, format!("{name} was deleted")));
                }
                Update::Removed(..) => {}
                Update::Synced
                    if goal.rollout(&cluster).is_some_and(|it| {
                        !is_superseded(it, nodes.values()) && followed.replace(it.began) != Some(it.began)
                    }) =>
                {
                    bar.finish_and_clear();
                    Box::pin(follow_rollout(&cluster, session, seen, console)).await?;
                    // The old watch has queued outdated updates.
                    watch = begin();
                }
                Update::Synced => {
                    if let Some(failure) = goal.failure(&cluster) {
                        return Err(failure);
                    }
                    let (line, status) = match goal.check(&cluster) {
                        Ok(reached) => return Ok(reached),
                        Err(Pending::Nodes(counts)) => (None, counts),
                        Err(Pending::Condition(summary)) => (Some(format!("waiting: {summary}")), summary),
                    };
                    if let Some(line) = line.as_ref().filter(|_| line != printed) {
                        bar.suspend(|| console.info(line));
                    }
                    bar.set_message(status.clone());
                    seen.replace(status);
                    printed = line;
                }
            }
        }
    };
    let result = watching.await;
    bar.finish_and_clear();
    if let Some(path) = CriticalPath::find(nodes.values()).filter(|_| saw_join && result.is_ok()) {
        console.info(&path.to_string());
    }
    let ready = if matches!(goal, ClusterGoal::Ready { .. }) { " is Ready" } else { "" };
    print_reached(&cluster, &format!("{ready}{simulated}: {}", result?), !simulated.is_empty(), console)
}
