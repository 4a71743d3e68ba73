//! Prints SQL/JSON expressions as PostgreSQL does: with the type that they return, and without the clauses that are defaults.

use super::Printer;
use super::text::{Shape, Text};
use crate::error::Result;
use crate::parse::ast::{Call, Expr, ExprKind, JsonBehavior, JsonClauses, JsonForm, JsonFormat};
use datum::TypeId;
use datum::functions::string_any::quote_ident;
use datum::jsonpath::sql_query::Operation;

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
        Ok(format!(
            " RETURNING {}{}",
            crate::bind::deparse::type_name(ty),
            format_clause(json.returning_format)
        ))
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
        let path = self.literal_or_expr(&call.args[1].expr, Some(TypeId::JSONPATH))?.sql;
        let bare_path =
            path.strip_suffix("::jsonpath").filter(|_| matches!(call.args[1].expr.kind, ExprKind::String(_)));
        let mut sql = format!("{}, {}", self.json_argument(call, json, 0)?, bare_path.unwrap_or(&path));

        let mut lead = " PASSING";
        for (position, argument) in call.args.iter().enumerate() {
            let Some(name) = &argument.name else { continue };
            sql += &format!("{lead} {} AS {}", self.json_argument(call, json, position)?, quote_ident(name));
            lead = ",";
        }

        if operation != Operation::Exists {
            sql += &self.json_returning(e, json)?;
        }
        sql += match operation {
            Operation::Exists | Operation::Value => "",
            Operation::Query => " WITHOUT WRAPPER KEEP QUOTES",
            Operation::Unquoted => " WITHOUT WRAPPER OMIT QUOTES",
            Operation::Wrapped => " WITH UNCONDITIONAL WRAPPER KEEP QUOTES",
            Operation::WrappedIfSeveral => " WITH CONDITIONAL WRAPPER KEEP QUOTES",
        };

        for (behavior, event) in [(json.on_empty, "EMPTY"), (json.on_error, "ERROR")] {
            let words = match behavior {
                None | Some(JsonBehavior::Null | JsonBehavior::Truth(Some(false))) => continue,
                Some(JsonBehavior::Error) => "ERROR".to_owned(),
                Some(JsonBehavior::Truth(Some(true))) => "TRUE".to_owned(),
                Some(JsonBehavior::Truth(None)) => "UNKNOWN".to_owned(),
                Some(JsonBehavior::EmptyArray) => "EMPTY ARRAY".to_owned(),
                Some(JsonBehavior::EmptyObject) => "EMPTY OBJECT".to_owned(),
                Some(JsonBehavior::Default(position)) => {
                    let ty = self.binder.expr(e)?.ty().id;
                    format!("DEFAULT {}", self.literal_or_expr(&call.args[position].expr, Some(ty))?.sql)
                }
            };
            sql += &format!(" {words} ON {event}");
        }
        Ok(sql)
    }
}
