//! Identifies the Node and the cluster of a machine that has already joined one.

use muster_model::facts::{CLUSTER_MEMBER, MEMBER_MISMATCH, RUNNING_NODE};
use muster_model::{Role, claim};
use muster_trust::Pin;
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject as _;

use crate::clients::api;
use crate::host::Host;
use crate::preflight::{Finding, Requirements};

/// The path of the cluster's CA certificate. The server sends its copy only so that the agent can
/// compare it with this file.
pub(crate) const CA_FILE: &str = "/etc/kubernetes/pki/ca.crt";
/// The path of the API server's manifest. A node that has this file is a control-plane node.
const API_SERVER_MANIFEST: &str = "/etc/kubernetes/manifests/kube-apiserver.yaml";

/// The Node that a machine runs, according to its kubelet's credentials and its static Pods.
pub(crate) struct Member {
    name: String,
    pub(crate) role: Role,
    /// The public key hashes of the CAs that the kubelet trusts.
    pub(crate) ca_pins: Vec<String>,
}

impl Member {
    /// Reads the kubelet's kubeconfig. Fails unless it has an unexpired certificate for a Node.
    pub(crate) fn read(host: &dyn Host) -> Result<Self, String> {
        let (cas, client) = api::certificates(host, api::KUBELET)?;
        let invalid = || format!("the client certificate of {} is not a Node's certificate", api::KUBELET);
        let (_, certificate) = x509_parser::parse_x509_certificate(&client).map_err(|_| invalid())?;
        let user = certificate.subject().iter_common_name().next().and_then(|name| name.as_str().ok());
        let name = user.and_then(|user| user.strip_prefix("system:node:")).ok_or_else(invalid)?.to_owned();
        let expires_s = u64::try_from(certificate.validity().not_after.timestamp()).unwrap_or(0);
        if expires_s <= host.unix_ms() / 1000 {
            return Err(format!("the client certificate of {} has expired", api::KUBELET));
        }
        let role = if host.exists(API_SERVER_MANIFEST) { Role::ControlPlane } else { Role::Worker };
        Ok(Self { name, role, ca_pins: pins(&cas) })
    }

    /// Returns an error message, including the fix, if this Node's name or role differs from the
    /// `name` and `role` with which the machine was approved.
    pub(crate) fn mismatch(&self, name: &str, role: Role) -> Option<String> {
        let (own_name, own_role) = (claim::word(&self.name), self.role);
        (self.name != name || own_role != role).then(|| {
            format!(
                "this machine runs the {own_role} Node {own_name}, but was approved as the {role} node {name}: run \
                 `muster node remove {name}`, approve the machine again with `--name {own_name}` and a {own_role} \
                 pool, then run `muster node adopt {own_name}`"
            )
        })
    }
}

pub(crate) fn pins(certificates: &[CertificateDer<'_>]) -> Vec<String> {
    certificates.iter().filter_map(|der| Pin::of_certificate(der).ok()).map(|pin| pin.to_string()).collect()
}

pub(crate) fn pins_of_pem(pem: &[u8]) -> Vec<String> {
    pins(&CertificateDer::pem_slice_iter(pem).flatten().collect::<Vec<_>>())
}

pub(crate) fn have_common_pin(some: &[String], others: &[String]) -> bool {
    some.iter().any(|pin| others.contains(pin))
}

/// Returns a preflight finding for a machine that already has kubelet credentials but has not
/// joined through Muster. Returns `None` if it has no such credentials, or if they are for another
/// cluster.
pub(crate) fn member_finding(host: &dyn Host, requirements: Option<&Requirements>) -> Option<Finding> {
    let member = Member::read(host).ok()?;
    let own_name = claim::word(&member.name);
    let finding = |check: &str, message: String| {
        Some(Finding { check: check.to_owned(), message, fatal: true, ..Finding::default() })
    };
    let Some((requirements, role)) = requirements.and_then(|it| Some((it, it.role?))) else {
        let message = format!(
            "this machine runs the Node {own_name} of a cluster: to keep it, approve it for that cluster with \
             `--name {own_name}`, then run `muster node adopt {own_name}`"
        );
        return finding(RUNNING_NODE, message);
    };
    if !have_common_pin(&member.ca_pins, &requirements.ca_pins) {
        return None;
    }
    match member.mismatch(requirements.kubelet_flags.get("hostname-override").unwrap_or(&member.name), role) {
        Some(problem) => finding(MEMBER_MISMATCH, problem),
        None => finding(
            CLUSTER_MEMBER,
            format!(
                "this machine already runs the Node {own_name} of this cluster: run `muster node adopt {own_name}`"
            ),
        ),
    }
}
