//! Prevents users from accidentally locking themselves out.

use muster_state::{State, command::RevokeUser};

use crate::context::OperationError;

/// Rejects a change that revokes the caller's own access. If the caller is the last administrator,
/// this check passes and the state machine rejects the change instead.
///
/// # Errors
/// Returns [`OperationError::FailedPrecondition`], with instructions on how to proceed.
pub fn check(state: &State, caller: &str, revoked: &str) -> Result<(), OperationError> {
    if state.principal_of(caller) != state.principal_of(revoked) || state.is_last_administrator(caller) {
        return Ok(());
    }
    Err(OperationError::FailedPrecondition(format!(
        "this would revoke your own access as user {caller}. Run it as another administrator: root on another \
         voter's host, or one that you create with `muster user add NAME --role admin --to FOLDER` and \
         `muster context add NAME FOLDER`; --force overrides this check"
    )))
}

/// Rejects a revocation that ends the caller's own access, also through the caller's issuer.
///
/// # Errors
/// See [`check`].
pub fn check_revocation(state: &State, caller: &str, command: &RevokeUser) -> Result<(), OperationError> {
    check(state, caller, if command.signs_out(state, caller) { caller } else { &command.name })
}
