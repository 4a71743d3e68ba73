//! What a statement within a routine may not do.

use crate::session::Session;
use crate::session::catalog_access::uses;
use crate::session::cursors::in_use::in_use;
use crate::session::execution::constraints::reshaped;
use crate::session::execution::run;
use crate::session::plans::prepared::PortalState;
use crate::session::transactions::transaction::Block;
use catalog::descriptor::privilege::UPDATE;
use planner::parse::Statement;
use planner::parse::ast::StatementKind;
use planner::parse::ddl::{Ddl, Session as Command};
use planner::plan::AccessObject;
use planner::{Plan, PlanKind};
use schema::Use;
use tables::SessionCatalog;
use tables::error::{SqlError, SqlResult, SqlState};

fn not_volatile(command: &str) -> SqlError {
    SqlError::unsupported(format!("{} is not allowed in a non-volatile function", command.to_uppercase()))
}

/// The first word of a statement, and the kind of object if it names one.
fn command_of(statement: &Statement) -> String {
    let mut words = statement.text.split(|c: char| !c.is_ascii_alphabetic()).filter(|word| !word.is_empty());
    let verb = words.next().unwrap_or_default();
    let is_among = |all: &[&str], word: &str| all.iter().any(|own| own.eq_ignore_ascii_case(word));
    let object =
        words.find(|word| !is_among(&["or", "replace", "temp", "temporary", "unique", "unlogged"], word));
    match object.filter(|_| is_among(&["create", "alter", "drop"], verb)) {
        Some(object) => format!("{verb} {object}"),
        None => verb.to_owned(),
    }
}

impl Session {
    /// Call it before a nested statement is planned.
    pub(super) fn admit_nested(&mut self, statement: &Statement) -> SqlResult<()> {
        use StatementKind as Kind;
        statement.refuse_as_of("a statement of a routine")?;
        let is_utility = matches!(statement.kind, Kind::Ddl(_) | Kind::Session(_) | Kind::Explain { .. });
        if is_utility && self.frames.innermost().manner.is_stable {
            return Err(not_volatile(&command_of(statement)));
        }

        let command = match &statement.kind {
            Kind::Session(command) => &**command,
            Kind::Copy(_) => return Err(SqlError::unsupported("cannot COPY to/from client in a routine")),
            Kind::Ddl(_) => {
                self.frames.history().has_changed_schema = true;
                return Ok(());
            }
            _ => return Ok(()),
        };
        self.shared.catalog().check_nested_command(command)?;
        match command {
            Command::Begin(_)
            | Command::Commit { .. }
            | Command::Rollback { .. }
            | Command::Savepoint { .. }
            | Command::ReleaseSavepoint { .. }
            | Command::RollbackToSavepoint { .. }
            | Command::PrepareTransaction { .. }
            | Command::CommitPrepared { .. }
            | Command::RollbackPrepared { .. } => {
                return Err(SqlError::unsupported(format!(
                    "{} is not allowed in a routine",
                    command_of(statement).to_uppercase()
                )));
            }
            Command::Fetch { name, .. } => self.frames.note_lasting(Some(name)),
            Command::CloseCursor { name } => self.frames.note_lasting(name.as_deref()),
            Command::Prepare { .. } | Command::Deallocate { .. } => self.frames.note_lasting(None),
            Command::Citus(_) | Command::Discard(_) | Command::Subscription(_) => {
                self.frames.history().has_changed_schema = true;
            }
            _ => {}
        }
        Ok(())
    }

    /// Refuses a plan that writes or locks rows within a STABLE routine.
    pub(crate) fn check_volatility(&self, plan: &Plan) -> SqlResult<()> {
        if !self.frames.stack.last().is_some_and(|frame| frame.manner.is_stable) {
            return Ok(());
        }
        if plan.parts().any(|part| part.written_table().is_some()) {
            return Err(not_volatile(run::kind(plan)));
        }

        let mut of_tables =
            plan.access.iter().filter(|access| matches!(access.object, AccessObject::Table(_)));
        let locks = matches!(plan.kind, PlanKind::Query(_))
            && of_tables.any(|access| access.privileges & UPDATE != 0);
        if locks { Err(not_volatile("SELECT FOR UPDATE")) } else { Ok(()) }
    }

    /// Refuses what no rollback would undo, in a block or a routine.
    pub(crate) fn stand_alone(&self, command: &str) -> SqlResult<()> {
        let why = match self.txn.block {
            Block::Explicit => "cannot run inside a transaction block",
            _ if self.frames.is_nested() => "cannot be executed from a function",
            _ => return Ok(()),
        };
        Err(SqlError::new(SqlState::ACTIVE_SQL_TRANSACTION, format!("{command} {why}")))
    }

    /// The plans of the statements, loops and cursors that are midway.
    fn active_plans(&self) -> impl Iterator<Item = &Plan> {
        let callers = self.frames.stack.iter().filter_map(|frame| frame.manner.caller_plan.as_deref());
        let loops = self
            .frames
            .stack
            .iter()
            .flat_map(|frame| &frame.loops)
            .filter_map(|own| own.rows.source.as_ref());
        let cursors = self.portals.values().filter(|portal| !portal.is_held()).filter_map(|portal| {
            match &portal.state {
                PortalState::Suspended(rest) => Some(rest),
                _ => None,
            }
        });
        callers.chain(loops.chain(cursors).map(|rest| &*rest.compiled.plan))
    }

    /// The objects that unfinished statements use, also through foreign keys. They go on by the descriptors that they have.
    pub(crate) fn ids_in_active_use(&self, catalog: &SessionCatalog) -> Vec<u32> {
        let uses = self.active_plans().flat_map(|plan| uses::named_by(plan, &catalog.snapshot));
        uses.map(|used| used.id).collect()
    }

    /// Call it before a nested schema change.
    ///
    /// # Errors
    /// 55006: it would reshape a table that an enclosing statement reads.
    pub(crate) fn refuse_in_use(&self, catalog: &SessionCatalog, ddl: &Ddl) -> SqlResult<()> {
        let (command, tables) = reshaped(catalog, ddl);
        let is_used =
            |id: u32| self.active_plans().any(|plan| plan.versions.iter().any(|(used, _)| *used == id));
        let mut all = tables.iter().flat_map(|table| planner::partitions::holders(table, catalog));
        all.find(|table| is_used(table.id))
            .map_or(Ok(()), |table| Err(in_use(command, &table.descriptor.name)))
    }

    /// Call it after a nested schema change. An enclosing write goes on by the descriptors of `before`, and would miss a new index.
    ///
    /// # Errors
    /// 55006.
    pub(crate) async fn refuse_changed_targets(
        &mut self,
        before: &SessionCatalog,
        command: &str,
    ) -> SqlResult<()> {
        let plans = self.active_plans().filter(|plan| {
            plan.parts().any(|part| part.written_table().is_some())
                || matches!(plan.kind, PlanKind::CopyFrom(_))
        });
        let written: Vec<Use> = plans
            .flat_map(|plan| uses::named_by(plan, &before.snapshot))
            .filter(|used| *used == Use::write(used.id))
            .collect();
        let tables: Vec<_> = written.iter().filter_map(|used| before.snapshot.table(used.id)).collect();
        if tables.is_empty() {
            return Ok(());
        }

        let (_, changed) = self
            .look_up(None, |after| {
                tables.iter().find(|old| {
                    after
                        .snapshot
                        .table(old.id)
                        .is_none_or(|new| !new.descriptor.is_same_apart_from_children(&old.descriptor))
                })
            })
            .await?;
        changed.map_or(Ok(()), |table| Err(in_use(command, &table.descriptor.name)))
    }
}
