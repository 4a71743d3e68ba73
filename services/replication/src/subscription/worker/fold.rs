//! Turns a sequence of row changes into few statements with the same effect.
//!
//! ```text
//! update 1, insert 2, update 1, delete 3, update 2, insert 3   =>   DELETE {3}, UPDATE {1}, INSERT {2, 3}
//! ```
//! A change that cannot be folded ends the folding of its table, and follows as a step of its own. Folded steps can violate a second
//! unique key where the source's order does not, for example if two rows swap values. That is an error and never a wrong result, so
//! the caller can try again with `Order::WithinTable`.

use super::table::{Lookup, Mapping, Order};
use crate::pgoutput::{Tuple, Value};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use tables::error::{SqlError, SqlResult};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Insert,
    Update,
    /// An update that changes the key.
    Move,
    Delete,
}

#[derive(Clone, Debug)]
pub struct Change {
    pub kind: Kind,
    /// The values of `Mapping::key` before the change, or those of an inserted row.
    pub key: Tuple,
    /// Empty for a deletion.
    pub row: Tuple,
}

impl Change {
    /// An insertion has no `old`, and a deletion no `new`.
    ///
    /// # Errors
    /// 08P01: the tuples do not fit the relation.
    pub fn new(table: &Mapping, kind: Kind, old: Option<Tuple>, new: Option<Tuple>) -> SqlResult<Change> {
        let is_malformed = |tuple: &Tuple| {
            tuple.len() != table.columns.len() || tuple.iter().any(|value| matches!(value, Value::Binary(_)))
        };
        if old.iter().chain(&new).any(is_malformed) {
            return Err(SqlError::protocol("the source has sent a row that does not fit its table"));
        }

        let mut row = new.unwrap_or_default();
        let key = key_of(table, old.as_ref().unwrap_or(&row));
        if key.contains(&Value::Unchanged) || kind == Kind::Insert && row.contains(&Value::Unchanged) {
            return Err(SqlError::unsupported("the source has omitted a large value of a new row or a key"));
        }

        let mut kind = kind;
        if kind == Kind::Update {
            for (at, before) in table.key.iter().zip(&key) {
                if row[*at] == Value::Unchanged {
                    row[*at] = before.clone();
                } else if row[*at] != *before {
                    kind = Kind::Move;
                }
            }
        }
        Ok(Change { kind, key, row })
    }

    fn deletion(key: Tuple) -> Change {
        Change { kind: Kind::Delete, key, row: Vec::new() }
    }
}

fn key_of(table: &Mapping, row: &[Value]) -> Tuple {
    table.key.iter().map(|at| row[*at].clone()).collect()
}

/// One statement. Its changes are at least one, have the same kind, and leave the same columns unchanged.
#[derive(Debug)]
pub struct Step {
    pub table: Arc<Mapping>,
    pub changes: Vec<Change>,
}

/// The caller bounds the number of changes between two calls of `take`.
#[derive(Default)]
pub struct Fold {
    steps: Vec<Step>,
    /// The changes after `steps`, by table id.
    open: BTreeMap<u32, TableFold>,
}

impl Fold {
    pub fn push(&mut self, table: &Arc<Mapping>, change: Change) {
        if table.order == Order::Strict {
            self.seal();
            return self.steps.push(Step { table: table.clone(), changes: vec![change] });
        }
        if self.open.get(&table.table_id).is_some_and(|open| !Arc::ptr_eq(&open.table, table)) {
            self.seal();
        }
        self.open.entry(table.table_id).or_insert_with(|| TableFold::new(table)).push(change);
    }

    /// Orders all later changes after the present ones.
    pub fn seal(&mut self) {
        for mut open in std::mem::take(&mut self.open).into_values() {
            open.seal();
            self.steps
                .extend(open.steps.into_iter().map(|changes| Step { table: open.table.clone(), changes }));
        }
    }

    pub fn take(&mut self) -> Vec<Step> {
        self.seal();
        std::mem::take(&mut self.steps)
    }
}

/// The net change of one key: a deletion of the stored row, then an insertion or an update.
#[derive(Default)]
struct Net {
    deletion: Option<Change>,
    write: Option<Change>,
}

struct TableFold {
    table: Arc<Mapping>,
    steps: Vec<Vec<Change>>,
    /// The changes after `steps`, in the order in which their keys have first appeared.
    nets: Vec<Net>,
    positions: HashMap<Tuple, usize>,
}

impl TableFold {
    fn new(table: &Arc<Mapping>) -> TableFold {
        TableFold { table: table.clone(), steps: Vec::new(), nets: Vec::new(), positions: HashMap::new() }
    }

    fn push(&mut self, change: Change) {
        if self.table.order != Order::Folded {
            return self.append(change);
        }

        let has_source_key = self.table.lookup == Lookup::SourceKey;
        if change.kind == Kind::Move
            && has_source_key
            && self.table.own_columns.is_empty()
            && !change.row.contains(&Value::Unchanged)
        {
            self.push(Change::deletion(change.key));
            return self.push(Change {
                kind: Kind::Insert,
                key: key_of(&self.table, &change.row),
                row: change.row,
            });
        }

        let at = *self.positions.entry(change.key.clone()).or_insert(self.nets.len());
        if at == self.nets.len() {
            self.nets.push(Net::default());
        }
        let net = &mut self.nets[at];
        let is_certain = |write: &Change| write.kind == Kind::Update || has_source_key;
        match (change.kind, &mut net.write) {
            (Kind::Insert, None) => net.write = Some(change),
            (Kind::Update, None) if net.deletion.is_none() => net.write = Some(change),
            (Kind::Delete, None) if net.deletion.is_none() => net.deletion = Some(change),
            (Kind::Update, Some(write)) => {
                for (kept, value) in write.row.iter_mut().zip(change.row) {
                    if value != Value::Unchanged {
                        *kept = value;
                    }
                }
            }
            // Without a key at the source, the deletion may concern another row than the inserted one.
            (Kind::Delete, Some(write)) if is_certain(write) => {
                if write.kind == Kind::Update {
                    net.deletion = Some(change);
                }
                net.write = None;
            }
            _ => {
                self.seal();
                self.append(change);
            }
        }
    }

    /// Adds a change in order. Consecutive insertions, or deletions by key, cannot depend on each other.
    fn append(&mut self, change: Change) {
        let may_join = change.kind == Kind::Insert
            || change.kind == Kind::Delete && self.table.lookup != Lookup::WholeRow;
        match self.steps.last_mut() {
            Some(last) if may_join && last[0].kind == change.kind => last.push(change),
            _ => self.steps.push(vec![change]),
        }
    }

    fn seal(&mut self) {
        let (mut deletions, mut insertions) = (Vec::new(), Vec::new());
        let mut updates = BTreeMap::<Vec<usize>, Vec<Change>>::new();
        self.positions.clear();
        for Net { deletion, write } in self.nets.drain(..) {
            deletions.extend(deletion);
            match write {
                Some(update) if update.kind == Kind::Update => {
                    let unchanged =
                        (0..update.row.len()).filter(|at| update.row[*at] == Value::Unchanged).collect();
                    updates.entry(unchanged).or_default().push(update);
                }
                insertion => insertions.extend(insertion),
            }
        }

        let steps = [deletions].into_iter().chain(updates.into_values()).chain([insertions]);
        self.steps.extend(steps.filter(|changes| !changes.is_empty()));
    }
}
