//! No operator locks itself out by a slip.

use muster_state::State;

use super::OperationError;

/// Refuses a change that revokes the operator `revoked`, if that is the caller. The state itself
/// keeps the last administrator.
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
