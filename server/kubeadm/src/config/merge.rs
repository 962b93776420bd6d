//! Merges the user's kubeadm fields from the cluster file into the configuration that Muster
//! generates. Converts the result to the target kubeadm API version.
//!
//! Callers must first validate the fields with the `extra` module. This module ignores invalid
//! fields and copies unknown ones, which validation accepts only for a Kubernetes version that is
//! newer than Muster's schemas.

use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

use super::ConfigError;
use super::extra::{Arg, NODE_IP, read_args};
use super::schema::{self, Field, Shape};
use crate::version::ConfigApi;

/// The flags whose value is a comma-separated list of `key=value` pairs. If both Muster and the
/// cluster file set such a flag, their pairs are merged.
const LIST_ARGS: [&str; 1] = ["node-labels"];

/// Recursively merges the user's kubeadm fields, `overrides`, into the generated configuration,
/// `base`. Null values are ignored. The schema, `fields`, determines whether each value replaces
/// the generated one or is combined with it.
pub(super) fn merge(base: &mut Map<String, Value>, overrides: &Value, fields: &'static [Field]) {
    for (name, value) in overrides.as_object().into_iter().flatten() {
        if value.is_null() {
            continue;
        }
        match schema::find(fields, name).map_or(Shape::Open, |field| field.shape) {
            Shape::Owned(_) => {}
            Shape::Tree(fields) => {
                let tree = base.entry(name).or_insert_with(|| json!({}));
                if let Some(tree) = tree.as_object_mut() {
                    merge(tree, value, fields);
                }
            }
            Shape::Union | Shape::Names => {
                let united = union_lists(base.get(name), value);
                base.insert(name.clone(), united);
            }
            Shape::Args(_) => {
                let args = |value: Option<&Value>| value.and_then(read_args).unwrap_or_default();
                let merged = merge_args(args(base.get(name)), args(Some(value)));
                base.insert(name.clone(), write_args(merged));
            }
            Shape::Text
            | Shape::Checked(..)
            | Shape::Flag
            | Shape::Port
            | Shape::Number
            | Shape::TextMap
            | Shape::Duration
            | Shape::Texts
            | Shape::Gates
            | Shape::Trees(_)
            | Shape::Open => {
                base.insert(name.clone(), value.clone());
            }
        }
    }
}

/// Returns the union of both lists, with `base` first. If the union contains the entry `all`, only
/// that entry is kept, because kubeadm rejects `all` combined with other names.
fn union_lists(base: Option<&Value>, overrides: &Value) -> Value {
    let lists = [base, Some(overrides)];
    let mut united: Vec<Value> = Vec::new();
    for item in lists.into_iter().flatten().filter_map(Value::as_array).flatten() {
        if !united.contains(item) {
            united.push(item.clone());
        }
    }
    let is_all = |item: &&Value| item.as_str().is_some_and(|text| text.eq_ignore_ascii_case("all"));
    match united.iter().find(is_all) {
        Some(all) => json!([all]),
        None => united.into(),
    }
}

/// Merges two lists of command-line flags. If both lists set a flag, the value in `overrides` is
/// used, with two exceptions. `--node-ip` keeps its value from `base`, and flags in `LIST_ARGS`
/// combine both values.
fn merge_args(base: Vec<Arg>, overrides: Vec<Arg>) -> Vec<Arg> {
    let mut merged = Vec::new();
    let mut overrides = overrides;
    for arg in base {
        match overrides.iter_mut().find(|other| other.name == arg.name) {
            None => merged.push(arg),
            Some(other) if LIST_ARGS.contains(&arg.name.as_str()) => {
                other.value = merge_pairs(&arg.value, &other.value);
            }
            // The node's own address takes precedence over the cluster-wide value.
            Some(other) if arg.name == NODE_IP => other.value = arg.value,
            Some(_) => {}
        }
    }
    merged.extend(overrides);
    merged
}

/// Merges two `key=value` lists by key. For example, `a=1,b=2` and `b=3` give `a=1,b=3`.
fn merge_pairs(base: &str, overrides: &str) -> String {
    let pairs = base.split(',').chain(overrides.split(',')).filter(|pair| !pair.is_empty());
    let by_key: BTreeMap<&str, &str> = pairs.map(|pair| (pair.split('=').next().unwrap_or(pair), pair)).collect();
    by_key.into_values().collect::<Vec<_>>().join(",")
}

/// Serializes arguments as a list of `{name, value}`, the format of the newest API.
pub(super) fn write_args(args: impl IntoIterator<Item = Arg>) -> Value {
    let list = args.into_iter().map(|arg| json!({ "name": arg.name, "value": arg.value }));
    Value::Array(list.collect())
}

/// Converts the argument lists in a document to maps if `api` is older than `v1beta4`. `path` is
/// the field path of `tree`, used in error messages.
pub(super) fn convert_to_api_version(
    tree: &mut Map<String, Value>,
    fields: &'static [Field],
    api: ConfigApi,
    path: &str,
) -> Result<(), ConfigError> {
    if api >= ConfigApi::V1Beta4 {
        return Ok(());
    }
    for (name, value) in tree.iter_mut() {
        let path = format!("{path}.{name}");
        match schema::find(fields, name).map(|field| field.shape) {
            Some(Shape::Tree(fields)) => {
                if let Some(tree) = value.as_object_mut() {
                    convert_to_api_version(tree, fields, api, &path)?;
                }
            }
            Some(Shape::Args(_)) => *value = args_as_map(value, api, &path)?,
            _ => {}
        }
    }
    Ok(())
}

fn args_as_map(value: &Value, api: ConfigApi, path: &str) -> Result<Value, ConfigError> {
    let mut map = Map::new();
    for arg in read_args(value).unwrap_or_default() {
        if map.insert(arg.name.clone(), arg.value.into()).is_some() {
            return Err(ConfigError::RepeatedArgument {
                path: path.to_owned(),
                name: arg.name,
                api: api.api_version(),
            });
        }
    }
    Ok(map.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn merged(base: Value, overrides: Value, fields: &'static [Field]) -> Value {
        let mut tree = base.as_object().unwrap().clone();
        merge(&mut tree, &overrides, fields);
        tree.into()
    }

    #[test]
    fn values_from_the_cluster_file_override_the_values_that_muster_generates() {
        assert_eq!(
            merged(
                json!({ "networking": { "podSubnet": "a", "dnsDomain": "b" } }),
                json!({ "networking": { "podSubnet": "c", "serviceSubnet": null }, "imageRepository": "d" }),
                schema::CLUSTER
            ),
            json!({ "networking": { "podSubnet": "c", "dnsDomain": "b" }, "imageRepository": "d" })
        );
    }

    #[test]
    fn ignoring_all_preflight_errors_replaces_the_list_of_individually_ignored_errors() {
        let base =
            json!({ "skipPhases": ["preflight", "addon"], "nodeRegistration": { "ignorePreflightErrors": ["Swap"] } });
        let overrides =
            json!({ "skipPhases": ["addon", "mark"], "nodeRegistration": { "ignorePreflightErrors": ["All"] } });
        assert_eq!(
            merged(base, overrides, schema::INIT),
            json!({
                "skipPhases": ["preflight", "addon", "mark"],
                "nodeRegistration": { "ignorePreflightErrors": ["All"] },
            })
        );
    }

    #[test]
    fn extra_args_are_merged_by_flag_name_whether_they_are_given_as_a_list_or_a_map() {
        let base = json!({ "nodeRegistration": { "kubeletExtraArgs": [
            { "name": "provider-id", "value": "m://1" }, { "name": "node-labels", "value": "a=1,b=2" }, { "name": "v", "value": "1" },
        ] } });
        for overrides in [
            json!({ "node-labels": "b=3,c=4", "v": 2 }),
            json!([{ "name": "node-labels", "value": "b=3,c=4" }, { "name": "v", "value": 2 }]),
        ] {
            let overrides = json!({ "nodeRegistration": { "kubeletExtraArgs": overrides } });
            assert_eq!(
                merged(base.clone(), overrides, schema::JOIN)["nodeRegistration"]["kubeletExtraArgs"],
                json!([
                    { "name": "provider-id", "value": "m://1" },
                    { "name": "node-labels", "value": "a=1,b=3,c=4" },
                    { "name": "v", "value": "2" },
                ])
            );
        }
    }

    #[test]
    fn node_ip_set_for_one_node_overrides_the_cluster_wide_value() {
        let args = |address: &str| json!({ "nodeRegistration": { "kubeletExtraArgs": [{ "name": "node-ip", "value": address }] } });
        assert_eq!(merged(args("2001:db8::11"), args("::"), schema::JOIN), args("2001:db8::11"));
        assert_eq!(merged(json!({ "nodeRegistration": {} }), args("::"), schema::JOIN), args("::"));
    }

    #[test]
    fn unknown_fields_are_passed_to_kubeadm() {
        let overrides = json!({ "future": [1], "networking": { "future": true } });
        assert_eq!(merged(json!({}), overrides.clone(), schema::CLUSTER), overrides);
    }

    #[test]
    fn cluster_file_cannot_override_fields_that_muster_manages() {
        let base = json!({ "clusterName": "ours" });
        assert_eq!(merged(base.clone(), json!({ "clusterName": "theirs" }), schema::CLUSTER), base);
    }

    #[test]
    fn extra_args_are_converted_to_a_map_for_kubeadm_api_versions_before_v1beta4() {
        let tree = json!({ "etcd": { "local": { "extraArgs": [{ "name": "a", "value": "1" }, { "name": "b", "value": "2" }] } } });
        let mut map = tree.as_object().unwrap().clone();
        convert_to_api_version(&mut map, schema::CLUSTER, ConfigApi::V1Beta4, "cluster").unwrap();
        assert_eq!(Value::from(map.clone()), tree);
        convert_to_api_version(&mut map, schema::CLUSTER, ConfigApi::V1Beta3, "cluster").unwrap();
        assert_eq!(map["etcd"]["local"]["extraArgs"], json!({ "a": "1", "b": "2" }));

        let tree =
            json!({ "scheduler": { "extraArgs": [{ "name": "a", "value": "1" }, { "name": "a", "value": "2" }] } });
        let mut map = tree.as_object().unwrap().clone();
        assert_eq!(
            convert_to_api_version(&mut map, schema::CLUSTER, ConfigApi::V1Beta2, "cluster").unwrap_err().to_string(),
            "cluster.scheduler.extraArgs: \"a\" is given more than once, which kubeadm.k8s.io/v1beta2 cannot express"
        );
    }
}
