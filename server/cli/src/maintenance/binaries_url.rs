//! `--binaries-url`: turns a URL template into the files of an upgrade, with their published checksums.

use std::collections::{BTreeMap, BTreeSet};

use muster_model::{maintenance::upgrade::NamedFile, release::parse_version};
use muster_proto::admin::v1::{Node, UpgradeRelease};
use tokio::sync::Mutex;

use crate::console::plain;
use crate::download::published_checksum;
use crate::exit::{Exit, Failure};

const PROGRAMS: [&str; 3] = ["kubeadm", "kubelet", "kubectl"];
const EXAMPLE: &str = "https://dl.k8s.io/release/v{version}/bin/linux/{arch}/{name}";
const ARCHITECTURES: [Architecture; 2] =
    [Architecture { kernel: "x86_64", go: "amd64" }, Architecture { kernel: "aarch64", go: "arm64" }];

/// The names of a CPU architecture in a machine's facts, and in the URLs of Kubernetes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Architecture {
    kernel: &'static str,
    go: &'static str,
}

/// Checks the value of `--binaries-url`.
pub(super) fn parse(template: &str) -> Result<String, String> {
    let problem = if !template.starts_with("https://") {
        "it must use HTTPS, because anyone on the network path could otherwise replace the checksums"
    } else if template.contains(['@', '?', '#']) {
        "URLs are stored unencrypted, so it must have no credentials, query or fragment"
    } else if !template.contains("{version}") || !template.contains("{name}") {
        "it must contain {version} and {name}"
    } else if expand(template, "", "", "").contains(['{', '}']) {
        "its only placeholders are {version}, {arch} and {name}"
    } else {
        return Ok(template.to_owned());
    };
    Err(format!("{problem}: write it like {EXAMPLE}"))
}

fn expand(template: &str, version: &str, arch: &str, name: &str) -> String {
    template.replace("{version}", version).replace("{arch}", arch).replace("{name}", name)
}

/// Returns the architectures of the approved machines among `nodes`.
///
/// # Errors
/// Fails if there are none, or if one is unknown.
pub(super) fn architectures(nodes: &[Node]) -> Result<BTreeSet<Architecture>, Failure> {
    let mut all = BTreeSet::new();
    for node in nodes.iter().filter(|node| !node.name.is_empty()) {
        let facts = node.facts.clone().unwrap_or_default();
        match ARCHITECTURES.into_iter().find(|known| known.kernel == facts.architecture) {
            Some(known) => _ = all.insert(known),
            None if facts.architecture.is_empty() => {}
            None => {
                let message = format!("--binaries-url does not know {}, which {} has", facts.architecture, node.name);
                return Err(Failure::new(Exit::Invalid, plain(&message)).with_next("list the binaries with --files"));
            }
        }
    }
    if all.is_empty() {
        return Err(Failure::new(Exit::Conflict, "no machine of the cluster has reported its architecture")
            .with_next("muster get nodes"));
    }
    Ok(all)
}

/// The binaries at a URL template. Each checksum is downloaded once, so all clusters of a command get the same files.
pub(super) struct PublishedBinaries {
    template: String,
    /// The SHA-256 of each URL.
    checksums: Mutex<BTreeMap<String, String>>,
}

impl PublishedBinaries {
    pub(super) fn new(template: String) -> Self {
        Self { template, checksums: Mutex::default() }
    }

    /// Adds the binaries for `architectures` to each release that does not list them.
    ///
    /// # Errors
    /// Fails if a version is invalid, or a checksum is missing or malformed.
    pub(super) async fn add_to(
        &self,
        releases: &mut [UpgradeRelease],
        architectures: &BTreeSet<Architecture>,
    ) -> Result<(), Failure> {
        if architectures.len() > 1 && !self.template.contains("{arch}") {
            let message = "the cluster has several architectures, so --binaries-url must contain {arch}";
            return Err(Failure::new(Exit::Invalid, message));
        }
        for release in releases {
            for mut file in self.missing_files(release, architectures)? {
                file.sha256 = self.checksum(&file.url).await?;
                release.files.push(file.into());
            }
        }
        Ok(())
    }

    /// Returns the binaries that `release` lacks, without their digests.
    fn missing_files(
        &self,
        release: &UpgradeRelease,
        architectures: &BTreeSet<Architecture>,
    ) -> Result<Vec<NamedFile>, Failure> {
        let invalid = || Failure::new(Exit::Invalid, format!("{} is no version like v1.36.3", plain(&release.version)));
        let version = parse_version(&release.version).ok_or_else(invalid)?.to_string();
        let mut missing = Vec::new();
        for architecture in architectures {
            let names = ["", architecture.kernel, architecture.go];
            let listed = || release.files.iter().filter(|file| names.contains(&file.architecture.as_str()));
            for name in PROGRAMS.into_iter().filter(|name| listed().all(|file| file.name != *name)) {
                missing.push(NamedFile {
                    name: name.to_owned(),
                    url: expand(&self.template, &version, architecture.go, name),
                    architecture: architecture.kernel.to_owned(),
                    ..NamedFile::default()
                });
            }
        }
        Ok(missing)
    }

    async fn checksum(&self, url: &str) -> Result<String, Failure> {
        let mut known = self.checksums.lock().await;
        if let Some(sha256) = known.get(url) {
            return Ok(sha256.clone());
        }
        let file = url.to_owned();
        let download = tokio::task::spawn_blocking(move || published_checksum(&format!("{file}.sha256"), &file));
        let sha256 = download.await.map_err(|error| Failure::new(Exit::Failed, error.to_string()))??;
        known.insert(url.to_owned(), sha256.clone());
        Ok(sha256)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn template_needs_https_and_known_placeholders() {
        assert_eq!(parse(EXAMPLE).as_deref(), Ok(EXAMPLE));
        for (template, problem) in [
            ("http://example.org/{version}/{name}", "must use HTTPS"),
            ("https://user:secret@example.org/{version}/{name}", "no credentials"),
            ("https://example.org/{version}/kubeadm", "must contain"),
            ("https://example.org/{version}/{os}/{name}", "only placeholders"),
        ] {
            assert!(parse(template).unwrap_err().contains(problem), "{template}");
        }
    }

    #[test]
    fn each_architecture_gets_the_binaries_that_the_release_does_not_list() {
        let own = NamedFile { name: "kubelet".into(), architecture: "arm64".into(), ..NamedFile::default() };
        let release = UpgradeRelease { version: "v1.34.3".into(), files: vec![own.into()] };
        let binaries = PublishedBinaries::new("{version}/{arch}/{name}".into());
        let files = binaries.missing_files(&release, &ARCHITECTURES.into()).unwrap();
        assert_eq!(
            Vec::from_iter(files.iter().map(|file| format!("{} {}", file.architecture, file.url))),
            [
                "aarch64 1.34.3/arm64/kubeadm",
                "aarch64 1.34.3/arm64/kubectl",
                "x86_64 1.34.3/amd64/kubeadm",
                "x86_64 1.34.3/amd64/kubelet",
                "x86_64 1.34.3/amd64/kubectl",
            ]
        );
    }
}
