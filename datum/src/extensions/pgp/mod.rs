//! pgcrypto's OpenPGP messages under a password.
//!
//! ```text
//! packets   the frames of a message
//! cipher    the block ciphers, in the mode CFB
//! password  how a password becomes a key
//! options   what a call may choose
//! message   encrypts and decrypts
//! armor     messages as text
//! ```
//!
//! Source: RFC 4880.

mod packets;
mod cipher;
mod password;
mod options;
pub(super) mod message;
pub(super) mod armor;

use crate::DatumError;

fn failed(text: &str) -> DatumError {
    DatumError::ExternalRoutineInvocation(text.to_owned())
}

/// One error for both, so that it tells nothing about the content.
fn corrupt() -> DatumError {
    failed("Wrong key or corrupt data")
}

fn unsupported(what: &str) -> DatumError {
    DatumError::FeatureNotSupported(format!("{what} is not supported in PGP messages"))
}
