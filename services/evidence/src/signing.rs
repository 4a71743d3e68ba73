//! The bytes that stand for a part of a report, their digest, and a signature as the file has it.

use base64::{Engine, engine::general_purpose::STANDARD};
use proto::TlsFiles;
use proto::identity::Claims;
use proto::signature::{self, Authorities, SignatureError};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::time::Time;

/// In base64.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Signature {
    /// The signer's own, then those of intermediate CAs.
    pub certificates: Vec<String>,
    pub value: String,
}

/// What a signature is for. One of any kind is no signature of another, nor of a TLS handshake.
#[derive(Clone, Copy)]
pub enum Purpose {
    Attestation,
    Seal,
    PurgeStatement,
    PurgeSeal,
}

pub fn to_json(part: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(part).expect("the parts of a report have no maps and no floats")
}

/// SHA-256, in hexadecimal.
pub fn digest(part: &impl Serialize) -> String {
    hex::encode(Sha256::digest(to_json(part)))
}

fn message(purpose: Purpose, part: &impl Serialize) -> Vec<u8> {
    let label = match purpose {
        Purpose::Attestation => "Meridian residency report, attestation of a cell\n",
        Purpose::Seal => "Meridian residency report, seal of the whole\n",
        Purpose::PurgeStatement => "Meridian purge, statement of a cell\n",
        Purpose::PurgeSeal => "Meridian purge, seal of the whole\n",
    };
    [label.as_bytes(), &to_json(part)].concat()
}

impl Signature {
    pub(crate) fn of(
        tls: &TlsFiles,
        purpose: Purpose,
        part: &impl Serialize,
    ) -> Result<Signature, SignatureError> {
        let made = signature::sign(tls, &message(purpose, part))?;
        let certificates = made.certificates.iter().map(|der| STANDARD.encode(der)).collect();
        Ok(Signature { certificates, value: STANDARD.encode(made.bytes) })
    }

    /// Says who has signed.
    pub(crate) fn check(
        &self,
        authorities: &Authorities,
        purpose: Purpose,
        part: &impl Serialize,
        signed_at: Time,
    ) -> Result<Claims, SignatureError> {
        let decode = |text: &String| STANDARD.decode(text).map_err(|_| SignatureError::Mismatch);
        let certificates = self.certificates.iter().map(decode).collect::<Result<_, _>>()?;
        let decoded = signature::Signature { certificates, bytes: decode(&self.value)? };
        authorities.verify(&decoded, &message(purpose, part), signed_at.since_1970())
    }
}
