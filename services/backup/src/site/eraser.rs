//! Repeats erasures on the rows of a backup or of a clone's source, before these get their new ids and are stored.
//!
//! A row first gets the updates and the deletion that the ledger has for its key. If it then still refers to a deleted row, it goes too,
//! unless its foreign key says SET NULL or SET DEFAULT, or the row has outlived the erasure.

use super::ledger::Entries;
use super::origin::Row;
use super::reference::KeyColumns;
use crate::context::Context;
use crate::failure::not_now;
use crate::order::{Erased, Erasures, LedgerScope, Order, Part, Reference};
use crate::transplant::{self, Generator};
use catalog::erasure::NewValue;
use catalog::foreign_key::Action;
use catalog::row::IndexCodec;
use catalog::{Descriptor, ForeignKey, IndexColumn, TableDescriptor};
use datum::{Datum, EvalContext, text_format};
use kv::{Bytes, DomicileId, Span, Timestamp, key};
use planner::TableRef;
use planner::plan::RelKind;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tables::compiled::erasure::row_hash;
use tables::compiled::stored::bound_insert;
use tables::error::{SqlError, SqlResult};

/// A NOT NULL column whose new value is not available gets the first of these that its type accepts.
const BLANK_TEXTS: [&str; 7] =
    ["", "0", "epoch", "00:00", "{}", "0.0.0.0", "00000000-0000-0000-0000-000000000000"];

type Tables<'t> = BTreeMap<u32, &'t TableDescriptor>;

/// The erasures of some tables, for the rows of one domicile.
pub struct Eraser {
    secrets: Vec<Bytes>,
    /// By the ids in the backup.
    tables: BTreeMap<u32, TableEraser>,
    /// The new values of the updates that were made in this domicile, by time and sequence.
    values: BTreeMap<(Timestamp, u32, Bytes), Vec<NewValue>>,
}

struct TableEraser {
    table: TableRef,
    codec: IndexCodec,
    /// By the hash of the primary key.
    entries: BTreeMap<Bytes, Vec<Erased>>,
    /// The hashes of the primary keys in `Erasures::survivors`.
    survivors: BTreeSet<Bytes>,
    parents: Vec<DeletedParents>,
    children: Vec<ChildKey>,
    generator: Option<Generator>,
}

/// A foreign key of the table, some of whose parent rows are deleted.
struct DeletedParents {
    columns: KeyColumns,
    /// The time of each erasure, by the hash of the referenced key.
    erased_at: BTreeMap<Bytes, Timestamp>,
    /// The values that a child gets, by position. `None`: it is deleted.
    replacements: Option<Vec<(usize, Datum)>>,
}

/// A foreign key that refers to a table.
pub struct ChildKey {
    pub table_id: u32,
    pub key_oid: u32,
    /// The referenced columns.
    columns: KeyColumns,
}

/// The effect of the erasures on one row.
pub struct Outcome {
    /// The row's new stored value. `None`: it is deleted.
    value: Option<Bytes>,
    /// The row has referred to a deleted one.
    pub is_dependent: bool,
    /// If the row is deleted only for that, its identity and the time of the erasure.
    pub orphan: Option<Erased>,
    /// If the row is deleted, the keys by which others may refer to it.
    pub references: Vec<Reference>,
}

impl Eraser {
    /// Prepares the tables that `erasures` names. `descriptors` are those of the restored moment.
    pub fn new(part: &Part, erasures: &Erasures, descriptors: &[Descriptor]) -> SqlResult<Eraser> {
        let selection = transplant::select(descriptors, &part.destination, &part.options)?;
        let (all, mut tables): (Tables<'_>, _) = (selection.tables().collect(), BTreeMap::new());
        for id in &erasures.table_ids {
            tables.insert(*id, TableEraser::new(*id, part.domicile_id, &all, erasures)?);
        }
        Ok(Eraser { secrets: erasures.secrets.clone(), tables, values: BTreeMap::new() })
    }

    /// As `new`, with the new values of updates. Only those of the part's own domicile are read, so that none leaves its region.
    pub async fn with_values(
        cx: &Context,
        order: &Order,
        part: &Part,
        descriptors: &[Descriptor],
    ) -> SqlResult<Option<Arc<Eraser>>> {
        let Some(erasures) = part.erasures.as_deref() else { return Ok(None) };
        let (mut eraser, own) = (Eraser::new(part, erasures, descriptors)?, DomicileId(part.domicile_id));
        if !erasures.rows.iter().any(|row| row.domicile_id == own.0 && !row.is_deletion()) {
            return Ok(Some(Arc::new(eraser)));
        }

        let mut entries = Entries::default();
        if !order.series.is_empty() {
            let (origin, database_id) = (erasures.origin, part.destination.source_id);
            let scope = LedgerScope { origin, database_id, domicile_id: None, at: part.moment };
            entries.read_bucket(cx, &order.site, scope).await?;
        }
        if erasures.live_domicile_ids.contains(&own.0) {
            entries.read_domicile(cx, own, part.moment).await?;
        }
        for (_, at, entry) in entries.into_entries().filter(|(domicile, ..)| *domicile == own) {
            eraser.values.insert((at, entry.sequence, entry.hash), entry.values);
        }
        Ok(Some(Arc::new(eraser)))
    }

    /// Whether `span` belongs to one of the tables.
    pub fn concerns(&self, span: &Span) -> bool {
        key::split_prefix(&span.start).is_ok_and(|(_, table_id, _, _)| self.tables.contains_key(&table_id))
    }

    /// The primary indexes of the tables in a domicile, in order.
    pub fn spans(&self, domicile: DomicileId) -> Vec<Span> {
        let all = self.tables.values().flat_map(|table| table.codec.spans());
        all.filter(|span| key::domicile_of(&span.start).is_ok_and(|own| own == domicile)).collect()
    }

    /// Returns the table and the columns of a row. `None`: it is no row of the tables.
    fn decode(&self, (key, value): &Row) -> SqlResult<Option<(&TableEraser, Vec<Datum>)>> {
        let table = key::split_prefix(key).ok().and_then(|(_, table_id, _, _)| self.tables.get(&table_id));
        let Some(table) = table.filter(|table| table.codec.split(key).is_some()) else { return Ok(None) };

        let wanted = vec![true; table.codec.width()];
        let mut row = vec![Datum::Null; wanted.len()];
        table.codec.decode(key, value, &wanted, &mut row)?;
        Ok(Some((table, row)))
    }

    /// Returns the ledger's entries for the key of a row.
    pub fn entries_for(&self, stored: &Row) -> SqlResult<Vec<&Erased>> {
        Ok(self
            .decode(stored)?
            .map(|(table, row)| table.entries_for(&self.secrets, &row))
            .unwrap_or_default())
    }

    /// Returns `None` for a row that stays as it is.
    pub fn outcome(&self, stored: &Row) -> SqlResult<Option<Outcome>> {
        let Some((table, old)) = self.decode(stored)? else { return Ok(None) };
        let (entries, descriptor) = (table.entries_for(&self.secrets, &old), &*table.table.descriptor);
        let secret: &[u8] = self.secrets.first().map(|secret| &secret[..]).unwrap_or_default();
        let deleted = |at: Timestamp, orphan: Option<Erased>| {
            let reference = |child: &ChildKey| {
                let hash = child.columns.hash(secret, &old)?;
                Some(Reference { table_id: child.table_id, key_oid: child.key_oid, hash, at })
            };
            let references = table.children.iter().filter_map(reference).collect();
            Outcome { value: None, is_dependent: orphan.is_some(), orphan, references }
        };
        if let Some(entry) = entries.iter().find(|entry| entry.is_deletion()) {
            return Ok(Some(deleted(entry.at, None)));
        }

        let mut row = old.clone();
        for entry in &entries {
            let values = self.values.get(&(entry.at, entry.sequence, entry.hash.clone()));
            table.update(&mut row, entry, values.map(Vec::as_slice).unwrap_or_default())?;
        }

        let lost = table.lost_parents(secret, &row);
        let deleting = lost.iter().filter(|(parents, _)| parents.replacements.is_none());
        if let Some(at) = deleting.map(|(_, at)| *at).max() {
            let (table_id, hash) = (table.table.id, row_hash(secret, table.table.id, descriptor, &old));
            if !table.survivors.contains(&hash) {
                return Ok(Some(deleted(at, Some(Erased { at, table_id, hash, ..Default::default() }))));
            }
        }
        for (parents, _) in &lost {
            table.unlink(&mut row, parents);
        }
        if entries.is_empty() && lost.is_empty() {
            return Ok(None);
        }

        // An expression that needs a session keeps the value that the ledger has recorded for it.
        let mut computed = row.clone();
        if table.generator.as_ref().is_some_and(|generator| generator.apply(&mut computed).is_ok()) {
            row = computed;
        }
        let value = Some(table.codec.encode_value(&row));
        Ok(Some(Outcome { value, is_dependent: !lost.is_empty(), orphan: None, references: Vec::new() }))
    }

    /// Removes or changes the erased ones among the entries of any indexes.
    pub fn filter(&self, rows: Vec<Row>) -> SqlResult<Vec<Row>> {
        let mut kept = Vec::with_capacity(rows.len());
        for row in rows {
            match self.outcome(&row)? {
                None => kept.push(row),
                Some(outcome) => kept.extend(outcome.value.map(|value| (row.0, value))),
            }
            runtime::background::step();
        }
        Ok(kept)
    }
}

impl TableEraser {
    fn new(id: u32, domicile_id: u32, all: &Tables<'_>, erasures: &Erasures) -> SqlResult<TableEraser> {
        let descriptor =
            *all.get(&id).ok_or_else(|| SqlError::internal(format!("table {id} is not restored")))?;
        let survivors =
            erasures.survivors.iter().filter(|row| (row.table_id, row.found_in) == (id, Some(domicile_id)));
        let mut eraser = TableEraser {
            table: TableRef { id, version: 0, descriptor: Arc::new(descriptor.clone()) },
            codec: IndexCodec::new(id, descriptor, &descriptor.primary)?,
            entries: BTreeMap::new(),
            survivors: survivors.map(|row| row.hash.clone()).collect(),
            parents: Vec::new(),
            children: child_keys(id, all),
            generator: Generator::outside_key(id, descriptor)?,
        };
        let may_move = is_key_unique_over_regions(descriptor);
        let may_be_here = |row: &Erased| match row.found_in {
            Some(found_in) => found_in == domicile_id,
            None => may_move || row.domicile_id == domicile_id,
        };
        for row in erasures.rows.iter().filter(|row| row.table_id == id && may_be_here(row)) {
            eraser.entries.entry(row.hash.clone()).or_default().push(row.clone());
        }

        for key in &descriptor.foreign_keys {
            let own = erasures.references.iter().filter(|own| (own.table_id, own.key_oid) == (id, key.oid));
            let erased_at: BTreeMap<Bytes, Timestamp> = own.map(|own| (own.hash.clone(), own.at)).collect();
            if !erased_at.is_empty()
                && let Some(parent) = all.get(&key.parent_id)
                && let Some(columns) =
                    KeyColumns::new(key, parent, descriptor, &eraser.positions(&key.column_ids))
            {
                let replacements = eraser.replacements(key)?;
                eraser.parents.push(DeletedParents { columns, erased_at, replacements });
            }
        }
        Ok(eraser)
    }

    fn position(&self, column_id: u32) -> Option<usize> {
        self.table.descriptor.columns.iter().position(|column| column.id == column_id)
    }

    fn positions(&self, column_ids: &[u32]) -> Vec<usize> {
        column_ids.iter().filter_map(|id| self.position(*id)).collect()
    }

    fn is_in_key(&self, position: usize) -> bool {
        self.codec.row_key().any(|at| at == position)
    }

    fn context(&self) -> EvalContext {
        EvalContext { enums: self.table.descriptor.used_types(), ..EvalContext::default() }
    }

    /// The oldest entry comes first.
    fn entries_for(&self, secrets: &[Bytes], row: &[Datum]) -> Vec<&Erased> {
        let mut found = Vec::new();
        for secret in secrets.iter().filter(|_| !self.entries.is_empty()) {
            let hash = row_hash(secret, self.table.id, &self.table.descriptor, row);
            found.extend(self.entries.get(&hash).into_iter().flatten());
        }
        found.sort();
        found
    }

    /// Returns the foreign keys by which a row refers to a deleted one, each with the time of that erasure.
    fn lost_parents(&self, secret: &[u8], row: &[Datum]) -> Vec<(&DeletedParents, Timestamp)> {
        let mut lost = Vec::new();
        for parents in &self.parents {
            let hash = parents.columns.hash(secret, row);
            lost.extend(hash.and_then(|hash| parents.erased_at.get(&hash)).map(|at| (parents, *at)));
        }
        lost
    }

    /// Takes a reference out of a row that stays. A survivor keeps it where its columns cannot be NULL.
    fn unlink(&self, row: &mut [Datum], parents: &DeletedParents) {
        if let Some(replacements) = &parents.replacements {
            replacements.iter().for_each(|(at, value)| row[*at] = value.clone());
            return;
        }
        let table = &self.table.descriptor;
        for at in parents.columns.positions() {
            if !self.is_in_key(at) && !table.refuses_null(&table.columns[at]) {
                row[at] = Datum::Null;
            }
        }
    }

    /// Repeats an update. A column is blanked if its new value is stored in another region, or does not fit the restored type.
    fn update(&self, row: &mut [Datum], entry: &Erased, values: &[NewValue]) -> SqlResult<()> {
        for at in self.positions(&entry.column_ids).into_iter().filter(|at| !self.is_in_key(*at)) {
            let column = &self.table.descriptor.columns[at];
            let recorded =
                values.iter().find(|own| (own.column_id, own.type_oid) == (column.id, column.type_oid));
            row[at] = match recorded.and_then(|own| self.codec.column(at, &[], &own.stored).ok()) {
                Some(value) if !value.is_null() => value,
                _ => self.distinct_blank(at, &entry.hash).map_or_else(|| self.blank(at), Ok)?,
            };
        }
        Ok(())
    }

    /// Derives a value from the row's hash for a NOT NULL column of a unique index, in which equal blanks would fail the restore.
    fn distinct_blank(&self, position: usize, hash: &[u8]) -> Option<Datum> {
        let (table, column) = (&self.table.descriptor, &self.table.descriptor.columns[position]);
        let is_unique = table.indexes.iter().filter(|index| index.unique).any(|index| {
            let keys = index.columns.iter().map(IndexColumn::declared_column_id);
            keys.chain(index.input_column_ids()).any(|id| id == column.id)
        });
        if !is_unique || !table.refuses_null(column) {
            return None;
        }

        // The first text fits strings and UUIDs, and the others fit numbers and short strings.
        let number = u128::from_be_bytes(hash.try_into().ok()?);
        let texts = [format!("{number:032x}"), format!("-{}", number >> 65), format!("-{}", number >> 97)];
        let context = self.context();
        texts.iter().find_map(|text| text_format::input(column.sql_type(), text, &context).ok())
    }

    fn blank(&self, position: usize) -> SqlResult<Datum> {
        let (table, column) = (&self.table.descriptor, &self.table.descriptor.columns[position]);
        if !table.refuses_null(column) {
            return Ok(Datum::Null);
        }

        let context = self.context();
        BLANK_TEXTS.iter().find_map(|text| text_format::input(column.sql_type(), text, &context).ok()).ok_or_else(|| {
            not_now(format!(
                "an erasure cannot be repeated in column \"{}\" of table \"{}\", which is NOT NULL and has no blank value; choose a time after the erasure",
                column.name, table.name
            ))
        })
    }

    /// Returns the values that SET NULL or SET DEFAULT gives a child. A child cannot get another primary key here, so it is deleted then.
    fn replacements(&self, key: &ForeignKey) -> SqlResult<Option<Vec<(usize, Datum)>>> {
        let ids =
            if key.delete_set_column_ids.is_empty() { &key.column_ids } else { &key.delete_set_column_ids };
        let (positions, action) = (self.positions(ids), key.on_delete());
        if !matches!(action, Action::SetNull | Action::SetDefault)
            || positions.iter().any(|at| self.is_in_key(*at))
        {
            return Ok(None);
        }

        let mut replacements = Vec::new();
        for at in positions {
            let default = if action == Action::SetDefault { self.default_of(at) } else { None };
            replacements.push((at, default.map_or_else(|| self.blank(at), Ok)?));
        }
        Ok(Some(replacements))
    }

    /// Returns `None` if the default is NULL or needs a session.
    fn default_of(&self, position: usize) -> Option<Datum> {
        let (insert, positions) = bound_insert(&self.table).ok()?;
        let RelKind::Values(rows) = &insert.source.kind else { return None };
        let default = rows.first()?.get(positions.iter().position(|at| *at == position)?)?;
        planner::eval(default, &[], &[], &[], &self.context()).ok().filter(|value| !value.is_null())
    }
}

/// Whether the primary key names a row without its region. Random ids do, even where no constraint compares them between regions.
fn is_key_unique_over_regions(table: &TableDescriptor) -> bool {
    table.primary.partitions.is_empty() || table.primary.is_unique_over_regions() || has_random_key(table)
}

/// Whether the table generates its keys so that no two rows ever get the same.
pub fn has_random_key(table: &TableDescriptor) -> bool {
    let mut columns = table.primary.columns.iter().filter_map(|key| table.column(key.declared_column_id()));
    table.has_hidden_primary() || columns.any(|column| column.makes_unique_values())
}

/// Lists the foreign keys of restored tables that refer to a table, or to one of which it is a partition.
pub fn child_keys(table_id: u32, all: &Tables<'_>) -> Vec<ChildKey> {
    let Some(table) = all.get(&table_id) else { return Vec::new() };
    let above: Vec<u32> = std::iter::successors(Some(table_id), |id| all.get(id)?.parent_id()).collect();
    let columns = |key: &ForeignKey| -> Option<KeyColumns> {
        let parent = all.get(&key.parent_id)?;
        let position = |id: &u32| match key.parent_id == table_id {
            true => table.columns.iter().position(|column| column.id == *id),
            false => table.shared_position(parent.column(*id)?),
        };
        let positions: Vec<usize> = key.parent_column_ids.iter().map(position).collect::<Option<_>>()?;
        KeyColumns::new(key, parent, table, &positions)
    };

    let mut found = Vec::new();
    for (child_id, child) in all.iter().filter(|(_, child)| !child.is_partitioned()) {
        for key in child.foreign_keys.iter().filter(|key| !key.not_enforced && above.contains(&key.parent_id))
        {
            found.extend(columns(key).map(|columns| ChildKey {
                table_id: *child_id,
                key_oid: key.oid,
                columns,
            }));
        }
    }
    found
}
