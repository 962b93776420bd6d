use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, NodeId, Reason, Refusal, State, TokenId, limits,
    record::{BootstrapTokenState, CsrApproval, CustodianTask, Role, TaskKind, TaskState},
    state::Context,
};

/// Gives a custodian something to do. Replies with its number. A task that another custodian has
/// left alone for too long is taken over: it may be off, and what it was to do must not wait for
/// it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OpenTask {
    /// The cluster whose API is needed.
    pub cluster: ClusterId,
    /// The work to be done.
    pub kind: TaskKind,
    /// The control plane whose agent does it.
    pub custodian: NodeId,
}

impl OpenTask {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<u64, Refusal> {
        self.check(state)?;
        let taken = self.taken_over(state);
        let same = |task: &CustodianTask| task.cluster == self.cluster && task.kind.overlaps(&self.kind);
        let failed = |task: &CustodianTask| task.state == TaskState::Failed && same(task);
        let failures = state.tasks.values().filter(|task| failed(task)).map(|task| task.failures).max();
        state.tasks.retain(|_, task| !failed(task));
        taken.into_iter().for_each(|number| leave_undone(state, number));
        if let TaskKind::ApplyTokens(tokens) = &self.kind {
            for id in tokens {
                if let Some(token) = state.bootstrap_tokens.get_mut(id) {
                    match token.state {
                        BootstrapTokenState::Present => token.begin_renewal(context.now_ms),
                        BootstrapTokenState::Minted | BootstrapTokenState::Ending | BootstrapTokenState::Deleted => {
                            token.expires_ms = context.now_ms.saturating_add(token.ttl_ms);
                        }
                    }
                }
            }
        }
        state.last_task += 1;
        let task = CustodianTask {
            number: state.last_task,
            cluster: self.cluster,
            kind: self.kind,
            custodian: self.custodian.clone(),
            state: TaskState::Open,
            created_ms: context.now_ms,
            failures: failures.unwrap_or_default(),
            problem: String::new(),
            retry_at_ms: 0,
            released_to: None,
        };
        state.tasks.insert(task.number, task);
        state.touch(&self.custodian);
        Ok(state.last_task)
    }

    fn check(&self, state: &State) -> Result<(), Refusal> {
        state.cluster(&self.cluster)?;
        let node = state.node(&self.custodian)?;
        let is_fit = node.locked.is_none()
            && node.is_proven()
            && node.has_joined()
            && node.placement().is_some_and(|place| place.cluster == self.cluster && place.role == Role::ControlPlane);
        if !is_fit {
            let problem = "only a joined control plane is custodian".into();
            return Err(Refusal::WrongPhase { phase: node.phase, problem });
        }
        self.check_tokens(state)?;
        self.check_requests(state)?;
        match state.task_in_the_way(&self.cluster, &self.kind, &self.custodian, state.now_ms) {
            None => Ok(()),
            Some(other) => Err(Refusal::Exists { kind: "task".into(), name: other.step_id() }),
        }
    }

    fn check_tokens(&self, state: &State) -> Result<(), Refusal> {
        let tokens = self.kind.tokens();
        if tokens.len() > limits::TASK_TOKENS_MAX {
            let limit = limits::TASK_TOKENS_MAX as u64;
            return Err(Refusal::Full { what: "tokens of one task".into(), limit });
        }
        let is_wanted = |token: &TokenId| {
            let record = state.bootstrap_tokens.get(token).filter(|record| record.cluster == self.cluster);
            record.is_some_and(|record| match (&self.kind, record.state) {
                (TaskKind::ApplyTokens(_), BootstrapTokenState::Minted | BootstrapTokenState::Present) => true,
                (TaskKind::DeleteTokens(_), BootstrapTokenState::Ending) => true,
                (TaskKind::ApplyTokens(_) | TaskKind::DeleteTokens(_), _) => false,
                (
                    TaskKind::UploadCertificates
                    | TaskKind::ListEtcdMembers(_)
                    | TaskKind::ObserveRequests { .. }
                    | TaskKind::ConcludeRequests(_)
                    | TaskKind::RestoreRenewals
                    | TaskKind::ConfirmEndpoint(_),
                    _,
                ) => true,
            })
        };
        match tokens.iter().find(|token| !is_wanted(token)) {
            None => Ok(()),
            Some(token) => {
                Err(Refusal::invalid("tokens", format!("{token} is not to be applied, or not to be deleted")))
            }
        }
    }

    /// Only where a custodian looks after requests, and only what was decided is said.
    fn check_requests(&self, state: &State) -> Result<(), Refusal> {
        if !self.kind.is_of_requests() {
            return Ok(());
        }
        let spec = &state.cluster(&self.cluster)?.spec;
        if spec.is_linked() || spec.csr_approval() == CsrApproval::Auto {
            return Err(Refusal::invalid("kind", "no custodian approves certificate requests of this cluster"));
        }
        match &self.kind {
            TaskKind::ObserveRequests { passed_over, nodes } => {
                if passed_over.len() > limits::REQUESTS_PASSED_MAX || nodes.len() > limits::REQUESTS_NODES_MAX {
                    let limit = limits::REQUESTS_PASSED_MAX as u64;
                    return Err(Refusal::Full { what: "requests to be passed over".into(), limit });
                }
                Ok(())
            }
            TaskKind::ConcludeRequests(verdicts) if !state.are_due(&self.cluster, verdicts) => {
                Err(Refusal::invalid("verdicts", "are not, or no longer, those that were decided"))
            }
            TaskKind::ConcludeRequests(_)
            | TaskKind::ApplyTokens(_)
            | TaskKind::DeleteTokens(_)
            | TaskKind::UploadCertificates
            | TaskKind::ListEtcdMembers(_)
            | TaskKind::RestoreRenewals
            | TaskKind::ConfirmEndpoint(_) => Ok(()),
        }
    }

    fn taken_over(&self, state: &State) -> Vec<u64> {
        let open = state.tasks.values().filter(|task| {
            task.state == TaskState::Open && task.cluster == self.cluster && task.kind.overlaps(&self.kind)
        });
        open.map(|task| task.number).collect()
    }
}

/// Ends a task that its custodian did not do in time: another is preferred from now on.
fn leave_undone(state: &mut State, number: u64) {
    let Some(task) = state.tasks.remove(&number) else { return };
    if let Some(node) = state.nodes.get_mut(&task.custodian) {
        node.missed_tasks += 1;
    }
    let text = format!("task {number} was left undone and goes to another custodian");
    state.node_event(true, Reason::TaskTakenOver, text, &task.custodian);
    state.touch(&task.custodian);
}

/// Drops open tasks; a late report on one says nothing. Its custodian is told that it is off.
pub(crate) fn drop_tasks(state: &mut State, is_moot: impl Fn(&CustodianTask) -> bool) {
    let open = state.tasks.values().filter(|task| task.state == TaskState::Open && is_moot(task));
    let dropped: Vec<(u64, NodeId)> = open.map(|task| (task.number, task.custodian.clone())).collect();
    for (number, custodian) in dropped {
        state.tasks.remove(&number);
        state.touch(&custodian);
    }
}
