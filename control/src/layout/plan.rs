//! Adds up what the driver would copy, and what jobs would write.
//!
//! ```text
//! a new replica   its range's bytes, from the leaseholder; a witness gets none
//! copied rows     from the leaseholder of their source to that of their target, and from there to each other replica
//! ```

use super::sizes::Sizes;
use super::{risks, suppose};
use crate::driver::LOOK_EVERY;
use crate::view::View;
use catalog::layout::Scope;
use catalog::moves::{CopiedRows, Copying, MovePlan, Proposal, ReplicaMove, counted};
use cell::placement::{Forecast, NewReplica, Standing, Steering, forecast, leaders};
use cell::replica::snapshot::BYTES_PER_SECOND;
use kv::{DomicileId, RangeDescriptor, StoreId, key};
use std::collections::BTreeMap;

/// The pace that is assumed for a job. The real one depends on the indexes and on the other work of the cells.
const ROWS_PER_SECOND: u64 = 100_000;

fn follow(view: &View) -> Forecast {
    let steering = Steering { loads: view.weigh(), ..Default::default() };
    forecast(view.budget, &steering, &view.cells, view.ranges.clone(), &view.matching, |range| {
        view.domicile(range)
    })
}

/// A router in `router_region` would run the jobs.
pub fn of(mut view: View, mut sizes: Sizes, proposal: &Proposal, router_region: &str) -> MovePlan {
    let refused = |refusals: Vec<String>| MovePlan { refusals, ..Default::default() };
    if !proposal.refusals.is_empty() {
        return refused(proposal.refusals.clone());
    }
    let mut plan = MovePlan { risks: proposal.risks.clone(), ..Default::default() };

    // What would move anyway is not the proposal's doing. Of a decommission that has begun, the rest is.
    if proposal.leaving.iter().all(|store| view.order(*store).is_none()) {
        let settled = follow(&view);
        if settled.changes > 0 {
            plan.notes.push(format!(
                "{} of replicas will come first, whatever is decided",
                counted(settled.changes as u64, "change")
            ));
        }
        view.ranges = settled.ranges;
    }

    let known = view.domicile_rows().clone();
    let mut refusals = suppose::in_force(&mut view, &mut sizes, proposal);
    let end = follow(&view);
    refusals.extend(stuck(&view, &end, proposal));
    if !refusals.is_empty() {
        return refused(refusals);
    }

    let sums = Sums { view: &view, sizes: &sizes, end: &end };
    let moved = || {
        end.weakest
            .keys()
            .map(|position| &end.ranges[*position])
            .filter(|range| known.contains_key(&range.domicile()))
    };
    for range in moved() {
        *plan.ranges.entry(view.domicile_row(range).name.clone()).or_default() += 1;
    }
    sums.add_replicas(&mut plan);
    for copying in &proposal.copyings {
        sums.add_rows(&mut plan, copying);
    }
    plan.notes.extend(sums.detour(&proposal.copyings, router_region));
    plan.seconds += plan.rows.iter().map(|own| own.rows).sum::<u64>().div_ceil(ROWS_PER_SECOND);
    plan.flows.retain(|_, bytes| *bytes > 0);
    plan.risks.extend(risks::of(&view, &end, proposal));

    let unmeasured = moved().filter(|range| !sizes.contains_key(&range.id())).count();
    if unmeasured > 0 {
        plan.notes.push(format!("the bytes of {} are not known", counted(unmeasured as u64, "range")));
    }
    let silent = view.silent.iter().filter_map(|id| known.get(id));
    plan.notes.extend(silent.map(|row| format!("{} does not answer, so its ranges are not known", row.name)));
    if !end.is_complete {
        plan.notes.push(format!("only the first {} changes are counted", end.changes));
    }
    plan
}

/// Why a cell could not become empty.
fn stuck(view: &View, end: &Forecast, proposal: &Proposal) -> Option<String> {
    let mut all = end.ranges.iter().zip(&end.advice);
    let (range, advice) = all.find(|(_, advice)| {
        advice.has_majority && advice.stuck.iter().any(|store| proposal.leaving.contains(store))
    })?;
    Some(view.why_no_place(range, advice))
}

/// The replicas that are being copied, and then those that will be.
pub fn pending(view: &View, sizes: &Sizes, scope: Scope) -> Vec<ReplicaMove> {
    let end = follow(view);
    let sums = Sums { view, sizes, end: &end };

    let mut under_way = Vec::new();
    for (position, range) in view.ranges.iter().enumerate().filter(|(_, range)| range.is_changing()) {
        let mut going = range.replicas.iter().filter(|replica| replica.goes());
        under_way.extend(range.replicas.iter().filter(|replica| replica.is_coming()).map(|coming| {
            NewReplica {
                position,
                store: coming.store(),
                instead_of: going.next().map(|replica| replica.store()),
                is_witness: coming.is_witness,
                leaders: leaders(&view.cells, range, view.domicile(range)),
            }
        }));
    }

    let describe = |(at, new): (usize, &NewReplica)| ReplicaMove {
        range: end.ranges[new.position].id(),
        span: end.ranges[new.position].known_span(),
        from: new.instead_of.unwrap_or_else(|| sums.sender(new)),
        to: new.store,
        bytes: sums.bytes(new),
        is_under_way: at < under_way.len(),
    };
    let is_leaving = |store| view.cell(store).is_some_and(|cell| cell.standing == Standing::Leaving);
    let all = under_way.iter().chain(&end.new_replicas).enumerate().map(describe);
    all.filter(|own| scope == Scope::All || is_leaving(own.from)).collect()
}

struct Sums<'a> {
    view: &'a View,
    sizes: &'a Sizes,
    end: &'a Forecast,
}

impl Sums<'_> {
    fn bytes(&self, new: &NewReplica) -> u64 {
        let size = self.sizes.get(&self.end.ranges[new.position].id()).filter(|_| !new.is_witness);
        size.map_or(0, |size| size.bytes)
    }

    /// A lease stays where it is while it may.
    fn holder(&self, range: &RangeDescriptor, leaders: &[StoreId]) -> Option<StoreId> {
        let present = self.sizes.get(&range.id()).and_then(|size| size.holder);
        present.filter(|store| leaders.contains(store)).or(leaders.first().copied()).or(present)
    }

    fn sender(&self, new: &NewReplica) -> StoreId {
        self.holder(&self.end.ranges[new.position], &new.leaders).unwrap_or(new.store)
    }

    fn send(&self, plan: &mut MovePlan, from: StoreId, to: StoreId, bytes: u64) {
        let region = |store| self.view.cell(store).map(|cell| cell.region.clone()).unwrap_or_default();
        *plan.flows.entry((region(from), region(to))).or_default() += bytes;
    }

    /// A cell sends one snapshot at a time, and the driver begins a few changes at each look.
    fn add_replicas(&self, plan: &mut MovePlan) {
        let mut sent: BTreeMap<StoreId, u64> = BTreeMap::new();
        for new in &self.end.new_replicas {
            let (sender, bytes) = (self.sender(new), self.bytes(new));
            self.send(plan, sender, new.store, bytes);
            *sent.entry(sender).or_default() += bytes;
        }

        let at_once = self.view.budget.changes_max.max(1);
        let looks = self.end.changes.div_ceil(at_once).max(self.end.steps_max) as u64;
        let in_a_row =
            sent.values().copied().max().unwrap_or(0).max(sent.values().sum::<u64>() / at_once as u64);
        let rates =
            self.view.descriptors.iter().map(|cell| cell.snapshot_bytes_per_second).filter(|rate| *rate > 0);
        plan.seconds += looks * LOOK_EVERY.as_secs() + in_a_row / rates.min().unwrap_or(BYTES_PER_SECOND);
    }

    fn add_rows(&self, plan: &mut MovePlan, copying: &Copying) {
        let [source, target] =
            [copying.from, copying.to].map(|domicile| self.range_of(domicile, copying.table_id));
        let name = |range: Option<&RangeDescriptor>| {
            range.map(|range| self.view.domicile_row(range).name.clone()).unwrap_or_default()
        };
        let (table, rows, bytes) = (copying.table.clone(), copying.rows, copying.bytes);
        plan.rows.push(CopiedRows { table, from: name(source), to: name(target), rows, bytes });

        let holder = |range: &RangeDescriptor| {
            self.holder(range, &leaders(&self.view.cells, range, self.view.domicile(range)))
        };
        let Some((target, leader)) = target.and_then(|range| Some((range, holder(range)?))) else { return };
        if let Some(reader) = source.and_then(holder).filter(|reader| *reader != leader) {
            self.send(plan, reader, leader, bytes);
        }
        for replica in target.replicas.iter().filter(|replica| replica.store() != leader) {
            self.send(plan, leader, replica.store(), bytes);
        }
    }

    /// Warns of rows that would pass through a router in a region where they neither lie nor go. They are no flow, because the digest of
    /// a plan must not depend on the router that is asked.
    fn detour(&self, copyings: &[Copying], region: &str) -> Option<String> {
        let row = |domicile: DomicileId| self.view.domicile_rows().get(&domicile);
        let is_elsewhere = |domicile: DomicileId| {
            row(domicile).is_some_and(|row| !row.home_region.is_empty() && row.home_region != region)
        };
        // Rows that are hidden from the router are copied by one in their own region.
        let passes = |copying: &&Copying| {
            is_elsewhere(copying.from)
                && is_elsewhere(copying.to)
                && row(copying.from).is_some_and(|row| !row.is_hidden_from(region))
        };

        let rows: u64 = copyings.iter().filter(passes).map(|copying| copying.rows).sum();
        let rows = (rows > 0 && !region.is_empty()).then(|| counted(rows, "row"))?;
        Some(format!(
            "this router would take {rows} to {region} and out again, which is not counted; a router in the region of the rows avoids that"
        ))
    }

    /// One that stands for all ranges of a table in a domicile, as they will lie.
    fn range_of(&self, domicile: DomicileId, table: u32) -> Option<&RangeDescriptor> {
        let (span, own) = (key::table_span(domicile, table), || {
            self.end.ranges.iter().filter(move |range| range.domicile() == domicile)
        });
        own().rfind(|range| range.known_span().overlaps(&span)).or_else(|| own().next_back())
    }
}
