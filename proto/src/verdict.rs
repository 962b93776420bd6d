//! Methods of the `Verdict` and `Problem` messages.

use crate::admin::v1::{
    FixStep, Node, Problem, Verdict,
    problem::{Kind, Severity},
};
use crate::enrolment::v1::Phase;

/// The state of a machine, as shown on the dashboard.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum MachineState {
    /// The machine is pending approval, or has a problem other than being disconnected.
    NeedsAttention,
    /// The machine's agent is disconnected, even if only briefly.
    Disconnection,
    /// The machine is progressing towards Ready without intervention.
    Joining,
    /// The machine is Ready and its agent is connected.
    Ready,
    /// The machine was denied. It needs no attention and is not counted.
    Denied,
}

impl FixStep {
    /// Splits a message into steps. Each run of commands in backticks ends a step.
    fn parse(message: &str) -> Vec<Self> {
        let mut steps: Vec<Self> = Vec::new();
        for (at, part) in message.split('`').enumerate() {
            let text = part.trim_matches([' ', ':', ';', ',', '.']).trim_start_matches("and ");
            match steps.last_mut() {
                Some(step) if at % 2 == 1 => step.commands.push(part.to_owned()),
                Some(_) if text.is_empty() => {}
                _ => steps.push(Self { text: text.to_owned(), commands: Vec::new() }),
            }
        }
        steps.retain(|step| *step != Self::default());
        steps
    }
}

impl Problem {
    /// Creates a problem with severity `Broken` and an empty list of affected machines. `fix` marks
    /// its commands with backticks, so it must contain no free text from a machine.
    pub fn new(kind: Kind, subject: &str, what: &str, reason: &str, fix: &str) -> Self {
        let [subject, what, reason] = [subject, what, reason].map(|text| text.replace('`', ""));
        let (kind, severity, fix) = (kind.into(), Severity::Broken.into(), FixStep::parse(fix));
        Self { kind, severity, subject, what, reason, fix, ..Self::default() }
    }

    /// Formats the fix as one line, such as `on the machine: systemctl start kubelet; if …`.
    pub fn fix_line(&self) -> String {
        let step = |step: &FixStep| {
            let separator = if step.text.is_empty() || step.commands.is_empty() { "" } else { ": " };
            format!("{}{separator}{}", step.text, step.commands.join("; "))
        };
        self.fix.iter().map(step).collect::<Vec<_>>().join("; ")
    }

    /// Returns the problem's heading for a list, with "(no action needed yet)" appended if its
    /// severity is `Notice`.
    pub fn heading(&self) -> String {
        let mark = if self.severity() == Severity::Notice { " (no action needed yet)" } else { "" };
        format!("{}{mark}", self.what)
    }
}

impl Verdict {
    /// Returns the severity of the worst problem, or `None` if the fleet is healthy.
    pub fn severity(&self) -> Option<Severity> {
        self.problems.first().map(Problem::severity)
    }

    /// Returns the problems that need attention, which excludes notices.
    pub fn needs(&self) -> impl Iterator<Item = &Problem> {
        self.problems.iter().filter(|problem| problem.severity() != Severity::Notice)
    }

    /// Returns the state of `node`.
    pub fn state(&self, node: &Node) -> MachineState {
        MachineState::of(node, &self.nodes_needing_attention)
    }
}

impl MachineState {
    /// Returns the state of `node`, given the sorted IDs of the machines that need attention.
    pub fn of(node: &Node, needing_attention: &[String]) -> Self {
        match node.phase() {
            _ if node.disconnected.is_some() => Self::Disconnection,
            _ if needing_attention.binary_search(&node.id).is_ok() => Self::NeedsAttention,
            Phase::Denied => Self::Denied,
            Phase::Ready => Self::Ready,
            _ => Self::Joining,
        }
    }
}
