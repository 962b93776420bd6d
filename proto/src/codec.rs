//! A protobuf codec with small initial buffers.

use std::marker::PhantomData;

use prost::Message;
use tonic::codec::{BufferSettings, Codec};
use tonic_prost::{ProstDecoder, ProstEncoder};

/// Initial size of a call's buffer for sending; it doubles as needed. tonic's default of 8 KiB
/// would be held in both directions for every idle agent stream.
const SEND_BYTES: usize = 512;
/// The same for receiving. It grows to the size of a message in one step.
const RECEIVE_BYTES: usize = 64;
/// Bytes of messages that are sent in one piece if they wait together; tonic's own default.
const PIECE_BYTES: usize = 32 * 1024;

/// What generated clients and servers encode and decode with.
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
        ProstEncoder::new(BufferSettings::new(SEND_BYTES, PIECE_BYTES))
    }

    fn decoder(&mut self) -> ProstDecoder<U> {
        ProstDecoder::new(BufferSettings::new(RECEIVE_BYTES, PIECE_BYTES))
    }
}
