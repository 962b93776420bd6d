//! Samples for key and certificate rotation.

use std::collections::BTreeMap;

use muster_state::{
    Bytes, CommandEnvelope, Sealed, SecretName,
    command::{
        AddUser, EndEpoch, FinishCaRotation, FinishServerUpgrade, RenewUser, ReplaceDataKeyCopies, ResealSecrets,
        Resealed, RevokeUser, RotateCa,
    },
    record::{SealedSecret, UserRole},
};

use super::plain;
use crate::world::{digest, secret};

pub(super) fn resealed(name: SecretName) -> Resealed {
    let sealed = Sealed { epoch: 2, format: 1, bytes: Bytes(vec![9; 4]) };
    Resealed { name, seen: digest(5), secret: SealedSecret { revision: 1, sealed } }
}

/// Returns a command that rotates the fleet's CAs to keys with the given revision.
pub(crate) fn rotate(revision: u64) -> RotateCa {
    RotateCa {
        root: Bytes(vec![11]),
        intermediates: BTreeMap::from([("node".into(), Bytes(vec![12]))]),
        keys: BTreeMap::from([("root".into(), SealedSecret { revision, ..secret(13) })]),
        crossing: vec![Bytes(vec![14])],
    }
}

/// Returns samples of the rotation commands.
pub(super) fn commands() -> Vec<(&'static str, CommandEnvelope)> {
    let names = [
        SecretName::FleetKey("root".into()),
        SecretName::ClusterKey("c1".into(), "etcd/ca.key".into()),
        SecretName::CertificateKey("c1".into()),
        SecretName::BootstrapToken("c1".into(), "b1".into()),
    ];
    vec![
        ("ResealSecrets", plain(ResealSecrets { secrets: names.into_iter().map(resealed).collect() })),
        ("EndEpoch", plain(EndEpoch { epoch: 1 })),
        ("RotateCa", plain(rotate(2))),
        ("FinishCaRotation", plain(FinishCaRotation {})),
        ("FinishServerUpgrade", plain(FinishServerUpgrade {})),
        (
            "ReplaceDataKeyCopies",
            plain(ReplaceDataKeyCopies { server: 1, keys: BTreeMap::from([(1, Bytes(vec![2, 8]))]) }),
        ),
        ("RenewUser", plain(RenewUser { name: "ann".into(), key: digest(4) })),
        ("RevokeUser", plain(RevokeUser { name: "ann".into(), with_all_but: None })),
        ("RevokeUser-with-all", plain(RevokeUser { name: "ann".into(), with_all_but: Some("bob".into()) })),
        ("AddUser", plain(AddUser::new("ann".into(), digest(4), UserRole::Approver))),
    ]
}
