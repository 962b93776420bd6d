//! Non-linearizable histories for each kind of object, and similar ones that are linearizable.

use super::*;
use crate::simulation::objects::Value;

fn history(object: Object, operations: &[(u64, Op, Completion)]) -> History {
    let operation = |(client, (called, ask, ended)): (usize, &(u64, Op, Completion))| Operation {
        client: u32::try_from(client).unwrap(),
        object,
        ask: *ask,
        called: *called,
        ended: *ended,
    };
    History { operations: operations.iter().enumerate().map(operation).collect() }
}

fn answered(at: u64, answer: Answer) -> Completion {
    Completion::Answered(at, answer)
}

const TOKEN: Object = Object::Token(0);
const LOCK: Object = Object::Lock(0);
const REGISTER: Object = Object::Register(0);
const COUNTER: Object = Object::Counter(0);

fn redeem(machine: u32) -> Op {
    Op::Redeem { machine }
}

/// An operation's call time, request and outcome.
type Line = (u64, Op, Completion);

#[test]
fn history_is_not_linearizable_if_two_concurrent_uses_of_a_single_use_token_both_succeed() {
    let linearizable = history(
        TOKEN,
        &[
            (1, Op::Mint, answered(2, Answer::Done)),
            (3, redeem(0), answered(8, Answer::Spent)),
            (4, redeem(1), answered(7, Answer::Done)),
            (9, redeem(1), answered(10, Answer::Done)),
            (11, Op::Look, answered(12, Answer::Seen(Value::Token(Some(1))))),
        ],
    );
    assert_eq!(linearizable.verify(), Ok(()));
    let mut two_winners = linearizable.clone();
    two_winners.operations[1].ended = answered(8, Answer::Done);
    assert_eq!(two_winners.verify().unwrap_err().object, TOKEN);
}

#[test]
#[expect(clippy::too_many_lines, reason = "a table of cases")]
fn non_linearizable_histories_are_rejected_for_all_object_kinds() {
    let held = |node| Answer::Seen(Value::Lock(node));
    let replace = |seen, value| Op::Replace { seen, value };
    let register = |revision, value| Answer::Seen(Value::Register(revision, value));
    let count = |count| Answer::Seen(Value::Counter(count));
    let bad: &[(&str, Object, &[Line])] = &[
        ("a token without a maker", TOKEN, &[(1, redeem(0), answered(2, Answer::Done))]),
        (
            "a token made twice",
            TOKEN,
            &[(1, Op::Mint, answered(2, Answer::Done)), (3, Op::Mint, answered(4, Answer::Done))],
        ),
        (
            "a redemption that is not seen afterwards",
            TOKEN,
            &[
                (1, Op::Mint, answered(2, Answer::Done)),
                (3, redeem(0), answered(4, Answer::Done)),
                (5, Op::Look, answered(6, Answer::Seen(Value::Token(None)))),
            ],
        ),
        (
            "a token that was made and is gone",
            TOKEN,
            &[(1, Op::Mint, answered(2, Answer::Done)), (3, redeem(0), answered(4, Answer::Missing))],
        ),
        (
            "a spent token that nobody used",
            TOKEN,
            &[(1, Op::Mint, answered(2, Answer::Done)), (3, redeem(0), answered(4, Answer::Spent))],
        ),
        (
            "a lock held by two",
            LOCK,
            &[
                (1, Op::Grant { node: 0 }, answered(4, Answer::Done)),
                (2, Op::Grant { node: 1 }, answered(3, Answer::Done)),
            ],
        ),
        (
            "a lock freed twice",
            LOCK,
            &[
                (1, Op::Grant { node: 0 }, answered(2, Answer::Done)),
                (3, Op::Free { node: 0 }, answered(4, Answer::Done)),
                (5, Op::Free { node: 0 }, answered(6, Answer::Done)),
            ],
        ),
        (
            "a lock whose holder is forgotten",
            LOCK,
            &[(1, Op::Grant { node: 0 }, answered(2, Answer::Done)), (3, Op::Look, answered(4, held(None)))],
        ),
        (
            "two writers who saw the same revision",
            REGISTER,
            &[
                (1, replace(1, 7), answered(4, Answer::Revision(2))),
                (2, replace(1, 8), answered(3, Answer::Revision(2))),
            ],
        ),
        (
            "a read that is older than a write",
            REGISTER,
            &[(1, replace(1, 7), answered(2, Answer::Revision(2))), (3, Op::Look, answered(4, register(1, 0)))],
        ),
        (
            "a read of what was written late, then of what was before",
            REGISTER,
            &[
                (1, replace(1, 7), Completion::Unknown),
                (2, Op::Look, answered(3, register(2, 7))),
                (4, Op::Look, answered(5, register(1, 0))),
            ],
        ),
        (
            "an addition that counted twice",
            COUNTER,
            &[(1, Op::Add { serial: 1 }, answered(2, Answer::Done)), (3, Op::Look, answered(4, count(2)))],
        ),
        (
            "an addition that is lost",
            COUNTER,
            &[
                (1, Op::Add { serial: 1 }, answered(2, Answer::Done)),
                (3, Op::Add { serial: 2 }, answered(4, Answer::Done)),
                (5, Op::Look, answered(6, count(1))),
            ],
        ),
        (
            "an addition of unknown outcome that counted twice",
            COUNTER,
            &[
                (1, Op::Add { serial: 1 }, Completion::Unknown),
                (3, Op::Look, answered(4, count(1))),
                (5, Op::Look, answered(6, count(2))),
            ],
        ),
        (
            "an addition that surely did not happen and did",
            COUNTER,
            &[(1, Op::Add { serial: 1 }, Completion::Nothing), (3, Op::Look, answered(4, count(1)))],
        ),
    ];
    assert!(bad.len() >= 12);
    for (what, object, operations) in bad {
        let violation = history(*object, operations).verify().expect_err(what);
        assert!(matches!(violation.verdict, Verdict::Illegal(_)), "{what}");
        assert!(violation.to_string().contains("explained by no single copy"), "{violation}");
    }
}

#[test]
fn operation_with_unknown_outcome_is_accepted_whether_or_not_it_took_effect() {
    for seen in [0, 1] {
        let linearizable = history(
            COUNTER,
            &[
                (1, Op::Add { serial: 1 }, Completion::Unknown),
                (3, Op::Look, answered(4, Answer::Seen(Value::Counter(seen)))),
            ],
        );
        assert_eq!(linearizable.verify(), Ok(()));
    }
}

#[test]
fn linearizability_is_checked_separately_for_each_object() {
    let mut mixed = history(LOCK, &[(1, Op::Grant { node: 0 }, answered(2, Answer::Done))]);
    mixed.operations.extend(history(COUNTER, &[(3, Op::Add { serial: 1 }, answered(4, Answer::Done))]).operations);
    assert_eq!(mixed.verify(), Ok(()));
    mixed
        .operations
        .extend(history(COUNTER, &[(5, Op::Look, answered(6, Answer::Seen(Value::Counter(0))))]).operations);
    assert_eq!(mixed.verify().unwrap_err().object, COUNTER);
}
