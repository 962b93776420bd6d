//! The audit page: who did what, newest first.

use std::collections::VecDeque;

use axum::extract::Query;
use maud::{Html, html};
use muster_cli::client::Session;
use muster_cli::common_args::values::Since;
use muster_cli::console::{format_timestamp, plain, timestamp};
use muster_cli::exit::{Exit, Failure};
use muster_proto::admin::v1::ExportAuditRequest;
use muster_secrets::audit::AuditRecord;
use serde::{Deserialize, Serialize};

use super::layout::{self, Section};
use super::{PageRequest, parts};
use crate::cache::now;

/// Number of records per page.
const ROWS: usize = 50;
/// Number of records that a page reads, unless it searches. Most may be hidden releases.
const READ_MAX: u32 = 1000;
/// The action with which a server sends a job's secrets to a machine. Every join has some, so they
/// would bury what users did.
const RELEASE: &str = "Release";
const PERIODS: [(&str, &str); 4] =
    [("Last day", "1d"), ("Last 7 days", "7d"), ("Last 30 days", "30d"), ("Last year", "365d")];

#[derive(Clone, Deserialize, Serialize)]
#[serde(default)]
pub(super) struct AuditQuery {
    /// Words that must all occur in a record.
    q: String,
    since: String,
    /// Only records with a lower sequence number are shown.
    before: u64,
    /// Whether to list the releases of secrets to machines. A search always includes them.
    releases: bool,
}

impl Default for AuditQuery {
    fn default() -> Self {
        Self { q: String::new(), since: "7d".to_owned(), before: u64::MAX, releases: false }
    }
}

/// One page of records, newest first.
struct Excerpt {
    records: VecDeque<AuditRecord>,
    /// The value of `before` for the next page, if there may be one.
    older: Option<u64>,
}

async fn read(query: &AuditQuery, session: &Session) -> Result<Excerpt, Failure> {
    let since = Since::parse(&query.since).map_err(|why| Failure::new(Exit::Invalid, why))?.time(now());
    let words = query.q.to_lowercase();
    let is_search = !words.trim().is_empty();
    // Only a search has to read the whole period.
    let last = if is_search { 0 } else { READ_MAX };
    let (mut records, mut oldest, mut count) = (VecDeque::<AuditRecord>::new(), None::<u64>, 0_u32);
    let keep = |it: AuditRecord| {
        oldest = oldest.or(Some(it.sequence));
        count = count.saturating_add(1);
        let has = |word: &str| [&it.by, &it.action, &it.what].iter().any(|text| text.to_lowercase().contains(word));
        let is_hidden = it.action == RELEASE && !is_search && !query.releases;
        if it.sequence < query.before && !is_hidden && words.split_whitespace().all(has) {
            records.truncate(ROWS);
            records.push_front(it);
        }
    };
    muster_cli::audit::records(ExportAuditRequest { since: Some(since), last, before: query.before }, session, keep)
        .await?;
    let older = records.get(ROWS).map(|next| next.sequence + 1).or(oldest.filter(|_| count == last));
    records.truncate(ROWS);
    Ok(Excerpt { records, older })
}

pub(super) async fn show(it: PageRequest, Query(query): Query<AuditQuery>) -> Html {
    let own = query.clone();
    let records = it.read_once(async move |session| read(&own, session).await).await;
    let content = html! {
        h1 { "Audit" }
        form.row role="search" {
            label.grow { "Search" input type="search" name="q" value=(query.q) placeholder="User, action, target"; }
            (parts::choice("Period", ("since", &query.since), &PERIODS))
            label.tick { input type="checkbox" name="releases" value="true" checked[query.releases]; "Include secrets sent to machines" }
            button { "Search" }
        }
        @match &records {
            Some(Ok(excerpt)) => {
                @if excerpt.records.is_empty() { p.empty { "No record matches." } } @else {
                    (parts::table("Audit records", &["Time", "By", "Action", "Details"], &html! { @for it in &excerpt.records { (row(it)) } }))
                }
                @if let Some(before) = excerpt.older {
                    p { a.button #more href=(parts::link("", &AuditQuery { before, ..query })) { "Older records" } }
                }
            },
            Some(Err(failure)) => (parts::failure(failure)),
            None => {},
        }
    };
    layout::page(Section::Audit, "Audit", &it.view(), &content)
}

fn row(record: &AuditRecord) -> Html {
    // All SPIFFE IDs of a fleet have the same trust domain.
    let path = record.by.strip_prefix("spiffe://").and_then(|id| Some(id.split_once('/')?.1));
    html! {
        tr {
            td.quiet { (format_timestamp(Some(&timestamp(record.at_ms)))) }
            td.text { (plain(path.unwrap_or(&record.by))) }
            th scope="row" { (plain(&record.action)) }
            td.text { (plain(&record.what)) }
        }
    }
}
