//! Says what Muster will and will not manage in an imported cluster.

use muster_proto::admin::v1::Cluster;

use crate::show;

/// Returns the lines that list what Muster manages in the `imported` cluster, and what it leaves to the user.
/// `has_etcd_key` tells whether the import included the key of etcd's CA.
pub(super) fn describe(imported: &Cluster, has_etcd_key: bool) -> Vec<String> {
    let spec = show::spec(imported);
    let (is_external, has_ca_key) = (spec.has_external_etcd(), imported.issues_certificates);
    // Each task, with the reason why Muster does not do it.
    let external = is_external.then_some("etcd is not a static Pod of kubeadm");
    let no_ca_key = (!has_ca_key).then_some("Muster does not have ca.key");
    let no_etcd_key = (!has_etcd_key).then_some("Muster does not have etcd/ca.key");
    let workers_only = (!imported.workers_only.is_empty()).then_some("see the warning");
    let tasks = [
        ("Kubernetes upgrades", None),
        ("configuration", None),
        ("reboots", None),
        ("new workers", None),
        ("etcd's health", None),
        ("etcd snapshots", (spec.etcd_snapshots == Some(false)).then_some("etcdSnapshots is false")),
        ("restores", external.or(no_ca_key)),
        ("etcd's members", external.or(no_etcd_key)),
        ("etcd's version and certificates", external),
        ("new control planes", workers_only),
        ("kubeconfigs", no_ca_key),
    ];
    let with = |reason: Option<&str>| {
        tasks.iter().filter(|(_, why)| *why == reason).map(|(task, _)| *task).collect::<Vec<_>>().join(", ")
    };
    let mut lines = vec![format!("Once the machines are adopted, Muster manages: {}", with(None))];
    for reason in tasks.iter().filter_map(|(_, why)| *why) {
        let line = format!("Muster does not manage: {} ({reason})", with(Some(reason)));
        if !lines.contains(&line) {
            lines.push(line);
        }
    }
    lines.push("Muster leaves the network plugin and other existing add-ons as they are".to_owned());
    if is_external {
        let name = &spec.name;
        lines.push(format!(
            "If etcd runs on the control planes, `muster cluster convert {name}` hands it over to Muster after \
             adoption (docs/provisioning/kubespray.md)"
        ));
    }
    lines
}

#[cfg(test)]
mod tests {
    use muster_model::ClusterSpec;
    use serde_json::json;

    use super::*;

    fn mk_cluster(configuration: serde_json::Value) -> Cluster {
        let mut spec = ClusterSpec { name: "old".to_owned(), ..ClusterSpec::default() };
        spec.kubeadm.cluster = configuration;
        Cluster { spec: Some((&spec).into()), issues_certificates: true, ..Cluster::default() }
    }

    #[test]
    fn import_of_a_plain_kubeadm_cluster_with_its_pki_lists_no_exception() {
        let text = describe(&mk_cluster(serde_json::Value::Null), true).join("\n");
        assert!(text.contains("etcd snapshots, restores, etcd's members"), "{text}");
        assert!(!text.contains("does not manage") && !text.contains("convert"), "{text}");
    }

    #[test]
    fn import_with_external_etcd_lists_what_is_missing_and_names_the_conversion() {
        let cluster = mk_cluster(json!({ "etcd": { "external": { "endpoints": ["https://192.0.2.11:2379"] } } }));
        let lines = describe(&Cluster { workers_only: "a reason".to_owned(), ..cluster }, false);
        assert!(lines[0].ends_with("etcd's health, etcd snapshots, kubeconfigs"), "{lines:?}");
        assert!(lines[1].contains("not manage: restores, etcd's members, etcd's version"), "{lines:?}");
        assert!(lines[2].contains("not manage: new control planes"), "{lines:?}");
        assert!(lines[4].contains("`muster cluster convert old`"), "{lines:?}");
    }
}
