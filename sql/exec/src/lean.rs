//! The forms that a column of a columnar copy may have beside its plain one (`column`). They never leave the program that reads them.
//!
//! ```text
//! text family    Dictionary(UInt16, Utf8): each distinct text once, and its number for each row
//! numeric        Decimal64(18, scale): the digits of values that all have this scale
//! ```

use arrow::array::{Array, ArrayRef, AsArray, BinaryArray, StringArray, StringBuilder, UInt16Array};
use arrow::buffer::OffsetBuffer;
use arrow::datatypes::{DataType, Decimal64Type, UInt16Type};
use datum::numeric::Small;
use datum::value_format;
use std::sync::Arc;

/// A column of texts that repeat.
#[derive(Clone, Copy)]
pub(crate) struct Coded<'a> {
    pub codes: &'a UInt16Array,
    /// As `texts`.
    pub dictionary: &'a ArrayRef,
    texts: &'a StringArray,
}

impl<'a> Coded<'a> {
    pub fn of(column: &'a dyn Array) -> Option<Coded<'a>> {
        let column = column.as_dictionary_opt::<UInt16Type>()?;
        Some(Coded {
            codes: column.keys(),
            dictionary: column.values(),
            texts: column.values().as_string_opt()?,
        })
    }

    /// Of a NULL it is any text.
    #[inline]
    pub fn text(self, row: usize) -> &'a str {
        let code = usize::from(self.codes.value(row));
        if code < self.texts.len() { self.texts.value(code) } else { "" }
    }

    /// What its texts would take in a plain column.
    fn plain_bytes(self) -> usize {
        (0..self.codes.len()).map(|row| self.text(row).len()).sum()
    }
}

/// A column of numerics of one scale.
#[derive(Clone, Copy)]
pub(crate) struct Scaled<'a> {
    digits: &'a [i64],
    scale: u8,
}

impl<'a> Scaled<'a> {
    pub fn of(column: &'a dyn Array) -> Option<Scaled<'a>> {
        let column = column.as_primitive_opt::<Decimal64Type>()?;
        Some(Scaled { digits: &column.values()[..], scale: u8::try_from(column.scale()).ok()? })
    }

    /// Of a NULL it is any number.
    #[inline]
    pub fn small(self, row: usize) -> Small {
        Small { digits: self.digits[row], scale: self.scale }
    }
}

pub(crate) fn is_lean(column: &dyn Array) -> bool {
    matches!(column.data_type(), DataType::Dictionary(..) | DataType::Decimal64(..))
}

/// The bytes by which `plain` would grow a column, about. A dictionary may hold one large text for many rows.
pub(crate) fn growth_bytes(column: &dyn Array) -> usize {
    Coded::of(column).map_or(0, Coded::plain_bytes)
}

/// The same values in the plain form.
pub(crate) fn plain(column: &ArrayRef) -> ArrayRef {
    let rows = column.len();
    if let Some(coded) = Coded::of(column.as_ref()) {
        let mut texts = StringBuilder::with_capacity(rows, coded.plain_bytes());
        (0..rows).for_each(|row| texts.append_option(coded.codes.is_valid(row).then(|| coded.text(row))));
        return Arc::new(texts.finish());
    }

    let Some(scaled) = Scaled::of(column.as_ref()) else { return column.clone() };
    let (mut bytes, mut offsets) = (Vec::<u8>::with_capacity(rows * 6), Vec::<i32>::with_capacity(rows + 1));
    let nulls = column.nulls();
    offsets.push(0);
    for row in 0..rows {
        if nulls.is_none_or(|nulls| nulls.is_valid(row)) {
            value_format::encode_small_numeric(&mut bytes, scaled.small(row));
        }
        offsets.push(bytes.len() as i32);
    }
    Arc::new(BinaryArray::new(OffsetBuffer::new(offsets.into()), bytes.into(), nulls.cloned()))
}

/// A lean form of a column, if it has one, whatever that saves.
#[cfg(test)]
pub(crate) fn packed(column: &ArrayRef, ty: datum::TypeId) -> ArrayRef {
    use arrow::array::{Decimal64Array, DictionaryArray};

    if let Some(texts) = column.as_string_opt::<i32>() {
        return Arc::new(texts.iter().collect::<DictionaryArray<UInt16Type>>());
    }
    let Some(encoded) = column.as_binary_opt::<i32>().filter(|_| ty == datum::TypeId::NUMERIC) else {
        return column.clone();
    };

    let scale = encoded.iter().flatten().find_map(value_format::small_numeric).map_or(0, |small| small.scale);
    let digits = |value: Option<&[u8]>| match value {
        Some(bytes) => value_format::small_numeric(bytes)
            .filter(|small| small.scale == scale)
            .map(|small| Some(small.digits)),
        None => Some(None),
    };
    match encoded.iter().map(digits).collect::<Option<Vec<Option<i64>>>>() {
        Some(digits) if scale <= 18 => {
            Arc::new(Decimal64Array::from(digits).with_precision_and_scale(18, scale as i8).unwrap())
        }
        _ => column.clone(),
    }
}
