//! The logs of a machine: the output of its jobs, and the logs of its services.

use std::collections::VecDeque;
use std::ops::ControlFlow;

use axum::extract::{Path, Query};
use axum::response::{IntoResponse, Response};
use maud::html;
use muster_cli::client::Session;
use muster_cli::console::{format_timestamp, plain};
use muster_cli::exit::Failure;
use muster_cli::node::logs::open_log;
use muster_model::unit_log::{LINES_MAX, Unit};
use muster_proto::admin::v1::{LogLine, ReadUnitLogRequest};
use serde::Deserialize;
use strum::VariantArray as _;

use super::layout::{self, Section};
use super::{PageRequest, cluster, parts};
use crate::auth::Role;

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct LogQuery {
    /// The service, or empty for the output of jobs.
    unit: String,
}

async fn read(request: ReadUnitLogRequest, session: &Session) -> Result<VecDeque<LogLine>, Failure> {
    let mut lines = VecDeque::new();
    let mut keep = |line| {
        lines.truncate(LINES_MAX - 1);
        lines.push_front(line);
        Ok(ControlFlow::Continue(()))
    };
    let _ended = session.read(open_log(request, session).await?, &mut keep).await?;
    Ok(lines)
}

pub(super) async fn show(
    it: PageRequest,
    Path(id): Path<String>,
    Query(LogQuery { unit }): Query<LogQuery>,
) -> Response {
    let request = ReadUnitLogRequest { node: id.clone(), unit: unit.clone(), ..ReadUnitLogRequest::default() };
    let log = it.read_once(async move |session| read(request, session).await).await;
    let view = it.view();
    let Some(node) = view.node(&id) else { return layout::not_found(&view, Section::Machines, "machine") };
    let runs =
        |it: &Unit| cluster::is_control_plane(node) || matches!(it, Unit::Kubelet | Unit::Containerd | Unit::Kernel);
    let units = Unit::VARIANTS.iter().filter(|it| view.may(Role::Admin) && runs(it)).map(<&str>::from);
    let content = html! {
        p.crumbs { a href="/machines" { "Machines" } (parts::machine_link(node)) }
        div.title { h1 { "Logs" } div.actions { a.button href=(it.current_path) { "Reload" } } }
        nav.tabs aria-label="Logs" {
            @for name in [""].into_iter().chain(units) {
                a href={ "?unit=" (name) } aria-current=[(name == unit).then_some("page")] {
                    @if name.is_empty() { "Jobs" } @else { (name) }
                }
            }
        }
        @match &log {
            Some(Ok(lines)) if lines.is_empty() => p.empty { "There are no log lines." },
            Some(Ok(lines)) => div.log tabindex="0" role="region" aria-label="Log lines" { pre {
                @for line in lines.iter().rev() {
                    span.quiet { (format_timestamp(line.at.as_ref())) " " @if unit.is_empty() { (plain(&line.step)) " " } }
                    (plain(&line.text)) "\n"
                }
            } },
            Some(Err(failure)) => (parts::failure(failure)),
            None => {},
        }
    };
    layout::page(Section::Machines, "Logs", &view, &content).into_response()
}
