//! Looks at every file below a cell's directory.
//!
//! A file that the cell would not have written and cannot read may hold anything, so it is pointed out.
//!
//! The engines go on meanwhile, and a flush or a compaction may move a row to a file that was not listed. It then removes the old file.
//! So if one has gone before it was read, another pass reads the files that are new.

use super::contents::{self, Contents, Reading};
use super::found::{Audit, OddFile, Place};
use super::layout::{FileRole, Layout};
use super::pace::{Pace, SEEK_BYTES};
use kv::DomicileId;
use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, Metadata},
    io,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

/// An engine's file that does not read counts as unfinished for so long after its last write. A compaction may wait for its turns.
const UNFINISHED_FOR: Duration = Duration::from_secs(3_600);
/// What a file holds is remembered only if it has rested for so long, since its times may not show a write in the same tick.
const RESTED_AFTER: Duration = Duration::from_secs(2);
/// A deeper folder counts as one file that cannot be read.
const DEPTH_MAX: usize = 32;
/// A search fails if files of the engines have gone unread in so many passes.
const PASSES_MAX: usize = 16;

/// Device and inode.
type FileId = (u64, u64);
/// The length, and the time of the last change, which no program can set.
type Stamp = (u64, i64, i64);

/// Searches one directory again and again.
pub struct Auditor {
    directory: PathBuf,
    layout: Layout,
    is_module: fn(&Path) -> bool,
    /// Temporary files from before this belong to no running query.
    started: SystemTime,
    known: BTreeMap<FileId, (Stamp, Contents)>,
}

/// One search.
struct Walk<'a, 'p> {
    auditor: &'a mut Auditor,
    forbidden: &'a BTreeSet<DomicileId>,
    segments: &'a BTreeSet<u64>,
    audit: &'a mut Audit,
    pace: &'a mut Pace<'p>,
    met: BTreeSet<FileId>,
    /// What a further pass skips.
    looked_at: BTreeSet<PathBuf>,
    /// Files that the engines were still writing in this pass.
    unfinished: Vec<PathBuf>,
    /// A file of the engines has gone unread in this pass.
    has_missed: bool,
}

impl Auditor {
    /// Call it before the process runs a query.
    pub fn new(directory: PathBuf, layout: Layout) -> Auditor {
        Auditor {
            directory,
            layout,
            is_module: |_| false,
            started: SystemTime::now(),
            known: BTreeMap::new(),
        }
    }

    /// Sets the check of files with the role `Module`, whose format the cell does not know.
    pub fn with_module_check(self, is_module: fn(&Path) -> bool) -> Auditor {
        Auditor { is_module, ..self }
    }

    /// Adds to what the search of the stores has found. `segments` are the files that the cell's columnar copies had before.
    ///
    /// # Errors
    /// The directory cannot be listed, `PASSES_MAX` were not enough, or the search was given up. What it has read is remembered.
    pub(crate) fn search_files(
        &mut self,
        forbidden: &BTreeSet<DomicileId>,
        segments: &BTreeSet<u64>,
        audit: &mut Audit,
        pace: &mut Pace<'_>,
    ) -> io::Result<()> {
        let directory = self.directory.clone();
        let mut walk = Walk {
            auditor: self,
            forbidden,
            segments,
            audit,
            pace,
            met: BTreeSet::new(),
            looked_at: BTreeSet::new(),
            unfinished: Vec::new(),
            has_missed: false,
        };
        walk.passes(&directory)?;

        let met = walk.met;
        self.known.retain(|file, _| met.contains(file));
        Ok(())
    }
}

fn list(folder: &Path) -> io::Result<Vec<PathBuf>> {
    fs::read_dir(folder)?.map(|entry| Ok(entry?.path())).collect()
}

/// Zero for a time in the future.
fn rested_for(found: &Metadata) -> Duration {
    found.modified().ok().and_then(|at| at.elapsed().ok()).unwrap_or_default()
}

impl Walk<'_, '_> {
    fn passes(&mut self, directory: &Path) -> io::Result<()> {
        for _ in 0..PASSES_MAX {
            self.entries(list(directory)?, &[])?;
            if !std::mem::take(&mut self.has_missed) {
                return Ok(());
            }

            for path in self.unfinished.drain(..) {
                self.looked_at.remove(&path);
                self.audit.files -= 1;
            }
        }
        Err(io::Error::other(format!(
            "the engines have replaced unread files in each of {PASSES_MAX} passes"
        )))
    }

    /// `above` are the components of their folder.
    fn entries(&mut self, paths: Vec<PathBuf>, above: &[&str]) -> io::Result<()> {
        for path in paths {
            if !self.looked_at.insert(path.clone()) {
                continue;
            }

            self.pace.advance(SEEK_BYTES)?;
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            let components = [above, &[&*name]].concat();
            let role = (self.auditor.layout)(&components);

            // Other links are not followed. They may lead anywhere, or in a circle.
            let found =
                if role == FileRole::Folder { fs::metadata(&path) } else { fs::symlink_metadata(&path) };
            match found {
                Ok(found) if found.is_dir() => self.folder(&path, &found, role, &components)?,
                Ok(found) if found.is_file() => self.file(&path, &found, role)?,
                Ok(found) if found.is_symlink() => self.point_out(&found, Vec::new()),
                // Sockets and pipes store nothing.
                Ok(_) => {}
                Err(error) if error.kind() == io::ErrorKind::NotFound => {
                    self.has_missed |= role == FileRole::Engine;
                }
                Err(_) => self.audit.unexplained_files += 1,
            }
        }
        Ok(())
    }

    fn folder(
        &mut self,
        path: &Path,
        found: &Metadata,
        role: FileRole,
        components: &[&str],
    ) -> io::Result<()> {
        match list(path) {
            Ok(paths) if components.len() <= DEPTH_MAX => {
                self.looked_at.remove(path);
                return self.entries(paths, components);
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound || role == FileRole::Bookkeeping => {}
            _ => self.point_out(found, Vec::new()),
        }
        Ok(())
    }

    fn file(&mut self, path: &Path, found: &Metadata, role: FileRole) -> io::Result<()> {
        let Contents { domiciles, reading } = self.contents(path, found)?;
        let held: Vec<DomicileId> = domiciles.intersection(self.forbidden).copied().collect();
        let is_in_use =
            role == FileRole::Spill && found.modified().is_ok_and(|at| at >= self.auditor.started);
        self.audit.files += 1;
        self.audit.spill_files += u64::from(is_in_use);

        let (holds_nothing, mut left_over) = (held.is_empty(), Vec::new());
        for domicile in held {
            let place = match role {
                FileRole::Engine => Place::EngineFiles,
                FileRole::Segment(number) if self.segments.contains(&number) => Place::Columns,
                FileRole::Segment(_) if self.audit.has_replica_of(domicile) => Place::Columns,
                _ => Place::LeftOverFiles,
            };
            self.audit.add(domicile, place, 1);
            left_over.extend((place == Place::LeftOverFiles).then_some(domicile));
        }

        let is_explained = match (role, reading) {
            (_, Reading::Whole) | (FileRole::Bookkeeping, _) | (FileRole::Engine, Reading::Blank) => true,
            (FileRole::Engine | FileRole::Segment(_), Reading::Unreadable) => false,
            (FileRole::Engine | FileRole::Segment(_), _) => rested_for(found) < UNFINISHED_FOR,
            (FileRole::Module, _) => found.len() == 0 || (self.auditor.is_module)(path),
            _ => is_in_use || found.len() == 0,
        };
        // A file that was removed meanwhile does not read either.
        let is_gone = reading != Reading::Whole && !path.exists();
        if !left_over.is_empty() || !is_explained && !is_gone {
            self.point_out(found, left_over);
        }

        if role == FileRole::Engine && reading != Reading::Whole {
            self.has_missed |= is_gone;
            self.unfinished.extend((is_explained && holds_nothing).then(|| path.to_owned()));
        }
        Ok(())
    }

    fn contents(&mut self, path: &Path, found: &Metadata) -> io::Result<Contents> {
        let (file, stamp) = ((found.dev(), found.ino()), (found.len(), found.ctime(), found.ctime_nsec()));
        self.met.insert(file);
        if let Some((_, known)) = self.auditor.known.get(&file).filter(|(of, _)| *of == stamp) {
            return Ok(known.clone());
        }

        let has_rested = rested_for(found) >= RESTED_AFTER;
        let contents = contents::read(path, found.len(), self.pace);
        self.pace.check()?;
        if has_rested && contents.reading == Reading::Whole {
            self.auditor.known.insert(file, (stamp, contents.clone()));
        }
        Ok(contents)
    }

    fn point_out(&mut self, found: &Metadata, domiciles: Vec<DomicileId>) {
        self.audit.point_out(OddFile { inode: found.ino(), bytes: found.len(), domiciles });
    }
}
