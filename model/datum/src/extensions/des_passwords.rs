//! The two kinds of `crypt` that build on DES. They are weak, and serve hashes that exist already.
//!
//! ```text
//! des   two digits of salt, eleven of hash
//! xdes  `_`, four digits of count, four of salt, eleven of hash
//! ```
//!
//! The salt changes the rounds of the cipher, so a library's DES cannot serve.
//!
//! Source: FIPS 46-3, whose tables count bits from 1 at the most significant; FreeBSD's crypt(3).

use crate::DatumError;
use base64::Engine;
use base64::engine::{GeneralPurpose, general_purpose};
use std::sync::LazyLock;

pub const DES_ROUNDS: i32 = 25;
pub const XDES_ROUNDS_DEFAULT: i32 = 725;
/// The greatest that four digits hold. It takes a few seconds.
pub const XDES_ROUNDS_MAX: i32 = (1 << 24) - 1;

const CRYPT_BASE64: GeneralPurpose = GeneralPurpose::new(&base64::alphabet::CRYPT, general_purpose::NO_PAD);

/// Each has four rows of sixteen digits.
const S_BOXES: [[u64; 4]; 8] = [
    [0xE4D1_2FB8_3A6C_5907, 0x0F74_E2D1_A6CB_9538, 0x41E8_D62B_FC97_3A50, 0xFC82_4917_5B3E_A06D],
    [0xF18E_6B34_972D_C05A, 0x3D47_F28E_C01A_69B5, 0x0E7B_A4D1_58C6_932F, 0xD8A1_3F42_B67C_05E9],
    [0xA09E_63F5_1DC7_B428, 0xD709_346A_285E_CBF1, 0xD649_8F30_B12C_5AE7, 0x1AD0_6987_4FE3_B52C],
    [0x7DE3_069A_1285_BC4F, 0xD8B5_6F03_472C_1AE9, 0xA690_CB7D_F13E_5284, 0x3F06_A1D8_945B_C72E],
    [0x2C41_7AB6_853F_D0E9, 0xEB2C_47D1_50FA_3986, 0x421B_AD78_F9C5_630E, 0xB8C7_1E2D_6F09_A453],
    [0xC1AF_9268_0D34_E75B, 0xAF42_7C95_61DE_0B38, 0x9EF5_28C3_704A_1DB6, 0x432C_95FA_BE17_608D],
    [0x4B2E_F08D_3C97_5A61, 0xD0B7_491A_E35C_2F86, 0x14BD_C37E_AF68_0592, 0x6BD8_14A7_950F_E23C],
    [0xD284_6FB1_A93E_50C7, 0x1FD8_A374_C56B_0E92, 0x7B41_9CE2_06AD_F358, 0x21E7_4A8D_FC90_356B],
];
const P: [u8; 32] = [
    16, 7, 20, 21, 29, 12, 28, 17, 1, 15, 23, 26, 5, 18, 31, 10, 2, 8, 24, 14, 32, 27, 3, 9, 19, 13, 30, 6,
    22, 11, 4, 25,
];
const PC_1: [u8; 56] = [
    57, 49, 41, 33, 25, 17, 9, 1, 58, 50, 42, 34, 26, 18, 10, 2, 59, 51, 43, 35, 27, 19, 11, 3, 60, 52, 44,
    36, 63, 55, 47, 39, 31, 23, 15, 7, 62, 54, 46, 38, 30, 22, 14, 6, 61, 53, 45, 37, 29, 21, 13, 5, 28, 20,
    12, 4,
];
const PC_2: [u8; 48] = [
    14, 17, 11, 24, 1, 5, 3, 28, 15, 6, 21, 10, 23, 19, 12, 4, 26, 8, 16, 7, 27, 20, 13, 2, 41, 52, 31, 37,
    47, 55, 30, 40, 51, 45, 33, 48, 44, 49, 39, 56, 34, 53, 46, 42, 50, 36, 29, 32,
];
/// How far the halves of the key have turned in each round.
const TURNS: [u32; 16] = [1, 2, 4, 6, 8, 10, 12, 14, 15, 17, 19, 21, 23, 25, 27, 28];
/// In each later row of the final permutation the numbers are less by one.
const FINAL_FIRST_ROW: [u8; 8] = [40, 8, 48, 16, 56, 24, 64, 32];

/// What each S-box gives for six bits, after the permutation P.
static SUBSTITUTIONS: LazyLock<[[u32; 64]; 8]> = LazyLock::new(|| {
    std::array::from_fn(|at| {
        std::array::from_fn(|bits| {
            let (row, column) = (((bits >> 4) & 2) | (bits & 1), (bits >> 1) & 15);
            let digit = (S_BOXES[at][row] >> (60 - 4 * column)) & 15;
            permute(digit << (28 - 4 * at), 32, P) as u32
        })
    })
});

fn permute(bits: u64, width: u8, table: impl IntoIterator<Item = u8>) -> u64 {
    table.into_iter().fold(0, |out, from| (out << 1) | ((bits >> (width - from)) & 1))
}

/// Encrypts a block `count` times. The block has passed the initial permutation. Without salt, this is DES.
fn encrypt(block: u64, key: u64, salt: u32, count: u32) -> Result<u64, DatumError> {
    const HALF: u64 = (1 << 28) - 1;
    let key = permute(key, 64, PC_1);
    let turn = |half: u64, by: u32| ((half << by) | (half >> (28 - by))) & HALF;
    let keys = TURNS.map(|by| permute((turn(key >> 28, by) << 28) | turn(key & HALF, by), 56, PC_2));
    let (salt, boxes) = (u64::from(salt.reverse_bits() >> 8), &*SUBSTITUTIONS);

    let (mut left, mut right) = ((block >> 32) as u32, block as u32);
    for _ in 0..count {
        crate::budget::poll()?;
        for key in keys {
            let wide =
                (0..8u32).fold(0u64, |wide, at| (wide << 6) | u64::from(right.rotate_left(4 * at + 5) & 63));
            // Each bit of the salt swaps a bit of the upper half with one of the lower.
            let swapped = ((wide >> 24) ^ wide) & salt;
            let mixed = wide ^ (swapped << 24) ^ swapped ^ key;
            let out =
                (0..8usize).fold(0u32, |out, at| out | boxes[at][(mixed >> (42 - 6 * at)) as usize & 63]);
            (left, right) = (right, left ^ out);
        }
        std::mem::swap(&mut left, &mut right);
    }
    Ok(permute((u64::from(left) << 32) | u64::from(right), 64, final_permutation()))
}

fn final_permutation() -> impl Iterator<Item = u8> {
    (0..8u8).flat_map(|row| FINAL_FIRST_ROW.map(|from| from - row))
}

fn initial_permutation(block: u64) -> u64 {
    final_permutation()
        .zip(1..=64u8)
        .fold(0, |out, (to, from)| out | (((block >> (64 - from)) & 1) << (64 - to)))
}

/// Seven bits of each of the first eight bytes.
fn key_of(password: &[u8]) -> u64 {
    u64::from_be_bytes(std::array::from_fn(|at| password.get(at).map_or(0, |byte| byte << 1)))
}

/// The least significant digit stands first. As in PostgreSQL, a byte that is no digit counts as zero.
fn number(digits: &[u8]) -> u32 {
    let alphabet = base64::alphabet::CRYPT;
    let value = |digit: u8| alphabet.as_str().find(char::from(digit)).unwrap_or(0) as u32;
    digits.iter().rev().fold(0, |sum, digit| (sum << 6) | value(*digit))
}

/// `None`: the salt is too short.
pub fn setting(salt: &str) -> Option<&str> {
    salt.get(..if salt.starts_with('_') { 9 } else { 2 })
}

/// PostgreSQL's words for a setting that names no work that it can do.
pub fn no_hash() -> DatumError {
    DatumError::ExternalRoutineInvocation("crypt(3) returned NULL".to_owned())
}

/// Takes what [`setting`] gives.
pub fn hash(password: &[u8], setting: &str) -> Result<String, DatumError> {
    let block = match setting.as_bytes() {
        [b'_', digits @ ..] => {
            let (count, salt) = (number(&digits[..4]), number(&digits[4..]));
            if count == 0 {
                return Err(no_hash());
            }
            // The key encrypts itself before it takes in eight more bytes.
            let take_in = |key: u64, more: &[u8]| {
                encrypt(initial_permutation(key), key, 0, 1).map(|key| key ^ key_of(more))
            };
            encrypt(0, password.chunks(8).skip(1).try_fold(key_of(password), take_in)?, salt, count)?
        }
        salt => encrypt(0, key_of(password), number(salt), DES_ROUNDS.unsigned_abs())?,
    };
    Ok(format!("{setting}{}", CRYPT_BASE64.encode(block.to_be_bytes())))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::extensions::ciphers::{Direction, apply};

    #[test]
    fn without_salt_the_cipher_is_that_of_the_library() {
        let mut block = 1u64;
        for _ in 0..200 {
            let key = block.rotate_left(17);
            let expected =
                apply(Direction::Encrypt, "des-ecb/pad:none", &block.to_be_bytes(), &key.to_be_bytes(), None);
            block = encrypt(initial_permutation(block), key, 0, 1).unwrap();
            assert_eq!(expected.unwrap(), block.to_be_bytes());
        }
    }
}
