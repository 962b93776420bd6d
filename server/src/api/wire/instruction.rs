//! Instructions, without their payloads.

use muster_proto::join::v1::{
    Instruction as Wire, RequestVerdict, RequestsTask, Step as WireStep, StepKind as WireStepKind,
};
use muster_state::record::{StepKind, TaskKind, Verdict};

use crate::operations::instruction::{Instruction, StepOf, Task};

/// An instruction as an agent gets it, payloads still absent.
pub fn render(now: &Instruction, revision: u64) -> Wire {
    Wire {
        revision,
        attempt: now.attempt,
        node_name: now.node_name.clone(),
        cluster: now.cluster.clone(),
        phase: super::node::phase(now.phase).into(),
        message: now.message.clone(),
        hold: now.hold,
        steps: now.steps.iter().map(step).collect(),
        complete: now.complete,
        kubernetes_version: now.kubernetes_version.clone(),
        removed_servers: now.removed_servers.clone(),
    }
}

fn step(step: &StepOf) -> WireStep {
    WireStep {
        id: step.id.clone(),
        kind: kind(&step.task).into(),
        open: step.open,
        done: step.done,
        payload: None,
        limit_ms: step.limit_ms(),
        custodian_task: matches!(step.task, Task::CustodianTask(_)),
        requests: requests(&step.task),
        endpoint: match &step.task {
            Task::CustodianTask(TaskKind::ConfirmEndpoint(endpoint)) => endpoint.clone(),
            Task::CustodianTask(_) | Task::Own(_) => String::new(),
        },
    }
}

fn requests(task: &Task) -> Option<RequestsTask> {
    let verdict = |verdict: &Verdict| RequestVerdict {
        uid: verdict.uid.clone(),
        name: verdict.name.clone(),
        version: verdict.version.clone(),
        approve: verdict.approve,
        why: verdict.why.clone(),
    };
    match task {
        Task::CustodianTask(TaskKind::ObserveRequests { passed_over, nodes }) => Some(RequestsTask {
            passed_over: passed_over.clone(),
            node_names: nodes.iter().map(ToString::to_string).collect(),
            verdicts: Vec::new(),
        }),
        Task::CustodianTask(TaskKind::ConcludeRequests(verdicts)) => {
            Some(RequestsTask { verdicts: verdicts.iter().map(verdict).collect(), ..RequestsTask::default() })
        }
        Task::Own(_) | Task::CustodianTask(_) => None,
    }
}

fn kind(task: &Task) -> WireStepKind {
    match task {
        Task::Own(StepKind::Init) => WireStepKind::Init,
        Task::Own(StepKind::Custodian) | Task::CustodianTask(TaskKind::ApplyTokens(_) | TaskKind::RestoreRenewals) => {
            WireStepKind::Apply
        }
        Task::Own(StepKind::JoinPrepare) => WireStepKind::JoinPrepare,
        Task::Own(StepKind::JoinEtcd) => WireStepKind::JoinEtcd,
        Task::Own(StepKind::JoinFinish) => WireStepKind::JoinFinish,
        Task::Own(StepKind::JoinWhole) => WireStepKind::JoinWhole,
        Task::Own(StepKind::JoinWorker) => WireStepKind::JoinWorker,
        Task::Own(StepKind::WaitReady) => WireStepKind::WaitReady,
        Task::Own(StepKind::Reset) => WireStepKind::Reset,
        Task::CustodianTask(TaskKind::DeleteTokens(_)) => WireStepKind::Delete,
        Task::CustodianTask(TaskKind::UploadCertificates) => WireStepKind::UploadCerts,
        Task::CustodianTask(TaskKind::ListEtcdMembers(_)) => WireStepKind::ListEtcdMembers,
        Task::CustodianTask(TaskKind::ObserveRequests { .. }) => WireStepKind::ObserveRequests,
        Task::CustodianTask(TaskKind::ConcludeRequests(_)) => WireStepKind::ConcludeRequests,
        Task::CustodianTask(TaskKind::ConfirmEndpoint(_)) => WireStepKind::ConfirmEndpoint,
    }
}
