//! Makes a key of a password by hashing it, with a salt and many times over ("string to key", RFC 4880, section 3.7).

use super::cipher::{Cipher, Key};
use super::packets::{take_byte, take_bytes};
use super::{corrupt, failed};
use crate::functions::args::compute;
use crate::{DatumError, EvalContext};
use sha2::Digest;

pub const SALT_BYTES: usize = 8;
/// Bytes that the hash takes at once, at least.
const CHUNK_BYTES: usize = 4_096;

/// How many bytes a coded count asks to hash: from 1,024 to 65,011,712.
pub fn hashed_bytes(count: u8) -> usize {
    (16 + usize::from(count & 15)) << ((count >> 4) + 6)
}

/// The recipe that a message holds.
pub struct Recipe {
    /// By its number in messages.
    pub digest: u8,
    /// May be empty.
    pub salt: Vec<u8>,
    /// Coded; `None`: salt and password are hashed once.
    pub count: Option<u8>,
}

impl Recipe {
    /// 0: without salt, 1: with salt, 3: with salt and count.
    pub fn mode(&self) -> u8 {
        if self.count.is_some() { 3 } else { u8::from(!self.salt.is_empty()) }
    }

    pub fn put(&self, out: &mut Vec<u8>) {
        out.extend([self.mode(), self.digest]);
        out.extend_from_slice(&self.salt);
        out.extend(self.count);
    }

    pub fn take(input: &mut &[u8]) -> Result<Recipe, DatumError> {
        let (mode, digest) = (take_byte(input)?, take_byte(input)?);
        let salt = match mode {
            0 => Vec::new(),
            1 | 3 => take_bytes(input, SALT_BYTES)?.to_vec(),
            _ => return Err(failed("Bad S2K mode")),
        };
        let count = if mode == 3 { Some(take_byte(input)?) } else { None };
        Ok(Recipe { digest, salt, count })
    }

    /// It may take a second, so the session runs it where it holds up no other.
    pub fn key(&self, ctx: &EvalContext, cipher: Cipher, password: &str) -> Result<Key, DatumError> {
        compute(ctx, || match self.digest {
            1 => self.stretch::<md5::Md5>(cipher, password),
            2 => self.stretch::<sha1::Sha1>(cipher, password),
            3 => self.stretch::<ripemd::Ripemd160>(cipher, password),
            8 => self.stretch::<sha2::Sha256>(cipher, password),
            9 => self.stretch::<sha2::Sha384>(cipher, password),
            10 => self.stretch::<sha2::Sha512>(cipher, password),
            _ => Err(corrupt()),
        })
    }

    /// A key that is longer than a hash takes several, each of which begins with one more zero.
    fn stretch<D: Digest>(&self, cipher: Cipher, password: &str) -> Result<Key, DatumError> {
        let once = [&self.salt[..], password.as_bytes()].concat();
        let total = self.count.map_or(0, hashed_bytes).max(once.len());
        let chunk = once.repeat(CHUNK_BYTES.div_ceil(once.len().max(1)));

        let (mut bytes, mut zeros) = (Vec::new(), Vec::new());
        while bytes.len() < cipher.key_bytes() {
            let mut hash = D::new().chain_update(&zeros);
            for done in (0..total).step_by(chunk.len().max(1)) {
                crate::budget::spend(chunk.len())?;
                hash = hash.chain_update(&chunk[..chunk.len().min(total - done)]);
            }
            bytes.extend_from_slice(&hash.finalize());
            zeros.push(0u8);
        }
        bytes.truncate(cipher.key_bytes());
        Ok(Key { cipher, bytes })
    }
}
