//! Binds TABLESAMPLE, as a filter over the table. Tables have no pages, so SYSTEM takes single rows as BERNOULLI does.

use super::query::filter;
use super::scope::Scope;
use super::{Binder, error};
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::{Expr, Sample, TableExpr};
use crate::partitions::{CTID_ID, spans_children};
use crate::plan::Rel;
use crate::scalar::Scalar;
use crate::view::{Relation, TableRef};
use datum::functions::sample::{FRACTION, IS_TAKEN, SEED};
use datum::{CastContext, Datum, DatumError, Function, TypeId};

fn call(function: &'static Function, args: Vec<Scalar>) -> Scalar {
    Scalar::Call { function, args, spread: false, ty: function.result.plain() }
}

impl Binder<'_> {
    /// The arguments may name what is `left` of the table.
    pub(super) fn sampled(
        &mut self,
        table: &TableExpr,
        sample: &Sample,
        left: &Scope,
    ) -> Result<(Rel, Scope)> {
        let (rel, scope) = self.table_expr(table, left)?;
        let stored = self.table_to_sample(table)?;

        self.scopes.push(left.clone());
        let args = self.sample_arguments(sample);
        self.scopes.pop();

        let is_key = |id: u32| match spans_children(&stored.descriptor) {
            true => id == CTID_ID,
            false => stored.descriptor.primary.columns.iter().any(|key| key.column_id == id),
        };
        let key = rel.columns.iter().filter(|column| column.source.is_some_and(|(_, id)| is_key(id)));
        let args = args?.into_iter().chain(key.map(|column| Scalar::column(column.id, column.ty))).collect();
        Ok((filter(rel, call(&IS_TAKEN, args)), scope))
    }

    fn table_to_sample(&mut self, table: &TableExpr) -> Result<TableRef> {
        let TableExpr::Table { name, at, .. } = table else {
            return Err(PlanError::internal("TABLESAMPLE of something that has no name"));
        };
        let is_cte = name.schema.is_none() && self.cte_names.iter().any(|(cte, _)| *cte == name.name);
        if !is_cte && let Relation::Table(stored) = self.relation(name)? {
            return Ok(stored);
        }
        let what = "TABLESAMPLE clause can only be applied to tables and materialized views";
        error(PlanErrorKind::FeatureNotSupported(what.into()), *at)
    }

    /// The fraction, and the values that make the seed.
    fn sample_arguments(&mut self, Sample { method, arguments, seed }: &Sample) -> Result<Vec<Scalar>> {
        let is_built_in = method.schema.as_deref().is_none_or(|schema| schema == "pg_catalog");
        if !is_built_in || !matches!(method.name.as_str(), "system" | "bernoulli") {
            let what = format!("tablesample method {} does not exist", method.name);
            return error(PlanErrorKind::UndefinedObject(what), method.at);
        }
        let [percent] = &arguments[..] else {
            let what = DatumError::InvalidSampleArgument("a tablesample method requires 1 argument");
            return Err(PlanError::from(what).at(method.at));
        };

        let mut args = vec![self.checked_argument(&FRACTION, percent)?];
        match seed {
            Some(seed) => args.push(self.checked_argument(&SEED, seed)?),
            // Each statement has other samples, and so has each place in it.
            None => args.extend([
                self.scalar_call("statement_timestamp", vec![], false, &[], method.at)?,
                Scalar::constant(Datum::Int8(self.fresh() as i64), TypeId::INT8),
            ]),
        }
        Ok(args)
    }

    /// An argument that is the same for all rows, in the function that checks it.
    fn checked_argument(&mut self, check: &'static Function, e: &Expr) -> Result<Scalar> {
        let value = self.plain_expr(e, "functions in FROM")?;
        let value = self.coerce(value, check.args[0].plain(), CastContext::Assignment, e.at)?;
        if crate::rules::is_volatile(&value) {
            return Err(PlanError::not_supported("a volatile argument of TABLESAMPLE").at(e.at));
        }
        Ok(call(check, vec![value]))
    }
}
