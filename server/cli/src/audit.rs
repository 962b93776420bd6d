//! `muster fleet audit`: lists and exports the audit log, and verifies exports.

pub(crate) mod args;

use std::io::BufReader;
use std::ops::ControlFlow;
use std::path::Path;

use muster_proto::admin::v1::{AuditLine, ExportAuditRequest};
use muster_secrets::audit::{AuditError, AuditRecord, Verified, verify as verify_export};
use serde::Serialize;

use crate::audit::args::{AuditCommand, ListAuditArgs, VerifyAuditArgs};
use crate::client::Session;
use crate::common_args::Globals;
use crate::console::{Console, Document, Items, Table, format_timestamp, plain, timestamp};
use crate::context;
use crate::environment::Environment;
use crate::exit::{Exit, Failure};

/// Number of bytes that an export buffers before writing to standard output.
const BLOCK_BYTES: usize = 64 * 1024;

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct VerifiedLog<'a> {
    file: &'a Path,
    fleet: &'a str,
    records: u64,
    signed: String,
    server: &'a str,
}

pub(super) async fn run(command: &AuditCommand, session: &Session, console: &mut Console) -> Result<Exit, Failure> {
    match command {
        AuditCommand::List(args) => list(args, session, console).await?,
        AuditCommand::Export | AuditCommand::Verify(_) => export(session, console).await?,
    }
    Ok(Exit::Done)
}

async fn read(
    request: ExportAuditRequest,
    session: &Session,
    mut each: impl FnMut(String) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let lines = session.call(async |client| client.fleet().export_audit(request).await).await?;
    let mut each = |AuditLine { line }| each(line).map(ControlFlow::<()>::Continue);
    session.read(lines, &mut each).await.map(drop)
}

/// Passes each requested record to `each`, oldest first.
pub async fn records(
    request: ExportAuditRequest,
    session: &Session,
    mut each: impl FnMut(AuditRecord),
) -> Result<(), Failure> {
    // The final signature line does not parse as a record and is skipped.
    read(request, session, |line| {
        serde_json::from_str(&line).into_iter().for_each(&mut each);
        Ok(())
    })
    .await
}

async fn list(args: &ListAuditArgs, session: &Session, console: &mut Console) -> Result<(), Failure> {
    let since = args.since.time(console.now());
    let mut items: Vec<AuditRecord> = Vec::new();
    records(ExportAuditRequest { since: Some(since), ..ExportAuditRequest::default() }, session, |record| {
        items.push(record)
    })
    .await?;
    if !console.is_human_readable() {
        return console.document(&Document::new("AuditRecordList", &Items { items: &items }));
    }
    let mut table = Table::new(["AT", "BY", "ACTION", "WHAT"]);
    for AuditRecord { at_ms, by, action, what, .. } in items {
        table.row([format_timestamp(Some(&timestamp(at_ms))), short_actor(&by), action, what]);
    }
    console.table(&table)
}

/// Returns the actor of a record without the fleet's ID and without a machine's key, such as `user ann`.
fn short_actor(actor: &str) -> String {
    match actor.strip_prefix("spiffe://").and_then(|id| id.split_once('/')) {
        Some((_fleet, path)) => path.replacen('/', " ", 1),
        None => actor.split(" with key ").next().unwrap_or(actor).to_owned(),
    }
}

async fn export(session: &Session, console: &mut Console) -> Result<(), Failure> {
    let mut block = String::new();
    read(ExportAuditRequest::default(), session, |line| {
        // An empty last block would be printed as an empty line after the signature.
        if block.len() >= BLOCK_BYTES {
            console.data(&std::mem::take(&mut block))?;
        }
        block.push_str(&line);
        block.push('\n');
        Ok(())
    })
    .await?;
    console.data(&block)
}

/// Verifies an exported audit log against the pin of the fleet's root CA, without contacting a
/// server.
pub(super) fn verify(
    args: &VerifyAuditArgs,
    globals: &Globals,
    environment: &Environment,
    console: &mut Console,
) -> Result<Exit, Failure> {
    let pin = context::trusted_pin(args.ca.as_deref(), globals, environment)?;
    let failed = |error: AuditError| {
        Failure::new(Exit::Invalid, format!("{}: {}", args.file.display(), plain(&error.to_string())))
    };
    let verified = if args.file == Path::new("-") {
        verify_export(std::io::stdin().lock(), pin)
    } else {
        std::fs::File::open(&args.file)
            .map_err(AuditError::Io)
            .and_then(|file| verify_export(BufReader::new(file), pin))
    };
    let Verified { head, server } = verified.map_err(failed)?;
    let (records, signed) = (head.last, format_timestamp(Some(&timestamp(head.signed_ms))));
    let (fleet, server) = (plain(&head.fleet), plain(&server));
    let message = format!(
        "{}: intact; {records} records of fleet {fleet}, signed by server {server} at {signed}",
        args.file.display()
    );
    let output = VerifiedLog { file: &args.file, fleet: &fleet, records, signed, server: &server };
    console.print_result("AuditExport", &output, &message, &message)?;
    Ok(Exit::Done)
}
