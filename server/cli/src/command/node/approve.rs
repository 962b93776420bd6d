//! `muster node approve`. The request names the key and facts that the operator saw, and is refused
//! if they have changed.

use muster_cluster::names::check_subdomain;
use muster_proto::admin::v1::{ApproveNodeRequest, Cluster, Node};

use super::changed;
use crate::args::ApproveArgs;
use crate::client::{Session, request_id};
use crate::command::compare::{Applicant, compare};
use crate::console::{Console, plain};
use crate::exit::{Exit, Failure};
use crate::show;

pub(super) async fn run(
    args: &ApproveArgs,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<Exit, Failure> {
    if let Some(name) = &args.name {
        check_subdomain(name).map_err(|message| Failure::new(Exit::Invalid, message))?;
    }
    // Not narrowed by --cluster: a machine that waits is in no cluster yet.
    let node = session.node_to_change(args.node.as_deref().unwrap_or_default(), None).await?;
    let place = place(args, &node, session, cluster).await?;
    let mut fields = show::Fields::default();
    fields.add("Node", node.id.clone()).add("Key fingerprint", node.key_fingerprint.clone());
    show::claims(&mut fields, &node);
    let refuse = format!("muster node deny {}", plain(&node.id));
    let applicant = Applicant { kind: "node", fingerprint: &node.key_fingerprint, fields, refuse };
    compare(&applicant, args.fingerprint.as_deref(), args.yes, console)?;
    if args.force {
        console.confirm("With --force a node that works may lose its place to this machine. Go on?", args.yes)?;
    }
    let request = ApproveNodeRequest {
        request_id: request_id(),
        node: node.id.clone(),
        key_fingerprint: node.key_fingerprint.clone(),
        facts_revision: node.facts_revision,
        cluster: place.cluster,
        pool: place.pool,
        name: args.name.clone().unwrap_or_default(),
        replace: args.replace,
        beside: args.beside,
        undo: args.undo,
        force: args.force,
    };
    let after = session.call(async |mut client| client.approve_node(request.clone()).await).await?;
    changed(&after, "approved", console)?;
    let next = match after.next.as_str() {
        "" => format!("muster wait node/{} --for phase=Ready", after.id),
        next => next.to_owned(),
    };
    console.next(&plain(&next));
    Ok(Exit::Done)
}

#[derive(Debug, Default, PartialEq, Eq)]
struct TargetPool {
    cluster: String,
    pool: String,
}

/// Where the node goes, as far as the options say.
async fn place(
    args: &ApproveArgs,
    node: &Node,
    session: &Session,
    cluster: Option<&str>,
) -> Result<TargetPool, Failure> {
    let named = cluster.or(Some(node.cluster.as_str()).filter(|cluster| !cluster.is_empty()));
    if args.pool.is_none() && args.role.is_none() {
        return Ok(TargetPool { cluster: cluster.unwrap_or_default().to_owned(), pool: String::new() });
    }
    let cluster = session.chosen_cluster(named).await?;
    let pool = match (&args.pool, &args.role) {
        (Some(pool), _) => pool.clone(),
        (None, Some(role)) => pool_of_role(&cluster, role)?,
        (None, None) => String::new(),
    };
    Ok(TargetPool { cluster: show::cluster_name(&cluster), pool })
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
        .with_next("say which with --pool")),
    }
}

#[cfg(test)]
mod tests {
    use muster_cluster::{ClusterSpec, Pool, Role};

    use super::*;

    fn mk_cluster(pools: &[(&str, Role)]) -> Cluster {
        let pools = pools.iter().map(|(name, role)| Pool::new(name, *role)).collect();
        let spec = ClusterSpec { name: "prod".into(), pools, ..ClusterSpec::default() };
        Cluster { spec: Some((&spec).into()), ..Cluster::default() }
    }

    #[test]
    fn a_role_means_the_only_pool_of_it() {
        let cluster = mk_cluster(&[("cp", Role::ControlPlane), ("w1", Role::Worker), ("w2", Role::Worker)]);
        assert_eq!(pool_of_role(&cluster, "control-plane"), Ok("cp".to_owned()));
        let failure = pool_of_role(&cluster, "worker").unwrap_err();
        assert_eq!(failure.exit, Exit::Usage);
        assert!(failure.message.contains("w1, w2"), "{failure}");
        assert_eq!(pool_of_role(&mk_cluster(&[]), "worker").unwrap_err().exit, Exit::Conflict);
    }
}
