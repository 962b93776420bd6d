//! Translates simulated operations to Muster commands and their replies to model answers, and
//! builds the initial state.

use std::collections::BTreeMap;

use muster_state::command::{
    CreateCluster, CreateEnrolmentToken, CreateFleet, Enrol, EvaluatePreflight, GrantLock, RecordHello,
    RecordTokenMisuse, ReleaseLock, RevokeToken, UpdateCluster,
};
use muster_state::facts::{Facts, Preflight, Selector};
use muster_state::record::{Admission, ClusterSpec, Kubernetes, LockKind, Origin, Pool, Role, SealedSecret};
use muster_state::{
    Bytes, ClusterId, Command, CommandEnvelope, Digest, NodeId, NodeName, NodeTokens, Reason, Refusal, Reply, Request,
    Sealed, State, TokenId, version,
};

use super::objects::{Answer, Object, Op, Value};

/// Number of machines that compete for each token, and of nodes that compete for each lock.
pub const CONTENDERS: u32 = 3;

/// The number of objects of each kind.
#[derive(Clone, Copy, Debug)]
pub struct Counts {
    /// Number of locks.
    pub locks: u32,
    /// Number of registers.
    pub registers: u32,
    /// Number of counters.
    pub counters: u32,
}

/// Token lifetime, chosen to outlast any run despite clock steps.
const DAY_MS: u64 = 24 * 3600 * 1000;

/// Name of the cluster that all simulated enrolment tokens belong to.
const TOKENS_CLUSTER: &str = "tokens";

fn lock_cluster(number: u32) -> String {
    format!("lock-{number}")
}

fn register_cluster(number: u32) -> String {
    format!("register-{number}")
}

/// Returns a digest that is unique to the arguments.
fn digest(kind: &str, number: u32, part: u32) -> Digest {
    let mut bytes = [0; 32];
    bytes[..4].copy_from_slice(&number.to_be_bytes());
    bytes[4..8].copy_from_slice(&part.to_be_bytes());
    bytes.iter_mut().skip(8).zip(kind.bytes()).for_each(|(byte, of_kind)| *byte = of_kind);
    Digest(bytes)
}

fn machine_id(token: u32, machine: u32) -> NodeId {
    NodeId::from(format!("machine-{token}-{machine}"))
}

fn candidate_id(lock: u32, node: u32) -> NodeId {
    NodeId::from(format!("candidate-{lock}-{node}"))
}

/// Parses the numeric suffix of a node ID.
fn last_number(id: &NodeId) -> Option<u32> {
    id.as_str().rsplit('-').next()?.parse().ok()
}

fn token_id(number: u32) -> TokenId {
    TokenId(format!("token-{number}"))
}

fn dead_token_id(number: u32) -> TokenId {
    TokenId(format!("dead-{number}"))
}

/// Returns a command for a leader to propose, restricted to its Raft term. `mark` identifies the
/// command in the resulting event.
#[must_use]
pub fn fenced(mark: &str) -> CommandEnvelope {
    let command = mint(TokenId(mark.to_owned()), TOKENS_CLUSTER, "workers", None, digest("fenced", 0, 0)).into();
    CommandEnvelope { request: None, command }
}

/// Extracts the marker that identifies a leader's term-restricted proposal from an event message.
#[must_use]
pub fn fenced_mark(message: &str) -> Option<&str> {
    let mark = message.strip_prefix("enrolment token ")?.split(' ').next()?;
    mark.starts_with("fenced-").then_some(mark)
}

/// Returns the Muster command for an operation, or `None` for a read.
#[must_use]
pub fn command(object: Object, ask: Op, request: Option<Request>) -> Option<CommandEnvelope> {
    let command: Command = match (object, ask) {
        (Object::Token(number), Op::Mint) => {
            mint(token_id(number), TOKENS_CLUSTER, "workers", None, digest("token", number, 0)).into()
        }
        (Object::Token(number), Op::Redeem { machine }) => {
            let token = (token_id(number), digest("token", number, 0));
            enrol(machine_id(number, machine), digest("machine", number, machine), token).into()
        }
        (Object::Lock(number), Op::Grant { node }) => {
            let cluster = ClusterId(lock_cluster(number));
            GrantLock { cluster, kind: LockKind::Init, node: candidate_id(number, node) }.into()
        }
        (Object::Lock(number), Op::Free { node }) => {
            let (cluster, holder) = (ClusterId(lock_cluster(number)), candidate_id(number, node));
            ReleaseLock { cluster, kind: LockKind::Init, holder, reason: String::new() }.into()
        }
        (Object::Register(number), Op::Replace { seen, value }) => {
            let name = register_cluster(number);
            UpdateCluster::new(ClusterId(name.clone()), seen, spec(&name, value)).into()
        }
        (Object::Counter(number), Op::Add { serial }) => RecordTokenMisuse {
            token: dead_token_id(number),
            key_sha256: digest("dead", number, 0),
            key: digest("serial", serial, 0),
            from: "192.0.2.9".into(),
        }
        .into(),
        _ => return None,
    };
    Some(CommandEnvelope { request, command })
}

/// Converts a reply to a model answer. Returns `None` for a reply that no simulated operation
/// should receive.
#[must_use]
pub fn answer(reply: &Result<Reply, Refusal>) -> Option<Answer> {
    Some(match reply {
        Ok(Reply::UpdateCluster(revision)) => Answer::Revision(*revision),
        Ok(Reply::Enrol(enrolled)) => enrolled.admitted.then_some(Answer::Done)?,
        Ok(_) => Answer::Done,
        Err(Refusal::Exists { .. }) => Answer::Exists,
        Err(Refusal::TokenUnknown) => Answer::Missing,
        Err(Refusal::TokenSpent(_)) => Answer::Spent,
        Err(Refusal::LockHeld { holder, .. }) => Answer::Held(last_number(&NodeId::from(holder.clone()))?),
        Err(Refusal::FactsChanged { .. }) => Answer::NotHolder,
        Err(Refusal::Changed { now, .. }) => Answer::Changed(*now),
        Err(_) => return None,
    })
}

/// Returns the value of `object` in `state`.
#[must_use]
pub fn read_object(state: &State, object: Object) -> Value {
    match object {
        Object::Token(number) => match state.enrolment_tokens.get(&token_id(number)) {
            None => Value::NoToken,
            Some(token) => Value::Token(token.used_by.first().and_then(last_number)),
        },
        Object::Lock(number) => {
            let cluster = state.clusters.get(&ClusterId(lock_cluster(number)));
            let holder = cluster.and_then(|cluster| cluster.lock(LockKind::Init).holder);
            Value::Lock(holder.as_ref().and_then(last_number))
        }
        Object::Register(number) => {
            let cluster = state.clusters.get(&ClusterId(register_cluster(number)));
            let written = |version: &str| version.rsplit('.').next().and_then(|patch| patch.parse().ok());
            cluster.map_or(Value::Register(0, 0), |cluster| {
                Value::Register(cluster.revision, written(&cluster.spec.kubernetes.version).unwrap_or(u32::MAX))
            })
        }
        Object::Counter(number) => {
            let token = state.enrolment_tokens.get(&dead_token_id(number));
            Value::Counter(token.map_or(0, |token| token.misuses.into()))
        }
    }
}

/// Checks whether `state` reflects an operation. Returns `true` for operations that leave no
/// lasting trace.
#[must_use]
pub fn shows(state: &State, object: Object, ask: Op) -> bool {
    match (object, ask) {
        (Object::Token(_), Op::Mint) => read_object(state, object) != Value::NoToken,
        (Object::Token(_), Op::Redeem { machine }) => read_object(state, object) == Value::Token(Some(machine)),
        (Object::Counter(_), Op::Add { serial }) => additions(state, serial) > 0,
        _ => true,
    }
}

/// Returns how many times the counter increment with `serial` was applied.
#[must_use]
pub fn additions(state: &State, serial: u32) -> usize {
    let key = digest("serial", serial, 0).to_string();
    state
        .events
        .iter()
        .filter(|event| event.reason == Reason::TokenMisused && event.message.to_string().contains(&key))
        .count()
}

/// Returns the commands that create the initial objects, in order.
#[must_use]
pub fn setup(counts: Counts) -> Vec<Command> {
    let found = CreateFleet {
        id: "fleet".into(),
        version: version::newest(),
        root: Bytes(vec![1]),
        intermediates: BTreeMap::new(),
        keys: BTreeMap::new(),
        wrapped: BTreeMap::new(),
    };
    let registers = (0..counts.registers).map(|number| cluster(&register_cluster(number)));
    let locks = (0..counts.locks).flat_map(lock);
    let counters = (0..counts.counters).flat_map(|number| {
        let token = mint(dead_token_id(number), TOKENS_CLUSTER, "workers", None, digest("dead", number, 0));
        [token.into(), RevokeToken { id: dead_token_id(number) }.into()]
    });
    let first: [Command; 2] = [found.into(), cluster(TOKENS_CLUSTER)];
    first.into_iter().chain(registers).chain(locks).chain(counters).collect()
}

/// Returns the commands that create an uninitialized cluster and the nodes that compete to be its
/// first control plane.
fn lock(number: u32) -> Vec<Command> {
    let name = lock_cluster(number);
    let mut commands = vec![cluster(&name)];
    for node in 0..CONTENDERS {
        let (id, token) = (candidate_id(number, node), TokenId(format!("bound-{number}-{node}")));
        let hash = digest("bound", number, node);
        let node_name = NodeName::parse(&format!("cp{node}")).ok();
        commands.push(mint(token.clone(), &name, "control", node_name, hash).into());
        commands.push(enrol(id.clone(), digest("candidate", number, node), (token, hash)).into());
        let hello = RecordHello {
            node: id.clone(),
            boot_id: "boot".into(),
            agent_version: "0.1.0".into(),
            facts: facts(&id),
            preflight: Preflight::default(),
            simulated: true,
            job_kinds: muster_state::record::JobKinds::EVERY,
            stream: None,
            key: None,
            instance: 0,
            was_taken_over: false,
        };
        commands.push(hello.into());
        commands.push(EvaluatePreflight { node: id, revision: 1, problem: String::new() }.into());
    }
    commands
}

fn facts(id: &NodeId) -> Facts {
    Facts { uuid: format!("uuid-{id}"), serial: format!("serial-{id}"), ..Facts::default() }
}

fn enrol(candidate: NodeId, key: Digest, token: (TokenId, Digest)) -> Enrol {
    let facts = facts(&candidate);
    let (csr, sealing_key) = (Bytes(vec![1]), Bytes(vec![2]));
    Enrol { candidate, token: Some(token), key, csr, sealing_key, facts, from: "192.0.2.7".into(), device_key: None }
}

fn mint(
    id: TokenId,
    cluster: &str,
    pool: &str,
    node_name: Option<NodeName>,
    key_sha256: Digest,
) -> CreateEnrolmentToken {
    let (cluster, pool, selector) = (cluster.into(), pool.into(), Selector::default());
    CreateEnrolmentToken { id, key_sha256, cluster, pool, node_name, selector, ttl_ms: DAY_MS, uses: 1 }
}

fn cluster(name: &str) -> Command {
    let secret = SealedSecret { revision: 1, sealed: Sealed { epoch: 1, format: 1, bytes: Bytes(vec![1]) } };
    CreateCluster {
        id: name.into(),
        spec: spec(name, 0),
        tokens: NodeTokens::default(),
        origin: Origin::Created,
        certificates: Vec::new(),
        service_account_public: String::new(),
        keys: BTreeMap::new(),
        certificate_key: secret.clone(),
        file_hash_key: secret,
        first_token: None,
        first_token_ttl_ms: 0,
        credentials: None,
        workers_only: String::new(),
        lacks_endpoint: false,
    }
    .into()
}

fn spec(name: &str, value: u32) -> ClusterSpec {
    let pool = |name, role, admission| Pool { count: 3, admission: Some(admission), ..Pool::new(name, role) };
    let (version, endpoint) = (format!("v1.36.{value}"), format!("{name}.example:6443"));
    ClusterSpec {
        name: name.into(),
        kubernetes: Kubernetes { version, endpoint, ..Kubernetes::default() },
        pools: vec![
            pool("control", Role::ControlPlane, Admission::Bound),
            pool("workers", Role::Worker, Admission::Token),
        ],
        ..ClusterSpec::default()
    }
}

#[cfg(test)]
mod tests;
