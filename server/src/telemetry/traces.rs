//! OpenTelemetry traces: one span per gRPC call, with a child span for each command that the call
//! proposes.
//!
//! Spans contain method names, command names and results, but never a machine, a user or a value.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use http::HeaderMap;
use muster_proto::Connector;
use opentelemetry::propagation::{Extractor, TextMapPropagator as _};
use opentelemetry::trace::TracerProvider as _;
use opentelemetry_otlp::{ExporterBuildError, WithTonicConfig as _};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::error::OTelSdkResult;
use opentelemetry_sdk::propagation::TraceContextPropagator;
use opentelemetry_sdk::trace::{SdkTracerProvider, SpanData, SpanExporter};
use tonic::transport::{Endpoint, Uri};
use tracing::{Span, Subscriber};
use tracing_opentelemetry::OpenTelemetrySpanExt as _;
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::layer::Layer;
use tracing_subscriber::registry::LookupSpan;

/// Tracing target of spans that are exported to the collector and never logged.
pub const TARGET: &str = "muster_trace";
/// How long a stopping server waits for the last spans to be exported.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);
/// Timeout of one export; the OpenTelemetry default.
const EXPORT_TIMEOUT: Duration = Duration::from_secs(10);

/// Exports spans. Dropping it flushes the remaining ones.
#[derive(Debug)]
pub struct Traces(SdkTracerProvider);

impl Traces {
    /// Creates an exporter that connects lazily to `endpoint` (`http://HOST:PORT`). Requires a
    /// Tokio runtime.
    ///
    /// # Errors
    /// Fails if `endpoint` is not a valid `http` URL.
    pub fn new(endpoint: &str) -> Result<Self, ExporterBuildError> {
        let exporter = Collector::new(endpoint)?;
        let resource = Resource::builder().with_service_name("muster").build();
        Ok(Self(SdkTracerProvider::builder().with_batch_exporter(exporter).with_resource(resource).build()))
    }

    /// Returns the tracing layer that passes spans of [`TARGET`] to the exporter.
    pub fn layer<S: Subscriber + for<'a> LookupSpan<'a>>(&self) -> impl Layer<S> + use<S> {
        let layer = tracing_opentelemetry::layer().with_tracer(self.0.tracer("muster"));
        layer.with_filter(Targets::new().with_target(TARGET, LevelFilter::INFO))
    }
}

impl Drop for Traces {
    fn drop(&mut self) {
        // An unresponsive collector must not delay the shutdown.
        drop(self.0.shutdown_with_timeout(SHUTDOWN_TIMEOUT));
    }
}

/// An exporter that logs once when exports start to fail, and once when they recover.
#[derive(Debug)]
pub(crate) struct Collector {
    endpoint: String,
    exporter: opentelemetry_otlp::SpanExporter,
    is_unreachable: AtomicBool,
}

impl Collector {
    pub(crate) fn new(endpoint: &str) -> Result<Self, ExporterBuildError> {
        let uri = endpoint.parse().ok().filter(|uri: &Uri| uri.scheme_str() == Some("http"));
        let uri = uri.ok_or_else(|| ExporterBuildError::InvalidConfiguration("expected http://HOST:PORT".into()))?;
        let connector = Connector::new(|uri: Uri| async move {
            // gRPC clients use this variable even without TLS.
            let egress = muster_dial::Egress::from_process("HTTPS_PROXY");
            egress.tcp(uri.host().unwrap_or_default(), uri.port_u16().unwrap_or(80), EXPORT_TIMEOUT / 2).await
        });
        let channel = connector.connect_lazy(&Endpoint::from(uri).timeout(EXPORT_TIMEOUT));
        let exporter = opentelemetry_otlp::SpanExporter::builder().with_tonic().with_channel(channel).build()?;
        Ok(Self { endpoint: endpoint.to_owned(), exporter, is_unreachable: AtomicBool::new(false) })
    }
}

impl SpanExporter for Collector {
    async fn export(&self, batch: Vec<SpanData>) -> OTelSdkResult {
        let sent = self.exporter.export(batch).await;
        let was_unreachable = self.is_unreachable.swap(sent.is_err(), Ordering::Relaxed);
        match &sent {
            Ok(()) if was_unreachable => tracing::info!(collector = self.endpoint, "trace export recovered"),
            Err(error) if !was_unreachable => {
                tracing::warn!(collector = self.endpoint, %error, "trace export failed; dropping traces until the log.traces collector responds");
            }
            Ok(()) | Err(_) => {}
        }
        sent
    }

    fn shutdown_with_timeout(&self, timeout: Duration) -> OTelSdkResult {
        self.exporter.shutdown_with_timeout(timeout)
    }

    fn force_flush(&self) -> OTelSdkResult {
        self.exporter.force_flush()
    }

    fn set_resource(&mut self, resource: &Resource) {
        self.exporter.set_resource(resource);
    }
}

struct Headers<'a>(&'a HeaderMap);

impl Extractor for Headers<'_> {
    fn get(&self, key: &str) -> Option<&str> {
        self.0.get(key)?.to_str().ok()
    }

    fn keys(&self) -> Vec<&str> {
        self.0.keys().map(http::HeaderName::as_str).collect()
    }
}

/// Creates the span for a gRPC call, as a child of the caller's span if the headers carry a W3C
/// Trace Context.
pub fn call(service: &str, method: &str, headers: &HeaderMap) -> Span {
    let span = tracing::info_span!(
        target: TARGET,
        "call",
        otel.name = format!("{service}/{method}"),
        otel.kind = "server",
        rpc.system = "grpc",
        rpc.service = service,
        rpc.method = method,
        rpc.grpc.status_code = tracing::field::Empty,
    );
    if !span.is_disabled() {
        // Fails only for a span that is disabled.
        drop(span.set_parent(TraceContextPropagator::new().extract(&Headers(headers))));
    }
    span
}

/// Creates the span for a command, covering the time from proposal to reply.
pub fn command(name: &str) -> Span {
    tracing::info_span!(target: TARGET, "command", otel.name = name, result = tracing::field::Empty)
}
