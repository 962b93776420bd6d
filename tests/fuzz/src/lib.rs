//! Fuzz targets for the parsers that handle untrusted input. No parser may panic or hang.
//!
//! [`TARGETS`] lists each [`Target`] by name, and its seeds are in `corpus/<name>`. Targets add
//! valid checksums to their input, because an attacker can compute them but a fuzzer cannot.

#![allow(clippy::unwrap_used, reason = "a panic is how a target reports a failure")]

mod replicas;

use std::fs;
use std::io::Cursor;

use muster_agent::cli::{SettingsSources, firmware};
use muster_agent::facts::{self, KernelArguments, Sources};
use muster_cli::cluster::file;
use muster_cli::{inventory, muster_token::MusterToken};
use muster_consensus::codec;
use muster_kubeadm::{certificate_key::CertificateKey, cluster_spec, discovery, kubeadm_file, token::BootstrapToken};
use muster_model::{ClusterSpec, Pool};
use muster_secrets::backup::testing::{archive_input, backup_bytes};
use muster_secrets::backup::{BackupFile, BackupKey, Encryptor, ExpectedSigner};
use muster_secrets::pki::{self, CertificateRequest, kubeconfig::ClusterLogin};
use muster_server::offline::Contents;
use muster_state::State;
use muster_storage::{backend::Backend as _, record, segments::Segments};
use muster_trust::{Peer, Pin, SpiffeId, TokenProof, statement::Purpose};
use sha2::{Digest as _, Sha256};

/// A fuzz target: parses the input and returns whether it was accepted.
pub type Target = fn(&[u8]) -> bool;

/// All fuzz targets, by name.
pub const TARGETS: [(&str, Target); 11] = [
    ("agent-messages", replicas::agent_messages),
    ("backup", backup),
    ("cluster-file", |bytes| cluster(&String::from_utf8_lossy(bytes))),
    ("dmi", dmi),
    ("inventory", |bytes| machines(&String::from_utf8_lossy(bytes))),
    ("kernel-command-line", |bytes| kernel(&String::from_utf8_lossy(bytes))),
    ("kubeconfig", |bytes| kubeconfig(&String::from_utf8_lossy(bytes))),
    ("log-record", log_record),
    ("pem", pem),
    ("token", |bytes| token(&String::from_utf8_lossy(bytes))),
    ("x509", x509),
];

/// A time in 2027 at which the seed certificates are valid.
const NOW_MS: u64 = 1_800_000_000_000;

/// Converts a result to an `Option`, formatting any error so that its `Display` implementation is
/// fuzzed too.
fn accepted<T>(outcome: Result<T, impl ToString>) -> Option<T> {
    outcome.map_err(|error| error.to_string()).ok()
}

fn with_digest(bytes: &[u8]) -> Vec<u8> {
    [bytes, &Sha256::digest(bytes)].concat()
}

fn token(text: &str) -> bool {
    let _ = (muster_trust::token_id(muster_trust::find_token(text)), muster_agent::Token::new(text));
    let own = accepted(MusterToken::parse(text)).inspect(|token| {
        let proof = TokenProof::new(token.expose(), Purpose::Machine, b"");
        assert_eq!(
            (proof.id.as_str(), proof.verify(Purpose::Machine, b"").ok()),
            (token.id(), Some(token.key_sha256()))
        );
    });
    own.is_some()
        | accepted(BootstrapToken::parse(text)).is_some()
        | accepted(CertificateKey::parse(text)).is_some()
        | accepted(text.parse::<Pin>()).is_some()
        | accepted(text.parse::<SpiffeId>()).is_some()
}

/// Fuzzes PKI import. The input is a sequence of PEM files separated by NUL bytes.
fn pem(bytes: &[u8]) -> bool {
    let names = [
        "ca.crt",
        "ca.key",
        "sa.pub",
        "sa.key",
        "etcd/ca.crt",
        "apiserver-etcd-client.crt",
        "apiserver-etcd-client.key",
    ];
    let files = names.map(str::to_owned).into_iter().zip(bytes.split(|byte| *byte == 0).map(<[u8]>::to_vec)).collect();
    accepted(muster_kubeadm::pin::pins_of_file(bytes));
    accepted(pki::import(&files, NOW_MS)).is_some()
}

/// Fuzzes the parsers for DER certificates and certificate signing requests.
fn x509(bytes: &[u8]) -> bool {
    let der = bytes.into();
    accepted(pki::not_after_ms(&der));
    accepted(Peer::of_certificate(&der)).is_some()
        | accepted(CertificateRequest::parse(bytes).and_then(|request| request.check_nameless())).is_some()
        | pem(pki::certificates_to_pem(&[der]).as_bytes())
}

fn kubeconfig(text: &str) -> bool {
    let _ = discovery::endpoint_of(text);
    let Some(read) = accepted(ClusterLogin::parse(text)) else { return false };
    accepted(read.check_dates(NOW_MS));
    let stored = ClusterLogin::parse(read.render().expose()).expect("what is stored can be read again");
    assert_eq!(stored.user(), read.user());
    true
}

/// Fuzzes the cluster spec parsers: the cluster file, the JSON wire form and kubeadm configuration
/// files. A valid spec is then applied to two replicas.
fn cluster(text: &str) -> bool {
    let read = if kubeadm_file::is_kubeadm_file(text) {
        accepted(kubeadm_file::read(text)).map(|read| read.spec)
    } else {
        accepted(ClusterSpec::from_json(text)).or_else(|| file::read(text, "file").ok())
    };
    let Some(mut spec) = read.filter(|spec| cluster_spec::faults(spec).is_empty()) else { return false };
    spec.complete();
    ClusterSpec::from_json(&spec.to_json().to_string()).expect("what is stored can be read again");
    replicas::apply_spec(&spec);
    file::write(&spec).is_ok()
}

fn machines(text: &str) -> bool {
    let mut spec = ClusterSpec { name: "prod".into(), pools: Pool::one_per_role(), ..ClusterSpec::default() };
    inventory::read(text).and_then(|rows| inventory::add_named_nodes(&mut spec, rows, true)).is_ok()
        && spec.faults().is_empty()
}

fn kernel(text: &str) -> bool {
    let kernel = KernelArguments::parse(text);
    assert!(kernel.boot_mac().is_none_or(|mac| mac.len() == 17));
    accepted(SettingsSources { kernel, ..SettingsSources::default() }.check()).is_some()
}

/// Fuzzes DMI parsing, using the input both as a single field and as the whole SMBIOS table.
fn dmi(bytes: &[u8]) -> bool {
    let directory = tempfile::tempdir().unwrap();
    let (path, file) = (directory.path(), directory.path().join("product_uuid"));
    fs::write(&file, bytes).unwrap();
    let facts = facts::read(&Sources {
        device_tree: path.into(),
        net: path.into(),
        proc: path.into(),
        ..Sources::new(path, path)
    });
    assert!(!facts.uuid.contains(char::is_control));
    let around = SettingsSources { firmware: firmware::credentials(&file), ..SettingsSources::default() };
    accepted(around.check()).is_some() || facts.uuid.len() == 36
}

/// Fuzzes backup parsing, using the input as an age file, as the tar archive inside one, and as the
/// state of a signed backup.
fn backup(bytes: &[u8]) -> bool {
    let key = BackupKey::for_snapshot(&[1; 32]);
    let encrypted = Encryptor::new(&key).unwrap().push(bytes, true).unwrap();
    let signed = backup_bytes(key.recipient().unwrap(), archive_input(bytes), &[]);
    let open = |file: Vec<u8>| {
        let backup = accepted(BackupFile::open(Cursor::new(file), &key, ExpectedSigner::Any));
        backup.map(|backup| accepted(Contents::parse(&backup)).map(|contents| contents.counts())).is_some()
    };
    assert!(open(signed));
    open(bytes.to_vec()) || open(encrypted)
}

/// Fuzzes the Raft log decoders. The first byte selects the layer that parses the rest.
fn log_record(bytes: &[u8]) -> bool {
    match bytes {
        [b'S', body @ ..] => segment(body),
        [b'R', body @ ..] => accepted(record::decode_record(1, &with_digest(body))).is_some(),
        [b'V', body @ ..] => accepted(record::decode_value(record::Kind::Vote, &with_digest(body))).is_some(),
        [b'E', body @ ..] => accepted(codec::parse_entry::<State>(1, body)).is_some(),
        [b'P', body @ ..] => accepted(codec::parse_proposal::<State>(body)).is_some(),
        _ => {
            accepted(codec::parse_batch::<State>(&String::from_utf8_lossy(bytes))).is_some()
                | accepted(codec::parse_vote(bytes)).is_some()
                | accepted(codec::parse_log_id(bytes)).is_some()
                | accepted(codec::parse_meta(bytes)).is_some()
        }
    }
}

/// Fuzzes segment recovery with a file that holds `body` as a valid frame, followed by `body` again
/// as a torn write.
fn segment(body: &[u8]) -> bool {
    let Some(sequence) = body.get(..8) else { return false };
    let (header, crc) = ([b"MUSTSEGM", sequence].concat(), |bytes: &[u8]| crc32fast::hash(bytes).to_be_bytes());
    let bytes = [&header[..], &crc(&header), &(body.len() as u32).to_be_bytes(), &crc(body), body, body].concat();
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("00000001.segment"), bytes).unwrap();
    let Some(segments) = accepted(Segments::open(directory.path())) else { return false };
    let mut has_pairs = false;
    accepted(segments.scan(&[][..]..&[u8::MAX][..], &mut |key, _| {
        has_pairs = true;
        record::parse_record_key(key).map(drop)
    }));
    has_pairs
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    #[test]
    fn fuzz_corpus_files_parse_successfully_unless_their_name_starts_with_bad() {
        let corpus = Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus");
        assert_eq!(fs::read_dir(&corpus).unwrap().count(), TARGETS.len());
        let mut wrong = Vec::new();
        for (name, target) in TARGETS {
            for seed in fs::read_dir(corpus.join(name)).unwrap().map(Result::unwrap) {
                println!("{}", seed.path().display());
                let bytes = fs::read(seed.path()).unwrap();
                if target(&bytes) == seed.file_name().to_string_lossy().starts_with("bad-") {
                    wrong.push(seed.path());
                }
                for part in 0..16 {
                    target(&bytes[..bytes.len() * part / 16]);
                }
            }
        }
        assert!(wrong.is_empty(), "{wrong:#?}");
    }
}
