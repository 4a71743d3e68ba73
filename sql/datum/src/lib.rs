//! SQL types and values: PostgreSQL's semantics, written once for both roads of execution. Pure: no clock, no I/O.
//!
//! Reading order: `types` (what a type is), `value` (what a value is), `enums` (types that users make), then the formats, casts, functions, operators and
//! aggregates over them. What a function needs from the session (time zone, now, user) comes in an `EvalContext`.

mod release;
pub mod aggregates;
pub mod array;
pub mod binary_format;
pub mod bits;
pub mod cast;
pub mod catalog_types;
pub mod collation;
pub mod compare;
pub mod context;
pub mod datetime;
pub mod encoding;
pub mod enums;
pub mod error;
pub mod extensions;
pub mod format;
pub mod function;
pub mod functions;
pub mod in_range;
pub mod interval;
pub mod inverted;
pub mod json;
pub mod jsonb;
pub mod jsonpath;
pub mod key;
pub mod network;
pub mod numeric;
pub mod operator_class;
pub mod operators;
mod packed;
pub mod pattern;
pub mod range_types;
pub mod partition_hash;
pub mod record;
pub mod system_types;
pub mod table_functions;
pub mod terms;
pub mod text_format;
pub mod types;
pub mod value;
pub mod value_format;
pub mod window;

pub use array::Array;
pub use bits::Bits;
pub use catalog_types::{EnumTypes, TypeKind};
pub use context::{EvalContext, budget};
pub use datetime::Timetz;
pub use enums::{EnumType, EnumValue};
pub use error::DatumError;
pub use function::{Aggregate, Cast, CastContext, Function, Operator};
pub use functions::search;
pub use interval::Interval;
pub use jsonb::Jsonb;
pub use jsonpath::JsonPath;
pub use network::Inet;
pub use numeric::Numeric;
pub use packed::xml::XmlForm;
pub use range_types::RangeValue;
pub use record::Record;
pub use release::Release;
pub use types::{SqlType, TypeId};
pub use value::Datum;
