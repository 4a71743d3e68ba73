//! How a message was made. The options that begin with `expect-` ask for a notice where that differs from what they say.

use crate::functions::args::session;
use crate::{DatumError, EvalContext};
use std::collections::BTreeMap;

/// In the order of their notices.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Property {
    Cipher,
    Mode,
    Count,
    Digest,
    SessionKey,
    PasswordCipher,
    Unprotected,
    Compression,
    Unicode,
}

/// Algorithms have their numbers in messages, and what is on or off is 1 or 0.
pub type Properties = BTreeMap<Property, usize>;

impl Property {
    fn name(self) -> &'static str {
        match self {
            Property::Cipher => "cipher_algo",
            Property::Mode => "s2k_mode",
            Property::Count => "s2k_count",
            Property::Digest => "s2k_digest_algo",
            Property::SessionKey => "use_sess_key",
            Property::PasswordCipher => "s2k_cipher_algo",
            Property::Unprotected => "disable_mdc",
            Property::Compression => "compress_algo",
            Property::Unicode => "unicode_mode",
        }
    }
}

/// It passes over what does not apply to the message, such as a password's digest under a public key.
pub fn compare(ctx: &EvalContext, expected: &Properties, found: &Properties) -> Result<(), DatumError> {
    for (property, wanted) in expected {
        if let Some(got) = found.get(property).filter(|got| *got != wanted) {
            let name = property.name();
            session(ctx)?.notice(format!("pgp_decrypt: unexpected {name}: expected {wanted} got {got}"));
        }
    }
    Ok(())
}
