//! Replaces the virtual generated columns of a table in scope by their expressions.

use super::Binder;
use super::collate::with_implicit_collation;
use super::scope::{Scope, ScopeColumn};
use crate::error::Result;
use crate::scalar::Scalar;
use catalog::ColumnDescriptor;

impl Binder<'_> {
    /// Gives the virtual columns in `row` their expressions. `row` must still have the names of `columns`.
    ///
    /// The definition of a view is bound without them, because it depends on the column that it names.
    pub(super) fn expand_virtual(
        &mut self,
        (table, columns): (&str, &[ColumnDescriptor]),
        row: &mut [ScopeColumn],
    ) -> Result<()> {
        if self.views.is_describing() {
            return Ok(());
        }
        let place = |row: &[ScopeColumn], name: &str| row.iter().position(|own| *own.column.name == *name);
        for column in columns {
            let Some(sql) = column.virtual_sql() else { continue };
            let Some(at) = place(row, &column.name) else { continue };

            // The text must not see the names of a view or a routine around the statement.
            let ty = column.sql_type();
            let mut value = Binder::new(self.view, Vec::new()).generation((table, columns), sql, ty, None)?;
            value.transform(&mut |part| {
                if let Scalar::Column { index, ty } = *part {
                    let input = place(row, &columns[index].name);
                    *part = input.map_or(Scalar::null(ty), |input| row[input].scalar());
                }
            });

            let value = Scalar::Relabel { arg: Box::new(value), ty };
            row[at].expr = Some(with_implicit_collation(value, column.collation_id));
            self.virtual_ids.push(row[at].column.id);
        }
        Ok(())
    }

    /// As `expand_virtual`, for the scope of one table.
    pub(super) fn expand_virtual_in(
        &mut self,
        table: (&str, &[ColumnDescriptor]),
        scope: &mut Scope,
    ) -> Result<()> {
        if table.1.iter().any(|column| column.is_virtual) {
            self.expand_virtual(table, &mut scope.columns)?;
            scope.tables[0].columns.clone_from(&scope.columns);
        }
        Ok(())
    }
}
