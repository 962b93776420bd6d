//! Which commands go into the audit log: all that give or take power, and all that hand out a secret. What machines can repeat without end
//! does not, so that nobody fills it.

use crate::{
    ClusterId, Digest, NodeId, Reply, Request, State, TokenId, Verb, limits,
    record::{AuditRecord, Node},
};

/// What is about to be done, and by whom.
pub(crate) struct Action {
    by: String,
    name: &'static str,
    what: String,
}

impl Action {
    pub(crate) fn new(by: impl Into<String>, name: &'static str, what: String) -> Self {
        Self { by: by.into(), name, what }
    }

    /// A machine is let in by a token.
    pub(crate) fn enrolment(from: &str, key: &Digest, token: &TokenId) -> Self {
        Self::new(format!("a machine at {from} with key {key}"), "Enrol", format!("enrolment token {token}"))
    }

    /// The words for a command, before it has changed what they name. None for one that is not audited.
    pub(crate) fn of(state: &State, request: Option<&Request>, verb: &Verb) -> Option<Self> {
        let cluster = |id: &ClusterId| state.clusters.get(id).map_or_else(|| id.to_string(), |it| it.spec.name.clone());
        let node = |id: &NodeId| {
            let name = state.nodes.get(id).filter(|node| node.placement().is_some()).map(Node::label);
            name.map_or_else(|| format!("node {id}"), |name| format!("node {name} ({id})"))
        };
        let mut by = request.map_or_else(|| "muster".to_owned(), |request| request.caller.clone());
        let what = match verb {
            Verb::FoundFleet(it) => format!("fleet {}", it.id),
            Verb::CreateCluster(it) => format!("cluster {}", it.spec.name),
            Verb::UpdateCluster(it) => format!("cluster {}", cluster(&it.id)),
            Verb::DeleteCluster(it) => format!("cluster {}", cluster(&it.id)),
            Verb::SetCredentials(it) => format!("cluster {}", cluster(&it.cluster)),
            Verb::RemoveEtcdMember(it) => format!("etcd member {} of cluster {}", it.member, cluster(&it.cluster)),
            Verb::CreateEnrolmentToken(it) => {
                let name = it.node_name.as_ref().map(|name| format!(" for node {name}")).unwrap_or_default();
                format!("enrolment token {} of cluster {}{name}", it.id, cluster(&it.cluster))
            }
            Verb::RevokeToken(it) => format!("token {}", it.id),
            Verb::RenewEnrolmentToken(it) => format!("enrolment token {}", it.id),
            Verb::Enrol(it) => return Some(Self::enrolment(&it.from, &it.key, &it.token.as_ref()?.0)),
            Verb::ApproveNode(it) => format!("{} with key {}", node(&it.node), it.key),
            Verb::DenyNode(it) => node(&it.node),
            Verb::RetryNode(it) if !it.automatic => node(&it.node),
            Verb::RemoveNode(it) => node(&it.node),
            Verb::RemoveWaiting(it) => format!("{} machines that waited", it.nodes.len()),
            Verb::RecordRollback(it) => format!("a forgotten certificate of {} for key {}", node(&it.node), it.key),
            Verb::LockNode(it) => node(&it.node),
            Verb::UnlockNode(it) => node(&it.node),
            Verb::Release(it) => {
                by.clone_from(&it.caller);
                format!(
                    "secrets of step {} (attempt {}) to {} with key {}",
                    it.step,
                    it.attempt,
                    node(&it.node),
                    it.key
                )
            }
            Verb::ReleaseJoinCommand(it) => {
                by.clone_from(&it.caller);
                format!("a join line ({}) with token {}", it.role, it.token)
            }
            Verb::ReleaseBackup(it) => {
                by.clone_from(&it.caller);
                format!("a backup of everything, sealed to key {}", it.key)
            }
            Verb::AddOperator(it) => {
                by = it.server.map_or(by, |server| format!("server {server}"));
                format!("operator {} ({:?}) with key {}", it.name, it.role, it.key)
            }
            Verb::RevokeOperator(it) => it.words(state),
            Verb::RenewOperator(it) => format!("operator {}", it.name),
            Verb::CreateServerToken(it) => format!("server token {}", it.id),
            Verb::ApproveServer(it) => format!("server {} with key {}", it.server, it.fingerprint),
            Verb::PromoteServer(it) => format!("server {}", it.server),
            Verb::RemoveServer(it) => format!("server {}", it.server),
            Verb::HandDataKeys(it) => format!("{} data keys to server {}", it.keys.len(), it.server),
            Verb::StartEpoch(it) => format!("data key {}", it.epoch),
            Verb::EndEpoch(it) => format!("data key {}", it.epoch),
            Verb::RotateAuthorities(_) | Verb::FinishRotation(_) => "the fleet's authorities".to_owned(),
            Verb::FinishUpgrade(_) => "the version of the state".to_owned(),
            Verb::RetryNode(_)
            | Verb::IssueCertificate(_)
            | Verb::ConfirmIdentity(_)
            | Verb::RenewIdentity(_)
            | Verb::RecordHello(_)
            | Verb::RecordDetached(_)
            | Verb::JudgePreflight(_)
            | Verb::Instruct(_)
            | Verb::GrantPermit(_)
            | Verb::MintBootstrapToken(_)
            | Verb::OpenTask(_)
            | Verb::Report(_)
            | Verb::CompleteTask(_)
            | Verb::ReplaceCertificateKey(_)
            | Verb::FreePermit(_)
            | Verb::RecordTokenMisuse(_)
            | Verb::Sweep(_)
            | Verb::RequestServer(_)
            | Verb::IssueServerCertificate(_)
            | Verb::RecordServer(_)
            | Verb::RecordCopy(_)
            | Verb::CompareState(_)
            | Verb::ResealSecrets(_)
            | Verb::ReplaceDataKeyCopies(_)
            | Verb::RecordLink(_)
            | Verb::ObserveNodes(_)
            | Verb::DecideCsr(_)
            | Verb::MoveTokens(_)
            | Verb::ObserveEtcd(_)
            | Verb::DropEtcdLearner(_)
            | Verb::EndEtcdRemoval(_)
            | Verb::CompareTokens(_)
            | Verb::MoveCertificates(_)
            | Verb::RenewAuthorities(_) => return None,
        };
        Some(Self { by, name: verb.name(), what })
    }
}

impl State {
    /// Adds what was done to the audit log, unless a machine has come in vain.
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
