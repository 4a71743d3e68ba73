//! From constraints on an index's columns to keys and spans of keys.

use super::buckets;
use super::eval::{Env, eval};
use crate::error::{SqlError, SqlResult, SqlState};
use catalog::row::{INDEX_KEY_BYTES_MAX, IndexCodec, KeyColumn, Part};
use datum::Datum;
use kv::{Key, Span, key};
use planner::plan::{ColumnConstraint, IndexSpan};

/// Most spans that IN lists of one statement may multiply to.
const SPANS_MAX: usize = 100_000;

/// What a scan reads of one part of an index: keys that are complete, or spans (never both); sorted, without doubles or overlaps.
#[derive(Debug, Default, PartialEq, Eq, Hash)]
pub struct Target {
    pub keys: Vec<Key>,
    pub spans: Vec<Span>,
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
    let mut out = Vec::with_capacity(codec.parts().len());
    let regions = spans.iter().map(|span| regions(span, env)).collect::<SqlResult<Vec<_>>>()?;
    for part in codec.parts() {
        let mut target = Target::default();
        let is_it = |value: &Datum| value.label().is_some() && value.label() == part.region.label();
        for (span, regions) in spans.iter().zip(&regions) {
            if regions.as_ref().is_none_or(|regions| regions.iter().any(is_it)) {
                let (first_key, first_span) = (target.keys.len(), target.spans.len());
                one(codec, part, unique_keys, span, env, &mut target)?;
                if let Some(bucketing) = codec.bucketing() {
                    let mut added = target.spans.split_off(first_span);
                    buckets::place(bucketing, span, &mut target.keys[first_key..], &mut added)?;
                    target.spans.append(&mut added);
                }
            }
        }
        if let Some(wanted) = spans.first().and_then(|span| span.buckets.as_ref()) {
            buckets::keep(wanted, &mut target.keys, &mut target.spans);
        }
        out.push(tidy(target));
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
        Some(
            ColumnConstraint::Range { .. } | ColumnConstraint::Prefix(_) | ColumnConstraint::Search { .. },
        ) => {
            return Err(SqlError::internal("a range of regions was not left to the filter"));
        }
    };
    if span.is_computed {
        return Ok(planner::computed_regions(values, &env.of_planner()));
    }
    Ok(Some(values.iter().map(|v| eval(v, &[], env)).collect::<Result<_, _>>()?))
}

fn tidy(mut out: Target) -> Target {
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
                Some(last) if span.start < last.end => {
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

fn one(
    codec: &IndexCodec,
    part: &Part,
    unique_keys: bool,
    span: &IndexSpan,
    env: Env<'_>,
    out: &mut Target,
) -> SqlResult<()> {
    let mut prefixes = vec![part.prefix.clone()];
    let mut has_null = false;
    for (at, constraint) in span.columns.iter().enumerate() {
        let column = codec
            .key_columns
            .get(at)
            .ok_or_else(|| SqlError::internal("a span has more columns than its index"))?;
        // Where the key names the region, a part has keys of its own only.
        let is_here = |value: &Datum| {
            !value.is_null()
                && (codec.region() != Some(column.position) || value.label() == part.region.label())
        };
        match constraint {
            ColumnConstraint::Equal(value) => {
                let value = eval(value, &[], env)?;
                if !is_here(&value) {
                    return Ok(());
                }
                reserve_keys(prefixes.len(), &value)?;
                prefixes.iter_mut().for_each(|p| column.encode(p, &value));
            }
            ColumnConstraint::In(values) => {
                let values = values.iter().map(|v| eval(v, &[], env)).collect::<Result<Vec<_>, _>>()?;
                prefixes = multiply(prefixes, column, values.iter().filter(|v| is_here(v)))?;
            }
            ColumnConstraint::InArray(array) => match eval(array, &[], env)? {
                Datum::Array(a) => {
                    prefixes = multiply(prefixes, column, a.values.iter().filter(|v| is_here(v)))?;
                }
                _ => return Ok(()),
            },
            // `Postings` reads within the whole part.
            ColumnConstraint::Search { .. } => break,
            ColumnConstraint::IsNull => {
                has_null = true;
                prefixes.iter_mut().for_each(|p| column.encode(p, &Datum::Null));
            }
            ColumnConstraint::Prefix(text) => {
                let text = eval(text, &[], env)?;
                if !text.is_null() {
                    reserve_keys(2 * prefixes.len(), &text)?;
                    out.spans.extend(prefixes.into_iter().map(|prefix| starting_with(column, prefix, &text)));
                }
                return Ok(());
            }
            ColumnConstraint::Range { low, high } => {
                let bound = |b: &Option<(planner::Scalar, bool)>| -> SqlResult<Option<(Datum, bool)>> {
                    match b {
                        Some((v, inclusive)) => Ok(Some((eval(v, &[], env)?, *inclusive))),
                        None => Ok(None),
                    }
                };
                let (low, high) = (bound(low)?, bound(high)?);
                if [&low, &high].into_iter().flatten().any(|b| b.0.is_null()) {
                    return Ok(());
                }
                for prefix in prefixes {
                    datum::budget::poll()?;
                    let range = range(column, &prefix, low.as_ref(), high.as_ref());
                    if range.start < range.end {
                        out.spans.push(range);
                    }
                }
                return Ok(());
            }
        }
    }
    if unique_keys && !has_null && span.columns.len() == codec.key_columns.len() {
        out.keys.extend(prefixes.into_iter().map(Key::from));
    } else {
        out.spans.extend(prefixes.iter().map(|p| Span::prefix(p)));
    }
    Ok(())
}

/// Before a value is appended to so many keys. Lists multiply, so a long value may be copied very often.
fn reserve_keys(count: usize, value: &Datum) -> SqlResult<()> {
    Ok(datum::budget::reserve(value.extent().repeated(count).encoded_bytes())?)
}

fn multiply<'v>(
    prefixes: Vec<Vec<u8>>,
    column: &KeyColumn,
    values: impl Iterator<Item = &'v Datum> + Clone,
) -> SqlResult<Vec<Vec<u8>>> {
    let count = prefixes.len().saturating_mul(values.clone().count());
    if count > SPANS_MAX {
        return Err(SqlError::new(
            SqlState::PROGRAM_LIMIT_EXCEEDED,
            format!("lists of the condition name {count} keys, more than {SPANS_MAX}"),
        ));
    }

    let prefix_bytes = prefixes.iter().map(Vec::len).max().unwrap_or(0);
    let value_bytes: usize = values.clone().map(|value| value.extent().encoded_bytes()).sum();
    datum::budget::reserve(count * prefix_bytes + prefixes.len() * value_bytes)?;

    let mut out = Vec::with_capacity(count);
    for prefix in &prefixes {
        for value in values.clone() {
            let mut p = prefix.clone();
            column.encode(&mut p, value);
            out.push(p);
        }
    }
    Ok(out)
}

/// The span of one column's values that begin with a text.
fn starting_with(column: &KeyColumn, mut prefix: Vec<u8>, text: &Datum) -> Span {
    column.encode(&mut prefix, text);
    Span::prefix(&prefix[..prefix.len() - datum::key::TEXT_END.len()])
}

/// The span of one column between two bounds, without NULL.
fn range(
    column: &KeyColumn,
    prefix: &[u8],
    low: Option<&(Datum, bool)>,
    high: Option<&(Datum, bool)>,
) -> Span {
    let with = |v: &Datum| {
        let mut out = prefix.to_vec();
        column.encode(&mut out, v);
        out
    };
    // In key order the bounds of a descending column change places.
    let (first, last) = if column.descending { (high, low) } else { (low, high) };
    let null_first = column.descending != column.nulls_reversed;
    let start = match first {
        Some((v, true)) => Key::from(with(v)),
        Some((v, false)) => key::prefix_end(&with(v)),
        None if null_first => key::prefix_end(&with(&Datum::Null)),
        None => Key::copy_from_slice(prefix),
    };
    let end = match last {
        Some((v, true)) => key::prefix_end(&with(v)),
        Some((v, false)) => Key::from(with(v)),
        None if null_first => key::prefix_end(prefix),
        None => Key::from(with(&Datum::Null)),
    };
    Span::new(start, end)
}
