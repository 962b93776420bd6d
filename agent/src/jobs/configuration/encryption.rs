//! Reads the API server's encryption configuration.

use muster_model::configuration::encryption::{Encryption, FLAG, KeyFingerprint};

use super::manifest::{self, parse};
use crate::host::Host;
use crate::host::content::{Content, read_content};
use crate::host::static_pods::API;

/// The `EncryptionConfiguration` file of an API server.
#[derive(PartialEq, Eq)]
pub(crate) struct Source {
    /// The path on the host.
    pub(crate) path: String,
    /// The content, or `None` if the file cannot be read.
    content: Option<Content>,
}

/// Finds the API server's encryption configuration in the files that `read` returns.
pub(crate) fn find(read: impl Fn(&str) -> Option<Content>) -> Option<Source> {
    let pod = parse(&String::from_utf8_lossy(&read(&API.manifest())?));
    let path = manifest::flag(&pod, FLAG)?;
    let path = manifest::path_on_host(&pod, path).unwrap_or_else(|| path.to_owned());
    Some(Source { content: read(&path), path })
}

pub(crate) fn load(source: Option<&Source>) -> Result<Encryption, String> {
    let Some(Source { path, content }) = source else { return Ok(Encryption::default()) };
    let content = content.as_ref().ok_or_else(|| format!("the encryption configuration {path} cannot be read"))?;
    Encryption::parse(&parse(&String::from_utf8_lossy(content)))
        .map_err(|why| format!("the encryption configuration {path} is invalid: {why}"))
}

/// Returns the keys of this node's API server, without their secrets. Returns none if its
/// encryption configuration is invalid.
pub(crate) fn fingerprints(host: &dyn Host) -> Vec<KeyFingerprint> {
    load(find(|path| read_content(host, path)).as_ref()).map(|it| it.fingerprints()).unwrap_or_default()
}
