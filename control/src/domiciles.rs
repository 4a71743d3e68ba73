//! Makes domiciles: picks cells for the first range, seeds its replicas, writes the domicile's row.

use crate::error::{ControlError, ControlResult};
use crate::network::Network;
use crate::registry;
use async_trait::async_trait;
use catalog::moves::RangeCounts;
use cell::placement::{CellState, Standing, survives};
use futures::StreamExt as _;
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use kv::reply::RangeInfoReply;
use kv::request::{Get, SYSTEM_PRINCIPAL};
use kv::{
    BatchRequest, CellDescriptor, DomicileDescriptor, DomicileId, Header, RangeDescriptor, ReplicaDescriptor,
    ReplicaKind, Request, StoreId, SurvivalGoal, key,
};
use kv_client::CellTransport;
use prost::Message;
use proto::wire;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use txn::Db;

/// Voters of a range.
pub const VOTERS: usize = 3;
/// The id of the system domicile's first range.
pub(crate) const ROOT_RANGE: u64 = 1;
/// How long a range may take to say where it lies.
const RANGE_ANSWER_MS: u64 = 2_000;
/// How long a cell may take to acknowledge a restriction.
const ANNOUNCEMENT_MS: u64 = 3_000;
const ASKED_AT_ONCE: usize = 32;

/// Seeds a replica of a new range on a store; idempotent by range id.
#[async_trait]
pub trait RangeSeeder: Send + Sync {
    async fn seed(&self, store: StoreId, range: RangeDescriptor) -> ControlResult<()>;
    /// Tells of cells that may have joined a moment ago.
    fn meet(&self, _cells: &[CellDescriptor]) {}
}

/// Seeds replicas by asking their cells.
pub struct RemoteSeeder(pub Arc<dyn Network>);

#[async_trait]
impl RangeSeeder for RemoteSeeder {
    async fn seed(&self, store: StoreId, range: RangeDescriptor) -> ControlResult<()> {
        let book = self.0.book();
        let address = book.cell(store).ok_or(ControlError::UnknownAddress(store))?.address;
        let members = range.replicas.iter().filter_map(|replica| book.cell(replica.store()));
        let request = wire::CreateRangeRequest {
            range: range.encode_to_vec().into(),
            cluster_id: book.cluster_id(),
            cells: members.map(|c| c.encode_to_vec().into()).collect(),
            store_id: store.0,
            ..Default::default()
        };

        let seeded = self.0.create_range(&address, request).await;
        seeded.map_err(|error| ControlError::Peer { address, error })
    }

    fn meet(&self, cells: &[CellDescriptor]) {
        cells.iter().for_each(|cell| self.0.book().learn(cell.clone()));
    }
}

/// The first range of a domicile on the given stores, the first of which leads first.
pub(crate) fn first_range(range_id: u64, domicile: DomicileId, stores: &[StoreId]) -> RangeDescriptor {
    let replicas = (1u64..)
        .zip(stores)
        .map(|(replica_id, store)| ReplicaDescriptor {
            replica_id,
            store_id: store.0,
            kind: ReplicaKind::Voter as i32,
            is_witness: false,
        })
        .collect();
    RangeDescriptor {
        range_id,
        generation: 1,
        span: key::domicile_span(domicile),
        replicas,
        next_replica_id: stores.len() as u64 + 1,
        domicile_id: domicile.0,
        wishes: None,
        end_made_at: 0,
        frozen: None,
    }
}

/// The cells in the order in which equally good ones are chosen: within a region and between regions it rotates by `turn`, so
/// that new ranges spread.
fn in_turn(cells: &[CellDescriptor], turn: usize) -> Vec<CellState> {
    let mut regions: BTreeMap<&str, Vec<&CellDescriptor>> = BTreeMap::new();
    for cell in cells {
        regions.entry(&cell.region).or_default().push(cell);
    }
    for cells in regions.values_mut() {
        cells.sort_by_key(|c| (&c.zone, c.store_id));
        let by = turn % cells.len();
        cells.rotate_left(by);
    }
    let mut lists: Vec<Vec<&CellDescriptor>> = regions.into_values().collect();
    if !lists.is_empty() {
        let by = turn % lists.len();
        lists.rotate_left(by);
    }
    let state = |c: &CellDescriptor| CellState {
        store: StoreId(c.store_id),
        region: c.region.clone(),
        zone: c.zone.clone(),
        standing: Standing::Live,
        is_witness: c.is_witness,
        class: c.class.clone(),
    };
    lists.into_iter().flatten().map(state).collect()
}

/// Picks cells that are live for a new range as its domicile wants it; the first should lead first.
///
/// # Errors
/// There are too few where they should be; the text says what to do.
fn pick(cells: &[CellDescriptor], turn: usize, wanted: &DomicileDescriptor) -> ControlResult<Vec<StoreId>> {
    let held = cells.iter().map(|c| (StoreId(c.store_id), c.replica_count as usize)).collect();
    cell::placement::place(&in_turn(cells, turn), held, wanted).map_err(ControlError::NoPlace)
}

/// As `pick`. A domicile that names no number of voters gets the `usual` one if there are enough cells.
fn first_stores(
    cells: &[CellDescriptor],
    turn: usize,
    wanted: &DomicileDescriptor,
    usual: u32,
) -> ControlResult<Vec<StoreId>> {
    let with = |voters| pick(cells, turn, &DomicileDescriptor { voters, ..wanted.clone() });
    match wanted.voters {
        0 => with(usual).or_else(|_| with(VOTERS as u32)),
        voters => with(voters),
    }
}

/// What the system's own ranges and databases without regions want.
fn anywhere(name: String, voters: usize) -> DomicileDescriptor {
    DomicileDescriptor { voters: voters as u32, ..DomicileDescriptor::anywhere(name) }
}

/// The row of the system domicile in a new cluster.
pub fn system_domicile() -> DomicileDescriptor {
    DomicileDescriptor {
        domicile_id: DomicileId::SYSTEM.0,
        version: 1,
        ..anywhere("system".to_owned(), VOTERS)
    }
}

/// The first range of a new cluster, on some of its cells.
///
/// # Errors
/// There are too few cells.
pub fn root_range(cells: &[CellDescriptor]) -> ControlResult<RangeDescriptor> {
    Ok(first_range(ROOT_RANGE, DomicileId::SYSTEM, &pick(cells, 0, &system_domicile())?))
}

/// Seeds all replicas of a range.
///
/// # Errors
/// A store did not answer: call again, it is idempotent.
pub fn seed_everywhere<'a>(
    seeder: &'a dyn RangeSeeder,
    range: &'a RangeDescriptor,
) -> BoxFuture<'a, ControlResult<()>> {
    Box::pin(async move {
        let all = range.replicas.iter().map(|r| seeder.seed(r.store(), range.clone()));
        futures::future::try_join_all(all).await.map(drop)
    })
}

fn region_of<'a>(cells: &'a [CellState], replica: &ReplicaDescriptor) -> Option<&'a String> {
    cells.iter().find(|cell| cell.store == replica.store()).map(|cell| &cell.region)
}

/// Whether every replica is in a permitted region, and none is being added or removed.
fn is_within_border(cells: &[CellState], range: &RangeDescriptor, domicile: &DomicileDescriptor) -> bool {
    let permits = |replica: &ReplicaDescriptor| {
        domicile.regions.is_empty()
            || region_of(cells, replica).is_some_and(|region| domicile.regions.contains(region))
    };
    !range.is_changing() && range.replicas.iter().all(permits)
}

pub(crate) fn meets_goal(
    cells: &[CellState],
    range: &RangeDescriptor,
    domicile: &DomicileDescriptor,
) -> bool {
    let (goal, voters) = (domicile.survival(), range.replicas.iter().filter(|r| r.votes()).count());
    voters >= goal.voters().unwrap_or(0) as usize
        && (goal != SurvivalGoal::Region || survives(cells, range).a_region)
}

/// Makes domiciles over the cells that are known.
pub struct Domiciles {
    pub db: Db,
    pub transport: Arc<dyn CellTransport>,
    pub seeder: Arc<dyn RangeSeeder>,
}

impl Domiciles {
    /// Whether each copy of a domicile's ranges lies in a region that it permits, and none comes or goes now.
    ///
    /// # Errors
    /// The system domicile or one of the ranges does not answer.
    pub fn is_at_home(&self, id: DomicileId) -> BoxFuture<'_, ControlResult<bool>> {
        Box::pin(async move {
            let Some(domicile) = registry::domicile(&self.db, id).await? else { return Ok(true) };
            let cells = in_turn(&self.cells().await?, 0);
            let mut asked = self.ask_ranges(registry::ranges(&self.db, id).await?);
            while let Some(info) = asked.next().await {
                if !is_within_border(&cells, &info?.range, &domicile) {
                    return Ok(false);
                }
            }
            Ok(true)
        })
    }

    /// Counts the ranges of a domicile, and those that meet its border and goal and have their non-voters.
    ///
    /// # Errors
    /// The system domicile or one of the ranges does not answer.
    pub fn count_settled(&self, id: DomicileId) -> BoxFuture<'_, ControlResult<RangeCounts>> {
        Box::pin(async move {
            let mut counts = RangeCounts::default();
            let Some(domicile) = registry::domicile(&self.db, id).await? else { return Ok(counts) };
            let cells = in_turn(&self.cells().await?, 0);

            // One cell stands for each region that should have a replica and can take one.
            let mut readers = in_turn(&self.usable_cells().await?, 0);
            readers.retain(|cell| domicile.non_voters && domicile.regions.contains(&cell.region));
            readers.retain(|cell| !cell.is_witness && !cell.is_columnar());
            readers.dedup_by(|a, b| a.region == b.region);

            let mut asked = self.ask_ranges(registry::ranges(&self.db, id).await?);
            while let Some(info) = asked.next().await {
                let range = info?.range;
                let is_served = |reader: &CellState| {
                    range.replicas.iter().any(|replica| region_of(&cells, replica) == Some(&reader.region))
                };
                let is_settled = is_within_border(&cells, &range, &domicile)
                    && meets_goal(&cells, &range, &domicile)
                    && readers.iter().all(is_served);
                counts.settled += u64::from(is_settled);
                counts.total += 1;
            }
            Ok(counts)
        })
    }

    /// Asks the ranges for their descriptors, because their addressing rows may lag.
    pub(crate) fn ask_ranges(
        &self,
        ranges: Vec<RangeDescriptor>,
    ) -> BoxStream<'_, ControlResult<RangeInfoReply>> {
        let ask =
            move |range: RangeDescriptor| registry::range_info(&self.db, range.span.start, RANGE_ANSWER_MS);
        futures::stream::iter(ranges).map(ask).buffered(ASKED_AT_ONCE).boxed()
    }

    /// Makes each cell read the rows of newly restricted domiciles, so that it stops looking up their ranges from abroad. A cell that
    /// does not answer, or runs release 0.9, stops when its cached rows expire. Returns whether all cells have answered.
    pub fn announce_restriction<'a>(&'a self, ids: &'a [DomicileId]) -> BoxFuture<'a, bool> {
        let tell = move |cell: CellDescriptor| async move {
            // Without a range in the header, the cell routes the batch itself.
            let header = Header {
                version: kv::WIRE_VERSION,
                principal: SYSTEM_PRINCIPAL.to_owned(),
                now: self.db.clock().now(),
                timeout_ms: ANNOUNCEMENT_MS,
                ..Default::default()
            };
            let gets: Vec<Request> =
                ids.iter().map(|id| Request::Get(Get { key: key::domicile_row(*id), lock: 0 })).collect();

            let store = StoreId(cell.store_id);
            let sent = self.transport.send(store, BatchRequest::new(header, gets));
            if !matches!(tokio::time::timeout(Duration::from_millis(ANNOUNCEMENT_MS), sent).await, Ok(Ok(_)))
            {
                tracing::warn!(%store, "a cell has not acknowledged a restriction, and follows it when its cache expires");
                return false;
            }
            true
        };
        let answers = futures::stream::iter(self.transport.cells()).map(tell).buffer_unordered(ASKED_AT_ONCE);
        Box::pin(answers.fold(true, |all, has_answered| std::future::ready(all && has_answered)))
    }

    /// All cells, by the registry; in a process that has them all there is none.
    async fn cells(&self) -> ControlResult<Vec<CellDescriptor>> {
        let cells = registry::cells(&self.db).await?;
        Ok(if cells.is_empty() { self.transport.cells() } else { cells })
    }

    /// Cells that may get new ranges.
    ///
    /// # Errors
    /// The system domicile does not answer.
    pub async fn usable_cells(&self) -> ControlResult<Vec<CellDescriptor>> {
        let mut cells = registry::cells(&self.db).await?;
        if cells.is_empty() {
            return Ok(self.transport.cells());
        }
        let now = self.db.clock().now().to_timestamp();
        let orders = registry::orders(&self.db).await?;
        let stays = |c: &CellDescriptor| !orders.contains_key(&StoreId(c.store_id));
        cells.retain(|c| !registry::is_silent(c, now) && !c.disk_full && stays(c));
        Ok(cells)
    }

    /// Voters of a range where nobody has said another number.
    ///
    /// # Errors
    /// The system domicile does not answer.
    pub async fn usual_voters(&self) -> ControlResult<u32> {
        let cluster = registry::cluster(&self.db).await?;
        Ok(cluster.map(|c| c.voters).filter(|n| *n > 0).unwrap_or(VOTERS as u32))
    }

    /// A new domicile as `wanted` says, but for its id, with its first range, ready to be written: its voters lie where they
    /// should from the first moment, non-voters follow by the placement driver. Without a number of voters it gets the
    /// cluster's, as soon as there are cells for them.
    ///
    /// # Errors
    /// `NoPlace`: there are too few cells where they should be. Others: one of them does not answer.
    pub fn make_domicile(&self, wanted: DomicileDescriptor) -> BoxFuture<'_, ControlResult<DomicileId>> {
        Box::pin(async move {
            let cells = self.usable_cells().await?;
            self.seeder.meet(&cells);
            let number: u32 = registry::next_number(&self.db, key::domicile_id_counter()).await?;
            let (turn, usual) = (number as usize, self.usual_voters().await?);
            let stores = first_stores(&cells, turn, &wanted, usual)?;

            let id = DomicileId(number + DomicileId::FIRST_USER.0 - 1);
            let range_id = registry::next_number::<u64>(&self.db, key::range_id_counter()).await?
                + key::RANGE_ID_FIRST
                - 1;
            let mut range = first_range(range_id, id, &stores);
            for replica in &mut range.replicas {
                replica.is_witness =
                    cells.iter().any(|cell| cell.store_id == replica.store_id && cell.is_witness);
            }
            seed_everywhere(&*self.seeder, &range).await?;

            // The leaseholder publishes the row too; it is written here so that the domicile can be used at once.
            self.db.put(key::root(id), range.encode_to_vec()).await?;
            let voters = if wanted.voters == 0 { usual } else { wanted.voters };
            let domicile = DomicileDescriptor { domicile_id: id.0, voters, version: 1, ..wanted };
            // Last: whoever reads it asks the range.
            self.db.put(key::domicile_row(id), domicile.encode_to_vec()).await?;
            Ok(id)
        })
    }

    /// # Errors
    /// `NoPlace`: `make_domicile` would find too few cells now.
    pub async fn check_cells(&self, wanted: &DomicileDescriptor) -> ControlResult<()> {
        first_stores(&self.usable_cells().await?, 0, wanted, self.usual_voters().await?).map(drop)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cells() -> Vec<CellDescriptor> {
        let mut out = Vec::new();
        for (r, region) in ["a", "b", "c"].iter().enumerate() {
            for zone in 0..3u64 {
                out.push(CellDescriptor {
                    store_id: r as u64 * 3 + zone + 1,
                    region: (*region).into(),
                    zone: format!("{region}-{zone}"),
                    ..Default::default()
                });
            }
        }
        out
    }

    #[test]
    fn each_region_gets_one_and_turns_rotate_over_its_cells() {
        let mut seen = std::collections::BTreeSet::new();
        for turn in 0..3 {
            let picked = pick(&cells(), turn, &anywhere(String::new(), VOTERS)).unwrap();
            let regions: std::collections::BTreeSet<u64> = picked.iter().map(|s| (s.0 - 1) / 3).collect();
            assert_eq!(regions.len(), 3);
            seen.extend(picked);
        }
        assert_eq!(seen.len(), 9, "three ranges use all nine cells");
    }

    #[test]
    fn too_few_cells_are_refused() {
        let refused = |cells: &[CellDescriptor], wanted: DomicileDescriptor| {
            pick(cells, 0, &wanted).unwrap_err().to_string()
        };
        let any = anywhere(String::new(), VOTERS);
        assert_eq!(
            refused(&cells()[..2], any.clone()),
            "a range needs 3 cells that have room and answer, and there are 2 in \"a\"; start more cells"
        );
        let at_home = DomicileDescriptor { home_region: "b".into(), ..any.clone() };
        assert_eq!(
            refused(&cells()[..5], at_home),
            "3 voters must lie in region \"b\", where 2 cells have room and answer; start 1 more there, or choose another home region"
        );
        let survival = SurvivalGoal::Region as i32;
        let regions = vec!["a".into(), "b".into()];
        assert_eq!(
            refused(&cells(), DomicileDescriptor { survival, regions, voters: 5, ..any }),
            "to survive the loss of a region, at most 2 of 5 voters may lie in one, and the cells that have room and answer are 3 in \"a\", 3 in \"b\"; start more cells, or add a region"
        );
    }

    #[test]
    fn the_home_region_leads_first_and_nothing_lies_where_it_may_not() {
        let regions = vec!["a".into(), "b".into(), "c".into()];
        let home_region = "c".to_owned();
        let survival = SurvivalGoal::Region as i32;
        let wanted = DomicileDescriptor { voters: 5, regions, home_region, survival, ..Default::default() };
        for turn in 0..9 {
            let region = |s: &StoreId| (s.0 - 1) / 3;
            let picked: Vec<u64> = pick(&cells(), turn, &wanted).unwrap().iter().map(region).collect();
            assert_eq!(picked[..2], [2, 2], "two of five at home, and first");
            let zone = DomicileDescriptor { voters: 3, survival: 0, ..wanted.clone() };
            assert!(pick(&cells(), turn, &zone).unwrap().iter().all(|s| region(s) == 2));
        }
    }

    #[test]
    fn six_voters_lie_two_in_each_zone_or_nowhere() {
        let cell = |(store_id, zone): (u64, char)| CellDescriptor {
            store_id,
            region: "a".to_owned(),
            zone: zone.to_string(),
            ..Default::default()
        };
        let in_zones = |zones: &str| (1..).zip(zones.chars()).map(cell).collect::<Vec<_>>();
        let survival = SurvivalGoal::ZoneAndNode as i32;
        let wanted = DomicileDescriptor { voters: 6, survival, ..Default::default() };

        for turn in 0..8 {
            let mut stores = pick(&in_zones("xxxxyyzz"), turn, &wanted).unwrap();
            stores.sort();
            assert_eq!(stores[2..], [5, 6, 7, 8].map(StoreId));
        }
        let refusal = pick(&in_zones("xxxxyyyz"), 0, &wanted).unwrap_err().to_string();
        assert!(refusal.contains("two cells in each of three zones"), "{refusal}");
    }
}
