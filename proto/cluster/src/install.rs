//! What the agent installs on a machine before it joins: an operating system and the node software.
//! See docs/provisioning/empty-rack.md.

pub mod disk;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::check::Faults;
use crate::enums::SoftwareSource;
use crate::is_default;
use crate::maintenance::upgrade::NamedFile;
use crate::names::check_label;
use disk::DiskSelector;

/// What the agent installs on a pool's machines after their approval.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase", default)]
pub struct Install {
    /// The source of containerd, runc, the CNI plugins, kubeadm and the kubelet, for joins and
    /// upgrades. If absent, the machines must already have them.
    #[serde(skip_serializing_if = "is_default")]
    pub software: Option<SoftwareSource>,
    /// Whether the agent may replace a containerd configuration that it did not write. It keeps a
    /// copy of the old file.
    #[serde(skip_serializing_if = "is_default")]
    pub replace_runtime_config: bool,
    /// The name of an uploaded OS image. Machines that run from memory write it to a disk, and reboot
    /// from there.
    #[serde(skip_serializing_if = "is_default")]
    pub os_image: String,
    /// The disk for `osImage`. Exactly one disk of each machine must match.
    #[serde(skip_serializing_if = "is_default")]
    pub disk: DiskSelector,
}

impl Install {
    /// Validates the settings at the path `field`, and records errors in `faults`.
    pub(crate) fn check(&self, field: &str, faults: &mut Faults) {
        if !self.os_image.is_empty() {
            faults.check(&format!("{field}.osImage"), check_label(&self.os_image));
        } else if !is_default(&self.disk) {
            faults.add(&format!("{field}.disk"), "selects the disk for osImage: set osImage, or remove this field");
        }
        faults.check(&format!("{field}.disk"), self.disk.check());
        if self.replace_runtime_config && self.software.is_none() {
            let problem = "applies only if the agent installs the runtime: set software, or remove this field";
            faults.add(&format!("{field}.replaceRuntimeConfig"), problem);
        }
    }
}

/// The input of the `install-os` job.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase", default)]
pub struct OsInstall {
    /// The compressed disk image.
    pub image: NamedFile,
    /// The pool's disk selector.
    pub disk: DiskSelector,
    /// The stable ID of the disk whose data a user has agreed to destroy. Empty if there is none.
    pub wipe: String,
}
