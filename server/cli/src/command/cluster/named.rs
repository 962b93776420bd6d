//! Tokens for the nodes that a cluster file names: one single-use token each. They are generated
//! here, and their hashes are sent with the file, so either all needed tokens exist afterwards or
//! none.

use std::collections::BTreeMap;

use muster_cluster::{Admission, ClusterSpec, Role};
use muster_proto::admin::v1::NodeToken;
use serde::Serialize;
use zeroize::Zeroizing;

use super::super::enrolment::EnrolmentEndpoint;
use crate::args::Format;
use crate::client::Session;
use crate::console::{Console, plain};
use crate::exit::Failure;
use crate::muster_token::MusterToken;

/// A line for one machine. Holds the token, so it has no `Debug` and is wiped.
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

/// New tokens, of which the server takes those that are needed.
#[derive(Default)]
pub(super) struct NodeTokens {
    /// Where the machines enrol; absent without tokens.
    endpoint: Option<EnrolmentEndpoint>,
    tokens: Vec<(String, Role, MusterToken)>,
}

impl NodeTokens {
    /// Makes one for each node that is named in a pool whose admission is `bound`.
    pub(super) async fn make(spec: &ClusterSpec, session: &Session) -> Result<Self, Failure> {
        let bound = spec.named_nodes().filter(|(pool, _)| spec.admission(pool) == Admission::Bound);
        let made = bound.map(|(pool, node)| Ok((node.name.to_string(), pool.role, MusterToken::generate()?)));
        let tokens = made.collect::<Result<Vec<_>, Failure>>()?;
        let endpoint = if tokens.is_empty() { None } else { Some(EnrolmentEndpoint::of(session).await?) };
        Ok(Self { endpoint, tokens })
    }

    /// What the server is told of them.
    pub(super) fn messages(&self) -> Vec<NodeToken> {
        let message = |(node, _, token): &(String, Role, MusterToken)| NodeToken {
            node: node.clone(),
            id: token.id().to_owned(),
            key_sha256: token.key_sha256().to_vec(),
        };
        self.tokens.iter().map(message).collect()
    }

    /// Prints a line for each token that the server accepted. `live` maps each node to its live
    /// token.
    pub(super) fn show(
        self,
        live: &BTreeMap<String, String>,
        console: &mut Console,
    ) -> Result<Vec<Enrolment>, Failure> {
        let mut taken = Vec::new();
        let Some(endpoint) = self.endpoint else { return Ok(taken) };
        for (node, role, token) in self.tokens {
            // A node that has enrolled has none.
            let Some(id) = live.get(&node) else { continue };
            if id != token.id() {
                let (node, id) = (plain(&node), plain(id));
                console
                    .say(&format!("{node}: token {id} was made earlier and is still live; --new-tokens replaces it"));
                continue;
            }
            let enrolment = Enrolment { command: endpoint.line(&token), node, role };
            if console.for_people() || console.format == Format::Name {
                console.data(&format!("# {} ({role})\n{}", plain(&enrolment.node), *enrolment.command))?;
            }
            taken.push(enrolment);
        }
        Ok(taken)
    }
}
