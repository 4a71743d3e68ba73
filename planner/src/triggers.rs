//! Whether a plan fires triggers. They are no part of it: the executor finds them in the descriptors.

use crate::partitions::Tree;
use crate::plan::{ConflictAction, PlanKind};
use crate::view::TableRef;
use catalog::trigger::{Enabled, Level, Moment, Operation, Trigger};
use std::sync::Arc;

impl PlanKind {
    /// The table that it writes, and what it may do to rows, in the order in which BEFORE STATEMENT triggers fire.
    pub fn operations(&self) -> Option<(&TableRef, &'static [Operation])> {
        Some(match self {
            PlanKind::Insert(insert) => match insert.on_conflict.as_ref().map(|conflict| &conflict.action) {
                Some(ConflictAction::Update { .. }) => {
                    (&insert.table, &[Operation::Insert, Operation::Update])
                }
                _ => (&insert.table, &[Operation::Insert]),
            },
            PlanKind::CopyFrom(copy) => (&copy.table, &[Operation::Insert]),
            PlanKind::Update(update) => (&update.table, &[Operation::Update]),
            PlanKind::Delete(delete) => (&delete.table, &[Operation::Delete]),
            _ => return None,
        })
    }
}

/// Whether one part of a plan may fire a trigger, apart from what the actions of foreign keys fire.
pub(crate) fn are_fired_by(part: &PlanKind, partitions: &[Arc<Tree>]) -> bool {
    part.operations().is_some_and(|(named, _)| named.descriptor.is_plain_view())
        || any(part, partitions, |_| true)
}

/// Whether it may fire one before it writes a row.
pub fn precede_rows(part: &PlanKind, partitions: &[Arc<Tree>]) -> bool {
    any(part, partitions, |trigger| (trigger.moment(), trigger.level()) == (Moment::Before, Level::Row))
}

/// Whether it may fire one before it reads its rows.
pub fn precede_statement(part: &PlanKind) -> bool {
    any(part, &[], |trigger| (trigger.moment(), trigger.level()) == (Moment::Before, Level::Statement))
}

fn any(part: &PlanKind, partitions: &[Arc<Tree>], counts: impl Fn(&Trigger) -> bool) -> bool {
    let Some((named, operations)) = part.operations() else { return false };
    let tree = partitions.iter().find(|tree| tree.is_of(named));

    // An update that moves a row to another partition deletes and inserts it.
    let may_move = tree.is_some_and(|tree| !tree.levels.is_empty()) && operations == [Operation::Update];
    let tables = tree.into_iter().flat_map(|tree| tree.tables()).chain([named]);
    tables.flat_map(|table| &table.descriptor.triggers).any(|trigger| {
        trigger.enabled() != Enabled::Never
            && counts(trigger)
            && (may_move || operations.iter().any(|operation| trigger.is_on(*operation)))
    })
}
