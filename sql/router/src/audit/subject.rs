//! The objects that a plan reads or writes, and which of them the grants of `pgaudit.role` select.
//!
//! The source is the list of privileges that the binder has noted, so the tables behind views are part of it.

use super::options::Options;
use catalog::TableDescriptor;
use catalog::descriptor::privilege::{DELETE, INSERT, SELECT, UPDATE};
use catalog::foreign_key::Action;
use catalog::rights::{self, ANY_COLUMN};
use datum::functions::string_any::quote_ident;
use kv::DomicileId;
use planner::needs::{self, Requirement, Target};
use planner::parse::ddl::{Ddl, GrantObject, ObjectName};
use planner::plan::{Access, AccessObject};
use planner::{Plan, PlanKind};
use std::collections::BTreeSet;
use std::sync::OnceLock;
use tables::snapshot::{CatalogSnapshot, Entry, Object};

const CHANGES: u32 = INSERT | UPDATE | DELETE;

pub struct Relation {
    pub name: String,
    pub is_written: bool,
    /// `pgaudit.role` has a privilege that the plan uses.
    pub is_selected: bool,
}

/// See the module. It holds for one plan, catalog and state of the settings.
#[derive(Default)]
pub struct Subject {
    pub relations: Vec<Relation>,
    pub routines: Vec<String>,
    /// The plan takes rows out of a relation, as opposed to only finding those that it changes.
    pub reads: bool,
    pub writes: bool,
    /// All its relations are system views that show no values of rows.
    pub is_of_catalog: bool,
    /// It reads a system view that shows values of rows, from any table and region.
    pub shows_statistics: bool,
    /// One of its tables has rows in several domiciles, so parameters decide which of them it reads.
    pub spans_domiciles: bool,
    /// The domiciles of all its tables.
    pub stored_in: Vec<DomicileId>,
    /// The domiciles of the tables that the actions of foreign keys may change.
    pub cascades_into: Vec<DomicileId>,
    /// The domiciles that it reads, unless `spans_domiciles`. The first execution fills it.
    pub domiciles: OnceLock<Vec<DomicileId>>,
}

impl Subject {
    /// `present` is the newest catalog, if `snapshot` is one of the past.
    pub fn of(
        plan: &Plan,
        snapshot: &CatalogSnapshot,
        present: Option<&CatalogSnapshot>,
        options: &Options,
    ) -> Subject {
        let plan = match &plan.kind {
            PlanKind::Ddl(ddl) => return Subject::of_change(ddl),
            PlanKind::Explain(explain) if explain.analyze => &explain.statement,
            PlanKind::Explain(_) => return Subject::default(),
            _ => plan,
        };
        let audit_role =
            Some(&options.role).filter(|name| !name.is_empty()).and_then(|name| snapshot.role(name));
        let auditors = audit_role.map_or_else(Vec::new, |(id, _)| rights::inherited(snapshot, id));
        let writes =
            plan.parts().any(|part| part.written_table().is_some() || matches!(part, PlanKind::CopyFrom(_)));
        let mut subject = Subject { writes, ..Subject::default() };

        let mut accesses = plan.access.clone();
        add_cascades(&mut accesses, snapshot, if writes { UPDATE | DELETE } else { 0 });
        for access in &accesses[plan.access.len()..] {
            if let AccessObject::Table(id) = access.object
                && let Some(child) = table(snapshot, id)
            {
                subject.cascades_into.extend(child.domiciles());
            }
        }
        for access in &accesses {
            subject.add_access(access, plan, snapshot, &auditors);
        }
        subject.add_selected_members(&accesses, plan, snapshot, &auditors);

        // The grants of a dropped table are gone, so any of them may have been selected.
        if let Some(present) = present.filter(|_| audit_role.is_some()) {
            let ids = plan.versions.iter().map(|(id, _)| *id);
            let dropped = ids.filter(|id| table(snapshot, *id).is_some() && present.loaded(*id).is_none());
            for name in dropped.filter_map(|id| name_of(snapshot, id)) {
                subject.add(name, false, true);
            }
        }

        for (schema, name) in &plan.lookups.views {
            let shows_values = tables::residency::view_of_values(name).is_some();
            subject.shows_statistics |= shows_values;
            subject.reads = true;
            subject.add(format!("{schema}.{name}"), false, shows_values && audit_role.is_some());
        }
        let has_tables = accesses.iter().any(|access| !access.object.is_called());
        subject.is_of_catalog = !plan.lookups.views.is_empty() && !has_tables && !subject.shows_statistics;

        for used in plan.versions.iter().filter_map(|(id, _)| table(snapshot, *id)) {
            let domiciles = used.domiciles();
            subject.spans_domiciles |= domiciles.len() > 1;
            subject.stored_in.extend(domiciles);
        }
        subject.stored_in.sort_unstable();
        subject.stored_in.dedup();
        subject
    }

    /// A copy or a stream of whole databases, which reads every table that `pgaudit.role` may select.
    pub fn of_copy(name: String, is_selected: bool) -> Subject {
        let relations = vec![Relation { name, is_written: false, is_selected }];
        Subject { relations, reads: true, ..Subject::default() }
    }

    /// The objects of a schema change may not exist before or after it, so they have the names that it spells.
    fn of_change(ddl: &Ddl) -> Subject {
        let mut subject = Subject::default();
        let created = match ddl {
            Ddl::CreateRole { name, .. } | Ddl::CreateSchema { name, .. } => Some(quote_ident(name)),
            Ddl::CreateDatabase(create) => Some(quote_ident(&create.name)),
            _ => None,
        };
        for name in created.into_iter().chain(needs::of_change(ddl).into_iter().flat_map(named_by)) {
            subject.add(name, true, false);
        }
        subject
    }

    fn add(&mut self, name: String, is_written: bool, is_selected: bool) {
        match self.relations.iter_mut().find(|known| known.name == name) {
            Some(known) => {
                known.is_written |= is_written;
                known.is_selected |= is_selected;
            }
            None => self.relations.push(Relation { name, is_written, is_selected }),
        }
    }

    fn add_access(&mut self, access: &Access, plan: &Plan, snapshot: &CatalogSnapshot, auditors: &[u32]) {
        let Some(id) = access.object.descriptor_id() else { return };
        let Some(name) = name_of(snapshot, id) else { return };
        if matches!(access.object, AccessObject::Routine(_)) {
            self.routines.push(name);
            return;
        }

        let is_written = self.writes && access.privileges & CHANGES != 0;
        // A write in WITH may return its rows to another write.
        let may_return =
            !plan.columns.is_empty() || (!plan.steps.is_empty() && plan.steps.first_action.is_none());
        self.reads |= access.privileges & SELECT != 0 && (!is_written || may_return);
        let is_selected = table(snapshot, id).is_some_and(|table| {
            selects(auditors, table, access) || selects_ancestor(auditors, table, access.privileges, snapshot)
        });
        self.add(name, is_written, is_selected);
    }

    /// Partitions and child tables need no privileges of their own, and may be many. Only the selected ones are listed.
    fn add_selected_members(
        &mut self,
        accesses: &[Access],
        plan: &Plan,
        snapshot: &CatalogSnapshot,
        auditors: &[u32],
    ) {
        let privileges = accesses.iter().fold(0, |all, access| all | access.privileges);
        for (id, _) in &plan.versions {
            let access = on_whole_table(*id, privileges);
            let is_member =
                |table: &&TableDescriptor| table.is_in_partition_tree() || table.is_in_inheritance_tree();
            if table(snapshot, *id).filter(is_member).is_some_and(|table| selects(auditors, table, &access))
                && !accesses.iter().any(|known| known.object == access.object)
                && let Some(name) = name_of(snapshot, *id)
            {
                self.add(name, self.writes, true);
            }
        }
    }
}

fn on_whole_table(id: u32, privileges: u32) -> Access {
    Access { object: AccessObject::Table(id), privileges, role: None, columns: BTreeSet::new() }
}

/// Adds the tables that the actions of foreign keys may change. `causes` are the privileges that can set off an action.
fn add_cascades(accesses: &mut Vec<Access>, snapshot: &CatalogSnapshot, causes: u32) {
    let changed = |access: &Access| match access.object {
        AccessObject::Table(id) => Some((id, access.privileges & causes)),
        _ => None,
    };
    let mut pending: Vec<(u32, u32)> = accesses.iter().filter_map(changed).collect();
    let mut seen: BTreeSet<(u32, u32)> = pending.iter().copied().collect();

    while let Some((parent_id, done)) = pending.pop() {
        let child_ids = table(snapshot, parent_id).map_or(&[][..], |parent| &parent.referenced_by[..]);
        for (id, child) in child_ids.iter().filter_map(|id| Some((*id, table(snapshot, *id)?))) {
            let mut effects = 0;
            for key in child.enforced_foreign_keys().filter(|key| key.parent_id == parent_id) {
                let acts = |action: Action| !matches!(action, Action::NoAction | Action::Restrict);
                if done & DELETE != 0 && acts(key.on_delete()) {
                    effects |= if key.on_delete() == Action::Cascade { DELETE } else { UPDATE };
                }
                if done & UPDATE != 0 && acts(key.on_update()) {
                    effects |= UPDATE;
                }
            }
            if effects != 0 && seen.insert((id, effects)) {
                accesses.push(on_whole_table(id, effects));
                pending.push((id, effects));
            }
        }
    }
}

/// Whether one of the roles was granted a privilege that the access uses. As in pgaudit, ownership and PUBLIC do not count.
fn selects(auditors: &[u32], table: &TableDescriptor, access: &Access) -> bool {
    let uses_column = |privilege: u32, column_id: u32| {
        let mut named =
            access.columns.iter().filter(|(own, id)| *own == privilege && *id != ANY_COLUMN).peekable();
        // A statement that names no column, such as `count(*)`, concerns all of them.
        column_id == 0 || named.peek().is_none() || named.any(|(_, id)| *id == column_id)
    };
    rights::Acl::of(rights::Object::table(table)).granted_to(auditors).any(|grant| {
        let mut shared = [SELECT, INSERT, UPDATE, DELETE].into_iter();
        shared.any(|privilege| {
            grant.privileges & access.privileges & privilege != 0 && uses_column(privilege, grant.column_id)
        })
    })
}

/// Whether a table above a partition or a child table is selected, for any of its columns. One that is not in memory may be.
fn selects_ancestor(
    auditors: &[u32],
    member: &TableDescriptor,
    privileges: u32,
    snapshot: &CatalogSnapshot,
) -> bool {
    if auditors.is_empty() {
        return false;
    }

    let (mut pending, mut seen) = (member.all_parent_ids().collect::<Vec<u32>>(), BTreeSet::new());
    while let Some(id) = pending.pop() {
        let Some(parent) = table(snapshot, id) else { return true };
        if selects(auditors, parent, &on_whole_table(id, privileges)) {
            return true;
        }
        pending.extend(parent.all_parent_ids().filter(|above| seen.insert(*above)));
    }
    false
}

/// The plan has loaded its tables. Any other look-up would make the statement run again.
fn table(snapshot: &CatalogSnapshot, id: u32) -> Option<&TableDescriptor> {
    match &snapshot.loaded(id)?.object {
        Object::Table(table) => Some(table),
        _ => None,
    }
}

fn name_of(snapshot: &CatalogSnapshot, id: u32) -> Option<String> {
    let schema_id = snapshot.loaded(id).and_then(Entry::schema_id)?;
    Some(qualified(snapshot, schema_id, snapshot.guarded(id)?.name))
}

pub fn qualified(snapshot: &CatalogSnapshot, schema_id: u32, name: &str) -> String {
    match snapshot.loaded(schema_id).map(|entry| &entry.object) {
        Some(Object::Schema(schema)) => format!("{}.{}", quote_ident(&schema.name), quote_ident(name)),
        _ => quote_ident(name),
    }
}

fn named_by(requirement: Requirement<'_>) -> Vec<String> {
    use Requirement as R;
    match requirement {
        R::Create(name) | R::Truncate(name, _) | R::OwnRelation(name) | R::AddTrigger(name) => {
            vec![name.quoted()]
        }
        R::GrantOn(GrantObject::Tables(names) | GrantObject::Sequences(names)) => {
            names.iter().map(ObjectName::quoted).collect()
        }
        R::ManageRole(name)
        | R::ManageOwnRole(name)
        | R::GrantRole(name)
        | R::CreateExtension(name)
        | R::OwnExtension(name)
        | R::OwnPublication(name) => vec![quote_ident(name)],
        R::Own(target) | R::Remove(target) | R::Maintain(target) => match target {
            Target::Relation(name)
            | Target::WithColumns(name)
            | Target::Index(name)
            | Target::Statistics(name)
            | Target::Type(name) => vec![name.quoted()],
            Target::Schema(name) | Target::Database(name) | Target::PolicyModule(name) => {
                vec![quote_ident(name)]
            }
            _ => Vec::new(),
        },
        _ => Vec::new(),
    }
}
