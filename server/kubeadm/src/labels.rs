//! Validates the keys and values of Kubernetes labels and taints.

/// The maximum length of a label name or value.
const WORD_MAX: usize = 63;

/// Checks whether `text` is a valid label or taint key: a name with an optional DNS prefix.
#[must_use]
pub fn is_key(text: &str) -> bool {
    match text.rsplit_once('/') {
        Some((prefix, name)) => muster_cluster::names::check_subdomain(prefix).is_ok() && is_word(name),
        None => is_word(text),
    }
}

/// Checks whether `text` is a valid label or taint value.
#[must_use]
pub fn is_value(text: &str) -> bool {
    text.is_empty() || is_word(text)
}

fn is_word(text: &str) -> bool {
    let is_edge = |end: Option<u8>| end.is_some_and(|end| end.is_ascii_alphanumeric());
    let allowed = |c: u8| c.is_ascii_alphanumeric() || matches!(c, b'-' | b'_' | b'.');
    text.len() <= WORD_MAX && is_edge(text.bytes().next()) && is_edge(text.bytes().last()) && text.bytes().all(allowed)
}
