//! A test fixture: a Muster leader with a real Raft log and one cluster, plus helpers that act as
//! its machines.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use muster_kubeadm::certificate_key::CertificateKey;
use muster_model::condition::ClusterCondition;
use muster_secrets::pki::{ClusterPki, KeyAlgorithm, kubeconfig::ClusterLogin};
use muster_state::testing::{CLUSTER, key_of, mk_approval, mk_enrol, mk_hello, mk_spec};
use muster_state::{
    ClusterId, NodeId, NodeTokens, State, TokenId,
    command::{
        CreateCluster, EvaluatePreflight, GrantLock, Instruct, IssueCertificate, JobOutcome, RecordHello, Report,
    },
    facts::Facts,
    record::{
        Attachment, BootstrapTokenState, Certificate, Cluster, CsrApproval, JobKind, LinkCondition, LockKind, Node,
        Observation, Origin, Purpose, Role,
    },
};
use rcgen::{DnType, KeyPair};
use serde_json::{Value, json};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::clusters::pki;
use crate::{
    clock::now_ms,
    clusters::set_credentials,
    context::{Server, sealed_secret::Secret, testing::TestServer, urls::UrlSettings},
    join::mint_token,
    kubernetes,
};

/// The timeout for expected events, long enough for a heavily loaded machine.
const WAIT_TIMEOUT: Duration = Duration::from_secs(40);

/// Polls until `check` succeeds. On timeout, panics with the last observed value.
pub(super) async fn until<T: std::fmt::Debug>(what: &str, check: impl AsyncFn() -> Result<(), T>) {
    let started = Instant::now();
    loop {
        match check().await {
            Ok(()) => return,
            Err(seen) if started.elapsed() > WAIT_TIMEOUT => {
                panic!("timed out waiting for {what}; last seen: {seen:?}")
            }
            Err(_) => tokio::time::sleep(Duration::from_millis(20)).await,
        }
    }
}

pub(super) fn mk_pki() -> ClusterPki {
    ClusterPki::generate(KeyAlgorithm::EcdsaP256, now_ms()).unwrap()
}

pub(super) struct World {
    pub(super) server: Server,
    test_server: TestServer,
    stop: CancellationToken,
    links: JoinHandle<Option<()>>,
}

impl World {
    /// Starts a server with one cluster, whose first control plane `cp1` has joined, and runs the
    /// link.
    pub(super) async fn start(pki: &ClusterPki, endpoint: &str) -> Self {
        Self::start_at(pki, endpoint, "").await
    }

    /// Starts like [`Self::start`], with `cp1` reporting `address` as its IP address.
    pub(super) async fn start_at(pki: &ClusterPki, endpoint: &str, address: &str) -> Self {
        let world = Self::early(pki, endpoint).await;
        world.init_first_control_plane(address).await;
        world
    }

    /// Starts a server with one cluster that has no machines yet, and runs the cluster tasks.
    pub(super) async fn early(pki: &ClusterPki, endpoint: &str) -> Self {
        let test_server = TestServer::start(UrlSettings::default()).await;
        let create = mk_create(&test_server.server, CLUSTER.into(), pki, endpoint);
        test_server.server.store.propose(create).await.unwrap();
        Self::leading(test_server)
    }

    /// Joins the first control plane `cp1`, which reports `address` as its IP address.
    pub(super) async fn init_first_control_plane(&self, address: &str) {
        first_control_plane(&self.server, address).await;
    }

    /// Starts a server with one cluster imported from `kubeconfig`, and runs the link.
    pub(super) async fn imported(pki: &ClusterPki, kubeconfig: &ClusterLogin, workers_only: &str) -> Self {
        let test_server = TestServer::start(UrlSettings::default()).await;
        let create = mk_imported(&test_server.server, CLUSTER.into(), pki, kubeconfig, workers_only);
        test_server.server.store.propose(create).await.unwrap();
        Self::leading(test_server)
    }

    fn leading(test_server: TestServer) -> Self {
        let (server, stop) = (test_server.server.clone(), CancellationToken::new());
        let links = tokio::spawn(stop.clone().run_until_cancelled_owned(kubernetes::run(server.clone())));
        Self { server, test_server, stop, links }
    }

    /// Restarts the cluster tasks, as a leader change would.
    pub(super) async fn reconnect(&mut self) {
        self.stop.cancel();
        (&mut self.links).await.unwrap();
        self.stop = CancellationToken::new();
        self.links = tokio::spawn(self.stop.clone().run_until_cancelled_owned(kubernetes::run(self.server.clone())));
    }

    /// Stops the cluster tasks, then the server.
    pub(super) async fn stop(self) {
        self.stop.cancel();
        self.links.await.unwrap();
        self.test_server.stop().await;
    }

    pub(super) fn state<T>(&self, check: impl FnOnce(&State) -> T) -> T {
        self.server.store.read(check)
    }

    pub(super) fn node(&self, id: &NodeId) -> Node {
        self.state(|state| state.nodes[id].clone())
    }

    pub(super) fn condition(&self) -> Option<LinkCondition> {
        self.state(|state| state.clusters[&ClusterId::from(CLUSTER)].link.as_ref().map(|link| link.condition))
    }

    pub(super) async fn until_condition(&self, expected: LinkCondition) {
        let text = || self.state(|state| state.clusters[&ClusterId::from(CLUSTER)].link.clone());
        until(
            "the condition of the link",
            async || if self.condition() == Some(expected) { Ok(()) } else { Err(text()) },
        )
        .await;
    }

    /// Waits until a probed condition has this reason.
    pub(super) async fn until_reason(&self, kind: ClusterCondition, reason: &str) {
        until(reason, async || match self.cluster().condition(kind) {
            seen if seen.reason == reason => Ok(()),
            seen => Err(seen),
        })
        .await;
    }

    pub(super) async fn until_token(&self, id: &TokenId, expected: BootstrapTokenState) {
        let seen = || {
            self.state(|state| {
                (state.bootstrap_tokens[id].state, state.clusters[&ClusterId::from(CLUSTER)].link.clone())
            })
        };
        until("the token's state", async || if seen().0 == expected { Ok(()) } else { Err(seen()) }).await;
    }

    /// Adds a worker that has passed preflight.
    pub(super) async fn machine(&self, id: &str, name: &str) -> NodeId {
        admit(&self.server, id, "worker", name, "").await
    }

    /// Records that the node's agent has connected with a stream.
    pub(super) async fn attaches(&self, node: &NodeId) {
        let stream = Attachment { server: 1, start: 1, stream: 1 };
        self.server
            .store
            .propose(RecordHello { simulated: false, ..mk_hello(node, self.node(node).facts, Some(stream)) })
            .await
            .unwrap();
    }

    /// Adds a worker and issues its bootstrap token, whose Secret does not exist yet.
    pub(super) async fn worker(&self, id: &str, name: &str) -> (NodeId, TokenId) {
        let node = self.machine(id, name).await;
        let cluster = ClusterId::from(CLUSTER);
        let token = mint_token::run(&self.server, &cluster, Purpose::Node(node.clone()), mint_token::NODE_TOKEN_TTL_MS);
        (node.clone(), token.await.unwrap())
    }

    /// Issues a token for a join command. Its Secret does not exist yet.
    pub(super) async fn line(&self, purpose: Purpose) -> TokenId {
        mint_token::run(&self.server, &ClusterId::from(CLUSTER), purpose, 3_600_000).await.unwrap()
    }

    /// Adds another control plane and issues its bootstrap token, whose Secret does not exist yet.
    pub(super) async fn control_plane(&self, id: &str, name: &str) -> (NodeId, TokenId) {
        let node = admit(&self.server, id, "cp", name, "").await;
        let cluster = ClusterId::from(CLUSTER);
        let token = mint_token::run(&self.server, &cluster, Purpose::Node(node.clone()), mint_token::NODE_TOKEN_TTL_MS);
        (node.clone(), token.await.unwrap())
    }

    /// Adds a control plane at `address` and advances it to its etcd join step, without granting
    /// the lock.
    pub(super) async fn advance_to_etcd_join(&self, id: &str, name: &str, address: &str) -> NodeId {
        let node = admit(&self.server, id, "cp", name, address).await;
        let cluster = ClusterId::from(CLUSTER);
        let token = mint_token::run(&self.server, &cluster, Purpose::Node(node.clone()), mint_token::NODE_TOKEN_TTL_MS);
        let token = token.await.unwrap();
        self.until_token(&token, BootstrapTokenState::Present).await;
        let steps = vec![JobKind::JoinPrepare, JobKind::JoinEtcd, JobKind::JoinFinish, JobKind::WaitReady];
        self.server
            .store
            .propose(Instruct { node: node.clone(), steps, token: Some(token), certify_kubelet: false })
            .await
            .unwrap();
        succeed(&self.server, &node, JobKind::JoinPrepare).await;
        node
    }

    /// Reports that the node's current step failed and the machine was reset.
    pub(super) async fn fails(&self, node: &NodeId) {
        self.reports(node, JobOutcome::Failed { cause: "Timeout".into(), message: "no answer".into(), clean: true })
            .await;
    }

    async fn reports(&self, node: &NodeId, outcome: JobOutcome) {
        let (attempt, step) = self.state(|state| {
            let node = &state.nodes[node];
            (node.attempt, node.current_step().unwrap().kind.step_id().into())
        });
        self.server
            .store
            .propose(Report { node: node.clone(), attempt, job: step, outcome, elapsed_ms: 1 })
            .await
            .unwrap();
    }

    /// Waits for the token's Secret, then instructs the node to join as a worker.
    pub(super) async fn joins(&self, node: &NodeId, token: &TokenId) {
        self.instruct(node, token, vec![JobKind::JoinWorker, JobKind::WaitReady]).await;
    }

    /// Waits for the token's Secret, then instructs the node to run `steps`.
    pub(super) async fn instruct(&self, node: &NodeId, token: &TokenId, steps: Vec<JobKind>) {
        self.until_token(token, BootstrapTokenState::Present).await;
        self.server
            .store
            .propose(Instruct { node: node.clone(), steps, token: Some(token.clone()), certify_kubelet: false })
            .await
            .unwrap();
    }

    /// Reports that kubeadm has reached `phase` on the node.
    pub(super) async fn report_phase(&self, node: &NodeId, phase: &str) {
        self.reports(node, JobOutcome::Running { phase: phase.into(), observation: None }).await;
    }

    /// Reports that the worker has joined and its Node is Ready.
    pub(super) async fn has_joined(&self, node: &NodeId) {
        self.has_done(node, &[JobKind::JoinWorker, JobKind::WaitReady]).await;
    }

    /// Reports that the node has completed `steps`.
    pub(super) async fn has_done(&self, node: &NodeId, steps: &[JobKind]) {
        for step in steps {
            succeed(&self.server, node, *step).await;
        }
    }

    /// Returns the cluster's current record.
    pub(super) fn cluster(&self) -> Cluster {
        self.state(|state| state.clusters[&ClusterId::from(CLUSTER)].clone())
    }

    /// Returns the full token as `ID.SECRET`.
    pub(super) fn full_token(&self, id: &TokenId) -> String {
        let record = self.state(|state| state.bootstrap_tokens[id].clone());
        let keys = self.server.keys().unwrap();
        let secret = Secret::BootstrapToken(&record.cluster, id).open_text(&keys.sealer, &record.secret).unwrap();
        format!("{id}.{}", *secret)
    }
}

pub(super) fn mk_imported(
    server: &Server,
    id: ClusterId,
    pki: &ClusterPki,
    kubeconfig: &ClusterLogin,
    workers_only: &str,
) -> CreateCluster {
    let create = mk_create(server, id, pki, &kubeconfig.server);
    let credentials = set_credentials::seal(&server.keys().unwrap().sealer, &create.id, 1, kubeconfig).unwrap();
    let mut spec = create.spec.clone();
    spec.pools.retain(|pool| workers_only.is_empty() || pool.role == Role::Worker);
    let (workers_only, credentials) = (workers_only.to_owned(), Some(credentials));
    CreateCluster { spec, origin: Origin::Imported, credentials, workers_only, ..create }
}

fn mk_create(server: &Server, id: ClusterId, pki: &ClusterPki, endpoint: &str) -> CreateCluster {
    let keys = server.keys().unwrap();
    let stored = pki::store(&keys.sealer, &id, pki).unwrap();
    let key = CertificateKey::generate().unwrap();
    let mut spec = mk_spec();
    let own = &mut spec.kubernetes;
    (own.endpoint, own.csr_approval) = (endpoint.into(), Some(CsrApproval::Muster));
    CreateCluster {
        spec,
        tokens: NodeTokens::default(),
        origin: Origin::Created,
        certificates: stored.certificates,
        service_account_public: stored.service_account_public,
        keys: stored.keys,
        certificate_key: Secret::CertificateKey(&id).seal(&keys.sealer, 1, key.expose().expose().as_bytes()).unwrap(),
        file_hash_key: crate::maintenance::generations::new_hash_key(&keys.sealer, &id).unwrap(),
        first_token: None,
        first_token_ttl_ms: 0,
        credentials: None,
        workers_only: String::new(),
        lacks_endpoint: false,
        id,
    }
}

async fn first_control_plane(server: &Server, address: &str) {
    let node = admit(server, "machine-cp1", "cp", "cp1", address).await;
    let grant = GrantLock { cluster: CLUSTER.into(), kind: LockKind::Init, node: node.clone() };
    server.store.propose(grant).await.unwrap();
    let steps = vec![JobKind::Init, JobKind::WaitReady];
    server.store.propose(Instruct { node: node.clone(), steps, token: None, certify_kubelet: false }).await.unwrap();
    for step in [JobKind::Init, JobKind::WaitReady] {
        succeed(server, &node, step).await;
    }
}

/// Enrols a machine, approves it into `pool` as `name`, and marks its preflight as passed.
async fn admit(server: &Server, id: &str, pool: &str, name: &str, address: &str) -> NodeId {
    let (store, key) = (&server.store, key_of(id));
    let node = store.propose(mk_enrol(id, None)).await.unwrap().node;
    let approve = store.read(|state| mk_approval(state, &node, pool, name));
    store.propose(approve).await.unwrap();
    let certificate = Certificate { chain: Vec::new(), not_after_ms: u64::MAX };
    store.propose(IssueCertificate { node: node.clone(), key, certificate }).await.unwrap();
    let some = |text: &str| (!text.is_empty()).then(|| text.to_owned());
    let facts = Facts { uuid: id.into(), addresses: Vec::from_iter(some(address)), ..Facts::default() };
    store.propose(RecordHello { simulated: false, ..mk_hello(&node, facts, None) }).await.unwrap();
    let revision = store.read(|state| state.nodes[&node].preflight_revision);
    store.propose(EvaluatePreflight { node: node.clone(), revision, problem: String::new() }).await.unwrap();
    node
}

async fn succeed(server: &Server, node: &NodeId, step: JobKind) {
    let attempt = server.store.read(|state| state.nodes[node].attempt);
    let observation = Observation { found: true, ready: true, ..Observation::default() };
    let outcome = JobOutcome::Succeeded {
        members: None,
        observation: Some(observation),
        summary: String::new(),
        patch: None,
        kept_static_pods: false,
    };
    let report = Report { node: node.clone(), attempt, job: step.step_id().into(), outcome, elapsed_ms: 1 };
    server.store.propose(report).await.unwrap();
}

/// Returns a PEM-encoded PKCS#10 request for the given subject.
pub(super) fn pkcs10(common_name: &str, organization: &str) -> String {
    let mut params = rcgen::CertificateParams::default();
    params.distinguished_name = rcgen::DistinguishedName::new();
    params.distinguished_name.push(DnType::OrganizationName, organization);
    params.distinguished_name.push(DnType::CommonName, common_name);
    request(&params)
}

pub(super) fn request(params: &rcgen::CertificateParams) -> String {
    params.serialize_request(&KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap()).unwrap().pem().unwrap()
}

/// Returns a CSR object with the requester fields that the API server sets for `token`.
pub(super) fn csr(name: &str, token: &TokenId, pem: &str) -> Value {
    use base64::Engine as _;
    json!({
        "apiVersion": "certificates.k8s.io/v1",
        "kind": "CertificateSigningRequest",
        "metadata": { "name": name },
        "spec": {
            "request": base64::engine::general_purpose::STANDARD.encode(pem),
            "signerName": muster_state::csr::CLIENT_SIGNER,
            "username": format!("system:bootstrap:{token}"),
            "groups": ["system:bootstrappers", "system:bootstrappers:muster:prod:worker", "system:authenticated"],
            "usages": ["digital signature", "client auth"],
        },
    })
}

/// Returns a Node object whose Ready condition has the status `ready`.
pub(super) fn node(name: &str, ready: &str) -> Value {
    let ready =
        json!({ "type": "Ready", "status": ready, "reason": "KubeletNotReady", "message": "no network plugin" });
    json!({
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": { "name": name, "uid": format!("uid-of-{name}") },
        "status": { "conditions": [ready], "nodeInfo": {
            "kubeletVersion": "v1.36.2", "architecture": "", "bootID": "", "containerRuntimeVersion": "", "kernelVersion": "",
            "kubeProxyVersion": "", "machineID": "", "operatingSystem": "", "osImage": "", "systemUUID": "",
        } },
    })
}

/// Loads a cluster PKI from the files in `directory`.
pub(super) fn pki_of(directory: &std::path::Path) -> ClusterPki {
    let mut files: BTreeMap<String, Vec<u8>> = BTreeMap::new();
    for name in [
        "ca.crt",
        "ca.key",
        "front-proxy-ca.crt",
        "front-proxy-ca.key",
        "etcd/ca.crt",
        "etcd/ca.key",
        "sa.key",
        "sa.pub",
    ] {
        files.insert(name.into(), std::fs::read(directory.join(name)).unwrap());
    }
    muster_secrets::pki::import(&files, now_ms()).unwrap().pki
}

/// Awaits `work`, and panics if it takes longer than `WAIT_TIMEOUT`.
pub(super) async fn within<T>(what: &str, work: impl Future<Output = T>) -> T {
    tokio::time::timeout(WAIT_TIMEOUT, work).await.unwrap_or_else(|_| panic!("timed out waiting for {what}"))
}
