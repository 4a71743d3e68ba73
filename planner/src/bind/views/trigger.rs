//! The WHEN condition of a trigger is kept like a view's query, and bound like one.

use super::definition;
use super::names::{Described, describe};
use super::row_policy::as_view;
use crate::bind::Binder;
use crate::bind::scope::Scope;
use crate::bind::system_columns::SYSTEM_COLUMNS;
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::{Alias, Expr, ExprKind, SetExpr, TableExpr};
use crate::parse::ddl::ObjectName;
use crate::parse::triggers::CreateTrigger;
use crate::parse::view::parse_query;
use crate::plan::Access;
use crate::rules::{fold, number_scalar};
use crate::scalar::Scalar;
use crate::view::{CatalogView, TableRef};
use catalog::TableDescriptor;
use catalog::trigger::{Level, Moment, Operation};
use catalog::view::ViewDefinition;
use std::collections::BTreeSet;

const ROWS: [&str; 2] = ["old", "new"];

/// A condition that is ready to be evaluated.
pub struct BoundCondition {
    /// Over the old row and then the new one, each laid out as the table's descriptor.
    pub test: Scalar,
    /// What the writer's role needs for the functions in it.
    pub access: Vec<Access>,
}

/// The query that stores a condition.
pub fn condition_query(table: &ObjectName, condition: &str) -> String {
    let table = ObjectName { database: None, ..table.clone() }.quoted();
    format!("SELECT FROM {table} AS old, {table} AS new WHERE ({condition})")
}

/// The two rows and the condition of such a query.
pub(super) fn parts(view: &TableRef) -> Result<(Vec<TableExpr>, Expr)> {
    if let SetExpr::Select(select) = parse_query(&definition(view)?.sql)?.body
        && let Some(filter) = &select.filter
    {
        return Ok((select.from.clone(), Expr::clone(filter)));
    }
    Err(PlanError::internal("the query of a trigger has no condition"))
}

/// Checks the condition of a new trigger, and notes what its names mean.
///
/// # Errors
/// For the client.
pub fn describe_condition(
    (name, table): (&ObjectName, &TableDescriptor),
    create: &CreateTrigger,
    condition: &Expr,
    catalog: &dyn CatalogView,
) -> Result<Described> {
    first_refusal(condition, &subquery_refusal)?;
    let row = |alias: &str| TableExpr::Table {
        name: name.clone(),
        alias: Some(Alias { name: alias.to_owned(), columns: Vec::new() }),
        at: name.at,
    };
    let mut described = describe(catalog, |binder| {
        binder.stamps.is_refused = true;
        let (_, scope) = binder.table_list(&ROWS.map(row))?;
        binder.scopes.push(scope);
        binder.trigger_condition(condition).map(|_| Vec::new())
    })?;
    first_refusal(condition, &|part| row_refusal(table, create, part))?;

    // A whole row follows its table, so the trigger depends only on the columns that it names.
    let mut named = BTreeSet::new();
    condition.walk(&mut |part| match &part.kind {
        ExprKind::Column(parts) => named.extend(parts.last().cloned()),
        ExprKind::Field { name, .. } => named.extend([name.clone()]),
        _ => {}
    });
    for column in described.sources.iter_mut().take(1).flat_map(|source| &mut source.columns) {
        column.is_read &= column.hidden || named.contains(&column.name);
    }
    Ok(described)
}

fn first_refusal(condition: &Expr, refusal: &dyn Fn(&Expr) -> Option<PlanError>) -> Result<()> {
    let mut first = None;
    condition.walk(&mut |part| first = first.take().or_else(|| Some(refusal(part)?.at(part.at))));
    first.map_or(Ok(()), Err)
}

fn subquery_refusal(part: &Expr) -> Option<PlanError> {
    use ExprKind::{ArrayQuery, Exists, QuantifiedQuery, ScalarQuery};
    matches!(part.kind, Exists(_) | ScalarQuery(_) | ArrayQuery(_) | QuantifiedQuery { .. }).then(|| {
        PlanErrorKind::FeatureNotSupported("cannot use subquery in trigger WHEN condition".into()).into()
    })
}

/// Why a trigger cannot read this part of a row.
fn row_refusal(table: &TableDescriptor, create: &CreateTrigger, part: &Expr) -> Option<PlanError> {
    let (row, column) = match &part.kind {
        ExprKind::Column(parts) if parts.len() > 1 => (&parts[parts.len() - 2], parts.last()),
        ExprKind::Column(parts) | ExprKind::Star(parts) => (parts.last()?, None),
        _ => return None,
    };
    let invalid = |what: &str| PlanError::new(PlanErrorKind::InvalidObjectDefinition(what.to_owned()));
    let is_on = |operation| create.operations.contains(&operation);

    match row.as_str() {
        _ if create.level == Level::Statement => {
            Some(invalid("statement trigger's WHEN condition cannot reference column values"))
        }
        "old" if is_on(Operation::Insert) => {
            Some(invalid("INSERT trigger's WHEN condition cannot reference OLD values"))
        }
        "new" if is_on(Operation::Delete) => {
            Some(invalid("DELETE trigger's WHEN condition cannot reference NEW values"))
        }
        "new" if create.moment == Moment::Before => {
            if column.is_some_and(|name| SYSTEM_COLUMNS.contains(&name.as_str())) {
                let what = "BEFORE trigger's WHEN condition cannot reference NEW system columns";
                return Some(PlanErrorKind::FeatureNotSupported(what.into()).into());
            }
            let mut generated = table.columns.iter().filter(|own| own.generated_sql.is_some());
            let detail = match column {
                Some(name) => generated
                    .any(|own| own.name == *name)
                    .then(|| format!("Column \"{name}\" is a generated column.")),
                None => generated.any(|own| !own.hidden).then(|| {
                    "A whole-row reference is used and the table contains generated columns.".to_owned()
                }),
            };
            let what = "BEFORE trigger's WHEN condition cannot reference NEW generated columns";
            Some(invalid(what).with_detail(detail?))
        }
        _ => None,
    }
}

/// Binds the stored condition of one of the table's triggers.
///
/// # Errors
/// It does not bind any more.
pub fn bind_condition(
    table: &TableRef,
    condition: &ViewDefinition,
    catalog: &dyn CatalogView,
) -> Result<BoundCondition> {
    let view = as_view(0, condition, None);
    let (rows, written) = parts(&view)?;

    let (mut binder, mut ids) = (Binder::new(catalog, Vec::new()), Vec::new());
    let mut test = binder.in_view(&view, "", |binder| {
        let mut both = Scope::default();
        for row in &rows {
            let TableExpr::Table { name, alias, .. } = row else { continue };
            let (scope, own) = binder.row_scope(table, "", &table.descriptor.columns)?;
            ids.extend(own);
            both.merge(binder.as_defined(name, alias.as_ref(), scope.columns)?);
        }
        binder.scopes.push(both);
        binder.trigger_condition(&written)
    })?;

    fold(&mut test);
    number_scalar(&mut test, &ids)?;
    Ok(BoundCondition { test, access: binder.access })
}

impl Binder<'_> {
    fn trigger_condition(&mut self, written: &Expr) -> Result<Scalar> {
        let bound = self.plain_expr(written, "trigger WHEN conditions")?;
        self.coerce_bool(bound, "WHEN", written.location())
    }
}
