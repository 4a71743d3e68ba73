//! Finds the columns that the triggers of a write read and assign.
//!
//! The other fields of OLD and NEW may hold references in place of large values (`modify::large`).

use super::firing::Target;
use catalog::routine::Language;
use catalog::trigger::{Enabled, Level, Moment, Trigger};
use planner::CatalogView;
use planner::bind::views::bind_condition;
use planner::callee::Callee;
use planner::routine::{Definition, TriggerFields, languages};

/// Positions in a row.
#[derive(Default)]
pub(crate) struct ColumnUses {
    pub read: Vec<usize>,
    pub assigned: Vec<usize>,
}

impl ColumnUses {
    /// Returns positions in the table's descriptor. `None`: a trigger may need whole rows.
    pub fn of_triggers(target: Target<'_>, catalog: Option<&dyn CatalogView>) -> Option<ColumnUses> {
        let (table, mut uses) = (&target.table.descriptor, ColumnUses::default());
        for trigger in
            table.triggers.iter().filter(|own| target.matches(own) && own.enabled() != Enabled::Never)
        {
            // A constraint trigger may be deferred, and its function replaced meanwhile.
            if trigger.has_transition_tables() || trigger.constraint.is_some() {
                return None;
            }
            // Each partition fires its own copy of a row trigger.
            if trigger.level() == Level::Statement || table.is_partitioned() {
                continue;
            }

            let (catalog, width) = (catalog?, table.columns.len());
            let TriggerFields { named, assigned } = fields_of(trigger, catalog)?;
            uses.read.extend((0..width).filter(|at| named.contains(&table.columns[*at].name)));
            if trigger.moment() == Moment::Before {
                uses.assigned.extend((0..width).filter(|at| assigned.contains(&table.columns[*at].name)));
            }
            if let Some(condition) = &trigger.condition {
                let test = bind_condition(target.table, condition, catalog).ok()?.test;
                uses.read.extend((0..width).filter(|at| test.reads_any(&[*at, width + *at])));
            }
        }
        Some(uses)
    }
}

/// A body that does not compile gives `None`, and raises its error when the trigger fires.
fn fields_of(trigger: &Trigger, catalog: &dyn CatalogView) -> Option<TriggerFields> {
    if trigger.built_in().is_some() {
        return None;
    }
    let routine = catalog
        .routine_by_id(trigger.routine_id)
        .filter(|own| own.descriptor.language() == Language::Plpgsql)?;
    let definition = Definition::of(&Callee::declared(routine), String::new());
    languages().ok()?.compile(definition, &|_| None).ok()?.trigger_fields()
}
