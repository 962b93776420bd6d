//! Tests the alerts and dashboards in `deploy` with a real Prometheus that scrapes a fleet while
//! machines join. Also tests trace export.

use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use anyhow::{Context as _, Result, ensure};
use muster_tests::{Fleet, Prometheus, SHORT_TIMEOUT, ServerSettings, eventually, eventually_async};
use opentelemetry_proto::tonic::collector::trace::v1::trace_service_server::{TraceService, TraceServiceServer};
use opentelemetry_proto::tonic::collector::trace::v1::{ExportTraceServiceRequest, ExportTraceServiceResponse};
use opentelemetry_proto::tonic::trace::v1::Span;
use serde_json::Value;
use tokio::net::TcpListener;
use tokio_stream::wrappers::TcpListenerStream;
use tonic::{Request, Response, Status};

const DEPLOY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../deploy");

/// Returns the queries of all Grafana panels, with the job set to `muster` and the rate interval to
/// 1 minute.
fn expressions(dashboard: &Value) -> Result<Vec<String>> {
    let panels = dashboard["panels"].as_array().context("no panels")?;
    let targets = panels.iter().filter_map(|panel| panel["targets"].as_array()).flatten();
    let expressions = targets.map(|target| target["expr"].as_str().context("a target without an expression"));
    expressions.map(|expression| Ok(expression?.replace("$job", "muster").replace("$__rate_interval", "1m"))).collect()
}

/// Returns the Muster metric names in `text`.
fn metrics(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_')
        .filter(|word| word.starts_with("muster_"))
}

#[test]
#[ignore = "e2e: needs Prometheus"]
fn grafana_panels_and_prometheus_alerts_use_only_metrics_that_the_servers_export() -> Result<()> {
    let fleet = Fleet::of(3)?;
    let home = tempfile::tempdir()?;
    let prometheus = Prometheus::start(home.path(), &fleet.servers)?;
    let rules = Path::new(DEPLOY).join("prometheus/muster.rules.test.yaml");
    let tested = prometheus.promtool(&["test", "rules", &rules.to_string_lossy()])?;
    ensure!(tested.code == 0, "{tested:?}");

    let output = fleet.muster(&["demo", "--on-fleet", "--nodes", "30"])?;
    ensure!(output.code == 0, "{output:?}");
    let dashboard = serde_json::from_slice(&std::fs::read(Path::new(DEPLOY).join("grafana/muster.json"))?)?;
    let expressions = expressions(&dashboard)?;
    ensure!(expressions.len() > 30, "{expressions:#?}");
    eventually("every panel has data", SHORT_TIMEOUT, || {
        let is_empty = |expression: &&String| !prometheus.query(expression).is_ok_and(|values| !values.is_empty());
        let empty: Vec<&String> = expressions.iter().filter(is_empty).collect();
        if empty.is_empty() { Ok(()) } else { Err(format!("{empty:#?}")) }
    })?;

    let rules = std::fs::read_to_string(Path::new(DEPLOY).join("prometheus/muster.rules.yaml"))?;
    // These series must exist even though nothing was rejected or disconnected.
    for metric in metrics(&rules) {
        // Match by prefix, because a histogram only has series with suffixes.
        let series = format!("count({{__name__=~\"{metric}.*\"}})");
        ensure!(!prometheus.query(&series)?.is_empty(), "{metric} does not exist");
    }
    Ok(())
}

#[test]
fn every_alert_links_to_its_runbook_section() -> Result<()> {
    let rules = std::fs::read_to_string(Path::new(DEPLOY).join("prometheus/muster.rules.yaml"))?;
    let page = std::fs::read_to_string(Path::new(DEPLOY).join("../docs/reference/alerts.md"))?;
    let alerts: Vec<&str> = rules.split("- alert: ").skip(1).collect();
    ensure!(alerts.len() > 20 && alerts.len() == page.matches("\n## Muster").count(), "{} alerts", alerts.len());
    for alert in alerts {
        let name = alert.lines().next().unwrap_or_default();
        ensure!(
            alert.contains(&format!("docs/reference/alerts.md#{}\"", name.to_lowercase())),
            "{name} names no runbook"
        );
        let (_, rest) = page.split_once(&format!("\n## {name}\n")).with_context(|| format!("{name} has no section"))?;
        let section = rest.split("\n#").next().unwrap_or_default();
        for part in ["- **Meaning:** ", "- **Diagnosis:** ", "- **Mitigation:** "] {
            ensure!(section.contains(part), "the section of {name} lacks {part:?}");
        }
    }
    Ok(())
}

/// An OTLP collector that stores the spans it receives.
#[derive(Clone, Default)]
struct Collector(Arc<Mutex<Vec<Span>>>);

#[tonic::async_trait]
impl TraceService for Collector {
    async fn export(
        &self,
        request: Request<ExportTraceServiceRequest>,
    ) -> Result<Response<ExportTraceServiceResponse>, Status> {
        let scopes = request.into_inner().resource_spans.into_iter().flat_map(|resource| resource.scope_spans);
        let mut kept = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        kept.extend(scopes.flat_map(|scope| scope.spans));
        Ok(Response::new(ExportTraceServiceResponse::default()))
    }
}

impl Collector {
    fn find(&self, is: impl Fn(&Span) -> bool) -> Option<Span> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).iter().find(|span| is(span)).cloned()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "e2e: slow"]
async fn exported_trace_links_rpc_span_to_command_span() -> Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let traces = format!("http://{}", listener.local_addr()?);
    let collector = Collector::default();
    let server = tonic::transport::Server::builder().add_service(TraceServiceServer::new(collector.clone()));
    tokio::spawn(server.serve_with_incoming(TcpListenerStream::new(listener)));

    let fleet = tokio::task::spawn_blocking(move || {
        let fleet = Fleet::with(1, &ServerSettings { traces, ..ServerSettings::default() })?;
        let output =
            fleet.muster(&["cluster", "create", "prod", "--endpoint", "k8s.prod:6443", "--kubernetes", "v1.36.2"])?;
        ensure!(output.code == 0, "{output:?}");
        anyhow::Ok(fleet)
    })
    .await??;
    let command = eventually_async("the command arrives", SHORT_TIMEOUT, async || {
        collector.find(|span| span.name == "CreateCluster").ok_or_else(|| "not yet".to_owned())
    })
    .await?;
    let call = eventually_async("its call arrives", SHORT_TIMEOUT, async || {
        collector.find(|span| span.span_id == command.parent_span_id).ok_or_else(|| "not yet".to_owned())
    })
    .await?;
    ensure!(call.name.ends_with("/CreateCluster") && call.trace_id == command.trace_id, "{call:?}");
    drop(fleet);
    Ok(())
}
