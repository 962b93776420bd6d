//! The payload for the jobs `prepare-restore` and `restore`.
//!
//! The agent takes the node's settings from it, and compares its CA with the snapshot's. It uses the
//! cluster's configuration, keys and managed files only where the snapshot lacks them.

use anyhow::Context as _;
use muster_kubeadm::{
    config::{InitInputs, render_init},
    version::KubernetesVersion,
};
use muster_model::configuration::{APPLIED_PATH, config_map::ConfigMapChange};
use zeroize::Zeroizing;

use super::{File, NodeSettings, Payload, Records, configuration, init, pki_files};
use crate::context::Server;

pub(super) fn render(server: &Server, records: &Records) -> anyhow::Result<Payload> {
    let Records { cluster, node, .. } = records;
    let restore = cluster.restore.as_ref().filter(|restore| restore.node == node.id);
    let number = restore.context("the node is not the target of a restore")?.target.snapshot;
    let snapshot = cluster.snapshots.kept.iter().find(|snapshot| snapshot.number == number);
    let snapshot = snapshot.with_context(|| format!("snapshot {number} no longer exists"))?;
    let generation = cluster.snapshot_generation(snapshot).unwrap_or(&cluster.configuration.published);

    // The spec may describe changes that were made after the snapshot, or that never ran.
    let (mut spec, settings, pool) = (cluster.spec.clone(), &generation.settings, records.pool()?);
    let previous = vec![cluster.configuration.desired().settings.cluster.clone()];
    ConfigMapChange { previous, desired: settings.cluster.clone(), overwrite: false }.apply(&mut spec.kubeadm.cluster);
    spec.kubeadm.kubelet.clone_from(&settings.kubelet);
    settings.local(pool).write_to(&mut spec.kubeadm.init);
    let inputs = init::inputs(&NodeSettings { spec: &spec, ..records.node_settings() })?;
    let version = KubernetesVersion::parse(&snapshot.content.kubernetes_version).unwrap_or(inputs.version);
    let rendered = render_init(&InitInputs { version, ..inputs })?;

    let restored = cluster.with_restore_keys();
    let mut files = pki_files::render(server, &restored)?;
    files.extend(pki_files::update(&restored, |_| true));
    files.extend(configuration::pool_files(server, cluster, generation, pool)?);
    let applied = Zeroizing::new(serde_json::to_vec(&cluster.configuration_of(node, generation))?);
    files.push(File { path: APPLIED_PATH.to_owned(), mode: 0o600, content: applied, transient: false });
    let config = File::transient("restore.yaml", rendered.file.expose());
    let config_path = config.path.clone();
    files.push(config);
    Ok(Payload { files, config_path, ..Payload::default() })
}
