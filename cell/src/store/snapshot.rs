//! Snapshots that show every batch whole or not at all, and that take bounded memory however long they live.
//!
//! A flush or compaction that ends takes a sequence number and makes it visible, also while a batch with a lower one is half
//! inserted. A snapshot of that moment must wait for the batch, which holds the journal's lock.
//!
//! While one of fjall's snapshots is open, fjall keeps every later version of each tree with its memtables, so all that is written
//! meanwhile stays in memory. Writers therefore *detach* the open snapshots: each takes the one version of each tree that it reads, and
//! closes fjall's snapshot. Most snapshots end before that. They need no exclusive locks, and their point reads use the bloom filters.

use super::{FjallStore, bounds, bytes, is_empty_range, read_error, rows, store_error};
use crate::seam::{Pairs, StateReader, StoreError};
use fjall::{AbstractTree, PersistMode, Readable, SeqNo, Slice};
use kv::{Bytes, command::Keyspace, key};
use lsm_tree::Tree;
use parking_lot::{Mutex, RwLock};
use std::sync::{
    Arc, Weak,
    atomic::{AtomicUsize, Ordering::SeqCst},
};

/// The open snapshots are detached whenever so many bytes have been written.
const DETACH_EVERY_BYTES: usize = 1 << 20;

impl FjallStore {
    pub(super) fn whole_snapshot(&self) -> FjallSnapshot {
        let snapshot = self.database().snapshot();

        // It sees what lies below its number. The last of these has published itself, so it is whole.
        if snapshot.seqno() > self.whole_below.load(SeqCst) + 1 {
            if let Err(error) = self.database().persist(PersistMode::Buffer) {
                self.poison(store_error(error));
            }
            self.whole_below.fetch_max(snapshot.seqno(), SeqCst);
        }

        let view = Arc::new(RwLock::new(View::Attached(Arc::new(snapshot))));
        self.snapshots.add(&view);
        FjallSnapshot { view, keyspaces: self.keyspaces.clone() }
    }
}

/// Reads `[start, end)` of one version of a tree, forwards or in reverse. It is a closure because lsm-tree does not export that type.
type ReadVersion = Box<dyn Fn(&[u8], &[u8], bool) -> Pairs<'static> + Send + Sync>;

enum View {
    Attached(Arc<fjall::Snapshot>),
    Detached([ReadVersion; Keyspace::ALL.len()]),
}

/// The snapshots of a store that are still attached.
#[derive(Default)]
pub(super) struct AttachedSnapshots {
    views: Mutex<Vec<Weak<RwLock<View>>>>,
    written_bytes: AtomicUsize,
}

impl AttachedSnapshots {
    fn add(&self, view: &Arc<RwLock<View>>) {
        let mut views = self.views.lock();
        // The list grows only if all its snapshots are open.
        if views.len() == views.capacity() {
            views.retain(|view| view.strong_count() > 0);
        }
        views.push(Arc::downgrade(view));
    }

    pub fn before_write(&self, bytes: usize, keyspaces: &[fjall::Keyspace; Keyspace::ALL.len()]) {
        if self.written_bytes.fetch_add(bytes, SeqCst) % DETACH_EVERY_BYTES + bytes < DETACH_EVERY_BYTES {
            return;
        }

        let views = std::mem::take(&mut *self.views.lock());
        for view in views.iter().filter_map(Weak::upgrade) {
            let seqno = match &*view.read() {
                View::Attached(snapshot) => snapshot.seqno(),
                View::Detached(_) => unreachable!("a snapshot leaves the list before it is detached"),
            };
            let versions = Keyspace::ALL.map(|keyspace| pin(keyspace, &keyspaces[keyspace as usize], seqno));
            *view.write() = View::Detached(versions);
        }
    }
}

/// Keeps the memtables and files that a snapshot reads. fjall's snapshot at `seqno` must still be open.
fn pin(keyspace: Keyspace, stored: &fjall::Keyspace, seqno: SeqNo) -> ReadVersion {
    let version = stored.tree.get_version_history_lock().get_version_for_snapshot(seqno);
    Box::new(move |start: &[u8], end: &[u8], reverse: bool| -> Pairs<'static> {
        if is_empty_range(start, end) {
            return Box::new(std::iter::empty());
        }

        let (start, end) = bounds(start, end);
        let span = (start.map(Slice::from), end.map(Slice::from));
        let found = Tree::create_internal_range::<Slice, _>(version.clone(), &span, seqno, None)
            .map(|row| row.map(|row| (row.key.user_key, row.value)));
        if reverse { rows::pairs(keyspace, found.rev()) } else { rows::pairs(keyspace, found) }
    })
}

pub(super) struct FjallSnapshot {
    view: Arc<RwLock<View>>,
    keyspaces: [fjall::Keyspace; Keyspace::ALL.len()],
}

impl StateReader for FjallSnapshot {
    fn get(&self, keyspace: Keyspace, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        // A writer must be able to detach the view while this read waits for the disk.
        let attached = match &*self.view.read() {
            View::Attached(snapshot) => Some(snapshot.clone()),
            View::Detached(_) => None,
        };
        if let Some(snapshot) = attached {
            let found = snapshot.get(&self.keyspaces[keyspace as usize], key);
            return Ok(found.map_err(|e| read_error(keyspace, e))?.map(bytes));
        }
        Ok(self.first(keyspace, key, &key::next(key))?.map(|(_, value)| value))
    }

    fn range<'a>(&'a self, keyspace: Keyspace, start: &[u8], end: &[u8], reverse: bool) -> Pairs<'a> {
        let stored = &self.keyspaces[keyspace as usize];
        match &*self.view.read() {
            View::Attached(snapshot) => {
                rows::range((keyspace, stored), (start, end), snapshot.seqno(), reverse)
            }
            View::Detached(versions) => versions[keyspace as usize](start, end, reverse),
        }
    }
}
