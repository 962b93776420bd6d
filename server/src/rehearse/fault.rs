//! Injects the fault, and measures how long it takes until there is a leader again.

use anyhow::ensure;
use muster_cli::{args::Fault, client::Session};
use muster_proto::admin::v1::{GetStatusRequest, Kind, Status, put::Item};
use tokio::time::Instant;

use super::{
    machines::Machines,
    progress::{Progress, first},
    servers::Servers,
};

/// Injects the fault and waits until the servers have recovered.
pub(super) async fn strike(
    fault: Fault,
    session: &Session,
    servers: &mut Servers,
    machines: &mut Machines,
    progress: &Progress<'_>,
) -> anyhow::Result<()> {
    match fault {
        Fault::None => {}
        Fault::MachinesRestart => {
            progress.say("All machines restart.");
            machines.stop().await;
            machines.start();
        }
        Fault::LeaderKilled | Fault::LeaderFrozen => {
            let old = status(session).await?;
            ensure!(old.leader_id != 0, "no server leads");
            let (how, frozen) = if fault == Fault::LeaderKilled {
                servers.kill(old.leader_id)?;
                ("Killed", None)
            } else {
                ("Froze", Some(servers.freeze(old.leader_id)?))
            };
            let began = Instant::now();
            progress.say(&format!("{how} server {}, which led in term {}.", old.leader_id, old.raft_term));
            let new = successor(session, &old).await?;
            let gap = began.elapsed().as_secs_f64();
            progress.say(&format!("Server {} leads in term {}, {gap:.2} s later.", new.leader_id, new.raft_term));
            drop(frozen);
        }
    }
    Ok(())
}

async fn status(session: &Session) -> anyhow::Result<Status> {
    Ok(session.call(async |mut client| client.get_status(GetStatusRequest::default()).await).await?)
}

async fn successor(session: &Session, old: &Status) -> anyhow::Result<Status> {
    let pick = |item| match item {
        Item::Status(status) if status.leader_id != 0 && status.raft_term > old.raft_term => Some(status),
        _ => None,
    };
    first(session, Kind::Status, "another server leads", pick).await
}
