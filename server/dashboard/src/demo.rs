//! The web dashboard of `muster demo`: the usual pages, plus the simulation's status and the time
//! of its injected fault.

use std::rc::Rc;

use muster_cli::client::Session;
use muster_cli::context::Context;
use muster_cli::exit::Failure;
use tokio_util::sync::CancellationToken;

use super::machines::now_ms;
use super::{Fleet, FleetCache};

/// The simulation state shown on the pages.
#[derive(Debug, Default)]
pub(super) struct Demo {
    /// The simulation's progress, in one sentence.
    pub(super) sentence: String,
    /// The time of the injected fault in Unix milliseconds, and its label in the timeline chart.
    pub(super) fault: Option<(u64, String)>,
}

/// A handle through which a simulation controls its web dashboard.
pub struct DemoPages {
    link: String,
    opened: CancellationToken,
    fleet_cache: FleetCache,
}

impl DemoPages {
    /// Listens on a free loopback port. The pages are served while the returned future is polled,
    /// and it completes only on error.
    ///
    /// # Errors
    /// Fails if no port can be bound.
    pub async fn open(context: Context) -> Result<(Self, impl Future<Output = Failure>), Failure> {
        let fleet = Rc::new(Fleet::from_session_factory(move || Session::from_context(&context, None)));
        let fleet_cache = FleetCache::default();
        let (sign_in, serving) = super::open(0, fleet, fleet_cache.clone()).await?;
        Ok((Self { link: sign_in.link().to_owned(), opened: sign_in.opened(), fleet_cache }, serving))
    }

    /// Returns the single-use sign-in link.
    pub fn link(&self) -> &str {
        &self.link
    }

    /// Waits until a user has signed in with the link.
    pub async fn opened(&self) {
        self.opened.cancelled().await;
    }

    /// Shows `sentence` on every page, replacing the previous one.
    pub fn set_banner(&self, sentence: &str) {
        self.fleet_cache.change(|records| sentence.clone_into(&mut records.demo.get_or_insert_default().sentence));
    }

    /// Marks the current time in the timeline chart with the label `words`.
    pub fn mark(&self, words: &str) {
        self.fleet_cache
            .change(|records| records.demo.get_or_insert_default().fault = Some((now_ms(), words.to_owned())));
    }
}
