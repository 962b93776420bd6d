//! Authorizes RPCs based on the listener that received the call and on the caller's role.
//!
//! Access is denied by default, so every RPC must be listed in this module. A test checks that none
//! is missing.

use muster_state::record::UserRole;

/// One of the server's gRPC listeners. Each serves one kind of client on its own port.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Listener {
    /// The enrolment listener (port 9443). It requires no client certificate: clients authenticate
    /// within the RPC.
    Enrolment,
    /// Port 9444: clients with a node certificate.
    Nodes,
    /// Port 9445: clients with a user certificate.
    Users,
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
    ("/muster.join.v1.JoinService/GetSnapshot", Listener::Nodes),
    ("/muster.join.v1.JoinService/IssueKubeletCertificate", Listener::Nodes),
    ("/muster.join.v1.JoinService/Tunnel", Listener::Nodes),
    ("/muster.admin.v1.AdminService/GetStatus", Listener::Users),
    ("/muster.admin.v1.AdminService/Watch", Listener::Users),
    ("/muster.admin.v1.AdminService/CreateCluster", Listener::Users),
    ("/muster.admin.v1.AdminService/ImportCluster", Listener::Users),
    ("/muster.admin.v1.AdminService/SetClusterCredentials", Listener::Users),
    ("/muster.admin.v1.AdminService/ApplyCluster", Listener::Users),
    ("/muster.admin.v1.AdminService/ListClusters", Listener::Users),
    ("/muster.admin.v1.AdminService/DeleteCluster", Listener::Users),
    ("/muster.admin.v1.AdminService/RemoveEtcdMember", Listener::Users),
    ("/muster.admin.v1.AdminService/IssueClusterCertificate", Listener::Users),
    ("/muster.admin.v1.AdminService/ListNodes", Listener::Users),
    ("/muster.admin.v1.AdminService/ApproveNode", Listener::Users),
    ("/muster.admin.v1.AdminService/ApproveNodes", Listener::Users),
    ("/muster.admin.v1.AdminService/DenyNode", Listener::Users),
    ("/muster.admin.v1.AdminService/RetryNode", Listener::Users),
    ("/muster.admin.v1.AdminService/RemoveNodes", Listener::Users),
    ("/muster.admin.v1.AdminService/ForgetNode", Listener::Users),
    ("/muster.admin.v1.AdminService/RemovePendingNodes", Listener::Users),
    ("/muster.admin.v1.AdminService/LockNode", Listener::Users),
    ("/muster.admin.v1.AdminService/UnlockNode", Listener::Users),
    ("/muster.admin.v1.AdminService/CreateToken", Listener::Users),
    ("/muster.admin.v1.AdminService/ListTokens", Listener::Users),
    ("/muster.admin.v1.AdminService/RevokeToken", Listener::Users),
    ("/muster.admin.v1.AdminService/RenewToken", Listener::Users),
    ("/muster.admin.v1.AdminService/CreateJoinCommand", Listener::Users),
    ("/muster.admin.v1.AdminService/ListLocks", Listener::Users),
    ("/muster.admin.v1.AdminService/ReleaseLock", Listener::Users),
    ("/muster.admin.v1.AdminService/SubmitJob", Listener::Users),
    ("/muster.admin.v1.AdminService/ListJobs", Listener::Users),
    ("/muster.admin.v1.AdminService/CancelJob", Listener::Users),
    ("/muster.admin.v1.AdminService/RenewCertificates", Listener::Users),
    ("/muster.admin.v1.AdminService/RestoreCluster", Listener::Users),
    ("/muster.admin.v1.AdminService/PlanUpgrade", Listener::Users),
    ("/muster.admin.v1.AdminService/UpgradeCluster", Listener::Users),
    ("/muster.admin.v1.AdminService/PauseMaintenance", Listener::Users),
    ("/muster.admin.v1.AdminService/ResumeMaintenance", Listener::Users),
    ("/muster.admin.v1.AdminService/CancelRollout", Listener::Users),
    ("/muster.admin.v1.AdminService/MaintainNodes", Listener::Users),
    ("/muster.admin.v1.AdminService/ListEvents", Listener::Users),
    ("/muster.admin.v1.AdminService/WatchEvents", Listener::Users),
    ("/muster.admin.v1.AdminService/FollowLogs", Listener::Users),
    ("/muster.admin.v1.AdminService/ListServers", Listener::Users),
    ("/muster.admin.v1.AdminService/CreateServerToken", Listener::Users),
    ("/muster.admin.v1.AdminService/ApproveServer", Listener::Users),
    ("/muster.admin.v1.AdminService/PromoteServer", Listener::Users),
    ("/muster.admin.v1.AdminService/RemoveServer", Listener::Users),
    ("/muster.admin.v1.AdminService/TransferLeader", Listener::Users),
    ("/muster.admin.v1.AdminService/FinishServerUpgrade", Listener::Users),
    ("/muster.admin.v1.AdminService/TakeRaftSnapshot", Listener::Users),
    ("/muster.admin.v1.AdminService/TakeBackup", Listener::Users),
    ("/muster.admin.v1.AdminService/RunScheduledBackup", Listener::Users),
    ("/muster.admin.v1.AdminService/TakeEtcdSnapshot", Listener::Users),
    ("/muster.admin.v1.AdminService/ExportEtcdSnapshot", Listener::Users),
    ("/muster.admin.v1.AdminService/AdoptNode", Listener::Users),
    ("/muster.admin.v1.AdminService/ExportAudit", Listener::Users),
    ("/muster.admin.v1.AdminService/GetCaStatus", Listener::Users),
    ("/muster.admin.v1.AdminService/RotateCa", Listener::Users),
    ("/muster.admin.v1.AdminService/FinishCaRotation", Listener::Users),
    ("/muster.admin.v1.AdminService/GetSeal", Listener::Users),
    ("/muster.admin.v1.AdminService/RotateDataKey", Listener::Users),
    ("/muster.admin.v1.AdminService/RenewUser", Listener::Users),
    ("/muster.admin.v1.AdminService/ListUsers", Listener::Users),
    ("/muster.admin.v1.AdminService/AddUser", Listener::Users),
    ("/muster.admin.v1.AdminService/RevokeUser", Listener::Users),
    ("/muster.admin.v1.AdminService/CreateDashboardLink", Listener::Users),
    ("/muster.internal.raft.v1.PeerService/Invoke", Listener::Peers),
    ("/muster.internal.raft.v1.PeerService/InvokeStream", Listener::Peers),
    ("/muster.internal.raft.v1.PeerService/Tunnel", Listener::Peers),
];

/// The RPCs that non-administrator roles may call. All other RPCs require an administrator.
const ROLES: &[(UserRole, &[&str])] = &[
    (
        UserRole::Viewer,
        &[
            "GetStatus",
            "ListClusters",
            "ListNodes",
            "Watch",
            "ListTokens",
            "ListLocks",
            "ListJobs",
            "ListEvents",
            "WatchEvents",
            "FollowLogs",
            "ExportAudit",
            "GetCaStatus",
            "ListServers",
            "GetSeal",
            "ListUsers",
            // These two affect only the caller.
            "RenewUser",
            "CreateDashboardLink",
            // The certificate's permissions are derived from the caller's role.
            "IssueClusterCertificate",
        ],
    ),
    // Some job kinds require a higher role.
    (
        UserRole::Approver,
        &["SubmitJob", "CancelJob", "ApproveNode", "ApproveNodes", "DenyNode", "RetryNode", "LockNode", "UnlockNode"],
    ),
];

/// Returns the minimum role required to call the RPC at `path`.
pub fn required_role(path: &str) -> UserRole {
    let call = path.rsplit('/').next().unwrap_or_default();
    let row = ROLES.iter().find(|(_, calls)| calls.contains(&call));
    row.map_or(UserRole::Admin, |(role, _)| *role)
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
    fn every_rpc_appears_exactly_once_in_the_access_control_table() {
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
    fn rpc_requires_the_admin_role_unless_it_is_explicitly_granted_to_another_role() {
        for (_, calls) in ROLES {
            for call in *calls {
                let path = format!("/muster.admin.v1.AdminService/{call}");
                assert!(allows(Listener::Users, &path), "{call} is not an RPC");
            }
        }
        let role = |call: &str| required_role(&format!("/muster.admin.v1.AdminService/{call}"));
        assert_eq!((role("ListNodes"), role("ApproveNode")), (UserRole::Viewer, UserRole::Approver));
        for call in [
            "CreateToken",
            "CreateJoinCommand",
            "TakeBackup",
            "RemoveNodes",
            "ForgetNode",
            "AddUser",
            "ReleaseLock",
            "Anything",
        ] {
            assert_eq!(role(call), UserRole::Admin, "{call}");
        }
    }

    #[test]
    fn role_that_can_call_watch_can_also_list_every_kind_of_watched_object() {
        use muster_proto::admin::v1::Kind;
        let role = |call: &str| required_role(&format!("/muster.admin.v1.AdminService/{call}"));
        for kind in (1..).map_while(|number| Kind::try_from(number).ok()) {
            let list = if kind == Kind::Status { "GetStatus".to_owned() } else { format!("List{kind:?}s") };
            assert!(role(&list) <= role("Watch"), "{list}");
        }
    }

    #[test]
    fn rpc_missing_from_the_access_control_table_is_rejected_on_every_listener() {
        for listener in [Listener::Enrolment, Listener::Nodes, Listener::Users, Listener::Peers] {
            assert!(!allows(listener, "/muster.admin.v1.AdminService/Anything"));
            assert!(!allows(listener, "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo"));
        }
        assert!(!allows(Listener::Nodes, "/muster.admin.v1.AdminService/GetStatus"));
        assert!(!allows(Listener::Enrolment, "/muster.join.v1.JoinService/Attach"));
        for listener in [Listener::Enrolment, Listener::Nodes, Listener::Users] {
            assert!(!allows(listener, "/muster.internal.raft.v1.PeerService/Invoke"));
        }
        assert!(!allows(Listener::Peers, "/muster.admin.v1.AdminService/GetStatus"));
    }
}
