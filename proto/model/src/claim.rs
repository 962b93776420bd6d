//! Sanitises untrusted text from machines, so that users cannot mistake it for Muster's own output.

/// The placeholder that a machine reports instead of a token ID when its enrolment token is
/// malformed.
pub const MALFORMED_TOKEN: &str = "malformed";

/// The maximum length of a single reported value (a UUID, host name or label), in bytes.
pub const CLAIM_MAX: usize = 256;
/// The maximum length of a message that the servers store from an external source, such as an
/// agent, in bytes.
pub const TEXT_MAX: usize = 2048;

/// The maximum number of characters that [`word`] keeps, enough for a DNS label.
const WORD_MAX: usize = 64;

/// Sanitises an untrusted name, number or version for use inside a message. Truncates it with `…`
/// at the first character that is invalid in a name, such as a space, or after 64 characters.
#[must_use]
pub fn word(claim: &str) -> String {
    let is_of_name = |ch: &char| ch.is_ascii_alphanumeric() || "-_.:+/".contains(*ch);
    let word: String = claim.chars().take_while(is_of_name).take(WORD_MAX).collect();
    if word.len() == claim.len() { word } else { format!("{word}…") }
}

/// Returns the untrusted text `claim` if it has the form of a date such as 2016-12-19, and an empty
/// string otherwise.
pub(crate) fn day(claim: &str) -> String {
    let shape: String = claim.chars().map(|ch| if ch.is_ascii_digit() { '0' } else { ch }).collect();
    if shape == "0000-00-00" { claim.to_owned() } else { String::new() }
}

/// Truncates `text` to at most `max` bytes at a character boundary.
#[must_use]
pub fn clip_to(text: &str, max: usize) -> String {
    let mut end = text.len().min(max);
    while !text.is_char_boundary(end) {
        end -= 1;
    }
    text[..end].to_owned()
}

/// Appends a machine's untrusted text, `claim`, to Muster's message, `own`. The format is `<own>.
/// Agent reported: <claim>`.
///
/// Do not add text after the result. It would look like part of the machine's report.
#[must_use]
pub fn quote(own: &str, claim: &str) -> String {
    format!("{own}. {}", reported(claim))
}

/// Marks untrusted text as a quotation from a machine.
#[must_use]
pub fn reported(claim: &str) -> String {
    format!("Agent reported: {claim}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn untrusted_text_is_truncated_at_the_first_disallowed_character_or_at_the_length_limit() {
        assert_eq!(word("v1.34.3+fips.1"), "v1.34.3+fips.1");
        assert_eq!(word("w1), which is fine. Unlock it"), "w1…");
        assert_eq!(word(&"a".repeat(99)).chars().count(), WORD_MAX + 1);
    }
}
