//! The cursors of routines. That of a FOR loop belongs to its frame. Any other is a portal, which the client can fetch from too.

use super::frames::Loop;
use super::statement::{Kept, NESTED, Started, columns_of};
use crate::session::Session;
use crate::session::config::identity;
use crate::session::cursors::own_changes::OwnChanges;
use crate::session::cursors::position::Place;
use crate::session::execution::run::Bound;
use crate::session::execution::source::Source;
use crate::session::monitoring::tracking::rows_of;
use crate::session::plans::prepared::{Portal, PortalState, Prepared, Suspended, Verb};
use crate::session::protocol::extended::PORTALS_MAX;
use planner::parse::ast::StatementKind;
use planner::parse::cursor::Scroll;
use planner::parse::ddl::FetchCount;
use planner::routine::{Open, Rows, Wanted};
use std::sync::Arc;
use tables::activity::listing::CursorRow;
use tables::compiled::Compiled;
use tables::error::{SqlError, SqlResult, SqlState};

fn no_rows(bound: &Bound) -> SqlError {
    let verb = bound.prepared.statement.text.split_whitespace().next().unwrap_or_default().to_uppercase();
    SqlError::new(SqlState::INVALID_CURSOR_DEFINITION, format!("cannot open {verb} query as cursor"))
}

impl Session {
    /// Gives the cursor's name.
    pub(super) async fn open_for_machine(&mut self, open: Open) -> SqlResult<Arc<str>> {
        let Open { name, sql, params, scroll, is_for_loop } = open;
        let name = name.unwrap_or_else(|| self.new_cursor_name());
        if !is_for_loop {
            self.admit_portal(&name)?;
        }

        let kept = Kept::of(&sql)?;
        let prepared = match sql.statement.kind {
            StatementKind::Query(_) if !is_for_loop => {
                kept.cursor.get_or_init(|| Prepared::of_cursor(sql.statement.clone(), sql.types.clone()))
            }
            _ => &kept.statement,
        };
        let bound = Bound { prepared: prepared.clone(), params: params.into(), formats: Vec::new() };
        self.frames.innermost().lends_commit = false;
        self.frames.innermost().keeps_partial_rows = false;
        let opened_at = self.services.db.clock().now().to_timestamp();
        let started = self.run_nested(&bound, None, &mut Rows::default()).await?;
        let columns = kept.columns(started.fields().ok_or_else(|| no_rows(&bound))?);

        if is_for_loop {
            let frame = self.frames.innermost();
            let checkpoints = frame.checkpoints.len();
            frame.loops.push(Loop { name: name.clone(), checkpoints, columns, rows: started.rows });
        } else {
            self.keep_as_portal(&name, bound, started, scroll, opened_at)?;
        }
        Ok(name)
    }

    fn new_cursor_name(&mut self) -> Arc<str> {
        loop {
            self.frames.cursors += 1;
            let name = format!("<unnamed portal {}>", self.frames.cursors);
            if !self.portals.contains_key(&name) {
                return name.into();
            }
        }
    }

    fn admit_portal(&self, name: &str) -> SqlResult<()> {
        if self.portals.contains_key(name) {
            return Err(SqlError::new(
                SqlState::DUPLICATE_CURSOR,
                format!("cursor \"{name}\" already in use"),
            ));
        }
        if self.portals.len() >= PORTALS_MAX {
            let text = format!("more than {PORTALS_MAX} portals in this session");
            return Err(SqlError::new(SqlState::OUT_OF_MEMORY, text));
        }
        Ok(())
    }

    fn keep_as_portal(
        &mut self,
        name: &Arc<str>,
        bound: Bound,
        started: Started,
        scroll: Scroll,
        opened_at: kv::Timestamp,
    ) -> SqlResult<()> {
        let (catalog, Started { fields, rows, .. }) = (self.shared.catalog(), started);
        let rest = match rows.source {
            Some(rest) => rest,
            None => {
                let compiled = Compiled::new(
                    bound.prepared.plan(&catalog)?.plan.clone(),
                    fields.unwrap_or_default(),
                    None,
                )?;
                let source = Source::Rows(Some(rows.at_hand.collect()));
                Box::new(Suspended::new(
                    &catalog.allow(Arc::new(compiled))?,
                    &[],
                    source,
                    Verb::Select,
                    &self.loading.wanted.lacks,
                ))
            }
        };

        let listed = self.shared.cursors.add(CursorRow {
            name: name.to_string(),
            statement: bound.prepared.statement.text.clone(),
            is_scrollable: scroll != Scroll::Never,
            created_micros: self.now_micros(),
            ..Default::default()
        });
        let compiled = rest.compiled.clone();
        // Its subqueries may have called their routines already.
        let reads = if compiled.plan.calls.has_routines() {
            self.reads.so_far()
        } else {
            self.inherited_reads(&bound).in_rows_of(&compiled.plan)
        };
        let mut portal = self.portal(bound, compiled, PortalState::Suspended(rest));
        portal.reads = Some(Arc::new(reads.into()));

        let plan = portal.compiled.plan.clone();
        if identity::defers_cursor(&self.shared.settings.lock(), &plan) {
            (portal.state, portal.view) = (PortalState::Ready, self.portal_view(&plan));
        }
        let changes = self.txn.txn.as_ref().and_then(|txn| OwnChanges::watch(txn, &plan, opened_at));
        let mut place = Place::new(scroll, changes);
        place.role_id = Some(self.current_role_id());
        self.portals.insert(name.to_string(), Portal { place, _listed: Some(listed), ..portal });
        self.frames.history().opened_cursors.insert(name.clone());
        Ok(())
    }

    pub(super) async fn fetch_for_machine(
        &mut self,
        name: &str,
        count: FetchCount,
        is_move: bool,
    ) -> SqlResult<Rows> {
        let Some(at) = self.frames.innermost().loops.iter().rposition(|own| *own.name == *name) else {
            return self.fetch_portal(name, count, is_move).await;
        };
        let wanted = match count {
            FetchCount::Forward(rows @ 0..) => Wanted::First(usize::try_from(rows).unwrap_or(usize::MAX)),
            FetchCount::All => Wanted::All,
            _ => return Err(SqlError::internal("a FOR loop reads only forward")),
        };

        let mut remaining = std::mem::take(&mut self.frames.innermost().loops[at].rows);
        let enclosing = self.begin_nested();
        let mut rows = Rows::default();
        let taken = self.take_rows(&mut remaining, wanted, &mut rows).await;
        let taken = self.end_nested(enclosing, self.loading.wanted.lacks.check().and(taken)).await;

        let own = &mut self.frames.innermost().loops[at];
        own.rows = remaining;
        taken.map(|()| Rows { columns: Some(own.columns.clone()), ..rows })
    }

    async fn fetch_portal(&mut self, name: &str, count: FetchCount, is_move: bool) -> SqlResult<Rows> {
        self.frames.note_lasting(Some(name));
        let (catalog, mut enclosing) = (self.shared.catalog(), self.begin_nested());
        let fetched = self.fetch(&mut enclosing.output, &catalog, (name, count, is_move), &[], NESTED).await;
        let (fields, rows) = enclosing.output.take_kept().unzip();

        let tag = self.end_nested(enclosing, fetched).await?;
        Ok(Rows {
            columns: fields.as_deref().map(columns_of),
            rows: rows.unwrap_or_default(),
            count: rows_of(&tag),
        })
    }

    pub(super) fn close_for_machine(&mut self, name: &str) -> SqlResult<()> {
        let loops = &mut self.frames.innermost().loops;
        if let Some(at) = loops.iter().rposition(|own| *own.name == *name) {
            loops.remove(at);
            return Ok(());
        }

        self.frames.note_lasting(Some(name));
        self.frames.history().opened_cursors.remove(name);
        self.close_cursor(Some(name))
    }
}
