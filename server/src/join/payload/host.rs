//! Builds the payload of the jobs that apply host settings.

use anyhow::Context as _;
use muster_model::host::{HOST_PATH, HostConfiguration, SourceKind, is_host};
use muster_state::{
    State,
    record::{Node, ServerStatus},
};
use zeroize::Zeroizing;

use super::{File, Payload, Records};
use crate::{context::Server, maintenance::generations};

/// Returns the hosts that `node` reaches without a proxy: itself, its control planes and the servers.
fn peers(state: &State, records: &Records) -> Vec<String> {
    let nodes = state.control_planes(&records.cluster.id).chain([&records.node]);
    // Facts are untrusted, and must not add other entries to the list.
    let addresses =
        nodes.flat_map(|node: &Node| &node.facts.addresses).filter_map(|it| it.parse::<std::net::IpAddr>().ok());
    let servers = state
        .servers
        .values()
        .filter(|server| matches!(server.approval_status, ServerStatus::Learner | ServerStatus::Voter));
    let urls = servers.flat_map(|server| &server.urls.nodes).filter_map(|url| url.parse::<http::Uri>().ok());
    let hosts =
        urls.filter_map(|url| Some(url.host()?.trim_matches(['[', ']']).to_ascii_lowercase())).filter(|it| is_host(it));
    addresses.map(|address| address.to_string()).chain(hosts).collect()
}

/// Builds the node's host settings in the generation that the job names. They include only the passwords
/// that this node uses.
pub(super) fn render(server: &Server, records: &Records) -> anyhow::Result<Payload> {
    let Records { cluster, placement, job, .. } = records;
    let generation = job.argument().update_target().and_then(|it| cluster.configuration.generation(it.generation));
    let generation = generation.context("the generation that the job applies no longer exists")?;
    let stored = generations::open(&server.keys()?.sealer, cluster, generation)?;
    let (pool, name, peers) =
        (&records.pool()?.name, placement.name.as_str(), server.store.read(|it| peers(it, records)));
    let mut configuration = HostConfiguration {
        digest: generation.settings.host_digest(pool, name),
        settings: generation.settings.for_host(pool, name, &peers),
        endpoint: cluster.endpoint().to_owned(),
        ..HostConfiguration::default()
    };
    if cluster.awaits_os_install(&records.node) {
        (configuration.settings, configuration.digest) =
            std::mem::take(&mut configuration.settings).before_os_install();
    }
    let mut scrub = Vec::new();
    for source in configuration.settings.sources("host") {
        let missing = || format!("the content of {} is not stored: apply the cluster file again", source.path);
        let content = stored.get(&source.key()).with_context(missing)?;
        scrub.extend((source.kind == SourceKind::Password).then(|| content.clone()));
        configuration.contents.insert(source.path, content.to_string());
    }
    let content = Zeroizing::new(serde_json::to_vec(&configuration)?);
    let file = File { path: HOST_PATH.to_owned(), mode: 0o600, content, transient: true };
    Ok(Payload { files: vec![file], scrub, ..Payload::default() })
}
