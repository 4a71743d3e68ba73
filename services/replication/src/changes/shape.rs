//! One version of a published table. It turns stored rows into the changes that consumers get.

use super::event::{Change, Column, Relation};
use catalog::partitioning::is_bound_check;
use catalog::publication::{DifferentColumns, PublishedTable, Rule};
use catalog::row::IndexCodec;
use catalog::storage::ReplicaIdentity;
use catalog::trigger::Operation;
use catalog::{DatabaseDescriptor, IndexDescriptor, TableDescriptor};
use datum::{Datum, EvalContext, text_format};
use kv::large::RowView;
use kv::reply::Row;
use kv::{DomicileId, Span, key};
use planner::{Scalar, TableRef};
use sha2::{Digest, Sha256};
use std::sync::Arc;
use tables::compiled::rewrite::draft::is_same;
use tables::compiled::stored::bound_insert;
use tables::publications::RowFilter;
use tables::snapshot::CatalogSnapshot;
use tables::{SqlError, SqlResult, SqlState};

/// Why a published table has no shape. All but `Failed` may mean that its descriptors and publications are of different versions.
#[derive(Debug)]
pub enum ShapeError {
    /// A row filter names a column that the table lacks, or has with another type.
    UnfitFilter(SqlError),
    /// The catalog lacks the schema of the table with this id.
    MissingSchema(u32),
    DifferentColumns(DifferentColumns),
    Failed(SqlError),
}

impl ShapeError {
    fn of_filter(error: SqlError) -> ShapeError {
        if error.code() == SqlState::INTERNAL_ERROR {
            ShapeError::Failed(error)
        } else {
            ShapeError::UnfitFilter(error)
        }
    }
}

impl From<SqlError> for ShapeError {
    fn from(error: SqlError) -> ShapeError {
        ShapeError::Failed(error)
    }
}

impl From<ShapeError> for SqlError {
    fn from(error: ShapeError) -> SqlError {
        const REMEDY: &str =
            "Skip the transaction with pg_replication_slot_advance, and copy its tables again.";
        match error {
            ShapeError::UnfitFilter(error) => {
                error.with_context("applying the row filter of a publication").with_hint(REMEDY)
            }
            ShapeError::MissingSchema(id) => {
                SqlError::internal(format!("the schema of table {id} is gone")).with_hint(REMEDY)
            }
            ShapeError::DifferentColumns(error) => SqlError::from(error),
            ShapeError::Failed(error) => error,
        }
    }
}

/// The parts of the catalog that determine a shape.
#[derive(Clone)]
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
    /// The positions of the columns that a unique index or an exclusion constraint of a subscriber could read too.
    constrained: Vec<usize>,
}

impl Shape {
    pub fn new(definition: Definition, catalog: &Arc<CatalogSnapshot>) -> Result<Shape, ShapeError> {
        let Definition { database, table, root, schema, published } = &definition;
        let descriptor = &*table.descriptor;
        let codec = IndexCodec::new(table.id, descriptor, &descriptor.primary).map_err(SqlError::from)?;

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
        let filters =
            published.rules.iter().map(bind).collect::<SqlResult<Vec<_>>>().map_err(ShapeError::of_filter)?;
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

        let is_constrained = |at: &usize| {
            wanted[*at]
                && descriptor.indexes.iter().any(|index| constrains(index, descriptor.columns[*at].id))
        };
        let constrained = (0..wanted.len()).filter(is_constrained).collect();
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
            constrained,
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
    pub fn value_column_ids(&self) -> Vec<u32> {
        self.codec.value_ids(&self.wanted)
    }

    /// Whether a column comes along in the key or in `value_column_ids`.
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

    /// Returns the published columns of a decoded row, unless no rule publishes it for this operation.
    fn published_row(
        &self,
        key: &[u8],
        row: &[Datum],
        operation: Operation,
    ) -> SqlResult<Option<Vec<Datum>>> {
        let domicile = key::domicile_of(key).map_err(SqlError::internal)?;
        for (rule, filter) in self.rules().iter().zip(&self.filters) {
            if rule.takes(operation)
                && rule.takes_domicile(&self.definition.database, domicile)
                && filter.as_ref().map_or(Ok(true), |filter| filter.accepts(row))?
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

    /// Describes the step between two rows. An update becomes an insertion or a deletion if the rules publish only one of them.
    pub fn change(
        &self,
        old: Option<&Row>,
        new: Option<&Row>,
        operation: Operation,
    ) -> SqlResult<Option<Change>> {
        let is_full = self.identified.identity == ReplicaIdentity::Full;
        let (mut before, mut after, mut unchanged) = (None, None, Vec::new());
        let old_row = old.map(|old| self.decode_in_part(old)).transpose()?.map(|(row, _)| row);
        if let Some((old, row)) = old.zip(old_row.as_ref()) {
            before = self.published_row(&old.key, row, operation)?;
        }
        if let Some(new) = new {
            let (mut row, mut lacking) = self.decode_in_part(new)?;
            if let Some(old_row) = old_row.filter(|_| is_full) {
                lacking.drain(..).for_each(|at| row[at] = old_row[at].clone());
            }
            (after, unchanged) =
                (self.published_row(&new.key, &row, operation)?, self.published_columns(&lacking));
        }

        let Some(old) = before else { return Ok(after.map(|new| Change::Insert { new })) };
        let Some(new) = after else { return Ok(Some(Change::Delete { old: self.identity_of(old) })) };
        let mut columns = self.identified.columns.iter().enumerate();
        let sends_old = is_full || columns.any(|(at, column)| column.is_key && !is_same(&old[at], &new[at]));
        Ok(Some(Change::Update { old: if sends_old { self.identity_of(old) } else { None }, new, unchanged }))
    }

    /// Describes an update that keeps the replica identity. Filters read nothing else, so they judge both rows alike.
    pub fn update_in_place(&self, new: &Row) -> SqlResult<Option<Change>> {
        let (row, lacking) = self.decode_in_part(new)?;
        let published = self.published_row(&new.key, &row, Operation::Update)?;
        Ok(published.map(|new| Change::Update {
            old: None,
            new,
            unchanged: self.published_columns(&lacking),
        }))
    }

    /// Translates positions in a decoded row to those in a published one.
    fn published_columns(&self, positions: &[usize]) -> Vec<usize> {
        positions.iter().filter_map(|at| self.positions.iter().position(|own| own == at)).collect()
    }

    pub fn is_same_for_consumers(&self, old: &Row, new: &Row) -> SqlResult<bool> {
        let published = |row: &Row| self.published_row(&row.key, &self.decode(row)?, Operation::Update);
        let both = published(old)?.zip(published(new)?);
        Ok(both.is_some_and(|(old, new)| old.iter().zip(&new).all(|(old, new)| is_same(old, new))))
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

    /// Whether an update could collide with another row at a subscriber.
    pub fn changes_constrained_column(&self, old: &Row, new: &Row) -> SqlResult<bool> {
        if self.constrained.is_empty() {
            return Ok(false);
        }
        let (old, new) = (self.decode(old)?, self.decode(new)?);
        Ok(self.constrained.iter().any(|at| !is_same(&old[*at], &new[*at])))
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

    /// Decodes a logged row, and returns the positions of the columns whose references could not be filled in.
    fn decode_in_part(&self, stored: &Row) -> SqlResult<(Vec<Datum>, Vec<usize>)> {
        let view = RowView::of(&stored.key, &stored.value);
        if view.references.is_empty() {
            return Ok((self.decode(stored)?, Vec::new()));
        }

        let (mut wanted, mut lacking) = (self.wanted.clone(), Vec::new());
        for (at, column) in self.descriptor().columns.iter().enumerate() {
            if view.references.iter().any(|(_, reference)| reference.column == column.id) {
                wanted[at] = false;
                lacking.push(at);
            }
        }
        let mut row = vec![Datum::Null; wanted.len()];
        self.codec.decode(&stored.key, view.columns, &wanted, &mut row)?;
        Ok((row, lacking))
    }
}

fn constrains(index: &IndexDescriptor, column_id: u32) -> bool {
    let mut inputs = index.columns.iter().map(|key| key.column_id).chain(index.input_column_ids());
    (index.unique || index.is_exclusion) && inputs.any(|id| id == column_id)
}
