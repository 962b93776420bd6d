//! Checks of cluster endpoints, from the machine that runs the command.

use std::net::IpAddr;

use muster_model::condition::ClusterCondition;
use muster_proto::admin::v1::condition;
use muster_proto::fix;

use super::fleet::{Endpoint, Fleet};
use super::{Problem, warning};
use crate::client::reach::Connection;
use crate::show::{cluster_name, find_condition};

impl Fleet {
    pub(super) fn clusters(&self) -> Vec<Problem> {
        self.endpoints.iter().filter(|it| !self.is_ready_elsewhere(it)).filter_map(endpoint).collect()
    }

    /// Checks whether the cluster's `EndpointReady` condition is true. Always returns false if
    /// `endpoint` resolves to a loopback address.
    fn is_ready_elsewhere(&self, endpoint: &Endpoint) -> bool {
        let cluster = self.clusters.iter().find(|cluster| cluster_name(cluster) == endpoint.cluster);
        let condition = cluster.and_then(|it| find_condition(&it.conditions, ClusterCondition::EndpointReady));
        !endpoint.reached.addresses.iter().any(IpAddr::is_loopback)
            && condition.is_some_and(|it| it.status() == condition::Status::True)
    }
}

/// Returns a finding if a cluster's API endpoint is unusable from the machine that runs `muster
/// doctor`.
fn endpoint(endpoint: &Endpoint) -> Option<Problem> {
    let Endpoint { cluster, host, port, initialised, reached } = endpoint;
    let why = "every machine uses this endpoint to join the cluster and to reach its API";
    let about = format!("the endpoint of {cluster}, {host}:{port},");
    let record = fix![
        "create a DNS record for {host} that points to the control planes or their load balancer";
    ];
    match &reached.connection {
        Connection::NoAddress(reason) => {
            let what = format!("{about} does not resolve here: {reason}");
            Some(warning("clusters", what, why, record))
        }
        _ if reached.addresses.iter().all(IpAddr::is_loopback) => {
            let what = format!("{about} resolves to loopback: each machine would look for the API on itself");
            Some(warning("clusters", what, why, record))
        }
        Connection::Accepted => None,
        // There is no control plane yet that could respond.
        _ if !initialised => None,
        connection => {
            let addresses: Vec<String> = reached.addresses.iter().map(ToString::to_string).collect();
            let what = format!("{about} does not answer here at {}: {connection}", addresses.join(", "));
            let fix = fix![
                "check that the load balancer or virtual IP is up and forwards to a control plane"
                    => "muster get nodes --role control-plane"
            ];
            Some(warning("clusters", what, why, fix))
        }
    }
}
