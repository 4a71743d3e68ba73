//! pgcrypto's `crypt` and `gen_salt`: bcrypt, MD5-crypt, and the choice of a kind by its salt.
//!
//! Source: Provos and Mazières, A Future-Adaptable Password Scheme (USENIX 1999); FreeBSD's crypt(3) for `$1$`.

use super::des_passwords::{self, DES_ROUNDS, XDES_ROUNDS_DEFAULT, XDES_ROUNDS_MAX};
use crate::functions::args::{compute, secure_bytes};
use crate::{DatumError, EvalContext};
use base64::Engine;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use blowfish::Blowfish;
use md5::{Digest, Md5};

const COST_MIN: i32 = 4;
const COST_DEFAULT: i32 = 6;
/// Each step doubles the time of a hash. This one takes about two seconds.
const COST_MAX: i32 = 15;
/// The greatest that the format allows.
const COST_OF_FORMAT_MAX: i32 = 31;
const BCRYPT_KEY_BYTES_MAX: usize = 72;
const MD5_ROUNDS: i32 = 1_000;
/// MD5-crypt reads the password a few thousand times.
const MD5_PASSWORD_BYTES_MAX: usize = 1 << 16;

const BCRYPT_BASE64: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::BCRYPT,
    GeneralPurposeConfig::new()
        .with_encode_padding(false)
        .with_decode_allow_trailing_bits(true)
        .with_decode_padding_mode(DecodePaddingMode::RequireNone),
);

/// The digits of crypt(3) for the low bits of `bits`, the least significant first.
fn digits(bits: u32, count: u32) -> impl Iterator<Item = char> {
    let alphabet = base64::alphabet::CRYPT;
    (0..count).map(move |at| char::from(alphabet.as_str().as_bytes()[(bits >> (6 * at)) as usize % 64]))
}

fn random_digits(ctx: &EvalContext, count: usize) -> Result<String, DatumError> {
    Ok(secure_bytes(ctx, count)?.into_iter().flat_map(|byte| digits(byte.into(), 1)).collect())
}

fn invalid_salt() -> DatumError {
    DatumError::InvalidParameterValue("invalid salt".to_owned())
}

fn check_cost(cost: i32) -> Result<(), DatumError> {
    if cost <= COST_MAX {
        return Ok(());
    }
    Err(DatumError::ProgramLimitExceeded(format!(
        "bcrypt cost {cost} exceeds {COST_MAX}: hash in the application"
    )))
}

/// `rounds`: 0 for the default.
pub(super) fn new_salt(ctx: &EvalContext, kind: &str, rounds: i32) -> Result<String, DatumError> {
    let invalid = |what: &str| DatumError::InvalidParameterValue(format!("gen_salt: {what}"));
    match (kind.to_ascii_lowercase().as_str(), rounds) {
        ("bf", 0 | COST_MIN..=COST_OF_FORMAT_MAX) => {
            let cost = if rounds == 0 { COST_DEFAULT } else { rounds };
            check_cost(cost)?;
            Ok(format!("$2a${cost:02}${}", BCRYPT_BASE64.encode(secure_bytes(ctx, 16)?)))
        }
        ("md5", _) => Ok(format!("$1${}", random_digits(ctx, 8)?)),
        ("des", 0 | DES_ROUNDS) => random_digits(ctx, 2),
        // An even count would show in the hash that a key is weak.
        ("xdes", 0..=XDES_ROUNDS_MAX) if rounds == 0 || rounds % 2 == 1 => {
            let count = if rounds == 0 { XDES_ROUNDS_DEFAULT } else { rounds };
            let count: String = digits(count.unsigned_abs(), 4).collect();
            Ok(format!("_{count}{}", random_digits(ctx, 4)?))
        }
        ("bf" | "des" | "xdes", _) => Err(invalid("Incorrect number of rounds")),
        _ => Err(invalid("Unknown salt algorithm")),
    }
}

/// `salt`: from `new_salt`, or an earlier hash.
pub(super) fn crypt(ctx: &EvalContext, password: &str, salt: &str) -> Result<String, DatumError> {
    compute(ctx, || hash(password, salt))
}

fn hash(password: &str, salt: &str) -> Result<String, DatumError> {
    let key = || password.bytes().chain([0]).cycle().take(BCRYPT_KEY_BYTES_MAX).collect::<Vec<u8>>();
    match salt.as_bytes() {
        [b'$', b'2', b'a', b'$', ..] => Ok(format!("$2a${}", bcrypt(&key(), &salt[4..])?)),
        [b'$', b'2', b'x', b'$', ..] => Ok(format!("$2x${}", bcrypt(&sign_extended(&key()), &salt[4..])?)),
        [b'$', b'2', b'$', ..] => Err(des_passwords::no_hash()),
        [b'$', b'1', b'$', ..] => md5_crypt(password.as_bytes(), &salt[3..]),
        // PostgreSQL takes these, such as `$2b$`, for salts of DES, and so gives a weak hash where a strong one was meant.
        [b'$', _, ..] => Err(DatumError::FeatureNotSupported(
            "crypt with this kind of salt is not supported: use \"bf\" ($2a$) or \"md5\" ($1$)".to_owned(),
        )),
        _ => des_passwords::hash(password.as_bytes(), des_passwords::setting(salt).ok_or_else(invalid_salt)?),
    }
}

/// `$2x$` marks the hashes of a bcrypt that read bytes as signed when it joined them to words (CVE-2011-2483).
fn sign_extended(key: &[u8]) -> Vec<u8> {
    let word =
        |bytes: &[u8]| bytes.iter().fold(0i32, |word, byte| (word << 8) | i32::from(byte.cast_signed()));
    key.chunks(4).flat_map(|bytes| word(bytes).to_be_bytes()).collect()
}

/// Setting and hash have no prefix.
fn bcrypt(key: &[u8], setting: &str) -> Result<String, DatumError> {
    let (cost, rest) = setting.split_once('$').ok_or_else(invalid_salt)?;
    let cost = Some(cost)
        .filter(|cost| cost.len() == 2 && !cost.starts_with('+'))
        .and_then(|cost| cost.parse::<i32>().ok());
    let cost = cost.filter(|cost| (COST_MIN..=COST_OF_FORMAT_MAX).contains(cost)).ok_or_else(invalid_salt)?;
    let salt = rest.get(..22).and_then(|text| BCRYPT_BASE64.decode(text).ok()).ok_or_else(invalid_salt)?;
    check_cost(cost)?;

    let mut state = Blowfish::bc_init_state();
    state.salted_expand_key(&salt, key);
    for _ in 0..1u32 << cost {
        crate::budget::check(0)?;
        state.bc_expand_key(key);
        state.bc_expand_key(&salt);
    }

    // "OrpheanBeholderScryDoubt"
    let text = [[0x4f72_7068, 0x6561_6e42], [0x6568_6f6c, 0x6465_7253], [0x6372_7944, 0x6f75_6274]];
    let words = text.into_iter().flat_map(|block| (0..64).fold(block, |block, _| state.bc_encrypt(block)));
    let hash: Vec<u8> = words.flat_map(u32::to_be_bytes).take(23).collect();
    Ok(format!("{cost:02}${}{}", BCRYPT_BASE64.encode(salt), BCRYPT_BASE64.encode(hash)))
}

fn md5_crypt(password: &[u8], setting: &str) -> Result<String, DatumError> {
    if password.len() > MD5_PASSWORD_BYTES_MAX {
        let text = format!("password of {} bytes exceeds {MD5_PASSWORD_BYTES_MAX}", password.len());
        return Err(DatumError::ProgramLimitExceeded(text));
    }
    let salt = setting.split('$').next().unwrap_or_default();
    let salt = salt.get(..salt.len().min(8)).ok_or_else(invalid_salt)?;

    let other = Md5::digest([password, salt.as_bytes(), password].concat());
    let mut first = [password, b"$1$", salt.as_bytes()].concat();
    first.extend(other.iter().cycle().take(password.len()));
    let lengths = std::iter::successors(Some(password.len()), |length| Some(length >> 1));
    first.extend(
        lengths.take_while(|length| *length != 0).map(|length| if length % 2 == 1 { 0 } else { password[0] }),
    );

    let mut hash = Md5::digest(first);
    for round in 0..MD5_ROUNDS {
        crate::budget::spend(password.len())?;
        let (head, tail) = if round % 2 == 1 { (password, &hash[..]) } else { (&hash[..], password) };
        let salted = if round % 3 == 0 { &[] } else { salt.as_bytes() };
        let repeated = if round % 7 == 0 { &[] } else { password };
        hash = Md5::digest([head, salted, repeated, tail].concat());
    }

    let mut out = format!("$1${salt}$");
    for [a, b, c] in [[0, 6, 12], [1, 7, 13], [2, 8, 14], [3, 9, 15], [4, 10, 5usize]] {
        out.extend(digits(u32::from_be_bytes([0, hash[a], hash[b], hash[c]]), 4));
    }
    out.extend(digits(hash[11].into(), 2));
    Ok(out)
}
