//! The `files:` of a cluster file, which Muster stores encrypted and delivers to nodes.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{ClusterSpec, check::Faults, is_default};

/// The maximum number of managed files in a cluster.
pub const FILES_MAX: usize = 32;
/// The maximum total size of a cluster's managed files, in bytes. One job's payload holds them all.
pub const FILES_BYTES_MAX: usize = 256 * 1024;
/// The `source` of a file whose stored content is kept.
pub const STORED_SOURCE: &str = "sealed://";
const PATH_MAX: usize = 200;
const ROOT: &str = "/etc/kubernetes/";
/// The path prefixes below [`ROOT`] that belong to kubeadm or Muster.
const RESERVED: [&str; 8] =
    ["manifests/", "muster/", "tmp/", "pki/ca.", "pki/sa.", "pki/apiserver", "pki/front-proxy", "pki/etcd/"];
const DEFAULT_MODE: u32 = 0o600;

/// A file that Muster delivers to nodes, such as an audit policy.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ManagedFile {
    /// The absolute path on the nodes, below `/etc/kubernetes`.
    pub path: String,
    /// The file with the content, relative to the cluster file. The CLI reads it and sends the
    /// content separately, because specs are stored unencrypted. `sealed://` keeps the stored content.
    pub source: String,
    /// The permission bits in octal, such as `"0644"`. Empty means `0600`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub mode: String,
    /// The pools that get the file. Empty means all control plane pools.
    #[serde(default, skip_serializing_if = "is_default")]
    pub pools: Vec<String>,
}

impl ManagedFile {
    /// Returns the permission bits. An invalid `mode`, which validation rejects, yields `0o600`.
    #[must_use]
    pub fn permissions(&self) -> u32 {
        self.parse_mode().unwrap_or(DEFAULT_MODE)
    }

    fn parse_mode(&self) -> Option<u32> {
        if self.mode.is_empty() {
            return Some(DEFAULT_MODE);
        }
        u32::from_str_radix(&self.mode, 8).ok().filter(|mode| mode & !0o644 == 0 && mode & 0o400 != 0)
    }
}

fn check_path(path: &str) -> Result<(), String> {
    let is_name = |name: &str| {
        !name.is_empty()
            && !name.starts_with('.')
            && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._+-".contains(&byte))
    };
    let Some(rest) = path.strip_prefix(ROOT).filter(|rest| path.len() <= PATH_MAX && rest.split('/').all(is_name))
    else {
        return Err(format!(
            "must be a file path below {ROOT} of at most {PATH_MAX} characters (letters, digits and ._+-/), in which \
             no file or directory name starts with a dot"
        ));
    };
    let is_reserved = RESERVED.iter().any(|prefix| format!("{rest}/").starts_with(prefix))
        || rest == "pki"
        || (!rest.contains('/') && rest.ends_with(".conf"));
    if is_reserved {
        return Err(format!("{path} belongs to kubeadm or Muster: choose another path, such as {ROOT}files/NAME"));
    }
    Ok(())
}

impl ClusterSpec {
    /// Returns the names under which the content of the managed files, and of the files that the host
    /// settings name, is sent and stored.
    #[must_use]
    pub fn content_keys(&self) -> BTreeSet<String> {
        self.files
            .iter()
            .map(|file| file.path.clone())
            .chain(self.host_sources().iter().map(crate::host::Source::key))
            .collect()
    }

    pub(crate) fn check_files(&self, faults: &mut Faults) {
        if self.files.len() > FILES_MAX {
            return faults.add("spec.files", format!("has more than {FILES_MAX} entries"));
        }
        let mut paths = BTreeSet::new();
        for (at, file) in self.files.iter().enumerate() {
            let field = |name: &str| format!("spec.files[{at}].{name}");
            faults.check(&field("path"), check_path(&file.path));
            let is_below = |other: &ManagedFile| file.path.starts_with(&format!("{}/", other.path));
            if !paths.insert(&file.path) || self.files.iter().any(is_below) {
                faults.add(&field("path"), "duplicates another file's path, or uses that path as a directory");
            }
            if file.source.is_empty() || file.source.len() > PATH_MAX {
                faults.add(&field("source"), format!("must be a local path of 1 to {PATH_MAX} bytes"));
            }
            if file.parse_mode().is_none() {
                faults.add(&field("mode"), "must be a quoted octal mode from \"0400\" to \"0644\", not executable");
            }
            for pool in file.pools.iter().filter(|pool| !self.pools.is_empty() && self.pool(pool).is_none()) {
                faults.add(&field("pools"), format!("there is no pool {pool:?}"));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn managed_files_cannot_replace_kubeadm_files_or_leave_etc_kubernetes() {
        for path in ["audit/policy.yaml", "pki/oidc-ca.crt", "patches/kube-apiserver+json.json", "enc/a.conf"] {
            assert_eq!(check_path(&format!("{ROOT}{path}")), Ok(()), "{path}");
        }
        for path in ["", "../passwd", "a//b", "a/", "manifests", "manifests/x.yaml", "admin.conf", "pki", "pki/ca.key"]
        {
            assert!(check_path(&format!("{ROOT}{path}")).is_err(), "{path}");
        }
        assert!(check_path("/etc/cron.d/job").is_err());
    }

    #[test]
    fn managed_files_cannot_be_executable_or_writable_by_others() {
        let mode = |mode: &str| ManagedFile { mode: mode.to_owned(), ..ManagedFile::default() }.parse_mode();
        assert_eq!([mode(""), mode("0644"), mode("400")], [Some(0o600), Some(0o644), Some(0o400)]);
        assert_eq!([mode("0755"), mode("0666"), mode("0"), mode("rw")], [None; 4]);
    }
}
