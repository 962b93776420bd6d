//! `muster node wipe-disk`: gives or cancels the consent to destroy the data on disks.

use muster_model::Pool;
use muster_model::install::disk::Disk;
use muster_proto::admin::v1::{Node, WipeDiskRequest};
use muster_proto::enrolment::v1::Phase;

use super::{args::WipeDiskArgs, change_each, changed};
use crate::client::{Session, request_id};
use crate::console::{Console, Items, plain};
use crate::exit::{Exit, Failure};
use crate::show;

/// A machine, and the disks that it may wipe. No disks cancel its consent.
type Consent = (Node, Vec<Disk>);

pub(super) async fn run(
    args: &WipeDiskArgs,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<Exit, Failure> {
    let consents = if let Some(pool) = &args.pool {
        Box::pin(of_pool(pool, args, session, cluster, console)).await?
    } else {
        let node = session.node_to_change(args.node.as_deref().unwrap_or_default(), cluster).await?;
        let disks = args.disks.iter().map(|id| named_disk(&node, id)).collect::<Result<_, _>>()?;
        vec![(node, disks)]
    };
    if consents.is_empty() {
        console.info(if args.cancel { "no machine of the pool has a consent" } else { "no disk needs a consent" });
        return Ok(Exit::Done);
    }
    if !args.cancel && !args.dry_run {
        console.confirm(&question(&consents), args.yes)?;
    }
    let nodes: Vec<Node> = consents.iter().map(|(node, _)| node.clone()).collect();
    let call = async |node: &Node| {
        let disks = consents.iter().filter(|(own, _)| own.id == node.id).flat_map(|(_, disks)| disks);
        let request = WipeDiskRequest {
            request_id: request_id(),
            node: node.id.clone(),
            disks: disks.map(|disk| disk.id.clone()).collect(),
            facts_revision: node.facts_revision,
            dry_run: args.dry_run,
        };
        session.call(async |client| client.nodes().wipe_disk(request.clone()).await).await
    };
    if args.dry_run {
        Box::pin(change_each(&nodes, "accepted", call, |_, _, _| Ok(()), console)).await?;
        let what = format!("Destroy all data on:\n{}", disk_lines(&consents).join("\n"));
        let names: Vec<String> = nodes.iter().map(|node| plain(&show::node_name(node))).collect();
        let list = Items { items: nodes.as_slice() };
        return console.print_dry_run("NodeList", &list, &names.join("\n"), &what).map(|()| Exit::Done);
    }
    let report = |_: &Node, after: Node, console: &mut Console| match after.wipe_disks.as_slice() {
        [] => changed(&after, "has no consent to wipe a disk", console),
        disks => changed(&after, &plain(&format!("may wipe disk {}", disks.join(" and "))), console),
    };
    change_each(&nodes, "changed", call, report, console).await?;
    match nodes.as_slice() {
        _ if args.cancel => {}
        [node] => console.next(&plain(&format!("muster wait node/{} --for phase=Ready", node.id))),
        _ => console.next("muster get nodes -w"),
    }
    Ok(Exit::Done)
}

/// Returns the consents that change in the pool `name`, and warns of the machines that it must skip.
async fn of_pool(
    name: &str,
    args: &WipeDiskArgs,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<Vec<Consent>, Failure> {
    let cluster = session.chosen_cluster(cluster).await?;
    let spec = show::spec(&cluster);
    let Some(pool) = spec.pool(name).filter(|pool| !pool.install.os_image.is_empty()) else {
        let problem = format!("cluster {} has no pool {name:?} with an install.osImage", spec.name);
        return Err(Failure::new(Exit::Invalid, plain(&problem)));
    };
    let mut consents = Vec::new();
    for node in session.nodes_in(&cluster.id).await?.into_iter().filter(|node| node.pool == name) {
        match if args.cancel { Ok(Vec::new()) } else { selected_disks(&node, pool) } {
            Ok(disks) if disks.iter().map(|disk| &disk.id).eq(&node.wipe_disks) => {}
            Ok(disks) if disks.is_empty() && !args.cancel => {}
            Ok(disks) => consents.push((node, disks)),
            Err(why) => console.warn(&plain(&format!("warning: {} is skipped: {why}", show::label(&node)))),
        }
    }
    Ok(consents)
}

/// Returns the disks to which the machine installs its OS, sorted by ID. Returns none unless it waits
/// for that installation.
fn selected_disks(node: &Node, pool: &Pool) -> Result<Vec<Disk>, String> {
    let is_waiting = node.phase() == Phase::Installing && !node.os_installed;
    let Some(facts) = node.facts.as_ref().filter(|facts| is_waiting && facts.runs_from_memory) else {
        return Ok(Vec::new());
    };
    let disks = pool.disk_of(&node.name).select(&facts.disks, pool.install.mirror, 0)?;
    match disks.iter().find(|disk| disk.id.is_empty()) {
        Some(disk) => Err(format!("disk {disk} has no unique WWID or serial number")),
        None => Ok(disks.into_iter().cloned().collect()),
    }
}

/// Returns the machine's disk with this ID. Fails if it has none.
fn named_disk(node: &Node, id: &str) -> Result<Disk, Failure> {
    let mut disks = node.facts.iter().flat_map(|facts| &facts.disks);
    disks.find(|disk| !id.is_empty() && disk.id == id).cloned().ok_or_else(|| {
        let failure =
            Failure::new(Exit::Invalid, plain(&format!("{} has no disk with the ID {id:?}", show::label(node))));
        failure.with_next(plain(&format!("muster describe node {}", node.id)))
    })
}

/// Returns one line for each disk.
fn disk_lines(consents: &[Consent]) -> Vec<String> {
    let line = |node: &Node, disk: &Disk| plain(&format!("  {}: {disk}", show::label(node)));
    consents.iter().flat_map(|(node, disks)| disks.iter().map(|it| line(node, it))).collect()
}

/// Returns the confirmation prompt, with one line for each disk.
fn question(consents: &[Consent]) -> String {
    let lines = disk_lines(consents);
    let what = if lines.len() == 1 { "this disk".to_owned() } else { format!("these {} disks", lines.len()) };
    format!("{}\nPermanently destroy all data on {what}?", lines.join("\n"))
}

#[cfg(test)]
mod tests {
    use muster_model::{Facts, Role};

    use super::*;

    #[test]
    fn pool_lists_only_the_selected_disks_of_machines_that_wait_for_their_os() {
        let disk = |id: &str, size| Disk { id: id.into(), name: format!("sd{id}"), size, ..Disk::default() };
        let disks = vec![disk("b", 480), disk("data", 4000), disk("a", 480)];
        let facts = Facts { runs_from_memory: true, disks, ..Facts::default() };
        let waiting =
            Node { name: "w1".into(), phase: Phase::Installing.into(), facts: Some(facts.into()), ..Node::default() };
        let mut pool = Pool::new("worker", Role::Worker);
        pool.install.mirror = true;
        assert!(selected_disks(&waiting, &pool).unwrap_err().starts_with("3 disks match"));
        pool.install.disk.max_size = "1K".into();
        assert_eq!(
            question(&[(waiting.clone(), selected_disks(&waiting, &pool).unwrap())]),
            "  w1: sda (480 B, ID a)\n  w1: sdb (480 B, ID b)\nPermanently destroy all data on these 2 disks?"
        );
        for node in [Node { os_installed: true, ..waiting.clone() }, Node { phase: Phase::Ready.into(), ..waiting }] {
            assert_eq!(selected_disks(&node, &pool), Ok(Vec::new()));
        }
    }
}
