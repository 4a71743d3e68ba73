//! Values of composite types in expressions: casts of rows, comparisons, and functions in FROM that give such values.

use super::resolve::{Overload, can_coerce, choose_overload};
use super::scope::{ScopeColumn, ScopeTable};
use super::{Binder, error};
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::plan::{Column, Rel};
use crate::scalar::Scalar;
use datum::record::RowType;
use datum::{CastContext, TypeId};
use std::sync::Arc;

/// What a function in FROM leaves to do with one of its columns.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Finish {
    /// It was read from a document, and so has not met the constraints of its type.
    Check,
    /// It is the function's whole result, so a row stands for its fields.
    Open,
    CheckAndOpen,
    /// It is the first field of a routine's rows, which have this composite type.
    Opened(TypeId),
    /// It is a record that stands for the fields of a column definition list.
    Define,
}

impl Binder<'_> {
    /// Asks for the table whose rows a type, or its elements, are. That loads it, and lets the plan depend on it.
    pub(super) fn load_row_type(&self, ty: TypeId) {
        if let Some(table_id) = ty.catalog_type().and_then(TypeId::table_id) {
            self.view.table_by_id(table_id);
        }
    }

    pub(super) fn composite(&self, ty: TypeId) -> Result<Arc<RowType>> {
        self.load_row_type(ty);
        Ok(self.view.enums().composite(ty)?)
    }

    /// Casts a row field by field. Only one whose fields are at hand can be.
    pub(super) fn cast_row(
        &mut self,
        row: Scalar,
        to: TypeId,
        context: CastContext,
        at: usize,
    ) -> Result<Scalar> {
        let refusal =
            || PlanError::new(PlanErrorKind::CannotCoerce(format!("cannot cast type record to {to}"))).at(at);
        let (given, witness) = match row {
            Scalar::Const { value, .. } if value.is_null() => return Ok(Scalar::null(to)),
            Scalar::Row(fields) => (fields, None),
            Scalar::WholeRow { fields, witness, .. } => (fields, witness),
            Scalar::Param { .. } => {
                let types = self.row_type(&row).ok_or_else(refusal)?.types.into_iter().enumerate();
                let fields = types.map(|(index, ty)| Scalar::Field { arg: Box::new(row.clone()), index, ty });
                (fields.collect(), Some(Box::new(row.clone())))
            }
            _ => return Err(refusal()),
        };
        let row_type = self.composite(to)?;
        if given.len() != row_type.types.len() {
            let amount = if given.len() < row_type.types.len() { "few" } else { "many" };
            return Err(refusal().with_detail(format!("Input has too {amount} columns.")));
        }

        let mut fields = Vec::with_capacity(given.len());
        for (field, ty) in given.into_iter().zip(&row_type.types) {
            let (from, column) = (field.ty(), fields.len() + 1);
            if !self.can_cast(from.id, ty.id, context) {
                let (from, ty) = (from.declared().id, ty.declared().id);
                return Err(
                    refusal().with_detail(format!("Cannot cast type {from} to {ty} in column {column}."))
                );
            }
            fields.push(self.coerce(field, *ty, context, at)?);
        }
        Ok(Scalar::WholeRow { row_type, fields, witness })
    }

    /// Whether `from` is the row type of a table that was created OF the type `to`, or that inherits from the table of `to`.
    pub(super) fn is_typed_by(&self, from: TypeId, to: TypeId) -> bool {
        let table = from.table_id().filter(|_| to.is_composite()).and_then(|id| self.view.table_by_id(id));
        table.is_some_and(|table| table.descriptor.of_type == to.0 || self.ancestor_types(from).contains(&to))
    }

    /// The row types of the tables from which that of a row type inherits, the nearest first.
    pub(super) fn ancestor_types(&self, ty: TypeId) -> Vec<TypeId> {
        let (mut ids, mut next) = (Vec::from_iter(ty.table_id()), 0);
        while let Some(id) = ids.get(next) {
            let parent_ids = self.view.table_by_id(*id).map(|table| table.descriptor.inherits_from.clone());
            for parent_id in parent_ids.unwrap_or_default() {
                if !ids.contains(&parent_id) {
                    ids.push(parent_id);
                }
            }
            next += 1;
        }
        ids.into_iter().skip(1).map(|id| datum::TypeKind::TableRow.type_id(id)).collect()
    }

    /// Converts a row to a type for which `is_typed_by` holds. The fields correspond by name.
    pub(super) fn cast_typed_row(&self, row: Scalar, to: TypeId) -> Result<Scalar> {
        let (row_type, operand) = (self.composite(to)?, Box::new(Scalar::Operand { ty: row.ty() }));
        let own = self.composite(row.ty().id)?;
        let field = |(at, ty): (usize, &datum::SqlType)| {
            let index = own.names.iter().position(|name| *name == row_type.names[at]).unwrap_or(at);
            Scalar::Field { arg: operand.clone(), index, ty: *ty }
        };
        let fields = row_type.types.iter().enumerate().map(field).collect();
        let body = Scalar::WholeRow { row_type, fields, witness: Some(operand) };
        Ok(Scalar::Let { value: Box::new(row), body: Box::new(body) })
    }

    /// `table.name` as `name(table)`, if a function of that name takes a row.
    pub(super) fn function_of_row(
        &mut self,
        table: &ScopeTable,
        name: &str,
        at: usize,
    ) -> Option<Result<Scalar>> {
        if let Some(value) = self.routine_of_row(name, |binder| binder.whole_row(table), at).transpose() {
            return Some(value);
        }
        let overloads: Vec<Overload> = self
            .functions_called(name)
            .iter()
            .map(|f| Overload { args: f.args, variadic: f.variadic, optional: f.optional, result: f.result })
            .collect();
        choose_overload(&overloads, &[TypeId::RECORD], false).ok()?;

        let row = self.whole_row(table);
        Some(self.scalar_call(name, vec![row], false, &[], at))
    }

    /// Prepares the operands of a comparison of which one has a composite type. A literal or a ROW gets that type, so that an
    /// index can serve.
    pub(super) fn align_rows(&mut self, left: Scalar, right: Scalar, at: usize) -> Result<(Scalar, Scalar)> {
        let (l, r) = (left.ty().id, right.ty().id);
        if l == r || !l.is_composite() && !r.is_composite() {
            return Ok((left, right));
        }
        let (left, right) = (self.align_row(left, r, at)?, self.align_row(right, l, at)?);
        self.check_similar(&left, &right)?;
        Ok((left, right))
    }

    /// A ROW that was cast to `record` compares as one value, in which NULL equals NULL. Its literals have no partners, and are text.
    pub(super) fn as_record(&mut self, row: Scalar, at: usize) -> Result<Scalar> {
        let Scalar::Row(fields) = row else { return Ok(row) };
        fields.into_iter().map(|field| self.settle(field, at)).collect::<Result<_>>().map(Scalar::Row)
    }

    /// Checks that two row values have fields of the same types, as far as these are known.
    pub(super) fn check_similar(&self, left: &Scalar, right: &Scalar) -> Result<()> {
        let (Some(l), Some(r)) = (self.row_type(left), self.row_type(right)) else { return Ok(()) };

        let differing = l.types.iter().zip(&r.types).enumerate().find(|(_, (l, r))| l.id != r.id);
        let what = match differing {
            Some((index, (l, r))) => {
                format!(
                    "cannot compare dissimilar column types {} and {} at record column {}",
                    l.id,
                    r.id,
                    index + 1
                )
            }
            None if l.types.len() == r.types.len() => return Ok(()),
            None => "cannot compare record types with different numbers of columns".to_owned(),
        };
        error(PlanErrorKind::DatatypeMismatch(what), 0)
    }

    fn align_row(&mut self, value: Scalar, other: TypeId, at: usize) -> Result<Scalar> {
        match &value {
            _ if !other.is_composite() => Ok(value),
            _ if value.ty().id == TypeId::UNKNOWN => {
                self.coerce_base(value, other.plain(), CastContext::Implicit, at)
            }
            Scalar::Row(fields) => {
                // Neither lengths nor domains have a say in a comparison.
                let row_type = self.composite(other)?;
                let fits = |(field, ty): (&Scalar, &datum::SqlType)| {
                    can_coerce(field.ty().id, ty.id, CastContext::Implicit)
                };
                if fields.len() != row_type.types.len() || !fields.iter().zip(&row_type.types).all(fits) {
                    return Ok(value);
                }
                let fields = fields.iter().zip(&row_type.types);
                let fields = fields
                    .map(|(field, ty)| self.coerce(field.clone(), ty.id.plain(), CastContext::Implicit, at));
                let fields = fields.collect::<Result<_>>()?;
                Ok(Scalar::WholeRow { row_type, fields, witness: None })
            }
            _ => Ok(value),
        }
    }

    /// The field of a row value that has this name, if it has one.
    pub(super) fn named_field(&mut self, row: &Scalar, name: &str) -> Option<Scalar> {
        let row_type = self.row_type(row)?;
        let index = row_type.position(name)?;
        self.views.note_field_read(&row_type, index);
        Some(match row {
            Scalar::WholeRow { fields, witness: None, .. }
                if matches!(fields[index], Scalar::Column { .. }) && row_type.collation(index).is_none() =>
            {
                fields[index].clone()
            }
            _ => Scalar::Field { arg: Box::new(row.clone()), index, ty: row_type.types[index] },
        })
    }

    /// Finishes columns of the functions in FROM, which `todo` names by identity. Gives them as the query sees them, too.
    pub(super) fn finish_functions(
        &mut self,
        rel: Rel,
        todo: &[(usize, Finish)],
    ) -> Result<(Rel, Vec<ScopeColumn>)> {
        let (mut outputs, mut rows, mut has_changed) = (Vec::new(), Vec::new(), false);
        for (at, column) in rel.columns.iter().enumerate() {
            let finish = todo.iter().find(|(id, _)| *id == column.id).map(|(_, finish)| *finish);
            let mut value = Scalar::column(column.id, column.ty);
            if finish == Some(Finish::Define) {
                outputs.extend(self.defined_fields(value)?);
                has_changed = true;
                continue;
            }
            if matches!(finish, Some(Finish::Check | Finish::CheckAndOpen)) {
                value = self.checked(value, column.ty)?;
                has_changed |= matches!(value, Scalar::Checked { .. });
            }
            if let Some(Finish::Opened(ty)) = finish {
                let row_type = self.composite(ty)?;
                self.note_attributes(ty, &rel.columns[at..])?;
                rows.push((outputs.len(), row_type));
            }
            if !column.ty.id.is_composite() || !matches!(finish, Some(Finish::Open | Finish::CheckAndOpen)) {
                outputs.push((column.name.clone(), value));
                continue;
            }

            let row_type = self.composite(column.ty.id)?;
            self.meet_attributes(column.ty.id);
            rows.push((outputs.len(), row_type.clone()));
            for (index, (name, ty)) in row_type.names.iter().zip(&row_type.types).enumerate() {
                outputs.push((name.clone(), Scalar::Field { arg: Box::new(value.clone()), index, ty: *ty }));
            }
            has_changed = true;
        }
        if !has_changed {
            let columns = self.columns_of_functions(&rel.columns, &rows);
            return Ok((rel, columns));
        }

        let output = |(name, value): (Arc<str>, Scalar)| {
            let id = self.fresh();
            self.note_column(id, [&value]);
            (Column { id, name, ty: value.ty(), source: None }, value)
        };
        let outputs = outputs.into_iter().map(output).collect();
        let rel = rel.project(Vec::new(), outputs);
        let columns = self.columns_of_functions(&rel.columns, &rows);
        Ok((rel, columns))
    }

    /// The value of the literal of a row or of an array of rows, unless it depends on the session.
    pub(super) fn row_literal(&self, ty: TypeId, text: &str, at: usize) -> Result<Option<Scalar>> {
        let (mut pending, mut seen) = (vec![ty], Vec::new());
        while let Some(part) = pending.pop().map(|ty| ty.element().unwrap_or(ty)) {
            if part.is_composite() && !seen.contains(&part) {
                seen.push(part);
                pending.extend(self.composite(part)?.types.iter().map(|ty| ty.id));
            } else if part.is_reg()
                || !matches!(part.category(), 'B' | 'C' | 'E' | 'I' | 'N' | 'S' | 'U' | 'Z')
            {
                return Ok(None);
            }
        }

        let ctx = datum::EvalContext { enums: self.view.enums(), ..Default::default() };
        let value =
            datum::text_format::input(ty.plain(), text, &ctx).map_err(|e| PlanError::from(e).at(at))?;
        Ok(Some(Scalar::constant(value, ty)))
    }
}
