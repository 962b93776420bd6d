//! Helpers for walking and formatting error chains.

use std::{error::Error, io, iter};

/// The maximum number of causes to follow, which guards against cyclic chains.
const CAUSES_MAX: usize = 32;

/// Iterates over an error and its causes, outermost first, including errors wrapped in an
/// [`io::Error`].
pub fn causes<'a>(error: &'a (dyn Error + 'static)) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    iter::successors(Some(error), |error| cause_of(*error)).take(CAUSES_MAX)
}

fn cause_of<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a (dyn Error + 'static)> {
    match error.downcast_ref().and_then(io::Error::get_ref) {
        Some(inner) => Some(inner),
        None => error.source(),
    }
}

/// Joins the messages of an error and its causes with colons, omitting duplicates.
pub fn format_chain(error: &(dyn Error + 'static)) -> String {
    let mut line = String::new();
    for text in causes(error).map(ToString::to_string) {
        if line.is_empty() {
            line = text;
        } else if !line.contains(&text) {
            line = format!("{line}: {text}");
        }
    }
    line
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formatted_error_chain_includes_errors_wrapped_in_io_errors_and_omits_duplicates() {
        let number = "x".parse::<u8>().unwrap_err();
        let error = io::Error::other(io::Error::other(number.clone()));
        assert_eq!(format_chain(&error), number.to_string());
        assert!(causes(&error).any(|cause| cause.is::<std::num::ParseIntError>()));
    }
}
