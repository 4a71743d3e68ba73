//! ALTER TABLE with a default, a check or a USING that needs the session.
//!
//! No job can compute such an expression. So the session changes the descriptor, and then fills or checks the rows by a statement of its
//! own. As for any statement on a table that its transaction has altered, other writers wait until that ends (`held`).
//!
//! The values of a USING first go into a temporary column, from which an ordinary rewrite takes them. The routines that compute
//! them cannot use the table meanwhile. In PostgreSQL they would read its old rows by the new definition.

use crate::session::Session;
use crate::session::execution::run::{Bound, Mode};
use crate::session::plans::prepared::Prepared;
use crate::wire::Wire;
use catalog::ColumnDescriptor;
use catalog::rewrite::Assignment;
use datum::functions::string_any::quote_ident;
use datum::{SqlType, TypeId};
use planner::bind::conversion::assigned_value;
use planner::calls::{Calls, needs_session};
use planner::parse::Statement;
use planner::parse::ddl::{AlterTable, ColumnDef, Ddl, ObjectName, TableConstraint};
use planner::partitions::{TABLEOID_ID, holders};
use planner::{CatalogView, Plan, Relation, TableRef};
use schema::{CheckedBy, precedes_new_columns};
use std::sync::Arc;
use tables::SessionCatalog;
use tables::compiled::stored::violated_by_some_row;
use tables::error::{SqlError, SqlResult};
use tables::snapshot::CatalogSnapshot;

/// The statement that fills a column.
pub(crate) struct Filling {
    /// The depth of the routines around it.
    pub depth: usize,
    /// The tables that have a temporary column meanwhile.
    half_altered_ids: Vec<u32>,
}

/// The expression that an action computes for the stored rows, and its type.
fn computed_by<'a>(action: &'a AlterTable, table: &'a TableRef) -> Option<(&'a str, SqlType)> {
    let condition = |sql: &'a str| Some((sql, TypeId::BOOL.plain()));
    match action {
        AlterTable::AddColumn { column, .. } => Some((column.default_sql.as_deref()?, column.ty.base())),
        AlterTable::AlterColumnType { name, ty, using_sql, .. } => {
            table.descriptor.column_by_name(name)?;
            Some((using_sql.as_deref()?, ty.base()))
        }
        AlterTable::AddConstraint(TableConstraint::Check { sql, not_valid: false, .. }) => condition(sql),
        AlterTable::ValidateConstraint { name } => {
            let check =
                table.descriptor.checks.iter().find(|check| check.name == *name && check.not_valid)?;
            condition(&check.check_sql)
        }
        _ => None,
    }
}

/// Whether the session must compute an action's expression. The action itself reports one that does not bind.
fn is_hosted(catalog: &SessionCatalog, table: &TableRef, action: &AlterTable) -> bool {
    let Some((sql, ty)) = computed_by(action, table) else { return false };
    let assignment = Assignment { column: ColumnDescriptor::of_type(0, "value", ty), sql: sql.to_owned() };
    let own = &table.descriptor;
    let mut columns: Vec<ColumnDescriptor> =
        own.columns.iter().filter(|column| !column.is_leaving()).cloned().collect();
    let tableoid = columns.len();
    if own.column_by_name("tableoid").is_none() {
        columns.push(ColumnDescriptor::of_type(TABLEOID_ID, "tableoid", TypeId::OID.plain()));
    }

    assigned_value(catalog, &own.name, &columns, &assignment).is_ok_and(|value| match action {
        // The editor numbers the rows of a new column by itself.
        AlterTable::AddColumn { .. } => Calls::of(&value) > Calls::Sequence,
        AlterTable::AlterColumnType { .. } => needs_session(&value) || value.reads_any(&[tableoid]),
        _ => needs_session(&value),
    })
}

fn find_table(catalog: &SessionCatalog, name: &ObjectName) -> Option<TableRef> {
    match catalog.relation(name.schema.as_deref(), &name.name) {
        Some(Relation::Table(table)) => Some(table),
        _ => None,
    }
}

/// Names for temporary columns, which none of these tables has.
fn free_names(tables: &[TableRef]) -> impl Iterator<Item = String> {
    let has =
        |table: &TableRef, name: &String| table.descriptor.columns.iter().any(|column| column.name == *name);
    let names = (1..=u32::MAX).map(|number| format!("meridian_using_{number}"));
    names.filter(move |name| !tables.iter().any(|table| has(table, name)))
}

fn gone() -> SqlError {
    SqlError::internal("a table is gone during its change")
}

fn plain_column(name: String, ty: SqlType) -> ColumnDef {
    ColumnDef {
        name,
        ty,
        type_name: None,
        collate: Default::default(),
        not_null: false,
        default_sql: None,
        serial: false,
        identity: None,
        generated: None,
        hidden: false,
        at: 0,
    }
}

fn parsed(sql: &str) -> SqlResult<Statement> {
    planner::parse(sql)?.pop().ok_or_else(|| SqlError::internal("a statement is empty"))
}

fn in_from(table: &ObjectName) -> String {
    format!("{}{}", if table.only { "ONLY " } else { "" }, table.quoted())
}

impl Session {
    /// Whether one of the actions is for `alter_with_routines`.
    ///
    /// # Errors
    /// The catalog cannot be read.
    pub(crate) async fn needs_routines(
        &mut self,
        table: &ObjectName,
        actions: &[AlterTable],
    ) -> SqlResult<bool> {
        let look = |catalog: &Arc<SessionCatalog>| {
            find_table(catalog, table)
                .is_some_and(|found| actions.iter().any(|action| is_hosted(catalog, &found, action)))
        };
        Ok(self.look_up(None, look).await?.1)
    }

    /// Carries out the drops and type changes together, and then the other actions one after the other.
    ///
    /// # Errors
    /// For the client, or for a retry; nothing of the statement is left in the transaction then.
    pub(crate) async fn alter_with_routines(
        &mut self,
        wire: &mut Wire,
        table: &ObjectName,
        actions: &[AlterTable],
        text: &Arc<str>,
    ) -> SqlResult<String> {
        let before = self.mark_steps();
        self.txn.may_defer_locks = false;

        let (first, mut pending): (Vec<AlterTable>, Vec<AlterTable>) =
            actions.iter().cloned().partition(precedes_new_columns);
        pending.reverse();
        let altered = async {
            if !first.is_empty() {
                Box::pin(self.change_types(wire, table, first, text)).await?;
            }
            while let Some(action) = pending.pop() {
                let is_hosted = self.needs_routines(table, std::slice::from_ref(&action)).await?;
                match action {
                    AlterTable::AddColumn { column, if_not_exists, constraints } if is_hosted => {
                        if self.add_filled(wire, table, (column, if_not_exists), text).await? {
                            pending.extend(constraints.into_iter().rev().map(AlterTable::AddConstraint));
                        }
                    }
                    _ if is_hosted => self.check_rows(wire, table, action, text).await?,
                    _ => drop(self.alter_once(table, vec![action], CheckedBy::Editor, text).await?),
                }
            }
            Ok("ALTER TABLE".to_owned())
        }
        .await;
        self.end_steps(before, altered)
    }

    /// Runs drops and type changes. Each USING reads the columns as they were before the statement.
    async fn change_types(
        &mut self,
        wire: &mut Wire,
        table: &ObjectName,
        mut actions: Vec<AlterTable>,
        text: &Arc<str>,
    ) -> SqlResult<()> {
        let look = |catalog: &Arc<SessionCatalog>| Some(holders(&find_table(catalog, table)?, &**catalog));
        let tables = self.look_up(None, look).await?.1.ok_or_else(gone)?;
        let mut names: Vec<String> = free_names(&tables).take(actions.len()).collect();

        let (mut added, mut assignments, mut emptied, mut dropped) =
            (Vec::new(), Vec::new(), Vec::new(), Vec::new());
        for action in &mut actions {
            if self.needs_routines(table, std::slice::from_ref(&*action)).await?
                && let AlterTable::AlterColumnType { ty, using_sql: Some(sql), .. } = action
                && let Some(name) = names.pop()
            {
                let value = std::mem::replace(sql, name.clone());
                assignments.push(format!("{name} = ({value}\n)"));

                let column = plain_column(name.clone(), ty.base());
                added.push(AlterTable::AddColumn { column, if_not_exists: false, constraints: Vec::new() });
                // The values of a dropped column would stay in the rewritten rows.
                emptied.push(AlterTable::AlterColumnType {
                    name: name.clone(),
                    ty: TypeId::BOOL.plain(),
                    type_name: None,
                    collate: Default::default(),
                    using_sql: Some("NULL".to_owned()),
                });
                dropped.push(AlterTable::DropColumn { name, if_exists: false, cascade: false });
            }
        }
        if added.is_empty() {
            return self.alter_once(table, actions, CheckedBy::Editor, text).await.map(drop);
        }

        self.alter_once(table, added, CheckedBy::Editor, text).await?;
        self.fill(wire, table, &assignments.join(", "), tables.iter().map(|own| own.id).collect()).await?;
        actions.append(&mut emptied);
        self.alter_once(table, actions, CheckedBy::Editor, text).await?;
        self.alter_once(table, dropped, CheckedBy::Editor, text).await.map(drop)
    }

    /// Updates all rows, and fires no trigger.
    async fn fill(
        &mut self,
        wire: &mut Wire,
        table: &ObjectName,
        assignments: &str,
        half_altered_ids: Vec<u32>,
    ) -> SqlResult<()> {
        let filling = Arc::new(Filling { depth: self.frames.depth(), half_altered_ids });
        let enclosing = std::mem::replace(&mut self.filling, Arc::downgrade(&filling));
        let filled =
            self.on_all_rows(wire, table, &format!("UPDATE {} SET {assignments}", in_from(table))).await;
        self.filling = enclosing;
        drop(filling);
        filled.map(drop)
    }

    /// Call it before a plan runs in a transaction that has changed the schema.
    ///
    /// # Errors
    /// 0A000: the plan belongs to a routine of a USING, and uses the table that is being altered.
    pub(crate) fn refuse_half_altered(&self, plan: &Plan, snapshot: &CatalogSnapshot) -> SqlResult<()> {
        let Some(filling) = self.filling.upgrade().filter(|own| own.depth < self.frames.depth()) else {
            return Ok(());
        };
        let used = plan.versions.iter().find(|(id, _)| filling.half_altered_ids.contains(id));
        let Some(table) = used.and_then(|(id, _)| snapshot.table(*id)) else { return Ok(()) };

        let text = format!(
            "a function in USING cannot use table \"{}\", which is being altered",
            table.descriptor.name
        );
        Err(SqlError::unsupported(text).with_hint("Add a new column, and fill it by UPDATE."))
    }

    async fn altered_table(&mut self, table: &ObjectName) -> SqlResult<TableRef> {
        self.look_up(None, |catalog| find_table(catalog, table)).await?.1.ok_or_else(gone)
    }

    /// Says whether the column is new.
    async fn add_filled(
        &mut self,
        wire: &mut Wire,
        table: &ObjectName,
        (column, if_not_exists): (ColumnDef, bool),
        text: &Arc<str>,
    ) -> SqlResult<bool> {
        let (name, sql, not_null) = (column.name.clone(), column.default_sql.clone(), column.not_null);
        self.refuse_merged_column(table, &name).await?;
        let column = ColumnDef { default_sql: None, not_null: false, ..column };
        let bare = AlterTable::AddColumn { column, if_not_exists, constraints: Vec::new() };
        if !self.alter_once(table, vec![bare], CheckedBy::Editor, text).await? {
            return Ok(false);
        }

        let default = AlterTable::SetDefault { column: name.clone(), sql: sql.unwrap_or_default() };
        self.alter_once(table, vec![default], CheckedBy::Editor, text).await?;

        self.fill(wire, table, &format!("{} = DEFAULT", quote_ident(&name)), Vec::new()).await?;

        if not_null {
            self.alter_once(table, vec![AlterTable::SetNotNull { column: name }], CheckedBy::Editor, text)
                .await?;
        }
        Ok(true)
    }

    /// Filling the new column would overwrite the values in a child that has a column of that name.
    async fn refuse_merged_column(&mut self, table: &ObjectName, name: &str) -> SqlResult<()> {
        let has_it = |table: &planner::TableRef| table.descriptor.column_by_name(name).is_some();
        let (_, child) = self
            .look_up(None, |catalog| {
                let parent = find_table(catalog, table).filter(|parent| !has_it(parent))?;
                planner::partitions::descendants(&parent, &**catalog).into_iter().find(has_it)
            })
            .await?;
        let Some(child) = child else { return Ok(()) };

        let text = format!(
            "cannot compute new column \"{name}\" with a routine, because child \"{}\" has it already",
            child.descriptor.name
        );
        Err(SqlError::unsupported(text)
            .with_hint("Add the column without a default, and set the default afterwards."))
    }

    /// Adds or validates a check.
    async fn check_rows(
        &mut self,
        wire: &mut Wire,
        table: &ObjectName,
        action: AlterTable,
        text: &Arc<str>,
    ) -> SqlResult<()> {
        let before = self.altered_table(table).await?;
        let (name, is_own) = match &action {
            AlterTable::ValidateConstraint { name } => {
                let is_own =
                    before.descriptor.checks.iter().any(|check| check.name == *name && check.not_inherited);
                (Some(name.clone()), is_own)
            }
            _ => (
                None,
                matches!(
                    action,
                    AlterTable::AddConstraint(TableConstraint::Check { not_inherited: true, .. })
                ),
            ),
        };

        let checked = ObjectName { only: table.only || is_own, ..table.clone() };
        let (sql, _) = computed_by(&action, &before).ok_or_else(gone)?;
        let violators = format!("SELECT FROM {} WHERE NOT ({sql}\n) LIMIT 1", in_from(&checked));
        self.alter_once(table, vec![action], CheckedBy::Session, text).await?;
        if self.on_all_rows(wire, table, &violators).await? == 0 {
            return Ok(());
        }

        let altered = self.altered_table(table).await?.descriptor;
        let newest = || altered.checks.iter().max_by_key(|check| check.oid).map(|check| check.name.clone());
        Err(violated_by_some_row(&altered, &name.or_else(newest).unwrap_or_default()))
    }

    /// Says whether it has changed anything.
    async fn alter_once(
        &mut self,
        table: &ObjectName,
        actions: Vec<AlterTable>,
        checked_by: CheckedBy,
        text: &Arc<str>,
    ) -> SqlResult<bool> {
        let catalog = self.load_catalog(None).await?;
        let ddl = Ddl::AlterTable { name: table.clone(), if_exists: false, actions };
        Ok(Box::pin(self.ddl_checked_by(&catalog, text, &ddl, checked_by)).await?.1)
    }

    /// Runs a statement without the table's policies and checks, and gives the number in its tag.
    async fn on_all_rows(&mut self, wire: &mut Wire, table: &ObjectName, sql: &str) -> SqlResult<u64> {
        let altered_table_id = Some(self.altered_table(table).await?.id);
        let prepared = Prepared::new(Arc::new(Statement { altered_table_id, ..parsed(sql)? }), Vec::new());
        let bound = Bound { prepared, params: Arc::default(), formats: Vec::new() };
        let mode = Mode { describe: false, rows_max: 0, autocommit: false, discard: true };
        let mut stale_plans = 0;
        let tag = loop {
            match self.attempt_inner(wire, &bound, mode).await {
                Err(error) if error.0.is_stale && stale_plans < super::held_tables::STALE_PLANS_MAX => {
                    stale_plans += 1
                }
                ended => break ended?,
            }
        };
        tag.map(|tag| crate::session::monitoring::tracking::rows_of(&tag))
            .ok_or_else(|| SqlError::internal("a statement has no tag"))
    }
}
