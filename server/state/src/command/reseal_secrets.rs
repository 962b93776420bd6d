use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::{
    Digest, Refusal, State, limits,
    message::msg,
    record::SealedSecret,
    secrets::SecretName,
    state::{Change, Context},
};

/// Replaces old ciphertexts with the same secrets encrypted under the current data key. A secret
/// that has changed since it was decrypted is skipped. Replies with the number replaced.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ResealSecrets {
    /// The re-encrypted secrets, at most [`limits::RESEALED_MAX`].
    pub secrets: Vec<Resealed>,
}

/// A secret that was re-encrypted under the current data key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Resealed {
    /// The name of the secret.
    pub name: SecretName,
    /// The SHA-256 of the ciphertext that was decrypted.
    pub seen: Digest,
    /// The same secret at the same revision, under the current data key.
    pub secret: SealedSecret,
}

impl ResealSecrets {
    pub(super) fn apply(self, state: &mut State, _: Context) -> Result<u32, Refusal> {
        let Some(fleet) = &state.fleet else { return Err(Refusal::Fleet(msg::fleet_not_initialised())) };
        if self.secrets.len() > limits::RESEALED_MAX {
            return Err(Refusal::full(msg::secrets_per_command(), limits::RESEALED_MAX));
        }
        let epoch = fleet.epoch;
        if let Some(late) = self.secrets.iter().find(|resealed| resealed.secret.sealed.epoch != epoch) {
            let problem = msg::sealed_with_old_key(&epoch, &late.name, &late.secret.sealed.epoch);
            return Err(Refusal::Epoch(problem));
        }
        let mut replaced = 0;
        for Resealed { name, seen, secret } in self.secrets {
            let present = state.secret_mut(&name).filter(|present| {
                present.revision == secret.revision && Digest(Sha256::digest(&present.sealed.bytes.0).into()) == seen
            });
            if let Some(present) = present {
                *present = secret;
                replaced += 1;
            }
        }
        if replaced > 0 {
            state.changes.push(Change::Fleet);
        }
        Ok(replaced)
    }
}
