//! Protobuf codecs with small initial buffers. That of servers also bounds the memory of a decoded
//! request.

use std::marker::PhantomData;

use prost::{Message, bytes::Buf};
use tonic::Status;
use tonic::codec::{BufferSettings, Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic_prost::{ProstDecoder, ProstEncoder};

/// The initial size of a gRPC call's send and receive buffers, which grow as needed. It is smaller
/// than tonic's default of 8 KiB, to save memory on idle streams.
const BUFFER_BYTES: usize = 1024;
/// The maximum number of bytes of queued messages that are batched into one write. This is tonic's
/// default.
const YIELD_THRESHOLD_BYTES: usize = 32 * 1024;

/// The maximum number of tags, lengths and values in one request. A field has 2 or 3. An empty message
/// takes 2 bytes on the wire and up to 500 in memory, so a limit on bytes is not enough. The largest
/// cluster file, with a token for each node, needs about 160,000.
const REQUEST_READS_MAX: usize = 200_000;

/// The codec of the generated clients.
#[derive(Clone, Debug)]
pub struct SmallBuffers<T, U>(PhantomData<(T, U)>);

impl<T, U> Default for SmallBuffers<T, U> {
    fn default() -> Self {
        Self(PhantomData)
    }
}

impl<T, U> Codec for SmallBuffers<T, U>
where
    T: Message + Send + 'static,
    U: Message + Default + Send + 'static,
{
    type Encode = T;
    type Decode = U;
    type Encoder = ProstEncoder<T>;
    type Decoder = ProstDecoder<U>;

    fn encoder(&mut self) -> ProstEncoder<T> {
        ProstEncoder::new(BufferSettings::new(BUFFER_BYTES, YIELD_THRESHOLD_BYTES))
    }

    fn decoder(&mut self) -> ProstDecoder<U> {
        ProstDecoder::new(BufferSettings::new(BUFFER_BYTES, YIELD_THRESHOLD_BYTES))
    }
}

/// The codec of the generated servers.
#[derive(Clone, Debug)]
pub struct BoundedRequests<T, U>(PhantomData<(T, U)>);

impl<T, U> Default for BoundedRequests<T, U> {
    fn default() -> Self {
        Self(PhantomData)
    }
}

impl<T, U> Codec for BoundedRequests<T, U>
where
    T: Message + Send + 'static,
    U: Message + Default + Send + 'static,
{
    type Encode = T;
    type Decode = U;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self::default()
    }

    fn decoder(&mut self) -> Self {
        Self::default()
    }
}

impl<T: Message, U> Encoder for BoundedRequests<T, U> {
    type Item = T;
    type Error = Status;

    fn encode(&mut self, item: T, buf: &mut EncodeBuf<'_>) -> Result<(), Status> {
        // A stream keeps its buffer. Without this, the field after a large one would double its size.
        buf.reserve(item.encoded_len());
        item.encode(buf).map_err(|error| Status::internal(error.to_string()))
    }

    fn buffer_settings(&self) -> BufferSettings {
        BufferSettings::new(BUFFER_BYTES, YIELD_THRESHOLD_BYTES)
    }
}

impl<T, U: Message + Default> Decoder for BoundedRequests<T, U> {
    type Item = U;
    type Error = Status;

    fn decode(&mut self, buf: &mut DecodeBuf<'_>) -> Result<Option<U>, Status> {
        decode_bounded(buf, REQUEST_READS_MAX).map(Some)
    }

    fn buffer_settings(&self) -> BufferSettings {
        BufferSettings::new(BUFFER_BYTES, YIELD_THRESHOLD_BYTES)
    }
}

/// Decodes a request with at most `reads_max` reads of tags, lengths and values.
///
/// # Errors
/// Returns `INVALID_ARGUMENT` if the request is malformed, or names the field at which it needs more reads.
pub fn decode_bounded<M: Message + Default>(buf: impl Buf, reads_max: usize) -> Result<M, Status> {
    let mut metered = Metered { buf, reads_left: reads_max + 1 };
    let decoded = M::decode(&mut metered);
    if metered.reads_left == 0 {
        // prost's message starts with the path of the field.
        let error = decoded.err().map(|error| error.to_string()).unwrap_or_default();
        let path = error.split(": ").filter(|part| part.contains('.')).last().unwrap_or("the request");
        return Err(Status::invalid_argument(format!(
            "{path}: exceeds the limit of {reads_max} tags, lengths and values in one request; send fewer items"
        )));
    }
    decoded.map_err(|error| Status::invalid_argument(error.to_string()))
}

/// A buffer that counts its reads. When none are left, its bytes read as 0xff, which is no valid tag.
/// prost offers no other way to stop decoding, and would panic if the buffer became shorter.
struct Metered<B> {
    buf: B,
    reads_left: usize,
}

impl<B: Buf> Buf for Metered<B> {
    fn remaining(&self) -> usize {
        self.buf.remaining()
    }

    fn chunk(&self) -> &[u8] {
        const INVALID: &[u8] = &[0xff; 64];
        if self.reads_left > 0 { self.buf.chunk() } else { &INVALID[..self.remaining().min(INVALID.len())] }
    }

    fn advance(&mut self, count: usize) {
        self.reads_left = self.reads_left.saturating_sub(1);
        self.buf.advance(count);
    }
}
