//! The rules for approving and denying CSRs.

use std::collections::BTreeSet;

use super::{
    CLIENT_SIGNER, CsrClaim, CsrContent, CsrDecision, Judgement, NODE_USER, NODES, SERVING_SIGNER, TOKEN_USER,
    bootstrap_group, strict::Request,
};
use crate::{
    ClusterId, NodeName, State, TokenId,
    message::{Message, msg},
    record::{BootstrapToken, Cluster, Hold, Node, Placement, Purpose, Role},
};

impl Judgement {
    fn new(decision: CsrDecision) -> Self {
        Self { decision, node: None, token: None, stolen: false, hold: Hold::NotHeld }
    }

    fn for_node(node: &Node, token: Option<&TokenId>, decision: CsrDecision) -> Self {
        Self { node: Some(node.id.clone()), token: token.cloned(), ..Self::new(decision) }
    }
}

fn deny(why: Message) -> CsrDecision {
    CsrDecision::Deny(why)
}

impl State {
    /// Returns the current decision on a CSR, without changing the state.
    /// [`crate::command::DecideCsr`] commits it.
    #[must_use]
    pub fn judge_csr(&self, cluster: &ClusterId, uid: &str, claim: &CsrClaim) -> CsrDecision {
        self.judgement(cluster, uid, claim, self.now_ms).decision
    }

    pub(crate) fn judgement(&self, cluster: &ClusterId, uid: &str, claim: &CsrClaim, now_ms: u64) -> Judgement {
        let cluster = self.clusters.get(cluster);
        let is_ours = |cluster: &&Cluster| cluster.spec.csr_approval().is_handled_by_muster();
        let Some(cluster) = cluster.filter(is_ours) else { return Judgement::new(CsrDecision::Ignore) };
        if let Some(token) = claim.user.strip_prefix(TOKEN_USER) {
            let token = self.bootstrap_tokens.get(&TokenId(token.to_owned()));
            return match token.filter(|token| token.cluster == cluster.id) {
                Some(token) => self.judge_token_request(cluster, token, (uid, claim), now_ms),
                None => Judgement::new(CsrDecision::Ignore),
            };
        }
        match claim.user.strip_prefix(NODE_USER) {
            Some(name) if claim.signer == SERVING_SIGNER => self.judge_serving_request(cluster, name, claim),
            Some(name) if claim.signer == CLIENT_SIGNER => self.judge_renewal(cluster, name, claim),
            Some(_) | None => Judgement::new(CsrDecision::Ignore),
        }
    }

    fn judge_token_request(
        &self,
        cluster: &Cluster,
        token: &BootstrapToken,
        (uid, claim): (&str, &CsrClaim),
        now_ms: u64,
    ) -> Judgement {
        let id = match &token.purpose {
            Purpose::Node(id) => id,
            Purpose::NamedJoinCommand(role, name) | Purpose::FileJoinCommand(role, Some(name)) => {
                return self.judge_join_command_request(cluster, token, (*role, name), (uid, claim), now_ms);
            }
            Purpose::JoinCommand(_) | Purpose::FileJoinCommand(_, None) => {
                let why = msg::csr_without_node_name();
                return Judgement::new(CsrDecision::Wait(why));
            }
        };
        let Some(node) = self.nodes.get(id) else {
            return Judgement::new(deny(msg::csr_machine_unknown(&token.id)));
        };
        let about = |decision| Judgement::for_node(node, Some(&token.id), decision);
        let Some(place) = node.placement().filter(|place| place.cluster == cluster.id) else {
            return about(deny(msg::csr_machine_not_approved(&token.id)));
        };
        if token.kubelet_certificates.is_some() {
            let name = &place.name;
            return about(deny(msg::csr_not_expected(&name)));
        }
        if node.requests.iter().any(|seen| seen.token.as_ref() == Some(&token.id) && seen.uid != uid) {
            let why = msg::second_csr_of_node(&token.id);
            return Judgement { stolen: true, ..about(deny(why)) };
        }
        let seen = node.requests.iter().find(|seen| seen.token.as_ref() == Some(&token.id) && seen.uid == uid);
        let request = Request { token, seen, now_ms, kubelet_has_started: node.has_reached_kubelet_start() };
        if let Some(why) = why_not_the_holder(node, &request) {
            return about(deny(why));
        }
        match bootstrap_request_mismatch(claim, cluster, (place.role, &place.name)) {
            None => request.approve_or_hold(cluster, about(CsrDecision::Approve)),
            Some(why) => about(deny(why)),
        }
    }

    /// Evaluates a CSR from a `kubeadm join` command that is bound to a node name. The first CSR is
    /// approved if it exactly matches what a kubelet with that name would request. The identity of
    /// the machine is not verified.
    fn judge_join_command_request(
        &self,
        cluster: &Cluster,
        token: &BootstrapToken,
        line: (Role, &NodeName),
        (uid, claim): (&str, &CsrClaim),
        now_ms: u64,
    ) -> Judgement {
        let about = |decision| Judgement { token: Some(token.id.clone()), ..Judgement::new(decision) };
        let (id, name) = (&token.id, line.1);
        if token.requests.iter().any(|seen| seen.uid != uid) {
            let why = msg::second_csr_of_join_command(&id);
            return Judgement { stolen: true, ..about(deny(why)) };
        }
        let seen = token.requests.iter().find(|seen| seen.uid == uid);
        // A machine that uses a join command does not report its progress.
        let request = Request { token, seen, now_ms, kubelet_has_started: true };
        if !request.token_is_valid() {
            return about(deny(msg::join_command_token_invalid(&id, &name)));
        }
        if let Some(holder) = self.node_named(&cluster.id, name) {
            return about(deny(msg::csr_name_taken(&name, &holder.id)));
        }
        if claim.node_is_ready {
            return about(deny(msg::csr_node_is_ready(&name)));
        }
        match bootstrap_request_mismatch(claim, cluster, line) {
            None => request.approve_or_hold(cluster, about(CsrDecision::Approve)),
            Some(why) => about(deny(why)),
        }
    }

    /// Returns the node name for which the CSR's bootstrap token was issued, if the token belongs
    /// to a join command for a specific name.
    #[must_use]
    pub fn join_command_node_name(&self, cluster: &ClusterId, claim: &CsrClaim) -> Option<&NodeName> {
        let token = self.bootstrap_tokens.get(&TokenId(claim.user.strip_prefix(TOKEN_USER)?.to_owned()))?;
        token.purpose.join_command_name().filter(|_| token.cluster == *cluster)
    }

    /// Evaluates a CSR that renews a kubelet's client certificate. A kubelet may request only its
    /// own name, even if Muster does not manage its node. Removed nodes may not renew.
    fn judge_renewal(&self, cluster: &Cluster, name: &str, claim: &CsrClaim) -> Judgement {
        let node = NodeName::parse(name).ok().and_then(|name| self.node_named(&cluster.id, &name));
        let decision = if node.is_some_and(|node| node.locked.is_some()) {
            deny(msg::csr_node_locked(&name))
        } else if cluster.is_rotating(muster_model::ca_rotation::SigningKey::Cluster) {
            // A stolen certificate must not be exchanged for one from the new CA.
            deny(msg::rotation_unfinished(&cluster.spec.name))
        } else if node.is_none() && NodeName::parse(name).is_ok_and(|it| cluster.past_names.revoked.contains_key(&it)) {
            let removed = self.removed_as(&cluster.id, name);
            deny(removed.map_or_else(|| msg::csr_name_revoked(&name), |it| msg::csr_node_removed(&name, &it.reason)))
        } else {
            client_request_mismatch(claim, name, &[NODES]).map_or(CsrDecision::Approve, deny)
        };
        node.map_or_else(|| Judgement::new(decision.clone()), |node| Judgement::for_node(node, None, decision.clone()))
    }

    fn judge_serving_request(&self, cluster: &Cluster, name: &str, claim: &CsrClaim) -> Judgement {
        let node = NodeName::parse(name).ok().and_then(|name| self.node_named(&cluster.id, &name));
        let Some((node, place)) = node.and_then(|node| Some((node, node.placement()?))) else {
            return Judgement::new(CsrDecision::Wait(msg::csr_node_unknown(&name)));
        };
        if node.locked.is_some() {
            return Judgement::for_node(node, None, deny(msg::csr_node_locked(&name)));
        }
        Judgement::for_node(node, None, serving(self, cluster, place, claim))
    }
}

/// Returns why the node may not use the CSR's bootstrap token now, or `None` if it may.
fn why_not_the_holder(node: &Node, request: &Request<'_>) -> Option<Message> {
    let token = &request.token.id;
    if node.locked.is_some() {
        Some(msg::csr_node_locked(&node.label()))
    } else if node.bootstrap_token.as_ref() != Some(token) || !request.token_is_valid() {
        Some(msg::csr_token_not_current(&token, &node.label()))
    } else if !node.has_verified_key() || node.steps.is_empty() || node.has_joined() {
        Some(msg::csr_node_not_joining(&node.label()))
    } else {
        None
    }
}

/// Returns how the CSR differs from what the node's kubelet would request with a bootstrap token,
/// or `None` if it matches.
fn bootstrap_request_mismatch(claim: &CsrClaim, cluster: &Cluster, (role, name): (Role, &NodeName)) -> Option<Message> {
    let group = bootstrap_group(&cluster.spec.name, role);
    client_request_mismatch(claim, name.as_str(), &["system:bootstrappers", &group])
}

/// Checks that the CSR is a valid kubelet client certificate request for node `name`, from a user
/// in `groups`. Returns the first mismatch, or `None` if there is none.
fn client_request_mismatch(claim: &CsrClaim, name: &str, groups: &[&str]) -> Option<Message> {
    let Some(content) = claim.content.as_ref().filter(|_| claim.is_bounded()) else {
        return Some(msg::csr_unreadable());
    };
    let user = format!("{NODE_USER}{name}");
    let groups: BTreeSet<&str> = groups.iter().copied().chain(["system:authenticated"]).collect();
    if claim.signer != CLIENT_SIGNER {
        Some(msg::csr_wrong_signer(&claim.signer, &CLIENT_SIGNER))
    } else if !claim.groups.iter().map(String::as_str).eq(groups) {
        Some(msg::csr_wrong_groups())
    } else if !has_usages(claim, "client auth") {
        Some(msg::csr_wrong_usages())
    } else if !has_subject(content, &user) {
        Some(msg::csr_wrong_subject(&user, &NODES))
    } else if !content.dns_names.is_empty() || !content.addresses.is_empty() || !content.others.is_empty() {
        Some(msg::csr_has_extensions())
    } else {
        None
    }
}

fn serving(state: &State, cluster: &Cluster, place: &Placement, claim: &CsrClaim) -> CsrDecision {
    let Some(content) = claim.content.as_ref().filter(|_| claim.is_bounded()) else {
        return deny(msg::csr_unreadable());
    };
    let user = format!("{NODE_USER}{}", place.name);
    if !claim.groups.contains(NODES) || !has_subject(content, &user) {
        return deny(msg::csr_wrong_requester(&user, &NODES));
    }
    if !has_usages(claim, "server auth") || !content.others.is_empty() {
        return deny(msg::csr_requests_too_much());
    }
    if content.dns_names.is_empty() && content.addresses.is_empty() {
        return deny(msg::csr_has_no_names());
    }
    if cluster.spec.check_name_for(place.role, &place.name).is_err() {
        return deny(msg::api_server_name(&place.name));
    }
    if let Some(name) = content.dns_names.iter().find(|name| name.as_str() != place.name.as_str()) {
        return deny(msg::csr_wrong_dns_name(&name, &place.name));
    }
    let known = state.serving_addresses(cluster, &cluster.spec);
    let mut decision = CsrDecision::Approve;
    for text in &content.addresses {
        match text.parse().map(|address| known.judge(place, address)) {
            Ok(CsrDecision::Approve) => {}
            Ok(denial @ CsrDecision::Deny(_)) => return denial,
            Ok(wait) => decision = wait,
            Err(_) => return deny(msg::csr_unreadable()),
        }
    }
    decision
}

/// Checks that the CSR has exactly the usages for `purpose`. Key encipherment is also allowed, for
/// RSA keys.
fn has_usages(claim: &CsrClaim, purpose: &str) -> bool {
    let needed = ["digital signature", purpose];
    let allowed = |usage: &String| needed.contains(&usage.as_str()) || usage == "key encipherment";
    needed.iter().all(|usage| claim.usages.contains(*usage)) && claim.usages.iter().all(allowed)
}

fn has_subject(content: &CsrContent, user: &str) -> bool {
    content.common_names == [user] && content.organizations == [NODES]
}
