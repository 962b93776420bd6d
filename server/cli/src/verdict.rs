//! Fetches the verdict on a fleet's health, which a server computes.

pub use muster_health::{Outage, cluster_summaries, disconnected_reason};
use muster_model::maintenance::label_selector::LabelSelector;
pub use muster_proto::MachineState;
use muster_proto::admin::v1::{GetStatusRequest, Status};
pub use muster_proto::admin::v1::{
    Problem, Verdict,
    problem::{Kind, Severity},
};

use crate::client::Session;
use crate::console::plain;
use crate::exit::{Exit, Failure};

/// Fetches the fleet's status and its [`printable`] verdict. A `selector` limits the verdict to the
/// clusters that it matches.
///
/// # Errors
/// Fails if no server responds, or the servers reject this user.
pub(crate) async fn fetch(session: &Session, selector: Option<&LabelSelector>) -> Result<(Status, Verdict), Failure> {
    let get = async |confirmed| {
        let cluster_selector = selector.map(|selector| selector.as_str().to_owned()).unwrap_or_default();
        let request = GetStatusRequest { confirmed, verdict: true, cluster_selector, ..GetStatusRequest::default() };
        session.call(async |client| client.fleet().get_status(request.clone()).await).await
    };
    // Prefer a server with quorum, because a partitioned server does not represent the fleet.
    let mut status: Status = match get(true).await {
        Err(failure) if failure.exit == Exit::Unreachable => get(false).await.map_err(|_| failure)?,
        result => result?,
    };
    let missing = || Failure::new(Exit::Conflict, "the server did not report the fleet's health; upgrade it");
    let verdict = status.verdict.take().ok_or_else(missing)?;
    Ok((status, printable(verdict)))
}

/// Escapes a verdict's text for the terminal. Also resets the enum values that this version does not
/// know, because they cannot be serialized to JSON.
pub fn printable(mut verdict: Verdict) -> Verdict {
    verdict.sentence = plain(&verdict.sentence);
    verdict.end_of_life = verdict.end_of_life.iter().map(|line| plain(line)).collect();
    for problem in &mut verdict.problems {
        (problem.kind, problem.severity) = (i32::from(problem.kind()), i32::from(problem.severity()));
        let of_fix = problem.fix.iter_mut().flat_map(|step| step.commands.iter_mut().chain([&mut step.text]));
        let own = [&mut problem.subject, &mut problem.what, &mut problem.reason];
        for text in own.into_iter().chain(of_fix).chain(&mut problem.effects).chain(&mut problem.check) {
            *text = plain(text);
        }
    }
    verdict
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn verdict_of_a_hostile_or_newer_server_is_escaped_and_counts_as_broken() {
        let text = "\u{1b}[2J";
        let problem = Problem {
            kind: 7,
            severity: 7,
            ..Problem::new(Kind::Failed, text, text, text, muster_proto::fix!["{text}"])
        };
        let (sentence, problems, end_of_life) = (text.into(), vec![problem], vec![text.into()]);
        let verdict = printable(Verdict { sentence, problems, end_of_life, ..Verdict::default() });
        let json = serde_json::to_string(&verdict).unwrap();
        assert!(!json.contains("u001b") && json.contains(r#""severity":"broken""#), "{json}");
    }
}
