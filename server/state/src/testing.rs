//! A test fleet in which every secret holds a canary value, so that tests can detect leaks.

use std::collections::BTreeMap;

use crate::{
    Bytes, Change, ClusterId, Digest, FleetId, Message, NodeId, NodeName, NodeTokens, Sealed, State, TokenId,
    command::{
        ApproveNode, CreateCluster, CreateEnrolmentToken, CreateFleet, Enrol, JobOutcome, MintBootstrapToken,
        RecordHello,
    },
    facts::{Facts, Preflight, Selector},
    message::msg,
    record::{
        Admission, Attachment, CaCertificate, ClusterSpec, CsrApproval, EtcdMember, JobKinds, KeyAlgorithm, Kubernetes,
        Origin, Pool, Purpose, Role, SealedSecret,
    },
    version,
};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use sha2::{Digest as _, Sha256};

/// Returns the variable `TEST_SEED`, with which `tests/run` gives each round of a random test a new
/// seed.
///
/// # Panics
/// Panics if the variable is not a number.
#[must_use]
#[expect(clippy::disallowed_methods, reason = "only tests call it")]
pub fn seed() -> Option<u64> {
    std::env::var("TEST_SEED").ok().map(|text| text.parse().expect("TEST_SEED must be a number"))
}

/// The timestamp of every command, in Unix milliseconds.
pub const NOW_MS: u64 = 1_800_000_000_000;
/// The ID of the test cluster.
pub const CLUSTER: &str = "11111111-0000-4000-8000-000000000001";
/// The public ID of the enrolment token.
pub const TOKEN: &str = "abcdefgh";
/// The public ID of the join command's bootstrap token.
pub const JOIN_COMMAND_TOKEN: &str = "zyxwvu";
/// The 32-byte placeholders for all secrets: a fleet key, a cluster key, a wrapped data key, the
/// certificate key, two bootstrap tokens, and the hash of an enrolment token.
pub const CANARIES: [&[u8; 32]; 7] = [
    b"canary-fleet-key-0123456789abcde",
    b"canary-cluster-key-0123456789abc",
    b"canary-data-key-0123456789abcdef",
    b"canary-certificate-key-012345678",
    b"canary-first-token-0123456789abc",
    b"canary-line-token-0123456789abcd",
    b"canary-enrolment-hash-0123456789",
];

/// Returns the canaries that occur in `bytes`, whether raw, as base64 or as hex.
pub fn canaries_in(bytes: &[u8]) -> Vec<&'static str> {
    let text = String::from_utf8_lossy(bytes).to_lowercase();
    let found = CANARIES.iter().filter(|canary| {
        let forms = [String::from_utf8_lossy(canary.as_slice()).into(), STANDARD.encode(canary), hex::encode(canary)];
        // The last character of base64 depends on what follows.
        forms.iter().any(|form| text.contains(&form.trim_end_matches('=').to_lowercase()))
    });
    found.map(|canary| std::str::from_utf8(canary.as_slice()).unwrap()).collect()
}

fn sealed(canary: usize) -> SealedSecret {
    SealedSecret { revision: 1, sealed: Sealed { epoch: 1, format: 1, bytes: Bytes(CANARIES[canary].to_vec()) } }
}

pub fn mk_pool(name: &str, role: Role, admission: Admission, count: u32) -> Pool {
    Pool { admission: Some(admission), count, ..Pool::new(name, role) }
}

pub fn mk_spec() -> ClusterSpec {
    let mut spec = ClusterSpec {
        name: "prod".into(),
        kubernetes: Kubernetes { version: "v1.36.2".into(), endpoint: "k8s.prod:6443".into(), ..Kubernetes::default() },
        key_algorithm: Some(KeyAlgorithm::EcdsaP256),
        pools: vec![
            mk_pool("cp", Role::ControlPlane, Admission::Approve, 3),
            mk_pool("worker", Role::Worker, Admission::Token, 2),
        ],
        ..ClusterSpec::default()
    };
    spec.kubernetes.csr_approval = Some(CsrApproval::Auto);
    spec.complete();
    spec
}

/// Builds a fleet with the cluster `prod`, an enrolment token for its workers and a join command
/// token.
pub fn mk_state() -> State {
    let mut state = State::default();
    let found = CreateFleet {
        id: FleetId::from("fleet"),
        version: version::newest(),
        root: Bytes(b"no certificate".to_vec()),
        intermediates: BTreeMap::from([("node".into(), Bytes(b"no certificate".to_vec()))]),
        keys: BTreeMap::from([("root".into(), sealed(0))]),
        wrapped: BTreeMap::from([(1, Bytes(CANARIES[2].to_vec()))]),
    };
    state.apply_command(NOW_MS, found).unwrap();
    let certificate = |name: &str| CaCertificate {
        name: name.into(),
        pem: format!("-----BEGIN CERTIFICATE-----\n{name}\n-----END CERTIFICATE-----\n"),
        pins: vec![Digest([name.len() as u8; 32]).to_string()],
        not_after_ms: NOW_MS + 3650 * 86_400_000,
    };
    let create = CreateCluster {
        id: CLUSTER.into(),
        spec: mk_spec(),
        tokens: NodeTokens::default(),
        origin: Origin::Created,
        certificates: ["ca.crt", "front-proxy-ca.crt", "etcd/ca.crt"].map(certificate).into(),
        service_account_public: String::new(),
        keys: BTreeMap::from([("ca.key".into(), sealed(1))]),
        certificate_key: sealed(3),
        file_hash_key: sealed(1),
        first_token: Some(("aaaaaa".into(), sealed(4))),
        first_token_ttl_ms: 86_400_000,
        credentials: None,
        workers_only: String::new(),
        lacks_endpoint: false,
    };
    state.apply_command(NOW_MS, create).unwrap();
    state.apply_command(NOW_MS, mk_token(TOKEN, Digest(*CANARIES[6]))).unwrap();
    let mint = MintBootstrapToken {
        id: JOIN_COMMAND_TOKEN.into(),
        cluster: CLUSTER.into(),
        purpose: Purpose::JoinCommand(Role::Worker),
        secret: sealed(5),
        ttl_ms: 3_600_000,
    };
    state.apply_command(NOW_MS, mint).unwrap();
    state
}

pub fn mk_token(id: &str, key_sha256: Digest) -> CreateEnrolmentToken {
    CreateEnrolmentToken {
        id: id.into(),
        key_sha256,
        cluster: CLUSTER.into(),
        pool: "worker".into(),
        node_name: None,
        selector: Selector::default(),
        ttl_ms: 3_600_000,
        uses: 10,
    }
}

/// Returns the identity key of the test machine that enrols with this ID.
pub fn key_of(id: &str) -> Digest {
    Digest(Sha256::digest(id).into())
}

pub fn mk_enrol(id: &str, token: Option<(TokenId, Digest)>) -> Enrol {
    Enrol {
        candidate: id.into(),
        token,
        key: key_of(id),
        csr: Bytes(b"csr".to_vec()),
        sealing_key: Bytes(vec![1; 32]),
        facts: Facts { uuid: id.into(), ..Facts::default() },
        from: "192.0.2.1".into(),
        device_key: None,
    }
}

/// Builds a hello that an agent sends on an established stream, so without a key or an instance ID.
pub fn mk_hello(node: &NodeId, facts: Facts, stream: Option<Attachment>) -> RecordHello {
    RecordHello {
        node: node.clone(),
        boot_id: "b".into(),
        agent_version: "0".into(),
        facts,
        preflight: Preflight::default(),
        simulated: true,
        job_kinds: JobKinds::EVERY,
        stream,
        key: None,
        instance: 0,
        was_taken_over: false,
    }
}

/// Builds a successful job outcome.
pub fn done(members: Option<Vec<EtcdMember>>) -> JobOutcome {
    JobOutcome::Succeeded { members, observation: None, summary: String::new(), patch: None, kept_static_pods: false }
}

/// Builds a failed job outcome that left the machine unchanged.
pub fn failed(message: &str) -> JobOutcome {
    JobOutcome::Failed { cause: "Unknown".into(), message: message.into(), clean: true }
}

/// Enrols a machine without a token, so that it is pending approval.
pub fn pending(state: &mut State, id: &str) -> NodeId {
    state.apply_command(NOW_MS, mk_enrol(id, None)).unwrap().node
}

/// Enrols a worker with the pool's token.
pub fn worker(state: &mut State, id: &str) -> NodeId {
    state.apply_command(NOW_MS, mk_enrol(id, Some((TOKEN.into(), Digest(*CANARIES[6]))))).unwrap().node
}

/// Enrols a machine and approves it as a control plane with the given name.
pub fn control_plane(state: &mut State, id: &str, name: &str) -> NodeId {
    let node = pending(state, id);
    state.apply_command(NOW_MS, mk_approval(state, &node, "cp", name)).unwrap();
    node
}

/// Builds an administrator's approval of a pending machine.
pub fn mk_approval(state: &State, node: &NodeId, pool: &str, name: &str) -> ApproveNode {
    ApproveNode {
        node: node.clone(),
        key: key_of(node.as_str()),
        facts_revision: state.nodes[node].facts_revision,
        cluster: Some(ClusterId::from(CLUSTER)),
        pool: Some(pool.into()),
        name: Some(NodeName::parse(name).unwrap()),
        replace: false,
        alongside: false,
        force: false,
        workers_only: false,
        ignores_other_clusters: false,
    }
}

/// A part of the disruption policy that a test can remove, to show that it notices the absence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Safeguard {
    /// A rule of the policy's table.
    Rule(crate::disruption::Rule),
    /// A cell of the conflict table.
    Conflict(crate::conflict::NewWork, crate::conflict::OpenWork),
    /// An absent name keeps its place in the budget.
    Place,
    /// A reinstall waits for its canary, and for the other reinstalls.
    ReinstallTurn,
    /// The repair of a node that is not Ready needs no place.
    NotReadyOverride,
    /// A power cut expires, and a fence fails once its node has recovered.
    Reason,
    /// A power cut needs etcd's answer that it keeps its quorum.
    EtcdAnswer,
    /// Work does not wait for work that waits for it.
    MutualWaits,
}

thread_local! {
    static REMOVED: std::cell::RefCell<Vec<Safeguard>> = const { std::cell::RefCell::new(Vec::new()) };
}

/// Runs `test` with `safeguard` removed, on the current thread only. Calls can be nested.
pub fn without<T>(safeguard: Safeguard, test: impl FnOnce() -> T) -> T {
    REMOVED.with_borrow_mut(|removed| removed.push(safeguard));
    let result = std::panic::catch_unwind(std::panic::AssertUnwindSafe(test));
    REMOVED.with_borrow_mut(Vec::pop);
    result.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

impl Safeguard {
    pub fn is_removed(self) -> bool {
        REMOVED.with_borrow(|removed| removed.contains(&self))
    }
}

/// Returns the command that cancels the cluster's newest operation without targets: its rollout or its restore.
pub fn cancellation(state: &State, cluster: &crate::ClusterId) -> crate::command::CancelOperation {
    let newest = state.open_operations(cluster).filter(|operation| operation.targets.is_empty()).last();
    crate::command::CancelOperation { operation: newest.map_or(0, |operation| operation.number) }
}

/// Returns the size that the state counts for a command, in bytes.
pub fn bytes_of(command: &crate::Command) -> u64 {
    crate::size_limit::bytes_of(command)
}

/// Returns the message for a node that a user has removed. `reason` can be empty.
pub fn removal_message(node: &str, reason: &str) -> Message {
    msg::detail(&node, &Message::user_reason_or(reason, msg::removed_by_user()))
}

/// Returns a message that quotes untrusted text.
pub fn quoting_message(text: &str) -> Message {
    msg::quote(&"cause", &text)
}

/// Returns a message that lists the numbers below `count`.
pub fn list_message(count: usize) -> Message {
    Message::list(0..count)
}

/// Checks only the virtual IP of a cluster file.
pub fn check_virtual_ip_is_free(state: &State, spec: &ClusterSpec) -> Result<(), crate::Refusal> {
    state.check_virtual_ip_is_free(spec)
}

/// Returns `change` and the changes that it causes for the peers of a virtual IP.
pub fn with_virtual_ip_peers(state: &mut State, change: Change) -> Vec<Change> {
    state.changes = vec![change];
    state.notify_virtual_ip_peers();
    std::mem::take(&mut state.changes)
}
