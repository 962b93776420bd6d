//! Tests of submitting and running jobs on joined nodes.

use muster_state::{
    ClusterId, Command, JobId, NodeId, State,
    command::{
        AdvanceCertsSecret, AdvanceTokens, BeginSnapshot, CertificatesStep, JobOutcome, LockNode, RecordDisconnection,
        RecordHealth, RecordHello, RecordLabels, ReleaseLock, Report, SubmitJob, Sweep, TokenStep, UpdateCluster,
    },
    limits,
    record::{Attachment, JobKind, JobState, Labelling, LockKind, Relabel, StreamEnd},
};

use crate::world::driver::{done, failed};
use crate::{
    conditions,
    properties::pick,
    snapshots,
    world::{self, World, driver},
};

const STREAM: Attachment = Attachment { server: 1, start: 1, stream: 1 };

pub(crate) fn inspect(node: &NodeId) -> SubmitJob {
    SubmitJob { node: node.clone(), kind: JobKind::Inspect, by_administrator: true }
}

pub(crate) fn mk_relabel() -> Relabel {
    let to = Labelling { labels: [("rack".into(), "7".into())].into(), taints: vec!["batch:NoSchedule".into()] };
    Relabel { nodes: vec![world::name("cp1")], from: Labelling::default(), to }
}

/// Returns a command for a random history: a result recorded by the leader, a new job, or a report on a job.
pub(crate) fn random(state: &State, (cluster, id): (ClusterId, NodeId), opens: bool, [a, b, c]: [u8; 3]) -> Command {
    let job = pick(state.nodes.values().flat_map(|node| &node.jobs), b);
    let (of, job) = job.map_or((id.clone(), JobId::numbered(0)), |job| (job.node.clone(), job.id.clone()));
    if opens {
        let tokens = pick(state.bootstrap_tokens.keys().cloned(), b).into_iter().collect();
        return match c % 10 {
            0 | 1 => {
                let to = [TokenStep::Offered, TokenStep::Present, TokenStep::Deleted][usize::from(a % 3)];
                AdvanceTokens { cluster, tokens, to }.into()
            }
            2 => AdvanceCertsSecret { cluster, to: CertificatesStep::Uploaded }.into(),
            3 => {
                let members = vec![driver::member("old", false), driver::member("x", b % 2 == 0)];
                driver::observe_etcd(state, &cluster, members).into()
            }
            4 | 5 => inspect(&id).into(),
            6 => BeginSnapshot { cluster, node: id, ..snapshots::begin(state.last_job) }.into(),
            7 => RecordHealth { cluster, ..conditions::random(a, b) }.into(),
            _ => inspect(&of).into(),
        };
    }
    let outcome = match c % 6 {
        0 => failed("connection refused"),
        1 => done(None),
        2 => done(Some(vec![driver::member("x", true)])),
        3 => done(Some(Vec::new())),
        _ => running(),
    };
    Report::new(of, job, outcome).into()
}

fn running() -> JobOutcome {
    JobOutcome::Running { phase: String::new(), observation: None }
}

fn attach(world: &mut World, id: &NodeId) {
    world.done(RecordHello { stream: Some(STREAM), ..world::hello(id, world.node(id).facts.clone()) });
}

/// Returns a formed cluster and one of its workers, whose agent is connected.
fn formed() -> (World, NodeId) {
    let (mut world, worker) = (World::busy(), NodeId::from("04node"));
    world.settle();
    attach(&mut world, &worker);
    (world, worker)
}

fn report(world: &mut World, number: u64, outcome: JobOutcome) {
    world.done(Report::new(world.job(number).node.clone(), JobId::numbered(number), outcome));
}

#[test]
fn failed_job_leaves_node_unchanged() {
    let (mut world, worker) = formed();
    let before = world.node(&worker).clone();
    let number = world.done(inspect(&worker));
    assert_eq!(world.state.audit.latest.back().map(|record| record.action.as_str()), Some("SubmitJob"));
    world.done(Report::new("05node".into(), JobId::numbered(number), done(None)));
    assert_eq!(world.job(number).state, JobState::Waiting, "no machine reports for another");
    report(&mut world, number, failed("no kubelet"));
    report(&mut world, number, done(None));
    let job = world.job(number);
    assert_eq!(
        (job.state, job.evidence.message.to_string().as_str()),
        (JobState::Failed, "Unknown. Agent reported: no kubelet")
    );
    let node = world.node(&worker);
    assert_eq!((node.phase, &node.steps, &node.failure), (before.phase, &before.steps, &None));
}

#[test]
fn invalid_or_unauthorised_job_requests_are_rejected() {
    let (mut world, worker) = formed();
    let by_approver = |node: &str| SubmitJob { by_administrator: false, ..inspect(&node.into()) };
    for (word, order) in [
        ("WrongPhase", inspect(&"06node".into())),
        ("Invalid", SubmitJob { kind: JobKind::Reset, ..inspect(&worker) }),
        ("Invalid", SubmitJob { kind: JobKind::TakeSnapshot, ..inspect(&"01node".into()) }),
        ("NeedsAdministrator", by_approver("01node")),
    ] {
        assert_eq!(world.apply(order.clone()).unwrap_err().reason_code(), word, "{order:?}");
    }
    world.done(by_approver("04node"));
    assert_eq!(world.apply(inspect(&worker)).unwrap_err().reason_code(), "Exists");
}

#[test]
fn number_of_jobs_stored_for_each_node_is_limited() {
    let (mut world, worker) = formed();
    for _ in 0..=limits::ENDED_JOBS_KEPT {
        let number = world.done(inspect(&worker));
        report(&mut world, number, done(None));
    }
    assert_eq!(world.node(&worker).jobs.len(), limits::ENDED_JOBS_KEPT);
}

#[test]
fn queued_job_of_a_disconnected_node_times_out_but_a_running_job_does_not() {
    let (mut world, worker) = formed();
    let begun = world.done(inspect(&worker));
    let other = NodeId::from("05node");
    attach(&mut world, &other);
    let waiting = world.done(inspect(&other));
    report(&mut world, begun, running());
    let mut sweep_after = |ms, detaches| {
        if detaches {
            for node in [worker.clone(), other.clone()] {
                world.done(RecordDisconnection { node, stream: STREAM, how: StreamEnd::Unseen });
            }
        }
        world.now_ms += ms;
        world.done(Sweep {});
        [begun, waiting].map(|number| world.job(number).state)
    };
    assert_eq!(sweep_after(2 * limits::JOB_START_TIMEOUT_MS, false), [JobState::Running, JobState::Waiting]);
    assert_eq!(sweep_after(limits::JOB_START_TIMEOUT_MS - 1, true), [JobState::Running, JobState::Waiting]);
    assert_eq!(sweep_after(1, false), [JobState::Running, JobState::Cancelled]);
}

#[test]
fn job_is_cancelled_if_the_agent_does_not_support_it_or_the_node_is_quarantined() {
    let (mut world, worker) = formed();
    let plane = NodeId::from("01node");
    let number = world.done(inspect(&plane));
    let job_kinds = [JobKind::Init].into_iter().collect();
    world.done(RecordHello { job_kinds, ..world::hello(&plane, world.node(&plane).facts.clone()) });
    assert_eq!(world.job(number).state, JobState::Cancelled);
    assert!(world.apply(inspect(&plane)).unwrap_err().to_string().contains("does not support jobs of kind inspect"));
    assert_eq!(world.apply(snapshots::begin(1)).unwrap_err().reason_code(), "WrongPhase");
    let number = world.done(inspect(&worker));
    world.done(LockNode { node: worker.clone(), reason: String::new() });
    assert_eq!(world.job(number).state, JobState::Cancelled);
    assert_eq!(world.apply(inspect(&worker)).unwrap_err().reason_code(), "Locked");
}

#[test]
fn kubeadm_init_lock_cannot_be_force_released_while_the_node_that_holds_it_is_connected() {
    let (mut world, holder) = (World::busy(), NodeId::from("01node"));
    world.advance_to(&holder, JobKind::Init);
    attach(&mut world, &holder);
    let free =
        ReleaseLock { cluster: "c1".into(), kind: LockKind::Init, holder: holder.clone(), reason: String::new() };
    assert!(world.apply(free.clone()).unwrap_err().to_string().contains("is connected"));
    world.done(RecordDisconnection { node: holder, stream: STREAM, how: StreamEnd::Unseen });
    world.done(free);
    assert_eq!(world.state.audit.latest.back().map(|record| record.action.as_str()), Some("ReleaseLock"));
}

#[test]
fn muster_labels_a_new_node_only_if_its_kubelet_cannot_set_all_the_labels_itself() {
    let mut world = World::busy();
    let mut spec = world::spec("c1");
    spec.pools[0].labels.insert("rack".into(), "7".into());
    spec.pools[1].labels = [("rack".into(), "7".into()), ("node-role.kubernetes.io/gpu".into(), String::new())].into();
    world.done(UpdateCluster::new("c1".into(), 1, spec));
    let due = |world: &World| world.state.relabel_due(&world.state.clusters[&"c1".into()]);
    assert_eq!(due(&world), None, "no Node exists yet");
    world.settle();
    let relabel = due(&world).expect("the workers lack a label");
    assert_eq!((relabel.nodes.len(), relabel.from.labels.len(), relabel.to.labels.len()), (2, 1, 2));
    world.done(RecordLabels { cluster: "c1".into(), relabel });
    assert_eq!(due(&world), None);
}
