//! Binds RETURNING, with its names for the row before and after the write.
//!
//! The executor evaluates RETURNING over the written row and the extra columns of the write's source. So the old values of an UPDATE
//! are extra columns that copy the target's, and the row that an INSERT or DELETE lacks consists of constant NULLs. Both keep the
//! identities of the target's columns, and therefore need the same privileges and policies.
//!
//! `old` and `new` are in a scope outside the statement's own, so a table or column of that name keeps its meaning.

use super::aggregate::SelectState;
use super::scope::{Scope, ScopeColumn, ScopeTable};
use super::whole_row::Presence;
use super::{Binder, error};
use crate::error::{PlanErrorKind, Result};
use crate::parse::ast::{RowName, RowNames, SelectItem};
use crate::plan::{Column, Returning};
use crate::scalar::Scalar;
use catalog::trigger::Operation;
use datum::TypeId;
use std::collections::HashSet;

/// The same table, with other values for its columns.
fn with_values(table: &ScopeTable, mut value: impl FnMut(&ScopeColumn) -> Scalar) -> ScopeTable {
    let columns = table.columns.iter().map(|own| ScopeColumn { expr: Some(value(own)), ..own.clone() });
    ScopeTable { columns: columns.collect(), ..table.clone() }
}

fn absent(table: &ScopeTable) -> ScopeTable {
    ScopeTable { presence: Presence::Never, ..with_values(table, |own| Scalar::null(own.column.ty)) }
}

impl Binder<'_> {
    /// Binds the clause over the columns with the identities `row`. The target is the first table of `scope`.
    ///
    /// `extras` are the values that the write's source can add to that row. Afterwards it holds those that the source must add.
    pub(super) fn returning(
        &mut self,
        (items, names): (&[SelectItem], &RowNames),
        operation: Operation,
        scope: Scope,
        row: &[usize],
        extras: &mut Vec<(Column, Scalar)>,
    ) -> Result<Option<Returning>> {
        if items.is_empty() {
            extras.clear();
            return Ok(None);
        }
        let target = &scope.tables[0];
        let old = names.old.as_ref().map(|_| match operation {
            Operation::Insert => absent(target),
            Operation::Update => with_values(target, |own| self.copy_of(own, extras)),
            _ => target.clone(),
        });
        let new = names
            .new
            .as_ref()
            .map(|_| if operation == Operation::Delete { absent(target) } else { target.clone() });
        let (exprs, columns) = self.returned_values(items, names, scope, [old, new])?;

        // A subquery may name the row in its WITH, where `used` does not look.
        if !exprs.iter().any(Scalar::has_subquery) {
            let mut used = HashSet::new();
            exprs.iter().for_each(|expr| crate::rules::used(expr, &mut used));
            extras.retain(|(column, _)| used.contains(&column.id));
        }
        extras.iter().for_each(|(_, value)| self.views.note_read(value));
        let ids: Vec<usize> = row.iter().copied().chain(extras.iter().map(|(column, _)| column.id)).collect();
        self.numbered_returning(exprs, columns, &ids)
    }

    /// Binds the clause of ON CONFLICT DO UPDATE that names the old row.
    ///
    /// `row` ends with the column that is NULL unless the row was updated. The executor puts the old row behind it.
    pub(super) fn returning_of_upsert(
        &mut self,
        (items, names): (&[SelectItem], &RowNames),
        (scope, row): (Scope, &[usize]),
        (old_scope, old_row): (Scope, &[usize]),
    ) -> Result<Option<Returning>> {
        let updated =
            Column { id: row[row.len() - 1], name: "updated".into(), ty: TypeId::BOOL.plain(), source: None };
        // The columns of a view are expressions, which need not be NULL for a row of NULLs.
        let old = with_values(&old_scope.tables[0], |own| Scalar::Case {
            whens: vec![(Scalar::column(updated.id, updated.ty), own.scalar())],
            otherwise: Box::new(Scalar::null(own.column.ty)),
            ty: own.column.ty,
        });
        let old = ScopeTable { presence: Presence::Witness(updated), ..old };

        let new = scope.tables[0].clone();
        let (exprs, columns) = self.returned_values(items, names, scope, [Some(old), Some(new)])?;
        let returning = self.numbered_returning(exprs, columns, &[row, old_row].concat())?;
        Ok(returning.map(|returning| Returning { reads_conflicting_row: true, ..returning }))
    }

    /// Offers a copy of a column among the extras, and returns its value.
    fn copy_of(&mut self, own: &ScopeColumn, extras: &mut Vec<(Column, Scalar)>) -> Scalar {
        let (id, ty, value) = (self.fresh(), own.column.ty, own.scalar());
        self.note_column(id, [&value]);
        extras
            .push((Column { id, name: format!("old.{}", own.column.name).into(), ty, source: None }, value));
        Scalar::column(id, ty)
    }

    fn returned_values(
        &mut self,
        items: &[SelectItem],
        names: &RowNames,
        scope: Scope,
        rows: [Option<ScopeTable>; 2],
    ) -> Result<(Vec<Scalar>, Vec<Column>)> {
        let mut outer = Scope::default();
        for (name, row) in [&names.old, &names.new].into_iter().zip(rows) {
            let (Some(RowName { name, at, is_explicit }), Some(row)) = (name, row) else { continue };
            let is_taken = scope.tables.iter().chain(&outer.tables).any(|table| *table.alias == **name);
            if *is_explicit && is_taken {
                return error(PlanErrorKind::DuplicateAlias(name.clone()), *at);
            }
            if *is_explicit || !(is_taken || self.begins_variable(name)) {
                outer.tables.push(ScopeTable { alias: name.as_str().into(), schema: None, ..row });
            }
        }

        let known: Vec<Column> = scope.columns.iter().map(|own| own.column.clone()).collect();
        let depth = self.scopes.len();
        self.scopes.extend([outer, scope]);
        self.selects.push(SelectState {
            no_aggregates: Some("RETURNING"),
            no_windows: Some("RETURNING"),
            no_sets: Some("RETURNING"),
            ..SelectState::default()
        });
        let targets = self.targets(items, false);
        self.selects.pop();
        self.scopes.truncate(depth);

        let (mut exprs, mut columns) = (Vec::new(), Vec::new());
        for target in targets? {
            columns.push(self.output_column(&target.expr, &target.name, &columns, &known));
            exprs.push(target.expr);
        }
        Ok((exprs, columns))
    }

    /// Whether the name keeps meaning a variable of the routine, such as a trigger's NEW. PostgreSQL 18 calls it ambiguous.
    fn begins_variable(&self, name: &str) -> bool {
        let is_18 = self.view.postgres_version().is_18();
        let lenient = self.visible_variables().filter(|variables| !(is_18 && variables.binds_strictly));
        let mut variables = lenient.into_iter().flat_map(|variables| &variables.named);
        variables.any(|variable| variable.name.first().is_some_and(|first| first == name))
    }

    fn numbered_returning(
        &mut self,
        mut exprs: Vec<Scalar>,
        columns: Vec<Column>,
        row: &[usize],
    ) -> Result<Option<Returning>> {
        let query = self.over_row(exprs.iter_mut().collect(), row)?;
        Ok(Some(Returning { exprs, columns, query, reads_conflicting_row: false }))
    }
}
