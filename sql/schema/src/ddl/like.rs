//! CREATE TABLE (LIKE ...): copies descriptors of columns, checks and indexes into a new table.
//!
//! INCLUDING ALL also copies the locality and the residency policy, unless the statement has its own. Other hidden columns stay behind.

use super::inheritance::{merge::Inherited, placement::Placement};
use super::{index, index_keys, keys, locality, sequence};
use crate::editor::{Editor, undefined_table};
use catalog::descriptor::Comment;
use catalog::index::IndexExpression;
use catalog::statistics_object::StatisticsObject;
use catalog::storage::ColumnStorage;
use catalog::{
    ColumnDescriptor, ConstraintDescriptor, DescriptorKind, IndexDescriptor, SequenceDescriptor,
    TableDescriptor,
};
use planner::parse::ddl::{CreateTable, LocalityClause, ObjectName};
use planner::parse::like::{Included, Like};
use planner::parse::stored::{column_names, rename_columns};
use planner::{CatalogView, Relation};
use std::collections::BTreeMap;
use std::sync::Arc;
use tables::defaults;
use tables::error::{SqlError, SqlResult, SqlState};

/// A LIKE clause whose columns have been copied.
pub struct Copied<'a> {
    like: &'a Like,
    source: Arc<TableDescriptor>,
    /// The new id of each column, by its id in the source.
    column_ids: BTreeMap<u32, u32>,
}

/// The clause whose source decides where the new table stores its rows.
pub fn model_of_placement(create: &CreateTable) -> Option<&Like> {
    let has_own = create.locality.is_some()
        || create.residency.is_some()
        || create.layout.interleave.is_some()
        || !create.inherits.is_empty();
    create.likes.iter().find(|like| !has_own && like.includes(Included::Locality))
}

pub fn source(edit: &Editor<'_>, like: &Like) -> SqlResult<Arc<TableDescriptor>> {
    let name = &like.source;
    edit.catalog.find_relation(name)?;
    match edit.catalog.relation(name.schema.as_deref(), &name.name) {
        Some(Relation::Table(table) | Relation::View(table)) => Ok(table.descriptor),
        Some(Relation::Virtual(table)) => {
            let columns = table.columns.iter().zip(1..).map(|((name, ty), id)| ColumnDescriptor {
                id,
                name: name.to_string(),
                type_oid: ty.id.0,
                typmod: ty.typmod,
                ..Default::default()
            });
            Ok(Arc::new(TableDescriptor { columns: columns.collect(), ..Default::default() }))
        }
        None if edit.find_index(name)?.is_none() => {
            let ty =
                edit.catalog.type_named(name.schema.as_deref(), &name.name).filter(|ty| ty.is_composite());
            let definition = ty.and_then(|ty| edit.copy_of_type(ty, edit.session.database_id)?.definition);
            let columns = definition.ok_or_else(|| undefined_table(name))?.columns;
            Ok(Arc::new(TableDescriptor { columns, ..Default::default() }))
        }
        Some(Relation::Sequence { .. }) | None => {
            let text = format!("relation \"{}\" is invalid in LIKE clause", name.name);
            Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, text).with_position(name.at))
        }
    }
}

/// Adds the columns of a LIKE clause to the new table `table_id`.
pub async fn copy_columns<'a>(
    edit: &mut Editor<'_>,
    table_id: u32,
    table: &mut TableDescriptor,
    like: &'a Like,
    parents: &Inherited,
) -> SqlResult<Copied<'a>> {
    let source = source(edit, like)?;
    let mut column_ids = BTreeMap::new();
    for old in source.visible_columns() {
        if table.columns.iter().any(|column| column.name == old.name) {
            let text = format!("column \"{}\" specified more than once", old.name);
            return Err(SqlError::new(SqlState::DUPLICATE_COLUMN, text));
        }

        let id = parents.column_id(table, &old.name);
        column_ids.insert(old.id, id);

        // The copy owns no sequence, so its default must name the schema.
        let default_sql = defaults::renamed(&edit.catalog, old, |id| defaults::qualified(&edit.catalog, id));
        let mut column = ColumnDescriptor {
            id,
            default_sql: default_sql.filter(|_| like.includes(Included::Defaults) && old.identity == 0),
            generated_sql: old.generated_sql.clone().filter(|_| like.includes(Included::Generated)),
            is_virtual: old.is_virtual && like.includes(Included::Generated),
            owned_sequence: 0,
            identity: 0,
            missing_value: None,
            ..old.clone()
        };
        if old.identity != 0 && like.includes(Included::Identity) {
            copy_identity(edit, table_id, table, old, &mut column).await?;
        }
        table.columns.push(column);
        if let Some(stored) = source.column_storage(old.id) {
            let part = |text: &String, what: Included| {
                if like.includes(what) { text.clone() } else { String::new() }
            };
            let copy = ColumnStorage {
                strategy: part(&stored.strategy, Included::Storage),
                compression: part(&stored.compression, Included::Compression),
                ..Default::default()
            };
            table.edit_storage(|storage| drop(storage.columns.insert(id, copy)));
        }

        let comments = source
            .comments
            .iter()
            .filter(|comment| comment.column_id == old.id && like.includes(Included::Comments));
        table.comments.extend(comments.map(|comment| Comment { column_id: id, ..comment.clone() }));
    }
    for constraint in source.not_nulls() {
        if let Some(id) = column_ids.get(&constraint.column.id) {
            super::not_null::copy(edit, &constraint, table, *id);
        }
    }
    Ok(Copied { like, source, column_ids })
}

/// Gives a column a sequence of its own with the options of the old one's.
async fn copy_identity(
    edit: &mut Editor<'_>,
    table_id: u32,
    table: &TableDescriptor,
    old: &ColumnDescriptor,
    column: &mut ColumnDescriptor,
) -> SqlResult<()> {
    let found = edit.snapshot().sequence(old.owned_sequence).map(|(_, sequence)| sequence.clone());
    let found = found
        .ok_or_else(|| SqlError::internal(format!("the sequence of column \"{}\" is gone", old.name)))?;
    let name = sequence::name_for_column(edit, table, &column.name, &Default::default())?;
    let SequenceDescriptor { start, increment, min, max, cycle, cache, .. } = *found;
    let copy = SequenceDescriptor {
        name: name.clone(),
        owned_by_table: table_id,
        owned_by_column: column.id,
        start,
        increment,
        min,
        max,
        cycle,
        cache,
        ..sequence::descriptor(edit, table.schema_id, column.sql_type().id, &Default::default())?
    };

    column.owned_sequence = edit.new_id().await?;
    column.identity = old.identity;
    column.default_sql = Some(sequence::default_sql(edit, table.schema_id, &name));
    edit.put(column.owned_sequence, DescriptorKind::Sequence(copy)).await
}

/// An index of a partitioned table, for one of its partitions.
pub async fn copy_index(
    edit: &Editor<'_>,
    parent: &TableDescriptor,
    table: &mut TableDescriptor,
    old: &IndexDescriptor,
) -> SqlResult<IndexDescriptor> {
    let name = ObjectName { database: None, schema: None, name: parent.name.clone(), at: 0, only: false };
    let shared =
        parent.columns.iter().filter_map(|column| Some((column.id, table.shared_column(column)?.id)));
    let source = Arc::new(TableDescriptor { columns: parent.columns.clone(), ..Default::default() });
    let copied = Copied { like: &Like::of_parent(name), source, column_ids: shared.collect() };
    copied.index(edit, table, old, name_suffix(old)).await
}

/// The end of the default name of an index that does not hold the rows.
fn name_suffix(index: &IndexDescriptor) -> &'static str {
    match index.constraint {
        true if index.stands_for_primary => "pkey",
        true if index.is_declared_exclusion() => "excl",
        true => "key",
        false => "idx",
    }
}

impl Copied<'_> {
    /// Returns the source's placement, and copies the hidden region column that it needs.
    pub fn copy_placement(&mut self, edit: &Editor<'_>, table: &mut TableDescriptor) -> Placement {
        let mut placement = Placement::of_table(edit, &self.source);
        let Some(region) = self.source.column(self.source.locality.column_id) else { return placement };
        if region.hidden && table.column_by_name(&region.name).is_none() {
            let id = table.take_column_id();
            self.column_ids.insert(region.id, id);
            table.columns.push(ColumnDescriptor { id, missing_value: None, ..region.clone() });
        }
        placement.locality = Some(LocalityClause::ByRow { column: Some(region.name.clone()) });
        placement
    }

    pub fn is_of(&self, like: &Like) -> bool {
        std::ptr::eq(self.like, like)
    }

    pub fn has_primary_key(&self) -> bool {
        self.like.includes(Included::Indexes)
            && (self.source.primary.constraint
                || self.source.indexes.iter().any(|index| index.stands_for_primary && index.is_public()))
    }

    /// Whether it has a primary key that is not deferrable, and so orders the rows.
    pub fn has_primary_index(&self) -> bool {
        self.like.includes(Included::Indexes) && self.source.primary.constraint
    }

    /// Call it only if `has_primary_index`.
    pub async fn primary_key(
        &self,
        edit: &Editor<'_>,
        table: &mut TableDescriptor,
    ) -> SqlResult<IndexDescriptor> {
        self.index(edit, table, &self.source.primary, "pkey").await
    }

    /// Adds the checks and the other indexes.
    pub async fn add_rest(&self, edit: &Editor<'_>, table: &mut TableDescriptor) -> SqlResult<()> {
        for column in
            table.columns.iter().filter(|column| self.column_ids.values().any(|id| *id == column.id))
        {
            column.generated_sql.iter().try_for_each(|sql| self.check_columns(sql))?;
        }

        for old in self.source.declared_checks().filter(|_| self.like.includes(Included::Constraints)) {
            self.check_columns(&old.check_sql)?;
            keys::must_be_free(table, &old.name)?;
            let oid = edit.new_id().await?;
            table.checks.push(ConstraintDescriptor { oid, not_valid: false, ..old.clone() });
            self.copy_comments(table, old.oid, oid);
        }

        for old in
            self.source.indexes.iter().filter(|old| old.is_public() && self.like.includes(Included::Indexes))
        {
            let index = self.index(edit, table, old, name_suffix(old)).await?;
            table.indexes.push(index);
        }

        if self.like.includes(Included::Statistics) {
            let objects: Vec<&StatisticsObject> = self.source.statistics_objects().collect();
            for old in objects {
                let copy =
                    StatisticsObject { oid: edit.new_id().await?, ..self.statistics(edit, table, old)? };
                table.defined_statistics.push(copy);
            }
        }
        Ok(())
    }

    async fn index(
        &self,
        edit: &Editor<'_>,
        table: &mut TableDescriptor,
        old: &IndexDescriptor,
        suffix: &str,
    ) -> SqlResult<IndexDescriptor> {
        let stored =
            old.stored_column_ids.iter().filter_map(|id| Some(self.source.column(*id)?.name.clone()));
        let names = index_keys::names(&self.source, &mut old.columns.clone(), &stored.collect::<Vec<_>>());
        let columns = if suffix == "pkey" { String::new() } else { names.join("_") };

        // The copy is in no group, so it keeps only buckets that the key itself has asked for.
        let has_own_buckets =
            old.shard_column_id == 0 && old.together.is_none_or(|group| group.parent_id == 0);
        let mut index = IndexDescriptor {
            id: table.next_index_id,
            oid: edit.new_id().await?,
            name: index::constraint_name(edit, table, None, &columns, suffix)?,
            primary_id: 0,
            replaces: 0,
            partitions: Vec::new(),
            region_column_id: 0,
            shard_column_id: 0,
            shard_buckets: 0,
            shard_key_bytes: 0,
            buckets: old.buckets.filter(|_| has_own_buckets),
            together: None,
            statistics_targets: BTreeMap::new(),
            wish: None,
            ..old.clone()
        };
        table.next_index_id += 1;
        index::renew_key_form(edit, &mut index);
        let keys = index.columns.iter_mut().filter(|key| key.expression.is_none());
        for id in keys.map(|key| &mut key.column_id).chain(&mut index.stored_column_ids) {
            *id = self.new_id(*id)?;
        }
        index.expressions_mut().try_for_each(|expression| self.renumber(expression))?;

        let database = edit.database()?;
        locality::place(&database, &table.locality, table, &mut index)?;
        self.copy_comments(table, old.oid, index.oid);
        Ok(index)
    }

    fn statistics(
        &self,
        edit: &Editor<'_>,
        table: &TableDescriptor,
        old: &StatisticsObject,
    ) -> SqlResult<StatisticsObject> {
        let (mut keys, mut names) = (old.keys.clone(), Vec::new());
        for key in &mut keys {
            names.push(self.source.column(key.column_id).map_or("expr", |column| &column.name));
            match &mut key.expression {
                Some(expression) => self.renumber(expression)?,
                None => key.column_id = self.new_id(key.column_id)?,
            }
        }

        let mut taken: Vec<String> = table.statistics_objects().map(|object| object.name.clone()).collect();
        loop {
            let name = edit.choose_name(table.schema_id, &table.name, &names.join("_"), "stat", &taken);
            if edit.catalog.statistics_in(table.schema_id, &name).is_none() {
                let comment = old.comment.clone().filter(|_| self.like.includes(Included::Comments));
                return Ok(StatisticsObject { name, keys, target: -1, comment, ..old.clone() });
            }
            taken.push(name);
        }
    }

    fn renumber(&self, expression: &mut IndexExpression) -> SqlResult<()> {
        for id in &mut expression.column_ids {
            *id = self.new_id(*id)?;
        }
        expression.sql = rename_columns(&expression.sql, |alias| {
            let (_, new) = self.column_ids.iter().find(|(old, _)| IndexExpression::alias(**old) == alias)?;
            Some(IndexExpression::alias(*new))
        })?;
        Ok(())
    }

    fn copy_comments(&self, table: &mut TableDescriptor, old: u32, new: u32) {
        let of = |comments: &BTreeMap<u32, String>| {
            comments
                .get(&old)
                .filter(|_| self.like.includes(Included::Comments))
                .map(|text| (new, text.clone()))
        };
        table.index_comments.extend(of(&self.source.index_comments));
        table.constraint_comments.extend(of(&self.source.constraint_comments));
    }

    fn check_columns(&self, sql: &str) -> SqlResult<()> {
        let names = column_names(&planner::parse::parse_expr(sql)?);
        let mut named = names.iter().filter_map(|name| planner::column_named(&self.source, name));
        named.try_for_each(|column| self.new_id(column.id).map(drop))
    }

    fn new_id(&self, old: u32) -> SqlResult<u32> {
        self.column_ids.get(&old).copied().ok_or_else(|| {
            let name = self.source.column(old).map_or("", |column| &column.name);
            SqlError::unsupported(format!(
                "LIKE of an index or expression over the hidden column \"{name}\" is not supported"
            ))
            .with_hint("Say EXCLUDING INDEXES, CONSTRAINTS or GENERATED.")
        })
    }
}
