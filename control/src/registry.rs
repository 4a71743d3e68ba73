//! What a cluster says of itself in the system domicile: its version and clock bound, and a row for each cell.

use crate::error::{ControlError, ControlResult, decode};
use bytes::Bytes;
use catalog::ClusterVersion;
use cell::node::Cell;
use kv::{
    BatchRequest, CellDescriptor, DomicileDescriptor, DomicileId, Header, Key, KvError, RangeDescriptor,
    Reply, Request, Span, StoreId, Timestamp, key,
    reply::RangeInfoReply,
    request::{LookupRange, RangeInfo, WaitPolicy},
};
use prost::Message;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use txn::{Db, ScanOptions};

/// Between two heartbeats of a cell.
pub const HEARTBEAT_EVERY: Duration = Duration::from_secs(3);
/// A cell whose last heartbeat is older is silent: it gets no new ranges.
const SILENT_AFTER_NS: u64 = 10_000_000_000;
/// Cells that are read at once; more than a cluster of this version may have.
const CELLS_MAX: u64 = 10_000;
/// Leases that a heartbeat names. The placement driver moves only these.
const LEASES_TOLD_MAX: usize = 512;
/// Descriptors that one look-up brings.
const LOOKUP_RANGES_MAX: u32 = 256;
/// How long a question may take that any replica answers.
const ANY_REPLICA_MS: u64 = 1_500;

/// The cluster's row: written last by `init`, so that a cluster without one is not finished.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct ClusterRow {
    /// Hexadecimal.
    #[prost(string, tag = "1")]
    pub cluster_id: String,
    /// `major.minor`: older binaries are refused. The catalog follows it when an upgrade is finished (`upgrade`).
    #[prost(string, tag = "2")]
    pub version: String,
    /// The bound between any two clocks, in milliseconds.
    #[prost(uint64, tag = "3")]
    pub max_offset_ms: u64,
    /// Voters of a range in new domiciles; 0: the usual number.
    #[prost(uint32, tag = "4")]
    pub voters: u32,
}

fn cluster_key() -> Key {
    catalog::reserved::setting_key("meridian.cluster")
}

/// The counter of store ids. (1 counts range ids, 2 domicile ids.)
pub fn store_id_counter() -> Key {
    key::system_row(key::TABLE_SEQUENCE, 3)
}

/// Takes the next number of a counter.
pub(crate) async fn next_number<N: TryFrom<i64>>(db: &Db, counter: Key) -> ControlResult<N> {
    N::try_from(db.increment(counter, 1).await?).map_err(|_| ControlError::Corrupt("a counter of ids"))
}

/// Completes the row of a cell by what the cell holds now.
pub fn with_counts(row: CellDescriptor, cell: &Cell) -> CellDescriptor {
    let awake = cell.awake_replicas();
    let leased = || awake.iter().filter(|replica| replica.holds_lease());
    let count = |n: usize| u32::try_from(n).unwrap_or(u32::MAX);
    CellDescriptor {
        replica_count: count(cell.replica_count()),
        lease_count: count(leased().count()),
        leased_ranges: leased().take(LEASES_TOLD_MAX).map(|replica| replica.range_id().0).collect(),
        used_bytes: cell.replica_bytes(),
        load: cell.load().map(Box::new),
        damage: cell.damage().map(Box::new),
        snapshot_bytes_per_second: cell.snapshot_bytes_per_second(),
        changes_max: count(cell.changes_max()),
        ..row
    }
}

/// The version of this binary.
pub fn binary_version() -> &'static str {
    env!("CARGO_PKG_VERSION")
}

/// A binary works in a cluster of its own version and of the ten before, so that the data of every release opens.
///
/// # Errors
/// It does not: the text names both versions.
pub fn compatible(binary: &str, cluster: &str) -> Result<(), String> {
    let (Some(b), Some(c)) = (ClusterVersion::parse(binary), ClusterVersion::parse(cluster)) else {
        return Err(format!("version {binary:?} or {cluster:?} is not major.minor"));
    };
    if b.major == c.major && matches!(b.minor.checked_sub(c.minor), Some(0..=10)) {
        return Ok(());
    }
    Err(format!(
        "binary of version {binary} does not fit a cluster of version {cluster}; it must be of the same or one of the next ten"
    ))
}

/// The cluster's version in a refusal by `compatible`, which every release words alike.
pub(crate) fn version_in_refusal(why: &str) -> Option<&str> {
    Some(why.split_once("does not fit a cluster of version ")?.1.split_once(';')?.0)
}

/// Checks a process against the cluster.
///
/// # Errors
/// What does not fit, by name.
pub fn check(row: &ClusterRow, binary: &str, max_offset_ms: u64) -> Result<(), String> {
    compatible(binary, &row.version)?;
    if row.max_offset_ms != max_offset_ms {
        return Err(format!(
            "--max-offset-ms {max_offset_ms} is not the cluster's: start with --max-offset-ms {}",
            row.max_offset_ms
        ));
    }
    Ok(())
}

/// The cluster's row, if `init` was completed.
///
/// # Errors
/// The system domicile does not answer.
pub async fn cluster(db: &Db) -> ControlResult<Option<ClusterRow>> {
    let row = db.get(cluster_key()).await?;
    row.map(|row| decode(&row, "the cluster's row")).transpose()
}

/// Writes the cluster's row.
///
/// # Errors
/// The system domicile does not answer.
pub async fn put_cluster(db: &Db, row: &ClusterRow) -> ControlResult<()> {
    Ok(db.put(cluster_key(), row.encode_to_vec()).await?)
}

/// Changes the cluster's row in one transaction, so that concurrent changes do not undo each other.
///
/// # Errors
/// The system domicile does not answer, or the row is missing or corrupt.
pub async fn change_cluster(
    db: &Db,
    change: impl Fn(ClusterRow) -> ClusterRow + Send + Sync,
) -> ControlResult<ClusterRow> {
    let change = &change;
    let changed = db.run(Default::default(), |txn| async move {
        let stored = txn.get(cluster_key()).await?;
        let row = stored.and_then(|bytes| ClusterRow::decode(bytes).ok()).map(change);
        if let Some(row) = &row {
            txn.put(cluster_key(), row.encode_to_vec()).await?;
        }
        Ok::<_, txn::TxnError>(row)
    });
    changed.await?.ok_or(ControlError::Corrupt("the cluster's row"))
}

/// Writes a cell's row.
///
/// # Errors
/// The system domicile does not answer.
pub async fn put_cell(db: &Db, cell: &CellDescriptor) -> ControlResult<()> {
    Ok(db.put(key::cell_row(StoreId(cell.store_id)), cell.encode_to_vec()).await?)
}

/// A cell's row.
///
/// # Errors
/// The system domicile does not answer, or the row is corrupt.
pub async fn cell(db: &Db, store: StoreId) -> ControlResult<Option<CellDescriptor>> {
    let row = db.get(key::cell_row(store)).await?;
    row.map(|row| decode(&row, "the row of a cell")).transpose()
}

/// Whether a cell of another process has not been heard for too long.
pub fn is_silent(cell: &CellDescriptor, now: Timestamp) -> bool {
    cell.heartbeat.add_ns(SILENT_AFTER_NS) < now
}

/// All cells, as they last said.
///
/// # Errors
/// The system domicile does not answer, or a row is corrupt.
pub async fn cells(db: &Db) -> ControlResult<Vec<CellDescriptor>> {
    let span = key::index_span(DomicileId::SYSTEM, key::TABLE_CELL, 1);
    let page = db.scan(span, ScanOptions { keys_max: CELLS_MAX, ..Default::default() }).await?;
    page.rows.iter().map(|row| decode(&row.value, "the row of a cell")).collect()
}

/// All domiciles but the abandoned ones.
///
/// # Errors
/// The system domicile does not answer, or a row is corrupt.
pub async fn domiciles(db: &Db) -> ControlResult<Vec<DomicileDescriptor>> {
    let mut all = all_domiciles(db).await?;
    all.retain(|domicile| !domicile.abandoned);
    Ok(all)
}

pub(crate) async fn all_domiciles(db: &Db) -> ControlResult<Vec<DomicileDescriptor>> {
    rows(db, domiciles_span()).await
}

fn domiciles_span() -> Span {
    key::index_span(DomicileId::SYSTEM, key::TABLE_DOMICILE, 1)
}

pub type DomicilesById = Arc<BTreeMap<DomicileId, DomicileDescriptor>>;

/// Keeps [`domiciles`] for whoever asks again and again. There may be thousands, and they seldom change.
#[derive(Default)]
pub struct KnownDomiciles {
    rows: DomicilesById,
    /// The rows hold all that was written up to here.
    as_of: Option<Timestamp>,
}

impl KnownDomiciles {
    /// Reads the rows again if one has changed, or one of the wishes that lie beside them. A write by a clock that runs ahead may show only at the next call.
    ///
    /// # Errors
    /// As [`domiciles`].
    pub async fn read(&mut self, db: &Db) -> ControlResult<DomicilesById> {
        let now = db.clock().now().to_timestamp();
        let watched = key::table_span(DomicileId::SYSTEM, key::TABLE_DOMICILE);
        match self.as_of.take() {
            Some(before) if db.is_unchanged(watched.clone(), before, now).await => {}
            _ => self.rows = Arc::new(domiciles(db).await?.into_iter().map(|row| (row.id(), row)).collect()),
        }

        self.as_of = Some(now);
        Ok(self.rows.clone())
    }
}

/// The first range of each domicile, as the root knows it.
pub(crate) async fn first_ranges(db: &Db) -> ControlResult<BTreeMap<DomicileId, RangeDescriptor>> {
    let all: Vec<RangeDescriptor> = rows(db, key::index_span(DomicileId::SYSTEM, key::TABLE_ROOT, 1)).await?;
    Ok(all.into_iter().map(|range| (range.domicile(), range)).collect())
}

/// A domicile's row.
///
/// # Errors
/// The system domicile does not answer, or the row is corrupt.
pub async fn domicile(db: &Db, id: DomicileId) -> ControlResult<Option<DomicileDescriptor>> {
    let row = db.get(key::domicile_row(id)).await?;
    row.map(|row| decode(&row, "the row of a domicile")).transpose()
}

/// The ranges of a domicile by its addressing rows, which may be a little old.
///
/// # Errors
/// The domicile does not answer, or a row is corrupt.
pub async fn ranges(db: &Db, domicile: DomicileId) -> ControlResult<Vec<RangeDescriptor>> {
    rows(db, key::index_span(domicile, key::TABLE_META, 1)).await
}

/// As [`ranges`], by look-ups, which any replica answers: also in its sleep, and when the voters are gone with their region.
///
/// # Errors
/// No replica of the domicile's first range answers, or the domicile hides more ranges than one look-up brings.
pub async fn look_up_ranges(db: &Db, domicile: DomicileId) -> ControlResult<Vec<RangeDescriptor>> {
    let (mut rest, mut ranges) = (key::domicile_span(domicile), Vec::new());
    while rest.start < rest.end {
        let request = LookupRange { key: rest.start.clone(), ranges_max: LOOKUP_RANGES_MAX };
        let Some(Reply::LookupRange(found)) = ask_any_replica(db, Request::LookupRange(request)).await?
        else {
            return Err(ControlError::Corrupt("the answer of a range"));
        };

        // An outline does not say where to go on, unless it is the last.
        let end_of = |range: &RangeDescriptor| match kv::outline::named(&range.span.start) {
            Some((_, _, span)) => Some(span.end).filter(|end| *end == rest.end),
            None => Some(range.span.end.clone()),
        };
        let next = found.ranges.last().and_then(end_of).filter(|end| *end > rest.start);
        rest.start = next.ok_or_else(|| KvError::unavailable("a range is not published yet"))?;
        ranges.extend(found.ranges);
    }
    Ok(ranges)
}

/// Changes a domicile's row under the lock that ALTER DATABASE takes too, and says whether `change` gave a new row.
///
/// # Errors
/// The system domicile does not answer, the row is missing or corrupt, or `change` fails.
pub(crate) async fn change_domicile<Change, Changed>(
    db: &Db,
    id: DomicileId,
    change: Change,
) -> ControlResult<bool>
where
    Change: Fn(DomicileDescriptor) -> Changed + Send + Sync,
    Changed: Future<Output = ControlResult<Option<DomicileDescriptor>>> + Send,
{
    let change = &change;
    let changed = db.run(Default::default(), |txn| async move {
        let stored = txn.get_for_update(key::domicile_row(id), WaitPolicy::Block).await?.value;
        let new = match stored.and_then(|bytes| DomicileDescriptor::decode(bytes).ok()) {
            Some(old) => change(DomicileDescriptor { version: old.version + 1, ..old }).await,
            None => Err(ControlError::Corrupt("the row of a domicile")),
        };
        if let Ok(Some(row)) = &new {
            txn.put(key::domicile_row(id), row.encode_to_vec()).await?;
        }
        Ok::<_, txn::TxnError>(new)
    });
    Ok(changed.await??.is_some())
}

/// What the leaseholder of a range says of it, which is newer than its addressing row. `key`: any of the range.
///
/// # Errors
/// It does not answer within `timeout_ms`.
pub async fn range_info(db: &Db, key: Key, timeout_ms: u64) -> ControlResult<RangeInfoReply> {
    let reply = db.send(vec![Request::RangeInfo(RangeInfo { key })], timeout_ms).await?;
    match reply.replies.into_iter().next().and_then(|r| r.reply) {
        Some(Reply::RangeInfo(info)) => Ok(info),
        _ => Err(ControlError::Corrupt("the answer of a range")),
    }
}

/// As [`range_info`], from the nearest replica. It neither wakes the range nor keeps it awake, and the lease may have ended.
///
/// # Errors
/// No replica answers in time.
pub async fn peek_at_range(db: &Db, key: Key) -> ControlResult<RangeInfoReply> {
    match ask_any_replica(db, Request::RangeInfo(RangeInfo { key })).await? {
        Some(Reply::RangeInfo(info)) => Ok(info),
        _ => Err(ControlError::Corrupt("the answer of a range")),
    }
}

async fn ask_any_replica(db: &Db, request: Request) -> ControlResult<Option<Reply>> {
    let header = Header {
        principal: kv::request::SYSTEM_PRINCIPAL.to_owned(),
        now: db.clock().now(),
        follower_read: true,
        timeout_ms: ANY_REPLICA_MS,
        ..Default::default()
    };
    let reply = db.sender().send(BatchRequest::new(header, [request])).await?;
    Ok(reply.replies.into_iter().next().and_then(|r| r.reply))
}

/// The first range of a domicile as the root knows it.
///
/// # Errors
/// The system domicile does not answer, or the row is corrupt.
pub async fn first_range(db: &Db, domicile: DomicileId) -> ControlResult<Option<RangeDescriptor>> {
    let row = db.get(key::root(domicile)).await?;
    row.map(|row| decode(&row, "the root's row of a domicile")).transpose()
}

/// Jobs, also those that have ended.
///
/// # Errors
/// The system domicile does not answer, or a row is corrupt.
pub async fn jobs(db: &Db) -> ControlResult<Vec<catalog::job::Job>> {
    // A job moves from the first span to the second, so this order misses none.
    let mut jobs: Vec<catalog::job::Job> = rows(db, catalog::reserved::jobs_span()).await?;
    jobs.append(&mut rows(db, catalog::reserved::JobIndex::Ended.span()).await?);
    jobs.sort_by_key(|job| job.id);
    jobs.dedup_by_key(|job| job.id);
    Ok(jobs)
}

pub(crate) async fn rows<M: Message + Default>(db: &Db, span: Span) -> ControlResult<Vec<M>> {
    let page = db.scan(span, ScanOptions::default()).await?;
    page.rows.iter().map(|row| decode(&row.value, "a system row")).collect()
}

/// Beside the cells' own rows, which they write themselves: what somebody has ordered.
const ORDER_INDEX: u32 = 2;

/// What a cell is to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// To become empty.
    Leave,
    /// It has become empty, and its store is never used again.
    Gone,
}

fn order_key(store: StoreId) -> Key {
    let mut out = key::index_prefix(DomicileId::SYSTEM, key::TABLE_CELL, ORDER_INDEX);
    kv::encoding::put_u64(&mut out, store.0);
    out.into()
}

/// Cells with an order.
///
/// # Errors
/// The system domicile does not answer.
pub async fn orders(db: &Db) -> ControlResult<BTreeMap<StoreId, Order>> {
    let span = key::index_span(DomicileId::SYSTEM, key::TABLE_CELL, ORDER_INDEX);
    orders_in(db.scan(span, ScanOptions::default()).await?)
}

/// As [`cells`] and [`orders`], at the timestamp of a reader.
///
/// # Errors
/// The system domicile does not answer, or a row is corrupt.
pub async fn cells_and_orders(
    reader: &txn::Transaction,
) -> ControlResult<(Vec<CellDescriptor>, BTreeMap<StoreId, Order>)> {
    let scan = |index| {
        reader.scan(key::index_span(DomicileId::SYSTEM, key::TABLE_CELL, index), ScanOptions::default())
    };
    let (cells, orders) = (scan(1).await?, scan(ORDER_INDEX).await?);
    let cells: ControlResult<_> =
        cells.rows.iter().map(|row| decode(&row.value, "the row of a cell")).collect();
    Ok((cells?, orders_in(orders)?))
}

fn orders_in(page: txn::ScanPage) -> ControlResult<BTreeMap<StoreId, Order>> {
    let mut out = BTreeMap::new();
    for row in page.rows {
        let order = match row.value.as_ref() {
            b"" => continue, // taken back
            b"1" => Order::Leave,
            b"2" => Order::Gone,
            _ => return Err(ControlError::Corrupt("the order of a cell")),
        };
        let store = key::split_prefix(&row.key)
            .and_then(|(_, _, _, mut columns)| kv::encoding::take_u64(&mut columns));
        out.insert(StoreId(store.map_err(|_| ControlError::Corrupt("the key of an order"))?), order);
    }
    Ok(out)
}

/// Gives an order to a cell; `None` takes it back.
///
/// # Errors
/// The system domicile does not answer.
pub async fn set_order(db: &Db, store: StoreId, order: Option<Order>) -> ControlResult<()> {
    let value: &[u8] = match order {
        None => b"",
        Some(Order::Leave) => b"1",
        Some(Order::Gone) => b"2",
    };
    Ok(db.put(order_key(store), value).await?)
}

/// 16 bytes as people read them.
pub fn hex(id: &[u8]) -> String {
    id.iter().map(|b| format!("{b:02x}")).collect()
}

/// Back from [`hex`].
///
/// # Errors
/// It is not hexadecimal.
pub fn unhex(text: &str) -> ControlResult<Bytes> {
    let byte = |at: usize| u8::from_str_radix(text.get(at..at + 2)?, 16).ok();
    let bytes: Option<Bytes> = (0..text.len()).step_by(2).map(byte).collect();
    bytes.ok_or(ControlError::Corrupt("the cluster id"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_binary_fits_its_own_cluster_version_and_the_ten_before() {
        assert_eq!(version_in_refusal(&compatible("0.13.0", "0.2").unwrap_err()), Some("0.2"));
        assert!(compatible(binary_version(), "0.1").is_ok(), "the first release can be upgraded");
        assert!(compatible("0.9.0", "0.10").is_err(), "versions compare as numbers");
        assert!(compatible("0.3.7", "0.3").is_ok());
        assert!(compatible("0.13.0", "0.3").is_ok());
        for (binary, cluster) in [("0.14.0", "0.3"), ("0.2.9", "0.3"), ("1.3.0", "0.3"), ("x", "0.3")] {
            assert!(compatible(binary, cluster).is_err(), "{binary} in {cluster}");
        }
    }

    #[test]
    fn a_cluster_id_is_read_as_it_was_written() {
        assert_eq!(unhex(&hex(&[0, 255, 16])).unwrap(), vec![0, 255, 16]);
        assert!(unhex("0g").is_err() && unhex("123").is_err() && unhex("é").is_err());
    }
}
