//! The admin API for users. Each submodule handles one group of RPCs.

pub(crate) mod call;
pub(crate) mod confine;
mod events;
pub(crate) mod page;
pub(crate) mod resolve;
pub(crate) mod stream;
mod watch;
mod watch_events;

use muster_proto::admin::services::*;
use muster_proto::admin::v1::{Server as ServerView, Status as Overview, *};
use tonic::{Request, Response, Status};

use crate::context::{Server, cpu_bound};
use crate::nodes::api::NodeOperation;
use crate::{
    artifacts, audit, certificate_renewal,
    clusters::{self, api::import},
    enrolment::api::tokens,
    etcd_backup,
    fleet::{
        self,
        api::{ca, seal},
    },
    jobs, maintenance,
    nodes::{
        self,
        api::{approval, logs},
    },
    oidc::api::issuers,
    operations, power, servers,
    users::{self, api::cluster_access},
};
use confine::confine;
use muster_state::command::MaintenanceAction;
use stream::ResponseStream;

pub(crate) type RpcResult<T> = Result<Response<T>, Status>;

/// The implementation of the gRPC services in `muster.admin.v1`.
pub struct Admin {
    /// The shared server state.
    pub server: Server,
}

muster_proto::impl_service!(
    /// Clusters, their rollouts and their etcd.
    impl ClusterService for Admin {
        type PlanUpgradeStream = ResponseStream<RolloutPlan>;
        type ConvertClusterStream = ResponseStream<ConversionPlan>;
        type PlanCaRotationStream = ResponseStream<CaRotationPlan>;
        type RestoreClusterStream = ResponseStream<RestorePlan>;
        type TakeEtcdSnapshotStream = ResponseStream<EtcdSnapshot>;
        type ExportEtcdSnapshotStream = ResponseStream<EtcdSnapshotPart>;
        type GetSnapshotResourceStream = ResponseStream<SnapshotResourcePart>;

        async fn create_cluster(&self, request: Request<CreateClusterRequest>) -> RpcResult<Cluster> {
            cpu_bound(Box::pin(clusters::api::create(&self.server, request))).await
        }

        async fn import_cluster(&self, request: Request<ImportClusterRequest>) -> RpcResult<Cluster> {
            import::cluster(&self.server, request).await
        }

        async fn set_cluster_credentials(&self, request: Request<SetClusterCredentialsRequest>) -> RpcResult<Cluster> {
            import::credentials(&self.server, confine(&self.server, request)?).await
        }

        async fn apply_cluster(&self, request: Request<ApplyClusterRequest>) -> RpcResult<ApplyClusterResponse> {
            cpu_bound(Box::pin(clusters::api::apply(&self.server, confine(&self.server, request)?))).await
        }

        async fn list_clusters(&self, request: Request<ListClustersRequest>) -> RpcResult<ClusterList> {
            clusters::api::list(&self.server, request)
        }

        async fn delete_cluster(&self, request: Request<DeleteClusterRequest>) -> RpcResult<Cluster> {
            clusters::api::delete(&self.server, confine(&self.server, request)?).await
        }

        async fn remove_etcd_member(&self, request: Request<RemoveEtcdMemberRequest>) -> RpcResult<Cluster> {
            clusters::api::remove_etcd_member(&self.server, confine(&self.server, request)?).await
        }

        async fn issue_cluster_certificate(
            &self,
            request: Request<IssueClusterCertificateRequest>,
        ) -> RpcResult<ClusterCertificate> {
            cluster_access::issue(&self.server, confine(&self.server, request)?).await
        }

        async fn renew_certificates(&self, request: Request<RenewCertificatesRequest>) -> RpcResult<OperationList> {
            certificate_renewal::api::renew(&self.server, confine(&self.server, request)?).await
        }

        async fn plan_ca_rotation(
            &self,
            request: Request<RotateClusterCaRequest>,
        ) -> RpcResult<ResponseStream<CaRotationPlan>> {
            crate::ca_rotation::api::plan(&self.server, confine(&self.server, request)?)
        }

        async fn rotate_cluster_ca(&self, request: Request<RotateClusterCaRequest>) -> RpcResult<OperationList> {
            Box::pin(crate::ca_rotation::api::rotate(&self.server, confine(&self.server, request)?)).await
        }

        async fn restore_cluster(
            &self,
            request: Request<RestoreClusterRequest>,
        ) -> RpcResult<ResponseStream<RestorePlan>> {
            crate::restore::api::restore(&self.server, confine(&self.server, request)?)
        }

        async fn plan_upgrade(
            &self,
            request: Request<UpgradeClusterRequest>,
        ) -> RpcResult<ResponseStream<RolloutPlan>> {
            maintenance::api::plan(&self.server, confine(&self.server, request)?)
        }

        async fn upgrade_cluster(&self, request: Request<UpgradeClusterRequest>) -> RpcResult<OperationList> {
            maintenance::api::upgrade(&self.server, confine(&self.server, request)?).await
        }

        async fn convert_cluster(
            &self,
            request: Request<ConvertClusterRequest>,
        ) -> RpcResult<ResponseStream<ConversionPlan>> {
            clusters::api::convert::convert(&self.server, confine(&self.server, request)?)
        }

        async fn pause_maintenance(&self, request: Request<MaintenanceRequest>) -> RpcResult<Cluster> {
            maintenance::api::control(&self.server, confine(&self.server, request)?, MaintenanceAction::Pause).await
        }

        async fn resume_maintenance(&self, request: Request<MaintenanceRequest>) -> RpcResult<Cluster> {
            maintenance::api::control(&self.server, confine(&self.server, request)?, MaintenanceAction::Resume).await
        }

        async fn accept_etcd_data(&self, request: Request<MaintenanceRequest>) -> RpcResult<Cluster> {
            etcd_backup::api::accept_data(&self.server, confine(&self.server, request)?).await
        }

        async fn drill_etcd_snapshot(&self, request: Request<DrillEtcdSnapshotRequest>) -> RpcResult<OperationList> {
            etcd_backup::api::drill(&self.server, confine(&self.server, request)?).await
        }

        async fn pin_etcd_snapshot(&self, request: Request<PinEtcdSnapshotRequest>) -> RpcResult<EtcdSnapshot> {
            etcd_backup::api::pin(&self.server, confine(&self.server, request)?).await
        }

        async fn take_etcd_snapshot(
            &self,
            request: Request<TakeEtcdSnapshotRequest>,
        ) -> RpcResult<ResponseStream<EtcdSnapshot>> {
            etcd_backup::api::take(&self.server, confine(&self.server, request)?)
        }

        async fn open_etcd_snapshot(&self, request: Request<OpenEtcdSnapshotRequest>) -> RpcResult<OperationList> {
            etcd_backup::api::open::start(&self.server, confine(&self.server, request)?).await
        }

        async fn get_snapshot_resource(
            &self,
            request: Request<GetSnapshotResourceRequest>,
        ) -> RpcResult<ResponseStream<SnapshotResourcePart>> {
            etcd_backup::api::open::get(&self.server, request).await
        }

        async fn export_etcd_snapshot(
            &self,
            request: Request<ExportEtcdSnapshotRequest>,
        ) -> RpcResult<ResponseStream<EtcdSnapshotPart>> {
            etcd_backup::api::export(&self.server, confine(&self.server, request)?)
        }
    }
);

muster_proto::impl_service!(
    /// Machines and their maintenance.
    impl NodeService for Admin {
        type FollowLogsStream = ResponseStream<LogLine>;
        type ReadUnitLogStream = ResponseStream<LogLine>;

        async fn list_nodes(&self, request: Request<ListNodesRequest>) -> RpcResult<NodeList> {
            nodes::api::list(&self.server, confine(&self.server, request)?)
        }

        async fn approve_node(&self, request: Request<ApproveNodeRequest>) -> RpcResult<Node> {
            approval::approve(&self.server, request).await
        }

        async fn approve_nodes(&self, request: Request<ApproveNodesRequest>) -> RpcResult<ApproveNodesResponse> {
            approval::approve_all(&self.server, request).await
        }

        async fn deny_node(&self, request: Request<NodeRequest>) -> RpcResult<Node> {
            nodes::api::decide(&self.server, confine(&self.server, request)?, NodeOperation::Deny).await
        }

        async fn retry_node(&self, request: Request<NodeRequest>) -> RpcResult<Node> {
            nodes::api::decide(&self.server, confine(&self.server, request)?, NodeOperation::Retry).await
        }

        async fn remove_nodes(&self, request: Request<RemoveNodesRequest>) -> RpcResult<RemoveNodesResponse> {
            Box::pin(nodes::api::removal::remove(&self.server, confine(&self.server, request)?)).await
        }

        async fn forget_node(&self, request: Request<NodeRequest>) -> RpcResult<Node> {
            nodes::api::decide(&self.server, confine(&self.server, request)?, NodeOperation::Forget).await
        }

        async fn remove_pending_nodes(
            &self,
            request: Request<RemovePendingNodesRequest>,
        ) -> RpcResult<RemovePendingNodesResponse> {
            nodes::api::remove_pending_nodes(&self.server, confine(&self.server, request)?).await
        }

        async fn lock_node(&self, request: Request<NodeRequest>) -> RpcResult<Node> {
            nodes::api::decide(&self.server, confine(&self.server, request)?, NodeOperation::Lock).await
        }

        async fn unlock_node(&self, request: Request<NodeRequest>) -> RpcResult<Node> {
            nodes::api::decide(&self.server, confine(&self.server, request)?, NodeOperation::Unlock).await
        }

        async fn maintain_nodes(&self, request: Request<MaintainNodesRequest>) -> RpcResult<OperationList> {
            maintenance::api::nodes(&self.server, confine(&self.server, request)?).await
        }

        async fn upgrade_agents(&self, request: Request<UpgradeAgentsRequest>) -> RpcResult<OperationList> {
            maintenance::api::upgrade_agents(&self.server, request).await
        }

        async fn follow_logs(&self, request: Request<FollowLogsRequest>) -> RpcResult<ResponseStream<LogLine>> {
            logs::follow(&self.server, confine(&self.server, request)?)
        }

        async fn read_unit_log(&self, request: Request<ReadUnitLogRequest>) -> RpcResult<ResponseStream<LogLine>> {
            nodes::api::unit_log::read(&self.server, confine(&self.server, request)?).await
        }

        async fn adopt_node(&self, request: Request<NodeRequest>) -> RpcResult<Node> {
            nodes::api::decide(&self.server, confine(&self.server, request)?, NodeOperation::Adopt).await
        }

        async fn wipe_disk(&self, request: Request<WipeDiskRequest>) -> RpcResult<Node> {
            nodes::api::wipe_disk(&self.server, confine(&self.server, request)?).await
        }
    }
);

muster_proto::impl_service!(
    /// Enrolment, bootstrap and server tokens.
    impl TokenService for Admin {
        async fn generate_token(&self, request: Request<CreateTokenRequest>) -> RpcResult<GeneratedToken> {
            tokens::generate(&self.server, confine(&self.server, request)?).await
        }

        async fn create_token(&self, request: Request<CreateTokenRequest>) -> RpcResult<Token> {
            tokens::create(&self.server, confine(&self.server, request)?).await
        }

        async fn list_tokens(&self, request: Request<ListTokensRequest>) -> RpcResult<TokenList> {
            tokens::list(&self.server, confine(&self.server, request)?)
        }

        async fn revoke_token(&self, request: Request<RevokeTokenRequest>) -> RpcResult<Token> {
            tokens::revoke(&self.server, confine(&self.server, request)?).await
        }

        async fn renew_token(&self, request: Request<RenewTokenRequest>) -> RpcResult<Token> {
            tokens::renew(&self.server, confine(&self.server, request)?).await
        }

        async fn create_join_command(&self, request: Request<CreateJoinCommandRequest>) -> RpcResult<JoinCommand> {
            tokens::join_command(&self.server, confine(&self.server, request)?).await
        }

        async fn create_server_token(&self, request: Request<CreateServerTokenRequest>) -> RpcResult<Token> {
            servers::api::create_token(&self.server, request).await
        }
    }
);

muster_proto::impl_service!(
    /// BMCs, and the power of machines.
    impl PowerService for Admin {
        async fn bind_bmc(&self, request: Request<BindBmcRequest>) -> RpcResult<Bmc> {
            power::api::bind(&self.server, request).await
        }

        async fn unbind_bmc(&self, request: Request<BmcRequest>) -> RpcResult<Bmc> {
            power::api::unbind(&self.server, request).await
        }

        async fn list_bmcs(&self, request: Request<ListBmcsRequest>) -> RpcResult<BmcList> {
            power::api::list(&self.server, confine(&self.server, request)?)
        }

        async fn get_power_state(&self, request: Request<BmcRequest>) -> RpcResult<Bmc> {
            power::api::power_state(&self.server, confine(&self.server, request)?).await
        }

        async fn request_power(&self, request: Request<PowerRequest>) -> RpcResult<OperationList> {
            power::api::request(&self.server, confine(&self.server, request)?).await
        }
    }
);

muster_proto::impl_service!(
    /// Bundles and OS images.
    impl ArtifactService for Admin {
        async fn upload_artifact_file(
            &self,
            request: Request<UploadArtifactFileRequest>,
        ) -> RpcResult<UploadArtifactFileResponse> {
            artifacts::api::upload(&self.server, request).await
        }

        async fn add_artifact(&self, request: Request<AddArtifactRequest>) -> RpcResult<Artifact> {
            artifacts::api::add(&self.server, request).await
        }

        async fn list_artifacts(&self, request: Request<ListArtifactsRequest>) -> RpcResult<ArtifactList> {
            artifacts::api::list(&self.server, request)
        }

        async fn delete_artifact(&self, request: Request<DeleteArtifactRequest>) -> RpcResult<ArtifactList> {
            artifacts::api::delete(&self.server, request).await
        }
    }
);

muster_proto::impl_service!(
    /// Jobs and cluster locks.
    impl JobService for Admin {
        async fn list_locks(&self, request: Request<ListLocksRequest>) -> RpcResult<LockList> {
            clusters::api::list_locks(&self.server, confine(&self.server, request)?)
        }

        async fn release_lock(&self, request: Request<ReleaseLockRequest>) -> RpcResult<ReleaseLockResponse> {
            jobs::api::release_lock(&self.server, confine(&self.server, request)?).await
        }

        async fn submit_job(&self, request: Request<SubmitJobRequest>) -> RpcResult<Job> {
            jobs::api::order(&self.server, confine(&self.server, request)?).await
        }

        async fn list_jobs(&self, request: Request<ListJobsRequest>) -> RpcResult<JobList> {
            jobs::api::list(&self.server, confine(&self.server, request)?)
        }
    }
);

muster_proto::impl_service!(
    /// Long-running work. The handlers resolve an ID within the caller's clusters.
    impl OperationService for Admin {
        type WatchOperationStream = ResponseStream<Operation>;

        async fn list_operations(&self, request: Request<ListOperationsRequest>) -> RpcResult<OperationList> {
            operations::api::list(&self.server, confine(&self.server, request)?)
        }

        async fn get_operation(&self, request: Request<GetOperationRequest>) -> RpcResult<Operation> {
            operations::api::get(&self.server, request).await
        }

        async fn watch_operation(&self, request: Request<GetOperationRequest>) -> RpcResult<ResponseStream<Operation>> {
            operations::api::watch(&self.server, request).await
        }

        async fn cancel_operation(&self, request: Request<OperationRequest>) -> RpcResult<Operation> {
            operations::api::cancel(&self.server, request).await
        }

        async fn retry_operation(&self, request: Request<OperationRequest>) -> RpcResult<Operation> {
            operations::api::retry(&self.server, request).await
        }
    }
);

muster_proto::impl_service!(
    /// The fleet's own servers.
    impl ServerService for Admin {
        async fn list_servers(&self, request: Request<ListServersRequest>) -> RpcResult<ServerList> {
            servers::api::list(&self.server, request).await
        }

        async fn approve_server(&self, request: Request<ApproveServerRequest>) -> RpcResult<ServerView> {
            servers::api::approve(&self.server, request).await
        }

        async fn promote_server(&self, request: Request<ServerRequest>) -> RpcResult<ServerView> {
            servers::api::promote(&self.server, request).await
        }

        async fn remove_server(&self, request: Request<RemoveServerRequest>) -> RpcResult<ServerView> {
            servers::api::remove(&self.server, request).await
        }

        async fn transfer_leader(&self, request: Request<TransferLeaderRequest>) -> RpcResult<TransferLeaderResponse> {
            servers::api::transfer(&self.server, request).await
        }

        async fn finish_server_upgrade(&self, request: Request<FinishServerUpgradeRequest>) -> RpcResult<ServerList> {
            servers::api::finish_server_upgrade(&self.server, request).await
        }

        async fn take_raft_snapshot(
            &self,
            request: Request<TakeRaftSnapshotRequest>,
        ) -> RpcResult<TakeRaftSnapshotResponse> {
            servers::api::snapshot(&self.server, request).await
        }
    }
);

muster_proto::impl_service!(
    /// Users and their certificates.
    impl UserService for Admin {
        async fn renew_user(&self, request: Request<RenewUserRequest>) -> RpcResult<UserCertificate> {
            users::api::renew(&self.server, request).await
        }

        async fn sign_out(&self, request: Request<SignOutRequest>) -> RpcResult<User> {
            users::api::sign_out(&self.server, request).await
        }

        async fn list_issuers(&self, request: Request<ListIssuersRequest>) -> RpcResult<IssuerList> {
            issuers::list(&self.server, request)
        }

        async fn apply_issuer(&self, request: Request<ApplyIssuerRequest>) -> RpcResult<Issuer> {
            issuers::apply(&self.server, request).await
        }

        async fn delete_issuer(&self, request: Request<DeleteIssuerRequest>) -> RpcResult<Issuer> {
            issuers::delete(&self.server, request).await
        }

        async fn list_users(&self, request: Request<ListUsersRequest>) -> RpcResult<UserList> {
            users::api::list(&self.server, request)
        }

        async fn add_user(&self, request: Request<AddUserRequest>) -> RpcResult<UserCertificate> {
            users::api::add(&self.server, request).await
        }

        async fn revoke_user(&self, request: Request<RevokeUserRequest>) -> RpcResult<User> {
            users::api::revoke(&self.server, request).await
        }

        async fn create_dashboard_link(
            &self,
            request: Request<CreateDashboardLinkRequest>,
        ) -> RpcResult<DashboardLink> {
            users::api::link(&self.server, request)
        }
    }
);

muster_proto::impl_service!(
    /// Status, watches, backups, the audit log and keys.
    impl FleetService for Admin {
        type WatchStream = ResponseStream<WatchResponse>;
        type WatchEventsStream = ResponseStream<Event>;
        type RunScheduledBackupStream = ResponseStream<ScheduledBackups>;
        type TakeBackupStream = ResponseStream<BackupPart>;
        type ExportAuditStream = ResponseStream<AuditLine>;

        async fn get_status(&self, request: Request<GetStatusRequest>) -> RpcResult<Overview> {
            fleet::api::get(&self.server, &request).await
        }

        async fn watch(&self, request: Request<WatchRequest>) -> RpcResult<ResponseStream<WatchResponse>> {
            watch::start(&self.server, confine(&self.server, request)?)
        }

        async fn list_events(&self, request: Request<ListEventsRequest>) -> RpcResult<EventList> {
            events::list(&self.server, confine(&self.server, request)?).await
        }

        async fn watch_events(&self, request: Request<ListEventsRequest>) -> RpcResult<ResponseStream<Event>> {
            watch_events::start(&self.server, confine(&self.server, request)?)
        }

        async fn run_scheduled_backup(
            &self,
            request: Request<RunScheduledBackupRequest>,
        ) -> RpcResult<ResponseStream<ScheduledBackups>> {
            crate::fleet::api::backups::run(&self.server, request).await
        }

        async fn take_backup(&self, request: Request<TakeBackupRequest>) -> RpcResult<ResponseStream<BackupPart>> {
            servers::api::take_backup(&self.server, request).await
        }

        async fn export_audit(&self, request: Request<ExportAuditRequest>) -> RpcResult<ResponseStream<AuditLine>> {
            audit::api::export(&self.server, request).await
        }

        async fn get_ca_status(&self, request: Request<GetCaStatusRequest>) -> RpcResult<CaStatus> {
            ca::get(&self.server, request).await
        }

        async fn rotate_ca(&self, request: Request<RotateCaRequest>) -> RpcResult<CaStatus> {
            ca::rotate(&self.server, request).await
        }

        async fn finish_ca_rotation(&self, request: Request<FinishCaRotationRequest>) -> RpcResult<CaStatus> {
            ca::finish(&self.server, request).await
        }

        async fn get_seal(&self, request: Request<GetSealRequest>) -> RpcResult<Seal> {
            seal::get(&self.server, request)
        }

        async fn rotate_data_key(&self, request: Request<RotateDataKeyRequest>) -> RpcResult<Seal> {
            seal::rotate(&self.server, request).await
        }
    }
);

#[cfg(test)]
mod tests;
