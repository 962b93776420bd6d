//! The server's settings: `/etc/muster/server.toml`, then the few `MUSTER_*` variables that
//! override it.
//!
//! Every setting has a default, so the file may be missing or empty. A key that nothing knows is an
//! error: a misspelt setting must not be ignored in silence. No secret is kept here; [`Seal`] only
//! says where the seal key comes from.
//!
//! Absent on purpose: reload while running, and layers of files. One file, read once, at the start.

mod address;
mod boot;
mod error;
mod https;
mod keys;
mod listeners;
mod print;
mod snapshots;
mod span;
#[cfg(test)]
mod tests;

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::num::NonZeroU64;
use std::path::{Path, PathBuf};

use muster_dial::authority;
use muster_state::record::ServerUrls;
use serde::{Deserialize, Serialize};

use address::{check_authority, check_host, loopback, outward_address};
pub use boot::{Boot, BootProfile};
pub use error::ConfigError;
pub use https::Https;
pub use snapshots::Snapshots;
pub use span::Span;

/// Where the settings are looked for when no `--config` names a file. It may be missing.
pub const DEFAULT_FILE: &str = "/etc/muster/server.toml";

/// All settings of a server.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Config {
    /// Who this server is and where it listens.
    pub server: Server,
    /// Discovery files over HTTPS, for machines without an agent. Without a certificate, the
    /// fleet's own is shown.
    pub discovery: Https,
    /// The fleet's pages, for browsers on other devices than the operator's. They take a
    /// certificate of their own.
    pub dashboard: Https,
    /// What machines fetch that boot over the network.
    pub boot: Boot,
    /// How much disk the snapshots of etcd may take.
    pub snapshots: Snapshots,
    /// Where the seal key comes from.
    pub seal: Seal,
    /// What is logged and how.
    pub log: Log,
    /// The settings file, if one was named explicitly.
    #[serde(skip)]
    pub file: Option<PathBuf>,
}

/// Who this server is and where it listens.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Server {
    /// Its id among the fleet's servers. The fleet assigns it and the data directory stores it. If
    /// it is set here, a start with a different id is refused.
    pub id: Option<NonZeroU64>,
    /// Its log and snapshots.
    pub data_dir: PathBuf,
    /// The address that every listener binds.
    pub listen: IpAddr,
    /// A DNS name or address under which others reach it; without one, see
    /// [`Server::advertised_host`].
    pub advertise: Option<String>,
    /// A port per listener.
    pub ports: Ports,
    /// `HOST:PORT` of every server's enrolment listener, as printed for machines; empty: only this
    /// one.
    pub enrolment_urls: Vec<String>,
    /// `HOST:PORT` of every server's node listener, as told to agents; empty: only this one.
    pub node_urls: Vec<String>,
    /// `HOST:PORT` of every server's operator listener, as written into contexts; empty: only this
    /// one.
    pub operator_urls: Vec<String>,
    /// `HOST:PORT` of other servers' peer listeners. Needed only if all servers have moved at once:
    /// see [`crate::peers::addresses`].
    pub peer_addresses: Vec<String>,
    /// How long a server must have kept up with the leader before it gets the data keys and its
    /// vote.
    pub promote_after: Span,
}

/// A port per listener. 0 lets the kernel choose a free one, which only tests want.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Ports {
    /// Machines without an identity (TLS, server-authenticated only).
    pub enrolment: u16,
    /// Agents (mutual TLS).
    pub nodes: u16,
    /// Operators (mutual TLS).
    pub operators: u16,
    /// Other servers (mutual TLS).
    pub peers: u16,
    /// Health and metrics, in the clear.
    pub http: u16,
}

/// Where the seal key comes from, under which the fleet's data keys are wrapped.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Seal {
    /// The kind of source.
    pub kind: SealKind,
    /// The file that holds it. Without one: beside the data directory for `file`
    /// ([`Config::seal_path`]); the credential named `seal-key` for `credential`; the credential
    /// `seal-passphrase` or a question on the terminal for `passphrase`.
    pub path: Option<PathBuf>,
    /// The file with the previous seal key, of the same kind, during a key change. At startup the
    /// server re-wraps its keys with the current one, and logs when this file can be removed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub previous: Option<PathBuf>,
}

/// A kind of source for the seal key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum SealKind {
    /// A systemd credential (`LoadCredentialEncrypted=seal-key`).
    Credential,
    /// A key file, mode 0600; the first start makes one if it is missing, and says so.
    #[default]
    File,
    /// A passphrase, from a file or asked for.
    Passphrase,
}

/// What is logged and how; always to standard error.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Log {
    /// For people or for machines.
    pub format: LogFormat,
    /// Levels per target, as in `info,muster_server::kubernetes=debug`; `MUSTER_LOG` overrides it.
    /// openraft, the library below the log, says nothing unless it is named, as in
    /// `info,openraft=warn`.
    pub level: String,
    /// The OpenTelemetry collector that gets a trace of each call, as in `http://127.0.0.1:4317`
    /// (OTLP by gRPC, in the clear); empty: none.
    pub traces: String,
}

/// The form of a log line.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, strum::Display)]
#[strum(serialize_all = "lowercase")]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    /// One readable line.
    #[default]
    Text,
    /// One flat JSON object per line.
    Json,
}

impl Default for Server {
    fn default() -> Self {
        Self {
            id: None,
            data_dir: PathBuf::from("/var/lib/muster"),
            listen: IpAddr::V4(Ipv4Addr::UNSPECIFIED),
            advertise: None,
            ports: Ports::default(),
            enrolment_urls: Vec::new(),
            node_urls: Vec::new(),
            operator_urls: Vec::new(),
            peer_addresses: Vec::new(),
            // The same as Vault's default, and three times what a slow disk or a restart takes.
            promote_after: Span::seconds(10),
        }
    }
}

impl Default for Ports {
    fn default() -> Self {
        Self { enrolment: 9443, nodes: 9444, operators: 9445, peers: 9446, http: 9080 }
    }
}

impl Default for Log {
    fn default() -> Self {
        Self { format: LogFormat::Text, level: "info".to_owned(), traces: String::new() }
    }
}

impl Config {
    /// The effective settings: those of `file`, or of [`DEFAULT_FILE`] if it exists, overridden by
    /// environment variables.
    ///
    /// # Errors
    /// [`ConfigError`], which names the file, the line and the key or the variable.
    pub fn load(file: Option<&Path>) -> Result<Self, ConfigError> {
        let default = Path::new(DEFAULT_FILE);
        let config = match file {
            Some(file) => Self { file: Some(file.to_owned()), ..Self::read(file)? },
            None if default.exists() => Self::read(default)?,
            None => Self::default(),
        };
        config.overridden_by(process_variable)
    }

    /// Checks whether the seal key comes from a systemd credential.
    #[must_use]
    pub fn uses_seal_credential(&self) -> bool {
        self.seal.kind == SealKind::Credential && self.seal.path.is_none()
    }

    /// Checks whether the seal key is a systemd credential and this process was given none. Such a
    /// process can never get the key, and must stop before it creates files for the wrong user.
    #[must_use]
    pub fn lacks_seal_credential(&self) -> bool {
        self.uses_seal_credential() && process_variable("CREDENTIALS_DIRECTORY").is_none()
    }

    /// The command that starts a server with these settings. It starts the packaged service if this
    /// process runs under systemd and no file was named.
    #[must_use]
    pub fn start_command(&self) -> String {
        match &self.file {
            Some(file) => format!("muster serve --config {}", file.display()),
            None if process_variable("INVOCATION_ID").is_some() => "muster server init".to_owned(),
            None => "muster serve".to_owned(),
        }
    }

    /// The settings that the file `path` holds.
    ///
    /// # Errors
    /// See [`Config::load`].
    pub fn read(path: &Path) -> Result<Self, ConfigError> {
        let bytes = std::fs::read(path).map_err(|source| ConfigError::Unreadable { file: path.to_owned(), source })?;
        Self::parse(path, &muster_common::text::read(&bytes))
    }

    /// The settings that `text` holds; `file` is only named in errors.
    ///
    /// # Errors
    /// See [`Config::load`].
    pub fn parse(file: &Path, text: &str) -> Result<Self, ConfigError> {
        let lines = keys::check(file, text)?;
        let config: Self = toml::from_str(text).map_err(|error| keys::syntax(file, text, &error))?;
        let invalid = |section: &'static str, key: &'static str, why: &str| ConfigError::Invalid {
            file: file.to_owned(),
            line: lines.line_of(section, key),
            key: format!("{section}.{key}"),
            why: why.to_owned(),
        };
        if let Some(host) = &config.server.advertise {
            check_host(host).map_err(|why| invalid("server", "advertise", why))?;
        }
        for (section, key, urls) in [
            ("server", "enrolment_urls", &config.server.enrolment_urls),
            ("server", "node_urls", &config.server.node_urls),
            ("server", "operator_urls", &config.server.operator_urls),
            ("server", "peer_addresses", &config.server.peer_addresses),
            ("boot", "urls", &config.boot.urls),
        ] {
            for url in urls {
                check_authority(url).map_err(|why| invalid(section, key, &format!("{url:?} {why}")))?;
            }
        }
        config.check_ports().map_err(|(section, key, why)| invalid(section, key, &why))?;
        config.boot.check().map_err(|(key, why)| invalid("boot", key, &why))?;
        config.discovery.check().map_err(|(key, why)| invalid("discovery", key, &why))?;
        config.dashboard.check_with_certificate().map_err(|(key, why)| invalid("dashboard", key, &why))?;
        config.check_seal().map_err(|why| invalid("seal", "path", why))?;
        Ok(config)
    }

    /// Overrides these settings with the environment variables that are set and not empty.
    ///
    /// # Errors
    /// [`ConfigError::Variable`] for a value that does not fit.
    pub fn overridden_by(mut self, variable: impl Fn(&str) -> Option<String>) -> Result<Self, ConfigError> {
        let set = |name: &str| variable(name).filter(|value| !value.is_empty());
        let wrong = |name: &'static str, why: String| ConfigError::Variable { name, why };
        if let Some(path) = set("MUSTER_DATA_DIR") {
            self.server.data_dir = PathBuf::from(path);
        }
        if let Some(address) = set("MUSTER_LISTEN") {
            self.server.listen =
                address.parse().map_err(|_| wrong("MUSTER_LISTEN", format!("{address:?} is no IP address")))?;
        }
        if let Some(host) = set("MUSTER_ADVERTISE") {
            check_host(&host).map_err(|why| wrong("MUSTER_ADVERTISE", why.to_owned()))?;
            self.server.advertise = Some(host);
        }
        if let Some(level) = set("MUSTER_LOG") {
            self.log.level = level;
        }
        self.check_seal().map_err(|why| wrong("MUSTER_DATA_DIR", why.to_owned()))?;
        Ok(self)
    }

    /// These settings for another data directory.
    ///
    /// # Errors
    /// [`ConfigError::Variable`] if the seal key would lie in it.
    pub fn with_data_dir(mut self, directory: PathBuf) -> Result<Self, ConfigError> {
        self.server.data_dir = directory;
        self.check_seal().map_err(|why| ConfigError::Variable { name: "--data-dir", why: why.to_owned() })?;
        Ok(self)
    }

    fn check_seal(&self) -> Result<(), &'static str> {
        let mut files = self.seal.path.iter().chain(&self.seal.previous);
        if files.any(|path| path.starts_with(&self.server.data_dir)) {
            return Err("the seal key must not be in the data directory: whoever copies the data would have its key");
        }
        Ok(())
    }

    /// The key file of `kind = "file"`: the one written out, or `<data_dir>-seal/key`, beside the
    /// data directory and never in it, so that a copy of the data does not carry its own key.
    pub fn seal_path(&self) -> PathBuf {
        self.seal.path.clone().unwrap_or_else(|| match self.server.data_dir.file_name() {
            Some(name) => {
                let mut beside = name.to_owned();
                beside.push("-seal");
                self.server.data_dir.with_file_name(beside).join("key")
            }
            // `.`, `..` or `/`: a path without a name of its own.
            None => self.server.data_dir.join("..").join("muster-seal").join("key"),
        })
    }

    /// All settings as a commented file that [`Config::parse`] reads back unchanged.
    pub fn print(&self) -> String {
        print::print(self)
    }
}

impl Server {
    /// The host that others are told: `advertise`, or else the listen address. If that is
    /// unspecified, the source address of the default route, or loopback if there is no route.
    pub fn advertised_host(&self) -> String {
        if let Some(host) = &self.advertise {
            return host.clone();
        }
        if !self.listen.is_unspecified() {
            return self.listen.to_string();
        }
        outward_address(self.listen).unwrap_or(loopback(self.listen)).to_string()
    }

    /// Where a listener with this port binds.
    pub fn socket(&self, port: u16) -> SocketAddr {
        SocketAddr::new(self.listen, port)
    }

    /// Where other servers reach this one, `host:port`.
    pub fn peer_address(&self) -> String {
        authority(&self.advertised_host(), self.ports.peers)
    }

    /// The URLs that machines, agents and operators are told.
    #[must_use]
    pub fn urls(&self) -> ServerUrls {
        ServerUrls {
            enrolment: self.or_this_one(&self.enrolment_urls, self.ports.enrolment),
            nodes: self.or_this_one(&self.node_urls, self.ports.nodes),
            operators: self.or_this_one(&self.operator_urls, self.ports.operators),
        }
    }

    fn or_this_one(&self, authorities: &[String], port: u16) -> Vec<String> {
        let url = |authority: &String| format!("https://{authority}");
        if !authorities.is_empty() {
            return authorities.iter().map(url).collect();
        }
        vec![url(&authority(&self.advertised_host(), port))]
    }
}

/// The one place that reads this process' environment for the server.
#[expect(clippy::disallowed_methods, reason = "see above")]
fn process_variable(name: &str) -> Option<String> {
    std::env::var(name).ok()
}
