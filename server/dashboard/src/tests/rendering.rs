//! Tests of page rendering: tiles, stale records, long tables, times and server messages.

use muster_proto::Timestamp;
use muster_proto::admin::v1::{CertificateExpiry, ClusterLock};

use super::*;
use crate::cache::now;
use crate::machines::shortened;
use crate::timeline::TimelineChart;

/// Returns the value of the first attribute called `name` in `page`.
pub(super) fn attribute<'a>(page: &'a str, name: &str) -> &'a str {
    page.split_once(&format!(" {name}=\"")).expect(page).1.split('"').next().unwrap()
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn page_refresh_sends_html_only_for_machines_that_the_browser_does_not_show_yet() {
    let pages = mk_open().await;
    add(&pages.fleet_cache, [1, 2, 4, 5].map(|number| mk_racked(number, "r1", number)));
    let (_, _, first) = pages.get("/").await;
    assert_eq!((first.matches(r#"tabindex="-1""#).count(), attribute(&first, "data-states")), (4, "rrrr"));
    add(&pages.fleet_cache, [mk_racked(3, "r1", 3), Node { phase: Phase::Failed.into(), ..mk_racked(5, "r1", 5) }]);
    for (shown, sent) in [(attribute(&first, "data-picture"), 1), ("a forgotten one", 5)] {
        let again = Request::get("/").header(header::HOST, pages.host()).header("muster-picture", shown);
        let (_, _, text) = pages.ask(again, String::new()).await;
        assert_eq!((text.matches(r#"tabindex="-1""#).count(), attribute(&text, "data-states")), (sent, "rrrrn"));
        assert_eq!(text.contains(r#"<i data-from="2" data-count="2">"#), sent == 1, "{text}");
    }
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn racks_and_tiles_link_to_their_machines() {
    let pages = mk_open().await;
    let node = |number| Node { id: format!("{number:08}-long"), ..mk_racked(number, ["r1", "r2"][number % 2], number) };
    add(&pages.fleet_cache, (0..300).map(node).chain([Node { id: "00000008-twin".into(), ..mk_node(999, "Ready") }]));
    let (_, _, text) = pages.get("/").await;
    for link in ["/machines?rack=r2", "/machine/00000007", "/machine/00000008-long"] {
        assert!(text.contains(&format!(r#"href="{link}""#)), "{link}: {text}");
    }
    assert!(pages.get("/machine/00000007").await.2.contains("<h1>w-000007</h1>"));
    assert_eq!(pages.get("/machine/00000008").await.0, 404, "two ids start so");
    let (_, _, rack) = pages.get("/machines?rack=r2").await;
    assert!(rack.contains("150 of 301 machines") && rack.contains("Rows 1 to 50 of 150") && !rack.contains("w-000002"));
    let (_, _, rest) = pages.get("/machines?rack=r2&from=100").await;
    assert_eq!(rest.matches("<tr id=").count(), 50);
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn pages_with_stale_data_show_when_the_data_was_last_confirmed() {
    let pages = mk_open().await;
    pages.fleet_cache.change(|records| records.update(Update::Synced));
    assert!(!pages.get("/").await.2.contains("unconfirmed"));
    pages.fleet_cache.change(|records| {
        (records.status.stale, records.confirmed) = (true, Some(jiff::Timestamp::UNIX_EPOCH));
        records.update(Update::Synced);
    });
    for path in ["/", "/time", "/access"] {
        let (_, _, text) = pages.get(path).await;
        assert!(text.contains(r#"class="unconfirmed""#) && text.contains("1970-01-01 00:00:00 UTC"), "{text}");
    }
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn pages_do_not_suggest_a_cli_command_for_an_action_that_has_a_button() {
    let pages = mk_open().await;
    let with_message = |number, phase, message: &str| Node { message: message.into(), ..mk_node(number, phase) };
    let waits = with_message(1, "PendingApproval", "compare the fingerprint, then `muster node approve 000001`");
    add(&pages.fleet_cache, [waits, with_message(2, "Failed", "it failed; `muster node retry` starts again")]);
    for path in ["/", "/machine/000001", "/machine/000002"] {
        let (_, _, text) = pages.get(path).await;
        assert!(!text.contains('`') && !text.contains("node approve"), "{text}");
    }
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn access_page_lists_certificates_in_order_of_expiry() {
    let pages = mk_open().await;
    add(&pages.fleet_cache, []);
    pages.fleet_cache.change(|records| {
        let ends = |name: &str, days: i64| CertificateExpiry {
            name: name.into(),
            not_after: Some(Timestamp { seconds: now().as_second() + days * 86_400 + 600, nanos: 0 }),
        };
        records.status.certificates = vec![ends("a-root", 3400), ends("b-web", 12)];
        records.clusters.values_mut().for_each(|cluster| cluster.initialised = true);
        let (cluster, kind, holder, holder_name) = ("prod".into(), "init".into(), "1".into(), "cp-1".into());
        records.locks.insert("p".into(), ClusterLock { cluster, kind, holder, holder_name, ..ClusterLock::default() });
    });
    let (_, _, text) = pages.get("/access").await;
    let positions = ["init: done by cp-1", "in 12 days", "in 9 years"].map(|words| text.find(words).expect(words));
    assert!(positions.is_sorted(), "{text}");
}

#[test]
fn timeline_axis_is_labelled_with_round_numbers() {
    let mut picture = TimelineChart::for_node(&mk_node(1, "Ready")).unwrap();
    for (span, labels) in [(8_300, "0s 2s 4s 6s 8s"), (215_000, "0m 1m 2m 3m"), (900, "0ms 200ms 400ms 600ms 800ms")] {
        picture.span = span;
        assert_eq!(picture.ticks(6).into_iter().map(|(_, label)| label).collect::<Vec<_>>().join(" "), labels);
    }
    assert_eq!(shortened("rack-07-row-c-unit-14", 14), "rack-0…unit-14");
}
