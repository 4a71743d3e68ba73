//! A range type with its multirange type and its subtype.

use crate::TypeId as T;

/// One row of `pg_range`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RangeType {
    pub range: T,
    pub multirange: T,
    pub subtype: T,
}

pub const BUILT_IN: [RangeType; 6] = [
    RangeType { range: T::INT4RANGE, multirange: T::INT4MULTIRANGE, subtype: T::INT4 },
    RangeType { range: T::NUMRANGE, multirange: T::NUMMULTIRANGE, subtype: T::NUMERIC },
    RangeType { range: T::TSRANGE, multirange: T::TSMULTIRANGE, subtype: T::TIMESTAMP },
    RangeType { range: T::TSTZRANGE, multirange: T::TSTZMULTIRANGE, subtype: T::TIMESTAMPTZ },
    RangeType { range: T::DATERANGE, multirange: T::DATEMULTIRANGE, subtype: T::DATE },
    RangeType { range: T::INT8RANGE, multirange: T::INT8MULTIRANGE, subtype: T::INT8 },
];

impl RangeType {
    /// Whether its values have the canonical form `[a,b)`.
    pub fn is_discrete(self) -> bool {
        matches!(self.range, T::INT4RANGE | T::INT8RANGE | T::DATERANGE)
    }
}

impl T {
    /// Of a range type or a multirange type.
    pub fn range_type(self) -> Option<RangeType> {
        BUILT_IN.into_iter().find(|kind| self == kind.range || self == kind.multirange)
    }

    pub fn is_range(self) -> bool {
        self.range_type().is_some_and(|kind| kind.range == self)
    }

    pub fn is_multirange(self) -> bool {
        self.range_type().is_some_and(|kind| kind.multirange == self)
    }

    /// Whether it is a range type, a multirange type, or the array type of one.
    pub fn holds_range_values(self) -> bool {
        self.element().unwrap_or(self).range_type().is_some()
    }

    /// The type without the arrays and range types around it. Its text goes by the same settings.
    pub fn innermost(self) -> T {
        let inner = self.element().or_else(|| self.range_type().map(|kind| kind.subtype));
        inner.map_or(self, T::innermost)
    }
}
