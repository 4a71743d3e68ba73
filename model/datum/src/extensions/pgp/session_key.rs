//! The first packet of a message, which gives the key of the data (RFC 4880, sections 5.1 and 5.3).
//!
//! ```text
//! by a password    the version, a cipher, how the password becomes a key; perhaps, encrypted: another cipher and key
//! by a public key  the version, the key's id and algorithm; encrypted: a cipher, a key and its sum
//! ```

use super::cipher::{Cipher, KEY_BYTES_MAX, Key};
use super::keys::{self, PublicKey, SecretKey};
use super::numbers::{Scheme, wrong_key};
use super::options::Options;
use super::packets::{self, take_byte, take_bytes};
use super::password::{Recipe, SALT_BYTES, hashed_bytes};
use super::properties::{Properties, Property};
use super::{checksum, corrupt, failed, unknown_algorithm};
use crate::extensions::ciphers::Direction::{Decrypt, Encrypt};
use crate::functions::args::secure_bytes;
use crate::{DatumError, EvalContext};

const PASSWORD_VERSION: u8 = 4;
/// The least coded count that is chosen at random. It hashes 65,536 bytes.
const COUNT_MIN: u8 = 96;

fn random_key(ctx: &EvalContext, cipher: Cipher) -> Result<Key, DatumError> {
    Ok(Key { cipher, bytes: secure_bytes(ctx, cipher.key_bytes())? })
}

/// From the number of its cipher and its bytes. A wrong password gives any, so there is one error for all.
fn decrypted_key(number: u8, bytes: &[u8]) -> Result<Key, DatumError> {
    let cipher = Cipher::numbered(number).ok().filter(|cipher| cipher.key_bytes() == bytes.len());
    Ok(Key { cipher: cipher.ok_or_else(corrupt)?, bytes: bytes.to_vec() })
}

/// Appends the packet, and gives the key of the data.
pub fn put_by_password(
    out: &mut Vec<u8>,
    ctx: &EvalContext,
    options: &Options,
    password: &str,
) -> Result<Key, DatumError> {
    let count = options.count.unwrap_or(COUNT_MIN + secure_bytes(ctx, 1)?[0] % 32);
    let salt = secure_bytes(ctx, if options.mode == 0 { 0 } else { SALT_BYTES })?;
    let recipe = Recipe { digest: options.digest, salt, count: (options.mode == 3).then_some(count) };
    let cipher = options.password_cipher.filter(|_| options.has_session_key).unwrap_or(options.cipher);
    let mut key = recipe.key(ctx, cipher, password)?;

    let mut body = vec![PASSWORD_VERSION, cipher as u8];
    recipe.put(&mut body);
    if options.has_session_key {
        let separate = random_key(ctx, options.cipher)?;
        body.extend(key.apply(Encrypt, &[&[separate.cipher as u8][..], &separate.bytes[..]].concat())?);
        key = separate;
    }
    packets::put(out, packets::PASSWORD_SESSION_KEY, &body);
    Ok(key)
}

/// Reads the body of the packet.
pub fn take_by_password(
    ctx: &EvalContext,
    body: &[u8],
    password: &str,
    found: &mut Properties,
) -> Result<Key, DatumError> {
    let [PASSWORD_VERSION, cipher, rest @ ..] = body else { return Err(corrupt()) };
    let mut rest = rest;
    let recipe = Recipe::take(&mut rest)?;
    let key = recipe.key(ctx, Cipher::numbered(*cipher)?, password)?;

    found.insert(Property::Mode, recipe.mode().into());
    found.extend(recipe.count.map(|count| (Property::Count, hashed_bytes(count))));
    found.insert(Property::Digest, recipe.digest.into());
    found.insert(Property::SessionKey, usize::from(!rest.is_empty()));

    let separate = key.apply(Decrypt, rest)?;
    let Some((number, bytes)) = separate.split_first() else { return Ok(key) };
    found.insert(Property::PasswordCipher, usize::from(*cipher));
    decrypted_key(*number, bytes)
}

/// Appends the packet, and gives the key of the data.
pub fn put_by_key(
    out: &mut Vec<u8>,
    ctx: &EvalContext,
    options: &Options,
    recipient: &PublicKey,
) -> Result<Key, DatumError> {
    let key = random_key(ctx, options.cipher)?;
    let secret = [&[key.cipher as u8][..], &key.bytes[..], &checksum(&key.bytes)[..]].concat();

    let mut body = [&[keys::RECIPIENT_VERSION][..], &recipient.id[..], &[recipient.algorithm][..]].concat();
    body.extend(recipient.scheme.encrypt(ctx, &secret)?);
    packets::put(out, packets::PUBLIC_SESSION_KEY, &body);
    Ok(key)
}

/// Reads the body of the packet.
pub fn take_by_key(ctx: &EvalContext, mut body: &[u8], own: &SecretKey) -> Result<Key, DatumError> {
    if take_byte(&mut body)? != keys::RECIPIENT_VERSION {
        return Err(corrupt());
    }
    let id = take_bytes(&mut body, keys::ID_BYTES)?;
    if id != keys::ANY_ID && id != own.public.id {
        return Err(wrong_key());
    }
    match (take_byte(&mut body)?, &own.public.scheme) {
        (keys::RSA | keys::RSA_ENCRYPTING, Scheme::Rsa { .. }) | (keys::ELGAMAL, Scheme::Elgamal { .. }) => {}
        (keys::RSA | keys::RSA_ENCRYPTING | keys::ELGAMAL, _) => return Err(wrong_key()),
        _ => return Err(unknown_algorithm()),
    }

    let secret = own.public.scheme.decrypt(ctx, &own.exponent, &mut body)?;
    let [number, bytes @ .., high, low] = &secret[..] else { return Err(wrong_key()) };
    if checksum(bytes) != [*high, *low] {
        return Err(wrong_key());
    }
    if bytes.len() > KEY_BYTES_MAX {
        return Err(failed("Session key too big"));
    }
    if body.is_empty() { decrypted_key(*number, bytes) } else { Err(corrupt()) }
}
