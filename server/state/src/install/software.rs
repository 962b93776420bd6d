//! Selects the version and the files of the node software, for joins and upgrades.

use muster_model::{
    JobArgument,
    artifact::ArtifactKind,
    claim,
    enums::SoftwareSource,
    install::Install,
    maintenance::upgrade::{NamedFile, Target},
    release::{Release, VersionNumbers},
};

use super::{Need, digest};
use crate::{
    State,
    message::{Message, msg},
    record::{Cluster, JobKind, Node, Origin},
};

fn applies_to(file: &NamedFile, node: &Node) -> bool {
    file.architecture.is_empty() || file.architecture == node.facts.architecture
}

impl Cluster {
    /// Returns the Kubernetes version that a joining machine gets: that of the oldest API server, or
    /// that of the snapshot during a restore.
    fn version_for_joins(&self) -> String {
        let restored = self.restored_snapshot().filter(|_| self.is_restoring());
        if let Some(version) = restored.map(|it| &it.content.kubernetes_version).filter(|it| !it.is_empty()) {
            return claim::word(version);
        }
        // The spec follows the API servers with a delay, and does not follow them to an older patch.
        let recorded = &self.spec.kubernetes.version;
        let running = self.health.api_server_versions.values().filter(|it| VersionNumbers::of(it).is_some());
        let oldest = [recorded].into_iter().chain(running).min_by_key(|version| VersionNumbers::of(version));
        claim::word(oldest.unwrap_or(recorded))
    }

    fn software_source(&self, node: &Node) -> Option<SoftwareSource> {
        self.pool_of(node)?.install.software
    }
}

impl State {
    pub(super) fn software_need(&self, cluster: &Cluster, node: &Node, install: &Install) -> Option<Need> {
        install.software?;
        let release = Release { version: cluster.version_for_joins(), files: Vec::new() };
        if let Some(why) = self.missing_bundle(cluster, node, &release) {
            return Some(Need::Blocked(why));
        }
        let argument = JobArgument::Update(Box::new(self.software_target(cluster, node, Some(&release))));
        let is_installed = node.install.software == Some(digest(&(&argument, &node.boot_id)));
        (!is_installed).then_some(Need::Job(JobKind::InstallSoftware, argument))
    }

    /// Returns a message with the fix if the node needs a bundle of `release` that is not uploaded.
    /// The release's own files can replace the bundle, except on a node that joins again after a reboot.
    pub fn missing_bundle(&self, cluster: &Cluster, node: &Node, release: &Release) -> Option<Message> {
        let (version, architecture) = (&release.version, &node.facts.architecture);
        let has = |name: &&str| release.files.iter().any(|file| file.name == *name && applies_to(file, node));
        let is_missing = cluster.software_source(node) == Some(SoftwareSource::Bundle)
            && self.artifact(ArtifactKind::Bundle, version, architecture).is_none()
            && (node.upgrades_by_reboot() || !["kubeadm", "kubelet"].iter().all(has));
        is_missing.then(|| msg::bundle_missing(&claim::word(version), &claim::word(architecture)))
    }

    /// Returns the part of a job's target that selects the software. The files of `release` take
    /// precedence over those of the bundle. Without a release, the version and the files are empty.
    pub fn software_target(&self, cluster: &Cluster, node: &Node, release: Option<&Release>) -> Target {
        let (spec, control_plane, software) = (&cluster.spec, node.is_control_plane(), cluster.software_source(node));
        let Release { version, mut files } = release.cloned().unwrap_or_default();
        let bundle = self.artifact(ArtifactKind::Bundle, &version, &node.facts.architecture);
        let mut bundled =
            bundle.filter(|_| software == Some(SoftwareSource::Bundle)).map(|it| it.named_files()).unwrap_or_default();
        bundled.retain(|file| !files.iter().any(|own| own.provides(&file.name) && applies_to(own, node)));
        files.extend(bundled);
        files.retain(|file| control_plane || !file.control_planes_only);
        Target {
            version,
            files,
            package_repository: spec.kubernetes.package_repository.clone(),
            control_plane,
            excluded: if cluster.origin == Origin::Created { spec.excluded() } else { Vec::new() },
            software,
            replace_runtime_config: cluster.pool_of(node).is_some_and(|pool| pool.install.replace_runtime_config),
            image_repository: spec.kubeadm.cluster["imageRepository"].as_str().unwrap_or_default().to_owned(),
            ..Target::default()
        }
    }
}
