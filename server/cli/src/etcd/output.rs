//! Formatting of a cluster's etcd members.

use muster_proto::admin::v1::{Etcd, EtcdMember};

use crate::console::{CellColour, Table, format_timestamp};

/// Builds the table for `get etcd-members`.
pub(crate) fn etcd_table(members: &[EtcdMember]) -> Table {
    let mut table = Table::new(["ID", "NAME", "ROLE", "HEALTHY", "VERSION", "PEER-URLS", "NOTE"]);
    for member in members {
        let word = |yes: bool| if yes { "yes" } else { "no" }.to_owned();
        let note = match (member.removing, member.started) {
            (true, _) => "being removed",
            (false, false) => "not started",
            (false, true) => "",
        };
        let highlight = if member.healthy { CellColour::Good } else { CellColour::Bad };
        table
            .row([
                member.id.clone(),
                member.name.clone(),
                member.role.clone(),
                word(member.healthy),
                member.version.clone(),
                member.peer_urls.join(","),
                note.to_owned(),
            ])
            .highlight("HEALTHY", Some(highlight));
    }
    table
}

/// Explains why the member list may be stale, or returns `None` if it is current.
pub fn etcd_problem(etcd: &Etcd) -> Option<String> {
    if etcd.problem.is_empty() {
        return None;
    }
    let known = if etcd.members.is_empty() { "they have never been listed" } else { "showing the last known list" };
    Some(format!(
        "cannot list etcd members since {}: {}; {known}",
        format_timestamp(etcd.problem_since.as_ref()),
        etcd.problem
    ))
}
