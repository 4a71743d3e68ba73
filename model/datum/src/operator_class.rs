//! The operator classes of btree and their families, by PostgreSQL's names and numbers.
//!
//! Text compares by bytes, so the pattern classes order keys as the default ones do. An index remembers its class only to
//! show it, and for a dump that goes to a PostgreSQL with another collation.

pub mod gist;

use crate::TypeId as T;
use crate::extensions::{self, ClassOption, Lookup, SIGLEN};
use std::ops::Range;

/// One row of `pg_opclass`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OperatorClass {
    pub oid: u32,
    pub name: &'static str,
    pub family: u32,
    /// The type that its operators take.
    pub input: T,
    pub is_default: bool,
}

const fn default(oid: u32, name: &'static str, family: u32, input: T) -> OperatorClass {
    OperatorClass { oid, name, family, input, is_default: true }
}

const fn other(oid: u32, name: &'static str, family: u32, input: T) -> OperatorClass {
    OperatorClass { oid, name, family, input, is_default: false }
}

pub static CLASSES: &[OperatorClass] = &[
    default(10_000, "array_ops", 397, T::ANYARRAY),
    default(10_003, "bool_ops", 424, T::BOOL),
    default(10_004, "bpchar_ops", 426, T::BPCHAR),
    default(10_006, "bytea_ops", 428, T::BYTEA),
    default(10_007, "char_ops", 429, T::CHAR),
    default(3122, "date_ops", 434, T::DATE),
    default(10_069, "enum_ops", 3522, T::ANYENUM),
    default(10_012, "float4_ops", 1970, T::FLOAT4),
    default(3123, "float8_ops", 1970, T::FLOAT8),
    default(1979, "int2_ops", 1976, T::INT2),
    default(1978, "int4_ops", 1976, T::INT4),
    default(3124, "int8_ops", 1976, T::INT8),
    default(10_022, "interval_ops", 1982, T::INTERVAL),
    default(10_088, "jsonb_ops", 4033, T::JSONB),
    default(10_028, "name_ops", 1994, T::NAME),
    default(3125, "numeric_ops", 1988, T::NUMERIC),
    default(1981, "oid_ops", 1989, T::OID),
    default(10_032, "oidvector_ops", 1991, T::OIDVECTOR),
    default(10_076, "range_ops", 3901, T::ANYRANGE),
    default(10_080, "multirange_ops", 4199, T::ANYMULTIRANGE),
    default(3126, "text_ops", 1994, T::TEXT),
    default(10_002, "bit_ops", 423, T::BIT),
    default(10_038, "time_ops", 1996, T::TIME),
    default(10_041, "timetz_ops", 2000, T::TIMETZ),
    default(10_043, "varbit_ops", 2002, T::VARBIT),
    default(10_047, "money_ops", 2099, T::MONEY),
    default(10_067, "pg_lsn_ops", 3253, T::PG_LSN),
    default(10_050, "tid_ops", 2789, T::TID),
    default(10_053, "xid8_ops", 5067, T::XID8),
    default(10_071, "tsvector_ops", 3626, T::TSVECTOR),
    default(10_074, "tsquery_ops", 3683, T::TSQUERY),
    default(3127, "timestamptz_ops", 434, T::TIMESTAMPTZ),
    default(3128, "timestamp_ops", 434, T::TIMESTAMP),
    default(10_065, "uuid_ops", 2968, T::UUID),
    default(10_015, "inet_ops", 1974, T::INET),
    default(10_024, "macaddr_ops", 1984, T::MACADDR),
    default(10_026, "macaddr8_ops", 3371, T::MACADDR8),
    other(10_009, "cidr_ops", 1974, T::INET),
    other(10_044, "varchar_ops", 1994, T::TEXT),
    other(4217, "text_pattern_ops", 2095, T::TEXT),
    other(4218, "varchar_pattern_ops", 2095, T::TEXT),
    other(4219, "bpchar_pattern_ops", 2097, T::BPCHAR),
];

/// PostgreSQL numbers the classes of extensions when they are created. Here they are fixed, because indexes store them.
const OF_BTREE_GIST: Range<u32> = 14_100..14_200;
const OF_BTREE_GIN: Range<u32> = 14_200..14_300;
const OF_PG_TRGM: Range<u32> = 14_300..14_302;

const fn of_btree_gin(number: u32, name: &'static str, input: T) -> OperatorClass {
    default(OF_BTREE_GIN.start + number, name, OF_BTREE_GIN.start + number, input)
}

/// The classes of GIN (`inverted`). Each has a family of its own, with its name.
static INVERTED_CLASSES: &[OperatorClass] = &[
    default(10_064, "array_ops", 2745, T::ANYARRAY),
    default(10_090, "jsonb_ops", 4036, T::JSONB),
    other(10_091, "jsonb_path_ops", 4037, T::JSONB),
    default(10_073, "tsvector_ops", 3659, T::TSVECTOR),
    other(OF_PG_TRGM.start, "gin_trgm_ops", OF_PG_TRGM.start, T::TEXT),
    of_btree_gin(0, "int2_ops", T::INT2),
    of_btree_gin(1, "int4_ops", T::INT4),
    of_btree_gin(2, "int8_ops", T::INT8),
    of_btree_gin(3, "float4_ops", T::FLOAT4),
    of_btree_gin(4, "float8_ops", T::FLOAT8),
    of_btree_gin(5, "money_ops", T::MONEY),
    of_btree_gin(6, "oid_ops", T::OID),
    of_btree_gin(7, "timestamp_ops", T::TIMESTAMP),
    of_btree_gin(8, "timestamptz_ops", T::TIMESTAMPTZ),
    of_btree_gin(9, "time_ops", T::TIME),
    of_btree_gin(10, "timetz_ops", T::TIMETZ),
    of_btree_gin(11, "date_ops", T::DATE),
    of_btree_gin(12, "interval_ops", T::INTERVAL),
    of_btree_gin(13, "macaddr_ops", T::MACADDR),
    of_btree_gin(14, "inet_ops", T::INET),
    of_btree_gin(15, "cidr_ops", T::CIDR),
    of_btree_gin(16, "text_ops", T::TEXT),
    of_btree_gin(17, "varchar_ops", T::VARCHAR),
    of_btree_gin(18, "char_ops", T::CHAR),
    of_btree_gin(19, "bytea_ops", T::BYTEA),
    of_btree_gin(20, "bit_ops", T::BIT),
    of_btree_gin(21, "varbit_ops", T::VARBIT),
    of_btree_gin(22, "numeric_ops", T::NUMERIC),
    of_btree_gin(23, "macaddr8_ops", T::MACADDR8),
    of_btree_gin(24, "enum_ops", T::ANYENUM),
    of_btree_gin(25, "uuid_ops", T::UUID),
    of_btree_gin(26, "name_ops", T::NAME),
    of_btree_gin(27, "bool_ops", T::BOOL),
    of_btree_gin(28, "bpchar_ops", T::BPCHAR),
];

/// The rows of `pg_opfamily`: OID and name.
pub static FAMILIES: &[(u32, &str)] = &[
    (397, "array_ops"),
    (423, "bit_ops"),
    (424, "bool_ops"),
    (426, "bpchar_ops"),
    (428, "bytea_ops"),
    (429, "char_ops"),
    (434, "datetime_ops"),
    (1970, "float_ops"),
    (1974, "network_ops"),
    (1976, "integer_ops"),
    (1982, "interval_ops"),
    (1984, "macaddr_ops"),
    (1988, "numeric_ops"),
    (1989, "oid_ops"),
    (1991, "oidvector_ops"),
    (1994, "text_ops"),
    (1996, "time_ops"),
    (2000, "timetz_ops"),
    (2002, "varbit_ops"),
    (2095, "text_pattern_ops"),
    (2097, "bpchar_pattern_ops"),
    (2099, "money_ops"),
    (2789, "tid_ops"),
    (2968, "uuid_ops"),
    (2994, "record_ops"),
    (3253, "pg_lsn_ops"),
    (3371, "macaddr8_ops"),
    (3522, "enum_ops"),
    (3626, "tsvector_ops"),
    (3683, "tsquery_ops"),
    (3901, "range_ops"),
    (4033, "jsonb_ops"),
    (4199, "multirange_ops"),
    (5067, "xid8_ops"),
];

/// The type whose operators compare values of `ty`.
fn input_type(ty: T) -> T {
    match ty {
        T::VARCHAR | T::CITEXT => T::TEXT,
        T::CIDR => T::INET,
        _ if ty.is_range() => T::ANYRANGE,
        _ if ty.is_multirange() => T::ANYMULTIRANGE,
        _ if ty.is_reg() => T::OID,
        _ if ty.is_enum() => T::ANYENUM,
        _ if ty.is_composite() => T::RECORD,
        _ if ty.element().is_some() && ty != T::OIDVECTOR => T::ANYARRAY,
        _ => ty.held_as().or_else(|| ty.extension_base()).unwrap_or(ty),
    }
}

/// The classes of each access method, by its name. Those that added extensions declare come last.
fn by_method() -> &'static [(&'static str, Vec<OperatorClass>)] {
    static METHODS: Lookup<Vec<(&'static str, Vec<OperatorClass>)>> = Lookup::new();
    METHODS.get(|| {
        let mut methods = vec![
            ("btree", CLASSES.to_vec()),
            ("gin", INVERTED_CLASSES.to_vec()),
            ("gist", gist::GIST_CLASSES.to_vec()),
            ("spgist", gist::SPGIST_CLASSES.to_vec()),
        ];
        for own in extensions::added().flat_map(|extension| extension.classes) {
            let class = OperatorClass {
                is_default: own.is_default,
                ..default(own.oid, own.name, own.oid, own.input)
            };
            match methods.iter().position(|(method, _)| *method == own.method) {
                Some(at) => methods[at].1.push(class),
                None => methods.push((own.method, vec![class])),
            }
        }
        methods
    })
}

impl OperatorClass {
    /// The classes of the access method with this name. Hash and BRIN borrow those of btree, and have only those of extensions.
    pub fn of_method(method: &str) -> &'static [OperatorClass] {
        by_method().iter().find(|(name, _)| *name == method).map_or(&[], |(_, classes)| classes.as_slice())
    }

    /// A class of btree.
    pub fn by_name(name: &str) -> Option<&'static OperatorClass> {
        OperatorClass::of_method("btree").iter().find(|class| class.name == name)
    }

    pub fn by_oid(oid: u32) -> Option<&'static OperatorClass> {
        by_method().iter().flat_map(|(_, classes)| classes).find(|class| class.oid == oid)
    }

    pub fn default_for(ty: T) -> Option<&'static OperatorClass> {
        OperatorClass::of_method("btree").iter().find(|class| class.is_default && class.is_native_to(ty))
    }

    /// The extension without which it does not exist.
    pub fn extension(&self) -> Option<&'static str> {
        let all = [(OF_BTREE_GIST, "btree_gist"), (OF_BTREE_GIN, "btree_gin"), (OF_PG_TRGM, "pg_trgm")];
        let own = all.into_iter().find(|(oids, _)| oids.contains(&self.oid)).map(|(_, name)| name);
        own.or_else(|| extensions::class(self.oid).map(|(extension, _)| extension.name))
    }

    /// The options that may follow its name.
    pub fn options(&self) -> &'static [ClassOption] {
        match extensions::class(self.oid) {
            Some((_, class)) => class.options,
            None if gist::is_inverting(self.oid) => &[SIGLEN],
            None => &[],
        }
    }

    /// Of a class of btree.
    pub fn family_name(&self) -> &'static str {
        FAMILIES.iter().find(|(oid, _)| *oid == self.family).map_or(self.name, |(_, name)| name)
    }

    /// Whether it compares values as their own type does.
    pub fn is_native_to(&self, ty: T) -> bool {
        self.input == input_type(ty) || self.input == ty && ty.element().is_some()
    }

    /// Whether a column of this type may name it. PostgreSQL also admits types that are stored as its input is.
    pub fn accepts(&self, ty: T) -> bool {
        self.is_native_to(ty)
            || self.input == ty
            || matches!((input_type(ty), self.input), (T::TEXT, T::BPCHAR) | (T::INT4, T::OID))
    }
}
