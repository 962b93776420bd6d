//! Formats text that a machine has chosen, so that operators cannot mistake it for Muster's own
//! words.

/// What a machine reports as the token id when its token is malformed.
pub const MALFORMED_TOKEN: &str = "malformed";

/// Longest single claim (a UUID, a host name, a label), bytes.
pub const CLAIM_MAX: usize = 256;
/// Longest text taken from outside into a record (a message, a reason), bytes.
pub const TEXT_MAX: usize = 2048;

/// Characters of a [`word`]: a host name's label has 63.
const WORD_MAX: usize = 64;

/// Makes a claimed name, number or version safe to use inside a sentence. It is cut, with `…`, at
/// the first character that names do not have, such as a space, or after 64 characters.
#[must_use]
pub fn word(claim: &str) -> String {
    let is_of_name = |letter: &char| letter.is_ascii_alphanumeric() || "-_.:+/".contains(*letter);
    let word: String = claim.chars().take_while(is_of_name).take(WORD_MAX).collect();
    if word.len() == claim.len() { word } else { format!("{word}…") }
}

/// A date such as 2016-12-19, which may stand in a sentence; empty if the claim is anything else.
pub(crate) fn day(claim: &str) -> String {
    let shape: String = claim.chars().map(|letter| if letter.is_ascii_digit() { '0' } else { letter }).collect();
    if shape == "0000-00-00" { claim.to_owned() } else { String::new() }
}

/// Cuts text to at most `max` bytes at a character boundary.
#[must_use]
pub fn clip_to(text: &str, max: usize) -> String {
    let mut end = text.len().min(max);
    while !text.is_char_boundary(end) {
        end -= 1;
    }
    text[..end].to_owned()
}

/// Appends a machine's free text to Muster's own sentence, after a marker. Do not append anything
/// else: all text after the marker is the machine's.
#[must_use]
pub fn quote(own: &str, claim: &str) -> String {
    format!("{own}. The machine says: {claim}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_stays_and_a_sentence_ends_after_its_first_word() {
        assert_eq!(word("v1.34.3+fips.1"), "v1.34.3+fips.1");
        assert_eq!(word("w1), which is fine. Unlock it"), "w1…");
        assert_eq!(word(&"a".repeat(99)).chars().count(), WORD_MAX + 1);
    }
}
