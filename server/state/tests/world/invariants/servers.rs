//! Invariants of the records of Muster's own servers.

use std::collections::BTreeSet;

use muster_state::{
    Change, CommandEnvelope, State, limits,
    record::{ServerRecord, ServerStatus},
};

/// Checks the server invariants of a single state.
#[track_caller]
pub(super) fn check(state: &State) {
    let mut keys = BTreeSet::new();
    let mut redeemed = BTreeSet::new();
    for (id, server) in &state.servers {
        assert_eq!(*id, server.id);
        assert!(*id <= state.last_server, "server {id} is above the last number");
        assert!(keys.insert(server.key), "key {} is known twice", server.key);
        assert!(server.token.iter().all(|token| redeemed.insert(token.clone())), "a server token was used twice");
        assert!(
            server.approval_status != ServerStatus::Pending || server.certificate.is_none(),
            "pending server {id} has a certificate"
        );
    }
    for token in state.server_tokens.values() {
        let Some(user) = token.used_by.and_then(|user| state.servers.get(&user)) else { continue };
        assert_eq!(user.token.as_ref(), Some(&token.id), "token {} names another server", token.id);
    }
    let count = |approval_status| state.servers_with_approval_status(approval_status).count();
    assert!(count(ServerStatus::Voter) <= limits::VOTERS_MAX);
    assert!(count(ServerStatus::Pending) <= limits::PENDING_SERVERS_MAX);
    check_epochs(state);
}

/// Checks that only voters hold copies of data keys, that `knew_epoch` covers every key that a
/// server holds, and that every secret can be decrypted.
fn check_epochs(state: &State) {
    let Some(fleet) = &state.fleet else { return };
    assert_eq!(fleet.epochs.keys().next_back(), Some(&fleet.epoch));
    for (epoch, copies) in &fleet.epochs {
        assert!(!copies.is_empty(), "nobody can open epoch {epoch}");
        for holder in copies.keys() {
            // The founder has no record until it registers.
            let Some(server) = state.servers.get(holder) else { continue };
            assert_eq!(
                server.approval_status,
                ServerStatus::Voter,
                "server {holder} has the data key of epoch {epoch}"
            );
            assert!(server.knew_epoch >= *epoch);
        }
    }
    assert!(state.servers.values().all(|server| server.knew_epoch <= fleet.epoch));
    for (name, secret) in state.secrets() {
        assert!(fleet.epochs.contains_key(&secret.sealed.epoch), "nobody can open {name} any more");
    }
}

fn holds_any(state: &State, server: u64) -> bool {
    state.fleet.iter().flat_map(|fleet| fleet.epochs.values()).any(|copies| copies.contains_key(&server))
}

/// Checks the server invariants of a state transition.
#[track_caller]
pub(super) fn check_step(before: &State, after: &State, changes: &[Change], envelope: &CommandEnvelope) {
    assert!(after.last_server >= before.last_server);
    let voters = |state: &State| state.servers_with_approval_status(ServerStatus::Voter).count();
    assert!(voters(before) == 0 || voters(after) > 0, "{envelope:?} took the last voter away");
    for (id, is) in &after.servers {
        match before.servers.get(id) {
            Some(was) => check_server(was, is, envelope),
            // The founder may register after other servers have requested to join.
            None if is.token.is_none() => assert!(holds_any(before, *id), "{id} has no token but is not the founder"),
            None => assert!(*id > before.last_server && !holds_any(before, *id), "number {id} was used before"),
        }
    }
    for id in before.servers.keys().chain(after.servers.keys()) {
        let shown = |state: &State| state.servers.get(id).map(|server| ServerRecord { seen_ms: 0, ..server.clone() });
        let copies = |state: &State| -> Vec<_> {
            let epochs = state.fleet.iter().flat_map(|fleet| fleet.epochs.values());
            epochs.filter_map(|copies| copies.get(id).cloned()).collect()
        };
        // Pruning a tombstone needs no change notification.
        let gone = before.servers.get(id).is_some_and(|was| was.approval_status.is_removed()) && shown(after).is_none();
        let differs = shown(before) != shown(after) || copies(before) != copies(after);
        assert!(
            gone || !differs || changes.contains(&Change::Server(*id)),
            "{envelope:?} changed {id} without a change notification"
        );
    }
}

#[track_caller]
fn check_server(was: &ServerRecord, is: &ServerRecord, envelope: &CommandEnvelope) {
    let id = was.id;
    assert!(
        !was.approval_status.is_removed() || is.approval_status.is_removed(),
        "server {id} came back by {envelope:?}"
    );
    assert!(!was.approval_status.is_member() || is.approval_status != ServerStatus::Pending);
    assert!(was.key == is.key || was.token.is_none(), "the approved key of {id} changed by {envelope:?}");
    assert!(was.sealing_key == is.sealing_key || was.sealing_key.0.is_empty(), "{id} has another sealing key");
    assert!(is.generation >= was.generation, "the generation of {id} went back");
    assert!(is.knew_epoch >= was.knew_epoch);
}
