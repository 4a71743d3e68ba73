//! Keeps a read of the past from showing what the role could not have read at that time.
//!
//! The statement is planned and checked by the privileges and policies of the present (`past`). That alone would let a grant on a
//! cleaned table open its earlier contents. So each access must also have been allowed then, and no definition that stands between
//! the role and the rows may have become more generous since.

use crate::SessionCatalog;
use crate::error::{SqlError, SqlResult, SqlState};
use crate::snapshot::{CatalogSnapshot, Entry, History, Object as Stored};
use catalog::descriptor::privilege::{CONNECT, SELECT, USAGE};
use catalog::rights::{self, ANY_COLUMN, Need, Object, rows};
use catalog::row_security::Command;
use catalog::view::ViewDefinition;
use catalog::{RoutineDescriptor, TableDescriptor};
use planner::plan::Access;

/// The needs of an access: its privileges on the whole object, except those for which it lists columns.
fn needs_of<'a>(access: &'a Access, object: Object<'a>) -> impl Iterator<Item = Need<'a>> {
    let listed = access.columns.iter().fold(0, |all, (privilege, _)| all | privilege);
    let on_columns =
        access.columns.iter().map(move |&(privilege, id)| Need::All(object.column(id), privilege));
    std::iter::once(Need::All(object, access.privileges & !listed)).chain(on_columns)
}

impl SessionCatalog {
    /// Returns the session's user, and the role that gets the result.
    fn user_and_reader(&self) -> SqlResult<(u32, u32)> {
        let (session_user, _) = self.role_named(&self.session_user)?;
        let is_borrowed = self.snapshot.may(session_user, Need::Become(self.user_id)).is_err();
        Ok((session_user, if is_borrowed { session_user } else { self.user_id }))
    }

    /// Keeps a role from reading a redefined view, or a dropped table, through another view or a SECURITY DEFINER function of its owner.
    pub(super) fn check_superseded_view(&self, id: u32) -> SqlResult<()> {
        if !self.snapshot.superseded.relation_ids.contains(&id) {
            return Ok(());
        }
        self.need_as(self.user_and_reader()?.1, id, SELECT)
    }

    /// Requires that the reader could have had a session at that time. It guards the system tables too, which hold settings and code.
    ///
    /// # Errors
    /// 42501.
    pub(super) fn need_past_session(&self) -> SqlResult<()> {
        let Some(history) = self.snapshot.history() else { return Ok(()) };
        let (user, reader) = self.user_and_reader()?;
        let (then, now) = (&history.then.within(self.database_id), &*self.snapshot);

        let may_log_in = |catalog: &CatalogSnapshot| catalog.role_by_id(user).is_some_and(|role| role.login);
        let could_connect = || {
            let database = then.database_by_id(self.database_id);
            database.is_some_and(|own| then.may(user, Need::All(Object::database(own), CONNECT)).is_ok())
                && (may_log_in(then) || !may_log_in(now))
        };
        let is_superuser = |role: u32| now.may(role, Need::Superuser).is_ok();
        if is_superuser(reader)
            || then.role_by_id(reader).is_some()
                && (is_superuser(user) || then.may(user, Need::Become(reader)).is_ok() && could_connect())
        {
            return Ok(());
        }
        Err(denied(
            &format!("database {}", self.database),
            "The role did not exist, could not log in or connect, or could not be taken by this user.",
        ))
    }

    /// Checks an access to the object `id` that the privileges of the present allow.
    ///
    /// # Errors
    /// 42501.
    pub(super) fn need_past_access(&self, access: &Access, id: u32) -> SqlResult<()> {
        let Some(history) = self.snapshot.history() else { return Ok(()) };
        let (_, reader) = self.user_and_reader()?;
        // A superuser could take any role of that time.
        if self.snapshot.may(reader, Need::Superuser).is_ok() {
            return Ok(());
        }

        let (Some(entry), Some(object)) = (history.then.loaded(id), self.snapshot.guarded(id)) else {
            return Err(SqlError::internal(format!("object {id} is missing in the catalog of the past")));
        };
        let then = history.then.within(self.database_id);
        let role = access.role.unwrap_or(self.user_id);
        let past = PastAccess { catalog: self, history, then, access, entry, reader, role };
        past.obstacle(object)
            .map_or(Ok(()), |reason| Err(denied(&format!("{} {}", object.kind, object.name), reason)))
    }
}

fn denied(object: &str, reason: &str) -> SqlError {
    SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, format!("permission denied for {object} at that time"))
        .with_detail(reason)
        .with_hint("Read a later time, or ask a role that owned the object then.")
}

struct PastAccess<'a> {
    catalog: &'a SessionCatalog,
    history: &'a History,
    then: CatalogSnapshot,
    access: &'a Access,
    /// The object as it was then.
    entry: &'a Entry,
    /// The role that gets the result: the current one, or the session's within a SECURITY DEFINER function.
    reader: u32,
    /// The role whose privileges count, which may be the owner of a view or a function.
    role: u32,
}

impl PastAccess<'_> {
    /// Returns the reason to refuse. `object` has the owner and grants of the present.
    fn obstacle(&self, object: Object<'_>) -> Option<&'static str> {
        if !self.had_privileges() {
            return Some("The role did not have the privilege yet.");
        }

        let table = match &self.entry.object {
            Stored::Table(table) => Some(&**table),
            _ => None,
        };
        let bound = table.filter(|table| rows::is_bound(&self.then, self.role, table));
        if bound.is_some_and(|table| !self.policies_are_as_strict(table)) {
            return Some("The row-level security policies that applied to the role have changed since.");
        }
        // Policies, views and functions may test memberships, and would get the answers of the present.
        if (bound.is_some() || self.role != self.reader) && self.has_gained_roles() {
            return Some("The role has been renamed, or has joined another role since.");
        }

        if self.catalog.snapshot.may(self.reader, Need::Own(object)).is_ok() {
            return None;
        }
        if table.is_some_and(|table| self.reads_dropped_column(table)) {
            return Some("The statement reads a column that has been dropped since.");
        }
        self.is_redefined(object.owner).then_some("Its definition or its owner has changed since.")
    }

    fn had_privileges(&self) -> bool {
        let Some(object) = self.then.guarded(self.entry.id) else { return false };

        // A view needs no USAGE for the objects that it names, so only a grant that came later is an obstacle.
        let has_usage = |catalog: &CatalogSnapshot| {
            let schema = self.entry.schema_id().and_then(|id| catalog.guarded(id));
            schema.is_some_and(|schema| catalog.may(self.role, Need::All(schema, USAGE)).is_ok())
        };
        needs_of(self.access, object).all(|need| self.then.may(self.role, need).is_ok())
            && (has_usage(&self.then) || !has_usage(&self.catalog.snapshot))
    }

    /// Whether the present policies, which filter the scan, pass no row that those of `old` have hidden.
    fn policies_are_as_strict(&self, old: &TableDescriptor) -> bool {
        let shown = &*self.catalog.snapshot;
        let new = shown.table(self.entry.id).map(|table| table.descriptor);
        let Some(new) = new.filter(|new| rows::is_bound(shown, self.role, new)) else { return false };

        let (old, new) = (conditions(&self.then, self.role, old), conditions(shown, self.role, &new));
        new.permissive.iter().all(|condition| old.permissive.contains(condition))
            && old.restrictive.iter().all(|condition| new.restrictive.contains(condition))
    }

    fn has_gained_roles(&self) -> bool {
        let (then, now, reader) = (&self.then, &*self.catalog.snapshot, self.reader);
        let has_more = |old: Vec<u32>, new: Vec<u32>| new.iter().any(|id| !old.contains(id));
        then.role_by_id(reader).map(|role| &role.name) != now.role_by_id(reader).map(|role| &role.name)
            || has_more(rights::memberships(then, reader), rights::memberships(now, reader))
            || has_more(rights::inherited(then, reader), rights::inherited(now, reader))
    }

    fn reads_dropped_column(&self, old: &TableDescriptor) -> bool {
        let columns = &self.access.columns;
        let is_read = |id: u32| !columns.contains(&(SELECT, ANY_COLUMN)) || columns.contains(&(SELECT, id));
        old.visible_columns()
            .any(|column| is_read(column.id) && self.history.has_dropped(self.entry.id, column.id))
    }

    /// Whether a view or a routine would show the old rows by other rules than it did. A call runs the present definition.
    fn is_redefined(&self, owner: u32) -> bool {
        match &self.entry.object {
            Stored::Table(table) => table.is_plain_view() && table.owner != owner,
            Stored::Routine(old) => {
                let new = self.catalog.snapshot.superseded.routines.get(&self.entry.id).unwrap_or(old);
                behaviour(old) != behaviour(new) || old.is_security_definer && old.owner != owner
            }
            _ => false,
        }
    }
}

/// The USING clauses by which a role selects from a table.
#[derive(Default)]
struct Conditions<'t> {
    permissive: Vec<&'t ViewDefinition>,
    restrictive: Vec<&'t ViewDefinition>,
}

fn conditions<'t>(catalog: &CatalogSnapshot, role: u32, table: &'t TableDescriptor) -> Conditions<'t> {
    let applied = rows::policies_for(catalog, role, table);
    let mut found = Conditions::default();
    for policy in table.row_policies() {
        if applied.contains(&policy.oid) && [Command::All, Command::Select].contains(&policy.command()) {
            let kind = if policy.is_restrictive { &mut found.restrictive } else { &mut found.permissive };
            kind.extend(&policy.using);
        }
    }
    found
}

/// The routine without the attributes that have no effect on its result.
fn behaviour(routine: &RoutineDescriptor) -> RoutineDescriptor {
    RoutineDescriptor { owner: 0, grants: Vec::new(), comment: None, cost: 0.0, rows: 0.0, ..routine.clone() }
}
