//! The operator classes of GiST and SP-GiST. Such an index is stored as a btree, so a class only says which types the method takes,
//! and which operators an exclusion constraint may name. The classes of text search, and most of those that extensions declare, are the exception:
//! they make an inverted index.

use super::{OF_BTREE_GIST, OF_PG_TRGM, OperatorClass, default, other};
use crate::{TypeId as T, extensions};

const INVERTING_CLASSES: [u32; 2] = [10_072, OF_PG_TRGM.start + 1];

/// Whether a key of the class with this OID makes an index inverted. Such a key names its class even if that is the default.
pub fn is_inverting(oid: u32) -> bool {
    oid != 0
        && (INVERTING_CLASSES.contains(&oid)
            || extensions::class(oid).is_some_and(|(_, class)| class.inverted.is_some()))
}

const fn of_extension(number: u32, name: &'static str, input: T) -> OperatorClass {
    default(OF_BTREE_GIST.start + number, name, OF_BTREE_GIST.start + number, input)
}

pub(super) static GIST_CLASSES: &[OperatorClass] = &[
    other(10_017, "inet_ops", 3550, T::INET),
    default(10_078, "range_ops", 3919, T::ANYRANGE),
    default(10_082, "multirange_ops", 6158, T::ANYMULTIRANGE),
    default(INVERTING_CLASSES[0], "tsvector_ops", 3655, T::TSVECTOR),
    other(INVERTING_CLASSES[1], "gist_trgm_ops", INVERTING_CLASSES[1], T::TEXT),
    default(10_075, "tsquery_ops", 3702, T::TSQUERY),
    of_extension(0, "gist_bool_ops", T::BOOL),
    of_extension(1, "gist_bpchar_ops", T::BPCHAR),
    of_extension(2, "gist_bytea_ops", T::BYTEA),
    of_extension(3, "gist_date_ops", T::DATE),
    of_extension(4, "gist_enum_ops", T::ANYENUM),
    of_extension(5, "gist_float4_ops", T::FLOAT4),
    of_extension(6, "gist_float8_ops", T::FLOAT8),
    of_extension(7, "gist_inet_ops", T::INET),
    of_extension(8, "gist_int2_ops", T::INT2),
    of_extension(9, "gist_int4_ops", T::INT4),
    of_extension(10, "gist_int8_ops", T::INT8),
    of_extension(11, "gist_interval_ops", T::INTERVAL),
    of_extension(12, "gist_macaddr_ops", T::MACADDR),
    of_extension(13, "gist_macaddr8_ops", T::MACADDR8),
    of_extension(14, "gist_numeric_ops", T::NUMERIC),
    of_extension(15, "gist_oid_ops", T::OID),
    of_extension(16, "gist_text_ops", T::TEXT),
    of_extension(17, "gist_timestamp_ops", T::TIMESTAMP),
    of_extension(18, "gist_timestamptz_ops", T::TIMESTAMPTZ),
    of_extension(19, "gist_uuid_ops", T::UUID),
    of_extension(20, "gist_time_ops", T::TIME),
    of_extension(21, "gist_timetz_ops", T::TIMETZ),
    of_extension(22, "gist_bit_ops", T::BIT),
    of_extension(23, "gist_vbit_ops", T::VARBIT),
    of_extension(25, "gist_cash_ops", T::MONEY),
    OperatorClass { is_default: false, ..of_extension(24, "gist_cidr_ops", T::INET) },
];

pub(super) static SPGIST_CLASSES: &[OperatorClass] = &[
    default(10_018, "inet_ops", 3794, T::INET),
    default(10_079, "range_ops", 3474, T::ANYRANGE),
    default(10_086, "text_ops", 4017, T::TEXT),
];

impl OperatorClass {
    /// Of a class of this module or of GIN: the name of its family.
    pub fn tree_family(&self) -> &'static str {
        if self.name == "inet_ops" && self.extension().is_none() { "network_ops" } else { self.name }
    }

    /// Of a class of this module: the commutative operators of its family.
    pub fn exclusion_operators(&self) -> &'static [&'static str] {
        if let Some((_, class)) = extensions::class(self.oid) {
            return class.exclusion_operators;
        }
        match self.name {
            "range_ops" | "multirange_ops" => &["=", "&&", "-|-"],
            "inet_ops" => &["=", "<>", "&&"],
            "text_ops" => &["="],
            "tsvector_ops" | "tsquery_ops" | "gist_trgm_ops" => &[],
            _ => &["=", "<>"],
        }
    }
}
