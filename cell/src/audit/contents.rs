//! Says of which domiciles one file holds rows, if it is a table, a journal, a log file or a segment. Its name does not matter.

use super::pace::{Pace, SEEK_BYTES};
use super::sightings::{Sightings, WRAPPERS};
use crate::{
    columnar::span_of_segment,
    log::inspect::{is_log_file, read_log_file},
    panics,
    store::inspect::{LooseTable, read_journal},
};
use kv::{
    DomicileId, Key,
    key::{self, TABLE_FIRST_USER},
};
use std::{collections::BTreeSet, fs::File, io, os::unix::fs::FileExt, path::Path};

/// Enough to tell the kind of a file.
const HEAD_BYTES: usize = 64;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reading {
    Whole,
    /// It begins with zeros, as a journal does before its first write.
    Blank,
    /// It is of another kind, damaged, or being written.
    Failed,
    /// It cannot be opened or read, or is a finished table that does not decode. No writer will mend that.
    Unreadable,
}

#[derive(Clone)]
pub(super) struct Contents {
    /// As far as it was read.
    pub domiciles: BTreeSet<DomicileId>,
    pub reading: Reading,
}

/// `len` is that of the file.
pub(super) fn read(path: &Path, len: u64, pace: &mut Pace<'_>) -> Contents {
    let mut seen = Sightings::default();
    // lsm-tree panics on some tables that it has not written.
    let reading = panics::catch(|| read_by_kind(path, len, &mut seen, pace));
    let reading = match reading.map(|read| read.map_err(|error| error.kind())) {
        Ok(Ok(reading)) => reading,
        Ok(Err(io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof | io::ErrorKind::NotFound)) => {
            Reading::Failed
        }
        _ => Reading::Unreadable,
    };
    Contents { domiciles: seen.domiciles, reading }
}

fn read_by_kind(path: &Path, len: u64, seen: &mut Sightings, pace: &mut Pace<'_>) -> io::Result<Reading> {
    let file = File::open(path)?;
    let mut head = vec![0; len.min(HEAD_BYTES as u64) as usize];
    file.read_exact_at(&mut head, 0)?;

    if head.iter().all(|byte| *byte == 0) {
        return Ok(Reading::Blank);
    }
    if LooseTable::fits(&file, &head, len) {
        search_table(&LooseTable::open(path).map_err(io::Error::other)?, seen, pace)?;
    } else if is_log_file(&head) {
        read_log_file(file, len, &mut |entries| {
            entries.iter().for_each(|entry| seen.note_entry(entry));
            pace.advance(entries.iter().map(|entry| entry.len()).sum())
        })?;
    } else if let Some(span) = span_of_segment(file) {
        seen.domiciles.insert(key::domicile_of(&span.start).map_err(io::Error::other)?);
    } else {
        return search_journal(path, seen, pace);
    }
    Ok(Reading::Whole)
}

/// It seeks to the first row of each domicile, and from there to the next domicile.
fn search_table(table: &LooseTable, seen: &mut Sightings, pace: &mut Pace<'_>) -> io::Result<()> {
    let mut from = key::table_span(DomicileId::FIRST_USER, TABLE_FIRST_USER).start;
    while !from.is_empty()
        && let Some(entry) = table.entries(&from).next()
    {
        pace.advance(SEEK_BYTES)?;
        let (stored_key, _) = entry.map_err(io::Error::other)?;
        from = next_seek(&stored_key, seen);
    }

    for prefix in WRAPPERS {
        for entry in table.entries(prefix) {
            let (stored_key, value) = entry.map_err(io::Error::other)?;
            if !stored_key.starts_with(prefix) {
                break;
            }
            pace.advance(value.len())?;
            seen.note_wrapped(&stored_key, &value);
        }
    }
    Ok(())
}

/// Notes a key, and says where one of another domicile's rows may come. Empty: nowhere.
fn next_seek(stored_key: &[u8], seen: &mut Sightings) -> Key {
    let Ok(domicile) = key::domicile_of(stored_key) else { return key::next(stored_key) };
    if seen.note_key(stored_key) {
        return key::domicile_span(domicile).end;
    }
    key::table_span(domicile, TABLE_FIRST_USER).start.max(key::next(stored_key))
}

fn search_journal(path: &Path, seen: &mut Sightings, pace: &mut Pace<'_>) -> io::Result<Reading> {
    let is_journal = read_journal(path, &mut |item| {
        if WRAPPERS.iter().any(|prefix| item.key.starts_with(prefix)) {
            seen.note_wrapped(item.key, &item.value().unwrap_or_default());
        } else {
            seen.note_key(item.key);
        }
        pace.advance(item.stored.len())
    })?;

    if is_journal {
        return Ok(Reading::Whole);
    }
    seen.domiciles.clear();
    Ok(Reading::Failed)
}
