use std::{collections::BTreeMap, fs, path::Path};

use proptest::prelude::*;

use super::*;
use crate::{CommandEnvelope, State};

/// Asserts that `Counter` computes the exact length without falling back to serde_json.
fn check(what: &impl Serialize) {
    let json = serde_json::to_string(what).unwrap();
    assert_eq!(what.serialize(Counter).unwrap().bytes, json.len(), "{json}");
}

fn golden(folder: &str, prefix: &str) -> Vec<Vec<u8>> {
    let files = fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden").join(folder)).unwrap();
    let files = files.flatten().filter(|file| file.file_name().to_string_lossy().starts_with(prefix));
    let found: Vec<_> = files.map(|file| fs::read(file.path()).unwrap()).collect();
    assert!(!found.is_empty());
    found
}

#[test]
fn golden_commands_and_snapshots_match_serde_json_length() {
    golden("command", "").iter().for_each(|json| check(&serde_json::from_slice::<CommandEnvelope>(json).unwrap()));
    golden("", "snapshot-").iter().for_each(|json| check(&State::from_snapshot(json).unwrap()));
}

#[test]
fn all_characters_and_number_lengths_are_counted() {
    ('\0'..'\u{2100}').for_each(|character| check(&character.to_string()));
    (0..19).map(|power| 10_i64.pow(power)).for_each(|round| check(&[round, round - 1, -round, 1 - round]));
    check(&(u64::MAX, i64::MIN, u32::MAX, i32::MIN, u16::MAX, i16::MIN, u8::MAX, i8::MIN));
}

#[test]
fn unsupported_types_fall_back_to_serde_json() {
    assert_eq!(bytes_of(&(1.5, 'c', 7_u128)), r#"[1.5,"c",7]"#.len() as u64);
}

#[derive(Clone, Debug, Serialize)]
enum Shape {
    Unit,
    Text(String),
    Pair(bool, Option<i64>),
    Fields {
        #[serde(skip_serializing_if = "Vec::is_empty")]
        items: Vec<Shape>,
    },
    ByText(BTreeMap<String, Shape>),
    ByNumber(BTreeMap<u64, Shape>),
}

fn shapes() -> impl Strategy<Value = Shape> {
    use proptest::collection::{btree_map, vec};
    const TEXT: &str = "[\\x00-\\x7fé]{0,70}";
    let pair = any::<(bool, Option<i64>)>().prop_map(|(one, other)| Shape::Pair(one, other));
    prop_oneof![Just(Shape::Unit), TEXT.prop_map(Shape::Text), pair].prop_recursive(3, 20, 3, |inner| {
        prop_oneof![
            vec(inner.clone(), 0..3).prop_map(|items| Shape::Fields { items }),
            btree_map(TEXT, inner.clone(), 0..3).prop_map(Shape::ByText),
            btree_map(any::<u64>(), inner, 0..3).prop_map(Shape::ByNumber),
        ]
    })
}

proptest! {
    #[test]
    fn nested_values_match_serde_json_length(shape in shapes()) {
        check(&shape);
    }
}
