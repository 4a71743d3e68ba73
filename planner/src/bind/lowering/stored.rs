//! Calls in the expressions of tables and domains: their marks, and the copies of their routines (`catalog::routine_copies`).

use super::calls::Lowering;
use super::names::Copying;
use crate::bind::Binder;
use crate::bind::deparse::{Style, deparse};
use crate::bind::literals::Site;
use crate::bind::same::same;
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::calls::{name_of_call, operator_at};
use crate::parse::literals::replaced;
use crate::plan::{Access, AccessObject};
use crate::rules::{is_immutable, number_scalar};
use crate::scalar::Scalar;
use crate::view::{CatalogView, Enclosing, RoutineRef};
use catalog::descriptor::privilege::EXECUTE;
use catalog::index::IndexExpression;
use catalog::partitioning::is_bound_check;
use catalog::rewrite::Assignment;
use catalog::routine::RoutineKind;
use catalog::routine_copies::{RoutineCopies, add_once, from_mark, mark, marked};
use catalog::{ColumnDescriptor, ConstraintDescriptor, TableDescriptor};
use datum::EvalContext;
use datum::functions::string_any::quote_ident;

impl<'a> Binder<'a> {
    pub(in crate::bind) fn copier_of_key(
        view: &'a dyn CatalogView,
        table: &TableDescriptor,
        key: &IndexExpression,
        ctx: &EvalContext,
    ) -> Copier<'a> {
        let named =
            |c: &ColumnDescriptor| ColumnDescriptor { name: IndexExpression::alias(c.id), ..c.clone() };
        let columns: Vec<ColumnDescriptor> = table.columns.iter().map(named).collect();

        let mut copier = Copier::new(view, table, key.routines.as_deref(), ctx);

        // The entries of the index may rest on the results of another version than the database has now.
        let may_differ = |earlier: &&RoutineCopies| {
            earlier.routines.iter().any(|copy| datum::functions::of_18::may_be_called_by(&copy.routine.body))
        };
        if let Some(earlier) = key.routines.as_deref().filter(may_differ) {
            copier.copies.stored_version = earlier.stored_version;
        }

        copier.add_computed(&key.sql, Site::Row { table: &table.name, columns: &columns, ty: None });
        copier
    }

    /// Names the routines of an expression by their marks. An operator or a cast of the catalog has no name to replace, so then the
    /// whole expression is written anew, with calls of their functions. The binder must keep calls.
    pub(in crate::bind) fn mark_calls(mut self, sql: &mut String, site: Site<'_>) -> Result<()> {
        self.lowering.takes_names = true;
        let (mut bound, ids) = match self.bind_at(sql, site) {
            Ok(Some(bound)) => bound,
            // Stored text finds every extension, also one that the database lacks.
            Err(error)
                if matches!(error.kind(), PlanErrorKind::UndefinedFunction(_))
                    && Binder::keeping_calls(self.view).bind_at(sql, site).is_ok() =>
            {
                return Err(error.without_position());
            }
            // Whoever stores the text says what else is wrong with it.
            _ => return Ok(()),
        };
        // Jobs and writers compute keys without asking for privileges.
        if matches!(site, Site::Row { .. }) {
            self.check_extension_calls()?;
        }

        let mut calls = std::mem::take(&mut self.lowering.calls);
        calls.sort_by_key(|(at, _)| *at);
        calls.dedup_by_key(|(at, routine)| (*at, routine.id));
        let edit = |(at, routine): &(usize, RoutineRef)| {
            let (bytes, name) = name_of_call(sql, *at)?;
            (name == routine.descriptor.name || from_mark(&name) == Some(routine.id))
                .then(|| (bytes, mark(routine.id)))
        };
        if let Some(mut edits) =
            calls.iter().map(edit).collect::<Option<Vec<_>>>().filter(|_| !self.lowering.has_built)
        {
            edits.extend(self.lowering.hiding_operators.iter().filter_map(|(at, extension)| {
                let (bytes, symbol) = operator_at(sql, *at)?;
                Some((bytes, format!(" OPERATOR({}.{symbol}) ", quote_ident(extension))))
            }));
            edits.sort_by_key(|(bytes, _)| bytes.start);
            edits.dedup();
            *sql = replaced(sql, edits);
            return Ok(());
        }

        let columns = if let Site::Row { columns, .. } = site { columns } else { &[] };
        let names: Vec<String> = columns.iter().map(|column| quote_ident(&column.name)).collect();
        let printed =
            number_scalar(&mut bound, &ids).ok().and_then(|()| deparse(&bound, &names, Style::Pretty));
        *sql = printed.ok_or_else(|| {
            PlanError::not_supported("an operator or a cast of the catalog in this expression of a table")
                .with_hint("Call its function instead.")
        })?;
        Ok(())
    }
}

/// Makes the copies for some expressions.
pub struct Copier<'a> {
    view: &'a dyn CatalogView,
    copies: RoutineCopies,
    /// The privileges that the calls need, at any depth.
    calls: Vec<Access>,
    unresolved_ids: Vec<u32>,
    /// Stored values may depend on these routines of the earlier copies, so they never become unresolved.
    resolved_ids: Vec<u32>,
    is_extended: bool,
    /// Has the default configuration of text search: that of the earlier copies, or else the session's.
    ctx: EvalContext,
}

impl<'a> Copier<'a> {
    /// `earlier`: the copies that these replace, whose names keep their meaning. A restored dump has no search path, so the table's
    /// schema and `public` come last in any.
    pub fn new(
        view: &'a dyn CatalogView,
        table: &TableDescriptor,
        earlier: Option<&RoutineCopies>,
        ctx: &EvalContext,
    ) -> Copier<'a> {
        let time_zone =
            earlier.map_or_else(|| ctx.time_zone.to_string(), |earlier| earlier.time_zone.clone());
        let mut search_path = earlier.map_or_else(Vec::new, |earlier| earlier.search_path.clone());
        let last = view.schema_name(table.schema_id).into_iter().chain(["public".to_owned()]);
        for schema in
            view.search_path().into_iter().chain(last).filter(|schema| !schema.starts_with("pg_temp"))
        {
            add_once(&mut search_path, schema);
        }
        let resolved =
            earlier.iter().flat_map(|earlier| &earlier.routines).filter(|copy| !copy.is_unresolved);
        Copier {
            view,
            copies: RoutineCopies {
                search_path,
                time_zone,
                stored_version: view.postgres_version().stored(),
                ..Default::default()
            },
            calls: Vec::new(),
            unresolved_ids: Vec::new(),
            resolved_ids: resolved.map(|copy| copy.id).collect(),
            is_extended: false,
            ctx: EvalContext {
                search_configuration: earlier.and_then(RoutineCopies::default_configuration),
                ..ctx.clone()
            },
        }
    }

    pub fn add(&mut self, sql: &str, site: Site<'_>) {
        self.copy(sql, site, Lowering::default());
    }

    /// As `add`, for a key or a generated column.
    fn add_computed(&mut self, sql: &str, site: Site<'_>) {
        let unresolved = self.copy(sql, site, Lowering::for_pure());
        self.unresolved_ids.extend(unresolved.into_iter().filter(|id| !self.resolved_ids.contains(id)));
    }

    /// Returns the ids of the immutable functions that name a missing object.
    fn copy(&mut self, sql: &str, site: Site<'_>, lowering: Lowering) -> Vec<u32> {
        if marked(sql).next().is_none() {
            return Vec::new();
        }
        let path = self.copies.search_path.clone();
        let mut copying = Copying::new(self.view, &path, Enclosing::default());
        copying.is_for_table = true;

        // A text that does not bind now does not bind by the copies either, and whoever uses it says why.
        let mut binder = Binder { lowering, ..Binder::new(&copying, Vec::new()) };
        binder.bind_at(sql, site).ok();
        self.is_extended |= binder.lowering.is_extended;
        marked(sql).for_each(|id| drop(copying.routine_by_id(id)));
        self.copies.merge(&copying.copies());
        let mut used = copying.enclosing.used.take();
        used.retain(|routine| routine.descriptor.kind() == RoutineKind::Function);
        self.calls.extend(used.iter().map(|routine| Access {
            object: AccessObject::Routine(routine.id),
            privileges: EXECUTE,
            role: None,
            columns: Default::default(),
        }));
        self.calls.extend(copying.unchecked.take());
        binder.lowering.unresolved_ids
    }

    /// Adds all that the writers of a table evaluate, other than keys.
    pub fn add_table(&mut self, table: &TableDescriptor) {
        for shape in table.shapes() {
            self.add_row(&table.name, &shape.columns, &shape.checks);
        }
        for step in table.rewrite.iter().flat_map(|rewrite| &rewrite.steps) {
            for Assignment { column, sql } in &step.assignments {
                self.add(
                    sql,
                    Site::Row { table: &table.name, columns: &step.inputs, ty: Some(column.sql_type()) },
                );
            }
        }
        for domain in table.enums.iter().flat_map(|used| &used.definition) {
            self.add_row("", &domain.columns, &domain.checks);
        }
    }

    fn add_row(&mut self, table: &str, columns: &[ColumnDescriptor], checks: &[ConstraintDescriptor]) {
        for column in columns {
            column.default_sql.iter().for_each(|sql| self.add(sql, Site::Default(column)));
            let site = Site::Row { table, columns, ty: Some(column.sql_type()) };
            column.generated_sql.iter().for_each(|sql| self.add_computed(sql, site));
        }
        for check in checks {
            // The bound of a partition repeats its parent's key.
            let add = if is_bound_check(&check.name) { Self::add_computed } else { Self::add };
            add(self, &check.check_sql, Site::Row { table, columns, ty: None });
        }
    }

    /// # Errors
    /// The role may not execute one of the routines.
    pub fn check_rights(&self) -> Result<()> {
        Ok(self.calls.iter().try_for_each(|access| self.view.check_access(access))?)
    }

    /// `None`: no routine is called.
    pub fn finish(mut self) -> Option<Box<RoutineCopies>> {
        if self.is_extended {
            self.copies.set_extended(datum::search::default_configuration(&self.ctx).ok());
        }
        (!self.copies.routines.is_empty())
            .then(|| Box::new(self.copies.with_unresolved(&self.unresolved_ids)))
    }
}

fn generated(
    view: &dyn CatalogView,
    table: &TableDescriptor,
    column: &ColumnDescriptor,
    copies: &RoutineCopies,
) -> Option<Scalar> {
    let site = Site::Row { table: &table.name, columns: &table.columns, ty: Some(column.sql_type()) };
    let mut binder = Binder::new(view, Vec::new()).with_copies(Some(copies));
    let (mut value, ids) = binder.bind_at(column.generated_sql.as_ref()?, site).ok()??;
    number_scalar(&mut value, &ids).ok().map(|()| value)
}

/// Whether a generated column is immutable by these copies.
pub fn is_steady(
    view: &dyn CatalogView,
    table: &TableDescriptor,
    column: &ColumnDescriptor,
    copies: &RoutineCopies,
) -> bool {
    generated(view, table, column, copies).is_some_and(|value| is_immutable(&value))
}

/// Whether a generated column gets the same values by the old copies and the new ones, wherever the old ones give a value.
pub fn is_computed_alike(
    view: &dyn CatalogView,
    table: &TableDescriptor,
    column: &ColumnDescriptor,
    [old, new]: [&RoutineCopies; 2],
) -> bool {
    let new = new.clone().with_unresolved(&old.unresolved_ids());
    let [old, new] = [old, &new].map(|copies| generated(view, table, column, copies));
    old.zip(new).is_some_and(|(old, new)| same(&old, &new))
}
