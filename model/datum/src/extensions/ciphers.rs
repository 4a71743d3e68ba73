//! pgcrypto's raw ciphers: AES, Blowfish, CAST5 and DES in the modes CBC and ECB, named as `algorithm[-mode][/pad:padding]`.

use crate::DatumError;
use aes::cipher::{Block, BlockCipherDecrypt, BlockCipherEncrypt, KeyInit};

const BLOWFISH_KEY_BYTES_MIN: usize = 4;
const BLOWFISH_KEY_BYTES_MAX: usize = 56;
const CAST5_KEY_BYTES_MIN: usize = 5;
const CAST5_KEY_BYTES_MAX: usize = 16;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Direction {
    Encrypt,
    Decrypt,
}

struct Run<'a> {
    direction: Direction,
    /// `None`: ECB.
    iv: Option<&'a [u8]>,
    is_padded: bool,
}

/// As in PostgreSQL, a key or initial vector that is too long is cut, and one that is too short is filled up with zeros.
fn fitted(bytes: &[u8], length: usize) -> Vec<u8> {
    bytes.iter().copied().chain(std::iter::repeat(0)).take(length).collect()
}

/// Blowfish repeats its key, so a short one that is repeated here is the same.
fn blowfish_key(key: &[u8]) -> Vec<u8> {
    let times = if key.len() < BLOWFISH_KEY_BYTES_MIN { BLOWFISH_KEY_BYTES_MIN } else { 1 };
    fitted(key, key.len().clamp(1, BLOWFISH_KEY_BYTES_MAX)).repeat(times)
}

pub(super) fn apply(
    direction: Direction,
    name: &str,
    data: &[u8],
    key: &[u8],
    iv: Option<&[u8]>,
) -> Result<Vec<u8>, DatumError> {
    let (iv, suffix) = (iv.unwrap_or_default(), if iv.is_some() { "_iv" } else { "" });
    let unknown =
        || DatumError::InvalidParameterValue(format!("Cannot use \"{name}\": No such cipher algorithm"));

    let lower = name.to_ascii_lowercase();
    let (cipher, padding) = lower.split_once('/').unwrap_or((&lower, "pad:pkcs"));
    let (algorithm, mode) = cipher.split_once('-').unwrap_or((cipher, "cbc"));
    let is_padded = match padding {
        "pad:pkcs" | "" => true,
        "pad:none" => false,
        _ => return Err(unknown()),
    };
    let chained = match (algorithm, mode) {
        (_, "cbc") | ("bf" | "blowfish", "cfb") => Some(iv),
        (_, "ecb") => None,
        _ => return Err(unknown()),
    };

    let run = Run { direction, iv: chained, is_padded };
    let done = match (algorithm, key.len()) {
        ("aes" | "rijndael", ..=16) => run.by::<aes::Aes128>(&fitted(key, 16), data),
        ("aes" | "rijndael", 17..=24) => run.by::<aes::Aes192>(&fitted(key, 24), data),
        ("aes" | "rijndael", _) => run.by::<aes::Aes256>(&fitted(key, 32), data),
        ("bf" | "blowfish", _) if mode == "cfb" => {
            feed_back::<blowfish::Blowfish>(direction, &blowfish_key(key), &fitted(iv, 8), data)
        }
        ("bf" | "blowfish", _) => run.by::<blowfish::Blowfish>(&blowfish_key(key), data),
        ("cast5", length) => {
            run.by::<cast5::Cast5>(&fitted(key, length.clamp(CAST5_KEY_BYTES_MIN, CAST5_KEY_BYTES_MAX)), data)
        }
        ("des", _) => run.by::<des::Des>(&fitted(key, 8), data),
        ("des3" | "3des", _) => run.by::<des::TdesEde3>(&fitted(key, 24), data),
        _ => return Err(unknown()),
    };
    done.ok_or_else(|| {
        DatumError::ExternalRoutineInvocation(match direction {
            Direction::Encrypt => format!("encrypt{suffix} error: Encryption failed"),
            Direction::Decrypt => format!("decrypt{suffix} error: Decryption failed"),
        })
    })
}

impl Run<'_> {
    /// `None`: the data are no whole blocks, or their padding is wrong.
    fn by<C: KeyInit + BlockCipherEncrypt + BlockCipherDecrypt>(
        &self,
        key: &[u8],
        data: &[u8],
    ) -> Option<Vec<u8>> {
        let (cipher, size) = (C::new_from_slice(key).ok()?, C::block_size());
        let mut data = data.to_vec();
        if self.is_padded && self.direction == Direction::Encrypt {
            let count = size - data.len() % size;
            data.resize(data.len() + count, count as u8);
        }

        let mut chain = self.iv.map(|iv| fitted(iv, size));
        let mix = |block: &mut [u8], chain: &Option<Vec<u8>>| {
            block.iter_mut().zip(chain.iter().flatten()).for_each(|(byte, other)| *byte ^= other);
        };
        for bytes in data.chunks_mut(size) {
            let mut block = Block::<C>::try_from(&*bytes).ok()?;
            let ciphertext = if self.direction == Direction::Encrypt {
                mix(&mut block, &chain);
                cipher.encrypt_block(&mut block);
                &block[..]
            } else {
                cipher.decrypt_block(&mut block);
                mix(&mut block, &chain);
                &*bytes
            };
            chain.iter_mut().for_each(|chain| chain.copy_from_slice(ciphertext));
            bytes.copy_from_slice(&block);
        }

        if self.is_padded && self.direction == Direction::Decrypt {
            let count = *data.last().filter(|count| (1..=size).contains(&usize::from(**count)))?;
            let padding = data.split_off(data.len() - usize::from(count));
            return padding.iter().all(|byte| *byte == count).then_some(data);
        }
        Some(data)
    }
}

/// The mode CFB, which needs no padding. `previous` is the block that it takes for the last ciphertext.
pub(super) fn feed_back<C: KeyInit + BlockCipherEncrypt>(
    direction: Direction,
    key: &[u8],
    previous: &[u8],
    data: &[u8],
) -> Option<Vec<u8>> {
    let (cipher, mut block) = (C::new_from_slice(key).ok()?, Block::<C>::try_from(previous).ok()?);
    let mut out = Vec::with_capacity(data.len());
    for given in data.chunks(previous.len()) {
        cipher.encrypt_block(&mut block);
        for (pad, byte) in block.iter_mut().zip(given) {
            let mixed = *pad ^ *byte;
            out.push(mixed);
            *pad = if direction == Direction::Encrypt { mixed } else { *byte };
        }
    }
    Some(out)
}
