//! Checks that an etcd snapshot can be restored, and sends it to the target of the restore.

use anyhow::Context as _;
use muster_kubeadm::config::DEFAULT_CERTIFICATES_DIR;
use muster_secrets::pki::file::CA_CRT;
use muster_state::{ClusterId, Digest, NodeId, Refusal, State, command::ReleaseSnapshot, record::Snapshot};
use muster_trust::{
    sealing::{SealedToNode, SealingPublicKey},
    snapshot::{CHUNK_BYTES, seal_download, share_public_key},
};

use super::plaintext::Plaintext;
use crate::{
    context::{OperationError, Server},
    store::ProposeError,
};

/// Returns snapshot `number` of a cluster, or its newest snapshot if `number` is 0, after checking
/// that it can be restored. Reads a whole copy, which takes seconds per GB.
///
/// # Errors
/// Returns an error if the snapshot does not exist, has no intact copy on a reachable server, cannot
/// be decrypted, or has another cluster's CA.
pub async fn check_restorable(server: &Server, cluster: &ClusterId, number: u64) -> Result<Snapshot, OperationError> {
    let mut plaintext = Box::new(Box::pin(Plaintext::open(server, cluster, number)).await?);
    let (number, name) = (plaintext.snapshot.number, plaintext.cluster.spec.name.clone());
    let refused = |problem: String| {
        let fix = format!("choose another snapshot from `muster get snapshots --cluster {name}`");
        OperationError::FailedPrecondition(format!("snapshot {number} {problem}: {fix}"))
    };
    let (preamble, _) =
        plaintext.read_preamble().await.map_err(|error| refused(format!("is unreadable ({error:#})")))?;
    let ca = preamble.file(&format!("{DEFAULT_CERTIFICATES_DIR}/{CA_CRT}"));
    // The restore retires the CAs that surviving control planes have from a rotation that the records lack.
    let lost = server.store.read(|state| state.lost_ca_pins(&plaintext.cluster));
    plaintext.cluster.pki.retired.extend(lost);
    let mut stored = plaintext.cluster.certificates.iter().filter(|it| it.name == CA_CRT);
    // A simulated machine has no PKI.
    if !(plaintext.snapshot.content.simulated
        || crate::ca_rotation::keys::has_retired_ca(&plaintext.cluster, ca)
        || stored.any(|it| share_public_key(it.pem.as_bytes(), ca)))
    {
        return Err(refused(format!(
            "is from another cluster, or the CA was replaced manually (its ca.crt has no public key in common with \
             the CA of cluster {name})"
        )));
    }
    Ok(plaintext.snapshot)
}

/// The transfer of a restore's etcd snapshot to the restore's target.
pub struct Download {
    server: Server,
    node: NodeId,
    /// The fingerprint of the identity key that the node presented.
    key: Digest,
    sealing_key: SealingPublicKey,
    plaintext: Plaintext,
    /// The number of plaintext bytes that were sent.
    offset: u64,
}

impl Download {
    /// Starts the transfer to `node`, which presented the identity `key`. Commits the release of the
    /// snapshot before decrypting anything.
    ///
    /// # Errors
    /// Returns an error if the node may not download a snapshot, or no reachable server has an intact
    /// copy.
    pub async fn begin(server: &Server, node: NodeId, key: Digest) -> Result<Self, OperationError> {
        let found = server.store.read(|state| {
            let (cluster, number) = authorise(state, &node, &key)?;
            Ok((cluster.clone(), number, state.recipient(&node, &key)?))
        });
        let (cluster, number, recipient) = found.map_err(ProposeError::Refused)?;
        let sealing_key =
            SealingPublicKey::from_bytes(recipient.sealing_key()).context("reading the node's sealing key")?;
        let plaintext = Box::pin(Plaintext::open(server, &cluster, number)).await?;
        let caller = format!("node/{node}");
        server.store.propose(ReleaseSnapshot { cluster, number, caller, node: Some(node.clone()) }).await?;
        Ok(Self { server: server.clone(), node, key, sealing_key, plaintext, offset: 0 })
    }

    /// Checks whether the whole snapshot has been read and verified.
    pub const fn is_finished(&self) -> bool {
        self.plaintext.is_finished()
    }

    /// Returns the next chunks of the archive, encrypted to the node. There may be none.
    ///
    /// # Errors
    /// Returns an error if the snapshot cannot be read, or the node has lost its permission.
    pub async fn next_chunks(&mut self) -> anyhow::Result<Vec<SealedToNode>> {
        self.server.store.read(|state| authorise(state, &self.node, &self.key).map(drop))?;
        let (plain, mut sealed) = (self.plaintext.next_chunk().await?, Vec::new());
        for chunk in plain.chunks(usize::try_from(CHUNK_BYTES)?) {
            sealed.push(seal_download(&self.sealing_key, self.offset, chunk)?);
            self.offset += chunk.len() as u64;
        }
        Ok(sealed)
    }
}

fn authorise<'a>(state: &'a State, node: &NodeId, key: &Digest) -> Result<(&'a ClusterId, u64), Refusal> {
    if !state.node(node)?.owns_key(key) {
        return Err(Refusal::not_found("key", *key));
    }
    let snapshot = state.snapshot_to_restore(node)?;
    state.recipient(node, key).map(|_| snapshot)
}
