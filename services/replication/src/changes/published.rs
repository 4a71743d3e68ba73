//! The tables that a stream covers at one version of the catalog.

use super::shape::{Definition, Shape};
use catalog::publication::{
    EarlierPublications, Publication, PublishedColumn, PublishedTable, published_tables,
};
use catalog::storage::ReplicaIdentity;
use catalog::{DatabaseDescriptor, Descriptor, DescriptorKind, TableDescriptor};
use std::collections::BTreeMap;
use std::sync::Arc;
use tables::snapshot::CatalogSnapshot;
use tables::{SqlError, SqlResult, SqlState};

#[derive(Clone, Debug)]
pub enum Selection {
    /// A publication covers the commits from its creation on. Each name has the OID of the publication that bore it when the stream
    /// began, which finds that publication in versions where it has another name.
    Publications(Vec<(String, Option<u32>)>),
    /// All permanent tables, including their generated columns.
    AllTables,
}

/// The descriptors that one commit has written or deleted, by id.
pub type CatalogCommit = Vec<(u32, Option<Descriptor>)>;

pub struct Published {
    pub database_id: u32,
    pub selection: Selection,
    /// Holds only the stream's database.
    pub catalog: Arc<CatalogSnapshot>,
    /// By the id of the table that stores the rows.
    pub shapes: BTreeMap<u32, Arc<Shape>>,
}

impl Published {
    pub fn new(database_id: u32, selection: Selection, descriptors: CatalogCommit) -> SqlResult<Published> {
        Published { database_id, selection, catalog: Arc::default(), shapes: BTreeMap::new() }
            .after(descriptors)
    }

    /// Returns the next version, which shares the shapes of unchanged tables.
    pub fn after(&self, commit: CatalogCommit) -> SqlResult<Published> {
        let mut catalog = (*self.catalog).clone();
        for (id, descriptor) in commit {
            match descriptor {
                Some(descriptor) => catalog.put(descriptor),
                None => catalog.remove(id),
            }
        }
        let catalog = Arc::new(catalog);

        let (mut shapes, mut by_root) = (BTreeMap::new(), BTreeMap::<u32, Arc<Shape>>::new());
        for published in self.tables_in(&catalog)? {
            let (table_id, root_id) = (published.table_id, published.root_id);
            let definition = self.definition(&catalog, published).ok_or_else(|| gone(table_id))?;
            if let Some(known) = self.shapes.get(&table_id).filter(|known| known.is_valid_for(&definition)) {
                by_root.insert(root_id, known.clone());
                shapes.insert(table_id, known.clone());
                continue;
            }

            let mut shape = self.new_shape(definition, &catalog)?;
            if let Some(sibling) = by_root.get(&root_id) {
                shape.share_relation(sibling);
            }
            let shape = Arc::new(shape);
            by_root.insert(root_id, shape.clone());
            shapes.insert(table_id, shape);
        }
        Ok(Published { database_id: self.database_id, selection: self.selection.clone(), catalog, shapes })
    }

    /// Returns the same version with other shapes, so that no table counts as unchanged.
    pub fn with_new_shapes(self) -> SqlResult<Published> {
        Published { shapes: BTreeMap::new(), ..self }.after(Vec::new())
    }

    /// Returns the publications that the commit from this version to `next` has replaced after it had changed rows.
    pub fn earlier_publications<'n>(&self, next: &'n Published) -> SqlResult<&'n [EarlierPublications]> {
        let (old, new) = (self.database_in(&self.catalog)?, next.database_in(&next.catalog)?);
        let is_new = !Arc::ptr_eq(old, new) && old.earlier_publications != new.earlier_publications;
        Ok(if is_new { new.earlier_publications.as_slice() } else { &[] })
    }

    /// Returns the descriptor of the database, optionally with other publications.
    pub fn database_under(&self, earlier: Option<&EarlierPublications>) -> SqlResult<Descriptor> {
        let mut database = (**self.database_in(&self.catalog)?).clone();
        database.earlier_publications.clear();
        if let Some(earlier) = earlier {
            database.publications.clone_from(&earlier.publications);
        }
        Ok(Descriptor::new(self.database_id, DescriptorKind::Database(database)))
    }

    /// Returns the shape in which a statement saw a table, in the commit that leads from this version to `next`. `table` is absent if
    /// the transaction had not changed it yet, and `earlier` if it has not changed the publications afterwards.
    pub fn shape_within_commit(
        &self,
        next: &Published,
        earlier: Option<&EarlierPublications>,
        id: u32,
        table: Option<TableDescriptor>,
    ) -> SqlResult<Option<Arc<Shape>>> {
        let database = next.database_under(earlier)?;
        let Some(table) = table else {
            let version = self.after(vec![(self.database_id, Some(database))]).ok();
            return Ok(version.as_ref().unwrap_or(self).shapes.get(&id).cloned());
        };

        let last = next.shapes.get(&id);
        if let Some(shape) = last.filter(|shape| earlier.is_none() && *shape.descriptor() == table) {
            return Ok(Some(shape.clone()));
        }

        // The transaction may have moved the table out of a schema, and dropped that. Consumers then get the final name.
        let was_published = self.shapes.contains_key(&id);
        let has_schema = |version: &Published| version.catalog.schema_name(table.schema_id).is_some();
        let is_schema_known = has_schema(next) || (was_published && has_schema(self));
        let final_schema_id = last.filter(|_| !is_schema_known).map(|shape| shape.descriptor().schema_id);

        // The root or the schema of that time may exist only before the commit. If nothing fits, the publications from before apply.
        match (next.shape_with(id, &table, database.clone()), final_schema_id) {
            (Err(_), Some(schema_id)) if schema_id != table.schema_id => self.shape_within_commit(
                next,
                earlier,
                id,
                Some(TableDescriptor { schema_id, ..table.clone() }),
            ),
            (Ok(None) | Err(_), _) if was_published => self
                .shape_with(id, &table, database)
                .or_else(|_| self.shape_with(id, &table, self.database_under(None)?)),
            (Err(_), _) => next.shape_with(id, &table, self.database_under(None)?),
            (found, _) => found,
        }
    }

    /// Returns the shape that a table would have in this version with other descriptors of itself and of the database.
    fn shape_with(
        &self,
        id: u32,
        table: &TableDescriptor,
        database: Descriptor,
    ) -> SqlResult<Option<Arc<Shape>>> {
        let mut catalog = (*self.catalog).clone();
        catalog.put(Descriptor::new(id, DescriptorKind::Table(table.clone())));
        if let Some(partition) = self.shapes.get(&id).filter(|shape| shape.relation.id != id) {
            let root = root_for(&partition.definition.root, partition.descriptor(), table);
            catalog.put(Descriptor::new(partition.relation.id, DescriptorKind::Table(root)));
        }
        catalog.put(database);

        let catalog = Arc::new(catalog);
        let published = self.tables_in(&catalog)?.into_iter().find(|own| own.table_id == id);
        let Some(published) = published else { return Ok(None) };
        let definition = self.definition(&catalog, published).ok_or_else(|| gone(id))?;
        Ok(Some(Arc::new(self.new_shape(definition, &catalog)?)))
    }

    fn new_shape(&self, definition: Definition, catalog: &Arc<CatalogSnapshot>) -> SqlResult<Shape> {
        let mut shape = Shape::new(definition, catalog)?;
        if matches!(self.selection, Selection::Publications(_)) {
            shape.identify_all_rows();
        }
        Ok(shape)
    }

    /// # Errors
    /// 3D000: the catalog lacks the stream's database.
    pub fn database_in<'c>(&self, catalog: &'c CatalogSnapshot) -> SqlResult<&'c Arc<DatabaseDescriptor>> {
        let dropped =
            || SqlError::new(SqlState::INVALID_CATALOG_NAME, "the database of the slot has been dropped");
        catalog.database_by_id(self.database_id).ok_or_else(dropped)
    }

    /// Applies the selection to any version of the catalog.
    ///
    /// # Errors
    /// 3D000; 0A000: two publications have different column lists for a table.
    pub fn tables_in(&self, catalog: &CatalogSnapshot) -> SqlResult<Vec<PublishedTable>> {
        let (database, tables) = (self.database_in(catalog)?, catalog.permanent_tables(self.database_id));
        if let Selection::Publications(names) = &self.selection {
            let renamed = |oid: Option<u32>| database.publications.iter().find(|own| Some(own.oid) == oid);
            let publications: Vec<&Publication> = names
                .iter()
                .filter_map(|(name, oid)| database.publication(name).or_else(|| renamed(*oid)))
                .collect();
            return Ok(published_tables(&publications, &tables)?);
        }

        let everything = Publication { is_for_all_tables: true, operations: u32::MAX, ..Default::default() };
        let mut all = published_tables(&[&everything], &tables)?;
        for published in &mut all {
            published.columns = with_generated_columns(published, tables[&published.table_id]);
        }
        Ok(all)
    }

    /// # Errors
    /// 42704: a selected publication exists neither in this version nor in the `present` one.
    pub fn require_publications(&self, present: &CatalogSnapshot) -> SqlResult<()> {
        let Selection::Publications(names) = &self.selection else { return Ok(()) };
        let versions = [self.database_in(&self.catalog)?, self.database_in(present)?];
        match names
            .iter()
            .find(|(name, _)| versions.iter().all(|database| database.publication(name).is_none()))
        {
            Some((name, _)) => Err(SqlError::new(
                SqlState::UNDEFINED_OBJECT,
                format!("publication \"{name}\" does not exist"),
            )),
            None => Ok(()),
        }
    }

    fn definition(&self, catalog: &CatalogSnapshot, published: PublishedTable) -> Option<Definition> {
        let root = catalog.table(published.root_id)?.descriptor;
        Some(Definition {
            database: catalog.database_by_id(self.database_id)?.clone(),
            table: catalog.table(published.table_id)?,
            schema: catalog.schema_name(root.schema_id)?,
            root,
            published,
        })
    }
}

fn gone(table_id: u32) -> SqlError {
    SqlError::internal(format!("table {table_id} is gone"))
}

/// Renames the columns of a root to fit `seen`, another version of its `partition`, because the two share their columns by name.
fn root_for(root: &TableDescriptor, partition: &TableDescriptor, seen: &TableDescriptor) -> TableDescriptor {
    let mut renamed = root.clone();
    for (column, original) in renamed.columns.iter_mut().zip(&root.columns) {
        if let Some(own) = partition.shared_column(original).and_then(|own| seen.column(own.id)) {
            column.name.clone_from(&own.name);
        } else if let Some(namesake) = seen.column_by_name(&original.name) {
            // This name belongs to another column there, which must not be published twice.
            column.hidden |= partition.column(namesake.id).is_some_and(|own| own.is_public());
        }
    }
    renamed
}

fn with_generated_columns(published: &PublishedTable, table: &TableDescriptor) -> Vec<PublishedColumn> {
    let is_key = |id: u32| {
        published.identity == ReplicaIdentity::Full || table.identity_columns().any(|key| key.id == id)
    };
    let ids = table.visible_columns().map(|column| column.id);
    ids.map(|id| PublishedColumn { id, root_id: id, is_key: is_key(id) }).collect()
}
