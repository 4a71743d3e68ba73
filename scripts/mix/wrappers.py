"""Puts a query, an expression or a write inside functions, views and triggers, without changing what it means.

A guard that looks only at the relations which a statement names misses those behind a wrapper. Each wrapper returns the same
kind of text as it takes, so wrappers nest. Queries have the single text column `line`, so that no wrapper needs their types.
"""

from dataclasses import dataclass, field
from typing import Literal

from .draw import Draw, Features, need
from .script import is_listed, with_computed_markers

DEPTHS = [1, 1, 2, 3]


@dataclass
class Wrapping:
    """Collects the definitions of nested wrappers."""

    schema: str
    # The strictest declaration that is true of the wrapped text.
    volatility: Literal["immutable", "stable", "volatile"] = "stable"
    # The caller is not the owner, so no wrapper may use the owner's privileges.
    has_other_caller: bool = False
    definitions: list[str] = field(default_factory=list)

    def function(self, draw: Draw, head: str, body: str) -> str:
        """Defines a function, and returns its name. `head` has its parameters and result."""
        name = f"{self.schema}.{draw.unordered_name('f')}"
        volatility = draw.one([self.volatility, "volatile"]) if self.volatility == "stable" else self.volatility
        # An index or a generated column cannot call a function that needs the session to change its role.
        may_be_definer = not self.has_other_caller and volatility != "immutable"
        options = draw.one(["", "", "", " set search_path from current", " security definer" * may_be_definer])
        self.definitions.append(f"create function {name}{head} {volatility}{options} {body}")
        return name

    def view(self, draw: Draw, query: str) -> str:
        name = f"{self.schema}.{draw.name('v')}"
        options = f"security_invoker = {self.has_other_caller or draw.chance(0.3)}, security_barrier = {draw.chance(0.3)}"
        self.definitions += [f"create view {name} with ({options}) as {query}", f"grant all on {name} to public"]
        return name

    def trigger(self, draw: Draw, head: str, statements: str) -> None:
        self.volatility = "volatile"
        function = self.function(draw, "() returns trigger", plpgsql(f"{statements}; return new"))
        self.definitions.append(f"create trigger {draw.name('r')} {head} execute function {function}()")


@dataclass(frozen=True)
class Expression:
    text: str
    type: str
    # The type of each column that the text names.
    columns: dict[str, str]


query_wrapper: Features[[Wrapping, str], str] = Features()
write_wrapper: Features[[Wrapping, str], str] = Features()
# Each gives the body of a function that returns the expression.
expression_body: Features[[Expression], str] = Features()


def sql(statement: str) -> str:
    return f"language sql as $body$ {statement} $body$"


def plpgsql(statements: str, variables: str = "") -> str:
    return f"language plpgsql as $body$ declare {variables} begin {statements}; end $body$"


def static_or_dynamic(draw: Draw, statement: str) -> str:
    return draw.one([statement, statement, f"execute $text${statement}$text$"])


def as_lines(query: str) -> str:
    return f"select line from ({query}) w (line)" if is_listed(query) else f"select w::text as line from ({query}) w"


def wrap_query(draw: Draw, wrapping: Wrapping, query: str) -> str:
    for _ in range(draw.one(DEPTHS)):
        query = query_wrapper.draw(draw, wrapping, query)
    return query


def wrap_write(draw: Draw, wrapping: Wrapping, statement: str) -> str:
    statement = with_computed_markers(statement)
    for _ in range(draw.one(DEPTHS)):
        statement = write_wrapper.draw(draw, wrapping, statement)
    return statement


def wrap_expression(draw: Draw, wrapping: Wrapping, expression: Expression) -> str:
    head = f"({', '.join(f'{name} {type}' for name, type in expression.columns.items())}) returns {expression.type}"
    for _ in range(draw.one(DEPTHS)):
        name = wrapping.function(draw, head, expression_body.draw(draw, expression))
        expression = Expression(f"{name}({', '.join(expression.columns)})", expression.type, expression.columns)
    return expression.text


def set_returning(draw: Draw, wrapping: Wrapping, body: str) -> str:
    name = wrapping.function(draw, "() returns setof text", body)
    return draw.one([f"select line from {name}() line", f"select {name}() as line"])


@query_wrapper(3)
def query_in_sql(draw: Draw, wrapping: Wrapping, query: str) -> str:
    return set_returning(draw, wrapping, draw.one([sql(query), f"begin atomic {query}; end"]))


@query_wrapper(3)
def query_in_plpgsql(draw: Draw, wrapping: Wrapping, query: str) -> str:
    rows = static_or_dynamic(draw, query)
    bodies = [
        f"return query {rows}",
        f"for item in {rows} loop return next item; end loop",
        f"open items for {rows}; loop fetch items into item; exit when not found; return next item; end loop; close items",
    ]
    handler = draw.maybe("; exception when no_data_found then null", 0.3)
    return set_returning(draw, wrapping, plpgsql(draw.one(bodies) + handler, "item text; items refcursor;"))


@query_wrapper(2)
def query_in_expression(draw: Draw, wrapping: Wrapping, query: str) -> str:
    body = expression_body.draw(draw, Expression(f"array({query})", "text[]", {}))
    return f"select unnest({wrapping.function(draw, '() returns text[]', body)}()) as line"


@query_wrapper(2)
def query_in_view(draw: Draw, wrapping: Wrapping, query: str) -> str:
    return f"select line from {wrapping.view(draw, query)}"


@query_wrapper(2)
def query_in_trigger(draw: Draw, wrapping: Wrapping, query: str) -> str:
    """The trigger belongs to a view, so that the rows are stored nowhere."""
    view = wrapping.view(draw, "select null::text[] as lines")
    wrapping.trigger(draw, f"instead of insert on {view} for each row", f"new.lines := array({query})")
    insert = wrapping.function(draw, "() returns text[]", sql(f"insert into {view} values (null) returning lines"))
    return f"select unnest({insert}()) as line"


@expression_body(1)
def expression_in_sql(draw: Draw, expression: Expression) -> str:
    return draw.one([sql(f"select {expression.text}"), f"return {expression.text}"])


@expression_body(1)
def expression_in_plpgsql(draw: Draw, expression: Expression) -> str:
    bodies = [
        f"return {expression.text}",
        f"for turn in 1..2 loop result := {expression.text}; end loop; return result",
        f"return {expression.text}; exception when no_data_found then return null",
    ]
    return plpgsql(draw.one(bodies), f"result {expression.type};")


def in_plpgsql(draw: Draw, statement: str) -> str:
    return statement.replace("select", "perform", 1) if statement.startswith("select") else static_or_dynamic(draw, statement)


@write_wrapper(2)
def write_in_function(draw: Draw, wrapping: Wrapping, statement: str) -> str:
    body = draw.one([sql(statement), plpgsql(in_plpgsql(draw, statement))])
    return f"select from {wrapping.function(draw, '() returns void', body)}()"


@write_wrapper(1)
def write_in_procedure(draw: Draw, wrapping: Wrapping, statement: str) -> str:
    name, body = f"{wrapping.schema}.{draw.name('f')}", draw.one([sql(statement), plpgsql(in_plpgsql(draw, statement))])
    wrapping.definitions.append(f"create procedure {name}() {body}")
    return f"call {name}()"


@write_wrapper(2)
def write_in_trigger(draw: Draw, wrapping: Wrapping, statement: str) -> str:
    level = draw.one(["row", "statement"])
    # A trigger on restricted rows may write only in their region.
    need(level == "statement" or not draw.schema.is_restricted)
    table = f"{wrapping.schema}.{draw.name('t')}"
    wrapping.definitions += [f"create table {table} (id int)", f"grant all on {table} to public"]
    wrapping.trigger(draw, f"{draw.one(['before', 'after'])} insert on {table} for each {level}", in_plpgsql(draw, statement))
    return f"insert into {table} values (1)"
