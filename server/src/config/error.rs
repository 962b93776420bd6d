//! Configuration errors, with messages that suggest a fix.

use std::path::PathBuf;

/// An error in the server configuration.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// The file cannot be read.
    #[error("{}: cannot be read", file.display())]
    Unreadable {
        /// The path of the file.
        file: PathBuf,
        /// The underlying I/O error.
        source: std::io::Error,
    },
    /// The file is not valid TOML, or a value has the wrong type.
    #[error("{}:{line}: {message}", file.display())]
    Syntax {
        /// The path of the file.
        file: PathBuf,
        /// The 1-based line number.
        line: usize,
        /// The parser's error message.
        message: String,
    },
    /// The file contains an unknown key.
    #[error("{}:{line}: unknown key {key}{}", file.display(), nearest.as_ref().map_or_else(
        || String::from("; `muster server run --print-config` lists all keys"),
        |nearest| format!("; did you mean {nearest}?")))]
    UnknownKey {
        /// The path of the file.
        file: PathBuf,
        /// The 1-based line number.
        line: usize,
        /// The name of the unknown setting, including its TOML section.
        key: String,
        /// The name of the most similar known setting, including its TOML section.
        nearest: Option<String>,
    },
    /// A value has the right type but is invalid.
    #[error("{}:{line}: {key}: {why}", file.display())]
    Invalid {
        /// The path of the file.
        file: PathBuf,
        /// The 1-based line number.
        line: usize,
        /// The name of the invalid setting, including its TOML section.
        key: String,
        /// The reason why the value is invalid.
        why: String,
    },
    /// An environment variable or flag has an invalid value.
    #[error("{name}: {why}")]
    Variable {
        /// The name of the variable or flag.
        name: &'static str,
        /// The reason why the value is invalid.
        why: String,
    },
}
