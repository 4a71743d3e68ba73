//! Tells each scan whose reader may stop early how many entries to ask for at first (`Scan::first_rows`).

use crate::plan::*;
use crate::rules::Rules;
use crate::rules::estimate::cost;
use crate::rules::goal::count;
use kv::request::WaitPolicy;

/// The bounds of a first page.
const ROWS_MIN: f64 = 8.0;
const ROWS_MAX: f64 = 128.0;
/// The estimate of a filter alone makes no page larger than this, because the first entry may already pass.
const ESTIMATED_ROWS_MAX: f64 = 96.0;
/// For each other region. A second request there costs more than entries that go unused.
const FAR_ROWS_MIN: f64 = 32.0;
/// The share of the rows that pass a filter is only an estimate.
const FILTERED_ROWS_MIN: f64 = 16.0;
/// Other workers hold the first rows of a queue.
const SKIPPING_ROWS_MIN: f64 = 32.0;
/// A page has so many times the entries that are expected to be enough.
const MARGIN: f64 = 2.0;
/// The length of a run is often a guess, as over partitions. Longer ones are left to the growth of pages.
const RUN_ROWS_MAX: f64 = 4.0;

impl Rules<'_, '_> {
    /// Runs when paths are chosen. `wanted`: the rows that the reader of `rel` is expected to take; `None`: all.
    pub(in crate::rules) fn size_first_pages(&self, rel: &mut Rel, wanted: Option<f64>) {
        let (rows, access) = (rel.rows.max(1.0), wanted.and_then(|_| cost::access(rel, &self.tables)));
        if let RelKind::Scan(scan) = &mut rel.kind {
            let Some((wanted, access)) = wanted.zip(access) else { return };
            let skips = scan.lock.is_some_and(|lock| lock.wait == WaitPolicy::Skip);
            let entries = match &scan.filter {
                Some(_) => wanted * (access.rows / rows).max(1.0),
                None if scan.limit.is_some() && !skips => return,
                None => wanted,
            };
            let is_far = self.binder.view.is_remote(&scan.table) && scan.spans[0].region.is_none();
            let least = match &scan.filter {
                _ if is_far => FAR_ROWS_MIN,
                _ if skips => SKIPPING_ROWS_MIN,
                Some(_) => FILTERED_ROWS_MIN,
                None => ROWS_MIN,
            };
            let most = (wanted * MARGIN).clamp(ESTIMATED_ROWS_MAX, ROWS_MAX);
            scan.first_rows = Some((entries * MARGIN).clamp(least, most) as u64);
            return;
        }

        let of_inputs: Vec<Option<f64>> = rel
            .inputs()
            .into_iter()
            .enumerate()
            .map(|(at, input)| of_input(rel, at, input, wanted))
            .collect();
        for (input, wanted) in rel.inputs_mut().into_iter().zip(of_inputs) {
            self.size_first_pages(input, wanted);
        }
    }
}

/// The rows that an operator takes of one input, if so many of its own are taken.
fn of_input(rel: &Rel, at: usize, input: &Rel, wanted: Option<f64>) -> Option<f64> {
    let intake = if rel.rows > 0.0 { input.rows / rel.rows } else { 1.0 };
    // An operator that works on runs reads one more to see that the last has ended.
    let by_runs = || Some((wanted? + 1.0) * intake.min(RUN_ROWS_MAX));
    match &rel.kind {
        RelKind::Limit { limit, offset, .. } => {
            let taken = count(limit.as_ref()).into_iter().chain(wanted).reduce(f64::min)?;
            // An offset that is not known yet is most often zero.
            let offset = offset.as_ref().filter(|offset| offset.as_const().is_some());
            Some(taken + count(offset).unwrap_or(0.0))
        }
        RelKind::Apply(apply) if at == 1 => matches!(apply.kind, ApplyKind::Exists).then_some(1.0),
        // The first match decides. The look-up's estimate says nothing about its filter, so it starts with the smallest page.
        RelKind::Join(join) if at == 1 && matches!(join.strategy, JoinStrategy::Lookup) => {
            matches!(join.kind, JoinKind::Semi | JoinKind::Anti).then_some(0.0)
        }
        RelKind::Append(_) | RelKind::SetOp { op: SetOpKind::Union, .. } => wanted,
        RelKind::Project { .. }
        | RelKind::ProjectSet { .. }
        | RelKind::Filter { .. }
        | RelKind::Apply(_)
        | RelKind::Distinct { .. }
        | RelKind::DistinctOn { .. } => Some(wanted? * intake),
        RelKind::Join(join) if join.streamed_side() == Some(at) => Some(wanted? * intake),
        _ if rel.works_on_sorted_input() => by_runs(),
        _ => None,
    }
}
