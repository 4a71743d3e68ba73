//! The objects whose rows one reading of a computed table makes: all of the database, or those that its keys lead to.

use catalog::{SequenceDescriptor, TableDescriptor};
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::SessionCatalog;
use tables::snapshot::{Entry, Lack, Object};

/// Cheap to clone. `None` stands for all.
#[derive(Clone, Default)]
pub struct Selection {
    /// OIDs of tables, views, sequences and computed tables. Other numbers among them do no harm.
    pub holders: Option<Arc<BTreeSet<u32>>>,
    /// Of the rows of `pg_type`, `pg_proc` and `pg_collation`, most of which have no holder.
    pub oids: Option<Arc<BTreeSet<u32>>>,
    pub names: Option<Arc<BTreeSet<Arc<str>>>>,
}

impl Selection {
    /// At least the table that has a part with this OID.
    pub fn of_part(catalog: &SessionCatalog, oid: u32) -> Selection {
        let holders = catalog.snapshot.tables_with_part(catalog.database_id, oid).into_iter().collect();
        Selection { holders: Some(Arc::new(holders)), ..Selection::default() }
    }

    pub fn has(&self, holder: u32) -> bool {
        self.holders.as_ref().is_none_or(|ids| ids.contains(&holder))
    }

    /// Whether the row of a type, a routine or a collation may be wanted.
    pub fn has_row(&self, oid: u32, name: &str) -> bool {
        self.oids.as_ref().is_none_or(|oids| oids.contains(&oid))
            && self.names.as_ref().is_none_or(|names| names.contains(name))
    }

    /// Whether the row of the array type of an element may be wanted. Its name is the element's behind underscores.
    pub fn has_array_row(&self, element_oid: u32, element: &str) -> bool {
        let may_name = |name: &Arc<str>| datum::array_names::stems(name).skip(1).any(|stem| stem == element);
        self.oids.as_ref().is_none_or(|oids| oids.contains(&(element_oid + 1)))
            && self.names.as_ref().is_none_or(|names| names.iter().any(may_name))
    }

    /// Lets the snapshot note what it lacks of them.
    pub fn need(&self, catalog: &SessionCatalog) {
        match &self.holders {
            None => catalog.snapshot.need(Lack::Database(catalog.database_id)),
            Some(ids) => ids.iter().for_each(|id| catalog.snapshot.need(Lack::Object(*id))),
        }
    }

    /// In the order of their ids, as all lists here.
    pub fn entries<'c>(&self, catalog: &'c SessionCatalog) -> std::vec::IntoIter<&'c Entry> {
        let (snapshot, database) = (&catalog.snapshot, catalog.database_id);
        let entries: Vec<&Entry> = match &self.holders {
            None => snapshot.in_database(database).collect(),
            Some(ids) => ids
                .iter()
                .filter_map(|id| snapshot.entry(*id))
                .filter(|entry| entry.database_id() == Some(database))
                .collect(),
        };
        entries.into_iter()
    }

    pub fn tables_and_views<'c>(
        &self,
        catalog: &'c SessionCatalog,
    ) -> impl Iterator<Item = (u32, &'c Arc<TableDescriptor>)> + use<'c> {
        self.entries(catalog).filter_map(|entry| match &entry.object {
            Object::Table(table) => Some((entry.id, table)),
            _ => None,
        })
    }

    /// Those that store rows: tables and materialised views.
    pub fn tables<'c>(
        &self,
        catalog: &'c SessionCatalog,
    ) -> impl Iterator<Item = (u32, &'c Arc<TableDescriptor>)> + use<'c> {
        self.tables_and_views(catalog).filter(|(_, table)| !table.is_plain_view())
    }

    pub fn sequences<'c>(
        &self,
        catalog: &'c SessionCatalog,
    ) -> impl Iterator<Item = (u32, &'c Arc<SequenceDescriptor>)> + use<'c> {
        self.entries(catalog).filter_map(|entry| match &entry.object {
            Object::Sequence(sequence) => Some((entry.id, sequence)),
            _ => None,
        })
    }
}
