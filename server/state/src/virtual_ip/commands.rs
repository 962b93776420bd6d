//! The command that checks a virtual IP before a running cluster starts to use it.

use std::{collections::BTreeSet, net::IpAddr};

use muster_model::{JobArgument, virtual_ip::FIELD};
use serde::{Deserialize, Serialize};

use super::statuses;
use crate::{
    ClusterId, NodeId, Refusal, State, limits,
    message::msg,
    nodes::control_planes::why_unable,
    record::{Job, JobInput, JobKind},
    state::{Change, Context},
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

impl State {
    /// Notifies all control planes of each cluster in which a command has changed the cluster's
    /// record or a control plane, because each one's keepalived configuration depends on those.
    pub(crate) fn notify_virtual_ip_peers(&mut self) {
        let changed = self.changes.iter().filter_map(|change| match change {
            Change::Cluster(id) => Some(id),
            Change::Node(id) => Some(&self.nodes.get(id).filter(|it| it.is_control_plane())?.placement()?.cluster),
            Change::InCluster(_)
            | Change::Server(_)
            | Change::Event(_)
            | Change::Fleet
            | Change::StateHash
            | Change::TokenGone(_)
            | Change::UserGone(_)
            | Change::Other => None,
        });
        let changed: BTreeSet<&ClusterId> = changed.collect();
        let is_affected = |id: &&ClusterId| {
            self.clusters.get(*id).is_some_and(|cluster| cluster.spec.virtual_ip().is_some())
                || self.control_planes(id).any(|node| statuses(node).next().is_some())
        };
        let notices = changed.into_iter().filter(is_affected).flat_map(|id| {
            self.control_planes(id).map(|node| Change::Node(node.id.clone())).chain([Change::Cluster(id.clone())])
        });
        let notices: Vec<Change> = notices.filter(|change| !self.changes.contains(change)).collect();
        self.changes.extend(notices);
    }
}
