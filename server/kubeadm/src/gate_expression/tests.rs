use std::time::Duration;

use serde_json::json;

use super::*;

const PAGE: &str = include_str!("../../../../docs/clusters/protect-storage.md");

fn evaluate(source: &str, object: &Value) -> Result<(), Failure> {
    GateExpression::parse(source).unwrap().evaluate(object, Instant::now() + Duration::from_secs(60))
}

fn refusal(source: &str) -> String {
    GateExpression::parse(source).unwrap_err()
}

/// Returns the expression that the manual gives for `resource`.
fn documented(resource: &str) -> &'static str {
    let (_, rest) = PAGE.split_once(&format!("- resource: {resource}\n")).unwrap();
    rest.lines().find_map(|line| line.trim().strip_prefix("all: ")).unwrap()
}

fn missing(field: &str) -> Result<(), Failure> {
    Err(Failure::MissingField(field.to_owned()))
}

#[test]
fn manual_line_for_rook_needs_a_healthy_ceph() {
    let of = |status: Value| evaluate(documented("cephclusters.ceph.rook.io"), &json!({ "status": status }));
    assert_eq!(of(json!({ "phase": "Ready", "ceph": { "health": "HEALTH_OK" } })), Ok(()));
    for health in ["HEALTH_WARN", "HEALTH_ERR"] {
        assert_eq!(of(json!({ "phase": "Ready", "ceph": { "health": health } })), Err(Failure::False));
    }
    assert_eq!(of(json!({ "phase": "Progressing" })), missing("ceph"));
}

#[test]
fn manual_line_for_longhorn_passes_only_healthy_and_cleanly_detached_volumes() {
    let passes = |(state, robustness)| {
        let volume = json!({ "status": { "state": state, "robustness": robustness } });
        evaluate(documented("volumes.longhorn.io"), &volume).is_ok()
    };
    assert_eq!([("attached", "healthy"), ("detached", "unknown")].map(passes), [true; 2]);
    let bad = [("attached", "degraded"), ("attached", "unknown"), ("attaching", "unknown"), ("detached", "faulted")];
    assert_eq!(bad.map(passes), [false; 4]);
}

#[test]
fn manual_line_for_cloudnative_pg_needs_all_instances() {
    let of = |status: Value| {
        evaluate(documented("clusters.postgresql.cnpg.io"), &json!({ "spec": { "instances": 3 }, "status": status }))
    };
    let healthy = "Cluster in healthy state";
    assert_eq!(of(json!({ "phase": healthy, "readyInstances": 3 })), Ok(()));
    assert_eq!(of(json!({ "phase": healthy, "readyInstances": 2 })), Err(Failure::False));
    assert_eq!(of(json!({ "phase": "Switchover in progress", "readyInstances": 3 })), Err(Failure::False));
    assert_eq!(of(json!({ "phase": healthy })), missing("readyInstances"));
}

#[test]
fn expression_reads_fields_lists_and_numbers_as_in_kubernetes() {
    let conditions = json!([{ "type": "Synced", "status": "False" }, { "type": "Ready", "status": "True" }]);
    let object = json!({ "metadata": { "name": "db-1" }, "spec": { "n": 3 }, "status": { "conditions": conditions } });
    for source in [
        "status.conditions.exists(c, c.type == 'Ready' && c.status == 'True')",
        "status.conditions.exists_one(c, c.type in ['Ready']) && status.conditions.all(c, has(c.status))",
        "spec.n - 1 == size(status.conditions) && spec.n + 1 > 3.5",
        "metadata.name.startsWith('db-') && !has(status.phase)",
    ] {
        assert_eq!(evaluate(source, &object), Ok(()), "{source}");
    }
    assert_eq!(evaluate("!has(status.phase)", &json!({})), Ok(()));
}

#[test]
fn error_fails_the_object_and_quotes_none_of_its_values() {
    let object = json!({ "spec": { "word": "hunter2", "least": i64::MIN, "list": [] } });
    assert_eq!(evaluate("spec.word", &object), Err(Failure::NotBoolean));
    for source in [
        "spec[spec.word]",
        "spec.word > 1",
        "spec.list[-1]",
        "1 / size(spec.list) == 1",
        "spec.least / -1 == 1",
        "spec.least % -1 == 1",
        "-spec.least == 1",
    ] {
        assert_eq!(evaluate(source, &object), Err(Failure::Invalid), "{source}");
    }
}

#[test]
fn expression_outside_the_supported_subset_is_refused_with_the_reason() {
    for (source, reason) in [
        ("", "is not valid CEL"),
        ("status.phase = 'Ready'", "at column 14"),
        ("stats.phase == 'Ready'", "names stats"),
        ("status.all(c, true) && c", "names c"),
        ("status.phase.matches('a+')", "calls matches"),
        ("status.a + status.a == ''", "only to add a constant integer"),
        ("status.list.map(x, x) == []", "cannot use map or filter"),
        ("[status, status] == []", "only lists of constants"),
        ("status.phase == 'é'", "must be ASCII"),
    ] {
        assert!(refusal(source).contains(reason), "{source}: {}", refusal(source));
    }
    assert!(refusal(&"true && ".repeat(65)).contains("longer than 512 bytes"));
    let nested = format!("{}true{}", "(".repeat(13), ")".repeat(13));
    assert_eq!(refusal(&nested), "is nested more than 12 levels deep");
}

#[test]
fn cost_is_limited_by_iterations_size_and_time() {
    let with_items = |count: usize| json!({ "spec": { "list": vec![1; count] }, "status": { "ok": true } });
    let pairs = "spec.list.all(a, spec.list.all(b, a == b)) || true";
    assert_eq!(evaluate(pairs, &with_items(50)), Ok(()));
    assert_eq!(evaluate(pairs, &with_items(200)), Err(Failure::TooCostly));
    assert_eq!(evaluate(pairs, &with_items(40_000)), Err(Failure::TooLarge));
    assert_eq!(evaluate("status.ok", &with_items(40_000)), Ok(()), "only the named fields count");
    let late = GateExpression::parse("true").unwrap().evaluate(&json!({}), Instant::now());
    assert_eq!(late, Err(Failure::TooCostly));
}
