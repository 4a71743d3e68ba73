//! The collations of a session's database.

use crate::SessionCatalog;
use catalog::collation::CollationDescriptor;
use datum::collation::predefined;
use datum::functions::string_any::quote_ident;
use planner::bind::collate::find_collation;
use planner::parse::ddl::ObjectName;

impl SessionCatalog {
    /// Those that CREATE COLLATION has added.
    pub fn collations(&self) -> &[CollationDescriptor] {
        self.snapshot.database_by_id(self.database_id).map_or(&[], |database| database.collations.as_slice())
    }

    /// A predefined collation too.
    pub fn collation_by_oid(&self, oid: u32) -> Option<CollationDescriptor> {
        let own = self.collations().iter().find(|own| own.rules.oid == oid).cloned();
        own.or_else(|| predefined::by_oid(oid).map(CollationDescriptor::of_predefined))
    }

    pub fn find_collation(&self, name: &ObjectName) -> Option<CollationDescriptor> {
        self.collation_by_oid(find_collation(self, name).ok()?)
    }

    pub fn schema_of_collation(&self, collation: &CollationDescriptor) -> String {
        self.snapshot.schema_name(collation.schema_id).unwrap_or_else(|| "pg_catalog".to_owned())
    }

    /// Whether its name alone finds it.
    pub fn is_collation_visible(&self, collation: &CollationDescriptor) -> bool {
        let name =
            ObjectName { database: None, schema: None, name: collation.name.clone(), at: 0, only: false };
        find_collation(self, &name).is_ok_and(|found| found == collation.rules.oid)
    }

    /// The quoted name, with its schema unless it is visible.
    pub fn shown_collation(&self, oid: u32) -> Option<String> {
        let collation = self.collation_by_oid(oid)?;
        Some(match self.is_collation_visible(&collation) {
            true => quote_ident(&collation.name),
            false => crate::names::qualified(&self.schema_of_collation(&collation), &collation.name),
        })
    }
}
