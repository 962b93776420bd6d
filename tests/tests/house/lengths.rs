//! How long files, functions and lines of comments may be.

use std::collections::{BTreeMap, BTreeSet};

use muster_tests::house::rust::{code, functions};
use muster_tests::house::tracked::rust;

use super::assert_none;

const FILE_LINES_MAX: usize = 400;
const FUNCTION_LINES_MAX: usize = 70;
const COMMENT_COLUMNS_MAX: usize = 100;

/// Files longer than allowed, each with the reason why cutting it would make it worse.
const LONG_FILES: &[(&str, &str)] = &[];
/// Functions longer than allowed (`file::function`), each with the reason.
const LONG_FUNCTIONS: &[(&str, &str)] = &[
    (
        "tests/src/simulation/history/tests.rs::what_no_single_copy_answers_is_rejected_on_every_kind_of_object",
        "one table of bad histories, to be read from top to bottom",
    ),
    ("server/state/src/audit.rs::of", "one row for each command, so that a new one is thought about"),
];

#[test]
fn files_stay_short() {
    let allowed: BTreeMap<&str, &str> = LONG_FILES.iter().copied().collect();
    let long: Vec<(String, usize)> = rust()
        .into_iter()
        .map(|file| (file.path, file.text.lines().count()))
        .filter(|(_, lines)| *lines > FILE_LINES_MAX)
        .collect();
    let paths: BTreeSet<&str> = long.iter().map(|(path, _)| path.as_str()).collect();
    let stale =
        allowed.keys().filter(|path| !paths.contains(**path)).map(|path| format!("{path}: no longer long")).collect();
    assert_none("an exception that is not needed any more", stale);
    let offenders = long
        .iter()
        .filter(|(path, _)| !allowed.contains_key(path.as_str()))
        .map(|(path, lines)| format!("{path}: {lines} lines"))
        .collect();
    assert_none(&format!("longer than {FILE_LINES_MAX} lines"), offenders);
}

#[test]
fn functions_stay_short() {
    let allowed: BTreeMap<&str, &str> = LONG_FUNCTIONS.iter().copied().collect();
    let mut offenders = Vec::new();
    let mut seen = BTreeSet::new();
    for file in rust() {
        for function in functions(&code(&file.text)).into_iter().filter(|function| function.lines > FUNCTION_LINES_MAX)
        {
            let name = format!("{}::{}", file.path, function.name);
            if !allowed.contains_key(name.as_str()) {
                offenders.push(format!("{}:{} {}: {} lines", file.path, function.line, function.name, function.lines));
            }
            seen.insert(name);
        }
    }
    let stale =
        allowed.keys().filter(|name| !seen.contains(**name)).map(|name| format!("{name}: no longer long")).collect();
    assert_none("an exception that is not needed any more", stale);
    assert_none(&format!("longer than {FUNCTION_LINES_MAX} lines"), offenders);
}

/// rustfmt does not wrap comments. Drawings and stored forms, which are fenced, may be wider.
#[test]
fn comments_fit_a_window() {
    let mut offenders = Vec::new();
    for file in rust() {
        let mut is_fenced = false;
        for (number, line) in (1..).zip(file.text.lines()).filter(|(_, line)| line.trim_start().starts_with("//")) {
            is_fenced ^= line.trim_start_matches([' ', '/', '!']).starts_with("```");
            if !is_fenced && line.chars().count() > COMMENT_COLUMNS_MAX {
                offenders.push(format!("{}:{number}", file.path));
            }
        }
    }
    assert_none(&format!("a comment of more than {COMMENT_COLUMNS_MAX} columns"), offenders);
}
