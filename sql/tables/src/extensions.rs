//! The extensions of a session's database, and how their members are shown in SQL text.

use crate::SessionCatalog;
use crate::error::SqlResult;
use catalog::descriptor::privilege::EXECUTE;
use catalog::extension::InstalledExtension;
use catalog::index::Method;
use catalog::reserved::PG_CATALOG_OID;
use catalog::rights::{Need, Object};
use catalog::{IndexColumn, TableDescriptor};
use datum::{TypeId, extensions};
use planner::CatalogView;
use planner::parse::calls::rename_functions;

impl SessionCatalog {
    /// Those that CREATE EXTENSION has added.
    pub fn extensions(&self) -> &[InstalledExtension] {
        self.snapshot.database_by_id(self.database_id).map_or(&[], |database| database.extensions.as_slice())
    }

    pub fn extension(&self, name: &str) -> Option<&InstalledExtension> {
        self.extensions().iter().find(|extension| extension.name == name)
    }

    /// The owner and the grants of a function, if it belongs to an extension of the database.
    pub fn extension_function(&self, oid: u32) -> Option<Object<'_>> {
        Object::extension_function(self.snapshot.database_by_id(self.database_id)?, oid)
    }

    /// Requires EXECUTE on a function, if it belongs to an extension of the database.
    ///
    /// # Errors
    /// 42501.
    pub fn need_extension_function(&self, role_id: u32, oid: u32) -> SqlResult<()> {
        let Some(function) = self.extension_function(oid) else { return Ok(()) };
        Ok(self.snapshot.may(role_id, Need::All(function, EXECUTE))?)
    }

    pub fn schema_of_extension(&self, extension: &InstalledExtension) -> Option<String> {
        match extension.schema_id {
            PG_CATALOG_OID => Some("pg_catalog".to_owned()),
            id => self.snapshot.schema_name(id),
        }
    }

    /// The schema of the operators that compare a key of an exclusion constraint, if an extension provides them.
    pub fn schema_of_operators(
        &self,
        table: &TableDescriptor,
        key: &IndexColumn,
        method: Method,
    ) -> Option<String> {
        let ty = key.declared().sql_type(table).id;
        let of_type = ty.extension_base().unwrap_or(ty).extension().filter(|_| ty.element().is_none());
        let of_class = || Some(extensions::class(key.tree_class(table, method)?.oid)?.0);
        self.extension_schema(of_type.or_else(of_class)?.name)
    }

    /// The schema of an extension that the database has, unless the search path finds it.
    pub fn qualifier_of_extension(&self, name: &str) -> Option<String> {
        self.extension_schema(name).filter(|schema| !self.schemas(true).contains(schema))
    }

    /// The schema that an unqualified call in a stored expression needs in this session.
    fn qualifier_of_function(&self, name: &str) -> Option<String> {
        let added =
            || extensions::called(name).first().copied().filter(|_| self.routines(None, name).is_empty());
        self.qualifier_of_extension(extensions::of_function(name).or_else(added)?.name)
    }

    /// Whether a schema holds an added extension with a type of this name. Earlier releases let other types have the name of citext.
    pub fn has_extension_type(&self, schema_id: u32, name: &str) -> bool {
        let found = extensions::type_named(name).filter(|(_, ty)| ty.codec().is_some());
        found
            .and_then(|(extension, _)| self.extension(extension.name))
            .is_some_and(|own| own.schema_id == schema_id)
    }

    /// The name of an extension's type, with its schema unless the name alone finds it.
    pub fn extension_type_name(&self, ty: TypeId) -> Option<String> {
        if let Some(element) = ty.element() {
            return Some(self.extension_type_name(element)? + "[]");
        }
        let name = ty.info()?.name;
        let home = self.extension_schema(ty.extension()?.name);
        Some(match home.filter(|_| self.extension_type_named(None, name).is_none()) {
            Some(home) => crate::names::qualified(&home, name),
            None => name.to_owned(),
        })
    }

    /// A stored expression in which this session finds the functions of extensions, and the objects that literals name.
    pub fn qualify_functions(&self, sql: &str) -> String {
        let sql = self.name_objects(sql);
        if self.extensions().is_empty() {
            return sql;
        }
        rename_functions(&sql, |schema, name| {
            Some(crate::names::qualified(
                &self.qualifier_of_function(name).filter(|_| schema.is_none())?,
                name,
            ))
        })
    }
}
