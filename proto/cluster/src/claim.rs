//! Text that a machine has chosen, where an operator reads it beside Muster's own words. Nobody
//! must take the one for the other.

/// What a machine says in place of the id of a refused token that has none.
pub const MALFORMED_TOKEN: &str = "malformed";

/// Characters of a [`word`]: a host name's label has 63.
const WORD_MAX: usize = 64;

/// A name, number or version as one word that may stand in a sentence. It ends with `…` at the
/// first character that no name has, a blank for instance, or after 64.
#[must_use]
pub fn word(claim: &str) -> String {
    let is_of_name = |letter: &char| letter.is_ascii_alphanumeric() || "-_.:+/".contains(*letter);
    let word: String = claim.chars().take_while(is_of_name).take(WORD_MAX).collect();
    if word.len() == claim.len() { word } else { format!("{word}…") }
}

/// Muster's sentence, then a machine's free text, marked. Append nothing: all after the mark is the
/// machine's.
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
