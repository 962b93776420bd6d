//! Creates bootstrap tokens. The secret is generated and sealed here, then committed to the state
//! store.

use anyhow::anyhow;
use muster_kubeadm::token::BootstrapToken;
use muster_state::{ClusterId, TokenId, command::MintBootstrapToken, record::Purpose};

use crate::context::{OperationError, Server, sealed_secret::Secret};

/// Lifetime of a bootstrap token that is issued for a single node, in milliseconds. It must outlast
/// a join; the slowest one observed took 23 minutes.
pub const NODE_TOKEN_TTL_MS: u64 = 60 * 60 * 1000;

/// Creates and commits a new bootstrap token, and returns its public ID.
pub async fn run(
    server: &Server,
    cluster: &ClusterId,
    purpose: Purpose,
    ttl_ms: u64,
) -> Result<TokenId, OperationError> {
    let token = BootstrapToken::generate().map_err(|err| anyhow!(err))?;
    let id = TokenId(token.id().to_owned());
    let keys = server.keys()?;
    let secret = Secret::BootstrapToken(cluster, &id).seal(&keys.sealer, 1, token.expose_secret().as_bytes())?;
    let command = MintBootstrapToken { id: id.clone(), cluster: cluster.clone(), purpose, secret, ttl_ms };
    server.store.propose(command).await?;
    Ok(id)
}
