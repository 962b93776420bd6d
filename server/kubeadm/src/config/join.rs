//! Renders the `JoinConfiguration` for `kubeadm join`, and the sections that it shares with
//! `kubeadm init`.

use muster_secrets::seal::SecretText;
use serde_json::{Map, Value, json};
use zeroize::Zeroizing;

use super::document::{Document, finalize_skip_phases, go_duration, set, write};
use super::extra::{Arg, check};
use super::inputs::{Discovery, JoinControlPlane, JoinInputs, LocalApi, NodeInputs, Taint, Taints};
use super::merge::write_args;
use super::{ConfigError, Rendered, schema};
use crate::version::ConfigApi;

/// Renders the `kubeadm join` configuration for a node.
pub fn render_join(inputs: &JoinInputs) -> Result<Rendered, ConfigError> {
    render_for(inputs.version.config_api(), inputs)
}

/// Renders a POSIX shell command that runs `kubeadm join`. The command passes the configuration on
/// standard input, because some settings have no command-line flag. The result contains secrets.
pub fn render_join_command(inputs: &JoinInputs) -> Result<SecretText, ConfigError> {
    let api = inputs.version.config_api();
    let (tree, skip_phases) = tree(api, inputs)?;
    // `printf`, not `echo`: the built-in `echo` of some shells interprets the backslashes in JSON.
    let json = Zeroizing::new(Value::from(tree).to_string());
    let quoted = Zeroizing::new(json.replace('\'', r"'\''"));
    let skip = if skip_phases.is_empty() { String::new() } else { format!(" --skip-phases {}", skip_phases.join(",")) };
    Ok(SecretText::from(format!("printf %s '{}' | kubeadm join --config /dev/stdin{skip}", *quoted)))
}

/// Renders the `kubeadm join` configuration in kubeadm API version `api`.
pub(super) fn render_for(api: ConfigApi, inputs: &JoinInputs) -> Result<Rendered, ConfigError> {
    let (tree, skip_phases) = tree(api, inputs)?;
    write(vec![tree], skip_phases)
}

/// Builds the `JoinConfiguration` document and returns it with the phases to skip.
fn tree(api: ConfigApi, inputs: &JoinInputs) -> Result<(Map<String, Value>, Vec<String>), ConfigError> {
    check(api, &inputs.version, &inputs.extra)?;
    require_absolute("certificatesDir", &inputs.certificates_dir)?;
    let mut join = Document::new("join", api.api_version(), "JoinConfiguration", schema::JOIN);
    join.set("caCertPath", Value::from(format!("{}/ca.crt", inputs.certificates_dir)));
    join.set("discovery", discovery(api, inputs)?);
    join.set("nodeRegistration", node_registration(&inputs.node)?);
    join.set("controlPlane", inputs.control_plane.as_ref().map(control_plane));
    if api >= ConfigApi::V1Beta4 {
        join.set("timeouts", inputs.discovery_timeout.map(|limit| json!({ "discovery": go_duration(limit) })));
    }
    let mut tree = join.finish(&inputs.extra.join, api)?;
    let skip_phases = finalize_skip_phases(&mut tree, api);
    Ok((tree, skip_phases))
}

fn discovery(api: ConfigApi, inputs: &JoinInputs) -> Result<Value, ConfigError> {
    let mut tree = Map::new();
    match &inputs.discovery {
        Discovery::File { path } => {
            if !path.starts_with("https://") {
                require_absolute("discovery.file.kubeConfigPath", path)?;
            }
            set(&mut tree, "file", json!({ "kubeConfigPath": path }));
        }
        Discovery::Token { token, endpoint, pins, unsafe_skip } => {
            let mut by_token = Map::new();
            set(&mut by_token, "token", Value::from(token.expose().expose()));
            set(&mut by_token, "apiServerEndpoint", Value::from(endpoint.to_string()));
            match pins.is_empty() {
                false => {
                    let pins: Vec<String> = pins.iter().map(ToString::to_string).collect();
                    set(&mut by_token, "caCertHashes", json!(pins));
                }
                true if *unsafe_skip => set(&mut by_token, "unsafeSkipCAVerification", Value::from(true)),
                true => return Err(ConfigError::Unpinned),
            }
            set(&mut tree, "bootstrapToken", Value::from(by_token));
        }
    }
    let token = inputs.tls_bootstrap_token.as_ref();
    set(&mut tree, "tlsBootstrapToken", token.map(|token| token.expose().expose().into()));
    if api < ConfigApi::V1Beta4 {
        set(&mut tree, "timeout", inputs.discovery_timeout.map(|limit| go_duration(limit).into()));
    }
    Ok(tree.into())
}

fn control_plane(control_plane: &JoinControlPlane) -> Value {
    let mut tree = Map::new();
    set(&mut tree, "localAPIEndpoint", local_api(&control_plane.local_api));
    let key = control_plane.certificate_key.as_ref();
    set(&mut tree, "certificateKey", key.map(|key| key.expose().expose().into()));
    tree.into()
}

/// Builds the `nodeRegistration` section of an init or join configuration.
pub(super) fn node_registration(node: &NodeInputs) -> Result<Value, ConfigError> {
    if muster_model::names::check_subdomain(&node.name).is_err() {
        return Err(ConfigError::NodeName(node.name.clone()));
    }
    let mut tree = Map::new();
    set(&mut tree, "name", Value::from(node.name.as_str()));
    set(&mut tree, "criSocket", node.cri_socket.clone().map(Value::from));
    // An absent list lets kubeadm taint control planes; an empty one does not.
    if let Taints::Exactly(taints) = &node.taints {
        set(&mut tree, "taints", Value::Array(taints.iter().map(taint).collect()));
    }
    if !node.kubelet_args.is_empty() {
        let args = node.kubelet_args.iter().cloned().map(|(name, value)| Arg { name, value });
        set(&mut tree, "kubeletExtraArgs", write_args(args));
    }
    Ok(tree.into())
}

fn taint(taint: &Taint) -> Value {
    let mut tree = Map::new();
    set(&mut tree, "key", Value::from(taint.key.as_str()));
    set(&mut tree, "value", taint.value.clone().map(Value::from));
    set(&mut tree, "effect", Value::from(taint.effect.as_str()));
    tree.into()
}

/// Builds the `APIEndpoint` object of an init or join configuration.
pub(super) fn local_api(local_api: &LocalApi) -> Value {
    let mut tree = Map::new();
    set(&mut tree, "advertiseAddress", local_api.advertise_address.map(|address| address.to_string().into()));
    set(&mut tree, "bindPort", Value::from(local_api.bind_port));
    tree.into()
}

/// Returns an error if `path` is relative, because kubeadm's working directory is not known.
pub(super) fn require_absolute(field: &'static str, path: &str) -> Result<(), ConfigError> {
    match path.starts_with('/') {
        true => Ok(()),
        false => Err(ConfigError::RelativePath { field, value: path.to_owned() }),
    }
}
