use muster_cluster::names::check_operator_name;
use serde::{Deserialize, Serialize};

use crate::{
    Digest, Reason, Refusal, State, limits,
    message::msg,
    record::{HOST_USER_PREFIX, Operator, OperatorRole, operator_of_host},
    state::{Change, Context},
};

/// Adds a user account to the fleet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AddOperator {
    /// The user's name: a DNS-1123 subdomain, such as `ann.miller`. The name of a revoked user can
    /// be reused with a different key.
    pub name: String,
    /// The SHA-256 of the SPKI of the user's key.
    pub key: Digest,
    /// The user's role.
    pub role: OperatorRole,
    /// The ID of the voter that registers its host's root account as the user `server-<number>`. An
    /// existing user of that name is replaced.
    pub server: Option<u64>,
}

impl AddOperator {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let Self { name, key, role, server } = self;
        check_operator_name(&name).map_err(|_| Refusal::invalid("name", msg::invalid_user_name(&name)))?;
        match server {
            Some(server) if name != operator_of_host(server) => {
                return Err(Refusal::invalid("name", msg::host_user_name_mismatch()));
            }
            None if name.starts_with(HOST_USER_PREFIX) => {
                return Err(Refusal::invalid("name", msg::host_user_prefix_reserved()));
            }
            _ => {}
        }
        if state.role_of_operator(&name, &key) == Some(role) {
            return Ok(());
        }
        if let Some((other, _)) = state.operators.iter().find(|(_, operator)| operator.key == key) {
            return Err(Refusal::invalid("key", msg::key_used_by_user(&other)));
        }
        let is_taken = state.operators.get(&name).is_some_and(|operator| operator.revoked_ms.is_none());
        if is_taken && server.is_none() {
            return Err(Refusal::Exists { kind: "operator".into(), name });
        }
        if state.operators.len() >= limits::OPERATORS_MAX && !state.operators.contains_key(&name) {
            return Err(Refusal::full("operators", limits::OPERATORS_MAX));
        }
        let text = msg::user_added(&name, &role, &key);
        // Keep the user's `made` record across key changes: a server host's user gets a new key at
        // each boot.
        let made = state.operators.remove(&name).map(|before| before.made).unwrap_or_default();
        state.operators.insert(name, Operator { key, role, added_ms: context.now_ms, revoked_ms: None, made });
        state.event(false, Reason::OperatorAdded, text, None, None);
        state.changes.push(Change::Fleet);
        Ok(())
    }
}
