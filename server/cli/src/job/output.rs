//! Formatting of jobs.

use jiff::Timestamp;
use muster_proto::admin::v1::{Job, job::State};

use crate::console::{CellColour, Table, age};
use crate::show::Columns;
use crate::show::listing::Item;

const COLUMNS: Columns = Columns { all: "ID NODE KIND STATE AGE EVIDENCE AFTER LOCK", narrow: 6 };

/// Builds the table for `get jobs`.
pub(crate) fn job_table(jobs: &[Job], wide: bool, now: Timestamp) -> Table {
    let mut table = COLUMNS.table(wide);
    for job in jobs {
        let cells = [
            job.id.clone(),
            job.node_name.clone(),
            format!("{} {}", job.kind, job.argument).trim_end().to_owned(),
            format!("{:?}", job.state()),
            age(job.created.as_ref(), now),
            job.evidence.clone(),
            job.after.clone(),
            job.lock.clone(),
        ];
        table
            .row(COLUMNS.cut(wide, cells))
            .highlight("STATE", (job.state() == State::Failed).then_some(CellColour::Bad));
    }
    table
}

impl Item for Job {
    const KIND: &'static str = "";
    const LIST: &'static str = "JobList";
    const CLUSTER: Option<fn(&Self) -> &str> = Some(|job| job.cluster.as_str());

    fn name(&self) -> String {
        format!("job/{}", self.id)
    }

    fn table(items: &[Self], wide: bool, now: Timestamp) -> Table {
        job_table(items, wide, now)
    }
}
