//! INSERT, UPDATE and DELETE, batch by batch: the source's rows come from this road or from the query runner, and memory
//! holds one batch and the transaction's write buffer.

mod guarded;
mod hosted;
mod in_cell;
mod large;
mod leaf;
mod route;
mod triggered;

pub use in_cell::CellUpdate;
pub(crate) use in_cell::VALUE_BYTES_MAX;
pub(super) use large::skip_large_values;
pub use triggered::{begin_statement, end_statement};

use super::changed_rows::ChangedRows;
use super::entries::{PageKeys, get_page};
use super::erasure::Recorder;
use super::eval::{Env, eval_all_hosted, eval_hosted, passes_hosted};
use super::exclusion::Checker;
use super::foreign_key::Changes;
use super::generate::compute;
use super::row_checks::{CheckQueries, RowChecks};
use super::row_ids::RowIds;
use super::row_locks::Rekeyed;
use super::table::{TableCodec, Tables};
use super::travel::Travel;
use super::write::MovedEntries;
use super::write_guard::WriteGuard;
use crate::error::{SqlError, SqlResult, SqlState};
use crate::query::RowBatch;
use catalog::DatabaseDescriptor;
use catalog::descriptor::ElementState;
use catalog::trigger::Operation;
use datum::{Datum, EvalContext};
use futures::future::BoxFuture;
use kv::{Key, mvcc::LockStrength, request::WaitPolicy};
use planner::plan::{Check, ConflictAction, Delete, Generated, Insert, Returning, RowLock, Sources, Update};
use planner::row_check::CheckedRow;
use planner::row_query::{ConflictQueries, RowQuery, ViewCheck};
use std::borrow::Cow;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use triggered::Fired;
use txn::{Transaction, Values};

/// What a write runs with.
#[derive(Clone)]
pub struct WriteContext {
    pub eval: EvalContext,
    pub params: Arc<[Datum]>,
    pub slots: Arc<[Datum]>,
    pub txn: Transaction,
    /// Makes hidden row ids.
    pub row_ids: Arc<RowIds>,
    /// Present if the write `asks_queries`.
    pub queries: Option<Arc<dyn CheckQueries>>,
    /// Present if values from another region may reach the rows.
    pub guard: Option<Arc<WriteGuard>>,
    /// The database, if the write may move rows, and a border runs between its regions.
    pub bordered: Option<Arc<DatabaseDescriptor>>,
    /// Present while `meridian.erasure` is set.
    pub erasure: Option<Arc<Recorder>>,
    /// For WHERE CURRENT OF: when the cursor has read its row, if others could write it since.
    pub fetched_at: Option<kv::Timestamp>,
}

impl WriteContext {
    fn env(&self) -> Env<'_> {
        Env { ctx: &self.eval, params: &self.params, slots: &self.slots }
    }

    /// A row behind the values that a query computes from it.
    async fn with_values<'r>(
        &self,
        query: Option<&RowQuery>,
        row: &'r [Datum],
    ) -> SqlResult<Cow<'r, [Datum]>> {
        let Some(query) = query else { return Ok(Cow::Borrowed(row)) };
        let queries =
            self.queries.as_ref().ok_or_else(|| SqlError::internal("a write cannot run its queries"))?;
        let inputs: Vec<Datum> = query.inputs.iter().map(|at| row[*at].clone()).collect();
        let mut values = queries.values(query.cte, inputs).await?;
        values.extend_from_slice(row);
        Ok(Cow::Owned(values))
    }
}

/// A write that is ready to run.
pub struct Write {
    pub codec: Arc<TableCodec>,
    /// Position in the descriptor of each of the plan's `columns`.
    positions: Vec<usize>,
    generated: Vec<Generated>,
    kind: Kind,
    /// Present if the statement names a view.
    view_checks: Option<Vec<ViewCheck>>,
    row_checks: RowChecks,
    /// Columns of the source beyond `positions`.
    has_extra: bool,
    /// Of INSERT ... ON CONFLICT DO UPDATE, which reads the rows that are there.
    travel: Option<Travel>,
    /// Present if the table is partitioned.
    routes: Option<Box<route::Routes>>,
    /// Present if the table is a partition of the one whose rows the plan has.
    own_columns: Option<Box<leaf::OwnColumns>>,
    /// The table whose rows the plan has.
    named_id: u32,
    pub sources: Arc<Sources>,
    /// Triggers may run before it writes a row.
    is_preceded: bool,
}

enum Kind {
    Insert {
        checks: Vec<Check>,
        conflict: Option<Conflict>,
        returning: Option<Returning>,
        /// Numbers of the indexes whose keys are made to be unique over all regions.
        known_unique: Vec<usize>,
    },
    Update {
        assignments: Vec<(usize, planner::Scalar)>,
        checks: Vec<Check>,
        returning: Option<Returning>,
    },
    Delete {
        returning: Option<Returning>,
    },
}

struct Conflict {
    /// Numbers of the indexes whose conflicts count.
    arbiters: Vec<usize>,
    /// The same of searched exclusion constraints.
    searched: Vec<usize>,
    action: ConflictAction,
    queries: ConflictQueries,
    visible: Vec<ViewCheck>,
    /// The values that DO UPDATE needs of a conflicting row.
    values: Values,
}

impl Conflict {
    /// Refuses a conflicting row that one of the views hides.
    async fn check_visible(&self, cx: &WriteContext, existing: &[Datum]) -> SqlResult<()> {
        for ViewCheck { view, condition, query } in &self.visible {
            let row = cx.with_values(query.as_ref(), existing).await?;
            if !passes_hosted(Some(condition), &row, cx.env()).await? {
                let text = format!("conflicting row is not visible through view \"{view}\"");
                return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text));
            }
        }
        Ok(())
    }
}

/// What an INSERT ... ON CONFLICT knows before it sees a row.
struct Settled<'a> {
    checks: &'a [Check],
    conflict: &'a Conflict,
    known_unique: &'a [usize],
    fired: Option<&'a Fired<'a>>,
}

/// A row of an update that has passed its BEFORE triggers.
struct RowUpdate<'a> {
    old: &'a [Datum],
    new: Vec<Datum>,
    fired: Option<&'a Fired<'a>>,
    rekeyed: &'a mut Rekeyed,
}

/// The keys at which a new row may conflict, each with the number of its arbiter.
struct ArbiterKeys {
    /// Those of the row's own region first: one for each arbiter whose predicate it meets, unless the key has a NULL.
    all: Vec<(usize, Key)>,
    own: usize,
}

/// Which keys of its arbiters an INSERT ... ON CONFLICT locks. It waits for those who have locked any of them.
#[derive(Clone, Copy)]
enum Locks {
    All,
    Absent,
}

impl Locks {
    /// Takes the locks, and returns what is there.
    async fn read(
        self,
        txn: &Transaction,
        keys: Vec<Key>,
        values: Values,
    ) -> SqlResult<HashMap<Key, kv::Bytes>> {
        let found = match self {
            Locks::Absent => txn.lock_absent(&keys, values).await?,
            Locks::All => {
                let locked =
                    txn.lock_many(&keys, values, LockStrength::NoKeyUpdate, WaitPolicy::Block).await?;
                locked.into_iter().map(|reply| reply.value).collect()
            }
        };
        Ok(keys.into_iter().zip(found).filter_map(|(key, value)| Some((key, value?))).collect())
    }

    /// As `read`, for the keys of `rows` new rows. `None`: the rows that they conflict with are too large for one page.
    async fn read_page(
        self,
        txn: &Transaction,
        keys: Vec<Key>,
        values: Values,
        rows: usize,
    ) -> SqlResult<Option<HashMap<Key, kv::Bytes>>> {
        if rows == 1 || matches!(self, Locks::Absent) {
            return self.read(txn, keys, values).await.map(Some);
        }
        let lock = RowLock::of_write(LockStrength::NoKeyUpdate);
        Ok(get_page(txn, &keys, &values, Some(lock)).await?.map(HashMap::from_iter))
    }
}

/// What accumulates over the batches of one statement.
pub struct Progress {
    pub count: u64,
    pub changes: Changes,
    /// To be written after the last batch.
    pub moved: MovedEntries,
    /// Present in a statement with steps.
    pub changed: Option<ChangedRows>,
    /// Keys that this statement has written: of arbiters (INSERT ... ON CONFLICT), or of target rows.
    seen: HashSet<Key>,
    /// Keys of arbiters that updated rows have given up.
    freed: HashSet<Key>,
    /// For how many new rows an upsert reads the conflicting ones at once.
    upserted_rows: PageKeys,
    /// The numbers of the next batch's changes, if an upsert has grouped its rows by partition.
    change_numbers: Vec<u32>,
}

impl Progress {
    pub fn new(changes: Changes) -> Progress {
        Progress {
            count: 0,
            changes,
            moved: MovedEntries::default(),
            changed: None,
            seen: HashSet::new(),
            freed: HashSet::new(),
            upserted_rows: PageKeys::default(),
            change_numbers: Vec::new(),
        }
    }
}

impl Write {
    /// # Errors
    /// A descriptor is malformed.
    pub fn insert(plan: &Insert, tables: &mut Tables) -> SqlResult<Write> {
        let codec = tables.codec(&plan.table)?;
        let conflict = plan.on_conflict.as_ref().map(|c| {
            let counts = |(at, i): (usize, &super::table::IndexEntry)| {
                // No row is silently skipped for a scaffold, which may yet be rolled back.
                let is_scaffold = codec.descriptor().index(i.id).is_none();
                let unique = i.unique && i.state != ElementState::DeleteOnly && !is_scaffold;
                (unique && (c.arbiters.is_empty() || c.arbiters.contains(&i.id))).then_some(at)
            };
            let is_searched = |at: &usize| {
                let index = &codec.indexes[*at];
                let is_public = codec.descriptor().index(index.id).is_some_and(|index| index.is_public());
                index.is_searched && is_public && (c.arbiters.is_empty() || c.arbiters.contains(&index.id))
            };
            Conflict {
                searched: (0..codec.indexes.len()).filter(is_searched).collect(),
                arbiters: codec.indexes.iter().enumerate().filter_map(counts).collect(),
                action: c.action.clone(),
                queries: c.queries.clone(),
                visible: c.visible.clone(),
                values: Values::All,
            }
        });
        Ok(Write {
            positions: codec.positions(&plan.columns)?,
            generated: plan.generated.clone(),
            view_checks: plan.view_checks.clone(),
            row_checks: RowChecks::new(&plan.row_checks)?,
            kind: Kind::Insert {
                checks: plan.checks.clone(),
                conflict,
                returning: plan.returning.clone(),
                known_unique: codec.indexes_over(&plan.made_unique),
            },
            has_extra: plan.source.columns.len() > plan.columns.len(),
            travel: plan.on_conflict.as_ref().and_then(|_| Travel::of(&codec, &[(0, &codec.column_ids())])),
            routes: None,
            own_columns: None,
            named_id: plan.table.id,
            sources: plan.sources.clone(),
            is_preceded: false,
            codec,
        })
    }
    /// # Errors
    /// As `insert`.
    pub fn update(plan: &Update, tables: &mut Tables) -> SqlResult<Write> {
        let codec = match plan.fills_column {
            true => Arc::new(TableCodec::for_stored_rows(&plan.table)?),
            false => tables.codec(&plan.table)?,
        };
        Ok(Write {
            positions: codec.positions(&plan.columns)?,
            generated: plan.generated.clone(),
            view_checks: plan.view_checks.clone(),
            row_checks: RowChecks::new(&plan.row_checks)?,
            kind: Kind::Update {
                assignments: plan.assignments.clone(),
                checks: plan.checks.clone(),
                returning: plan.returning.clone(),
            },
            has_extra: plan.source.columns.len() > plan.columns.len(),
            travel: None,
            routes: None,
            own_columns: None,
            named_id: plan.table.id,
            sources: plan.sources.clone(),
            is_preceded: false,
            codec,
        })
    }
    /// # Errors
    /// As `insert`.
    pub fn delete(plan: &Delete, tables: &mut Tables) -> SqlResult<Write> {
        let codec = tables.codec(&plan.table)?;
        Ok(Write {
            positions: codec.positions(&plan.columns)?,
            generated: Vec::new(),
            view_checks: None,
            row_checks: RowChecks::new(&plan.row_checks)?,
            kind: Kind::Delete { returning: plan.returning.clone() },
            has_extra: plan.source.columns.len() > plan.columns.len(),
            travel: None,
            routes: None,
            own_columns: None,
            named_id: plan.table.id,
            sources: plan.sources.clone(),
            is_preceded: false,
            codec,
        })
    }
    pub fn tag(&self, count: u64) -> String {
        match self.kind {
            Kind::Insert { .. } => format!("INSERT 0 {count}"),
            Kind::Update { .. } => format!("UPDATE {count}"),
            Kind::Delete { .. } => format!("DELETE {count}"),
        }
    }

    /// Whether it leaves all existing rows as they are.
    pub fn only_inserts(&self) -> bool {
        let is_skipping = |conflict: &Conflict| matches!(conflict.action, ConflictAction::Nothing);
        matches!(&self.kind, Kind::Insert { conflict, .. } if conflict.as_ref().is_none_or(is_skipping))
    }

    pub fn returns_rows(&self) -> bool {
        match &self.kind {
            Kind::Insert { returning, .. } | Kind::Update { returning, .. } | Kind::Delete { returning } => {
                returning.is_some()
            }
        }
    }

    /// Writes one batch of the source's rows; rows of RETURNING go to `returned`.
    ///
    /// # Errors
    /// For the client, or for a retry.
    pub fn run<'a>(
        &'a self,
        cx: &'a WriteContext,
        batch: RowBatch,
        progress: &'a mut Progress,
        returned: &'a mut RowBatch,
    ) -> BoxFuture<'a, SqlResult<()>> {
        runtime::boxed(move || async move {
            if let Some(guard) = cx.guard.as_ref().filter(|guard| guard.depends_on_row()) {
                return Box::pin(self.run_by_source(cx, guard, batch, progress, returned)).await;
            }
            if self.codec.descriptor().is_plain_view() {
                return Box::pin(self.run_instead(cx, batch, progress, returned)).await;
            }
            if self.goes_row_by_row(cx) {
                return Box::pin(self.run_singly(cx, batch, progress, returned)).await;
            }
            match &self.routes {
                Some(routes) => Box::pin(routes.run(self, cx, batch, progress, returned)).await,
                None => self.write_batch(cx, batch, progress, returned).await,
            }
        })
    }

    async fn write_batch(
        &self,
        cx: &WriteContext,
        mut batch: RowBatch,
        progress: &mut Progress,
        returned: &mut RowBatch,
    ) -> SqlResult<()> {
        let (is_judged, fired) = (!self.row_checks.is_empty(), self.fired(cx, progress));
        let known_unique: &[usize] = match (&self.kind, &fired) {
            (Kind::Insert { known_unique, .. }, None) => known_unique,
            (Kind::Insert { known_unique, .. }, Some(fired)) => {
                let keeps_keys = Box::pin(fired.before_inserts(&mut batch)).await?;
                if keeps_keys { known_unique.as_slice() } else { &[] }
            }
            _ => &[],
        };

        if let (Some(fetched_at), [row]) = (cx.fetched_at, &batch[..]) {
            Box::pin(self.codec.require_fetched(&cx.txn, &self.placed(row), fetched_at)).await?;
        }

        match &self.kind {
            Kind::Insert { checks, conflict: None, returning, .. } => {
                compute(&self.generated, &mut batch, cx.env())?;
                for row in batch {
                    if is_judged {
                        self.judge(cx, CheckedRow::Proposed, &row).await?;
                    }
                    let full = self.spread(cx, &row);
                    self.check(cx, checks, &row, &full).await?;
                    self.check_views(cx, &row, &full).await?;
                    self.codec.check_new_keys(&full, known_unique, &cx.eval)?;
                    self.codec
                        .insert_deferring(&cx.txn, &full, known_unique, Some(&mut progress.changes.unsettled))
                        .await?;
                    progress.changes.inserted(&full)?;
                    self.note_written(&full, progress)?;
                    self.codec.show_written(&full, &cx.eval);
                    if let Some(fired) = &fired {
                        Box::pin(fired.after(Operation::Insert, [None, Some(&full)])).await?;
                    }
                    progress.count += 1;
                    let mut written = self.gather(&full);
                    if self.has_extra {
                        written.to_mut().extend_from_slice(&row[self.positions.len()..]);
                    }
                    give(returning.as_ref(), &written, cx, returned).await?;
                }
                Ok(())
            }
            Kind::Insert { checks, conflict: Some(conflict), returning, .. } => {
                let settled = Settled { checks, conflict, known_unique, fired: fired.as_ref() };
                self.insert_or(cx, batch, settled, returning.as_ref(), progress, returned).await
            }
            Kind::Update { assignments, .. } => {
                let mut rekeyed = Rekeyed::default();
                for row in batch {
                    if !self.is_first(&row, progress)? {
                        continue;
                    }
                    if is_judged {
                        self.judge(cx, CheckedRow::Existing, &row).await?;
                    }
                    let mut new = row.clone();
                    for (at, value) in assignments {
                        new[*at] = eval_hosted(value, &row, cx.env()).await?;
                    }
                    if let Some(fired) = &fired
                        && !Box::pin(fired.before_update(&row, &mut new)).await?
                    {
                        continue;
                    }
                    let update = RowUpdate { old: &row, new, fired: fired.as_ref(), rekeyed: &mut rekeyed };
                    self.update_row(cx, update, progress, returned).await?;
                }
                rekeyed.lock(&cx.txn).await
            }
            Kind::Delete { returning } => {
                for row in batch {
                    if !self.is_first(&row, progress)? {
                        continue;
                    }
                    if is_judged {
                        self.judge(cx, CheckedRow::Existing, &row).await?;
                    }
                    let full = self.spread(cx, &row);
                    if let Some(fired) = &fired
                        && !Box::pin(fired.before_delete(&full)).await?
                    {
                        continue;
                    }
                    cx.check_unchanged(&self.codec, &full, "deleted")?;
                    if let Some(erasure) = &cx.erasure {
                        erasure.deleted(&cx.txn, &self.codec, &full).await?;
                    }
                    self.codec.delete(&cx.txn, &full).await?;
                    progress.changes.deleted(&full)?;
                    if let Some(fired) = &fired {
                        Box::pin(fired.after(Operation::Delete, [Some(&full), None])).await?;
                    }
                    progress.count += 1;
                    give(returning.as_ref(), &row, cx, returned).await?;
                }
                Ok(())
            }
        }
    }

    async fn update_row(
        &self,
        cx: &WriteContext,
        RowUpdate { old, mut new, fired, rekeyed }: RowUpdate<'_>,
        progress: &mut Progress,
        returned: &mut RowBatch,
    ) -> SqlResult<()> {
        let Kind::Update { checks, returning, .. } = &self.kind else {
            return Err(SqlError::internal("a row is updated by another kind of write"));
        };
        compute(&self.generated, std::slice::from_mut(&mut new), cx.env())?;
        if !self.row_checks.is_empty() {
            self.judge(cx, CheckedRow::Updated, &new).await?;
        }
        let (old_full, new_full) = (self.spread(cx, old), self.spread(cx, &new));
        let checked = &new[..self.positions.len()];
        if new_full.iter().any(datum::value_format::is_reference) {
            Box::pin(self.check_with_references(cx, checks, checked, &new_full)).await?;
        } else {
            self.check(cx, checks, checked, &new_full).await?;
        }
        self.check_views(cx, &new, &new_full).await?;
        self.codec.check_changed_keys(&old_full, &new_full, &cx.eval)?;

        let (moved, unsettled) = (&mut progress.moved, Some(&mut progress.changes.unsettled));
        cx.check_unchanged(&self.codec, &old_full, "updated")?;
        if let Some(erasure) = &cx.erasure {
            erasure
                .updated(&cx.txn, &self.codec, (&old_full[..], &new_full[..]), self.assigned_positions())
                .await?;
        }
        self.codec.mark_move(&cx.txn, cx.bordered.as_deref(), &old_full, (&self.codec, &new_full)).await?;
        self.codec.update_deferring(&cx.txn, &old_full, &new_full, moved, unsettled).await?;
        rekeyed.note(&self.codec, &old_full, &new_full)?;
        progress.changes.updated(&old_full, &new_full)?;
        self.note_written(&new_full, progress)?;
        self.codec.show_written(&new_full, &cx.eval);
        if let Some(fired) = fired {
            if fired.calls_after()? {
                Box::pin(progress.moved.write(&cx.txn)).await?;
            }
            Box::pin(fired.after(Operation::Update, [Some(&old_full), Some(&new_full)])).await?;
        }

        progress.count += 1;
        if returning.is_some() && self.goes_row_by_row(cx) {
            Box::pin(progress.moved.write(&cx.txn)).await?;
        }
        give(returning.as_ref(), &new, cx, returned).await
    }

    /// The positions in the descriptor of the columns that SET names.
    fn assigned_positions(&self) -> Vec<usize> {
        self.assignments().into_iter().flatten().map(|(at, _)| self.positions[*at]).collect()
    }

    /// From the plan's row to the descriptor's positions; a missing row id is made.
    fn spread<'r>(&self, cx: &WriteContext, row: &'r [Datum]) -> Cow<'r, [Datum]> {
        if self.codec.row_id.is_none() && self.is_in_place() {
            return Cow::Borrowed(&row[..self.positions.len()]);
        }
        let mut full = self.placed(row);
        if let Some(at) = self.codec.row_id.filter(|at| full[*at].is_null()) {
            full[at] = Datum::Int8(cx.row_ids.next());
        }
        Cow::Owned(full)
    }
    fn placed(&self, row: &[Datum]) -> Vec<Datum> {
        let mut full = vec![Datum::Null; self.codec.columns_len()];
        for (at, value) in self.positions.iter().zip(row).filter(|(at, _)| **at != leaf::ABSENT) {
            full[*at] = value.clone();
        }
        self.own_columns.iter().for_each(|own| own.unpack(row, &mut full));
        full
    }
    /// From the descriptor's positions to the plan's row.
    fn gather<'r>(&self, full: &'r [Datum]) -> Cow<'r, [Datum]> {
        if self.is_in_place() {
            return Cow::Borrowed(full);
        }
        let mut row: Vec<Datum> =
            self.positions.iter().map(|p| full.get(*p).cloned().unwrap_or(Datum::Null)).collect();
        self.own_columns.iter().for_each(|own| own.pack(full, &mut row));
        Cow::Owned(row)
    }
    /// Whether the plan's columns are the descriptor's, in the same order: then no row needs to be copied.
    fn is_in_place(&self) -> bool {
        self.positions.iter().copied().eq(0..self.codec.columns_len())
    }
    async fn check(
        &self,
        cx: &WriteContext,
        checks: &[Check],
        row: &[Datum],
        full: &[Datum],
    ) -> SqlResult<()> {
        if cx.eval.host.is_some() && !checks.is_empty() {
            Box::pin(self.check_hosted(cx, checks, row, full)).await?;
        } else {
            self.codec.check_row(checks, row, full, cx.env())?;
        }
        match cx.active_guard() {
            Some(guard) => Box::pin(guard.check_row(&cx.txn, &self.codec, full)).await,
            None => Ok(()),
        }
    }
    fn judge<'a>(
        &'a self,
        cx: &'a WriteContext,
        which: CheckedRow,
        row: &'a [Datum],
    ) -> BoxFuture<'a, SqlResult<()>> {
        self.row_checks.judge(which, row, cx.env(), cx.queries.as_deref())
    }

    /// Whether it runs a query for each row.
    pub fn asks_queries(&self) -> bool {
        let (Kind::Insert { returning, .. } | Kind::Update { returning, .. } | Kind::Delete { returning }) =
            &self.kind;
        let is_on_conflict = matches!(&self.kind, Kind::Insert { conflict: Some(Conflict { queries, visible, .. }), .. }
            if queries.filter.is_some() || queries.assignments.is_some() || visible.iter().any(|check| check.query.is_some()));
        is_on_conflict
            || returning.as_ref().is_some_and(|returning| returning.query.is_some())
            || self.view_checks.iter().flatten().any(|check| check.query.is_some())
            || self.row_checks.has_queries()
    }

    /// ON CONFLICT DO UPDATE of a later step must not change the row again.
    fn note_written(&self, full: &[Datum], progress: &mut Progress) -> SqlResult<()> {
        if let Some(changed) = progress.changed.as_mut().filter(|changed| changed.has_upserts) {
            changed.written.insert(self.codec.primary().encode_key(full)?);
        }
        Ok(())
    }

    fn is_written(&self, full: &[Datum], progress: &Progress) -> SqlResult<bool> {
        let key = self.codec.primary().encode_key(full)?;
        Ok(progress.changed.as_ref().is_some_and(|changed| changed.written.contains(&key)))
    }

    /// CHECK OPTION, for a row that is about to be written.
    async fn check_views(&self, cx: &WriteContext, row: &[Datum], full: &[Datum]) -> SqlResult<()> {
        for check in self.view_checks.as_deref().unwrap_or_default() {
            let row = cx.with_values(check.query.as_ref(), row).await?;
            if !passes_hosted(Some(&check.condition), &row, cx.env()).await? {
                let whole = Box::pin(self.whole_row(cx, full)).await?;
                return Err(self.codec.check_option_violation(&check.view, &whole, &cx.eval));
            }
        }
        Ok(())
    }
    /// Whether the statement names a view, whose columns are not the table's.
    pub fn is_through_view(&self) -> bool {
        self.view_checks.is_some()
    }
    /// Whether a target row comes for the first time; it may come again only through a join, or in another step.
    fn is_first(&self, row: &[Datum], progress: &mut Progress) -> SqlResult<bool> {
        if !self.has_extra && progress.changed.is_none() {
            return Ok(true);
        }
        let key = self.codec.primary().encode_key(&self.placed(row))?;
        match &mut progress.changed {
            Some(changed) => changed.claim(key),
            None => Ok(progress.seen.insert(key)),
        }
    }

    async fn insert_or(
        &self,
        cx: &WriteContext,
        mut batch: RowBatch,
        Settled { checks, conflict, known_unique, fired }: Settled<'_>,
        returning: Option<&Returning>,
        progress: &mut Progress,
        returned: &mut RowBatch,
    ) -> SqlResult<()> {
        compute(&self.generated, &mut batch, cx.env())?;
        let rows: Vec<_> = batch.iter().map(|r| self.spread(cx, r)).collect();
        // Also those that will not be written must be fit for the table, as in PostgreSQL.
        let is_judged = !self.row_checks.is_empty();
        for (row, full) in batch.iter().zip(&rows) {
            if is_judged {
                self.judge(cx, CheckedRow::Proposed, row).await?;
            }
            self.check(cx, checks, row, full).await?;
            self.codec.check_new_keys(full, known_unique, &cx.eval)?;
        }
        let keys = rows.iter().map(|row| self.arbiter_keys(conflict, row, known_unique));
        let keys = keys.collect::<SqlResult<Vec<_>>>()?;
        let (mut found, mut page_end) = (HashMap::new(), 0);
        let settled: Vec<usize> = known_unique.iter().chain(&conflict.arbiters).copied().collect();
        let mut rekeyed = Rekeyed::default();
        for (n, full) in rows.iter().enumerate() {
            if n == page_end {
                found.clear();
                page_end +=
                    self.lock_page(cx, &keys[n..], conflict, &mut progress.upserted_rows, &mut found).await?;
            }
            if let Some(number) = progress.change_numbers.get(n) {
                cx.txn.number_next_change(Some(*number));
            }
            let mine = &keys[n].all;
            let is_taken = |k: &&(usize, Key)| {
                (found.contains_key(&k.1) && !progress.freed.contains(&k.1)) || progress.seen.contains(&k.1)
            };
            if let Some((arbiter, key)) = mine.iter().find(is_taken) {
                let ConflictAction::Update { assignments, filter } = &conflict.action else { continue };
                let index = &self.codec.indexes[*arbiter];
                let Some(value) = found.get(key).filter(|_| !progress.seen.contains(key)) else {
                    return Err(twice());
                };
                let Some(existing) = self.existing(cx, conflict, index, key, value).await? else { continue };
                // A row that the statement's own routines have written counts as affected.
                cx.check_unchanged(&self.codec, &existing, "updated").map_err(|_| twice())?;
                let both = [self.gather(&existing), self.gather(full)].concat();
                // The statement's own condition must not see a hidden row.
                if is_judged {
                    self.judge(cx, CheckedRow::Existing, &both).await?;
                }
                conflict.check_visible(cx, &both[..self.positions.len()]).await?;
                let tested = cx.with_values(conflict.queries.filter.as_ref(), &both).await?;
                if !passes_hosted(filter.as_ref(), &tested, cx.env()).await? {
                    continue;
                }
                if progress.changed.is_some()
                    && (self.is_written(&existing, progress)? || !self.is_first(&both, progress)?)
                {
                    return Err(twice());
                }
                let mut new = both[..self.positions.len()].to_vec();
                let given = cx.with_values(conflict.queries.assignments.as_ref(), &both).await?;
                for (column, value) in assignments {
                    new[*column] = eval_hosted(value, &given, cx.env()).await?;
                }
                if let Some(fired) = fired
                    && !Box::pin(fired.before_update(&both, &mut new)).await?
                {
                    continue;
                }
                compute(&self.generated, std::slice::from_mut(&mut new), cx.env())?;
                if is_judged {
                    self.judge(cx, CheckedRow::Updated, &new).await?;
                }
                let new_full = self.spread(cx, &new);
                if new_full.iter().any(datum::value_format::is_reference) {
                    Box::pin(self.check_with_references(cx, checks, &new, &new_full)).await?;
                } else {
                    self.check(cx, checks, &new, &new_full).await?;
                }
                self.check_views(cx, &new, &new_full).await?;
                self.codec.check_changed_keys(&existing, &new_full, &cx.eval)?;
                let (moved, unsettled) = (&mut progress.moved, Some(&mut progress.changes.unsettled));
                cx.check_unchanged(&self.codec, &existing, "updated")?;
                if let Some(erasure) = &cx.erasure {
                    erasure
                        .updated(
                            &cx.txn,
                            &self.codec,
                            (&existing[..], &new_full[..]),
                            self.assigned_positions(),
                        )
                        .await?;
                }
                self.codec
                    .mark_move(&cx.txn, cx.bordered.as_deref(), &existing, (&self.codec, &new_full))
                    .await?;
                self.codec.update_deferring(&cx.txn, &existing, &new_full, moved, unsettled).await?;
                moved.write(&cx.txn).await?;
                rekeyed.note(&self.codec, &existing, &new_full)?;
                self.move_arbiters(conflict, &existing, &new_full, progress)?;
                progress.changes.updated(&existing, &new_full)?;
                self.note_written(&new_full, progress)?;
                self.codec.show_written(&new_full, &cx.eval);
                if let Some(fired) = fired {
                    Box::pin(fired.after(Operation::Update, [Some(&existing), Some(&new_full)])).await?;
                }
                progress.count += 1;
                give(
                    returning,
                    &upserted(&new, Some(&both[..self.positions.len()]), returning),
                    cx,
                    returned,
                )
                .await?;
                continue;
            }
            if !conflict.searched.is_empty()
                && Box::pin(self.is_excluded(cx, conflict, full, progress)).await?
            {
                continue;
            }
            self.check_views(cx, &batch[n], full).await?;
            self.codec
                .insert_deferring(&cx.txn, full, &settled, Some(&mut progress.changes.unsettled))
                .await?;
            progress.changes.inserted(full)?;
            self.note_written(full, progress)?;
            self.codec.show_written(full, &cx.eval);
            progress.seen.extend(mine.iter().map(|k| k.1.clone()));
            if let Some(fired) = fired {
                Box::pin(fired.after(Operation::Insert, [None, Some(full)])).await?;
            }
            progress.count += 1;
            give(returning, &upserted(&self.gather(full), None, returning), cx, returned).await?;
        }
        rekeyed.lock(&cx.txn).await
    }

    /// Whether a searched exclusion constraint among the arbiters forbids a new row.
    async fn is_excluded(
        &self,
        cx: &WriteContext,
        conflict: &Conflict,
        row: &[Datum],
        progress: &mut Progress,
    ) -> SqlResult<bool> {
        for at in &conflict.searched {
            let (table, index) = (&self.codec.table, &self.codec.indexes[*at]);
            let Some(key) = index.key(row)? else { continue };
            progress.changes.unsettled.note_arbiter(table, index)?;
            if Checker::new(table, index, &cx.txn)?.is_taken(&key).await? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn arbiter_keys(
        &self,
        conflict: &Conflict,
        row: &[Datum],
        known_unique: &[usize],
    ) -> SqlResult<ArbiterKeys> {
        let (mut all, mut elsewhere) = (Vec::with_capacity(conflict.arbiters.len()), Vec::new());
        for at in &conflict.arbiters {
            let index = &self.codec.indexes[*at];
            let Some(key) = index.key(row)? else { continue };
            // A NULL conflicts with nothing. Its entry ends in the row's key, so it would be found if only that is taken.
            if !index.holds_rows && index.codec.has_null(&key) {
                continue;
            }
            if index.over_regions && !known_unique.contains(at) {
                elsewhere.extend(index.codec.elsewhere(&key).map(|other| (*at, other)));
            }
            all.push((*at, key));
        }

        let own = all.len();
        all.append(&mut elsewhere);
        Ok(ArbiterKeys { all, own })
    }

    /// Later rows of the statement find an updated row at its new keys, and its old ones free.
    fn move_arbiters(
        &self,
        conflict: &Conflict,
        old: &[Datum],
        new: &[Datum],
        progress: &mut Progress,
    ) -> SqlResult<()> {
        for at in &conflict.arbiters {
            let index = &self.codec.indexes[*at];
            let (old, new) = (index.key(old)?, index.key(new)?);
            progress.freed.extend(old.filter(|old| Some(old) != new.as_ref()));
            progress.seen.extend(new);
        }
        Ok(())
    }

    /// Locks the arbiters of the first rows together, and puts what is there into `found`. Returns the number of these rows, which
    /// is all of them unless the conflicting rows are large.
    async fn lock_page(
        &self,
        cx: &WriteContext,
        keys: &[ArbiterKeys],
        conflict: &Conflict,
        page_rows: &mut PageKeys,
        found: &mut HashMap<Key, kv::Bytes>,
    ) -> SqlResult<usize> {
        loop {
            let count = page_rows.of(keys.len());
            let Some(page) = self.lock_arbiters(cx, &keys[..count], conflict).await? else {
                page_rows.shrink(count);
                continue;
            };

            page_rows.adapt(page.values());
            if cx.txn.is_weak() {
                cx.txn.require_seen(&page.keys().cloned().collect::<Vec<_>>()).await?;
            }
            *found = page;
            return Ok(count);
        }
    }

    /// Locks, for each arbiter of each row, the one key that decides: where the row is, or in the row's own region if it is nowhere.
    /// (Locking both would let two statements about one row wait for each other.) Returns
    /// what is there; without its value if nobody reads that. `None`: as for `Locks::read_page`.
    async fn lock_arbiters(
        &self,
        cx: &WriteContext,
        keys: &[ArbiterKeys],
        conflict: &Conflict,
    ) -> SqlResult<Option<HashMap<Key, kv::Bytes>>> {
        let reads = matches!(conflict.action, ConflictAction::Update { .. });
        // An update takes the row before its entries, as a deleter does. DO NOTHING locks no row.
        let is_by_row = || conflict.arbiters.iter().any(|at| self.codec.indexes[*at].holds_rows);
        let locks = if reads && is_by_row() { Locks::All } else { Locks::Absent };

        let there = locate_arbiters(&cx.txn, keys, locks).await?;
        let mut wanted = Vec::with_capacity(keys.len() * conflict.arbiters.len());
        for ArbiterKeys { all: row, own } in keys {
            for (arbiter, key) in &row[..*own] {
                let of_it = row.iter().filter(|(a, k)| a == arbiter && there.contains(k)).map(|(_, k)| k);
                let before = wanted.len();
                wanted.extend(of_it.cloned());
                if wanted.len() == before {
                    wanted.push(key.clone());
                }
            }
        }
        wanted.sort_unstable();
        wanted.dedup();
        if reads && self.travel.is_none() {
            return locks.read_page(&cx.txn, wanted, conflict.values.clone(), keys.len()).await;
        }
        let found = locks.read(&cx.txn, wanted, Values::None).await?;
        if !reads {
            return Ok(Some(found));
        }

        // A policy is asked about rows that are there, wherever they are; for new ones nothing travels.
        let mut taken: Vec<Key> = found.into_keys().collect();
        taken.sort_unstable();
        if let Some(travel) = &self.travel {
            let is_read = |prefix: &[u8]| taken.iter().any(|key| key.starts_with(prefix));
            let parts = conflict.arbiters.iter().flat_map(|at| self.codec.indexes[*at].codec.parts());
            travel.check(parts.filter(|part| is_read(&part.prefix)), cx.txn.gateway_region(), &cx.eval)?;
        }
        locks.read_page(&cx.txn, taken, Values::Columns(self.codec.column_ids()), keys.len()).await
    }

    /// The row behind an arbiter's entry, locked.
    async fn existing(
        &self,
        cx: &WriteContext,
        conflict: &Conflict,
        index: &super::table::IndexEntry,
        key: &Key,
        value: &kv::Bytes,
    ) -> SqlResult<Option<Vec<Datum>>> {
        let all = vec![true; self.codec.columns_len()];
        let mut full = vec![Datum::Null; all.len()];
        if index.holds_rows {
            index.codec.decode(key, value, &all, &mut full)?;
            return Ok(Some(full));
        }
        let mut wanted = vec![false; all.len()];
        self.codec.primary().row_key().for_each(|p| wanted[p] = true);
        index.codec.decode(key, value, &wanted, &mut full)?;
        let primary_key = self.codec.primary().encode_key(&full)?;
        let locking = Locks::All.read(&cx.txn, vec![primary_key.clone()], conflict.values.clone());
        let row = locking.await?.remove(&primary_key);
        if let Some(row) = &row {
            self.codec.primary().decode(&primary_key, row, &all, &mut full)?;
        }

        // The entry was read without a lock. A serializable transaction has proved meanwhile that it is unchanged.
        if cx.txn.is_weak() && (row.is_none() || index.key(&full)?.as_ref() != Some(key)) {
            return Err(cx.txn.retry("the conflicting row has given up its key").into());
        }
        cx.txn.require_seen(std::slice::from_ref(&primary_key)).await?;
        Ok(row.map(|_| full))
    }
}

/// The keys that exist, of the rows whose arbiters span regions. An arbiter is unique over all of them, so the other regions are
/// asked only about what the row's own region does not have. Below SERIALIZABLE all are asked, and locked.
async fn locate_arbiters(txn: &Transaction, keys: &[ArbiterKeys], locks: Locks) -> SqlResult<HashSet<Key>> {
    if txn.is_weak() {
        let spread = keys.iter().filter(|row| row.all.len() > row.own).flat_map(|row| &row.all);
        let everywhere = spread.map(|(_, key)| key.clone()).collect();
        match locks {
            Locks::All => txn.lock_everywhere(everywhere).await?,
            Locks::Absent => return Ok(txn.lock_absent_everywhere(everywhere).await?.into_iter().collect()),
        }
    }

    let spread: Vec<_> =
        keys.iter().filter(|row| row.all.len() > row.own).map(|row| row.all.split_at(row.own)).collect();
    let near = spread.iter().flat_map(|(near, _)| *near).map(|(_, key)| key.clone()).collect();
    let mut there = existing_keys(txn, near).await?;

    let mut far = Vec::new();
    for (near, elsewhere) in spread {
        let is_found = |arbiter: usize| near.iter().any(|(at, key)| *at == arbiter && there.contains(key));
        far.extend(elsewhere.iter().filter(|(arbiter, _)| !is_found(*arbiter)).map(|(_, key)| key.clone()));
    }
    there.extend(existing_keys(txn, far).await?);
    Ok(there)
}

async fn existing_keys(txn: &txn::Transaction, keys: Vec<Key>) -> SqlResult<HashSet<Key>> {
    let seen = txn.are_there(&keys, false).await?;
    Ok(keys.into_iter().zip(seen).filter_map(|(key, there)| there.then_some(key)).collect())
}

fn twice() -> SqlError {
    SqlError::new(SqlState::CARDINALITY_VIOLATION, "ON CONFLICT DO UPDATE command cannot affect row a second time")
        .with_hint("Ensure that no rows proposed for insertion within the same command have duplicate constrained values.")
}

/// The row that RETURNING sees under ON CONFLICT, if there is such a clause. `old` is present if the row was updated.
fn upserted(new: &[Datum], old: Option<&[Datum]>, returning: Option<&Returning>) -> Vec<Datum> {
    let Some(returning) = returning else { return Vec::new() };
    let mut row = [new, &[old.map_or(Datum::Null, |_| Datum::Bool(true))]].concat();
    if returning.reads_conflicting_row {
        row.extend_from_slice(old.unwrap_or_default());
        row.resize(2 * new.len() + 1, Datum::Null);
    }
    row
}

async fn give(
    returning: Option<&Returning>,
    row: &[Datum],
    cx: &WriteContext,
    out: &mut RowBatch,
) -> SqlResult<()> {
    if let Some(r) = returning {
        let row = cx.with_values(r.query.as_ref(), row).await?;
        out.push(eval_all_hosted(&r.exprs, &row, cx.env()).await?);
    }
    Ok(())
}
