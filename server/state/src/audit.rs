//! Selects the commands that are written to the audit log: those that grant or revoke rights, and
//! those that release a secret. Commands that machines can repeat without limit are excluded, so
//! the log cannot be flooded.

use crate::{
    ClusterId, Command, Digest, NodeId, Reply, Request, State, TokenId, limits,
    record::{AuditRecord, Node},
};

/// An auditable action and the caller that performs it.
pub(crate) struct Action {
    by: String,
    name: &'static str,
    what: String,
}

impl Action {
    pub(crate) fn new(by: impl Into<String>, name: &'static str, what: String) -> Self {
        Self { by: by.into(), name, what }
    }

    /// Describes the enrolment of a machine with a token.
    pub(crate) fn enrolment(from: &str, key: &Digest, token: &TokenId) -> Self {
        Self::new(format!("a machine at {from} with key {key}"), "Enrol", format!("enrolment token {token}"))
    }

    /// Describes a command for the audit log, or returns `None` if the command is not audited. Call
    /// this before applying the command, while the records that it names still exist.
    #[expect(clippy::too_many_lines, reason = "one match arm per command")]
    pub(crate) fn for_command(state: &State, request: Option<&Request>, command: &Command) -> Option<Self> {
        let cluster = |id: &ClusterId| state.clusters.get(id).map_or_else(|| id.to_string(), |it| it.spec.name.clone());
        let node = |id: &NodeId| {
            let name = state.nodes.get(id).filter(|node| node.placement().is_some()).map(Node::label);
            name.map_or_else(|| format!("node {id}"), |name| format!("node {name} ({id})"))
        };
        let mut by = request.map_or_else(|| "muster".to_owned(), |request| request.caller.clone());
        let what = match command {
            Command::FoundFleet(it) => format!("fleet {}", it.id),
            Command::CreateCluster(it) => format!("cluster {}", it.spec.name),
            Command::UpdateCluster(it) => format!("cluster {}", cluster(&it.id)),
            Command::DeleteCluster(it) => format!("cluster {}", cluster(&it.id)),
            Command::SetCredentials(it) => format!("cluster {}", cluster(&it.cluster)),
            Command::SetManifests(it) => format!("manifests {:?} of cluster {}", it.files, cluster(&it.cluster)),
            Command::ReleaseClusterCertificate(it) => {
                by.clone_from(&it.caller);
                it.describe(&cluster(&it.cluster), state.now_ms)
            }
            Command::RemoveEtcdMember(it) => format!("etcd member {} of cluster {}", it.member, cluster(&it.cluster)),
            Command::CreateEnrolmentToken(it) => {
                let name = it.node_name.as_ref().map(|name| format!(" for node {name}")).unwrap_or_default();
                format!("enrolment token {} of cluster {}{name}", it.id, cluster(&it.cluster))
            }
            Command::RevokeToken(it) => format!("token {}", it.id),
            Command::RenewEnrolmentToken(it) => format!("enrolment token {}", it.id),
            // Re-enrolment with a device key writes its own audit record and uses no token.
            Command::Enrol(it) if it.device_key_worker(state).is_some() => return None,
            Command::Enrol(it) => return Some(Self::enrolment(&it.from, &it.key, &it.token.as_ref()?.0)),
            Command::ApproveNode(it) => format!("{} with key {}", node(&it.node), it.key),
            Command::DenyNode(it) => node(&it.node),
            Command::RetryNode(it) if !it.automatic => node(&it.node),
            Command::RemoveNode(it) => node(&it.node),
            Command::RemoveWaiting(it) => format!("{} pending machines", it.nodes.len()),
            Command::RecordRollback(it) => {
                format!("an unrecorded certificate of {} for key {}", node(&it.node), it.key)
            }
            Command::RecordLostEntries(it) => format!("a lost log position presented by {}", node(&it.node)),
            Command::LockNode(it) => node(&it.node),
            Command::UnlockNode(it) => node(&it.node),
            Command::AdoptNode(it) => node(&it.node),
            Command::OrderJob(it) => format!("job {} {:?} for {}", it.kind, it.argument, node(&it.node)),
            Command::CancelJob(it) => it.job.to_string(),
            Command::RenewCertificates(it) => {
                format!("cluster {}{}", cluster(&it.cluster), if it.force { ", forced" } else { "" })
            }
            Command::UpgradeCluster(it) => format!("cluster {} to {}", cluster(&it.cluster), it.describe()),
            Command::SteerMaintenance(it) => format!("{} of cluster {}", it.steering, cluster(&it.cluster)),
            Command::MaintainNodes(it) => it.describe(state),
            Command::FreePermit(it) => {
                format!("permit {} of cluster {}, held by {}", it.kind, cluster(&it.cluster), node(&it.holder))
            }
            Command::Release(it) => {
                by.clone_from(&it.caller);
                format!("secrets of step {} (attempt {}) to {} with key {}", it.job, it.attempt, node(&it.node), it.key)
            }
            Command::IssueKubeletCertificate(it) => {
                by.clone_from(&it.caller);
                let seconds = it.not_after_ms.saturating_sub(state.now_ms).div_ceil(1000);
                format!("a kubelet certificate ({seconds} s) for key {} of {}", it.kubelet_key, node(&it.node))
            }
            Command::ReleaseJoinCommand(it) => {
                by.clone_from(&it.caller);
                format!("a join command ({}) with token {}", it.role, it.token)
            }
            Command::ReleaseBackup(it) => {
                by.clone_from(&it.caller);
                format!("a full backup, sealed to key {}", it.key)
            }
            Command::ReleaseSnapshot(it) => {
                by.clone_from(&it.caller);
                format!("etcd snapshot {} and the keys of cluster {}", it.number, cluster(&it.cluster))
            }
            Command::AddOperator(it) => {
                by = it.server.map_or(by, |server| format!("server {server}"));
                format!("operator {} ({:?}) with key {}", it.name, it.role, it.key)
            }
            Command::RevokeOperator(it) => it.describe(state),
            Command::RenewOperator(it) => format!("operator {}", it.name),
            Command::CreateServerToken(it) => format!("server token {}", it.id),
            Command::ApproveServer(it) => format!("server {} with key {}", it.server, it.fingerprint),
            Command::PromoteServer(it) => format!("server {}", it.server),
            Command::RemoveServer(it) => format!("server {}", it.server),
            Command::HandDataKeys(it) => format!("{} data keys to server {}", it.keys.len(), it.server),
            Command::StartEpoch(it) => format!("data key {}", it.epoch),
            Command::EndEpoch(it) => format!("data key {}", it.epoch),
            Command::RotateAuthorities(_) | Command::FinishRotation(_) => "the fleet's CAs".to_owned(),
            Command::FinishUpgrade(_) => "the state version".to_owned(),
            Command::RetryNode(_)
            | Command::IssueCertificate(_)
            | Command::RenewIdentity(_)
            | Command::RecordHello(_)
            | Command::RecordDetached(_)
            | Command::JudgePreflight(_)
            | Command::Instruct(_)
            | Command::GrantPermit(_)
            | Command::MintBootstrapToken(_)
            | Command::Report(_)
            | Command::RecordLabels(_)
            | Command::RecordKept(_)
            | Command::KeepMachine(_)
            | Command::FollowVersion(_)
            | Command::AdvanceMaintenance(_)
            | Command::RecordApplied(_)
            | Command::RecordDrain(_)
            | Command::RecordHealth(_)
            | Command::RecordSettings(_)
            | Command::RecordSurvey(_)
            | Command::BeginSnapshot(_)
            | Command::RecordSnapshot(_)
            | Command::RecordSnapshotCopies(_)
            | Command::ReplaceCertificateKey(_)
            | Command::RecordTokenMisuse(_)
            | Command::Sweep(_)
            | Command::RequestServer(_)
            | Command::IssueServerCertificate(_)
            | Command::RecordServer(_)
            | Command::RecordClock(_)
            | Command::RecordCopy(_)
            | Command::CompareState(_)
            | Command::ResealSecrets(_)
            | Command::ReplaceDataKeyCopies(_)
            | Command::RecordLink(_)
            | Command::ObserveNodes(_)
            | Command::DecideCsr(_)
            | Command::MoveTokens(_)
            | Command::ObserveEtcd(_)
            | Command::DropEtcdLearner(_)
            | Command::EndEtcdRemoval(_)
            | Command::CompareTokens(_)
            | Command::MoveCertificates(_)
            | Command::RenewAuthorities(_) => return None,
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
        let (what, action) = (limits::clip(&what), name.to_owned());
        let record = AuditRecord { sequence: log.last, at_ms: self.now_ms, by, action, what, previous: log.head };
        log.head = record.digest();
        log.latest.push_back(record);
        if log.latest.len() > limits::AUDIT_RECORDS_IN_STATE {
            log.latest.pop_front();
        }
    }
}
