//! The JSON Schema of the cluster file, derived from [`ClusterSpec`].

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator, generate::SchemaSettings, json_schema};
use serde_json::{Value, json};

use crate::{
    ClusterSpec, NodeName,
    maintenance::{label_selector::LabelSelector, seconds::Seconds},
};

/// Returns the JSON Schema (draft 7, which editors support best) of a cluster file. It checks field
/// names, types and enum values, but not the content of kubeadm's configuration.
#[must_use]
pub fn cluster_file() -> Value {
    let mut generator = SchemaSettings::draft07().into_generator();
    let mut spec = ClusterSpec::json_schema(&mut generator).to_value();
    let [name, labels] =
        ["name", "labels"].map(|field| spec["properties"].as_object_mut().and_then(|fields| fields.remove(field)));
    json!({
        "$schema": "http://json-schema.org/draft-07/schema#",
        "title": "Muster cluster file",
        "type": "object",
        "additionalProperties": false,
        "required": ["apiVersion", "kind", "metadata", "spec"],
        "properties": {
            "apiVersion": { "const": "muster/v1" },
            "kind": { "const": "Cluster" },
            "metadata": {
                "type": "object",
                "additionalProperties": false,
                "required": ["name"],
                "properties": { "name": name, "labels": labels },
            },
            "spec": spec,
        },
        "definitions": generator.take_definitions(false),
    })
}

macro_rules! parsed_from_text {
    ($($name:ident: $schema:tt),*) => {$(
        impl JsonSchema for $name {
            fn inline_schema() -> bool {
                true
            }

            fn schema_name() -> Cow<'static, str> {
                stringify!($name).into()
            }

            fn json_schema(_: &mut SchemaGenerator) -> Schema {
                json_schema!($schema)
            }
        }
    )*};
}

parsed_from_text! {
    NodeName: { "type": "string" },
    LabelSelector: { "type": "string" },
    Seconds: { "type": ["string", "integer"], "maximum": 0 }
}
