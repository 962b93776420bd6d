//! Converts the job list for an agent to its protobuf message, without the jobs' payloads.

pub mod report;

use muster_cluster::JobKind;
use muster_proto::convert;
use muster_proto::join::v1::{Instruction as Wire, Step as WireStep, step::Argument};
use muster_state::record::{JobInput, Task};

use super::instruction::{Instruction, InstructionJob};
use crate::nodes;

/// Converts the job list for an agent to its protobuf message. The caller adds the jobs' payloads.
pub fn render(now: &Instruction, revision: u64) -> Wire {
    Wire {
        revision,
        attempt: now.attempt,
        node_name: now.node_name.clone(),
        cluster: now.cluster.clone(),
        phase: nodes::wire::phase(now.phase).into(),
        message: now.message.clone(),
        hold: now.hold,
        steps: now.jobs.iter().map(step).collect(),
        complete: now.complete,
        kubernetes_version: now.kubernetes_version.clone(),
        wants_firmware_key: now.wants_firmware_key,
        wants_tunnel: now.wants_tunnel,
        virtual_ips: now.virtual_ips.iter().filter_map(convert).collect(),
        removed_servers: now.removed_servers.clone(),
        requirements: now.requirements.as_ref().and_then(convert),
    }
}

fn argument(job: &InstructionJob) -> Option<Argument> {
    if let Some(settings) = &job.certificates {
        return convert(settings).map(Argument::Renewal);
    }
    let update = |json: &str| serde_json::from_str(json).ok().map(Argument::Update);
    let text = |text: &String| (!text.is_empty()).then(|| Argument::Text(text.clone()));
    match &job.input {
        JobInput::Step => job.restore.as_ref().and_then(convert).map(Argument::Restore),
        JobInput::Task(task) => match &**task {
            Task::TakeSnapshot(snapshot) => convert(snapshot).map(Argument::Snapshot),
            Task::Install(input) if job.kind == JobKind::InstallOs => {
                serde_json::from_str(input).ok().map(Argument::OsInstall)
            }
            Task::CheckUpdate(target) | Task::Install(target) => update(target),
            Task::Restore(target) => convert(target).map(Argument::Restore),
            Task::CheckVirtualIp(requirement) => convert(requirement).map(Argument::VirtualIp),
            Task::ReconcileMachine => None,
        },
        JobInput::Maintenance(argument) if job.kind != JobKind::Reboot => update(argument).or_else(|| text(argument)),
        JobInput::Order(argument) | JobInput::Maintenance(argument) => text(argument),
    }
}

fn step(job: &InstructionJob) -> WireStep {
    WireStep {
        id: job.id.to_string(),
        kind: job.kind.to_string(),
        open: job.open,
        done: job.done,
        payload: None,
        limit_ms: job.kind.limit_ms(),
        argument: argument(job),
    }
}
