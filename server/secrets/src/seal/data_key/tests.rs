use super::*;
use crate::seal::SecretText;

const CONTEXT: WrapContext<'_> = WrapContext { fleet: "f", server: "1" };

fn raw(byte: u8) -> SealKey {
    SealKey::from_bytes(&[byte; 32]).unwrap()
}

fn phrase(text: &str) -> SealKey {
    SealKey::from_passphrase(SecretText::from(text.to_owned())).unwrap()
}

#[test]
fn data_key_round_trips_through_wrapping() {
    let key = DataKey::generate(5).unwrap();
    let wrapped = key.wrap(&raw(1), &CONTEXT).unwrap();
    let again = DataKey::unwrap(&raw(1), &CONTEXT, 5, &wrapped).unwrap();
    assert_eq!((again.epoch(), again.key()), (5, key.key()));
    assert_ne!(wrapped, key.wrap(&raw(1), &CONTEXT).unwrap());
}

#[test]
fn wrong_seal_key_is_distinguished_from_corruption() {
    let wrapped = DataKey::generate(5).unwrap().wrap(&raw(1), &CONTEXT).unwrap();
    let before = wrapped.clone();
    assert_eq!(DataKey::unwrap(&raw(2), &CONTEXT, 5, &wrapped).unwrap_err(), UnwrapError::WrongKey);
    assert_eq!(wrapped, before);
    DataKey::unwrap(&raw(1), &CONTEXT, 5, &wrapped).unwrap();
    let mut altered = wrapped;
    *altered.bytes.last_mut().unwrap() ^= 1;
    assert_eq!(DataKey::unwrap(&raw(1), &CONTEXT, 5, &altered).unwrap_err(), UnwrapError::Altered);
}

#[test]
fn wrapped_key_is_bound_to_its_fleet_server_and_key_version() {
    let wrapped = DataKey::generate(5).unwrap().wrap(&raw(1), &CONTEXT).unwrap();
    for (context, epoch) in [
        (WrapContext { fleet: "g", ..CONTEXT }, 5),
        (WrapContext { server: "2", ..CONTEXT }, 5),
        (WrapContext { fleet: "f1", server: "" }, 5),
        (CONTEXT, 4),
    ] {
        let refused = DataKey::unwrap(&raw(1), &context, epoch, &wrapped).unwrap_err();
        assert_eq!(refused, UnwrapError::Altered, "{context:?} {epoch}");
    }
}

#[test]
fn modified_or_truncated_wrapped_key_is_rejected() {
    let wrapped = DataKey::generate(5).unwrap().wrap(&raw(1), &CONTEXT).unwrap();
    for i in 0..wrapped.bytes.len() {
        let mut altered = wrapped.clone();
        altered.bytes[i] ^= 1;
        DataKey::unwrap(&raw(1), &CONTEXT, 5, &altered).unwrap_err();
        let cut = WrappedDataKey { bytes: wrapped.bytes[..i].to_vec() };
        DataKey::unwrap(&raw(1), &CONTEXT, 5, &cut).unwrap_err();
    }
}

#[test]
fn data_key_wrapped_with_a_passphrase_can_be_unwrapped_only_with_that_passphrase() {
    let key = DataKey::generate(1).unwrap();
    let wrapped = key.wrap(&phrase("correct horse battery"), &CONTEXT).unwrap();
    let again = DataKey::unwrap(&phrase("correct horse battery"), &CONTEXT, 1, &wrapped).unwrap();
    assert_eq!(again.key(), key.key());
    let wrong = DataKey::unwrap(&phrase("correct horse batterx"), &CONTEXT, 1, &wrapped);
    assert_eq!(wrong.unwrap_err(), UnwrapError::WrongKey);
    assert_eq!(DataKey::unwrap(&raw(1), &CONTEXT, 1, &wrapped).unwrap_err(), UnwrapError::OtherKind);
    let by_key = key.wrap(&raw(1), &CONTEXT).unwrap();
    let other = DataKey::unwrap(&phrase("correct horse battery"), &CONTEXT, 1, &by_key);
    assert_eq!(other.unwrap_err(), UnwrapError::OtherKind);
}

#[test]
fn server_uses_the_same_passphrase_salt_for_all_of_its_data_keys() {
    let salt = |wrapped: &WrappedDataKey| wrapped.bytes[6..22].to_vec();
    let seal_key = phrase("correct horse battery");
    let first = DataKey::generate(1).unwrap().wrap(&seal_key, &CONTEXT).unwrap();
    let second = DataKey::generate(2).unwrap().wrap(&seal_key, &CONTEXT).unwrap();
    assert_eq!(salt(&first), salt(&second));
    // The salt is also reused after a restart.
    let seal_key = phrase("correct horse battery");
    DataKey::unwrap(&seal_key, &CONTEXT, 1, &first).unwrap();
    let third = DataKey::generate(3).unwrap().wrap(&seal_key, &CONTEXT).unwrap();
    assert_eq!(salt(&third), salt(&first));
    let other = DataKey::generate(1).unwrap().wrap(&phrase("correct horse battery"), &CONTEXT).unwrap();
    assert_ne!(salt(&other), salt(&first));
}

#[test]
fn out_of_range_pbkdf2_iteration_count_is_rejected() {
    let seal_key = phrase("correct horse battery");
    let wrapped = DataKey::generate(1).unwrap().wrap(&seal_key, &CONTEXT).unwrap();
    assert_eq!(wrapped.bytes[2..6], 600_000_u32.to_be_bytes());
    for iterations in [0, 1, 599_999, 60_000_001, u32::MAX] {
        let mut altered = wrapped.clone();
        altered.bytes[2..6].copy_from_slice(&iterations.to_be_bytes());
        let refused = DataKey::unwrap(&seal_key, &CONTEXT, 1, &altered).unwrap_err();
        assert_eq!(refused, UnwrapError::Format, "{iterations}");
    }
}

#[test]
fn unknown_wrapping_format_is_rejected() {
    let mut wrapped = DataKey::generate(1).unwrap().wrap(&raw(1), &CONTEXT).unwrap();
    wrapped.bytes[0] = 2;
    assert_eq!(DataKey::unwrap(&raw(1), &CONTEXT, 1, &wrapped).unwrap_err(), UnwrapError::Format);
    wrapped.bytes[0] = 1;
    wrapped.bytes[1] = 9;
    assert_eq!(DataKey::unwrap(&raw(1), &CONTEXT, 1, &wrapped).unwrap_err(), UnwrapError::Format);
}

/// Golden data: all future versions must be able to unwrap keys written by version 0.1.
#[test]
fn key_wrapped_by_an_earlier_muster_version_can_still_be_unwrapped() {
    let by_key = concat!(
        "0100d9be9da4c928ab951314fbf57b75ef26d2a994fd3a77861a14beafce427f01a2334dd2b67cc0",
        "c0677daceb740969f08412df1a18382cd9e548e8169becad20e4aef84276"
    );
    let by_phrase = concat!(
        "0101000927c048bca846d2d69b9de29c658ae91b652431814786f1036a178d3ea69c3a33089713c8",
        "dfa4168f54c5f04fa1a1d816530c8f64fdf623d2e4d8925f92138fa886d9671de6978f280bb3b376",
        "286e949e6f1b39188359"
    );
    for (seal_key, golden) in [(raw(1), by_key), (phrase("correct horse battery"), by_phrase)] {
        let wrapped = WrappedDataKey { bytes: hex::decode(golden).unwrap() };
        let key = DataKey::unwrap(&seal_key, &CONTEXT, 5, &wrapped).unwrap();
        assert_eq!(key.key().as_slice(), [7; 32]);
    }
}

#[test]
fn debug_output_redacts_data_and_seal_keys() {
    let key = DataKey::from_bytes(5, &[177; 32]).unwrap();
    let output = format!("{key:?} {key:#?} {:?} {:?}", raw(177), phrase("correct horse battery"));
    assert!(output.contains("[redacted]"));
    assert!(!output.contains("177") && !output.contains("horse"), "{output}");
}
