//! Formatting of Muster servers.

pub(crate) mod voters;

use jiff::Timestamp;
use muster_proto::admin::v1::{Kind, Server, put, server::State as ServerState};

use crate::console::{CellColour, Table, age, format_timestamp, span};
use crate::show::listing::Item;
use crate::show::{Columns, Fields};

const COLUMNS: Columns = Columns {
    all: "ID ADDRESS STATE ROLE TERM INDEX LAG VERSION WANTED DATA-KEYS SEEN FINGERPRINT MESSAGE",
    narrow: 8,
};

/// Placeholder for a server's Raft term, log index or replication lag when the value is not known.
const UNKNOWN: &str = "unknown";

/// Returns the server's resource name, `server/ID`.
pub(crate) fn server_name(server: &Server) -> String {
    format!("server/{}", server.id)
}

/// Builds the table for `get servers`.
pub(crate) fn server_table(servers: &[Server], wide: bool, now: Timestamp) -> Table {
    let mut table = COLUMNS.table(wide);
    for server in servers {
        table.row(COLUMNS.cut(wide, cells(server, now))).highlight("STATE", highlight(server));
    }
    table
}

fn cells(server: &Server, now: Timestamp) -> [String; 13] {
    [
        server.id.to_string(),
        server.address.clone(),
        server.state().as_str_name().to_owned(),
        server.role.clone(),
        raft_position(server, server.term),
        raft_position(server, server.index),
        raft_position(server, server.lag_entries),
        server.version.clone(),
        server.wanted.clone(),
        if server.has_data_keys { "yes" } else { "no" }.to_owned(),
        age(server.seen.as_ref(), now),
        server.key_fingerprint.clone(),
        server.message.clone(),
    ]
}

/// Formats `number`, which is a server's Raft term, log index or replication lag. Returns an empty
/// string if the server is not a Raft member.
fn raft_position(server: &Server, number: Option<u64>) -> String {
    match number {
        Some(number) => number.to_string(),
        None if server.role.is_empty() => String::new(),
        None => UNKNOWN.to_owned(),
    }
}

fn highlight(server: &Server) -> Option<CellColour> {
    match server.state() {
        ServerState::Leader | ServerState::Follower | ServerState::Learner => Some(CellColour::Good),
        ServerState::Pending
        | ServerState::Approved
        | ServerState::Promoting
        | ServerState::Candidate
        | ServerState::Removing => Some(CellColour::Pending),
        ServerState::Unreachable => Some(CellColour::Bad),
        _ => None,
    }
}

/// Builds the `describe server` output.
pub(crate) fn server_fields(server: &Server) -> Fields {
    let mut fields = Fields::default();
    let silence = |ms: u64| if ms < 1_000 { "just now".to_owned() } else { format!("{} ago", span(ms / 1_000)) };
    fields
        .add("Id", server.id.to_string())
        .add("Address", server.address.clone())
        .add("State", server.state().as_str_name().to_owned())
        .add("Message", server.message.clone())
        .add("Role", server.role.clone())
        .add("Wanted", server.wanted.clone())
        .add("Since", format_timestamp(server.since.as_ref()))
        .add("Term", raft_position(server, server.term))
        .add("Index", raft_position(server, server.index))
        .add("Lag", raft_position(server, server.lag_entries))
        .add("Answered", server.last_contact_age_ms.map(silence).unwrap_or_default())
        .add("Version", server.version.clone())
        .add("Supports state", server.max_state_version.to_string())
        .add("Key fingerprint", server.key_fingerprint.clone())
        .add("Data keys", if server.has_data_keys { "yes" } else { "no" })
        .add("Certificate", until(server))
        .add("Requested from", server.requested_from.clone())
        .add("Asked", format_timestamp(server.requested.as_ref()))
        .add("Seen", format_timestamp(server.seen.as_ref()))
        .add("Starts", if server.generation == 0 { String::new() } else { server.generation.to_string() });
    for (name, urls) in
        [("Enrolment", &server.enrolment_urls), ("Nodes", &server.node_urls), ("Users", &server.user_urls)]
    {
        fields.add(name, urls.join(", "));
    }
    fields
}

fn until(server: &Server) -> String {
    match &server.certificate_not_after {
        Some(end) => format!("until {}", format_timestamp(Some(end))),
        None => String::new(),
    }
}

impl Item for Server {
    const KIND: &'static str = "Server";
    const LIST: &'static str = "ServerList";
    const WIDTHS: &'static [u16] = &[4, 20, 11, 7, 6, 8, 7, 7];
    const WATCHED: Kind = Kind::Server;

    fn of(item: put::Item) -> Vec<Self> {
        if let put::Item::Server(one) = item { vec![one] } else { Vec::new() }
    }

    fn name(&self) -> String {
        server_name(self)
    }

    fn table(items: &[Self], wide: bool, now: Timestamp) -> Table {
        server_table(items, wide, now)
    }

    fn next(&self) -> &str {
        &self.next
    }
}
