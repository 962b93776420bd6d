//! Prevents changes to the API server's encryption configuration that make stored data unreadable.
//! `--overwrite-drift` does not bypass these checks.

use muster_model::Cause;
use muster_model::configuration::encryption::{FLAG, Key};

use super::change::Change;
use crate::host::Host;
use crate::host::content::{Content, read_content, read_text};
use crate::host::static_pods::API;
use crate::jobs::configuration::baseline::Baseline;
use crate::jobs::configuration::encryption::{find, load};
use crate::jobs::configuration::manifest::{self, parse};
use crate::jobs::failed;
use crate::report::JobResult;

/// The maximum number of keys that one error message names.
const KEYS_MAX: usize = 5;

fn describe(keys: &[Key]) -> String {
    keys.iter().take(KEYS_MAX).map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

/// Returns the value of `--encryption-provider-config` in an API server manifest.
fn flag(manifest: &str) -> Option<String> {
    manifest::flag(&parse(manifest), FLAG).map(str::to_owned)
}

/// The encryption keys that a change may remove.
#[derive(Clone, Copy)]
pub(super) enum Removable<'a> {
    /// The keys that the job lists as cleared.
    Cleared(&'a [Key]),
    /// All keys, if Muster delivered them according to this baseline. This is only for a change that
    /// is not applied: the server scans etcd later, immediately before the update.
    Delivered(&'a Baseline),
}

/// Fails if `change` could leave the API server unable to decrypt stored data, either now or after
/// `change` is rolled back.
pub(super) fn check(host: &dyn Host, change: &Change, removable: Removable<'_>) -> Result<(), JobResult> {
    let (live, next) = (find(|path| read_content(host, path)), find(|path| change.read(host, path)));
    if live == next {
        return Ok(());
    }
    let refuse = |why: String| failed(Cause::InvalidConfiguration, why);
    let (old, new) = (load(live.as_ref()).map_err(refuse)?, load(next.as_ref()).map_err(refuse)?);
    let is_delivered = |baseline: &Baseline| {
        let expected = baseline.rendered.get(&API.manifest()).and_then(|manifest| flag(manifest));
        live.as_ref().is_some_and(|live| baseline.is_unchanged(host, &live.path))
            && expected == flag(&read_text(host, &API.manifest()))
    };
    let cleared = match removable {
        Removable::Cleared(keys) => keys.to_vec(),
        Removable::Delivered(baseline) if is_delivered(baseline) => old.removed_in(&new),
        Removable::Delivered(_) => Vec::new(),
    };
    old.check_change(&new, &cleared).map_err(refuse)
}

/// Fails if the repair `change` would remove a key that the API server may have used.
pub(super) fn check_repair(host: &dyn Host, change: &Change) -> Result<(), JobResult> {
    let (manifest, restored) = (read_text(host, &API.manifest()), change.read(host, &API.manifest()));
    let configured = flag(&String::from_utf8_lossy(restored.as_ref().map_or(&[], |it| it.as_slice())));
    // With an invalid manifest or a misspelt flag, the API server has not run with other keys.
    let has_only_a_typo = manifest::images(&parse(&manifest)).is_empty()
        || (flag(&manifest).is_none() && configured.is_some_and(|path| manifest.contains(&path)));
    let live =
        find(
            |path| if has_only_a_typo && path == API.manifest() { restored.clone() } else { read_content(host, path) },
        );
    let next = find(|path| change.read(host, path));
    // Nor has it run with an invalid encryption configuration.
    let Some(old) = load(live.as_ref()).ok().filter(|_| live != next) else { return Ok(()) };
    load(next.as_ref())
        .and_then(|new| old.check_change(&new, &[]))
        .map_err(|why| failed(Cause::InvalidConfiguration, why))
}

/// Fails if `kubeadm upgrade` may drop the API server's `--encryption-provider-config` flag. Used
/// when the new manifest cannot be rendered in advance. `configured` is the flag's value in
/// `kubeadm-config`.
pub(super) fn check_flag_kept(host: &dyn Host, baseline: &Baseline, configured: Option<&str>) -> Result<(), JobResult> {
    let Some(live) = flag(&read_text(host, &API.manifest())) else { return Ok(()) };
    let expected = baseline.rendered.get(&API.manifest()).and_then(|manifest| flag(manifest));
    if configured == Some(live.as_str()) || expected.as_ref() == Some(&live) {
        return Ok(());
    }
    let message = format!("kubeadm would drop --{FLAG}={live} from the API server: add it to the cluster file");
    Err(failed(Cause::InvalidConfiguration, message))
}

/// Fails if rolling back an update could leave the API server unable to decrypt data that it stored
/// with the current encryption configuration. `read_restored` returns a file's content after the
/// rollback.
pub(super) fn check_rollback(host: &dyn Host, read_restored: impl Fn(&str) -> Option<Content>) -> Result<(), String> {
    let (live, restored) = (find(|path| read_content(host, path)), find(read_restored));
    if live == restored {
        return Ok(());
    }
    let unreadable = load(live.as_ref())?.unreadable_writers(&load(restored.as_ref())?);
    if unreadable.is_empty() {
        return Ok(());
    }
    Err(format!(
        "the API server may have stored data with {}, which the previous encryption configuration lacks",
        describe(&unreadable)
    ))
}
