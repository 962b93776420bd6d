//! The contexts that `muster login` creates and refreshes.

use std::fs;
use std::path::Path;

use muster_common::files;
use sha2::{Digest as _, Sha256};

use super::manage::{insert, write};
use super::{Config, Context, invalid, name_of, read};
use crate::common_args::Globals;
use crate::exit::{Exit, Failure};

/// The name of a user's first context.
const DEFAULT_NAME: &str = "fleet";

/// Returns the name of the context to sign in to, and its previous sign-in.
///
/// # Errors
/// Fails if the context is ambiguous, or holds a permanent key, which would be lost.
pub(crate) fn for_sign_in(path: &Path, globals: &Globals) -> Result<(String, Option<Context>), Failure> {
    let mut config = if path.exists() { read(path)? } else { Config::default() };
    let is_first = config.contexts.is_empty() && globals.context.is_none();
    let name = if is_first { DEFAULT_NAME.to_owned() } else { name_of(globals, &config, path)? };
    muster_model::names::check_label(&name).map_err(|why| invalid(&format!("invalid context name: {why}")))?;
    let old = config.contexts.remove(&name).map(|context| context.resolve_paths(path));
    if old.as_ref().is_some_and(|context| !context.is_signed_in()) {
        let failure = Failure::new(
            Exit::Conflict,
            format!("context {name:?} has a key of its own, which a sign-in would replace"),
        );
        return Err(failure.with_next("add --context NAME to sign in to a new context"));
    }
    Ok((name, old))
}

/// Saves `context` with a new certificate chain and key, both in PEM, and deletes its previous ones. Returns it with
/// the paths of the new files.
///
/// # Errors
/// Fails if a file cannot be written. The previous sign-in is then intact.
pub(crate) fn save_sign_in(
    path: &Path,
    name: &str,
    context: Context,
    (chain, key): (&str, &str),
) -> Result<Context, Failure> {
    let stem = format!("{name}-{}", hex::encode(&Sha256::digest(chain)[..8]));
    let new =
        Context { certificate: format!("{stem}.crt").into(), key: format!("{stem}.key").into(), ..context.clone() };
    let resolved = new.clone().resolve_paths(path);
    write(&resolved.key, 0o600, key.as_bytes())?;
    write(&resolved.certificate, 0o644, chain.as_bytes())?;
    insert(path, name, new)?;
    if !context.is_self_contained() {
        remove_cached_certificates(&context);
        // They expire within an hour anyway.
        let _ = fs::remove_file(&context.key).and(fs::remove_file(&context.certificate));
    }
    Ok(resolved)
}

/// Deletes the kubectl certificates that are cached next to a context's key.
pub(crate) fn remove_cached_certificates(context: &Context) {
    let is_cache = |file: &Path| {
        file.extension().is_some_and(|it| it == "kubectl")
            && file.with_extension("").file_stem() == context.key.file_stem()
    };
    let entries = fs::read_dir(files::parent_dir(&context.key)).into_iter().flatten().flatten();
    entries.map(|entry| entry.path()).filter(|file| is_cache(file)).for_each(|file| drop(fs::remove_file(file)));
}
