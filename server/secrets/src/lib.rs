//! Keys, certificates and encryption for a Muster fleet.
//!
//! Muster generates its keys and seals them before they are stored. The complete set leaves the
//! fleet only in an encrypted backup.
//!
//! - [`pki`] issues, checks and imports certificates, for both the fleet and its Kubernetes
//!   clusters.
//! - [`seal`] encrypts every secret with a data key before it enters the Raft log. Each voter
//!   stores the data keys wrapped with its own seal key.
//! - [`backup`] writes the fleet's state and data keys to one file that only the administrator's
//!   backup key can decrypt.
//! - [`audit`] signs and verifies exports of the audit log.
//!
//! Authorization, networking and state storage are outside the scope of this crate.
//!
//! # Examples
//!
//! Seal a secret. It can be opened only for the object that it was sealed for:
//!
//! ```
//! use muster_secrets::seal::{DataKey, Sealer, SecretContext};
//!
//! let sealer = Sealer::new("fleet", [DataKey::generate(1)?])?;
//! let context = SecretContext { cluster: "prod", kind: "ca.key", object: "ca", revision: 1 };
//! let sealed = sealer.seal(&context, b"private key")?;
//!
//! assert_eq!(sealer.open(&context, &sealed)?.as_slice(), b"private key");
//! assert!(sealer.open(&SecretContext { cluster: "test", ..context }, &sealed).is_err());
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

pub mod audit;
pub mod backup;
pub mod pki;
pub mod seal;
