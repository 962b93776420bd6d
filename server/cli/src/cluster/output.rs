//! Formatting of clusters.

pub(crate) mod addon;
pub(crate) mod pool;

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use muster_model::ClusterSpec;
use muster_proto::admin::v1::{AddonStatus, Cluster, Kind, ListEventsRequest, put};

use crate::client::Session;
use crate::console::{Console, Table, age, format_timestamp, plain};
use crate::etcd::output::{etcd_problem, etcd_table};
use crate::etcd_backup::output::snapshot_summary;
use crate::exit::Failure;
use crate::show::condition::{self, health};
use crate::show::listing::Item;
use crate::show::{Columns, Fields, cluster_labels, cluster_name, endpoint, render_description, spec};
use crate::{certificate_renewal, maintenance};

const COLUMNS: Columns =
    Columns { all: "NAME VERSION ENDPOINT CONTROL-PLANES WORKERS AGE HEALTH ID ORIGIN REVISION LABELS", narrow: 7 };

/// Returns the Kubernetes version that the cluster runs, or `-` if that is unknown.
pub(crate) fn running_version(cluster: &Cluster) -> &str {
    if cluster.running_version.is_empty() { "-" } else { &cluster.running_version }
}

/// Formats the cluster's running Kubernetes version for a heading. Falls back to the desired
/// version, labelled as such, if the running version is unknown.
pub fn heading_version(cluster: &Cluster) -> String {
    match cluster.running_version.as_str() {
        "" => format!("{} (desired)", spec(cluster).kubernetes.version),
        running => running.to_owned(),
    }
}

/// Formats the running version, followed by the desired one if that differs.
pub fn versions(cluster: &Cluster, desired: &str) -> String {
    match cluster.running_version.as_str() {
        running if running == desired => desired.to_owned(),
        "" => format!("none reported (desired: {desired})"),
        running => format!("{running} (desired: {desired})"),
    }
}

/// Formats the version of each API server: `cp1 v1.36.2, cp2 (no answer)`.
fn api_servers(cluster: &Cluster) -> String {
    let all = cluster.api_server_versions.iter().map(|(node, version)| match version.as_str() {
        "" => format!("{node} (no answer)"),
        version => format!("{node} {version}"),
    });
    all.collect::<BTreeSet<_>>().into_iter().collect::<Vec<_>>().join(", ")
}

/// Builds the table for `get clusters`.
pub(crate) fn cluster_table(clusters: &[Cluster], wide: bool, now: Timestamp) -> Table {
    let mut table = COLUMNS.table(wide);
    for cluster in clusters {
        let spec = spec(cluster);
        let cells = [
            spec.name,
            running_version(cluster).to_owned(),
            endpoint(cluster),
            ready(cluster.control_planes_ready, cluster.control_planes_desired)
                + &disconnected(cluster.control_planes_disconnected),
            ready(cluster.workers_ready, cluster.workers_desired) + &disconnected(cluster.workers_disconnected),
            age(cluster.created.as_ref(), now),
            health(cluster),
            cluster.id.clone(),
            cluster.origin.clone(),
            cluster.revision.to_string(),
            labels(cluster),
        ];
        table.row(COLUMNS.cut(wide, cells));
    }
    table
}

/// Formats the cluster's labels as `env=prod,site=ams`.
pub fn labels(cluster: &Cluster) -> String {
    cluster_labels(cluster).iter().map(|(key, value)| format!("{key}={value}")).collect::<Vec<_>>().join(",")
}

/// Formats the numbers of ready and desired nodes as `2/3`, or as `2` if no desired count is set.
fn ready(ready: u32, wanted: u32) -> String {
    if wanted == 0 { ready.to_string() } else { format!("{ready}/{wanted}") }
}

/// Formats the number of disconnected nodes for appending to a node count. Returns an empty string
/// if none are disconnected.
fn disconnected(disconnected: u32) -> String {
    if disconnected == 0 { String::new() } else { format!(" ({disconnected} disconnected)") }
}

/// Formats the numbers of ready, desired and disconnected nodes.
fn count(are_ready: u32, wanted: u32, are_disconnected: u32) -> String {
    format!("{} ready{}", ready(are_ready, wanted), disconnected(are_disconnected))
}

/// Returns the `muster kubeconfig` command for the cluster, or `None` if Muster cannot currently
/// issue kubectl client certificates for that cluster.
pub(crate) fn kubeconfig_command(cluster: &Cluster) -> Option<String> {
    cluster.issues_certificates.then(|| format!("muster kubeconfig {}", plain(&cluster_name(cluster))))
}

/// Formats an add-on's status, such as `cni: Ready since … (revision 2 of calico.yaml, 38 objects)`.
fn addon(addon: &AddonStatus) -> String {
    let AddonStatus { name, mode, revision, objects, message, .. } = addon;
    let (phase, since) = (addon.phase().as_str_name(), format_timestamp(addon.since.as_ref()));
    let (sources, why) =
        (addon.sources.join(", "), if message.is_empty() { String::new() } else { format!(": {message}") });
    format!("{name}: {phase} since {since} ({mode}, revision {revision} of {sources}, {objects} objects){why}")
}

/// Describes whether the `cluster-info` ConfigMap is publicly readable, and notes if that differs
/// from the cluster's spec.
fn cluster_info(cluster: &Cluster, spec: &ClusterSpec) -> String {
    match (cluster.cluster_info.as_str(), spec.has_closed_cluster_info()) {
        ("", true) => "to be closed".into(),
        ("public", true) => "public, although it should be closed: see the RoleBindings of kube-public".into(),
        ("public", _) => "public: everybody may read it (clusterInfo: closed prevents that)".into(),
        (word, _) => word.to_owned(),
    }
}

/// Formats imported credentials as `kubernetes-admin at 192.0.2.11:6443, until …`, or returns an
/// empty string if no kubeconfig was provided.
fn credentials(cluster: &Cluster) -> String {
    let Some(stored) = &cluster.credentials else { return String::new() };
    let user = if stored.user.is_empty() { "a token" } else { &stored.user };
    let until =
        stored.not_after.as_ref().map(|end| format!(", until {}", format_timestamp(Some(end)))).unwrap_or_default();
    format!("{user} at {}{until}", stored.server)
}

fn word(value: Option<impl ToString>) -> String {
    value.map(|word| word.to_string()).unwrap_or_default()
}

/// Builds the `describe cluster` output, without events.
pub(crate) fn cluster_fields(cluster: &Cluster, now: Timestamp) -> Fields {
    let spec = spec(cluster);
    let mut fields = Fields::default();
    fields
        .add("Name", spec.name.clone())
        .add("Id", cluster.id.clone())
        .add("Labels", labels(cluster))
        .add("Origin", cluster.origin.clone())
        .add("Credentials", credentials(cluster))
        .add("CSR approval", word(spec.kubernetes.csr_approval))
        .add("cluster-info", cluster_info(cluster, &spec))
        .add("Kubernetes", versions(cluster, &spec.kubernetes.version))
        .add("API servers", api_servers(cluster))
        .add("Endpoint", endpoint(cluster))
        .add("Virtual IP", spec.kubernetes.virtual_ip.clone())
        .add("Pod subnet", spec.kubernetes.pod_subnet.clone())
        .add("Service subnet", spec.kubernetes.service_subnet.clone())
        .add("DNS domain", spec.kubernetes.dns_domain.clone())
        .add("etcd snapshot", snapshot_summary(cluster, now))
        .add("Key algorithm", word(spec.key_algorithm))
        .add("Admission", word(spec.admission))
        .add("Revision", cluster.revision.to_string())
        .add("Created", format_timestamp(cluster.created.as_ref()))
        .add("Initialised", if cluster.initialised { "yes" } else { "no" })
        .add(
            "Control planes",
            count(cluster.control_planes_ready, cluster.control_planes_desired, cluster.control_planes_disconnected),
        )
        .add("Workers", count(cluster.workers_ready, cluster.workers_desired, cluster.workers_disconnected));
    for status in &cluster.addons {
        fields.add("Add-on", addon(status));
    }
    for pin in &cluster.ca_pins {
        fields.add("CA pin", pin.clone());
    }
    for warning in &cluster.warnings {
        fields.add("Warning", warning.clone());
    }
    condition::add_conditions(&mut fields, &cluster.conditions, now);
    let mut table = Table::new(["NAME", "EXPIRES"]);
    for certificate in &cluster.certificates {
        table.row([certificate.name.clone(), format_timestamp(certificate.not_after.as_ref())]);
    }
    fields.table("Certificates", &table);
    maintenance::output::add_configuration(&mut fields, cluster);
    maintenance::output::add_to_cluster(&mut fields, cluster);
    certificate_renewal::output::add_control_planes(&mut fields, cluster);
    if let Some(etcd) = &cluster.etcd {
        fields.section("Etcd");
        fields
            .below("Since", format_timestamp(etcd.since.as_ref()))
            .below("Problem", etcd_problem(etcd).unwrap_or_default());
        if !etcd.members.is_empty() {
            fields.rows(&etcd_table(&etcd.members));
        }
    }
    let items = pool::PoolItem::of_clusters(std::slice::from_ref(cluster));
    fields.table("Pools", &pool::pool_table(&items, true));
    fields
}

impl Item for Cluster {
    const KIND: &'static str = "Cluster";
    const LIST: &'static str = "ClusterList";
    const WIDTHS: &'static [u16] = &[16, 8, 24, 14, 7, 5];
    const WATCHED: Kind = Kind::Cluster;

    fn of(item: put::Item) -> Vec<Self> {
        if let put::Item::Cluster(one) = item { vec![one] } else { Vec::new() }
    }

    fn name(&self) -> String {
        format!("cluster/{}", cluster_name(self))
    }

    fn table(items: &[Self], wide: bool, now: Timestamp) -> Table {
        cluster_table(items, wide, now)
    }

    fn labels(&self) -> BTreeMap<String, String> {
        cluster_labels(self)
    }
}

/// Prints the details of a cluster.
pub(crate) async fn describe_cluster(
    cluster: &Cluster,
    session: &Session,
    console: &mut Console,
) -> Result<(), Failure> {
    let name = plain(&cluster_name(cluster));
    let request = ListEventsRequest { cluster: name.clone(), ..ListEventsRequest::default() };
    let screen =
        render_description(cluster_fields(cluster, console.now()), request, &next_for(cluster), session, console)
            .await?;
    console.print_result("Cluster", cluster, &format!("cluster/{name}"), &screen)
}

fn next_for(cluster: &Cluster) -> String {
    let name = cluster_name(cluster);
    let short = |ready: u32, wanted: u32| ready < wanted;
    if !cluster.initialised && cluster.control_planes_ready == 0 {
        format!("boot machines with the output of `muster snippet`, then: muster get nodes --cluster {name} -w")
    } else if short(cluster.control_planes_ready, cluster.control_planes_desired)
        || short(cluster.workers_ready, cluster.workers_desired)
    {
        let kubectl = kubeconfig_command(cluster).map(|command| format!("; for kubectl: {command}"));
        format!("muster get nodes --cluster {name}{}", kubectl.unwrap_or_default())
    } else {
        kubeconfig_command(cluster).unwrap_or_default()
    }
}
