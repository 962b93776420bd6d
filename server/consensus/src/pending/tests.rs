use super::*;
use crate::machine::test_machine::{TestMachine, Write};

type ReplyReceiver = oneshot::Receiver<Result<u64, ProposeError>>;

fn mk_waiting(text: &str) -> (QueuedCommand<TestMachine>, ReplyReceiver, Arc<Cancellation>) {
    let (reply, answer) = oneshot::channel();
    let cancellation = Arc::new(Cancellation::default());
    let room = Arc::new(Semaphore::new(1)).try_acquire_owned().unwrap();
    let caller = Caller { reply, cancellation: cancellation.clone(), _room: room };
    (QueuedCommand { command: Rendered::new(Write::new(text)).unwrap(), fence: None, caller }, answer, cancellation)
}

fn texts(proposal: &Proposal<TestMachine>) -> Vec<&str> {
    proposal.commands().iter().map(|write| write.text.as_str()).collect()
}

fn done(replies: &[u64]) -> Outcome<TestMachine> {
    Outcome::Done(replies.into())
}

#[test]
fn each_caller_gets_its_own_reply() {
    let pending = PendingProposals::<TestMachine>::new(1, 4);
    let (first, mut one, _) = mk_waiting("a");
    let (second, mut two, _) = mk_waiting("b");
    let sequence = pending.pack(None, vec![first, second]);
    let (fence, proposal) = pending.send(sequence).unwrap();
    assert_eq!((fence, texts(&proposal)), (None, vec!["a", "b"]));
    assert_eq!(proposal.id, ProposalId { server: 1, generation: 4, sequence: 1, first_pending: 1 });
    pending.complete(sequence, &done(&[5, 6]));
    assert_eq!((one.try_recv(), two.try_recv()), (Ok(Ok(5)), Ok(Ok(6))));
    assert!(pending.is_empty() && pending.send(sequence).is_none());
}

#[test]
fn proposal_carries_the_lowest_sequence_number_that_still_awaits_a_reply() {
    let pending = PendingProposals::<TestMachine>::new(1, 1);
    let numbers: Vec<_> = (0..3)
        .map(|_| {
            let (waiting, answer, _) = mk_waiting("a");
            (pending.pack(None, vec![waiting]), answer)
        })
        .collect();
    pending.complete(1, &done(&[1]));
    let (waiting, _answer, _) = mk_waiting("b");
    let last = pending.pack(None, vec![waiting]);
    assert_eq!(pending.send(last).unwrap().1.id.first_pending, 2);
    assert_eq!(numbers.last().unwrap().0, 3);
}

#[test]
fn command_cancelled_before_sending_is_never_sent() {
    let pending = PendingProposals::<TestMachine>::new(1, 1);
    let (kept, _answer, kept_slip) = mk_waiting("kept");
    let (given_up, _gone, cancellation) = mk_waiting("given up");
    let sequence = pending.pack(None, vec![given_up, kept]);
    assert!(cancellation.cancel());
    assert_eq!(texts(&pending.send(sequence).unwrap().1), ["kept"]);
    assert!(!kept_slip.cancel(), "it left");
    pending.mark_not_appended(sequence);
    assert!(kept_slip.cancel(), "nobody took it");
    assert!(pending.send(sequence).is_none());
    assert!(pending.is_empty());
}

#[test]
fn proposal_is_resent_unchanged_even_if_one_of_its_callers_has_given_up() {
    let pending = PendingProposals::<TestMachine>::new(1, 1);
    let (first, one, cancellation) = mk_waiting("a");
    let (second, mut two, _) = mk_waiting("b");
    let sequence = pending.pack(None, vec![first, second]);
    pending.send(sequence).unwrap();
    pending.mark_sent(sequence);
    pending.mark_not_appended(sequence);
    assert!(!cancellation.cancel(), "a second copy may be on its way");
    drop(one);
    assert_eq!(texts(&pending.send(sequence).unwrap().1), ["a", "b"]);
    pending.complete(sequence, &done(&[5, 6]));
    assert_eq!(two.try_recv(), Ok(Ok(6)));
}

#[test]
fn proposal_with_unknown_outcome_is_resent_while_caller_waits() {
    let pending = PendingProposals::<TestMachine>::new(1, 1);
    let (first, one, _) = mk_waiting("a");
    let (second, two, cancellation) = mk_waiting("b");
    let sequence = pending.pack(None, vec![first, second]);
    pending.send(sequence).unwrap();
    pending.mark_outcome_unknown(sequence);
    drop(one);
    pending.mark_not_appended(sequence);
    assert!(!cancellation.cancel());
    assert_eq!(texts(&pending.send(sequence).unwrap().1), ["a", "b"]);
    drop(two);
    assert!(pending.send(sequence).is_none());
}

#[test]
fn new_proposals_are_blocked_when_they_get_too_far_ahead_of_the_oldest_unanswered_one() {
    let pending = PendingProposals::<TestMachine>::new(1, 1);
    let mut answers = Vec::new();
    while pending.has_room() {
        let (waiting, answer, _) = mk_waiting("a");
        pending.pack(None, vec![waiting]);
        answers.push(answer);
    }
    assert_eq!(answers.len() as u64, WINDOW);
    pending.complete(2, &done(&[1]));
    assert!(!pending.has_room(), "the first is still waited for");
    pending.complete(1, &done(&[1]));
    assert!(pending.has_room());
}

#[test]
fn pending_proposal_gets_its_reply_from_a_snapshot_that_already_includes_it() {
    let pending = PendingProposals::<TestMachine>::new(1, 4);
    let (first, mut one, _) = mk_waiting("a");
    let (second, mut two, _) = mk_waiting("b");
    pending.pack(None, vec![first]);
    pending.pack(None, vec![second]);
    let mut sessions = ClientSessions::<TestMachine>::default();
    for (server, generation, reply) in [(1, 4, 9), (2, 4, 7)] {
        let id = ProposalId { server, generation, sequence: 1, first_pending: 1 };
        sessions.apply_once(&crate::proposal::ProposalHeader { id, fence: None }, 1, true, || vec![reply]);
    }
    pending.complete_from(&sessions);
    assert_eq!(one.try_recv(), Ok(Ok(9)));
    assert!(two.try_recv().is_err() && !pending.is_empty());
    PendingProposals::<TestMachine>::new(1, 5).complete_from(&sessions);
}

#[test]
fn caller_gets_an_error_when_the_state_machine_does_not_apply_its_proposal() {
    for (outcome, error) in [(Outcome::Fenced, ProposeError::Fenced), (Outcome::Dead, ProposeError::Unavailable)] {
        let pending = PendingProposals::<TestMachine>::new(1, 1);
        let (waiting, mut answer, _) = mk_waiting("a");
        let sequence = pending.pack(Some(3), vec![waiting]);
        assert_eq!(pending.send(sequence).unwrap().0, Some(3));
        pending.complete(sequence, &outcome);
        assert_eq!(answer.try_recv(), Ok(Err(error)));
    }
}

#[test]
fn shutdown_reports_in_flight_proposals_as_timed_out() {
    let pending = PendingProposals::<TestMachine>::new(1, 1);
    let (sent, mut sent_answer, _) = mk_waiting("sent");
    let (back, mut back_answer, _) = mk_waiting("came back");
    let (here, mut here_answer, _) = mk_waiting("here");
    let numbers: Vec<_> = [sent, back, here].map(|waiting| pending.pack(None, vec![waiting])).into();
    pending.send(numbers[0]).unwrap();
    pending.send(numbers[1]).unwrap();
    pending.mark_not_appended(numbers[1]);
    pending.close();
    assert_eq!(sent_answer.try_recv(), Ok(Err(ProposeError::TimedOut)), "the outcome is unknown");
    assert_eq!(back_answer.try_recv(), Ok(Err(ProposeError::Unavailable)));
    assert_eq!(here_answer.try_recv(), Ok(Err(ProposeError::Unavailable)));
}

#[test]
fn rejection_of_a_resent_proposal_is_reported_as_a_timeout() {
    let pending = PendingProposals::<TestMachine>::new(1, 1);
    for (attempts, expected) in [(1, ProposeError::Malformed), (2, ProposeError::TimedOut)] {
        let (waiting, mut answer, _) = mk_waiting("a");
        let sequence = pending.pack(None, vec![waiting]);
        for _ in 0..attempts {
            pending.send(sequence).unwrap();
            pending.mark_sent(sequence);
        }
        pending.refuse(sequence, &ProposeError::Malformed);
        assert_eq!(answer.try_recv(), Ok(Err(expected)));
    }
}
