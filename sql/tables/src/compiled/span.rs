//! From constraints on an index's columns to keys and spans of keys.
//!
//! Lists multiply. Where they would give too many spans, one span reaches from a list's first value to its last, and a sieve picks the
//! wanted entries out of it.

mod values;
#[cfg(test)]
mod tests;

use super::buckets;
use super::eval::{Env, eval};
use crate::error::{SqlError, SqlResult};
use catalog::row::{INDEX_KEY_BYTES_MAX, IndexCodec, Part};
use datum::Datum;
use kv::{Key, Span, key};
use planner::plan::{ColumnConstraint, IndexSpan};
use std::ops::Range;
use values::{Column, OPEN_END, ValueSet};

/// Most spans that the lists of one scan may multiply to. A single list may have any length.
const SPANS_MAX: usize = 100_000;

/// What a scan reads of one part of an index: keys that are complete, or spans (never both); sorted, without doubles or overlaps.
#[derive(Debug, Default, PartialEq, Eq, Hash)]
pub struct Target {
    pub keys: Vec<Key>,
    pub spans: Vec<Span>,
    /// If the spans hold further entries. No filter keeps these out.
    pub sieve: Option<Sieve>,
}

impl Target {
    pub fn of(span: Span) -> Target {
        Target { spans: vec![span], ..Target::default() }
    }
}

/// Tells by its key whether an entry lies in the spans of a plan.
#[derive(Debug, PartialEq, Eq, Hash)]
pub struct Sieve {
    columns_at: usize,
    spans: Vec<Vec<ValueSet>>,
}

impl Sieve {
    pub fn admits(&self, key: &[u8]) -> bool {
        let columns = key.get(self.columns_at..).unwrap_or_default();
        self.spans.iter().any(|sets| sets.iter().try_fold(columns, |rest, set| set.behind(rest)).is_some())
    }
}

/// Evaluates the constraints, for each part of the index. `unique_keys`: a key with all columns given (and none NULL) has at most
/// one entry.
///
/// # Errors
/// For the client.
pub fn targets(
    codec: &IndexCodec,
    unique_keys: bool,
    spans: &[IndexSpan],
    env: Env<'_>,
) -> SqlResult<Vec<Target>> {
    targets_within(SPANS_MAX, codec, unique_keys, spans, env)
}

fn targets_within(
    spans_max: usize,
    codec: &IndexCodec,
    unique_keys: bool,
    spans: &[IndexSpan],
    env: Env<'_>,
) -> SqlResult<Vec<Target>> {
    let buckets = codec.bucketing().map_or(1, |bucketing| usize::from(bucketing.count()));
    let spans_max = spans_max.min(buckets::SPANS_MAX / buckets) / spans.len().max(1);
    let maker = Maker { codec, unique_keys, spans_max, is_alone: spans.len() == 1 };

    let mut out = Vec::with_capacity(codec.parts().len());
    let regions = spans.iter().map(|span| regions(span, env)).collect::<SqlResult<Vec<_>>>()?;
    for part in codec.parts() {
        let is_it = |value: &Datum| value.label().is_some() && value.label() == part.region.label();
        let (mut target, mut all_sets, mut is_wide) = (Target::default(), Vec::new(), false);
        for (span, regions) in spans.iter().zip(&regions) {
            if regions.as_ref().is_none_or(|regions| regions.iter().any(is_it))
                && let Some(sets) = value_sets(codec, part, span, env)?
            {
                is_wide |= maker.add(part, span, &sets, &mut target)?;
                all_sets.push(sets);
            }
        }

        if let Some(wanted) = spans.first().and_then(|span| span.buckets.as_ref()) {
            buckets::keep(wanted, &mut target.keys, &mut target.spans);
        }
        target.sieve = is_wide.then(|| Sieve { columns_at: codec.columns_at(), spans: all_sets });
        out.push(tidy(target, codec));
    }
    Ok(out)
}

/// The regions in which a span lies; `None`: all.
fn regions(span: &IndexSpan, env: Env<'_>) -> SqlResult<Option<Vec<Datum>>> {
    let values = match &span.region {
        None => return Ok(None),
        Some(ColumnConstraint::Equal(value)) => std::slice::from_ref(value),
        Some(ColumnConstraint::In(values)) => &values[..],
        Some(ColumnConstraint::InArray(array)) => {
            return Ok(match eval(array, &[], env)? {
                Datum::Array(a) => Some(a.values.to_vec()),
                _ => Some(Vec::new()),
            });
        }
        Some(ColumnConstraint::IsNull) => &[],
        Some(_) => return Err(SqlError::internal("a range of regions was not left to the filter")),
    };
    if span.is_computed {
        return Ok(planner::computed_regions(values, &env.of_planner()));
    }
    Ok(Some(values.iter().map(|v| eval(v, &[], env)).collect::<Result<_, _>>()?))
}

fn tidy(mut out: Target, codec: &IndexCodec) -> Target {
    // A bound that is longer than every entry's key lies between the same entries when it is cut.
    let bounds = out.spans.iter_mut().flat_map(|span| [&mut span.start, &mut span.end]);
    bounds.chain(&mut out.keys).for_each(|key| key.truncate(INDEX_KEY_BYTES_MAX + 1));
    out.spans.retain(|span| span.start < span.end);
    if out.keys.len() > 1 {
        out.keys.sort_unstable();
        out.keys.dedup();
    }
    // Both kinds at once: as spans, so that rows come in the order of the index.
    if !out.keys.is_empty() && !out.spans.is_empty() {
        out.spans.extend(out.keys.drain(..).map(|k| Span::new(k.clone(), key::next(&k))));
    }
    if out.spans.len() > 1 {
        out.spans.sort_unstable();
        let mut merged: Vec<Span> = Vec::with_capacity(out.spans.len());
        for span in out.spans.drain(..) {
            match merged.last_mut() {
                // Spans that touch may lie in two buckets.
                Some(last)
                    if span.start < last.end || span.start == last.end && codec.bucketing().is_none() =>
                {
                    if span.end > last.end {
                        last.end = span.end;
                    }
                }
                _ => merged.push(span),
            }
        }
        out.spans = merged;
    }
    out
}

/// The values of each column of a span. `None`: it has no key in this part.
fn value_sets(
    codec: &IndexCodec,
    part: &Part,
    span: &IndexSpan,
    env: Env<'_>,
) -> SqlResult<Option<Vec<ValueSet>>> {
    // `Postings` reads within the whole part.
    let constraints = span.columns.iter().take_while(|c| !matches!(c, ColumnConstraint::Search { .. }));
    let mut sets = Vec::with_capacity(span.columns.len());
    for (at, constraint) in constraints.enumerate() {
        let key = codec
            .key_columns
            .get(at)
            .ok_or_else(|| SqlError::internal("a span has more columns than its index"))?;
        let region = (codec.region() == Some(key.position)).then_some(&part.region);
        let set = Column { key, region, env }.admitted(constraint)?;
        if set.count() == 0 {
            return Ok(None);
        }
        sets.push(set);
    }
    Ok(Some(sets))
}

/// Makes the keys of one scan.
struct Maker<'a> {
    codec: &'a IndexCodec,
    unique_keys: bool,
    /// For each span of the plan.
    spans_max: usize,
    /// The plan has one span.
    is_alone: bool,
}

impl Maker<'_> {
    /// Adds what one span of the plan comes to. Says whether that holds further entries.
    fn add(&self, part: &Part, planned: &IndexSpan, sets: &[ValueSet], out: &mut Target) -> SqlResult<bool> {
        let hashed = self.codec.bucketing().map_or(0, |bucketing| bucketing.hashed());
        let (mut prefixes, mut fixed) = (vec![part.prefix.clone()], 0);
        let (mut keys, mut spans, mut is_wide) = (Vec::new(), Vec::new(), false);
        for set in sets {
            let is_first_list = self.is_alone && prefixes.len() == 1 && fixed + 1 >= hashed;
            is_wide = set.count() > 1
                && !is_first_list
                && prefixes.len().saturating_mul(set.count()) > self.spans_max;
            spans = match set {
                _ if is_wide => with_runs(&prefixes, &[set.hull()])?,
                ValueSet::Runs(runs) => with_runs(&prefixes, runs)?,
                ValueSet::Points(points) => {
                    (prefixes, fixed) = (with_points(prefixes, points)?, fixed + 1);
                    continue;
                }
            };
            prefixes.clear();
            break;
        }

        let has_null = planned.columns.iter().any(ColumnConstraint::admits_null);
        if self.unique_keys && !has_null && fixed == self.codec.key_columns.len() {
            keys.extend(prefixes.into_iter().map(Key::from));
        } else {
            spans.extend(prefixes.iter().map(|prefix| Span::prefix(prefix)));
        }

        // The span of a whole index stays as it is.
        if let Some(bucketing) = self.codec.bucketing().filter(|_| !sets.is_empty()) {
            buckets::place(bucketing, fixed, &mut keys, &mut spans)?;
        }
        out.keys.append(&mut keys);
        out.spans.append(&mut spans);
        Ok(is_wide)
    }
}

/// Before each of some prefixes gets each of some endings. A long value may be copied very often.
fn reserve(prefixes: &[Vec<u8>], endings: usize, ending_bytes: usize) -> SqlResult<()> {
    let prefix_bytes: usize = prefixes.iter().map(Vec::len).sum();
    Ok(datum::budget::reserve(prefix_bytes * endings + prefixes.len() * ending_bytes)?)
}

fn with_points(mut prefixes: Vec<Vec<u8>>, points: &[Vec<u8>]) -> SqlResult<Vec<Vec<u8>>> {
    reserve(&prefixes, points.len(), points.iter().map(Vec::len).sum())?;
    if let [point] = points {
        prefixes.iter_mut().for_each(|prefix| prefix.extend_from_slice(point));
        return Ok(prefixes);
    }
    Ok(prefixes
        .iter()
        .flat_map(|prefix| points.iter().map(move |point| [&prefix[..], point].concat()))
        .collect())
}

fn with_runs(prefixes: &[Vec<u8>], runs: &[Range<Vec<u8>>]) -> SqlResult<Vec<Span>> {
    reserve(prefixes, 2 * runs.len(), runs.iter().map(|run| run.start.len() + run.end.len()).sum())?;
    let span = |prefix: &[u8], run: &Range<Vec<u8>>| {
        let end =
            if run.end == OPEN_END { key::prefix_end(prefix) } else { [prefix, &run.end].concat().into() };
        Span::new([prefix, &run.start].concat(), end)
    };
    Ok(prefixes.iter().flat_map(|prefix| runs.iter().map(move |run| span(prefix, run))).collect())
}
