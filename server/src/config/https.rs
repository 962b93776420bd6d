//! Settings for the HTTPS listeners that serve the web dashboard and kubeadm discovery files.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::{Server, authority, check_authority};

/// The address and certificate of an HTTPS listener. The listener is disabled unless `port` is set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Https {
    /// The port to listen on. 0 lets the kernel choose, which is useful only in tests.
    pub port: Option<u16>,
    /// The external `HOST:PORT`, for example of a load balancer. Defaults to this server's
    /// advertised host and `port`.
    pub url: Option<String>,
    /// The path of a PEM certificate chain that clients trust, leaf first.
    pub certificate: Option<PathBuf>,
    /// The path of the certificate's PEM private key.
    pub key: Option<PathBuf>,
}

impl Https {
    /// Validates the settings of this HTTPS listener. An error contains the name of the invalid
    /// setting and the reason.
    pub(super) fn check(&self) -> Result<(), (&'static str, String)> {
        if let Some(url) = &self.url {
            check_authority(url).map_err(|why| ("url", format!("{url:?} {why}")))?;
        }
        match (&self.certificate, &self.key) {
            (Some(_), None) => return Err(("certificate", "needs its private key in `key`".to_owned())),
            (None, Some(_)) => return Err(("key", "needs its certificate in `certificate`".to_owned())),
            (Some(_), Some(_)) | (None, None) => {}
        }
        let alone = [("url", self.url.is_some()), ("certificate", self.certificate.is_some())];
        match alone.into_iter().find(|(_, is_set)| *is_set && self.port.is_none()) {
            Some((key, _)) => Err((key, "requires `port`".to_owned())),
            None => Ok(()),
        }
    }

    /// Returns the advertised `HOST:PORT`, or `None` if the listener is disabled.
    #[must_use]
    pub fn authority(&self, server: &Server) -> Option<String> {
        let port = self.port?;
        Some(self.url.clone().unwrap_or_else(|| authority(&server.advertised_host(), port)))
    }

    /// Validates the settings of this HTTPS listener like `check`, and also requires a certificate
    /// if the listener is enabled.
    pub(super) fn check_with_certificate(&self) -> Result<(), (&'static str, String)> {
        self.check()?;
        match (self.port, &self.certificate) {
            (Some(_), None) => {
                Err(("port", "needs a web certificate that browsers trust, in `certificate` and `key`".to_owned()))
            }
            _ => Ok(()),
        }
    }

    /// Returns the paths of the certificate and key, if both are configured.
    #[must_use]
    pub fn files(&self) -> Option<(PathBuf, PathBuf)> {
        Some((self.certificate.clone()?, self.key.clone()?))
    }
}
