//! The outcome of a command for each of several clusters.

use muster_proto::admin::v1::Operation;
use serde::Serialize;
use serde_json::Value;

use crate::common_args::Format;
use crate::console::{CellColour, Console, Document, Table, plain};
use crate::exit::{Exit, Failure};

/// How far the change of one cluster has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, strum::Display)]
pub(super) enum Outcome {
    /// The change is possible, and has not been submitted.
    Planned,
    /// The command does not apply to the cluster.
    Skipped,
    /// The plan has failed.
    Blocked,
    /// The command has not seen the end of the cluster's operations.
    Running,
    Succeeded,
    Failed,
}

/// One cluster's row of a [`Report`].
#[derive(Serialize)]
pub(super) struct ClusterOutcome {
    pub(super) cluster: String,
    pub(super) outcome: Outcome,
    pub(super) message: String,
    /// The server's plan, or null.
    plan: Value,
    /// The server's response to the change, or null.
    pub(super) result: Value,
    pub(super) operations: Vec<Operation>,
    #[serde(skip)]
    failure: Option<Failure>,
}

impl ClusterOutcome {
    pub(super) fn planned(cluster: String, message: String, plan: Value) -> Self {
        let (result, operations) = (Value::Null, Vec::new());
        Self { cluster, outcome: Outcome::Planned, message, plan, result, operations, failure: None }
    }

    pub(super) fn fail(&mut self, outcome: Outcome, failure: Failure) {
        self.message.clone_from(&failure.message);
        (self.outcome, self.failure) = (outcome, Some(failure));
    }
}

/// The outcomes of all clusters. JSON and YAML output has it as a `ClusterOutcomeList`.
#[derive(Default, Serialize)]
pub(super) struct Report {
    pub(super) items: Vec<ClusterOutcome>,
}

impl Report {
    /// Returns why the plans allow no change, if that is so.
    pub(super) fn refusal(&self) -> Option<Failure> {
        if self.items.iter().all(|row| row.outcome == Outcome::Skipped) {
            return Some(Failure::new(Exit::Conflict, "the command applies to none of the selected clusters"));
        }
        self.combine_failures("nothing was changed, because the plan has failed for")
    }

    /// Returns the failure of the command, if a change has failed.
    pub(super) fn failure(&self) -> Option<Failure> {
        self.combine_failures("the change has failed for")
    }

    /// Returns a failure that lists those of all clusters, with the exit code and the hint of the first.
    fn combine_failures(&self, lead: &str) -> Option<Failure> {
        let failed: Vec<(&str, &Failure)> =
            self.items.iter().filter_map(|row| Some((row.cluster.as_str(), row.failure.as_ref()?))).collect();
        let first = failed.first()?.1.clone();
        let mut lines = vec![format!("{lead} {} of {} clusters:", failed.len(), self.items.len())];
        lines.extend(failed.iter().map(|(cluster, failure)| format!("{}: {}", plain(cluster), failure.message)));
        Some(Failure { message: lines.join("\n"), ..first })
    }

    /// Prints the plans in a machine-readable format. Their text has been printed already.
    pub(super) fn print_plans(&self, console: &mut Console) -> Result<(), Failure> {
        if console.is_human_readable() { Ok(()) } else { self.print_outcomes(console) }
    }

    pub(super) fn print_outcomes(&self, console: &mut Console) -> Result<(), Failure> {
        match console.format {
            Format::Json | Format::Yaml => console.document(&Document::new("ClusterOutcomeList", self)),
            Format::Name => {
                self.items.iter().try_for_each(|row| console.data(&plain(&format!("cluster/{}", row.cluster))))
            }
            Format::Table | Format::Wide => {
                console.table(&self.table())?;
                if self.items.iter().any(|row| row.outcome == Outcome::Running) {
                    console.next("to see what each cluster waits for: muster status");
                }
                Ok(())
            }
        }
    }

    fn table(&self) -> Table {
        let mut table = Table::new(["CLUSTER", "OUTCOME", "MESSAGE"]);
        for row in &self.items {
            let colour = match row.outcome {
                Outcome::Succeeded => Some(CellColour::Good),
                Outcome::Running => Some(CellColour::Pending),
                Outcome::Blocked | Outcome::Failed => Some(CellColour::Bad),
                Outcome::Planned | Outcome::Skipped => None,
            };
            let message = row.message.lines().map(str::trim).collect::<Vec<_>>().join(" ");
            table.row([row.cluster.clone(), row.outcome.to_string(), message]).highlight("OUTCOME", colour);
        }
        table
    }
}
