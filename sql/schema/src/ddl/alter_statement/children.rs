//! ALTER TABLE of a table with parents or children. Actions on existing parts are repeated on the descendants. New checks and NOT NULL
//! constraints are found by comparing the named table with its earlier version, since several kinds of actions add them.

use crate::attached::{self, Effects, Need};
use crate::ddl::inheritance::compatible::{self, inheritable_checks};
use crate::ddl::inheritance::{invalid_table, parents, placement};
use crate::ddl::partitions::{run_share, share_sequence};
use crate::editor::Editor;
use catalog::inheritance::{Part, inheritance_count};
use catalog::rights::{self, Object};
use catalog::{ColumnDescriptor, ConstraintDescriptor, TableDescriptor};
use planner::parse::ddl::{AlterTable, ColumnDef, NotNullDef, ObjectName, TableConstraint};
use planner::parse::storage::{ColumnOption, StorageAction};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tables::error::{SqlError, SqlResult};

pub async fn alter_table(
    edit: &mut Editor<'_>,
    id: u32,
    name: &ObjectName,
    actions: &[AlterTable],
) -> SqlResult<()> {
    let table = edit.table_to_edit(id)?;
    let above = parents(edit, &table)?;
    for action in actions {
        above.iter().try_for_each(|parent| compatible::check_on_child(&table, parent, action))?;
        check_not_null_stays(edit, &table, &above, action)?;
        if name.only && table.has_children() {
            compatible::check_only(&table, action)?;
        }
    }

    let mut remaining = Vec::new();
    for action in actions {
        if !declare_inherited(edit, id, &above, action).await? {
            remaining.push(action.clone());
        }
    }

    let recursion = Recursion::begin(edit, id, &remaining, name.only).await?;
    super::change(edit, id, &remaining).await?;
    recursion.finish(edit).await
}

/// PostgreSQL 15 lets a child drop an inherited NOT NULL constraint. 18 does not.
fn check_not_null_stays(
    edit: &Editor<'_>,
    table: &TableDescriptor,
    above: &[Arc<TableDescriptor>],
    action: &AlterTable,
) -> SqlResult<()> {
    let constraint = match action {
        AlterTable::DropNotNull { column } if edit.catalog.postgres_version().is_18() => {
            table.not_null_on(column)
        }
        AlterTable::AlterConstraint { name, change } if change.is_inherited == Some(false) => {
            table.not_null_named(name)
        }
        _ => None,
    };
    let inherited = constraint.filter(|own| inheritance_count(Part::NotNull(&own.column.name), above) > 0);
    inherited.map_or(Ok(()), |own| Err(compatible::inherited_constraint(table, &own.name)))
}

/// Makes an inherited constraint local if the action repeats it. Returns whether that is all that the action does.
async fn declare_inherited(
    edit: &mut Editor<'_>,
    id: u32,
    above: &[Arc<TableDescriptor>],
    action: &AlterTable,
) -> SqlResult<bool> {
    let mut table = edit.table_to_edit(id)?;
    let part = match action {
        AlterTable::AddConstraint(TableConstraint::Check { name: Some(name), .. }) => Part::Check(name),
        AlterTable::SetNotNull { column }
        | AlterTable::AddConstraint(TableConstraint::NotNull(NotNullDef { column, .. })) => {
            Part::NotNull(column)
        }
        _ => return Ok(false),
    };
    if table.is_local(part, above) {
        return Ok(false);
    }

    if let AlterTable::AddConstraint(TableConstraint::Check {
        name,
        sql,
        not_valid,
        not_enforced,
        not_inherited,
        ..
    }) = action
        && let Some(existing) = table.checks.iter().find(|own| Some(&own.name) == name.as_ref())
    {
        let (not_valid, not_enforced, not_inherited) = (*not_valid, *not_enforced, *not_inherited);
        let new = ConstraintDescriptor {
            check_sql: sql.clone(),
            not_valid,
            not_enforced,
            not_inherited,
            ..existing.clone()
        };
        compatible::merge_check(edit, &table, existing, &new)?;
    }
    table.mark_local(part);
    edit.put_table(id, table).await?;
    Ok(matches!(part, Part::Check(_)))
}

/// The work on the descendants of a table. `begin` precedes the change of the table itself, and `finish` follows it.
pub struct Recursion<'a> {
    id: u32,
    before: TableDescriptor,
    actions: &'a [AlterTable],
    is_only: bool,
    /// Each comes after those of its parents that are listed.
    descendant_ids: Vec<u32>,
    /// The positions of the actions that each table repeats and passes on.
    shares: BTreeMap<u32, Vec<usize>>,
}

impl<'a> Recursion<'a> {
    /// Locks the descendants, and drops their columns and checks, which may depend on a sequence that the named table drops.
    pub async fn begin(
        edit: &mut Editor<'_>,
        id: u32,
        actions: &'a [AlterTable],
        is_only: bool,
    ) -> SqlResult<Recursion<'a>> {
        let before = edit.table_to_edit(id)?;
        let reaches_children =
            |action: &AlterTable| if is_only { dropped_part(action).is_some() } else { recurses(action) };
        let descendant_ids = match before.has_children() && actions.iter().any(reaches_children) {
            true => lock_descendants(edit, id).await?,
            false => Vec::new(),
        };

        let shares = BTreeMap::from([(id, (0..actions.len()).collect())]);
        let mut recursion = Recursion { id, before, actions, is_only, descendant_ids, shares };
        if is_only {
            recursion.leave_dropped_parts(edit).await?;
            return Ok(recursion);
        }

        for child_id in recursion.descendant_ids.clone() {
            recursion.choose_share(edit, child_id)?;
        }
        for &child_id in recursion.descendant_ids.iter().rev() {
            let drops = recursion.share(child_id).filter(|action| dropped_part(action).is_some()).collect();
            run_share(edit, child_id, drops).await?;
        }
        Ok(recursion)
    }

    pub async fn finish(self, edit: &mut Editor<'_>) -> SqlResult<()> {
        let after = edit.table_to_edit(self.id)?;
        if after.has_children() {
            compatible::check_no_tableoid(&after)?;
        }
        if self.descendant_ids.is_empty() {
            return Ok(());
        }

        if !self.is_only {
            for &child_id in &self.descendant_ids {
                self.repeat_actions(edit, &after, child_id).await?;
                self.pass_not_nulls(edit, &after, child_id).await?;
            }
            for check in inheritable_checks(&after)
                .filter(|new| self.before.checks.iter().all(|old| old.oid != new.oid))
            {
                self.pass_check(edit, check).await?;
            }
        }
        for &child_id in &self.descendant_ids {
            let above = parents(edit, &edit.table_to_edit(child_id)?)?;
            update(edit, child_id, |child| child.adopt_orphaned_parts(&above)).await?;
        }
        attached::run_declared(edit, Effects::Several).await
    }

    /// Under ONLY, the children keep a dropped part as their own, even if another parent passes it on too.
    async fn leave_dropped_parts(&self, edit: &mut Editor<'_>) -> SqlResult<()> {
        for action in self.actions {
            let Some(part) = dropped_part(action).filter(|part| self.before.passes_on(*part)) else {
                continue;
            };
            for &child_id in &self.before.inherited_by {
                update(edit, child_id, |child| child.mark_local(part)).await?;
            }
        }
        Ok(())
    }

    /// The actions that a descendant repeats.
    fn share(&self, child_id: u32) -> impl Iterator<Item = AlterTable> {
        self.shares.get(&child_id).into_iter().flatten().map(|at| {
            let mut action = self.actions[*at].clone();
            match &mut action {
                AlterTable::AddColumn { constraints, .. } => constraints.clear(),
                // It may go with a column that the statement drops.
                AlterTable::DropConstraint { if_exists, .. } => *if_exists = true,
                _ => {}
            }
            action
        })
    }

    fn choose_share(&mut self, edit: &mut Editor<'_>, child_id: u32) -> SqlResult<()> {
        let child = edit.table_to_edit(child_id)?;
        let above = parents(edit, &child)?;

        let mut share = Vec::new();
        for (at, action) in self.actions.iter().enumerate().filter(|(_, action)| recurses(action)) {
            let (mut senders, mut others) = (Vec::new(), Vec::new());
            for (parent_id, parent) in child.inherits_from.iter().zip(&above) {
                let sends = self.shares.get(parent_id).is_some_and(|own| own.contains(&at));
                if sends { senders.push(parent.clone()) } else { others.push(parent.clone()) }
            }

            let is_repeated = match action {
                _ if senders.is_empty() => false,
                AlterTable::AddColumn { column, .. } => {
                    self.adds_column(edit, &child, &share, column, senders.len())?
                }
                _ if placement::is_changed_by(action) => {
                    senders.iter().any(|parent| placement::follows(edit, parent, &child, action))
                }
                _ => self.repeats(edit, &child, action, &senders, &others)?,
            };
            share.extend(is_repeated.then_some(at));
        }
        self.shares.insert(child_id, share);
        Ok(())
    }

    /// Whether a child repeats an action of the parents `senders`. Its `others` parents stay as they are.
    fn repeats(
        &self,
        edit: &Editor<'_>,
        child: &TableDescriptor,
        action: &AlterTable,
        senders: &[Arc<TableDescriptor>],
        others: &[Arc<TableDescriptor>],
    ) -> SqlResult<bool> {
        let is_sent = |part: Part<'_>| inheritance_count(part, senders) > 0;
        let is_kept = |part: Part<'_>| inheritance_count(part, others) > 0;
        let is_added = |name: &str| {
            let adds_it = |other: &AlterTable| matches!(other, AlterTable::AddColumn { column, .. } if column.name == name && !column.hidden);
            self.actions.iter().any(adds_it)
        };

        let (part, refusal) = match action {
            AlterTable::DropNotNull { column } if !edit.catalog.postgres_version().is_18() => {
                return Ok(is_sent(Part::Column(column)));
            }
            AlterTable::AlterColumnType { name, .. } => (
                Part::Column(name),
                format!("cannot alter inherited column \"{name}\" of relation \"{}\"", child.name),
            ),
            AlterTable::RenameColumn { from, .. } => {
                (Part::Column(from), format!("cannot rename inherited column \"{from}\""))
            }
            AlterTable::RenameConstraint { from, .. } if child.not_null_named(from).is_some() => {
                return Ok(self.before.not_null_named(from).is_some());
            }
            AlterTable::RenameConstraint { from, .. } => {
                (Part::Check(from), format!("cannot rename inherited constraint \"{from}\""))
            }
            AlterTable::ValidateConstraint { name } => return Ok(is_sent(Part::Check(name))),
            AlterTable::DropExpression { column, .. } => {
                let is_generated =
                    self.before.column_by_name(column).is_some_and(|own| own.generated_sql.is_some());
                return Ok(is_generated && is_sent(Part::Column(column)));
            }
            AlterTable::SetDefault { column, .. }
            | AlterTable::DropDefault { column }
            | AlterTable::SetExpression { column, .. }
            | AlterTable::Storage(StorageAction::Column(column, _)) => {
                return Ok(is_sent(Part::Column(column)) || is_added(column));
            }
            _ => {
                let goes = |part: Part<'_>| is_sent(part) && !is_kept(part) && !child.is_local(part, senders);
                return Ok(dropped_part(action).is_some_and(goes));
            }
        };
        if is_sent(part) && is_kept(part) { Err(invalid_table(refusal)) } else { Ok(is_sent(part)) }
    }

    /// Whether a child gets a new column. If it has one of that name, the two are merged. `share`: its actions so far.
    fn adds_column(
        &self,
        edit: &mut Editor<'_>,
        child: &TableDescriptor,
        share: &[usize],
        new: &ColumnDef,
        senders: usize,
    ) -> SqlResult<bool> {
        let name = new.name.as_str();
        let drops_it = |action: &AlterTable| dropped_part(action) == Some(Part::Column(name));
        if new.hidden || self.before.column_by_name(name).is_some() && !self.actions.iter().any(drops_it) {
            return Ok(false);
        }
        if new.identity.is_some() {
            return Err(invalid_table(
                "cannot recursively add identity column to table that has child tables",
            ));
        }

        let is_dropped = share.iter().any(|at| drops_it(&self.actions[*at]));
        let existing = child.column_by_name(name).filter(|own| !own.hidden && !is_dropped);
        if let Some(own) = existing {
            let collation_id = crate::ddl::collation::stored_id(edit, &new.collate);
            compatible::check_type(
                child,
                own,
                &ColumnDescriptor { collation_id, ..ColumnDescriptor::of_type(0, name, new.ty) },
            )?;
            let generation = new.generated.as_ref().filter(|generation| generation.is_virtual);
            compatible::check_virtual(
                edit,
                child,
                own,
                generation.map(|generation| generation.sql.as_str()),
            )?;
        }
        for _ in usize::from(existing.is_none())..senders {
            edit.notice(format!("merging definition of column \"{name}\" for child \"{}\"", child.name));
        }
        Ok(existing.is_none())
    }

    async fn repeat_actions(
        &self,
        edit: &mut Editor<'_>,
        after: &TableDescriptor,
        child_id: u32,
    ) -> SqlResult<()> {
        let mut share: Vec<AlterTable> =
            self.share(child_id).filter(|action| dropped_part(action).is_none()).collect();
        share.iter_mut().for_each(|action| share_sequence(edit, after, action));
        run_share(edit, child_id, share.clone()).await?;

        for action in &share {
            if let AlterTable::AddColumn { column, .. } = action {
                let parts = [Part::Column(&column.name), Part::NotNull(&column.name)];
                update(edit, child_id, |child| parts.into_iter().for_each(|part| child.mark_inherited(part)))
                    .await?;
            }
        }
        Ok(())
    }

    async fn pass_not_nulls(
        &self,
        edit: &mut Editor<'_>,
        after: &TableDescriptor,
        child_id: u32,
    ) -> SqlResult<()> {
        let is_new = |column: &ColumnDescriptor| {
            let is_set = |action: &AlterTable| matches!(action, AlterTable::SetNotNull { column: name } if *name == column.name);
            let was_passed = |old: &ColumnDescriptor| {
                old.not_null == column.not_null && self.before.passes_on(Part::NotNull(&old.name))
            };
            self.actions.iter().any(is_set) || !self.before.column(column.id).is_some_and(was_passed)
        };

        for column in
            after.visible_columns().filter(|own| after.passes_on(Part::NotNull(&own.name)) && is_new(own))
        {
            let (child, name) = (edit.table_to_edit(child_id)?, column.name.clone());
            let Some(own) = child.shared_column(column) else { continue };
            if !child.refuses_null(own) {
                update(edit, child_id, |child| child.mark_inherited(Part::NotNull(&name))).await?;
            } else if own.not_null || !column.not_null {
                continue;
            }

            let action = if column.not_null {
                AlterTable::SetNotNull { column: name }
            } else {
                let def = NotNullDef { name: None, column: name, not_valid: true, not_inherited: false };
                AlterTable::AddConstraint(TableConstraint::NotNull(def))
            };
            run_share(edit, child_id, vec![action]).await?;
        }
        Ok(())
    }

    /// A child that has the check already has also passed it on.
    async fn pass_check(&self, edit: &mut Editor<'_>, check: &ConstraintDescriptor) -> SqlResult<()> {
        let mut sender_ids = BTreeSet::from([self.id]);
        for &child_id in &self.descendant_ids {
            let mut child = edit.table_to_edit(child_id)?;
            if !child.inherits_from.iter().any(|id| sender_ids.contains(id)) {
                continue;
            }
            if let Some(existing) = child.checks.iter().find(|own| own.name == check.name) {
                compatible::merge_check(edit, &child, existing, check)?;
                continue;
            }
            if child.constraints().any(|(taken, _)| *taken == check.name) {
                return Err(compatible::duplicate_constraint(&child, &check.name));
            }

            compatible::check_names(&child, check)?;
            let oid = edit.new_id().await?;
            child.checks.push(ConstraintDescriptor { oid, ..check.clone() });
            child.mark_inherited(Part::Check(&check.name));
            if check.not_valid || check.not_enforced {
                edit.put_table(child_id, child).await?;
            } else {
                attached::declare(edit, child_id, child, Need::Check(oid)).await?;
            }
            sender_ids.insert(child_id);
        }
        Ok(())
    }
}

/// Whether an action may change something in the children of its table.
fn recurses(action: &AlterTable) -> bool {
    match action {
        AlterTable::AddConstraint(constraint) => match constraint {
            TableConstraint::Check { not_inherited, .. } => !not_inherited,
            TableConstraint::UsingIndex { primary, .. } => *primary,
            TableConstraint::PrimaryKey { .. } | TableConstraint::NotNull(_) => true,
            _ => false,
        },
        AlterTable::AlterConstraint { change, .. } => change.is_inherited.is_some(),
        AlterTable::AddColumn { .. }
        | AlterTable::AlterColumnType { .. }
        | AlterTable::RenameColumn { .. }
        | AlterTable::SetDefault { .. }
        | AlterTable::DropDefault { .. }
        | AlterTable::SetExpression { .. }
        | AlterTable::DropExpression { .. }
        | AlterTable::SetNotNull { .. }
        | AlterTable::ValidateConstraint { .. }
        | AlterTable::RenameConstraint { .. }
        | AlterTable::Storage(StorageAction::Column(
            _,
            ColumnOption::Statistics(_) | ColumnOption::Strategy(_),
        )) => true,
        other => dropped_part(other).is_some() || placement::is_changed_by(other),
    }
}

fn dropped_part(action: &AlterTable) -> Option<Part<'_>> {
    match action {
        AlterTable::DropColumn { name, .. } => Some(Part::Column(name)),
        AlterTable::DropConstraint { name, .. } => Some(Part::Check(name)),
        AlterTable::DropNotNull { column } => Some(Part::NotNull(column)),
        _ => None,
    }
}

/// Stores a table only if the edit changes it.
async fn update(edit: &mut Editor<'_>, id: u32, change: impl FnOnce(&mut TableDescriptor)) -> SqlResult<()> {
    let before = edit.table_to_edit(id)?;
    let mut table = before.clone();
    change(&mut table);
    if table == before { Ok(()) } else { edit.put_table(id, table).await }
}

/// Returns their ids, each after its parents. All locks are taken before the first job, since a later one could restart the statement.
async fn lock_descendants(edit: &mut Editor<'_>, id: u32) -> SqlResult<Vec<u32>> {
    let (mut tables, mut level) = (BTreeMap::<u32, Arc<TableDescriptor>>::new(), vec![id]);
    while !level.is_empty() {
        edit.snapshot().need_neighbours(level.iter().copied());
        let found: Vec<_> = level.iter().filter_map(|id| edit.snapshot().table(*id)).collect();
        edit.check_answered()?;
        tables.extend(found.iter().map(|table| (table.id, table.descriptor.clone())));
        let children = found.iter().flat_map(|table| table.descriptor.inherited_by.iter().copied());
        level = children.filter(|id| !tables.contains_key(id)).collect::<BTreeSet<_>>().into_iter().collect();
    }

    let (mut sorted, mut listed, mut next) = (vec![id], BTreeSet::from([id]), 0);
    while let Some(parent) = sorted.get(next).and_then(|id| tables.get(id)) {
        for (child_id, child) in parent.inherited_by.iter().filter_map(|id| tables.get_key_value(id)) {
            let is_ready =
                child.inherits_from.iter().all(|id| listed.contains(id) || !tables.contains_key(id));
            if is_ready && listed.insert(*child_id) {
                sorted.push(*child_id);
            }
        }
        next += 1;
    }

    for (child_id, child) in tables.iter().filter(|(other, _)| **other != id) {
        if planner::partitions::is_of_other_session(child, *child_id, &edit.catalog) {
            return Err(SqlError::unsupported("cannot alter temporary tables of other sessions"));
        }
        edit.catalog.may(rights::Need::Own(Object::table(child)))?;
        edit.cascade_to(*child_id);
        edit.let_jobs_end(*child_id)?;
    }
    edit.lock(&sorted).await?;
    Ok(sorted.split_off(1))
}
