//! The types that extensions declare. Their OIDs are fixed, because rows and descriptors store them.

use crate::types::TypeInfo;
use crate::{DatumError, EvalContext, Function, TypeId};

/// The OIDs of these types. Each type has an even one, and the type of its arrays has the next.
/// Drivers take smaller numbers than 10,000 for types that they must know.
pub const TYPE_OIDS: std::ops::Range<u32> = 12_900..13_000;

/// A type, and the type of its arrays. [`extension_type!`](crate::extension_type) makes one.
pub struct Type {
    pub info: TypeInfo,
    pub array: TypeInfo,
    /// Set in a domain. Its values are tagged with this type, so they serve wherever that is expected. Its codec and the
    /// extension's cast from the base type check the constraints.
    pub base: Option<TypeId>,
    /// The values of a type with a codec are `Datum::Packed`. Those of citext are text.
    pub codec: Option<Codec>,
}

impl Type {
    /// The same type as a domain over `base`.
    pub const fn over(self, base: TypeId) -> Type {
        Type { base: Some(base), ..self }
    }
}

/// Makes a [`Type`] of its OID, name and [`Codec`]. Only the catalog knows its schema, so SQL text and messages name it by a mark.
#[macro_export]
macro_rules! extension_type {
    ($oid:literal, $name:literal, $codec:expr) => {
        $crate::extension_type!($oid, $name, 'U', $crate::Release::V0_10, Some($codec))
    };
    ($oid:literal, $name:literal, $category:literal, $since:expr, $codec:expr) => {
        $crate::extensions::Type {
            info: $crate::types::TypeInfo {
                id: $crate::TypeId($oid),
                name: $name,
                sql_name: concat!("‹", $oid, "›"),
                len: -1,
                category: $category,
                preferred: false,
                array: $crate::TypeId($oid + 1),
                element: $crate::TypeId(0),
                since: $since,
            },
            array: $crate::types::TypeInfo {
                id: $crate::TypeId($oid + 1),
                name: concat!("_", $name),
                sql_name: concat!("‹", $oid, "›[]"),
                len: -1,
                category: 'A',
                preferred: false,
                array: $crate::TypeId(0),
                element: $crate::TypeId($oid),
                since: $since,
            },
            base: None,
            codec: $codec,
        }
    };
}

/// Converts between the bytes that a value holds, which rows store too, and its other forms.
pub struct Codec {
    pub parse: fn(&str) -> Result<Vec<u8>, DatumError>,
    /// Appends the text of bytes that have passed `is_valid`.
    pub write: fn(&mut String, &[u8], &EvalContext),
    /// Checks bytes from storage or from another process. It runs for every value that is read. No function may panic on
    /// bytes that it accepts.
    pub is_valid: fn(&[u8]) -> bool,
    /// `None`: the type has no binary format.
    pub wire: Option<Wire>,
    pub order: Order,
    /// PostgreSQL's hash of 64 bits with a seed. A key of hash partitions needs it.
    pub hash: Option<fn(&[u8], u64) -> u64>,
    pub modifier: Option<Modifier>,
    /// Set if values take one subscript of type text, which reads as the operator `->` does. This function assigns to it: it takes
    /// the value, the subscript and the new text, all of which may be NULL.
    pub assign_subscript: Option<&'static Function>,
}

impl Codec {
    /// A codec with only a text format, of a type without an order.
    pub const fn new(
        parse: fn(&str) -> Result<Vec<u8>, DatumError>,
        write: fn(&mut String, &[u8], &EvalContext),
        is_valid: fn(&[u8]) -> bool,
    ) -> Codec {
        Codec {
            parse,
            write,
            is_valid,
            wire: None,
            order: Order::None,
            hash: None,
            modifier: None,
            assign_subscript: None,
        }
    }
}

/// The binary format of PostgreSQL's protocol.
pub struct Wire {
    /// Appends the format of the held bytes.
    pub send: fn(&mut Vec<u8>, &[u8]),
    /// Checks the bytes of a client, and returns those to hold.
    pub receive: fn(&[u8]) -> Result<Vec<u8>, DatumError>,
    pub texts: WireTexts,
}

/// Where a binary format has text, which travels in the client's encoding.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum WireTexts {
    None,
    /// All of it is text, perhaps after a version number.
    Whole,
    /// After four bytes, each text follows its length, which is -1 for NULL.
    Counted,
}

/// How values compare, in operators, keys, sorts and groups alike.
pub enum Order {
    /// The type has no equality.
    None,
    /// As their bytes do.
    Bytes,
    /// As the bytes of their sort keys do. Indexes store these keys.
    Keyed {
        encode: fn(&[u8]) -> Vec<u8>,
        /// Returns some value that has this key. `None`: the key is damaged.
        decode: fn(&[u8]) -> Option<Vec<u8>>,
    },
}

/// A type modifier of one number, as in `vector(3)`.
pub struct Modifier {
    /// Checks the numbers that follow the type's name, and returns the modifier. It is not negative, and is printed as it is.
    pub parse: fn(&[i64]) -> Result<i32, DatumError>,
    /// Checks a value against a modifier.
    pub check: fn(&[u8], i32) -> Result<(), DatumError>,
}
