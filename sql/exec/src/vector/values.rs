//! The values of one expression for some rows of a batch, unpacked for loops.
//!
//! A vector has a value for each selected row, or just one, which then stands for all of them. Values that have no quick
//! form are datums: a single NaN or very long numeric makes datums of its whole vector.

use crate::ExecError;
use crate::column::{self, Builder, Form};
use crate::lean::{Coded, Scaled};
use arrow::array::{Array, ArrayRef, AsArray, BinaryBuilder, BooleanArray, PrimitiveArray, StringBuilder};
use arrow::buffer::{BooleanBuffer, NullBuffer};
use arrow::datatypes::{
    ArrowPrimitiveType, Float32Type, Float64Type, Int16Type, Int32Type, Int64Type, UInt32Type,
};
use datum::numeric::Small;
use datum::{Datum, TypeId, value_format};
use std::borrow::Cow;
use std::sync::Arc;

pub(crate) enum Values<'a> {
    Bool(Vec<bool>),
    /// Integers, oids, dates and timestamps; the form says which.
    Int(Form, Vec<i64>),
    Float(Form, Vec<f64>),
    Numeric(Vec<Small>),
    Text(Vec<&'a str>),
    Datums(Vec<Datum>),
}

pub(crate) struct Vector<'a> {
    /// The place of a NULL holds an arbitrary value, or `Datum::Null` among datums.
    pub values: Values<'a>,
    /// As long as `values`; absent if no value is NULL.
    pub nulls: Option<Vec<bool>>,
}

/// The form and the value of a datum that `Values::Int` can hold.
pub(crate) fn int_parts(datum: &Datum) -> Option<(Form, i64)> {
    Some(match *datum {
        Datum::Int2(v) => (Form::Int2, v.into()),
        Datum::Int4(v) => (Form::Int4, v.into()),
        Datum::Int8(v) => (Form::Int8, v),
        Datum::Oid(v) => (Form::Oid, v.into()),
        Datum::Date(v) => (Form::Date, v.into()),
        Datum::Timestamp(v) => (Form::Timestamp, v),
        Datum::Timestamptz(v) => (Form::Timestamptz, v),
        _ => return None,
    })
}

/// The reverse of `int_parts`.
pub(crate) fn int_datum(form: Form, value: i64) -> Datum {
    match form {
        Form::Int2 => Datum::Int2(value as i16),
        Form::Int4 => Datum::Int4(value as i32),
        Form::Oid => Datum::Oid(value as u32),
        Form::Date => Datum::Date(value as i32),
        Form::Timestamp => Datum::Timestamp(value),
        Form::Timestamptz => Datum::Timestamptz(value),
        _ => Datum::Int8(value),
    }
}

/// Whether `Values::Int` holds the values of a form.
pub(crate) fn is_int(form: Form) -> bool {
    use Form::*;
    matches!(form, Int2 | Int4 | Int8 | Oid | Date | Timestamp | Timestamptz)
}

/// Where a row's value lies in a vector of `len` values.
#[inline]
fn place(len: usize, row: usize) -> usize {
    if len == 1 { 0 } else { row }
}

impl<'a> Vector<'a> {
    /// Reads some rows of a column.
    ///
    /// # Errors
    /// As `column::read`.
    pub fn read(column: &'a dyn Array, ty: TypeId, rows: &[u32]) -> Result<Vector<'a>, ExecError> {
        let nulls = column.nulls().filter(|nulls| nulls.null_count() > 0);
        let nulls = nulls.map(|nulls| gather(rows, |row| nulls.is_null(row)));
        if let Some(values) = unpack(column, ty, rows, nulls.as_deref()) {
            return Ok(Vector { values, nulls });
        }

        let datums = rows.iter().map(|row| column::read(column, *row as usize, ty));
        Ok(Vector::from_datums(datums.collect::<Result<_, _>>()?))
    }

    pub fn from_datums(datums: Vec<Datum>) -> Vector<'a> {
        let nulls = datums.iter().any(Datum::is_null).then(|| datums.iter().map(Datum::is_null).collect());
        Vector { values: pack(&datums).unwrap_or(Values::Datums(datums)), nulls }
    }

    pub fn len(&self) -> usize {
        match &self.values {
            Values::Bool(v) => v.len(),
            Values::Int(_, v) => v.len(),
            Values::Float(_, v) => v.len(),
            Values::Numeric(v) => v.len(),
            Values::Text(v) => v.len(),
            Values::Datums(v) => v.len(),
        }
    }

    #[inline]
    pub fn is_null(&self, row: usize) -> bool {
        self.nulls.as_ref().is_some_and(|nulls| nulls[place(nulls.len(), row)])
    }

    pub fn is_all_null(&self) -> bool {
        self.nulls.as_ref().is_some_and(|nulls| !nulls.contains(&false))
    }

    pub fn datum(&self, row: usize) -> Cow<'_, Datum> {
        let at = place(self.len(), row);
        Cow::Owned(match &self.values {
            Values::Datums(v) => return Cow::Borrowed(&v[at]),
            _ if self.is_null(at) => Datum::Null,
            Values::Bool(v) => Datum::Bool(v[at]),
            Values::Int(form, v) => int_datum(*form, v[at]),
            Values::Float(Form::Float4, v) => Datum::Float4(v[at] as f32),
            Values::Float(_, v) => Datum::Float8(v[at]),
            Values::Numeric(v) => Datum::Numeric(v[at].into()),
            Values::Text(v) => Datum::text(v[at]),
        })
    }

    /// Its values as text, whether they lie in a column or were computed.
    pub fn texts(&self) -> Option<Cow<'_, [&str]>> {
        match &self.values {
            Values::Text(texts) => Some(Cow::Borrowed(texts.as_slice())),
            Values::Datums(datums) => each_datum(datums, Datum::as_str).map(Cow::Owned),
            _ => None,
        }
    }

    /// Says for each of `len` rows whether its value is `wanted`; NULL is neither true nor false.
    pub fn equals(&self, wanted: bool, len: usize) -> Vec<bool> {
        match (&self.values, &self.nulls) {
            (Values::Bool(v), None) if v.len() == len => v.iter().map(|v| *v == wanted).collect(),
            (Values::Bool(v), _) => {
                (0..len).map(|row| !self.is_null(row) && v[place(v.len(), row)] == wanted).collect()
            }
            _ => (0..len).map(|row| self.datum(row).as_bool() == Some(wanted)).collect(),
        }
    }

    /// The values of some of its rows, one for each.
    pub fn take(&self, rows: &[u32]) -> Vector<'a> {
        fn take<T: Clone>(values: &[T], rows: &[u32]) -> Vec<T> {
            gather(rows, |row| values[place(values.len(), row)].clone())
        }
        let values = match &self.values {
            Values::Bool(v) => Values::Bool(take(v, rows)),
            Values::Int(form, v) => Values::Int(*form, take(v, rows)),
            Values::Float(form, v) => Values::Float(*form, take(v, rows)),
            Values::Numeric(v) => Values::Numeric(take(v, rows)),
            Values::Text(v) => Values::Text(take(v, rows)),
            Values::Datums(v) => Values::Datums(take(v, rows)),
        };
        Vector { values, nulls: self.nulls.as_ref().map(|nulls| take(nulls, rows)) }
    }

    /// The same with a value of its own for each of `len` rows.
    pub fn expand(self, len: usize) -> Vector<'a> {
        if self.len() == len { self } else { self.take(&vec![0; len]) }
    }

    /// What its strings and encoded values would take in a column.
    pub fn string_bytes(&self) -> usize {
        match &self.values {
            Values::Text(texts) => texts.iter().map(|text| text.len()).sum(),
            Values::Datums(datums) => datum::value::Extent::of(datums).encoded_bytes(),
            _ => 0,
        }
    }

    /// A column of its values.
    ///
    /// # Errors
    /// As `Builder::append`.
    pub fn to_array(&self, ty: TypeId) -> Result<ArrayRef, ExecError> {
        let len = self.len();
        let nulls =
            || self.nulls.as_ref().map(|n| NullBuffer::new(BooleanBuffer::collect_bool(len, |i| !n[i])));
        Ok(match (&self.values, column::form(ty)) {
            (Values::Bool(v), Form::Bool) => {
                Arc::new(BooleanArray::new(BooleanBuffer::collect_bool(len, |i| v[i]), nulls()))
            }
            (Values::Int(Form::Int4 | Form::Date, v), Form::Int4 | Form::Date) => {
                primitive::<Int32Type>(v.iter().map(|v| *v as i32).collect(), nulls())
            }
            (Values::Int(own, v), form @ (Form::Int8 | Form::Timestamp | Form::Timestamptz))
                if *own == form =>
            {
                primitive::<Int64Type>(v.clone(), nulls())
            }
            (Values::Float(Form::Float8, v), Form::Float8) => primitive::<Float64Type>(v.clone(), nulls()),
            (Values::Numeric(v), Form::Encoded) => {
                let (mut builder, mut bytes) = (BinaryBuilder::with_capacity(len, len * 8), Vec::new());
                for (row, small) in v.iter().enumerate() {
                    bytes.clear();
                    value_format::encode_small_numeric(&mut bytes, *small);
                    builder.append_option((!self.is_null(row)).then_some(&bytes));
                }
                Arc::new(builder.finish())
            }
            (Values::Text(v), Form::Text) => {
                datum::budget::reserve(self.string_bytes())?;
                let mut builder = StringBuilder::with_capacity(len, v.iter().map(|text| text.len()).sum());
                for (row, text) in v.iter().enumerate() {
                    builder.append_option((!self.is_null(row)).then_some(text));
                }
                Arc::new(builder.finish())
            }
            _ => {
                let mut builder = Builder::new(ty, len);
                (0..len).try_for_each(|row| builder.append(&self.datum(row)))?;
                builder.finish()
            }
        })
    }
}

fn primitive<T: ArrowPrimitiveType>(values: Vec<T::Native>, nulls: Option<NullBuffer>) -> ArrayRef {
    Arc::new(PrimitiveArray::<T>::new(values.into(), nulls))
}

#[inline]
fn gather<T>(rows: &[u32], value: impl Fn(usize) -> T) -> Vec<T> {
    rows.iter().map(|row| value(*row as usize)).collect()
}

fn unpack<'a>(column: &'a dyn Array, ty: TypeId, rows: &[u32], nulls: Option<&[bool]>) -> Option<Values<'a>> {
    fn widen<T: ArrowPrimitiveType, W: From<T::Native>>(column: &dyn Array, rows: &[u32]) -> Option<Vec<W>> {
        let values: &[T::Native] = column.as_primitive_opt::<T>()?.values();
        Some(gather(rows, |row| values[row].into()))
    }
    let form = column::form(ty);
    Some(match form {
        Form::Bool => {
            let bits = column.as_boolean_opt()?.values();
            Values::Bool(gather(rows, |row| bits.value(row)))
        }
        Form::Int2 => Values::Int(form, widen::<Int16Type, _>(column, rows)?),
        Form::Int4 | Form::Date => Values::Int(form, widen::<Int32Type, _>(column, rows)?),
        Form::Int8 | Form::Timestamp | Form::Timestamptz => {
            Values::Int(form, widen::<Int64Type, _>(column, rows)?)
        }
        Form::Oid => Values::Int(form, widen::<UInt32Type, _>(column, rows)?),
        Form::Float4 => Values::Float(form, widen::<Float32Type, _>(column, rows)?),
        Form::Float8 => Values::Float(form, widen::<Float64Type, _>(column, rows)?),
        Form::Text => Values::Text(match column.as_string_opt::<i32>() {
            Some(texts) => gather(rows, |row| texts.value(row)),
            None => {
                let coded = Coded::of(column)?;
                gather(rows, |row| coded.text(row))
            }
        }),
        Form::Encoded if ty == TypeId::NUMERIC => {
            if let Some(scaled) = Scaled::of(column) {
                return Some(Values::Numeric(gather(rows, |row| scaled.small(row))));
            }
            let encoded = column.as_binary_opt::<i32>()?;
            let (offsets, bytes) = (encoded.value_offsets(), encoded.value_data());
            let value = |row: usize| &bytes[offsets[row] as usize..offsets[row + 1] as usize];
            let smalls = rows.iter().map(|row| value_format::small_numeric(value(*row as usize)));
            Values::Numeric(all_of(smalls, nulls)?)
        }
        _ => return None,
    })
}

/// The quick form of datums, if all of them have the same one.
fn pack<'a>(datums: &[Datum]) -> Option<Values<'a>> {
    Some(match datums.iter().find(|datum| !datum.is_null())? {
        Datum::Bool(_) => Values::Bool(each_datum(datums, Datum::as_bool)?),
        Datum::Float4(_) => {
            let float = |datum: &Datum| if let Datum::Float4(v) = datum { Some(f64::from(*v)) } else { None };
            Values::Float(Form::Float4, each_datum(datums, float)?)
        }
        Datum::Float8(_) => {
            let float = |datum: &Datum| if let Datum::Float8(v) = datum { Some(*v) } else { None };
            Values::Float(Form::Float8, each_datum(datums, float)?)
        }
        Datum::Numeric(_) => {
            let small = |datum: &Datum| if let Datum::Numeric(v) = datum { Small::of(v) } else { None };
            Values::Numeric(each_datum(datums, small)?)
        }
        first => {
            let (form, _) = int_parts(first)?;
            let int = |datum: &Datum| int_parts(datum).filter(|parts| parts.0 == form).map(|parts| parts.1);
            Values::Int(form, each_datum(datums, int)?)
        }
    })
}

fn each_datum<'d, T: Default>(datums: &'d [Datum], value: impl Fn(&'d Datum) -> Option<T>) -> Option<Vec<T>> {
    datums.iter().map(|datum| if datum.is_null() { Some(T::default()) } else { value(datum) }).collect()
}

/// Collects results, unless one is missing in a row that is not NULL.
#[inline]
pub(super) fn all_of<T: Default>(
    results: impl Iterator<Item = Option<T>>,
    nulls: Option<&[bool]>,
) -> Option<Vec<T>> {
    let mut is_complete = true;
    let or_default = |(row, result): (usize, Option<T>)| {
        result.unwrap_or_else(|| {
            is_complete &= nulls.is_some_and(|nulls| nulls[row]);
            T::default()
        })
    };
    let values = results.enumerate().map(or_default).collect();
    is_complete.then_some(values)
}

/// Applies `f` to the pairs of two vectors' values, as `all_of` does.
#[inline]
pub(super) fn zip<A: Copy, B: Copy, T: Default>(
    (a, b): (&[A], &[B]),
    nulls: Option<&[bool]>,
    f: impl Fn(A, B) -> Option<T>,
) -> Option<Vec<T>> {
    match (a, b) {
        (a, &[b]) => all_of(a.iter().map(|a| f(*a, b)), nulls),
        (&[a], b) => all_of(b.iter().map(|b| f(a, *b)), nulls),
        (a, b) => all_of(a.iter().zip(b).map(|(a, b)| f(*a, *b)), nulls),
    }
}

/// The NULLs of a strict operator's result.
pub(super) fn either_null(a: &Vector<'_>, b: &Vector<'_>) -> Option<Vec<bool>> {
    let nulls = || (0..a.len().max(b.len())).map(|row| a.is_null(row) || b.is_null(row)).collect();
    (a.nulls.is_some() || b.nulls.is_some()).then(nulls)
}
