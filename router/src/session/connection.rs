//! The loop over a client's messages: simple and extended protocol, pipelining, errors that skip to Sync.
//!
//! ```text
//! idle      --Query-->  statements, one at a time          --> ReadyForQuery
//!           --Parse, Bind, Describe, Execute-->  results are kept until Sync or Flush (or 64 KiB)
//!           --Sync-->   commit of the implicit transaction --> ReadyForQuery
//! skipping  after an error in the extended protocol, until Sync
//! ```
//! A statement that is alone before its Sync, and is not in a block, commits by itself: the implicit transaction of one
//! statement, which may need one phase only and may be tried again.

use super::Session;
use super::prepared::{Portal, PortalState, Prepared};
use super::run::{Bound, Mode, ends_block, failed_block, pause_before, timed_out, until};
use super::transaction::Block;
use super::{identity, planning};
use crate::wire::backend::{self, TxnState};
use crate::wire::{Bind, Frontend, Wire, WireError};
use datum::{Datum, SqlType, TypeId};
use planner::parse::ast::StatementKind;
use planner::plan::PlanKind;
use std::pin::pin;
use std::sync::Arc;
use tables::activity::listing::{CursorRow, StatementRow};
use tables::compiled::Compiled;
use tables::error::cancelled;
use tables::error::{Retry, SqlError, SqlResult, SqlState};
use tokio::time::Instant;

/// How often several statements are run together; each is tried again by itself, too.
const REPEATS_MAX: u32 = 10;
/// Portals of one session at most.
const PORTALS_MAX: usize = 1_000;
/// Marks an error after which there is nobody to talk to.
pub(super) const GONE: &str = "client connection";

/// How a connection goes on after a message.
enum Next {
    Go,
    Close,
}

impl Session {
    /// Serves the client until it goes, or until the server must stop. The start-up messages are in `wire.out` already.
    pub async fn serve(mut self, mut wire: Wire) {
        self.shared.encryption.get_or_init(|| wire.encryption());
        backend::ready(&mut wire.out, TxnState::Idle);
        let mut skipping = false;
        let mut at = Idle { since: Instant::now(), flushed: false };
        loop {
            let message = match self.receive(&mut wire, &mut at).await {
                Ok(m) => m,
                Err(Some(error)) => {
                    self.report(&mut wire, &error);
                    let _ = tokio::time::timeout(LAST_WORDS, wire.flush()).await;
                    break;
                }
                Err(None) => {
                    self.counters.abandoned.add(1);
                    break;
                }
            };
            let is_simple = matches!(message, Frontend::Query(_));
            if skipping && !matches!(message, Frontend::Sync | Frontend::Terminate) {
                continue;
            }
            let result = self.handle(&mut wire, message, &mut skipping).await;
            at.since = Instant::now();
            match result {
                Ok(Next::Go) => {}
                Ok(Next::Close) => break,
                Err(error) if error.0.context.as_deref() == Some(GONE) => {
                    self.counters.abandoned.add(1);
                    break;
                }
                // `receive` reports the termination. A client must still learn that the outcome of its commit is unknown.
                Err(error)
                    if self.handle.is_terminated()
                        && error.code() != SqlState::STATEMENT_COMPLETION_UNKNOWN => {}
                Err(error) => {
                    // Any error fails the block, one of the text or the protocol too.
                    if !self.txn.failed {
                        self.fail().await;
                    }
                    self.report(&mut wire, &error);
                    if error.is_fatal() {
                        let _ = tokio::time::timeout(LAST_WORDS, wire.flush()).await;
                        break;
                    }
                    if is_simple {
                        self.ready(&mut wire);
                    } else {
                        skipping = true;
                    }
                }
            }
        }
        self.rollback().await;
        self.counters.session_micros.add(self.now_micros().abs_diff(self.shared.started_micros));
        wire.shutdown().await;
        self.end_temporary().await;
    }

    /// The next message. Sends the output first if the client has nothing more to say for now.
    ///
    /// # Errors
    /// The connection ends: with a last message, or without.
    async fn receive(&mut self, wire: &mut Wire, at: &mut Idle) -> Result<Frontend, Option<SqlError>> {
        if self.handle.is_terminated() {
            return Err(Some(terminated()));
        }
        if wire.has_message() {
            return wire.next().await.map_err(broken);
        }
        // Output waits for Sync, Flush or a full buffer; what is there when the client falls silent was asked for.
        tokio::select! {
            biased;
            sent = wire.flush() => sent.map_err(|_| None)?,
            () = self.handle.terminated() => return Err(Some(terminated())),
        }
        at.flushed = true;
        let state = self.txn.state();
        self.shared.activity.lock().rest(state, self.now_micros());
        if state == TxnState::Idle {
            self.shared.others.lock().forget();
        }
        let (deadline, timeout_error) = {
            let settings = self.shared.settings.lock();
            let d = settings.derived();
            wire.keep_alive(d.keepalive);
            if state == TxnState::Idle {
                let e = SqlError::fatal(
                    SqlState::IDLE_SESSION_TIMEOUT,
                    "terminating connection due to idle-session timeout",
                );
                (d.idle_session_timeout, e)
            } else {
                let e = SqlError::fatal(
                    SqlState::IDLE_IN_TRANSACTION_SESSION_TIMEOUT,
                    "terminating connection due to idle-in-transaction timeout",
                );
                (d.idle_in_transaction_timeout, e)
            }
        };
        let deadline = deadline.map(|d| at.since + d);
        let services = self.services.clone();
        let idle = state == TxnState::Idle;
        tokio::select! {
            biased;
            () = services.stopping(idle) => Err(Some(terminated())),
            () = self.handle.terminated() => Err(Some(terminated())),
            () = until(deadline) => Err(Some(timeout_error)),
            message = wire.next() => message.map_err(broken),
        }
    }

    fn report(&mut self, wire: &mut Wire, error: &SqlError) {
        self.services.metrics.errors.with_label_values(&[error.code().0]).inc();
        self.counters.count_error(error);
        self.take_notices(wire);
        let catalog = self.shared.catalog();
        let mut named = error.clone();
        if error.0.schema.is_none() && error.0.schema_id != 0 {
            named.0.schema = catalog.snapshot.schema_name(error.0.schema_id);
        }
        named.0.message = catalog.name_types(&error.0.message).into_owned();
        let is_hidden = catalog.hides(error.0.domicile, &self.services.options.region);
        let detail = tables::rights::row_details::visible(&catalog, error).filter(|_| !is_hidden);
        named.0.detail = detail.map(|d| catalog.name_types(d).into_owned());
        backend::error(&mut wire.out, &named);
    }
    fn ready(&mut self, wire: &mut Wire) {
        self.take_notices(wire);
        for (name, value) in self.shared.settings.lock().take_changed() {
            backend::parameter_status(&mut wire.out, name, &value);
        }
        backend::ready(&mut wire.out, self.txn.state());
    }

    /// When the statement times out whose first message has come.
    fn message_deadline(&self) -> Option<Instant> {
        Some(self.first_message? + self.shared.settings.lock().derived().statement_timeout?)
    }

    /// Runs `statement_timeout` from the first message of a statement to the end of its Execute, or to Sync.
    fn time_message(&mut self, message: &Frontend) -> SqlResult<()> {
        match message {
            Frontend::Parse { .. }
            | Frontend::Bind(_)
            | Frontend::Describe { .. }
            | Frontend::Execute { .. } => {
                let Some(timeout) = self.shared.settings.lock().derived().statement_timeout else {
                    return Ok(());
                };
                if self.first_message.get_or_insert_with(Instant::now).elapsed() >= timeout {
                    return Err(timed_out());
                }
            }
            Frontend::Sync | Frontend::Query(_) => self.first_message = None,
            _ => {}
        }
        Ok(())
    }

    async fn handle(&mut self, wire: &mut Wire, message: Frontend, skipping: &mut bool) -> SqlResult<Next> {
        self.time_message(&message)?;
        match message {
            Frontend::Query(text) => {
                self.simple_query(wire, &text?).await?;
                self.ready(wire);
            }
            Frontend::Parse { name, query, type_oids } => self.parse(wire, name, &query?, &type_oids).await?,
            Frontend::Bind(bind) => self.bind(wire, bind).await?,
            Frontend::Describe { portal, name } => self.describe(wire, portal, &name).await?,
            Frontend::Execute { portal, rows_max } => {
                self.execute(wire, &portal, rows_max).await?;
                self.first_message = None;
            }
            Frontend::Close { portal: true, name } => {
                self.portals.remove(&name);
                backend::close_complete(&mut wire.out);
            }
            Frontend::Close { portal: false, name } => {
                self.prepared.remove(&name);
                backend::close_complete(&mut wire.out);
            }
            Frontend::Flush => wire.flush().await?,
            Frontend::Sync => {
                *skipping = false;
                let result = self.end_implicit(wire).await;
                if let Err(e) = result {
                    self.rollback().await;
                    self.report(wire, &e);
                }
                self.ready(wire);
            }
            Frontend::Terminate => return Ok(Next::Close),
            // Left over from a COPY that failed.
            Frontend::CopyData(_) | Frontend::CopyDone | Frontend::CopyFail(_) => {}
            Frontend::Password(_) => return Err(SqlError::protocol("unexpected password message")),
            Frontend::FunctionCall => {
                return Err(SqlError::unsupported("function call messages are not supported"));
            }
        }
        Ok(Next::Go)
    }

    /// The end of the statements between two Syncs, or of one simple query.
    async fn end_implicit(&mut self, wire: &mut Wire) -> SqlResult<()> {
        if self.txn.block != Block::Implicit {
            return Ok(());
        }

        // A schema change waits here for what its statement would wait for in PostgreSQL.
        let started = self.txn.schema.has_changes().then(tokio::time::Instant::now);
        self.interrupts(wire, started).guard(pin!(self.commit_reporting(wire))).await
    }

    async fn simple_query(&mut self, wire: &mut Wire, text: &str) -> SqlResult<()> {
        // The unnamed statement and portal go away with each simple query.
        self.prepared.remove("");
        self.portals.remove("");
        let prepared = match self.plans.get(text, &[]) {
            Some(p) => vec![p],
            None => {
                let statements = planning::parse(text)?;
                let prepared: Vec<_> =
                    statements.into_iter().map(|s| Prepared::new(Arc::new(s), Vec::new())).collect();
                if let [one] = &prepared[..] {
                    self.plans.put(text, &[], one.clone());
                }
                prepared
            }
        };
        if prepared.is_empty() {
            backend::empty_query(&mut wire.out);
            return Ok(());
        }
        // Several statements are one transaction, and are run again together while the client has seen nothing. Not if some leave
        // something in the session.
        let changes_session = |p: &Arc<Prepared>| matches!(p.statement.kind, StatementKind::Session(_));
        let may_repeat =
            prepared.len() > 1 && self.txn.block == Block::None && !prepared.iter().any(changes_session);
        if may_repeat {
            self.consider_deferring(&prepared);
        }

        let begun = wire.mark();
        let mut attempt = 1;
        loop {
            let Err(error) = self.run_all(wire, &prepared).await else { return Ok(()) };
            let wants_repeat =
                matches!(error.retry(), Retry::Restart(_) | Retry::NewCatalog | Retry::WithLocks);
            if !(may_repeat && wants_repeat && attempt < REPEATS_MAX && wire.take_back(begun)) {
                return Err(error);
            }
            self.notices.clear();
            self.recover(error, true).await?;
            self.services.metrics.retries.inc();
            attempt += 1;
            pause_before(&self.services.db, attempt).await;
        }
    }

    async fn run_all(&mut self, wire: &mut Wire, prepared: &[Arc<Prepared>]) -> SqlResult<()> {
        let alone = prepared.len() == 1;
        for prepared in prepared {
            has_no_parameters(&prepared.statement)?;
            let autocommit = alone && self.txn.block == Block::None;
            if !alone && self.txn.block == Block::None && (is_set(prepared) || !is_control(prepared)) {
                self.begin_block(Block::Implicit);
            }
            if autocommit {
                self.txn.read_only = self.shared.settings.lock().derived().default_read_only;
            }
            let bound =
                Bound { prepared: prepared.clone(), params: Arc::from(Vec::new()), formats: Vec::new() };
            let mode = Mode { describe: true, rows_max: 0, autocommit, discard: false };
            self.run(wire, &bound, mode).await?;
        }
        self.end_implicit(wire).await
    }

    async fn parse(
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
        let prepared = match self.plans.get(query, type_oids) {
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
                    kind: StatementKind::Empty,
                    parameters: 0,
                    as_of: None,
                    warnings: Vec::new(),
                });
                let declared =
                    type_oids.iter().map(|oid| declared_type(*oid)).collect::<SqlResult<Vec<_>>>()?;
                let prepared = Prepared::new(Arc::new(statement), declared);
                self.plans.put(query, type_oids, prepared.clone());
                prepared
            }
        };

        let parameters = self.check_at_parse(&prepared).await?;
        let statement = prepared.statement.text.clone();
        self.keep_prepared(StatementRow { name, statement, parameters, ..Default::default() }, prepared)?;
        backend::parse_complete(&mut wire.out);
        Ok(())
    }

    /// Reports what is wrong with a query or a write, and gives the types of its parameters. As in PostgreSQL, other statements may
    /// name what does not exist yet.
    async fn check_at_parse(&mut self, prepared: &Arc<Prepared>) -> SqlResult<Vec<SqlType>> {
        match &prepared.statement.kind {
            StatementKind::Empty => Ok(Vec::new()),
            StatementKind::Ddl(_) | StatementKind::Session(_) | StatementKind::Copy(_)
                if !self.txn.failed =>
            {
                Ok(prepared.declared.iter().flatten().copied().collect())
            }
            _ => Ok(self.plan(prepared).await?.plan.parameters.clone()),
        }
    }

    async fn bind(&mut self, wire: &mut Wire, bind: Bind) -> SqlResult<()> {
        let prepared = self.find_prepared(&bind.statement)?;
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
        let compiled = match self.plan(&prepared).await {
            Ok(c) => c,
            Err(e) => {
                self.fail().await;
                return Err(e);
            }
        };
        let catalog = self.shared.catalog();
        let compiled = catalog.allow(compiled)?;

        let types = &compiled.plan.parameters;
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
        let shown = self.shown(&compiled).await?;
        if let Err(e) = self.keep_shape(&bind.statement, &shown.fields) {
            self.fail().await;
            return Err(e);
        }
        let columns = shown.fields.len();
        if bind.result_formats.len() > 1 && bind.result_formats.len() != columns {
            return Err(SqlError::protocol(format!(
                "bind message has {} result formats but query has {columns} columns",
                bind.result_formats.len()
            )));
        }
        let params = match self.params(&bind, types) {
            Ok(p) => p,
            Err(e) => {
                self.fail().await;
                return Err(e);
            }
        };

        self.count_execution(&bind.statement);
        let listed = (!bind.portal.is_empty()).then(|| {
            self.shared.cursors.add(CursorRow {
                name: bind.portal.clone(),
                statement: prepared.statement.text.clone(),
                created_micros: self.now_micros(),
                ..Default::default()
            })
        });
        let portal = Portal {
            view: self.portal_view(&compiled.plan),
            prepared,
            catalog,
            compiled,
            params,
            formats: bind.result_formats,
            state: PortalState::Ready,
            hold: false,
            savepoints: Some(self.savepoints_len()),
            _listed: listed,
        };
        self.portals.insert(bind.portal, portal);
        backend::bind_complete(&mut wire.out);
        Ok(())
    }
    fn params(&self, bind: &Bind, types: &[SqlType]) -> SqlResult<Arc<[Datum]>> {
        if types.is_empty() {
            return Ok(Arc::from(Vec::new()));
        }
        let ctx = self.eval_context();
        let mut out = Vec::with_capacity(types.len());
        for (at, ty) in types.iter().enumerate() {
            let value = match bind.param(at) {
                None => Datum::Null,
                Some(bytes) if bind.param_is_binary(at) => datum::binary_format::input(*ty, bytes, &ctx)?,
                Some(bytes) => {
                    let text = datum::binary_format::utf8(bytes)?;
                    datum::text_format::input(*ty, text, &ctx)?
                }
            };
            out.push(value);
        }
        Ok(out.into())
    }
    async fn plan(&mut self, prepared: &Arc<Prepared>) -> SqlResult<Arc<Compiled>> {
        if self.txn.failed && !ends_block(prepared) {
            return Err(failed_block());
        }
        self.loading.wanted.clear();
        let time = self.time_of(prepared)?;

        let (handle, deadline) = (self.handle.clone(), self.message_deadline());
        tokio::select! {
            biased;
            planned = self.planned(prepared, time) => Ok(planned?.1),
            () = handle.cancelled() => Err(cancelled()),
            () = until(deadline) => Err(timed_out()),
        }
    }

    async fn describe(&mut self, wire: &mut Wire, portal: bool, name: &str) -> SqlResult<()> {
        let (prepared, formats) = if portal {
            let p = self.portals.get(name).ok_or_else(|| no_portal(name))?;
            (p.prepared.clone(), p.formats.clone())
        } else {
            (self.find_prepared(name)?, Vec::new())
        };
        let compiled = match self.plan(&prepared).await {
            Ok(c) => c,
            Err(e) => {
                self.fail().await;
                return Err(e);
            }
        };
        if !portal {
            backend::parameter_description(&mut wire.out, compiled.plan.parameters.iter().map(|t| t.id.0));
        }
        let shown = self.shown(&compiled).await?;
        if !portal {
            self.keep_shape(name, &shown.fields)?;
        }
        if shown.fields.is_empty() && !matches!(shown.plan.kind, PlanKind::Query(_)) {
            backend::no_data(&mut wire.out);
        } else {
            backend::row_description(&mut wire.out, &shown.fields, |at| {
                crate::wire::frontend::format_at(&formats, at)
            });
        }
        Ok(())
    }

    /// Whose columns a statement shows: EXECUTE and FETCH those of what they name.
    async fn shown(&mut self, compiled: &Arc<Compiled>) -> SqlResult<Arc<Compiled>> {
        use planner::parse::ddl::Session as Command;
        let PlanKind::Session(command) = &compiled.plan.kind else { return Ok(compiled.clone()) };
        let inner = match command.as_ref() {
            Command::Execute { name, .. } => self.find_prepared(name)?,
            Command::Fetch { name, is_move: false, .. } => match self.portals.get(name) {
                Some(cursor) => return Ok(Arc::clone(&*cursor.compiled)),
                None => return Ok(compiled.clone()),
            },
            _ => return Ok(compiled.clone()),
        };
        self.plan(&inner).await
    }

    async fn execute(&mut self, wire: &mut Wire, name: &str, rows_max: usize) -> SqlResult<()> {
        let found = self.portals.get(name);
        if self.txn.failed && !found.is_some_and(|portal| ends_block(&portal.prepared)) {
            return Err(failed_block());
        }
        found.map_or(Ok(()), |portal| portal.check_runnable(name))?;

        let mut portal = self.portals.remove(name).ok_or_else(|| no_portal(name))?;
        match &portal.state {
            PortalState::Suspended(_) => {
                let result = self.resume(wire, &mut portal, rows_max).await;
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
        let autocommit = self.txn.block == Block::None && rows_max == 0 && wire.next_is_sync();
        if self.txn.block == Block::None && !autocommit && !is_control(&portal.prepared) {
            self.begin_block(Block::Implicit);
        }
        if autocommit {
            self.txn.read_only = self.shared.settings.lock().derived().default_read_only;
        }
        let bound = Bound {
            prepared: portal.prepared.clone(),
            params: portal.params.clone(),
            formats: portal.formats.clone(),
        };
        self.txn.opening = portal.view.take();
        let suspended =
            self.run(wire, &bound, Mode { describe: false, rows_max, autocommit, discard: false }).await?;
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

struct Idle {
    since: Instant,
    flushed: bool,
}

/// How long a client may take to read why it is sent away.
const LAST_WORDS: std::time::Duration = std::time::Duration::from_secs(1);

fn terminated() -> SqlError {
    SqlError::fatal(SqlState::ADMIN_SHUTDOWN, "terminating connection due to administrator command")
}

fn broken(e: WireError) -> Option<SqlError> {
    match e {
        WireError::Protocol(text) => Some(SqlError::fatal(SqlState::PROTOCOL_VIOLATION, text)),
        WireError::Io(_) | WireError::Closed => None,
    }
}

/// A message of text alone brings no values; PREPARE needs none yet.
fn has_no_parameters(statement: &planner::parse::Statement) -> SqlResult<()> {
    use planner::parse::ddl::Session::Prepare;
    match &statement.kind {
        StatementKind::Session(s) if matches!(s.as_ref(), Prepare { .. }) => Ok(()),
        _ => planning::refuse_parameters(statement.parameters),
    }
}

fn is_set(prepared: &Prepared) -> bool {
    matches!(&prepared.statement.kind, StatementKind::Session(s) if matches!(**s, planner::parse::ddl::Session::Set { .. }))
}

/// Transaction control: it makes or ends blocks, and is not itself in an implicit one.
fn is_control(prepared: &Prepared) -> bool {
    use planner::parse::ddl::Session as Command;
    match &prepared.statement.kind {
        // A role that is set for the implicit transaction must hold for the statements that follow in it.
        StatementKind::Session(s) if matches!(s.as_ref(), Command::Set { name, .. } if identity::is_parameter(name)) => {
            false
        }
        StatementKind::Session(s) => matches!(
            s.as_ref(),
            Command::Begin(_)
                | Command::Commit { .. }
                | Command::Rollback { .. }
                | Command::Set { .. }
                | Command::Show { .. }
        ),
        StatementKind::Empty => true,
        _ => false,
    }
}

fn declared_type(oid: u32) -> SqlResult<Option<SqlType>> {
    if oid == 0 || oid == TypeId::UNKNOWN.0 {
        return Ok(None);
    }
    // Whether the catalog has a type, `planning::plan` asks.
    if TypeId(oid).category() == 'X' {
        let text = format!("type with OID {oid} does not exist");
        return Err(SqlError::new(SqlState::UNDEFINED_OBJECT, text));
    }
    Ok(Some(TypeId(oid).plain()))
}

fn no_portal(name: &str) -> SqlError {
    SqlError::new(SqlState::INVALID_CURSOR_NAME, format!("portal \"{name}\" does not exist"))
}
