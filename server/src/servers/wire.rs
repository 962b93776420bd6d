//! Renders Muster's own servers for the admin API, with the desired role from the state and the
//! actual role from Raft.

use muster_proto::admin::v1::{Server as Wire, ServerList, server::State as ServerState};
use muster_state::{
    State,
    record::{ServerRecord, ServerStatus},
    version::Upgrade,
};

use crate::api::wire::time::{format_duration, timestamp};
use crate::store::{Member, Role, Status};

/// The time without a response to the leader after which a member is shown as unreachable.
const UNREACHABLE_AFTER_MS: u64 = 3_000;

/// The clock offset above which a warning is shown. An offset of this size is still harmless,
/// because certificates are backdated by 5 minutes.
const CLOCK_OFFSET_WARNING_MS: u64 = 30_000;

/// Selects the servers to list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ServerSelection {
    /// The server with this id, even if it was removed.
    One(u64),
    /// All servers that are members, are joining, or are still being removed.
    Present,
    /// All servers, including removed ones.
    All,
}

/// Renders the server list for the admin API. `own` is this server's Raft status. `seen` is the
/// leader's Raft status, or `own` again if the leader is unavailable.
pub fn list(state: &State, own: &Status, seen: &Status, which: ServerSelection, stale: bool) -> ServerList {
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

/// Describes the next step of the servers' upgrade, or returns an empty string if none is in
/// progress.
pub fn upgrade(state: &State) -> String {
    match state.upgrade() {
        Upgrade::None => String::new(),
        Upgrade::Waits(servers) => {
            let servers: Vec<String> = servers.iter().map(ToString::to_string).collect();
            format!(
                "the upgrade waits for the new version on server {}; until the upgrade is finished, each server can be \
                 rolled back",
                servers.join(", ")
            )
        }
        Upgrade::Ready(version) => format!(
            "all servers run the new version; once it works well, run: muster server finish-upgrade. That \
             activates state version {version}, after which no server can be rolled back"
        ),
    }
}

/// Renders the selected servers, sorted by id.
pub fn items(state: &State, status: &Status, which: ServerSelection) -> Vec<Wire> {
    let mut ids: Vec<u64> = state.servers.keys().chain(status.members.keys()).copied().collect();
    ids.sort_unstable();
    ids.dedup();
    let is_selected = |id: &u64| match which {
        ServerSelection::One(one) => *id == one,
        ServerSelection::All => true,
        ServerSelection::Present => {
            let was_removed = state.servers.get(id).is_some_and(|server| server.approval_status.is_removed());
            !was_removed || status.members.contains_key(id)
        }
    };
    ids.into_iter().filter(is_selected).map(|id| render(state, status, id)).collect()
}

/// Renders one server. Only the id is set if the server is unknown.
pub fn render(state: &State, status: &Status, id: u64) -> Wire {
    let (record, member) = (state.servers.get(&id), status.members.get(&id));
    let (server_state, message) = approval_status(status, id, record, member);
    let clock_offset_ms = member.and_then(|member| member.clock_offset_ms);
    let message = if message.is_empty() { clock_warning(clock_offset_ms.unwrap_or(0)) } else { message };
    let role = member.map(|member| if member.voter { "voter" } else { "learner" });
    let position = LogPosition::of(status, id, member);
    let of_group = Wire {
        id,
        address: member.map(|member| member.peer.address.clone()).unwrap_or_default(),
        state: server_state.into(),
        message,
        role: role.unwrap_or_default().into(),
        term: position.term,
        index: position.index,
        lag_entries: position.lag,
        last_contact_age_ms: member.and_then(|member| member.last_contact_age_ms),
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
    let next = match record.approval_status {
        ServerStatus::Pending => format!("muster server approve {} --fingerprint {fingerprint}", record.id),
        ServerStatus::Learner | ServerStatus::Voter | ServerStatus::Removed { .. } => String::new(),
    };
    Wire {
        address: record.address.clone(),
        wanted: record.approval_status.to_string(),
        version: record.version.clone(),
        max_state_version: record.knows.0.into(),
        key_fingerprint: fingerprint,
        generation: record.generation,
        requested_from: record.from.clone(),
        requested: timestamp(record.requested_ms),
        seen: timestamp(record.seen_ms),
        since: timestamp(record.since_ms),
        certificate_not_after: record.certificate.as_ref().and_then(|issued| timestamp(issued.not_after_ms)),
        enrolment_urls: record.urls.enrolment.clone(),
        node_urls: record.urls.nodes.clone(),
        user_urls: record.urls.users.clone(),
        next,
        ..of_group
    }
}

/// Returns the state to display for a server, such as pending or removed, and a message that
/// explains it.
fn approval_status(
    status: &Status,
    id: u64,
    record: Option<&ServerRecord>,
    member: Option<&Member>,
) -> (ServerState, String) {
    let desired = record.map(|record| record.approval_status);
    match (desired, member) {
        (Some(ServerStatus::Removed { .. }), Some(_)) => {
            (ServerState::Removing, "the leader removes it from the Raft group as soon as that is safe".into())
        }
        (Some(ServerStatus::Removed { .. }), None) => (
            ServerState::Removed,
            "its id is never used again; a new `muster server join` gives its machine another one".into(),
        ),
        (Some(ServerStatus::Pending), _) => {
            (ServerState::Pending, "compare its key fingerprint with its own console, then approve it".into())
        }
        (Some(ServerStatus::Learner | ServerStatus::Voter), None) => approved(record),
        (Some(_), Some(member))
            if member.last_contact_age_ms.is_none() && record.is_some_and(|record| record.generation == 0) =>
        {
            approved(record)
        }
        (None, None) => (ServerState::Unknown, String::new()),
        (_, Some(member)) => in_group(status, id, desired, member),
    }
}

fn approved(record: Option<&ServerRecord>) -> (ServerState, String) {
    let message = match record {
        Some(record) if record.generation == 0 => {
            "it has not started yet: run `muster server run` on its machine after `muster server join` has finished \
             there; if that was interrupted, run it again first"
        }
        _ => "the leader is adding it to the Raft group",
    };
    (ServerState::Approved, message.into())
}

fn in_group(status: &Status, id: u64, desired: Option<ServerStatus>, member: &Member) -> (ServerState, String) {
    let leads = status.role == Role::Leader;
    if status.leader == Some(id) {
        let lacks_quorum = leads && !status.has_quorum(UNREACHABLE_AFTER_MS);
        let why = if lacks_quorum { "it has no quorum and cannot commit changes" } else { "" };
        return (ServerState::Leader, why.into());
    }
    // Only the leader tracks which members are reachable.
    if leads && member.last_contact_age_ms.is_none_or(|ms| ms > UNREACHABLE_AFTER_MS) {
        return (ServerState::Unreachable, silence(member));
    }
    if !leads && id != status.id {
        return (
            ServerState::Unknown,
            "only the leader tracks whether it is reachable, and the leader could not be reached".into(),
        );
    }
    match (member.voter, desired) {
        (true, _) if id == status.id && status.role == Role::Candidate => {
            (ServerState::Candidate, "it is requesting votes".into())
        }
        (true, _) => (ServerState::Follower, String::new()),
        (false, Some(ServerStatus::Voter)) => (ServerState::Promoting, promoting(member)),
        (false, _) => (ServerState::Learner, String::new()),
    }
}

/// Returns a warning about a server's clock offset, or an empty string if the offset is acceptable.
fn clock_warning(offset_ms: i64) -> String {
    let by = offset_ms.unsigned_abs();
    let side = if offset_ms > 0 { "ahead of" } else { "behind" };
    let warning = || format!("its clock is {} {side} the clocks of most voters: correct it", format_duration(by));
    if by > CLOCK_OFFSET_WARNING_MS { warning() } else { String::new() }
}

fn silence(member: &Member) -> String {
    let since = match member.last_contact_age_ms {
        Some(ms) => format!("it has not answered the leader for {} s", ms / 1_000),
        None => "it has not answered since this leader was elected".into(),
    };
    match &member.health_problem {
        Some(why) => format!("{since}: {why}"),
        None => since,
    }
}

fn promoting(member: &Member) -> String {
    match member.lag_entries {
        Some(lag) => format!("it becomes a voter once it has kept up for a while; it is {lag} entries behind"),
        None => "it becomes a voter once it has kept up for a while".into(),
    }
}

/// A server's Raft term, log index and lag, as far as this server can observe them.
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
        // A member that responds to the leader is in the leader's term.
        let is_responsive = member.last_contact_age_ms.is_some_and(|ms| ms <= UNREACHABLE_AFTER_MS);
        Self { term: is_responsive.then_some(status.term), index, lag: member.lag_entries }
    }
}

#[cfg(test)]
mod tests;
