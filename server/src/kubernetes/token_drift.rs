//! Detects bootstrap token drift: live tokens that are missing from the cluster, and deleted tokens
//! that still exist there. Secrets are never read; a dry-run deletion shows whether one exists.

use std::{
    collections::{BTreeMap, BTreeSet},
    convert::Infallible,
    time::Duration,
};

use http::Method;
use kube::Client;
use muster_state::{
    ClusterId, State, TokenId,
    command::CompareTokens,
    record::{BootstrapToken, BootstrapTokenState, TokenDifference},
};
use zeroize::Zeroizing;

use super::{error::LinkError, secrets::call, tokens::token_secret_path};
use crate::context::Server;

/// The interval between checks for bootstrap token drift.
const CHECK_INTERVAL: Duration = Duration::from_secs(10 * 60);
/// The number of tokens per batch. After each batch, the results are recorded and the task pauses.
const BATCH_SIZE: usize = 50;
/// The pause between batches. At 50 requests per second, 10,000 tokens take under 4 minutes.
const PAUSE: Duration = Duration::from_secs(1);
/// How long after a token's deletion Muster checks that its Secret is really gone. By then, any
/// late write from a previous leader has arrived or timed out.
const RECHECK_DELAY_MS: u64 = 15 * 1000;
/// How long after a bootstrap token's deletion Muster still checks for a leftover Secret, in
/// milliseconds.
const RECHECK_WINDOW_MS: u64 = 60 * 60 * 1000;

/// Compares the cluster's bootstrap token Secrets with Muster's records, immediately and then every
/// 10 minutes. Runs until an error occurs.
pub(crate) async fn reconcile(client: Client, server: &Server, cluster: &ClusterId) -> Result<Infallible, LinkError> {
    let mut swept = BTreeSet::new();
    loop {
        let now_ms = server.store.now_ms();
        let to_check = server.store.read(|state| tokens_to_check(state, cluster, &swept, now_ms));
        for part in to_check.chunks(BATCH_SIZE) {
            let mut tokens = Vec::new();
            for (id, state) in part {
                let differs = check_token(&client, id, *state).await?;
                tokens.push((id.clone(), differs));
                if *state == BootstrapTokenState::Deleted {
                    swept.insert(id.clone());
                }
            }
            record_drift(server, cluster, tokens).await?;
            tokio::time::sleep(PAUSE).await;
        }
        server.store.read(|state| swept.retain(|id| state.bootstrap_tokens.contains_key(id)));
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

/// Returns the tokens to check: live tokens and recently deleted tokens.
fn tokens_to_check(
    state: &State,
    cluster: &ClusterId,
    swept: &BTreeSet<TokenId>,
    now_ms: u64,
) -> Vec<(TokenId, BootstrapTokenState)> {
    let needs_check = |token: &&BootstrapToken| match token.state {
        BootstrapTokenState::Present => token.is_live(now_ms),
        BootstrapTokenState::Deleted => {
            let since_ms = now_ms.saturating_sub(token.deleted_ms);
            token.deleted_ms != 0
                && (RECHECK_DELAY_MS..RECHECK_WINDOW_MS).contains(&since_ms)
                && !swept.contains(&token.id)
        }
        // These are still being created or deleted.
        BootstrapTokenState::Minted | BootstrapTokenState::Ending => false,
    };
    let tokens = state.bootstrap_tokens_of(cluster).filter(needs_check);
    tokens.map(|token| (token.id.clone(), token.state)).collect()
}

/// Checks one token's Secret for drift. Uses a dry-run deletion for a live token, and a real
/// deletion for a token that is recorded as deleted.
async fn check_token(
    client: &Client,
    id: &TokenId,
    state: BootstrapTokenState,
) -> Result<Option<TokenDifference>, LinkError> {
    let has_ended = state == BootstrapTokenState::Deleted;
    let path = if has_ended { token_secret_path(id) } else { format!("{}?dryRun=All", token_secret_path(id)) };
    match call(client, Method::DELETE, &path, Zeroizing::default()).await {
        Ok(_) => Ok(has_ended.then_some(TokenDifference::LeftOver)),
        Err(LinkError::Absent) => Ok((!has_ended).then_some(TokenDifference::Missing)),
        // The Secret does not belong to Muster, so it is not deleted.
        Err(LinkError::Rejected(_)) => Ok((!has_ended).then_some(TokenDifference::Foreign)),
        Err(other) => Err(other),
    }
}

/// Records in the Raft log only those check results that differ from the stored state.
async fn record_drift(
    server: &Server,
    cluster: &ClusterId,
    seen: Vec<(TokenId, Option<TokenDifference>)>,
) -> Result<(), LinkError> {
    let changes = server.store.read(|state| {
        let is_changed = |(id, differs): &(TokenId, Option<TokenDifference>)| {
            state.bootstrap_tokens.get(id).is_some_and(|token| token.differs != *differs)
        };
        seen.into_iter().filter(is_changed).collect::<BTreeMap<_, _>>()
    });
    if changes.is_empty() {
        return Ok(());
    }
    Ok(server.store.propose(CompareTokens { cluster: cluster.clone(), tokens: changes }).await?)
}
