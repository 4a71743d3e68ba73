//! Constraints within a session: how a write ends, SET CONSTRAINTS, and the checks that wait for COMMIT.

use super::run::Mode;
use crate::session::Session;
use crate::session::transactions::transaction::Block;
use catalog::foreign_key::Timing;
use datum::EvalContext;
use planner::parse::ddl::{AlterTable, ConstraintMode, Ddl, ObjectName};
use planner::{CatalogView, Plan, Relation, TableRef};
use std::sync::Arc;
use tables::SessionCatalog;
use tables::compiled::exclusion::Commit;
use tables::compiled::foreign_key::{self, Changes, Due, Links, Scope};
use tables::compiled::table::TableCodec;
use tables::compiled::unsettled::EntryList;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::rights::row_details::shown;
use txn::{Hold, TxnError};

impl Session {
    /// What the foreign keys of a written table need; no scope if it has none.
    ///
    /// # Errors
    /// A descriptor is malformed.
    pub(crate) fn begin_write(
        &mut self,
        catalog: &SessionCatalog,
        table: &TableRef,
        ctx: &EvalContext,
    ) -> SqlResult<(Option<Scope>, Changes)> {
        self.refuse_random_region(catalog, table)?;
        if planner::partitions::is_widened(&table.descriptor) {
            let scope = self.scope(catalog, ctx.clone());
            let mut changes = Changes::of_partitions(&scope.links);
            if self.shared.settings.lock().is_replica() {
                changes.ignore_foreign_keys();
            }
            return Ok((Some(scope), changes));
        }
        if !table.descriptor.has_references() || self.shared.settings.lock().is_replica() {
            return Ok((None, Changes::default()));
        }
        let scope = self.scope(catalog, ctx.clone());
        let changes = Changes::of_enabled(&scope.links, table)?;
        Ok((Some(scope), changes))
    }

    fn scope(&mut self, catalog: &SessionCatalog, eval: EvalContext) -> Scope {
        self.links.take_if(|links| !Arc::ptr_eq(&links.catalog, &catalog.snapshot));
        let links = self.links.get_or_insert_with(|| Links::new(catalog.snapshot.clone())).clone();
        Scope { links, txn: self.transaction().for_checks(), eval, role_id: catalog.user_id }
    }

    /// Sees that the constraints of a statement's rows hold, fires its AFTER triggers, and commits if it is a transaction by itself.
    ///
    /// # Errors
    /// 23503, 23505; as `commit`.
    pub(crate) async fn end_write(
        &mut self,
        statement: (&Arc<Plan>, &EvalContext),
        scope: Option<Scope>,
        mut changes: Changes,
        mode: Mode,
    ) -> SqlResult<()> {
        self.loading.wanted.lacks.check()?;
        changes.partition_rows.iter().for_each(|(id, rows)| self.count_changes(*id, *rows));
        if changes.has_queued()
            || scope.as_ref().is_some_and(|scope| changes.may_act_on_triggers(&scope.links))
        {
            let ended = runtime::boxed(|| self.end_fired_write(statement, scope, changes, mode)).await;
            return ended.map_err(|error| self.name_conflict(error));
        }

        changes.firing = None;
        let unsettled = changes.unsettled.take();
        if !unsettled.is_empty() {
            Box::pin(self.settle(unsettled, mode)).await.map_err(|error| self.name_conflict(error))?;
        }

        let ended = match (scope, mode.autocommit) {
            (None, true) => self.commit().await,
            (None, false) => self.transaction().end_statement().await.map_err(SqlError::from),
            (Some(scope), true) => runtime::boxed(|| self.commit_with_references(&scope, changes)).await,
            (Some(scope), false) => {
                runtime::boxed(|| foreign_key::end_statement(&scope, changes, &mut self.txn.deferred)).await
            }
        };
        ended.map_err(|error| self.name_conflict(error))
    }

    /// Checks the deferrable unique and the exclusion constraints of a statement, or leaves them to the transaction.
    pub(crate) async fn settle(&mut self, lists: Vec<EntryList>, mode: Mode) -> SqlResult<()> {
        let (txn, ctx) = (self.transaction().for_checks(), self.eval_context());
        if mode.autocommit {
            self.txn.deferred.set_all(ConstraintMode::Immediate);
        }
        let commit = if mode.autocommit { Commit::Next } else { Commit::Later };
        self.txn.deferred.take_entries(lists, &txn, &ctx, commit).await
    }

    async fn commit_with_references(&mut self, scope: &Scope, changes: Changes) -> SqlResult<()> {
        // Without rechecks, a busy child table could fail every attempt. And once a function has added one, all searches need one.
        let commit = if self.attempt > 1 || scope.txn.has_rechecks() { Commit::Later } else { Commit::Next };
        let required = foreign_key::end_transaction(scope, changes, commit).await?;
        self.commit().await.map_err(|error| match &error.0.txn {
            Some(TxnError::ConditionFailed { tag, .. }) => required.violation(scope, *tag).unwrap_or(error),
            _ => error,
        })
    }

    /// Makes 23505 of an error that came from the conditional write of a unique index. The key says of which table, since actions
    /// of foreign keys write to others than the statement names.
    pub(crate) fn name_conflict(&self, error: SqlError) -> SqlError {
        let Some(TxnError::ConditionFailed { tag, key }) = &error.0.txn else { return error };
        let Ok((_, table_id, ..)) = kv::key::split_prefix(key) else { return error };
        let writer = self.frames.writer_of(table_id);
        let table = writer.clone().unwrap_or_else(|| self.shared.catalog()).snapshot.table(table_id);
        let violation = match table.map(|table| TableCodec::new(&table)) {
            Some(Ok(codec)) if *tag < foreign_key::REQUIRED_TAG_FIRST => {
                codec.unique_violation(*tag, key, &self.eval_context())
            }
            _ => return error,
        };
        writer.map_or(violation.clone(), |catalog| shown(&catalog, &violation))
    }

    /// Checks what was deferred until COMMIT.
    ///
    /// # Errors
    /// 23503, 40001.
    pub(crate) async fn check_deferred(&mut self) -> SqlResult<()> {
        let scope = match self
            .links
            .clone()
            .filter(|links| !self.txn.schema.has_changes() && !links.catalog.uncommitted)
        {
            // The catalog of the last write is pinned; a newer one would cost a refresh.
            Some(links) => Scope {
                links,
                txn: self.transaction().for_checks(),
                eval: self.eval_context(),
                role_id: self.shared.catalog().user_id,
            },
            None => {
                let catalog = self.load_catalog(None).await?;
                self.use_deferred_tables(&catalog.snapshot).await?;
                self.scope(&catalog, self.eval_context())
            }
        };
        self.txn.deferred.set_all(ConstraintMode::Immediate);
        self.txn.deferred.check_due(&scope, Hold::Await).await
    }

    /// SET CONSTRAINTS; without names ALL.
    ///
    /// # Errors
    /// 42704, 42809; 23503 of what was deferred until now.
    pub(crate) async fn set_constraints(
        &mut self,
        catalog: &SessionCatalog,
        names: Option<&[ObjectName]>,
        mode: ConstraintMode,
    ) -> SqlResult<()> {
        let named = names.unwrap_or_default().iter().map(|name| deferrable_named(catalog, name, mode));
        let oids = named.collect::<SqlResult<Vec<_>>>()?.concat();
        catalog.snapshot.check_answered()?;
        if self.txn.block == Block::None {
            let text = "SET CONSTRAINTS can only be used in transaction blocks";
            self.notice(SqlError::warning(SqlState::NO_ACTIVE_SQL_TRANSACTION, text));
            return Ok(());
        }

        match names {
            Some(_) => oids.into_iter().for_each(|oid| self.txn.deferred.set(oid, mode)),
            None => self.txn.deferred.set_all(mode),
        }
        if mode == ConstraintMode::Deferred || !self.txn.deferred.is_pending() {
            return Ok(());
        }
        if self.txn.deferred.has_events() {
            Box::pin(self.fire_deferred(Due::Immediate)).await?;
        }

        self.use_deferred_tables(&catalog.snapshot).await?;
        let scope = self.scope(catalog, self.eval_context());
        self.txn.deferred.check_due(&scope, Hold::Lock).await
    }

    /// A table cannot change its shape while keys of its rows wait for their check.
    ///
    /// # Errors
    /// 55006, in PostgreSQL's words.
    pub(crate) fn refuse_pending(&self, catalog: &SessionCatalog, ddl: &Ddl) -> SqlResult<()> {
        if !self.txn.deferred.is_pending() {
            return Ok(());
        }
        let (verb, tables) = reshaped(catalog, ddl);
        let mut tables = tables.iter().flat_map(|table| planner::partitions::holders(table, catalog));
        let Some(table) = tables.find(|table| self.txn.deferred.is_pending_on(table.id)) else {
            return Ok(());
        };

        let text =
            format!("cannot {verb} \"{}\" because it has pending trigger events", table.descriptor.name);
        Err(SqlError::new(SqlState::OBJECT_IN_USE, text))
    }
}

/// The command's name, and the tables of which it changes more than a name.
pub(crate) fn reshaped(catalog: &SessionCatalog, ddl: &Ddl) -> (&'static str, Vec<TableRef>) {
    let table = |name: &ObjectName| match catalog.relation(name.schema.as_deref(), &name.name) {
        Some(Relation::Table(table)) => Some(table),
        _ => None,
    };
    let by_action = |table: &TableRef, action: &AlterTable| match action {
        AlterTable::RenameTable { .. }
        | AlterTable::RenameColumn { .. }
        | AlterTable::RenameConstraint { .. }
        | AlterTable::SetSchema { .. } => vec![],
        AlterTable::DropConstraint { name, .. } => {
            let key = table.descriptor.foreign_keys.iter().find(|key| key.name == *name);
            std::iter::once(table.clone())
                .chain(key.and_then(|key| catalog.snapshot.table(key.parent_id)))
                .collect()
        }
        _ => vec![table.clone()],
    };

    match ddl {
        Ddl::DropTable { names, .. } => ("DROP TABLE", names.iter().filter_map(table).collect()),
        Ddl::DropOwned { roles, .. } => {
            let is_named = |id| roles.iter().any(|name| catalog.role_named(name).is_ok_and(|r| r.0 == id));
            let owned = catalog.snapshot.tables(catalog.database_id).filter(|(_, t)| is_named(t.owner));
            ("DROP TABLE", owned.filter_map(|(id, _)| catalog.snapshot.table(id)).collect())
        }
        Ddl::Truncate { names, .. } => ("TRUNCATE", names.iter().filter_map(table).collect()),
        Ddl::AlterTable { name, actions, .. } => {
            let tables = table(name)
                .map(|table| actions.iter().flat_map(|action| by_action(&table, action)).collect());
            ("ALTER TABLE", tables.unwrap_or_default())
        }
        Ddl::AlterPartition(statement) => {
            let partition =
                table(&statement.partition).filter(|t| !t.descriptor.referenced_above().is_empty());
            ("ALTER TABLE", partition.into_iter().collect())
        }
        _ => ("", Vec::new()),
    }
}

/// The OIDs of the deferrable constraints of that name in the first schema that has a constraint of that name.
fn deferrable_named(
    catalog: &SessionCatalog,
    name: &ObjectName,
    mode: ConstraintMode,
) -> SqlResult<Vec<u32>> {
    let schemas = match &name.schema {
        Some(schema) if !catalog.schema_exists(schema) => {
            return Err(SqlError::new(
                SqlState::INVALID_SCHEMA_NAME,
                format!("schema \"{schema}\" does not exist"),
            ));
        }
        Some(schema) => vec![catalog.real_schema(schema).to_owned()],
        None => {
            catalog.temporary_schema.iter().map(ToString::to_string).chain(catalog.schemas(false)).collect()
        }
    };
    let (snapshot, name) = (&catalog.snapshot, &name.name);

    for (schema_id, _) in schemas.iter().filter_map(|schema| snapshot.schema(catalog.database_id, schema)) {
        let tables = || snapshot.tables_with_constraint(schema_id, name).map(|(_, t)| t);
        let count = tables().count();
        let keys = tables().flat_map(|table| &table.foreign_keys);
        if let Some(key) = tables().flat_map(|table| &table.foreign_keys).find(|key| key.has_derived(name)) {
            return Err(SqlError::unsupported(format!(
                "SET CONSTRAINTS of derived constraint \"{name}\" is not supported"
            ))
            .with_hint(format!("Name constraint \"{}\" instead.", key.name)));
        }
        let unique =
            tables().flat_map(|table| &table.indexes).filter(|i| i.name == *name && i.is_deferrable());
        let of_triggers =
            tables().flat_map(|table| &table.triggers).filter_map(|own| own.constraint.as_ref());
        let of_triggers =
            of_triggers.filter(|own| own.name == *name && own.timing() != Timing::NotDeferrable);
        let oids: Vec<u32> = keys
            .filter(|k| k.name == *name && k.timing() != Timing::NotDeferrable)
            .map(|k| k.oid)
            .chain(unique.map(|index| index.oid))
            .chain(of_triggers.map(|own| own.oid))
            .collect();

        if oids.len() < count && mode == ConstraintMode::Deferred {
            return Err(SqlError::new(
                SqlState::WRONG_OBJECT_TYPE,
                format!("constraint \"{name}\" is not deferrable"),
            ));
        }
        if count > 0 {
            let named: Vec<u32> =
                snapshot.tables_with_constraint(schema_id, name).map(|(id, _)| id).collect();
            return Ok(with_inherited(catalog, &named, oids));
        }
    }
    Err(SqlError::new(SqlState::UNDEFINED_OBJECT, format!("constraint \"{name}\" does not exist")))
}

/// Adds the constraints of these tables' partitions that stand for one of `oids`, whatever their names and schemas.
fn with_inherited(catalog: &SessionCatalog, table_ids: &[u32], oids: Vec<u32>) -> Vec<u32> {
    let mut all = std::collections::BTreeSet::from_iter(oids);
    for table in table_ids.iter().flat_map(|id| catalog.snapshot.subtree(*id)) {
        for (own, above) in table.descriptor.partition_of.iter().flat_map(|of| &of.inherited) {
            if all.contains(above) {
                all.insert(*own);
            }
        }
        for own in table.descriptor.triggers.iter().filter_map(|trigger| trigger.constraint.as_ref()) {
            if all.contains(&own.parent_oid) {
                all.insert(own.oid);
            }
        }
    }
    all.into_iter().collect()
}
