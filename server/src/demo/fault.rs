//! Injects the demo's fault and measures the time until a new leader is elected.

use muster_cli::{args::Fault, client::Session};
use muster_proto::admin::v1::{Kind, Status, put::Item};
use tokio::time::Instant;

use super::{
    machines::Machines,
    progress::{Progress, watch_until},
    servers::Servers,
};

/// Injects the fault and waits until the servers have recovered. Returns a phrase for the demo's
/// final summary that says which fault was injected and when.
pub(super) async fn inject(
    fault: Fault,
    session: &Session,
    servers: &mut Servers,
    machines: &mut Machines,
    progress: &Progress<'_>,
) -> anyhow::Result<String> {
    if fault == Fault::MachinesRestart {
        progress.print_line("All machines restart.");
        let at = progress.mark("all machines restart");
        progress.show_on_dashboard("The demo has restarted all machines, on purpose.");
        machines.stop().await;
        machines.start();
        return Ok(format!("all of them restarted after {at:.1} s"));
    }
    // On a busy host, an election may be in progress.
    let old = watch_until(session, Kind::Status, "a leader", |item| status_with_leader_after(0, item)).await?;
    let (verb, done, frozen) = if fault == Fault::LeaderKilled {
        servers.kill(old.leader_id)?;
        ("Killed", "killed", None)
    } else {
        ("Froze", "frozen", Some(servers.freeze(old.leader_id)?))
    };
    let (started, at) = (Instant::now(), progress.mark(&format!("leader {done}")));
    progress.print_line(&format!("{verb} server {}, the leader in term {}.", old.leader_id, old.raft_term));
    let struck = format!("The demo has {done} the leader, server {}, on purpose.", old.leader_id);
    progress.show_on_dashboard(&struck);
    let new = watch_until(session, Kind::Status, "a new leader", |item| status_with_leader_after(old.raft_term, item))
        .await?;
    let gap = started.elapsed().as_secs_f64();
    progress
        .print_line(&format!("Server {} became leader in term {}, {gap:.2} s later.", new.leader_id, new.raft_term));
    progress.show_on_dashboard(&format!("{struck} Server {} took over {gap:.1} s later.", new.leader_id));
    drop(frozen);
    Ok(format!("the leader was {done} after {at:.1} s"))
}

/// Returns the fleet status from a watch update, if it shows that a leader was elected after Raft
/// term `term`.
fn status_with_leader_after(term: u64, item: Item) -> Option<Status> {
    match item {
        Item::Status(status) if status.leader_id != 0 && status.raft_term > term => Some(status),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leader_counts_as_newly_elected_only_if_the_raft_term_has_increased() {
        let status = |leader_id, raft_term| Item::Status(Status { leader_id, raft_term, ..Status::default() });
        assert!(
            status_with_leader_after(0, status(0, 3)).is_none() && status_with_leader_after(3, status(1, 3)).is_none()
        );
        assert!(
            status_with_leader_after(0, status(1, 3)).is_some() && status_with_leader_after(3, status(2, 4)).is_some()
        );
    }
}
