//! State machine commands for joins.

pub(crate) mod instruct;

use std::collections::BTreeMap;

use muster_model::facts::ADOPTABLE;
use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, Digest, JobId, NodeId, NodeName, PauseReason, Reason, Refusal, State, TokenId,
    conflict::NewWork,
    facts::Finding,
    jobs::commands::check_agent_supports,
    limits,
    message::{Message, msg},
    nodes::record::SERVER_CHECK,
    record::{
        BootstrapToken, BootstrapTokenState, Job, JobKind, JobState, Labelling, LockKind, Node, Purpose, Role,
        SealedSecret, TokenDifference, TokenStatus,
    },
    state::{Change, Context},
};

/// Adopts an approved machine that already runs its Node, for example in an imported cluster or
/// after a manual restore. The agent verifies this, and the node then counts as joined.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AdoptNode {
    /// The node to adopt.
    pub node: NodeId,
}

impl AdoptNode {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let node = state.node(&self.node)?;
        node.check_unlocked()?;
        let wrong = |problem: Message| Err(Refusal::WrongPhase { phase: node.phase, problem });
        let Some(place) = node.placement().filter(|_| node.has_verified_key()) else {
            return wrong(msg::node_not_approved());
        };
        if node.steps.iter().any(|step| step.kind == JobKind::Adopt) {
            return Ok(());
        }
        let cluster = state.cluster(&place.cluster)?;
        let proves_init = node.is_control_plane() && cluster.is_paused_for(PauseReason::MayExist);
        if !cluster.initialised && !proves_init {
            return wrong(msg::adopt_needs_initialised_cluster());
        }
        if !cluster.initialised && cluster.lock(LockKind::Init).holder.is_some_and(|holder| holder != node.id) {
            return wrong(msg::init_lock_held_by_other());
        }
        if !node.steps.is_empty() {
            return wrong(msg::already_joining());
        }
        if node.preflight.is_none() {
            return wrong(msg::agent_never_connected());
        }
        check_agent_supports(node, JobKind::Adopt)?;
        let (cluster, token) = (place.cluster.clone(), node.bootstrap_token.clone());
        token.iter().for_each(|token| state.revoke_bootstrap_token(token));
        let Some(node) = state.nodes.get_mut(&self.node) else { return Err(Refusal::not_found("node", self.node)) };
        node.abandon_install();
        node.attempt += 1;
        node.steps = Job::steps(&self.node, &[JobKind::Adopt, JobKind::WaitReady], context.now_ms);
        // Muster has set none of the Node's labels and taints, so it must not remove any.
        node.labelling = Labelling::default();
        // Treat preflight as passed: its fatal findings are caused by the running Node itself.
        (node.preflight_passed, node.failure, node.bootstrap_token, node.observation) = (true, None, None, None);
        let text = msg::adoption_started(&node.attempt);
        state.node_event(false, Reason::JoinStarted, text, &self.node);
        state.refresh_node(&self.node);
        state.refresh_cluster(&cluster);
        Ok(())
    }
}

/// Records that the leader has created or deleted the `kubeadm-certs` Secret of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AdvanceCertsSecret {
    /// The cluster.
    pub cluster: ClusterId,
    /// Whether the Secret was uploaded or removed.
    pub to: CertificatesStep,
}

/// The change that was made to the `kubeadm-certs` Secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CertificatesStep {
    /// The Secret exists, encrypted with the current certificate key.
    Uploaded,
    /// The Secret no longer exists.
    Removed,
}

impl AdvanceCertsSecret {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let cluster = state.cluster_mut(&self.cluster)?;
        let was_there = cluster.certificates_uploaded_ms != 0;
        cluster.certificates_ending = false;
        let text = match self.to {
            CertificatesStep::Uploaded => {
                cluster.certificates_uploaded_ms = context.now_ms;
                if was_there { msg::kubeadm_certs_refreshed() } else { msg::kubeadm_certs_uploaded() }
            }
            CertificatesStep::Removed => {
                cluster.certificates_uploaded_ms = 0;
                msg::kubeadm_certs_deleted()
            }
        };
        state.event(false, Reason::CertsSecretChanged, text, Some(self.cluster.clone()), None);
        state.refresh_cluster(&self.cluster);
        Ok(())
    }
}

/// Records progress in creating, renewing or deleting the Secrets of bootstrap tokens. Tokens whose
/// state has changed in the meantime are skipped.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AdvanceTokens {
    /// The cluster.
    pub cluster: ClusterId,
    /// The public IDs of the bootstrap tokens.
    pub tokens: Vec<TokenId>,
    /// The step that the tokens have reached.
    pub to: TokenStep,
}

/// A step in the lifecycle of a bootstrap token's Secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TokenStep {
    /// The Secret is about to be created, and the token's lifetime starts.
    Offered,
    /// The Secret was created.
    Present,
    /// The Secret was deleted.
    Deleted,
    /// The Secret's expiry is about to be extended.
    Renewing,
    /// The Secret's expiry was extended.
    Renewed,
}

impl AdvanceTokens {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        state.cluster(&self.cluster)?;
        if self.tokens.len() > limits::COMMAND_TOKENS_MAX {
            return Err(Refusal::full(msg::tokens_per_command(), limits::COMMAND_TOKENS_MAX));
        }
        let of_cluster =
            |id: &TokenId| state.bootstrap_tokens.get(id).is_some_and(|token| token.cluster == self.cluster);
        let tokens: Vec<TokenId> = self.tokens.into_iter().filter(of_cluster).collect();
        match self.to {
            TokenStep::Offered => update_each(state, &tokens, |token| {
                if token.state == BootstrapTokenState::Minted {
                    token.expires_ms = context.now_ms.saturating_add(token.ttl_ms);
                }
            }),
            TokenStep::Renewing => {
                update_each(state, &tokens, |token| token.begin_renewal(context.now_ms));
            }
            TokenStep::Renewed => update_each(state, &tokens, BootstrapToken::end_renewal),
            // A token that was revoked meanwhile stays revoked; its deletion follows.
            TokenStep::Present => update_each(state, &tokens, |token| {
                if token.state == BootstrapTokenState::Minted {
                    (token.state, token.differs) = (BootstrapTokenState::Present, None);
                }
            }),
            TokenStep::Deleted => update_each(state, &tokens, |token| {
                if token.state == BootstrapTokenState::Ending {
                    (token.state, token.differs, token.deleted_ms) =
                        (BootstrapTokenState::Deleted, None, context.now_ms);
                }
            }),
        }
        state.refresh_cluster(&self.cluster);
        Ok(())
    }
}

fn update_each(state: &mut State, tokens: &[TokenId], change: impl Fn(&mut BootstrapToken)) {
    for id in tokens {
        state.bootstrap_tokens.get_mut(id).into_iter().for_each(&change);
    }
}

/// Records differences between a cluster's bootstrap token Secrets and Muster's token records.
/// Emits an event for each new difference.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CompareTokens {
    /// The cluster.
    pub cluster: ClusterId,
    /// The difference for each token, or `None` if its Secret matches the record.
    pub tokens: BTreeMap<TokenId, Option<TokenDifference>>,
}

impl CompareTokens {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        state.cluster(&self.cluster)?;
        if self.tokens.len() > limits::COMMAND_TOKENS_MAX {
            return Err(Refusal::full(msg::tokens_per_command(), limits::COMMAND_TOKENS_MAX));
        }
        for (id, differs) in self.tokens {
            let Some(token) = state.bootstrap_tokens.get_mut(&id).filter(|token| token.cluster == self.cluster) else {
                continue;
            };
            if token.differs == differs || !is_possible(token, differs, context.now_ms) {
                continue;
            }
            // A left-over Secret has just been deleted, so it no longer differs.
            token.differs = differs.filter(|differs| *differs != TokenDifference::LeftOver);
            let owner = token.purpose.node().cloned();
            let (reason, text) = match differs {
                Some(differs) => (Reason::TokenDrifted, differs.description()),
                None => (Reason::TokenInSync, msg::token_secret_matches()),
            };
            let text = msg::bootstrap_token_status(&id, &text);
            state.event(differs.is_some(), reason, text, Some(self.cluster.clone()), owner.clone());
            discard_unusable_token(state, owner.as_ref(), &id, context);
        }
        state.refresh_cluster(&self.cluster);
        Ok(())
    }
}

/// Checks whether an observation of a bootstrap token's Secret (`differs`) is still relevant. For
/// example, a missing Secret is irrelevant once the token has been revoked.
fn is_possible(token: &BootstrapToken, differs: Option<TokenDifference>, now_ms: u64) -> bool {
    match differs {
        None => token.state == BootstrapTokenState::Present,
        Some(TokenDifference::Missing) => token.is_live(now_ms),
        Some(TokenDifference::Foreign) => token.state == BootstrapTokenState::Minted || token.is_live(now_ms),
        Some(TokenDifference::Unsigned | TokenDifference::Unreadable) => token.state == BootstrapTokenState::Minted,
        Some(TokenDifference::LeftOver) => token.state == BootstrapTokenState::Deleted,
    }
}

/// Discards an unusable bootstrap token so that its node gets a new one. The token is kept if the
/// node has already been told to join with it.
fn discard_unusable_token(state: &mut State, node: Option<&NodeId>, id: &TokenId, context: Context) {
    let waits = node.and_then(|id| state.nodes.get(id)).is_some_and(|node| node.steps.is_empty());
    let Some(token) = state.bootstrap_tokens.get_mut(id) else { return };
    let is_useless = match token.differs {
        Some(TokenDifference::Foreign) => waits || token.state == BootstrapTokenState::Minted,
        Some(TokenDifference::Missing) => waits,
        Some(TokenDifference::Unsigned | TokenDifference::Unreadable | TokenDifference::LeftOver) | None => false,
    };
    if is_useless {
        token.state = BootstrapTokenState::Deleted;
        token.differs = None;
        token.deleted_ms = context.now_ms;
    }
}

/// Records whether a node's preflight report passes. No secret is sent to a node before it passes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EvaluatePreflight {
    /// The node.
    pub node: NodeId,
    /// The revision of the report that was evaluated.
    pub revision: u64,
    /// A blocking problem that the server found, such as version skew or a wrong clock. Empty if
    /// there is none.
    pub problem: String,
}

impl EvaluatePreflight {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let node = state.node(&self.node)?;
        if node.preflight_revision != self.revision {
            return Err(Refusal::FactsChanged { what: msg::preflight_report() });
        }
        if node.preflight.is_none() {
            return Err(Refusal::not_found(msg::kind_preflight_report(), self.node));
        }
        // While joins wait, the checks that need the cluster are expected to fail.
        let may_join = state.cluster_of(node).is_none_or(|cluster| NewWork::Join.may_start(cluster, Some(node)));
        let problem = limits::clip(&self.problem);
        let Some(node) = state.nodes.get_mut(&self.node) else { return Err(Refusal::not_found("node", self.node)) };
        let before = (node.preflight.clone(), node.preflight_judged, node.preflight_passed);
        let findings = node.preflight.as_mut().map(|report| &mut report.findings);
        let passed = findings.is_some_and(|findings| apply_server_finding(findings, &problem));
        let is_adoptable = node.preflight.iter().any(|it| ADOPTABLE.iter().any(|check| it.finding(check).is_some()));
        node.preflight_passed = passed;
        node.preflight_judged = self.revision;
        if before == (node.preflight.clone(), node.preflight_judged, node.preflight_passed) {
            // The result has not changed, so no watcher is woken.
            return Ok(());
        }
        if passed {
            state.node_event(false, Reason::PreflightPassed, msg::preflight_passed(), &self.node);
        } else if may_join && !is_adoptable {
            let why = if problem.is_empty() { msg::see_preflight_findings() } else { problem.into() };
            state.node_event(true, Reason::PreflightFailed, why, &self.node);
        }
        state.refresh_node(&self.node);
        Ok(())
    }
}

/// Records `problem`, which a Muster server found, in a node's preflight findings. An empty
/// `problem` clears the server's previous finding. Returns `true` if no finding is fatal.
fn apply_server_finding(findings: &mut Vec<Finding>, problem: &str) -> bool {
    findings.retain(|finding| finding.check != SERVER_CHECK);
    let is_fit = !findings.iter().any(|finding| finding.fatal);
    if problem.is_empty() {
        return is_fit;
    }
    findings.insert(
        0,
        Finding { check: SERVER_CHECK.into(), message: problem.to_owned(), fatal: true, ..Finding::default() },
    );
    false
}

/// Authorises and audits one client certificate for the kubelet of a node that is starting its
/// join, or that has the job `reissue-kubelet-certificate`. A voter unseals the cluster's CA key only after this command is committed. Replies with
/// the node's name, from which the voter builds the subject.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct IssueKubeletCertificate {
    /// The node.
    pub node: NodeId,
    /// The join attempt that the agent is working on.
    pub attempt: u32,
    /// Fingerprint of the node's identity key, which signed the request.
    pub identity_key: Digest,
    /// SHA-256 of the SPKI of the kubelet's key.
    pub kubelet_key: Digest,
    /// When the certificate expires, in Unix milliseconds.
    pub not_after_ms: u64,
    /// SPIFFE ID of the voter that signs.
    pub caller: String,
}

impl IssueKubeletCertificate {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<NodeName, Refusal> {
        state.recipient(&self.node, &self.identity_key)?;
        let node = state.node(&self.node)?;
        let unapproved = || Refusal::WrongPhase { phase: node.phase, problem: msg::node_not_approved() };
        let name = node.placement().ok_or_else(unapproved)?.name.clone();
        if state.authorise_kubelet_repair(&self.node)? {
            return Ok(name);
        }
        let node = state.node(&self.node)?;
        let wrong = |problem: Message| Refusal::WrongPhase { phase: node.phase, problem };
        let step = node.current_step().filter(|step| step.kind.begins_join() && step.is_open());
        if node.attempt != self.attempt || !step.is_some_and(|step| state.is_due(node, step)) {
            return Err(wrong(msg::not_at_first_step()));
        }
        let token = node.bootstrap_token.as_ref().and_then(|id| state.bootstrap_tokens.get(id));
        let token = token.filter(|token| token.is_live(context.now_ms));
        let token = token.ok_or_else(|| wrong(msg::bootstrap_token_invalid()))?;
        let issued = token.kubelet_certificates.ok_or_else(|| wrong(msg::kubelet_must_submit_csr()))?;
        // kubeadm makes the same check, but only after the machine has the certificate.
        if node.api.iter().flat_map(|seen| &seen.node).any(|seen| seen.ready) {
            return Err(Refusal::Exists { kind: msg::kind_ready_node(), name: name.to_string() });
        }
        if issued as usize >= limits::KUBELET_CERTIFICATES_MAX {
            return Err(Refusal::full(msg::kubelet_certificates_per_attempt(), limits::KUBELET_CERTIFICATES_MAX));
        }
        let (id, cluster) = (token.id.clone(), token.cluster.clone());
        state.bootstrap_tokens.entry(id).and_modify(|token| token.kubelet_certificates = Some(issued + 1));
        state.changes.push(Change::InCluster(cluster));
        Ok(name)
    }
}

/// Records a newly generated bootstrap token. At most one token is live for each node, and for each
/// node name that a `kubeadm join` command is bound to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MintBootstrapToken {
    /// The token's public ID.
    pub id: TokenId,
    /// The cluster that the token belongs to.
    pub cluster: ClusterId,
    /// The node or join command that the token is for.
    pub purpose: Purpose,
    /// The token's secret, sealed.
    pub secret: SealedSecret,
    /// The token's lifetime in milliseconds, counted from when its Secret is created.
    pub ttl_ms: u64,
}

impl MintBootstrapToken {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        state.cluster(&self.cluster)?;
        state.check_sealed([&self.secret])?;
        if state.bootstrap_tokens.contains_key(&self.id) || state.enrolment_tokens.contains_key(&self.id) {
            return Err(Refusal::Exists { kind: msg::kind_bootstrap_token(), name: self.id.to_string() });
        }
        if state.bootstrap_tokens.len() >= limits::BOOTSTRAP_TOKENS_MAX {
            return Err(Refusal::full(msg::bootstrap_tokens(), limits::BOOTSTRAP_TOKENS_MAX));
        }
        if let Purpose::Node(id) = &self.purpose {
            self.check_node(state, id)?;
            if let Some(node) = state.nodes.get_mut(id) {
                node.bootstrap_token = Some(self.id.clone());
            }
            state.changes.push(Change::Node(id.clone()));
        }
        if let Some((name, role)) = self.purpose.join_command_name().zip(self.purpose.join_command_role()) {
            let spec = &state.cluster(&self.cluster)?.spec;
            spec.check_name_for(role, name).map_err(|_| Refusal::invalid("node_name", msg::api_server_name(name)))?;
            let holder = state.node_named(&self.cluster, name);
            if let Some(holder) = holder {
                return Err(Refusal::NameTaken { name: name.clone(), holder: holder.id.to_string() });
            }
            revoke_join_commands_for(state, &self.cluster, name);
            state.give_name(&self.cluster, name);
        }
        let token = BootstrapToken {
            id: self.id.clone(),
            cluster: self.cluster,
            purpose: self.purpose,
            secret: self.secret,
            created_ms: context.now_ms,
            ttl_ms: self.ttl_ms,
            expires_ms: context.now_ms.saturating_add(self.ttl_ms),
            state: BootstrapTokenState::Minted,
            differs: None,
            deleted_ms: 0,
            renewal_ms: 0,
            kubelet_certificates: None,
            requests: Vec::new(),
        };
        state.index.bootstrap_tokens.add(&token.cluster, &token.id);
        state.changes.push(Change::InCluster(token.cluster.clone()));
        state.bootstrap_tokens.insert(self.id, token);
        Ok(())
    }

    /// Checks that the node is waiting for a token of this cluster and does not have one yet.
    fn check_node(&self, state: &State, id: &NodeId) -> Result<(), Refusal> {
        let node = state.node(id)?;
        let is_there = node.placement().is_some_and(|place| place.cluster == self.cluster);
        let has_one = state.next_attempt_token(node).is_some();
        if !is_there || has_one || !node.steps.is_empty() || node.locked.is_some() || !node.has_verified_key() {
            let problem = msg::bootstrap_token_not_needed();
            return Err(Refusal::WrongPhase { phase: node.phase, problem });
        }
        Ok(())
    }
}

/// Revokes earlier join commands for the node name. With two valid tokens, two machines could get
/// certificates for the same name.
fn revoke_join_commands_for(state: &mut State, cluster: &ClusterId, name: &NodeName) {
    let earlier = state
        .bootstrap_tokens_of(cluster)
        .filter(|token| token.purpose.join_command_name() == Some(name) && token.state.is_wanted());
    let earlier: Vec<TokenId> = earlier.map(|token| token.id.clone()).collect();
    earlier.iter().for_each(|id| state.revoke_bootstrap_token(id));
}

/// Emits a warning after an enrolment was rejected because its token is spent, revoked or expired,
/// which suggests that the token was stolen.
///
/// This is a separate command because a rejected command cannot change the state. It does not lock
/// (quarantine) the node that used the token, so that someone who finds an old token cannot stop a
/// healthy node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordTokenMisuse {
    /// The ID of the token.
    pub token: TokenId,
    /// The SHA-256 of the token's public key, as proved by the client. Only real holders of the
    /// token can trigger the warning.
    pub key_sha256: Digest,
    /// The fingerprint of the identity key that was presented with the token.
    pub key: Digest,
    /// The source address of the request.
    pub from: String,
}

impl RecordTokenMisuse {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        if state.server_tokens.contains_key(&self.token) {
            return self.apply_to_server_token(state, context);
        }
        let token = state.enrolment_tokens.get_mut(&self.token).filter(|token| token.key_sha256 == self.key_sha256);
        let Some(token) = token else { return Err(Refusal::TokenUnknown) };
        if token.approval_status(context.now_ms) == TokenStatus::Live {
            return Err(Refusal::invalid("token", msg::token_still_valid()));
        }
        let (cluster, winner) = (token.cluster.clone(), token.used_by.last().cloned());
        token.misuses = token.misuses.saturating_add(1);
        if token.misuses <= limits::MISUSE_EVENTS_MAX {
            let from = limits::clip_to(&self.from, limits::CLAIM_MAX);
            let text = msg::token_misused(&self.key, &from, &self.token);
            state.event(true, Reason::TokenMisused, text, Some(cluster), winner);
        }
        state.changes.push(Change::Other);
        Ok(())
    }

    fn apply_to_server_token(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let token = state.server_tokens.get_mut(&self.token).filter(|token| token.key_sha256 == self.key_sha256);
        let Some(token) = token else { return Err(Refusal::ServerTokenUnknown) };
        if token.is_live(context.now_ms) {
            return Err(Refusal::invalid("token", msg::token_still_valid()));
        }
        token.misuses = token.misuses.saturating_add(1);
        let is_told = token.misuses <= limits::MISUSE_EVENTS_MAX;
        let winner = token.used_by.map(|server| msg::used_by_server(&server));
        if is_told {
            let from = limits::clip_to(&self.from, limits::CLAIM_MAX);
            let text = msg::server_token_misused(&self.key, &from, &self.token, &winner);
            state.event(true, Reason::TokenMisused, text, None, None);
        }
        state.changes.push(Change::Other);
        Ok(())
    }
}

/// Authorises and audits sending one job's secrets to a node, sealed to the node's key. A voter
/// unseals the secrets only after this command is committed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Release {
    /// The node.
    pub node: NodeId,
    /// The node's join attempt. Used only if the job is a join step.
    pub attempt: u32,
    /// The job.
    pub job: JobId,
    /// The fingerprint of the requesting identity key.
    pub key: Digest,
    /// The SPIFFE ID of the server that sends the secrets.
    pub caller: String,
}

impl Release {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let node = state.node(&self.node)?;
        let wrong = |problem: Message| Err(Refusal::WrongPhase { phase: node.phase, problem });
        state.recipient(&self.node, &self.key)?;
        let is_offered = |job: &Job| {
            // A failed step stays in the node's instruction until it is retried.
            if job.kind.is_step() { node.attempt == self.attempt && job.state != JobState::Done } else { job.is_open() }
        };
        if !node.job(&self.job).is_some_and(|job| is_offered(job) && state.is_due(node, job)) {
            return wrong(msg::job_not_due());
        }
        let job = state.nodes.get_mut(&self.node).and_then(|node| node.job_mut(&self.job));
        if job.is_some_and(|job| job.released_to.replace(self.key) != Some(self.key)) {
            let message = msg::step_secrets_released(&self.job, &self.attempt, &self.key, &self.caller);
            state.node_event(false, Reason::SecretsReleased, message, &self.node);
        }
        Ok(())
    }
}

/// Authorises and audits giving a user a join command or a discovery file. A server decrypts the
/// bootstrap token, and any kubeadm certificate key, only after this command is committed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReleaseJoinCommand {
    /// The token's public ID.
    pub token: TokenId,
    /// The role that the machine joins with.
    pub role: Role,
    /// The SPIFFE ID of the user, or the address from which the discovery file was downloaded.
    pub caller: String,
}

impl ReleaseJoinCommand {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let token = state.bootstrap_tokens.get(&self.token);
        let token = token.filter(|token| {
            token.purpose.join_command_role() == Some(self.role)
                && (token.is_live(context.now_ms) || token.state == BootstrapTokenState::Minted)
        });
        let Some(token) = token else { return Err(Refusal::not_found(msg::kind_join_command_token(), self.token)) };
        let cluster = token.cluster.clone();
        let name = token.purpose.join_command_name().map(|name| msg::for_node(&name)).unwrap_or_default();
        let text = msg::join_command_released(&self.role, &name, &self.token, &self.caller);
        state.event(false, Reason::SecretsReleased, text, Some(cluster), None);
        Ok(())
    }
}

/// Sets a new kubeadm certificate key, after which the leader deletes the `kubeadm-certs` Secret.
/// Rejected while a control-plane node is joining with the current key, or a control plane join
/// command is still valid.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReplaceCertificateKey {
    /// The cluster.
    pub cluster: ClusterId,
    /// The new key, sealed.
    pub certificate_key: SealedSecret,
}

impl ReplaceCertificateKey {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        state.cluster(&self.cluster)?;
        state.check_sealed([&self.certificate_key])?;
        let joins = |node: &&Node| node.is_control_plane() && !node.steps.is_empty() && !node.has_joined();
        if let Some(node) = state.nodes_of(&self.cluster).find(joins) {
            let problem = msg::certificate_key_in_use();
            return Err(Refusal::WrongPhase { phase: node.phase, problem });
        }
        if state.has_control_plane_join_command(&self.cluster, context.now_ms) {
            let problem = msg::certificate_key_in_join_command();
            return Err(Refusal::invalid("certificate_key", problem));
        }
        let cluster = state.cluster_mut(&self.cluster)?;
        cluster.certificates_ending |= cluster.certificates_uploaded_ms != 0;
        cluster.certificate_key = self.certificate_key;
        cluster.certificates_uploaded_ms = 0;

        let text = msg::join_window_ended();
        state.event(false, Reason::CertificateKeyReplaced, text, Some(self.cluster.clone()), None);
        state.changes.push(Change::Cluster(self.cluster));
        Ok(())
    }
}
