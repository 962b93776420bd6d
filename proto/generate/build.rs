//! Compiles the .proto files with protox, so that protoc is not needed. `tests/generated.rs`
//! compares the result with the committed code.
//!
//! This is a build script so that the generators' Cargo features are not enabled in the shipped
//! binaries.

use std::{env, error::Error, path::PathBuf};

const FILES: [&str; 12] = [
    "muster/enrolment/v1/enrolment.proto",
    "muster/join/v1/join.proto",
    "muster/admin/v1/cluster.proto",
    "muster/admin/v1/node.proto",
    "muster/admin/v1/token.proto",
    "muster/admin/v1/job.proto",
    "muster/admin/v1/server.proto",
    "muster/admin/v1/user.proto",
    "muster/admin/v1/fleet.proto",
    "muster/admin/v1/artifact.proto",
    "muster/internal/raft/v1/raft.proto",
    "etcd/members.proto",
];

/// Messages that may contain secrets. Their `Debug` is implemented by hand in
/// `proto/src/redacted.rs`.
const SECRET: [&str; 18] = [
    ".muster.enrolment.v1.Proof",
    ".muster.join.v1.StepPayload",
    ".muster.join.v1.File",
    ".muster.admin.v1.PkiFile",
    ".muster.admin.v1.ManifestFile",
    ".muster.admin.v1.ImportClusterRequest",
    ".muster.admin.v1.SetClusterCredentialsRequest",
    ".muster.admin.v1.JoinCommand",
    ".muster.admin.v1.GeneratedToken",
    ".muster.admin.v1.CreateTokenRequest",
    ".muster.admin.v1.CreateServerTokenRequest",
    ".muster.admin.v1.DashboardLink",
    ".muster.admin.v1.EtcdSnapshotPart",
    ".etcdserverpb.KeyValue",
    ".etcdserverpb.RangeResponse",
    ".etcdserverpb.SnapshotResponse",
    ".muster.internal.raft.v1.InvokeRequest",
    ".muster.internal.raft.v1.InvokeResponse",
];

#[expect(clippy::disallowed_methods, reason = "Cargo passes OUT_DIR through the environment")]
fn main() -> Result<(), Box<dyn Error>> {
    let out = PathBuf::from(env::var("OUT_DIR")?);
    let files = protox::compile(FILES, [".."])?;
    let mut without_comments = files.clone();
    without_comments.file.iter_mut().for_each(|file| file.source_code_info = None);
    let descriptors = prost::Message::encode_to_vec(&without_comments);
    std::fs::write(out.join("muster.bin"), &descriptors)?;
    tonic_prost_build::configure()
        .btree_map(".")
        .skip_debug(SECRET)
        .compile_well_known_types(true)
        .codec_path("crate::codec::SmallBuffers")
        .extern_path(".google.protobuf", "crate")
        .extern_path(".muster.enrolment.v1.Facts", "crate::FactsJson")
        .extern_path(".muster.join.v1.Preflight", "crate::PreflightJson")
        .compile_fds(files)?;
    pbjson_build::Builder::new()
        .register_descriptors(&descriptors)?
        .btree_map([".muster"])
        .emit_fields()
        .exclude([".muster.enrolment.v1.Facts", ".muster.join.v1.Preflight"])
        .build(&[".muster.enrolment.v1", ".muster.job.v1", ".muster.join.v1", ".muster.admin.v1"])?;
    // As in a cluster file, a field of the spec is omitted if it is not set.
    pbjson_build::Builder::new()
        .register_descriptors(&descriptors)?
        .btree_map([".muster"])
        .build(&[".muster.cluster.v1"])?;
    println!("cargo:rerun-if-changed=../muster");
    println!("cargo:rerun-if-changed=../etcd");
    Ok(())
}
