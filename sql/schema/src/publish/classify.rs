//! Says from the descriptors before and after a change whom it concerns. Pure.
//!
//! A field that is not named here concerns every user of its object.

use crate::change::DescriptorChange;
use crate::lease::Use;
use catalog::rights::{self, Acl};
use catalog::scaffold::Scaffold;
use catalog::{DatabaseDescriptor, DescriptorKind as Kind, ForeignKey, SequenceDescriptor, TableDescriptor};
use std::collections::BTreeSet;
use tables::snapshot::{CatalogSnapshot, Object};

/// What the changes of one transaction ask of other routers.
#[derive(Default)]
pub struct Impact {
    /// The uses that conflict with them. Sorted.
    pub uses: Vec<Use>,
    /// No fence puts one of them in force, so every router must have it before the client hears of the commit.
    pub needs_answers: bool,
    /// They create an object that other sessions can name. It has no users yet, but it may hide another object in a search path or
    /// among overloads, and no lookup would fail at a router that lacks it. So every router must have this change too.
    pub creates_objects: bool,
}

impl Impact {
    /// Whether no existing object changes for other sessions.
    pub fn is_unseen(&self) -> bool {
        self.uses.is_empty() && !self.needs_answers
    }
}

#[derive(Debug, PartialEq, Eq)]
enum Conflict {
    None,
    Writers,
    All,
}

pub fn impact(changes: &[DescriptorChange], catalog: &CatalogSnapshot) -> Impact {
    let new_temporary_schemas: Vec<u32> = changes
        .iter()
        .filter_map(|change| change.after.as_ref())
        .filter(|after| matches!(&after.kind, Some(Kind::Schema(schema)) if schema.temporary.is_some()))
        .map(|after| after.id)
        .collect();
    let is_temporary = |schema_id| {
        let schema = catalog.loaded(schema_id).map(|entry| &entry.object);
        matches!(schema, Some(Object::Schema(schema)) if schema.temporary.is_some())
            || new_temporary_schemas.contains(&schema_id)
    };

    let (mut uses, mut needs_answers, mut creates_objects) = (BTreeSet::new(), false, false);
    let (mut temporary_tables, mut changes_type) = (Vec::new(), false);
    for change in changes {
        let before = change.before.as_ref().and_then(|d| d.kind.as_ref());
        let after = change.after.as_ref().and_then(|d| d.kind.as_ref());
        let Some(object) = before.or(after) else { continue };
        let (is_unseen, database_id) = match object {
            Kind::Table(d) => (d.dropped || is_temporary(d.schema_id), d.database_id),
            Kind::Sequence(d) => (d.dropped || is_temporary(d.schema_id), d.database_id),
            Kind::Routine(d) => (is_temporary(d.schema_id), d.database_id),
            Kind::Schema(d) => (d.temporary.is_some(), d.database_id),
            Kind::PolicyModule(d) => (false, d.database_id),
            Kind::Database(d) => (d.dropped, change.id),
            _ => (false, 0),
        };
        if is_unseen {
            if matches!(object, Kind::Table(table) if !table.dropped) && stops_writers(change) {
                temporary_tables.push(Use::write(change.id));
            }
            continue;
        }
        let Some(before) = before else {
            creates_objects = true;
            continue;
        };

        changes_type |= matches!(before, Kind::Enum(_));
        match conflict(before, after) {
            Conflict::None => needs_answers = true,
            Conflict::Writers => uses.extend([Use::write(change.id)]),
            Conflict::All => uses.extend([Use::read(change.id), Use::read_all(database_id)]),
        }
        if let (Kind::Table(old), Some(Kind::Table(new))) = (before, after) {
            if old.has_children() && old.inherited_by != new.inherited_by {
                uses.extend([Use::read_children(change.id), Use::read_all(database_id)]);
                needs_answers = true;
            }

            // The writers of a parent enforce a foreign key too, and its descriptor may stay as it is.
            let validated = validated_like(old, new);
            let old = validated.as_ref().unwrap_or(old);
            let is_kept =
                |key: &&ForeignKey| old.foreign_keys.contains(key) && new.foreign_keys.contains(key);
            let changed = old.foreign_keys.iter().chain(&new.foreign_keys).filter(|key| !is_kept(key));
            uses.extend(changed.map(|key| Use::write(key.parent_id)));
        }
        needs_answers |= !is_fence_enough(before, after);
    }

    // A change of a shared object can cascade to the temporary tables of other sessions.
    if changes_type || !uses.is_empty() {
        uses.extend(temporary_tables);
    }
    Impact { uses: uses.into_iter().collect(), needs_answers, creates_objects }
}

pub fn stops_writers(change: &DescriptorChange) -> bool {
    let [before, after] = [&change.before, &change.after].map(|side| side.as_ref()?.kind.as_ref());
    before.is_some_and(|before| conflict(before, after) != Conflict::None)
}

/// Whether every statement that the change concerns meets its fence. Rights are asked earlier, and `nextval` may compute its argument.
/// A new name concerns statements that have found another object, and a row type those that use a routine or type built on it.
fn is_fence_enough(before: &Kind, after: Option<&Kind>) -> bool {
    match (before, after) {
        (Kind::Table(old), Some(Kind::Table(new))) => {
            Acl::of(rights::Object::table(old)) == Acl::of(rights::Object::table(new))
                && (new.dropped || (old.schema_id, &old.name) == (new.schema_id, &new.name))
                && (!old.lends_row_type || old.columns == new.columns)
        }
        (Kind::Sequence(_), Some(Kind::Sequence(new))) => new.dropped,
        _ => false,
    }
}

fn conflict(before: &Kind, after: Option<&Kind>) -> Conflict {
    let is_compatible = match (before, after) {
        (Kind::Table(old), Some(Kind::Table(new))) => return table_conflict(old, new),
        (Kind::Sequence(old), Some(Kind::Sequence(new))) => {
            let bare = |d: &SequenceDescriptor| SequenceDescriptor {
                owner: 0,
                grants: Vec::new(),
                comment: None,
                ..d.clone()
            };
            bare(old) == bare(new)
        }
        (Kind::Database(old), Some(Kind::Database(new))) => {
            // The name counts: a transaction that has found the database by its old name must end before the change.
            let bare = |d: &DatabaseDescriptor| DatabaseDescriptor {
                owner: 0,
                grants: Vec::new(),
                scripts: Vec::new(),
                connection_limit: None,
                refuses_connections: false,
                is_template: false,
                expires_ns: None,
                purge_every_seconds: None,
                is_excluded_from_backups: false,
                comment: None,
                has_isolation_levels: false,
                default_isolation: String::new(),
                settings: Vec::new(),
                ..d.without_listed()
            };
            bare(old) == bare(new)
        }
        (Kind::PolicyModule(old), Some(Kind::PolicyModule(new))) => {
            *new == catalog::PolicyModuleDescriptor {
                owner: new.owner,
                comment: new.comment.clone(),
                ..old.clone()
            }
        }
        (Kind::Routine(old), Some(Kind::Routine(new))) => !old.runs_unlike(new),
        // No stored row depends on these: a table has its own copy of its enum types.
        (Kind::Schema(_) | Kind::Role(_) | Kind::Enum(_) | Kind::Cluster(_), _) => true,
        _ => false,
    };
    if is_compatible { Conflict::None } else { Conflict::All }
}

/// Returns `old` with the constraints marked valid that `new` has validated, if there are any. Writers enforce them either way.
fn validated_like(old: &TableDescriptor, new: &TableDescriptor) -> Option<TableDescriptor> {
    let checks = new.checks.iter().filter(|check| !check.not_valid).map(|check| check.oid);
    let keys = new.foreign_keys.iter().filter(|key| !key.not_valid).map(|key| key.oid);
    let valid: BTreeSet<u32> = checks.chain(keys).collect();

    let mut validated = old.clone();
    validated.checks.iter_mut().for_each(|check| check.not_valid &= !valid.contains(&check.oid));
    validated.foreign_keys.iter_mut().for_each(|key| key.not_valid &= !valid.contains(&key.oid));
    (validated.checks != old.checks || validated.foreign_keys != old.foreign_keys).then_some(validated)
}

fn table_conflict(old: &TableDescriptor, new: &TableDescriptor) -> Conflict {
    let validated = validated_like(old, new);
    let mut both = [validated.as_ref().unwrap_or(old), new].map(|table| TableDescriptor {
        owner: 0,
        grants: Vec::new(),
        ..table.clone()
    });
    for table in &mut both {
        table.scaffolds.retain(|own| *own != Scaffold { job_id: own.job_id, ..Default::default() });
        (table.comments, table.index_comments, table.constraint_comments) = Default::default();
        table.defined_statistics.clear();
        table.forget_storage_options();
        table.used_by_views.clear();
        if let Some(sources) = table.view.as_mut().and_then(|view| view.filled_from.as_mut()) {
            sources.read_at = None;
        }
        table.used_by_row_policies.clear();
        table.used_by_triggers.clear();
        table.triggers.iter_mut().for_each(|trigger| trigger.comment = None);
        // The place of a member never changes, and a reader that meets an unknown one loads the catalog.
        table.enums.retain(|used| used.definition.is_some());
        table.lends_row_type = false;
        // A log that nobody reads does no harm.
        table.logs_changes &= new.logs_changes;
        (table.inherited_column_ids, table.inherited_check_oids, table.inherited_not_null_ids) =
            Default::default();
        // `impact` sees to further children. The users of a table without any have not said whether they would read them.
        if old.has_children() {
            table.inherited_by.clear();
        }
    }
    if both[0] == both[1] {
        return Conflict::None;
    }

    // Readers of a parent skip the tables whose checks contradict their conditions.
    let mut proven = old.checks.iter().filter(|check| !check.not_valid);
    if old.is_in_inheritance_tree() && proven.any(|check| new.checks.iter().all(|own| own.oid != check.oid)) {
        return Conflict::All;
    }

    // A reader of the old version needs only what was public in it.
    for table in &mut both {
        table.remove_scaffolds(|_| true);
        table.indexes.retain(|index| old.indexes.iter().any(|was| was.id == index.id && was.is_public()));
        (table.checks, table.job_ids, table.next_index_id, table.next_column_id) = Default::default();
        table.unproven_not_null.clear();
        table.not_null_options.clear();
        (table.foreign_keys, table.referenced_by, table.disabled_foreign_keys) = Default::default();
        table.triggers.clear();
        table.logs_changes = false;
        table.partition_of.iter_mut().for_each(|of| of.referenced_above.clear());
        // Only writers check the constraints of a domain.
        table.enums.retain(|used| !datum::TypeId(used.type_id).is_domain());
        table.routines = None;
    }
    if both[0] == both[1] { Conflict::Writers } else { Conflict::All }
}

#[cfg(test)]
mod tests {
    use super::*;
    use catalog::IndexDescriptor;

    fn of(change: impl Fn(&mut TableDescriptor)) -> Conflict {
        let old = TableDescriptor { indexes: vec![IndexDescriptor::default()], ..Default::default() };
        let mut new = old.clone();
        change(&mut new);
        table_conflict(&old, &new)
    }

    #[test]
    fn readers_are_waited_for_unless_only_indexes_come_or_constraints_change() {
        assert_eq!(of(|t| t.comments.push(Default::default())), Conflict::None);
        assert_eq!(
            of(|t| t.indexes.push(IndexDescriptor { id: 2, ..Default::default() })),
            Conflict::Writers
        );
        assert_eq!(of(|t| t.checks.push(Default::default())), Conflict::Writers);
        assert_eq!(of(|t| t.triggers.push(Default::default())), Conflict::Writers);
        assert_eq!(of(|t| drop(t.indexes[0].retire())), Conflict::All);
        assert_eq!(of(|t| t.logs_changes = true), Conflict::Writers);
        assert_eq!(of(|t| t.columns.push(Default::default())), Conflict::All);
        assert_eq!(of(|t| t.dropped = true), Conflict::All);
    }

    #[test]
    fn writers_are_waited_for_when_a_constraint_is_enforced_but_not_when_it_is_validated() {
        let with = |not_valid, not_enforced| TableDescriptor {
            foreign_keys: vec![ForeignKey { not_valid, not_enforced, ..Default::default() }],
            ..Default::default()
        };
        assert_eq!(table_conflict(&with(true, false), &with(false, false)), Conflict::None);
        assert_eq!(table_conflict(&with(true, true), &with(false, false)), Conflict::Writers);
        assert_eq!(table_conflict(&with(false, false), &with(true, false)), Conflict::Writers);
    }
}
