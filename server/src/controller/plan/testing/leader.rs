//! A simulation of the controllers that the Muster leader runs against a cluster's API. It proposes
//! the same commands as `crate::kubernetes`.

use muster_state::{
    command::{
        AdvanceCertsSecret, AdvanceTokens, CertificatesStep, DecideCsr, EtcdObserved, ObserveEtcd, RecordApiAccess,
        ReplaceCertificateKey, TokenStep,
    },
    csr::{CLIENT_SIGNER, CsrClaim, CsrContent, CsrDecision, NextAction},
    record::{LinkCondition, WatchedMember},
};

use super::*;

/// The CSRs of the cluster, by name.
#[derive(Clone, Default)]
pub struct Requests {
    pub pending: BTreeMap<String, CsrClaim>,
    pub approved: BTreeSet<String>,
}

/// Returns the CSR that the kubelet of a node with this role submits with a bootstrap token.
pub fn claim(name: &str, role: &str, token: &str) -> CsrClaim {
    let group = &format!("system:bootstrappers:muster:demo:{role}");
    let texts = |texts: &[&str]| texts.iter().map(|text| (*text).to_owned()).collect();
    let content = CsrContent {
        common_names: vec![format!("system:node:{name}")],
        organizations: vec!["system:nodes".into()],
        ..CsrContent::default()
    };
    CsrClaim {
        signer: CLIENT_SIGNER.into(),
        user: format!("system:bootstrap:{token}"),
        groups: texts(&["system:bootstrappers", group, "system:authenticated"]),
        usages: texts(&["digital signature", "client auth"]),
        content: Some(content),
        node_is_ready: false,
    }
}

impl World {
    /// Gives Muster the key of etcd's CA, with which it can remove members.
    pub fn add_etcd_key(&mut self) {
        let cluster = self.state.clusters.get_mut(&self.cluster).unwrap();
        cluster.keys.insert("etcd/ca.key".into(), sealed());
        cluster.certificates.push(CaCertificate { name: "etcd/ca.crt".into(), ..cluster.certificates[0].clone() });
    }

    /// Runs the leader's simulated Kubernetes controllers and its etcd membership check once.
    pub fn lead(&mut self) {
        if !self.state.clusters[&self.cluster].initialised {
            return;
        }
        let condition = if self.api_is_up { LinkCondition::Connected } else { LinkCondition::Unreachable };
        let link = RecordApiAccess {
            cluster: self.cluster.clone(),
            condition,
            message: String::new(),
            cluster_info_public: None,
        };
        if link.changes_state(&self.state) {
            self.state.apply_command(self.now_ms, link).unwrap();
        }
        if !self.api_is_up {
            return self.observe_etcd(EtcdObserved::Nothing("it has no quorum".into()));
        }
        self.reconcile_certificates();
        self.reconcile_tokens();
        self.decide_requests();
        let watched = |member: &EtcdMember| WatchedMember {
            member: member.clone(),
            healthy: !member.name.is_empty() && !self.etcd_down.contains(&member.id),
            version: String::new(),
        };
        if !self.etcd.is_empty() {
            self.observe_etcd(EtcdObserved::Members(self.etcd.iter().map(watched).collect()));
        }
    }

    /// Records an observation of etcd, unless it changes nothing.
    pub fn observe_etcd(&mut self, seen: EtcdObserved) {
        let command = ObserveEtcd { cluster: self.cluster.clone(), after: self.state.last_event, seen };
        if command.changes_state(&self.state) {
            self.state.apply_command(self.now_ms, command).unwrap();
        }
    }

    fn reconcile_certificates(&mut self) {
        let (cluster, record) = (self.cluster.clone(), &self.state.clusters[&self.cluster]);
        let command: Command = match self.state.is_join_window_open(&cluster, self.now_ms) {
            true if !record.has_certificates(self.now_ms) => {
                AdvanceCertsSecret { cluster, to: CertificatesStep::Uploaded }.into()
            }
            false if record.certificates_uploaded_ms != 0 => {
                ReplaceCertificateKey { cluster, certificate_key: sealed() }.into()
            }
            false if record.certificates_ending => AdvanceCertsSecret { cluster, to: CertificatesStep::Removed }.into(),
            true | false => return,
        };
        self.state.apply_command(self.now_ms, command).unwrap();
    }

    fn reconcile_tokens(&mut self) {
        let (state, now_ms) = (&self.state, self.now_ms);
        let cluster = &state.clusters[&self.cluster];
        let is_free = |id: &&TokenId| {
            let holder = state.bootstrap_tokens[*id].purpose.node();
            !holder.is_some_and(|node| state.nodes[node].has_name_conflict())
        };
        let new: Vec<_> = state.tokens_to_create(cluster, now_ms).filter(is_free).cloned().collect();
        let ended: Vec<_> = state.tokens_to_delete(cluster).cloned().collect();
        let old: Vec<_> =
            state.tokens_to_renew(&self.cluster, now_ms, |it| self.attached.contains(&it.id)).cloned().collect();
        use TokenStep::{Deleted, Offered, Present, Renewed, Renewing};
        for (tokens, to) in [(&new, Offered), (&new, Present), (&ended, Deleted), (&old, Renewing), (&old, Renewed)] {
            if !tokens.is_empty() {
                let command = AdvanceTokens { cluster: self.cluster.clone(), tokens: tokens.clone(), to };
                self.state.apply_command(now_ms, command).unwrap();
            }
        }
    }

    fn decide_requests(&mut self) {
        for (name, claim) in self.requests.pending.clone() {
            if self.state.next_csr_action(&self.cluster, &name, &claim, self.now_ms) != NextAction::Decide {
                continue;
            }
            let (cluster, digest) = (self.cluster.clone(), Digest([1; 32]));
            let command = DecideCsr { cluster, uid: name.clone(), name: name.clone(), digest, claim };
            match self.state.apply_command(self.now_ms, command).unwrap() {
                CsrDecision::Hold(_) => continue,
                CsrDecision::Approve => self.requests.approved.extend([name.clone()]),
                CsrDecision::Deny(_) | CsrDecision::Wait(_) | CsrDecision::Ignore => {}
            }
            self.requests.pending.remove(&name);
        }
    }
}
