//! Lets statistics overrule the index that the form of the conditions suggests.
//!
//! A short statement must not lose its index to stale or misread statistics. So they count only for a large table, and only
//! if they promise a clear gain.

use super::Rules;
use super::choose_index::Wanted;
use super::estimate::Access;
use super::estimate::cost::{self, Input};
use crate::plan::{IndexSpan, Scan};

const LARGE_TABLE_ROWS: f64 = 10_000.0;
const CLEAR_GAIN: f64 = 2.0;

/// One way to read a table.
pub(super) struct Offer<'a> {
    pub index_id: u32,
    pub span: &'a IndexSpan,
    pub is_covering: bool,
    pub needs_sort: bool,
}

impl Rules<'_, '_> {
    /// The position of the offer to take, which is `suggested` unless another one is clearly cheaper.
    pub(super) fn cheaper_index<'a>(
        &mut self,
        scan: &Scan,
        offers: impl ExactSizeIterator<Item = Offer<'a>>,
        suggested: usize,
        wanted: Wanted,
    ) -> usize {
        let (table, facts) = (&scan.table.descriptor, self.facts(&scan.table));
        if offers.len() < 2 || facts.rows < LARGE_TABLE_ROWS {
            return suggested;
        }
        let read = |offer: Offer<'a>| {
            let index = table.index(offer.index_id).unwrap_or(&table.primary);
            let access = Access::of_span(table, index, offer.span, &facts);
            (Access { index_join: !offer.is_covering, is_locking: scan.lock.is_some(), ..access }, offer)
        };
        let offers: Vec<(Access, Offer<'a>)> = offers.map(read).collect();

        let rows = offers.iter().map(|(access, _)| access.rows).fold(facts.rows, f64::min);
        let time = |at: usize| {
            let (access, offer) = &offers[at];
            let input = Input { rows, cost: cost::scan(access, rows, 0.0), filtered_row_ns: None };
            if offer.needs_sort { cost::sorted(&input) } else { input }.cost.total_ns
        };
        let (usual, usual_offer) = &offers[suggested];
        let may_read_more = usual.is_known && scan.lock.is_none() && wanted == Wanted::All;
        let is_allowed = |at: &usize| {
            let (access, offer) = &offers[*at];
            // With a limit, an ordered scan ends early.
            let keeps_order = wanted == Wanted::All || !offer.needs_sort || usual_offer.needs_sort;
            let is_fit = match access.is_whole {
                true => may_read_more && self.methods.seq_scan && offer.index_id == table.primary.id,
                false => may_read_more || access.rows * CLEAR_GAIN < usual.rows,
            };
            keeps_order && is_fit
        };
        let cheapest = (0..offers.len()).filter(is_allowed).min_by(|a, b| time(*a).total_cmp(&time(*b)));
        cheapest.filter(|at| time(*at) * CLEAR_GAIN < time(suggested)).unwrap_or(suggested)
    }
}
