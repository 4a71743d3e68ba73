//! Turns writes of locks into writes of pages and their bitmaps.
//!
//! A write takes its key out of every page that has it, so a log that is applied again leaves the same locks.
//!
//! All ranges of a cell share the lock of the pages.

use super::{
    PagedStore,
    page::{Content, Page},
};
use crate::seam::StoreError;
use kv::{
    Bytes,
    command::{Keyspace, Write, WriteBatch},
    intent_page::IntentPage,
    key,
};
use std::{collections::BTreeMap, sync::Arc};

impl PagedStore {
    pub(super) fn concerns_pages(&self, batches: &[&WriteBatch]) -> bool {
        let directory = self.directory(Keyspace::Locks);
        let is_paged = |key| directory.as_ref().is_some_and(|all| all.candidates(key).next().is_some());
        let mut writes = batches.iter().flat_map(|batch| batch.iter()).flatten();
        writes.any(|write| {
            write.keyspace == Keyspace::Locks && (IntentPage::of(&write).is_some() || is_paged(write.key))
        })
    }

    pub(super) fn write_with_pages(&self, batches: &[&WriteBatch]) -> Result<(), StoreError> {
        let _alone = self.changing.lock();

        let singles = Vec::with_capacity(batches.iter().map(|batch| batch.len()).sum());
        let mut change = Change { singles, ..Change::default() };
        for write in batches.iter().flat_map(|batch| batch.iter()) {
            runtime::background::step();
            let write = write.map_err(|e| StoreError::Corrupt(format!("write batch: {e}")))?;
            if let Some(page) = IntentPage::of(&write) {
                change.settle_singles(self)?;
                change.add_page(self, page, write.value.unwrap_or_default());
            } else if write.keyspace == Keyspace::Locks {
                change.singles.push(Single { write, is_needed: true });
            } else {
                pass_on(&write, &mut change.out);
            }
        }
        change.settle_singles(self)?;

        let Change { mut out, changed, .. } = change;
        changed.values().for_each(|(page, content)| page.save(content, &mut out));
        self.inner.write(&[&out])?;

        let spent = changed.values().filter(|(page, content)| page.is_spent(content));
        self.change_directory(|directory| spent.for_each(|(page, _)| directory.remove(page)));
        Ok(())
    }
}

struct Single<'a> {
    write: Write<'a>,
    /// The deletion of an intent that only a page has needs no tombstone.
    is_needed: bool,
}

/// One write of the store under way.
#[derive(Default)]
struct Change<'a> {
    out: WriteBatch,
    /// Writes of single locks since the last page.
    singles: Vec<Single<'a>>,
    /// Values of the pages that are not in the store yet.
    added: BTreeMap<u64, &'a [u8]>,
    changed: BTreeMap<u64, (Arc<Page>, Content)>,
    /// Whether `out` holds a page as single rows.
    has_expanded: bool,
}

impl<'a> Change<'a> {
    fn add_page(&mut self, store: &PagedStore, intents: IntentPage<'_>, value: &'a [u8]) {
        match Page::new(0, intents).and_then(|page| store.change_directory(|directory| directory.add(page))) {
            Some(page) => {
                page.put(value, &mut self.out);
                self.added.insert(page.id, value);
            }
            None => {
                intents.expand(&mut self.out);
                self.has_expanded = true;
            }
        }
    }

    fn settle_singles(&mut self, store: &PagedStore) -> Result<(), StoreError> {
        let mut singles = std::mem::take(&mut self.singles);
        singles.sort_by_key(|single| single.write.key);

        let directory = store.directory(Keyspace::Locks).unwrap_or_default();
        for layer in &directory.layers {
            let mut rest = &mut singles[..];
            while let Some(page) = rest.first().and_then(|single| layer.reaching(single.write.key)) {
                let start = rest.partition_point(|single| page.first > single.write.key);
                let end = rest.partition_point(|single| page.last >= single.write.key);
                self.take_out(store, page, &mut rest[start..end])?;
                rest = &mut rest[end..];
                runtime::background::offer_core();
            }
        }

        singles
            .iter()
            .filter(|single| single.is_needed)
            .for_each(|single| pass_on(&single.write, &mut self.out));
        Ok(())
    }

    /// Takes the keys of sorted writes out of a page.
    fn take_out(
        &mut self,
        store: &PagedStore,
        page: &Arc<Page>,
        singles: &mut [Single<'_>],
    ) -> Result<(), StoreError> {
        if !singles.iter().any(|single| page.may_have(single.write.key)) {
            return Ok(());
        }
        let earlier = self.changed.remove(&page.id).map(|(_, content)| content);
        let was_changed = earlier.is_some();
        let added = || self.added.get(&page.id).map(|value| page.content(Bytes::copy_from_slice(value)));
        let content =
            earlier.or_else(added).map_or_else(|| page.load(&*store.inner), |content| Ok(Some(content)))?;
        let Some(mut content) = content else { return Ok(()) };

        let may_have_rows = self.has_expanded
            || store.inner.first(Keyspace::Locks, &page.first, &key::next(&page.last))?.is_some();
        let (mut singles, mut taken) = (singles.iter_mut().peekable(), Vec::new());
        for (at, intent) in content.live() {
            while singles.next_if(|single| single.write.key < intent.key).is_some() {}
            if let Some(single) = singles.next_if(|single| single.write.key == intent.key) {
                single.is_needed = may_have_rows || single.write.value.is_some();
                taken.push(at);
            }
        }

        if taken.is_empty() && !was_changed {
            page.make_filter(&content);
            return Ok(());
        }
        taken.into_iter().for_each(|at| content.remove(at));
        self.changed.insert(page.id, (page.clone(), content));
        Ok(())
    }
}

fn pass_on(write: &Write<'_>, out: &mut WriteBatch) {
    match write.value {
        Some(value) => out.put(write.keyspace, write.key, value),
        None => out.delete(write.keyspace, write.key),
    }
}
