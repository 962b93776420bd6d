//! `muster node import`: reads an inventory file and lists its machines as nodes in a cluster's
//! pools.

use muster_proto::admin::v1::ApplyClusterRequest;

use crate::client::{Session, request_id};
use crate::common_args::Format;
use crate::console::{Console, Document, plain, read_file};
use crate::exit::{Exit, Failure};
use crate::node::args::ImportNodesArgs;
use crate::{inventory, show};

pub(crate) async fn run(
    args: &ImportNodesArgs,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<Exit, Failure> {
    let invalid = |why: String| Failure::new(Exit::Invalid, format!("{}: {}", args.file.display(), plain(&why)));
    let content = read_file(&args.file, inventory::BYTES_MAX, console)?;
    let listed = inventory::decode(&content).and_then(|text| inventory::read(&text)).map_err(invalid)?;
    listed.notes.iter().for_each(|note| console.warn(&plain(note)));
    let cluster = session.chosen_cluster(cluster).await?;
    let mut spec = show::spec(&cluster);
    inventory::add_named_nodes(&mut spec, listed, args.rename).map_err(invalid)?;
    let request = ApplyClusterRequest {
        request_id: request_id(),
        spec: Some((&spec).into()),
        dry_run: args.dry_run,
        ..ApplyClusterRequest::default()
    };
    let applied = session.call_slow(async |client| client.clusters().apply_cluster(request.clone()).await).await?;
    match console.format {
        Format::Json | Format::Yaml => console.document(&Document::new("ApplyClusterResponse", &applied))?,
        Format::Table | Format::Wide | Format::Name => {
            let dry = if args.dry_run { " (dry run)" } else { "" };
            console.data(&format!("cluster/{} {}{dry}", plain(&spec.name), plain(&applied.outcome)))?;
            for change in &applied.changes {
                console.data(&format!("  {}", plain(change)))?;
            }
        }
    }
    applied.notes.iter().for_each(|note| console.warn(&plain(note)));
    console.next(if args.dry_run {
        "run the command again without --dry-run"
    } else {
        "boot the machines; once they are pending approval: muster node approve --matching"
    });
    Ok(Exit::Done)
}
