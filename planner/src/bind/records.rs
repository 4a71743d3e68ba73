//! Rows without a composite type in columns. Their type says nothing, so the binder notes the fields of each such column.

use super::Binder;
use crate::error::{PlanError, Result};
use crate::parse::ast::TypeName;
use crate::plan::Column;
use crate::scalar::Scalar;
use datum::functions::defined_row::AS_DEFINED;
use datum::record::RowType;
use datum::{CastContext, TypeId};
use std::sync::Arc;

fn has_same_types(a: &RowType, b: &RowType) -> bool {
    a.types.iter().map(|ty| ty.id).eq(b.types.iter().map(|ty| ty.id))
}

impl Binder<'_> {
    /// Notes the fields of a column, if all its values are records whose fields have the same types.
    pub(super) fn note_record<'s>(&mut self, id: usize, values: impl IntoIterator<Item = &'s Scalar>) {
        let mut values = values.into_iter();
        let first = values.next().filter(|first| first.ty().id == TypeId::RECORD);
        let Some(fields) = first.and_then(|first| self.row_type(first)) else { return };
        if values.all(|other| self.row_type(other).is_some_and(|other| has_same_types(&fields, &other))) {
            self.record_fields.entry(id).or_insert(fields);
        }
    }

    /// Notes that columns show the values of others.
    pub(super) fn copy_records(&mut self, from: &[Column], to: &[Column]) {
        for (from, to) in from.iter().zip(to) {
            self.note_record(to.id, [&Scalar::column(from.id, from.ty)]);
        }
    }

    /// The column of a function in FROM whose records get their fields from a column definition list.
    pub(super) fn defined_column(
        &mut self,
        name: &str,
        definitions: &[(String, TypeName)],
    ) -> Result<Column> {
        let column = Column { id: self.fresh(), name: name.into(), ty: TypeId::RECORD.plain(), source: None };
        let defined = self.defined_row_type(definitions)?;
        self.record_fields.extend(defined.map(|defined| (column.id, defined)));
        Ok(column)
    }

    /// The fields of a `defined_column`. Only its values can tell whether the list is right.
    pub(super) fn defined_fields(&mut self, column: Scalar) -> Result<Vec<(Arc<str>, Scalar)>> {
        let defined = self.row_type(&column).ok_or_else(|| PlanError::internal("a record without a list"))?;
        let args = vec![column, Scalar::constant(defined.to_datum(), TypeId::RECORD)];
        let row = Scalar::Call { function: &AS_DEFINED, args, spread: false, ty: TypeId::RECORD.plain() };

        let mut fields = Vec::with_capacity(defined.types.len());
        for (index, (name, ty)) in defined.names.iter().zip(&defined.types).enumerate() {
            let field = Scalar::Field { arg: Box::new(row.clone()), index, ty: ty.id.plain() };
            fields.push((name.clone(), self.coerce(field, *ty, CastContext::Assignment, 0)?));
        }
        Ok(fields)
    }
}
