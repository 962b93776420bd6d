//! The layout of a simulated machine that another tool has installed.

use muster_model::configuration::config_map::Flag;
use muster_model::configuration::{NodeConfiguration, Part};
use muster_model::conversion::{EtcdLayout, KubeletLayout, Layout};
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::facts;
use crate::instruction::JobKind;
use crate::preflight::Preflight;

/// The version that the servers' simulated etcd members report.
const ETCD_VERSION: &str = "3.6.11";

/// The tool whose layout a simulated machine has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum Installer {
    /// Plain kubeadm.
    #[default]
    Kubeadm,
    /// Kubespray with its defaults.
    Kubespray,
}

/// How far a machine with Kubespray's layout has been converted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Conversion {
    has_kubeadms_unit: bool,
    /// Whether the kubelet was updated after its conversion, so that the old layout is no longer reported.
    is_forgotten: bool,
    uses_endpoint: bool,
}

impl Conversion {
    /// Records that a job of this kind has succeeded.
    pub(super) fn advance(&mut self, kind: JobKind) {
        self.has_kubeadms_unit |= kind == JobKind::ConvertKubelet;
        self.is_forgotten |= self.has_kubeadms_unit && kind == JobKind::UpdateKubelet;
        self.uses_endpoint |= kind == JobKind::UpdateKubeconfigs;
    }

    /// Adds Kubespray's layout to the report of the joined machine `seed`.
    pub(super) fn add_to(self, report: &mut Preflight, node: &NodeConfiguration, seed: &str) {
        let is_control_plane = node.control_plane != Part::default();
        if !is_control_plane && !self.uses_endpoint {
            report.api_endpoints = vec!["localhost:6443".to_owned()];
        }
        if self.is_forgotten {
            return;
        }
        let address = facts::simulated(seed).addresses.into_iter().next().unwrap_or_default();
        let flag = |name: &str, value: &str| Flag { name: name.to_owned(), value: value.to_owned() };
        let cpu = if is_control_plane { "200m" } else { "100m" };
        let kubelet = KubeletLayout {
            configuration: json!({ "maxPods": 110, "kubeReserved": { "cpu": cpu } }).to_string(),
            flags: vec![flag("v", "2"), flag("node-ip", &address)],
        };
        let etcd = EtcdLayout {
            name: format!("etcd-{}", node.node_name),
            version: ETCD_VERSION.to_owned(),
            data_directory: "/var/lib/etcd".to_owned(),
            peer_url: format!("https://{address}:2380"),
            ca_pins: Vec::new(),
            flags: vec![flag("election-timeout", "5000")],
        };
        report.layout = Layout {
            pki_directory: "/etc/kubernetes/ssl".to_owned(),
            kubelet: Some(Box::new(kubelet)),
            etcd: is_control_plane.then(|| Box::new(etcd)),
            obstacles: Vec::new(),
        };
    }
}
