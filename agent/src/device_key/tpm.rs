//! A device key that a TPM 2.0 derives deterministically from its storage seed, so it needs no
//! storage. Only 3 commands are used: `CreatePrimary`, `Sign` and `FlushContext`.

use std::fs;
use std::io::{self, Read, Write};
use std::os::fd::OwnedFd;
use std::os::unix::fs::FileTypeExt as _;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::Duration;

use sha2::{Digest as _, Sha256};
use tpm2_protocol::basic::TpmHandle;
use tpm2_protocol::data::{
    Tpm2bData, Tpm2bDigest, Tpm2bEccParameter, Tpm2bPublic, Tpm2bSensitiveCreate, TpmAlgId, TpmEccCurve, TpmRc,
    TpmRcBase, TpmRh, TpmSt, TpmaObject, TpmlPcrSelection, TpmsAuthCommand, TpmsEccParms, TpmsEccPoint, TpmsSchemeHash,
    TpmtEccScheme, TpmtKdfScheme, TpmtPublic, TpmtSigScheme, TpmtSymDefObject, TpmtTkHashcheck, TpmuAsymScheme,
    TpmuPublicId, TpmuPublicIdView, TpmuPublicParms,
};
use tpm2_protocol::frame::{
    TpmCreatePrimaryCommand, TpmFlushContextCommand, TpmFrame, TpmResponse, TpmSignCommand, tpm_marshal_command,
};
use tpm2_protocol::{TpmField, TpmWriter};

use super::Proof;

/// The maximum size of a command or response, in bytes (`TPM_BUFSIZE` in Linux).
const FRAME_MAX: usize = 4096;
/// The read timeout after which a TPM socket is reopened. For a TPM device, the kernel enforces the
/// timeout.
const SOCKET_TIMEOUT: Duration = Duration::from_secs(120);

/// An error while deriving a key or signing with the TPM.
#[derive(Debug, thiserror::Error)]
pub(super) enum TpmError {
    #[error("{0}")]
    Io(#[from] io::Error),
    #[error("not a device or socket; set --tpm to a TPM's path, or to none")]
    NoTpm,
    #[error("invalid TPM 2.0 response ({0})")]
    Malformed(#[from] tpm2_protocol::TpmError),
    #[error("the TPM returned a key that is not P-256")]
    OtherKey,
    #[error("{} ({})", advice(*.0), .0)]
    Refused(TpmRc),
}

fn advice(code: TpmRc) -> &'static str {
    match code.base() {
        TpmRcBase::BadAuth | TpmRcBase::AuthFail => {
            "the TPM has an owner password; remove it with `tpm2_changeauth -c owner -p PASSWORD`"
        }
        TpmRcBase::Hierarchy | TpmRcBase::Disabled => {
            "the TPM's storage hierarchy is disabled; enable it in the firmware setup"
        }
        TpmRcBase::Initialize => {
            "the TPM is not initialised; enable it in the firmware setup, or run `tpm2_startup -c`"
        }
        TpmRcBase::ObjectMemory => "the TPM is out of object memory; use /dev/tpmrm0, or run `tpm2_flushcontext -t`",
        _ => "the TPM rejected the command; run `tpm2_gettestresult` to check for a fault",
    }
}

impl TpmError {
    /// Returns whether the error is transient, so that a retry may succeed.
    pub(super) fn is_transient(&self) -> bool {
        matches!(self, Self::Io(_) | Self::Refused(TpmRc::Warn(_)))
    }
}

/// An open TPM with the device key loaded. Dropping it unloads the key.
pub(super) struct Tpm {
    /// The connection to the TPM. It is dropped after an I/O error, because a late response would
    /// be mistaken for the response to the next command.
    file: Option<fs::File>,
    /// The key's handle, or `None` until the key is created.
    handle: Option<TpmHandle>,
    public_key: Vec<u8>,
}

impl Tpm {
    /// Opens a TPM device or socket and derives the device key.
    pub(super) fn open(path: &Path) -> Result<Self, TpmError> {
        let kind = fs::metadata(path)?.file_type();
        let file = if kind.is_socket() {
            let socket = UnixStream::connect(path)?;
            socket.set_read_timeout(Some(SOCKET_TIMEOUT))?;
            OwnedFd::from(socket).into()
        } else if kind.is_char_device() {
            fs::File::options().read(true).write(true).open(path)?
        } else {
            return Err(TpmError::NoTpm);
        };
        let mut tpm = Self { file: Some(file), handle: None, public_key: Vec::new() };
        let body = tpm.call(&create_primary()?, true)?;
        let (handle, rest) = TpmHandle::cast_prefix(&body)?;
        tpm.handle = Some(*handle);
        // Skip the 2-byte size of the public area.
        let (public, _) = TpmtPublic::cast_prefix_field(parameters(rest).get(2..).unwrap_or_default())?;
        let TpmuPublicIdView::Ecc(point) = public.unique else { return Err(TpmError::OtherKey) };
        tpm.public_key = [&[4], parse_ecc_pair(point.as_bytes())?.as_slice()].concat();
        Ok(tpm)
    }

    /// Signs the SHA-256 of `message`.
    pub(super) fn sign(&mut self, message: &[u8]) -> Result<Proof, TpmError> {
        let command = TpmSignCommand {
            handles: [self.handle.ok_or(TpmError::OtherKey)?],
            digest: Sha256::digest(message).as_slice().try_into()?,
            in_scheme: TpmtSigScheme::default(),
            validation: TpmtTkHashcheck { tag: TpmSt::HashCheck, hierarchy: TpmRh::Null, digest: Tpm2bDigest::new() },
        };
        let body = self.call(&command, true)?;
        // Skip the 4 bytes for the scheme and hash algorithm, which the key template fixes.
        let signature = parse_ecc_pair(parameters(&body).get(4..).unwrap_or_default())?;
        Ok(Proof { public_key: self.public_key.clone(), signature, in_firmware: false })
    }

    /// Sends a command, and returns the body of its response.
    fn call(&mut self, command: &impl TpmFrame, with_password: bool) -> Result<Vec<u8>, TpmError> {
        let mut file = self.file.take().ok_or_else(|| io::Error::from(io::ErrorKind::NotConnected))?;
        file.write_all(&frame(command, with_password)?)?;
        let (mut buffer, mut length) = ([0; FRAME_MAX], 0);
        // Bytes 2 to 5 contain the size. A device returns the response in one read; a socket may
        // need several.
        while length < 6
            || (length as u64) < u64::from(u32::from_be_bytes([buffer[2], buffer[3], buffer[4], buffer[5]]))
        {
            match file.read(&mut buffer[length..])? {
                0 => return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into()),
                read => length += read,
            }
        }
        let response = TpmResponse::cast(&buffer[..length])?;
        self.file = Some(file);
        match response.rc()? {
            TpmRc::Fmt0(TpmRcBase::Success) => Ok(response.body().to_vec()),
            code => Err(TpmError::Refused(code)),
        }
    }
}

impl Drop for Tpm {
    fn drop(&mut self) {
        if let Some(flush_handle) = self.handle {
            drop(self.call(&TpmFlushContextCommand { handles: [], flush_handle }, false));
        }
    }
}

/// Builds the `CreatePrimary` command that derives the device key. Never change its parameters:
/// every TPM would derive a different key, and every machine would need to be approved again.
pub(super) fn create_primary() -> Result<TpmCreatePrimaryCommand, TpmError> {
    let details = TpmuAsymScheme::Hash(TpmsSchemeHash { hash_alg: TpmAlgId::Sha256 });
    let parameters = TpmsEccParms {
        symmetric: TpmtSymDefObject { algorithm: TpmAlgId::Null, ..TpmtSymDefObject::default() },
        scheme: TpmtEccScheme { scheme: TpmAlgId::Ecdsa, details },
        curve_id: TpmEccCurve::NistP256,
        kdf: TpmtKdfScheme::default(),
    };
    let inner = TpmtPublic {
        object_type: TpmAlgId::Ecc,
        name_alg: TpmAlgId::Sha256,
        // `NO_DA` keeps the key usable during a dictionary attack lockout, which power losses can
        // trigger.
        object_attributes: TpmaObject::FIXED_TPM
            | TpmaObject::FIXED_PARENT
            | TpmaObject::SENSITIVE_DATA_ORIGIN
            | TpmaObject::USER_WITH_AUTH
            | TpmaObject::NO_DA
            | TpmaObject::SIGN_ENCRYPT,
        auth_policy: Tpm2bDigest::new(),
        parameters: TpmuPublicParms::Ecc(parameters),
        // This label makes the key differ from those that other software derives.
        unique: TpmuPublicId::Ecc(TpmsEccPoint {
            x: b"muster/device-key/v1".as_slice().try_into()?,
            y: Tpm2bEccParameter::new(),
        }),
    };
    Ok(TpmCreatePrimaryCommand {
        handles: [TpmRh::Owner.value().into()],
        in_sensitive: Tpm2bSensitiveCreate::default(),
        in_public: Tpm2bPublic { inner },
        outside_info: Tpm2bData::new(),
        creation_pcr: TpmlPcrSelection::default(),
    })
}

/// Serialises a command. If `with_password` is set, it is authorised with the empty password.
pub(super) fn frame(command: &impl TpmFrame, with_password: bool) -> Result<Vec<u8>, TpmError> {
    let password = [TpmsAuthCommand { session_handle: TpmRh::Pw.value().into(), ..TpmsAuthCommand::default() }];
    let (tag, sessions) = if with_password { (TpmSt::Sessions, &password[..]) } else { (TpmSt::NoSessions, &[][..]) };
    let mut buffer = [0; FRAME_MAX];
    let mut writer = TpmWriter::new(&mut buffer);
    tpm_marshal_command(command, tag, sessions, &mut writer)?;
    Ok(writer.as_bytes().to_vec())
}

/// Returns the parameter area of a TPM response. `after_handles` must start at the 4-byte size
/// field that precedes the parameters.
fn parameters(after_handles: &[u8]) -> &[u8] {
    after_handles.get(4..).unwrap_or_default()
}

/// Parses an ECC point or signature into two 32-byte numbers, restoring any leading zeros that the
/// TPM omitted.
fn parse_ecc_pair(mut bytes: &[u8]) -> Result<Vec<u8>, TpmError> {
    let mut both = Vec::new();
    for end in [32_usize, 64] {
        let (number, rest) = Tpm2bEccParameter::cast_prefix_field(bytes)?;
        let number = Some(number.data()).filter(|number| number.len() <= 32).ok_or(TpmError::OtherKey)?;
        both.resize(end - number.len(), 0);
        both.extend(number);
        bytes = rest;
    }
    Ok(both)
}
