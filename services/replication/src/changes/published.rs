//! The tables that a stream covers at one version of the catalog.

use super::shape::{Definition, Shape, ShapeError};
use catalog::publication::{
    DifferentColumns, EarlierPublications, Publication, PublishedColumn, PublishedTable, Tables,
    published_tables,
};
use catalog::storage::ReplicaIdentity;
use catalog::{ColumnDescriptor, DatabaseDescriptor, Descriptor, DescriptorKind, TableDescriptor};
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
            let definition =
                self.definition(&catalog, published).ok_or(ShapeError::MissingSchema(table_id))?;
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
    fn database_under(&self, earlier: Option<&EarlierPublications>) -> SqlResult<Descriptor> {
        let mut database = (**self.database_in(&self.catalog)?).clone();
        database.earlier_publications.clear();
        if let Some(earlier) = earlier {
            database.publications.clone_from(&earlier.publications);
        }
        Ok(Descriptor::new(self.database_id, DescriptorKind::Database(database)))
    }

    /// Returns the shapes that tables have had only under the publications that the commit from this version to `next` has passed
    /// through. They decide what is read, and `shape_within_commit` how it is decoded.
    pub fn passed_shapes(&self, next: &Published) -> SqlResult<Vec<Arc<Shape>>> {
        let mut shapes = Vec::new();
        for earlier in self.earlier_publications(next)? {
            for version in [self, next] {
                let catalog = version.catalog_with(next.database_under(Some(earlier))?);
                for id in catalog.permanent_tables(self.database_id).into_keys() {
                    let is_read = self.shapes.contains_key(&id) || next.shapes.contains_key(&id);
                    match version.passed_shape(&catalog, id) {
                        // The stream fails only if the table has a change under these publications.
                        Err(ShapeError::DifferentColumns(_)) if is_read => {}
                        passed => shapes.extend(passed?),
                    }
                }
            }
        }
        Ok(shapes)
    }

    /// Returns the shape of a table in `catalog`, unless this version has the same.
    fn passed_shape(
        &self,
        catalog: &Arc<CatalogSnapshot>,
        id: u32,
    ) -> Result<Option<Arc<Shape>>, ShapeError> {
        let Some(mut definition) = self.definition_of(catalog, id)? else { return Ok(None) };
        if self.shapes.get(&id).is_some_and(|known| known.is_valid_for(&definition)) {
            return Ok(None);
        }

        // A filter may name a column that this version lacks. The table's log must be read all the same.
        let shape = match self.new_shape(definition.clone(), catalog) {
            Err(ShapeError::UnfitFilter(_)) => {
                definition.published.rules.iter_mut().for_each(|rule| rule.filter = None);
                self.new_shape(definition, catalog)?
            }
            shape => shape?,
        };
        Ok(Some(Arc::new(shape)))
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
            return match self.shape_in(&self.catalog_with(database), id) {
                // The writer is another transaction of the same timestamp, which precedes the new column and its filter.
                Err(ShapeError::UnfitFilter(_)) if earlier.is_none() => Ok(self.shapes.get(&id).cloned()),
                found => found.map_err(SqlError::from),
            };
        };

        let last = next.shapes.get(&id);
        if let Some(shape) = last.filter(|shape| earlier.is_none() && *shape.descriptor() == table) {
            return Ok(Some(shape.clone()));
        }

        // The transaction may have moved the table out of a schema, and dropped that. Consumers then get the final name.
        let (was_published, has_existed) = (self.shapes.contains_key(&id), self.catalog.table(id).is_some());
        let has_schema = |version: &Published| version.catalog.schema_name(table.schema_id).is_some();
        let is_schema_known = has_schema(next) || (has_existed && has_schema(self));
        let final_schema_id =
            next.catalog.table(id).filter(|_| !is_schema_known).map(|own| own.descriptor.schema_id);

        // The root or the schema of that time may exist only before the commit.
        let found = match (next.shape_with(self, id, &table, database.clone()), final_schema_id) {
            (Err(ShapeError::MissingSchema(_)), Some(schema_id)) if schema_id != table.schema_id => {
                let moved = TableDescriptor { schema_id, ..table };
                return self.shape_within_commit(next, earlier, id, Some(moved));
            }
            (Err(ShapeError::Failed(error)), _) => return Err(error),
            (Err(_), _) if has_existed => self.shape_with(next, id, &table, database),
            (Ok(None), _) if was_published => self.shape_with(next, id, &table, database),
            (found, _) => found,
        };
        found.map_err(SqlError::from)
    }

    /// Returns the shape that a table would have in this version with other descriptors of itself and of the database. `other` is the
    /// version on the other side of the commit.
    fn shape_with(
        &self,
        other: &Published,
        id: u32,
        table: &TableDescriptor,
        database: Descriptor,
    ) -> Result<Option<Arc<Shape>>, ShapeError> {
        let mut catalog = (*self.catalog).clone();
        catalog.put(Descriptor::new(id, DescriptorKind::Table(table.clone())));
        let lineage = self.catalog.lineage(id);
        for (root_id, root) in lineage.iter().skip(1) {
            let mut root = root_for(root, lineage[0].1, table);
            add_missing_columns(&mut root, table, |column_id| {
                let (other_root, other_table) = (other.catalog.table(*root_id)?, other.catalog.table(id)?);
                let column = other_table.descriptor.column(column_id)?;
                other_root.descriptor.shared_column(column).map(|own| own.id)
            });
            catalog.put(Descriptor::new(*root_id, DescriptorKind::Table(root)));
        }
        catalog.put(database);
        self.shape_in(&Arc::new(catalog), id)
    }

    fn catalog_with(&self, database: Descriptor) -> Arc<CatalogSnapshot> {
        let mut catalog = (*self.catalog).clone();
        catalog.put(database);
        Arc::new(catalog)
    }

    fn shape_in(&self, catalog: &Arc<CatalogSnapshot>, id: u32) -> Result<Option<Arc<Shape>>, ShapeError> {
        let Some(definition) = self.definition_of(catalog, id)? else { return Ok(None) };
        if let Some(known) = self.shapes.get(&id).filter(|known| known.is_valid_for(&definition)) {
            return Ok(Some(known.clone()));
        }
        Ok(Some(Arc::new(self.new_shape(definition, catalog)?)))
    }

    /// Looks at one table only, because the publications need not fit the others in this catalog. `None`: it is not published.
    fn definition_of(&self, catalog: &CatalogSnapshot, id: u32) -> Result<Option<Definition>, ShapeError> {
        let tables: Tables<'_> =
            catalog.lineage(id).into_iter().filter(|(_, table)| catalog.is_publishable(table)).collect();
        let selected =
            self.select(self.database_in(catalog)?, &tables).map_err(ShapeError::DifferentColumns)?;
        let Some(published) = selected.into_iter().find(|own| own.table_id == id) else { return Ok(None) };
        self.definition(catalog, published).map(Some).ok_or(ShapeError::MissingSchema(id))
    }

    fn new_shape(&self, definition: Definition, catalog: &Arc<CatalogSnapshot>) -> Result<Shape, ShapeError> {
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
        Ok(self.select(self.database_in(catalog)?, &catalog.permanent_tables(self.database_id))?)
    }

    fn select(
        &self,
        database: &DatabaseDescriptor,
        tables: &Tables<'_>,
    ) -> Result<Vec<PublishedTable>, DifferentColumns> {
        if let Selection::Publications(names) = &self.selection {
            let renamed = |oid: Option<u32>| database.publications.iter().find(|own| Some(own.oid) == oid);
            let publications: Vec<&Publication> = names
                .iter()
                .filter_map(|(name, oid)| database.publication(name).or_else(|| renamed(*oid)))
                .collect();
            return published_tables(&publications, tables);
        }

        let everything = Publication { is_for_all_tables: true, operations: u32::MAX, ..Default::default() };
        let mut all = published_tables(&[&everything], tables)?;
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

/// Gives a root the columns that only `seen`, a version of its partition, has. Column lists and filters name them by their ids in the
/// root, which `id_in_root` finds unless the transaction has both added and dropped the column.
fn add_missing_columns(
    root: &mut TableDescriptor,
    seen: &TableDescriptor,
    id_in_root: impl Fn(u32) -> Option<u32>,
) {
    const UNUSED_ID_FIRST: u32 = 1 << 31;
    for column in seen.visible_columns() {
        if root.visible_columns().any(|own| own.name == column.name) {
            continue;
        }
        let id = id_in_root(column.id).unwrap_or(UNUSED_ID_FIRST + column.id);
        root.columns.retain(|own| own.id != id);
        let at = root.columns.iter().position(|own| own.id > id).unwrap_or(root.columns.len());
        root.columns.insert(at, ColumnDescriptor { id, ..column.clone() });
    }
}

fn with_generated_columns(published: &PublishedTable, table: &TableDescriptor) -> Vec<PublishedColumn> {
    let is_key = |id: u32| {
        published.identity == ReplicaIdentity::Full || table.identity_columns().any(|key| key.id == id)
    };
    let ids = table.visible_columns().map(|column| column.id);
    ids.map(|id| PublishedColumn { id, root_id: id, is_key: is_key(id) }).collect()
}
