//! What the names in a schema change stand for. The check of its rights and the change itself use the same look-ups.

use crate::SessionCatalog;
use crate::error::{SqlError, SqlResult, SqlState};
use crate::snapshot::Object;
use catalog::{SchemaDescriptor, SequenceDescriptor, TableDescriptor};
use planner::CatalogView;
use planner::parse::ddl::ObjectName;
use std::sync::Arc;

impl SessionCatalog {
    /// The sequences of the session's database.
    pub fn sequences(&self) -> impl Iterator<Item = (u32, &Arc<SequenceDescriptor>)> {
        let database = self.database_id;
        self.snapshot.in_database(database).filter_map(move |e| match &e.object {
            Object::Sequence(s) => Some((e.id, s)),
            _ => None,
        })
    }

    pub(crate) fn check_database(&self, name: &ObjectName) -> SqlResult<()> {
        match &name.database {
            Some(d) if **d != *self.database => Err(SqlError::unsupported(format!(
                "cross-database references are not implemented: \"{name}\""
            ))
            .with_position(name.at)),
            _ => Ok(()),
        }
    }

    /// A schema of this database, by name.
    pub fn schema(&self, name: &str) -> SqlResult<(u32, Arc<SchemaDescriptor>)> {
        let name = self.real_schema(name);
        self.snapshot.schema(self.database_id, name).map(|(id, d)| (id, d.clone())).ok_or_else(|| {
            SqlError::new(SqlState::INVALID_SCHEMA_NAME, format!("schema \"{name}\" does not exist"))
        })
    }

    /// The schema in which `name` is to be made.
    pub fn creation_schema(&self, name: &ObjectName) -> SqlResult<(u32, Arc<SchemaDescriptor>)> {
        self.check_database(name)?;
        let (id, schema) = match &name.schema {
            Some(s) if matches!(s.as_str(), "pg_catalog" | "information_schema" | "meridian_catalog") => {
                return Err(SqlError::new(
                    SqlState::INSUFFICIENT_PRIVILEGE,
                    format!("permission denied to create \"{s}.{}\"", name.name),
                )
                .with_hint("System catalogs cannot be changed; create it in another schema."));
            }
            Some(s) => self.schema(s).map_err(|e| e.with_position(name.at))?,
            None => {
                let found = self.usable_path().find_map(|s| self.schema(s).ok());
                found.ok_or_else(|| {
                    SqlError::new(SqlState::INVALID_SCHEMA_NAME, "no schema has been selected to create in")
                        .with_position(name.at)
                })?
            }
        };
        Ok((id, schema))
    }

    /// The ids of the schema and of the table or sequence that a name stands for, searched along the path.
    pub fn find_relation(&self, name: &ObjectName) -> SqlResult<Option<(u32, u32)>> {
        self.check_database(name)?;
        self.use_schema_of(name)?;
        let look = |schema: &str| {
            let schema = self.real_schema(schema);
            let (schema_id, _) = self.snapshot.schema(self.database_id, schema)?;
            self.snapshot.relation(self.database_id, schema_id, &name.name).map(|e| (schema_id, e.id))
        };
        Ok(match &name.schema {
            Some(s) => look(s),
            None => self.path().find_map(look),
        })
    }

    /// Where names without a schema are searched: temporary tables come first unless the path gives them a place.
    pub fn path(&self) -> impl Iterator<Item = &str> {
        self.implicit_temporary().into_iter().chain(self.usable_path())
    }

    /// The search path without the schemas that the role may not use.
    fn usable_path(&self) -> impl Iterator<Item = &str> {
        self.named_schemas().filter(|s| self.use_schema(s).is_ok())
    }

    /// The id of the table of a statistics object, and the object's OID.
    pub fn find_statistics(&self, name: &ObjectName) -> SqlResult<Option<(u32, u32)>> {
        self.check_database(name)?;
        self.use_schema_of(name)?;
        let look = |schema: &str| {
            let (schema_id, _) = self.snapshot.schema(self.database_id, self.real_schema(schema))?;
            self.statistics_in(schema_id, &name.name)
        };
        Ok(match &name.schema {
            Some(schema) => look(schema),
            None => self.path().find_map(look),
        })
    }

    /// As `find_statistics`, in one schema.
    pub fn statistics_in(&self, schema_id: u32, name: &str) -> Option<(u32, u32)> {
        self.snapshot.in_schema(schema_id).find_map(|entry| {
            let crate::snapshot::Object::Table(table) = &entry.object else { return None };
            Some((entry.id, table.statistics_objects().find(|object| object.name == name)?.oid))
        })
    }

    /// Table id, table, and the index's number within it.
    pub fn find_index(&self, name: &ObjectName) -> SqlResult<Option<(u32, Arc<TableDescriptor>, u32)>> {
        self.check_database(name)?;
        self.use_schema_of(name)?;
        let look = |schema: &str| {
            let schema = self.real_schema(schema);
            let (schema_id, _) = self.snapshot.schema(self.database_id, schema)?;
            let (table, index) = self.snapshot.index(self.database_id, schema_id, &name.name)?;
            Some((table.id, table.descriptor.clone(), index.id))
        };
        Ok(match &name.schema {
            Some(s) => look(s),
            None => self.path().find_map(look),
        })
    }

    /// The name of a new schema. One that is named after its owner takes the name for which CURRENT_ROLE and its kin stand.
    pub fn new_schema_name(&self, name: &str, owner: Option<&str>) -> SqlResult<String> {
        if owner == Some(name) { Ok(self.role_named(name)?.1.name.clone()) } else { Ok(name.to_owned()) }
    }

    /// A role by name.
    pub fn role_named(&self, name: &str) -> SqlResult<(u32, Arc<catalog::RoleDescriptor>)> {
        let name = match name {
            "current_user" | "current_role" => &*self.user,
            "session_user" => &*self.session_user,
            other => other,
        };
        self.snapshot.role(name).map(|(id, r)| (id, r.clone())).ok_or_else(|| {
            SqlError::new(SqlState::UNDEFINED_OBJECT, format!("role \"{name}\" does not exist"))
        })
    }
}
