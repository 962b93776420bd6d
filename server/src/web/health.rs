//! Liveness and readiness of this server: reported by its main loop, read by probes.

use std::fmt;
use std::time::{Duration, Instant};

use tokio::sync::watch;

/// A main loop that has not reported for this long is considered hung. It reports every second, and
/// even a long disk stall is shorter than this.
pub const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(15);

/// One health check and its result. The name and the failure text are shown to unauthenticated
/// clients.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Check {
    /// The name of the health check, such as `seal` or `leader`.
    pub name: &'static str,
    /// The outcome; `Err` contains the failure reason.
    pub result: Result<(), String>,
}

impl Check {
    /// Creates a check that passes if `failure` is `None`.
    pub fn new(name: &'static str, failure: Option<String>) -> Self {
        Self { name, result: failure.map_or(Ok(()), Err) }
    }
}

impl fmt::Display for Check {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.result {
            Ok(()) => write!(f, "[+]{} ok", self.name),
            Err(why) => write!(f, "[-]{} failed: {why}", self.name),
        }
    }
}

#[derive(Clone, Debug)]
struct Report {
    at: Instant,
    checks: Vec<Check>,
}

/// The handle through which the main loop publishes health checks.
#[derive(Debug)]
pub struct HealthReporter(watch::Sender<Report>);

/// A read handle for the server's health checks. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Health(watch::Receiver<Report>);

impl Health {
    /// Creates the reporter and reader for a starting server, which is alive but not ready.
    pub fn starting() -> (HealthReporter, Self) {
        let checks = vec![Check::new("start", Some("still starting".to_owned()))];
        let (sender, receiver) = watch::channel(Report { at: Instant::now(), checks });
        (HealthReporter(sender), Self(receiver))
    }

    /// Returns the liveness check: whether the main loop is running. The check passes even while
    /// the server is sealed (its data keys are unavailable), because a restart would not fix that.
    pub fn liveness(&self) -> Vec<Check> {
        vec![Check::new("main-loop", self.liveness_failure(Instant::now()))]
    }

    /// Returns all checks that must pass before this server receives traffic, including liveness.
    pub fn readiness(&self) -> Vec<Check> {
        let mut checks = self.liveness();
        checks.extend(self.0.borrow().checks.iter().cloned());
        checks
    }

    fn liveness_failure(&self, now: Instant) -> Option<String> {
        if self.0.has_changed().is_err() {
            return Some("exited".to_owned());
        }
        let silence = now.saturating_duration_since(self.0.borrow().at);
        (silence > HEARTBEAT_TIMEOUT).then(|| format!("no heartbeat for {} s", silence.as_secs()))
    }
}

impl HealthReporter {
    /// Publishes the results of the checks, which also shows that the main loop is running.
    pub fn report(&self, checks: Vec<Check>) {
        self.0.send_replace(Report { at: Instant::now(), checks });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl Health {
        fn is_ready(&self) -> bool {
            self.readiness().iter().all(|check| check.result.is_ok())
        }

        async fn changed(&mut self) -> bool {
            self.0.changed().await.is_ok()
        }
    }

    fn failed(checks: &[Check]) -> Vec<&'static str> {
        checks.iter().filter(|check| check.result.is_err()).map(|check| check.name).collect()
    }

    #[test]
    fn starting_server_is_alive_but_not_ready() {
        let (_reporter, health) = Health::starting();
        assert_eq!(failed(&health.liveness()), [""; 0]);
        assert_eq!(failed(&health.readiness()), ["start"]);
    }

    #[test]
    fn readiness_reflects_the_checks_most_recently_reported_by_the_main_loop() {
        let (reporter, health) = Health::starting();
        reporter.report(vec![Check::new("seal", None), Check::new("leader", Some("none known".to_owned()))]);
        assert_eq!(failed(&health.readiness()), ["leader"]);
        reporter.report(vec![Check::new("seal", None), Check::new("leader", None)]);
        assert!(health.is_ready());
    }

    #[test]
    fn liveness_fails_when_the_main_loop_stops_reporting() {
        let (_reporter, health) = Health::starting();
        let reported_at = health.0.borrow().at;
        assert_eq!(health.liveness_failure(reported_at + HEARTBEAT_TIMEOUT), None);
        let hung = health.liveness_failure(reported_at + HEARTBEAT_TIMEOUT + Duration::from_secs(1)).unwrap();
        assert_eq!(hung, "no heartbeat for 16 s");
    }

    #[test]
    fn reporting_health_checks_updates_the_liveness_timestamp() {
        let (reporter, health) = Health::starting();
        let reported_at = health.0.borrow().at;
        reporter.report(Vec::new());
        assert!(health.0.borrow().at > reported_at);
    }

    #[tokio::test]
    async fn liveness_fails_when_the_main_loop_has_exited() {
        let (reporter, mut health) = Health::starting();
        drop(reporter);
        assert_eq!(failed(&health.liveness()), ["main-loop"]);
        assert!(!health.is_ready());
        assert!(!health.changed().await);
    }
}
