//! Tests of the exact output for resources other than nodes.

use jiff::Timestamp;
use muster_model::{Admission, ClusterSpec, Discovery, Kubernetes, Pool, Role};
use muster_proto::admin::v1::{
    CertificateExpiry, Cluster, ClusterLock, Event, PhaseCount, Status, Token, event, token,
};
use muster_proto::enrolment::v1::Phase;

use crate::cluster::output::pool::{PoolItem, lock_table, pool_table};
use crate::cluster::output::{cluster_fields, cluster_table};
use crate::command::status::output::{status_exit, status_fields};
use crate::console::testing::{ago, noon};
use crate::exit::Exit;
use crate::show::condition::health;
use crate::show::event::event_table;
use crate::token::output::token_table;
use muster_proto::admin::v1;

fn now() -> Timestamp {
    noon()
}

fn mk_cluster() -> Cluster {
    let unsafe_pool = Pool {
        admission: Some(Admission::Token),
        discovery: Discovery::TokenUnsafe,
        unsafe_skip_ca_verification: true,
        ..Pool::new("w", Role::Worker)
    };
    let (version, endpoint) = ("v1.36.2".into(), "k8s.prod:6443".into());
    let spec = ClusterSpec {
        name: "prod".into(),
        kubernetes: Kubernetes { version, endpoint, ..Kubernetes::default() },
        admission: Some(Admission::Bound),
        pools: vec![Pool { count: 3, ..Pool::new("cp", Role::ControlPlane) }, unsafe_pool],
        ..ClusterSpec::default()
    };
    Cluster {
        id: "c1".into(),
        spec: Some((&spec).into()),
        running_version: "v1.36.2".into(),
        revision: 4,
        origin: "created".into(),
        ca_pins: vec!["sha256:aa".into()],
        created: ago(7200),
        control_planes_ready: 2,
        control_planes_desired: 3,
        workers_ready: 5,
        warnings: vec!["the CA expires soon".into()],
        ..Cluster::default()
    }
}

#[test]
fn cluster_table_shows_ready_and_desired_counts() {
    assert_eq!(
        cluster_table(&[mk_cluster()], false, now()).render(false),
        "NAME   VERSION   ENDPOINT        CONTROL-PLANES   WORKERS   AGE    HEALTH\n\
         prod   v1.36.2   k8s.prod:6443   2/3              5         120m   <none>\n"
    );
}

#[test]
fn conditions_and_reported_versions_are_shown() {
    use muster_proto::admin::v1::condition::Status::{False, Unknown};

    use muster_health::testing::{mk_condition, mk_conditions};
    let bad = [
        mk_condition("EtcdQuorum", Unknown, "Stale", &[]),
        mk_condition("SchedulerReady", False, "NotRunning", &["cp2"]),
    ];
    let with = |conditions| Cluster { conditions: mk_conditions(conditions), ..mk_cluster() };
    assert_eq!(
        [&bad[..0], &bad[..1], &bad].map(|it| health(&with(it))),
        ["Healthy", "EtcdQuorum=Unknown", "SchedulerReady=False"]
    );
    let api_server_versions = [("cp2".into(), String::new()), ("cp1".into(), "v1.36.2".into())].into();
    let text = cluster_fields(&Cluster { api_server_versions, ..with(&bad) }, now()).render();
    let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(words.contains("API servers: cp1 v1.36.2, cp2 (no answer)"), "{text}");
    assert!(words.contains("SchedulerReady False NotRunning 60m cp2"), "{text}");
}

#[test]
fn cluster_description_includes_ca_certificate_hashes_warnings_and_pools() {
    assert_eq!(
        cluster_fields(&mk_cluster(), jiff::Timestamp::UNIX_EPOCH).render(),
        "Name:             prod\n\
         Id:               c1\n\
         Origin:           created\n\
         Kubernetes:       v1.36.2\n\
         Endpoint:         k8s.prod:6443\n\
         Admission:        bound\n\
         Revision:         4\n\
         Created:          2026-11-22T10:00:00Z\n\
         Initialised:      no\n\
         Control planes:   2/3 ready\n\
         Workers:          5 ready\n\
         CA pin:           sha256:aa\n\
         Warning:          the CA expires soon\n\
         Pools:\n\
         \u{20} CLUSTER   NAME   ROLE            COUNT    ADMISSION   NAMED-NODES   CERTIFICATES   DISCOVERY      MATCH\n\
         \u{20} prod      cp     control-plane   3        bound       0             secret         file           <none>\n\
         \u{20} prod      w      worker          <none>   token       0             secret         token-unsafe   <none>\n"
    );
}

#[test]
fn pool_table_highlights_pools_with_unsafe_token_discovery_in_red() {
    let items = PoolItem::of_clusters(&[mk_cluster()]);
    assert_eq!(items[1].name(), "pool/prod/w");
    assert!(pool_table(&items, false).render(true).contains("\u{1b}[31mw\u{1b}[0m"));
    assert!(pool_table(&items, true).render(true).contains("\u{1b}[31mtoken-unsafe\u{1b}[0m"));
    assert!(!pool_table(&items[..1], true).render(true).contains('\u{1b}'));
}

#[test]
fn token_table_shows_the_remaining_lifetime_of_each_token() {
    let token = Token {
        id: "abcd1234".into(),
        cluster: "prod".into(),
        pool: "w".into(),
        node_name: "n1".into(),
        expires: ago(-7200),
        uses_left: 1,
        uses: 1,
        state: token::State::Live.into(),
        kind: "enrolment".into(),
        ..Token::default()
    };
    let spent = Token {
        id: "ffff0000".into(),
        expires: ago(1),
        state: token::State::Expired.into(),
        kind: "bootstrap".into(),
        ..Token::default()
    };
    assert_eq!(
        token_table(&[token, spent], false, now()).render(false),
        "ID         KIND        STATE     CLUSTER   POOL     NODE     USES-LEFT   TTL\n\
         abcd1234   enrolment   Live      prod      w        n1       1/1         120m\n\
         ffff0000   bootstrap   Expired   <none>    <none>   <none>   <none>      expired\n"
    );
    let missing = Token { in_cluster: "missing".into(), state: token::State::Present.into(), ..Token::default() };
    assert!(token_table(&[missing], false, now()).render(true).contains("\u{1b}[31mPresent (missing)\u{1b}[0m"));
}

#[test]
fn lock_table_shows_the_holder_and_the_number_of_waiting_nodes() {
    let held = ClusterLock {
        cluster: "prod".into(),
        kind: "etcd-join".into(),
        holder: "7f3c".into(),
        holder_name: "cp2".into(),
        since: ago(45),
        waiting: vec!["cp3".into()],
        grants: 1,
    };
    let free = ClusterLock { cluster: "prod".into(), kind: "init".into(), grants: 1, ..ClusterLock::default() };
    assert_eq!(
        lock_table(&[held, free], false, now()).render(false),
        "CLUSTER   KIND        HOLDER   HELD     WAITING   GRANTS\n\
         prod      etcd-join   cp2      45s      1         1\n\
         prod      init        <none>   <none>   0         1\n"
    );
}

#[test]
fn event_table_shows_the_node_id_if_the_node_has_no_name() {
    let event = |name: &str| Event {
        sequence: 7,
        at: ago(90),
        r#type: v1::event::Type::Normal.into(),
        reason: event::Reason::LockGranted.into(),
        message: "cp2 may join etcd".into(),
        node_id: "7f3c".into(),
        node_name: name.into(),
        ..Event::default()
    };
    assert_eq!(
        event_table(&[event("cp2"), event("")], false, now()).render(false),
        "AGE   TYPE     REASON        NODE   MESSAGE\n\
         90s   Normal   LockGranted   cp2    cp2 may join etcd\n\
         90s   Normal   LockGranted   7f3c   cp2 may join etcd\n"
    );
}

fn mk_status() -> Status {
    Status {
        fleet: "f1".into(),
        version: "0.1.0".into(),
        state_version: 5,
        server_id: 1,
        leader_id: 2,
        raft_term: 3,
        applied_index: 40,
        root_pin: "sha256:aa".into(),
        server_time: ago(-30),
        nodes: vec![PhaseCount { role: "worker".into(), phase: Phase::Ready.into(), count: 8, disconnected: false }],
        connected_agents: 8,
        tokens_live: 2,
        certificates: vec![CertificateExpiry { name: "root".into(), not_after: ago(-86_400 * 30) }],
        enrolment_urls: vec!["https://192.0.2.1:9443".into()],
        ..Status::default()
    }
}

#[test]
fn status_output_matches_expected_layout() {
    assert_eq!(
        status_fields(&mk_status(), now()).render(),
        "Fleet:            f1\n\
         Server:           1, version 0.1.0\n\
         State version:    5\n\
         Sealed:           no\n\
         Leader:           server 2, term 3\n\
         Applied index:    40\n\
         Root pin:         sha256:aa\n\
         Enrolment:        https://192.0.2.1:9443\n\
         Clock:            30s ahead of this machine\n\
         Agents:           8 connected\n\
         Tokens:           2 live\n\
         Nodes:\n\
         \u{20} ROLE     PHASE   NODES\n\
         \u{20} worker   Ready   8\n\
         Certificates:\n\
         \u{20} CERTIFICATE   EXPIRES-IN\n\
         \u{20} root          30d\n"
    );
}

#[test]
fn status_exit_code_reports_a_sealed_server_or_a_missing_leader() {
    assert_eq!(status_exit(&mk_status(), &crate::verdict::Verdict::default()), Exit::Done);
    assert_eq!(
        status_exit(&Status { leader_id: 0, ..mk_status() }, &crate::verdict::Verdict::default()),
        Exit::Unreachable
    );
    let alone = Status { stale: true, ..mk_status() };
    assert_eq!(
        status_exit(&alone, &crate::verdict::Verdict::default()),
        Exit::Unreachable,
        "a leader without quorum counts as unreachable"
    );
    let screen = status_fields(&alone, now()).render();
    assert!(screen.contains("Leader:           none with quorum; server 2 led last"), "{screen}");
    assert_eq!(
        status_exit(&Status { sealed: true, leader_id: 0, ..mk_status() }, &crate::verdict::Verdict::default()),
        Exit::Sealed
    );
}
