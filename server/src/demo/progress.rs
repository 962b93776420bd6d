//! Progress output of the demo. Shows a progress bar on a terminal, and otherwise prints at most
//! one line per second.

use std::{
    collections::BTreeMap,
    io::IsTerminal as _,
    time::{Duration, Instant},
};

use anyhow::bail;
use indicatif::{ProgressBar, ProgressStyle};
use muster_proto::admin::v1::{Kind, WatchRequest, put::Item};
use muster_proto::enrolment::v1::Phase;
use tokio::time::timeout;

use muster_cli::client::{RetryPolicy, Session, Update, Watch};
use muster_dashboard::DemoPages;

use super::timeout_failure;

/// Minimum interval between progress lines.
pub(super) const PRINT_INTERVAL: Duration = Duration::from_secs(1);
/// Time without progress after which the demo fails.
pub(super) const STALL_TIMEOUT: Duration = Duration::from_secs(60);

/// Number of machines in each phase.
type Phases = BTreeMap<Phase, u32>;

/// Tracks and displays the join progress of one cluster's machines.
pub(super) struct Progress<'a> {
    session: &'a Session,
    cluster: &'a str,
    total: u32,
    started: Instant,
    phases: Phases,
    last_printed: Option<Instant>,
    bar: Option<ProgressBar>,
    pages: Option<&'a DemoPages>,
}

/// Watches resources of `kind` and calls `pick` on each update. Returns the first `Some` value that
/// `pick` produces. If the wait times out, the error reads "waiting for `what`".
pub(super) async fn watch_until<T>(
    session: &Session,
    kind: Kind,
    what: &str,
    pick: impl Fn(Item) -> Option<T>,
) -> anyhow::Result<T> {
    let mut watch = Watch::new(&[kind], WatchRequest::default());
    let watching = async {
        loop {
            if let Update::Put(_, item) = watch.next(session, RetryPolicy::Endless).await?
                && let Some(found) = pick(*item)
            {
                return anyhow::Ok(found);
            }
        }
    };
    timeout(STALL_TIMEOUT, Box::pin(watching))
        .await
        .map_err(|_| timeout_failure(format!("timed out after {STALL_TIMEOUT:?} waiting for {what}")))?
}

/// Returns whether at least half of the machines have started to join.
pub(super) fn is_halfway(phases: &Phases, total: u32) -> bool {
    let in_progress = phases.iter().filter(|(phase, _)| (Phase::Preparing..=Phase::Ready).contains(*phase));
    in_progress.map(|(_, count)| count).sum::<u32>() * 2 >= total
}

pub(super) fn are_all_ready(phases: &Phases, total: u32) -> bool {
    ready(phases) == total
}

fn ready(phases: &Phases) -> u32 {
    phases.get(&Phase::Ready).copied().unwrap_or_default()
}

impl<'a> Progress<'a> {
    pub(super) fn new(session: &'a Session, cluster: &'a str, total: u32, pages: Option<&'a DemoPages>) -> Self {
        let bar = std::io::stderr().is_terminal().then(|| {
            let bar = ProgressBar::new(total.into());
            match ProgressStyle::with_template("{elapsed_precise} [{bar:20}] {pos}/{len} Ready  {wide_msg}") {
                Ok(style) => bar.with_style(style),
                Err(_) => bar,
            }
        });
        Self { session, cluster, total, started: Instant::now(), phases: Phases::new(), last_printed: None, bar, pages }
    }

    /// Waits until `reached` returns `true`. Its arguments are the number of machines in each phase
    /// and the total number of machines. Keeps retrying while the servers are unreachable.
    ///
    /// # Errors
    /// Fails if there is no progress for `STALL_TIMEOUT`.
    pub(super) async fn until(&mut self, reached: impl Fn(&Phases, u32) -> bool) -> anyhow::Result<()> {
        let mut last_progress = Instant::now();
        let request = WatchRequest { cluster: self.cluster.to_owned(), ..WatchRequest::default() };
        let mut watch = Watch::new(&[Kind::Status], request);
        while !reached(&self.phases, self.total) {
            let next = Box::pin(watch.next(self.session, RetryPolicy::Endless));
            let update = timeout(STALL_TIMEOUT.saturating_sub(last_progress.elapsed()), next).await;
            let Ok(update) = update else {
                bail!(timeout_failure(format!("no progress for {STALL_TIMEOUT:?}: {}", self.histogram())))
            };
            if let Update::Put(_, item) = update?
                && let Item::Status(status) = *item
            {
                let mut phases = Phases::new();
                for line in &status.nodes {
                    *phases.entry(line.phase()).or_default() += line.count;
                }
                if phases != self.phases {
                    (self.phases, last_progress) = (phases, Instant::now());
                }
            }
            self.show();
        }
        Ok(())
    }

    fn histogram(&self) -> String {
        let phases: Vec<String> =
            self.phases.iter().map(|(phase, count)| format!("{} {count}", phase.as_str_name())).collect();
        phases.join("  ")
    }

    fn show(&mut self) {
        if let Some(bar) = &self.bar {
            bar.set_position(ready(&self.phases).into());
            bar.set_message(self.histogram());
        } else if self.last_printed.is_none_or(|last_printed| last_printed.elapsed() >= PRINT_INTERVAL) {
            self.last_printed = Some(Instant::now());
            self.print_line(&format!("{}/{} Ready  {}", ready(&self.phases), self.total, self.histogram()));
        }
    }

    /// Prints a timestamped line without disturbing the progress bar.
    pub(super) fn print_line(&self, line: &str) {
        let line = format!("{:7.3}s  {line}", self.started.elapsed().as_secs_f64());
        match self.bar.as_ref().filter(|bar| !bar.is_finished()) {
            None => eprintln!("{line}"),
            Some(bar) => bar.println(line),
        }
    }

    /// Shows a sentence on the demo's dashboard, if there is one.
    pub(super) fn show_on_dashboard(&self, message: &str) {
        if let Some(pages) = self.pages {
            pages.set_banner(message);
        }
    }

    /// Adds a marker at the current time to the dashboard's timeline. Returns the seconds since the
    /// start.
    pub(super) fn mark(&self, label: &str) -> f64 {
        if let Some(pages) = self.pages {
            pages.mark(label);
        }
        self.started.elapsed().as_secs_f64()
    }

    pub(super) fn finish(&self) {
        if let Some(bar) = &self.bar {
            bar.finish_and_clear();
        }
    }
}
