//! Converts between protobuf messages and the agent's own types. All conversions are here.

use std::time::Duration;

use muster_model::maintenance::patch::PatchResult;
use muster_proto::enrolment::v1 as enrolment;
use muster_proto::join::v1 as join;
use muster_trust::TokenProof;
use muster_trust::sealing::{SealedToNode, SealingPrivateKey, open};
use prost::Message;
use zeroize::Zeroizing;

use crate::device_key::Proof;
use crate::instruction::{AssignedJob, Instruction, Key, Payload, PayloadFile};
use crate::report::{self, EtcdMembers, Failure, NodeObservation, Outcome, Progress, Report};

/// An error while converting a server message. It means that the server is newer than the agent, or
/// faulty.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum WireError {
    /// The server sent a join step whose job kind this agent does not support.
    #[error("step \"{step}\" has the unknown job kind {kind:?}; the agent may need an upgrade")]
    UnknownKind {
        /// The step's ID.
        step: String,
        /// The name of the unknown job kind.
        kind: String,
    },
    /// A job's payload could not be decrypted. It was modified, or encrypted for another machine or
    /// job.
    #[error("cannot decrypt the step's payload: it was encrypted for another machine or step, or was altered")]
    Sealed,
    /// A job's payload was decrypted, but its content is invalid.
    #[error("the server sent an invalid payload for a step: {0}")]
    Payload(String),
}

/// Converts the server's list of jobs from protobuf to the agent's own type.
///
/// # Errors
/// Returns [`WireError::UnknownKind`] if any job has an unknown kind. The whole list is rejected,
/// because skipping a job would run the others out of order.
pub fn instruction(message: join::Instruction) -> Result<Instruction, WireError> {
    let phase = message.phase();
    Ok(Instruction {
        revision: message.revision,
        attempt: message.attempt,
        node_name: message.node_name,
        cluster: message.cluster,
        phase: phase.as_str_name().to_owned(),
        has_failed: phase == enrolment::Phase::Failed,
        message: message.message,
        hold: message.hold,
        steps: message.steps.into_iter().map(step).collect::<Result<_, _>>()?,
        complete: message.complete,
        kubernetes_version: message.kubernetes_version,
        requirements: message.requirements.as_ref().and_then(muster_proto::convert),
    })
}

fn step(message: join::Step) -> Result<AssignedJob, WireError> {
    let Ok(kind) = message.kind.parse() else {
        return Err(WireError::UnknownKind { step: message.id, kind: message.kind });
    };
    Ok(AssignedJob {
        id: message.id,
        kind,
        open: message.open,
        done: message.done,
        payload: message.payload.map(|sealed| SealedToNode { enc: sealed.enc, ciphertext: sealed.ciphertext }),
        limit: (message.limit_ms > 0).then(|| Duration::from_millis(message.limit_ms)),
        argument: muster_proto::decode_argument(kind, message.argument),
    })
}

/// Decrypts and validates a job's payload with this machine's private key. The payload must have
/// been encrypted for this `fleet`, `node_id` and job (`of`).
///
/// # Errors
/// Returns [`WireError::Sealed`] if decryption fails, or [`WireError::Payload`] if the content is
/// invalid.
pub fn payload(
    sealed: &SealedToNode,
    key: &SealingPrivateKey,
    fleet: &str,
    node_id: &str,
    of: &Key,
) -> Result<Payload, WireError> {
    let context = join::SealContext {
        fleet: fleet.to_owned(),
        node_id: node_id.to_owned(),
        attempt: of.attempt,
        step: of.step.clone(),
    };
    let plain = open(key, &context.encode_to_vec(), sealed).map_err(|_| WireError::Sealed)?;
    let message = join::StepPayload::decode(plain.as_slice())
        .map_err(|_| WireError::Payload("not a StepPayload message".to_owned()))?;
    convert_payload(message)
}

fn convert_payload(message: join::StepPayload) -> Result<Payload, WireError> {
    Ok(Payload {
        files: message.files.into_iter().map(file).collect::<Result<_, _>>()?,
        config_path: if message.config_path.is_empty() { None } else { Some(path(message.config_path)?) },
        scrub: message.scrub.into_iter().map(Zeroizing::new).collect(),
        needs_kubelet_certificate: message.needs_kubelet_certificate,
    })
}

/// The only directories in which a server may have the agent write a job's files.
const WRITABLE_DIRS: [&str; 2] = ["/etc/kubernetes/", "/run/muster/"];

fn file(message: join::File) -> Result<PayloadFile, WireError> {
    // Wrap the content first, so that it is zeroed even if the file is rejected.
    let content = Zeroizing::new(message.content);
    if message.mode > 0o777 {
        return Err(WireError::Payload(format!("{} has invalid mode {:o}", message.path, message.mode)));
    }
    let path = path(message.path)?;
    if !WRITABLE_DIRS.iter().any(|directory| path.starts_with(directory)) {
        return Err(WireError::Payload(format!(
            "{path:?} is outside the allowed directories: {}",
            WRITABLE_DIRS.join(", ")
        )));
    }
    Ok(PayloadFile { path, mode: message.mode, content, transient: message.transient })
}

/// Checks that a path is absolute and has no `..`.
fn path(path: String) -> Result<String, WireError> {
    let good = path.starts_with('/')
        && !path.ends_with('/')
        && !path.contains('\0')
        && !path.split('/').any(|part| part == "..");
    if good { Ok(path) } else { Err(WireError::Payload(format!("{path:?} is not an absolute file path without `..`"))) }
}

/// Converts a job report to its protobuf message.
pub fn report(report: Report) -> join::Report {
    let mut message = join::Report {
        sequence: report.sequence,
        attempt: report.key.attempt,
        step: report.key.step,
        elapsed_ms: report.elapsed_ms,
        ..join::Report::default()
    };
    match report.outcome {
        Outcome::Started => message.set_outcome(join::Outcome::Started),
        Outcome::Progress(Progress::Phase(phase)) => {
            message.set_outcome(join::Outcome::Progress);
            message.phase = phase;
        }
        Outcome::Progress(Progress::Node(seen)) => {
            message.set_outcome(join::Outcome::Progress);
            message.node = Some(node(seen));
        }
        Outcome::Succeeded(seen) => {
            message.set_outcome(join::Outcome::Succeeded);
            message.etcd_members = seen.members.map(|listed| members(*listed));
            message.node = seen.node.map(|observed| node(*observed));
            message.summary = seen.summary;
            message.kept_static_pods = seen.kept_static_pods;
            message.patch = seen.patch.map(|result| {
                let PatchResult {
                    packages,
                    has_downloads,
                    has_other_updates,
                    needs_reboot,
                    kernel,
                    withheld,
                    installed,
                } = *result;
                join::PatchResult {
                    packages,
                    has_downloads,
                    has_other_updates,
                    needs_reboot,
                    kernel,
                    withheld,
                    installed,
                }
            });
        }
        Outcome::Failed(why) => {
            message.set_outcome(join::Outcome::Failed);
            message.failure = Some(failure(why));
        }
    }
    message
}

fn failure(failure: Failure) -> join::Failure {
    join::Failure { cause: failure.cause.to_string(), message: failure.message, clean: failure.clean }
}

fn members(members: EtcdMembers) -> join::EtcdMembers {
    let member = |member: report::EtcdMember| join::EtcdMember {
        started: !member.name.is_empty(),
        id: member.id,
        name: member.name,
        peer_urls: member.peer_urls,
        learner: member.learner,
    };
    join::EtcdMembers { members: members.members.into_iter().map(member).collect(), self_id: members.self_id }
}

fn node(node: NodeObservation) -> join::NodeObservation {
    join::NodeObservation {
        found: node.found,
        ready: node.ready,
        reason: node.reason,
        message: node.message,
        kubelet_version: node.kubelet_version,
        uid: node.uid,
    }
}

/// Converts a signature made with an enrolment token to its protobuf message.
pub fn token_proof(proof: TokenProof) -> enrolment::TokenProof {
    let TokenProof { id, public_key, signature } = proof;
    enrolment::TokenProof { id, public_key, signature }
}

pub(crate) fn device_key(Proof { public_key, signature, in_firmware }: Proof) -> enrolment::DeviceKeyProof {
    enrolment::DeviceKeyProof { public_key, signature, in_firmware }
}

#[cfg(test)]
mod tests;
