//! The command that checks a virtual IP before a running cluster starts to use it.

use std::net::IpAddr;

use muster_model::{JobArgument, virtual_ip::FIELD};
use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, NodeId, Refusal, State,
    disruption::control_planes::why_unable,
    limits,
    message::msg,
    record::{Job, JobInput, JobKind},
    state::Context,
};

/// Starts a `check-virtual-ip` job on every joined control plane, in place of its previous one.
/// Replies with the first and the last job number. Rejected unless all of them can run the job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CheckVirtualIp {
    /// The cluster.
    pub cluster: ClusterId,
    /// The virtual IP in a cluster file that has not been applied yet.
    pub address: IpAddr,
    /// A `HOST:PORT` that must resolve to the address. Empty if there is none.
    pub endpoint: String,
}

impl CheckVirtualIp {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(u64, u64), Refusal> {
        state.cluster(&self.cluster)?;
        let mut nodes: Vec<NodeId> = Vec::new();
        for node in state.joined_control_planes(&self.cluster) {
            if let Some(why) = why_unable(node, JobKind::CheckVirtualIp) {
                return Err(Refusal::invalid(FIELD, msg::virtual_ip_not_checked(&node.label(), &why)));
            }
            nodes.push(node.id.clone());
        }
        if nodes.is_empty() {
            return Err(Refusal::invalid(FIELD, msg::virtual_ip_needs_control_plane()));
        }
        let requirement = state.virtual_ip_requirement(&self.cluster, self.address, &limits::clip(&self.endpoint));
        let input = JobInput::Task(JobArgument::VirtualIp(Box::new(requirement)));
        let first = state.last_job + 1;
        for id in &nodes {
            if let Some(node) = state.nodes.get_mut(id) {
                node.jobs.retain(|job| job.kind != JobKind::CheckVirtualIp);
            }
            state.add_job(state.permit(id, JobKind::CheckVirtualIp, &[])?, |job| Job { input: input.clone(), ..job });
        }
        Ok((first, state.last_job))
    }
}
