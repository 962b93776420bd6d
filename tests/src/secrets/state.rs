//! Decrypts the sealed secrets in a server's state.

use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result};
use muster_consensus::{NoPeers, Options};
use muster_secrets::pki::kubeconfig::{ClusterLogin, KubeconfigCredentials};
use muster_secrets::seal::{KeySource, OwnKeys, ProcessEnvironment, Sealer};
use muster_server::context::keyring;
use muster_server::context::sealed_secret::Secret;
use muster_state::State;
use muster_state::record::{BootstrapToken, Cluster};
use muster_trust::sealing::SealingPrivateKey;

use super::Inventory;
use crate::disk::copy_tree;

/// Timeout for replaying the Raft log, which takes milliseconds in a test.
const READY_WITHIN: Duration = Duration::from_secs(30);

pub(super) async fn add(inventory: &mut Inventory, data_dir: &Path, seal_key: &Path, id: u64) -> Result<()> {
    let state = state_of(data_dir, id).await?;
    let Some(fleet) = &state.fleet else { return Ok(()) };
    let text = fs::read_to_string(seal_key).with_context(|| seal_key.display().to_string())?;
    inventory.add("seal key", &hex::decode(text.trim()).context("the seal key is not hexadecimal")?);
    let mut process_env = ProcessEnvironment { environment: &|_| None, input: &mut std::io::empty() };
    let key = KeySource::File(seal_key.to_owned()).load(&mut process_env)?;
    let own = OwnKeys { seal: key, before: None, sealing: SealingPrivateKey::generate()? };
    let keys = keyring::open(fleet, &own, id, state.now_ms)?.context("the server has no data keys")?;
    let sealer = &keys.sealer;
    for (role, secret) in &fleet.keys {
        let key = Secret::FleetKey(role).open(sealer, secret)?;
        inventory.add_private_key(&format!("fleet key {role}"), &key)?;
    }
    for cluster in state.clusters.values() {
        add_cluster(inventory, sealer, cluster)?;
    }
    for token in state.bootstrap_tokens.values() {
        add_bootstrap_token(inventory, sealer, token)?;
    }
    Ok(())
}

fn add_cluster(inventory: &mut Inventory, sealer: &Sealer, cluster: &Cluster) -> Result<()> {
    let name = &cluster.spec.name;
    for (file, secret) in &cluster.keys {
        let key = Secret::ClusterKey(&cluster.id, file).open(sealer, secret)?;
        inventory.add_private_key(&format!("{name} {file}"), &key)?;
    }
    if let Some(given) = &cluster.credentials {
        let text = Secret::Credentials(&cluster.id).open_text(sealer, &given.secret)?;
        match ClusterLogin::parse(&text).context("no kubeconfig")?.login {
            KubeconfigCredentials::Certificate { key, .. } => {
                inventory.add_private_key(&format!("{name} kubeconfig's key"), key.expose().as_bytes())?;
            }
            KubeconfigCredentials::Token(token) => {
                inventory.add_text(&format!("{name} kubeconfig's token"), token.expose())
            }
        }
    }
    // As text it is the hexadecimal form of these bytes.
    let key = Secret::CertificateKey(&cluster.id).open_text(sealer, &cluster.certificate_key)?;
    inventory.add(&format!("{name} certificate key"), &hex::decode(key.as_str()).context("no certificate key")?);
    Ok(())
}

fn add_bootstrap_token(inventory: &mut Inventory, sealer: &Sealer, token: &BootstrapToken) -> Result<()> {
    let secret = Secret::BootstrapToken(&token.cluster, &token.id).open_text(sealer, &token.secret)?;
    inventory.add_text(&format!("bootstrap token {}", token.id), &secret);
    Ok(())
}

/// Loads the state of the stopped server `id`. It works on a copy, because opening the data takes a
/// lock and may write.
///
/// # Errors
/// Fails if the data directory cannot be copied or opened.
pub async fn state_of(data_dir: &Path, id: u64) -> Result<State> {
    let copy = tempfile::tempdir()?;
    let copied = copy.path().join("data");
    copy_tree(data_dir, &copied).with_context(|| data_dir.display().to_string())?;
    let consensus = muster_consensus::open(Options::new(&copied, id), Arc::new(NoPeers)).await?;
    consensus.wait_ready(READY_WITHIN).await.context("failed to replay the Raft log")?;
    let state = consensus.read(State::clone);
    consensus.shutdown().await;
    Ok(state)
}
