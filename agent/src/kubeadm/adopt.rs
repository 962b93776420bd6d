//! The `adopt` step, which verifies that a machine already runs its Node in the cluster. It restarts
//! nothing and deletes nothing.

use muster_cluster::configuration::{APPLIED_PATH, POOL_PATCH};
use muster_cluster::facts::{CLUSTER_MEMBER, MEMBER_MISMATCH};
use muster_cluster::{Role, claim};
use muster_trust::Pin;
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject as _;

use super::control_plane::ETCD;
use super::{Cause, Kubeadm};
use crate::api::{self, Request};
use crate::etcd::alarm;
use crate::executor::{Job, JobReporter};
use crate::host::Host;
use crate::instruction::PayloadFile;
use crate::maintenance::reboot::boot_id;
use crate::preflight::{Finding, JoinProgress, Requirements};
use crate::report::{Failure, JobResult, Observations};

/// The path of the cluster's CA certificate. The server sends its copy only so that the agent can
/// compare it with this file.
pub(crate) const CA_FILE: &str = "/etc/kubernetes/pki/ca.crt";
/// The path of the API server's manifest. A node that has this file is a control-plane node.
const API_SERVER_MANIFEST: &str = "/etc/kubernetes/manifests/kube-apiserver.yaml";

/// The Node that a machine runs, according to its kubelet's credentials and its static Pods.
struct Member {
    name: String,
    role: Role,
    /// The public key hashes of the CAs that the kubelet trusts.
    ca_pins: Vec<String>,
}

impl Member {
    /// Reads the kubelet's kubeconfig. Fails unless it has an unexpired certificate for a Node.
    fn read(host: &dyn Host) -> Result<Self, String> {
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
    fn mismatch(&self, name: &str, role: Role) -> Option<String> {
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
pub(super) fn member_finding(host: &dyn Host, requirements: Option<&Requirements>) -> Option<Finding> {
    let member = Member::read(host).ok()?;
    let own_name = claim::word(&member.name);
    let finding = |check: &str, message: String| Some(Finding { check: check.to_owned(), message, fatal: true });
    let Some((requirements, role)) = requirements.and_then(|it| Some((it, it.role?))) else {
        let message = format!(
            "this machine runs the Node {own_name} of a cluster: to keep it, approve it for that cluster with \
             `--name {own_name}`, then run `muster node adopt {own_name}`"
        );
        return finding("Leftovers", message);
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

fn refusal(message: String) -> Failure {
    Failure::untouched(Cause::InvalidConfiguration, message)
}

impl Kubeadm {
    /// Verifies that this machine runs the job's Node, writes the node's configuration files, and
    /// sends a preflight report.
    pub(super) async fn adopt(&self, job: &Job, reporter: &JobReporter) -> JobResult {
        if let Err(failure) = self.verify_member(job).await {
            return JobResult::Failed(failure);
        }
        let is_generated = |file: &PayloadFile| file.path == APPLIED_PATH || file.path.ends_with(POOL_PATCH);
        // An existing managed file may be in use. If it differs, the drift check reports it.
        let is_due =
            |file: &&PayloadFile| file.path != CA_FILE && (is_generated(file) || !self.host.exists(&file.path));
        let mut files: Vec<PayloadFile> = job.payload.files.iter().filter(is_due).cloned().collect();
        // The applied configuration lists the other files, so it is written last.
        files.sort_by_key(|file| file.path == APPLIED_PATH);
        if let Err(problem) = self.start_baseline(&job.payload.files).and_then(|()| self.write_atomic(&files)) {
            return JobResult::Failed(Failure::untouched(problem.cause, problem.message));
        }
        reporter.send_preflight(Box::pin(self.preflight(JoinProgress { joined: true, begun: true })).await).await;
        JobResult::Succeeded(Observations::default())
    }

    /// Checks that this machine's kubelet uses the cluster, Node name and role that `job`
    /// specifies, and that the Node reports this machine's boot ID. On a control-plane node, also
    /// checks the PKI and etcd.
    async fn verify_member(&self, job: &Job) -> Result<(), Failure> {
        let host = self.host.as_ref();
        let member = Member::read(host).map_err(|why| refusal(format!("no Node runs on this machine: {why}")))?;
        let ca = job.payload.files.iter().find(|file| file.path == CA_FILE);
        let expected = ca.map(|file| pins_of_pem(&file.content)).unwrap_or_default();
        let foreign =
            |path: &str| refusal(format!("this machine belongs to another cluster: the CA in {path} differs"));
        if !have_common_pin(&member.ca_pins, &expected) {
            return Err(foreign(api::KUBELET));
        }
        let role = self.requirements().and_then(|requirements| requirements.role);
        let role = role.ok_or_else(|| refusal("the server has not sent the node's role: try again".to_owned()))?;
        if let Some(problem) = member.mismatch(&job.node_name, role) {
            return Err(refusal(problem));
        }
        if role == Role::ControlPlane {
            if let Some(path) = [CA_FILE, api::ADMIN].into_iter().find(|path| !host.exists(path)) {
                return Err(refusal(format!("this control plane has no {path}: restore that file")));
            }
            if !have_common_pin(&pins_of_pem(&host.read(CA_FILE).unwrap_or_default()), &expected) {
                return Err(foreign(CA_FILE));
            }
            if let Some(problem) = self.etcd_alarm().await {
                return Err(Failure::untouched(Cause::EtcdUnhealthy, problem));
            }
        }
        verify_node(host, &job.node_name).await
    }

    /// Returns an error message if the local etcd has an alarm or cannot be queried. Alarms survive
    /// an etcd snapshot restore, and a member with an alarm rejects writes.
    async fn etcd_alarm(&self) -> Option<String> {
        if !self.host.exists(&ETCD.manifest()) {
            return None;
        }
        let fix = "for NOSPACE, run `etcdctl compact REVISION`, `etcdctl defrag` and `etcdctl alarm disarm`; for \
                   CORRUPT, restore another snapshot";
        match self.host.etcd_report().await {
            Ok(report) if report.members.iter().all(|it| it.status.is_none()) => {
                Some("no etcd member returned its status".to_owned())
            }
            Ok(report) => alarm(&report).map(|alarm| format!("etcd has the alarm {alarm} and refuses writes: {fix}")),
            Err(error) => Some(error.to_string()),
        }
    }
}

/// Checks that the Node `name` exists and reports this machine's boot ID. Credentials alone prove
/// too little, because a copied disk has them too.
async fn verify_node(host: &dyn Host, name: &str) -> Result<(), Failure> {
    let Some(node) = api::call(host, api::KUBELET, &Request::get_node(name)).await? else {
        return Err(refusal(format!(
            "the cluster has no Node {name}: restart the kubelet so that it registers, and adopt the machine again. \
             To join it as a new node instead, run `muster-agent reset` on it"
        )));
    };
    let own = boot_id(host);
    if own.is_empty() || node["status"]["nodeInfo"]["bootID"] != own.as_str() {
        return Err(refusal(format!(
            "Node {name} does not report this machine's boot ID: either another machine runs it, or the kubelet \
             here has not reached the API server since the last boot (see `journalctl -u kubelet`)"
        )));
    }
    Ok(())
}
