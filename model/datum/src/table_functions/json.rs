//! The set-returning functions over `json` and `jsonb` (manual 9.16).

use super::{Rows, TableFunction, sees_null, stable, t, values};
use crate::functions::args::{IntoDatum, get};
use crate::functions::json_path::{ARGUMENTS, query};
use crate::json::Kind;
use crate::json::error::invalid;
use crate::json::lexer::Escapes;
use crate::json::part::Part;
use crate::jsonpath::sql_table;
use crate::record::RowType;
use crate::{Datum, DatumError, EvalContext, TypeId as T};

type Opened = Result<Box<dyn Rows>, DatumError>;

/// How a function gives values: in the document's type, or as text.
#[derive(Clone, Copy, PartialEq)]
enum Output {
    Json,
    Text,
}

impl Output {
    fn of(self, value: Part<'_>) -> Result<Datum, DatumError> {
        crate::budget::poll()?;
        if self == Output::Text { value.text_datum() } else { Ok(value.into_datum()) }
    }

    /// The end of the function's name.
    fn suffix(self) -> &'static str {
        if self == Output::Text { "_text" } else { "" }
    }
}

fn array_elements(args: &[Datum], output: Output) -> Opened {
    let (array, suffix): (Part<'_>, _) = (get(args, 0)?, output.suffix());
    match (array, array.kind()) {
        (_, Kind::Array) => {}
        (Part::Jsonb(_), Kind::Object) => return invalid("cannot extract elements from an object"),
        (Part::Jsonb(_), _) => return invalid("cannot extract elements from a scalar"),
        (_, Kind::Object) => {
            return invalid(format!("cannot call json_array_elements{suffix} on a non-array"));
        }
        _ => return invalid(format!("cannot call json_array_elements{suffix} on a scalar")),
    }

    let escapes = if output == Output::Text { Escapes::Decoded } else { Escapes::Checked };
    values(array.elements(escapes)?.into_iter().map(|element| output.of(element)).collect::<Result<_, _>>()?)
}

fn each(args: &[Datum], output: Output) -> Opened {
    let object: Part<'_> = get(args, 0)?;
    match (object, object.kind()) {
        (_, Kind::Object) => {}
        (Part::Jsonb(_), _) => {
            return invalid(format!("cannot call jsonb_each{} on a non-object", output.suffix()));
        }
        (_, Kind::Array) => return invalid("cannot deconstruct an array as an object"),
        _ => return invalid("cannot deconstruct a scalar"),
    }

    let mut rows = Vec::new();
    for (key, value) in object.members()? {
        rows.push(vec![Datum::text(key), output.of(value)?]);
    }
    Ok(Box::new(rows.into_iter()))
}

fn object_keys(_: &EvalContext, args: &[Datum]) -> Opened {
    let object: Part<'_> = get(args, 0)?;
    match object.kind() {
        Kind::Object => values(object.members()?.into_iter().map(|(key, _)| Datum::text(key)).collect()),
        Kind::Array => invalid(format!("cannot call {}_object_keys on an array", object.type_name())),
        _ => invalid(format!("cannot call {}_object_keys on a scalar", object.type_name())),
    }
}

/// `args`: the array, its row type, and whether each row is one value, as a select list wants it.
fn recordset(ctx: &EvalContext, verb: &str, base: &Datum, args: &[Datum]) -> Opened {
    let Some(array) = get::<Option<Part<'_>>>(args, 0)? else { return values(Vec::new()) };
    let (row_type, is_one_value): (_, bool) = (RowType::of_call(args.get(1))?, get(args, 2)?);
    let name = || format!("{}_{verb}_recordset", array.type_name());
    match (array, array.kind()) {
        (_, Kind::Array) => {}
        (Part::Jsonb(_), _) => return invalid(format!("cannot call {} on a non-array", name())),
        (_, Kind::Object) => return invalid(format!("cannot call {} on an object", name())),
        _ => return invalid(format!("cannot call {} on a scalar", name())),
    }

    let mut rows = Vec::new();
    for object in array.elements(Escapes::Checked)? {
        if object.kind() != Kind::Object {
            return invalid(format!("argument of {} must be an array of objects", name()));
        }
        crate::budget::poll()?;
        let row = row_type.populate(ctx, base, object)?;
        rows.push(if is_one_value { vec![Datum::Record(row)] } else { row.to_vec() });
    }
    Ok(Box::new(rows.into_iter()))
}

fn to_recordset(ctx: &EvalContext, args: &[Datum]) -> Opened {
    recordset(ctx, "to", &Datum::Null, args)
}

fn populate_recordset(ctx: &EvalContext, args: &[Datum]) -> Opened {
    recordset(ctx, "populate", get(args, 0)?, args.get(1..).unwrap_or_default())
}

fn path_query(session: Option<&EvalContext>, args: &[Datum]) -> Opened {
    values(query(session, args)?.items(usize::MAX)?.into_iter().map(Datum::Jsonb).collect())
}

const fn with_columns(columns: &'static [(&'static str, T)], function: TableFunction) -> TableFunction {
    TableFunction { columns, ..function }
}

const fn of_rows(function: TableFunction) -> TableFunction {
    stable(sees_null(function))
}

/// Stands for the syntax of that name, and so is in no list. `jsonpath/sql_table.rs` describes its arguments and columns.
pub static JSON_TABLE: TableFunction = of_rows(t(0, "JSON_TABLE", &[T::ANY], T::RECORD, json_table));

fn json_table(ctx: &EvalContext, args: &[Datum]) -> Opened {
    match sql_table::open(ctx, args)? {
        Some(table) => Ok(Box::new(table)),
        None => values(Vec::new()),
    }
}

impl Rows for sql_table::Table {
    fn next(&mut self) -> Result<Option<Vec<Datum>>, DatumError> {
        self.next_row()
    }
}

pub(super) static FUNCTIONS: &[TableFunction] = &[
    with_columns(
        &[("value", T::JSON)],
        t(3955, "json_array_elements", &[T::JSON], T::JSON, |_, a| array_elements(a, Output::Json)),
    ),
    with_columns(
        &[("value", T::JSONB)],
        t(3219, "jsonb_array_elements", &[T::JSONB], T::JSONB, |_, a| array_elements(a, Output::Json)),
    ),
    with_columns(
        &[("value", T::TEXT)],
        t(3969, "json_array_elements_text", &[T::JSON], T::TEXT, |_, a| array_elements(a, Output::Text)),
    ),
    with_columns(
        &[("value", T::TEXT)],
        t(3465, "jsonb_array_elements_text", &[T::JSONB], T::TEXT, |_, a| array_elements(a, Output::Text)),
    ),
    with_columns(
        &[("key", T::TEXT), ("value", T::JSON)],
        t(3958, "json_each", &[T::JSON], T::RECORD, |_, a| each(a, Output::Json)),
    ),
    with_columns(
        &[("key", T::TEXT), ("value", T::JSONB)],
        t(3208, "jsonb_each", &[T::JSONB], T::RECORD, |_, a| each(a, Output::Json)),
    ),
    with_columns(
        &[("key", T::TEXT), ("value", T::TEXT)],
        t(3959, "json_each_text", &[T::JSON], T::RECORD, |_, a| each(a, Output::Text)),
    ),
    with_columns(
        &[("key", T::TEXT), ("value", T::TEXT)],
        t(3932, "jsonb_each_text", &[T::JSONB], T::RECORD, |_, a| each(a, Output::Text)),
    ),
    t(3957, "json_object_keys", &[T::JSON], T::TEXT, object_keys),
    t(3931, "jsonb_object_keys", &[T::JSONB], T::TEXT, object_keys),
    of_rows(t(3205, "json_to_recordset", &[T::JSON], T::RECORD, to_recordset)),
    of_rows(t(3491, "jsonb_to_recordset", &[T::JSONB], T::RECORD, to_recordset)),
    of_rows(TableFunction {
        optional: 1,
        ..t(
            3961,
            "json_populate_recordset",
            &[T::ANYELEMENT, T::JSON, T::BOOL],
            T::ANYELEMENT,
            populate_recordset,
        )
    }),
    of_rows(t(
        3475,
        "jsonb_populate_recordset",
        &[T::ANYELEMENT, T::JSONB],
        T::ANYELEMENT,
        populate_recordset,
    )),
    TableFunction {
        optional: 2,
        ..t(4006, "jsonb_path_query", ARGUMENTS, T::JSONB, |_, a| path_query(None, a))
    },
    TableFunction {
        optional: 2,
        ..stable(t(1179, "jsonb_path_query_tz", ARGUMENTS, T::JSONB, |ctx, a| path_query(Some(ctx), a)))
    },
];
