//! Formatting of tokens. Only their public part is shown, never the secret.

use std::collections::BTreeMap;

use jiff::Timestamp;
use muster_proto::admin::v1::{Kind, Token, put, token::State as TokenState};

use crate::console::{CellColour, Table, age, time_left};
use crate::show::Columns;
use crate::show::listing::Item;

const COLUMNS: Columns =
    Columns { all: "ID KIND STATE CLUSTER POOL NODE USES-LEFT TTL IN-CLUSTER ROLE NODE-ID AGE SELECTOR", narrow: 8 };

/// Formats the remaining and initial number of uses. Returns an empty string for a token without a
/// use limit.
pub fn uses(token: &Token) -> String {
    if token.uses == 0 { String::new() } else { format!("{}/{}", token.uses_left, token.uses) }
}

/// Builds the table for `get tokens`.
pub(crate) fn token_table(tokens: &[Token], wide: bool, now: Timestamp) -> Table {
    let mut table = COLUMNS.table(wide);
    for token in tokens {
        let (differs, state) = (store_highlight(token), token.state().as_str_name());
        let cells = [
            token.id.clone(),
            token.kind.clone(),
            if differs.is_some() { format!("{state} ({})", token.in_cluster) } else { state.to_owned() },
            token.cluster.clone(),
            token.pool.clone(),
            token.node_name.clone(),
            uses(token),
            ttl(token, now),
            token.in_cluster.clone(),
            token.role.clone(),
            token.node_id.clone(),
            age(token.created.as_ref(), now),
            token.selector.join(","),
        ];
        table.row(COLUMNS.cut(wide, cells)).highlight("STATE", differs.or_else(|| highlight(token)));
    }
    table
}

/// Formats the time left rather than the expiry date, so that an expired token cannot look valid.
fn ttl(token: &Token, now: Timestamp) -> String {
    token.expires.as_ref().map_or_else(|| "never".to_owned(), |at| time_left(at, now))
}

fn highlight(token: &Token) -> Option<CellColour> {
    match token.state() {
        TokenState::Live | TokenState::Present => Some(CellColour::Good),
        TokenState::Expired | TokenState::Revoked => Some(CellColour::Bad),
        _ => None,
    }
}

/// Returns red if the bootstrap token's state in the Kubernetes cluster differs from Muster's
/// record, for example because it is missing there.
fn store_highlight(token: &Token) -> Option<CellColour> {
    ["missing", "foreign", "unsigned", "unreadable"].contains(&token.in_cluster.as_str()).then_some(CellColour::Bad)
}

impl Item for Token {
    const KIND: &'static str = "";
    const LIST: &'static str = "TokenList";
    const WATCHED: Kind = Kind::Token;

    fn of(item: put::Item) -> Vec<Self> {
        if let put::Item::Token(one) = item { vec![one] } else { Vec::new() }
    }

    fn name(&self) -> String {
        format!("token/{}", self.id)
    }

    fn table(items: &[Self], wide: bool, now: Timestamp) -> Table {
        token_table(items, wide, now)
    }

    /// Returns the labels that a machine must report to use the token.
    fn labels(&self) -> BTreeMap<String, String> {
        muster_model::Selector::from_terms(&self.selector).map(|selector| selector.labels).unwrap_or_default()
    }
}
