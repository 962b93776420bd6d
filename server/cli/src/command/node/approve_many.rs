//! `muster node approve --matching` and `--returned`: approves all waiting machines that the fleet
//! recognises, with one confirmation.

use std::path::Path;

use muster_cluster::ClusterSpec;
use muster_proto::admin::v1::{ListClustersRequest, ListNodesRequest};

use super::changed;
use super::known::{Fingerprints, Known, known};
use crate::args::ApproveArgs;
use crate::client::Session;
use crate::command::pin::read_file;
use crate::console::{Console, Table, plain};
use crate::exit::{Exit, Failure};
use crate::show;

/// Maximum size of a fingerprint file: ten thousand lines with the longest names.
const FILE_BYTES_MAX: u64 = 4 * 1024 * 1024;

pub(super) async fn run(
    args: &ApproveArgs,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<Exit, Failure> {
    let cluster = cluster.unwrap_or_default().to_owned();
    let clusters = ListClustersRequest { cluster: cluster.clone() };
    let clusters = session.call(async |mut client| client.list_clusters(clusters.clone()).await).await?;
    let specs: Vec<ClusterSpec> = clusters.items.iter().map(show::spec).collect();
    let nodes = ListNodesRequest { cluster, ..ListNodesRequest::default() };
    let nodes = session.call(async |mut client| client.list_nodes(nodes.clone()).await).await?.items;
    let fingerprints = args.fingerprints.as_deref().map(|file| read_fingerprints(file, console)).transpose()?;
    let mut known = known(nodes.iter(), &specs, &fingerprints.unwrap_or_default());
    known.retain(|known| known.replaces == args.returned);
    if known.is_empty() {
        console.say(if args.returned {
            "No worker waits that has lost its keys. One that has just come is known within ten seconds. Control planes, and machines whose marks are unclear, are approved one by one."
        } else {
            "No machine waits that a cluster file names."
        });
        console.next("muster get nodes");
        return Ok(Exit::Done);
    }
    console.warn(table(&known).render(false).trim_end());
    let mut refused = known.iter().filter(|known| known.left_out.is_some()).count();
    known.retain(|known| known.left_out.is_none());
    console.confirm(
        &match known.len() {
            1 => "Let this machine in under that name?".to_owned(),
            all => format!("Let these {all} machines in, each under that name?"),
        },
        args.yes || known.is_empty(),
    )?;
    for known in known {
        match session.call(async |mut client| client.approve_node(known.approval()).await).await {
            Ok(after) => changed(&after, "approved", console)?,
            Err(failure) => {
                refused += 1;
                console.warn(&format!("{} was not approved: {}", plain(known.name), failure.message));
            }
        }
    }
    if refused == 0 {
        console.next("muster get nodes -w");
        Ok(Exit::Done)
    } else {
        Err(Failure::new(Exit::Conflict, format!("{refused} were not approved")).with_next("muster get nodes; or repeat with --fingerprints FILE, lines of `NAME sha256:HEX` from the machines' consoles"))
    }
}

fn table(all: &[Known<'_>]) -> Table {
    let mut table = Table::new(["NODE", "CLUSTER", "POOL", "ID", "FINGERPRINT", "KNOWN-BY", "DIFFERS"]);
    for known @ Known { machine, name, proof, .. } in all {
        let (by, remarks) = (proof.unwrap_or("claims only"), known.remarks());
        let remarks = if remarks.is_empty() { "-" } else { &remarks };
        let cells = [name, machine.cluster.as_str(), &machine.pool, &machine.id, &machine.key_fingerprint, by, remarks];
        table.row(cells.map(plain));
    }
    table
}

fn read_fingerprints(file: &Path, console: &mut Console) -> Result<Fingerprints, Failure> {
    let content = read_file(file, FILE_BYTES_MAX, console)?;
    let mut all = Fingerprints::new();
    for (number, line) in (1..).zip(String::from_utf8_lossy(&content).trim_start_matches('\u{feff}').lines()) {
        let wrong =
            |why: String| Failure::new(Exit::Invalid, plain(&format!("{}, line {number}: {why}", file.display())));
        let words: Vec<&str> = line.split_whitespace().take_while(|word| !word.starts_with('#')).collect();
        let (name, key) = match words[..] {
            [] => continue,
            [name, key] => (name, key.parse().map_err(|error| wrong(format!("{error}")))?),
            _ => {
                return Err(wrong("write the node's name, a blank, and sha256: with 64 hexadecimal digits".to_owned()));
            }
        };
        if all.insert(name.to_owned(), key).is_some() {
            return Err(wrong(format!("{name} stands here twice")));
        }
    }
    Ok(all)
}
