//! Builds the files that a control-plane node needs when it is restored from an etcd snapshot or
//! adopted.

use muster_kubeadm::config::{InitInputs, render_init};
use muster_kubeadm::version::KubernetesVersion;
use muster_model::configuration::config_map::ConfigMapChange;
use muster_state::record::{Cluster, Role, Snapshot};
use zeroize::Zeroizing;

use super::{File, NodeSettings, Payload, init, pki_files};
use crate::context::Server;

/// The `kubeadm init` phases to skip during a restore. The objects that they create are already in
/// the etcd snapshot, and may have been modified since the cluster was created.
const SKIPPED: [&str; 5] = ["upload-config", "upload-certs", "bootstrap-token", "addon", "show-join-command"];

/// Returns the cluster's stored PKI, and the managed files and kubeadm configuration of the
/// generation that `snapshot` refers to. Call only after the disclosure of these secrets has been
/// recorded in the Raft log.
pub(crate) fn render(
    server: &Server,
    cluster: &Cluster,
    snapshot: &Snapshot,
) -> anyhow::Result<(Vec<File>, Zeroizing<String>)> {
    let name = &snapshot.node;
    let generation = cluster.snapshot_generation(snapshot).unwrap_or(&cluster.configuration.published);
    let pool = cluster.spec.named_node(name).map(|(pool, _)| pool);
    let pool = pool.or_else(|| cluster.spec.pools.iter().find(|pool| pool.role == Role::ControlPlane));
    let (mut files, mut restored) = (pki_files::render(server, cluster)?, cluster.clone());
    restored.configuration.published = generation.clone();
    if let Some(pool) = pool {
        files.extend(super::configuration::pool_files(server, cluster, generation, pool)?);
        super::use_published_settings(&mut restored, &pool.name);
    }
    // The spec may describe a change that the cluster did not run at the time.
    let desired = cluster.configuration.desired();
    if desired.number != generation.number {
        let (published, desired) = (&generation.settings, &desired.settings);
        let (previous, desired) = (vec![desired.cluster.clone()], published.cluster.clone());
        ConfigMapChange { previous, desired, overwrite: false }.apply(&mut restored.spec.kubeadm.cluster);
        restored.spec.kubeadm.kubelet.clone_from(&published.kubelet);
    }
    let spec = &restored.spec;
    let inputs = init::inputs(&NodeSettings { spec, pool, name, machine: None })?;
    let running = KubernetesVersion::parse(&snapshot.content.kubernetes_version).ok();
    let inputs = InitInputs { version: running.unwrap_or(inputs.version), ..inputs };
    let rendered = render_init(&InitInputs { skip_phases: SKIPPED.map(str::to_owned).to_vec(), ..inputs })?;
    Ok((files, Zeroizing::new(rendered.file.expose().to_owned())))
}

/// Returns the cluster's CA certificate as the payload for adopting an existing node. The agent
/// compares it with the CA certificate on the machine, and does not write it.
pub(super) fn adopt(cluster: &Cluster) -> Payload {
    Payload { files: Vec::from_iter(pki_files::ca_file(cluster)), ..Payload::default() }
}
