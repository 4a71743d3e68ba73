"""Random expressions of a wanted kind. None of them can fail, so it does not matter for which rows a plan evaluates it."""

from dataclasses import dataclass

from tables import COLUMNS

KINDS = ["int"] * 4 + ["numeric"] * 3 + ["text", "text", "char", "char", "date", "date", "float", "timestamp", "bool"]
TYPES = {"int": "bigint", "float": "float8", "char": "bpchar"}
COMPARISONS = ["=", "=", "<>", "<", "<=", ">", ">="]
# In braces stand the kinds of the operands. `{0}` is the first operand again.
FORMS = {
    "int": [
        "({int} + {int})", "({int}::bigint - {int})", "({int}::bigint * 3)", "({int} % 7)", "({int} / 4)", "(- {int})", "abs({int})",
        "({int} / nullif({int}, 0))", "(case when {int} <> 0 then 1000 / {0} end)", "length({text})", "length({char})",
        "({date} - {date})", "extract(month from {date})::int",
    ],
    "numeric": [
        "({numeric} + {numeric})", "({numeric} - {int})", "({numeric} * (1 - {numeric}))", "({numeric} * {int})", "(- {numeric})",
        "round({numeric}, 1)", "abs({numeric})", "{int}::numeric", "round(round({numeric}, 3) / nullif(round({numeric}, 3), 0), 4)",
        "extract(year from {date})",
    ],
    "float": ["({float} + {float})", "abs({float})", "({float} / 2)"],
    "text": ["({text} || {text})", "{char}::text", "substring({text} from 1 for 2)", "rtrim({text})", "{int}::text", "({char} || 'x')"],
    "char": ["{text}::char(4)"],
    "date": ["({date} + 3)", "({date} - ({int} % 9)::int)", "{timestamp}::date"],
    "timestamp": ["({date} + interval '1 month')", "date_trunc('month', {timestamp})", "({timestamp} - interval '3 days')"],
}  # fmt: skip
# Comparisons across kinds.
MIXED = [("int", "numeric"), ("date", "timestamp"), ("char", "text"), ("int", "float")]
PATTERNS = ["a%", "%b", "%a%b%", "_b%", "ab", "ab_", "%", "z\\_%", "_"]


@dataclass(frozen=True)
class Value:
    sql: str
    kind: str
    # A guess, which keeps joins small.
    distinct: int = 10
    # The column of a table that it shows.
    column: object = None


class Scalars:
    def __init__(self, random):
        self.random = random
        # The arguments of EXECUTE, if the query is to be prepared.
        self.arguments = [] if self.chance(0.25) else None
        # Equal values may be written differently, as 1.0 and 1.00 are, and a group may show either.
        self.has_synonyms = False

    def chance(self, share):
        return self.random.random() < share

    def pick(self, *choices):
        return self.random.choice(choices)

    def some(self, choices, most):
        return self.random.sample(choices, min(len(choices), self.random.randint(1, most)))

    def constant(self, kind, like=None):
        """One that the column `like` may have."""
        column = like and like.column or self.pick(*(column for column in COLUMNS if column.kind == kind))
        text = self.random.randrange(like.distinct + 1) if like and like.sql.endswith(".id") else column.draw(self.random)
        self.has_synonyms |= kind in ("numeric", "char")
        type = "int" if kind == "int" and abs(text) < 10**6 else TYPES.get(kind, kind)
        literal = f"null::{type}" if self.chance(0.03) else f"({text})" if type == "int" else f"'{text}'::{type}"
        if self.arguments is None or self.chance(0.3):
            return literal
        self.arguments.append((type, literal))
        return f"${len(self.arguments)}"

    def column(self, scope, kind=None):
        """None if the scope has no column of this kind."""
        found = [value for value in scope if kind in (None, value.kind)]
        value = self.pick(*found) if found else None
        self.has_synonyms |= bool(value and value.column and value.column.name == "u")
        return value

    def value(self, scope, depth=2):
        if self.chance(0.6):
            return self.column(scope)
        kind = self.pick(*KINDS)
        return Value(self.scalar(scope, kind, depth), kind, 100)

    def scalar(self, scope, kind, depth):
        if depth == 0 or self.chance(0.25):
            column = self.column(scope, kind)
            return column.sql if column and self.chance(0.9) else self.constant(kind)
        if kind == "bool":
            return self.predicate(scope, depth - 1)

        forms = FORMS[kind]
        if self.chance(0.25):
            self.has_synonyms |= kind in ("numeric", "char")
            forms = ["coalesce({k}, {k})", "nullif({k}, {k})", "greatest({k}, {k})", "(case when {bool} then {k} else {k} end)"]
        first, *rest = self.pick(*forms).replace("{k}", f"{{{kind}}}").split("{")

        operands = []
        for name, text in (part.split("}") for part in rest):
            operands.append(operands[0] if name == "0" else self.scalar(scope, name, depth - 1))
            first += operands[-1] + text
        return first

    def predicate(self, scope, depth=2):
        if depth > 0 and self.chance(0.3):
            one, other = self.predicate(scope, depth - 1), self.predicate(scope, depth - 1)
            return f"({one} {self.pick('and', 'or', 'or', 'and not', 'is not true or')} {other})"

        value = self.value(scope, depth) if depth and self.chance(0.4) else self.column(scope)
        left, kind, comparison = value.sql, value.kind, self.pick(*COMPARISONS)

        def constants(count):
            return [self.constant(kind, value) for _ in range(count)]

        match self.random.randrange(12):
            case 0:
                return f"({left} is {self.pick('', 'not ', 'not ')}null)"
            case 1:
                low, high = constants(2)
                return f"({left} {self.pick('between', 'between symmetric', 'not between')} {low} and {high})"
            case 2:
                return f"({left} {self.pick('in', 'in', 'not in')} ({', '.join(constants(self.random.randint(1, 5)))}))"
            case 3:
                return f"({left} {comparison} {self.pick('any', 'all')} (array[{', '.join(constants(2))}]))"
            case 4 | 5:
                return f"({left} {self.pick(comparison, comparison, 'is distinct from')} {self.scalar(scope, kind, min(depth, 1))})"
            case 6:
                one, other = (self.scalar(scope, kind, 0) for kind in self.pick(*MIXED))
                return f"({one} {comparison} {other})"
            case 7 | 8 if kind in ("text", "char"):
                return f"({left} {self.pick('like', 'not like')} '{self.pick(*PATTERNS)}')"
            case _:
                return f"({left} {comparison} {constants(1)[0]})"

    def aggregate(self, scope, in_window=False):
        value = self.value(scope)
        calls = [("count", "int"), *[(name, value.kind) for name in (("bool_and", "bool_or") if value.kind == "bool" else ("min", "max"))]]
        if value.kind in ("int", "numeric", "float"):
            calls += [(name, "float" if value.kind == "float" else "numeric") for name in ("sum", "sum", "sum", "avg")]
        name, kind = self.pick(*calls)
        if name == "avg" and value.kind == "numeric" and self.has_synonyms:
            # The digits of a quotient depend on how its operands are written.
            value = Value(f"round({value.sql}, 3)", kind)

        distinct = "distinct " if not in_window and self.chance(0.15) else ""
        call = f"{name}({distinct}{value.sql})"
        if self.chance(0.2):
            call, kind = "count(*)", "int"
        elif value.kind == "text" and not in_window and self.chance(0.2):
            return Value(f"md5(string_agg({value.sql}, ',' order by {value.sql}))", "text")
        if self.chance(0.12):
            call += f" filter (where {self.predicate(scope, 1)})"
        return Value(call, kind)

    def direction(self):
        return self.pick("", "", " desc", " desc", " nulls first", " desc nulls last")

    def window(self, scope, unique):
        """`unique` orders the rows completely."""
        partition = f"partition by {', '.join(value.sql for value in self.some(scope, 2))} " if self.chance(0.7) else ""
        order = [value.sql + self.direction() for value in self.some(scope, 2)]
        bounds = self.pick("2 preceding and current row", "1 preceding and 1 following", "unbounded preceding and 1 preceding")

        def over(frame=""):
            return f"over ({partition}order by {', '.join(order)} {frame})"

        value, call = self.column(scope), self.aggregate(scope, in_window=True)
        match self.random.randrange(6 if unique else 3):
            case 0:
                return Value(f"{self.pick('rank', 'dense_rank')}() {over()}", "int")
            case 1:
                return Value(f"{call.sql} over ({partition})", call.kind)
            case 2:
                return Value(f"{call.sql} {over(self.pick('', f'groups between {bounds}'))}", call.kind)
            case 3:
                order += unique
                return Value(f"{self.pick('row_number()', 'ntile(3)')} {over()}", "int")
            case 4:
                order += unique
                return Value(f"{self.pick('lag', 'lead', 'first_value', 'last_value')}({value.sql}) {over()}", value.kind)
            case _:
                order += unique
                return Value(f"{call.sql} {over(f'rows between {bounds}')}", call.kind)
