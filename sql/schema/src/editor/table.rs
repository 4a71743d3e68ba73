//! Edits of tables, whose descriptors repeat and name parts of other objects.

use super::edit::Editor;
use super::paused_reshard::edit_both_shapes;
use crate::rows::locks::{Fact, Lock};
use catalog::collation::Rules;
use catalog::descriptor::UsedEnum;
use catalog::routine_copies::RoutineCopies;
use catalog::search::{SearchObject, needed_for};
use catalog::{ColumnDescriptor, DescriptorKind, Feature, TableDescriptor};
use datum::collation::{self, predefined};
use datum::{TypeId, types};
use planner::parse::literals::{search_objects_in, search_objects_of_copies};
use std::collections::{BTreeMap, BTreeSet};
use tables::defaults;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::snapshot::Entry;

/// A table may join a tree of partitions or of inheritance after it has got its options.
fn check_expiry(table: &TableDescriptor) -> SqlResult<()> {
    let Some(expiry) = table.expiry() else { return Ok(()) };
    if table.is_partitioned() {
        return Err(SqlError::unsupported("the rows of a partitioned table cannot expire")
            .with_hint("Set ttl_expiration_expression on each partition, or drop old partitions."));
    }
    // An UPDATE of the parent would not renew the rows of the child.
    if expiry.has_column() && (table.is_in_partition_tree() || table.is_in_inheritance_tree()) {
        return Err(SqlError::unsupported(
            "ttl_expire_after is not supported with partitions or inheritance",
        )
        .with_hint("Use ttl_expiration_expression."));
    }
    Ok(())
}

impl Editor<'_> {
    /// As `put`, with the members of the enum types that the table uses.
    ///
    /// # Errors
    /// 42704: such a type is gone.
    pub async fn put_table(&mut self, id: u32, mut table: TableDescriptor) -> SqlResult<()> {
        if !table.dropped {
            if table.has_storage_options() && !self.snapshot().cluster_version.allows(Feature::StorageOptions)
            {
                table.forget_storage_options();
                self.notice(
                    "storage options are not kept until the cluster's upgrade is finished".to_owned(),
                );
            }
            check_expiry(&table)?;
            super::virtual_columns::check(self, id, &table)?;
            // Whatever copies or creates an unenforced constraint, nothing may rely on it.
            table.checks.iter_mut().for_each(|check| check.not_valid |= check.not_enforced);
            table.foreign_keys.iter_mut().for_each(|key| key.not_valid |= key.not_enforced);
            super::not_null_names::keep(self.snapshot(), id, &mut table)?;
            reconcile(self, id, &mut table)?;
            table.enums = self.used_enums(&table)?;
            // Domains call routines, and routines name types.
            table.routines = self.used_routines(&table);
            if table.routines.is_some() {
                table.enums = self.used_enums(&table)?;
            }
            table.collations = self.used_collations(&table)?;
            table.search_objects = self.used_search_objects(&table);
            self.rely_on_relations(id, &table);
        }
        self.put(id, DescriptorKind::Table(table)).await
    }

    /// A copy of a table's descriptor with the edits so far.
    pub fn table_to_edit(&self, id: u32) -> SqlResult<TableDescriptor> {
        let table =
            self.snapshot().table(id).ok_or_else(|| SqlError::internal(format!("table {id} is gone")))?;
        Ok((*table.descriptor).clone())
    }

    fn used_enums(&self, table: &TableDescriptor) -> SqlResult<Vec<UsedEnum>> {
        let defaults = table.columns.iter().flat_map(|c| [&c.default_sql, &c.generated_sql]).flatten();
        let defaults = defaults.map(String::as_str);
        let texts = defaults
            .chain(table.checks.iter().map(|c| c.check_sql.as_str()))
            .chain(table.checks_and_statistics_sql());
        let texts =
            texts.chain(table.indexes.iter().flat_map(|index| index.expressions()).map(|e| e.sql.as_str()));
        let partition_keys = table.partition_keys().iter().filter_map(|key| key.expression.as_ref());
        let texts = texts.chain(partition_keys.map(|e| e.sql.as_str()));
        let mut ids: BTreeSet<u32> = texts.flat_map(types::marked).map(|t| t.0).collect();
        let computed = table.indexes.iter().flat_map(|index| index.expressions());
        ids.extend(computed.filter_map(|key| TypeId(key.type_oid).catalog_type()).map(|ty| ty.0));
        ids.extend(table.columns.iter().filter_map(ColumnDescriptor::declared_type).map(|ty| ty.0));
        ids.extend(Some(table.of_type).filter(|id| *id != 0));
        let queries = table.kept_conditions().chain(table.view.as_deref());
        ids.extend(queries.flat_map(|query| query.enum_ids()).filter(|id| !TypeId(*id).is_system_row()));
        let of_routines = table.all_routine_copies().flat_map(RoutineCopies::named_types);
        ids.extend(
            of_routines
                .filter(|ty| {
                    self.copy_of_type(*ty, table.database_id).is_some()
                        || table.enums.iter().any(|used| used.type_id == ty.0)
                })
                .map(|ty| ty.0),
        );
        if let Some(rewrite) = &table.rewrite {
            ids.extend(table.enums.iter().map(|used| used.type_id));
            ids.extend(rewrite.assignments().flat_map(|a| types::marked(&a.sql)).map(|t| t.0));
        }

        // A type brings along those that it is made of.
        let (mut pending, mut used) = (Vec::from_iter(ids), BTreeMap::new());
        while let Some(id) = pending.pop() {
            if used.contains_key(&id) {
                continue;
            }
            if TypeId(id).is_system_row() {
                return Err(SqlError::unsupported("a column cannot have the row type of a system catalog")
                    .with_hint(
                        "System catalogs change between releases. Use separate columns, or to_jsonb().",
                    ));
            }
            // A column that is on its way out outlives its type.
            let kept = || table.enums.iter().find(|used| used.type_id == id).cloned();
            let Some(copy) = self.copy_of_type(TypeId(id), table.database_id).or_else(kept) else {
                let text = format!("type {} does not exist", TypeId(id));
                return Err(SqlError::new(SqlState::UNDEFINED_OBJECT, text));
            };
            pending.extend(copy.definition.iter().flat_map(|own| own.named_types()).map(|ty| ty.0));
            used.insert(id, copy);
        }
        Ok(used.into_values().collect())
    }

    /// A type of a database as it is now.
    pub fn copy_of_type(&self, ty: TypeId, database_id: u32) -> Option<UsedEnum> {
        let Some(table_id) = ty.table_id() else {
            return self
                .snapshot()
                .enum_by_id(ty.0)
                .filter(|own| own.database_id == database_id)
                .map(|own| own.used(ty.0));
        };
        let table = self.snapshot().table(table_id)?.descriptor;
        let definition = Some(table.row_definition());
        (table.database_id == database_id).then(|| UsedEnum {
            type_id: ty.0,
            members: Vec::new(),
            definition,
        })
    }

    fn used_collations(&self, table: &TableDescriptor) -> SqlResult<Vec<Rules>> {
        let Some(database) = self.snapshot().database_by_id(table.database_id) else {
            return Ok(table.collations.clone());
        };
        let mut oids = table.named_collations();
        // The other shape of a rewrite may still name one.
        oids.extend(table.collations.iter().filter(|_| table.rewrite.is_some()).map(|rules| rules.oid));
        oids.retain(|oid| predefined::by_oid(*oid).is_none());
        oids.extend(database.has_own_collation().then_some(collation::DEFAULT));

        // A column that is on its way out outlives its collation.
        let used = |oid: u32| {
            let found = database.collation(oid).or_else(|| table.collation(oid));
            let missing = || {
                SqlError::new(SqlState::UNDEFINED_OBJECT, format!("collation with OID {oid} does not exist"))
            };
            found.as_ref().map(Rules::of).ok_or_else(missing)
        };
        oids.into_iter().map(used).collect()
    }

    /// Copies of the objects of text search that a table's expressions name; of all, if one of its columns can name any.
    pub fn used_search_objects(&self, table: &TableDescriptor) -> Vec<SearchObject> {
        let all =
            self.snapshot().database_by_id(table.database_id).map_or(&[][..], |own| &own.search_objects[..]);
        if all.is_empty()
            || table.columns.iter().any(|column| column.sql_type().id.innermost().names_search_object())
        {
            return all.iter().map(SearchObject::copy).collect();
        }

        let of_domains = table.enums.iter().flat_map(|used| &used.definition).flat_map(|own| &own.checks);
        let texts = table
            .row_expressions()
            .chain(table.key_expressions())
            .chain(of_domains.map(|check| &check.check_sql));
        let of_routines = table.all_routine_copies().flat_map(search_objects_of_copies);
        let named: Vec<u32> = texts.flat_map(|sql| search_objects_in(sql)).chain(of_routines).collect();
        needed_for(all, &named).into_iter().map(SearchObject::copy).collect()
    }

    /// Keeps the relations that new expressions name, and their schemas, from being dropped or renamed.
    fn rely_on_relations(&mut self, id: u32, table: &TableDescriptor) {
        let old = self.snapshot().table(id).map(|old| old.descriptor);
        for column in &table.columns {
            if old
                .as_ref()
                .and_then(|old| old.column(column.id))
                .is_some_and(|old| old.default_sql == column.default_sql)
            {
                continue;
            }
            self.rely_on_default(column);
        }

        let known: BTreeSet<&str> = old.iter().flat_map(|old| old.checks_and_statistics_sql()).collect();
        for sql in table.checks_and_statistics_sql().filter(|sql| !known.contains(sql)) {
            self.rely_on_expression(table.schema_id, sql);
        }
    }

    /// As `rely_on_relations`, for one default.
    pub fn rely_on_default(&mut self, column: &ColumnDescriptor) {
        self.rely_on_named(defaults::relations(&self.catalog, column));
    }

    /// As `rely_on_relations`, for another expression of a table or a domain that lies in the schema `home`.
    pub fn rely_on_expression(&mut self, home: u32, sql: &str) {
        self.rely_on_named(defaults::relations_in(&self.catalog, home, sql));
    }

    fn rely_on_named(&mut self, relations: Vec<u32>) {
        for relation in relations {
            let schema = self.snapshot().entry(relation).and_then(Entry::schema_id);
            schema.into_iter().chain([relation]).for_each(|id| self.require(Lock::Rely(Fact::Object(id))));
        }
    }
}

/// Keeps the two shapes of a table consistent with an edit that is about to be written.
///
/// # Errors
/// 55000: the edit changes a shape that the job of another transaction is about to replace.
fn reconcile(edit: &Editor<'_>, id: u32, table: &mut TableDescriptor) -> SqlResult<()> {
    if table.rewrite.is_some() && !table.is_draft() {
        let before = edit.table_to_edit(id)?;
        if before.shape() != table.shape() {
            match edit_both_shapes(edit.snapshot(), &before, table) {
                Some(edited) => *table = edited,
                None => rewrite_must_rest(table)?,
            }
        }
        return Ok(());
    }
    let Some(rewrite) = &mut table.rewrite else { return Ok(()) };

    // A default names its sequence, which gets a new name with the commit and not with the switch.
    let calls_sequence =
        |c: &ColumnDescriptor| c.default_sql.as_ref().is_some_and(|sql| sql.starts_with("nextval("));
    for old in rewrite.other.columns.iter_mut().filter(|old| old.owned_sequence != 0 && calls_sequence(old)) {
        if let Some(new) =
            table.columns.iter().find(|new| new.owned_sequence == old.owned_sequence && calls_sequence(new))
        {
            old.default_sql.clone_from(&new.default_sql);
        }
    }
    Ok(())
}

/// # Errors
/// 55000: the table is being rewritten, or will be when this transaction commits.
pub fn rewrite_must_rest(table: &TableDescriptor) -> SqlResult<()> {
    let Some(rewrite) = &table.rewrite else { return Ok(()) };
    if rewrite.reshard.is_some() {
        let text = format!("table \"{}\" is being resharded", table.name);
        return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text)
            .with_hint("ALTER TABLE ... RESHARD COMPLETE or RESHARD CANCEL ends that. Then try again."));
    }

    let hint = match table.is_draft() {
        true => "Commit the change that rewrites it first.".to_owned(),
        false => format!("Wait for job {} (SHOW JOBS), or cancel it, then try again.", rewrite.job_id),
    };
    let text = format!("table \"{}\" is being rewritten", table.name);
    Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text).with_hint(hint))
}
