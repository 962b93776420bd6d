//! Checks that every stored type rejects unknown fields and keeps its fields and variants. The
//! types are not listed here: they are collected from serde's "expected ..." errors by mutating the
//! golden files.

use std::{collections::BTreeSet, fs};

use muster_model::JobArgument;
use muster_state::{
    CommandEnvelope, Refusal, Reply, State,
    record::{ClusterLock, CsrRecord, EtcdView},
    version::newest,
};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::{golden, is_blessed, snapshot_of};

/// Golden file with one line per type, listing its fields or variants.
const FILE: &str = "forms.txt";
const UNKNOWN_NAME: &str = "?";

/// A function that returns the decoding error for a value, or `None` if it decodes.
type DecodeErrorFn = fn(&Value) -> Option<String>;

fn decode_error<T: DeserializeOwned>(value: &Value) -> Option<String> {
    serde_json::from_value::<T>(value.clone()).err().map(|error| error.to_string())
}

fn snapshot_decode_error(value: &Value) -> Option<String> {
    State::from_snapshot(value.to_string().as_bytes()).err().map(|error| error.to_string())
}

/// Inserts an unknown name at each position in a JSON value and collects the names that serde
/// expected.
struct Prober {
    refuses: DecodeErrorFn,
    /// Shapes already probed, so that each is tried only once.
    seen: BTreeSet<String>,
    expected: BTreeSet<String>,
}

impl Prober {
    fn probe(&mut self, whole: &mut Value, place: &str) {
        let here = whole.pointer(place).expect("it is there").clone();
        let last = place.rsplit('/').next().unwrap_or_default();
        match &here {
            Value::Object(fields) => {
                let names: Vec<&String> = fields.keys().collect();
                if self.seen.insert(format!("{last} {names:?}")) {
                    let mut more = fields.clone();
                    more.insert(UNKNOWN_NAME.into(), json!([[[0]]]));
                    self.put(whole, place, Value::Object(more), true);
                    if let [(_, content)] = fields.iter().collect::<Vec<_>>()[..] {
                        self.put(whole, place, json!({ UNKNOWN_NAME: content }), false);
                    }
                }
                for name in names {
                    let name = name.replace('~', "~0").replace('/', "~1");
                    self.probe(whole, &format!("{place}/{name}"));
                }
            }
            Value::Array(items) => (0..items.len()).for_each(|at| self.probe(whole, &format!("{place}/{at}"))),
            // Unit variants.
            Value::String(text)
                if text.starts_with(char::is_uppercase) && self.seen.insert(format!("{last}={text}")) =>
            {
                self.put(whole, place, json!(UNKNOWN_NAME), false);
            }
            Value::String(_) | Value::Number(_) | Value::Bool(_) | Value::Null => {}
        }
    }

    fn put(&mut self, whole: &mut Value, place: &str, stranger: Value, must_be_refused: bool) {
        let there = std::mem::replace(whole.pointer_mut(place).expect("it is there"), stranger);
        let refused = (self.refuses)(whole);
        assert!(refused.is_some() || !must_be_refused, "{place:?} accepts an unknown field; add deny_unknown_fields");
        let expected = refused.as_deref().and_then(|words| words.split_once(&format!("`{UNKNOWN_NAME}`, expected ")));
        self.expected.extend(expected.map(|(_, words)| words.split(" at line").next().unwrap_or(words).to_owned()));
        *whole.pointer_mut(place).expect("it is there") = there;
    }
}

#[test]
fn stored_types_reject_unknown_fields_and_their_known_fields_match_the_golden_file() {
    let kinds: [(&str, DecodeErrorFn); 7] = [
        ("command/", decode_error::<CommandEnvelope>),
        ("reply/", decode_error::<Result<Reply, Refusal>>),
        ("refusal/", decode_error::<Result<Reply, Refusal>>),
        ("record/EtcdView.json", decode_error::<EtcdView>),
        ("record/Lock", decode_error::<ClusterLock>),
        ("record/CsrRecord", decode_error::<CsrRecord>),
        ("record/JobArguments", decode_error::<Vec<JobArgument>>),
    ];
    let mut expected = BTreeSet::new();
    let mut probe = |refuses, text: &str| {
        let mut prober = Prober { refuses, seen: BTreeSet::new(), expected: BTreeSet::new() };
        prober.probe(&mut serde_json::from_str(text).expect("it is JSON"), "");
        expected.extend(prober.expected);
    };
    for (kind, refuses) in kinds {
        let directory = golden(kind.split('/').next().expect("a directory"));
        for entry in fs::read_dir(&directory).expect("a directory") {
            let path = entry.expect("an entry").path();
            if path.to_string_lossy().contains(kind) {
                probe(refuses, &fs::read_to_string(&path).expect("a golden file"));
            }
        }
    }
    probe(snapshot_decode_error, &fs::read_to_string(snapshot_of(newest())).expect("a golden file"));
    let forms: String = expected.iter().map(|words| format!("{words}\n")).collect();
    if is_blessed() {
        fs::write(golden(FILE), &forms).expect("a golden file");
    }
    let kept = fs::read_to_string(golden(FILE)).expect("a golden file");
    let new: Vec<&str> = forms.lines().filter(|line| !kept.lines().any(|old| old == *line)).collect();
    assert!(
        forms == kept,
        "the fields or variants of a stored type have changed:\n{}\nOlder servers must be able to run alongside \
         this one: see \"What is stored\" in CONTRIBUTING.md",
        new.join("\n")
    );
}
