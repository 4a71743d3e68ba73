//! What text search needs of the binder: the names of its objects, and the functions that take the text of a query.

use super::Binder;
use crate::error::{PlanError, Result};
use crate::parse::literals::quoted;
use crate::parse::parse_expr;
use crate::parse::view::parse_query;
use crate::scalar::Scalar;
use datum::{Datum, DatumError, EvalContext, SqlType, TypeId};
use std::sync::Arc;

/// `ts_rewrite(tsquery, text)`, and the two forms of `ts_stat`.
const REWRITE: u32 = 3685;
const STATISTICS: [u32; 2] = [3689, 3690];

impl Binder<'_> {
    /// Whether calls must be told that the database's `LC_CTYPE` is C. A view is printed with the arguments that it names.
    pub(super) fn knows_only_ascii(&self) -> bool {
        self.view.collation(datum::collation::DEFAULT).is_some_and(|own| own.is_ascii)
            && !self.views.is_describing()
    }

    /// Gives a call or an operator of text search the argument that makes it know only ASCII, if the database does.
    pub(super) fn with_own_letters(&self, node: Scalar) -> Scalar {
        let function = match &node {
            Scalar::Call { function, .. } if datum::search::takes_letters(function) => Some(*function),
            Scalar::Operator { operator, .. } => datum::search::function_with_letters(operator),
            _ => None,
        };
        match (function.filter(|_| self.knows_only_ascii()), node) {
            (Some(function), Scalar::Operator { mut args, ty, .. } | Scalar::Call { mut args, ty, .. }) => {
                args.push(Scalar::bool(true));
                Scalar::Call { function, args, spread: false, ty }
            }
            (_, node) => node,
        }
    }

    /// A literal of `regconfig` or `regdictionary` is a constant. So a call with it can be folded, match an index and run in a cell.
    pub(super) fn search_object(&mut self, name: Arc<str>, ty: SqlType, at: usize) -> Result<Scalar> {
        let is_number = name.bytes().all(|byte| byte.is_ascii_digit());
        let kept = if is_number { None } else { self.view.kept_name(ty.id, &name)? };
        if !is_number && kept.is_none() && !self.has_no_catalog() {
            return Err(PlanError::from(datum::search::undefined(ty.id, &name)).at(at));
        }

        let value = datum::text_format::input(ty, kept.as_deref().unwrap_or(&name), &EvalContext::default());
        if !is_number {
            // A text that is kept gets the OID.
            self.open_literal(name, ty);
        }
        Ok(Scalar::Const { value: value.map_err(|error| PlanError::from(error).at(at))?, ty })
    }

    /// Puts an array with its rows in the place of an argument that is the text of a query. That query is then a part of the plan,
    /// with the rights and the snapshot of its statement.
    pub(super) fn open_query_argument(
        &mut self,
        function_oid: u32,
        args: &mut [Scalar],
        at: usize,
    ) -> Result<()> {
        let place = match function_oid {
            REWRITE => 1,
            _ if STATISTICS.contains(&function_oid) => 0,
            _ => return Ok(()),
        };
        // The refusal also keeps statements that differ in this text from sharing a plan.
        let varying = || PlanError::not_supported("the text of a query that is not a string constant").at(at);
        let Datum::Text(written) = args[place].as_const().cloned().ok_or_else(varying)? else {
            return Ok(());
        };
        let sql = written.trim_end().trim_end_matches(';');
        let moved = |mut error: PlanError| {
            error.0.position = None;
            error.at(at)
        };

        let columns = parse_query(sql)
            .and_then(|query| self.with_invoker_privileges(|binder| binder.query(&query)))
            .map_err(moved)?
            .columns;
        let types: Vec<TypeId> = columns.iter().map(|column| column.ty.id).collect();
        let rows = match (place, &types[..]) {
            (0, [TypeId::TSVECTOR]) => counts(sql, args.get(1))?,
            (1, [TypeId::TSQUERY, TypeId::TSQUERY]) => {
                format!("SELECT ARRAY[a, b] FROM ({sql}\n) AS rules (a, b)")
            }
            (0, _) => return Err(invalid("ts_stat query must return one tsvector column")),
            _ => return Err(invalid("ts_rewrite query must return two tsquery columns")),
        };
        args[place] = parse_expr(&format!("ARRAY({rows})"))
            .and_then(|array| self.with_invoker_privileges(|binder| binder.expr(&array)))
            .map_err(moved)?;
        Ok(())
    }
}

fn invalid(text: &str) -> PlanError {
    DatumError::InvalidParameterValue(text.to_owned()).into()
}

/// A query for each lexeme of the vectors that `sql` gives, with the numbers of its documents and of its occurrences.
fn counts(sql: &str, weights: Option<&Scalar>) -> Result<String> {
    let varying = || PlanError::not_supported("ts_stat with weights that are not a constant");
    let named = weights.map(|weights| weights.as_const().ok_or_else(varying)).transpose()?;
    let named = named.and_then(Datum::as_str).unwrap_or_default().to_ascii_lowercase();
    let letters: Vec<&str> =
        ["a", "b", "c", "d"].into_iter().filter(|letter| named.contains(letter)).collect();
    let vector = match letters.is_empty() {
        true => "v".to_owned(),
        false => format!("pg_catalog.ts_filter(v, {})", quoted(&format!("{{{}}}", letters.join(",")))),
    };
    Ok(format!(
        "SELECT ARRAY[lexeme, pg_catalog.count(*)::text, pg_catalog.sum(coalesce(pg_catalog.cardinality(positions), 1))::text] \
         FROM ({sql}\n) AS documents (v), pg_catalog.unnest({vector}) AS entries GROUP BY lexeme"
    ))
}
