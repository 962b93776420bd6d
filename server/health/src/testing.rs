//! Fixtures for tests.

use jiff::Timestamp;
use muster_model::condition::ClusterCondition;
use muster_proto::admin::v1::{Condition, condition::Status as ConditionStatus};
use strum::VariantArray as _;

/// Returns 2026-11-22T12:00:00Z, the current time in tests.
pub fn noon() -> Timestamp {
    Timestamp::from_second(1_795_348_800).expect("the time is in range")
}

/// Returns the time `seconds_ago` before [`noon`], as a protobuf field.
pub fn ago(seconds_ago: i64) -> Option<muster_proto::Timestamp> {
    Some(muster_proto::Timestamp { seconds: noon().as_second() - seconds_ago, nanos: 0 })
}

/// Creates a condition that has had its status for an hour.
pub fn mk_condition(kind: &str, status: ConditionStatus, reason: &str, nodes: &[&str]) -> Condition {
    Condition {
        fix: Vec::new(),
        r#type: kind.into(),
        status: status.into(),
        reason: reason.into(),
        message: String::new(),
        last_transition_time: ago(3600),
        nodes: nodes.iter().map(ToString::to_string).collect(),
    }
}

/// Creates all conditions of a cluster: the given ones, and healthy ones for the others.
pub fn mk_conditions(given: &[Condition]) -> Vec<Condition> {
    let one = |kind: &ClusterCondition| {
        let healthy = mk_condition(kind.into(), ConditionStatus::True, "Ready", &[]);
        let is_optional = matches!(
            kind,
            ClusterCondition::Drifted | ClusterCondition::VirtualIpReady | ClusterCondition::EtcdDataIntact
        );
        crate::show::find_condition(given, kind).cloned().or((!is_optional).then_some(healthy))
    };
    ClusterCondition::VARIANTS.iter().filter_map(one).collect()
}
