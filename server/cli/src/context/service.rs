//! Lets the root user on a server's host use the admin context that `muster.service` writes.
//!
//! The service's user account can modify that context, so root must not trust the paths in it or
//! write to its directory. Instead, the CLI copies the configuration file, certificate and key to a
//! directory that only root can access, and uses those copies.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use muster_common::files;
use rustix::fs::OFlags;
use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

use super::edit::edit;
use super::{Config, Context, HOST_CONTEXT, invalid};
use crate::environment::ServiceContext;
use crate::exit::Failure;

const CONFIG: &str = "config.toml";
const CERTIFICATE: &str = "local.crt";
const KEY: &str = "local.key";
/// Name of the file that stores a SHA-256 digest of the context files copied from `muster.service`.
/// The files are copied again when their digest changes.
const DIGEST: &str = "source.sha256";
const FILE_BYTES_MAX: u64 = 64 << 10;

impl ServiceContext {
    /// Checks whether `muster.service` has written its admin context.
    pub(super) fn exists(&self) -> bool {
        self.source.join(CONFIG).symlink_metadata().is_ok()
    }

    /// Returns the path of the root user's copy of the client configuration file that
    /// `muster.service` writes.
    pub(super) fn path(&self) -> PathBuf {
        self.copy.join(CONFIG)
    }

    /// Updates the root user's private copy of the admin context from the files that
    /// `muster.service` wrote.
    ///
    /// # Errors
    /// Fails if the service's files are missing, invalid or unsafe to read, or the copy cannot be
    /// written.
    pub(super) fn refresh(&self) -> Result<(), Failure> {
        self.copy_if_changed().map_err(|error| {
            invalid(&format!("cannot use the user context of muster.service: {error}"))
                .with_next("check that the service runs, since it writes that context: systemctl status muster")
        })
    }

    fn copy_if_changed(&self) -> io::Result<()> {
        files::make_directory(&self.copy, 0o700).map_err(at(&self.copy))?;
        // kubectl may run several commands at once.
        let lock = File::open(&self.copy)?;
        lock.lock()?;
        let owner = fs::symlink_metadata(&self.source).map_err(at(&self.source))?.uid();
        let read = |name| {
            let path = self.source.join(name);
            read_owned(&path, owner).map_err(at(&path))
        };
        let (config, certificate, key) = (read(CONFIG)?, read(CERTIFICATE)?, read(KEY)?);
        let digest = Sha256::new().chain_update(&*config).chain_update(&*certificate).chain_update(&*key).finalize();
        if fs::read(self.copy.join(DIGEST)).is_ok_and(|copied| copied == digest[..]) && self.path().exists() {
            return Ok(());
        }
        let context = toml::from_slice::<Config>(&config).ok().and_then(|mut all| all.contexts.remove(HOST_CONTEXT));
        let context = context
            .ok_or_else(|| io::Error::other(format!("it has no valid context {HOST_CONTEXT:?}")))
            .map_err(at(&self.source.join(CONFIG)))?;
        let mut context = Context { certificate: CERTIFICATE.into(), key: KEY.into(), ..context };
        let write =
            |name, content: &[u8]| files::replace(&self.copy.join(name), 0o600, content).map_err(at(&self.copy));
        write(KEY, &key)?;
        write(CERTIFICATE, &certificate)?;
        let edited = edit(&self.path(), HOST_CONTEXT, |copy| {
            // Keep the removed servers: only commands record them, the service does not.
            context.removed.extend(copy.contexts.remove(HOST_CONTEXT).into_iter().flat_map(|old| old.removed));
            copy.contexts.insert(HOST_CONTEXT.to_owned(), context);
        });
        edited.map_err(io::Error::other)?;
        write(DIGEST, &digest)
    }
}

/// Reads a regular file, failing unless the user with UID `owner` owns it. The type and owner are
/// checked after opening, so that the file cannot be swapped between the check and the read.
fn read_owned(path: &Path, owner: u32) -> io::Result<Zeroizing<Vec<u8>>> {
    let refused = || io::Error::other("it must be a regular file owned by the user of muster.service");
    // Without NONBLOCK, opening a FIFO would wait for a writer.
    let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::NOCTTY | OFlags::CLOEXEC;
    let file = match rustix::fs::open(path, flags, rustix::fs::Mode::empty()) {
        Err(rustix::io::Errno::LOOP) => return Err(refused()),
        opened => File::from(opened?),
    };
    let metadata = file.metadata()?;
    if !metadata.is_file() || metadata.uid() != owner {
        return Err(refused());
    }
    let mut content = Zeroizing::new(Vec::new());
    if file.take(FILE_BYTES_MAX + 1).read_to_end(&mut content)? as u64 > FILE_BYTES_MAX {
        return Err(ErrorKind::FileTooLarge.into());
    }
    Ok(content)
}

fn at(path: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;
    use crate::common_args::Globals;
    use crate::context::ResponseMetadata;
    use crate::context::{choose, config_exists, learn, own_file};
    use crate::environment::Environment;

    const TEXT: &str = "[contexts.local]\nlearned = [\"https://a\"]\nca_hash = \"service\"\n\
                        certificate = \"/etc/passwd\"\nkey = \"../../etc/shadow\"\n";

    /// Returns root's environment on a host whose service has written its context.
    fn server_host() -> (tempfile::TempDir, ServiceContext, Environment) {
        let top = tempfile::tempdir().unwrap();
        let service = ServiceContext { source: top.path().join("source"), copy: top.path().join("copy") };
        fs::create_dir(&service.source).unwrap();
        for (name, content) in [(CONFIG, TEXT), (CERTIFICATE, "certificate"), (KEY, "key")] {
            fs::write(service.source.join(name), content).unwrap();
        }
        let (home, some) = (Some(top.path().join("home")), Some(service.clone()));
        (top, service, Environment { home, service: some, ..Environment::default() })
    }

    #[test]
    fn root_user_reads_credentials_from_a_private_copy_of_the_muster_service_config() {
        let (_top, service, root) = server_host();
        assert!(config_exists(&Globals::default(), &root));
        let context = choose(&Globals::default(), &root).unwrap();
        assert_eq!((&context.certificate, &context.key), (&service.copy.join(CERTIFICATE), &service.copy.join(KEY)));
        assert_eq!(fs::read_to_string(&context.key).unwrap(), "key");
        assert_eq!([&service.copy, &context.key].map(|path| path.metadata().unwrap().mode() & 0o777), [0o700, 0o600]);
    }

    #[test]
    fn root_user_falls_back_to_the_muster_service_config_only_if_it_has_no_config_of_its_own() {
        let (top, service, root) = server_host();
        let user = Environment { service: None, ..root.clone() };
        assert!(choose(&Globals::default(), &user).unwrap_err().next.unwrap().contains("as root"));
        let missing = Globals { config: Some(top.path().join("missing.toml")), ..Globals::default() };
        assert!(choose(&missing, &root).is_err());

        let own = own_file(&Globals::default(), &root).unwrap();
        fs::create_dir_all(own.parent().unwrap()).unwrap();
        fs::write(own, TEXT.replace("service", "own")).unwrap();
        assert_eq!(choose(&Globals::default(), &root).unwrap().ca_hash, "own");
        assert!(!service.copy.exists());
    }

    #[test]
    fn copy_of_the_muster_service_config_is_recreated_after_it_is_deleted() {
        let (_top, service, root) = server_host();
        let kubectl = Globals { config: Some(service.path()), context: Some("local".into()), ..Globals::default() };
        choose(&kubectl, &root).unwrap();
        fs::remove_dir_all(&service.copy).unwrap();
        fs::write(service.source.join(KEY), "new key").unwrap();
        assert_eq!(fs::read_to_string(choose(&kubectl, &root).unwrap().key).unwrap(), "new key");
    }

    #[test]
    fn cli_never_writes_to_the_config_directory_of_the_muster_service() {
        let (_top, service, root) = server_host();
        let globals = Globals::default();
        choose(&globals, &root).unwrap();
        let (servers, removed) = (vec!["https://b".to_owned()], ["f/2".to_owned()].into());
        learn(&globals, &root, &ResponseMetadata { servers, removed, ..Default::default() }, "https://b").unwrap();
        assert_eq!(choose(&globals, &root).unwrap().learned, ["https://b"]);
        assert_eq!(fs::read_to_string(service.source.join(CONFIG)).unwrap(), TEXT);
        assert_eq!(fs::read_dir(&service.source).unwrap().count(), 3);

        fs::write(service.source.join(CONFIG), TEXT.replace("service", "rotated")).unwrap();
        let context = choose(&globals, &root).unwrap();
        assert_eq!((context.ca_hash.as_str(), context.removed_from("f")), ("rotated", vec!["2".to_owned()]));
    }

    #[test]
    fn config_file_is_rejected_if_it_is_a_symlink_or_a_fifo_or_is_too_large() {
        let traps: [fn(&Path, &Path); 3] = [
            |path, secret| symlink(secret, path).unwrap(),
            |path, _| rustix::fs::mkfifoat(rustix::fs::CWD, path, rustix::fs::Mode::RWXU).unwrap(),
            |path, _| File::create(path).unwrap().set_len(FILE_BYTES_MAX + 1).unwrap(),
        ];
        for name in [CONFIG, CERTIFICATE, KEY] {
            for trap in traps {
                let (top, service, root) = server_host();
                let (path, secret) = (service.source.join(name), top.path().join("secret"));
                fs::rename(&path, &secret).unwrap();
                trap(&path, &secret);
                let failure = choose(&Globals::default(), &root).unwrap_err();
                assert!(failure.message.contains(&path.display().to_string()), "{failure}");
                assert_eq!(fs::read_dir(&service.copy).unwrap().count(), 0);
            }
        }
    }

    #[test]
    fn file_owned_by_other_user_is_rejected() {
        let (_top, service, _) = server_host();
        let path = service.source.join(KEY);
        let owner = path.metadata().unwrap().uid();
        assert!(read_owned(&path, owner).is_ok() && read_owned(&path, owner + 1).is_err());
    }
}
