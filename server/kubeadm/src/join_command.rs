//! Builds a plain `kubeadm join` command for machines without an agent.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use muster_secrets::seal::SecretText;
use muster_trust::Pin;

use super::certificate_key::CertificateKey;
use super::endpoint::Endpoint;
use super::token::BootstrapToken;

/// The parameters of a `kubeadm join` command.
#[derive(Debug, Clone, Copy)]
pub struct JoinCommand<'a> {
    /// The cluster discovery method.
    pub discovery: DiscoveryMethod<'a>,
    /// The bootstrap token. For token discovery, it must have the `signing` and `authentication`
    /// usages.
    pub token: &'a BootstrapToken,
    /// The certificate key that decrypts `kubeadm-certs` when joining a control-plane node, or
    /// `None` when joining a worker.
    pub control_plane: Option<&'a CertificateKey>,
    /// The bind port of a control-plane node's API server, if it is not kubeadm's default.
    pub api_port: Option<u16>,
    /// The Node name. Defaults to the machine's host name.
    pub node_name: Option<&'a str>,
}

/// The method by which a joining machine discovers the cluster and verifies its CA.
#[derive(Debug, Clone, Copy)]
pub enum DiscoveryMethod<'a> {
    /// Token discovery through the public `cluster-info` ConfigMap.
    Token {
        /// The API server endpoint.
        endpoint: &'a Endpoint,
        /// The public key pins that verify the cluster's CA.
        pins: &'a [Pin],
    },
    /// Discovery through a file downloaded over HTTPS.
    Https(Https<'a>),
}

/// The location of a discovery file that is served over HTTPS.
#[derive(Debug, Clone, Copy)]
pub struct Https<'a> {
    /// The URL, `https://HOST:PORT/…`. It must not contain shell metacharacters.
    pub url: &'a str,
    /// The server's root certificate in PEM, if it is not in the machine's trust store.
    pub root: Option<&'a str>,
    /// Whether to send the bootstrap token in the URL's userinfo (`user:password@`). The downloaded
    /// discovery file then contains the token too.
    ///
    /// Userinfo is safer than the URL path, which appears in proxy logs: kubeadm sends userinfo as
    /// an `Authorization` header and omits the password from errors.
    pub embedded: bool,
}

/// The error returned when token discovery has no CA pin.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a join command without a CA pin would trust any server at the endpoint")]
pub struct NoPins;

impl JoinCommand<'_> {
    /// Renders the command for pasting into a shell, without a trailing newline.
    pub fn render(&self) -> Result<SecretText, NoPins> {
        let mut line = match self.discovery {
            DiscoveryMethod::Token { pins: [], .. } => return Err(NoPins),
            DiscoveryMethod::Token { endpoint, pins } => {
                let mut line = format!("kubeadm join {endpoint} --token {}", self.token.expose().expose());
                line.extend(pins.iter().map(|pin| format!(" --discovery-token-ca-cert-hash {pin}")));
                line
            }
            DiscoveryMethod::Https(https) => self.by_https(https),
        };
        if let Some(key) = self.control_plane {
            line.push_str(" --control-plane --certificate-key ");
            line.push_str(key.expose().expose());
            if let Some(port) = self.api_port {
                line.push_str(&format!(" --apiserver-bind-port {port}"));
            }
        }
        if let Some(name) = self.node_name {
            line.push_str(" --node-name ");
            line.push_str(name);
        }
        Ok(SecretText::from(line))
    }

    /// Renders a POSIX shell command that runs `kubeadm join` with an HTTPS discovery file.
    ///
    /// If the HTTPS server has a custom root certificate, the command writes it to a temporary file
    /// and sets `SSL_CERT_FILE`, so that kubeadm trusts it.
    fn by_https(&self, https: Https<'_>) -> String {
        let trusted = https.root.map(|root| {
            let root = STANDARD.encode(root);
            format!("ca=$(mktemp) && echo {root} | base64 -d > \"$ca\" && SSL_CERT_FILE=\"$ca\" ")
        });
        let (trusted, token) = (trusted.unwrap_or_default(), self.token.expose());
        match (https.embedded, https.url.strip_prefix("https://")) {
            (true, Some(place)) => {
                let (id, secret) = (self.token.id(), self.token.expose_secret());
                format!("{trusted}kubeadm join --discovery-file https://{id}:{secret}@{place}")
            }
            _ => {
                format!("{trusted}kubeadm join --discovery-file {} --tls-bootstrap-token {}", https.url, token.expose())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::pin::pins_of_pem;
    use super::*;
    use crate::testing;

    fn token(text: &str) -> BootstrapToken {
        BootstrapToken::parse(text).unwrap()
    }

    #[test]
    fn join_command_matches_kubeadm_output_for_a_bundle_of_several_cas() {
        let mut bundle = testing::bytes("cluster-rsa/pki/ca.crt");
        bundle.extend(testing::bytes("ca/openssl/root.crt"));
        let line = JoinCommand {
            discovery: DiscoveryMethod::Token {
                endpoint: &"127.0.0.1:26443".parse().unwrap(),
                pins: &pins_of_pem(&bundle).unwrap(),
            },
            token: &token("nofzpx.ntlkkfmwuuyqbmlr"),
            control_plane: None,
            api_port: None,
            node_name: None,
        };
        let expected = testing::text("ca/print-join-command-with-bundle.txt");
        assert_eq!(line.render().unwrap().expose(), expected.trim_end());
    }

    #[test]
    fn control_plane_command_matches_kubeadm_format() {
        let expected = testing::text("transcripts/ok-token-create-print-join-command-cp.out");
        let words: Vec<&str> = expected.split_whitespace().collect();
        let line = JoinCommand {
            discovery: DiscoveryMethod::Token {
                endpoint: &words[2].parse().unwrap(),
                pins: &pins_of_pem(&testing::bytes("cluster-rsa/pki/ca.crt")).unwrap(),
            },
            token: &token(words[4]),
            control_plane: Some(&CertificateKey::parse(words[9]).unwrap()),
            api_port: None,
            node_name: None,
        };
        let line = line.render().unwrap();
        let found: Vec<&str> = line.expose().split_whitespace().collect();
        assert_eq!(found.len(), words.len());
        // Skip the pin, because its certificate is not among the test vectors.
        for index in (0..words.len()).filter(|index| *index != 6) {
            assert_eq!(found[index], words[index]);
        }
    }

    #[test]
    fn join_command_requires_a_ca_hash() {
        let endpoint = "k8s.prod:6443".parse().unwrap();
        let token = token("abcdef.0123456789abcdef");
        let discovery = DiscoveryMethod::Token { endpoint: &endpoint, pins: &[] };
        let line = JoinCommand { discovery, token: &token, control_plane: None, api_port: None, node_name: Some("w1") };
        assert_eq!(line.render().unwrap_err(), NoPins);
    }

    const URL: &str = "https://boot.prod:9447/discovery/v1/clusters/prod";

    fn by_https(root: Option<&str>, embedded: bool, key: Option<&CertificateKey>) -> String {
        let token = token("abcdef.0123456789abcdef");
        let discovery = DiscoveryMethod::Https(Https { url: URL, root, embedded });
        let line =
            JoinCommand { discovery, token: &token, control_plane: key, api_port: Some(7443), node_name: Some("w1") };
        line.render().unwrap().expose().to_owned()
    }

    #[test]
    fn join_command_for_https_discovery_passes_the_token_in_a_flag_or_in_the_url() {
        let key = CertificateKey::parse(&"0".repeat(64)).unwrap();
        assert_eq!(
            by_https(None, false, Some(&key)),
            format!(
                "kubeadm join --discovery-file {URL} --tls-bootstrap-token abcdef.0123456789abcdef --control-plane \
                 --certificate-key {} --apiserver-bind-port 7443 --node-name w1",
                "0".repeat(64)
            )
        );
        assert_eq!(
            by_https(None, true, None),
            "kubeadm join --discovery-file \
             https://abcdef:0123456789abcdef@boot.prod:9447/discovery/v1/clusters/prod --node-name w1"
        );
    }

    #[test]
    fn join_command_for_https_discovery_makes_kubeadm_trust_the_root_certificate() {
        let root = testing::text("cluster-rsa/pki/ca.crt");
        let line = by_https(Some(&root), false, None);
        // Use a real shell, with kubeadm stubbed by a function that prints its input.
        let script = format!("kubeadm() {{ cat \"$SSL_CERT_FILE\"; rm \"$SSL_CERT_FILE\"; echo \"$@\"; }}\n{line}");
        let shell = std::process::Command::new("sh").arg("-c").arg(script).output().unwrap();
        let expected =
            format!("{root}join --discovery-file {URL} --tls-bootstrap-token abcdef.0123456789abcdef --node-name w1\n");
        assert_eq!(String::from_utf8(shell.stdout).unwrap(), expected);
    }
}
