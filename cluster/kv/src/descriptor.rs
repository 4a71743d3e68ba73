//! What is known of a range, a cell and a domicile. A range's own descriptor is the authority; meta rows are hints.

pub mod damage;
pub mod load;
pub mod wishes;

use crate::{DomicileId, Key, RangeId, ReplicaId, Span, StoreId, Timestamp, key};
use damage::CellDamage;
use load::CellLoad;
use std::fmt;
use wishes::{ColumnarWish, TenantWish, Wishes};

/// What a replica counts for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum ReplicaKind {
    Voter = 0,
    /// Receives the log, does not vote yet.
    Learner = 1,
    /// Votes until the learners that came for it do.
    Leaving = 2,
    /// Receives the log for good and never votes: it serves reads of the past in its region.
    NonVoter = 3,
    /// Votes until the learners that came for it do; then it is a non-voter.
    Demoted = 4,
    /// A non-voter that does not have all data yet.
    Filling = 5,
    /// A non-voter that goes.
    Dropped = 6,
}

/// What may fail at once while reads and writes go on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum SurvivalGoal {
    /// A zone: with a home region, all voters lie there, in as many zones as there are.
    Zone = 0,
    /// A whole region: no region holds so many voters that the others are no majority.
    Region = 1,
    /// As `Zone`, with six voters of which no zone holds more than two. Each commit is on four, so it outlasts a zone and one more
    /// cell, though writes stop then. Since release 0.9.
    ZoneAndNode = 2,
}

impl SurvivalGoal {
    /// The voters that it needs; `None`: as many as the cluster says.
    pub fn voters(self) -> Option<u32> {
        match self {
            SurvivalGoal::Zone => None,
            // With three, one lost region and one lost cell would be a majority.
            SurvivalGoal::Region => Some(5),
            SurvivalGoal::ZoneAndNode => Some(6),
        }
    }

    /// How many of them a zone may hold; `None`: any number, if there is no better place.
    pub fn voters_in_zone_max(self) -> Option<usize> {
        (self == SurvivalGoal::ZoneAndNode).then_some(2)
    }
}

#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct ReplicaDescriptor {
    #[prost(uint64, tag = "1")]
    pub replica_id: u64,
    #[prost(uint64, tag = "2")]
    pub store_id: u64,
    #[prost(enumeration = "ReplicaKind", tag = "3")]
    pub kind: i32,
    /// It keeps the log and no rows, from its birth to its end. Since release 0.9.
    #[prost(bool, tag = "720")]
    pub is_witness: bool,
}

impl ReplicaDescriptor {
    pub fn replica(&self) -> ReplicaId {
        ReplicaId(self.replica_id)
    }
    pub fn store(&self) -> StoreId {
        StoreId(self.store_id)
    }
    pub fn is(&self, kind: ReplicaKind) -> bool {
        self.kind == kind as i32
    }
    fn is_any(&self, kinds: &[ReplicaKind]) -> bool {
        kinds.iter().any(|k| self.is(*k))
    }
    /// It counts for the majority, also while it is on its way out.
    pub fn votes(&self) -> bool {
        self.is_any(&[ReplicaKind::Voter, ReplicaKind::Leaving, ReplicaKind::Demoted])
    }
    /// It may be given the lease.
    pub fn is_heir(&self) -> bool {
        self.is(ReplicaKind::Voter) && !self.is_witness
    }
    /// It is being copied, or has been and is not counted yet.
    pub fn is_coming(&self) -> bool {
        self.is_any(&[ReplicaKind::Learner, ReplicaKind::Filling])
    }
    /// It is gone when the change is complete.
    pub fn goes(&self) -> bool {
        self.is_any(&[ReplicaKind::Leaving, ReplicaKind::Dropped])
    }
    /// It votes when the change is complete.
    pub fn will_vote(&self) -> bool {
        self.is_any(&[ReplicaKind::Voter, ReplicaKind::Learner])
    }
}

/// What the replica on a store is to become.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Message)]
pub struct ReplicaChange {
    #[prost(uint64, tag = "1")]
    pub store_id: u64,
    /// `Voter`, `NonVoter`, or `Leaving`: the store has none any more.
    #[prost(enumeration = "ReplicaKind", tag = "2")]
    pub to: i32,
    /// Of a replica that the store does not have yet.
    #[prost(bool, tag = "720")]
    pub is_witness: bool,
}

impl ReplicaChange {
    pub fn new(store: StoreId, to: ReplicaKind) -> ReplicaChange {
        ReplicaChange { store_id: store.0, to: to as i32, is_witness: false }
    }
    pub fn store(&self) -> StoreId {
        StoreId(self.store_id)
    }
    pub fn is_to(&self, kind: ReplicaKind) -> bool {
        self.to == kind as i32
    }
}

impl fmt::Display for ReplicaChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let becomes = match ReplicaKind::try_from(self.to) {
            Ok(ReplicaKind::Voter) if self.is_witness => "votes as a witness",
            Ok(ReplicaKind::Voter) => "votes",
            Ok(ReplicaKind::NonVoter) => "reads",
            _ => "goes",
        };
        write!(f, "{} {becomes}", self.store())
    }
}

/// A range: a span of one domicile's keys, replicated by one Raft group.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct RangeDescriptor {
    #[prost(uint64, tag = "1")]
    pub range_id: u64,
    /// Grows with every split, merge and change of replicas.
    #[prost(uint64, tag = "2")]
    pub generation: u64,
    #[prost(message, required, tag = "3")]
    pub span: Span,
    #[prost(message, repeated, tag = "4")]
    pub replicas: Vec<ReplicaDescriptor>,
    #[prost(uint64, tag = "5")]
    pub next_replica_id: u64,
    #[prost(uint32, tag = "6")]
    pub domicile_id: u32,
    /// Absent while there is none. Since release 0.9.
    #[prost(message, optional, boxed, tag = "800")]
    pub wishes: Option<Box<Wishes>>,
    /// The generation at which a split made its end; 0: none did, or one of an older release. It tells a border that has lasted from one that
    /// was merged away and made again. Since release 0.9.
    #[prost(uint64, tag = "840")]
    pub end_made_at: u64,
    /// It serves nothing, because it is about to be merged. Since release 0.9.
    #[prost(message, optional, tag = "841")]
    pub frozen: Option<Frozen>,
}

/// The merge for which a range is frozen. Only this generation of its left neighbour can absorb it, so the neighbour's log decides.
#[derive(Clone, Copy, PartialEq, Eq, Hash, prost::Message)]
pub struct Frozen {
    #[prost(uint64, tag = "1")]
    pub left_id: u64,
    #[prost(uint64, tag = "2")]
    pub left_generation: u64,
}

impl Frozen {
    /// For a merge into `left` as it is now.
    pub fn of(left: &RangeDescriptor) -> Frozen {
        Frozen { left_id: left.range_id, left_generation: left.generation }
    }

    pub fn left(&self) -> RangeId {
        RangeId(self.left_id)
    }

    /// Whether the merge has not happened and never will. `neighbour` is any descriptor that has ended where the frozen range begins.
    pub fn is_void_by(&self, neighbour: &RangeDescriptor) -> bool {
        neighbour.generation > self.left_generation && neighbour.end_made_at <= self.left_generation
    }
}

impl RangeDescriptor {
    pub fn id(&self) -> RangeId {
        RangeId(self.range_id)
    }
    pub fn domicile(&self) -> DomicileId {
        DomicileId(self.domicile_id)
    }
    pub fn contains(&self, key: &[u8]) -> bool {
        self.span.contains(key)
    }
    pub fn replica_on(&self, store: StoreId) -> Option<&ReplicaDescriptor> {
        self.replicas.iter().find(|r| r.store_id == store.0)
    }
    /// Whether it has the six voters of `SurvivalGoal::ZoneAndNode`. Half of them then serve the past when the others are lost.
    pub fn outlasts_its_majority(&self) -> bool {
        self.replicas.iter().filter(|r| r.votes()).count() >= 6
    }
    /// Whether replicas are coming, going, or changing what they count for.
    pub fn is_changing(&self) -> bool {
        self.replicas.iter().any(|r| !r.is_any(&[ReplicaKind::Voter, ReplicaKind::NonVoter]))
    }
    /// Writes down what replicas are to become. The group follows, all voters in one step of joint consensus; then comes
    /// [`RangeDescriptor::complete_change`]. What was ordered before and is not complete may be changed so, or taken back.
    ///
    /// # Errors
    /// It cannot be; the descriptor is as it was.
    pub fn order(&mut self, changes: &[ReplicaChange]) -> Result<(), String> {
        let (id, mut next) = (self.id(), self.clone());
        for change in changes {
            let store = change.store();
            let to = ReplicaKind::try_from(change.to).ok();
            let to =
                to.filter(|k| matches!(k, ReplicaKind::Voter | ReplicaKind::NonVoter | ReplicaKind::Leaving));
            let to =
                to.ok_or_else(|| format!("a replica of range {id} cannot be made kind {}", change.to))?;
            let Some(replica) = next.replicas.iter_mut().find(|r| r.store_id == store.0) else {
                let kind = match to {
                    ReplicaKind::Voter => ReplicaKind::Learner,
                    ReplicaKind::NonVoter => ReplicaKind::Filling,
                    _ => return Err(format!("range {id} has no replica on {store}")),
                };
                let (replica_id, is_witness) = (next.next_replica_id, change.is_witness);
                next.replicas.push(ReplicaDescriptor {
                    replica_id,
                    store_id: store.0,
                    kind: kind as i32,
                    is_witness,
                });
                next.next_replica_id += 1;
                continue;
            };
            let kind = match (replica.votes(), to) {
                (true, ReplicaKind::Voter) => ReplicaKind::Voter,
                (true, ReplicaKind::NonVoter) => ReplicaKind::Demoted,
                (true, _) => ReplicaKind::Leaving,
                (false, ReplicaKind::Voter) => ReplicaKind::Learner,
                (false, ReplicaKind::NonVoter) if replica.is(ReplicaKind::NonVoter) => ReplicaKind::NonVoter,
                (false, ReplicaKind::NonVoter) => ReplicaKind::Filling,
                (false, _) => ReplicaKind::Dropped,
            };
            if replica.is(kind) {
                return Err(format!("range {id} has a replica on {store} already that is or becomes so"));
            }
            replica.kind = kind as i32;
        }
        if !next.replicas.iter().any(ReplicaDescriptor::is_heir) {
            // Only a voter that stays can take the lease from one that goes.
            return Err(format!("range {id} would keep none of its voters; change them in two steps"));
        }
        let voters = || next.replicas.iter().filter(|r| r.will_vote());
        if voters().filter(|r| r.is_witness).count() * 2 > voters().count() {
            return Err(format!(
                "a majority of the voters of range {id} would be witnesses, which keep no rows"
            ));
        }
        *self = next;
        Ok(())
    }
    /// The group is as ordered: who goes is gone, and the others are what they were to become.
    pub fn complete_change(&mut self) {
        self.replicas.retain(|r| !r.goes());
        for replica in &mut self.replicas {
            let kind = if replica.will_vote() { ReplicaKind::Voter } else { ReplicaKind::NonVoter };
            replica.kind = kind as i32;
        }
    }
    /// The row of the meta span under which this descriptor is published.
    pub fn meta_key(&self) -> Key {
        key::meta(self.domicile(), &self.span.end)
    }
}

/// Wishes.
impl RangeDescriptor {
    /// Of the cells that should have its voters; empty: of those without a class.
    pub fn class(&self) -> &str {
        let of_tenant = self.tenant().map(|tenant| tenant.class.as_str());
        of_tenant.filter(|class| !class.is_empty()).unwrap_or(self.table_wish().0)
    }

    /// How many voters it asks for; 0: as many as its domicile says.
    pub fn voters_wished(&self) -> u32 {
        let of_tenant = self.tenant().map(|tenant| tenant.voters);
        of_tenant.filter(|voters| *voters > 0).unwrap_or(self.table_wish().1)
    }

    /// The class and the number of voters that its table or index wishes for.
    pub fn table_wish(&self) -> (&str, u32) {
        self.wishes.as_ref().map_or(("", 0), |wishes| (wishes.class.as_str(), wishes.voters))
    }

    pub fn tenant(&self) -> Option<&TenantWish> {
        self.wishes.as_ref()?.tenant.as_ref()
    }

    pub fn columnar(&self) -> Option<&ColumnarWish> {
        self.wishes.as_ref()?.columnar.as_ref()
    }

    /// The keys of which it has columnar copies.
    pub fn columnar_span(&self) -> Option<Span> {
        let wish = self.columnar()?;
        key::index_span(self.domicile(), wish.table_id, wish.index_id).intersect(&self.span)
    }

    pub fn keeps_columns_on(&self, store: StoreId) -> bool {
        self.columnar().is_some_and(|wish| wish.is_kept_by(store))
    }

    /// See `Wishes::kept_until`.
    pub fn kept_until(&self) -> Option<Timestamp> {
        self.wishes.as_ref()?.kept_until
    }

    /// Whether the wishes of two neighbours allow them to be one range. The cut between them has its own say.
    pub fn wishes_as(&self, other: &RangeDescriptor) -> bool {
        self.wishes_voters_as(other) && self.columnar() == other.columnar()
    }

    /// As `wishes_as`, whatever columnar copies they have.
    pub fn wishes_voters_as(&self, other: &RangeDescriptor) -> bool {
        self.table_wish() == other.table_wish() && self.tenant() == other.tenant()
    }

    /// Edits `wishes`, which stays absent while it says nothing.
    pub fn edit_wishes(&mut self, edit: impl FnOnce(&mut Wishes)) {
        let mut wishes = self.wishes.take().unwrap_or_default();
        edit(&mut wishes);
        self.wishes = (*wishes != Wishes::default()).then_some(wishes);
    }
}

/// Merges.
impl RangeDescriptor {
    /// See `Wishes::is_retired`.
    pub fn is_retired(&self) -> bool {
        self.wishes.as_ref().is_some_and(|wishes| wishes.is_retired)
    }

    /// Whether the cut at its start must stay at this time.
    pub fn is_kept_at(&self, now: Timestamp) -> bool {
        self.kept_until().is_none_or(|until| now <= until)
    }

    /// Whether it holds the addressing rows of its domicile, and so never merges.
    pub fn is_first(&self) -> bool {
        self.span.start == key::domicile_span(self.domicile()).start
    }

    /// Whether both have their replicas on the same stores, and their witnesses too.
    pub fn lies_as(&self, other: &RangeDescriptor) -> bool {
        let has_twin = |own: &ReplicaDescriptor| {
            other.replica_on(own.store()).is_some_and(|twin| twin.is_witness == own.is_witness)
        };
        self.replicas.len() == other.replicas.len() && self.replicas.iter().all(has_twin)
    }

    /// What it becomes by absorbing its right neighbour. The generation is above all that any of its keys has had.
    #[must_use]
    pub fn merged_with(&self, right: &RangeDescriptor) -> RangeDescriptor {
        RangeDescriptor {
            generation: self.generation.max(right.generation) + 1,
            span: Span::new(self.span.start.clone(), right.span.end.clone()),
            end_made_at: right.end_made_at,
            ..self.clone()
        }
    }
}

/// A cell as it stands in the registry (system domicile, table `cell`).
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct CellDescriptor {
    #[prost(uint64, tag = "1")]
    pub store_id: u64,
    /// host:port of its RPC listener.
    #[prost(string, tag = "2")]
    pub address: String,
    #[prost(string, tag = "3")]
    pub region: String,
    #[prost(string, tag = "4")]
    pub zone: String,
    /// Version of the binary, such as 0.1.0.
    #[prost(string, tag = "5")]
    pub version: String,
    /// Start of the process on this store, milliseconds since 1970: always more than the one before.
    #[prost(uint64, tag = "6")]
    pub epoch: u64,
    /// Last heartbeat, by the cell's clock.
    #[prost(message, required, tag = "7")]
    pub heartbeat: Timestamp,
    /// host:port of its SQL listener; empty if it has none.
    #[prost(string, tag = "8")]
    pub sql_address: String,
    #[prost(uint32, tag = "9")]
    pub replica_count: u32,
    #[prost(uint32, tag = "10")]
    pub lease_count: u32,
    #[prost(uint64, tag = "11")]
    pub used_bytes: u64,
    /// Its disk reserve is met: ranges that lie on it take no data.
    #[prost(bool, tag = "12")]
    pub disk_full: bool,
    /// It started a moment ago, and its replicas do not have yet all that is committed.
    #[prost(bool, tag = "13")]
    pub catching_up: bool,
    /// The share of its processors that the process has used lately.
    #[prost(uint32, tag = "14")]
    pub cpu_percent: u32,
    /// Ranges whose lease it holds; not all if they are very many. Empty before 0.5.
    #[prost(uint64, repeated, tag = "15")]
    pub leased_ranges: Vec<u64>,
    /// The replicas that it gets are witnesses, but for those of the system domicile. Said only once the cluster is of release 0.9.
    #[prost(bool, tag = "720")]
    pub is_witness: bool,
    /// Ranges that do not wish for this class avoid the cell. Empty: it has none. Since release 0.9.
    #[prost(string, tag = "800")]
    pub class: String,
    /// Absent while it has nothing to tell. Since release 0.9.
    #[prost(message, optional, boxed, tag = "840")]
    pub load: Option<Box<CellLoad>>,
    /// How fast it sends snapshots, and how many changes it allows at once when it drives. 0 before release 0.9.
    #[prost(uint64, tag = "860")]
    pub snapshot_bytes_per_second: u64,
    #[prost(uint32, tag = "861")]
    pub changes_max: u32,
    /// Absent while the cell knows of no damage. Since release 0.10.
    #[prost(message, optional, boxed, tag = "1010")]
    pub damage: Option<Box<CellDamage>>,
    /// The store's newest durable checkpoint, which reveals old copies of it; see `control::lineage`. 0 before release 0.11.
    #[prost(uint64, tag = "1120")]
    pub checkpoint_ms: u64,
}

/// Where rows may live, and how many copies there are.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct DomicileDescriptor {
    #[prost(uint32, tag = "1")]
    pub domicile_id: u32,
    #[prost(string, tag = "2")]
    pub name: String,
    /// Regions that may hold a copy; empty means any.
    #[prost(string, repeated, tag = "3")]
    pub regions: Vec<String>,
    /// The region that should hold the leases; empty means any.
    #[prost(string, tag = "4")]
    pub home_region: String,
    #[prost(uint32, tag = "5")]
    pub voters: u32,
    /// Whether outside cells and routers may learn this domicile's keys (range boundaries). If not, only its gateway
    /// cells are known outside, and a cell inside does the look-up and splits the request.
    #[prost(bool, tag = "6")]
    pub hides_keys: bool,
    #[prost(uint32, tag = "7")]
    pub version: u32,
    #[prost(enumeration = "SurvivalGoal", tag = "8")]
    pub survival: i32,
    /// Each permitted region without a voter holds a non-voting replica, for reads.
    #[prost(bool, tag = "9")]
    pub non_voters: bool,
    /// GLOBAL: its transactions commit in the future, and its leaseholders close that future, also while nobody writes.
    #[prost(bool, tag = "10")]
    pub global: bool,
    /// No database uses it, and its ranges were given up: they hold up no cell, and replicas without a leader are removed.
    #[prost(bool, tag = "70")]
    pub abandoned: bool,
}

impl DomicileDescriptor {
    /// One that permits every region.
    pub fn anywhere(name: String) -> DomicileDescriptor {
        DomicileDescriptor { name, ..Default::default() }
    }
    pub fn id(&self) -> DomicileId {
        DomicileId(self.domicile_id)
    }
    pub fn span(&self) -> Span {
        key::domicile_span(self.id())
    }
    /// The one region where its rows live; `None`: they have none, or all.
    pub fn home(&self) -> Option<&str> {
        Some(&*self.home_region).filter(|home| !self.global && !home.is_empty())
    }
    /// Whether it is confined to several regions, which can then stand in for its home.
    pub fn spans_super_region(&self) -> bool {
        self.hides_keys && self.regions.len() > 1
    }
    /// Whether a process in `region` may not learn its keys.
    pub fn is_hidden_from(&self, region: &str) -> bool {
        self.hides_keys && !self.regions.is_empty() && !self.regions.iter().any(|r| r == region)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_border_that_has_outlasted_the_generation_voids_a_merge() {
        let left = RangeDescriptor { range_id: 1, generation: 7, end_made_at: 4, ..Default::default() };
        let frozen = Frozen::of(&left);
        assert!(!frozen.is_void_by(&left));
        assert!(frozen.is_void_by(&RangeDescriptor { generation: 8, ..left.clone() }));

        let merged = left.merged_with(&RangeDescriptor { generation: 5, ..Default::default() });
        let generation = merged.generation + 1;
        assert!(!frozen.is_void_by(&RangeDescriptor { generation, end_made_at: generation, ..merged }));
    }

    #[test]
    fn keys_are_hidden_from_outside_only() {
        let mut d = DomicileDescriptor { hides_keys: true, regions: vec!["eu".into()], ..Default::default() };
        assert!(d.is_hidden_from("us"));
        assert!(d.is_hidden_from(""));
        assert!(!d.is_hidden_from("eu"));
        d.hides_keys = false;
        assert!(!d.is_hidden_from("us"));
    }
}
