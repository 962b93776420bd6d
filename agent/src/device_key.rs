//! The device key: a signing key that is kept in a TPM or a UEFI variable. A diskless machine loses
//! its other keys on reboot, and signs their replacements with the device key so that the Muster
//! servers recognise it. See docs/provisioning/diskless.md.
//!
//! A dedicated thread accesses the hardware, so that callers can time out.

mod firmware;
mod tpm;

use std::path::PathBuf;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::time::Duration;

use muster_trust::device_key::Subject;
use tokio::sync::oneshot;

use tpm::{Tpm, TpmError};

/// The timeout for signing with the device key. A slow TPM needs a few seconds to derive the key.
const SIGN_TIMEOUT: Duration = Duration::from_secs(10);
/// The capacity of the signing thread's queue. It fills up only if the TPM hangs.
const REQUEST_QUEUE_CAPACITY: usize = 8;

/// The locations in which to look for the device key. By default there are none.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeviceKeyLocations {
    /// The path of a TPM device or swtpm socket.
    pub tpm: Option<PathBuf>,
    /// The mount point of efivarfs.
    pub variables: Option<PathBuf>,
}

/// A signature made with the device key.
#[derive(Debug, PartialEq)]
pub(crate) struct Proof {
    /// The P-256 public key, as an uncompressed point.
    pub(crate) public_key: Vec<u8>,
    /// The ECDSA values r and s, 32 bytes each.
    pub(crate) signature: Vec<u8>,
    pub(crate) in_firmware: bool,
}

/// The result of a signing request.
#[derive(Debug, PartialEq)]
pub(crate) enum SignResult {
    Signed(Proof),
    /// The machine has no usable signing key in a TPM or UEFI variable. Retrying will not help.
    NoKey,
    /// The TPM timed out or had a transient error. A retry may succeed.
    Late,
}

impl SignResult {
    pub(crate) fn proof(self) -> Option<Proof> {
        if let Self::Signed(proof) = self { Some(proof) } else { None }
    }
}

enum Request {
    Prepare,
    Sign { message: Vec<u8>, may_create: bool, answer: oneshot::Sender<SignResult> },
    Release,
}

/// A handle to the machine's device key. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub(crate) struct DeviceKey(Option<SyncSender<Request>>);

impl DeviceKey {
    /// Starts a background thread that signs with the device key. Starts no thread if `locations`
    /// is empty.
    pub(crate) fn start(locations: &DeviceKeyLocations) -> Self {
        if *locations == DeviceKeyLocations::default() {
            return Self(None);
        }
        let (send, requests) = sync_channel(REQUEST_QUEUE_CAPACITY);
        let signer = Signer { locations: locations.clone(), tpm: None, last_warning: String::new() };
        let started = std::thread::Builder::new().name("device key".into()).spawn(move || signer.serve(&requests));
        Self(
            started
                .inspect_err(|error| tracing::warn!(%error, "device key unavailable: cannot start the signing thread"))
                .ok()
                .map(|_| send),
        )
    }

    /// Returns whether this machine may have a device key, that is, whether a TPM or UEFI variable
    /// store was configured or detected.
    const fn may_exist(&self) -> bool {
        self.0.is_some()
    }

    /// Starts deriving the device key in the TPM in the background, so that a later signature does
    /// not have to wait for it.
    pub(crate) fn prepare(&self) {
        self.send(Request::Prepare);
    }

    /// Unloads the key from the TPM in the background.
    pub(crate) fn release(&self) {
        self.send(Request::Release);
    }

    /// Signs `subject` with the device key, which is stored in the TPM or a UEFI variable.
    ///
    /// `subject` describes the keys that this machine is enrolling or renewing. `may_create` allows
    /// a new device key to be created in a UEFI variable if there is no usable TPM.
    pub(crate) async fn sign(&self, subject: Subject<'_>, may_create: bool) -> SignResult {
        if !self.may_exist() {
            return SignResult::NoKey;
        }
        let (answer, reply_rx) = oneshot::channel();
        self.send(Request::Sign { message: subject.to_bytes(), may_create, answer });
        if let Ok(Ok(answer)) = tokio::time::timeout(SIGN_TIMEOUT, reply_rx).await {
            return answer;
        }
        tracing::warn!("the TPM or firmware timed out; continuing without the device key for now");
        SignResult::Late
    }

    fn send(&self, request: Request) {
        // If the queue is full, the request is dropped, which closes its response channel.
        drop(self.0.as_ref().map(|requests| requests.try_send(request)));
    }
}

/// The state of the signing thread.
struct Signer {
    locations: DeviceKeyLocations,
    tpm: Option<Tpm>,
    /// The last logged warning, used to suppress repeats.
    last_warning: String,
}

impl Signer {
    fn serve(mut self, requests: &Receiver<Request>) {
        self.locations.variables.iter().for_each(|variables| firmware::restrict_permissions(variables));
        // A permanent error from `Prepare`, kept so that the next `Sign` does not retry.
        let mut failed = None;
        for request in requests {
            match request {
                Request::Prepare => failed = self.open().err().filter(|error| !error.is_transient()),
                Request::Sign { answer, .. } if answer.is_closed() => {}
                Request::Sign { message, may_create, answer } => {
                    let by_tpm = failed.take().map_or_else(|| self.sign_with_tpm(&message), Err);
                    drop(answer.send(self.fall_back_to_firmware(by_tpm, &message, may_create)));
                }
                Request::Release => (self.tpm, failed) = (None, None),
            }
        }
    }

    fn open(&mut self) -> Result<(), TpmError> {
        // An existing firmware key takes precedence over the TPM, because it is bound to the node.
        if self.tpm.is_none() && !self.locations.variables.as_deref().is_some_and(firmware::has_key) {
            self.tpm = self.locations.tpm.as_deref().map(Tpm::open).transpose()?;
        }
        Ok(())
    }

    /// Signs with the TPM. Returns `None` if no TPM is in use.
    fn sign_with_tpm(&mut self, message: &[u8]) -> Result<Option<Proof>, TpmError> {
        self.open()?;
        let signed = self.tpm.as_mut().map(|tpm| tpm.sign(message)).transpose();
        signed.inspect_err(|_| self.tpm = None)
    }

    /// Returns the TPM's signature from `by_tpm`, or signs with the key in a UEFI variable if there
    /// is no usable TPM. A transient TPM error does not trigger this fallback, because the machine
    /// would then alternate between two keys.
    fn fall_back_to_firmware(
        &mut self,
        by_tpm: Result<Option<Proof>, TpmError>,
        message: &[u8],
        may_create: bool,
    ) -> SignResult {
        match by_tpm {
            Ok(Some(proof)) => return SignResult::Signed(proof),
            Ok(None) => {}
            Err(error) => {
                let path = self.locations.tpm.clone().unwrap_or_default();
                self.warn_once(format!("cannot get a device key from the TPM at {}: {error}", path.display()));
                if error.is_transient() {
                    return SignResult::Late;
                }
            }
        }
        let Some(variables) = &self.locations.variables else { return SignResult::NoKey };
        match firmware::sign(variables, message, may_create) {
            Ok(proof) => proof.map_or(SignResult::NoKey, SignResult::Signed),
            Err(error) => {
                self.warn_once(format!("cannot get a device key from the UEFI variable: {error}"));
                SignResult::NoKey
            }
        }
    }

    fn warn_once(&mut self, message: String) {
        if self.last_warning != message {
            tracing::warn!("{message}");
            self.last_warning = message;
        }
    }
}

#[cfg(test)]
mod tests;
