//! Counts the batches of nodes that a step of maintenance needs within the pools' budgets.

use crate::{
    State,
    maintenance::{
        history::TimedStep,
        record::{Purpose, Stage},
    },
    record::{Cluster, Node, Role},
};

/// The nodes of one pool, or all control planes, that a step affects.
#[derive(Clone, Copy)]
struct Group {
    affected: u32,
    budget: u32,
}

impl Group {
    const fn batches(self) -> u32 {
        self.affected.div_ceil(self.budget)
    }

    fn batches_with_canary(self) -> u32 {
        self.affected.checked_sub(1).map_or(0, |affected| 1 + Self { affected, ..self }.batches())
    }
}

impl State {
    /// Counts the batches in which `step` handles the joined nodes that it affects, within their pools' budgets.
    pub fn batches(&self, cluster: &Cluster, step: TimedStep, is_affected: impl Fn(&Node) -> bool) -> u32 {
        let mut counts = vec![(0_u32, 0_u32); cluster.spec.pools.len()];
        for node in self.nodes_of(&cluster.id).filter(|node| node.has_joined()) {
            if let Some((size, affected)) = counts.get_mut(cluster.pool_index(node)) {
                (*size, *affected) = (*size + 1, *affected + u32::from(is_affected(node)));
            }
        }
        let (mut control_planes, mut workers) = (0, Vec::new());
        for (pool, (size, affected)) in cluster.spec.pools.iter().zip(&counts) {
            match pool.role {
                Role::ControlPlane => control_planes += affected,
                Role::Worker => workers.push(Group { affected: *affected, budget: pool.budget(*size).max(1) }),
            }
        }
        let longest = |batches: fn(Group) -> u32| workers.iter().copied().map(batches).max().unwrap_or(0);
        let canaries_first = || control_planes + workers.iter().map(|it| it.batches_with_canary()).sum::<u32>();
        match step {
            TimedStep::ProxyRestart => counts.iter().map(|(size, _)| size).sum(),
            TimedStep::KubeconfigSwitch => control_planes + longest(Group::batches),
            TimedStep::Rotation(_, Stage::Kubelets) | TimedStep::Cycle(Purpose::Reboot) => {
                control_planes.max(longest(Group::batches))
            }
            TimedStep::Cycle(_) => control_planes.max(longest(Group::batches_with_canary)),
            TimedStep::Conversion(Stage::Kubelets) => canaries_first(),
            TimedStep::Upgrade(stage)
            | TimedStep::Configuration(stage)
            | TimedStep::Conversion(stage)
            | TimedStep::Rotation(_, stage) => {
                match stage {
                    Stage::Check | Stage::Prepare | Stage::Settings | Stage::Publish => 1,
                    Stage::Snapshot => control_planes.min(1),
                    Stage::Etcd | Stage::ControlPlanes => control_planes,
                    Stage::Hosts => canaries_first(),
                    // The only control plane goes last.
                    Stage::Kubelets if self.control_planes(&cluster.id).count() == 1 => {
                        control_planes + longest(Group::batches_with_canary)
                    }
                    Stage::Kubelets => control_planes.max(longest(Group::batches_with_canary)),
                }
            }
        }
    }

    /// Counts the batches of a stage that the current run of the rollout has yet to begin.
    pub fn batches_of_stage(&self, cluster: &Cluster, stage: Stage) -> u32 {
        let (step, needs) = (cluster.timed_step(stage), cluster.needs());
        let skips_snapshot = cluster.maintenance.running().is_some_and(|rollout| rollout.options.no_snapshot);
        if stage == Stage::Snapshot && skips_snapshot {
            return 0;
        }
        // The stages of a rotation may overlap, so each is measured against all nodes.
        if matches!(step, TimedStep::Rotation(..)) {
            let updates_kubelets = cluster.pki.revisions.kubelet == cluster.pki.revisions.control_plane;
            return self.batches(cluster, step, |_| stage != Stage::Kubelets || updates_kubelets);
        }
        self.batches(cluster, step, |node| step.concerns(needs(node)))
    }
}
