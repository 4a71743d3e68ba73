//! Three tables of parents, children and grandchildren, written as the router writes tables with foreign keys.
//!
//! ```text
//! / table / 1 / id           -> parent    the row; rows of the first table and rows set to NULL have no parent
//! / table / 2 / parent / id  -> nothing   the index on the foreign key
//! ```

use crate::cluster::{GLOBAL, HIDDEN, OPEN};
use kv::{Bytes, DomicileId, Key, Span, key, mvcc::LockStrength, request::WaitPolicy};
use rand::{RngExt, rngs::StdRng};
use txn::{Hold, ScanOptions, Transaction, TxnError, Values};

/// Generations of a family.
pub const LEVELS: usize = 3;
/// Rows of one table at most: few, so that clients meet.
const IDS: u8 = 3;
/// Children that one round of a cascade finds.
const PAGE_ROWS: u64 = 2;

pub const FAMILIES: [Family; 3] = [
    Family { first_table: 110, domiciles: [OPEN, OPEN, OPEN] },
    Family { first_table: 120, domiciles: [GLOBAL, OPEN, HIDDEN] },
    Family { first_table: 130, domiciles: [HIDDEN, HIDDEN, OPEN] },
];

#[derive(Clone, Copy, Debug)]
pub struct Family {
    first_table: key::TableId,
    domiciles: [DomicileId; LEVELS],
}

/// What becomes of the children of a key that goes.
#[derive(Clone, Copy, Debug)]
enum Action {
    Refuse,
    Cascade,
    SetNull,
}

#[derive(Clone, Copy, Debug)]
enum Change {
    /// Inserts the row or gives it another parent, which is held, or without `hold` required.
    Upsert {
        parent: u8,
        hold: Option<Hold>,
    },
    /// Updates a column that is in no key.
    Touch,
    Delete(Action),
    Rekey(u8, Action),
}

/// A change of one row.
#[derive(Clone, Copy, Debug)]
pub struct Statement {
    level: usize,
    id: u8,
    change: Change,
}

impl Statement {
    pub fn draw(rng: &mut StdRng) -> Statement {
        let other = rng.random_range(1..=IDS);
        let action = [Action::Refuse, Action::Cascade, Action::SetNull][rng.random_range(0..3)];
        let hold = [None, Some(Hold::Lock), Some(Hold::Prove)][rng.random_range(0..3)];
        let (change, levels) = match rng.random_range(0..10) {
            0..6 => (Change::Upsert { parent: other, hold }, LEVELS),
            6 => (Change::Touch, LEVELS - 1),
            7..9 => (Change::Delete(action), LEVELS - 1),
            _ => (Change::Rekey(other, action), LEVELS - 1),
        };
        Statement { level: rng.random_range(0..levels), id: rng.random_range(1..=IDS), change }
    }

    /// A parent comes, its child comes and locks it, the parent is updated, and the parent goes with its children.
    pub fn draw_locked_parent(rng: &mut StdRng) -> [Statement; 4] {
        let id = rng.random_range(IDS + 1..=u8::MAX);
        let comes = Change::Upsert { parent: id, hold: Some(Hold::Lock) };
        [(0, comes), (1, comes), (0, Change::Touch), (0, Change::Delete(Action::Cascade))]
            .map(|(level, change)| Statement { level, id, change })
    }

    /// A parent comes, its child comes, the child goes, and the parent goes. Other statements do not name these rows.
    pub fn draw_short_life(rng: &mut StdRng) -> [Statement; 4] {
        let id = rng.random_range(IDS + 1..=u8::MAX);
        let (comes, goes) = (Change::Upsert { parent: id, hold: None }, Change::Delete(Action::Cascade));
        [(0, comes), (1, comes), (1, goes), (0, goes)].map(|(level, change)| Statement { level, id, change })
    }
}

/// A row as it is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Row {
    pub id: u8,
    pub parent: Option<u8>,
}

impl Row {
    fn decode(key: &[u8], value: &[u8]) -> Row {
        Row { id: id_in(key), parent: value.first().copied() }
    }
}

fn id_in(key: &[u8]) -> u8 {
    *key.last().expect("a key ends with an id")
}

fn violation(key: Key) -> TxnError {
    TxnError::ConditionFailed { tag: 0, key }
}

impl Family {
    pub fn draw(rng: &mut StdRng) -> Family {
        FAMILIES[rng.random_range(0..FAMILIES.len())]
    }

    /// A key at which a range may be cut.
    pub fn draw_key(&self, rng: &mut StdRng) -> Key {
        let (level, id) = (rng.random_range(0..LEVELS), rng.random_range(1..=IDS));
        if rng.random() { self.row_key(level, id) } else { self.key(level, 2, &[id, 2]) }
    }

    fn key(&self, level: usize, index: key::IndexId, columns: &[u8]) -> Key {
        let table = self.first_table + key::TableId::try_from(level).expect("few levels");
        [&key::index_prefix(self.domiciles[level], table, index), columns].concat().into()
    }

    fn row_key(&self, level: usize, id: u8) -> Key {
        self.key(level, 1, &[id])
    }

    /// All rows of a table.
    ///
    /// # Errors
    /// As reads of the transaction.
    pub async fn rows(&self, txn: &Transaction, level: usize) -> Result<Vec<Row>, TxnError> {
        let page = txn.scan(Span::prefix(&self.key(level, 1, &[])), ScanOptions::default()).await?;
        Ok(page.rows.iter().map(|row| Row::decode(&row.key, &row.value)).collect())
    }

    /// Runs a statement with its checks and actions.
    ///
    /// # Errors
    /// `ConditionFailed` if it violates a constraint; otherwise as the transaction.
    pub async fn run(&self, txn: &Transaction, statement: Statement) -> Result<(), TxnError> {
        let Statement { level, id, change } = statement;
        let strength = match change {
            Change::Upsert { .. } | Change::Touch => LockStrength::NoKeyUpdate,
            Change::Delete(_) | Change::Rekey(..) => LockStrength::Exclusive,
        };
        let old = self.lock(txn, level, id, strength).await?;

        match (change, old) {
            (Change::Upsert { parent, hold }, _) => {
                let new = Row { id, parent: (level > 0).then_some(parent) };
                self.write(txn, level, old, Some(new)).await?;
                if level > 0 { self.check_parent(txn, level - 1, parent, hold).await } else { Ok(()) }
            }
            (_, None) => Ok(()),
            (Change::Touch, Some(_)) => self.write(txn, level, old, old).await,
            (Change::Delete(action), Some(_)) => {
                self.write(txn, level, old, None).await?;
                self.act(txn, level + 1, vec![id], None, action).await
            }
            (Change::Rekey(to, action), Some(row)) => {
                if self.lock(txn, level, to, LockStrength::NoKeyUpdate).await?.is_some() {
                    return Err(violation(self.row_key(level, to)));
                }
                self.write(txn, level, old, Some(Row { id: to, ..row })).await?;
                self.act(txn, level + 1, vec![id], Some(to), action).await
            }
        }
    }

    async fn lock(
        &self,
        txn: &Transaction,
        level: usize,
        id: u8,
        strength: LockStrength,
    ) -> Result<Option<Row>, TxnError> {
        let keys = [self.row_key(level, id)];
        let mut found = txn.lock_many(&keys, Values::All, strength, WaitPolicy::Block).await?;
        Ok(found.pop().and_then(|reply| reply.value).map(|value| Row::decode(&keys[0], &value)))
    }

    /// Replaces a row in the table and in its index.
    async fn write(
        &self,
        txn: &Transaction,
        level: usize,
        old: Option<Row>,
        new: Option<Row>,
    ) -> Result<(), TxnError> {
        if let Some(old) = old.filter(|old| new.is_none_or(|new| new.id != old.id)) {
            txn.delete(self.row_key(level, old.id)).await?;
        }
        if let Some(new) = new {
            txn.put(self.row_key(level, new.id), Vec::from_iter(new.parent)).await?;
        }
        if old == new {
            return Ok(());
        }

        let entry = |row: Row| Some(self.key(level, 2, &[row.parent?, row.id]));
        if let Some(key) = old.and_then(entry) {
            txn.delete(key).await?;
        }
        if let Some(key) = new.and_then(entry) {
            txn.put(key, Bytes::new()).await?;
        }
        Ok(())
    }

    async fn check_parent(
        &self,
        txn: &Transaction,
        level: usize,
        id: u8,
        hold: Option<Hold>,
    ) -> Result<(), TxnError> {
        let key = self.row_key(level, id);
        let Some(hold) = hold else { return txn.require_present(key, 0).await };
        let found = txn.hold_present(std::slice::from_ref(&key), hold).await?;
        if found == [true] { Ok(()) } else { Err(violation(key)) }
    }

    /// Applies `action` from `first_level` on to the descendants of parents that are `gone`, or now have the key `moved_to`.
    async fn act(
        &self,
        txn: &Transaction,
        first_level: usize,
        mut gone: Vec<u8>,
        moved_to: Option<u8>,
        action: Action,
    ) -> Result<(), TxnError> {
        for level in first_level..LEVELS {
            txn.see_own_writes();
            txn.look_at_present().await?;
            for id in self.children(&txn.for_search(), level, std::mem::take(&mut gone)).await? {
                let (new, strength) = match (action, moved_to) {
                    (Action::Refuse, _) => return Err(violation(self.row_key(level, id))),
                    (Action::Cascade, None) => (None, LockStrength::Exclusive),
                    (Action::Cascade, parent) => (Some(Row { id, parent }), LockStrength::NoKeyUpdate),
                    (Action::SetNull, _) => (Some(Row { id, parent: None }), LockStrength::NoKeyUpdate),
                };
                let old = self.lock(txn, level, id, strength).await?;
                self.write(txn, level, old, new).await?;
                gone.extend(new.is_none().then_some(id));
            }
        }
        Ok(())
    }

    async fn children(
        &self,
        txn: &Transaction,
        level: usize,
        mut parents: Vec<u8>,
    ) -> Result<Vec<u8>, TxnError> {
        parents.sort_unstable();
        let mut spans: Vec<Span> =
            parents.iter().map(|id| Span::prefix(&self.key(level, 2, &[*id]))).collect();
        let mut ids = Vec::new();
        while !spans.is_empty() {
            let pages =
                txn.scan_many(&spans, ScanOptions { keys_max: PAGE_ROWS, ..Default::default() }).await?;
            ids.extend(pages.iter().flat_map(|page| &page.rows).map(|row| id_in(&row.key)));
            spans = pages.into_iter().filter_map(|page| page.resume).collect();
        }
        Ok(ids)
    }
}
