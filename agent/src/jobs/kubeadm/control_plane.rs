//! Inspects the certificates and static Pods of a joined control-plane node. Only the readiness
//! check sends requests; the rest is cheap enough to run every few seconds.

use muster_model::certificates::{CertificateKind, CertificateValidity, DAY_MS, DEFAULT_LIFETIME_MS};

use super::certificates::{self, API_SERVER, CA};
use super::{Kubeadm, kubelet_certificate};
use crate::clients::api;
use crate::clients::etcd::{EtcdError, alarm};
use crate::host::static_pods::{API, ETCD, PODS, Pod};
use crate::host::{Host, PodProcess};
use crate::preflight::ControlPlane;

/// A file that exists only on a control-plane node with a local etcd member.
const ETCD_PEER_CERTIFICATE: &str = "/etc/kubernetes/pki/etcd/peer.crt";

/// The name that the agent's list of certificates uses for the API server's in-memory loopback
/// certificate.
const LOOPBACK: &str = "kube-apiserver:loopback";

impl Kubeadm {
    /// Returns this node's certificate expiry times and stopped static Pods. Both are empty on a
    /// worker.
    pub fn control_plane(&self) -> ControlPlane {
        let host = self.host.as_ref();
        if !host.exists(&API_SERVER.path()) {
            return ControlPlane::default();
        }
        let processes = host.pod_processes(&PODS.map(|pod| pod.name));
        let process = |pod: Pod| processes.iter().find(|process| process.program == pod.name);
        let mut certificates = certificates::expiries(host);
        certificates.extend(process(API).map(|process| loopback(host, process)));
        // The kubelet renews its own certificate unless it has already expired.
        let of_kubelet = kubelet_certificate::expired(host).filter(|_| certificates::can_sign(host, CA));
        certificates.extend(of_kubelet.map(|it| it.end("kubelet.conf", CertificateKind::Renewable)));
        // Only the API server is mandatory; etcd may be external.
        let is_expected = |pod: Pod| {
            pod == API || host.exists(&pod.manifest()) || (pod == ETCD && host.exists(ETCD_PEER_CERTIFICATE))
        };
        let is_stopped = |pod: &Pod| is_expected(*pod) && process(*pod).is_none() && !host.port_in_use(pod.port);
        let stopped_pods = PODS.into_iter().filter(is_stopped).map(|pod| pod.name.to_owned()).collect();
        ControlPlane { certificates, stopped_pods }
    }

    /// Checks whether this machine's API server and etcd serve requests, and returns the names of
    /// those that do not. Empty on a worker. Takes up to 25 seconds.
    pub async fn unready_pods(&self) -> Vec<String> {
        let host = self.host.as_ref();
        let has_etcd = host.exists(&ETCD.manifest());
        // A joining API server cannot start before its local etcd member is added.
        let awaits_etcd = !has_etcd && host.exists(ETCD_PEER_CERTIFICATE);
        if awaits_etcd || !host.exists(&API.manifest()) {
            return Vec::new();
        }
        // The API server's readiness check covers its etcd.
        if api::own_api_ready(host).await {
            // With an alarm such as NOSPACE, both are ready but etcd refuses every write.
            let has_alarm = has_etcd && host.etcd_report().await.is_ok_and(|report| alarm(&report).is_some());
            return Vec::from_iter(has_alarm.then(|| ETCD.name.to_owned()));
        }
        let mut unready = vec![API.name.to_owned()];
        // A linearizable read needs a quorum.
        if has_etcd && matches!(host.etcd_members(true).await, Err(EtcdError::Unreachable(_))) {
            unready.insert(0, ETCD.name.to_owned());
        }
        unready
    }
}

/// Returns the estimated expiry of the API server's loopback certificate.
///
/// The API server generates this certificate in memory at startup and stops working when it expires
/// (kubernetes#86552). Only a restart renews it. It is valid for 3 years since Kubernetes 1.33, and
/// for 1 year before.
pub(crate) fn loopback(host: &dyn Host, process: &PodProcess) -> CertificateValidity {
    let manifest = String::from_utf8_lossy(&host.read(&API.manifest()).unwrap_or_default()).into_owned();
    let tag = manifest.split_once("kube-apiserver:v").map_or("", |(_, rest)| rest);
    let minor =
        tag.split(|c: char| c.is_whitespace() || "\"'@".contains(c)).next().and_then(muster_model::release::minor);
    let life_ms = DEFAULT_LIFETIME_MS * if minor.is_some_and(|minor: u32| minor >= 33) { 3 } else { 1 };
    // Round to whole days so that clock adjustments do not change the report.
    let ends_ms = process.started_ms / DAY_MS * DAY_MS + life_ms;
    CertificateValidity { name: LOOPBACK.to_owned(), kind: CertificateKind::Renewable, ends_ms, life_ms }
}
