//! The SQL with which a pass finds and deletes the expired rows of one table in one region.
//!
//! In every statement `$1` is the cutoff: a row has expired if its expression is no later than that.

use catalog::{IndexColumn, TableDescriptor};
use datum::TypeId;
use datum::functions::string_any::{quote_ident, quote_literal};
use kv::DomicileId;
use planner::parse::ast::{Expr, ExprKind};
use planner::parse::stored::column_names;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum ReadTime {
    /// A read of the closed past neither waits for writers nor disturbs them.
    Past,
    Present,
}

struct OrderColumn {
    name: String,
    /// The column in a comparison. Keys are stored in the order of their bytes, whatever their collation is.
    ordered: String,
    is_descending: bool,
}

/// An indexed column whose order is that of expiration.
pub struct TimeIndex {
    column: OrderColumn,
    /// A query for an upper bound of the column's values in expired rows.
    pub bound_sql: String,
}

pub struct Statements {
    table: String,
    expiration: String,
    /// The condition that a row belongs to the pass.
    scope: String,
    /// Whether pages have all rows of the scope, and leave the expression unevaluated.
    pub selects_all: bool,
    key: Vec<OrderColumn>,
    /// While it is set, pages are read in the order of this index, and its bound is `$2`.
    pub index: Option<TimeIndex>,
}

impl Statements {
    pub fn new(
        id: u32,
        schema: &str,
        table: &TableDescriptor,
        expression: &str,
        domicile: DomicileId,
    ) -> Statements {
        // The line break ends a comment in the expression.
        let expiration = format!("({expression}\n)::timestamptz");
        // Another table may take the name while the pass runs.
        let mut scope = format!("tableoid = '{id}'");
        let partition = table.primary.partitions.iter().find(|own| own.domicile_id == domicile.0);
        if let Some((partition, column)) = partition.zip(table.column(table.primary.region_column_id)) {
            scope += &format!(" AND {} = {}", quote_ident(&column.name), quote_literal(&partition.region));
        }

        Statements {
            table: format!("ONLY {}.{}", quote_ident(schema), quote_ident(&table.name)),
            index: time_index(table, expression, &expiration),
            key: table.primary.columns.iter().filter_map(|key| order_column(table, key)).collect(),
            expiration,
            scope,
            selects_all: false,
        }
    }

    pub fn key_width(&self) -> usize {
        self.key.len()
    }

    /// Selects expired rows: their key, their expiration in seconds, and the column of `index`. With `is_continued`, the last
    /// parameters are the column of `index` and the key of the previous page's last row.
    pub fn page(&self, time: ReadTime, is_continued: bool, rows_max: usize) -> String {
        let indexed = self.index.as_ref().map(|index| &index.column);
        let order: Vec<&OrderColumn> = indexed.into_iter().chain(&self.key).collect();
        let expiration = if self.selects_all { "'-infinity'::timestamptz" } else { self.expiration.as_str() };
        let mut condition = if is_continued || indexed.is_some() {
            self.expired(expiration)
        } else {
            // Any index may serve the first page, which is often the only one.
            format!("{} AND {expiration} <= $1::timestamptz", self.scope)
        };
        if let Some(column) = indexed {
            condition += &format!(" AND {} <= $2::timestamptz", column.name);
        }
        if is_continued {
            condition += &format!(" AND ({})", after(&order, 2 + usize::from(indexed.is_some())));
        }

        let (table, keys) = (&self.table, self.key_list());
        let last = indexed.map_or("NULL", |column| column.name.as_str());
        let as_of = if time == ReadTime::Past { " AS OF SYSTEM TIME follower_read_timestamp()" } else { "" };
        // The alias keeps a selected column from standing for a column of the table.
        let sorted = |column: &&OrderColumn| {
            format!("t.{}{}", column.ordered, if column.is_descending { " DESC" } else { "" })
        };
        let order = order.iter().map(sorted).collect::<Vec<_>>().join(", ");
        format!(
            "SELECT {keys}, extract(epoch FROM {expiration}), {last} FROM {table} t{as_of} \
             WHERE {condition} ORDER BY {order} LIMIT {rows_max}"
        )
    }

    /// Locks those of `rows` keys that are still expired and that nobody else has locked.
    pub fn lock(&self, rows: usize) -> String {
        format!("SELECT {} FROM {} FOR UPDATE SKIP LOCKED", self.key_list(), self.among(rows))
    }

    pub fn delete(&self, rows: usize) -> String {
        format!("DELETE FROM {}", self.among(rows))
    }

    /// Counts those of `rows` keys that are still there and expired, with their earliest expiration in seconds.
    pub fn remaining(&self, rows: usize) -> String {
        format!("SELECT count(*), extract(epoch FROM min({})) FROM {}", self.expiration, self.among(rows))
    }

    /// No index can serve this condition. Statistics from before the rows expired would make an index on the expression look cheap,
    /// and each batch would then read all expired rows.
    fn expired(&self, expiration: &str) -> String {
        format!("{} AND coalesce({expiration} <= $1::timestamptz, false)", self.scope)
    }

    fn key_list(&self) -> String {
        self.key.iter().map(|column| column.name.as_str()).collect::<Vec<_>>().join(", ")
    }

    /// The table and the condition for keys from `$2` on.
    fn among(&self, rows: usize) -> String {
        let width = self.key.len();
        let key = |row: usize| {
            let values: Vec<String> = (0..width).map(|at| format!("${}", 2 + row * width + at)).collect();
            format!("({})", values.join(", "))
        };
        let keys = (0..rows).map(key).collect::<Vec<_>>().join(", ");
        format!(
            "{} WHERE {} AND ({}) IN ({keys})",
            self.table,
            self.expired(&self.expiration),
            self.key_list()
        )
    }
}

fn order_column(table: &TableDescriptor, key: &IndexColumn) -> Option<OrderColumn> {
    let column = table.column(key.declared_column_id())?;
    let name = quote_ident(&column.name);
    let is_text = [TypeId::TEXT, TypeId::VARCHAR].contains(&column.sql_type().id);
    let ordered = if is_text { format!("{name} COLLATE \"C\"") } else { name.clone() };
    Some(OrderColumn { name, ordered, is_descending: key.descending })
}

/// The condition that a row follows the one whose values are the parameters from `first` on.
fn after(order: &[&OrderColumn], first: usize) -> String {
    let alternative = |last: usize| {
        let compare = |(at, column): (usize, &&OrderColumn)| {
            let beyond = if column.is_descending { "<" } else { ">" };
            format!("{} {} ${}", column.ordered, if at < last { "=" } else { beyond }, first + at)
        };
        order[..=last].iter().enumerate().map(compare).collect::<Vec<_>>().join(" AND ")
    };
    (0..order.len()).map(alternative).collect::<Vec<_>>().join(" OR ")
}

/// Finds an index on the column of an expression that has the form `column` or `column + interval`.
fn time_index(table: &TableDescriptor, expression: &str, expiration: &str) -> Option<TimeIndex> {
    let parsed = planner::parse::parse_expr(expression).ok()?;
    let column = table.column_by_name(&shifted_column(&parsed)?)?;
    let mut indexes = table.indexes.iter().filter(|index| index.is_public() && index.is_total());
    let key = indexes.find_map(|index| match &index.columns[..] {
        [key] if key.declared_column_id() == column.id && index.method() == catalog::index::Method::Btree => {
            Some(key)
        }
        _ => None,
    })?;
    if ![TypeId::TIMESTAMPTZ, TypeId::TIMESTAMP].contains(&column.sql_type().id) {
        return None;
    }

    // Months differ in length, so subtracting the interval can miss rows of up to three days. The margin covers that.
    let bound_sql = format!(
        "SELECT $1::timestamptz - shift + least(greatest(shift, -shift) / 7::float8, interval '4 days') \
         FROM (SELECT {expiration} - $1::timestamptz AS shift FROM (SELECT $1::timestamptz AS {}) t) s",
        quote_ident(&column.name)
    );
    Some(TimeIndex { column: order_column(table, key)?, bound_sql })
}

fn shifted_column(expr: &Expr) -> Option<String> {
    match &expr.kind {
        ExprKind::Column(parts) => parts.last().cloned(),
        ExprKind::Binary { op, left, right } if op.name == "+" && column_names(right).is_empty() => {
            shifted_column(left)
        }
        _ => None,
    }
}
