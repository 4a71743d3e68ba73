//! Writes a step as SQL. Insertions use COPY, and other changes pass one array for each column:
//!
//! ```sql
//! UPDATE public.accounts t SET balance = v.c2::cstring::integer
//! FROM unnest($1::cstring::text[], $2::cstring::text[]) v (c1, c2)
//! WHERE t.id = ANY ($1::cstring::integer[]) AND t.id = v.c1::cstring::integer
//! ```
//! Values never appear in the text, so logs and statistics do not see them. They pass through `cstring`, so that their type's input
//! function reads them, and not a cast from `text` that a user has created.

use super::fold::{Change, Kind, Step};
use super::table::{Column, Lookup};
use super::target::Joins;
use crate::client::identifier;
use crate::pgoutput::Value;
use bytes::Bytes;
use std::collections::HashSet;

/// The lists of a composite key select all combinations of their values. They are used up to so many for each row.
const COMBINATIONS_PER_ROW_MAX: usize = 4;

pub fn column_list(columns: &[Column]) -> String {
    columns.iter().map(|column| identifier(&column.name)).collect::<Vec<_>>().join(", ")
}

pub fn copy_from(table: &str, columns: &[Column]) -> String {
    match columns {
        [] => format!("COPY {table} FROM STDIN"),
        _ => format!("COPY {table} ({}) FROM STDIN", column_list(columns)),
    }
}

/// The new rows in COPY's text format.
pub fn copy_data(changes: &[Change]) -> Vec<u8> {
    let mut out = Vec::new();
    for change in changes {
        for (at, value) in change.row.iter().enumerate() {
            if at > 0 {
                out.push(b'\t');
            }
            match text(value) {
                Some(text) => put_escaped(&mut out, text, |byte| match byte {
                    b'\\' => Some(b'\\'),
                    b'\t' => Some(b't'),
                    b'\n' => Some(b'n'),
                    b'\r' => Some(b'r'),
                    _ => None,
                }),
                None => out.extend_from_slice(b"\\N"),
            }
        }
        out.push(b'\n');
    }
    out
}

/// A lookup join locks each row with a request of its own. A hash join with a scan of the listed keys needs one for many rows.
pub fn joins_for(step: &Step) -> Joins {
    let (table, rows) = (&step.table, step.changes.len());
    if rows == 1 || table.key.iter().any(|at| table.columns[*at].base_type.ends_with("[]")) {
        return Joins::Any;
    }
    let distinct =
        |at: usize| step.changes.iter().map(|change| &change.key[at]).collect::<HashSet<_>>().len();
    let combinations = (0..table.key.len()).map(distinct).fold(1, usize::saturating_mul);
    if combinations <= COMBINATIONS_PER_ROW_MAX * rows { Joins::Hash } else { Joins::Any }
}

/// The statement and the parameters of a step that changes stored rows. It affects one row for each change, or there is a conflict.
/// With a `partition`, it looks only there.
pub fn modify(step: &Step, joins: Joins, partition: Option<&str>) -> (String, Vec<Option<Bytes>>) {
    let (table, first) = (&*step.table, &step.changes[0]);
    let mut parameters = Parameters { changes: &step.changes, values: Vec::new() };
    let conditions = row_conditions(step, joins, partition, &mut parameters);

    let is_sent = |at: &usize| first.row[*at] != Value::Unchanged;
    let mut written: Vec<usize> = (0..first.row.len()).filter(is_sent).collect();
    // Setting the key costs more, but an UPDATE must set something.
    if first.kind == Kind::Update && written.len() > table.key.len() {
        written.retain(|at| !table.key.contains(at));
    }
    let mut assignments = Vec::new();
    for at in written {
        let column = &table.columns[at];
        let value = parameters.add(|change| &change.row[at]);
        assignments.push(format!("{} = {value}::{}", identifier(&column.name), column.base_type));
    }

    let name = partition.unwrap_or(&table.own_rows);
    let head = match first.kind {
        Kind::Delete => format!("DELETE FROM {name} t{}", parameters.source(" USING")),
        _ if assignments.is_empty() => format!("SELECT FROM {name} t{}", parameters.source(",")),
        _ => format!("UPDATE {name} t SET {}{}", assignments.join(", "), parameters.source(" FROM")),
    };
    (format!("{head} WHERE {}", conditions.join(" AND ")), parameters.values)
}

/// Like `modify`, for one update by `Lookup::WholeRow` that takes its row out of `partition`.
pub fn relocate(step: &Step, partition: &str) -> (String, Vec<Option<Bytes>>) {
    let table = &*step.table;
    let mut parameters = Parameters { changes: &step.changes, values: Vec::new() };
    let conditions = row_conditions(step, Joins::Any, Some(partition), &mut parameters).join(" AND ");

    let (mut names, mut values) = (Vec::new(), Vec::new());
    for (at, column) in table.columns.iter().enumerate() {
        names.push(identifier(&column.name));
        values.push(format!("{}::{}", parameters.add(|change| &change.row[at]), column.base_type));
    }
    for name in &table.own_columns {
        names.push(identifier(name));
        values.push(format!("gone.{}", identifier(name)));
    }
    let sql = format!(
        "WITH gone AS (DELETE FROM {partition} t WHERE {conditions} RETURNING t.*)
        INSERT INTO {} ({}) OVERRIDING SYSTEM VALUE SELECT {} FROM gone",
        table.name,
        names.join(", "),
        values.join(", ")
    );
    (sql, parameters.values)
}

fn row_conditions(
    step: &Step,
    joins: Joins,
    partition: Option<&str>,
    parameters: &mut Parameters<'_>,
) -> Vec<String> {
    let (table, mut conditions) = (&*step.table, Vec::new());
    for (in_key, at) in table.key.iter().enumerate() {
        let Column { name, base_type, declared_type, .. } = &table.columns[*at];
        let (name, value) = (identifier(name), parameters.add(|change| &change.key[in_key]));
        if joins == Joins::Hash {
            conditions.push(format!("t.{name} = ANY (${}::cstring::{base_type}[])", parameters.values.len()));
        }
        conditions.push(match table.lookup {
            Lookup::SourceKey | Lookup::LocalKey => format!("t.{name} = {value}::{base_type}"),
            // Some types have no equality, and that of others ignores differences such as between 1.0 and 1.00. The text of a row
            // shows NULL too, and the trailing spaces that a cast of `bpchar` would drop.
            Lookup::WholeRow => {
                format!("ROW(t.{name})::text COLLATE \"C\" = ROW({value}::{declared_type})::text")
            }
        });
    }

    if table.lookup != Lookup::WholeRow {
        return conditions;
    }

    // The subqueries use the same alias, which hides the outer one.
    conditions.push("true".to_owned());
    let equal_rows =
        format!("FROM {} t WHERE {}", partition.unwrap_or(&table.own_rows), conditions.join(" AND "));
    match table.keyless_partitions.as_deref().filter(|_| partition.is_none()) {
        None => return vec![format!("t.ctid = (SELECT t.ctid {equal_rows} LIMIT 1)")],
        Some([]) => {}
        // Without `ctid`, one of several equal rows can only be chosen in its partition.
        Some(_) => conditions.push(format!("(SELECT count(*) {equal_rows}) = 1")),
    }
    conditions
}

/// The parameters of a statement: plain values for one change, and arrays for several.
struct Parameters<'a> {
    changes: &'a [Change],
    values: Vec<Option<Bytes>>,
}

impl Parameters<'_> {
    /// Adds a value of each change, and returns an expression of type `cstring` for it.
    fn add(&mut self, pick: impl Fn(&Change) -> &Value) -> String {
        if let [only] = self.changes {
            self.values.push(text(pick(only)).cloned());
            return format!("${}::cstring", self.values.len());
        }

        let mut array = Vec::new();
        for change in self.changes {
            array.push(if array.is_empty() { b'{' } else { b',' });
            if let Some(text) = text(pick(change)) {
                array.push(b'"');
                put_escaped(&mut array, text, |byte| matches!(byte, b'"' | b'\\').then_some(byte));
                array.push(b'"');
            } else {
                array.extend_from_slice(b"NULL");
            }
        }
        array.push(b'}');
        self.values.push(Some(array.into()));
        format!("v.c{}::cstring", self.values.len())
    }

    /// The clause that joins the arrays, if there are any.
    fn source(&self, keyword: &str) -> String {
        if self.changes.len() == 1 {
            return String::new();
        }
        let (arrays, names): (Vec<_>, Vec<_>) =
            (1..=self.values.len()).map(|n| (format!("${n}::cstring::text[]"), format!("c{n}"))).unzip();
        format!("{keyword} unnest({}) v ({})", arrays.join(", "), names.join(", "))
    }
}

fn text(value: &Value) -> Option<&Bytes> {
    match value {
        Value::Text(text) => Some(text),
        Value::Null => None,
        Value::Unchanged | Value::Binary(_) => {
            unreachable!("a step writes only the values that were sent as text")
        }
    }
}

/// `escape` returns the character that stands for a byte after a backslash.
fn put_escaped(out: &mut Vec<u8>, text: &[u8], escape: impl Fn(u8) -> Option<u8>) {
    out.reserve(text.len());
    for byte in text {
        match escape(*byte) {
            Some(escaped) => out.extend_from_slice(&[b'\\', escaped]),
            None => out.push(*byte),
        }
    }
}
