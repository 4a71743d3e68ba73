//! Evaluates `JSON_TABLE`: each item of a path gives a row, which is joined with the rows of the paths nested in it.
//!
//! The arguments describe the table, and each column yields the three fields of its `Outcome`. The plan above applies ON EMPTY,
//! ON ERROR and the constraints of domains. All three fields are NULL where the column's path has no row.
//!
//! ```text
//! arguments   document, raises_on_error, pattern, (name, value)...
//! pattern     path, number of columns, number of nested patterns, column..., pattern...
//! column      name, path, options, type, typmod                     the path is NULL for FOR ORDINALITY
//! ```

use super::JsonPath;
use super::sql_query::{Operation, Options, Outcome, SqlQuery};
use crate::jsonb::Node;
use crate::{Datum, DatumError, EvalContext, SqlType, TypeId, budget};

const FIELDS_PER_COLUMN: usize = 3;

struct Pattern<'a> {
    path: &'a JsonPath,
    /// The position of its first field in the row.
    start: usize,
    columns: Vec<Column<'a>>,
    nested: Vec<Pattern<'a>>,
}

struct Column<'a> {
    name: &'a str,
    path: Option<&'a JsonPath>,
    options: Options,
    ty: SqlType,
}

fn malformed() -> DatumError {
    DatumError::Internal("wrong arguments of JSON_TABLE".into())
}

impl<'a> Pattern<'a> {
    /// Takes one pattern from the front of `args`, and adds its fields to `width`.
    fn read(args: &mut &'a [Datum], width: &mut usize) -> Result<Pattern<'a>, DatumError> {
        let [Datum::JsonPath(path), Datum::Int4(columns), Datum::Int4(nested), rest @ ..] = *args else {
            return Err(malformed());
        };
        *args = rest;
        let mut pattern = Pattern { path, start: *width, columns: Vec::new(), nested: Vec::new() };

        for _ in 0..*columns {
            let [name, path, Datum::Int4(options), Datum::Oid(ty), Datum::Int4(typmod), rest @ ..] = *args
            else {
                return Err(malformed());
            };
            *args = rest;
            *width += FIELDS_PER_COLUMN;
            pattern.columns.push(Column {
                name: name.as_str().ok_or_else(malformed)?,
                path: if let Datum::JsonPath(path) = path { Some(path) } else { None },
                options: Options::decode(*options)?,
                ty: SqlType::new(TypeId(*ty), *typmod),
            });
        }

        for _ in 0..*nested {
            pattern.nested.push(Pattern::read(args, width)?);
        }
        Ok(pattern)
    }
}

struct Table<'a> {
    ctx: &'a EvalContext,
    raises_on_error: bool,
    passing: &'a [Datum],
    /// The fields of the open patterns. The others are NULL.
    row: Vec<Datum>,
    rows: Vec<Vec<Datum>>,
}

impl Table<'_> {
    fn add_rows(&mut self, pattern: &Pattern<'_>, document: Node<'_>) -> Result<(), DatumError> {
        let (ctx, passing) = (self.ctx, self.passing);
        let options = Options {
            operation: Operation::Query,
            raises_on_empty: false,
            raises_on_error: self.raises_on_error,
        };
        let returning = TypeId::JSONB.plain();
        let items = SqlQuery { document, path: pattern.path, options, returning, passing, column: None, ctx }
            .items()?;
        let own = pattern.start..pattern.start + FIELDS_PER_COLUMN * pattern.columns.len();

        for (item, number) in items.iter().zip(1..) {
            let fields = self.row[own.clone()].chunks_exact_mut(FIELDS_PER_COLUMN);
            for (column, fields) in pattern.columns.iter().zip(fields) {
                let Column { name, path, options, ty: returning } = *column;
                let outcome = match path {
                    Some(path) => SqlQuery {
                        document: item.root(),
                        path,
                        options,
                        returning,
                        passing,
                        column: Some(name),
                        ctx,
                    }
                    .run()?,
                    None => Outcome::Value(Datum::Int4(number)),
                };
                fields.clone_from_slice(&outcome.into_fields());
            }

            // Siblings are united, and the item keeps its row if none of them has one.
            let before = self.rows.len();
            for nested in &pattern.nested {
                self.add_rows(nested, item.root())?;
            }
            if self.rows.len() == before {
                budget::reserve(size_of_val(self.row.as_slice()))?;
                self.rows.push(self.row.clone());
            }
        }
        self.row[own].fill(Datum::Null);
        Ok(())
    }
}

/// # Errors
/// As `SqlQuery::run`.
pub(crate) fn rows(ctx: &EvalContext, args: &[Datum]) -> Result<Vec<Vec<Datum>>, DatumError> {
    let [document, Datum::Bool(raises_on_error), rest @ ..] = args else { return Err(malformed()) };
    let Datum::Jsonb(document) = document else { return Ok(Vec::new()) };
    let (mut rest, mut width) = (rest, 0);
    let root = Pattern::read(&mut rest, &mut width)?;

    let row = vec![Datum::Null; width];
    let mut table = Table { ctx, raises_on_error: *raises_on_error, passing: rest, row, rows: Vec::new() };
    table.add_rows(&root, document.root())?;
    Ok(table.rows)
}
