//! Checks that a user's command stays within the user's clusters.
//!
//! The API resolves names within the scope too, but the state can change before a command is applied.
//! Only this check sees the records that the command then changes.

use crate::{
    ClusterId, Command, NodeId, Refusal, State,
    command::ApproveNode,
    message::msg,
    planted::{Bug, is_planted},
    record::{ClusterSpec, Node, UserScope},
};

impl UserScope {
    /// Checks that only a user of the whole fleet changes a cluster's labels. They decide which commands
    /// for several clusters include the cluster.
    ///
    /// # Errors
    /// Returns [`Refusal::NeedsAdministrator`] if this scope is limited and the labels differ.
    pub fn check_labels(&self, stored: &ClusterSpec, new: &ClusterSpec) -> Result<(), Refusal> {
        let is_allowed = self.is_fleet() || stored.labels == new.labels;
        is_allowed.then_some(()).ok_or_else(|| Refusal::NeedsAdministrator(msg::labels_outside_scope()))
    }
}

impl State {
    /// Rejects a command that would change a record outside `scope`. A command that is not listed here
    /// requires the whole fleet.
    #[expect(clippy::wildcard_enum_match_arm, reason = "a new command is denied by default")]
    pub(crate) fn check_scope(&self, scope: &UserScope, command: &Command) -> Result<(), Refusal> {
        if scope.is_fleet() {
            return Ok(());
        }
        if let Command::UpdateCluster(update) = command
            && scope.includes(Some(&update.id))
        {
            self.check_order_scope(scope, &update.id, &update.spec)?;
        }
        let cluster = |id: &ClusterId| scope.includes(Some(id));
        // The command itself reports or skips a node that no longer exists.
        let node = |id: &NodeId| self.nodes.get(id).is_none_or(|node| scope.includes_node(self, node));
        let operation = |number: u64| self.operation(number).is_some_and(|it| cluster(&it.cluster));
        let is_allowed = match command {
            Command::UpdateCluster(it) => {
                require(cluster(&it.id) && it.rollout.iter().all(|it| cluster(&it.cluster)))?;
                return self.clusters.get(&it.id).map_or(Ok(()), |stored| scope.check_labels(&stored.spec, &it.spec));
            }
            Command::DeleteCluster(it) => cluster(&it.id),
            Command::SetCredentials(it) => cluster(&it.cluster),
            Command::SetAddons(it) => cluster(&it.cluster),
            Command::RemoveEtcdMember(it) => cluster(&it.cluster),
            Command::RenewCertificates(it) => cluster(&it.cluster),
            Command::StartRollout(it) => cluster(&it.cluster),
            Command::ConvertCluster(it) => cluster(&it.rollout.cluster),
            Command::RotateClusterCa(it) => cluster(&it.cluster),
            Command::ControlMaintenance(it) => cluster(&it.cluster),
            Command::AcceptEtcdData(it) => cluster(&it.cluster),
            Command::PinSnapshot(it) => cluster(&it.cluster),
            Command::StartDrill(it) => cluster(&it.cluster),
            Command::OpenSnapshot(it) => cluster(&it.cluster),
            Command::RequestPower(it) => cluster(&it.cluster) && !it.trusts_boot_network,
            Command::ReleaseLock(it) => cluster(&it.cluster),
            Command::CreateEnrolmentToken(it) => cluster(&it.cluster),
            Command::RevokeToken(it) => scope.includes_token(self, &it.id),
            Command::RenewEnrolmentToken(it) => scope.includes_token(self, &it.id),
            Command::DenyNode(it) => node(&it.node),
            Command::RetryNode(it) => node(&it.node),
            Command::RemoveNode(it) => node(&it.node),
            Command::LockNode(it) => node(&it.node),
            Command::UnlockNode(it) => node(&it.node),
            // The command takes only a machine that claims to be this node.
            Command::RebindNode(it) => node(&it.node),
            Command::AdoptNode(it) => node(&it.node),
            Command::ReadUnitLog(it) => node(&it.node),
            Command::WipeDisk(it) => node(&it.node),
            Command::SubmitJob(it) => node(&it.node),
            Command::CancelOperation(it) => operation(it.operation),
            Command::RetryOperation(it) => operation(it.operation),
            Command::MaintainNodes(it) => it.nodes.iter().all(node),
            Command::RemovePendingNodes(it) => it.nodes.iter().all(node),
            Command::ApproveNode(it) => return self.check_approval_scope(scope, it),
            Command::StartRemoval(it) => {
                it.replacement.iter().try_for_each(|machine| self.check_candidate(scope, &machine.node))?;
                it.nodes.iter().all(node)
            }
            Command::RestoreCluster(it) => {
                it.machines.iter().try_for_each(|machine| self.check_candidate(scope, &machine.node))?;
                cluster(&it.cluster)
            }
            // It succeeds only with the user's own key.
            Command::RenewUser(_) => true,
            // The server sets its name to the caller's.
            Command::SignOut(_) => true,
            _ => false,
        };
        require(is_allowed)
    }

    fn check_approval_scope(&self, scope: &UserScope, approval: &ApproveNode) -> Result<(), Refusal> {
        // Without a cluster, any cluster's selector could decide where the machine goes.
        require(scope.includes(approval.cluster.as_ref()))?;
        self.check_candidate(scope, &approval.node)?;
        if is_planted(Bug::NoScopeCheck) {
            return Ok(());
        }
        let machine = self.nodes.get(&approval.node).filter(|it| it.placement().is_none());
        // With `alongside` too, because only a fleet administrator can tell that two clusters' machines differ.
        let mut alike = machine.into_iter().flat_map(|machine| self.hardware_matches(&machine.facts));
        require_hardware(alike.all(|(_, node)| scope.includes_node(self, node)))
    }

    /// Checks a machine that a command would approve. The approval must not clear the record of a machine
    /// that was denied for the whole fleet. It keeps another cluster's record, which therefore is no obstacle.
    fn check_candidate(&self, scope: &UserScope, id: &NodeId) -> Result<(), Refusal> {
        let Some(machine @ Node { identity, facts, .. }) = self.nodes.get(id) else { return Ok(()) };
        require(scope.includes_node(self, machine))?;
        let mut removed = self.find_removed(&identity.key, facts).filter(|_| machine.placement().is_none());
        require_hardware(removed.all(|(_, it)| it.keys.contains(&identity.key) || it.cluster.is_some()))
    }
}

fn require(is_allowed: bool) -> Result<(), Refusal> {
    is_allowed.then_some(()).ok_or_else(|| Refusal::NeedsAdministrator(msg::outside_scope()))
}

fn require_hardware(is_allowed: bool) -> Result<(), Refusal> {
    is_allowed.then_some(()).ok_or_else(|| Refusal::NeedsAdministrator(msg::hardware_outside_scope()))
}
