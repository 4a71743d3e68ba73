//! An UPDATE or upsert by key that is a transaction by itself, in one call: the leaseholder computes the row and commits it.
//!
//! If the cell declines, nothing has happened, and the same attempt continues on the ordinary path.

use super::run::{Bound, Finished, Mode};
use super::source::Source;
use crate::session::Session;
use crate::session::monitoring::audit::Ending;
use crate::session::plans::prepared::Verb;
use crate::session::plans::shortcut::{Shortcut, Work};
use crate::wire::Wire;
use futures::FutureExt;
use kv::update::Update;
use std::pin::pin;
use tables::compiled::eval::Env;
use tables::compiled::modify::{CellUpdate, Write};
use tables::compiled::pipeline::SingleRow;
use tables::error::{Retry, SqlResult};
use txn::{Returns, TxnError, Updated};

/// One execution of such a statement.
pub(super) struct UpdateInCell<'a> {
    shortcut: &'a Shortcut,
    program: &'a CellUpdate,
    source: &'a SingleRow,
    write: &'a Write,
    bound: &'a Bound,
    mode: Mode,
}

impl<'a> UpdateInCell<'a> {
    /// `None`: this execution takes the ordinary path.
    pub fn of(session: &Session, shortcut: &'a Shortcut, bound: &'a Bound, mode: Mode) -> Option<Self> {
        let (Some(program), Work::Row(source)) = (&shortcut.in_cell, &shortcut.work) else { return None };
        let write = shortcut.compiled.kind.write()?;
        let is_alone = mode.autocommit && session.txn.txn.is_none();
        // A value that the client's encoding lacks must fail the statement before it commits.
        let may_fail_late = write.returns_rows() && shortcut.eval.client_encoding.is_some();
        let is_profiled = session.watch.as_ref().is_some_and(|watch| watch.profile.is_some());
        // A cell writes only the row, and an erasure also needs its entry in the ledger.
        let is_erasure = session.shared.settings.lock().derived().erasure.is_some();
        (is_alone && !may_fail_late && !is_profiled && !is_erasure).then_some(UpdateInCell {
            shortcut,
            program,
            source,
            write,
            bound,
            mode,
        })
    }

    /// `None`: nothing was read or written.
    ///
    /// # Errors
    /// For the client, or for a retry.
    pub async fn run(self, session: &mut Session, wire: &mut Wire) -> SqlResult<Option<Finished>> {
        let UpdateInCell { shortcut, program, source, write, bound, mode } = self;
        let catalog = session.shared.catalog();
        session.enter(&shortcut.uses, &catalog.snapshot).await?;
        session.read_from(shortcut.since, &catalog.snapshot).await?;

        let eval = session.eval_context_by(shortcut, session.statement_micros);
        let env = Env { ctx: &eval, params: &bound.params, slots: &[] };
        let Some(request) = program.request(source, env) else { return Ok(None) };
        if session.must_empty_at_commit() || !session.loading.wanted.lacks.is_empty() {
            return Ok(None);
        }

        let (key, returns) =
            (request.key.clone(), if write.returns_rows() { Returns::Row } else { Returns::Nothing });
        let (count, returned) = match commit(session, request, returns).await? {
            Updated::Declined => return Ok(None),
            Updated::Unchanged => {
                Box::pin(session.commit()).await?;
                (0, None)
            }
            Updated::Committed(row) => {
                let returned = row.map(|row| program.returned_for(&key, &row, env));
                session.forget_transaction(Ending::Committed);
                (1, returned)
            }
        };

        session.counters.count_write(&shortcut.compiled.plan.kind, count);
        session.count_changes(write.codec.table.id, count);
        if returns == Returns::Nothing {
            return Ok(Some(Finished::tag(write.tag(count))));
        }
        let giving = async {
            let (rows, tag) =
                (Source::Rows(Some(Vec::from_iter(returned.transpose()?))), Verb::Fixed(write.tag(count)));
            session
                .give_rows(
                    wire,
                    &shortcut.compiled,
                    bound,
                    Mode { autocommit: false, ..mode },
                    &eval,
                    rows,
                    tag,
                )
                .await
        };
        // A statement that has committed is not run again.
        Box::pin(giving).await.map(Some).map_err(|error| error.with_retry(Retry::Never))
    }
}

/// Sends the update with the deadlines and the shield that `Session::commit` gives to any commit.
async fn commit(session: &mut Session, request: Update, returns: Returns) -> SqlResult<Updated> {
    session.budget.upheld()?;
    let (txn, shield) = (session.transaction(), session.shield.clone());
    let locker = session.shared.locks.lock().locker();
    locker.iter().for_each(|locker| locker.bound(&txn));
    session.txn.uses.bound_update(&txn);

    shield.raise();
    let outcome =
        runtime::attended(pin!(txn.commit_update(request, returns, shield.interrupted().map(drop)))).await;
    if let Err(error @ TxnError::Ambiguous { .. }) = outcome {
        locker.iter().for_each(|locker| locker.doubt_until(locker.expiration()));
        return Err(error.into());
    }

    session.txn.uses.decided();
    let updated = outcome.map_err(|error| shield.lower(error.into()))?;
    match txn.commit_ts() {
        Some(at) => {
            session.loading.is_repeatable = false;
            session.note_own_commit(at);
        }
        None => shield.reopen()?,
    }
    Ok(updated)
}
