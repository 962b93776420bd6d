//! Reissues a kubelet's client certificate. A kubelet authenticates its own renewals with that
//! certificate, so it cannot replace one that has expired or is damaged. Its agent's identity can.

use muster_model::{ca_rotation::SigningKey, facts::KUBELET_CERTIFICATE};

use crate::{
    PauseReason, State,
    conflict::NewWork,
    message::{Message, msg},
    nodes::control_planes::why_unable,
    record::{CaCertificate, Cluster, JobKind, Node},
};

pub(crate) const KIND: JobKind = JobKind::ReissueKubeletCertificate;

impl Node {
    /// Checks whether the leader has last seen the node's Node as not Ready.
    pub(crate) fn is_observed_not_ready(&self) -> bool {
        self.api.as_ref().and_then(|observed| observed.node.as_ref()).is_some_and(|node| !node.ready)
    }
}

impl Cluster {
    /// Checks whether `node` reports that it trusts none of the cluster's CAs.
    pub(crate) fn is_distrusted_by(&self, node: &Node) -> bool {
        let pins = node.preflight.as_ref().map_or(&[][..], |report| &report.ca_pins);
        let is_trusted = |ca: &CaCertificate| ca.pins.iter().any(|pin| pins.contains(pin));
        let ca = self.certificates.iter().find(|ca| ca.name == SigningKey::Cluster.public_file());
        !pins.is_empty() && ca.is_some_and(|ca| !is_trusted(ca))
    }

    /// Checks whether the kubelet of `node` trusts the cluster's CA, but has a certificate from another.
    /// That is a fault only if the Node is not Ready, because the API server may accept further CAs.
    pub(crate) fn has_foreign_kubelet_certificate(&self, node: &Node) -> bool {
        node.preflight.as_ref().is_some_and(|report| report.has_foreign_kubelet_certificate)
            && node.is_observed_not_ready()
            && !self.is_distrusted_by(node)
    }
}

impl State {
    /// Checks whether the kubelet needs a certificate. A control plane that has the CA's key lists
    /// an expired one among those that it renews itself.
    pub(crate) fn lacks_kubelet_certificate(&self, node: &Node) -> bool {
        let Some(report) = &node.preflight else { return false };
        let is_invalid = report.finding(KUBELET_CERTIFICATE).is_some()
            && report.certificates.iter().all(|it| it.name != "kubelet.conf");
        let cluster = || node.placement().and_then(|place| self.clusters.get(&place.cluster));
        is_invalid || cluster().is_some_and(|cluster| cluster.has_foreign_kubelet_certificate(node))
    }

    /// Returns why Muster gives this node's kubelet no new certificate now, if there is a reason.
    pub(crate) fn why_kubelet_is_not_repaired(&self, node: &Node) -> Option<Message> {
        let Some(cluster) = node.placement().and_then(|place| self.clusters.get(&place.cluster)) else {
            return Some(msg::node_not_approved());
        };
        if !cluster.issues_certificates() {
            Some(msg::kubelet_repair_needs_ca_key())
        } else if !node.has_joined() {
            Some(msg::kubelet_repair_needs_member())
        } else if let Some(open) = NewWork::KubeletRepair.holder(cluster, Some(node)) {
            Some(open.describe(cluster))
        } else if cluster.is_paused_for(PauseReason::ClockMismatch) {
            Some(msg::kubelet_repair_paused())
        } else if cluster.may_be_outdated() {
            // The records may lack a lock or a removal.
            Some(msg::kubelet_repair_paused())
        } else {
            why_unable(node, KIND).or_else(|| self.why_secrets_are_withheld(node))
        }
    }

    /// Describes what Muster does about a kubelet without a valid certificate.
    pub(crate) fn kubelet_repair_status(&self, node: &Node) -> Option<Message> {
        let failed = node.failed_job(KIND);
        let failure = || failed.map(|job| msg::kubelet_repair_failed(&job.evidence.message));
        self.why_kubelet_is_not_repaired(node).or_else(failure).filter(|_| self.lacks_kubelet_certificate(node))
    }
}
