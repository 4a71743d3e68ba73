//! Public and secret keys as GnuPG exports them: a primary key, which only signs, and one subkey that encrypts (RFC 4880, section 5.5).
//!
//! ```text
//! public part  the version, a time, the algorithm, its numbers
//! secret part  the kind of protection, how the password becomes a key, an initial vector; encrypted: numbers and their check
//! ```

use super::cipher::Cipher;
use super::numbers::{self, Scheme};
use super::packets::{self, take_byte, take_bytes};
use super::password::Recipe;
use super::{checksum, corrupt, failed, unknown_algorithm};
use crate::extensions::ciphers::Direction::Decrypt;
use crate::{DatumError, EvalContext};
use sha1::Sha1;
use sha2::Digest;

const KEY_VERSION: u8 = 4;
/// Of the packet in which a message names its key.
pub const RECIPIENT_VERSION: u8 = 3;
pub const ID_BYTES: usize = 8;
/// A message with this id does not tell its key.
pub const ANY_ID: &[u8] = &[0; ID_BYTES];
/// What a fingerprint hashes first: the tag of a public key with a length of two bytes.
const FINGERPRINT_TAG: u8 = 0x99;

pub const RSA: u8 = 1;
pub const RSA_ENCRYPTING: u8 = 2;
const RSA_SIGNING: u8 = 3;
pub const ELGAMAL: u8 = 16;
const DSA: u8 = 17;

const NO_PASSWORD: u8 = 0;
const PASSWORD_AND_HASH: u8 = 254;
const PASSWORD_AND_SUM: u8 = 255;

pub struct PublicKey {
    pub id: Vec<u8>,
    /// By its number in packets.
    pub algorithm: u8,
    pub scheme: Scheme,
}

pub struct SecretKey {
    pub public: PublicKey,
    pub exponent: Vec<u8>,
}

fn several_keys() -> DatumError {
    failed("Several keys given - pgcrypto does not handle keyring")
}

fn no_key() -> DatumError {
    failed("No encryption key found")
}

/// Whether a packet only says something about a key or its owner.
fn is_remark(tag: u8) -> bool {
    use packets::{GNUPG_COMMENT, MARKER, SIGNATURE, TRUST, USER_ATTRIBUTE, USER_ID};
    matches!(tag, SIGNATURE | MARKER | TRUST | USER_ID | USER_ATTRIBUTE | GNUPG_COMMENT)
}

/// Reads the public part of a key packet. `None`: the key can only sign.
fn take_public(input: &mut &[u8]) -> Result<Option<PublicKey>, DatumError> {
    let whole = *input;
    if take_byte(input)? != KEY_VERSION {
        return Err(failed("Only V4 key packets are supported"));
    }
    take_bytes(input, size_of::<u32>())?;
    let algorithm = take_byte(input)?;

    let mut number = || numbers::take(input).map(<[u8]>::to_vec);
    let scheme = match algorithm {
        RSA | RSA_ENCRYPTING => Scheme::Rsa { modulus: number()?, exponent: number()? },
        ELGAMAL => Scheme::Elgamal { prime: number()?, generator: number()?, power: number()? },
        RSA_SIGNING | DSA => return Ok(None),
        _ => return Err(unknown_algorithm()),
    };

    let part = &whole[..whole.len() - input.len()];
    let hash = Sha1::digest([&[FINGERPRINT_TAG][..], &(part.len() as u16).to_be_bytes()[..], part].concat());
    Ok(Some(PublicKey { id: hash[hash.len() - ID_BYTES..].to_vec(), algorithm, scheme }))
}

/// The one subkey that encrypts, with the rest of its packet. `wanted`: the tag of public or of secret subkeys.
fn find_subkey(mut input: &[u8], wanted: u8) -> Result<(PublicKey, Vec<u8>), DatumError> {
    let (mut has_primary, mut found) = (false, None);
    while !input.is_empty() {
        let (tag, body) = packets::take(&mut input)?;
        match tag {
            packets::PUBLIC_KEY | packets::SECRET_KEY if has_primary => return Err(several_keys()),
            packets::PUBLIC_KEY | packets::SECRET_KEY => has_primary = true,
            _ if tag == wanted => {
                let mut rest = &body[..];
                let Some(key) = take_public(&mut rest)? else { continue };
                if found.replace((key, rest.to_vec())).is_some() {
                    return Err(failed("Several subkeys not supported"));
                }
            }
            packets::PUBLIC_SUBKEY => return Err(failed("Cannot decrypt with public key")),
            packets::SECRET_SUBKEY => return Err(failed("Refusing to encrypt with secret key")),
            _ if is_remark(tag) => {}
            _ => return Err(failed("Unexpected packet in key data")),
        }
    }
    found.ok_or_else(no_key)
}

impl PublicKey {
    pub fn read(input: &[u8]) -> Result<PublicKey, DatumError> {
        Ok(find_subkey(input, packets::PUBLIC_SUBKEY)?.0)
    }
}

impl SecretKey {
    /// It unlocks only the subkey that encrypts, so that a call hashes the password once.
    pub fn read(ctx: &EvalContext, input: &[u8], password: Option<&str>) -> Result<SecretKey, DatumError> {
        let damaged = || failed("Corrupt key packet");
        let (public, secret) = find_subkey(input, packets::SECRET_SUBKEY)?;
        let (protection, locked) = secret.split_first().ok_or_else(corrupt)?;
        let plain = match (*protection, password) {
            (NO_PASSWORD, _) => locked.to_vec(),
            (PASSWORD_AND_HASH | PASSWORD_AND_SUM, Some(password)) => unlock(ctx, locked, password)?,
            (PASSWORD_AND_HASH | PASSWORD_AND_SUM, None) => {
                return Err(failed("Need password for secret key"));
            }
            _ => return Err(damaged()),
        };

        let mut rest = &plain[..];
        let exponent = numbers::take(&mut rest)?.to_vec();
        if matches!(public.scheme, Scheme::Rsa { .. }) {
            // The two primes and an inverse count only for the check.
            for _ in 0..3 {
                numbers::take(&mut rest)?;
            }
        }

        let checked = &plain[..plain.len() - rest.len()];
        let check = match *protection {
            PASSWORD_AND_HASH => Sha1::digest(checked).to_vec(),
            _ => checksum(checked).to_vec(),
        };
        if take_bytes(&mut rest, check.len())? != check {
            return Err(damaged());
        }
        if rest.is_empty() { Ok(SecretKey { public, exponent }) } else { Err(corrupt()) }
    }
}

fn unlock(ctx: &EvalContext, mut locked: &[u8], password: &str) -> Result<Vec<u8>, DatumError> {
    let number = take_byte(&mut locked)?;
    let recipe = Recipe::take(&mut locked)?;
    let key = recipe.key(ctx, Cipher::numbered(number)?, password)?;
    let vector = take_bytes(&mut locked, key.cipher.block_bytes())?;
    key.apply_after(Decrypt, vector, locked)
}

/// `pgp_key_id`: the id of a key's subkey, or of the key that a message is for. It does not read the encrypted data.
pub fn id(mut input: &[u8]) -> Result<String, DatumError> {
    let (mut has_primary, mut has_password, mut found) = (false, false, None);
    while !input.is_empty() && !matches!(packets::tag(input), Some(packets::PROTECTED | packets::UNPROTECTED))
    {
        let (tag, body) = packets::take(&mut input)?;
        let mut named = None;
        match (tag, &body[..]) {
            (packets::PUBLIC_KEY | packets::SECRET_KEY, _) if has_primary => return Err(several_keys()),
            (packets::PUBLIC_KEY | packets::SECRET_KEY, _) => has_primary = true,
            (packets::PUBLIC_SUBKEY | packets::SECRET_SUBKEY, mut rest) => {
                named = take_public(&mut rest)?.map(|key| key.id);
            }
            (packets::PUBLIC_SESSION_KEY, [RECIPIENT_VERSION, rest @ ..]) => {
                named = Some(rest.get(..ID_BYTES).ok_or_else(corrupt)?.to_vec());
            }
            (packets::PASSWORD_SESSION_KEY, _) => has_password = true,
            _ if is_remark(tag) => {}
            _ => return Err(corrupt()),
        }
        if named.and_then(|id| found.replace(id)).is_some() {
            return Err(several_keys());
        }
    }

    match found {
        Some(id) if id == ANY_ID => Ok("ANYKEY".to_owned()),
        Some(id) => Ok(hex::encode_upper(id)),
        None if has_password => Ok("SYMKEY".to_owned()),
        None => Err(no_key()),
    }
}
