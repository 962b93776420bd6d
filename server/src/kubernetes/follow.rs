//! List and watch for one kind of object. Lists again when the watch's resource version has
//! expired.

use std::{
    convert::Infallible,
    fmt::Debug,
    pin::pin,
    sync::atomic::{AtomicUsize, Ordering},
    time::Duration,
};

use kube::{
    Api, Resource, ResourceExt as _,
    api::{ListParams, ObjectList, WatchEvent, WatchParams},
    core,
};
use muster_state::record::LinkCondition;
use serde::de::DeserializeOwned;
use tokio::{sync::Notify, time::Instant};
use tokio_stream::{Stream, StreamExt as _};

use super::{call::answer, pace::Pace, trouble::Trouble};

/// Objects of one page: a Node has about 10 KiB, and [`super::bounded::ANSWER_BYTES_MAX`] must hold
/// them all.
const PAGE: u32 = 250;
/// Objects of one kind: four times the Nodes that Kubernetes is made for.
pub(super) const LISTED_MAX: usize = 20_000;
/// Maximum total bytes of a list: enough for that many Nodes of normal size.
const LISTED_BYTES_MAX: usize = 200 * 1024 * 1024;
/// The API server ends a watch after this; it is resumed where it was.
const WATCH_SECONDS: u32 = 240;
/// How late the API server may be in ending a watch before it counts as silent.
const WATCH_GRACE: Duration = Duration::from_secs(20);

/// The result of a list, or one change.
pub(super) enum ObjectEvent<K> {
    /// The complete list.
    All(Vec<K>),
    /// This one is new or different.
    Changed(K),
    /// This one is gone.
    Gone(K),
}

/// Receives the objects of a list and the changes after it.
pub(super) trait Follower<K> {
    /// Handles one event. The next is delivered only after this returns.
    fn told(&mut self, told: ObjectEvent<K>) -> impl Future<Output = Result<(), Trouble>> + Send;

    /// The interval of periodic calls to `look`; `None` while none are needed.
    fn looks_after(&self) -> Option<Duration> {
        None
    }

    /// Does periodic work.
    fn look(&mut self) -> impl Future<Output = Result<(), Trouble>> + Send {
        std::future::ready(Ok(()))
    }
}

/// Counts the kinds of objects whose first list is complete. A link is up once all are.
#[derive(Default)]
pub(super) struct InitialLists {
    kinds: AtomicUsize,
    up: Notify,
}

impl InitialLists {
    /// One kind of object was listed for the first time.
    pub(super) fn note(&self) {
        self.kinds.fetch_add(1, Ordering::Relaxed);
        self.up.notify_one();
    }

    /// Waits until this many kinds have been listed.
    pub(super) async fn wait(&self, kinds: usize) {
        while self.kinds.load(Ordering::Relaxed) < kinds {
            self.up.notified().await;
        }
    }
}

/// Passes the list and then every change to `follower`, until an error occurs.
pub(super) async fn follow<K>(
    api: &Api<K>,
    listed: &InitialLists,
    mut follower: impl Follower<K>,
) -> Result<Infallible, Trouble>
where
    K: Resource + Clone + DeserializeOwned + Debug,
{
    let (mut pace, mut first) = (Pace::new(), true);
    loop {
        let (all, version) = list(api).await?;
        follower.told(ObjectEvent::All(all)).await?;
        if std::mem::take(&mut first) {
            listed.note();
        }
        match watch(api, version, &mut follower).await {
            // Back off, in case every watch expires at once.
            Err(Trouble::Expired) => pace.wait(None).await,
            Err(other) => return Err(other),
            Ok(never) => match never {},
        }
    }
}

/// All objects as they are now, page by page, and the version from which to watch.
pub(super) async fn list<K>(api: &Api<K>) -> Result<(Vec<K>, String), Trouble>
where
    K: Resource + Clone + DeserializeOwned + Debug,
{
    let mut all = Vec::new();
    let (mut pages, mut bytes) = (0, 0);
    let mut page = ListParams::default().limit(PAGE);
    let mut pace = Pace::new();
    loop {
        let list = match one_page(api, &page).await {
            Ok((list, length)) => {
                bytes += length;
                list
            }
            // The continue token has expired: start again.
            Err(Trouble::Expired) => {
                pace.wait(None).await;
                all.clear();
                (pages, bytes) = (0, 0);
                page = ListParams::default().limit(PAGE);
                continue;
            }
            Err(other) => return Err(other),
        };
        all.extend(list.items);
        // Count pages too: a server could send empty pages forever.
        pages += 1;
        if all.len().max(pages) > LISTED_MAX || bytes > LISTED_BYTES_MAX {
            return Err(too_many(api));
        }
        match list.metadata.continue_.filter(|token| !token.is_empty()) {
            Some(token) => page = ListParams::default().limit(PAGE).continue_token(&token),
            None => return Ok((all, list.metadata.resource_version.unwrap_or_default())),
        }
    }
}

/// A page, and how many bytes it had.
async fn one_page<K: Resource + DeserializeOwned + Clone>(
    api: &Api<K>,
    page: &ListParams,
) -> Result<(ObjectList<K>, usize), Trouble> {
    let request = core::Request::new(api.resource_url()).list(page).map_err(kube::Error::BuildRequest)?;
    let text = answer("list", api.clone().into_client().request_text(request)).await?;
    Ok((serde_json::from_str(&text).map_err(kube::Error::SerdeError)?, text.len()))
}

/// The error for a list that exceeds the limits.
pub(super) fn too_many<K: Resource>(api: &Api<K>) -> Trouble {
    let (what, mib) = (api.resource_url(), LISTED_BYTES_MAX / (1024 * 1024));
    let message =
        format!("{what} has more than {LISTED_MAX} objects, or more than {mib} MiB, which is more than Muster follows");
    Trouble::down(LinkCondition::Failing, message)
}

async fn watch<K>(api: &Api<K>, mut version: String, follower: &mut impl Follower<K>) -> Result<Infallible, Trouble>
where
    K: Resource + Clone + DeserializeOwned + Debug,
{
    let params = WatchParams::default().timeout(WATCH_SECONDS);
    let (mut pace, mut looked) = (Pace::new(), Instant::now());
    loop {
        let stream = answer("watch", api.watch(&params, &version)).await?;
        let mut stream = pin!(stream);
        let mut heard = Instant::now();
        loop {
            let event = tokio::select! {
                event = next(&mut stream, heard) => event?,
                () = due(looked, follower.looks_after()) => {
                    follower.look().await?;
                    looked = Instant::now();
                    continue;
                }
            };
            let Some(event) = event else { break };
            heard = Instant::now();
            match event {
                WatchEvent::Added(object) | WatchEvent::Modified(object) => {
                    version = object.resource_version().unwrap_or(version);
                    follower.told(ObjectEvent::Changed(object)).await?;
                }
                WatchEvent::Deleted(object) => {
                    version = object.resource_version().unwrap_or(version);
                    follower.told(ObjectEvent::Gone(object)).await?;
                }
                WatchEvent::Bookmark(mark) => version = mark.metadata.resource_version,
                WatchEvent::Error(status) => return Err(kube::Error::Api(status).into()),
            }
        }
        // The watch ended normally, as it does every few minutes. Back off, in case it always ends
        // at once.
        pace.wait(None).await;
    }
}

async fn due(looked: Instant, after: Option<Duration>) {
    match after {
        Some(after) => tokio::time::sleep_until(looked + after).await,
        None => std::future::pending().await,
    }
}

async fn next<K>(
    stream: &mut (impl Stream<Item = kube::Result<WatchEvent<K>>> + Unpin),
    heard: Instant,
) -> Result<Option<WatchEvent<K>>, Trouble> {
    let patience = Duration::from_secs(u64::from(WATCH_SECONDS)) + WATCH_GRACE;
    match tokio::time::timeout_at(heard + patience, stream.next()).await {
        Ok(event) => Ok(event.transpose()?),
        Err(_) => Err(Trouble::silence("watch")),
    }
}
