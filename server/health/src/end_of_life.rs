//! Names the Kubernetes versions that have reached their end of life. That is no problem of the
//! fleet, so it changes neither the summary nor an exit code.

use std::collections::BTreeMap;

use jiff::{Timestamp, civil::Date, tz::Offset};
use muster_model::release::{minor, versions::MinorVersion};
use muster_proto::admin::v1::Cluster;

use super::{FleetView, show::cluster_name, truncated_list};

/// Returns a warning if the Kubernetes `version`, such as `v1.34.3`, has reached its end of life
/// before the UTC day of `now`. Returns `None` for a version that Muster does not know.
pub fn warning(version: &str, now: Timestamp) -> Option<String> {
    let MinorVersion { minor, end_of_life, .. } = MinorVersion::known(minor(version)?)?;
    let has_ended = end_of_life.parse::<Date>().ok()? < Offset::UTC.to_datetime(now).date();
    has_ended
        .then(|| format!("Kubernetes 1.{minor} reached its end of life on {end_of_life}, and gets no security fixes"))
}

/// Returns one line for each such version in the fleet, oldest first, with the clusters that run it.
pub(super) fn of_fleet(known: &FleetView<'_>) -> Vec<String> {
    let mut names: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for cluster in &known.clusters {
        if let Some(warning) = version_of(cluster).and_then(|version| warning(version, known.now)) {
            names.entry(warning).or_default().push(cluster_name(cluster));
        }
    }
    let line = |(warning, names): (String, Vec<String>)| {
        format!("{warning}: upgrade {}", truncated_list(names.iter().map(String::as_str)))
    };
    names.into_iter().map(line).collect()
}

/// Returns the version of the cluster's oldest API server, or that of its file if none has answered.
fn version_of(cluster: &Cluster) -> Option<&str> {
    let running = Some(&cluster.running_version).filter(|version| !version.is_empty());
    running.or_else(|| Some(&cluster.spec.as_ref()?.kubernetes.as_ref()?.version)).map(String::as_str)
}

#[cfg(test)]
mod tests {
    use muster_model::{ClusterSpec, release::versions::MINOR_VERSIONS};

    use super::*;

    #[test]
    fn every_version_is_supported_until_the_end_of_its_last_day() {
        for row in MINOR_VERSIONS {
            let version = format!("v1.{}.1", row.minor);
            let last: Timestamp = format!("{}T23:59:59Z", row.end_of_life).parse().unwrap();
            assert_eq!(warning(&version, last), None);
            let text = warning(&version, last + jiff::SignedDuration::from_secs(1)).unwrap();
            assert!(text.contains(row.end_of_life), "{text}");
        }
        assert_eq!(warning("v1.99.0", Timestamp::MAX), None);
    }

    #[test]
    fn verdict_names_the_clusters_of_each_ended_version_and_has_no_problem() {
        let cluster = |(name, declared, running): (&str, &str, &str)| {
            let mut spec = ClusterSpec { name: name.into(), ..ClusterSpec::default() };
            spec.kubernetes.version = declared.into();
            Cluster { spec: Some((&spec).into()), running_version: running.into(), ..Cluster::default() }
        };
        let clusters = [("a", "v1.35.6", "v1.34.3"), ("b", "v1.34.9", ""), ("c", "v1.33.4", "v1.35.6")].map(cluster);
        let now = "2027-01-08T12:00:00Z".parse().unwrap();
        let verdict = crate::evaluate(&FleetView { clusters: clusters.iter().collect(), now, ..FleetView::default() });
        assert_eq!(
            verdict.end_of_life,
            ["Kubernetes 1.34 reached its end of life on 2026-10-27, and gets no security fixes: upgrade a, b"]
        );
        assert!(verdict.sentence.starts_with("No problems") && verdict.problems.is_empty(), "{verdict:?}");
    }
}
