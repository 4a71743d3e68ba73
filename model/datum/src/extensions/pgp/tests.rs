//! What `tests/sql/pgp.slt` cannot show: damaged input by the thousand, the bounds, and the ciphers that PostgreSQL has only with
//! OpenSSL's legacy provider. GnuPG 2.2 has made the keys.

use super::content::{self, UNPACKED_BYTES_MAX};
use super::options::Options;
use super::properties::Properties;
use super::{armor, corrupt, failed, keys, message, packets};
use crate::extensions::ciphers::{self, Direction};
use crate::{Datum, DatumError, EvalContext};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

const KEYS: [(&str, &str); 2] = [
    (include_str!("../../../tests/pgp/rsa-public.asc"), include_str!("../../../tests/pgp/rsa-secret.asc")),
    (
        include_str!("../../../tests/pgp/elgamal-public.asc"),
        include_str!("../../../tests/pgp/elgamal-secret.asc"),
    ),
];
const TEXT: &str = "a secret, a secret, a secret";

fn context() -> EvalContext {
    EvalContext { entropy: Some(|| 0x0123_4567_89AB_CDEF), ..EvalContext::default() }
}

fn encrypt(key: Datum, options: &str) -> Result<Vec<u8>, DatumError> {
    match message::encrypt(&context(), &[Datum::text(TEXT), key, Datum::text(options)])? {
        Datum::Bytea(bytes) => Ok(bytes.to_vec()),
        other => panic!("{other:?}"),
    }
}

fn decrypt(encrypted: &[u8], key: Datum) -> Result<String, DatumError> {
    let text = message::decrypt_text(&context(), &[Datum::bytea(encrypted), key])?;
    Ok(text.as_str().unwrap().to_owned())
}

/// A position, a byte, and whether that replaces another, is inserted, or the rest is cut off.
type Edit = (usize, u8, u8);

fn edits() -> impl Strategy<Value = Vec<Edit>> {
    vec((any::<usize>(), any::<u8>(), 0..8u8), 1..4)
}

fn damaged(bytes: &[u8], edits: &[Edit]) -> Vec<u8> {
    let mut bytes = bytes.to_vec();
    for &(at, byte, kind) in edits {
        let at = at % bytes.len();
        match kind {
            0 => bytes.truncate(at + 1),
            1 => bytes.insert(at, byte),
            _ => bytes[at] = byte,
        }
    }
    bytes
}

fn is_text_or_refusal(outcome: &Result<String, DatumError>) -> bool {
    match outcome {
        Ok(text) => text == TEXT,
        Err(error) => matches!(error, DatumError::ExternalRoutineInvocation(_)),
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 1_000, rng_seed: RngSeed::Fixed(4_880), ..ProptestConfig::default() })]

    #[test]
    fn a_packet_has_no_more_bytes_than_its_input(bytes in vec(any::<u8>(), 0..400)) {
        let mut input = &bytes[..];
        let mut before = input.len();
        while let Ok((_, body)) = packets::take(&mut input) {
            prop_assert!(body.len() < before - input.len());
            before = input.len();
        }
    }

    #[test]
    fn a_damaged_message_under_a_password_gives_no_other_text(session_key in 0..2u8, edits in edits()) {
        let options = format!("s2k-mode=1, compress-algo=1, sess-key={session_key}");
        let whole = encrypt(Datum::text("pw"), &options).unwrap();
        let outcome = decrypt(&damaged(&whole, &edits), Datum::text("pw"));
        prop_assert!(is_text_or_refusal(&outcome), "{:?}", outcome);
    }

    #[test]
    fn a_damaged_key_or_message_gives_no_other_text(pair in 0..2usize, part in 0..3usize, edits in edits()) {
        let (public, secret) = (armor::open(KEYS[pair].0).unwrap(), armor::open(KEYS[pair].1).unwrap());
        let touch = |at: usize, bytes: Vec<u8>| {
            let bytes = if at == part { damaged(&bytes, &edits) } else { bytes };
            assert!(is_text_or_refusal(&keys::id(&bytes).map(|_| TEXT.to_owned())));
            bytes
        };

        let outcome = encrypt(Datum::bytea(touch(0, public)), "")
            .and_then(|encrypted| decrypt(&touch(1, encrypted), Datum::bytea(touch(2, secret))));
        prop_assert!(is_text_or_refusal(&outcome), "{:?}", outcome);
    }

    /// Whoever knows the key can put anything behind a right hash.
    #[test]
    fn damaged_content_is_read_or_refused(algorithm in 0..3u8, edits in edits()) {
        let mut inner = Vec::new();
        let options = Options::parse(&format!("compress-algo={algorithm}")).unwrap();
        content::put(&mut inner, &context(), &options, &Datum::text(TEXT)).unwrap();

        let outcome = content::take(&context(), &damaged(&inner, &edits), &mut Properties::new());
        prop_assert!(is_text_or_refusal(&outcome.map(|_| TEXT.to_owned())));
    }
}

#[test]
fn a_long_packet_is_written_in_parts() {
    for length in [packets::PART_BYTES - 1, packets::PART_BYTES, 2 * packets::PART_BYTES + 200] {
        let body: Vec<u8> = (0..length).map(|at| (at % 251) as u8).collect();
        let mut out = Vec::new();
        packets::put(&mut out, packets::LITERAL, &body);

        assert_eq!(out[1], if length < packets::PART_BYTES { 0xFF } else { 0xF0 });
        assert!(packets::take(&mut &out[..]).unwrap().1[..] == body[..]);
    }
}

#[test]
fn compression_is_bounded_and_does_not_nest() {
    let compressed = |inner: &[u8]| {
        let mut out = Vec::new();
        let body = [vec![content::ZIP], miniz_oxide::deflate::compress_to_vec(inner, 1)].concat();
        packets::put(&mut out, packets::COMPRESSED, &body);
        out
    };
    let error = |inner: &[u8]| content::take(&context(), inner, &mut Properties::new()).err();

    let bomb = compressed(&vec![0; UNPACKED_BYTES_MAX + 1]);
    assert!(matches!(error(&bomb), Some(DatumError::ProgramLimitExceeded(_))));
    assert_eq!(error(&compressed(&bomb)), Some(corrupt()));
}

#[test]
fn a_modulus_that_is_huge_tiny_or_even_is_refused() {
    let error = |bytes: usize, digit: u8| {
        let mut body = vec![4, 0, 0, 0, 0, keys::RSA];
        body.extend((bytes as u16 * 8).to_be_bytes());
        body.extend(std::iter::repeat_n(digit, bytes).chain([0, 2, 3]));
        let mut key = Vec::new();
        packets::put(&mut key, packets::PUBLIC_SUBKEY, &body);
        encrypt(Datum::bytea(key), "cipher-algo=aes256").err()
    };

    assert_eq!((error(46, 0xFF), error(1_024, 0xFF)), (None, None));
    assert!(matches!(error(1_025, 0xFF), Some(DatumError::ProgramLimitExceeded(_))));
    for (bytes, digit) in [(0, 0xFF), (45, 0xFF), (128, 0xFE), (128, 0)] {
        assert_eq!(error(bytes, digit), Some(failed("Math operation failed")));
    }
}

#[test]
fn cast5_reads_a_message_of_gnupg_and_its_own() {
    let of_gnupg = hex::decode(
        [
            "8c0d0403030336f3bd6dc4ab68fa60d237018071d17897ca2c4c6a20dd877f5c7b4531a7",
            "36c07391fb6c82bf8f4a2088a91f134006258261e74eadb0eceadcea170232b89757d8d4",
        ]
        .concat(),
    )
    .unwrap();
    assert_eq!(decrypt(&of_gnupg, Datum::text("pw")).unwrap(), "from GnuPG");

    let own = encrypt(Datum::text("pw"), "cipher-algo=cast5").unwrap();
    assert_eq!(decrypt(&own, Datum::text("pw")).unwrap(), TEXT);
}

#[test]
fn the_legacy_ciphers_give_the_bytes_of_postgresql() {
    for (name, key, expected) in [
        ("bf-cfb", "a key", "d1ab21aef839020228ba7eea416ad00f46dd25"),
        ("cast5", "key", "ed81d462f2bcdfe0cfab8312a5d2265c0a0220bd7aa6c3b4"),
        ("cast5-ecb", "eleven byte", "2498eb96f2865649fe86f55d1e51e1d84e8c6274c6d50de9"),
        ("cast5", "a key of more than sixteen bytes", "308887c57e3d1f262162d48345d3f943922d3f868fd772b2"),
        ("des", "a key", "fe4cd2f0c192562f62abcab8ee6aece67765bfb97ab958a0"),
        ("des-ecb", "a longer key", "b3368ff21413ba356180e1e434da0c0f4f2372b54f600a0b"),
    ] {
        let apply = |direction, data: &[u8]| {
            ciphers::apply(direction, name, data, key.as_bytes(), Some(&b"iv"[..])).unwrap()
        };
        let encrypted = apply(Direction::Encrypt, b"more than one block");
        assert_eq!(hex::encode(&encrypted), expected, "{name}");
        assert_eq!(apply(Direction::Decrypt, &encrypted), b"more than one block");
    }
}
