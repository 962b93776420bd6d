//! Escapes untrusted text for terminals.

use std::fmt::Write as _;
use std::sync::LazyLock;

use regex::Regex;

/// Escapes every control, invisible and bidirectional formatting character in `text` as `\u{…}`,
/// including newlines.
pub fn plain(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        if c.is_control() || is_invisible(c) {
            // Writing to a String cannot fail.
            let _ = write!(out, "\\u{{{:x}}}", u32::from(c));
        } else {
            out.push(c);
        }
    }
    out
}

/// Escapes `text` like [`plain`], but keeps the line breaks between its lines.
pub fn plain_lines(text: &str) -> String {
    text.lines().map(plain).collect::<Vec<_>>().join("\n")
}

/// Checks whether `c` is invisible, looks like a space, or reorders adjacent text. U+2800 is the
/// blank Braille pattern, and U+1D159 is the null notehead.
fn is_invisible(c: char) -> bool {
    static INVISIBLE: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"[\p{Format}\p{Default_Ignorable_Code_Point}\p{Separator}\u{2800}\u{1d159}]")
            .expect("the pattern is constant and covered by a test")
    });
    !c.is_ascii() && INVISIBLE.is_match(c.encode_utf8(&mut [0; 4]))
}

#[cfg(test)]
mod tests {
    use super::plain;

    #[test]
    fn ordinary_text_is_unchanged() {
        assert_eq!(plain("n1 – Über 10 °C"), "n1 – Über 10 °C");
    }

    #[test]
    fn control_characters_are_escaped() {
        assert_eq!(plain("a\u{1b}[2Jb\r\n\tc\u{7f}\u{9b}"), "a\\u{1b}[2Jb\\u{d}\\u{a}\\u{9}c\\u{7f}\\u{9b}");
        assert_eq!(plain("abc\u{202e}fed"), "abc\\u{202e}fed");
    }

    #[test]
    fn invisible_characters_are_escaped() {
        let unseen = "\u{ad}\u{34f}\u{61c}\u{200b}\u{2028}\u{2065}\u{2800}\u{3164}\u{fe0f}\u{feff}\u{e0041}";
        for c in unseen.chars().chain("\u{a0}\u{2003}\u{3000}\u{1d159}".chars()) {
            assert_eq!(plain(&format!("cp{c}-1")), format!("cp{}-1", c.escape_unicode()));
        }
    }
}
