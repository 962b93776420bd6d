//! SPIFFE IDs of the form `spiffe://<fleet>/<role>/<id>`, stored as a certificate's only URI SAN.

use std::fmt;
use std::str::FromStr;

use rustls_pki_types::CertificateDer;
use x509_parser::{certificate::X509Certificate, extensions::GeneralName};

use crate::x509::{self, NotACertificate};

/// The maximum length of a fleet ID or entity ID in bytes, which is the limit for DNS and
/// Kubernetes names.
const NAME_BYTES_MAX: usize = 253;

/// The role of a certificate's holder in the fleet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Role {
    /// A member of the Raft group.
    Server,
    /// A machine that runs the agent.
    Node,
    /// A user: a person or pipeline that calls the administration API.
    User,
}

impl Role {
    /// All roles: server, node and user.
    pub const ALL: [Role; 3] = [Role::Server, Role::Node, Role::User];

    /// Returns the role's path segment in a SPIFFE ID.
    pub const fn as_str(self) -> &'static str {
        match self {
            Role::Server => "server",
            Role::Node => "node",
            Role::User => "user",
        }
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// The identity of a certificate's holder: a fleet, a role and an ID.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SpiffeId {
    fleet: String,
    role: Role,
    id: String,
}

impl SpiffeId {
    /// Creates the SPIFFE ID `spiffe://<fleet>/<role>/<id>`.
    ///
    /// # Errors
    /// Returns [`SpiffeError::Name`] if `fleet` or `id` is invalid. Each must have 1 to 253
    /// characters from `a-z 0-9 . -`, start and end with a letter or digit, and have no consecutive
    /// dots.
    pub fn new(fleet: &str, role: Role, id: &str) -> Result<Self, SpiffeError> {
        check_name(fleet)?;
        check_name(id)?;
        Ok(Self { fleet: fleet.to_owned(), role, id: id.to_owned() })
    }

    /// Extracts the identity from a certificate's URI SAN. DNS and IP SANs are ignored.
    ///
    /// # Errors
    /// Fails if the certificate is malformed, does not have exactly one URI SAN, or the URI is not
    /// a valid identity.
    pub fn of_certificate(certificate: &CertificateDer<'_>) -> Result<Self, SpiffeError> {
        Self::from_parsed(&x509::parse(certificate)?)
    }

    pub(crate) fn from_parsed(certificate: &X509Certificate<'_>) -> Result<Self, SpiffeError> {
        let names = certificate.subject_alternative_name().map_err(|_| NotACertificate)?;
        let uris: Vec<&str> = names
            .iter()
            .flat_map(|names| &names.value.general_names)
            .filter_map(|name| if let GeneralName::URI(uri) = name { Some(*uri) } else { None })
            .collect();
        match uris.as_slice() {
            [uri] => uri.parse(),
            _ => Err(SpiffeError::UriCount { count: uris.len() }),
        }
    }

    /// Returns the fleet ID.
    pub fn fleet(&self) -> &str {
        &self.fleet
    }

    /// Returns the role.
    pub const fn role(&self) -> Role {
        self.role
    }

    /// Returns the ID of the server, node or user, which is unique within its role and fleet.
    pub fn id(&self) -> &str {
        &self.id
    }
}

impl fmt::Display for SpiffeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "spiffe://{}/{}/{}", self.fleet, self.role, self.id)
    }
}

impl FromStr for SpiffeId {
    type Err = SpiffeError;

    fn from_str(text: &str) -> Result<Self, SpiffeError> {
        let rest = text.strip_prefix("spiffe://").ok_or(SpiffeError::Form)?;
        let parts: Vec<&str> = rest.split('/').collect();
        let [fleet, role, id] = parts.as_slice() else {
            return Err(SpiffeError::Form);
        };
        let role = Role::ALL.into_iter().find(|known| known.as_str() == *role).ok_or(SpiffeError::Role)?;
        Self::new(fleet, role, id)
    }
}

fn check_name(name: &str) -> Result<(), SpiffeError> {
    let characters = name.bytes().all(|b| matches!(b, b'a'..=b'z' | b'0'..=b'9' | b'.' | b'-'));
    let ends = |b: Option<u8>| b.is_some_and(|b| b.is_ascii_alphanumeric());
    let good = name.len() <= NAME_BYTES_MAX
        && characters
        && ends(name.bytes().next())
        && ends(name.bytes().last())
        && !name.contains("..");
    if good { Ok(()) } else { Err(SpiffeError::Name) }
}

/// The error returned when a certificate or string has no valid SPIFFE ID. No variant includes the
/// input, which may come from an attacker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SpiffeError {
    /// The URI does not have the form `spiffe://<fleet>/<role>/<id>`.
    #[error("a SPIFFE ID must have the form spiffe://<fleet>/<role>/<id>")]
    Form,
    /// The role is unknown.
    #[error("the role in a SPIFFE ID must be server, node or user")]
    Role,
    /// The fleet ID or the holder's ID is not a valid name: for example, it is empty, too long or
    /// has an invalid character.
    #[error(
        "a fleet or id in a SPIFFE ID must have 1 to 253 characters of a-z, 0-9, '.' and '-', and start and end \
         with a letter or digit"
    )]
    Name,
    /// The certificate does not have exactly one URI SAN.
    #[error("a certificate must have exactly one URI SAN, but this one has {count}")]
    UriCount {
        /// The number of URI SANs found.
        count: usize,
    },
    /// The certificate or its SAN extension is malformed.
    #[error(transparent)]
    Certificate(#[from] NotACertificate),
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, KeyPair, SanType};

    use super::*;

    #[test]
    fn spiffe_id_round_trips_through_text() {
        for text in [
            "spiffe://4f1c9c5e-0b1c-4a57-9a0e-6a1f2f0d3b7c/server/1",
            "spiffe://fleet.example.org/node/rack1-node7.lan",
            "spiffe://f/user/o",
        ] {
            assert_eq!(text.parse::<SpiffeId>().unwrap().to_string(), text);
        }
    }

    #[test]
    fn malformed_spiffe_id_is_rejected() {
        for text in [
            "",
            "spiffe://f/node",
            "spiffe://f/node/n/",
            "spiffe://f/node/n/x",
            "https://f/node/n",
            "SPIFFE://f/node/n",
            " spiffe://f/node/n",
        ] {
            assert_eq!(text.parse::<SpiffeId>(), Err(SpiffeError::Form), "{text}");
        }
        assert_eq!("spiffe://f/root/n".parse::<SpiffeId>(), Err(SpiffeError::Role));
        assert_eq!("spiffe://f/Node/n".parse::<SpiffeId>(), Err(SpiffeError::Role));
    }

    #[test]
    fn each_id_within_a_spiffe_id_must_be_a_lower_case_dns_name() {
        let long = "a".repeat(254);
        for name in
            ["", "A", "a b", "a_b", "a%2fb", ".a", "a.", "-a", "a-", "a..b", "a\0", "é", "a?x", "a#x", "a@b", &long]
        {
            assert_eq!(SpiffeId::new(name, Role::Node, "n"), Err(SpiffeError::Name), "{name:?}");
            assert_eq!(SpiffeId::new("f", Role::Node, name), Err(SpiffeError::Name), "{name:?}");
        }
        assert!(SpiffeId::new(&"a".repeat(253), Role::Node, "n").is_ok());
    }

    fn mk_certificate(uris: &[&str]) -> CertificateDer<'static> {
        let mut params = CertificateParams::new(vec!["host.example".to_owned()]).unwrap();
        params.subject_alt_names.extend(uris.iter().map(|uri| SanType::URI((*uri).try_into().unwrap())));
        params.self_signed(&KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap()).unwrap().into()
    }

    #[test]
    fn identity_is_read_from_uri_san() {
        let id = SpiffeId::of_certificate(&mk_certificate(&["spiffe://f/node/n"])).unwrap();
        assert_eq!(id, SpiffeId::new("f", Role::Node, "n").unwrap());
    }

    #[test]
    fn certificate_must_have_exactly_one_uri_san() {
        let none = SpiffeId::of_certificate(&mk_certificate(&[]));
        assert_eq!(none, Err(SpiffeError::UriCount { count: 0 }));
        let two = SpiffeId::of_certificate(&mk_certificate(&["spiffe://f/node/n", "https://x"]));
        assert_eq!(two, Err(SpiffeError::UriCount { count: 2 }));
        let same = SpiffeId::of_certificate(&mk_certificate(&["spiffe://f/node/n", "spiffe://f/node/n"]));
        assert_eq!(same, Err(SpiffeError::UriCount { count: 2 }));
    }
}
