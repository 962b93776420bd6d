//! Authorization of RPCs by listener and role.
//!
//! Access is denied by default: a path that is not in the table is rejected, and a test fails if an
//! RPC has no entry.

use muster_state::record::OperatorRole;

/// A gRPC listener, which determines the kind of client that may connect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Listener {
    /// Port 9443: any client. Clients authenticate inside the RPC.
    Enrolment,
    /// Port 9444: clients with a node certificate.
    Nodes,
    /// Port 9445: clients with a user certificate.
    Operators,
    /// Port 9446: clients with a server certificate.
    Peers,
}

/// Maps each RPC path to the only listener that serves it.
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
    ("/muster.admin.v1.AdminService/PauseMaintenance", Listener::Operators),
    ("/muster.admin.v1.AdminService/ResumeMaintenance", Listener::Operators),
    ("/muster.admin.v1.AdminService/CancelUpgrade", Listener::Operators),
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

/// The RPCs that non-administrator roles may call. All other RPCs require an administrator.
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
            // The certificate's permissions are derived from the caller's role.
            "IssueClusterCertificate",
        ],
    ),
    // Some job kinds require a higher role.
    (
        OperatorRole::Approve,
        &["OrderJob", "CancelJob", "ApproveNode", "DenyNode", "RetryNode", "LockNode", "UnlockNode"],
    ),
];

/// Returns the minimum role required to call the RPC at `path`.
pub fn required_role(path: &str) -> OperatorRole {
    let call = path.rsplit('/').next().unwrap_or_default();
    let row = ROLES.iter().find(|(_, calls)| calls.contains(&call));
    row.map_or(OperatorRole::Administer, |(role, _)| *role)
}

/// Returns the name of the RPC at `path`, if it exists. The name comes from a static table, never
/// from client input.
pub fn rpc_name(path: &str) -> Option<&'static str> {
    TABLE.iter().find(|(row, _)| *row == path).and_then(|(row, _)| row.rsplit('/').next())
}

/// Checks whether `listener` serves the RPC at `path`.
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
    fn every_rpc_has_exactly_one_access_entry() {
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
        assert_eq!(rows.len(), TABLE.len(), "duplicate row");
    }

    #[test]
    fn non_admin_roles_are_limited_to_listed_rpcs() {
        for (_, calls) in ROLES {
            for call in *calls {
                let path = format!("/muster.admin.v1.AdminService/{call}");
                assert!(allows(Listener::Operators, &path), "{call} is not an RPC");
            }
        }
        let role = |call: &str| required_role(&format!("/muster.admin.v1.AdminService/{call}"));
        assert_eq!((role("ListNodes"), role("ApproveNode")), (OperatorRole::Look, OperatorRole::Approve));
        for call in
            ["CreateToken", "CreateJoinCommand", "TakeBackup", "RemoveNode", "AddOperator", "FreePermit", "Anything"]
        {
            assert_eq!(role(call), OperatorRole::Administer, "{call}");
        }
    }

    #[test]
    fn watch_role_can_list_every_watched_kind() {
        use muster_proto::admin::v1::Kind;
        let role = |call: &str| required_role(&format!("/muster.admin.v1.AdminService/{call}"));
        for kind in (1..).map_while(|number| Kind::try_from(number).ok()) {
            let list = if kind == Kind::Status { "GetStatus".to_owned() } else { format!("List{kind:?}s") };
            assert!(role(&list) <= role("Watch"), "{list}");
        }
    }

    #[test]
    fn unlisted_rpc_is_rejected_on_every_listener() {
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
