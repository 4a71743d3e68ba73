//! Reads of the compiled road: one table by its indexes (or no table), then filters, projections and limits, row by row.

mod append;
mod carry;
mod function;
mod hosted;
pub mod lookup;
mod own_changes;
mod single;
mod sorted_keys;
mod union;

pub(super) use carry::{ColumnSource, carry_column, column_sources};
pub use single::SingleRow;

use super::entries::{Entries, Entry, PageKeys, PageOptions, get, get_first};
use super::eval::{Env, eval, is_compilable, passes, passes_hosted};
use super::postings::Postings;
use super::skip_locked::Search;
use super::span;
use super::table::{TableCodec, Tables};
use super::travel::Travel;
use crate::error::{Retry, SqlError, SqlResult, SqlState};
use crate::query::RowBatch;
use catalog::row::key_mapping;
use datum::table_functions::{Rows, TableFunction};
use datum::value::row_bytes;
use datum::{Datum, EvalContext};
use kv::large::UnusedColumns;
use kv::request::ColumnIds;
use kv::{Bytes, Key};
use own_changes::without_own_changes;
use planner::Scalar;
use planner::calls::{Calls, suspends};
use planner::plan::{IndexSpan, Rel, RelKind, RowLock, SetCall, SetFunction};
use sorted_keys::SortedKeys;
use std::collections::{HashMap, HashSet, VecDeque};
use std::sync::Arc;
use txn::{Transaction, Values};

/// A batch ends with the row that brings it to so many bytes. The stages may make rows much wider than they are stored.
const BATCH_BYTES: usize = 4 << 20;

/// A read that is ready to run with any parameters.
pub struct Pipeline {
    source: Source,
    /// From the source upwards.
    stages: Vec<Stage>,
    /// Of the stages and of VALUES.
    calls: Calls,
    /// What runs instead if the index turns out to rule out no row.
    over_primary: Option<(Doubt, Arc<Pipeline>)>,
}

enum Doubt {
    /// This text may be empty (`Scan::uncertain_prefix`).
    Prefix(Scalar),
    /// The search of an inverted index may have no terms.
    Terms,
}

enum Source {
    Values(Vec<Vec<Scalar>>),
    Scan(Box<ScanOp>),
    Function(&'static TableFunction, Vec<Scalar>),
    Append(append::AppendOp),
}

struct ScanOp {
    codec: Arc<TableCodec>,
    /// Number of the index in `codec`.
    index: usize,
    index_join: bool,
    /// Present if the cells are asked to return the rows of the index join with their entries.
    key_mapping: Option<Bytes>,
    spans: Vec<IndexSpan>,
    reverse: bool,
    ordered: bool,
    /// Positions in the descriptor that are decoded.
    wanted: Vec<bool>,
    /// The positions among `wanted` that the filter reads.
    filtered: Vec<bool>,
    /// Of an index join: what its entries must give (the primary key).
    entry_wanted: Vec<bool>,
    /// What is needed of the values of the index's entries, and of the rows themselves.
    entry_columns: Arc<ColumnIds>,
    row_columns: Arc<ColumnIds>,
    /// Present if the scan takes references instead of these large values.
    carried: Option<UnusedColumns>,
    /// Position in the descriptor of each fetched column.
    fetch: Vec<usize>,
    filter: Option<Scalar>,
    /// The filter calls a routine.
    has_calls: bool,
    output: Vec<usize>,
    limit: Option<Scalar>,
    first_rows: Option<u64>,
    lock: Option<RowLock>,
    travel: Option<Travel>,
    /// What is read after it (`union`).
    others: Vec<ScanOp>,
}

#[derive(Clone)]
enum Stage {
    Filter(Scalar),
    Project(Vec<Scalar>),
    Limit { limit: Option<Scalar>, offset: Option<Scalar> },
}

impl Pipeline {
    /// Compiles `rel` if it is of the shape that this road runs.
    ///
    /// # Errors
    /// A descriptor is malformed.
    pub fn compile(rel: &Rel, tables: &mut Tables) -> SqlResult<Option<Pipeline>> {
        let mut stages = Vec::new();
        let mut at = rel;
        let source = loop {
            match &at.kind {
                RelKind::Filter { input, predicate } => {
                    stages.push(Stage::Filter(predicate.clone()));
                    at = input;
                }
                RelKind::Project { input, exprs } => {
                    stages.push(Stage::Project(exprs.clone()));
                    at = input;
                }
                RelKind::Limit { input, limit, offset, ties } if ties.is_empty() => {
                    stages.push(Stage::Limit { limit: limit.clone(), offset: offset.clone() });
                    at = input;
                }
                RelKind::Values(rows) => break Source::Values(rows.clone()),
                RelKind::TableFunction { calls, ordinality: false } => match &calls[..] {
                    [SetCall { function: SetFunction::Table(function), args, .. }] => {
                        break Source::Function(function, args.clone());
                    }
                    _ => return Ok(None),
                },
                RelKind::Append(all) => match append::AppendOp::compile(all, tables)? {
                    Some(op) => break Source::Append(op),
                    None => return Ok(None),
                },
                RelKind::Scan(scan) => match ScanOp::compile(scan, tables)? {
                    Some(op) => break Source::Scan(Box::new(op)),
                    None => return Ok(None),
                },
                _ => return Ok(None),
            }
        };
        stages.reverse();
        let calls = hosted::calls_of(&source, &stages);

        let mut over_primary = None;
        if let RelKind::Scan(scan) = &at.kind
            && scan.others.is_empty()
            && let Some(doubt) = (scan.uncertain_prefix().cloned().map(Doubt::Prefix))
                .or(scan.is_inverted().then_some(Doubt::Terms))
            && let Some(op) = ScanOp::compile(&scan.over_primary(), tables)?
        {
            let whole = Pipeline {
                source: Source::Scan(Box::new(op)),
                stages: stages.clone(),
                calls,
                over_primary: None,
            };
            over_primary = Some((doubt, Arc::new(whole)));
        }

        let mut pipeline = Pipeline { source, stages, calls, over_primary };
        pipeline.skip_discarded_values();
        Ok(pipeline.is_compilable().then_some(pipeline))
    }
    fn is_compilable(&self) -> bool {
        let stages = self.stages.iter().all(|s| match s {
            Stage::Filter(f) => is_compilable(f),
            Stage::Project(exprs) => exprs.iter().all(is_compilable),
            Stage::Limit { limit, offset } => limit.iter().chain(offset).all(is_compilable),
        });
        stages
            && match &self.source {
                Source::Values(rows) => rows.iter().flatten().all(is_compilable),
                Source::Append(_) => true,
                Source::Function(_, args) => args.iter().all(|arg| is_compilable(arg) && !suspends(arg)),
                Source::Scan(s) => s.filter.iter().chain(&s.limit).all(is_compilable),
            }
    }
}

impl ScanOp {
    fn compile(scan: &planner::plan::Scan, tables: &mut Tables) -> SqlResult<Option<ScanOp>> {
        if scan.reads_codes() {
            return Ok(None);
        }
        if !scan.others.is_empty() {
            return union::compile(scan, tables);
        }
        let codec = tables.codec(&scan.table)?;
        let Some(index) = codec.indexes.iter().position(|i| i.id == scan.index_id) else { return Ok(None) };
        let fetch = codec.positions(&scan.fetch)?;
        let mut wanted = vec![false; codec.columns_len()];
        fetch.iter().for_each(|p| wanted[*p] = true);
        let mut entry_wanted = vec![false; codec.columns_len()];
        codec.primary().row_key().for_each(|p| entry_wanted[p] = true);
        // Locks are on rows, so a locking scan by a secondary index goes to the rows, too.
        let index_join = scan.index_join || (scan.lock.is_some() && index != 0);
        if !index_join && wanted.iter().enumerate().any(|(p, w)| *w && !codec.indexes[index].codec.covers(p))
        {
            return Ok(None);
        }
        let needed = if index_join { &entry_wanted } else { &wanted };
        let entry_columns = ColumnIds { ids: codec.indexes[index].codec.value_ids(needed) };
        let row_columns = ColumnIds { ids: codec.primary().value_ids(&wanted) };
        let reads = [(index, &entry_columns), (0, &row_columns)];
        // Without a filter, a locking scan reads its rows only under their locks.
        let prefetches = index_join && (scan.lock.is_none() || scan.filter.is_some());
        let mut op = ScanOp {
            key_mapping: prefetches
                .then(|| key_mapping::encode(&codec.indexes[index].codec, codec.primary()))
                .flatten(),
            travel: Travel::of(&codec, if index_join { &reads } else { &reads[..1] }),
            entry_columns: Arc::new(entry_columns),
            row_columns: Arc::new(row_columns),
            carried: carry::carried_by(scan, &codec, &wanted),
            index,
            index_join,
            spans: scan.spans.clone(),
            reverse: scan.reverse,
            ordered: scan.ordered,
            wanted,
            filtered: vec![false; codec.columns_len()],
            entry_wanted,
            fetch,
            filter: scan.filter.clone(),
            has_calls: scan.filter.iter().any(suspends),
            output: scan.output.clone(),
            limit: scan.limit.clone(),
            first_rows: scan.first_rows,
            lock: scan.lock,
            others: Vec::new(),
            codec,
        };
        for position in op.filtered_positions() {
            op.filtered[position] = true;
        }
        Ok(Some(op))
    }
}

impl ScanOp {
    fn postings(&self, env: Env<'_>) -> SqlResult<Option<Box<Postings>>> {
        Postings::of(&self.codec, &self.codec.indexes[self.index], &self.spans, env)
    }

    fn is_inverted(&self) -> bool {
        self.codec
            .descriptor()
            .index(self.codec.indexes[self.index].id)
            .is_some_and(|index| index.is_inverted())
    }

    /// Whether the rows at so many keys may be locked as they are read: all are wanted, or a single one saves a call that way.
    fn locks_keys_at_once(&self, keys: usize, rows_max: u64) -> bool {
        keys <= 1 || self.filter.is_none() && keys as u64 <= rows_max
    }

    /// The primary keys of the rows of entries. `full`: room for a row.
    fn row_keys(&self, entries: &[Entry], full: &mut [Datum]) -> SqlResult<Vec<Key>> {
        let row_key = |(key, value): &Entry| {
            if !self.index_join {
                return Ok(key.clone());
            }
            self.codec.indexes[self.index].codec.decode(key, value, &self.entry_wanted, full)?;
            Ok(self.codec.primary().encode_key(full)?)
        };
        entries.iter().map(row_key).collect()
    }

    /// The rows of the primary index that pass the filter. It may be volatile, so a version that has `passed` is not tested again.
    async fn admitted(
        &self,
        rows: Vec<Entry>,
        passed: &HashMap<Key, Bytes>,
        full: &mut [Datum],
        env: Env<'_>,
    ) -> SqlResult<Vec<Entry>> {
        let mut out = Vec::new();
        for row in rows {
            if passed.get(&row.0) == Some(&row.1) || self.admits(&row, full, env).await? {
                out.push(row);
            }
        }
        Ok(out)
    }

    /// Locks up to `rows_max` rows of the primary index that pass the filter, and returns the newest versions of those that still do.
    /// Later rows take the place of those that are skipped or have changed.
    async fn lock_admitted(
        &self,
        txn: &Transaction,
        rows: Vec<Entry>,
        rows_max: u64,
        lock: RowLock,
        values: &Values,
        env: Env<'_>,
    ) -> SqlResult<Vec<Entry>> {
        let mut full = vec![Datum::Null; self.codec.columns_len()];
        let (mut rest, mut granted) = (rows.into_iter(), Vec::new());
        loop {
            let mut chosen = Vec::new();
            while ((granted.len() + chosen.len()) as u64) < rows_max
                && let Some(row) = rest.next()
            {
                if self.admits(&row, &mut full, env).await? {
                    chosen.push(row);
                }
            }
            if chosen.is_empty() {
                return Ok(granted);
            }

            let keys = || chosen.iter().map(|row| row.0.clone()).collect();
            let locked = if txn.lock_unchanged(keys(), lock.strength).await? {
                chosen
            } else {
                let newest = get(txn, keys(), values, Some(lock)).await?;
                self.admitted(newest, &chosen.into_iter().collect(), &mut full, env).await?
            };
            granted.extend(without_own_changes(txn, self.codec.primary(), lock, locked).await?);
        }
    }

    /// Whether a row of the primary index passes the filter. `full`: room for it.
    async fn admits(&self, (key, value): &Entry, full: &mut [Datum], env: Env<'_>) -> SqlResult<bool> {
        self.codec.primary().decode(key, value, &self.filtered, full)?;
        let fetched: Vec<Datum> = self.fetch.iter().map(|p| full[*p].clone()).collect();
        if self.has_calls {
            return Box::pin(passes_hosted(self.filter.as_ref(), &fetched, env)).await;
        }
        Ok(passes(self.filter.as_ref(), &fetched, env)?)
    }
}

/// The index entries that a read may still fetch, whether or not they pass its filter.
#[derive(Clone, Copy)]
pub(super) struct Allowance {
    pub entries: usize,
    pub bytes: usize,
}

impl Allowance {
    /// Returns `None` if the page exceeds it.
    fn after(self, page: &[Entry]) -> Option<Allowance> {
        let bytes = page.iter().map(|(key, value)| key.len() + value.len()).sum();
        Some(Allowance {
            entries: self.entries.checked_sub(page.len())?,
            bytes: self.bytes.checked_sub(bytes)?,
        })
    }
}

#[derive(Clone, Copy)]
enum Fetching {
    Unbounded,
    Within(Allowance),
    Exceeded,
}

/// A running read.
pub struct Cursor {
    pipeline: Arc<Pipeline>,
    params: Arc<[Datum]>,
    slots: Arc<[Datum]>,
    ctx: EvalContext,
    txn: Transaction,
    state: State,
    /// Of each stage: rows to skip and rows left.
    limits: Vec<(u64, u64)>,
    /// Rows that the scan itself may still yield.
    scan_left: u64,
    /// Rows after which the caller stops.
    expected: u64,
    /// The caller is known to take all rows.
    is_exhaustive: bool,
    fetching: Fetching,
    /// The error that follows the rows which were given out last.
    failure: Option<SqlError>,
    search: Option<Search>,
    /// Of the batch in the making.
    batch_bytes: usize,
    /// Rows of the source for which the last batch had no room. They have not been through the stages.
    waiting: VecDeque<Vec<Datum>>,
    /// Of an index join: the primary keys of the last page whose rows are still to be fetched, and how many are fetched at once.
    unjoined: Vec<Key>,
    joined_keys: PageKeys,
    /// The keys that follow `unjoined`, if the index was read ahead.
    sorted_keys: SortedKeys,
    progress: union::Progress,
    /// Present if the stages wait for the session.
    hosted: Option<hosted::Progress>,
}

enum State {
    Start,
    /// Without entries: the source is values.
    Reading(Option<Entries>),
    Appending(Box<append::Appending>),
    /// The mutex only makes the cursor `Sync`.
    Calling(parking_lot::Mutex<Box<dyn Rows>>),
    Done,
}

/// The result of one row: whether rows after it are of use.
enum Flow {
    Go,
    Stop,
}

impl Cursor {
    pub fn new(
        pipeline: Arc<Pipeline>,
        params: Arc<[Datum]>,
        slots: Arc<[Datum]>,
        ctx: EvalContext,
        txn: Transaction,
    ) -> Cursor {
        Cursor {
            hosted: (ctx.host.is_some() && pipeline.calls != Calls::None).then(hosted::Progress::default),
            pipeline,
            params,
            slots,
            ctx,
            txn,
            state: State::Start,
            limits: Vec::new(),
            scan_left: u64::MAX,
            expected: u64::MAX,
            is_exhaustive: false,
            fetching: Fetching::Unbounded,
            failure: None,
            search: None,
            batch_bytes: 0,
            waiting: VecDeque::new(),
            unjoined: Vec::new(),
            joined_keys: PageKeys::default(),
            sorted_keys: SortedKeys::default(),
            progress: union::Progress::default(),
        }
    }

    /// Tells that the caller wants only the first row, so that reads stay near if they can.
    pub fn expect_one_row(&mut self) {
        self.expected = 1;
    }

    /// Tells that the caller takes all rows, so that they may be locked ahead.
    pub fn expect_all_rows(&mut self) {
        self.is_exhaustive = true;
    }

    /// Ends the read early if it fetches more. The caller must then ask `has_exceeded_allowance` at the end of the rows.
    pub(super) fn allow(&mut self, allowance: Allowance) {
        self.fetching = Fetching::Within(allowance);
    }

    pub(super) fn has_exceeded_allowance(&self) -> bool {
        matches!(self.fetching, Fetching::Exceeded)
    }

    /// The values of the plan's slots.
    pub fn slots(&self) -> &Arc<[Datum]> {
        &self.slots
    }

    /// The next rows; `None` at the end.
    ///
    /// # Errors
    /// For the client, or for a retry.
    pub async fn next(&mut self) -> SqlResult<Option<RowBatch>> {
        if let (State::Start, Some((doubt, whole))) = (&self.state, &self.pipeline.over_primary) {
            let env = Env { ctx: &self.ctx, params: &self.params, slots: &self.slots };
            let is_useless = match (doubt, &self.pipeline.source) {
                (Doubt::Prefix(prefix), _) => eval(prefix, &[], env)?.as_str() == Some(""),
                (Doubt::Terms, source) => matches!(source, Source::Scan(op) if op.postings(env)?.is_none()),
            };
            if is_useless {
                self.pipeline = whole.clone();
            }
        }

        let pipeline = self.pipeline.clone();
        if matches!(self.state, State::Start) {
            self.start(&pipeline)?;
            if let (Source::Scan(op), State::Reading(Some(entries))) = (&pipeline.source, &self.state)
                && let Some(lock) = op.lock
                && match entries.are_keys() && op.others.is_empty() {
                    true => !op.locks_keys_at_once(entries.keys_len(), self.scan_left),
                    false => op.index_join || op.filter.is_some() || !entries.is_one_part(),
                }
            {
                self.search = Box::pin(Search::begin(&self.txn, lock)).await?;
            }
        }
        loop {
            if matches!(self.state, State::Done) && self.waiting.is_empty() {
                return self.failure.take().map_or(Ok(None), Err);
            }
            let mut batch = RowBatch::new();
            self.batch_bytes = 0;
            let read = match &pipeline.source {
                source
                    if self.hosted.is_some()
                        && (!self.waiting.is_empty() || matches!(source, Source::Values(_))) =>
                {
                    Box::pin(self.hosted_rows(&pipeline, &mut batch)).await
                }
                _ if !self.waiting.is_empty() => self.waiting_rows(&pipeline, &mut batch),
                Source::Values(rows) => self.values(&pipeline, rows, &mut batch),
                Source::Function(function, args) => {
                    Box::pin(self.function_rows(&pipeline, function, args, &mut batch)).await
                }
                Source::Append(op) => self.appended_rows(&pipeline, op, &mut batch).await,
                Source::Scan(op) if self.unjoined.is_empty() && self.progress.advance(op, false) => {
                    self.open(op)
                }
                Source::Scan(op) if self.search.is_some() => {
                    Box::pin(self.searched_page(&pipeline, op, &mut batch)).await
                }
                Source::Scan(op) => self.page(&pipeline, op, &mut batch).await,
            };
            match read {
                Err(error) if error.retry() == Retry::Never => {
                    (self.state, self.failure) = (State::Done, Some(error))
                }
                other => other?,
            }
            if !batch.is_empty() {
                return Ok(Some(batch));
            }
        }
    }

    fn start(&mut self, pipeline: &Pipeline) -> SqlResult<()> {
        let (params, slots, ctx) = (self.params.clone(), self.slots.clone(), self.ctx.clone());
        let env = Env { ctx: &ctx, params: &params, slots: &slots };
        for stage in &pipeline.stages {
            let bounds = match stage {
                Stage::Limit { limit, offset } => {
                    let skip =
                        row_count(offset.as_ref(), env, 0, "OFFSET", SqlState::INVALID_ROW_COUNT_IN_OFFSET)?;
                    let left = row_count(
                        limit.as_ref(),
                        env,
                        u64::MAX,
                        "LIMIT",
                        SqlState::INVALID_ROW_COUNT_IN_LIMIT,
                    )?;
                    (skip, left)
                }
                _ => (0, u64::MAX),
            };
            self.limits.push(bounds);
        }
        self.state = match &pipeline.source {
            Source::Append(op) => State::Appending(op.start(env)),
            _ => State::Reading(None),
        };
        if let Source::Scan(op) = &pipeline.source {
            let may_follow = !op.lock.is_some_and(|lock| lock.needs_same_version);
            if may_follow && (op.index == 0 && !op.index_join || !op.others.is_empty()) {
                // The spans speak only of the key or prove nothing, and the filter is tested on the version that is locked.
                self.txn.follow_rows();
            }
            self.scan_left =
                row_count(op.limit.as_ref(), env, u64::MAX, "LIMIT", SqlState::INVALID_ROW_COUNT_IN_LIMIT)?;
            self.progress.start(op, env)?;
            self.open(op)?;
        }
        if self.limits.iter().any(|l| l.1 == 0) || self.scan_left == 0 {
            self.state = State::Done;
        }
        Ok(())
    }

    /// Begins the current read of a scan.
    fn open(&mut self, scan: &ScanOp) -> SqlResult<()> {
        let (op, home) = (self.progress.current(scan), self.txn.gateway_region());
        let env = Env { ctx: &self.ctx, params: &self.params, slots: &self.slots };
        let index = &op.codec.indexes[op.index];
        let targets = span::targets(&index.codec, index.has_point_keys(), &op.spans, env)?;
        let entries = Entries::new(&index.codec, targets, home, op.reverse, op.ordered)
            .searching(op.postings(env)?)
            .across_buckets(&index.codec)
            .beginning_with(self.first_page_rows(op))
            .read_by(&self.txn)
            .carrying(op.carried)
            .with_columns(&op.entry_columns)
            .guarded(op.travel.clone().map(|travel| travel.guard(&self.txn, &self.ctx)));
        let entries = match &op.key_mapping {
            Some(key_mapping) => {
                let of_rows = entries.values_of(&op.row_columns);
                entries.prefetching(key_mapping.clone(), of_rows)
            }
            None => entries,
        };

        let limits = self.limits.iter().map(|(skip, left)| skip.saturating_add(*left));
        let limit = limits.fold(self.scan_left.min(self.expected), u64::min);
        let entries = if self.is_exhaustive && limit == u64::MAX { entries.exhaustive() } else { entries };
        self.state = State::Reading(Some(entries.limited(limit, home)));
        Ok(())
    }

    /// A read with an allowance stands in for a program, which takes one call. So it asks at once for all that it is sure to need.
    fn first_page_rows(&self, op: &ScanOp) -> Option<u64> {
        let needs_all = if self.scan_left == u64::MAX { self.is_exhaustive } else { op.filter.is_none() };
        match self.fetching {
            Fetching::Within(allowance) if needs_all && !op.index_join => Some(allowance.entries as u64 + 1),
            _ => op.first_rows,
        }
    }

    /// Goes on to the scan's next index, or ends it.
    fn end_read(&mut self, scan: &ScanOp) -> SqlResult<()> {
        self.state = State::Done;
        if self.progress.advance(scan, true) { self.open(scan) } else { Ok(()) }
    }

    fn values(&mut self, pipeline: &Pipeline, rows: &[Vec<Scalar>], out: &mut RowBatch) -> SqlResult<()> {
        self.state = State::Done;
        let (params, slots, ctx) = (self.params.clone(), self.slots.clone(), self.ctx.clone());
        let env = Env { ctx: &ctx, params: &params, slots: &slots };
        out.reserve(rows.len());
        for exprs in rows {
            let row = exprs.iter().map(|e| eval(e, &[], env)).collect::<Result<Vec<_>, _>>()?;
            if let Flow::Stop = self.apply(pipeline, row, env, out)? {
                break;
            }
        }
        Ok(())
    }

    /// Makes a batch of the rows that the last one has left. A failure of the source comes after them.
    fn waiting_rows(&mut self, pipeline: &Pipeline, out: &mut RowBatch) -> SqlResult<()> {
        let (params, slots, ctx) = (self.params.clone(), self.slots.clone(), self.ctx.clone());
        let env = Env { ctx: &ctx, params: &params, slots: &slots };

        // After an error or a limit none is left.
        let mut waiting = std::mem::take(&mut self.waiting);
        while self.batch_bytes < BATCH_BYTES
            && let Some(row) = waiting.pop_front()
        {
            if let Flow::Stop = self.apply(pipeline, row, env, out)? {
                (self.state, self.failure) = (State::Done, None);
                return Ok(());
            }
        }
        self.waiting = waiting;
        Ok(())
    }

    /// Takes one row through the stages, or keeps it for the next batch.
    fn apply(
        &mut self,
        pipeline: &Pipeline,
        mut row: Vec<Datum>,
        env: Env<'_>,
        out: &mut RowBatch,
    ) -> SqlResult<Flow> {
        datum::budget::poll()?;
        if self.batch_bytes >= BATCH_BYTES || self.hosted.is_some() {
            self.waiting.push_back(row);
            return Ok(Flow::Go);
        }

        let mut flow = Flow::Go;
        for (at, stage) in pipeline.stages.iter().enumerate() {
            match stage {
                Stage::Filter(f) => {
                    if !passes(Some(f), &row, env)? {
                        return Ok(flow);
                    }
                }
                Stage::Project(exprs) => {
                    row = exprs.iter().map(|e| eval(e, &row, env)).collect::<Result<Vec<_>, _>>()?;
                }
                Stage::Limit { .. } => {
                    let (skip, left) = &mut self.limits[at];
                    if *skip > 0 {
                        *skip -= 1;
                        return Ok(flow);
                    }
                    *left -= 1;
                    if *left == 0 {
                        flow = Flow::Stop;
                    }
                }
            }
        }
        self.batch_bytes += row_bytes(&row);
        out.push(row);
        Ok(flow)
    }

    /// Reads one page of the scan.
    async fn page(&mut self, pipeline: &Pipeline, scan: &ScanOp, out: &mut RowBatch) -> SqlResult<()> {
        let op = self.progress.current(scan);
        let State::Reading(Some(entries)) = &mut self.state else { return Ok(()) };
        // A search locks nothing, so it need not wait for the filter.
        let search = op.lock.filter(|lock| *lock == RowLock::SEARCH);
        let lock = op.lock.filter(|_| op.index == 0).or(search);
        let options = PageOptions {
            wanted: if op.filter.is_some() { u64::MAX } else { self.scan_left },
            lock_keys: lock.filter(|_| op.locks_keys_at_once(entries.keys_len(), self.scan_left)).or(search),
            lock_spans: lock.filter(|_| op.filter.is_none()).or(search),
        };
        let of_rows = entries.values_of(&op.row_columns);
        // `locked`: whether rows were read with their lock already.
        let (mut primary_rows, mut locked) = (Vec::new(), false);
        if op.index_join && self.unjoined.is_empty() {
            self.unjoined = self.sorted_keys.next_page();
        }
        if self.unjoined.is_empty() {
            let Some(page) = entries.next(&self.txn, options).await? else { return self.end_read(scan) };
            if page.entries.is_empty() {
                return Ok(());
            }
            if let Fetching::Within(allowance) = self.fetching {
                let Some(rest) = allowance.after(&page.entries) else {
                    (self.state, self.fetching) = (State::Done, Fetching::Exceeded);
                    return Ok(());
                };
                self.fetching = Fetching::Within(rest);
            }
            match op.index_join {
                true => {
                    self.unjoined =
                        op.row_keys(&page.entries, &mut vec![Datum::Null; op.codec.columns_len()])?
                }
                false => (primary_rows, locked) = (page.entries, page.locked),
            }
            self.unjoined.retain(|key| self.progress.is_new(key));
            primary_rows.retain(|(key, _)| self.progress.is_new(key));

            let takes_all = entries.is_exhaustive() && matches!(self.fetching, Fetching::Unbounded);
            if takes_all && scan.others.is_empty() && SortedKeys::suit(op, &self.unjoined) {
                self.sorted_keys =
                    Box::pin(SortedKeys::gather(op, &self.unjoined, entries, &self.txn)).await?;
                self.unjoined = self.sorted_keys.next_page();
            }
        }

        if op.index_join {
            let wants_all = op.filter.is_none() && self.unjoined.len() as u64 <= self.scan_left;
            let direct = op.lock.filter(|_| wants_all).or(search);
            locked = direct.is_some();
            primary_rows =
                get_first(&self.txn, &mut self.unjoined, &mut self.joined_keys, &of_rows, direct).await?;
        }
        if let Some(lock) = op.lock.filter(|_| locked) {
            primary_rows = without_own_changes(&self.txn, op.codec.primary(), lock, primary_rows).await?;
        }

        let (params, slots, ctx) = (self.params.clone(), self.slots.clone(), self.ctx.clone());
        let env = Env { ctx: &ctx, params: &params, slots: &slots };
        match op.lock.filter(|_| !locked && search.is_none()) {
            Some(lock) => {
                let granted =
                    op.lock_admitted(&self.txn, primary_rows, self.scan_left, lock, &of_rows, env).await?;
                self.give(pipeline, op, &granted, None, env, out)
            }
            None if op.has_calls => {
                let passed = Box::pin(self.passing(op, primary_rows, env)).await?;
                self.give(pipeline, op, &passed, None, env, out)
            }
            None => self.give(pipeline, op, &primary_rows, op.filter.as_ref(), env, out),
        }
    }

    /// Reads one page of candidates for SKIP LOCKED, and locks as many of them as are wanted.
    async fn searched_page(
        &mut self,
        pipeline: &Pipeline,
        scan: &ScanOp,
        out: &mut RowBatch,
    ) -> SqlResult<()> {
        let op = self.progress.current(scan);
        let (State::Reading(Some(entries)), Some(search)) = (&mut self.state, &mut self.search) else {
            return Ok(());
        };
        let (of_entries, of_rows) =
            (entries.values_of(&op.entry_columns), entries.values_of(&op.row_columns));
        let options = PageOptions {
            lock_keys: Some(RowLock::SEARCH),
            lock_spans: Some(RowLock::SEARCH),
            ..PageOptions::all()
        };
        let Some(mut page) = entries.next(&self.txn, options).await? else { return self.end_read(scan) };

        let (params, slots, ctx) = (self.params.clone(), self.slots.clone(), self.ctx.clone());
        let env = Env { ctx: &ctx, params: &params, slots: &slots };
        let mut full = vec![Datum::Null; op.codec.columns_len()];
        let mut candidates = op.row_keys(&page.entries, &mut full)?;
        let entry_of: HashMap<Key, Key> =
            candidates.iter().cloned().zip(page.entries.iter().map(|entry| entry.0.clone())).collect();
        match op.index_join {
            true => candidates.retain(|key| self.progress.is_new(key)),
            false => page.entries.retain(|(key, _)| self.progress.is_new(key)),
        }

        let mut passed = HashMap::new();
        if op.filter.is_some() {
            let rows = match op.index_join {
                true => get(&self.txn, candidates, &of_rows, Some(RowLock::SEARCH)).await?,
                false => page.entries,
            };
            let rows = op.admitted(rows, &passed, &mut full, env).await?;
            candidates = rows.iter().map(|row| row.0.clone()).collect();
            passed.extend(rows);
        }

        let mut granted = Vec::new();
        while !candidates.is_empty() && (granted.len() as u64) < self.scan_left {
            let wanted = self.scan_left - granted.len() as u64;
            let mut rows = search.lock_next(&self.txn, &mut candidates, wanted, &of_rows).await?;
            if op.index_join && search.may_be_stale(&self.txn) {
                // The conditions that chose the entry hold only if the row still has it.
                let keys = rows.iter().filter_map(|row| entry_of.get(&row.0).cloned()).collect();
                let still: HashSet<Key> = op
                    .row_keys(&get(&self.txn, keys, &of_entries, None).await?, &mut full)?
                    .into_iter()
                    .collect();
                rows.retain(|row| still.contains(&row.0));
            }
            if let Some(lock) = op.lock {
                rows = without_own_changes(&self.txn, op.codec.primary(), lock, rows).await?;
            }
            granted.extend(op.admitted(rows, &passed, &mut full, env).await?);
        }
        self.give(pipeline, op, &granted, None, env, out)
    }

    /// Takes the rows of a page through the stages, and before them through the `filter`, unless they have passed it.
    fn give(
        &mut self,
        pipeline: &Pipeline,
        op: &ScanOp,
        rows: &[Entry],
        filter: Option<&Scalar>,
        env: Env<'_>,
        out: &mut RowBatch,
    ) -> SqlResult<()> {
        let codec = if op.index_join { op.codec.primary() } else { &op.codec.indexes[op.index].codec };
        let mut full = vec![Datum::Null; op.codec.columns_len()];
        out.reserve(rows.len().min(1024));
        for (key, value) in rows {
            codec.decode(key, value, &op.wanted, &mut full)?;
            // The last use of a column takes it, earlier ones copy.
            let fetched: Vec<Datum> = op.fetch.iter().map(|p| full[*p].clone()).collect();
            if !passes(filter, &fetched, env)? {
                continue;
            }
            let row = if is_identity(&op.output, fetched.len()) {
                fetched
            } else {
                op.output.iter().map(|p| fetched[*p].clone()).collect()
            };
            self.scan_left -= 1;
            let flow = self.apply(pipeline, row, env, out)?;
            if matches!(flow, Flow::Stop) || self.scan_left == 0 {
                self.state = State::Done;
                break;
            }
        }
        Ok(())
    }
}

fn is_identity(output: &[usize], len: usize) -> bool {
    output.len() == len && output.iter().enumerate().all(|(i, p)| i == *p)
}

fn row_count(
    value: Option<&Scalar>,
    env: Env<'_>,
    default: u64,
    what: &str,
    code: SqlState,
) -> SqlResult<u64> {
    let Some(value) = value else { return Ok(default) };
    match eval(value, &[], env)? {
        Datum::Null => Ok(default),
        v => v
            .as_i64()
            .and_then(|n| u64::try_from(n).ok())
            .ok_or_else(|| SqlError::new(code, format!("{what} must not be negative"))),
    }
}
