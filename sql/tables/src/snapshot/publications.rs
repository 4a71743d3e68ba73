//! Looks up the tables of publications, and refuses the writes that their consumers could not apply.

use super::CatalogSnapshot;
use super::entry::Object;
use crate::error::{SqlError, SqlResult, SqlState};
use catalog::TableDescriptor;
use catalog::publication::{self, IdentityFault, Publication, Tables};
use catalog::trigger::Operation;
use planner::TableRef;
use planner::plan::{Plan, PlanKind};

impl CatalogSnapshot {
    pub fn publications(&self, database: u32) -> &[Publication] {
        self.database_by_id(database).map_or(&[], |database| database.publications.as_slice())
    }

    pub fn is_publishable(&self, table: &TableDescriptor) -> bool {
        table.view.is_none() && !table.is_unlogged() && !self.is_temporary(table.schema_id)
    }

    /// The tables of a database that can be published.
    pub fn permanent_tables(&self, database: u32) -> Tables<'_> {
        self.tables(database)
            .filter(|(_, table)| self.is_publishable(table))
            .map(|(id, table)| (id, &**table))
            .collect()
    }

    /// Whether any publication covers the table.
    pub fn is_published(&self, table: &TableRef) -> bool {
        let publications = self.publications(table.descriptor.database_id);
        publications.iter().any(|publication| publication.level_in(&self.lineage(table.id)).is_some())
            && self.is_publishable(&table.descriptor)
    }

    /// A table and its ancestors.
    pub fn lineage(&self, table_id: u32) -> Vec<(u32, &TableDescriptor)> {
        publication::lineage(table_id, |id| match &self.entry(id)?.object {
            Object::Table(table) => Some(&**table),
            _ => None,
        })
    }

    /// Applies `check_replica_identity` to all updates and deletions of a plan.
    pub(crate) fn check_published_writes(&self, plan: &Plan) -> SqlResult<()> {
        let is_logged = |part: &&PlanKind| !matches!(part, PlanKind::Update(update) if update.fills_column);
        for (table, operations) in plan.parts().filter(is_logged).filter_map(PlanKind::operations) {
            let Some(&operation) = operations.iter().find(|own| **own != Operation::Insert) else { continue };
            if self.publications(table.descriptor.database_id).is_empty() {
                break;
            }
            match plan.written_partitions(table) {
                Some(tree) => tree
                    .leaves
                    .iter()
                    .try_for_each(|leaf| self.check_replica_identity(&leaf.table, operation))?,
                None => self.check_replica_identity(table, operation)?,
            }
        }
        Ok(())
    }

    /// # Errors
    /// 55000, 42P10: the update or deletion is published, and consumers could not identify its rows.
    pub(crate) fn check_replica_identity(&self, table: &TableRef, operation: Operation) -> SqlResult<()> {
        let database_id = table.descriptor.database_id;
        if self.publications(database_id).is_empty() || table.descriptor.is_partitioned() {
            return Ok(());
        }
        let Some(database) = self.database_by_id(database_id) else { return Ok(()) };
        match publication::identity_fault(database, &self.lineage(table.id), operation) {
            Some(fault) if self.is_publishable(&table.descriptor) => {
                Err(refusal(&table.descriptor, operation, fault))
            }
            _ => Ok(()),
        }
    }
}

fn refusal(table: &TableDescriptor, operation: Operation, fault: IdentityFault) -> SqlError {
    let (verb, noun) =
        if operation == Operation::Delete { ("delete from", "deletes") } else { ("update", "updates") };
    let text = format!("cannot {verb} table \"{}\"", table.name);
    let (detail, hint) = match fault {
        IdentityFault::Missing => {
            let text = format!("{text} because it does not have a replica identity and publishes {noun}");
            return SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text)
                .with_hint("Add a primary key, or run ALTER TABLE ... REPLICA IDENTITY FULL.");
        }
        IdentityFault::Filter => (
            "The row filter of a publication reads a column outside the replica identity.",
            "Change the filter, or run ALTER TABLE ... REPLICA IDENTITY FULL.",
        ),
        IdentityFault::ColumnList => (
            "The column list of a publication omits part of the replica identity.",
            "Add the key columns to the list. REPLICA IDENTITY FULL allows no column list.",
        ),
        IdentityFault::HiddenColumn => (
            "The replica identity includes a hidden column, which is not published.",
            "Run ALTER PUBLICATION ... SET (publish_hidden_columns), or ALTER TABLE ... REPLICA IDENTITY FULL, or publish each region separately.",
        ),
    };
    SqlError::new(SqlState::INVALID_COLUMN_REFERENCE, text).with_detail(detail).with_hint(hint)
}
