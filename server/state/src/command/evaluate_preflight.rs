use serde::{Deserialize, Serialize};

use crate::{NodeId, Reason, Refusal, State, facts::Finding, limits, message::msg, state::Context};

/// The check name of the finding that the server itself adds to a preflight report.
pub(crate) const SERVER_CHECK: &str = "Server";

/// Records whether a node's preflight report passes. No secret is sent to a node before it passes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EvaluatePreflight {
    /// The node.
    pub node: NodeId,
    /// The revision of the report that was evaluated.
    pub revision: u64,
    /// A blocking problem that the server found, such as version skew or a wrong clock. Empty if
    /// there is none.
    pub problem: String,
}

impl EvaluatePreflight {
    pub(super) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let node = state.node(&self.node)?;
        if node.preflight_revision != self.revision {
            return Err(Refusal::FactsChanged { what: msg::preflight_report() });
        }
        if node.preflight.is_none() {
            return Err(Refusal::not_found(msg::kind_preflight_report(), self.node));
        }
        let problem = limits::clip(&self.problem);
        let Some(node) = state.nodes.get_mut(&self.node) else { return Err(Refusal::not_found("node", self.node)) };
        let before = (node.preflight.clone(), node.preflight_judged, node.preflight_passed);
        let findings = node.preflight.as_mut().map(|report| &mut report.findings);
        let passed = findings.is_some_and(|findings| apply_server_finding(findings, &problem));
        node.preflight_passed = passed;
        node.preflight_judged = self.revision;
        if before == (node.preflight.clone(), node.preflight_judged, node.preflight_passed) {
            // The result has not changed, so no watcher is woken.
            return Ok(());
        }
        if passed {
            state.node_event(false, Reason::PreflightPassed, msg::preflight_passed(), &self.node);
        } else {
            let why = if problem.is_empty() { msg::see_preflight_findings() } else { problem.into() };
            state.node_event(true, Reason::PreflightFailed, why, &self.node);
        }
        state.refresh_node(&self.node);
        Ok(())
    }
}

/// Replaces the server's finding, which is listed first. Returns `true` if no finding is fatal.
fn apply_server_finding(findings: &mut Vec<Finding>, problem: &str) -> bool {
    findings.retain(|finding| finding.check != SERVER_CHECK);
    let is_fit = !findings.iter().any(|finding| finding.fatal);
    if problem.is_empty() {
        return is_fit;
    }
    findings.insert(0, Finding { check: SERVER_CHECK.into(), message: problem.to_owned(), fatal: true });
    false
}
