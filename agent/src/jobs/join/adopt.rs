//! The `adopt` step, which verifies that a machine already runs its Node in the cluster. It restarts
//! nothing and deletes nothing.

use muster_model::configuration::{APPLIED_PATH, POOL_PATCH};
use muster_model::{Cause, Role};

use crate::clients::ClusterHost;
use crate::clients::api::{self, Request};
use crate::clients::etcd::alarm;
use crate::host::boot::boot_id;
use crate::host::static_pods::ETCD;
use crate::instruction::PayloadFile;
use crate::jobs::kubeadm::Kubeadm;
use crate::jobs::kubeadm::existing_node::{CA_FILE, Member, have_common_pin, pins_of_pem};
use crate::jobs::{Job, JobReporter};
use crate::preflight::JoinProgress;
use crate::report::{Failure, JobResult, Observations};

fn refusal(message: String) -> Failure {
    Failure::untouched(Cause::InvalidConfiguration, message)
}

impl Kubeadm {
    /// Verifies that this machine runs the job's Node, writes the node's configuration files, and
    /// sends a preflight report.
    pub(crate) async fn adopt(&self, job: &Job, reporter: &JobReporter) -> JobResult {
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
async fn verify_node(host: &dyn ClusterHost, name: &str) -> Result<(), Failure> {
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
