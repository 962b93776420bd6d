use serde::{Deserialize, Serialize};

pub(crate) mod rebind;
mod resume;

use crate::nodes::commands::drop_record;
use crate::{
    ClusterId, Digest, NodeId, NodeName, Reason, Refusal, State,
    message::{Message, ToMessage, msg},
    record::{ApprovalStatus, Assurance, Cluster, EtcdView, Job, JobState, Node, Placement, Role, Suggestion},
    state::Context,
};

/// Approves a pending machine. The command is rejected if the machine's key or reported hardware
/// facts have changed since the user reviewed them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ApproveNode {
    /// The pending machine.
    pub node: NodeId,
    /// The key fingerprint that the user verified.
    pub key: Digest,
    /// The revision number of the machine's reported hardware facts, as reviewed by the user.
    pub facts_revision: u64,
    /// The target cluster. Defaults to the one suggested by the machine's token or a selector.
    pub cluster: Option<ClusterId>,
    /// The target pool. Defaults to the suggested pool, or the cluster's only pool.
    pub pool: Option<String>,
    /// The node name. Defaults to the suggested name, then to the pool's `names:` pattern, then to
    /// a name built from the pool and the node ID.
    pub name: Option<NodeName>,
    /// Whether the machine replaces existing nodes that have the same hardware or name. A machine
    /// whose own node record was restored from a backup takes over that record instead.
    pub replace: bool,
    /// Whether to approve the machine as an additional node, and keep any existing nodes that have
    /// the same hardware identifiers.
    pub alongside: bool,
    /// Whether to proceed even if the approval removes a working node.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub force: bool,
    /// Whether the approval is limited to workers and may not use `force`. Set if the user is not
    /// an administrator.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub workers_only: bool,
    /// Whether to ignore other clusters' nodes that have the same hardware identifiers. Set by a restore
    /// or a replacement, which another cluster must not be able to block.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub ignores_other_clusters: bool,
}

impl ApproveNode {
    /// Builds the approval of the pending `machine` into the cluster and pool of `place`, which
    /// belongs to the control-plane node that it replaces.
    pub fn in_place_of(machine: &Node, place: &Placement) -> Self {
        Self {
            node: machine.id.clone(),
            key: machine.identity.key,
            facts_revision: machine.facts_revision,
            cluster: Some(place.cluster.clone()),
            pool: Some(place.pool.clone()),
            name: None,
            replace: false,
            alongside: false,
            // The machine joins as a new node, even if it was a control plane that was forgotten.
            force: true,
            workers_only: false,
            ignores_other_clusters: true,
        }
    }

    /// Returns the placement that the machine would get, and the nodes that have its name or its
    /// hardware identifiers.
    pub(crate) fn preview(&self, state: &State) -> Result<(Placement, Vec<NodeId>), Refusal> {
        let node = state.node(&self.node)?;
        let placement = self.place(state, self.check_unchanged(node)?.cloned())?;
        let replaced = Self { replace: true, ..self.clone() }.replaced(state, node, &placement)?;
        Ok((placement, replaced))
    }

    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let node = state.node(&self.node)?;
        if self.replace && self.alongside {
            return Err(Refusal::invalid("alongside", msg::beside_with_replace()));
        }
        let (suggested, is_there) = (self.check_unchanged(node)?.cloned(), node.probed_ms.is_none());
        if let Some(was) = self.node_to_restore(state, node)?.cloned() {
            self.check_role(was.is_control_plane())?;
            let id = resume::restore_forgotten(state, &self.node, was);
            return self.finish(state, &id, is_there);
        }
        let placement = self.place(state, suggested)?;
        self.check_role(placement.role == Role::ControlPlane)?;
        let mut replaced = self.replaced(state, node, &placement)?;
        let former = resume::find_backup_record(state, node, &replaced, &placement);
        if let Some(reason) = former.as_ref().and_then(|former| state.nodes.get(former)?.locked.clone()) {
            return Err(Refusal::Locked(reason));
        }
        replaced.retain(|other| Some(other) != former.as_ref());
        self.check_replacement_is_safe(state, &replaced)?;
        replaced.iter().try_for_each(|other| check_replaceable(state, other))?;
        let records: Vec<Node> = replaced.iter().filter_map(|other| state.nodes.get(other)).cloned().collect();
        records.iter().for_each(|record| state.pass_place_to_replacement(record, &placement));
        replaced.iter().for_each(|other| drop_record(state, other, msg::replaced_by_new_keys()));
        if let Some(former) = &former {
            resume::resume_from_backup(state, &self.node, former);
        } else {
            state.change_node(&self.node, |node| {
                (node.approval_status, node.probed_ms) = (ApprovalStatus::Admitted(placement), None);
                node.other_than.clear();
            })?;
            records.iter().for_each(|record| state.inherit_wipe_consent(&self.node, record));
        }
        self.finish(state, former.as_ref().unwrap_or(&self.node), is_there)
    }

    /// Runs the last steps of approving a node: binds its device key, emits an event and refreshes
    /// its status. If `is_there` is `true`, also records that the machine has answered a liveness
    /// probe.
    fn finish(&self, state: &mut State, id: &NodeId, is_there: bool) -> Result<(), Refusal> {
        state.bind_device_key(id);
        state.suspend_other_bindings(id);
        if is_there {
            // The agent has not connected yet, and similar pending machines must not treat the node
            // as unresponsive.
            state.record_probe_answer(id);
        }
        let node = state.node(id)?;
        if let Some((cluster, facts)) = node.placement().map(|place| (place.cluster.clone(), node.facts.clone())) {
            state.readmit(&cluster, &self.key, &facts);
        }
        state.node_event(false, Reason::NodeApproved, msg::node_approved(&self.key), id);
        state.refresh_node(id);
        Ok(())
    }

    fn check_role(&self, of_control_plane: bool) -> Result<(), Refusal> {
        let why = match (self.workers_only, of_control_plane, self.force) {
            (true, true, _) => msg::control_plane_holds_keys(),
            (true, false, true) => msg::force_removes_node(),
            (true, false, false) | (false, ..) => return Ok(()),
        };
        Err(Refusal::NeedsAdministrator(why))
    }

    /// Rejects an approval that would replace several nodes, or a node that is still connected or
    /// Ready. `force` overrides these checks.
    fn check_replacement_is_safe(&self, state: &State, replaced: &[NodeId]) -> Result<(), Refusal> {
        let replaced: Vec<&Node> = replaced.iter().filter_map(|id| state.nodes.get(id)).collect();
        self.check_role(replaced.iter().any(|node| node.is_control_plane()))?;
        let why = match (replaced.iter().find(|node| node.attached.is_some()), replaced.as_slice()) {
            _ if self.force => return Ok(()),
            (Some(node), _) if node.probed_ms.is_some() => msg::replaced_node_being_probed(&node.label()),
            (Some(node), _) => msg::replaced_node_connected(&node.label()),
            (None, [first, second, ..]) => {
                msg::replaces_several_nodes(&replaced.len(), &first.label(), &second.label())
            }
            (None, [node]) if state.is_ready_in_cluster(node) => msg::replaced_node_ready(&node.label()),
            (None, _) => return Ok(()),
        };
        Err(Refusal::NeedsForce(why))
    }

    /// Returns the machine's former node record, if it was a control plane. The approval restores that
    /// node, because a new join would delete the data of its etcd member. `force` disables this safeguard.
    fn node_to_restore<'a>(&self, state: &'a State, machine: &Node) -> Result<Option<&'a Node>, Refusal> {
        let was = state.restorable_node(machine).filter(|_| !self.force);
        let Some(place) = was.and_then(Node::placement) else { return Ok(None) };
        let is_elsewhere = self.cluster.as_ref().is_some_and(|cluster| *cluster != place.cluster)
            || self.pool.as_ref().is_some_and(|pool| *pool != place.pool)
            || self.name.as_ref().is_some_and(|name| *name != place.name);
        if is_elsewhere { Err(Refusal::NeedsForce(msg::was_control_plane(&place.name))) } else { Ok(was) }
    }

    /// Checks that the machine's key and hardware facts still match what the user reviewed. Returns
    /// the cluster, pool and node name suggested for the machine, if any.
    fn check_unchanged<'a>(&self, node: &'a Node) -> Result<Option<&'a Suggestion>, Refusal> {
        if node.identity.key != self.key {
            return Err(Refusal::FactsChanged { what: msg::key_fingerprint() });
        }
        if node.facts_revision != self.facts_revision {
            return Err(Refusal::FactsChanged { what: msg::machine_facts() });
        }
        node.check_unlocked()?;
        let ApprovalStatus::Pending { suggested, .. } = &node.approval_status else {
            let problem = match &node.approval_status {
                ApprovalStatus::Denied(_) => msg::approval_after_denial(&node.id),
                ApprovalStatus::Pending { .. } | ApprovalStatus::Admitted(_) => msg::already_approved(),
            };
            return Err(Refusal::WrongPhase { phase: node.phase, problem });
        };
        Ok(suggested.as_ref())
    }

    /// Determines the machine's cluster, pool, role and node name. Values that the user did not
    /// specify are taken from `suggested`, unless they conflict with the user's choices.
    fn place(&self, state: &State, suggested: Option<Suggestion>) -> Result<Placement, Refusal> {
        let cluster = self.cluster.clone().or_else(|| suggested.as_ref().map(|to| to.cluster.clone()));
        let Some(cluster) = cluster.or_else(|| only_cluster(state)) else {
            return Err(Refusal::invalid("cluster", msg::cluster_required()));
        };
        let spec = &state.cluster(&cluster)?.spec;
        let suggested = suggested.filter(|to| to.cluster == cluster);
        // A machine that only shares hardware identifiers with a control plane must not be
        // suggested as another control plane.
        let holder = suggested.as_ref().and_then(|to| state.node_named(&cluster, to.name.as_ref()?));
        let suggested = suggested.filter(|_| !(self.alongside && holder.is_some_and(Node::is_control_plane)));
        let listed = self.name.as_ref().and_then(|name| spec.named_node(name)).map(|(pool, _)| pool.name.clone());
        let only = || (spec.pools.len() == 1).then(|| spec.pools[0].name.clone());
        let pool = self.pool.clone().or_else(|| listed.clone());
        let pool = pool.or_else(|| suggested.as_ref().map(|to| to.pool.clone())).or_else(only);
        let Some(pool) = pool else {
            return Err(Refusal::invalid("pool", msg::pool_required()));
        };
        let Some(role) = spec.pool(&pool).map(|pool| pool.role) else { return Err(Refusal::not_found("pool", pool)) };
        if let Some(its) = listed.filter(|its| *its != pool) {
            return Err(Refusal::invalid("name", msg::name_in_other_pool(&its, &pool)));
        }
        let suggested = suggested.filter(|to| to.pool == pool).and_then(|to| to.name);
        // With `alongside`, do not suggest a name that a node already has.
        let suggested = suggested.filter(|name| !self.alongside || state.node_named(&cluster, name).is_none());
        let (record, facts) = (state.cluster(&cluster)?, &state.node(&self.node)?.facts);
        let claimed = || state.claimed_name(record, spec.pool(&pool), &self.key, facts).given();
        let name = self.name.clone().or(suggested).or_else(claimed);
        let name = name.unwrap_or_else(|| NodeName::generate(&pool, self.node.as_str()));
        spec.check_name_for(role, &name).map_err(|_| Refusal::invalid("name", msg::api_server_name(&name)))?;
        Ok(Placement {
            cluster,
            pool,
            role,
            name,
            assurance: Assurance::Approved,
            addresses: facts.ip_addresses().collect(),
        })
    }

    /// Returns the nodes that the machine replaces. Fails if there are any and `replace` is not
    /// set.
    fn replaced(&self, state: &State, node: &Node, to: &Placement) -> Result<Vec<NodeId>, Refusal> {
        let mut replaced: Vec<NodeId> = Vec::new();
        let is_ignored = |other: &Node| {
            self.alongside || (self.ignores_other_clusters && state.owner_of(other) != Some(&to.cluster))
        };
        for (what, other) in state.hardware_matches(&node.facts).into_iter().filter(|(_, it)| !is_ignored(it)) {
            if !self.replace && other.attached.is_some() && other.probed_ms.is_none() {
                let problem = msg::duplicate_is_connected(&what, &other.label());
                return Err(Refusal::WrongPhase { phase: node.phase, problem });
            }
            if !self.replace {
                return Err(Refusal::DuplicateHardware { what: what.to_message(), other: other.label() });
            }
            replaced.push(other.id.clone());
        }
        if let Some(holder) = state.node_named(&to.cluster, &to.name).filter(|holder| !replaced.contains(&holder.id)) {
            if !self.replace {
                return Err(Refusal::NameTaken { name: to.name.clone(), holder: holder.id.to_string() });
            }
            replaced.push(holder.id.clone());
        }
        Ok(replaced)
    }
}

impl State {
    /// Returns what must be done before another machine can replace this node, or `None` if the
    /// node can be replaced now.
    pub fn why_not_replaceable(&self, id: &NodeId) -> Option<Message> {
        let Err(Refusal::WrongPhase { problem, .. }) = check_replaceable(self, id) else { return None };
        Some(problem)
    }
}

/// Checks that a node has no etcd member, which is required before it is replaced. Also fails if
/// the node may have a member and etcd's member list is unavailable.
fn check_replaceable(state: &State, id: &NodeId) -> Result<(), Refusal> {
    let node = state.node(id)?;
    let Some(place) = node.placement().filter(|place| place.role == Role::ControlPlane && may_be_in_etcd(state, node))
    else {
        return Ok(());
    };
    let (label, cluster) = (node.label(), state.cluster(&place.cluster)?);
    let problem = if state.is_only_control_plane(node) {
        msg::cannot_replace_only_control_plane(&label)
    } else if !cluster.etcd.as_ref().is_some_and(EtcdView::is_current) {
        msg::replaced_node_may_be_in_etcd(&label)
    } else if let Some(member) = state.member_of(node) {
        msg::replaced_node_in_etcd(&member.describe(), &label)
    } else {
        return Ok(());
    };
    Err(Refusal::WrongPhase { phase: node.phase, problem })
}

/// Checks whether the node may have an etcd member. Returns `false` if the node never started to
/// join etcd, unless its record was restored from a backup and may be outdated.
pub(crate) fn may_be_in_etcd(state: &State, node: &Node) -> bool {
    let had_turn = |step: &Job| step.state != JobState::Waiting || step.released_to.is_some();
    let has_lock = |cluster: &Cluster| cluster.locks.values().any(|lock| lock.holder.as_ref() == Some(&node.id));
    let cluster = node.placement().and_then(|place| state.clusters.get(&place.cluster));
    node.attempt > 1
        || (node.attempt == 1 && !node.has_verified_key())
        || cluster.is_some_and(has_lock)
        || node.steps.iter().any(|step| step.kind.lock().is_some() && had_turn(step))
}

fn only_cluster(state: &State) -> Option<ClusterId> {
    let mut clusters = state.clusters.keys();
    clusters.next().filter(|_| state.clusters.len() == 1).cloned()
}
