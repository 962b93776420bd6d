//! Conversions to kubeadm's layout. The machines have no layout: the model checks the order and the limits of the jobs.

use muster_model::conversion::{EtcdPod, LayoutChange};
use muster_server::maintenance::generations::{self, Observed};
use muster_state::{
    command::{ConvertCluster, StartRollout},
    conversion::Conversion,
    maintenance::record::Stage,
};

use super::*;

/// More ticks than a conversion takes.
const TICKS_MAX: usize = 400;

impl Model {
    /// Does what `muster cluster convert` does.
    pub(super) fn convert(&mut self) {
        if self.cluster().configuration.conversion.is_some() {
            self.start_rollout(&[], Urgency::Normal);
        } else if let Err(why) = self.begin_conversion() {
            self.last_refusal = why;
        }
    }

    fn begin_conversion(&mut self) -> Result<(), String> {
        let (state, cluster) = (&self.world.state, self.cluster());
        // The model's file changes without a report of it, so a fleet from a backup could not derive the settings.
        if state.nodes_ahead(cluster).next().is_some() || self.memory.is_outdated {
            return Err("the backup is older than the cluster".to_owned());
        }
        let observed = Observed::new(state, cluster, &cluster.spec);
        let generations =
            generations::for_conversion(&self.sealer, (cluster, &observed), &cluster.spec, &BTreeSet::new())
                .map_err(|error| error.to_string())?;
        let conversion = Conversion {
            generation: generations[0].number,
            layout: LayoutChange { etcd: Some(EtcdPod::default()) },
            kubeadm: cluster.spec.kubeadm.clone(),
            workers_only: String::new(),
        };
        let (revision, rollout) = (cluster.revision, StartRollout::automatic(cluster));
        let command = ConvertCluster { revision, conversion, generations, etcd_ca: None, rollout };
        let preview = command.check(state).and_then(|()| command.preview(state)).map_err(|it| it.to_string())?;
        let rollout = self.plan_rollout(command.rollout.clone(), preview, &[])?.ok_or("nothing to convert")?;
        self.request(ConvertCluster { rollout, ..command }, |_| {});
        Ok(())
    }

    fn is_converted(&self) -> bool {
        let configuration = &self.cluster().configuration;
        configuration.converted_ms != 0 && configuration.conversion.is_none() && configuration.pending.is_empty()
    }
}

/// Returns a history that ends when a conversion has reached `stage`.
fn until(stage: Stage) -> Vec<Op> {
    let mut model = Model::after(&[Op::Convert]);
    let ticks = (1..TICKS_MAX).find(|_| {
        model.run_op(Op::Tick(1));
        model.cluster().maintenance.running().is_some_and(|it| it.stages.iter().any(|entry| entry.stage == stage))
    });
    std::iter::once(Op::Convert).chain(std::iter::repeat_n(Op::Tick(1), ticks.unwrap())).collect()
}

#[test]
fn conversion_swaps_all_members_before_it_restarts_an_api_server_and_drains_nothing() {
    let (mut model, mut jobs) = (Model::after(&[Op::Convert]), Vec::new());
    model.settle_with(|model| {
        assert!((0..MACHINES).all(|at| !model.is_cordoned(at)), "{}", model.describe());
        for (at, node) in (0..MACHINES).filter_map(|at| Some((at, model.node(at)?))) {
            let new: Vec<_> = node.open_jobs().map(|job| (job.kind, at)).filter(|job| !jobs.contains(job)).collect();
            jobs.extend(new);
        }
    });
    model.assert_no_violation();
    assert!(model.is_converted(), "{}", model.describe());
    let expected = [&[JobKind::ConvertEtcd; 3][..], &[JobKind::UpdateControlPlane; 3], &[JobKind::ConvertKubelet; 6]];
    let expected = expected.concat();
    let kinds: Vec<JobKind> = jobs.into_iter().map(|(kind, _)| kind).filter(|kind| expected.contains(kind)).collect();
    assert_eq!(kinds, expected);
}

#[test]
fn conversion_completes_after_an_interruption_at_each_stage() {
    let interruptions: [&[Op]; 4] = [
        &[Op::ChangeLeader, Op::Tick(3), Op::Deliver(Delivery::Twice)],
        &[Op::Pause, Op::Settle, Op::Resume],
        &[Op::Cancel, Op::Settle, Op::Convert],
        &[Op::Inject(0, Fault::PoweredOff), Op::Tick(5), Op::Heal],
    ];
    for stage in [Stage::Prepare, Stage::Etcd, Stage::ControlPlanes, Stage::Kubelets] {
        let before = until(stage);
        for interruption in interruptions {
            let model = run(&[&before[..], interruption, &[Op::Settle]].concat());
            assert!(model.is_converted(), "{stage:?}, {interruption:?}: {}", model.describe());
        }
    }
}

#[test]
fn conversion_completes_after_a_fleet_restore() {
    let restore = [Op::Backup, Op::Tick(10), Op::RestoreFleet, Op::Settle, Op::Resume, Op::Settle];
    let model = Model::after(&[&until(Stage::Etcd)[..], &restore].concat()).recover();
    model.assert_no_violation();
    assert!(model.is_converted(), "{}", model.describe());
}

#[test]
fn cancelled_conversion_blocks_other_changes_once_it_has_changed_a_node() {
    let mut untouched = Model::after(&[Op::Pause, Op::Convert, Op::Cancel, Op::Resume, Op::Settle]);
    assert_eq!(untouched.cluster().configuration.conversion, None);
    assert_eq!(untouched.apply(&untouched.newest_file_with_running_keys()), Ok(()));

    let mut model = Model::after(&[&until(Stage::Kubelets)[..], &[Op::Cancel, Op::Settle]].concat());
    let refusal = model.apply(&ClusterFile { max_pods: 77, ..model.accepted.clone() }).unwrap_err();
    assert!(refusal.contains("muster cluster convert"), "{refusal}");
}

#[test]
fn only_snapshots_from_after_the_conversion_are_restored() {
    let mut model = Model::after(&[Op::Snapshot, Op::Settle]);
    let before = model.cluster().snapshots.kept.last().unwrap().number;
    model.run_ops(&[Op::Convert, Op::Settle]);
    model.restore_cluster(before);
    assert!(model.last_refusal.contains("before the cluster's conversion"), "{}", model.last_refusal);
    model.run_ops(&[Op::Snapshot, Op::Settle, Op::RestoreCluster(0)]);
    assert!(model.cluster().is_restoring(), "{}", model.last_refusal);
    model.recover().assert_no_violation();
}
