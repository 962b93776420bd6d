//! Artifacts: sets of large files that the servers store and serve by digest. A bundle holds the
//! software of one Kubernetes version. An OS image holds a kernel, an initramfs and a disk image.

use std::fmt;

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use strum::{Display, EnumString};

use crate::check::{Fault, Faults};
use crate::maintenance::upgrade::NamedFile;
use crate::release::Release;
use crate::{agent_release, claim, names};

/// The maximum size of one file, in bytes. The images of a Kubernetes release total less than 1 GiB;
/// the rest is for a cluster's own images and for large OS images.
pub const FILE_BYTES_MAX: u64 = 16 << 30;

/// The maximum number of container images that a bundle lists.
pub const IMAGES_MAX: usize = 512;

/// The name of a bundle archive's first entry, which holds its [`Artifact`] as JSON. The archive is an
/// uncompressed tar file, and its other entries are the artifact's files.
pub const INDEX: &str = "index.json";

/// The [`NamedFile::url`] of a file that the agent downloads from the servers by its digest.
pub const FROM_SERVERS: &str = "muster:";

/// The containerd release archive, with `bin/containerd`, `bin/containerd-shim-runc-v2` and `bin/ctr`.
pub const CONTAINERD: &str = "containerd.tar.gz";
/// The runc binary.
pub const RUNC: &str = "runc";
/// The CNI plugins' release archive, with the binaries at its top level.
pub const CNI_PLUGINS: &str = "cni-plugins.tar.gz";
/// The cri-tools release archive, with `crictl` at its top level.
pub const CRICTL: &str = "crictl.tar.gz";
/// The upstream releases in a bundle. It holds each compressed with zstd, in place of any gzip.
pub const RELEASES: [&str; 7] = ["kubeadm", "kubelet", "kubectl", CONTAINERD, RUNC, CNI_PLUGINS, CRICTL];
/// An OCI archive with the container images that every node needs, except kube-proxy's.
pub const IMAGES: &str = "images.tar";
/// An OCI archive with kube-proxy's image, which changes with every Kubernetes version. Without it,
/// [`IMAGES`] often stays the same, and an upgrade need not download it.
pub const PROXY_IMAGE: &str = "kube-proxy.tar";
/// An OCI archive with the container images that only control plane nodes need.
pub const CONTROL_PLANE_IMAGES: &str = "control-plane-images.tar";

/// The kernel of an OS image.
pub const KERNEL: &str = "vmlinuz";
/// The initramfs of an OS image, which holds the whole system for a network boot.
pub const INITRAMFS: &str = "initrd.img";
/// The zstd-compressed GPT disk image of an OS image.
pub const DISK_IMAGE: &str = "disk.raw.zst";

/// The type of an [`Artifact`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Display, EnumString)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum ArtifactKind {
    /// The binaries and container images of one Kubernetes version.
    Bundle,
    /// An operating system, for network boot and for installation to disk.
    OsImage,
    /// A signed release of the agent.
    Agent,
}

impl ArtifactKind {
    /// Returns the names of the files that every artifact of this kind consists of.
    #[must_use]
    pub const fn file_names(self) -> &'static [&'static str] {
        match self {
            Self::Bundle => &[
                "kubeadm.zst",
                "kubelet.zst",
                "kubectl.zst",
                "containerd.tar.zst",
                "runc.zst",
                "cni-plugins.tar.zst",
                "crictl.tar.zst",
                IMAGES,
                PROXY_IMAGE,
                CONTROL_PLANE_IMAGES,
            ],
            Self::OsImage => &[KERNEL, INITRAMFS, DISK_IMAGE],
            Self::Agent => &[agent_release::BINARY, agent_release::SIGNATURE],
        }
    }

    /// Returns the CLI command that uploads an artifact of this kind.
    #[must_use]
    pub const fn upload_command(self) -> &'static str {
        match self {
            Self::Bundle => "muster fleet bundle upload",
            Self::OsImage => "muster fleet os-image upload",
            Self::Agent => "muster fleet agent upgrade",
        }
    }
}

/// Converts the kernel's or Go's name of a CPU architecture to the kernel's.
///
/// # Errors
/// Returns a message if the architecture is not supported.
pub fn parse_architecture(name: &str) -> Result<String, String> {
    match name {
        "x86_64" | "amd64" => Ok("x86_64".to_owned()),
        "aarch64" | "arm64" => Ok("aarch64".to_owned()),
        _ => Err("must be x86_64 or aarch64".to_owned()),
    }
}

/// Checks whether `text` is a SHA-256 as 64 lowercase hexadecimal digits, and therefore a safe file name.
#[must_use]
pub fn is_sha256(text: &str) -> bool {
    text.len() == 64 && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
}

/// A bundle, an OS image or an agent. Its kind, name and architecture identify it in the fleet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub struct Artifact {
    /// The type of the artifact.
    pub kind: ArtifactKind,
    /// The Kubernetes version of a bundle, such as `v1.34.3`, the DNS-1123 label of an OS image, or an agent's version.
    pub name: String,
    /// The CPU architecture as the kernel names it: `x86_64` or `aarch64`.
    pub architecture: String,
    /// The files, in archive order.
    pub files: Vec<ArtifactFile>,
    /// The fully qualified names of the container images that a bundle has for all nodes.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub images: Vec<String>,
}

/// One file of an [`Artifact`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub struct ArtifactFile {
    /// One of [`ArtifactKind::file_names`].
    pub name: String,
    /// The SHA-256 of the content, as 64 lowercase hexadecimal digits.
    pub sha256: String,
    /// The size in bytes.
    pub size: u64,
    /// The SHA-256 of a bundle's `.zst` file after decompression. Empty for other files.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub uncompressed_sha256: String,
    /// The size of a bundle's `.zst` file after decompression, in bytes. 0 for other files.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub uncompressed_size: u64,
}

/// Formats the identity, such as `bundle v1.34.3 (x86_64)`.
impl fmt::Display for Artifact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} ({})", self.kind, self.name, self.architecture)
    }
}

impl Artifact {
    /// Validates the identity and the list of files. Returns a fault for each error.
    #[must_use]
    pub fn faults(&self) -> Vec<Fault> {
        let (mut faults, expected) = (Faults::default(), self.kind.file_names());
        let name = match self.kind {
            ArtifactKind::Bundle => {
                Release { version: self.name.clone(), files: Vec::new() }.faults().pop().map_or(Ok(()), Err)
            }
            ArtifactKind::OsImage => names::check_label(&self.name),
            ArtifactKind::Agent => agent_release::check_version(&self.name),
        };
        faults.check("name", name);
        if parse_architecture(&self.architecture).as_ref() != Ok(&self.architecture) {
            faults.add("architecture", "must be x86_64 or aarch64");
        }
        for name in expected.iter().filter(|name| self.file(name).is_none()) {
            faults.add("files", format!("{name} is missing"));
        }
        if self.files.len() > expected.len() {
            faults.add("files", format!("must be exactly {}", expected.join(", ")));
        }
        if self.images.len() > IMAGES_MAX || self.images.iter().any(|name| name.len() > claim::CLAIM_MAX) {
            faults.add("images", format!("must be at most {IMAGES_MAX} names of up to {} bytes", claim::CLAIM_MAX));
        }
        for file in self.files.iter().take(expected.len()) {
            let name = claim::word(&file.name);
            check_content(&mut faults, &name, &file.sha256, file.size);
            if self.uncompressed_name(file).is_some() {
                let name = format!("the uncompressed {name}");
                check_content(&mut faults, &name, &file.uncompressed_sha256, file.uncompressed_size);
            } else if !file.uncompressed_sha256.is_empty() || file.uncompressed_size > 0 {
                faults.add("files", format!("{name} must have no uncompressed SHA-256 or size"));
            }
        }
        faults.0
    }

    /// Returns the name of `file` after decompression, or `None` if machines keep it as it is. A disk
    /// image is decompressed only while it is written to its disk.
    fn uncompressed_name<'a>(&self, file: &'a ArtifactFile) -> Option<&'a str> {
        file.name.strip_suffix(".zst").filter(|_| self.kind == ArtifactKind::Bundle)
    }

    /// Returns the file called `name`.
    #[must_use]
    pub fn file(&self, name: &str) -> Option<&ArtifactFile> {
        self.files.iter().find(|file| file.name == name)
    }

    /// Returns the total size of the files, in bytes.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.files.iter().fold(0, |sum, file| sum.saturating_add(file.size))
    }

    /// Returns the SHA-256 that identifies the content, in hexadecimal. It is the digest of the
    /// output of `sha256sum` for the files, sorted by name.
    #[must_use]
    pub fn digest(&self) -> String {
        let mut files: Vec<_> = self.files.iter().collect();
        files.sort_by_key(|file| &file.name);
        let mut hash = Sha256::new();
        files.iter().for_each(|file| hash.update(format!("{}  {}\n", file.sha256, file.name)));
        hash.finalize().iter().map(|byte| format!("{byte:02x}")).collect()
    }

    /// Returns the files in the form that jobs download them.
    #[must_use]
    pub fn named_files(&self) -> Vec<NamedFile> {
        let named = |file: &ArtifactFile| {
            let stored = NamedFile {
                name: file.name.clone(),
                url: FROM_SERVERS.to_owned(),
                sha256: file.sha256.clone(),
                size: file.size,
                architecture: self.architecture.clone(),
                control_planes_only: file.name == CONTROL_PLANE_IMAGES,
                ..NamedFile::default()
            };
            let Some(name) = self.uncompressed_name(file) else { return stored };
            NamedFile {
                name: name.to_owned(),
                sha256: file.uncompressed_sha256.clone(),
                size: file.uncompressed_size,
                compressed_sha256: file.sha256.clone(),
                compressed_size: file.size,
                ..stored
            }
        };
        self.files.iter().map(named).collect()
    }
}

fn check_content(faults: &mut Faults, name: &str, sha256: &str, size: u64) {
    if !is_sha256(sha256) {
        faults.add("files", format!("the SHA-256 of {name} must be 64 lowercase hexadecimal digits"));
    }
    if !(1..=FILE_BYTES_MAX).contains(&size) {
        faults.add("files", format!("{name} must have between 1 byte and {} GiB", FILE_BYTES_MAX >> 30));
    }
}
