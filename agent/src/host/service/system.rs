//! Read-only checks of an installation target: whether it can run the agent as a service, and which
//! directory can hold the binary.

use std::fs;
use std::io::Read as _;
use std::path::{Component, Path, PathBuf};

use super::UNIT;
use crate::host::Volume;

/// Candidate directories for the binary, in order of preference. On image-based systems such as
/// Flatcar, only the second is writable.
const BIN_DIRS: [&str; 2] = ["/usr/local/bin", "/opt/bin"];

/// Linux distributions that `install` does not support. Each entry is an os-release(5) `ID` and an
/// error message.
const UNSUPPORTED_DISTRIBUTIONS: [(&str, &str); 3] = [
    ("nixos", "NixOS defines services in its configuration: declare one there that runs `muster-agent run` as root"),
    (
        "talos",
        "Talos has no kubeadm and does not support extra services: it joins clusters through its own machine \
         configuration",
    ),
    (
        "bottlerocket",
        "Bottlerocket has no kubeadm and does not support extra services: it joins clusters through its own settings",
    ),
];

/// Files that indicate an init system other than systemd.
const OTHER_INITS: [&str; 5] = ["/sbin/openrc", "/sbin/openrc-run", "/etc/runit", "/etc/inittab", "/sbin/init"];

/// The maximum number of symlinks followed in one path, as in Linux.
const LINKS_MAX: usize = 40;

/// Returns the architecture (`e_machine`) of the ELF binary `program`, or `None` if it is not a
/// 64-bit ELF binary.
fn elf_machine(program: &Path) -> Option<[u8; 2]> {
    let mut head = [0; 20];
    fs::File::open(program).ok()?.read_exact(&mut head).ok()?;
    head.starts_with(b"\x7fELF\x02").then_some([head[18], head[19]])
}

/// An installation target: the running system or a mounted image.
pub(crate) struct System<'a> {
    pub(crate) root: &'a Path,
    /// The path of the agent binary to install, as seen by this process.
    pub(crate) program: &'a Path,
    /// Returns the mount options of the file system that contains a path.
    pub(crate) volume: &'a dyn Fn(&Path) -> Volume,
}

impl System<'_> {
    /// Converts a path inside the installation target to a path that this process can open. Follows
    /// symlinks relative to the target's root, including dangling ones such as `/usr/local` in a
    /// CoreOS image.
    pub(crate) fn resolve(&self, path: &str) -> PathBuf {
        let (mut found, mut rest, mut links) = (PathBuf::new(), PathBuf::from(path), 0);
        loop {
            let mut parts = rest.components();
            let Some(part) = parts.next() else { return self.root.join(found) };
            let mut next = parts.as_path().to_owned();
            match part {
                Component::RootDir => found = PathBuf::new(),
                Component::ParentDir => {
                    found.pop();
                }
                Component::Normal(name) => match fs::read_link(self.root.join(&found).join(name)) {
                    Ok(target) if links < LINKS_MAX => (next, links) = (target.join(next), links + 1),
                    _ => found.push(name),
                },
                Component::CurDir | Component::Prefix(_) => {}
            }
            rest = next;
        }
    }

    fn has(&self, path: &str) -> bool {
        self.resolve(path).exists()
    }

    /// Checks that the agent can run as a systemd service on this system, and returns the reason if
    /// not.
    pub(crate) fn check(&self) -> Result<(), String> {
        if !self.root.is_dir() {
            return Err(format!(
                "{} is not a directory: --root must be the mount point of the target system",
                self.root.display()
            ));
        }
        let read = |path| fs::read_to_string(self.resolve(path)).ok();
        let release = read("/etc/os-release").or_else(|| read("/usr/lib/os-release")).unwrap_or_default();
        let id = release.lines().find_map(|line| line.strip_prefix("ID=")).map(|id| id.trim_matches(['"', '\'']));
        let id = if self.has("/etc/NIXOS") { Some("nixos") } else { id };
        if let Some((_, why)) = UNSUPPORTED_DISTRIBUTIONS.iter().find(|(closed, _)| Some(*closed) == id) {
            return Err((*why).to_owned());
        }
        if self.lacks_systemd(!release.is_empty()) {
            let why = "this system does not start with systemd, which `install` requires: configure its init system to \
                 run `muster-agent run` as root and restart it on exit";
            return Err(why.to_owned());
        }
        if elf_machine(self.program)
            .zip(elf_machine(&self.resolve("/bin/sh")))
            .is_some_and(|(own, theirs)| own != theirs)
        {
            let why = "the target system's /bin/sh is built for another architecture than this agent: run `install` with \
                 the matching agent binary, which the servers provide under /boot/";
            return Err(why.to_owned());
        }
        let units = self.resolve("/etc/systemd/system");
        if fs::read_link(units.join(UNIT)).is_ok_and(|target| target == Path::new("/dev/null")) {
            return Err(format!("{UNIT} is masked, and would not start: run `systemctl unmask {UNIT}`"));
        }
        let written = ["/etc/systemd/system", "/etc/muster"];
        if let Some(directory) = written.into_iter().find(|directory| (self.volume)(&self.resolve(directory)).read_only)
        {
            return Err(format!(
                "{directory} is on a read-only file system: install with --root when the image is built"
            ));
        }
        Ok(())
    }

    /// Checks whether the installation target lacks systemd. Returns `false` for an image that has
    /// no init system yet, because the image may be incomplete.
    fn lacks_systemd(&self, has_release: bool) -> bool {
        if self.has("/run/systemd/system") || self.resolve("/sbin/init").ends_with("systemd") {
            return false;
        }
        let has_program = self.has("/usr/lib/systemd/systemd") || self.has("/lib/systemd/systemd");
        // Packages install unit files even on systems without systemd.
        let has_units =
            ["/etc", "/usr/lib", "/lib"].iter().any(|directory| self.has(&format!("{directory}/systemd/system")));
        let has_other = OTHER_INITS.iter().any(|path| self.has(path));
        !has_program && (has_other || self.root == Path::new("/") || (has_release && !has_units))
    }

    /// Chooses the directory in which to install the agent binary. Uses `named` if given, and
    /// otherwise tries [`BIN_DIRS`] in order. Rejects read-only and `noexec` directories.
    pub(crate) fn bin_dir<'a>(&self, named: Option<&'a str>) -> Result<&'a str, String> {
        let mut problems = Vec::new();
        for directory in named.map_or_else(|| BIN_DIRS.to_vec(), |named| vec![named]) {
            let Volume { read_only, no_exec, .. } = (self.volume)(&self.resolve(directory));
            let is_plain = |ch: char| ch.is_ascii_alphanumeric() || "/._-".contains(ch);
            problems.push(match (read_only, no_exec) {
                _ if !directory.starts_with('/') || !directory.chars().all(is_plain) => {
                    format!("{directory} is not an absolute path of letters, digits and /._-")
                }
                (true, _) => format!("{directory} is on a read-only file system"),
                (_, true) => format!("{directory} is on a file system that is mounted with noexec"),
                _ => return Ok(directory),
            });
        }
        Err(format!("{}: choose another directory for the binary with --bin-dir", problems.join(", and ")))
    }
}
