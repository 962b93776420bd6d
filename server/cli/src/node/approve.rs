//! `muster node approve` for a single machine. Approval fails if the machine's key or reported
//! facts have changed since they were shown to the user.

use muster_model::names::check_subdomain;
use muster_proto::admin::v1::{ApproveNodeRequest, Cluster, ListNodesRequest, NameSuggestion, Node};

use super::{approval, approved};
use crate::client::Session;
use crate::console::{Console, plain};
use crate::exit::{Exit, Failure};
use crate::fingerprint::{Applicant, confirm_fingerprint};
use crate::node::args::ApproveArgs;
use crate::node::output::add_reported_facts;
use crate::show::{self, Fields};

pub(crate) async fn run(
    args: &ApproveArgs,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<Exit, Failure> {
    if let Some(name) = &args.name {
        check_subdomain(name).map_err(|message| Failure::new(Exit::Invalid, message))?;
    }
    // Ignore `--cluster` for the lookup, because a pending machine is not in a cluster yet.
    let text = args.nodes.first().map_or("", String::as_str);
    // A hostname is self-reported, so it may select the machine only if the key is then compared.
    let is_compared = args.fingerprint.is_some() || !args.yes;
    let node = if is_compared { session.node(text, None).await? } else { session.node_to_change(text, None).await? };
    let named = cluster.or(Some(node.cluster.as_str()).filter(|cluster| !cluster.is_empty()));
    let target = target(args, session, named).await?;
    confirm_node_fingerprint(&node, args.fingerprint.as_deref(), args.yes, console)?;
    if args.force {
        console.confirm("With --force, this machine may replace a working node. Continue?", args.yes)?;
    }
    let is_new = args.name.is_none() && !args.replace && node.restorable_name.is_empty();
    let offer = if is_new { offer(&node, target.as_ref(), session).await? } else { None };
    let name = match &offer {
        Some(offer) if console.interactive && !args.yes => prompt_for_name(offer, console)?,
        _ => args.name.clone().unwrap_or_default(),
    };
    let destination =
        target.unwrap_or(TargetPool { cluster: cluster.unwrap_or_default().to_owned(), ..Default::default() });
    let request = ApproveNodeRequest {
        cluster: destination.cluster,
        pool: destination.pool,
        name,
        replace: args.replace,
        alongside: args.alongside,
        force: args.force,
        ..approval(&node)
    };
    let after = session.call(async |client| client.nodes().approve_node(request.clone()).await).await?;
    approved(&after, console)?;
    if let Some(offer) = offer.filter(|offer| request.name.is_empty() && offer.name != after.name) {
        let why = if offer.note.is_empty() { "there was no prompt, and its pool has no `names:`" } else { &offer.note };
        console.info(&format!("Its name was generated instead of using a self-reported one: {}.", plain(why)));
    }
    let next = match after.next.as_str() {
        "" => format!("muster wait node/{} --for phase=Ready", after.id),
        next => next.to_owned(),
    };
    console.next(&plain(&next));
    Ok(Exit::Done)
}

/// Returns the node name that the Muster servers suggest for a machine that is being approved into
/// pool `to`.
async fn offer(node: &Node, to: Option<&TargetPool>, session: &Session) -> Result<Option<NameSuggestion>, Failure> {
    let Some(to) = to.filter(|_| node.offer.is_some()) else { return Ok(node.offer.clone()) };
    let request =
        ListNodesRequest { node: node.id.clone(), suggest_name_for: to.path(), ..ListNodesRequest::default() };
    let found = session.nodes(&request).await?;
    Ok(found.into_iter().find(|found| found.id == node.id).and_then(|found| found.offer))
}

/// Prompts for a node name until the input is valid. Empty input selects the name suggested in
/// `offer`.
fn prompt_for_name(offer: &NameSuggestion, console: &mut Console) -> Result<String, Failure> {
    if !offer.note.is_empty() {
        console.warn(&format!("Note: {}.", plain(&offer.note)));
    }
    let default = if offer.name.is_empty() { "generated from pool and id" } else { &offer.name };
    loop {
        let typed = console.ask(&format!("Name [{}]:", plain(default)))?;
        if typed.is_empty() {
            return Ok(offer.name.clone());
        }
        match check_subdomain(&typed) {
            Ok(()) => return Ok(typed),
            Err(why) => console.warn(&why),
        }
    }
}

/// The pool that a machine is approved into, identified by cluster and pool name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct TargetPool {
    pub(crate) cluster: String,
    pub(crate) pool: String,
    /// `worker` or `control-plane`.
    pub(crate) role: String,
}

impl TargetPool {
    /// Returns `CLUSTER/POOL`.
    pub(super) fn path(&self) -> String {
        format!("{}/{}", self.cluster, self.pool)
    }
}

/// Resolves `--pool` or `--role` to a pool. Returns `None` if neither is set.
pub(super) async fn target(
    args: &ApproveArgs,
    session: &Session,
    cluster: Option<&str>,
) -> Result<Option<TargetPool>, Failure> {
    let Some(word) = args.pool.as_ref().or(args.role.as_ref()) else { return Ok(None) };
    let cluster = session.chosen_cluster(cluster).await?;
    let pool = if args.pool.is_some() { word.clone() } else { pool_of_role(&cluster, word)? };
    let role = show::spec(&cluster).pool(&pool).map(|pool| pool.role.to_string()).unwrap_or_default();
    Ok(Some(TargetPool { cluster: show::cluster_name(&cluster), pool, role }))
}

fn pool_of_role(cluster: &Cluster, role: &str) -> Result<String, Failure> {
    let name = plain(&show::cluster_name(cluster));
    let spec = show::spec(cluster);
    let pools = spec.pools.iter().filter(|pool| pool.role.word() == role);
    let pools: Vec<&str> = pools.map(|pool| pool.name.as_str()).collect();
    match pools.as_slice() {
        [only] => Ok((*only).to_owned()),
        [] => Err(Failure::new(Exit::Conflict, format!("cluster {name} has no pool of role {role}"))
            .with_next("muster get pools")),
        several => Err(Failure::new(
            Exit::Usage,
            format!("cluster {name} has several pools of role {role}: {}", plain(&several.join(", "))),
        )
        .with_next("select one with --pool instead of --role")),
    }
}

/// Verifies the key fingerprint of a machine that is pending approval.
///
/// # Errors
/// See [`confirm_fingerprint`].
pub(crate) fn confirm_node_fingerprint(
    node: &Node,
    typed: Option<&str>,
    yes: bool,
    console: &mut Console,
) -> Result<(), Failure> {
    let mut fields = Fields::default();
    fields.add("Node", node.id.clone()).add("Key fingerprint", node.key_fingerprint.clone());
    add_reported_facts(&mut fields, node);
    let refuse = format!("muster node deny {}", plain(&node.id));
    let applicant = Applicant { kind: "node", fingerprint: &node.key_fingerprint, fields, refuse };
    confirm_fingerprint(&applicant, typed, yes, console)
}

#[cfg(test)]
mod tests {
    use muster_model::{ClusterSpec, Pool, Role};

    use super::*;

    fn mk_cluster(pools: &[(&str, Role)]) -> Cluster {
        let pools = pools.iter().map(|(name, role)| Pool::new(name, *role)).collect();
        let spec = ClusterSpec { name: "prod".into(), pools, ..ClusterSpec::default() };
        Cluster { spec: Some((&spec).into()), ..Cluster::default() }
    }

    #[test]
    fn role_resolves_to_a_pool_only_if_exactly_one_pool_has_that_role() {
        let cluster = mk_cluster(&[("cp", Role::ControlPlane), ("w1", Role::Worker), ("w2", Role::Worker)]);
        assert_eq!(pool_of_role(&cluster, "control-plane"), Ok("cp".to_owned()));
        let failure = pool_of_role(&cluster, "worker").unwrap_err();
        assert_eq!(failure.exit, Exit::Usage);
        assert!(failure.message.contains("w1, w2"), "{failure}");
        assert_eq!(pool_of_role(&mk_cluster(&[]), "worker").unwrap_err().exit, Exit::Conflict);
    }
}
