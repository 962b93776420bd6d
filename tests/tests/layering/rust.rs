//! Scans Rust source: strips comments, literals and test modules, and finds the modules it uses.

use std::collections::BTreeSet;

/// Replaces every comment, string literal and character literal with spaces. Preserves line breaks.
pub(crate) fn code(text: &str) -> String {
    let source: Vec<char> = text.chars().collect();
    let mut out = String::with_capacity(text.len());
    let mut at = 0;
    while at < source.len() {
        let end = literal_end(&source, at);
        if end > at {
            out.extend(source[at..end].iter().map(|c| if *c == '\n' { '\n' } else { ' ' }));
            at = end;
        } else {
            out.push(source[at]);
            at += 1;
        }
    }
    out
}

/// Returns the end of the comment or literal that starts at `at`, or `at` if none starts there.
fn literal_end(source: &[char], at: usize) -> usize {
    let next = source.get(at + 1).copied();
    match source[at] {
        '/' if next == Some('/') => find(source, at, |c| c == '\n'),
        '/' if next == Some('*') => block_comment_end(source, at),
        '"' => quoted_end(source, at + 1, '"'),
        '\'' if next == Some('\\') || source.get(at + 2) == Some(&'\'') => quoted_end(source, at + 1, '\''),
        'r' if !follows_word(source, at) => raw_string_end(source, at + 1).unwrap_or(at),
        'b' | 'c' if next == Some('r') && !follows_word(source, at) => raw_string_end(source, at + 2).unwrap_or(at),
        _ => at,
    }
}

fn find(source: &[char], from: usize, is: impl Fn(char) -> bool) -> usize {
    source[from..].iter().position(|c| is(*c)).map_or(source.len(), |offset| from + offset)
}

fn follows_word(source: &[char], at: usize) -> bool {
    at > 0 && (source[at - 1].is_alphanumeric() || source[at - 1] == '_')
}

fn block_comment_end(source: &[char], at: usize) -> usize {
    let (mut depth, mut here) = (0_usize, at);
    while here + 1 < source.len() {
        match (source[here], source[here + 1]) {
            ('/', '*') => (depth, here) = (depth + 1, here + 2),
            ('*', '/') => (depth, here) = (depth - 1, here + 2),
            _ => here += 1,
        }
        if depth == 0 {
            return here;
        }
    }
    source.len()
}

fn quoted_end(source: &[char], from: usize, quote: char) -> usize {
    let mut here = from;
    while here < source.len() {
        match source[here] {
            '\\' => here += 2,
            c if c == quote => return here + 1,
            _ => here += 1,
        }
    }
    source.len()
}

/// Returns the end of a raw string, or `None` for a raw identifier. `from` is the position after
/// the `r`.
fn raw_string_end(source: &[char], from: usize) -> Option<usize> {
    let quote = find(source, from, |c| c != '#');
    if source.get(quote) != Some(&'"') {
        return None;
    }
    let hashes = quote - from;
    let closes = |at: &usize| source[*at] == '"' && (1..=hashes).all(|offset| source.get(at + offset) == Some(&'#'));
    Some((quote + 1..source.len()).find(closes).map_or(source.len(), |at| at + 1 + hashes))
}

/// Replaces the `#[cfg(test)]` items in `code` with spaces. Preserves line breaks.
pub(crate) fn without_tests(code: &str) -> String {
    let mut out = code.to_owned();
    while let Some(start) = out.find("#[cfg(test)]") {
        let rest = &out[start..];
        // The item ends either with a block or with a semicolon, as in `mod tests;`.
        let end = match (rest.find('{'), rest.find(';')) {
            (Some(open), semicolon) if semicolon.is_none_or(|semicolon| open < semicolon) => {
                start + block_end(&rest[open..]).map_or(rest.len(), |length| open + length)
            }
            (_, Some(semicolon)) => start + semicolon + 1,
            _ => out.len(),
        };
        let blank: String = out[start..end].chars().map(|c| if c == '\n' { '\n' } else { ' ' }).collect();
        out.replace_range(start..end, &blank);
    }
    out
}

/// Returns the names of the test-only modules that `code` declares in separate files.
pub(crate) fn test_modules(code: &str) -> Vec<String> {
    // Modules shared with other packages' tests use `cfg(any(test, feature))`.
    let code = code.replace("#[cfg(any(test,", "#[cfg(test)]");
    let declared = code.split("#[cfg(test)]").skip(1).filter_map(|rest| {
        let declaration =
            rest.split([';', '{']).next().filter(|declaration| rest[declaration.len()..].starts_with(';'))?;
        let mut words = declaration.split_whitespace().skip_while(|word| *word != "mod");
        words.nth(1).map(str::to_owned)
    });
    declared.collect()
}

/// Returns the length in bytes of the block at the start of `code`.
fn block_end(code: &str) -> Option<usize> {
    let mut depth = 0_usize;
    for (at, c) in code.char_indices() {
        match c {
            '{' => depth += 1,
            '}' => {
                depth = depth.checked_sub(1)?;
                if depth == 0 {
                    return Some(at + 1);
                }
            }
            _ => {}
        }
    }
    None
}

/// Returns the offsets at which `word` occurs as a whole word.
fn words<'a>(code: &'a str, word: &'a str) -> impl Iterator<Item = usize> + 'a {
    let part = |c: char| c.is_alphanumeric() || c == '_';
    code.match_indices(word)
        .map(|(at, _)| at)
        .filter(move |at| !code[..*at].ends_with(part) && !code[at + word.len()..].starts_with(part))
}

/// Checks whether `code` contains `path` (such as `muster_proto`) as a whole word.
pub(crate) fn names(code: &str, path: &str) -> bool {
    words(code, path).next().is_some()
}

/// Returns the paths below `root` that `code` refers to, with `use` groups expanded. `root` is a
/// package's name, `crate` or `super`.
pub(crate) fn paths_used(code: &str, root: &str) -> BTreeSet<String> {
    // `pub(in crate::x)` declares visibility, not a dependency.
    let uses = words(code, root).filter(|at| !code[..*at].trim_end().ends_with("(in"));
    uses.filter_map(|at| code[at + root.len()..].strip_prefix("::")).flat_map(expand).collect()
}

/// Like [`paths_used`], but ignores `root` in the middle of a path. `root` is a child module's name.
pub(crate) fn paths_from(code: &str, root: &str) -> BTreeSet<String> {
    let starts = words(code, root).filter(|at| !code[..*at].ends_with("::"));
    starts.filter_map(|at| code[at + root.len()..].strip_prefix("::")).flat_map(expand).collect()
}

/// Expands the path or `use` tree at the start of `code`.
fn expand(code: &str) -> Vec<String> {
    let code = code.trim_start();
    let length = code.find(|c: char| !c.is_alphanumeric() && c != '_' && c != ':').unwrap_or(code.len());
    let (prefix, rest) = code.split_at(length);
    if !rest.starts_with('{') {
        return Vec::from_iter((!prefix.is_empty()).then(|| prefix.to_owned()));
    }
    let group = &rest[1..block_end(rest).unwrap_or(rest.len())];
    let mut depth = 0;
    let items = group.split(|c| {
        depth += i32::from(c == '{') - i32::from(c == '}');
        c == ',' && depth == 0
    });
    items.flat_map(expand).map(|path| format!("{prefix}{path}")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stripping_comments_and_literals_from_source_code_preserves_line_numbers() {
        let text = "a // x {\nb /* /* \n} */ */ c\n\"q\\\"{\" 'd' '\\'' '{' r#\"\"}\"# br\"}\" e<'f> r#g";
        let code = code(text);
        assert_eq!(code.matches('\n').count(), text.matches('\n').count());
        assert!(!code.contains(['{', '}', '"', 'x', 'q', 'd']), "{code}");
        assert_eq!(code.split_whitespace().collect::<Vec<_>>().join(" "), "a b c e<'f> r#g");
    }

    #[test]
    fn rust_paths_are_detected_in_every_syntactic_form() {
        let text = "use crate::api::x;\nuse crate::{\n  cli::{a, b::c},\n  seal,\n};\nlet y = crate::pki::z();\n\
                    pub(crate) fn f() {}\npub(in crate::hidden) fn g() {}\nuse other::crate_name;";
        let paths: Vec<String> = paths_used(&code(text), "crate").into_iter().collect();
        assert_eq!(paths, ["api::x", "cli::a", "cli::b::c", "pki::z", "seal"]);
    }

    #[test]
    fn dependency_check_ignores_test_only_code() {
        let text =
            "use crate::a;\n#[cfg(test)]\nmod tests {\n  use crate::b;\n}\n#[cfg(test)]\nmod more;\nuse crate::c;";
        let paths: Vec<String> = paths_used(&without_tests(&code(text)), "crate").into_iter().collect();
        assert_eq!(paths, ["a", "c"]);
    }

    #[test]
    fn cfg_test_modules_in_separate_files_are_found() {
        let text = "mod a;\n#[cfg(test)]\nmod fixture;\n#[cfg(test)]\npub(crate) mod b;\n#[cfg(test)]\nmod tests {\n  mod c;\n}";
        assert_eq!(test_modules(&code(text)), ["fixture", "b"]);
    }

    #[test]
    fn identifier_search_matches_only_whole_words() {
        assert!(names("use muster_proto::x;", "muster_proto"));
        assert!(!names("use muster_protocol::x;", "muster_proto"));
    }
}
