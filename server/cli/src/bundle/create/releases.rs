//! The locations of upstream's release files and of their checksums.

use clap::ValueEnum as _;
use muster_model::{artifact, release::parse_version};

use super::{Architecture, Args, failed};
use crate::exit::{Exit, Failure};

/// The default containerd, from the long-term support series.
pub(super) const CONTAINERD_VERSION: &str = "2.3.9";
/// The default runc.
pub(super) const RUNC_VERSION: &str = "1.4.3";
/// The default CNI plugins.
pub(super) const CNI_PLUGINS_VERSION: &str = "1.9.1";

/// A file that an upstream project has released.
pub(super) struct Release {
    /// One of [`artifact::RELEASES`].
    pub(super) name: &'static str,
    /// The project's version, with a `v` prefix.
    pub(super) version: String,
    pub(super) url: String,
    pub(super) checksum_url: String,
    /// The SHA-256 that the user expects, which replaces the one at `checksum_url`.
    pub(super) pinned: Option<String>,
}

impl Release {
    /// Returns the files of a bundle other than its images, in archive order.
    pub(super) fn all(args: &Args) -> Vec<Self> {
        let Args { containerd_version: containerd, runc_version: runc, cni_plugins_version: cni, .. } = args;
        let crictl = &args.crictl_version.clone().unwrap_or_else(|| format!("1.{}.0", args.kubernetes.minor()));
        let arch = args.arch.go_name();
        let github = |name, project: &str, version: &str, file: &str, checksums: &str| {
            let base = format!("{}/{project}/releases/download/v{version}", args.github_mirror);
            let (url, checksum_url) = (format!("{base}/{file}"), format!("{base}/{checksums}"));
            Self { name, version: format!("v{version}"), url, checksum_url, pinned: None }
        };
        let mut all = Vec::from(["kubeadm", "kubelet", "kubectl"].map(|name| Self::kubernetes(name, args.arch, args)));
        let file = format!("crictl-v{crictl}-linux-{arch}.tar.gz");
        all.push(github(artifact::CRICTL, "kubernetes-sigs/cri-tools", crictl, &file, &format!("{file}.sha256")));
        // The dynamically linked release needs a newer glibc than some supported distributions have.
        let file = format!("containerd-static-{containerd}-linux-{arch}.tar.gz");
        all.push(github(
            artifact::CONTAINERD,
            "containerd/containerd",
            containerd,
            &file,
            &format!("{file}.sha256sum"),
        ));
        all.push(github(artifact::RUNC, "opencontainers/runc", runc, &format!("runc.{arch}"), "runc.sha256sum"));
        let file = format!("cni-plugins-linux-{arch}-v{cni}.tgz");
        all.push(github(artifact::CNI_PLUGINS, "containernetworking/plugins", cni, &file, &format!("{file}.sha256")));
        all
    }

    /// Returns the kubeadm that runs on this computer, whose architecture may differ from the bundle's.
    pub(super) fn kubeadm_for_this_host(args: &Args) -> Result<Self, Failure> {
        let own = std::env::consts::ARCH;
        let unsupported = |_| failed(format!("cannot run kubeadm on {own}: create the bundle on x86_64 or aarch64"));
        Ok(Self::kubernetes("kubeadm", Architecture::from_str(own, false).map_err(unsupported)?, args))
    }

    fn kubernetes(name: &'static str, arch: Architecture, args: &Args) -> Self {
        let version = args.kubernetes.to_string();
        let url = format!("{}/release/{version}/bin/linux/{}/{name}", args.kubernetes_mirror, arch.go_name());
        Self { name, version, checksum_url: format!("{url}.sha256"), url, pinned: None }
    }

    /// Takes the release's SHA-256 from the output of `sha256sum`. The line with the longest name that
    /// ends the release's URL applies, such as `arm64/kubeadm` before `kubeadm`.
    pub(super) fn pin(&mut self, checksums: &str) -> Result<(), Failure> {
        let lines = checksums.lines().filter_map(|line| line.trim().split_once(' '));
        let lines = lines.map(|(digest, name)| (digest.to_ascii_lowercase(), name.trim_start_matches([' ', '*'])));
        let own = lines.filter(|(digest, name)| artifact::is_sha256(digest) && self.url.ends_with(&format!("/{name}")));
        let missing = || Failure::new(Exit::Invalid, format!("the file of --checksums has no line for {}", self.url));
        self.pinned = Some(own.max_by_key(|(_, name)| name.len()).ok_or_else(missing)?.0);
        Ok(())
    }
}

/// Parses a version option, and removes its `v` prefix.
pub(super) fn version(text: &str) -> Result<String, String> {
    parse_version(text).map(|version| version.to_string()).ok_or_else(|| "write it like 1.2.3".to_owned())
}

/// Parses the URL of a mirror, and removes trailing slashes.
pub(super) fn base_url(text: &str) -> Result<String, String> {
    match text.split_once("://") {
        Some(("http" | "https", rest)) if rest.split('/').next().is_some_and(|host| host.contains('@')) => {
            Err("other users can read command lines: put credentials in ~/.netrc, or run skopeo login".to_owned())
        }
        Some(("http" | "https", rest)) if !rest.is_empty() => Ok(text.trim_end_matches('/').to_owned()),
        _ => Err("write it like https://mirror.example.org/path".to_owned()),
    }
}
