//! Enrolment, in which a machine proves possession of its key and receives a certificate.

pub mod api;
pub mod device_key;
pub mod machine;
pub mod proof;
pub mod signing;
pub mod wire;
