//! The messages of the extended protocol: Parse, Bind, Describe, Execute.

use super::connection::is_control;
use super::postponed::Checker;
use crate::session::Session;
use crate::session::execution::run::{Bound, Mode, ends_block, failed_block, timed_out, until};
use crate::session::plans::planning;
use crate::session::plans::prepared::{Portal, PortalState, Prepared};
use crate::session::plans::shortcut::Shortcut;
use crate::session::transactions::transaction::Block;
use crate::signals::Demand;
use crate::wire::{AfterBind, Bind, Wire, backend, frontend::format_at};
use datum::{Datum, SqlType, TypeId};
use planner::parse::ast::StatementKind;
use planner::plan::PlanKind;
use std::borrow::Cow;
use std::sync::Arc;
use tables::activity::listing::{CursorRow, StatementRow};
use tables::compiled::Compiled;
use tables::error::{SqlError, SqlResult, SqlState, cancelled};
use tables::rights::Allowed;

/// Portals of one session at most.
pub(crate) const PORTALS_MAX: usize = 1_000;

impl Session {
    pub(crate) async fn parse(
        &mut self,
        wire: &mut Wire,
        name: String,
        query: &str,
        type_oids: &[u32],
    ) -> SqlResult<()> {
        if name.is_empty() {
            self.prepared.remove("");
        } else if self.prepared.contains_key(&name) {
            return Err(SqlError::new(
                SqlState::DUPLICATE_PREPARED_STATEMENT,
                format!("prepared statement \"{name}\" already exists"),
            ));
        }
        let key = crate::session::monitoring::traceparent::plan_key(query);
        let prepared = match self.plans.get(&key, type_oids) {
            // A template reads the constants again at each execution.
            Some(p) if p.has_template() && !name.is_empty() => Prepared::new(p.statement.clone(), Vec::new()),
            Some(p) => p,
            None => {
                let mut statements = planning::parse(query)?;
                if statements.len() > 1 {
                    return Err(SqlError::new(
                        SqlState::SYNTAX_ERROR,
                        "cannot insert multiple commands into a prepared statement",
                    ));
                }
                let statement = statements.pop().unwrap_or_else(|| planner::parse::Statement {
                    text: Arc::from(""),
                    offset: 0,
                    fingerprint: 0,
                    kind: StatementKind::Empty,
                    parameters: 0,
                    as_of: None,
                    warnings: Vec::new(),
                    variables: None,
                    altered_table_id: None,
                });
                let declared =
                    type_oids.iter().map(|oid| declared_type(*oid)).collect::<SqlResult<Vec<_>>>()?;
                // One with a name will run often enough to pay for a plan of its own.
                let prepared = match name.is_empty() && declared.is_empty() {
                    true => self.plans.prepare(statement),
                    false => Prepared::new(Arc::new(statement), declared),
                };
                self.plans.put(&key, type_oids, prepared.clone());
                prepared
            }
        };

        self.traces.note_statements([&prepared.statement]);
        let (parameters, results) = self.check_at_parse(&prepared).await?;
        let statement = prepared.statement.text.clone();
        self.keep_prepared(
            StatementRow { name, statement, parameters, results, ..Default::default() },
            prepared,
        )?;
        backend::parse_complete(&mut wire.out);
        Ok(())
    }

    /// Reports what is wrong with a query or a write, and gives the types of its parameters and results. As in PostgreSQL, other
    /// statements may name what does not exist yet.
    async fn check_at_parse(&mut self, prepared: &Arc<Prepared>) -> SqlResult<(Vec<SqlType>, Vec<SqlType>)> {
        match &prepared.statement.kind {
            StatementKind::Empty => Ok(Default::default()),
            StatementKind::Ddl(_) | StatementKind::Session(_) | StatementKind::Copy(_)
                if !self.txn.failed =>
            {
                Ok((prepared.declared.iter().flatten().copied().collect(), Vec::new()))
            }
            _ => {
                let planned = self.plan(prepared).await?;
                let results = planned.plan.columns.iter().map(|column| column.ty).collect();
                Ok((prepared.parameters(&planned.plan).to_vec(), results))
            }
        }
    }

    /// As `prepared_to_plan`, between statements. A label may have been renamed since the last one.
    async fn find_for_message(&mut self, name: &str) -> SqlResult<Arc<Prepared>> {
        let prepared = self.find_prepared(name)?;
        if self.txn.failed || !self.prepared.get(name).is_some_and(|named| named.has_open_literals()) {
            return Ok(prepared);
        }

        if self.shortcut(&prepared, None).is_none() {
            self.loading.wanted.clear();
            Box::pin(self.look_up(None, |_| ())).await?;
        }
        self.prepared_to_plan(name)
    }

    pub(crate) async fn bind(&mut self, wire: &mut Wire, bind: Bind) -> SqlResult<()> {
        let prepared = self.find_for_message(&bind.statement).await?;
        if self.portals.len() >= PORTALS_MAX {
            return Err(SqlError::new(
                SqlState::OUT_OF_MEMORY,
                format!("more than {PORTALS_MAX} portals in this session"),
            ));
        }
        if !bind.portal.is_empty() && self.portals.contains_key(&bind.portal) {
            return Err(SqlError::new(
                SqlState::DUPLICATE_CURSOR,
                format!("cursor \"{}\" already exists", bind.portal),
            ));
        }

        let shortcut = self.shortcut(&prepared, None).map(|(shortcut, _)| shortcut);
        let compiled = match &shortcut {
            Some(shortcut) => shortcut.compiled.clone(),
            None => {
                let compiled = Box::pin(self.plan_in_full(&prepared)).await?;
                let allowed = self.shared.catalog().allow(compiled.clone());
                allowed.inspect_err(|error| self.audit_failure(&prepared, Some(&compiled.plan), error))?
            }
        };

        if self.postponed.must_precede(&compiled, 0) {
            Box::pin(Checker::new(self, wire).check()).await?;
        }

        let types = prepared.parameters(&compiled.plan);
        check_parameters(&bind, types)?;
        let inner = if shortcut.is_some() { None } else { Some(self.shown(&compiled).await?) };
        let fields = inner.as_ref().map_or(&compiled.fields, |inner| &inner.fields);
        self.keep_shape(&bind.statement, fields)?;
        let columns = fields.len();
        if bind.result_formats.len() > 1 && bind.result_formats.len() != columns {
            return Err(SqlError::protocol(format!(
                "bind message has {} result formats but query has {columns} columns",
                bind.result_formats.len()
            )));
        }
        let params = self.params(&bind, types, shortcut.as_deref())?;

        self.count_execution(&bind.statement);
        backend::bind_complete(&mut wire.out);

        let bound = Bound { prepared, params, formats: bind.result_formats };
        if shortcut.is_some()
            && bind.portal.is_empty()
            && let Some(after) = wire.take_execution()
        {
            if after == AfterBind::DescribeAndExecute {
                describe_rows(wire, &compiled, &bound.formats);
            }
            return self.execute_at_once(wire, bound, compiled).await;
        }

        let listed = (!bind.portal.is_empty()).then(|| {
            self.shared.cursors.add(CursorRow {
                name: bind.portal.clone(),
                statement: bound.prepared.statement.text.clone(),
                created_micros: self.now_micros(),
                ..Default::default()
            })
        });
        let view = self.portal_view(&compiled.plan);
        let portal = Portal { view, _listed: listed, ..self.portal(bound, compiled, PortalState::Ready) };
        self.portals.insert(bind.portal, portal);
        Ok(())
    }

    /// Executes what has just been bound to the unnamed portal. A portal is made only if a block keeps it afterwards.
    async fn execute_at_once(
        &mut self,
        wire: &mut Wire,
        bound: Bound,
        compiled: Allowed<Arc<Compiled>>,
    ) -> SqlResult<()> {
        self.portals.remove("");
        let mode = self.begin_execution(wire, &bound.prepared, 0);
        self.postponed.begin_execution(wire, &compiled, 0);
        self.run(wire, &bound, mode).await?;

        if self.in_block() {
            let portal = self.portal(bound, compiled, PortalState::Done);
            self.portals.insert(String::new(), portal);
        }
        Ok(())
    }

    pub(crate) fn portal(
        &self,
        bound: Bound,
        compiled: Allowed<Arc<Compiled>>,
        state: PortalState,
    ) -> Portal {
        let Bound { prepared, params, formats } = bound;
        let (catalog, savepoints) = (self.shared.catalog(), Some(self.savepoints_len()));
        Portal {
            reads: None,
            scope_number: self.reads.scope_number(),
            prepared,
            catalog,
            compiled,
            params,
            formats,
            state,
            place: Default::default(),
            view: None,
            hold: false,
            savepoints,
            caller: self.traces.caller(),
            _listed: None,
        }
    }

    fn params(&self, bind: &Bind, types: &[SqlType], shortcut: Option<&Shortcut>) -> SqlResult<Arc<[Datum]>> {
        if types.is_empty() {
            return Ok(Arc::default());
        }
        // Numbers, strings and Booleans need no reading of the clock, as 'today' does.
        let is_timeless = types.iter().all(|ty| matches!(ty.id.category(), 'N' | 'S' | 'B'));
        let ctx = match shortcut {
            Some(shortcut) if is_timeless => Cow::Borrowed(&shortcut.eval),
            Some(shortcut) => Cow::Owned(self.eval_context_by(shortcut, self.now_micros())),
            None => Cow::Owned(self.eval_context()),
        };

        let mut out = Vec::with_capacity(types.len());
        for (at, ty) in types.iter().enumerate() {
            let converted = match (ctx.client_encoding, bind.param(at)) {
                (Some(encoding), Some(bytes)) => {
                    let form = if bind.param_is_binary(at) { ty.id } else { datum::TypeId::TEXT };
                    Some(datum::encoding::binary::from_client(encoding, form, bytes)?)
                }
                _ => None,
            };
            let value = match converted.as_deref().or(bind.param(at)) {
                None => Datum::Null,
                Some(bytes) if bind.param_is_binary(at) => datum::binary_format::input(*ty, bytes, &ctx)?,
                Some(bytes) => {
                    let text = datum::binary_format::utf8(bytes)?;
                    datum::text_format::number_forms::input_in(
                        self.shared.catalog().postgres_version(),
                        *ty,
                        text,
                        &ctx,
                    )?
                }
            };
            out.push(value);
        }
        Ok(out.into())
    }

    async fn plan(&mut self, prepared: &Arc<Prepared>) -> SqlResult<Arc<Compiled>> {
        match self.shortcut(prepared, None) {
            Some((shortcut, _)) => Ok(Arc::clone(&*shortcut.compiled)),
            None => Box::pin(self.plan_in_full(prepared)).await,
        }
    }

    async fn plan_in_full(&mut self, prepared: &Arc<Prepared>) -> SqlResult<Arc<Compiled>> {
        if self.txn.failed && !ends_block(prepared) {
            return Err(failed_block());
        }
        self.loading.wanted.clear();

        let (handle, deadline) = (self.handle.clone(), self.message_deadline());
        handle.signals.begin_statement();
        let planned = tokio::select! {
            biased;
            planned = self.planned_in_time(prepared, None) => planned.map(|(.., choice)| choice.planned.compiled.clone()),
            _ = handle.signals.any(&[Demand::Cancel, Demand::Terminate]) => Err(cancelled()),
            () = until(deadline) => Err(timed_out()),
        };
        planned.inspect_err(|error| self.audit_failure(prepared, None, error))
    }

    pub(crate) async fn describe(&mut self, wire: &mut Wire, portal: bool, name: &str) -> SqlResult<()> {
        let prepared = match portal {
            true => self.portals.get(name).ok_or_else(|| no_portal(name))?.prepared.clone(),
            false => self.find_for_message(name).await?,
        };
        let compiled = self.plan(&prepared).await?;
        if !portal {
            backend::parameter_description(
                &mut wire.out,
                prepared
                    .parameters(&compiled.plan)
                    .iter()
                    .map(|t| if t.domain.is_domain() { t.domain.0 } else { t.described().0 }),
            );
        }
        let shown = self.shown(&compiled).await?;
        if !portal {
            self.keep_shape(name, &shown.fields)?;
        }
        let formats = self.portals.get(name).filter(|_| portal).map_or(&[][..], |p| &p.formats);
        describe_rows(wire, &shown, formats);
        Ok(())
    }

    /// Whose columns a statement shows: EXECUTE and FETCH those of what they name.
    async fn shown(&mut self, compiled: &Arc<Compiled>) -> SqlResult<Arc<Compiled>> {
        use planner::parse::ddl::Session as Command;
        let PlanKind::Session(command) = &compiled.plan.kind else { return Ok(compiled.clone()) };
        let inner = match command.as_ref() {
            Command::Execute { name, .. } => self.prepared_to_plan(name)?,
            Command::Fetch { name, is_move: false, .. } => match self.portals.get(name) {
                Some(cursor) => return Ok(Arc::clone(&*cursor.compiled)),
                None => return Ok(compiled.clone()),
            },
            _ => return Ok(compiled.clone()),
        };
        self.plan(&inner).await
    }

    /// Begins an implicit block, unless the statement is a transaction by itself.
    fn begin_execution(&mut self, wire: &Wire, prepared: &Prepared, rows_max: usize) -> Mode {
        let autocommit = self.txn.block == Block::None && rows_max == 0 && wire.next_is_sync();
        if self.txn.block == Block::None && !autocommit && !is_control(prepared) {
            self.begin_block(Block::Implicit);
        }
        if autocommit {
            self.txn.read_only = self.shared.settings.lock().derived().default_read_only;
        }
        Mode { describe: false, rows_max, autocommit, discard: false }
    }

    pub(crate) async fn execute(&mut self, wire: &mut Wire, name: &str, rows_max: usize) -> SqlResult<()> {
        if self
            .portals
            .get(name)
            .is_some_and(|portal| self.postponed.must_precede(&portal.compiled, rows_max))
        {
            Box::pin(Checker::new(self, wire).check()).await?;
        }

        let found = self.portals.get(name);
        if self.txn.failed && !found.is_some_and(|portal| ends_block(&portal.prepared)) {
            return Err(failed_block());
        }
        found.map_or(Ok(()), |portal| portal.check_runnable(name))?;

        let mut portal = self.portals.remove(name).ok_or_else(|| no_portal(name))?;
        match &portal.state {
            PortalState::Suspended(_) => {
                self.loading.is_confirmed = false;
                let result = Box::pin(self.resume(wire, &mut portal, rows_max)).await;
                // An error outside of an explicit block has ended the transaction, and the portal with it.
                if result.is_ok() || self.in_block() {
                    self.portals.insert(name.to_owned(), portal);
                }
                return result;
            }
            PortalState::Done | PortalState::Failed => {
                // As PostgreSQL: nothing more comes.
                backend::command_complete(&mut wire.out, "SELECT 0");
                self.portals.insert(name.to_owned(), portal);
                return Ok(());
            }
            PortalState::Ready => {}
        }

        let mode = self.begin_execution(wire, &portal.prepared, rows_max);
        self.postponed.begin_execution(wire, &portal.compiled, rows_max);
        let bound = Bound {
            prepared: portal.prepared.clone(),
            params: portal.params.clone(),
            formats: std::mem::take(&mut portal.formats),
        };
        self.txn.opening = portal.view.take();
        let suspended = self.run(wire, &bound, mode).await?;
        portal.formats = bound.formats;
        if let Some(s) = suspended {
            portal.compiled = s.compiled.clone();
            portal.state = PortalState::Suspended(s);
            backend::portal_suspended(&mut wire.out);
        } else {
            portal.state = PortalState::Done;
        }
        // A portal ends with its transaction.
        if self.txn.block != Block::None {
            self.portals.insert(name.to_owned(), portal);
        }
        Ok(())
    }
}

fn check_parameters(bind: &Bind, types: &[SqlType]) -> SqlResult<()> {
    if bind.params_len() != types.len() {
        return Err(SqlError::protocol(format!(
            "bind message supplies {} parameters, but prepared statement \"{}\" requires {}",
            bind.params_len(),
            bind.statement,
            types.len()
        )));
    }
    if bind.param_formats.len() > 1 && bind.param_formats.len() != bind.params_len() {
        return Err(SqlError::protocol(format!(
            "bind message has {} parameter formats but {} parameters",
            bind.param_formats.len(),
            bind.params_len()
        )));
    }
    Ok(())
}

fn describe_rows(wire: &mut Wire, shown: &Compiled, formats: &[i16]) {
    if shown.fields.is_empty() && !matches!(shown.plan.kind, PlanKind::Query(_)) {
        backend::no_data(&mut wire.out);
    } else {
        wire.row_description(&shown.fields, |at| format_at(formats, at));
    }
}

fn declared_type(oid: u32) -> SqlResult<Option<SqlType>> {
    if oid == 0 || oid == TypeId::UNKNOWN.0 {
        return Ok(None);
    }
    // Whether the catalog has a type, `planning::known_types` asks.
    if TypeId(oid).category() == 'X' && TypeId(oid).catalog_type().is_none() {
        let text = format!("type with OID {oid} does not exist");
        return Err(SqlError::new(SqlState::UNDEFINED_OBJECT, text));
    }
    Ok(Some(TypeId(oid).plain()))
}

fn no_portal(name: &str) -> SqlError {
    SqlError::new(SqlState::INVALID_CURSOR_NAME, format!("portal \"{name}\" does not exist"))
}
