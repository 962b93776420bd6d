//! Reads and sets the directory in which containerd looks for each registry's `hosts.toml` (its docs/hosts.md).

use serde_json::{Value, json};
use zeroize::Zeroizing;

use crate::host::Host;
use crate::host::content::read_text;

pub(crate) const CONFIG: &str = "/etc/containerd/config.toml";
pub(crate) const HOSTS_DIR: &str = "/etc/containerd/certs.d";

/// The parsed content of [`CONFIG`]. It may hold passwords.
struct Config(Value);

impl Config {
    fn parse(text: &str) -> Result<Self, String> {
        // The parser's full error quotes the line.
        toml::from_str(text).map(Self).map_err(|error| format!("is invalid ({}): correct it", error.message()))
    }

    /// Returns the plugin that has the `registry` table in this version of the format.
    fn plugin(&self) -> &'static str {
        match self.0["version"].as_u64() {
            None | Some(..=1) => "cri",
            Some(2) => "io.containerd.grpc.v1.cri",
            Some(_) => "io.containerd.cri.v1.images",
        }
    }

    fn registry(&self) -> &Value {
        &self.0["plugins"][self.plugin()]["registry"]
    }

    fn config_path(&self) -> &str {
        self.registry()["config_path"].as_str().unwrap_or_default()
    }

    fn lists_hosts_dir(&self) -> bool {
        self.config_path().split(':').any(is_hosts_dir)
    }

    /// Returns a key that containerd refuses beside a `config_path`.
    fn conflicting_key(&self) -> Option<String> {
        let entries = |table: &str| self.registry()[table].as_object().into_iter().flatten();
        let mirrors = entries("mirrors").map(|(name, _)| format!("registry.mirrors.{name:?}"));
        let with_tls = entries("configs").filter(|(_, config)| config["tls"].is_object());
        mirrors.chain(with_tls.map(|(name, _)| format!("registry.configs.{name:?}.tls"))).next()
    }
}

fn is_hosts_dir(directory: &str) -> bool {
    directory.trim_end_matches('/') == HOSTS_DIR
}

/// Checks whether [`CONFIG`] itself names [`HOSTS_DIR`].
pub(crate) fn is_listed(host: &dyn Host) -> bool {
    Config::parse(&read_text(host, CONFIG)).is_ok_and(|config| config.lists_hosts_dir())
}

/// Checks whether [`CONFIG`] shows that the `runtime`, such as `containerd 1.7.24`, ignores [`HOSTS_DIR`].
pub(crate) fn is_ignored(host: &dyn Host, runtime: &str) -> bool {
    let Ok(config) = Config::parse(&read_text(host, CONFIG)) else { return false };
    // An imported file may set the directory, and containerd 2 may default to it.
    let has_imports = config.0["imports"].as_array().is_some_and(|files| !files.is_empty());
    let is_known = if config.config_path().is_empty() { "containerd 1." } else { "containerd " };
    runtime.starts_with(is_known) && !has_imports && !config.lists_hosts_dir()
}

/// Returns `text` with [`HOSTS_DIR`] as its `config_path`, and all other lines as they are. Returns `None` if it needs
/// no change. `is_used` tells whether a directory has files. An error continues a sentence about the file.
pub(crate) fn with_hosts_dir(text: &str, is_used: impl Fn(&str) -> bool) -> Result<Option<Zeroizing<String>>, String> {
    let config = Config::parse(text)?;
    let current = config.config_path();
    let other =
        current.split(':').find(|directory| !directory.is_empty() && !is_hosts_dir(directory) && is_used(directory));
    if is_hosts_dir(current) || (config.lists_hosts_dir() && other.is_some()) {
        return Ok(None);
    } else if let Some(other) = other {
        return Err(format!("has {other} as its registry.config_path: move the files in it to {HOSTS_DIR}"));
    } else if let Some(key) = config.conflicting_key() {
        return Err(format!(
            "has {key}, which containerd refuses beside config_path: declare that registry in host.registries, and \
             remove the key from the file"
        ));
    }
    let (plugin, mut wanted) = (config.plugin(), config.0);
    json_patch::merge(&mut wanted, &json!({ "plugins": { plugin: { "registry": { "config_path": HOSTS_DIR } } } }));
    let (table, setting) = (format!("[plugins.\"{plugin}\".registry]"), format!("config_path = \"{HOSTS_DIR}\""));
    // The parser picks the right place, so that the agent needs no library that edits TOML.
    let mut edits = possible_edits(text, &table, &setting).map(Zeroizing::new);
    let found = edits.find(|edit| Config::parse(edit).is_ok_and(|it| it.0 == wanted));
    found.map(Some).ok_or_else(|| format!("has an inline table that Muster does not edit: set {setting} in {table}"))
}

/// Returns `text` with `setting` instead of each `config_path`, below each header, and in a new `table`.
fn possible_edits(text: &str, table: &str, setting: &str) -> impl Iterator<Item = String> {
    let lines: Vec<&str> = text.split_inclusive('\n').collect();
    let in_place = (0..lines.len()).filter_map(move |at| {
        let (line, content) = (lines[at], lines[at].trim_start());
        let indent = &line[..line.len() - content.len()];
        let new = match content {
            _ if content.starts_with("config_path") => format!("{indent}{setting}\n"),
            _ if content.starts_with('[') => format!("{}\n{indent}  {setting}\n", line.trim_end()),
            _ => return None,
        };
        Some([lines[..at].concat(), new, lines[at + 1..].concat()].concat())
    });
    in_place.chain([format!("{text}\n{table}\n  {setting}\n")])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::RealHost;

    const TABLE: &str = "version = 2\n[plugins.\"io.containerd.grpc.v1.cri\".registry]";
    const SETTING: &str = "config_path = \"/etc/containerd/certs.d\"";

    fn edit(text: &str) -> Result<Option<String>, String> {
        Ok(with_hosts_dir(text, |directory| directory == "/used")?.map(|it| it.to_string()))
    }

    #[test]
    fn edit_changes_only_the_config_path_of_the_files_version() {
        let other =
            "version = 3\n[plugins.transfer]\n config_path = ''\n[plugins.'io.containerd.cri.v1.images'.registry]\n";
        let empty = "[plugins.\"io.containerd.grpc.v1.cri\".registry.mirrors] # none";
        for (before, after) in [
            ("# Ours".to_owned(), format!("# Ours\n[plugins.\"cri\".registry]\n  {SETTING}\n")),
            (format!("{TABLE} # ours"), format!("{TABLE} # ours\n  {SETTING}\n")),
            (format!("{TABLE}\n   config_path = \"\"\n{empty}"), format!("{TABLE}\n   {SETTING}\n{empty}")),
            (format!("{other} config_path = '{HOSTS_DIR}:/empty'"), format!("{other} {SETTING}\n")),
        ] {
            assert_eq!(edit(&before), Ok(Some(after.clone())));
            assert_eq!(edit(&after), Ok(None));
        }
        assert_eq!(edit(&format!("{TABLE}\nconfig_path = '/used:{HOSTS_DIR}'")), Ok(None));
    }

    #[test]
    fn refusal_names_the_key_and_quotes_no_value() {
        for (text, expected) in [
            (format!("{TABLE}\nmirrors.'docker.io'.endpoint = ['CANARY']"), "has registry.mirrors.\"docker.io\", "),
            (format!("{TABLE}\nconfigs.a.tls.ca_file = 'CANARY'"), "has registry.configs.\"a\".tls, "),
            (format!("{TABLE}\nconfig_path = '/used'"), "has /used as its registry.config_path"),
            ("plugins = { cri = { password = 'CANARY' } }".to_owned(), SETTING),
            ("password = CANARY".to_owned(), "is invalid"),
        ] {
            let error = edit(&text).unwrap_err();
            assert!(error.contains(expected) && !error.contains("CANARY"), "{error}");
        }
    }

    #[test]
    fn directory_is_reported_as_ignored_only_if_the_file_shows_that() {
        let root = tempfile::tempdir().unwrap();
        let host = RealHost::new(root.path().to_owned(), "", String::new());
        for (text, expected) in [
            (TABLE.to_owned(), [true, false, false]),
            (format!("{TABLE}\nconfig_path = '/other'"), [true, true, false]),
            (format!("{TABLE}\n{SETTING}"), [false; 3]),
            ("imports = ['more.toml']".to_owned(), [false; 3]),
        ] {
            host.write_atomic(CONFIG, 0o600, text.as_bytes()).unwrap();
            let runtimes = ["containerd 1.7.24", "containerd 2.1.9", "CRI-O 1.34.0"];
            assert_eq!(runtimes.map(|runtime| is_ignored(&host, runtime)), expected, "{text}");
        }
    }
}
