//! The agent's settings, from whichever source.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

use muster_trust::{Pin, TokenProof, find_token, statement::Purpose};
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use crate::facts::{Facts, Sources};
use crate::identity::KeyError;
use crate::lasting_key::Places;
use crate::url::ServerUrl;
use muster_common::files;

/// An enrolment token. `Debug` does not show it.
#[derive(Clone, PartialEq, Eq)]
pub struct Token(Zeroizing<String>);

impl Token {
    /// The token in `text`, which may be all that `muster token create` printed; `None` if nothing
    /// is there.
    pub fn new(text: &str) -> Option<Self> {
        let text = Zeroizing::new(muster_common::text::value(text));
        let found = find_token(&text);
        (!found.is_empty()).then(|| Self(Zeroizing::new(found.to_owned())))
    }

    /// For a file that only root can read.
    pub(crate) fn expose(&self) -> &str {
        &self.0
    }

    /// Proves to a fleet that this machine holds it. The token itself is shown to nobody.
    pub(crate) fn prove(&self, statement: &[u8]) -> TokenProof {
        TokenProof::new(&self.0, Purpose::Machine, statement)
    }

    /// Its public id, or a marker that the token is malformed.
    pub(crate) fn id(&self) -> &str {
        muster_trust::token_id(&self.0).unwrap_or(muster_cluster::claim::MALFORMED_TOKEN)
    }
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Token([redacted])")
    }
}

/// The role, name and labels that the machine asks for. They are only claims.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Wanted {
    /// `worker`, `control-plane`, or empty for whatever the fleet decides.
    pub role: String,
    /// Empty for whatever the fleet decides.
    pub node_name: String,
    /// For selectors.
    pub labels: BTreeMap<String, String>,
}

/// A settings file: `/etc/muster/agent.toml`, or the file of that name in the state directory,
/// where the agent stores its last settings.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FileSettings {
    /// Addresses.
    #[serde(default)]
    pub server: Vec<String>,
    /// The pin.
    pub ca_hash: Option<String>,
    /// What to ask for.
    pub role: Option<String>,
    /// What to ask for.
    pub node: Option<String>,
    /// For selectors: `k=v,…`.
    pub labels: Option<String>,
    /// The TPM: a device, a socket, or `none`.
    pub tpm: Option<String>,
    /// Whether to refuse tunnels to etcd.
    pub no_etcd_tunnel: Option<bool>,
    /// File with the enrolment token.
    pub token_file: Option<PathBuf>,
}

/// The file in the state directory.
pub const REMEMBERED: &str = "agent.toml";

/// Where facts come from.
#[derive(Debug, Clone)]
pub enum FactSource {
    /// This machine.
    Machine(Sources),
    /// Given, for rehearsals of many machines in one process.
    Given(Box<Facts>),
}

/// Everything that [`crate::run`] needs to know.
#[derive(Debug, Clone)]
pub struct Settings {
    /// Enrolment listeners, at least one.
    pub servers: Vec<ServerUrl>,
    /// The pin of the fleet root, the only trust anchor.
    pub pin: Pin,
    /// The token that admits the machine. Without one, an operator must approve it.
    pub token: Option<Token>,
    /// For keys and journal; made with mode 0700.
    pub state_dir: PathBuf,
    /// End when the server has recorded that the node is Ready, instead of staying attached.
    pub once: bool,
    /// End after this time without any server; `None`: never.
    pub give_up_after: Option<Duration>,
    /// What the machine claims to be.
    pub facts: FactSource,
    /// What it asks for.
    pub wanted: Wanted,
    /// How long a running job may continue after a stop is requested, or after its last kubeadm or
    /// package manager call has exited.
    pub grace: Duration,
    /// Lock the state directory against other agents, which costs a file descriptor. Without it the
    /// caller must ensure that, as a rehearsal of ten thousand machines in one process does.
    pub exclusive: bool,
    /// Where the key may be that outlives the power.
    pub lasting_key: Places,
    /// Refuse tunnels to etcd. The agent still reports etcd's status.
    pub no_etcd_tunnel: bool,
}

impl Settings {
    /// Settings with servers, pin and state directory, and defaults for everything else.
    pub fn new(servers: Vec<ServerUrl>, pin: Pin, state_dir: PathBuf) -> Self {
        Self {
            servers,
            pin,
            token: None,
            state_dir,
            once: false,
            give_up_after: None,
            facts: FactSource::Machine(Sources::default()),
            wanted: Wanted::default(),
            // Most calls end within it; systemd gives 90 s.
            grace: Duration::from_secs(30),
            exclusive: true,
            lasting_key: Places::default(),
            no_etcd_tunnel: false,
        }
    }

    /// Stores the settings in the state directory, so that after a
    /// reboot the service continues with what somebody typed. The token is not stored: it is
    /// secret, and used up by then.
    ///
    /// # Errors
    /// If the disk refuses.
    pub(crate) fn remember(&self) -> Result<(), KeyError> {
        let Wanted { role, node_name, labels } = &self.wanted;
        let some = |text: &str| (!text.is_empty()).then(|| text.to_owned());
        let labels: Vec<String> = labels.iter().map(|(key, value)| format!("{key}={value}")).collect();
        let told = FileSettings {
            server: self.servers.iter().map(ToString::to_string).collect(),
            ca_hash: Some(self.pin.to_string()),
            role: some(role),
            node: some(node_name),
            labels: some(&labels.join(",")),
            tpm: self.lasting_key.tpm.as_ref().map(|path| path.display().to_string()),
            no_etcd_tunnel: self.no_etcd_tunnel.then_some(true),
            token_file: None,
        };
        let path = self.state_dir.join(REMEMBERED);
        let text = toml::to_string(&told).unwrap_or_default();
        if std::fs::read_to_string(&path).is_ok_and(|before| before == text) {
            return Ok(());
        }
        files::replace(&path, 0o600, text.as_bytes()).map_err(|source| KeyError::Disk { path, source })
    }

    /// The facts to send.
    pub(crate) fn facts(&self) -> Facts {
        let facts = match &self.facts {
            FactSource::Machine(sources) => crate::facts::read(sources),
            FactSource::Given(facts) => (**facts).clone(),
        };
        Facts {
            wanted_role: self.wanted.role.clone(),
            wanted_node_name: self.wanted.node_name.clone(),
            labels: self.wanted.labels.clone(),
            ephemeral_state: crate::identity::is_ephemeral(&self.state_dir),
            ..facts
        }
    }
}
