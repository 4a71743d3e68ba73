//! The condition of COPY FROM ... WHERE.

use super::scope::system_column;
use super::{Binder, error};
use crate::error::{PlanErrorKind, Result};
use crate::parse::ast::Expr;
use crate::parse::stored::column_names;
use crate::rules::number_scalar;
use crate::scalar::Scalar;
use crate::view::TableRef;
use catalog::ColumnDescriptor;

impl Binder<'_> {
    /// Over the row of `columns`, with its defaults and before its generated columns are computed.
    pub(super) fn copy_filter(
        &mut self,
        filter: &Expr,
        table: &TableRef,
        columns: &[ColumnDescriptor],
    ) -> Result<Scalar> {
        let (scope, ids) = self.row_scope(table, &table.descriptor.name, columns)?;
        self.scopes.push(scope);
        let bound = self.plain_expr(filter, "COPY FROM WHERE conditions");
        self.scopes.pop();
        let mut condition = self.coerce_bool(bound?, "WHERE", filter.location())?;

        if condition.any(&mut |s| matches!(s, Scalar::Subquery(_))) {
            let what = "cannot use subquery in COPY FROM WHERE condition".to_owned();
            return error(PlanErrorKind::FeatureNotSupported(what), filter.at);
        }
        if condition.any(&mut |s| system_column(s).is_some()) {
            let what = "system columns are not supported in COPY FROM WHERE conditions".to_owned();
            return error(PlanErrorKind::InvalidColumnReference(what), filter.at);
        }
        let named = column_names(filter);
        let own = &table.descriptor.name;
        let reads_row = named.contains(own) && columns.iter().all(|column| column.name != *own);
        let is_read = |column: &ColumnDescriptor| reads_row && !column.hidden || named.contains(&column.name);
        if columns.iter().any(|column| column.generated_sql.is_some() && is_read(column)) {
            let what = "generated columns are not supported in COPY FROM WHERE conditions".to_owned();
            return error(PlanErrorKind::InvalidColumnReference(what), filter.at);
        }

        number_scalar(&mut condition, &ids)?;
        Ok(condition)
    }
}
