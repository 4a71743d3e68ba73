//! The extension pgcrypto: its table of functions, hashes and random bytes.

use super::ciphers::{self, Direction};
use super::passwords;
use super::pgp::{armor, keys, message};
use crate::function::{Function, Volatility};
use crate::functions::args::{eval, get, secure_bytes};
use crate::functions::{f, fv, optional};
use crate::table_functions::TableFunction;
use crate::{Array, DatumError, EvalContext, TypeId as T};
use hmac::digest::Digest;
use hmac::digest::common::BlockSizeUser;
use hmac::{KeyInit, Mac, SimpleHmac};

/// Of one call of `gen_random_bytes`, as in PostgreSQL.
const RANDOM_BYTES_MAX: usize = 1_024;

/// The hash of `data`, or with a key its HMAC.
fn hash(algorithm: &str, data: &[u8], key: Option<&[u8]>) -> Result<Vec<u8>, DatumError> {
    fn by<D: Digest + BlockSizeUser>(data: &[u8], key: Option<&[u8]>) -> Vec<u8> {
        let Some(key) = key else { return D::digest(data).to_vec() };
        let mac = SimpleHmac::<D>::new_from_slice(key).expect("HMAC takes keys of any length");
        mac.chain_update(data).finalize().into_bytes().to_vec()
    }

    Ok(match algorithm.to_ascii_lowercase().as_str() {
        "md5" => by::<md5::Md5>(data, key),
        "sha1" | "sha-1" => by::<sha1::Sha1>(data, key),
        "sha224" | "sha-224" => by::<sha2::Sha224>(data, key),
        "sha256" | "sha-256" => by::<sha2::Sha256>(data, key),
        "sha384" | "sha-384" => by::<sha2::Sha384>(data, key),
        "sha512" | "sha-512" => by::<sha2::Sha512>(data, key),
        "sha512-224" => by::<sha2::Sha512_224>(data, key),
        "sha512-256" => by::<sha2::Sha512_256>(data, key),
        "sha3-224" => by::<sha3::Sha3_224>(data, key),
        "sha3-256" => by::<sha3::Sha3_256>(data, key),
        "sha3-384" => by::<sha3::Sha3_384>(data, key),
        "sha3-512" => by::<sha3::Sha3_512>(data, key),
        "ripemd160" | "rmd160" => by::<ripemd::Ripemd160>(data, key),
        _ => {
            let text = format!("Cannot use \"{algorithm}\": No such hash algorithm");
            return Err(DatumError::InvalidParameterValue(text));
        }
    })
}

fn random_bytes(ctx: &EvalContext, count: i32) -> Result<Vec<u8>, DatumError> {
    match usize::try_from(count) {
        Ok(count @ 1..=RANDOM_BYTES_MAX) => secure_bytes(ctx, count),
        _ => Err(DatumError::ExternalRoutineInvocation(format!(
            "Length not in range: {count} is not between 1 and {RANDOM_BYTES_MAX}"
        ))),
    }
}

/// Their OIDs are of those that PostgreSQL keeps free for work in progress.
pub const FUNCTIONS: &[Function] = &[
    f(
        9370,
        "digest",
        &[T::TEXT, T::TEXT],
        T::BYTEA,
        eval!(|data: &str, by: &str| hash(by, data.as_bytes(), None)),
    ),
    f(9371, "digest", &[T::BYTEA, T::TEXT], T::BYTEA, eval!(|data: &[u8], by: &str| hash(by, data, None))),
    f(
        9372,
        "hmac",
        &[T::TEXT, T::TEXT, T::TEXT],
        T::BYTEA,
        eval!(|data: &str, key: &str, by: &str| hash(by, data.as_bytes(), Some(key.as_bytes()))),
    ),
    f(
        9373,
        "hmac",
        &[T::BYTEA, T::BYTEA, T::TEXT],
        T::BYTEA,
        eval!(|data: &[u8], key: &[u8], by: &str| hash(by, data, Some(key))),
    ),
    f(
        9374,
        "crypt",
        &[T::TEXT, T::TEXT],
        T::TEXT,
        eval!(ctx, |password: &str, salt: &str| passwords::crypt(ctx, password, salt)),
    ),
    fv(9375, "gen_salt", &[T::TEXT], T::TEXT, eval!(ctx, |kind: &str| passwords::new_salt(ctx, kind, 0))),
    fv(
        9376,
        "gen_salt",
        &[T::TEXT, T::INT4],
        T::TEXT,
        eval!(ctx, |kind: &str, rounds: i32| passwords::new_salt(ctx, kind, rounds)),
    ),
    f(
        9377,
        "encrypt",
        &[T::BYTEA, T::BYTEA, T::TEXT],
        T::BYTEA,
        eval!(|data: &[u8], key: &[u8], by: &str| ciphers::apply(Direction::Encrypt, by, data, key, None)),
    ),
    f(
        9378,
        "decrypt",
        &[T::BYTEA, T::BYTEA, T::TEXT],
        T::BYTEA,
        eval!(|data: &[u8], key: &[u8], by: &str| ciphers::apply(Direction::Decrypt, by, data, key, None)),
    ),
    f(
        9379,
        "encrypt_iv",
        &[T::BYTEA, T::BYTEA, T::BYTEA, T::TEXT],
        T::BYTEA,
        eval!(|data: &[u8], key: &[u8], iv: &[u8], by: &str| ciphers::apply(
            Direction::Encrypt,
            by,
            data,
            key,
            Some(iv)
        )),
    ),
    f(
        9380,
        "decrypt_iv",
        &[T::BYTEA, T::BYTEA, T::BYTEA, T::TEXT],
        T::BYTEA,
        eval!(|data: &[u8], key: &[u8], iv: &[u8], by: &str| ciphers::apply(
            Direction::Decrypt,
            by,
            data,
            key,
            Some(iv)
        )),
    ),
    fv(9381, "gen_random_bytes", &[T::INT4], T::BYTEA, eval!(ctx, |count: i32| random_bytes(ctx, count))),
    optional(1, fv(9382, "pgp_sym_encrypt", &[T::TEXT, T::TEXT, T::TEXT], T::BYTEA, message::encrypt)),
    optional(1, fv(9383, "pgp_sym_encrypt_bytea", &[T::BYTEA, T::TEXT, T::TEXT], T::BYTEA, message::encrypt)),
    optional(1, f(9384, "pgp_sym_decrypt", &[T::BYTEA, T::TEXT, T::TEXT], T::TEXT, message::decrypt_text)),
    optional(
        1,
        f(9385, "pgp_sym_decrypt_bytea", &[T::BYTEA, T::TEXT, T::TEXT], T::BYTEA, message::decrypt_bytes),
    ),
    optional(1, fv(9386, "pgp_pub_encrypt", &[T::TEXT, T::BYTEA, T::TEXT], T::BYTEA, message::encrypt)),
    optional(
        1,
        fv(9387, "pgp_pub_encrypt_bytea", &[T::BYTEA, T::BYTEA, T::TEXT], T::BYTEA, message::encrypt),
    ),
    optional(
        2,
        f(9388, "pgp_pub_decrypt", &[T::BYTEA, T::BYTEA, T::TEXT, T::TEXT], T::TEXT, message::decrypt_text),
    ),
    optional(
        2,
        f(
            9389,
            "pgp_pub_decrypt_bytea",
            &[T::BYTEA, T::BYTEA, T::TEXT, T::TEXT],
            T::BYTEA,
            message::decrypt_bytes,
        ),
    ),
    f(9390, "pgp_key_id", &[T::BYTEA], T::TEXT, eval!(|data: &[u8]| keys::id(data))),
    f(9391, "armor", &[T::BYTEA], T::TEXT, eval!(|data: &[u8]| armor::wrap(data, None))),
    f(
        9536,
        "armor",
        &[T::BYTEA, T::TEXT_ARRAY, T::TEXT_ARRAY],
        T::TEXT,
        eval!(|data: &[u8], keys: &Array, values: &Array| armor::wrap(data, Some((keys, values)))),
    ),
    f(9392, "dearmor", &[T::TEXT], T::BYTEA, eval!(|text: &str| armor::open(text))),
];

pub const TABLE_FUNCTIONS: &[TableFunction] = &[TableFunction {
    oid: 9393,
    name: "pgp_armor_headers",
    args: &[T::TEXT],
    optional: 0,
    result: T::RECORD,
    columns: &[("key", T::TEXT), ("value", T::TEXT)],
    strict: true,
    volatility: Volatility::Immutable,
    open: |_, args| Ok(Box::new(armor::headers(get(args, 0)?)?.into_iter())),
    since: crate::Release::Earlier,
}];
