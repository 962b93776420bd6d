//! Muster's own servers as operators see them: their desired role from the state, and their actual
//! one from Raft.

use muster_proto::admin::v1::{Server as Wire, ServerList, server::State as ServerState};
use muster_state::{
    State,
    record::{ServerRecord, ServerStanding},
    version::Upgrade,
};

use super::time::{span, timestamp};
use crate::ledger::{Member, Role, Status};

/// A member that has not answered the leader for this long is shown as unreachable.
const SILENT_MS: u64 = 3_000;

/// A larger clock offset is reported. It does no harm yet: certificates are valid from five minutes
/// before they are issued.
const CLOCK_OFF_MS: u64 = 30_000;

/// Which servers are meant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Which {
    /// This one, whatever became of it.
    One(u64),
    /// All that are members, will be, or are still being removed.
    Present,
    /// Those that are gone too.
    All,
}

/// A list of servers. `own` is the answering server's status; `seen` is its own or the leader's
/// view of the group.
pub fn list(state: &State, own: &Status, seen: &Status, which: Which, stale: bool) -> ServerList {
    ServerList {
        items: items(state, seen, which),
        stale,
        answered_by: own.id,
        leader_id: seen.leader.unwrap_or_default(),
        raft_term: seen.term,
        applied_index: own.applied_index.unwrap_or_default(),
        state_version: state.version.0.into(),
        upgrade: upgrade(state),
    }
}

/// What the upgrade of the servers waits for; empty if none is under way.
pub fn upgrade(state: &State) -> String {
    match state.upgrade() {
        Upgrade::None => String::new(),
        Upgrade::Waits(servers) => {
            let servers: Vec<String> = servers.iter().map(ToString::to_string).collect();
            format!(
                "the upgrade waits for the new program on server {}; until it is finished each server can go back",
                servers.join(", ")
            )
        }
        Upgrade::Ready(version) => format!(
            "all servers run the new program; when it has proved itself: muster server finish-upgrade. That puts version {version} of the state in \
             force, and no server can go back then"
        ),
    }
}

/// The servers, by id.
pub fn items(state: &State, status: &Status, which: Which) -> Vec<Wire> {
    let mut ids: Vec<u64> = state.servers.keys().chain(status.members.keys()).copied().collect();
    ids.sort_unstable();
    ids.dedup();
    let is_meant = |id: &u64| match which {
        Which::One(one) => *id == one,
        Which::All => true,
        Which::Present => {
            let is_gone = state.servers.get(id).is_some_and(|server| server.standing.is_removed());
            !is_gone || status.members.contains_key(id)
        }
    };
    ids.into_iter().filter(is_meant).map(|id| render(state, status, id)).collect()
}

/// One server; with its id alone if nothing is known of it.
pub fn render(state: &State, status: &Status, id: u64) -> Wire {
    let (record, member) = (state.servers.get(&id), status.members.get(&id));
    let (word, message) = standing(status, id, record, member);
    let clock_offset_ms = member.and_then(|member| member.clock_offset_ms);
    let message = if message.is_empty() { clock(clock_offset_ms.unwrap_or(0)) } else { message };
    let role = member.map(|member| if member.voter { "voter" } else { "learner" });
    let place = LogPosition::of(status, id, member);
    let of_group = Wire {
        id,
        address: member.map(|member| member.peer.address.clone()).unwrap_or_default(),
        state: word.into(),
        message,
        role: role.unwrap_or_default().into(),
        term: place.term,
        index: place.index,
        lag_entries: place.lag,
        silence_ms: member.and_then(|member| member.silence_ms),
        clock_offset_ms,
        has_data_keys: state.holds_data_keys(id),
        ..Wire::default()
    };
    match record {
        Some(record) => with_record(of_group, record),
        None => of_group,
    }
}

fn with_record(of_group: Wire, record: &ServerRecord) -> Wire {
    let fingerprint = record.key.to_string();
    let next = match record.standing {
        ServerStanding::Pending => format!("muster server approve {} --fingerprint {fingerprint}", record.id),
        ServerStanding::Learner | ServerStanding::Voter | ServerStanding::Removed { .. } => String::new(),
    };
    Wire {
        address: record.address.clone(),
        wanted: record.standing.to_string(),
        version: record.version.clone(),
        knows_state: record.knows.0.into(),
        key_fingerprint: fingerprint,
        generation: record.generation,
        requested_from: record.from.clone(),
        requested: timestamp(record.requested_ms),
        seen: timestamp(record.seen_ms),
        since: timestamp(record.since_ms),
        certificate_not_after: record.certificate.as_ref().and_then(|issued| timestamp(issued.not_after_ms)),
        enrolment_urls: record.urls.enrolment.clone(),
        node_urls: record.urls.nodes.clone(),
        operator_urls: record.urls.operators.clone(),
        next,
        ..of_group
    }
}

/// The server's state as one of a fixed set of words, and a sentence if that is not its desired
/// state.
fn standing(status: &Status, id: u64, record: Option<&ServerRecord>, member: Option<&Member>) -> (ServerState, String) {
    let wanted = record.map(|record| record.standing);
    match (wanted, member) {
        (Some(ServerStanding::Removed { .. }), Some(_)) => {
            (ServerState::Removing, "the leader takes it out of the group as soon as that is safe".into())
        }
        (Some(ServerStanding::Removed { .. }), None) => (
            ServerState::Removed,
            "its id is never used again; a new `muster server join` gives its machine another one".into(),
        ),
        (Some(ServerStanding::Pending), _) => {
            (ServerState::Pending, "compare its key fingerprint with its own console, then approve it".into())
        }
        (Some(ServerStanding::Learner | ServerStanding::Voter), None) => approved(record),
        (Some(_), Some(member))
            if member.silence_ms.is_none() && record.is_some_and(|record| record.generation == 0) =>
        {
            approved(record)
        }
        (None, None) => (ServerState::Unknown, String::new()),
        (_, Some(member)) => in_group(status, id, wanted, member),
    }
}

fn approved(record: Option<&ServerRecord>) -> (ServerState, String) {
    let message = match record {
        Some(record) if record.generation == 0 => {
            "it has not started yet: `muster serve` on its machine, after `muster server join` has ended there; if that was \
             interrupted, run it again first"
        }
        _ => "the leader takes it into the group",
    };
    (ServerState::Approved, message.into())
}

fn in_group(status: &Status, id: u64, wanted: Option<ServerStanding>, member: &Member) -> (ServerState, String) {
    let leads = status.role == Role::Leader;
    if status.leader == Some(id) {
        let alone = leads && !status.has_majority(SILENT_MS);
        let why = if alone { "no majority of the voters answers it: it can't change anything" } else { "" };
        return (ServerState::Leader, why.into());
    }
    // Only the leader knows which members answer.
    if leads && member.silence_ms.is_none_or(|ms| ms > SILENT_MS) {
        return (ServerState::Unreachable, silence(member));
    }
    if !leads && id != status.id {
        return (ServerState::Unknown, "only the leader knows whether it answers, and it was not reached".into());
    }
    match (member.voter, wanted) {
        (true, _) if id == status.id && status.role == Role::Candidate => {
            (ServerState::Candidate, "it asks for votes".into())
        }
        (true, _) => (ServerState::Follower, String::new()),
        (false, Some(ServerStanding::Voter)) => (ServerState::Promoting, promoting(member)),
        (false, _) => (ServerState::Learner, String::new()),
    }
}

/// What is to be done about its clock, or nothing.
fn clock(offset_ms: i64) -> String {
    let by = offset_ms.unsigned_abs();
    let side = if offset_ms > 0 { "ahead of" } else { "behind" };
    let words = || format!("its clock is {} {side} what most voters' clocks say: set it", span(by));
    if by > CLOCK_OFF_MS { words() } else { String::new() }
}

fn silence(member: &Member) -> String {
    let since = match member.silence_ms {
        Some(ms) => format!("it has not answered the leader for {} s", ms / 1_000),
        None => "it has not answered since this leader leads".into(),
    };
    match &member.trouble {
        Some(why) => format!("{since}: {why}"),
        None => since,
    }
}

fn promoting(member: &Member) -> String {
    match member.lag_entries {
        Some(lag) => format!("it gets its vote once it has kept up for a while; it is {lag} entries behind"),
        None => "it gets its vote once it has kept up for a while".into(),
    }
}

/// How far a server is, as far as this one knows.
#[derive(Default)]
struct LogPosition {
    term: Option<u64>,
    index: Option<u64>,
    lag: Option<u64>,
}

impl LogPosition {
    fn of(status: &Status, id: u64, member: Option<&Member>) -> Self {
        let leads = status.role == Role::Leader;
        if id == status.id {
            return Self { term: Some(status.term), index: status.last_log_index, lag: leads.then_some(0) };
        }
        let Some(member) = member.filter(|_| leads) else { return Self::default() };
        let index = status.last_log_index.zip(member.lag_entries).map(|(last, lag)| last.saturating_sub(lag));
        // A member that answers the leader is in the leader's term.
        let answers = member.silence_ms.is_some_and(|ms| ms <= SILENT_MS);
        Self { term: answers.then_some(status.term), index, lag: member.lag_entries }
    }
}

#[cfg(test)]
mod tests;
