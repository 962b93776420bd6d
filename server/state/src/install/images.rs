//! Brings the images of a replaced bundle to the nodes that have joined (docs/provisioning/air-gap.md).

use muster_cluster::{
    JobArgument,
    artifact::{Artifact, ArtifactKind, IMAGES},
    enums::SoftwareSource,
    maintenance::upgrade::Target,
};

use crate::{
    NodeId, Refusal, State,
    disruption::control_planes::why_unable,
    maintenance::commands::advance_maintenance::require,
    message::{Message, msg},
    record::{Cluster, Job, JobInput, JobKind, JobState, Node},
};

impl Node {
    /// Returns the node's last `import-images` job if it has this argument.
    fn image_import(&self, argument: &JobArgument) -> Option<&Job> {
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
    fn needed_import(&self, node: &Node) -> Option<JobArgument> {
        let cluster = self.clusters.get(&node.placement()?.cluster)?;
        let version = &cluster.spec.kubernetes.version;
        let (bundle, report) = self.bundle_of(cluster, node, version).zip(node.preflight.as_ref())?;
        let is_excluded = report.image_archives.contains(&bundle.file(IMAGES)?.sha256)
            || node.simulated
            || !node.has_joined()
            || node.maintenance.removal.is_some()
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

    /// Checks whether `node` needs the job `import-images`, and has no backoff to wait for.
    pub(crate) fn is_import_due(&self, node: &Node, now_ms: u64) -> bool {
        let Some(argument) = self.needed_import(node) else { return false };
        let cluster = node.placement().and_then(|place| self.clusters.get(&place.cluster));
        cluster.is_some_and(|cluster| cluster.safety_pause().is_none())
            && node.maintenance_job().is_none()
            && node.open_jobs().all(|job| job.kind != JobKind::ImportImages)
            && node.image_import(&argument).is_none_or(|job| now_ms >= job.retry_at_ms())
    }

    /// Gives a node the job that imports its bundle's images.
    pub(crate) fn start_import(&mut self, id: &NodeId) -> Result<(), Refusal> {
        let node = self.node(id)?;
        let Some(argument) = self.needed_import(node).filter(|_| self.is_import_due(node, self.now_ms)) else {
            return require(false);
        };
        let failures = node.image_import(&argument).map_or(0, |job| job.failures);
        let permit = self.permit(id, JobKind::ImportImages, &[])?;
        self.add_job(permit, |job| Job { input: JobInput::Task(argument), failures, ..job });
        Ok(())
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
