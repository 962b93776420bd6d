//! RBAC manifests that give Muster's Raft leader access to a cluster's Kubernetes API. The
//! permissions are granted to the group in the leader's short-lived client certificates.
//!
//! The leader may read and patch Nodes, read CSRs, approve kubelet CSRs, and read kubeadm's
//! ConfigMaps. It may list, evict and delete Pods to drain a node, and read Leases, EndpointSlices,
//! Events, workloads, the namespace `kube-system` and its Pods' logs to check the health of the cluster and its add-ons.
//! It may list the resources that the pools' health gates name.
//! It may read `cluster-info` and revoke public access to it. In a cluster that
//! Muster created, it may also delete kubeadm's two CSR auto-approval bindings.
//!
//! The leader cannot read Secrets, but it must write bootstrap tokens and `kubeadm-certs`. RBAC
//! cannot limit writes to those Secrets, so an admission policy does. The policy allows only
//! `kubeadm-certs`, tokens for this cluster's bootstrap groups, and tokens without usages. Before
//! Kubernetes 1.30 there is no such policy, and the leader may write any Secret in `kube-system`.

use std::{collections::BTreeSet, str::FromStr};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use muster_model::names::check_label;
use serde_json::{Value, json};

use super::certs_secret::NAME as CERTIFICATES;
use super::cluster_configuration::CONFIG_MAP;
use super::discovery::{CLUSTER_INFO, CLUSTER_INFO_BINDING, CLUSTER_INFO_NAMESPACE};
use super::group::{BootstrapGroup, GroupError, Role};
use super::rbac::{
    CsrApproval, KUBEADM_APPROVAL_BINDINGS, KUBELET_CLIENT_BINDING, KUBELET_CONFIGURATION, RBAC, Scope, group_subject,
    named_rule, rights, rule,
};
use super::token_secret::NAMESPACE;
use super::user_rbac;
use super::version::KubernetesVersion;

/// The Kubernetes group in the client certificates that Muster's leader uses to access a cluster's
/// API.
pub const GROUP: &str = "muster:controller";
/// The name of every RBAC object in this module.
const NAME: &str = "muster:controller";
/// The name of the admission policy and its binding. Unlike the names of RBAC objects, it may not
/// contain a colon.
const POLICY: &str = "muster-controller";
/// The first Kubernetes minor version in which ValidatingAdmissionPolicy is generally available.
const POLICIES_MINOR: u32 = 30;

/// Checks whether a Kubernetes version supports admission policies, which Muster uses to restrict
/// the Secrets that its leader may write.
#[must_use]
pub fn supports_admission_policies(version: &KubernetesVersion) -> bool {
    version.minor() >= POLICIES_MINOR
}

/// The RBAC subject that Muster's leader authenticates as to a cluster's API server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Subject {
    /// A Kubernetes group, by name. Muster uses [`GROUP`] in the clusters that it creates.
    Group(String),
    /// A user.
    User(String),
    /// A service account, by namespace and name.
    ServiceAccount(String, String),
}

/// The error returned when an RBAC subject is malformed or cannot be used in Muster's admission
/// policy.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{0:?} must be user:NAME, group:NAME or serviceaccount:NAMESPACE:NAME; names may contain letters, digits and . \
     : @ / _ - and must not start with system:"
)]
pub struct SubjectError(String);

impl FromStr for Subject {
    type Err = SubjectError;

    fn from_str(text: &str) -> Result<Self, SubjectError> {
        let bad = || SubjectError(text.to_owned());
        // The name goes into a quoted string in the policy's CEL expression.
        let is_plain = |name: &str| {
            let plain = |c: char| c.is_ascii_alphanumeric() || ".:@/_-".contains(c);
            // `system:` names are shared by all users or reserved for the cluster.
            !name.is_empty() && !name.starts_with("system:") && name.chars().all(plain)
        };
        let (kind, name) = text.split_once(':').filter(|(_, name)| is_plain(name)).ok_or_else(bad)?;
        match (kind, name.split_once(':')) {
            ("user", _) => Ok(Self::User(name.to_owned())),
            ("group", _) => Ok(Self::Group(name.to_owned())),
            ("serviceaccount", Some((namespace, name))) if !namespace.is_empty() && !name.is_empty() => {
                Ok(Self::ServiceAccount(namespace.to_owned(), name.to_owned()))
            }
            _ => Err(bad()),
        }
    }
}

impl Subject {
    fn object(&self) -> Value {
        match self {
            Self::Group(name) => group_subject(name),
            Self::User(name) => json!({ "apiGroup": RBAC, "kind": "User", "name": name }),
            Self::ServiceAccount(namespace, name) => {
                json!({ "kind": "ServiceAccount", "namespace": namespace, "name": name })
            }
        }
    }

    /// Returns the CEL expression that matches this subject's requests.
    fn condition(&self) -> String {
        match self {
            Self::Group(name) => format!("'{name}' in request.userInfo.groups"),
            Self::User(name) => format!("request.userInfo.username == '{name}'"),
            Self::ServiceAccount(namespace, name) => {
                format!("request.userInfo.username == 'system:serviceaccount:{namespace}:{name}'")
            }
        }
    }
}

/// Returns the RBAC objects that give Muster's leader access to a cluster, to be applied after
/// `kubeadm init`. If `policies` is set, the result includes the admission policy that restricts
/// the leader's writes to Secrets. `gated` is the result of [`muster_model::ClusterSpec::gated_resources`].
///
/// # Errors
/// Returns a [`GroupError`] if the cluster name is not valid in a bootstrap group name.
pub fn objects(cluster: &str, policies: bool, gated: &BTreeSet<(String, String)>) -> Result<Vec<Value>, GroupError> {
    let policy_kinds = ["validatingadmissionpolicies", "validatingadmissionpolicybindings"];
    let join_objects = rights(cluster, true, CsrApproval::Auto)?;
    let join_names = join_objects.iter().filter_map(|object| object["metadata"]["name"].as_str());
    let installed: Vec<&str> =
        [NAME, KUBELET_CLIENT_BINDING, KUBELET_CONFIGURATION].into_iter().chain(join_names).collect();
    let extra_rules = vec![
        named_rule(RBAC, &["clusterrolebindings"], &KUBEADM_APPROVAL_BINDINGS, &["get", "delete"]),
        // Reading the objects that it installs lets the link detect that they were changed.
        named_rule(RBAC, &["clusterroles", "clusterrolebindings", "roles", "rolebindings"], &installed, &["get"]),
        named_rule(
            RBAC,
            &["clusterrolebindings"],
            &[user_rbac::ADMINISTRATORS.name, user_rbac::VIEWERS.name],
            &["get"],
        ),
        named_rule("admissionregistration.k8s.io", &policy_kinds, &[POLICY], &["get"]),
    ];
    objects_of(cluster, policies, &Subject::Group(GROUP.to_owned()), [extra_rules, gate_rules(gated)].concat())
}

/// Returns the RBAC objects that give Muster's leader access to an imported cluster. `subject` is
/// the identity in the imported kubeconfig. If `policies` is set, the result includes the admission
/// policy that restricts writes to Secrets.
///
/// The subject may also read roles and bindings, so that Muster can check the permissions of its
/// bootstrap tokens.
///
/// # Errors
/// Returns a [`GroupError`] if the cluster name is not valid in a bootstrap group name.
pub fn objects_for(
    cluster: &str,
    policies: bool,
    subject: &Subject,
    gated: &BTreeSet<(String, String)>,
) -> Result<Vec<Value>, GroupError> {
    let extra_rules = vec![rule(RBAC, &["clusterrolebindings", "rolebindings", "roles"], &["get"])];
    objects_of(cluster, policies, subject, [extra_rules, gate_rules(gated)].concat())
}

/// Returns the rules that let the leader list the `gated` resources. They apply to all namespaces, because that of a
/// gate may not exist yet. A valid spec names no Secrets, but this must not depend on validation alone.
fn gate_rules(gated: &BTreeSet<(String, String)>) -> Vec<Value> {
    let readable = gated.iter().filter(|(plural, _)| plural != "secrets" && check_label(plural).is_ok());
    readable.map(|(plural, group)| rule(group, &[plural.as_str()], &["list"])).collect()
}

/// Builds the objects for `subject`, with `extra_rules` added to its ClusterRole.
fn objects_of(
    cluster: &str,
    policies: bool,
    subject: &Subject,
    extra_rules: Vec<Value>,
) -> Result<Vec<Value>, GroupError> {
    let system_rules = [
        rule("", &["secrets"], &["create", "update", "delete"]),
        rule("coordination.k8s.io", &["leases"], &["get"]),
        rule("discovery.k8s.io", &["endpointslices"], &["list"]),
        rule("", &["pods/log"], &["get"]),
        named_rule("", &["configmaps"], &["kubelet-config", "kube-proxy"], &["get"]),
    ];
    let public_rules = [
        named_rule("", &["configmaps"], &[CLUSTER_INFO], &["get"]),
        named_rule(RBAC, &["rolebindings"], &[CLUSTER_INFO_BINDING], &["delete"]),
    ];
    let grant = |scope: Scope, rules: &[Value]| [scope.role(NAME, rules), scope.binding(NAME, NAME, subject.object())];
    // Apply the policy before the permissions that it limits.
    let mut objects = if policies { vec![policy(cluster, subject)?, policy_binding()] } else { Vec::new() };
    objects.extend(grant(Scope::SYSTEM, &system_rules));
    objects.extend(grant(Scope::Cluster, &[cluster_rules(), extra_rules].concat()));
    objects.extend(grant(Scope::Namespace(CLUSTER_INFO_NAMESPACE), &public_rules));
    Ok(objects)
}

fn cluster_rules() -> Vec<Value> {
    const API: &str = "certificates.k8s.io";
    let signers = ["kubernetes.io/kube-apiserver-client-kubelet", "kubernetes.io/kubelet-serving"];
    vec![
        rule("", &["nodes"], &["get", "list", "watch", "patch", "delete"]),
        rule("", &["pods"], &["list", "delete"]),
        rule("", &["events"], &["list"]),
        named_rule("", &["namespaces"], &[NAMESPACE], &["list"]),
        rule("apps", &["daemonsets", "deployments", "statefulsets"], &["get"]),
        rule("batch", &["jobs"], &["get"]),
        named_rule("", &["services"], &["kube-dns"], &["get"]),
        named_rule("rbac.authorization.k8s.io", &["clusterroles"], &["system:coredns"], &["get"]),
        rule("", &["pods/eviction"], &["create"]),
        named_rule("", &["configmaps"], &[CONFIG_MAP], &["get"]),
        rule(API, &["certificatesigningrequests"], &["get", "list", "watch"]),
        rule(API, &["certificatesigningrequests/approval"], &["update"]),
        named_rule(API, &["signers"], &signers, &["approve"]),
    ]
}

/// Builds the admission policy that restricts which Secrets Muster's leader may write. Depending on
/// its version, the API server passes `data` to a policy as base64 or as bytes, so the policy
/// accepts both.
fn policy(cluster: &str, subject: &Subject) -> Result<Value, GroupError> {
    let mut groups = Vec::new();
    for role in [Role::Worker, Role::ControlPlane] {
        let group = BootstrapGroup::for_cluster_role(cluster, role)?;
        groups.extend([format!("'{}'", STANDARD.encode(group.as_str())), format!("'{group}'")]);
    }
    let groups = groups.join(", ");
    // A token without usages is allowed because it owns kubeadm-certs: its expiry deletes that
    // Secret.
    let own = |secret: &str| {
        format!(
            "{secret}.metadata.namespace == '{NAMESPACE}' && (({secret}.metadata.name == '{CERTIFICATES}' && \
             {secret}.type == 'Opaque') || ({secret}.type == 'bootstrap.kubernetes.io/token' && \
             {secret}.metadata.name.startsWith('bootstrap-token-') && \
             ('auth-extra-groups' in {secret}.data ? string({secret}.data['auth-extra-groups']) in [{groups}] : \
             !({secret}.data.exists(key, key.startsWith('usage-bootstrap-'))))))"
        )
    };
    let expires = format!("object.metadata.name == '{CERTIFICATES}' || 'expiration' in object.data");
    Ok(json!({
        "apiVersion": "admissionregistration.k8s.io/v1",
        "kind": "ValidatingAdmissionPolicy",
        "metadata": { "name": POLICY },
        "spec": {
            "failurePolicy": "Fail",
            "matchConstraints": { "resourceRules": [{
                "apiGroups": [""],
                "apiVersions": ["v1"],
                "operations": ["CREATE", "UPDATE", "DELETE"],
                "resources": ["secrets"],
            }] },
            "matchConditions": [{ "name": "link", "expression": subject.condition() }],
            "validations": [
                {
                    "expression": format!("request.operation == 'DELETE' || (({}) && ({expires}))", own("object")),
                    "message": "Muster may create only expiring bootstrap tokens of its own groups, and kubeadm-certs",
                },
                {
                    "expression": format!("request.operation == 'CREATE' || ({})", own("oldObject")),
                    "message": "Muster may change only bootstrap tokens of its own groups, and kubeadm-certs",
                },
            ],
        },
    }))
}

fn policy_binding() -> Value {
    json!({
        "apiVersion": "admissionregistration.k8s.io/v1",
        "kind": "ValidatingAdmissionPolicyBinding",
        "metadata": { "name": POLICY },
        "spec": { "policyName": POLICY, "validationActions": ["Deny"] },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rules() -> Vec<(String, Vec<String>, Vec<String>)> {
        let texts = |value: &Value| -> Vec<String> {
            value.as_array().into_iter().flatten().filter_map(|text| text.as_str().map(str::to_owned)).collect()
        };
        let objects = objects("prod", true, &BTreeSet::new()).unwrap();
        let rules = objects.iter().flat_map(|object| object["rules"].as_array().cloned().unwrap_or_default());
        rules
            .map(|rule| (texts(&rule["resources"]).join(","), texts(&rule["verbs"]), texts(&rule["resourceNames"])))
            .collect()
    }

    #[test]
    fn health_gate_adds_only_the_verb_list_on_its_resource_and_never_on_secrets() {
        let rules = |gated: &[(&str, &str)]| {
            let gated = gated.iter().map(|(plural, group)| ((*plural).to_owned(), (*group).to_owned())).collect();
            let all = objects("prod", true, &gated).unwrap();
            all.iter().find(|it| it["kind"] == "ClusterRole").unwrap()["rules"].as_array().unwrap().clone()
        };
        let added = json!({ "apiGroups": ["longhorn.io"], "resources": ["volumes"], "verbs": ["list"] });
        let gated = [("volumes", "longhorn.io"), ("secrets", ""), ("*", "")];
        assert_eq!(rules(&gated), [rules(&[]), vec![added]].concat());
    }

    #[test]
    fn rbac_rules_do_not_allow_reading_secrets_and_contain_no_wildcards() {
        for (resources, verbs, _) in rules() {
            assert!(!resources.contains('*') && !verbs.contains(&"*".to_owned()));
            let sees = verbs.iter().any(|verb| ["get", "list", "watch"].contains(&verb.as_str()));
            assert!(!(resources == "secrets" && sees));
        }
    }

    #[test]
    fn role_bindings_and_admission_policy_apply_to_the_configured_user_or_group() {
        for (text, condition) in [
            ("group:ops", "'ops' in request.userInfo.groups"),
            ("user:muster@example.com", "request.userInfo.username == 'muster@example.com'"),
            (
                "serviceaccount:kube-system:muster",
                "request.userInfo.username == 'system:serviceaccount:kube-system:muster'",
            ),
        ] {
            let subject: Subject = text.parse().unwrap();
            let own = objects_for("prod", true, &subject, &BTreeSet::new()).unwrap();
            assert_eq!(own[0]["spec"]["matchConditions"][0]["expression"], condition);
            let bindings: Vec<&Value> = own.iter().filter(|object| object["roleRef"].is_object()).collect();
            assert!(bindings.len() == 3 && bindings.iter().all(|binding| binding["subjects"][0] == subject.object()));
            assert!(own.iter().any(|object| object.to_string().contains("clusterrolebindings")));
            assert_eq!(
                own[0]["spec"]["validations"],
                objects("prod", true, &BTreeSet::new()).unwrap()[0]["spec"]["validations"]
            );
        }
        for bad in [
            "",
            "ops",
            "user:",
            "user:o'brien",
            "group:a b",
            "serviceaccount:muster",
            "robot:x",
            "user:a\nb",
            "group:system:masters",
            "user:system:admin",
        ] {
            assert!(bad.parse::<Subject>().is_err(), "{bad:?}");
        }
    }

    #[test]
    fn only_rbac_objects_are_generated_if_admission_policies_are_unsupported() {
        let objects = objects("prod", false, &BTreeSet::new()).unwrap();
        assert!(objects.iter().all(|object| object["apiVersion"] == "rbac.authorization.k8s.io/v1"));
    }

    #[test]
    fn rbac_rules_allow_reading_only_the_config_maps_that_kubeadm_creates() {
        let maps: Vec<_> = rules().into_iter().filter(|(resources, _, _)| resources == "configmaps").collect();
        assert!(maps.iter().all(|(_, verbs, _)| verbs == &["get"]));
        let names: Vec<String> = maps.iter().map(|(_, _, names)| names.join(",")).collect();
        assert_eq!(names, ["kubelet-config,kube-proxy", "kubeadm-config", "cluster-info"]);
        let objects = objects("prod", true, &BTreeSet::new()).unwrap();
        let roles = objects.iter().filter(|object| object["metadata"]["namespace"] == "kube-public");
        let kinds: Vec<_> = roles.map(|object| object["kind"].as_str().unwrap().to_owned()).collect();
        assert_eq!(kinds, ["Role", "RoleBinding"]);
    }

    #[test]
    fn admission_policy_is_supported_only_on_kubernetes_1_30_and_later() {
        let is_possible = |version| supports_admission_policies(&KubernetesVersion::parse(version).unwrap());
        assert!(is_possible("v1.36.2") && is_possible("v1.30.0") && !is_possible("v1.29.4"));
        let objects = objects("prod", true, &BTreeSet::new()).unwrap();
        assert_eq!(objects[0]["kind"], "ValidatingAdmissionPolicy");
        assert_eq!(objects[1]["spec"]["policyName"], objects[0]["metadata"]["name"]);
    }

    #[test]
    fn rules_for_drains_and_health_probes_allow_only_the_required_verbs() {
        for (resource, verbs) in [
            ("pods", "list,delete"),
            ("pods/eviction", "create"),
            ("leases", "get"),
            ("namespaces", "list"),
            ("endpointslices", "list"),
            ("daemonsets,deployments,statefulsets", "get"),
            ("jobs", "get"),
        ] {
            let granted = rules().into_iter().filter(|rule| rule.0 == resource).flat_map(|rule| rule.1);
            assert_eq!(granted.collect::<Vec<_>>().join(","), verbs, "{resource}");
        }
    }

    #[test]
    fn leader_may_approve_csrs_only_for_kubelet_signers() {
        let signers: Vec<_> = rules().into_iter().filter(|(resources, _, _)| resources == "signers").collect();
        let [(_, verbs, names)] = signers.as_slice() else { panic!("{signers:?}") };
        assert_eq!(verbs, &["approve"]);
        assert_eq!(names, &[muster_state::csr::CLIENT_SIGNER, muster_state::csr::SERVING_SIGNER]);
    }

    #[test]
    fn bootstrap_token_group_names_are_the_same_in_the_kubeadm_and_state_crates() {
        for (role, state) in [
            (Role::Worker, muster_state::record::Role::Worker),
            (Role::ControlPlane, muster_state::record::Role::ControlPlane),
        ] {
            let group = BootstrapGroup::for_cluster_role("prod", role).unwrap();
            assert_eq!(group.as_str(), muster_state::csr::bootstrap_group("prod", state));
        }
    }
}
