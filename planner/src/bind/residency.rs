//! EXPLAIN RESIDENCY: a query that asks a policy module about every stored row, and counts what it says. Nothing is moved.

use super::{Binder, error};
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::{ExplainResidency, StatementKind};
use crate::plan::Rel;
use crate::policy::{self, Purpose};
use crate::view::Relation;
use catalog::{ColumnDescriptor, LocalityKind, TableDescriptor};
use datum::functions::string_any::{quote_ident, quote_literal};

impl Binder<'_> {
    pub(super) fn explain_residency(&mut self, e: &ExplainResidency) -> Result<Rel> {
        let Relation::Table(table) = self.relation(&e.table)? else {
            let what = format!("\"{}\" is not a table", e.table);
            return error(PlanErrorKind::WrongObjectType(what), e.table.at);
        };
        let Some(module) = self.view.policy_module(&e.module) else {
            let what = format!("policy module \"{}\" does not exist", e.module);
            return error(PlanErrorKind::UndefinedObject(what), e.at);
        };
        let d = &table.descriptor;
        let mut columns: Vec<&ColumnDescriptor> = Vec::with_capacity(e.columns.len());
        for (name, at) in &e.columns {
            match d.column_by_name(name) {
                Some(c) => columns.push(c),
                None => {
                    let what = format!("column \"{name}\" does not exist");
                    return error(PlanErrorKind::UndefinedColumn(what), *at);
                }
            }
        }
        if columns.is_empty() {
            columns = asked_about(d, module).ok_or_else(|| {
                let what = format!("table \"{}\" does not use policy module \"{}\"", d.name, e.module);
                PlanError::new(PlanErrorKind::UndefinedObject(what))
                    .with_hint(format!(
                        "Say which columns it is to be asked about: EXPLAIN RESIDENCY FOR {}(column) ON {}.",
                        quote_ident(&e.module),
                        e.table.quoted()
                    ))
                    .at(e.at)
            })?;
        }
        let arguments = policy::arguments(&columns);
        // A child has a residency of its own.
        let only = if d.has_children() { "ONLY " } else { "" };
        // The module says a region, or `!` and why it refuses the row.
        let sql = format!(
            "SELECT region, CASE WHEN verdict LIKE '!%' THEN 'refused' WHEN verdict = region THEN 'stays' \
                 ELSE 'moves' END AS outcome, \
             CASE WHEN verdict NOT LIKE '!%' THEN verdict END AS destination, count(*) AS rows, \
             min(CASE WHEN verdict LIKE '!%' THEN substr(verdict, 2) END) AS example \
             FROM (SELECT {} AS region, policy_verdict({module}{arguments}) AS verdict FROM {only}{}) AS asked \
             GROUP BY 1, 2, 3 ORDER BY 1, 2 DESC, 3",
            region(d),
            e.table.quoted()
        );
        let mut parsed = crate::parse::parse(&sql)?;
        match parsed.pop().map(|s| s.kind) {
            Some(StatementKind::Query(query)) => self.query(&query),
            _ => Err(PlanError::internal("EXPLAIN RESIDENCY is no query")),
        }
    }
}

/// The columns that the table asks the module about, be it followed or only watched.
fn asked_about(table: &TableDescriptor, module: u32) -> Option<Vec<&ColumnDescriptor>> {
    let used = policy::all_uses(table).find(|u| u.purpose == Purpose::Region && u.module == module)?;
    used.columns.iter().map(|name| table.column_by_name(name)).collect()
}

/// Where a row of the table lives.
fn region(table: &TableDescriptor) -> String {
    let locality = &table.locality;
    match LocalityKind::try_from(locality.kind) {
        Ok(LocalityKind::ByRow) => {
            let column = table.column(locality.column_id).map_or(super::REGION_COLUMN, |c| &c.name);
            format!("{}::text", quote_ident(column))
        }
        Ok(LocalityKind::Global) => "'global'::text".to_owned(),
        _ => format!("default_to_database_primary_region({})", quote_literal(&locality.region)),
    }
}
