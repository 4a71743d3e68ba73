//! What a file is for, by its path. The search reads every file alike; this says only what a find there means.

/// Says it of a path below a cell's directory, given by its components.
pub type Layout = fn(&[&str]) -> FileRole;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileRole {
    /// One of the cell's own folders. It may be a link to another disk.
    Folder,
    /// A table, a journal or a log file.
    Engine,
    /// The segment with this number.
    Segment(u64),
    /// Locks, markers, lists of tables: no rows.
    Bookkeeping,
    /// A compiled policy module, if the check of `Auditor::with_module_check` accepts its content.
    Module,
    /// A temporary file of a query.
    Spill,
    /// The cell would not have written it.
    Foreign,
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

fn is_numbered(name: &str, ending: &str) -> bool {
    name.strip_suffix(ending).is_some_and(is_number)
}

impl FileRole {
    /// Of a path below the directory of a `FjallStore`.
    pub fn in_state(path: &[&str]) -> FileRole {
        let lists_tables = |name: &str| {
            name == "current" || name.starts_with(".tmp") || name.strip_prefix('v').is_some_and(is_number)
        };
        match path {
            ["data", "lock" | "version"] => FileRole::Bookkeeping,
            ["data", name] if is_numbered(name, ".jnl") => FileRole::Engine,
            ["data", "keyspaces", id, name] if is_number(id) && lists_tables(name) => FileRole::Bookkeeping,
            ["data", "keyspaces", id, "tables", name] if is_number(id) && is_number(name) => FileRole::Engine,
            _ => FileRole::in_directory(path),
        }
    }

    /// Of a path below the directory of a `RaftEngineLog`.
    pub fn in_log(path: &[&str]) -> FileRole {
        let endings = [".raftlog", ".raftlog.reserved", ".rewrite"];
        match path {
            ["data", "LOCK"] => FileRole::Bookkeeping,
            ["data", name] if endings.iter().any(|ending| is_numbered(name, ending)) => FileRole::Engine,
            _ => FileRole::in_directory(path),
        }
    }

    /// Of a path below a `SegmentDirectory`.
    pub fn in_segments(path: &[&str]) -> FileRole {
        match path {
            [] => FileRole::Folder,
            [name] => {
                let number = name.strip_suffix(".segment").and_then(|number| number.parse().ok());
                number.map_or(FileRole::Foreign, FileRole::Segment)
            }
            _ => FileRole::Foreign,
        }
    }

    /// What `store::directory` makes for either engine.
    fn in_directory(path: &[&str]) -> FileRole {
        match path {
            [] | ["data"] => FileRole::Folder,
            ["LOCK" | "FORMAT" | "FORMAT.new" | "CLEAN"] => FileRole::Bookkeeping,
            _ => FileRole::Foreign,
        }
    }
}
