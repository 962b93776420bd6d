//! Golden tests of the stored encodings. Every later Muster version must read today's logs and
//! snapshots, and all replicas must write identical bytes. Changing a golden file changes the
//! on-disk format. `MUSTER_BLESS=1` writes missing or intentionally changed files; "What is stored"
//! in CONTRIBUTING.md explains when that is allowed.

mod forms;
mod history;
pub(crate) mod samples;

use std::{collections::BTreeSet, fs, path::PathBuf};

use muster_model::{
    job::{JobArgument, RemovalMode, UndrainedReboot},
    maintenance::upgrade::Target,
    virtual_ip::Requirement,
};
use muster_state::{
    Command, CommandEnvelope, Refusal, Reply, State,
    version::{Version, newest},
};
use serde::{Serialize, de::DeserializeOwned};

fn golden(name: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/golden").join(name)
}

/// Returns the path of the golden snapshot for a state version.
fn snapshot_of(version: Version) -> PathBuf {
    golden(&format!("snapshot-{version}.json"))
}

#[expect(clippy::disallowed_methods, reason = "this variable allows tests to update golden files")]
fn is_blessed() -> bool {
    std::env::var_os("MUSTER_BLESS").is_some_and(|word| word == "1")
}

/// Checks that a value encodes to exactly its golden file and that the file decodes to the value.
#[track_caller]
fn assert_golden<T: Serialize + DeserializeOwned + PartialEq + std::fmt::Debug>(name: &str, value: &T) {
    let path = golden(&format!("{name}.json"));
    let mut text = serde_json::to_string(value).expect("it is JSON");
    text.push('\n');
    if is_blessed() {
        fs::create_dir_all(path.parent().expect("a directory")).expect("a directory");
        fs::write(&path, &text).expect("a golden file");
    }
    let kept = fs::read_to_string(&path);
    let kept = kept.unwrap_or_else(|err| panic!("{}: {err}; see the module docs of tests/golden.rs", path.display()));
    assert_eq!(text, kept, "{name}: the stored encoding has changed");
    assert_eq!(&serde_json::from_str::<T>(&kept).expect("it decodes"), value);
}

#[test]
fn command_encodings_match_golden_files() {
    let mut seen = BTreeSet::new();
    for (name, command) in samples::commands() {
        assert!(
            name.starts_with(command.command.name()),
            "sample {name} does not contain the command {}",
            command.command.name()
        );
        seen.insert(command.command.name());
        assert_golden(&format!("command/{name}"), &command);
    }
    let all: BTreeSet<&str> = Command::NAMES.iter().copied().collect();
    assert_eq!(seen, all, "a command without a golden file");
}

#[test]
fn reply_encodings_match_golden_files() {
    let mut seen = BTreeSet::new();
    for (name, reply) in samples::replies() {
        seen.insert(reply.command_name());
        assert_golden(&format!("reply/{name}"), &Ok::<Reply, Refusal>(reply));
    }
    let all: BTreeSet<&str> = Command::NAMES.iter().copied().collect();
    assert_eq!(seen, all, "a reply without a golden file");
}

#[test]
fn refusal_encodings_match_golden_files() {
    let mut seen = BTreeSet::new();
    for refusal in samples::refusals::refusals() {
        let word = samples::refusals::variant(&refusal);
        seen.insert(word);
        assert_golden(&format!("refusal/{word}"), &Err::<Reply, Refusal>(refusal));
    }
    assert_eq!(seen.len(), samples::refusals::REFUSALS, "a refusal without a golden file");
}

#[test]
fn snapshot_encoding_matches_golden_file() {
    let state = samples::rich();
    let snapshot = state.to_snapshot().expect("a snapshot");
    let path = snapshot_of(newest());
    if is_blessed() {
        fs::write(&path, &snapshot).expect("a golden file");
    }
    let kept = fs::read(&path).expect("a golden file");
    assert!(kept == snapshot, "the bytes of a snapshot have changed");
    let read = State::from_snapshot(&kept).expect("it decodes");
    assert_eq!(read, state);
}

#[test]
fn etcd_record_encodings_match_golden_files() {
    let (view, lock) = samples::linking::etcd();
    assert_golden("record/EtcdView", &view);
    assert_golden("record/Lock-that-waits-for-evidence", &lock);
}

#[test]
fn encoding_of_csr_with_delayed_approval_matches_golden_file() {
    assert_golden("record/CsrRecord-held", &samples::linking::held());
}

#[test]
fn encoding_of_past_node_names_matches_golden_file() {
    let past = muster_state::record::PastNames {
        names: [crate::world::name("a1")].into(),
        incomplete: true,
        revoked: [(crate::world::name("w1"), 1)].into(),
    };
    assert_golden("record/PastNames", &past);
}

#[test]
fn encoding_of_stored_job_arguments_matches_golden_file() {
    let (address, macs) = ([10, 0, 0, 9].into(), vec!["02:00:00:00:00:01".into()]);
    let target = Target { files: vec![Default::default()], generation: u64::MAX, ..Target::default() };
    let arguments = vec![
        JobArgument::None,
        JobArgument::Text("v1.37.0".into()),
        JobArgument::Update(Box::new(target)),
        JobArgument::Restore(Default::default()),
        JobArgument::Snapshot(Default::default()),
        JobArgument::VirtualIp(Box::new(Requirement { address, macs, endpoint: "api:6443".into() })),
        JobArgument::OsInstall(Box::default()),
        JobArgument::SnapshotCopy(Box::default()),
        JobArgument::Reboot { boot_id: "boot-1".into(), undrained: Some(UndrainedReboot::KeepQuorum) },
        JobArgument::Removal(RemovalMode::RemoveMember),
    ];
    assert_golden("record/JobArguments", &arguments);
}

#[test]
fn unknown_or_malformed_log_entry_fails_to_decode() {
    for bad in [
        r#"{"verb":{"Levitate":{}}}"#,
        r#"{"verb":{"Sweep":{}},"later":1}"#,
        r#"{"request":{"caller":"a","id":"b"},"verb":{"Sweep":{}}}"#,
    ] {
        assert!(serde_json::from_str::<CommandEnvelope>(bad).is_err(), "{bad}");
    }
}
