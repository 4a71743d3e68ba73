//! The configurations and dictionaries of text search in a session's database, and those that stored SQL names.

use crate::SessionCatalog;
use catalog::reserved::PG_CATALOG_OID;
use catalog::search::SearchObject;
use datum::extensions::unaccent;
use datum::functions::string_any::quote_ident;
use datum::search::{Predefined, UNACCENT_DICTIONARY, kind_name, predefined};
use datum::{DatumError, TypeId};
use planner::CatalogView;
use planner::parse::ddl::ObjectName;

impl SessionCatalog {
    /// Those that statements have made.
    pub fn own_search_objects(&self) -> &[SearchObject] {
        self.snapshot
            .database_by_id(self.database_id)
            .map_or(&[], |database| database.search_objects.as_slice())
    }

    /// Those whose OID and name pass a test, predefined ones first.
    pub fn search_objects(&self, is_wanted: impl Fn(u32, &str) -> bool) -> Vec<SearchObject> {
        let installed = |own: &Predefined| {
            let object = SearchObject::of_predefined(own);
            if own.oid != UNACCENT_DICTIONARY {
                return Some(object);
            }
            let extension = self.extension(unaccent::NAME)?;
            Some(SearchObject { schema_id: extension.schema_id, owner: extension.owner, ..object })
        };
        let first = predefined().iter().filter(|own| is_wanted(own.oid, &own.name)).filter_map(installed);
        first
            .chain(self.own_search_objects().iter().filter(|own| is_wanted(own.oid, &own.name)).cloned())
            .collect()
    }

    pub fn search_object(&self, oid: u32) -> Option<SearchObject> {
        self.search_objects(|own, _| own == oid).pop()
    }

    pub fn schema_of_search_object(&self, object: &SearchObject) -> String {
        let stored = Some(object.schema_id).filter(|id| *id != PG_CATALOG_OID);
        stored.and_then(|id| self.snapshot.schema_name(id)).unwrap_or_else(|| "pg_catalog".to_owned())
    }

    /// The object of a kind, which `regconfig` or `regdictionary` says. Without a schema the search path decides.
    ///
    /// # Errors
    /// The schema does not exist, or the role may not use it.
    pub fn search_object_named(
        &self,
        kind: TypeId,
        schema: Option<&str>,
        name: &str,
    ) -> Result<Option<SearchObject>, DatumError> {
        let schemas = match schema {
            Some(schema) if !self.schema_exists(schema) => {
                return Err(DatumError::UndefinedSchema(schema.to_owned()));
            }
            Some(schema) => self.use_schema(schema).map(|()| vec![schema.to_owned()])?,
            None => self.schemas(true),
        };
        let namesakes = self.search_objects(|_, own| own == name);
        let in_schema = |schema: &String| {
            namesakes
                .iter()
                .find(|own| own.reg_type() == kind && self.schema_of_search_object(own) == *schema)
        };
        Ok(schemas.iter().find_map(in_schema).cloned())
    }

    /// # Errors
    /// As `search_object_named`; `UndefinedObject`.
    pub fn find_search_object(&self, kind: TypeId, name: &ObjectName) -> Result<SearchObject, DatumError> {
        let found = self.search_object_named(kind, name.schema.as_deref(), &name.name)?;
        found.ok_or_else(|| datum::search::undefined(kind, &name.to_string()))
    }

    /// Whether its name alone finds it.
    pub fn is_search_object_visible(&self, object: &SearchObject) -> bool {
        let found = self.search_object_named(object.reg_type(), None, &object.name);
        found.is_ok_and(|found| found.is_some_and(|found| found.oid == object.oid))
    }

    /// The quoted name, with its schema unless it is visible.
    pub fn shown_search_object(&self, object: &SearchObject) -> String {
        match self.is_search_object_visible(object) {
            true => quote_ident(&object.name),
            false => crate::names::qualified(&self.schema_of_search_object(object), &object.name),
        }
    }

    /// What messages call it.
    pub fn describe_search_object(&self, object: &SearchObject) -> String {
        format!("{} {}", kind_name(object.reg_type()), self.shown_search_object(object))
    }
}
