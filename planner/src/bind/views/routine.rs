//! The defaults of a routine's parameters, and a body in the standard's form, are kept like a view's query and bound like one.
//!
//! A statement that writes sees its target with the columns of today. So it is stored as the printer spells it, with a label before
//! each column, and no new column can change what it means.

use super::names::{Described, describe};
use super::row_policy::as_view;
use super::{Frame, Views};
use crate::bind::Binder;
use crate::error::{PlanError, Result};
use crate::parse::ast::{Assignment, Expr, SetExpr, Statement, StatementKind, With, Write};
use crate::parse::view::parse_query;
use crate::scalar::Scalar;
use crate::variables::{Conflict, Variable, Variables};
use crate::view::CatalogView;
use catalog::RoutineDescriptor;
use catalog::view::ViewDefinition;
use datum::SqlType;
use std::sync::Arc;

/// The expression in the query that stores a default.
pub(super) fn default_expression(default: &ViewDefinition) -> Result<Expr> {
    let SetExpr::Select(mut select) = parse_query(&default.sql)?.body else {
        return Err(PlanError::internal("a default without a select list"));
    };
    select.items.pop().map(|item| item.expr).ok_or_else(|| PlanError::internal("a default without a value"))
}

/// The writes of a statement, those in its WITH too.
pub(super) fn writes_of(statement: &Statement) -> Vec<Write> {
    let (own, with): (_, &Option<With>) = match &statement.kind {
        StatementKind::Insert(insert) => (Some(Write::Insert(insert.clone())), &insert.with),
        StatementKind::Update(update) => (Some(Write::Update(update.clone())), &update.with),
        StatementKind::Delete(delete) => (Some(Write::Delete(delete.clone())), &delete.with),
        StatementKind::Query(query) => (None, &query.with),
        _ => (None, &None),
    };
    let inner = with.iter().flat_map(|with| &with.ctes).filter_map(|cte| match &cte.query.body {
        SetExpr::Write(write) => Some(write.clone()),
        _ => None,
    });
    inner.chain(own).collect()
}

/// Binds the statements of a new routine, and notes what their names mean.
///
/// # Errors
/// For the client.
pub fn describe_body(
    routine: &RoutineDescriptor,
    statements: &[Statement],
    catalog: &dyn CatalogView,
) -> Result<Described> {
    describe(catalog, |binder| {
        binder.take_parameters(routine)?;
        for statement in statements {
            writes_of(statement).iter().try_for_each(|write| binder.note_write(write))?;
            binder.statement(statement, &[])?;
        }
        Ok(Vec::new())
    })
}

/// Binds the defaults of a routine, and its body if that has the standard's form.
///
/// # Errors
/// One does not bind any more.
pub fn check_definitions(routine: &RoutineDescriptor, catalog: &dyn CatalogView) -> Result<()> {
    for default in routine.parameters.iter().flat_map(|parameter| &parameter.default) {
        super::check_query(default, catalog)?;
    }
    check_body(routine, &routine.body, catalog)
}

/// Binds `sql` as the routine's body, if that is in one of the standard's forms.
///
/// # Errors
/// It does not bind.
pub fn check_body(routine: &RoutineDescriptor, sql: &str, catalog: &dyn CatalogView) -> Result<()> {
    match routine.body_names {
        Some(_) => Binder::new(catalog, Vec::new()).stored_body(routine, sql),
        None => Ok(()),
    }
}

impl Views {
    pub fn of_statement(statement: &Statement) -> Views {
        Views::of_body(statement.variables.as_ref().and_then(|variables| variables.names.as_deref()))
    }

    pub(super) fn of_body(names: Option<&ViewDefinition>) -> Views {
        let frames =
            Vec::from_iter(names.map(|names| Frame { view: as_view(0, names, None), alias: "".into() }));
        Views { has_body: names.is_some(), frames, ..Views::default() }
    }
}

impl Binder<'_> {
    /// Makes variables of the inputs of a routine and of their fields. For each, returns the position of the input and the field.
    pub(super) fn take_parameters(
        &mut self,
        routine: &RoutineDescriptor,
    ) -> Result<Vec<(usize, Option<Arc<str>>)>> {
        let (mut named, mut meant) = (Vec::new(), Vec::new());
        for (position, input) in routine.inputs().enumerate() {
            let mut parts: Vec<(Option<Arc<str>>, SqlType)> = vec![(None, input.sql_type())];
            if input.sql_type().id.is_composite() {
                let row = self.composite(input.sql_type().id)?;
                parts.extend(row.names.iter().cloned().map(Some).zip(row.types.iter().copied()));
            }

            let spellings = [
                vec![format!("${}", position + 1)],
                vec![input.name.clone()],
                vec![routine.body_label.clone(), input.name.clone()],
            ];
            for (field, ty) in parts {
                for spelling in &spellings {
                    let name = spelling.iter().cloned().chain(field.as_deref().map(str::to_owned)).collect();
                    named.push(Variable { name, parameter: Ok(meant.len()), fields: None, collation: 0 });
                }
                self.parameters.push(Some(ty));
                meant.push((position, field));
            }
        }
        self.variables =
            Some(Arc::new(Variables { named, conflict: Conflict::UseColumn, ..Variables::default() }));
        Ok(meant)
    }

    /// Binds a text as the stored body of a routine, for its names and types.
    pub(in crate::bind) fn stored_body(&mut self, routine: &RoutineDescriptor, sql: &str) -> Result<()> {
        self.views = Views { is_describing: true, ..Views::of_body(routine.body_names.as_ref()) };
        self.take_parameters(routine)?;
        crate::parse(sql)?.iter().try_for_each(|statement| self.statement(statement, &[]).map(drop))
    }

    /// Notes the target of a write, and the columns to which it assigns.
    fn note_write(&mut self, write: &Write) -> Result<()> {
        let (table, inserted, assignments): (_, &[(String, usize)], &[Assignment]) = match write {
            Write::Insert(insert) => {
                let update = insert.on_conflict.as_ref().and_then(|conflict| conflict.update.as_ref());
                (&insert.table, &insert.columns, update.map_or(&[][..], |(assignments, _)| &assignments[..]))
            }
            Write::Update(update) => (&update.table, &[], &update.assignments),
            Write::Delete(delete) => (&delete.table, &[], &[]),
            Write::Merge(_) => {
                return Err(PlanError::not_supported("MERGE in an unquoted SQL function body"));
            }
        };
        self.source_of_view(table, None, table.at)?;

        let named: Vec<_> = inserted.iter().chain(assignments.iter().flat_map(|own| &own.columns)).collect();
        self.views.note_written(table, |column| named.iter().any(|(name, _)| *name == column.name));
        Ok(())
    }

    pub(in crate::bind) fn default_of_parameter(
        &mut self,
        routine_id: u32,
        default: &ViewDefinition,
    ) -> Result<Scalar> {
        let written = default_expression(default)?;
        // Notes go by positions in the statement's own text.
        let notes = self.literal_notes.take();
        let value = self.in_view(&as_view(routine_id, default, None), "", |binder| {
            binder.plain_expr(&written, "DEFAULT expressions")
        });
        self.literal_notes = notes;
        value
    }
}
