//! Infers the unique indexes that the keys and the condition of ON CONFLICT mean.

use super::generated::NamedColumn;
use super::index::BoundIndex;
use super::same::same;
use super::scope::Scope;
use super::views::WriteTarget;
use super::{Binder, error};
use crate::error::{PlanErrorKind, Result};
use crate::parse::ast::{Expr, ExprKind};
use crate::rules::{fold, implies, number_scalar};
use crate::scalar::Scalar;
use catalog::{ColumnDescriptor, IndexColumn, IndexDescriptor, TableDescriptor};
use datum::operator_class::OperatorClass;

impl Binder<'_> {
    /// The ids of the indexes that have just these keys, in any order, and whose predicates the condition implies.
    pub(super) fn arbiters(
        &mut self,
        into: &WriteTarget,
        alias: &str,
        written: &[(Expr, Option<&OperatorClass>)],
        condition: Option<&Expr>,
    ) -> Result<Vec<u32>> {
        let table = &*into.table.descriptor;
        let (scope, ids) = self.arbiter_scope(into, alias)?;
        let scopes = std::mem::replace(&mut self.scopes, vec![scope]);
        let mut bind = |obeys: bool| -> Result<(Vec<Scalar>, Option<Scalar>)> {
            self.lowering.is_strict = obeys;
            let keys = written.iter().map(|(key, _)| self.arbiter_part(key, &ids)).collect::<Result<_>>()?;
            Ok((keys, condition.map(|condition| self.arbiter_part(condition, &ids)).transpose()?))
        };
        let obeys =
            |index: &IndexDescriptor| index.expressions().any(|key| catalog::strict::is_strict(&key.sql));
        let (obeying, plain) = (table.all_indexes().any(obeys).then(|| bind(true)), bind(false));
        self.scopes = scopes;
        let (plain, obeying) = (plain?, obeying.transpose()?);

        let mut arbiters = Vec::new();
        for index in
            table.all_indexes().filter(|index| index.unique && !index.is_exclusion && index.is_public())
        {
            let (keys, condition) = obeying.as_ref().filter(|_| obeys(index)).unwrap_or(&plain);
            let mut bound = BoundIndex::new(self.view, table, index)?;
            for key in &mut bound.keys {
                if let Some((value, _)) = super::collate::keyed_value(key) {
                    *key = value.clone();
                }
            }
            bound.keys.iter_mut().chain(&mut bound.predicate).for_each(super::of_18::as_written);
            let is_implied =
                bound.predicate.is_none_or(|predicate| implies(condition.as_slice(), &predicate));
            let has_key = |(key, (_, class)): (&Scalar, &(Expr, Option<&OperatorClass>))| {
                let mut own = bound.keys.iter().zip(&index.columns);
                own.any(|(own, column)| {
                    same(own, key) && class.is_none_or(|class| is_of_family(table, column, class))
                })
            };
            let is_named = |own: &Scalar| keys.iter().any(|key| same(own, key));
            if is_implied && keys.iter().zip(written).all(has_key) && bound.keys.iter().all(is_named) {
                arbiters.push(index.id);
            }
        }
        if arbiters.is_empty() {
            let what = "there is no unique or exclusion constraint matching the ON CONFLICT specification";
            return error(PlanErrorKind::InvalidColumnReference(what.to_owned()), 0);
        }
        Ok(arbiters)
    }

    /// The names that an arbiter may use, over a row laid out as the table's columns.
    fn arbiter_scope(&mut self, into: &WriteTarget, alias: &str) -> Result<(Scope, Vec<usize>)> {
        let columns = &into.table.descriptor.columns;
        if into.is_view() {
            let (row, ids) = self.stored_row_scope(&into.table, alias, columns);
            return Ok((self.target_scope(into, row)?, ids));
        }

        let named = |c: &ColumnDescriptor| NamedColumn {
            name: if c.is_public() { c.name.clone() } else { String::new() },
            hidden: false,
            ..c.into()
        };
        Ok(self.definition_scope(alias, &columns.iter().map(named).collect::<Vec<_>>()))
    }

    fn arbiter_part(&mut self, mut expr: &Expr, ids: &[usize]) -> Result<Scalar> {
        while let ExprKind::Collate { expr: inner, .. } = &expr.kind {
            expr = inner;
        }
        let before = std::mem::replace(&mut self.lowering.takes_names, true);
        let bound = self.stored_expr(expr, "index expressions");
        self.lowering.takes_names = before;
        let mut bound = bound?;
        if bound.has_subquery() {
            let what = "cannot use subquery in index expression".to_owned();
            return error(PlanErrorKind::FeatureNotSupported(what), expr.location());
        }
        number_scalar(&mut bound, ids)?;
        fold(&mut bound);
        Ok(bound)
    }
}

fn is_of_family(table: &TableDescriptor, key: &IndexColumn, class: &OperatorClass) -> bool {
    let own = OperatorClass::by_oid(key.operator_class)
        .or_else(|| OperatorClass::default_for(key.declared().sql_type(table).id));
    own.is_some_and(|own| (own.family, own.input) == (class.family, class.input))
}
