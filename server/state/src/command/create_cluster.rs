use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{
    enrol::correct_queue,
    set_credentials::check_bounds,
    update_cluster::{check_roles, check_spec},
};
use crate::{
    ClusterId, NodeTokens, Reason, Refusal, State, TokenId, limits,
    record::{
        BootstrapToken, BootstrapTokenState, CaCertificate, Cluster, ClusterSpec, Credentials, Origin, PastNames,
        Purpose, Role, SealedSecret,
    },
    state::{Change, Context},
};

/// Makes a cluster's record with everything it will need, before any of its machines exists.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CreateCluster {
    /// Minted by the proposer.
    pub id: ClusterId,
    /// What the operator wrote.
    pub spec: ClusterSpec,
    /// Tokens for nodes that the operator named.
    pub tokens: NodeTokens,
    /// Whether the cluster is created or imported.
    pub origin: Origin,
    /// Public certificates.
    pub certificates: Vec<CaCertificate>,
    /// Public half of the service-account key, PEM.
    pub service_account_public: String,
    /// Sealed private keys by kubeadm's file name.
    pub keys: BTreeMap<String, SealedSecret>,
    /// The first certificate key, sealed.
    pub certificate_key: SealedSecret,
    /// Public id and sealed secret part of the token that `kubeadm init` creates.
    pub first_token: Option<(TokenId, SealedSecret)>,
    /// Lifetime of that token from init, milliseconds.
    pub first_token_ttl_ms: u64,
    /// The credentials of a cluster that is imported with a kubeconfig.
    pub credentials: Option<Credentials>,
    /// Why no control plane can be added, in a sentence. Empty if one can.
    pub workers_only: String,
}

impl CreateCluster {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<ClusterId, Refusal> {
        Self::check(&self.spec, state)?;
        self.check_parts(state)?;
        let (id, now_ms) = (self.id.clone(), context.now_ms);
        let first_token = self.first_token.map(|(token, secret)| {
            let record = BootstrapToken {
                id: token.clone(),
                cluster: id.clone(),
                purpose: Purpose::JoinCommand(Role::Worker),
                secret,
                created_ms: now_ms,
                ttl_ms: self.first_token_ttl_ms,
                expires_ms: 0,
                state: BootstrapTokenState::Minted,
                differs: None,
                deleted_ms: 0,
                renewal_ms: 0,
                kubelet_certificates: None,
                requests: Vec::new(),
            };
            state.bootstrap_tokens.insert(token.clone(), record);
            token
        });
        let message = format!("cluster {} at {} was {}", self.spec.name, self.spec.kubernetes.endpoint, self.origin);
        let cluster = Cluster {
            id: id.clone(),
            spec: self.spec,
            revision: 1,
            origin: self.origin,
            created_ms: now_ms,
            certificates: self.certificates,
            service_account_public: self.service_account_public,
            keys: self.keys,
            certificate_key: self.certificate_key,
            certificates_uploaded_ms: 0,
            certificates_ending: false,
            first_token,
            permits: BTreeMap::new(),
            initialised: self.origin == Origin::Imported,
            link: None,
            health: crate::record::ClusterHealth::default(),
            rbac_installed: false,
            requests_told: None,
            etcd: None,
            credentials: self.credentials,
            workers_only: limits::clip(&self.workers_only),
            manifests: None,
            snapshots: crate::record::Snapshots::default(),
            operators_bound: false,
            upkeep: crate::record::ClusterUpkeep::default(),
            maintenance: crate::record::maintenance::ClusterMaintenance::default(),
            past_names: PastNames::default(),
            renewals: BTreeMap::new(),
        };
        state.clusters.insert(id.clone(), cluster);
        state.event(false, Reason::ClusterCreated, message, Some(id.clone()), None);
        state.changes.push(Change::Cluster(id.clone()));
        state.take_node_tokens(&id, self.tokens, context);
        correct_queue(state);
        Ok(id)
    }

    /// Checks all that comes with the spec: id, credentials, tokens and sealed secrets.
    fn check_parts(&self, state: &State) -> Result<(), Refusal> {
        if state.clusters.contains_key(&self.id) {
            return Err(Refusal::Exists { kind: "cluster".into(), name: self.id.to_string() });
        }
        self.check_credentials()?;
        check_roles(&self.spec, &self.workers_only)?;
        state.check_node_tokens(&self.spec, &self.tokens)?;
        let token_secret = self.first_token.as_ref().map(|(_, secret)| secret);
        let credentials = self.credentials.as_ref().map(|credentials| &credentials.secret);
        state.check_sealed(self.keys.values().chain([&self.certificate_key]).chain(token_secret).chain(credentials))?;
        if let Some((token, _)) = &self.first_token
            && state.bootstrap_tokens.contains_key(token)
        {
            return Err(Refusal::Exists { kind: "bootstrap token".into(), name: token.to_string() });
        }
        Ok(())
    }

    fn check_credentials(&self) -> Result<(), Refusal> {
        match &self.credentials {
            Some(_) if self.origin != Origin::Imported => {
                Err(Refusal::invalid("kubeconfig", "only an imported cluster has one"))
            }
            None => Ok(()),
            Some(credentials) => check_bounds(credentials),
        }
    }

    /// Checks whether a cluster with that spec would be refused now, before keys are generated for
    /// it. Changes nothing.
    pub fn check(spec: &ClusterSpec, state: &State) -> Result<(), Refusal> {
        check_spec(spec)?;
        if state.cluster_named(&spec.name).is_some() {
            return Err(Refusal::Exists { kind: "cluster".into(), name: spec.name.clone() });
        }
        if state.clusters.len() >= limits::CLUSTERS_MAX {
            return Err(Refusal::full("clusters", limits::CLUSTERS_MAX));
        }
        Ok(())
    }
}
