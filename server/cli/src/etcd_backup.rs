//! `muster cluster snapshot`: takes, lists, verifies, pins and exports etcd snapshots.

pub(crate) mod args;
mod open;
pub mod output;
pub(crate) mod several;

use std::io::Write as _;
use std::ops::ControlFlow;
use std::path::Path;

use muster_proto::admin::v1::{
    Cluster, DrillEtcdSnapshotRequest, EtcdSnapshot, EtcdSnapshotPart, ExportEtcdSnapshotRequest,
    OpenEtcdSnapshotRequest, PinEtcdSnapshotRequest, TakeEtcdSnapshotRequest,
};
use muster_secrets::backup::Encryptor;

use crate::backup::args::BackupKeyArgs;
use crate::client::{Session, first_message, request_id};
use crate::console::{Console, format_timestamp, plain};
use crate::etcd_backup::args::SnapshotCommand;
use crate::exit::{Exit, Failure};
use crate::show::listing::show;
use crate::{backup, new_file, operation};

/// The noun used for the output file in the "already exists" error message.
const FILE_NOUN: &str = "export";

pub(super) async fn run(
    command: SnapshotCommand,
    chosen: Option<&str>,
    session: &Session,
    console: &mut Console,
) -> Result<(), Failure> {
    match command {
        SnapshotCommand::Take { change, .. } if change.needs_plan() => {
            Box::pin(several::take(&change, chosen, session, console)).await
        }
        SnapshotCommand::Take { change, node, without_quorum } => {
            let cluster = session.chosen_cluster(change.clusters.name.as_deref().or(chosen)).await?.id;
            let request = TakeEtcdSnapshotRequest { cluster, node: node.unwrap_or_default(), without_quorum };
            let taken = take(request, session, console).await?;
            check_taken(&taken, console)?;
            show(&[taken], true, console)
        }
        SnapshotCommand::Drill { name, number, no_wait } => {
            let number = number.unwrap_or_default();
            let cluster = session.chosen_cluster(name.as_deref().or(chosen)).await?.id;
            let request = DrillEtcdSnapshotRequest { request_id: request_id(), cluster, number };
            Box::pin(drill(request, no_wait, session, console)).await
        }
        SnapshotCommand::Pin { name, number } => {
            let request = PinEtcdSnapshotRequest { request_id: request_id(), cluster: name, number, unpin: false };
            pin(request, session, console).await
        }
        SnapshotCommand::Unpin { name, number } => {
            let request = PinEtcdSnapshotRequest { request_id: request_id(), cluster: name, number, unpin: true };
            pin(request, session, console).await
        }
        SnapshotCommand::Open { name, file, number } => {
            let number = number.unwrap_or_default();
            let request = OpenEtcdSnapshotRequest { request_id: request_id(), cluster: name, number };
            Box::pin(open::run(&request, &file, session, console)).await
        }
        SnapshotCommand::Export { name, file, number, key } => {
            let request = ExportEtcdSnapshotRequest { cluster: name, number: number.unwrap_or_default() };
            export(&request, &file, &key, session, console).await
        }
    }
}

async fn drill(
    request: DrillEtcdSnapshotRequest,
    no_wait: bool,
    session: &Session,
    console: &mut Console,
) -> Result<(), Failure> {
    let started = session.call(async |client| client.clusters().drill_etcd_snapshot(request.clone()).await).await?;
    operation::finish(&started.items, no_wait, session, console).await
}

async fn pin(request: PinEtcdSnapshotRequest, session: &Session, console: &mut Console) -> Result<(), Failure> {
    let snapshot = session.call(async |client| client.clusters().pin_etcd_snapshot(request.clone()).await).await?;
    show(&[snapshot], true, console)
}

pub(crate) async fn take(
    request: TakeEtcdSnapshotRequest,
    session: &Session,
    console: &mut Console,
) -> Result<EtcdSnapshot, Failure> {
    let _spinner = console.spinner("taking the snapshot");
    take_quietly(request, session).await
}

/// Takes a snapshot, and returns it once it is stored.
pub async fn take_quietly(request: TakeEtcdSnapshotRequest, session: &Session) -> Result<EtcdSnapshot, Failure> {
    let responses = session.call(async |client| client.clusters().take_etcd_snapshot(request.clone()).await).await?;
    let taken = first_message(responses).await?;
    taken.ok_or_else(|| Failure::new(Exit::Failed, "the server ended the call before the etcd snapshot was stored"))
}

/// Warns about the cluster's newest snapshot, and about what prevents new ones.
fn warn_of_problems(cluster: &Cluster, console: &mut Console) {
    let Some(snapshots) = &cluster.snapshots else { return };
    snapshots.items.last().into_iter().for_each(|newest| warn_of_stale_pki(newest, console));
    if !snapshots.problem.is_empty() {
        console.warn(&format!("cannot take new snapshots: {}", plain(&snapshots.problem)));
    }
}

/// Checks that the servers have kept a new snapshot, and prints the warnings about it.
fn check_taken(taken: &EtcdSnapshot, console: &mut Console) -> Result<(), Failure> {
    if taken.number == 0 {
        let (node, revision) = (plain(&taken.node_name), taken.revision);
        let problem = format!(
            "the snapshot was not kept: the data on {node} has revision {revision}, and the newest snapshot has a \
             higher one. Restore that snapshot, or try another control plane"
        );
        return Err(Failure::new(Exit::Failed, problem));
    }
    warn_if_suspect(taken, console);
    warn_of_stale_pki(taken, console);
    Ok(())
}

async fn export(
    request: &ExportEtcdSnapshotRequest,
    path: &Path,
    key: &BackupKeyArgs,
    session: &Session,
    console: &mut Console,
) -> Result<(), Failure> {
    new_file::ensure_absent(path, FILE_NOUN)?;
    let failed =
        |why: &dyn std::fmt::Display| Failure::new(Exit::Failed, format!("export failed: {}: {why}", path.display()));
    let (mut file, mut whole) = (new_file::create_temp(path).map_err(|error| failed(&error))?, None);
    let is_encrypted = key.key_file.is_some() || key.passphrase_file.is_some();
    let (key, new_key) = is_encrypted.then(|| backup::key::for_new_backup(key, console)).transpose()?.unzip();
    let mut encryptor = key.as_ref().map(Encryptor::new).transpose().map_err(|error| failed(&error))?;
    let spinner = console.spinner("exporting the snapshot");
    let parts = session.call(async |client| client.clusters().export_etcd_snapshot(request.clone()).await).await?;
    let mut each = |part: EtcdSnapshotPart| {
        whole = part.whole;
        let data = match &mut encryptor {
            Some(encryptor) => encryptor.push(&part.data, whole.is_some()),
            None => Ok(part.data),
        };
        data.and_then(|data| file.write_all(&data)).map(ControlFlow::Continue).map_err(|error| failed(&error))
    };
    let _over = session.read(parts, &mut each).await?;
    spinner.finish_and_clear();
    let snapshot = whole.ok_or_else(|| failed(&"the snapshot download ended before the last part"))?;
    new_file::persist(file, path).map_err(|error| failed(&error))?;
    if let Some(new_key) = new_key {
        new_key.keep(console);
    }
    let EtcdSnapshot { number, revision, .. } = snapshot;
    let (name, taken, node) =
        (path.display().to_string(), format_timestamp(snapshot.taken.as_ref()), plain(&snapshot.node_name));
    let message = format!("{name}: written; snapshot {number}, revision {revision}, taken {taken} by {node}");
    console.print_result("EtcdSnapshot", &snapshot, &name, &message)?;
    warn_if_suspect(&snapshot, console);
    warn_of_stale_pki(&snapshot, console);
    if snapshot.simulated {
        console.warn("warning: this snapshot comes from a simulated machine and cannot be restored");
    }
    console.next(if is_encrypted {
        "decrypt the archive with `age --decrypt`. To restore: docs/reference/etcd-snapshots.md"
    } else {
        "the archive contains the cluster's keys and Secrets, unencrypted: delete it after use. To restore: \
         docs/reference/etcd-snapshots.md"
    });
    Ok(())
}

fn warn_if_suspect(snapshot: &EtcdSnapshot, console: &mut Console) {
    if snapshot.suspect {
        console.warn(&format!(
            "warning: snapshot {} is suspect: it holds other or older data than the cluster had before; see \
             docs/troubleshooting/etcd-data-changed.md",
            snapshot.number
        ));
    }
}

fn warn_of_stale_pki(snapshot: &EtcdSnapshot, console: &mut Console) {
    if !snapshot.stale_pki.is_empty() {
        let (number, files) = (snapshot.number, plain(&snapshot.stale_pki.join(", ")));
        console.warn(&format!(
            "warning: snapshot {number} has other keys for {files} than Muster stores. Muster gives its stored keys \
             to control planes that join; see docs/reference/etcd-snapshots.md"
        ));
    }
}
