//! A message under a password: a packet that says how to get the key, and one with the encrypted data.
//!
//! ```text
//! encrypted   a random block, its last two bytes again, a literal packet, and if it is protected, the SHA-1 of all that
//! literal     the kind of content, a file name with its length, a time, the content
//! ```

use super::cipher::{Cipher, Key};
use super::options::Options;
use super::password::{Recipe, SALT_BYTES};
use super::{corrupt, failed, packets, unsupported};
use crate::datetime::SECOND_MICROS;
use crate::datetime::civil::UNIX_EPOCH_MICROS;
use crate::extensions::ciphers::Direction::{Decrypt, Encrypt};
use crate::functions::args::{get, secure_bytes};
use crate::{Datum, DatumError, EvalContext, binary_format};
use sha1::Sha1;
use sha2::Digest;

const SESSION_KEY_VERSION: u8 = 4;
const PROTECTED_VERSION: u8 = 1;
/// The tag and length of the packet with the hash. They are hashed too.
const HASH_HEADER: [u8; 2] = [0xD3, 0x14];
const HASH_BYTES: usize = 20;
/// The least coded count that is chosen at random. It hashes 65,536 bytes.
const COUNT_MIN: u8 = 96;

fn options(args: &[Datum]) -> Result<Options, DatumError> {
    Options::parse(args.get(2).and_then(Datum::as_str).unwrap_or_default())
}

/// `(text or bytes, password [, options])`
pub fn encrypt(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let options = options(args)?;
    let (kind, content) = match get::<&Datum>(args, 0)?.as_str() {
        Some(text) => {
            let text = if options.converts_line_ends { text.replace('\n', "\r\n") } else { text.to_owned() };
            (if options.is_unicode { b'u' } else { b't' }, text.into_bytes())
        }
        None => (b'b', get::<&[u8]>(args, 0)?.to_vec()),
    };
    let seconds = ((ctx.statement_micros - UNIX_EPOCH_MICROS) / SECOND_MICROS) as u32;
    let literal = [&[kind, 0][..], &seconds.to_be_bytes()[..], &content[..]].concat();

    let mut out = Vec::new();
    let key = put_key(&mut out, ctx, &options, get(args, 1)?)?;
    let size = key.cipher.block_bytes();
    let mut plain = secure_bytes(ctx, size)?;
    plain.extend_from_within(size - 2..);
    packets::put(&mut plain, packets::LITERAL, &literal);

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

/// Appends the first packet, and gives the key of the data.
fn put_key(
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

    let mut body = vec![SESSION_KEY_VERSION, cipher as u8];
    recipe.put(&mut body);
    if options.has_session_key {
        let bytes = secure_bytes(ctx, options.cipher.key_bytes())?;
        body.extend(key.apply(Encrypt, &[&[options.cipher as u8][..], &bytes[..]].concat())?);
        key = Key { cipher: options.cipher, bytes };
    }
    packets::put(out, packets::SESSION_KEY, &body);
    Ok(key)
}

/// Reads the body of the first packet.
fn take_key(ctx: &EvalContext, body: &[u8], password: &str) -> Result<Key, DatumError> {
    let [SESSION_KEY_VERSION, cipher, rest @ ..] = body else { return Err(corrupt()) };
    let mut rest = rest;
    let key = Recipe::take(&mut rest).ok_or_else(corrupt)?.key(ctx, Cipher::numbered(*cipher)?, password)?;

    let separate = key.apply(Decrypt, rest)?;
    let Some((cipher, bytes)) = separate.split_first() else { return Ok(key) };
    let cipher = Cipher::numbered(*cipher).ok().filter(|cipher| cipher.key_bytes() == bytes.len());
    Ok(Key { cipher: cipher.ok_or_else(corrupt)?, bytes: bytes.to_vec() })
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

/// The kind of content of a message, and the content.
fn decrypt(ctx: &EvalContext, mut message: &[u8], password: &str) -> Result<(u8, Vec<u8>), DatumError> {
    let mut all =
        std::iter::from_fn(|| packets::take(&mut message)).filter(|(tag, _)| *tag != packets::MARKER);
    let (Some((packets::SESSION_KEY, first)), Some((tag, body))) = (all.next(), all.next()) else {
        return Err(corrupt());
    };
    if !message.is_empty() {
        return Err(corrupt());
    }

    let inner = open(&take_key(ctx, &first, password)?, tag, &body)?;
    let literal = match packets::take(&mut &inner[..]) {
        Some((packets::LITERAL, literal)) => literal,
        Some((packets::COMPRESSED, _)) => return Err(unsupported("compression")),
        _ => return Err(corrupt()),
    };
    let [kind, name_bytes, rest @ ..] = &literal[..] else { return Err(corrupt()) };
    let content = rest.get(usize::from(*name_bytes) + size_of::<u32>()..).ok_or_else(corrupt)?;
    Ok((*kind, content.to_vec()))
}

/// `(message, password [, options])`
pub fn decrypt_bytes(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    options(args)?;
    Ok(Datum::bytea(decrypt(ctx, get(args, 0)?, get(args, 1)?)?.1))
}

/// `(message, password [, options])`
pub fn decrypt_text(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let options = options(args)?;
    let (kind, content) = decrypt(ctx, get(args, 0)?, get(args, 1)?)?;
    if !matches!(kind, b't' | b'u') {
        return Err(failed("Not text data"));
    }
    let text = binary_format::utf8(&content)?;
    Ok(if options.converts_line_ends { Datum::text(text.replace("\r\n", "\n")) } else { Datum::text(text) })
}
