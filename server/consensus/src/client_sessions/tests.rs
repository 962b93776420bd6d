use super::*;
use crate::machine::test_machine::TestMachine;
use crate::proposal::ProposalId;

/// A session table and the number of proposals that it has applied.
#[derive(Default)]
struct Table {
    sessions: ClientSessions<TestMachine>,
    carried_out: u64,
}

impl Table {
    fn take(&mut self, generation: u64, sequence: u64, first_pending: u64) -> Result<Vec<u64>, &'static str> {
        let id = ProposalId { server: 2, generation, sequence, first_pending };
        self.apply_once(&ProposalHeader { id, fence: None }, 1, true)
    }

    fn apply_once(&mut self, header: &ProposalHeader, term: u64, is_member: bool) -> Result<Vec<u64>, &'static str> {
        let carried_out = &mut self.carried_out;
        let outcome = self.sessions.apply_once(header, term, is_member, || {
            *carried_out += 1;
            vec![*carried_out]
        });
        match outcome {
            Outcome::Done(replies) => Ok(replies.to_vec()),
            Outcome::Fenced => Err("fenced"),
            Outcome::Dead => Err("dead"),
        }
    }
}

#[test]
fn duplicate_proposal_gets_the_original_reply_and_is_not_applied_again() {
    let mut table = Table::default();
    assert_eq!(table.take(1, 1, 1), Ok(vec![1]));
    assert_eq!(table.take(1, 2, 1), Ok(vec![2]));
    for _ in 0..3 {
        assert_eq!(table.take(1, 1, 1), Ok(vec![1]));
        assert_eq!(table.take(1, 2, 1), Ok(vec![2]));
    }
    assert_eq!(table.carried_out, 2);
}

#[test]
fn proposals_are_accepted_in_any_order() {
    let mut table = Table::default();
    assert_eq!(table.take(1, 3, 1), Ok(vec![1]));
    assert_eq!(table.take(1, 1, 1), Ok(vec![2]));
    assert_eq!(table.take(1, 2, 1), Ok(vec![3]));
}

#[test]
fn proposal_abandoned_by_its_sender_is_not_applied_when_it_arrives_late() {
    let mut table = Table::default();
    assert_eq!(table.take(1, 5, 4), Ok(vec![1]));
    assert_eq!(table.take(1, 3, 1), Err("dead"));
    assert_eq!(table.take(1, 4, 1), Ok(vec![2]));
    assert_eq!(table.sessions.servers[&2].first_pending, 4);
}

#[test]
fn proposal_is_rejected_if_it_was_sent_before_its_server_last_restarted() {
    let mut table = Table::default();
    assert_eq!(table.take(1, 1, 1), Ok(vec![1]));
    assert_eq!(table.take(2, 1, 1), Ok(vec![2]));
    assert_eq!(table.take(1, 2, 1), Err("dead"));
    assert_eq!(table.take(1, 1, 1), Err("dead"));
    assert_eq!(table.carried_out, 2);
}

#[test]
fn proposal_restricted_to_a_raft_term_is_applied_only_in_that_term() {
    let mut table = Table::default();
    let header = |sequence| ProposalHeader {
        id: ProposalId { server: 2, generation: 1, sequence, first_pending: 1 },
        fence: Some(7),
    };
    assert_eq!(table.apply_once(&header(1), 7, true), Ok(vec![1]));
    assert_eq!(table.apply_once(&header(2), 8, true), Err("fenced"));
    assert_eq!(table.apply_once(&header(1), 8, true), Ok(vec![1]), "a duplicate gets the stored reply");
}

#[test]
fn proposal_from_a_removed_server_is_rejected() {
    let mut table = Table::default();
    assert_eq!(table.take(1, 1, 1), Ok(vec![1]));
    table.sessions.keep_members(|server| server != 2);
    assert!(table.sessions.servers.is_empty());
    let header =
        ProposalHeader { id: ProposalId { server: 2, generation: 1, sequence: 1, first_pending: 1 }, fence: None };
    assert_eq!(table.apply_once(&header, 1, false), Err("dead"));
    assert!(table.sessions.servers.is_empty());
}

#[test]
fn oldest_stored_replies_are_evicted_when_a_server_has_too_many() {
    let mut table = Table::default();
    for sequence in 1..=3 * WINDOW {
        assert!(table.take(1, sequence, 1).is_ok());
    }
    assert_eq!(table.sessions.servers[&2].replies.len() as u64, WINDOW);
    assert_eq!(table.take(1, 1, 1), Err("dead"), "an evicted proposal is not applied again");
}
