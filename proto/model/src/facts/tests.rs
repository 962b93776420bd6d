//! Tests for the limits, normalisation and display of machine facts.

use serde_json::json;

use super::*;
use crate::claim::{CLAIM_MAX, TEXT_MAX};

fn finding(check: &str, fatal: bool) -> Finding {
    Finding { check: check.into(), message: "do this".into(), fatal, ..Finding::default() }
}

#[test]
fn json_uses_camel_case_and_omits_empty_fields() {
    let facts = Facts { uuid: "u".into(), board_serial: "b".into(), ephemeral_state: true, ..Facts::default() };
    assert_eq!(json!(facts), json!({ "uuid": "u", "boardSerial": "b", "ephemeralState": true }));
}

#[test]
fn unknown_json_fields_from_a_newer_agent_are_ignored() {
    let reported =
        r#"{"kernel":"6.1","tpm":{"version":[2,0]},"findings":[{"check":"Swap","fatal":true,"lines":["a"]}]}"#;
    let report: Preflight = crate::json::from_newer_value(reported.parse().unwrap()).unwrap();
    assert_eq!((report.kernel.as_str(), report.passes()), ("6.1", false));
    assert!(serde_json::from_str::<Preflight>(reported).is_err());
    assert!(crate::json::from_newer_value::<Facts>(serde_json::json!({ "uuid": 7 })).is_err());
}

#[test]
fn facts_from_an_agent_are_normalised_and_sanitised() {
    let reported = Facts {
        uuid: " 7A0F\n".into(),
        hostname: "N1".into(),
        serial: "Ab".into(),
        macs: vec!["BB".into(), "aa".into(), "bb".into()],
        wrong_clock: "2026-12-23, which is right".into(),
        refused_token: "abc is fine".into(),
        ..Facts::default()
    };
    let clean =
        json!({ "uuid": "7a0f", "hostname": "n1", "serial": "Ab", "macs": ["aa", "bb"], "refusedToken": "abc…" });
    assert_eq!(json!(reported.accepted().unwrap()), clean);
    let day = Facts { wrong_clock: "2016-12-19".into(), ..Facts::default() };
    assert_eq!(day.clone().accepted(), Ok(day));
}

#[test]
fn oversized_facts_are_rejected() {
    let long = || "x".repeat(TEXT_MAX + 1);
    for (facts, why) in [
        (json!({ "product": long() }), "a hardware fact is longer"),
        (json!({ "addresses": [long()] }), "a hardware fact is longer"),
        (json!({ "labels": { long(): "" } }), "a hardware fact is longer"),
        (json!({ "macs": vec!["a"; LIST_MAX + 1] }), "more than 64 entries"),
        (json!({ "addresses": vec!["x".repeat(TEXT_MAX); 8] }), "longer than 16384 bytes"),
    ] {
        let refusal = serde_json::from_value::<Facts>(facts).unwrap().accepted().unwrap_err();
        assert!(refusal.contains(why), "{refusal}");
    }
    let at_the_bounds = Facts { product: "x".repeat(TEXT_MAX), macs: vec!["a".into(); LIST_MAX], ..Facts::default() };
    assert!(at_the_bounds.accepted().is_ok());
}

#[test]
fn all_strings_and_lists_are_truncated_to_their_limits() {
    let long = || "é".repeat(CLAIM_MAX);
    let facts = Facts {
        asset: long(),
        macs: vec![long(); STORED_LIST_MAX + 1],
        labels: (0..=STORED_LIST_MAX).map(|number| (format!("{number:04}{}", long()), long())).collect(),
        dropped: vec![Dropped { field: long(), value: long() }],
        ..Facts::default()
    }
    .bounded();
    assert_eq!((facts.macs.len(), facts.labels.len()), (STORED_LIST_MAX, STORED_LIST_MAX));
    let texts = facts.values().flat_map(|value| value.texts());
    assert!(texts.filter(|text| !text.is_empty()).all(|text| text.len() == CLAIM_MAX));
}

#[test]
fn truncating_an_oversized_preflight_report_keeps_its_fatal_findings() {
    let mut findings = vec![finding("Swap", false); LIST_MAX];
    findings.push(Finding { message: "x".repeat(TEXT_MAX + 1), ..finding("Leftovers", true) });
    let report = Preflight { findings, agent_unix_ms: 400, clock_offset_ms: 7, ..Preflight::default() }.accepted(1000);
    assert_eq!((report.findings.len(), report.findings[0].message.len()), (LIST_MAX, TEXT_MAX));
    assert_eq!((report.passes(), report.agent_unix_ms, report.clock_offset_ms), (false, 0, -600));
}

#[test]
fn preflight_report_is_displayed_without_its_empty_and_internal_fields() {
    let report = Preflight {
        agent_unix_ms: 1,
        swap_on: true,
        ports_in_use: vec![2379, 6443],
        joined: true,
        findings: vec![finding("Swap", false), finding("Leftovers", true)],
        ..Preflight::default()
    };
    let expected_rows = json!([
        ["Swap", "on"],
        ["Ports in use", "2379, 6443"],
        ["Member", "yes"],
        ["Finding", "Swap: do this (warning)"],
        ["Finding", "Leftovers: do this (blocks the join)"],
    ]);
    assert_eq!(json!(report.rows()), expected_rows);
}

#[test]
fn each_disk_has_a_row() {
    let disks = json!([
        { "id": "naa.5", "name": "sda", "size": 2_000_000_000, "model": "M", "serial": "S", "signature": "gpt" },
        { "name": "sr0", "size": 1000, "removable": true },
    ]);
    let facts: Facts = serde_json::from_value(json!({ "disks": disks })).unwrap();
    let rows = [["Disk", "sda (2.0 GB, ID naa.5, model M, serial S, holds gpt)"], ["Disk", "sr0 (1.0 KB, removable)"]];
    assert_eq!(json!(facts.rows()), json!(rows));
    assert!(Facts { disks: vec![Disk::default(); LIST_MAX + 1], ..facts }.accepted().is_err());
}
