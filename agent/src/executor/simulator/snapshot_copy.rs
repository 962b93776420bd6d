//! The job `run-snapshot-copy` of a simulated machine. The snapshot is really downloaded and verified.
//!
//! The fault keywords `CopyFails`, `CopyLacksMemory` and `CopyLacksKms` make the job fail, skip it, and leave Secrets
//! unchecked. With `CopyHangs`, it runs until that keyword is removed.

use std::time::Duration;

use muster_model::JobArgument;
use muster_model::open_snapshot::Query;
use muster_model::snapshot_copy::{CopyPurpose, drill_summary};
use tokio::time::sleep;
use tonic::body::Body;
use tonic::codegen::http::{Response, StatusCode};

use super::{SimulatedMachine as _, Simulator};
use crate::clients::open_copy::CopyApi;
use crate::jobs::snapshot_copy::CopyError;
use crate::jobs::{Job, JobReporter, done, etcd_backup};
use crate::report::JobResult;

/// The interval between checks whether the fault `CopyHangs` has been removed.
const HANG_INTERVAL: Duration = Duration::from_millis(100);

/// The API server of a simulated copy, which has a version and no objects.
struct EmptyApi;

#[async_trait::async_trait]
impl CopyApi for EmptyApi {
    async fn answer(&self, query: &Query) -> Result<Response<Body>, String> {
        let (status, body) = match query.path.split('?').next() {
            Some("/version") => (StatusCode::OK, r#"{"gitVersion":"v0.0.0-simulated"}"#),
            _ => (StatusCode::NOT_FOUND, "a simulated snapshot has no objects"),
        };
        Response::builder().status(status).body(Body::new(body.to_owned())).map_err(|error| error.to_string())
    }
}

impl Simulator {
    /// Simulates a `run-snapshot-copy` job.
    pub(super) async fn run_snapshot_copy(&self, job: &Job, reporter: &JobReporter) -> JobResult {
        let JobArgument::SnapshotCopy(_) = &job.argument else { return JobResult::Failed(job.wrong_argument()) };
        match job.stop.run_until_cancelled(Box::pin(self.serve_copy(job, reporter))).await {
            Some(Ok(summary)) => JobResult::Succeeded(done(summary)),
            Some(Err(error)) if !job.stop.is_cancelled() => error.into_result(job),
            Some(Err(_)) | None => {
                drop(std::fs::remove_dir_all(job.state_dir.join("copy")));
                JobResult::Stopped
            }
        }
    }

    async fn serve_copy(&self, job: &Job, reporter: &JobReporter) -> Result<String, CopyError> {
        if self.has_fault("CopyLacksMemory") {
            return Err(CopyError::Skipped("simulated: memory is short".to_owned()));
        }
        let directory = job.state_dir.join("copy");
        Box::pin(etcd_backup::download(job, reporter, &directory)).await.map_err(CopyError::of_download)?;
        std::fs::remove_dir_all(&directory)?;
        while self.has_fault("CopyHangs") {
            sleep(HANG_INTERVAL).await;
        }
        if self.has_fault("CopyFails") {
            return Err(CopyError::Failed("simulated: cannot list secrets: no matching prefix found".to_owned()));
        }
        if matches!(&job.argument, JobArgument::SnapshotCopy(copy) if copy.purpose == CopyPurpose::Open) {
            return Ok(Box::pin(reporter.hold_open(&EmptyApi)).await);
        }
        let unchecked = Vec::from_iter(self.has_fault("CopyLacksKms").then(|| "secrets (KMS)".to_owned()));
        Ok(drill_summary("simulated: verified the download", &unchecked))
    }
}
