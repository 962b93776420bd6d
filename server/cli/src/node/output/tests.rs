//! Tests of node tables and descriptions.

use muster_model::facts::Dropped;
use muster_proto::admin::v1::{
    Disconnection, Event, LastFailure, PhaseTime, disconnection::Cause as DisconnectCause, event,
};

use super::*;
use crate::console::testing::{ago, noon};
use crate::show::event::add_recent_events;

fn mk_facts() -> Facts {
    Facts {
        uuid: "7a0f".into(),
        macs: vec!["52:54:00:12:34:ab".into(), "52:54:00:12:34:ac".into()],
        boot_mac: "52:54:00:12:34:ac".into(),
        hostname: "localhost".into(),
        addresses: vec!["192.0.2.7".into()],
        dropped: vec![Dropped { field: "serial".into(), value: "To Be Filled By O.E.M.".into() }],
        ..Facts::default()
    }
}

fn mk_node() -> Node {
    Node {
        id: "7f3c".into(),
        name: "n1".into(),
        cluster: "prod".into(),
        pool: "worker".into(),
        role: "worker".into(),
        phase: Phase::Ready.into(),
        phase_since: ago(300),
        assurance: "Bound".into(),
        key_fingerprint: "sha256:abab".into(),
        facts_revision: 2,
        facts: Some(mk_facts().into()),
        connected: true,
        simulated: true,
        attempt: 1,
        created: ago(600),
        last_seen: ago(1),
        agent_version: "0.1.0".into(),
        certificate_not_after: ago(-86_400),
        generation: 1,
        ..Node::default()
    }
}

fn mk_waiting() -> Node {
    Node { id: "aa01".into(), phase: Phase::PendingApproval.into(), created: ago(5), ..Node::default() }
}

#[test]
fn node_table_shows_the_id_of_a_node_that_has_no_name() {
    assert_eq!(
        node_table(&[mk_node(), mk_waiting()], false, noon()).render(false),
        "NAME   ROLE     STATUS              VERSION   AGE\n\
         n1     worker   Ready (simulated)   <none>    10m\n\
         aa01   <none>   PendingApproval     <none>    5s\n"
    );
}

#[test]
fn table_marks_disconnected_nodes() {
    let disconnected = Disconnection { how: DisconnectCause::Silent.into(), since: ago(300 * 86_400) };
    let table = node_table(&[Node { connected: false, disconnected: Some(disconnected), ..mk_node() }], true, noon())
        .render(true);
    assert!(
        table.contains("[31mDisconnected (was Ready)")
            && table.contains("disconnected for 300d: it stopped responding"),
        "{table}"
    );
    let shown = |phase: &str, simulated| {
        let phase = Phase::from_str_name(phase).unwrap().into();
        phase_in_table(&Node { phase, connected: false, simulated, ..mk_node() })
    };
    assert_eq!(shown("Ready", false), "Ready (no agent)");
    // In these phases a node has no agent, or the phase already explains the wait.
    for phase in ["PendingApproval", "Denied", "Approved", "Locked"] {
        assert_eq!(shown(phase, true), phase);
    }
}

#[test]
fn wide_node_table_includes_the_versions_and_updates_of_each_node() {
    let report = serde_json::json!({
        "kubeletVersion": "v1.34.3", "containerRuntime": "containerd 2.1.9", "pendingUpdates": { "all": 12, "security": 3 },
    });
    let node = Node { preflight: Some(serde_json::from_value::<Preflight>(report).unwrap().into()), ..mk_node() };
    assert_eq!(
        node_table(&[node], true, noon()).render(false),
        "NAME   ROLE     STATUS              VERSION   AGE   POOL     ADDRESS     AGENT   RUNTIME              UPDATES           MESSAGE\n\
         n1     worker   Ready (simulated)   v1.34.3   10m   worker   192.0.2.7   0.1.0   containerd://2.1.9   12 (3 security)   <none>\n"
    );
}

#[test]
fn only_nodes_that_need_attention_are_explained() {
    let explain = |node| Node { message: "why".into(), ..node }.explanation(noon());
    assert_eq!(explain(mk_node()), None);
    assert_eq!(explain(Node { phase: Phase::Failed.into(), ..mk_node() }).unwrap(), "n1: why");
    let pending = Node { facts: Some(mk_facts().into()), ..mk_waiting() };
    assert_eq!(explain(pending).unwrap(), "aa01 (host name localhost): why");
}

#[test]
fn phases_are_coloured_by_health() {
    let painted = |phase: &str| {
        node_table(&[Node { phase: Phase::from_str_name(phase).unwrap().into(), ..mk_node() }], false, noon())
            .render(true)
    };
    assert!(painted("Ready").contains("\u{1b}[32mReady (simulated)\u{1b}[0m"));
    assert!(painted("JoiningEtcd").contains("\u{1b}[33mJoiningEtcd\u{1b}[0m"));
    assert!(painted("Failed").contains("\u{1b}[31mFailed\u{1b}[0m"));
}

#[test]
fn unknown_phase_is_shown_as_unspecified() {
    assert_eq!(shown_phase(&Node { phase: 99, ..mk_node() }), "Unspecified");
}

#[test]
fn description_has_all_sections_and_ends_with_events() {
    let mut node = mk_node();
    node.set_phase(Phase::Failed);
    node.steps = vec![StepStatus {
        id: "join".into(),
        state: muster_proto::admin::v1::step_status::State::Running.into(),
        started: ago(70),
        elapsed_ms: 65_000,
        ..StepStatus::default()
    }];
    node.failure = Some(LastFailure {
        step: "join".into(),
        cause: "TokenExpired".into(),
        message: "the token\u{7} is gone".into(),
        rule: "RetryWithFreshCredentials".into(),
        failures: 2,
        at: ago(30),
        retry_at: ago(-30),
    });
    let ms = |ago: i64| u64::try_from((noon().as_second() - ago) * 1000).unwrap();
    node.timeline = vec![
        PhaseTime { phase: Phase::Preflight.into(), entered_unix_ms: ms(400), left_unix_ms: ms(360) },
        PhaseTime { phase: Phase::Joining.into(), entered_unix_ms: ms(360), left_unix_ms: 0 },
    ];
    let event = Event {
        at: ago(30),
        r#type: event::Type::Warning.into(),
        reason: event::Reason::StepFailed.into(),
        node_name: "n1".into(),
        ..Event::default()
    };
    let mut fields = node_fields(&node, noon());
    add_recent_events(&mut fields, &[event], noon());
    assert_eq!(fields.render(), include_str!("description.txt"));
}

#[test]
fn description_shows_last_twenty_events() {
    let events: Vec<Event> = (0..25).map(|n| Event { message: format!("E{n}"), ..Event::default() }).collect();
    let mut fields = Fields::default();
    add_recent_events(&mut fields, &events, noon());
    let text = fields.render();
    assert!(!text.contains("E4\n") && text.contains("E5\n") && text.contains("E24\n"), "{text}");
    let mut none = Fields::default();
    add_recent_events(&mut none, &[], noon());
    assert_eq!(none.render(), "Events:\n  <none>\n");
}
