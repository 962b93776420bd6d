//! Reports machines whose agent is disconnected, as one problem per machine or as a single problem
//! for their pool.

use muster_proto::admin::v1::{Node, disconnection::Cause as DisconnectCause};
use muster_proto::{Fix, fix};

use super::{FleetView, Kind, LISTED_NAMES_MAX, Problem, Severity, control_planes, duration_suffix, truncated_list};
use crate::maintenance;
use crate::show::{is_being_removed, label};

/// Seconds after which a disconnected machine needs attention. A reboot takes less time.
const DISCONNECT_GRACE_S: i64 = 5 * 60;
/// Divisor for the fraction of disconnected machines at which a pool needs attention immediately.
/// For example, 10 means one tenth of the pool.
const POOL_SHARE: usize = 10;
/// Seconds allowed for an agent's routine reconnection, such as after a certificate renewal.
const RECONNECTS_WITHIN_S: i64 = 2;
/// Seconds that an agent needs to connect to another server after losing its connection. Its retry
/// backoff is at most 30 s.
const RETURNS_WITHIN_S: i64 = 60;
/// Machines that stopped responding within this many seconds of each other are considered to have
/// failed together.
const SIMULTANEOUS_WINDOW_S: i64 = 60;
/// Seconds after which a disconnected machine is more likely decommissioned than broken.
const GONE_S: i64 = 7 * 86_400;

const FENCED: &str = "it is fenced: it is powered off, and Kubernetes may run its Pods elsewhere";

/// A machine whose agent is disconnected, with the cause and the duration in seconds.
#[derive(Clone, Copy)]
struct Disconnected<'a> {
    node: &'a Node,
    how: DisconnectCause,
    seconds: i64,
}

impl Disconnected<'_> {
    /// Checks whether the agent may merely be reconnecting, to the same server or another one.
    fn may_be_reconnecting(&self) -> bool {
        self.seconds < if self.how == DisconnectCause::Unseen { RETURNS_WITHIN_S } else { RECONNECTS_WITHIN_S }
    }
}

/// Returns the problems for the disconnected machines of one pool.
pub(super) fn of_pool(known: &FleetView<'_>, pool: &[&Node]) -> Vec<Problem> {
    let missed = pool.iter().filter_map(|node| {
        let disconnected = node.disconnected.as_ref().filter(|_| !maintenance::is_rebooting(known, node))?;
        Some(Disconnected { node, how: disconnected.how(), seconds: known.since(disconnected.since.as_ref()) })
    });
    let mut missed: Vec<Disconnected<'_>> = missed.collect();
    missed.sort_by_key(|one| (one.seconds, &one.node.name));
    let is_dark = missed.iter().filter(|one| !one.may_be_reconnecting()).count() * POOL_SHARE >= pool.len();
    let (needing, waiting): (Vec<_>, Vec<_>) = missed
        .into_iter()
        .partition(|one| one.seconds >= DISCONNECT_GRACE_S || (is_dark && !one.may_be_reconnecting()));
    let mut problems = Vec::new();
    let apart_max = if is_dark { 1 } else { LISTED_NAMES_MAX };
    for (severity, all, apart_max) in
        [(Severity::Broken, needing, apart_max), (Severity::Notice, waiting, LISTED_NAMES_MAX)]
    {
        let found = match all.as_slice() {
            [latest, .., earliest] if all.len() > apart_max => vec![pool_problem(known, &all, (latest, earliest))],
            few => few.iter().map(|one| machine_problem(known, one)).collect(),
        };
        problems.extend(found.into_iter().map(|problem| Problem { severity: severity.into(), ..problem }));
    }
    problems
}

/// Returns the problem kind, reason and first suggested step for a type of disconnection.
fn describe_disconnect(how: DisconnectCause) -> (Kind, &'static str, Fix) {
    match how {
        DisconnectCause::Silent => (
            Kind::Silent,
            "it stopped responding: its power is off, its network is down, or it hangs",
            fix!["check its power and network cable, and on its console" => "ip address", "ip route"],
        ),
        DisconnectCause::Closed => (
            Kind::AgentCrashed,
            "its agent closed the connection unexpectedly: it was killed, or crashed",
            fix![
                "on the machine" => "systemctl restart muster-agent", "journalctl -u muster-agent -n 50";
            ],
        ),
        DisconnectCause::Stopped => (
            Kind::AgentStopped,
            "its agent was stopped on purpose, or the machine was shut down",
            fix!["switch the machine on, or on the machine" => "systemctl start muster-agent"],
        ),
        DisconnectCause::Unseen => (
            Kind::Disconnection,
            "its agent has not reconnected since its server stopped or closed the connection",
            fix!["check that the machine is running, and there" => "systemctl status muster-agent"],
        ),
    }
}

/// Returns the suggested fix for a disconnected machine: inspect it, or remove it. Removal is
/// suggested first if the machine has been disconnected for a long time.
fn advice(known: &FleetView<'_>, one: &Disconnected<'_>, mut inspect: Fix) -> Fix {
    let name = super::machines::argument(known, one.node);
    if one.node.has_bmc && !one.node.fenced {
        inspect.extend(fix!["if it is off" => "muster node power on {name}"]);
    }
    // The fleet refuses to remove a cluster's only control plane.
    if one.node.only_control_plane {
        return [inspect, fix!["do not remove it: it is the only control plane of its cluster"]].concat();
    }
    let remove = control_planes::removal_of(known, one.node, "if it is gone for good");
    if one.node.fenced {
        [fix!["once it is repaired" => "muster node unfence {name}"], remove].concat()
    } else if one.seconds >= GONE_S {
        [remove, introduced_by("otherwise ", inspect)].concat()
    } else {
        [inspect, remove].concat()
    }
}

fn introduced_by(words: &str, mut steps: Fix) -> Fix {
    steps.iter_mut().take(1).for_each(|first| first.text.insert_str(0, words));
    steps
}

fn machine_problem(known: &FleetView<'_>, one: &Disconnected<'_>) -> Problem {
    let (name, (kind, reason, inspect)) = (label(one.node), describe_disconnect(one.how));
    let what = format!("{name} is disconnected{}", duration_suffix(one.seconds));
    let reason = if one.node.fenced { FENCED } else { reason };
    Problem { nodes: vec![one.node.id.clone()], ..Problem::new(kind, name, &what, reason, advice(known, one, inspect)) }
}

/// Creates a single problem for several disconnected machines in one pool. The problem's duration
/// is counted from the most recent disconnection.
fn pool_problem(
    known: &FleetView<'_>,
    all: &[Disconnected<'_>],
    (latest, earliest): (&Disconnected<'_>, &Disconnected<'_>),
) -> Problem {
    let Node { cluster, pool, .. } = latest.node;
    let subject = format!("{cluster}/{pool}");
    let disconnected_together = all.iter().all(|one| one.how == DisconnectCause::Silent)
        && earliest.seconds - latest.seconds <= SIMULTANEOUS_WINDOW_S;
    let guess = if disconnected_together { ", all at once (the same switch or power supply?)" } else { "" };
    let what =
        format!("{} machines of {subject} are disconnected{}{guess}", all.len(), duration_suffix(latest.seconds));
    let reasons = [DisconnectCause::Silent, DisconnectCause::Closed, DisconnectCause::Stopped, DisconnectCause::Unseen]
        .into_iter()
        .filter_map(|how| {
            let names: Vec<&str> = all.iter().filter(|one| one.how == how).map(|one| label(one.node)).collect();
            (!names.is_empty())
                .then(|| format!("{}: {}", truncated_list(names.into_iter()), describe_disconnect(how).1))
        });
    let reason = reasons.collect::<Vec<_>>().join(". ");
    let first = advice(known, latest, describe_disconnect(latest.how).2);
    let list = fix!["to list them" => "muster get nodes --cluster {cluster} --pool {pool}"];
    let next = [list, introduced_by(&format!("begin with {}: ", label(latest.node)), first)].concat();
    let nodes = all.iter().map(|one| one.node.id.clone()).collect();
    Problem { nodes, ..Problem::new(Kind::PoolDisconnected, &subject, &what, &reason, next) }
}

/// Returns why a machine is disconnected, or what its removal waits for. Returns `None` if it is connected.
pub fn reason(node: &Node) -> Option<&str> {
    let removal = node.maintenance.as_ref().filter(|it| is_being_removed(node) && !it.message.is_empty());
    let reboots = node.maintenance.as_ref().is_some_and(|maintenance| maintenance.reconnect_deadline.is_some());
    node.disconnected.as_ref().map(|disconnected| {
        if let Some(removal) = removal {
            removal.message.as_str()
        } else if node.fenced {
            FENCED
        } else if reboots {
            "Muster requested a reboot"
        } else {
            describe_disconnect(disconnected.how()).1
        }
    })
}
