//! Makes kubeadm's PKI directory the real one, and the directory to which it was a symlink a symlink to it.
//!
//! One `renameat2` swaps the two. The directory keeps its inode, so the mounts of running Pods stay valid, and the old
//! path leads to it at every moment. Only the new path does not, between the 2 system calls of [`convert`].

use std::io;

use crate::host::Host;
use crate::host::content::read_text;
use crate::jobs::configuration::layout::pki_directory;
use crate::jobs::kubeadm::certificates::PKI;

/// The file that names the old directory while the swap is under way.
const RECORD: &str = "/etc/kubernetes/muster/conversion/pki";
/// The target that the symlink needs at the old path. At [`PKI`], it is a loop.
const TARGET: &str = "pki";

/// Swaps the directory and the symlink. Does nothing if [`PKI`] is no symlink, and changes nothing if it fails.
pub(super) fn convert(host: &dyn Host) -> io::Result<()> {
    take_over(host)?;
    let Some(old) = pki_directory(host) else { return Ok(()) };
    host.write_atomic(RECORD, 0o600, old.as_bytes())?;
    host.write_link(PKI, TARGET)?;
    take_over(host)
}

/// Finishes a swap that has begun, or else restores the symlink.
pub(super) fn take_over(host: &dyn Host) -> io::Result<()> {
    if !host.exists(RECORD) {
        return Ok(());
    }
    let is_loop = || host.link_target(PKI).as_deref() == Some(TARGET);
    let old = read_text(host, RECORD);
    let swapped = if is_loop() { host.exchange(PKI, &old) } else { Ok(()) };
    // The swap may also have succeeded, and only its flush have failed.
    if is_loop() {
        host.write_link(PKI, &old)?;
    }
    host.remove(RECORD).and(swapped)
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::MetadataExt as _;

    use super::*;
    use crate::host::RealHost;

    const OLD: &str = "/etc/kubernetes/ssl";

    #[test]
    fn directory_keeps_its_inode_and_its_old_path_wherever_the_swap_is_interrupted() {
        for steps in 0..=3 {
            let root = tempfile::tempdir().unwrap();
            let host = RealHost::new(root.path().to_owned(), "", String::new());
            host.write_atomic(&format!("{OLD}/ca.crt"), 0o600, b"ca").unwrap();
            host.write_link(PKI, "ssl").unwrap();
            let inode = |path: &str| fs::metadata(host.real_path(path)).unwrap().ino();
            let before = inode(OLD);
            for step in 0..steps {
                match step {
                    0 => host.write_atomic(RECORD, 0o600, OLD.as_bytes()).unwrap(),
                    1 => host.write_link(PKI, TARGET).unwrap(),
                    _ => host.exchange(PKI, OLD).unwrap(),
                }
                assert_eq!(inode(OLD), before);
            }
            take_over(&host).unwrap();
            assert_eq!([inode(OLD), inode(PKI)], [before; 2], "after {steps} steps");
            convert(&host).unwrap();
            assert_eq!([inode(OLD), inode(PKI)], [before; 2]);
            assert_eq!([host.link_target(PKI), host.link_target(OLD)], [None, Some(TARGET.to_owned())]);
            assert!(!host.exists(RECORD));
        }
    }

    #[test]
    fn symlink_is_restored_if_the_swap_fails() {
        let root = tempfile::tempdir().unwrap();
        let host = RealHost::new(root.path().to_owned(), "", String::new());
        host.write_link(PKI, OLD).unwrap();
        assert_eq!(convert(&host).unwrap_err().kind(), io::ErrorKind::NotFound);
        assert_eq!(host.link_target(PKI).as_deref(), Some(OLD));
    }
}
