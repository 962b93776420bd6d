//! Loads the kernel modules and sets the sysctls that a node needs, now and at each boot.

use muster_model::Cause;

use crate::host::content::read_text;
use crate::jobs::configuration::host::{read_sysctl, sysctl_path};
use crate::jobs::update::Upgrade;
use crate::jobs::{failed, map_failure_message};
use crate::report::JobResult;

const MODULES_FILE: &str = "/etc/modules-load.d/muster.conf";
/// The name sorts after the files with which cloud images disable forwarding.
const SYSCTL_FILE: &str = "/etc/sysctl.d/99-muster.conf";

const OVERLAY: &str = "overlay";
const BRIDGE_NETFILTER: &str = "br_netfilter";
/// The sysctls that every node sets to 1.
const SYSCTLS: [&str; 3] =
    ["net.ipv4.ip_forward", "net.bridge.bridge-nf-call-iptables", "net.bridge.bridge-nf-call-ip6tables"];
const IPV6_FORWARDING: &str = "net.ipv6.conf.all.forwarding";
/// A shell script that writes `$1` to the file `$2`. A minimal system has no `sysctl` command, and dash's
/// own `printf` does not name the kernel's error.
const WRITE: &str = r#"env printf '%s\n' "$1" >"$2""#;

impl Upgrade<'_> {
    /// Configures the kernel. Fails without overlayfs only if `needs_overlay` is set, because
    /// another runtime may use another snapshotter.
    pub(in crate::jobs) async fn configure_kernel(&self, needs_overlay: bool) -> Result<(), JobResult> {
        let mut modules = String::new();
        for module in [OVERLAY, BRIDGE_NETFILTER] {
            match self.load_module(module).await {
                Err(JobResult::Failed(failure)) if module != OVERLAY || !needs_overlay => {
                    self.reporter.line(format!("[install] warning: {}", failure.message));
                }
                loaded => modules.extend(loaded.map(|()| [module, "\n"])?),
            }
        }
        self.write_generated(MODULES_FILE, &modules)?;
        let settings = self.sysctls();
        let lines: Vec<String> = settings.iter().map(|(key, value)| format!("{key} = {value}\n")).collect();
        self.write_generated(SYSCTL_FILE, &lines.concat())?;
        for (key, value) in settings.iter().filter(|(key, value)| self.sysctl(key) != *value) {
            self.set_sysctl(key, value).await?;
        }
        Ok(())
    }

    /// Sets a sysctl until the next boot.
    pub(super) async fn set_sysctl(&self, key: &str, value: &str) -> Result<(), JobResult> {
        let describe = |why| format!("cannot set the sysctl {key} to {value}: {why}");
        let written = self.run("sh", &["-c", WRITE, "sh", value, &sysctl_path(key)]).await;
        written.map(drop).map_err(|outcome| map_failure_message(outcome, describe))
    }

    /// Loads `module`, unless the kernel already has its feature.
    pub(super) async fn load_module(&self, module: &str) -> Result<(), JobResult> {
        let is_present = match module {
            OVERLAY => read_text(self.host, "/proc/filesystems").split_whitespace().any(|name| name == OVERLAY),
            BRIDGE_NETFILTER => self.host.exists(&sysctl_path(SYSCTLS[1])),
            _ => self.host.exists(&format!("/sys/module/{}", module.replace('-', "_"))),
        };
        if is_present {
            return Ok(());
        }
        match self.run("modprobe", &[module]).await {
            Err(JobResult::Failed(failure)) => {
                let fix = "install kmod and the modules of the running kernel";
                let message = format!("cannot load the kernel module {module} ({}): {fix}", failure.message);
                Err(failed(Cause::SystemVerification, message))
            }
            outcome => outcome.map(drop),
        }
    }

    fn sysctl(&self, key: &str) -> String {
        read_sysctl(self.host, key)
    }

    /// Returns the keys and values to set, in order. Omits those that the kernel lacks.
    fn sysctls(&self) -> Vec<(String, &'static str)> {
        let mut settings = SYSCTLS.map(|key| (key.to_owned(), "1")).to_vec();
        let requirements = self.kubeadm.requirements().unwrap_or_default();
        if [requirements.pod_subnet, requirements.service_subnet].iter().any(|subnets| subnets.contains(':')) {
            // With forwarding, the kernel drops the default routes from router advertisements,
            // except on interfaces whose accept_ra is 2.
            for entry in self.host.entries("/proc/sys/net/ipv6/conf").unwrap_or_default() {
                let key = |name: &str| format!("net/ipv6/conf/{}/{name}", entry.name);
                let accepts = matches!(
                    (self.sysctl(&key("accept_ra")).as_str(), self.sysctl(&key("forwarding")).as_str()),
                    ("1", "0") | ("2", _)
                );
                if accepts && !["all", "default", "lo"].contains(&entry.name.as_str()) {
                    settings.push((key("accept_ra"), "2"));
                }
            }
            settings.push((IPV6_FORWARDING.to_owned(), "1"));
        }
        settings.retain(|(key, _)| self.host.exists(&sysctl_path(key)));
        settings
    }
}
