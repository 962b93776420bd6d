//! Deletes expired users, and keeps their tokens from outlasting them.

use super::grants::user_of;
use crate::State;

impl State {
    /// Returns the milliseconds until the access of `caller`, a SPIFFE ID, ends. The result is at least
    /// 1, and `None` if the access does not expire. `now_ms` is a timestamp of the state.
    pub fn remaining_access_ms(&self, caller: &str, now_ms: u64) -> Option<u64> {
        let expires_ms = self.users.get(user_of(caller)?)?.expires_ms?;
        Some(expires_ms.saturating_sub(self.wall_ms(now_ms)).max(1))
    }
}
