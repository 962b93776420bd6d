//! Formatting of nodes.

use std::collections::BTreeMap;

use jiff::Timestamp;
use muster_model::{Facts, Preflight, condition::NodeCondition, enums::OsUpdates};
use muster_proto::admin::v1::{
    Condition, Kind, ListEventsRequest, Node, StepStatus, node::HealthProblem, node_maintenance::Step, put,
};
use muster_proto::enrolment::v1::Phase;

use crate::certificate_renewal::output::certificate_rows;
use crate::client::Session;
use crate::console::{CellColour, Console, Table, age, format_timestamp, plain, span, timestamp};
use crate::exit::Failure;
use crate::show::condition::{self, condition_summary};
use crate::show::listing::Item;
use crate::show::{self, Columns, Fields, in_maintenance, label, node_name, render_description};
use crate::verdict::disconnected_reason;

const COLUMNS: Columns =
    Columns { all: "NAME ROLE STATUS VERSION AGE POOL ADDRESS AGENT RUNTIME UPDATES MESSAGE", narrow: 5 };

/// Builds the table for `get nodes`.
pub(crate) fn node_table(nodes: &[Node], wide: bool, now: Timestamp) -> Table {
    let mut table = COLUMNS.table(wide);
    for node in nodes {
        table.row(COLUMNS.cut(wide, cells(node, now))).highlight("STATUS", Some(highlight(node)));
    }
    table
}

/// Returns a node's status message for a table, such as why it is disconnected or not Ready.
fn message(node: &Node, now: Timestamp) -> String {
    match node.disconnected.as_ref().zip(disconnected_reason(node)) {
        Some((disconnected, reason)) => format!("disconnected for {}: {reason}", age(disconnected.since.as_ref(), now)),
        None => match (in_maintenance(node), failed_condition(node)) {
            (None, Some(failed)) => format!("{}: {}", condition_summary(failed), failed.message),
            (doing, _) => doing.unwrap_or(&node.message).to_owned(),
        },
    }
}

/// Returns the first failing condition of a node whose phase is Ready. A condition that only
/// reports a pending configuration update is returned only if no other condition is failing.
fn failed_condition(node: &Node) -> Option<&Condition> {
    let failing = node.conditions.iter().filter(|it| node.phase() == Phase::Ready && show::is_failing(it));
    failing.min_by_key(|it| is_outdated(it))
}

/// Checks whether a failing condition only says that the node awaits a configuration update.
fn is_outdated(condition: &Condition) -> bool {
    condition.r#type == <&str>::from(NodeCondition::ConfigurationApplied)
}

fn cells(node: &Node, now: Timestamp) -> [String; 11] {
    let none = Preflight::default();
    let report = node.preflight.as_deref().unwrap_or(&none);
    [
        label(node).to_owned(),
        node.role.clone(),
        phase_in_table(node),
        report.kubelet_version.clone(),
        age(node.created.as_ref(), now),
        node.pool.clone(),
        node.facts.as_ref().and_then(|facts| facts.addresses.first().cloned()).unwrap_or_default(),
        node.agent_version.clone(),
        report.container_runtime.replacen(' ', "://", 1),
        updates(report).unwrap_or_default(),
        message(node, now),
    ]
}

/// Formats the numbers of a machine's pending updates, such as `12 (3 security)`.
pub fn updates(report: &Preflight) -> Option<String> {
    let count = |updates: OsUpdates| report.pending_updates.get(updates.word());
    let security = count(OsUpdates::Security).filter(|count| **count > 0).map(|count| format!(" ({count} security)"));
    Some(format!("{}{}", count(OsUpdates::All)?, security.unwrap_or_default()))
}

/// Formats the configuration generation that the node runs. Empty if it has reported none.
fn generation(node: &Node) -> String {
    if node.configuration_generation == 0 { String::new() } else { node.configuration_generation.to_string() }
}

/// Returns the machine's reported host name if it differs from the node's name.
pub fn other_host_name(node: &Node) -> String {
    let host = node.facts.as_ref().map(|facts| &facts.hostname);
    host.filter(|host| !node.name.is_empty() && **host != node.name).map(|host| plain(host)).unwrap_or_default()
}

/// Formats a node's phase for display, such as `Ready`, `Ready (simulated)` or `Disconnected (was
/// Ready)`.
pub fn shown_phase(node: &Node) -> String {
    if node.disconnected.is_some() {
        // The Node of a machine that is off becomes NotReady.
        let was_ready = node.health_problem() == muster_proto::admin::v1::node::HealthProblem::NotReady;
        return format!("Disconnected (was {})", if was_ready { Phase::Ready } else { node.phase() }.as_str_name());
    }
    let result = matches!(node.phase(), Phase::Ready | Phase::WaitingForNodeReady);
    let mark = if node.simulated && result { " (simulated)" } else { "" };
    format!("{}{mark}", node.phase().as_str_name())
}

/// Formats a node's phase for a table. Appends "(no agent)" if the agent exited after joining, "(token
/// refused)" if a pending machine's enrolment token was rejected, or "(cordoned)" if a user must uncordon it.
fn phase_in_table(node: &Node) -> String {
    let mark = match &node.facts {
        // The agent was started with `--once`.
        _ if node.phase() == Phase::Ready && !node.connected && node.disconnected.is_none() => " (no agent)",
        Some(facts) if node.phase() == Phase::PendingApproval && !facts.refused_token.is_empty() => " (token refused)",
        _ if show::step(node) == Step::Drained && node.disconnected.is_none() => " (cordoned)",
        _ => "",
    };
    format!("{}{mark}", shown_phase(node))
}

fn highlight(node: &Node) -> CellColour {
    match node.phase() {
        _ if node.disconnected.is_some() || node.health_problem() != HealthProblem::Healthy => CellColour::Bad,
        _ if show::step(node) == Step::Failed => CellColour::Bad,
        Phase::Ready if show::step(node) != Step::Idle => CellColour::Pending,
        Phase::Ready if failed_condition(node).is_some_and(is_outdated) => CellColour::Pending,
        Phase::Ready if failed_condition(node).is_some() => CellColour::Bad,
        Phase::Ready => CellColour::Good,
        Phase::Failed | Phase::Locked => CellColour::Bad,
        _ => CellColour::Pending,
    }
}

/// Builds the `describe node` output, without events.
pub(crate) fn node_fields(node: &Node, now: Timestamp) -> Fields {
    let mut fields = Fields::default();
    let yes = |is: bool| if is { "yes" } else { "no" };
    let in_phase = node
        .phase_since
        .as_ref()
        .filter(|_| node.disconnected.is_none())
        .map(|_| format!(", for {}", age(node.phase_since.as_ref(), now)));
    fields
        .add("Name", node.name.clone())
        .add("Id", node.id.clone())
        .add("Cluster", node.cluster.clone())
        .add("Pool", node.pool.clone())
        .add("Role", node.role.clone())
        .add("Phase", shown_phase(node) + &in_phase.unwrap_or_default())
        .add("Message", message(node, now))
        .add("Maintenance", maintenance(node))
        .add("Generation", generation(node))
        .add("OS installed", if node.os_installed { "yes: boots from its disk" } else { "" })
        .add("May wipe disk", node.wipe_disks.join(", "))
        .add("Ready source", node.ready_source.clone())
        .add("Simulated", if node.simulated { "yes: kubeadm was not run" } else { "" })
        .add("Locked", yes(node.locked))
        .add("Attempt", node.attempt.to_string())
        .add("Assurance", node.assurance.clone())
        .add("Key fingerprint", node.key_fingerprint.clone())
        .add("Device key", node.device_key.clone())
        .add("Certificate", certificate(node))
        .add("Bootstrap token", node.bootstrap_token_id.clone())
        .add("Node uid", node.node_uid.clone())
        .add("Source address", node.from.clone())
        .add("Connected", yes(node.connected))
        .add("Agent", node.agent_version.clone())
        .add("Boot id", node.boot_id.clone())
        .add("Created", format_timestamp(node.created.as_ref()))
        .add("Last seen", format_timestamp(node.last_seen.as_ref()));
    condition::add_conditions(&mut fields, &node.conditions, now);
    add_reported_facts(&mut fields, node);
    requests(&mut fields, node);
    steps(&mut fields, &node.steps);
    failure(&mut fields, node, now);
    timeline(&mut fields, node, now);
    fields
}

/// Adds a section that lists the node's CSRs, each with the bootstrap token that it used and its
/// approval decision.
fn requests(fields: &mut Fields, node: &Node) {
    let mut table = Table::new(["REQUEST", "TOKEN", "JUDGED", "AT", "UID", "DIGEST"]);
    for request in &node.requests {
        let judged = match (&request.held_until, request.held, request.approved) {
            (Some(until), true, _) => format!("held until {}", format_timestamp(Some(until))),
            (None, true, _) => "held".to_owned(),
            (_, false, true) => "approved".to_owned(),
            (_, false, false) => "denied".to_owned(),
        };
        table.row([
            request.name.clone(),
            request.bootstrap_token_id.clone(),
            judged,
            format_timestamp(request.at.as_ref()),
            request.uid.clone(),
            request.digest.clone(),
        ]);
    }
    fields.table("Certificate requests", &table);
}

fn maintenance(node: &Node) -> String {
    node.maintenance.as_ref().map_or_else(String::new, |it| match &it.ended {
        Some(ended) => format!("last {} ended {}", it.purpose, format_timestamp(Some(ended))),
        None => format!("{}, {}: {}", it.purpose, it.step().as_str_name(), it.message),
    })
}

fn certificate(node: &Node) -> String {
    match &node.certificate_not_after {
        None => String::new(),
        until => format!("until {}, generation {}", format_timestamp(until.as_ref()), node.generation),
    }
}

/// Adds the machine's self-reported facts and, if it has sent one, its preflight report.
pub(crate) fn add_reported_facts(fields: &mut Fields, node: &Node) {
    let title = format!("Reported by the machine (revision {})", node.facts_revision);
    let facts = node.facts.as_ref().map(|facts| (title, facts.rows()));
    let rows = node.preflight.as_ref().map(|report| [report.rows(), certificate_rows(node)].concat());
    let preflight = rows.map(|rows| ("Preflight".to_owned(), rows));
    for (title, rows) in facts.into_iter().chain(preflight) {
        fields.section(title);
        for (label, value) in rows {
            fields.below(label, value);
        }
    }
}

fn steps(fields: &mut Fields, steps: &[StepStatus]) {
    let mut table = Table::new(["STEP", "STATE", "PHASE", "ELAPSED"]);
    for step in steps {
        let elapsed = if step.started.is_some() { span(step.elapsed_ms / 1000) } else { String::new() };
        table.row([step.id.clone(), step.state().as_str_name().to_owned(), step.phase.clone(), elapsed]);
    }
    fields.table("Steps", &table);
}

fn failure(fields: &mut Fields, node: &Node, now: Timestamp) {
    let Some(failure) = &node.failure else { return };
    let retry = failure.retry_at.as_ref().map(|at| format_timestamp(Some(at))).unwrap_or_default();
    fields
        .section("Last failure")
        .below("Step", failure.step.clone())
        .below("Cause", failure.cause.clone())
        .below("Message", failure.message.clone())
        .below("Rule", failure.rule.clone())
        .below("Failures", failure.failures.to_string())
        .below("Ago", age(failure.at.as_ref(), now))
        .below("Retried at", retry);
}

fn timeline(fields: &mut Fields, node: &Node, now: Timestamp) {
    let mut table = Table::new(["PHASE", "ENTERED", "TOOK"]);
    for phase in &node.timeline {
        let entered = timestamp(phase.entered_unix_ms);
        let took = match phase.left_unix_ms {
            0 => format!("{} so far", age(Some(&entered), now)),
            left => span(left.saturating_sub(phase.entered_unix_ms) / 1000),
        };
        table.row([phase.phase().as_str_name().to_owned(), format_timestamp(Some(&entered)), took]);
    }
    fields.table("Timeline", &table);
}

#[cfg(test)]
mod tests;

impl Item for Node {
    const KIND: &'static str = "Node";
    const LIST: &'static str = "NodeList";
    const WIDTHS: &'static [u16] = &[16, 13, 21, 8, 5];
    const WATCHED: Kind = Kind::Node;
    const CLUSTER: Option<fn(&Self) -> &str> = Some(|node| node.cluster.as_str());

    fn of(item: put::Item) -> Vec<Self> {
        if let put::Item::Node(one) = item { vec![one] } else { Vec::new() }
    }

    fn name(&self) -> String {
        node_name(self)
    }

    fn label(&self) -> String {
        format!("node/{}", label(self))
    }

    fn table(items: &[Self], wide: bool, now: Timestamp) -> Table {
        node_table(items, wide, now)
    }

    fn next(&self) -> &str {
        &self.next
    }

    fn is_new_machine(&self) -> bool {
        self.offer.is_some() && !self.has_duplicate_hardware && self.restorable_name.is_empty()
    }

    fn note(&self) -> Option<String> {
        let is_special = |facts: &Facts| !facts.refused_token.is_empty() || !facts.was_node.is_empty();
        let is_due =
            self.has_duplicate_hardware || self.next.is_empty() || self.facts.as_deref().is_some_and(is_special);
        let lacks_name = !self.pool.is_empty() && self.offer.as_ref().is_some_and(|offer| !offer.note.is_empty());
        let is_due = is_due || self.has_caveat || lacks_name || self.matches_removed_node;
        (is_due && !self.from.is_empty()).then(|| format!("{}: {}", self.id, self.message))
    }

    fn explanation(&self, now: Timestamp) -> Option<String> {
        let is_pending = self.phase() == Phase::PendingApproval;
        let why = if is_pending { show::phase_reason(self).to_owned() } else { message(self, now) };
        if why.is_empty() || highlight(self) == CellColour::Good || self.note().is_some() {
            return None;
        }
        // A machine without a name is listed by its ID, which tells a user nothing.
        let facts = self.facts.as_ref().filter(|facts| self.name.is_empty() && !facts.hostname.is_empty());
        let host = facts.map(|facts| format!(" (host name {})", muster_model::claim::word(&facts.hostname)));
        Some(format!("{}{}: {why}", label(self), host.unwrap_or_default()))
    }

    /// Returns the labels that the machine reports.
    fn labels(&self) -> BTreeMap<String, String> {
        self.facts.as_ref().map(|facts| facts.labels.clone()).unwrap_or_default()
    }
}

/// Prints the details of a node.
pub(crate) async fn describe_node(node: &Node, session: &Session, console: &mut Console) -> Result<(), Failure> {
    let request = ListEventsRequest { node: node.id.clone(), ..ListEventsRequest::default() };
    let screen = render_description(node_fields(node, console.now()), request, &node.next, session, console).await?;
    console.print_result("Node", node, &node_name(node), &screen)
}
