//! Gives a node without systemd-resolved the resolver file that its kubelet has inherited.
//!
//! If the first control plane runs systemd-resolved, `kubeadm init` stores that service's file as `resolvConf` in
//! `kubelet-config` (kubeadm 1.34, `mutateResolverConfig` in app/componentconfigs/kubelet.go). A kubelet that lacks the
//! file starts no Pod. A link keeps the node's configuration as kubeadm renders it, and outlasts upgrades.

use std::io;
use std::time::Duration;

use muster_model::requirements::SYSTEMD_RESOLV_CONF;
use serde_json::Value;
use tokio::time::sleep;

use super::change_detection::{KUBELET_CONFIG, kubelet_flag};
use crate::host::Host;
use crate::host::commands::{mk_call, run_checked};
use crate::host::content::read_text;
use crate::instruction::JobKind;
use crate::jobs::JobReporter;

/// The file from which systemd creates the link at each boot.
const TMPFILES: &str = "/etc/tmpfiles.d/muster-resolver.conf";
const OWN_FILE: &str = "/etc/resolv.conf";
/// The interval between checks while kubeadm may write the kubelet's configuration.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Checks whether a job gives the kubelet a configuration from the cluster.
pub(crate) const fn may_be_inherited_by(kind: JobKind) -> bool {
    use JobKind::{ConvertKubelet, JoinFinish, JoinPrepare, JoinWhole, JoinWorker, Restore, UpdateKubelet};
    matches!(kind, JoinPrepare | JoinFinish | JoinWhole | JoinWorker | Restore | UpdateKubelet | ConvertKubelet)
}

/// Awaits `work`, and creates the link as soon as the kubelet needs it. kubeadm may be waiting for a static Pod.
pub(crate) async fn provide_during<T>(
    host: &dyn Host,
    reporter: &JobReporter,
    mut work: impl Future<Output = T> + Unpin,
) -> T {
    let watch = async {
        while !is_missing(host) {
            sleep(POLL_INTERVAL).await;
        }
        provide(host, reporter).await;
    };
    let outcome = tokio::select! {
        outcome = &mut work => outcome,
        () = Box::pin(watch) => work.await,
    };
    if is_missing(host) {
        provide(host, reporter).await;
    }
    outcome
}

fn is_missing(host: &dyn Host) -> bool {
    // With a stopped systemd-resolved, the machine's own file is a dangling link, or names a stub that does not answer.
    let has_own = || host.read(OWN_FILE).is_ok() && !read_text(host, OWN_FILE).contains("127.0.0.53");
    let config = || serde_saphyr::from_str::<Value>(&read_text(host, KUBELET_CONFIG)).unwrap_or_default();
    !host.exists(SYSTEMD_RESOLV_CONF)
        && config()["resolvConf"] == SYSTEMD_RESOLV_CONF
        && kubelet_flag(host, "--resolv-conf").is_none()
        && has_own()
}

/// Creates the link. If that fails, the check `ResolverFile` reports the missing file.
async fn provide(host: &dyn Host, reporter: &JobReporter) {
    let rule = format!(
        "# Written by Muster: the kubelet's resolvConf names this file.\nL {SYSTEMD_RESOLV_CONF} - - - - {OWN_FILE}\n"
    );
    let created = async {
        host.write_atomic(TMPFILES, 0o644, rule.as_bytes()).map_err(|error| format!("{TMPFILES}: {error}"))?;
        run_checked(host, mk_call("systemd-tmpfiles", &["--create", TMPFILES])).await
    };
    reporter.line(match created.await {
        Ok(_) => format!("[resolver] linked {SYSTEMD_RESOLV_CONF} to {OWN_FILE}"),
        Err(why) => format!("[resolver] warning: cannot link {SYSTEMD_RESOLV_CONF} to {OWN_FILE}: {why}"),
    });
}

/// Removes the link from a machine that has left its cluster.
pub(crate) fn remove(host: &dyn Host) -> io::Result<()> {
    if host.exists(TMPFILES) && host.link_target(SYSTEMD_RESOLV_CONF).is_some() {
        host.remove(SYSTEMD_RESOLV_CONF)?;
    }
    if host.exists(TMPFILES) { host.remove(TMPFILES) } else { Ok(()) }
}
