//! Who may call what. Default is deny: a path without a row is refused, and a test fails for an RPC
//! without a row.

use muster_state::record::OperatorRole;

/// A listener, and with it the role of its callers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Listener {
    /// 9443: anybody; proves itself within the call.
    Enrolment,
    /// 9444: node certificates.
    Nodes,
    /// 9445: operator certificates.
    Operators,
    /// 9446: server certificates.
    Peers,
}

/// Every RPC and the one listener that serves it.
const TABLE: &[(&str, Listener)] = &[
    ("/muster.enrolment.v1.EnrolmentService/Enrol", Listener::Enrolment),
    ("/muster.enrolment.v1.EnrolmentService/JoinServer", Listener::Enrolment),
    ("/muster.join.v1.JoinService/Attach", Listener::Nodes),
    ("/muster.join.v1.JoinService/Renew", Listener::Nodes),
    ("/muster.join.v1.JoinService/PutSnapshot", Listener::Nodes),
    ("/muster.join.v1.JoinService/IssueKubeletCertificate", Listener::Nodes),
    ("/muster.join.v1.JoinService/Tunnel", Listener::Nodes),
    ("/muster.admin.v1.AdminService/GetStatus", Listener::Operators),
    ("/muster.admin.v1.AdminService/Watch", Listener::Operators),
    ("/muster.admin.v1.AdminService/CreateCluster", Listener::Operators),
    ("/muster.admin.v1.AdminService/ImportCluster", Listener::Operators),
    ("/muster.admin.v1.AdminService/SetClusterCredentials", Listener::Operators),
    ("/muster.admin.v1.AdminService/ApplyCluster", Listener::Operators),
    ("/muster.admin.v1.AdminService/ListClusters", Listener::Operators),
    ("/muster.admin.v1.AdminService/DeleteCluster", Listener::Operators),
    ("/muster.admin.v1.AdminService/RemoveEtcdMember", Listener::Operators),
    ("/muster.admin.v1.AdminService/IssueClusterCertificate", Listener::Operators),
    ("/muster.admin.v1.AdminService/ListNodes", Listener::Operators),
    ("/muster.admin.v1.AdminService/ApproveNode", Listener::Operators),
    ("/muster.admin.v1.AdminService/DenyNode", Listener::Operators),
    ("/muster.admin.v1.AdminService/RetryNode", Listener::Operators),
    ("/muster.admin.v1.AdminService/RemoveNode", Listener::Operators),
    ("/muster.admin.v1.AdminService/RemoveWaiting", Listener::Operators),
    ("/muster.admin.v1.AdminService/LockNode", Listener::Operators),
    ("/muster.admin.v1.AdminService/UnlockNode", Listener::Operators),
    ("/muster.admin.v1.AdminService/CreateToken", Listener::Operators),
    ("/muster.admin.v1.AdminService/ListTokens", Listener::Operators),
    ("/muster.admin.v1.AdminService/RevokeToken", Listener::Operators),
    ("/muster.admin.v1.AdminService/RenewToken", Listener::Operators),
    ("/muster.admin.v1.AdminService/CreateJoinCommand", Listener::Operators),
    ("/muster.admin.v1.AdminService/ListPermits", Listener::Operators),
    ("/muster.admin.v1.AdminService/FreePermit", Listener::Operators),
    ("/muster.admin.v1.AdminService/OrderJob", Listener::Operators),
    ("/muster.admin.v1.AdminService/ListJobs", Listener::Operators),
    ("/muster.admin.v1.AdminService/CancelJob", Listener::Operators),
    ("/muster.admin.v1.AdminService/RenewCertificates", Listener::Operators),
    ("/muster.admin.v1.AdminService/PlanUpgrade", Listener::Operators),
    ("/muster.admin.v1.AdminService/UpgradeCluster", Listener::Operators),
    ("/muster.admin.v1.AdminService/SteerMaintenance", Listener::Operators),
    ("/muster.admin.v1.AdminService/MaintainNodes", Listener::Operators),
    ("/muster.admin.v1.AdminService/ListEvents", Listener::Operators),
    ("/muster.admin.v1.AdminService/WatchEvents", Listener::Operators),
    ("/muster.admin.v1.AdminService/FollowLogs", Listener::Operators),
    ("/muster.admin.v1.AdminService/ListServers", Listener::Operators),
    ("/muster.admin.v1.AdminService/CreateServerToken", Listener::Operators),
    ("/muster.admin.v1.AdminService/ApproveServer", Listener::Operators),
    ("/muster.admin.v1.AdminService/PromoteServer", Listener::Operators),
    ("/muster.admin.v1.AdminService/RemoveServer", Listener::Operators),
    ("/muster.admin.v1.AdminService/TransferLeader", Listener::Operators),
    ("/muster.admin.v1.AdminService/FinishUpgrade", Listener::Operators),
    ("/muster.admin.v1.AdminService/TakeSnapshot", Listener::Operators),
    ("/muster.admin.v1.AdminService/TakeBackup", Listener::Operators),
    ("/muster.admin.v1.AdminService/TakeEtcdSnapshot", Listener::Operators),
    ("/muster.admin.v1.AdminService/ExportEtcdSnapshot", Listener::Operators),
    ("/muster.admin.v1.AdminService/AdoptNode", Listener::Operators),
    ("/muster.admin.v1.AdminService/ExportAudit", Listener::Operators),
    ("/muster.admin.v1.AdminService/GetAuthorities", Listener::Operators),
    ("/muster.admin.v1.AdminService/RotateAuthorities", Listener::Operators),
    ("/muster.admin.v1.AdminService/FinishRotation", Listener::Operators),
    ("/muster.admin.v1.AdminService/GetSeal", Listener::Operators),
    ("/muster.admin.v1.AdminService/RotateDataKey", Listener::Operators),
    ("/muster.admin.v1.AdminService/RenewOperator", Listener::Operators),
    ("/muster.admin.v1.AdminService/ListOperators", Listener::Operators),
    ("/muster.admin.v1.AdminService/AddOperator", Listener::Operators),
    ("/muster.admin.v1.AdminService/RevokeOperator", Listener::Operators),
    ("/muster.admin.v1.AdminService/CreateDashboardLink", Listener::Operators),
    ("/muster.internal.raft.v1.PeerService/Ask", Listener::Peers),
    ("/muster.internal.raft.v1.PeerService/Converse", Listener::Peers),
    ("/muster.internal.raft.v1.PeerService/Tunnel", Listener::Peers),
];

/// The calls that operators without the administrator role may make. All others need an
/// administrator.
const ROLES: &[(OperatorRole, &[&str])] = &[
    (
        OperatorRole::Look,
        &[
            "GetStatus",
            "ListClusters",
            "ListNodes",
            "Watch",
            "ListTokens",
            "ListPermits",
            "ListJobs",
            "ListEvents",
            "WatchEvents",
            "FollowLogs",
            "ExportAudit",
            "GetAuthorities",
            "ListServers",
            "GetSeal",
            "ListOperators",
            // These two affect only the caller.
            "RenewOperator",
            "CreateDashboardLink",
            // The rights of the certificate follow from the role.
            "IssueClusterCertificate",
        ],
    ),
    // The kind of a job may ask for more.
    (
        OperatorRole::Approve,
        &["OrderJob", "CancelJob", "ApproveNode", "DenyNode", "RetryNode", "LockNode", "UnlockNode"],
    ),
];

/// The role that an operator needs to call this path.
pub fn role_for(path: &str) -> OperatorRole {
    let call = path.rsplit('/').next().unwrap_or_default();
    let row = ROLES.iter().find(|(_, calls)| calls.contains(&call));
    row.map_or(OperatorRole::Administer, |(role, _)| *role)
}

/// The name of the RPC at this path, if there is one. It comes from the table, never from the
/// caller.
pub fn call_at(path: &str) -> Option<&'static str> {
    TABLE.iter().find(|(row, _)| *row == path).and_then(|(row, _)| row.rsplit('/').next())
}

/// May this path be called on this listener?
pub fn allows(listener: Listener, path: &str) -> bool {
    TABLE.iter().any(|(row, on)| *row == path && *on == listener)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use prost::Message;
    use prost_types::FileDescriptorSet;

    use super::*;

    #[test]
    fn every_rpc_has_exactly_one_row() {
        let files = FileDescriptorSet::decode(muster_proto::FILE_DESCRIPTOR_SET).expect("our own descriptors");
        let rpcs: BTreeSet<String> = files
            .file
            .iter()
            .filter(|file| file.package().starts_with("muster."))
            .flat_map(|file| file.service.iter().map(move |service| (file.package(), service)))
            .flat_map(|(package, service)| {
                service.method.iter().map(move |method| format!("/{package}.{}/{}", service.name(), method.name()))
            })
            .collect();
        let rows: BTreeSet<String> = TABLE.iter().map(|(row, _)| (*row).to_owned()).collect();
        assert_eq!(rpcs, rows);
        assert_eq!(rows.len(), TABLE.len(), "a row stands twice");
    }

    #[test]
    fn whoever_only_looks_or_approves_changes_nothing_else() {
        for (_, calls) in ROLES {
            for call in *calls {
                let path = format!("/muster.admin.v1.AdminService/{call}");
                assert!(allows(Listener::Operators, &path), "{call} is no call");
            }
        }
        let role = |call: &str| role_for(&format!("/muster.admin.v1.AdminService/{call}"));
        assert_eq!((role("ListNodes"), role("ApproveNode")), (OperatorRole::Look, OperatorRole::Approve));
        for call in
            ["CreateToken", "CreateJoinCommand", "TakeBackup", "RemoveNode", "AddOperator", "FreePermit", "Anything"]
        {
            assert_eq!(role(call), OperatorRole::Administer, "{call}");
        }
    }

    #[test]
    fn whoever_may_watch_may_list_each_kind_that_a_watch_shows() {
        use muster_proto::admin::v1::Kind;
        let role = |call: &str| role_for(&format!("/muster.admin.v1.AdminService/{call}"));
        for kind in (1..).map_while(|number| Kind::try_from(number).ok()) {
            let list = if kind == Kind::Status { "GetStatus".to_owned() } else { format!("List{kind:?}s") };
            assert!(role(&list) <= role("Watch"), "{list}");
        }
    }

    #[test]
    fn what_has_no_row_is_refused_everywhere() {
        for listener in [Listener::Enrolment, Listener::Nodes, Listener::Operators, Listener::Peers] {
            assert!(!allows(listener, "/muster.admin.v1.AdminService/Anything"));
            assert!(!allows(listener, "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo"));
        }
        assert!(!allows(Listener::Nodes, "/muster.admin.v1.AdminService/GetStatus"));
        assert!(!allows(Listener::Enrolment, "/muster.join.v1.JoinService/Attach"));
        for listener in [Listener::Enrolment, Listener::Nodes, Listener::Operators] {
            assert!(!allows(listener, "/muster.internal.raft.v1.PeerService/Ask"));
        }
        assert!(!allows(Listener::Peers, "/muster.admin.v1.AdminService/GetStatus"));
    }
}
