//! A message: a packet that says how to get the key, and one with the encrypted data (RFC 4880, sections 5.7 and 5.13).
//!
//! ```text
//! encrypted   a random block, its last two bytes again, the content, and if it is protected, the SHA-1 of all that
//! ```
//!
//! The hash is checked before the content is looked at, so a changed message is never unpacked.

use super::cipher::Key;
use super::content::{self, Content};
use super::keys::{PublicKey, SecretKey};
use super::options::Options;
use super::properties::{self, Properties, Property};
use super::{corrupt, failed, numbers, packets, session_key};
use crate::extensions::ciphers::Direction::{Decrypt, Encrypt};
use crate::functions::args::{get, secure_bytes};
use crate::{Datum, DatumError, EvalContext};
use sha1::Sha1;
use sha2::Digest;

const PROTECTED_VERSION: u8 = 1;
/// The tag and length of the packet with the hash. They are hashed too.
const HASH_HEADER: [u8; 2] = [0xD3, 0x14];
const HASH_BYTES: usize = 20;

/// What opens a message.
enum Secret<'a> {
    Password(&'a str),
    Key(SecretKey),
}

fn options_at(args: &[Datum], at: usize) -> Result<Options, DatumError> {
    Options::parse(args.get(at).and_then(Datum::as_str).unwrap_or_default())
}

fn has_empty_password(args: &[Datum]) -> bool {
    args.get(1).and_then(Datum::as_str) == Some("")
}

fn empty_password() -> DatumError {
    failed("Illegal argument to function")
}

/// `(text or bytes, password or public key [, options])`
pub fn encrypt(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let options = options_at(args, 2)?;
    if has_empty_password(args) {
        return Err(empty_password());
    }

    let mut out = Vec::new();
    let key = match get::<&Datum>(args, 1)? {
        Datum::Bytea(key) => session_key::put_by_key(&mut out, ctx, &options, &PublicKey::read(key)?)?,
        _ => session_key::put_by_password(&mut out, ctx, &options, get(args, 1)?)?,
    };

    let size = key.cipher.block_bytes();
    let mut plain = secure_bytes(ctx, size)?;
    plain.extend_from_within(size - 2..);
    content::put(&mut plain, ctx, &options, get(args, 0)?)?;

    if options.is_protected {
        plain.extend(HASH_HEADER);
        let hash = Sha1::digest(&plain);
        plain.extend_from_slice(&hash);
        packets::put(
            &mut out,
            packets::PROTECTED,
            &[vec![PROTECTED_VERSION], key.apply(Encrypt, &plain)?].concat(),
        );
    } else {
        let head = key.apply(Encrypt, &plain[..size + 2])?;
        let tail = key.apply_after(Encrypt, &head[2..], &plain[size + 2..])?;
        packets::put(&mut out, packets::UNPROTECTED, &[head, tail].concat());
    }
    Ok(Datum::bytea(out))
}

/// The packets within one of encrypted data.
fn open(key: &Key, tag: u8, body: &[u8]) -> Result<Vec<u8>, DatumError> {
    let size = key.cipher.block_bytes();
    let plain = match (tag, body) {
        (packets::PROTECTED, [PROTECTED_VERSION, encrypted @ ..]) => {
            let mut plain = key.apply(Decrypt, encrypted)?;
            let hash = plain.split_off(plain.len().saturating_sub(HASH_BYTES));
            if Sha1::digest(&plain)[..] != hash[..] {
                return Err(corrupt());
            }
            plain.strip_suffix(&HASH_HEADER[..]).ok_or_else(corrupt)?.to_vec()
        }
        (packets::UNPROTECTED, _) => {
            let (head, tail) = body.split_at_checked(size + 2).ok_or_else(corrupt)?;
            [key.apply(Decrypt, head)?, key.apply_after(Decrypt, &head[2..], tail)?].concat()
        }
        _ => return Err(corrupt()),
    };
    let parts = plain.split_at_checked(size + 2).filter(|(head, _)| head[size - 2..size] == head[size..]);
    parts.map(|(_, inner)| inner.to_vec()).ok_or_else(corrupt)
}

/// As in pgcrypto, a message has one recipient. That also bounds the work of a call.
fn read(
    ctx: &EvalContext,
    mut message: &[u8],
    secret: &Secret<'_>,
    options: &Options,
) -> Result<Content, DatumError> {
    let (mut key, mut inner, mut found) = (None::<Key>, None::<Vec<u8>>, Properties::new());
    while !message.is_empty() {
        let (tag, body) = packets::take(&mut message)?;
        match (tag, secret, &key) {
            (packets::MARKER, ..) => {}
            (packets::PASSWORD_SESSION_KEY, Secret::Password(password), None) => {
                key = Some(session_key::take_by_password(ctx, &body, password, &mut found)?);
            }
            (packets::PUBLIC_SESSION_KEY, Secret::Key(own), None) => {
                key = Some(session_key::take_by_key(ctx, &body, own)?);
            }
            (packets::PUBLIC_SESSION_KEY, Secret::Key(_), Some(_)) => return Err(numbers::wrong_key()),
            (_, _, Some(key)) if inner.is_none() => {
                inner = Some(open(key, tag, &body)?);
                found.insert(Property::Cipher, key.cipher as usize);
                found.insert(Property::Unprotected, usize::from(tag == packets::UNPROTECTED));
            }
            _ => return Err(corrupt()),
        }
    }

    let content = content::take(ctx, &inner.ok_or_else(corrupt)?, &mut found)?;
    properties::compare(ctx, &options.expected, &found)?;
    Ok(content)
}

/// `(message, password [, options])` or `(message, secret key [, its password [, options]])`
fn decrypt(ctx: &EvalContext, args: &[Datum]) -> Result<(Content, Options), DatumError> {
    let (options, secret) = match get::<&Datum>(args, 1)? {
        Datum::Bytea(key) => (
            options_at(args, 3)?,
            Secret::Key(SecretKey::read(ctx, key, args.get(2).and_then(Datum::as_str))?),
        ),
        _ => (options_at(args, 2)?, Secret::Password(get(args, 1)?)),
    };
    match read(ctx, get(args, 0)?, &secret, &options) {
        // What release 0.8 has encrypted under the empty password still opens.
        Err(error) if has_empty_password(args) && !error.is_of_budget() => Err(empty_password()),
        content => Ok((content?, options)),
    }
}

pub fn decrypt_bytes(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    Ok(Datum::bytea(decrypt(ctx, args)?.0.bytes))
}

pub fn decrypt_text(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let (content, options) = decrypt(ctx, args)?;
    content.text(&options)
}
