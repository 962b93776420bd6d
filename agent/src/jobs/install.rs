//! The `install-software` job, which prepares a stock systemd machine for a join. See
//! docs/provisioning/node-software.md.
//!
//! The job first downloads and checks everything, with the same code as an upgrade. Every later step
//! compares before it writes, so the job resumes after a crash by running again.

use muster_model::Cause;
use muster_model::enums::SoftwareSource;
use muster_model::release::minor;

use crate::jobs::kubeadm::Kubeadm;
use crate::jobs::kubeadm::units::{KUBELET_UNITS, UNIT_DIR, VENDOR_UNIT_DIRS, kubeadm_drop_in};
use crate::jobs::update::binaries::{self, KUBELET};
use crate::jobs::update::runtime::{CNI_DIR, Runtime};
use crate::jobs::update::{Upgrade, take_over};
use crate::jobs::{Job, JobReporter, done, failed, write_failure};
use crate::report::{JobResult, Observations};

/// The directories that Pods or other users read. The agent's umask would make them private.
const SHARED_DIRS: [&str; 3] = [CNI_DIR, "/etc/kubernetes/manifests", "/etc/systemd/system/kubelet.service.d"];

/// The first minor version whose kubeadm does not require conntrack.
const NEEDS_NO_CONNTRACK: u32 = 32;

fn containerd_unit(bin_dir: &str) -> String {
    format!(
        "[Unit]
Description=containerd container runtime
After=network.target dbus.service

[Service]
Type=notify
Environment=PATH={bin_dir}:/usr/local/sbin:/usr/sbin:/usr/bin:/sbin:/bin
ExecStart={bin_dir}/containerd
Restart=always
RestartSec=5
# Containers keep running while containerd restarts.
KillMode=process
Delegate=yes
OOMScoreAdjust=-999
# Containers inherit these limits.
LimitNOFILE=1048576
LimitNPROC=infinity
TasksMax=infinity

[Install]
WantedBy=multi-user.target
"
    )
}

fn kubelet_unit(path: &str) -> String {
    format!(
        "[Unit]
Description=Kubernetes node agent
Wants=network-online.target
After=network-online.target
StartLimitIntervalSec=0

[Service]
ExecStart={path}
Restart=always
RestartSec=10

[Install]
WantedBy=multi-user.target
"
    )
}

impl Kubeadm {
    /// Runs `install-software`.
    pub(crate) async fn install(&self, job: &Job, reporter: &JobReporter) -> JobResult {
        match Upgrade::for_target(self, job, reporter) {
            Ok(upgrade) => upgrade.conclude(Box::pin(upgrade.install_in_stage()).await).await,
            Err(refused) => refused,
        }
    }
}

impl Upgrade<'_> {
    async fn install_in_stage(&self) -> Result<Observations, JobResult> {
        let _files = self.lock_files().await?;
        self.check_not_member()?;
        take_over(self.host).await;
        self.open_stage()?;
        self.checkpoint_tmp_dirs()?;
        let outcome = Box::pin(self.install_software()).await;
        // A stopped job resumes.
        if outcome != Err(JobResult::Stopped) {
            self.clean_up(outcome.is_ok());
        }
        outcome
    }

    /// Fails if the machine has files of a cluster. Only a rollout may change a running node.
    fn check_not_member(&self) -> Result<(), JobResult> {
        let Some(trace) = self.kubeadm.traces().into_iter().next() else { return Ok(()) };
        let message = format!(
            "nothing was installed, because this machine is or was a cluster member (it has {trace}): adopt it, or \
             reset it with `muster-agent reset`"
        );
        Err(failed(Cause::AlreadyJoined, message))
    }

    async fn install_software(&self) -> Result<Observations, JobResult> {
        self.phase("fetch");
        self.check_sources()?;
        if !self.host.has_program("systemctl") {
            let message = "the agent installs software only on machines with systemd: remove the pool's \
                           install.software, and install the software yourself";
            return Err(failed(Cause::PreflightFailed, message));
        }
        self.finish_interrupted_dpkg().await?;
        let runtime = self.runtime().await;
        if runtime == Runtime::Other {
            self.await_runtime().await?;
        }
        let programs = Box::pin(self.stage_binaries(&binaries::ALL)).await?;
        let change = Box::pin(self.stage_runtime(&self.target.image_repository)).await?;
        Box::pin(self.stage_archives()).await?;
        Box::pin(self.check_sandbox_image(&change)).await?;

        self.deadline().check_before("installing the node software")?;
        self.phase("install");
        Box::pin(self.configure_kernel(matches!(runtime, Runtime::Managed(_)))).await?;
        self.make_directories().await?;
        if runtime == Runtime::Managed(SoftwareSource::Bundle) {
            self.write_generated(&format!("{UNIT_DIR}/containerd.service"), &containerd_unit(self.bin_dir()))?;
        }
        Box::pin(self.install_runtime(&change)).await?;
        Box::pin(self.install(&programs)).await?;
        self.hold_packages().await?;
        Box::pin(self.install_crictl()).await?;
        self.write_kubelet_units()?;
        self.enable_services(runtime).await?;

        Box::pin(self.probe_recorded_registries()).await?;

        self.phase("import-images");
        Box::pin(self.ensure_images(&[])).await?;
        // containerd may not have been running for the first check.
        Box::pin(self.check_sandbox_image(&change)).await?;
        Box::pin(self.unpin_unused_images(Vec::new())).await;
        self.warn_of_missing_tools();
        Ok(done(format!("the node software for Kubernetes {} is installed", self.target.version)))
    }

    async fn make_directories(&self) -> Result<(), JobResult> {
        let all = SHARED_DIRS.into_iter().chain([self.bin_dir()]);
        let missing: Vec<&str> = all.filter(|directory| !self.host.exists(directory)).collect();
        if missing.is_empty() {
            return Ok(());
        }
        self.run("install", &[&["-d", "-m", "755"], &missing[..]].concat()).await.map(drop)
    }

    /// Writes those of the kubelet's unit files that no package provides.
    fn write_kubelet_units(&self) -> Result<(), JobResult> {
        let path = self.installed_path(KUBELET);
        for (name, body) in KUBELET_UNITS.into_iter().zip([kubelet_unit(&path), kubeadm_drop_in(&path)]) {
            if !VENDOR_UNIT_DIRS.iter().any(|directory| self.host.exists(&format!("{directory}/{name}"))) {
                self.write_generated(&format!("{UNIT_DIR}/{name}"), &body)?;
            }
        }
        Ok(())
    }

    /// Enables the services, and waits for the runtime. kubeadm starts the kubelet, which cannot
    /// run before it has a configuration.
    async fn enable_services(&self, runtime: Runtime) -> Result<(), JobResult> {
        self.run("systemctl", &["daemon-reload"]).await?;
        self.run("systemctl", &["enable", "kubelet"]).await?;
        if runtime != Runtime::Other {
            self.run("systemctl", &["enable", "--now", "containerd"]).await?;
        }
        self.host.sync_dirs(&[UNIT_DIR, CNI_DIR]).map_err(write_failure(UNIT_DIR))?;
        self.await_runtime().await
    }

    /// Reports the tools that the node will need, and that only the distribution can provide. The
    /// preflight checks block the join for those that kubeadm requires, and notice their installation.
    fn warn_of_missing_tools(&self) {
        let needs_conntrack = minor(&self.target.version) < Some(NEEDS_NO_CONNTRACK);
        let tools = [
            ("mount", true, "the kubelet cannot mount volumes"),
            ("iptables", true, "the CNI plugins cannot set up host ports or masquerading"),
            ("conntrack", needs_conntrack, "this version of kubeadm refuses the machine"),
        ];
        for (tool, _, effect) in tools.iter().filter(|(tool, is_needed, _)| *is_needed && !self.host.has_program(tool))
        {
            self.reporter.line(format!("[install] warning: without {tool}, {effect}: install the package that has it"));
        }
    }
}
