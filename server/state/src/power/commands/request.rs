//! The commands with which users bind BMCs, and request work on machines.

use std::collections::{BTreeMap, BTreeSet};

use muster_model::maintenance::drain::DrainOptions;
use serde::{Deserialize, Serialize};
use strum::{Display, EnumString};

use crate::{
    ClusterId, NodeName, Reason, Refusal, State,
    conflict::{NewWork, OpenWork},
    message::{Message, msg},
    operation::Kind,
    power::{
        record::{Bmc, Machine, MachineWork, Outage, PowerState, PowerStep, Provision},
        target_id,
    },
    record::{Cluster, Node, Outcome},
    state::Context,
};

const ON: PowerStep = PowerStep::Switch(PowerState::On);
const OFF: PowerStep = PowerStep::Switch(PowerState::Off);

fn refusal(name: &NodeName, why: &Message) -> Refusal {
    Refusal::invalid("nodes", msg::detail(name, why))
}

/// Binds a BMC to a node name, which also resumes a suspended binding, or unbinds it. The proposer has verified it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SetBmc {
    /// The cluster.
    pub cluster: ClusterId,
    /// The name of a node, or of a row of the cluster file.
    pub name: NodeName,
    /// The BMC. `None` unbinds it, and discards its credentials.
    pub bmc: Option<Bmc>,
}

impl SetBmc {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let cluster = state.cluster(&self.cluster)?;
        state.check_sealed(self.bmc.iter().map(|bmc| &bmc.credentials))?;
        self.check(state, cluster).map_err(|why| refusal(&self.name, &why))?;
        if cluster.bmc(&self.name) == self.bmc.as_ref() && cluster.why_bmc_is_suspended(&self.name).is_none() {
            return Ok(());
        }
        let text = self.describe();
        state.change_machine(&self.cluster, &self.name, |machine| (machine.bmc, machine.suspension) = (self.bmc, None));
        state.machine_event(Reason::BmcChanged, &text, &self.cluster, &self.name);
        Ok(())
    }

    fn check(&self, state: &State, cluster: &Cluster) -> Result<(), Message> {
        let name = &self.name;
        let is_same_system = cluster.bmc(name).map(|it| &it.identity) == self.bmc.as_ref().map(|it| &it.identity);
        let is_read = cluster.fence(name).is_some_and(|fence| fence.off_ms.is_some());
        if !is_same_system && (is_read || state.power_task(&cluster.id, name).is_some()) {
            return Err(msg::bmc_is_in_use());
        }
        let Some(bmc) = &self.bmc else { return Ok(()) };
        if state.node_named(&cluster.id, name).is_none() && cluster.spec.named_node(name).is_none() && !is_same_system {
            return Err(msg::machine_is_unknown());
        } else if state.is_hardware_of(cluster, name, &bmc.identity) == Some(false) {
            return Err(bmc.identity.mismatch(name));
        } else if let Some(other) = state.other_node_of(cluster, name, &bmc.identity) {
            let owner =
                other.placement().and_then(|it| state.clusters.get(&it.cluster)).map(|it| it.spec.name.as_str());
            return Err(msg::bmc_of_other_node(&other.label(), &owner));
        }
        // Two names for one system would let the work on one defeat the fence of the other.
        let mut all = state.clusters.values().flat_map(|of| of.machines.iter().map(move |(name, it)| (of, name, it)));
        let is_same = |other: &Bmc| other.certificate == bmc.certificate && other.identity == bmc.identity;
        let other = all.find(|(of, other, it)| (of.id != cluster.id || *other != name) && it.bmc.iter().any(is_same));
        other.map_or(Ok(()), |(of, other, _)| Err(msg::bmc_is_bound_elsewhere(other, &of.spec.name)))
    }

    /// Describes the change for events and the audit log.
    pub(crate) fn describe(&self) -> Message {
        self.bmc.as_ref().map_or_else(msg::bmc_unbound, |bmc| msg::bmc_bound(&bmc.address, &bmc.certificate))
    }
}

/// What a user asks of machines. Each variant has a value of the same name in the admin API.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, Display, EnumString)]
pub enum PowerAction {
    /// Powers on.
    On,
    /// Cuts the power.
    Off,
    /// Cuts the power, and powers on.
    Cycle,
    /// Cuts the power, and sets the `out-of-service` taint.
    Fence,
    /// Sets the taint of a machine that the user has confirmed to be off.
    FencePoweredOff,
    /// Reverts a fence.
    Unfence,
    /// Takes a row of the cluster file from powered off to Ready.
    Provision,
    /// Removes a node, and provisions its machine again.
    Reinstall,
    /// Frees the place in the pool's budget of a name that has not returned. It starts no operation.
    Release,
}

impl PowerAction {
    const fn kind(self) -> Kind {
        match self {
            Self::On | Self::Off | Self::Cycle | Self::Release => Kind::Power,
            Self::Fence | Self::FencePoweredOff => Kind::Fence,
            Self::Unfence => Kind::Unfence,
            Self::Provision => Kind::Provision,
            Self::Reinstall => Kind::Reinstall,
        }
    }
}

/// Starts an operation on machines, which replaces their other unfinished power work. The command applies
/// to all machines or to none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RequestPower {
    /// The cluster.
    pub cluster: ClusterId,
    /// The machines' node names.
    pub names: BTreeSet<NodeName>,
    /// The work.
    pub action: PowerAction,
    /// Whether the work starts regardless of pauses and budgets. An unfence then does not wait for volumes.
    pub now: bool,
    /// For `Off`, `Cycle` and `Fence`, whether a running control plane loses its power even if etcd needs it.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub allows_quorum_loss: bool,
    /// For `On` and `Cycle`, whether the machines boot from the network once.
    pub network_boot: bool,
    /// For `Provision` and `Reinstall`, whether a row's sole claimant is approved without a user.
    pub trusts_boot_network: bool,
    /// For `Provision`, the maximum number of machines that boot at once. At least 1 does.
    pub batch_size: u32,
    /// For `Reinstall`, the options of the drains.
    pub drain: DrainOptions,
}

impl RequestPower {
    /// Creates a request without options.
    pub fn new(cluster: ClusterId, names: BTreeSet<NodeName>, action: PowerAction) -> Self {
        let drain = DrainOptions::default();
        Self {
            cluster,
            names,
            action,
            now: false,
            allows_quorum_loss: false,
            network_boot: false,
            trusts_boot_network: false,
            batch_size: 1,
            drain,
        }
    }

    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let (cluster, kind) = (state.cluster(&self.cluster)?, self.action.kind());
        if self.names.is_empty() {
            return Err(Refusal::invalid("nodes", msg::must_not_be_empty()));
        } else if self.action == PowerAction::Release {
            return self.release(state);
        }
        // A repeated provisioning continues. Other work is done as last requested.
        let is_repeatable = matches!(self.action, PowerAction::Provision | PowerAction::Reinstall);
        let (mut works, mut repeated) = (BTreeMap::new(), BTreeSet::new());
        for name in &self.names {
            // A user's removal has superseded the earlier request.
            let removal = state.node_named(&cluster.id, name).and_then(|node| node.maintenance.removal.as_ref());
            let continues = is_repeatable && removal.is_none_or(|removal| removal.is_reinstall);
            match state.power_task(&cluster.id, name).filter(|task| continues && task.operation.kind == kind) {
                Some(task) => _ = repeated.insert(task.operation.number),
                None => {
                    _ = works.insert(name.clone(), self.work(state, cluster, name).map_err(|it| refusal(name, &it))?)
                }
            }
        }
        self.check_quorum(state, cluster)?;
        for removal in works.values().filter_map(|work| work.provision.as_ref()?.removal()) {
            removal.plan(state)?;
        }
        for name in works.keys() {
            state.end_machine_work(&self.cluster, name, Outcome::Failed(msg::replaced_by_request(&kind)));
        }
        state.requested = repeated;
        if !works.is_empty() {
            state.request_operation(kind, &self.cluster, works.keys().map(target_id).collect());
            let last = state.operations.get_mut(&self.cluster).and_then(|all| all.last_mut());
            if let Some(operation) = last {
                for (name, work) in works {
                    operation.targets.entry(target_id(&name)).and_modify(|target| target.machine = Some((name, work)));
                }
            }
            state.record_maintenance_progress(&self.cluster);
            state.refresh_cluster(&self.cluster);
        }
        Ok(())
    }

    fn release(&self, state: &mut State) -> Result<(), Refusal> {
        let cluster = state.cluster(&self.cluster)?;
        if let Some(name) = self.names.iter().find(|name| cluster.place(name).is_none()) {
            return Err(refusal(name, &msg::name_holds_no_place()));
        }
        self.names.iter().for_each(|name| state.release_place(&self.cluster, name));
        Ok(())
    }

    /// Checks that etcd keeps its quorum while the machines are off.
    fn check_quorum(&self, state: &State, cluster: &Cluster) -> Result<(), Refusal> {
        let off_together: Vec<BTreeSet<&NodeName>> = match self.action {
            _ if self.allows_quorum_loss => Vec::new(),
            PowerAction::Off | PowerAction::Fence => vec![self.names.iter().collect()],
            PowerAction::Cycle => self.names.iter().map(|name| [name].into()).collect(),
            PowerAction::On | PowerAction::FencePoweredOff | PowerAction::Unfence => Vec::new(),
            PowerAction::Provision | PowerAction::Reinstall | PowerAction::Release => Vec::new(),
        };
        for names in off_together {
            if let Some(why) = state.why_quorum_needs(cluster, &names) {
                let needed = names.into_iter().filter(|name| state.may_hold_quorum(cluster, name));
                return Err(Refusal::invalid("nodes", msg::detail(&Message::list(needed), &why)));
            }
        }
        Ok(())
    }

    fn work(&self, state: &State, cluster: &Cluster, name: &NodeName) -> Result<MachineWork, Message> {
        let (node, bmc) = (state.node_named(&cluster.id, name), cluster.bmc(name));
        let needs_bmc = !matches!(self.action, PowerAction::FencePoweredOff | PowerAction::Unfence);
        if node.is_none() && cluster.spec.named_node(name).is_none() && !cluster.machines.contains_key(name) {
            return Err(msg::machine_is_unknown());
        } else if needs_bmc && bmc.is_none() {
            let is_fence = self.action == PowerAction::Fence;
            return Err(if is_fence { msg::fence_needs_bmc(name) } else { msg::machine_has_no_bmc(name) });
        } else if let Some(why) = cluster.why_bmc_is_suspended(name).filter(|_| needs_bmc) {
            return Err(why);
        }
        let steps = self.steps(state, cluster, name)?;
        if state.is_fenced(cluster, name) && self.action != PowerAction::Unfence && steps.contains(&ON) {
            return Err(msg::machine_is_fenced(name));
        }
        let is_provision = steps.contains(&PowerStep::AwaitMachine);
        let provision = is_provision.then(|| self.provision(state, cluster, name, node)).transpose()?;
        // A power cut of a node that has failed has that failure as its reason, just as a fence does.
        let cuts_failed = |node: &Node| {
            matches!(self.action, PowerAction::Off | PowerAction::Cycle) && node.has_joined() && !node.counts_as_ready()
        };
        let failed = node.filter(|node| self.action.kind() == Kind::Fence || cuts_failed(node));
        Ok(MachineWork {
            steps,
            since_ms: state.now_ms,
            is_urgent: self.now,
            allows_quorum_loss: self.allows_quorum_loss,
            outage: failed.map(|node| Outage::of(cluster, node, state.now_ms)),
            provision,
            ..MachineWork::default()
        })
    }

    fn steps(&self, state: &State, cluster: &Cluster, name: &NodeName) -> Result<Vec<PowerStep>, Message> {
        use PowerStep::{
            AwaitDetach, AwaitMachine, AwaitReady, AwaitRemoval, AwaitReturn, AwaitSilence, AwaitSlot, AwaitTurn,
            NetworkBoot,
        };
        let node = state.node_named(&cluster.id, name);
        let bmc = cluster.bmc(name).filter(|_| cluster.why_bmc_is_suspended(name).is_none());
        let can_fence = node.is_some_and(|node| !node.steps.is_empty()) || state.relies_on_off(cluster, name);
        let is_verified = bmc.is_some_and(|bmc| state.is_hardware_of(cluster, name, &bmc.identity).is_some());
        let boot = self.network_boot.then_some(NetworkBoot);
        let steps = match self.action {
            PowerAction::On => vec![boot, Some(ON)],
            PowerAction::Off => vec![Some(OFF)],
            PowerAction::Cycle => vec![Some(OFF), boot, Some(ON), Some(AwaitReturn)],
            PowerAction::Fence | PowerAction::FencePoweredOff if !can_fence => return Err(msg::fence_needs_member()),
            // Without an identifier to compare, only the node's silence shows that the BMC is its own.
            PowerAction::Fence => vec![Some(OFF), (!is_verified).then_some(AwaitSilence), Some(PowerStep::Taint)],
            PowerAction::FencePoweredOff => vec![Some(AwaitSilence), Some(PowerStep::Taint)],
            PowerAction::Unfence if state.relies_on_off(cluster, name) => return Err(msg::power_on_during_removal()),
            PowerAction::Unfence if !state.is_fenced(cluster, name) => return Err(msg::machine_is_not_fenced()),
            PowerAction::Unfence => vec![(!self.now).then_some(AwaitDetach), bmc.map(|_| ON), Some(PowerStep::Untaint)],
            PowerAction::Provision => [AwaitSlot, NetworkBoot, ON, AwaitMachine, AwaitReady].map(Some).into(),
            PowerAction::Reinstall => {
                [AwaitTurn, AwaitRemoval, OFF, NetworkBoot, ON, AwaitMachine, AwaitReady, AwaitReturn].map(Some).into()
            }
            PowerAction::Release => Vec::new(),
        };
        Ok(steps.into_iter().flatten().collect())
    }

    fn provision(
        &self,
        state: &State,
        cluster: &Cluster,
        name: &NodeName,
        node: Option<&Node>,
    ) -> Result<Provision, Message> {
        let listed = cluster.spec.named_node(name).map(|(pool, _)| pool);
        let pool = listed.or_else(|| cluster.pool_of(node?)).ok_or_else(msg::machine_is_unknown)?;
        let identity = cluster.bmc(name).map(|bmc| &bmc.identity);
        // The removal cannot be undone, so the checks of the later steps come first.
        if let Some(other) = identity.filter(|it| state.is_hardware_of(cluster, name, it) == Some(false)) {
            return Err(other.mismatch(name));
        }
        // The plan of its removal reports the other conflicts.
        let conflict = NewWork::Reinstall.holder(cluster, node);
        match (self.action == PowerAction::Reinstall, node) {
            (false, Some(_)) => Err(msg::row_has_node(name)),
            (true, None) => Err(msg::reinstall_needs_node(name)),
            // That removal waits for no canary, and may end before the reinstall's turn.
            (true, Some(_)) if conflict == Some(OpenWork::Removal) => Err(msg::reinstall_during_removal(name)),
            (true, Some(_)) if pool.install.os_image.is_empty() => Err(msg::wipe_without_os_image(&pool.name)),
            (true, Some(node)) if !state.has_os_image(&pool.install.os_image, node) => {
                Err(msg::os_image_missing(&pool.install.os_image, &muster_model::claim::word(&node.facts.architecture)))
            }
            _ => Ok(Provision {
                pool: pool.name.clone(),
                trusts_boot_network: self.trusts_boot_network,
                batch_size: self.batch_size.max(1),
                off_ms: 0,
                former: node.map(|node| node.id.clone()),
                disks: node.map(|node| node.install.disks.clone()).unwrap_or_default(),
                drain: self.drain.clone(),
            }),
        }
    }

    /// Describes the request for the audit log.
    pub(crate) fn describe(&self, cluster: &str) -> Message {
        let waiver = msg::concat(
            &self.trusts_boot_network.then(msg::boot_network_trusted),
            &self.allows_quorum_loss.then(msg::quorum_loss_allowed),
        );
        msg::power_request(&self.action.to_string(), &Message::list(&self.names), &cluster, &waiver)
    }
}

impl State {
    fn has_os_image(&self, name: &str, node: &Node) -> bool {
        self.artifact(muster_model::artifact::ArtifactKind::OsImage, name, &node.facts.architecture).is_some()
    }

    /// Changes the record of a machine, and drops it if it is then empty.
    pub(crate) fn change_machine(&mut self, cluster: &ClusterId, name: &NodeName, change: impl FnOnce(&mut Machine)) {
        let Some(all) = self.clusters.get_mut(cluster).map(|it| &mut it.machines) else { return };
        let mut machine = all.remove(name).unwrap_or_default();
        change(&mut machine);
        all.extend((machine != Machine::default()).then(|| (name.clone(), machine)));
        self.changes.push(crate::Change::Cluster(cluster.clone()));
    }
}
