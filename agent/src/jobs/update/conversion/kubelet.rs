//! The `convert-kubelet` job, which moves a running kubelet to the files that kubeadm writes, with the same settings.
//!
//! The kubelet's unit stays, with its dependencies and its hardening. kubeadm's drop-in replaces its command.

use muster_model::Cause;
use muster_model::configuration::Part;
use muster_model::configuration::kubelet_overrides::{Overrides, missing_fields};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::time::Instant;

use super::{pki, refusal};
use crate::host::boot::boot_id;
use crate::host::content::read_text;
use crate::host::{Container, Host};
use crate::jobs::configuration::layout::{self, ForeignKubelet};
use crate::jobs::configuration::manifest::parse;
use crate::jobs::configuration::{Scope, kubelet_overrides};
use crate::jobs::kubeadm::certificates::PKI;
use crate::jobs::kubeadm::change_detection::{KUBELET_CONFIG, KUBELET_FLAGS};
use crate::jobs::kubeadm::units::{KUBEADM_DROP_IN, kubeadm_drop_in};
use crate::jobs::update::change::Change;
use crate::jobs::update::effects::{Deviation, Goal, KubeletFiles};
use crate::jobs::update::installed::with_header;
use crate::jobs::update::{OUTAGE_TIMEOUT, Upgrade, kubelet_flags};
use crate::jobs::{failed, write_failure};
use crate::report::{JobResult, Observations};

/// The record of the kubelet before its restart. It exists until the change is committed or rolled back.
const BEFORE: &str = "/etc/kubernetes/muster/conversion/kubelet.json";

/// The content of [`BEFORE`].
#[derive(Serialize, Deserialize)]
struct Before {
    /// The `/configz`, with kubeadm's paths. `None` if this node cannot read it.
    settings: Option<Value>,
    boot_id: String,
    /// The IDs of the running containers.
    containers: Vec<String>,
}

/// Replaces the PKI directory `old`, if it is not empty, with kubeadm's in the paths in `text`.
fn with_kubeadms_paths(text: &str, old: &str) -> String {
    if old.is_empty() { text.to_owned() } else { text.replace(&format!("{old}/"), &format!("{PKI}/")) }
}

fn settings_with_kubeadms_paths(settings: &Value, old: &str) -> Value {
    serde_json::from_str(&with_kubeadms_paths(&settings.to_string(), old)).unwrap_or_default()
}

/// Returns the fields of `wanted` that have another value in `found`, except those that a flag overrides.
fn differing_fields(wanted: &Value, found: &Value, overrides: &Overrides) -> Vec<String> {
    let mut fields = missing_fields(&Value::Null, wanted, found);
    fields.retain(|field| {
        let pointer = format!("/{}/", field.replace('.', "/"));
        !overrides.keys().any(|other| !other.is_empty() && pointer.starts_with(&format!("{other}/")))
    });
    fields
}

/// Describes how the command line of the running kubelet differs from that of kubeadm's drop-in.
fn foreign_command(host: &dyn Host) -> Option<Deviation> {
    if host.process_id("kubelet").is_none() {
        return Some(Deviation::Transient("the kubelet does not run".to_owned()));
    }
    let why = format!("the kubelet does not read {KUBELET_CONFIG}: see `systemctl cat kubelet` for another ExecStart");
    ForeignKubelet::find(host).map(|_| Deviation::Permanent(why))
}

impl Upgrade<'_> {
    /// Runs `convert-kubelet`.
    pub(in crate::jobs::update) async fn convert_kubelet(&self) -> Result<Observations, JobResult> {
        let host = self.host;
        self.phase("plan");
        self.check_machine()?;
        host.remove(BEFORE).map_err(write_failure(BEFORE))?;
        // Only the running kubelet shows which files it reads. After a reboot, it may start later than the agent.
        let started_at = Instant::now();
        while host.process_id("kubelet").is_none() {
            self.pause(started_at, OUTAGE_TIMEOUT, Cause::KubeletUnhealthy, "the kubelet does not run").await?;
        }
        self.save_layout().await?;
        let change = Box::pin(self.plan_configuration(Scope::Kubelet)).await?;
        self.deadline().check_before("converting the kubelet")?;
        pki::convert(host).map_err(write_failure(PKI))?;
        if let Some(kubelet) = ForeignKubelet::find(host) {
            let settings = Box::pin(self.settings_before(&kubelet)).await?;
            let containers = self.container_ids().await?;
            let before = serde_json::json!(Before { settings, boot_id: boot_id(host), containers });
            host.write_atomic(BEFORE, 0o600, before.to_string().as_bytes()).map_err(write_failure(BEFORE))?;
        }
        let restarted = change.describe_restarts();
        if change.restarts_kubelet {
            Box::pin(self.awaiting_pods(Box::pin(self.apply(change)))).await?;
        } else {
            Box::pin(self.apply(change)).await?;
        }
        host.remove(BEFORE).map_err(write_failure(BEFORE))?;
        let observed = Box::pin(self.observe(Goal::KubeletUnit)).await?;
        Ok(observed.done(format!("the node has kubeadm's layout; restarted: {restarted}")))
    }

    /// Adds to `change`, which has the rendered configuration, the flags and the drop-in with which `kubelet` reads it.
    /// Fails if a setting would change, because some changes restart all containers, and a rollback does so again.
    pub(in crate::jobs::update) async fn add_kubelet_unit(
        &self,
        change: &mut Change,
        kubelet: &ForeignKubelet,
        next: &Part,
    ) -> Result<(), JobResult> {
        let old_pki = Box::pin(layout::observe(self.host)).await.pki_directory;
        let mut flags = kubelet.local_flags();
        flags.retain(|flag| next.flags.iter().all(|other| other.name != flag.name));
        flags.iter_mut().for_each(|flag| flag.value = with_kubeadms_paths(&flag.value, &old_pki));
        flags.extend(next.flags.iter().cloned());
        let flags = kubelet_flags::edit("", &[], &flags).map_err(refusal)?.unwrap_or_default();

        let rendered = parse(&String::from_utf8_lossy(&change.read(self.host, KUBELET_CONFIG).unwrap_or_default()));
        let overrides = kubelet_overrides::all(self.host, &flags);
        let in_file = settings_with_kubeadms_paths(&Value::Object(kubelet.shared_fields()), &old_pki);
        let mut fields = differing_fields(&in_file, &rendered, &overrides);
        if let Some(running) = Box::pin(self.settings_before(kubelet)).await? {
            fields.extend(differing_fields(&rendered, &running, &overrides));
        }
        fields.sort();
        fields.dedup();
        if !fields.is_empty() {
            let message = format!(
                "the conversion would change the kubelet's {}: give the kubelet and the cluster file the same values",
                fields.join(", ")
            );
            return Err(failed(Cause::LocalChanges, message));
        }
        change.write(KUBELET_FLAGS, 0o600, flags.as_bytes());
        change.write(KUBEADM_DROP_IN, 0o644, with_header(&kubeadm_drop_in(&kubelet.binary)).as_bytes());
        change.restarts_kubelet = true;
        Ok(())
    }

    /// Reads the `/configz` of `kubelet`, with kubeadm's paths. Returns `None` if this node can never read it.
    async fn settings_before(&self, kubelet: &ForeignKubelet) -> Result<Option<Value>, JobResult> {
        let files = KubeletFiles { config: kubelet.config.to_string(), flags: String::new() };
        let started_at = Instant::now();
        loop {
            match Box::pin(self.running_kubelet_configuration(&files)).await {
                Ok(settings) => return Ok(Some(Box::pin(self.with_new_paths(&settings)).await)),
                Err(Deviation::Permanent(why)) => {
                    self.reporter.line(format!("[observe] only the kubelet's files are compared, because {why}"));
                    return Ok(None);
                }
                Err(Deviation::Transient(why)) => {
                    self.pause(started_at, OUTAGE_TIMEOUT, Cause::KubeletUnhealthy, &why).await?;
                }
            }
        }
    }

    async fn with_new_paths(&self, settings: &Value) -> Value {
        settings_with_kubeadms_paths(settings, &layout::observe(self.host).await.pki_directory)
    }

    async fn container_ids(&self) -> Result<Vec<String>, JobResult> {
        Ok(self.running_containers().await?.into_iter().map(|Container { id, .. }| id).collect())
    }

    /// Describes how the running system differs from [`Goal::KubeletUnit`].
    pub(in crate::jobs::update) async fn unconverted_kubelet(&self) -> Result<Option<Deviation>, JobResult> {
        let host = self.host;
        if let Some(deviation) = foreign_command(host) {
            return Ok(Some(deviation));
        } else if host.link_target(PKI).is_some() {
            return Ok(Some(Deviation::Permanent(format!("{PKI} is still a symlink"))));
        }
        let Ok(before) = serde_json::from_str::<Before>(&read_text(host, BEFORE)) else { return Ok(None) };
        if let Some(old) = &before.settings {
            let new = match Box::pin(self.running_kubelet_configuration(&KubeletFiles::read(host))).await {
                Ok(new) => Box::pin(self.with_new_paths(&new)).await,
                Err(Deviation::Transient(why) | Deviation::Permanent(why)) => {
                    return Ok(Some(Deviation::Transient(why)));
                }
            };
            let mut fields =
                [missing_fields(&Value::Null, old, &new), missing_fields(&Value::Null, &new, old)].concat();
            fields.sort();
            fields.dedup();
            if !fields.is_empty() {
                let why = format!("the kubelet's /configz has another {} than before", fields.join(", "));
                return Ok(Some(Deviation::Permanent(why)));
            }
            self.reporter.line("[observe] the kubelet's /configz has the same settings as before".to_owned());
        }
        // Single containers end by themselves. A kubelet that no longer recognises them restarts all.
        let running = self.container_ids().await?;
        let (all, ended) =
            (before.containers.len(), before.containers.iter().filter(|id| !running.contains(id)).count());
        let has_restarted_them = before.boot_id == boot_id(host) && ended > 1 && ended * 2 > all;
        let why = format!("the kubelet has restarted {ended} of {all} containers: see `journalctl -u kubelet`");
        Ok(has_restarted_them.then_some(Deviation::Permanent(why)))
    }
}
