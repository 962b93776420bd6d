//! Builds the files that give a node one generation (version) of its cluster's configuration.

use anyhow::Context as _;
use muster_model::{
    configuration::{APPLIED_PATH, CHANGE_PATH, ConfigurationChange},
    maintenance::upgrade::Target,
};
use muster_state::record::{Cluster, Generation, JobInput, JobKind, Pool};

use super::{File, Payload, Records};
use crate::{context::Server, maintenance::generations};

/// Returns the target of a maintenance job that applies a version of the cluster's configuration to a
/// node. Returns `None` for any other job, which must not receive the configuration's secrets.
pub(super) fn target(input: &JobInput) -> Option<&Target> {
    let JobInput::Maintenance(argument) = input else { return None };
    argument.update_target().filter(|target| target.generation != 0)
}

/// Returns the files for a node in `pool`: those from `spec.files`, and the kubeadm patch with the
/// pool's kubelet settings. `generation` is the version of the cluster's configuration to use.
pub(super) fn pool_files(
    server: &Server,
    cluster: &Cluster,
    generation: &Generation,
    pool: &Pool,
) -> anyhow::Result<Vec<File>> {
    let (settings, contents) = (&generation.settings, generations::open(&server.keys()?.sealer, cluster, generation)?);
    let managed = settings.files.iter().filter(|version| version.is_for(pool)).map(|version| {
        let missing = || format!("the content of {} is not stored: apply the cluster file again", version.path);
        Ok(File::persistent(&version.path, version.mode, contents.get(&version.path).with_context(missing)?))
    });
    let patch = settings.pool_patch(pool).map(|(path, content)| Ok(File::persistent(&path, 0o600, &content)));
    managed.chain(patch).collect()
}

/// Returns the configuration files for a joining or adopted node, from the last cluster
/// configuration that was completely rolled out.
pub(super) fn initial_files(server: &Server, records: &Records) -> anyhow::Result<Vec<File>> {
    let Records { cluster, node, .. } = records;
    let published = &cluster.configuration.published;
    let mut files = pool_files(server, cluster, published, records.pool()?)?;
    let applied = serde_json::to_string(&cluster.configuration_of(node, published))?;
    files.push(File::persistent(APPLIED_PATH, 0o600, &applied));
    Ok(files)
}

/// Builds the files for a job that updates a node to the configuration version named in `target`.
pub(super) fn render(server: &Server, records: &Records, target: &Target) -> anyhow::Result<Payload> {
    let Records { cluster, node, .. } = records;
    let configuration = &cluster.configuration;
    let generation = configuration.generation(target.generation).context(
        "the configuration version that the job \
        applies no longer exists",
    )?;
    let mut files = pool_files(server, cluster, generation, records.pool()?)?;
    let change = ConfigurationChange {
        node: cluster.configuration_of(node, generation).context("the node has no pool")?,
        former_endpoints: generation.settings.former_endpoints.clone(),
        cluster: configuration.change(generation, |settings| &settings.cluster, target.overwrite_drift),
        kubelet: configuration.change(generation, |settings| &settings.kubelet, target.overwrite_drift),
        layout: configuration.conversion_in(generation.number).map(|conversion| conversion.layout.clone()),
    };
    if records.job.kind == JobKind::ConvertEtcd {
        files.extend(super::pki_files::etcd_ca(server, cluster)?);
    }
    files.push(File { transient: true, ..File::persistent(CHANGE_PATH, 0o600, &serde_json::to_string(&change)?) });
    Ok(Payload { files, ..Payload::default() })
}

#[cfg(test)]
mod tests {
    use muster_model::JobArgument;

    use super::*;

    #[test]
    fn only_a_maintenance_job_with_a_generation_gets_the_configuration() {
        let update = |generation| JobArgument::Update(Box::new(Target { generation, ..Target::default() }));
        assert!(target(&JobInput::Maintenance(update(2))).is_some());
        for input in [JobInput::Maintenance(update(0)), JobInput::Task(update(2)), JobInput::Order(update(2))] {
            assert!(target(&input).is_none(), "{input:?}");
        }
    }
}
