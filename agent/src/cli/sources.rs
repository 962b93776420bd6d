//! One setting from several sources: flags, then environment, kernel command line, systemd
//! credentials, file.

use std::collections::BTreeMap;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::time::Duration;

use muster_common::text;

use super::environment::Environment;
use super::{RunArgs, ToldArgs, firmware};
use crate::facts::{self, KernelArguments, Sources};
use crate::lasting_key::Places;
use crate::settings::{FactSource, FileSettings, REMEMBERED, Settings, Token, Wanted};
use crate::url::{ServerUrl, UrlError};

/// With `--once`: how long to look for a server, seconds.
const GIVE_UP_ONCE: u64 = 600;

/// Longest token read from a file or standard input, bytes.
const TOKEN_BYTES_MAX: u64 = 4096;

/// Where `LoadCredential=` without a path looks: the system's credentials, then the credential
/// stores.
const CREDENTIAL_STORES: [&str; 5] =
    ["/run/credentials/@system", "/etc/credstore", "/run/credstore", "/usr/local/lib/credstore", "/usr/lib/credstore"];

/// Everything outside the command line that a setting may come from.
#[derive(Debug, Clone, Default)]
pub struct Surroundings {
    /// `MUSTER_AGENT_*`, without the prefix, in lower case.
    pub environment: BTreeMap<String, String>,
    /// `muster.*`.
    pub kernel: KernelArguments,
    /// systemd's directory for this unit.
    pub credentials: Option<PathBuf>,
    /// Credentials in the firmware's table, by their short names.
    pub firmware: BTreeMap<String, String>,
    /// Where systemd takes a unit's credentials from.
    pub credential_stores: Vec<PathBuf>,
    /// The file.
    pub file: FileSettings,
}

/// Why the settings are invalid.
#[derive(Debug, thiserror::Error)]
pub enum SettingsError {
    /// No source names a server.
    #[error(
        "no server is known: give --server https://boot.example:9443, MUSTER_AGENT_SERVER or muster.server= on the kernel command line"
    )]
    NoServer,
    /// No source gives the CA pin.
    #[error(
        "no pin is known: give --ca-hash sha256:…, MUSTER_AGENT_CA_HASH or muster.ca= on the kernel command line; `muster pin` prints it"
    )]
    NoPin,
    /// An address.
    #[error(transparent)]
    Url(#[from] UrlError),
    /// The pin.
    #[error("the CA hash cannot be used: {0}")]
    Pin(#[from] muster_trust::PinError),
    /// The role.
    #[error("\"{0}\" is no role: write auto, worker or control-plane")]
    Role(String),
    /// The labels.
    #[error("\"{0}\" is no label: write k=v,k=v")]
    Labels(String),
    /// The value of no-etcd-tunnel.
    #[error("invalid value \"{0}\" for no-etcd-tunnel: use true or false")]
    NoEtcdTunnel(String),
    /// A token as an argument.
    #[error(
        "a token is not taken as an argument, because everybody on the machine can read arguments: `echo TOKEN | muster-agent run … \
         --token-file -`, or MUSTER_AGENT_TOKEN"
    )]
    TokenArgument,
    /// A token that cannot be read.
    #[error("cannot read the token from {from}: {why}")]
    Token {
        /// File or standard input.
        from: String,
        /// The cause, as a sentence.
        why: String,
    },
    /// The settings file.
    #[error("{path}: {why}")]
    File {
        /// Its path, as it was given.
        path: String,
        /// The error, with its line where the text can't be parsed.
        why: String,
    },
}

impl SettingsError {
    /// 2 for wrong usage, 3 for an invalid value.
    pub const fn exit_code(&self) -> u8 {
        match self {
            Self::NoServer | Self::NoPin | Self::TokenArgument => 2,
            Self::Url(_)
            | Self::Pin(_)
            | Self::Role(_)
            | Self::Labels(_)
            | Self::NoEtcdTunnel(_)
            | Self::Token { .. }
            | Self::File { .. } => 3,
        }
    }
}

impl Surroundings {
    /// Reads the sources of this process.
    ///
    /// # Errors
    /// If the settings file exists and is invalid.
    pub fn of_process() -> Result<Self, SettingsError> {
        let Environment { settings, credentials, .. } = Environment::of_process();
        Ok(Self {
            environment: settings,
            kernel: KernelArguments::read(Path::new("/proc")),
            credentials,
            firmware: firmware::credentials(Path::new("/sys/firmware/dmi/tables/DMI")),
            credential_stores: CREDENTIAL_STORES.map(PathBuf::from).into(),
            file: read_file(Path::new("/etc/muster/agent.toml"))?,
        })
    }

    /// Checks every setting that `run` without arguments would read from these sources.
    ///
    /// # Errors
    /// [`SettingsError`].
    pub fn check(&self) -> Result<(), SettingsError> {
        let told = ToldArgs::default();
        self.token(&told).and(servers(&told, self)).and(pin(&told, self)).and(wanted(&told, self))?;
        no_etcd_tunnel(&told, self).map(drop)
    }

    /// The first source that has it. Names differ: `ca_hash` in the environment and the file, `ca`
    /// on the kernel command line, `muster.ca` as a credential.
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

    /// Whether any source names a server, or did so at an earlier start. This runs in
    /// `ExecCondition=`, where systemd 252 provides no credentials yet. So it is enough that a
    /// credential store has one.
    pub(super) fn name_a_server(&self, state_dir: &Path) -> bool {
        let file = self.file.server.first();
        self.pick(None, "server", "server", file).is_some()
            || self.credential_stores.iter().any(|store| store.join("muster.server").exists())
            || state_dir.join(REMEMBERED).exists()
    }

    fn token(&self, told: &ToldArgs) -> Result<Option<Token>, SettingsError> {
        if told.token.is_some() {
            return Err(SettingsError::TokenArgument);
        }
        if let Some(path) = &told.token_file {
            return read_token(path).map(Some);
        }
        let near = self.environment.get("token").and_then(|text| Token::new(text));
        let near = near.or_else(|| self.kernel.muster("token").and_then(Token::new));
        if let Some(token) = near.or_else(|| self.credential("token").and_then(|text| Token::new(&text))) {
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

/// The arguments of `install` as a settings file and a token. `None` if there were none: the
/// settings then come from the kernel command line or the firmware.
///
/// # Errors
/// [`SettingsError`].
pub(super) fn told_settings(told: &ToldArgs) -> Result<Option<(FileSettings, Option<Token>)>, SettingsError> {
    let around = Surroundings::default();
    let token = around.token(told)?;
    let has_wishes = told.role.is_some() || told.node.is_some() || told.labels.is_some() || told.no_etcd_tunnel;
    if told.server.is_empty() && told.ca_hash.is_none() && token.is_none() && !has_wishes {
        return Ok(None);
    }
    let file = FileSettings {
        server: servers(told, &around)?.iter().map(ToString::to_string).collect(),
        ca_hash: Some(pin(told, &around)?.to_string()),
        role: told.role.clone(),
        node: told.node.clone(),
        labels: told.labels.clone(),
        tpm: None,
        no_etcd_tunnel: told.no_etcd_tunnel.then_some(true),
        token_file: None,
    };
    wanted(told, &around)?;
    Ok(Some((file, token)))
}

/// The settings of `run` and `plan`.
///
/// # Errors
/// [`SettingsError`].
pub(super) fn settings(args: &RunArgs, around: &Surroundings) -> Result<Settings, SettingsError> {
    match settings_from(args, around) {
        // For example after a reboot: no source names a server, but the agent remembers one.
        Err(SettingsError::NoServer) if args.place.state_dir.join(REMEMBERED).exists() => {
            let mut file = read_file(&args.place.state_dir.join(REMEMBERED))?;
            // A restriction in the settings file applies even if that file names no server.
            file.no_etcd_tunnel = around.file.no_etcd_tunnel.or(file.no_etcd_tunnel);
            settings_from(args, &Surroundings { file, ..around.clone() })
        }
        settings => settings,
    }
}

fn settings_from(args: &RunArgs, around: &Surroundings) -> Result<Settings, SettingsError> {
    // Checked first, so that a secret on the command line is reported whatever else is wrong.
    let token = match around.token(&args.told) {
        // The token is only for enrolling. An enrolled machine starts without its token file.
        Err(SettingsError::Token { .. }) if args.place.state_dir.join("identity.json").exists() => None,
        token => token?,
    };
    let (servers, pin) = (servers(&args.told, around)?, pin(&args.told, around)?);
    let once = GIVE_UP_ONCE;
    let give_up_after = args.give_up_after.or(args.once.then_some(once)).map(Duration::from_secs);
    let facts = match &args.rehearse_as {
        Some(name) => FactSource::Given(Box::new(facts::invented(name))),
        None => FactSource::Machine(Sources::of(&args.place.root, &args.place.dmi_dir)),
    };
    Ok(Settings {
        token,
        once: args.once,
        give_up_after,
        facts,
        wanted: wanted(&args.told, around)?,
        lasting_key: lasting_key(args, around, crate::identity::is_ephemeral),
        no_etcd_tunnel: no_etcd_tunnel(&args.told, around)?,
        ..Settings::new(servers, pin, args.place.state_dir.clone())
    })
}

/// A machine with a disk keeps its keys there. It uses a TPM only if it is told to: otherwise
/// whoever can boot it from the network would be let in as its node.
fn lasting_key(args: &RunArgs, around: &Surroundings, is_ephemeral: fn(&Path) -> bool) -> Places {
    // The state directory may not be there yet.
    let is_diskless = args.place.state_dir.ancestors().find(|dir| dir.exists()).is_some_and(is_ephemeral);
    let own = |path: &str| {
        Some(args.place.root.join(path)).filter(|path| is_diskless && args.rehearse_as.is_none() && path.exists())
    };
    let tpm = match around.pick(args.tpm.clone(), "tpm", "tpm", around.file.tpm.as_ref()) {
        Some(path) => (path != "none").then(|| path.into()),
        None => own("dev/tpmrm0"),
    };
    Places { tpm, variables: own("sys/firmware/efi/efivars") }
}

fn servers(told: &ToldArgs, around: &Surroundings) -> Result<Vec<ServerUrl>, SettingsError> {
    let flag = (!told.server.is_empty()).then(|| told.server.join(","));
    let file = (!around.file.server.is_empty()).then(|| around.file.server.join(","));
    let text = around.pick(flag, "server", "server", file.as_ref()).ok_or(SettingsError::NoServer)?;
    let parts = text.split(',').map(str::trim).filter(|part| !part.is_empty());
    let servers: Vec<ServerUrl> = parts.map(str::parse).collect::<Result<_, _>>()?;
    if servers.is_empty() { Err(SettingsError::NoServer) } else { Ok(servers) }
}

fn pin(told: &ToldArgs, around: &Surroundings) -> Result<muster_trust::Pin, SettingsError> {
    let text = around.pick(told.ca_hash.clone(), "ca_hash", "ca", around.file.ca_hash.as_ref());
    Ok(text.ok_or(SettingsError::NoPin)?.parse()?)
}

fn wanted(told: &ToldArgs, around: &Surroundings) -> Result<Wanted, SettingsError> {
    let pick = |flag: &Option<String>, name: &str, file: &Option<String>| {
        around.pick(flag.clone(), name, name, file.as_ref()).unwrap_or_default()
    };
    let role = match pick(&told.role, "role", &around.file.role) {
        role if role == "auto" => String::new(),
        role if ["", "worker", "control-plane"].contains(&role.as_str()) => role,
        role => return Err(SettingsError::Role(role)),
    };
    Ok(Wanted {
        role,
        node_name: pick(&told.node, "node", &around.file.node),
        labels: parse_labels(&pick(&told.labels, "labels", &around.file.labels))?,
    })
}

fn no_etcd_tunnel(told: &ToldArgs, around: &Surroundings) -> Result<bool, SettingsError> {
    let (flag, file) =
        (told.no_etcd_tunnel.then(|| "true".into()), around.file.no_etcd_tunnel.map(|it| it.to_string()));
    match around.pick(flag, "no_etcd_tunnel", "no-etcd-tunnel", file.as_ref()).as_deref() {
        Some("true" | "1") => Ok(true),
        Some("false" | "0") | None => Ok(false),
        Some(other) => Err(SettingsError::NoEtcdTunnel(other.to_owned())),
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
