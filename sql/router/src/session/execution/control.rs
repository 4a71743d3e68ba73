//! Statements that the session carries out itself: transaction control, settings, prepared statements.

use super::run::{Bound, Mode, failed_block};
use crate::session::Session;
use crate::session::admin::{check, split};
use crate::session::config::identity;
use crate::session::config::parameter;
use crate::session::plans::prepared::{KeptLiterals, Named, Prepared, Verb};
use crate::session::transactions::isolation;
use crate::session::transactions::read_only;
use crate::session::transactions::transaction::Block;
use crate::wire::Wire;
use crate::wire::row::RowWriter;
use datum::{Datum, TypeId};
use planner::parse::ddl::Session as Command;
use planner::parse::ddl::{Discard, ObjectName, SetValue, TransactionModes};
use planner::{CatalogView, Relation};
use std::sync::Arc;
use tables::SessionCatalog;
use tables::activity::listing::{CursorRow, StatementRow};
use tables::compiled::Compiled;
use tables::compiled::Field;
use tables::error::{Retry, SqlError, SqlResult, SqlState};
use tables::rights::Allowed;
use virtual_catalog::create_statements;

/// Prepared statements of one session at most.
const PREPARED_MAX: usize = 10_000;

/// Whether a command is allowed in a failed block.
pub(crate) fn ends_failed(command: &Command) -> bool {
    matches!(
        command,
        Command::Commit { .. }
            | Command::Rollback { .. }
            | Command::RollbackToSavepoint { .. }
            | Command::PrepareTransaction { .. }
    )
}

/// Result columns of a command.
pub(crate) fn command_fields(command: &Command) -> Vec<Field> {
    let field = |name: &str, ty: TypeId| Field {
        name: name.to_owned(),
        table_oid: 0,
        column_id: 0,
        collation_id: 0,
        ty: ty.plain(),
    };
    match command {
        Command::Show { name: Some(name) } => {
            vec![field(parameter::find(name).map_or(name.as_str(), |p| p.name), TypeId::TEXT)]
        }
        Command::Show { name: None } => {
            ["name", "setting", "description"].map(|n| field(n, TypeId::TEXT)).to_vec()
        }
        Command::CheckTable { .. } => vec![
            field("table_name", TypeId::TEXT),
            field("name", TypeId::TEXT),
            field("kind", TypeId::TEXT),
            field("checked", TypeId::INT8),
            field("problems", TypeId::INT8),
            field("detail", TypeId::TEXT),
        ],
        Command::Split(split) => {
            split::result_columns(split).iter().map(|(name, ty)| field(name, *ty)).collect()
        }
        Command::Citus(call) => vec![field(&call.label, call.function.result_type())],
        Command::ShowCreateTable { .. } => {
            vec![field("table_name", TypeId::TEXT), field("create_statement", TypeId::TEXT)]
        }
        Command::Backup { statement, .. } => {
            statement.columns().iter().map(|(name, ty)| field(name, *ty)).collect()
        }
        Command::Subscription(statement) if statement.returns_time() => vec![field("as_of", TypeId::TEXT)],
        Command::ShowJobs => vec![
            field("job_id", TypeId::INT8),
            field("description", TypeId::TEXT),
            field("status", TypeId::TEXT),
            field("fraction_completed", TypeId::FLOAT8),
            field("created", TypeId::TIMESTAMPTZ),
            field("finished", TypeId::TIMESTAMPTZ),
            field("error", TypeId::TEXT),
            field("rows_done", TypeId::INT8),
            field("rows_per_second", TypeId::FLOAT8),
            field("seconds_left", TypeId::INT8),
            field("waiting_for", TypeId::TEXT),
        ],
        _ => Vec::new(),
    }
}

fn tag(text: &str) -> SqlResult<Option<String>> {
    Ok(Some(text.to_owned()))
}

/// SHOW CREATE TABLE.
fn create_table_row(catalog: &SessionCatalog, name: &ObjectName) -> SqlResult<Vec<Datum>> {
    catalog.use_schema_of(name)?;
    match catalog.relation(name.schema.as_deref(), &name.name) {
        Some(Relation::Table(t)) if t.descriptor.view.is_none() => {
            let statements = create_statements(catalog, &t.descriptor);
            Ok(vec![Datum::text(&t.descriptor.name), Datum::text(catalog.name_types(&statements))])
        }
        Some(_) => {
            let what = format!("\"{}\" is not a table that a statement made", name.name);
            Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, what).with_position(name.at))
        }
        None => {
            let what = format!("relation \"{name}\" does not exist");
            Err(SqlError::new(SqlState::UNDEFINED_TABLE, what).with_position(name.at))
        }
    }
}

impl Session {
    /// Carries out a command; gives its tag, or `None` if all is written already.
    ///
    /// # Errors
    /// For the client.
    pub(crate) async fn control(
        &mut self,
        wire: &mut Wire,
        catalog: &Arc<SessionCatalog>,
        command: &Command,
        bound: &Bound,
        compiled: &Allowed<Arc<Compiled>>,
        mode: Mode,
    ) -> SqlResult<Option<String>> {
        match command {
            Command::Begin(modes) => {
                let was_in_block = self.txn.block != Block::None;
                self.begin_explicit();
                if let Err(e) = self.set_modes(modes) {
                    if !was_in_block {
                        self.rollback().await; // there is no transaction, as if nothing had been said
                    }
                    return Err(e);
                }
                tag("BEGIN")
            }
            Command::Commit { chain } => self.end(true, *chain).await,
            Command::Rollback { chain } => self.end(false, *chain).await,
            Command::PrepareTransaction { name } => tag(Box::pin(self.prepare_transaction(name)).await?),
            Command::CommitPrepared { name } => {
                tag(Box::pin(self.end_prepared(catalog, name, txn::Verdict::Commit)).await?)
            }
            Command::RollbackPrepared { name } => {
                tag(Box::pin(self.end_prepared(catalog, name, txn::Verdict::RollBack)).await?)
            }
            Command::Savepoint { name } => {
                self.need_block("SAVEPOINT")?;
                self.savepoint(name.clone());
                tag("SAVEPOINT")
            }
            Command::ReleaseSavepoint { name } => {
                self.need_block("RELEASE SAVEPOINT")?;
                self.release_savepoint(name)?;
                tag("RELEASE")
            }
            Command::RollbackToSavepoint { name } => {
                self.need_block("ROLLBACK TO SAVEPOINT")?;
                self.rollback_to_savepoint(name)?;
                Box::pin(self.txn.schema.take_back_abandoned(&self.services.db)).await?;
                tag("ROLLBACK")
            }
            Command::SetConstraints { names, mode } => {
                Box::pin(self.set_constraints(catalog, names.as_deref(), *mode)).await?;
                tag("SET CONSTRAINTS")
            }
            Command::SetTransaction(modes) => {
                if self.txn.block == Block::None {
                    self.notice(SqlError::warning(
                        SqlState::NO_ACTIVE_SQL_TRANSACTION,
                        "SET TRANSACTION can only be used in transaction blocks",
                    ));
                } else if let Some(name) = &modes.snapshot {
                    Box::pin(self.import_snapshot(name)).await?;
                } else {
                    self.set_modes(modes)?;
                }
                tag("SET")
            }
            Command::SetSessionCharacteristics(modes) => {
                if modes.as_of.is_some() {
                    return Err(SqlError::unsupported("AS OF SYSTEM TIME of a session is not supported"));
                }
                if let Some(level) = modes.isolation {
                    self.set(isolation::DEFAULT, Some(vec![level.name().to_owned()]), false)?;
                }
                if let Some(read_only) = modes.read_only {
                    let value = if read_only { "on" } else { "off" }.to_owned();
                    self.set("default_transaction_read_only", Some(vec![value]), false)?;
                }
                if let Some(deferrable) = modes.deferrable {
                    let value = if deferrable { "on" } else { "off" }.to_owned();
                    self.set("default_transaction_deferrable", Some(vec![value]), false)?;
                }
                tag("SET")
            }
            Command::Set { name, value, local } => {
                if *local && self.txn.block == Block::None {
                    let (code, text) = (
                        SqlState::NO_ACTIVE_SQL_TRANSACTION,
                        "SET LOCAL can only be used in transaction blocks",
                    );
                    // The deletions that follow would be unmarked, and a restore would bring their rows back.
                    if name.eq_ignore_ascii_case(catalog::erasure::SETTING) {
                        return Err(SqlError::new(code, text).with_hint("Run BEGIN first."));
                    }
                    self.notice(SqlError::warning(code, text));
                    return tag("SET");
                }
                let values = match value {
                    SetValue::Default => None,
                    SetValue::Values(v) => Some(v.clone()),
                    SetValue::Current => return tag("SET"),
                };
                self.set(name, values, *local)?;
                if self.frames.run_computed_text() {
                    self.shared.settings.lock().note_computed(name);
                }
                tag("SET")
            }
            Command::Reset { name: Some(name) } => {
                self.set(name, None, false)?;
                tag("RESET")
            }
            Command::Reset { name: None } => {
                self.shared.settings.lock().reset_all(&identity::KEPT);
                self.settled();
                tag("RESET")
            }
            Command::Show { name } => self.show(wire, name.as_deref(), bound, compiled, mode),
            Command::ShowCreateTable { table } => {
                let row = create_table_row(catalog, table)?;
                Ok(Some(self.rows(wire, &compiled.fields, bound, mode, &[row], "SHOW")?))
            }
            Command::CheckTable { tables } => {
                let rows = Box::pin(check::check_tables(&self.admin_context(), catalog, tables)).await?;
                Ok(Some(self.rows(wire, &compiled.fields, bound, mode, &rows, "CHECK TABLE")?))
            }
            Command::Split(split) => {
                let rows = Box::pin(self.split(catalog, split, bound, &compiled.plan.parameters)).await?;
                if mode.autocommit {
                    self.commit().await?;
                }
                let tag = format!("SELECT {}", rows.len());
                Ok(Some(self.rows(wire, &compiled.fields, bound, mode, &rows, &tag)?))
            }
            Command::Citus(call) => {
                let rows = Box::pin(self.call_citus(call, (bound, &compiled.plan.parameters), mode)).await?;
                let tag = format!("SELECT {}", rows.len());
                Ok(Some(self.rows(wire, &compiled.fields, bound, mode, &rows, &tag)?))
            }
            Command::Prepare { name, types, statement, has_semicolon, .. } => {
                if self.prepared.contains_key(name) {
                    return Err(SqlError::new(
                        SqlState::DUPLICATE_PREPARED_STATEMENT,
                        format!("prepared statement \"{name}\" already exists"),
                    ));
                }
                let prepared = Prepared::new(Arc::new((**statement).clone()), types.clone());
                let planned = Box::pin(self.planned(&prepared, None, None)).await?.1.planned.compiled.clone();
                let end = if *has_semicolon { ";" } else { "" };
                let row = StatementRow {
                    name: name.clone(),
                    statement: format!("{}{end}", bound.prepared.statement.text).into(),
                    parameters: planned.plan.parameters.clone(),
                    results: planned.plan.columns.iter().map(|column| column.ty).collect(),
                    from_sql: true,
                    ..Default::default()
                };
                self.keep_prepared(row, prepared)?;
                self.keep_shape(name, &planned.fields)?;
                tag("PREPARE")
            }
            Command::Execute { name, arguments } => {
                let prepared = self.prepared_to_plan(name)?;
                let inner = Box::pin(self.planned(&prepared, None, None)).await?.1.planned.compiled.clone();
                self.keep_shape(name, &inner.fields)?;
                self.count_execution(name);
                let arguments =
                    planner::execute_arguments(arguments, &inner.plan.parameters, name, &**catalog)?;
                let params = self.evaluate_alone(&arguments, &compiled.plan).await?;
                self.reads.has_computed_arguments |= !self.reads.is_empty();
                let bound = Bound { prepared, params: params.into(), formats: bound.formats.clone() };
                // The inner statement's own attempts are within this one's.
                self.execute_inner(wire, &bound, mode).await
            }
            Command::Deallocate { name: Some(name) } => {
                if self.prepared.remove(name).is_none() {
                    return Err(no_prepared(name));
                }
                tag("DEALLOCATE")
            }
            Command::Deallocate { name: None } => {
                self.prepared.clear();
                tag("DEALLOCATE ALL")
            }
            Command::DeclareCursor { name, binary, scroll, hold, source, query } => {
                let types = &compiled.plan.parameters;
                let row = CursorRow {
                    name: name.clone(),
                    statement: source.clone(),
                    is_holdable: *hold,
                    is_binary: *binary,
                    is_scrollable: *scroll != planner::parse::cursor::Scroll::Never,
                    created_micros: self.now_micros(),
                };
                self.declare(catalog, (row, *scroll, query), bound, types, mode).await?;
                tag("DECLARE CURSOR")
            }
            Command::Fetch { name, count, is_move } => {
                let what = (name.as_str(), *count, *is_move || mode.discard);
                self.fetch(wire, catalog, what, &bound.formats, mode).await.map(Some)
            }
            Command::CloseCursor { name } => {
                self.close_cursor(name.as_deref())?;
                tag(if name.is_some() { "CLOSE CURSOR" } else { "CLOSE CURSOR ALL" })
            }
            Command::Discard(what) => self.discard(*what).await,
            Command::LockTable { tables, mode, patience } => {
                // The lock also lasts to the end of a query with several statements.
                if !self.frames.is_nested() && self.txn.block != Block::Implicit {
                    self.need_block("LOCK TABLE")?;
                }
                Box::pin(self.lock_tables(catalog, tables, *mode, *patience)).await?;
                tag("LOCK TABLE")
            }
            Command::DropAbsent(statement) => self.drop_absent(catalog, statement).map(Some),
            Command::Listen { channel } => Box::pin(self.listen(channel, mode)).await.and(tag("LISTEN")),
            Command::Unlisten { channel } => {
                Box::pin(self.unlisten(channel.as_deref(), mode)).await.and(tag("UNLISTEN"))
            }
            Command::Notify { channel, payload } => {
                let payload = payload.as_deref().unwrap_or_default();
                Box::pin(self.notify(channel, payload, mode)).await.and(tag("NOTIFY"))
            }
            Command::Load { library } => {
                crate::session::explaining::auto_explain::load(library).and(tag("LOAD"))
            }
            Command::Do { language, body } => {
                Box::pin(self.run_block(&bound.prepared.statement, (language.as_deref(), body), mode))
                    .await?;
                tag("DO")
            }
            Command::Call(..) => Err(SqlError::internal("CALL has a plan of its own")),
            Command::Checkpoint => tag("CHECKPOINT"),
            Command::Subscription(statement) => {
                let value = Box::pin(self.subscription_statement(statement, mode.autocommit)).await?;
                let Some(value) = value else { return tag(statement.tag()) };
                let rows = [vec![Datum::text(value)]];
                Ok(Some(self.rows(wire, &compiled.fields, bound, mode, &rows, statement.tag())?))
            }
            Command::ShowJobs
            | Command::PauseJob { .. }
            | Command::ResumeJob { .. }
            | Command::CancelJob { .. }
            | Command::Backup { .. } => {
                let session = self.ddl_session(catalog, &bound.prepared.statement.text);
                let outcome = match command {
                    Command::Backup { statement, as_of } => {
                        self.warn_of_ignored_clauses(bound);
                        Box::pin(self.backup_statement(&session, statement, as_of.as_ref())).await?
                    }
                    _ => self.services.catalog.session_command(&session, command).await?,
                };
                for notice in outcome.notices {
                    self.notice(notice);
                }
                if compiled.fields.is_empty() {
                    return Ok(Some(outcome.tag));
                }
                Ok(Some(self.rows(wire, &compiled.fields, bound, mode, &outcome.rows, &outcome.tag)?))
            }
        }
    }

    /// Writes rows that are at hand; gives the tag.
    fn rows(
        &self,
        wire: &mut Wire,
        fields: &[Field],
        bound: &Bound,
        mode: Mode,
        rows: &[Vec<Datum>],
        tag: &str,
    ) -> SqlResult<String> {
        let mut writer = RowWriter::new(fields, &bound.formats);
        if mode.describe {
            wire.row_description(fields, |at| writer.format(at));
        }
        wire.keep_fields(fields);
        let ctx = self.eval_context();
        rows.iter().try_for_each(|row| wire.row(&mut writer, &ctx, row))?;
        Ok(Verb::Fixed(tag.to_owned()).tag(0))
    }

    fn need_block(&self, what: &str) -> SqlResult<()> {
        match self.txn.block {
            Block::Explicit => Ok(()),
            _ => Err(SqlError::new(
                SqlState::NO_ACTIVE_SQL_TRANSACTION,
                format!("{what} can only be used in transaction blocks"),
            )),
        }
    }

    pub(crate) fn begin_explicit(&mut self) {
        if self.txn.block == Block::Explicit {
            self.notice(SqlError::warning(
                SqlState::ACTIVE_SQL_TRANSACTION,
                "there is already a transaction in progress",
            ));
        } else if self.txn.block == Block::Implicit {
            self.txn.block = Block::Explicit;
        } else {
            self.begin_block(Block::Explicit);
        }
    }

    pub(crate) async fn end(&mut self, commit: bool, chain: bool) -> SqlResult<Option<String>> {
        let (failed, block) = (self.txn.failed, self.txn.block);
        let (read_only, as_of) = match self.txn.read_only_before_import {
            Some(read_only) => (read_only, None),
            None => (self.txn.read_only, self.txn.as_of),
        };
        let level = chain.then(|| self.shared.settings.lock().isolation());
        let deferrable = chain.then(|| self.shared.settings.lock().is_deferrable());
        if block != Block::Explicit {
            if chain {
                let what = if commit { "COMMIT AND CHAIN" } else { "ROLLBACK AND CHAIN" };
                return Err(SqlError::new(
                    SqlState::NO_ACTIVE_SQL_TRANSACTION,
                    format!("{what} can only be used in transaction blocks"),
                ));
            }
            self.notice(SqlError::warning(
                SqlState::NO_ACTIVE_SQL_TRANSACTION,
                "there is no transaction in progress",
            ));
        }
        let done = if commit && !failed {
            // Another attempt would find no transaction, and succeed.
            self.commit().await.map(|()| "COMMIT").map_err(|error| error.with_retry(Retry::Never))
        } else {
            self.rollback().await;
            Ok("ROLLBACK")
        };
        let done = done?;
        if chain {
            self.begin_block(Block::Explicit);
            (self.txn.read_only, self.txn.as_of) = (read_only, as_of);
            let mut settings = self.shared.settings.lock();
            settings.levels.of_block = level;
            settings.levels.began_deferrable = deferrable;
        }
        Ok(Some(done.to_owned()))
    }

    fn set_modes(&mut self, modes: &TransactionModes) -> SqlResult<()> {
        if let Some(level) = modes.isolation {
            self.set_isolation(level)?;
        }
        if let Some(time) = &modes.as_of {
            self.begin_in_past(time)?;
        }
        if let Some(read_only) = modes.read_only {
            self.set_read_only(read_only)?;
        }
        if let Some(deferrable) = modes.deferrable {
            let value = if deferrable { "on" } else { "off" }.to_owned();
            self.shared.settings.lock().set("transaction_deferrable", Some(&[value]), true)?;
        }
        Ok(())
    }

    /// SET, outside of a block in a transaction of its own.
    fn set(&mut self, name: &str, values: Option<Vec<String>>, local: bool) -> SqlResult<()> {
        if name.eq_ignore_ascii_case(isolation::CURRENT) {
            let level = self.shared.settings.lock().named_isolation(values.as_deref())?;
            return self.set_isolation(level);
        }
        if name.eq_ignore_ascii_case(read_only::SETTING) {
            let is_read_only = read_only::is_asked(values.as_deref())?;
            return if self.in_block() { self.set_read_only(is_read_only) } else { Ok(()) };
        }
        self.shared.set(name, values.as_deref(), local)?;
        self.check_consistency_in_time(name)?;
        self.settled();
        Ok(())
    }
    /// Settings that were changed outside of a block stay.
    fn settled(&mut self) {
        if self.txn.block == Block::None {
            self.shared.settings.lock().end_transaction(true);
        }
    }

    fn show(
        &mut self,
        wire: &mut Wire,
        name: Option<&str>,
        bound: &Bound,
        compiled: &Compiled,
        mode: Mode,
    ) -> SqlResult<Option<String>> {
        let Some(name) = name else {
            let rows: Vec<Vec<Datum>> = self
                .shared
                .setting_rows()
                .into_iter()
                .map(|r| vec![Datum::text(r.name), Datum::text(r.value), Datum::text(r.description)])
                .collect();
            return Ok(Some(self.rows(wire, &compiled.fields, bound, mode, &rows, "SHOW")?));
        };
        let value = match name.to_ascii_lowercase().as_str() {
            "transaction_read_only" if self.in_block() => {
                Some(if self.txn.read_only { "on" } else { "off" }.to_owned())
            }
            // A statement outside of a block is a transaction by the defaults.
            "transaction_read_only" => self.shared.settings.lock().get("default_transaction_read_only"),
            _ => self.shared.shown_setting(name),
        };
        let value = value.ok_or_else(|| {
            let error = crate::session::config::settings::unknown(name);
            // Other databases have these.
            match name.to_ascii_lowercase().as_str() {
                "tables" => {
                    error.with_hint("\\dt lists tables in psql, and so does information_schema.tables.")
                }
                "databases" => error.with_hint("\\l lists databases in psql, and so does pg_database."),
                "schemas" => {
                    error.with_hint("\\dn lists schemas in psql, and so does information_schema.schemata.")
                }
                _ => error,
            }
        })?;
        Ok(Some(self.rows(wire, &compiled.fields, bound, mode, &[vec![Datum::text(value)]], "SHOW")?))
    }

    pub(crate) fn keep_prepared(&mut self, row: StatementRow, prepared: Arc<Prepared>) -> SqlResult<()> {
        let name = row.name.clone();
        if self.prepared.len() >= PREPARED_MAX && !self.prepared.contains_key(&name) {
            return Err(SqlError::new(
                SqlState::OUT_OF_MEMORY,
                format!("more than {PREPARED_MAX} prepared statements in this session"),
            ));
        }

        let list = || self.shared.statements.add(StatementRow { created_micros: self.now_micros(), ..row });
        let listed = (!name.is_empty()).then(list);
        let has_literals =
            |plan: &Arc<planner::Plan>| !(plan.open_literals.is_empty() && plan.labels.is_empty());
        let plan = listed.as_ref().and_then(|_| prepared.generic_plan()).filter(has_literals);
        let literals = plan
            .map(|plan| KeptLiterals::of(&plan, &self.eval_context(), &self.shared.catalog()))
            .unwrap_or_default();
        self.prepared.insert(name, Named::new(prepared, literals, listed, self.traces.caller()));
        Ok(())
    }

    pub(crate) fn count_execution(&self, name: &str) {
        if let Some(named) = self.prepared.get(name) {
            named.count_execution();
        }
    }

    pub(crate) fn find_prepared(&self, name: &str) -> SqlResult<Arc<Prepared>> {
        self.prepared.get(name).map(|n| n.prepared.clone()).ok_or_else(|| no_prepared(name))
    }

    /// As `find_prepared`, with the values that its literals had at first. The session's catalog must be up to date.
    pub(crate) fn prepared_to_plan(&mut self, name: &str) -> SqlResult<Arc<Prepared>> {
        if self.prepared.get(name).is_some_and(Named::has_open_literals) {
            let (ctx, catalog) = (self.eval_context(), self.shared.catalog());
            self.prepared.get_mut(name).into_iter().for_each(|named| named.keep_literals(&ctx, &catalog));
        }
        self.find_prepared(name)
    }

    /// The prepared statement that EXECUTE names, with its arguments and its plan for them. `None`: the statement is no EXECUTE.
    ///
    /// # Errors
    /// For the client.
    pub(crate) async fn named_by_execute(
        &mut self,
        statement: &planner::parse::Statement,
        catalog: &Arc<SessionCatalog>,
    ) -> SqlResult<Option<(Bound, Arc<Compiled>)>> {
        let planner::parse::ast::StatementKind::Session(command) = &statement.kind else { return Ok(None) };
        let Command::Execute { name, arguments } = command.as_ref() else { return Ok(None) };

        let prepared = self.prepared_to_plan(name)?;
        let generic = prepared.plan(catalog)?;
        let arguments = planner::execute_arguments(arguments, &generic.plan.parameters, name, &**catalog)?;
        let params: Arc<[Datum]> = self.evaluate_alone(&arguments, &generic.plan).await?.into();
        let compiled =
            prepared.choose(catalog, Some(&params), &self.choosing(&prepared))?.planned.compiled.clone();
        Ok(Some((Bound { prepared, params, formats: Vec::new() }, compiled)))
    }

    /// See `Named::keep_shape`.
    pub(crate) fn keep_shape(&mut self, name: &str, fields: &[Field]) -> SqlResult<()> {
        self.prepared.get_mut(name).map_or(Ok(()), |n| n.keep_shape(fields))
    }

    /// EXECUTE: the prepared statement in place of this one.
    async fn execute_inner(
        &mut self,
        wire: &mut Wire,
        bound: &Bound,
        mode: Mode,
    ) -> SqlResult<Option<String>> {
        if self.txn.failed {
            return Err(failed_block());
        }
        self.attempt_inner(wire, bound, mode).await
    }

    async fn discard(&mut self, what: Discard) -> SqlResult<Option<String>> {
        match what {
            Discard::All => {
                if self.txn.block != Block::None {
                    return Err(SqlError::new(
                        SqlState::ACTIVE_SQL_TRANSACTION,
                        "DISCARD ALL cannot run inside a transaction block",
                    ));
                }
                Box::pin(self.discard_temporary()).await?;
                self.prepared.clear();
                self.portals.clear();
                self.plans.clear();
                self.programs.clear();
                *self.shared.listening.lock() = None;
                self.shared.sequences.lock().clear();
                self.shared.locks.lock().counts.unlock_all();
                self.shared.settings.lock().reset_all(&[]);
                self.settled();
                tag("DISCARD ALL")
            }
            Discard::Plans => {
                self.plans.clear();
                self.programs.clear();
                tag("DISCARD PLANS")
            }
            Discard::Sequences => {
                self.shared.sequences.lock().clear();
                tag("DISCARD SEQUENCES")
            }
            Discard::Temp => {
                Box::pin(self.discard_temporary()).await?;
                tag("DISCARD TEMP")
            }
        }
    }
}

fn no_prepared(name: &str) -> SqlError {
    if name.is_empty() {
        return SqlError::new(
            SqlState::INVALID_SQL_STATEMENT_NAME,
            "unnamed prepared statement does not exist",
        );
    }
    SqlError::new(
        SqlState::INVALID_SQL_STATEMENT_NAME,
        format!("prepared statement \"{name}\" does not exist"),
    )
}
