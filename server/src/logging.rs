//! Logging to standard error, as text lines or as one flat JSON object per line.
//!
//! Log files and rotation are left to the service manager. There is deliberately no redaction
//! filter: secrets have types that cannot be printed, and a filter would only hide a leak.

mod json;

use std::fmt;
use std::io;

use tracing::{Event, Subscriber};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::FormatTime;
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields, MakeWriter};
use tracing_subscriber::layer::{Layer, SubscriberExt as _};
use tracing_subscriber::registry::LookupSpan;
use tracing_subscriber::util::{SubscriberInitExt as _, TryInitError};
use tracing_subscriber::{EnvFilter, Registry};

use crate::config::{Log, LogFormat};
use crate::telemetry::traces::{self, Traces};

/// Log targets that are silenced by default:
///
/// - openraft logs an unreachable peer several times a second. Muster logs that once.
/// - sled 0.34.7 logs while a thread exits, which makes tracing-subscriber 0.3.23 panic. At level
///   trace, that crashes a server during shutdown.
/// - OpenTelemetry logs every span that it cannot export.
/// - kube-client 5.0.0 logs unparsable responses in full, so a cluster could write anything to the
///   log.
const QUIET: &str = "openraft=off,sled=info,opentelemetry=off,kube_client=off";

/// An error initialising logging or tracing.
#[derive(Debug, thiserror::Error)]
pub enum LoggingError {
    /// `log.level` is not a valid list of `target=level` directives.
    #[error("invalid log level {level:?} (example: info,openraft=warn)")]
    Level {
        /// The configured log level.
        level: String,
        /// The parse error.
        source: tracing_subscriber::filter::ParseError,
    },
    /// `log.traces` is not a valid collector endpoint.
    #[error("invalid log.traces endpoint {endpoint:?} (example: http://127.0.0.1:4317)")]
    Traces {
        /// The configured endpoint.
        endpoint: String,
        /// The error from building the exporter.
        source: opentelemetry_otlp::ExporterBuildError,
    },
    /// A global subscriber is already installed in this process.
    #[error("logging was started twice")]
    Twice(#[from] TryInitError),
}

/// Creates the trace exporter if a collector is configured. Keep it alive until the last request
/// has finished.
///
/// # Errors
/// Returns [`LoggingError::Traces`] if the collector endpoint is invalid.
pub fn traces(log: &Log) -> Result<Option<Traces>, LoggingError> {
    let wrong = |source| LoggingError::Traces { endpoint: log.traces.clone(), source };
    (!log.traces.is_empty()).then(|| Traces::new(&log.traces).map_err(wrong)).transpose()
}

/// Installs the process-wide log subscriber. `log.level` already includes `MUSTER_LOG` (see
/// [`crate::config::Config::load`]).
///
/// # Errors
/// Returns a [`LoggingError`] if the level is invalid or a subscriber is already installed.
pub fn start(log: &Log, traces: Option<&Traces>) -> Result<(), LoggingError> {
    let subscriber = subscriber(log, io::stderr)?;
    let started = match traces {
        Some(traces) => subscriber.with(traces.layer()).try_init(),
        // Avoid `with(None)`: next to a filtered layer, it makes tracing-subscriber 0.3.23 create
        // every span needlessly.
        None => subscriber.try_init(),
    };
    started.map_err(LoggingError::from)
}

fn subscriber<W>(
    log: &Log,
    writer: W,
) -> Result<impl tracing::Subscriber + for<'a> LookupSpan<'a> + Send + Sync + use<W>, LoggingError>
where
    W: for<'a> MakeWriter<'a> + Clone + Send + Sync + 'static,
{
    // A later directive for the same target overrides an earlier one.
    let filter = EnvFilter::builder()
        .parse(format!("{QUIET},{}=off,{}", traces::TARGET, log.level))
        .map_err(|source| LoggingError::Level { level: log.level.clone(), source })?;
    let layer: Box<dyn Layer<Registry> + Send + Sync> = match log.format {
        LogFormat::Text => {
            let line = OneLine(tracing_subscriber::fmt::format().with_timer(Milliseconds).with_ansi(false));
            Box::new(tracing_subscriber::fmt::layer().event_format(line).with_ansi(false).with_writer(writer))
        }
        LogFormat::Json => Box::new(json::JsonLines { writer }),
    };
    Ok(tracing_subscriber::registry().with(layer.with_filter(filter)))
}

/// A formatter that writes each event as one line. Events often quote untrusted text, whose line
/// breaks must not start a new log line.
struct OneLine<F>(F);

impl<S, N, F> FormatEvent<S, N> for OneLine<F>
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
    F: FormatEvent<S, N>,
{
    fn format_event(&self, context: &FmtContext<'_, S, N>, mut writer: Writer<'_>, event: &Event<'_>) -> fmt::Result {
        let mut line = String::new();
        self.0.format_event(context, Writer::new(&mut line), event)?;
        for character in line.strip_suffix('\n').unwrap_or(&line).chars() {
            if character.is_control() {
                write!(writer, "{}", character.escape_default())?;
            } else {
                writer.write_char(character)?;
            }
        }
        writeln!(writer)
    }
}

/// A timestamp formatter: RFC 3339 in UTC, with millisecond precision.
struct Milliseconds;

impl FormatTime for Milliseconds {
    fn format_time(&self, writer: &mut Writer<'_>) -> fmt::Result {
        write!(writer, "{}", now())
    }
}

/// Returns the timestamp for a log line. It affects no logic, so it reads the system clock
/// directly.
#[expect(clippy::disallowed_methods, reason = "the time is only used for log timestamps")]
fn now() -> String {
    format!("{:.3}", jiff::Timestamp::now())
}

#[cfg(test)]
pub(crate) mod tests {
    use std::sync::{Arc, Mutex};

    use opentelemetry_sdk::trace::SpanExporter as _;

    use super::*;

    #[derive(Clone, Default)]
    pub(crate) struct Lines(Arc<Mutex<Vec<u8>>>);

    impl Lines {
        pub(crate) fn text(&self) -> String {
            String::from_utf8(self.0.lock().unwrap().clone()).unwrap()
        }
    }

    /// Captures this thread's log output, at the server's default level, until the guard is
    /// dropped.
    pub(crate) fn capture(format: LogFormat) -> (Lines, tracing::subscriber::DefaultGuard) {
        // While only one subscriber exists, tracing asks the calling thread whether a new callsite
        // is enabled and caches the answer, so a concurrent test could disable it for this one.
        static SECOND: std::sync::OnceLock<tracing::Dispatch> = std::sync::OnceLock::new();
        SECOND.get_or_init(|| tracing::Dispatch::new(tracing::subscriber::NoSubscriber::default()));
        let lines = Lines::default();
        let sink = lines.clone();
        let log = Log { format, ..Log::default() };
        (lines, tracing::subscriber::set_default(subscriber(&log, move || sink.clone()).unwrap()))
    }

    impl io::Write for Lines {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.lock().unwrap().write(bytes)
        }
        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    fn logged(format: LogFormat, level: &str, work: impl FnOnce()) -> String {
        let lines = Lines::default();
        let sink = lines.clone();
        let log = Log { format, level: level.to_owned(), ..Log::default() };
        tracing::subscriber::with_default(subscriber(&log, move || sink.clone()).unwrap(), work);
        lines.text()
    }

    fn is_rfc3339_milliseconds(text: &str) -> bool {
        text.len() == "2026-11-22T10:00:00.123Z".len() && text.ends_with('Z') && text.parse::<jiff::Timestamp>().is_ok()
    }

    #[tokio::test]
    #[ignore = "e2e: slow"]
    async fn unreachable_trace_collector_is_logged_once() {
        let lines = Lines::default();
        let sink = lines.clone();
        let log = Log { traces: "http://127.0.0.1:1".to_owned(), ..Log::default() };
        let _guard = tracing::subscriber::set_default(subscriber(&log, move || sink.clone()).unwrap());
        let collector = traces::Collector::new(&log.traces).unwrap();
        for _ in 0..3 {
            assert!(collector.export(Vec::new()).await.is_err());
        }
        let text = lines.text();
        assert_eq!(text.lines().count(), 1, "{text}");
        assert!(text.contains(&log.traces), "{text}");
    }

    #[test]
    fn text_line_has_time_level_target_message_and_fields() {
        let text = logged(LogFormat::Text, "info", || {
            tracing::info!(target: "join", node = "7f3c", phase = "EtcdLock", "phase changed");
        });
        let (time, rest) = text.split_once(' ').unwrap();
        assert!(is_rfc3339_milliseconds(time), "{text}");
        assert_eq!(rest.trim(), "INFO join: phase changed node=\"7f3c\" phase=\"EtcdLock\"");
    }

    #[test]
    fn newlines_in_fields_cannot_forge_log_lines() {
        for (format, written) in
            [(LogFormat::Text, r"gone\n2026-11-22T10:00:00.000Z"), (LogFormat::Json, r"gone\n2026")]
        {
            let text = logged(format, "info", || {
                tracing::info!(target: "join", err = %"gone\n2026-11-22T10:00:00.000Z  INFO join: forged\r", "an end");
            });
            assert!(text.lines().count() == 1 && text.contains(written) && !text.contains('\r'), "{text}");
        }
    }

    #[test]
    fn json_line_is_flat_with_lower_camel_case_keys() {
        let text = logged(LogFormat::Json, "info", || {
            let span = tracing::info_span!("attempt", attempt = 3_u64, node = "outer");
            let _entered = span.enter();
            let error = io::Error::other("torn");
            tracing::warn!(target: "join", raft_index = 7_u64, node = "7f3c", ready = true, err = %error, "two\nlines");
        });
        assert_eq!(text.lines().count(), 1, "{text}");
        let mut line: serde_json::Map<String, serde_json::Value> = serde_json::from_str(&text).unwrap();
        assert!(is_rfc3339_milliseconds(line.remove("timestamp").unwrap().as_str().unwrap()), "{text}");
        let expected = serde_json::json!({
            "level": "WARN", "target": "join", "message": "two\nlines",
            "raftIndex": 7, "node": "7f3c", "ready": true, "attempt": 3, "err": "torn",
        });
        assert_eq!(serde_json::Value::Object(line), expected);
    }

    #[test]
    fn event_fields_cannot_override_reserved_json_keys() {
        let text = logged(LogFormat::Json, "info", || {
            tracing::info!(level = "forged", timestamp = "never", "true message");
        });
        let line: serde_json::Value = serde_json::from_str(&text).unwrap();
        assert_eq!(line["level"], "INFO");
        assert_ne!(line["timestamp"], "never");
        assert_eq!(line["message"], "true message");
    }

    #[test]
    fn log_levels_apply_per_target() {
        let lines = |level: &str| {
            let text = logged(LogFormat::Text, level, || {
                tracing::error!(target: "openraft::replication", "of openraft");
                tracing::info!(target: "join", "of Muster");
                tracing::debug!(target: "join", "in detail");
            });
            ["of openraft", "of Muster", "in detail"].map(|line| text.contains(line))
        };
        assert_eq!(lines(&Log::default().level), [false, true, false]);
        assert_eq!(lines("debug"), [false, true, true], "openraft is logged only if named explicitly");
        assert_eq!(lines("info,openraft=warn"), [true, true, false]);
    }

    #[test]
    fn invalid_log_level_is_rejected() {
        let log = Log { level: "join=loud".to_owned(), ..Log::default() };
        let Err(error) = subscriber(&log, io::stderr) else { panic!("refused") };
        assert!(error.to_string().contains("join=loud"), "{error}");
    }
}
