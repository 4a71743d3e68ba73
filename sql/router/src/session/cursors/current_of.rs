//! UPDATE and DELETE ... WHERE CURRENT OF: the statement is planned anew with the key of the cursor's row (`planner::cursor`).

use super::cursor::no_cursor;
use super::own_changes::UnlockedRow;
use crate::session::Session;
use crate::session::execution::run::{Bound, Finished, Mode};
use crate::session::plans::prepared::{Portal, Prepared};
use crate::wire::Wire;
use planner::TableRef;
use planner::cursor::TableKey;
use planner::parse::cursor::CurrentOf;
use planner::plan::{Plan, PlanKind};
use std::sync::Arc;
use tables::error::{SqlError, SqlResult, SqlState};
use txn::{Isolation, RowChange};

fn invalid_state(cursor: &str, what: &str) -> SqlError {
    SqlError::new(SqlState::INVALID_CURSOR_STATE, format!("cursor \"{cursor}\" {what}"))
}

/// Where the rows of a cursor hold the key of a table.
fn table_key<'p>(cursor: &str, portal: &'p Portal, table: &TableRef) -> SqlResult<&'p TableKey> {
    let (keys, name) = (&portal.compiled.plan.cursor_keys, &table.descriptor.name);
    let found: Vec<&TableKey> = keys.tables.iter().filter(|key| key.table_id == table.id).collect();
    let what = match found[..] {
        _ if !matches!(portal.compiled.plan.kind, PlanKind::Query(_)) => "is not a SELECT query".to_owned(),
        _ if portal.savepoints.is_none() => "is held from a previous transaction".to_owned(),
        [key] if key.column_ids.is_empty() => {
            let what = format!("WHERE CURRENT OF on partitioned table \"{name}\"");
            return Err(SqlError::unsupported(format!(
                "{what} is not supported if its partitions have keys of their own"
            )));
        }
        [key] => return Ok(key),
        [] if keys.is_locking => format!("does not have a FOR UPDATE/SHARE reference to table \"{name}\""),
        [] => format!("is not a simply updatable scan of table \"{name}\""),
        _ => format!("has multiple FOR UPDATE/SHARE references to table \"{name}\""),
    };
    Err(invalid_state(cursor, &what))
}

impl Session {
    /// An attempt at a statement whose `plan` lacks the row of the cursor.
    ///
    /// # Errors
    /// For the client, or for a retry.
    pub(crate) async fn write_current(
        &mut self,
        wire: &mut Wire,
        plan: &Plan,
        bound: &Bound,
        mode: Mode,
    ) -> SqlResult<Finished> {
        let mut statement = (*bound.prepared.statement).clone();
        let (Some(clause), Some(table)) = (statement.kind.open_current_of(), plan.kind.written_table())
        else {
            return Err(SqlError::internal("a write without a cursor"));
        };
        let cursor = clause.cursor.clone();
        let key = self.current_key(&cursor, table)?;
        let unlocked = self.unlocked_row(&cursor);
        statement.kind.set_current_of(CurrentOf { cursor, key: Some(key) });

        let prepared =
            Prepared::new(Arc::new(statement), plan.parameters.iter().copied().map(Some).collect());
        let inner = Bound { prepared, ..bound.clone() };
        let enclosing = std::mem::replace(&mut self.txn.current_of, unlocked);
        let tag = self.attempt_inner(wire, &inner, mode).await;
        self.txn.current_of = enclosing;
        Ok(tag?.map_or(Finished::Written, Finished::tag))
    }

    /// Returns the key of the cursor's row, which is empty if the transaction has deleted that row.
    fn current_key(&self, cursor: &str, table: &TableRef) -> SqlResult<Vec<(u32, Vec<u8>)>> {
        let portal = self.portals.get(cursor).ok_or_else(|| no_cursor(cursor))?;
        portal.check_runnable(cursor)?;
        let key = table_key(cursor, portal, table)?;
        let row = portal.place.row().ok_or_else(|| invalid_state(cursor, "is not positioned on a row"))?;

        match portal.place.changes.as_ref().map_or(Ok(None), |changes| changes.change_of(key, row))? {
            Some(RowChange::Deleted) => return Ok(Vec::new()),
            Some(RowChange::Rekeyed) => {
                let text = "WHERE CURRENT OF is not supported for a row whose key has changed since DECLARE";
                return Err(SqlError::unsupported(text).with_hint("Name the row by its new key."));
            }
            Some(RowChange::Updated) | None => {}
        }

        let encoded = key.column_ids.iter().zip(&row[key.position..]).map(|(id, value)| {
            let mut bytes = Vec::new();
            datum::value_format::encode(&mut bytes, value);
            (*id, bytes)
        });
        Ok(encoded.collect())
    }

    /// Above READ COMMITTED, any write fails if its row has changed since the snapshot.
    fn unlocked_row(&self, cursor: &str) -> Option<UnlockedRow> {
        self.txn.txn.as_ref().filter(|txn| txn.isolation() == Isolation::ReadCommitted)?;
        let portal =
            self.portals.get(cursor).filter(|portal| !portal.compiled.plan.cursor_keys.is_locking)?;
        Some(UnlockedRow {
            fetched_at: portal.place.changes.as_ref()?.declared_at,
            depth: self.frames.depth(),
        })
    }
}
