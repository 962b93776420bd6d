//! Single-use enrolment tokens for the nodes listed in a cluster file. The CLI generates the tokens
//! and sends their hashes as part of the apply request, so that they are created atomically.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use muster_common::files;
use muster_model::{Admission, ClusterSpec, Role};
use muster_proto::admin::v1::NodeToken;
use serde::Serialize;
use zeroize::Zeroizing;

use crate::client::Session;
use crate::common_args::Format;
use crate::console::{Console, plain};
use crate::enrolment::EnrolmentEndpoint;
use crate::exit::{Exit, Failure};
use crate::muster_token::MusterToken;

/// The enrolment command for one machine. It contains the token, so it has no `Debug`
/// implementation and is zeroised on drop.
#[derive(Serialize)]
pub(super) struct Enrolment {
    node: String,
    role: Role,
    #[serde(serialize_with = "expose")]
    command: Zeroizing<String>,
}

fn expose<S: serde::Serializer>(secret: &str, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(secret)
}

/// Enrolment tokens that the CLI generated for the nodes listed in a cluster file. The server may
/// discard some, for example if a node has already enrolled.
#[derive(Default)]
pub(super) struct NodeTokens {
    /// The server URLs and CA pin for the enrolment commands, or `None` if no tokens were
    /// generated.
    endpoint: Option<EnrolmentEndpoint>,
    tokens: Vec<(String, Role, MusterToken)>,
    /// The directory that gets the tokens, if they must not be printed.
    directory: Option<PathBuf>,
}

fn unwritable(path: &Path, error: &std::io::Error) -> Failure {
    Failure::new(Exit::Failed, format!("cannot write to {}: {error}", path.display()))
}

impl NodeTokens {
    /// Generates an enrolment token for each node that `spec` lists in a pool with `bound`
    /// admission (one single-use token per node).
    pub(super) async fn make(spec: &ClusterSpec, directory: Option<&Path>, session: &Session) -> Result<Self, Failure> {
        // Fail before a token exists that could not be saved.
        if let Some(path) = directory {
            let created = if path.is_dir() { Ok(()) } else { files::make_directory(path, 0o700) };
            created.and_then(|()| tempfile::tempfile_in(path)).map_err(|error| unwritable(path, &error))?;
        }
        let bound = spec.named_nodes().filter(|(pool, _)| spec.admission(pool) == Admission::Bound);
        let generated = bound.map(|(pool, node)| Ok((node.name.to_string(), pool.role, MusterToken::generate()?)));
        let tokens = generated.collect::<Result<Vec<_>, Failure>>()?;
        let endpoint =
            if tokens.is_empty() { None } else { Some(EnrolmentEndpoint::fetch_from_server(session).await?) };
        Ok(Self { endpoint, tokens, directory: directory.map(Path::to_owned) })
    }

    /// Returns the token IDs and hashes to send to the server.
    pub(super) fn messages(&self) -> Vec<NodeToken> {
        let message = |(node, _, token): &(String, Role, MusterToken)| NodeToken {
            node: node.clone(),
            id: token.id().to_owned(),
            key_sha256: token.key_sha256().to_vec(),
        };
        self.tokens.iter().map(message).collect()
    }

    /// Prints an enrolment command for each generated token that the server accepted. `live` is the
    /// server's map from node names to the IDs of their valid tokens.
    pub(crate) fn show(
        self,
        live: &BTreeMap<String, String>,
        console: &mut Console,
    ) -> Result<Vec<Enrolment>, Failure> {
        let mut taken = Vec::new();
        let Some(endpoint) = self.endpoint else { return Ok(taken) };
        for (node, role, token) in self.tokens {
            // A node that has already enrolled has no valid token.
            let Some(id) = live.get(&node) else { continue };
            if id != token.id() {
                let (node, id) = (plain(&node), plain(id));
                console.info(&format!(
                    "{node}: token {id} was created earlier and is still valid; --new-tokens replaces it"
                ));
                continue;
            }
            let command = match self.directory.as_ref().map(|directory| directory.join(&node)) {
                Some(path) => {
                    let text = Zeroizing::new(format!("{}\n", token.expose()));
                    files::replace(&path, 0o600, text.as_bytes()).map_err(|error| unwritable(&path, &error))?;
                    endpoint.line_for_file(&path).into()
                }
                None => endpoint.line(&token),
            };
            let enrolment = Enrolment { command, node, role };
            if console.is_human_readable() || console.format == Format::Name {
                console.data(&format!("# {} ({role})\n{}", plain(&enrolment.node), *enrolment.command))?;
            }
            taken.push(enrolment);
        }
        Ok(taken)
    }
}
