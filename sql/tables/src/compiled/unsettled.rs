//! Entries of deferrable unique constraints that wait for their check.
//!
//! A statement puts such an entry at a *distinct key*: the index's columns, followed by the row's primary key. Any number of rows can
//! share the columns that way, and readers find them all by their span. The check *settles* the entry: it moves it to the unique
//! key, by the same conditional write as in any unique index.
//!
//! Invariant: a transaction settles all its entries before it commits. So jobs and other transactions see an ordinary unique index.
//!
//! The new entries of a searched exclusion constraint wait in the same lists, at their own keys, for the checks of `exclusion`.

use super::exclusion::{Checker, Commit};
use super::table::{IndexEntry, TableCodec};
use crate::error::{SqlError, SqlResult, SqlState};
use catalog::IndexDescriptor;
use catalog::foreign_key::Timing;
use datum::{Datum, EvalContext};
use kv::{Key, Span};
use planner::TableRef;
use txn::{Transaction, TxnError};

/// Bytes of the keys of a transaction that wait for a check.
const KEY_BYTES_MAX: usize = 256 << 20;
/// Entries that are read together.
const SETTLED_TOGETHER: usize = 512;

/// The entries of one statement, by index.
#[derive(Default)]
pub struct Unsettled {
    lists: Vec<EntryList>,
    bytes: usize,
}

#[derive(Clone)]
pub struct EntryList {
    pub table: TableRef,
    pub index: IndexDescriptor,
    /// Distinct keys, each with the length of its unique key. The entry may have gone since, and a key may come twice.
    keys: Vec<(Key, usize)>,
    /// The number of each statement that has deferred some of the keys, with the position of its first one.
    starts: Vec<(u64, usize)>,
    bytes: usize,
    /// All are of rows that ON CONFLICT DO NOTHING has let in, so a conflict is not the statement's fault.
    would_yield: bool,
    /// The index is of a reshard's shape that is not in force. The check of the other shape's list holds for it too.
    is_mirrored: bool,
}

impl Unsettled {
    pub fn is_empty(&self) -> bool {
        self.lists.is_empty()
    }

    pub fn take(&mut self) -> Vec<EntryList> {
        std::mem::take(self).lists
    }

    /// Adds later entries, to the list of their index if there is one.
    pub fn absorb(&mut self, lists: Vec<EntryList>) {
        for later in lists {
            self.bytes += later.bytes;
            match self.lists.iter_mut().find(|list| list.is_of(&later.table, later.index.id)) {
                Some(list) => {
                    let offset = list.keys.len();
                    list.starts.extend(later.starts.into_iter().map(|(number, at)| (number, offset + at)));
                    list.keys.extend(later.keys);
                    list.bytes += later.bytes;
                    list.would_yield &= later.would_yield;
                    (list.table, list.index) = (later.table, later.index);
                }
                None => self.lists.push(later),
            }
        }
    }

    /// Notes a new entry, and gives the distinct key at which the caller must write it. `None`: its check cannot wait.
    pub(super) fn note(
        &mut self,
        table: &TableRef,
        index: &IndexEntry,
        key: &[u8],
        row: &[Datum],
    ) -> SqlResult<Option<Key>> {
        let descriptor = Some(written_index(table, index)?).filter(|index| may_wait(table, index));
        let Some((descriptor, distinct)) = descriptor.zip(index.codec.distinct_key(key, row)) else {
            return Ok(None);
        };

        self.push(table, descriptor, distinct.clone(), key.len())?;
        Ok(Some(distinct))
    }

    /// As `note`, for the shape of a reshard that is not in force.
    pub(super) fn note_mirrored(
        &mut self,
        table: &TableRef,
        index: &IndexEntry,
        key: &[u8],
        row: &[Datum],
    ) -> SqlResult<Option<Key>> {
        let distinct = self.note(table, index, key, row)?;
        if distinct.is_some() {
            self.list_of(table, written_index(table, index)?).is_mirrored = true;
        }
        Ok(distinct)
    }

    /// Notes a new entry of a searched exclusion constraint.
    pub(super) fn note_searched(
        &mut self,
        table: &TableRef,
        index: &IndexEntry,
        key: &[u8],
    ) -> SqlResult<()> {
        self.push(table, written_index(table, index)?, Key::copy_from_slice(key), key.len())
    }

    /// Notes that ON CONFLICT DO NOTHING searches an exclusion constraint before it writes.
    pub(super) fn note_arbiter(&mut self, table: &TableRef, index: &IndexEntry) -> SqlResult<()> {
        self.list_of(table, written_index(table, index)?).would_yield = true;
        Ok(())
    }

    fn push(&mut self, table: &TableRef, index: &IndexDescriptor, key: Key, length: usize) -> SqlResult<()> {
        let bytes = size_of::<(Key, usize)>() + key.len();
        self.bytes += bytes;
        check_bytes(self.bytes, &index.name)?;

        let list = self.list_of(table, index);
        list.keys.push((key, length));
        list.bytes += bytes;
        Ok(())
    }

    fn list_of(&mut self, table: &TableRef, index: &IndexDescriptor) -> &mut EntryList {
        let at = self.lists.iter().position(|list| list.is_of(table, index.id)).unwrap_or_else(|| {
            let (table, mut index) = (table.clone(), index.clone());
            if !may_wait(&table, &index) {
                index.set_timing(Timing::NotDeferrable);
            }
            let (would_yield, is_mirrored) = (false, false);
            self.lists.push(EntryList {
                table,
                index,
                keys: Vec::new(),
                starts: Vec::new(),
                bytes: 0,
                would_yield,
                is_mirrored,
            });
            self.lists.len() - 1
        });
        &mut self.lists[at]
    }
}

/// Whether the index is public, or is built to replace a public one of the same constraint. Any other is kept right row by row.
fn may_wait(table: &TableRef, index: &IndexDescriptor) -> bool {
    table.descriptor.indexes.iter().any(|public| public.oid == index.oid && public.is_public())
}

fn written_index<'t>(table: &'t TableRef, index: &IndexEntry) -> SqlResult<&'t IndexDescriptor> {
    let found = table.descriptor.written_indexes().find(|written| written.id == index.id);
    found.ok_or_else(|| SqlError::internal(format!("index \"{}\" is gone", index.name)))
}

fn check_bytes(bytes: usize, constraint: &str) -> SqlResult<()> {
    if bytes <= KEY_BYTES_MAX {
        return Ok(());
    }
    let text = format!("keys that wait for constraint \"{constraint}\" take more than {KEY_BYTES_MAX} bytes");
    Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, text).with_hint(
        "Change fewer rows in one statement, and run SET CONSTRAINTS ALL IMMEDIATE between statements.",
    ))
}

/// The deferred entries of a transaction. There is one list for each index and each stretch between two savepoints.
#[derive(Default)]
pub(super) struct Waiting {
    /// Each with the number of the check that has settled it. A settled list stays while a rollback can bring it back.
    lists: Vec<(EntryList, Option<u64>)>,
    checks: u64,
    /// Of the lists that are not settled.
    bytes: usize,
}

/// The state of `Waiting` at a savepoint. The default is that of a new transaction.
#[derive(Clone, Copy, Default)]
pub(super) struct WaitingMark {
    lists: usize,
    checks: u64,
}

impl Waiting {
    /// The lists that are not settled.
    pub fn lists(&self) -> impl Iterator<Item = &EntryList> {
        self.lists.iter().filter(|(_, check)| check.is_none()).map(|(list, _)| list)
    }

    /// `latest`: of the latest savepoint, here and below.
    ///
    /// # Errors
    /// 54000: too many keys wait.
    pub fn add(&mut self, list: EntryList, latest: WaitingMark) -> SqlResult<()> {
        check_bytes(self.bytes + list.bytes, &list.index.name)?;
        self.bytes += list.bytes;
        self.lists.push((list, None));
        self.join_since(latest);
        Ok(())
    }

    /// Notes that a check has settled the lists that `is_due` names.
    pub fn note_settled(&mut self, is_due: impl Fn(&EntryList) -> bool, latest: WaitingMark) {
        self.checks += 1;
        for (list, check) in &mut self.lists {
            if check.is_none() && is_due(list) {
                *check = Some(self.checks);
                self.bytes -= list.bytes;
            }
        }
        self.join_since(latest);
    }

    /// Joins the lists that no rollback can part, and forgets the settled ones among them.
    pub fn join_since(&mut self, latest: WaitingMark) {
        let recent = self.lists.drain(latest.lists..).filter(|(_, check)| check.is_none());
        let mut joined = Unsettled::default();
        joined.absorb(recent.map(|(list, _)| list).collect());
        self.lists.extend(joined.lists.into_iter().map(|list| (list, None)));
    }

    pub fn mark(&self) -> WaitingMark {
        WaitingMark { lists: self.lists.len(), checks: self.checks }
    }

    pub fn roll_back(&mut self, mark: WaitingMark) {
        self.lists.truncate(mark.lists);
        for (_, check) in &mut self.lists {
            *check = check.filter(|number| *number <= mark.checks);
        }
        self.bytes = self.lists().map(|list| list.bytes).sum();
    }
}

/// The distinct key of a row's entry, if the entry lies there.
pub(super) async fn find(
    txn: &Transaction,
    index: &IndexEntry,
    key: &[u8],
    row: &[Datum],
) -> SqlResult<Option<Key>> {
    let distinct = index.codec.distinct_key(key, row);
    let Some(distinct) = distinct.filter(|key| txn.may_have_written(&Span::point(key.clone()))) else {
        return Ok(None);
    };
    Ok(txn.get(distinct.clone()).await?.map(|_| distinct))
}

impl EntryList {
    fn is_of(&self, table: &TableRef, index_id: u32) -> bool {
        (self.table.id, self.index.id) == (table.id, index_id)
    }

    /// Marks all its keys as those of the statement with this number.
    pub(super) fn numbered(self, statement: u64) -> EntryList {
        EntryList { starts: vec![(statement, 0)], ..self }
    }

    /// A copy without the keys of later statements.
    pub(super) fn up_to(&self, statement: u64) -> EntryList {
        let mut list = self.clone();
        if let Some((_, at)) = self.starts.iter().find(|(number, _)| *number > statement) {
            list.keys.truncate(*at);
        }
        list
    }

    /// # Errors
    /// 23505, 23P01; as reads and writes of the transaction.
    pub async fn settle(mut self, txn: &Transaction, ctx: &EvalContext, commit: Commit) -> SqlResult<()> {
        if self.index.is_searched() {
            return Box::pin(self.search(txn, ctx, commit)).await;
        }

        // An entry that is moved twice would conflict with itself.
        self.keys.sort_unstable();
        self.keys.dedup();

        let codec = TableCodec::new(&self.table)?;
        let tag = codec.indexes.iter().position(|index| index.id == self.index.id);
        let tag = tag.ok_or_else(|| SqlError::internal(format!("index \"{}\" is gone", self.index.name)))?;

        // Other conditions fail first, for their tags may be of other tables.
        txn.end_statement().await?;
        txn.see_own_writes();
        self.move_entries(txn, &codec, tag).await.map_err(|error| match &error {
            TxnError::ConditionFailed { tag, key } => codec.unique_violation(*tag, key, ctx),
            _ => error.into(),
        })?;
        txn.see_own_writes();
        Ok(())
    }

    /// Checks the entries of a searched exclusion constraint in the middle of a statement.
    pub(super) async fn search_now(self, txn: &Transaction) -> SqlResult<()> {
        let keys: Vec<Key> = self.keys.into_iter().map(|(key, _)| key).collect();
        let index = IndexEntry::new(&self.table, &self.index)?;
        Checker::new(&self.table, &index, txn)?.check_now(&keys).await
    }

    async fn search(self, txn: &Transaction, ctx: &EvalContext, commit: Commit) -> SqlResult<()> {
        let keys: Vec<Key> = self.keys.into_iter().map(|(key, _)| key).collect();
        let index = IndexEntry::new(&self.table, &self.index)?;
        let checker = Checker::new(&self.table, &index, txn)?;
        match checker.settle(&keys, commit).await? {
            None => Ok(()),
            Some((_, rival)) if self.would_yield && !keys.contains(&rival) => {
                Err(txn.retry("a conflicting row has come during the statement").into())
            }
            Some((own, rival)) => Err(checker.violation(&own, &rival, ctx)),
        }
    }

    async fn move_entries(&self, txn: &Transaction, codec: &TableCodec, tag: usize) -> Result<(), TxnError> {
        for lot in self.keys.chunks(SETTLED_TOGETHER) {
            let keys: Vec<Key> = lot.iter().map(|(key, _)| key.clone()).collect();
            for ((distinct, length), value) in lot.iter().zip(txn.get_many(&keys).await?) {
                let Some(value) = value else { continue };
                let key = codec.indexes[tag].codec.settled_key(distinct, *length);
                txn.delete(distinct.clone()).await?;
                if self.is_mirrored {
                    txn.put(key, value).await?;
                    continue;
                }
                for other in codec.elsewhere(tag, &key) {
                    txn.require_absent(other, tag as u64).await?;
                }
                txn.insert(key, value, tag as u64).await?;
            }
        }
        txn.end_statement().await
    }
}
