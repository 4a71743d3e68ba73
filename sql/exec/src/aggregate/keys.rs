//! Finds the group of each row, and keeps the values that each group shows.
//!
//! Groups are numbered in the order of their first rows. Of equal values that print differently (numeric scale) the first
//! one is shown.

use super::inputs::Inputs;
use super::table::{ABSENT, Admission, Arena, ByteTable, WordTable};
use crate::vector::{Values, Vector, int_parts, is_int, unpadded};
use crate::{ExecError, column};
use datum::{Datum, TypeId, key, value_format};
use std::ops::Range;

/// The NULLs of a key of words are bits of one more word.
const WORD_KEYS_MAX: usize = i64::BITS as usize;

pub(super) struct Keys {
    types: Vec<TypeId>,
    /// For each grouping set, whether it has each of the values.
    sets: Vec<Vec<bool>>,
    store: Store,
}

enum Store {
    /// There are no values, and one group as soon as there is a row.
    Single { exists: bool },
    /// The values are integers or dates, which show as they compare.
    Words(WordTable),
    /// `shown` has the number of a group's set, and its values.
    Bytes { table: ByteTable, shown: Arena },
}

impl Keys {
    /// `sets` are as `AggregateRel::sets`.
    pub fn new(types: Vec<TypeId>, sets: Option<&[Vec<usize>]>) -> Keys {
        let are_words = types.len() <= WORD_KEYS_MAX && types.iter().all(|ty| is_int(column::form(*ty)));
        let store = match sets {
            None if types.is_empty() => Store::Single { exists: false },
            None if are_words => Store::Words(WordTable::new(types.len() + 1)),
            _ => Store::Bytes { table: ByteTable::new(), shown: Arena::default() },
        };
        let members = |set: &Vec<usize>| (0..types.len()).map(|at| set.contains(&at)).collect();
        let sets =
            sets.map_or_else(|| vec![vec![true; types.len()]], |sets| sets.iter().map(members).collect());
        Keys { types, sets, store }
    }

    pub fn len(&self) -> usize {
        match &self.store {
            Store::Single { exists } => usize::from(*exists),
            Store::Words(table) => table.len(),
            Store::Bytes { table, .. } => table.len(),
        }
    }

    pub fn size_bytes(&self) -> usize {
        match &self.store {
            Store::Single { .. } => 0,
            Store::Words(table) => table.size_bytes(),
            Store::Bytes { table, shown } => table.size_bytes() + shown.size_bytes(),
        }
    }

    /// For each grouping set, the group of each row, or `ABSENT`.
    pub fn assign(&mut self, inputs: &Inputs<'_>, admission: Admission) -> Result<Vec<Vec<u32>>, ExecError> {
        let (table, shown) = match &mut self.store {
            Store::Single { exists } => {
                *exists |= inputs.len > 0;
                return Ok(vec![vec![0; inputs.len]]);
            }
            Store::Words(table) => {
                let keys = words(inputs)?;
                let keys = keys.chunks_exact(self.types.len() + 1);
                return Ok(vec![keys.map(|key| table.number(key, admission)).collect()]);
            }
            Store::Bytes { table, shown } => (table, shown),
        };

        let mut groups = vec![vec![ABSENT; inputs.len]; self.sets.len()];
        let mut key = Vec::new();
        if let (Some(codes), [members]) = (&inputs.codes, &self.sets[..]) {
            let mut known: Vec<Option<u32>> = vec![None; inputs.len];
            for (row, (group, code)) in groups[0].iter_mut().zip(codes).enumerate() {
                *group = *known[*code as usize].get_or_insert_with(|| {
                    key.clear();
                    put_key(&mut key, (&self.types, &self.sets), inputs, row, 0);
                    let next = table.len();
                    let group = table.number(&key, admission);
                    if group as usize == next {
                        shown.push_with(|out| put_shown(out, inputs, row, 0, members));
                    }
                    group
                });
            }
            return Ok(groups);
        }

        for row in 0..inputs.len {
            datum::budget::spend(self.sets.len())?;
            for (set, groups) in groups.iter_mut().enumerate().filter(|(set, _)| inputs.counts_for(row, *set))
            {
                key.clear();
                put_key(&mut key, (&self.types, &self.sets), inputs, row, set);

                let next = table.len();
                groups[row] = table.number(&key, admission);
                if groups[row] as usize == next {
                    shown.push_with(|out| put_shown(out, inputs, row, set, &self.sets[set]));
                }
            }
        }
        Ok(groups)
    }

    /// Appends bytes that are equal for the rows of one group.
    pub fn put_key(&self, out: &mut Vec<u8>, inputs: &Inputs<'_>, row: usize, set: usize) {
        put_key(out, (&self.types, &self.sets), inputs, row, set);
    }

    /// Opens the groups that exist even without rows: those of the grouping sets of nothing.
    pub fn open_totals(&mut self) -> Result<(), ExecError> {
        let sets: Vec<usize> = (0..self.sets.len()).filter(|set| !self.sets[*set].contains(&true)).collect();
        let nulls = |_| Vector::from_datums(vec![Datum::Null; sets.len()]);
        let keys = self.types.iter().map(nulls).collect();
        let inputs = Inputs { len: sets.len(), keys, calls: Vec::new(), sets: Some(sets), codes: None };
        self.assign(&inputs, Admission::Open).map(drop)
    }

    /// The values that some groups show.
    pub fn values(&self, groups: Range<usize>) -> Result<Vec<Vector<'static>>, ExecError> {
        match &self.store {
            Store::Single { .. } => Ok(Vec::new()),
            Store::Words(table) => {
                let column = |(at, ty): (usize, &TypeId)| {
                    let keys = groups.clone().map(|group| table.get(group));
                    let values =
                        Values::Int(column::form(*ty), keys.clone().map(|key| key[at + 1]).collect());
                    let nulls: Vec<bool> = keys.map(|key| (key[0] >> at) & 1 == 1).collect();
                    Vector { values, nulls: nulls.contains(&true).then_some(nulls) }
                };
                Ok(self.types.iter().enumerate().map(column).collect())
            }
            Store::Bytes { shown, .. } => {
                let mut columns = vec![Vec::new(); self.types.len()];
                for group in groups {
                    let mut bytes = shown.get(group);
                    value_format::take_varint(&mut bytes)?;
                    for column in &mut columns {
                        column.push(value_format::decode(&mut bytes)?);
                    }
                }
                Ok(columns.into_iter().map(Vector::from_datums).collect())
            }
        }
    }

    /// `GROUPING` of the values at `positions`: a bit for each, which is set if the group's set leaves it out.
    pub fn grouping(&self, group: usize, positions: &[usize]) -> Result<Datum, ExecError> {
        let set = match &self.store {
            Store::Bytes { shown, .. } => value_format::take_varint(&mut shown.get(group))? as usize,
            _ => 0,
        };
        Ok(Datum::Int4(positions.iter().fold(0, |mask, at| (mask << 1) | i32::from(!self.sets[set][*at]))))
    }
}

/// The keys of all rows, one behind the other: the bits of a row's NULLs, then its values.
fn words(inputs: &Inputs<'_>) -> Result<Vec<i64>, ExecError> {
    let width = inputs.keys.len() + 1;
    let mut words = vec![0; inputs.len * width];
    for (at, vector) in inputs.keys.iter().enumerate() {
        for (row, key) in words.chunks_exact_mut(width).enumerate() {
            match &vector.values {
                _ if vector.is_null(row) => key[0] |= 1 << at,
                Values::Int(_, values) => key[at + 1] = values[row],
                _ => {
                    let foreign = || ExecError::Internal("a group of integers met another type".into());
                    key[at + 1] = int_parts(&vector.datum(row)).ok_or_else(foreign)?.1;
                }
            }
        }
    }
    Ok(words)
}

#[inline]
fn put_key(
    out: &mut Vec<u8>,
    (types, sets): (&[TypeId], &[Vec<bool>]),
    inputs: &Inputs<'_>,
    row: usize,
    set: usize,
) {
    if sets.len() > 1 {
        value_format::put_varint(out, set as u64);
    }
    for ((vector, ty), is_member) in inputs.keys.iter().zip(types).zip(&sets[set]) {
        if *is_member {
            put_value(out, vector, row, *ty);
        }
    }
}

fn put_shown(out: &mut Vec<u8>, inputs: &Inputs<'_>, row: usize, set: usize, members: &[bool]) {
    value_format::put_varint(out, set as u64);
    for (vector, is_member) in inputs.keys.iter().zip(members) {
        match is_member {
            true => value_format::encode_named(out, &vector.datum(row)),
            false => value_format::encode_named(out, &Datum::Null),
        }
    }
}

/// Appends bytes that are equal for equal values, in whichever form their vectors hold them.
#[inline]
pub(super) fn put_value(out: &mut Vec<u8>, vector: &Vector<'_>, row: usize, ty: TypeId) {
    // No text holds this byte, so it can end one.
    const NOT_UTF8: u8 = 0xFF;
    let put_text = |out: &mut Vec<u8>, text: &str| {
        out.extend_from_slice(if ty == TypeId::BPCHAR { unpadded(text) } else { text }.as_bytes());
        out.push(NOT_UTF8);
    };

    out.push(vector.is_null(row).into());
    match &vector.values {
        _ if vector.is_null(row) => {}
        Values::Int(_, values) => out.extend_from_slice(&values[row].to_le_bytes()),
        Values::Text(values) => put_text(out, values[row]),
        Values::Numeric(values) => value_format::encode_small_numeric(out, values[row].trim_scale()),
        _ => match vector.datum(row).as_ref() {
            Datum::Text(text) => put_text(out, text),
            Datum::Numeric(numeric) => value_format::encode(out, &Datum::Numeric(numeric.trim_scale())),
            other => key::encode(out, ty, other),
        },
    }
}
