//! Runs libFuzzer on the target named by `FUZZ_TARGET`. All targets share this binary, so that it
//! is linked only once.

#![no_main]

use std::sync::LazyLock;

use muster_fuzz::{TARGETS, Target};

static TARGET: LazyLock<Target> = LazyLock::new(|| {
    let wanted = std::env::var("FUZZ_TARGET").unwrap_or_default();
    TARGETS.iter().find(|(name, _)| *name == wanted).expect("FUZZ_TARGET names a directory of the corpus").1
});

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    TARGET(bytes);
});
