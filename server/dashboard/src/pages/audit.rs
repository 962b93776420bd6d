//! The audit page: who did what, newest first.

use std::collections::VecDeque;

use axum::extract::Query;
use maud::{Markup, html};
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
}

impl Default for AuditQuery {
    fn default() -> Self {
        Self { q: String::new(), since: "7d".to_owned(), before: u64::MAX }
    }
}

/// Returns the newest records that match, and one more if there is another page.
async fn read(query: &AuditQuery, session: &Session) -> Result<VecDeque<AuditRecord>, Failure> {
    let since = Since::parse(&query.since).map_err(|why| Failure::new(Exit::Invalid, why))?.time(now());
    let (words, mut newest) = (query.q.to_lowercase(), VecDeque::new());
    let keep = |it: AuditRecord| {
        let has = |word: &str| [&it.by, &it.action, &it.what].iter().any(|text| text.to_lowercase().contains(word));
        if it.sequence < query.before && words.split_whitespace().all(has) {
            newest.truncate(ROWS);
            newest.push_front(it);
        }
    };
    // Only a search has to read the whole period.
    let last = if words.trim().is_empty() { ROWS as u32 + 1 } else { 0 };
    muster_cli::audit::records(ExportAuditRequest { since: Some(since), last, before: query.before }, session, keep)
        .await?;
    Ok(newest)
}

pub(super) async fn show(it: PageRequest, Query(query): Query<AuditQuery>) -> Markup {
    let own = query.clone();
    let records = it.read_once(async move |session| read(&own, session).await).await;
    let content = html! {
        h1 { "Audit" }
        form.row role="search" {
            label.grow { "Search" input type="search" name="q" value=(query.q) placeholder="User, action, target"; }
            (parts::choice("Period", ("since", &query.since), &PERIODS))
            button { "Search" }
        }
        @match &records {
            Some(Ok(all)) if all.is_empty() => p.empty { "No record matches." },
            Some(Ok(all)) => {
                (parts::table("Audit records", &["Time", "By", "Action", "Details"], &html! { @for it in all.iter().take(ROWS) { (row(it)) } }))
                @if let Some(next) = all.get(ROWS) {
                    p { a.button #more href=(parts::link("", &AuditQuery { before: next.sequence + 1, ..query })) { "Older records" } }
                }
            },
            Some(Err(failure)) => (parts::failure(failure)),
            None => {},
        }
    };
    layout::page(Section::Audit, "Audit", &it.view(), &content)
}

fn row(record: &AuditRecord) -> Markup {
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
