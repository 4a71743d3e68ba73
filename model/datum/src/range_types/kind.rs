//! A range type with its multirange type and its subtype.
//!
//! The number of a range type that a user has made tells its subtype too, so that keys, formats and the choice of an operator need
//! no catalog. Its multirange type has the same number but for the kind.
//!
//! ```text
//! bits 28 to 30   the kind (`catalog_types`)
//! bits 23 to 27   the subtype's place in `SUBTYPES`
//! bits 1 to 22    the number of the object, which is even
//! ```

use crate::catalog_types::OBJECT_IDS_END;
use crate::{TypeId as T, TypeKind};

const SUBTYPE_SHIFT: u32 = 23;
/// The ids of objects that are range types lie below this number.
pub const RANGE_IDS_END: u32 = 1 << SUBTYPE_SHIFT;

/// What CREATE TYPE ... AS RANGE takes. The places are stored.
pub const SUBTYPES: [T; 30] = [
    T::BOOL,
    T::BYTEA,
    T::INT2,
    T::INT4,
    T::INT8,
    T::FLOAT4,
    T::FLOAT8,
    T::NUMERIC,
    T::TEXT,
    T::VARCHAR,
    T::BPCHAR,
    T::DATE,
    T::TIMESTAMP,
    T::TIMESTAMPTZ,
    T::INTERVAL,
    T::TIME,
    T::TIMETZ,
    T::UUID,
    T::INET,
    T::CIDR,
    T::MACADDR,
    T::MACADDR8,
    T::OID,
    T::BIT,
    T::VARBIT,
    T::INT4_ARRAY,
    T::INT8_ARRAY,
    T::NUMERIC_ARRAY,
    T::TEXT_ARRAY,
    T::MONEY,
];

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
    /// The types that a user makes with an even object id. `None`: the subtype is none of `SUBTYPES`, or the id is too high.
    pub fn of_catalog(subtype: T, object_id: u32) -> Option<RangeType> {
        let place =
            SUBTYPES.iter().position(|known| *known == subtype).filter(|_| object_id < RANGE_IDS_END)?;
        RangeType::numbered((place as u32) << SUBTYPE_SHIFT | object_id)
    }

    fn numbered(number: u32) -> Option<RangeType> {
        let subtype = *SUBTYPES.get((number >> SUBTYPE_SHIFT) as usize)?;
        Some(RangeType {
            range: TypeKind::Range.type_id(number),
            multirange: TypeKind::Multirange.type_id(number),
            subtype,
        })
    }

    /// Whether its values have the canonical form `[a,b)`.
    pub fn is_discrete(self) -> bool {
        matches!(self.range, T::INT4RANGE | T::INT8RANGE | T::DATERANGE)
    }
}

impl T {
    /// Of a range type or a multirange type.
    pub fn range_type(self) -> Option<RangeType> {
        match self.kind() {
            Some(TypeKind::Range | TypeKind::Multirange) => RangeType::numbered(self.0 % OBJECT_IDS_END),
            Some(_) => None,
            None => BUILT_IN.into_iter().find(|kind| self == kind.range || self == kind.multirange),
        }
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
