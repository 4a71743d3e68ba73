//! Searches the index of an exclusion constraint for a rival of one entry.
//!
//! A plain scan finds committed and own entries, and is what the commit proves. It pushes other writers out of its way, so it does not
//! see what they have yet to commit. A locking scan of the *gaps* between the found entries does: it finds nothing to lock, and names
//! the key of an intent instead of waiting for it. That key tells whether the writer is a rival, so nobody waits for one who is not.

use super::rule::{Entry, Others, Own, Place, Rule};
use futures::future::{TryFutureExt, join_all};
use kv::mvcc::LockStrength;
use kv::request::WaitPolicy;
use kv::{Key, Span, key::next};
use std::collections::BTreeSet;
use txn::{ScanOptions, ScanPage, Transaction, TxnError, Values};

const PAGE_KEYS: u64 = 1_000;
/// A writer whose intent lasts this long is probably not committing. It must be less than the wait before a range pushes the writer.
const OPEN_WRITER_AFTER_MS: u64 = 10;
/// Harmless intents that one look into gaps passes one by one. After that it passes a page of the same writer's intents at a time.
const INTENTS_PASSED_MAX: usize = 16;
/// Pages that it passes. A rival behind more is noticed only by the commit.
const PAGES_PASSED_MAX: usize = 1_024;
/// Gaps of one request: those of a page, and of the intents that are passed one by one.
const GAPS_MAX: usize = PAGE_KEYS as usize + 1 + INTENTS_PASSED_MAX;

/// Which rivals a search is for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Rivals {
    Visible,
    AlsoUncommitted,
    /// Also writers that search at the same moment. The own entries are sent before the look into gaps.
    AlsoSimultaneous,
}

pub(super) struct Search<'a> {
    pub rule: &'a Rule<'a>,
    pub txn: &'a Transaction,
    pub own: Own,
    pub others: Others,
    pub rivals: Rivals,
}

/// The result of scanning one place.
enum Scanned {
    Rival(Key),
    /// No rival is visible. These gaps are looked into once the own entries are sent.
    Gaps(Vec<Span>),
}

impl Search<'_> {
    /// For each entry, the key of a rival. If some entry has one, those of others may be missing.
    pub async fn rivals_of(&self, entries: &[Entry]) -> Result<Vec<Option<Key>>, TxnError> {
        let mut scans = Vec::new();
        for (number, entry) in entries.iter().enumerate() {
            for place in self.rule.places(entry, self.own, self.others) {
                scans.push(self.look_in(entry, place).map_ok(move |scanned| (number, scanned)));
            }
        }

        // None is dropped half way, for a scan may be sending the transaction's writes.
        let (mut rivals, mut looks) = (vec![None::<Key>; entries.len()], Vec::new());
        for result in join_all(scans).await {
            let (number, scanned) = result?;
            match scanned {
                Scanned::Rival(key) => rivals[number] = rivals[number].take().or(Some(key)),
                Scanned::Gaps(spans) => {
                    looks.push(self.look_into_gaps(&entries[number], spans).map_ok(move |key| (number, key)))
                }
            }
        }

        if self.rivals == Rivals::AlsoSimultaneous && rivals.iter().all(Option::is_none) {
            self.send_entries().await?;
            for result in join_all(looks).await {
                let (number, key) = result?;
                rivals[number] = rivals[number].take().or(key);
            }
        }
        Ok(rivals)
    }

    /// Lays the intents above the writers that the plain scans have pushed, whose serializable commits would otherwise meet them.
    /// The gaps are then read above the intents, so that a writer who comes later cannot commit below these.
    async fn send_entries(&self) -> Result<(), TxnError> {
        self.txn.look_at_present().await?;
        self.txn.flush().await?;
        self.txn.look_at_present().await
    }

    fn is_rival(&self, entry: &Entry, key: &Key) -> bool {
        self.rule.entry(key).is_some_and(|other| self.rule.conflict(entry, &other))
    }

    async fn look_in(&self, entry: &Entry, place: Place) -> Result<Scanned, TxnError> {
        let (span, reverse, keys_max) = match place {
            Place::Anywhere(span) => (span, false, PAGE_KEYS),
            Place::Last(span) => (span, true, 1),
        };

        let mut unread = Some(span).filter(|span| span.start < span.end);
        while let Some(span) = unread.take() {
            let options = ScanOptions { reverse, keys_max, values: Values::None, ..Default::default() };
            // Rivals must find the own entries as intents, and a merged scan could read past the nearest entry.
            self.txn.flush_for(std::slice::from_ref(&span)).await?;
            let (page, has_met_writer) = self.scan(&span, options).await?;
            let keys = || page.rows.iter().map(|row| &row.key);
            if let Some(rival) = keys().find(|key| self.is_rival(entry, key)) {
                return Ok(Scanned::Rival(rival.clone()));
            }

            let read = match (reverse, keys().next(), &page.resume) {
                (true, Some(last), _) => Span::new(last.clone(), span.end),
                (true, None, Some(rest)) => Span::new(rest.end.clone(), span.end),
                (false, _, Some(rest)) => Span::new(span.start, rest.start.clone()),
                (_, _, None) => span,
            };
            unread = page.resume.clone().filter(|_| !reverse || page.rows.is_empty());

            if self.rivals == Rivals::AlsoSimultaneous {
                // A waiter should have no intent in the span that its rival has read, where it could fail a serializable commit.
                if has_met_writer
                    && let Some(rival) = self.look_into_gaps(entry, gaps(read.clone(), keys())).await?
                {
                    return Ok(Scanned::Rival(rival));
                }
                // Only the gaps of the last page wait, which bounds their memory.
                if unread.is_none() {
                    return Ok(Scanned::Gaps(gaps(read, keys())));
                }
                self.txn.flush().await?;
            }
            if self.rivals != Rivals::Visible
                && let Some(rival) = self.look_into_gaps(entry, gaps(read, keys())).await?
            {
                return Ok(Scanned::Rival(rival));
            }
        }
        Ok(Scanned::Gaps(Vec::new()))
    }

    /// Reads a page without locks. In a search that sends its entries, it also tells whether an open writer was in the way.
    async fn scan(&self, span: &Span, options: ScanOptions) -> Result<(ScanPage, bool), TxnError> {
        let lock_timeout_ms = (self.rivals == Rivals::AlsoSimultaneous).then_some(OPEN_WRITER_AFTER_MS);
        match self.txn.scan(span.clone(), ScanOptions { lock_timeout_ms, ..options.clone() }).await {
            Err(TxnError::LockTimeout { .. }) if lock_timeout_ms.is_some() => {
                Ok((self.txn.scan(span.clone(), options).await?, true))
            }
            page => Ok((page?, false)),
        }
    }

    async fn look_into_gaps(&self, entry: &Entry, spans: Vec<Span>) -> Result<Option<Key>, TxnError> {
        let (mut batches, mut passed) = (vec![spans], 0);
        while let Some(spans) = batches.pop().filter(|_| passed < INTENTS_PASSED_MAX + PAGES_PASSED_MAX) {
            let (lock, wait) = (LockStrength::Share, WaitPolicy::Error);
            let options = ScanOptions { lock, wait, values: Values::None, ..Default::default() };
            match self.txn.scan_many(&spans, options).await {
                Ok(pages) => {
                    let mut keys = pages.into_iter().flat_map(|page| page.rows).map(|row| row.key);
                    if let Some(rival) = keys.find(|key| self.is_rival(entry, key)) {
                        return Ok(Some(rival));
                    }
                }
                Err(TxnError::LockNotAvailable { key, .. }) if self.is_rival(entry, &key) => {
                    return Ok(Some(key));
                }
                Err(TxnError::LockNotAvailable { key, holder }) => {
                    let mut harmless = BTreeSet::from([key]);
                    if passed >= INTENTS_PASSED_MAX {
                        // Possible rivals stay in the gaps, because only the locking scan knows whether they are intents.
                        let listed = self.txn.keys_seen_by(holder, &spans, PAGE_KEYS).await?;
                        harmless.extend(listed.into_iter().filter(|key| !self.is_rival(entry, key)));
                    }
                    passed += 1;

                    let split =
                        |span: &Span| gaps(span.clone(), harmless.range::<Key, _>(&span.start..&span.end));
                    let rest: Vec<Span> = spans.iter().flat_map(split).collect();
                    batches.extend(rest.chunks(GAPS_MAX).rev().map(<[Span]>::to_vec));
                }
                Err(error) => return Err(error),
            }
        }
        Ok(None)
    }
}

/// A span without those of some ascending keys that lie in it.
fn gaps<'k>(mut rest: Span, keys: impl Iterator<Item = &'k Key>) -> Vec<Span> {
    let mut gaps = Vec::new();
    for key in keys {
        if rest.contains(key) {
            gaps.push(Span { start: std::mem::replace(&mut rest.start, next(key)), end: key.clone() });
        }
    }
    gaps.push(rest);
    gaps.retain(|gap| gap.start < gap.end);
    gaps
}
