//! Orders the copies of OpenPGP public keys (RFC 9580). It verifies nothing: the package manager does.
//!
//! Extending a key adds a signature with a later expiry. The result is a newer copy with the same fingerprint.

use base64::{Engine as _, engine::general_purpose::STANDARD};

const BEGIN: &str = "-----BEGIN PGP PUBLIC KEY BLOCK-----";
pub(super) const END: &str = "-----END PGP PUBLIC KEY BLOCK-----";
/// The packet types of section 5.
const SIGNATURE: u8 = 2;
const PUBLIC_KEY: u8 = 6;
/// The type of the subpacket with a signature's creation time (section 5.2.3.11).
const CREATION_TIME: u8 = 2;

/// One copy of a public key, with its user IDs, subkeys and signatures.
pub(super) struct Key {
    /// The body of the primary key's packet, which determines the fingerprint.
    primary: Vec<u8>,
    /// The time of the newest signature, in Unix seconds.
    signed_at: u32,
    packets: Vec<u8>,
}

/// Removes a big-endian number of `bytes` bytes from `input`.
fn take_number(input: &mut &[u8], bytes: usize) -> Option<usize> {
    Some(input.split_off(..bytes)?.iter().fold(0, |number, byte| number << 8 | usize::from(*byte)))
}

/// Removes a length of 1, 2 or 5 bytes from `input` (sections 4.2.1 and 5.2.3.7).
fn take_length(input: &mut &[u8]) -> Option<usize> {
    match take_number(input, 1)? {
        first @ ..192 => Some(first),
        255 => take_number(input, 4),
        first => Some(((first - 192) << 8) + take_number(input, 1)? + 192),
    }
}

/// Removes a packet from `input`, and returns its type and its body (section 4.2).
fn take_packet<'a>(input: &mut &'a [u8]) -> Option<(u8, &'a [u8])> {
    let header = *input.split_off_first()?;
    let (kind, length) = match header >> 6 {
        0b11 => (header & 0x3f, take_length(input)?),
        0b10 if header & 3 < 3 => (header >> 2 & 0xf, take_number(input, 1 << (header & 3))?),
        _ => return None,
    };
    Some((kind, input.split_off(..length)?))
}

/// Returns the creation time of a signature of version 4 or 6 (section 5.2.3).
fn creation_time(mut signature: &[u8]) -> Option<u32> {
    let length = match signature.split_off(..4)? {
        [4, ..] => take_number(&mut signature, 2)?,
        [6, ..] => take_number(&mut signature, 4)?,
        _ => return None,
    };
    let mut hashed = signature.get(..length)?;
    loop {
        let length = take_length(&mut hashed)?;
        let (kind, value) = hashed.split_off(..length)?.split_first()?;
        if kind & 0x7f == CREATION_TIME {
            return Some(u32::from_be_bytes(value.try_into().ok()?));
        }
    }
}

/// Decodes all ASCII-armoured keys in `text` (section 6.2).
fn dearmour(text: &str) -> Option<Vec<u8>> {
    let mut packets = Vec::new();
    for block in text.split(BEGIN).skip(1) {
        // Headers have a colon, and the checksum starts with `=`.
        let lines = block.split_once(END)?.0.lines().map(str::trim);
        let is_data = |line: &&str| !line.contains(':') && (!line.starts_with('=') || line.len() < 5);
        packets.extend(STANDARD.decode(lines.filter(is_data).collect::<String>()).ok()?);
    }
    Some(packets)
}

/// Returns the keys in an armoured or binary file, the newest copies first, or `None` if it is no such file.
pub(super) fn parse(file: &[u8]) -> Option<Vec<Key>> {
    let is_binary = file.first()? & 0x80 != 0 && str::from_utf8(file).is_err();
    let packets = if is_binary { file.to_vec() } else { dearmour(&String::from_utf8_lossy(file))? };
    let (mut rest, mut keys) = (packets.as_slice(), Vec::new());
    while !rest.is_empty() {
        let start = rest;
        let (kind, body) = take_packet(&mut rest)?;
        if kind == PUBLIC_KEY {
            keys.push(Key { primary: body.to_vec(), signed_at: 0, packets: Vec::new() });
        }
        let key = keys.last_mut()?;
        key.packets.extend(&start[..start.len() - rest.len()]);
        if kind == SIGNATURE {
            key.signed_at = key.signed_at.max(creation_time(body).unwrap_or(0));
        }
    }
    keys.sort_by_key(|key| std::cmp::Reverse(key.signed_at));
    (!keys.is_empty()).then_some(keys)
}

/// Computes the checksum of section 6.1, which older versions of rpm require.
fn crc24(bytes: &[u8]) -> u32 {
    let shift = |crc: u32, _| if crc & 0x80_0000 == 0 { crc << 1 } else { crc << 1 ^ 0x186_4cfb };
    bytes.iter().fold(0xb7_04ce, |crc, byte| (0..8).fold(crc ^ u32::from(*byte) << 16, shift))
}

impl Key {
    /// Checks whether both have the same fingerprint.
    pub(super) fn is_copy_of(&self, other: &Self) -> bool {
        self.primary == other.primary
    }

    pub(super) fn is_older_copy_of(&self, other: &Self) -> bool {
        self.is_copy_of(other) && self.signed_at < other.signed_at
    }

    pub(super) fn binary(&self) -> &[u8] {
        &self.packets
    }

    pub(super) fn armoured(&self) -> String {
        let lines: String = self.packets.chunks(48).map(|chunk| STANDARD.encode(chunk) + "\n").collect();
        format!("{BEGIN}\n\n{lines}={}\n{END}\n", STANDARD.encode(&crc24(&self.packets).to_be_bytes()[1..]))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Returns a key packet in the old format, and a signature packet in the new one.
    fn mk_copy(primary: u8, signed_at: u8) -> Vec<u8> {
        vec![0x98, 1, primary, 0xc2, 15, 4, 0x13, 1, 8, 0, 9, 2, 27, 3, 5, 0x82, 0, 0, 0, signed_at]
    }

    #[test]
    fn copies_are_sorted_by_their_newest_signature_in_both_encodings() {
        let binary = parse(&[mk_copy(1, 10), mk_copy(2, 20), mk_copy(1, 30)].concat()).unwrap();
        let text: String = binary.iter().rev().map(Key::armoured).collect();
        let armoured = parse(format!("Our keys\n{}", text.replace("-\n\n", "-\r\nVersion: 1\r\n\r\n")).as_bytes());
        for keys in [binary, armoured.unwrap()] {
            assert_eq!(Vec::from_iter(keys.iter().map(Key::binary)), [mk_copy(1, 30), mk_copy(2, 20), mk_copy(1, 10)]);
            assert!(keys[2].is_older_copy_of(&keys[0]) && !keys[0].is_older_copy_of(&keys[2]));
            assert!(!keys[1].is_older_copy_of(&keys[0]));
        }
        assert!([&b""[..], b"<html>", &mk_copy(1, 1)[..9]].into_iter().all(|file| parse(file).is_none()));
    }

    proptest! {
        #[test]
        fn damaged_key_does_not_panic(at in 0..20_usize, byte: u8) {
            let mut file = mk_copy(1, 1);
            file[at] = byte;
            drop(parse(&file));
        }
    }
}
