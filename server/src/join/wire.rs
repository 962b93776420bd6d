//! Converts the job list for an agent to its protobuf message, without the jobs' payloads.

pub mod report;

use muster_proto::join::v1::{Instruction as Wire, Step as WireStep};
use muster_proto::{convert, encode_argument};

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
        wants_new_keys: now.wants_new_keys,
        virtual_ips: now.virtual_ips.iter().filter_map(convert).collect(),
        removed_servers: now.removed_servers.clone(),
        requirements: now.requirements.as_ref().and_then(convert),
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
        argument: encode_argument(job.argument.clone()),
    }
}
