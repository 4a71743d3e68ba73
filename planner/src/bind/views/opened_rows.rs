//! The rows of a table that a view's query opens into columns: by `(row).*`, or as those of a function in FROM.
//!
//! The view keeps the columns that the table had, as it does for a table in FROM. They are noted as a source without a name.

use crate::bind::Binder;
use crate::bind::scope::ScopeColumn;
use crate::plan::Column;
use crate::scalar::Scalar;
use datum::record::RowType;
use std::sync::Arc;

/// A field as the query at hand knows it.
pub(in crate::bind) struct KnownField {
    pub name: Arc<str>,
    /// Among those that the row has today. `None`: it has been dropped.
    pub index: Option<usize>,
}

impl Binder<'_> {
    pub(in crate::bind) fn known_fields(&self, row: &RowType) -> Vec<KnownField> {
        let Some(source) = self.views.source_of_rows(row).filter(|_| !self.is_stored) else {
            let today =
                |(index, name): (usize, &Arc<str>)| KnownField { name: name.clone(), index: Some(index) };
            return row.names.iter().enumerate().map(today).collect();
        };
        let known = source.columns.iter().map(|old| KnownField {
            name: old.name.as_str().into(),
            index: row.numbers.iter().position(|number| *number == old.id),
        });
        known.collect()
    }

    /// The columns of functions in FROM. `rows`: each row that has been opened, with the position of its first column.
    ///
    /// A dropped field keeps its place, as NULL, until the alias has named the columns. `forget_dropped` must follow.
    pub(in crate::bind) fn columns_of_functions(
        &mut self,
        columns: &[Column],
        rows: &[(usize, Arc<RowType>)],
    ) -> Vec<ScopeColumn> {
        let plain = |column: &Column| ScopeColumn { column: column.clone(), hidden: false, expr: None };
        let (mut known, mut next) = (Vec::with_capacity(columns.len()), 0);
        for (first, row) in rows {
            known.extend(columns[next..*first].iter().map(plain));
            next = first + row.types.len();

            let fields = &columns[*first..next];
            self.views.note_opened(row, fields);
            for KnownField { name, index } in self.known_fields(row) {
                known.push(match index {
                    Some(index) => plain(&Column { name, ..fields[index].clone() }),
                    None => {
                        let ty = datum::TypeId::TEXT.plain();
                        let column = Column { id: self.fresh(), name, ty, source: None };
                        ScopeColumn { column, hidden: false, expr: Some(Scalar::null(ty)) }
                    }
                });
            }
        }
        known.extend(columns[next..].iter().map(plain));
        known
    }
}

/// No view reads a dropped field, or it could not have been dropped.
pub(in crate::bind) fn forget_dropped(scope: &mut crate::bind::scope::Scope) {
    scope.columns.retain(|column| column.expr.is_none());
    scope.tables[0].columns.retain(|column| column.expr.is_none());
}
