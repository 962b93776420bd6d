//! Renders the configuration file for `kubeadm init`: `InitConfiguration`, `ClusterConfiguration`
//! and, if configured, `KubeletConfiguration` and `KubeProxyConfiguration`.

use serde_json::{Map, Value, json};

use super::document::{Document, finalize_skip_phases, go_duration, set, write};
use muster_model::names;

use super::extra::check;
use super::inputs::{InitInputs, InitToken, MAX_INIT_TOKENS, Networking};
use super::join::{local_api, node_registration, require_absolute};
use super::{ConfigError, Rendered, schema};
use crate::group::BootstrapGroup;
use crate::version::ConfigApi;

/// Renders the `kubeadm init` configuration for a cluster's first control-plane node.
pub fn render_init(inputs: &InitInputs) -> Result<Rendered, ConfigError> {
    render_for(inputs.version.config_api(), inputs)
}

/// Renders the `kubeadm init` configuration in kubeadm API version `api`.
pub(super) fn render_for(api: ConfigApi, inputs: &InitInputs) -> Result<Rendered, ConfigError> {
    check(api, &inputs.version, &inputs.extra)?;
    require_absolute("certificatesDir", &inputs.certificates_dir)?;
    let mut init = init_document(api, inputs)?.finish(&inputs.extra.init, api)?;
    let skip_phases = finalize_skip_phases(&mut init, api);
    let mut documents = vec![init, cluster_document(api, inputs)?.finish(&inputs.extra.cluster, api)?];
    let components = [
        (
            &inputs.extra.kubelet,
            Document::new("kubelet", "kubelet.config.k8s.io/v1beta1", "KubeletConfiguration", schema::KUBELET),
        ),
        (
            &inputs.extra.proxy,
            Document::new(
                "proxy",
                "kubeproxy.config.k8s.io/v1alpha1",
                "KubeProxyConfiguration",
                schema::PROXY_CONFIGURATION,
            ),
        ),
    ];
    for (extra, document) in components {
        if extra.as_object().is_some_and(|fields| !fields.is_empty()) {
            documents.push(document.finish(extra, api)?);
        }
    }
    write(documents, skip_phases)
}

fn init_document(api: ConfigApi, inputs: &InitInputs) -> Result<Document, ConfigError> {
    let found = inputs.tokens.len();
    if found > MAX_INIT_TOKENS {
        return Err(ConfigError::TooManyTokens { found });
    }
    let mut init = Document::new("init", api.api_version(), "InitConfiguration", schema::INIT);
    if !inputs.tokens.is_empty() {
        let tokens: Vec<Value> = inputs.tokens.iter().map(bootstrap_token).collect::<Result<_, _>>()?;
        init.set("bootstrapTokens", Value::from(tokens));
    }
    init.set("nodeRegistration", node_registration(&inputs.node)?);
    init.set("localAPIEndpoint", local_api(&inputs.local_api));
    init.set("certificateKey", inputs.certificate_key.as_ref().map(|key| key.expose().expose().into()));
    init.set("skipPhases", json!(inputs.skip_phases));
    Ok(init)
}

fn bootstrap_token(token: &InitToken) -> Result<Value, ConfigError> {
    if token.groups.is_empty() || !token.usages.authentication {
        let id = token.token.id().to_owned();
        return Err(ConfigError::TokenRights { id });
    }
    let groups: Vec<&str> = token.groups.iter().map(BootstrapGroup::as_str).collect();
    let mut tree = Map::new();
    set(&mut tree, "token", Value::from(token.token.expose().expose()));
    set(&mut tree, "ttl", Value::from(go_duration(token.ttl)));
    set(&mut tree, "usages", json!(token.usages.names()));
    set(&mut tree, "groups", json!(groups));
    set(&mut tree, "description", token.description.clone().map(Value::from));
    Ok(tree.into())
}

fn cluster_document(api: ConfigApi, inputs: &InitInputs) -> Result<Document, ConfigError> {
    let mut cluster = Document::new("cluster", api.api_version(), "ClusterConfiguration", schema::CLUSTER);
    cluster.set("kubernetesVersion", Value::from(inputs.version.to_string()));
    cluster.set("clusterName", Value::from(inputs.cluster_name.as_str()));
    cluster.set("controlPlaneEndpoint", Value::from(inputs.endpoint.to_string()));
    cluster.set("certificatesDir", Value::from(inputs.certificates_dir.as_str()));
    cluster.set("networking", networking(&inputs.networking)?);
    if api >= ConfigApi::V1Beta4 {
        cluster.set("encryptionAlgorithm", Value::from(inputs.key_algorithm.word()));
    }
    Ok(cluster)
}

fn networking(networking: &Networking) -> Result<Option<Value>, ConfigError> {
    let mut tree = Map::new();
    for (field, value) in [("podSubnet", &networking.pod_subnet), ("serviceSubnet", &networking.service_subnet)] {
        let Some(value) = value else { continue };
        if names::check_subnets(value).is_err() {
            return Err(ConfigError::Subnet { field, value: value.clone() });
        }
        set(&mut tree, field, Value::from(value.as_str()));
    }
    if let Some(domain) = &networking.dns_domain {
        if names::check_subdomain(domain).is_err() {
            return Err(ConfigError::DnsDomain(domain.clone()));
        }
        set(&mut tree, "dnsDomain", Value::from(domain.as_str()));
    }
    Ok((!tree.is_empty()).then(|| tree.into()))
}
