//! Finds what each wait is for, and the work that waits in a cycle.

use std::collections::{BTreeMap, BTreeSet};

use muster_state::{
    Blocker, Phase, State,
    disruption::Rule,
    maintenance::record::Step,
    record::{Cluster, Node},
};

use super::{MaintenancePlan, NodeView, Wait, Work};

/// What a wait is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Holder {
    /// Other work of the cluster.
    Work(Work),
    /// A user's command.
    User,
    /// The machine at this index, which stays cordoned until a user uncordons it.
    Cordon(usize),
    /// The time, an agent, a machine or the cluster itself.
    Environment,
}

/// Derives the holders of the waits of one plan.
pub struct Holders<'a> {
    state: &'a State,
    cluster: &'a Cluster,
    planned: &'a MaintenancePlan<'a>,
    now_ms: u64,
}

impl<'a> Holders<'a> {
    /// Wraps the plan that was made for `cluster` at `now_ms`.
    #[must_use]
    pub const fn new(state: &'a State, cluster: &'a Cluster, planned: &'a MaintenancePlan<'a>, now_ms: u64) -> Self {
        Self { state, cluster, planned, now_ms }
    }

    /// Returns what `wait` is for. It has at least one holder.
    #[must_use]
    pub fn of_wait(&self, wait: Wait) -> BTreeSet<Holder> {
        let view = &self.planned.view;
        let holders = match wait {
            Wait::Failed(_) | Wait::PublicationFailed | Wait::EtcdTooOld | Wait::NodeAhead => [Holder::User].into(),
            Wait::Deadlock | Wait::LeftBehind(_) | Wait::Paused => [Holder::User].into(),
            Wait::Budget(pool) => {
                let mut down = self.machines(|it| it.pool == pool && it.availability.is_down());
                down.extend(self.state.vacant_places(self.cluster).next().map(|_| Holder::Environment));
                down
            }
            Wait::Domain(at) => self.machines(|it| it.holds_domain && it.domain != view.nodes[at].domain),
            Wait::LastNode(_) => self.machines(|it| view.pools[it.pool].usage.is_emptied() && it.is_in_cycle()),
            Wait::Canary(pool) => self.machines(|it| it.pool == pool && it.is_in_cycle() && !it.awaits_job()),
            Wait::Objects(_) => self.machines(|it| it.gated_pool.is_some() && it.is_in_cycle()),
            Wait::Workers(_) => self.machines(|it| !it.is_control_plane() && it.is_in_cycle()),
            Wait::ControlPlanes(at) | Wait::Recovery(at) => self.peer_of(at).into_iter().collect(),
            Wait::Removal(at) => self.of_removal(at).into_iter().collect(),
            Wait::Unable(at) if !self.planned.nodes[at].has_joined() => [self.of_machine(at)].into(),
            Wait::Unable(_) | Wait::Unhealthy(_) | Wait::Pods(_) | Wait::Return(_) | Wait::Job(_) => BTreeSet::new(),
            Wait::Uncordon(_) | Wait::Verify(_) | Wait::Drains(_) | Wait::KeyCheck(_) | Wait::Window => BTreeSet::new(),
            Wait::Order => BTreeSet::new(),
            Wait::Leases | Wait::Addons | Wait::Dns | Wait::Etcd | Wait::Publication => BTreeSet::new(),
            Wait::VirtualIp | Wait::Snapshot | Wait::Settings | Wait::Sync => BTreeSet::new(),
        };
        if holders.is_empty() { [Holder::Environment].into() } else { holders }
    }

    /// Returns the indexes of the drained machines that work waits for, where no other work will make room.
    #[must_use]
    pub fn blocking_cordons(&self) -> BTreeSet<usize> {
        let mut blocking = BTreeSet::new();
        // A large pool has thousands of waits, and most clusters have no such machine.
        if self.planned.view.nodes.iter().all(|it| it.step() != Some(Step::Held)) {
            return blocking;
        }
        for holders in self.planned.plan.waits.iter().map(|wait| self.of_wait(*wait)) {
            if !holders.iter().any(|holder| matches!(holder, Holder::Work(_))) {
                blocking
                    .extend(holders.iter().filter_map(|it| if let Holder::Cordon(at) = it { Some(at) } else { None }));
            }
        }
        blocking
    }

    /// Returns a cycle among the work that waits only for other such work, or nothing.
    pub(super) fn deadlock(&self) -> Vec<Work> {
        let mut stuck = self.waiting_work();
        loop {
            let waiting: BTreeSet<Holder> = stuck.keys().map(|work| Holder::Work(*work)).collect();
            stuck.retain(|_, holders| holders.is_subset(&waiting));
            if stuck.len() == waiting.len() {
                break;
            }
        }
        let (mut path, mut next) = (Vec::new(), stuck.keys().next().copied());
        while let Some(work) = next {
            if let Some(start) = path.iter().position(|earlier| *earlier == work) {
                return path.split_off(start);
            }
            path.push(work);
            next = stuck[&work].iter().find_map(|holder| if let Holder::Work(it) = holder { Some(*it) } else { None });
        }
        Vec::new()
    }

    /// Returns the holders of all work that waits.
    fn waiting_work(&self) -> BTreeMap<Work, BTreeSet<Holder>> {
        let (mut all, mut known) = (BTreeMap::<Work, BTreeSet<Holder>>::new(), BTreeMap::new());
        for (work, wait) in &self.planned.plan.waiters {
            let holders = all.entry(*work).or_default();
            // One holder outside settles the question, and a large pool has thousands of waits.
            if !holders.contains(&Holder::Environment) {
                holders.extend(known.entry(*wait).or_insert_with(|| self.of_wait(*wait)).iter());
            }
        }
        for (at, machine) in self.planned.view.nodes.iter().enumerate() {
            if let Some(holder) = self.of_join(at) {
                all.entry(Work::Machine(at)).or_default().insert(holder);
            }
            let is_awaited = machine.is_updating() || (machine.has_work() && machine.needs != Default::default());
            if is_awaited && self.planned.view.rollout.is_some() {
                all.entry(Work::Rollout).or_default().insert(Holder::Work(Work::Machine(at)));
            }
        }
        // A machine can be among the holders of its own wait, as when it is down and its pool's budget is used up.
        all.retain(|work, holders| {
            holders.remove(&Holder::Work(*work));
            !holders.is_empty()
        });
        all
    }

    /// Returns what would bring back each of the machines that match.
    fn machines(&self, matches: impl Fn(&NodeView) -> bool) -> BTreeSet<Holder> {
        let all = self.planned.view.nodes.iter().enumerate();
        all.filter(|(_, machine)| matches(machine)).map(|(at, _)| self.of_machine(at)).collect()
    }

    fn of_machine(&self, at: usize) -> Holder {
        let machine = &self.planned.view.nodes[at];
        let is_under_way = machine.is_in_cycle() || machine.leaving.is_some() || !self.planned.nodes[at].has_joined();
        if is_under_way {
            Holder::Work(Work::Machine(at))
        } else if machine.step() == Some(Step::Held) {
            Holder::Cordon(at)
        } else {
            Holder::Environment
        }
    }

    fn position(&self, matches: impl Fn(&Node) -> bool) -> Option<usize> {
        self.planned.nodes.iter().position(|node| matches(node))
    }

    /// Returns the other control plane that the one at index `at` waits for.
    fn peer_of(&self, at: usize) -> Option<Holder> {
        let Self { state, cluster, planned, now_ms } = *self;
        let node = planned.nodes[at];
        let violation = |rule| state.violation(rule, cluster, Some(node), now_ms);
        let peer = match violation(Rule::Exclusion).or_else(|| violation(Rule::Quorum)) {
            Some(Blocker::Busy(name, _) | Blocker::Joining(name)) => self.position(|other| other.label() == name),
            // The name may be that of an etcd member, which a new node of that name does not bring back.
            Some(Blocker::Down(name, _)) => self.position(|other| other.label() == name && other.has_joined()),
            Some(Blocker::Paused(_) | Blocker::Unable(..) | Blocker::Waiting(_)) => None,
            None => {
                let is_busy = |other: &NodeView| other.is_control_plane() && other.is_in_cycle();
                let busy = planned.view.nodes.iter().enumerate().position(|(other, it)| other != at && is_busy(it));
                let absent = state.absent_control_plane(cluster, node);
                busy.or_else(|| self.position(|other| Some(other.label().as_str()) == absent.map(|it| it.as_str())))
            }
        };
        peer.map(|at| self.of_machine(at))
    }

    /// Returns the work that the removal of the machine at index `at` waits for.
    fn of_removal(&self, at: usize) -> Option<Holder> {
        let removal = self.planned.nodes[at].maintenance.removal.as_ref()?;
        let awaits_replacement = removal.replacement.is_some() && !removal.is_final;
        (awaits_replacement && self.state.rollout_holds_joins(self.cluster)).then_some(Holder::Work(Work::Rollout))
    }

    /// Returns the work that the machine at index `at` waits for before it begins its join.
    fn of_join(&self, at: usize) -> Option<Holder> {
        let node = self.planned.nodes[at];
        if !node.is_control_plane() || node.phase != Phase::WaitingForToken {
            None
        } else if let Some(old) = self.state.replaced_by(node) {
            self.position(|other| other.id == old.id).map(|old| Holder::Work(Work::Machine(old)))
        } else {
            self.state.rollout_holds_joins(self.cluster).then_some(Holder::Work(Work::Rollout))
        }
    }
}

impl NodeView {
    /// Checks whether the machine has maintenance of its own, which a rollout lets finish first.
    fn has_work(&self) -> bool {
        self.is_in_cycle() || self.request.is_some() || self.leaving.is_some()
    }

    /// Checks whether the machine is drained, and its job has not begun.
    fn awaits_job(&self) -> bool {
        self.step() == Some(Step::Drained)
    }
}
