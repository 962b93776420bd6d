//! Resolves settings from their sources, in order of precedence: flags, environment, kernel command
//! line, systemd credentials, settings file.

use std::collections::BTreeMap;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::time::Duration;

use muster_common::text;

use super::environment::Environment;
use super::{EnrolmentArgs, RunArgs, firmware};
use crate::device_key::DeviceKeyLocations;
use crate::facts::{KernelArguments, Sources};
use crate::identity;
use crate::settings::{FactSource, FileSettings, RequestedAttributes, SAVED_SETTINGS_FILE, Settings, Token};
use crate::url::{ServerUrl, UrlError};

/// The default for `--connect-timeout` with `--once`, in seconds.
const ONCE_TIMEOUT_SECS: u64 = 600;

/// The maximum size of a token read from a file or standard input, in bytes.
const TOKEN_BYTES_MAX: u64 = 4096;

/// The directories in which systemd looks for a credential if `LoadCredential=` gives no path:
/// first the system credentials, then the credential stores.
const CREDENTIAL_STORES: [&str; 5] =
    ["/run/credentials/@system", "/etc/credstore", "/run/credstore", "/usr/local/lib/credstore", "/usr/lib/credstore"];

/// All sources of settings other than command-line flags.
#[derive(Debug, Clone, Default)]
pub struct SettingsSources {
    /// The `MUSTER_AGENT_*` variables, keyed by lower-case name without the prefix.
    pub environment: BTreeMap<String, String>,
    /// The kernel command line, for its `muster.*` parameters.
    pub kernel: KernelArguments,
    /// The unit's systemd credentials directory.
    pub credentials: Option<PathBuf>,
    /// The credentials from the SMBIOS table, keyed by name without the `muster.` prefix.
    pub firmware: BTreeMap<String, String>,
    /// The directories from which systemd loads a unit's credentials.
    pub credential_stores: Vec<PathBuf>,
    /// The content of `/etc/muster/agent.toml`.
    pub file: FileSettings,
}

/// An error in the agent's settings.
#[derive(Debug, thiserror::Error)]
pub enum SettingsError {
    /// No server address is configured.
    #[error(
        "no server is configured: set --server https://boot.example:9443, MUSTER_AGENT_SERVER or muster.server= on \
         the kernel command line"
    )]
    NoServer,
    /// The hash of the fleet's root CA key (`--ca-hash`) is not configured.
    #[error(
        "no CA pin is configured: set --ca-hash sha256:…, MUSTER_AGENT_CA_HASH or muster.ca= on the kernel command \
         line; `muster cluster ca-pin` prints it"
    )]
    NoPin,
    /// A server address is invalid.
    #[error(transparent)]
    Url(#[from] UrlError),
    /// The hash of the fleet's root CA key (`--ca-hash`) is invalid.
    #[error("invalid CA hash: {0}")]
    Pin(#[from] muster_trust::PinError),
    /// The requested role is invalid.
    #[error("invalid role \"{0}\": use auto, worker or control-plane")]
    Role(String),
    /// A label is not of the form `key=value`.
    #[error("invalid label \"{0}\": use k=v,k=v")]
    Labels(String),
    /// The setting with this name has this value, which is not a boolean.
    #[error("invalid value \"{1}\" for {0}: use true or false")]
    NotBoolean(String, String),
    /// The token was passed as a command-line argument, which is insecure.
    #[error(
        "--token is not accepted, because every local user can read process arguments: use `echo TOKEN | \
         muster-agent run … --token-file -`, or MUSTER_AGENT_TOKEN"
    )]
    TokenArgument,
    /// The token could not be read.
    #[error("cannot read the token from {from}: {why}")]
    Token {
        /// The file path, or "standard input".
        from: String,
        /// The reason why the token could not be read.
        why: String,
    },
    /// The settings file is unreadable or invalid.
    #[error("{path}: {why}")]
    File {
        /// The path of the settings file.
        path: String,
        /// The error message, with the line number for a parse error.
        why: String,
    },
}

impl SettingsError {
    /// Returns the process exit code: 2 for a usage error, 3 for an invalid value.
    pub const fn exit_code(&self) -> u8 {
        match self {
            Self::NoServer | Self::NoPin | Self::TokenArgument => 2,
            Self::Url(_)
            | Self::Pin(_)
            | Self::Role(_)
            | Self::Labels(_)
            | Self::NotBoolean(..)
            | Self::Token { .. }
            | Self::File { .. } => 3,
        }
    }
}

impl SettingsSources {
    /// Reads all sources of settings for the current process.
    ///
    /// # Errors
    /// Returns [`SettingsError::File`] if the settings file exists but is unreadable or invalid.
    pub fn from_process() -> Result<Self, SettingsError> {
        let Environment { settings, credentials, .. } = Environment::from_process();
        Ok(Self {
            environment: settings,
            kernel: KernelArguments::read(Path::new("/proc")),
            credentials,
            firmware: firmware::credentials(Path::new("/sys/firmware/dmi/tables/DMI")),
            credential_stores: CREDENTIAL_STORES.map(PathBuf::from).into(),
            file: read_file(Path::new("/etc/muster/agent.toml"))?,
        })
    }

    /// Validates the settings from all sources other than command-line flags.
    ///
    /// # Errors
    /// Returns a [`SettingsError`] for the first missing or invalid setting.
    pub fn check(&self) -> Result<(), SettingsError> {
        let enrolment = EnrolmentArgs::default();
        self.token(&enrolment)
            .and(servers(&enrolment, self))
            .and(pin(&enrolment, self))
            .and(requested(&enrolment, self))?;
        no_etcd_tunnel(&enrolment, self)
            .and(no_privileged_settings(&enrolment, self))
            .and(no_self_update(&enrolment, self))
            .map(drop)
    }

    /// Returns a setting's value from the highest-priority source that defines it. In order of
    /// priority, the sources are:
    ///
    /// 1. `flag`, the value on the command line.
    /// 2. The `MUSTER_AGENT_*` variable whose lower-case suffix is `environment`.
    /// 3. The kernel parameter `muster.<short>`.
    /// 4. The systemd credential `muster.<short>`.
    /// 5. `file`, the value in the settings file.
    fn pick(&self, flag: Option<String>, environment: &str, short: &str, file: Option<&String>) -> Option<String> {
        flag.or_else(|| self.environment.get(environment).cloned())
            .or_else(|| self.kernel.muster(short).map(str::to_owned))
            .or_else(|| self.credential(short))
            .or_else(|| file.cloned())
            .map(|one| text::value(&one))
            .filter(|text| !text.is_empty())
    }

    fn credential(&self, short: &str) -> Option<String> {
        let of_systemd = |dir: &PathBuf| std::fs::read_to_string(dir.join(format!("muster.{short}"))).ok();
        self.credentials.as_ref().and_then(of_systemd).or_else(|| self.firmware.get(short).cloned())
    }

    /// Checks whether a server address is configured, or was saved by an earlier run of the agent.
    ///
    /// Also searches systemd's credential stores, because systemd 252 runs `ExecCondition=` before
    /// it loads a unit's credentials.
    pub(super) fn has_server(&self, state_dir: &Path) -> bool {
        let file = self.file.server.first();
        self.pick(None, "server", "server", file).is_some()
            || self.credential_stores.iter().any(|store| store.join("muster.server").exists())
            || state_dir.join(SAVED_SETTINGS_FILE).exists()
    }

    fn token(&self, enrolment: &EnrolmentArgs) -> Result<Option<Token>, SettingsError> {
        if enrolment.token.is_some() {
            return Err(SettingsError::TokenArgument);
        }
        if let Some(path) = &enrolment.token_file {
            return read_token(path).map(Some);
        }
        let inline_token = self.environment.get("token").and_then(|text| Token::new(text));
        let inline_token = inline_token.or_else(|| self.kernel.muster("token").and_then(Token::new));
        if let Some(token) = inline_token.or_else(|| self.credential("token").and_then(|text| Token::new(&text))) {
            return Ok(Some(token));
        }
        self.file.token_file.as_deref().map(read_token).transpose()
    }
}

fn read_file(path: &Path) -> Result<FileSettings, SettingsError> {
    let error = |why: String| SettingsError::File { path: path.display().to_string(), why };
    match std::fs::read(path) {
        Ok(bytes) => toml::from_str(&text::read(&bytes)).map_err(|why| error(why.to_string())),
        Err(missing) if missing.kind() == std::io::ErrorKind::NotFound => Ok(FileSettings::default()),
        Err(why) => Err(error(why.to_string())),
    }
}

fn read_token(path: &Path) -> Result<Token, SettingsError> {
    let from = if path == Path::new("-") { "standard input".to_owned() } else { path.display().to_string() };
    let mut bytes = zeroize::Zeroizing::new(Vec::new());
    let read = if path == Path::new("-") {
        std::io::stdin().lock().take(TOKEN_BYTES_MAX).read_to_end(&mut bytes)
    } else {
        std::fs::File::open(path).and_then(|file| file.take(TOKEN_BYTES_MAX).read_to_end(&mut bytes))
    };
    let error = |why: String| SettingsError::Token { from: from.clone(), why };
    read.map_err(|why| error(why.to_string()))?;
    Token::new(&zeroize::Zeroizing::new(text::decode(&bytes))).ok_or_else(|| error("it is empty".to_owned()))
}

/// Converts the flags of `install` into a settings file and an enrolment token. Returns `None` if
/// no flags were given.
///
/// # Errors
/// Returns a [`SettingsError`] if a flag is invalid, or if the server address or CA hash is
/// missing.
pub(super) fn install_settings(
    enrolment: &EnrolmentArgs,
) -> Result<Option<(FileSettings, Option<Token>)>, SettingsError> {
    let sources = SettingsSources::default();
    let token = sources.token(enrolment)?;
    let has_wishes = enrolment.role.is_some()
        || enrolment.node.is_some()
        || enrolment.labels.is_some()
        || enrolment.no_etcd_tunnel
        || enrolment.no_privileged_settings
        || enrolment.no_self_update;
    if enrolment.server.is_empty() && enrolment.ca_hash.is_none() && token.is_none() && !has_wishes {
        return Ok(None);
    }
    let file = FileSettings {
        server: servers(enrolment, &sources)?.iter().map(ToString::to_string).collect(),
        ca_hash: Some(pin(enrolment, &sources)?.to_string()),
        role: enrolment.role.clone(),
        node: enrolment.node.clone(),
        labels: enrolment.labels.clone(),
        tpm: None,
        no_etcd_tunnel: enrolment.no_etcd_tunnel.then_some(true),
        no_privileged_settings: enrolment.no_privileged_settings.then_some(true),
        no_self_update: enrolment.no_self_update.then_some(true),
        token_file: None,
    };
    requested(enrolment, &sources)?;
    Ok(Some((file, token)))
}

/// Resolves the settings for `run` and `plan`.
///
/// # Errors
/// Returns a [`SettingsError`] for the first missing or invalid setting.
pub(super) fn settings(args: &RunArgs, sources: &SettingsSources) -> Result<Settings, SettingsError> {
    match settings_from(args, sources) {
        // Fall back to the settings saved by an earlier run, for example after a reboot.
        Err(SettingsError::NoServer) if args.place.state_dir.join(SAVED_SETTINGS_FILE).exists() => {
            let mut file = read_file(&args.place.state_dir.join(SAVED_SETTINGS_FILE))?;
            // A restriction in the settings file applies even if that file names no server.
            file.no_etcd_tunnel = sources.file.no_etcd_tunnel.or(file.no_etcd_tunnel);
            file.no_privileged_settings = sources.file.no_privileged_settings.or(file.no_privileged_settings);
            file.no_self_update = sources.file.no_self_update.or(file.no_self_update);
            settings_from(args, &SettingsSources { file, ..sources.clone() })
        }
        settings => settings,
    }
}

fn settings_from(args: &RunArgs, sources: &SettingsSources) -> Result<Settings, SettingsError> {
    // Checked first, so that a secret on the command line is reported whatever else is wrong.
    let token = match sources.token(&args.enrolment) {
        // The token is only for enrolling. An enrolled machine starts without its token file.
        Err(SettingsError::Token { .. }) if args.place.state_dir.join("identity.json").exists() => None,
        token => token?,
    };
    let (servers, pin) = (servers(&args.enrolment, sources)?, pin(&args.enrolment, sources)?);
    let once = ONCE_TIMEOUT_SECS;
    let connect_timeout = args.connect_timeout.or(args.once.then_some(once)).map(Duration::from_secs);
    let facts = match &args.simulate_as {
        #[cfg(feature = "simulator")]
        Some(name) => FactSource::Given(Box::new(crate::facts::simulated(name))),
        _ => FactSource::Machine(Sources::new(&args.place.root, &args.place.dmi_dir)),
    };
    Ok(Settings {
        token,
        once: args.once,
        connect_timeout,
        facts,
        requested: requested(&args.enrolment, sources)?,
        device_key: device_key_locations(args, sources, identity::is_ephemeral),
        no_etcd_tunnel: no_etcd_tunnel(&args.enrolment, sources)?,
        no_privileged_settings: no_privileged_settings(&args.enrolment, sources)?,
        no_self_update: no_self_update(&args.enrolment, sources)?,
        is_trial: sources.environment.contains_key("trial"),
        ..Settings::new(servers, pin, args.place.state_dir.clone())
    })
}

/// Selects where to look for the device key, which identifies a machine across reboots.
///
/// Only diskless machines use their TPM by default. On a machine with a disk, a key in the TPM
/// would let anyone who can network-boot the machine impersonate it.
fn device_key_locations(
    args: &RunArgs,
    sources: &SettingsSources,
    is_ephemeral: fn(&Path) -> bool,
) -> DeviceKeyLocations {
    // The state directory may not exist yet.
    let is_diskless = args.place.state_dir.ancestors().find(|dir| dir.exists()).is_some_and(is_ephemeral);
    let own = |path: &str| {
        Some(args.place.root.join(path)).filter(|path| is_diskless && args.simulate_as.is_none() && path.exists())
    };
    let tpm = match sources.pick(args.tpm.clone(), "tpm", "tpm", sources.file.tpm.as_ref()) {
        Some(path) => (path != "none").then(|| path.into()),
        None => own("dev/tpmrm0"),
    };
    DeviceKeyLocations { tpm, variables: own("sys/firmware/efi/efivars") }
}

fn servers(enrolment: &EnrolmentArgs, sources: &SettingsSources) -> Result<Vec<ServerUrl>, SettingsError> {
    let flag = (!enrolment.server.is_empty()).then(|| enrolment.server.join(","));
    let file = (!sources.file.server.is_empty()).then(|| sources.file.server.join(","));
    let text = sources.pick(flag, "server", "server", file.as_ref()).ok_or(SettingsError::NoServer)?;
    let parts = text.split(',').map(str::trim).filter(|part| !part.is_empty());
    let servers: Vec<ServerUrl> = parts.map(str::parse).collect::<Result<_, _>>()?;
    if servers.is_empty() { Err(SettingsError::NoServer) } else { Ok(servers) }
}

fn pin(enrolment: &EnrolmentArgs, sources: &SettingsSources) -> Result<muster_trust::Pin, SettingsError> {
    let text = sources.pick(enrolment.ca_hash.clone(), "ca_hash", "ca", sources.file.ca_hash.as_ref());
    Ok(text.ok_or(SettingsError::NoPin)?.parse()?)
}

fn requested(enrolment: &EnrolmentArgs, sources: &SettingsSources) -> Result<RequestedAttributes, SettingsError> {
    let pick = |flag: &Option<String>, name: &str, file: &Option<String>| {
        sources.pick(flag.clone(), name, name, file.as_ref()).unwrap_or_default()
    };
    let role = match pick(&enrolment.role, "role", &sources.file.role) {
        role if role == "auto" => String::new(),
        role if ["", "worker", "control-plane"].contains(&role.as_str()) => role,
        role => return Err(SettingsError::Role(role)),
    };
    Ok(RequestedAttributes {
        role,
        node_name: pick(&enrolment.node, "node", &sources.file.node),
        labels: parse_labels(&pick(&enrolment.labels, "labels", &sources.file.labels))?,
    })
}

fn no_etcd_tunnel(enrolment: &EnrolmentArgs, sources: &SettingsSources) -> Result<bool, SettingsError> {
    switch("no_etcd_tunnel", [enrolment.no_etcd_tunnel.then_some(true), sources.file.no_etcd_tunnel], sources)
}

fn no_privileged_settings(enrolment: &EnrolmentArgs, sources: &SettingsSources) -> Result<bool, SettingsError> {
    let given = [enrolment.no_privileged_settings.then_some(true), sources.file.no_privileged_settings];
    switch("no_privileged_settings", given, sources)
}

fn no_self_update(enrolment: &EnrolmentArgs, sources: &SettingsSources) -> Result<bool, SettingsError> {
    switch("no_self_update", [enrolment.no_self_update.then_some(true), sources.file.no_self_update], sources)
}

/// Resolves the boolean setting `name`. `given` holds its values on the command line and in the file.
fn switch(name: &str, given: [Option<bool>; 2], sources: &SettingsSources) -> Result<bool, SettingsError> {
    let ([flag, file], dashed) = (given.map(|value| value.map(|it| it.to_string())), name.replace('_', "-"));
    match sources.pick(flag, name, &dashed, file.as_ref()).as_deref() {
        Some("true" | "1") => Ok(true),
        Some("false" | "0") | None => Ok(false),
        Some(other) => Err(SettingsError::NotBoolean(dashed, other.to_owned())),
    }
}

fn parse_labels(text: &str) -> Result<BTreeMap<String, String>, SettingsError> {
    let pairs = text.split(',').map(str::trim).filter(|pair| !pair.is_empty());
    pairs
        .map(|pair| match pair.split_once('=') {
            Some((key, value)) if !key.trim().is_empty() => Ok((key.trim().to_owned(), value.trim().to_owned())),
            _ => Err(SettingsError::Labels(pair.to_owned())),
        })
        .collect()
}

#[cfg(test)]
mod tests;
