//! A linearizability checker (Wing and Gong's algorithm with Lowe's memoization). It searches for a
//! sequential order that explains every response, in which each operation takes effect between its
//! call and its return.
//!
//! The checker is independent of Muster: a [`Model`] defines the sequential behaviour. Partition
//! histories by object first, because the search is exponential in the number of overlapping
//! operations.

use std::collections::HashSet;
use std::hash::Hash;

/// The sequential specification of an object.
pub trait Model {
    /// The object's state.
    type State: Clone + Eq + Hash;
    /// A request to the object.
    type Input;
    /// The response to a request.
    type Output: PartialEq;

    /// Applies one operation and returns the new state and the response.
    fn step(&self, state: &Self::State, input: &Self::Input) -> (Self::State, Self::Output);
}

/// One operation on one object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Span<I, O> {
    /// Logical time of the call. All times in a history must be distinct.
    pub called: u64,
    /// Logical time and value of the response. `None` if there was no response, in which case the
    /// operation may take effect at any time after the call, or never.
    pub returned: Option<(u64, O)>,
    /// The request.
    pub input: I,
}

/// The result of a linearizability check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The history is linearizable.
    Legal,
    /// The history is not linearizable. Holds the longest valid order found, as indices into the
    /// history.
    Illegal(Vec<usize>),
    /// The search gave up after [`STEPS_MAX`] steps.
    Undecided,
}

/// Maximum number of search steps, which take a fraction of a second. A simulated history needs a
/// few thousand.
pub const STEPS_MAX: usize = 1_000_000;

/// Checks whether `history` is linearizable with respect to `model`, starting from `initial`.
pub fn check<M: Model>(model: &M, initial: M::State, history: &[Span<M::Input, M::Output>]) -> Verdict {
    let by_call = |answered: bool| {
        let mut order: Vec<usize> =
            (0..history.len()).filter(|at| history[*at].returned.is_some() == answered).collect();
        order.sort_by_key(|index| history[*index].called);
        order
    };
    let (answered, lost) = (by_call(true), by_call(false));
    Search { model, history, answered, lost, tried: HashSet::new(), longest: Vec::new() }.run(initial)
}

struct Search<'a, M: Model> {
    model: &'a M,
    history: &'a [Span<M::Input, M::Output>],
    /// Indices of the operations with a response, in call order.
    answered: Vec<usize>,
    /// Indices of the operations without a response, in call order.
    lost: Vec<usize>,
    /// Visited search states: the set of linearized operations and the resulting object state.
    tried: HashSet<(Vec<u64>, M::State)>,
    longest: Vec<usize>,
}

/// A search stack frame: the operations linearized so far and the candidates to try next.
struct Frame<S> {
    state: S,
    done: Vec<u64>,
    /// All operations in `answered` before this index are already linearized.
    from: usize,
    next: Vec<usize>,
}

impl<M: Model> Search<'_, M> {
    fn run(mut self, initial: M::State) -> Verdict {
        let done = vec![0; self.history.len().div_ceil(64)];
        let mut order: Vec<usize> = Vec::new();
        let mut stack = vec![self.frame(initial, done, 0)];
        let mut steps = 0;
        while let Some(frame) = stack.last_mut() {
            if frame.from == self.answered.len() {
                return Verdict::Legal;
            }
            let Some(index) = frame.next.pop() else {
                stack.pop();
                order.pop();
                continue;
            };
            steps += 1;
            if steps > STEPS_MAX {
                return Verdict::Undecided;
            }
            let (state, output) = self.model.step(&frame.state, &self.history[index].input);
            let fits = match &self.history[index].returned {
                Some((_, answer)) => *answer == output,
                // An unanswered operation with no effect can be treated as never having happened.
                None => state != frame.state,
            };
            let mut done = frame.done.clone();
            done[index / 64] |= 1 << (index % 64);
            if !fits || !self.tried.insert((done.clone(), state.clone())) {
                continue;
            }
            order.push(index);
            if order.len() > self.longest.len() {
                self.longest.clone_from(&order);
            }
            let from = frame.from;
            stack.push(self.frame(state, done, from));
        }
        Verdict::Illegal(self.longest)
    }

    /// Builds a frame whose candidates are the operations called before the earliest pending
    /// response. Answered operations are tried first, in call order.
    fn frame(&self, state: M::State, done: Vec<u64>, from: usize) -> Frame<M::State> {
        let passed = self.answered[from..].iter().take_while(|index| is_in(&done, **index)).count();
        let from = from + passed;
        let mut first_return = u64::MAX;
        let mut open = Vec::new();
        for index in self.answered[from..].iter().copied().filter(|index| !is_in(&done, *index)) {
            if self.history[index].called > first_return {
                break;
            }
            first_return = first_return.min(self.history[index].returned.as_ref().map_or(u64::MAX, |(at, _)| *at));
            open.push(index);
        }
        let lost = self.lost.iter().copied().take_while(|index| self.history[*index].called < first_return);
        // Candidates are popped from the end.
        let mut next: Vec<usize> = lost.filter(|index| !is_in(&done, *index)).collect();
        next.extend(open.into_iter().rev());
        Frame { state, done, from, next }
    }
}

fn is_in(set: &[u64], index: usize) -> bool {
    set[index / 64] & (1 << (index % 64)) != 0
}

#[cfg(test)]
mod tests;
