//! The key that outlives the power: in a TPM, or else in a variable of the firmware. It signs the
//! keys that are made anew, so that a machine without a disk is known again (docs/diskless.md).
//!
//! A thread of its own speaks to the hardware, and nobody waits for that thread without a limit.

mod firmware;
mod tpm;

use std::path::PathBuf;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::time::Duration;

use muster_trust::lasting::Subject;
use tokio::sync::oneshot;

use tpm::{Tpm, TpmError};

/// How long the agent waits for a signature. A slow TPM takes a few seconds for its key.
const SIGNS_WITHIN: Duration = Duration::from_secs(10);
/// Requests that wait for the thread. More pile up only behind a TPM that hangs.
const REQUESTS_WAITING: usize = 8;

/// Where a lasting key may be. The default is nowhere.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Places {
    /// A device, or a socket of swtpm.
    pub tpm: Option<PathBuf>,
    /// Where efivarfs is mounted.
    pub variables: Option<PathBuf>,
}

/// A signature by the lasting key.
#[derive(Debug, PartialEq)]
pub(crate) struct Proof {
    /// P-256, an uncompressed point.
    pub(crate) public_key: Vec<u8>,
    /// r and s, 32 bytes each.
    pub(crate) signature: Vec<u8>,
    pub(crate) in_firmware: bool,
}

/// What came of a request to sign.
#[derive(Debug, PartialEq)]
pub(crate) enum Answer {
    Signed(Proof),
    /// The machine has no lasting key, until somebody changes something.
    NoKey,
    /// The TPM has not answered. It may do so next time.
    Late,
}

impl Answer {
    pub(crate) fn proof(self) -> Option<Proof> {
        if let Self::Signed(proof) = self { Some(proof) } else { None }
    }
}

enum Request {
    Prepare,
    Sign { message: Vec<u8>, may_make: bool, answer: oneshot::Sender<Answer> },
    Release,
}

/// The way to the machine's lasting key. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub(crate) struct LastingKey(Option<SyncSender<Request>>);

impl LastingKey {
    /// Starts the thread, if there is a place to look at. The hardware is not touched yet.
    pub(crate) fn at(places: &Places) -> Self {
        if *places == Places::default() {
            return Self(None);
        }
        let (send, requests) = sync_channel(REQUESTS_WAITING);
        let signer = Signer { places: places.clone(), tpm: None, told: String::new() };
        let started = std::thread::Builder::new().name("lasting key".into()).spawn(move || signer.serve(&requests));
        Self(started.inspect_err(|error| tracing::warn!(%error, "no lasting key: no thread")).ok().map(|_| send))
    }

    /// Whether there is any place where it may be.
    const fn may_exist(&self) -> bool {
        self.0.is_some()
    }

    /// Has the TPM make its key, while the caller goes on.
    pub(crate) fn prepare(&self) {
        self.send(Request::Prepare);
    }

    /// Frees the key's place in the TPM, while the caller goes on.
    pub(crate) fn release(&self) {
        self.send(Request::Release);
    }

    /// Signs. With `may_make`, a machine without a TPM first makes a key in its firmware.
    pub(crate) async fn sign(&self, subject: Subject<'_>, may_make: bool) -> Answer {
        if !self.may_exist() {
            return Answer::NoKey;
        }
        let (answer, answered) = oneshot::channel();
        self.send(Request::Sign { message: subject.to_bytes(), may_make, answer });
        if let Ok(Ok(answer)) = tokio::time::timeout(SIGNS_WITHIN, answered).await {
            return answer;
        }
        tracing::warn!("the TPM or the firmware does not answer; going on without the lasting key for now");
        Answer::Late
    }

    fn send(&self, request: Request) {
        // If the queue is full the request is dropped, and with it the way to answer.
        drop(self.0.as_ref().map(|requests| requests.try_send(request)));
    }
}

/// What the thread has.
struct Signer {
    places: Places,
    tpm: Option<Tpm>,
    /// The last thing that was logged, so that it is said once.
    told: String,
}

impl Signer {
    fn serve(mut self, requests: &Receiver<Request>) {
        self.places.variables.iter().for_each(|variables| firmware::hide(variables));
        // Why the preparation has failed for good: the signature after it does not try again.
        let mut failed = None;
        for request in requests {
            match request {
                Request::Prepare => failed = self.open().err().filter(|error| !error.may_pass()),
                Request::Sign { answer, .. } if answer.is_closed() => {}
                Request::Sign { message, may_make, answer } => {
                    let by_tpm = failed.take().map_or_else(|| self.by_tpm(&message), Err);
                    drop(answer.send(self.or_by_firmware(by_tpm, &message, may_make)));
                }
                Request::Release => (self.tpm, failed) = (None, None),
            }
        }
    }

    fn open(&mut self) -> Result<(), TpmError> {
        // A machine that has a key in its firmware goes on with that one: it is bound to its node.
        if self.tpm.is_none() && !self.places.variables.as_deref().is_some_and(firmware::has_key) {
            self.tpm = self.places.tpm.as_deref().map(Tpm::open).transpose()?;
        }
        Ok(())
    }

    /// `None` if no TPM is used.
    fn by_tpm(&mut self, message: &[u8]) -> Result<Option<Proof>, TpmError> {
        self.open()?;
        let signed = self.tpm.as_mut().map(|tpm| tpm.sign(message)).transpose();
        signed.inspect_err(|_| self.tpm = None)
    }

    /// The firmware stands in only for a TPM that is absent or refuses for good. Otherwise a
    /// machine would have now one key, and now the other.
    fn or_by_firmware(&mut self, by_tpm: Result<Option<Proof>, TpmError>, message: &[u8], may_make: bool) -> Answer {
        match by_tpm {
            Ok(Some(proof)) => return Answer::Signed(proof),
            Ok(None) => {}
            Err(error) => {
                let path = self.places.tpm.clone().unwrap_or_default();
                self.tell(format!("the TPM at {} gives no lasting key: {error}", path.display()));
                if error.may_pass() {
                    return Answer::Late;
                }
            }
        }
        let Some(variables) = &self.places.variables else { return Answer::NoKey };
        match firmware::sign(variables, message, may_make) {
            Ok(proof) => proof.map_or(Answer::NoKey, Answer::Signed),
            Err(error) => {
                self.tell(format!("the firmware's variables give no lasting key: {error}"));
                Answer::NoKey
            }
        }
    }

    fn tell(&mut self, sentence: String) {
        if self.told != sentence {
            tracing::warn!("{sentence}");
            self.told = sentence;
        }
    }
}

#[cfg(test)]
mod tests;
