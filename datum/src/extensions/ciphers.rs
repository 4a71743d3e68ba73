//! pgcrypto's raw ciphers: AES and Blowfish in the modes CBC and ECB, named as `algorithm[-mode][/pad:padding]`.

use crate::DatumError;
use aes::cipher::{Block, BlockCipherDecrypt, BlockCipherEncrypt, KeyInit};

const BLOWFISH_KEY_BYTES_MIN: usize = 4;
const BLOWFISH_KEY_BYTES_MAX: usize = 56;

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

pub(super) fn apply(
    direction: Direction,
    name: &str,
    data: &[u8],
    key: &[u8],
    iv: &[u8],
) -> Result<Vec<u8>, DatumError> {
    let unknown =
        || DatumError::InvalidParameterValue(format!("Cannot use \"{name}\": No such cipher algorithm"));
    let unsupported = || {
        DatumError::FeatureNotSupported(format!(
            "cipher \"{name}\" is not supported: use aes or bf, with cbc or ecb"
        ))
    };

    let lower = name.to_ascii_lowercase();
    let (cipher, padding) = lower.split_once('/').unwrap_or((&lower, "pad:pkcs"));
    let (algorithm, mode) = cipher.split_once('-').unwrap_or((cipher, "cbc"));
    let is_padded = match padding {
        "pad:pkcs" | "" => true,
        "pad:none" => false,
        _ => return Err(unknown()),
    };
    let iv = match (algorithm, mode) {
        (_, "cbc") => Some(iv),
        (_, "ecb") => None,
        ("bf" | "blowfish", "cfb") => return Err(unsupported()),
        _ => return Err(unknown()),
    };

    let run = Run { direction, iv, is_padded };
    let done = match (algorithm, key.len()) {
        ("aes" | "rijndael", ..=16) => run.by::<aes::Aes128>(&fitted(key, 16), data),
        ("aes" | "rijndael", 17..=24) => run.by::<aes::Aes192>(&fitted(key, 24), data),
        ("aes" | "rijndael", _) => run.by::<aes::Aes256>(&fitted(key, 32), data),
        ("bf" | "blowfish", length) => {
            // Blowfish repeats its key, so a repeated one is the same.
            let times = if length < BLOWFISH_KEY_BYTES_MIN { BLOWFISH_KEY_BYTES_MIN } else { 1 };
            run.by::<blowfish::Blowfish>(
                &fitted(key, length.clamp(1, BLOWFISH_KEY_BYTES_MAX)).repeat(times),
                data,
            )
        }
        ("des" | "des3" | "3des" | "cast5", _) => return Err(unsupported()),
        _ => return Err(unknown()),
    };
    done.ok_or_else(|| {
        DatumError::ExternalRoutineInvocation(match direction {
            Direction::Encrypt => "encrypt error: Encryption failed".to_owned(),
            Direction::Decrypt => "decrypt error: Decryption failed".to_owned(),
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
