//! Edits a context in the client configuration file, preserving the rest of the file, including
//! comments.

use std::fs;
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use muster_common::files;
use toml_edit::{DocumentMut, Item, TableLike};

use super::Config;

/// The comment written in the configuration file above `learned`, the list of server URLs that the
/// CLI updates automatically.
const LEARNED: &str =
    "# Managed by muster: all voters of the fleet. Put your own addresses in `servers`, which are tried first.\n";

/// An error from editing the configuration file. The file is left unchanged.
#[derive(Debug, thiserror::Error)]
pub enum EditError {
    /// Reading or writing failed.
    #[error("{path}: {source}")]
    Io {
        /// The configuration file.
        path: String,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// The file is not a valid configuration file, or cannot be edited without reformatting it.
    #[error("{path} cannot be changed automatically: {reason}; change it by hand")]
    Unusable {
        /// The configuration file.
        path: String,
        /// A description of the problem.
        reason: String,
    },
}

/// Applies `change` to the configuration file at `path` and replaces the file atomically. `change`
/// may modify only `current_context` and the context called `name`.
///
/// A missing file is created with mode 0600, and missing directories with mode 0700.
///
/// # Errors
/// Fails if the file cannot be read, parsed or written.
pub(super) fn edit<T>(path: &Path, name: &str, change: impl FnOnce(&mut Config) -> T) -> Result<T, EditError> {
    let io = |source| EditError::Io { path: path.display().to_string(), source };
    let unusable = |reason| EditError::Unusable { path: path.display().to_string(), reason };
    let before = match fs::read_to_string(path) {
        Ok(text) => text,
        Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
        Err(error) => return Err(io(error)),
    };
    let config: Config = toml::from_str(&before).map_err(|error| unusable(error.to_string()))?;
    if config.credentials.is_some() {
        return Err(unusable("a file with inline credentials is never changed".to_owned()));
    }
    let mut after = config.clone();
    let outcome = change(&mut after);
    if after == config {
        return Ok(outcome);
    }
    let text = edited(&before, name, (&config, &after))
        .ok_or_else(|| unusable("its TOML layout is not supported".to_owned()))?;
    match toml::from_str::<Config>(&text) {
        Ok(read_back) if read_back == after => {}
        Ok(_) => return Err(unusable("its TOML layout is not supported".to_owned())),
        Err(error) => return Err(unusable(error.to_string())),
    }
    replace(path, &text).map_err(io)?;
    Ok(outcome)
}

/// Applies configuration changes to the TOML text `before` and returns the new text. `config` is
/// the old configuration and `after` is the new one. Only `current_context` and the context called
/// `name` are updated.
fn edited(before: &str, name: &str, (config, after): (&Config, &Config)) -> Option<String> {
    let mut document: DocumentMut = before.parse().ok()?;
    let whole: DocumentMut = toml::to_string(after).ok()?.parse().ok()?;
    let old: DocumentMut = toml::to_string(config).ok()?.parse().ok()?;
    // If the `current_context` line is removed, keep the comments above it: they are the file's
    // header.
    let removed_key = document.key("current_context").filter(|_| after.current_context.is_none());
    let head = removed_key.and_then(|key| key.leaf_decor().prefix()?.as_str()).unwrap_or_default().to_owned();
    update(document.as_table_mut(), "current_context", old.as_item(), whole.as_item());
    let mut wanted = whole.get("contexts")?.get(name)?.clone();
    // Text at the end of the file stays before the added context.
    let end = document.trailing().as_str().unwrap_or_default().to_owned();
    let contexts = document.entry("contexts").or_insert_with(implicit_table).as_table_like_mut()?;
    match contexts.get_mut(name) {
        Some(existing) => {
            for key in ["servers", "learned", "removed", "ca_hash", "certificate", "key", "sign_in_servers", "issuer"] {
                update(existing.as_table_like_mut()?, key, old.get("contexts")?.get(name)?, &wanted);
            }
            explain_learned(existing);
        }
        None => {
            let line_ends = if end.is_empty() || end.ends_with('\n') { "" } else { "\n" };
            explain_learned(&mut wanted);
            if let Some(table) = wanted.as_table_mut() {
                table.decor_mut().set_prefix(format!("{end}{line_ends}\n"));
            }
            contexts.insert(name, wanted);
            document.set_trailing("");
        }
    }
    Some(format!("{head}{document}"))
}

/// Returns an empty implicit TOML table, which is written without a `[header]` line.
fn implicit_table() -> Item {
    let mut table = toml_edit::Table::new();
    table.set_implicit(true);
    Item::Table(table)
}

/// Copies the value of `key` from `new` into the TOML `table`. If the value is the same in `old`
/// and `new`, the line and its comment are left untouched.
fn update(table: &mut dyn TableLike, key: &str, old: &Item, new: &Item) {
    if old.get(key).map(Item::to_string) == new.get(key).map(Item::to_string) {
        return;
    }
    match (new.get(key), table.get_mut(key).filter(|existing| !existing.is_none())) {
        (Some(value), Some(existing)) => *existing = value.clone(),
        (Some(value), None) => drop(table.insert(key, value.clone())),
        (None, _) => drop(table.remove(key)),
    }
}

/// Adds a comment above the context's `learned` server list, stating that Muster maintains the
/// list. Does nothing if the TOML layout does not allow a comment there.
fn explain_learned(context: &mut Item) {
    if let Some(mut key) = context.as_table_mut().and_then(|table| table.key_mut("learned")) {
        key.leaf_decor_mut().set_prefix(LEARNED);
    }
}

/// Replaces the file at `path` atomically, keeping its mode. If `path` is a symbolic link, the
/// link's target is replaced.
fn replace(path: &Path, text: &str) -> io::Result<()> {
    let target = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
    files::make_directory(files::parent_dir(&target), 0o700)?;
    let mode = fs::metadata(&target).map_or(0o600, |existing| existing.permissions().mode() & 0o777);
    files::replace(&target, mode, text.as_bytes())
}
