use std::path::{Path, PathBuf};

use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyUsagePurpose};

use super::*;

/// 2027-01-15, a few weeks after the test vectors were generated.
const NOW_MS: u64 = 1_800_000_000_000;

fn vectors(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/vectors").join(path)
}

fn bytes(path: &str) -> Vec<u8> {
    std::fs::read(vectors(path)).unwrap()
}

fn kubeadm() -> BTreeMap<String, Vec<u8>> {
    read_dir(&vectors("cluster-rsa/pki")).unwrap()
}

/// Returns a PKI directory that contains only these files.
fn only(files: &[(&str, Vec<u8>)]) -> BTreeMap<String, Vec<u8>> {
    files.iter().map(|(name, bytes)| ((*name).to_owned(), bytes.clone())).collect()
}

fn problems(files: &BTreeMap<String, Vec<u8>>, now_ms: u64) -> Vec<(&'static str, Problem)> {
    let error = import(files, now_ms).unwrap_err();
    error.problems.into_iter().map(|found| (found.file, found.problem)).collect()
}

#[test]
fn kubeadm_pki_is_imported_byte_for_byte() {
    for directory in ["cluster-rsa/pki", "ca/kubeadm-ecdsa-p256/pki"] {
        let files = read_dir(&vectors(directory)).unwrap();
        assert_eq!(files.len(), 22);
        let imported = import(&files, NOW_MS).unwrap();
        assert_eq!(imported.pki.files.len(), 8);
        for (name, kept) in &imported.pki.files {
            assert_eq!(kept.expose().as_bytes(), files[*name], "{directory}/{name}");
            assert_eq!(matches!(kept, PkiFile::Secret(_)), name.ends_with(".key"));
        }
        let report = imported.report;
        assert_eq!(report.machine.len(), 14);
        assert!(report.unknown.is_empty() && report.missing.is_empty());
        assert!(report.cas.iter().all(|found| found.key == KeyReport::Present));
        let cas: Vec<_> = report.cas.iter().map(|found| found.ca).collect();
        assert_eq!(cas, CertificateAuthority::ALL);
    }
}

#[test]
fn pin_of_an_imported_ca_matches_the_hash_computed_by_openssl() {
    let hashes = String::from_utf8(bytes("ca/HASHES.txt")).unwrap();
    let of = |name: &str| hashes.lines().find(|line| line.ends_with(name)).unwrap().split(' ').next().unwrap();
    for algorithm in ["rsa-2048", "rsa-3072", "rsa-4096", "ecdsa-p256"] {
        let name = format!("kubeadm-{algorithm}/pki/ca.crt");
        let imported = import(&only(&[("ca.crt", bytes(&format!("ca/{name}")))]), NOW_MS).unwrap();
        let certificate = &imported.report.cas[0].certificates[0];
        assert_eq!(certificate.pin.to_string(), of(&name));
        assert_eq!(certificate.subject, "CN=kubernetes");
        assert!(!certificate.expires_soon);
        assert_eq!(imported.pki.pins().unwrap(), [certificate.pin]);
    }
}

#[test]
fn all_kubeadm_key_formats_are_accepted() {
    for (certificate, key, label) in [
        ("cluster-rsa/pki/ca.crt", "cluster-rsa/pki/ca.key", "RSA PRIVATE KEY"),
        ("ca/kubeadm-ecdsa-p256/pki/ca.crt", "ca/kubeadm-ecdsa-p256/pki/ca.key", "EC PRIVATE KEY"),
        ("ca/openssl/req-rsa2048.crt", "ca/openssl/req-rsa2048.key", "PRIVATE KEY"),
        ("ca/openssl/req-p256.crt", "ca/openssl/req-p256.key", "PRIVATE KEY"),
        ("ca/openssl/req-rsa2048-crlf.crt", "ca/openssl/req-rsa2048.key", "PRIVATE KEY"),
        ("ca/openssl/req-rsa2048-with-text.crt", "ca/openssl/req-rsa2048.key", "PRIVATE KEY"),
        ("ca/openssl/intermediate.crt", "ca/openssl/intermediate.key", "PRIVATE KEY"),
    ] {
        let files = only(&[("ca.crt", bytes(certificate)), ("ca.key", bytes(key))]);
        let imported = import(&files, NOW_MS).unwrap();
        assert_eq!(imported.report.cas[0].key, KeyReport::Present, "{key}");
        assert!(imported.pki.files["ca.key"].expose().starts_with(&format!("-----BEGIN {label}-----\n")));
        let kept = imported.pki.files["ca.crt"].expose();
        assert!(kept.starts_with("-----BEGIN CERTIFICATE-----\n") && !kept.contains('\r'));
    }
}

#[test]
fn ed25519_ca_certificate_is_accepted_only_without_its_private_key() {
    let certificate = ("ca.crt", bytes("ca/openssl/req-ed25519.crt"));
    let both = only(&[certificate.clone(), ("ca.key", bytes("ca/openssl/req-ed25519.key"))]);
    assert_eq!(problems(&both, NOW_MS), [("ca.key", Problem::Ed25519)]);
    assert_eq!(import(&only(&[certificate]), NOW_MS).unwrap().report.cas[0].key, KeyReport::External);
}

#[test]
fn expired_ca_is_accepted_unless_it_is_first_in_the_bundle() {
    let ca = |not_after: i32| {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
        params.not_before = rcgen::date_time_ymd(2016, 1, 1);
        params.not_after = rcgen::date_time_ymd(not_after, 1, 1);
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        (params.self_signed(&key).unwrap().pem(), key.serialize_pem())
    };
    let ((new, key), (old, _)) = (ca(2036), ca(2026));
    let bundle = |first: &str, second: &str| {
        only(&[("ca.crt", format!("{first}{second}").into_bytes()), ("ca.key", key.clone().into_bytes())])
    };
    let imported = import(&bundle(&new, &old), NOW_MS).unwrap();
    let certificates = &imported.report.cas[0].certificates;
    assert_eq!(certificates.iter().map(|found| found.not_after_ms < NOW_MS).collect::<Vec<_>>(), [false, true]);
    assert_eq!(imported.pki.pins().unwrap().len(), 2);
    assert!(matches!(problems(&bundle(&old, &new), NOW_MS)[0].1, Problem::Expired { .. }));
}

#[test]
fn multiple_service_account_public_keys_are_kept() {
    let mut files = kubeadm();
    let mut both = files["sa.pub"].clone();
    both.extend(
        pem::encode(
            "PUBLIC KEY",
            &KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap().subject_public_key_info(),
        )
        .as_bytes(),
    );
    files.insert("sa.pub".to_owned(), both.clone());
    assert_eq!(import(&files, NOW_MS).unwrap().pki.files["sa.pub"].expose().as_bytes(), both);
}

#[test]
fn ca_key_must_match_the_first_certificate_in_the_bundle() {
    let bundle = bytes("ca/openssl/bundle-intermediate-root.crt");
    let good = only(&[("ca.crt", bundle.clone()), ("ca.key", bytes("ca/openssl/intermediate.key"))]);
    let imported = import(&good, NOW_MS).unwrap();
    assert_eq!(imported.report.cas[0].certificates.len(), 2);
    assert_eq!(imported.pki.pins().unwrap().len(), 2);
    let wrong = only(&[("ca.crt", bundle), ("ca.key", bytes("ca/openssl/root.key"))]);
    assert_eq!(problems(&wrong, NOW_MS), [("ca.key", Problem::KeyMismatch { certificate_file: "ca.crt" })]);
}

#[test]
fn ca_without_a_private_key_is_imported_as_an_external_ca() {
    let mut files = kubeadm();
    files.remove("ca.key");
    let imported = import(&files, NOW_MS).unwrap();
    assert_eq!(imported.report.cas[0].key, KeyReport::External);
    assert_eq!(imported.report.cas[1].key, KeyReport::Present);
    assert!(!imported.pki.files.contains_key("ca.key"));
    assert!(imported.report.missing.is_empty());
}

#[test]
fn import_of_only_the_ca_certificate_succeeds_and_reports_the_missing_files() {
    let imported = import(&only(&[("ca.crt", bytes("cluster-rsa/pki/ca.crt"))]), NOW_MS).unwrap();
    let missing = ["front-proxy-ca.crt", "front-proxy-ca.key", "etcd/ca.crt", "etcd/ca.key", "sa.key", "sa.pub"];
    assert_eq!(imported.report.missing, missing);
}

#[test]
fn unknown_files_are_reported_and_skipped() {
    let mut files = kubeadm();
    files.insert("ca.srl".to_owned(), b"01".to_vec());
    files.insert("etcd/notes.txt".to_owned(), b"x".to_vec());
    let report = import(&files, NOW_MS).unwrap().report;
    assert_eq!(report.unknown, ["ca.srl", "etcd/notes.txt"]);
}

#[test]
fn missing_public_key_is_derived_from_private_key() {
    let mut files = kubeadm();
    let public = files.remove("sa.pub").unwrap();
    let imported = import(&files, NOW_MS).unwrap();
    assert_eq!(imported.pki.files["sa.pub"].expose().as_bytes(), public);
    files.remove("sa.key");
    files.insert("sa.pub".to_owned(), public);
    assert_eq!(import(&files, NOW_MS).unwrap().report.missing, ["sa.key"]);
}

#[test]
fn mismatched_keys_are_rejected() {
    let mut files = kubeadm();
    let etcd = files["etcd/ca.key"].clone();
    files.insert("ca.key".to_owned(), etcd.clone());
    files.insert("sa.key".to_owned(), etcd);
    let found = problems(&files, NOW_MS);
    let mismatch = Problem::KeyMismatch { certificate_file: "ca.crt" };
    assert_eq!(found, [("ca.key", mismatch), ("sa.pub", Problem::PublicKeyMismatch { key_file: "sa.key" })]);
    let text = import(&files, NOW_MS).unwrap_err().to_string();
    assert_eq!(
        text,
        "ca.key: is not the key of the first certificate in ca.crt (take both from one control plane; in a chain, \
         put the signing CA first); sa.pub: is not the public key of sa.key (take both from one control \
         plane)"
    );
}

#[test]
fn import_fails_if_ca_crt_is_missing_or_a_key_has_no_certificate() {
    assert_eq!(problems(&BTreeMap::new(), NOW_MS), [("ca.crt", Problem::Missing)]);
    let mut files = kubeadm();
    files.remove("etcd/ca.crt");
    let without_certificate = Problem::KeyWithoutCertificate { certificate_file: "etcd/ca.crt" };
    assert_eq!(problems(&files, NOW_MS), [("etcd/ca.key", without_certificate)]);
}

#[test]
fn import_rejects_an_expired_ca_and_warns_about_a_ca_that_expires_soon() {
    // Valid until 2027-03-02.
    let renewed = only(&[("ca.crt", bytes("ca/openssl/req-rsa2048-renewed.crt"))]);
    assert!(import(&renewed, NOW_MS).unwrap().report.cas[0].certificates[0].expires_soon);
    let year_ms = 365 * DAY_MS;
    assert_eq!(problems(&renewed, NOW_MS + year_ms), [("ca.crt", Problem::Expired { days: 319 })]);
    let early = problems(&renewed, NOW_MS - year_ms);
    assert!(matches!(early.as_slice(), [("ca.crt", Problem::NotYetValid { .. })]), "{early:?}");
}

fn mk_certificate(change: fn(&mut CertificateParams)) -> Vec<u8> {
    let mut params = CertificateParams::default();
    change(&mut params);
    params.self_signed(&KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap()).unwrap().pem().into_bytes()
}

#[test]
fn ca_file_is_rejected_if_it_contains_a_leaf_or_a_ca_without_the_cert_sign_usage() {
    let leaf = only(&[("ca.crt", bytes("cluster-rsa/pki/apiserver.crt"))]);
    assert_eq!(problems(&leaf, NOW_MS), [("ca.crt", Problem::NotACa)]);
    let no_sign = mk_certificate(|params| {
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    });
    assert_eq!(problems(&only(&[("ca.crt", no_sign)]), NOW_MS), [("ca.crt", Problem::MayNotSign)]);
    let unrestricted = mk_certificate(|params| params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained));
    import(&only(&[("ca.crt", unrestricted.clone())]), NOW_MS).unwrap();
    // A leaf is also rejected as the second certificate of a bundle.
    let leaf = bytes("cluster-rsa/pki/apiserver.crt");
    let bundle = only(&[("ca.crt", [unrestricted, leaf].concat())]);
    assert_eq!(problems(&bundle, NOW_MS), [("ca.crt", Problem::NotACa)]);
}

#[test]
fn errors_name_the_malformed_file_but_do_not_leak_its_content() {
    let ca = bytes("cluster-rsa/pki/ca.crt");
    let broken = b"-----BEGIN CERTIFICATE-----\ncanary!\n-----END CERTIFICATE-----\n".to_vec();
    let unknown = b"-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n".to_vec();
    let encrypted = b"-----BEGIN ENCRYPTED PRIVATE KEY-----\nAAAA\n-----END ENCRYPTED PRIVATE KEY-----\n".to_vec();
    let unusable = b"-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n".to_vec();
    for (certificate, key, name, expected) in [
        (broken.clone(), None, "ca.crt", Problem::NotPem),
        (unknown, None, "ca.crt", Problem::NotACertificate),
        (vec![], None, "ca.crt", Problem::NoCertificate),
        (b"canary".to_vec(), None, "ca.crt", Problem::NoCertificate),
        (vec![b'a'; 65537], None, "ca.crt", Problem::TooLong { bytes_max: 65536 }),
        (ca.repeat(17), None, "ca.crt", Problem::TooManyCertificates { max: 16 }),
        (ca.clone(), Some(b"canary".to_vec()), "ca.key", Problem::NotAKey),
        (ca.clone(), Some(encrypted), "ca.key", Problem::EncryptedKey),
        (ca.clone(), Some(unusable), "ca.key", Problem::UnusableKey),
        (ca.clone(), Some(ca.clone()), "ca.key", Problem::NotAKey),
    ] {
        let mut files = only(&[("ca.crt", certificate)]);
        files.extend(key.map(|key| ("ca.key".to_owned(), key)));
        let error = import(&files, NOW_MS).unwrap_err();
        assert_eq!(error.problems, [FileProblem { file: name, problem: expected }]);
        assert!(!format!("{error} {error:?}").contains("canary"));
    }
    let mut files = kubeadm();
    files.insert("sa.pub".to_owned(), broken);
    assert_eq!(problems(&files, NOW_MS), [("sa.pub", Problem::NotAPublicKey)]);
    files.insert("sa.key".to_owned(), vec![]);
    assert_eq!(problems(&files, NOW_MS), [("sa.key", Problem::NotAKey)]);
}

#[test]
fn pki_directory_is_rejected_if_it_is_missing_or_exceeds_the_size_limits() {
    let directory = tempfile::tempdir().unwrap();
    let missing_path = directory.path().join("gone");
    let error = read_dir(&missing_path).unwrap_err();
    assert!(error.to_string().contains("gone"), "{error}");
    std::fs::write(directory.path().join("ca.crt"), vec![b'a'; 100_000]).unwrap();
    std::fs::create_dir(directory.path().join("other")).unwrap();
    std::fs::write(directory.path().join("other/ca.key"), b"x").unwrap();
    let files = read_dir(directory.path()).unwrap();
    assert_eq!(files.keys().collect::<Vec<_>>(), ["ca.crt"]);
    assert_eq!(problems(&files, NOW_MS), [("ca.crt", Problem::TooLong { bytes_max: 65536 })]);
    for i in 0..256 {
        std::fs::write(directory.path().join(format!("file-{i}")), b"").unwrap();
    }
    assert!(read_dir(directory.path()).unwrap_err().to_string().contains("256"));
}
