//! Messages about the order of clusters. None names another cluster, which its reader may not be allowed to see.

use crate::message::messages;

messages! {
    version_not_soaked(selector, version, time) =
        "waiting until the clusters {selector} have run {version}, healthy, for {time}";
    order_matches_nothing(selector) = "waiting for the clusters {selector}, but no cluster has such labels";
    package_not_soaked(package) = "the clusters in spec.after have not soaked {package}";
    order_cycle(selector) =
        "the clusters {selector} would follow this cluster, directly or through others: change its labels, or an after";
    order_outside_scope() = "spec.after.clusters must select at least one cluster, and only your clusters";
    overriding_order(selector) = ", overriding the order after {selector}";
}
