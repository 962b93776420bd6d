//! Histories in which a recovery needs new host settings, or meets a change of the encryption keys.

use muster_model::maintenance::upgrade::CLEARED_KEYS_VALID_MS;

use super::*;
use muster_server::{join::instruction, maintenance::wire};

const LOSE_QUORUM: [Op; 4] =
    [Op::Snapshot, Op::Inject(1, Fault::PoweredOff), Op::Inject(2, Fault::PoweredOff), Op::Settle];

impl Model {
    fn configuration_reason(&self) -> String {
        self.world.state.configuration_condition(self.cluster()).reason
    }

    /// Checks that the cluster has accepted a second file, and that all its nodes run the last one.
    #[track_caller]
    fn assert_runs_new_file(&self) {
        self.assert_no_violation();
        let has_file = self.files.len() > 1 && self.members().all(|it| it.has(&self.accepted));
        assert!(has_file && self.is_applied(), "{}", self.describe());
    }
}

#[test]
fn host_settings_are_stored_without_the_api_and_rolled_out_after_the_restore() {
    let mut model = run(&[&LOSE_QUORUM[..], &[Op::Apply(Edit::Host), Op::Settle]].concat());
    assert_eq!(model.configuration_reason(), "RolloutDeferred", "{}", model.describe());
    let revision = model.cluster().revision;
    model.apply(&model.accepted.clone()).unwrap();
    assert_eq!(model.cluster().revision, revision, "the same file changes nothing");
    model.run_ops(&[Op::RestoreCluster(0), Op::Settle]);
    model.assert_runs_new_file();
}

#[test]
fn host_settings_are_accepted_at_every_stage_of_a_restore() {
    for ticks in 0..12 {
        let restore = [Op::Snapshot, Op::RestoreCluster(0), Op::Tick(ticks)];
        run(&[&restore[..], &[Op::Apply(Edit::Host), Op::Settle]].concat()).assert_runs_new_file();
    }
}

#[test]
fn machines_of_a_restore_get_the_host_settings_of_a_rollout_that_it_has_ended() {
    let ended = [Op::Snapshot, Op::Pause, Op::Apply(Edit::Host), Op::RestoreCluster(0), Op::Settle];
    let model = run(&ended);
    let updated = model.members().filter(|it| it.has(&model.accepted));
    assert_eq!(updated.count(), 2, "{}", model.describe());
}

#[test]
fn deferred_host_settings_replace_a_rollout_that_the_outage_has_stopped() {
    let stopped = [&[Op::Pause, Op::Apply(Edit::Host)][..], &LOSE_QUORUM].concat();
    let model = run(&[&stopped[..], &[Op::Apply(Edit::Host), Op::Heal, Op::Resume, Op::Settle]].concat());
    assert_eq!(model.files.len(), 3, "{}", model.describe());
    model.assert_runs_new_file();
}

#[test]
fn other_changes_of_a_deferred_file_wait_until_it_is_applied_again() {
    let mut model = Model::after(&LOSE_QUORUM);
    let without_host_settings = ClusterFile { max_pods: 7, ..model.accepted.clone() };
    model.apply(&without_host_settings).unwrap_err();
    let file = ClusterFile { sysctl: 7, ..without_host_settings };
    model.apply(&file).unwrap();
    model.run_ops(&[Op::RestoreCluster(0), Op::Settle]);
    assert_eq!(model.configuration_reason(), "RolloutBlocked", "{}", model.describe());
    assert!(model.members().all(|it| it.disk.content.max_pods != 7), "{}", model.describe());
    model.apply(&file).unwrap();
    model.run_op(Op::Settle);
    model.assert_runs_new_file();
}

#[test]
fn snapshot_from_before_a_change_of_host_settings_needs_no_cluster_file() {
    let changed = [Op::Snapshot, Op::Apply(Edit::Host), Op::Settle];
    run(&[&changed[..], &[Op::RestoreCluster(usize::MAX), Op::Settle]].concat()).assert_runs_new_file();
}

#[test]
fn snapshot_from_any_moment_of_a_key_rotation_is_restored_with_all_control_planes() {
    let mut with_unused_key = 0;
    for ticks in (0..60).step_by(4) {
        let rotation = [Op::Apply(Edit::AddKey), Op::Tick(ticks), Op::Pause, Op::Tick(4), Op::Snapshot];
        let model = run(&[&rotation[..], &[Op::RestoreCluster(0), Op::Settle]].concat());
        assert!(model.cluster().restore.is_some() && model.healthy_members() == 3, "{}", model.describe());
        with_unused_key += model.cluster().restore.iter().filter(|it| it.unused_keys.is_some()).count();
    }
    assert!(with_unused_key > 0, "no snapshot had a key that joining control planes lack");
}

#[test]
fn agent_that_returns_late_is_not_allowed_to_remove_a_key() {
    let mut model = Model::after(&[&ADD_KEY[..], &REMOVE_KEY[..2]].concat());
    let allowed_keys = |model: &Model| {
        let jobs = instruction::for_node(&model.world.state, &model.machines[0].id).unwrap().jobs;
        jobs.iter().filter_map(|job| job.argument.update_target()).map(|it| it.cleared_keys.len()).sum::<usize>()
    };
    let status =
        |model: &Model| wire::of_cluster(&model.world.state, model.cluster(), model.world.now_ms).unwrap().key_removal;
    for _ in 0..100 {
        if allowed_keys(&model) == 0 {
            model.tick();
        }
    }
    model.run_ops(&[Op::Inject(0, Fault::PoweredOff), Op::Tick(2)]);
    assert!(allowed_keys(&model) == 1 && status(&model).contains("cp0 may remove"), "{}", model.describe());
    model.world.now_ms += CLEARED_KEYS_VALID_MS;
    model.run_op(Op::Heal);
    model.observe();
    assert!(allowed_keys(&model) == 0 && status(&model).contains("scanned again"), "{}", model.describe());
}

#[test]
fn target_of_a_restore_is_not_removed_like_a_machine_that_never_joined() {
    let off = [Op::Snapshot, Op::Inject(2, Fault::PoweredOff), Op::Inject(0, Fault::PoweredOff)];
    let mut model = Model::after(&[&off[..], &[Op::RestoreCluster(0)]].concat());
    while model.cluster().is_restoring() {
        model.run_op(Op::Remove(1, Urgency::Normal));
        assert!(model.node(1).is_some() && model.last_refusal.contains("restored"), "{}", model.describe());
        model.run_op(Op::Tick(1));
        model.assert_no_violation();
    }
    model.recover().assert_no_violation();
}
