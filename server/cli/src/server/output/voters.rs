//! Describes how many voter failures a fleet can tolerate.

use muster_proto::admin::v1::{Server, server::State as ServerState};
use muster_proto::{Fix, fix};

/// The number of voters in a fleet, and how many of them are reachable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Voters {
    count: usize,
    /// Number of reachable voters. Only the leader has this information, so it is `None` if no
    /// leader was reached.
    answering: Option<usize>,
}

impl Voters {
    /// Counts the current voters among `servers`.
    pub(crate) fn from_servers(servers: &[Server]) -> Self {
        let voters = || servers.iter().filter(|server| server.role == "voter");
        let is_known = voters().all(|server| server.state() != ServerState::Unknown);
        let answering = is_known.then(|| voters().filter(|server| server.state() != ServerState::Unreachable).count());
        Self { count: voters().count(), answering }
    }

    /// Counts the voters after server `promoted` is promoted, assuming that all of them are
    /// reachable.
    pub(crate) fn after_promotion(servers: &[Server], promoted: u64) -> Self {
        let count = servers.iter().filter(|server| server.wanted == "voter" || server.id == promoted).count();
        Self { count, answering: Some(count) }
    }

    /// Returns how many more voters can fail before quorum is lost, given that `answering` voters
    /// are reachable. Returns `None` if quorum is already lost.
    fn failure_tolerance(self, answering: usize) -> Option<usize> {
        answering.checked_sub(self.count / 2 + 1)
    }

    /// Returns a warning with advice if the fleet's fault tolerance should be improved.
    pub(crate) fn warning(self) -> Option<String> {
        self.advice().map(|(what, fix)| format!("{what}; {}", muster_proto::fix_sentence(&fix)))
    }

    /// Returns a warning and a suggested fix, as separate strings, if the fleet's fault tolerance
    /// should be improved.
    pub(crate) fn advice(self) -> Option<(String, Fix)> {
        let (count, answering) = (self.count, self.answering?);
        let more = fix!["to make another server a voter" => "muster server promote ID"];
        let (what, fix) = match (count, self.failure_tolerance(answering)) {
            (0 | 1, _) => return None,
            (_, None) => (
                format!("{answering} of {count} voters are reachable, but {} are needed", count / 2 + 1),
                fix!["if the others are lost for good, stop this server and run there" => "muster fleet storage force-new-cluster"],
            ),
            (2, _) => ("2 voters are worse than one: if either is lost, the fleet stops".to_owned(), more),
            (_, Some(0)) if answering < count => (
                format!("{answering} of {count} voters are reachable: if one more is lost, the fleet stops"),
                fix!["restore the lost voters, or replace them"],
            ),
            (_, Some(failure_tolerance)) if count % 2 == 0 && answering == count => (
                format!("{count} voters tolerate the loss of {failure_tolerance}, the same as {} voters", count - 1),
                more,
            ),
            _ => return None,
        };
        Some((what, fix))
    }

    /// Summarizes the number of voters and how many of them can fail, for `muster status`.
    pub(crate) fn summary(self) -> String {
        let Some(answering) = self.answering else {
            return format!("{}: no leader was reached, so their health is unknown", self.count);
        };
        match (self.count, self.failure_tolerance(answering)) {
            (0, _) => String::new(),
            (1, _) => "1: if it is lost, only a backup is left (muster fleet backup)".to_owned(),
            (count, None) => format!("{count}, with {answering} reachable: {} are needed", count / 2 + 1),
            (count, Some(0)) => format!("{count}: if one more is lost, the fleet stops"),
            (count, Some(failure_tolerance)) => format!("{count}, of which {failure_tolerance} more can be lost"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mk_voters(count: usize, lost: usize) -> Voters {
        let server = |id| Server {
            id: id as u64,
            role: "voter".into(),
            state: if id < lost { ServerState::Unreachable } else { ServerState::Follower }.into(),
            ..Server::default()
        };
        let learner = Server { role: "learner".into(), ..Server::default() };
        Voters::from_servers(&(0..count).map(server).chain([learner]).collect::<Vec<_>>())
    }

    #[test]
    fn warning_is_shown_if_losing_one_more_voter_would_break_the_quorum() {
        let warnings = |count, lost| mk_voters(count, lost).warning().unwrap_or_default();
        for (count, lost) in [(0, 0), (1, 0), (3, 0), (5, 0), (5, 1)] {
            assert_eq!(warnings(count, lost), "", "{count} {lost}");
        }
        assert!(warnings(2, 0).contains(
            "if either is lost, the fleet stops; to make another server a voter: `muster server promote ID`"
        ));
        assert!(warnings(3, 1).contains("2 of 3 voters are reachable: if one more is lost"));
        assert!(warnings(4, 0).contains("4 voters tolerate the loss of 1, the same as 3 voters"));
        assert!(warnings(5, 2).contains("3 of 5"));
        assert!(
            warnings(3, 2).contains("1 of 3 voters are reachable, but 2 are needed")
                && warnings(2, 1).contains("force-new-cluster")
        );
    }

    #[test]
    fn summary_reports_remaining_fault_tolerance() {
        let summary = |count, lost| mk_voters(count, lost).summary();
        assert!(summary(1, 0).contains("muster fleet backup"));
        assert_eq!(summary(2, 0), "2: if one more is lost, the fleet stops");
        assert_eq!(summary(3, 2), "3, with 1 reachable: 2 are needed");
        assert_eq!(summary(3, 0), "3, of which 1 more can be lost");
        assert_eq!(summary(5, 1), "5, of which 1 more can be lost");
        let voter = |state: ServerState| Server { role: "voter".into(), state: state.into(), ..Server::default() };
        let without_leader = Voters::from_servers(&[
            voter(ServerState::Candidate),
            voter(ServerState::Unknown),
            voter(ServerState::Unknown),
        ]);
        assert_eq!(without_leader.summary(), "3: no leader was reached, so their health is unknown");
        assert_eq!(without_leader.warning(), None);
    }
}
