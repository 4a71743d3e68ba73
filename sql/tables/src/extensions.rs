//! The extensions of a session's database, and how their functions are shown in SQL text.

use crate::SessionCatalog;
use catalog::extension::InstalledExtension;
use catalog::reserved::PG_CATALOG_OID;
use datum::extensions::citext;
use planner::CatalogView;
use planner::parse::calls::rename_functions;
use std::borrow::Cow;

impl SessionCatalog {
    /// Those that CREATE EXTENSION has added.
    pub fn extensions(&self) -> &[InstalledExtension] {
        self.snapshot.database_by_id(self.database_id).map_or(&[], |database| database.extensions.as_slice())
    }

    pub fn extension(&self, name: &str) -> Option<&InstalledExtension> {
        self.extensions().iter().find(|extension| extension.name == name)
    }

    pub fn schema_of_extension(&self, extension: &InstalledExtension) -> Option<String> {
        match extension.schema_id {
            PG_CATALOG_OID => Some("pg_catalog".to_owned()),
            id => self.snapshot.schema_name(id),
        }
    }

    /// The schema of a type's comparison operators, if an extension provides them.
    pub fn schema_of_operators(&self, ty: datum::TypeId) -> Option<String> {
        self.extension_schema(citext::NAME).filter(|_| ty == datum::TypeId::CITEXT)
    }

    /// The schema of an extension's function, unless the search path finds the function.
    pub fn qualifier_of_function(&self, name: &str) -> Option<String> {
        let schema = self.extension_schema(datum::extensions::of_function(name)?.name)?;
        (!self.schemas(true).contains(&schema)).then_some(schema)
    }

    /// Puts the name of citext in the place of its mark, with its schema unless the search path finds it.
    pub(crate) fn name_citext<'t>(&self, text: Cow<'t, str>) -> Cow<'t, str> {
        if !text.contains(citext::MARK) {
            return text;
        }
        let schema =
            self.extension_schema(citext::NAME).filter(|schema| !self.schemas(true).contains(schema));
        let name = schema
            .map_or_else(|| citext::NAME.to_owned(), |schema| crate::names::qualified(&schema, citext::NAME));
        Cow::Owned(text.replace(citext::MARK, &name))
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
