//! Saves the fleet's server list in the context after each command, so that later commands can fail
//! over if a server is down.

use super::edit::{EditError, edit};
use super::{Context, name_of, path_of};
use crate::common_args::Globals;
use crate::environment::Environment;

/// The metadata of one response.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ResponseMetadata {
    /// The URLs of the voting servers. Empty if the response did not list them, or if the response
    /// may be stale.
    pub(crate) servers: Vec<String>,
    /// The servers that were removed from the fleet, each as `FLEET_ID/SERVER_ID`. Removal is
    /// permanent, so this list is valid even in a stale response.
    pub(crate) removed: Vec<String>,
    pub(crate) unconfirmed_ms: Option<u64>,
}

/// Saves the lists of voters and removed servers from a response's `metadata` in the selected
/// context. Puts `responder_url`, the server that responded, first among the voters. Returns
/// whether the context changed.
///
/// # Errors
/// Fails if the configuration file cannot be edited. The context is then unchanged.
pub fn learn(
    globals: &Globals,
    environment: &Environment,
    metadata: &ResponseMetadata,
    responder_url: &str,
) -> Result<bool, EditError> {
    if metadata.servers.is_empty() && metadata.removed.is_empty() {
        return Ok(false);
    }
    edit_current(globals, environment, |context| {
        if !metadata.servers.is_empty() {
            context.learned = merge_server_list(&context.learned, &metadata.servers, responder_url);
        }
        context.removed.extend(metadata.removed.iter().cloned());
    })
}

/// Saves the pin of the fleet's new root CA in this command's context.
///
/// # Errors
/// Fails if the file cannot be edited.
pub fn save_root_pin(globals: &Globals, environment: &Environment, pin: &str) -> Result<(), EditError> {
    edit_current(globals, environment, |context| pin.clone_into(&mut context.ca_hash)).map(drop)
}

/// Updates the saved server URLs (`before`) to match those in a response (`metadata`), keeping
/// their order. Moves `responder_url`, the server that responded, to the front. That URL is kept
/// even if the response omits it, because it may be the only reachable one.
fn merge_server_list(before: &[String], metadata: &[String], responder_url: &str) -> Vec<String> {
    let stays = |url: &&String| metadata.contains(url) || *url == responder_url;
    let known = before.iter().filter(stays);
    let mut after: Vec<String> = known.chain(metadata.iter().filter(|url| !before.contains(url))).cloned().collect();
    if let Some(at) = after.iter().position(|url| url == responder_url) {
        after[..=at].rotate_right(1);
    }
    after
}

/// Applies `change` to the context in use. Returns whether the context has changed.
fn edit_current(
    globals: &Globals,
    environment: &Environment,
    change: impl Fn(&mut Context),
) -> Result<bool, EditError> {
    let Some(path) = path_of(globals.config.as_deref(), environment) else { return Ok(false) };
    let unknown = |reason: String| EditError::Unusable { path: path.display().to_string(), reason };
    let name = super::read(&path).and_then(|config| name_of(globals, &config, &path));
    let name = name.map_err(|failure| unknown(failure.message))?;
    edit(&path, &name, |config| {
        let Some(context) = config.contexts.get_mut(&name) else { return false };
        let before = context.clone();
        change(context);
        *context != before
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn urls(text: &str) -> Vec<String> {
        text.split_whitespace().map(str::to_owned).collect()
    }

    #[test]
    fn saved_server_list_is_updated_when_servers_are_added_or_removed() {
        let after = |before: &str, metadata: &str, responder_url: &str| {
            merge_server_list(&urls(before), &urls(metadata), responder_url).join(" ")
        };
        assert_eq!(after("a", "a b c", "a"), "a b c");
        assert_eq!(after("a b c", "a c", "a"), "a c");
        assert_eq!(after("b a", "a b", "b"), "b a", "nothing new, nothing moved");
        assert_eq!(after("a b c", "a b c", "c"), "c a b", "the responding server comes first");
        assert_eq!(after("tunnel", "a b", "tunnel"), "tunnel a b", "the working address is kept");
        assert_eq!(after("a b", "a b", "https://by-hand"), "a b");
    }

    #[test]
    fn server_addresses_from_a_response_are_saved_only_in_the_current_context() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("config.toml");
        let context = "ca_hash = \"x\"\ncertificate = \"c\"\nkey = \"k\"\n";
        let text = format!("current_context = \"b\"\n[contexts.a]\n{context}[contexts.b]\n{context}");
        std::fs::write(&path, text).unwrap();
        let globals = Globals { config: Some(path.clone()), ..Globals::default() };
        let (environment, metadata) = (
            Environment::default(),
            ResponseMetadata { servers: urls("https://a https://b"), ..ResponseMetadata::default() },
        );
        assert!(learn(&globals, &environment, &metadata, "https://a").unwrap());
        assert!(!learn(&globals, &environment, &metadata, "https://a").unwrap(), "nothing changed");
        assert!(
            !learn(&globals, &environment, &ResponseMetadata::default(), "https://a").unwrap(),
            "a response without servers changes nothing"
        );
        let config = super::super::read(&path).unwrap();
        assert_eq!((config.contexts["a"].learned.len(), &config.contexts["b"].learned), (0, &metadata.servers));
    }
}
