use muster_secrets::seal::SealKey;
use muster_state::{
    Bytes, Digest,
    command::{ApproveServer, CreateServerToken, PromoteServer, RecordServer, RemoveServer, RequestServer},
    record::ServerUrls,
    version,
};

use super::*;
use crate::fleet::create;
use crate::store::testing::{mk_member, mk_status};

const NOW_MS: u64 = 1_795_305_600_000;

fn record(server: u8) -> RecordServer {
    RecordServer {
        server: server.into(),
        key: Digest([server; 32]),
        sealing_key: Bytes(vec![server; 32]),
        address: format!("10.0.0.{server}:9446"),
        urls: ServerUrls::default(),
        version: "0.2.0".into(),
        knows: version::newest(),
        generation: 3,
    }
}

/// Builds a state in which server 1 is the first voter, 2 is being promoted, 3 is a learner, 4 is
/// approved but never started, 5 is pending and 6 is removed.
fn mk_state() -> State {
    let mut state = State::default();
    let key = SealKey::from_bytes(&[7; 32]).unwrap();
    let mut commands: Vec<muster_state::Command> =
        vec![create::build(&key, 1, NOW_MS).unwrap().into(), record(1).into()];
    for server in 2..=6_u8 {
        let (id, key_sha256) = (format!("token-{server}"), Digest([server; 32]));
        commands.push(CreateServerToken { id: id.as_str().into(), key_sha256, ttl_ms: 1_000 }.into());
        let request = RequestServer {
            token: Some((id.as_str().into(), key_sha256)),
            key: Digest([server; 32]),
            csr: Bytes(vec![1]),
            sealing_key: Bytes(vec![server; 32]),
            address: format!("10.0.0.{server}:9446"),
            urls: ServerUrls::default(),
            version: "0.2.0".into(),
            knows: version::newest(),
            from: "192.0.2.7".into(),
        };
        commands.push(request.into());
    }
    for server in [2, 3, 4] {
        commands.push(ApproveServer { server, fingerprint: Digest([u8::try_from(server).unwrap(); 32]) }.into());
    }
    commands.extend([record(2).into(), record(3).into(), PromoteServer { server: 2 }.into()]);
    commands.push(RemoveServer { server: 6, force: false, reason: String::new() }.into());
    for command in commands {
        let command = muster_state::CommandEnvelope { request: None, command };
        state.apply(muster_state::Stamp { now_ms: NOW_MS }, command).reply.unwrap();
    }
    state
}

fn states(status: &Status) -> Vec<(u64, String)> {
    items(&mk_state(), status, ServerSelection::Present)
        .into_iter()
        .map(|server| (server.id, server.state().as_str_name().to_owned()))
        .collect()
}

fn leader_view() -> Status {
    mk_status(
        1,
        [
            mk_member(1, true, None, Some(0)),
            mk_member(2, false, Some(4), Some(100)),
            mk_member(3, false, Some(0), Some(100)),
        ],
    )
}

#[test]
fn leader_view_shows_state_and_lag_of_each_server() {
    let rendered = items(&mk_state(), &leader_view(), ServerSelection::Present);
    let states: Vec<(u64, &str, &str, &str)> =
        rendered.iter().map(|s| (s.id, s.state().as_str_name(), s.role.as_str(), s.wanted.as_str())).collect();
    assert_eq!(
        states,
        [
            (1, "Leader", "voter", "voter"),
            (2, "Promoting", "learner", "voter"),
            (3, "Learner", "learner", "learner"),
            (4, "Approved", "", "learner"),
            (5, "Pending", "", "pending"),
        ]
    );
    assert_eq!((rendered[0].term, rendered[0].index, rendered[0].lag_entries), (Some(3), Some(100), Some(0)));
    assert_eq!((rendered[1].term, rendered[1].index, rendered[1].lag_entries), (Some(3), Some(96), Some(4)));
    assert!(rendered[1].message.contains("4 entries behind"), "{}", rendered[1].message);
    assert!(rendered[3].message.contains("muster server run"), "{}", rendered[3].message);
    assert_eq!(rendered[4].next, format!("muster server approve 5 --fingerprint sha256:{}", "05".repeat(32)));
    assert_eq!((rendered[0].has_data_keys, rendered[1].has_data_keys), (true, false));
    assert_eq!(rendered[4].requested_from, "192.0.2.7");
}

#[test]
fn follower_view_omits_progress_of_other_servers() {
    let mut status = leader_view();
    (status.role, status.id) = (Role::Follower, 2);
    status.members = status.members.into_keys().map(|id| mk_member(id, id != 3, None, None)).collect();
    let rendered = items(&mk_state(), &status, ServerSelection::Present);
    assert_eq!((rendered[1].term, rendered[1].index, rendered[1].lag_entries), (Some(3), Some(100), None));
    for other in [&rendered[0], &rendered[2]] {
        assert_eq!((other.term, other.index, other.lag_entries, other.last_contact_age_ms), (None, None, None, None));
    }
    assert_eq!((rendered[0].state().as_str_name(), rendered[1].state().as_str_name()), ("Leader", "Follower"));
    status.leader = None;
    status.role = Role::Candidate;
    assert_eq!(states(&status)[..2], [(1, "Unknown".to_owned()), (2, "Candidate".to_owned())]);
}

#[test]
fn unresponsive_member_is_shown_as_unreachable() {
    let status = mk_status(
        1,
        [mk_member(1, true, None, Some(0)), mk_member(2, true, Some(0), Some(9_000)), mk_member(3, false, None, None)],
    );
    let rendered = items(&mk_state(), &status, ServerSelection::Present);
    assert_eq!((rendered[1].state().as_str_name(), rendered[2].state().as_str_name()), ("Unreachable", "Unreachable"));
    assert_eq!((rendered[1].term, rendered[1].lag_entries), (None, Some(0)));
    assert!(rendered[1].message.contains("for 9 s"), "{}", rendered[1].message);
}

#[test]
fn server_that_never_started_is_shown_as_approved_rather_than_unreachable() {
    let status = mk_status(1, [mk_member(1, true, None, Some(0)), mk_member(4, false, None, None)]);
    let rendered = items(&mk_state(), &status, ServerSelection::One(4));
    assert_eq!(rendered[0].state().as_str_name(), "Approved");
    assert!(rendered[0].message.contains("muster server run"), "{}", rendered[0].message);
}

#[test]
fn server_list_warns_when_the_leader_has_no_quorum() {
    let silent = |id| mk_member(id, true, Some(0), Some(9_000));
    let status = mk_status(1, [mk_member(1, true, None, Some(0)), silent(2), silent(3)]);
    let rendered = items(&mk_state(), &status, ServerSelection::Present);
    assert_eq!(rendered[0].state().as_str_name(), "Leader");
    assert!(rendered[0].message.contains("no quorum"), "{}", rendered[0].message);
    assert_eq!(items(&mk_state(), &leader_view(), ServerSelection::One(1))[0].message, "");
}

#[test]
fn removed_server_is_hidden_from_the_server_list_by_default() {
    let state = mk_state();
    let mut status = leader_view();
    assert!(!items(&state, &status, ServerSelection::Present).iter().any(|server| server.id == 6));
    assert!(
        items(&state, &status, ServerSelection::All)
            .iter()
            .any(|server| server.id == 6 && server.state().as_str_name() == "Removed")
    );
    assert_eq!(items(&state, &status, ServerSelection::One(6)).len(), 1);
    status.members.extend([mk_member(6, true, Some(0), Some(10))]);
    assert!(
        items(&state, &status, ServerSelection::Present)
            .iter()
            .any(|server| server.id == 6 && server.state().as_str_name() == "Removing")
    );
}

#[test]
fn raft_member_is_listed_even_if_the_state_has_no_record_of_it() {
    let status = mk_status(1, [mk_member(1, true, None, Some(0))]);
    let rendered = items(&State::default(), &status, ServerSelection::Present);
    assert_eq!(
        (rendered.len(), rendered[0].state().as_str_name(), rendered[0].address.as_str()),
        (1, "Leader", "10.0.0.1:9446")
    );
}

#[test]
fn large_clock_offset_is_reported() {
    let state = mk_state();
    let warning_at = |offset_ms: i64| {
        let mut status = mk_status(1, [mk_member(1, true, None, Some(0)), mk_member(2, true, Some(0), Some(10))]);
        status.members.get_mut(&2).unwrap().clock_offset_ms = Some(offset_ms);
        render(&state, &status, 2).message
    };
    assert_eq!([0, 29_000, -29_000].map(warning_at), [""; 3]);
    assert_eq!(warning_at(3_600_000), "its clock is 60 minutes ahead of the clocks of most voters: correct it");
    assert_eq!(warning_at(-30 * 86_400_000), "its clock is 30 days behind the clocks of most voters: correct it");
}
