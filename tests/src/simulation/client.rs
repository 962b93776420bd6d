//! A simulated client that executes its planned operations sequentially and records the results.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use muster_consensus::ProposeError;
use muster_state::{CommandEnvelope, Digest, Refusal, Reply, Request};
use tokio::time::Instant;

use super::commands;
use super::group::Group;
use super::history::{Completion, History, Operation};
use super::objects::{Answer, Object, Op, Value};
use super::plan::Step;
use super::server::CallOutcome;

/// Maximum number of attempts per operation, each on the next server.
const ATTEMPTS: usize = 8;

/// Delay between attempts.
const PAUSE: Duration = Duration::from_millis(50);

/// Time that a client waits beyond the timeout it gave the server.
const GRACE_PERIOD: Duration = Duration::from_millis(500);

/// A simulated client of the Raft group.
#[derive(Debug)]
pub struct Client {
    group: Arc<Group>,
    history: Arc<Mutex<History>>,
    number: u32,
    requests: u32,
    /// The last revision that this client observed for each register.
    seen: BTreeMap<Object, u64>,
}

/// The outcome of one attempt.
enum Attempt {
    Answered(Result<Reply, Refusal>),
    /// The attempt definitely had no effect.
    Nothing,
    Unknown,
}

impl Client {
    /// Creates client `number`, which records its operations in `history`.
    #[must_use]
    pub fn new(group: Arc<Group>, history: Arc<Mutex<History>>, number: u32) -> Self {
        Self { group, history, number, requests: 0, seen: BTreeMap::new() }
    }

    /// Executes `steps` in order. No step is started after `until`.
    pub async fn run(mut self, steps: Vec<Step>, until: Instant) {
        for step in steps {
            tokio::time::sleep(Duration::from_millis(step.wait_ms)).await;
            if Instant::now() >= until {
                return;
            }
            self.take(&step).await;
        }
    }

    /// Executes one operation, including retries, and records it in the history.
    pub async fn take(&mut self, step: &Step) {
        let (object, ask) = (step.object, self.resolve_operation(step));
        let called = self.group.journal.moment();
        self.group.journal.note(format_args!("client {} calls {called} {object:?} {ask:?}", self.number));
        let ended = if ask == Op::Look { self.read_object(step).await } else { self.propose(step, ask).await };
        self.remember(object, ended);
        self.group.journal.note(format_args!("client {} ended {called} {ended:?}", self.number));
        let operation = Operation { client: self.number, object, ask, called, ended };
        self.history.lock().unwrap_or_else(PoisonError::into_inner).operations.push(operation);
    }

    fn resolve_operation(&self, step: &Step) -> Op {
        match step.ask {
            Op::Replace { value, .. } => Op::Replace { seen: self.seen.get(&step.object).copied().unwrap_or(1), value },
            ask => ask,
        }
    }

    fn remember(&mut self, object: Object, ended: Completion) {
        if let Completion::Answered(
            _,
            Answer::Revision(revision) | Answer::Changed(revision) | Answer::Seen(Value::Register(revision, _)),
        ) = ended
        {
            self.seen.insert(object, revision);
        }
    }

    async fn read_object(&self, step: &Step) -> Completion {
        let (object, within) = (step.object, Duration::from_millis(step.within_ms));
        for attempt in 0..ATTEMPTS {
            let server = self.group.at(step.server + attempt);
            let seen = server.ask(within + GRACE_PERIOD, move |consensus| async move {
                consensus.linearizable_read(within, |state| commands::read_object(state, object)).await
            });
            if let CallOutcome::Answered(Ok(value)) = seen.await {
                return Completion::Answered(self.group.journal.moment(), Answer::Seen(value));
            }
            tokio::time::sleep(PAUSE).await;
        }
        Completion::Nothing
    }

    async fn propose(&mut self, step: &Step, ask: Op) -> Completion {
        let request = step.request.then(|| self.next_request());
        let Some(command) = commands::command(step.object, ask, request) else { return Completion::Nothing };
        // Only commands with a request ID and enrolments (identified by the machine's key) are safe
        // to retry.
        let may_repeat = step.request || matches!(ask, Op::Redeem { .. });
        let mut doubtful = false;
        for attempt in 0..ATTEMPTS {
            match self.attempt(step, attempt, command.clone()).await {
                Attempt::Answered(reply) => {
                    let ended = self.answered(step, &command, reply).await;
                    // Without a request ID, an earlier attempt may still be applied, whatever this
                    // attempt returned.
                    let is_settled =
                        !doubtful || step.request || matches!(ended, Completion::Answered(_, Answer::Done));
                    return if is_settled { ended } else { Completion::Unknown };
                }
                Attempt::Nothing => {}
                Attempt::Unknown => doubtful = true,
            }
            if doubtful && !may_repeat {
                break;
            }
            tokio::time::sleep(PAUSE).await;
        }
        if doubtful { Completion::Unknown } else { Completion::Nothing }
    }

    async fn attempt(&self, step: &Step, attempt: usize, command: CommandEnvelope) -> Attempt {
        let within = Duration::from_millis(step.within_ms);
        let server = self.group.at(step.server + attempt);
        let (object, ask) = (step.object, step.ask);
        let call = server.ask(within + GRACE_PERIOD, move |consensus| async move {
            let reply = consensus.propose(command, within).await?;
            let is_done = commands::answer(&reply) == Some(Answer::Done);
            let shows = !is_done || consensus.read(|state| commands::shows(state, object, ask));
            Ok((reply, shows))
        });
        match call.await.map(|answer| self.check_read_your_writes(step, answer)) {
            CallOutcome::Down => Attempt::Nothing,
            CallOutcome::Silent => Attempt::Unknown,
            CallOutcome::Answered(Ok(reply)) => Attempt::Answered(reply),
            CallOutcome::Answered(Err(ProposeError::TimedOut)) => Attempt::Unknown,
            CallOutcome::Answered(Err(error)) => {
                if !error.may_retry() {
                    self.group.violated(format!("a client received an error: {error}"));
                }
                Attempt::Nothing
            }
        }
    }

    /// Checks read-your-writes: reports a violation if the server that acknowledged a write does
    /// not show it.
    fn check_read_your_writes<R>(
        &self,
        step: &Step,
        answer: Result<(R, bool), ProposeError>,
    ) -> Result<R, ProposeError> {
        let (reply, shows) = answer?;
        if !shows {
            self.group.violated(format!(
                "{:?} of {:?} was acknowledged, but is missing from that server's state",
                step.ask, step.object
            ));
        }
        Ok(reply)
    }

    async fn answered(&self, step: &Step, command: &CommandEnvelope, reply: Result<Reply, Refusal>) -> Completion {
        let at = self.group.journal.moment();
        if step.echo {
            let again = self.attempt(step, ATTEMPTS, command.clone()).await;
            if let Attempt::Answered(again) = again
                && again != reply
            {
                let request = command.request.as_ref().map_or("", |request| request.id.as_str());
                self.group.violated(format!("request {request} was answered {reply:?}, and then {again:?}"));
            }
        }
        match commands::answer(&reply) {
            Some(answer) => Completion::Answered(at, answer),
            None => {
                self.group.violated(format!("{:?} of {:?} was answered {reply:?}", step.ask, step.object));
                Completion::Nothing
            }
        }
    }

    fn next_request(&mut self) -> Request {
        self.requests += 1;
        Request {
            caller: format!("spiffe://fleet/user/{}", self.number),
            id: format!("{}-{}", self.number, self.requests),
            digest: Digest([0; 32]),
            scope: muster_state::record::UserScope::Fleet,
        }
    }
}
