//! Collects the local state that determines how to recover from an interrupted kubeadm command.

use crate::clients::api;
use crate::jobs::kubeadm::membership::LocalMember;
use crate::jobs::kubeadm::{Kubeadm, kubelet_certificate};
use crate::report::{EtcdMembers, Evidence, Membership, Tristate};

impl Kubeadm {
    /// Inspects this machine to determine how far an interrupted `kubeadm init` or `kubeadm join`
    /// got, after flushing its files to disk.
    pub async fn evidence(&self, node_name: &str) -> Evidence {
        // kubeadm may have continued while the agent was down, with nothing to flush its files. Both
        // a resumed join and the removal of the etcd member need them after a power loss.
        self.sync_written();
        let host = self.host.as_ref();
        let admin_conf = host.exists("/etc/kubernetes/admin.conf");
        let kubelet_conf = kubelet_certificate::is_in_use(host);
        let manifests = host.exists("/etc/kubernetes/manifests/kube-apiserver.yaml");
        let api_ready = if admin_conf && manifests { api::api_ready(host).await } else { Tristate::No };
        let node = if kubelet_conf && !manifests { api::node_exists(host, node_name).await } else { Tristate::No };
        let (membership, members) = self.membership(&self.local_member()).await;
        let traces = !self.traces().is_empty();
        let bootstrap_conf = host.exists(kubelet_certificate::BOOTSTRAP);
        Evidence { admin_conf, kubelet_conf, bootstrap_conf, manifests, traces, api_ready, node, membership, members }
    }

    async fn membership(&self, local: &LocalMember) -> (Membership, Option<EtcdMembers>) {
        if !local.exists() {
            return (Membership::Absent, None);
        }
        if let Some(members) = self.local_voter().await {
            return (Membership::Voter, Some(members));
        }
        let membership = match self.list_through_peer(local).await.map(|listing| listing.own) {
            Ok(None) => Membership::Absent,
            Ok(Some(member)) if member.learner => Membership::Learner,
            Ok(Some(_)) | Err(_) => Membership::Unknown,
        };
        (membership, None)
    }
}
