//! Converts between job inputs and their protobuf messages. The messages are generated from the types
//! in `muster-model` (proto/model/tests/spec_proto.rs), so both have the same fields.

use std::{net::IpAddr, str::FromStr};

use muster_model::{
    JobArgument, JobKind, KeyAlgorithm,
    certificates::RenewalSettings,
    configuration::encryption::Key,
    drift::Addon,
    enums::{DiskPick, OsUpdates, SoftwareSource},
    install::{OsInstall, disk::DiskSelector},
    maintenance::{
        patch::Patch,
        upgrade::{NamedFile, Target},
    },
    release::repository::{PackageRepository, SigningKey},
    restore::{RestoreTarget, SnapshotJob},
    snapshot_copy::{CopyJob, CopyPurpose},
    virtual_ip::Requirement,
};
use serde::{Serialize, de::DeserializeOwned};

use crate::{job::v1, join::v1::step::Argument};

/// Converts preflight requirements or virtual IPs to their messages in `muster.job.v1`, or back.
/// Returns `None` if a value is invalid for the other type.
pub fn convert<T: DeserializeOwned>(value: &impl Serialize) -> Option<T> {
    serde_json::from_value(serde_json::json!(value)).ok()
}

/// Converts a job's argument to the `argument` of a step. Returns `None` only for [`JobArgument::None`].
#[must_use]
pub fn encode_argument(argument: JobArgument) -> Option<Argument> {
    Some(match argument {
        JobArgument::None => return None,
        JobArgument::Text(text) | JobArgument::Reboot { boot_id: text, undrained: None } => Argument::Text(text),
        JobArgument::Reboot { boot_id, undrained: Some(mode) } => Argument::Text(format!("{boot_id}/{mode}")),
        JobArgument::Removal(mode) => Argument::Text(mode.to_string()),
        JobArgument::Update(it) => Argument::Update(Wire::into_wire(*it)),
        JobArgument::Restore(it) => Argument::Restore(Wire::into_wire(it)),
        JobArgument::Snapshot(it) => Argument::Snapshot(Wire::into_wire(it)),
        JobArgument::Renewal(it) => Argument::Renewal(Wire::into_wire(it)),
        JobArgument::VirtualIp(it) => Argument::VirtualIp(Wire::into_wire(*it)),
        JobArgument::OsInstall(it) => Argument::OsInstall(Wire::into_wire(*it)),
        JobArgument::SnapshotCopy(it) => Argument::SnapshotCopy(Wire::into_wire(*it)),
    })
}

/// Converts the `argument` of a step back. The job's `kind` determines the meaning of a text.
///
/// # Errors
/// Returns a message that names the field that is missing or has an invalid value.
pub fn decode_argument(kind: JobKind, argument: Option<Argument>) -> Result<JobArgument, String> {
    let Some(argument) = argument else { return Ok(JobArgument::None) };
    Ok(match argument {
        Argument::Text(text) if kind == JobKind::Reboot => {
            let (boot_id, mode) = text.split_once('/').map_or((text.as_str(), None), |(id, mode)| (id, Some(mode)));
            JobArgument::Reboot { boot_id: boot_id.to_owned(), undrained: mode.map(parse).transpose()? }
        }
        Argument::Text(text) if kind.removes_node() => JobArgument::Removal(parse(&text)?),
        Argument::Text(text) => JobArgument::Text(text),
        Argument::Update(it) => JobArgument::Update(Box::new(Target::from_wire(it)?)),
        Argument::Restore(it) => JobArgument::Restore(RestoreTarget::from_wire(it)?),
        Argument::Snapshot(it) => JobArgument::Snapshot(SnapshotJob::from_wire(it)?),
        Argument::Renewal(it) => JobArgument::Renewal(RenewalSettings::from_wire(it)?),
        Argument::VirtualIp(it) => JobArgument::VirtualIp(Box::new(Requirement::from_wire(it)?)),
        Argument::OsInstall(it) => JobArgument::OsInstall(Box::new(OsInstall::from_wire(it)?)),
        Argument::SnapshotCopy(it) => JobArgument::SnapshotCopy(Box::new(CopyJob::from_wire(it)?)),
    })
}

fn parse<T: FromStr>(text: &str) -> Result<T, String> {
    text.parse().map_err(|_| format!("invalid value {text:?}"))
}

fn field<T: Wire<W>, W>(name: &str, wire: W) -> Result<T, String> {
    T::from_wire(wire).map_err(|error| format!("{name}: {error}"))
}

/// A type whose protobuf form is `W`.
trait Wire<W>: Sized {
    fn into_wire(self) -> W;
    fn from_wire(wire: W) -> Result<Self, String>;
}

impl<T: Wire<W>, W> Wire<Option<W>> for Option<T> {
    fn into_wire(self) -> Option<W> {
        self.map(T::into_wire)
    }

    fn from_wire(wire: Option<W>) -> Result<Self, String> {
        wire.map(T::from_wire).transpose()
    }
}

impl<T: Wire<W>, W> Wire<Vec<W>> for Vec<T> {
    fn into_wire(self) -> Vec<W> {
        self.into_iter().map(T::into_wire).collect()
    }

    fn from_wire(wire: Vec<W>) -> Result<Self, String> {
        wire.into_iter().map(T::from_wire).collect()
    }
}

/// Implements [`Wire`] for types that have the protobuf form `$wire`, with one function for each direction.
macro_rules! values {
    ($($own:ty),+ => $wire:ty, $into:expr, $from:expr) => {$(
        impl Wire<$wire> for $own {
            fn into_wire(self) -> $wire {
                let convert: fn(Self) -> $wire = $into;
                convert(self)
            }

            fn from_wire(wire: $wire) -> Result<Self, String> {
                let convert: fn($wire) -> Result<Self, String> = $from;
                convert(wire)
            }
        }
    )+};
}

values!(bool => bool, |it| it, Ok);
values!(u64 => u64, |it| it, Ok);
values!(String => String, |it| it, Ok);
values!(Addon, CopyPurpose, DiskPick, IpAddr, KeyAlgorithm, OsUpdates, SoftwareSource => String, |it| it.to_string(), |text| parse(&text));
// Protobuf cannot require a field that holds a message.
values!(DiskSelector => Option<v1::DiskSelector>, |it| Wire::into_wire(Some(it)), required);
values!(NamedFile => Option<v1::NamedFile>, |it| Wire::into_wire(Some(it)), required);

fn required<T: Wire<W>, W>(wire: Option<W>) -> Result<T, String> {
    wire.map_or_else(|| Err("missing".to_owned()), T::from_wire)
}

/// Implements [`Wire`] for structs. The compiler rejects a list that omits a field of either type.
macro_rules! messages {
    ($($own:ident => $wire:ident { $($name:ident),+ })+) => {$(
        impl Wire<v1::$wire> for $own {
            fn into_wire(self) -> v1::$wire {
                v1::$wire { $($name: Wire::into_wire(self.$name)),+ }
            }

            fn from_wire(wire: v1::$wire) -> Result<Self, String> {
                Ok(Self { $($name: field(stringify!($name), wire.$name)?),+ })
            }
        }
    )+};
}

messages! {
    CopyJob => CopyJob { snapshot, bytes, purpose, open_ms }
    DiskSelector => DiskSelector { min_size, max_size, model, serial, pick }
    Key => EncryptionKey { resource, provider, name, except }
    NamedFile => NamedFile { name, url, sha256, size, architecture, control_planes_only, compressed_sha256, compressed_size }
    OsInstall => OsInstall { image, disk, mirror, wipe }
    PackageRepository => PackageRepository { url, signing_key }
    Patch => Patch { operation, updates, canary, packages, only_soaked, soaked, reports_installed }
    RenewalSettings => RenewalSettings { key_algorithm, life_ms }
    Requirement => VirtualIpRequirement { address, macs, endpoint }
    RestoreTarget => RestoreTarget { id, snapshot, token, revision }
    SigningKey => SigningKey { url, sha256 }
    SnapshotJob => SnapshotJob { id, without_quorum }
    Target => UpdateTarget {
        version, files, package_repository, etcd_tag, generation, overwrite_drift, control_plane, first, patches,
        excluded, imported, ignored_checks, software, replace_runtime_config, image_repository, cleared_keys, force,
        probe, images, patch, trial_start
    }
}
