//! The agent's effective settings, whether they come from flags or from a settings file.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

use muster_common::files;
use muster_model::agent_release::SelfUpdate;
use muster_trust::{Pin, TokenProof, find_token, statement::Purpose};
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use crate::device_key::DeviceKeyLocations;
use crate::facts::{self, Facts, Sources};
use crate::identity::{self, KeyError};
use crate::url::ServerUrl;

/// An enrolment token. `Debug` does not show it.
#[derive(Clone, PartialEq, Eq)]
pub struct Token(Zeroizing<String>);

impl Token {
    /// Extracts the token from `text`, which may be the entire output of `muster token create`.
    /// Returns `None` if the text is blank.
    pub fn new(text: &str) -> Option<Self> {
        let text = Zeroizing::new(muster_common::text::value(text));
        let found = find_token(&text);
        (!found.is_empty()).then(|| Self(Zeroizing::new(found.to_owned())))
    }

    /// Returns the secret token. Write it only to files that only root can read.
    pub(crate) fn expose(&self) -> &str {
        &self.0
    }

    /// Signs the encoded enrolment request (`statement`) with this token, to prove possession of
    /// the token without sending it.
    pub(crate) fn prove(&self, statement: &[u8]) -> TokenProof {
        TokenProof::new(&self.0, Purpose::Machine, statement)
    }

    /// Returns the token's public ID, or a fixed placeholder if the token is malformed.
    pub(crate) fn id(&self) -> &str {
        muster_trust::token_id(&self.0).unwrap_or(muster_model::claim::MALFORMED_TOKEN)
    }
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Token([redacted])")
    }
}

/// The node role, name and labels that this machine requests at enrolment. The server decides
/// whether to use them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RequestedAttributes {
    /// The requested role: `worker`, `control-plane`, or empty to let the server choose.
    pub role: String,
    /// The requested node name, or empty to let the server choose.
    pub node_name: String,
    /// The labels that the machine requests for itself, which label selectors can match.
    pub labels: BTreeMap<String, String>,
}

/// The contents of an `agent.toml` settings file. The agent reads this file from `/etc/muster`, and
/// saves its last used settings under the same name in its state directory.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FileSettings {
    /// The server addresses (`host[:port]`) at which the machine enrols.
    #[serde(default)]
    pub server: Vec<String>,
    /// The SHA-256 of the public key of the fleet's root CA, used to verify servers.
    pub ca_hash: Option<String>,
    /// The requested role.
    pub role: Option<String>,
    /// The requested node name.
    pub node: Option<String>,
    /// The labels that the machine requests for itself, as `k=v,…`. Label selectors can match them.
    pub labels: Option<String>,
    /// The path of a TPM device or socket, or `none`.
    pub tpm: Option<String>,
    /// Whether to prevent servers from connecting to this machine's etcd through the agent.
    pub no_etcd_tunnel: Option<bool>,
    /// Whether to refuse the host settings that amount to root access.
    pub no_privileged_settings: Option<bool>,
    /// Whether to refuse `muster fleet agent upgrade`.
    pub no_self_update: Option<bool>,
    /// The path of the file that contains the enrolment token.
    pub token_file: Option<PathBuf>,
}

/// The name of the file in the state directory that stores the last used settings.
pub const SAVED_SETTINGS_FILE: &str = "agent.toml";

/// The source of the facts that a machine reports about itself, such as its host name and serial
/// number.
#[derive(Debug, Clone)]
pub enum FactSource {
    /// Read the facts from the real machine.
    Machine(Sources),
    /// Use fixed facts, for simulating many machines in one process.
    Given(Box<Facts>),
}

/// The configuration of [`crate::run`].
#[derive(Debug, Clone)]
#[expect(clippy::struct_excessive_bools, reason = "independent settings")]
pub struct Settings {
    /// The server addresses at which the machine enrols. Must not be empty.
    pub servers: Vec<ServerUrl>,
    /// The SHA-256 of the public key of the fleet's root CA, which is the agent's only trust
    /// anchor.
    pub pin: Pin,
    /// The enrolment token. Without one, the machine needs manual approval.
    pub token: Option<Token>,
    /// The directory for the keys and the journal. It is created with mode 0700.
    pub state_dir: PathBuf,
    /// Whether to exit once the server has recorded that the node is Ready, instead of staying
    /// connected.
    pub once: bool,
    /// How long the agent tries to reach a server before it exits, or `None` to retry forever.
    pub connect_timeout: Option<Duration>,
    /// The source of the facts that the machine reports.
    pub facts: FactSource,
    /// The role, name and labels to request.
    pub requested: RequestedAttributes,
    /// How long a stopping agent waits for a running job before it cancels the job. If the job is
    /// running kubeadm or a package manager, the wait begins when that process exits.
    pub grace: Duration,
    /// Whether the agent locks its state directory. If `false`, the caller must ensure that no
    /// other agent uses the directory. Large simulations disable the lock to save file descriptors.
    pub exclusive: bool,
    /// The TPM and firmware locations in which to look for the device key, which identifies a
    /// diskless machine across reboots.
    pub device_key: DeviceKeyLocations,
    /// Whether to prevent servers from connecting to this machine's etcd through the agent. The
    /// agent still reports etcd's status.
    pub no_etcd_tunnel: bool,
    /// Whether to refuse the host settings that amount to root access.
    pub no_privileged_settings: bool,
    /// Whether to refuse `muster fleet agent upgrade`.
    pub no_self_update: bool,
    /// Whether the installed agent has started this one to test it. It then runs no job, and exits once it has connected.
    pub is_trial: bool,
    /// The running binary.
    pub build: Build,
}

/// The running binary, and what its build has fixed. No setting can change it.
#[derive(Debug, Clone)]
pub struct Build {
    /// The version, such as `0.1.0+1a2b3c4`.
    pub version: String,
    /// The minisign public keys that may sign an update, in Base64 and separated by spaces.
    pub release_keys: String,
    /// The binary's path when the process started. Empty if it is unknown.
    pub path: PathBuf,
}

impl Default for Build {
    fn default() -> Self {
        let path = std::env::current_exe().unwrap_or_default();
        Self { version: muster_common::program::version(), release_keys: String::new(), path }
    }
}

impl Build {
    /// Returns the path of a verified update during its trial. It is beside the binary, so that a rename installs it.
    pub(crate) fn trial_path(&self) -> PathBuf {
        self.path.with_file_name(".muster-agent.trial")
    }
}

impl Settings {
    /// Returns whether the agent may replace its binary.
    pub(crate) fn self_update(&self) -> SelfUpdate {
        let Build { release_keys, path, .. } = &self.build;
        let is_writable = |directory| rustix::fs::access(directory, rustix::fs::Access::WRITE_OK).is_ok();
        // The Filesystem Hierarchy Standard leaves only /usr/local to the administrator.
        if path.starts_with("/usr") && !path.starts_with("/usr/local") {
            SelfUpdate::Packaged
        } else if release_keys.trim().is_empty() {
            SelfUpdate::NoReleaseKey
        } else if self.no_self_update || self.once {
            SelfUpdate::OptedOut
        } else if path.parent().is_some_and(is_writable) {
            SelfUpdate::Enabled
        } else {
            SelfUpdate::ReadOnly
        }
    }

    /// Creates settings with the given server addresses, root CA key hash (`pin`) and state
    /// directory. All other settings have their defaults.
    pub fn new(servers: Vec<ServerUrl>, pin: Pin, state_dir: PathBuf) -> Self {
        Self {
            servers,
            pin,
            token: None,
            state_dir,
            once: false,
            connect_timeout: None,
            facts: FactSource::Machine(Sources::default()),
            requested: RequestedAttributes::default(),
            // Most jobs finish within this time.
            grace: Duration::from_secs(30),
            exclusive: true,
            device_key: DeviceKeyLocations::default(),
            no_etcd_tunnel: false,
            no_privileged_settings: false,
            no_self_update: false,
            is_trial: false,
            build: Build::default(),
        }
    }

    /// Saves these settings in the state directory, so that the agent can reuse them after a
    /// reboot. The enrolment token is not saved.
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub(crate) fn save(&self) -> Result<(), KeyError> {
        let RequestedAttributes { role, node_name, labels } = &self.requested;
        let some = |text: &str| (!text.is_empty()).then(|| text.to_owned());
        let labels: Vec<String> = labels.iter().map(|(key, value)| format!("{key}={value}")).collect();
        let file_settings = FileSettings {
            server: self.servers.iter().map(ToString::to_string).collect(),
            ca_hash: Some(self.pin.to_string()),
            role: some(role),
            node: some(node_name),
            labels: some(&labels.join(",")),
            tpm: self.device_key.tpm.as_ref().map(|path| path.display().to_string()),
            no_etcd_tunnel: self.no_etcd_tunnel.then_some(true),
            no_privileged_settings: self.no_privileged_settings.then_some(true),
            no_self_update: self.no_self_update.then_some(true),
            token_file: None,
        };
        let path = self.state_dir.join(SAVED_SETTINGS_FILE);
        let text = toml::to_string(&file_settings).unwrap_or_default();
        if std::fs::read_to_string(&path).is_ok_and(|before| before == text) {
            return Ok(());
        }
        files::replace(&path, 0o600, text.as_bytes()).map_err(|source| KeyError::Disk { path, source })
    }

    /// Returns `facts` with the machine's current CPUs, memory and disks.
    pub(crate) fn refresh(&self, facts: Facts) -> Facts {
        match &self.facts {
            FactSource::Machine(sources) => facts::with_resources(sources, facts),
            FactSource::Given(_) => facts,
        }
    }

    /// Returns this machine's description for the server, such as its host name and serial number.
    /// It includes the requested role, name and labels.
    pub(crate) fn facts(&self) -> Facts {
        let facts = match &self.facts {
            FactSource::Machine(sources) => facts::read(sources),
            FactSource::Given(facts) => (**facts).clone(),
        };
        Facts {
            wanted_role: self.requested.role.clone(),
            wanted_node_name: self.requested.node_name.clone(),
            labels: self.requested.labels.clone(),
            ephemeral_state: identity::is_ephemeral(&self.state_dir),
            self_update: self.self_update().to_string(),
            ..facts
        }
    }
}
