//! RSA and Elgamal over the long numbers of packets (RFC 4880, sections 3.2 and 13.1).
//!
//! The time of an exponentiation depends on the lengths of its numbers, and not on their digits. Both schemes pad as PKCS #1 v1.5 does:
//!
//! ```text
//! 0  2  eight or more random bytes, none of them 0  0  the secret
//! ```

use super::failed;
use super::packets::{take_bytes, take_length};
use crate::functions::args::{compute, secure_bytes};
use crate::{DatumError, EvalContext};
use crypto_bigint::BoxedUint;
use crypto_bigint::modular::{BoxedMontyForm, BoxedMontyParams};

/// A shorter one has no room for the longest session key with its padding.
const MODULUS_BYTES_MIN: usize = 46;
/// The time grows with the cube of the length, and an exponentiation cannot be cancelled. GnuPG makes no longer keys.
const MODULUS_BITS_MAX: usize = 8_192;
const PADDING_KIND: u8 = 2;
const PADDING_BYTES_MIN: usize = 8;

/// The public numbers of a key, each with its most significant byte first.
pub enum Scheme {
    Rsa { modulus: Vec<u8>, exponent: Vec<u8> },
    Elgamal { prime: Vec<u8>, generator: Vec<u8>, power: Vec<u8> },
}

pub fn wrong_key() -> DatumError {
    failed("Wrong key")
}

fn math_failed() -> DatumError {
    failed("Math operation failed")
}

/// Reads a count of bits, and the bytes that hold them.
pub fn take<'i>(input: &mut &'i [u8]) -> Result<&'i [u8], DatumError> {
    let bits = take_length(input, 2)?;
    take_bytes(input, bits.div_ceil(8))
}

fn put(out: &mut Vec<u8>, number: &BoxedMontyForm) {
    let number = number.retrieve();
    out.extend((number.bit_width() as u16).to_be_bytes());
    out.extend_from_slice(&number.to_be_bytes_trimmed_vartime());
}

struct Modulus {
    params: BoxedMontyParams,
    bytes: usize,
}

impl Modulus {
    fn new(digits: &[u8]) -> Result<Modulus, DatumError> {
        let digits = &digits[digits.iter().take_while(|digit| **digit == 0).count()..];
        if digits.len() * 8 > MODULUS_BITS_MAX {
            let text = format!("PGP key of {} bits exceeds {MODULUS_BITS_MAX}", digits.len() * 8);
            return Err(DatumError::ProgramLimitExceeded(text));
        }
        if digits.len() < MODULUS_BYTES_MIN {
            return Err(math_failed());
        }

        let odd = BoxedUint::from_be_slice_vartime(digits).to_odd().into_option().ok_or_else(math_failed)?;
        Ok(Modulus { params: BoxedMontyParams::new_vartime(odd), bytes: digits.len() })
    }

    fn number(&self, digits: &[u8]) -> Result<BoxedMontyForm, DatumError> {
        let number = BoxedUint::from_be_slice(digits, self.params.bits_precision());
        Ok(BoxedMontyForm::new(number.map_err(|_| math_failed())?, &self.params))
    }

    fn power(&self, base: &[u8], exponent: &[u8]) -> Result<BoxedMontyForm, DatumError> {
        if !(1..=self.bytes).contains(&exponent.len()) {
            return Err(math_failed());
        }
        Ok(self.number(base)?.pow(&BoxedUint::from_be_slice_vartime(exponent)))
    }

    /// Without the leading 0.
    fn pad(&self, ctx: &EvalContext, secret: &[u8]) -> Result<Vec<u8>, DatumError> {
        let random = secure_bytes(ctx, 2 * (self.bytes - 3 - secret.len()))?;
        let padding = random.chunks(2).map(|pair| (u16::from_be_bytes([pair[0], pair[1]]) % 255 + 1) as u8);
        Ok([PADDING_KIND].into_iter().chain(padding).chain([0]).chain(secret.iter().copied()).collect())
    }
}

fn unpad(padded: &[u8]) -> Option<&[u8]> {
    let rest = padded.strip_prefix(&[PADDING_KIND])?;
    let end = rest.iter().position(|byte| *byte == 0).filter(|end| *end >= PADDING_BYTES_MIN)?;
    Some(&rest[end + 1..])
}

impl Scheme {
    fn modulus(&self) -> Result<Modulus, DatumError> {
        let (Scheme::Rsa { modulus, .. } | Scheme::Elgamal { prime: modulus, .. }) = self;
        Modulus::new(modulus)
    }

    /// The numbers that hide a secret of up to 35 bytes, as a packet holds them.
    pub fn encrypt(&self, ctx: &EvalContext, secret: &[u8]) -> Result<Vec<u8>, DatumError> {
        let modulus = self.modulus()?;
        let padded = modulus.pad(ctx, secret)?;

        let mut out = Vec::new();
        match self {
            Scheme::Rsa { exponent, .. } => {
                put(&mut out, &compute(ctx, || modulus.power(&padded, exponent))?)
            }
            Scheme::Elgamal { generator, power, .. } => {
                // A short exponent would be faster, but is unsafe with the primes of some programs (CVE-2021-40528).
                let exponent = secure_bytes(ctx, modulus.bytes - 1)?;
                let raise = |base: &[u8]| compute(ctx, || modulus.power(base, &exponent));
                put(&mut out, &raise(generator)?);
                put(&mut out, &(raise(power)? * modulus.number(&padded)?));
            }
        }
        Ok(out)
    }

    /// Reads what `encrypt` has written. `exponent` is that of the secret key.
    pub fn decrypt(
        &self,
        ctx: &EvalContext,
        exponent: &[u8],
        input: &mut &[u8],
    ) -> Result<Vec<u8>, DatumError> {
        let modulus = self.modulus()?;
        let first = take(input)?;
        let second = matches!(self, Scheme::Elgamal { .. }).then(|| take(input)).transpose()?;
        if second.iter().chain([&first]).any(|number| number.len() > modulus.bytes) {
            return Err(wrong_key());
        }

        let padded = compute(ctx, || {
            let raised = modulus.power(first, exponent)?;
            let Some(second) = second else { return Ok(raised) };
            Ok(raised.invert().into_option().ok_or_else(math_failed)? * modulus.number(second)?)
        })?;
        unpad(&padded.retrieve().to_be_bytes_trimmed_vartime()).map(<[u8]>::to_vec).ok_or_else(wrong_key)
    }
}
