use serde::{Deserialize, Serialize};

use crate::{
    JobId, NodeId, Reason, Refusal, State, limits,
    message::{ToMessage, msg},
    record::{Job, JobInput, JobKind, JobState, LockKind, Node},
    state::Context,
};

/// Creates a user-requested job on a joined node, and replies with the job number. The same rules
/// apply to all kinds of jobs; [`JobKind`] defines the differences.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SubmitJob {
    /// The node.
    pub node: NodeId,
    /// The kind of job.
    pub kind: JobKind,
    /// The job's argument. Empty if the kind takes none.
    pub argument: String,
    /// An earlier user-requested job of the same node that must succeed before this one runs.
    pub after: Option<JobId>,
    /// Whether the user has the role `admin`.
    pub by_administrator: bool,
}

impl SubmitJob {
    pub(super) fn apply(self, state: &mut State, _: Context) -> Result<u64, Refusal> {
        let (node, input) = (state.node(&self.node)?, JobInput::Order(self.argument.clone()));
        let Some(orderable) = self.kind.orderable() else {
            return Err(Refusal::invalid("kind", msg::job_kind_reserved(&self.kind)));
        };
        check_role(node, self.kind, self.by_administrator)?;
        if orderable.check(&self.argument).is_err() {
            return Err(Refusal::invalid("argument", msg::invalid_job_argument(&self.kind, &self.argument)));
        }
        node.check_unlocked()?;
        if !node.has_joined() || !node.has_verified_key() {
            return Err(Refusal::WrongPhase { phase: node.phase, problem: msg::job_needs_joined_node() });
        }
        check_agent_supports(node, self.kind)?;
        if let Some(same) =
            node.open_jobs().find(|job| job.kind == self.kind && job.input == input && job.after == self.after)
        {
            return Err(Refusal::Exists { kind: msg::kind_identical_job(), name: same.id.to_string() });
        }
        if node.open_jobs().filter(|job| job.is_order()).count() >= limits::OPEN_ORDERS_MAX {
            return Err(Refusal::full(msg::open_jobs_per_node(), limits::OPEN_ORDERS_MAX));
        }
        let may_succeed = |job: &Job| job.is_order() && (job.is_open() || job.state == JobState::Done);
        if self.after.as_ref().is_some_and(|id| !node.job(id).is_some_and(may_succeed)) {
            return Err(Refusal::invalid("after", msg::invalid_job_dependency()));
        }
        let is_renewal = self.kind == JobKind::RenewCertificates;
        let is_exclusive = self.kind.lock() == Some(LockKind::ControlPlane);
        let hindrance = match is_renewal {
            true => state.renewal_blocker(node, state.now_ms),
            false => is_exclusive.then(|| state.blocker(node, self.kind, false)).flatten(),
        };
        if let Some(hindrance) = hindrance {
            return Err(Refusal::WrongPhase { phase: node.phase, problem: hindrance.to_message() });
        }
        if is_renewal {
            state.renewal_mut(&self.node);
        }
        let number = state.add_job(&self.node, self.kind, |job| Job { input, after: self.after, ..job });
        let text = msg::job_requested(&JobId::numbered(number), &self.kind);
        state.node_event(false, Reason::JobSubmitted, text, &self.node);
        state.refresh_if_exclusive(self.kind, &self.node);
        Ok(number)
    }
}

/// Checks that the user's role allows creating or cancelling this kind of job on the node.
pub(super) fn check_role(node: &Node, kind: JobKind, is_administrator: bool) -> Result<(), Refusal> {
    let is_for_approvers = kind.orderable().is_some_and(|orderable| !orderable.needs_administrator);
    if is_administrator || (is_for_approvers && !node.is_control_plane()) {
        return Ok(());
    }
    let what = if is_for_approvers { msg::job_on_control_plane() } else { msg::job_of_kind(&kind) };
    Err(Refusal::NeedsAdministrator(what))
}

/// Checks that the node's agent has announced support for this kind of job.
pub(super) fn check_agent_supports(node: &Node, kind: JobKind) -> Result<(), Refusal> {
    if node.job_kinds.contains(kind) {
        return Ok(());
    }
    let problem = msg::agent_lacks_job_kind(&kind);
    Err(Refusal::WrongPhase { phase: node.phase, problem })
}
