//! Work that touches two components, one operation per file. Most take the [`Server`].

use std::sync::Arc;

use muster_secrets::pki::CurrentAnchors;
use muster_state::FleetId;
use muster_trust::{IdentityCell, Pin};
use rustls_pki_types::CertificateDer;
use tokio_util::sync::CancellationToken;

use crate::{
    history::History,
    ledger::{Ledger, MembershipError, ProposeError},
    peers::Client,
    releases::Releases,
    sessions::Sessions,
    sign_in::SignIn,
};
use keyring::{Keyring, Keys};
use urls::{UrlSettings, Urls};

pub mod admit_server;
pub mod apply_cluster;
pub mod audit_log;
pub mod audit_rate;
pub mod certificates_object;
pub mod certify_operator;
pub mod cluster_certificate;
pub mod cluster_pki;
pub mod cluster_spec;
pub mod cluster_version;
pub mod create_cluster;
pub mod discovery_file;
pub mod enrol_machine;
pub mod found_fleet;
#[cfg(test)]
pub(crate) mod founded;
pub mod group;
pub mod hand_data_keys;
pub mod import_cluster;
pub mod instruction;
pub mod join_command;
pub mod judge_preflight;
pub mod keyring;
pub mod kubelet_certificate;
pub mod kubelet_request;
pub mod lasting_key;
pub mod link_identity;
pub mod log_position;
pub mod manifests;
pub mod mint_token;
pub mod own_access;
pub mod payload;
pub mod proof;
pub mod remove_server;
pub mod renew_authorities;
mod requirements;
pub mod reseal_secrets;
pub mod restore_fleet;
pub mod rotate_authorities;
pub mod sealed_secret;
pub mod set_credentials;
pub mod signing;
pub mod snapshots;
pub mod start_epoch;
pub mod take_backup;
pub mod token_object;
pub mod transfer_leader;
pub mod upgrade_plan;
pub mod urls;

/// What a server holds once its seal key was found: the ledger, and if it is a voter the data keys
/// and the fleet's CAs.
#[derive(Clone)]
pub struct Server {
    /// The fleet.
    pub fleet: FleetId,
    /// This server's number.
    pub id: u64,
    /// SPIFFE id of this server, named in audit records.
    pub spiffe: String,
    /// This server's certificate and key, for TLS and for signing.
    pub identity: Arc<IdentityCell>,
    /// The replicated state, and the way to change it.
    pub ledger: Ledger,
    /// Older events and audit records, which the state no longer holds.
    pub history: History,
    /// The rate limit on audit records for operators who are not administrators.
    pub audit_rate: audit_rate::AuditRate,
    /// The public half of the fleet's authorities.
    pub anchors: CurrentAnchors,
    /// The fleet's keys; only a voter has them.
    pub keyring: Keyring,
    /// This server's generation: how often it has started on its data directory.
    pub start: u64,
    /// Agents attached here.
    pub sessions: Sessions,
    /// Calls the other servers.
    pub peers: Client,
    /// Where others reach this fleet, as far as the settings say.
    pub places: Arc<UrlSettings>,
    /// What machines fetch that boot over the network.
    pub releases: Releases,
    /// The snapshots of etcd on this server's disk.
    pub snapshots: snapshots::Store,
    /// How operators sign in to its pages, if it serves them.
    pub sign_in: Option<Arc<SignIn>>,
    /// Cancelled when this server stops. Handlers of streams end them then.
    pub stopping: CancellationToken,
}

impl Server {
    /// Where others reach this fleet now.
    pub fn urls(&self) -> Urls {
        self.ledger.read(|state| self.places.urls(state, self.id))
    }

    /// Where machines that boot over the network find their files, `http://HOST:PORT` of each
    /// voter.
    pub fn boot_urls(&self) -> Vec<String> {
        self.ledger.read(|state| self.places.boot_urls(state, self.id))
    }

    /// Updates the trust anchors from the state, once the state knows this server. A new
    /// server reads the log from its start, and must not trust CAs that were replaced since.
    pub fn follow_authorities(&self) {
        self.anchors.update(|| {
            let (fleet, is_recorded) =
                self.ledger.read(|state| (state.fleet.clone(), state.servers.contains_key(&self.id)));
            // A founder has a data key before it has a record.
            let fleet =
                fleet.filter(|fleet| is_recorded || fleet.epochs.values().any(|keys| keys.contains_key(&self.id)))?;
            let anchors = keyring::anchors(&fleet);
            anchors
                .inspect_err(|err| tracing::error!(err = %format!("{err:#}"), "the fleet's authorities can't be used"))
                .ok()
        });
    }

    /// Pin of the root that the state names; empty before it names one.
    pub fn root_pin(&self) -> String {
        let anchors = self.anchors.get();
        let pin = self.ledger.read(|state| {
            let root = CertificateDer::from(state.fleet.as_ref()?.root.0.as_slice());
            // The anchors follow the state a moment later. Until then the root must be parsed.
            if root == *anchors.root() { Some(anchors.pin()) } else { Pin::of_certificate(&root).ok() }
        });
        pin.map(|pin| pin.to_string()).unwrap_or_default()
    }

    /// Checks that this server may serve agents: it votes, and has the fleet's keys and a voter's
    /// certificate.
    ///
    /// # Errors
    /// [`NotAVoter`] on a learner, also during its promotion.
    pub fn require_voter(&self) -> Result<(), NotAVoter> {
        self.keys()?;
        if self.identity.peer().votes && self.ledger.votes() { Ok(()) } else { Err(NotAVoter) }
    }

    /// The fleet's keys.
    ///
    /// # Errors
    /// [`NotAVoter`] on a server that has none.
    pub fn keys(&self) -> Result<Arc<Keys>, NotAVoter> {
        self.keyring.keys().ok_or(NotAVoter)
    }
}

/// The request needs a voter, and this server is not one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("this server is not a voter; call a voter: `muster server list` names them")]
pub struct NotAVoter;

/// The operation needs the leader, which could not be reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("only the leader knows this, and {}", leader.map_or_else(|| "there is none now".to_owned(), |id| format!("server {id} was not reached")))]
pub struct NotHere {
    /// Who leads, as far as this server knows.
    pub leader: Option<u64>,
}

/// Why an operation was not done.
#[derive(Debug, thiserror::Error)]
pub enum OperationError {
    /// The ledger did not take the command.
    #[error(transparent)]
    Propose(#[from] ProposeError),
    /// The caller's input is wrong.
    #[error("{field}: {problem}")]
    Invalid {
        /// Path of the field.
        field: String,
        /// What is wrong and what would be right.
        problem: String,
    },
    /// What was named does not exist, or names several.
    #[error("{0}")]
    NotFound(String),
    /// It can't be done in the present state; the sentence says what is missing.
    #[error("{0}")]
    NotNow(String),
    /// It needs keys that this server does not have; another server does it.
    #[error(transparent)]
    NotAVoter(#[from] NotAVoter),
    /// Only the leader can do it.
    #[error(transparent)]
    NotHere(#[from] NotHere),
    /// The group of servers did not change.
    #[error(transparent)]
    Group(#[from] MembershipError),
    /// It was begun and did not end in time.
    #[error("{0}")]
    Timeout(String),
    /// An internal error.
    #[error("internal error")]
    Internal(#[from] anyhow::Error),
}

impl OperationError {
    /// A field is wrong.
    pub fn invalid(field: impl Into<String>, problem: impl ToString) -> Self {
        Self::Invalid { field: field.into(), problem: problem.to_string() }
    }
}
