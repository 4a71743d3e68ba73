"""The types of columns. A new type is a line of `TYPES`, and what it needs in the database is a line of `DEFINITIONS`."""

from .draw import FEATURES, Draw
from .model import Column, Type

DEFINITIONS = [
    "create extension btree_gist",
    "create extension citext",
    "create extension cube",
    "create extension earthdistance",
    "create extension hstore",
    # In the search path, the operators of intarray would replace those of all integer arrays.
    "create schema int_arrays",
    "grant usage on schema int_arrays to public",
    "create extension intarray schema int_arrays",
    "create domain int_set as int[] check (value = int_arrays.uniq(int_arrays.sort(value)))",
    "create extension ltree",
    "create collation caseless (provider = icu, locale = 'und-u-ks-level2', deterministic = false)",
    "create type mood as enum ('sad', 'ok', 'glad')",
    "create domain amount as numeric(12, 2) check (value >= 0)",
    "create type pair as (a int, b text)",
    "create type floatrange as range (subtype = float8)",
]

INT = Type("int", "{n}", expression="(- {v})")
BIGINT = Type("bigint", "{n}", expression="({v} * 3)")
WORD = "(array['a', 'B', 'ab', 'Ab ', ''])[1 + {n} % 5] || {n}"
INSTANT = "'1999-12-31 23:00+00' + {n} * interval '1.5 s'"
OF_ARRAYS = ("{k} @> {v}", "{k} && {v}", "{k} <@ {v}", "{k} = {v}")
OF_WORDS = ("{k} like 'ab1%'", "{k} ^@ 'B'")


def with_extremes(template: str) -> str:
    return f"case {{n}} when 3 then 'NaN' when 4 then 'Infinity' when 6 then '-Infinity' else {template} end"


TYPES = [
    INT,
    Type("int8", "({n} - 100) * 4294967311"),
    Type("smallint", "{n} % 30000 - 9", is_distinct=False),
    Type("boolean", "{n} % 3 = 0", is_distinct=False),
    Type("numeric", with_extremes("({n} - 20) * 0.125"), expression="({v} + 1)"),
    Type("numeric(12, 2)", "{n} * 0.25"),
    Type("float4", "{n} % 1000 * 0.5", is_distinct=False),
    Type("float8", with_extremes("({n} - 20) * 0.25")),
    Type("money", "{n} * 0.25", has_hash=False),
    Type("text", WORD, expression="lower({v})", prefixes=OF_WORDS),
    Type("varchar", "repeat(md5({n}::text), case when {n} % 97 = 5 then 60 else 1 end)", expression="md5({v})"),
    Type("varchar(20)", "'é' || {n}", prefixes=("{k} like 'é2%'",)),
    # Some values are too long for a key.
    Type(
        "varchar(200000)",
        "repeat(md5({n}::text), case when {n} % 997 = 5 then 5000 else 1 end)",
        is_ordered=False,
        is_distinct=False,
    ),
    Type("char(14)", WORD),
    Type("name", WORD),
    Type('"char"', "chr(97 + {n}::int % 26)", is_distinct=False),
    Type("text", WORD, collation='"de-x-icu"', prefixes=OF_WORDS),
    Type("text", WORD, collation="caseless", is_caseless=True, has_hash=False),
    Type("citext", WORD, is_caseless=True),
    Type("bytea", "decode(repeat('00', {n}::int % 3) || lpad(to_hex({n}), 8, '0') || repeat('ff', {n}::int % 2), 'hex')"),
    Type("date", "date '1999-12-01' + {n}::int", expression="({v} + 1)"),
    Type("timestamp", f"timestamp {INSTANT}"),
    Type("timestamptz", f"timestamptz {INSTANT}"),
    Type("time", "time '00:00' + {n} * interval '1 ms'"),
    Type("timetz", "timetz '00:00+02' + {n} * interval '1 ms'", has_hash=False),
    Type("interval", "({n} - 20) * interval '1 min'"),
    Type("uuid", "md5({n}::text)"),
    Type("oid", "{n}"),
    Type("inet", "inet '10.0.0.0' + {n}", prefixes=("{k} << '10.0.0.0/26'",)),
    Type("cidr", "inet '2001:db8::' + {n}"),
    Type("macaddr", "lpad(to_hex({n}), 12, '0')"),
    Type("macaddr8", "lpad(to_hex({n}), 16, '0')"),
    Type("bit(32)", "{n}", has_hash=False),
    Type("varbit", "ltrim({n}::bit(32)::text, '0')", has_hash=False),
    Type("pg_lsn", "'1/' || to_hex({n})", has_hash=False),
    Type("tid", "'(' || {n} || ',1)'", has_hash=False),
    Type("xid8", "{n}::text", has_hash=False),
    Type("regtype", "(array[23, 25, 1182])[1 + {n} % 3]", is_distinct=False, has_hash=False),
    Type("pg_snapshot", "'1:' || {n} + 9 || ':4,7'", is_distinct=False, is_ordered=False),
    Type("json", "json_build_object('n', {n})", is_distinct=False, is_ordered=False),
    Type("jsonpath", "'$.a[' || {n} || ']'", is_distinct=False, is_ordered=False),
    Type(
        "jsonb",
        "jsonb_build_object('n', {n}, 'k' || {n} % 5, jsonb_build_array({n} % 3, 'x'))",
        expression="({v} ->> 'n')",
        searches=("{k} @> {v}", "{k} ? 'k1'", "{k} @> '{\"k2\": [1]}'", "{k} @@ '$.n == 7'"),
        has_hash=False,
    ),
    Type(
        "hstore",
        "hstore('n', {n}::text) || hstore('k' || {n} % 5, nullif({n} % 3, 0)::text)",
        is_distinct=False,
        is_ordered=False,
        searches=("{k} @> {v}", "{k} ? 'k1'", "{k} ?| '{k2,k3}'", "{k} ?& '{n,k4}'"),
    ),
    Type(
        "ltree", "'top.b' || {n} % 7 || '.n' || {n}", expression="subpath({v}, 1)", prefixes=("{k} <@ 'top.b1'",), has_hash=False
    ),
    Type("cube", "cube(array[{n}, {n} % 3], array[{n} - 0.5, 1])", has_hash=False),
    Type("lquery", "'top.*{1,' || 1 + {n} % 9 || '}.n' || {n} || '|b'", is_distinct=False, is_ordered=False),
    Type("ltxtquery", "'b' || {n} % 7 || '* & !n' || {n}", is_distinct=False, is_ordered=False),
    Type("earth", "ll_to_earth({n} % 90, {n} % 180)", is_distinct=False, has_hash=False),
    Type("int_arrays.query_int", "{n} || '&(1|!' || {n} % 5 || ')'", is_distinct=False, is_ordered=False),
    Type(
        "int_set",
        "array[{n} % 7, {n} + 7]::int[] operator(int_arrays.|) array[{n} % 3]::int[]",
        expression="int_arrays.subarray({v}, -1)",
        searches=OF_ARRAYS,
        has_hash=False,
        has_own_oid=True,
    ),
    Type("xml", "'<a n=\"' || {n} || '\">x</a>'", is_distinct=False, is_ordered=False),
    Type("point", "'(' || {n} || ',0.5)'", is_distinct=False, is_ordered=False),
    Type("int[]", "(array[{n}, {n} % 10, null])[1:1 + {n} % 3]", expression="({v}[1])", searches=OF_ARRAYS),
    Type("text[]", "array['t' || {n} % 6, 'w' || {n}]", searches=OF_ARRAYS),
    Type("bigint[][]", "array[[{n}, 1], [2, {n} % 4]]", searches=OF_ARRAYS),
    Type("mood", "(array['sad', 'ok', 'glad'])[1 + {n} % 3]", is_distinct=False, has_hash=False),
    Type(
        "mood[]",
        "array[(array['sad', 'ok', 'glad'])[1 + {n} % 3]]",
        is_distinct=False,
        searches=OF_ARRAYS,
        has_hash=False,
        has_own_oid=True,
    ),
    Type("amount", "{n} * 0.5"),
    Type("pair", "row({n} % 9, 'p' || {n})", expression="(({v}).b)", has_hash=False),
    Type("pair[]", "array[row({n} % 9, 'p' || {n})::pair, null]", has_hash=False, has_own_oid=True),
    Type("int4range", "int4range(nullif({n}, 0)::int, {n}::int + 1)", has_overlap=True),
    Type("numrange", "numrange({n} - 0.25, {n} + 0.25, '(]')", has_overlap=True),
    Type("tsrange", f"tsrange(timestamp {INSTANT}, timestamp {INSTANT} + interval '1 s')", has_overlap=True),
    Type("int8range", "int8range({n} * 3, {n} * 3 + 1 + {n} % 3)", has_overlap=True, expression="lower({v})"),
    Type("daterange", "daterange(date '2000-01-01' + {n}::int, date '2000-01-02' + {n}::int)", has_overlap=True),
    Type("tstzrange", "tstzrange(to_timestamp({n} * 60), to_timestamp({n} * 60 + 45), '[]')", has_overlap=True),
    Type("floatrange", "floatrange({n}, {n} + 0.5)", has_overlap=True),
    Type("int8multirange", "int8multirange(int8range({n} * 4, {n} * 4 + 1), int8range({n} * 4 + 2, {n} * 4 + 3))"),
    Type("datemultirange", "datemultirange(daterange(date '2000-01-01' + {n}::int, null))"),
    Type("nummultirange", "nummultirange(numrange({n}, {n} + 0.25), numrange({n} + 0.5, {n} + 1))"),
]
BY_LABEL = {type.label: type for type in TYPES}
FEATURES.update(BY_LABEL)


def draw_type(draw: Draw) -> Type:
    # More kinds of index and constraint apply to some types.
    weights = {label: 2.0 if type.searches or type.has_overlap or type.expression else 1.0 for label, type in BY_LABEL.items()}
    label = draw.by_weight(weights)[0]
    draw.used.append(label)
    return BY_LABEL[label]


def draw_column(draw: Draw) -> Column:
    type = draw_type(draw)
    column = Column(draw.name("c"), type, period=draw.one([0, 0, 0, 5, 300]), null_period=draw.one([0, 0, 3, 20]))
    column.clause = draw.maybe(f"default {type.value(7)}", 0.2)
    return column
