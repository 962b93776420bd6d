//! The command that starts a conversion, and the end of one.

use serde::{Deserialize, Serialize};

use super::Conversion;
use crate::{
    ClusterId, Reason, Refusal, State,
    command::StartRollout,
    limits,
    message::msg,
    record::{CaCertificate, Cluster, Generation, SealedSecret},
    state::Context,
};

/// kubeadm's file name of the etcd CA's key.
const ETCD_CA_KEY: &str = "etcd/ca.key";
/// The files with which every API server reaches an external etcd. With a local etcd, each has its own.
const ETCD_CLIENT_FILES: [&str; 2] = ["apiserver-etcd-client.crt", "apiserver-etcd-client.key"];
/// The maximum number of a conversion's generations: its own, and one that moves the nodes to the endpoint.
const GENERATIONS_MAX: usize = 2;

/// Starts to convert a cluster to kubeadm's layout. [`StartRollout`] continues a conversion that was cancelled.
///
/// The server that submits this command has derived the settings from the nodes' reports, and has validated them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ConvertCluster {
    /// The spec revision that was planned.
    pub revision: u64,
    /// The conversion.
    pub conversion: Conversion,
    /// The conversion's generation, which keeps the endpoint, and the one that changes it, if any.
    pub generations: Vec<Generation>,
    /// The CA of the etcd services, unless Muster has it already or etcd stays as it is.
    pub etcd_ca: Option<EtcdCa>,
    /// The rollout, which names the cluster and has no releases.
    pub rollout: StartRollout,
}

/// The CA of a cluster's etcd.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EtcdCa {
    /// The file `etcd/ca.crt`.
    pub certificate: CaCertificate,
    /// The file `etcd/ca.key`.
    pub key: SealedSecret,
}

impl ConvertCluster {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        self.check(state)?;
        let next = self.preview(state)?;
        self.rollout.check(state, &next)?;
        *state.cluster_mut(&self.rollout.cluster)? = next;
        // Restored from an earlier backup, the fleet would lack the key of the etcd CA.
        state.request_backup();
        self.rollout.start(state, context.now_ms);
        Ok(())
    }

    /// Returns the cluster's record as it would be after this command, without its rollout.
    pub fn preview(&self, state: &State) -> Result<Cluster, Refusal> {
        let mut cluster = state.cluster(&self.rollout.cluster)?.clone();
        cluster.configuration.supersede(self.generations.clone());
        let workers_only = limits::clip(&self.conversion.workers_only);
        cluster.configuration.conversion = Some(Box::new(Conversion { workers_only, ..self.conversion.clone() }));
        if let Some(EtcdCa { certificate, key }) = self.etcd_ca.clone() {
            cluster.certificates.retain(|stored| stored.name != certificate.name);
            cluster.certificates.push(certificate);
            cluster.keys.insert(ETCD_CA_KEY.to_owned(), key);
        }
        Ok(cluster)
    }

    /// Checks all that [`StartRollout::check`] does not, without changing the state.
    pub fn check(&self, state: &State) -> Result<(), Refusal> {
        let cluster = state.cluster(&self.rollout.cluster)?;
        let configuration = &cluster.configuration;
        if cluster.revision != self.revision {
            let name = cluster.spec.name.clone();
            return Err(Refusal::Changed { kind: "cluster".into(), name, now: cluster.revision });
        } else if let Some(running) = cluster.maintenance.running() {
            return Err(Refusal::invalid("cluster", msg::rollout_in_progress(&running.target())));
        } else if let Some(why) = cluster.unfinished_conversion() {
            return Err(Refusal::invalid("cluster", why));
        } else if !cluster.initialised || !configuration.pending.is_empty() || !configuration.moves.is_empty() {
            return Err(Refusal::invalid("cluster", msg::conversion_needs_applied_file()));
        }
        let (published, first) = (&configuration.published, self.conversion.generation);
        let is_next = (published.number + 1..=published.number + 1 + limits::SKIPPED_GENERATIONS_MAX).contains(&first);
        let is_valid = is_next
            && self.generations.len() <= GENERATIONS_MAX
            && self.generations.iter().zip(first..).all(|(it, number)| it.number == number && !it.started)
            && self.generations.first().is_some_and(|it| it.settings.endpoint == published.settings.endpoint);
        if !is_valid {
            return Err(Refusal::invalid("generations", msg::generations_out_of_order()));
        }
        let next = self.preview(state)?;
        if self.conversion.layout.etcd.is_some() && !next.keys.contains_key(ETCD_CA_KEY) {
            return Err(Refusal::invalid("etcd_ca", msg::conversion_needs_etcd_ca()));
        }
        next.converted_spec().iter().try_for_each(|spec| state.check_virtual_ip_is_free(spec))?;
        let files = self.generations.iter().flat_map(|generation| &generation.files);
        state.check_sealed(files.chain(self.etcd_ca.iter().map(|ca| &ca.key)))
    }
}

impl State {
    /// Gives the cluster its converted spec, if the generation that has just been published is a conversion's.
    pub(crate) fn complete_conversion(&mut self, id: &ClusterId) {
        let Some(cluster) = self.clusters.get(id) else { return };
        let published = cluster.configuration.conversion_in(cluster.configuration.published.number);
        let Some((conversion, spec)) = published.cloned().zip(cluster.converted_spec()) else { return };
        let (virtual_ips, now_ms) = (self.virtual_ips_to_remember(cluster), self.now_ms);
        let Some(cluster) = self.clusters.get_mut(id) else { return };
        (cluster.spec, cluster.former_virtual_ips, cluster.configuration.conversion) = (spec, virtual_ips, None);
        cluster.revision += 1;
        // Joining control planes need more permissions than workers.
        cluster.rbac_installed &= cluster.workers_only == conversion.workers_only;
        cluster.workers_only = conversion.workers_only;
        if conversion.layout.etcd.is_some() {
            cluster.certificates.retain(|it| !ETCD_CLIENT_FILES.contains(&it.name.as_str()));
            cluster.keys.retain(|name, _| !ETCD_CLIENT_FILES.contains(&name.as_str()));
        }
        if conversion.layout.etcd.is_some() || cluster.configuration.converted_ms == 0 {
            cluster.configuration.converted_ms = now_ms;
            // Its snapshot can no longer be restored.
            cluster.snapshots.last_drill = None;
        }
        let text = msg::cluster_converted(&cluster.spec.name);
        self.event(false, Reason::ClusterConfigured, text, Some(id.clone()), None);
        self.reopen_failed_preflights(id);
        self.request_backup();
        self.touch_cluster(id);
    }
}
