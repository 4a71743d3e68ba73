//! Fills indexes from the stored rows, in one pass at one timestamp.
//!
//! ```text
//! before T   every writer keeps the index right (write-only)
//! at T       rows are read, and their entries are ingested at T: below whatever writers have written since
//! ```
//! A unique index needs more: until a row's entry is there, nothing stops a writer from taking its key. Writers touch only
//! entries of their own rows (`compiled::write`), and the range names every key at which it found more than the entry: those
//! few are settled by a transaction that looks at the rows as they are now.

use super::compare_regions;
use crate::jobs::context::Context;
use crate::jobs::everywhere::everywhere;
use crate::jobs::kind::JobKind;
use crate::jobs::pages::{PageWork, Pages, Reached};
use crate::jobs::pass;
use crate::jobs::pass::Part;
use crate::jobs::runs::{Build, Encoded, Runs};
use crate::jobs::service_worker::Report;
use crate::jobs::stride::Stride;
use crate::jobs::worker::Worker;
use catalog::job::BuildIndex;
use catalog::row::IndexCodec;
use catalog::{IndexDescriptor, TableDescriptor};
use datum::{Datum, EvalContext};
use futures::future::{BoxFuture, join_all};
use kv::block::Block;
use kv::reply::{Contested, Row};
use kv::request::{ColumnIds, Ingest, RangeInfo};
use kv::{Bytes, DomicileId, Key, Request, Span, Timestamp};
use planner::TableRef;
use prost::Message;
use std::collections::BTreeMap;
use std::sync::Arc;
use tables::compiled::exclusion;
use tables::compiled::stored::{contains_nulls, of_table};
use tables::compiled::table::IndexEntry;
use tables::error::{SqlError, SqlResult};
use tokio::sync::watch;
use txn::{Db, Transaction, TxnError, TxnOptions, Values};

/// Contested keys that one transaction settles.
const SETTLED_TOGETHER: usize = 500;
/// Rows in one page of `fill_closed`.
const CLOSED_PAGE_ROWS: u64 = 5_000;
/// How long a fill looks for the leaseholders in other domiciles before it begins without them.
const LEASE_SEARCH_MS: u64 = 2_000;

/// Writes an entry for each stored row of one domicile: of the index, and of those that are to refer to it as the new primary one.
///
/// # Errors
/// 23505 and 23502 for the rows that forbid the index; others for the store.
pub async fn fill_in(cx: &Context, part: &Part, fill: Fill) -> SqlResult<()> {
    find_leases_abroad(&cx.db, &fill, part.domicile).await;

    let source = fill.source.clone();
    let fill = Arc::new(Fill { client: part.client.clone(), domicile: Some(part.domicile), ..fill });
    pass::run_in(cx, part, &source, Runs::new(fill.clone())).await?;

    if fill.has_searched() && hides_keys(cx, part.domicile).await? {
        fill.refuse_conflicts(cx, Some(part.domicile)).await?;
    }
    Ok(())
}

/// If rows leave `home`, finds the leaseholders at which their new indexes begin. Otherwise the first blocks would look for them,
/// and cross a border again after each refusal. The fill does not depend on the answers.
async fn find_leases_abroad(db: &Db, fill: &Fill, home: DomicileId) {
    let TableDescriptor { primary, new_primary, .. } = &*fill.table.descriptor;
    if new_primary.as_ref().is_none_or(|new| new.domiciles() == primary.domiciles()) {
        return;
    }

    let mut asked = Vec::new();
    for target in &fill.targets {
        for span in target.index.codec.spans() {
            if kv::key::domicile_of(&span.start).is_ok_and(|domicile| domicile != home) {
                asked.push(db.send(vec![Request::RangeInfo(RangeInfo { key: span.start })], LEASE_SEARCH_MS));
            }
        }
    }
    join_all(asked).await;
}

/// Fills indexes of a table that nobody writes, from the rows that it has in one domicile now. It may be repeated. Nothing here looks
/// for equal keys in a unique index, so the caller checks the table afterwards.
///
/// # Errors
/// A row has no entry, or the store fails.
pub fn fill_closed<'a>(
    db: &'a Db,
    table: &'a TableRef,
    index_ids: &'a [u32],
    domicile: DomicileId,
    report: &'a Report,
) -> BoxFuture<'a, SqlResult<()>> {
    Box::pin(async move {
        let mut fill = Fill::of_indexes(table, index_ids)?;
        for target in &mut fill.targets {
            (target.unique, target.is_uncontested) = (false, true);
        }

        let Span { start, end } = kv::key::index_span(domicile, table.id, table.descriptor.primary.id);
        let (reached, _) = watch::channel(Reached { next: start, rows: 0 });
        let pages = Pages {
            db,
            client: None,
            at: db.clock().now().to_timestamp(),
            page_rows: CLOSED_PAGE_ROWS,
            work: Runs::new(Arc::new(fill)),
            stride: Stride::InRouter,
            meter: &report.meter,
            reached: &reached,
            end,
        };
        txn::history::keep(db, pages.at, Box::pin(pages.run())).await
    })
}

async fn hides_keys(cx: &Context, domicile: DomicileId) -> SqlResult<bool> {
    Ok(cx.domicile(domicile).await?.is_some_and(|row| row.hides_keys))
}

/// Checks the searched exclusion constraints among the filled indexes.
///
/// # Errors
/// 23P01.
pub async fn check_exclusions(worker: &Worker, kind: &dyn JobKind, fill: &Fill) -> SqlResult<()> {
    if !fill.has_searched() {
        return Ok(());
    }
    // A writer may have searched for rivals before their entries were there.
    worker.outwait_writers(fill.table.id).await?;

    let cx = &worker.cx;
    let (mut confined, mut unconfined) = (Vec::new(), Vec::new());
    for domicile in fill.table.descriptor.primary.domiciles() {
        match hides_keys(cx, domicile).await? {
            true => confined.push(domicile),
            false => unconfined.push(domicile),
        }
    }
    if confined.is_empty() {
        return fill.refuse_conflicts(cx, None).await;
    }

    // Only routers inside the border may read confined entries, and they check them at the end of a pass.
    everywhere(worker, kind, confined).await?;
    for domicile in unconfined {
        fill.refuse_conflicts(cx, Some(domicile)).await?;
    }
    for Target { index, .. } in &fill.targets {
        if index.is_searched {
            fill.check_over_regions(cx, index).await?;
        }
    }
    Ok(())
}

/// Checks the keys that must differ between regions, once all of these are filled.
///
/// # Errors
/// 23505.
pub async fn check_over_regions(worker: &Worker, table_id: u32, fill: &Fill) -> SqlResult<()> {
    let targets: Vec<usize> = (0..fill.targets.len()).filter(|at| fill.targets[*at].over_regions).collect();
    if !targets.is_empty() {
        // A writer may have looked into another region before that was filled.
        worker.outwait_writers(table_id).await?;
    }

    for target in targets {
        fill.check_over_regions(&worker.cx, &fill.targets[target].index).await?;
    }
    Ok(())
}

/// A `Fill` on its way to a cell. It brings the descriptor, because the table's may not have been committed.
#[derive(Clone, PartialEq, Message)]
struct SentFill {
    #[prost(uint32, tag = "1")]
    table_id: u32,
    #[prost(message, required, tag = "2")]
    table: TableDescriptor,
    #[prost(uint32, repeated, tag = "3")]
    index_ids: Vec<u32>,
    #[prost(message, optional, tag = "4")]
    client: Option<kv::Txn>,
    #[prost(uint32, tag = "5")]
    domicile_id: u32,
}

/// The work that `fill_in` has sent to a cell.
///
/// # Errors
/// This release cannot read it.
pub fn work_in_cell(sent: Bytes) -> SqlResult<Arc<dyn PageWork>> {
    let sent = SentFill::decode(sent)
        .map_err(|e| SqlError::internal(format!("the order to fill an index is malformed: {e}")))?;
    let table = TableRef { id: sent.table_id, version: 0, descriptor: Arc::new(sent.table) };
    let fill = Fill::of_indexes(&table, &sent.index_ids)?;
    if fill.targets.len() != sent.index_ids.len() {
        return Err(SqlError::internal("the order to fill an index lacks its descriptor"));
    }

    Ok(Runs::in_cell(Arc::new(Fill {
        client: sent.client,
        domicile: Some(DomicileId(sent.domicile_id)),
        ..fill
    })))
}

struct Target {
    index: IndexEntry,
    /// Positions that a new primary key needs filled.
    not_null: Vec<usize>,
    unique: bool,
    /// Each key includes that of its row.
    is_uncontested: bool,
    /// Its keys must differ between the regions, too, and nothing that exists says that they do.
    over_regions: bool,
}

impl Target {
    fn new(build: &BuildIndex, table: &TableRef, index: &IndexDescriptor) -> SqlResult<Target> {
        let (entry, table) = (IndexEntry::new(table, index)?, &table.descriptor);
        let is_primary = table.new_primary.as_ref().is_some_and(|p| p.id == index.id);
        let unique = entry.unique && !table.is_kept_apart(index);
        // SET LOCALITY keeps the primary key, and with it what is known of it.
        let is_known = is_primary && build.old_locality.is_some() && !table.primary.may_repeat_keys;
        let key = entry.codec.declared_columns().iter().map(|k| k.position);
        Ok(Target {
            not_null: if is_primary { key.collect() } else { Vec::new() },
            unique,
            is_uncontested: !entry.unique && !is_primary,
            over_regions: unique && !is_known && entry.over_regions,
            index: entry,
        })
    }
}

pub struct Fill {
    table: TableRef,
    source: IndexCodec,
    targets: Vec<Target>,
    /// The open transaction whose rows count, too.
    client: Option<kv::Txn>,
    /// Where the rows of this pass lie.
    domicile: Option<DomicileId>,
}

/// An entry to be written, and the stored row that it is of.
struct Entry {
    key: Key,
    value: Bytes,
    row: Key,
}

/// A key of a unique index, and the rows that may have a right to it.
type Claims = BTreeMap<Key, Vec<Key>>;

impl Build for Fill {
    fn encode(&self, rows: &[Row], _: Timestamp, out: &mut Encoded) -> SqlResult<()> {
        self.decode(rows, &mut |_, row| {
            self.targets
                .iter()
                .enumerate()
                .try_for_each(|(number, target)| out.push(number, &target.index, row))
        })
    }

    fn values(&self) -> Values {
        Values::Using(Arc::new(ColumnIds { ids: self.source.value_ids(&self.wanted_columns()) }))
    }

    fn for_cell(&self) -> Option<Bytes> {
        // Routers fill an index that takes the rows to other domiciles.
        let TableDescriptor { primary, new_primary, .. } = &*self.table.descriptor;
        if new_primary.as_ref().is_some_and(|new| new.domiciles() != primary.domiciles()) {
            return None;
        }

        let sent = SentFill {
            table_id: self.table.id,
            table: (*self.table.descriptor).clone(),
            index_ids: self.targets.iter().map(|target| target.index.id).collect(),
            client: self.client.clone(),
            domicile_id: self.domicile?.0,
        };
        Some(sent.encode_to_vec().into())
    }

    /// Settles the keys of a unique index at which the block's ranges have found something else.
    fn write(
        self: Arc<Self>,
        db: Db,
        target: usize,
        block: Ingest,
        at: Timestamp,
    ) -> BoxFuture<'static, SqlResult<()>> {
        Box::pin(async move {
            let Target { unique, is_uncontested, .. } = self.targets[target];
            let contested = db.ingest(Ingest { is_uncontested, ..block.clone() }, at).await?;
            let Some(written) = block.block.filter(|_| unique && !contested.is_empty()) else {
                return Ok(());
            };

            let fill = self.clone();
            let claims = runtime::background::Class::Background
                .run(move || fill.claims(target, &written, contested))
                .await?;
            self.settle(&db, target, claims).await
        })
    }
}

impl Fill {
    /// `None`: there is nothing to fill any more.
    pub fn new(table: TableDescriptor, build: &BuildIndex) -> SqlResult<Option<Fill>> {
        let (table_id, index_id) = (build.table_id, build.index_id);
        let Some(index) = table.index(index_id) else {
            return Ok(None); // an earlier worker has swapped it in
        };
        if table.primary.id == index_id || index.is_public() {
            return Ok(None);
        }
        let source = IndexCodec::new(table_id, &table, &table.primary)?;
        let table = TableRef { id: table_id, version: 0, descriptor: Arc::new(table) };
        let wanted = table.descriptor.all_indexes().filter(|i| i.id == index_id || i.primary_id == index_id);
        let targets = wanted.map(|index| Target::new(build, &table, index)).collect::<SqlResult<Vec<_>>>()?;
        Ok(Some(Fill { table, source, targets, client: None, domicile: None }))
    }

    /// For indexes in whatever state.
    pub fn of_indexes(table: &TableRef, ids: &[u32]) -> SqlResult<Fill> {
        let (build, table) = (BuildIndex { table_id: table.id, ..Default::default() }, table.clone());
        let source = IndexCodec::new(table.id, &table.descriptor, &table.descriptor.primary)?;
        let wanted = table.descriptor.all_indexes().filter(|index| ids.contains(&index.id));
        let targets = wanted.map(|index| Target::new(&build, &table, index)).collect::<SqlResult<_>>()?;
        Ok(Fill { table, source, targets, client: None, domicile: None })
    }

    fn has_searched(&self) -> bool {
        self.targets.iter().any(|target| target.index.is_searched)
    }

    async fn refuse_conflicts(&self, cx: &Context, only: Option<DomicileId>) -> SqlResult<()> {
        let at = cx.now();
        let reader =
            cx.db.begin(TxnOptions { name: "exclusion".into(), start: Some(at), ..Default::default() });
        for Target { index, .. } in &self.targets {
            if index.is_searched {
                let swept = Box::pin(exclusion::refuse_conflicts(&reader, &self.table, index, only));
                txn::history::keep(&cx.db, at, swept).await?;
            }
        }
        Ok(())
    }

    fn claims(&self, target: usize, written: &Block, mut contested: Vec<Contested>) -> SqlResult<Claims> {
        contested.sort_by(|a, b| a.key.cmp(&b.key));
        let (mut entries, mut claims) = (written.iter(), Claims::new());
        for found in contested {
            let own = entries.find(|(key, _)| found.key == *key);
            let own = own.and_then(|(_, version)| {
                kv::mvcc::decode_version(&written.entries.slice_ref(version)).ok()?
            });
            let own =
                own.ok_or_else(|| SqlError::internal("a range has named a key that was not ingested"))?;
            for value in [own].into_iter().chain(found.other) {
                claims.entry(found.key.clone()).or_default().push(self.owner(target, &found.key, &value)?);
            }
        }
        Ok(claims)
    }

    /// Says for each column whether a target needs it.
    fn wanted_columns(&self) -> Vec<bool> {
        let is_wanted = |at: usize| self.targets.iter().any(|target| target.index.codec.depends_on(at));
        (0..self.table.descriptor.columns.len()).map(is_wanted).collect()
    }

    /// Gives `each` the columns that the targets need.
    fn decode(&self, rows: &[Row], each: &mut impl FnMut(&Row, &[Datum]) -> SqlResult<()>) -> SqlResult<()> {
        let mut row = vec![Datum::Null; self.table.descriptor.columns.len()];
        let wanted = self.wanted_columns();
        let not_null: Vec<usize> = self.targets.iter().flat_map(|target| target.not_null.clone()).collect();

        for stored in rows {
            self.source.decode(&stored.key, &stored.value, &wanted, &mut row)?;
            if let Some(&at) = not_null.iter().find(|at| row[**at].is_null()) {
                return Err(contains_nulls(&self.table.descriptor, at));
            }
            each(stored, &row)?;
        }
        Ok(())
    }

    /// The stored row that an entry of a target is of.
    fn owner(&self, target: usize, key: &Key, value: &Bytes) -> SqlResult<Key> {
        let mut row = vec![Datum::Null; self.table.descriptor.columns.len()];
        let mut wanted = vec![false; row.len()];
        self.source.row_key().for_each(|p| wanted[p] = true);
        let codec = &self.targets[target].index.codec;
        codec.decode(key, value, &wanted, &mut row)?;
        let owner = self.source.encode_key(&row)?;
        if self.source.row_key().all(|position| codec.covers(position)) {
            return Ok(owner);
        }

        // A table that leaves REGIONAL BY ROW gets entries that name no region. This pass answers only for the rows of its own.
        let here = self.source.elsewhere(&owner).find(|key| kv::key::domicile_of(key).ok() == self.domicile);
        Ok(here.unwrap_or(owner))
    }

    /// Looks for keys that rows of two regions have. Whoever has written since all regions are filled has looked there himself.
    ///
    /// # Errors
    /// 23505.
    async fn check_over_regions(&self, cx: &Context, index: &IndexEntry) -> SqlResult<()> {
        let Some(found) = compare_regions::compare(cx, &self.table, index).await? else { return Ok(()) };
        let error = index.duplicated(&self.table, found.key.as_ref(), &EvalContext::default());
        Err(of_table(&self.table.descriptor, error))
    }

    /// Gives each key to the one row that has it now.
    ///
    /// # Errors
    /// 23505: there are two.
    async fn settle(self: &Arc<Self>, db: &Db, target: usize, claims: Claims) -> SqlResult<()> {
        let mut claims: Vec<(Key, Vec<Key>)> = claims.into_iter().collect();
        for (_, rows) in &mut claims {
            rows.sort_unstable();
            rows.dedup();
        }
        for lot in claims.chunks(SETTLED_TOGETHER) {
            let (me, lot) = (self.clone(), Arc::new(lot.to_vec()));
            let settled = db.run(Default::default(), move |txn| {
                let (me, lot) = (me.clone(), lot.clone());
                async move { me.settle_in(db, &txn, target, &lot).await }
            });
            if let Some(violation) = settled.await? {
                return Err(violation);
            }
        }
        Ok(())
    }
    async fn settle_in(
        &self,
        db: &Db,
        txn: &Transaction,
        target: usize,
        claims: &[(Key, Vec<Key>)],
    ) -> Result<Option<SqlError>, TxnError> {
        let keys: Vec<Key> = claims.iter().map(|c| c.0.clone()).collect();
        let rows: Vec<Key> = claims.iter().flat_map(|c| c.1.clone()).collect();
        let present = txn.get_many(&keys).await?;
        // A later writer of one of these rows writes its key too, so the read of the keys protects the commit.
        let reader =
            self.client.as_ref().map_or_else(|| txn.clone(), |client| db.begin_as(client, txn.read_ts()));
        let mut stored = reader.get_many(&rows).await?.into_iter();
        for ((key, rows), entry) in claims.iter().zip(present) {
            let now = rows.iter().zip(stored.by_ref()).filter_map(|(k, v)| Some((k, v?)));
            let now: Vec<Row> = now.map(|(k, v)| Row { key: k.clone(), value: v }).collect();
            match self.settle_key(target, key, &now, entry.as_ref()) {
                Ok(None) => {}
                Ok(Some(value)) => txn.put(key.clone(), value).await?,
                Err(violation) => return Ok(Some(violation)),
            }
        }
        Ok(None)
    }
    /// The entry that is missing at `key`, if one is; `rows` are those that had the key once, as they are now.
    fn settle_key(
        &self,
        target: usize,
        key: &Key,
        rows: &[Row],
        present: Option<&Bytes>,
    ) -> SqlResult<Option<Bytes>> {
        let (index, mut entries) = (&self.targets[target].index, Vec::new());
        self.decode(rows, &mut |stored, row| {
            let own = index.entries(row)?.into_iter();
            entries.extend(own.map(|(key, value)| Entry { key, value, row: stored.key.clone() }));
            Ok(())
        })?;

        entries.retain(|e| e.key == *key);
        match (&entries[..], present) {
            ([], _) => Ok(None),
            ([one], None) => Ok(Some(one.value.clone())),
            ([one], Some(there)) if self.owner(target, key, there)? == one.row => Ok(None),
            _ => Err(self.duplicate(target, key)),
        }
    }
    fn duplicate(&self, target: usize, key: &Key) -> SqlError {
        let index = &self.targets[target].index;
        of_table(&self.table.descriptor, index.duplicated(&self.table, Some(key), &EvalContext::default()))
    }
}
