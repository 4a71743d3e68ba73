//! UPDATE and DELETE ... WHERE CURRENT OF: the statement is planned anew with the key of the cursor's row (`planner::cursor`).

use super::cursor::no_cursor;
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
            return Err(SqlError::unsupported(format!("{what} is not supported without a primary key")));
        }
        [key] => return Ok(key),
        [] if keys.is_locking => format!("does not have a FOR UPDATE/SHARE reference to table \"{name}\""),
        [] => format!("is not a simply updatable scan of table \"{name}\""),
        _ => format!("has multiple FOR UPDATE/SHARE references to table \"{name}\""),
    };
    Err(invalid_state(cursor, &what))
}

/// Whether a write may give one of these columns another value.
fn assigns_any(write: &PlanKind, column_ids: &[u32]) -> bool {
    let PlanKind::Update(update) = write else { return false };
    let generated = update.generated.iter().map(|generated| generated.column);
    let mut assigned = update.assignments.iter().map(|(at, _)| *at).chain(generated);
    assigned.any(|at| column_ids.contains(&update.columns[at]))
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
        let mut key_ids: Vec<u32> = key.iter().map(|(id, _)| *id).collect();
        for leaf in plan
            .written_partitions(table)
            .into_iter()
            .filter(|tree| tree.levels.is_empty())
            .flat_map(|tree| &tree.leaves)
        {
            let own = &*leaf.table.descriptor;
            let shared = own
                .primary
                .columns
                .iter()
                .filter_map(|key| table.descriptor.shared_column(own.column(key.column_id)?));
            key_ids.extend(shared.map(|column| column.id));
        }
        let may_rekey = assigns_any(&plan.kind, &key_ids);
        statement.kind.set_current_of(CurrentOf { cursor: cursor.clone(), key });

        let prepared =
            Prepared::new(Arc::new(statement), plan.parameters.iter().copied().map(Some).collect());
        let inner = Bound { prepared, ..bound.clone() };
        let tag = self.attempt_inner(wire, &inner, mode).await?;

        if let Some(portal) = self.portals.get_mut(&cursor).filter(|_| may_rekey) {
            portal.place.note_rekeyed(table.id);
        }
        Ok(tag.map_or(Finished::Written, Finished::tag))
    }

    fn current_key(&self, cursor: &str, table: &TableRef) -> SqlResult<Vec<(u32, Vec<u8>)>> {
        let portal = self.portals.get(cursor).ok_or_else(|| no_cursor(cursor))?;
        portal.check_runnable(cursor)?;
        let key = table_key(cursor, portal, table)?;
        let row = portal.place.row().ok_or_else(|| invalid_state(cursor, "is not positioned on a row"))?;
        if portal.place.is_rekeyed(table.id) {
            let text = "WHERE CURRENT OF is not supported for a row whose key it has assigned before";
            return Err(SqlError::unsupported(text).with_hint("Name the row by its new key."));
        }

        let encoded = key.column_ids.iter().zip(&row[key.position..]).map(|(id, value)| {
            let mut bytes = Vec::new();
            datum::value_format::encode(&mut bytes, value);
            (*id, bytes)
        });
        Ok(encoded.collect())
    }
}
