//! Splits rows among the branches of AND, OR, CASE and COALESCE, and puts the branches' values together again.

use super::values::{Values, Vector};
use datum::Datum;

/// Some of the rows for which a node is evaluated.
pub(super) struct Branch {
    /// Their numbers in the batch.
    pub rows: Vec<u32>,
    /// Their places in the node's result.
    pub places: Vec<u32>,
}

impl Branch {
    pub fn all(rows: &[u32]) -> Branch {
        Branch { rows: rows.to_vec(), places: (0..rows.len() as u32).collect() }
    }

    /// The marked ones of its rows.
    pub fn marked(&self, marks: &[bool]) -> Branch {
        Branch { rows: compact(&self.rows, marks, true), places: compact(&self.places, marks, true) }
    }

    pub fn remove(&mut self, marks: &[bool]) {
        *self =
            Branch { rows: compact(&self.rows, marks, false), places: compact(&self.places, marks, false) };
    }
}

/// The numbers whose mark is `kept`. The loop has no branch that depends on the marks.
pub(crate) fn compact(numbers: &[u32], marks: &[bool], kept: bool) -> Vec<u32> {
    let (mut out, mut len) = (vec![0; numbers.len()], 0);
    for (number, mark) in numbers.iter().zip(marks) {
        out[len] = *number;
        len += usize::from(*mark == kept);
    }
    out.truncate(len);
    out
}

/// The values of a branch, with their places in the result.
pub(super) type Part<'a> = (Vec<u32>, Vector<'a>);

/// One vector of `len` values from parts that do not overlap. Places that no part has are NULL.
pub(super) fn merge<'a>(len: usize, mut parts: Vec<Part<'a>>) -> Vector<'a> {
    if let Some(whole) = parts.iter().position(|(places, _)| places.len() == len) {
        return parts.swap_remove(whole).1;
    }
    parts.retain(|(_, vector)| !vector.is_all_null());

    let mut nulls = vec![true; len];
    for (places, vector) in &parts {
        places.iter().enumerate().for_each(|(row, place)| nulls[*place as usize] = vector.is_null(row));
    }

    let values = merge_alike(len, &parts).unwrap_or_else(|| {
        let mut datums = vec![Datum::Null; len];
        for (places, vector) in &parts {
            for (row, place) in places.iter().enumerate() {
                datums[*place as usize] = vector.datum(row).into_owned();
            }
        }
        Values::Datums(datums)
    });
    Vector { values, nulls: nulls.contains(&true).then_some(nulls) }
}

/// Merges parts that all have the same quick form.
fn merge_alike<'a>(len: usize, parts: &[Part<'a>]) -> Option<Values<'a>> {
    macro_rules! scatter {
        ($values:ident of $pattern:pat $(if $guard:expr)?) => {{
            let mut out = vec![Default::default(); len];
            for (places, vector) in parts {
                match &vector.values {
                    $pattern $(if $guard)? => scatter(&mut out, places, $values),
                    _ => return None,
                }
            }
            out
        }};
    }
    Some(match parts.first()?.1.values {
        Values::Bool(_) => Values::Bool(scatter!(v of Values::Bool(v))),
        Values::Int(form, _) => Values::Int(form, scatter!(v of Values::Int(own, v) if *own == form)),
        Values::Float(form, _) => Values::Float(form, scatter!(v of Values::Float(own, v) if *own == form)),
        Values::Numeric(_) => Values::Numeric(scatter!(v of Values::Numeric(v))),
        Values::Text(_) => Values::Text(scatter!(v of Values::Text(v))),
        Values::Datums(_) => return None,
    })
}

fn scatter<T: Copy>(out: &mut [T], places: &[u32], values: &[T]) {
    places.iter().zip(values.iter().cycle()).for_each(|(place, value)| out[*place as usize] = *value);
}
