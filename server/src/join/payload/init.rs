//! The payload for `kubeadm init`: the whole PKI and `init.yaml`.

use std::time::Duration;

use muster_kubeadm::{
    config::{DEFAULT_CERTIFICATES_DIR, InitInputs, InitToken, Networking, Rendered, render_init},
    group::{BootstrapGroup, Role},
    token_secret::Usages,
    version::KubernetesVersion,
};
use muster_state::record::BootstrapTokenState;
use zeroize::Zeroizing;

use super::{File, NodeSettings, Payload, Records, open_certificate_key, open_token, pki_files};
use crate::context::Server;

const CONFIG: &str = "init.yaml";
/// The `kubeadm init` phases to skip. `upload-certs` is skipped because the leader uploads
/// `kubeadm-certs` itself when needed, and kubeadm then requires skipping `show-join-command` too.
const SKIPPED_PHASES: [&str; 2] = ["upload-certs", "show-join-command"];

pub(super) fn render(server: &Server, records: &Records) -> anyhow::Result<Payload> {
    let (rendered, scrub) = config(server, records)?;
    let mut files = pki_files::render(server, &records.cluster)?;
    let file = File::transient(CONFIG, rendered.file.expose());
    let config_path = file.path.clone();
    files.push(file);
    Ok(Payload { files, config_path, scrub, ..Payload::default() })
}

/// Renders `init.yaml`, and returns it with the secret values to redact from output.
fn config(server: &Server, records: &Records) -> anyhow::Result<(Rendered, Vec<Zeroizing<String>>)> {
    let spec = &records.cluster.spec;
    let certificate_key = open_certificate_key(server, &records.cluster)?;
    let mut scrub = vec![Zeroizing::new(certificate_key.expose().expose().to_owned())];
    let mut tokens = Vec::new();
    let first = records.cluster.first_token.as_ref().and_then(|id| records.tokens.iter().find(|token| token.id == *id));
    if let Some(record) = first.filter(|record| record.state == BootstrapTokenState::Minted) {
        let token = open_token(server, record)?;
        scrub.push(Zeroizing::new(token.expose_secret().to_owned()));
        tokens.push(InitToken {
            token,
            ttl: Duration::from_millis(record.ttl_ms),
            usages: Usages::BOTH,
            groups: vec![BootstrapGroup::for_cluster_role(&spec.name, Role::Worker)?],
            description: Some("created by Muster for kubeadm init".into()),
        });
    }
    let skip_phases = SKIPPED_PHASES.iter().map(|phase| (*phase).to_owned()).collect();
    let inputs =
        InitInputs { tokens, certificate_key: Some(certificate_key), skip_phases, ..inputs(&records.node_settings())? };
    Ok((render_init(&inputs)?, scrub))
}

/// Returns the non-secret `kubeadm init` inputs for a node and its cluster.
pub(super) fn inputs(settings: &NodeSettings<'_>) -> anyhow::Result<InitInputs> {
    let (spec, some) = (settings.spec, |text: &str| Some(text.to_owned()).filter(|text| !text.is_empty()));
    Ok(InitInputs {
        version: KubernetesVersion::parse(&spec.kubernetes.version)?,
        cluster_name: spec.name.clone(),
        endpoint: spec.kubernetes.endpoint.parse()?,
        networking: Networking {
            pod_subnet: some(&spec.kubernetes.pod_subnet),
            service_subnet: some(&spec.kubernetes.service_subnet),
            dns_domain: some(&spec.kubernetes.dns_domain),
        },
        key_algorithm: spec.key_algorithm.unwrap_or_default(),
        certificates_dir: DEFAULT_CERTIFICATES_DIR.into(),
        node: settings.own_inputs(),
        local_api: settings.local_api(),
        tokens: Vec::new(),
        certificate_key: None,
        skip_phases: Vec::new(),
        extra: spec.kubeadm.clone(),
    })
}
