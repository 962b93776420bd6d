//! The context that a server writes for its own host and updates on every start.

use std::path::Path;

use super::Context;
use super::edit::{EditError, edit};

/// The outcome of [`write_first_context`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FirstContext {
    /// The context was created.
    Written,
    /// The context already existed and was up to date.
    UpToDate,
    /// The context already existed, and its server list or root CA pin was updated.
    ServersLearned,
    /// An existing context has the requested name, but a different fleet or different credentials.
    /// The configuration file was not changed.
    NameTaken,
}

/// Adds `context` as `name` to the configuration file at `path`, and makes it the current context
/// if none is set.
///
/// If the context already exists with the same root CA pin and credentials, updates its server
/// list. After a root CA rotation, pass the old pin as `previous_pin` to also update the context's
/// pin.
///
/// # Errors
/// Fails if the file cannot be read, parsed or written.
pub fn write_first_context(
    path: &Path,
    name: &str,
    context: &Context,
    previous_pin: Option<&str>,
) -> Result<FirstContext, EditError> {
    let directory = path.parent().unwrap_or(Path::new("."));
    let of_root = |existing: &Context| Context { ca_hash: context.ca_hash.clone(), ..existing.clone() };
    edit(path, name, |config| match config.contexts.get_mut(name) {
        None => {
            config.current_context.get_or_insert_with(|| name.to_owned());
            config.contexts.insert(name.to_owned(), context.clone());
            FirstContext::Written
        }
        Some(existing)
            if previous_pin == Some(&existing.ca_hash) && is_same_user(directory, &of_root(existing), context) =>
        {
            existing.ca_hash.clone_from(&context.ca_hash);
            existing.learned.clone_from(&context.learned);
            FirstContext::ServersLearned
        }
        Some(existing) if !is_same_user(directory, existing, context) => FirstContext::NameTaken,
        Some(existing) if existing.learned == context.learned => FirstContext::UpToDate,
        Some(existing) => {
            existing.learned.clone_from(&context.learned);
            FirstContext::ServersLearned
        }
    })
}

/// Checks whether two contexts have the same pin and credential files. Relative paths are resolved
/// against `directory`.
fn is_same_user(directory: &Path, one: &Context, other: &Context) -> bool {
    let paths = |context: &Context| (directory.join(&context.certificate), directory.join(&context.key));
    one.ca_hash == other.ca_hash && paths(one) == paths(other)
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::PermissionsExt as _;
    use std::path::PathBuf;

    use super::*;
    use crate::context::Config;

    fn mk_context(server: &str) -> Context {
        Context {
            servers: Vec::new(),
            learned: vec![server.to_owned()],
            removed: [].into(),
            sign_in_servers: Vec::new(),
            issuer: None,
            ca_hash: "sha256:00".into(),
            certificate: "user.crt".into(),
            key: "user.key".into(),
        }
    }

    fn mk_path() -> (tempfile::TempDir, PathBuf) {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("a/b/config.toml");
        (directory, path)
    }

    fn read(path: &Path) -> Config {
        toml::from_str(&fs::read_to_string(path).unwrap()).unwrap()
    }

    #[test]
    fn new_configuration_file_is_readable_only_by_its_owner() {
        let (_directory, path) = mk_path();
        assert_eq!(write_first_context(&path, "lab", &mk_context("a"), None).unwrap(), FirstContext::Written);
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
        assert_eq!(fs::metadata(path.parent().unwrap()).unwrap().permissions().mode() & 0o777, 0o700);
        assert_eq!(read(&path).current_context.as_deref(), Some("lab"));
        assert_eq!(read(&path).contexts["lab"], mk_context("a"));
    }

    #[test]
    fn writing_the_same_context_again_leaves_the_file_unchanged() {
        let (_directory, path) = mk_path();
        write_first_context(&path, "lab", &mk_context("a"), None).unwrap();
        let before = fs::read(&path).unwrap();
        assert_eq!(write_first_context(&path, "lab", &mk_context("a"), None).unwrap(), FirstContext::UpToDate);
        assert_eq!(fs::read(&path).unwrap(), before);
    }

    #[test]
    fn context_of_other_fleet_or_user_is_not_overwritten() {
        let (_directory, path) = mk_path();
        write_first_context(&path, "lab", &mk_context("a"), None).unwrap();
        let before = fs::read(&path).unwrap();
        let other_fleet = Context { ca_hash: "sha256:11".into(), ..mk_context("a") };
        let other_user = Context { certificate: "other.crt".into(), ..mk_context("a") };
        for other in [other_fleet, other_user] {
            assert_eq!(write_first_context(&path, "lab", &other, None).unwrap(), FirstContext::NameTaken);
            assert_eq!(fs::read(&path).unwrap(), before);
        }
    }

    #[test]
    fn server_list_update_preserves_manual_edits() {
        let (_directory, path) = mk_path();
        write_first_context(&path, "lab", &mk_context("a"), None).unwrap();
        let text = fs::read_to_string(&path).unwrap();
        assert!(text.contains("# Managed by muster"), "{text}");
        fs::write(&path, text.replace("ca_hash", "servers = [\"https://vip\"] # mine\nca_hash") + "# the end\n")
            .unwrap();
        let grown = Context { learned: vec!["b".into(), "c".into()], ..mk_context("a") };
        assert_eq!(write_first_context(&path, "lab", &grown, None).unwrap(), FirstContext::ServersLearned);
        assert_eq!(write_first_context(&path, "lab", &grown, None).unwrap(), FirstContext::UpToDate);
        assert_eq!(read(&path).contexts["lab"].all_servers(), ["https://vip", "b", "c"]);
        let text = fs::read_to_string(&path).unwrap();
        assert!(text.contains("# mine\n") && text.ends_with("# the end\n"), "{text}");
        assert_eq!(text.matches("# Managed by muster").count(), 1, "{text}");
    }

    #[test]
    fn absolute_and_relative_credential_paths_are_equivalent() {
        let (_directory, path) = mk_path();
        let directory = path.parent().unwrap();
        let whole =
            Context { certificate: directory.join("user.crt"), key: directory.join("user.key"), ..mk_context("a") };
        write_first_context(&path, "lab", &whole, None).unwrap();
        assert_eq!(write_first_context(&path, "lab", &mk_context("a"), None).unwrap(), FirstContext::UpToDate);
    }

    #[test]
    fn symlinked_file_is_edited_in_place_and_keeps_mode() {
        let (directory, path) = mk_path();
        let kept = directory.path().join("dotfiles.toml");
        fs::write(&kept, "").unwrap();
        fs::set_permissions(&kept, fs::Permissions::from_mode(0o640)).unwrap();
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::os::unix::fs::symlink(&kept, &path).unwrap();
        write_first_context(&path, "lab", &mk_context("a"), None).unwrap();
        assert!(fs::symlink_metadata(&path).unwrap().is_symlink());
        assert_eq!(read(&kept).contexts.len(), 1);
        assert_eq!(fs::metadata(&kept).unwrap().permissions().mode() & 0o777, 0o640);
    }

    #[test]
    fn context_can_be_added_to_an_inline_toml_table() {
        let (_directory, path) = mk_path();
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, "contexts = {}\n").unwrap();
        assert_eq!(write_first_context(&path, "lab", &mk_context("a"), None).unwrap(), FirstContext::Written);
        assert_eq!(read(&path).contexts["lab"], mk_context("a"));
    }

    #[test]
    fn adding_context_preserves_others_and_comments() {
        let (_directory, path) = mk_path();
        write_first_context(&path, "lab", &mk_context("a"), None).unwrap();
        let commented = fs::read_to_string(&path).unwrap() + "# mine";
        fs::write(&path, commented).unwrap();
        assert_eq!(write_first_context(&path, "a.b c", &mk_context("b"), None).unwrap(), FirstContext::Written);
        let text = fs::read_to_string(&path).unwrap();
        assert!(text.contains("# mine\n"), "{text}");
        assert_eq!(read(&path).current_context.as_deref(), Some("lab"));
        assert_eq!(read(&path).contexts.len(), 2);
    }

    #[test]
    fn invalid_file_is_left_unchanged() {
        let (_directory, path) = mk_path();
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        for text in ["not toml at all", "contexts = 3\n"] {
            fs::write(&path, text).unwrap();
            let error = write_first_context(&path, "lab", &mk_context("a"), None).unwrap_err();
            assert!(matches!(error, EditError::Unusable { .. }), "{error}");
            assert_eq!(fs::read_to_string(&path).unwrap(), text);
        }
    }

    #[test]
    fn saved_ca_hash_is_updated_only_if_it_is_the_hash_of_the_previous_root_ca() {
        let (_directory, path) = mk_path();
        write_first_context(&path, "lab", &mk_context("a"), None).unwrap();
        let next = Context { ca_hash: "sha256:11".into(), ..mk_context("a") };
        assert_eq!(write_first_context(&path, "lab", &next, Some("sha256:22")).unwrap(), FirstContext::NameTaken);
        assert_eq!(write_first_context(&path, "lab", &next, Some("sha256:00")).unwrap(), FirstContext::ServersLearned);
        assert_eq!(read(&path).contexts["lab"], next);
    }
}
