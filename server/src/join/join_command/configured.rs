//! Join commands that embed a full kubeadm configuration file. This is needed for settings that
//! have no kubeadm flag. One such setting is the long discovery timeout that lets a command wait
//! for a cluster that is not up yet.

use std::time::Duration;

use anyhow::anyhow;
use muster_kubeadm::{
    config::{DEFAULT_CERTIFICATES_DIR, Discovery as Found, JoinControlPlane, JoinInputs, Taints, render_join_command},
    pin::pins_of_pem,
    version::KubernetesVersion,
};
use muster_model::{KubeadmFields, configuration::LocalSettings};
use muster_secrets::seal::SecretText;
use muster_state::record::{BootstrapToken, Cluster, Role};

use super::{Discovery, JoinCommandParams};
use crate::{
    clusters::client_identity,
    context::{OperationError, Server},
    join::payload::{NodeSettings, open_certificate_key, open_token},
};

/// Discovery timeout of a join command that waits for its cluster. kubeadm's default of 5 minutes
/// assumes a running cluster.
const DISCOVERY_TIMEOUT: Duration = Duration::from_secs(24 * 3600);

/// Checks that the requested join command can be issued before the cluster is initialised.
pub(super) fn check(cluster: &Cluster, params: &JoinCommandParams) -> Result<(), OperationError> {
    let why = if params.node_name.is_none() {
        "a join command that waits for the cluster must name its node: use --node-name"
    } else if params.discovery != Discovery::Token {
        "a join command that waits for the cluster requires --discovery token"
    } else if cluster.spec.has_closed_cluster_info() {
        "its cluster-info will not be public (clusterInfo: closed), so only a machine with an agent can wait for the \
         cluster"
    } else {
        return Ok(());
    };
    Err(OperationError::FailedPrecondition(format!(
        "cluster {} has no control plane yet, and {why}",
        cluster.spec.name
    )))
}

/// Returns the settings and role of the node named in a join command's token. Returns `None` if the
/// token names no node. A node that is not in the cluster file gets the settings of its role's
/// pool, if there is exactly one.
fn node_settings<'a>(cluster: &'a Cluster, record: &'a BootstrapToken) -> Option<(NodeSettings<'a>, Role)> {
    let spec = &cluster.spec;
    let (name, role) = record.purpose.join_command_name().zip(record.purpose.join_command_role())?;
    let mut of_role = spec.pools.iter().filter(|pool| pool.role == role);
    let only = of_role.next().filter(|_| of_role.next().is_none());
    let pool = spec.named_node(name).map(|(pool, _)| pool).or(only);
    Some((NodeSettings { spec, pool, name, machine: None }, role))
}

/// Returns the cluster file's kubeadm fields for a joining node with this role.
fn fields(cluster: &Cluster, role: Role) -> KubeadmFields {
    let mut fields = cluster.spec.kubeadm.clone();
    if role == Role::ControlPlane {
        LocalSettings::for_role(&cluster.spec.kubeadm, role).write_to(&mut fields.join);
    }
    fields
}

/// Checks whether a join command must embed a kubeadm configuration, because the cluster file gives
/// its node kubelet arguments, taints or other join settings.
pub(super) fn is_needed(cluster: &Cluster, record: &BootstrapToken) -> bool {
    node_settings(cluster, record).is_some_and(|(settings, role)| {
        let node = settings.node_inputs();
        !node.kubelet_args.is_empty() || node.taints != Taints::Default || !fields(cluster, role).join.is_null()
    })
}

/// Renders a join command that embeds a kubeadm configuration. If the cluster is not up yet, the
/// configuration also sets the discovery timeout, which has no kubeadm flag.
pub(super) fn render(
    server: &Server,
    cluster: &Cluster,
    record: &BootstrapToken,
) -> Result<SecretText, OperationError> {
    let spec = &cluster.spec;
    let (settings, role) = node_settings(cluster, record)
        .ok_or_else(|| anyhow!("token {} was not created by `muster node join-command --node-name`", record.id))?;
    let ca = client_identity::ca(cluster).ok_or_else(|| anyhow!("the cluster's stored PKI has no ca.crt"))?;
    let control_plane = match role {
        Role::ControlPlane => Some(JoinControlPlane {
            local_api: settings.local_api(),
            certificate_key: Some(open_certificate_key(server, cluster)?),
        }),
        Role::Worker => None,
    };
    let inputs = JoinInputs {
        version: KubernetesVersion::parse(&spec.kubernetes.version).map_err(|err| anyhow!(err))?,
        node: settings.node_inputs(),
        discovery: Found::Token {
            token: open_token(server, record)?,
            endpoint: spec.kubernetes.endpoint.parse().map_err(|err| anyhow!("invalid cluster endpoint: {err}"))?,
            pins: pins_of_pem(ca.as_bytes()).map_err(|err| anyhow!(err))?,
            unsafe_skip: false,
        },
        tls_bootstrap_token: None,
        control_plane,
        certificates_dir: DEFAULT_CERTIFICATES_DIR.into(),
        discovery_timeout: (!cluster.initialised).then_some(DISCOVERY_TIMEOUT),
        extra: fields(cluster, role),
    };
    Ok(render_join_command(&inputs).map_err(|err| anyhow!(err))?)
}
