//! Monitors a joined machine's kubelet, control plane Pods, Kubernetes binaries, kubeadm files and
//! operating system. When any of them changes, the agent sends a new preflight report.

use std::time::Duration;

use tokio::time::Instant;

use super::{Event, Session};
use crate::facts::disks;
use crate::preflight::{Finding, KUBELET_DOWN, Preflight};
use crate::settings::FactSource;

/// The minimum interval between checks of the kubelet, the Kubernetes binaries and kubeadm's files.
/// It is slightly shorter than an idle agent's 5-second tick, so that every tick runs a check.
const CHECK_INTERVAL: Duration = Duration::from_secs(4);
/// The minimum interval between control plane checks, which read about a dozen files and the
/// process list.
const CONTROL_PLANE_CHECK_INTERVAL: Duration = Duration::from_secs(9);
/// The minimum interval between checks of the operating system, which run `iptables`. While a check
/// fails, they run as often as those of the control plane, so that a fix shows soon.
const HOST_CHECK_INTERVAL: Duration = Duration::from_secs(29);

/// The times and results of the latest checks of the kubelet, the control plane and kubeadm's
/// files.
#[derive(Default)]
pub(super) struct KubeletWatch {
    at: Option<Instant>,
    down: Option<Finding>,
    control_plane_at: Option<Instant>,
    host_at: Option<Instant>,
    stamp: u64,
    /// The hash of the Kubernetes binaries and kubeadm's files when a change to them was last
    /// reported.
    reported: u64,
}

impl Session {
    /// Starts the kubelet, control plane and file checks if they are due.
    pub(super) fn check_node(&mut self, now: Instant) {
        let is_due = self.kubelet.at.is_none_or(|at| now >= at + CHECK_INTERVAL);
        let is_idle = self.phase.is_idle();
        if !(is_due && self.link.is_some() && self.phase.journal().joined && (is_idle || self.phase.is_rebooting())) {
            return;
        }
        self.kubelet.at = Some(now);
        let (executor, events) = (self.agent.executor.clone(), self.events.0.clone());
        self.tasks.spawn(async move { drop(events.send(Event::KubeletDown(executor.kubelet_finding().await)).await) });
        if !is_idle {
            return;
        }
        if self.kubelet.control_plane_at.is_none_or(|at| now >= at + CONTROL_PLANE_CHECK_INTERVAL) {
            self.kubelet.control_plane_at = Some(now);
            if self.agent.executor.is_member() && !self.agent.executor.control_plane().is_in(&self.preflight) {
                self.spawn_preflight();
            }
        }
        self.check_files();
        self.check_host(now);
    }

    fn check_host(&mut self, now: Instant) {
        let interval =
            if self.preflight.findings.is_empty() { HOST_CHECK_INTERVAL } else { CONTROL_PLANE_CHECK_INTERVAL };
        if now < *self.kubelet.host_at.get_or_insert(now) + interval {
            return;
        }
        self.kubelet.host_at = Some(now);
        let (executor, events) = (self.agent.executor.clone(), self.events.0.clone());
        self.tasks.spawn(async move {
            if executor.has_host_changed().await {
                drop(events.send(Event::HostChanged).await);
            }
            executor.remove_snapshot_copy().await;
        });
        if let FactSource::Machine(sources) = &self.agent.settings.facts {
            let (root, events) = (sources.root.clone(), self.events.0.clone());
            // A failing disk may be slow to return its serial number.
            tokio::task::spawn_blocking(move || {
                drop(events.try_send(Event::RootDisks(disks::root_ids(&disks::bounded(disks::read(&root))))));
            });
        }
    }

    /// Reconnects if a disk has joined or left the mirror, because only a new stream reports the disks.
    /// A reinstall wipes those that were last reported to hold the root file system.
    pub(super) fn on_root_disks(&mut self, ids: &[String]) {
        if let Some(link) = self.link.as_mut().filter(|link| link.root_disks != ids) {
            tracing::info!("the disks of the root file system have changed; reconnecting to report them");
            link.close();
        }
    }

    /// Reruns the preflight checks after Kubernetes binaries or kubeadm's files have changed. Waits
    /// until the files are the same in 2 consecutive checks and kubeadm is not running, so that a
    /// partial upgrade is not reported.
    fn check_files(&mut self) {
        let stamp = self.agent.executor.stamp();
        let has_settled = std::mem::replace(&mut self.kubelet.stamp, stamp) == stamp;
        if !has_settled {
            self.agent.executor.record_ca_files();
        } else if stamp != self.kubelet.reported && !self.agent.executor.is_kubeadm_running() {
            self.kubelet.reported = stamp;
            self.spawn_preflight();
        }
    }

    /// Hides a partial upgrade from the server. While kubeadm is running, returns `report` with the
    /// previously reported Kubernetes versions, and schedules another report.
    pub(super) fn mask_partial_upgrade(&mut self, report: Preflight) -> Preflight {
        if !(report.joined && self.agent.executor.is_kubeadm_running()) {
            return report;
        }
        self.kubelet.reported = 0;
        let Preflight { kubeadm_version, api_server_version, upgraded_ms, .. } = self.preflight.clone();
        Preflight { kubeadm_version, api_server_version, upgraded_ms, ..report }
    }

    /// Refreshes the preflight report if the kubelet's status has changed. The kubelet counts as
    /// down only after 2 consecutive failed checks, so that a restart is not reported.
    pub(super) fn on_kubelet(&mut self, down: Option<Finding>) {
        let last = std::mem::replace(&mut self.kubelet.down, down);
        let is_outdated = match (&self.kubelet.down, self.preflight.finding(KUBELET_DOWN).is_some()) {
            (None, is_reported) => is_reported,
            (Some(_), false) => last.is_some(),
            // The first report after a boot precedes the kubelet's error.
            (Some(_), true) => last != self.kubelet.down,
        };
        if is_outdated {
            self.spawn_preflight();
        }
    }
}
