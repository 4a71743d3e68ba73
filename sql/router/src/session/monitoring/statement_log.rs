//! Statements in the router's log.
//!
//! The target `audit` gets every statement that changes roles, grants, owners or subscriptions or that drops something, without its literals. The
//! target `statement` gets what `log_statement` asks for, and `slow` the normal form of what `log_min_duration_statement` asks for.
//! None gets passwords, or the values of parameters.

use super::audit::Ending;
use crate::session::Session;
use crate::session::explaining::auto_explain::Watch;
use crate::session::plans::prepared::Suspended;
use crate::wire::Wire;
use planner::parse::Statement;
use planner::parse::ast::StatementKind;
use planner::parse::ddl::{AlterTable, Ddl, Session as Command};
use planner::parse::normal_form::normal_text;
use planner::parse::redact::without_literals;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tables::error::SqlError;

/// The part of a statement that a line holds.
const TEXT_BYTES_MAX: usize = 16 << 10;

/// A sample is drawn in steps of one in so many.
const SAMPLE_STEPS: u64 = 1 << 32;

/// The values of `log_statement`; each includes those before it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum LogLevel {
    #[default]
    None,
    Ddl,
    Mod,
    All,
}

impl LogLevel {
    pub fn named(name: &str) -> LogLevel {
        match name {
            "ddl" => LogLevel::Ddl,
            "mod" => LogLevel::Mod,
            "all" => LogLevel::All,
            _ => LogLevel::None,
        }
    }

    /// The lowest level that logs a statement.
    fn of(statement: &Statement) -> LogLevel {
        match &statement.kind {
            StatementKind::Ddl(ddl) => match **ddl {
                Ddl::Truncate { .. } => LogLevel::Mod,
                Ddl::Analyze(_) => LogLevel::All,
                _ => LogLevel::Ddl,
            },
            StatementKind::Insert(_)
            | StatementKind::Update(_)
            | StatementKind::Delete(_)
            | StatementKind::Merge(_) => LogLevel::Mod,
            _ if is_on_subscription(statement) => LogLevel::Ddl,
            StatementKind::Copy(copy) if copy.from => LogLevel::Mod,
            StatementKind::Explain { analyze: true, statement, .. } => LogLevel::of(statement),
            _ => LogLevel::All,
        }
    }
}

impl Session {
    /// Logs a statement that is about to run, if `log_statement` says so.
    pub(crate) fn log_statement(&self, statement: &Statement) {
        let level = self.shared.settings.lock().derived().log_statement;
        if level == LogLevel::None {
            return;
        }
        let executed = self.executed_by(statement);
        let statement = executed.as_deref().unwrap_or(statement);
        if level < LogLevel::of(statement) {
            return;
        }

        let has_password = statement.text.to_ascii_lowercase().contains("password");
        let redacted = has_password.then(|| without_literals(&statement.text));
        let (catalog, sql) = (self.shared.catalog(), cut(redacted.as_deref().unwrap_or(&statement.text)));
        let (_, user) =
            crate::session::config::identity::log_in_user(&self.shared.settings.lock(), &catalog.snapshot);
        tracing::info!(target: "statement", pid = self.shared.pid, user = &*user, database = &*catalog.database, sql);
    }

    /// Logs a statement that has succeeded, if `log_min_duration_statement` says so.
    pub(crate) fn log_if_slow(&self, statement: &Statement, took: Duration, rows: u64) {
        if self.shared.settings.lock().derived().log_min_duration.is_none_or(|least| took < least) {
            return;
        }

        let catalog = self.shared.catalog();
        let (_, user) =
            crate::session::config::identity::log_in_user(&self.shared.settings.lock(), &catalog.snapshot);
        tracing::info!(
            target: "slow",
            pid = self.shared.pid,
            user = &*user,
            database = &*catalog.database,
            queryid = statement.fingerprint.cast_signed(),
            duration_ms = took.as_micros() as f64 / 1e3,
            rows,
            sql = normal_text(&statement.text, TEXT_BYTES_MAX),
        );
    }

    /// Follows a statement that is about to run, if `auto_explain` may want its plan.
    pub(crate) fn begin_watch(&mut self, statement: &Arc<Statement>) {
        let Some(options) = self.shared.settings.lock().derived().auto_explain.clone() else { return };
        if self.services.db.entropy().below(SAMPLE_STEPS) as f64 >= options.sample_rate * SAMPLE_STEPS as f64
        {
            return;
        }

        let catalog = self.shared.catalog();
        let (_, user) =
            crate::session::config::identity::log_in_user(&self.shared.settings.lock(), &catalog.snapshot);
        let statement = self.executed_by(statement).unwrap_or_else(|| statement.clone());
        let watch = Watch::new(options, self.shared.pid, user, statement);
        self.profile = watch.profile.as_ref().map_or_else(Weak::new, Arc::downgrade);
        self.watch = Some(watch);
    }

    pub(crate) fn take_watch(&mut self) -> Option<Box<Watch>> {
        self.watch.take().inspect(|_| self.profile = Weak::new())
    }

    /// For a statement that has succeeded. `rest` is what it has not given out yet, and takes the watch along.
    pub(crate) fn end_watch(
        &mut self,
        wire: &mut Wire,
        mut watch: Box<Watch>,
        took: Duration,
        rest: Option<&mut Suspended>,
    ) {
        watch.add(took, rest.as_ref().map_or(self.tagged_rows, |rest| rest.count));
        match rest {
            Some(rest) => {
                watch.reads = None;
                rest.watch = Some(watch);
            }
            None => watch.end().iter().for_each(|notice| wire.error(notice)),
        }
    }

    /// Logs a statement that has ended, if it is one for the audit.
    pub(crate) fn audit(&mut self, statement: &Statement, error: Option<&SqlError>) {
        let executed = self.executed_by(statement);
        let statement = executed.as_deref().unwrap_or(statement);
        if !matches!(&statement.kind, StatementKind::Ddl(ddl) if is_audited(ddl))
            && !is_on_subscription(statement)
        {
            return;
        }

        let outcome = match error {
            Some(error) => error.code().label(),
            None if self.in_block() => "in transaction",
            None => "committed",
        };
        self.has_logged_open_change |= error.is_none() && self.in_block();
        self.log_change(outcome, cut(&without_literals(&statement.text)));
    }

    /// Logs the end of a transaction, if a line has left the outcome of one of its statements open.
    pub(crate) fn log_ending(&mut self, ending: Ending) {
        self.audit_ending(ending);
        if std::mem::take(&mut self.has_logged_open_change) {
            self.log_change(ending.name(), "END");
        }
    }

    fn log_change(&self, outcome: &str, sql: &str) {
        let catalog = self.shared.catalog();
        let (_, user) =
            crate::session::config::identity::log_in_user(&self.shared.settings.lock(), &catalog.snapshot);
        tracing::info!(
            target: "audit",
            pid = self.shared.pid,
            user = &*user,
            identity = self.handle.login.as_ref().and_then(|login| login.identity()),
            role = &*catalog.user,
            database = &*catalog.database,
            outcome,
            sql,
        );
    }

    /// The prepared statement that EXECUTE names.
    fn executed_by(&self, statement: &Statement) -> Option<Arc<Statement>> {
        let StatementKind::Session(command) = &statement.kind else { return None };
        let Command::Execute { name, .. } = command.as_ref() else { return None };
        self.find_prepared(name).ok().map(|prepared| prepared.statement.clone())
    }
}

fn cut(text: &str) -> &str {
    &text[..text.floor_char_boundary(TEXT_BYTES_MAX)]
}

fn is_on_subscription(statement: &Statement) -> bool {
    matches!(&statement.kind, StatementKind::Session(command) if matches!(**command, Command::Subscription(_)))
}

fn is_audited(ddl: &Ddl) -> bool {
    match ddl {
        Ddl::AlterTable { actions, .. } => actions.iter().any(|action| {
            use AlterTable::{DropColumn, DropConstraint, DropResidency, Owner, RowSecurity, Triggers};
            matches!(
                action,
                Owner { .. }
                    | DropColumn { .. }
                    | DropConstraint { .. }
                    | DropResidency(_)
                    | RowSecurity(_)
                    | Triggers(_)
            )
        }),
        Ddl::CreateRole { .. }
        | Ddl::AlterRole { .. }
        | Ddl::AlterRoleSet { .. }
        | Ddl::RecordDeclaration { .. }
        | Ddl::Access(_)
        | Ddl::RenameRole { .. }
        | Ddl::DropRole { .. }
        | Ddl::GrantRole { .. }
        | Ddl::RevokeRole { .. }
        | Ddl::Grant { .. }
        | Ddl::Revoke { .. }
        | Ddl::RowPolicy(_)
        | Ddl::Publication(_)
        | Ddl::Routine(_)
        | Ddl::Trigger(_)
        | Ddl::Owner { .. }
        | Ddl::ReassignOwned { .. }
        | Ddl::DropOwned { .. }
        | Ddl::DropDatabase { .. }
        | Ddl::DropSchema { .. }
        | Ddl::DropTable { .. }
        | Ddl::View(planner::parse::view::ViewStatement::Drop { .. })
        | Ddl::DropIndex { .. }
        | Ddl::DropSequence { .. }
        | Ddl::DropType { .. }
        | Ddl::Collation(planner::parse::collation::CollationStatement::Drop { .. })
        | Ddl::Search(planner::parse::ddl::search::SearchStatement {
            action: planner::parse::ddl::search::SearchAction::Drop { .. },
            ..
        })
        | Ddl::DropPolicyModules { .. }
        | Ddl::Truncate { .. } => true,
        _ => false,
    }
}
