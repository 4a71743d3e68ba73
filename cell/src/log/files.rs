//! How raft-engine's files are written, so that a sync is one write and one flush of the disk.
//!
//! The first write to a block changes the file system's metadata, which the next sync has to write too. So a small write fills
//! many blocks ahead with zeros. Writes pass by the page cache where the file system allows it: the log is seldom read.
//!
//! Invariant: nothing is written beyond the size that raft-engine has allocated. It would not cut that off when it closes the
//! file, and would take it for corruption at the next start.

use crate::store::directory::open_direct;
use raft_engine::env::{DefaultFileSystem, FileSystem, Handle, Permission, WriteExt};
use std::{
    fs::File,
    io::{self, Seek, SeekFrom, Write},
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    sync::Arc,
};

/// Direct writes are aligned to this, in memory and in the file.
const BLOCK_BYTES: usize = 4 << 10;
/// Most bytes of one system call.
const WRITE_BYTES_MAX: usize = 1 << 20;
/// A write that reaches a fresh block is filled up to this size.
const FRESH_WRITE_BYTES_MIN: usize = 128 << 10;

type PlainHandle = <DefaultFileSystem as FileSystem>::Handle;

pub(super) struct Files;

pub(super) struct LogFile {
    plain: Arc<PlainHandle>,
    /// raft-engine opens a file again after it has renamed it for reuse.
    path: PathBuf,
}

impl Handle for LogFile {
    fn truncate(&self, offset: usize) -> io::Result<()> {
        self.plain.truncate(offset)
    }

    fn file_size(&self) -> io::Result<usize> {
        self.plain.file_size()
    }

    fn sync(&self) -> io::Result<()> {
        self.plain.sync()
    }
}

impl FileSystem for Files {
    type Handle = LogFile;
    type Reader = <DefaultFileSystem as FileSystem>::Reader;
    type Writer = BlockWriter;

    fn create<P: AsRef<Path>>(&self, path: P) -> io::Result<LogFile> {
        Ok(LogFile { plain: Arc::new(DefaultFileSystem.create(&path)?), path: path.as_ref().to_owned() })
    }

    fn open<P: AsRef<Path>>(&self, path: P, permission: Permission) -> io::Result<LogFile> {
        let plain = Arc::new(DefaultFileSystem.open(&path, permission)?);
        Ok(LogFile { plain, path: path.as_ref().to_owned() })
    }

    fn delete<P: AsRef<Path>>(&self, path: P) -> io::Result<()> {
        DefaultFileSystem.delete(path)
    }

    fn rename<P: AsRef<Path>>(&self, from: P, to: P) -> io::Result<()> {
        DefaultFileSystem.rename(from, to)
    }

    fn new_reader(&self, file: Arc<LogFile>) -> io::Result<Self::Reader> {
        DefaultFileSystem.new_reader(file.plain.clone())
    }

    fn new_writer(&self, file: Arc<LogFile>) -> io::Result<BlockWriter> {
        let size = file.file_size()?;
        Ok(BlockWriter {
            plain: file.plain.clone(),
            cached: File::options().read(true).write(true).open(&file.path)?,
            direct: open_direct(&file.path),
            offset: 0,
            size,
            fresh_from: size,
            memory: vec![0; WRITE_BYTES_MAX + BLOCK_BYTES],
            tail_ends_at: None,
        })
    }
}

/// Appends in whole blocks. What lies behind its offset may become zeros.
pub(super) struct BlockWriter {
    plain: Arc<PlainHandle>,
    cached: File,
    /// `None`: the file system refuses direct writes.
    direct: Option<File>,
    offset: usize,
    /// As raft-engine knows it.
    size: usize,
    /// From here on the file has never been written.
    fresh_from: usize,
    /// Holds an aligned buffer.
    memory: Vec<u8>,
    /// The buffer begins with the partial block that ends at this offset.
    tail_ends_at: Option<usize>,
}

impl BlockWriter {
    /// Writes as much of `bytes` as fits the buffer and lies below `limit`, which is the end of a block.
    fn write_blocks(&mut self, bytes: &[u8], limit: usize) -> io::Result<usize> {
        let tail = self.offset % BLOCK_BYTES;
        let start = self.offset - tail;
        let aligned = self.memory.as_ptr().addr().wrapping_neg() % BLOCK_BYTES;
        let buffer = &mut self.memory[aligned..][..WRITE_BYTES_MAX.min(limit - start)];
        if self.tail_ends_at.take() != Some(self.offset) {
            self.cached.read_exact_at(&mut buffer[..tail], start as u64)?;
        }

        let used = buffer.len().min(tail + bytes.len());
        let mut padded = used.next_multiple_of(BLOCK_BYTES);
        if start + padded > self.fresh_from {
            padded = padded.max(FRESH_WRITE_BYTES_MIN).min(buffer.len());
        }
        buffer[tail..used].copy_from_slice(&bytes[..used - tail]);
        buffer[used..padded].fill(0);

        let write = |file: &File| file.write_all_at(&buffer[..padded], start as u64);
        match write(self.direct.as_ref().unwrap_or(&self.cached)) {
            // The disk has larger blocks.
            Err(error) if error.kind() == io::ErrorKind::InvalidInput => {
                self.direct = None;
                write(&self.cached)?;
            }
            written => written?,
        }

        buffer.copy_within(used - used % BLOCK_BYTES..used, 0);
        self.tail_ends_at = Some(start + used);
        self.fresh_from = self.fresh_from.max(start + padded);
        Ok(used - tail)
    }
}

impl Write for BlockWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let limit = self.size - self.size % BLOCK_BYTES;
        let written = if self.offset < limit {
            self.write_blocks(bytes, limit)?
        } else {
            self.tail_ends_at = None;
            self.cached.write_at(bytes, self.offset as u64)?
        };
        self.offset += written;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Seek for BlockWriter {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        let SeekFrom::Start(offset) = to else { return Err(io::ErrorKind::Unsupported.into()) };
        self.offset = offset as usize;
        Ok(offset)
    }
}

impl WriteExt for BlockWriter {
    fn truncate(&mut self, size: usize) -> io::Result<()> {
        self.plain.truncate(size)?;
        (self.offset, self.size, self.fresh_from) = (size, size, size);
        Ok(())
    }

    fn allocate(&mut self, offset: usize, bytes: usize) -> io::Result<()> {
        self.size = offset + bytes;
        self.plain.allocate(offset, bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{RngExt, SeedableRng, rngs::SmallRng};

    #[test]
    fn a_file_holds_what_was_appended_and_never_outgrows_its_allocation() {
        let dir = tempfile::tempdir().unwrap();
        for seed in 0..6 {
            let (mut rng, path) = (SmallRng::seed_from_u64(seed), dir.path().join(seed.to_string()));
            let file = Arc::new(Files.create(&path).unwrap());
            let (mut writer, mut model) = (Files.new_writer(file.clone()).unwrap(), Vec::new());

            for step in 1..=60u8 {
                let to_next_block = BLOCK_BYTES - model.len() % BLOCK_BYTES;
                let length = [1, 700, to_next_block, 9_000][rng.random_range(0..4usize)];
                let bytes = vec![step; if step == 50 { WRITE_BYTES_MAX + length } else { length }];
                model.extend_from_slice(&bytes);
                if model.len() > writer.size {
                    let ahead = [0, 5_000, 300_000][rng.random_range(0..3usize)];
                    writer.allocate(writer.size, model.len() - writer.size + ahead).unwrap();
                }
                writer.write_all(&bytes).unwrap();

                let stored = std::fs::read(&path).unwrap();
                assert!(
                    stored.starts_with(&model) && stored.len() <= writer.size,
                    "seed {seed}, step {step}"
                );
                assert!(stored[model.len()..].iter().all(|byte| *byte == 0), "seed {seed}, step {step}");

                if rng.random_bool(0.1) {
                    writer.truncate(model.len()).unwrap();
                    writer = Files.new_writer(file.clone()).unwrap();
                    writer.seek(SeekFrom::Start(model.len() as u64)).unwrap();
                    writer.direct.take_if(|_| seed % 2 == 0);
                }
            }
        }
    }
}
