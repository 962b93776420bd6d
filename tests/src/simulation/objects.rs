//! The independently checkable objects that simulated clients operate on, and their sequential
//! model.

use serde::{Deserialize, Serialize};

use super::linearizability::Model;

/// One object of the replicated state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Object {
    /// A single-use enrolment token.
    Token(u32),
    /// A cluster's `init` lock, for which 3 nodes compete.
    Lock(u32),
    /// A cluster spec that clients read and overwrite. A write must name the current revision.
    Register(u32),
    /// A counter, implemented as the number of attempts to use a revoked token. It is correct only
    /// if commands are applied exactly once.
    Counter(u32),
}

/// A request to an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Op {
    /// Creates the token.
    Mint,
    /// Enrols a machine with the token.
    Redeem {
        /// Index of the machine among those that hold the token.
        machine: u32,
    },
    /// Grants the lock to a node.
    Grant {
        /// Index of the competing node.
        node: u32,
    },
    /// Releases the lock held by a node.
    Free {
        /// Index of the competing node.
        node: u32,
    },
    /// Writes the register if it is still at revision `seen`.
    Replace {
        /// The last revision that the client observed.
        seen: u64,
        /// A value that no other operation writes.
        value: u32,
    },
    /// Increments the counter.
    Add {
        /// A number that uniquely identifies this increment.
        serial: u32,
    },
    /// Reads any object linearizably.
    Look,
}

/// The response to a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Answer {
    /// The change was applied.
    Done,
    /// The token already exists.
    Exists,
    /// The token does not exist.
    Missing,
    /// Another machine has used the token.
    Spent,
    /// This node already holds the lock.
    Held(u32),
    /// The given node does not hold the lock.
    NotHolder,
    /// The register was written and now has this revision.
    Revision(u64),
    /// The register was not written, because it has changed to this revision.
    Changed(u64),
    /// The value that was read.
    Seen(Value),
}

/// The complete state of an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Value {
    /// The token has not been created yet.
    NoToken,
    /// A token, with the machine that used it, if any.
    Token(Option<u32>),
    /// A lock, with its holder, if any.
    Lock(Option<u32>),
    /// A register's revision and last written value (initially 0).
    Register(u64, u32),
    /// A counter's value.
    Counter(u64),
}

impl Object {
    /// Returns the object's initial value.
    #[must_use]
    pub fn initial(self) -> Value {
        match self {
            Self::Token(_) => Value::NoToken,
            Self::Lock(_) => Value::Lock(None),
            Self::Register(_) => Value::Register(1, 0),
            Self::Counter(_) => Value::Counter(0),
        }
    }
}

/// The sequential model of all object kinds.
#[derive(Clone, Copy, Debug)]
pub struct SingleCopy;

impl Model for SingleCopy {
    type State = Value;
    type Input = Op;
    type Output = Answer;

    /// Applies `ask` to `value`. A request of the wrong kind is treated as a read, which never
    /// matches a server's response to it.
    fn step(&self, value: &Value, ask: &Op) -> (Value, Answer) {
        match (*value, *ask) {
            (Value::NoToken, Op::Mint) => (Value::Token(None), Answer::Done),
            (Value::NoToken, Op::Redeem { .. }) => (*value, Answer::Missing),
            (Value::Token(_), Op::Mint) => (*value, Answer::Exists),
            (Value::Token(None), Op::Redeem { machine }) => (Value::Token(Some(machine)), Answer::Done),
            // Enrolling the same machine again is idempotent.
            (Value::Token(Some(user)), Op::Redeem { machine }) if user == machine => (*value, Answer::Done),
            (Value::Token(Some(_)), Op::Redeem { .. }) => (*value, Answer::Spent),
            (Value::Lock(None), Op::Grant { node }) => (Value::Lock(Some(node)), Answer::Done),
            (Value::Lock(Some(holder)), Op::Grant { .. }) => (*value, Answer::Held(holder)),
            (Value::Lock(holder), Op::Free { node }) if holder == Some(node) => (Value::Lock(None), Answer::Done),
            (Value::Lock(_), Op::Free { .. }) => (*value, Answer::NotHolder),
            (Value::Register(revision, _), Op::Replace { seen, value }) if revision == seen => {
                (Value::Register(revision + 1, value), Answer::Revision(revision + 1))
            }
            (Value::Register(revision, _), Op::Replace { .. }) => (*value, Answer::Changed(revision)),
            (Value::Counter(count), Op::Add { .. }) => (Value::Counter(count + 1), Answer::Done),
            _ => (*value, Answer::Seen(*value)),
        }
    }
}
