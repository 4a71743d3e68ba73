//! The row codec: a table's values to one key-value pair for each index, and back.
//!
//! ```text
//! primary      key   = / domicile / table / index / key columns
//!              value = row of all other columns, and of key columns whose key form loses how they print
//! unique       key   = ... / index columns [/ primary key columns, if an index column is NULL]
//!              value = row of primary key columns, stored columns, lossy index columns
//! deferrable   key   = ... / index columns / SETTLED
//!                    | ... / index columns / DISTINCT / primary key columns     beside NULL, and until the entry is checked
//!              value = as unique
//! not unique   key   = ... / index columns / primary key columns that are not among them
//!              value = row of stored columns and lossy columns
//!
//! row          = format u8, then for each column by ascending id: id as difference to the last (varint), datum
//! ```
//! With NULLS NOT DISTINCT a unique key never has the primary key's columns. The one index column of an inverted index is a term.
//! A vector index has a list in place of its last column, and a code in its value (`vector_index`).
//!
//! The key columns of a table with SHARD BY begin with the shard key, a hidden generated column. In an index with buckets, two bytes
//! stand before the key columns (`bucket`).
//!
//! An index of a REGIONAL BY ROW table has a part in each region: the row's region column chooses the domicile in the key, and is
//! read from there, so it is in no value.
//!
//! A row is a slice of datums by position in `TableDescriptor::columns`. NULL columns are left out of a value unless the
//! column has a `missing_value`, which an absent column reads as. For `encode_key`, the computed keys of the index follow the
//! table's columns, in their order. A code comes last.

pub mod bucket;
mod column;
mod fields;
pub mod key_mapping;
mod layout;
#[cfg(test)]
mod prefix_tests;

pub use column::{FixedKeyPlace, StoredColumns};
pub use fields::Fields;
pub use layout::Layout;

use crate::index::KeyForm;
use crate::vector_index::CODE_COLUMN;
use crate::{CatalogError, ColumnDescriptor, IndexDescriptor, TableDescriptor};
use bucket::Bucketing;
use datum::{Datum, EnumType, TypeId, key, value_format};
use kv::large::{RowView, TOTAL_BYTES_MAX};
use kv::{Bytes, DomicileId, Key, Span};
use std::{ops::Range, sync::Arc};

/// Format of row values that this build writes.
const ROW_FORMAT: u8 = 1;
/// The id of a `bigint` column that no stored descriptor has. Every update gives it a new value (`planner::bind::xmin`).
pub const XMIN_STAMP_ID: u32 = 32_760;
/// Longest key of an index entry in bytes, as PostgreSQL bounds btree rows, but larger.
pub const INDEX_KEY_BYTES_MAX: usize = 16_000;

/// A column within an index key.
#[derive(Clone, Debug)]
pub struct KeyColumn {
    /// Position in `TableDescriptor::columns`, or behind them if the key is computed.
    pub position: usize,
    pub ty: TypeId,
    pub descending: bool,
    pub nulls_reversed: bool,
}

impl KeyColumn {
    /// Appends the column's key form.
    pub fn encode(&self, out: &mut Vec<u8>, datum: &Datum) {
        match (datum.is_null() && self.nulls_reversed, self.descending) {
            (true, false) => out.push(NULL_FIRST),
            (true, true) => out.push(!NULL_FIRST),
            (false, false) => key::encode(out, self.ty, datum),
            (false, true) => key::encode_descending(out, self.ty, datum),
        }
    }
    fn decode(&self, input: &mut &[u8]) -> Result<Datum, CatalogError> {
        let reversed_null = if self.descending { !NULL_FIRST } else { NULL_FIRST };
        if self.nulls_reversed && input.first() == Some(&reversed_null) {
            *input = &input[1..];
            return Ok(Datum::Null);
        }
        let datum = if self.descending {
            key::decode_descending(self.ty, input)?
        } else {
            key::decode(self.ty, input)?
        };
        Ok(datum)
    }
}

/// Below every other tag of a key column: NULL where it sorts the other way round than by default.
const NULL_FIRST: u8 = 0x00;

/// The marks behind the columns of a deferrable index. The store needs them: without one, the unique key would be a prefix of the
/// distinct ones (`kv::key`).
const SETTLED: u8 = 0x03;
const DISTINCT: u8 = 0x04;

/// The entries of an index that lie in one domicile.
#[derive(Clone, Debug)]
pub struct Part {
    /// `/ domicile / table / index`.
    pub prefix: Vec<u8>,
    /// Its region; NULL where the index has one part and no region.
    pub region: Datum,
    /// Nobody puts rows there.
    pub closed: bool,
}

/// The layout of one index of one version of a table.
#[derive(Clone, Debug)]
pub struct IndexCodec {
    table_id: u32,
    table_name: String,
    index_id: u32,
    index_name: String,
    parts: Vec<Part>,
    /// Position of the column that chooses the part, if there are several.
    region: Option<usize>,
    unique: bool,
    nulls_not_distinct: bool,
    key_form: KeyForm,
    /// Positions of the columns that the keys and the predicate are computed from.
    inputs: Vec<usize>,
    /// As `IndexDescriptor::key_columns`.
    pub key_columns: Vec<KeyColumn>,
    declared: Vec<KeyColumn>,
    has_shard_key: bool,
    bucketing: Option<Arc<Bucketing>>,
    /// Primary key columns appended to the key (always for a secondary index that is not unique, else only beside NULL).
    suffix: Vec<KeyColumn>,
    /// Columns of the value by ascending id: (column id, position, keeps explicit NULLs).
    value_columns: Vec<(u32, usize, bool)>,
    width: usize,
    missing: Vec<(usize, Datum)>,
    /// Enum columns by position.
    enums: Vec<(usize, Arc<EnumType>)>,
    /// Columns of other types of the catalog by position, and the types that give their values meaning.
    defined: Vec<(usize, TypeId)>,
    types: Option<datum::EnumTypes>,
    is_primary: bool,
}

impl IndexCodec {
    /// The layout of `index` (the primary one, a new primary one or a secondary one of `table`, whose id is `table_id`).
    ///
    /// # Errors
    /// `MalformedDescriptor`: the descriptor names a column that it does not have.
    pub fn new(
        table_id: u32,
        table: &TableDescriptor,
        index: &IndexDescriptor,
    ) -> Result<IndexCodec, CatalogError> {
        let (written, index) = (index, index.with_stored_keys());
        let index = &*index;
        let is_primary =
            index.id == table.primary.id || table.new_primary.as_ref().is_some_and(|p| p.id == index.id);
        let position = |id: u32| {
            table.columns.iter().position(|c| c.id == id).ok_or_else(|| CatalogError::MalformedDescriptor {
                id: table_id,
                why: format!("index \"{}\" names column {id}, which the table does not have", index.name),
            })
        };
        let columns_of = |index: &IndexDescriptor, columns: Vec<crate::IndexColumn>| {
            let computed = table.columns.len();
            if index.is_inverted() {
                let (position, ty) = (computed, TypeId::BYTEA);
                return Ok(vec![KeyColumn { position, ty, descending: false, nulls_reversed: false }]);
            }
            let key_column = |c: crate::IndexColumn| {
                let earlier =
                    index.columns.iter().filter(|key| key.expression.is_some()).position(|key| *key == c);
                let position =
                    earlier.map_or_else(|| position(c.column_id), |earlier| Ok(computed + earlier))?;
                let (descending, nulls_reversed) = (c.descending, c.nulls_reversed);
                Ok(KeyColumn { position, ty: c.sql_type(table).id, descending, nulls_reversed })
            };
            columns.into_iter().map(key_column).collect::<Result<Vec<_>, CatalogError>>()
        };
        let key_columns = columns_of(index, index.key_columns().collect())?;
        let declared = columns_of(index, index.columns.clone())?;
        let primary = table.primary_of(index);
        let primary = columns_of(primary, primary.key_columns().collect())?;
        let bucketing = index.buckets.map(|buckets| {
            let why = || format!("the buckets of index \"{}\" do not fit its key", index.name);
            let made = Bucketing::new(buckets.count, buckets.columns, &key_columns).map(Arc::new);
            made.ok_or_else(|| CatalogError::MalformedDescriptor { id: table_id, why: why() })
        });
        let bucketing = bucketing.transpose()?;
        let region = match index.partitions.is_empty() {
            true => None,
            false => Some(position(index.region_column_id)?),
        };
        let mut enums = Vec::new();
        for used in table.enums.iter().filter(|used| used.definition.is_none()) {
            let of = |(_, c): &(usize, &ColumnDescriptor)| c.enum_id() == Some(used.type_id);
            let ty = Arc::new(used.enum_type());
            enums.extend(table.columns.iter().enumerate().filter(of).map(|(p, _)| (p, ty.clone())));
            let computed = key_columns.iter().filter(|k| k.position >= table.columns.len());
            let of_type = computed.filter(|k| k.ty.catalog_type() == Some(TypeId(used.type_id)));
            enums.extend(of_type.map(|k| (k.position, ty.clone())));
        }
        let stored = table.columns.iter().map(|column| TypeId(column.type_oid)).enumerate();
        let computed =
            key_columns.iter().filter(|k| k.position >= table.columns.len()).map(|k| (k.position, k.ty));
        let is_defined = |(_, ty): &(usize, TypeId)| ty.catalog_type().is_some_and(|ty| !ty.is_enum());
        let defined: Vec<_> = stored.chain(computed).filter(is_defined).collect();
        let types = (!defined.is_empty()).then(|| table.used_types());
        let part = |domicile: u32, region: Datum, closed: bool| Part {
            prefix: kv::key::index_prefix(DomicileId(domicile), table_id, index.id),
            region,
            closed,
        };
        let parts = match region {
            None => vec![part(index.domicile_id, Datum::Null, false)],
            Some(at) => {
                let ty = enums.iter().find(|e| e.0 == at).map(|e| &e.1);
                let region = |name: &str| ty.map_or_else(|| Ok(Datum::text(name)), |ty| ty.value(name));
                let of = |p: &crate::Partition| Ok(part(p.domicile_id, region(&p.region)?, p.closed));
                index.partitions.iter().map(of).collect::<Result<Vec<_>, CatalogError>>()?
            }
        };
        let in_key = |p: usize| key_columns.iter().any(|k| k.position == p);
        let mut suffix = Vec::new();
        let mut in_value: Vec<usize> = Vec::new();
        if is_primary {
            for (p, c) in table.columns.iter().enumerate() {
                if !in_key(p) || key::type_is_lossy(TypeId(c.type_oid)) {
                    in_value.push(p);
                }
            }
        } else {
            // A key is decoded up to its end, so the suffix is ascending whatever the primary key's own order.
            suffix = primary.iter().filter(|k| !in_key(k.position)).cloned().collect();
            in_value.extend(key_columns.iter().filter(|k| key::type_is_lossy(k.ty)).map(|k| k.position));
            for k in &primary {
                if (index.unique && !in_key(k.position)) || key::type_is_lossy(k.ty) {
                    in_value.push(k.position);
                }
            }
            for &id in &index.stored_column_ids {
                in_value.push(position(id)?);
            }
        }
        in_value.retain(|p| Some(*p) != region && *p < table.columns.len());
        in_value.sort_by_key(|&p| table.columns[p].id);
        in_value.dedup();
        let code = written.code_position(table);
        let value_columns = in_value
            .iter()
            .map(|&p| (table.columns[p].id, p, table.columns[p].missing_value.is_some()))
            .chain(code.map(|position| (CODE_COLUMN.id, position, false)))
            .collect();
        let mut missing = Vec::new();
        if is_primary {
            for (p, c) in table.columns.iter().enumerate() {
                if let Some(bytes) = &c.missing_value {
                    missing.push((p, value_format::decode(&mut &bytes[..])?));
                }
            }
        }
        Ok(IndexCodec {
            table_id,
            table_name: table.name.clone(),
            index_id: index.id,
            index_name: index.name.clone(),
            parts,
            region,
            unique: index.unique,
            nulls_not_distinct: index.nulls_not_distinct,
            key_form: index.key_form(),
            // A `Layout` lacks them.
            inputs: written.input_column_ids().filter_map(|id| position(id).ok()).collect(),
            key_columns,
            declared,
            has_shard_key: index.policy_column_id() != 0,
            bucketing,
            suffix,
            value_columns,
            width: code.map_or(table.columns.len(), |position| position + 1),
            missing,
            enums,
            defined,
            types,
            is_primary,
        })
    }

    /// The length of a row that `encode_value` can read. It exceeds the table's only in a vector index, whose code comes last.
    pub fn width(&self) -> usize {
        self.width
    }

    pub fn table_id(&self) -> u32 {
        self.table_id
    }

    pub fn index_id(&self) -> u32 {
        self.index_id
    }
    /// The key's columns as the table's definition names them.
    pub fn declared_columns(&self) -> &[KeyColumn] {
        &self.declared
    }
    /// The key's columns without the one that a policy fills.
    pub fn given_columns(&self) -> &[KeyColumn] {
        &self.key_columns[usize::from(self.has_shard_key)..]
    }
    /// One, or one for each region.
    pub fn parts(&self) -> &[Part] {
        &self.parts
    }
    /// All entries of the index: a span for each part.
    pub fn spans(&self) -> impl Iterator<Item = Span> {
        self.parts.iter().map(|p| Span::prefix(&p.prefix))
    }
    /// The part that holds a key, and the key's columns.
    pub fn split<'k>(&self, key: &'k [u8]) -> Option<(&Part, &'k [u8])> {
        Some((self.parts.iter().find(|p| key.starts_with(&p.prefix))?, key.get(self.columns_at()..)?))
    }

    /// Whether a column of an entry's key is NULL, so that a unique index allows the same columns again.
    pub fn has_null(&self, key: &[u8]) -> bool {
        let Some((_, mut rest)) = self.split(key).filter(|_| !self.nulls_not_distinct) else { return false };
        self.key_columns.iter().map_while(|column| column.decode(&mut rest).ok()).any(|value| value.is_null())
    }

    /// The values of `declared_columns` in an entry's key; `None`: it is no key of this index.
    pub fn declared_values(&self, key: &[u8]) -> Option<Vec<Datum>> {
        let (_, mut rest) = self.split(key)?;
        let mut values = Vec::with_capacity(self.key_columns.len());
        for column in &self.key_columns {
            let mut value = column.decode(&mut rest).ok()?;
            if let Some((_, ty)) = self.enums.iter().find(|used| used.0 == column.position) {
                ty.name(&mut value).ok()?;
            }
            self.restore(column.position, &mut value).ok()?;
            values.push(value);
        }
        let place =
            |column: &KeyColumn| self.key_columns.iter().position(|key| key.position == column.position);
        self.declared.iter().map(|column| Some(values[place(column)?].clone())).collect()
    }

    /// The value of the first column in a key or in a range's boundary; `None`: it has none.
    pub fn first_value(&self, key: &[u8]) -> Option<Datum> {
        let (column, (_, mut rest)) = self.key_columns.first().zip(self.split(key))?;
        let mut value = column.decode(&mut rest).ok()?;
        if let Some((_, ty)) = self.enums.iter().find(|used| used.0 == column.position) {
            ty.name(&mut value).ok()?;
        }
        self.restore(column.position, &mut value).ok()?;
        Some(value)
    }

    /// Keys with the same columns in the other parts.
    pub fn elsewhere(&self, key: &[u8]) -> impl Iterator<Item = Key> {
        let own = self.split(key);
        let columns = key.get(kv::key::INDEX_PREFIX_LEN..).unwrap_or_default();
        let other = move |p: &&Part| own.is_some_and(|(own, _)| own.prefix != p.prefix);
        self.parts.iter().filter(other).map(move |p| Key::from([&p.prefix[..], columns].concat()))
    }
    /// Position of the column that says in which part a row lies.
    pub fn region(&self) -> Option<usize> {
        self.region
    }
    /// Positions of the columns that make a row's key, that of the region included.
    pub fn row_key(&self) -> impl Iterator<Item = usize> {
        self.key_columns.iter().map(|k| k.position).chain(self.region)
    }
    /// Whether an entry's key and value give the column at `position`.
    pub fn covers(&self, position: usize) -> bool {
        self.is_primary || self.holds(position, None)
    }
    /// Whether a row's entries depend on the column at `position`.
    pub fn depends_on(&self, position: usize) -> bool {
        self.covers(position) || self.inputs.contains(&position)
    }
    /// Whether the column at `position` goes along with an entry: in its key, or among the columns (`value_ids`) of its value. What
    /// is computed from a column tells of it.
    pub fn carries(&self, position: usize, value_ids: Option<&[u32]>) -> bool {
        self.holds(position, value_ids) || self.inputs.contains(&position)
    }
    fn holds(&self, position: usize, value_ids: Option<&[u32]>) -> bool {
        let in_key = |columns: &[KeyColumn]| columns.iter().any(|k| k.position == position);
        let is_wanted = |id| value_ids.is_none_or(|ids| ids.contains(&id));
        self.region == Some(position)
            || in_key(&self.key_columns)
            || in_key(&self.suffix)
            || self.value_columns.iter().any(|v| v.1 == position && is_wanted(v.0))
    }
    /// Ids of the columns of an entry's value, ascending, that a reader of some columns needs. Others may be there: one that was
    /// dropped stays in rows until they are written again.
    pub fn value_ids(&self, wanted: &[bool]) -> Vec<u32> {
        let needed = self.value_columns.iter().filter(|c| wanted.get(c.1) == Some(&true));
        needed.map(|c| c.0).collect()
    }

    /// The part in which a row lies. A row from before the region column lies in the first.
    fn part_of(&self, row: &[Datum]) -> Result<&Part, CatalogError> {
        let Some(region) = self.region.map(|at| &row[at]).filter(|r| !r.is_null()) else {
            return Ok(&self.parts[0]);
        };
        let found = self.parts.iter().find(|p| p.region.label() == region.label());
        found.ok_or_else(|| CatalogError::UnknownRegion {
            region: region.label().unwrap_or_default().to_owned(),
            known: self.parts.iter().filter_map(|p| p.region.label()).collect::<Vec<_>>().join(", "),
        })
    }
    /// Refuses a row that would be new in a region that comes or goes.
    ///
    /// # Errors
    /// `ClosedRegion`, `UnknownRegion`: for the client.
    pub fn check_region(&self, row: &[Datum]) -> Result<(), CatalogError> {
        let part = self.part_of(row)?;
        if part.closed {
            let region = part.region.label().unwrap_or_default().to_owned();
            return Err(CatalogError::ClosedRegion { region });
        }
        Ok(())
    }
    /// The key of a row's entry.
    ///
    /// # Errors
    /// `ValueTooLong`, `UnknownRegion`: for the client.
    pub fn encode_key(&self, row: &[Datum]) -> Result<Key, CatalogError> {
        let mut out = Vec::with_capacity(16 * (1 + self.key_columns.len() + self.suffix.len()));
        self.encode_key_into(row, &mut out)?;
        Ok(out.into())
    }

    /// Appends what [`IndexCodec::encode_key`] returns.
    pub fn encode_key_into(&self, row: &[Datum], out: &mut Vec<u8>) -> Result<(), CatalogError> {
        let start = out.len();
        out.extend_from_slice(&self.part_of(row)?.prefix);
        let mut has_null = false;
        for column in &self.key_columns {
            has_null |= row[column.position].is_null();
            column.encode(out, &row[column.position]);
        }
        let may_repeat = !self.is_primary && (!self.unique || has_null && !self.nulls_not_distinct);
        if may_repeat && self.key_form == KeyForm::Plain {
            self.encode_suffix(row, out);
        }
        if let Some(bucketing) = &self.bucketing {
            bucketing.insert(out, start)?;
        }
        if out.len() - start > INDEX_KEY_BYTES_MAX {
            return Err(CatalogError::ValueTooLong {
                index: self.index_name.clone(),
                bytes: out.len() - start,
                limit: INDEX_KEY_BYTES_MAX,
            });
        }

        // The limit leaves this out, so a row that fits in one form fits in the others.
        match self.key_form {
            KeyForm::Plain => {}
            KeyForm::Marked if !may_repeat => out.push(SETTLED),
            KeyForm::Marked | KeyForm::Searched => {
                out.push(DISTINCT);
                self.encode_suffix(row, out);
            }
        }
        Ok(())
    }

    fn encode_suffix(&self, row: &[Datum], out: &mut Vec<u8>) {
        self.suffix.iter().for_each(|column| column.encode(out, &row[column.position]));
    }

    /// Bytes between the key's columns and the suffix.
    fn mark_len(&self) -> usize {
        usize::from(self.key_form != KeyForm::Plain)
    }

    /// The key of a row's entry in a unique index, made distinct from that of any other row. `None`: it is that already.
    pub fn distinct_key(&self, key: &[u8], row: &[Datum]) -> Option<Key> {
        if self.suffix.is_empty() || self.key_form == KeyForm::Searched || self.has_null(key) {
            return None;
        }

        let mut out = key[..key.len() - self.mark_len()].to_vec();
        out.extend((self.key_form == KeyForm::Marked).then_some(DISTINCT));
        self.encode_suffix(row, &mut out);
        Some(out.into())
    }

    /// The key of `len` bytes from which `distinct_key` has made `distinct`.
    pub fn settled_key(&self, distinct: &Key, len: usize) -> Key {
        match self.key_form {
            KeyForm::Plain => distinct.slice(..len),
            KeyForm::Marked | KeyForm::Searched => [&distinct[..len - 1], &[SETTLED][..]].concat().into(),
        }
    }

    /// The value of a row's entry.
    pub fn encode_value(&self, row: &[Datum]) -> Bytes {
        let mut out = Vec::with_capacity(16 * self.value_columns.len() + 1);
        self.encode_value_into(row, &mut out);
        out.into()
    }

    /// Appends what [`IndexCodec::encode_value`] returns.
    pub fn encode_value_into(&self, row: &[Datum], out: &mut Vec<u8>) {
        self.encode_stamped_into(row, None, out);
    }

    /// The value of a row's primary entry that replaces `stored`. Its stamp is the next after that of `stored`.
    ///
    /// # Errors
    /// `stored` is corrupt.
    pub fn encode_successor(&self, row: &[Datum], stored: &[u8]) -> Result<Bytes, CatalogError> {
        let mut out = Vec::with_capacity(stored.len() + 16);
        self.encode_stamped_into(row, Some(self.stamp_of(stored)?.unwrap_or(0).wrapping_add(1)), &mut out);
        Ok(out.into())
    }

    /// The stamp in the value of a primary entry, if it has one.
    ///
    /// # Errors
    /// `stored` is corrupt.
    pub fn stamp_of(&self, stored: &[u8]) -> Result<Option<i64>, CatalogError> {
        let mut found: &[u8] = &[];
        self.locate(stored, &[XMIN_STAMP_ID], |_, bytes| found = bytes)?;
        Ok(if found.is_empty() { None } else { value_format::decode(&mut found)?.as_i64() })
    }

    /// As `encode_value_into`. A primary entry also gets the stamp, unless the row has one among its columns.
    pub fn encode_stamped_into(&self, row: &[Datum], stamp: Option<i64>, out: &mut Vec<u8>) {
        let (start, mut references) = (out.len(), Vec::new());
        out.push(ROW_FORMAT);
        let mut last = 0;
        for &(id, position, keeps_null) in &self.value_columns {
            let datum = &row[position];
            if datum.is_null() && !keeps_null {
                continue;
            }
            put_varint(out, id - last);
            last = id;
            if value_format::is_reference(datum) {
                references.push(out.len() - start);
            }
            value_format::encode(out, datum);
        }
        if let Some(stamp) = stamp.filter(|_| self.is_primary && last < XMIN_STAMP_ID) {
            put_varint(out, XMIN_STAMP_ID - last);
            value_format::encode(out, &Datum::Int8(stamp));
        }
        if !references.is_empty() {
            drop(out.splice(start..start, kv::large::prefix(&references)));
        }
    }

    /// Checks the size of an entry that is about to be written.
    ///
    /// Only large values count. A row thus stays within the limit when it gains small ones without being written, as it does by a
    /// new column with a default, and it can still be updated, rewritten, and loaded from a dump.
    ///
    /// # Errors
    /// `RowTooBig`: for the client.
    #[inline]
    pub fn check_size(&self, key: &[u8], value: &[u8]) -> Result<(), CatalogError> {
        let row = RowView::of(key, value);
        if row.whole_len() <= TOTAL_BYTES_MAX {
            return Ok(());
        }

        let inline = large_columns(row.columns).into_iter().map(|(_, at)| at.len());
        let bytes: usize =
            inline.chain(row.references.iter().map(|(_, reference)| reference.len as usize)).sum();
        if bytes > TOTAL_BYTES_MAX {
            return Err(CatalogError::RowTooBig {
                table: self.table_name.clone(),
                bytes,
                limit: TOTAL_BYTES_MAX,
            });
        }
        Ok(())
    }

    /// Reads the columns for which `wanted` says so into `out` (both by position); what the entry does not give becomes
    /// NULL or the column's missing value.
    ///
    /// # Errors
    /// `MalformedRow`: the entry is corrupt, or of another version of the table. `Datum(UnknownEnumPlace)`: it is newer.
    pub fn decode(
        &self,
        key: &[u8],
        value: &[u8],
        wanted: &[bool],
        out: &mut [Datum],
    ) -> Result<(), CatalogError> {
        for (slot, _) in out.iter_mut().zip(wanted).filter(|(_, w)| **w) {
            *slot = Datum::Null;
        }
        for (position, datum) in &self.missing {
            if wanted.get(*position) == Some(&true) {
                out[*position] = datum.clone();
            }
        }
        if self.needs_key(wanted) {
            self.decode_key(key, wanted, out)?;
        }
        self.decode_value(value, wanted, out)?;
        self.name_enums(wanted, out)
    }
    /// Gives enum values their labels, which rows do not hold.
    ///
    /// # Errors
    /// `Datum(UnknownEnumPlace)`: the row is newer than the table's descriptor.
    pub fn name_enums(&self, wanted: &[bool], out: &mut [Datum]) -> Result<(), CatalogError> {
        for (position, ty) in self.enums.iter().filter(|e| wanted.get(e.0) == Some(&true)) {
            ty.name(&mut out[*position])?;
        }
        for (position, _) in self.defined.iter().filter(|column| wanted.get(column.0) == Some(&true)) {
            self.restore(*position, &mut out[*position])?;
        }
        Ok(())
    }

    /// As `name_enums`, for a value of another type of the catalog.
    fn restore(&self, position: usize, datum: &mut Datum) -> Result<(), CatalogError> {
        match (&self.types, self.defined.iter().find(|column| column.0 == position)) {
            (Some(types), Some((_, ty))) => Ok(types.restore(*ty, datum)?),
            _ => Ok(()),
        }
    }

    fn needs_key(&self, wanted: &[bool]) -> bool {
        let positions = self.key_columns.iter().chain(&self.suffix).map(|k| k.position);
        positions.chain(self.region).any(|p| wanted.get(p) == Some(&true))
    }

    fn decode_key(&self, key: &[u8], wanted: &[bool], out: &mut [Datum]) -> Result<(), CatalogError> {
        let (part, mut rest) =
            self.split(key).ok_or_else(|| self.malformed("the key is of another index"))?;
        if let Some(at) = self.region.filter(|at| wanted.get(*at) == Some(&true)) {
            out[at] = part.region.clone();
        }
        for column in &self.key_columns {
            let datum = column.decode(&mut rest)?;
            if wanted.get(column.position) == Some(&true) {
                out[column.position] = datum;
            }
        }
        if self.is_primary {
            return if rest.is_empty() {
                Ok(())
            } else {
                Err(self.malformed("bytes after the last key column"))
            };
        }
        rest = rest.get(self.mark_len()..).ok_or_else(|| self.malformed("the key lacks its mark"))?;
        for column in &self.suffix {
            if rest.is_empty() {
                break; // a unique entry without NULL: the value has them
            }
            let datum = column.decode(&mut rest)?;
            if wanted.get(column.position) == Some(&true) {
                out[column.position] = datum;
            }
        }
        Ok(())
    }

    fn decode_value(&self, value: &[u8], wanted: &[bool], out: &mut [Datum]) -> Result<(), CatalogError> {
        let mut rest = match value.split_first() {
            Some((&ROW_FORMAT, rest)) => rest,
            Some((&other, _)) => {
                return Err(self.malformed(format!("row format {other}, this build reads {ROW_FORMAT}")));
            }
            None => return Err(self.malformed("the value is empty")),
        };
        let mut id = 0;
        let mut columns = self.value_columns.iter();
        while !rest.is_empty() {
            id += take_varint(&mut rest).ok_or_else(|| self.malformed("a column id ends early"))?;
            // A column that this version does not know (it was dropped) is skipped.
            let position = loop {
                match columns.as_slice().first() {
                    Some(&(known, _, _)) if known < id => drop(columns.next()),
                    Some(&(known, position, _)) if known == id => break Some(position),
                    _ => break None,
                }
            };
            match position.filter(|&p| wanted.get(p) == Some(&true)) {
                Some(position) => out[position] = value_format::decode(&mut rest)?,
                None => value_format::skip(&mut rest)?,
            }
        }
        Ok(())
    }

    fn malformed(&self, why: impl Into<String>) -> CatalogError {
        CatalogError::MalformedRow { table: self.table_id, why: why.into() }
    }
}

/// A row's value with no other columns than these (ids, ascending); `None`: it is no row.
pub fn keep_columns(value: &[u8], ids: &[u32]) -> Option<Bytes> {
    let (mut out, mut last) = (vec![ROW_FORMAT], 0);
    visit_columns(value, |id, at| {
        if ids.binary_search(&id).is_ok() {
            put_varint(&mut out, id - last);
            last = id;
            out.extend_from_slice(&value[at]);
        }
    })?;
    Some(out.into())
}

/// As `keep_columns`. The references of the kept columns can still be found.
pub(crate) fn keep_columns_and_references(row: &RowView<'_>, ids: &[u32]) -> Option<Bytes> {
    let kept = keep_columns(row.columns, ids)?;
    let mut offsets = Vec::new();
    if !row.references.is_empty() {
        visit_columns(&kept, |id, at| {
            if row.references.iter().any(|(_, reference)| reference.column == id) {
                offsets.push(at.start);
            }
        })?;
    }
    if offsets.is_empty() {
        return Some(kept);
    }
    Some([&kv::large::prefix(&offsets)[..], &kept[..]].concat().into())
}

/// A row's value without these columns (ids, ascending); `None`: it has none of them, or is no row.
pub fn without_columns(value: &[u8], ids: &[u32]) -> Option<Bytes> {
    let (mut kept, mut has_any) = (Vec::new(), false);
    visit_columns(value, |id, _| match ids.binary_search(&id) {
        Ok(_) => has_any = true,
        Err(_) => kept.push(id),
    })?;
    if has_any { keep_columns(value, &kept) } else { None }
}

/// Implements `TravelPolicy::large_columns`.
pub fn large_columns(value: &[u8]) -> Vec<(u32, Range<usize>)> {
    let mut large = Vec::new();
    let visited = visit_columns(value, |id, at| {
        if at.len() >= kv::large::VALUE_BYTES_MIN {
            large.push((id, at));
        }
    });
    if visited.is_some() { large } else { Vec::new() }
}

/// Calls `visit` with the id and the position of each column in a row's value. `None`: it is no row.
fn visit_columns(value: &[u8], mut visit: impl FnMut(u32, Range<usize>)) -> Option<()> {
    let (mut rest, mut id) = (value.strip_prefix(&[ROW_FORMAT])?, 0u32);
    while !rest.is_empty() {
        id = id.checked_add(take_varint(&mut rest)?)?;
        let start = value.len() - rest.len();
        value_format::skip(&mut rest).ok()?;
        visit(id, start..value.len() - rest.len());
    }
    Some(())
}

fn put_varint(out: &mut Vec<u8>, mut v: u32) {
    while v >= 0x80 {
        out.push(v as u8 | 0x80);
        v >>= 7;
    }
    out.push(v as u8);
}

#[inline]
fn take_varint(input: &mut &[u8]) -> Option<u32> {
    let mut out = 0u32;
    for shift in (0..32).step_by(7) {
        let (&byte, rest) = input.split_first()?;
        *input = rest;
        out |= u32::from(byte & 0x7F).checked_shl(shift)?;
        if byte & 0x80 == 0 {
            return Some(out);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::IndexColumn;
    use crate::descriptor::{EnumMember, UsedEnum};

    fn column(id: u32, name: &str, ty: TypeId) -> ColumnDescriptor {
        ColumnDescriptor { id, name: name.into(), type_oid: ty.0, typmod: -1, ..Default::default() }
    }
    fn index(id: u32, unique: bool, columns: &[(u32, bool)]) -> IndexDescriptor {
        let columns = columns
            .iter()
            .map(|&(column_id, descending)| IndexColumn { column_id, descending, ..Default::default() })
            .collect();
        IndexDescriptor { id, name: format!("i{id}"), unique, columns, domicile_id: 16, ..Default::default() }
    }
    fn table() -> TableDescriptor {
        TableDescriptor {
            name: "t".into(),
            columns: vec![
                column(1, "id", TypeId::INT4),
                column(2, "name", TypeId::TEXT),
                column(3, "price", TypeId::NUMERIC),
                column(4, "n", TypeId::INT8),
            ],
            primary: index(1, true, &[(1, false)]),
            indexes: vec![index(2, true, &[(2, false)]), index(3, false, &[(4, true), (3, false)])],
            ..Default::default()
        }
    }
    fn price() -> Datum {
        datum::text_format::input(TypeId::NUMERIC.plain(), "1.10", &datum::EvalContext::default()).unwrap()
    }
    fn show(d: &Datum) -> String {
        format!("{d:?}")
    }

    #[test]
    fn each_index_gives_back_the_columns_it_covers() {
        let table = table();
        let row = vec![Datum::Int4(7), Datum::text("x"), price(), Datum::Int8(-3)];
        for index in table.all_indexes() {
            let codec = IndexCodec::new(100, &table, index).unwrap();
            let (key, value) = (codec.encode_key(&row).unwrap(), codec.encode_value(&row));
            let wanted: Vec<bool> = (0..4).map(|p| codec.covers(p)).collect();
            assert!(wanted[0], "the primary key is always there");
            let mut out = vec![Datum::Null; 4];
            codec.decode(&key, &value, &wanted, &mut out).unwrap();
            for p in (0..4).filter(|&p| wanted[p]) {
                assert_eq!(show(&out[p]), show(&row[p]), "index {} column {p}", index.id);
            }
        }
    }

    #[test]
    fn each_successor_of_a_row_has_other_bytes_and_the_same_columns() {
        let table = table();
        let codec = IndexCodec::new(100, &table, &table.primary).unwrap();
        let row = vec![Datum::Int4(7), Datum::text("x"), price(), Datum::Null];
        let (key, first) = (codec.encode_key(&row).unwrap(), codec.encode_value(&row));
        let second = codec.encode_successor(&row, &first).unwrap();
        let third = codec.encode_successor(&row, &second).unwrap();
        assert!(first != second && second != third && first != third);

        let mut out = vec![Datum::Null; 4];
        codec.decode(&key, &third, &[true; 4], &mut out).unwrap();
        assert_eq!(codec.encode_value(&out), first);
    }

    #[test]
    fn a_row_travels_without_the_columns_that_nobody_wants() {
        let table = table();
        let codec = IndexCodec::new(100, &table, &table.primary).unwrap();
        let row = vec![Datum::Int4(7), Datum::text("x"), price(), Datum::Int8(5)];
        let (key, whole) = (codec.encode_key(&row).unwrap(), codec.encode_value(&row));
        let wanted = [true, false, true, true];
        let ids = codec.value_ids(&wanted);
        assert_eq!(ids, [3, 4]);
        let carried: Vec<bool> = (0..4).map(|p| codec.carries(p, Some(&ids))).collect();
        assert_eq!(carried, wanted, "the key always travels");
        let part = keep_columns(&whole, &ids).unwrap();
        assert!(part.len() < whole.len());
        let mut out = vec![Datum::Null; 4];
        codec.decode(&key, &part, &[true; 4], &mut out).unwrap();
        assert_eq!(out.iter().map(Datum::is_null).collect::<Vec<_>>(), [false, true, false, false]);
        assert_eq!((show(&out[2]), show(&out[3])), (show(&row[2]), show(&row[3])));
        assert_eq!(keep_columns(b"\x09", &ids), None);

        let others: Vec<u32> = (1..=4).filter(|id| !ids.contains(id)).collect();
        assert_eq!(without_columns(&whole, &others), Some(part.clone()));
        assert_eq!(without_columns(&part, &others), None, "a clean row is not written again");
    }

    #[test]
    fn null_makes_unique_entries_differ() {
        let table = table();
        let codec = IndexCodec::new(100, &table, &table.indexes[0]).unwrap();
        let row = |id, name| vec![Datum::Int4(id), name, Datum::Null, Datum::Null];
        let key = |id, name| codec.encode_key(&row(id, name)).unwrap();
        assert_ne!(key(1, Datum::Null), key(2, Datum::Null));
        assert_eq!(key(1, Datum::text("a")), key(2, Datum::text("a")));
    }

    #[test]
    fn a_descending_column_sorts_the_other_way_round() {
        let table = table();
        let codec = IndexCodec::new(100, &table, &table.indexes[1]).unwrap();
        let key = |n| codec.encode_key(&[Datum::Int4(1), Datum::Null, Datum::Null, n]).unwrap();
        assert!(key(Datum::Int8(5)) < key(Datum::Int8(4)));
        assert!(key(Datum::Null) < key(Datum::Int8(5)), "NULLs come first when descending");
    }

    #[test]
    fn rows_from_before_a_column_was_added_read_its_missing_value() {
        let old = table();
        let row = vec![Datum::Int4(7), Datum::text("x"), Datum::Null, Datum::Null];
        let codec = IndexCodec::new(100, &old, &old.primary).unwrap();
        let (key, value) = (codec.encode_key(&row).unwrap(), codec.encode_value(&row));
        let mut new = old.clone();
        let mut missing = Vec::new();
        value_format::encode(&mut missing, &Datum::Int4(42));
        new.columns.push(ColumnDescriptor {
            missing_value: Some(missing.into()),
            ..column(9, "added", TypeId::INT4)
        });
        let codec = IndexCodec::new(100, &new, &new.primary).unwrap();
        let mut out = vec![Datum::Null; 5];
        codec.decode(&key, &value, &[true; 5], &mut out).unwrap();
        assert!(matches!(out[4], Datum::Int4(42)));
        // An explicit NULL of the new column is kept apart from a missing one.
        let row = vec![Datum::Int4(8), Datum::Null, Datum::Null, Datum::Null, Datum::Null];
        let (key, value) = (codec.encode_key(&row).unwrap(), codec.encode_value(&row));
        codec.decode(&key, &value, &[true; 5], &mut out).unwrap();
        assert!(out[4].is_null());
    }

    #[test]
    fn only_large_values_count_towards_the_limit_of_a_row() {
        use kv::large::{Field, Reference, VALUE_BYTES_MIN};

        let mut table = table();
        table.columns.push(column(9, "added", TypeId::TEXT));
        let codec = IndexCodec::new(100, &table, &table.primary).unwrap();
        let check = |added_bytes: usize| {
            let text = |bytes| Datum::text("x".repeat(bytes));
            let row = [Datum::Int4(7), text(VALUE_BYTES_MIN), Datum::Null, Datum::Int8(5), text(added_bytes)];
            let (key, value) = (codec.encode_key(&row).unwrap(), codec.encode_value(&row));

            // The first large value stands for one that fills the row.
            let (column, at) = large_columns(&value).remove(0);
            let full = Field::Reference(Reference { column, len: TOTAL_BYTES_MAX as u32, hash: 0 });
            codec.check_size(&key, &RowView::of(&key, &value).replace(vec![(at, full)]))
        };
        assert_eq!(check(VALUE_BYTES_MIN - 16), Ok(()));
        assert!(matches!(check(VALUE_BYTES_MIN), Err(CatalogError::RowTooBig { .. })));
    }

    #[test]
    fn a_dropped_column_is_skipped() {
        let old = table();
        let row = vec![Datum::Int4(7), Datum::text("x"), price(), Datum::Int8(5)];
        let codec = IndexCodec::new(100, &old, &old.primary).unwrap();
        let (key, value) = (codec.encode_key(&row).unwrap(), codec.encode_value(&row));
        let mut new = old.clone();
        new.columns.remove(1);
        new.indexes.clear();
        let codec = IndexCodec::new(100, &new, &new.primary).unwrap();
        let mut out = vec![Datum::Null; 3];
        codec.decode(&key, &value, &[true; 3], &mut out).unwrap();
        assert!(matches!(out[2], Datum::Int8(5)));
        assert!(codec.decode(&key, b"\x09", &[true; 3], &mut out).is_err());
    }

    #[test]
    fn a_row_lies_in_its_region_and_its_key_says_which() {
        use crate::Partition;
        let mut table = table();
        let part =
            |region: &str, domicile_id, closed| Partition { region: region.into(), domicile_id, closed };
        let partitions = vec![part("eu", 20, false), part("us", 21, false), part("ap", 22, true)];
        table.primary = IndexDescriptor { partitions, region_column_id: 2, ..table.primary.clone() };
        let codec = IndexCodec::new(100, &table, &table.primary).unwrap();
        let row = |region: Datum| vec![Datum::Int4(7), region, price(), Datum::Null];
        let key = codec.encode_key(&row(Datum::text("us"))).unwrap();
        assert_eq!(kv::key::domicile_of(&key).unwrap(), DomicileId(21));
        let (mut out, value) = (vec![Datum::Null; 4], codec.encode_value(&row(Datum::text("us"))));
        codec.decode(&key, &value, &[false, true, false, false], &mut out).unwrap();
        assert_eq!(out[1].as_str(), Some("us"));
        let elsewhere: Vec<Key> = codec.elsewhere(&key).collect();
        let eu = codec.encode_key(&row(Datum::text("eu"))).unwrap();
        assert_eq!((elsewhere.len(), &elsewhere[0]), (2, &eu));
        assert_eq!(codec.encode_key(&row(Datum::Null)).unwrap(), eu, "rows from before the column");
        let error = codec.encode_key(&row(Datum::text("mars"))).unwrap_err();
        assert_eq!(error.to_string(), "region \"mars\" is none of this table's: eu, us, ap");
        assert!(codec.check_region(&row(Datum::text("us"))).is_ok());
        assert!(matches!(
            codec.check_region(&row(Datum::text("ap"))),
            Err(CatalogError::ClosedRegion { .. })
        ));
    }

    #[test]
    fn rows_hold_places_of_enum_members_and_read_the_labels_of_today() {
        const MOOD: TypeId = TypeId(16_400);
        let member = |place: &str, label: &str| EnumMember { place: place.into(), label: label.into() };
        let used = |members| vec![UsedEnum { type_id: MOOD.0, members, definition: None }];
        let mut table = table();
        table.columns[1].type_oid = MOOD.0;
        table.columns[3].type_oid = MOOD.array().unwrap().0;
        table.enums = used(vec![member("8", "sad"), member("P", "ok")]);
        let ok = table.enums[0].enum_type().value("ok").unwrap();
        let row = vec![Datum::Int4(7), ok.clone(), Datum::Null, Datum::array(MOOD, vec![ok, Datum::Null])];
        let entries: Vec<_> = table
            .all_indexes()
            .map(|index| {
                let codec = IndexCodec::new(100, &table, index).unwrap();
                (index.clone(), codec.encode_key(&row).unwrap(), codec.encode_value(&row))
            })
            .collect();
        table.enums = used(vec![member("8", "sad"), member("P", "fine"), member("Q", "new")]);
        for (index, key, value) in &entries {
            let codec = IndexCodec::new(100, &table, index).unwrap();
            let wanted: Vec<bool> = (0..4).map(|p| codec.covers(p)).collect();
            let mut out = vec![Datum::Null; 4];
            codec.decode(key, value, &wanted, &mut out).unwrap();
            if wanted[1] {
                assert_eq!(out[1].label(), Some("fine"), "index {}", index.id);
            }
            if wanted[3] {
                assert!(matches!(&out[3], Datum::Array(a) if a.values[0].label() == Some("fine")));
            }
        }
        // By a catalog from before the member was added, the row cannot be read.
        table.enums = used(vec![member("8", "sad")]);
        let codec = IndexCodec::new(100, &table, &table.primary).unwrap();
        let (_, key, value) = &entries[0];
        let error = codec.decode(key, value, &[true; 4], &mut vec![Datum::Null; 4]).unwrap_err();
        assert_eq!(error, CatalogError::Datum(datum::DatumError::UnknownEnumPlace(MOOD)));
    }
}
