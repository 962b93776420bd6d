//! Shows the progress of an operation that a command waits for.
//!
//! Every output gets a line for each stage, and for each node that finishes one. A terminal also has a bar, with
//! a row for each activity below it. A log gets an activity only once it has lasted for a while.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressStyle};
use muster_proto::admin::v1::{
    Operation,
    operation::{FinishedStage, Outcome},
};

use super::output::{progress_summary, remaining_time};
use crate::console::{Console, plain, span};
use crate::exit::Failure;

/// How long an activity must last before a log shows it.
const LOGGED_AFTER: Duration = Duration::from_secs(10);
const BAR_TEMPLATE: &str = "{spinner} [{bar:30}] {prefix}{msg}";

/// What has been shown of one operation.
pub(super) struct ProgressDisplay {
    /// Hidden unless standard error is a terminal.
    bar: ProgressBar,
    stage: String,
    /// The nodes whose outcome has been printed.
    ended: BTreeSet<String>,
    /// The last stages that were printed, which a server may send again.
    finished: BTreeSet<(String, String, i64)>,
    /// The current activities, each with the time at which it began until it is printed.
    waits: BTreeMap<String, Option<Instant>>,
}

impl ProgressDisplay {
    pub(super) fn new(console: &Console) -> Self {
        let bar = console.progress_bar();
        if let Ok(style) = ProgressStyle::with_template(BAR_TEMPLATE) {
            bar.set_style(style.progress_chars("=> "));
        }
        bar.set_length(1);
        let (stage, ended, finished, waits) = Default::default();
        Self { bar, stage, ended, finished, waits }
    }

    /// Prints what has changed since the last call, and redraws the bar.
    ///
    /// # Errors
    /// See [`Console::data`].
    pub(super) fn update(&mut self, operation: &Operation, now: Instant, console: &mut Console) -> Result<(), Failure> {
        self.draw(operation);
        self.bar.clone().suspend(|| {
            self.print_finished_stages(operation, console);
            if operation.stage != self.stage && !operation.stage.is_empty() {
                let left = remaining_time(operation).map(|left| format!("; {left}")).unwrap_or_default();
                console.info(&plain(&format!("{} ({}): {}{left}", operation.id, operation.r#type, operation.stage)));
                self.stage.clone_from(&operation.stage);
            }
            self.print_waits(operation, now, console);
            self.print_outcomes(operation, console)
        })
    }

    fn draw(&self, operation: &Operation) {
        let progress = operation.progress.unwrap_or_default();
        self.bar.set_length(progress.steps.max(1).into());
        self.bar.set_position(progress.steps_done.into());
        self.bar.set_prefix(progress_summary(operation));
        self.bar.set_message(operation.waits.iter().map(|wait| format!("\n  {}", plain(wait))).collect::<String>());
    }

    fn print_finished_stages(&mut self, operation: &Operation, console: &mut Console) {
        for FinishedStage { node_name, stage, finished, seconds, trial_start } in &operation.finished_stages {
            let at = finished.unwrap_or_default();
            if self.finished.insert((
                node_name.clone(),
                stage.clone(),
                at.seconds * 1000 + i64::from(at.nanos) / 1_000_000,
            )) {
                console.info(&plain(&format!("{node_name}: finished {stage} in {}", span((*seconds).into()))));
                if !trial_start.is_empty() {
                    console.info(&plain(&format!("{node_name}: {trial_start}")));
                }
            }
        }
    }

    fn print_waits(&mut self, operation: &Operation, now: Instant, console: &mut Console) {
        self.waits.retain(|wait, _| operation.waits.contains(wait));
        for wait in &operation.waits {
            let unprinted = self.waits.entry(wait.clone()).or_insert(Some(now));
            let is_due = |since: &mut Instant| console.verbose || (!console.progress && now - *since >= LOGGED_AFTER);
            if unprinted.take_if(is_due).is_some() {
                console.info(&plain(wait));
            }
        }
    }

    fn print_outcomes(&mut self, operation: &Operation, console: &mut Console) -> Result<(), Failure> {
        for target in &operation.targets {
            let (name, message) = (plain(&target.node_name), plain(&target.message));
            match target.outcome() {
                // A retry can reopen a target.
                Outcome::Pending => _ = self.ended.remove(&target.node),
                _ if !self.ended.insert(target.node.clone()) => {}
                Outcome::Succeeded if console.is_human_readable() => console.data(&format!("node/{name} {message}"))?,
                _ => console.info(&format!("{name}: {message}")),
            }
        }
        Ok(())
    }
}

impl Drop for ProgressDisplay {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}

#[cfg(test)]
mod tests {
    use muster_proto::admin::v1::operation::Progress;

    use super::*;
    use crate::common_args::Format;
    use crate::console::testing::mk_console;

    fn upgrade(waits: &[&str]) -> Operation {
        let (id, r#type, stage) = ("op-1".into(), "upgrade".into(), "v1.34.3: kubelets".into());
        let progress = Some(Progress { steps_done: 8, steps: 13, remaining_seconds: 45, guess: false });
        let waits = waits.iter().map(|wait| (*wait).to_owned()).collect();
        Operation { id, r#type, stage, progress, waits, ..Operation::default() }
    }

    #[test]
    fn log_has_each_finished_stage_once_and_only_the_waits_that_last() {
        let (mut console, written) = mk_console(Format::Table);
        let (mut display, start) = (ProgressDisplay::new(&console), Instant::now());
        let finished =
            FinishedStage { node_name: "n1".into(), stage: "kubelets".into(), seconds: 12, ..FinishedStage::default() };
        let with_n1 = |waits| Operation { finished_stages: vec![finished.clone()], ..upgrade(waits) };
        let messages = [
            (0, upgrade(&["short", "long"])),
            (9, with_n1(&["short", "long"])),
            (10, with_n1(&["long"])),
            (30, upgrade(&["long", "short"])),
        ];
        for (seconds, operation) in &messages {
            display.update(operation, start + Duration::from_secs(*seconds), &mut console).unwrap();
        }
        assert_eq!(
            written.err(),
            "op-1 (upgrade): v1.34.3: kubelets; about 45s left\nn1: finished kubelets in 12s\nlong\n"
        );
    }

    #[test]
    fn bar_has_a_row_for_each_activity() {
        let (mut console, _) = mk_console(Format::Table);
        let mut display = ProgressDisplay::new(&console);
        display
            .update(&upgrade(&["n2: it is being drained", "n4: it is being uncordoned"]), Instant::now(), &mut console)
            .unwrap();
        assert_eq!((display.bar.position(), display.bar.length()), (8, Some(13)));
        assert_eq!(display.bar.prefix(), "8 of 13 steps; about 45s left");
        assert_eq!(display.bar.message(), "\n  n2: it is being drained\n  n4: it is being uncordoned");
    }
}
