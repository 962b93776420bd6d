//! Wraps kube-runtime's watcher, adding limits on the size and duration of a list, and a backoff
//! between watches that end immediately.

use std::{
    fmt::Debug,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures_util::{StreamExt as _, stream::BoxStream};
use http::{Request, Response};
use http_body_util::BodyExt as _;
pub(super) use kube::runtime::watcher::Event;
use kube::{
    Api, Client, Resource,
    client::Body,
    runtime::watcher::{self, Config, Error},
};
use serde::de::DeserializeOwned;
use tokio::{sync::Mutex, time::timeout};
use tower::service_fn;

use super::{backoff::Backoff, error::LinkError, http_calls::with_timeout};

/// The number of objects per list page. A Node is about 10 KiB of JSON, and uses 10 times that
/// while it is parsed.
const PAGE: u32 = 100;
/// The maximum number of objects of one kind: 4 times the number of Nodes that Kubernetes supports.
pub(super) const LISTED_MAX: usize = 20_000;
/// The maximum total size of a list, enough for `LISTED_MAX` Nodes of normal size.
const LISTED_BYTES_MAX: usize = 200 * 1024 * 1024;
/// The timeout for the body of one page.
const PAGE_TIMEOUT: Duration = Duration::from_secs(30);

/// A stream of events for all objects of one kind. After an error, it resumes at the last
/// resourceVersion.
pub(super) struct Watcher<K> {
    events: BoxStream<'static, watcher::Result<Event<K>>>,
    guard: Arc<Mutex<Guard>>,
    is_watching: Arc<AtomicBool>,
    listed: usize,
}

impl<K> Watcher<K>
where
    K: Resource<DynamicType = ()> + Clone + DeserializeOwned + Debug + Send + 'static,
{
    pub(crate) fn new(client: Client) -> Self {
        let is_watching = Arc::<AtomicBool>::default();
        let guard = Guard {
            client,
            is_watching: Arc::clone(&is_watching),
            backoff: Backoff::new(),
            last: None,
            pages: 0,
            bytes: 0,
        };
        let guard = Arc::new(Mutex::new(guard));
        let service_guard = Arc::clone(&guard);
        let service = service_fn(move |request| {
            let guard = Arc::clone(&service_guard);
            async move { guard.lock().await.send(request).await }
        });
        let events = watcher::watcher(Api::all(Client::new(service, "")), Config::default().page_size(PAGE));
        Self { events: events.boxed(), guard, is_watching, listed: 0 }
    }

    /// Returns a flag that is true while a watch is open and delivering changes.
    pub(super) fn is_watching(&self) -> Arc<AtomicBool> {
        Arc::clone(&self.is_watching)
    }

    /// Returns the next event, relisting if the watch has expired. This method is cancel safe.
    ///
    /// The caller backs off after an error, so an error resets the watcher's own backoff.
    pub(crate) async fn next(&mut self) -> Result<Event<K>, LinkError> {
        loop {
            let error = match self.events.next().await {
                Some(Ok(event)) => {
                    self.listed = if matches!(event, Event::InitApply(_)) { self.listed + 1 } else { 0 };
                    return if self.listed > LISTED_MAX {
                        Err(too_many_objects(&K::url_path(&(), None)))
                    } else {
                        Ok(event)
                    };
                }
                Some(Err(Error::InitialListFailed(err) | Error::WatchStartFailed(err) | Error::WatchFailed(err))) => {
                    err.into()
                }
                Some(Err(Error::WatchError(status))) => kube::Error::Api(status).into(),
                Some(Err(Error::NoResourceVersion)) | None => {
                    LinkError::failing("the API server's response has no resourceVersion")
                }
            };
            self.is_watching.store(false, Ordering::Relaxed);
            if error != LinkError::Expired {
                // Only a request holds the lock, and the last one has ended.
                if let Ok(mut guard) = self.guard.try_lock() {
                    guard.backoff = Backoff::new();
                }
                return Err(error);
            }
        }
    }

    /// Collects the rest of a list, up to [`Event::InitDone`].
    pub(crate) async fn list(&mut self) -> Result<Vec<K>, LinkError> {
        let mut all = Vec::new();
        loop {
            match self.next().await? {
                Event::Init => all.clear(),
                Event::InitApply(object) => all.push(object),
                Event::InitDone => return Ok(all),
                Event::Apply(_) | Event::Delete(_) => {}
            }
        }
    }
}

/// Returns the error for a collection that exceeds the limits.
pub(super) fn too_many_objects(path: &str) -> LinkError {
    let mib = LISTED_BYTES_MAX / (1024 * 1024);
    let message =
        format!("{path} has more than {LISTED_MAX} objects, or more than {mib} MiB, which exceeds Muster's limit");
    LinkError::failing(message)
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum WatchStep {
    List,
    Watch,
}

/// Middleware between kube-runtime's watcher and the client. It limits the size and duration of
/// list responses, and backs off before a list or watch is repeated.
struct Guard {
    client: Client,
    is_watching: Arc<AtomicBool>,
    backoff: Backoff,
    last: Option<WatchStep>,
    pages: usize,
    bytes: usize,
}

impl Guard {
    async fn send(&mut self, request: Request<Body>) -> Result<Response<Body>, LinkError> {
        let uri = request.uri().clone();
        let has = |start| uri.query().unwrap_or_default().split('&').any(|pair| pair.starts_with(start));
        let (step, continues) = (if has("watch=true") { WatchStep::Watch } else { WatchStep::List }, has("continue="));
        match self.last.replace(step) {
            Some(WatchStep::List) if continues || step == WatchStep::Watch => {}
            Some(_) => self.backoff.wait(None).await,
            None => {}
        }
        if step == WatchStep::Watch {
            let response = with_timeout("watch", self.client.send(request)).await?;
            self.is_watching.store(response.status().is_success(), Ordering::Relaxed);
            return Ok(response);
        }
        if !continues {
            (self.pages, self.bytes) = (0, 0);
        }
        let (head, body) = with_timeout("list", self.client.send(request)).await?.into_parts();
        let body = timeout(PAGE_TIMEOUT, body.collect()).await.map_err(|_| LinkError::timed_out("list"))??.to_bytes();
        // Pages count too, because a server could send empty ones forever.
        (self.pages, self.bytes) = (self.pages + 1, self.bytes + body.len());
        if self.pages > LISTED_MAX || self.bytes > LISTED_BYTES_MAX {
            return Err(too_many_objects(uri.path()));
        }
        Ok(Response::from_parts(head, body.into()))
    }
}

#[cfg(test)]
mod tests {
    use std::{convert::Infallible, sync::atomic::AtomicUsize};

    use k8s_openapi::api::core::v1::Node;
    use serde_json::json;
    use tokio::time::Instant;

    use super::*;

    const FAILED_WATCHES: usize = 8;

    /// Creates a client whose first watches fail. Later ones have expired, as after a restart of the API server.
    fn restarting_api_server() -> Client {
        let watches = AtomicUsize::new(0);
        let service = service_fn(move |request: Request<Body>| {
            let failure = |code: u16| json!({ "kind": "Status", "status": "Failure", "code": code });
            let (code, body) = if !request.uri().query().unwrap_or_default().contains("watch=true") {
                (200, json!({ "metadata": { "resourceVersion": "7" }, "items": [] }))
            } else if watches.fetch_add(1, Ordering::Relaxed) < FAILED_WATCHES {
                (503, failure(503))
            } else {
                (200, json!({ "type": "ERROR", "object": failure(410) }))
            };
            let response = Response::builder().status(code).body(Body::from(format!("{body}\n").into_bytes()));
            std::future::ready(Ok::<_, Infallible>(response.unwrap()))
        });
        Client::new(service, "")
    }

    #[tokio::test(start_paused = true)]
    async fn watch_recovers_promptly_after_repeated_failures() {
        let mut watcher = Watcher::<Node>::new(restarting_api_server());
        watcher.list().await.unwrap();
        for _ in 0..FAILED_WATCHES {
            watcher.next().await.unwrap_err();
        }
        let recovered = Instant::now();
        watcher.list().await.unwrap();
        assert!(recovered.elapsed() < Duration::from_secs(4), "{:?}", recovered.elapsed());
    }
}
