//! The `host` settings of a cluster file, which configure the machines' operating system and container
//! runtime. See docs/clusters/host-settings.md.

mod check;
pub mod network;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::configuration::{Settings, digest, endpoint};
use crate::{ClusterSpec, is_default};
pub use check::{certificates, is_host};

/// The name of the payload file that holds a [`HostConfiguration`]. It is never written to disk.
pub const HOST_PATH: &str = "/run/muster/host.json";
/// The prefix that distinguishes a [`Source`] from the paths of managed files in a cluster's sealed content.
pub const KEY_PREFIX: &str = "host:";

/// The settings of a machine's operating system and container runtime.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase", default)]
pub struct HostSettings {
    /// The mirrors, CAs and credentials of container registries.
    #[serde(skip_serializing_if = "is_default")]
    pub registries: Vec<Registry>,
    /// Whether the agent may set `config_path` in a configuration of containerd that it did not write, which
    /// would otherwise ignore `registries`.
    #[serde(skip_serializing_if = "is_default")]
    pub edit_runtime_config: bool,
    /// The HTTP proxy of the container runtime, and of the agent's downloads.
    #[serde(skip_serializing_if = "is_default")]
    pub proxy: Option<Proxy>,
    /// The PEM files with CAs for the system's trust store, relative to the cluster file.
    #[serde(rename = "trustedCAs", skip_serializing_if = "is_default")]
    pub trusted_cas: Vec<String>,
    /// The names or addresses of the NTP servers.
    #[serde(skip_serializing_if = "is_default")]
    pub time_servers: Vec<String>,
    /// The public keys that may log in as root, in the format of `id_ed25519.pub`.
    #[serde(skip_serializing_if = "is_default")]
    pub ssh_keys: Vec<String>,
    /// The values of kernel parameters, such as `vm.max_map_count`: a JSON object or null.
    #[serde(skip_serializing_if = "is_default")]
    #[schemars(extend("type" = ["object", "null"]))]
    pub sysctls: Value,
    /// The kernel modules to load, now and at each boot.
    #[serde(skip_serializing_if = "is_default")]
    pub kernel_modules: Vec<String>,
    /// The packages to install from the machine's own repositories. Muster never uninstalls one.
    #[serde(skip_serializing_if = "is_default")]
    pub packages: Vec<String>,
    /// The ports, bonds, VLANs, addresses, routes and DNS servers, in netplan's format: a JSON object or
    /// null. `{address}` stands for the node's `address`.
    #[serde(skip_serializing_if = "is_default")]
    #[schemars(extend("type" = ["object", "null"]))]
    pub network: Value,
}

/// The settings of one container registry.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub struct Registry {
    /// The registry as image names have it, such as `docker.io` or `registry.example.org:5000`.
    pub name: String,
    /// The URLs to try before the registry itself, in order. A mirror gets its CA and credentials from
    /// the entry that has its host as the `name`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub mirrors: Vec<String>,
    /// The PEM file with the registry's CAs, relative to the cluster file.
    #[serde(default, skip_serializing_if = "is_default")]
    pub ca: String,
    /// The user that pulls images.
    #[serde(default, skip_serializing_if = "is_default")]
    pub username: String,
    /// The file with the user's password, relative to the cluster file. Muster stores its content sealed.
    #[serde(default, skip_serializing_if = "is_default")]
    pub password_file: String,
}

/// An HTTP proxy.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
#[schemars(rename = "HttpProxy")]
pub struct Proxy {
    /// The proxy's URL without credentials, such as `http://proxy.example.org:3128`.
    pub url: String,
    /// The user, if the proxy needs Basic authentication.
    #[serde(default, skip_serializing_if = "is_default")]
    pub username: String,
    /// The file with the user's password, relative to the cluster file. Muster stores its content sealed.
    #[serde(default, skip_serializing_if = "is_default")]
    pub password_file: String,
    /// The domains, addresses and subnets to reach directly. Muster adds those of the cluster.
    #[serde(default, skip_serializing_if = "is_default")]
    pub no_proxy: Vec<String>,
}

/// What the file of a [`Source`] holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SourceKind {
    /// Certificates in PEM format.
    Certificates,
    /// One line of text.
    Password,
}

/// A local file that the settings name. The CLI sends its content separately, because specs are stored
/// unencrypted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Source {
    /// The path of the field in the cluster file.
    pub field: String,
    /// The file's path, relative to the cluster file.
    pub path: String,
    /// What the file holds.
    pub kind: SourceKind,
}

impl Source {
    /// Returns the file's name in the cluster's sealed content.
    #[must_use]
    pub fn key(&self) -> String {
        format!("{KEY_PREFIX}{}", self.path)
    }
}

/// The host settings of one generation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct HostLayers {
    cluster: HostSettings,
    /// The settings of each pool that has any, by name.
    pools: BTreeMap<String, HostSettings>,
    /// The settings of each node that has any, by name.
    nodes: BTreeMap<String, HostSettings>,
    /// The [keyed hash](crate::configuration::FileVersion::content_hash) of each source, by its path.
    pub hashes: BTreeMap<String, u64>,
    /// The cluster's DNS domain and subnets, which bypass a proxy.
    networks: Vec<String>,
    /// The `address` of each node whose network has a placeholder, by name.
    #[serde(skip_serializing_if = "is_default")]
    addresses: BTreeMap<String, String>,
}

/// The input of the jobs that configure a host. It holds passwords, so it cannot be printed.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct HostConfiguration {
    /// What the machine reports once it has these settings: [`Settings::host_digest`].
    pub digest: String,
    /// The settings of the cluster, the pool and the node together.
    pub settings: HostSettings,
    /// The content of each source, by its path.
    pub contents: BTreeMap<String, String>,
    /// The cluster's endpoint as `HOST:PORT`, which a new network must not cut off.
    pub endpoint: String,
}

impl HostConfiguration {
    /// Returns the content of the source at `path` without its last line break. Empty if there is none.
    #[must_use]
    pub fn content(&self, path: &str) -> &str {
        self.contents.get(path).map_or("", |text| text.trim_end_matches(['\r', '\n']))
    }
}

/// Checks whether a path from [`ClusterSpec::changed_fields`] lies in the `host` of the cluster, a pool or a node.
#[must_use]
pub fn is_host_field(path: &str) -> bool {
    fn after<'a>(path: &'a str, list: &str) -> Option<&'a str> {
        Some(path.strip_prefix(list)?.split_once(']')?.1)
    }
    let of_pool = after(path, "spec.pools[").map(|rest| after(rest, ".nodes[").unwrap_or(rest));
    of_pool.or(path.strip_prefix("spec")).is_some_and(|rest| rest == ".host" || rest.starts_with(".host."))
}

/// Splits an HTTP URL into its scheme, its `HOST[:PORT]` and its path, which has no trailing slash.
#[must_use]
pub fn split_url(url: &str) -> Option<(&str, &str, &str)> {
    let (scheme, rest) = url.split_once("://").filter(|(scheme, _)| ["http", "https"].contains(scheme))?;
    let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    Some((scheme, authority, path.trim_end_matches('/')))
}

impl HostSettings {
    /// Returns the settings of the registry with this name.
    #[must_use]
    pub fn registry(&self, name: &str) -> Option<&Registry> {
        self.registries.iter().find(|registry| registry.name == name)
    }

    /// Returns the keys and values of the sysctls, in the order of the keys.
    pub fn sysctl_values(&self) -> impl Iterator<Item = (&str, String)> {
        let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        let all = self.sysctls.as_object().into_iter().flatten().filter(|(_, value)| !value.is_null());
        all.map(move |(key, value)| (key.as_str(), text(value)))
    }

    /// Returns the names of the fields that are set and amount to root access to the machine.
    #[must_use]
    pub fn privileged_fields(&self) -> Vec<&'static str> {
        let fields = [
            ("trustedCAs", self.trusted_cas.len()),
            ("sshKeys", self.ssh_keys.len()),
            ("sysctls", self.sysctl_values().count()),
            ("kernelModules", self.kernel_modules.len()),
            ("packages", self.packages.len()),
            ("network", usize::from(!self.network.is_null())),
        ];
        fields.into_iter().filter_map(|(name, entries)| (entries > 0).then_some(name)).collect()
    }

    /// Returns each source's field below `host`, its path and its kind.
    fn sources_mut(&mut self) -> Vec<(String, &mut String, SourceKind)> {
        let mut all = Vec::new();
        for (at, Registry { ca, password_file, .. }) in self.registries.iter_mut().enumerate() {
            all.push((format!("registries[{at}].ca"), ca, SourceKind::Certificates));
            all.push((format!("registries[{at}].passwordFile"), password_file, SourceKind::Password));
        }
        all.extend(
            self.proxy.as_mut().map(|it| ("proxy.passwordFile".into(), &mut it.password_file, SourceKind::Password)),
        );
        let cas = self.trusted_cas.iter_mut().enumerate();
        all.extend(cas.map(|(at, path)| (format!("trustedCAs[{at}]"), path, SourceKind::Certificates)));
        all.retain(|(_, path, _)| !path.is_empty());
        all
    }

    /// Returns the local files that the settings at the path `field` name.
    #[must_use]
    pub fn sources(&self, field: &str) -> Vec<Source> {
        let source = |(own, path, kind): (_, &mut String, _)| Source {
            field: format!("{field}.{own}"),
            path: path.clone(),
            kind,
        };
        self.clone().sources_mut().into_iter().map(source).collect()
    }

    /// Returns what a machine gets before it installs its operating system, and the digest of that.
    #[must_use]
    pub fn before_os_install(self) -> (Self, String) {
        let settings = Self { network: self.network, ..Self::default() };
        let digest = digest(json!(settings));
        (settings, digest)
    }

    /// Applies the settings of a pool or a node to those of the level above.
    fn override_with(&mut self, own: &Self) {
        self.registries.retain(|registry| own.registry(&registry.name).is_none());
        self.registries.extend_from_slice(&own.registries);
        self.registries.sort_by(|one, other| one.name.cmp(&other.name));
        self.edit_runtime_config |= own.edit_runtime_config;
        network::merge(&mut self.network, &own.network);
        self.proxy = own.proxy.clone().or(self.proxy.take());
        if !own.time_servers.is_empty() {
            self.time_servers.clone_from(&own.time_servers);
        }
        let sysctls = [&self.sysctls, &own.sysctls].into_iter().filter_map(Value::as_object).flatten();
        let mut sysctls: serde_json::Map<_, _> = sysctls.map(|(key, value)| (key.clone(), value.clone())).collect();
        sysctls.retain(|_, value| !value.is_null());
        self.sysctls = if sysctls.is_empty() { Value::Null } else { sysctls.into() };
        for (list, more) in [
            (&mut self.trusted_cas, &own.trusted_cas),
            (&mut self.ssh_keys, &own.ssh_keys),
            (&mut self.kernel_modules, &own.kernel_modules),
            (&mut self.packages, &own.packages),
        ] {
            for item in more {
                list.extend((!list.contains(item)).then(|| item.clone()));
            }
        }
    }
}

impl ClusterSpec {
    /// Returns the host settings of the cluster, its pools and its nodes that are not empty, each with
    /// its path in the cluster file.
    pub(crate) fn host_settings(&self) -> Vec<(String, &HostSettings)> {
        let mut all = vec![("spec.host".to_owned(), &*self.host)];
        for (at, pool) in self.pools.iter().enumerate() {
            all.push((format!("spec.pools[{at}].host"), &pool.host));
            let nodes = pool.nodes.iter().enumerate().filter(|(_, node)| !is_default(&*node.host));
            all.extend(nodes.map(|(index, node)| (format!("spec.pools[{at}].nodes[{index}].host"), &*node.host)));
        }
        all.retain(|(_, settings)| !is_default(*settings));
        all
    }

    /// Returns the local files that the host settings name. A file appears once for each field.
    #[must_use]
    pub fn host_sources(&self) -> Vec<Source> {
        self.host_settings().into_iter().flat_map(|(field, settings)| settings.sources(&field)).collect()
    }

    /// Replaces the path of each local file that the host settings name with `rename(path)`.
    pub fn rename_host_sources(&mut self, rename: impl Fn(&str) -> String) {
        let of_pools =
            self.pools.iter_mut().flat_map(|pool| pool.nodes.iter_mut().map(|it| &mut it.host).chain([&mut pool.host]));
        for (_, path, _) in of_pools.chain([&mut self.host]).flat_map(|settings| settings.sources_mut()) {
            *path = rename(path);
        }
    }
}

impl HostLayers {
    /// Returns the settings of each level with its name: `cluster`, `pool/NAME` or `node/NAME`.
    pub fn levels(&self) -> impl Iterator<Item = (String, &HostSettings)> {
        let pools = self.pools.iter().map(|(name, own)| (format!("pool/{name}"), own));
        let nodes = self.nodes.iter().map(|(name, own)| (format!("node/{name}"), own));
        [("cluster".to_owned(), &self.cluster)].into_iter().chain(pools).chain(nodes)
    }

    /// Extracts the host settings from a valid spec, or returns `None` if it has none. `hash` returns the
    /// keyed hash of the content with a [`Source::key`].
    pub(crate) fn from_spec(spec: &ClusterSpec, hash: impl Fn(&str) -> u64) -> Option<Box<Self>> {
        spec.host_settings().first()?;
        let entry = |name: String, own: &HostSettings| (!is_default(own)).then(|| (name, own.clone()));
        let or = |text: &str, default: &str| if text.is_empty() { default } else { text }.to_owned();
        let own = &spec.kubernetes;
        let networks = [
            format!(".{}", or(&own.dns_domain, "cluster.local")),
            or(&own.service_subnet, "10.96.0.0/12"),
            own.pod_subnet.clone(),
        ];
        let addressed = spec.named_nodes().filter(|(pool, node)| {
            [&spec.host, &pool.host, &node.host].iter().any(|own| network::placeholder(&own.network).is_some())
        });
        Some(Box::new(Self {
            addresses: addressed.map(|(_, node)| (node.name.to_string(), node.address.clone())).collect(),
            cluster: (*spec.host).clone(),
            pools: spec.pools.iter().filter_map(|pool| entry(pool.name.clone(), &pool.host)).collect(),
            nodes: spec.named_nodes().filter_map(|(_, node)| entry(node.name.to_string(), &node.host)).collect(),
            hashes: spec.host_sources().into_iter().map(|source| (source.path.clone(), hash(&source.key()))).collect(),
            networks: networks.iter().flat_map(|it| it.split(',')).map(str::to_owned).collect(),
        }))
    }
}

impl Settings {
    /// Checks whether the node with this name has host settings of its own.
    #[must_use]
    pub fn has_own_host_settings(&self, node: &str) -> bool {
        self.host.as_ref().is_some_and(|layers| layers.nodes.contains_key(node))
    }

    /// Returns the host settings of the node with this name in `pool`. A proxy's exceptions include the
    /// cluster's networks and endpoints, and the hosts in `peers`.
    #[must_use]
    pub fn for_host(&self, pool: &str, node: &str, peers: &[String]) -> HostSettings {
        let mut settings = self.merged_host(pool, node, peers);
        network::fill(&mut settings.network, self.host_address(node).unwrap_or_default());
        settings
    }

    fn host_address(&self, node: &str) -> Option<&str> {
        self.host.as_ref()?.addresses.get(node).map(String::as_str)
    }

    fn merged_host(&self, pool: &str, node: &str, peers: &[String]) -> HostSettings {
        let mut settings = HostSettings::default();
        let Some(layers) = &self.host else { return settings };
        for own in [Some(&layers.cluster), layers.pools.get(pool), layers.nodes.get(node)].into_iter().flatten() {
            settings.override_with(own);
        }
        if let Some(proxy) = &mut settings.proxy {
            let endpoints = self.former_endpoints.iter().chain([&self.endpoint]).map(|it| endpoint::host(it));
            let listed = layers.networks.iter().chain(peers).chain(&proxy.no_proxy).map(String::as_str);
            let all =
                ["localhost", "127.0.0.1", "::1", ".svc", &self.virtual_ip].into_iter().chain(endpoints).chain(listed);
            let all: BTreeSet<&str> = all.filter(|it| !it.is_empty()).collect();
            proxy.no_proxy = all.into_iter().map(str::to_owned).collect();
        }
        settings
    }

    /// Returns a digest of the host settings of the node with this name in `pool`, and of their files'
    /// content: 16 hexadecimal digits, or empty if it has none.
    ///
    /// It omits the addresses of other machines, so that a join does not restart every node's runtime.
    #[must_use]
    pub fn host_digest(&self, pool: &str, node: &str) -> String {
        let Some(layers) = &self.host else { return String::new() };
        let mut settings = self.merged_host(pool, node, &[]);
        for (_, path, _) in settings.sources_mut() {
            *path = layers.hashes.get(path).copied().unwrap_or_default().to_string();
        }
        self.digest_with_address(&digest(json!(settings)), node)
    }

    /// Returns the [`Self::host_digest`] of a node without settings of its own, given that of its pool.
    #[must_use]
    pub fn digest_with_address(&self, of_pool: &str, node: &str) -> String {
        self.host_address(node).map_or_else(|| of_pool.to_owned(), |address| digest(json!([of_pool, address])))
    }
}
