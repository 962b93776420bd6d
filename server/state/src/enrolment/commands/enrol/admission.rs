use muster_model::claim;

use super::{Decision, Enrol, queue::token_suggestion};
use crate::{
    NodeId, NodeName, Refusal, State,
    facts::Facts,
    limits,
    message::{Message, msg},
    planted::{Bug, is_planted},
    record::{
        Admission, ApprovalStatus, Assurance, ClusterSpec, EnrolmentToken, Node, Placement, Pool, Role, Suggestion,
        TokenStatus,
    },
    state::Context,
};

impl Enrol {
    /// Decides whether an enrolling machine is admitted, to which cluster and pool, and which token
    /// is redeemed. Does not change the state, so that a rejected enrolment has no effect.
    pub(super) fn decide(&self, state: &State, context: Context, known: Option<&Node>) -> Result<Decision, Refusal> {
        let id = known.map_or(&self.candidate, |node| &node.id);
        let Some((token, key_sha256)) = &self.token else {
            return Ok(Decision { approval_status: self.without_token(state, known), redeems: None, replaces: None });
        };
        let Some(record) = state.enrolment_tokens.get(token).filter(|record| record.key_sha256 == *key_sha256) else {
            return Err(Refusal::TokenUnknown);
        };
        let has_used = record.used_by.contains(id);
        if has_used && known.is_some() {
            // The machine has already used this token and lost the reply, so this is not a second
            // use.
            let named = self.admit_if_named(state, record, id, context);
            let approval_status = named.unwrap_or_else(|| self.without_token(state, known));
            return Ok(Decision { approval_status, redeems: None, replaces: None });
        }
        check_token(record, context.now_ms)?;
        if has_used {
            // The ID belongs to a removed machine that used this token. Reusing it would make the
            // two uses indistinguishable.
            return Err(Refusal::Exists { kind: "node".into(), name: id.to_string() });
        }
        let redeems = Some(token.clone());
        if let Some((former, placement)) = find_returning_node(state, record, &self.facts, id, context.now_ms)? {
            return Ok(Decision {
                approval_status: ApprovalStatus::Admitted(placement),
                redeems,
                replaces: Some(former),
            });
        }
        Ok(Decision { approval_status: self.approval_status_for(state, record, id)?, redeems, replaces: None })
    }

    /// Admits a pending machine that was waiting only for a usable node name, if it now has one and
    /// its enrolment token is still valid. Many machines get their host name some time after they
    /// boot.
    fn admit_if_named(
        &self,
        state: &State,
        token: &EnrolmentToken,
        id: &NodeId,
        context: Context,
    ) -> Option<ApprovalStatus> {
        let pool = state.clusters.get(&token.cluster)?.spec.pool(&token.pool)?;
        let is_good = token.revoked_ms.is_none() && context.now_ms < token.expires_ms;
        let waited = state.why_name_blocks_admission(state.nodes.get(id)?).is_some();
        let approval_status =
            (waited && is_good && !pool.names.is_empty()).then(|| self.approval_status_for(state, token, id))?;
        approval_status.ok().filter(|approval_status| matches!(approval_status, ApprovalStatus::Admitted(_)))
    }

    fn without_token(&self, state: &State, known: Option<&Node>) -> ApprovalStatus {
        let suggested = known.and_then(|node| match &node.approval_status {
            ApprovalStatus::Pending { suggested, .. } => token_suggestion(state, node, suggested.as_ref()),
            ApprovalStatus::Admitted(_) | ApprovalStatus::Denied(_) => None,
        });
        let suggested = suggested.or_else(|| suggested_placement(state, &self.facts));
        self.pending(state, suggested)
    }

    fn approval_status_for(
        &self,
        state: &State,
        token: &EnrolmentToken,
        id: &NodeId,
    ) -> Result<ApprovalStatus, Refusal> {
        let spec = &state.cluster(&token.cluster)?.spec;
        let pool = check_token_matches(&self.facts, spec, token)?;
        let (cluster, name) = (token.cluster.clone(), token.node_name.clone());
        let suggestion = Suggestion { cluster: cluster.clone(), pool: pool.name.clone(), name };
        // Known hardware with new keys is either a planned rejoin or a clone, so a user must
        // decide.
        if !state.hardware_matches(&self.facts).is_empty() || node_bound_to_token(state, token, &self.facts).is_some() {
            let home = previous_placement(state, &self.facts).filter(|home| {
                let is_its_name = suggestion.name.is_none() || suggestion.name == home.name;
                is_its_name && home.cluster == suggestion.cluster && home.pool == suggestion.pool
            });
            return Ok(self.pending(state, Some(home.unwrap_or(suggestion))));
        }
        // A removed machine is admitted only by a token for one node that was created after the
        // removal.
        let mut removed = state.find_removed(&self.key, &self.facts);
        if removed.any(|(_, removed)| token.node_name.is_none() || token.created_ms <= removed.removed_ms) {
            return Ok(self.pending(state, Some(suggestion)));
        }
        let (name, assurance) = match (spec.admission(pool), &token.node_name, pool.role) {
            (Admission::Bound, Some(name), _) | (Admission::Token, Some(name), Role::Worker) => {
                (name.clone(), Assurance::Bound)
            }
            (Admission::Token, None, Role::Worker) => match self.free_name(state, token, pool, id) {
                Some(name) => (name, Assurance::Token),
                None => return Ok(self.pending(state, Some(suggestion))),
            },
            (Admission::Approve | Admission::Bound | Admission::Token, _, _) => {
                return Ok(self.pending(state, Some(suggestion)));
            }
        };
        if let Some(holder) = state.node_named(&cluster, &name) {
            if !holder.has_verified_key() {
                return Ok(self.pending(state, Some(suggestion)));
            }
            return Err(Refusal::NameTaken { name, holder: holder.id.to_string() });
        }
        let (pool, role, addresses) = (pool.name.clone(), pool.role, self.facts.ip_addresses().collect());
        Ok(ApprovalStatus::Admitted(Placement { cluster, pool, role, name, assurance, addresses }))
    }

    /// Chooses the node name of a worker that enrols with a pool's token. Prefers an unused name
    /// that the pool lists for this hardware. Otherwise uses the pool's `names:` pattern or, if
    /// there is none, the pool name and the node ID.
    fn free_name(&self, state: &State, token: &EnrolmentToken, pool: &Pool, id: &NodeId) -> Option<NodeName> {
        let mut listed = pool.nodes.iter().filter(|node| !node.selector.is_empty() && self.facts.fit(&node.selector));
        if let Some(node) = listed.find(|node| state.node_named(&token.cluster, &node.name).is_none()) {
            return Some(node.name.clone());
        }
        if pool.names.is_empty() {
            return Some(NodeName::generate(&pool.name, id.as_str()));
        }
        state.claimed_name(state.clusters.get(&token.cluster)?, Some(pool), &self.key, &self.facts).given()
    }

    fn pending(&self, state: &State, suggested: Option<Suggestion>) -> ApprovalStatus {
        let duplicate = state.hardware_matches(&self.facts).into_iter().next();
        let conflict = duplicate.map(|(what, other)| {
            if other.has_verified_key() {
                return msg::duplicate_hardware(&what, &other.label());
            }
            self.backup_match_note(other, msg::same_identifier(&what))
        });
        let named = suggested.as_ref().and_then(|to| state.node_named(&to.cluster, to.name.as_ref()?));
        let named = named
            .filter(|holder| !holder.has_verified_key())
            .map(|holder| self.backup_match_note(holder, msg::same_name()));
        let proved = self.device_key_worker(state).map(|worker| {
            let label = worker.label();
            msg::has_device_key_of_node(&label)
        });
        ApprovalStatus::Pending { suggested, from: self.from.clone(), conflict: proved.or(conflict).or(named) }
    }

    /// Builds the message that tells the approving user that a pending machine matches `record`, a
    /// node restored from a backup. `what` names the matching identifier.
    fn backup_match_note(&self, record: &Node, what: Message) -> Message {
        let key = if record.identity.previous.contains(&self.key) { msg::same_key() } else { msg::another_key() };
        let (says, goes_on) = if self.facts.was_node == record.id.as_str() {
            (msg::claims_to_be_node(), msg::resumes_as_node())
        } else {
            (msg::does_not_claim_to_be_node(), msg::joins_as_replacement())
        };
        let label = record.label();
        msg::matches_backup_record(&label, &what, &key, &says, &goes_on)
    }
}

/// Returns a machine's former node ID and placement, if it has lost its keys and presents the
/// enrolment token that first admitted it.
///
/// The former node must have been disconnected for [`limits::NODE_DISCONNECTED_MS`], so that a
/// clone cannot replace a node that is only reconnecting.
pub(super) fn find_returning_node(
    state: &State,
    token: &EnrolmentToken,
    facts: &Facts,
    id: &NodeId,
    now_ms: u64,
) -> Result<Option<(NodeId, Placement)>, Refusal> {
    let has_answered = |former: &Node| state.nodes.get(id).is_some_and(|it| it.other_than.contains(&former.id));
    let was_never_there = |former: &Node| former.boot_id.is_empty();
    let is_disconnected = |former: &&Node| {
        was_never_there(former) || now_ms.saturating_sub(former.last_seen_ms) >= limits::NODE_DISCONNECTED_MS
    };
    let former = node_bound_to_token(state, token, facts)
        .filter(|it| it.may_return() && !has_answered(it))
        .filter(is_disconnected);
    let former = former.filter(|former| !state.is_ready_in_cluster(former));
    let Some((former, place)) = former.and_then(|former| Some((former, former.placement()?))) else { return Ok(None) };
    check_token_matches(facts, &state.cluster(&token.cluster)?.spec, token)?;
    Ok(Some((former.id.clone(), place.clone())))
}

/// Returns the node that a single-node enrolment token was issued for, if that node enrolled with
/// the token and its hardware identifiers match `facts`.
fn node_bound_to_token<'a>(state: &'a State, token: &EnrolmentToken, facts: &Facts) -> Option<&'a Node> {
    let node = state.node_named(&token.cluster, token.node_name.as_ref()?)?;
    (node.enrolment_token.as_ref() == Some(&token.id)
        && crate::enrolment::duplicate_hardware::are_alike(&node.facts, facts))
    .then_some(node)
}

impl State {
    /// Explains why a machine's enrolment token was rejected, if the machine reports that it was.
    /// Show this only to users: an unapproved client must not learn which tokens exist.
    pub fn why_token_was_refused(&self, facts: &Facts) -> Option<String> {
        let id = match facts.refused_token.as_str() {
            "" => return None,
            claim::MALFORMED_TOKEN => {
                return Some("its enrolment token is malformed: copy the complete token".to_owned());
            }
            id => claim::word(id),
        };
        let Some(token) = self.enrolment_tokens.get(&id.as_str().into()) else {
            return Some(format!("enrolment token {id} is not known: it is mistyped, or belongs to another fleet"));
        };
        let fits = check_token(token, self.now_ms)
            .and_then(|()| check_token_matches(facts, &self.cluster(&token.cluster)?.spec, token));
        let holder = token.node_name.as_ref().and_then(|name| self.node_named(&token.cluster, name));
        Some(match (fits, holder) {
            (Err(refusal), _) => refusal.to_string(),
            (Ok(_), Some(holder)) => {
                format!("enrolment token {id} is for {}, which is another machine", holder.label())
            }
            (Ok(_), None) => format!(
                "enrolment token {id} was rejected but would be valid now: check its secret for typos, then \
                 restart the agent"
            ),
        })
    }
}

/// Checks that the machine matches the token's role, selector and node name. Returns the token's
/// pool.
fn check_token_matches<'a>(facts: &Facts, spec: &'a ClusterSpec, token: &EnrolmentToken) -> Result<&'a Pool, Refusal> {
    let mismatch = |problem: Message| Err(Refusal::TokenMismatch { token: token.id.clone(), problem });
    let Some(pool) = spec.pool(&token.pool) else {
        return mismatch(msg::token_pool_deleted(&token.pool));
    };
    let wanted = facts.wanted_role.as_str();
    if !wanted.is_empty() && wanted != "auto" && wanted != pool.role.to_string() {
        return mismatch(msg::token_role_mismatch(&pool.role, &claim::word(wanted)));
    }
    if !facts.fit(&token.selector) {
        return mismatch(msg::token_selector_mismatch());
    }
    let Some(name) = &token.node_name else { return Ok(pool) };
    let asked = facts.wanted_node_name.as_str();
    if !asked.is_empty() && asked != name.as_str() {
        return mismatch(msg::token_name_mismatch(&name, &claim::word(asked)));
    }
    match spec.named_node(name) {
        Some((its, _)) if its.name != pool.name => mismatch(msg::token_pool_mismatch(&name, &its.name, &pool.name)),
        Some((_, node)) if !facts.fit(&node.selector) => mismatch(msg::node_selector_mismatch()),
        Some(_) | None => Ok(pool),
    }
}

fn check_token(token: &EnrolmentToken, now_ms: u64) -> Result<(), Refusal> {
    match token.approval_status(now_ms) {
        TokenStatus::Live => Ok(()),
        TokenStatus::Spent if is_planted(Bug::SplitRedemption) => Ok(()),
        TokenStatus::Spent => Err(Refusal::TokenSpent(token.id.clone())),
        TokenStatus::Expired => Err(Refusal::TokenExpired(token.id.clone())),
        TokenStatus::Revoked => Err(Refusal::TokenRevoked(token.id.clone())),
    }
}

/// Suggests a cluster, pool and node name for a machine that enrols without a token.
///
/// In order of precedence, the suggestion comes from a node restored from a backup, a hardware
/// selector in a cluster spec, or any other node. Each must match the machine's hardware.
pub(super) fn suggested_placement(state: &State, facts: &Facts) -> Option<Suggestion> {
    let (home, listed) = (previous_placement(state, facts), placement_by_selector(state, facts));
    let rejoins_automatically = state.hardware_matches(facts).iter().any(|(_, other)| !other.has_verified_key());
    let is_elsewhere = |listed: &Suggestion, home: &Suggestion| {
        (&listed.cluster, &listed.pool) != (&home.cluster, &home.pool)
            || (listed.name.is_some() && listed.name != home.name)
    };
    match (home, listed) {
        (Some(home), Some(listed)) if !rejoins_automatically && is_elsewhere(&listed, &home) => Some(listed),
        (home, listed) => home.or(listed),
    }
}

/// Returns the cluster, pool and name of an existing node whose hardware identifiers match `facts`.
/// Prefers a node that was restored from a backup.
fn previous_placement(state: &State, facts: &Facts) -> Option<Suggestion> {
    let mut duplicates: Vec<&Node> = state.hardware_matches(facts).into_iter().map(|(_, other)| other).collect();
    duplicates.sort_by_key(|other| other.has_verified_key());
    let place = duplicates.into_iter().find_map(Node::placement)?;
    Some(Suggestion { cluster: place.cluster.clone(), pool: place.pool.clone(), name: Some(place.name.clone()) })
}

/// Returns the cluster and first pool with a hardware selector that matches `facts`, and the node
/// name if the selector is for one node. The result is only a suggestion to the approving user; it
/// does not admit the machine. There is none if several clusters match, because they may have different
/// administrators.
fn placement_by_selector(state: &State, facts: &Facts) -> Option<Suggestion> {
    let fits = |selector: &crate::facts::Selector| !selector.is_empty() && facts.fit(selector);
    let mut matches = state.clusters.values().filter_map(|cluster| {
        cluster.spec.pools.iter().find_map(|pool| {
            let named = pool.nodes.iter().find(|node| fits(&node.selector)).map(|node| node.name.clone());
            let selected = named.is_some() || fits(&pool.selector);
            selected.then(|| Suggestion { cluster: cluster.id.clone(), pool: pool.name.clone(), name: named })
        })
    });
    matches.next().filter(|_| matches.next().is_none())
}
