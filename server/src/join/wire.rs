//! Converts the job list for an agent to its protobuf message, without the jobs' payloads.

pub mod report;

use muster_proto::join::v1::{Instruction as Wire, Step as WireStep};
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
        virtual_ips_json: if now.virtual_ips.is_empty() {
            String::new()
        } else {
            serde_json::json!(now.virtual_ips).to_string()
        },
        removed_servers: now.removed_servers.clone(),
        requirements_json: now.requirements.as_ref().map(|it| serde_json::json!(it).to_string()).unwrap_or_default(),
    }
}

fn step(job: &InstructionJob) -> WireStep {
    let argument = match &job.input {
        JobInput::Step => job.restore.as_ref().map(|target| serde_json::json!(target).to_string()).unwrap_or_default(),
        JobInput::Task(task) => match &**task {
            Task::TakeSnapshot(snapshot) => serde_json::json!(snapshot).to_string(),
            Task::CheckUpdate(argument) => argument.clone(),
            Task::Restore(target) => serde_json::json!(target).to_string(),
            Task::CheckVirtualIp(requirement) => serde_json::json!(requirement).to_string(),
            Task::ReconcileMachine(settings) => serde_json::json!(settings).to_string(),
        },
        JobInput::Order(argument) | JobInput::Maintenance(argument) => argument.clone(),
    };
    WireStep {
        id: job.id.to_string(),
        kind: job.kind.to_string(),
        open: job.open,
        done: job.done,
        payload: None,
        limit_ms: job.kind.limit_ms(),
        argument: job.certificates.map_or(argument, |settings| serde_json::json!(settings).to_string()),
    }
}
