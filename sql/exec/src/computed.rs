//! Scans of computed tables. The source makes the rows that the scan's keys ask for, and the filter runs here.
//!
//! A scan in a subplan runs for each outer row, so its answers are remembered. If its searches keep bringing many rows, the table is
//! made once and held, whole but for what constants and parameters rule out.

use crate::ExecError;
use crate::rows::{Node, Row, chunks, later};
use crate::scope::{Scope, Searches};
use datum::Datum;
use planner::plan::{Pin, Pinned, Rel, VirtualScan};
use planner::rules::catalog_keys::{pin, searches};
use planner::rules::stopping_at_null;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, PoisonError};

/// An answer with more rows is large.
const SMALL_ROWS_MAX: usize = 256;
/// After so many large answers the table is held whole.
const LARGE_ANSWERS_MAX: usize = 8;
/// Rows and sought values that are remembered for one table. All are forgotten when there are more.
const REMEMBERED_MAX: usize = 16_384;

pub(crate) fn lower(rel: &Rel, scan: &VirtualScan, scope: &Scope) -> Result<Node, ExecError> {
    let counters = scope.run.ctx.profile.as_ref().map(|profile| profile.counters(rel));
    let reader = Arc::new(Reader { scan: scan.clone(), scope: scope.clone(), counters });
    scope.node(format!("VirtualScan: {}.{}", scan.schema, scan.name), rel, &[], move |_| {
        let reader = reader.clone();
        later(async move { Ok(chunks(reader.passing().await?)) })
    })
}

struct Reader {
    scan: VirtualScan,
    scope: Scope,
    counters: Option<Arc<planner::explain::Counters>>,
}

impl Reader {
    async fn passing(&self) -> Result<Vec<Row>, ExecError> {
        let Reader { scan, scope, .. } = self;

        // A value that fails rules nothing out. The filter raises its error if a row gets there.
        let mut pins = scan.pinned.pins.clone();
        pins.extend(
            searches(scan).iter().filter_map(|search| pin(search, |value| scope.eval(value, &[]).ok())),
        );
        let is_repeated = !scan.keys.is_empty() && scope.is_repeated();
        let rows = if is_repeated { self.remembered(pins).await? } else { Arc::new(self.made(pins).await?) };

        let (filter, mut out) = (scan.filter.as_ref().map(stopping_at_null), Vec::new());
        for row in rows.iter() {
            if let Some(filter) = &filter
                && scope.eval(filter, row)?.as_bool() != Some(true)
            {
                continue;
            }
            out.push(scan.output.iter().map(|at| row[*at].clone()).collect());
        }
        Ok(out)
    }

    /// The fetched columns of at least the rows that meet the pins.
    async fn made(&self, pins: Vec<Pin>) -> Result<Vec<Row>, ExecError> {
        let fetch = &self.scan.fetch;
        let scan = VirtualScan { pinned: Pinned { pins, columns: fetch.clone() }, ..self.scan.clone() };
        let rows =
            self.scope.run.ctx.source.virtual_scan(&scan).await.map_err(|e| ExecError::Source(e.into()))?;
        if let Some(counters) = &self.counters {
            counters.made_rows.fetch_add(rows.len() as u64, Relaxed);
        }

        let fetched =
            |row: Row| fetch.iter().map(|at| row.get(*at).cloned().unwrap_or(Datum::Null)).collect();
        Ok(rows.into_iter().map(fetched).collect())
    }

    async fn remembered(&self, pins: Vec<Pin>) -> Result<Arc<Vec<Row>>, ExecError> {
        let early: Vec<Pin> = pins.iter().filter(|pin| pin.is_early).cloned().collect();
        let (known, large_answers) = self.with_searches(&early, |earlier| {
            let whole = earlier.whole.as_ref().map(|whole| &whole.rows);
            (earlier.answers.get(&pins).or(whole).cloned(), earlier.large_answers)
        });
        if let Some(rows) = known {
            return Ok(rows);
        }

        if pins == early || large_answers >= LARGE_ANSWERS_MAX {
            let whole = self.scope.gather(chunks(self.made(early.clone()).await?), "materialise").await?;
            return Ok(self.with_searches(&early, |earlier| earlier.whole.insert(whole).rows.clone()));
        }

        let rows = Arc::new(self.made(pins.clone()).await?);
        let size = 1 + rows.len() + pins.iter().map(|pin| pin.values.len()).sum::<usize>();
        self.with_searches(&early, |earlier| {
            earlier.large_answers += usize::from(rows.len() > SMALL_ROWS_MAX);
            if earlier.size + size > REMEMBERED_MAX {
                (earlier.answers, earlier.size) = Default::default();
            }
            if size <= REMEMBERED_MAX {
                earlier.size += size;
                earlier.answers.insert(pins, rows.clone());
            }
        });
        Ok(rows)
    }

    fn with_searches<R>(&self, early: &[Pin], work: impl FnOnce(&mut Searches) -> R) -> R {
        let VirtualScan { schema, name, fetch, .. } = &self.scan;
        let mut all = self.scope.run.searches.lock().unwrap_or_else(PoisonError::into_inner);
        work(all.entry((schema.clone(), name.clone(), fetch.clone(), early.to_vec())).or_default())
    }
}
