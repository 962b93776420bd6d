//! Handles invisible and look-alike characters in text that users write or paste. Such characters
//! are removed or replaced in file contents. In command-line arguments they are only reported, and
//! only if the command fails.

use std::ffi::OsString;

/// Zero-width characters: soft hyphen, zero-width space, direction marks, word joiner and byte
/// order mark.
const ZERO_WIDTH: [char; 6] = ['\u{ad}', '\u{200b}', '\u{200e}', '\u{200f}', '\u{2060}', '\u{feff}'];
/// Characters that word processors substitute for a hyphen. The first 2 look identical to it.
const DASHES: [char; 5] = ['\u{2010}', '\u{2011}', '\u{2013}', '\u{2014}', '\u{2212}'];
/// Characters that word processors substitute for `"` and `'`.
const DOUBLE_QUOTES: [char; 3] = ['\u{201c}', '\u{201d}', '\u{201e}'];
const SINGLE_QUOTES: [char; 2] = ['\u{2018}', '\u{2019}'];

/// Decodes file contents as UTF-16 if they have its byte order mark (as written by PowerShell),
/// otherwise as UTF-8, falling back to Latin-1.
#[must_use]
pub fn decode(bytes: &[u8]) -> String {
    let utf16 = |rest: &[u8], unit: fn([u8; 2]) -> u16| {
        String::from_utf16_lossy(&rest.as_chunks().0.iter().copied().map(unit).collect::<Vec<_>>())
    };
    match bytes {
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes),
        _ => str::from_utf8(bytes).map_or_else(|_| bytes.iter().copied().map(char::from).collect(), str::to_owned),
    }
}

/// Applies [`decode`] and then [`clean`]. Safe to use on secrets, because the intermediate copy is
/// zeroed.
#[must_use]
pub fn read(bytes: &[u8]) -> String {
    clean(&zeroize::Zeroizing::new(decode(bytes)))
}

/// Removes invisible characters, converts CRLF to LF, and replaces look-alike spaces and hyphens
/// with ASCII ones. Also replaces curly quotes, except on lines that contain ASCII quotes.
#[must_use]
pub fn clean(text: &str) -> String {
    let mut cleaned = String::with_capacity(text.len());
    for line in text.split_inclusive('\n') {
        let has_plain_quotes = line.contains(['"', '\'']);
        // A closing quote without an opening quote is an apostrophe.
        let has_single_quotes = !has_plain_quotes && line.contains(SINGLE_QUOTES[0]);
        // Longer dashes are replaced only where they start a list item.
        let first = line.len() - line.trim_start().len();
        cleaned.extend(line.char_indices().filter_map(|(at, ch)| match ch {
            '\r' if line[at..].starts_with("\r\n") => None,
            _ if ZERO_WIDTH.contains(&ch) => None,
            _ if is_other_space(ch) => Some(' '),
            _ if DASHES[..2].contains(&ch) || (at == first && DASHES.contains(&ch)) => Some('-'),
            _ if !has_plain_quotes && DOUBLE_QUOTES.contains(&ch) => Some('"'),
            _ if has_single_quotes && SINGLE_QUOTES.contains(&ch) => Some('\''),
            _ => Some(ch),
        }));
    }
    cleaned
}

/// Applies [`clean`] to a single value, and strips surrounding whitespace and quotes. Quotes are
/// stripped because Docker's `--env-file` leaves them in environment variables.
#[must_use]
pub fn value(text: &str) -> String {
    zeroize::Zeroizing::new(clean(text)).trim().trim_matches(['"', '\'']).to_owned()
}

fn is_other_space(ch: char) -> bool {
    ch.is_whitespace() && !ch.is_ascii()
}

/// Returns a hint about the first invisible or look-alike character in the arguments of a failed
/// command, if any. `arguments` starts with the program name. The hint never quotes an argument,
/// because it may be a secret.
pub fn suspicious_character_hint(arguments: impl IntoIterator<Item = OsString>) -> Option<String> {
    arguments.into_iter().enumerate().skip(1).find_map(|(number, argument)| {
        let argument = argument.to_string_lossy();
        let (ch, what) = argument.char_indices().find_map(|(at, ch)| {
            let begins = at == 0 || argument[..at].ends_with('=');
            let is_quote = DOUBLE_QUOTES.contains(&ch) || SINGLE_QUOTES.contains(&ch);
            let what = match ch {
                '\r' => "a carriage return from a Windows line ending",
                _ if is_other_space(ch) => "a character that looks like a space",
                _ if ZERO_WIDTH.contains(&ch) => "an invisible character",
                // Dashes and quotes are intentional in free text, such as a reason.
                _ if DASHES.contains(&ch) && !argument.contains(' ') => "a dash in place of - or --",
                _ if is_quote && begins => "a curly quote, which the shell does not remove",
                _ => return None,
            };
            Some((u32::from(ch), what))
        })?;
        Some(format!("argument {number} has {what} (U+{ch:04X}). This is common in pasted text: retype the command"))
    })
}

#[cfg(test)]
mod regression_tests {
    use super::*;

    const FILE: &str = "pools:\n  - name: \"gpu-1\"\n    taints: ['a']\n";

    #[test]
    fn text_is_read_correctly_despite_utf16_encoding_or_lookalike_unicode_characters() {
        let changes: [fn(&str) -> String; 7] = [
            |text| text.replace('\n', "\r\n"),
            |text| text.replace(' ', "\u{a0}"),
            |text| text.replace(':', "\u{200b}:"),
            |text| text.replace("- ", "\u{2013} "),
            |text| text.replace('-', "\u{2011}"),
            |text| text.replace("\"gpu-1\"", "\u{201c}gpu-1\u{201d}").replace("'a'", "\u{2018}a\u{2019}"),
            |text| format!("\u{feff}{text}"),
        ];
        for changed in changes.map(|change| change(FILE)) {
            assert_eq!(read(changed.as_bytes()), FILE, "{changed:?}");
            let utf16: Vec<u8> = format!("\u{feff}{changed}").encode_utf16().flat_map(u16::to_le_bytes).collect();
            assert_eq!(read(&utf16), FILE, "{changed:?}");
        }
        assert_eq!(read(b"# K\xf6ln\n"), "# K\u{f6}ln\n");
        assert_eq!(value("\u{feff}\"boot:9443\"\r\n"), "boot:9443");
    }

    #[test]
    fn curly_quotes_and_en_dashes_are_preserved_in_free_text() {
        for text in ["note: \"the \u{201c}old\u{201d} rack\"", "note: Ann\u{2019}s rack \u{2013} row 2"] {
            assert_eq!(clean(text), text);
        }
    }

    #[test]
    fn hint_about_a_lookalike_unicode_character_does_not_reveal_the_argument_that_contains_it() {
        let hint_for = |argument: &str| suspicious_character_hint(["muster", "run", argument].map(OsString::from));
        for (argument, code) in [
            ("--token\u{a0}canary", "U+00A0"),
            ("\u{200b}canary", "U+200B"),
            ("\u{2013}canary", "U+2013"),
            ("--name=\u{201c}canary\u{201d}", "U+201C"),
            ("canary\r", "U+000D"),
        ] {
            let hint = hint_for(argument).unwrap();
            assert!(hint.contains("argument 2") && hint.contains(code) && !hint.contains("canary"));
        }
        assert_eq!([hint_for("room=K\u{f6}ln"), hint_for("Ann\u{2019}s rack \u{2013} gone")], [None, None]);
    }
}
