//! Tests of control plane certificate renewal and the lock that serializes it.

use muster_model::certificates::{CertificateKind, CertificateValidity, DEFAULT_LIFETIME_MS};
use muster_model::condition::{ClusterCondition::ApiServersReady, ConditionStatus::False, RESTART_GRACE_MS};
use muster_state::{
    Blocker, JobId, NodeId, Reason, Refusal,
    command::{
        GrantLock, JobOutcome, RecordDisconnection, RecordHello, ReleaseLock, RenewCertificates, Report, SubmitJob,
    },
    record::{Attachment, JobKind, JobState, LockKind, StreamEnd},
};

use crate::conditions::observed;
use crate::world::driver::{done, failed};
use crate::world::{self, DAY_MS, START_MS, World, coded};

const STREAM: Attachment = Attachment { server: 1, start: 1, stream: 1 };

fn planes() -> [NodeId; 3] {
    ["01node", "02node", "03node"].map(NodeId::from)
}

pub(crate) fn hello(id: &NodeId, facts: muster_state::facts::Facts, ends_ms: u64, stopped: &[&str]) -> RecordHello {
    let mut hello = RecordHello { stream: Some(STREAM), ..world::hello(id, facts) };
    let (name, kind) = ("apiserver.crt".to_owned(), CertificateKind::Renewable);
    hello.preflight.certificates = vec![CertificateValidity { name, kind, ends_ms, life_ms: DEFAULT_LIFETIME_MS }];
    hello.preflight.stopped_pods = stopped.iter().map(|pod| (*pod).to_owned()).collect();
    hello
}

fn report_certificates(world: &mut World, id: &NodeId, days_left: u64, stopped: &[&str]) {
    world.done(hello(id, world.node(id).facts.clone(), world.now_ms + days_left * DAY_MS, stopped));
}

pub(crate) fn renew(node: &NodeId) -> SubmitJob {
    SubmitJob { kind: JobKind::RenewCertificates, ..crate::jobs::inspect(node) }
}

pub(crate) fn ask(force: bool) -> RenewCertificates {
    RenewCertificates { cluster: "c1".into(), force }
}

/// Returns a cluster with 3 control planes whose certificates are due for renewal.
fn formed() -> World {
    let mut world = World::busy();
    world.settle();
    planes().iter().for_each(|id| report_certificates(&mut world, id, 80, &[]));
    world
}

fn hindrance(world: &World, id: &NodeId) -> Option<Blocker> {
    world.state.renewal_blocker(world.node(id), world.now_ms)
}

fn end(world: &mut World, number: u64, outcome: JobOutcome) {
    world.done(Report::new(world.job(number).node.clone(), JobId::numbered(number), outcome));
}

fn disconnect(world: &mut World, id: &NodeId) {
    world.done(RecordDisconnection { node: id.clone(), stream: STREAM, how: StreamEnd::Silent });
}

#[test]
fn certificate_renewals_run_one_at_a_time_and_never_during_an_etcd_join() {
    let (mut world, [one, two, _]) = (formed(), planes());
    let fourth = world.control_plane(7, "cp4");
    world.advance_to(&fourth, JobKind::JoinPrepare);
    assert_eq!(hindrance(&world, &one), Some(Blocker::Joining("cp4".into())));
    world.done(ask(true));
    let number = world.done(renew(&one));
    assert!(
        matches!(world.apply(renew(&two)), Err(Refusal::WrongPhase { problem, .. }) if problem.to_string().contains("cp1"))
    );
    world.report(&fourth, done(None));
    let grant = GrantLock { cluster: "c1".into(), kind: LockKind::EtcdJoin, node: fourth.clone() };
    assert!(
        world.apply(grant.clone()).is_err() && world.node(&fourth).message.to_string().contains("renew-certificates")
    );
    report_certificates(&mut world, &one, 365, &[]);
    end(&mut world, number, done(None));
    assert!(!world.state.needs_renewal(world.node(&one), world.now_ms));
    world.done(grant);
    world.done(RecordHello { stream: Some(STREAM), ..world::hello(&fourth, world::facts(7)) });
    assert_eq!(hindrance(&world, &two), Some(Blocker::Joining("cp4".into())), "not even by force");
}

#[test]
fn certificate_renewal_is_postponed_while_another_control_plane_is_down() {
    let (mut world, [one, two, three]) = (formed(), planes());
    report_certificates(&mut world, &three, 80, &["kube-apiserver"]);
    assert_eq!(
        hindrance(&world, &one),
        Some(Blocker::Down("cp3".into(), coded("static_pod_not_running", &["kube-apiserver"])))
    );
    assert_eq!(hindrance(&world, &three), None, "nothing else is down");
    disconnect(&mut world, &three);
    assert!(world.apply(renew(&one)).is_err() && world.apply(renew(&three)).is_err());
    world.done(ask(true));
    assert_eq!(hindrance(&world, &one), None);
    world.now_ms += 3_600_000;
    assert!(hindrance(&world, &one).is_some());
    report_certificates(&mut world, &two, 0, &["kube-apiserver"]);
    world.done(renew(&two));
}

#[test]
fn outage_that_is_recorded_just_after_a_successful_restart_is_no_warning() {
    let grace_ms = u64::from(RESTART_GRACE_MS);
    for (outcome, delay_ms, named, is_warning) in [
        (done(None), grace_ms - 1, "cp1", false),
        (done(None), grace_ms, "cp1", true),
        (done(None), 0, "cp2", true),
        (failed("no restart"), 0, "cp1", true),
    ] {
        let (mut world, [one, ..]) = (formed(), planes());
        let number = world.done(renew(&one));
        end(&mut world, number, outcome);
        world.now_ms += delay_ms;
        world.done(observed(ApiServersReady, False, "NotReady", &[named]));
        let event = world.state.events.iter().rfind(|event| event.reason == Reason::ConditionChanged).unwrap();
        assert_eq!(event.warning, is_warning, "{named} after {delay_ms} ms");
    }
}

#[test]
fn failed_certificate_renewal_is_retried_with_increasing_delays() {
    let (mut world, [one, ..]) = (formed(), planes());
    let failure = || failed("no restart");
    for (days_left, outcome, pause_ms) in [(365, failure(), 5_000), (80, failure(), 10_000), (80, done(None), u64::MAX)]
    {
        let number = world.done(renew(&one));
        report_certificates(&mut world, &one, days_left, &[]);
        end(&mut world, number, outcome);
        assert!(world.state.needs_renewal(world.node(&one), world.now_ms));
        assert_eq!(
            muster_planner::renewal::failure(&world.state, world.node(&one)).unwrap().1,
            world.state.now_ms.saturating_add(pause_ms)
        );
    }
    world.done(ask(false));
    assert_eq!(muster_planner::renewal::failure(&world.state, world.node(&one)), None);
}

#[test]
fn node_that_disconnects_during_certificate_renewal_blocks_other_renewals_until_a_user_intervenes() {
    let free =
        |holder| ReleaseLock { cluster: "c1".into(), kind: LockKind::ControlPlane, holder, reason: "off".into() };
    for by_force in [false, true] {
        let (mut world, [one, two, _]) = (formed(), planes());
        let number = world.done(renew(&one));
        report_certificates(&mut world, &one, 365, &[]);
        assert!(world.apply(free(one.clone())).is_err(), "its agent is attached");
        disconnect(&mut world, &one);
        report_certificates(&mut world, &two, 0, &[]);
        assert!(matches!(hindrance(&world, &two), Some(Blocker::Down(name, _)) if name == "cp1"));
        if by_force {
            world.done(ask(true))
        } else {
            world.done(free(one.clone()))
        }
        assert_eq!((world.job(number).state, hindrance(&world, &two)), (JobState::Cancelled, None));
        assert!(
            world.state.needs_renewal(world.node(&one), world.now_ms),
            "its components may still use the old certificates"
        );
    }
}

#[test]
fn clock_skew_blocks_certificate_renewal() {
    let (mut world, [one, ..]) = (formed(), planes());
    let mut ahead = hello(&one, world::facts(1), START_MS + 80 * DAY_MS, &[]);
    ahead.preflight.clock_offset_ms = 3_600_000;
    world.done(ahead);
    assert!(matches!(hindrance(&world, &one), Some(Blocker::Unable(_, why)) if why.to_string().contains("clock")));
}

#[test]
fn renewal_operation_ends_when_every_control_plane_has_new_certificates() {
    use crate::operations::{newest, outcome, retry};
    let (mut world, kind) = (formed(), muster_state::operation::Kind::CertificateRenewal);
    world.done(ask(false));
    let number = world.done(renew(&planes()[0]));
    end(&mut world, number, failed("no space"));
    world.done(retry(&world, kind));
    for node in planes() {
        assert_eq!(outcome(&world, kind), "open");
        let number = world.done(renew(&node));
        report_certificates(&mut world, &node, 365, &[]);
        end(&mut world, number, done(None));
    }
    assert_eq!((outcome(&world, kind).as_str(), newest(&world, kind).number), ("Succeeded", 1));
}
