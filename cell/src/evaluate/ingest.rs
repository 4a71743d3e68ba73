//! Ingest: a block of versions of the past, for an index that nobody reads yet.
//!
//! ```text
//! at the key            what is done                      named in the reply
//! nothing, older only   the version is written            no
//! the same version      nothing: a repetition             no
//! a newer one, intent   the version is written below it   yes
//! a lock in memory      it is waited for
//! same time, other      nothing                           yes, with that value
//! ```
//! The index's writers keep it right from before the block's timestamp on, so whatever is newer is right; only a unique
//! index must look again at the keys that are named. The blocks of other indexes are written without a look.

use super::{Evaluator, Stop};
use crate::{concurrency::lock_table::Want, mvcc::Walk};
use kv::{
    KvError, Reply,
    command::{Keyspace, WriteIter},
    mvcc::{self, LockStrength::Exclusive},
    reply::{Contested, IngestReply},
    request::Ingest,
};

impl Evaluator<'_> {
    pub(super) fn ingest(&mut self, r: &Ingest) -> Result<Reply, Stop> {
        let at = self.input.header.timestamp;
        self.out.adds_data = true;
        let count = r.check(at).map_err(|e| KvError::invalid(e.to_string()))?;
        if r.is_uncontested || count == 0 {
            self.workspace.put_versions(&r.versions, count);
            return Ok(Reply::Ingest(IngestReply::default()));
        }

        let mut contested = Vec::new();
        let reader = self.input.reader;
        let mut walk = Walk::new(reader, &r.span);
        // Who has locked a key and found nothing there will write without looking again.
        let has_locks = !self.input.locks.is_empty();
        if !has_locks && walk.is_free().map_err(|e| self.stop(e, Exclusive))? {
            self.workspace.put_versions(&r.versions, count);
            return Ok(Reply::Ingest(IngestReply { contested }));
        }
        for write in WriteIter::new(&r.versions) {
            let write = write.map_err(Self::bad_row)?;
            let (key, _) = mvcc::split_version_key(write.key).map_err(Self::bad_row)?;
            let (key, value) = (r.versions.slice_ref(key), write.value.unwrap_or_default());
            if has_locks
                && let Some(conflict) =
                    self.input.locks.conflict(&key, self.input.asker, Want::Lock(Exclusive))
            {
                return Err(Stop::Conflict { conflicts: vec![conflict], want: Want::Lock(Exclusive) });
            }
            let found = walk.find(&key).map_err(|e| self.stop(e, Exclusive))?;
            let mut is_contested = found.lock.is_some();
            let mut other = None;
            if let Some((newest, _)) = found.newest.filter(|(ts, _)| *ts >= at) {
                is_contested |= newest > at;
                if let Some(there) = walk.version(&key, at).map_err(|e| self.stop(e, Exclusive))? {
                    let same = mvcc::encode_version(there.as_deref()) == value;
                    if !same {
                        (is_contested, other) = (true, Some(there.unwrap_or_default()));
                    }
                    if is_contested {
                        contested.push(Contested { key, other });
                    }
                    continue;
                }
            }
            self.workspace.put(Keyspace::Versions, write.key, value);
            if is_contested {
                contested.push(Contested { key, other });
            }
        }
        Ok(Reply::Ingest(IngestReply { contested }))
    }
}
