//! PostgreSQL's key words by category (appendix C): what a name may not be without quotes.

/// May name nothing without quotes.
pub const RESERVED: &[&str] = &[
    "all",
    "analyse",
    "analyze",
    "and",
    "any",
    "array",
    "as",
    "asc",
    "asymmetric",
    "both",
    "case",
    "cast",
    "check",
    "collate",
    "column",
    "constraint",
    "create",
    "current_catalog",
    "current_date",
    "current_role",
    "current_time",
    "current_timestamp",
    "current_user",
    "default",
    "deferrable",
    "desc",
    "distinct",
    "do",
    "else",
    "end",
    "except",
    "false",
    "fetch",
    "for",
    "foreign",
    "from",
    "grant",
    "group",
    "having",
    "in",
    "initially",
    "intersect",
    "into",
    "lateral",
    "leading",
    "limit",
    "localtime",
    "localtimestamp",
    "not",
    "null",
    "offset",
    "on",
    "only",
    "or",
    "order",
    "placing",
    "primary",
    "references",
    "returning",
    "select",
    "session_user",
    "some",
    "symmetric",
    "table",
    "then",
    "to",
    "trailing",
    "true",
    "union",
    "unique",
    "user",
    "using",
    "variadic",
    "when",
    "where",
    "window",
    "with",
];
/// May name a function or a type only.
pub const TYPE_FUNC: &[&str] = &[
    "authorization",
    "binary",
    "collation",
    "concurrently",
    "cross",
    "current_schema",
    "freeze",
    "full",
    "ilike",
    "inner",
    "is",
    "isnull",
    "join",
    "left",
    "like",
    "natural",
    "notnull",
    "outer",
    "overlaps",
    "right",
    "similar",
    "tablesample",
    "verbose",
];
/// May not name a function or type.
pub const COL_NAME: &[&str] = &[
    "between",
    "bigint",
    "bit",
    "boolean",
    "char",
    "character",
    "coalesce",
    "dec",
    "decimal",
    "exists",
    "extract",
    "float",
    "greatest",
    "grouping",
    "inout",
    "int",
    "integer",
    "interval",
    "least",
    "national",
    "nchar",
    "none",
    "normalize",
    "nullif",
    "numeric",
    "out",
    "overlay",
    "position",
    "precision",
    "real",
    "row",
    "setof",
    "smallint",
    "substring",
    "time",
    "timestamp",
    "treat",
    "trim",
    "values",
    "varchar",
    "xmlattributes",
    "xmlconcat",
    "xmlelement",
    "xmlexists",
    "xmlforest",
    "xmlnamespaces",
    "xmlparse",
    "xmlpi",
    "xmlroot",
    "xmlserialize",
    "xmltable",
];
/// May be a column's alias only after AS.
pub const NO_BARE_LABEL: &[&str] = &[
    "array",
    "as",
    "char",
    "character",
    "create",
    "day",
    "except",
    "fetch",
    "filter",
    "for",
    "from",
    "grant",
    "group",
    "having",
    "hour",
    "intersect",
    "into",
    "isnull",
    "limit",
    "minute",
    "month",
    "notnull",
    "offset",
    "on",
    "order",
    "over",
    "overlaps",
    "precision",
    "returning",
    "second",
    "to",
    "union",
    "varying",
    "where",
    "window",
    "with",
    "within",
    "without",
    "year",
];

/// May name anything; the words are separated by white space.
pub const UNRESERVED: &str = "
    abort absolute access action add admin after aggregate also alter always asensitive assertion assignment
    at atomic attach attribute backward before begin breadth by cache call called cascade cascaded catalog
    chain characteristics checkpoint class close cluster columns comment comments commit committed
    compression configuration conflict connection constraints content continue conversion copy cost csv cube
    current cursor cycle data database day deallocate declare defaults deferred definer delete delimiter
    delimiters depends depth detach dictionary disable discard document domain double drop each enable
    encoding encrypted enum escape event exclude excluding exclusive execute explain expression extension
    external family filter finalize first following force forward function functions generated global
    granted groups handler header hold hour identity if immediate immutable implicit import include
    including increment index indexes inherit inherits inline input insensitive insert instead invoker
    isolation key label language large last leakproof level listen load local location lock locked logged
    mapping match matched materialized maxvalue merge method minute minvalue mode month move name names new
    next nfc nfd nfkc nfkd no normalized nothing notify nowait nulls object of off oids old operator option
    options ordinality others over overriding owned owner parallel parameter parser partial partition
    passing password plans policy preceding prepare prepared preserve prior privileges procedural procedure
    procedures program publication quote range read reassign recheck recursive ref referencing refresh
    reindex relative release rename repeatable replace replica reset restart restrict return returns revoke
    role rollback rollup routine routines rows rule savepoint schema schemas scroll search second security
    sequence sequences serializable server session set sets share show simple skip snapshot sql stable
    standalone start statement statistics stdin stdout storage stored strict strip subscription support
    sysid system tables tablespace temp template temporary text ties transaction transform trigger truncate
    trusted type types uescape unbounded uncommitted unencrypted unknown unlisten unlogged until update
    vacuum valid validate validator value varying version view views volatile whitespace within without work
    wrapper write xml year yes zone";

/// The key words that PostgreSQL 16 to 18 added, apart from `system_user` and `SYNTAX_FUNCTIONS_OF_18`. The parser restricts none of
/// the three groups: a stored text must have one tree in both versions.
pub const OF_18: &str = "
    absent conditional empty enforced error format indent json json_object keep keys nested objects omit path period plan quotes
    scalar source string target unconditional virtual";

/// Calls of these names are syntax in PostgreSQL 18, and may mean a user's function in 15.
pub const SYNTAX_FUNCTIONS_OF_18: &[&str] = &[
    "json_array",
    "json_arrayagg",
    "json_exists",
    "json_objectagg",
    "json_query",
    "json_scalar",
    "json_serialize",
    "json_table",
    "json_value",
    "merge_action",
];

/// Searches a sorted list. Most words differ in their first byte, so a loop is quicker than a call of `memcmp`.
fn is_listed(list: &[&str], word: &str) -> bool {
    list.binary_search_by(|listed| listed.bytes().cmp(word.bytes())).is_ok()
}

pub fn is_reserved(word: &str) -> bool {
    is_listed(RESERVED, word)
}
pub fn is_type_func(word: &str) -> bool {
    is_listed(TYPE_FUNC, word)
}
pub fn is_col_name(word: &str) -> bool {
    is_listed(COL_NAME, word)
}
pub fn is_bare_label(word: &str) -> bool {
    !is_listed(NO_BARE_LABEL, word)
}

#[cfg(test)]
mod tests {
    #[test]
    fn lists_are_sorted() {
        for list in [super::RESERVED, super::TYPE_FUNC, super::COL_NAME, super::NO_BARE_LABEL] {
            assert!(list.is_sorted());
        }
    }
}
