//! A history that servers of this version have gone through: a program of any later revision gives
//! the same replies, comes to the same states and hashes them alike, or it has to wait for a
//! version of its own. Otherwise servers of two revisions would drift apart, or stop when they
//! compare their states.

use std::{collections::BTreeSet, fmt::Write as _, fs, path::PathBuf};

use muster_state::{
    Change, CommandEnvelope, Stamp, State,
    version::{FIRST, Version, newest},
};
use sha2::{Digest as _, Sha256};

use super::{golden, is_blessed, samples, snapshot_of};
use crate::{
    properties::{Choice, play},
    world::World,
};

const COMMANDS: u32 = 600;
const HASHED_EVERY: usize = 50;
/// As many as [`State::hash_part`] has.
const PARTS: u64 = 64;

/// A choice by its number, the same each time.
fn choice(number: u32) -> Choice {
    let chance: [u8; 32] = Sha256::digest(number.to_be_bytes()).into();
    let [what, a, b, c, long, time, asked, request, ..] = chance;
    // Not too often what comes next of itself: there is not always anything.
    let what = if long % 4 == 0 { what } else { 24 + what % 30 };
    let skip_ms = i64::from(time) * if long % 16 == 0 { 3_600_000 } else { 20 };
    Choice { what, picks: [a, b, c], skip_ms, request: (asked % 8 == 0).then_some(request % 4) }
}

/// A state on its way through a history, and all that servers must agree on since the last hash.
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
        let applied = self.state.apply(stamp, command);
        self.replies.update(serde_json::to_vec(&applied.reply).expect("it is JSON"));
        self.changed.extend(applied.changes);
    }

    /// The replies, what the commands changed as servers compare it, each part of the state
    /// likewise, and the snapshot.
    fn hash(&mut self) -> String {
        let (mut hash, changed) = (std::mem::take(&mut self.replies), std::mem::take(&mut self.changed));
        self.state.hash_changed(&changed, &mut hash);
        (0..PARTS).for_each(|part| self.state.hash_part(part, &mut hash));
        hash.update(self.state.to_snapshot().expect("a snapshot"));
        hex::encode(hash.finalize())
    }
}

/// Plays another history, for a new version.
fn record(begin: &State) -> String {
    let mut world = World { state: begin.clone(), now_ms: begin.now_ms };
    let mut history = play(&mut world, &(0..COMMANDS).map(choice).collect::<Vec<_>>());
    // Each command there is, if only to be refused.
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

/// Where it begins is the snapshot of the same version. A line is the time and a command, or `=`
/// and the hash at that point.
fn history_of(version: Version) -> PathBuf {
    golden(&format!("history-{version}.txt"))
}

#[test]
fn what_was_in_a_log_still_leads_to_the_same_replies_states_and_hashes() {
    for version in (FIRST.0..=newest().0).map(Version) {
        let begin = fs::read(snapshot_of(version)).expect("a golden file");
        let state = State::from_snapshot(&begin).expect("it decodes");
        let path = history_of(version);
        // One that is there is never made anew: it would hide what it is to show.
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
                "version {version}, line {number}: one of the {HASHED_EVERY} commands before does or answers something else than it did, or says \
                 it in other words, or servers hash the state in another way. Servers of an earlier revision work beside this one: see \"What is stored\" in CONTRIBUTING.md"
            );
            continue;
        }
        let command: CommandEnvelope = serde_json::from_str(rest).expect("it decodes");
        names.insert(command.command.name());
        replayed.apply(Stamp { now_ms: first.parse().expect("a time") }, command);
    }
    assert!(names.len() > 30, "a history of little: {names:?}");
}
