//! Limits the size of API server responses, because kube reads whole responses and errors into
//! memory.

use std::{
    pin::Pin,
    task::{Context, Poll, ready},
};

use http::{Request, Response};
use http_body::{Body, Frame, SizeHint};
use k8s_openapi::api::core::v1::{ContainerStatus, EphemeralContainer, Pod, Volume};
use serde_json::Value;
use tower::BoxError;

const MIB: usize = 1024 * 1024;
/// The maximum size of one response. The largest response from a healthy cluster is a list page:
/// 250 Nodes of 60 KiB each, which is 6 times their usual size.
pub(super) const RESPONSE_BYTES_MAX: usize = 16 * MIB;
/// The maximum size of one object in a watch. An API server accepts requests of up to 3 MiB and
/// adds managed fields to the object.
pub(super) const OBJECT_BYTES_MAX: usize = 4 * MIB;
/// The maximum estimated memory of a response or a watched object once it is parsed. JSON with tiny
/// objects takes 100 times its size, and the largest healthy list page about 12 times.
const PARSED_BYTES_MAX: usize = 256 * MIB;
/// The memory that `serde_json::Value` allocates for an object. Few of k8s-openapi's structs are larger.
const MAP_BYTES: usize = 640;
/// The memory that `serde_json::Value` allocates for each further field or element.
const ENTRY_BYTES: usize = 64;

/// Checks whether a response stays within the memory limit when it is converted to k8s-openapi's
/// types, in which the 2 bytes of an empty Pod or Volume take kilobytes.
pub(super) fn fits_when_typed(response: &Value) -> bool {
    typed_bytes("", response) <= PARSED_BYTES_MAX
}

/// Estimates the peak memory of the value of `field` during its conversion. `field` is empty for an
/// array's element.
fn typed_bytes(field: &str, value: &Value) -> usize {
    let element_bytes = match field {
        "items" => size_of::<Pod>(),
        "volumes" => size_of::<Volume>(),
        "containers" | "initContainers" | "ephemeralContainers" => size_of::<EphemeralContainer>(),
        "containerStatuses" | "initContainerStatuses" | "ephemeralContainerStatuses" => size_of::<ContainerStatus>(),
        _ => ENTRY_BYTES,
    };
    match value {
        Value::Array(elements) => elements.iter().map(|it| element_bytes + typed_bytes("", it)).sum(),
        Value::Object(fields) if field.is_empty() || !fields.is_empty() => {
            let of_values: usize = fields.iter().map(|(name, it)| typed_bytes(name, it)).sum();
            MAP_BYTES + ENTRY_BYTES * fields.len().saturating_sub(1) + of_values
        }
        _ => 0,
    }
}

/// The error returned when an API server response exceeds the size limit.
#[derive(Debug, thiserror::Error)]
#[error("{what} from the API server exceeds {} MiB", .bytes_max / MIB)]
pub(super) struct TooLong {
    what: &'static str,
    bytes_max: usize,
}

/// Sends a request and limits the size of the response body.
pub(super) async fn bounded<Q, A, E, F>(
    request: Request<Q>,
    send: impl FnOnce(Request<Q>) -> F,
) -> Result<Response<Bounded<A>>, E>
where
    F: Future<Output = Result<Response<A>, E>>,
{
    let watches = request.uri().query().is_some_and(|query| query.split('&').any(|pair| pair == "watch=true"));
    let answer = send(request).await?;
    // A rejected watch returns an ordinary response, so the ordinary limit applies.
    let is_watch = watches && answer.status().is_success();
    Ok(answer.map(|body| Bounded::new(body, is_watch)))
}

/// A body that fails once it exceeds the limit. For a watch, the limit applies to each line.
pub(super) struct Bounded<B> {
    body: B,
    is_watch: bool,
    left: usize,
    /// The estimated memory of what has been read, once it is parsed.
    parsed_bytes: usize,
    previous: [u8; 2],
}

impl<B> Bounded<B> {
    fn new(body: B, is_watch: bool) -> Self {
        Self { body, is_watch, left: Self::bytes_max(is_watch), parsed_bytes: 0, previous: [0; 2] }
    }

    fn bytes_max(is_watch: bool) -> usize {
        if is_watch { OBJECT_BYTES_MAX } else { RESPONSE_BYTES_MAX }
    }

    /// Counts `data` against the limits on size and memory. Returns `None` if one of them is
    /// exceeded.
    fn count(&mut self, data: &[u8]) -> Option<()> {
        for &byte in data {
            if self.is_watch && byte == b'\n' {
                (self.left, self.parsed_bytes) = (OBJECT_BYTES_MAX, 0);
                continue;
            }
            self.left = self.left.checked_sub(1)?;
            // These are the allocations of `serde_json::Value`. Punctuation in strings only adds to the estimate.
            self.parsed_bytes += match (self.previous, byte) {
                // Only an empty field is free. An empty element of an array becomes a whole struct.
                ([b':', b'{'], b'}') => 0,
                ([_, b'{'], _) => MAP_BYTES,
                ([_, b'['], _) => 2 * ENTRY_BYTES,
                ([_, b','], _) => ENTRY_BYTES,
                _ => 0,
            };
            self.previous = [self.previous[1], byte];
            if self.parsed_bytes > PARSED_BYTES_MAX {
                return None;
            }
        }
        Some(())
    }

    fn too_long(&self) -> BoxError {
        if self.parsed_bytes > PARSED_BYTES_MAX {
            return Box::new(TooLong { what: "the parsed form of a response", bytes_max: PARSED_BYTES_MAX });
        }
        let what = if self.is_watch { "an object" } else { "a response" };
        Box::new(TooLong { what, bytes_max: Self::bytes_max(self.is_watch) })
    }
}

impl<B> Body for Bounded<B>
where
    B: Body<Data: AsRef<[u8]>> + Unpin,
    B::Error: Into<BoxError>,
{
    type Data = B::Data;
    type Error = BoxError;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<B::Data>, BoxError>>> {
        // If the declared length is already too large, read nothing.
        if !self.is_watch && self.body.size_hint().lower() > self.left as u64 {
            return Poll::Ready(Some(Err(self.too_long())));
        }
        let frame = match ready!(Pin::new(&mut self.body).poll_frame(cx)) {
            Some(Ok(frame)) => frame,
            Some(Err(err)) => return Poll::Ready(Some(Err(err.into()))),
            None => return Poll::Ready(None),
        };
        let is_short = frame.data_ref().is_none_or(|data| self.count(data.as_ref()).is_some());
        Poll::Ready(Some(if is_short { Ok(frame) } else { Err(self.too_long()) }))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn empty_objects_count_as_the_structs_that_they_become() {
        let passes = |text: String| Bounded::new((), false).count(text.as_bytes()).is_some();
        assert!(passes(r#""f:a":{},"#.repeat(400_000)) && !passes("{},".repeat(400_000)));
        let pod = |count: usize| json!({ "spec": { "volumes": vec![json!({}); count] } });
        let too_many = PARSED_BYTES_MAX / size_of::<Volume>();
        assert!(fits_when_typed(&pod(1000)) && !fits_when_typed(&pod(too_many)));
        assert!(!fits_when_typed(&json!({ "items": vec![pod(too_many / 100); 100] })));
    }

    #[test]
    fn short_response_with_many_tiny_objects_is_refused() {
        let (mut response, mut watch) = (Bounded::new((), false), Bounded::new((), true));
        let line = r#"{"":{"":{"":{"":1}}}},"#.repeat(60_000) + "\n";
        assert!(response.count(line.as_bytes()).is_some() && response.count(line.as_bytes()).is_none());
        assert_eq!(
            response.too_long().to_string(),
            "the parsed form of a response from the API server exceeds 256 MiB"
        );
        assert!(watch.count(line.as_bytes()).is_some() && watch.count(line.as_bytes()).is_some());
    }
}
