//! The history of client operations in a run, and its per-object linearizability check.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::linearizability::{Span, Verdict, check};
use super::objects::{Answer, Object, Op, SingleCopy};

/// One client operation, including any retries of the same request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Operation {
    /// The client's number.
    pub client: u32,
    /// The object operated on.
    pub object: Object,
    /// The request.
    pub ask: Op,
    /// Logical time of the first attempt. Logical times are unique within a run.
    pub called: u64,
    /// The operation's outcome.
    pub ended: Completion,
}

/// The outcome of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Completion {
    /// The operation returned this answer at this logical time.
    Answered(u64, Answer),
    /// The operation definitely had no effect.
    Nothing,
    /// The operation may have been applied, or may still be applied later.
    Unknown,
}

/// All operations of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct History {
    /// The operations, in order of completion.
    pub operations: Vec<Operation>,
}

/// A failed linearizability check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NotLinearizable {
    /// The object whose history failed the check.
    pub object: Object,
    /// Whether the history was proven non-linearizable or the search gave up.
    pub verdict: Verdict,
    /// The object's operations, in call order.
    pub operations: Vec<Operation>,
}

impl History {
    /// Checks that the history of each object is linearizable.
    ///
    /// # Errors
    /// Returns [`NotLinearizable`] for the first object that fails the check.
    pub fn verify(&self) -> Result<(), Box<NotLinearizable>> {
        let mut objects: BTreeMap<Object, Vec<Operation>> = BTreeMap::new();
        for operation in self.operations.iter().filter(|operation| operation.ended != Completion::Nothing) {
            objects.entry(operation.object).or_default().push(operation.clone());
        }
        for (object, mut operations) in objects {
            operations.sort_by_key(|operation| operation.called);
            let spans: Vec<_> = operations.iter().filter_map(span).collect();
            let verdict = check(&SingleCopy, object.initial(), &spans);
            if verdict != Verdict::Legal {
                return Err(Box::new(NotLinearizable { object, verdict, operations }));
            }
        }
        Ok(())
    }

    /// Returns the number of operations with an unknown outcome.
    #[must_use]
    pub fn unknown(&self) -> usize {
        self.operations.iter().filter(|operation| operation.ended == Completion::Unknown).count()
    }

    /// Returns the operations that received an answer, with their answers.
    pub fn answered(&self) -> impl Iterator<Item = (&Operation, Answer)> {
        self.operations.iter().filter_map(|operation| match operation.ended {
            Completion::Answered(_, answer) => Some((operation, answer)),
            Completion::Nothing | Completion::Unknown => None,
        })
    }
}

fn span(operation: &Operation) -> Option<Span<Op, Answer>> {
    let returned = match operation.ended {
        Completion::Answered(at, answer) => Some((at, answer)),
        // An unanswered read constrains nothing.
        Completion::Unknown if operation.ask == Op::Look => return None,
        Completion::Unknown => None,
        Completion::Nothing => return None,
    };
    Some(Span { called: operation.called, returned, input: operation.ask })
}

impl std::fmt::Display for NotLinearizable {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let longest: &[usize] = match &self.verdict {
            Verdict::Illegal(longest) => longest,
            Verdict::Legal | Verdict::Undecided => &[],
        };
        writeln!(
            f,
            "{:?} is explained by no single copy ({} of {} operations can be put in order):",
            self.object,
            longest.len(),
            self.operations.len()
        )?;
        for (at, operation) in self.operations.iter().enumerate() {
            let position = longest
                .iter()
                .position(|index| *index == at)
                .map_or_else(|| "    ".into(), |position| format!("{position:>4}"));
            let Operation { client, ask, called, ended, .. } = operation;
            writeln!(f, "  {position}  client {client} {called:>6}  {ask:?} -> {ended:?}")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
