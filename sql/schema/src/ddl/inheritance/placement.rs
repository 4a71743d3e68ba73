//! A child or a partition that names no locality stores its rows where its parent does, under the same residency policy.

use super::invalid_table;
use crate::editor::Editor;
use catalog::{LocalityKind, TableDescriptor};
use planner::TableRef;
use planner::parse::ddl::{LocalityClause, PolicyCall};
use tables::error::SqlResult;
use tables::policy::{self, Purpose};

/// The clauses of CREATE TABLE that place rows.
#[derive(Default, PartialEq)]
pub struct Placement {
    pub locality: Option<LocalityClause>,
    pub residency: Option<PolicyCall>,
}

impl Placement {
    pub fn of_table(edit: &Editor<'_>, table: &TableDescriptor) -> Placement {
        let used = policy::uses(table).map(|(_, used)| used).find(|used| used.purpose == Purpose::Region);
        let residency = used.and_then(|used| {
            Some(PolicyCall {
                module: edit.snapshot().policy_module(used.module)?.descriptor.name.clone(),
                columns: used.columns,
                at: 0,
                is_within_super_region: table.is_residency_within_super_region,
            })
        });

        let region = Some(table.locality.region.clone()).filter(|region| !region.is_empty());
        let column = table.column(table.locality.column_id).filter(|_| residency.is_none());
        let locality = match table.locality.kind() {
            LocalityKind::Global => Some(LocalityClause::Global),
            LocalityKind::ByRow => {
                Some(LocalityClause::ByRow { column: column.map(|column| column.name.clone()) })
            }
            LocalityKind::ByTable => region.is_some().then_some(LocalityClause::ByTable { region }),
        };
        Placement { locality, residency }
    }

    /// # Errors
    /// 42P16: the parents differ. Following one of them could take rows out of the region that another requires.
    pub fn of_parents(edit: &Editor<'_>, parents: &[TableRef]) -> SqlResult<Placement> {
        let [first, others @ ..] = parents else { return Ok(Placement::default()) };
        let placement = Placement::of_table(edit, &first.descriptor);
        let Some(other) =
            others.iter().find(|other| Placement::of_table(edit, &other.descriptor) != placement)
        else {
            return Ok(placement);
        };

        let (first, other) = (&first.descriptor.name, &other.descriptor.name);
        Err(invalid_table(format!(
            "parent tables \"{first}\" and \"{other}\" differ in their locality or residency"
        ))
        .with_hint("Give the new table a LOCALITY or RESIDENCY clause."))
    }
}

/// Whether an action changes where a table stores its rows.
pub fn is_changed_by(action: &AlterTable) -> bool {
    matches!(
        action,
        AlterTable::SetLocality(_)
            | AlterTable::SetResidency { monitor: false, .. }
            | AlterTable::DropResidency(_)
    )
}

/// Whether a child or a partition repeats such an action of its parent. One that was placed differently stays as it is.
pub fn follows(
    edit: &Editor<'_>,
    parent: &TableDescriptor,
    child: &TableDescriptor,
    action: &AlterTable,
) -> bool {
    let [above, own] = [parent, child].map(|table| Placement::without_hidden_columns(edit, table));
    above == own && (own.residency.is_some() || !matches!(action, AlterTable::DropResidency(_)))
}
