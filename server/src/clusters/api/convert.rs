//! Plans and starts the conversion of an adopted cluster to kubeadm's layout. See docs/reference/conversion.md.

use std::{collections::BTreeMap, mem};

use muster_kubeadm::conversion::{self, Converted, Options, ReportedNode};
use muster_model::{
    ClusterSpec,
    conversion::{LayoutChange, PKI_DIRECTORY},
};
use muster_proto::{
    admin::v1::{ConversionPlan, ConvertClusterRequest, Problem, problem::Kind},
    fix,
};
use muster_secrets::pki::{self, file};
use muster_state::{
    Request as StateRequest, State,
    command::{ConvertCluster, EtcdCa, StartRollout},
    configuration::Expected,
    conversion::Conversion,
    maintenance::record::RolloutOptions,
    record::{Cluster, Node},
};
use serde_json::json;
use sha2::{Digest as _, Sha256};
use tonic::Request;

use super::{apply::virtual_ip, import::pki_files};
use crate::{
    api::admin::{
        RpcResult,
        call::read_mutation,
        resolve,
        stream::{self, ResponseStream},
    },
    clusters::{self, client_identity, create::PkiFiles, spec},
    context::{OperationError, Server},
    kubernetes::{
        self,
        access::{self, Identity},
        error::LinkError,
    },
    maintenance::{
        api::render,
        generations::{self, Observed},
        kubernetes::plan::inspect_and_plan,
        rollout_plan::{self, RolloutPlan},
    },
    operations,
    store::ProposeError,
};

/// The maximum number of a plan's blockers from the nodes' reports. Each machine may report different ones.
const OBSTACLES_SHOWN: usize = 20;
/// The number of generations by which a conversion can put the nodes ahead of a backup from before it.
const GENERATIONS_OF_CONVERSION: u64 = 2;
/// What Kubespray does to a converted cluster.
const KUBESPRAY_NOTE: &str = "do not run Kubespray on this cluster again. cluster.yml, upgrade-cluster.yml and scale.yml \
    would write their kubelet settings and kubeadm-config over Muster's and, where etcd is converted, start its service \
    on the data and ports of the static Pod. reset.yml and remove-node.yml would delete etcd's data";
/// What happens to the proxies from which the nodes move to the endpoint.
const PROXY_NOTE: &str = "the workers' local proxies keep running, but Muster does not update their lists of control \
    planes, and new nodes get none: point whatever else uses them, such as a network plugin, to the endpoint";

/// A planned conversion.
struct Planned {
    /// The command that starts a new conversion. `None` if the rollout only continues one, or nothing may start.
    command: Option<Box<ConvertCluster>>,
    plan: RolloutPlan,
    /// The changes to the cluster file, one line each.
    changes: Vec<String>,
    notes: Vec<String>,
}

impl Planned {
    fn without_command(plan: RolloutPlan) -> Self {
        Self { command: None, plan, changes: Vec::new(), notes: Vec::new() }
    }

    /// Returns a value that changes with the settings that the nodes would get.
    fn digest(&self) -> String {
        let of_command = self.command.as_ref().map(|command| {
            let settings: Vec<_> = command.generations.iter().map(|generation| &generation.settings).collect();
            json!([command.conversion, settings])
        });
        hex::encode(Sha256::digest(json!(of_command).to_string()))
    }
}

pub(crate) fn convert(
    server: &Server,
    request: Request<ConvertClusterRequest>,
) -> RpcResult<ResponseStream<ConversionPlan>> {
    let ((request, mut body), own) = (read_mutation(server, request)?, server.clone());
    // Take the secrets first, so that they are zeroized even if validation fails.
    let files = pki_files(mem::take(&mut body.etcd_ca))?;
    server.keys()?;
    Ok(stream::start(&server.stopping, move |reader| async move {
        reader.send(Box::pin(run(&own, request, &body, files)).await?).await
    }))
}

async fn run(
    server: &Server,
    request: StateRequest,
    body: &ConvertClusterRequest,
    files: PkiFiles,
) -> Result<ConversionPlan, OperationError> {
    let cluster = Box::new(server.cluster(&resolve::existing_cluster_id(server, &body.cluster)?)?);
    let (ignores_window, overwrite_drift) = (body.now, body.overwrite_drift);
    let options = RolloutOptions { ignores_window, overwrite_drift, ..RolloutOptions::default() };
    let rollout = StartRollout { options, ..StartRollout::automatic(&cluster) };
    // The first attempt of a retried request has started the conversion itself.
    if server.store.read(|state| state.has_applied(&request)) {
        return Ok(ConversionPlan { operations: operations::api::requested(server, &request), ..Default::default() });
    }
    let configuration = &cluster.configuration;
    // The change of the endpoint follows the conversion's own generation.
    let was_converting = cluster.maintenance.rollout.as_ref().is_some_and(|last| last.is_conversion);
    let is_unfinished = configuration.conversion.is_some() || (was_converting && !configuration.pending.is_empty());
    let planned = if is_unfinished {
        check_same_endpoint(&cluster, body)?;
        let notes = vec!["this continues the unfinished rollout with the settings that it began with".to_owned()];
        let plan = Box::pin(inspect_and_plan(server, cluster.clone(), &rollout, &[])).await;
        Planned { notes, ..Planned::without_command(plan) }
    } else {
        Box::pin(plan_new(server, &cluster, rollout.clone(), body, files)).await?
    };
    let digest = planned.digest();
    let Planned { command, plan, changes, notes } = planned;
    if !body.dry_run {
        let rollout = StartRollout { from: plan.from.clone(), ..rollout.clone() };
        if !plan.blockers.is_empty() {
            return Err(OperationError::FailedPrecondition(rollout_plan::refusal(&plan.blockers)));
        } else if !body.digest.is_empty() && body.digest != digest {
            let problem = "the cluster or a node's settings have changed since the plan: repeat the command";
            return Err(OperationError::FailedPrecondition(problem.to_owned()));
        } else if let Some(command) = command {
            server.store.propose_for(request.clone(), ConvertCluster { rollout, ..*command }).await?;
        } else if is_unfinished {
            server.store.propose_for(request.clone(), rollout).await?;
        }
    }
    let operations = operations::api::requested(server, &request);
    Ok(ConversionPlan { rollout: Some(render(plan, &rollout)), changes, notes, digest, operations })
}

/// Fails if `body` names another endpoint than the one with which the cluster's unfinished conversion began.
fn check_same_endpoint(cluster: &Cluster, body: &ConvertClusterRequest) -> Result<(), OperationError> {
    let settings = &cluster.configuration.desired().settings;
    let differs = |given: &str, stored: &str| !given.is_empty() && given != stored;
    if differs(&body.endpoint, &settings.endpoint) || differs(&body.virtual_ip, &settings.virtual_ip) {
        return Err(OperationError::FailedPrecondition(format!(
            "the unfinished conversion has the endpoint {}: continue it without --endpoint and --virtual-ip, and then \
             change the endpoint in the cluster file",
            settings.endpoint
        )));
    }
    Ok(())
}

/// Plans a conversion from what the nodes of `cluster` report now.
async fn plan_new(
    server: &Server,
    cluster: &Cluster,
    rollout: StartRollout,
    body: &ConvertClusterRequest,
    files: PkiFiles,
) -> Result<Planned, OperationError> {
    let empty = || RolloutPlan { cluster: cluster.spec.name.clone(), from: rollout.from.clone(), ..Default::default() };
    let Some(mut converted) = server.store.read(|state| derive(state, cluster, body)).map(Box::new) else {
        return Ok(Planned::without_command(RolloutPlan { unchanged: true, ..empty() }));
    };
    let etcd_ca = read_etcd_ca(server, cluster, files)?.filter(|_| converted.layout.etcd.is_some());
    let blockers = server.store.read(|state| blockers(state, cluster, &converted, etcd_ca.as_ref()));
    if !blockers.is_empty() {
        return Ok(Planned::without_command(RolloutPlan { blockers, ..empty() }));
    }
    spec::check(&mut converted.spec)?;
    spec::check_cross_field(&converted.spec, Some(&cluster.spec))?;
    let Converted { spec, layout, local_addresses, omissions, .. } = &*converted;
    let observed = server.store.read(|state| Observed::new(state, cluster, spec));
    let generations = generations::for_conversion(&server.keys()?.sealer, (cluster, &observed), spec, local_addresses)?;
    let conversion = Conversion {
        generation: generations.first().map_or(0, |first| first.number),
        layout: layout.clone(),
        kubeadm: spec.kubeadm.clone(),
        workers_only: Box::pin(workers_only_after(server, cluster, layout)).await?,
    };
    let mut notes = vec![KUBESPRAY_NOTE.to_owned()];
    notes.extend((!local_addresses.is_empty()).then(|| PROXY_NOTE.to_owned()));
    notes.extend(undelivered_files(spec));
    notes.extend(
        (!conversion.workers_only.is_empty())
            .then(|| format!("afterwards, still only workers can be added: {}", conversion.workers_only)),
    );
    let command = Box::new(ConvertCluster { revision: cluster.revision, conversion, generations, etcd_ca, rollout });
    let preview = server.store.read(|state| command.check(state).and_then(|()| command.preview(state).map(Box::new)));
    let preview = preview.map_err(ProposeError::Refused)?;
    Box::pin(virtual_ip::check(server, cluster, spec)).await?;
    let mut plan = Box::pin(inspect_and_plan(server, preview, &command.rollout, &[])).await;
    plan.warnings.extend(omissions.iter().map(|what| Problem::of(Kind::SettingOverridden, what.as_str())));
    Ok(Planned { command: Some(command), plan, changes: cluster.spec.changes(spec), notes })
}

/// Returns a note if the components read files that a new control plane would not get.
fn undelivered_files(spec: &ClusterSpec) -> Option<String> {
    let is_ca_file = |path: &str| [file::CA_CRT, file::CA_KEY].iter().any(|it| path == format!("{PKI_DIRECTORY}/{it}"));
    let mut paths = muster_kubeadm::host_files(&spec.kubeadm);
    paths.retain(|path| !is_ca_file(path) && spec.files.iter().all(|file| file.path != *path));
    (!paths.is_empty()).then(|| {
        format!("a new control plane needs {}: afterwards, add each to `files` in the cluster file", paths.join(", "))
    })
}

/// Derives what `cluster` is converted to. Returns `None` if nothing is left to convert.
fn derive(state: &State, cluster: &Cluster, body: &ConvertClusterRequest) -> Option<Converted> {
    let joined = || state.nodes_of(&cluster.id).filter(|node| node.has_joined());
    let mut nodes: Vec<ReportedNode<'_>> = joined().filter_map(reported).collect();
    nodes.sort_by_key(|node| node.name);
    let is_converted = cluster.configuration.converted_ms != 0;
    let options = Options {
        endpoint: &body.endpoint,
        virtual_ip: &body.virtual_ip,
        etcd_image: &body.etcd_image,
        etcd_members: cluster.etcd.as_ref().map_or(0, |view| view.members.len()),
        has_kubelet_settings: is_converted,
    };
    let converted = conversion::convert(&cluster.spec, &nodes, options);
    // A converted node goes on reporting the layout that it had. One that was skipped lacks the kubelet's settings.
    let expected = Expected::new(cluster, &cluster.configuration.published);
    let is_left = |node: &Node| {
        let own = reported(node).filter(|own| !own.layout.is_kubeadms());
        own.is_some_and(|own| !is_converted || own.uses_local_address() || expected.outdated(node, false).kubelet)
    };
    (nodes.is_empty() || converted.layout.etcd.is_some() || joined().any(is_left)).then_some(converted)
}

fn reported(node: &Node) -> Option<ReportedNode<'_>> {
    let (place, report) = node.placement().zip(node.preflight.as_ref())?;
    Some(ReportedNode {
        name: place.name.as_str(),
        pool: &place.pool,
        role: place.role,
        addresses: &node.facts.addresses,
        api_endpoints: &report.api_endpoints,
        layout: &report.layout,
    })
}

/// Validates and seals the etcd CA in `files`. Returns `None` if the request has no files.
fn read_etcd_ca(server: &Server, cluster: &Cluster, mut files: PkiFiles) -> Result<Option<EtcdCa>, OperationError> {
    if files.0.is_empty() {
        return Ok(None);
    }
    // A PKI is valid only with the cluster's CA.
    let own_ca = client_identity::ca(cluster).unwrap_or_default();
    files.0.entry(file::CA_CRT.to_owned()).or_insert_with(|| own_ca.as_bytes().to_vec());
    let imported =
        pki::import(&files.0, server.store.clock_ms()).map_err(|it| OperationError::invalid("etcd_ca", it))?;
    let mut stored = clusters::pki::store(&server.keys()?.sealer, &cluster.id, &imported.pki)?;
    let certificate = stored.certificates.into_iter().find(|ca| ca.name == file::ETCD_CA_CRT);
    let both = certificate.zip(stored.keys.remove(file::ETCD_CA_KEY));
    let missing = || OperationError::invalid("etcd_ca", "needs the files etcd/ca.crt and etcd/ca.key");
    both.map(|(certificate, key)| Some(EtcdCa { certificate, key })).ok_or_else(missing)
}

/// Returns what keeps the conversion from being planned any further.
fn blockers(state: &State, cluster: &Cluster, converted: &Converted, etcd_ca: Option<&EtcdCa>) -> Vec<Problem> {
    let obstacles = converted.obstacles.iter().take(OBSTACLES_SHOWN);
    let mut all = Vec::from_iter(obstacles.map(|why| Problem::of(Kind::SettingInvalid, why.as_str())));
    if state.joined_control_planes(&cluster.id).next().is_none() {
        let fix = fix!["install the agent, and run" => "muster node adopt --all"];
        all.push(Problem::of(Kind::NodeUnmanaged, "no control plane is managed by Muster").with_fix(fix));
    }
    let needed = [file::CA_KEY, file::SA_KEY, file::FRONT_PROXY_CA_KEY];
    if let Some(name) = needed.into_iter().find(|name| !cluster.keys.contains_key(*name)) {
        let fix = fix!["delete the cluster in Muster, and import it with --pki and a copy of /etc/kubernetes/ssl"];
        all.push(Problem::of(Kind::SettingInvalid, format!("the cluster was imported without {name}")).with_fix(fix));
    }
    let newest = cluster.configuration.published.number + GENERATIONS_OF_CONVERSION;
    if let Some(node) = state.nodes_ahead(cluster).find(|node| node.reported_generation() > newest) {
        let what = format!("the backup is older than the cluster, and {} runs later settings", node.label());
        all.push(Problem::of(Kind::Reverted, what).with_fix(fix!["restore a backup from after the conversion"]));
    }
    if converted.layout.etcd.is_some() {
        let problem = etcd_ca_problem(state, cluster, etcd_ca).map(|what| Problem::of(Kind::SettingInvalid, what));
        all.extend(problem.map(|it| it.with_fix(fix!["add --etcd-ca with a copy of a member's /etc/ssl/etcd/ssl"])));
    }
    all
}

/// Returns why Muster could not issue certificates that the etcd services accept, if there is a reason.
fn etcd_ca_problem(state: &State, cluster: &Cluster, given: Option<&EtcdCa>) -> Option<String> {
    let stored = cluster.certificates.iter().find(|ca| ca.name == file::ETCD_CA_CRT);
    let stored = stored.filter(|_| cluster.keys.contains_key(file::ETCD_CA_KEY));
    let Some(ca) = given.map(|ca| &ca.certificate).or(stored) else {
        return Some("Muster does not have the key of etcd's CA".to_owned());
    };
    // The job checks this again, also on a member whose CAs are unknown here.
    let distrusts = |node: &&Node| {
        let member = node.preflight.as_ref().and_then(|report| report.layout.etcd.as_ref());
        member.is_some_and(|it| !it.ca_pins.is_empty() && !ca.pins.iter().any(|pin| it.ca_pins.contains(pin)))
    };
    let node = state.joined_control_planes(&cluster.id).find(distrusts)?;
    Some(format!("the etcd member on {} has another CA", node.label()))
}

/// Repeats the import's checks for new control planes, as if the cluster were converted.
async fn workers_only_after(
    server: &Server,
    cluster: &Cluster,
    change: &LayoutChange,
) -> Result<String, OperationError> {
    // Without a kubeconfig, the import has not looked at the cluster.
    if cluster.workers_only.is_empty() || cluster.credentials.is_none() {
        return Ok(cluster.workers_only.clone());
    }
    let failed = |error: LinkError| format!("the cluster could not be inspected: {error}");
    let client = Box::pin(access::connect(server, cluster, Identity::Administrator("planning a conversion"))).await;
    let client = client.map_err(|error| OperationError::FailedPrecondition(failed(error)))?;
    let found = Box::pin(kubernetes::survey_with(client, &failed)).await.map_err(OperationError::FailedPrecondition)?;
    let certificates = cluster.certificates.iter().map(|ca| (ca.name.as_str(), &ca.pem));
    let public = certificates.chain([(file::SA_PUB, &cluster.service_account_public)]);
    let files: BTreeMap<String, Vec<u8>> =
        public.map(|(name, pem)| (name.to_owned(), pem.as_bytes().to_vec())).collect();
    Ok(found.workers_only_after(change, &files).join("; "))
}
