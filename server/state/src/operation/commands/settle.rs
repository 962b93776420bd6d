//! Opens operations, records their outcomes, and evicts old ones.

use std::collections::{BTreeMap, BTreeSet};

use muster_model::maintenance::drain::DrainOptions;
use strum::VariantArray as _;

use crate::{
    Change, ClusterId, NodeId, Request, State, limits,
    message::{Message, msg},
    operation::Kind,
    record::{Node, Operation, Outcome, StepProgress, Target},
};

impl State {
    /// Records that the current command starts or continues work of this kind. `nodes` is empty for
    /// work on the whole cluster. The command must announce a change of the cluster or of the nodes.
    pub(crate) fn request_operation(&mut self, kind: Kind, cluster: &ClusterId, nodes: BTreeSet<NodeId>) {
        let numbers = self.track(kind, cluster, nodes);
        self.requested.extend(numbers);
    }

    /// Calls [`Self::request_operation`] once for each cluster that has some of `nodes`.
    pub(crate) fn request_node_operations(&mut self, kind: Kind, nodes: &BTreeSet<NodeId>) {
        for (cluster, nodes) in self.by_cluster(nodes) {
            self.request_operation(kind, &cluster, nodes);
        }
    }

    pub(crate) fn by_cluster<'a>(
        &self,
        nodes: impl IntoIterator<Item = &'a NodeId>,
    ) -> BTreeMap<ClusterId, BTreeSet<NodeId>> {
        let mut clusters = BTreeMap::<ClusterId, BTreeSet<NodeId>>::new();
        for (id, place) in nodes.into_iter().filter_map(|id| Some((id, self.nodes.get(id)?.placement()?))) {
            clusters.entry(place.cluster.clone()).or_default().insert(id.clone());
        }
        clusters
    }

    /// Returns the numbers of the open operations that do this work, and opens one for what none does.
    fn track(&mut self, kind: Kind, cluster: &ClusterId, mut nodes: BTreeSet<NodeId>) -> BTreeSet<u64> {
        let (all, mut numbers) = (self.operations.entry(cluster.clone()).or_default(), BTreeSet::new());
        let is_same = |operation: &Operation| operation.is_open() && operation.kind == kind;
        for operation in all.iter().filter(|it| is_same(it)) {
            let count = nodes.len();
            nodes.retain(|id| !operation.is_pending(id));
            numbers.extend((nodes.len() < count || operation.targets.is_empty()).then_some(operation.number));
        }
        if nodes.is_empty() && !numbers.is_empty() {
            return numbers;
        }
        let has_room = |it: &Operation| kind.work().is_shared() && it.targets.len() < limits::SHARED_TARGETS_MAX;
        let at = all.iter().rposition(|it| is_same(it) && has_room(it)).unwrap_or(all.len());
        if at == all.len() {
            self.last_operation += 1;
            let (number, cluster, created_ms) = (self.last_operation, cluster.clone(), self.now_ms);
            let targets = BTreeMap::new();
            all.push(Operation {
                number,
                kind,
                cluster,
                requester: None,
                targets,
                created_ms,
                ended_ms: 0,
                outcome: None,
                groups: Vec::new(),
                drain: DrainOptions::default(),
                is_automatic: false,
            });
        }
        for id in nodes {
            let name = self.nodes.get(&id).map_or_else(|| id.to_string(), Node::label);
            let steps = kind.steps().to_vec();
            all[at].targets.insert(id, Target { name, since_ms: self.now_ms, steps, ..Target::default() });
        }
        numbers.insert(all[at].number);
        numbers
    }

    /// Updates the operations of the clusters and nodes that the current command has changed. `last`
    /// is the number of the newest operation before that command.
    pub(crate) fn settle_operations(&mut self, request: Option<&Request>, last: u64) {
        let nodes = self.changes.iter().filter_map(|it| if let Change::Node(id) = it { Some(id) } else { None });
        let mut changed = self.by_cluster(nodes);
        let clusters = self.changes.iter().filter_map(|it| if let Change::Cluster(id) = it { Some(id) } else { None });
        let clusters: BTreeSet<ClusterId> = clusters.cloned().collect();
        clusters.iter().for_each(|id| _ = changed.entry(id.clone()).or_default());
        let user = request.map(|it| it.caller.split_once("/user/").map_or(it.caller.as_str(), |(_, name)| name));
        for (cluster, nodes) in &changed {
            let new = self.operations.get_mut(cluster).into_iter().flatten().rev().take_while(|it| it.number > last);
            new.for_each(|operation| operation.requester = user.map(str::to_owned));
            self.track_unrequested(cluster, nodes);
            let only = (!clusters.contains(cluster)).then_some(nodes);
            let open: Vec<u64> = self.open_operations(cluster).map(|it| it.number).collect();
            open.into_iter().for_each(|number| _ = self.settle(cluster, number, only));
        }
    }

    /// Opens operations for the work that Muster has started on `nodes` by itself.
    fn track_unrequested(&mut self, cluster: &ClusterId, nodes: &BTreeSet<NodeId>) {
        for kind in Kind::VARIANTS {
            let has_started = |id: &&NodeId| self.nodes.get(id).is_some_and(|it| kind.work().has_started(self, it));
            let started: BTreeSet<NodeId> = nodes.iter().filter(has_started).cloned().collect();
            if !started.is_empty() {
                self.track(*kind, cluster, started);
            }
        }
    }

    /// Records the new outcomes of an open operation. If `only` is given, no other target has changed.
    fn settle(&mut self, id: &ClusterId, number: u64, only: Option<&BTreeSet<NodeId>>) -> Option<()> {
        let (cluster, all) = (self.clusters.get(id)?, self.operations.get(id)?);
        let at = all.binary_search_by_key(&number, |it| it.number).ok()?;
        let (operation, work) = (&all[at], all[at].kind.work());
        let mut targets: Vec<(&NodeId, &Target)> = match only {
            Some(nodes) => nodes.iter().filter_map(|id| operation.targets.get_key_value(id)).collect(),
            None => operation.targets.iter().collect(),
        };
        targets.retain(|(_, target)| target.outcome.is_none() && !work.targets_names());
        let end = |(id, target): (&NodeId, &Target)| {
            let (name, outcome) = match self.target_node(operation, id, target) {
                Some(node) => work.target_outcome(self, cluster, node, target).map(|it| (node.label(), it))?,
                None => (target.name.clone(), Outcome::Failed(msg::target_gone())),
            };
            Some((id.clone(), Target { name, outcome: Some(outcome), ..target.clone() }))
        };
        let ended: Vec<(NodeId, Target)> = targets.into_iter().filter_map(end).collect();
        let (outcome, may_end) = (work.outcome(self, cluster), only.is_none() || !ended.is_empty());
        let operation = self.operations.get_mut(id)?.get_mut(at)?;
        operation.targets.extend(ended);
        let outcome = outcome.or_else(|| may_end.then(|| outcome_of_targets(operation)).flatten())?;
        self.record_patch_end(id, number, &outcome);
        self.end_operations(id, |it| it.number == number, &outcome);
        Some(())
    }

    /// Records that work of this kind has succeeded on a node whose record is about to be dropped.
    pub(crate) fn complete_target(&mut self, kind: Kind, cluster: &ClusterId, node: &NodeId, text: Message) {
        let mut all = self.operations.get_mut(cluster).into_iter().flatten();
        let operation = all.find(|it| it.kind == kind && it.is_pending(node));
        if let Some(target) = operation.and_then(|it| it.targets.get_mut(node)) {
            target.outcome = Some(Outcome::Succeeded(text));
        }
    }

    /// Ends the cluster's open operations that match `ends`, and their pending targets.
    pub(crate) fn end_operations(&mut self, cluster: &ClusterId, ends: impl Fn(&Operation) -> bool, outcome: &Outcome) {
        let Some(all) = self.operations.get_mut(cluster) else { return };
        for operation in all.iter_mut().filter(|it| it.is_open() && ends(it)) {
            for target in operation.targets.values_mut() {
                target.outcome.get_or_insert_with(|| outcome.clone());
                target.steps = Vec::new();
                target.machine = None;
                target.progress = StepProgress::default();
            }
            operation.outcome = Some(outcome.clone());
            operation.ended_ms = self.now_ms;
            operation.groups = Vec::new();
        }
        evict(all);
    }

    /// Ends the cluster's open operations, because its records may be outdated.
    pub(crate) fn abort_operations(&mut self, cluster: &ClusterId, cause: &Message) {
        self.end_operations(cluster, |_| true, &Outcome::Aborted(msg::operation_aborted(cause)));
        // A rollout is only paused, and a user must be able to follow or cancel it.
        if let Some(kind) = self.clusters.get(cluster).and_then(|it| it.maintenance.running()).map(|it| it.kind()) {
            self.track(kind, cluster, BTreeSet::new());
        }
    }
}

/// Returns the outcome of an operation that has targets, once none of them is pending.
fn outcome_of_targets(operation: &Operation) -> Option<Outcome> {
    let mut failed = Vec::new();
    for target in operation.targets.values() {
        let outcome = target.outcome.as_ref()?;
        failed
            .extend((!matches!(outcome, Outcome::Succeeded(_))).then(|| msg::detail(&target.name, outcome.message())));
    }
    (!operation.targets.is_empty()).then(|| match failed.is_empty() {
        true => Outcome::Succeeded(msg::operation_completed(&operation.kind)),
        false => Outcome::Failed(msg::operation_incomplete(&operation.kind, &Message::list(failed))),
    })
}

/// Drops the operations that ended first. Those of users and of Muster have separate limits, so that
/// routine work does not displace what users have requested.
fn evict(all: &mut Vec<Operation>) {
    for is_requested in [true, false] {
        let ended = all.iter().filter(|it| !it.is_open() && it.requester.is_some() == is_requested);
        let mut ended: Vec<_> = ended.map(|it| (it.ended_ms, it.number, it.targets.len())).collect();
        ended.sort_unstable();
        let mut targets = 0;
        for (newer, (_, number, count)) in ended.into_iter().rev().enumerate() {
            if newer >= limits::OPERATIONS_KEPT || targets >= limits::OPERATION_TARGETS_KEPT {
                all.retain(|it| it.number != number);
            }
            targets += count;
        }
    }
}
