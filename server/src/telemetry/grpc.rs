//! Records `grpc_server_*` metrics for every call to a tonic server, using the names that existing
//! dashboards expect.

use std::collections::BTreeMap;
use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, ready};
use std::time::Instant;

use http::{HeaderMap, Request, Response};
use http_body::{Body, Frame, SizeHint};
use metrics::{Counter, Histogram, counter, histogram};
use prost::Message as _;
use prost_types::FileDescriptorSet;
use tonic::Code;
use tonic::codegen::Bytes;
use tower::{Layer, Service};
use tracing::{Instrument as _, Span};

use super::metrics::{GRPC_HANDLED, GRPC_HANDLING, GRPC_STARTED};
use super::traces;

/// Label value for calls to unknown methods. The requested name is client-controlled and must not
/// become a label.
const UNKNOWN: &str = "unknown";
/// Number of gRPC status codes, which are numbered from 0.
const CODES: usize = 17;

/// A tower layer that counts and times every call to the wrapped services.
#[derive(Clone, Debug)]
pub struct GrpcMetrics {
    methods: Arc<Methods>,
}

/// Cached metric series for every method, so that a call needs no label lookup.
#[derive(Debug, Default)]
struct Methods {
    /// All defined RPCs, keyed by `/package.Service/Method`.
    known: BTreeMap<String, Arc<Method>>,
    unknown: Arc<Method>,
}

/// The metric series of one method. Each is created at first use, so unused methods export nothing.
#[derive(Debug, Default)]
struct Method {
    service: String,
    name: String,
    started: OnceLock<Counter>,
    handling: OnceLock<Histogram>,
    /// Counters indexed by gRPC status code.
    handled: [OnceLock<Counter>; CODES],
}

impl GrpcMetrics {
    /// Creates the layer for the services in Muster's protobuf definitions.
    pub fn from_descriptors() -> Self {
        let files = FileDescriptorSet::decode(muster_proto::FILE_DESCRIPTOR_SET)
            .expect("the descriptors were encoded at build time by the same library");
        let mut known = BTreeMap::new();
        for file in &files.file {
            for service in &file.service {
                let name = format!("{}.{}", file.package(), service.name());
                let method = |method: &str| (format!("/{name}/{method}"), Arc::new(Method::new(&name, method)));
                known.extend(service.method.iter().map(|rpc| method(rpc.name())));
            }
        }
        Self { methods: Arc::new(Methods { known, unknown: Arc::new(Method::new(UNKNOWN, UNKNOWN)) }) }
    }
}

impl<S> Layer<S> for GrpcMetrics {
    type Service = Measured<S>;
    fn layer(&self, inner: S) -> Measured<S> {
        Measured { inner, methods: self.methods.clone() }
    }
}

/// A service whose calls are counted and timed.
#[derive(Clone, Debug)]
pub struct Measured<S> {
    inner: S,
    methods: Arc<Methods>,
}

impl Method {
    fn new(service: &str, name: &str) -> Self {
        Self { service: service.to_owned(), name: name.to_owned(), ..Self::default() }
    }

    fn started(&self) -> &Counter {
        self.started.get_or_init(
            || counter!(GRPC_STARTED, "grpc_service" => self.service.clone(), "grpc_method" => self.name.clone()),
        )
    }

    fn handling(&self) -> &Histogram {
        self.handling.get_or_init(
            || histogram!(GRPC_HANDLING, "grpc_service" => self.service.clone(), "grpc_method" => self.name.clone()),
        )
    }

    fn handled(&self, code: Code) -> Option<&Counter> {
        let series = self.handled.get(usize::try_from(i32::from(code)).ok()?)?;
        let (service, method) = (|| self.service.clone(), || self.name.clone());
        Some(series.get_or_init(
            || counter!(GRPC_HANDLED, "grpc_service" => service(), "grpc_method" => method(), "grpc_code" => code_label(code)),
        ))
    }
}

impl<S, Q, B> Service<Request<Q>> for Measured<S>
where
    S: Service<Request<Q>, Response = Response<B>>,
    S::Future: Send + 'static,
    B: Body<Data = Bytes> + Send + Unpin + 'static,
    B::Error: Into<tonic::codegen::StdError>,
{
    type Response = Response<tonic::body::Body>;
    type Error = S::Error;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, S::Error>> + Send>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.inner.poll_ready(context)
    }

    fn call(&mut self, request: Request<Q>) -> Self::Future {
        let method = self.methods.known.get(request.uri().path()).unwrap_or(&self.methods.unknown);
        let span = traces::call(&method.service, &method.name, request.headers());
        let call = Call::begin(method.clone(), span.clone());
        let answer = self.inner.call(request).instrument(span);
        Box::pin(async move {
            let mut call = call;
            let response = match answer.await {
                Ok(response) => response,
                Err(error) => {
                    call.end(Code::Unknown);
                    return Err(error);
                }
            };
            // A response without a body carries its status in the header.
            if let Some(code) = code_in(response.headers()) {
                call.end(code);
            }
            Ok(response.map(|body| tonic::body::Body::new(MeasuredBody { body, call })))
        })
    }
}

/// An in-flight call. Dropping it before it ends records it as cancelled.
#[derive(Debug)]
struct Call {
    method: Arc<Method>,
    started_at: Instant,
    ended: bool,
    /// Tracing span that ends with the call.
    span: Span,
}

impl Call {
    fn begin(method: Arc<Method>, span: Span) -> Self {
        method.started().increment(1);
        Self { method, started_at: Instant::now(), ended: false, span }
    }

    fn end(&mut self, code: Code) {
        if std::mem::replace(&mut self.ended, true) {
            return;
        }
        self.span.record("rpc.grpc.status_code", i32::from(code));
        self.method.handling().record(self.started_at.elapsed().as_secs_f64());
        self.method.handled(code).into_iter().for_each(|handled| handled.increment(1));
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        self.end(Code::Cancelled);
    }
}

struct MeasuredBody<B> {
    body: B,
    call: Call,
}

impl<B> Body for MeasuredBody<B>
where
    B: Body<Data = Bytes> + Unpin,
{
    type Data = Bytes;
    type Error = B::Error;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, B::Error>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(context));
        match &frame {
            Some(Ok(frame)) => {
                if let Some(trailers) = frame.trailers_ref() {
                    self.call.end(code_in(trailers).unwrap_or(Code::Unknown));
                }
            }
            Some(Err(_)) | None => self.call.end(Code::Unknown),
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

fn code_in(headers: &HeaderMap) -> Option<Code> {
    headers.get("grpc-status").map(|status| Code::from_bytes(status.as_bytes()))
}

/// Formats a status code like Go's `codes.Code`, as dashboards expect.
fn code_label(code: Code) -> String {
    match code {
        Code::Ok => "OK".to_owned(),
        Code::Cancelled => "Canceled".to_owned(),
        other => format!("{other:?}"),
    }
}
