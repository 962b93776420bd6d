//! Reads the settings of a running kubelet that does not use the files that kubeadm writes.

use std::net::IpAddr;

use muster_model::configuration::config_map::Flag;
use muster_model::conversion::{KubeletLayout, NODE_FIELDS};
use serde_json::{Map, Value};

use super::{is_literal, parse_flags};
use crate::clients::api::{self, KUBELET};
use crate::host::Host;
use crate::host::content::read_text;
use crate::jobs::configuration::manifest::parse;
use crate::jobs::kubeadm::change_detection::KUBELET_CONFIG;

/// The flags that kubeadm's drop-in sets.
const UNIT_FLAGS: [&str; 3] = ["config", "kubeconfig", "bootstrap-kubeconfig"];

/// A running kubelet whose `--config` is not [`KUBELET_CONFIG`].
pub(crate) struct ForeignKubelet {
    /// The path of its binary.
    pub(crate) binary: String,
    flags: Vec<Flag>,
    /// The content of its `--config` file. Null if it has none, or if that is invalid.
    pub(crate) config: Value,
}

impl ForeignKubelet {
    /// Returns `None` if the kubelet reads kubeadm's file, or does not run.
    pub(crate) fn find(host: &dyn Host) -> Option<Self> {
        let words = host.process_words(host.process_id("kubelet")?, "cmdline")?;
        let (binary, arguments) = words.split_first()?;
        let mut kubelet = Self { binary: binary.clone(), flags: parse_flags(arguments), config: Value::Null };
        match kubelet.flag("config") {
            Some(KUBELET_CONFIG) => return None,
            Some(path) => kubelet.config = parse(&read_text(host, path)),
            None => {}
        }
        Some(kubelet)
    }

    fn flag(&self, name: &str) -> Option<&str> {
        self.flags.iter().rfind(|flag| flag.name == name).map(|flag| flag.value.as_str())
    }

    /// Checks whether the kubelet sends HTTP headers for static Pods, which usually hold a credential.
    fn has_secret(&self) -> bool {
        self.flag("manifest-url-header").is_some() || !self.config["staticPodURLHeader"].is_null()
    }

    /// Returns the values of the file that must stay on this node, each with its field and flag.
    fn node_values(&self) -> impl Iterator<Item = (&'static str, Flag)> {
        let is_general = |value: &str| value.parse::<IpAddr>().is_ok_and(|ip| ip.is_unspecified() || ip.is_loopback());
        NODE_FIELDS.into_iter().filter_map(move |(field, flag)| {
            let value = api::text(&self.config[field]);
            (!value.is_empty() && !is_general(&value)).then(|| (field, Flag { name: flag.to_owned(), value }))
        })
    }

    /// Returns the fields of the file that other nodes can share.
    pub(crate) fn shared_fields(&self) -> Map<String, Value> {
        let mut fields = self.config.as_object().cloned().unwrap_or_default();
        for field in self.node_values().map(|(field, _)| field).chain(["apiVersion", "kind"]) {
            fields.remove(field);
        }
        // kubeadm has another default than the kubelet, and a change would restart all containers.
        fields.entry("cgroupDriver").or_insert_with(|| "cgroupfs".into());
        fields
    }

    /// Returns the flags that give a kubelet with kubeadm's drop-in and [`Self::shared_fields`] the same settings.
    pub(crate) fn local_flags(&self) -> Vec<Flag> {
        let of_file = self.node_values().map(|(_, flag)| flag).filter(|flag| self.flag(&flag.name).is_none());
        self.flags.iter().filter(|flag| !UNIT_FLAGS.contains(&flag.name.as_str())).cloned().chain(of_file).collect()
    }

    /// Returns the settings to report, or `None` if they are unknown or secret.
    pub(super) fn layout(&self) -> Option<KubeletLayout> {
        let mut flags = self.local_flags();
        flags.retain(|flag| NODE_FIELDS.iter().all(|(_, name)| flag.name != *name));
        let configuration = Value::Object(self.shared_fields()).to_string();
        (self.config.is_object() && !self.has_secret()).then_some(KubeletLayout { configuration, flags })
    }

    /// Describes what keeps this kubelet from moving to kubeadm's files.
    pub(super) fn obstacles(&self, host: &dyn Host) -> Vec<String> {
        let mut all = Vec::new();
        if !self.config.is_object() {
            all.push("the kubelet has no valid --config file: put its settings into one".to_owned());
        }
        if self.has_secret() {
            all.push("the kubelet has staticPodURLHeader, which may hold a secret: remove that setting".to_owned());
        }
        if self.flag("config-dir").is_some() {
            all.push("the kubelet has --config-dir: merge those files into its --config file".to_owned());
        }
        if self.flag("kubeconfig") != Some(KUBELET) {
            all.push(format!("the kubelet does not use {KUBELET}: set its --kubeconfig to that file"));
        }
        // An upgrade replaces the binary in the search path. In a unit file, `%` begins a specifier.
        let is_installed = host.program_path("kubelet").as_ref() == Some(&self.binary);
        if !is_installed || !is_literal(&self.binary) || self.binary.contains('%') {
            all.push("the running kubelet is not the first one in the agent's PATH: remove the other one".to_owned());
        }
        if self.local_flags().iter().any(|flag| !is_literal(&flag.name) || !is_literal(&flag.value)) {
            all.push("a kubelet flag has a space, a quote, \\, $ or #: move it into the --config file".to_owned());
        }
        all
    }
}
