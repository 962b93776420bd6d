//! Manages the `kubeadm-certs` Secret, from which joining control-plane nodes download the
//! cluster's certificates.
//!
//! The Secret is uploaded when a node needs it, and kept from expiring while nodes are waiting.
//! Once no node needs it, the certificate key is rotated and the Secret is deleted.

use std::{convert::Infallible, time::Duration};

use anyhow::{Context as _, anyhow};
use kube::Client;
use muster_kubeadm::{
    certificate_key::CertificateKey,
    certs_secret::{NAME, Owner},
    token_secret::object_name,
};
use muster_state::{
    ClusterId, State,
    command::{AdvanceCertsSecret, CertificatesStep, ReplaceCertificateKey},
    record::Cluster,
};
use zeroize::Zeroizing;

use super::{error::LinkError, secrets};
use crate::join::certs_secret;
use crate::{
    context::{Server, sealed_secret::Secret},
    store::ProposeError,
};

/// The polling interval. Watching state changes is not enough, because an upload also expires over
/// time.
const POLL_INTERVAL: Duration = Duration::from_secs(5);

/// The next action for the `kubeadm-certs` Secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CertsAction {
    /// Upload the `kubeadm-certs` Secret, because a node needs it and it is missing or about to
    /// expire.
    Upload,
    /// Record that no node needs the `kubeadm-certs` Secret any more, and rotate the certificate
    /// key.
    EndWindow,
    /// Delete the `kubeadm-certs` Secret, because no joining node needs it any more.
    Delete,
}

/// Reconciles the `kubeadm-certs` Secret until an error occurs.
pub(crate) async fn reconcile(client: Client, server: &Server, cluster: &ClusterId) -> Result<Infallible, LinkError> {
    let mut watch = server.store.watch_cluster(cluster);
    loop {
        let now_ms = server.store.now_ms();
        let found = server
            .store
            .read(|state| Some((next_action(state, cluster, now_ms)?, state.clusters.get(cluster)?.clone())));
        match found {
            Some((CertsAction::Upload, record)) => upload(&client, server, &record).await?,
            Some((CertsAction::EndWindow, record)) => end_window(server, &record).await?,
            Some((CertsAction::Delete, record)) => delete(&client, server, &record).await?,
            None => {
                server.store.pause_between_scans(cluster).await;
                watch.changed_or_elapsed(POLL_INTERVAL).await?;
            }
        }
    }
}

fn next_action(state: &State, id: &ClusterId, now_ms: u64) -> Option<CertsAction> {
    let cluster = state.clusters.get(id)?;
    match state.is_join_window_open(id, now_ms) {
        true if !cluster.has_certificates(now_ms) => Some(CertsAction::Upload),
        true => None,
        false if cluster.certificates_uploaded_ms != 0 => Some(CertsAction::EndWindow),
        false => cluster.certificates_ending.then_some(CertsAction::Delete),
    }
}

fn failing(err: &anyhow::Error) -> LinkError {
    LinkError::failing(format!("{NAME}: {err:#}"))
}

/// Uploads the `kubeadm-certs` Secret. First creates the bootstrap token that owns it, so that the
/// Secret expires even if Muster never deletes it.
async fn upload(client: &Client, server: &Server, cluster: &Cluster) -> Result<(), LinkError> {
    let owner = certs_secret::owner(&cluster.id, server.store.clock_ms()).map_err(|err| failing(&err))?;
    let name = owner.name().to_owned();
    let uid = secrets::put(client, &name, owner.to_body()).await?;
    let object = certs_secret::render(server, cluster, &Owner { name, uid }).map_err(|err| failing(&err))?;
    let body = serde_json::to_vec(&object)
        .context("cannot serialize the kubeadm-certs Secret")
        .map_err(|err| failing(&err))?;
    secrets::put(client, NAME, Zeroizing::new(body)).await?;
    record_step(server, &cluster.id, CertificatesStep::Uploaded).await
}

/// Records that no node needs the `kubeadm-certs` Secret any more, and rotates the certificate key.
/// The state machine may reject this if another control-plane node has started to join; that is not
/// an error.
async fn end_window(server: &Server, cluster: &Cluster) -> Result<(), LinkError> {
    let command = next_key(server, &cluster.id).map_err(|err| failing(&err))?;
    match server.store.propose(command).await {
        Ok(()) | Err(ProposeError::Refused(_)) => Ok(()),
        Err(err) => Err(err.into()),
    }
}

/// Generates and seals a new certificate key.
pub(crate) fn next_key(server: &Server, cluster: &ClusterId) -> anyhow::Result<ReplaceCertificateKey> {
    let key = CertificateKey::generate().map_err(|err| anyhow!(err))?;
    let sealer = &server.keys()?.sealer;
    let certificate_key = Secret::CertificateKey(cluster).seal(sealer, 1, key.expose().expose().as_bytes())?;
    Ok(ReplaceCertificateKey { cluster: cluster.clone(), certificate_key })
}

async fn delete(client: &Client, server: &Server, cluster: &Cluster) -> Result<(), LinkError> {
    secrets::delete(client, NAME).await?;
    secrets::delete(client, &object_name(&certs_secret::owner_id(&cluster.id))).await?;
    record_step(server, &cluster.id, CertificatesStep::Removed).await
}

async fn record_step(server: &Server, cluster: &ClusterId, to: CertificatesStep) -> Result<(), LinkError> {
    Ok(server.store.propose(AdvanceCertsSecret { cluster: cluster.clone(), to }).await?)
}
