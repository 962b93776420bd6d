//! Checks of cluster endpoints and certificate expiry.

use std::net::IpAddr;

use muster_cluster::condition::ClusterCondition;
use muster_proto::admin::v1::{CertificateExpiry, Cluster, Status, condition};

use super::fleet::{Endpoint, Fleet};
use super::{Finding, Severity};
use crate::client::reach::Connection;
use crate::console::span;
use crate::show::{cluster_name, find_condition};

/// Warning period before a CA expires, in seconds. Replacing a CA takes weeks of planning.
const CA_SOON_S: i64 = 180 * 86_400;
/// Warning period before a kubeconfig's client certificate expires, in seconds.
const CREDENTIALS_SOON_S: i64 = 30 * 86_400;

impl Fleet {
    pub(super) fn cas(&self, status: &Status) -> Vec<Finding> {
        status.certificates.iter().filter_map(|end| self.ca(end)).collect()
    }

    pub(super) fn clusters(&self) -> Vec<Finding> {
        let mut findings: Vec<Finding> =
            self.endpoints.iter().filter(|it| !self.is_ready_elsewhere(it)).filter_map(endpoint).collect();
        findings.extend(self.clusters.iter().filter_map(|cluster| self.credentials(cluster)));
        findings
    }

    /// Checks whether the cluster's `EndpointReady` condition is true. Always returns false if
    /// `endpoint` resolves to a loopback address.
    fn is_ready_elsewhere(&self, endpoint: &Endpoint) -> bool {
        let cluster = self.clusters.iter().find(|cluster| cluster_name(cluster) == endpoint.cluster);
        let condition = cluster.and_then(|it| find_condition(&it.conditions, ClusterCondition::EndpointReady));
        !endpoint.reached.addresses.iter().any(IpAddr::is_loopback)
            && condition.is_some_and(|it| it.status() == condition::Status::True)
    }

    fn left_s(&self, at: Option<&muster_proto::Timestamp>) -> Option<i64> {
        at.map(|at| at.seconds - self.now.as_second())
    }

    /// Returns a finding if one of Muster's own CAs expires soon. The CAs of Kubernetes clusters
    /// are checked in the `verdict` module.
    fn ca(&self, end: &CertificateExpiry) -> Option<Finding> {
        let left = self.left_s(end.not_after.as_ref()).filter(|left| *left < CA_SOON_S)?;
        let why = "the servers should have renewed it a year before expiry; once it expires, the certificates it signed \
             are rejected";
        let fix = "muster events shows what blocks the renewal; muster ca rotate creates a new CA";
        let what = format!("{} {}", end.name, describe_expiry(left));
        end.name.starts_with("fleet/").then(|| Finding::problem("certificates", what, why, fix))
    }

    fn credentials(&self, cluster: &Cluster) -> Option<Finding> {
        let stored = cluster.credentials.as_ref()?;
        let left = self.left_s(stored.not_after.as_ref()).filter(|left| *left < CREDENTIALS_SOON_S)?;
        let name = cluster_name(cluster);
        let what = format!("Muster's client certificate for {name} {}", describe_expiry(left));
        let fix = format!("muster cluster credentials {name} --kubeconfig FILE");
        Some(Finding::warning("certificates", what, "after it expires, no machine can join that cluster", fix))
    }
}

fn describe_expiry(left_s: i64) -> String {
    if left_s <= 0 { "has expired".to_owned() } else { format!("expires in {}", span(left_s.unsigned_abs())) }
}

/// Returns a finding if a cluster's API endpoint is unusable from the machine that runs `muster
/// doctor`.
fn endpoint(endpoint: &Endpoint) -> Option<Finding> {
    let Endpoint { cluster, host, port, initialised, reached } = endpoint;
    let why = "every machine uses this endpoint to join the cluster and to reach its API";
    let about = format!("the endpoint of {cluster}, {host}:{port},");
    let record = format!("create a DNS record for {host} that points to the control planes or their load balancer");
    match &reached.connection {
        Connection::NoAddress(reason) => {
            let what = format!("{about} does not resolve here: {reason}");
            Some(Finding { severity: Severity::Warning, ..Finding::problem("clusters", what, why, record) })
        }
        _ if reached.addresses.iter().all(IpAddr::is_loopback) => {
            let what = format!("{about} resolves to loopback: each machine would look for the API on itself");
            Some(Finding::warning("clusters", what, why, record))
        }
        Connection::Accepted => None,
        // There is no control plane yet that could respond.
        _ if !initialised => None,
        connection => {
            let addresses: Vec<String> = reached.addresses.iter().map(ToString::to_string).collect();
            let what = format!("{about} does not answer here at {}: {connection}", addresses.join(", "));
            let fix = "check that the load balancer or virtual IP is up and forwards to a control plane: muster get \
                 nodes --role control-plane";
            Some(Finding::warning("clusters", what, why, fix))
        }
    }
}
