//! Keeps operators from locking themselves out by mistake.

use muster_state::State;

use super::OperationError;

/// Refuses a change that revokes the caller's own access. The last administrator is left to the
/// state, which refuses that itself.
///
/// # Errors
/// [`OperationError::NotNow`] with the way out.
pub fn check(state: &State, caller: &str, revoked: &str) -> Result<(), OperationError> {
    if caller != revoked || state.is_last_administrator(caller) {
        return Ok(());
    }
    Err(OperationError::NotNow(format!(
        "you are operator {caller}, and this would end your own access. Type it as another administrator: root on another voter's host \
         is one, and `muster operator add NAME --role administer --to FOLDER` with `muster context add NAME FOLDER` makes you one; \
         --force does it all the same"
    )))
}
