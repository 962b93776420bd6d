//! Keys and certificates. Muster generates them and seals them before they are stored; the complete
//! set leaves the fleet only in an operator's backup.
//!
//! [`pki`] makes and checks certificates, [`seal`] encrypts every secret before it enters the log,
//! [`backup`] writes all of a fleet into one file that only the operator's key opens, and [`audit`]
//! checks a copy of the audit log.
//!
//! Deliberately absent: who may see a secret, sockets, and storing anything.

pub mod audit;
pub mod backup;
pub mod pki;
pub mod seal;
