//! Builds the files that `kubeadm join` needs: `join.yaml`, the discovery file and, for some
//! control-plane nodes, the cluster's certificates and keys.

use anyhow::anyhow;
use muster_kubeadm::{
    config::{DEFAULT_CERTIFICATES_DIR, Discovery, JoinControlPlane, JoinInputs, render_join},
    discovery,
    endpoint::Endpoint,
    pin::pins_of_pem,
    token::BootstrapToken,
};
use muster_model::job::RESUME_CONFIG;
use muster_state::record::{self, CaCertificate, Certificates, JobKind, Pool, Role};
use zeroize::Zeroizing;

use super::{File, Payload, Records, open_certificate_key, open_token, pki_files};
use crate::context::Server;

const CONFIG: &str = "join.yaml";
const DISCOVERY: &str = "discovery.conf";
/// Path of the admin kubeconfig that kubeadm writes on a control-plane node.
const ADMIN: &str = "/etc/kubernetes/admin.conf";

pub(super) fn render(server: &Server, records: &Records, kind: JobKind) -> anyhow::Result<Payload> {
    let cluster = &records.cluster;
    let pool = records.pool()?;
    let (mut scrub, mut files) = (Vec::new(), Vec::new());
    // Use the node's own credentials once it has them, because the token may be gone by then.
    let by_kubeconfig = || DiscoveryInputs { method: Discovery::File { path: ADMIN.into() }, tls_token: None };
    let token = match records.token(records.node.bootstrap_token.as_ref()) {
        // An expired token's record is garbage-collected after 1 day, but the step can still be
        // resumed.
        Err(_) if kind == JobKind::JoinWhole => None,
        token => kind.begins_join().then_some(token).transpose()?,
    };
    let needs_kubelet_certificate = token.is_some_and(|token| token.kubelet_certificates.is_some());
    let found = if let Some(token) = token {
        let token = open_token(server, token)?;
        let ca = cluster.certificates.iter().find(|ca| ca.name == "ca.crt");
        scrub.push(Zeroizing::new(token.expose_secret().to_owned()));
        by_token(pool, ca.ok_or_else(|| anyhow!("the cluster has no CA"))?, records.endpoint()?, token, &mut files)?
    } else {
        by_kubeconfig()
    };
    let settings = records.node_settings();
    let control_plane = match records.placement.role {
        Role::Worker => None,
        Role::ControlPlane => {
            let certificate_key = if pool.certificates == Certificates::Direct {
                files.extend(pki_files::render(server, &records.cluster)?);
                None
            } else {
                let key = open_certificate_key(server, cluster)?;
                scrub.push(Zeroizing::new(key.expose().expose().to_owned()));
                Some(key)
            };
            Some(JoinControlPlane { local_api: settings.local_api(), certificate_key })
        }
    };
    let inputs = JoinInputs {
        version: records.version()?,
        node: settings.own_inputs(),
        discovery: found.method,
        tls_bootstrap_token: found.tls_token,
        control_plane,
        certificates_dir: DEFAULT_CERTIFICATES_DIR.into(),
        discovery_timeout: None,
        extra: cluster.spec.kubeadm.clone(),
    };
    let file = File::transient(CONFIG, render_join(&inputs)?.file.expose());
    let config_path = file.path.clone();
    files.push(file);
    if kind == JobKind::JoinWhole {
        let resume = JoinInputs { discovery: by_kubeconfig().method, tls_bootstrap_token: None, ..inputs };
        files.push(File { path: RESUME_CONFIG.into(), ..File::transient(CONFIG, render_join(&resume)?.file.expose()) });
    }
    Ok(Payload { files, config_path, scrub, needs_kubelet_certificate })
}

/// The discovery method, and the token for the kubelet's TLS bootstrap.
struct DiscoveryInputs {
    method: Discovery,
    tls_token: Option<BootstrapToken>,
}

/// Builds the discovery inputs for a bootstrap token, using the pool's discovery method.
fn by_token(
    pool: &Pool,
    ca: &CaCertificate,
    endpoint: Endpoint,
    token: BootstrapToken,
    files: &mut Vec<File>,
) -> anyhow::Result<DiscoveryInputs> {
    if pool.discovery == record::Discovery::File {
        let text = discovery::Discovery { ca_pem: &ca.pem, endpoint: &endpoint }.file_with_token(&token);
        let file = File::transient(DISCOVERY, text.expose());
        let method = Discovery::File { path: file.path.clone() };
        files.push(file);
        return Ok(DiscoveryInputs { method, tls_token: Some(token) });
    }
    let unsafe_skip = pool.discovery == record::Discovery::TokenUnsafe;
    let pins = if unsafe_skip { Vec::new() } else { pins_of_pem(ca.pem.as_bytes())? };
    Ok(DiscoveryInputs { method: Discovery::Token { token, endpoint, pins, unsafe_skip }, tls_token: None })
}
