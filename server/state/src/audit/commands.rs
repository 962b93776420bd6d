//! Selects the commands that are written to the audit log: those that grant or revoke rights, and
//! those that disclose a secret. Commands that machines can repeat without limit are excluded, so
//! the log cannot be flooded.

use crate::{
    ClusterId, Command, Digest, NodeId, Reply, Request, State, TokenId, limits,
    message::{Message, ToMessage, msg},
    record::{AuditRecord, Node},
};

/// An auditable action and the caller that performs it.
pub(crate) struct Action {
    by: Message,
    name: &'static str,
    what: Message,
}

impl Action {
    pub(crate) fn new(by: Message, name: &'static str, what: Message) -> Self {
        Self { by, name, what }
    }

    /// Describes the enrolment of a machine with a token.
    pub(crate) fn enrolment(from: &str, key: &Digest, token: &TokenId) -> Self {
        Self::new(msg::machine_with_key(&from, &key), "Enrol", msg::enrolment_token(&token))
    }

    /// Describes a command for the audit log, or returns `None` if the command is not audited. Call
    /// this before applying the command, while the records that it names still exist.
    #[expect(clippy::too_many_lines, reason = "one match arm per command")]
    pub(crate) fn for_command(state: &State, request: Option<&Request>, command: &Command) -> Option<Self> {
        let cluster = |id: &ClusterId| state.clusters.get(id).map_or_else(|| id.to_string(), |it| it.spec.name.clone());
        let node = |id: &NodeId| {
            let name = state.nodes.get(id).filter(|node| node.placement().is_some()).map(Node::label);
            name.map_or_else(|| msg::node(&id), |name| msg::node_with_id(&name, &id))
        };
        let mut by = request.map_or_else(|| "muster".into(), |request| request.caller.to_message());
        let what = match command {
            Command::CreateFleet(it) => msg::fleet(&it.id),
            Command::CreateCluster(it) => msg::cluster(&it.spec.name),
            Command::UpdateCluster(it) => it.describe(state, &cluster(&it.id)),
            Command::DeleteCluster(it) => msg::cluster(&cluster(&it.id)),
            Command::SetCredentials(it) => msg::cluster(&cluster(&it.cluster)),
            Command::SetAddons(it) => it.describe(&cluster(&it.cluster).to_message()),
            Command::ReleaseClusterCertificate(it) => {
                by = it.caller.to_message();
                it.describe(&cluster(&it.cluster), state.now_ms)
            }
            Command::RemoveEtcdMember(it) => msg::etcd_member_of_cluster(&it.member, &cluster(&it.cluster)),
            Command::CreateEnrolmentToken(it) => {
                let name = it.node_name.as_ref().map(|name| msg::for_node(&name)).unwrap_or_default();
                msg::enrolment_token_of_cluster(&it.id, &cluster(&it.cluster), &name)
            }
            Command::RevokeToken(it) => msg::token(&it.id),
            Command::RenewEnrolmentToken(it) => msg::enrolment_token(&it.id),
            // Re-enrolment with a device key writes its own audit record and uses no token.
            Command::Enrol(it) if it.device_key_worker(state).is_some() => return None,
            Command::Enrol(it) => return Some(Self::enrolment(&it.from, &it.key, &it.token.as_ref()?.0)),
            Command::ApproveNode(it) => {
                let approved = msg::with_key(&node(&it.node), &it.key);
                match it.replace.then(|| it.preview(state).ok()).flatten().filter(|(_, others)| !others.is_empty()) {
                    Some((_, others)) => msg::replacing(&approved, &Message::list(others.iter().map(node))),
                    None => approved,
                }
            }
            Command::ReadUnitLog(it) => msg::log_of_node(&<&str>::from(it.unit), &node(&it.node)),
            Command::DenyNode(it) => node(&it.node),
            Command::RetryNode(it) if !it.automatic => node(&it.node),
            Command::RemoveNode(it) => node(&it.node),
            Command::StartRemoval(it) => it.describe(state),
            Command::RemovePendingNodes(it) => msg::pending_machines(&it.nodes.len()),
            Command::RecordRollback(it) => msg::unrecorded_certificate(&node(&it.node), &it.key),
            Command::RecordLostEntries(it) => msg::lost_log_position(&node(&it.node)),
            Command::LockNode(it) => node(&it.node),
            Command::UnlockNode(it) => node(&it.node),
            Command::RebindNode(it) => msg::with_key(&node(&it.node), &it.key),
            Command::AdoptNode(it) => node(&it.node),
            Command::WipeDisk(it) => it.describe(&node(&it.node)),
            Command::SetBmc(it) => msg::bmc_of_node(&it.name, &cluster(&it.cluster), &it.describe()),
            Command::RequestPower(it) => it.describe(&cluster(&it.cluster)),
            Command::AdvancePower(it) => it.describe(state)?,
            Command::SubmitJob(it) => msg::job_for_node(&it.kind, &node(&it.node)),
            Command::CancelOperation(it) => crate::operation::commands::describe(state, it.operation)?,
            Command::RetryOperation(it) => crate::operation::commands::describe(state, it.operation)?,
            Command::RenewCertificates(it) => {
                msg::cluster_with_options(&cluster(&it.cluster), &it.force.then(msg::forced))
            }
            Command::StartRollout(it) => {
                let target = msg::upgrade_target(&cluster(&it.cluster), &it.describe());
                it.note_overridden_order(state, &state.clusters.get(&it.cluster)?.spec, target)
            }
            Command::ConvertCluster(it) => msg::upgrade_target(&cluster(&it.rollout.cluster), &msg::kubeadms_layout()),
            Command::ControlMaintenance(it) => msg::action_on_cluster(&it.action, &cluster(&it.cluster)),
            Command::MaintainNodes(it) => it.describe(state),
            Command::RotateClusterCa(it) => it.describe(&cluster(&it.cluster)),
            Command::AdvanceMaintenance(it) => {
                let ending =
                    state.clusters.get(&it.cluster).filter(|_| it.next == crate::command::MaintenanceMove::EndRun);
                msg::rotation_pass_of(&ending?.rotation_pass()?, &cluster(&it.cluster))
            }
            Command::ReleaseLock(it) => msg::held_lock(&it.kind, &cluster(&it.cluster), &node(&it.holder)),
            Command::Release(it) => {
                by = it.caller.to_message();
                msg::step_secrets(&it.job, &it.attempt, &node(&it.node), &it.key)
            }
            Command::IssueKubeletCertificate(it) => {
                by = it.caller.to_message();
                let seconds = it.not_after_ms.saturating_sub(state.now_ms).div_ceil(1000);
                msg::kubelet_certificate(&seconds, &it.kubelet_key, &node(&it.node))
            }
            Command::ReleaseJoinCommand(it) => {
                by = it.caller.to_message();
                msg::join_command(&it.role, &it.token)
            }
            Command::ReleaseBackup(it) => {
                by = it.caller.to_message();
                msg::sealed_backup(&it.key)
            }
            Command::RequestBackup(_) => msg::scheduled_backup(),
            Command::BeginBackup(it) => msg::sealed_backup(&it.key),
            Command::ReleaseSnapshot(it) => {
                by = it.caller.to_message();
                msg::snapshot_with_keys(&it.number, &cluster(&it.cluster))
            }
            Command::AcceptEtcdData(it) => msg::cluster(&cluster(&it.cluster)),
            Command::StartDrill(it) => msg::restore_drill_of(&cluster(&it.cluster)),
            Command::OpenSnapshot(it) => it.describe(state, &cluster(&it.cluster).to_message()),
            Command::PinSnapshot(it) if it.pinned => msg::snapshot_pin(&it.number, &cluster(&it.cluster)),
            Command::PinSnapshot(it) => msg::snapshot_unpin(&it.number, &cluster(&it.cluster)),
            Command::RestoreCluster(it) => it.describe(&cluster(&it.cluster)),
            Command::AddUser(it) => {
                by = it.server.map_or(by, |server| msg::server(&server));
                it.describe(state)
            }
            Command::RevokeUser(it) => it.describe(state),
            Command::RenewUser(it) => msg::user(&it.name),
            Command::SetIssuer(it) => it.describe(),
            Command::DeleteIssuer(it) => msg::issuer(&it.name),
            Command::SignIn(it) => {
                by = it.record.identity.describe();
                it.user.describe(state)
            }
            Command::RefuseSignIn(it) => {
                by = it.identity.describe();
                it.reason.to_message()
            }
            Command::SignOut(it) => msg::user(&it.name),
            Command::CreateServerToken(it) => msg::server_token(&it.id),
            Command::ApproveServer(it) => msg::server_with_key(&it.server, &it.fingerprint),
            Command::PromoteServer(it) => msg::server(&it.server),
            Command::RemoveServer(it) => msg::server(&it.server),
            Command::DistributeDataKeys(it) => msg::data_keys_to_server(&it.keys.len(), &it.server),
            Command::StartEpoch(it) => msg::data_key(&it.epoch),
            Command::EndEpoch(it) => msg::data_key(&it.epoch),
            Command::RotateCa(_) | Command::FinishCaRotation(_) => msg::fleet_cas(),
            Command::FinishServerUpgrade(_) => msg::state_version(),
            Command::UpgradeAgents(it) => it.describe(),
            Command::AddArtifact(it) => it.describe(),
            Command::DeleteArtifact(it) => it.describe(),
            Command::RetryNode(_)
            | Command::RecordArtifactCopies(_)
            | Command::IssueCertificate(_)
            | Command::RenewIdentity(_)
            | Command::RecordHello(_)
            | Command::RecordDisconnection(_)
            | Command::EvaluatePreflight(_)
            | Command::Instruct(_)
            | Command::GrantLock(_)
            | Command::MintBootstrapToken(_)
            | Command::Report(_)
            | Command::RecordLabels(_)
            | Command::RecordDriftCheck(_)
            | Command::RecordClusterVersion(_)
            | Command::AdvanceInstall(_)
            | Command::AdvanceRestore(_)
            | Command::CheckUpdate(_)
            | Command::CheckImages(_)
            | Command::RecordAddon(_)
            | Command::CheckVirtualIp(_)
            | Command::RecordApplied(_)
            | Command::RecordDrain(_)
            | Command::RecordNodeDeletion(_)
            | Command::RecordHealth(_)
            | Command::RecordSettings(_)
            | Command::RecordPublication(_)
            | Command::RecordConfigMapDrift(_)
            | Command::RecordInspection(_)
            | Command::RecordKeyCheck(_)
            | Command::RecordObjects(_)
            | Command::RecordAutomaticPlan(_)
            | Command::BeginSnapshot(_)
            | Command::RecordSnapshot(_)
            | Command::RecordSnapshotCopies(_)
            | Command::ObserveEtcdData(_)
            | Command::RecordProbe(_)
            | Command::ReplaceCertificateKey(_)
            | Command::RecordTokenMisuse(_)
            | Command::Sweep(_)
            | Command::RequestServer(_)
            | Command::IssueServerCertificate(_)
            | Command::RecordServer(_)
            | Command::RecordBackupSchedule(_)
            | Command::RecordBackup(_)
            | Command::RecordClock(_)
            | Command::RecordCopy(_)
            | Command::CompareState(_)
            | Command::ResealSecrets(_)
            | Command::ReplaceDataKeyCopies(_)
            | Command::RecordApiAccess(_)
            | Command::ObserveNodes(_)
            | Command::DecideCsr(_)
            | Command::AdvanceTokens(_)
            | Command::ObserveEtcd(_)
            | Command::DropEtcdLearner(_)
            | Command::EndEtcdRemoval(_)
            | Command::CompareTokens(_)
            | Command::AdvanceCertsSecret(_)
            | Command::RenewCaCertificates(_) => return None,
        };
        Some(Self { by, name: command.name(), what })
    }
}

impl State {
    /// Adds the action to the audit log, unless it is an enrolment that did not admit the machine.
    pub(crate) fn audit(&mut self, action: Action, reply: &Reply) {
        if !matches!(reply, Reply::Enrol(enrolled) if !enrolled.admitted) {
            self.add_audit_record(action);
        }
    }

    pub(crate) fn add_audit_record(&mut self, Action { by, name, what }: Action) {
        let log = &mut self.audit;
        log.last += 1;
        let action = name.to_owned();
        let record = AuditRecord { sequence: log.last, at_ms: self.now_ms, by, action, what, previous: log.head };
        log.head = record.digest();
        log.latest.push_back(record);
        if log.latest.len() > limits::AUDIT_RECORDS_IN_STATE {
            log.latest.pop_front();
        }
    }
}
