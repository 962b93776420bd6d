//! The server configuration: `/etc/muster/server.toml`, overridden by a few `MUSTER_*` environment
//! variables.
//!
//! Every setting has a default, so the file may be missing or empty. Unknown keys are rejected so
//! that typos are not silently ignored. The file contains no secrets; [`Seal`] only names the
//! source of the seal key.
//!
//! The configuration is read once at startup, from a single file. It is not reloaded.

mod address;
mod boot;
mod duration;
mod error;
mod https;
mod keys;
mod listeners;
mod print;
#[cfg(test)]
mod tests;

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::num::NonZeroU64;
use std::path::{Path, PathBuf};

use muster_dial::authority;
use muster_state::record::ServerUrls;
use serde::{Deserialize, Serialize};

pub use crate::etcd_backup::config::Snapshots;
pub use crate::fleet::config::Backups;
pub use crate::power::config::Bmc;
use address::{check_authority, check_host, loopback, outward_address};
pub use boot::{Boot, BootProfile};
pub use duration::Span;
pub use error::ConfigError;
pub use https::Https;

/// The configuration file that is used without `--config`. It may be missing.
pub const DEFAULT_FILE: &str = "/etc/muster/server.toml";

/// The complete configuration of a server.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Config {
    /// The server's identity and listeners.
    pub server: Server,
    /// The HTTPS listener that serves discovery files to agentless machines. It uses the server's
    /// fleet certificate unless another is configured.
    pub discovery: Https,
    /// The HTTPS listener for the remote web dashboard. It requires its own certificate.
    pub dashboard: Https,
    /// The network boot settings.
    pub boot: Boot,
    /// The disk limits for etcd snapshots.
    pub snapshots: Snapshots,
    /// The destination and schedule of the fleet's backups.
    pub backups: Backups,
    /// The networks of the BMCs.
    pub bmc: Bmc,
    /// The source of the seal key.
    pub seal: Seal,
    /// The logging and tracing settings.
    pub log: Log,
    /// The configuration file, if one was named explicitly.
    #[serde(skip)]
    pub file: Option<PathBuf>,
}

/// The `[server]` section: the server's identity and listeners.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Server {
    /// The server ID. The fleet assigns it and the data directory stores it. If set, startup fails
    /// unless it matches the stored ID.
    pub id: Option<NonZeroU64>,
    /// The directory for the Raft log and snapshots.
    pub data_dir: PathBuf,
    /// The address that every listener binds.
    pub listen: IpAddr,
    /// The DNS name or address at which others reach this server. See [`Server::advertised_host`]
    /// for the default.
    pub advertise: Option<String>,
    /// The port of each listener.
    pub ports: Ports,
    /// The enrolment addresses (`HOST:PORT`) of all servers, as advertised to machines. Defaults to
    /// this server's address.
    pub enrolment_urls: Vec<String>,
    /// The addresses (`HOST:PORT`) at which agents connect to the servers. Defaults to this
    /// server's address.
    pub node_urls: Vec<String>,
    /// The admin API addresses (`HOST:PORT`) of all servers, as written into CLI contexts. Defaults
    /// to this server's address.
    pub user_urls: Vec<String>,
    /// The `HOST:PORT` of other servers' peer listeners. Needed only if all servers changed address
    /// at once; see [`crate::peers::addresses`].
    pub peer_addresses: Vec<String>,
    /// How long a learner must keep up with the leader before it receives the data keys and becomes
    /// a voter.
    pub promote_after: Span,
    /// The total rate at which this server sends files, in MiB per second. 0 means no limit.
    pub transfer_mib_per_second: u32,
}

/// The port of each listener. 0 lets the kernel choose a free port, which is useful only in tests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Ports {
    /// The port for enrolling machines (TLS with server authentication only).
    pub enrolment: u16,
    /// The port for agents (mutual TLS).
    pub nodes: u16,
    /// The port for the admin API (mutual TLS).
    pub users: u16,
    /// The port for other servers (mutual TLS).
    pub peers: u16,
    /// The port for health checks, metrics and boot files (plain HTTP).
    pub http: u16,
}

/// The `[seal]` section: the source of the seal key, which wraps the fleet's data keys.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Seal {
    /// Where the seal key comes from: a systemd credential, a key file, a command or a passphrase.
    pub kind: SealKind,
    /// For the kind `command`, the program and its arguments. No shell is involved.
    pub command: Vec<String>,
    /// The file that contains the seal key. The default depends on `kind`. For `file`, it is
    /// [`Config::seal_path`]. For `credential`, it is the systemd credential `seal-key`. For
    /// `passphrase`, it is the systemd credential `seal-passphrase` or a terminal prompt.
    pub path: Option<PathBuf>,
    /// The file with the previous seal key, set while the seal key is being changed. Either both
    /// keys are passphrases, or neither is. At startup the server re-wraps its keys with the current seal key, and
    /// logs when this file can be removed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub previous: Option<PathBuf>,
}

/// A kind of source for the seal key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum SealKind {
    /// A systemd credential (`LoadCredentialEncrypted=seal-key`).
    Credential,
    /// A key file with mode 0600. If the file is missing at the first start, the server creates it
    /// and prints a notice.
    #[default]
    File,
    /// The output of [`Seal::command`], such as a client of Vault or of a cloud KMS.
    Command,
    /// A passphrase, read from a file or a prompt.
    Passphrase,
}

/// The `[log]` section. Logs always go to standard error.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Log {
    /// The output format.
    pub format: LogFormat,
    /// The log levels per target, as in `info,muster_server::kubernetes=debug`. `MUSTER_LOG`
    /// overrides it. The Raft library, openraft, is silent unless it is named, as in
    /// `info,openraft=warn`.
    pub level: String,
    /// The OpenTelemetry collector that receives a trace of each call, such as
    /// `http://127.0.0.1:4317` (OTLP over plaintext gRPC). Empty disables tracing.
    pub traces: String,
}

/// The format of log lines.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, strum::Display)]
#[strum(serialize_all = "lowercase")]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    /// Human-readable text.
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
            user_urls: Vec::new(),
            peer_addresses: Vec::new(),
            // This matches Vault's default, and is 3 times the delay of a slow disk or a restart.
            promote_after: Span::seconds(10),
            transfer_mib_per_second: 0,
        }
    }
}

impl Default for Ports {
    fn default() -> Self {
        Self { enrolment: 9443, nodes: 9444, users: 9445, peers: 9446, http: 9080 }
    }
}

impl Default for Log {
    fn default() -> Self {
        Self { format: LogFormat::Text, level: "info".to_owned(), traces: String::new() }
    }
}

impl Config {
    /// Loads the configuration from `file`, or from [`DEFAULT_FILE`] if it exists, and applies
    /// environment overrides.
    ///
    /// # Errors
    /// Returns a [`ConfigError`] that names the file, line and key, or the environment variable.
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

    /// Returns whether the seal key is configured as a systemd credential but systemd passed no
    /// credentials to this process. The process must then exit early, before it creates files as
    /// the wrong user.
    #[must_use]
    pub fn lacks_seal_credential(&self) -> bool {
        self.uses_seal_credential() && process_variable("CREDENTIALS_DIRECTORY").is_none()
    }

    /// Returns the shell command that starts a server with this configuration. This is `muster
    /// server init` for the packaged systemd service, and `muster server run` otherwise.
    #[must_use]
    pub fn start_command(&self) -> String {
        match &self.file {
            Some(file) => format!("muster server run --config {}", file.display()),
            None if process_variable("INVOCATION_ID").is_some() => "muster server init".to_owned(),
            None => "muster server run".to_owned(),
        }
    }

    /// Reads the configuration file at `path`.
    ///
    /// # Errors
    /// See [`Config::load`].
    pub fn read(path: &Path) -> Result<Self, ConfigError> {
        let bytes = std::fs::read(path).map_err(|source| ConfigError::Unreadable { file: path.to_owned(), source })?;
        Self::parse(path, &muster_common::text::read(&bytes))
    }

    /// Parses and validates `text`. `file` is used only in error messages.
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
            ("server", "user_urls", &config.server.user_urls),
            ("server", "peer_addresses", &config.server.peer_addresses),
            ("boot", "urls", &config.boot.urls),
        ] {
            for url in urls {
                check_authority(url).map_err(|why| invalid(section, key, &format!("{url:?} {why}")))?;
            }
        }
        config.check_ports().map_err(|(section, key, why)| invalid(section, key, &why))?;
        config.bmc.networks().map_err(|why| invalid("bmc", "networks", &why))?;
        config.boot.check().map_err(|(key, why)| invalid("boot", key, &why))?;
        config.discovery.check().map_err(|(key, why)| invalid("discovery", key, &why))?;
        config.dashboard.check_with_certificate().map_err(|(key, why)| invalid("dashboard", key, &why))?;
        config.backups.check(&config.server.data_dir).map_err(|(key, why)| invalid("backups", key, why))?;
        if (config.seal.kind == SealKind::Command) == config.seal.command.is_empty() {
            return Err(invalid("seal", "command", "is required with kind = \"command\", and has no effect otherwise"));
        }
        config.check_seal().map_err(|why| invalid("seal", "path", why))?;
        Ok(config)
    }

    /// Applies the environment variables that are set and not empty.
    ///
    /// # Errors
    /// Returns [`ConfigError::Variable`] for an invalid value.
    pub fn overridden_by(mut self, variable: impl Fn(&str) -> Option<String>) -> Result<Self, ConfigError> {
        let set = |name: &str| variable(name).filter(|value| !value.is_empty());
        let wrong = |name: &'static str, why: String| ConfigError::Variable { name, why };
        if let Some(path) = set("MUSTER_DATA_DIR") {
            self.server.data_dir = PathBuf::from(path);
        }
        if let Some(address) = set("MUSTER_LISTEN") {
            self.server.listen =
                address.parse().map_err(|_| wrong("MUSTER_LISTEN", format!("{address:?} is not an IP address")))?;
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

    /// Returns this configuration with a different data directory.
    ///
    /// # Errors
    /// Returns [`ConfigError::Variable`] if the seal key would be inside that directory.
    pub fn with_data_dir(mut self, directory: PathBuf) -> Result<Self, ConfigError> {
        self.server.data_dir = directory;
        self.check_seal().map_err(|why| ConfigError::Variable { name: "--data-dir", why: why.to_owned() })?;
        Ok(self)
    }

    fn check_seal(&self) -> Result<(), &'static str> {
        let mut files = self.seal.path.iter().chain(&self.seal.previous);
        if files.any(|path| path.starts_with(&self.server.data_dir)) {
            return Err("the seal key must not be in the data directory: a copy of the data would include its key");
        }
        Ok(())
    }

    /// Returns the key file for `kind = "file"`: the configured path, or `<data_dir>-seal/key`. It
    /// is never inside the data directory, so that a copy of the data does not include its key.
    pub fn seal_path(&self) -> PathBuf {
        self.seal.path.clone().unwrap_or_else(|| match self.server.data_dir.file_name() {
            Some(name) => {
                let mut sibling = name.to_owned();
                sibling.push("-seal");
                self.server.data_dir.with_file_name(sibling).join("key")
            }
            // The path has no final component: `.`, `..` or `/`.
            None => self.server.data_dir.join("..").join("muster-seal").join("key"),
        })
    }

    /// Renders all settings as a commented file that [`Config::parse`] reads back unchanged.
    pub fn print(&self) -> String {
        print::print(self)
    }
}

impl Server {
    /// Returns the host that this server advertises: the `advertise` setting, or else the listen
    /// address.
    ///
    /// A wildcard listen address is replaced with the source address of the default route, or with
    /// loopback if there is no route.
    pub fn advertised_host(&self) -> String {
        if let Some(host) = &self.advertise {
            return host.clone();
        }
        if !self.listen.is_unspecified() {
            return self.listen.to_string();
        }
        outward_address(self.listen).unwrap_or(loopback(self.listen)).to_string()
    }

    /// Returns the bind address for a listener on `port`.
    pub fn socket(&self, port: u16) -> SocketAddr {
        SocketAddr::new(self.listen, port)
    }

    /// Returns the `host:port` at which other servers reach this one.
    pub fn peer_address(&self) -> String {
        authority(&self.advertised_host(), self.ports.peers)
    }

    /// Returns the URLs that are advertised to machines, agents and users.
    #[must_use]
    pub fn urls(&self) -> ServerUrls {
        ServerUrls {
            enrolment: self.or_this_one(&self.enrolment_urls, self.ports.enrolment),
            nodes: self.or_this_one(&self.node_urls, self.ports.nodes),
            users: self.or_this_one(&self.user_urls, self.ports.users),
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

/// Reads an environment variable. The server reads its environment only through this function.
#[expect(clippy::disallowed_methods, reason = "the server's only access to the environment")]
pub(crate) fn process_variable(name: &str) -> Option<String> {
    std::env::var(name).ok()
}
