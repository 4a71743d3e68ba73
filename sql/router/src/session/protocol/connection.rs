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

use super::postponed::{Checker, Postponed};
use super::replication::ReplicationSession;
use crate::session::Session;
use crate::session::config::identity;
use crate::session::execution::attempt::Attempt;
use crate::session::execution::run::{Bound, Mode, pause_before, timed_out, until};
use crate::session::monitoring::audit::Outcome;
use crate::session::monitoring::traceparent;
use crate::session::monitoring::traces;
use crate::session::plans::planning;
use crate::session::plans::prepared::Prepared;
use crate::session::transactions::transaction::Block;
use crate::signals::Demand;
use crate::wire::backend::{self, TxnState};
use crate::wire::{Frontend, OUTPUT_BYTES_FLUSH, Wire, WireError};
use planner::parse::ast::StatementKind;
use std::pin::pin;
use std::sync::Arc;
use tables::error::{Retry, SqlError, SqlResult, SqlState, cancelled};
use tables::rights::row_details::shown;
use tokio::time::Instant;

/// How often several statements are run together; each is tried again by itself, too.
const REPEATS_MAX: u32 = 10;
/// Marks an error after which there is nobody to talk to.
pub(crate) const GONE: &str = "client connection";

/// How a connection goes on after a message.
enum Next {
    Go,
    Close,
}

impl Session {
    /// Serves the client until it goes, or until the server must stop. The start-up messages are in `wire.out` already.
    pub async fn serve(mut self, mut wire: Wire) {
        self.shared.encryption.get_or_init(|| wire.encryption());
        wire.encoding = self.shared.settings.lock().derived().client_encoding;
        if self.shared.settings.lock().has_own_audit_settings {
            self.audit_settings();
        }
        backend::ready(&mut wire.out, TxnState::Idle);
        let mut skipping = false;
        loop {
            self.settle_locks().await;
            let received = match self.postponed.is_empty() {
                true => self.receive(&mut wire).await,
                false => Box::pin(self.receive_in_pipeline(&mut wire, &mut skipping)).await,
            };
            let message = match received {
                Ok(m) => m,
                Err(Some(error)) => {
                    let error = self
                        .listener_loss()
                        .or_else(|| self.shared.locks.lock().loss())
                        .or_else(|| self.handle.expiry())
                        .unwrap_or(error);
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
            let span = self.trace_message(&message);
            let budget = self.budget.clone();
            let result = datum::budget::during(
                budget,
                pin!(span.around(self.handle(&mut wire, message, &mut skipping))),
            )
            .await;
            if self.budget.allocated_bytes() > tables::budget::SMALL_BYTES_MAX {
                self.plans.trim();
            }
            let result = match result {
                Err(error) => Err(self.or_postponed_error(&mut wire, error).await),
                handled => handled,
            };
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
                    let error = self.or_transaction_timeout(error);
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
            self.traces.end_message(&wire);
        }
        self.rollback().await;
        self.shared.locks.lock().counts.unlock_all();
        self.settle_locks().await;
        self.counters.session_micros.add(self.now_micros().abs_diff(self.shared.started_micros));
        self.end_listening(&mut wire).await;
        let _ = tokio::time::timeout(LAST_WORDS, wire.shutdown()).await;
        self.end_temporary().await;
    }

    fn trace_message(&mut self, message: &Frontend) -> runtime::trace::Parent {
        self.traces.begin_message(message, || match message {
            Frontend::Bind(bind) => self
                .prepared
                .get(&bind.statement)
                .map(|named| (named.prepared.statement.clone(), named.caller)),
            Frontend::Execute { portal, .. } => {
                self.portals.get(portal).map(|portal| (portal.prepared.statement.clone(), portal.caller))
            }
            _ => None,
        })
    }

    /// The next message. Sends the output first if the client has nothing more to say for now.
    ///
    /// # Errors
    /// The connection ends: with a last message, or without.
    async fn receive(&mut self, wire: &mut Wire) -> Result<Frontend, Option<SqlError>> {
        if self.handle.is_terminated() {
            return Err(Some(terminated()));
        }
        if wire.out.len() < OUTPUT_BYTES_FLUSH
            && let Some(message) = wire.buffered().map_err(broken)?
        {
            return Ok(message);
        }
        self.loading.is_confirmed = false;

        // Output waits for Sync, Flush or a full buffer; what is there when the client falls silent was asked for.
        let signals = &self.handle.signals;
        tokio::select! {
            biased;
            sent = wire.flush() => sent.map_err(|_| None)?,
            _ = signals.any(&[Demand::Terminate]) => return Err(Some(terminated())),
        }
        if let Some(message) = wire.buffered().map_err(broken)? {
            return Ok(message);
        }

        let state = self.txn.state();
        let deadline = self.rest(wire, state);
        let ends = [Demand::Terminate, if state == TxnState::Idle { Demand::Drain } else { Demand::Stop }];
        loop {
            tokio::select! {
                biased;
                _ = signals.any(&ends) => return Err(Some(terminated())),
                () = until(deadline) => return Err(Some(self.or_transaction_timeout(idle_too_long(state)))),
                message = wire.next() => return message.map_err(broken),
                _ = signals.any(&[Demand::Deliver]), if state == TxnState::Idle => {}
            }

            self.deliver(wire, OUTPUT_BYTES_FLUSH);
            tokio::select! {
                biased;
                sent = wire.flush() => sent.map_err(|_| None)?,
                _ = signals.any(&ends) => return Err(Some(terminated())),
            }
        }
    }

    /// As `receive`, while checks are postponed. Makes them first, unless the message may pass them.
    async fn receive_in_pipeline(
        &mut self,
        wire: &mut Wire,
        skipping: &mut bool,
    ) -> Result<Frontend, Option<SqlError>> {
        let next = self.postponed.next_message(wire).await;
        let is_interrupted = self.handle.is_terminated() || self.handle.signals.has(Demand::Cancel);
        let next = match next {
            Some(Ok(message)) if Postponed::lets_pass(&message) && !is_interrupted => {
                self.loading.is_confirmed = false;
                return Ok(message);
            }
            next => next,
        };

        let checker = Checker::new(self, wire);
        let checked =
            if is_interrupted { Err(checker.first_error(cancelled()).await) } else { checker.check().await };
        if let Err(error) = checked {
            let error =
                if self.handle.is_terminated() { terminated() } else { self.or_transaction_timeout(error) };
            if error.is_fatal() {
                return Err((error.0.context.as_deref() != Some(GONE)).then_some(error));
            }
            self.fail().await;
            self.settle_locks().await;
            self.report(wire, &error);
            *skipping = true;
        }
        match next {
            Some(message) => message.map_err(broken),
            None => self.receive(wire).await,
        }
    }

    /// Replaces an error by that of an earlier statement whose checks were postponed, if these fail.
    pub(crate) async fn or_postponed_error(&mut self, wire: &mut Wire, error: SqlError) -> SqlError {
        if self.postponed.is_empty() {
            return error;
        }
        Box::pin(Checker::new(self, wire).first_error(error)).await
    }

    /// Says until when the session may wait for its client.
    fn rest(&self, wire: &mut Wire, state: TxnState) -> Option<Instant> {
        if state == TxnState::Idle {
            self.shared.others.lock().forget();
        }

        let settings = self.shared.settings.lock();
        let derived = settings.derived();
        wire.keep_alive(derived.keepalive);
        let timeout = if state == TxnState::Idle {
            derived.idle_session_timeout
        } else {
            derived.idle_in_transaction_timeout
        };
        let of_transaction = self.time_transaction(derived.transaction_timeout, None);
        timeout.map(|timeout| Instant::now() + timeout).into_iter().chain(of_transaction).min()
    }

    fn report(&mut self, wire: &mut Wire, error: &SqlError) {
        self.services.metrics.count_error(error);
        self.counters.count_error(error);
        self.traces.note_error(error);
        if let Some(driver) = self.handle.driver.get() {
            driver.note_error(error);
        }
        self.take_notices(wire);
        wire.error(&shown(&self.shared.catalog(), error));
    }
    fn ready(&mut self, wire: &mut Wire) {
        self.take_notices(wire);
        if self.handle.signals.has(Demand::Deliver) && self.txn.state() == TxnState::Idle {
            self.deliver(wire, usize::MAX);
        }
        let mut settings = self.shared.settings.lock();
        wire.encoding = settings.derived().client_encoding;
        for (name, value) in settings.take_changed() {
            wire.parameter_status(name, &value);
        }
        drop(settings);

        // Before the client hears of it, so that nobody whom the client tells still sees the statement running.
        self.shared.activity.lock().rest(self.txn.state(), self.now_micros());
        backend::ready(&mut wire.out, self.txn.state());
    }

    /// When the statement times out whose first message has come.
    pub(crate) fn message_deadline(&self) -> Option<Instant> {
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
        self.begin_message();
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
            Frontend::CopyData(_) | Frontend::CopyRefused(_) | Frontend::CopyDone | Frontend::CopyFail(_) => {
            }
            Frontend::Refused(error) => return Err(error.into()),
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

        self.loading.is_confirmed = false;

        // A schema change waits here for what its statement would wait for in PostgreSQL.
        let started = self.txn.schema.has_changes().then(tokio::time::Instant::now);
        let interrupts = self.interrupts(wire, None, started);
        let committed = interrupts.guard(pin!(self.commit())).await;
        self.end_draws().await;
        let may_retry = self.abandon_routines();
        if let Err(error) = &committed {
            // The statements of deferred triggers may have been cut off.
            self.end_audit(None, Outcome::Failed(error));
        }
        if may_retry { committed } else { committed.map_err(|error| error.with_retry(Retry::Never)) }
    }

    async fn simple_query(&mut self, wire: &mut Wire, text: &str) -> SqlResult<()> {
        if let Some(commands) = self.replication.clone().filter(|commands| commands.is_command(text)) {
            let audited = self.begin_audit_of_replication(text);
            self.end_audit(audited, Outcome::Started);
            let done = Box::pin(ReplicationSession::run(self, commands, wire, text)).await;
            let audited = self.begin_audit_of_replication(text);
            self.end_audit(
                audited,
                done.as_ref().map_or_else(Outcome::Failed, |_| Outcome::Finished { rows: 0 }),
            );
            return done;
        }

        // The unnamed statement and portal go away with each simple query.
        self.prepared.remove("");
        self.portals.remove("");
        let key = traceparent::plan_key(text);
        let prepared = match self.plans.get(&key, &[]) {
            Some(p) => vec![p],
            None => {
                let statements = planning::parse(text)?;
                let prepared: Vec<_> = statements.into_iter().map(|s| self.plans.prepare(s)).collect();
                if let [one] = &prepared[..] {
                    self.plans.put(&key, &[], one.clone());
                }
                prepared
            }
        };
        self.traces.note_statements(prepared.iter().map(|prepared| &prepared.statement));
        if prepared.is_empty() {
            backend::empty_query(&mut wire.out);
            return Ok(());
        }
        // Several statements are one transaction, and are run again together while the client has seen nothing. Not if some leave
        // something in the session.
        let changes_session =
            |p: &Arc<Prepared>| matches!(&p.statement.kind, StatementKind::Session(s) if !is_notify(s));
        let may_repeat =
            prepared.len() > 1 && self.txn.block == Block::None && !prepared.iter().any(changes_session);
        if may_repeat {
            self.consider_deferring(&prepared);
        }

        let (begun, start) = (wire.mark(), may_repeat.then(|| Attempt::begin(self)));
        let mut attempt = 1;
        loop {
            let Err(error) = self.run_all(wire, &prepared).await else { return Ok(()) };
            let wants_repeat =
                matches!(error.retry(), Retry::Restart(_) | Retry::NewCatalog | Retry::WithLocks);
            let Some(start) = start.as_ref().filter(|start| start.can_undo(self)) else {
                return Err(error);
            };
            if !(wants_repeat && attempt < REPEATS_MAX && wire.take_back(begun)) {
                return Err(error);
            }
            start.undo(self);
            let _span = traces::retry(&error, attempt + 1);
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
            let bound = Bound { prepared: prepared.clone(), params: Arc::default(), formats: Vec::new() };
            let mode = Mode { describe: true, rows_max: 0, autocommit, discard: false };
            self.run(wire, &bound, mode).await?;
        }
        self.end_implicit(wire).await
    }
}

/// How long a client may take to read why it is sent away.
const LAST_WORDS: std::time::Duration = std::time::Duration::from_secs(1);

fn terminated() -> SqlError {
    SqlError::fatal(SqlState::ADMIN_SHUTDOWN, "terminating connection due to administrator command")
}

fn idle_too_long(state: TxnState) -> SqlError {
    let (code, name) = match state {
        TxnState::Idle => (SqlState::IDLE_SESSION_TIMEOUT, "idle-session"),
        _ => (SqlState::IDLE_IN_TRANSACTION_SESSION_TIMEOUT, "idle-in-transaction"),
    };
    SqlError::fatal(code, format!("terminating connection due to {name} timeout"))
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

fn is_notify(command: &planner::parse::ddl::Session) -> bool {
    matches!(command, planner::parse::ddl::Session::Notify { .. })
}

fn is_set(prepared: &Prepared) -> bool {
    matches!(&prepared.statement.kind, StatementKind::Session(s) if matches!(**s, planner::parse::ddl::Session::Set { .. }))
}

/// Transaction control: it makes or ends blocks, and is not itself in an implicit one.
pub(crate) fn is_control(prepared: &Prepared) -> bool {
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
                | Command::PrepareTransaction { .. }
                | Command::CommitPrepared { .. }
                | Command::RollbackPrepared { .. }
                | Command::Set { .. }
                | Command::Show { .. }
        ),
        StatementKind::Empty => true,
        _ => false,
    }
}
