//! The known configuration keys and their line numbers in a file, for error messages.

use std::collections::BTreeMap;
use std::path::Path;

use muster_kubeadm::suggestion::suggestion;
use toml::de::{DeTable, DeValue};

use super::ConfigError;

/// Every section with its keys. A test checks that this matches the configuration types.
pub(super) const KNOWN: [(&str, &[&str]); 10] = [
    (
        "server",
        &[
            "id",
            "data_dir",
            "listen",
            "advertise",
            "ports",
            "enrolment_urls",
            "node_urls",
            "user_urls",
            "peer_addresses",
            "promote_after",
            "transfer_mib_per_second",
        ],
    ),
    ("server.ports", &["enrolment", "nodes", "users", "peers", "http"]),
    ("discovery", &["port", "url", "certificate", "key"]),
    ("dashboard", &["port", "url", "certificate", "key"]),
    ("boot", &["files", "urls", "image", "kernel", "initrd", "args", "profiles"]),
    ("snapshots", &["max_size_mib", "min_free_mib"]),
    ("backups", &["destination", "recipient", "interval", "keep", "s3_credentials_file", "s3_ca_file"]),
    ("bmc", &["networks"]),
    ("seal", &["kind", "command", "path", "previous"]),
    ("log", &["format", "level", "traces"]),
];

/// The 1-based line number of each key in a file.
#[derive(Debug, Default)]
pub(super) struct Lines(BTreeMap<String, usize>);

impl Lines {
    /// Returns the line of a key, or 1 if the file does not contain it.
    pub(super) fn line_of(&self, section: &str, key: &str) -> usize {
        self.0.get(&format!("{section}.{key}")).copied().unwrap_or(1)
    }
}

/// Rejects unknown keys and returns the line numbers of the known ones.
pub(super) fn check(file: &Path, text: &str) -> Result<Lines, ConfigError> {
    let table = DeTable::parse(text).map_err(|error| syntax(file, text, &error))?;
    let mut lines = Lines::default();
    walk(file, text, table.get_ref(), "", &mut lines)?;
    Ok(lines)
}

/// Converts a TOML parser error into a `ConfigError` with a line number.
pub(super) fn syntax(file: &Path, text: &str, error: &toml::de::Error) -> ConfigError {
    let line = error.span().map_or(1, |span| line_at(text, span.start));
    ConfigError::Syntax { file: file.to_owned(), line, message: error.message().to_owned() }
}

/// Checks the keys of `table` recursively. It descends only into sections in [`KNOWN`], which
/// bounds the depth.
fn walk(file: &Path, text: &str, table: &DeTable<'_>, section: &str, lines: &mut Lines) -> Result<(), ConfigError> {
    for (key, value) in table {
        let path = joined(section, key.get_ref());
        let line = line_at(text, key.span().start);
        if !is_known(section, key.get_ref()) {
            return Err(ConfigError::UnknownKey {
                file: file.to_owned(),
                line,
                nearest: nearest(section, key.get_ref()),
                key: path,
            });
        }
        if let DeValue::Table(inner) = value.get_ref()
            && KNOWN.iter().any(|(name, _)| *name == path)
        {
            walk(file, text, inner, &path, lines)?;
        }
        lines.0.insert(path, line);
    }
    Ok(())
}

fn joined(section: &str, key: &str) -> String {
    if section.is_empty() { key.to_owned() } else { format!("{section}.{key}") }
}

fn keys_of(section: &str) -> Vec<&'static str> {
    if section.is_empty() {
        return KNOWN.iter().map(|(name, _)| *name).filter(|name| !name.contains('.')).collect();
    }
    KNOWN.iter().find(|(name, _)| *name == section).map_or_else(Vec::new, |(_, keys)| keys.to_vec())
}

fn is_known(section: &str, key: &str) -> bool {
    keys_of(section).contains(&key)
}

/// Suggests a key: a similar one in the same section, or else the same name in another section.
fn nearest(section: &str, key: &str) -> Option<String> {
    if let Some(found) = suggestion(key, keys_of(section)) {
        return Some(joined(section, found));
    }
    KNOWN.iter().find(|(_, keys)| keys.contains(&key)).map(|(name, _)| joined(name, key))
}

fn line_at(text: &str, offset: usize) -> usize {
    1 + text.bytes().take(offset).filter(|byte| *byte == b'\n').count()
}
