//! CREATE TABLE AS: a table with the columns of a query, then the query's rows in it, in one transaction.

use crate::session::Session;
use crate::session::execution::run::{Bound, Mode};
use crate::session::plans::planning;
use crate::session::plans::prepared::Prepared;
use crate::wire::Wire;
use datum::{SqlType, TypeId};
use planner::parse::Statement;
use planner::parse::ast::{Insert, StatementKind};
use planner::parse::ddl::{ColumnDef, CreateTable, CreateTableAs, Ddl, ObjectName};
use schema::SchemaTransaction;
use std::sync::Arc;
use tables::SessionCatalog;
use tables::error::{SqlError, SqlResult, SqlState};
use txn::Savepoint;

/// The tag where no rows were asked for.
const TAG: &str = "CREATE TABLE AS";

impl Session {
    /// Gives the statement's tag. `types`: of the parameters.
    ///
    /// # Errors
    /// For the client, or for a retry; nothing of the statement is left in the transaction then.
    pub(crate) async fn create_table_as(
        &mut self,
        wire: &mut Wire,
        catalog: &Arc<SessionCatalog>,
        create: &CreateTableAs,
        bound: &Bound,
        types: &[SqlType],
    ) -> SqlResult<String> {
        let (source, declared) = self.source_of_rows(catalog, create, bound, types).await?;

        // A hold moves the catalog and so asks for another attempt, which must find the tables still held.
        if self.txn.schema.has_changes() && create.with_data {
            let plan = planning::plan(&source.prepared.statement, &declared, &**catalog)?;
            Box::pin(self.hold_altered(&plan, &catalog.snapshot)).await?;
        }

        let before = self.mark_steps();
        let copy = self.txn.copies.begin();
        let result = self.create_and_fill(wire, catalog, create, bound, (source, declared)).await;
        self.txn.copies.end(copy, self.txn.txn.as_ref(), &result);
        self.end_steps(before, result)
    }

    /// Begins a statement that consists of several others.
    pub(crate) fn mark_steps(&mut self) -> (Savepoint, SchemaTransaction) {
        // A guard that a routine in a later step sets would return to the middle of the statement.
        self.guard_effects();
        (self.transaction().savepoint_keeping_locks(), self.txn.schema.clone())
    }

    /// Ends such a statement. After an error nothing of its steps is left.
    pub(crate) fn end_steps<T>(
        &mut self,
        before: (Savepoint, SchemaTransaction),
        result: SqlResult<T>,
    ) -> SqlResult<T> {
        let mut unused = Some(before.0);
        if result.is_err() {
            let (savepoint, schema) = before;
            if let Some(txn) = &self.txn.txn {
                // Of an aborted transaction nothing is left anyway.
                let _ = txn.rollback_to(savepoint);
            }
            unused = self.txn.statement_start.replace(savepoint);
            self.txn.schema.roll_back_to(&schema);
        }

        if let (Some(txn), Some(savepoint)) = (&self.txn.txn, unused) {
            txn.release(savepoint);
        }
        result
    }

    /// The statement that yields the rows, with the types of its parameters: the query as written, or the one that EXECUTE names.
    async fn source_of_rows(
        &mut self,
        catalog: &Arc<SessionCatalog>,
        create: &CreateTableAs,
        bound: &Bound,
        types: &[SqlType],
    ) -> SqlResult<(Bound, Vec<Option<SqlType>>)> {
        let declared = |types: &[SqlType]| types.iter().copied().map(Some).collect::<Vec<_>>();
        if let Some((source, compiled)) = self.named_by_execute(&create.query, catalog).await? {
            return Ok((source, declared(&compiled.plan.parameters)));
        }

        let prepared = Prepared::new(Arc::new(create.query.as_ref().clone()), declared(types));
        Ok((Bound { prepared, params: bound.params.clone(), formats: Vec::new() }, declared(types)))
    }

    async fn create_and_fill(
        &mut self,
        wire: &mut Wire,
        catalog: &Arc<SessionCatalog>,
        create: &CreateTableAs,
        bound: &Bound,
        (source, declared): (Bound, Vec<Option<SqlType>>),
    ) -> SqlResult<String> {
        let statement = &source.prepared.statement;
        let StatementKind::Query(query) = &statement.kind else {
            return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, "prepared statement is not a SELECT"));
        };
        statement.refuse_as_of("CREATE TABLE AS")?;

        let plan = planning::plan(statement, &declared, &**catalog)?;
        catalog.may_run(&plan)?;
        if create.column_names.len() > plan.columns.len() {
            return Err(SqlError::new(SqlState::SYNTAX_ERROR, "too many column names were specified"));
        }
        let collations = planner::bind::collate::column_collations(statement, &plan.parameters, &**catalog)?;
        let mut columns = Vec::with_capacity(plan.columns.len());
        for (i, c) in plan.columns.iter().enumerate() {
            let name = create.column_names.get(i).cloned().unwrap_or_else(|| c.name.to_string());
            let ty = if c.ty.id == TypeId::UNKNOWN { TypeId::TEXT.plain() } else { c.ty };
            if matches!(ty.id.category(), 'P' | 'X') {
                return Err(SqlError::new(
                    SqlState::INVALID_TABLE_DEFINITION,
                    format!("column \"{name}\" has pseudo-type {ty}"),
                ));
            }
            columns.push(ColumnDef {
                name,
                ty,
                type_name: None,
                collate: planner::parse::collation::Collate {
                    name: None,
                    id: collations.get(i).copied().unwrap_or(0),
                },
                not_null: false,
                default_sql: None,
                serial: false,
                identity: None,
                generated: None,
                hidden: false,
                at: create.name.at,
            });
        }
        let table = CreateTable {
            of_type: None,
            name: create.name.clone(),
            if_not_exists: create.if_not_exists,
            is_unlogged: create.is_unlogged,
            columns,
            likes: Vec::new(),
            inherits: Vec::new(),
            constraints: Vec::new(),
            storage_parameters: create.storage_parameters.clone(),
            on_commit: create.on_commit,
            locality: None,
            residency: None,
            shard_by: None,
            layout: Default::default(),
            partitioning: Default::default(),
        };
        let (text, ddl) = (&bound.prepared.statement.text, Ddl::CreateTable(table));
        let (_, created) = Box::pin(self.ddl(catalog, text, &ddl)).await?;
        if !created || !create.with_data {
            return Ok(TAG.to_owned());
        }
        // The table went to the first schema of the path; the name alone might find another one.
        let schema = create.name.schema.clone().or_else(|| catalog.schemas(false).into_iter().next());
        let made = ObjectName { schema, ..create.name.clone() };
        // Only the statement's own WITH may hold writes.
        let mut query = (**query).clone();
        let insert = Insert {
            with: query.with.take(),
            table: made,
            alias: None,
            columns: Vec::new(),
            parts: Vec::new(),
            source: Some(query),
            overriding: None,
            on_conflict: None,
            returning: Vec::new(),
            row_names: Default::default(),
            at: create.name.at,
        };
        let statement =
            Statement { kind: StatementKind::Insert(Box::new(insert)), ..statement.as_ref().clone() };
        let fill = Bound {
            prepared: Prepared::new(Arc::new(statement), declared),
            params: source.params.clone(),
            formats: Vec::new(),
        };
        let inherited = self.inherited_reads(&source);
        // The statements of its routines inherit from the fill, also if only a condition calls them.
        let earlier =
            if plan.calls.has_routines() { inherited.arguments } else { inherited.in_rows_of(&plan) };
        let _fill = self.reads.fill_table(earlier);
        let mode = Mode { describe: false, rows_max: 0, autocommit: false, discard: false };
        let tag = self.attempt_inner(wire, &fill, mode).await?.unwrap_or_default();
        Ok(format!("SELECT {}", tag.rsplit(' ').next().unwrap_or("0")))
    }
}
