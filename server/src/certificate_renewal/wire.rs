//! Renders the certificates of a cluster's control-plane nodes and their renewal status.

use muster_model::certificates::{CertificateKind, CertificateValidity};
use muster_model::claim;
use muster_proto::admin::v1::{
    CertificateExpiry, ControlPlaneCertificates as Wire, control_plane_certificates::Renewal,
};
use muster_proto::{Fix, fix};
use muster_state::{
    Blocker, State,
    record::{Cluster, JobKind, Node},
};

use crate::api::wire::time::timestamp;

/// Renders the certificate status of each joined control-plane node, sorted by name.
pub fn render(state: &State, cluster: &Cluster, now_ms: u64) -> Vec<Wire> {
    let one = |node: &Node| {
        let (renewal, message, fix) = renewal(state, &cluster.spec.name, node, now_ms);
        Wire {
            node: node.id.to_string(),
            node_name: node.label(),
            first: node.first_to_expire(CertificateKind::Renewable).map(expiry),
            due: node.certificates_due_ms(CertificateKind::Renewable).and_then(timestamp),
            renewal: renewal.into(),
            message,
            fix,
            first_external: node.first_to_expire(CertificateKind::External).map(expiry),
            external_due: node.certificates_due_ms(CertificateKind::External).and_then(timestamp),
            cas: node.certificates(CertificateKind::CertificateAuthority).map(expiry).collect(),
        }
    };
    let mut all: Vec<Wire> = state.control_planes(&cluster.id).filter(|node| node.has_joined()).map(one).collect();
    all.sort_by(|one, other| one.node_name.cmp(&other.node_name));
    all
}

fn expiry(certificate: &CertificateValidity) -> CertificateExpiry {
    CertificateExpiry { name: claim::word(&certificate.name), not_after: timestamp(certificate.ends_ms) }
}

/// Returns a node's renewal status, an explanation and the fix.
fn renewal(state: &State, cluster: &str, node: &Node, now_ms: u64) -> (Renewal, String, Fix) {
    let only = |renewal| (renewal, String::new(), Fix::new());
    if node.open_jobs().any(|job| job.kind == JobKind::RenewCertificates) && node.attached.is_some() {
        return only(Renewal::Running);
    }
    if !state.needs_renewal(node, now_ms) {
        let is_known = node.job_kinds.contains(JobKind::RenewCertificates);
        return only(if is_known { Renewal::NotDue } else { Renewal::Unknown });
    }
    let (name, blocker) = (node.label(), state.renewal_blocker(node, now_ms));
    let next = match &blocker {
        Some(Blocker::Paused(_)) => {
            // A requested renewal would still wait for a control plane that is down.
            let mut all = node.placement().into_iter().flat_map(|place| state.joined_control_planes(&place.cluster));
            let mut fix = fix!["" => "muster cluster resume {cluster}"];
            if !all.any(|it| it.disconnection().is_some()) {
                fix.extend(fix!["to renew during the pause" => "muster cluster renew {cluster}"]);
            }
            return (Renewal::Held, "the cluster is paused".into(), fix);
        }
        Some(Blocker::Down(other, _)) => fix![
            "bring {other} back, or remove it if it is permanently gone \
                 (docs/clusters/replace-control-plane.md); to renew without it" => "muster cluster renew {cluster} --force";
        ],
        Some(Blocker::Joining(other)) => {
            fix![
                "" => "muster describe node {other}";
                "to renew without waiting for it" => "muster cluster renew {cluster} --force";
            ]
        }
        Some(Blocker::Unable(..)) => {
            fix![
                "" => "muster describe node {name}";
                "fix the problem and restart its agent; to renew the others first" => "muster cluster renew {cluster} --force";
            ]
        }
        Some(Blocker::Busy(..) | Blocker::Waiting(_)) | None => {
            return match muster_planner::renewal::failure(state, node) {
                Some((problem, _)) => {
                    let next =
                        fix!["" => "muster logs node/{name}"; "to retry now" => "muster cluster renew {cluster}"];
                    (Renewal::Failed, problem.to_string(), next)
                }
                None => only(Renewal::Waiting),
            };
        }
    };
    (Renewal::Held, blocker.map(|blocker| blocker.to_string()).unwrap_or_default(), next)
}
