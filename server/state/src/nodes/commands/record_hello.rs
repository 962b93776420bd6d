use serde::{Deserialize, Serialize};

mod cloned_identity;
pub(crate) mod key_use;

use crate::{
    Digest, NodeId, Reason, Refusal, State,
    facts::{Facts, Preflight},
    limits,
    message::msg,
    nodes::record::SERVER_CHECK,
    record::{Attachment, JobKinds, Node},
    state::Context,
};

/// Records that a node's agent has connected, with the agent's version and the machine's current
/// facts.
///
/// If `key` is set, the node's identity is verified first. If the key turns out to be copied, the
/// node is locked (quarantined) and nothing else is recorded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordHello {
    /// The node.
    pub node: NodeId,
    /// The kernel's boot ID.
    pub boot_id: String,
    /// The agent's version.
    pub agent_version: String,
    /// The hardware facts that the machine reports. They are unverified.
    pub facts: Facts,
    /// The result of the agent's preflight check.
    pub preflight: Preflight,
    /// Whether the agent is simulated: it does everything except run kubeadm.
    pub simulated: bool,
    /// The kinds of jobs that the agent supports.
    pub job_kinds: JobKinds,
    /// The gRPC stream on which the agent's message arrived.
    pub stream: Option<Attachment>,
    /// The SHA-256 of the SPKI of the agent's key. Set only at the start of a stream.
    pub key: Option<Digest>,
    /// The ID of the agent process. Set only for the first message of a gRPC stream, and 0
    /// otherwise.
    pub instance: u64,
    /// Whether the agent reports that another connection has replaced its previous one.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub was_taken_over: bool,
}

impl RecordHello {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let node = state.node(&self.node)?;
        node.check_unlocked()?;
        node.check_approved()?;
        if let Some(key) = &self.key {
            // A copy that has renewed first could have changed the recorded hardware, to displace the real machine.
            if !node.identity.forced_renewal.retired.contains(key) {
                cloned_identity::check_hardware(state, &self.node, &self.facts, self.instance)?;
            }
            key_use::confirm_key(state, &self.node, key)?;
            cloned_identity::detect_clone(state, &self)?;
            if state.node(&self.node)?.locked.is_some() {
                return Ok(());
            }
        }
        let node = state.node(&self.node)?;
        let (facts, mut preflight) = (cloned_identity::own_facts(state, node, self.facts), self.preflight.bounded());
        // A machine must not report findings under the server's check name.
        preflight.findings.retain(|finding| finding.check != SERVER_CHECK);
        let has_new_id = node.boot_id.is_empty() || node.facts.machine_id != facts.machine_id;
        if node.facts != facts {
            state.change_node(&self.node, |node| {
                node.facts = facts;
                node.facts_revision += 1;
            })?;
        }
        state.note_report(&self.node, &preflight);
        let Some(node) = state.nodes.get_mut(&self.node) else { return Err(Refusal::not_found("node", self.node)) };
        let boot_id = limits::clip_to(&self.boot_id, limits::CLAIM_MAX);
        let rebooted = !node.boot_id.is_empty() && node.boot_id != boot_id;
        node.boot_id = boot_id;
        node.agent_version = limits::clip_to(&self.agent_version, limits::CLAIM_MAX);
        // A simulated node is exempt from safety checks, so a real one must not become one.
        node.simulated = self.simulated && (node.simulated || node.preflight.is_none());
        node.job_kinds = self.job_kinds;
        record_seen(node, self.stream, context);
        if node.preflight.as_ref().map(comparable) != Some(comparable(&preflight)) {
            node.preflight_revision += 1;
            // During an attempt the join itself changes the machine, so keep the result. The report
            // is evaluated again before the next attempt.
            node.preflight_passed = node.preflight_passed && !node.steps.is_empty();
            let before = node.preflight.replace(preflight);
            state.pause_on_report(&self.node, before.as_ref());
        }
        state.adopt_join_attempt(&self.node);
        state.note_key_revision(&self.node);
        state.note_boot_from_disk(&self.node);
        if rebooted {
            state.node_event(false, Reason::NodeRebooted, msg::node_rebooted(), &self.node);
        }
        if has_new_id {
            state.warn_of_machine_id(&self.node);
        }
        record_responsive(state, &self.node);
        Ok(())
    }
}

/// Records that the node's agent is connected on the given stream.
fn record_seen(node: &mut Node, stream: Option<Attachment>, Context { now_ms, .. }: Context) {
    // The agent that was given the job may have been replaced by an older version.
    let (known, why) = (node.job_kinds, msg::job_kind_unsupported());
    node.withdraw_jobs(|job| !known.contains(job.kind), why, now_ms);
    node.last_seen_ms = now_ms;
    node.probed_ms = None;
    // A late report from an earlier stream must not override the agent's current connection.
    let is_newest = |stream: &Attachment| node.attached.is_none_or(|at| !stream.is_older_than(&at));
    if let Some(stream) = stream.filter(is_newest) {
        node.serves_logs &= node.attached == Some(stream);
        (node.attached, node.departure) = (Some(stream), None);
    }
}

/// Recomputes the status of a node, and of the pending machines that share its hardware
/// identifiers, after the node's agent has responded.
fn record_responsive(state: &mut State, id: &NodeId) {
    state.record_probe_answer(id);
    state.detect_pending_clone(id);
    state.end_clock_mismatch(id);
    state.refresh_node(id);
}

/// Returns a normalised copy of a preflight report, for detecting changes. Truncates the clock
/// offset to whole minutes, and drops any finding that a Muster server added.
fn comparable(report: &Preflight) -> Preflight {
    // Offsets below 1 minute are harmless, and larger ones are reported as findings.
    let clock_offset_ms = report.clock_offset_ms / 60_000;
    let findings = report.findings.iter().filter(|finding| finding.check != SERVER_CHECK).cloned().collect();
    Preflight { clock_offset_ms, findings, ..report.clone() }
}
