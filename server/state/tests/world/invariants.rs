//! Invariants that are checked after every command.

mod etcd;
mod removal;
mod servers;

use std::{
    cell::LazyCell,
    collections::{BTreeMap, BTreeSet, VecDeque},
};

use muster_state::{
    Applied, Change, Command, CommandEnvelope, Digest, JobId, NodeId, NodeName, Stamp, State, limits,
    record::{ApprovalStatus, Job, JobKind, JobState, LockKind, Node, Origin, Purpose},
};
use serde::Serialize;

/// Applies a command and checks all state and transition invariants.
#[track_caller]
pub(crate) fn apply_checked(state: &mut State, stamp: Stamp, envelope: CommandEnvelope) -> Applied {
    let before = state.clone();
    let applied = state.apply(stamp, envelope.clone());
    if applied.reply.is_err() {
        assert!(applied.changes.is_empty(), "{envelope:?} was rejected but notified watchers");
        assert_eq!(
            without_volatile_fields(&before),
            without_volatile_fields(state),
            "{envelope:?} was rejected but changed the state"
        );
    }
    assert_survives_encoding(&(envelope.clone(), applied.reply.clone()));
    assert!(state.now_ms >= before.now_ms, "time went back");
    check_notifications(&before, state, &applied.changes, &envelope);
    check_cluster_notifications(&before, state, &applied.changes, &envelope);
    check_locks(&before, state, &envelope);
    assert_no_composed_text((&before, &envelope), (&*state, &applied));
    check_placements(&before, state);
    etcd::check_step(&before, state);
    removal::check_step(&before, state, &envelope.command);
    servers::check_step(&before, state, &applied.changes, &envelope);
    check(state);
    applied
}

/// Checks that a value is the same after it was stored or sent to another server.
#[track_caller]
fn assert_survives_encoding<T: Serialize + serde::de::DeserializeOwned + PartialEq + std::fmt::Debug>(value: &T) {
    let json = serde_json::to_string(value).expect("it is JSON");
    assert_eq!(&serde_json::from_str::<T>(&json).expect("it decodes"), value);
}

/// Checks that the state machine stores no sentences of its own, because they could not be reworded
/// without a new state version. Every string with a space in `output` must be copied from `input`.
#[track_caller]
pub(crate) fn assert_no_composed_text(input: (&State, &CommandEnvelope), output: (&State, &Applied)) {
    let ((before, envelope), (after, applied)) = (input, output);
    // Serialising whole states would take most of the tests' time. The strings of an unchanged record
    // are in the input, and those of a changed one are nearly always in its previous version.
    let output = to_json(&(differences(after, before), &applied.reply));
    let likely = LazyCell::new(|| to_json(&(differences(before, after), envelope)));
    let (known, whole) = (LazyCell::new(|| phrases(likely.as_str())), LazyCell::new(|| to_json(&input)));
    for phrase in phrases(&output).into_iter().filter(|phrase| !known.contains(*phrase)) {
        let is_copied = phrase.split("\\n").all(|line| likely.contains(line) || whole.contains(line));
        assert!(is_copied, "{phrase:?} is stored as text; declare it in the message module");
    }
}

fn to_json(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("it is JSON")
}

/// Returns the strings of `json` that contain a space.
fn phrases(json: &str) -> BTreeSet<&str> {
    // Compact JSON has spaces only inside strings. Stopping at every quote also covers nested JSON.
    let (mut found, mut rest) = (BTreeSet::new(), json);
    while let Some(space) = rest.find(' ') {
        let start = rest[..space].rfind('"').map_or(0, |quote| quote + 1);
        let end = rest[space..].find('"').map_or(rest.len(), |quote| space + quote);
        found.insert(rest[start..end].trim_end_matches('\\'));
        rest = &rest[end..];
    }
    found
}

/// Returns `state` without the records that are the same in `other`.
fn differences(state: &State, other: &State) -> State {
    fn of_map<K: Ord, V: PartialEq>(own: &mut BTreeMap<K, V>, other: &BTreeMap<K, V>) {
        own.retain(|key, value| other.get(key) != Some(&*value));
    }
    fn of_log<T: PartialEq>(own: &mut VecDeque<T>, other: &VecDeque<T>, sequence: fn(&T) -> u64) {
        let first = other.front().map_or(0, sequence);
        own.retain(|item| sequence(item).checked_sub(first).and_then(|at| other.get(at as usize)) != Some(item));
    }
    let mut state = state.clone();
    of_map(&mut state.clusters, &other.clusters);
    state.nodes.retain(|node| other.nodes.get(&node.id) != Some(node));
    of_map(&mut state.removed_nodes, &other.removed_nodes);
    of_map(&mut state.enrolment_tokens, &other.enrolment_tokens);
    of_map(&mut state.bootstrap_tokens, &other.bootstrap_tokens);
    of_map(&mut state.servers, &other.servers);
    of_map(&mut state.users, &other.users);
    of_log(&mut state.events, &other.events, |event| event.sequence);
    of_log(&mut state.audit.latest, &other.audit.latest, |record| record.sequence);
    state
}

/// Returns the state as JSON without the fields that a rejected command may change: the time, the
/// stored replies and the size estimate.
fn without_volatile_fields(state: &State) -> serde_json::Value {
    let mut value = serde_json::to_value(state).expect("a state is JSON");
    let fields = value.as_object_mut().expect("an object");
    fields.remove("now_ms");
    fields.remove("replies");
    fields.remove("weight");
    value
}

/// Checks the invariants of a single state.
#[track_caller]
pub(crate) fn check(state: &State) {
    check_keys_and_names(state);
    check_tokens(state);
    check_indexes(state);
    check_bounds(state);
    check_clusters(state);
    servers::check(state);
    for node in state.nodes.values() {
        let (phase, message) = state.phase_of(node);
        assert_eq!(
            (node.phase, &node.message),
            (phase, &message),
            "the cached phase or message of {} is stale",
            node.id
        );
        assert_eq!(node.timeline.last().map(|entry| entry.phase), Some(phase));
    }
    for cluster in state.clusters.values() {
        assert!(
            cluster.credentials.is_none() || cluster.origin == Origin::Imported,
            "a created cluster has a kubeconfig"
        );
        let joins = |node: &Node| node.is_control_plane() && node.steps.iter().any(|step| step.kind.is_join_call());
        assert!(
            cluster.workers_only.is_empty() || !state.nodes_of(&cluster.id).any(joins),
            "a control plane joins a cluster that accepts only workers"
        );
        for kind in [LockKind::Init, LockKind::EtcdJoin] {
            let free = |node: &&Node| {
                let step = node.current_step().filter(|step| step.kind.lock() == Some(kind));
                step.is_some_and(|step| state.may_run(node, step.kind))
            };
            let running = state.nodes_of(&cluster.id).filter(free).count();
            assert!(running <= 1, "{running} nodes may run the step guarded by lock {kind}");
        }
        let snapshots = state.tasks(&cluster.id).filter(|(job, _)| job.is_open() && job.kind == JobKind::TakeSnapshot);
        assert!(snapshots.count() <= 1, "two snapshots are taken at once");
    }
    check_jobs(state);
}

fn check_jobs(state: &State) {
    let mut unused: BTreeSet<JobId> = (1..=state.last_job).map(JobId::numbered).collect();
    for node in state.nodes.values() {
        assert!(node.jobs.iter().all(|job| unused.remove(&job.id)), "a job number is unassigned or duplicated");
        assert!(node.jobs.iter().filter(|job| !job.is_open()).count() <= limits::ENDED_JOBS_KEPT);
        assert!(node.steps.iter().chain(&node.jobs).all(|job| job.node == node.id));
        let installs: Vec<&Job> = node.open_jobs().filter(|job| job.kind.is_install()).collect();
        if let [job, others @ ..] = &installs[..] {
            let is_able = node.has_verified_key() && node.locked.is_none() && node.job_kinds.contains(job.kind);
            assert!(is_able && node.steps.is_empty() && others.is_empty(), "{} can't do {}", node.id, job.id);
        }
        for job in node.open_jobs().filter(|job| !job.kind.is_install()) {
            let is_of_restore =
                matches!(job.kind, JobKind::PrepareRestore | JobKind::StopControlPlane | JobKind::DiscardRestore);
            let is_member = is_of_restore || node.has_joined() || (node.is_returning() && !state.is_due(node, job));
            assert!(is_member && node.has_verified_key() && node.locked.is_none(), "{} can't do {}", node.id, job.id);
            assert!(node.job_kinds.contains(job.kind));
            assert!(
                job.is_order()
                    || job.is_maintenance()
                    || matches!(job.kind, JobKind::RestartKubelet | JobKind::CheckUpdate | JobKind::UpdateKubeletPki)
                    || matches!(
                        job.kind,
                        JobKind::ReissueKubeletCertificate
                            | JobKind::ImportImages
                            | JobKind::PreparePatch
                            | JobKind::UpgradeAgent
                    )
                    || node.is_control_plane()
            );
        }
        let due = node.open_jobs().filter(|job| job.is_order() && state.is_due(node, job)).count();
        let has_one = node.has_joined() && node.open_jobs().any(Job::is_order);
        assert_eq!(due, usize::from(has_one), "one order at a time, and none is stuck");
    }
}

fn check_keys_and_names(state: &State) {
    let mut keys: BTreeSet<Digest> = BTreeSet::new();
    let mut names: BTreeSet<(&str, &NodeName)> = BTreeSet::new();
    // Skip restored nodes that are not re-approved yet: a pending machine may legitimately have the
    // same key.
    for node in state.nodes.values().filter(|node| node.has_verified_key()) {
        let identity = &node.identity;
        let next = identity.next.as_ref().map(|next| next.key);
        for key in [identity.key].into_iter().chain(next).chain(identity.previous.iter().copied()) {
            assert!(keys.insert(key), "key {key} is known twice");
        }
    }
    let mut device_keys: BTreeSet<Digest> = BTreeSet::new();
    for node in state.nodes.values().filter(|node| node.placement().is_some()) {
        let Some(device) = node.identity.device_key else { continue };
        assert!(!node.is_control_plane(), "control plane {} has a device key", node.id);
        assert!(device_keys.insert(device.proved.key), "the device key of {} is bound twice", node.id);
    }
    for node in state.nodes.values() {
        if let Some(place) = node.placement() {
            assert!(names.insert((place.cluster.as_str(), &place.name)), "two nodes are named {}", place.name);
        }
    }
}

fn check_tokens(state: &State) {
    for token in state.enrolment_tokens.values() {
        assert!(token.used_by.len() <= token.uses as usize, "token {} was used too often", token.id);
        assert_eq!(token.used_by.iter().collect::<BTreeSet<_>>().len(), token.used_by.len(), "a node used it twice");
    }
    let mut served: BTreeSet<&NodeId> = BTreeSet::new();
    for token in state.bootstrap_tokens.values() {
        let lives = token.state.is_wanted();
        let Purpose::Node(owner) = &token.purpose else { continue };
        if lives {
            assert!(served.insert(owner), "{owner} has two live bootstrap tokens");
            let node = state.nodes.get(owner).expect("a live token belongs to a node");
            assert_eq!(node.bootstrap_token.as_ref(), Some(&token.id), "a node does not reference its live token");
            assert_eq!(node.placement().map(|place| &place.cluster), Some(&token.cluster));
        }
    }
}

/// Checks that nothing refers to a deleted cluster, except revoked enrolment tokens.
fn check_clusters(state: &State) {
    let places = state.nodes.values().filter_map(|node| match &node.approval_status {
        ApprovalStatus::Admitted(place) => Some(&place.cluster),
        ApprovalStatus::Pending { suggested, .. } => suggested.as_ref().map(|to| &to.cluster),
        ApprovalStatus::Denied(_) => None,
    });
    let tokens = state.enrolment_tokens.values().filter(|token| token.revoked_ms.is_none()).map(|token| &token.cluster);
    let tokens = tokens.chain(state.bootstrap_tokens.values().map(|token| &token.cluster));
    for cluster in places.chain(tokens) {
        assert!(state.clusters.contains_key(cluster), "something belongs to cluster {cluster}, which is gone");
    }
}

fn check_bounds(state: &State) {
    assert!(state.events.len() <= limits::EVENTS_MAX);
    assert!(state.comparisons.len() <= limits::COMPARISONS_KEPT);
    assert!(state.events.iter().zip(state.events.iter().skip(1)).all(|(a, b)| a.sequence + 1 == b.sequence));
    assert!(state.events.iter().all(|event| event.message.to_string().len() <= limits::TEXT_MAX));
    for node in state.nodes.values() {
        assert!(!node.timeline.is_empty() && node.timeline.len() <= limits::TIMELINE_MAX);
        assert!(node.message.to_string().len() <= limits::TEXT_MAX);
        assert!(node.timeline.iter().zip(node.timeline.iter().skip(1)).all(|(a, b)| a.at_ms <= b.at_ms));
    }
    for condition in state.clusters.values().flat_map(|cluster| cluster.health.conditions.values()) {
        assert!(condition.message.len() <= limits::TEXT_MAX && condition.nodes.len() <= limits::CONDITION_NODES_MAX);
        assert!(condition.since_ms <= state.now_ms);
    }
}

/// Checks that each lookup by cluster returns what a scan returns, in the same order.
fn check_indexes(state: &State) {
    for id in state.clusters.keys() {
        let nodes = state.nodes.values().filter(|node| node.placement().is_some_and(|place| place.cluster == *id));
        assert!(state.nodes_of(id).map(|node| &node.id).eq(nodes.map(|node| &node.id)));
        assert!(state.active_nodes_of(id).eq(state.nodes_of(id).filter(|node| !node.is_steady())));
        let steady: BTreeSet<&NodeId> = state.steady_sample(id, |_| usize::MAX).map(|node| &node.id).collect();
        assert!(steady.into_iter().eq(state.nodes_of(id).filter(|node| node.is_steady()).map(|node| &node.id)));
        check_pool_usage(state, &state.clusters[id]);
        assert!(state.bootstrap_tokens_of(id).eq(state.bootstrap_tokens.values().filter(|it| it.cluster == *id)));
        assert!(state.enrolment_tokens_of(id).eq(state.enrolment_tokens.values().filter(|it| it.cluster == *id)));
    }
}

/// Compares the usage of each pool with a count of all nodes.
fn check_pool_usage(state: &State, cluster: &muster_state::record::Cluster) {
    use muster_state::disruption::{Availability, PoolUsage};
    for (at, (usage, pool)) in state.pool_usage(cluster).into_iter().zip(&cluster.spec.pools).enumerate() {
        let nodes = state.nodes_of(&cluster.id).filter(|node| cluster.pool_index(node) == at);
        let present = nodes.filter(|node| node.has_joined() || cluster.availability(node).is_down());
        let vacant = state.vacant_places(cluster).filter(|(_, place)| place.pool == pool.name);
        let all: Vec<Availability> =
            present.map(|node| cluster.availability(node)).chain(vacant.map(|_| Availability::InMaintenance)).collect();
        let mut counted = PoolUsage { budget: pool.budget(u32::try_from(all.len()).unwrap()), ..PoolUsage::default() };
        all.into_iter().for_each(|node| counted.add(node));
        assert_eq!(usage, counted, "pool {}", pool.name);
    }
}

/// Returns the data from which a node's instruction is built.
fn instruction_inputs(state: &State, node: &Node) -> impl PartialEq + use<> {
    let open = |step: &Job| step.state != JobState::Done && state.may_run(node, step.kind);
    let steps: Vec<_> = node.steps.iter().map(|step| (step.kind, step.state, open(step))).collect();
    let tasks: Vec<_> = node.open_jobs().map(|job| (job.id.clone(), state.is_due(node, job))).collect();
    let place = node.placement().cloned();
    let version = place.as_ref().and_then(|place| state.clusters.get(&place.cluster)).map(|c| c.spec.clone());
    (node.phase, node.message.clone(), node.attempt, node.locked.clone(), steps, tasks, place, version)
}

#[track_caller]
fn check_notifications(before: &State, after: &State, changes: &[Change], envelope: &CommandEnvelope) {
    let ids: BTreeSet<&NodeId> = before.nodes.keys().chain(after.nodes.keys()).collect();
    for id in ids {
        let woken = changes.contains(&Change::Node(id.clone()));
        match (before.nodes.get(id), after.nodes.get(id)) {
            (Some(was), Some(is)) => {
                assert!(is.revision >= was.revision);
                assert!(woken || is.revision == was.revision, "{id} has a new revision but no change notification");
                let differs = instruction_inputs(before, was) != instruction_inputs(after, is);
                assert!(
                    is.revision > was.revision || !differs,
                    "{envelope:?} changed the instruction of {id} without a new revision"
                );
            }
            (None, Some(_)) | (Some(_), None) => {
                assert!(woken, "{id} was added or removed without a change notification")
            }
            (None, None) => {}
        }
    }
    for event in after.events.iter().filter(|event| event.sequence > before.last_event) {
        assert!(changes.contains(&Change::Event(event.sequence)));
    }
    let tokens = |state: &State| -> BTreeSet<_> {
        let of_clusters = state.enrolment_tokens.keys().chain(state.bootstrap_tokens.keys());
        of_clusters.chain(state.server_tokens.keys()).cloned().collect()
    };
    for id in tokens(before).difference(&tokens(after)) {
        assert!(
            changes.contains(&Change::TokenGone(id.clone())),
            "{envelope:?} deleted token {id} without a change notification"
        );
    }
    let records =
        |state: &State| (state.clusters.clone(), state.enrolment_tokens.clone(), state.bootstrap_tokens.clone());
    assert!(
        !changes.is_empty() || records(before) == records(after),
        "{envelope:?} changed records without a change notification"
    );
}

/// Checks that a command which notifies anyone also notifies the controllers of each cluster in which
/// it has changed anything.
#[track_caller]
fn check_cluster_notifications(before: &State, after: &State, changes: &[Change], envelope: &CommandEnvelope) {
    if changes.is_empty() || changes.iter().any(Change::affects_all_clusters) {
        return;
    }
    let ids: BTreeSet<_> = before.clusters.keys().chain(after.clusters.keys()).collect();
    for id in ids.into_iter().filter(|id| !changes.contains(&Change::InCluster((*id).clone()))) {
        let is_unchanged = before.clusters.get(id) == after.clusters.get(id)
            && before.operations.get(id) == after.operations.get(id)
            && before.nodes_of(id).eq(after.nodes_of(id))
            && before.bootstrap_tokens_of(id).eq(after.bootstrap_tokens_of(id));
        assert!(is_unchanged, "{envelope:?} changed cluster {id} without notifying its controllers");
    }
}

#[test]
fn change_of_a_node_notifies_only_its_own_cluster() {
    let mut world = super::World::new();
    world.done(super::create("c2"));
    let node = world.worker(1);
    let command = super::hello(&node, world.node(&node).facts.clone()).into();
    let mut changes = world.command(CommandEnvelope { request: None, command }).changes;
    changes.retain(|change| matches!(change, Change::InCluster(_)) || change.affects_all_clusters());
    assert_eq!(changes, [Change::InCluster("c1".into())]);
}

/// Checks that a lock changes its holder only for an allowed reason.
fn check_locks(before: &State, after: &State, envelope: &CommandEnvelope) {
    for (id, cluster) in &after.clusters {
        let Some(was) = before.clusters.get(id) else { continue };
        for kind in [LockKind::Init, LockKind::EtcdJoin] {
            let (old, new) = (was.lock(kind), cluster.lock(kind));
            assert!(!was.initialised || kind != LockKind::Init || old.grants == new.grants, "init was granted again");
            let Some(holder) = old.holder.filter(|holder| new.holder.as_ref() != Some(holder)) else { continue };
            if came_back(before, &holder, new.holder.as_ref(), envelope) {
                continue;
            }
            assert_eq!(new.holder, None, "lock {kind} went from one holder to another in one step");
            let has_reason = match &envelope.command {
                Command::Report(report) => report.node == holder && before.job(&report.job).is_none(),
                // An etcd member may remain after the node is gone, unless etcd is external.
                Command::RemoveNode(_)
                | Command::StartRemoval(_)
                | Command::AdvanceMaintenance(_)
                | Command::ApproveNode(_) => kind == LockKind::Init || was.spec.has_external_etcd(),
                Command::ObserveEtcd(_) => kind == LockKind::EtcdJoin && old.etcd_check_requested,
                // The old etcd is abandoned, with any member that the holder has added.
                Command::AdvanceRestore(_) => kind == LockKind::EtcdJoin && cluster.is_restoring(),
                Command::ReleaseLock(_) => before.nodes.get(&holder).is_none_or(|node| node.attached.is_none()),
                _ => false,
            };
            assert!(has_reason, "lock {kind} left {holder} by {envelope:?}");
        }
    }
}

/// Returns whether the new lock holder is the same machine, re-approved under a new ID after a
/// restore.
fn came_back(before: &State, old: &NodeId, new: Option<&NodeId>, envelope: &CommandEnvelope) -> bool {
    let approved = matches!(&envelope.command, Command::ApproveNode(approval) if Some(&approval.node) == new);
    approved && before.nodes.get(old).is_some_and(|node| !node.has_verified_key())
}

/// Checks that role, pool and name never change after admission, and that a joined node stays
/// joined.
fn check_placements(before: &State, after: &State) {
    for (id, node) in after.nodes.keys().zip(after.nodes.values()) {
        let Some(was) = before.nodes.get(id) else { continue };
        if let Some(place) = was.placement() {
            assert_eq!(node.placement(), Some(place), "the placement of {id} has changed");
        }
        let done = |node: &Node| node.steps.iter().filter(|step| step.state == JobState::Done).count();
        let is_restoring = node.placement().is_some_and(|place| after.clusters[&place.cluster].restore.is_some());
        let is_stopped = is_restoring && node.is_control_plane() && node.steps.is_empty();
        let joined = was.has_joined() && !node.has_joined() && !node.is_returning() && !is_stopped;
        assert!(!joined, "{id} had joined with {} steps done and lost it", done(was));
    }
}

#[test]
#[should_panic(expected = "\"a new sentence\" is stored as text")]
fn composed_text_in_a_changed_record_is_detected() {
    let mut world = super::World::new();
    let node = world.pending(1);
    let before = world.state.clone();
    let envelope = CommandEnvelope { request: None, command: super::found().into() };
    let applied = world.state.apply(Stamp { now_ms: world.now_ms }, envelope.clone());
    world.state.nodes.get_mut(&node).unwrap().facts.product = "a new sentence".into();
    assert_no_composed_text((&before, &envelope), (&world.state, &applied));
}
