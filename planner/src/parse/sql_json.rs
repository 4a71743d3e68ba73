//! Parses SQL/JSON: `IS JSON`, the constructors, and the query functions.
//!
//! Their keywords are ordinary names in PostgreSQL 15, and the parser knows no version. So each form begins as an ordinary call,
//! and continues by its own grammar where that call's arguments end. No token is read twice.

use super::ast::*;
use super::lexer::Tok;
use super::parser::Parser;
use crate::error::{PlanError, PlanErrorKind, Result};
use datum::jsonpath::sql_query::Operation;

pub(super) fn syntax_error(what: impl Into<String>, at: usize) -> PlanError {
    PlanError::new(PlanErrorKind::SyntaxError(what.into())).at(at)
}

fn json_call(at: usize, call: Call, json: JsonClauses) -> Expr {
    Expr::new(at, ExprKind::Call(Box::new(Call { json: Some(Box::new(json)), ..call })))
}

impl Parser<'_> {
    /// Parses what follows `IS [NOT] JSON`.
    pub(super) fn json_predicate(&mut self, value: Expr, at: usize) -> Expr {
        let item_type = ["value", "scalar", "array", "object"].into_iter().find(|word| self.eat(word));
        let form = JsonForm::Predicate(item_type.unwrap_or("value"));
        let json = JsonClauses { has_unique_keys: self.unique_keys(), ..JsonClauses::new(form) };
        json_call(at, Call::plain(vec!["is_json".into()], vec![Argument { name: None, expr: value }]), json)
    }

    /// Parses a function of SQL/JSON, or the ordinary call of that name. The parser stands at the name.
    pub(super) fn json_function(&mut self, form: JsonForm, at: usize) -> Result<Expr> {
        let name = vec![self.label()?];
        let begins_query = ["select", "with", "table"].iter().any(|word| self.is_at(1, word))
            || (self.is_at(1, "values") && *self.peek_at(2) == Tok::Punct('('));
        if form == JsonForm::Array && begins_query {
            return self.json_array_of_query(at);
        }
        let mut call = if self.is_at(1, "returning") {
            self.expect_punct('(')?;
            Call::plain(name, Vec::new())
        } else {
            self.call_arguments(name)?
        };

        let is_ordinary = call.star
            || call.distinct
            || call.variadic
            || call.args.iter().any(|arg| arg.name.is_some())
            || (!call.order_by.is_empty() && form != JsonForm::ArrayAggregate);
        let (mut json, first_clause) = (JsonClauses::new(form), self.pos);
        let fits = !is_ordinary && self.json_clauses(&mut call, &mut json)?;
        json.is_plain_call = self.pos == first_clause;
        self.expect_punct(')')?;

        let end = self.pos;
        if json.is_plain_call || form.is_aggregate() {
            self.call_clauses(&mut call)?;
        }
        if fits && (self.pos == end || form.is_aggregate()) {
            return Ok(json_call(at, call, json));
        }
        Ok(Expr::new(at, ExprKind::Call(Box::new(call))))
    }

    /// Continues behind the arguments that an ordinary call has taken. Returns false, and reads nothing, if they do not fit the form.
    fn json_clauses(&mut self, call: &mut Call, json: &mut JsonClauses) -> Result<bool> {
        use JsonForm as F;
        match (json.form, call.args.len()) {
            (F::Scalar, 1) => return Ok(true),
            (F::Parse, 1) => {
                self.format_of_last(call, json)?;
                json.has_unique_keys = self.unique_keys();
                return Ok(true);
            }
            (F::Query(operation), count) if count == 2 || (count == 1 && self.is("format")) => {
                return self.query_clauses(operation, call, json).map(|()| true);
            }
            (F::Table, 1 | 2) if !self.is_punct(')') => {
                return self.json_table_clauses(call, json).map(|()| true);
            }
            (F::Serialize, 1) => self.format_of_last(call, json)?,
            (F::Object | F::Array, 0) => {}
            (F::Object | F::ObjectAggregate, 1) if self.is_punct(':') || self.is("value") => {
                self.members(call, json)?;
                self.null_clause(json);
                json.has_unique_keys = self.unique_keys();
            }
            (F::Array, _) | (F::ArrayAggregate, 1) => {
                self.format_of_last(call, json)?;
                while json.form == F::Array && self.eat_punct(',') {
                    self.json_argument(call, json)?;
                }
                if json.form == F::ArrayAggregate
                    && call.order_by.is_empty()
                    && self.eat_all(&["order", "by"])
                {
                    call.order_by = self.order_items()?;
                }
                self.null_clause(json);
            }
            _ => return Ok(false),
        }
        self.json_returning(json).map(|()| true)
    }

    /// Parses the members of an object, from behind the first key.
    fn members(&mut self, call: &mut Call, json: &mut JsonClauses) -> Result<()> {
        loop {
            if !self.eat("value") {
                self.expect_punct(':')?;
            }
            self.json_argument(call, json)?;
            if json.form.is_aggregate() || !self.eat_punct(',') {
                return Ok(());
            }
            call.args.push(Argument { name: None, expr: self.expr()? });
        }
    }

    /// As in PostgreSQL, `JSON_ARRAY(query)` becomes `(SELECT JSON_ARRAYAGG(q.a) FROM (query) q(a))`.
    fn json_array_of_query(&mut self, at: usize) -> Result<Expr> {
        const ALIAS: &str = "q";
        self.expect_punct('(')?;
        let query = Box::new(self.nested(|p| p.query())?);

        let expr = Expr::new(at, ExprKind::Column(vec![ALIAS.into(), "a".into()]));
        let call = Call::plain(vec!["json_arrayagg".into()], vec![Argument { name: None, expr }]);
        let mut json = JsonClauses { query_alias: Some(ALIAS), ..JsonClauses::new(JsonForm::ArrayAggregate) };
        self.format_of_last(&call, &mut json)?;
        self.json_returning(&mut json)?;
        self.expect_punct(')')?;

        let items = vec![SelectItem { expr: json_call(at, call, json), alias: Some("json_array".into()) }];
        let alias = Some(Alias { name: ALIAS.into(), columns: vec!["a".into()] });
        let from = vec![TableExpr::Subquery { query, lateral: false, alias, at }];
        let select = SetExpr::Select(Box::new(Select { items, from, ..Select::empty(at) }));
        Ok(Expr::new(at, ExprKind::ScalarQuery(Box::new(Query::of(select, at)))))
    }

    fn query_clauses(&mut self, operation: Operation, call: &mut Call, json: &mut JsonClauses) -> Result<()> {
        self.path_argument(call, json)?;
        self.json_passing(call, json)?;
        if operation != Operation::Exists {
            self.json_returning(json)?;
        }
        if operation == Operation::Query {
            json.form = JsonForm::Query(self.wrapper_and_quotes()?);
        }
        self.json_behaviors(call, json)
    }

    /// Reads the path, if the document's FORMAT clause has ended the ordinary call before it.
    pub(super) fn path_argument(&mut self, call: &mut Call, json: &mut JsonClauses) -> Result<()> {
        if call.args.len() == 1 {
            self.format_of_last(call, json)?;
            self.expect_punct(',')?;
            call.args.push(Argument { name: None, expr: self.expr()? });
        }
        Ok(())
    }

    pub(super) fn json_passing(&mut self, call: &mut Call, json: &mut JsonClauses) -> Result<()> {
        let mut has_variable = self.eat("passing");
        while has_variable {
            self.json_argument(call, json)?;
            self.expect("as")?;
            let last = call.args.len() - 1;
            call.args[last].name = Some(self.label()?);
            has_variable = self.eat_punct(',');
        }
        Ok(())
    }

    /// Parses ON EMPTY and ON ERROR. The binder checks that the function allows them.
    pub(super) fn json_behaviors(&mut self, call: &mut Call, json: &mut JsonClauses) -> Result<()> {
        let has_on_empty = !matches!(json.form, JsonForm::Table | JsonForm::Query(Operation::Exists));
        while json.on_error.is_none() {
            let at = self.at();
            let Some(behavior) = self.json_behavior(call)? else { break };
            self.expect("on")?;
            if has_on_empty && json.on_empty.is_none() && self.eat("empty") {
                (json.on_empty, json.behaviors_at[0]) = (Some(behavior), at);
            } else {
                self.expect("error")?;
                (json.on_error, json.behaviors_at[1]) = (Some(behavior), at);
            }
        }
        Ok(())
    }

    pub(super) fn wrapper_and_quotes(&mut self) -> Result<Operation> {
        let mut operation = Operation::Query;
        let has_wrapper = self.eat("with");
        if has_wrapper && self.eat("conditional") {
            operation = Operation::WrappedIfSeveral;
        } else if has_wrapper {
            self.eat("unconditional");
            operation = Operation::Wrapped;
        }
        if has_wrapper || self.eat("without") {
            self.eat("array");
            self.expect("wrapper")?;
        }

        let at = self.at();
        let omits_quotes = self.eat_all(&["omit", "quotes"]);
        if omits_quotes || self.eat_all(&["keep", "quotes"]) {
            self.eat_all(&["on", "scalar", "string"]);
        }
        if omits_quotes && has_wrapper {
            let what = "SQL/JSON QUOTES behavior must not be specified when WITH WRAPPER is used";
            return Err(syntax_error(what, at));
        }
        Ok(if omits_quotes { Operation::Unquoted } else { operation })
    }

    fn json_behavior(&mut self, call: &mut Call) -> Result<Option<JsonBehavior>> {
        const WORDS: [(&[&str], JsonBehavior); 8] = [
            (&["error"], JsonBehavior::Error),
            (&["null"], JsonBehavior::Null),
            (&["true"], JsonBehavior::Truth(Some(true))),
            (&["false"], JsonBehavior::Truth(Some(false))),
            (&["unknown"], JsonBehavior::Truth(None)),
            (&["empty", "object"], JsonBehavior::EmptyObject),
            (&["empty", "array"], JsonBehavior::EmptyArray),
            (&["empty"], JsonBehavior::EmptyArray),
        ];
        if self.eat("default") {
            call.args.push(Argument { name: None, expr: self.expr()? });
            return Ok(Some(JsonBehavior::Default(call.args.len() - 1)));
        }
        Ok(WORDS.into_iter().find(|(words, _)| self.eat_all(words)).map(|(_, behavior)| behavior))
    }

    fn json_argument(&mut self, call: &mut Call, json: &mut JsonClauses) -> Result<()> {
        call.args.push(Argument { name: None, expr: self.expr()? });
        self.format_of_last(call, json)
    }

    fn format_of_last(&mut self, call: &Call, json: &mut JsonClauses) -> Result<()> {
        json.formats.extend(self.json_format()?.map(|format| (call.args.len() - 1, format)));
        Ok(())
    }

    pub(super) fn json_format(&mut self) -> Result<Option<JsonFormat>> {
        let at = self.at();
        if !self.eat_all(&["format", "json"]) {
            return Ok(None);
        }
        if !self.eat("encoding") {
            return Ok(Some(JsonFormat { encoding: None, at }));
        }

        let (name_at, name) = (self.at(), self.name()?);
        let encoding = ["UTF8", "UTF16", "UTF32"].into_iter().find(|known| known.eq_ignore_ascii_case(&name));
        if encoding.is_none() {
            let what = format!("unrecognized JSON encoding: {name}");
            return Err(PlanError::new(PlanErrorKind::InvalidParameterValue(what)).at(name_at));
        }
        Ok(Some(JsonFormat { encoding, at }))
    }

    fn json_returning(&mut self, json: &mut JsonClauses) -> Result<()> {
        if self.eat("returning") {
            json.returning = Some(self.type_name()?);
            json.returning_format = self.json_format()?;
        }
        Ok(())
    }

    fn null_clause(&mut self, json: &mut JsonClauses) {
        if self.eat_all(&["absent", "on", "null"]) {
            json.skips_nulls = true;
        } else if self.eat_all(&["null", "on", "null"]) {
            json.skips_nulls = false;
        }
    }

    fn unique_keys(&mut self) -> bool {
        let is_unique = self.eat_all(&["with", "unique"]);
        if is_unique || self.eat_all(&["without", "unique"]) {
            self.eat("keys");
        }
        is_unique
    }
}

#[cfg(test)]
mod tests {
    use crate::parse::ast::ExprKind;
    use crate::parse::parse_expr;

    /// `None`: an ordinary call in every version. `Some(true)`: an ordinary call in version 15.
    fn is_plain_call(sql: &str) -> Option<bool> {
        let ExprKind::Call(call) = parse_expr(sql).unwrap().kind else { panic!("{sql}") };
        call.json.map(|json| json.is_plain_call)
    }

    #[test]
    fn calls_of_version_15_stay_calls() {
        for sql in [
            "json_object(a, b)",
            "json_value(a)",
            "json_query(a => 1, b => 2)",
            "s.json_array(1)",
            "json_table(a)",
        ] {
            assert_eq!(is_plain_call(sql), None, "{sql}");
        }
        for sql in ["json_value(value, error)", "json_array(values)", "json_arrayagg(a order by b) over ()"] {
            assert_eq!(is_plain_call(sql), Some(true), "{sql}");
        }
        for sql in [
            "json_value(a, b null on error)",
            "json_object(a : b)",
            "json_array(returning jsonb)",
            "a is json",
            "json_table(a, '$' columns (b int))",
        ] {
            assert_eq!(is_plain_call(sql), Some(false), "{sql}");
        }
    }

    #[test]
    fn deep_nesting_is_refused() {
        let sql = "json_value(".repeat(10_000) + "1" + &", 2, 3)".repeat(10_000);
        assert!(parse_expr(&sql).is_err());
        let paths = "nested '$' columns (".repeat(10_000) + "a int" + &")".repeat(10_000);
        assert!(parse_expr(&format!("json_table(a, '$' columns ({paths}))")).is_err());
    }

    #[test]
    fn no_sequence_of_keywords_panics() {
        let words: Vec<&str> =
            "a , : value format json encoding utf8 passing as returning int with without unique keys \
            wrapper omit quotes default null absent on empty error order by select ( )"
                .split_whitespace()
                .collect();
        let mut state = 1u64;
        let mut next = || {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            words[(state >> 33) as usize % words.len()]
        };

        let starts =
            ["json(", "json_object(a :", "json_array(", "json_arrayagg(a", "json_query(a, b", "(a is json"];
        let texts = starts
            .iter()
            .cycle()
            .take(6_000)
            .map(|start| format!("{start} {} {} {})", next(), next(), next()));
        assert!(texts.filter(|sql| parse_expr(sql).is_ok()).count() > 0);
    }
}
