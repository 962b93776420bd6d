//! Records how long the steps of a cluster's maintenance took, by the log's timestamps. The planner derives its
//! estimates from these records, and no decision depends on them.

use muster_model::JobKinds;
use serde::{Deserialize, Serialize};

use super::record::{ClusterMaintenance, Purpose, Stage};
use crate::{
    ca_rotation::record::RotationPass,
    record::{Cluster, JobKind},
};

/// Work that takes about as long whenever a cluster repeats it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TimedStep {
    /// A stage of an upgrade.
    Upgrade(Stage),
    /// A stage of a configuration change, except for the next two.
    Configuration(Stage),
    /// The stage `kubelets` of a switch to another endpoint.
    KubeconfigSwitch,
    /// The stage `publish` of a change that restarts kube-proxy.
    ProxyRestart,
    /// A stage of a pass of a CA rotation.
    Rotation(RotationPass, Stage),
    /// A reboot or a patch, from the node's cordon until its health gates pass.
    Cycle(Purpose),
    /// A stage of the conversion to kubeadm's layout.
    Conversion(Stage),
}

/// The duration of one step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Timing {
    /// The step.
    pub step: TimedStep,
    /// The number of batches of nodes that the step handled one after another.
    pub batches: u32,
    /// The duration without pauses and closed windows, in milliseconds.
    pub active_ms: u64,
}

/// The measurement of a rollout's current stage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Stopwatch {
    /// The measurement until the stopwatch last stopped.
    pub timing: Timing,
    /// Since when it has been running, in Unix milliseconds. `None` while the rollout is held.
    pub running_since_ms: Option<u64>,
}

impl Stopwatch {
    /// Returns the measurement at `now_ms`.
    pub fn read(&self, now_ms: u64) -> Timing {
        let running_ms = self.running_since_ms.map_or(0, |since_ms| now_ms.saturating_sub(since_ms));
        Timing { active_ms: self.timing.active_ms.saturating_add(running_ms), ..self.timing }
    }
}

impl TimedStep {
    /// Checks whether a node that needs these jobs has work in the step.
    pub fn concerns(self, needs: JobKinds) -> bool {
        needs.contains(match self {
            Self::Upgrade(Stage::Hosts) | Self::Configuration(Stage::Hosts) => JobKind::UpdateHost,
            Self::Upgrade(Stage::Etcd) | Self::Configuration(Stage::Etcd) => JobKind::UpgradeEtcd,
            Self::Upgrade(Stage::Kubelets) | Self::Configuration(Stage::Kubelets) => JobKind::UpdateKubelet,
            Self::Conversion(Stage::Etcd) => JobKind::ConvertEtcd,
            Self::Conversion(Stage::Kubelets) => JobKind::ConvertKubelet,
            Self::Upgrade(_) | Self::Configuration(_) | Self::Conversion(_) => JobKind::UpdateControlPlane,
            Self::KubeconfigSwitch => JobKind::UpdateKubeconfigs,
            Self::Rotation(_, Stage::Kubelets) => JobKind::UpdateKubeletPki,
            Self::Rotation(..) => JobKind::UpdateControlPlanePki,
            Self::ProxyRestart | Self::Cycle(_) => return true,
        })
    }
}

impl ClusterMaintenance {
    /// Returns the last measurement of `step`, if the cluster has completed it before.
    pub fn last_timing(&self, step: TimedStep) -> Option<&Timing> {
        self.history.iter().find(|timing| timing.step == step)
    }
}

impl Cluster {
    /// Returns the step that `stage` is in the current run of the rollout.
    pub fn timed_step(&self, stage: Stage) -> TimedStep {
        if let Some(pass) = self.rolling_rotation().and(self.rotation_pass()) {
            return TimedStep::Rotation(pass, stage);
        } else if self.rolling_conversion().is_some() {
            return TimedStep::Conversion(stage);
        }
        let Some(generation) = self.rolling_generation() else { return TimedStep::Upgrade(stage) };
        let switches_endpoint = self.configuration.retires_address(generation);
        let changes_proxy = generation.settings.proxy != self.configuration.published.settings.proxy;
        if stage == Stage::Kubelets && switches_endpoint {
            TimedStep::KubeconfigSwitch
        } else if stage == Stage::Publish && (switches_endpoint || changes_proxy) {
            TimedStep::ProxyRestart
        } else {
            TimedStep::Configuration(stage)
        }
    }
}
