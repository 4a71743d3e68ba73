//! The ciphers of a message, which run in the mode CFB (RFC 4880, sections 9.2 and 13.9).

use super::{corrupt, failed};
use crate::DatumError;
use crate::extensions::ciphers::{Direction, feed_back};

pub const KEY_BYTES_MAX: usize = 32;

/// By their numbers in messages.
#[derive(Clone, Copy)]
pub enum Cipher {
    TripleDes = 2,
    Cast5 = 3,
    Blowfish = 4,
    Aes128 = 7,
    Aes192 = 8,
    Aes256 = 9,
}

impl Cipher {
    pub fn numbered(number: u8) -> Result<Cipher, DatumError> {
        match number {
            2 => Ok(Cipher::TripleDes),
            3 => Ok(Cipher::Cast5),
            4 => Ok(Cipher::Blowfish),
            7 => Ok(Cipher::Aes128),
            8 => Ok(Cipher::Aes192),
            9 => Ok(Cipher::Aes256),
            _ => Err(failed("Unsupported cipher algorithm")),
        }
    }

    pub fn named(name: &str) -> Result<Cipher, DatumError> {
        Cipher::numbered(match name {
            "3des" => 2,
            "cast5" => 3,
            "bf" | "blowfish" => 4,
            "aes" | "aes128" => 7,
            "aes192" => 8,
            "aes256" => 9,
            _ => 0,
        })
    }

    pub fn key_bytes(self) -> usize {
        match self {
            Cipher::Cast5 | Cipher::Blowfish | Cipher::Aes128 => 16,
            Cipher::TripleDes | Cipher::Aes192 => 24,
            Cipher::Aes256 => KEY_BYTES_MAX,
        }
    }

    pub fn block_bytes(self) -> usize {
        if matches!(self, Cipher::TripleDes | Cipher::Cast5 | Cipher::Blowfish) { 8 } else { 16 }
    }
}

pub struct Key {
    pub cipher: Cipher,
    pub bytes: Vec<u8>,
}

impl Key {
    /// Runs the cipher from an initial vector of zeros.
    pub fn apply(&self, direction: Direction, data: &[u8]) -> Result<Vec<u8>, DatumError> {
        self.apply_after(direction, &[0; 16][..self.cipher.block_bytes()], data)
    }

    /// Runs the cipher as if the block `previous` had just been its ciphertext.
    pub fn apply_after(
        &self,
        direction: Direction,
        previous: &[u8],
        data: &[u8],
    ) -> Result<Vec<u8>, DatumError> {
        let done = match self.cipher {
            Cipher::TripleDes => feed_back::<des::TdesEde3>(direction, &self.bytes, previous, data),
            Cipher::Cast5 => feed_back::<cast5::Cast5>(direction, &self.bytes, previous, data),
            Cipher::Blowfish => feed_back::<blowfish::Blowfish>(direction, &self.bytes, previous, data),
            Cipher::Aes128 => feed_back::<aes::Aes128>(direction, &self.bytes, previous, data),
            Cipher::Aes192 => feed_back::<aes::Aes192>(direction, &self.bytes, previous, data),
            Cipher::Aes256 => feed_back::<aes::Aes256>(direction, &self.bytes, previous, data),
        };
        done.ok_or_else(corrupt)
    }
}
