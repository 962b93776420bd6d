//! Refuses add-ons whose images the machines of an air-gapped cluster cannot get.

use std::collections::BTreeSet;

use muster_kubeadm::addons::Objects;
use muster_model::{ClusterSpec, artifact::ArtifactKind, claim, enums::SoftwareSource};
use muster_state::{
    command::CheckImages,
    limits,
    record::{Cluster, JobState},
};

use super::qualified_images;
use crate::{
    context::{OperationError, Server},
    maintenance::download_check,
};

/// Checks that the cluster's bundles hold the images of `addons`, or else that its machines reach the
/// registries. Returns a warning if no machine can be asked.
///
/// # Errors
/// Returns [`OperationError::FailedPrecondition`] if a machine cannot get an image.
pub(super) async fn check(
    server: &Server,
    cluster: &Cluster,
    spec: &ClusterSpec,
    addons: &[&Objects],
) -> Result<Option<String>, OperationError> {
    if spec.pools.iter().all(|pool| pool.install.software != Some(SoftwareSource::Bundle)) {
        return Ok(None);
    }
    let version = &cluster.spec.kubernetes.version;
    let bundles: Vec<_> = server.store.read(|it| it.artifacts_named(ArtifactKind::Bundle, version).cloned().collect());
    let mut missing = BTreeSet::new();
    for bundle in &bundles {
        let architecture = if bundle.architecture == "aarch64" { "arm64" } else { "amd64" };
        let needed = addons.iter().flat_map(|objects| qualified_images(objects, architecture));
        missing.extend(needed.filter(|image| !bundle.images.contains(image) && image.len() <= limits::CLAIM_MAX));
    }
    let images: Vec<String> = missing.into_iter().take(limits::ADDON_IMAGES_MAX).collect();
    if images.is_empty() {
        return Ok(None);
    }
    let problem = format!("the bundle of {version} lacks {}", images.join(", "));
    let fix =
        format!("run `muster fleet bundle create {version} -f FILE`, and then `muster fleet bundle upload --replace`");
    let numbers = server.store.propose(CheckImages { cluster: cluster.id.clone(), images }).await?;
    let started = download_check::await_jobs(server, &cluster.id, numbers).await;
    let refusal = server.store.read(|state| {
        let mut jobs = state.nodes_of(&cluster.id).flat_map(|node| node.jobs.iter().map(move |job| (node, job)));
        let (node, job) = jobs.find(|(_, job)| started.contains(&job.id) && job.state != JobState::Done)?;
        let verb =
            if job.state == JobState::Failed { "cannot pull them" } else { "did not say whether it can pull them" };
        let own = format!("{problem}, and {} {verb}: {fix}", node.label());
        Some(claim::quote(&own, job.evidence.message.quoted_text().unwrap_or_default()))
    });
    match refusal {
        Some(why) => Err(OperationError::FailedPrecondition(why)),
        None => Ok(started.is_empty().then(|| format!("warning: {problem}. If the machines have no registry, {fix}"))),
    }
}
