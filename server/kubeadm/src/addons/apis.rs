//! Lists the APIs that a chart can test for with `.Capabilities.APIVersions`.

use std::collections::BTreeSet;

use muster_model::addon::check_api_version;
use serde_json::Value;

use super::{DOCUMENTS_MAX, list_items, object::CRD, parser_options};

/// The sources are the types in k8s.io/api, and Kubernetes' "Deprecated API Migration Guide".
const BUILT_IN: &str = include_str!("built_in_apis.txt");

/// APIs as Helm names them: each group version such as `policy/v1`, and each of its kinds such as
/// `policy/v1/PodDisruptionBudget`.
pub type Apis = BTreeSet<String>;

/// Returns the APIs that Kubernetes 1.`minor` serves by default. An unknown version gets those of the newest known one.
#[must_use]
pub fn built_in(minor: u32) -> Apis {
    let mut apis = Apis::new();
    for line in BUILT_IN.lines().filter(|line| !line.starts_with('#')) {
        let mut words = line.split_whitespace();
        let (Some((first, end)), Some(version)) = (words.next().and_then(|it| it.split_once("..")), words.next())
        else {
            continue;
        };
        if (first.parse().unwrap_or(0)..end.parse().unwrap_or(u32::MAX)).contains(&minor) {
            apis.extend(words.map(|kind| format!("{version}/{kind}")).chain([version.to_owned()]));
        }
    }
    apis
}

/// Returns the APIs that the CustomResourceDefinitions in a manifest serve. Ignores what is invalid, which
/// [`Parser`](super::Parser) or the API server reports.
#[must_use]
pub fn defined_in(manifest: &str) -> Apis {
    if !manifest.contains(CRD) {
        return Apis::new();
    }
    let mut reader = manifest.as_bytes();
    let documents = serde_saphyr::read_with_options::<_, Value>(&mut reader, parser_options());
    let objects = documents.map_while(Result::ok).flat_map(list_items).take(DOCUMENTS_MAX);
    let definitions = objects.filter(|object| object["kind"] == CRD);
    definitions.flat_map(|it| served_by(&it["spec"])).filter(|api| check_api_version(api).is_ok()).collect()
}

fn served_by(spec: &Value) -> Vec<String> {
    let (Some(group), Some(kind)) = (spec["group"].as_str(), spec["names"]["kind"].as_str()) else { return Vec::new() };
    let served = spec["versions"].as_array().into_iter().flatten().filter(|version| version["served"] == true);
    let names = served.filter_map(|version| version["name"].as_str());
    names.flat_map(|name| [format!("{group}/{name}"), format!("{group}/{name}/{kind}")]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kind_is_served_from_its_first_version_until_its_removal() {
        let has = |api: &str| [20, 21, 24, 25, 99].map(|minor| built_in(minor).contains(api));
        assert_eq!(has("policy/v1/PodDisruptionBudget"), [false, true, true, true, true]);
        assert_eq!(has("policy/v1beta1/PodDisruptionBudget"), [true, true, true, false, false]);
        assert_eq!(has("apiregistration.k8s.io/v1"), [true; 5]);
        assert!((20..40).flat_map(built_in).all(|api| check_api_version(&api).is_ok()));
    }

    #[test]
    fn definition_adds_only_its_served_versions() {
        let versions = "[{ name: v1, served: true }, { name: v1beta1, served: false }, { name: 'a,b', served: true }]";
        let spec = format!("spec: {{ group: a.org, names: {{ kind: Pool }}, versions: {versions} }}");
        let text = format!("{{ kind: Other, {spec} }}\n---\n{{ kind: List, items: [{{ kind: {CRD}, {spec} }}] }}");
        assert_eq!(Vec::from_iter(defined_in(&text)), ["a.org/v1", "a.org/v1/Pool"]);
        assert!(defined_in(&format!("# {CRD}\n{{ kind: Other, {spec} }}")).is_empty());
    }
}
