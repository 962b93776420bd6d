//! Has a custodian do one task for an operator who waits for it.

use std::time::Duration;

use muster_state::{
    ClusterId, JobId, NodeId, State,
    command::OpenTask,
    record::{JobKind, JobState, Node, Task},
};
use tokio::time::timeout;

use super::Server;

/// The timeout: enough for two short kubectl calls and the round trip.
const ANSWER_WITHIN: Duration = Duration::from_secs(25);

/// The attached control plane that would do a task of that kind.
///
/// # Errors
/// A sentence on why there is none.
pub fn choose(state: &State, cluster: &ClusterId, kind: JobKind) -> Result<NodeId, String> {
    let is_attached = |node: &Node| node.attached.is_some();
    match state.custodian_for(cluster, kind, is_attached) {
        Some(node) => Ok(node.id.clone()),
        None if state.custodian_among(cluster, is_attached).is_some() => {
            Err(format!("the agents of its control planes are too old for the job {kind}: upgrade one of them"))
        }
        None => Err("no joined control plane's agent is attached, and nobody else can ask the cluster".to_owned()),
    }
}

/// Returns once the task is done.
///
/// # Errors
/// A sentence: why it failed, or why nobody could be asked.
pub async fn run(server: &Server, cluster: &ClusterId, task: Task) -> Result<(), String> {
    let custodian = server.ledger.read(|state| choose(state, cluster, task.kind()))?;
    let task = OpenTask { cluster: cluster.clone(), task, custodian: custodian.clone() };
    let id = JobId::numbered(server.ledger.propose(task).await.map_err(|err| err.to_string())?);
    let ended = |state: &State| match state.nodes.get(&custodian).and_then(|node| node.job(&id)) {
        Some(job) if job.is_open() => None,
        Some(job) if job.state == JobState::Done => Some(Ok(())),
        Some(job) => Some(Err(job.evidence.message.clone())),
        None => Some(Err("its custodian was taken away meanwhile; try again".to_owned())),
    };
    let answer = timeout(ANSWER_WITHIN, server.ledger.until(|_| true, ended)).await;
    answer.map_err(|_| "its custodian has not answered in time")?.map_err(|stopped| stopped.to_string())?
}
