//! The jobs that restore a cluster from an etcd snapshot. See docs/clusters/restore-etcd.md.
//!
//! [`prepare`] verifies and stages the snapshot, [`stop`] stops an old control plane, [`install`]
//! starts the restored one, and [`verify`] waits until it serves the restored data.
//!
//! Each restore records its progress in a directory below [`ROOT`] that is named by its ID. A job
//! can therefore be repeated after a crash or a power loss at any point.

mod config;
mod etcdutl;
mod install;
mod manifests;
mod prepare;
mod stop;
#[cfg(test)]
mod tests;
mod verify;

use std::io;
use std::time::Duration;

use ipnet::IpNet;
use muster_model::restore::{FILES, RestoreTarget};
use muster_model::{Cause, JobArgument};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use crate::clients::{ClusterHost, api};
use crate::host::content::read_text;
use crate::host::{Call, Host};
use crate::instruction::JobKind;
use crate::jobs::configuration::manifest;
use crate::jobs::kubeadm::membership::ETCD_DIR;
use crate::jobs::kubeadm::{Kubeadm, Scrubber, call};
use crate::jobs::{Job, JobReporter, done, etcd_backup, failed, write_failure};
use crate::preflight::JoinProgress;
use crate::report::{Failure, JobResult, Observations, Progress, Tristate};

pub(super) use etcdutl::containerd_name;

/// The directory with one subdirectory for each restore. Only root can read it.
const ROOT: &str = "/var/lib/muster-restore";
/// The name prefix of a staging directory. It is inside etcd's data directory, because that may be
/// a mount point and the data must be installed by a rename.
const STAGING: &str = "muster-restore-";
/// The unpacked snapshot, in a restore's directory. It holds all of the cluster's Secrets and keys.
const SNAPSHOT: &str = "snapshot";
/// The kubeadm configuration of the restored node, in a restore's directory.
const CONFIG: &str = "kubeadm.yaml";
/// The [`Plan`], in a restore's directory. It exists once the data is staged.
const PLAN: &str = "plan.json";
/// The marker, in a restore's directory, that exists once the restore has begun to install files.
/// From then on, the machine's Kubernetes files and etcd data are those of this restore.
const BEGUN: &str = "begun";

/// The timeout for a command. It allows etcdutl to copy several GB on a slow disk.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(20 * 60);
/// How long a restarted kubelet may take to register its Node.
const REGISTRATION_TIMEOUT: Duration = Duration::from_secs(3 * 60);
/// How long the controller manager may take to allocate a Pod CIDR. It may be configured not to.
const POD_CIDR_TIMEOUT: Duration = Duration::from_secs(90);
/// The interface of the `bridge` CNI plugin, which flannel also uses.
const BRIDGE: &str = "cni0";
/// The interval between checks while a job waits for a component.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// What `prepare-restore` has staged for the `restore` step.
#[derive(Serialize, Deserialize)]
struct Plan {
    /// The name of the etcd member in the staged data.
    node_name: String,
    etcd: EtcdDirectories,
    /// The host path and mode of each file to install.
    files: Vec<(String, u32)>,
}

/// The host directories in which etcd stores its data.
#[derive(Serialize, Deserialize)]
struct EtcdDirectories {
    data: String,
    /// The directory of the write-ahead log, if it is not inside `data`.
    wal: Option<String>,
}

impl EtcdDirectories {
    /// Reads the directories from etcd's static Pod. Returns `None` if it names no data directory.
    fn of(pod: &Value) -> Option<Self> {
        let on_host = |flag| manifest::path_on_host(pod, manifest::flag(pod, flag)?.trim_end_matches('/'));
        let data = on_host("data-dir")?;
        let wal = on_host("wal-dir").filter(|wal| *wal != format!("{data}/member/wal"));
        Some(Self { data, wal })
    }
}

/// The context of a running `prepare-restore` or `restore` job.
struct Restore<'a> {
    kubeadm: &'a Kubeadm,
    host: &'a dyn ClusterHost,
    job: &'a Job,
    reporter: &'a JobReporter,
    scrubber: Scrubber,
    target: RestoreTarget,
}

impl Kubeadm {
    /// Runs a `prepare-restore`, `stop-control-plane` or `restore` job. The job's argument is a
    /// [`RestoreTarget`].
    pub(crate) async fn restore(&self, job: &Job, reporter: &JobReporter) -> JobResult {
        let outcome = match Restore::new(self, job, reporter) {
            Ok(restore) => Box::pin(restore.execute()).await,
            Err(outcome) => Err(outcome),
        };
        match outcome {
            Ok(seen) => {
                if job.kind != JobKind::PrepareRestore {
                    let joined = job.kind == JobKind::Restore;
                    let report = Box::pin(self.preflight(JoinProgress { joined, begun: joined })).await;
                    reporter.send_preflight(report).await;
                }
                JobResult::Succeeded(seen)
            }
            // A server repeats a step that left the machine modified, instead of beginning a join.
            Err(JobResult::Failed(failure)) => {
                JobResult::Failed(Failure { clean: job.kind == JobKind::PrepareRestore, ..failure })
            }
            Err(outcome) => outcome,
        }
    }

    /// Deletes the unpacked snapshot and the staged data of an abandoned restore. They hold the
    /// cluster's keys and Secrets, and would make the preflight checks of a join fail.
    pub(crate) async fn discard_restore(&self, job: &Job, reporter: &JobReporter) -> JobResult {
        if let Err(outcome) = Restore::new(self, job, reporter).and_then(|restore| restore.discard()) {
            return outcome;
        }
        self.inspect(reporter).await
    }

    /// Restarts the kubelet, and waits until the cluster has this machine's Node. Recreates the Pods
    /// if the Node has another Pod CIDR than before the restore.
    pub(crate) async fn register_again(&self, job: &Job) -> JobResult {
        let (host, started_at) = (self.host.as_ref(), Instant::now());
        let work = async {
            run(host, "systemctl", &["restart", "kubelet"], &job.stop).await?;
            while api::node_exists(host, &job.node_name).await != Tristate::Yes {
                if started_at.elapsed() >= REGISTRATION_TIMEOUT {
                    let message =
                        "the kubelet was restarted, but did not register its Node: see `journalctl -u kubelet`";
                    return Err(failed(Cause::KubeletUnhealthy, message));
                }
                pause(&job.stop).await?;
            }
            if Box::pin(has_stale_bridge(host, job)).await? {
                Box::pin(self.delete_bridge(job)).await?;
                return Ok(done("the Node has another Pod CIDR, so its Pods were recreated".to_owned()));
            }
            Ok(done("the kubelet has registered its Node".to_owned()))
        };
        Box::pin(work).await.map_or_else(|outcome| outcome, JobResult::Succeeded)
    }

    /// Stops all Pods, and deletes the bridge and the Pod routes. The network plugin recreates both.
    async fn delete_bridge(&self, job: &Job) -> Result<(), JobResult> {
        let host = self.host.as_ref();
        run(host, "systemctl", &["stop", "kubelet"], &job.stop).await?;
        if let Err(error) = host.stop_pod_sandboxes(&self.image_pulls().await.socket).await {
            tracing::warn!(%error, "cannot stop the Pods");
        }
        if let Err(error) = self.delete_pod_routes().await {
            tracing::warn!(%error, "cannot delete the routes to other nodes' Pods");
        }
        let deleted = run(host, "ip", &["link", "delete", "dev", BRIDGE], &job.stop).await;
        run(host, "systemctl", &["start", "kubelet"], &CancellationToken::new()).await?;
        deleted.map(drop)
    }
}

impl<'a> Restore<'a> {
    fn new(kubeadm: &'a Kubeadm, job: &'a Job, reporter: &'a JobReporter) -> Result<Self, JobResult> {
        let JobArgument::Restore(target) = job.argument.clone() else {
            return Err(JobResult::Failed(job.wrong_argument()));
        };
        let (host, scrubber) = (kubeadm.host.as_ref(), Scrubber::new(&job.payload.scrub));
        Ok(Self { kubeadm, host, job, reporter, scrubber, target })
    }

    async fn execute(&self) -> Result<Observations, JobResult> {
        if self.job.kind == JobKind::StopControlPlane {
            self.phase("stop");
            return Box::pin(self.kubeadm.stop_control_plane(&self.name(), self.reporter)).await.map(done);
        }
        let directory = self.host.real_path(&self.path(SNAPSHOT));
        let download = Box::pin(etcd_backup::download(self.job, self.reporter, &directory));
        let plan = Box::pin(self.prepare(download)).await?;
        if self.job.kind == JobKind::PrepareRestore {
            return Ok(done(format!("snapshot {} is staged in {}", self.target.snapshot, self.staging(&plan.etcd))));
        }
        Box::pin(self.install(&plan)).await?;
        Box::pin(self.verify()).await
    }

    fn discard(&self) -> Result<(), JobResult> {
        // Once the installation has begun, the machine runs this data.
        if self.host.exists(&self.path(BEGUN)) {
            return Ok(());
        }
        let plan = serde_json::from_str::<Plan>(&read_text(self.host, &self.path(PLAN))).ok();
        let data = plan.map_or_else(|| ETCD_DIR.to_owned(), |plan| plan.etcd.data);
        self.remove_all(&self.staging(&EtcdDirectories { data, wal: None }))?;
        [SNAPSHOT, CONFIG, PLAN].into_iter().try_for_each(|name| self.remove_all(&self.path(name)))
    }

    /// Returns the name of this restore's directory.
    fn name(&self) -> String {
        self.target.id.to_string()
    }

    /// Returns the path of `name` in this restore's directory.
    fn path(&self, name: &str) -> String {
        format!("{ROOT}/{}/{name}", self.target.id)
    }

    /// Returns the path of the snapshot's copy of the host file `path`.
    fn unpacked(&self, path: &str) -> String {
        self.path(&format!("{SNAPSHOT}/{FILES}{path}"))
    }

    /// Returns this restore's staging directory. etcdutl writes `data/member` below it.
    fn staging(&self, etcd: &EtcdDirectories) -> String {
        format!("{}/{STAGING}{}", etcd.data, self.target.id)
    }

    /// Returns the `member` directory that etcdutl has staged.
    fn staged_member(&self, etcd: &EtcdDirectories) -> String {
        format!("{}/data/member", self.staging(etcd))
    }

    fn phase(&self, word: &str) {
        self.reporter.progress(Progress::Phase(word.to_owned()));
    }

    fn write(&self, path: &str, content: &[u8]) -> Result<(), JobResult> {
        self.host.write_atomic(path, 0o600, content).map_err(write_failure(path))
    }

    fn remove_all(&self, path: &str) -> Result<(), JobResult> {
        self.host.remove_all(path).map_err(write_failure(path))
    }

    async fn run(&self, program: &'static str, arguments: &[&str]) -> Result<Vec<String>, JobResult> {
        run(self.host, program, arguments, &self.job.stop).await
    }
}

/// Checks whether the bridge has an address outside the Node's Pod CIDRs. The `bridge` plugin then
/// fails for every new Pod. A Node that registers again does not get its former Pod CIDR back.
async fn has_stale_bridge(host: &dyn ClusterHost, job: &Job) -> Result<bool, JobResult> {
    let arguments = ["-o", "address", "show", "dev", BRIDGE, "scope", "global"];
    let Ok(lines) = run(host, "ip", &arguments, &job.stop).await else { return Ok(false) };
    let words = lines.iter().flat_map(|line| line.split_whitespace());
    let addresses: Vec<IpNet> = words.filter_map(|word| word.parse().ok()).collect();
    let started_at = Instant::now();
    while !addresses.is_empty() && started_at.elapsed() < POD_CIDR_TIMEOUT {
        let node = api::call(host, api::KUBELET, &api::Request::get_node(&job.node_name)).await;
        let node = node.ok().flatten().unwrap_or_default();
        if let Ok(cidrs) = serde_json::from_value::<Vec<String>>(node["spec"]["podCIDRs"].clone()) {
            let cidrs: Vec<IpNet> = cidrs.iter().filter_map(|cidr| cidr.parse().ok()).collect();
            return Ok(addresses.iter().any(|address| !cidrs.iter().any(|cidr| cidr.contains(&address.addr()))));
        }
        pause(&job.stop).await?;
    }
    Ok(false)
}

/// Runs `program` and returns its stdout.
async fn run(
    host: &dyn Host,
    program: &'static str,
    arguments: &[&str],
    stop: &CancellationToken,
) -> Result<Vec<String>, JobResult> {
    let call = Call { stop: stop.clone(), ..Call::new(program, arguments, COMMAND_TIMEOUT) };
    call::run(host, call, &Scrubber::default()).await
}

async fn pause(stop: &CancellationToken) -> Result<(), JobResult> {
    stop.run_until_cancelled(sleep(POLL_INTERVAL)).await.ok_or(JobResult::Stopped)
}

/// Deletes the unpacked snapshots and the staged data of all restores except the one named `kept`.
/// They are copies of snapshots that the servers hold.
fn discard_other_restores(host: &dyn Host, kept: &str, data_dir: &str) -> io::Result<()> {
    for entry in host.entries(ROOT)?.iter().filter(|entry| entry.name != kept) {
        host.remove_all(&format!("{ROOT}/{}/{SNAPSHOT}", entry.name))?;
    }
    let is_other = |name: &str| name.strip_prefix(STAGING).is_some_and(|id| id != kept);
    let mut others = host.entries(data_dir)?.into_iter().filter(|entry| is_other(&entry.name));
    others.try_for_each(|entry| host.remove_all(&format!("{data_dir}/{}", entry.name)))
}
