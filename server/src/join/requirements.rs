//! Derives the settings that a machine's preflight checks verify, from the cluster's kubeadm
//! configuration. The settings contain no secrets.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use muster_kubeadm::{cluster_spec::kubelet_fields, config::flag, host_files, version::KubernetesVersion};
use muster_model::configuration::{LocalSettings, Settings};
use muster_model::drift::Addon;
use muster_model::enums::SoftwareSource;
use muster_model::{ClusterSpec, Discovery, KubeadmFields, Pool, Requirements, Role, requirements::Stage};
use muster_secrets::pki::file::CA_CRT;
use muster_state::State;
use muster_state::record::{Cluster, Node, Origin, Placement};
use serde_json::Value;

use super::payload::NodeSettings;

/// kubeadm's default for `etcd.local.dataDir`.
const ETCD_DIR: &str = "/var/lib/etcd";
/// kubeadm's default for the controller manager's `flex-volume-plugin-dir`.
const VOLUME_PLUGIN_DIR: &str = "/usr/libexec/kubernetes/kubelet-plugins/volume/exec";
/// The last Kubernetes minor version whose kubeadm is known to mount the volume plugin directory.
const VOLUME_PLUGINS_UNTIL: u32 = 34;
/// The kubelet flags that Muster sets for each node.
const PER_NODE_KUBELET_FLAGS: [&str; 3] = ["hostname-override", "node-ip", "provider-id"];

/// kubeadm's default for `imageRepository`.
const IMAGE_REPOSITORY: &str = "registry.k8s.io";
/// etcd's client and peer ports.
const ETCD_PORTS: [u16; 2] = [2379, 2380];
/// Maximum number of etcd endpoints that a machine probes. Enough for the client and peer ports of
/// 7 members.
const ETCD_MAX: usize = 14;
/// Name prefixes of the files that kubeadm or Muster write to the PKI directory.
const PKI_FILE_PREFIXES: [&str; 5] = ["/ca.", "/sa.", "/front-proxy-", "/apiserver", "/etcd"];

/// Returns the preflight requirements for a node, like [`for_node`]. For a control-plane node, adds
/// the endpoints of the existing etcd members and the virtual IP.
pub(super) fn with_peers(state: &State, cluster: &Cluster, node: &Node, placement: &Placement) -> Requirements {
    let mut required = for_node(cluster, node, placement);
    if !required.etcd_dir.is_empty() {
        let is_peer = |other: &&Node| other.is_control_plane() && other.has_joined() && other.id != node.id;
        let addresses = state.nodes_of(&cluster.id).filter(is_peer).filter_map(|other| {
            let (pool, name) = (cluster.pool_of(other), &other.placement()?.name);
            NodeSettings { spec: &cluster.spec, pool, name, machine: Some(other) }.local_api().advertise_address
        });
        let ports = addresses.flat_map(|address| ETCD_PORTS.map(|port| SocketAddr::new(address, port).to_string()));
        // The first control plane's etcd manifest names no other member that a reset could ask.
        let view = cluster.etcd.iter().filter(|_| node.maintenance.removal.is_some());
        let urls = view.flat_map(|view| &view.members).flat_map(|watched| &watched.member.peer_urls);
        required.etcd.extend(urls.filter_map(|url| url.strip_prefix("https://")).map(str::to_owned).chain(ports));
    }
    required.etcd.truncate(ETCD_MAX);
    // The DNS name of a running cluster may not have been moved to its virtual IP yet.
    let endpoint = if cluster.initialised { "" } else { cluster.spec.kubernetes.endpoint.as_str() };
    let address = cluster.spec.virtual_ip().filter(|_| node.is_control_plane());
    required.virtual_ip = address.map(|address| state.virtual_ip_requirement(&cluster.id, address, endpoint));
    required
}

/// Returns the settings that the node's preflight checks must verify before it joins `cluster`.
pub(super) fn for_node(cluster: &Cluster, node: &Node, placement: &Placement) -> Requirements {
    let (spec, fields) = (&cluster.spec, &cluster.spec.kubeadm);
    let pool = spec.pool(&placement.pool);
    let settings = NodeSettings { spec, pool, name: &placement.name, machine: Some(node) };
    let is_control_plane = placement.role == Role::ControlPlane;
    let runs_init = is_control_plane && !cluster.initialised;
    let kubelet = pool.map_or_else(|| fields.kubelet.clone(), |pool| kubelet_fields(spec, pool));
    let mut own = if runs_init { &fields.init } else { &fields.join }.clone();
    LocalSettings::for_role(fields, placement.role).write_to(&mut own);
    let registration = &own["nodeRegistration"];
    let kubelet_flag = |name| flag(&registration["kubeletExtraArgs"], name);
    // A cluster that was imported without a kubeconfig may have settings that the cluster file
    // lacks, and patches can override any setting.
    let is_unpatched = own["patches"]["directory"].is_null();
    let is_all_known = (cluster.origin == Origin::Created || cluster.credentials.is_some()) && is_unpatched;
    let kubelet_is = |field: &str, value: Value, is_usual: bool| {
        is_unpatched && kubelet[field] == value || is_all_known && is_usual && kubelet[field].is_null()
    };
    let flags = settings
        .node_inputs()
        .kubelet_args
        .into_iter()
        .filter(|(name, _)| PER_NODE_KUBELET_FLAGS.contains(&name.as_str()));
    let by_token = pool.is_some_and(|pool| pool.discovery != Discovery::File);
    let mut required = Requirements {
        role: Some(placement.role),
        kubernetes_version: spec.kubernetes.version.clone(),
        service_subnet: spec.service_subnets().to_owned(),
        cri_socket: text(&registration["criSocket"]).unwrap_or_default().trim_start_matches("unix://").to_owned(),
        ignored: list(&registration["ignorePreflightErrors"]).filter_map(text).collect(),
        kubelet_flags: flags.collect(),
        refuses_swap: kubelet_is("failSwapOn", true.into(), true) && kubelet_flag("fail-swap-on").is_none(),
        systemd_cgroups: kubelet_is("cgroupDriver", "systemd".into(), true),
        cgroupfs: kubelet_is("cgroupDriver", "cgroupfs".into(), false),
        endpoint: cluster.endpoint().to_owned(),
        stage: stage(cluster, placement),
        pod_subnet: text(&fields.cluster["networking"]["podSubnet"])
            .unwrap_or_else(|| spec.kubernetes.pod_subnet.clone()),
        // On workers, kubeadm checks IP forwarding only for token discovery with an IP endpoint.
        forwarding_is_optional: !(is_control_plane || by_token && cluster.endpoint_host().parse::<IpAddr>().is_ok()),
        paths: text(&own["patches"]["directory"]).into_iter().collect(),
        ca_pins: ca_pins(cluster),
        ..Requirements::default()
    };
    // A bundle holds the images, so the machine needs no registry.
    let has_bundle = pool.is_some_and(|pool| pool.install.software == Some(SoftwareSource::Bundle));
    if registration["imagePullPolicy"] != "Never" && !has_bundle {
        required.image_repository =
            text(&fields.cluster["imageRepository"]).unwrap_or_else(|| IMAGE_REPOSITORY.to_owned());
        required.components = components(spec, is_control_plane);
        // The tool that has taken over an add-on may have changed its images.
        let images = cluster.addons.iter().filter(|it| !it.is_handed_over).flat_map(|it| &it.content.node_images);
        required.images = images.take(muster_state::limits::ADDON_IMAGES_MAX).cloned().collect();
    }
    if is_unpatched {
        required.resolv_conf = kubelet_flag("resolv-conf").or_else(|| text(&kubelet["resolvConf"])).unwrap_or_default();
        // The agent creates that one if the machine lacks it.
        let is_provided = kubelet_flag("resolv-conf").is_none()
            && required.resolv_conf == muster_model::requirements::SYSTEMD_RESOLV_CONF;
        required.paths.extend((!is_provided).then(|| required.resolv_conf.clone()));
        required.paths.extend(
            ["image-credential-provider-config", "image-credential-provider-bin-dir"]
                .into_iter()
                .filter_map(kubelet_flag),
        );
    }
    if is_control_plane {
        add_control_plane(&mut required, &settings, is_all_known);
        required.paths.extend(control_plane_paths(fields, is_unpatched));
    }
    let delivered = pool.map(|pool| delivered_files(spec, pool)).unwrap_or_default();
    let is_delivered = |path: &String| delivered.iter().any(|file| Path::new(file).starts_with(path));
    required.paths.retain(|path| path.starts_with('/') && !is_delivered(path));
    required
}

/// Returns the components whose default image a machine needs. On a control plane, `kubeadm join`
/// also pulls the images of the add-ons (kubeadm `images.GetControlPlaneImages`).
fn components(spec: &ClusterSpec, is_control_plane: bool) -> Vec<String> {
    let (cluster, excluded) = (&spec.kubeadm.cluster, spec.excluded());
    let is_default = |image: &Value| image["imageRepository"].is_null() && image["imageTag"].is_null();
    let all = [
        ("pause", true),
        ("kube-proxy", !excluded.contains(&Addon::Proxy)),
        ("kube-apiserver", is_control_plane),
        ("kube-controller-manager", is_control_plane),
        ("kube-scheduler", is_control_plane),
        ("etcd", is_control_plane && !spec.has_external_etcd() && is_default(&cluster["etcd"]["local"])),
        ("coredns", is_control_plane && !excluded.contains(&Addon::Dns) && is_default(&cluster["dns"])),
    ];
    all.into_iter().filter(|(_, is_needed)| *is_needed).map(|(name, _)| name.to_owned()).collect()
}

/// Adds the API server, etcd and controller manager settings of a control-plane node. `is_all_known`
/// says whether the cluster file describes all of the node's settings.
fn add_control_plane(required: &mut Requirements, settings: &NodeSettings<'_>, is_all_known: bool) {
    let (spec, fields) = (settings.spec, &settings.spec.kubeadm);
    let api = settings.local_api();
    required.api_address = api.advertise_address.map(|address| address.to_string()).unwrap_or_default();
    required.api_port = api.bind_port;
    if !fields.has_external_etcd() {
        required.etcd_dir = text(&fields.cluster["etcd"]["local"]["dataDir"]).unwrap_or_else(|| ETCD_DIR.to_owned());
    }
    let version = KubernetesVersion::parse(&spec.kubernetes.version);
    if is_all_known && version.is_ok_and(|version| version.minor() <= VOLUME_PLUGINS_UNTIL) {
        let named = flag(&fields.cluster["controllerManager"]["extraArgs"], "flex-volume-plugin-dir");
        required.volume_plugin_dir = named.unwrap_or_else(|| VOLUME_PLUGIN_DIR.to_owned());
    }
    required.etcd = list(&fields.cluster["etcd"]["external"]["endpoints"]).filter_map(address_of).collect();
}

/// Returns the paths of the files that Muster writes on a node in `pool` when it joins: those from
/// `spec.files`, and the kubeadm patch with the pool's kubelet settings.
fn delivered_files(spec: &ClusterSpec, pool: &Pool) -> Vec<String> {
    let settings = Settings::from_spec(spec, |_| 0);
    let managed = settings.files.iter().filter(|file| file.is_for(pool)).map(|file| file.path.clone());
    managed.chain(settings.pool_patch(pool).map(|(path, _)| path)).collect()
}

fn ca_pins(cluster: &Cluster) -> Vec<String> {
    cluster.certificates.iter().filter(|ca| ca.name == CA_CRT).flat_map(|ca| ca.pins.clone()).collect()
}

fn stage(cluster: &Cluster, placement: &Placement) -> Stage {
    let host = cluster.spec.endpoint_host();
    let mut others = cluster.spec.named_nodes().map(|(_, node)| node).filter(|node| node.name != placement.name);
    if cluster.initialised {
        Stage::Later
    } else if placement.role == Role::ControlPlane
        && !others.any(|node| node.has_address(host) || node.name.as_str() == host)
    {
        Stage::First
    } else {
        Stage::Waiting
    }
}

/// Returns the `HOST:PORT` of a URL, or `None` if it has no port.
fn address_of(url: &Value) -> Option<String> {
    muster_model::address::Address::of_url(url.as_str()?).map(|address| address.to_string())
}

/// Returns the files and directories that must exist on a control-plane node before kubeadm runs.
///
/// If kubeadm patches are configured (`is_unpatched` is false), paths in component flags are
/// omitted, because a patch may change those flags.
fn control_plane_paths(fields: &KubeadmFields, is_unpatched: bool) -> Vec<String> {
    let mut seen = BTreeSet::new();
    let all = volumes(fields).chain(host_files(fields).into_iter().filter(|_| is_unpatched));
    all.filter(|path| !is_written_by_the_join(path) && seen.insert(path.clone())).collect()
}

/// Returns the host paths of extra volumes that must exist for the kubelet to start the control
/// plane Pods.
fn volumes(fields: &KubeadmFields) -> impl Iterator<Item = String> {
    let components = ["apiServer", "controllerManager", "scheduler"].into_iter();
    let volumes = components.flat_map(|component| list(&fields.cluster[component]["extraVolumes"]));
    let must_exist = volumes.filter(|volume| volume["pathType"] == "File" || volume["pathType"] == "Directory");
    must_exist.filter_map(|volume| text(&volume["hostPath"]))
}

/// Checks whether kubeadm or Muster may create `path`: a Kubernetes directory, a kubeconfig, or one
/// of kubeadm's certificates and keys.
fn is_written_by_the_join(path: &str) -> bool {
    let Some(rest) = path.trim_end_matches('/').strip_prefix("/etc/kubernetes") else { return false };
    let is_of_pki = |name: &str| name.is_empty() || PKI_FILE_PREFIXES.iter().any(|start| name.starts_with(start));
    rest.is_empty()
        || rest.strip_prefix("/pki").is_some_and(is_of_pki)
        || rest == "/manifests"
        || rest.ends_with(".conf")
}

fn text(value: &Value) -> Option<String> {
    value.as_str().filter(|text| !text.is_empty()).map(str::to_owned)
}

fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}
