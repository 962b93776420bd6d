//! Deletes expired users, and keeps their tokens from outlasting them.

use super::grants::user_of;
use crate::{
    Command, Request, State, limits,
    record::User,
    state::{Change, Context},
};

impl State {
    /// Returns the milliseconds until the access of `caller`, a SPIFFE ID, ends. The result is at least
    /// 1, and `None` if the access does not expire. `now_ms` is a timestamp of the state.
    pub fn remaining_access_ms(&self, caller: &str, now_ms: u64) -> Option<u64> {
        let expires_ms = self.users.get(user_of(caller)?)?.expires_ms?;
        Some(expires_ms.saturating_sub(self.wall_ms(now_ms)).max(1))
    }

    /// Shortens the tokens that `command` creates or renews to the remaining access of its caller.
    #[expect(clippy::wildcard_enum_match_arm, reason = "most commands create no token")]
    pub(crate) fn limit_token_lifetimes(&self, request: Option<&Request>, command: &mut Command) {
        let Some(mut limit_ms) = request.and_then(|it| self.remaining_access_ms(&it.caller, self.now_ms)) else {
            return;
        };
        let ttl_ms = match command {
            Command::CreateEnrolmentToken(it) => &mut it.ttl_ms,
            Command::CreateServerToken(it) => &mut it.ttl_ms,
            Command::CreateCluster(it) => &mut it.tokens.ttl_ms,
            Command::UpdateCluster(it) => &mut it.tokens.ttl_ms,
            Command::RenewEnrolmentToken(it) => {
                // The limit must not turn a renewal into a reduction.
                let expires_ms = self.enrolment_tokens.get(&it.id).map_or(0, |token| token.expires_ms);
                limit_ms = limit_ms.max(expires_ms.saturating_sub(self.now_ms));
                &mut it.ttl_ms
            }
            _ => return,
        };
        *ttl_ms = limit_ms.min(*ttl_ms);
    }

    /// Returns the names of the users that are due for deletion.
    pub(crate) fn expired_users(&self, now_ms: u64) -> impl Iterator<Item = &String> {
        let cutoff_ms = self.wall_ms(now_ms).saturating_sub(limits::EXPIRED_USER_KEPT_MS);
        let is_due = move |user: &User| {
            user.expires_ms.is_some_and(|at| at <= cutoff_ms)
                && user.sign_in.as_ref().is_none_or(|it| it.token_expires_ms <= cutoff_ms)
        };
        self.users.iter().filter(move |(_, user)| is_due(user)).map(|(name, _)| name)
    }

    pub(crate) fn delete_expired_users(&mut self, context: Context) {
        for name in self.expired_users(context.now_ms).cloned().collect::<Vec<_>>() {
            let Some(User { made, .. }) = self.users.remove(&name) else { continue };
            // The lifetime of a join command starts only when its cluster exists.
            made.tokens.iter().for_each(|id| self.revoke_bootstrap_token(id));
            // Whoever added the user remains accountable for its servers, backups and settings.
            let mut heir = None;
            for (adder, user) in &mut self.users {
                if user.made.users.remove(&name) {
                    user.made.extend(made.clone());
                    heir = Some(adder.clone());
                }
            }
            if let Some(heir) = heir {
                self.replace_author(&name, &heir);
            }
            self.changes.push(Change::UserGone(name));
        }
    }
}
