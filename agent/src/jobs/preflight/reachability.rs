//! Checks that the machine can reach the cluster's endpoint, etcd and the image registries. All
//! targets are probed concurrently with a TCP connect; no data is sent.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use muster_model::release::minor;
use muster_model::requirements::Stage;
use tokio::task::JoinSet;

use super::checks::Checks;
use super::network::split;
use super::system;

/// The timeout for each DNS lookup and TCP connection attempt. It is long enough for one lost
/// packet to be retransmitted.
pub(super) const LIMIT: Duration = Duration::from_secs(2);
/// The timeout where a failure blocks a rollout. The container runtime waits for the third name server, which
/// resolv.conf(5) asks after 10 s.
pub(super) const BLOCKING_LIMIT: Duration = Duration::from_secs(12);
/// Substrings of the glibc and musl errors for a name that definitely does not exist.
const UNKNOWN_NAME: [&str; 3] = ["not known", "does not resolve", "No address associated"];
/// The guest address that every VirtualBox or QEMU NAT adapter assigns.
const NAT_GUEST_ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 2, 15));
const MANIFESTS: &str = "/etc/kubernetes/manifests";
/// The registry of the default sandbox image in containerd and CRI-O.
const DEFAULT_REGISTRY: &str = "registry.k8s.io";
/// The conventional directory for containerd's `HOST/hosts.toml` files.
const DEFAULT_HOSTS_DIR: &str = "/etc/containerd/certs.d";
const UNUSED_MIRROR: &str = "containerd ignores its hosts.toml until the registry's config_path in /etc/containerd/config.toml \
                             is \"/etc/containerd/certs.d\": set that, and restart containerd";

/// A target to probe: `HOST:PORT`, the check name, a description, and the hint to show if it is
/// unreachable.
type Target = (String, &'static str, String, String);

/// Returns the directories in which containerd looks for `HOST/hosts.toml`. A colon-separated
/// `config_path` is treated as a single path, because containerd 2.1 does not honour such lists.
fn hosts_dirs(settings: &str) -> impl Iterator<Item = &str> {
    settings.lines().filter_map(|line| system::value_of(line, "config_path"))
}

fn start_connections(targets: Vec<Target>, limit: Duration) -> JoinSet<(Option<String>, Target)> {
    let connect = |target: Target| async move {
        (muster_dial::tcp(&target.0, limit).await.err().map(|why| why.to_string()), target)
    };
    targets.into_iter().map(connect).collect()
}

impl Checks<'_> {
    pub(super) async fn reach(&mut self, limit: Duration) {
        let mut targets = self.registries().await;
        for authority in &self.requirements.etcd {
            let fix =
                "start etcd there, or open its ports in any firewalls; control planes need 2379 and 2380 both ways";
            targets.push((authority.clone(), "Etcd", "etcd".to_owned(), fix.to_owned()));
        }
        let tries = start_connections(targets, limit);
        self.endpoint().await;
        self.report_failures(tries).await;
    }

    pub(super) async fn connect(&mut self, targets: Vec<Target>) {
        self.report_failures(start_connections(targets, BLOCKING_LIMIT)).await;
    }

    async fn report_failures(&mut self, tries: JoinSet<(Option<String>, Target)>) {
        let mut tried = tries.join_all().await;
        // Sort to keep the report deterministic.
        tried.sort_by(|(_, one), (_, other)| one.cmp(other));
        for (why, (authority, check, what, fix)) in tried {
            if let Some(why) = why {
                self.warn(check, &format!("{what} can't be reached at {authority}: {why}"), &fix);
            }
        }
    }

    /// Resolves the cluster's endpoint. Returns no addresses if the lookup fails or the endpoint is
    /// reached through a proxy.
    async fn look_up_endpoint(&mut self) -> Vec<SocketAddr> {
        let endpoint = &self.requirements.endpoint;
        // A proxy does its own name lookup.
        let is_direct =
            |(host, port): &(&str, u16)| !self.host.proxy().is_some_and(|proxy| proxy.applies_to(host, *port));
        let Some((host, _)) = split(endpoint).filter(is_direct) else { return Vec::new() };
        let found = muster_dial::resolve(endpoint, LIMIT).await;
        // A containerised agent has a different /etc/hosts from the host.
        let is_listed = self.settings_in("/etc/hosts").split_whitespace().any(|name| name == host);
        if let (Err(why), false) = (&found, is_listed) {
            let seen = format!("the cluster's endpoint {endpoint} does not resolve on this machine: {why}");
            let fix = "add it to DNS or to /etc/hosts on each machine, or correct spec.kubernetes.endpoint in the \
                 cluster file";
            self.find("Endpoint", UNKNOWN_NAME.iter().any(|words| why.contains(words)), &seen, fix);
        }
        found.unwrap_or_default()
    }

    async fn endpoint(&mut self) {
        let (requirements, addresses) = (self.requirements, self.look_up_endpoint().await);
        let endpoint = &requirements.endpoint;
        let is_own = addresses.iter().any(|address| self.host.has_address(address.ip()));
        self.node_address(addresses.first().filter(|_| !is_own));
        let Some(port) = addresses.first().map(SocketAddr::port) else { return };
        let fix = match requirements.stage {
            Stage::Later => "open this port in any firewalls, and check the load balancer and the API servers",
            Stage::First if requirements.virtual_ip.is_some() => return,
            // The API server will listen there, or a static Pod may provide the address.
            Stage::First if (is_own && port == requirements.api_port) || self.static_pods() => return,
            Stage::First => {
                "kubeadm init needs it, so set up the load balancer or the virtual address first, or correct \
                 spec.kubernetes.endpoint. A load balancer that refuses connections while it has no backend is fine"
            }
            Stage::Waiting => return,
        };
        if let Err(why) = muster_dial::tcp(endpoint, LIMIT).await {
            self.warn("Endpoint", &format!("the cluster's endpoint {endpoint} can't be reached: {why}"), fix);
        }
    }

    /// Warns if the node's default IP address may be unreachable from other nodes. The warning
    /// applies to the guest address of a VirtualBox or QEMU NAT adapter. It also applies if the
    /// machine uses another source address to reach `endpoint`.
    fn node_address(&mut self, endpoint: Option<&SocketAddr>) {
        let has_flag = self.kubelet_flags().iter().any(|(_, name, _)| name == "node-ip");
        if self.requirements.kubelet_flags.contains_key("node-ip")
            || (has_flag && !self.requirements.is_control_plane())
        {
            return;
        }
        let Some(own) = self.host.source_towards(Ipv4Addr::new(203, 0, 113, 1).into()) else { return };
        let towards = endpoint.filter(|it| it.is_ipv4()).and_then(|it| self.host.source_towards(it.ip()));
        let seen = match towards.filter(|towards| *towards != own) {
            Some(towards) => format!("but it reaches the cluster's endpoint from {towards}"),
            None if own == NAT_GUEST_ADDRESS => "which all virtual machines behind a NAT adapter share".to_owned(),
            None => return,
        };
        let fix = "if other nodes can't reach it there, set `nodeSubnets` of its pool in the cluster file, or list it under `nodes` with its `name` and `address`";
        self.warn("NodeAddress", &format!("the node will have {own}, the address of its default route, {seen}"), fix);
    }

    /// Returns whether the machine has any static Pod manifests. Also warns about kube-vip
    /// misconfigurations that would leave the endpoint unreachable during init.
    fn static_pods(&mut self) -> bool {
        let names = self.host.files(MANIFESTS).unwrap_or_default();
        for file in names.iter().map(|name| format!("{MANIFESTS}/{name}")) {
            let text = self.settings_in(&file);
            let words: Vec<&str> = text.split_whitespace().map(|word| word.trim_matches(['"', '\''])).collect();
            let after = |start: [&str; 2]| words.windows(3).find(|three| three[..2] == start).map(|three| three[2]);
            let has_admin = words.windows(2).any(|two| two == ["path:", "/etc/kubernetes/admin.conf"]);
            if text.contains("kube-vip") && has_admin && minor(&self.report.kubeadm_version) >= Some(29) {
                let seen = format!(
                    "{file} makes kube-vip use admin.conf, which has no permissions until kubeadm init has reached \
                     the control-plane endpoint"
                );
                self.warn("KubeVip", &seen, "on the first control plane, use super-admin.conf as its hostPath");
            }
            let is_missing = |name: &&str| !name.is_empty() && !self.host.exists(&format!("/sys/class/net/{name}"));
            if let Some(name) = after(["vip_interface", "value:"]).filter(is_missing) {
                let seen = format!("{file} refers to the interface {name}, which does not exist on this machine");
                self.warn("KubeVip", &seen, "set vip_interface to an interface that `ip link` shows");
            }
        }
        !names.is_empty()
    }

    /// Returns the registries to test for reachability: those of required images that the container
    /// runtime does not have yet. Skips registries reached through a proxy or mirror.
    async fn registries(&self) -> Vec<Target> {
        let (requirements, settings) = (self.requirements, self.runtime_settings());
        if requirements.image_repository.is_empty() || self.report.cri_socket.is_empty() {
            return Vec::new();
        }
        let named = system::sandbox_image(&settings);
        let sandbox = named.map_or_else(|| format!("{DEFAULT_REGISTRY}/pause"), str::to_owned);
        let of_cluster = format!(
            "{}/kube-proxy:{}",
            requirements.image_repository,
            requirements.kubernetes_version.replace('+', "_")
        );
        let of_sandbox = "that is the runtime's sandbox image, and imageRepository does not change it: set sandbox_image in \
                          /etc/containerd/config.toml (`sandbox` from containerd 2 on, pause_image for CRI-O), and restart the runtime";
        let default_fix = "set host.proxy or a mirror under host.registries, set kubeadm.cluster.imageRepository to another \
             registry, or load the images beforehand (`ctr -n k8s.io images import`)";
        self.registries_of(vec![(of_cluster, default_fix), (sandbox, of_sandbox)]).await
    }

    /// Returns the registries of those `images` that the runtime lacks. Each image comes with its hint.
    pub(super) async fn registries_of(&self, images: Vec<(String, &'static str)>) -> Vec<Target> {
        let settings = self.runtime_settings();
        let local_images = self.host.images(&self.report.cri_socket).await.unwrap_or_default();
        // An image without a tag stands for all of its tags.
        let has = |image: &str| {
            local_images
                .iter()
                .filter_map(|name| name.strip_prefix(image))
                .any(|rest| rest.is_empty() || rest.starts_with([':', '@']))
        };
        let has_mirrors = settings.contains("registry.mirrors.")
            || self.with_drop_ins("/etc/containers/registries.conf").contains("location");
        let is_direct = !has_mirrors && self.proxy_of(&self.runtime()).is_none();
        let mut targets: Vec<Target> = Vec::new();
        for (image, fix) in images {
            // Without a dot or a port, the first component is not a host name.
            let Some(host) = image.split('/').next().filter(|host| host.contains(['.', ':'])) else { continue };
            let authority = if split(host).is_some() { host.to_owned() } else { format!("{host}:443") };
            // containerd uses the first directory that exists, even if it is empty.
            let has_mirror = |dir: &str| {
                let name = if self.host.exists(&format!("{dir}/{host}")) { host } else { "_default" };
                self.host.exists(&format!("{dir}/{name}/hosts.toml"))
            };
            if hosts_dirs(&settings).any(has_mirror) {
                continue;
            }
            let fix = if has_mirror(DEFAULT_HOSTS_DIR) { UNUSED_MIRROR } else { fix };
            if is_direct && !has(&image) && targets.iter().all(|(known, ..)| *known != authority) {
                targets.push((
                    authority,
                    "Registry",
                    format!("the runtime lacks {image}, and its registry"),
                    fix.to_owned(),
                ));
            }
        }
        targets
    }
}
