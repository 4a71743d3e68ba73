//! The paths of one scan: each index that can serve it, with its cost and its order.
//!
//! A short statement must not lose its index to statistics that are missing, stale or misread. So a small or unknown table is priced as
//! a very large one (`TableFacts::for_choice`), and reading all of a table has to earn its place beside an index that narrows the search.
//!
//! A columnar copy is one more way to read the primary index.

use super::Rules;
use super::estimate::{Access, Price, Profile, TableFacts, cost};
use super::goal::Goal;
use super::index_candidate::Candidate;
use super::index_match::Match;
use super::index_order::{Served, WantedOrder};
use super::path::{Path, useful};
use super::used_by;
use crate::plan::{ColumnConstraint, IndexSpan, Prices, Scan, Store};
use crate::program::is_portable;
use crate::scalar::Scalar;
use datum::{SqlType, TypeId};

/// Only a table of so many rows is read whole although an index matches a condition.
const LARGE_TABLE_ROWS: f64 = 10_000.0;
/// Reading all must be so many times as quick as looking some rows up, for it conflicts with all writers and pushes others out of caches.
const CLEAR_GAIN: f64 = 2.0;

/// One way to read a table.
struct Offer {
    found: Match,
    access: Access,
    served: Served,
}

impl Rules<'_, '_> {
    /// Chooses for a scan of which all rows are wanted, in any order. `extra`: conditions beside its filter.
    pub(super) fn choose_index(&mut self, scan: &Scan, extra: &[Scalar]) -> Scan {
        self.scan_paths(scan, extra, 1.0, &Goal::default()).swap_remove(0).plan
    }

    /// The useful paths, the cheapest first. `rows`: the estimate for those that pass the filter.
    pub(super) fn scan_paths(
        &mut self,
        scan: &Scan,
        extra: &[Scalar],
        rows: f64,
        goal: &Goal,
    ) -> Vec<Path<Scan>> {
        let mut conditions = scan.filter.clone().map_or(vec![], Scalar::conjuncts);
        conditions.extend(extra.iter().cloned());
        let facts = self.facts(&scan.table).for_choice();

        let mut offers = self.offers(scan, &conditions, goal, &facts);
        let is_narrowed = offers.iter().any(|offer| offer.access.narrows);
        let columnar =
            extra.is_empty().then(|| self.columnar_offer(scan, &conditions, &offers[0], &facts)).flatten();
        let prices = columnar.as_ref().and_then(|columnar| prices(&offers, columnar, rows));
        match (columnar, self.methods.read_from) {
            (Some(columnar), Some(Store::Columns)) => offers = vec![columnar],
            // A range of keys that only seems long must keep to the rows.
            (Some(columnar), None)
                if !columnar.access.narrows || columnar.access.is_known && !facts.is_assumed =>
            {
                offers.push(columnar);
            }
            _ => {}
        }
        self.drop_doubtful(&mut offers, goal, &facts);
        let may_end_early =
            goal.may_stop() && offers.iter().any(|offer| offer.served.keys > 0 && offer.access.index_join);
        let rows = match facts.is_assumed {
            true if offers[0].found.is_unique => 1.0,
            true => assumed_rows(scan, &facts),
            false => rows,
        };
        let rows = offers.iter().map(|offer| offer.access.rows).fold(rows, f64::min);

        // A path names its offer, and says whether it keeps the order.
        let mut paths = Vec::new();
        for (at, Offer { found, access, served }) in offers.iter().enumerate() {
            let mut price = Price::new(rows, cost::scan(access, rows, 0.0));
            if !access.narrows && (is_narrowed || may_end_early && !access.index_join) {
                price.total_ns *= CLEAR_GAIN;
            }
            if goal.may_stop() && (0..conditions.len()).any(|at| !found.used.contains(&at)) {
                price = price.sifted(rows / access.rows);
            }
            paths.push(Path { plan: (at, None), price });
            if served.keys > 0 {
                paths.push(Path {
                    plan: (at, Some(*served)),
                    price: price.in_order(served.keys, served.runs),
                });
            }
        }

        let paths = useful(paths, goal);
        let mut scans = Vec::with_capacity(paths.len());
        for (at, offer) in offers.into_iter().enumerate() {
            let own: Vec<_> = paths.iter().filter(|path| path.plan.0 == at).collect();
            if own.is_empty() {
                continue;
            }
            let store = if offer.access.column_row_ns.is_some() { Store::Columns } else { Store::Rows };
            let mut read = Scan { store, prices, ..scan.clone() };
            self.read_by(&mut read, offer.found, conditions.clone());
            for (Path { plan: (_, served), price }, read) in
                own.iter().zip(std::iter::repeat_n(read, own.len()))
            {
                let (ordered, reverse) = (served.is_some(), served.is_some_and(|served| served.is_backward));
                scans.push(Path { plan: Scan { ordered, reverse, ..read }, price: *price });
            }
        }
        useful(scans, goal)
    }

    /// The primary index comes first, and so wins where costs are equal.
    fn offers(&mut self, scan: &Scan, conditions: &[Scalar], goal: &Goal, facts: &TableFacts) -> Vec<Offer> {
        let table = &*scan.table.descriptor;
        let offer = |found: Match, served: Served| {
            let access = Access::of_reads(table, found.reads(), facts);
            let access = Access { index_join: !found.is_covering, is_locking: scan.lock.is_some(), ..access };
            Offer { found, access, served }
        };
        if !self.methods.index_scan {
            let all = self.match_index(scan, table, &Candidate::plain(scan, &table.primary, &[]), &[], None);
            return vec![offer(all, Served::default())];
        }

        let order = WantedOrder::of(scan, &goal.order, conditions);
        let keys = Some(&order.keys[..]).filter(|keys| !keys.is_empty());
        let mut offers = Vec::new();
        for index in std::iter::once(&table.primary).chain(table.indexes.iter().filter(|i| i.is_public())) {
            let Some(candidate) = self.candidate(scan, index, conditions) else { continue };
            let found = self.match_index(scan, table, &candidate, conditions, keys);
            let served = order.served_by(table, &candidate, &found, facts);

            let own = offer(found, served);
            if own.access.narrows || served.keys > 0 || index.id == table.primary.id {
                offers.push(own);
            }
        }
        offers.extend(
            self.match_unions(scan, conditions).into_iter().map(|union| offer(union, Served::default())),
        );
        offers
    }

    /// Whether the cells could run a scan over a columnar copy.
    pub(super) fn may_read_columns(&self, scan: &Scan) -> bool {
        scan.table.descriptor.has_columnar_copy()
            && scan.lock.is_none()
            && scan.filter.iter().all(is_portable)
    }

    /// The spans of `primary`, the offer of that index, in the columnar copy.
    fn columnar_offer(
        &mut self,
        scan: &Scan,
        conditions: &[Scalar],
        primary: &Offer,
        facts: &TableFacts,
    ) -> Option<Offer> {
        let table = &*scan.table.descriptor;
        if !self.may_read_columns(scan) || primary.found.index_id != table.primary.id {
            return None;
        }

        // Complete keys are looked up in the rows. The copy finds them by its filter, and skips the segments that cannot have them.
        let is_complete = |span: &IndexSpan| {
            span.columns.len() == table.primary.key_columns().count()
                && !span.columns.iter().any(ColumnConstraint::is_range)
        };
        let (found, served) = match primary.found.spans.iter().any(is_complete) {
            true => {
                let whole = Candidate::plain(scan, &table.primary, &[]);
                (self.match_index(scan, table, &whole, conditions, None), Served::default())
            }
            false => (primary.found.clone(), primary.served),
        };
        // Regions and buckets are merged by the keys of their entries.
        let keeps_order =
            !served.is_backward && table.primary.partitions.is_empty() && table.primary.buckets.is_none();

        let tested: Vec<usize> = conditions.iter().flat_map(used_by).collect();
        let named = scan
            .fetch
            .iter()
            .zip(&scan.fetch_ids)
            .filter(|(_, id)| self.needed.contains(*id) || tested.contains(id));
        let columns = named.filter_map(|(id, _)| table.column(*id));
        let columns = columns.map(|column| {
            (SqlType::new(TypeId(column.type_oid), column.typmod), facts.width_bytes(column.id))
        });

        let access = Access {
            column_row_ns: Some(cost::column_row_ns(columns)),
            ..Access::of_reads(table, found.reads(), facts)
        };
        Some(Offer { found, access, served: if keeps_order { served } else { Served::default() } })
    }

    /// Drops the offers that only an estimate could recommend, where that estimate deserves no trust.
    fn drop_doubtful(&self, offers: &mut Vec<Offer>, goal: &Goal, facts: &TableFacts) {
        if offers.iter().any(|offer| offer.found.is_unique) {
            return offers.retain(|offer| offer.found.is_unique);
        }

        let narrowing = offers.iter().map(|offer| offer.access).filter(|access| access.narrows);
        let Some(narrowest) = narrowing.min_by(|a, b| a.rows.total_cmp(&b.rows)) else { return };
        let is_founded = !facts.is_assumed && !narrowest.is_guessed;
        let may_read_all = is_founded
            && narrowest.is_known
            && !narrowest.is_locking
            && facts.rows >= LARGE_TABLE_ROWS
            && self.methods.seq_scan;
        offers.retain(|Offer { access, served, .. }| {
            access.narrows || may_read_all || is_founded && goal.may_stop() && served.keys > 0
        });
    }
}

/// `rows`: the estimate for those that pass the filter.
fn prices(of_rows: &[Offer], columnar: &Offer, rows: f64) -> Option<Prices> {
    let total_ns = |offer: &Offer| cost::scan(&offer.access, rows.min(offer.access.rows), 0.0).total_ns;
    Some(Prices {
        rows_ns: of_rows.iter().map(total_ns).min_by(f64::total_cmp)?,
        columns_ns: total_ns(columnar),
        column_row_ns: columnar.access.column_row_ns?,
    })
}

fn assumed_rows(scan: &Scan, facts: &TableFacts) -> f64 {
    let Some(filter) = &scan.filter else { return facts.rows };
    let mut profile = Profile::of_table(scan, facts);
    profile.filter(filter);
    profile.rows
}
