//! Tests of the findings derived from a fleet's responses.

use jiff::Timestamp;
use muster_proto::Timestamp as At;
use muster_proto::admin::v1::*;
use muster_proto::admin::v1::{event::Reason, server::State as ServerState};
use muster_proto::enrolment::v1::Phase;

use super::Severity::{Broken, Notice};
use super::fleet::Endpoint;
use super::probe::ServerProbe;
use super::*;
use crate::client::reach::{Connection, Reachability};
use crate::console::testing::noon;
use muster_health::testing::mk_condition;

fn in_days(days: i64) -> Option<At> {
    Some(At { seconds: noon().as_second() + days * 86_400, nanos: 0 })
}

fn reached(connection: Connection) -> Reachability {
    Reachability { addresses: vec!["192.0.2.9".parse().unwrap()], connection }
}

fn mk_server(id: u64, state: &str) -> Server {
    Server {
        id,
        address: format!("192.0.2.{id}:9446"),
        state: ServerState::from_str_name(state).unwrap().into(),
        role: "voter".into(),
        version: env!("CARGO_PKG_VERSION").into(),
        user_urls: vec![format!("https://192.0.2.{id}:9445")],
        ..Server::default()
    }
}

/// Creates a fleet of 3 healthy servers, each probed successfully.
fn mk_fleet() -> Fleet {
    let servers = vec![mk_server(1, "Leader"), mk_server(2, "Follower"), mk_server(3, "Follower")];
    let status = Status { leader_id: 1, servers, server_time: in_days(0), ..Status::default() };
    let probed = (1..=3).map(|id| ServerProbe {
        url: format!("https://192.0.2.{id}:9445"),
        reached: reached(Connection::Accepted),
        answer: Ok(status.clone()),
    });
    Fleet { now: noon(), probed: probed.collect(), status: Some(status), ..Fleet::default() }
}

fn found(change: impl FnOnce(&mut Fleet)) -> Vec<Problem> {
    let mut fleet = mk_fleet();
    change(&mut fleet);
    let (nodes, clusters) = (fleet.nodes.iter().collect(), fleet.clusters.iter().collect());
    let verdict = muster_health::evaluate(&muster_health::FleetView {
        nodes,
        clusters,
        is_selection: false,
        status: fleet.status.as_ref(),
        now: noon(),
    });
    fleet.verdict = Some(crate::verdict::printable(verdict));
    let mut diagnosis = Diagnosis::default();
    fleet.diagnose(&mut diagnosis);
    diagnosis.problems
}

fn servers(fleet: &mut Fleet) -> &mut Vec<Server> {
    &mut fleet.status.as_mut().unwrap().servers
}

fn fail_probe(fleet: &mut Fleet, at: usize, connection: Connection) {
    fleet.probed[at].reached = reached(connection);
    fleet.probed[at].answer = Err(Failure::new(Exit::Unreachable, "cannot connect to the server"));
}

/// Asserts that the first finding about `about` has this severity, starts with `what` and suggests
/// `fix`.
fn check(change: impl FnOnce(&mut Fleet), about: &str, severity: Severity, what: &str, fix: &str) {
    let findings = found(change);
    let finding = findings.iter().find(|finding| topic(finding) == about);
    let finding = finding.unwrap_or_else(|| panic!("nothing about {about}: {findings:?}"));
    assert!(finding.what.starts_with(what), "{finding:?}");
    assert!(
        finding.severity() == severity && finding.fix_line().contains(fix) && !finding.effects.is_empty(),
        "{finding:?}"
    );
}

#[test]
fn healthy_fleet_has_no_findings() {
    assert_eq!(found(|_| ()), []);
}

#[test]
fn fleet_is_not_reported_as_healthy_without_a_verdict() {
    let mut diagnosis = Diagnosis::default();
    mk_fleet().diagnose(&mut diagnosis);
    assert!(diagnosis.has_problem() && diagnosis.render().contains("the fleet's health is unknown"));
}

#[test]
fn check_is_reported_as_skipped_if_the_resources_it_needs_cannot_be_listed() {
    let mut fleet = mk_fleet();
    let mut of_all = Diagnosis::default();
    fleet.diagnose(&mut of_all);
    fleet.skipped = vec![SkippedCheck { about: "clusters", why: "timed out".into() }];
    let mut of_some = Diagnosis::default();
    fleet.diagnose(&mut of_some);
    let gone = of_all.completed_checks.iter().filter(|about| !of_some.completed_checks.contains(about));
    assert_eq!(gone.collect::<Vec<_>>(), [&"clusters", &"backups"]);
    assert_eq!(of_some.skipped_checks, fleet.skipped);
}

#[test]
fn unreachable_server_is_reported_with_fix() {
    let lost = |connection: Connection| {
        move |fleet: &mut Fleet| {
            servers(fleet)[1].set_state(ServerState::Unreachable);
            fail_probe(fleet, 1, connection);
        }
    };
    let name = "server 2 (192.0.2.2:9446)";
    check(
        lost(Connection::Refused),
        "servers",
        Broken,
        &format!("{name} does not answer"),
        "systemctl start muster; to see why it exited: journalctl -u muster -n 50; if it runs, open port 9446 \
         between the servers; if it is lost for good: muster server remove 2",
    );
    assert!(found(lost(Connection::Refused))[0].reason.contains("From here: the host is up, but nothing listens"));
    assert!(found(lost(Connection::NoAnswer))[0].reason.contains("From here: the host is down"));
    check(
        lost(Connection::Refused),
        "quorum",
        Notice,
        "2 of 3 voters are reachable: if one more is lost",
        "restore the lost voters",
    );
    let cut_off = |fleet: &mut Fleet| servers(fleet)[1].set_state(ServerState::Unreachable);
    check(cut_off, "servers", Broken, &format!("{name} does not answer"), "port 9446");
    assert!(found(cut_off)[0].reason.ends_with("From here it can be reached"));
    let behind_a_firewall = |fleet: &mut Fleet| fail_probe(fleet, 1, Connection::NoAnswer);
    check(
        behind_a_firewall,
        "servers",
        Notice,
        &format!("{name} is running but unreachable from this machine"),
        "(9445)",
    );
}

#[test]
fn server_is_reported_if_it_is_sealed_or_has_clock_skew_or_has_not_finished_joining() {
    let sealed =
        |fleet: &mut Fleet| fleet.probed[2].answer = Err(Failure::sealed("the server is sealed: no key".into()));
    check(
        sealed,
        "servers",
        Broken,
        "server 3 (192.0.2.3:9446) refuses: the server is sealed",
        "restore the server's seal key",
    );
    let wrong_clock = |fleet: &mut Fleet| servers(fleet)[2].message = "its clock is 5 min behind: set it".into();
    check(wrong_clock, "servers", Notice, "server 3 (192.0.2.3:9446): its clock is", "muster describe server 3");
    let asks = |fleet: &mut Fleet| {
        let next = "muster server approve 4 --fingerprint sha256:aa".into();
        let message = "compare its key".into();
        servers(fleet).push(Server { next, message, role: String::new(), ..mk_server(4, "Pending") });
    };
    check(asks, "servers", Severity::Decide, "server 4 (192.0.2.4:9446) requests to join", "muster server approve 4");
    let let_in = |fleet: &mut Fleet| servers(fleet).push(mk_server(4, "Approved"));
    check(let_in, "servers", Notice, "server 4 (192.0.2.4:9446) was approved", "systemctl start muster");
}

#[test]
fn loss_of_quorum_is_listed_before_other_problems() {
    let cut_off = |fleet: &mut Fleet| fleet.status.as_mut().unwrap().stale = true;
    check(cut_off, "quorum", Broken, "the servers have no quorum", "muster fleet storage force-new-cluster");
    let all_off = |fleet: &mut Fleet| {
        fleet.status = None;
        (0..3).for_each(|at| fail_probe(fleet, at, Connection::Refused));
    };
    check(all_off, "servers", Broken, "no server answers", "systemctl start");
    let each = found(all_off);
    assert!(each.len() == 4 && each[1].what.starts_with("https://192.0.2.1:9445: the host is up, but nothing"));
}

#[test]
fn version_and_clock_skew_produce_warnings() {
    let upgraded = |fleet: &mut Fleet| servers(fleet)[0].version = "9.0.0".into();
    check(upgraded, "versions", Notice, "servers run different versions: ", "the leader last");
    let old = |fleet: &mut Fleet| servers(fleet).iter_mut().for_each(|server| server.version = "9.0.0".into());
    check(old, "versions", Notice, "this binary is version ", "install the servers' version");
    let agent = |fleet: &mut Fleet| {
        fleet.nodes = vec![Node { name: "w1".into(), agent_version: "0.0.1".into(), ..Node::default() }];
    };
    check(
        agent,
        "versions",
        Notice,
        "agents with a different version than the servers: w1",
        "muster fleet agent upgrade",
    );
    let late = |fleet: &mut Fleet| fleet.now = Timestamp::from_second(noon().as_second() - 3600).unwrap();
    check(
        late,
        "your clock",
        Notice,
        "this machine's clock is 60m behind the fleet's time",
        "timedatectl set-ntp true",
    );
}

#[test]
fn expiring_certificates_are_reported_in_advance() {
    let ca = |name: &str, days| {
        let name = name.to_owned();
        let end = CertificateExpiry { name, not_after: in_days(days) };
        move |fleet: &mut Fleet| fleet.status.as_mut().unwrap().certificates = vec![end]
    };
    let of_prod = |status, reason| {
        let conditions = vec![mk_condition("CertificatesValid", status, reason, &[])];
        move |fleet: &mut Fleet| fleet.clusters = vec![Cluster { id: "prod".into(), conditions, ..Cluster::default() }]
    };
    let (soon, expired) =
        (of_prod(condition::Status::True, "CAExpiresSoon"), of_prod(condition::Status::False, "CAExpired"));
    check(soon, "certificates", Notice, "a CA of prod is going to expire", "muster cluster rotate-ca");
    check(expired, "certificates", Broken, "a CA of prod has expired", "muster cluster rotate-ca");
    check(ca("fleet/root", 90), "certificates", Broken, "fleet/root expires in 90d", "muster fleet ca rotate");
    assert_eq!(found(of_prod(condition::Status::True, "Valid")), []);
    let own = |fleet: &mut Fleet| {
        fleet.user.certificate_end = Some(Timestamp::from_second(in_days(9).unwrap().seconds).unwrap());
        fleet.user.key_is_open = true;
        fleet.user.key = "/k".into();
    };
    check(own, "context", Notice, "your certificate expires in 9d", "muster user renew");
    assert_eq!(found(own)[1].fix_line(), "chmod 600 /k");
    let given = ClusterCredentials { not_after: in_days(9), ..ClusterCredentials::default() };
    let cluster = |fleet: &mut Fleet| {
        fleet.clusters = vec![Cluster { id: "c1".into(), credentials: Some(given), ..Cluster::default() }];
    };
    check(cluster, "certificates", Notice, "Muster's client certificate for c1 expires in 9d", "--kubeconfig FILE");
}

#[test]
fn unreachable_api_endpoint_causes_a_warning_once_the_cluster_is_initialized() {
    let endpoint = |initialised, connection: Connection, address: &str| {
        let addresses = if address.is_empty() { Vec::new() } else { vec![address.parse().unwrap()] };
        let reached = Reachability { addresses, connection };
        let endpoint = Endpoint { cluster: "prod".into(), host: "k8s.prod".into(), port: 6443, initialised, reached };
        move |fleet: &mut Fleet| fleet.endpoints = vec![endpoint]
    };
    let name = "the endpoint of prod, k8s.prod:6443,";
    let unknown = endpoint(false, Connection::NoAddress("no such name".into()), "");
    check(
        unknown,
        "clusters",
        Notice,
        &format!("{name} does not resolve here: no such name"),
        "DNS record for k8s.prod",
    );
    let own = endpoint(false, Connection::Refused, "127.0.1.1");
    check(own, "clusters", Notice, &format!("{name} resolves to loopback"), "DNS record");
    let silent = endpoint(true, Connection::NoAnswer, "192.0.2.7");
    check(silent, "clusters", Notice, &format!("{name} does not answer here at 192.0.2.7"), "load balancer");
    assert_eq!(found(endpoint(false, Connection::NoAnswer, "192.0.2.7")), [], "nobody is there yet");
}

#[test]
fn unhealthy_conditions_etcd_members_and_machines_are_reported() {
    let cluster = |change: fn(&mut Cluster)| {
        move |fleet: &mut Fleet| {
            let mut cluster = Cluster { id: "c1".into(), ..Cluster::default() };
            change(&mut cluster);
            fleet.clusters = vec![cluster];
        }
    };
    let access =
        cluster(|it| it.conditions = vec![mk_condition("APIAccess", condition::Status::False, "Unreachable", &[])]);
    check(access, "clusters", Broken, "the leader can't use the API of c1", "agent is connected");
    let etcd = cluster(|cluster| {
        let member = EtcdMember { id: "8e9e".into(), name: "cp-1".into(), ..EtcdMember::default() };
        cluster.etcd = Some(Etcd { members: vec![member], ..Etcd::default() });
        cluster.conditions = vec![mk_condition("EtcdMembersReady", condition::Status::False, "MemberDown", &["cp-1"])];
    });
    let skipped = cluster(|cluster| {
        cluster.conditions = vec![mk_condition("EtcdQuorum", condition::Status::Unknown, "Unreachable", &[])];
    });
    check(skipped, "clusters", Broken, "the health of c1 is unknown", "reach the control planes");
    check(
        etcd,
        "clusters",
        Broken,
        "member cp-1 of the etcd of c1 does not answer",
        "muster cluster etcd remove c1 8e9e",
    );
    let node = |phase: &str| Node {
        name: "w1".into(),
        phase: Phase::from_str_name(phase).unwrap().into(),
        message: "why".into(),
        ..Node::default()
    };
    let disconnected = Node {
        disconnected: Some(Disconnection { how: disconnection::Cause::Closed.into(), since: in_days(-2) }),
        ..node("Ready")
    };
    let pending = Node { next: "muster node approve n1".into(), ..node("PendingApproval") };
    let unfit = Node { health_problem: node::HealthProblem::PreflightFailing.into(), ..node("Preflight") };
    let stuck = Node { phase_since: in_days(-1), ..node("WaitingForToken") };
    for (node, severity, what, fix) in [
        (node("Failed"), Broken, "w1 has failed to join", "muster describe node w1"),
        (node("Locked"), Broken, "w1 is locked", "muster node unlock w1"),
        (stuck, Broken, "w1 makes no progress for 24h", "muster describe node w1"),
        (pending, Severity::Decide, "w1 waits for approval", "muster node approve n1"),
        (unfit, Broken, "w1 fails preflight checks", "muster-agent preflight"),
        (disconnected, Broken, "w1 is disconnected for 2d", "systemctl restart muster-agent"),
    ] {
        check(|fleet| fleet.nodes = vec![node], "machines", severity, what, fix);
    }
}

#[test]
fn missing_recent_backup_produces_warning() {
    let with = |events: Vec<Event>| {
        move |fleet: &mut Fleet| {
            fleet.clusters = vec![Cluster::default()];
            fleet.events = events;
        }
    };
    let event = |reason: &str, days| Event {
        sequence: 9,
        reason: Reason::from_str_name(reason).unwrap().into(),
        at: in_days(days),
        ..Event::default()
    };
    check(
        with(vec![event("FleetCreated", -40)]),
        "backups",
        Notice,
        "no backup was made in the last 30 days",
        "muster fleet backup",
    );
    assert_eq!(found(with(vec![event("FleetCreated", -40), event("BackupExported", -3)])), []);
    assert_eq!(found(with(vec![event("FleetCreated", -3)])), [], "what was before is not known");
}

#[test]
fn report_shows_the_cause_and_the_fix_of_each_problem() {
    let mut diagnosis = Diagnosis {
        this_host: HostRole::NewServer,
        sentence: String::new(),
        problems: vec![broken("disk", "full\u{1b}[2J", "it ends", fix!["make room"])],
        completed_checks: vec!["disk", "clock"],
        skipped_checks: vec![SkippedCheck { about: "fleet", why: "no context".into() }],
    };
    assert_eq!(
        diagnosis.render(),
        "This host: a server before its first start.\n\nPROBLEM  disk: full\\u{1b}[2J\n   why:  it ends\n   fix:  \
         make room\n\nProblems: 1. Warnings: 0.\nChecked: disk, clock.\nNot checked: fleet: no context"
    );
    diagnosis.problems.clear();
    assert!(diagnosis.render().contains("\n\nNo problems found.\n"));
}

#[test]
fn missing_client_config_is_not_a_problem_on_a_server_that_has_never_started() {
    let diagnose = |this_host, is_expected| {
        let failure = Failure::new(Exit::Invalid, "cannot read the contexts").with_next("copy it");
        let mut diagnosis = Diagnosis { this_host, ..Diagnosis::default() };
        diagnosis.without_fleet(&NoContext { failure, is_expected });
        diagnosis
    };
    let of_server = diagnose(HostRole::NewServer, false);
    assert_eq!((of_server.problems.len(), of_server.skipped_checks.len()), (0, 1));
    for wrong in [diagnose(HostRole::User, false), diagnose(HostRole::RunningServer, true)] {
        assert_eq!((wrong.has_problem(), wrong.problems[0].fix_line().as_str()), (true, "copy it"));
    }
}

#[tokio::test]
async fn unusable_client_credentials_are_not_reported_as_a_server_failure() {
    let directory = tempfile::tempdir().unwrap();
    let config = directory.path().join("config.toml");
    let context = "[contexts.a]\nservers = [\"https://127.0.0.1:1\"]\nca_hash = \"PIN\"\ncertificate = \"a.crt\"\nkey = \"a.key\"\n";
    std::fs::write(&config, context.replace("PIN", &format!("sha256:{}", "00".repeat(32)))).unwrap();
    let now_ms = u64::try_from(noon().as_millisecond()).unwrap();
    let pki = muster_secrets::pki::FleetPki::generate("f", now_ms).unwrap().pki;
    let issued = pki.issue(&muster_secrets::pki::LeafParams::user("o"), now_ms).unwrap();
    let pem = muster_secrets::pki::certificates_to_pem(&issued.certified.chain);
    std::fs::write(directory.path().join("a.crt"), pem).unwrap();
    let globals = Globals { config: Some(config), ..Globals::default() };
    let in_two_years = Timestamp::from_second(in_days(730).unwrap().seconds).unwrap();
    for (now, what) in [(noon(), "cannot read the client key: "), (in_two_years, "the client certificate expired")] {
        let measured = probe_all(&HostInspection::NoServer, &globals, &Environment::default(), now).await;
        let diagnosis = Diagnosis::from_measurements(&HostInspection::NoServer, &measured);
        let [finding] = diagnosis.problems.as_slice() else { panic!("{:?}", diagnosis.problems) };
        assert!(topic(finding) == "context" && finding.what.starts_with(what), "{finding:?}");
        assert!(!diagnosis.completed_checks.contains(&"servers"), "{:?}", diagnosis.completed_checks);
    }
}
