//! Each stored type refuses what it does not know, and has the fields and variants that it had.
//! Nothing here lists the types: serde's own words for what it expected are taken from everything
//! that is golden.

use std::{collections::BTreeSet, fs};

use muster_state::{
    CommandEnvelope, Refusal, Reply, State,
    record::{EtcdView, JudgedRequest, Permit},
    version::newest,
};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::{golden, is_blessed, snapshot_of};

/// The fields of each type and the variants of each enum, a line for each.
const FILE: &str = "forms.txt";
const STRANGER: &str = "?";

/// Why a text can't be read; none if it can.
type Refuses = fn(&Value) -> Option<String>;

fn refuses<T: DeserializeOwned>(value: &Value) -> Option<String> {
    serde_json::from_value::<T>(value.clone()).err().map(|error| error.to_string())
}

fn refuses_snapshot(value: &Value) -> Option<String> {
    State::from_snapshot(value.to_string().as_bytes()).err().map(|error| error.to_string())
}

/// Puts a stranger into each place of a value in turn, and collects what was expected there
/// instead.
struct Prober {
    refuses: Refuses,
    /// Places of one kind are tried once.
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
                    more.insert(STRANGER.into(), json!([[[0]]]));
                    self.put(whole, place, Value::Object(more), true);
                    if let [(_, content)] = fields.iter().collect::<Vec<_>>()[..] {
                        self.put(whole, place, json!({ STRANGER: content }), false);
                    }
                }
                for name in names {
                    let name = name.replace('~', "~0").replace('/', "~1");
                    self.probe(whole, &format!("{place}/{name}"));
                }
            }
            Value::Array(items) => (0..items.len()).for_each(|at| self.probe(whole, &format!("{place}/{at}"))),
            // Variants without content.
            Value::String(text)
                if text.starts_with(char::is_uppercase) && self.seen.insert(format!("{last}={text}")) =>
            {
                self.put(whole, place, json!(STRANGER), false);
            }
            Value::String(_) | Value::Number(_) | Value::Bool(_) | Value::Null => {}
        }
    }

    fn put(&mut self, whole: &mut Value, place: &str, stranger: Value, must_be_refused: bool) {
        let there = std::mem::replace(whole.pointer_mut(place).expect("it is there"), stranger);
        let refused = (self.refuses)(whole);
        assert!(
            refused.is_some() || !must_be_refused,
            "{place:?} takes a field that it does not know: deny_unknown_fields"
        );
        let expected = refused.as_deref().and_then(|words| words.split_once(&format!("`{STRANGER}`, expected ")));
        self.expected.extend(expected.map(|(_, words)| words.split(" at line").next().unwrap_or(words).to_owned()));
        *whole.pointer_mut(place).expect("it is there") = there;
    }
}

#[test]
fn no_stored_type_has_other_fields_than_it_had_or_passes_over_one() {
    let kinds: [(&str, Refuses); 6] = [
        ("command/", refuses::<CommandEnvelope>),
        ("reply/", refuses::<Result<Reply, Refusal>>),
        ("refusal/", refuses::<Result<Reply, Refusal>>),
        ("record/EtcdView.json", refuses::<EtcdView>),
        ("record/Permit", refuses::<Permit>),
        ("record/JudgedRequest", refuses::<JudgedRequest>),
    ];
    let mut expected = BTreeSet::new();
    let mut probe = |refuses, text: &str| {
        let mut prober = Prober { refuses, seen: BTreeSet::new(), expected: BTreeSet::new() };
        prober.probe(&mut serde_json::from_str(text).expect("it is JSON"), "");
        expected.extend(prober.expected);
    };
    for (kind, refuses) in kinds {
        let folder = golden(kind.split('/').next().expect("a folder"));
        for entry in fs::read_dir(&folder).expect("a folder") {
            let path = entry.expect("an entry").path();
            if path.to_string_lossy().contains(kind) {
                probe(refuses, &fs::read_to_string(&path).expect("a golden file"));
            }
        }
    }
    probe(refuses_snapshot, &fs::read_to_string(snapshot_of(newest())).expect("a golden file"));
    let forms: String = expected.iter().map(|words| format!("{words}\n")).collect();
    if is_blessed() {
        fs::write(golden(FILE), &forms).expect("a golden file");
    }
    let kept = fs::read_to_string(golden(FILE)).expect("a golden file");
    let new: Vec<&str> = forms.lines().filter(|line| !kept.lines().any(|old| old == *line)).collect();
    assert!(
        forms == kept,
        "a stored type has other fields or variants than before:\n{}\nServers of an earlier revision work beside this one: see \"What is \
         stored\" in CONTRIBUTING.md",
        new.join("\n")
    );
}
