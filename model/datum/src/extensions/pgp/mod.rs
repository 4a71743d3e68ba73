//! pgcrypto's OpenPGP messages, under a password or a public key.
//!
//! ```text
//! packets      the frames of a message
//! cipher       the block ciphers, in the mode CFB
//! password     how a password becomes a key
//! properties   how a message was made, which a call may check
//! options      what a call may choose
//! content      the data within the encryption, and their compression
//! numbers      RSA and Elgamal
//! keys         public and secret keys, and their ids
//! session_key  the packet that gives the key of the data
//! message      encrypts and decrypts
//! armor        messages as text
//! ```
//!
//! Signatures are deliberately absent, as in pgcrypto: nothing checks that a subkey belongs to its primary key.
//!
//! Source: RFC 4880.

mod packets;
mod cipher;
mod password;
mod properties;
mod options;
mod content;
mod numbers;
pub(super) mod keys;
mod session_key;
pub(super) mod message;
pub(super) mod armor;
#[cfg(test)]
mod tests;

use crate::DatumError;

fn failed(text: &str) -> DatumError {
    DatumError::ExternalRoutineInvocation(text.to_owned())
}

/// One error for both, so that it tells nothing about the content.
fn corrupt() -> DatumError {
    failed("Wrong key or corrupt data")
}

fn unknown_algorithm() -> DatumError {
    failed("Unknown public-key encryption algorithm")
}

/// The sum that guards a session key, or a secret key that has no hash.
fn checksum(bytes: &[u8]) -> [u8; 2] {
    bytes.iter().fold(0u16, |sum, byte| sum.wrapping_add(u16::from(*byte))).to_be_bytes()
}
