//! ALTER TABLE with a new default or check that calls a routine which needs the session.
//!
//! No job can run such a routine. So the session changes the descriptor, and then fills or checks the rows by a statement of its
//! own. As for any statement on a table that its transaction has altered, other writers wait until that ends (`held`).

use crate::session::Session;
use crate::session::config::settings::Saved;
use crate::session::execution::run::{Bound, Mode};
use crate::session::plans::planning;
use crate::session::plans::prepared::Prepared;
use crate::session::shared::SessionShared;
use crate::wire::Wire;
use datum::functions::string_any::quote_ident;
use planner::calls::Calls;
use planner::parse::Statement;
use planner::parse::ddl::{AlterTable, ColumnDef, Ddl, ObjectName, TableConstraint};
use planner::{CatalogView, Relation};
use schema::CheckedBy;
use std::sync::Arc;
use tables::compiled::stored::violated_by_some_row;
use tables::error::{SqlError, SqlResult};

/// While it lives, a policy that would hide rows is an error.
struct AllRows {
    shared: Arc<SessionShared>,
    before: Saved,
}

impl AllRows {
    fn begin(shared: &Arc<SessionShared>) -> AllRows {
        let mut settings = shared.settings.lock();
        let before = settings.save();
        settings.set_checked("row_security", Some("off".into()), true);
        AllRows { shared: shared.clone(), before }
    }
}

impl Drop for AllRows {
    fn drop(&mut self) {
        self.shared.settings.lock().restore(&self.before);
    }
}

/// The expression that an action computes for the stored rows.
fn computed_by(action: &AlterTable) -> Option<&str> {
    match action {
        AlterTable::AddColumn { column, .. } => column.default_sql.as_deref(),
        AlterTable::AddConstraint(TableConstraint::Check { sql, not_valid: false, .. }) => Some(sql),
        _ => None,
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
        for action in actions {
            let Some(sql) = computed_by(action) else { continue };
            // The editor numbers the rows of a new column by itself.
            let by_editor =
                if matches!(action, AlterTable::AddColumn { .. }) { Calls::Sequence } else { Calls::None };

            // In a query a routine might become a subquery. The action itself says what is wrong with its expression.
            let Ok(probe) = parsed(&format!("DELETE FROM {} WHERE ({sql}\n) IS NULL", in_from(table))) else {
                continue;
            };
            let (_, plan) = self.look_up(None, |catalog| planning::plan(&probe, &[], &**catalog)).await?;
            if plan.is_ok_and(|plan| plan.calls > by_editor) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Carries out the actions one after the other.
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

        let mut pending: Vec<AlterTable> = actions.iter().rev().cloned().collect();
        let altered = async {
            while let Some(action) = pending.pop() {
                let is_hosted = self.needs_routines(table, std::slice::from_ref(&action)).await?;
                match action {
                    AlterTable::AddColumn { column, if_not_exists, constraints } if is_hosted => {
                        if self.add_filled(wire, table, (column, if_not_exists), text).await? {
                            pending.extend(constraints.into_iter().rev().map(AlterTable::AddConstraint));
                        }
                    }
                    _ if is_hosted => self.add_checked(wire, table, action, text).await?,
                    _ => drop(self.alter_once(table, action, CheckedBy::Editor, text).await?),
                }
            }
            Ok("ALTER TABLE".to_owned())
        }
        .await;
        self.end_steps(before, altered)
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
        if !self.alter_once(table, bare, CheckedBy::Editor, text).await? {
            return Ok(false);
        }

        let default = AlterTable::SetDefault { column: name.clone(), sql: sql.unwrap_or_default() };
        self.alter_once(table, default, CheckedBy::Editor, text).await?;

        let depth = Arc::new(self.frames.depth());
        self.filling = Arc::downgrade(&depth);
        self.on_all_rows(wire, &format!("UPDATE {} SET {} = DEFAULT", in_from(table), quote_ident(&name)))
            .await?;
        drop(depth);

        if not_null {
            self.alter_once(table, AlterTable::SetNotNull { column: name }, CheckedBy::Editor, text).await?;
        }
        Ok(true)
    }

    /// Filling the new column would overwrite the values in a child that has a column of that name.
    async fn refuse_merged_column(&mut self, table: &ObjectName, name: &str) -> SqlResult<()> {
        let has_it = |table: &planner::TableRef| table.descriptor.column_by_name(name).is_some();
        let (_, child) = self
            .look_up(None, |catalog| match catalog.relation(table.schema.as_deref(), &table.name) {
                Some(Relation::Table(parent)) if !has_it(&parent) => {
                    planner::partitions::descendants(&parent, &**catalog).into_iter().find(has_it)
                }
                _ => None,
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

    async fn add_checked(
        &mut self,
        wire: &mut Wire,
        table: &ObjectName,
        action: AlterTable,
        text: &Arc<str>,
    ) -> SqlResult<()> {
        let sql = computed_by(&action).unwrap_or_default();
        let is_own =
            matches!(action, AlterTable::AddConstraint(TableConstraint::Check { not_inherited: true, .. }));
        let checked = ObjectName { only: table.only || is_own, ..table.clone() };
        let violators = format!("SELECT FROM {} WHERE NOT ({sql}\n) LIMIT 1", in_from(&checked));
        self.alter_once(table, action, CheckedBy::Session, text).await?;
        if self.on_all_rows(wire, &violators).await? == 0 {
            return Ok(());
        }

        let (catalog, found) = self
            .look_up(None, |catalog| catalog.find_relation(table).map(|own| own.map(|(_, id)| id)))
            .await?;
        let altered = found?.and_then(|id| catalog.snapshot.table(id));
        let altered =
            altered.ok_or_else(|| SqlError::internal("a table is gone after its change"))?.descriptor;
        let check = altered.checks.iter().max_by_key(|check| check.oid);
        Err(violated_by_some_row(&altered, check.map_or("", |check| &check.name)))
    }

    /// Says whether it has changed anything.
    async fn alter_once(
        &mut self,
        table: &ObjectName,
        action: AlterTable,
        checked_by: CheckedBy,
        text: &Arc<str>,
    ) -> SqlResult<bool> {
        let catalog = self.load_catalog(None).await?;
        let ddl = Ddl::AlterTable { name: table.clone(), if_exists: false, actions: vec![action] };
        Ok(Box::pin(self.ddl_checked_by(&catalog, text, &ddl, checked_by)).await?.1)
    }

    /// Runs a statement, and gives the number in its tag.
    async fn on_all_rows(&mut self, wire: &mut Wire, sql: &str) -> SqlResult<u64> {
        let _all_rows = AllRows::begin(&self.shared);
        let prepared = Prepared::new(Arc::new(parsed(sql)?), Vec::new());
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
