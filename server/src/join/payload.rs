//! Builds a job's payload: the files and configuration that the job needs on the machine.
//!
//! Payloads contain secrets. The server records in the Raft log that a node will receive a payload
//! before building it, and encrypts it with that node's key.

mod configuration;
mod host;
mod init;
mod join;
mod node_inputs;
pub(crate) mod pki_files;
pub(crate) mod restore;
mod restore_job;

use anyhow::{Context as _, anyhow};
use muster_kubeadm::{certificate_key::CertificateKey, endpoint::Endpoint, token, version::KubernetesVersion};
use muster_state::{
    JobId, NodeId, TokenId,
    record::{BootstrapToken, Cluster, Job, JobKind, Node, Placement, Pool},
};
use zeroize::Zeroizing;

pub(crate) use node_inputs::NodeSettings;

use crate::context::{Server, sealed_secret::Secret};

/// Directory for Muster's temporary files during a join. `/run` is memory-backed.
const RUN_DIR: &str = "/run/muster";

/// The files and settings that a job needs on its machine. The whole payload is secret.
#[derive(Default)]
pub struct Payload {
    /// The files to write on the machine.
    pub files: Vec<File>,
    /// Path of the kubeadm configuration file among `files`.
    pub config_path: String,
    /// Secret values to redact from the job's output.
    pub scrub: Vec<Zeroizing<String>>,
    /// Whether the agent must request the kubelet's client certificate before it runs the job.
    pub needs_kubelet_certificate: bool,
}

/// A file to write on a machine.
pub struct File {
    /// Absolute path on the machine.
    pub path: String,
    /// Unix permission bits.
    pub mode: u32,
    /// The file's content.
    pub content: Zeroizing<Vec<u8>>,
    /// Whether the file is deleted when the join attempt ends.
    pub transient: bool,
}

impl File {
    /// Creates a file that stays on the node.
    fn persistent(path: &str, mode: u32, content: &str) -> Self {
        Self { path: path.to_owned(), mode, content: Zeroizing::new(content.as_bytes().to_vec()), transient: false }
    }

    fn transient(name: &str, content: &str) -> Self {
        Self { transient: true, ..Self::persistent(&format!("{RUN_DIR}/{name}"), 0o600, content) }
    }
}

/// The records that a payload is built from, copied in one consistent read of the state.
struct Records {
    cluster: Cluster,
    node: Node,
    placement: Placement,
    tokens: Vec<BootstrapToken>,
    job: Job,
}

/// Checks whether a job has a payload.
pub fn is_needed(job: &Job) -> bool {
    job.kind.is_join_call()
        || job.kind.updates_pki()
        || matches!(job.kind, JobKind::Adopt | JobKind::PrepareRestore | JobKind::Restore | JobKind::PrepareHost)
        || configuration::target(&job.input).is_some()
}

/// Builds the payload for one job of a node.
pub fn render(server: &Server, node: &NodeId, job: &JobId) -> anyhow::Result<Payload> {
    let records = records(server, node, job)?;
    if matches!(records.job.kind, JobKind::PrepareHost | JobKind::UpdateHost) {
        return host::render(server, &records);
    } else if let Some(target) = configuration::target(&records.job.input) {
        return configuration::render(server, &records, target);
    }
    let mut payload = match records.job.kind {
        kind if kind.updates_pki() => pki_files::rotation(server, &records.cluster, kind),
        JobKind::Init => init::render(server, &records),
        JobKind::Adopt => Ok(restore::adopt(&records.cluster)),
        JobKind::PrepareRestore | JobKind::Restore => restore_job::render(server, &records),
        kind if kind.is_join_call() => join::render(server, &records, kind),
        _ => return Ok(Payload::default()),
    }?;
    // Later steps of a join must not mix in a generation that was published since the first one.
    if records.job.kind.begins_join() || records.job.kind == JobKind::Adopt {
        payload.files.extend(configuration::initial_files(server, &records)?);
        payload.files.extend(pki_files::initial_revisions(&records.cluster));
    }
    if records.job.kind.begins_join() && records.node.is_control_plane() && records.cluster.pki.rotation.is_some() {
        // kubeadm alone would render a controller manager that cannot sign with a bundle.
        payload.files.extend(pki_files::rotation(server, &records.cluster, JobKind::UpdateControlPlanePki)?.files);
    }
    Ok(payload)
}

/// Replaces the endpoint, the API server's SANs and the `init` and `join` settings in the cluster's
/// spec with the last ones that were completely rolled out. The spec may hold a newer change that
/// has not been proven to work.
fn use_published_settings(cluster: &mut Cluster, pool: &str) {
    let Some(pool) = cluster.spec.pool(pool).cloned() else { return };
    cluster.spec.kubernetes.endpoint = cluster.endpoint().to_owned();
    let (settings, fields) = (&cluster.configuration.published.settings, &mut cluster.spec.kubeadm);
    if !settings.former_endpoints.is_empty() {
        fields.cluster["apiServer"]["certSANs"] = settings.cluster["apiServer"]["certSANs"].clone();
    }
    settings.local(&pool).write_to(&mut fields.init);
    settings.local(&pool).write_to(&mut fields.join);
}

fn records(server: &Server, id: &NodeId, job: &JobId) -> anyhow::Result<Records> {
    server.store.read(|state| {
        let node = state.node(id)?.clone();
        let placement = node.placement().cloned().ok_or_else(|| anyhow!("node {id} has not been admitted"))?;
        let mut cluster = state.cluster(&placement.cluster)?.clone();
        use_published_settings(&mut cluster, &placement.pool);
        let job = node.job(job).cloned().ok_or_else(|| anyhow!("node {id} has no job {job}"))?;
        let wanted = node.bootstrap_token.iter().chain(&cluster.first_token);
        let tokens = wanted.filter_map(|id| state.bootstrap_tokens.get(id)).cloned().collect();
        Ok(Records { cluster, node, placement, tokens, job })
    })
}

impl Records {
    /// Returns the pool whose settings the node gets.
    fn pool(&self) -> anyhow::Result<&Pool> {
        self.cluster.target_pool(&self.node).ok_or_else(|| anyhow!("pool {} no longer exists", self.placement.pool))
    }

    fn version(&self) -> anyhow::Result<KubernetesVersion> {
        Ok(KubernetesVersion::parse(&self.cluster.spec.kubernetes.version)?)
    }

    fn endpoint(&self) -> anyhow::Result<Endpoint> {
        Ok(self.cluster.endpoint().parse()?)
    }

    fn token(&self, id: Option<&TokenId>) -> anyhow::Result<&BootstrapToken> {
        let found = id.and_then(|id| self.tokens.iter().find(|token| token.id == *id));
        found.ok_or_else(|| anyhow!("node {} has no bootstrap token", self.node.id))
    }
}

/// Decrypts a stored bootstrap token into kubeadm's format.
pub(super) fn open_token(server: &Server, record: &BootstrapToken) -> anyhow::Result<token::BootstrapToken> {
    let keys = server.keys()?;
    let secret = Secret::BootstrapToken(&record.cluster, &record.id).open_text(&keys.sealer, &record.secret)?;
    let whole = Zeroizing::new(format!("{}.{}", record.id, *secret));
    token::BootstrapToken::parse(&whole).context("a stored bootstrap token is malformed")
}

/// Decrypts the cluster's current certificate key, which encrypts the `kubeadm-certs` Secret.
pub(super) fn open_certificate_key(server: &Server, cluster: &Cluster) -> anyhow::Result<CertificateKey> {
    let text = Secret::CertificateKey(&cluster.id).open_text(&server.keys()?.sealer, &cluster.certificate_key)?;
    CertificateKey::parse(&text).context("a stored certificate key is malformed")
}
