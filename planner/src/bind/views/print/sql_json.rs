//! Prints SQL/JSON expressions as PostgreSQL does: with the type that they return, and without the clauses that are defaults.

use super::Printer;
use super::text::{Shape, Text, line};
use crate::bind::deparse::type_name;
use crate::error::{PlanError, Result};
use crate::parse::ast::{
    Call, Expr, ExprKind, JsonBehavior, JsonClauses, JsonColumn, JsonForm, JsonFormat, JsonPattern,
};
use crate::parse::literals::quoted;
use datum::functions::string_any::quote_ident;
use datum::jsonpath::sql_query::Operation;
use datum::{JsonPath, TypeId};

/// Spaces by which each level of JSON_TABLE is indented.
const TABLE_INDENT: usize = 4;

fn path_literal(text: &str) -> Result<String> {
    let mut printed = String::new();
    JsonPath::parse(text)?.write_into(&mut printed);
    Ok(quoted(&printed))
}

fn named_path(pattern: &JsonPattern) -> Result<String> {
    Ok(format!("{} AS {}", path_literal(&pattern.path)?, quote_ident(&pattern.name)))
}

fn format_clause(format: Option<JsonFormat>) -> String {
    match format {
        None => String::new(),
        Some(JsonFormat { encoding: None, .. }) => " FORMAT JSON".to_owned(),
        Some(JsonFormat { encoding: Some(name), .. }) => format!(" FORMAT JSON ENCODING {name}"),
    }
}

fn unique_clause(json: &JsonClauses) -> &'static str {
    if json.has_unique_keys { " WITH UNIQUE KEYS" } else { "" }
}

impl Printer<'_> {
    pub(super) fn sql_json(&mut self, e: &Expr, call: &Call, json: &JsonClauses) -> Result<Text> {
        let inner = match json.form {
            JsonForm::Predicate(item_type) => {
                let value = self.literal_or_expr(&call.args[0].expr, Some(TypeId::TEXT))?.operand();
                let item_type = if item_type == "value" {
                    String::new()
                } else {
                    format!(" {}", item_type.to_uppercase())
                };
                let sql = format!("{value} IS JSON{item_type}{}", unique_clause(json));
                return Ok(self.parentheses.around(sql, Shape::Operator));
            }
            JsonForm::Parse | JsonForm::Scalar => self.json_argument(call, json, 0)? + unique_clause(json),
            JsonForm::Serialize => self.json_argument(call, json, 0)? + &self.json_returning(e, json)?,
            JsonForm::Query(operation) => self.json_query(e, call, json, operation)?,
            JsonForm::Table => self.json_table(call, json)?,
            _ => self.json_constructor(call, json)? + &self.json_returning(e, json)?,
        };
        let keyword = call.name.concat().to_uppercase();
        Ok(Text::closed(format!("{keyword}({inner}){}", self.clauses(call)?)))
    }

    fn json_argument(&mut self, call: &Call, json: &JsonClauses, position: usize) -> Result<String> {
        Ok(self.listed(&call.args[position].expr, Some(TypeId::TEXT))?
            + &format_clause(json.format_of(position)))
    }

    fn json_returning(&mut self, e: &Expr, json: &JsonClauses) -> Result<String> {
        let ty = match &json.returning {
            Some(name) => self.binder.resolve_type(name)?,
            None => self.binder.expr(e)?.ty(),
        };
        Ok(format!(" RETURNING {}{}", type_name(ty), format_clause(json.returning_format)))
    }

    fn json_constructor(&mut self, call: &Call, json: &JsonClauses) -> Result<String> {
        let (is_array, mut sql) = (json.form.makes_array(), String::new());
        for (position, argument) in call.args.iter().enumerate() {
            let is_key = !is_array && position.is_multiple_of(2);
            if position > 0 {
                sql += if is_array || is_key { ", " } else { " : " };
            }
            sql += &match argument.expr.kind {
                ExprKind::String(_) if is_key => self.expr(&argument.expr)?.sql,
                _ => self.json_argument(call, json, position)?,
            };
        }

        sql += &self.order(" ORDER BY ", &call.order_by)?;
        sql += match (is_array, json.skips_nulls) {
            (true, false) => " NULL ON NULL",
            (false, true) => " ABSENT ON NULL",
            _ => "",
        };
        Ok(sql + unique_clause(json))
    }

    fn json_query(
        &mut self,
        e: &Expr,
        call: &Call,
        json: &JsonClauses,
        operation: Operation,
    ) -> Result<String> {
        let path = match &call.args[1].expr.kind {
            ExprKind::String(text) => path_literal(text)?,
            _ => self.literal_or_expr(&call.args[1].expr, Some(TypeId::JSONPATH))?.sql,
        };
        let mut sql = format!("{}, {path}", self.json_argument(call, json, 0)?);

        let passing = self.json_passing(call, json)?;
        if !passing.is_empty() {
            sql += &format!(" PASSING {}", passing.join(", "));
        }
        if operation != Operation::Exists {
            sql += &self.json_returning(e, json)?;
        }

        let ty = self.binder.expr(e)?.ty().id;
        Ok(sql + &self.json_options(call, json, operation, ty)?)
    }

    fn json_passing(&mut self, call: &Call, json: &JsonClauses) -> Result<Vec<String>> {
        let mut variables = Vec::new();
        for (position, argument) in call.args.iter().enumerate() {
            let Some(name) = &argument.name else { continue };
            variables.push(format!("{} AS {}", self.json_argument(call, json, position)?, quote_ident(name)));
        }
        Ok(variables)
    }

    fn json_table(&mut self, call: &Call, json: &JsonClauses) -> Result<String> {
        let root = json.pattern.as_ref().ok_or_else(|| PlanError::internal("JSON_TABLE without columns"))?;
        let indent = self.indent + TABLE_INDENT;
        let mut sql =
            format!("{}{}, {}", line(indent), self.json_argument(call, json, 0)?, named_path(root)?);

        let (passing, inner) = (self.json_passing(call, json)?, line(indent + TABLE_INDENT));
        if !passing.is_empty() {
            sql += &format!("{}PASSING{inner}{}", line(indent), passing.join(&format!(",{inner}")));
        }
        sql += &self.json_columns(call, root, indent)?;
        if json.on_error == Some(JsonBehavior::Error) {
            sql += " ERROR ON ERROR";
        }
        Ok(sql + &line(self.indent))
    }

    fn json_columns(&mut self, call: &Call, pattern: &JsonPattern, indent: usize) -> Result<String> {
        let mut members = Vec::new();
        for column in &pattern.columns {
            members.push(format!("{} {}", quote_ident(&column.name), self.json_column(call, column)?));
        }
        for nested in &pattern.nested {
            let columns = self.json_columns(call, nested, indent + TABLE_INDENT)?;
            members.push(format!("NESTED PATH {}{columns}", named_path(nested)?));
        }

        let (outer, inner) = (line(indent), line(indent + TABLE_INDENT));
        Ok(format!("{outer}COLUMNS ({inner}{}{outer})", members.join(&format!(",{inner}"))))
    }

    fn json_column(&mut self, call: &Call, column: &JsonColumn) -> Result<String> {
        let Some(query) = &column.query else { return Ok("FOR ORDINALITY".to_owned()) };
        let (operation, ty) = self.binder.json_column_kind(query)?;
        let kind = match operation {
            Operation::Exists => " EXISTS",
            _ if operation != Operation::Value && ty.id.category() == 'S' => " FORMAT JSON",
            _ => "",
        };
        let options = self.json_options(call, query, operation, ty.id)?;
        Ok(format!("{}{kind} PATH {}{options}", type_name(ty), path_literal(&column.path)?))
    }

    /// The wrapper, the quotes, ON EMPTY and ON ERROR. `ty` is the type of the result.
    fn json_options(
        &mut self,
        call: &Call,
        json: &JsonClauses,
        operation: Operation,
        ty: TypeId,
    ) -> Result<String> {
        let mut sql = String::from(match operation {
            Operation::Exists | Operation::Value => "",
            Operation::Query => " WITHOUT WRAPPER KEEP QUOTES",
            Operation::Unquoted => " WITHOUT WRAPPER OMIT QUOTES",
            Operation::Wrapped => " WITH UNCONDITIONAL WRAPPER KEEP QUOTES",
            Operation::WrappedIfSeveral => " WITH CONDITIONAL WRAPPER KEEP QUOTES",
        });

        for (behavior, event) in [(json.on_empty, "EMPTY"), (json.on_error, "ERROR")] {
            let words = match behavior {
                None | Some(JsonBehavior::Null | JsonBehavior::Truth(Some(false))) => continue,
                Some(JsonBehavior::Error) => "ERROR".to_owned(),
                Some(JsonBehavior::Truth(Some(true))) => "TRUE".to_owned(),
                Some(JsonBehavior::Truth(None)) => "UNKNOWN".to_owned(),
                Some(JsonBehavior::EmptyArray) => "EMPTY ARRAY".to_owned(),
                Some(JsonBehavior::EmptyObject) => "EMPTY OBJECT".to_owned(),
                Some(JsonBehavior::Default(position)) => {
                    format!("DEFAULT {}", self.literal_or_expr(&call.args[position].expr, Some(ty))?.sql)
                }
            };
            sql += &format!(" {words} ON {event}");
        }
        Ok(sql)
    }
}
