//! Key fingerprint verification for approving a machine or server. The fingerprint that Muster
//! recorded must match the one shown on the host's console.

use muster_trust::Pin;

use crate::console::Console;
use crate::exit::{Exit, Failure};
use crate::show::Fields;

/// A node or server that is pending approval.
pub(crate) struct Applicant<'a> {
    /// Either `node` or `server`.
    pub(crate) kind: &'static str,
    /// The key fingerprint that the fleet has on record.
    pub(crate) fingerprint: &'a str,
    /// Details of the node or server to show in the approval prompt.
    pub(crate) fields: Fields,
    /// The command that the user can run to reject the node or server instead of approving it.
    pub(crate) refuse: String,
}

/// Verifies the key fingerprint of a node or server that is pending approval. Compares it with
/// `typed`, the fingerprint that the user supplied. If `typed` is `None` and `yes` is not set, asks
/// the user to check it on the host's console.
///
/// # Errors
/// Returns [`Exit::Invalid`] for a malformed fingerprint and [`Exit::Conflict`] for a mismatch.
/// Also fails if the user does not confirm.
pub(crate) fn confirm_fingerprint(
    applicant: &Applicant<'_>,
    typed: Option<&str>,
    yes: bool,
    console: &mut Console,
) -> Result<(), Failure> {
    let Applicant { kind, fingerprint, fields, refuse } = applicant;
    if let Some(typed) = typed {
        let next = format!("find out which machine this is; if it is not yours: {refuse}");
        return check_fingerprints_match(typed, fingerprint, kind, next);
    }
    if !yes {
        console.warn(fields.render().trim_end());
    }
    console.confirm(&format!("Does the {kind}'s own console show exactly this key fingerprint?"), yes)
}

/// Checks that the `typed` and `reported` key fingerprints are valid and equal. On a mismatch, the
/// error uses `whose` (`node` or `server`) in its message and `next` as its hint.
///
/// # Errors
/// Returns [`Exit::Invalid`] for a malformed fingerprint and [`Exit::Conflict`] for a mismatch.
fn check_fingerprints_match(typed: &str, reported: &str, whose: &str, next: impl Into<String>) -> Result<(), Failure> {
    let invalid = |which: &str, error| Failure::new(Exit::Invalid, format!("{which} fingerprint is invalid: {error}"));
    let typed: Pin = typed.trim().parse().map_err(|error| invalid("the given", error))?;
    let reported: Pin = reported.parse().map_err(|error| invalid(&format!("the {whose}'s"), error))?;
    if typed == reported {
        return Ok(());
    }
    let message =
        format!("the fingerprints differ: given {typed}, this {whose}'s key is {reported}; nothing was approved");
    Err(Failure::new(Exit::Conflict, message).with_next(next))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn typed_fingerprint_must_be_complete_and_match_the_recorded_one() {
        let reported = format!("sha256:{}", "ab".repeat(32));
        let compare = |typed: &str| check_fingerprints_match(typed, &reported, "node", "deny it");
        assert_eq!(compare(&format!(" sha256:{}\n", "AB".repeat(32))), Ok(()));
        let differs = compare(&format!("sha256:{}", "ac".repeat(32))).unwrap_err();
        assert_eq!((differs.exit, differs.next.as_deref()), (Exit::Conflict, Some("deny it")));
        assert_eq!(compare("sha256:abab").unwrap_err().exit, Exit::Invalid);
    }
}
