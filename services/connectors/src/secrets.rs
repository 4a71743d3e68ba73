//! Reads the files that a location names. No error repeats anything of their content.

use layers::{Credentials, Error, Keys, Location, Result};
use std::fs::File;
use std::io::{self, Read};

/// A bundle of all public authorities has a fifth of it.
const FILE_BYTES_MAX: u64 = 1 << 20;

#[derive(Clone, PartialEq, Eq)]
pub(crate) struct SecretFile {
    pub path: String,
    pub text: String,
}

/// What a client of a bucket is made of, beside its location.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Secrets {
    pub credentials: Option<SecretFile>,
    pub authorities: Option<SecretFile>,
}

/// Blocks.
pub(crate) fn read(location: &Location) -> Result<Secrets> {
    let credentials = match &location.credentials {
        Credentials::File(path) => Some(read_file(path)?),
        Credentials::None | Credentials::Ambient => None,
    };
    let authorities = location.ca_file.as_deref().map(read_file).transpose()?;
    Ok(Secrets { credentials, authorities })
}

/// Blocks.
pub(crate) fn read_keys(location: &Location) -> Result<Keys> {
    match location.key_file.as_deref().map(read_file).transpose()? {
        Some(file) => Keys::parse(&file.path, &file.text),
        None => Ok(Keys::default()),
    }
}

fn read_file(path: &str) -> Result<SecretFile> {
    let read = || -> io::Result<String> {
        // To open a pipe could block for ever.
        if !std::fs::metadata(path)?.is_file() {
            return Err(io::Error::other("it is not a regular file"));
        }
        let mut text = String::new();
        File::open(path)?.take(FILE_BYTES_MAX + 1).read_to_string(&mut text)?;
        if text.len() as u64 > FILE_BYTES_MAX {
            return Err(io::Error::other(format!("it has more than {FILE_BYTES_MAX} bytes")));
        }
        Ok(text)
    };

    match read() {
        Ok(text) => Ok(SecretFile { path: path.to_string(), text }),
        Err(error) => Err(Error::BadSecret { path: path.to_string(), problem: error.to_string() }),
    }
}
