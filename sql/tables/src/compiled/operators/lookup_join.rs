//! The join by look-ups: it asks an index for the right rows of a page of left rows in one call, and keeps the left order.

use super::execution::{ALL_ROWS, Batches, Execution, Outcome, ROWS_MAX, Row, Stop};
use super::join::Pairing;
use crate::compiled::pipeline::lookup::CompiledLookup;
use crate::compiled::table::Tables;
use crate::query::RowBatch;
use datum::{Datum, TypeId};
use futures::{StreamExt, TryStreamExt, stream};
use planner::Scalar;
use planner::plan::{Join, Scan};
use planner::rules::take_conditions_on_pairs;

/// The first page has as many left rows as the reader wants, within these bounds. Each later page is larger by the factor.
const FIRST_PAGE_ROWS_MIN: usize = 16;
const FIRST_PAGE_ROWS_MAX: usize = 128;
const PAGE_GROWTH: usize = 4;
/// Entries that are read for one key where its first match decides.
const DECIDING_KEY_ROWS_MAX: usize = 128;

pub(super) struct LookupJoin {
    pairing: Pairing,
    lookup: CompiledLookup,
    /// The look-up takes so many of the statement's parameters, followed by these columns of the left row.
    params_len: usize,
    columns: Vec<usize>,
}

impl LookupJoin {
    /// `right` is the join's right side. Returns `None` if each left row needs a scan of its own.
    pub fn compile(join: &Join, right: &Scan, tables: &mut Tables) -> Option<LookupJoin> {
        let mut scan = (right.limit.is_none() && right.lock.is_none()).then(|| right.clone())?;
        let pairing = Pairing::new(join, take_conditions_on_pairs(&mut scan, join.left.columns.len()));
        if pairing.needs_one_match() && !pairing.has_residual() {
            scan.limit = Some(Scalar::constant(Datum::Int8(1), TypeId::INT8));
        }

        let (mut params_len, mut columns) = (0, Vec::new());
        for scalar in scan.scalars_mut() {
            scalar.transform(&mut |part| {
                if let Scalar::Param { index, .. } = *part {
                    params_len = usize::max(params_len, index + 1);
                }
            });
        }
        for scalar in scan.scalars_mut() {
            scalar.transform(&mut |part| {
                if let Scalar::Outer { level: 1, index, ty } = *part {
                    *part = Scalar::Param { index: params_len + columns.len(), ty };
                    columns.push(index);
                }
            });
        }

        let lookup = CompiledLookup::new(&scan, tables).ok()??;
        Some(LookupJoin { pairing, lookup, params_len, columns })
    }

    pub fn open<'a>(&'a self, left: Batches<'a>, execution: &'a Execution<'a>, wanted: usize) -> Batches<'a> {
        let pages = Pages {
            input: left.fuse(),
            waiting: RowBatch::new(),
            page_rows: wanted.clamp(FIRST_PAGE_ROWS_MIN, FIRST_PAGE_ROWS_MAX),
            awaited_rows: if wanted == ALL_ROWS { ALL_ROWS } else { 0 },
        };
        let joined = stream::try_unfold(pages, move |mut pages| async move {
            let page = pages.next().await?;
            if page.is_empty() {
                return Outcome::Ok(None);
            }
            Ok(Some((self.join_page(&page, execution).await?, pages)))
        });
        joined.boxed()
    }

    async fn join_page(&self, page: &[Row], execution: &Execution<'_>) -> Outcome<RowBatch> {
        let Execution { query, txn, slots, .. } = execution;
        let params = query.params.get(..self.params_len).ok_or(Stop::BadValue)?;
        let lookup = self.lookup.bind(params.into(), slots.clone(), query.eval.clone(), (*txn).clone())?;

        let probes =
            page.iter().map(|row| self.columns.iter().map(|at| row[*at].clone()).collect()).collect();
        let key_rows_max = if self.pairing.needs_one_match() { DECIDING_KEY_ROWS_MAX } else { ROWS_MAX };
        let found = lookup.find(probes, key_rows_max, execution.bytes.left()).await?;
        if found.len() < page.len() {
            return Err(Stop::TooLarge);
        }

        let mut out = RowBatch::with_capacity(page.len());
        for (left, candidates) in page.iter().zip(found) {
            let candidates = candidates.ok_or(Stop::TooLarge)?;
            execution.count_read(&candidates)?;
            let is_matched = self.pairing.pair(left, candidates.iter(), execution, &mut out)?;
            out.extend(self.pairing.unpaired(left, is_matched, execution)?);
        }
        Ok(out)
    }
}

/// Cuts the left rows into pages.
struct Pages<'a> {
    input: stream::Fuse<Batches<'a>>,
    waiting: RowBatch,
    page_rows: usize,
    /// Below a LIMIT, a page waits for no more rows than have been joined. That at most doubles the reads that go unused.
    awaited_rows: usize,
}

impl Pages<'_> {
    /// Returns no rows at the end.
    async fn next(&mut self) -> Outcome<RowBatch> {
        while self.waiting.len() < self.awaited_rows.clamp(1, self.page_rows)
            && let Some(batch) = self.input.try_next().await?
        {
            self.waiting.extend(batch);
        }

        let rest = self.waiting.split_off(self.page_rows.min(self.waiting.len()));
        self.awaited_rows = self.awaited_rows.saturating_add(self.waiting.len());
        self.page_rows = (self.page_rows * PAGE_GROWTH).min(ROWS_MAX);
        Ok(std::mem::replace(&mut self.waiting, rest))
    }
}
