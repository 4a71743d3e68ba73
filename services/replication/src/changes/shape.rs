//! One version of a published table. It turns stored rows into the changes that consumers get.

use super::event::{Change, Column, Relation};
use catalog::partitioning::is_bound_check;
use catalog::publication::{PublishedTable, Rule};
use catalog::row::IndexCodec;
use catalog::storage::ReplicaIdentity;
use catalog::trigger::Operation;
use catalog::{DatabaseDescriptor, IndexDescriptor, TableDescriptor};
use datum::{Datum, EvalContext, text_format};
use kv::reply::Row;
use kv::request::ColumnIds;
use kv::{DomicileId, Span, key};
use planner::{Scalar, TableRef};
use sha2::{Digest, Sha256};
use std::sync::Arc;
use tables::compiled::rewrite::draft::is_same;
use tables::compiled::stored::bound_insert;
use tables::compiled::table::IndexEntry;
use tables::publications::RowFilter;
use tables::snapshot::CatalogSnapshot;
use tables::{SqlError, SqlResult};

/// The parts of the catalog that determine a shape.
pub struct Definition {
    pub database: Arc<DatabaseDescriptor>,
    pub table: TableRef,
    /// The table under whose name the changes are published, and its schema.
    pub root: Arc<TableDescriptor>,
    pub schema: String,
    pub published: PublishedTable,
}

impl Definition {
    fn is_same(&self, other: &Definition) -> bool {
        let [own_regions, other_regions] = [&self.database, &other.database]
            .map(|own| (&own.regions, &own.primary_region, &own.super_regions, own.is_placement_restricted));
        own_regions == other_regions
            && Arc::ptr_eq(&self.table.descriptor, &other.table.descriptor)
            && Arc::ptr_eq(&self.root, &other.root)
            && self.schema == other.schema
            && self.published == other.published
    }
}

pub struct Shape {
    pub definition: Definition,
    pub relation: Arc<Relation>,
    /// The relation that updates and deletions name.
    identified: Arc<Relation>,
    /// The domiciles whose rows are published.
    pub domiciles: Vec<DomicileId>,
    codec: IndexCodec,
    /// The positions of the published columns in a decoded row.
    positions: Vec<usize>,
    /// By position, whether a column is published, filtered on, or part of the key.
    wanted: Vec<bool>,
    /// The filter of each rule.
    filters: Vec<Option<RowFilter>>,
    /// The secondary unique indexes that a subscriber could have too.
    unique_indexes: Vec<IndexEntry>,
}

/// A value of a unique index that an update changes.
pub struct UniqueChange {
    pub released: Option<Vec<u8>>,
    pub taken: Option<Vec<u8>>,
}

impl Shape {
    pub fn new(definition: Definition, catalog: &Arc<CatalogSnapshot>) -> SqlResult<Shape> {
        let Definition { database, table, root, schema, published } = &definition;
        let descriptor = &*table.descriptor;
        let codec = IndexCodec::new(table.id, descriptor, &descriptor.primary)?;

        let (mut positions, mut columns) = (Vec::new(), Vec::new());
        for column in &published.columns {
            let at = descriptor.columns.iter().position(|own| own.id == column.id);
            let at =
                at.ok_or_else(|| SqlError::internal(format!("table {} lacks a published column", table.id)))?;
            let stored = &descriptor.columns[at];
            columns.push(Column { name: stored.name.clone(), ty: stored.sql_type(), is_key: column.is_key });
            positions.push(at);
        }
        let relation = Arc::new(Relation {
            id: published.root_id,
            schema: schema.clone(),
            name: root.name.clone(),
            identity: published.identity,
            columns,
            types: descriptor.used_types(),
            catalog: catalog.clone(),
        });

        let bind =
            |rule: &Rule| rule.filter.as_ref().map(|filter| RowFilter::new(table, root, filter)).transpose();
        let filters = published.rules.iter().map(bind).collect::<SqlResult<_>>()?;
        let filtered_ids =
            published.rules.iter().flat_map(|rule| &rule.filter).flat_map(|filter| &filter.column_ids);
        let filtered = filtered_ids.filter_map(|id| descriptor.shared_position(root.column(*id)?));
        let mut wanted = vec![false; descriptor.columns.len()];
        for at in positions.iter().copied().chain(filtered).chain(codec.row_key()) {
            wanted[at] = true;
        }
        // A subscriber computes generated columns itself, and they can be unique.
        if descriptor
            .columns
            .iter()
            .zip(&wanted)
            .all(|(column, is_wanted)| *is_wanted || column.generated_sql.is_some())
        {
            wanted.fill(true);
        }

        let unique = descriptor.indexes.iter().filter(|index| is_unique_over(descriptor, index, &wanted));
        let unique_indexes = unique.map(|index| IndexEntry::new(table, index)).collect::<SqlResult<_>>()?;
        let mut domiciles = descriptor.primary.domiciles();
        domiciles
            .retain(|domicile| published.rules.iter().any(|rule| rule.takes_domicile(database, *domicile)));

        let identified = relation.clone();
        Ok(Shape {
            definition,
            relation,
            identified,
            domiciles,
            codec,
            positions,
            wanted,
            filters,
            unique_indexes,
        })
    }

    /// Sends whole old rows if the table has no replica identity. Statements cannot update or delete its rows, but jobs and TRUNCATE can.
    pub fn identify_all_rows(&mut self) {
        if !self.relation.columns.iter().any(|column| column.is_key) {
            let relation = Arc::make_mut(&mut self.identified);
            relation.identity = ReplicaIdentity::Full;
            relation.columns.iter_mut().for_each(|column| column.is_key = true);
        }
    }

    /// Takes the relation of another partition of the same root, so that it is not described anew for each partition.
    pub fn share_relation(&mut self, sibling: &Shape) {
        if self.relation.columns == sibling.relation.columns {
            (self.relation, self.identified) = (sibling.relation.clone(), sibling.identified.clone());
        }
    }

    /// Whether a later catalog version can reuse it. Types such as `regclass` print the names of other objects, so their tables cannot.
    pub fn is_valid_for(&self, definition: &Definition) -> bool {
        let names_objects = |column: &Column| column.ty.id.element().unwrap_or(column.ty.id).is_reg();
        self.definition.is_same(definition) && !self.relation.columns.iter().any(names_objects)
    }

    pub fn table_id(&self) -> u32 {
        self.definition.table.id
    }

    pub fn descriptor(&self) -> &TableDescriptor {
        &self.definition.table.descriptor
    }

    pub fn rules(&self) -> &[Rule] {
        &self.definition.published.rules
    }

    pub fn span(&self, domicile: DomicileId) -> Span {
        key::index_span(domicile, self.table_id(), self.codec.index_id())
    }

    /// Returns the columns that it needs of a stored value.
    pub fn value_columns(&self) -> ColumnIds {
        ColumnIds { ids: self.codec.value_ids(&self.wanted) }
    }

    /// Whether a column comes along in the key or in `value_columns`.
    pub fn reads_column(&self, id: u32) -> bool {
        self.descriptor()
            .columns
            .iter()
            .zip(&self.wanted)
            .any(|(column, is_wanted)| column.id == id && *is_wanted)
    }

    pub fn relation_for(&self, change: &Change) -> Arc<Relation> {
        Arc::clone(if matches!(change, Change::Insert { .. }) { &self.relation } else { &self.identified })
    }

    /// Returns the published columns of a row, unless no rule publishes it for this operation.
    pub fn published_row(&self, stored: &Row, operation: Operation) -> SqlResult<Option<Vec<Datum>>> {
        let (row, domicile) =
            (self.decode(stored)?, key::domicile_of(&stored.key).map_err(SqlError::internal)?);
        for (rule, filter) in self.rules().iter().zip(&self.filters) {
            if rule.takes(operation)
                && rule.takes_domicile(&self.definition.database, domicile)
                && filter.as_ref().map_or(Ok(true), |filter| filter.accepts(&row))?
            {
                return Ok(Some(self.positions.iter().map(|at| row[*at].clone()).collect()));
            }
        }
        Ok(None)
    }

    /// Returns the condition that all rows of this partition meet; `None` if it takes any row.
    pub fn partition_bound(&self) -> SqlResult<Option<Scalar>> {
        let (insert, positions) = bound_insert(&self.definition.table)?;
        let Some(mut check) = insert.checks.into_iter().find(|check| is_bound_check(&check.name)) else {
            return Ok(None);
        };
        check.condition.transform(&mut |part| {
            if let Scalar::Column { index, .. } = part {
                *index = positions[*index];
            }
        });
        Ok(Some(check.condition))
    }

    /// Whether a row meets `partition_bound`. A row for which the partition key fails does not.
    pub fn is_within(&self, stored: &Row, bound: &Scalar) -> SqlResult<bool> {
        let context = EvalContext { enums: self.relation.types.clone(), ..EvalContext::default() };
        let verdict = planner::eval(bound, &self.decode(stored)?, &[], &[], &context);
        Ok(verdict.is_ok_and(|value| value.as_bool() == Some(true)))
    }

    /// Describes the step between two published rows; `None` if consumers would see no difference.
    pub fn change(&self, old: Option<Vec<Datum>>, new: Option<Vec<Datum>>) -> Option<Change> {
        let Some(old) = old else { return new.map(|new| Change::Insert { new }) };
        let Some(new) = new else { return Some(Change::Delete { old: self.identity_of(old) }) };
        if old.iter().zip(&new).all(|(old, new)| is_same(old, new)) {
            return None;
        }

        let mut columns = self.identified.columns.iter().enumerate();
        let has_new_identity = columns.any(|(at, column)| column.is_key && !is_same(&old[at], &new[at]));
        Some(Change::Update { old: if has_new_identity { self.identity_of(old) } else { None }, new })
    }

    fn identity_of(&self, row: Vec<Datum>) -> Option<Vec<Datum>> {
        let Relation { columns, identity, .. } = &*self.identified;
        let values = row
            .into_iter()
            .zip(columns)
            .map(|(value, column)| if column.is_key { value } else { Datum::Null });
        (*identity == ReplicaIdentity::Full || columns.iter().any(|column| column.is_key))
            .then(|| values.collect())
    }

    /// Lists the unique values that an update changes. A value is the same in all regions.
    pub fn unique_changes(&self, old: &Row, new: &Row) -> SqlResult<Vec<UniqueChange>> {
        if self.unique_indexes.is_empty() {
            return Ok(Vec::new());
        }

        // An index can be newer than the old row, and then its expression may fail for that row.
        let value = |index: &IndexEntry, row: &[Datum]| {
            Some(index.key(row).ok()??[size_of::<DomicileId>()..].to_vec())
        };
        let (old, new) = (self.decode(old)?, self.decode(new)?);
        let changes = self
            .unique_indexes
            .iter()
            .map(|index| UniqueChange { released: value(index, &old), taken: value(index, &new) });
        Ok(changes.filter(|change| change.released != change.taken).collect())
    }

    /// Hashes the text of a row's published columns, which can be compared across a change of their types.
    pub fn digest(&self, stored: &Row) -> SqlResult<Vec<u8>> {
        let context = EvalContext { enums: self.relation.types.clone(), ..EvalContext::default() };
        let (row, mut hash) = (self.decode(stored)?, Sha256::new());
        for (at, column) in
            self.positions.iter().zip(&self.relation.columns).filter(|(at, _)| !row[**at].is_null())
        {
            let text = text_format::output(&row[*at], column.ty.id, &context);
            hash.update(self.descriptor().columns[*at].id.to_be_bytes());
            hash.update(text.len().to_be_bytes());
            hash.update(text);
        }
        for filter in self.filters.iter().flatten() {
            hash.update([u8::from(filter.accepts(&row)?)]);
        }
        Ok(hash.finalize().to_vec())
    }

    fn decode(&self, stored: &Row) -> SqlResult<Vec<Datum>> {
        let mut row = vec![Datum::Null; self.wanted.len()];
        self.codec.decode(&stored.key, &stored.value, &self.wanted, &mut row)?;
        Ok(row)
    }
}

fn is_unique_over(table: &TableDescriptor, index: &IndexDescriptor, wanted: &[bool]) -> bool {
    let is_input = |id: u32| {
        index.columns.iter().any(|key| key.column_id == id)
            || index.input_column_ids().any(|input| input == id)
    };
    index.unique
        && index.is_public()
        && table.columns.iter().zip(wanted).all(|(column, is_wanted)| *is_wanted || !is_input(column.id))
}
