use muster_cluster::names::check_user_name;
use serde::{Deserialize, Serialize};

use crate::{
    Digest, Reason, Refusal, State, limits,
    message::msg,
    record::{HOST_USER_PREFIX, User, UserRole, host_user},
    state::{Change, Context},
};

/// Adds a user account to the fleet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AddUser {
    /// The user's name: a DNS-1123 subdomain, such as `ann.miller`. The name of a revoked user can
    /// be reused with a different key.
    pub name: String,
    /// The SHA-256 of the SPKI of the user's key.
    pub key: Digest,
    /// The user's role.
    pub role: UserRole,
    /// The ID of the voter that registers its host's root account as the user `server-<number>`. An
    /// existing user of that name is replaced.
    pub server: Option<u64>,
}

impl AddUser {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let Self { name, key, role, server } = self;
        check_user_name(&name).map_err(|_| Refusal::invalid("name", msg::invalid_user_name(&name)))?;
        match server {
            Some(server) if name != host_user(server) => {
                return Err(Refusal::invalid("name", msg::host_user_name_mismatch()));
            }
            None if name.starts_with(HOST_USER_PREFIX) => {
                return Err(Refusal::invalid("name", msg::host_user_prefix_reserved()));
            }
            _ => {}
        }
        if state.role_of_user(&name, &key) == Some(role) {
            return Ok(());
        }
        if let Some((other, _)) = state.users.iter().find(|(_, user)| user.key == key) {
            return Err(Refusal::invalid("key", msg::key_used_by_user(&other)));
        }
        let is_taken = state.users.get(&name).is_some_and(|user| user.revoked_ms.is_none());
        if is_taken && server.is_none() {
            return Err(Refusal::Exists { kind: "user".into(), name });
        }
        if state.users.len() >= limits::USERS_MAX && !state.users.contains_key(&name) {
            return Err(Refusal::full("users", limits::USERS_MAX));
        }
        let text = msg::user_added(&name, &role, &key);
        // Keep the user's `made` record across key changes: a server host's user gets a new key at
        // each boot.
        let made = state.users.remove(&name).map(|before| before.made).unwrap_or_default();
        state.users.insert(name, User { key, role, added_ms: context.now_ms, revoked_ms: None, made });
        state.event(false, Reason::UserAdded, text, None, None);
        state.changes.push(Change::Fleet);
        Ok(())
    }
}
