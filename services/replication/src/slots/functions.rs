//! The SQL functions on slots. They work beside the caller's transaction, and no rollback undoes them.

use super::active::ActiveSlot;
use super::caller::Caller;
use super::position;
use super::service::{IfActive, Lifetime, Slots};
use crate::changes::Tick;
use crate::pgoutput::Lsn;
use crate::plugin::{Decoder, Item, Messages, Output};
use async_trait::async_trait;
use datum::{Datum, TypeId};
use router::session::{SlotCallContext, SlotFunctions};
use router::slot_calls::{ChangesCall, SlotCall, bytes_of};
use tables::error::{SqlError, SqlResult, SqlState};
use tables::residency::may_confine;

/// The rows of one call are held in memory.
const RESULT_BYTES_MAX: usize = 128 << 20;

#[async_trait]
impl SlotFunctions for Slots {
    async fn call(&self, call: &SlotCall, context: SlotCallContext) -> SqlResult<Datum> {
        match call {
            SlotCall::CurrentPosition => {
                // A consumer that copies tables in a snapshot streams from this position, so it must not be later.
                let tick = match context.snapshot {
                    Some(at) => Tick::of(at.next()).prev(),
                    None => position::present(&self.source.db).await,
                };
                Ok(Datum::PgLsn(tick.end_lsn().0))
            }
            SlotCall::Create { name, plugin, is_temporary } => {
                let caller = admit(call, &context)?;
                let lifetime = if *is_temporary { Lifetime::Temporary } else { Lifetime::Permanent };
                Ok(name_and_position(name, self.create(&caller, name, plugin, lifetime, "").await?))
            }
            SlotCall::Drop { name } => {
                self.remove(&admit(call, &context)?, name, IfActive::Fail).await.map(|()| Datum::Void)
            }
            SlotCall::Advance { name, to } => {
                Ok(name_and_position(name, advance(self, &admit(call, &context)?, name, Lsn(*to)).await?))
            }
            SlotCall::Changes(request) => changes(self, &admit(call, &context)?, request, context).await,
        }
    }
}

fn admit(call: &SlotCall, context: &SlotCallContext) -> SqlResult<Caller> {
    let caller = Caller::of(&context.session)?;

    // The checks on copies of confined rows cannot see where a slot's name or its changes come from.
    let catalog = context.session.catalog();
    if context.is_confined || context.is_filling && may_confine(&catalog.snapshot, catalog.database_id) {
        let text = "cannot use replication slots in a trigger or a stored query where rows must stay in their region";
        return Err(
            SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, text).with_hint("Use a separate statement.")
        );
    }

    let text = match call {
        SlotCall::Create { .. } if context.has_writes || context.has_schema_changes => {
            "cannot create logical replication slot in transaction that has performed writes"
        }
        // The call would wait for the locks of its own transaction.
        SlotCall::Advance { .. } | SlotCall::Changes(_) if context.has_schema_changes => {
            "cannot read a replication slot in a transaction that has changed the schema"
        }
        _ => return Ok(caller),
    };
    Err(SqlError::new(SqlState::ACTIVE_SQL_TRANSACTION, text).with_hint("Commit first."))
}

fn name_and_position(name: &str, position: Lsn) -> Datum {
    Datum::array(TypeId::RECORD, vec![Datum::Record([Datum::text(name), Datum::PgLsn(position.0)].into())])
}

async fn advance(slots: &Slots, caller: &Caller, name: &str, to: Lsn) -> SqlResult<Lsn> {
    if to == Lsn::ZERO {
        return Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, "invalid target WAL LSN"));
    }
    let slot = slots.acquire(caller, name).await?;
    let confirmed = slot.confirmed();
    if to < confirmed {
        let text = format!("cannot advance replication slot to {to}, minimum is {confirmed}");
        return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text));
    }

    let to = to.min(position::latest(&slots.source.db).end_lsn()).max(confirmed);
    if to > confirmed {
        let database = slots.database_of(caller).await?;
        // Closing the present closes every earlier position, whose history may be gone.
        position::close(&slots.source, &database, Tick::reached_by(to).max(Tick::of(slots.now()))).await?;
    }
    slot.release_at(to).await?;
    Ok(to)
}

async fn changes(
    slots: &Slots,
    caller: &Caller,
    call: &ChangesCall,
    context: SlotCallContext,
) -> SqlResult<Datum> {
    let latest = position::latest(&slots.source.db).end_lsn();
    let until = call.until.map_or(latest, |until| Lsn(until).min(latest));

    let slot = slots.acquire(caller, &call.name).await?;
    let decoder = Decoder::new(context.session.clone(), context.eval, &slot.plugin(), &call.options)?;
    slot.check_publications(&context.session, decoder.publications())?;
    if decoder.is_binary() && !call.is_binary {
        let text = format!("logical decoding output plugin \"{}\" produces binary output", slot.plugin());
        return Err(SqlError::unsupported(text)
            .with_hint("Use pg_logical_slot_get_binary_changes or its peek variant."));
    }

    let from = slot.start_in_place(decoder.publications());
    let read = tokio::select! {
        read = read_rows(&slot, decoder.start(slots.source(), from, Some(until)), call) => read,
        error = slot.ended() => Err(error),
    };
    let (rows, reached) = match read {
        Ok(read) => read,
        Err(error) => return Err(slot.failed(error).await),
    };

    if call.consumes {
        slot.release_at(reached).await?;
    } else {
        slot.release().await?;
    }
    Ok(Datum::array(TypeId::RECORD, rows))
}

/// Returns the rows of whole transactions, and the position up to which they are complete.
async fn read_rows(
    slot: &ActiveSlot,
    mut messages: Messages,
    call: &ChangesCall,
) -> SqlResult<(Vec<Datum>, Lsn)> {
    let (mut rows, mut bytes, mut reached) = (Vec::new(), 0, Lsn::ZERO);
    while let Some(item) = messages.next().await? {
        let Output { lsn, xid, data, is_commit, .. } = match item {
            Item::Message(output) => output,
            Item::Progress(position) => {
                slot.sent_through(position);
                reached = position;
                continue;
            }
        };

        let data =
            if call.is_binary { Datum::bytea(data) } else { Datum::text(String::from_utf8_lossy(&data)) };
        let row = Datum::Record([Datum::PgLsn(lsn.0), Datum::Oid(xid), data].into());
        bytes += bytes_of(&row);
        if bytes > RESULT_BYTES_MAX {
            let text = format!("the changes of one call exceed {} MiB", RESULT_BYTES_MAX >> 20);
            let hint = "Nothing was consumed. Pass upto_nchanges, or stream the changes with pg_recvlogical.";
            return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, text).with_hint(hint));
        }
        rows.push(row);

        if is_commit {
            slot.sent_commit(lsn);
            reached = lsn;
            if call.rows_max.is_some_and(|rows_max| rows.len() >= rows_max) {
                break;
            }
        }
    }
    Ok((rows, reached))
}
