//! Inspects the kubelet's static Pod directory.
//!
//! The kubelet runs every file there whose name does not begin with a dot, whatever its extension
//! (kubelet pkg/kubelet/config/file.go). If two files define the same Pod, it silently runs only
//! one. A copy such as `etcd.yaml.bak` can therefore override kubeadm's manifest.

use serde::Deserialize;

use super::Host;

/// The kubelet's static Pod directory.
pub(crate) const MANIFESTS: &str = "/etc/kubernetes/manifests";

/// The static Pods that kubeadm creates (kubeadm constants.go).
const KUBEADM_PODS: &[&str] = &["etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler"];
/// The namespace of kubeadm's static Pods.
const NAMESPACE: &str = "kube-system";

/// The content of a static Pod manifest, which is either a Pod or a list of Pods.
#[derive(Deserialize)]
struct Manifest {
    #[serde(default)]
    metadata: Metadata,
    #[serde(default)]
    items: Vec<Manifest>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Metadata {
    name: String,
    namespace: String,
}

impl Manifest {
    fn is_kubeadms(&self) -> bool {
        let Metadata { name, namespace } = &self.metadata;
        (KUBEADM_PODS.contains(&name.as_str()) && namespace == NAMESPACE) || self.items.iter().any(Self::is_kubeadms)
    }
}

/// Checks whether the kubelet would run this file as one of kubeadm's static Pods.
fn is_kubeadms(name: &str, content: &[u8]) -> bool {
    let manifests = std::str::from_utf8(content).ok().and_then(|text| serde_saphyr::from_multiple(text).ok());
    let is_own_file = name.strip_suffix(".yaml").is_some_and(|stem| KUBEADM_PODS.contains(&stem));
    is_own_file || !name.starts_with('.') && manifests.iter().flatten().any(Manifest::is_kubeadms)
}

/// Returns the paths of all manifests that define one of kubeadm's Pods, including copies.
/// Unreadable files are included too.
pub(crate) fn kubeadm_manifests(host: &dyn Host) -> Vec<String> {
    let Ok(mut names) = host.files(MANIFESTS) else { return vec![MANIFESTS.to_owned()] };
    names.sort_unstable();
    let path = |name: &String| format!("{MANIFESTS}/{name}");
    names.retain(|name| host.read(&path(name)).map_or(true, |content| is_kubeadms(name, &content)));
    names.iter().map(path).collect()
}

/// Returns the manifests among `paths` that kubeadm did not write. The kubelet may run them instead
/// of kubeadm's.
pub(crate) fn copies(paths: &[String]) -> Vec<String> {
    let is_own = |path: &&String| KUBEADM_PODS.iter().any(|pod| **path == format!("{MANIFESTS}/{pod}.yaml"));
    paths.iter().filter(|path| path.starts_with(MANIFESTS) && !is_own(path)).cloned().collect()
}

/// Returns the values of the flag `--{name}` in `manifest`. A comma-separated list yields one value
/// per item.
pub(crate) fn flag_values<'a>(manifest: &'a str, name: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    let prefix = format!("--{name}=");
    let words = manifest.split(|c: char| c.is_whitespace() || matches!(c, '"' | '\''));
    words.filter_map(move |word| word.strip_prefix(&prefix)).flat_map(|value| value.split(','))
}
