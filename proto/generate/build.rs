//! Compiles the .proto files with protox, so that protoc is not needed. `tests/generated.rs`
//! compares the result with the committed code.
//!
//! This is a build script so that the generators' Cargo features are not enabled in the shipped
//! binaries.

use std::{env, error::Error, path::PathBuf};

use prost_build::{Service, ServiceGenerator};

const FILES: [&str; 16] = [
    "muster/enrolment/v1/sign_in.proto",
    "muster/enrolment/v1/enrolment.proto",
    "muster/join/v1/join.proto",
    "muster/admin/v1/cluster.proto",
    "muster/admin/v1/node.proto",
    "muster/admin/v1/power.proto",
    "muster/admin/v1/problem.proto",
    "muster/admin/v1/token.proto",
    "muster/admin/v1/job.proto",
    "muster/admin/v1/operation.proto",
    "muster/admin/v1/server.proto",
    "muster/admin/v1/user.proto",
    "muster/admin/v1/fleet.proto",
    "muster/admin/v1/artifact.proto",
    "muster/internal/raft/v1/raft.proto",
    "etcd/members.proto",
];

/// The large fields of messages that a cluster file can repeat. A request can hold 100,000 empty pools,
/// which would otherwise take 200 MiB to decode.
const BOXED: [&str; 8] = [
    "Pool.drain",
    "Pool.health_gate",
    "Pool.host",
    "Pool.install",
    "Pool.match",
    "NamedNode.disk",
    "NamedNode.host",
    "NamedNode.match",
];

/// Messages that may contain secrets. Their `Debug` is implemented by hand in
/// `proto/src/redacted.rs`.
const SECRET: [&str; 27] = [
    ".muster.enrolment.v1.Authorization",
    ".muster.enrolment.v1.AuthorizationCode",
    ".muster.enrolment.v1.SignInRequest",
    ".muster.admin.v1.ApplyIssuerRequest",
    ".muster.enrolment.v1.Proof",
    ".muster.join.v1.StepPayload",
    ".muster.join.v1.File",
    ".muster.admin.v1.PkiFile",
    ".muster.admin.v1.AddonFile",
    ".muster.admin.v1.AddonSource",
    ".muster.admin.v1.FileContent",
    ".muster.admin.v1.ImportClusterRequest",
    ".muster.admin.v1.ConvertClusterRequest",
    ".muster.admin.v1.SetClusterCredentialsRequest",
    ".muster.admin.v1.BindBmcRequest",
    ".muster.admin.v1.JoinCommand",
    ".muster.admin.v1.GeneratedToken",
    ".muster.admin.v1.CreateTokenRequest",
    ".muster.admin.v1.CreateServerTokenRequest",
    ".muster.admin.v1.DashboardLink",
    ".muster.admin.v1.EtcdSnapshotPart",
    ".muster.admin.v1.SnapshotResourcePart",
    ".etcdserverpb.KeyValue",
    ".etcdserverpb.RangeResponse",
    ".etcdserverpb.SnapshotResponse",
    ".muster.internal.raft.v1.InvokeRequest",
    ".muster.internal.raft.v1.InvokeResponse",
];

/// Runs the generators of clients and servers. tonic's own gives both the same codec.
struct Both([Box<dyn ServiceGenerator>; 2]);

impl ServiceGenerator for Both {
    fn generate(&mut self, service: Service, code: &mut String) {
        self.0.iter_mut().for_each(|generator| generator.generate(service.clone(), code));
    }

    fn finalize(&mut self, code: &mut String) {
        self.0.iter_mut().for_each(|generator| generator.finalize(code));
    }
}

#[expect(clippy::disallowed_methods, reason = "Cargo passes OUT_DIR through the environment")]
fn main() -> Result<(), Box<dyn Error>> {
    let out = PathBuf::from(env::var("OUT_DIR")?);
    let files = protox::compile(FILES, [".."])?;
    let mut without_comments = files.clone();
    without_comments.file.iter_mut().for_each(|file| file.source_code_info = None);
    let descriptors = prost::Message::encode_to_vec(&without_comments);
    std::fs::write(out.join("muster.bin"), &descriptors)?;
    let services = |codec| tonic_prost_build::configure().compile_well_known_types(true).codec_path(codec);
    let mut config = prost_build::Config::new();
    for field in BOXED {
        config.boxed(format!(".muster.cluster.v1.{field}"));
    }
    config.service_generator(Box::new(Both([
        services("crate::codec::SmallBuffers").build_server(false).service_generator(),
        services("crate::codec::BoundedRequests").build_client(false).service_generator(),
    ])));
    tonic_prost_build::configure()
        .btree_map(".")
        .skip_debug(SECRET)
        .compile_well_known_types(true)
        .build_client(false)
        .build_server(false)
        .extern_path(".google.protobuf", "crate")
        .extern_path(".muster.enrolment.v1.Facts", "crate::FactsJson")
        .extern_path(".muster.join.v1.Preflight", "crate::PreflightJson")
        .compile_fds_with_config(files, config)?;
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
