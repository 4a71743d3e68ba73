//! Loads the parts of the catalog that a schema change lacks. A run that has lacked something counts for nothing.

use super::edit::Editor;
use planner::parse::ddl::Ddl;
use tables::error::SqlResult;
use tables::snapshot::Lack;

/// Whether a statement loads its database before it begins. Only descriptors tell what depends on a table, and these statements
/// ask that after work on rows which should not be repeated. The others load what they turn out to lack.
pub fn needs_whole_database(ddl: &Ddl) -> bool {
    matches!(
        ddl,
        Ddl::AlterTable { .. }
            | Ddl::CreateIndex(_)
            | Ddl::DropIndex { .. }
            | Ddl::Truncate { .. }
            | Ddl::AlterSequence { .. }
            | Ddl::ReplacePolicyModule { .. }
    )
}

impl Editor<'_> {
    /// Asks for the parts that a statement is known to need.
    ///
    /// # Errors
    /// As `check_answered`.
    pub fn need_parts(&self, ddl: &Ddl) -> SqlResult<()> {
        let (snapshot, own) = (self.snapshot(), self.session.database_id);
        snapshot.need(if needs_whole_database(ddl) { Lack::Database(own) } else { Lack::Outline(own) });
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
