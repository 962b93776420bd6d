//! Asks the control planes of a running cluster whether they can hold a new virtual IP.

use std::time::Duration;

use muster_model::{claim, virtual_ip::FIELD};
use muster_state::{
    JobId, State,
    command::CheckVirtualIp,
    record::{Cluster, ClusterSpec, JobKind, JobState, Node},
};
use tokio::time::timeout;

use crate::context::{OperationError, Server};

/// How long to wait for the control planes. A check takes about 5 seconds.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(40);

/// Checks the virtual IP of `spec` on every joined control plane, if it is new to the cluster.
///
/// # Errors
/// Returns [`OperationError::Invalid`] unless every control plane confirms that it can hold the
/// address.
pub(in crate::clusters::api) async fn check(
    server: &Server,
    cluster: &Cluster,
    spec: &ClusterSpec,
) -> Result<(), OperationError> {
    let is_new = |address: &_| cluster.initialised && !cluster.virtual_ips().contains(address);
    let Some(address) = spec.virtual_ip().filter(is_new) else { return Ok(()) };
    // A name that is in use can be moved to the address only once a control plane holds it.
    let endpoint = Some(&spec.kubernetes.endpoint).filter(|new| *new != cluster.endpoint());
    let command =
        CheckVirtualIp { cluster: cluster.id.clone(), address, endpoint: endpoint.cloned().unwrap_or_default() };
    let (first, last) = server.store.propose(command).await?;
    let started: Vec<JobId> = (first..=last).map(JobId::numbered).collect();
    let all_ended = |state: &State| {
        let mut open = state.control_planes(&cluster.id).flat_map(Node::open_jobs);
        open.all(|job| !started.contains(&job.id)).then_some(())
    };
    // After a timeout or a shutdown, a missing result is reported as such.
    let _ = timeout(ANSWER_TIMEOUT, server.store.until_in_cluster(&cluster.id, all_ended)).await;
    let found =
        server.store.read(|state| state.joined_control_planes(&cluster.id).find_map(|node| problem(node, &started)));
    found.map_or(Ok(()), |problem| Err(OperationError::invalid(FIELD, problem)))
}

/// Returns why `node` cannot be trusted to hold the address, or `None` if its job among `started`
/// has succeeded.
fn problem(node: &Node, started: &[JobId]) -> Option<String> {
    let name = node.label();
    match node.jobs.iter().find(|job| job.kind == JobKind::CheckVirtualIp && started.contains(&job.id)) {
        Some(job) if job.state == JobState::Done => None,
        Some(job) if job.state == JobState::Failed => {
            let report = job.evidence.message.quoted_text().unwrap_or_default();
            Some(claim::quote(&format!("{name} cannot hold this address"), report))
        }
        _ => Some(format!("could not be checked on {name}, whose agent is busy or disconnected: apply the file again")),
    }
}
