//! Tests of the machine table.

use muster_model::Preflight;

use super::*;

async fn rows(pages: &Pages, query: &str) -> Vec<usize> {
    let text = pages.get(&format!("/machines?{query}")).await.2;
    text.split(r#"<tr id="m-"#).skip(1).map(|rest| rest[..6].parse().unwrap()).collect()
}

#[tokio::test]
async fn table_sorts_and_filters_by_hardware_versions_and_updates() {
    let (pages, _) = mk_seen_by(Role::Viewer);
    let node = |(number, memory_mib, version, all, security): (usize, u64, &str, u32, u32)| {
        let pending_updates = [("all".into(), all), ("security".into(), security)].into();
        let report = Preflight { kubelet_version: version.into(), pending_updates, ..Preflight::default() };
        let facts = Facts { memory_mib, ..Facts::default() };
        Node { facts: Some(facts.into()), preflight: Some(report.into()), ..mk_node(number, "Ready") }
    };
    add(
        &pages.fleet_cache,
        [(1, 8192, "v1.36.10", 0, 0), (2, u64::MAX, "v1.36.9", 12, 3), (3, 1536, "v1.35.0", 2, 0)].map(node),
    );
    for (query, expected) in [
        ("sort=memory", &[3, 1, 2][..]),
        ("sort=kubelet", &[3, 2, 1]),
        ("sort=updates&order=descending", &[2, 3, 1]),
        ("updates=all", &[2, 3]),
        ("updates=security", &[2]),
        ("q=v1.36", &[1, 2]),
        ("cluster=other", &[]),
    ] {
        assert_eq!(rows(&pages, query).await, expected, "{query}");
    }
    let text = pages.get("/machines").await.2;
    assert!(text.contains("12 (3 security)") && text.contains("1.5 GiB"), "{text}");
    assert!(pages.get("/").await.2.contains("<strong>2 of 3</strong>"));
}

#[tokio::test]
async fn pages_of_the_table_show_each_machine_once() {
    let (pages, _) = mk_seen_by(Role::Viewer);
    add(&pages.fleet_cache, (0..120).map(|number| mk_node(number, "Ready")));
    let mut all = Vec::new();
    for from in [0, 50, usize::MAX] {
        all.extend(rows(&pages, &format!("sort=cpus&order=descending&from={from}")).await);
    }
    assert_eq!(all, (0..120).rev().collect::<Vec<_>>());
}
