//! Converts a backup into the state of a new fleet.

use std::collections::BTreeMap;

use crate::{
    Bytes, Digest, PauseReason, Reason, State,
    audit::commands::Action,
    fleet::{
        restore::{NewFleet, RestoreError},
        secrets::SecretName,
    },
    message::msg,
    record::{ApprovalStatus, Fleet, Identity, SealedSecret, TokenStatus},
};

impl State {
    /// Converts this state into the state of a new fleet. `reseal` must decrypt a secret of the old
    /// fleet and seal it for the new one.
    ///
    /// Spent, expired and revoked tokens, denials and locks are kept. Live tokens are revoked.
    /// Servers and pending machines are dropped. Every other node keeps its record but loses its
    /// keys, so its machine must enrol again and be approved by a user.
    ///
    /// # Errors
    /// Returns a [`RestoreError`] if the state has no fleet, the new data key version was already
    /// used, or `reseal` fails.
    pub fn restore_as_new<E>(
        mut self,
        new: NewFleet,
        mut reseal: impl FnMut(&SecretName, &SealedSecret) -> Result<SealedSecret, E>,
    ) -> Result<Self, RestoreError<E>> {
        let Some(old) = self.fleet.take() else { return Err(RestoreError::NotInitialised) };
        let NewFleet { fleet: id, intermediates, keys, epoch, wrapped, now_ms } = new;
        if old.epochs.last_key_value().is_some_and(|(last, _)| *last >= epoch) {
            return Err(RestoreError::EpochTaken(epoch));
        }
        // Old rules could restore access that was withdrawn after the backup.
        self.issuers.clear();
        // This excludes the fleet's own keys, which come from `new`.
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
        // A restore counts as a user's confirmation that the clock is right, however old the backup
        // is.
        self.now_ms = self.now_ms.max(now_ms);
        self.clock_lead_ms = 0;
        for cluster in self.clusters.values_mut() {
            cluster.maintenance.safety_pauses.remove(&PauseReason::ClockMovedBackwards);
        }
        let message = msg::fleet_restored(&old.id, &id);
        let epochs = BTreeMap::from([(epoch, wrapped)]);
        let created_ms = self.now_ms;
        self.fleet = Some(Fleet { id, created_ms, root: old.root, intermediates, keys, epochs, epoch, former: None });
        self.void_tokens(alive_ms);
        self.drop_servers();
        self.invalidate_nodes();
        // The etcd views and pending removals came from the old fleet's leader.
        self.clusters.values_mut().for_each(|cluster| cluster.etcd = None);
        self.pause_outdated(PauseReason::Restored);
        // The caller records which etcd snapshots the new server has.
        let snapshots = self.clusters.values_mut().flat_map(|cluster| &mut cluster.snapshots.kept);
        snapshots.for_each(|snapshot| snapshot.servers.clear());
        // The new fleet's first server registers itself. Server IDs continue from the old fleet.
        self.servers.clear();
        // The users' certificates name the old fleet. The first server adds its host's user, who
        // adds the others.
        self.users.clear();
        // The stored replies belong to callers of the old fleet.
        self.replies.clear();
        self.reindex();
        self.add_audit_record(Action::new(msg::restore_command(), "RestoreFleet", message.clone()));
        self.event(true, Reason::FleetRestored, message, None, None);
        self.refresh_all_nodes();
        self.changes.clear();
        Ok(self)
    }

    /// Revokes the tokens that were valid when the backup was made. This includes tokens that have
    /// expired since, because they could otherwise be renewed.
    fn void_tokens(&mut self, alive_ms: u64) {
        let now_ms = self.now_ms;
        let live =
            self.enrolment_tokens.values_mut().filter(|token| token.approval_status(alive_ms) == TokenStatus::Live);
        live.for_each(|token| token.revoked_ms = Some(now_ms));
        self.server_tokens.values_mut().for_each(|token| token.expires_ms = token.expires_ms.min(now_ms));
    }

    /// Drops the old fleet's servers and server tokens. The new fleet's first server registers
    /// itself, and server IDs continue from the old fleet.
    fn drop_servers(&mut self) {
        self.servers.clear();
        self.server_tokens.clear();
        // The comparisons refer to the old fleet's log.
        self.comparisons.clear();
        // The schedules come from the old servers' settings.
        self.backups = crate::record::Backups::default();
        // A backup does not contain the artifacts' files.
        self.artifacts.iter_mut().for_each(|stored| stored.servers.clear());
    }

    fn invalidate_nodes(&mut self) {
        // A pending machine enrols again by itself. Denied and locked machines must be kept.
        self.nodes
            .retain(|node| node.locked.is_some() || !matches!(node.approval_status, ApprovalStatus::Pending { .. }));
        for node in self.nodes.values_mut().filter(|node| node.placement().is_some()) {
            node.identity = invalidated_identity(&node.identity);
            (node.attached, node.probed_ms) = (None, None);
            // What the node runs is unknown until it reports again.
            node.preflight.iter_mut().for_each(|report| report.generation = 0);
            // The disk may have been installed after the backup.
            node.install.wipe.clear();
            node.withdraw_jobs(|_| true, msg::job_fleet_restored(), self.now_ms);
        }
        // These nodes cannot be restored, because the keys belonged to the old fleet.
        self.removed_nodes.values_mut().for_each(|removed| removed.record = None);
        self.rollback = None;
        // A fenced machine may have returned after the backup.
        for machine in self.clusters.values_mut().flat_map(|cluster| cluster.machines.values_mut()) {
            machine.fence.iter_mut().for_each(|fence| fence.ended = Some(msg::job_fleet_restored()));
        }
        // Nodes may have joined after the backup.
        self.clusters.values_mut().for_each(|cluster| cluster.past_names.incomplete = true);
    }

    fn refresh_all_nodes(&mut self) {
        let ids: Vec<_> = self.nodes.keys().cloned().collect();
        ids.iter().for_each(|id| self.refresh_node(id));
    }
}

/// Returns a copy of a node's identity with all keys invalidated. The old keys are kept only so
/// that an approver can recognise the machine.
pub(crate) fn invalidated_identity(identity: &Identity) -> Identity {
    let next = identity.next.as_ref().map(|next| next.key);
    Identity {
        generation: 0,
        key: Digest([0; 32]),
        csr: Bytes::default(),
        sealing_key: Bytes::default(),
        certificate: None,
        next: None,
        previous: identity.previous.iter().copied().chain([identity.key]).chain(next).collect(),
        device_key: None,
        forced_renewal: crate::record::ForcedRenewal::default(),
    }
}
