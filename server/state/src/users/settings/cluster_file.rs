//! Finds the settings of a cluster file that give lasting access.

use std::collections::BTreeMap;

use base64::{
    Engine as _,
    engine::general_purpose::{STANDARD, STANDARD_NO_PAD},
};
use muster_model::{
    ClusterSpec,
    configuration::{self, config_map::flags, files::STORED_SOURCE},
    host::{HostLayers, HostSettings},
};
use serde::Serialize;
use sha2::{Digest as _, Sha256};

use super::{Setting, SettingId, SettingKind, Settings, digest_of};
use crate::{
    Digest, limits,
    message::{Message, ToMessage as _, msg},
    record::Generation,
};

/// The prefixes of the API server's flags that determine whom it authenticates or authorises.
const ACCESS_FLAGS: [&str; 8] = [
    "anonymous-auth",
    "authentication-",
    "authorization-",
    "client-ca-file",
    "oidc-",
    "requestheader-",
    "service-account-",
    "token-auth-file",
];

/// The length to which the comment of an SSH key is cut, in bytes. The fingerprint identifies the key.
const SSH_COMMENT_MAX: usize = 64;

/// Returns the settings in `spec` and its `generations`, which come oldest first. A generation counts
/// by itself, because it is what machines receive, and they keep an old one until a rollout has ended.
pub(crate) fn of_cluster_file<'a>(spec: &ClusterSpec, generations: impl Iterator<Item = &'a Generation>) -> Settings {
    let mut generations: Vec<_> = generations.map(|generation| &generation.settings).collect();
    let desired = generations.pop();
    let mut settings = Settings::new();
    for older in generations {
        let withdrawn = Finder::search(&spec.name, older).into_iter();
        settings.extend(withdrawn.map(|(id, setting)| (id, Setting { version: None, ..setting })));
    }
    // The hashes of the files' content are only in the generation.
    settings.extend(Finder::search(&spec.name, &configuration::Settings::from_spec(spec, |_| 0)));
    settings.extend(desired.into_iter().flat_map(|desired| Finder::search(&spec.name, desired)));
    if let Some(repository) = &spec.kubernetes.package_repository {
        let key = repository.signing_key.as_ref().map(|key| msg::with_signing_key(&key.url, &key.sha256));
        let description = msg::in_cluster(&msg::concat(&repository.url, &key), &spec.name);
        settings.insert(SettingId::new(SettingKind::PackageRepository, ""), Setting::new(description, repository));
    }
    settings
}

/// Collects the settings of one generation. A value that several pools or nodes have is one setting.
#[derive(Default)]
struct Finder(BTreeMap<SettingId, (Message, Vec<Digest>)>);

impl Finder {
    fn search(cluster: &str, settings: &configuration::Settings) -> Settings {
        let mut finder = Self::default();
        finder.add_kubernetes(settings);
        if let Some(layers) = &settings.host {
            layers.levels().for_each(|(level, host)| finder.add_host(layers, &level, host));
        }
        let found = finder.0.into_iter().map(|(id, (what, values))| {
            let description = if what.is_empty() { cluster.to_message() } else { msg::in_cluster(&what, &cluster) };
            (id, Setting::new(description, &values))
        });
        found.collect()
    }

    fn add(&mut self, kind: SettingKind, name: &str, what: Message, value: &impl Serialize) {
        let (_, values) = self.0.entry(SettingId::new(kind, name)).or_insert((what, Vec::new()));
        values.push(digest_of(value));
    }

    fn add_kubernetes(&mut self, settings: &configuration::Settings) {
        for flag in flags(&settings.cluster["apiServer"]["extraArgs"]) {
            // Kubernetes accepts underscores in place of dashes.
            if ACCESS_FLAGS.iter().any(|prefix| flag.name.replace('_', "-").starts_with(prefix)) {
                let name = digest_of(&flag).to_string();
                self.add(SettingKind::ApiServerFlag, &name, msg::flag_with_value(&flag.name, &flag.value), &flag);
            }
        }
        for file in &settings.files {
            self.add(SettingKind::File, &file.path, file.path.to_message(), file);
        }
        let configuration::Settings { cluster, kubelet, proxy, control_plane, worker, pools, .. } = settings;
        let has_fields = [cluster, kubelet, proxy].iter().any(|fields| !fields.is_null()) || !pools.is_empty();
        if has_fields || !crate::is_default(control_plane) || !crate::is_default(worker) {
            let fields = (cluster, kubelet, proxy, control_plane, worker, pools);
            self.add(SettingKind::Configuration, "", Message::default(), &fields);
        }
    }

    /// Adds the `host` settings of one `level`. Each value includes the level, so that it is a change
    /// when more machines get a setting.
    fn add_host(&mut self, layers: &HostLayers, level: &str, host: &HostSettings) {
        let content = |path: &str| (level, layers.hashes.get(path));
        for key in &host.ssh_keys {
            let (fingerprint, comment) = describe_ssh_key(key);
            self.add(SettingKind::SshKey, &fingerprint, msg::ssh_key(&fingerprint, &comment), &level);
        }
        for path in &host.trusted_cas {
            let name = path.strip_prefix(STORED_SOURCE).unwrap_or(path);
            self.add(SettingKind::TrustedCa, name, name.to_message(), &content(path));
        }
        for registry in &host.registries {
            let name = &registry.name;
            for url in &registry.mirrors {
                self.add(SettingKind::Mirror, &format!("{name}={url}"), msg::mirror_of(url, name), &level);
            }
            if !registry.ca.is_empty() {
                self.add(SettingKind::RegistryCa, name, name.to_message(), &content(&registry.ca));
            }
            if !registry.password_file.is_empty() {
                self.add_password(&registry.username, name, layers.hashes.get(&registry.password_file));
            }
        }
        if let Some(proxy) = &host.proxy {
            self.add(SettingKind::Proxy, &proxy.url, proxy.url.to_message(), &level);
            if !proxy.password_file.is_empty() {
                self.add_password(&proxy.username, &proxy.url, layers.hashes.get(&proxy.password_file));
            }
        }
        if !(host.packages.is_empty() && host.kernel_modules.is_empty() && host.sysctls.is_null()) {
            let fields = (level, &host.packages, &host.kernel_modules, &host.sysctls);
            self.add(SettingKind::Configuration, "", Message::default(), &fields);
        }
    }

    /// Adds a password. Only new content replaces it, so its value is a set of hashes without levels.
    fn add_password(&mut self, user: &str, host: &str, hash: Option<&u64>) {
        let id = SettingId::new(SettingKind::Password, format!("{user}@{host}"));
        let (_, values) = self.0.entry(id).or_insert((msg::account_at(&user, &host), Vec::new()));
        values.push(digest_of(&hash));
        values.sort();
        values.dedup();
    }
}

/// Returns the fingerprint of a public key as `ssh-keygen -l` prints it, and the start of its comment.
fn describe_ssh_key(key: &str) -> (String, String) {
    let mut words = key.splitn(3, ' ').skip(1);
    let encoded = words.next().unwrap_or_default();
    let blob = STANDARD.decode(encoded).unwrap_or_else(|_| encoded.into());
    let fingerprint = format!("SHA256:{}", STANDARD_NO_PAD.encode(Sha256::digest(blob)));
    (fingerprint, limits::clip_to(words.next().unwrap_or_default(), SSH_COMMENT_MAX))
}
