//! The task that repairs kubeconfigs from which kubeadm has dropped a CA.

use super::lacks_ca;
use crate::{
    State,
    conflict::{NewWork, OpenWork},
    maintenance::policy::TaskNeed,
    record::{Cluster, JobKind, Node},
};

impl State {
    /// Returns the need for the job that restores a CA which kubeadm has dropped from a control plane's kubeconfigs.
    pub(crate) fn ca_repair_need<'a>(cluster: &Cluster, node: &'a Node) -> Option<TaskNeed<'a>> {
        // An upgrade may wait for other clusters for days, and no repair must wait for that.
        let yields = |open: OpenWork| {
            open == OpenWork::Upgrade
                && cluster.has_unstarted_ordered_upgrade()
                && !OpenWork::Removal.is_open(cluster, Some(node))
        };
        (node.needs_ca_repair() && NewWork::CaRepair.holder(cluster, Some(node)).is_none_or(yields))
            .then(|| TaskNeed { previous: node.failed_job(JobKind::ReconcileControlPlane), ..TaskNeed::default() })
    }
}

impl Node {
    fn needs_ca_repair(&self) -> bool {
        // A failed repair may have restored the files, with its restarts still pending.
        let has_work = self.failed_job(JobKind::ReconcileControlPlane).is_some()
            || (self.drift.settings.is_outdated() && self.preflight.as_ref().is_some_and(lacks_ca));
        has_work && self.is_control_plane() && self.has_joined() && !self.is_in_maintenance()
    }
}
