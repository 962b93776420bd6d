//! Encryption (sealing) of every secret before it enters the Raft log.
//!
//! Secrets are encrypted with data keys, which all voters share. Each server encrypts (wraps) the
//! data keys and its own private keys with its own seal key.
//!
//! - `secret`: the in-memory secret types.
//! - `key_source` and `seal_key`: load a server's seal key.
//! - `wrapping` and `data_key`: encrypt keys with the seal key.
//! - `handover`: transfers data keys to another voter.
//! - `stored`: the format of data keys in the replicated state.
//! - `sealer`: encrypts secrets with the data keys.
//!
//! This module does no authorization. Before accessing a secret, callers must get the access
//! authorized through the Raft log.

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
pub use key_source::{KeySource, KeySourceError, PassphraseSource, ProcessEnvironment, create_key_file, write_new};
pub(crate) use key_source::{create_private, read_private};
pub(crate) use seal_key::check_passphrase;
pub use seal_key::{PASSPHRASE_CHARACTERS_MIN, SealKey, SealKeyError};
pub use sealer::{OpenError, SECRET_BYTES_MAX, SealError, Sealer, SecretContext};
pub use secret::{SecretBytes, SecretText};
pub use stored::{OwnKeys, StoredDataKey};
