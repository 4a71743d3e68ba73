//! The options of a call, such as `cipher-algo=aes256, sess-key=1`.

use super::cipher::Cipher;
use super::failed;
use super::password::hashed_bytes;
use super::properties::{Properties, Property};
use crate::DatumError;

/// With pgcrypto's defaults where a call says nothing.
pub struct Options {
    pub cipher: Cipher,
    /// It encrypts a separate session key; `None`: `cipher` does.
    pub password_cipher: Option<Cipher>,
    pub has_session_key: bool,
    pub is_protected: bool,
    /// 0: without salt, 1: with salt, 3: with salt and count.
    pub mode: u8,
    pub digest: u8,
    /// Coded; `None`: a random one.
    pub count: Option<u8>,
    pub converts_line_ends: bool,
    pub is_unicode: bool,
    /// By its number in messages; 0: none.
    pub compression: u8,
    /// From 1 to 9; 0: no compression.
    pub compression_level: u8,
    pub expected: Properties,
}

fn illegal() -> DatumError {
    failed("Illegal argument to function")
}

/// Its number in messages.
fn digest_named(name: &str) -> Result<u8, DatumError> {
    match name {
        "md5" => Ok(1),
        "sha1" | "sha-1" => Ok(2),
        "ripemd160" => Ok(3),
        "sha256" => Ok(8),
        "sha384" => Ok(9),
        "sha512" => Ok(10),
        _ => Err(failed("Unsupported digest algorithm")),
    }
}

/// `name`: without `expect-`.
fn expectation(name: &str, value: &str) -> Result<(Property, usize), DatumError> {
    let number = || value.parse::<usize>().map_err(|_| illegal());
    Ok(match name {
        "cipher-algo" => (Property::Cipher, Cipher::named(value)? as usize),
        "s2k-cipher-algo" => (Property::PasswordCipher, Cipher::named(value)? as usize),
        "s2k-digest-algo" => (Property::Digest, digest_named(value)?.into()),
        "s2k-mode" => (Property::Mode, number()?),
        "s2k-count" => (Property::Count, number()?),
        "sess-key" => (Property::SessionKey, number()?),
        "disable-mdc" => (Property::Unprotected, number()?),
        "compress-algo" => (Property::Compression, number()?),
        "unicode-mode" => (Property::Unicode, number()?),
        _ => return Err(illegal()),
    })
}

impl Options {
    pub fn parse(text: &str) -> Result<Options, DatumError> {
        let mut options = Options {
            cipher: Cipher::Aes128,
            password_cipher: None,
            has_session_key: false,
            is_protected: true,
            mode: 3,
            digest: 2,
            count: None,
            converts_line_ends: false,
            is_unicode: false,
            compression: 0,
            compression_level: 6,
            expected: Properties::new(),
        };
        for pair in text.to_ascii_lowercase().split_terminator(',') {
            let (name, value) = pair.split_once('=').ok_or_else(illegal)?;
            options.set(name.trim(), value.trim())?;
        }
        Ok(options)
    }

    fn set(&mut self, name: &str, value: &str) -> Result<(), DatumError> {
        let number = || value.parse::<usize>().map_err(|_| illegal());
        match name {
            "cipher-algo" => self.cipher = Cipher::named(value)?,
            "s2k-cipher-algo" => self.password_cipher = Some(Cipher::named(value)?),
            "sess-key" => self.has_session_key = number()? != 0,
            "disable-mdc" => self.is_protected = number()? == 0,
            "convert-crlf" => self.converts_line_ends = number()? != 0,
            "unicode-mode" => self.is_unicode = number()? != 0,
            "s2k-mode" if matches!(number()?, 0 | 1 | 3) => self.mode = number()? as u8,
            "s2k-count" if self.mode == 3 && number()? >= hashed_bytes(0) => {
                let wanted = number()?;
                self.count =
                    Some((0..=u8::MAX).find(|count| hashed_bytes(*count) >= wanted).ok_or_else(illegal)?);
            }
            "s2k-digest-algo" => self.digest = digest_named(value)?,
            "compress-algo" if number()? <= 3 => self.compression = number()? as u8,
            "compress-level" if number()? <= 9 => self.compression_level = number()? as u8,
            "debug" if number()? == 0 => {}
            "debug" => {
                return Err(DatumError::FeatureNotSupported("PGP option debug is not supported".into()));
            }
            _ => {
                let (property, wanted) =
                    expectation(name.strip_prefix("expect-").ok_or_else(illegal)?, value)?;
                self.expected.insert(property, wanted);
            }
        }
        Ok(())
    }
}
