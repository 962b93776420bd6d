//! Formatting of operations.

use jiff::Timestamp;
use muster_proto::admin::v1::{Operation, Rollout, operation::Outcome};

use crate::console::{CellColour, Table, about, age, format_timestamp, span};
use crate::show::listing::Item;
use crate::show::{Columns, Fields};

const COLUMNS: Columns = Columns { all: "ID CLUSTER KIND NODES STATE AGE REQUESTER MESSAGE", narrow: 7 };

/// Returns why the operation cannot continue, or an empty string if it can.
fn why_stopped(operation: &Operation) -> String {
    operation.stopped.as_ref().map(|problem| problem.summary()).unwrap_or_default()
}

/// Returns `Running`, `Stopped` or the operation's outcome.
pub fn state(operation: &Operation) -> &'static str {
    match (operation.done, operation.stopped.is_none()) {
        (true, _) => operation.outcome().as_str_name(),
        (false, true) => "Running",
        (false, false) => "Stopped",
    }
}

/// Returns who started the operation.
pub fn requester(operation: &Operation) -> String {
    if operation.requester.is_empty() { "(Muster)".to_owned() } else { operation.requester.clone() }
}

/// Formats the nodes that an operation acts on: `all`, the only node's name, or `3/8` if 3 have succeeded.
pub fn node_progress(it: &Operation) -> String {
    let done = it.targets.iter().filter(|target| target.outcome() == Outcome::Succeeded).count();
    match &it.targets[..] {
        [] => "all".to_owned(),
        [only] => only.node_name.clone(),
        all => format!("{done}/{}", all.len()),
    }
}

/// Formats the time that an operation still needs, such as `about 45s left`, if there is an estimate.
pub(super) fn remaining_time(operation: &Operation) -> Option<String> {
    let progress = operation.progress.filter(|progress| progress.remaining_seconds > 0)?;
    Some(format!("about {} left{}", about(progress.remaining_seconds), if progress.guess { " (a guess)" } else { "" }))
}

/// Formats how far an operation has come, such as `8 of 13 steps; about 45s left`. Empty if that is unknown.
pub fn progress_summary(operation: &Operation) -> String {
    let progress = operation.progress.filter(|progress| progress.steps > 1);
    let steps = progress.map(|progress| format!("{} of {} steps", progress.steps_done, progress.steps));
    steps.into_iter().chain(remaining_time(operation)).collect::<Vec<_>>().join("; ")
}

impl Item for Operation {
    const KIND: &'static str = "Operation";
    const LIST: &'static str = "OperationList";

    fn name(&self) -> String {
        format!("operation/{}", self.id)
    }

    fn table(items: &[Self], wide: bool, now: Timestamp) -> Table {
        let mut table = COLUMNS.table(wide);
        for it in items {
            let nodes = node_progress(it);
            let stopped = why_stopped(it);
            let message = [&it.message, &stopped, &it.stage].into_iter().find(|text| !text.is_empty());
            let (id, cluster, kind, age) =
                (it.id.clone(), it.cluster.clone(), it.r#type.clone(), age(it.created.as_ref(), now));
            let cells =
                [id, cluster, kind, nodes, state(it).into(), age, requester(it), message.cloned().unwrap_or_default()];
            let is_bad = it.outcome() == Outcome::Failed || it.stopped.is_some();
            table.row(COLUMNS.cut(wide, cells)).highlight("STATE", is_bad.then_some(CellColour::Bad));
        }
        table
    }

    fn next(&self) -> &str {
        self.stopped.iter().flat_map(|it| &it.fix).flat_map(|step| &step.commands).next().map_or("", String::as_str)
    }
}

/// Returns the fields of `muster describe operation`.
pub(super) fn fields(operation: &Operation) -> Fields {
    let mut fields = Fields::default();
    fields.add("ID", &operation.id).add("Kind", &operation.r#type).add("Cluster", &operation.cluster);
    fields.add("Requester", requester(operation)).add("Started", format_timestamp(operation.created.as_ref()));
    fields.add("State", state(operation));
    if operation.done {
        fields.add("Ended", format_timestamp(operation.ended.as_ref())).add("Outcome", &operation.message);
    } else {
        fields.add("Stage", &operation.stage).add("Progress", progress_summary(operation));
        fields.add("Retries", operation.retries.to_string());
        fields.add("Stopped", why_stopped(operation));
    }
    operation.waits.iter().for_each(|wait| _ = fields.add("Now", wait));
    let mut table = Table::new(["NODE", "OUTCOME", "MESSAGE"]);
    for target in &operation.targets {
        table.row([target.node_name.clone(), target.outcome().as_str_name().to_owned(), target.message.clone()]);
    }
    fields.table("Nodes", &table);
    fields
}

/// Builds the table of the stages that a rollout has started, with their durations.
pub(super) fn stage_table(rollout: &Rollout, now: Timestamp) -> Table {
    let mut table = Table::new(["STAGE", "TARGET", "STARTED", "TOOK"]);
    let ends = rollout.stages.iter().skip(1).map(|next| next.began.as_ref()).chain([rollout.ended.as_ref()]);
    for (stage, ended) in rollout.stages.iter().zip(ends) {
        let began = stage.began.as_ref();
        let took = match began.zip(ended) {
            Some((from, to)) => span(u64::try_from(to.seconds.saturating_sub(from.seconds)).unwrap_or_default()),
            None => format!("{} so far", age(began, now)),
        };
        let is_version = stage.generation == 0 || rollout.rotates_ca;
        let target = if is_version { stage.version.clone() } else { format!("generation {}", stage.generation) };
        table.row([stage.name.clone(), target, format_timestamp(began), took]);
    }
    table
}
