//! Authorizes RPCs based on the listener that received the call and on the caller's role.
//!
//! Access is denied by default, so every RPC must be listed in this module. A test checks that none
//! is missing.

use muster_state::record::UserRole::{self, Admin, Approver, Viewer};

use self::Reach::{Fleet, Own, Trust};
use super::limiter::Cost::{self, Apply, AuditedStream, Certificate, Change, Inspection, Read, Stream};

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

/// The RPCs for users: a service, the minimum role, the reach, the cost, and the RPCs that have these.
const USER_RPCS: &[(&str, UserRole, Reach, Cost, &str)] = &[
    (CLUSTERS, Viewer, Own, Read, "ListClusters"),
    // ApplyCluster needs an administrator unless it is a dry run.
    (CLUSTERS, Viewer, Own, Apply, "ApplyCluster"),
    // The permissions of a cluster certificate are derived from the caller's role.
    (CLUSTERS, Viewer, Own, Certificate, "IssueClusterCertificate"),
    (CLUSTERS, Admin, Own, Change, "SetClusterCredentials DeleteCluster RemoveEtcdMember RenewCertificates"),
    (CLUSTERS, Admin, Own, Change, "PinEtcdSnapshot DrillEtcdSnapshot AcceptEtcdData"),
    (CLUSTERS, Admin, Own, Change, "UpgradeCluster PauseMaintenance ResumeMaintenance RotateClusterCa"),
    (CLUSTERS, Admin, Own, Inspection, "TakeEtcdSnapshot ExportEtcdSnapshot RestoreCluster"),
    (CLUSTERS, Admin, Own, Inspection, "PlanUpgrade PlanCaRotation"),
    (CLUSTERS, Admin, Own, Inspection, "ConvertCluster"),
    (CLUSTERS, Admin, Own, Change, "OpenEtcdSnapshot"),
    // Only the user whose OpenEtcdSnapshot was audited may read the copy.
    (CLUSTERS, Admin, Own, Stream, "GetSnapshotResource"),
    (CLUSTERS, Admin, Fleet, Apply, "CreateCluster ImportCluster"),
    (NODES, Viewer, Own, Read, "ListNodes"),
    (NODES, Viewer, Own, Stream, "FollowLogs"),
    (NODES, Approver, Own, Change, "ApproveNode ApproveNodes DenyNode RetryNode LockNode UnlockNode"),
    (NODES, Admin, Own, Change, "RemoveNodes ForgetNode RemovePendingNodes AdoptNode MaintainNodes WipeDisk"),
    (NODES, Admin, Own, AuditedStream, "ReadUnitLog"),
    (NODES, Admin, Fleet, Change, "UpgradeAgents"),
    (POWER, Viewer, Own, Read, "ListBmcs"),
    // GetPowerState logs in to a BMC.
    (POWER, Admin, Own, Change, "GetPowerState RequestPower"),
    // A BMC controls a machine, which may be another cluster's.
    (POWER, Admin, Fleet, Change, "BindBmc UnbindBmc"),
    (TOKENS, Viewer, Own, Read, "ListTokens"),
    (TOKENS, Admin, Own, Change, "GenerateToken CreateToken RevokeToken RenewToken CreateJoinCommand"),
    (TOKENS, Admin, Trust, Change, "CreateServerToken"),
    (JOBS, Viewer, Own, Read, "ListJobs ListLocks"),
    // Some job kinds require a higher role.
    (JOBS, Approver, Own, Change, "SubmitJob"),
    (JOBS, Admin, Own, Change, "ReleaseLock"),
    (OPERATIONS, Viewer, Own, Read, "ListOperations GetOperation"),
    (OPERATIONS, Viewer, Own, Stream, "WatchOperation"),
    // Work on a running control plane requires an administrator.
    (OPERATIONS, Approver, Own, Change, "RetryOperation"),
    (OPERATIONS, Admin, Own, Change, "CancelOperation"),
    (SERVERS, Viewer, Fleet, Read, "ListServers"),
    (SERVERS, Admin, Trust, Change, "ApproveServer PromoteServer"),
    (SERVERS, Admin, Fleet, Change, "RemoveServer TransferLeader"),
    (SERVERS, Admin, Fleet, Change, "FinishServerUpgrade TakeRaftSnapshot"),
    (USERS, Viewer, Own, Read, "CreateDashboardLink"),
    (USERS, Viewer, Own, Certificate, "RenewUser"),
    (USERS, Viewer, Own, Change, "SignOut"),
    (USERS, Viewer, Fleet, Read, "ListUsers ListIssuers"),
    (USERS, Admin, Fleet, Change, "AddUser RevokeUser"),
    (USERS, Admin, Trust, Change, "ApplyIssuer DeleteIssuer"),
    (FLEET, Viewer, Own, Read, "GetStatus ListEvents"),
    (FLEET, Viewer, Own, Stream, "Watch WatchEvents"),
    (FLEET, Viewer, Fleet, Read, "GetCaStatus GetSeal"),
    (FLEET, Viewer, Fleet, Stream, "ExportAudit"),
    (FLEET, Admin, Trust, Inspection, "TakeBackup"),
    (FLEET, Admin, Fleet, Inspection, "RunScheduledBackup"),
    (FLEET, Admin, Fleet, Change, "RotateCa FinishCaRotation RotateDataKey"),
    // All clusters share the artifacts, and machines run their files as root.
    (ARTIFACTS, Viewer, Own, Read, "ListArtifacts"),
    (ARTIFACTS, Admin, Fleet, Change, "UploadArtifactFile AddArtifact DeleteArtifact"),
    ("grpc.health.v1.Health", Viewer, Own, Read, "Check"),
    ("grpc.health.v1.Health", Viewer, Own, Stream, "Watch"),
    ("grpc.reflection.v1.ServerReflection", Viewer, Own, Stream, "ServerReflectionInfo"),
    ("grpc.reflection.v1alpha.ServerReflection", Viewer, Own, Stream, "ServerReflectionInfo"),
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
    /// What a user's call counts as. `None` for the RPCs of machines, whose listeners limit them.
    pub cost: Option<Cost>,
}

/// Returns each rule with the full name of its service.
fn rules() -> impl Iterator<Item = (&'static str, Rule)> {
    let machines = MACHINE_RPCS.iter().flat_map(|&(service, listener, rpcs)| {
        rpcs.split(' ').map(move |name| (service, Rule { name, listener, role: Admin, reach: Fleet, cost: None }))
    });
    let users = USER_RPCS.iter().flat_map(|&(service, role, reach, cost, rpcs)| {
        let (listener, cost) = (Listener::Users, Some(cost));
        rpcs.split(' ').map(move |name| (service, Rule { name, listener, role, reach, cost }))
    });
    machines.chain(users)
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

    #[test]
    fn cost_of_every_admin_rpc_fits_its_request_and_response() {
        let files = FileDescriptorSet::decode(muster_proto::FILE_DESCRIPTOR_SET).expect("our own descriptors");
        let admin = || files.file.iter().filter(|file| file.package() == "muster.admin.v1");
        let has_request_id = |name: &str| {
            let mut messages = admin().flat_map(|file| &file.message_type);
            let request = messages.find(|it| name.rsplit('.').next() == Some(it.name())).expect(name);
            request.field.iter().any(|field| field.name() == "request_id")
        };
        for service in admin().flat_map(|file| &file.service) {
            for method in &service.method {
                let name = method.name();
                let cost = rule(&format!("/muster.admin.v1.{}/{name}", service.name())).and_then(|it| it.cost);
                let cost = cost.expect(name);
                assert!(!method.client_streaming(), "{name}: the limiter reads one request message");
                assert_eq!(method.server_streaming(), matches!(cost, Stream | AuditedStream | Inspection), "{name}");
                let only_reads = !has_request_id(method.input_type())
                    && (["List", "Get", "Watch"].iter().any(|verb| name.starts_with(verb))
                        || ["FollowLogs", "ExportAudit", "CreateDashboardLink"].contains(&name));
                assert!(only_reads || !matches!(cost, Read | Stream), "{name} may write, so it needs a budget");
            }
        }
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
