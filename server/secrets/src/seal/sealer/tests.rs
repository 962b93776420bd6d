use proptest::prelude::*;

use super::*;

const FLEET: &str = "4f1c9c5e-0b1c-4a57-9a0e-6a1f2f0d3b7c";
const CONTEXT: SecretContext<'_> = SecretContext { cluster: "c-1", kind: "ca.key", object: "o-1", revision: 7 };

fn mk_sealer(epochs: &[u32]) -> Sealer {
    Sealer::new(FLEET, epochs.iter().map(|epoch| DataKey::generate(*epoch).unwrap())).unwrap()
}

#[test]
fn ciphertext_contains_no_plaintext() {
    let plain = b"a canary that nobody may read";
    let sealed = mk_sealer(&[1]).seal(&CONTEXT, plain).unwrap();
    assert!(!sealed.bytes.0.windows(8).any(|window| plain.windows(8).any(|part| part == window)));
}

#[test]
fn secret_can_be_decrypted_with_the_associated_data_used_to_encrypt_it() {
    let sealer = mk_sealer(&[1]);
    for secret in [b"".as_slice(), b"s", &[7; SECRET_BYTES_MAX]] {
        let sealed = sealer.seal(&CONTEXT, secret).unwrap();
        assert_eq!((sealed.epoch, sealed.format), (1, 1));
        assert_eq!(sealed.bytes.0.len(), secret.len() + OVERHEAD_BYTES);
        assert_eq!(sealer.open(&CONTEXT, &sealed).unwrap().as_slice(), secret);
    }
}

#[test]
fn secret_cannot_be_decrypted_with_different_associated_data() {
    let sealer = mk_sealer(&[1]);
    let sealed = sealer.seal(&CONTEXT, b"secret").unwrap();
    for context in [
        SecretContext { cluster: "c-2", ..CONTEXT },
        SecretContext { cluster: "", ..CONTEXT },
        SecretContext { kind: "ca.crt", ..CONTEXT },
        SecretContext { object: "o-2", ..CONTEXT },
        SecretContext { revision: 6, ..CONTEXT },
        SecretContext { revision: 8, ..CONTEXT },
        // The same concatenated bytes, with different field boundaries.
        SecretContext { cluster: "c-1c", kind: "a.key", ..CONTEXT },
        SecretContext { kind: "ca.keyo", object: "-1", ..CONTEXT },
    ] {
        assert_eq!(sealer.open(&context, &sealed).unwrap_err(), OpenError::Altered, "{context:?}");
    }
}

#[test]
fn secret_cannot_be_decrypted_under_another_fleet_id_even_with_the_same_key() {
    let key = DataKey::generate(1).unwrap();
    let sealed = Sealer::new(FLEET, [key.clone()]).unwrap().seal(&CONTEXT, b"secret").unwrap();
    let restored = Sealer::new("restored", [key]).unwrap();
    assert_eq!(restored.open(&CONTEXT, &sealed).unwrap_err(), OpenError::Altered);
}

#[test]
fn secret_cannot_be_decrypted_if_its_key_version_or_format_number_is_changed() {
    let sealer = mk_sealer(&[1, 2]);
    let sealed = sealer.seal(&CONTEXT, b"secret").unwrap();
    let moved = |epoch, format| Sealed { epoch, format, ..sealed.clone() };
    assert_eq!(sealer.open(&CONTEXT, &moved(1, 1)).unwrap_err(), OpenError::Altered);
    assert_eq!(sealer.open(&CONTEXT, &moved(3, 1)).unwrap_err(), OpenError::Epoch { epoch: 3 });
    assert_eq!(sealer.open(&CONTEXT, &moved(2, 2)).unwrap_err(), OpenError::Format { format: 2 });
    // The epoch is in the associated data, so it is enforced even if two epochs have the same key.
    let bytes = sealer.data_key(2).unwrap().key().to_vec();
    let duplicates = [1, 2].map(|epoch| DataKey::from_bytes(epoch, &bytes).unwrap());
    let duplicates = Sealer::new(FLEET, duplicates).unwrap();
    assert_eq!(duplicates.open(&CONTEXT, &sealed).unwrap().as_slice(), b"secret");
    assert_eq!(duplicates.open(&CONTEXT, &moved(1, 1)).unwrap_err(), OpenError::Altered);
}

#[test]
fn format_number_is_part_of_the_authenticated_data() {
    let sealer = mk_sealer(&[1]);
    let aad = |format| sealer.associated_data(&CONTEXT, 1, format);
    assert_ne!(aad(1), aad(2));
}

#[test]
fn newest_data_key_encrypts_new_secrets_and_older_keys_still_decrypt_old_secrets() {
    let keys = [1, 3, 2].map(|epoch| DataKey::generate(epoch).unwrap());
    let old = Sealer::new(FLEET, [keys[0].clone()]).unwrap().seal(&CONTEXT, b"old").unwrap();
    let sealer = Sealer::new(FLEET, keys).unwrap();
    let new = sealer.seal(&CONTEXT, b"new").unwrap();
    assert_eq!(new.epoch, 3);
    assert_eq!((sealer.epoch(), sealer.epochs().collect::<Vec<_>>()), (3, vec![1, 2, 3]));
    assert_eq!(sealer.open(&CONTEXT, &old).unwrap().as_slice(), b"old");
    assert_eq!(sealer.open(&CONTEXT, &new).unwrap().as_slice(), b"new");
    assert_eq!(mk_sealer(&[2]).open(&CONTEXT, &old).unwrap_err(), OpenError::Epoch { epoch: 1 });
}

#[test]
fn keyring_rejects_an_empty_key_list_and_duplicate_key_versions() {
    assert_eq!(Sealer::new(FLEET, []).unwrap_err(), SealError::NoDataKey);
    let twice = [DataKey::generate(1).unwrap(), DataKey::generate(1).unwrap()];
    assert_eq!(Sealer::new(FLEET, twice).unwrap_err(), SealError::EpochTaken { epoch: 1 });
}

#[test]
fn oversized_secret_is_rejected() {
    let sealer = mk_sealer(&[1]);
    let bytes = SECRET_BYTES_MAX + 1;
    assert_eq!(sealer.seal(&CONTEXT, &vec![0; bytes]), Err(SealError::TooLong { bytes }));
    let huge = Sealed { epoch: 1, format: 1, bytes: vec![0; bytes + OVERHEAD_BYTES].into() };
    assert_eq!(sealer.open(&CONTEXT, &huge).unwrap_err(), OpenError::Altered);
}

#[test]
fn sealing_twice_gives_different_ciphertexts() {
    let sealer = mk_sealer(&[1]);
    let seal = || sealer.seal(&CONTEXT, b"secret").unwrap();
    assert_ne!(seal(), seal());
}

/// Golden data: all future versions must be able to open secrets written by version 0.1.
#[test]
fn secret_encrypted_by_an_earlier_muster_version_can_still_be_decrypted() {
    let sealer = Sealer::new(FLEET, [DataKey::from_bytes(1, &[7; 32]).unwrap()]).unwrap();
    let bytes = hex::decode("48a1776a0f46410a45969a39e27d6e2a3a12b2b3316d5b9f76d232a599e21925bc3a").unwrap();
    let sealed = Sealed { epoch: 1, format: 1, bytes: bytes.into() };
    assert_eq!(sealer.open(&CONTEXT, &sealed).unwrap().as_slice(), b"secret");
}

#[test]
fn debug_output_redacts_keys() {
    let sealer = mk_sealer(&[1]);
    let list = format!("{:?}", sealer.data_key(1).unwrap().key().as_slice());
    let output = format!("{sealer:?}");
    assert!(output.contains("[redacted]") && !output.contains(&list[1..list.len() - 1]), "{output}");
}

/// An owned copy of the fields in the associated data.
#[derive(Debug, Clone, PartialEq)]
struct BindingParts {
    fleet: String,
    cluster: String,
    kind: String,
    object: String,
    revision: u64,
    epoch: u32,
}

fn any_binding() -> impl Strategy<Value = BindingParts> {
    // Use short strings from a small alphabet, so that shifted field boundaries collide often.
    let text = || "[ab]{0,3}";
    (text(), text(), text(), text(), 0..3_u64, 0..3_u32).prop_map(|(fleet, cluster, kind, object, revision, epoch)| {
        BindingParts { fleet, cluster, kind, object, revision, epoch }
    })
}

proptest! {
    #[test]
    fn decryption_fails_if_any_field_of_the_associated_data_is_changed(sealed_at in any_binding(), opened_at in any_binding(), secret: Vec<u8>) {
        // Use the same key everywhere, so that only the associated data differs.
        let sealer = |binding: &BindingParts| {
            let key = DataKey::from_bytes(binding.epoch, &[7; 32]).unwrap();
            Sealer::new(&binding.fleet, [key]).unwrap()
        };
        fn context(binding: &BindingParts) -> SecretContext<'_> {
            let BindingParts { cluster, kind, object, revision, .. } = binding;
            SecretContext { cluster, kind, object, revision: *revision }
        }
        let mut sealed = sealer(&sealed_at).seal(&context(&sealed_at), &secret).unwrap();
        sealed.epoch = opened_at.epoch;
        let opened = sealer(&opened_at).open(&context(&opened_at), &sealed);
        if sealed_at == opened_at {
            prop_assert_eq!(&opened.unwrap()[..], &secret[..]);
        } else {
            prop_assert_eq!(opened.unwrap_err(), OpenError::Altered);
        }
    }

    #[test]
    fn changing_any_ciphertext_byte_fails_decryption(secret: Vec<u8>, at: prop::sample::Index, flip in 1..=255_u8) {
        let sealer = mk_sealer(&[1]);
        let mut sealed = sealer.seal(&CONTEXT, &secret).unwrap();
        let at = at.index(sealed.bytes.0.len());
        sealed.bytes.0[at] ^= flip;
        prop_assert_eq!(sealer.open(&CONTEXT, &sealed).unwrap_err(), OpenError::Altered);
    }

    #[test]
    fn arbitrary_bytes_fail_decryption(bytes: Vec<u8>) {
        let sealed = Sealed { epoch: 1, format: 1, bytes: bytes.into() };
        prop_assert_eq!(mk_sealer(&[1]).open(&CONTEXT, &sealed).unwrap_err(), OpenError::Altered);
    }
}
