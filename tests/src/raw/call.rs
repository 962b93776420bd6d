//! Calls any RPC on any listener with an empty message.

use anyhow::{Context as _, Result};
use http::uri::PathAndQuery;
use prost::Message as _;
use prost_types::FileDescriptorSet;
use tonic::client::Grpc;
use tonic::transport::Channel;
use tonic::{Code, Request, Status};
use tonic_prost::ProstCodec;

use super::with_timeout;

/// The outcome of a raw RPC.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The call reached the service, which returned this status code.
    Served(Code),
    /// The listener's access table rejected the call, or the RPC is not implemented.
    NotServed,
    /// The connection failed because the client identity was rejected.
    Rejected(String),
}

/// Returns the path of every RPC in Muster's services.
///
/// # Errors
/// Fails if the file descriptor set cannot be decoded.
pub fn rpcs() -> Result<Vec<String>> {
    let set = FileDescriptorSet::decode(muster_proto::FILE_DESCRIPTOR_SET)?;
    let mut paths = Vec::new();
    for file in set.file.iter().filter(|file| file.package().starts_with("muster.")) {
        for service in &file.service {
            for method in &service.method {
                paths.push(format!("/{}.{}/{}", file.package(), service.name(), method.name()));
            }
        }
    }
    Ok(paths)
}

/// Sends one empty message to the RPC at `path` and classifies the first response.
///
/// # Errors
/// Fails if `path` is invalid or the call times out.
pub async fn call(channel: Channel, path: &str) -> Result<Outcome> {
    let path: PathAndQuery = path.parse().context("no path")?;
    let mut grpc = Grpc::new(channel);
    if let Err(error) = grpc.ready().await {
        return Ok(Outcome::Rejected(format!("{:#}", anyhow::Error::from(error))));
    }
    // An empty payload decodes as any message type, and on the wire a unary call is a one-message
    // stream.
    let one = tokio_stream::once(());
    let first = with_timeout("a call", async {
        let answer = grpc.streaming(Request::new(one), path, ProstCodec::<(), ()>::default()).await;
        answer?.into_inner().message().await
    });
    Ok(first.await?.map_or_else(outcome_of, |_| Outcome::Served(Code::Ok)))
}

fn outcome_of(status: Status) -> Outcome {
    // tonic's transport errors have a source error; a status sent by the server has none.
    if let Some(source) = std::error::Error::source(&status) {
        return Outcome::Rejected(format!("{source:?}"));
    }
    match status.code() {
        Code::PermissionDenied if status.message().starts_with("not served on this port") => Outcome::NotServed,
        Code::Unimplemented => Outcome::NotServed,
        code => Outcome::Served(code),
    }
}
