//! An advisory file lock that ends with its guard.

use std::fs::File;

/// A file that this process has locked. Dropping it releases the lock.
#[derive(Debug)]
pub(crate) struct FileLock(pub(crate) File);

impl Drop for FileLock {
    fn drop(&mut self) {
        // Closing is not enough: a child that another thread has forked shares the lock until its exec (flock(2)).
        let _ = self.0.unlock();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lock_is_released_although_its_descriptor_has_a_duplicate() {
        let directory = tempfile::tempdir().unwrap();
        let open = || File::open(directory.path()).unwrap();
        let file = open();
        file.try_lock().unwrap();
        let (_inherited, lock) = (file.try_clone().unwrap(), FileLock(file));
        assert!(open().try_lock().is_err());
        drop(lock);
        open().try_lock().unwrap();
    }
}
