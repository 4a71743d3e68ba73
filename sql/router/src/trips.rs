//! How many round trips between regions a plan takes, one after the other, as a transaction of its own. Pure.
//!
//! It assumes that the statement finds its rows, that they are few, that it meets no other writer, and that leases lie at home. Where
//! the number depends on more than the plan, it gives only the least. The simulator holds it to what statements take
//! (`sql/schema/tests/schema_it/round_trips.rs`).

use catalog::region::Home;
use catalog::{DatabaseDescriptor, IndexDescriptor, TableDescriptor};
use datum::EvalContext;
use kv::{DomicileId, SurvivalGoal, request::WaitPolicy};
use planner::calls::Calls;
use planner::plan::{ColumnConstraint, IndexSpan, Insert, JoinStrategy, Scan, Update};
use planner::{Plan, PlanKind, Rel, RelKind, Scalar};
use std::collections::BTreeSet;
use tables::snapshot::CatalogSnapshot;

/// Of a commit in several domiciles: the intents, the way to the deciding record, and its replication.
const DELEGATED_COMMIT_TRIPS: u32 = 3;

/// External consistency takes the trips of `Serializable`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Level {
    Serializable,
    Snapshot,
    BoundedStaleness,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Trips {
    pub least: u32,
    /// `None`: the plan sets no bound.
    pub most: Option<u32>,
}

impl Trips {
    const NONE: Trips = Trips::between(0, 0);
    const ANY: Trips = Trips { least: 0, most: None };

    const fn between(least: u32, most: u32) -> Trips {
        Trips { least, most: Some(most) }
    }

    fn then(self, next: Trips) -> Trips {
        Trips { least: self.least + next.least, most: self.most.zip(next.most).map(|(a, b)| a + b) }
    }

    /// With work that may go on at the same time.
    fn beside(self, other: Trips) -> Trips {
        Trips { least: self.least.max(other.least), ..self.then(other) }
    }
}

impl std::fmt::Display for Trips {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match (self.least, self.most) {
            (1, Some(1)) => write!(f, "1 round trip"),
            (least, Some(most)) if least == most => write!(f, "{least} round trips"),
            (least, Some(most)) => write!(f, "{least} to {most} round trips"),
            (least, None) => write!(f, "{least} or more round trips"),
        }
    }
}

pub(crate) struct Forecast {
    pub trips: Trips,
    /// The other regions that its rows may make it ask.
    pub regions: BTreeSet<String>,
    /// It commits in the future.
    pub writes_global: bool,
}

/// Where a statement runs.
pub(crate) struct Gateway<'a> {
    pub region: &'a str,
    /// No other region of the cluster is known.
    pub is_alone: bool,
    pub database: &'a DatabaseDescriptor,
    pub snapshot: &'a CatalogSnapshot,
    pub ctx: &'a EvalContext,
}

/// The domiciles that a read or a write may touch.
struct Reach {
    domiciles: BTreeSet<DomicileId>,
    /// It touches all of them.
    is_certain: bool,
}

impl Reach {
    fn anywhere_in(domiciles: Vec<DomicileId>) -> Reach {
        Reach { is_certain: domiciles.len() == 1, domiciles: domiciles.into_iter().collect() }
    }
}

/// What a statement writes.
struct Written {
    reach: Reach,
    is_one_row: bool,
}

struct Count<'a> {
    gateway: &'a Gateway<'a>,
    level: Level,
    regions: BTreeSet<String>,
}

impl Gateway<'_> {
    /// `None`: the statement cannot run at that level.
    pub fn forecast(&self, plan: &Plan, level: Level) -> Option<Forecast> {
        if level == Level::BoundedStaleness && !(plan.read_only && matches!(plan.kind, PlanKind::Query(_))) {
            return None;
        }

        let mut count = Count { gateway: self, level, regions: BTreeSet::new() };
        let held = plan.slots.iter().map(|slot| &slot.rel).chain(plan.ctes.iter().map(|cte| &cte.rel));
        let sources = held.chain(plan.parts().filter_map(PlanKind::source));
        let reads = sources.fold(Trips::NONE, |sum, rel| sum.beside(count.reads(rel)));
        let writes = plan.parts().fold(Trips::NONE, |sum, part| sum.beside(count.writes(part)));

        let is_global = |domicile: &DomicileId| domicile.0 == self.database.global_domicile_id;
        let mut written = plan.parts().filter_map(PlanKind::written_table);
        let writes_global = written.any(|table| table.descriptor.domiciles().iter().any(is_global));
        // Before a commit in the future the reads are proved again, and a query that has locked rows frees them.
        let only_locks = matches!(plan.kind, PlanKind::Query(_)) && !plan.read_only;
        let ending = Trips::between(0, ((writes_global || only_locks) && reads != Trips::NONE).into());

        // The commit of an update in the cell reads the row itself.
        let reads = if may_run_in_cell(plan) && !writes_global { Trips { least: 0, ..reads } } else { reads };

        let does_more = plan.calls != Calls::None
            || plan.fires_triggers
            || plan.needs_backends
            || !plan.steps.is_empty()
            || !plan.partitions.is_empty()
            || self.database.regions.is_empty();
        let trips = reads.then(writes).then(ending).then(if does_more { Trips::ANY } else { Trips::NONE });
        let is_local = self.is_alone && self.database.regions.iter().all(|region| region.name == self.region);
        let trips = if is_local { Trips::NONE } else { trips };
        Some(Forecast { trips, regions: count.regions, writes_global })
    }

    /// Where a domicile's leases lie, if that is another region.
    fn abroad(&self, domicile: DomicileId) -> Option<&str> {
        let home = self.database.region_of(domicile).unwrap_or(&self.database.primary_region);
        Some(home).filter(|home| !home.is_empty() && *home != self.region)
    }

    /// Whether a replica in this region serves a read that locks nothing.
    fn is_served_near(&self, domicile: DomicileId, level: Level) -> bool {
        let is_global = domicile.0 == self.database.global_domicile_id;
        self.database.region(self.region).is_some()
            && (is_global
                || level == Level::BoundedStaleness && self.database.reach(domicile).allows(self.region))
    }

    /// Whether the voters of a domicile are spread over regions.
    fn survives_region(&self, domicile: DomicileId) -> bool {
        let home = self.database.region_of(domicile).map_or(Home::Global, Home::Region);
        self.database.domicile(home, 0).survival == SurvivalGoal::Region as i32
    }

    /// The parts of an index for these values of its region column. `None`: one is known only when the statement runs.
    fn parts_for<'s>(
        &self,
        index: &IndexDescriptor,
        values: impl IntoIterator<Item = &'s Scalar>,
    ) -> Option<BTreeSet<DomicileId>> {
        let part_for = |value: &Scalar| {
            if planner::rules::is_volatile(value) {
                return None;
            }
            let region = planner::eval(value, &[], &[], &[], self.ctx).ok()?;
            let part = index.partitions.iter().find(|part| region.label() == Some(part.region.as_str()))?;
            Some(DomicileId(part.domicile_id))
        };
        values.into_iter().map(part_for).collect()
    }

    fn reach_of_scan(&self, scan: &Scan) -> Reach {
        let index = scan.index().unwrap_or(&scan.table.descriptor.primary);
        let named = scan.all_spans().map(|span| self.parts_for(index, span.region.as_ref()?.scalars()));
        match named.collect::<Option<Vec<_>>>().filter(|_| !index.partitions.is_empty()) {
            Some(named) => Reach { domiciles: named.into_iter().flatten().collect(), is_certain: true },
            None => Reach::anywhere_in(index.domiciles()),
        }
    }

    fn inserted(&self, insert: &Insert) -> Written {
        let primary = &insert.table.descriptor.primary;
        let at = insert.columns.iter().position(|id| *id == primary.region_column_id);
        let named = at.and_then(|at| self.parts_for(primary, values_of(&insert.source, at)?));
        // An upsert may find its row elsewhere.
        let reach = match named.filter(|_| insert.on_conflict.is_none() || !primary.is_unique_over_regions())
        {
            Some(domiciles) => Reach { domiciles, is_certain: true },
            None => Reach::anywhere_in(primary.domiciles()),
        };
        Written { reach, is_one_row: is_one_row(&insert.source) }
    }

    /// What an UPDATE or a DELETE with this source writes.
    fn changed(&self, table_id: u32, table: &TableDescriptor, source: &Rel) -> Written {
        let mut left = vec![source];
        while let Some(rel) = left.pop() {
            match &rel.kind {
                RelKind::Scan(scan) if scan.table.id == table_id && scan.lock.is_some() => {
                    return Written { reach: self.reach_of_scan(scan), is_one_row: is_one_row(source) };
                }
                _ => left.extend(rel.inputs()),
            }
        }
        Written { reach: Reach::anywhere_in(table.domiciles()), is_one_row: false }
    }
}

impl Count<'_> {
    /// One request to each of these leaseholders at once.
    fn ask(&mut self, domiciles: impl IntoIterator<Item = DomicileId>, is_certain: bool) -> Trips {
        let gateway = self.gateway;
        let abroad: Vec<&str> =
            domiciles.into_iter().filter_map(|domicile| gateway.abroad(domicile)).collect();
        self.regions.extend(abroad.iter().map(|region| (*region).to_owned()));
        if abroad.is_empty() { Trips::NONE } else { Trips::between(is_certain.into(), 1) }
    }

    fn reads(&mut self, rel: &Rel) -> Trips {
        let inputs: Vec<Trips> = rel.inputs().into_iter().map(|input| self.reads(input)).collect();
        let all = inputs.iter().copied().fold(Trips::NONE, Trips::beside);
        let repeats_second = match &rel.kind {
            RelKind::Scan(scan) => return self.scan(scan),
            RelKind::VirtualScan(_) => return Trips::ANY,
            RelKind::Join(join) => join.strategy == JoinStrategy::Lookup,
            RelKind::Apply(_) | RelKind::Recursive { .. } => true,
            _ => false,
        };
        if repeats_second && inputs.last() != Some(&Trips::NONE) { all.then(Trips::ANY) } else { all }
    }

    fn scan(&mut self, scan: &Scan) -> Trips {
        let (gateway, level) = (self.gateway, self.level);
        let reach = gateway.reach_of_scan(scan);
        let is_point = finds_one_row(scan);
        let reads_all = !is_point
            && scan.limit.is_none()
            && scan.first_rows.is_none()
            && scan.all_spans().all(|span| span.region.is_none() && !is_whole_key(scan, span));
        let is_asked =
            |domicile: &DomicileId| scan.lock.is_some() || !gateway.is_served_near(*domicile, level);

        let first = self.ask(reach.domiciles.into_iter().filter(is_asked), reach.is_certain || reads_all);
        if first == Trips::NONE {
            return first;
        }
        if !is_point {
            return first.then(Trips::ANY);
        }

        // A key that is all that a row must meet is read and locked by one request.
        let is_locked_later = scan.lock.is_some_and(|lock| {
            let search_locks = level == Level::Serializable && lock.wait == WaitPolicy::Block;
            scan.filter.is_some() || scan.index_join || !(reach.is_certain || search_locks)
        });
        let row = match scan.index_join {
            true if scan.lock.is_some() => first,
            // The entry brings its row if one cell serves both.
            true => Trips { least: 0, ..first },
            false => Trips::NONE,
        };
        first.then(row).then(Trips::between(0, is_locked_later.into()))
    }

    /// The checks and the commit.
    fn writes(&mut self, part: &PlanKind) -> Trips {
        let gateway = self.gateway;
        let (checks, written) = match part {
            PlanKind::Empty | PlanKind::Query(_) | PlanKind::CopyTo(_) => return Trips::NONE,
            PlanKind::Insert(insert) => (self.checks_of_insert(insert), gateway.inserted(insert)),
            PlanKind::Update(update) => (
                self.checks_of_update(update),
                gateway.changed(update.table.id, &update.table.descriptor, &update.source),
            ),
            PlanKind::Delete(delete) => (
                self.children(&delete.table.descriptor),
                gateway.changed(delete.table.id, &delete.table.descriptor, &delete.source),
            ),
            PlanKind::CopyFrom(copy) => {
                let reach = Reach::anywhere_in(copy.table.descriptor.domiciles());
                (Trips::ANY, Written { reach, is_one_row: false })
            }
            PlanKind::Call(_) | PlanKind::Explain(_) | PlanKind::Ddl(_) | PlanKind::Session(_) => {
                return Trips::ANY;
            }
        };
        checks.then(self.commit(written))
    }

    fn commit(&mut self, Written { reach, is_one_row }: Written) -> Trips {
        let gateway = self.gateway;
        let is_delegated = reach.domiciles.len() > 1 && !is_one_row;
        let spread: Vec<DomicileId> =
            reach.domiciles.iter().copied().filter(|domicile| gateway.survives_region(*domicile)).collect();
        let is_surely_spread = reach.is_certain || spread.len() == reach.domiciles.len();

        let sent = self.ask(reach.domiciles, reach.is_certain);
        let sent = if is_delegated { Trips::between(sent.least, DELEGATED_COMMIT_TRIPS) } else { sent };
        if spread.is_empty() {
            return sent;
        }

        // A majority needs another region than the leaseholder's.
        let database = gateway.database;
        let may_vote = |region: &str| spread.iter().any(|domicile| database.reach(*domicile).allows(region));
        let voting = database.regions.iter().filter(|region| may_vote(&region.name));
        self.ask(voting.map(|region| DomicileId(region.domicile_id)), true);
        sent.then(Trips::between(is_surely_spread.into(), 1))
    }

    fn checks_of_insert(&mut self, insert: &Insert) -> Trips {
        let table = &*insert.table.descriptor;
        let is_made = |id: u32| insert.made_unique.contains(&id) || table.row_id() == Some(id);
        let is_probed = |index: &IndexDescriptor| {
            must_be_unique_abroad(table, index) && !index.columns.iter().any(|key| is_made(key.column_id))
        };
        let probes = match table.all_indexes().find(|index| is_probed(index)) {
            // Other keys may be NULL, and an upsert may find its row at home.
            Some(index) => {
                self.ask(index.domiciles(), index.id == table.primary.id && insert.on_conflict.is_none())
            }
            None => Trips::NONE,
        };
        // Below SERIALIZABLE such a key is locked in every region.
        let is_locked = self.level == Level::Snapshot && probes != Trips::NONE;
        let probes = if is_locked { probes.then(Trips::ANY) } else { probes };

        let conflicts = match &insert.on_conflict {
            Some(_) => {
                let once = self.ask(self.gateway.inserted(insert).reach.domiciles, false);
                once.then(once)
            }
            None => Trips::NONE,
        };
        let parents = table.enforced_foreign_keys().map(|key| self.parent(key.parent_id, true));
        parents.fold(probes.then(conflicts), Trips::beside)
    }

    fn checks_of_update(&mut self, update: &Update) -> Trips {
        let table = &*update.table.descriptor;
        let positions =
            update.assignments.iter().map(|(at, _)| *at).chain(update.generated.iter().map(|g| g.column));
        let changed: BTreeSet<u32> = positions.map(|at| update.columns[at]).collect();
        let is_changed = |index: &IndexDescriptor| {
            let is_computed =
                index.predicate.is_some() || index.columns.iter().any(|key| key.expression.is_some());
            (index.unique || index.is_exclusion || index.id == table.primary.id)
                && (is_computed || index.columns.iter().any(|key| changed.contains(&key.column_id)))
        };

        let mut checks = Trips::NONE;
        if table.all_indexes().any(is_changed) || changed.contains(&table.primary.region_column_id) {
            // New keys are checked, and the row may move to another region.
            let is_abroad = self.ask(table.domiciles(), false) != Trips::NONE;
            checks = self.children(table).beside(if is_abroad { Trips::ANY } else { Trips::NONE });
        }
        for key in table.enforced_foreign_keys() {
            if key.column_ids.iter().any(|id| changed.contains(id)) {
                checks = checks.beside(self.parent(key.parent_id, false));
            }
        }
        checks
    }

    /// `is_certain`: the key is new.
    fn parent(&mut self, id: u32, is_certain: bool) -> Trips {
        let (gateway, level) = (self.gateway, self.level);
        let Some(parent) = gateway.snapshot.table(id) else { return Trips::ANY };
        let reach = Reach::anywhere_in(parent.descriptor.domiciles());
        let is_asked = |domicile: &DomicileId| !gateway.is_served_near(*domicile, level);
        match self.ask(reach.domiciles.into_iter().filter(is_asked), is_certain && reach.is_certain) {
            Trips::NONE => Trips::NONE,
            asked => asked.then(Trips::ANY),
        }
    }

    /// Their actions may reach further tables.
    fn children(&mut self, table: &TableDescriptor) -> Trips {
        let snapshot = self.gateway.snapshot;
        for child in table.referenced_by.iter().filter_map(|id| snapshot.table(*id)) {
            self.ask(child.descriptor.domiciles(), false);
        }
        if table.referenced_by.is_empty() && table.referenced_above().is_empty() {
            Trips::NONE
        } else {
            Trips::ANY
        }
    }
}

/// A necessary condition only: the session and the cell decide at each execution.
fn may_run_in_cell(plan: &Plan) -> bool {
    matches!(&plan.kind, PlanKind::Update(update)
        if update.table.descriptor.primary.partitions.is_empty() && is_one_row(&update.source))
}

fn must_be_unique_abroad(table: &TableDescriptor, index: &IndexDescriptor) -> bool {
    (index.unique || index.is_exclusion || index.id == table.primary.id) && index.is_unique_over_regions()
}

/// Whether a span names whole keys of a unique index.
fn is_whole_key(scan: &Scan, span: &IndexSpan) -> bool {
    let is_named = |constraint: &ColumnConstraint| !constraint.is_range() && !constraint.admits_null();
    scan.index()
        .is_some_and(|index| index.is_always_unique() && span.columns.len() == index.key_columns().count())
        && span.columns.iter().all(is_named)
}

fn finds_one_row(scan: &Scan) -> bool {
    let [span] = &scan.spans[..] else { return false };
    let is_in_one_region =
        scan.index().is_some_and(|index| index.partitions.len() <= 1 || index.is_unique_over_regions())
            || span.region.as_ref().is_some_and(|region| region.scalars().len() == 1);
    scan.others.is_empty()
        && is_in_one_region
        && is_whole_key(scan, span)
        && span.columns.iter().all(|constraint| constraint.only_value().is_some())
}

fn is_one_row(rel: &Rel) -> bool {
    match &rel.kind {
        RelKind::Values(rows) => rows.len() == 1,
        RelKind::Scan(scan) => finds_one_row(scan),
        RelKind::Project { input, .. } | RelKind::Filter { input, .. } => is_one_row(input),
        _ => false,
    }
}

/// The expressions that give a column its values, if they stand in the statement.
fn values_of(rel: &Rel, column: usize) -> Option<Vec<&Scalar>> {
    match &rel.kind {
        RelKind::Values(rows) => rows.iter().map(|row| row.get(column)).collect(),
        RelKind::Project { input, exprs } => match exprs.get(column)? {
            Scalar::Column { index, .. } => values_of(input, *index),
            value => Some(vec![value]),
        },
        _ => None,
    }
}
