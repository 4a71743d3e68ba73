//! Binds SQL/JSON expressions as casts and as calls of `datum::functions::sql_json`, which both executors and the cells can run.

mod constructors;
mod query;
mod table;

use super::{Binder, error};
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::{Call, ExprKind, FunctionItem, JsonClauses, JsonForm};
use crate::scalar::Scalar;
use datum::function::Volatility;
use datum::functions::sql_json::{IS_JSON, PARSE_UNIQUE};
use datum::jsonpath::sql_query::Operation;
use datum::{CastContext, Datum, Function, SqlType, TypeId};

fn call_of(function: &'static Function, args: Vec<Scalar>, ty: impl Into<SqlType>) -> Scalar {
    Scalar::Call { function, args, spread: false, ty: ty.into() }
}

fn mismatch<T>(what: impl Into<String>, at: usize) -> Result<T> {
    error(PlanErrorKind::DatatypeMismatch(what.into()), at)
}

fn unsupported(what: &str, at: usize) -> PlanError {
    PlanError::new(PlanErrorKind::FeatureNotSupported(what.into())).at(at)
}

fn is_json(ty: TypeId) -> bool {
    matches!(ty, TypeId::JSON | TypeId::JSONB)
}

/// Whether values of the type can hold the text of a document.
fn holds_text(ty: TypeId) -> bool {
    ty == TypeId::BYTEA || ty.category() == 'S'
}

/// A conversion between JSON and these types is stable if the text of one of them depends on settings or on the catalog.
fn volatility_of(types: impl IntoIterator<Item = TypeId>) -> Volatility {
    let is_stable = |ty: TypeId| {
        let inner = ty.innermost();
        ty.catalog_type().is_some()
            || matches!(inner.category(), 'D' | 'T')
            || matches!(inner, TypeId::MONEY | TypeId::BYTEA | TypeId::XML)
            || inner.is_reg()
            || inner.is_row()
    };
    if types.into_iter().any(is_stable) { Volatility::Stable } else { Volatility::Immutable }
}

/// Returns the call and its clauses if an item of FROM is JSON_TABLE.
pub(super) fn json_table_in(items: &[FunctionItem]) -> Option<(&Call, &JsonClauses)> {
    let [FunctionItem { expr, column_types }] = items else { return None };
    let ExprKind::Call(call) = &expr.kind else { return None };
    let json = call.json.as_deref()?;
    (json.form == JsonForm::Table && column_types.is_empty()).then_some((&**call, json))
}

impl Binder<'_> {
    /// Returns the clauses of a call if it means SQL/JSON in this database.
    pub(super) fn json_syntax<'c>(&self, call: &'c Call) -> Option<&'c JsonClauses> {
        call.json.as_deref().filter(|json| !json.is_plain_call || self.view.postgres_version().is_18())
    }

    pub(super) fn sql_json(&mut self, call: &Call, json: &JsonClauses, at: usize) -> Result<Scalar> {
        match json.form {
            JsonForm::Predicate(item_type) => self.json_predicate(call, json, item_type),
            JsonForm::Parse => self.json_parse(call, json, at),
            JsonForm::Scalar => {
                let value = self.json_argument(call, json, 0)?;
                self.scalar_call("to_json", vec![value], false, &[], at)
            }
            JsonForm::Serialize => self.json_serialize(call, json, at),
            JsonForm::Object | JsonForm::Array => self.json_constructor(call, json, at),
            JsonForm::ObjectAggregate | JsonForm::ArrayAggregate => self.json_aggregate(call, json, at),
            JsonForm::Query(operation) => self.json_query(call, json, operation, at),
            JsonForm::Table => {
                error(PlanErrorKind::SyntaxError("JSON_TABLE must be an item of FROM by itself".into()), at)
            }
        }
    }

    fn json_predicate(&mut self, call: &Call, json: &JsonClauses, item_type: &str) -> Result<Scalar> {
        let (value, at) = (self.json_argument(call, json, 0)?, call.args[0].expr.location());
        let value = match value.ty().id {
            ty if is_json(ty) => value,
            ty if holds_text(ty) => self.document_text(value, at)?,
            ty => return mismatch(format!("cannot use type {ty} in IS JSON predicate"), at),
        };

        let item_type = Scalar::constant(Datum::text(item_type), TypeId::TEXT);
        Ok(call_of(&IS_JSON, vec![value, item_type, Scalar::bool(json.has_unique_keys)], TypeId::BOOL))
    }

    fn json_parse(&mut self, call: &Call, json: &JsonClauses, at: usize) -> Result<Scalar> {
        let value = self.json_argument(call, json, 0)?;
        let ty = value.ty().id;
        if !json.has_unique_keys {
            let value = if ty == TypeId::BYTEA { self.document_text(value, at)? } else { value };
            return self.coerce(value, TypeId::JSON.plain(), CastContext::Explicit, at);
        }

        if !holds_text(ty) && json.formats.is_empty() {
            return mismatch("cannot use non-string types with WITH UNIQUE KEYS clause", at);
        }
        Ok(call_of(&PARSE_UNIQUE, vec![self.document_text(value, at)?], TypeId::JSON))
    }

    fn json_serialize(&mut self, call: &Call, json: &JsonClauses, at: usize) -> Result<Scalar> {
        let value = self.json_argument(call, json, 0)?;
        let document = self.as_document(value, "implicit", call.args[0].expr.location())?;

        let ty = self.json_returning(json)?.unwrap_or(TypeId::TEXT.plain());
        if !holds_text(ty.id) {
            let what = format!("cannot use type {} in RETURNING clause of JSON_SERIALIZE()", ty.id);
            let refusal = PlanError::new(PlanErrorKind::DatatypeMismatch(what));
            return Err(refusal.with_hint("Try returning a string type or bytea."));
        }
        self.json_output(document, Some(ty), at)
    }

    /// Binds an argument. With FORMAT JSON, a string becomes the document that it spells.
    fn json_argument(&mut self, call: &Call, json: &JsonClauses, position: usize) -> Result<Scalar> {
        let written = &call.args[position].expr;
        let value = self.expr(written)?;
        let value = self.settle(value, written.at)?;

        let Some(format) = json.format_of(position) else { return Ok(value) };
        if format.encoding.is_some() && value.ty().id != TypeId::BYTEA {
            return mismatch("JSON ENCODING clause is only allowed for bytea input type", format.at);
        }
        check_encoding(format.encoding, format.at)?;
        self.as_document(value, "explicit", written.location())
    }

    /// `clause` says whether FORMAT JSON is `explicit` or `implicit`.
    fn as_document(&mut self, value: Scalar, clause: &str, at: usize) -> Result<Scalar> {
        match value.ty().id {
            ty if is_json(ty) => Ok(value),
            ty if holds_text(ty) => {
                let text = self.document_text(value, at)?;
                self.coerce(text, TypeId::JSON.plain(), CastContext::Explicit, at)
            }
            _ => mismatch(format!("cannot use non-string types with {clause} FORMAT JSON clause"), at),
        }
    }

    fn document_text(&mut self, value: Scalar, at: usize) -> Result<Scalar> {
        if value.ty().id == TypeId::BYTEA {
            return self.recode("convert_from", value, at);
        }
        self.coerce(value, TypeId::TEXT.plain(), CastContext::Explicit, at)
    }

    fn recode(&mut self, function: &str, value: Scalar, at: usize) -> Result<Scalar> {
        let encoding = Scalar::constant(Datum::text("UTF8"), TypeId::NAME);
        self.scalar_call(function, vec![value, encoding], false, &[], at)
    }

    /// Resolves the type of RETURNING, and checks its FORMAT clause.
    fn json_returning(&mut self, json: &JsonClauses) -> Result<Option<SqlType>> {
        let Some(name) = &json.returning else { return Ok(None) };
        let ty = self.resolve_type(name)?;
        if matches!(ty.id.category(), 'P' | 'X') {
            return Err(unsupported("returning pseudo-types is not supported in SQL/JSON functions", 0));
        }

        let Some(format) = json.returning_format else { return Ok(Some(ty)) };
        if json.form == JsonForm::Query(Operation::Value) {
            let what = "cannot specify FORMAT JSON in RETURNING clause of JSON_VALUE()";
            return error(PlanErrorKind::SyntaxError(what.into()), format.at);
        }
        if !is_json(ty.id) && !holds_text(ty.id) {
            return Err(unsupported("cannot use JSON format with non-string output types", format.at));
        }
        if format.encoding.is_some() && ty.id != TypeId::BYTEA {
            return Err(unsupported("cannot set JSON encoding for non-bytea output types", format.at));
        }
        check_encoding(format.encoding, format.at).map(|()| Some(ty))
    }

    /// Converts a document that a constructor has made to the type of RETURNING.
    fn json_output(&mut self, mut document: Scalar, returning: Option<SqlType>, at: usize) -> Result<Scalar> {
        let Some(ty) = returning else { return Ok(document) };
        if ty.id == TypeId::BYTEA {
            let text = self.document_text(document, at)?;
            document = self.recode("convert_to", text, at)?;
        }
        self.coerce(document, ty, CastContext::Assignment, at)
    }
}

fn check_encoding(encoding: Option<&str>, at: usize) -> Result<()> {
    if encoding.is_none_or(|name| name == "UTF8") {
        return Ok(());
    }
    Err(unsupported("unsupported JSON encoding", at).with_hint("Only UTF8 JSON encoding is supported."))
}
