//! Bulk approval of pending machines. `muster node approve --matching` approves those listed in a
//! cluster file, and `--returned` approves former workers that have re-enrolled.

use std::path::Path;

use muster_model::ClusterSpec;
use muster_proto::admin::v1::{ApproveNodeRequest, ApproveNodesRequest, Node};

use super::approved;
use super::recognised::{Fingerprints, RecognisedMachine, partial_matches, recognised_machines};
use crate::client::Session;
use crate::console::{Console, Table, plain, read_file};
use crate::exit::{Exit, Failure};
use crate::node::args::ApproveArgs;
use crate::show;

/// Maximum size in bytes of the file passed to `--fingerprints`. It allows for 10,000 machines.
const FILE_BYTES_MAX: u64 = 4 * 1024 * 1024;

pub(crate) async fn run(
    args: &ApproveArgs,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<Exit, Failure> {
    let clusters = session.clusters(cluster.unwrap_or_default()).await?;
    let specs: Vec<ClusterSpec> = clusters.iter().map(show::spec).collect();
    let mut nodes = session.nodes_in("").await?;
    // A machine that differs from its entry in the cluster file has no cluster assigned.
    let is_selected = |name: &str| cluster.is_none() || name.is_empty() || specs.iter().any(|spec| spec.name == name);
    nodes.retain(|node| is_selected(&node.cluster));
    let fingerprints = args.fingerprints.as_deref().map(|file| read_fingerprints(file, console)).transpose()?;
    let mut known = recognised_machines(nodes.iter(), &specs, fingerprints.as_ref());
    known.retain(|known| known.replaces == args.returned);
    let mut almost = if args.matching { partial_matches(&nodes, &specs) } else { Vec::new() };
    almost.iter().for_each(|(id, why)| console.warn(&plain(&format!("SKIPPED: {id}: {why}"))));
    almost.dedup_by_key(|(id, _)| *id);
    if !almost.is_empty() {
        console.warn("Correct the inventory and import it again, or approve such a machine alone, with --name.");
    }
    if known.is_empty() && almost.is_empty() {
        console.info(if args.returned {
            "No returning worker is pending approval. Recognising one can take 10 seconds. Control planes, and \
             machines with ambiguous hardware identifiers, must be approved individually."
        } else {
            "No pending machine matches a named node in a cluster file."
        });
        console.next("muster get nodes");
        return Ok(Exit::Done);
    }
    if !known.is_empty() {
        console.warn(table(&known).render_within(console.table_width(), false).trim_end());
    }
    let excluded = almost.len() + known.iter().filter(|known| known.excluded.is_some()).count();
    known.retain(|known| known.excluded.is_none());
    console.confirm(
        &match known.len() {
            1 => "Approve this machine with that name?".to_owned(),
            all => format!("Approve these {all} machines with the listed names?"),
        },
        args.yes || known.is_empty(),
    )?;
    let approvals: Vec<ApproveNodeRequest> = known.iter().map(RecognisedMachine::approval).collect();
    let advice =
        "muster get nodes; or repeat with --fingerprints FILE, lines of `NAME sha256:HEX` from the machines' consoles";
    approve_each(&approvals, excluded, advice, session, console).await
}

/// Sends the approval requests, then returns an error with the hint `advice` if any machine was not
/// approved. That includes the machines that the caller skipped, whose number is `excluded`.
pub(super) async fn approve_each(
    approvals: &[ApproveNodeRequest],
    excluded: usize,
    advice: &str,
    session: &Session,
    console: &mut Console,
) -> Result<Exit, Failure> {
    let mut refused = excluded;
    for (request, result) in approvals.iter().zip(approve_all(session, approvals).await?) {
        match result {
            Ok(after) => approved(&after, console)?,
            Err(why) => {
                refused += 1;
                console.warn(&format!("{} was not approved: {why}", plain(&request.name)));
            }
        }
    }
    if refused > 0 {
        return Err(Failure::new(Exit::Conflict, format!("machines not approved: {refused}")).with_next(advice));
    }
    console.next("muster get nodes -w");
    Ok(Exit::Done)
}

/// Approves machines in batches. Returns, for each request, the approved node or the refusal.
pub async fn approve_all(
    session: &Session,
    approvals: &[ApproveNodeRequest],
) -> Result<Vec<Result<Node, String>>, Failure> {
    let mut results = Vec::new();
    for batch in approvals.chunks(muster_proto::APPROVALS_MAX) {
        let request = ApproveNodesRequest { approvals: batch.to_vec() };
        let response = session.call(async |client| client.nodes().approve_nodes(request.clone()).await).await?;
        results.extend(response.approvals.into_iter().map(|it| it.node.ok_or_else(|| plain(&it.refusal))));
    }
    Ok(results)
}

fn table(all: &[RecognisedMachine<'_>]) -> Table {
    let mut table = Table::new(["NODE", "CLUSTER", "POOL", "ID", "FINGERPRINT", "KNOWN-BY", "DIFFERS"]);
    for known @ RecognisedMachine { machine, name, proof, .. } in all {
        let (by, remarks) = (proof.unwrap_or("self-reported"), known.remarks());
        let remarks = if remarks.is_empty() { "-" } else { &remarks };
        let cells = [name, machine.cluster.as_str(), &machine.pool, &machine.id, &machine.key_fingerprint, by, remarks];
        table.row(cells.map(plain));
    }
    table
}

pub(super) fn read_fingerprints(file: &Path, console: &mut Console) -> Result<Fingerprints, Failure> {
    let content = read_file(file, FILE_BYTES_MAX, console)?;
    let mut all = Fingerprints::new();
    for (number, line) in (1..).zip(muster_common::text::read(&content).lines()) {
        let wrong =
            |why: String| Failure::new(Exit::Invalid, plain(&format!("{}, line {number}: {why}", file.display())));
        let words: Vec<&str> = line.split_whitespace().take_while(|word| !word.starts_with('#')).collect();
        let (name, key) = match words[..] {
            [] => continue,
            [name, key] => (name, key.parse().map_err(|error| wrong(format!("{error}")))?),
            _ => {
                return Err(wrong(
                    "expected a node name, a space, and sha256: followed by 64 hexadecimal digits".to_owned(),
                ));
            }
        };
        if all.insert(name.to_owned(), key).is_some() {
            return Err(wrong(format!("{name} is listed twice")));
        }
    }
    Ok(all)
}
