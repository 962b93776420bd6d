//! Parses agents' job reports and limits their log output.

use muster_model::maintenance::patch::{Package, PatchResult};
use muster_proto::join::v1::{
    EtcdMembers, Failure, NodeObservation, Outcome, PatchResult as WirePatch, Report as Wire,
};
use muster_state::{
    JobId, NodeId,
    command::{JobOutcome, Report},
    limits::{CLAIM_MAX, clip, clip_to},
    record::{EtcdMember, Observation},
};

/// The maximum number of etcd members accepted in a report. Real clusters have 9 at most.
const MEMBERS_MAX: usize = 64;

/// Parses an agent's job report and truncates its text fields. Fails if the outcome is unknown.
pub fn parse(node: NodeId, wire: Wire) -> Result<Report, String> {
    let observation = wire.node.map(observed);
    let outcome = match Outcome::try_from(wire.outcome) {
        Ok(Outcome::Started | Outcome::Progress) => JobOutcome::Running { phase: clip(&wire.phase), observation },
        Ok(Outcome::Succeeded) => {
            let (members, patch) = (wire.etcd_members.map(members), wire.patch.map(patch));
            JobOutcome::Succeeded {
                members,
                observation,
                summary: clip(&wire.summary),
                patch,
                kept_static_pods: wire.kept_static_pods,
            }
        }
        Ok(Outcome::Failed) => {
            let Failure { cause, message, clean } = wire.failure.unwrap_or_default();
            JobOutcome::Failed { cause: clip(&cause), message: clip(&message), clean }
        }
        Ok(Outcome::Unspecified) | Err(_) => {
            return Err("the job report has an outcome that this server does not \
            recognise"
                .into());
        }
    };
    Ok(Report {
        node,
        attempt: wire.attempt,
        job: JobId(clip_to(&wire.step, CLAIM_MAX)),
        outcome,
        elapsed_ms: wire.elapsed_ms,
    })
}

fn patch(
    WirePatch { packages, has_downloads, has_other_updates, needs_reboot, kernel, mut withheld, installed }: WirePatch,
) -> Box<PatchResult> {
    // The state machine fails the node for any invalid list, so the log needs only a short one.
    let packages = if Package::parse_all(&packages).is_some() { packages } else { vec![String::new()] };
    let valid = |all: Vec<String>| if Package::parse_all(&all).is_some() { all } else { Vec::new() };
    withheld.truncate(muster_model::maintenance::patch::WITHHELD_MAX);
    Box::new(PatchResult {
        packages,
        has_downloads,
        has_other_updates,
        needs_reboot,
        kernel: clip_to(&kernel, CLAIM_MAX),
        withheld: valid(withheld),
        installed: valid(installed),
    })
}

fn members(wire: EtcdMembers) -> Vec<EtcdMember> {
    let member = |member: muster_proto::join::v1::EtcdMember| EtcdMember {
        id: clip(&member.id),
        name: clip(&member.name),
        peer_urls: member.peer_urls.iter().take(MEMBERS_MAX).map(|url| clip(url)).collect(),
        learner: member.learner,
    };
    wire.members.into_iter().take(MEMBERS_MAX).map(member).collect()
}

fn observed(wire: NodeObservation) -> Observation {
    let message = match (wire.reason.as_str(), wire.message.as_str()) {
        ("", message) => clip(message),
        (reason, "") => clip(reason),
        (reason, message) => clip(&format!("{reason}: {message}")),
    };
    Observation {
        found: wire.found,
        ready: wire.ready,
        message,
        kubelet_version: clip(&wire.kubelet_version),
        uid: clip(&wire.uid),
    }
}

/// The maximum number of log lines per message.
const LINES_MAX: usize = 100;
/// The maximum length of a log line, in bytes.
const LINE_MAX: usize = 1024;

/// Truncates log lines to the protocol's limits on count and length. Lines are copied, because
/// truncating in place would keep the whole allocation.
pub fn clip_lines(lines: Vec<String>) -> Vec<String> {
    lines.into_iter().take(LINES_MAX).map(|line| clip_to(&line, LINE_MAX)).collect()
}
