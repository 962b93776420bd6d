//! Brings the images of a replaced bundle to the nodes that have joined (docs/provisioning/air-gap.md).

use muster_model::{
    JobArgument,
    artifact::{Artifact, ArtifactKind, IMAGES},
    enums::SoftwareSource,
    maintenance::upgrade::Target,
};

use crate::{
    State,
    conflict::NewWork,
    message::{Message, msg},
    nodes::control_planes::why_unable,
    record::{Cluster, Job, JobKind, JobState, Node},
};

impl Node {
    /// Returns the node's last `import-images` job if it has this argument.
    pub(crate) fn image_import(&self, argument: &JobArgument) -> Option<&Job> {
        self.jobs.iter().rfind(|job| job.kind == JobKind::ImportImages).filter(|job| job.task() == Some(argument))
    }
}

impl State {
    /// Returns the bundle of Kubernetes `version` that `node` installs, if its pool uses bundles.
    pub fn bundle_of(&self, cluster: &Cluster, node: &Node, version: &str) -> Option<&Artifact> {
        cluster.pool_of(node).filter(|pool| pool.install.software == Some(SoftwareSource::Bundle))?;
        self.artifact(ArtifactKind::Bundle, version, &node.facts.architecture)
    }

    /// Returns the argument of the import that a connected, joined node still needs, if any.
    pub(crate) fn needed_import(&self, node: &Node) -> Option<JobArgument> {
        let cluster = self.clusters.get(&node.placement()?.cluster)?;
        let version = &cluster.spec.kubernetes.version;
        let (bundle, report) = self.bundle_of(cluster, node, version).zip(node.preflight.as_ref())?;
        let is_excluded = report.image_archives.contains(&bundle.file(IMAGES)?.sha256)
            || node.simulated
            || !node.has_joined()
            || !NewWork::Install.may_start(cluster, Some(node))
            || why_unable(node, JobKind::ImportImages).is_some();
        if is_excluded {
            return None;
        }
        let files = bundle.named_files().into_iter().filter(|file| file.name == IMAGES).collect();
        let software = Some(SoftwareSource::Bundle);
        let target = Target { version: version.clone(), files, software, ..Target::default() };
        let argument = JobArgument::Update(Box::new(target));
        node.image_import(&argument).is_none_or(|job| job.state != JobState::Done).then_some(argument)
    }

    /// Returns the error of the import that `node` still needs, if its last attempt failed.
    pub(crate) fn failed_import(&self, node: &Node) -> Option<Message> {
        let job = node.jobs.iter().rfind(|job| job.kind == JobKind::ImportImages && job.state == JobState::Failed)?;
        self.needed_import(node).map(|_| msg::images_not_imported(&node.label(), &job.evidence.message))
    }

    /// Returns a message if a connected node lacks its bundle's images. A node that is down imports
    /// them when it returns.
    pub(crate) fn why_images_are_missing(&self, cluster: &Cluster) -> Option<Message> {
        let node = self.nodes_of(&cluster.id).find(|node| self.needed_import(node).is_some())?;
        Some(self.failed_import(node).unwrap_or_else(|| msg::importing_images(&node.label())))
    }
}
