//! Replays a recorded command history for each state version. Every later build must produce the
//! same replies, states and hashes, or gate the change behind a new version. Otherwise servers of
//! different builds would diverge, or stop when they compare their states.

use std::{collections::BTreeSet, fmt::Write as _, fs, path::PathBuf};

use muster_state::{
    Change, CommandEnvelope, Stamp, State,
    version::{FIRST, Version, newest},
};
use sha2::{Digest as _, Sha256};

use super::{golden, is_blessed, samples, snapshot_of};
use crate::{
    properties::{Choice, play},
    world::{World, invariants::assert_no_composed_text},
};

const COMMANDS: u32 = 600;
const HASHED_EVERY: usize = 50;
/// The number of parts into which [`State::hash_part`] splits the state.
const PARTS: u64 = 64;

/// Derives a deterministic pseudo-random choice from `number`.
fn choice(number: u32) -> Choice {
    let chance: [u8; 32] = Sha256::digest(number.to_be_bytes()).into();
    let [what, a, b, c, long, time, asked, request, ..] = chance;
    // Rarely choose the normal next command, because there is not always one.
    let what = if long % 4 == 0 { what } else { 24 + what % 30 };
    let skip_ms = i64::from(time) * if long % 16 == 0 { 3_600_000 } else { 20 };
    Choice { what, picks: [a, b, c], skip_ms, request: (asked % 8 == 0).then_some(request % 4) }
}

/// A state during replay, with the replies and changes since the last hash.
struct Replayed {
    state: State,
    replies: Sha256,
    changed: BTreeSet<Change>,
}

impl Replayed {
    fn new(state: State) -> Self {
        Self { state, replies: Sha256::new(), changed: BTreeSet::new() }
    }

    fn apply(&mut self, stamp: Stamp, command: CommandEnvelope) {
        let before = self.state.clone();
        let applied = self.state.apply(stamp, command.clone());
        assert_no_composed_text((&before, &command), (&self.state, &applied));
        self.replies.update(serde_json::to_vec(&applied.reply).expect("it is JSON"));
        self.changed.extend(applied.changes);
    }

    /// Hashes everything that replicas must agree on: the replies, the changed records, each part
    /// of the state, and the snapshot.
    fn hash(&mut self) -> String {
        let (mut hash, changed) = (std::mem::take(&mut self.replies), std::mem::take(&mut self.changed));
        self.state.hash_changed(&changed, &mut hash);
        (0..PARTS).for_each(|part| self.state.hash_part(part, &mut hash));
        hash.update(self.state.to_snapshot().expect("a snapshot"));
        hex::encode(hash.finalize())
    }
}

/// Generates the history for a new state version.
fn record(begin: &State) -> String {
    let mut world = World { state: begin.clone(), now_ms: begin.now_ms };
    let mut history = play(&mut world, &(0..COMMANDS).map(choice).collect::<Vec<_>>());
    // Include every command type, even if it is rejected.
    history.extend(samples::commands().into_iter().map(|(_, command)| (Stamp { now_ms: world.now_ms }, command)));
    let (mut replayed, mut text) = (Replayed::new(begin.clone()), String::new());
    for (number, (Stamp { now_ms }, command)) in history.into_iter().enumerate() {
        writeln!(text, "{now_ms} {}", serde_json::to_string(&command).expect("it is JSON")).expect("text");
        replayed.apply(Stamp { now_ms }, command);
        if (number + 1) % HASHED_EVERY == 0 {
            writeln!(text, "= {}", replayed.hash()).expect("text");
        }
    }
    writeln!(text, "= {}", replayed.hash()).expect("text");
    text
}

/// Returns the path of a version's history, which starts from that version's snapshot. Each line is
/// a timestamp and a command, or `=` and the hash at that point.
fn history_of(version: Version) -> PathBuf {
    golden(&format!("history-{version}.txt"))
}

#[test]
fn replaying_a_recorded_command_log_reproduces_the_recorded_replies_and_states() {
    for version in (FIRST.0..=newest().0).map(Version) {
        let begin = fs::read(snapshot_of(version)).expect("a golden file");
        let state = State::from_snapshot(&begin).expect("it decodes");
        let path = history_of(version);
        // Never regenerate an existing history: that would hide the changes that it must detect.
        if is_blessed() && !path.exists() {
            fs::write(&path, record(&state)).expect("a golden file");
        }
        replay(&fs::read_to_string(&path).expect("a golden file"), state, version);
    }
}

fn replay(history: &str, state: State, version: Version) {
    let (mut replayed, mut names) = (Replayed::new(state), BTreeSet::new());
    for (number, line) in (1..).zip(history.lines()) {
        let (first, rest) = line.split_once(' ').expect("two words");
        if first == "=" {
            assert_eq!(
                replayed.hash(),
                rest,
                "version {version}, line {number}: one of the {HASHED_EVERY} preceding commands changed its \
                 effect, reply or message code, or the state hash changed. Older servers must be able to run \
                 alongside this one: see \"What is stored\" in CONTRIBUTING.md"
            );
            continue;
        }
        let command: CommandEnvelope = serde_json::from_str(rest).expect("it decodes");
        names.insert(command.command.name());
        replayed.apply(Stamp { now_ms: first.parse().expect("a time") }, command);
    }
    assert!(names.len() > 30, "the history covers too few commands: {names:?}");
}
