//! Renders a bootstrap token as the Kubernetes Secret that registers it in its cluster.

use anyhow::Context as _;
use muster_kubeadm::{
    group::BootstrapGroup,
    redacted::SecretManifest,
    token,
    token_secret::{TokenSecret, Usages},
};
use muster_state::record::{BootstrapToken, Discovery, Purpose, Role};

use super::payload::open_token;
use crate::{clock::to_timestamp, context::Server};

/// A decrypted bootstrap token and its Kubernetes Secret.
pub struct TokenObject {
    /// The Secret manifest to create in the cluster.
    pub secret: SecretManifest,
    /// The token that the Secret contains.
    pub token: token::BootstrapToken,
    /// Whether the token is used for discovery. Such a token works only after `cluster-info` has
    /// been signed with it.
    pub signing: bool,
}

/// Decrypts a stored bootstrap token and builds its Secret.
///
/// # Errors
/// Returns an error if this server has no data keys or the stored token is corrupt.
pub fn render(server: &Server, cluster_name: &str, record: &BootstrapToken) -> anyhow::Result<TokenObject> {
    let token = open_token(server, record)?;
    let (usages, description) = match &record.purpose {
        Purpose::Node(node) => (node_usages(server, node), format!("Muster: join of node {node}")),
        Purpose::JoinCommand(_) => (Usages::BOTH, "Muster: join-command".to_owned()),
        Purpose::NamedJoinCommand(_, name) => (Usages::BOTH, format!("Muster: join-command for {name}")),
        // File discovery does not use the token, so it gets no signing usage.
        Purpose::FileJoinCommand(_, name) => {
            let name = name.as_ref().map(|name| format!(" for {name}")).unwrap_or_default();
            (Usages::AUTHENTICATION, format!("Muster: join-command by file{name}"))
        }
    };
    let end_ms = server.store.read(|state| state.wall_ms(record.secret_expiry_ms()));
    let secret = TokenSecret {
        usages,
        groups: vec![BootstrapGroup::for_cluster_role(cluster_name, token_role(server, record))?],
        expires: Some(to_timestamp(end_ms).context("bootstrap token expiry is out of range")?),
        description: Some(description),
    };
    Ok(TokenObject { secret: secret.manifest(&token)?, token, signing: usages.signing })
}

fn token_role(server: &Server, record: &BootstrapToken) -> Role {
    let of_node = || server.store.read(|state| Some(state.nodes.get(record.purpose.node()?)?.placement()?.role));
    record.purpose.join_command_role().or_else(of_node).unwrap_or(Role::Worker)
}

/// Returns the usages of a node's bootstrap token: authentication, plus signing if the node uses
/// token-based discovery.
fn node_usages(server: &Server, node: &muster_state::NodeId) -> Usages {
    let by_token = server.store.read(|state| {
        let placement = state.nodes.get(node)?.placement()?;
        Some(state.clusters.get(&placement.cluster)?.spec.pool(&placement.pool)?.discovery != Discovery::File)
    });
    if by_token == Some(true) { Usages::BOTH } else { Usages::AUTHENTICATION }
}
