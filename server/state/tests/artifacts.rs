//! Tests of the records of bundles and OS images.

use muster_model::{
    artifact::{Artifact, ArtifactFile, ArtifactKind, FILE_BYTES_MAX},
    enums::SoftwareSource,
};
use muster_state::{
    Refusal, State,
    command::{AddArtifact, DeleteArtifact, RecordArtifactCopies},
};

use crate::world::{START_MS, World};

/// Returns a valid x86-64 artifact.
pub(crate) fn artifact(kind: ArtifactKind, name: &str) -> Artifact {
    let file = |(at, name): (usize, &&str)| {
        let mut file =
            ArtifactFile { name: (*name).into(), sha256: format!("{at:064x}"), size: 7, ..ArtifactFile::default() };
        if kind == ArtifactKind::Bundle && name.ends_with(".zst") {
            (file.uncompressed_sha256, file.uncompressed_size) = ("e".repeat(64), 28);
        }
        file
    };
    let files = kind.file_names().iter().enumerate().map(file).collect();
    Artifact { kind, name: name.into(), architecture: "x86_64".into(), files, images: Vec::new() }
}

pub(crate) fn bundle(version: &str) -> Artifact {
    artifact(ArtifactKind::Bundle, version)
}

pub(crate) fn os_image(name: &str) -> Artifact {
    artifact(ArtifactKind::OsImage, name)
}

pub(crate) fn add(artifact: Artifact) -> AddArtifact {
    AddArtifact { artifact, replace: false, server: 1 }
}

pub(crate) fn delete(artifact: &Artifact) -> DeleteArtifact {
    DeleteArtifact { kind: artifact.kind, name: artifact.name.clone(), architecture: artifact.architecture.clone() }
}

#[test]
fn same_content_changes_nothing_and_other_content_needs_replace() {
    let (mut world, first) = (World::new(), os_image("debian"));
    world.done(add(first.clone()));
    let record = world.state.audit.latest.back().unwrap().what.to_string();
    assert_eq!(record, format!("os-image debian (x86_64) with digest {}", first.digest()));
    let mut second = first.clone();
    second.files.reverse();
    assert_eq!(second.digest(), first.digest());
    let repeated = world.command(AddArtifact { server: 2, ..add(second.clone()) }.into());
    assert!(repeated.reply.is_ok() && repeated.changes.is_empty(), "{repeated:?}");

    second.files[0].sha256 = "f".repeat(64);
    assert!(world.apply(add(second.clone())).unwrap_err().to_string().contains("--replace"));
    world.done(AddArtifact { replace: true, server: 2, ..add(second.clone()) });
    world.done(RecordArtifactCopies { server: 1, complete: [first.digest()].into() });
    world.done(RecordArtifactCopies { server: 3, complete: [second.digest()].into() });
    let [stored] = world.state.artifacts.as_slice() else { panic!("{:?}", world.state.artifacts) };
    assert_eq!((&stored.artifact, &stored.servers), (&second, &[2, 3].into()));
}

#[test]
fn invalid_or_excess_artifact_is_refused() {
    type Damage = fn(&mut Artifact);
    let cases: [(Damage, &str); 11] = [
        (|it| it.name = "1.36".into(), "name: "),
        (|it| it.kind = ArtifactKind::OsImage, "name: "),
        (|it| it.architecture = "amd64".into(), "architecture: "),
        (|it| it.files[1].name = "../kubelet".into(), "files: kubelet.zst is missing"),
        (|it| it.files.push(it.files[0].clone()), "files: must be exactly"),
        (|it| it.files[0].sha256 = "F".repeat(64), "files: the SHA-256 of kubeadm"),
        (|it| it.files[0].size = 0, "files: kubeadm.zst must have"),
        (|it| it.files[0].size = FILE_BYTES_MAX + 1, "files: kubeadm.zst must have"),
        (|it| it.files[0].uncompressed_size = FILE_BYTES_MAX + 1, "files: the uncompressed kubeadm.zst must have"),
        (|it| it.files[0].uncompressed_sha256.clear(), "files: the SHA-256 of the uncompressed kubeadm.zst"),
        (|it| it.files[7].uncompressed_size = 1, "files: images.tar must have no"),
    ];
    let mut world = World::new();
    for (damage, expected) in cases {
        let mut artifact = bundle("v1.36.2");
        damage(&mut artifact);
        assert!(artifact.faults()[0].to_string().starts_with(expected), "{:?}", artifact.faults());
        assert!(matches!(world.apply(add(artifact)), Err(Refusal::Invalid { .. })));
    }
    let mut results = (0..65).map(|patch| world.state.apply_command(START_MS, add(bundle(&format!("v1.36.{patch}")))));
    assert_eq!(results.position(|result| matches!(result, Err(Refusal::Full { .. }))), Some(64));
}

#[test]
fn artifact_is_not_deleted_while_a_pool_or_a_rollout_needs_it() {
    let mut world = World::busy();
    world.settle();
    world.done(crate::maintenance::upgrade(&["v1.37.0"]));
    let (mut state, now_ms) = (world.state, world.now_ms);
    state.nodes.values_mut().for_each(|node| node.facts.architecture = "x86_64".into());
    let install = &mut state.clusters.values_mut().next().unwrap().spec.pools[1].install;
    (install.software, install.os_image) = (Some(SoftwareSource::Bundle), "debian".into());
    let for_arm = |artifact| Artifact { architecture: "aarch64".into(), ..artifact };
    let cases = [
        (bundle("v1.36.2"), "is needed by pool workers of cluster c1"),
        (bundle("v1.37.0"), "is needed by the running rollout of cluster c1"),
        (os_image("debian"), "is needed by pool workers"),
        (for_arm(os_image("debian")), ""),
        (bundle("v1.35.0"), ""),
        (os_image("other"), ""),
    ];
    cases.iter().for_each(|(artifact, _)| state.apply_command(now_ms, add(artifact.clone())).unwrap());
    let refusal = |state: &mut State, it| state.apply_command(now_ms, delete(it)).err().map(|it| it.to_string());
    for (artifact, expected) in &cases {
        let found = refusal(&mut state, artifact);
        assert!(
            found.as_ref().map_or(expected.is_empty(), |it| !expected.is_empty() && it.contains(expected)),
            "{found:?}"
        );
    }
    assert_eq!(state.artifacts.len(), 3);
    assert!(refusal(&mut state, &cases[5].0).unwrap().starts_with("there is no os-image"));
    // Without machines, a pool still needs one architecture.
    state.nodes.values_mut().for_each(|node| node.facts.architecture.clear());
    assert!(refusal(&mut state, &cases[2].0).is_some());
}
