//! The description and suggested fix for each `reason` value of a cluster condition. See
//! `docs/reference/conditions.md` for details.

use muster_model::claim;
use muster_model::condition::{CRASH_LOOPING, ClusterCondition as Type};
use muster_proto::admin::v1::{Cluster, Condition, condition::Status};
use muster_proto::{Fix, fix};

use super::{FleetView, Kind, Problem, configuration, control_planes, truncated_list};
use crate::maintenance::data_pause;
use crate::show::{self, cluster_name};

/// Returns the hint for diagnosing the failing static Pod `component` on `node`.
pub(super) fn inspect_pod(node: &str, component: &str) -> Fix {
    let (node, component) = (claim::word(node), claim::word(component));
    fix![
        "to read its log" => "muster logs {node} --unit {component}";
        "on the machine, check its manifest in /etc/kubernetes/manifests";
    ]
}

/// Converts a cluster condition into a problem with a description and a fix.
pub(super) fn describe(known: &FleetView<'_>, cluster: &Cluster, kind: Type, condition: &Condition) -> Problem {
    let (name, what) = (cluster_name(cluster), headline(cluster, kind, condition));
    // A drift message may quote the values of flags, and problems are copied to support bundles.
    let message = Some(condition.message.as_str()).filter(|message| !message.is_empty() && kind != Type::Drifted);
    let reason =
        message.into_iter().chain([show::condition_summary(condition).as_str()]).collect::<Vec<_>>().join("; ");
    let problem_kind = match kind {
        Type::SnapshotRecent => Kind::SnapshotOld,
        Type::RestoreVerified => Kind::RestoreUnverified,
        Type::EtcdDataIntact => Kind::SafetyPause,
        Type::AddonsReady => Kind::AddonNotReady,
        _ if configuration::covers(kind) => Kind::ConfigurationMismatch,
        _ => Kind::ClusterUnhealthy,
    };
    let problem = Problem::new(problem_kind, &name, &what, &reason, fix(known, cluster, kind, condition));
    Problem { condition: Some(<&str>::from(kind).to_owned()), ..problem }
}

/// Describes a condition in one clause.
pub(super) fn headline(cluster: &Cluster, kind: Type, condition: &Condition) -> String {
    // Node and member names come from the cluster and are untrusted.
    let nodes: Vec<String> = condition.nodes.iter().map(|node| claim::word(node)).collect();
    let (name, nodes) = (&cluster_name(cluster), &truncated_list(nodes.iter().map(String::as_str)));
    let on = if nodes.is_empty() { String::new() } else { format!(" on {nodes}") };
    let member = if nodes.is_empty() { "a member".to_owned() } else { format!("member {nodes}") };
    let component = if kind == Type::SchedulerReady { "scheduler" } else { "controller manager" };
    match (kind, condition.reason.as_str()) {
        (Type::CertificatesValid, "NotReported") => format!("certificates of {nodes} in {name} are unknown"),
        (Type::RestoreVerified, "Overdue") => format!("the restore drill of {name} is overdue"),
        (Type::ConfigurationApplied | Type::Drifted, _) if condition.status() == Status::Unknown => {
            format!("the configuration of {name} is unknown{on}")
        }
        _ if condition.status() == Status::Unknown => format!("the health of {name} is unknown"),
        (Type::CertificatesValid, "Expired") => format!("certificates of {name} have expired{on}"),
        (Type::CertificatesValid, "CAExpired") => format!("a CA of {name} has expired"),
        (Type::CertificatesValid, "KeysExposed") => format!("the new keys of {name} are exposed"),
        (Type::CertificatesValid, "StaleKeys") => format!("machines of {name} claim later keys than Muster has"),
        (Type::CertificatesValid, "CAExpiring" | "CAExpiresSoon") => format!("a CA of {name} is going to expire"),
        (Type::CertificatesValid, "ManualRenewalDue") => {
            format!("certificates of {nodes} in {name} must be renewed by hand")
        }
        (Type::CertificatesValid, _) => format!("certificates of {nodes} in {name} are not renewed"),
        (Type::EtcdDataIntact, _) => format!("the etcd of {name} holds other or older data, so Muster has paused it"),
        (Type::EtcdQuorum, _) => format!("the etcd of {name} has lost its quorum"),
        (Type::EtcdWritable, "NoSpace") => format!("the etcd of {name} is out of space (NOSPACE) and refuses writes"),
        (Type::EtcdWritable, "Corrupt") => format!("the etcd of {name} reports corrupt data{on}"),
        (Type::EtcdWritable, _) => format!("the etcd of {name} has an active alarm"),
        (Type::EtcdMembersReady, "MemberWithoutNode") => format!("{member} of the etcd of {name} has no Node"),
        (Type::EtcdMembersReady, "LearnerNotPromoted") => format!("{member} of the etcd of {name} is still a learner"),
        (Type::EtcdMembersReady, _) => format!("{member} of the etcd of {name} does not answer"),
        (Type::EtcdSpaceAvailable, "JoinQuotaTooSmall") => {
            format!("no control plane can join {name}: its etcd quota would be too small")
        }
        (Type::EtcdSpaceAvailable, _) => format!("the etcd of {name} is close to its quota{on}"),
        (Type::ApiServersReady, "CrashLoop") => format!("the API server of {name} is in a crash loop{on}"),
        (Type::ApiServersReady, "NotRunning") => format!("the API server of {name} is not running{on}"),
        (Type::ApiServersReady, "Untrusted") => format!("the API server of {name} has an untrusted certificate{on}"),
        (Type::ApiServersReady, _) => format!("the API server of {name} is not ready{on}"),
        (Type::ApiAccess, _) => format!("the leader can't use the API of {name}"),
        (Type::VirtualIpReady, reason) => virtual_ip_headline(reason, name, &on),
        (Type::EndpointReady, "EndpointNotReady") => {
            format!("the endpoint of {name} has no ready API server behind it")
        }
        (Type::EndpointReady, _) => format!("the endpoint of {name} is unreachable"),
        (Type::ControllerManagerReady | Type::SchedulerReady, reason) if reason == "NotRunning" || !on.is_empty() => {
            format!("the {component} of {name} is not running{on}")
        }
        (Type::ControllerManagerReady | Type::SchedulerReady, _) => {
            format!("the {component} of {name} does not renew its Lease")
        }
        (Type::NodesReady, "NodeMissing") => format!("Nodes of {name} were deleted: {nodes}"),
        (Type::NodesReady, _) => format!("Nodes of {name} are not Ready: {nodes}"),
        (Type::NodeResourcesAvailable, _) => format!("{name} is short of resources{on}, so Pods are evicted"),
        (Type::KubeletsReachable, _) => format!("an API server of {name} does not reach the kubelet{on}"),
        (Type::PodSandboxesReady, _) => format!("new Pods of {name} do not start{on}"),
        (Type::DnsReady, "Starting") => format!("the DNS of {name} has not started yet"),
        (Type::DnsReady, _) => format!("the DNS of {name} has no ready endpoints"),
        (Type::AddonsReady, "Failed") => format!("an add-on of {name} could not be applied"),
        (Type::AddonsReady, "Pending") => format!("an add-on of {name} is not applied yet"),
        (Type::AddonsReady, "Progressing") => format!("an add-on of {name} has not rolled out yet"),
        (Type::AddonsReady, _) => format!("an add-on of {name} is failing"),
        (Type::SnapshotRecent, "NoControlPlane" | "FirstFailed") => format!("{name} has no etcd snapshot"),
        (Type::RestoreVerified, _) => format!("an etcd snapshot of {name} has failed its restore drill"),
        (Type::SnapshotRecent, _) => format!("{name} has had no etcd snapshot for hours"),
        (Type::ConfigurationApplied, "RolloutCancelled") => format!("the rollout of {name} was cancelled"),
        (Type::ConfigurationApplied, "ConversionCancelled") => format!("{name} is only partly converted"),
        (Type::ConfigurationApplied, "NodesAhead") => format!("the backup is older than the cluster {name}"),
        (Type::ConfigurationApplied, _) => format!("the configuration of {name} is not applied{on}"),
        (Type::Drifted, _) => format!("{name} has drifted from its cluster file{on}"),
    }
}

fn fix(known: &FleetView<'_>, cluster: &Cluster, kind: Type, condition: &Condition) -> Fix {
    let (name, endpoint) = (cluster_name(cluster), show::endpoint(cluster));
    let node = &claim::word(condition.nodes.first().map_or("NODE", String::as_str));
    match (kind, condition.reason.as_str()) {
        _ if !condition.fix.is_empty() => condition.fix.clone(),
        (Type::CertificatesValid, _) => fix_certificates(cluster, condition),
        (Type::RestoreVerified, _) => fix_drill(&name),
        (_, "Unreachable") => {
            fix![
                "check that the API server runs, and that either a control plane's agent is connected or the \
                     servers can reach the control planes";
            ]
        }
        _ if condition.status() == Status::Unknown => {
            fix!["to see what is unknown" => "muster describe cluster {name}"]
        }
        (Type::EtcdDataIntact, _) => data_pause(cluster).map(|pause| pause.fix.clone()).unwrap_or_default(),
        (Type::EtcdQuorum | Type::EtcdMembersReady, _) => fix_members(known, cluster, kind, condition),
        (Type::EtcdWritable, "NoSpace") | (Type::EtcdSpaceAvailable, _) => fix_space(cluster, &condition.reason),
        (Type::EtcdWritable, reason) => fix_alarm(reason),
        (Type::ApiAccess, "Forbidden") if cluster.credentials.is_none() => {
            fix![
                "wait: Muster reinstalls its RBAC within 5 minutes. If it does not, see why" => "muster events";
            ]
        }
        (Type::ApiAccess, "Unauthorized" | "Forbidden" | "NoKey") => fix![
            "to print the permissions that it needs" => "muster cluster rbac {name} --link user:NAME";
            "to replace its credentials" => "muster cluster credentials {name} --kubeconfig FILE";
        ],
        (_, "Untrusted") => fix!["check that the API server's certificate is valid, and from the cluster's CA"],
        (Type::ApiAccess, _) => {
            fix![
                "check the load and the log of the API servers" => "muster logs NODE --unit kube-apiserver";
            ]
        }
        (Type::VirtualIpReady, reason) => fix_virtual_ip(reason),
        (Type::EndpointReady, _) => {
            fix![
                "check the load balancer, virtual IP address or DNS record of {endpoint}, and its backends";
            ]
        }
        (Type::ApiServersReady, _) => inspect_pod(node, "kube-apiserver"),
        (Type::ControllerManagerReady, _) => inspect_pod(node, "kube-controller-manager"),
        (Type::SchedulerReady, _) => inspect_pod(node, "kube-scheduler"),
        (Type::NodesReady, "NodeMissing") => fix![
            "on the machine" => "systemctl restart kubelet";
            "if it is gone for good" => "muster node remove {node} --powered-off";
        ],
        (Type::NodesReady, _) => {
            fix![
                "" => "kubectl describe node {node}";
                "if its machine is gone for good" => "kubectl delete node {node}";
            ]
        }
        (Type::NodeResourcesAvailable, reason) => fix_pressure(reason),
        (Type::KubeletsReachable, _) => fix![
            "let the control planes reach port 10250 of the Node's address" => "kubectl get node {node} -o wide";
            "if the kubelet refuses the request or has no certificate" => "muster logs {node} --unit kubelet";
        ],
        (Type::PodSandboxesReady, _) => fix![
            "to see each Pod's error" => "kubectl get events -A --field-selector reason=FailedCreatePodSandBox";
            "for the node's failed checks" => "muster describe node {node}";
        ],
        (Type::DnsReady, _) => {
            fix!["" => "kubectl -n kube-system describe deployment,pods -l 'k8s-app in (kube-dns,coredns)'"]
        }
        (Type::AddonsReady, reason) => fix_addon(&name, reason),
        (Type::SnapshotRecent, reason) => fix_snapshot(&name, reason),
        (Type::ConfigurationApplied | Type::Drifted, _) => fix_configuration(&name, kind, condition),
    }
}

fn fix_snapshot(name: &str, reason: &str) -> Fix {
    let take = match reason {
        "NoControlPlane" => fix![
            "enrol and approve a control plane (docs/provisioning/import-cluster.md), then"
                => "muster node adopt --all --cluster {name}"
        ],
        _ => fix!["fix the cause, then" => "muster cluster snapshot take {name}"],
    };
    let opt_out = fix!["or, if you back up etcd in another way, set etcdSnapshots: false in the cluster file"];
    if matches!(reason, "NoControlPlane" | "FirstFailed") { [take, opt_out].concat() } else { take }
}

/// Returns the fix for a member of an external etcd, which Muster can neither remove nor restore.
fn fix_external_member(known: &FleetView<'_>, cluster: &Cluster, member: &str) -> Fix {
    let node = claim::word(member);
    let start = match control_planes::node_of(known, cluster, member) {
        Some(_) => {
            fix!["start its machine or its etcd service. To see why it stopped" => "muster logs {node} --unit etcd"]
        }
        None => fix!["start the members that are down, and check that the control planes reach their client URLs"],
    };
    [start, fix!["etcd is external, so replace a lost member with etcdctl (docs/clusters/external-etcd.md)"]].concat()
}

fn fix_drill(name: &str) -> Fix {
    fix![
        "fix the cause (docs/clusters/verify-snapshots.md), then" => "muster cluster snapshot take {name}";
        "and" => "muster cluster snapshot drill {name}";
    ]
}

fn fix_members(known: &FleetView<'_>, cluster: &Cluster, kind: Type, condition: &Condition) -> Fix {
    let (name, member) = (cluster_name(cluster), condition.nodes.first().map_or("NODE", String::as_str));
    if cluster.spec.as_ref().is_some_and(|spec| spec.read().has_external_etcd()) {
        return fix_external_member(known, cluster, member);
    }
    let (node, removal) = (claim::word(member), |when| control_planes::removal(known, cluster, member, when));
    match (kind, condition.reason.as_str()) {
        (Type::EtcdQuorum, _) if condition.message.contains(CRASH_LOOPING) => fix![
            "fix the error that etcd logs, and do not reset any control plane. If its data is damaged on most of them \
             (docs/clusters/restore-etcd.md)" => "muster cluster restore {name}"
        ],
        (Type::EtcdMembersReady, _) if condition.message.contains(CRASH_LOOPING) => {
            removal("fix the error that etcd logs. If this member's data is damaged")
        }
        (Type::EtcdQuorum, _) => fix![
            "start the control planes that are down, and do not reset any of them. Where one runs"
                => "muster logs NODE --unit etcd";
            "only if most of them are lost for good" => "muster cluster restore {name}";
        ],
        (Type::EtcdMembersReady, "MemberWithoutNode") => {
            let keep = fix![
                "kubeadm reset does not remove a member once its Node is deleted. To keep it, on the machine"
                    => "systemctl restart kubelet"
            ];
            [control_planes::member_removal(known, cluster, member, "to remove it"), keep].concat()
        }
        (Type::EtcdMembersReady, "LearnerNotPromoted") => {
            control_planes::remove_member(cluster, member, "finish the join of its machine; if that is gone")
        }
        _ => {
            let inspect = fix!["start its machine, or if it runs" => "muster logs {node} --unit etcd"];
            [inspect, removal("if it is gone for good")].concat()
        }
    }
}

fn fix_addon(name: &str, reason: &str) -> Fix {
    match reason {
        "Failed" => fix!["correct the add-on, then" => "muster cluster apply -f FILE"],
        _ => fix![
            "to list the add-ons" => "muster describe cluster {name}";
            "for details" => "kubectl -n NAMESPACE describe KIND NAME";
            "To roll back, apply the previous cluster file";
        ],
    }
}

fn fix_pressure(reason: &str) -> Fix {
    let action = match reason {
        "DiskPressure" => fix!["on the machine: free disk space. To find the full file system" => "df -h", "df -i"],
        "MemoryPressure" => {
            fix!["on the machine: stop or limit what uses the memory. To find it" => "ps aux --sort -rss"]
        }
        _ => fix![
            "on the machine: stop or limit what starts the processes and threads. To find it"
                => "ps -eo nlwp,comm --sort -nlwp"
        ],
    };
    // The default of the kubelet's evictionPressureTransitionPeriod.
    [action, fix!["the kubelet reports the pressure for 5 more minutes"]].concat()
}

fn fix_space(cluster: &Cluster, reason: &str) -> Fix {
    let name = cluster_name(cluster);
    match reason {
        "JoinQuotaTooSmall" => {
            fix!["raise quota-backend-bytes in the cluster file (docs/troubleshooting/etcd-space.md)"]
        }
        _ if cluster.spec.as_ref().is_some_and(|spec| spec.read().has_external_etcd()) => {
            fix!["for the external etcd" => "etcdctl compact REVISION", "etcdctl defrag --cluster", "etcdctl alarm disarm"]
        }
        "NoSpace" => fix!["to free space and clear the alarm" => "muster cluster etcd defragment {name}"],
        _ => {
            fix![
                "to free space" => "muster cluster etcd defragment {name}";
                "if that frees too little, delete objects or raise quota-backend-bytes in the cluster file \
                     (docs/troubleshooting/etcd-space.md)";
            ]
        }
    }
}

fn fix_alarm(reason: &str) -> Fix {
    match reason {
        "Corrupt" => {
            fix![
                "replace that member (docs/clusters/replace-control-plane.md), then on a control plane" => "etcdctl alarm disarm";
            ]
        }
        _ => fix!["on a control plane (docs/reference/conditions.md)" => "etcdctl alarm list"],
    }
}

fn virtual_ip_headline(reason: &str, name: &str, on: &str) -> String {
    match reason {
        "MultipleHolders" => format!("several control planes hold the virtual IP of {name}"),
        "NoHolder" => format!("no control plane holds the virtual IP of {name}"),
        "NotTheEndpoint" => format!("the endpoint of {name} does not use its virtual IP"),
        _ => format!("the virtual IP of {name} is not configured{on}"),
    }
}

fn fix_virtual_ip(reason: &str) -> Fix {
    match reason {
        "MultipleHolders" => fix!["allow VRRP (IP protocol 112) between the control planes in any firewalls"],
        "NotTheEndpoint" => fix!["point the endpoint's DNS name at the virtual IP"],
        "Pending" => fix!["check that the agents of all control planes are connected"],
        _ => fix![
            "on a control plane (docs/provisioning/ha-endpoint.md)" => "journalctl -u muster-virtual-ip";
        ],
    }
}

fn fix_configuration(name: &str, kind: Type, condition: &Condition) -> Fix {
    match (kind, condition.reason.as_str()) {
        (Type::Drifted, _) => fix![
            "to see the local changes" => "muster describe cluster {name}";
            "To keep them, add the lines that it prints to the cluster file and apply it; to discard them" => "muster cluster apply -f FILE --overwrite-drift";
        ],
        (_, "RolloutCancelled") => {
            fix!["apply the new or the previous cluster file" => "muster cluster apply -f FILE"]
        }
        (_, "ConversionCancelled") => fix!["finish the conversion" => "muster cluster convert {name}"],
        (_, "NodesAhead") => fix!["apply the current cluster file" => "muster cluster apply -f FILE"],
        (_, "NodesLeftBehind") => {
            fix![
                "fix those nodes, then" => "muster cluster apply -f FILE";
                "afterwards, for each that stays cordoned" => "muster node uncordon NAME";
            ]
        }
        (_, "RolloutDeferred") => fix!["to wait for it" => "muster wait cluster/{name} --for ready"],
        (_, "RolloutBlocked") => {
            fix![
                "once the API is available and any named cause is fixed" => "muster cluster apply -f FILE";
            ]
        }
        (_, "Restored") => fix!["apply the cluster file again" => "muster cluster apply -f FILE"],
        _ => fix!["to see what the update waits for" => "muster describe cluster {name}"],
    }
}

fn fix_certificates(cluster: &Cluster, condition: &Condition) -> Fix {
    let name = cluster_name(cluster);
    match condition.reason.as_str() {
        "CAExpiring" | "CAExpiresSoon" => fix!["replace it" => "muster cluster rotate-ca {name}"],
        "CAExpired" => fix!["replace it without an overlap" => "muster cluster rotate-ca {name} --compromised"],
        "KeysExposed" => fix![
            "unlock or remove that node, then replace them again" => "muster cluster rotate-ca {name} --compromised"
        ],
        "ManualRenewalDue" => fix![
            "to list them" => "muster describe node NAME";
            "have their CA sign new ones (docs/clusters/certificates.md)";
        ],
        "NotReported" => {
            fix!["check that the agent runs and is up to date; on the machine" => "kubeadm certs check-expiration"]
        }
        _ => {
            let named = cluster.control_plane_certificates.iter().filter(|it| condition.nodes.contains(&it.node_name));
            let of_renewal = named.map(|plane| plane.fix.clone()).find(|fix| !fix.is_empty());
            of_renewal.unwrap_or_else(|| fix!["" => "muster describe cluster {name}"])
        }
    }
}
