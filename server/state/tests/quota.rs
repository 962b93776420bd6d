//! Tests of the state size quota, using a small snapshot size limit.

use muster_state::{
    Bytes, CommandEnvelope, Refusal, Reply, Stamp, State, TypedCommand,
    command::{DeleteCluster, DenyNode, LockNode, RemoveNode, Sweep},
    limits,
};

use crate::world::{self, World, enrol};

/// Snapshot size limit in bytes for these tests.
const SIZE_LIMIT: u64 = 128 * 1024;

/// Two replicas, one of which is restored from a snapshot before each command.
struct Replicas {
    one: State,
    other: State,
    now_ms: u64,
}

impl Replicas {
    fn new() -> Self {
        let World { state, now_ms } = World::new();
        Self { one: state.clone(), other: state, now_ms }
    }

    fn apply(&mut self, command: impl TypedCommand) -> Result<Reply, Refusal> {
        self.now_ms += 1;
        let command = CommandEnvelope { request: None, command: command.into() };
        let stamp = Stamp { now_ms: self.now_ms };
        self.other = State::from_snapshot(&self.other.to_snapshot().unwrap()).unwrap();
        let reply = self.one.apply_within(SIZE_LIMIT, stamp, command.clone()).reply;
        assert_eq!(self.other.apply_within(SIZE_LIMIT, stamp, command).reply, reply);
        assert_eq!(self.one, self.other);
        reply
    }

    fn bytes(&self) -> u64 {
        self.one.to_snapshot().unwrap().len() as u64
    }

    /// Applies commands until one is rejected. Returns the number of successes and the refusal.
    fn until_refused<V: TypedCommand>(&mut self, command: impl Fn(u8) -> V) -> (u8, Refusal) {
        for number in 0..=u8::MAX {
            if let Err(refusal) = self.apply(command(number)) {
                return (number, refusal);
            }
        }
        panic!("no command was rejected; the state has {} bytes", self.bytes());
    }
}

#[test]
fn state_at_its_size_limit_rejects_additions_but_allows_deletions() {
    let mut fleet = Replicas::new();
    let (_, refused) = fleet.until_refused(|machine| enrol(machine, None));
    assert_eq!(refused.reason_code(), "NoCapacity", "{refused}");
    let with_strangers = fleet.bytes();
    assert!(with_strangers < SIZE_LIMIT / 4 + SIZE_LIMIT / 16, "{with_strangers}");

    let cluster = |number: u8| world::create(&format!("more-{number}"));
    let (made, refused) = fleet.until_refused(cluster);
    assert!(made > 3, "unapproved machines leave space for users");
    assert!(refused.to_string().contains("`muster cluster delete`"), "{refused}");
    assert!(fleet.bytes() < SIZE_LIMIT / 2 + SIZE_LIMIT / 16, "{}", fleet.bytes());
    assert!(fleet.apply(enrol(0, None)).is_ok(), "a machine that is known only asks again");

    fleet.apply(RemoveNode { node: "00node".into(), reason: String::new(), force: false }).unwrap();
    for number in 0..made {
        let id = format!("more-{number}").as_str().into();
        fleet.apply(DeleteCluster { id, force: false, reason: String::new() }).unwrap();
    }
    fleet.now_ms += limits::SIZE_RECHECK_INTERVAL_MS;
    fleet.apply(cluster(0)).unwrap();
    fleet.apply(Sweep {}).unwrap();
}

#[test]
fn oversized_machine_details_in_an_enrolment_request_are_truncated() {
    let mut world = World::new();
    let mut huge = enrol(1, None);
    huge.facts.hostname = "h".repeat(100_000);
    huge.facts.macs = (0..100_000).map(|mac| mac.to_string()).collect();
    huge.from = "f".repeat(100_000);
    let node = world.done(huge).node;
    assert!(serde_json::to_vec(world.node(&node)).unwrap().len() < 16_000);
    let mut request = enrol(2, None);
    request.csr = Bytes(vec![0; limits::CSR_MAX + 1]);
    assert_eq!(world.apply(request).unwrap_err().reason_code(), "Invalid");
}

#[test]
fn long_reason_given_by_a_user_does_not_push_the_suggested_command_out_of_an_event() {
    let events = |locks| {
        let mut world = World::new();
        let (node, reason) = (world.done(enrol(1, None)).node, "too long ".repeat(limits::TEXT_MAX));
        if locks {
            world.done(LockNode { node, reason })
        } else {
            world.done(DenyNode { node, reason })
        }
        let advice = if locks { "muster node unlock" } else { "muster node remove" };
        ["too long", advice]
            .map(|text| world.state.events.iter().filter(|it| it.message.to_string().contains(text)).count())
    };
    for locks in [true, false] {
        assert_eq!(events(locks), [1, 1]);
    }
}
