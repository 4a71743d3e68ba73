//! Parses the clauses of `JSON_TABLE`. It is a call in the tree, and the binder accepts that only in FROM.

use super::ast::{Call, Expr, ExprKind, JsonBehavior, JsonClauses, JsonColumn, JsonForm, JsonPattern};
use super::lexer::Tok;
use super::parser::Parser;
use super::sql_json::syntax_error;
use crate::error::{PlanError, PlanErrorKind, Result};
use datum::DatumError;
use datum::jsonpath::sql_query::Operation;
use std::collections::HashSet;

/// The names of a table's columns and paths, which must all differ.
type Names = HashSet<String>;

/// Names the paths that have no name, in the order of the text.
fn name_paths(pattern: &mut JsonPattern, free: &mut dyn Iterator<Item = String>) {
    if pattern.name.is_empty() {
        pattern.name = free.next().unwrap_or_default();
    }
    for nested in &mut pattern.nested {
        name_paths(nested, free);
    }
}

impl Parser<'_> {
    /// Continues behind the document, or behind the path.
    pub(super) fn json_table_clauses(&mut self, call: &mut Call, json: &mut JsonClauses) -> Result<()> {
        self.path_argument(call, json)?;
        let Expr { kind, at, .. } = call.args.remove(1).expr;
        let ExprKind::String(path) = kind else {
            let what = "only string constants are supported in JSON_TABLE path specification";
            return Err(PlanError::new(PlanErrorKind::FeatureNotSupported(what.into())).at(at));
        };

        let mut names = Names::new();
        let mut root = self.named_pattern(path, at, &mut names)?;
        self.json_passing(call, json)?;
        self.pattern_columns(&mut root, call, &mut names)?;
        let numbered = (0..=usize::MAX).map(|number| format!("json_table_path_{number}"));
        name_paths(&mut root, &mut numbered.filter(|name| !names.contains(name)));
        json.pattern = Some(root);

        self.json_behaviors(call, json)?;
        if matches!(json.on_error, None | Some(JsonBehavior::Error | JsonBehavior::EmptyArray)) {
            return Ok(());
        }
        let detail = "Only EMPTY [ ARRAY ] or ERROR is allowed in the top-level ON ERROR clause.";
        Err(syntax_error("invalid ON ERROR behavior", json.behaviors_at[1]).with_detail(detail))
    }

    fn named_pattern(&mut self, path: String, at: usize, names: &mut Names) -> Result<JsonPattern> {
        let name = if self.eat("as") { self.distinct_json_name(names)? } else { String::new() };
        Ok(JsonPattern { path, at, name, columns: Vec::new(), nested: Vec::new() })
    }

    fn distinct_json_name(&mut self, names: &mut Names) -> Result<String> {
        let (at, name) = (self.at(), self.name()?);
        if names.insert(name.clone()) {
            return Ok(name);
        }
        let what = format!("duplicate JSON_TABLE column or path name: {name}");
        Err(PlanError::from(DatumError::raised(*b"42712", what)).at(at))
    }

    fn pattern_columns(
        &mut self,
        pattern: &mut JsonPattern,
        call: &mut Call,
        names: &mut Names,
    ) -> Result<()> {
        self.expect("columns")?;
        self.paren_list(|p| p.pattern_member(pattern, call, names))?;

        match pattern.columns.iter().filter(|column| column.query.is_none()).nth(1) {
            Some(second) => Err(syntax_error("only one FOR ORDINALITY column is allowed", second.at)),
            None => Ok(()),
        }
    }

    /// Adds a column or a NESTED PATH to the pattern. A column may be called `nested`.
    fn pattern_member(
        &mut self,
        pattern: &mut JsonPattern,
        call: &mut Call,
        names: &mut Names,
    ) -> Result<()> {
        let before_path = 1 + usize::from(self.is_at(1, "path"));
        if !self.is("nested") || !matches!(self.peek_at(before_path), Tok::String(_)) {
            pattern.columns.push(self.pattern_column(call, names)?);
            return Ok(());
        }

        self.pos += before_path;
        let (at, path) = (self.at(), self.string()?);
        let mut nested = self.named_pattern(path, at, names)?;
        self.nested(|p| p.pattern_columns(&mut nested, call, names))?;
        pattern.nested.push(nested);
        Ok(())
    }

    fn pattern_column(&mut self, call: &mut Call, names: &mut Names) -> Result<JsonColumn> {
        let (at, name) = (self.at(), self.distinct_json_name(names)?);
        let mut column =
            JsonColumn { path: format!("$.{}", datum::json::quoted(&name)), name, at, query: None };
        if self.eat_all(&["for", "ordinality"]) {
            return Ok(column);
        }

        let returning = Some(self.type_name()?);
        let is_exists = self.eat("exists");
        let returning_format = if is_exists { None } else { self.json_format()? };
        if self.eat("path") {
            (column.at, column.path) = (self.at(), self.string()?);
        }

        let operation = if is_exists {
            Operation::Exists
        } else if returning_format.is_some() || self.is_any(&["with", "without", "keep", "omit"]) {
            self.wrapper_and_quotes()?
        } else {
            Operation::Value
        };
        let mut query =
            JsonClauses { returning, returning_format, ..JsonClauses::new(JsonForm::Query(operation)) };
        self.json_behaviors(call, &mut query)?;
        Ok(JsonColumn { query: Some(query), ..column })
    }
}
