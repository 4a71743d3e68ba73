//! Recognises questions to the system views that the catalog at hand answers as the newest would.
//!
//! A change of a table is acknowledged only when every router has it or its fence. A temporary object waits for no router, and neither
//! does a commit whose answer was lost. So any question that might find a new object needs the newest catalog.
//! One for the columns of known tables, or for built-in types, cannot.

use datum::types::FIRST_CATALOG_TYPE;
use datum::{Datum, EvalContext};
use planner::plan::{Search, Sought, VirtualScan};
use planner::rules::catalog_keys::{pin, searches};
use planner::{Plan, PlanKind, Rel, RelKind, Scalar};
use tables::snapshot::{CatalogSnapshot, Object};

/// The position of `pg_type.oid`, and that of `pg_attribute.attrelid`.
const OID_COLUMN: usize = 0;

pub(crate) struct Asked<'a> {
    pub snapshot: &'a CatalogSnapshot,
    pub parameters: &'a [Datum],
    pub ctx: &'a EvalContext,
}

impl Asked<'_> {
    pub fn is_about_known_objects(&self, plan: &Plan) -> bool {
        let PlanKind::Query(query) = &plan.kind else { return false };
        // Only a plan without tables meets the fences of all objects.
        if !plan.versions.is_empty() || plan.lookups.by_rows || plan.lookups.views.is_empty() {
            return false;
        }

        let mut left: Vec<&Rel> = vec![query];
        left.extend(plan.slots.iter().map(|slot| &slot.rel).chain(plan.ctes.iter().map(|cte| &cte.rel)));
        while let Some(rel) = left.pop() {
            if matches!(&rel.kind, RelKind::VirtualScan(scan) if !self.finds_only_known(scan)) {
                return false;
            }
            left.extend(rel.inputs());
        }
        true
    }

    fn finds_only_known(&self, scan: &VirtualScan) -> bool {
        let is_known = |oid: u32| match (&*scan.schema, &*scan.name) {
            ("pg_catalog", "pg_type") => oid < FIRST_CATALOG_TYPE,
            ("pg_catalog", "pg_attribute") => self.is_published_table(oid),
            _ => false,
        };
        let confines = |search: &Search| {
            pin(search, |value| self.value_of(value)).is_some_and(|pin| {
                pin.values
                    .iter()
                    .all(|value| matches!(value, (OID_COLUMN, Sought::Oid(oid)) if is_known(*oid)))
            })
        };
        searches(scan).iter().any(confines)
    }

    /// Nobody is told of changes to a temporary table, or to a dropped one.
    fn is_published_table(&self, id: u32) -> bool {
        let object = self.snapshot.loaded(id).map(|entry| &entry.object);
        matches!(object, Some(Object::Table(table)) if !table.dropped && !self.snapshot.is_temporary(table.schema_id))
    }

    /// A function may give NULL for a name that it does not know yet, where a cast fails.
    fn value_of(&self, value: &Scalar) -> Option<Datum> {
        let is_computed = value.any(&mut |part| {
            !matches!(
                part,
                Scalar::Const { .. }
                    | Scalar::Param { .. }
                    | Scalar::Relabel { .. }
                    | Scalar::Array { .. }
                    | Scalar::Cast { .. }
                    | Scalar::CastViaText { .. }
                    | Scalar::CastArray { .. }
            )
        });
        if is_computed { None } else { planner::eval(value, &[], self.parameters, &[], self.ctx).ok() }
    }
}
