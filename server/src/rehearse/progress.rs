//! What a person sees meanwhile: a bar on a terminal, elsewhere a line when something has changed,
//! each second at most.

use std::{
    collections::BTreeMap,
    io::IsTerminal as _,
    time::{Duration, Instant},
};

use anyhow::bail;
use indicatif::{ProgressBar, ProgressStyle};
use muster_proto::admin::v1::GetStatusRequest;

use muster_cli::client::Session;

/// Between two looks.
const LOOK_AGAIN: Duration = Duration::from_millis(100);
/// Between two lines.
const SAY_AGAIN: Duration = Duration::from_secs(1);
/// If nothing moves for so long, nothing will.
const STANDSTILL: Duration = Duration::from_secs(60);
/// Phases of machines that are in the middle of their join, or further.
const UNDER_WAY: &[&str] =
    &["Joining", "Preparing", "WaitingForEtcdPermit", "JoiningEtcd", "Finishing", "WaitingForNodeReady", "Ready"];

/// How many machines are in each phase.
type Phases = BTreeMap<String, u32>;

/// How far the machines of one cluster are.
pub(super) struct Progress<'a> {
    session: &'a Session,
    cluster: &'a str,
    total: u32,
    began: Instant,
    phases: Phases,
    said: Option<Instant>,
    bar: Option<ProgressBar>,
}

/// Half of the machines have begun to join.
pub(super) fn is_half_way(phases: &Phases, total: u32) -> bool {
    let under_way = phases.iter().filter(|(phase, _)| UNDER_WAY.contains(&phase.as_str()));
    under_way.map(|(_, count)| count).sum::<u32>() * 2 >= total
}

pub(super) fn are_all_ready(phases: &Phases, total: u32) -> bool {
    ready(phases) == total
}

fn ready(phases: &Phases) -> u32 {
    phases.get("Ready").copied().unwrap_or_default()
}

impl<'a> Progress<'a> {
    pub(super) fn new(session: &'a Session, cluster: &'a str, total: u32) -> Self {
        let bar = std::io::stderr().is_terminal().then(|| {
            let bar = ProgressBar::new(total.into());
            match ProgressStyle::with_template("{elapsed_precise} [{bar:40}] {pos}/{len} Ready  {msg}") {
                Ok(style) => bar.with_style(style),
                Err(_) => bar,
            }
        });
        Self { session, cluster, total, began: Instant::now(), phases: Phases::new(), said: None, bar }
    }

    /// Looks until `reached`. Servers may be away meanwhile: a fail-over takes about a second.
    ///
    /// # Errors
    /// If nothing moves any more.
    pub(super) async fn until(&mut self, reached: impl Fn(&Phases, u32) -> bool) -> anyhow::Result<()> {
        let mut moved = Instant::now();
        while !reached(&self.phases, self.total) {
            let request = GetStatusRequest { cluster: self.cluster.to_owned(), ..GetStatusRequest::default() };
            let look = self.session.call(async |mut client| client.get_status(request.clone()).await);
            let status = Box::pin(look).await;
            let mut phases = Phases::new();
            for line in status.iter().flat_map(|status| &status.nodes) {
                *phases.entry(line.phase.clone()).or_default() += line.count;
            }
            if status.is_ok() && phases != self.phases {
                self.phases = phases;
                moved = Instant::now();
            }
            self.show();
            if moved.elapsed() > STANDSTILL {
                let why = status.err().map_or_else(String::new, |failure| format!("; {failure}"));
                bail!("nothing has moved for {STANDSTILL:?}: {}{why}", self.histogram());
            }
            tokio::time::sleep(LOOK_AGAIN).await;
        }
        Ok(())
    }

    fn histogram(&self) -> String {
        let phases: Vec<String> = self.phases.iter().map(|(phase, count)| format!("{phase} {count}")).collect();
        phases.join("  ")
    }

    fn show(&mut self) {
        if let Some(bar) = &self.bar {
            bar.set_position(ready(&self.phases).into());
            bar.set_message(self.histogram());
        } else if self.said.is_none_or(|said| said.elapsed() >= SAY_AGAIN) {
            self.said = Some(Instant::now());
            self.say(&format!("{}/{} Ready  {}", ready(&self.phases), self.total, self.histogram()));
        }
    }

    /// A line between the others.
    pub(super) fn say(&self, line: &str) {
        let line = format!("{:7.3}s  {line}", self.began.elapsed().as_secs_f64());
        match &self.bar {
            None => eprintln!("{line}"),
            Some(bar) => bar.println(line),
        }
    }

    pub(super) fn finish(&self) {
        if let Some(bar) = &self.bar {
            bar.finish_and_clear();
        }
    }
}
