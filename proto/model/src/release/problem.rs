//! The problems that a `check-update` job reports, one per line of the job's result.

use std::fmt;

use strum::{Display, EnumString};

/// The effect of a [`Problem`] on an upgrade.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Display, EnumString)]
#[strum(serialize_all = "kebab-case")]
pub enum ProblemKind {
    /// The upgrade would fail.
    Error,
    /// The upgrade would fail, unless the same rollout first sets `failCgroupV1: false`.
    CgroupV1,
    /// The upgrade may fail, or the agent could not complete the check.
    Warning,
}

/// A problem that a machine would have with an upgrade.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Problem {
    /// The effect on the upgrade.
    pub kind: ProblemKind,
    /// The description and the fix. It comes from an agent, so it is untrusted.
    pub text: String,
}

impl Problem {
    /// Parses one line of a job's result. A line without a known prefix is an error.
    #[must_use]
    pub fn parse(line: &str) -> Self {
        let known = line.split_once(": ").and_then(|(kind, text)| Some((kind.parse().ok()?, text)));
        let (kind, text) = known.unwrap_or((ProblemKind::Error, line));
        Self { kind, text: text.to_owned() }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.kind, self.text.replace('\n', " "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn upgrade_problem_round_trips_through_text() {
        for kind in [ProblemKind::Error, ProblemKind::CgroupV1, ProblemKind::Warning] {
            let problem = Problem { kind, text: "no space: free some".to_owned() };
            assert_eq!(Problem::parse(&problem.to_string()), problem);
        }
        assert_eq!(Problem::parse("other: text"), Problem { kind: ProblemKind::Error, text: "other: text".to_owned() });
    }
}
