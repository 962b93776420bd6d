//! Makes a containerd that Muster did not configure read the registries' directory, for `editRuntimeConfig`.
//!
//! The file remains the site's, so its later changes are never undone. They are drift only if they remove the setting.

use std::io;
use std::os::unix::fs::PermissionsExt as _;

use zeroize::Zeroizing;

use super::{Convergence, cannot_apply};
use crate::host::content::{file_sha256, sha256};
use crate::instruction::JobKind;
use crate::jobs::configuration::host::{RuntimeConfigEdit, Subsystem};
use crate::jobs::configuration::registry_hosts::{CONFIG, with_hosts_dir};
use crate::jobs::update::runtime::SOCKET;
use crate::jobs::write_failure;
use crate::report::JobResult;

/// What a missing file amounts to. Every containerd that serves the CRI reads this version.
const EMPTY_CONFIG: &str = "version = 2\n";

fn cannot_edit(why: &str) -> JobResult {
    cannot_apply(format!("editRuntimeConfig cannot be applied, because {CONFIG} {why}"))
}

impl Convergence<'_> {
    /// Edits containerd's configuration, or undoes that. A restart of containerd must follow.
    pub(super) async fn runtime_config(&mut self) -> Result<(), JobResult> {
        let settings = &self.desired.settings;
        if settings.edit_runtime_config && !settings.registries.is_empty() {
            self.edit_runtime_config().await
        } else {
            self.restore_runtime_config()
        }
    }

    async fn edit_runtime_config(&mut self) -> Result<(), JobResult> {
        let (job, host) = (self.job, self.job.host);
        let original = match host.read(CONFIG).and_then(|it| String::from_utf8(it).map_err(io::Error::other)) {
            Ok(text) => Some(Zeroizing::new(text)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            Err(error) => return Err(cannot_edit(&format!("cannot be read: {error}"))),
        };
        // `install-software` writes the file of a containerd that does not run yet.
        if original.is_none() && job.job.kind != JobKind::UpdateHost && !host.answers(SOCKET).await {
            return Ok(());
        }
        let text = original.as_ref().map_or(EMPTY_CONFIG, |text| text.as_str());
        let edited = with_hosts_dir(text, |directory| host.is_nonempty_dir(directory));
        let Some(edited) = edited.map_err(|why| cannot_edit(&why))? else { return Ok(()) };
        if let Some(target) = host.link_target(CONFIG) {
            return Err(cannot_edit(&format!("is a link: set registry.config_path in {target}")));
        } else if original.is_some() {
            job.save_copy_of_runtime_config()?;
        }
        let original = original.map(|text| text.to_string());
        self.record.runtime_config = Some(RuntimeConfigEdit { original, sha256: sha256(edited.as_bytes()) });
        self.change_runtime_config(Some(&edited), &format!("[host] setting config_path in {CONFIG}"))
    }

    fn restore_runtime_config(&mut self) -> Result<(), JobResult> {
        let Some(edit) = self.record.runtime_config.clone() else { return Ok(()) };
        if file_sha256(self.job.host, CONFIG) == Some(edit.sha256) {
            self.change_runtime_config(edit.original.as_deref(), &format!("[host] restoring {CONFIG}"))?;
        } else {
            self.job.reporter.line(format!("[host] keeping {CONFIG}, which has changed since its edit"));
        }
        self.record.runtime_config = None;
        self.save()
    }

    /// Replaces the file with `text`, or removes it. Keeps its mode, because it may hold passwords.
    fn change_runtime_config(&mut self, text: Option<&str>, line: &str) -> Result<(), JobResult> {
        let host = self.job.host;
        let metadata = host.open_regular(CONFIG).and_then(|file| file.metadata());
        let mode = metadata.map_or(0o600, |it| it.permissions().mode() & 0o777);
        self.record.needs_runtime_restart = true;
        self.begin_change(Subsystem::Registries, line)?;
        let changed = text.map_or_else(|| host.remove(CONFIG), |it| host.write_atomic(CONFIG, mode, it.as_bytes()));
        changed.map_err(write_failure(CONFIG))
    }
}
