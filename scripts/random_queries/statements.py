"""Random queries that have one right answer, and random writes. Guesses of row counts keep them quick under any plan."""

import itertools
from dataclasses import dataclass, replace

from scalars import COMPARISONS, Scalars, Value

JOINED_ROWS_MAX = 8_000
# Of a join without equal keys, and of a subquery that runs for each row.
PAIRS_MAX = 60_000
WINDOW_ROWS_MAX = 1_000
JOINS = ["join"] * 4 + ["left join"] * 3 + ["right join", "full join"]


@dataclass
class Relation:
    sql: str
    values: list
    rows: int
    # Expressions that tell its rows apart, as far as they differ at all.
    unique: list = None


class Statements(Scalars):
    def __init__(self, random, tables):
        super().__init__(random)
        self.tables = tables
        self.aliases = (f"t{number}" for number in itertools.count())
        self.shared = []

    def table(self, rows_max=None, table=None):
        fitting = [table for table in self.tables if rows_max is None or table.rows <= max(rows_max, 12)]
        table = table or self.random.choices(fitting, [4 if table.rows else 1 for table in fitting])[0]
        alias = next(self.aliases)
        values = [Value(f"{alias}.{column.name}", column.kind, min(column.distinct, table.rows + 1), column) for column in table.columns]
        return Relation(f"{table.name} {alias}", [Value(f"{alias}.id", "int", table.rows + 1), *values], table.rows + 1, [f"{alias}.id"])

    def named(self, query, sql):
        """The rows of a query under an alias."""
        alias = next(self.aliases)
        values = [replace(value, sql=f"{alias}.c{at}") for at, value in enumerate(query.values)]
        return Relation(f"{sql} {alias}", values, query.rows, [value.sql for value in values])

    def source(self, depth, rows_max):
        if self.shared and self.chance(0.5) and (rows_max is None or self.shared[0].rows <= rows_max):
            return self.named(self.shared[0], "shared")
        if depth > 0 and self.chance(0.2):
            query = self.inner_query(depth - 1, rows_max)
            return self.named(query, f"({query.sql})")
        return self.table(rows_max)

    def equality(self, left, right, distinct_min=1):
        """Two columns that can be equal, with so many values at least; or None."""
        pairs = [
            (one, other)
            for one, other in itertools.product(left, right)
            if (one.kind == other.kind or {one.kind, other.kind} == {"int", "numeric"} and self.chance(0.1))
            and max(one.distinct, other.distinct) >= distinct_min
        ]
        keys = [pair for pair in pairs if all(value.sql.endswith((".id", ".k")) for value in pair)]
        return self.pick(*(keys if keys and self.chance(0.5) else pairs)) if pairs else None

    def condition(self, left, right, kind):
        """The condition of a join and the rows that pass it; or None if these would be too many."""
        pairs, both = left.rows * right.rows, left.values + right.values
        found = self.equality(left.values, right.values, pairs / JOINED_ROWS_MAX)
        if not found:
            return None
        one, other = found
        rows = pairs // max(one.distinct, other.distinct)
        equal = f"{one.sql} = {other.sql}"

        # PostgreSQL runs a full join only on equal keys.
        if pairs <= PAIRS_MAX and kind != "full join" and self.chance(0.3):
            if one.kind == other.kind and one.kind in ("int", "numeric", "date") and self.chance(0.6):
                return f"{one.sql} between {other.sql} - {self.pick(0, 1)} and {other.sql} + {self.pick(0, 2)}", 3 * rows
            if pairs <= JOINED_ROWS_MAX:
                return self.pick(f"{one.sql} {self.pick('<', '>=', 'is not distinct from')} {other.sql}", self.predicate(both)), pairs // 2
            return f"({equal} and {self.predicate(both, 1)} or {equal} and {self.predicate(both, 1)})", rows

        if self.chance(0.2):
            one, other = self.equality(left.values, right.values)
            equal += f" and {one.sql} {self.pick('=', '=', '<', '<>')} {other.sql}"
        if self.chance(0.25):
            equal += f" and {self.predicate(self.pick(both, left.values, right.values), 1)}"
        return equal, rows

    def lateral(self, left):
        inner = self.table(PAIRS_MAX // left.rows)
        query = self.limited(self.projection(inner, self.where(inner, 0, left.values)), 3)
        right = self.named(query, f"lateral ({query.sql})")
        sql = f"{left.sql} {self.pick('join', 'left join')} {right.sql} on true"
        return Relation(sql, left.values + right.values, 2 * left.rows, left.unique + right.unique)

    def joined(self, depth, rows_max, count):
        left = self.source(depth, rows_max)
        for _ in range(count - 1):
            if left.rows <= WINDOW_ROWS_MAX and self.chance(0.07):
                left = self.lateral(left)
                continue

            right = self.joined(0, rows_max, 2) if self.chance(0.1) else self.source(depth, rows_max)
            kind = self.pick(*JOINS)
            if found := self.condition(left, right, kind):
                rows = max(found[1], left.rows * (kind[0] in "lf"), right.rows * (kind[0] in "rf"), 1)
                sql = f"({left.sql} {kind} {right.sql} on {found[0]})"
                left = Relation(sql, left.values + right.values, rows, left.unique + right.unique)
        return left

    def subquery(self, outer, depth):
        """The rows of a subquery, with its WHERE clause. Most look at the outer row."""
        is_correlated = outer.rows <= JOINED_ROWS_MAX and self.chance(0.7)
        rows_max = PAIRS_MAX // outer.rows if is_correlated else None
        inner = self.joined(0, rows_max, self.pick(1, 1, 1, 2))
        where = self.where(replace(inner, rows=inner.rows * outer.rows if is_correlated else inner.rows), depth, outer.values * is_correlated)
        return replace(inner, sql=inner.sql + where)

    def scalar_subquery(self, outer, depth):
        inner = self.subquery(outer, depth)
        if self.chance(0.25):
            value = self.column(inner.values)
            self.has_synonyms = True
            return replace(value, sql=f"(select {value.sql} from {inner.sql} order by 1{self.direction()} limit 1)")
        call = self.aggregate(inner.values)
        return replace(call, sql=f"(select {call.sql} from {inner.sql})")

    def test_of_subquery(self, outer, depth):
        if self.chance(0.25):
            value = self.scalar_subquery(outer, depth)
            return f"{self.scalar(outer.values, value.kind, 0)} {self.pick(*COMPARISONS)} {value.sql}"

        inner = self.subquery(outer, depth)
        found = self.equality(outer.values, inner.values)
        if not found or self.chance(0.45):
            return f"{self.pick('', 'not ')}exists (select from {inner.sql})"
        tests = ["in", "in", "not in"]
        if outer.rows * inner.rows <= PAIRS_MAX:
            tests.append(f"{self.pick(*COMPARISONS)} {self.pick('any', 'all')}")
        return f"{found[0].sql} {self.pick(*tests)} (select {found[1].sql} from {inner.sql})"

    def where(self, source, depth, outer=()):
        terms = [self.predicate(source.values) for _ in range(self.pick(0, 0, 1, 1, 1, 2))]
        for comparisons in (["="] * 6 + ["<"], ["<>", "<", "="])[: self.pick(1, 1, 1, 2)]:
            if found := self.equality(source.values, outer):
                terms.append(f"{found[0].sql} {self.pick(*comparisons)} {found[1].sql}")
        if depth > 0 and self.chance(0.35):
            test = self.test_of_subquery(source, depth - 1)
            terms.append(f"({test} or {self.predicate(source.values, 0)})" if self.chance(0.15) else test)
        return f" where {' and '.join(terms)}" if terms else ""

    def select(self, values, rest, rows, prefix=""):
        columns = ", ".join(f"{value.sql} as c{at}" for at, value in enumerate(values))
        return Relation(f"select {prefix}{columns} from {rest}", values, rows)

    def projection(self, source, where, depth=0):
        values = [self.value(source.values) for _ in range(self.random.randint(1, 4))]
        if depth > 0 and self.chance(0.2):
            values.append(self.scalar_subquery(source, depth - 1))
        if source.rows <= WINDOW_ROWS_MAX and self.chance(0.25):
            values.append(self.window(source.values, source.unique))
            if self.chance(0.3):
                values.append(self.window(source.values, None))
        return self.select(values, source.sql + where, source.rows, "distinct " * self.chance(0.15))

    def grouping(self, source, where):
        keys = {value.sql: value for value in (self.value(source.values, 1) for _ in range(self.pick(0, 1, 1, 1, 2, 3)))}
        # A key without a column would be a position or a constant.
        keys = [value for value in keys.values() if any(column.sql in value.sql for column in source.values)]
        calls = [self.aggregate(source.values) for _ in range(self.random.randint(1, 4))]
        rest, rows = source.sql + where, 1
        for key in keys:
            rows = min(rows * (key.distinct + 1), source.rows)

        if keys:
            names = ", ".join(key.sql for key in keys)
            is_plain = all(key in source.values for key in keys)
            rest += f" group by {self.pick('rollup', 'cube')} ({names})" if is_plain and self.chance(0.1) else f" group by {names}"
        if self.chance(0.2):
            rest += f" having {self.predicate([self.aggregate(source.values), *calls], 0)}"
        return self.select(keys + calls, rest, rows)

    def set_operation(self, left, rows_max):
        source = self.table(rows_max)
        values = [Value(self.scalar(source.values, value.kind, self.pick(0, 0, 1)), value.kind) for value in left.values]
        right = self.select(values, source.sql + self.where(source, 0), source.rows)
        self.has_synonyms = True
        operator = self.pick("union", "union", "intersect", "except") + self.pick("", " all")
        return Relation(f"{left.sql} {operator} {right.sql}", [replace(value, column=None) for value in left.values], left.rows + right.rows)

    def body(self, depth, rows_max):
        source = self.joined(depth, rows_max, self.pick(1, 1, 1, 2, 2, 2, 3, 4) if depth else self.pick(1, 1, 2))
        where = self.where(source, depth)
        query = self.grouping(source, where) if self.chance(0.45) else self.projection(source, where, depth)
        return self.set_operation(query, rows_max) if self.chance(0.07) else query

    def order(self, query, count):
        return " order by " + ", ".join(f"c{at}{self.direction()}" for at in self.random.sample(range(len(query.values)), count))

    def limited(self, query, rows):
        """All columns order the rows, so that only equal ones tie."""
        offset = f" offset {self.pick(1, 2, 20)}" if self.chance(0.25) else ""
        return replace(query, sql=f"{query.sql}{self.order(query, len(query.values))} limit {rows}{offset}", rows=min(rows + 1, query.rows))

    def inner_query(self, depth, rows_max):
        query = self.body(depth, rows_max)
        return self.limited(query, self.pick(1, 7, 50)) if self.chance(0.2) or query.rows > (rows_max or JOINED_ROWS_MAX) else query

    def query(self):
        prefix = ""
        if self.chance(0.08):
            self.shared = [self.inner_query(0, None)]
            prefix = f"with shared as {self.pick('', 'materialized ')}({self.shared[0].sql}) "

        query = self.body(self.pick(0, 1, 1, 2), None)
        limit = self.pick(0, *[1, 3, 10, 10, 100, 100] * 3, 1100)
        if self.chance(0.5 if query.rows > WINDOW_ROWS_MAX else 0.15):
            query = self.limited(query, limit)
        elif self.chance(0.3):
            query.sql += self.order(query, 1) + self.pick("", f" limit {limit}")
        return prefix + query.sql

    def write(self, number):
        """The statement for PostgreSQL and that for Meridian. `number` keeps new keys apart."""
        self.arguments = None
        table = self.pick(*self.tables)
        target = self.table(table=table)
        where = self.where(target, self.pick(0, 0, 1))
        match self.random.randrange(4):
            case 0:
                rows = [table.row(self.random, self.pick(-1, 1) * (1_000_000 * (number + 1) + at)) for at in range(self.pick(1, 5, 40))]
                return [table.insert(rows, is_meridian) for is_meridian in (False, True)]
            case 1:
                return [f"delete from {target.sql}{where or ' where id % 3 = 0'}"] * 2
            case _:
                columns = self.some([column for column in table.columns if column.nulls], 2)
                values = [self.pick("null", f"'{column.draw(self.random)}'") for column in columns]
                changes = [f"{column.name} = {value}" for column, value in zip(columns, values)]
                if self.chance(0.5) and "k" not in (column.name for column in columns):
                    changes.append("k = (k + id) % 300")
                return [f"update {target.sql} set {', '.join(changes)}{where}"] * 2
