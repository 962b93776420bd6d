//! "Did you mean …" suggestions for misspelt words in settings files and cluster files.

/// Returns the entry of `known` that is closest to `word`, or `None` if none is close. Case, `-`
/// and `_` are ignored.
pub fn suggestion<'a>(word: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let fold = |text: &str| text.to_ascii_lowercase().replace(['-', '_'], "");
    let word = fold(word);
    known
        .into_iter()
        .map(|candidate| (strsim::levenshtein(&word, &fold(candidate)), candidate))
        .filter(|(distance, candidate)| *distance <= candidate.len() / 3)
        .min_by_key(|(distance, _)| *distance)
        .map(|(_, candidate)| candidate)
}

#[cfg(test)]
mod tests {
    use super::*;

    const KNOWN: [&str; 3] = ["data_dir", "listen", "advertise"];

    #[test]
    fn closest_known_word_is_suggested_for_a_typo() {
        for (word, expected) in [("datadir", "data_dir"), ("data-dir", "data_dir"), ("Lisen", "listen")] {
            assert_eq!(suggestion(word, KNOWN), Some(expected), "{word}");
        }
    }

    #[test]
    fn unrelated_word_gets_no_suggestion() {
        assert_eq!(suggestion("replicas", KNOWN), None);
        assert_eq!(suggestion("", KNOWN), None);
    }
}
