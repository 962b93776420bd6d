//! Decides when an add-on's object is applied, in which form, and whether it may be deleted.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use muster_model::addon::ObjectId;
use serde_json::{Value, json};

/// The annotation with a keyed hash of what Muster last applied to an object.
pub const APPLIED: &str = "muster/applied";
/// The Pod annotation that restarts a workload when the control plane endpoint changes, because the
/// workload may have read the endpoint from a ConfigMap.
const ENDPOINT: &str = "muster/endpoint";

/// The places of a Pod spec in Pods, in workloads and in CronJobs.
pub(super) const POD_SPECS: [&str; 3] = ["/spec", "/spec/template/spec", "/spec/jobTemplate/spec/template/spec"];

/// The API groups of Kubernetes itself, apart from that of CustomResourceDefinitions.
const BUILT_IN_GROUPS: [&str; 17] = [
    "",
    "admissionregistration.k8s.io",
    "apiregistration.k8s.io",
    "apps",
    "autoscaling",
    "batch",
    "certificates.k8s.io",
    "coordination.k8s.io",
    "discovery.k8s.io",
    "flowcontrol.apiserver.k8s.io",
    "networking.k8s.io",
    "node.k8s.io",
    "policy",
    "rbac.authorization.k8s.io",
    "resource.k8s.io",
    "scheduling.k8s.io",
    "storage.k8s.io",
];

/// The built-in kinds that have a namespace. All other built-in kinds are cluster-scoped.
const NAMESPACED_KINDS: &str = "CSIStorageCapacity ConfigMap ControllerRevision CronJob DaemonSet Deployment \
    EndpointSlice Endpoints Event HorizontalPodAutoscaler Ingress Job Lease LimitRange NetworkPolicy \
    PersistentVolumeClaim Pod PodCertificateRequest PodDisruptionBudget PodTemplate ReplicaSet ReplicationController \
    ResourceClaim ResourceClaimTemplate ResourceQuota Role RoleBinding Secret Service ServiceAccount StatefulSet";

/// The built-in kinds whose deletion destroys data or other objects.
const PROTECTED_KINDS: [&str; 5] =
    ["Namespace", "Node", "PersistentVolume", "PersistentVolumeClaim", "VolumeAttachment"];

pub(super) const CRD: &str = "CustomResourceDefinition";

/// One Kubernetes object of an add-on. It may be a Secret.
#[derive(Clone)]
pub struct Object {
    /// The name of the file that it comes from.
    pub file: String,
    /// The identity.
    pub id: ObjectId,
    /// The content.
    pub value: Value,
}

/// Whether an add-on is applied for the first time, which selects the hooks that run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// No revision has been applied completely.
    Install,
    /// An earlier revision has been applied.
    Upgrade,
}

/// The order in which objects are applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stage {
    /// Namespaces and CustomResourceDefinitions, on which other objects depend.
    Definitions,
    /// Hooks with this weight whose Jobs must complete before the next object is applied.
    PreHooks(i64),
    /// All other objects.
    Main,
    /// Hooks with this weight that follow.
    PostHooks(i64),
}

/// The events of an object's `helm.sh/hook` annotation (Helm manual, "Chart Hooks").
pub(super) struct Hook<'a>(&'a str);

impl<'a> Hook<'a> {
    pub(super) fn of(object: &'a Value) -> Option<Self> {
        object["metadata"]["annotations"]["helm.sh/hook"].as_str().map(Self)
    }

    fn has(&self, event: &str) -> bool {
        self.0.split(',').any(|it| it.trim().eq_ignore_ascii_case(event))
    }

    /// Checks whether the hook belongs to an installation or an upgrade.
    pub(super) fn may_run(&self) -> bool {
        ["pre-install", "post-install", "pre-upgrade", "post-upgrade"].iter().any(|event| self.has(event))
    }
}

impl Object {
    pub(super) fn new(file: String, default_namespace: &str, value: Value) -> Self {
        let text = |field: &Value| field.as_str().unwrap_or_default().to_owned();
        let (api_version, kind) = (text(&value["apiVersion"]), text(&value["kind"]));
        let mut id = ObjectId { api_version, kind, namespace: String::new(), name: text(&value["metadata"]["name"]) };
        let is_namespaced = NAMESPACED_KINDS.split(' ').any(|kind| kind == id.kind);
        if id.kind != CRD && (is_namespaced || !BUILT_IN_GROUPS.contains(&id.group())) {
            let own = value["metadata"]["namespace"].as_str().filter(|namespace| !namespace.is_empty());
            own.unwrap_or(default_namespace).clone_into(&mut id.namespace);
        }
        Self { file, id, value }
    }

    /// Checks whether this is a hook Job, which is replaced without confirmation when it changes.
    #[must_use]
    pub fn is_hook_job(&self) -> bool {
        self.id.group() == "batch" && self.id.kind == "Job" && Hook::of(&self.value).is_some()
    }

    /// Checks whether the object runs Pods whose progress determines the add-on's readiness.
    #[must_use]
    pub fn is_workload(&self) -> bool {
        matches!(self.id.key(), ["apps", "DaemonSet" | "Deployment" | "StatefulSet", ..] | ["batch", "Job", ..])
    }

    /// Checks whether the object is created if it is missing. A hook for the other action is only
    /// updated if it exists.
    #[must_use]
    pub fn is_created_by(&self, action: Action) -> bool {
        let events =
            if action == Action::Install { ["pre-install", "post-install"] } else { ["pre-upgrade", "post-upgrade"] };
        Hook::of(&self.value).is_none_or(|hook| events.iter().any(|event| hook.has(event)))
    }

    /// Returns when the object is applied.
    #[must_use]
    pub fn stage(&self, action: Action) -> Stage {
        let weight = self.value["metadata"]["annotations"]["helm.sh/hook-weight"].as_str();
        let weight = weight.and_then(|it| it.trim().parse().ok()).unwrap_or_default();
        let before = if action == Action::Install { "pre-install" } else { "pre-upgrade" };
        match Hook::of(&self.value) {
            _ if matches!(self.id.key(), ["", "Namespace", ..] | [_, CRD, ..]) => Stage::Definitions,
            None => Stage::Main,
            Some(hook) if hook.has(before) => Stage::PreHooks(weight),
            Some(_) => Stage::PostHooks(weight),
        }
    }

    /// Rewrites the object so that server-side apply converges on it, as `kubectl apply` would.
    pub fn normalise(&mut self) {
        let value = &mut self.value;
        remove_nulls(value);
        if !BUILT_IN_GROUPS.contains(&self.id.group()) {
            return;
        }
        // The API server copies these keys to `data`, where nobody owns them, so they could never be dropped.
        if self.id.kind == "Secret"
            && let Some(Value::Object(strings)) = remove(value, "stringData")
        {
            for (key, text) in strings {
                set(value, &["data", &key], STANDARD.encode(text.as_str().unwrap_or_default()).into());
            }
        }
        // A controller fills the rules of an aggregated role.
        if value["aggregationRule"].is_object() {
            remove(value, "rules");
        }
        // The API server sets each of these fields from the other, so both must be dropped together.
        for place in POD_SPECS {
            let Some(pod) = value.pointer_mut(place).and_then(Value::as_object_mut) else { continue };
            if let Some(name) = pod.get("serviceAccountName").or_else(|| pod.get("serviceAccount")).cloned() {
                pod.extend(["serviceAccountName", "serviceAccount"].map(|field| (field.to_owned(), name.clone())));
            }
        }
    }

    /// Adds the metadata without which `helm upgrade --install` refuses an existing object.
    pub fn assign_to_release(&mut self, name: &str, namespace: &str) {
        if Hook::of(&self.value).is_none() {
            set(&mut self.value, &["metadata", "labels", "app.kubernetes.io/managed-by"], "Helm".into());
            self.annotate("meta.helm.sh/release-name", name);
            self.annotate("meta.helm.sh/release-namespace", namespace);
        }
    }

    /// Makes a workload's Pods restart whenever `endpoint` changes.
    pub fn restart_with_endpoint(&mut self, endpoint: &str) {
        if self.is_workload() && self.id.kind != "Job" {
            set(&mut self.value, &["spec", "template", "metadata", "annotations", ENDPOINT], endpoint.into());
        }
    }

    /// Sets an annotation.
    pub fn annotate(&mut self, key: &str, text: &str) {
        set(&mut self.value, &["metadata", "annotations", key], text.into());
    }

    /// Removes a Secret's values from `text`, which is a message of the API server.
    #[must_use]
    pub fn redact(&self, text: &str) -> String {
        let encoded = secret_values(&self.value).filter_map(Value::as_str);
        let forms = encoded.flat_map(|it| [it.into(), STANDARD.decode(it).unwrap_or_default()]);
        let forms = forms.filter_map(|bytes| String::from_utf8(bytes).ok()).filter(|form| !form.is_empty());
        forms.fold(text.to_owned(), |text, form| text.replace(&form, "[redacted]"))
    }

    /// Returns `live` with this object's fields, for an update that server-side apply refuses. Each of
    /// `refused` is a field path from that refusal, and gets exactly this object's value. Fields that
    /// others have set elsewhere are kept.
    #[must_use]
    pub fn replace_in(&self, mut live: Value, refused: &[String]) -> Value {
        let applied = live["metadata"]["annotations"][APPLIED].take();
        json_patch::merge(&mut live, &self.value);
        // The hash changes only with the apply that follows.
        set(&mut live, &["metadata", "annotations", APPLIED], applied.as_str().unwrap_or_default().into());
        for field in refused.iter().filter(|field| !field.starts_with("metadata")) {
            let path: Vec<&str> = field.split('[').next().unwrap_or_default().split('.').collect();
            let Some((name, parents)) = path.split_last() else { continue };
            let Some(parent) = parents.iter().try_fold(&mut live, |value, key| value.get_mut(key)) else { continue };
            match path.iter().try_fold(&self.value, |value, key| value.get(key)) {
                Some(own) => set(parent, &[name], own.clone()),
                None => _ = remove(parent, name),
            }
        }
        live
    }
}

/// Checks whether the object is a CustomResourceDefinition, or of a kind that Kubernetes itself does not serve.
#[must_use]
pub fn is_extension(id: &ObjectId) -> bool {
    !BUILT_IN_GROUPS.contains(&id.group())
}

/// Checks whether Muster may ever delete an object of this kind.
#[must_use]
pub fn is_deletable_kind(id: &ObjectId) -> bool {
    BUILT_IN_GROUPS.contains(&id.group()) && !PROTECTED_KINDS.contains(&id.kind.as_str())
}

/// Checks whether deleting the object `live` of the cluster destroys no data and nothing of kubeadm's.
#[must_use]
pub fn is_deletable(id: &ObjectId, live: &Value) -> bool {
    let is_kubeadm = |entry: &Value| entry["manager"].as_str().is_some_and(|name| name.starts_with("kubeadm"));
    is_deletable_kind(id)
        && live["spec"]["persistentVolumeClaimRetentionPolicy"]["whenDeleted"] != "Delete"
        && live["metadata"]["annotations"]["helm.sh/resource-policy"] != "keep"
        && !live["metadata"]["managedFields"].as_array().into_iter().flatten().any(is_kubeadm)
}

/// Returns `managed_fields` with the entries of `former` managers merged into the apply entry of
/// `manager`, or `None` if there are none. The next apply then removes the fields that it omits.
#[must_use]
pub fn take_over_fields(managed_fields: &Value, manager: &str, former: &[&str]) -> Option<Vec<Value>> {
    let entries = managed_fields.as_array()?;
    let is_own = |entry: &Value| entry["manager"] == manager && entry["operation"] == "Apply";
    let is_former = |entry: &Value| {
        !is_own(entry) && entry["subresource"].is_null() && former.iter().any(|name| entry["manager"] == *name)
    };
    let first = entries.iter().find(|entry| is_former(entry))?;
    let mut own = entries.iter().find(|entry| is_own(entry)).unwrap_or(first).clone();
    json_patch::merge(&mut own, &json!({ "manager": manager, "operation": "Apply" }));
    let mut others = Vec::new();
    for entry in entries.iter().filter(|entry| !is_own(entry)) {
        // The paths of fields can differ between API versions.
        if is_former(entry) && entry["apiVersion"] == own["apiVersion"] {
            json_patch::merge(&mut own, &json!({ "fieldsV1": entry["fieldsV1"] }));
        } else {
            others.push(entry.clone());
        }
    }
    Some(others.into_iter().chain([own]).collect())
}

pub(super) fn secret_values(object: &Value) -> impl Iterator<Item = &Value> {
    let fields = ["data", "stringData"].into_iter().filter(|_| object["kind"] == "Secret");
    fields.filter_map(|field| object[field].as_object()).flat_map(serde_json::Map::values)
}

/// Sets the value at `path`, unless a parent exists and is not a mapping. The API server reports that.
fn set(value: &mut Value, path: &[&str], new: Value) {
    let Some((key, rest)) = path.split_first() else { return *value = new };
    if value.is_null() || value.is_object() {
        set(&mut value[key], rest, new);
    }
}

fn remove(value: &mut Value, key: &str) -> Option<Value> {
    value.as_object_mut()?.remove(key)
}

/// Removes null fields, which templates leave behind and which a custom resource's schema refuses.
fn remove_nulls(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|_, field| !field.is_null());
            fields.values_mut().for_each(remove_nulls);
        }
        Value::Array(items) => items.iter_mut().for_each(remove_nulls),
        _ => {}
    }
}
