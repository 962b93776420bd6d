//! Encryption of every secret before it enters the Raft log.
//!
//! Reading order: secrets in memory (`secret`); where a server's seal key comes from (`key_source`,
//! `seal_key`); how it wraps data keys and the server's own secrets (`wrapping`, `data_key`); how
//! data keys are given to another voter (`handover`); how the state stores them (`stored`); and how
//! they seal secrets (`sealer`).
//!
//! Deliberately absent: who may see a secret. That is decided in the log, before anything here is
//! called.

mod aead;
mod data_key;
mod handover;
mod key_source;
mod seal_key;
mod sealer;
mod secret;
mod stored;
mod wrapping;

pub(crate) use aead::AssociatedData;
pub use data_key::{DataKey, UnwrapError, WrapContext, WrappedDataKey};
pub use handover::{hand_over, receive};
pub use key_source::{KeySource, KeySourceError, PassphraseSource, Surroundings, create_key_file};
pub use seal_key::{PASSPHRASE_CHARACTERS_MIN, SealKey, SealKeyError};
pub use sealer::{OpenError, SECRET_BYTES_MAX, SealError, Sealer, SecretContext};
pub use secret::{SecretBytes, SecretText};
pub use stored::{OwnKeys, StoredDataKey};
