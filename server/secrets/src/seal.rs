//! Encryption of every secret before it enters the Raft log.
//!
//! `secret` has the in-memory secret types. `key_source` and `seal_key` load a server's seal key,
//! which wraps the data keys and the server's own secrets (`wrapping`, `data_key`). `handover`
//! transfers data keys to another voter, and `stored` defines their format in the replicated state.
//! `sealer` encrypts secrets with the data keys.
//!
//! This module does no authorization. Callers must first have access to a secret authorized through
//! the Raft log.

mod aead;
mod data_key;
mod handover;
mod key_source;
mod seal_key;
mod sealer;
mod secret;
mod stored;
mod wrapping;

pub use data_key::{DataKey, UnwrapError, WrapContext, WrappedDataKey};
pub use handover::{receive, seal_for_voter};
pub use key_source::{KeySource, KeySourceError, PassphraseSource, ProcessEnvironment, create_key_file};
pub(crate) use key_source::{create_private, read_private};
pub(crate) use seal_key::check_passphrase;
pub use seal_key::{PASSPHRASE_CHARACTERS_MIN, SealKey, SealKeyError};
pub use sealer::{OpenError, SECRET_BYTES_MAX, SealError, Sealer, SecretContext};
pub use secret::{SecretBytes, SecretText};
pub use stored::{OwnKeys, StoredDataKey};
