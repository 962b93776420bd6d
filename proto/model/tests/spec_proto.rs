//! Generates `spec.proto` and `input.proto` from Rust types, so that a new field is written once.
//! `MUSTER_BLESS=1` updates the files. Existing fields keep their numbers.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{collections::BTreeMap, fs, path::Path};

use muster_model::{certificates, install, maintenance::upgrade, requirements, restore, virtual_ip};
use schemars::generate::SchemaSettings;
use serde_json::Value;

const HEADER: &str = r#"// Code generated from proto/model/src by proto/model/tests/spec_proto.rs. DO NOT EDIT.
syntax = "proto3";

"#;

const JOB_HEADER: &str =
    "// The inputs of jobs and preflight checks. They contain no secrets.\npackage muster.job.v1;\n";

const SPEC_HEADER: &str = r#"// The JSON form of these messages is the `spec` of a cluster file: see docs/reference/cluster-file.md.
package muster.cluster.v1;

import "google/protobuf/struct.proto";
"#;

/// Returns the protobuf type of a property, with its label, and the values of a string enum.
fn field_type(schema: &Value, definitions: &Value) -> (String, Vec<String>) {
    let has_type =
        |name: &str| schema["type"] == name || schema["type"].as_array().is_some_and(|it| it.contains(&name.into()));
    if let Some([inner, ..]) = schema["anyOf"].as_array().map(Vec::as_slice) {
        let (name, values) = field_type(inner, definitions);
        return (if values.is_empty() { name } else { format!("optional {name}") }, values);
    }
    if let Some(reference) = schema["$ref"].as_str().or(schema["allOf"][0]["$ref"].as_str()) {
        let name = reference.rsplit('/').next().unwrap();
        let Some(variants) = definitions[name]["oneOf"].as_array() else { return (name.to_owned(), Vec::new()) };
        return ("string".to_owned(), variants.iter().map(|it| it["const"].as_str().unwrap().to_owned()).collect());
    }
    let scalar = |name: &str| if has_type("null") { format!("optional {name}") } else { name.to_owned() };
    let name = if has_type("array") {
        format!("repeated {}", field_type(&schema["items"], definitions).0)
    } else if has_type("string") {
        scalar("string")
    } else if has_type("boolean") {
        scalar("bool")
    } else if ["uint8", "uint16", "uint32"].iter().any(|format| schema["format"] == *format) {
        scalar("uint32")
    } else if schema["format"] == "uint64" {
        scalar("uint64")
    } else if schema["additionalProperties"]["type"] == "string" {
        "map<string, string>".to_owned()
    } else {
        assert!(has_type("object"), "no protobuf type is defined for {schema}");
        "google.protobuf.Struct".to_owned()
    };
    (name, Vec::new())
}

/// Converts a JSON name such as `unsafeSkipCAVerification` or `board-serial` to snake case.
fn snake_case(name: &str) -> String {
    let (letters, mut snake) = (name.as_bytes(), String::new());
    for (at, letter) in name.char_indices() {
        let is_lower = |at: usize| letters.get(at).is_some_and(u8::is_ascii_lowercase);
        if letter.is_ascii_uppercase() && (is_lower(at - 1) || (is_lower(at + 1) && name[at + 1..] != *"s")) {
            snake.push('_');
        }
        snake.push(if letter == '-' { '_' } else { letter.to_ascii_lowercase() });
    }
    snake
}

fn comment(schema: &Value, indent: &str) -> String {
    let text = schema["description"].as_str().unwrap_or_default().replace("[`", "`").replace("`]", "`");
    text.lines().map(|line| format!("{}\n", format!("{indent}// {line}").trim_end())).collect()
}

/// Renders one message. `current` is the text of the existing file.
fn message(name: &str, schema: &Value, definitions: &Value, current: &str) -> String {
    let body = current.split_once(&format!("message {name} {{")).and_then(|(_, rest)| rest.split_once("\n}"));
    let numbered = |line: &'_ str| {
        let (field, number) = line.split_once(" [json_name")?.0.split_once(" = ")?;
        Some((field.rsplit(' ').next()?.to_owned(), number.parse::<u32>().ok()?))
    };
    let numbers: BTreeMap<String, u32> = body.unwrap_or_default().0.lines().filter_map(numbered).collect();
    let (mut last, mut fields) = (numbers.values().copied().max().unwrap_or(0), BTreeMap::new());
    for (json_name, property) in schema["properties"].as_object().unwrap() {
        let ((kind, values), field) = (field_type(property, definitions), snake_case(json_name));
        let number = numbers.get(&field).copied().unwrap_or_else(|| {
            last += 1;
            last
        });
        let values = if values.is_empty() { String::new() } else { format!("  // One of: {}.\n", values.join(", ")) };
        let line = format!("  {kind} {field} = {number} [json_name = \"{json_name}\"];\n");
        fields.insert(number, comment(property, "  ") + &values + &line);
    }
    format!("\n{}message {name} {{\n{}}}\n", comment(schema, ""), fields.into_values().collect::<String>())
}

/// Compares the file at `path`, below `proto/muster`, with the messages for `roots` and `definitions`.
#[expect(clippy::disallowed_methods, reason = "MUSTER_BLESS enables updating the file")]
fn assert_current(path: &str, header: &str, roots: &[(&str, &Value)], definitions: &Value) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../muster").join(path);
    let (current, mut expected) = (fs::read_to_string(&path).unwrap_or_default(), HEADER.to_owned() + header);
    let parts = definitions.as_object().unwrap().iter().map(|(name, schema)| (name.as_str(), schema));
    for (name, schema) in roots.iter().copied().chain(parts).filter(|(_, it)| it["type"] == "object") {
        expected += &message(name, schema, definitions, &current);
    }
    if std::env::var_os("MUSTER_BLESS").is_some_and(|value| value == "1") {
        return fs::write(path, expected).unwrap();
    }
    assert!(current == expected, "stale; run: MUSTER_BLESS=1 cargo test --workspace --test spec_proto");
}

#[test]
fn spec_proto_matches_the_cluster_file() {
    let schema = muster_model::schema::cluster_file();
    let mut spec = schema["properties"]["spec"].clone();
    for key in ["name", "labels"] {
        spec["properties"][key] = schema["properties"]["metadata"]["properties"][key].clone();
    }
    // Requests carry the content of the manifests instead.
    spec["properties"].as_object_mut().unwrap().remove("manifests");
    assert_current("cluster/v1/spec.proto", SPEC_HEADER, &[("ClusterSpec", &spec)], &schema["definitions"]);
}

#[test]
fn input_proto_matches_the_job_inputs() {
    let mut generator = SchemaSettings::draft07().into_generator();
    generator.subschema_for::<(
        certificates::RenewalSettings,
        install::OsInstall,
        requirements::Requirements,
        restore::RestoreTarget,
        restore::SnapshotJob,
        muster_model::snapshot_copy::CopyJob,
        upgrade::Target,
        virtual_ip::Instance,
    )>();
    assert_current("job/v1/input.proto", JOB_HEADER, &[], &generator.take_definitions(false).into());
}
