//! Compiled modules on disk, so that a restart compiles nothing.
//!
//! A file is named by the module's digest and by the engine's compatibility hash, and begins with a digest over both names and
//! what follows. Compiled code is run as it is, so a directory to which others can write is refused; the digest is there for what
//! a crash or a failing disk leaves.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::{Error, ErrorKind, Read};
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

use sha2::{Digest, Sha256};
use wasmtime::Engine;
use wasmtime::component::Component;

/// Files that are kept; the oldest go first.
const FILES_MAX: usize = 256;

const DIGEST_BYTES: usize = 32;

/// A temporary file that is older than this is no longer being written.
const WRITTEN_WITHIN: Duration = Duration::from_secs(10);
const READ_BYTES: usize = 64 << 10;

const OWNER_ONLY: u32 = 0o700;
const WRITABLE_BY_OTHERS: u32 = 0o022;

pub struct Cache {
    directory: PathBuf,
    compatibility: u64,
}

impl Cache {
    /// Makes the directory unless it is there.
    ///
    /// # Errors
    /// It cannot be made or written to, or others can write to it.
    pub fn open(directory: &Path, engine: &Engine) -> std::io::Result<Cache> {
        std::fs::DirBuilder::new().recursive(true).mode(OWNER_ONLY).create(directory)?;
        // A file of this process tells who it runs as.
        let me = tempfile::NamedTempFile::new_in(directory)?.as_file().metadata()?.uid();
        let found = std::fs::metadata(directory)?;
        if found.uid() != me || found.mode() & WRITABLE_BY_OTHERS != 0 {
            let text = format!(
                "user {} owns it with mode {:o}; it must belong to user {me}, and nobody else may write to it",
                found.uid(),
                found.mode() & 0o7777
            );
            return Err(Error::new(ErrorKind::PermissionDenied, text));
        }
        let mut hasher = DefaultHasher::new();
        engine.precompile_compatibility_hash().hash(&mut hasher);
        Ok(Cache { directory: directory.to_owned(), compatibility: hasher.finish() })
    }

    /// The compiled component, from disk if it is there and whole.
    pub fn compile(&self, engine: &Engine, component: &[u8]) -> wasmtime::Result<Component> {
        let name = format!("{}-{:016x}", hex::encode(Sha256::digest(component)), self.compatibility);
        let path = self.directory.join(&name);
        if let Some(compiled) = std::fs::read(&path).ok().and_then(|file| read(engine, &name, &file)) {
            return Ok(compiled);
        }
        let compiled = Component::from_binary(engine, component)?;
        // Without the file the next start compiles again; that is no reason to refuse a module.
        if self.write(&name, &compiled.serialize()?).is_ok() {
            self.tidy();
        }
        Ok(compiled)
    }

    fn write(&self, name: &str, code: &[u8]) -> std::io::Result<()> {
        let mut file = digest(name, code).to_vec();
        file.extend_from_slice(code);
        let unfinished = tempfile::NamedTempFile::new_in(&self.directory)?;
        std::fs::write(unfinished.path(), file)?;
        unfinished.persist(self.directory.join(name))?;
        Ok(())
    }

    fn tidy(&self) {
        let files = std::fs::read_dir(&self.directory).into_iter().flatten().flatten();
        let mut files: Vec<_> =
            files.filter_map(|f| Some((f.metadata().ok()?.modified().ok()?, f.path()))).collect();
        files.sort();
        let excess = files.len().saturating_sub(FILES_MAX);
        for (_, path) in files.drain(..excess) {
            drop(std::fs::remove_file(path));
        }
    }
}

/// Whether a file in the cache's directory has the digest that the cache writes, or is being written right now.
pub fn is_cached_module(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let check = || -> std::io::Result<bool> {
        let mut file = std::fs::File::open(path)?;
        if name.starts_with(".tmp") {
            return Ok(file.metadata()?.modified()?.elapsed().is_ok_and(|age| age < WRITTEN_WITHIN));
        }

        let (mut head, mut buffer) = ([0; DIGEST_BYTES], vec![0; READ_BYTES]);
        file.read_exact(&mut head)?;
        let mut hasher = Sha256::new().chain_update(name.as_bytes());
        while let count @ 1.. = file.read(&mut buffer)? {
            Digest::update(&mut hasher, &buffer[..count]);
        }
        Ok(hasher.finalize()[..] == head)
    };
    check().unwrap_or(false)
}

fn digest(name: &str, code: &[u8]) -> [u8; DIGEST_BYTES] {
    Sha256::new().chain_update(name).chain_update(code).finalize().into()
}

#[allow(unsafe_code)]
fn read(engine: &Engine, name: &str, file: &[u8]) -> Option<Component> {
    let (head, code) = file.split_at_checked(DIGEST_BYTES)?;
    if head != digest(name, code) {
        return None;
    }
    // SAFETY: the bytes are those that `write` was given by an engine of the same compatibility hash, for the digest holds,
    // and nobody else writes to the directory.
    unsafe { Component::deserialize(engine, code) }.ok()
}
