//! Checks that an imported cluster has what a join needs: kubeadm's roles, a controller manager
//! that signs certificates, and an etcd cluster that can add a member. Any problem found here can
//! be fixed after the import.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use muster_model::{KubeadmFields, claim::word};
use muster_trust::kubeconfig::Kubeconfig;
use serde_json::Value;

use super::{Lookup, Survey, control_planes::flags_of};
use crate::pin::pins_of_pem;

/// The objects that kubeadm creates and a join requires, each as its API path and the warning to
/// show if it is missing.
pub const REQUIRED_OBJECTS: [(&str, &str); 4] = [
    (
        "/apis/rbac.authorization.k8s.io/v1/clusterroles/kubeadm:get-nodes",
        "ClusterRole kubeadm:get-nodes does not exist, so machines can't join: create it with `kubeadm init phase \
         bootstrap-token` on a control plane",
    ),
    (
        "/apis/rbac.authorization.k8s.io/v1/namespaces/kube-system/roles/kubeadm:nodes-kubeadm-config",
        "Role kubeadm:nodes-kubeadm-config does not exist, so machines can't join: create it with `kubeadm init \
         phase upload-config kubeadm --config FILE` on a control plane",
    ),
    (
        "/apis/rbac.authorization.k8s.io/v1/namespaces/kube-system/roles/kubeadm:kubelet-config",
        "Role kubeadm:kubelet-config does not exist, so machines can't join: create it with `kubeadm init phase \
         upload-config kubelet --config FILE` on a control plane",
    ),
    (
        "/api/v1/namespaces/kube-public/configmaps/cluster-info",
        "ConfigMap cluster-info does not exist, so token discovery fails: create it with `kubeadm init phase \
         bootstrap-token` on a control plane",
    ),
];

/// The Pod annotation that kubeadm uses to find etcd members.
const ETCD_URLS_ANNOTATION: &str = "kubeadm.kubernetes.io/etcd.advertise-client-urls";

/// Checks whether a Node or Pod has a `Ready` condition that is not `True`. Returns `false` if the
/// condition is absent.
fn is_down(object: &Value) -> bool {
    let mut conditions = object["status"]["conditions"].as_array().into_iter().flatten();
    conditions.any(|it| it["type"] == "Ready" && it["status"] != "True")
}

impl Survey {
    fn pods_of(&self, component: &str) -> Vec<&Value> {
        self.static_pods.iter().filter(|pod| pod["metadata"]["labels"]["component"] == component).collect()
    }

    /// Adds a warning to `notes` for each cluster problem that would make `kubeadm join` fail.
    pub(super) fn check_join_prerequisites(&self, notes: &mut Vec<String>) {
        let mut note = |is_so: bool, text: &str| notes.extend(is_so.then(|| text.to_owned()));
        REQUIRED_OBJECTS.iter().for_each(|(path, text)| note(self.absent.contains(path), text));
        let api_has =
            |name, value| self.api_servers.iter().any(|pod| flags_of(pod).get(name).is_some_and(|it| *it == value));
        note(
            api_has("enable-bootstrap-token-auth", "false"),
            "an API server runs with --enable-bootstrap-token-auth=false, but machines join with bootstrap tokens: \
             set it to true in its manifest",
        );
        note(
            api_has("anonymous-auth", "false"),
            "an API server runs with --anonymous-auth=false, so token discovery fails: keep `discovery: file` in \
             the pools",
        );
        let managers = self.pods_of("kube-controller-manager");
        let all = |is_so: &dyn Fn(&Value) -> bool| !managers.is_empty() && managers.iter().all(|pod| is_so(pod));
        note(
            all(&is_down),
            "no kube-controller-manager is ready, so no kubelet gets a certificate: read its log, and run `kubeadm certs check-expiration` on a control plane",
        );
        let signs = |pod: &Value| {
            let mut flags = flags_of(pod).into_iter();
            flags.any(|(name, file)| {
                name.starts_with("cluster-signing-") && name.ends_with("key-file") && !file.is_empty()
            })
        };
        note(
            all(&|pod| !signs(pod)),
            "its controller managers have no --cluster-signing-key-file, as with an external CA: a machine joins \
             only if another signer issues its kubelet's certificate (`kubectl get csr`)",
        );
        note(
            all(&|pod| {
                !flags_of(pod)
                    .get("controllers")
                    .is_some_and(|list| list.replace("p-s", "ps").contains("bootstrapsigner"))
            }),
            "its controller managers run without bootstrapsigner, so token discovery fails: add it to \
             --controllers, or keep `discovery: file` in the pools",
        );
        note(
            matches!(self.kubelet, Lookup::Found(_)) && !self.kubelet_fields().is_object(),
            "ConfigMap kubelet-config holds no valid YAML, so machines can't join: correct it with `kubectl -n \
             kube-system edit configmap kubelet-config`",
        );
    }

    /// Adds a note for each problem that prevents a new control-plane node from joining etcd.
    pub(super) fn check_etcd_prerequisites(&self, fields: &KubeadmFields, notes: &mut Vec<String>) {
        if fields.has_external_etcd() {
            return;
        }
        let name = |object: &Value| word(object["metadata"]["name"].as_str().unwrap_or_default());
        let members = self.pods_of("etcd");
        if let Some(down) = self.control_planes.iter().flatten().chain(members.iter().copied()).find(|it| is_down(it)) {
            notes.push(format!(
                "{} is not ready, and etcd accepts no new member while one is unreachable: bring it back, or \
                 remove it with `etcdctl member remove` and `kubectl delete node`",
                name(down)
            ));
        }
        if !self.static_pods.is_empty()
            && members.iter().all(|pod| pod["metadata"]["annotations"][ETCD_URLS_ANNOTATION].is_null())
        {
            notes.push(format!(
                "no etcd Pod has the annotation {ETCD_URLS_ANNOTATION}, which a new control plane needs to find etcd: add it to \
                 etcd.yaml on each control plane, or set etcd.external in kubeadm-config if etcd is external"
            ));
        }
    }

    /// Returns a warning if `cluster-info` contains none of the CAs in the PEM bundle `ca`.
    #[must_use]
    pub fn published_ca_mismatch(&self, ca: &str) -> Option<String> {
        let info = Kubeconfig::parse(self.cluster_info.as_bytes()).ok()?;
        let published = STANDARD.decode(info.first_cluster()?.certificate_authority_data.as_ref()?).ok()?;
        let (published, own) = (pins_of_pem(&published).ok()?, pins_of_pem(ca.as_bytes()).ok()?);
        let note = "cluster-info has a different CA than the API server, for example after a rotation, so token discovery \
             fails: put ca.crt there with `kubectl -n kube-public edit configmap cluster-info`";
        (!published.iter().any(|pin| own.contains(pin))).then(|| note.to_owned())
    }
}
