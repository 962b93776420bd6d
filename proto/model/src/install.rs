//! What the agent installs on a machine before it joins: an operating system and the node software.
//! See docs/provisioning/empty-rack.md.

pub mod disk;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::check::Faults;
use crate::enums::SoftwareSource;
use crate::maintenance::upgrade::NamedFile;
use crate::names::check_label;
use crate::{Pool, is_default};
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
    /// The disk for `osImage`. Without `pick`, exactly one disk of each machine must match, or 2 for a
    /// mirror.
    #[serde(skip_serializing_if = "is_default")]
    pub disk: DiskSelector,
    /// Whether `osImage` is installed to 2 disks, as a software RAID 1.
    #[serde(skip_serializing_if = "is_default")]
    pub mirror: bool,
}

impl Install {
    /// Validates the settings at the path `field`, and records errors in `faults`.
    pub(crate) fn check(&self, field: &str, faults: &mut Faults) {
        if !self.os_image.is_empty() {
            faults.check(&format!("{field}.osImage"), check_label(&self.os_image));
        } else if self.mirror {
            faults.add(&format!("{field}.mirror"), "applies only to osImage: set osImage, or remove this field");
        }
        self.check_disk(&self.disk, field, faults);
        if self.replace_runtime_config && self.software.is_none() {
            let problem = "applies only if the agent installs the runtime: set software, or remove this field";
            faults.add(&format!("{field}.replaceRuntimeConfig"), problem);
        }
    }

    /// Validates `disk`, the selector of the pool or node at the path `field`.
    pub(crate) fn check_disk(&self, disk: &DiskSelector, field: &str, faults: &mut Faults) {
        if self.os_image.is_empty() && !is_default(disk) {
            faults.add(&format!("{field}.disk"), "selects the disk for osImage: set osImage, or remove this field");
        }
        faults.check(&format!("{field}.disk"), disk.check());
    }
}

impl Pool {
    /// Returns the disk selector of the node `name`: its own, or else the pool's.
    #[must_use]
    pub fn disk_of(&self, name: &str) -> &DiskSelector {
        let own = self.nodes.iter().find(|node| node.name.as_str() == name).map(|node| &*node.disk);
        own.filter(|disk| !is_default(*disk)).unwrap_or(&self.install.disk)
    }
}

/// The input of the `install-os` job.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase", default)]
pub struct OsInstall {
    /// The compressed disk image.
    pub image: NamedFile,
    /// The disk selector of the node or its pool.
    pub disk: DiskSelector,
    /// Whether the image is installed to 2 disks, as a software RAID 1.
    pub mirror: bool,
    /// The stable IDs of the disks whose data a user has agreed to destroy.
    pub wipe: Vec<String>,
}
