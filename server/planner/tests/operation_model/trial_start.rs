//! The trial start of a rollout's new API server.

use muster_model::maintenance::trial_start::FAILED;
use muster_state::maintenance::record::Stage;

use super::*;

const REJECTION: &str = "unrecognized feature gate";

/// Returns the rollouts whose trial start fails. It runs on the first control plane.
pub(super) fn failed_trial_starts() -> [Vec<Op>; 2] {
    [Op::Upgrade(Urgency::Normal), Op::Apply(Edit::ApiServer)].map(|op| vec![Op::Inject(0, Fault::FailingTrial), op])
}

impl Model {
    /// Runs the trial start on machine `at`.
    pub(super) fn try_api_server(&mut self, at: usize) -> Result<(), String> {
        if self.machines[at].faults.remove(&Fault::FailingTrial) { Err(format!("{FAILED}{REJECTION}")) } else { Ok(()) }
    }

    fn passed_trial_starts(&self) -> usize {
        self.world.state.events.iter().filter(|it| it.message.to_string().contains("passed its trial start")).count()
    }
}

#[test]
fn failed_trial_start_stops_the_rollout_before_any_machine_changes() {
    let files = |model: &Model| -> Vec<_> {
        model.members().map(|it| (it.disk.api_server_version.clone(), it.disk.updates, it.evicted)).collect()
    };
    for rollout in failed_trial_starts() {
        let mut model = run(&[&rollout[..], &[Op::Settle]].concat());
        assert_eq!(model.cluster().maintenance.stage(), Some(Stage::Prepare), "{}", model.describe());
        assert_eq!(files(&model), files(&RUNNING));
        let printed = model.printed();
        assert!(printed.contains(REJECTION) && printed.contains("--no-trial-start"), "{printed}");

        model.run_ops(&[Op::Retry(0), Op::Settle]);
        assert!(model.is_applied() && model.passed_trial_starts() == 1, "{}", model.describe());
    }
}

#[test]
fn only_a_rollout_that_changes_the_control_planes_has_a_trial_start() {
    let rollouts = [
        (Op::Upgrade(Urgency::Normal), 1),
        (Op::Apply(Edit::ApiServer), 1),
        (Op::Apply(Edit::Kubelet), 0),
        (Op::Apply(Edit::Host), 0),
        (Op::RotateCa(Mode::Compromised), 0),
    ];
    for (op, trials) in rollouts {
        assert_eq!(run(&[op, Op::Settle]).passed_trial_starts(), trials, "{op:?}");
    }
}
