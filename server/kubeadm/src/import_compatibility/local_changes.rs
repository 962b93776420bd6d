//! Finds the flags and volumes that were added to the static Pods of an existing cluster by hand or
//! by patches, and that `kubeadm-config` therefore lacks.

use std::collections::{BTreeMap, BTreeSet};

use muster_model::{ClusterSpec, KubeadmFields, claim::word};
use serde_json::{Value, json};

use super::{
    Survey,
    imported_fields::{add_flag, entry_at_path},
};
use crate::flags::{API_SERVER, CONTROLLER_MANAGER, ETCD, Flags, SCHEDULER, at};

/// For each component: the path of its settings, its name, and the flags that kubeadm 1.33 and 1.34
/// set. A flag without a value depends on the node or on other settings. For the syntax of values,
/// see [`matches_pattern`].
const COMPONENTS: [(&str, &str, &str); 4] = [
    (
        API_SERVER,
        "kube-apiserver",
        "advertise-address allow-privileged=true authorization-mode=Node,RBAC client-ca-file \
         enable-admission-plugins=NodeRestriction enable-bootstrap-token-auth=true etcd-cafile etcd-certfile \
         etcd-keyfile etcd-servers insecure-port kubelet-client-certificate kubelet-client-key \
         kubelet-preferred-address-types=InternalIP,ExternalIP,Hostname proxy-client-cert-file proxy-client-key-file \
         requestheader-allowed-names=front-proxy-client requestheader-client-ca-file \
         requestheader-extra-headers-prefix=X-Remote-Extra- requestheader-group-headers=X-Remote-Group \
         requestheader-username-headers=X-Remote-User secure-port \
         service-account-issuer=https://kubernetes.default.svc.* service-account-key-file \
         service-account-signing-key-file service-cluster-ip-range tls-cert-file tls-private-key-file",
    ),
    (
        CONTROLLER_MANAGER,
        "kube-controller-manager",
        "allocate-node-cidrs=true authentication-kubeconfig authorization-kubeconfig bind-address=127.0.0.1|::1 \
         client-ca-file cluster-cidr cluster-name cluster-signing-cert-file cluster-signing-key-file \
         controllers=*,bootstrapsigner,tokencleaner kubeconfig leader-elect=true port requestheader-client-ca-file \
         root-ca-file service-account-private-key-file service-cluster-ip-range use-service-account-credentials=true",
    ),
    (
        SCHEDULER,
        "kube-scheduler",
        "authentication-kubeconfig authorization-kubeconfig bind-address=127.0.0.1|::1 kubeconfig leader-elect=true \
         port",
    ),
    (
        ETCD,
        "etcd",
        "advertise-client-urls cert-file client-cert-auth=true data-dir experimental-initial-corrupt-check=true \
         experimental-watch-progress-notify-interval=5s feature-gates=InitialCorruptCheck=true \
         initial-advertise-peer-urls initial-cluster initial-cluster-state key-file listen-client-urls \
         listen-metrics-urls=http://127.0.0.1:2381|http://[::1]:2381 listen-peer-urls name peer-cert-file \
         peer-client-cert-auth=true peer-key-file peer-trusted-ca-file snapshot-count=10000 trusted-ca-file \
         watch-progress-notify-interval=5s",
    ),
];

/// The names of the volumes that kubeadm mounts into static Pods, as a [`matches_pattern`] pattern.
const KUBEADM_VOLUMES: &str = "ca-certs|etc-ca-certificates|etc-pki|etc-pki-ca-trust|etc-pki-tls-certs|etcd-certs*|\
     etcd-data|flexvolume-dir|k8s-certs|kubeconfig|usr-local-share-ca-certificates|usr-share-ca-certificates";

/// Returns the pattern of the values that kubeadm sets for a flag, or `None` if kubeadm does not
/// set the flag. `program` is the path of the component's settings.
pub(super) fn kubeadm_value(program: &str, name: &str) -> Option<&'static str> {
    let (_, _, flags) = COMPONENTS.into_iter().find(|(path, ..)| *path == program)?;
    let mut flags = flags.split_whitespace().map(|flag| flag.split_once('=').unwrap_or((flag, "*")));
    flags.find(|(known, _)| *known == name).map(|(_, pattern)| pattern)
}

/// Checks whether `value` equals one of the `|`-separated alternatives in `pattern`. A final `*`
/// matches any suffix.
pub(super) fn matches_pattern(pattern: &str, value: &str) -> bool {
    pattern.split('|').any(|one| one.strip_suffix('*').map_or(one == value, |prefix| value.starts_with(prefix)))
}

fn items(list: &Value) -> &[Value] {
    list.as_array().map(Vec::as_slice).unwrap_or_default()
}

/// Returns the command-line flags of a Pod's first container, in order. Accepts `--name=value`,
/// `--name value` and, for a boolean, `--name`.
pub(super) fn pod_flags(pod: &Value) -> Vec<(&str, &str)> {
    let container = &pod["spec"]["containers"][0];
    let words = items(&container["command"]).iter().chain(items(&container["args"]));
    let mut words = words.filter_map(Value::as_str).peekable();
    let mut flags = Vec::new();
    while let Some(argument) = words.next() {
        let Some(flag) = argument.strip_prefix("--") else { continue };
        let separate = || (flag, words.next_if(|next| !next.starts_with('-')).unwrap_or("true"));
        flags.push(flag.split_once('=').unwrap_or_else(separate));
    }
    flags
}

impl Survey {
    /// Adds to `spec` the flags and volumes that the running static Pods have, but that neither
    /// kubeadm nor `kubeadm-config` sets. Returns warnings for the user.
    pub fn add_local_changes(&self, spec: &mut ClusterSpec) -> Vec<String> {
        let Some(configuration) = self.configuration.as_found() else { return Vec::new() };
        let written = KubeadmFields { cluster: configuration.whole.clone(), ..KubeadmFields::default() };
        let (mut fields, mut notes) = (spec.kubeadm.clone(), Vec::new());
        for (program, component, _) in COMPONENTS {
            let pods = self.static_pods.iter().filter(|pod| pod["metadata"]["labels"]["component"] == component);
            let pods: Vec<&Value> = pods.collect();
            for (name, variants) in local_flags(&pods, program, &written) {
                match variants.first().filter(|_| variants.len() == 1) {
                    Some(values) => values.iter().for_each(|value| add_flag(&mut fields, program, name, value)),
                    None => notes.push(format!(
                        "--{} of {component} differs from node to node, so the cluster file cannot hold it",
                        word(name)
                    )),
                }
            }
            for volume in local_volumes(&pods, program, &written) {
                // kubeadm has no `extraVolumes` for etcd.
                let is_supported = program != ETCD && volume["hostPath"].is_string();
                let list = is_supported.then(|| format!("{program}.extraVolumes"));
                match list.and_then(|path| entry_at_path(&mut fields, &path)) {
                    Some(Value::Array(list)) => list.push(volume),
                    Some(list) => *list = json!([volume]),
                    None => notes.push(format!(
                        "volume {} of {component} needs a kubeadm patch, so the cluster file does not have it",
                        word(volume["name"].as_str().unwrap_or_default())
                    )),
                }
            }
        }
        let fields = self.keep_supported(fields, &spec.kubernetes.version, &mut notes);
        if fields != spec.kubeadm {
            notes.push(
                "the static Pods have flags or volumes that are not in kubeadm-config. The cluster file shows them as \
                 comments: enable them to keep them, or they are reported as drift after adoption"
                    .to_owned(),
            );
            spec.kubeadm = fields;
        }
        notes
    }
}

/// Returns the flags of `pods` that neither kubeadm nor the `written` configuration sets. Each flag
/// is mapped to its distinct lists of values, because Pods may differ and may repeat a flag.
fn local_flags<'a>(
    pods: &[&'a Value],
    program: &str,
    written: &KubeadmFields,
) -> BTreeMap<&'a str, BTreeSet<Vec<&'a str>>> {
    let written = Flags::for_component(written, program).all;
    let mut local: BTreeMap<&str, BTreeSet<Vec<&str>>> = BTreeMap::new();
    for &pod in pods {
        let mut flags: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for (name, value) in pod_flags(pod) {
            flags.entry(name).or_default().push(value);
        }
        for (name, values) in flags {
            let is_default = values.len() == 1
                && kubeadm_value(program, name).is_some_and(|pattern| matches_pattern(pattern, values[0]));
            if !is_default && written.iter().all(|arg| arg.name != name) {
                local.entry(name).or_default().insert(values);
            }
        }
    }
    local
}

/// Returns the volumes of `pods` that neither kubeadm nor the `written` configuration mounts, as
/// entries of `extraVolumes`. `hostPath` is null for other types of volumes.
fn local_volumes(pods: &[&Value], program: &str, written: &KubeadmFields) -> Vec<Value> {
    let written = items(&at(written, program)["extraVolumes"]);
    let mut local: Vec<Value> = Vec::new();
    for pod in pods {
        for mount in items(&pod["spec"]["containers"][0]["volumeMounts"]) {
            let name = mount["name"].as_str().unwrap_or_default();
            if matches_pattern(KUBEADM_VOLUMES, name) || written.iter().chain(&local).any(|it| it["name"] == name) {
                continue;
            }
            let source = items(&pod["spec"]["volumes"]).iter().find(|volume| volume["name"] == name);
            let source = source.map_or(&Value::Null, |volume| &volume["hostPath"]);
            let mut volume = json!({ "name": name, "hostPath": source["path"], "mountPath": mount["mountPath"] });
            if mount["readOnly"] == true {
                volume["readOnly"] = true.into();
            }
            if let Some(kind) = source["type"].as_str().filter(|kind| !kind.is_empty()) {
                volume["pathType"] = kind.into();
            }
            local.push(volume);
        }
    }
    local
}
