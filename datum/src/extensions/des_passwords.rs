//! The two kinds of `crypt` that build on DES. They are weak, and serve hashes that exist already.
//!
//! ```text
//! des   two digits of salt, eleven of hash
//! xdes  `_`, four digits of count, four of salt, eleven of hash
//! ```

use crate::DatumError;
use crypt3_rs::crypt::{bsdi, unix};

pub const DES_ROUNDS: i32 = 25;
pub const XDES_ROUNDS_DEFAULT: i32 = 725;
/// The greatest that four digits hold. It takes a few seconds.
pub const XDES_ROUNDS_MAX: i32 = (1 << 24) - 1;
const XDES_SETTING_BYTES: usize = 9;

/// `None`: the salt is too short.
pub fn setting(salt: &str) -> Option<&str> {
    salt.get(..if salt.starts_with('_') { XDES_SETTING_BYTES } else { unix::SALT_LEN })
}

/// PostgreSQL's words for a setting that names no work that it can do.
pub fn no_hash() -> DatumError {
    DatumError::ExternalRoutineInvocation("crypt(3) returned NULL".to_owned())
}

/// As in PostgreSQL, a byte that is no digit counts as zero, and the hash begins with the setting as it was given.
#[expect(deprecated, reason = "the library warns of DES for new passwords")]
pub fn hash(password: &str, setting: &str) -> Result<String, DatumError> {
    let digit = |byte: u8| if byte.is_ascii_alphanumeric() || byte == b'/' { char::from(byte) } else { '.' };
    let digits: String = setting.bytes().map(digit).collect();

    let hashed = match setting.len() {
        XDES_SETTING_BYTES => bsdi::hash_with(format!("_{}", &digits[1..]).as_str(), password),
        _ => unix::hash_with(&digits, password),
    };
    Ok(format!("{setting}{}", &hashed.map_err(|_| no_hash())?.as_str()[setting.len()..]))
}
