//! Implements `muster fleet storage force-new-cluster`, which makes a surviving server the only member of
//! its fleet after a permanent loss of quorum (like etcd's `--force-new-cluster`).
//!
//! The fleet keeps its ID, keys and certificates. The other servers are removed as by `muster
//! server remove --force`, so they are rejected if they return. A new data key is created, which
//! the removed servers never receive.

use std::fmt::Write as _;

use anyhow::{Context as _, anyhow};
use muster_cli::{
    args::ForceNewClusterArgs,
    exit::{Exit, Failure},
};
use muster_state::{CommandEnvelope, Stamp, State, command::RemoveServer, record::ServerRecord};

use super::stopped_server::Survivor;
use crate::clock::{date, now_ms};

/// Prints what would be lost, and removes the other servers if `--yes` was given.
///
/// # Errors
/// Returns the errors of [`Survivor::open`]. Without `--yes`, returns a [`Failure`] and changes
/// nothing.
pub(super) async fn run(args: ForceNewClusterArgs) -> anyhow::Result<()> {
    let survivor = Survivor::open(&args.server).await?;
    let done = force_new_cluster(&survivor, args.yes).await;
    survivor.close().await;
    done
}

async fn force_new_cluster(survivor: &Survivor, confirmed: bool) -> anyhow::Result<()> {
    let Survivor { id, log, config, .. } = survivor;
    let others = log.read(|state| others(state, *id));
    if others.is_empty() && log.members().len() == 1 {
        println!("server {id} is already the only server of its fleet: nothing was changed");
        return Ok(());
    }
    eprintln!("{}", log.read(|state| describe(state, *id, log.last_index(), &others)));
    if !confirmed {
        let next = "make sure that the other servers are stopped and never start again, then: muster fleet storage force-new-cluster \
             --yes";
        return Err(Failure::new(Exit::Usage, "not confirmed; nothing was changed").with_next(next).into());
    }
    let commands = removals(&log.read(State::clone), *id, &others)?;
    log.force_single_member(commands).await?;
    println!("server {id} is the only server of its fleet now");
    let start = config.start_command();
    eprintln!("Next: {start}, take a backup, then add other servers: muster server token create");
    Ok(())
}

/// Returns all member servers other than `id`.
fn others(state: &State, id: u64) -> Vec<ServerRecord> {
    state.servers.values().filter(|server| server.id != id && server.approval_status.is_member()).cloned().collect()
}

fn describe(state: &State, id: u64, last: u64, others: &[ServerRecord]) -> String {
    let written = date(state.now_ms);
    let minutes = now_ms().saturating_sub(state.now_ms) / 60_000;
    let mut text =
        format!("The log of server {id} ends with entry {last}, written at {written}, {minutes} minutes ago.\n");
    text.push_str("These servers will be permanently removed from the fleet:\n");
    for other in others {
        // Writing to a string does not fail.
        let _ = writeln!(text, "  server {} at {}", other.id, other.address);
    }
    text.push_str(
        "Writes that they acknowledged after that entry are lost. If this server was disconnected long before they \
         failed, tokens used since then become valid again, and machines or users revoked since then regain access. \
         In that case, take a backup with `muster fleet storage backup` and restore it instead: a restored fleet requires \
         each machine to be approved again.\nIf two of them start again on their old disks and can't reach this \
         server, the fleet splits in two: wipe those disks first.\nMachines, users and the pin are unchanged.",
    );
    text
}

/// Builds the commands that remove the other servers. The commands are tested on a copy of the
/// state, because they cannot be withdrawn once they are in the Raft log.
fn removals(state: &State, id: u64, others: &[ServerRecord]) -> anyhow::Result<Vec<CommandEnvelope>> {
    let mut trial = state.clone();
    let reason = format!("quorum lost; server {id} continues as the only server");
    let mut remove = |other: &ServerRecord| {
        let command = RemoveServer { server: other.id, force: true, reason: reason.clone() };
        let command = CommandEnvelope { request: None, command: command.into() };
        let applied = trial.apply(Stamp { now_ms: trial.now_ms }, command.clone());
        applied
            .reply
            .map_err(|refusal| anyhow!("{refusal}"))
            .with_context(|| format!("server {} can't be removed", other.id))?;
        Ok(command)
    };
    others.iter().map(&mut remove).collect()
}
