//! A fleet that goes on under a new id, from a state that was backed up. Pure: keys, certificates
//! and sealing come from the caller.
//!
//! A backup shows the past. What happened after it (a token was used, a node was locked, an
//! operator left) is missing. So nothing in it that grants access is trusted; only what denies
//! access is kept.

use std::collections::BTreeMap;

use crate::{
    Bytes, Digest, FleetId, PauseReason, Phase, Reason, State,
    audit::Action,
    record::{Fleet, Identity, Node, SealedSecret, Standing, TokenStanding},
    secrets::SecretName,
};

/// What the new fleet has of its own.
#[derive(Clone, Debug)]
pub struct NewFleet {
    /// Its id.
    pub fleet: FleetId,
    /// DER of its intermediates by role, signed by the root of the old fleet, which stays.
    pub intermediates: BTreeMap<String, Bytes>,
    /// Their private keys and the root's, sealed.
    pub keys: BTreeMap<String, SealedSecret>,
    /// The epoch of its data key, which no key of the old fleet has.
    pub epoch: u32,
    /// That key, wrapped for each voter.
    pub wrapped: BTreeMap<u64, Bytes>,
    /// Now, milliseconds since the Unix epoch.
    pub now_ms: u64,
}

/// Why a state can't go on as another fleet.
#[derive(Debug, thiserror::Error)]
pub enum RestoreError<E> {
    /// There is no fleet in it.
    #[error("it holds no fleet")]
    NotFounded,
    /// The epoch was used before: a key of the old fleet could pass for the new one.
    #[error("epoch {0} belongs to the fleet that was backed up")]
    EpochTaken(u32),
    /// A secret could not be sealed anew.
    #[error("{0}: {1}")]
    Reseal(SecretName, E),
}

impl State {
    /// This state as the state of another fleet. `reseal` opens a secret as one of the old fleet
    /// and seals it as one of the new.
    ///
    /// Spent, expired and revoked tokens, denials and locks stay. Live tokens are void. Servers,
    /// and machines that waited, are forgotten. Every other machine keeps its record and loses its
    /// keys: it has to prove anew who it is, and an operator has to approve it.
    ///
    /// # Errors
    /// [`RestoreError`].
    pub fn restore_as_new<E>(
        mut self,
        new: NewFleet,
        mut reseal: impl FnMut(&SecretName, &SealedSecret) -> Result<SealedSecret, E>,
    ) -> Result<Self, RestoreError<E>> {
        let Some(old) = self.fleet.take() else { return Err(RestoreError::NotFounded) };
        let NewFleet { fleet: id, intermediates, keys, epoch, wrapped, now_ms } = new;
        if old.epochs.last_key_value().is_some_and(|(last, _)| *last >= epoch) {
            return Err(RestoreError::EpochTaken(epoch));
        }
        // Without the fleet's own: those come with the new fleet.
        let resealed: Result<Vec<_>, _> = self
            .secrets()
            .map(|(name, secret)| match reseal(&name, secret) {
                Ok(secret) => Ok((name, secret)),
                Err(error) => Err(RestoreError::Reseal(name, error)),
            })
            .collect();
        for (name, secret) in resealed? {
            if let Some(place) = self.secret_mut(&name) {
                *place = secret;
            }
        }
        let alive_ms = self.now_ms;
        // A restore counts as an operator's confirmation that the clock is right, however old the
        // backup is.
        self.now_ms = self.now_ms.max(now_ms);
        self.clock_lead_ms = 0;
        for cluster in self.clusters.values_mut() {
            cluster.maintenance.safety_pauses.remove(&PauseReason::ClockWentBack);
        }
        let message = format!("fleet {} goes on as {id} from a backup; its nodes must prove anew who they are", old.id);
        let epochs = BTreeMap::from([(epoch, wrapped)]);
        let founded_ms = self.now_ms;
        self.fleet = Some(Fleet { id, founded_ms, root: old.root, intermediates, keys, epochs, epoch, former: None });
        self.void_tokens(alive_ms);
        self.part_with_servers();
        self.part_with_nodes();
        // The etcd views and pending removals came from the old fleet's leader.
        self.clusters.values_mut().for_each(|cluster| cluster.etcd = None);
        self.pause_outdated(PauseReason::Restored);
        // Whoever restores says which snapshots of etcd the new server has.
        let snapshots = self.clusters.values_mut().flat_map(|cluster| &mut cluster.snapshots.kept);
        snapshots.for_each(|snapshot| snapshot.servers.clear());
        // The new fleet's first server registers itself. Server numbers continue where they were.
        self.servers.clear();
        // Their certificates name the old fleet. The first server adds its own host's operator, who
        // adds the others.
        self.operators.clear();
        // Answers to callers of the old fleet.
        self.replies.clear();
        self.reindex();
        self.add_audit_record(Action::new("muster restore", "RestoreFleet", message.clone()));
        self.event(true, Reason::FleetRestored, message, None, None);
        self.show_all();
        self.changes.clear();
        Ok(self)
    }

    /// Revokes the tokens that were live when the backup was made, even if they have expired since:
    /// an expired token could be renewed.
    fn void_tokens(&mut self, alive_ms: u64) {
        let now_ms = self.now_ms;
        let live = self.enrolment_tokens.values_mut().filter(|token| token.standing(alive_ms) == TokenStanding::Live);
        live.for_each(|token| token.revoked_ms = Some(now_ms));
        self.server_tokens.values_mut().for_each(|token| token.expires_ms = token.expires_ms.min(now_ms));
    }

    /// The old fleet's servers are no members of the new one, and none may ask to be one with what
    /// it has. The founder registers itself; numbers go on where they were.
    fn part_with_servers(&mut self) {
        self.servers.clear();
        self.server_tokens.clear();
        // The comparisons refer to the old fleet's log.
        self.comparisons.clear();
    }

    fn part_with_nodes(&mut self) {
        // A machine that waited comes again by itself. One that was denied or locked is not to be
        // forgotten.
        self.nodes.retain(|_, node| node.locked.is_some() || !matches!(node.standing, Standing::Pending { .. }));
        for node in self.nodes.values_mut().filter(|node| node.placement().is_some()) {
            node.identity = unproven(&node.identity);
            (node.attached, node.probed_ms) = (None, None);
            node.withdraw_jobs(|_| true, "the fleet was restored from a backup", self.now_ms);
        }
        // Their keys were the old fleet's.
        self.removed_nodes.values_mut().for_each(|removed| removed.record = None);
        self.rollback = None;
        // Nodes may have joined after the backup.
        self.clusters.values_mut().for_each(|cluster| cluster.past_names.incomplete = true);
    }

    fn show_all(&mut self) {
        let ids: Vec<_> = self.nodes.keys().cloned().collect();
        ids.iter().for_each(|id| self.touch(id));
    }
}

/// The identity without valid keys. It only remembers which keys it had, so that an operator can be
/// told whether the machine still has one of them.
pub(crate) fn unproven(identity: &Identity) -> Identity {
    let next = identity.next.as_ref().map(|next| next.key);
    Identity {
        generation: 0,
        key: Digest([0; 32]),
        csr: Bytes::default(),
        sealing_key: Bytes::default(),
        certificate: None,
        next: None,
        previous: identity.previous.iter().copied().chain([identity.key]).chain(next).collect(),
        lasting_key: None,
    }
}

impl Node {
    /// It holds a key that this fleet has bound to it. Not so after a restore, until its machine
    /// has enrolled anew and an operator has approved it.
    pub fn is_proven(&self) -> bool {
        self.identity.generation > 0
    }

    /// The phase and message of a node that has no proven key.
    pub(crate) fn while_unproven(&self) -> (Phase, String) {
        let text = "its record comes from a backup, and its machine has to prove anew who it is: its agent does so by \
                    itself, then approve the new entry with --replace";
        (Phase::PendingApproval, text.into())
    }
}
