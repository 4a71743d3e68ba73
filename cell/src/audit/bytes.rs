//! Searches every file below a directory for given bytes, also where tables, journals, logs and columnar files compress them.
//!
//! It shows whether a value is still on a disk. It finds text and other values that are stored as they are, and reads whole files.

use crate::{
    columnar::columns_of_segment,
    compress,
    log::inspect::{is_log_file, read_log_file},
    panics,
    raft::codec,
    store::inspect::{LooseTable, read_journal},
};
use kv::{Bytes, command::Command};
use prost::Message;
use std::{
    collections::BTreeSet,
    fs::{self, File},
    io::{self, Read},
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
};

const READ_BYTES: u64 = 1 << 20;
/// Enough to tell the kind of a file.
const HEAD_BYTES: u64 = 64;
/// Links to folders are followed, because a cell's folders may be on other disks. A cycle ends here.
const DEPTH_MAX: usize = 32;

/// Returns the position of each needle in `needles` together with each file that holds it, in ascending order.
/// Beside a running cell it may miss a value that moves to a new file meanwhile.
///
/// # Errors
/// A needle is empty, a file or folder cannot be read, or a table is damaged.
pub fn search_bytes(directory: &Path, needles: &[&[u8]]) -> io::Result<Vec<(usize, PathBuf)>> {
    if needles.iter().any(|needle| needle.is_empty()) {
        return Err(io::Error::new(io::ErrorKind::InvalidInput, "the text to search for is empty"));
    }

    let (mut found, mut paths) = (Vec::new(), vec![(directory.to_owned(), 0)]);
    while let Some((path, depth)) = paths.pop() {
        let mut search = Search { needles, found: BTreeSet::new() };
        let read = match fs::metadata(&path) {
            Ok(_) if depth > DEPTH_MAX => Err(io::Error::other("the folders are nested too deeply")),
            Ok(entry) if entry.is_dir() => fs::read_dir(&path).and_then(|mut entries| {
                entries.try_for_each(|entry| entry.map(|entry| paths.push((entry.path(), depth + 1))))
            }),
            Ok(entry) if entry.is_file() => search.file(&path, entry.len()),
            other => other.map(drop),
        };

        // A running cell removes files.
        if let Err(error) = read
            && (depth == 0 || path.exists())
        {
            return Err(io::Error::new(error.kind(), format!("{}: {error}", path.display())));
        }
        found.extend(search.found.into_iter().map(|needle| (needle, path.clone())));
    }
    found.sort();
    Ok(found)
}

/// The search of one file.
struct Search<'a> {
    needles: &'a [&'a [u8]],
    found: BTreeSet<usize>,
}

impl Search<'_> {
    fn look(&mut self, bytes: &[u8]) {
        for (position, needle) in self.needles.iter().enumerate() {
            if bytes.windows(needle.len()).any(|window| window[0] == needle[0] && window == *needle) {
                self.found.insert(position);
            }
        }
    }

    /// Pages of intents and large values are compressed once more.
    fn look_at_pair(&mut self, key: &[u8], value: &[u8]) {
        self.look(key);
        self.look(value);
        if let Ok(expanded) = compress::expand(value) {
            self.look(&expanded);
        }
    }

    fn file(&mut self, path: &Path, len: u64) -> io::Result<()> {
        self.raw(File::open(path)?)?;
        // lsm-tree panics on some tables that it has not written.
        panics::catch(|| self.decoded(path, len)).map_err(io::Error::other)?
    }

    fn raw(&mut self, file: File) -> io::Result<()> {
        let overlap = self.needles.iter().map(|needle| needle.len()).max().unwrap_or(0);
        let mut window = Vec::new();
        while (&file).take(READ_BYTES).read_to_end(&mut window)? > 0 {
            // Journals and log files are allocated ahead.
            if window.iter().any(|byte| *byte != 0) {
                self.look(&window);
            }
            window.drain(..window.len().saturating_sub(overlap));
        }
        Ok(())
    }

    fn decoded(&mut self, path: &Path, len: u64) -> io::Result<()> {
        let file = File::open(path)?;
        let mut head = vec![0; len.min(HEAD_BYTES) as usize];
        file.read_exact_at(&mut head, 0)?;

        if LooseTable::fits(&file, &head, len) {
            let table = LooseTable::open(path).map_err(io::Error::other)?;
            for entry in table.entries(&[]) {
                let (key, value) = entry.map_err(io::Error::other)?;
                self.look_at_pair(&key, &value);
            }
        } else if is_log_file(&head) {
            // The end of the newest file may be torn, and then the raw bytes are all there is.
            drop(read_log_file(file, len, &mut |entries| {
                entries.iter().for_each(|entry| self.log_entry(entry));
                Ok(())
            }));
        } else if let Some(columns) = columns_of_segment(file) {
            columns.iter().for_each(|column| self.look(column));
        } else {
            read_journal(path, &mut |item| {
                self.look_at_pair(item.key, &item.value().unwrap_or_default());
                Ok(())
            })?;
        }
        Ok(())
    }

    fn log_entry(&mut self, entry: &Bytes) {
        let Some(mut command) = codec::command_in(entry).and_then(|bytes| Command::decode(bytes).ok()) else {
            return;
        };
        if compress::expand_command(&mut command).is_err() {
            return;
        }

        for write in kv::command::WriteIter::new(&command.writes).flatten() {
            self.look_at_pair(write.key, write.value.unwrap_or_default());
        }
        for (key, version) in command.blocks.iter().flat_map(|block| block.iter()) {
            self.look_at_pair(key, version);
        }
    }
}
