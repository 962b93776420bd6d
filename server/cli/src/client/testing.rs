//! An in-process fake admin API server, backed by in-memory lists, for end-to-end tests of
//! commands.

use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard};

use muster_health::{FleetView, testing::noon};
use muster_proto::admin::services::*;
use muster_proto::admin::v1::*;
use tokio_stream::wrappers::TcpListenerStream;
use tokio_stream::{Stream, StreamExt as _};
use tonic::{Request, Response, Status as Refusal};

use super::Session;

mod helpers;
mod watch;
mod world;

pub(crate) use helpers::mk_session;
use helpers::open_ended_stream;
pub(crate) use world::World;

type RpcResult<T> = Result<Response<T>, Refusal>;
type Items<T> = Pin<Box<dyn Stream<Item = Result<T, Refusal>> + Send>>;

/// A handle to the state of a running fake server.
#[derive(Clone)]
pub(crate) struct Fake(Arc<Mutex<World>>);

muster_proto::impl_service!(
    /// Clusters, their rollouts and their etcd.
    impl ClusterService for Fake {
        type PlanUpgradeStream = Items<RolloutPlan>;
        type ConvertClusterStream = Items<ConversionPlan>;
        type PlanCaRotationStream = Items<CaRotationPlan>;
        type RestoreClusterStream = Items<RestorePlan>;
        type TakeEtcdSnapshotStream = Items<EtcdSnapshot>;
        type ExportEtcdSnapshotStream = Items<EtcdSnapshotPart>;
        type GetSnapshotResourceStream = Items<SnapshotResourcePart>;

        async fn create_cluster(&self, request: Request<CreateClusterRequest>) -> RpcResult<Cluster> {
            let mut world = self.begin_call()?;
            let spec = request.into_inner().spec.unwrap();
            world.new_clusters.push(spec.clone());
            Ok(Response::new(Cluster {
                id: "c1".into(),
                spec: Some(spec),
                ca_pins: vec!["sha256:aa".into()],
                ..Cluster::default()
            }))
        }

        async fn import_cluster(&self, request: Request<ImportClusterRequest>) -> RpcResult<Cluster> {
            let mut world = self.begin_call()?;
            let request = request.into_inner();
            world.pki = request.pki;
            world.kubeconfigs.push(request.kubeconfig);
            Ok(Response::new(Cluster { id: "c1".into(), spec: request.spec, ..Cluster::default() }))
        }

        async fn set_cluster_credentials(&self, request: Request<SetClusterCredentialsRequest>) -> RpcResult<Cluster> {
            let mut world = self.begin_call()?;
            let request = request.into_inner();
            world.kubeconfigs.push(request.kubeconfig);
            let spec = ClusterSpec { name: request.cluster, ..ClusterSpec::default() };
            Ok(Response::new(Cluster { id: "c1".into(), spec: Some(spec), ..Cluster::default() }))
        }

        async fn apply_cluster(&self, request: Request<ApplyClusterRequest>) -> RpcResult<ApplyClusterResponse> {
            let mut world = self.begin_call()?;
            let request = request.into_inner();
            if !request.dry_run && world.applied.plan.as_ref().is_some_and(|plan| !plan.blockers.is_empty()) {
                return Err(tonic::Status::failed_precondition("the rollout is blocked"));
            }
            world.changes.push(format!("apply dry_run={}", request.dry_run));
            let mut response = world.applied.clone();
            let missing = request.tokens.iter().filter(|token| world.nodes.iter().all(|node| node.name != token.node));
            let live = missing.map(|token| {
                let of_node = |old: &&Token| {
                    old.node_name == token.node && old.state() == token::State::Live && !request.replace_tokens
                };
                let earlier = world.tokens.iter().find(of_node).map(|old| old.id.clone());
                (token.node.clone(), earlier.unwrap_or_else(|| token.id.clone()))
            });
            response.live_tokens = live.collect();
            response.cluster = Some(Cluster { id: "c1".into(), spec: request.spec.clone(), ..Cluster::default() });
            world.apply_requests.push(request);
            Ok(Response::new(response))
        }

        async fn list_clusters(&self, request: Request<ListClustersRequest>) -> RpcResult<ClusterList> {
            let world = self.begin_call()?;
            let wanted = request.into_inner().cluster;
            let name = |cluster: &Cluster| cluster.spec.as_ref().unwrap().read().name;
            let fits =
                |cluster: &&Cluster| wanted.is_empty() || cluster.id.starts_with(&wanted) || name(cluster) == wanted;
            Ok(Response::new(ClusterList {
                items: world.clusters.iter().filter(fits).cloned().collect(),
                ..Default::default()
            }))
        }

        async fn delete_cluster(&self, request: Request<DeleteClusterRequest>) -> RpcResult<Cluster> {
            let DeleteClusterRequest { request_id, cluster, reason, force, .. } = request.into_inner();
            assert!(!request_id.is_empty());
            let mut world = self.begin_call()?;
            world.changes.push(format!("delete-cluster {cluster} force={force} {reason}").trim_end().to_owned());
            let found = world.clusters.iter().find(|known| known.id == cluster).cloned();
            found.map(Response::new).ok_or_else(|| Refusal::not_found(format!("no cluster {cluster}")))
        }

        async fn renew_certificates(&self, _: Request<RenewCertificatesRequest>) -> RpcResult<OperationList> {
            Err(Refusal::unimplemented("tested against a real server"))
        }

        async fn plan_ca_rotation(&self, _: Request<RotateClusterCaRequest>) -> RpcResult<Items<CaRotationPlan>> {
            Err(Refusal::unimplemented("tested against a real server"))
        }

        async fn rotate_cluster_ca(&self, _: Request<RotateClusterCaRequest>) -> RpcResult<OperationList> {
            Err(Refusal::unimplemented("tested against a real server"))
        }

        async fn restore_cluster(&self, _: Request<RestoreClusterRequest>) -> RpcResult<Items<RestorePlan>> {
            Err(Refusal::unimplemented("tested against a real server"))
        }

        async fn plan_upgrade(&self, _: Request<UpgradeClusterRequest>) -> RpcResult<Items<RolloutPlan>> {
            Err(Refusal::unimplemented("tested against a real server"))
        }

        async fn upgrade_cluster(&self, _: Request<UpgradeClusterRequest>) -> RpcResult<OperationList> {
            Err(Refusal::unimplemented("tested against a real server"))
        }

        async fn convert_cluster(&self, _: Request<ConvertClusterRequest>) -> RpcResult<Items<ConversionPlan>> {
            Err(Refusal::unimplemented("tested against a real server"))
        }

        async fn pause_maintenance(&self, _: Request<MaintenanceRequest>) -> RpcResult<Cluster> {
            Err(Refusal::unimplemented("tested against a real server"))
        }

        async fn resume_maintenance(&self, _: Request<MaintenanceRequest>) -> RpcResult<Cluster> {
            Err(Refusal::unimplemented("tested against a real server"))
        }

        async fn remove_etcd_member(&self, request: Request<RemoveEtcdMemberRequest>) -> RpcResult<Cluster> {
            let RemoveEtcdMemberRequest { request_id, cluster, member, reason, .. } = request.into_inner();
            assert!(!request_id.is_empty());
            let mut world = self.begin_call()?;
            world.changes.push(format!("remove-etcd {cluster} {member} {reason}").trim_end().to_owned());
            let found = world.clusters.iter().find(|known| known.id == cluster).cloned();
            found.map(Response::new).ok_or_else(|| Refusal::not_found(format!("no cluster {cluster}")))
        }

        async fn issue_cluster_certificate(
            &self,
            _: Request<IssueClusterCertificateRequest>,
        ) -> RpcResult<ClusterCertificate> {
            self.begin_call().map(|_| Response::new(ClusterCertificate::default()))
        }

        async fn accept_etcd_data(&self, _: Request<MaintenanceRequest>) -> RpcResult<Cluster> {
            Err(Refusal::unimplemented("tested against a real server"))
        }

        async fn drill_etcd_snapshot(&self, _: Request<DrillEtcdSnapshotRequest>) -> RpcResult<OperationList> {
            Err(Refusal::unimplemented("tested against a real server"))
        }

        async fn pin_etcd_snapshot(&self, _: Request<PinEtcdSnapshotRequest>) -> RpcResult<EtcdSnapshot> {
            Err(Refusal::unimplemented("tested against a real server"))
        }

        async fn take_etcd_snapshot(&self, _: Request<TakeEtcdSnapshotRequest>) -> RpcResult<Items<EtcdSnapshot>> {
            Err(Refusal::unimplemented("covered by scenario tests"))
        }

        async fn open_etcd_snapshot(&self, _: Request<OpenEtcdSnapshotRequest>) -> RpcResult<OperationList> {
            Err(Refusal::unimplemented("covered by scenario tests"))
        }

        async fn get_snapshot_resource(
            &self,
            _: Request<GetSnapshotResourceRequest>,
        ) -> RpcResult<Items<SnapshotResourcePart>> {
            Err(Refusal::unimplemented("covered by scenario tests"))
        }

        async fn export_etcd_snapshot(
            &self,
            _: Request<ExportEtcdSnapshotRequest>,
        ) -> RpcResult<Items<EtcdSnapshotPart>> {
            Ok(Response::new(Box::pin(tokio_stream::once(Ok(EtcdSnapshotPart { data: vec![1], whole: None })))))
        }
    }
);

muster_proto::impl_service!(
    /// Machines and their maintenance.
    impl NodeService for Fake {
        type FollowLogsStream = Items<LogLine>;
        type ReadUnitLogStream = Items<LogLine>;

        async fn list_nodes(&self, request: Request<ListNodesRequest>) -> RpcResult<NodeList> {
            let mut world = self.begin_call()?;
            world.node_requests.push(request.get_ref().clone());
            let (all, ListNodesRequest { page_size, page_token, .. }) =
                (world.nodes(request.get_ref()), request.into_inner());
            let start = page_token.parse::<usize>().unwrap_or(0);
            let end = if page_size == 0 { all.len() } else { all.len().min(start + page_size as usize) };
            let next_page_token = if end < all.len() { end.to_string() } else { String::new() };
            Ok(Response::new(NodeList { items: all[start..end].to_vec(), next_page_token }))
        }

        async fn approve_node(&self, request: Request<ApproveNodeRequest>) -> RpcResult<Node> {
            let mut world = self.begin_call()?;
            let request = request.into_inner();
            let node = world.node(&request.node);
            world.approvals.push(request);
            node
        }

        async fn approve_nodes(&self, request: Request<ApproveNodesRequest>) -> RpcResult<ApproveNodesResponse> {
            let mut world = self.begin_call()?;
            let mut response = ApproveNodesResponse::default();
            for request in request.into_inner().approvals {
                response.approvals.push(match world.node(&request.node) {
                    Ok(node) => {
                        approve_nodes_response::Approval { node: Some(node.into_inner()), refusal: String::new() }
                    }
                    Err(status) => {
                        approve_nodes_response::Approval { node: None, refusal: status.message().to_owned() }
                    }
                });
                world.approvals.push(request);
            }
            Ok(Response::new(response))
        }

        async fn deny_node(&self, request: Request<NodeRequest>) -> RpcResult<Node> {
            self.node("deny", request.into_inner())
        }

        async fn retry_node(&self, request: Request<NodeRequest>) -> RpcResult<Node> {
            self.node("retry", request.into_inner())
        }

        async fn remove_nodes(&self, _: Request<RemoveNodesRequest>) -> RpcResult<RemoveNodesResponse> {
            Err(tonic::Status::unimplemented("tested against a real server"))
        }

        async fn forget_node(&self, request: Request<NodeRequest>) -> RpcResult<Node> {
            self.node("forget", request.into_inner())
        }

        async fn remove_pending_nodes(
            &self,
            _: Request<RemovePendingNodesRequest>,
        ) -> RpcResult<RemovePendingNodesResponse> {
            Err(tonic::Status::unimplemented("tested against a real server"))
        }

        async fn lock_node(&self, request: Request<NodeRequest>) -> RpcResult<Node> {
            self.node("lock", request.into_inner())
        }

        async fn unlock_node(&self, request: Request<NodeRequest>) -> RpcResult<Node> {
            self.node("unlock", request.into_inner())
        }

        async fn maintain_nodes(&self, request: Request<MaintainNodesRequest>) -> RpcResult<OperationList> {
            let request = request.into_inner();
            self.begin_call()?.changes.push(format!("{} {}", request.action().as_str_name(), request.nodes.join(" ")));
            Ok(Response::new(OperationList::default()))
        }

        async fn upgrade_agents(&self, _: Request<UpgradeAgentsRequest>) -> RpcResult<OperationList> {
            Err(tonic::Status::unimplemented("the scenarios test this with real servers"))
        }

        async fn follow_logs(&self, _: Request<FollowLogsRequest>) -> RpcResult<Items<LogLine>> {
            let lines = self.begin_call()?.logs.clone();
            Ok(Response::new(Box::pin(tokio_stream::iter(lines.into_iter().map(Ok)))))
        }

        async fn read_unit_log(&self, _: Request<ReadUnitLogRequest>) -> RpcResult<Items<LogLine>> {
            Err(Refusal::unimplemented("tested against a real server"))
        }

        async fn adopt_node(&self, request: Request<NodeRequest>) -> RpcResult<Node> {
            self.node("adopt", request.into_inner())
        }

        async fn wipe_disk(&self, _: Request<WipeDiskRequest>) -> RpcResult<Node> {
            Err(Refusal::unimplemented("tested against a real server"))
        }
    }
);

muster_proto::impl_service!(
    /// Enrolment, bootstrap and server tokens.
    impl TokenService for Fake {
        async fn generate_token(&self, _: Request<CreateTokenRequest>) -> RpcResult<GeneratedToken> {
            Err(Refusal::unimplemented("tested against a real server"))
        }

        async fn create_token(&self, request: Request<CreateTokenRequest>) -> RpcResult<Token> {
            let mut world = self.begin_call()?;
            let request = request.into_inner();
            let (id, node_name, pool) = (request.id.clone(), request.node_name.clone(), request.pool.clone());
            let token = Token { id, node_name, pool, ..Token::default() };
            world.changes.push(format!("create-token {}", request.node_name));
            world.new_tokens.push(request);
            Ok(Response::new(token))
        }

        async fn list_tokens(&self, _: Request<ListTokensRequest>) -> RpcResult<TokenList> {
            Ok(Response::new(TokenList { items: self.begin_call()?.tokens.clone(), ..Default::default() }))
        }

        async fn revoke_token(&self, request: Request<RevokeTokenRequest>) -> RpcResult<Token> {
            let mut world = self.begin_call()?;
            let id = request.into_inner().id;
            world.changes.push(format!("revoke-token {id}"));
            Ok(Response::new(Token { id, ..Token::default() }))
        }

        async fn renew_token(&self, request: Request<RenewTokenRequest>) -> RpcResult<Token> {
            let mut world = self.begin_call()?;
            let request = request.into_inner();
            world.changes.push(format!("renew-token {} {}", request.id, request.ttl_seconds));
            Ok(Response::new(Token { id: request.id, ..Token::default() }))
        }

        async fn create_join_command(&self, request: Request<CreateJoinCommandRequest>) -> RpcResult<JoinCommand> {
            let mut world = self.begin_call()?;
            let request = request.into_inner();
            let CreateJoinCommandRequest { cluster, role, ttl_seconds, node_name, discovery, .. } = request;
            let approval = if node_name.is_empty() { "person" } else { "muster" };
            world
                .changes
                .push(format!("join-command {cluster} {role} {ttl_seconds} {node_name}").trim_end().to_owned());
            let line = match discovery.as_str() {
                "token" => "kubeadm join …".into(),
                by => format!("SSL_CERT_FILE=x kubeadm join {by} …"),
            };
            let (token_id, approval) = ("abcdef".into(), approval.into());
            let embeds_root_ca = discovery != "token";
            Ok(Response::new(JoinCommand {
                line,
                embeds_root_ca,
                token_id,
                approval,
                ttl_seconds,
                ..JoinCommand::default()
            }))
        }

        async fn create_server_token(&self, request: Request<CreateServerTokenRequest>) -> RpcResult<Token> {
            let mut world = self.begin_call()?;
            let request = request.into_inner();
            let token = Token { id: request.id.clone(), kind: "server".into(), ..Token::default() };
            world.new_server_tokens.push(request);
            Ok(Response::new(token))
        }
    }
);

muster_proto::impl_service!(
    /// BMCs, and the power of machines.
    impl PowerService for Fake {
        async fn bind_bmc(&self, _: Request<BindBmcRequest>) -> RpcResult<Bmc> {
            Err(Refusal::unimplemented("tested against a real server"))
        }

        async fn unbind_bmc(&self, _: Request<BmcRequest>) -> RpcResult<Bmc> {
            Err(Refusal::unimplemented("tested against a real server"))
        }

        async fn list_bmcs(&self, _: Request<ListBmcsRequest>) -> RpcResult<BmcList> {
            Err(Refusal::unimplemented("tested against a real server"))
        }

        async fn get_power_state(&self, _: Request<BmcRequest>) -> RpcResult<Bmc> {
            Err(Refusal::unimplemented("tested against a real server"))
        }

        async fn request_power(&self, _: Request<PowerRequest>) -> RpcResult<OperationList> {
            Err(Refusal::unimplemented("tested against a real server"))
        }
    }
);

muster_proto::impl_service!(
    /// Bundles and OS images.
    impl ArtifactService for Fake {
        async fn upload_artifact_file(
            &self,
            _: Request<UploadArtifactFileRequest>,
        ) -> RpcResult<UploadArtifactFileResponse> {
            Err(Refusal::unimplemented("tested against a real server"))
        }

        async fn add_artifact(&self, _: Request<AddArtifactRequest>) -> RpcResult<Artifact> {
            Err(Refusal::unimplemented("tested against a real server"))
        }

        async fn list_artifacts(&self, _: Request<ListArtifactsRequest>) -> RpcResult<ArtifactList> {
            Err(Refusal::unimplemented("tested against a real server"))
        }

        async fn delete_artifact(&self, _: Request<DeleteArtifactRequest>) -> RpcResult<ArtifactList> {
            Err(Refusal::unimplemented("tested against a real server"))
        }
    }
);

muster_proto::impl_service!(
    /// Jobs and cluster locks.
    impl JobService for Fake {
        async fn list_locks(&self, _: Request<ListLocksRequest>) -> RpcResult<LockList> {
            Ok(Response::new(LockList { items: self.begin_call()?.locks.clone(), ..Default::default() }))
        }

        async fn release_lock(&self, request: Request<ReleaseLockRequest>) -> RpcResult<ReleaseLockResponse> {
            self.begin_call()?.release_lock(&request.into_inner())
        }

        async fn submit_job(&self, _: Request<SubmitJobRequest>) -> RpcResult<Job> {
            Err(Refusal::unimplemented("tested against a real server"))
        }

        async fn list_jobs(&self, _: Request<ListJobsRequest>) -> RpcResult<JobList> {
            Err(Refusal::unimplemented("tested against a real server"))
        }
    }
);

muster_proto::impl_service!(
    /// Long-running work.
    impl OperationService for Fake {
        type WatchOperationStream = Items<Operation>;

        async fn list_operations(&self, _: Request<ListOperationsRequest>) -> RpcResult<OperationList> {
            Ok(Response::new(OperationList { items: self.begin_call()?.operations.clone(), ..Default::default() }))
        }

        async fn get_operation(&self, request: Request<GetOperationRequest>) -> RpcResult<Operation> {
            let id = request.into_inner().operation;
            let found = self.begin_call()?.operations.iter().find(|operation| operation.id == id).cloned();
            found.map(Response::new).ok_or_else(|| Refusal::not_found(format!("no operation {id}")))
        }

        async fn watch_operation(&self, request: Request<GetOperationRequest>) -> RpcResult<Items<Operation>> {
            let mut versions = self.begin_call()?.operations.clone();
            versions.retain(|operation| operation.id == request.get_ref().operation);
            open_ended_stream(versions)
        }

        async fn cancel_operation(&self, _: Request<OperationRequest>) -> RpcResult<Operation> {
            Err(Refusal::unimplemented("tested against a real server"))
        }

        async fn retry_operation(&self, _: Request<OperationRequest>) -> RpcResult<Operation> {
            Err(Refusal::unimplemented("tested against a real server"))
        }
    }
);

muster_proto::impl_service!(
    /// The fleet's own servers.
    impl ServerService for Fake {
        async fn list_servers(&self, request: Request<ListServersRequest>) -> RpcResult<ServerList> {
            let mut world = self.begin_call()?;
            let request = request.into_inner();
            world.server_requests.push(request);
            let mut list = ServerList { stale: request.stale, ..world.servers.clone() };
            list.items.retain(|server| request.server == 0 || server.id == request.server);
            if list.items.is_empty() {
                Err(Refusal::not_found("there is no such server"))
            } else {
                Ok(Response::new(list))
            }
        }

        async fn approve_server(&self, request: Request<ApproveServerRequest>) -> RpcResult<Server> {
            let request = request.into_inner();
            self.server(request.server, format!("approve-server {} {}", request.server, request.key_fingerprint))
        }

        async fn promote_server(&self, request: Request<ServerRequest>) -> RpcResult<Server> {
            let id = request.into_inner().server;
            self.server(id, format!("promote-server {id}"))
        }

        async fn remove_server(&self, request: Request<RemoveServerRequest>) -> RpcResult<Server> {
            let request = request.into_inner();
            let change = format!("remove-server {} force={} {}", request.server, request.force, request.reason);
            self.server(request.server, change)
        }

        async fn transfer_leader(&self, request: Request<TransferLeaderRequest>) -> RpcResult<TransferLeaderResponse> {
            let mut world = self.begin_call()?;
            let TransferLeaderRequest { server, from, .. } = request.into_inner();
            world.changes.push(format!("transfer-leader {from} {server}"));
            Ok(Response::new(TransferLeaderResponse { leader_id: server.max(2), raft_term: 4 }))
        }

        async fn finish_server_upgrade(&self, _: Request<FinishServerUpgradeRequest>) -> RpcResult<ServerList> {
            Ok(Response::new(ServerList { state_version: 6, ..self.begin_call()?.servers.clone() }))
        }

        async fn take_raft_snapshot(&self, _: Request<TakeRaftSnapshotRequest>) -> RpcResult<TakeRaftSnapshotResponse> {
            self.begin_call()?.changes.push("snapshot".into());
            Ok(Response::new(TakeRaftSnapshotResponse { server_id: 1, snapshot_index: 77 }))
        }
    }
);

muster_proto::impl_service!(
    /// Users and their certificates.
    impl UserService for Fake {
        async fn renew_user(&self, _: Request<RenewUserRequest>) -> RpcResult<UserCertificate> {
            self.begin_call()?.changes.push("renew-user".to_owned());
            Ok(Response::new(UserCertificate::default()))
        }

        async fn sign_out(&self, _: Request<SignOutRequest>) -> RpcResult<User> {
            Err(Refusal::unimplemented("the scenarios test this with a real server"))
        }

        async fn list_issuers(&self, _: Request<ListIssuersRequest>) -> RpcResult<IssuerList> {
            Err(Refusal::unimplemented("the scenarios test this with a real server"))
        }

        async fn apply_issuer(&self, _: Request<ApplyIssuerRequest>) -> RpcResult<Issuer> {
            Err(Refusal::unimplemented("the scenarios test this with a real server"))
        }

        async fn delete_issuer(&self, _: Request<DeleteIssuerRequest>) -> RpcResult<Issuer> {
            Err(Refusal::unimplemented("the scenarios test this with a real server"))
        }

        async fn create_dashboard_link(&self, _: Request<CreateDashboardLinkRequest>) -> RpcResult<DashboardLink> {
            self.begin_call()
                .map(|_| Response::new(DashboardLink { url: "https://m/sign-in?code=1".into(), expires: None }))
        }

        async fn list_users(&self, _: Request<ListUsersRequest>) -> RpcResult<UserList> {
            drop(self.begin_call()?);
            let ann = User { name: "ann".into(), role: UserRole::Approver.into(), ..User::default() };
            Ok(Response::new(UserList { items: vec![ann], ..Default::default() }))
        }

        async fn add_user(&self, request: Request<AddUserRequest>) -> RpcResult<UserCertificate> {
            let AddUserRequest { name, role, .. } = request.into_inner();
            self.begin_call()?.changes.push(format!("add-user {name} {role}"));
            Ok(Response::new(UserCertificate::default()))
        }

        async fn revoke_user(&self, request: Request<RevokeUserRequest>) -> RpcResult<User> {
            let RevokeUserRequest { name, .. } = request.into_inner();
            self.begin_call()?.changes.push(format!("revoke-user {name}"));
            Ok(Response::new(User { name, ..User::default() }))
        }
    }
);

muster_proto::impl_service!(
    /// Status, watches, backups, the audit log and keys.
    impl FleetService for Fake {
        type WatchStream = Items<WatchResponse>;
        type WatchEventsStream = Items<Event>;
        type RunScheduledBackupStream = Items<muster_proto::admin::v1::ScheduledBackups>;
        type TakeBackupStream = Items<BackupPart>;
        type ExportAuditStream = Items<AuditLine>;

        async fn get_status(&self, request: Request<GetStatusRequest>) -> RpcResult<Status> {
            let world = self.begin_call()?;
            let (nodes, clusters) = (world.nodes.iter().collect(), world.clusters.iter().collect());
            let known = FleetView { nodes, clusters, status: Some(&world.status), now: noon(), ..FleetView::default() };
            let verdict = request.get_ref().verdict.then(|| muster_health::evaluate(&known));
            let status = Status { verdict, ..world.status.clone() };
            if request.get_ref().confirmed && status.stale {
                return Err(Refusal::unavailable("timed out waiting for a quorum to confirm the leader"));
            }
            Ok(Response::new(status))
        }

        async fn watch(&self, request: Request<WatchRequest>) -> RpcResult<Items<WatchResponse>> {
            self.begin_call()?.watch_requests.push(request.get_ref().clone());
            Ok(Response::new(watch::start(self.clone(), request.into_inner())))
        }

        async fn list_events(&self, request: Request<ListEventsRequest>) -> RpcResult<EventList> {
            let mut world = self.begin_call()?;
            world.event_requests.push(request.into_inner());
            Ok(Response::new(EventList { items: world.events.clone(), ..Default::default() }))
        }

        async fn watch_events(&self, request: Request<ListEventsRequest>) -> RpcResult<Items<Event>> {
            let mut world = self.begin_call()?;
            world.event_requests.push(request.into_inner());
            open_ended_stream(world.events.clone())
        }

        async fn export_audit(&self, _: Request<ExportAuditRequest>) -> RpcResult<Items<AuditLine>> {
            let lines = self.begin_call()?.audit.clone();
            Ok(Response::new(Box::pin(tokio_stream::iter(lines.into_iter().map(|line| Ok(AuditLine { line }))))))
        }

        async fn get_ca_status(&self, _: Request<GetCaStatusRequest>) -> RpcResult<CaStatus> {
            Ok(Response::new(self.begin_call()?.cas.clone()))
        }

        async fn rotate_ca(&self, _: Request<RotateCaRequest>) -> RpcResult<CaStatus> {
            Ok(Response::new(self.begin_call()?.cas.clone()))
        }

        async fn finish_ca_rotation(&self, request: Request<FinishCaRotationRequest>) -> RpcResult<CaStatus> {
            let mut world = self.begin_call()?;
            world.changes.push(format!("finish-rotation force={}", request.get_ref().force));
            Ok(Response::new(world.cas.clone()))
        }

        async fn get_seal(&self, _: Request<GetSealRequest>) -> RpcResult<Seal> {
            let keys = [(1, 3), (2, 7)].map(|(number, secrets)| DataKey { number, secrets, servers: vec![1, 2] });
            drop(self.begin_call()?);
            Ok(Response::new(Seal { data_key: 2, data_keys: keys.to_vec() }))
        }

        async fn rotate_data_key(&self, request: Request<RotateDataKeyRequest>) -> RpcResult<Seal> {
            assert!(!request.into_inner().request_id.is_empty());
            self.begin_call()?.changes.push("rotate-data-key".to_owned());
            FleetService::get_seal(self, Request::new(GetSealRequest {})).await
        }

        async fn run_scheduled_backup(
            &self,
            _: Request<muster_proto::admin::v1::RunScheduledBackupRequest>,
        ) -> RpcResult<Items<muster_proto::admin::v1::ScheduledBackups>> {
            Err(tonic::Status::unimplemented("the scenarios test scheduled backups with real servers"))
        }

        async fn take_backup(&self, request: Request<TakeBackupRequest>) -> RpcResult<Items<BackupPart>> {
            let mut world = self.begin_call()?;
            let request = request.into_inner();
            assert!(!request.request_id.is_empty());
            world.changes.push("take-backup".to_owned());
            let parts = world.backup.map(|make| make(&request.recipient)).unwrap_or_default();
            Ok(Response::new(Box::pin(tokio_stream::iter(parts.into_iter().map(Ok)))))
        }
    }
);
