use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::RevokeToken;
use crate::{
    Reason, Refusal, State, TokenId,
    grants::Grant,
    message::{Message, msg},
    record::{User, UserRole},
    state::{Change, Context},
};

/// Revokes a user permanently. The user's key is never accepted again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RevokeUser {
    /// The user's name.
    pub name: String,
    /// If set, also revokes the users, tokens and join commands that [`State::grants_of`] returns.
    /// This is atomic, so none of them can create another in the meantime. The value is the name of
    /// the requesting user, who is not revoked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub with_all_but: Option<String>,
}

impl RevokeUser {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let (users, tokens) = self.revoked_by_command(state);
        let name = self.name;
        if !state.users.contains_key(&name) {
            return Err(Refusal::not_found("user", name));
        }
        if state.are_last_administrators(|name| users.contains(name)) {
            let problem = msg::last_administrator();
            return Err(Refusal::invalid("user", problem));
        }
        users.iter().for_each(|name| state.revoke_user(name, context));
        // Every token exists, so this cannot be refused.
        tokens.into_iter().try_for_each(|id| RevokeToken { id }.apply(state, context))
    }

    /// Returns the users and tokens that the command revokes.
    fn revoked_by_command(&self, state: &State) -> (BTreeSet<String>, BTreeSet<TokenId>) {
        let (mut users, mut tokens) = (BTreeSet::from([self.name.clone()]), BTreeSet::new());
        for (grant, _) in self.with_all_but.iter().flat_map(|asker| state.grants_of(&self.name, asker, state.now_ms)) {
            match grant {
                Grant::User(name) => users.extend([name]),
                Grant::Token(id) | Grant::ServerToken(id) | Grant::JoinLine(id) => tokens.extend([id]),
                // A server may be needed for the quorum, and a backup cannot be revoked.
                Grant::Server(_) | Grant::Backups(_) => {}
            }
        }
        (users, tokens)
    }

    /// Describes what the command revokes, for the audit log.
    pub(crate) fn describe(&self, state: &State) -> Message {
        let (users, tokens) = self.revoked_by_command(state);
        let others = users.iter().filter(|name| **name != self.name);
        let users = [&self.name].into_iter().chain(others).map(|name| msg::user(&name));
        Message::list(users.chain(tokens.iter().map(|id| msg::token(&id))))
    }
}

impl State {
    /// Checks whether the named user is the only remaining administrator.
    pub fn is_last_administrator(&self, name: &str) -> bool {
        self.are_last_administrators(|other| other == name)
    }

    fn are_last_administrators(&self, goes: impl Fn(&str) -> bool) -> bool {
        let administers = |user: &User| user.role == UserRole::Admin && user.revoked_ms.is_none();
        let mut all = self.users.iter().filter(|(_, user)| administers(user)).peekable();
        all.peek().is_some() && all.all(|(name, _)| goes(name))
    }

    /// Revokes a user, unless the user is unknown or already revoked.
    pub(super) fn revoke_user(&mut self, name: &str, context: Context) {
        let Some(user) = self.users.get_mut(name).filter(|user| user.revoked_ms.is_none()) else {
            return;
        };
        user.revoked_ms = Some(context.now_ms);
        let text = msg::user_revoked(&name, &user.key);
        self.event(true, Reason::UserRevoked, text, None, None);
        self.changes.push(Change::Fleet);
    }
}
