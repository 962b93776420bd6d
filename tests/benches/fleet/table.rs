//! Formats the benchmark results as a table.

use std::time::Duration;

use crate::measurements::{Agents, Attach, Commands, FailOver};

const CPU: &str = "  CPU of the servers for each, µs";
/// The goal for the ratio of Muster's CPU time to etcd's, in a plain release build.
const CPU_GOAL: &str = "< 1";

/// The results table. Rows are printed immediately, because a run takes minutes.
pub(crate) struct Table;

impl Table {
    pub(crate) fn head(&self) {
        println!("{}", line(&["", "etcd", "Muster", "ratio", "goal"].map(str::to_owned)));
    }

    pub(crate) fn commands(&self, clients: usize, theirs: Option<Commands>, ours: Option<Commands>) {
        self.waits(&format!("durable commands/s, clients: {clients}"), theirs, ours);
    }

    pub(crate) fn agents(&self, count: usize, theirs: Option<Agents>, ours: Option<Agents>) {
        let attach = |what: &str, of: fn(Agents) -> Attach| {
            let (rate, used) = (|all| of(all).per_second, |all| micros(of(all).cpu));
            self.row(what, theirs.map(rate), ours.map(rate), 0, "");
            self.row(CPU, theirs.map(used), ours.map(used), 0, CPU_GOAL);
        };
        attach(&format!("watchers attached/s, {count}"), |all| all.attach);
        attach("the same once more, as after a fail-over", |all| all.again);
        let (memory, marginal) = (|all: Agents| all.memory / 1024.0, |all: Agents| all.marginal_memory / 1024.0);
        self.row("memory of the servers for each, KiB", theirs.map(memory), ours.map(memory), 1, "");
        self.row("  for each of the second half", theirs.map(marginal), ours.map(marginal), 1, "");
        let delivery = |all: Agents| all.delivery;
        self.waits("changes delivered/s, one per watcher", theirs.map(delivery), ours.map(delivery));
    }

    pub(crate) fn fail_over(&self, count: usize, FailOver { took, servers_cpu, agents_cpu }: FailOver) {
        self.row(&format!("{count} agents of a killed leader are back, s"), None, Some(took.as_secs_f64()), 1, "≤ 5 s");
        self.row("  CPU of the servers for all, s", None, Some(servers_cpu.as_secs_f64()), 1, "");
        self.row("  CPU of the agents, on the same cores, s", None, Some(agents_cpu.as_secs_f64()), 1, "");
    }

    /// Prints throughput, latency and CPU rows.
    fn waits(&self, what: &str, theirs: Option<Commands>, ours: Option<Commands>) {
        let rate = |commands: Commands| commands.per_second;
        self.row(what, theirs.map(rate), ours.map(rate), 0, "");
        let ms = |wait: fn(&Commands) -> Duration| move |all: Commands| wait(&all).as_secs_f64() * 1000.0;
        let (p50, p99) = (ms(|all| all.p50), ms(|all| all.p99));
        self.row("  p50, ms", theirs.map(p50), ours.map(p50), 2, "");
        self.row("  p99, ms", theirs.map(p99), ours.map(p99), 2, "");
        let used = |all: Commands| micros(all.cpu);
        self.row(CPU, theirs.map(used), ours.map(used), 0, CPU_GOAL);
    }

    fn row(&self, what: &str, theirs: Option<f64>, ours: Option<f64>, digits: usize, goal: &str) {
        let metric = |value: Option<f64>| value.map_or_else(|| "-".to_owned(), |value| format!("{value:.digits$}"));
        let ratio = theirs.zip(ours).filter(|(theirs, _)| *theirs > 0.0);
        let ratio = ratio.map_or_else(String::new, |(theirs, ours)| format!("{:.2}", ours / theirs));
        let row = [what.to_owned(), metric(theirs), metric(ours), ratio, goal.to_owned()];
        println!("{}", line(&row));
    }
}

fn micros(time: Duration) -> f64 {
    time.as_secs_f64() * 1e6
}

fn line([what, theirs, ours, ratio, goal]: &[String; 5]) -> String {
    format!("{what:<44} {theirs:>9} {ours:>9} {ratio:>7}  {goal}")
}
