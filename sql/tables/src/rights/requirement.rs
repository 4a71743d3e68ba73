//! Turns the requirements of a statement into questions for `catalog::rights::may`.

use super::Change;
use super::target::{self, Found};
use crate::SessionCatalog;
use crate::error::{SqlError, SqlResult, SqlState};
use catalog::descriptor::privilege::{
    CREATE, DELETE, INSERT, MAINTAIN, REFERENCES, SELECT, TEMPORARY, TRIGGER, TRUNCATE, UPDATE, USAGE,
};
use catalog::locks::LockMode;
use catalog::reserved::ROOT_ROLE_ID;
use catalog::rights::{ANY_COLUMN, Acl, Dependents, Need, Object, predefined};
use datum::extensions::{self, Home};
use planner::bind::views::locked_below;
use planner::needs::{Requirement, Target};
use planner::parse::collation::{AlterCollation, CollationStatement};
use planner::parse::ddl::search::{SearchAction, SearchStatement};
use planner::parse::ddl::{GrantObject, ObjectName, TEMPORARY_SCHEMA};

use std::collections::BTreeSet;

/// The questions of one statement, and what their answers have allowed so far.
pub struct Asking<'a> {
    catalog: &'a SessionCatalog,
    change: Change,
    /// Tables whose sequences were asked about.
    restarted: BTreeSet<u32>,
}

fn denied(text: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, text)
}

impl<'a> Asking<'a> {
    pub fn new(catalog: &'a SessionCatalog) -> Self {
        Asking { catalog, change: Change::default(), restarted: BTreeSet::new() }
    }

    /// # Errors
    /// 42501 for the first requirement that the role does not meet.
    pub fn ask_all(mut self, requirements: impl IntoIterator<Item = Requirement<'a>>) -> SqlResult<Change> {
        requirements.into_iter().try_for_each(|requirement| self.ask(requirement))?;
        Ok(self.change)
    }

    fn ask(&mut self, requirement: Requirement<'a>) -> SqlResult<()> {
        use Requirement as R;
        let catalog = self.catalog;
        let role = |name: &str| catalog.role_named(name).map(|(id, _)| id);
        let on = |id: Option<u32>, privileges| id.map_or(Ok(()), |id| catalog.need(id, privileges));

        match requirement {
            R::Privileges(access) => catalog.need_access(access),
            R::Read(name) => on(catalog.find_relation(name)?.map(|(_, id)| id), SELECT),
            R::AddTrigger(name) => on(catalog.find_relation(name)?.map(|(_, id)| id), TRIGGER),
            R::Lock(name, mode) => self.lock(name, mode),
            R::Truncate(name, children) => self.truncate(name, children),
            R::RestartIdentity(name, children) => self.restart_identity(name, children),
            R::Refer { parent, created } => target::parent(catalog, parent, created)?
                .map_or(Ok(()), |id| catalog.need_on_columns(id, REFERENCES, &[ANY_COLUMN])),
            R::UseLanguage(language) => match catalog.snapshot.database_by_id(catalog.database_id) {
                Some(database) => Ok(catalog.may(Need::All(Object::language(database, language), USAGE))?),
                None => Ok(()),
            },
            R::GrantOn(objects) => self.grant_on(objects),
            R::GrantAs(name) | R::GrantRoleAs(name) if role(name)? == catalog.user_id => Ok(()),
            R::GrantAs(_) => Err(SqlError::unsupported("grantor must be current user")),
            R::GrantRoleAs(_) => self.ask(R::Superuser("set grantor")),

            R::Own(name) => self.if_found(name, |me, found| me.cover(found.id, Need::Own(found.object))),
            R::Maintain(name) => self.if_found(name, Self::maintain),
            R::OwnRelation(name) => self.if_found(Target::Relation(name), |me, Found { id, object, .. }| {
                me.cover(id, Need::Own(Object::owned("relation", object.name, object.owner)))
            }),
            R::OwnExtension(name) => catalog.extension(name).map_or(Ok(()), |extension| {
                Ok(catalog.may(Need::Own(Object::owned("extension", name, extension.owner)))?)
            }),
            R::OwnPublication(name) => {
                let mut all = catalog.snapshot.publications(catalog.database_id).iter();
                let Some(found) = all.find(|publication| publication.name == name) else { return Ok(()) };
                Ok(catalog.may(Need::Own(Object::owned("publication", name, found.owner)))?)
            }
            R::OwnCollation(name, statement) => self.own_collation(name, statement),
            R::OwnSearchObjects(statement) => self.own_search_objects(statement),
            R::Remove(name) => self.if_found(name, Self::remove),
            R::GiveTo(name, heir) => self.if_found(name, |me, found| me.give(found, role(heir)?)),
            R::DisposeOf { role: old, heir } => self.dispose_of(role(old)?, heir.map(role).transpose()?),

            R::Create(name) if name.schema.as_deref() == Some(TEMPORARY_SCHEMA) => self.create_temporary(),
            R::Create(name) => self.create_in(catalog.creation_schema(name)?.0),
            R::CreateBeside(name) => {
                self.if_found(name, |me, found| found.schema_id.map_or(Ok(()), |id| me.create_in(id)))
            }
            R::CreateIn(schema) => self.if_found(Target::Schema(schema), |me, found| me.create_in(found.id)),
            R::CreateInDatabase => catalog.need(catalog.database_id, CREATE),
            R::CreateExtension(name) => self.create_extension(name),
            R::CreateDatabase { unless_exists: Some(name) } if catalog.snapshot.database(name).is_some() => {
                Ok(())
            }
            R::CreateDatabase { .. } => Ok(catalog.may(Need::CreateDatabase)?),
            R::CopyDatabase(name) => match catalog.snapshot.database(name) {
                Some((_, source)) if !source.is_template => catalog
                    .may(Need::Own(Object::database(source)))
                    .map_err(|_| denied(format!("permission denied to copy database \"{name}\""))),
                _ => Ok(()),
            },
            R::RenameDatabase => self.may_to(Need::CreateDatabase, "rename database"),
            R::Temporary => {
                self.change.temporary = true;
                Ok(())
            }

            R::CreateRole => self.cover_roles(Need::CreateRole),
            R::Become(name) => Ok(catalog.may(Need::Become(role(name)?))?),
            R::ManageOwnRole(name) if role(name)? == catalog.user_id => {
                self.cover(catalog.user_id, Need::Inherit(catalog.user_id))
            }
            R::ManageRole(name) | R::ManageOwnRole(name) => {
                role(name).map_or(Ok(()), |id| self.cover_roles(Need::Manage(id)))
            }
            R::GrantRole(name) => self.cover_roles(Need::GrantRole(role(name)?)),
            R::Superuser(action) => {
                catalog.may(Need::Superuser).map_err(|_| denied(format!("must be superuser to {action}")))
            }
            R::OverSuperuser(name, action) => {
                self.over_role(name, action, |id, _| catalog.snapshot.may(id, Need::Superuser).is_ok())
            }
            R::OverReplicator(name, action) => self.over_role(name, action, |_, role| role.replication),
            R::StoreParameter(name) => Ok(catalog.snapshot.may_store(catalog.user_id, name)?),
            R::StoreInCluster => self.cover(ROOT_ROLE_ID, Need::Superuser),
            R::SetParameter(name) => Ok(catalog.snapshot.may_set(catalog.user_id, name)?),
        }
    }

    fn if_found(
        &mut self,
        name: Target<'a>,
        ask: impl FnOnce(&mut Self, Found<'a>) -> SqlResult<()>,
    ) -> SqlResult<()> {
        target::find(self.catalog, name)?.map_or(Ok(()), |found| ask(self, found))
    }

    /// Only a superuser may act on a role that has the attribute.
    fn over_role(
        &mut self,
        name: &str,
        action: &'static str,
        has: impl Fn(u32, &catalog::RoleDescriptor) -> bool,
    ) -> SqlResult<()> {
        let is_reserved = self.catalog.role_named(name).is_ok_and(|(id, role)| has(id, &role));
        if is_reserved { self.ask(Requirement::Superuser(action)) } else { Ok(()) }
    }

    fn may_to(&self, need: Need<'_>, action: &str) -> SqlResult<()> {
        self.catalog.may(need).map_err(|_| denied(format!("permission denied to {action}")))
    }

    /// Asks, and adds the object to the proof.
    fn cover(&mut self, id: u32, need: Need<'_>) -> SqlResult<()> {
        self.catalog.may(need)?;
        self.change.objects.insert(id);
        Ok(())
    }

    fn cover_roles(&mut self, need: Need<'_>) -> SqlResult<()> {
        self.catalog.may(need)?;
        self.change.roles = true;
        Ok(())
    }

    fn maintain(&mut self, Found { id, object, .. }: Found<'a>) -> SqlResult<()> {
        let (catalog, version) = (self.catalog, self.catalog.postgres_version());
        let guarded = catalog.snapshot.guarded(id).map(|own| own.in_version(version));
        if let Some(mut table) = guarded.filter(|own| own.privileges & MAINTAIN != 0) {
            // The refusal names the index, if the statement does.
            (table.kind, table.name) = (object.kind, object.name);
            return self.cover(id, Need::All(table, MAINTAIN));
        }

        let of_all = Need::Inherit(predefined::MAINTAIN);
        self.cover(
            id,
            if version.is_18() && catalog.may(of_all).is_ok() { of_all } else { Need::Own(object) },
        )
    }

    fn create_extension(&self, name: &str) -> SqlResult<()> {
        let is_stored = extensions::by_name(name)
            .is_some_and(|found| !matches!(found.home, Home::BuiltIn(_) | Home::Nowhere));
        if !is_stored || self.catalog.extension(name).is_some() {
            return Ok(());
        }
        // The owner of its tables can run statements as other roles.
        if name == catalog::pg_cron::NAME && self.catalog.may(Need::Superuser).is_err() {
            return Err(denied(format!("permission denied to create extension \"{name}\""))
                .with_hint("Must be superuser to create this extension."));
        }
        self.catalog.need(self.catalog.database_id, CREATE).map_err(|_| {
            denied(format!("permission denied to create extension \"{name}\""))
                .with_hint("It takes the privilege CREATE on the database.")
        })
    }

    /// A new name or owner takes what creating the collation so would take.
    fn own_collation(&self, name: &ObjectName, statement: &CollationStatement) -> SqlResult<()> {
        let catalog = self.catalog;
        let Some(found) = catalog.find_collation(name) else { return Ok(()) };
        let object = Object::owned("collation", &found.name, found.owner);
        let schema = catalog.snapshot.schema_by_id(found.schema_id);
        let CollationStatement::Alter { action, .. } = statement else {
            return Ok(
                catalog.may(schema.map_or(Need::Own(object), |schema| Need::Drop(object, schema.owner)))?
            );
        };

        catalog.may(Need::Own(object))?;
        match action {
            _ if catalog.may(Need::Superuser).is_ok() => Ok(()),
            AlterCollation::Rename(_) => catalog.need(found.schema_id, CREATE),
            AlterCollation::Owner(heir) => {
                let (heir, _) = catalog.role_named(heir)?;
                catalog.may(Need::Become(heir))?;
                catalog.need_as(heir, found.schema_id, CREATE)
            }
            _ => Ok(()),
        }
    }

    /// As `own_collation`.
    fn own_search_objects(&self, statement: &SearchStatement) -> SqlResult<()> {
        let catalog = self.catalog;
        for found in
            statement.names.iter().filter_map(|name| catalog.find_search_object(statement.kind, name).ok())
        {
            let object = Object::owned(datum::search::kind_name(statement.kind), &found.name, found.owner);
            catalog.may(match (&statement.action, catalog.snapshot.schema_by_id(found.schema_id)) {
                (SearchAction::Drop { .. }, Some(schema)) => Need::Drop(object, schema.owner),
                _ => Need::Own(object),
            })?;

            match &statement.action {
                _ if catalog.may(Need::Superuser).is_ok() => {}
                SearchAction::Rename(_) => catalog.need(found.schema_id, CREATE)?,
                SearchAction::Owner(heir) => {
                    let (heir, _) = catalog.role_named(heir)?;
                    catalog.may(Need::Become(heir))?;
                    catalog.need_as(heir, found.schema_id, CREATE)?;
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn lock(&self, name: &ObjectName, mode: LockMode) -> SqlResult<()> {
        let version = self.catalog.postgres_version();
        let privileges = match mode {
            LockMode::AccessShare if version.is_18() => {
                SELECT | INSERT | UPDATE | DELETE | TRUNCATE | MAINTAIN
            }
            LockMode::RowShare | LockMode::RowExclusive if version.is_18() => {
                INSERT | UPDATE | DELETE | TRUNCATE | MAINTAIN
            }
            _ if version.is_18() => UPDATE | DELETE | TRUNCATE | MAINTAIN,
            LockMode::AccessShare => SELECT,
            LockMode::RowExclusive => INSERT | UPDATE | DELETE | TRUNCATE,
            _ => UPDATE | DELETE | TRUNCATE,
        };
        let (catalog, snapshot) = (self.catalog, &self.catalog.snapshot);
        let Some((_, named)) = catalog.find_relation(name)? else { return Ok(()) };
        let view = snapshot.table(named).filter(|table| table.descriptor.is_plain_view());
        let below = view.map(|view| locked_below(&view, catalog)).unwrap_or_default();

        let below = below.iter().map(|(role, table)| (*role, table.id));
        for (role, id) in [(None, named)].into_iter().chain(below) {
            if let Some(object) = snapshot.guarded(id) {
                snapshot.may(
                    role.unwrap_or(catalog.user_id),
                    Need::Any(object.in_version(version), privileges),
                )?;
            }
        }
        Ok(())
    }

    fn truncate(&mut self, name: &ObjectName, children: Dependents) -> SqlResult<()> {
        let tables = target::truncated(self.catalog, name, children, &mut self.change.objects)?;
        tables.iter().try_for_each(|table| self.catalog.need(table.id, TRUNCATE))
    }

    fn restart_identity(&mut self, name: &ObjectName, children: Dependents) -> SqlResult<()> {
        let tables = target::truncated(self.catalog, name, children, &mut self.restarted)?;
        let owned = tables.iter().flat_map(|table| self.catalog.snapshot.sequences_of(table.id));
        for sequence in owned.filter_map(|id| self.catalog.snapshot.guarded(id)) {
            self.catalog.may(Need::Own(sequence))?;
        }
        Ok(())
    }

    fn grant_on(&mut self, objects: &'a GrantObject) -> SqlResult<()> {
        for Found { id, object, .. } in target::granted(self.catalog, objects)? {
            let object = object.in_version(self.catalog.postgres_version());
            Acl::grantor(
                &*self.catalog.snapshot,
                self.catalog.user_id,
                object.column(ANY_COLUMN),
                object.privileges,
            )?;
            self.change.objects.insert(id);
        }
        Ok(())
    }

    fn remove(&mut self, found: Found<'a>) -> SqlResult<()> {
        let schema = found.schema_id.and_then(|id| self.catalog.snapshot.schema_by_id(id));
        self.cover(found.id, schema.map_or(Need::Own(found.object), |s| Need::Drop(found.object, s.owner)))
    }

    /// A change of owner must achieve nothing that dropping the object and making it anew as the heir could not.
    fn give(&self, found: Found<'_>, heir: u32) -> SqlResult<()> {
        let (catalog, snapshot) = (self.catalog, &self.catalog.snapshot);
        if found.object.owner == heir || catalog.may(Need::Superuser).is_ok() {
            return Ok(());
        }
        catalog.may(Need::Become(heir))?;

        let (holder, privilege) = match found.schema_id {
            Some(schema) if snapshot.is_temporary(schema) => (catalog.database_id, TEMPORARY),
            Some(schema) => (schema, CREATE),
            None if snapshot.database_by_id(found.id).is_some() => {
                return self.may_to(Need::CreateDatabase, "change owner of database");
            }
            None => return catalog.need(catalog.database_id, CREATE),
        };
        let ask = |holder: Object<'_>| snapshot.may(heir, Need::All(holder, privilege));
        Ok(snapshot.guarded(holder).map_or(Ok(()), ask)?)
    }

    fn dispose_of(&mut self, role: u32, heir: Option<u32>) -> SqlResult<()> {
        let action = if heir.is_some() { "reassign objects" } else { "drop objects" };
        [role].into_iter().chain(heir).try_for_each(|role| self.may_to(Need::Inherit(role), action))?;

        for (id, object) in self.catalog.snapshot.guarded_from(self.catalog.database_id) {
            if object.owner == role || (heir.is_none() && object.has_grantee(role)) {
                self.change.objects.insert(id);
            }

            // As in PostgreSQL, only schemas, databases, statistics objects and collations need what OWNER TO needs.
            let has_statistics = || {
                let table = self.catalog.snapshot.table(id);
                table.is_some_and(|table| table.descriptor.statistics_objects().next().is_some())
            };
            if object.owner == role
                && (matches!(object.kind, "schema" | "database") || has_statistics())
                && let Some((found, heir)) = target::by_id(self.catalog, id).zip(heir)
            {
                self.give(found, heir)?;
            }
        }
        heir.map_or(Ok(()), |heir| self.give_listed(role, heir))
    }

    fn give_listed(&self, role: u32, heir: u32) -> SqlResult<()> {
        let catalog = self.catalog;
        if role == heir || catalog.may(Need::Superuser).is_ok() {
            return Ok(());
        }
        let Some(database) = catalog.snapshot.database_by_id(catalog.database_id) else { return Ok(()) };
        for collation in database.collations.iter().filter(|collation| collation.owner == role) {
            catalog.need_as(heir, collation.schema_id, CREATE)?;
        }
        for object in database.search_objects.iter().filter(|object| object.owner == role) {
            catalog.need_as(heir, object.schema_id, CREATE)?;
        }
        Ok(())
    }

    /// A temporary schema takes names only from its own session.
    fn create_in(&mut self, schema_id: u32) -> SqlResult<()> {
        let snapshot = &self.catalog.snapshot;
        if !snapshot.is_temporary(schema_id) {
            return self.catalog.need(schema_id, CREATE);
        }
        if snapshot.schema_name(schema_id).as_deref() != self.catalog.temporary_schema.as_deref() {
            let text = "cannot create relations in temporary schemas of other sessions";
            return Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, text));
        }
        self.create_temporary()
    }

    fn create_temporary(&mut self) -> SqlResult<()> {
        self.catalog.check_unrestricted("create temporary table")?;
        let database = &self.catalog.database;
        self.catalog.need(self.catalog.database_id, TEMPORARY).map_err(|_| {
            denied(format!("permission denied to create temporary tables in database \"{database}\""))
        })?;
        self.change.temporary = true;
        Ok(())
    }
}
