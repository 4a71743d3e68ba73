//! The one walk over all SQL that tables, views and domains keep as text. Only the binder knows what its words mean, so each text
//! comes with the means to bind it.

use crate::editor::Editor;
use catalog::index::IndexExpression;
use catalog::view::ViewDefinition;
use catalog::{EnumDescriptor, IndexColumn, TableDescriptor};
use datum::functions::string_any::quote_ident;
use planner::PlanError;
use planner::bind::index::{with_aliases, with_names};
use planner::bind::kept::check_expression;
use planner::bind::literals::Site;
use planner::bind::views::check_query;
use tables::error::SqlResult;
use tables::snapshot::CatalogSnapshot;

/// A part of a table or of a type.
#[derive(Clone, PartialEq, Eq)]
pub enum Part {
    Whole,
    Column(String),
    Default(String),
    Check(String),
    Index(u32),
    /// A statistics object, a row-security policy or a trigger, by its OID.
    Statistics(u32),
    Policy(u32),
    Trigger(u32),
    Rewrite,
}

/// Where a text is kept.
pub struct Place<'a> {
    pub part: Part,
    pub site: Site<'a>,
    frame: Frame<'a>,
}

enum Frame<'a> {
    /// The text around an expression that makes a query of it.
    Expression { before: &'a str, after: &'a str },
    /// What the names in a query mean.
    Query(&'a ViewDefinition),
}

impl<'a> Place<'a> {
    fn between(part: Part, site: Site<'a>, before: &'a str, after: &'a str) -> Place<'a> {
        Place { part, site, frame: Frame::Expression { before, after } }
    }

    pub fn holds_query(&self) -> bool {
        matches!(self.frame, Frame::Query(_))
    }

    /// Why a text would not bind here. The position is one in `sql`.
    pub fn refusal(&self, edit: &Editor<'_>, sql: &str) -> Option<PlanError> {
        match self.frame {
            Frame::Expression { before, after } => {
                let mut error = check_expression(&format!("{before}{sql}{after}"), &edit.catalog).err()?;
                error.0.position = error.0.position.and_then(|at| at.checked_sub(before.chars().count()));
                Some(error)
            }
            Frame::Query(query) => {
                check_query(&ViewDefinition { sql: sql.to_owned(), ..query.clone() }, &edit.catalog).err()
            }
        }
    }
}

pub type Visit<'a> = &'a mut dyn FnMut(&mut String, Place<'_>) -> SqlResult<()>;

/// Lets `visit` read and change each text of a table or a view.
pub fn of_table(catalog: &CatalogSnapshot, table: &mut TableDescriptor, visit: Visit<'_>) -> SqlResult<()> {
    expressions_of(catalog, table, visit)?;
    queries_of(table, visit)
}

/// As `of_table`, for the query of a view and those of row-security policies and triggers.
pub fn queries_of(table: &mut TableDescriptor, visit: Visit<'_>) -> SqlResult<()> {
    let mut visit_query = |query: &mut ViewDefinition, part: Part| {
        let stored = query.clone();
        visit(&mut query.sql, Place { part, site: Site::Query(&stored), frame: Frame::Query(&stored) })
    };

    if let Some(view) = table.view.as_deref_mut() {
        visit_query(view, Part::Whole)?;
    }
    for policy in table.row_security.iter_mut().flat_map(|security| &mut security.policies) {
        for query in policy.using.iter_mut().chain(&mut policy.check) {
            visit_query(query, Part::Policy(policy.oid))?;
        }
    }
    for trigger in &mut table.triggers {
        let oid = trigger.oid;
        trigger.condition.iter_mut().try_for_each(|query| visit_query(query, Part::Trigger(oid)))?;
    }
    Ok(())
}

/// As `of_table`, for defaults, generated columns, checks, and the keys of partitions, indexes and statistics objects.
pub fn expressions_of(
    catalog: &CatalogSnapshot,
    table: &mut TableDescriptor,
    visit: Visit<'_>,
) -> SqlResult<()> {
    let stored = table.clone();
    let schema = catalog.schema_name(table.schema_id).unwrap_or_default();
    let from = format!(") FROM {}.{}", quote_ident(&schema), quote_ident(&table.name));
    let columns: Vec<_> = stored.columns.iter().filter(|column| !column.is_leaving()).cloned().collect();
    let over_row = |part, ty| {
        Place::between(part, Site::Row { table: &stored.name, columns: &columns, ty }, "SELECT (", &from)
    };

    for (column, old) in table.columns.iter_mut().zip(&stored.columns) {
        let (name, cast) = (column.name.clone(), format!(" AS {})", column.sql_type()));
        if let Some(sql) = &mut column.default_sql {
            visit(
                sql,
                Place::between(Part::Default(name.clone()), Site::Default(old), "SELECT CAST(", &cast),
            )?;
        }
        if let Some(sql) = &mut column.generated_sql {
            visit(sql, over_row(Part::Column(name), Some(old.sql_type())))?;
        }
    }
    for check in &mut table.checks {
        visit(&mut check.check_sql, over_row(Part::Check(check.name.clone()), None))?;
    }

    for (part, expression) in keys_of(table) {
        let named = with_names(&stored, expression);
        let mut sql = named.clone();
        visit(&mut sql, over_row(part, None))?;
        if sql != named {
            expression.sql = with_aliases(&stored, &sql)?;
        }
    }
    Ok(())
}

/// The expressions that name columns by their ids. A table cannot do without its partition key.
fn keys_of(table: &mut TableDescriptor) -> Vec<(Part, &mut IndexExpression)> {
    fn computed(keys: &mut [IndexColumn]) -> impl Iterator<Item = &mut IndexExpression> {
        keys.iter_mut().filter_map(|key| key.expression.as_mut())
    }

    let mut found = Vec::new();
    if let Some(by) = &mut table.partitioning {
        found.extend(computed(&mut by.keys).map(|key| (Part::Whole, key)));
    }
    for index in &mut table.indexes {
        let id = index.id;
        found.extend(index.expressions_mut().map(|key| (Part::Index(id), key)));
    }
    for object in &mut table.defined_statistics {
        let oid = object.oid;
        found.extend(computed(&mut object.keys).map(|key| (Part::Statistics(oid), key)));
    }
    found
}

/// Lets `visit` read and change the default and each check. Other kinds of types have neither.
pub fn of_domain(ty: &mut EnumDescriptor, visit: Visit<'_>) -> SqlResult<()> {
    let Some(definition) = &mut ty.definition else { return Ok(()) };
    let Some(value) = definition.columns.first_mut() else { return Ok(()) };
    let (name, base) = (value.name.clone(), value.sql_type().base());
    let columns = [value.clone()];

    if let Some(sql) = &mut value.default_sql {
        let cast = format!(" AS {base})");
        visit(sql, Place::between(Part::Default(name), Site::Default(&columns[0]), "SELECT CAST(", &cast))?;
    }
    let from = format!(") FROM (SELECT NULL::{base}) AS domain (value)");
    for check in &mut definition.checks {
        let part = Part::Check(check.name.clone());
        visit(
            &mut check.check_sql,
            Place::between(part, Site::Row { table: "", columns: &columns, ty: None }, "SELECT (", &from),
        )?;
    }
    Ok(())
}
