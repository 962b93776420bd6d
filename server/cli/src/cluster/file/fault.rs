//! Formats cluster file errors together with the offending source line.

use std::fmt::Write as _;

use serde_saphyr::{Error, Location};

use crate::console::plain;
use crate::exit::{Exit, Failure};
use muster_kubeadm::suggestion::suggestion;

/// Maximum length of a source line shown in an error, in characters. Some files consist of one long
/// line.
const SHOWN_MAX: usize = 160;

/// The text and name of the file that an error refers to.
#[derive(Debug, Clone, Copy)]
pub(super) struct Source<'a> {
    pub(super) text: &'a str,
    pub(super) file: &'a str,
}

impl Source<'_> {
    /// Converts a YAML parser error into a [`Failure`], improving the message where possible.
    pub(super) fn parse_failure(&self, error: &Error) -> Failure {
        Failure::new(Exit::Invalid, self.format_error(error.location(), &describe_yaml_error(error)))
    }

    /// Formats `file:line:column: problem`, followed by the source line and a caret under the
    /// column.
    pub(super) fn format_error(&self, at: Option<Location>, problem: &str) -> String {
        let Some(at) = at.filter(|at| at.line() > 0) else { return format!("{}: {problem}", self.file) };
        let mut message = format!("{}:{}:{}: {problem}", self.file, at.line(), at.column());
        let line = usize::try_from(at.line()).ok().and_then(|line| self.text.lines().nth(line - 1));
        let column = usize::try_from(at.column()).unwrap_or(1).max(1);
        if let Some(line) = line.filter(|line| line.chars().count() <= SHOWN_MAX) {
            let number = at.line().to_string();
            let before: String = line.chars().take(column - 1).collect();
            let blank = " ".repeat(plain(&before).chars().count());
            // Writing to a String cannot fail.
            let _ = write!(message, "\n  {number} | {}\n  {} | {blank}^", plain(line), " ".repeat(number.len()));
        }
        message
    }
}

fn describe_yaml_error(error: &Error) -> String {
    let error = error.without_snippet();
    let message = match error {
        Error::SerdeUnknownField { field, expected, .. } => {
            let known = expected.join(", ");
            match suggestion(field, expected.iter().copied()) {
                Some(suggested) => format!("unknown key {field:?}; did you mean {suggested:?}? (known here: {known})"),
                None => format!("unknown key {field:?} (known here: {known})"),
            }
        }
        Error::SerdeUnknownVariant { variant, expected, .. } => {
            format!("{variant:?} is not a valid value; expected one of {}", expected.join(", "))
        }
        Error::SerdeMissingField { field, .. } => format!("{field:?} is missing"),
        Error::DuplicateMappingKey { key: Some(key), .. } => format!("duplicate key {key:?}"),
        Error::MultipleDocuments { .. } => "a cluster file must contain exactly one YAML document".to_owned(),
        Error::Eof { .. } => "the file is empty or truncated".to_owned(),
        // YAML has integers of any size, but the free-form fields are stored as JSON.
        Error::Message { msg, .. } if msg == "JSON number out of range" => {
            "this number has more than 64 bits: put it in quotes".to_owned()
        }
        other => without_position(&other.render_with_formatter(&serde_saphyr::UserMessageFormatter)),
    };
    message.lines().map(plain).collect::<Vec<_>>().join(" ")
}

/// Removes the line and column from the end of a YAML parser message, because the formatted error
/// already starts with them.
fn without_position(message: &str) -> String {
    match message.rsplit_once(" at line ") {
        Some((message, _)) => message.to_owned(),
        None => message.to_owned(),
    }
}
