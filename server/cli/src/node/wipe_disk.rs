//! `muster node wipe-disk`: gives or cancels the consent to destroy the data on a disk.

use muster_proto::admin::v1::{Node, WipeDiskRequest};

use super::{args::WipeDiskArgs, changed};
use crate::client::{Session, request_id};
use crate::console::{Console, plain};
use crate::exit::{Exit, Failure};
use crate::show;

pub(super) async fn run(
    args: &WipeDiskArgs,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<Exit, Failure> {
    let node = session.node_to_change(&args.node, cluster).await?;
    if let Some(disk) = &args.disk {
        console.confirm(&plain(&question(&node, disk)?), args.yes)?;
    }
    let request = WipeDiskRequest {
        request_id: request_id(),
        node: node.id.clone(),
        disk: args.disk.clone().unwrap_or_default(),
        facts_revision: node.facts_revision,
    };
    let after = session.call(async |client| client.nodes().wipe_disk(request.clone()).await).await?;
    if args.cancel {
        return changed(&after, "has no consent to wipe a disk", console).map(|()| Exit::Done);
    }
    changed(&after, &plain(&format!("may wipe disk {}", request.disk)), console)?;
    console.next(&plain(&format!("muster wait node/{} --for phase=Ready", node.id)));
    Ok(Exit::Done)
}

/// Returns the confirmation prompt for the disk with this ID. Fails if the machine has no such disk.
fn question(node: &Node, id: &str) -> Result<String, Failure> {
    let name = show::label(node);
    let mut disks = node.facts.iter().flat_map(|facts| &facts.disks);
    let Some(disk) = disks.find(|disk| !id.is_empty() && disk.id == id) else {
        let failure = Failure::new(Exit::Invalid, plain(&format!("{name} has no disk with the ID {id:?}")));
        return Err(failure.with_next(plain(&format!("muster describe node {}", node.id))));
    };
    Ok(format!("Permanently destroy all data on this disk of {name}: {disk}?"))
}
