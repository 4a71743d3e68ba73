//! Evaluates `JSON_TABLE`: each item of a path gives a row, which is joined with the rows of the paths nested in it.
//!
//! The arguments describe the table, and each column yields the three fields of its `Outcome`. The plan above applies ON EMPTY,
//! ON ERROR and the constraints of domains. All three fields are NULL where the column's path has no row.
//!
//! Rows are computed on demand. Memory holds only the items of the paths that lead to the current row.
//!
//! ```text
//! arguments   document, raises_on_error, pattern, (name, value)...
//! pattern     path, number of columns, number of nested patterns, column..., pattern...
//! column      name, path, options, type, typmod                     the path is NULL for FOR ORDINALITY
//! ```

use super::JsonPath;
use super::sql_query::{Operation, Options, Outcome, SqlQuery};
use crate::jsonb::Jsonb;
use crate::{Datum, DatumError, EvalContext, SqlType, TypeId, budget};
use std::ops::Range;
use std::sync::Arc;

const FIELDS_PER_COLUMN: usize = 3;

struct Pattern {
    path: JsonPath,
    /// The positions of its own fields in the row.
    fields: Range<usize>,
    columns: Vec<Column>,
    nested: Vec<Arc<Pattern>>,
}

struct Column {
    name: String,
    path: Option<JsonPath>,
    options: Options,
    ty: SqlType,
}

fn malformed() -> DatumError {
    DatumError::Internal("wrong arguments of JSON_TABLE".into())
}

impl Pattern {
    /// Takes one pattern from the front of `args`, and adds its fields to `width`.
    fn read(args: &mut &[Datum], width: &mut usize) -> Result<Arc<Pattern>, DatumError> {
        let [Datum::JsonPath(path), Datum::Int4(columns), Datum::Int4(nested), rest @ ..] = *args else {
            return Err(malformed());
        };
        *args = rest;
        let mut pattern =
            Pattern { path: path.clone(), fields: *width..*width, columns: Vec::new(), nested: Vec::new() };

        for _ in 0..*columns {
            let [name, path, Datum::Int4(options), Datum::Oid(ty), Datum::Int4(typmod), rest @ ..] = *args
            else {
                return Err(malformed());
            };
            *args = rest;
            *width += FIELDS_PER_COLUMN;
            pattern.columns.push(Column {
                name: name.as_str().ok_or_else(malformed)?.to_owned(),
                path: if let Datum::JsonPath(path) = path { Some(path.clone()) } else { None },
                options: Options::decode(*options)?,
                ty: SqlType::new(TypeId(*ty), *typmod),
            });
        }
        pattern.fields.end = *width;

        for _ in 0..*nested {
            pattern.nested.push(Pattern::read(args, width)?);
        }
        Ok(Arc::new(pattern))
    }
}

/// The inputs that all paths of one call share.
struct Call {
    ctx: EvalContext,
    raises_on_error: bool,
    passing: Vec<Datum>,
}

impl Call {
    /// Finds the items of a pattern's path.
    fn open(&self, pattern: Arc<Pattern>, document: &Jsonb) -> Result<OpenPattern, DatumError> {
        let options = Options {
            operation: Operation::Query,
            raises_on_empty: false,
            raises_on_error: self.raises_on_error,
        };
        let query = SqlQuery {
            document: document.root(),
            path: &pattern.path,
            options,
            returning: TypeId::JSONB.plain(),
            passing: &self.passing,
            column: None,
            ctx: &self.ctx,
        };
        let items = query.items()?.into_iter();
        Ok(OpenPattern { pattern, items, ordinality: 0, current: None })
    }

    fn compute(&self, column: &Column, item: &Jsonb, ordinality: i32) -> Result<Outcome, DatumError> {
        let Some(path) = &column.path else { return Ok(Outcome::Value(Datum::Int4(ordinality))) };
        let query = SqlQuery {
            document: item.root(),
            path,
            options: column.options,
            returning: column.ty,
            passing: &self.passing,
            column: Some(&column.name),
            ctx: &self.ctx,
        };
        query.run()
    }
}

/// A pattern whose items are being turned into rows.
struct OpenPattern {
    pattern: Arc<Pattern>,
    /// The items after the current one.
    items: std::vec::IntoIter<Jsonb>,
    ordinality: i32,
    current: Option<CurrentItem>,
}

struct CurrentItem {
    value: Jsonb,
    /// The number of nested patterns that have been opened for it.
    nested_opened: usize,
    /// `Table::rows_returned` when the item became current.
    rows_before: u64,
}

/// The rows of one call.
pub(crate) struct Table {
    call: Call,
    /// The outermost pattern comes first.
    open: Vec<OpenPattern>,
    /// The fields of the open patterns. The others are NULL.
    row: Vec<Datum>,
    rows_returned: u64,
}

impl Table {
    /// # Errors
    /// As `SqlQuery::run`.
    pub fn next_row(&mut self) -> Result<Option<Vec<Datum>>, DatumError> {
        while let Some(OpenPattern { pattern, items, ordinality, current }) = self.open.last_mut() {
            budget::poll()?;
            if let Some(item) = current {
                if let Some(nested) = pattern.nested.get(item.nested_opened) {
                    item.nested_opened += 1;
                    let nested = self.call.open(nested.clone(), &item.value)?;
                    self.open.push(nested);
                    continue;
                }

                // Siblings are united, and the item keeps its row if none of them has one.
                let has_own_row = item.rows_before == self.rows_returned;
                *current = None;
                if has_own_row {
                    self.rows_returned += 1;
                    return Ok(Some(self.row.clone()));
                }
            }

            let own = &mut self.row[pattern.fields.clone()];
            let Some(value) = items.next() else {
                own.fill(Datum::Null);
                self.open.pop();
                continue;
            };
            *ordinality += 1;
            for (column, fields) in pattern.columns.iter().zip(own.chunks_exact_mut(FIELDS_PER_COLUMN)) {
                fields.clone_from_slice(&self.call.compute(column, &value, *ordinality)?.into_fields());
            }
            *current = Some(CurrentItem { value, nested_opened: 0, rows_before: self.rows_returned });
        }
        Ok(None)
    }
}

/// Returns `None` if the document is NULL.
///
/// # Errors
/// As `SqlQuery::run`.
pub(crate) fn open(ctx: &EvalContext, args: &[Datum]) -> Result<Option<Table>, DatumError> {
    let [document, Datum::Bool(raises_on_error), rest @ ..] = args else { return Err(malformed()) };
    let Datum::Jsonb(document) = document else { return Ok(None) };
    let (mut rest, mut width) = (rest, 0);
    let root = Pattern::read(&mut rest, &mut width)?;

    let call = Call { ctx: ctx.clone(), raises_on_error: *raises_on_error, passing: rest.to_vec() };
    let open = vec![call.open(root, document)?];
    Ok(Some(Table { call, open, row: vec![Datum::Null; width], rows_returned: 0 }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::jsonb::build;

    #[test]
    fn a_row_is_returned_before_the_next_is_computed() {
        let path = |text| Datum::JsonPath(JsonPath::parse(text).unwrap());
        let items = ["1", "no number"].map(build::string);
        let document = Datum::Jsonb(build::array(items.iter().map(Jsonb::root)).unwrap());
        let options = Options { operation: Operation::Value, raises_on_empty: true, raises_on_error: true };
        let table = [document, Datum::Bool(true), path("$[*]"), Datum::Int4(1), Datum::Int4(0)];
        let column = [
            Datum::text("n"),
            path("$"),
            Datum::Int4(options.encode()),
            Datum::Oid(TypeId::INT4.0),
            Datum::Int4(-1),
        ];

        let mut rows = open(&EvalContext::default(), &[table, column].concat()).unwrap().unwrap();
        assert!(matches!(rows.next_row().unwrap().as_deref(), Some([_, _, Datum::Int4(1)])));
        assert!(rows.next_row().is_err());
    }
}
