//! Commands for the backups that the leader writes to a directory or to S3.

use std::fs::File;
use std::path::Path;

use indicatif::HumanBytes;
use muster_backup_store::{Catalog, Destination, Entry, Location, S3Access};
use muster_proto::admin::v1::{RunScheduledBackupRequest, ScheduledBackups};
use muster_secrets::backup::Receipt;
use muster_trust::Pin;
use serde::Serialize;

use crate::backup::args::{ListBackupsArgs, OpenBackupArgs, S3Args};
use crate::client::{Session, first_message, request_id};
use crate::console::{Console, Document, Items, Table, age, format_timestamp, plain, timestamp};
use crate::exit::{Exit, Failure};

/// Asks the leader for a backup and waits for the result.
pub(super) async fn now(session: &Session, console: &mut Console) -> Result<Exit, Failure> {
    let request = RunScheduledBackupRequest { request_id: request_id() };
    let spinner = console.spinner("taking the backup");
    let results = session.call(async |client| client.fleet().run_scheduled_backup(request.clone()).await).await?;
    let result = first_message(results).await?;
    spinner.finish_and_clear();
    match result {
        Some(ScheduledBackups { error, .. }) if !error.is_empty() => Err(Failure::new(Exit::Failed, plain(&error))),
        Some(ScheduledBackups { last: Some(last), .. }) => {
            let (name, destination) = (plain(&last.name), plain(&last.destination));
            let message = format!("{name}: written to {destination} and read back, {} bytes", last.bytes);
            console.print_result("StoredBackup", &last, &name, &message).map(|()| Exit::Done)
        }
        _ => Err(Failure::new(Exit::Failed, "the server did not report a result").with_next("muster status")),
    }
}

/// A backup at a destination, as printed in JSON and YAML.
#[derive(Serialize)]
struct Listed {
    name: String,
    fleet: String,
    taken: String,
    bytes: u64,
    /// Whether the backup exists and has the size that its receipt states.
    complete: bool,
}

/// Lists the backups whose receipts the root CA with `pin` signed.
pub(super) async fn list(args: &ListBackupsArgs, pin: Pin, console: &mut Console) -> Result<Exit, Failure> {
    let not_a_destination = || Failure::new(Exit::Invalid, "the destination is neither a directory nor an s3:// URL");
    let location = location(&args.destination)?.ok_or_else(not_a_destination)?;
    let (_, catalog) = open(&location, &args.s3, pin).await?;
    let (mut table, mut items) = (Table::new(["NAME", "AGE", "SIZE", "STATE"]), Vec::new());
    for Entry { receipt, is_complete } in catalog.genuine {
        let (name, taken, bytes) = (plain(&receipt.name), timestamp(receipt.taken_ms), receipt.bytes);
        let state = if is_complete { "Complete" } else { "Damaged" };
        table.row([name.clone(), age(Some(&taken), console.now()), HumanBytes(bytes).to_string(), state.to_owned()]);
        let (fleet, taken) = (plain(&receipt.fleet), format_timestamp(Some(&taken)));
        items.push(Listed { name, fleet, taken, bytes, complete: is_complete });
    }
    if console.is_human_readable() {
        console.table(&table)?;
    } else {
        console.document(&Document::new("BackupList", &Items { items: &items }))?;
    }
    Ok(Exit::Done)
}

/// Parses `source` if it is a directory or a URL. Returns `None` for any other path.
pub(super) fn location(source: &Path) -> Result<Option<Location>, Failure> {
    let text = match std::path::absolute(source) {
        _ if source.to_string_lossy().contains("://") => source.to_string_lossy().into_owned(),
        Ok(path) if path.is_dir() => path.to_string_lossy().into_owned(),
        _ => return Ok(None),
    };
    text.parse().map(Some).map_err(|why: String| Failure::new(Exit::Invalid, why))
}

async fn open(location: &Location, args: &S3Args, pin: Pin) -> Result<(Destination, Catalog), Failure> {
    let access = S3Access { credentials_file: args.s3_credentials_file.clone(), ca_file: args.s3_ca_file.clone() };
    let destination = Destination::open(location, &access).map_err(|error| failure(Exit::Invalid, location, &error))?;
    let catalog = destination.catalog(pin).await.map_err(|error| failure(Exit::Failed, location, &error))?;
    Ok((destination, catalog))
}

fn failure(exit: Exit, location: &Location, error: &anyhow::Error) -> Failure {
    Failure::new(exit, plain(&format!("{location}: {error:#}")))
}

/// Downloads the newest intact backup that the root CA with `pin` signed, or the one that `args`
/// names, into an anonymous temporary file. Also returns the backup's name.
pub(super) async fn download(
    location: &Location,
    args: &OpenBackupArgs,
    pin: Pin,
    console: &mut Console,
) -> Result<(String, File), Failure> {
    let (destination, catalog) = open(location, &args.s3, pin).await?;
    let receipts = catalog.genuine.iter().map(|entry| &entry.receipt);
    for receipt in receipts.filter(|receipt| args.backup.as_ref().is_none_or(|name| *name == receipt.name)) {
        if args.backup.is_none() {
            check_choice(&catalog, receipt, console)?;
        }
        let (name, taken) = (plain(&receipt.name), age(Some(&timestamp(receipt.taken_ms)), console.now()));
        let failed = |error: anyhow::Error| {
            let next = format!("try again; the download needs {} in TMPDIR", HumanBytes(receipt.bytes));
            failure(Exit::Failed, location, &error).with_next(next)
        };
        let mut file = tempfile::tempfile().map_err(|error| failed(error.into()))?;
        if destination.download(receipt, &mut file).await.map_err(failed)? {
            console.info(&format!("using {name}, taken {taken} ago"));
            return Ok((name, file));
        }
        console.warn(&format!("warning: skipping {name}, taken {taken} ago: it is missing, truncated or modified"));
    }
    let named = args.backup.as_ref().map(|name| format!(" named {}", plain(name))).unwrap_or_default();
    let why = format!("{location} has no intact backup{named} that the root CA with the pin {pin} signed");
    Err(Failure::new(Exit::Conflict, why).with_next(
        "check the bucket and prefix; if the fleet's CAs were rotated, pass the pin from a machine's muster.ca with --ca",
    ))
}

/// Fails or warns if `receipt` may not belong to the backup that the user wants.
fn check_choice(catalog: &Catalog, receipt: &Receipt, console: &mut Console) -> Result<(), Failure> {
    if let Some(rival) = catalog.rival_of(receipt) {
        let (restored, original) = (plain(&receipt.name), plain(&rival.name));
        let why = format!(
            "2 fleets with this pin wrote backups at the same time: {restored} is from a restored fleet, and \
             {original} is from an older fleet that kept running"
        );
        return Err(Failure::new(Exit::Conflict, why).with_next("choose one with --backup NAME"));
    }
    if !receipt.missing_snapshots.is_empty() {
        let mut intact = catalog.genuine.iter().filter(|entry| entry.is_complete).map(|entry| &entry.receipt);
        let older = intact.find(|other| other.missing_snapshots.is_empty());
        let fix = older.map(|it| format!("; to restore these clusters, use --backup {}", it.name)).unwrap_or_default();
        let clusters = receipt.missing_snapshots.join(", ");
        console.warn(&plain(&format!("warning: {} has no etcd snapshot of {clusters}{fix}", receipt.name)));
    }
    if let count @ 1.. = catalog.newer_with_other_signer(receipt) {
        console.warn(&format!(
            "warning: ignoring {count} newer backups that name this fleet but have another signer. They are forged, \
             or the fleet's CAs were rotated: then pass the current pin, from a machine's muster.ca, with --ca"
        ));
    }
    Ok(())
}
