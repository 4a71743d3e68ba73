//! A store's directory: one process at a time, one format, and whether the last stop was clean.
//!
//! ```text
//! DIR/LOCK     held with flock while open; holds the process id of the holder
//! DIR/FORMAT   "meridian state 1"
//! DIR/CLEAN    there only between a clean stop and the next open
//! DIR/data/    the engine's own files
//! ```
//! Only the owner may enter DIR: the engines make their files readable for everybody.

use crate::seam::{Room, StoreError};
use std::{
    fs::{self, DirBuilder, File, OpenOptions, Permissions, TryLockError},
    io::{Read, Seek, Write},
    os::unix::fs::{DirBuilderExt, PermissionsExt},
    path::{Path, PathBuf},
};

/// The rights of group and others in a mode.
const NOT_OWNER: u32 = 0o077;

/// An open directory; the lock goes with it.
pub(crate) struct Directory {
    path: PathBuf,
    _lock: File,
    was_clean: bool,
}

fn io(what: &str, path: &Path, e: &std::io::Error) -> StoreError {
    StoreError::Io(format!("{what} {}: {e}", path.display()))
}

/// Makes the entries of a directory durable.
pub(crate) fn sync_directory(path: &Path) -> Result<(), StoreError> {
    File::open(path).and_then(|d| d.sync_all()).map_err(|e| io("cannot sync directory", path, &e))
}

/// Makes `path` and its missing parents, durably and for the owner alone. A directory that exists stays as it is.
///
/// # Errors
/// `Io` names the directory.
pub fn make_private_directory(path: &Path) -> Result<(), StoreError> {
    let failed = |e| io("cannot make directory", path, &e);
    let absolute = std::path::absolute(path).map_err(failed)?;
    let missing = absolute.ancestors().take_while(|dir| !dir.exists()).count();

    DirBuilder::new().recursive(true).mode(0o700).create(&absolute).map_err(failed)?;
    absolute.ancestors().skip(1).take(missing).try_for_each(sync_directory)
}

/// What the file system of `path` has left for a process without privileges.
///
/// # Errors
/// `Io` names the directory.
pub fn room_at(path: &Path) -> Result<Room, StoreError> {
    let found = rustix::fs::statvfs(path).map_err(|e| io("cannot look at", path, &e.into()))?;
    let bytes = |blocks: u64| blocks.saturating_mul(found.f_frsize);
    Ok(Room { free_bytes: bytes(found.f_bavail), total_bytes: bytes(found.f_blocks) })
}

/// Opens a file for writes that pass by the page cache. `None`: the file system refuses them.
#[cfg(target_os = "linux")]
pub(crate) fn open_direct(path: &Path) -> Option<File> {
    use rustix::fs::{Mode, OFlags, open};
    open(path, OFlags::WRONLY | OFlags::DIRECT | OFlags::CLOEXEC, Mode::empty()).ok().map(File::from)
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn open_direct(_: &Path) -> Option<File> {
    None
}

/// Takes away the rights that an earlier release or Kubernetes' `fsGroup` gave to others. A directory of another owner, or on a
/// file system without modes, is used all the same.
fn tighten(path: &Path) {
    let tightened = fs::metadata(path).and_then(|found| match found.permissions().mode() {
        mode if mode & NOT_OWNER == 0 => Ok(()),
        mode => fs::set_permissions(path, Permissions::from_mode(mode & !NOT_OWNER)),
    });
    if let Err(error) = tightened {
        let dir = path.display();
        tracing::warn!(%dir, %error, "other users may read the rows here; give the directory to this user with mode 0700");
    }
}

/// Makes reads of the logs and journals in `data` return what the disk holds.
///
/// A killed process leaves pages that were never synced, so the files are synced first. After a failed sync Linux marks pages
/// clean that the disk lacks, and the next sync succeeds, so the cached pages are dropped as well.
fn settle_files(data: &Path) -> std::io::Result<()> {
    for entry in fs::read_dir(data)? {
        let path = entry?.path();
        if path.is_file() {
            let file = File::open(&path)?;
            file.sync_all()?;
            #[cfg(target_os = "linux")]
            rustix::fs::fadvise(&file, 0, None, rustix::fs::Advice::DontNeed)?;
        }
    }
    File::open(data)?.sync_all()
}

impl Directory {
    /// Opens `path` (made if it is missing) for the store named `what` in format `format`.
    ///
    /// # Errors
    /// `Refused` if another process holds it, or it is of another kind or format.
    pub(crate) fn open(path: &Path, what: &str, format: u32) -> Result<Directory, StoreError> {
        make_private_directory(path)?;
        let lock = Self::lock(path)?;
        Self::check_format(path, what, format)?;
        tighten(path);

        let marker = path.join("CLEAN");
        let was_clean = match fs::remove_file(&marker) {
            Ok(()) => true,
            Err(e) if e.kind() == std::io::ErrorKind::NotFound => false,
            Err(e) => return Err(io("cannot remove", &marker, &e)),
        };
        let directory = Directory { path: path.to_owned(), _lock: lock, was_clean };
        let data = directory.data();
        make_private_directory(&data)?;
        if !was_clean {
            settle_files(&data).map_err(|e| io("cannot sync the files of", &data, &e))?;
        }
        sync_directory(path)?;
        Ok(directory)
    }

    fn lock(dir: &Path) -> Result<File, StoreError> {
        let path = dir.join("LOCK");
        let mut file = OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .open(&path)
            .map_err(|e| io("cannot open", &path, &e))?;
        match file.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => {
                let mut pid = String::new();
                let by = match file.read_to_string(&mut pid) {
                    Ok(_) if !pid.trim().is_empty() => format!("process {}", pid.trim()),
                    _ => "another process".to_owned(),
                };
                return Err(StoreError::Refused(format!("{} is in use by {by}", dir.display())));
            }
            Err(TryLockError::Error(e)) => return Err(io("cannot lock", &path, &e)),
        }
        let written = file
            .set_len(0)
            .and_then(|()| file.rewind())
            .and_then(|()| writeln!(file, "{}", std::process::id()));
        written.map_err(|e| io("cannot write", &path, &e))?;
        Ok(file)
    }

    fn check_format(dir: &Path, what: &str, format: u32) -> Result<(), StoreError> {
        let path = dir.join("FORMAT");
        let refuse = |text: String| Err(StoreError::Refused(format!("{}: {text}", dir.display())));
        let text = match fs::read_to_string(&path) {
            Ok(text) => text,
            Err(e) if e.kind() == std::io::ErrorKind::NotFound => {
                let data = dir.join("data");
                if data.exists() {
                    return refuse(format!(
                        "there is data but no FORMAT file; not a {what} store of Meridian"
                    ));
                }
                let new = dir.join("FORMAT.new");
                let written = File::create(&new).and_then(|mut f| {
                    writeln!(f, "meridian {what} {format}")?;
                    f.sync_all()
                });
                written.and_then(|()| fs::rename(&new, &path)).map_err(|e| io("cannot write", &path, &e))?;
                return sync_directory(dir);
            }
            Err(e) => return Err(io("cannot read", &path, &e)),
        };
        let mut words = text.split_whitespace();
        match (words.next(), words.next(), words.next().map(str::parse::<u32>)) {
            (Some("meridian"), Some(kind), Some(Ok(found))) if kind == what => {
                if found == format {
                    return Ok(());
                }
                refuse(format!("store format {found}, this build reads {format}"))
            }
            _ => refuse(format!("FORMAT says {:?}, not a {what} store of Meridian", text.trim())),
        }
    }

    /// Where the engine's own files are.
    pub(crate) fn data(&self) -> PathBuf {
        self.path.join("data")
    }
    /// What its file system has left for a process without privileges.
    pub(crate) fn room(&self) -> Result<Room, StoreError> {
        room_at(&self.path)
    }
    /// Whether the last process closed it after it had made everything durable.
    pub(crate) fn was_clean(&self) -> bool {
        self.was_clean
    }
    /// Says that everything is durable; only when no write can follow.
    pub(crate) fn mark_clean(&self) -> Result<(), StoreError> {
        let path = self.path.join("CLEAN");
        File::create(&path).and_then(|f| f.sync_all()).map_err(|e| io("cannot write", &path, &e))?;
        sync_directory(&self.path)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refusal(r: Result<Directory, StoreError>) -> String {
        match r {
            Err(StoreError::Refused(text)) => text,
            Err(e) => panic!("{e}"),
            Ok(_) => panic!("was not refused"),
        }
    }

    #[test]
    fn a_second_opener_is_refused_with_the_holders_process_id() {
        let dir = tempfile::tempdir().unwrap();
        let held = Directory::open(dir.path(), "state", 1).unwrap();
        let text = refusal(Directory::open(dir.path(), "state", 1));
        assert!(text.contains(&format!("in use by process {}", std::process::id())), "{text}");
        drop(held);
        Directory::open(dir.path(), "state", 1).unwrap();
    }

    #[test]
    fn another_format_or_kind_is_refused_by_name() {
        let dir = tempfile::tempdir().unwrap();
        drop(Directory::open(dir.path(), "state", 7).unwrap());
        let text = refusal(Directory::open(dir.path(), "state", 1));
        assert!(text.contains("store format 7, this build reads 1"), "{text}");
        assert!(refusal(Directory::open(dir.path(), "log", 7)).contains("not a log store"));
    }

    #[test]
    fn only_the_owner_enters_a_new_or_an_old_directory() {
        let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
        let volume = tempfile::tempdir().unwrap();
        fs::set_permissions(volume.path(), Permissions::from_mode(0o775)).unwrap();
        let state = volume.path().join("store/state");

        drop(Directory::open(&state, "state", 1).unwrap());
        assert_eq!([mode(volume.path()), mode(state.parent().unwrap()), mode(&state)], [0o775, 0o700, 0o700]);

        for given in [0o755, 0o2770] {
            fs::set_permissions(&state, Permissions::from_mode(given)).unwrap();
            drop(Directory::open(&state, "state", 1).unwrap());
            assert_eq!(mode(&state), 0o700);
        }
    }

    #[test]
    fn a_stop_is_clean_only_if_it_was_marked_since_the_last_open() {
        let dir = tempfile::tempdir().unwrap();
        let open = || Directory::open(dir.path(), "state", 1).unwrap();
        assert!(!open().was_clean());
        open().mark_clean().unwrap();
        assert!(open().was_clean());
        assert!(!open().was_clean());
    }
}
