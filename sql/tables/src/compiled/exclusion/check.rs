//! What a writer does for its new entries in the index of an exclusion constraint: it searches for rivals, and waits for their fate.
//!
//! Every writer sends its entries as intents before it looks for uncommitted rivals, as PostgreSQL does. At least one of two rivals
//! then waits, and if both do, it is a deadlock. A writer that skipped this could fail the commit of a READ COMMITTED transaction.

use super::rule::{Entry, Others, Own, Rule};
use super::search::{Rivals, Search};
use crate::compiled::table::{IndexEntry, TableCodec};
use crate::error::SqlResult;
use datum::EvalContext;
use futures::future::BoxFuture;
use kv::Key;
use kv::key::INDEX_PREFIX_LEN;
use kv::mvcc::LockStrength;
use kv::request::WaitPolicy;
use planner::TableRef;
use std::slice::from_ref;
use std::sync::Arc;
use txn::{Recheck, Transaction, TxnError, Values};

/// Entries whose rivals are searched for at the same time.
const SEARCHED_TOGETHER: usize = 64;
/// How often a search begins again because the rival that it found has gone.
const ROUNDS_MAX: usize = 100;

/// When the transaction of a statement commits.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Commit {
    /// If that fails, the statement runs again unseen.
    Next,
    Later,
}

/// How a commit below SERIALIZABLE proves a search.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Proof {
    /// Any write to its spans fails the commit.
    Spans,
    /// After such a write it runs again, and only a rival fails the commit. All searches of the transaction must have a `Recheck` then.
    Recheck,
}

pub struct Checker<'a> {
    table: &'a TableRef,
    rule: Rule<'a>,
    txn: &'a Transaction,
}

impl<'a> Checker<'a> {
    pub fn new(table: &'a TableRef, index: &'a IndexEntry, txn: &'a Transaction) -> SqlResult<Checker<'a>> {
        Ok(Checker { table, rule: Rule::new(table, index)?, txn })
    }

    /// Checks all entries that the transaction has left unchecked, and gives the first one that has a rival, with that.
    pub async fn settle(&self, keys: &[Key], commit: Commit) -> SqlResult<Option<(Key, Key)>> {
        let proof = if commit == Commit::Later { Proof::Recheck } else { Proof::Spans };
        let found = self.first_conflict(keys, Others::Checked, proof, Rivals::AlsoSimultaneous).await?;
        if found.is_some() {
            // A duplicate key is told first.
            self.txn.end_statement().await?;
        } else if commit == Commit::Later {
            self.txn.flush().await?;
        }

        self.add_recheck(keys, proof);
        Ok(found)
    }

    fn add_recheck(&self, keys: &[Key], proof: Proof) {
        self.txn.note_searched_entries(keys);
        if proof == Proof::Recheck && self.txn.is_weak() {
            let searched =
                Searched { table: self.table.clone(), index_id: self.rule.index.id, keys: keys.to_vec() };
            self.txn
                .add_recheck(Arc::new(searched), keys.iter().map(|key| size_of::<Key>() + key.len()).sum());
        }
    }

    /// Checks entries that cannot wait for the end of a client's statement.
    ///
    /// # Errors
    /// 23P01; as reads and writes of the transaction.
    pub async fn check_now(&self, keys: &[Key]) -> SqlResult<()> {
        let others = if self.rule.index.may_defer { Others::MayWait } else { Others::Checked };
        let proof = if self.txn.has_rechecks() { Proof::Recheck } else { Proof::Spans };
        let found = self.first_conflict(keys, others, proof, Rivals::AlsoSimultaneous).await?;
        self.add_recheck(keys, proof);
        found.map_or(Ok(()), |(own, rival)| Err(self.violation(&own, &rival, &EvalContext::default())))
    }

    /// Checks the entries of stored rows in a new index.
    ///
    /// # Errors
    /// As `check_now`.
    pub fn check_stored(&'a self, keys: &'a [Key], ctx: &'a EvalContext) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let found =
                self.first_conflict(keys, Others::Checked, Proof::Spans, Rivals::AlsoUncommitted).await?;
            found.map_or(Ok(()), |(own, rival)| Err(self.rule.unfit(&own, &rival, ctx)))
        })
    }

    /// Whether an entry would have a rival if it were written. The statement must `settle` the index when it ends, whatever it writes.
    pub async fn is_taken(&self, key: &Key) -> SqlResult<bool> {
        let entries = Vec::from_iter(self.rule.entry(key));
        let reader = self.txn.with_own_writes().for_search();
        let search = self.search(&reader, Own::Proposed, Others::Checked);

        self.take_turn(&entries).await?;
        let Some((_, rival)) = self.lasting_rival(&search, &entries).await? else { return Ok(false) };
        self.txn.require_seen(from_ref(&rival)).await?;
        Ok(true)
    }

    pub fn violation(&self, own: &Key, rival: &Key, ctx: &EvalContext) -> crate::SqlError {
        self.rule.violation(own, rival, ctx)
    }

    fn search<'s>(&'s self, txn: &'s Transaction, own: Own, others: Others) -> Search<'s> {
        Search { rule: &self.rule, txn, own, others, rivals: Rivals::AlsoUncommitted }
    }

    fn first_conflict<'s>(
        &'s self,
        keys: &'s [Key],
        others: Others,
        proof: Proof,
        rivals: Rivals,
    ) -> BoxFuture<'s, SqlResult<Option<(Key, Key)>>> {
        Box::pin(async move {
            let reader = self.txn.with_own_writes();
            let reader = if proof == Proof::Recheck { reader.for_search() } else { reader };
            let search = Search { rivals, ..self.search(&reader, Own::Written, others) };

            for lot in still_written(&reader, keys).await?.chunks(SEARCHED_TOGETHER) {
                let entries: Vec<Entry> = lot.iter().filter_map(|key| self.rule.entry(key)).collect();
                if rivals == Rivals::AlsoSimultaneous && keys.len() == 1 {
                    self.take_turn(&entries).await?;
                }
                if let Some(found) = self.lasting_rival(&search, &entries).await? {
                    return Ok(Some(found));
                }
            }
            Ok(None)
        })
    }

    /// Lets writers who want the same slot at the same moment search one after the other.
    async fn take_turn(&self, entries: &[Entry]) -> Result<(), TxnError> {
        let keys: Vec<Key> = entries.iter().filter_map(|entry| self.rule.lock_key(entry)).collect();
        self.txn.are_there(&keys, true).await.map(drop)
    }

    /// An entry and its rival, which is committed or the transaction's own, and locked.
    fn lasting_rival<'s>(
        &'s self,
        search: &'s Search<'s>,
        entries: &'s [Entry],
    ) -> BoxFuture<'s, Result<Option<(Key, Key)>, TxnError>> {
        Box::pin(async move {
            for _ in 0..ROUNDS_MAX {
                self.txn.look_at_present().await?;
                let found = match first_rival(search, entries).await {
                    // A neighbour has committed during the search. A deferred check has no statement that could restart.
                    Err(TxnError::Restart { retry_at, .. })
                        if (search.rivals == Rivals::AlsoSimultaneous && self.txn.is_weak()
                            || self.txn.has_rechecks())
                            && self.txn.check().is_ok() =>
                    {
                        self.txn.set_commit_from(retry_at);
                        continue;
                    }
                    found => found?,
                };
                let Some((own, rival)) = found else { return Ok(None) };

                // The wait may move the read timestamp, which the search must not hold back.
                self.txn.look_at_present().await?;
                let locked = search.txn.lock_many(
                    from_ref(&rival),
                    Values::None,
                    LockStrength::Share,
                    WaitPolicy::Block,
                );
                if locked.await?.iter().any(|reply| reply.value.is_some()) {
                    return Ok(Some((own, rival)));
                }
            }
            Err(self
                .txn
                .retry(format!("{ROUNDS_MAX} rows that conflicted with a new one have come and gone")))
        })
    }
}

/// The keys that the transaction has not deleted since it wrote them.
async fn still_written<'k>(txn: &Transaction, keys: &'k [Key]) -> Result<Vec<&'k Key>, TxnError> {
    let mut written = Vec::with_capacity(keys.len());
    for lot in keys.chunks(SEARCHED_TOGETHER) {
        let there = txn.are_there(lot, false).await?;
        written.extend(lot.iter().zip(there).filter_map(|(key, is_there)| is_there.then_some(key)));
    }
    Ok(written)
}

async fn first_rival(search: &Search<'_>, entries: &[Entry]) -> Result<Option<(Key, Key)>, TxnError> {
    let rivals = search.rivals_of(entries).await?;

    // As in PostgreSQL, of two rows of one statement the later one is at fault.
    let found: Vec<_> =
        entries.iter().zip(rivals).filter_map(|(entry, rival)| Some((entry.key.clone(), rival?))).collect();
    let is_later = |at: usize| found[at + 1..].iter().all(|(own, _)| *own != found[at].1);
    Ok((0..found.len()).find(|at| is_later(*at)).map(|at| found[at].clone()))
}

/// Entries whose rivals a statement has searched for.
struct Searched {
    table: TableRef,
    index_id: u32,
    keys: Vec<Key>,
}

impl Searched {
    async fn have_rival(&self, txn: &Transaction) -> SqlResult<bool> {
        let Some(index) = self.table.descriptor.written_indexes().find(|index| index.id == self.index_id)
        else {
            return Ok(true);
        };
        let index = IndexEntry::new(&self.table, index)?;
        let rule = Rule::new(&self.table, &index)?;
        let search =
            Search { rule: &rule, txn, own: Own::Written, others: Others::Checked, rivals: Rivals::Visible };

        for lot in still_written(txn, &self.keys).await?.chunks(SEARCHED_TOGETHER) {
            let entries: Vec<Entry> = lot.iter().filter_map(|key| rule.entry(key)).collect();
            if first_rival(&search, &entries).await?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Repeats the searches for entries that a remote task has written to a table, or to the shapes into which it is being rewritten.
///
/// # Errors
/// As reads of the transaction.
pub async fn have_rival(codec: &TableCodec, txn: &Transaction, mut entries: Vec<Key>) -> SqlResult<bool> {
    entries.sort_unstable();

    let mut lists = Vec::new();
    for keys in entries.chunk_by(|a, b| a.get(..INDEX_PREFIX_LEN) == b.get(..INDEX_PREFIX_LEN)) {
        let has_keys =
            |index: &&IndexEntry| index.codec.parts().iter().any(|part| keys[0].starts_with(&part.prefix));
        let mut shapes = std::iter::once(codec).chain(codec.mirrors.iter().map(|mirror| mirror.codec()));
        let found =
            shapes.find_map(|shape| Some((shape.table.clone(), shape.indexes.iter().find(has_keys)?.id)));
        let Some((table, index_id)) = found else { return Ok(true) };
        lists.push(Searched { table, index_id, keys: keys.to_vec() });
    }

    for searched in lists {
        if searched.have_rival(&txn.for_search()).await? {
            return Ok(true);
        }
    }
    Ok(false)
}

impl Recheck for Searched {
    fn holds(&self, txn: Transaction) -> BoxFuture<'_, bool> {
        // A commit that is pushed proves these reads again. A new neighbour must then cause another recheck, not a failure.
        let txn = txn.for_search();
        Box::pin(async move { matches!(self.have_rival(&txn).await, Ok(false)) })
    }
}
