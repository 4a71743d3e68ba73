//! A child or a partition that names no locality stores its rows where its parent does, under the same residency policy.

use super::invalid_table;
use crate::editor::Editor;
use catalog::{Locality, LocalityKind, TableDescriptor};
use planner::TableRef;
use planner::parse::ddl::{AlterTable, LocalityClause, PolicyCall};
use tables::error::SqlResult;
use tables::policy;

/// The clauses of CREATE TABLE that place rows.
#[derive(Default, PartialEq)]
pub struct Placement {
    pub locality: Option<LocalityClause>,
    pub residency: Option<PolicyCall>,
}

impl Placement {
    pub fn of_table(edit: &Editor<'_>, table: &TableDescriptor) -> Placement {
        let residency = policy::residency(table).and_then(|used| {
            Some(PolicyCall {
                module: edit.snapshot().policy_module(used.module)?.descriptor.name.clone(),
                columns: used.columns,
                at: 0,
                is_within_super_region: table.is_residency_within_super_region,
            })
        });

        let of_partitions = table.partitions_by_row().map(|by_row| Locality::by_row(by_row.column_id));
        let stored = of_partitions.as_ref().unwrap_or(&table.locality);
        let region = Some(stored.region.clone()).filter(|region| !region.is_empty());
        let column = table.column(stored.column_id).filter(|_| residency.is_none());
        let locality = match stored.kind() {
            LocalityKind::Global => Some(LocalityClause::Global),
            LocalityKind::ByRow => {
                Some(LocalityClause::ByRow { column: column.map(|column| column.name.clone()) })
            }
            LocalityKind::ByTable => region.is_some().then_some(LocalityClause::ByTable { region }),
        };
        Placement { locality, residency }
    }

    /// The same for a table that does not have the hidden columns of `table`.
    pub fn without_hidden_columns(edit: &Editor<'_>, table: &TableDescriptor) -> Placement {
        let mut placement = Placement::of_table(edit, table);
        if let Some(LocalityClause::ByRow { column }) = &mut placement.locality {
            column.take_if(|name| table.column_by_name(name).is_some_and(|own| own.hidden));
        }
        placement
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
