//! Carries a table's statistics over ALTER COLUMN TYPE.
//!
//! Statistics belong to a primary index, and a rewrite gives the table a new one. A change of type keeps the rows and their other
//! columns, so their statistics are stored again for the new index when the transaction commits.

use catalog::statistics::{Runs, TableCounts};
use planner::TableRef;
use planner::parse::ddl::{AlterTable, Ddl};
use std::sync::Arc;
use tables::SessionCatalog;
use tables::activity::{SessionState, ShownStatistics};
use tables::statistics::{Analyses, Analysis};

/// The columns to which a statement gives another type.
pub(crate) struct Retyped<'a> {
    /// The table and its partitions or children, as they were before the statement.
    tables: Vec<TableRef>,
    columns: Vec<&'a str>,
}

impl<'a> Retyped<'a> {
    pub fn of(ddl: &'a Ddl, before: &SessionCatalog) -> Option<Retyped<'a>> {
        let Ddl::AlterTable { name, actions, .. } = ddl else { return None };
        let retyped = actions.iter().filter_map(|action| match action {
            AlterTable::AlterColumnType { name, .. } => Some(name.as_str()),
            _ => None,
        });
        let columns: Vec<&str> = retyped.collect();
        if columns.is_empty() {
            return None;
        }

        let table = before.snapshot.table(before.find_relation(name).ok()??.1)?;
        let mut tables = planner::partitions::descendants(&table, before);
        tables.push(table);
        Some(Retyped { tables, columns })
    }

    /// The tables as the statement has left them.
    pub fn tables_in(&self, after: &SessionCatalog) -> Vec<Option<TableRef>> {
        self.tables.iter().map(|table| after.snapshot.table(table.id)).collect()
    }

    /// The statistics that still hold for the tables `after` the statement. `pending` has the transaction's earlier updates, in order.
    /// Statistics only guide plans, so those that cannot be read are left out.
    pub async fn kept(
        &self,
        after: &[Option<TableRef>],
        session: &dyn SessionState,
        pending: &[(u32, Option<Arc<Analysis>>)],
        region: &str,
    ) -> Analyses {
        let mut kept = Analyses::new();
        for (before, after) in self.tables.iter().zip(after) {
            let Some(after) = after else { continue };
            let (id, old, new) = (before.id, &*before.descriptor, &*after.descriptor);
            // The values of a region must not outlive a move of its rows.
            if old.locality != new.locality || old.primary.domiciles() != new.primary.domiciles() {
                continue;
            }

            let own = pending.iter().rfind(|(table_id, _)| *table_id == id);
            let known = match own {
                Some((_, analysis)) => analysis.clone(),
                None if old.primary.id == new.primary.id => None,
                None => {
                    let stored =
                        session.read_statistics(old.database_id, &[id], ShownStatistics::Values).await;
                    stored.unwrap_or_default().remove(&id)
                }
            };
            let Some(known) = known.filter(|known| known.counts.describe(old)) else { continue };

            let mut counts = TableCounts { primary_id: new.primary.id, ..known.counts.clone() };
            if own.is_none() {
                // Storing adds the earlier runs of ANALYZE again.
                (counts.manual, counts.automatic) = (Runs::default(), Runs::default());
            }
            let is_unchanged =
                |id: u32| new.column(id).is_some_and(|column| !self.columns.contains(&column.name.as_str()));
            counts.columns.retain(|column| is_unchanged(column.id));
            let mut values = known.values.clone();
            values.values_mut().for_each(|part| part.columns.retain(|column| is_unchanged(column.id)));
            kept.insert(id, Arc::new(Analysis::new(counts, values, region)));
        }
        kept
    }
}
