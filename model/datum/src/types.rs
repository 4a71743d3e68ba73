//! Types by PostgreSQL's own numbers, so that drivers recognise them.

use crate::Release;
use std::borrow::Cow;
use std::fmt;

/// The OID of a type, as in PostgreSQL's `pg_type`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TypeId(pub u32);

/// A type with its modifier (length of varchar, precision and scale of numeric); -1: none.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct SqlType {
    pub id: TypeId,
    /// As in `pg_attribute.atttypmod`.
    pub typmod: i32,
    /// The domain that was declared, or the type of arrays of one; 0: none. `id` and `typmod` are then those of the base type, so only
    /// the binder, which checks the constraints, looks at this.
    pub domain: TypeId,
}

/// One row of the table of types.
pub struct TypeInfo {
    pub id: TypeId,
    /// Name in `pg_type`.
    pub name: &'static str,
    /// Name that `format_type` prints and SQL spells.
    pub sql_name: &'static str,
    /// Bytes of a fixed-length type; -1: variable, -2: C string.
    pub len: i16,
    /// `typcategory`: B N S D T I G A U X P.
    pub category: char,
    pub preferred: bool,
    /// The type of arrays of it; 0: none.
    pub array: TypeId,
    /// Of an array: its element; 0: not an array.
    pub element: TypeId,
    pub since: Release,
}

macro_rules! since {
    () => {
        Release::Earlier
    };
    ($release:ident) => {
        Release::$release
    };
}

macro_rules! types {
    ($($konst:ident $oid:literal $name:literal $sql:literal $len:literal $cat:literal $pref:literal $array:literal $elem:literal
        $(since $since:ident)?;)*) => {
        impl TypeId {
            $(pub const $konst: TypeId = TypeId($oid);)*
        }
        /// All types that a value can have, and the pseudo-types that functions declare.
        pub static TYPES: &[TypeInfo] = &[
            $(TypeInfo { id: TypeId($oid), name: $name, sql_name: $sql, len: $len, category: $cat, preferred: $pref,
                array: TypeId($array), element: TypeId($elem), since: since!($($since)?) },)*
        ];
        /// The row of a type, without a search.
        fn find(id: TypeId) -> Option<&'static TypeInfo> {
            match id.0 {
                $($oid => {
                    static INFO: TypeInfo = TypeInfo { id: TypeId($oid), name: $name, sql_name: $sql, len: $len, category: $cat,
                        preferred: $pref, array: TypeId($array), element: TypeId($elem), since: since!($($since)?) };
                    Some(&INFO)
                })*
                _ => id.extension_info(),
            }
        }
    };
}

types! {
    BOOL 16 "bool" "boolean" 1 'B' true 1000 0;
    BYTEA 17 "bytea" "bytea" -1 'U' false 1001 0;
    CHAR 18 "char" "\"char\"" 1 'Z' false 1002 0;
    NAME 19 "name" "name" 64 'S' false 1003 0;
    INT8 20 "int8" "bigint" 8 'N' false 1016 0;
    INT2 21 "int2" "smallint" 2 'N' false 1005 0;
    INT2VECTOR 22 "int2vector" "int2vector" -1 'A' false 1006 21;
    INT4 23 "int4" "integer" 4 'N' false 1007 0;
    REGPROC 24 "regproc" "regproc" 4 'N' false 1008 0;
    TEXT 25 "text" "text" -1 'S' true 1009 0;
    OID 26 "oid" "oid" 4 'N' true 1028 0;
    XID 28 "xid" "xid" 4 'U' false 1011 0;
    CID 29 "cid" "cid" 4 'U' false 1012 0;
    TID 27 "tid" "tid" 6 'U' false 1010 0;
    TID_ARRAY 1010 "_tid" "tid[]" -1 'A' false 0 27;
    XID8 5069 "xid8" "xid8" 8 'U' false 271 0;
    XID8_ARRAY 271 "_xid8" "xid8[]" -1 'A' false 0 5069;
    PG_SNAPSHOT 5038 "pg_snapshot" "pg_snapshot" -1 'U' false 5039 0;
    PG_SNAPSHOT_ARRAY 5039 "_pg_snapshot" "pg_snapshot[]" -1 'A' false 0 5038;
    TXID_SNAPSHOT 2970 "txid_snapshot" "txid_snapshot" -1 'U' false 2949 0;
    TXID_SNAPSHOT_ARRAY 2949 "_txid_snapshot" "txid_snapshot[]" -1 'A' false 0 2970;
    ACLITEM 1033 "aclitem" "aclitem" 12 'U' false 1034 0;
    ACLITEM_ARRAY 1034 "_aclitem" "aclitem[]" -1 'A' false 0 1033;
    PG_NODE_TREE 194 "pg_node_tree" "pg_node_tree" -1 'Z' false 0 0;
    PG_NDISTINCT 3361 "pg_ndistinct" "pg_ndistinct" -1 'Z' false 0 0;
    PG_DEPENDENCIES 3402 "pg_dependencies" "pg_dependencies" -1 'Z' false 0 0;
    PG_MCV_LIST 5017 "pg_mcv_list" "pg_mcv_list" -1 'Z' false 0 0;
    OIDVECTOR 30 "oidvector" "oidvector" -1 'A' false 1013 26;
    JSON 114 "json" "json" -1 'U' false 199 0;
    JSONB 3802 "jsonb" "jsonb" -1 'U' false 3807 0;
    JSONPATH 4072 "jsonpath" "jsonpath" -1 'U' false 4073 0;
    XML 142 "xml" "xml" -1 'U' false 143 0 since V0_9;
    XML_ARRAY 143 "_xml" "xml[]" -1 'A' false 0 142 since V0_9;
    POINT 600 "point" "point" 16 'G' false 1017 0 since V0_9;
    POINT_ARRAY 1017 "_point" "point[]" -1 'A' false 0 600 since V0_9;
    TSVECTOR 3614 "tsvector" "tsvector" -1 'U' false 3643 0 since V0_9;
    TSVECTOR_ARRAY 3643 "_tsvector" "tsvector[]" -1 'A' false 0 3614 since V0_9;
    TSQUERY 3615 "tsquery" "tsquery" -1 'U' false 3645 0 since V0_9;
    TSQUERY_ARRAY 3645 "_tsquery" "tsquery[]" -1 'A' false 0 3615 since V0_9;
    REGCONFIG 3734 "regconfig" "regconfig" 4 'N' false 3735 0 since V0_9;
    REGCONFIG_ARRAY 3735 "_regconfig" "regconfig[]" -1 'A' false 0 3734 since V0_9;
    REGDICTIONARY 3769 "regdictionary" "regdictionary" 4 'N' false 3770 0 since V0_9;
    REGDICTIONARY_ARRAY 3770 "_regdictionary" "regdictionary[]" -1 'A' false 0 3769 since V0_9;
    INT4RANGE 3904 "int4range" "int4range" -1 'R' false 3905 0;
    NUMRANGE 3906 "numrange" "numrange" -1 'R' false 3907 0;
    TSRANGE 3908 "tsrange" "tsrange" -1 'R' false 3909 0;
    TSTZRANGE 3910 "tstzrange" "tstzrange" -1 'R' false 3911 0;
    DATERANGE 3912 "daterange" "daterange" -1 'R' false 3913 0;
    INT8RANGE 3926 "int8range" "int8range" -1 'R' false 3927 0;
    INT4MULTIRANGE 4451 "int4multirange" "int4multirange" -1 'R' false 6150 0;
    NUMMULTIRANGE 4532 "nummultirange" "nummultirange" -1 'R' false 6151 0;
    TSMULTIRANGE 4533 "tsmultirange" "tsmultirange" -1 'R' false 6152 0;
    TSTZMULTIRANGE 4534 "tstzmultirange" "tstzmultirange" -1 'R' false 6153 0;
    DATEMULTIRANGE 4535 "datemultirange" "datemultirange" -1 'R' false 6155 0;
    INT8MULTIRANGE 4536 "int8multirange" "int8multirange" -1 'R' false 6157 0;
    FLOAT4 700 "float4" "real" 4 'N' false 1021 0;
    FLOAT8 701 "float8" "double precision" 8 'N' true 1022 0;
    UNKNOWN 705 "unknown" "unknown" -2 'X' false 0 0;
    CIDR 650 "cidr" "cidr" -1 'I' false 651 0;
    MACADDR8 774 "macaddr8" "macaddr8" 8 'U' false 775 0;
    MACADDR 829 "macaddr" "macaddr" 6 'U' false 1040 0;
    INET 869 "inet" "inet" -1 'I' true 1041 0;
    BPCHAR 1042 "bpchar" "character" -1 'S' false 1014 0;
    VARCHAR 1043 "varchar" "character varying" -1 'S' false 1015 0;
    DATE 1082 "date" "date" 4 'D' false 1182 0;
    TIMESTAMP 1114 "timestamp" "timestamp without time zone" 8 'D' false 1115 0;
    TIMESTAMPTZ 1184 "timestamptz" "timestamp with time zone" 8 'D' true 1185 0;
    TIME 1083 "time" "time without time zone" 8 'D' false 1183 0;
    TIMETZ 1266 "timetz" "time with time zone" 12 'D' false 1270 0;
    BIT 1560 "bit" "bit" -1 'V' false 1561 0;
    VARBIT 1562 "varbit" "bit varying" -1 'V' true 1563 0;
    MONEY 790 "money" "money" 8 'N' false 791 0;
    PG_LSN 3220 "pg_lsn" "pg_lsn" 8 'U' false 3221 0;
    INTERVAL 1186 "interval" "interval" 16 'T' true 1187 0;
    NUMERIC 1700 "numeric" "numeric" -1 'N' false 1231 0;
    REGPROCEDURE 2202 "regprocedure" "regprocedure" 4 'N' false 2207 0;
    REGOPER 2203 "regoper" "regoper" 4 'N' false 2208 0;
    REGOPERATOR 2204 "regoperator" "regoperator" 4 'N' false 2209 0;
    REGCLASS 2205 "regclass" "regclass" 4 'N' false 2210 0;
    REGTYPE 2206 "regtype" "regtype" 4 'N' false 2211 0;
    UUID 2950 "uuid" "uuid" 16 'U' false 2951 0;
    REGROLE 4096 "regrole" "regrole" 4 'N' false 4097 0;
    REGNAMESPACE 4089 "regnamespace" "regnamespace" 4 'N' false 4090 0;
    JSON_ARRAY 199 "_json" "json[]" -1 'A' false 0 114;
    JSONB_ARRAY 3807 "_jsonb" "jsonb[]" -1 'A' false 0 3802;
    JSONPATH_ARRAY 4073 "_jsonpath" "jsonpath[]" -1 'A' false 0 4072;
    INT4RANGE_ARRAY 3905 "_int4range" "int4range[]" -1 'A' false 0 3904;
    NUMRANGE_ARRAY 3907 "_numrange" "numrange[]" -1 'A' false 0 3906;
    TSRANGE_ARRAY 3909 "_tsrange" "tsrange[]" -1 'A' false 0 3908;
    TSTZRANGE_ARRAY 3911 "_tstzrange" "tstzrange[]" -1 'A' false 0 3910;
    DATERANGE_ARRAY 3913 "_daterange" "daterange[]" -1 'A' false 0 3912;
    INT8RANGE_ARRAY 3927 "_int8range" "int8range[]" -1 'A' false 0 3926;
    INT4MULTIRANGE_ARRAY 6150 "_int4multirange" "int4multirange[]" -1 'A' false 0 4451;
    NUMMULTIRANGE_ARRAY 6151 "_nummultirange" "nummultirange[]" -1 'A' false 0 4532;
    TSMULTIRANGE_ARRAY 6152 "_tsmultirange" "tsmultirange[]" -1 'A' false 0 4533;
    TSTZMULTIRANGE_ARRAY 6153 "_tstzmultirange" "tstzmultirange[]" -1 'A' false 0 4534;
    DATEMULTIRANGE_ARRAY 6155 "_datemultirange" "datemultirange[]" -1 'A' false 0 4535;
    INT8MULTIRANGE_ARRAY 6157 "_int8multirange" "int8multirange[]" -1 'A' false 0 4536;
    BOOL_ARRAY 1000 "_bool" "boolean[]" -1 'A' false 0 16;
    BYTEA_ARRAY 1001 "_bytea" "bytea[]" -1 'A' false 0 17;
    CHAR_ARRAY 1002 "_char" "\"char\"[]" -1 'A' false 0 18;
    NAME_ARRAY 1003 "_name" "name[]" -1 'A' false 0 19;
    INT2_ARRAY 1005 "_int2" "smallint[]" -1 'A' false 0 21;
    INT4_ARRAY 1007 "_int4" "integer[]" -1 'A' false 0 23;
    TEXT_ARRAY 1009 "_text" "text[]" -1 'A' false 0 25;
    BPCHAR_ARRAY 1014 "_bpchar" "character[]" -1 'A' false 0 1042;
    VARCHAR_ARRAY 1015 "_varchar" "character varying[]" -1 'A' false 0 1043;
    INT8_ARRAY 1016 "_int8" "bigint[]" -1 'A' false 0 20;
    FLOAT4_ARRAY 1021 "_float4" "real[]" -1 'A' false 0 700;
    FLOAT8_ARRAY 1022 "_float8" "double precision[]" -1 'A' false 0 701;
    OID_ARRAY 1028 "_oid" "oid[]" -1 'A' false 0 26;
    CIDR_ARRAY 651 "_cidr" "cidr[]" -1 'A' false 0 650;
    MACADDR8_ARRAY 775 "_macaddr8" "macaddr8[]" -1 'A' false 0 774;
    MACADDR_ARRAY 1040 "_macaddr" "macaddr[]" -1 'A' false 0 829;
    INET_ARRAY 1041 "_inet" "inet[]" -1 'A' false 0 869;
    TIMESTAMP_ARRAY 1115 "_timestamp" "timestamp without time zone[]" -1 'A' false 0 1114;
    DATE_ARRAY 1182 "_date" "date[]" -1 'A' false 0 1082;
    TIMESTAMPTZ_ARRAY 1185 "_timestamptz" "timestamp with time zone[]" -1 'A' false 0 1184;
    TIME_ARRAY 1183 "_time" "time without time zone[]" -1 'A' false 0 1083;
    TIMETZ_ARRAY 1270 "_timetz" "time with time zone[]" -1 'A' false 0 1266;
    BIT_ARRAY 1561 "_bit" "bit[]" -1 'A' false 0 1560;
    VARBIT_ARRAY 1563 "_varbit" "bit varying[]" -1 'A' false 0 1562;
    MONEY_ARRAY 791 "_money" "money[]" -1 'A' false 0 790;
    PG_LSN_ARRAY 3221 "_pg_lsn" "pg_lsn[]" -1 'A' false 0 3220;
    INT2VECTOR_ARRAY 1006 "_int2vector" "int2vector[]" -1 'A' false 0 22;
    OIDVECTOR_ARRAY 1013 "_oidvector" "oidvector[]" -1 'A' false 0 30;
    INTERVAL_ARRAY 1187 "_interval" "interval[]" -1 'A' false 0 1186;
    NUMERIC_ARRAY 1231 "_numeric" "numeric[]" -1 'A' false 0 1700;
    REGCLASS_ARRAY 2210 "_regclass" "regclass[]" -1 'A' false 0 2205;
    REGTYPE_ARRAY 2211 "_regtype" "regtype[]" -1 'A' false 0 2206;
    REGPROC_ARRAY 1008 "_regproc" "regproc[]" -1 'A' false 0 24 since V0_10;
    REGPROCEDURE_ARRAY 2207 "_regprocedure" "regprocedure[]" -1 'A' false 0 2202 since V0_10;
    REGOPER_ARRAY 2208 "_regoper" "regoper[]" -1 'A' false 0 2203 since V0_10;
    REGOPERATOR_ARRAY 2209 "_regoperator" "regoperator[]" -1 'A' false 0 2204 since V0_10;
    REGROLE_ARRAY 4097 "_regrole" "regrole[]" -1 'A' false 0 4096 since V0_10;
    REGNAMESPACE_ARRAY 4090 "_regnamespace" "regnamespace[]" -1 'A' false 0 4089 since V0_10;
    XID_ARRAY 1011 "_xid" "xid[]" -1 'A' false 0 28 since V0_10;
    CID_ARRAY 1012 "_cid" "cid[]" -1 'A' false 0 29 since V0_10;
    UUID_ARRAY 2951 "_uuid" "uuid[]" -1 'A' false 0 2950;
    REFCURSOR 1790 "refcursor" "refcursor" -1 'U' false 2201 0 since V0_9;
    REFCURSOR_ARRAY 2201 "_refcursor" "refcursor[]" -1 'A' false 0 1790 since V0_9;
    RECORD 2249 "record" "record" -1 'P' false 2287 0;
    RECORD_ARRAY 2287 "_record" "record[]" -1 'P' false 0 2249;
    CSTRING 2275 "cstring" "cstring" -2 'P' false 1263 0;
    ANY 2276 "any" "\"any\"" 4 'P' false 0 0;
    ANYARRAY 2277 "anyarray" "anyarray" -1 'P' false 0 0;
    VOID 2278 "void" "void" 4 'P' false 0 0;
    TRIGGER 2279 "trigger" "trigger" 4 'P' false 0 0;
    EVENT_TRIGGER 3838 "event_trigger" "event_trigger" 4 'P' false 0 0;
    INTERNAL 2281 "internal" "internal" 8 'P' false 0 0;
    LANGUAGE_HANDLER 2280 "language_handler" "language_handler" 4 'P' false 0 0;
    FDW_HANDLER 3115 "fdw_handler" "fdw_handler" 4 'P' false 0 0;
    INDEX_AM_HANDLER 325 "index_am_handler" "index_am_handler" 4 'P' false 0 0;
    TABLE_AM_HANDLER 269 "table_am_handler" "table_am_handler" 4 'P' false 0 0;
    TSM_HANDLER 3310 "tsm_handler" "tsm_handler" 4 'P' false 0 0;
    ANYELEMENT 2283 "anyelement" "anyelement" 4 'P' false 0 0;
    ANYNONARRAY 2776 "anynonarray" "anynonarray" 4 'P' false 0 0;
    ANYENUM 3500 "anyenum" "anyenum" 4 'P' false 0 0;
    ANYRANGE 3831 "anyrange" "anyrange" -1 'P' false 0 0;
    ANYMULTIRANGE 4537 "anymultirange" "anymultirange" -1 'P' false 0 0;
    ANYCOMPATIBLE 5077 "anycompatible" "anycompatible" 4 'P' false 0 0;
    ANYCOMPATIBLEARRAY 5078 "anycompatiblearray" "anycompatiblearray" -1 'P' false 0 0;
    ANYCOMPATIBLENONARRAY 5079 "anycompatiblenonarray" "anycompatiblenonarray" 4 'P' false 0 0 since V0_9;
    ANYCOMPATIBLERANGE 5080 "anycompatiblerange" "anycompatiblerange" -1 'P' false 0 0 since V0_9;
    ANYCOMPATIBLEMULTIRANGE 4538 "anycompatiblemultirange" "anycompatiblemultirange" -1 'P' false 0 0 since V0_9;
}

/// From this number on types are those of the catalog: those that `catalog_types` describes are even, each with the type of its arrays at the
/// next number.
pub const FIRST_CATALOG_TYPE: u32 = 16_384;

impl TypeId {
    /// What is known of it without the catalog.
    pub fn info(self) -> Option<&'static TypeInfo> {
        find(self)
    }
    /// The release that has brought it, or the elements of its arrays. The catalog's own types have their own gates.
    pub fn since(self) -> Release {
        let since = |id: TypeId| id.info().map_or(Release::Earlier, |info| info.since);
        since(self).max(since(self.innermost()))
    }
    /// The built-in type whose arrays have this number, also if no value has such an array here (`cstring[]`).
    pub fn listed_element(self) -> Option<&'static TypeInfo> {
        TYPES.iter().find(|info| info.array == self && self.0 != 0)
    }
    /// Whether it is an enum type.
    pub const fn is_enum(self) -> bool {
        matches!(self.kind(), Some(crate::TypeKind::Enum))
    }
    const fn is_catalog_array(self) -> bool {
        self.0 & 1 == 1 && TypeId(self.0 - 1).kind().is_some()
    }
    /// The element type of an array type.
    pub fn element(self) -> Option<TypeId> {
        if self.is_catalog_array() {
            return Some(TypeId(self.0 - 1));
        }
        if self.is_nested_array() {
            return self.unnested().element().map(|_| self.unnested());
        }
        self.info().map(|i| i.element).filter(|e| e.0 != 0)
    }
    /// The type of arrays of this type.
    pub fn array(self) -> Option<TypeId> {
        if self.kind().is_some() {
            return Some(TypeId(self.0 + 1));
        }
        self.info().map(|i| i.array).filter(|a| a.0 != 0 && a.info().is_some())
    }
    /// `pg_type.typcategory`; X: unknown.
    pub fn category(self) -> char {
        match self.info() {
            Some(info) => info.category,
            None if self.range_type().is_some() => 'R',
            None if self.is_enum() => 'E',
            None if self.is_composite() => 'C',
            None if self.element().is_some() => 'A',
            None => 'X',
        }
    }
    /// `pg_type.typlen`.
    pub fn width(self) -> i16 {
        if self.is_enum() { 4 } else { self.info().map_or(-1, |i| i.len) }
    }
    /// Whether values can be compared, and so be grouped and be keys.
    pub fn has_order(self) -> bool {
        let inner = self.innermost();
        if let Some(codec) = inner.codec() {
            return !matches!(codec.order, crate::extensions::Order::None);
        }
        !matches!(
            inner,
            TypeId::JSON
                | TypeId::JSONPATH
                | TypeId::PG_SNAPSHOT
                | TypeId::TXID_SNAPSHOT
                | TypeId::XML
                | TypeId::POINT
        )
    }
    /// Whether it is time, timetz, bit, varbit, money or pg_lsn, or an array of these or of vectors. Release 0.5 has none of them.
    pub fn is_time_or_bit_type(self) -> bool {
        use TypeId as T;
        matches!(self, T::INT2VECTOR_ARRAY | T::OIDVECTOR_ARRAY)
            || matches!(
                self.element().unwrap_or(self),
                T::TIME | T::TIMETZ | T::BIT | T::VARBIT | T::MONEY | T::PG_LSN
            )
    }

    /// Whether it is `anyelement`, `anycompatible` or one of their kin, for which a call's arguments give the type. `"any"` is not.
    pub fn is_polymorphic(self) -> bool {
        use TypeId as T;
        self.is_of_compatible_family()
            || matches!(
                self,
                T::ANYELEMENT | T::ANYARRAY | T::ANYNONARRAY | T::ANYENUM | T::ANYRANGE | T::ANYMULTIRANGE
            )
    }

    /// Whether it is one of the polymorphic types whose arguments are cast to a common type.
    pub fn is_of_compatible_family(self) -> bool {
        matches!(
            self,
            TypeId::ANYCOMPATIBLE
                | TypeId::ANYCOMPATIBLEARRAY
                | TypeId::ANYCOMPATIBLENONARRAY
                | TypeId::ANYCOMPATIBLERANGE
                | TypeId::ANYCOMPATIBLEMULTIRANGE
        )
    }

    /// Whether it is one of the reg* types: an OID that prints as a name.
    pub fn is_reg(self) -> bool {
        matches!(
            self,
            TypeId::REGPROC
                | TypeId::REGPROCEDURE
                | TypeId::REGOPER
                | TypeId::REGOPERATOR
                | TypeId::REGCLASS
                | TypeId::REGTYPE
                | TypeId::REGROLE
                | TypeId::REGNAMESPACE
                | TypeId::REGCONFIG
                | TypeId::REGDICTIONARY
        )
    }
    pub const fn plain(self) -> SqlType {
        SqlType::new(self, -1)
    }
}

impl SqlType {
    pub const fn new(id: TypeId, typmod: i32) -> SqlType {
        SqlType { id, typmod, domain: TypeId(0) }
    }

    pub const fn in_domain(self, domain: TypeId) -> SqlType {
        SqlType { domain, ..self }
    }

    /// The same without its domain.
    pub const fn base(self) -> SqlType {
        self.in_domain(TypeId(0))
    }

    /// The type as the catalog lists it: its domain, if it has one.
    pub const fn declared(self) -> SqlType {
        if self.domain.0 == 0 { self } else { self.domain.plain() }
    }

    /// The type of arrays of it.
    pub fn array(self) -> Option<SqlType> {
        let id = self.id.array().or_else(|| self.id.nested_array().filter(|_| self.domain.is_domain()))?;
        Some(SqlType { id, domain: self.domain.array().unwrap_or(TypeId(0)), ..self })
    }

    /// The type of its elements.
    pub fn element(self) -> Option<SqlType> {
        Some(SqlType { id: self.id.element()?, domain: self.domain.element().unwrap_or(TypeId(0)), ..self })
    }
}

impl From<TypeId> for SqlType {
    fn from(id: TypeId) -> SqlType {
        id.plain()
    }
}

/// As `format_type` prints it, with the modifier.
impl fmt::Display for SqlType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.domain.0 != 0 {
            return fmt::Display::fmt(&self.domain, f);
        }
        if let (Some(element), true) =
            (self.id.element(), self.id != TypeId::INT2VECTOR && self.id != TypeId::OIDVECTOR)
        {
            return write!(f, "{}[]", SqlType::new(element, self.typmod));
        }
        let Some(info) = self.id.info() else { return fmt::Display::fmt(&self.id, f) };
        match self.id {
            TypeId::VARCHAR | TypeId::BPCHAR if self.typmod >= 4 => {
                write!(f, "{}({})", info.sql_name, self.typmod - 4)
            }
            TypeId::BPCHAR => write!(f, "bpchar"),
            TypeId::NUMERIC if self.typmod >= 4 => {
                let m = self.typmod - 4;
                write!(f, "numeric({},{})", (m >> 16) & 0xFFFF, ((m & 0x7FF) ^ 1024) - 1024)
            }
            TypeId::TIMESTAMP if self.typmod >= 0 => {
                write!(f, "timestamp({}) without time zone", self.typmod)
            }
            TypeId::TIMESTAMPTZ if self.typmod >= 0 => write!(f, "timestamp({}) with time zone", self.typmod),
            TypeId::TIME if self.typmod >= 0 => write!(f, "time({}) without time zone", self.typmod),
            TypeId::TIMETZ if self.typmod >= 0 => write!(f, "time({}) with time zone", self.typmod),
            TypeId::BIT | TypeId::VARBIT if self.typmod >= 0 => {
                write!(f, "{}({})", info.sql_name, self.typmod)
            }
            // Without quotes it would be read as bit(1).
            TypeId::BIT => write!(f, "\"bit\""),
            TypeId::INTERVAL if self.typmod >= 0 => {
                write!(f, "interval{}", interval_fields(self.typmod >> 16))?;
                match self.typmod & 0xFFFF {
                    0xFFFF => Ok(()),
                    precision => write!(f, "({precision})"),
                }
            }
            id if self.typmod >= 0 && id.codec().is_some() => write!(f, "{}({})", info.sql_name, self.typmod),
            _ => write!(f, "{}", info.sql_name),
        }
    }
}
/// The fields that a modifier's mask restricts an interval to, with a space in front; empty: all.
fn interval_fields(mask: i32) -> String {
    const ALL: i32 = 0x7FFF;
    const BITS: [(&str, i32); 6] =
        [("year", 2), ("month", 1), ("day", 3), ("hour", 10), ("minute", 11), ("second", 12)];
    let mut named =
        BITS.iter().filter(|(_, bit)| mask != ALL && mask & (1 << bit) != 0).map(|(name, _)| *name);
    match (named.next(), named.next_back()) {
        (Some(first), Some(last)) => format!(" {first} to {last}"),
        (Some(only), None) => format!(" {only}"),
        _ => String::new(),
    }
}
impl fmt::Debug for SqlType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
impl fmt::Display for TypeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.info() {
            Some(info) => write!(f, "{}", info.sql_name),
            None if self.kind().is_some() => write!(f, "{MARK}{}{MARK_END}", self.0),
            None if self.is_catalog_array() => write!(f, "{}[]", TypeId(self.0 - 1)),
            None if self.is_nested_array() => write!(f, "{}[]", self.unnested()),
            None => match self.listed_element() {
                Some(element) => write!(f, "{}[]", element.sql_name),
                None => write!(f, "???"),
            },
        }
    }
}

/// A type of the catalog or of an extension prints as its number between these: only the catalog knows the name. SQL text that is kept names
/// such types so too, and outlives their renaming; to the parser it is an identifier.
const MARK: char = '‹';
const MARK_END: char = '›';

impl TypeId {
    /// The type of the catalog that a mark stands for.
    pub fn from_mark(mark: &str) -> Option<TypeId> {
        TypeId::from_any_mark(mark).filter(|ty| ty.kind().is_some())
    }

    /// As `from_mark`, with the types of extensions.
    pub fn from_any_mark(mark: &str) -> Option<TypeId> {
        let number = mark.strip_prefix(MARK)?.strip_suffix(MARK_END)?;
        number.parse::<u32>().ok().map(TypeId).filter(|ty| ty.kind().is_some() || ty.is_of_extension())
    }
}

/// The types of the catalog that have a mark in a text.
pub fn marked(text: &str) -> impl Iterator<Item = TypeId> + '_ {
    let ended = text.split(MARK).skip(1).filter_map(|rest| rest.split_once(MARK_END));
    ended.filter_map(|(number, _)| number.parse::<u32>().ok()).map(TypeId).filter(|t| t.kind().is_some())
}

/// Puts names in the place of marks, in a message or in SQL text.
pub fn name_marked(text: &str, name: impl Fn(TypeId) -> Option<String>) -> Cow<'_, str> {
    if !text.contains(MARK) {
        return Cow::Borrowed(text);
    }
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(at) = rest.find(MARK) {
        out.push_str(&rest[..at]);
        let end = rest[at..].find(MARK_END).map_or(rest.len(), |end| at + end + MARK_END.len_utf8());
        match TypeId::from_any_mark(&rest[at..end]).and_then(&name) {
            Some(name) => {
                out.push_str(&name);
                rest = &rest[end..];
            }
            None => {
                out.push(MARK);
                rest = &rest[at + MARK.len_utf8()..];
            }
        }
    }
    out.push_str(rest);
    Cow::Owned(out)
}
impl fmt::Debug for TypeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn intervals_name_their_fields() {
        // Modifiers and names are PostgreSQL's (`format_type`).
        for (typmod, name) in [
            (-1, "interval"),
            (2_147_418_115, "interval(3)"),
            (470_351_871, "interval day to second"),
            (470_286_339, "interval day to second(3)"),
            (327_679, "interval year"),
            (458_751, "interval year to month"),
            (268_435_458, "interval second(2)"),
        ] {
            assert_eq!(SqlType::new(TypeId::INTERVAL, typmod).to_string(), name);
        }
    }

    #[test]
    fn types_of_the_catalog_come_in_pairs() {
        let mood = TypeId(16_390);
        assert!(mood.is_enum() && !TypeId::TEXT.is_enum());
        assert_eq!(mood.array().and_then(TypeId::element), Some(mood));
        assert_eq!((mood.category(), TypeId(16_391).category()), ('E', 'A'));
    }

    #[test]
    fn marks_are_replaced_by_names_where_the_catalog_knows_the_type() {
        let name = |t: TypeId| (t.0 == 16_390).then(|| "mood".to_owned());
        let text = format!("{} and {}", TypeId(16_390), SqlType::new(TypeId(16_391), -1));
        assert_eq!(name_marked(&text, name), "mood and mood[]");
        assert_eq!(marked(&text).collect::<Vec<_>>(), [TypeId(16_390); 2]);
        for other in ["‹16392› stays", "‹", "‹a›", "‹‹16390"] {
            assert_eq!(name_marked(other, name), other);
        }
        assert_eq!(name_marked("‹‹16390››", name), "‹mood›");
    }
}
