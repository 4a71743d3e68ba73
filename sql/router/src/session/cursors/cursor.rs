//! SQL cursors: DECLARE, FETCH, MOVE, CLOSE. A cursor is a portal with a name that statements use.
//! One WITH HOLD keeps the rest of its rows in memory when its transaction commits.

use super::in_use::replanning;
use super::own_changes::OwnChanges;
use super::position::{HELD_BYTES_MAX, Place, row_bytes};
use crate::session::Session;
use crate::session::config::identity;
use crate::session::execution::run::{Bound, Mode};
use crate::session::execution::source::Source;
use crate::session::plans::prepared::{Choosing, Portal, PortalState, Prepared, Suspended, Verb};
use crate::session::transactions::isolation::{KEPT_BACK_BYTES, forbid_restart_of};
use crate::wire::Wire;
use crate::wire::row::RowWriter;
use datum::{Datum, SqlType};
use planner::parse::Statement;
use planner::parse::cursor::Scroll;
use planner::parse::ddl::FetchCount;
use planner::plan::{FixedLiteral, PlanKind};
use std::sync::Arc;
use tables::SessionCatalog;
use tables::activity::listing::CursorRow;
use tables::compiled::CompiledKind;
use tables::error::{Retry, SqlError, SqlResult, SqlState};
use tables::query::RowBatch;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use txn::Isolation;

pub(crate) fn no_cursor(name: &str) -> SqlError {
    SqlError::new(SqlState::INVALID_CURSOR_NAME, format!("cursor \"{name}\" does not exist"))
}

impl Session {
    /// DECLARE. `types`: of the parameters that `bound` gives.
    ///
    /// # Errors
    /// For the client.
    pub(crate) async fn declare(
        &mut self,
        catalog: &Arc<SessionCatalog>,
        (row, scroll, query): (CursorRow, Scroll, &Statement),
        bound: &Bound,
        types: &[SqlType],
        mode: Mode,
    ) -> SqlResult<()> {
        let (name, hold) = (row.name.clone(), row.is_holdable);
        if !hold && mode.autocommit {
            return Err(SqlError::new(
                SqlState::NO_ACTIVE_SQL_TRANSACTION,
                "DECLARE CURSOR can only be used in transaction blocks",
            ));
        }
        if self.portals.contains_key(&name) {
            return Err(SqlError::new(
                SqlState::DUPLICATE_CURSOR,
                format!("cursor \"{name}\" already exists"),
            ));
        }
        let declared: Vec<Option<SqlType>> = types.iter().map(|t| Some(*t)).collect();
        // What is wrong with the query is said now.
        let mut prepared = Prepared::of_cursor(Arc::new(query.clone()), declared);
        let how = self.choosing(&prepared);
        let mut compiled = prepared.choose(catalog, Some(&bound.params), &how)?.planned.compiled.clone();

        // The query starts at the first FETCH, when its literals may mean something else.
        let literals = FixedLiteral::all_of(&compiled.plan, &self.eval_context());
        catalog.snapshot.check_answered()?;
        if !literals.is_empty() {
            prepared = prepared.with_literals(literals);
            compiled = prepared.choose(catalog, Some(&bound.params), &how)?.planned.compiled.clone();
        }
        if !compiled.steps.is_empty() {
            return Err(SqlError::unsupported(
                "DECLARE CURSOR must not contain data-modifying statements in WITH",
            ));
        }
        self.audit_plan(&prepared, &compiled.plan);
        let compiled = catalog.allow(compiled)?;
        self.use_plan(&compiled.plan, &catalog.snapshot).await?;
        // A transaction of its own reads at the time of DECLARE.
        let declared_at = self.services.db.clock().now().to_timestamp();
        let changes = OwnChanges::watch(&self.transaction(), &compiled.plan, declared_at);

        self.reads.has_computed_cursor |= self.frames.run_computed_text();
        let query = Bound { prepared: prepared.clone(), ..bound.clone() };
        let reads = self.inherited_reads(&query).in_rows_of(&compiled.plan);

        // A locking cursor takes another snapshot at its first FETCH.
        let view = self.portal_view(&compiled.plan);
        if !self.frames.is_nested() && !compiled.plan.cursor_keys.is_locking {
            let txn = self.transaction();
            Box::pin(txn.pass_faster_clocks()).await?;
        }

        let portal = Portal {
            view,
            prepared,
            catalog: catalog.clone(),
            compiled,
            params: bound.params.clone(),
            formats: vec![i16::from(row.is_binary)],
            state: PortalState::Ready,
            place: Place::new(scroll, changes),
            hold,
            savepoints: Some(self.savepoints_len()),
            caller: None,
            reads: Some(Arc::new(reads.into())),
            scope_number: self.reads.scope_number(),
            _listed: Some(self.shared.cursors.add(row)),
        };
        self.portals.insert(name, portal);
        if mode.autocommit {
            self.commit().await?;
        }
        Ok(())
    }

    /// FETCH and MOVE; gives the tag.
    ///
    /// # Errors
    /// For the client, or for a retry while the cursor has given no row.
    pub(crate) async fn fetch(
        &mut self,
        wire: &mut Wire,
        catalog: &Arc<SessionCatalog>,
        (name, count, is_move): (&str, FetchCount, bool),
        formats: &[i16],
        mode: Mode,
    ) -> SqlResult<String> {
        self.portals.get(name).map_or(Ok(()), |portal| portal.check_runnable(name))?;
        let mut portal = self.portals.remove(name).ok_or_else(|| no_cursor(name))?;
        let was_ready = matches!(portal.state, PortalState::Ready);
        if !was_ready && !self.frames.is_nested() {
            self.forbid_restart();
        }
        let result = self.fetch_from(wire, catalog, &mut portal, (count, is_move), formats, mode).await;
        if let Err(error) = &result {
            let may_retry = error.retry() != Retry::Never || !self.loading.wanted.lacks.is_empty();
            self.loading.is_repeatable &= was_ready;
            let starts_over = was_ready && may_retry && !wire.sent_since_mark();
            portal.place = Place::new(portal.place.scroll, portal.place.changes.take());
            portal.state = if starts_over { PortalState::Ready } else { PortalState::Failed };
        }
        if !matches!(portal.state, PortalState::Ready) {
            portal.view = None;
        }
        self.portals.insert(name.to_owned(), portal);
        let count = result
            .map_err(|e| if was_ready || self.frames.is_nested() { e } else { e.with_retry(Retry::Never) })?;
        Ok(format!("{} {count}", if is_move { "MOVE" } else { "FETCH" }))
    }

    async fn fetch_from(
        &mut self,
        wire: &mut Wire,
        catalog: &Arc<SessionCatalog>,
        portal: &mut Portal,
        (count, is_move): (FetchCount, bool),
        formats: &[i16],
        mode: Mode,
    ) -> SqlResult<u64> {
        let (compiled, started) = (portal.compiled.clone(), Instant::now());
        let _recipient = self.track_cursor(portal)?;
        self.check_role_of(portal)?;
        // A simple query names no formats, so DECLARE BINARY decides.
        let formats = if mode.describe { &portal.formats[..] } else { formats };
        let mut writer = RowWriter::new(&compiled.fields, formats);
        if mode.describe && !is_move {
            wire.row_description(&compiled.fields, |at| writer.format(at));
        } else if !is_move {
            wire.keep_fields(&compiled.fields);
        }
        if matches!(portal.state, PortalState::Ready) {
            let mut rest = self.open_cursor(catalog, portal).await?;
            rest.watch = self.take_watch();
            if let Some(watch) = &mut rest.watch {
                (watch.statement, watch.reads) = (portal.prepared.statement.clone(), None);
                watch.ran = Some((rest.compiled.plan.clone(), portal.catalog.clone()));
            }
            portal.state = PortalState::Suspended(rest);
        }
        let mut rest = match &mut portal.state {
            PortalState::Suspended(rest) => Some(&mut **rest),
            _ => None,
        };
        rest.as_ref().map_or(Ok(()), |rest| rest.lacks.check())?;

        let (ctx, mut given) = (self.eval_context(), 0);
        let (host, place) = (rest.as_ref().and_then(|rest| rest.source.host()), &mut portal.place);
        let walking = async {
            let mut walk = place.begin(rest.as_deref_mut(), count, is_move).await?;
            while let Some(row) = place.step(rest.as_deref_mut(), &mut walk).await? {
                given += 1;
                if !is_move {
                    wire.row(&mut writer, &ctx, row)?;
                }
                if wire.out.len() >= crate::wire::OUTPUT_BYTES_FLUSH {
                    forbid_restart_of(host.as_deref());
                    wire.flush().await?;
                }
            }
            Ok(())
        };
        self.serving(host.as_deref(), walking).await?;

        if let Some(watch) = rest.and_then(|rest| rest.watch.as_mut()) {
            watch.add(started.elapsed(), given);
        }
        if portal.place.is_exhausted {
            portal.state = PortalState::Done;
        }
        Ok(given)
    }

    /// Counts a cursor's earlier reads for the running statement, and the coming reads for the cursor.
    fn track_cursor(&mut self, portal: &mut Portal) -> SqlResult<Arc<tables::read_tracker::Recipient>> {
        self.audit_plan(&portal.prepared, &portal.compiled.plan);
        self.track_reads(&portal.compiled.plan, &portal.params)?;
        let reads = portal.reads.get_or_insert_default();
        let earlier = reads.lock().clone();
        self.reads.admit(&earlier, &self.shared.catalog())?;
        self.reads.admit_values(&earlier);
        if portal.scope_number != self.reads.scope_number() {
            // It may have read its rows before.
            self.reads.returned.note_unknown();
        }
        Ok(self.reads.send_to(reads))
    }

    pub(crate) fn current_role_id(&self) -> u32 {
        identity::current_user_id(&self.shared.settings.lock())
    }

    /// A query computes rows ahead, as the role under which it has started. PostgreSQL computes each as the role that fetches it.
    ///
    /// # Errors
    /// 0A000 if the role has changed, and the rows may depend on it.
    fn check_role_of(&self, portal: &Portal) -> SqlResult<()> {
        let is_running = matches!(portal.state, PortalState::Suspended(_)) && !portal.is_held();
        if is_running
            && portal.place.role_id.is_some_and(|id| id != self.current_role_id())
            && planner::needs::reads_current_role(&portal.compiled.plan)
        {
            let text = "a cursor whose rows depend on the current role cannot be continued by another role";
            return Err(SqlError::unsupported(text).with_hint("Fetch all its rows as one role."));
        }
        Ok(())
    }

    async fn open_cursor(
        &mut self,
        present: &SessionCatalog,
        portal: &mut Portal,
    ) -> SqlResult<Box<Suspended>> {
        let replan = replanning(portal, present, &|id| self.txn.schema.has_changed(id))?;
        portal.catch_up(present, replan, &Choosing { eval: None, ..self.choosing(&portal.prepared) })?;
        let (catalog, compiled) = (&portal.catalog, &portal.compiled);
        let (PlanKind::Query(rel), CompiledKind::Query(reader), []) =
            (&compiled.plan.kind, &compiled.kind, &compiled.steps[..])
        else {
            return Err(SqlError::unsupported("FETCH from a portal that is not a query is not supported"));
        };

        // A retry may have replaced the transaction of DECLARE.
        let txn = self.transaction();
        if let Some(stale) = portal.place.changes.take_if(|changes| !changes.watch.is_of(&txn)) {
            portal.place.changes = OwnChanges::watch(&txn, &compiled.plan, stale.declared_at);
        }

        portal.place.role_id = Some(self.current_role_id());
        let token = CancellationToken::new();
        let guard = token.clone().drop_guard();
        let bound =
            Bound { prepared: portal.prepared.clone(), params: portal.params.clone(), formats: Vec::new() };
        let ctx = self.hosted(self.eval_context(), &compiled.plan);
        self.txn.opening = portal.view.clone();
        let mut source = self.open(compiled, rel, reader, &bound, catalog, &ctx, &token).await?;
        self.txn.opening = None;
        let mut left = self.first_rows(&mut source).await?;
        left.reverse();
        let writer = RowWriter::new(&compiled.fields, &portal.formats);
        Ok(Box::new(Suspended {
            compiled: compiled.clone(),
            source,
            writer,
            left,
            count: 0,
            verb: Verb::Select,
            guard: Some(guard),
            lacks: self.loading.wanted.lacks.clone(),
            execution: None,
            watch: None,
        }))
    }

    /// Reads the first batch of a query. Below SERIALIZABLE it may read more: see `isolation`.
    ///
    /// # Errors
    /// For the client, or for a retry.
    pub(crate) async fn first_rows(&mut self, source: &mut Source) -> SqlResult<RowBatch> {
        // A query with a host must make no calls for rows that nobody fetches.
        let is_lazy = source.host().is_some();
        if self.frames.is_nested() {
            return Ok(self.next_rows(source).await?.unwrap_or_default());
        }

        let (mut rows, mut bytes) = (RowBatch::new(), if is_lazy { KEPT_BACK_BYTES } else { 0 });
        loop {
            let Some(batch) = self.next_rows(source).await? else {
                *source = Source::Rows(None);
                break;
            };
            if rows.is_empty() && !self.keeps_rows_back(0) {
                return Ok(batch);
            }

            bytes += batch.iter().map(|row| size_of::<Vec<Datum>>() + row_bytes(row)).sum::<usize>();
            rows.extend(batch);
            if bytes > HELD_BYTES_MAX || !self.keeps_rows_back(bytes) {
                if !is_lazy {
                    rows.extend(Box::pin(self.prepare_long_result(source)).await?);
                }
                break;
            }
        }

        self.show_snapshot()?;
        Ok(rows)
    }

    /// Under READ COMMITTED, keeps clock skew from failing a query that reads on after its first rows have left. That costs a round
    /// trip, which a few large rows must not pay, so it first reads one more batch and returns it.
    async fn prepare_long_result(&mut self, source: &mut Source) -> SqlResult<RowBatch> {
        let Some(txn) = self.txn.txn.clone().filter(|txn| txn.isolation() == Isolation::ReadCommitted) else {
            return Ok(RowBatch::new());
        };
        let Some(batch) = self.next_rows(source).await? else {
            *source = Source::Rows(None);
            return Ok(RowBatch::new());
        };

        txn.pass_faster_clocks().await?;
        Ok(batch)
    }

    /// CLOSE; without a name: all.
    ///
    /// # Errors
    /// 34000.
    pub(crate) fn close_cursor(&mut self, name: Option<&str>) -> SqlResult<()> {
        match name {
            None => self.portals.clear(),
            Some(name) => drop(self.portals.remove(name).ok_or_else(|| no_cursor(name))?),
        }
        Ok(())
    }

    /// Before a commit: what cursors WITH HOLD have left is read to its end. Those without are gone after it.
    ///
    /// # Errors
    /// As reads; 53200 for more rows than may be kept.
    pub(crate) async fn hold_cursors(&mut self) -> SqlResult<()> {
        let names: Vec<String> = self
            .portals
            .iter()
            .filter(|(_, p)| p.hold && !p.is_held())
            .map(|(name, _)| name.clone())
            .collect();
        self.transaction().forbid_restart();
        for name in names {
            let Some(mut portal) = self.portals.remove(&name) else { continue };
            let _recipient = self.track_cursor(&mut portal)?;
            self.check_role_of(&portal)?;
            if matches!(portal.state, PortalState::Ready) {
                let how = Choosing { eval: None, ..self.choosing(&portal.prepared) };
                let replan =
                    replanning(&portal, &self.shared.catalog(), &|id| self.txn.schema.has_changed(id))?;
                let (catalog, _) =
                    self.look_up(None, |catalog| portal.catch_up(catalog, replan, &how)).await?;
                portal.state = PortalState::Suspended(self.open_cursor(&catalog, &mut portal).await?);
            }
            portal.view = None;
            if let PortalState::Suspended(rest) = &mut portal.state {
                let mut rows: RowBatch = std::mem::take(&mut rest.left).into_iter().rev().collect();
                let mut bytes: usize = rows.iter().map(|r| row_bytes(r)).sum();
                while let Some(batch) = self.next_rows(&mut rest.source).await? {
                    bytes += batch.iter().map(|r| row_bytes(r)).sum::<usize>();
                    if bytes > HELD_BYTES_MAX {
                        return Err(SqlError::new(
                            SqlState::OUT_OF_MEMORY,
                            format!("cursor \"{name}\" WITH HOLD has more than {HELD_BYTES_MAX} bytes of rows left"),
                        )
                        .with_hint("Read it within its transaction."));
                    }
                    rows.extend(batch);
                }
                rest.source = Source::Held(rows);
            }
            self.portals.insert(name, portal);
        }
        Ok(())
    }
}
