//! A small test fleet. Every command is applied as if from the Raft log and then checked: a
//! rejected command must have no effect, and all invariants must hold.

pub(crate) mod driver;
pub(crate) mod invariants;
pub(crate) mod servers;

use std::collections::BTreeMap;

use muster_state::{
    Applied, Bytes, ClusterId, Command, CommandEnvelope, Digest, Message, NodeId, NodeName, NodeTokens, Refusal,
    Sealed, Stamp, State, TokenId, TypedCommand,
    command::{
        ApproveNode, CreateCluster, CreateEnrolmentToken, CreateFleet, DeleteCluster, Enrol, Enrolled, RecordHello,
        SetCredentials,
    },
    facts::{Facts, Preflight, Selector},
    record::{
        Admission, CaCertificate, Cluster, ClusterInfo, ClusterSpec, Credentials, CsrApproval, JobKind, JobKinds,
        Kubernetes, NamedNode, Origin, Pool, Role, SealedSecret,
    },
    version,
};

pub(crate) use servers::{record_server, request_server, server_token};

/// 2026-11-22T00:00:00Z.
pub(crate) const START_MS: u64 = 1_795_305_600_000;
pub(crate) const HOUR_MS: u64 = 3_600_000;
pub(crate) const DAY_MS: u64 = 24 * HOUR_MS;

pub(crate) struct World {
    pub(crate) state: State,
    pub(crate) now_ms: u64,
}

impl World {
    /// Creates a fleet with cluster `c1` and its pools `control` (bound), `workers` (token) and
    /// `queue` (approve).
    pub(crate) fn new() -> Self {
        let mut world = Self { state: State::default(), now_ms: START_MS };
        world.done(found());
        world.done(create("c1"));
        world
    }

    /// Like `new`, but Muster approves CSRs.
    pub(crate) fn with_approval() -> Self {
        Self::approving(CsrApproval::Muster)
    }

    /// Like `new`, but with the given CSR approval mode.
    pub(crate) fn approving(csr_approval: CsrApproval) -> Self {
        let mut world = Self { state: State::default(), now_ms: START_MS };
        world.done(found());
        world.done(CreateCluster { spec: approved_by(spec("c1"), csr_approval), ..create("c1") });
        world
    }

    /// Like `new`, but with 6 enrolled machines: 3 control planes, 2 workers and 1 pending machine.
    pub(crate) fn busy() -> Self {
        let mut world = Self::new();
        for (machine, name) in [(1, "cp1"), (2, "cp2"), (3, "cp3")] {
            world.control_plane(machine, name);
        }
        let token = world.token("t-workers", "workers", None, 4);
        for machine in [4, 5] {
            world.enrol(machine, Some(token.clone())).expect("admitted");
        }
        world.pending(6);
        world
    }

    /// Applies a command and returns its reply and changes.
    pub(crate) fn command(&mut self, envelope: CommandEnvelope) -> Applied {
        invariants::apply_checked(&mut self.state, Stamp { now_ms: self.now_ms }, envelope)
    }

    /// Applies a command and returns its typed reply.
    pub(crate) fn apply<V: TypedCommand>(&mut self, command: V) -> Result<V::Reply, Refusal> {
        let reply = self.command(CommandEnvelope { request: None, command: command.into() }).reply?;
        Ok(V::reply(reply).expect("a command is answered with its own reply"))
    }

    /// Applies a command that must succeed.
    #[track_caller]
    pub(crate) fn done<V: TypedCommand>(&mut self, command: V) -> V::Reply {
        self.apply(command).expect("the command is carried out")
    }

    /// Applies the moves that the leader plans for `c1`. The state machine must accept them all.
    #[track_caller]
    pub(crate) fn advance_maintenance(&mut self) {
        for command in driver::planned_moves(&self.state, &"c1".into(), self.now_ms) {
            if let Err(refusal) = self.apply(command.clone()) {
                panic!("{command:?} was planned, but refused: {refusal}");
            }
        }
    }

    /// Creates an enrolment token for a pool of `c1`, or for one of its nodes.
    pub(crate) fn token(&mut self, id: &str, pool: &str, name: Option<&str>, uses: u32) -> (TokenId, Digest) {
        self.done(token(id, "c1", pool, name, uses));
        token_proof(id)
    }

    /// Enrols the machine with that number.
    pub(crate) fn enrol(&mut self, machine: u8, token: Option<(TokenId, Digest)>) -> Result<Enrolled, Refusal> {
        self.apply(enrol(machine, token))
    }

    /// Enrols a control plane named `name` with its own token.
    pub(crate) fn control_plane(&mut self, machine: u8, name: &str) -> NodeId {
        let token = self.token(&format!("t-{name}"), "control", Some(name), 1);
        let enrolled = self.enrol(machine, Some(token)).expect("admitted");
        assert!(enrolled.admitted);
        enrolled.node
    }

    /// Enrols a worker with a pool token.
    pub(crate) fn worker(&mut self, machine: u8) -> NodeId {
        let token = self.token(&format!("t-{machine}"), "workers", None, 1);
        let enrolled = self.enrol(machine, Some(token)).expect("admitted");
        assert!(enrolled.admitted);
        enrolled.node
    }

    /// Enrols a machine without a token, so that it awaits approval.
    pub(crate) fn pending(&mut self, machine: u8) -> NodeId {
        let enrolled = self.enrol(machine, None).expect("queued");
        assert!(!enrolled.admitted);
        enrolled.node
    }

    /// Returns the hello with which a node's agent presents `key`.
    pub(crate) fn confirmation(&self, node: &NodeId, key: Digest) -> RecordHello {
        confirmation(&self.state, node, key)
    }

    /// Returns an approval of the machine's current key and facts, with the suggested placement.
    pub(crate) fn approval(&self, node: &NodeId) -> ApproveNode {
        let seen = self.node(node);
        ApproveNode {
            node: node.clone(),
            key: seen.identity.key,
            facts_revision: seen.facts_revision,
            cluster: None,
            pool: None,
            name: None,
            replace: false,
            alongside: false,
            force: false,
            workers_only: false,
            ignores_other_clusters: false,
        }
    }
}

/// Returns the ID of the cluster that every world has.
pub(crate) fn c1() -> ClusterId {
    "c1".into()
}

/// Returns the record of cluster `c1`.
pub(crate) fn cluster(world: &World) -> &Cluster {
    &world.state.clusters[&c1()]
}

/// Counts the events with this reason.
pub(crate) fn events(world: &World, reason: &str) -> usize {
    world.state.events.iter().filter(|event| event.reason.name() == reason).count()
}

pub(crate) fn has_event(world: &World, reason: &str) -> bool {
    events(world, reason) > 0
}

/// Adds a control plane and a joining worker. Returns the world, the worker's ID and its bootstrap token.
pub(crate) fn with_joining_worker(mut world: World) -> (World, NodeId, TokenId) {
    let first = world.control_plane(1, "cp1");
    world.advance_to(&first, JobKind::WaitReady);
    let id = world.worker(2);
    world.advance_to(&id, JobKind::JoinWorker);
    let token = world.node(&id).bootstrap_token.clone().unwrap();
    (world, id, token)
}

pub(crate) fn digest(number: u8) -> Digest {
    Digest([number; 32])
}

/// Returns the message with this code and these arguments.
pub(crate) fn coded(code: &'static str, arguments: &[&str]) -> Message {
    Message::Coded(code.into(), arguments.iter().map(|text| Message::from(*text)).collect())
}

pub(crate) fn name(text: &str) -> NodeName {
    NodeName::parse(text).expect("a node name")
}

pub(crate) fn secret(number: u8) -> SealedSecret {
    SealedSecret { revision: 1, sealed: Sealed { epoch: 1, format: 1, bytes: Bytes(vec![number; 4]) } }
}

/// Returns the token proof that a machine presents: the ID and a fake hash derived from it.
pub(crate) fn token_proof(id: &str) -> (TokenId, Digest) {
    let sum = id.bytes().fold(7_u8, |sum, byte| sum.wrapping_mul(31).wrapping_add(byte));
    (id.into(), digest(sum))
}

pub(crate) fn found() -> CreateFleet {
    CreateFleet {
        id: "fleet".into(),
        version: version::newest(),
        root: Bytes(vec![1]),
        intermediates: BTreeMap::from([("node".into(), Bytes(vec![2]))]),
        keys: BTreeMap::from([("root".into(), secret(3))]),
        wrapped: BTreeMap::from([(1, Bytes(vec![4]))]),
    }
}

pub(crate) fn pool(name: &str, role: Role, admission: Admission) -> Pool {
    Pool { admission: Some(admission), count: 3, ..Pool::new(name, role) }
}

pub(crate) fn spec(cluster: &str) -> ClusterSpec {
    let mut workers = pool("workers", Role::Worker, Admission::Token);
    let selector = Selector { serial: "rack-7".into(), ..Selector::default() };
    workers.nodes.push(NamedNode { selector, ..NamedNode::new(name("w-listed")) });
    let (version, endpoint) = ("v1.36.2".into(), format!("{cluster}.example:6443"));
    let mut spec = ClusterSpec {
        name: cluster.into(),
        kubernetes: Kubernetes { version, endpoint, ..Kubernetes::default() },
        pools: vec![
            pool("control", Role::ControlPlane, Admission::Bound),
            workers,
            pool("queue", Role::Worker, Admission::Approve),
        ],
        ..ClusterSpec::default()
    };
    spec.kubernetes.csr_approval = Some(CsrApproval::Auto);
    spec.complete();
    spec
}

/// Sets the spec's CSR approval mode.
pub(crate) fn approved_by(mut spec: ClusterSpec, csr_approval: CsrApproval) -> ClusterSpec {
    spec.kubernetes.csr_approval = Some(csr_approval);
    spec
}

/// Restricts `cluster-info` to authenticated clients.
pub(crate) fn closed(mut spec: ClusterSpec) -> ClusterSpec {
    spec.kubernetes.cluster_info = Some(ClusterInfo::Closed);
    spec
}

pub(crate) fn create(cluster: &str) -> CreateCluster {
    let certificate = CaCertificate {
        name: "ca.crt".into(),
        pem: "-----BEGIN CERTIFICATE-----".into(),
        pins: vec!["sha256:00".into()],
        not_after_ms: START_MS + 3650 * DAY_MS,
    };
    CreateCluster {
        id: cluster.into(),
        spec: spec(cluster),
        tokens: NodeTokens::default(),
        origin: Origin::Created,
        certificates: vec![certificate],
        service_account_public: "-----BEGIN PUBLIC KEY-----".into(),
        keys: BTreeMap::from([("ca.key".into(), secret(5)), ("etcd/ca.key".into(), secret(10))]),
        certificate_key: secret(6),
        file_hash_key: secret(12),
        first_token: Some((TokenId(format!("first-{cluster}")), secret(7))),
        first_token_ttl_ms: DAY_MS,
        credentials: None,
        workers_only: String::new(),
        lacks_endpoint: false,
    }
}

/// Returns the command that imports an existing cluster with only a kubeconfig.
pub(crate) fn import_cluster(cluster: &str) -> CreateCluster {
    let spec = approved_by(spec(cluster), CsrApproval::Muster);
    let pools = spec.pools.iter().filter(|pool| pool.role == Role::Worker).cloned().collect();
    CreateCluster {
        spec: ClusterSpec { pools, ..spec },
        origin: Origin::Imported,
        keys: BTreeMap::new(),
        first_token: None,
        credentials: Some(credentials(1)),
        ..create(cluster)
    }
}

/// Returns a command, selected by `by`, that imports a cluster, deletes one, or replaces its
/// credentials (possibly with a stale revision).
pub(crate) fn random_import_command(state: &State, cluster: ClusterId, by: u8) -> Command {
    if by % 8 == 6 {
        return DeleteCluster { id: cluster, force: by % 16 == 6, reason: String::new() }.into();
    }
    if by % 8 == 7 {
        return import_cluster("c7").into();
    }
    let now = state.clusters.get(&cluster).and_then(|cluster| cluster.credentials.as_ref());
    let revision = now.map_or(0, |now| now.secret.revision) + u64::from(!by.is_multiple_of(4));
    SetCredentials { cluster, credentials: credentials(revision) }.into()
}

pub(crate) fn credentials(revision: u64) -> Credentials {
    Credentials {
        is_superseded: false,
        secret: SealedSecret { revision, ..secret(8) },
        server: "192.0.2.10:6443".into(),
        user: "kubernetes-admin".into(),
        not_after_ms: Some(START_MS + 365 * DAY_MS),
    }
}

pub(crate) fn token(id: &str, cluster: &str, pool: &str, node: Option<&str>, uses: u32) -> CreateEnrolmentToken {
    CreateEnrolmentToken {
        id: id.into(),
        key_sha256: token_proof(id).1,
        cluster: ClusterId::from(cluster),
        pool: pool.into(),
        node_name: node.map(name),
        selector: Selector::default(),
        ttl_ms: DAY_MS,
        uses,
    }
}

pub(crate) fn facts(machine: u8) -> Facts {
    Facts {
        uuid: format!("uuid-{machine}"),
        serial: format!("serial-{machine}"),
        product: "box".into(),
        macs: vec![format!("02:00:00:00:00:{machine:02x}")],
        hostname: format!("host-{machine}"),
        ..Facts::default()
    }
}

pub(crate) fn enrol(machine: u8, token: Option<(TokenId, Digest)>) -> Enrol {
    Enrol {
        candidate: NodeId::from(format!("{machine:02x}node")),
        token,
        key: digest(machine),
        csr: Bytes(vec![machine]),
        sealing_key: Bytes(vec![machine, machine]),
        facts: facts(machine),
        from: "192.0.2.7".into(),
        device_key: None,
    }
}

pub(crate) fn confirmation(state: &State, node: &NodeId, key: Digest) -> RecordHello {
    let facts = state.nodes.get(node).map(|node| node.facts.clone()).unwrap_or_default();
    RecordHello { key: Some(key), ..hello(node, facts) }
}

pub(crate) fn hello(node: &NodeId, facts: Facts) -> RecordHello {
    RecordHello {
        node: node.clone(),
        boot_id: "boot-1".into(),
        agent_version: "0.1.0".into(),
        facts,
        preflight: Preflight { kubeadm_version: "v1.36.2".into(), ..Preflight::default() },
        stream: None,
        simulated: true,
        job_kinds: JobKinds::EVERY,
        key: None,
        instance: 0,
        was_taken_over: false,
    }
}
