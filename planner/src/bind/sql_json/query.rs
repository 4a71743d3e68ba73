//! Binds `JSON_EXISTS`, `JSON_VALUE` and `JSON_QUERY`.
//!
//! Usually the results for ON EMPTY and ON ERROR are constants, and the whole is one call that a cell can run. Otherwise the call
//! reports its outcome to a CASE, which evaluates a DEFAULT only when it is needed, and catches the violations of a domain.

use super::{call_of, mismatch, volatility_of};
use crate::bind::Binder;
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::eval::FAILS;
use crate::parse::ast::{Call, Expr, JsonBehavior, JsonClauses};
use crate::rules::fold;
use crate::scalar::Scalar;
use datum::function::Volatility;
use datum::functions::sql_json::{OUTCOME, QUERY};
use datum::jsonpath::sql_query::{Operation, Options};
use datum::{CastContext, Datum, DatumError, JsonPath, Jsonb, SqlType, TypeId};

/// The RETURNING type, and the results that ON EMPTY and ON ERROR give.
pub(super) struct Results {
    pub options: Options,
    pub returning: SqlType,
    on_empty: Scalar,
    on_error: Scalar,
}

/// A call whose parts are bound.
struct PathCall {
    document: Scalar,
    path: Scalar,
    results: Results,
    /// The names and values of PASSING, alternating.
    passing: Vec<Scalar>,
}

/// Raises 42804 with its argument as the message. No text can name it.
static MISMATCH: datum::Function = datum::Function {
    oid: 0,
    name: "mismatch",
    args: &[TypeId::TEXT],
    variadic: false,
    optional: 0,
    result: TypeId::ANY,
    strict: false,
    volatility: Volatility::Stable,
    eval: |_, args| Err(DatumError::DatatypeMismatch(args[0].as_str().unwrap_or_default().to_owned())),
    since: datum::Release::V0_11,
};

/// Reports the result of an ON EMPTY or ON ERROR that violates the returned domain as a mismatch, as PostgreSQL does.
fn within_domain(value: Scalar, behavior: JsonBehavior, clause: &str) -> Scalar {
    if !matches!(value, Scalar::Checked { .. }) {
        return value;
    }
    let written = if matches!(behavior, JsonBehavior::Default(_)) { "DEFAULT" } else { "NULL" };
    let message = format!("could not coerce ON {clause} expression ({written}) to the RETURNING type");

    let ty = value.ty();
    let raise = call_of(&MISMATCH, vec![Scalar::constant(Datum::text(&message), TypeId::TEXT)], ty);
    let whens = vec![(call_of(&FAILS, vec![value.clone()], TypeId::BOOL), raise)];
    Scalar::Case { whens, otherwise: Box::new(value), ty }
}

/// Refuses an ON EMPTY or ON ERROR that the function does not allow. `column`: the column of JSON_TABLE that it computes.
fn check_behaviors(json: &JsonClauses, operation: Operation, column: Option<&str>) -> Result<()> {
    use JsonBehavior as B;
    let (allowed, function, kind) = match operation {
        Operation::Exists => ("TRUE, FALSE, or UNKNOWN", "JSON_EXISTS", "EXISTS"),
        Operation::Value => ("NULL, or DEFAULT expression", "JSON_VALUE", "scalar"),
        _ => ("NULL, EMPTY ARRAY, EMPTY OBJECT, or DEFAULT expression", "JSON_QUERY", "formatted"),
    };
    let is_allowed = |behavior: B| match behavior {
        B::Error => true,
        B::Truth(_) => operation == Operation::Exists,
        B::Null | B::Default(_) => operation != Operation::Exists,
        B::EmptyArray | B::EmptyObject => !matches!(operation, Operation::Exists | Operation::Value),
    };

    let mut clauses = [(json.on_empty, "EMPTY"), (json.on_error, "ERROR")].into_iter().zip(json.behaviors_at);
    let Some(((_, event), at)) = clauses.find(|((behavior, _), _)| !behavior.is_none_or(is_allowed)) else {
        return Ok(());
    };
    let (place, user) = match column {
        Some(name) => (format!(" for column \"{name}\""), format!("{kind} columns")),
        None => (String::new(), format!("{function}()")),
    };
    let refusal = PlanError::new(PlanErrorKind::SyntaxError(format!("invalid ON {event} behavior{place}")));
    Err(refusal.with_detail(format!("Only ERROR, {allowed} is allowed in ON {event} for {user}.")).at(at))
}

impl Binder<'_> {
    pub(super) fn json_query(
        &mut self,
        call: &Call,
        json: &JsonClauses,
        operation: Operation,
        at: usize,
    ) -> Result<Scalar> {
        let document = self.queried_document(call, json, at)?;
        let path = self.json_path(&call.args[1].expr)?;
        let passing = self.json_passing(call, json)?;
        let results = self.json_results(call, json, operation, None)?;
        self.path_call(PathCall { document, path, results, passing })
    }

    pub(super) fn queried_document(&mut self, call: &Call, json: &JsonClauses, at: usize) -> Result<Scalar> {
        let document = self.json_argument(call, json, 0)?;
        self.coerce(document, TypeId::JSONB.plain(), CastContext::Explicit, at)
    }

    pub(super) fn json_passing(&mut self, call: &Call, json: &JsonClauses) -> Result<Vec<Scalar>> {
        let mut passing = Vec::new();
        for (position, argument) in call.args.iter().enumerate() {
            let Some(name) = &argument.name else { continue };
            passing.push(Scalar::constant(Datum::text(name), TypeId::TEXT));
            passing.push(self.json_argument(call, json, position)?);
        }
        Ok(passing)
    }

    /// `column`: the column of JSON_TABLE that has these clauses.
    pub(super) fn json_results(
        &mut self,
        call: &Call,
        json: &JsonClauses,
        operation: Operation,
        column: Option<&str>,
    ) -> Result<Results> {
        check_behaviors(json, operation, column)?;
        let (default_type, default_on_error) = match operation {
            Operation::Exists => (TypeId::BOOL, JsonBehavior::Truth(Some(false))),
            Operation::Value => (TypeId::TEXT, JsonBehavior::Null),
            _ => (TypeId::JSONB, JsonBehavior::Null),
        };
        let returning = self.json_returning(json)?.unwrap_or(default_type.plain());
        let (on_empty, on_error) =
            (json.on_empty.unwrap_or(JsonBehavior::Null), json.on_error.unwrap_or(default_on_error));
        let options = Options {
            operation,
            raises_on_empty: on_empty == JsonBehavior::Error,
            raises_on_error: on_error == JsonBehavior::Error,
        };

        let mut result = |behavior: JsonBehavior, clause: &str| -> Result<Scalar> {
            let value = self.json_behavior(behavior, call, operation, returning)?;
            Ok(if options.raises_on_error { value } else { within_domain(value, behavior, clause) })
        };
        let (on_empty, on_error) = (result(on_empty, "EMPTY")?, result(on_error, "ERROR")?);
        Ok(Results { options, returning, on_empty, on_error })
    }

    fn json_path(&mut self, written: &Expr) -> Result<Scalar> {
        let path = self.expr(written)?;
        let ty = path.ty().id;
        if ty != TypeId::UNKNOWN && !self.can_cast(ty, TypeId::JSONPATH, CastContext::Explicit) {
            let what = format!("JSON path expression must be of type jsonpath, not of type {ty}");
            return mismatch(what, written.location());
        }

        let mut path = self.coerce(path, TypeId::JSONPATH.plain(), CastContext::Explicit, written.at)?;
        fold(&mut path);
        Ok(path)
    }

    /// Binds the result that ON EMPTY or ON ERROR gives.
    fn json_behavior(
        &mut self,
        behavior: JsonBehavior,
        call: &Call,
        operation: Operation,
        ty: SqlType,
    ) -> Result<Scalar> {
        let document =
            |text| Jsonb::parse(text).map(|empty| Scalar::constant(Datum::Jsonb(empty), TypeId::JSONB));
        let (value, at) = match behavior {
            JsonBehavior::Error | JsonBehavior::Null | JsonBehavior::Truth(None) => {
                return self.checked(Scalar::null(ty.base()), ty);
            }
            JsonBehavior::Truth(Some(truth)) if ty == TypeId::BOOL.plain() => return Ok(Scalar::bool(truth)),
            JsonBehavior::Truth(Some(truth)) if ty.id == TypeId::INT4 => (Scalar::bool(truth), 0),
            JsonBehavior::Truth(Some(truth)) => (document(if truth { "true" } else { "false" })?, 0),
            JsonBehavior::EmptyArray => (document("[]")?, 0),
            JsonBehavior::EmptyObject => (document("{}")?, 0),
            JsonBehavior::Default(position) => {
                let written = &call.args[position].expr;
                (self.json_default(written)?, written.location())
            }
        };

        let from = value.ty().id;
        let context = if matches!(ty.id.category(), 'S' | 'V') {
            CastContext::Assignment
        } else {
            CastContext::Explicit
        };
        let mut value = if from == TypeId::JSONB && ty.id != TypeId::JSONB {
            self.converted_document(value, operation, ty)?
        } else if from == TypeId::UNKNOWN || self.can_cast(from, ty.id, context) {
            self.coerce(value, ty, context, at)?
        } else {
            let what = format!("cannot cast behavior expression of type {from} to {}", ty.id);
            let hint = format!("You will need to explicitly cast the expression to type {}.", ty.id);
            return Err(PlanError::new(PlanErrorKind::CannotCoerce(what)).with_hint(hint).at(at));
        };
        fold(&mut value);
        Ok(value)
    }

    fn json_default(&mut self, written: &Expr) -> Result<Scalar> {
        let value = self.plain_expr(written, "DEFAULT expressions")?;
        if value.has_subquery() {
            let what =
                "can only specify a constant, non-aggregate function, or operator expression for DEFAULT";
            return mismatch(what, written.location());
        }
        if value.any(&mut |part| matches!(part, Scalar::Column { .. })) {
            return mismatch("DEFAULT expression must not contain column references", written.location());
        }
        Ok(value)
    }

    /// Converts a DEFAULT of type `jsonb` as JSON_QUERY converts an item.
    fn converted_document(&mut self, document: Scalar, operation: Operation, ty: SqlType) -> Result<Scalar> {
        let operation = if operation == Operation::Unquoted { operation } else { Operation::Query };
        let options = Options { operation, raises_on_empty: true, raises_on_error: true };
        self.path_call(PathCall {
            document,
            path: Scalar::constant(Datum::JsonPath(JsonPath::parse("$")?), TypeId::JSONPATH),
            results: Results {
                options,
                returning: ty,
                on_empty: Scalar::null(ty),
                on_error: Scalar::null(ty),
            },
            passing: Vec::new(),
        })
    }

    fn path_volatility(&self, call: &PathCall) -> Volatility {
        let is_fixed = match call.path.as_const() {
            Some(Datum::JsonPath(path)) => !path.has_datetime(),
            other => other.is_some(),
        };
        // PostgreSQL accepts these types in generated columns and indexes. There they are read with the default DateStyle.
        let ty = call.results.returning.id;
        let is_settled = self.is_stored && matches!(ty, TypeId::DATE | TypeId::TIME | TypeId::TIMESTAMP);

        let types = call.passing.iter().map(|value| value.ty().id).chain((!is_settled).then_some(ty));
        if is_fixed { volatility_of(types) } else { Volatility::Stable }
    }

    fn path_call(&mut self, call: PathCall) -> Result<Scalar> {
        let volatility = self.path_volatility(&call);
        let PathCall { document, path, results, passing } = call;
        let ty = results.returning;
        let mut args = vec![document, path];
        args.extend(description(results.options, ty));

        let field = |index, ty| {
            let outcome = Scalar::Operand { ty: TypeId::RECORD.plain() };
            Scalar::Field { arg: Box::new(outcome), index, ty }
        };
        let value = self.checked(field(2, ty.base()), ty)?;
        let has_constraints = matches!(value, Scalar::Checked { .. });
        let are_constants = results.on_empty.as_const().is_some() && results.on_error.as_const().is_some();
        if are_constants && !has_constraints && ty.id.catalog_type().is_none() {
            args.extend([results.on_empty, results.on_error].into_iter().chain(passing));
            return Ok(call_of(QUERY.with(volatility), args, ty));
        }

        let whens =
            results.into_branches([field(0, TypeId::BOOL.plain()), field(1, TypeId::BOOL.plain())], &value);
        args.extend([Scalar::null(TypeId::BOOL), Scalar::null(TypeId::BOOL)].into_iter().chain(passing));
        Ok(Scalar::Let {
            value: Box::new(call_of(OUTCOME.with(volatility), args, TypeId::RECORD)),
            body: Box::new(Scalar::Case { whens, otherwise: Box::new(value), ty }),
        })
    }
}

/// The arguments `options`, `type` and `typmod`.
pub(super) fn description(options: Options, ty: SqlType) -> [Scalar; 3] {
    [
        Scalar::constant(Datum::Int4(options.encode()), TypeId::INT4),
        Scalar::constant(Datum::Oid(ty.id.0), TypeId::OID),
        Scalar::constant(Datum::Int4(ty.typmod), TypeId::INT4),
    ]
}

impl Results {
    /// The branches of a CASE over an outcome, whose ELSE is `value`. The violation of a domain counts as an error.
    pub(super) fn into_branches(
        self,
        [is_empty, mut is_error]: [Scalar; 2],
        value: &Scalar,
    ) -> Vec<(Scalar, Scalar)> {
        if matches!(value, Scalar::Checked { .. }) && !self.options.raises_on_error {
            is_error = Scalar::Or(vec![is_error, call_of(&FAILS, vec![value.clone()], TypeId::BOOL)]);
        }
        vec![(is_empty, self.on_empty), (is_error, self.on_error)]
    }
}
