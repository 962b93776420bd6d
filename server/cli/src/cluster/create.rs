//! `muster cluster create`: creates a cluster with one pool per role.

use muster_kubeadm::cluster_spec::{check_endpoint, check_version};
use muster_model::{
    ClusterSpec, KeyAlgorithm, Kubernetes, Pool, Role,
    enums::UnknownVariant,
    names::{check_label, check_subnets},
};
use muster_proto::admin::v1::CreateClusterRequest;

use super::addons::Addons;
use super::{add_machines_hint, print_new_cluster, with_name_conflict_hint};
use crate::client::{Session, request_id};
use crate::cluster::args::CreateArgs;
use crate::console::Console;
use crate::exit::{Exit, Failure};

/// Validates the arguments without contacting a server.
pub(super) fn check(args: &CreateArgs) -> Result<(), Failure> {
    let subnets = [&args.pod_subnet, &args.service_subnet];
    check_settings(&args.name, &args.endpoint, &args.kubernetes, subnets)?;
    key_algorithm(args).map(|_| ())
}

fn key_algorithm(args: &CreateArgs) -> Result<Option<KeyAlgorithm>, Failure> {
    let parsed = args.key_algorithm.as_deref().map(str::parse).transpose();
    parsed.map_err(|error: UnknownVariant| Failure::new(Exit::Invalid, format!("--key-algorithm: {error}")))
}

/// Validates the settings common to `cluster create` and `cluster import`.
pub(super) fn check_settings(
    name: &str,
    endpoint: &str,
    version: &str,
    subnets: [&Option<String>; 2],
) -> Result<(), Failure> {
    check_label(name)
        .and_then(|()| check_endpoint(endpoint))
        .and_then(|()| check_version(version))
        .and_then(|()| subnets.into_iter().flatten().try_for_each(|subnet| check_subnets(subnet)))
        .map_err(|message| Failure::new(Exit::Invalid, message))
}

pub(crate) async fn run(args: CreateArgs, session: &Session, console: &mut Console) -> Result<(), Failure> {
    let key_algorithm = key_algorithm(&args)?;
    let CreateArgs {
        name,
        endpoint,
        kubernetes,
        key_algorithm: _,
        admission,
        names,
        pod_subnet,
        service_subnet,
        dns_domain,
        manifest,
    } = args;
    let addons = Addons::of_manifests(&manifest, console)?;
    let kubernetes = Kubernetes {
        version: kubernetes,
        endpoint,
        pod_subnet: pod_subnet.unwrap_or_default(),
        service_subnet: service_subnet.unwrap_or_default(),
        dns_domain: dns_domain.unwrap_or_default(),
        ..Kubernetes::default()
    };
    let pools = Pool::one_per_role().into_iter().map(|pool| Pool {
        admission: (pool.role == Role::Worker).then_some(admission),
        names: names.clone(),
        ..pool
    });
    let spec =
        ClusterSpec { name: name.clone(), kubernetes, key_algorithm, pools: pools.collect(), ..ClusterSpec::default() };
    let request = CreateClusterRequest {
        request_id: request_id(),
        spec: Some((&spec).into()),
        addons: Some(addons.sources.clone()),
    };
    let bar = console.spinner("generating the cluster's keys and certificates");
    let created = session.call(async |client| client.clusters().create_cluster(request.clone()).await).await;
    bar.finish_and_clear();
    let created = created.map_err(|failure| with_name_conflict_hint(failure, &name))?;
    print_new_cluster(&created, "created", console)?;
    addons.warn(&created, console);
    console.next(&add_machines_hint(&created, session).await);
    Ok(())
}
