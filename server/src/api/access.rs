//! Authorizes RPCs based on the listener that received the call and on the caller's role.
//!
//! Access is denied by default, so every RPC must be listed in this module. A test checks that none
//! is missing.

use muster_state::record::UserRole::{self, Admin, Approver, Viewer};

use self::Reach::{Fleet, Own, Trust};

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

/// What an RPC of the admin API can act on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reach {
    /// The fleet. Users who are limited to some clusters may not call the RPC.
    Fleet,
    /// Whom the fleet trusts: its servers, its issuers and its keys. Each could extend the caller's access, so that must
    /// cover the fleet and must not expire.
    Trust,
    /// The caller's clusters, or the caller's own account. The handler enforces the limit; see
    /// `admin::confine`.
    Own,
}

/// The services outside the admin API: each with the only listener that serves it, and its RPCs.
const MACHINE_RPCS: &[(&str, Listener, &str)] = &[
    ("muster.enrolment.v1.EnrolmentService", Listener::Enrolment, "Enrol JoinServer"),
    ("muster.enrolment.v1.SignInService", Listener::Enrolment, "StartSignIn SignIn"),
    (
        "muster.join.v1.JoinService",
        Listener::Nodes,
        "Attach Renew PutSnapshot GetSnapshot GetArtifactFile IssueKubeletCertificate Tunnel",
    ),
    ("muster.internal.raft.v1.PeerService", Listener::Peers, "Invoke InvokeStream Tunnel"),
];

/// The RPCs for users: a service, the minimum role, the reach, and the RPCs that have these.
const USER_RPCS: &[(&str, UserRole, Reach, &str)] = &[
    // ApplyCluster needs an administrator unless it is a dry run. The permissions of a cluster
    // certificate are derived from the caller's role.
    (CLUSTERS, Viewer, Own, "ListClusters ApplyCluster IssueClusterCertificate"),
    (CLUSTERS, Admin, Own, "SetClusterCredentials DeleteCluster RemoveEtcdMember RenewCertificates"),
    (CLUSTERS, Admin, Own, "TakeEtcdSnapshot ExportEtcdSnapshot PinEtcdSnapshot RestoreCluster AcceptEtcdData"),
    (CLUSTERS, Admin, Own, "PlanUpgrade UpgradeCluster PauseMaintenance ResumeMaintenance"),
    (CLUSTERS, Admin, Own, "PlanCaRotation RotateClusterCa"),
    (CLUSTERS, Admin, Fleet, "CreateCluster ImportCluster"),
    (NODES, Viewer, Own, "ListNodes FollowLogs"),
    (NODES, Approver, Own, "ApproveNode ApproveNodes DenyNode RetryNode LockNode UnlockNode"),
    (NODES, Admin, Own, "RemoveNodes ForgetNode RemovePendingNodes AdoptNode MaintainNodes WipeDisk ReadUnitLog"),
    (NODES, Admin, Fleet, "UpgradeAgents"),
    (POWER, Viewer, Own, "ListBmcs"),
    (POWER, Admin, Own, "GetPowerState RequestPower"),
    // A BMC controls a machine, which may be another cluster's.
    (POWER, Admin, Fleet, "BindBmc UnbindBmc"),
    (TOKENS, Viewer, Own, "ListTokens"),
    (TOKENS, Admin, Own, "GenerateToken CreateToken RevokeToken RenewToken CreateJoinCommand"),
    (TOKENS, Admin, Trust, "CreateServerToken"),
    (JOBS, Viewer, Own, "ListJobs ListLocks"),
    // Some job kinds require a higher role.
    (JOBS, Approver, Own, "SubmitJob CancelJob"),
    (JOBS, Admin, Own, "ReleaseLock"),
    (OPERATIONS, Viewer, Own, "ListOperations GetOperation WatchOperation"),
    // Work on a running control plane requires an administrator.
    (OPERATIONS, Approver, Own, "RetryOperation"),
    (OPERATIONS, Admin, Own, "CancelOperation"),
    (SERVERS, Viewer, Fleet, "ListServers"),
    (SERVERS, Admin, Trust, "ApproveServer PromoteServer"),
    (SERVERS, Admin, Fleet, "RemoveServer TransferLeader"),
    (SERVERS, Admin, Fleet, "FinishServerUpgrade TakeRaftSnapshot"),
    (USERS, Viewer, Own, "RenewUser CreateDashboardLink SignOut"),
    (USERS, Viewer, Fleet, "ListUsers ListIssuers"),
    (USERS, Admin, Fleet, "AddUser RevokeUser"),
    (USERS, Admin, Trust, "ApplyIssuer DeleteIssuer"),
    (FLEET, Viewer, Own, "GetStatus Watch ListEvents WatchEvents"),
    (FLEET, Viewer, Fleet, "ExportAudit GetCaStatus GetSeal"),
    (FLEET, Admin, Trust, "TakeBackup"),
    (FLEET, Admin, Fleet, "RunScheduledBackup RotateCa FinishCaRotation RotateDataKey"),
    // All clusters share the artifacts, and machines run their files as root.
    (ARTIFACTS, Viewer, Own, "ListArtifacts"),
    (ARTIFACTS, Admin, Fleet, "UploadArtifactFile AddArtifact DeleteArtifact"),
    ("grpc.health.v1.Health", Viewer, Own, "Check Watch"),
    ("grpc.reflection.v1.ServerReflection", Viewer, Own, "ServerReflectionInfo"),
    ("grpc.reflection.v1alpha.ServerReflection", Viewer, Own, "ServerReflectionInfo"),
];
const CLUSTERS: &str = "muster.admin.v1.ClusterService";
const NODES: &str = "muster.admin.v1.NodeService";
const POWER: &str = "muster.admin.v1.PowerService";
const TOKENS: &str = "muster.admin.v1.TokenService";
const JOBS: &str = "muster.admin.v1.JobService";
const OPERATIONS: &str = "muster.admin.v1.OperationService";
const SERVERS: &str = "muster.admin.v1.ServerService";
const USERS: &str = "muster.admin.v1.UserService";
const FLEET: &str = "muster.admin.v1.FleetService";
const ARTIFACTS: &str = "muster.admin.v1.ArtifactService";

/// The services of the admin API.
pub const ADMIN_SERVICES: [&str; 10] =
    [CLUSTERS, NODES, POWER, TOKENS, JOBS, OPERATIONS, SERVERS, USERS, FLEET, ARTIFACTS];

/// The access rule of one RPC.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rule {
    /// The name of the RPC, without its service. It comes from a static table, never from a client.
    pub name: &'static str,
    /// The only listener that serves the RPC.
    pub listener: Listener,
    /// The minimum role of a calling user.
    pub role: UserRole,
    /// What a calling user can act on.
    pub reach: Reach,
}

/// Returns each rule with the full name of its service.
fn rules() -> impl Iterator<Item = (&'static str, Rule)> {
    let machines = MACHINE_RPCS.iter().map(|&(service, listener, rpcs)| (service, listener, Admin, Fleet, rpcs));
    let users = USER_RPCS.iter().map(|&(service, role, reach, rpcs)| (service, Listener::Users, role, reach, rpcs));
    machines.chain(users).flat_map(|(service, listener, role, reach, rpcs)| {
        rpcs.split(' ').map(move |name| (service, Rule { name, listener, role, reach }))
    })
}

/// Returns the rule of the RPC at `path`, which is `/SERVICE/RPC`, or `None` if there is no such RPC.
pub fn rule(path: &str) -> Option<Rule> {
    let wanted = path.strip_prefix('/')?.split_once('/')?;
    rules().find(|(service, rule)| (*service, rule.name) == wanted).map(|(_, rule)| rule)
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
        let own = rules().filter(|(service, _)| service.starts_with("muster."));
        let rows: Vec<String> = own.map(|(service, rule)| format!("/{service}/{}", rule.name)).collect();
        assert_eq!(rows.len(), rpcs.len(), "duplicate or missing row");
        assert_eq!(rpcs, rows.into_iter().collect());
    }

    fn role(call: &str) -> UserRole {
        ADMIN_SERVICES.iter().find_map(|service| rule(&format!("/{service}/{call}"))).expect(call).role
    }

    #[test]
    fn rpcs_that_release_secrets_or_remove_nodes_require_the_admin_role() {
        assert_eq!((role("ListNodes"), role("ApproveNode")), (Viewer, Approver));
        let calls = "CreateToken GenerateToken CreateJoinCommand TakeBackup RemoveNodes ForgetNode AddUser ReleaseLock";
        calls.split(' ').chain(["WipeDisk", "ReadUnitLog"]).for_each(|call| assert_eq!(role(call), Admin, "{call}"));
    }

    #[test]
    fn role_that_can_call_watch_can_also_list_every_kind_of_watched_object() {
        use muster_proto::admin::v1::Kind;
        for kind in (1..).map_while(|number| Kind::try_from(number).ok()) {
            let list = if matches!(kind, Kind::Status | Kind::Verdict) {
                "GetStatus".to_owned()
            } else {
                format!("List{kind:?}s")
            };
            assert!(role(&list) <= role("Watch"), "{list}");
        }
    }

    #[test]
    fn rule_applies_only_to_its_own_service() {
        let listener = |path| rule(path).map(|rule| rule.listener);
        assert_eq!(listener("/muster.join.v1.JoinService/Tunnel"), Some(Listener::Nodes));
        assert_eq!(listener("/muster.internal.raft.v1.PeerService/Tunnel"), Some(Listener::Peers));
        assert_eq!(listener("/muster.admin.v1.FleetService/Anything"), None);
        assert_eq!(listener("/muster.admin.v1.NodeService/GetStatus"), None);
    }
}
