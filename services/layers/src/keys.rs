//! The keys of a location, and those that are derived from them.
//!
//! ```text
//! a line of the key file --> the key of a domicile --> the key of one object, by the object's random salt
//! ```
//! Derived keys are stored nowhere, so a bucket has no small object whose loss would lose all others.
//!
//! Source: RFC 5869 (HKDF).

use crate::error::{Error, Result};
use aws_lc_rs::aead::{AES_256_GCM, LessSafeKey, UnboundKey};
use aws_lc_rs::hkdf::{HKDF_SHA256, Salt};
use std::sync::Arc;

const KEY_CHARS_MIN: usize = 32;

/// The first key encrypts, and each decrypts what it has encrypted. Without any, nothing is encrypted.
#[derive(Clone, Default)]
pub struct Keys(Arc<Vec<MasterKey>>);

pub(crate) struct MasterKey {
    /// Tells keys apart, and nothing about them.
    pub id: u64,
    secret: Vec<u8>,
}

impl Keys {
    /// Reads the content of a key file: a key on each line that is neither empty nor begins with `#`.
    ///
    /// # Errors
    /// `BadSecret` if there is no key, or a short one.
    pub fn parse(path: &str, text: &str) -> Result<Keys> {
        let bad = |problem: String| {
            let problem = format!("{problem}; `openssl rand -hex 32` makes a key");
            Error::BadSecret { path: path.to_string(), problem }
        };

        let mut keys = Vec::new();
        for (number, line) in text.lines().map(str::trim).enumerate() {
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            if line.chars().count() < KEY_CHARS_MIN {
                return Err(bad(format!("line {} has fewer than {KEY_CHARS_MIN} characters", number + 1)));
            }
            keys.push(MasterKey::new(line.as_bytes()));
        }

        if keys.is_empty() {
            return Err(bad("it holds no key".to_string()));
        }
        Ok(Keys(Arc::new(keys)))
    }

    pub(crate) fn for_writing(&self) -> Option<&MasterKey> {
        self.0.first()
    }

    pub(crate) fn find(&self, id: u64) -> Option<&MasterKey> {
        self.0.iter().find(|key| key.id == id)
    }
}

impl MasterKey {
    fn new(secret: &[u8]) -> MasterKey {
        let derived = derive(secret, &[], b"meridian backup key id");
        let id = u64::from_be_bytes(*derived.first_chunk().expect("32 bytes begin with 8"));
        MasterKey { id, secret: secret.to_vec() }
    }

    pub(crate) fn of_object(&self, domicile_id: u32, salt: &[u8]) -> LessSafeKey {
        let purpose = [&b"meridian backup domicile"[..], &domicile_id.to_be_bytes()[..]].concat();
        let of_domicile = derive(&self.secret, &[], &purpose);
        let of_object = derive(&of_domicile, salt, b"meridian backup object");
        LessSafeKey::new(UnboundKey::new(&AES_256_GCM, &of_object).expect("AES-256 takes 32 bytes"))
    }
}

fn derive(secret: &[u8], salt: &[u8], purpose: &[u8]) -> [u8; 32] {
    let (extracted, info, mut key) = (Salt::new(HKDF_SHA256, salt).extract(secret), [purpose], [0; 32]);
    let filled = extracted.expand(&info, HKDF_SHA256).and_then(|expanded| expanded.fill(&mut key));
    filled.expect("HKDF yields the length of its hash");
    key
}
