//! Messages about bundles and OS images.

use crate::message::messages;

messages! {
    artifact_identity(kind, name, architecture) = "{kind} {name} ({architecture})";
    artifact_with_digest(artifact, digest) = "{artifact} with digest {digest}";
    artifact_all_architectures() = "all architectures";
    stored_artifacts() = "bundles and OS images (delete unused ones)";
    artifact_differs(artifact) = "{artifact} already exists with other content: pass --replace to replace it";
    artifact_needed_by_pool(artifact, pool, cluster) =
        "{artifact} is needed by pool {pool} of cluster {cluster}: change the pool's `install` setting first, or \
         upload other content with --replace";
    artifact_needed_by_rollout(artifact, cluster) =
        "{artifact} is needed by the running rollout of cluster {cluster}: wait until it ends, or cancel it";
}
