//! Checks that the cluster has the bootstrap tokens that the records list, and none that have
//! ended. No Secret is read: a dry-run deletion shows whether one exists.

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

use super::{
    tokens::{call, one},
    trouble::Trouble,
};
use crate::operations::Server;

/// Between two rounds.
const ROUND: Duration = Duration::from_secs(10 * 60);
/// Tokens per batch. After each batch the results are recorded, followed by a pause.
const PART: usize = 50;
/// The pause between batches. At 50 calls a second, ten thousand tokens take under four minutes.
const PAUSE: Duration = Duration::from_secs(1);
/// A deleted token is checked once more after this delay. By then the previous leader's last
/// request has arrived or timed out.
const SETTLED_MS: u64 = 15 * 1000;
/// Deleted tokens older than this are not checked, so each is checked only once or twice. The
/// cluster deletes expired tokens by itself.
const LATELY_MS: u64 = 60 * 60 * 1000;

/// Compares at once and every ten minutes, until something goes wrong.
pub(super) async fn keep(client: Client, server: &Server, cluster: &ClusterId) -> Result<Infallible, Trouble> {
    let mut swept = BTreeSet::new();
    loop {
        let now_ms = server.ledger.now_ms();
        let asked = server.ledger.read(|state| asked(state, cluster, &swept, now_ms));
        for part in asked.chunks(PART) {
            let mut tokens = Vec::new();
            for (id, state) in part {
                let differs = ask(&client, id, *state).await?;
                tokens.push((id.clone(), differs));
                if *state == BootstrapTokenState::Deleted {
                    swept.insert(id.clone());
                }
            }
            tell(server, cluster, tokens).await?;
            tokio::time::sleep(PAUSE).await;
        }
        server.ledger.read(|state| swept.retain(|id| state.bootstrap_tokens.contains_key(id)));
        tokio::time::sleep(ROUND).await;
    }
}

/// The tokens to check: those that should exist, and those deleted recently.
fn asked(
    state: &State,
    cluster: &ClusterId,
    swept: &BTreeSet<TokenId>,
    now_ms: u64,
) -> Vec<(TokenId, BootstrapTokenState)> {
    let is_asked = |token: &&BootstrapToken| match token.state {
        BootstrapTokenState::Present => token.is_live(now_ms),
        BootstrapTokenState::Deleted => {
            let since_ms = now_ms.saturating_sub(token.deleted_ms);
            token.deleted_ms != 0 && (SETTLED_MS..LATELY_MS).contains(&since_ms) && !swept.contains(&token.id)
        }
        // These are still being created or deleted.
        BootstrapTokenState::Minted | BootstrapTokenState::Ending => false,
    };
    let tokens = state.bootstrap_tokens.values().filter(|token| token.cluster == *cluster).filter(is_asked);
    tokens.map(|token| (token.id.clone(), token.state)).collect()
}

/// Checks one token. A live one gets only a dry-run deletion. An ended one is really deleted if it
/// still exists.
async fn ask(client: &Client, id: &TokenId, state: BootstrapTokenState) -> Result<Option<TokenDifference>, Trouble> {
    let has_ended = state == BootstrapTokenState::Deleted;
    let path = if has_ended { one(id) } else { format!("{}?dryRun=All", one(id)) };
    match call(client, Method::DELETE, &path, Zeroizing::default()).await {
        Ok(()) => Ok(has_ended.then_some(TokenDifference::LeftOver)),
        Err(Trouble::Absent) => Ok((!has_ended).then_some(TokenDifference::Missing)),
        // The Secret is not Muster's, so it is left alone.
        Err(Trouble::Rejected(_)) => Ok((!has_ended).then_some(TokenDifference::Foreign)),
        Err(other) => Err(other),
    }
}

/// Proposes only the results that differ from the state.
async fn tell(
    server: &Server,
    cluster: &ClusterId,
    seen: Vec<(TokenId, Option<TokenDifference>)>,
) -> Result<(), Trouble> {
    let news = server.ledger.read(|state| {
        let is_news = |(id, differs): &(TokenId, Option<TokenDifference>)| {
            state.bootstrap_tokens.get(id).is_some_and(|token| token.differs != *differs)
        };
        seen.into_iter().filter(is_news).collect::<BTreeMap<_, _>>()
    });
    if news.is_empty() {
        return Ok(());
    }
    Ok(server.ledger.propose(CompareTokens { cluster: cluster.clone(), tokens: news }).await?)
}
