//! Sorts key-value pairs in bounded memory. Its calls block on the disk.
//!
//! Sorted runs go to files without a name, so no row outlasts the process.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, BufWriter, Read, Seek, Write};
use std::mem::take;
use std::path::{Path, PathBuf};
use tables::{SqlError, SqlResult, SqlState};

/// The memory of one sorter, with and without a spill directory.
const RUN_BYTES_MAX: usize = 8 << 20;
pub const UNSPILLED_BYTES_MAX: usize = 64 << 20;
/// This many runs of one size are merged into one, which bounds the open files.
const MERGED_RUNS: usize = 32;
const FILE_BUFFER_BYTES: usize = 32 << 10;

pub type Pair = (Vec<u8>, Vec<u8>);

pub struct Sorter {
    directory: Option<PathBuf>,
    bytes_max: usize,
    pairs: Vec<Pair>,
    bytes: usize,
    /// The runs, by the number of merges that they have gone through.
    levels: Vec<Vec<Run>>,
}

impl Sorter {
    pub fn new(directory: Option<PathBuf>) -> Sorter {
        let bytes_max = if directory.is_some() { RUN_BYTES_MAX } else { UNSPILLED_BYTES_MAX };
        Sorter { directory, bytes_max, pairs: Vec::new(), bytes: 0, levels: Vec::new() }
    }

    /// # Errors
    /// 53200: the memory is full and there is no directory. 53100, 58030: a file cannot be written.
    pub fn push(&mut self, key: Vec<u8>, value: Vec<u8>) -> SqlResult<()> {
        if self.bytes > self.bytes_max {
            self.spill()?;
        }
        self.bytes += size_of::<Pair>() + key.capacity() + value.capacity();
        self.pairs.push((key, value));
        Ok(())
    }

    /// Takes all pairs out, ordered by key and then by value.
    pub fn drain(&mut self) -> SqlResult<Sorted> {
        let mut runs: Vec<Run> = take(&mut self.levels).into_iter().flatten().collect();
        runs.push(self.take_run());
        Sorted::new(runs).map_err(disk_error)
    }

    fn take_run(&mut self) -> Run {
        self.bytes = 0;
        self.pairs.sort_unstable();
        Run::Memory(take(&mut self.pairs).into_iter())
    }

    fn spill(&mut self) -> SqlResult<()> {
        let Some(directory) = self.directory.clone() else {
            let text =
                format!("the changes of one transaction exceed {} MiB of memory", self.bytes_max >> 20);
            return Err(
                SqlError::new(SqlState::OUT_OF_MEMORY, text).with_hint("Start the router with --spill-dir.")
            );
        };

        let mut run = merge_to_file(vec![self.take_run()], &directory).map_err(disk_error)?;
        for level in &mut self.levels {
            level.push(run);
            if level.len() < MERGED_RUNS {
                return Ok(());
            }
            run = merge_to_file(take(level), &directory).map_err(disk_error)?;
        }
        self.levels.push(vec![run]);
        Ok(())
    }
}

enum Run {
    Memory(std::vec::IntoIter<Pair>),
    /// Holds keys and values in turn, each after its length.
    File(BufReader<File>),
}

impl Run {
    fn read(&mut self) -> io::Result<Option<Pair>> {
        match self {
            Run::Memory(pairs) => Ok(pairs.next()),
            Run::File(file) => {
                if file.fill_buf()?.is_empty() {
                    return Ok(None);
                }
                Ok(Some((read_bytes(file)?, read_bytes(file)?)))
            }
        }
    }
}

fn read_bytes(file: &mut impl Read) -> io::Result<Vec<u8>> {
    let mut length = [0; size_of::<u32>()];
    file.read_exact(&mut length)?;
    let mut bytes = vec![0; u32::from_le_bytes(length) as usize];
    file.read_exact(&mut bytes)?;
    Ok(bytes)
}

fn merge_to_file(runs: Vec<Run>, directory: &Path) -> io::Result<Run> {
    fs::create_dir_all(directory)?;
    let mut writer = BufWriter::with_capacity(FILE_BUFFER_BYTES, tempfile::tempfile_in(directory)?);
    let mut sorted = Sorted::new(runs)?;
    while let Some((key, value)) = sorted.read()? {
        for bytes in [key, value] {
            writer.write_all(&u32::try_from(bytes.len()).map_err(io::Error::other)?.to_le_bytes())?;
            writer.write_all(&bytes)?;
        }
    }

    let mut file = writer.into_inner()?;
    file.rewind()?;
    Ok(Run::File(BufReader::with_capacity(FILE_BUFFER_BYTES, file)))
}

fn disk_error(error: io::Error) -> SqlError {
    let code =
        if error.kind() == io::ErrorKind::StorageFull { SqlState::DISK_FULL } else { SqlState::IO_ERROR };
    SqlError::new(code, format!("could not sort changes on disk: {error}"))
        .with_hint("The router's spill directory needs room for the largest transaction.")
}

/// A merge of sorted runs.
pub struct Sorted {
    runs: Vec<Run>,
    /// The next pair of each run, with the run's index.
    heads: BinaryHeap<Reverse<(Pair, usize)>>,
}

impl Sorted {
    fn new(mut runs: Vec<Run>) -> io::Result<Sorted> {
        let mut heads = BinaryHeap::new();
        for (index, run) in runs.iter_mut().enumerate() {
            heads.extend(run.read()?.map(|pair| Reverse((pair, index))));
        }
        Ok(Sorted { runs, heads })
    }

    pub fn next_key(&self) -> Option<&[u8]> {
        self.heads.peek().map(|Reverse(((key, _), _))| key.as_slice())
    }

    pub fn pop(&mut self) -> SqlResult<Option<Pair>> {
        self.read().map_err(disk_error)
    }

    /// Returns the next value if it has this key.
    pub fn pop_of(&mut self, key: &[u8]) -> SqlResult<Option<Vec<u8>>> {
        if self.next_key() != Some(key) {
            return Ok(None);
        }
        Ok(self.pop()?.map(|(_, value)| value))
    }

    fn read(&mut self) -> io::Result<Option<Pair>> {
        let Some(Reverse((pair, index))) = self.heads.pop() else { return Ok(None) };
        if let Some(next) = self.runs[index].read()? {
            self.heads.push(Reverse((next, index)));
        }
        Ok(Some(pair))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_runs_merge_in_order_with_few_files_and_no_names() {
        let directory = tempfile::tempdir().unwrap();
        let mut sorter = Sorter { bytes_max: 200, ..Sorter::new(Some(directory.path().to_owned())) };
        let mut pairs: Vec<Pair> =
            (0..5_000usize).map(|n| ((n * 7_919 % 1_009).to_string().into_bytes(), vec![1; n % 3])).collect();
        for (key, value) in pairs.clone() {
            sorter.push(key, value).unwrap();
            assert!(sorter.pairs.len() <= 5 && sorter.levels.iter().all(|runs| runs.len() < MERGED_RUNS));
        }
        assert_eq!((sorter.levels.len(), fs::read_dir(directory.path()).unwrap().count()), (3, 0));

        let mut sorted = sorter.drain().unwrap();
        pairs.sort();
        assert_eq!(Vec::from_iter(std::iter::from_fn(|| sorted.pop().unwrap())), pairs);
    }

    #[test]
    fn a_sorter_without_a_directory_refuses_to_grow() {
        let mut sorter = Sorter { bytes_max: 200, ..Sorter::new(None) };
        let error = (0..10).find_map(|n| sorter.push(vec![n], Vec::new()).err()).unwrap();
        assert_eq!(error.code(), SqlState::OUT_OF_MEMORY);
    }
}
