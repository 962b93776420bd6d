//! Property tests with random command histories: equal histories produce identical snapshots, and
//! no invariant is violated. `world/invariants.rs` checks the invariants after every command.

use muster_state::{
    Bytes, ClusterId, Command, CommandEnvelope, Digest, NodeId, Stamp, State, TokenId,
    command::{
        ApproveNode, ApproveServer, DenyNode, EndEpoch, EvaluatePreflight, GrantLock, Instruct, IssueCertificate,
        IssueServerCertificate, JobOutcome, LockNode, MintBootstrapToken, PromoteServer, RecordHello,
        RecordTokenMisuse, Release, ReleaseLock, RemoveNode, RemoveServer, RenewEnrolmentToken, RenewIdentity,
        ReplaceCertificateKey, ReplaceDataKeyCopies, Request, RetryNode, RevokeToken, Sweep, UnlockNode, UpdateCluster,
    },
    record::{Admission, Certificate, JobKind, JobState, LockKind, Node, Purpose, Role, ServerStatus},
};
use proptest::{collection::vec, prelude::*, test_runner::Config};

use crate::world::driver::done;
use crate::world::{self, DAY_MS, HOUR_MS, World, driver, invariants};

/// A random input: a command selector, 3 numbers that select its arguments, a time step and an
/// optional request ID.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Choice {
    pub(crate) what: u8,
    pub(crate) picks: [u8; 3],
    pub(crate) skip_ms: i64,
    pub(crate) request: Option<u8>,
}

fn choice() -> impl Strategy<Value = Choice> {
    let skip_ms = prop_oneof![
        8 => 0..5_000_i64,
        2 => -DAY_MS.cast_signed()..0,
        1 => 0..HOUR_MS.cast_signed(),
        1 => 0..(40 * DAY_MS).cast_signed(),
    ];
    let request = prop_oneof![9 => Just(None), 1 => (0..4_u8).prop_map(Some)];
    (any::<u8>(), any::<[u8; 3]>(), skip_ms, request).prop_map(|(what, picks, skip_ms, request)| Choice {
        what,
        picks,
        skip_ms,
        request,
    })
}

fn choices(most: usize) -> impl Strategy<Value = Vec<Choice>> {
    vec(choice(), 1..most)
}

pub(crate) fn pick<T>(from: impl IntoIterator<Item = T>, by: u8) -> Option<T> {
    let mut all: Vec<T> = from.into_iter().collect();
    if all.is_empty() { None } else { Some(all.swap_remove(usize::from(by) % all.len())) }
}

pub(crate) fn node(state: &State, by: u8) -> NodeId {
    pick(state.nodes.keys().cloned(), by).unwrap_or_else(|| "nobody".into())
}

fn cluster(state: &State, by: u8) -> ClusterId {
    pick(state.clusters.keys().cloned(), by).unwrap_or_else(|| "nowhere".into())
}

/// Builds the command that `choice` selects in `state`.
fn envelope(state: &State, choice: Choice) -> CommandEnvelope {
    let command = command(state, choice.what % 58, choice.picks);
    let request = choice.request.map(|id| Request {
        caller: format!("spiffe://fleet/user/{}", id % 2),
        id: format!("request-{id}"),
        digest: world::digest(choice.picks[2] % 2),
        scope: muster_state::record::UserScope::Fleet,
    });
    CommandEnvelope { request, command }
}

pub(crate) fn command(state: &State, what: u8, picks: [u8; 3]) -> Command {
    match what {
        // Half of all choices make normal progress; otherwise no history would get far.
        0..24 | 54.. => pick(driver::next(state), picks[0]).unwrap_or_else(|| Sweep {}.into()),
        24..32 => machine_command(state, what, picks),
        32..40 => user_command(state, what, picks),
        40..48 => controller_command(state, what, picks),
        48..54 => server_command(state, what, picks),
    }
}

/// Returns a random server management command, as sent by a server, a user or the leader.
fn server_command(state: &State, what: u8, [a, b, c]: [u8; 3]) -> Command {
    let server = pick(state.servers.keys().copied(), a).unwrap_or(1);
    let known = state.servers.get(&server);
    let key = known.map_or(world::digest(b), |server| server.key);
    match what {
        48 | 49 if c % 4 == 0 => world::server_token(&format!("s{}", state.last_event)).into(),
        48 | 49 => {
            let token = pick(state.server_tokens.keys().map(ToString::to_string), b);
            let mut request = world::request_server(2 + a % 12, token.as_deref());
            request.sealing_key.0[0] ^= u8::from(c % 16 == 1);
            request.address = format!("10.0.1.{}:9446", c % 4);
            request.into()
        }
        50 => match c % 3 {
            0 => ApproveServer { server, fingerprint: if b % 8 == 0 { world::digest(b) } else { key } }.into(),
            1 => PromoteServer { server }.into(),
            _ => {
                let not_after_ms = state.now_ms + u64::from(b) * HOUR_MS;
                let certificate = Certificate { chain: vec![Bytes(vec![c])], not_after_ms };
                IssueServerCertificate { server, key, certificate }.into()
            }
        },
        51 => {
            let mut record = world::record_server(u8::try_from(server % 200).unwrap_or(1));
            record.generation = known.map_or(1, |server| server.generation) + u64::from(c % 3);
            record.generation = record.generation.saturating_sub(u64::from(c % 8 == 7));
            record.sealing_key.0[0] ^= u8::from(c % 16 == 5);
            record.key = if c % 16 == 6 { world::digest(b) } else { record.key };
            record.into()
        }
        52 if c % 2 == 0 => RemoveServer { server, force: b % 2 == 0, reason: String::new() }.into(),
        52 => {
            let mut epoch = world::servers::next_epoch(state);
            if b % 4 == 0 {
                epoch.keys.insert(server, Bytes(vec![2]));
            }
            epoch.into()
        }
        _ => match c % 6 {
            0 | 1 => world::servers::compare(server, u64::from(b % 16), c % 4).into(),
            2 => world::servers::reseal(state, b).into(),
            3 => EndEpoch {
                epoch: state.fleet.as_ref().map_or(1, |fleet| fleet.epoch).saturating_sub(1 + u32::from(b % 2)),
            }
            .into(),
            4 => {
                let keys = world::servers::hand_over(state, server).keys;
                ReplaceDataKeyCopies { server, keys }.into()
            }
            _ => world::servers::hand_over(state, server).into(),
        },
    }
}

fn machine_command(state: &State, what: u8, [a, b, c]: [u8; 3]) -> Command {
    let id = node(state, a);
    let known = state.nodes.get(&id);
    let key = known.map_or(world::digest(b), |node| node.identity.key);
    match what {
        24..27 => {
            let token = pick(state.enrolment_tokens.keys(), b)
                .map(|token| (token.clone(), world::token_proof(token.as_str()).1));
            let mut enrol = world::enrol(a % 12, token.filter(|_| c % 4 != 0));
            // Each request gets a new ID, except for an occasional duplicate.
            if c % 16 != 2 {
                enrol.candidate = format!("{}-{}", enrol.candidate, state.last_event).as_str().into();
            }
            // Occasionally reuse the hardware or ID with a different key.
            enrol.key = world::digest(a % 12 + 12 * u8::from(c % 8 == 1));
            enrol.facts.hostname = format!("host-{}", c % 2);
            enrol.into()
        }
        27 => {
            let shown = (c % 3 != 0).then(|| pick(keys(state), b).unwrap_or(key));
            RecordHello { key: shown, ..world::hello(&id, world::facts(c % 12)) }.into()
        }
        28 => world::confirmation(state, &id, pick(keys(state), b).unwrap_or(key)).into(),
        29 => {
            let generation = known.map_or(1, |node| node.identity.generation) + u64::from(c % 8 == 0);
            let new_key = if c % 4 == 1 { pick(keys(state), b).unwrap_or(key) } else { world::digest(100 + b % 20) };
            let (csr, sealing_key) = (Bytes(vec![b]), Bytes(new_key.0.to_vec()));
            RenewIdentity { node: id, key, generation, new_key, csr, sealing_key, device_key: None }.into()
        }
        30 => RecordTokenMisuse {
            token: pick(state.enrolment_tokens.keys().chain(state.server_tokens.keys()).cloned(), b)
                .unwrap_or_else(|| "none".into()),
            key_sha256: pick(state.enrolment_tokens.values().map(|token| token.key_sha256), b).unwrap_or(key),
            key,
            from: "192.0.2.9".into(),
        }
        .into(),
        _ => reported(known, b, c).unwrap_or_else(|| Sweep {}.into()),
    }
}

/// Returns a random report on any of the node's steps, for the current or previous attempt.
fn reported(node: Option<&Node>, b: u8, c: u8) -> Option<Command> {
    let node = node?;
    let step = pick(&node.steps, b).map(|step| step.kind).or(Some(JobKind::JoinEtcd))?;
    let outcome = match c % 6 {
        0 => JobOutcome::Running { phase: "etcd-join".into(), observation: None },
        1 | 2 => driver::failure("ApiServerUnreachable", c % 6 == 1),
        3 => done(None),
        4 => done(Some(vec![driver::member("other", true)])),
        _ => driver::failure("PinMismatch", true),
    };
    let mut report = driver::report(node, step, outcome);
    report.attempt = report.attempt.saturating_sub(u32::from(c % 16 == 7));
    Some(report.into())
}

fn keys(state: &State) -> impl Iterator<Item = Digest> {
    state.nodes.values().flat_map(|node| {
        let identity = &node.identity;
        let next = identity.next.as_ref().map(|next| next.key);
        [identity.key].into_iter().chain(next).chain(identity.previous.iter().copied())
    })
}

fn user_command(state: &State, what: u8, [a, b, c]: [u8; 3]) -> Command {
    let id = node(state, a);
    let pools = ["control", "workers", "queue"];
    match what {
        32 => {
            let names = ["cp1", "cp2", "cp3", "w-listed", "w2"];
            let name = (c % 3 != 0).then(|| names[usize::from(b) % names.len()]);
            let uses = if name.is_some() { 1 } else { u32::from(c % 3) };
            let cluster = cluster(state, a);
            world::token(&format!("t{}", state.last_event), cluster.as_str(), pools[usize::from(b) % 3], name, uses)
                .into()
        }
        33 | 34 => {
            let seen = state.nodes.get(&id);
            ApproveNode {
                node: id,
                key: seen.map_or(world::digest(a), |node| node.identity.key),
                facts_revision: seen.map_or(1, |node| node.facts_revision) + u64::from(c % 8 == 0),
                cluster: (b % 2 == 0).then(|| cluster(state, b)),
                pool: Some(pools[usize::from(c) % 3].into()),
                name: (b % 5 == 0).then(|| world::name("cp1")),
                replace: c % 2 == 0,
                alongside: false,
                force: false,
                workers_only: false,
                ignores_other_clusters: false,
            }
            .into()
        }
        35 => match c % 4 {
            0 => DenyNode { node: id, reason: String::new() }.into(),
            1 => LockNode { node: id, reason: "looked at".into() }.into(),
            2 => UnlockNode { node: id }.into(),
            _ => RetryNode { node: id, automatic: b % 2 == 0 }.into(),
        },
        36 if c % 2 == 0 => {
            let powered_off = (b % 4 != 0).then(|| id.clone()).into_iter().collect();
            muster_state::command::StartRemoval { nodes: [id].into(), powered_off, ..Default::default() }.into()
        }
        36 => RemoveNode { node: id, reason: String::new(), force: true }.into(),
        37 => {
            let all = state.enrolment_tokens.keys().chain(state.bootstrap_tokens.keys());
            let all = all.chain(state.server_tokens.keys());
            let token: TokenId = pick(all.cloned(), b).unwrap_or_else(|| "none".into());
            if c % 2 == 0 {
                RevokeToken { id: token }.into()
            } else {
                RenewEnrolmentToken { id: token, ttl_ms: DAY_MS }.into()
            }
        }
        38 if state.clusters.len() < 3 => world::create(&format!("c{}", state.clusters.len() + 1)).into(),
        _ => {
            let id = cluster(state, a);
            let mut spec = state.clusters.get(&id).map_or_else(|| world::spec("x"), |cluster| cluster.spec.clone());
            spec.kubernetes.version = format!("v1.36.{}", b % 3);
            if let Some(pool) = spec.pools.get_mut(2) {
                pool.admission = Some(if c % 2 == 0 { Admission::Approve } else { Admission::Token });
                pool.role = if c % 16 == 15 { Role::ControlPlane } else { Role::Worker };
            }
            let revision = state.clusters.get(&id).map_or(1, |cluster| cluster.revision) - u64::from(c % 8 == 7);
            UpdateCluster::new(id, revision, spec).into()
        }
    }
}

fn controller_command(state: &State, what: u8, [a, b, c]: [u8; 3]) -> Command {
    let id = node(state, a);
    let cluster = cluster(state, b);
    let known = state.nodes.get(&id);
    let kind = if c % 2 == 0 { LockKind::Init } else { LockKind::EtcdJoin };
    match what {
        40 => GrantLock { cluster, kind, node: id }.into(),
        41 => {
            let steps = match c % 3 {
                0 => vec![JobKind::Init, JobKind::WaitReady],
                1 => vec![JobKind::JoinWhole, JobKind::WaitReady],
                _ => vec![JobKind::JoinWorker, JobKind::WaitReady],
            };
            Instruct { node: id, steps, token: pick(state.bootstrap_tokens.keys().cloned(), b), certify_kubelet: false }
                .into()
        }
        42 => {
            let purpose = if c % 4 == 0 { Purpose::JoinCommand(Role::Worker) } else { Purpose::Node(id) };
            let token = TokenId(format!("m{}", state.last_event));
            MintBootstrapToken { id: token, cluster, purpose, secret: world::secret(b), ttl_ms: HOUR_MS }.into()
        }
        43 | 44 => crate::jobs::random(state, (cluster, id), what == 43, [a, b, c]),
        45 => {
            let step = known.and_then(|node| pick(&node.steps, b)).map_or("job-1", |step| step.kind.step_id());
            let (attempt, key) = known.map_or((0, world::digest(a)), |node| (node.attempt, node.identity.key));
            Release { node: id, attempt, job: step.into(), key, caller: "spiffe://fleet/server/1".into() }.into()
        }
        46 => match c % 4 {
            3 => world::random_import_command(state, cluster, b),
            0 => ReplaceCertificateKey { cluster, certificate_key: world::secret(c) }.into(),
            1 => EvaluatePreflight {
                node: id,
                revision: known.map_or(1, |n| n.preflight_revision),
                problem: "skew".into(),
            }
            .into(),
            _ => {
                let holder = state.clusters.get(&cluster).and_then(|record| record.lock(kind).holder);
                ReleaseLock { cluster, kind, holder: holder.unwrap_or(id), reason: String::new() }.into()
            }
        },
        _ => {
            let certificate =
                Certificate { chain: vec![Bytes(vec![c])], not_after_ms: state.now_ms + u64::from(c) * HOUR_MS };
            IssueCertificate { node: id, key: pick(keys(state), b).unwrap_or(world::digest(a)), certificate }.into()
        }
    }
}

/// Applies the choices to `world`, checking invariants, and returns the resulting history.
pub(crate) fn play(world: &mut World, choices: &[Choice]) -> Vec<(Stamp, CommandEnvelope)> {
    let mut history = Vec::new();
    for choice in choices {
        world.now_ms = world.state.now_ms.saturating_add_signed(choice.skip_ms);
        let (stamp, command) = (Stamp { now_ms: world.now_ms }, envelope(&world.state, *choice));
        history.push((stamp, command.clone()));
        world.command(command);
    }
    history
}

fn bytes(state: &State) -> Vec<u8> {
    state.to_snapshot().expect("a state has a snapshot")
}

#[expect(clippy::disallowed_methods, reason = "longer runs at night")]
pub(crate) fn config(cases: u32) -> Config {
    let cases = std::env::var("PROPTEST_CASES").ok().and_then(|text| text.parse().ok()).unwrap_or(cases);
    Config { cases, failure_persistence: None, ..Config::default() }
}

proptest! {
    #![proptest_config(config(48))]

    #[test]
    #[ignore = "e2e: slow"]
    fn replay_is_deterministic_across_snapshot_and_restore(
        choices in choices(160),
        at in any::<prop::sample::Index>(),
    ) {
        let mut world = World::busy();
        let mut again = world.state.clone();
        let history = play(&mut world, &choices);
        let at = at.index(history.len());
        for (number, (stamp, command)) in history.into_iter().enumerate() {
            if number == at {
                let kept = bytes(&again);
                let restored = State::from_snapshot(&kept).expect("a snapshot is read");
                // Derived fields, which are not stored, must be rebuilt identically.
                prop_assert_eq!(&restored, &again);
                again = restored;
                prop_assert_eq!(&bytes(&again), &kept);
            }
            again.apply(stamp, command);
        }
        prop_assert_eq!(bytes(&world.state), bytes(&again));
    }

    #[test]
    #[ignore = "e2e: slow"]
    fn every_eligible_node_eventually_joins_after_any_sequence_of_commands(choices in choices(120)) {
        let mut world = World::busy();
        play(&mut world, &choices);
        world.now_ms = world.state.now_ms + HOUR_MS;
        world.settle();
        for cluster in world.state.clusters.values() {
            let helped = driver::has_api(&world.state, &cluster.id);
            for node in world.state.nodes_of(&cluster.id) {
                let control_plane = node.placement().is_some_and(|place| place.role == Role::ControlPlane);
                let begun = !node.steps.is_empty();
                let can_go_on = if cluster.initialised { helped || begun } else { control_plane };
                prop_assert!(!can_go_on || node.has_joined(), "{} is stuck in {}: {}", node.id, node.phase, node.message);
                prop_assert!(node.steps.iter().all(|step| !can_go_on || step.state == JobState::Done));
            }
        }
        // The leader's server management work has also finished.
        prop_assert!(!world.state.is_epoch_due());
        for server in world.state.servers_with_approval_status(ServerStatus::Voter) {
            prop_assert!(world.state.holds_data_keys(server.id), "server {} is a voter but has no data keys", server.id);
        }
        invariants::check(&world.state);
    }
}
