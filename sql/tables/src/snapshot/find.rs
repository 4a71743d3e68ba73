//! Look-ups of one object. `None` means that it does not exist, unless a lack was noted.

use super::CatalogSnapshot;
use super::entry::{Entry, Object, Place};
use super::index::Key;
use super::lack::Lack;
use crate::policy::PolicyModule;
use catalog::rights::{self, Denied, Need};
use catalog::{
    DatabaseDescriptor, EnumDescriptor, IndexDescriptor, RoleDescriptor, SchemaDescriptor,
    SequenceDescriptor, reserved,
};
use planner::TableRef;
use std::sync::Arc;

impl CatalogSnapshot {
    pub fn entry(&self, id: u32) -> Option<&Entry> {
        let found = self.loaded(id).map(Entry::touch);
        if found.is_none() {
            self.need(Lack::Object(id));
        }
        found
    }

    fn named(&self, place: Place, name: &str) -> Option<&Entry> {
        self.filed(Key::Name(place, name.into())).next().map(Entry::touch)
    }

    /// The relation with this name, or with an index of this name.
    fn holder_of_name(&self, database: u32, schema: u32, name: &str) -> Option<&Entry> {
        let found = self.named((database, schema), name);
        if found.is_none() {
            self.need(Lack::Relation { database, schema, name: name.into() });
        }
        found
    }

    /// The table with an index or a constraint of this OID.
    pub fn table_of_element(&self, oid: u32) -> Option<TableRef> {
        // Hidden indexes have no OID.
        let found = self.index.ids(Key::HasElement(oid)).next().filter(|_| oid != 0);
        // No row leads from such an OID to its table.
        if found.is_none()
            && oid >= reserved::FIRST_USER_ID
            && self.entry(oid).is_none()
            && self.covers(&Lack::Object(oid))
        {
            self.home.into_iter().for_each(|home| self.need(Lack::Database(home)));
        }
        self.table(found?)
    }

    /// Whether a schema holds the temporary tables of some session.
    pub fn is_temporary(&self, schema: u32) -> bool {
        self.schema_by_id(schema).is_some_and(|s| s.temporary.is_some())
    }

    pub fn database(&self, name: &str) -> Option<(u32, &Arc<DatabaseDescriptor>)> {
        self.named((0, 0), name).and_then(|e| match &e.object {
            Object::Database(d) => Some((e.id, d)),
            _ => None,
        })
    }

    pub fn database_by_id(&self, id: u32) -> Option<&Arc<DatabaseDescriptor>> {
        match &self.by_id.get(&id)?.object {
            Object::Database(d) => Some(d),
            _ => None,
        }
    }

    pub fn schema(&self, database: u32, name: &str) -> Option<(u32, &Arc<SchemaDescriptor>)> {
        self.need(Lack::Outline(database));
        self.named((database, 0), name).and_then(|e| match &e.object {
            Object::Schema(d) => Some((e.id, d)),
            _ => None,
        })
    }

    pub fn schema_by_id(&self, id: u32) -> Option<&Arc<SchemaDescriptor>> {
        match &self.by_id.get(&id)?.object {
            Object::Schema(d) => Some(d),
            _ => None,
        }
    }

    /// Name of a schema, also of those that every database has.
    pub fn schema_name(&self, id: u32) -> Option<String> {
        match id {
            reserved::PG_CATALOG_OID => Some("pg_catalog".to_owned()),
            reserved::INFORMATION_SCHEMA_OID => Some("information_schema".to_owned()),
            reserved::MERIDIAN_CATALOG_OID => Some("meridian_catalog".to_owned()),
            _ => self.schema_by_id(id).map(|s| s.name.clone()),
        }
    }

    /// The table or sequence of that name in a schema.
    pub fn relation(&self, database: u32, schema: u32, name: &str) -> Option<&Entry> {
        self.holder_of_name(database, schema, name).filter(|entry| entry.place().1 == name)
    }

    /// The table and index of that index name in a schema.
    pub fn index(&self, database: u32, schema: u32, name: &str) -> Option<(TableRef, &IndexDescriptor)> {
        let table = self.holder_of_name(database, schema, name)?.id;
        let Object::Table(t) = &self.by_id.get(&table)?.object else { return None };
        let index = t.all_indexes().find(|i| i.name == name)?;
        Some((self.table(table)?, index))
    }

    /// The table and index with that OID of the index.
    pub fn index_by_oid(&self, oid: u32) -> Option<(TableRef, &IndexDescriptor)> {
        let table = self.table_of_element(oid)?.id;
        let Object::Table(t) = &self.by_id.get(&table)?.object else { return None };
        let index = t.all_indexes().find(|i| i.oid == oid)?;
        Some((self.table(table)?, index))
    }

    pub fn table(&self, id: u32) -> Option<TableRef> {
        let e = self.entry(id)?;
        match &e.object {
            Object::Table(d) => Some(TableRef { id, version: e.version, descriptor: d.clone() }),
            _ => None,
        }
    }

    pub fn sequence(&self, id: u32) -> Option<(u64, &Arc<SequenceDescriptor>)> {
        let e = self.entry(id)?;
        match &e.object {
            Object::Sequence(d) => Some((e.version, d)),
            _ => None,
        }
    }

    /// The enum type of that name in a schema.
    pub fn enum_named(&self, schema: u32, name: &str) -> Option<u32> {
        self.named((schema, reserved::NAMESPACE_TYPES), name).map(|e| e.id)
    }

    pub fn enum_by_id(&self, id: u32) -> Option<&Arc<EnumDescriptor>> {
        match &self.by_id.get(&id)?.object {
            Object::Enum(d) => Some(d),
            _ => None,
        }
    }

    pub fn policy_module(&self, id: u32) -> Option<&Arc<PolicyModule>> {
        match &self.by_id.get(&id)?.object {
            Object::PolicyModule(m) => Some(m),
            _ => None,
        }
    }

    /// The policy module of that name in a database.
    pub fn policy_module_named(&self, database: u32, name: &str) -> Option<(u32, &Arc<PolicyModule>)> {
        self.need(Lack::Outline(database));
        let entry = self.named((database, reserved::NAMESPACE_POLICIES), name)?;
        Some((entry.id, self.policy_module(entry.id)?))
    }

    pub fn role(&self, name: &str) -> Option<(u32, &Arc<RoleDescriptor>)> {
        self.named((0, reserved::NAMESPACE_ROLES), name).and_then(|e| match &e.object {
            Object::Role(d) => Some((e.id, d)),
            _ => None,
        })
    }

    pub fn role_by_id(&self, id: u32) -> Option<&Arc<RoleDescriptor>> {
        match &self.by_id.get(&id)?.object {
            Object::Role(d) => Some(d),
            _ => None,
        }
    }

    /// Asks [`rights::may`] by the roles of this catalog.
    ///
    /// # Errors
    /// The role does not meet the need.
    pub fn may(&self, who: u32, need: Need<'_>) -> Result<(), Denied> {
        rights::may(self, who, need)
    }

    /// The owner and grants of the object with this id.
    pub fn guarded(&self, id: u32) -> Option<rights::Object<'_>> {
        Some(match &self.entry(id)?.object {
            Object::Database(d) => rights::Object::database(d),
            Object::Schema(d) => rights::Object::schema(d),
            Object::Table(d) => rights::Object::table(d),
            Object::Sequence(d) => rights::Object::sequence(d),
            Object::Enum(d) => rights::Object::user_type(d),
            Object::Routine(d) => rights::Object::routine(d),
            Object::PolicyModule(m) => {
                rights::Object::owned("policy module", &m.descriptor.name, m.descriptor.owner)
            }
            Object::Role(_) => return None,
        })
    }
}

impl rights::Roles for CatalogSnapshot {
    fn find_role(&self, id: u32) -> Option<&RoleDescriptor> {
        self.role_by_id(id).map(Arc::as_ref)
    }

    fn database_owner(&self) -> Option<u32> {
        Some(self.database_by_id(self.home?)?.owner)
    }
}
