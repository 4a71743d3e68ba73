//! A scan of several indexes reads one after the other, and remembers the primary keys that it has met, so that each row comes once.
//!
//! If these become too many to hold, it reads the whole table for the rows that it has not met.

use super::ScanOp;
use crate::compiled::eval::Env;
use crate::compiled::table::Tables;
use crate::error::SqlResult;
use kv::Key;
use planner::plan::Scan;
use std::collections::HashSet;

/// Room for about half a million short keys.
const MET_BYTES_MAX: usize = 32 << 20;

/// One scan for each index, and last one of the whole table. `None`: as `ScanOp::compile`.
pub(super) fn compile(scan: &Scan, tables: &mut Tables) -> SqlResult<Option<ScanOp>> {
    let whole = scan.over_primary();
    let mut ops = Vec::new();
    for (index_id, spans) in scan.reads() {
        let index_join = index_id != whole.index_id;
        ops.push(ScanOp::compile(
            &Scan { index_id, index_join, spans: spans.to_vec(), ..whole.clone() },
            tables,
        )?);
    }
    ops.push(ScanOp::compile(&whole, tables)?);

    let Some(mut ops) = ops.into_iter().collect::<Option<Vec<_>>>() else { return Ok(None) };
    let first = ops.remove(0);
    Ok(Some(ScanOp { others: ops, ..first }))
}

/// How far a scan has come through its indexes.
#[derive(Default)]
pub(super) struct Progress {
    /// 0 for the scan's own index, and from 1 on for `ScanOp::others`.
    read: usize,
    /// Another read may follow.
    remembers: bool,
    met: HashSet<Key>,
    met_bytes: usize,
}

impl Progress {
    pub fn current<'s>(&self, scan: &'s ScanOp) -> &'s ScanOp {
        self.read.checked_sub(1).map_or(scan, |at| &scan.others[at])
    }

    /// Begins the first read.
    pub fn start(&mut self, scan: &ScanOp, env: Env<'_>) -> SqlResult<()> {
        // A search without terms rules out no row.
        let mut is_useless = false;
        for op in
            std::iter::once(scan).chain(&scan.others).filter(|op| !scan.others.is_empty() && op.is_inverted())
        {
            is_useless |= op.postings(env)?.is_none();
        }
        self.go_to(if is_useless { scan.others.len() } else { 0 }, scan);
        Ok(())
    }

    /// Says whether another read has begun. `has_ended`: the current one has no more entries.
    pub fn advance(&mut self, scan: &ScanOp, has_ended: bool) -> bool {
        if !self.remembers || !has_ended && self.met_bytes <= MET_BYTES_MAX {
            return false;
        }
        self.go_to(if has_ended { self.read + 1 } else { scan.others.len() }, scan);
        true
    }

    fn go_to(&mut self, read: usize, scan: &ScanOp) {
        (self.read, self.remembers) = (read, read + 1 < scan.others.len());
    }

    /// Whether no earlier read has met the row with this primary key.
    pub fn is_new(&mut self, key: &Key) -> bool {
        if !self.remembers {
            return self.met.is_empty() || !self.met.contains(key);
        }
        // The key may be a slice of a whole page.
        let is_new = self.met.insert(Key::copy_from_slice(key));
        self.met_bytes += usize::from(is_new) * (size_of::<Key>() + key.len());
        is_new
    }
}
