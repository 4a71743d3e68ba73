//! Loads the parts of the catalog that a schema change lacks. A run that has lacked something counts for nothing.

use super::edit::Editor;
use planner::parse::ddl::{AlterTable, Ddl};
use tables::SessionCatalog;
use tables::error::SqlResult;
use tables::snapshot::Lack;

/// Asks for the parts that a statement might otherwise lack after work on rows, which should not be repeated.
pub fn look_ahead(ddl: &Ddl, catalog: &SessionCatalog) {
    let places_rows = |action: &AlterTable| {
        matches!(
            action,
            AlterTable::SetLocality(_)
                | AlterTable::Distribute(_)
                | AlterTable::SetResidency { .. }
                | AlterTable::DropResidency(_)
        )
    };
    let (snapshot, database) = (&catalog.snapshot, Lack::Database(catalog.database_id));

    let name = match ddl {
        Ddl::AlterTable { actions, .. } if actions.iter().any(places_rows) => return snapshot.need(database),
        Ddl::Truncate { names, restart_identity, .. } => {
            let mut named: Vec<u32> =
                names.iter().filter_map(|name| Some(catalog.find_relation(name).ok()??.1)).collect();
            let parents = named
                .iter()
                .filter_map(|id| snapshot.table(*id))
                .filter(|table| table.descriptor.has_children());
            let children: Vec<_> =
                parents.flat_map(|parent| planner::partitions::descendants(&parent, catalog)).collect();
            named.extend(children.iter().map(|child| child.id));

            for id in snapshot.reached_by_writes(named).into_iter().filter(|_| *restart_identity) {
                snapshot.sequences_of(id);
            }
            return;
        }
        Ddl::Reindex(_) | Ddl::AlterSequence { .. } | Ddl::ReplacePolicyModule { .. } | Ddl::Reshard(_) => {
            return snapshot.need(database);
        }
        Ddl::AlterTable { name, .. } => name,
        Ddl::CreateIndex(create) => &create.table,
        Ddl::Trigger(statement) => &statement.table,
        Ddl::Cluster(Some(cluster)) => &cluster.table,
        _ => return,
    };
    // The statement itself says what is wrong with the name.
    if let Ok(Some((_, id))) = catalog.find_relation(name) {
        snapshot.need_neighbours([id]);
    }
}

impl Editor<'_> {
    /// Asks for the parts that a statement is known to need.
    ///
    /// # Errors
    /// As `check_answered`.
    pub fn need_parts(&self, ddl: &Ddl) -> SqlResult<()> {
        let (snapshot, own) = (self.snapshot(), self.session.database_id);
        snapshot.need(Lack::Outline(own));
        look_ahead(ddl, &self.catalog);
        if let Ddl::AlterRegions { database, .. } = ddl
            && let Some((id, _)) = snapshot.database(database)
        {
            snapshot.need(Lack::Database(id));
        }
        self.check_answered()
    }

    /// # Errors
    /// A look-up went unanswered, here or in the session's catalog. The statement passes the error on, and is run again.
    pub fn check_answered(&self) -> SqlResult<()> {
        self.run.loads.lacks.check()?;
        self.session.catalog.snapshot.check_answered()
    }

    /// Loads what this run has lacked, for the next one. Says whether there was anything.
    ///
    /// # Errors
    /// The system domicile cannot be read.
    pub async fn load_lacking(&mut self) -> SqlResult<bool> {
        let has_lacked = self.run.loads.grow(self.session.database_id)?;
        if has_lacked && let Some(cache) = self.desk.store.cache() {
            self.run.committed = cache.provide(self.run.loads.parts()).await?;
        }
        Ok(has_lacked)
    }
}
