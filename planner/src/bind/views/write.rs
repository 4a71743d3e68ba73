//! A write to a view becomes one to the table below it.
//!
//! The statement is bound as one to the table, with three changes. The columns that it assigns get the table's names. Its
//! expressions see the view's columns, as expressions over the table's row. The conditions of the views choose the rows to change,
//! and under CHECK OPTION they judge the new ones. A view with an INSTEAD OF trigger for the statement stands in for the table.

use super::{check_nesting, definition, role_of};
use crate::bind::query::filter;
use crate::bind::scope::{Scope, ScopeColumn, ScopeTable};
use crate::bind::whole_row::Presence;
use crate::bind::{Binder, error};
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::{Assignment, Expr, ExprKind, Insert, Query, Select, SetExpr, TableExpr};
use crate::parse::ddl::ObjectName;
use crate::parse::view::parse_query;
use crate::plan::{Column, Rel};
use crate::row_query::ViewCheck;
use crate::rules::barrier;
use crate::scalar::Scalar;
use crate::view::{CatalogView, Relation, TableRef};
use catalog::ColumnDescriptor;
use catalog::descriptor::privilege;
use catalog::trigger::{Moment, Operation};
use catalog::view::CheckOption;
use datum::DatumError;
use std::borrow::Cow;
use std::sync::Arc;

const NO_SINGLE_SOURCE: &str =
    "Views that do not select from a single table or view are not automatically updatable.";

/// What INSERT, UPDATE or DELETE names.
pub(in crate::bind) struct WriteTarget {
    pub table: TableRef,
    /// The table with the defaults of the views.
    pub with_defaults: TableRef,
    /// The named view first; empty if the statement names a table.
    layers: Vec<Layer>,
    /// For each column of the named view, the name of the table's column that it shows.
    shown: Vec<Option<String>>,
}

struct Layer {
    view: TableRef,
    select: Select,
    /// For each column of the view, the id of the table's column that it shows.
    shown_ids: Vec<Option<u32>>,
}

impl Layer {
    /// The view's columns that show one of these of the table.
    fn showing(&self, ids: &[u32]) -> Vec<u32> {
        let columns = self.view.descriptor.columns.iter().zip(&self.shown_ids);
        columns
            .filter(|(_, shown)| shown.is_some_and(|id| ids.contains(&id)))
            .map(|(own, _)| own.id)
            .collect()
    }
}

/// The columns of a view and its condition, over a row of the table.
struct Seen {
    columns: Vec<ScopeColumn>,
    condition: Option<Scalar>,
}

/// Says why nobody can write through a view, by its own query alone.
pub fn why_not_updatable(view: &TableRef, catalog: &dyn CatalogView) -> Option<String> {
    Binder::describing(view, catalog).layer(view, "write to").err().and_then(|error| error.0.detail)
}

/// Which columns of a view can be assigned; `None` if not even DELETE works.
pub fn updatable_columns(view: &TableRef, catalog: &dyn CatalogView) -> Option<Vec<bool>> {
    let mut binder = Binder::new(catalog, Vec::new());
    binder.views.is_describing = true;
    Some(binder.view_target(view, "write to").ok()?.shown.iter().map(Option::is_some).collect())
}

/// The SELECT of a query whose rows are rows of what it reads, or else the reason.
fn simple_select(query: Query) -> std::result::Result<Select, String> {
    let refuse = |what: &str| Err(format!("Views {what} are not automatically updatable."));
    if query.with.is_some() {
        return refuse("containing WITH");
    }
    if query.limit.is_some() || query.offset.is_some() {
        return refuse("containing LIMIT or OFFSET");
    }
    let select = match query.body {
        SetExpr::Select(select) => *select,
        SetExpr::Query(inner) => return simple_select(*inner),
        SetExpr::SetOp { .. } => return refuse("containing UNION, INTERSECT, or EXCEPT"),
        SetExpr::Values(_) | SetExpr::Write(_) => return Err(NO_SINGLE_SOURCE.into()),
    };

    let mut called = None;
    let outputs =
        select.items.iter().map(|item| &item.expr).chain(query.order_by.iter().map(|key| &key.expr));
    outputs.for_each(|expr| expr.walk(&mut |part| called = called.or_else(|| multiplying_call(part))));
    match called {
        _ if select.distinct.is_some() => refuse("containing DISTINCT"),
        _ if !select.group_by.is_empty() => refuse("containing GROUP BY"),
        _ if matches!(select.from[..], [TableExpr::Sampled { .. }]) => refuse("containing TABLESAMPLE"),
        _ if select.having.is_some() => refuse("containing HAVING"),
        Some(what) => refuse(what),
        None => Ok(select),
    }
}

/// Describes a call whose value belongs to several rows, or that makes several.
fn multiplying_call(expr: &Expr) -> Option<&'static str> {
    let ExprKind::Call(call) = &expr.kind else { return None };
    let name = call.name.last()?;
    if call.over.is_some() {
        Some("that return window functions")
    } else if !call.within_group.is_empty()
        || call.json.as_ref().is_some_and(|json| json.form.is_aggregate())
        || !datum::aggregates::by_name(name).is_empty()
    {
        Some("that return aggregate functions")
    } else {
        let is_set =
            !datum::table_functions::by_name(name).is_empty() && datum::functions::by_name(name).is_empty();
        is_set.then_some("that return set-returning functions")
    }
}

/// Whether triggers take the rows of the statement that `verb` stands for.
fn is_served_by_triggers(view: &TableRef, verb: &str) -> bool {
    let operation = match verb {
        "insert into" => Operation::Insert,
        "update" => Operation::Update,
        "delete from" => Operation::Delete,
        _ => return false,
    };
    view.descriptor.has_row_trigger(Moment::InsteadOf, operation)
}

fn computed_column(verb: &str, column: &str, view: &str) -> PlanError {
    let what = format!("cannot {verb} column \"{column}\" of view \"{view}\"");
    PlanError::new(PlanErrorKind::FeatureNotSupported(what))
        .with_detail("View columns that are not columns of their base relation are not updatable.")
}

impl WriteTarget {
    fn of_table(table: TableRef) -> WriteTarget {
        WriteTarget { with_defaults: table.clone(), table, layers: Vec::new(), shown: Vec::new() }
    }

    pub fn is_view(&self) -> bool {
        !self.layers.is_empty() || self.table.descriptor.is_plain_view()
    }

    /// Whether a view on the way to the table has an INSTEAD OF trigger for any statement.
    pub fn has_instead_triggers(&self) -> bool {
        let mut views = self.layers.iter().map(|layer| &layer.view).chain([&self.table]);
        views.any(|view| {
            ["insert into", "update", "delete from"].into_iter().any(|verb| is_served_by_triggers(view, verb))
        })
    }

    /// The role whose rights count on the table; `None`: the current one.
    pub fn role(&self) -> Option<u32> {
        role_of(&self.layers.last()?.view)
    }

    /// Whether one of the views has a WHERE, which reads the table's rows even if the statement does not.
    pub fn has_condition(&self) -> bool {
        self.layers.iter().any(|layer| layer.select.filter.is_some())
    }

    /// The table's name for a column that the statement assigns.
    fn column(&self, name: &str, at: usize, verb: &str) -> Result<String> {
        let view = &self.layers[0].view.descriptor;
        let Some(position) = view.columns.iter().position(|column| column.name == name) else {
            let what = format!("column \"{name}\" of relation \"{}\" does not exist", view.name);
            return error(PlanErrorKind::UndefinedColumn(what), at);
        };
        self.shown[position].clone().ok_or_else(|| computed_column(verb, name, &view.name))
    }

    /// The columns of an INSERT with the table's names. Two columns of the view may show the same one.
    fn inserted_columns(&self, written: &[(String, usize)]) -> Result<Vec<(String, usize)>> {
        let mut columns: Vec<(String, usize)> = Vec::new();
        for (name, at) in written {
            let own = self.column(name, *at, "insert into")?;
            if columns
                .iter()
                .zip(written)
                .any(|(earlier, as_written)| earlier.0 == own && as_written.0 != *name)
            {
                return error(
                    PlanErrorKind::SyntaxError(format!("multiple assignments to same column \"{own}\"")),
                    0,
                );
            }
            columns.push((own, *at));
        }
        Ok(columns)
    }

    /// A SET clause with the table's names.
    pub fn assignments<'s>(&self, list: &'s [Assignment]) -> Result<Cow<'s, [Assignment]>> {
        self.renamed(list, "update")
    }

    fn renamed<'s>(&self, list: &'s [Assignment], verb: &str) -> Result<Cow<'s, [Assignment]>> {
        if self.layers.is_empty() {
            return Ok(Cow::Borrowed(list));
        }
        let mut list = list.to_vec();
        for (name, at) in list.iter_mut().flat_map(|assignment| &mut assignment.columns) {
            *name = self.column(name, *at, verb)?;
        }
        Ok(Cow::Owned(list))
    }
}

impl Binder<'_> {
    /// `verb` completes "cannot ... view".
    pub(in crate::bind) fn write_target(&mut self, name: &ObjectName, verb: &str) -> Result<WriteTarget> {
        self.reads.has_read_target = false;
        if self.transition_parameter(name).is_some() {
            let what = format!("relation \"{}\" cannot be the target of a modifying statement", name.name);
            return error(PlanErrorKind::FeatureNotSupported(what), 0);
        }
        match self.relation(name)? {
            Relation::View(view) => self.view_target(&view, verb),
            _ => self.target_table(name, verb).map(WriteTarget::of_table),
        }
    }

    fn view_target(&mut self, view: &TableRef, verb: &str) -> Result<WriteTarget> {
        self.check_unrestricted(view)?;
        let (mut layers, mut below) = (Vec::<Layer>::new(), view.clone());
        while below.descriptor.is_plain_view() && !is_served_by_triggers(&below, verb) {
            check_nesting(&below, layers.iter().map(|layer| &layer.view))?;
            self.uses(below.id, below.version);
            let (layer, next) = self.in_view(&below, "", |binder| binder.layer(&below, verb))?;
            layers.push(layer);
            below = next;
        }
        self.uses(below.id, below.version);
        let mut written = self.as_written(below, verb);
        self.share_identities(&mut written);
        let mut target = WriteTarget { layers, ..WriteTarget::of_table(written) };

        // The default of an outer view goes before that of an inner one. As in PostgreSQL, UPDATE knows only those of the named view.
        let mut table = (*target.table.descriptor).clone();
        let (scope, ids) = self.stored_row_scope(&target.table, "", &table.columns);
        for (seen, layer) in self.see(&target, scope)?.iter().zip(target.layers.iter_mut().rev()) {
            target.shown.clear();
            for (column, own) in seen.columns.iter().zip(&layer.view.descriptor.columns) {
                let at = ids.iter().position(|id| column.expr.is_none() && *id == column.column.id);
                target.shown.push(at.map(|at| table.columns[at].name.clone()));
                layer.shown_ids.push(at.map(|at| table.columns[at].id));
                let is_decided = own.default_sql.is_some() || verb == "update";
                if let Some(base) =
                    at.map(|at| &mut table.columns[at]).filter(|c| is_decided && c.identity == 0)
                {
                    base.default_sql.clone_from(&own.default_sql);
                }
            }
        }
        target.with_defaults.descriptor = Arc::new(table);
        Ok(target)
    }

    /// The view at hand as a layer, and the table or view below it.
    fn layer(&mut self, view: &TableRef, verb: &str) -> Result<(Layer, TableRef)> {
        let refusal = |reason: String| {
            let what = format!("cannot {verb} view \"{}\"", view.descriptor.name);
            PlanError::from(DatumError::ObjectNotInPrerequisiteState(what)).with_detail(reason)
        };
        let select = simple_select(parse_query(&definition(view)?.sql)?).map_err(refusal)?;
        if let Some(what) = self.multiplying_routine(&select) {
            return Err(refusal(format!("Views that return {what} are not automatically updatable.")));
        }
        let [TableExpr::Table { name, .. }] = &select.from[..] else {
            return Err(refusal(NO_SINGLE_SOURCE.into()));
        };
        let below = match self.relation(name)? {
            Relation::View(below) => below,
            Relation::Table(below) if below.descriptor.view.is_none() => below,
            _ => return Err(refusal(NO_SINGLE_SOURCE.into())),
        };
        Ok((Layer { view: view.clone(), select, shown_ids: Vec::new() }, below))
    }

    /// As `multiplying_call`, for the routines and the functions of extensions in the select list of the view at hand.
    fn multiplying_routine(&self, select: &Select) -> Option<&'static str> {
        let (mut called, mut has_set) = (Vec::new(), false);
        for item in &select.items {
            item.expr.walk(&mut |part| {
                if let ExprKind::Call(call) = &part.kind
                    && let Some((name, qualifiers)) = call.name.split_last()
                {
                    called.extend(self.views.routines_named(qualifiers.last().map(String::as_str), name));
                    has_set |= !self.table_functions_called(name).is_empty()
                        && self.functions_called(name).is_empty();
                }
            });
        }
        if has_set {
            return Some("set-returning functions");
        }
        called.into_iter().filter_map(|id| self.view.routine_by_id(id)).find_map(|routine| {
            match routine.descriptor.kind() {
                catalog::routine::RoutineKind::Aggregate => Some("aggregate functions"),
                _ => routine.descriptor.returns_set.then_some("set-returning functions"),
            }
        })
    }

    /// What each view makes of a row of the table, the innermost first.
    fn see(&mut self, target: &WriteTarget, row: Scope) -> Result<Vec<Seen>> {
        let mut all: Vec<Seen> = Vec::new();
        for layer in target.layers.iter().rev() {
            let below = all.last().map_or(&row.columns, |seen| &seen.columns).clone();
            all.push(self.in_view(&layer.view, "", |binder| binder.see_layer(layer, below))?);
        }
        Ok(all)
    }

    fn see_layer(&mut self, Layer { view, select, .. }: &Layer, below: Vec<ScopeColumn>) -> Result<Seen> {
        let [TableExpr::Table { name, alias, .. }] = &select.from[..] else {
            return Err(PlanError::internal("an updatable view without a table"));
        };
        let scope = self.as_defined(name, alias.as_ref(), below)?;
        self.scopes.push(scope);

        let mut condition = None;
        if let Some(written) = &select.filter {
            let bound = self.plain_expr(written, "WHERE")?;
            condition = Some(self.coerce_bool(bound, "WHERE", 0)?);
        }
        let mut columns = Vec::new();
        for (value, own) in self.targets(&select.items, false)?.into_iter().zip(&view.descriptor.columns) {
            let (id, expr) = match value.expr {
                Scalar::Column { index, .. } => (index, None),
                computed => (self.fresh(), Some(computed)),
            };
            let (name, source) = (own.name.as_str().into(), Some((view.id, own.id)));
            columns.push(ScopeColumn {
                column: Column { id, name, ty: own.sql_type(), source },
                hidden: false,
                expr,
            });
        }
        Ok(Seen { columns, condition })
    }

    /// Turns the scope of a row of the table into the one that the statement sees.
    pub(in crate::bind) fn target_scope(&mut self, target: &WriteTarget, row: Scope) -> Result<Scope> {
        Ok(self.target_rows(target, Rel::one_row(), row)?.1)
    }

    /// As `target_scope`, and leaves out the rows that the views do not show.
    pub(in crate::bind) fn target_rows(
        &mut self,
        target: &WriteTarget,
        mut rows: Rel,
        row: Scope,
    ) -> Result<(Rel, Scope)> {
        let Some(named) = target.layers.first() else { return Ok((rows, row)) };
        let mut columns = Vec::new();
        for (seen, layer) in self.see(target, row.clone())?.into_iter().zip(target.layers.iter().rev()) {
            rows = seen.condition.into_iter().fold(rows, filter);
            if definition(&layer.view)?.options.security_barrier() {
                rows = barrier(rows);
            }
            columns = seen.columns;
        }

        // Reading a column takes SELECT on the view, and the assignment to a part of one finds it by the table's id.
        self.reads.forget(&row.columns);
        self.mark_target(&named.view, &columns);
        for base in row.columns.iter().map(|base| &base.column) {
            columns.iter_mut().filter(|c| c.column.id == base.id).for_each(|c| c.column.source = base.source);
        }
        let (alias, view) = (row.tables[0].alias.clone(), &named.view.descriptor);
        let schema = self.view.schema_name(view.schema_id).filter(|_| *alias == *view.name).map(Into::into);
        Ok((rows, Scope::of_table(ScopeTable { alias, schema, oid: 0, presence: Presence::Always, columns })))
    }

    /// An INSERT with the table's names.
    pub(in crate::bind) fn insert_into<'s>(
        &mut self,
        target: &WriteTarget,
        s: &'s Insert,
    ) -> Result<Cow<'s, Insert>> {
        let Some(view) = target.layers.first().map(|layer| &layer.view.descriptor) else {
            return Ok(Cow::Borrowed(s));
        };
        // A default counts as given, and a computed column takes no value.
        for layer in &target.layers {
            let mut columns = layer.view.descriptor.columns.iter().zip(&layer.shown_ids);
            if let Some((column, _)) =
                columns.find(|(column, shown)| column.default_sql.is_some() && shown.is_none())
            {
                return Err(computed_column("insert into", &column.name, &layer.view.descriptor.name));
            }
        }

        for (seen, own) in
            target.with_defaults.descriptor.columns.iter().zip(&target.table.descriptor.columns)
        {
            if seen.default_sql != own.default_sql {
                Self::check_insertable(own, s)?;
            }
        }

        let mut insert = s.clone();
        insert.alias.get_or_insert_with(|| view.name.clone());
        if let Some(source) = s.source.as_ref().filter(|_| s.columns.is_empty()) {
            let given = view.columns.iter().take(self.width(source)?);
            insert.columns = given.map(|column| (column.name.clone(), s.at)).collect();
        }
        insert.columns = target.inserted_columns(&insert.columns)?;

        if let Some((list, _)) = insert.on_conflict.as_mut().and_then(|conflict| conflict.update.as_mut()) {
            *list = target.renamed(list, "insert into")?.into_owned();
        }
        Ok(Cow::Owned(insert))
    }

    fn width(&mut self, source: &Query) -> Result<usize> {
        if let SetExpr::Values(rows) = &source.body {
            return Ok(rows.first().map_or(0, Vec::len));
        }
        self.untyped = true;
        Ok(self.query(source)?.columns.len())
    }

    /// The conditions of CHECK OPTION over a row laid out as `columns`, the innermost first; `None` without a view.
    pub(in crate::bind) fn view_checks(
        &mut self,
        target: &WriteTarget,
        columns: &[ColumnDescriptor],
    ) -> Result<Option<Vec<ViewCheck>>> {
        if target.layers.is_empty() {
            return Ok(None);
        }
        let mut is_cascaded = false;
        let is_checked = |option: CheckOption| {
            is_cascaded |= option == CheckOption::Cascaded;
            is_cascaded || option == CheckOption::Local
        };
        self.view_conditions(target, columns, is_checked).map(Some)
    }

    /// The conditions of the views over a row laid out as `columns`, the innermost first. `counts` is asked from the named view down.
    pub(in crate::bind) fn view_conditions(
        &mut self,
        target: &WriteTarget,
        columns: &[ColumnDescriptor],
        mut counts: impl FnMut(CheckOption) -> bool,
    ) -> Result<Vec<ViewCheck>> {
        let (row, ids) = self.row_scope(&target.table, "", columns)?;
        let mut checks = Vec::new();
        for (seen, layer) in self.see(target, row)?.into_iter().rev().zip(&target.layers) {
            let is_wanted = counts(definition(&layer.view)?.options.check_option());
            if let Some(mut condition) = seen.condition.filter(|_| is_wanted) {
                let query = self.over_row(vec![&mut condition], &ids)?;
                checks.insert(0, ViewCheck { view: layer.view.descriptor.name.clone(), condition, query });
            }
        }
        Ok(checks)
    }

    /// Needs a privilege for these columns of the table: on the named relation, and of each view's owner on the relation below.
    pub(in crate::bind) fn need_on_target(
        &mut self,
        target: &WriteTarget,
        privilege: u32,
        ids: impl Iterator<Item = u32>,
    ) {
        if target.layers.is_empty() {
            return self.need_columns(None, &target.table, privilege, ids);
        }

        let (ids, mut role) = (ids.collect::<Vec<u32>>(), None);
        for layer in &target.layers {
            self.need_columns(role, &layer.view, privilege, layer.showing(&ids));
            role = role_of(&layer.view);
        }
        self.need_columns(role, &target.table, privilege, ids);
    }

    /// If the statement reads its view, each view's owner needs SELECT on all that the view reads of the relation below.
    /// So does the owner of a view with a WHERE, who could otherwise learn hidden values from its errors and from the count of rows.
    pub(in crate::bind) fn pass_reads_down(&mut self, target: &WriteTarget) {
        let mut is_read = self.reads.has_read_target;
        let below = target.layers.iter().skip(1).map(|layer| &layer.view).chain([&target.table]);
        for (layer, below) in target.layers.iter().zip(below) {
            let role = if is_read { role_of(&layer.view) } else { Some(layer.view.descriptor.owner) };
            is_read |= layer.select.filter.is_some();
            if !is_read {
                continue;
            }

            let view = layer.view.descriptor.view.as_deref();
            let ids = below.descriptor.columns.iter().map(|column| column.id);
            let reads_all = view.is_some_and(|view| crate::parse::stored::reads_xmin(&view.sql));
            let is_read_column =
                |id: u32| reads_all || view.is_some_and(|view| view.reads_column(below.id, id));
            let read = ids.filter(|id| *id != catalog::row::XMIN_STAMP_ID && is_read_column(*id));
            let key = view.map(|view| self.read_by_ctid(&view.sql, &below.descriptor)).unwrap_or_default();
            self.need_columns(role, below, privilege::SELECT, read.chain(key));
        }
    }
}
