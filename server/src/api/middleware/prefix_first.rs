//! Keeps the receive buffer of a stream as small as its messages.
//!
//! When tonic 0.14.9 reads the length of a message, it reserves that many bytes, even if they have
//! arrived already (`codec/decode.rs`). The stream then keeps a buffer of twice the size.

use std::{
    pin::Pin,
    task::{Context, Poll, ready},
};

use http_body::Frame;
use hyper::body::Bytes;
use tonic::{Status, body::Body};

/// The size of the compression flag and length that precede each gRPC message.
const PREFIX_BYTES: usize = 5;

/// A body wrapper that splits the first 5 bytes of each data frame into a separate frame.
///
/// A frame usually starts with a message. If it does not, only the memory saving is lost.
pub(super) struct PrefixFirst {
    body: Body,
    rest: Option<Bytes>,
}

impl PrefixFirst {
    pub(super) fn wrap(body: Body) -> Body {
        Body::new(Self { body, rest: None })
    }
}

impl http_body::Body for PrefixFirst {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        if let Some(rest) = self.rest.take() {
            return Poll::Ready(Some(Ok(Frame::data(rest))));
        }
        let mut next = ready!(Pin::new(&mut self.body).poll_frame(cx));
        if let Some(Ok(frame)) = &mut next
            && let Some(data) = frame.data_mut().filter(|data| data.len() > PREFIX_BYTES)
        {
            self.rest = Some(data.split_off(PREFIX_BYTES));
        }
        Poll::Ready(next)
    }
}

#[cfg(test)]
mod tests {
    use http_body_util::{BodyExt as _, StreamBody};

    use super::*;

    #[tokio::test]
    async fn prefix_is_split_off_and_byte_order_is_preserved() {
        let frames = ["12345hello", "123", "", "12345", "123456"].map(|text| Ok(Frame::data(Bytes::from(text))));
        let frames = frames.into_iter().chain([Err(Status::cancelled("gone"))]);
        let mut body = PrefixFirst::wrap(Body::new(StreamBody::new(tokio_stream::iter(frames))));
        for expected in ["12345", "hello", "123", "", "12345", "12345", "6"] {
            assert_eq!(body.frame().await.unwrap().unwrap().into_data().unwrap(), expected);
        }
        assert_eq!(body.frame().await.unwrap().unwrap_err().code(), tonic::Code::Cancelled);
        assert!(body.frame().await.is_none());
    }
}
