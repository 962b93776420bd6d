//! Exports an etcd snapshot as a decrypted tar archive, for a manual restore with `kubeadm init`:
//!
//! ```text
//! kubeadm.yaml     configuration for `kubeadm init`, describing the cluster as it ran
//! snapshot.json    the node, versions and revision
//! files/…          the keys and configuration files to install before `kubeadm init`
//! reference/…      the manifests and other files that must not exist before `kubeadm init`
//! etcd.db
//! ```

use muster_model::{
    configuration::APPLIED_PATH,
    restore::{DATABASE, FILES, INFO},
};
use muster_state::{ClusterId, command::ReleaseSnapshot, record::Snapshot};
use muster_trust::snapshot::{HostFile, Preamble, tar_header};
use tar::Builder;
use zeroize::Zeroizing;

use super::plaintext::Plaintext;
use crate::{
    context::{OperationError, Server},
    join::payload,
};

const KUBELET_CONFIG: &str = "/var/lib/kubelet/config.yaml";
/// The maximum size of a chunk in bytes, well below gRPC's message limit.
const CHUNK_BYTES: usize = 256 * 1024;
/// The first lines of a `kubeadm.yaml` that could not be taken from the snapshot.
const UNVERIFIED: &str = "# The snapshot has no readable kubeadm-config, so this ClusterConfiguration comes from the\n\
                          # cluster file. Compare its flags with those in reference/etc/kubernetes/manifests.\n";

/// A streaming export of an etcd snapshot as a tar archive.
pub struct Export {
    /// The record of the snapshot being exported.
    pub snapshot: Snapshot,
    plaintext: Plaintext,
    /// The start of the exported archive, up to the position of `plaintext`.
    first: Zeroizing<Vec<u8>>,
    /// The number of bytes of `first` that were sent.
    sent: usize,
}

impl Export {
    /// Starts exporting etcd snapshot `number`, or the newest snapshot if `number` is 0. Records
    /// the export in the audit log before decrypting anything.
    ///
    /// # Errors
    /// Returns an error if the snapshot does not exist, or no reachable server has an intact copy.
    pub async fn begin(server: &Server, id: &ClusterId, number: u64, caller: String) -> Result<Self, OperationError> {
        let mut plaintext = Box::pin(Plaintext::open(server, id, number)).await?;
        let snapshot = plaintext.snapshot.clone();
        server
            .store
            .propose(ReleaseSnapshot { cluster: id.clone(), number: snapshot.number, caller, node: None })
            .await?;
        let (mut preamble, rest) = plaintext.read_preamble().await?;
        let (stored, rendered) = payload::restore::render(server, &plaintext.cluster, &snapshot)?;
        // A simulated machine has no files, and the snapshot's own copies of rotated keys may be retired.
        let is_simulated = preamble.files.is_empty();
        let stored = stored
            .into_iter()
            .filter(|it| is_simulated || payload::pki_files::is_rotated(&plaintext.cluster, &it.path));
        preamble.files.extend(stored.map(|it| (it.path, HostFile { mode: it.mode, content: it.content })));
        let mut first = entries(&preamble, &kubeadm_yaml(&rendered, &preamble), snapshot.taken_ms / 1000)?;
        // From the contents of `etcd.db` on, the export is identical to the stored archive.
        first.extend_from_slice(&rest);
        Ok(Self { snapshot, plaintext, first, sent: 0 })
    }

    /// Checks whether the whole snapshot has been read and verified.
    pub fn is_finished(&self) -> bool {
        self.sent == self.first.len() && self.plaintext.is_finished()
    }

    /// Returns the next chunk of the archive, which may be empty.
    ///
    /// # Errors
    /// Returns an error if the snapshot cannot be read or is corrupt.
    pub async fn next_chunk(&mut self) -> anyhow::Result<Vec<u8>> {
        let Some(chunk) = self.first[self.sent..].chunks(CHUNK_BYTES).next().map(<[u8]>::to_vec) else {
            return Ok(self.plaintext.next_chunk().await?.to_vec());
        };
        self.sent += chunk.len();
        Ok(chunk)
    }
}

/// Combines the configuration that Muster has `rendered` with the snapshot's own
/// `ClusterConfiguration` and `KubeletConfiguration`, which take precedence.
fn kubeadm_yaml(rendered: &str, preamble: &Preamble) -> Zeroizing<String> {
    // Parsing fails for several documents, so a node cannot add any.
    let is_kind =
        |text: &str, kind: &str| muster_kubeadm::live_document::parse(kind, text).is_ok_and(|it| it["kind"] == kind);
    let mut documents: Vec<&str> = rendered.split("\n---\n").collect();
    let [has_cluster, _] = [
        ("ClusterConfiguration", preamble.cluster_configuration.as_slice()),
        ("KubeletConfiguration", preamble.file(KUBELET_CONFIG)),
    ]
    .map(|(kind, content)| {
        let Some(text) = std::str::from_utf8(content).ok().filter(|text| is_kind(text, kind)) else { return false };
        documents.retain(|document| !is_kind(document, kind));
        documents.push(text.trim_start_matches("---\n"));
        true
    });
    let documents = documents.iter().map(|document| document.strip_suffix('\n').unwrap_or(document));
    let documents = Zeroizing::new(documents.collect::<Vec<_>>().join("\n---\n"));
    Zeroizing::new(format!("{}{}\n", if has_cluster { "" } else { UNVERIFIED }, *documents))
}

/// Encodes the exported archive up to and including the header of `etcd.db`. `modified` is in Unix
/// seconds.
fn entries(preamble: &Preamble, kubeadm_yaml: &str, modified: u64) -> anyhow::Result<Zeroizing<Vec<u8>>> {
    let mut archive = Builder::new(Vec::new());
    let mut add = |path: &str, mode: u32, content: &[u8]| {
        let mut header = tar_header(INFO, content.len() as u64, modified)?;
        header.set_mode(mode);
        archive.append_data(&mut header, path, content)
    };
    add("kubeadm.yaml", 0o600, kubeadm_yaml.as_bytes())?;
    add(INFO, 0o600, &preamble.info)?;
    for (path, file) in &preamble.files {
        // `kubeadm init` refuses to run if the manifests exist.
        let is_generated =
            path.starts_with("/etc/kubernetes/manifests/") || path == KUBELET_CONFIG || path == APPLIED_PATH;
        add(&format!("{}{path}", if is_generated { "reference" } else { FILES }), file.mode, &file.content)?;
    }
    let header = tar_header(DATABASE, preamble.database_bytes, modified)?;
    Ok(Zeroizing::new([archive.get_ref().as_slice(), header.as_bytes()].concat()))
}
