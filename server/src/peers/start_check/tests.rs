use super::*;

const MEMBER: ServerInfo =
    ServerInfo { member: true, votes: true, removed: false, generation: 0, state_version: Version(5) };

fn vote(term: u64, server: u64, committed: bool) -> Vote {
    Vote { committed, ..Vote::new(term, server) }
}

fn announcement(generation: u64, last_index: u64, vote: Vote) -> Announcement {
    let start = StartId { generation, number: 1 };
    Announcement { start, fresh: true, last_index: Some(last_index), vote: Some(vote), knows: Version(5) }
}

/// Returns a history in which server 2 acknowledged entry 40 to server 1, the leader of term 3.
fn mk_memory() -> PeerHistories {
    let memory = PeerHistories::default();
    memory.acknowledged(2, vote(3, 1, true), Some(40));
    memory
}

#[test]
fn server_with_all_acknowledged_entries_is_accepted() {
    let memory = mk_memory();
    for last in [40, 41] {
        assert_eq!(
            memory.check_announcement(2, &announcement(1, last, vote(3, 1, true)), MEMBER),
            StartAnswer::Accepted,
            "{last}"
        );
    }
    let nobody = Announcement { last_index: None, vote: None, ..announcement(1, 0, vote(0, 0, false)) };
    assert_eq!(memory.check_announcement(3, &nobody, MEMBER), StartAnswer::Accepted, "nothing was seen of it");
}

#[test]
fn outdated_binary_is_rejected_with_upgrade_advice() {
    let upgraded = ServerInfo { state_version: Version(6), ..MEMBER };
    let back = announcement(1, 41, vote(3, 1, true));
    let StartAnswer::Refused(refused) = mk_memory().check_announcement(2, &back, upgraded) else {
        panic!("it was accepted")
    };
    assert_eq!(refused, StartRejection::VersionTooOld { knows: Version(5), in_force: Version(6) });
    assert!(refused.advice(2).contains("muster get servers"), "{}", refused.advice(2));
    assert_eq!(
        mk_memory().check_announcement(2, &Announcement { knows: Version(7), ..back }, upgraded),
        StartAnswer::Accepted
    );
}

#[test]
fn rolled_back_log_is_detected() {
    let memory = mk_memory();
    let refused = memory.check_announcement(2, &announcement(1, 12, vote(3, 1, true)), MEMBER);
    assert_eq!(refused, StartAnswer::Refused(StartRejection::LostLog { log_end: 12, acknowledged: 40 }));
    let StartAnswer::Refused(refused) = refused else { unreachable!() };
    assert!(refused.to_string().contains("its log ends at 12, but a peer saw it acknowledge 40"), "{refused}");
    assert!(refused.advice(2).contains("`muster server remove 2`"), "{}", refused.advice(2));
    let empty = Announcement { last_index: None, ..announcement(1, 0, vote(3, 1, true)) };
    let lost = StartRejection::LostLog { log_end: 0, acknowledged: 40 };
    assert_eq!(memory.check_announcement(2, &empty, MEMBER), StartAnswer::Refused(lost));
}

#[test]
fn entries_truncated_by_a_later_leader_are_not_reported_as_lost() {
    let memory = mk_memory();
    let cut = announcement(1, 38, vote(4, 3, true));
    assert_eq!(memory.check_announcement(2, &cut, MEMBER), StartAnswer::Accepted);
    // From here on, the acknowledgement to the later leader applies.
    memory.acknowledged(2, vote(4, 3, true), Some(39));
    let lost = StartRejection::LostLog { log_end: 38, acknowledged: 39 };
    assert_eq!(memory.check_announcement(2, &cut, MEMBER), StartAnswer::Refused(lost));
}

#[test]
fn starting_server_is_rejected_if_it_lost_its_raft_vote_or_voted_twice_in_one_term() {
    let memory = PeerHistories::default();
    memory.voted(2, vote(5, 1, false));
    for (now, term) in [(Some(vote(4, 1, true)), 4), (Some(vote(5, 3, false)), 5), (None, 0)] {
        let announcement = Announcement { vote: now, ..announcement(1, 1, vote(0, 0, false)) };
        let lost = StartRejection::LostVote { term, given: 5 };
        assert_eq!(memory.check_announcement(2, &announcement, MEMBER), StartAnswer::Refused(lost), "{now:?}");
    }
    for now in [vote(5, 1, false), vote(5, 3, true), vote(6, 2, false)] {
        assert_eq!(memory.check_announcement(2, &announcement(1, 1, now), MEMBER), StartAnswer::Accepted, "{now:?}");
    }
    memory.voted(2, vote(6, 2, true));
    let led = announcement(1, 1, vote(6, 2, false));
    assert_eq!(memory.check_announcement(2, &led, MEMBER), StartAnswer::Accepted, "it led, and leads no more");
}

#[test]
fn stale_copy_of_a_data_directory_is_detected_because_its_restart_counter_is_too_low() {
    let memory = PeerHistories::default();
    let of = |generation: u64, number: u64, fresh: bool| Announcement {
        start: StartId { generation, number },
        fresh,
        ..announcement(generation, 1, vote(1, 1, true))
    };
    let stale = |generation, known| StartAnswer::Refused(StartRejection::StaleGeneration { generation, known });
    let known = ServerInfo { generation: 5, ..MEMBER };
    assert_eq!(memory.check_announcement(2, &of(4, 1, true), known), stale(4, 5));
    assert_eq!(
        memory.check_announcement(2, &of(5, 1, true), known),
        stale(5, 5),
        "a fresh start cannot be in the state yet"
    );
    assert_eq!(memory.check_announcement(2, &of(6, 1, true), known), StartAnswer::Accepted);
    assert_eq!(
        memory.check_announcement(2, &of(6, 1, true), known),
        StartAnswer::Accepted,
        "the same start, asked again"
    );
    assert_eq!(memory.check_announcement(2, &of(6, 2, true), known), stale(6, 6), "another start with the same number");
    let server_info = ServerInfo { generation: 6, ..MEMBER };
    assert_eq!(
        memory.check_announcement(2, &of(6, 1, false), server_info),
        StartAnswer::Accepted,
        "this start is already recorded in the state"
    );
    assert_eq!(memory.check_announcement(2, &of(5, 1, false), MEMBER), stale(5, 6), "known from memory alone");
}

#[test]
fn starting_server_is_rejected_if_it_was_removed_but_accepted_if_it_is_unknown() {
    let memory = PeerHistories::default();
    let hello = announcement(1, 1, vote(1, 1, true));
    let removed = ServerInfo { removed: true, ..MEMBER };
    assert_eq!(memory.check_announcement(2, &hello, removed), StartAnswer::Refused(StartRejection::Removed));
    assert_eq!(memory.check_announcement(2, &hello, ServerInfo::default()), StartAnswer::Accepted);
}

#[test]
fn messages_from_an_old_process_are_ignored_after_a_new_one_starts_with_the_same_server_id() {
    let memory = PeerHistories::default();
    let (first, copy) = (StartId { generation: 4, number: 1 }, StartId { generation: 5, number: 2 });
    assert!(
        memory.accept_message_from(2, first)
            && memory.accept_message_from(2, first)
            && memory.is_current_start(2, first)
    );
    assert_eq!(
        memory.check_announcement(2, &Announcement { start: copy, ..announcement(5, 1, vote(1, 1, true)) }, MEMBER),
        StartAnswer::Accepted
    );
    assert!(!memory.accept_message_from(2, first) && memory.accept_message_from(2, copy));
    assert!(!memory.accept_message_from(2, StartId { number: 3, ..copy }), "two starts with the same generation");
    assert!(memory.accept_message_from(3, first), "another server");
}
