//! Scans etcd to prove that no stored object needs an encryption key that is about to be removed.
//! The Kubernetes API cannot prove this: it does not tell which key an object is encrypted with.

use std::{collections::BTreeSet, time::Duration};

use muster_model::{
    claim::{CLAIM_MAX, clip_to, word},
    configuration::{
        config_map::flags,
        encryption::{Key, StoredResource},
    },
};
use muster_state::{
    ClusterId, NodeId,
    command::{KeyCheck, RecordKeyCheck},
    record::Cluster,
};
use tokio::time::timeout;

use crate::{
    context::Server,
    kubernetes::{error::LinkError, etcd::Observer},
    maintenance::encryption,
};

/// The time limit for the whole scan, during which a user's request waits.
const SCAN_TIMEOUT: Duration = Duration::from_secs(120);
/// The maximum number of example objects that an error lists for an encryption key that is still in
/// use.
const EXAMPLES_MAX: usize = 3;
/// The maximum number of resource types that an error lists for an encryption key that is still in
/// use.
const RESOURCES_MAX: usize = 100;

/// Checks the change of encryption keys that the running rollout is about to make on `node`, and
/// records the result.
pub(super) async fn check_update(server: &Server, id: &ClusterId, node: NodeId) -> Result<(), LinkError> {
    let started_ms = server.store.now_ms();
    let found = server.store.read(|state| {
        let cluster = state.clusters.get(id)?;
        Some((encryption::check_update(state, cluster, state.nodes.get(&node)?), Box::new(cluster.clone())))
    });
    let result = match found {
        Some((KeyCheck::Cleared(removed), cluster)) => Box::pin(check_unused(server, &cluster, &removed)).await,
        Some((result, _)) => result,
        None => return Ok(()),
    };
    Ok(server.store.propose(RecordKeyCheck { cluster: id.clone(), node, started_ms, result }).await?)
}

/// Checks that no value in the cluster's etcd needs one of the `removed` keys.
pub(super) async fn check_unused(server: &Server, cluster: &Cluster, removed: &[Key]) -> KeyCheck {
    let Some(first) = removed.first() else { return KeyCheck::Cleared(Vec::new()) };
    let unproven =
        |why: String| KeyCheck::Unknown(format!("cannot check whether stored objects still need {first}: {why}"));
    let api_server_flags = flags(&cluster.spec.kubeadm.cluster["apiServer"]["extraArgs"]);
    let values_of = |name: &str| -> Vec<&str> {
        api_server_flags.iter().filter(|flag| flag.name == name).map(|flag| flag.value.as_str()).collect()
    };
    if cluster.spec.has_external_etcd() || values_of("etcd-servers-overrides").iter().any(|it| overrides(it, removed)) {
        return unproven("Muster does not scan an external etcd. Keep it in the configuration".to_owned());
    }
    let prefix = directory(values_of("etcd-prefix").last().copied().unwrap_or("/registry"));
    let mut usage = Usage::new(removed);
    let mut observer = Observer::new(server, &cluster.id);
    let scan = Box::pin(observer.scan(&prefix, |path, value| usage.record(path, value)));
    let scanned = timeout(SCAN_TIMEOUT, scan).await;
    let scanned = scanned
        .unwrap_or_else(|_| Err(format!("scanning the stored objects timed out after {} s", SCAN_TIMEOUT.as_secs())));
    if let Err(why) = scanned {
        return unproven(format!("etcd: {why}. Try again, or keep it in the configuration"));
    } else if !usage.has_objects {
        return unproven(format!("etcd has no objects under {prefix}. Check the API server's --etcd-prefix"));
    }
    usage.verdict().map_or_else(KeyCheck::Refused, |()| KeyCheck::Cleared(removed.to_vec()))
}

/// Returns the API server's `--etcd-prefix` with a leading and a trailing slash.
fn directory(prefix: &str) -> String {
    prefix.split('/').filter(|name| !name.is_empty()).fold("/".to_owned(), |path, name| path + name + "/")
}

/// Checks whether `--etcd-servers-overrides` stores a resource that one of `keys` encrypts in a
/// separate etcd. The flag is a list of `GROUP/RESOURCE#SERVERS`.
fn overrides(flag: &str, keys: &[Key]) -> bool {
    let mut moved = flag.split(',').filter_map(|entry| entry.split_once('#')?.0.split_once('/'));
    moved.any(|(group, resource)| {
        keys.iter().any(|key| key.applies_to(&StoredResource { directory: resource, resource, group: Some(group) }))
    })
}

/// The objects in etcd that still need each of the encryption keys that are to be removed.
pub struct Usage<'a> {
    keys: Vec<(&'a Key, Objects)>,
    has_objects: bool,
}

#[derive(Default)]
struct Objects {
    count: usize,
    examples: Vec<String>,
    resources: BTreeSet<String>,
}

impl<'a> Usage<'a> {
    /// Begins to count the objects that need one of the `removed` keys.
    pub fn new(removed: &'a [Key]) -> Self {
        Self { keys: removed.iter().map(|key| (key, Objects::default())).collect(), has_objects: false }
    }

    /// Records the object at `path`, below the etcd prefix. Returns the object's directory if no key
    /// applies to it, so that the scan can skip it.
    pub fn record(&mut self, path: &str, value: &[u8]) -> Option<String> {
        self.has_objects = true;
        let stored = StoredResource::of(path);
        let mut is_relevant = false;
        for (key, objects) in self.keys.iter_mut().filter(|(key, _)| key.applies_to(&stored)) {
            is_relevant = true;
            if key.is_needed_for(value) {
                objects.add(path, &stored);
            }
        }
        (!is_relevant).then(|| stored.directory.to_owned())
    }

    /// Checks that no recorded object needs a removed key. The error names those that do.
    pub fn verdict(&self) -> Result<(), String> {
        let needed = self.keys.iter().filter(|(_, objects)| objects.count > 0);
        let problems: Vec<String> = needed.map(|(key, objects)| objects.describe(key)).collect();
        if problems.is_empty() { Ok(()) } else { Err(problems.join("; ")) }
    }
}

impl Objects {
    fn add(&mut self, path: &str, stored: &StoredResource<'_>) {
        self.count += 1;
        if self.examples.len() < EXAMPLES_MAX {
            self.examples.push(clip_to(path, CLAIM_MAX).escape_default().to_string());
        }
        if self.resources.len() < RESOURCES_MAX {
            // The names come from etcd and end up in a shell command.
            let group = stored.group.filter(|group| !group.is_empty()).map(|group| format!(".{}", word(group)));
            self.resources.insert(format!("{}{}", word(stored.resource), group.unwrap_or_default()));
        }
    }

    fn describe(&self, key: &Key) -> String {
        let need = if self.count == 1 { "object still needs" } else { "objects still need" };
        let resources: Vec<&str> = self.resources.iter().map(String::as_str).collect();
        format!(
            "{} stored {need} {key}, such as {}: run `kubectl get {} --all-namespaces -o json | kubectl replace -f \
             -` first",
            self.count,
            self.examples.join(", "),
            resources.join(",")
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(resource: &str, provider: &str, name: &str) -> Key {
        Key { resource: resource.into(), provider: provider.into(), name: name.into(), except: Vec::new() }
    }

    #[test]
    fn error_for_removing_an_encryption_key_in_use_names_the_key_and_objects_but_not_their_contents() {
        let removed = [key("secrets", "aescbc", "a")];
        let mut usage = Usage::new(&removed);
        assert_eq!(usage.record("configmaps/default/c", b"k8s:enc:aescbc:v1:a:x").as_deref(), Some("configmaps"));
        assert_eq!(usage.record("secrets/default/new", b"k8s:enc:aescbc:v1:ab:x"), None);
        assert_eq!(usage.verdict(), Ok(()));
        for number in 0..5 {
            usage.record(&format!("secrets/default/s{number}"), b"k8s:enc:aescbc:v1:a:canary");
        }
        assert_eq!(
            usage.verdict().unwrap_err(),
            "5 stored objects still need the aescbc key \"a\" for secrets, such as secrets/default/s0, \
             secrets/default/s1, secrets/default/s2: run `kubectl get secrets --all-namespaces -o json | kubectl \
             replace -f -` first"
        );
    }

    #[test]
    fn identity_provider_cannot_be_removed_while_etcd_holds_unencrypted_objects() {
        let removed = [key("*.*", "identity", "")];
        let mut usage = Usage::new(&removed);
        usage.record("masterleases/192.0.2.1", b"k8s\0");
        usage.record("secrets/default/s", b"k8s:enc:kms:v2:vault:x");
        assert_eq!(usage.verdict(), Ok(()));
        usage.record("example.com/widgets/w", b"{}");
        usage.record("minions/n1", b"k8s\0");
        assert!(usage.verdict().unwrap_err().contains("kubectl get nodes,widgets.example.com "));
    }

    #[test]
    fn encrypted_resources_stored_in_a_separate_etcd_cluster_are_detected() {
        let flag = "/events#https://a:2379;https://b:2379,coordination.k8s.io/leases#https://c:2379";
        assert!(!overrides(flag, &[key("secrets", "aescbc", "a")]));
        assert!(overrides(flag, &[key("*.", "aescbc", "a")]));
    }

    #[test]
    fn etcd_prefix_is_normalized_to_start_and_end_with_a_slash() {
        assert_eq!(["/registry", "a/b/", "/"].map(directory), ["/registry/", "/a/b/", "/"]);
    }
}
