//! Parses the YAML documents in a running cluster's ConfigMaps. Users of that cluster can edit them
//! without a Muster account, so they are untrusted.

use muster_model::Fault;
use muster_model::document::{Document, Limits};
use serde_json::Value;

const LIMITS: Limits = Limits::FREE_FORM;
/// The parser's limit on keys and values, including those that aliases repeat. It is above
/// [`LIMITS`], whose errors name a path.
const PARSED_NODES_MAX: usize = 8 * LIMITS.values;
/// The parser's limit on text, in bytes, including what aliases repeat. A ConfigMap holds 1 MiB.
const PARSED_BYTES_MAX: usize = 1024 * 1024;

/// Returns the options that bound the parser's memory, and keep the input out of its errors.
#[must_use]
pub fn parser_options() -> serde_saphyr::Options {
    serde_saphyr::options! {
        with_snippet: false,
        budget: serde_saphyr::budget! {
            max_nodes: PARSED_NODES_MAX,
            max_total_scalar_bytes: PARSED_BYTES_MAX,
            max_recorded_anchor_events: 2 * PARSED_NODES_MAX,
            max_recorded_anchor_bytes: PARSED_BYTES_MAX,
        },
    }
}

/// Parses a YAML mapping that is within [`Limits::FREE_FORM`].
///
/// # Errors
/// Returns the problem, with a path that starts with `root`. It quotes no value.
pub fn parse(root: &str, yaml: &str) -> Result<Document, Fault> {
    let parsed = serde_saphyr::from_str_with_options(yaml, parser_options()).ok().filter(Value::is_object);
    let parsed = parsed.ok_or_else(|| Fault {
        field: root.to_owned(),
        problem: format!(
            "is not a YAML mapping of at most {} levels, {} values and {} bytes",
            LIMITS.depth, LIMITS.values, LIMITS.text_bytes
        ),
    })?;
    Document::new(root, parsed, LIMITS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn document_with_a_long_key_above_many_fields_is_refused() {
        let fields: String = (0..4_000).map(|number| format!("  f{number}: 1\n")).collect();
        assert!(parse("kubelet", &format!("logging:\n{fields}")).is_ok());
        let error = parse("kubelet", &format!("? {}\n:\n{fields}", "k".repeat(100_000))).unwrap_err().to_string();
        assert!(error.starts_with("kubelet.kkk") && error.contains("limit of 320 bytes"), "{error}");
    }

    #[test]
    fn aliases_count_as_what_they_repeat() {
        let yaml = format!("a: &a {}\nb: [{}]", "x".repeat(100_000), ["*a"; 20].join(", "));
        assert!(parse("kubelet", &yaml).unwrap_err().problem.starts_with("is not a YAML mapping of at most"));
    }
}
