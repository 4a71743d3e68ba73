//! CREATE and REFRESH MATERIALIZED VIEW: a schema change, and then the rows, in one transaction.
//!
//! A refresh deletes the rows and inserts them anew. Others read the old ones until it commits.

use crate::session::Session;
use crate::session::config::identity::AsOwner;
use crate::session::execution::run::{Bound, Mode};
use crate::session::plans::planning;
use crate::session::plans::prepared::Prepared;
use crate::wire::Wire;
use catalog::rights::Need;
use catalog::view::{FillSources, ViewKind};
use planner::parse::Statement;
use planner::parse::ast::{Refill, StatementKind};
use planner::parse::ddl::Ddl;
use planner::parse::view::ViewStatement;
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::SessionCatalog;
use tables::error::{SqlError, SqlResult, SqlState};

/// Whether the statement changes the rows of a materialised view.
pub(crate) fn has_rows(statement: &ViewStatement) -> bool {
    match statement {
        ViewStatement::Create(view) => view.kind == ViewKind::Materialized && view.with_data,
        other => matches!(other, ViewStatement::Refresh { .. }),
    }
}

/// A statement that is a part of the client's.
fn inner(outer: &Bound, kind: StatementKind) -> Statement {
    let Statement { text, offset, fingerprint, .. } = &*outer.prepared.statement;
    Statement {
        text: text.clone(),
        offset: *offset,
        fingerprint: *fingerprint,
        kind,
        parameters: 0,
        as_of: None,
        warnings: Vec::new(),
        variables: None,
        altered_table_id: None,
    }
}

impl Session {
    /// Gives the statement's tag.
    ///
    /// # Errors
    /// For the client, or for a retry; nothing of the statement is left in the transaction then.
    pub(crate) async fn materialize(
        &mut self,
        wire: &mut Wire,
        catalog: &Arc<SessionCatalog>,
        statement: &ViewStatement,
        bound: &Bound,
    ) -> SqlResult<String> {
        let refreshed = match statement {
            ViewStatement::Refresh { name, .. } => catalog.find_relation(name)?.map(|(_, id)| id),
            _ => None,
        };
        let reading = match statement {
            ViewStatement::Create(view) => Some(StatementKind::Query(Box::new(view.query.clone()))),
            ViewStatement::Refresh { with_data: true, .. } => {
                refreshed.map(|id| StatementKind::Refill(id, Refill::Load))
            }
            _ => None,
        };

        // As for CREATE TABLE AS, altered tables are held first. A refresh also reads the view's own rows, to delete them.
        if self.txn.schema.has_changes() {
            let mut read: BTreeSet<u32> = refreshed.into_iter().collect();
            // The statement itself says what is wrong with it.
            if let Some(reading) = reading
                && let Ok(plan) = planning::plan(&inner(bound, reading), &[], &**catalog)
            {
                read.extend(plan.versions.iter().map(|(id, _)| *id));
            }
            let read = read.into_iter().collect();
            Box::pin(self.hold_altered_among(read, &catalog.snapshot)).await?;
        }

        let before = self.mark_steps();
        let copy = self.txn.copies.begin();
        let result = self.change_and_fill(wire, catalog, statement, bound).await;
        self.txn.copies.end(copy, self.txn.txn.as_ref(), &result);
        self.end_steps(before, result)
    }

    async fn change_and_fill(
        &mut self,
        wire: &mut Wire,
        catalog: &Arc<SessionCatalog>,
        statement: &ViewStatement,
        bound: &Bound,
    ) -> SqlResult<String> {
        let (text, ddl) = (&bound.prepared.statement.text, Ddl::View(statement.clone()));
        let (tag, has_changed) = Box::pin(self.ddl(catalog, text, &ddl)).await?;
        if !has_changed {
            return Ok(tag);
        }

        let (catalog, id) = self.look_up(None, |catalog| view_id(catalog, statement)).await?;
        let view = id?.and_then(|id| catalog.snapshot.table(id));
        let view = view.ok_or_else(|| SqlError::internal("a materialized view is gone after its change"))?;
        let (id, _as_owner) = (view.id, AsOwner::begin(&self.shared, view.descriptor.owner));
        if catalog.may(Need::Inherit(view.descriptor.owner)).is_err() {
            // A role with only MAINTAIN must not choose the functions and operators that the owner's routines call.
            self.shared.set(
                "search_path",
                Some(&["pg_catalog".to_owned(), "pg_temp".to_owned()][..]),
                true,
            )?;
        }
        let reads = self.reads.fill_view(&view.descriptor.name);
        let read_at = Some(self.transaction().read_ts());
        let ViewStatement::Refresh { with_data, concurrently, .. } = statement else {
            let inserted = self.refill(wire, bound, id, Refill::Load).await?;
            self.txn.schema.record_fill(id, FillSources { read_at, ..reads.sources(id)? });
            return Ok(format!("SELECT {}", inserted.rsplit(' ').next().unwrap_or("0")));
        };
        self.refill(wire, bound, id, Refill::Clear).await?;
        if *with_data {
            let loaded = self.refill(wire, bound, id, Refill::Load).await;
            loaded.map_err(|error| if *concurrently { error } else { as_if_rebuilt(error) })?;
            self.txn.schema.record_fill(id, FillSources { read_at, ..reads.sources(id)? });
        }
        Ok(tag)
    }

    async fn refill(&mut self, wire: &mut Wire, outer: &Bound, id: u32, half: Refill) -> SqlResult<String> {
        let prepared = Prepared::new(Arc::new(inner(outer, StatementKind::Refill(id, half))), Vec::new());
        let bound = Bound { prepared, params: Arc::default(), formats: Vec::new() };
        let mode = Mode { describe: false, rows_max: 0, autocommit: false, discard: false };
        Ok(self.attempt_inner(wire, &bound, mode).await?.unwrap_or_default())
    }
}

/// PostgreSQL builds the indexes of a refreshed view anew, and reports a duplicate as CREATE INDEX does.
fn as_if_rebuilt(mut error: SqlError) -> SqlError {
    if let Some(index) = error.0.constraint.clone().filter(|_| error.code() == SqlState::UNIQUE_VIOLATION) {
        error.0.message = format!("could not create unique index \"{index}\"");
        error.0.detail =
            error.0.detail.take().map(|key| key.replace(") already exists.", ") is duplicated."));
    }
    error
}

fn view_id(catalog: &SessionCatalog, statement: &ViewStatement) -> SqlResult<Option<u32>> {
    Ok(match statement {
        // The search path might find another relation of this name first.
        ViewStatement::Create(view) => {
            let (schema_id, _) = catalog.creation_schema(&view.name)?;
            catalog.snapshot.relation(catalog.database_id, schema_id, &view.name.name).map(|entry| entry.id)
        }
        ViewStatement::Refresh { name, .. } => catalog.find_relation(name)?.map(|(_, id)| id),
        _ => None,
    })
}
