//! RETURN and its kin. PL/pgSQL casts a scalar, but a row must have just the declared types. SQL casts each column.

use super::runner::Runner;
use super::state::{Flow, Stop, Value, fail};
use super::values::fields_of;
use crate::bind::Shape;
use crate::code::{Op, Purpose};
use crate::error::{DATATYPE_MISMATCH, Error, INVALID_FUNCTION_DEFINITION, Result, SYNTAX_ERROR};
use datum::record::RowType;
use datum::{CastContext, Datum, Record, SqlType, TypeId};
use planner::bind::resolve::can_coerce;
use planner::routine::{Kind, Language, Returned, Rows};
use std::sync::Arc;

/// How the columns of the last statement of a body in SQL make its result.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum SqlResult {
    /// The only column is the value.
    Column,
    /// The columns are its fields.
    Row,
}

/// # Errors
/// 42P13: they do not fit.
pub fn sql_result(columns: Option<&RowType>, result: &Shape, kind: Kind) -> Result<SqlResult> {
    let mismatch = |detail: String| {
        let message =
            format!("return type mismatch in function declared to return {}", result.ty.declared().id);
        Err(Error::new(INVALID_FUNCTION_DEFINITION, message).with_detail(detail))
    };
    let fits = |from: SqlType, to: SqlType| can_coerce(from.id, to.id, CastContext::Assignment);
    let Some(RowType { types, .. }) = columns else {
        return mismatch(
            "Function's final statement must be SELECT or INSERT/UPDATE/DELETE RETURNING.".to_owned(),
        );
    };

    match (&types[..], result.ty.id.is_row()) {
        ([only], false) if fits(*only, result.ty) => return Ok(SqlResult::Column),
        ([only], false) => return mismatch(format!("Actual return type is {}.", only.declared().id)),
        (_, false) => return mismatch("Final statement must return exactly one column.".to_owned()),
        ([only], true) if kind != Kind::Procedure && only.id.is_row() && fits(*only, result.ty) => {
            return Ok(SqlResult::Column);
        }
        _ => {}
    }

    let Some(row) = &result.row else { return Ok(SqlResult::Row) };
    if let Some((at, (from, to))) =
        types.iter().zip(&row.types).enumerate().find(|(_, (from, to))| !fits(**from, **to))
    {
        let (from, to) = (from.declared().id, to.declared().id);
        return mismatch(format!("Final statement returns {from} instead of {to} at column {}.", at + 1));
    }
    if types.len() != row.types.len() {
        let amount = if types.len() > row.types.len() { "many" } else { "few" };
        return mismatch(format!("Final statement returns too {amount} columns."));
    }
    Ok(SqlResult::Row)
}

/// `given`: `None` stands for a type that is not known.
fn check_columns(given: &[Option<SqlType>], expected: &[SqlType], message: &str) -> Result<()> {
    let refusal = |detail: String| Err(Error::new(DATATYPE_MISMATCH, message).with_detail(detail));
    for (at, (given, expected)) in given.iter().zip(expected).enumerate() {
        if let Some(given) =
            given.filter(|ty| ty.id != expected.id || expected.typmod >= 0 && ty.typmod != expected.typmod)
        {
            return refusal(format!(
                "Returned type {given} does not match expected type {expected} in column {}.",
                at + 1
            ));
        }
    }
    let (given, expected) = (given.len(), expected.len());
    if given != expected {
        return refusal(format!(
            "Number of returned columns ({given}) does not match expected column count ({expected})."
        ));
    }
    Ok(())
}

impl Runner<'_> {
    /// The declared result, or the row that the call expects of a `record`.
    fn expected(&self) -> Shape {
        match (&self.layout.result, &self.call.columns) {
            (Shape { ty, row: None }, Some(columns)) if ty.id == TypeId::RECORD => {
                Shape::of_row(columns.clone())
            }
            (declared, _) => declared.clone(),
        }
    }

    pub fn outputs(&self) -> Value {
        let (layout, values) = (self.layout, &self.state.values);
        match &layout.result.row {
            Some(row_type) if layout.has_row_of_outputs(self.code) => {
                let fields = layout.outputs.iter().map(|id| values[*id].clone()).collect();
                Value::new(Datum::Record(Record::typed(row_type.clone(), fields)), TypeId::RECORD)
            }
            _ => Value { datum: values[layout.outputs[0]].clone(), ty: layout.shapes[layout.outputs[0]].ty },
        }
    }

    /// A value as a row of exactly these fields. `mismatch`: the message if it has others.
    fn exact_row(&self, value: &Value, row_type: Option<&Arc<RowType>>, mismatch: &str) -> Flow<Datum> {
        let record = match &value.datum {
            Datum::Record(record) => record,
            Datum::Null => return Ok(Datum::Null),
            _ => {
                return fail(
                    DATATYPE_MISMATCH,
                    "cannot return non-composite value from function returning composite type",
                );
            }
        };
        let Some(row_type) = row_type.filter(|row_type| record.row_type() != Some(*row_type)) else {
            return Ok(value.datum.clone());
        };

        let given: Vec<_> = (0..record.len()).map(|at| record.row_type().map(|own| own.types[at])).collect();
        check_columns(&given, &row_type.types, mismatch)?;
        self.row_of(row_type, &fields_of(record))
    }

    fn as_result(&self, value: Value, mismatch: &str) -> Flow<Datum> {
        let Shape { ty, row } = self.expected();
        if !ty.id.is_row() {
            return Ok(self.convert(value, ty)?.bounded()?);
        }
        let datum = self.exact_row(&value, row.as_ref(), mismatch)?;
        self.convert(Value { datum, ty: ty.base() }, ty)
    }

    pub fn return_next(&mut self) -> Flow {
        let mut datum = self.as_result(self.top(), "wrong record type supplied in RETURN NEXT")?;
        if let Some(row_type) = self.expected().row.filter(|_| datum.is_null()) {
            let nulls = vec![Datum::Null; row_type.types.len()];
            datum = Datum::Record(Record::typed(row_type, nulls));
        }
        self.drop_operands(1);
        self.state.set.push(datum);
        Ok(datum::budget::poll()?)
    }

    /// Adds the rows of the last result to the set, or pushes the first as the value.
    pub fn return_rows(&mut self) -> Flow {
        let values = self.values_of_rows(&self.state.result)?;
        self.state.result = Rows::default();
        if self.code.definition.returns_set {
            self.state.set.extend(values);
        } else {
            let datum = values.into_iter().next().unwrap_or(Datum::Null);
            let ty = if datum.is_null() { Value::NULL.ty } else { self.layout.result.ty };
            self.state.operands.push(Value { datum, ty });
        }
        Ok(())
    }

    /// Keeps the rows that RETURN QUERY produced before it failed. They are part of the result if a handler catches the error.
    pub fn return_partial_rows(&mut self, rows: &Rows) {
        let is_return_query =
            matches!(self.code.instructions[self.state.current].op, Op::Run(_, Purpose::AllRows));
        if is_return_query
            && self.is_guarded()
            && let Ok(values) = self.values_of_rows(rows)
        {
            self.state.set.extend(values);
        }
    }

    fn values_of_rows(&self, result: &Rows) -> Flow<Vec<Datum>> {
        let (definition, expected) = (&self.code.definition, self.expected());
        let form = match definition.language {
            Language::Sql => sql_result(result.columns.as_deref(), &expected, definition.kind)?,
            Language::PlPgSql => query_result(result.columns.as_deref(), &expected)?,
        };
        let Some(columns) = &result.columns else { return Ok(Vec::new()) };

        let value = |row: &Vec<Datum>| {
            datum::budget::poll()?;
            let mut values =
                row.iter().zip(&columns.types).map(|(datum, ty)| Value { datum: datum.clone(), ty: *ty });
            match (form, &expected.row, row.first()) {
                (SqlResult::Column, Some(row_type), Some(Datum::Record(record)))
                    if expected.ty.id == TypeId::RECORD =>
                {
                    let given = vec![None; record.len()];
                    check_columns(
                        &given,
                        &row_type.types,
                        "function return row and query-specified return row do not match",
                    )?;
                    self.row_of(row_type, &fields_of(record))
                }
                (SqlResult::Column, ..) => self.convert(values.next().unwrap_or(Value::NULL), expected.ty),
                (SqlResult::Row, Some(row_type), _) => {
                    let datum = self.row_of(row_type, &values.collect::<Vec<_>>())?;
                    self.convert(Value { datum, ty: expected.ty.base() }, expected.ty)
                }
                (SqlResult::Row, None, _) => Ok(Datum::Record(Record::typed(columns.clone(), row.clone()))),
            }
        };
        result.rows.iter().map(value).collect()
    }

    pub fn finish(&mut self) -> Flow {
        let returned = match (self.state.operands.last().cloned(), &self.call.trigger) {
            _ if self.code.definition.returns_set => Returned::Set(std::mem::take(&mut self.state.set)),
            (None, _) => Returned::Value(Datum::Void),
            (Some(_), Some(firing)) if firing.trigger.level != "ROW" => Returned::Value(Datum::Null),
            (Some(value), Some(firing)) => {
                let mismatch = "returned row structure does not match the structure of the triggering table";
                Returned::Value(self.exact_row(&value, Some(&firing.trigger.row_type), mismatch)?)
            }
            (Some(value), None) => Returned::Value(
                self.as_result(value, "returned record type does not match expected record type")?,
            ),
        };
        Err(Stop::Done(Box::new(returned)))
    }
}

/// As `sql_result`, for RETURN QUERY.
fn query_result(columns: Option<&RowType>, expected: &Shape) -> Result<SqlResult> {
    const MISMATCH: &str = "structure of query does not match function result type";
    let Some(columns) = columns else {
        return Err(Error::new(SYNTAX_ERROR, "query is not a SELECT"));
    };
    let given: Vec<_> = columns.types.iter().copied().map(Some).collect();
    match &expected.row {
        Some(row_type) => check_columns(&given, &row_type.types, MISMATCH).map(|()| SqlResult::Row),
        None if expected.ty.id == TypeId::RECORD => Ok(SqlResult::Row),
        None => check_columns(&given, &[expected.ty], MISMATCH).map(|()| SqlResult::Column),
    }
}
