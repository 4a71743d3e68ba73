//! Binds `JSON_TABLE` as a table function that reports the outcome of each column, below a projection that applies the columns'
//! ON EMPTY and ON ERROR. `datum::jsonpath::sql_table` has the layout of the function's arguments.

use super::is_json;
use super::query::description;
use crate::bind::{Binder, COLUMNS_MAX, error};
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::{Call, JsonBehavior, JsonClauses, JsonColumn, JsonForm, JsonPattern};
use crate::plan::{Column, Rel, RelKind, SetCall, SetFunction};
use crate::scalar::Scalar;
use datum::jsonpath::sql_query::{Operation, Options};
use datum::table_functions::JSON_TABLE;
use datum::{Datum, JsonPath, SqlType, TypeId};

/// The parts of the plan, which grow with each column.
#[derive(Default)]
struct Table {
    args: Vec<Scalar>,
    /// The columns of the function.
    fields: Vec<Column>,
    outputs: Vec<(Column, Scalar)>,
}

fn path_constant(text: &str, at: usize) -> Result<Scalar> {
    let path = JsonPath::parse(text).map_err(|error| PlanError::from(error).at(at))?;
    Ok(Scalar::constant(Datum::JsonPath(path), TypeId::JSONPATH))
}

impl Binder<'_> {
    pub(in crate::bind) fn json_table(&mut self, call: &Call, json: &JsonClauses, at: usize) -> Result<Rel> {
        let root = json.pattern.as_ref().ok_or_else(|| PlanError::internal("JSON_TABLE without columns"))?;
        let raises_on_error = Scalar::bool(json.on_error == Some(JsonBehavior::Error));
        let mut table =
            Table { args: vec![self.queried_document(call, json, at)?, raises_on_error], ..Table::default() };
        self.add_json_pattern(call, root, &mut table)?;

        let Table { mut args, fields, outputs } = table;
        args.extend(self.json_passing(call, json)?);
        let types = fields.iter().map(|field| field.ty).collect();
        let calls = vec![SetCall { function: SetFunction::Table(&JSON_TABLE), args, types }];
        Ok(Rel::new(RelKind::TableFunction { calls, ordinality: false }, fields).project(Vec::new(), outputs))
    }

    /// The function that computes a column, and the column's type. A type with a structure makes a plain column a `JSON_QUERY`.
    pub(in crate::bind) fn json_column_kind(&mut self, query: &JsonClauses) -> Result<(Operation, SqlType)> {
        let (JsonForm::Query(operation), Some(name)) = (query.form, &query.returning) else {
            return Err(PlanError::internal("a column of JSON_TABLE without a type"));
        };
        let ty = self.resolve_type(name)?;
        let has_structure = is_json(ty.id) || ty.id.is_row() || ty.id.element().is_some();
        Ok((if operation == Operation::Value && has_structure { Operation::Query } else { operation }, ty))
    }

    fn add_json_pattern(&mut self, call: &Call, pattern: &JsonPattern, table: &mut Table) -> Result<()> {
        if table.outputs.len() + pattern.columns.len() > COLUMNS_MAX {
            let what = format!("JSON_TABLE can have at most {COLUMNS_MAX} columns");
            return error(PlanErrorKind::ProgramLimitExceeded(what), pattern.at);
        }
        let count = |count: usize| Scalar::constant(Datum::Int4(count as i32), TypeId::INT4);
        table.args.push(path_constant(&pattern.path, pattern.at)?);
        table.args.extend([count(pattern.columns.len()), count(pattern.nested.len())]);

        for column in &pattern.columns {
            let value = self.json_column(call, column, table)?;
            let id = self.fresh();
            self.note_column(id, [&value]);
            table.outputs.push((
                Column { id, name: column.name.as_str().into(), ty: value.ty(), source: None },
                value,
            ));
        }
        pattern.nested.iter().try_for_each(|nested| self.add_json_pattern(call, nested, table))
    }

    /// Adds the arguments and fields of a column, and returns its value.
    fn json_column(&mut self, call: &Call, column: &JsonColumn, table: &mut Table) -> Result<Scalar> {
        table.args.push(Scalar::constant(Datum::text(&column.name), TypeId::TEXT));
        let Some(query) = &column.query else {
            let options =
                Options { operation: Operation::Value, raises_on_empty: false, raises_on_error: false };
            table.args.push(Scalar::null(TypeId::JSONPATH));
            table.args.extend(description(options, TypeId::INT4.plain()));
            let [_, _, number] = self.outcome_fields(column, TypeId::INT4.plain(), table);
            return Ok(number);
        };

        let (operation, ty) = self.json_column_kind(query)?;
        let results = self.json_results(call, query, operation, Some(&column.name))?;
        table.args.push(path_constant(&column.path, column.at)?);
        table.args.extend(description(results.options, ty));

        // A nested path without rows gives NULL, whatever the column's domain says.
        let [is_empty, is_error, value] = self.outcome_fields(column, ty.base(), table);
        let value = self.checked(value, ty)?;
        let mut whens = vec![(Scalar::is_absent(is_empty.clone(), false), Scalar::null(ty))];
        whens.extend(results.into_branches([is_empty, is_error], &value));
        Ok(Scalar::Case { whens, otherwise: Box::new(value), ty })
    }

    fn outcome_fields(&mut self, column: &JsonColumn, ty: SqlType, table: &mut Table) -> [Scalar; 3] {
        let flag = TypeId::BOOL.plain();
        [("_is_empty", flag), ("_is_error", flag), ("", ty)].map(|(suffix, ty)| {
            let (id, name) = (self.fresh(), format!("{}{suffix}", column.name));
            table.fields.push(Column { id, name: name.into(), ty, source: None });
            Scalar::column(id, ty)
        })
    }
}
