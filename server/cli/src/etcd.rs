//! Lists, defragments and removes the members of a cluster's etcd.

pub(crate) mod args;
mod defragment;
pub mod output;

use muster_proto::admin::v1::{Cluster, Etcd, EtcdMember, RemoveEtcdMemberRequest};

use crate::client::{Session, request_id};
use crate::common_args::{Format, GetArgs};
use crate::console::{Console, Document, optional, plain};
use crate::etcd::args::{EtcdCommand, RemoveEtcdMemberArgs};
use crate::etcd::output::{etcd_problem, etcd_table};
use crate::exit::{Exit, Failure};
use crate::show::{self, resources};

pub(super) async fn run(
    command: EtcdCommand,
    session: &Session,
    chosen: Option<&str>,
    console: &mut Console,
) -> Result<Exit, Failure> {
    match command {
        EtcdCommand::Defragment(args) => Box::pin(defragment::run(&args, chosen, session, console)).await?,
        EtcdCommand::Remove(args) => remove(&args, session, console).await?,
    }
    Ok(Exit::Done)
}

/// Prints the members that `args` selects.
pub(crate) fn list(args: &GetArgs, cluster: &Cluster, console: &mut Console) -> Result<(), Failure> {
    let observed = observed_etcd(cluster)?;
    let label = |member: &EtcdMember| format!("{}/{}", name(member), member.name);
    let etcd = &Etcd { members: resources::select(observed.members.clone(), args, label)?, ..observed.clone() };
    match console.format {
        _ if args.details => resources::print_details(&etcd.members, console)?,
        Format::Json | Format::Yaml => console.document(&Document::new("Etcd", etcd))?,
        Format::Name => {
            for member in &etcd.members {
                console.data(&name(member))?;
            }
        }
        Format::Table | Format::Wide => console.table(&etcd_table(&etcd.members))?,
    }
    // Warn that the list may be out of date.
    if let Some(message) = etcd_problem(etcd) {
        console.warn(&plain(&message));
    }
    Ok(())
}

async fn remove(args: &RemoveEtcdMemberArgs, session: &Session, console: &mut Console) -> Result<(), Failure> {
    let cluster = session.cluster(&args.name).await?;
    let of = show::cluster_name(&cluster);
    let etcd = observed_etcd(&cluster)?;
    let found = find_member(etcd, &args.member)
        .map_err(|failure| failure.with_next(format!("muster get etcd-members --cluster {of}")));
    // An outdated member list does not show that the member is gone.
    let Some(member) = optional(found, args.ignore_not_found && etcd.problem.is_empty(), console)?.cloned() else {
        return Ok(());
    };
    let called = if member.name.is_empty() { "never started".to_owned() } else { member.name.clone() };
    let urls = member.peer_urls.join(", ");
    let what =
        plain(&format!("Permanently remove {} {} ({called}, {urls}) from the etcd of {of}", member.role, member.id));
    console.confirm(&format!("{what}? The member's copy of the data becomes unusable."), args.yes || args.dry_run)?;
    let request = RemoveEtcdMemberRequest {
        request_id: request_id(),
        cluster: cluster.id.clone(),
        member: member.id.clone(),
        reason: args.reason.clone().unwrap_or_default(),
        dry_run: args.dry_run,
    };
    let after = session.call(async |client| client.clusters().remove_etcd_member(request.clone()).await).await?;
    if args.dry_run {
        return console.print_dry_run("Cluster", &after, &name(&member), &what);
    }
    console.print_result("Cluster", &after, &name(&member), &format!("{} is being removed", name(&member)))?;
    console.next(&format!("muster get etcd-members --cluster {of} shows when it is gone"));
    Ok(())
}

fn name(member: &EtcdMember) -> String {
    format!("etcd/{}", plain(&member.id))
}

/// Returns the cluster's etcd state as last observed by the leader of the Muster servers.
fn observed_etcd(cluster: &Cluster) -> Result<&Etcd, Failure> {
    cluster.etcd.as_ref().ok_or_else(|| {
        let name = plain(&show::cluster_name(cluster));
        let why = "its members have not been observed yet";
        Failure::new(Exit::Conflict, format!("no etcd status for cluster {name}: {why}"))
            .with_next(format!("muster describe cluster {name}"))
    })
}

/// Finds a member by ID or unique prefix. An exact match takes precedence.
fn find_member<'a>(etcd: &'a Etcd, text: &str) -> Result<&'a EtcdMember, Failure> {
    let text = text.strip_prefix("etcd/").unwrap_or(text).to_ascii_lowercase();
    if let Some(exact) = etcd.members.iter().find(|member| member.id == text) {
        return Ok(exact);
    }
    let found: Vec<&EtcdMember> = etcd.members.iter().filter(|member| member.id.starts_with(&text)).collect();
    match found[..] {
        [only] if !text.is_empty() => Ok(only),
        [] => Err(Failure::not_found(format!("etcd has no member {:?}", plain(&text)))),
        _ => {
            let ids: Vec<String> = found.iter().map(|member| plain(&member.id)).collect();
            Err(Failure::new(
                Exit::Conflict,
                format!("{:?} does not identify a single member: {}", plain(&text), ids.join(", ")),
            ))
        }
    }
}
