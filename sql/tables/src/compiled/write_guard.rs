//! Decides whether a row may be stored in a domicile, by the places from which its values may come.
//!
//! ```text
//! the statement's scans   those whose columns reach the row (`planner::plan::Sources`), in the regions that have returned rows
//! variables, settings     the results of earlier statements of the running routines (`read_tracker`)
//! routines that it calls  all that they have read
//! an enclosing trigger    its rows (`origin`)
//! ```
//! `residency` has the rules. A value that the client carries from one statement to the next is not traced.

use super::table::TableCodec;
use crate::crossings::{Crossing, Marks};
use crate::error::{SqlError, SqlResult, SqlState};
use crate::origin::{MAY_EXPORT, Origin};
use crate::reads::{Reads, Returns, RowSources, SharedReads, SharedRowSources};
use crate::residency::{self, Leak};
use crate::session_catalog::SessionCatalog;
use catalog::DatabaseDescriptor;
use catalog::descriptor::ElementState;
use datum::Datum;
use kv::DomicileId;
use parking_lot::Mutex;
use planner::TableRef;
use planner::plan::Sources;
use std::collections::BTreeSet;
use std::sync::Arc;
use txn::{Db, Transaction};

/// Whether the statement may store values abroad.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Export {
    Forbidden,
    Declared,
}

/// Why a row may be written.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Passed {
    Freely,
    AsExport,
}

/// The session's share of a guard.
pub struct GuardContext {
    pub db: Db,
    pub catalog: Arc<SessionCatalog>,
    pub database: Arc<DatabaseDescriptor>,
    /// Present within a trigger whose rows are confined to their region. Only that trigger's function can declare an export of these.
    pub origin: Option<Arc<Origin>>,
    pub export: Export,
    pub returns: Returns,
    /// The reads of the routines whose results the statement stores.
    pub of_routines: Option<SharedReads>,
}

/// See the module.
#[derive(Clone)]
pub struct WriteGuard {
    context: Arc<GuardContext>,
    scanned: Vec<Scanned>,
    /// These have returned rows, and any of their columns may be stored.
    inherited: Reads,
    export: Export,
    /// The tables and domiciles that have got a declared export.
    exported: Arc<Mutex<BTreeSet<(u32, DomicileId)>>>,
}

/// Some columns of a table's rows in one domicile.
#[derive(Clone)]
struct Scanned {
    table: TableRef,
    domicile: DomicileId,
    columns: Arc<[String]>,
    evidence: Evidence,
}

/// How the guard learns that a written row may have such values.
#[derive(Clone, Copy)]
enum Evidence {
    /// The domicile has returned rows of the table.
    Returned,
    /// The row names the domicile's region at this position.
    RegionAt(usize),
    Certain,
}

impl WriteGuard {
    /// `reads`: all that the statement's scans may read.
    pub fn new(context: GuardContext, sources: &Sources, reads: &Reads, mut inherited: Reads) -> WriteGuard {
        let mut scanned = Vec::new();
        for source in &sources.tables {
            let columns: Arc<[String]> = residency::column_names(source).into();
            let evidence = source.region_position.map_or(Evidence::Returned, Evidence::RegionAt);
            for (table, domicile) in reads.at_or_below(source.table.id, &context.catalog) {
                scanned.push(Scanned { table, domicile, columns: columns.clone(), evidence });
            }
        }
        inherited
            .system_views
            .extend(sources.system_views.iter().filter_map(|name| residency::view_of_values(name)));
        let export = context.export;
        WriteGuard { context: Arc::new(context), scanned, inherited, export, exported: Arc::default() }
    }

    /// Whether the guard has no source, and so accepts every row.
    pub fn is_idle(&self) -> bool {
        let GuardContext { origin, of_routines, .. } = &*self.context;
        origin.is_none() && of_routines.is_none() && self.scanned.is_empty() && self.inherited.is_empty()
    }

    /// Whether a row has passed only because the export was declared.
    pub fn has_exported(&self) -> bool {
        !self.exported.lock().is_empty()
    }

    fn region_positions(&self) -> impl Iterator<Item = usize> {
        self.scanned
            .iter()
            .filter_map(|own| if let Evidence::RegionAt(at) = own.evidence { Some(at) } else { None })
    }

    /// Whether the rows of the write's source say where their values come from.
    pub fn depends_on_row(&self) -> bool {
        self.region_positions().next().is_some()
    }

    /// Whether `for_row` gives the same for two rows.
    pub fn is_same_for(&self, a: &[Datum], b: &[Datum]) -> bool {
        self.region_positions().all(|at| a[at].label() == b[at].label())
    }

    pub fn for_row(&self, row: &[Datum]) -> WriteGuard {
        let mut own = self.clone();
        own.scanned.retain_mut(|scanned| {
            let Evidence::RegionAt(at) = scanned.evidence else { return true };
            scanned.evidence = Evidence::Certain;
            row[at].label() == self.context.database.region_of(scanned.domicile)
        });
        own
    }

    /// The guard of a row into which a trigger or a function may have put values of `reads`.
    fn with(&self, reads: &Reads) -> WriteGuard {
        let mut own = self.clone();
        own.inherited.merge(reads);
        own
    }

    fn present(&self) -> impl Iterator<Item = &Scanned> {
        self.scanned.iter().filter(|own| {
            matches!(own.evidence, Evidence::Certain)
                || self.context.returns.has_rows(own.table.id, own.domicile)
        })
    }

    /// The sources that are not traced by column.
    fn untraced(&self) -> Reads {
        let mut reads = self.inherited.clone();
        if let Some(of_routines) = &self.context.of_routines {
            reads.merge(&self.context.returns.with_rows(&of_routines.lock()));
        }
        reads
    }

    /// The sources of the row, for the triggers that get it before it is checked.
    pub(crate) fn sources(&self) -> SharedRowSources {
        let mut reads = self.untraced();
        for Scanned { table, domicile, columns, .. } in self.present() {
            if !residency::are_open_ids(
                &self.context.catalog.snapshot,
                (&table.descriptor, *domicile),
                columns,
            ) {
                reads.add(table, vec![*domicile]);
            }
        }
        Arc::new(RowSources { undeclared: reads, ..Default::default() }.into())
    }

    /// Checks the domiciles of a row and of its index entries, and marks a declared export. `row` is laid out as the descriptor.
    ///
    /// # Errors
    /// 42501.
    pub(crate) async fn check_row(
        &self,
        txn: &Transaction,
        codec: &TableCodec,
        row: &[Datum],
    ) -> SqlResult<()> {
        let table = codec.descriptor();
        codec.primary().check_region(row)?;
        let mut checked = None;
        for index in codec.indexes.iter().filter(|index| index.state != ElementState::DeleteOnly) {
            let Some(key) = index.key(row)? else { continue };
            let domicile = kv::key::domicile_of(&key).map_err(SqlError::internal)?;
            if checked.replace(domicile) != Some(domicile)
                && self.check(&table.name, domicile)? == Passed::AsExport
                && self.exported.lock().insert((codec.table.id, domicile))
            {
                let marks = Marks { kind: Crossing::Export, database_id: table.database_id, domicile };
                Box::pin(marks.commit(&self.context.db, codec.table.id)).await?;
                // A purge may remove that mark while a new table is still uncommitted.
                marks.add(txn, codec.table.id).await?;
            }
        }
        Ok(())
    }

    /// As `check_row`, for a row that BEFORE triggers have changed.
    pub(crate) async fn check_triggered_row(
        &self,
        txn: &Transaction,
        codec: &TableCodec,
        sources: &SharedRowSources,
        row: &[Datum],
    ) -> SqlResult<()> {
        let guards = {
            let RowSources { undeclared, declared } = &*sources.lock();
            [self.with(undeclared), WriteGuard { export: Export::Declared, ..self.with(declared) }]
        };
        for guard in guards {
            guard.check_row(txn, codec, row).await?;
        }
        Ok(())
    }

    fn check(&self, table: &str, domicile: DomicileId) -> SqlResult<Passed> {
        let GuardContext { database, origin, .. } = &*self.context;
        origin.iter().try_for_each(|origin| origin.check_write(table, domicile))?;

        // A GLOBAL table has no home, and is stored in all regions.
        let home = database.region_of(domicile);
        let mut regions =
            database.regions.iter().filter(|region| home.is_none_or(|home| home == region.name));
        let leak = regions.find_map(|region| self.leak_into(&region.name));
        if leak.is_none() && !origin.as_ref().is_some_and(|origin| origin.is_exported_to(domicile)) {
            return Ok(Passed::Freely);
        }
        let Some(leak) = leak.filter(|_| self.export == Export::Forbidden) else {
            return Ok(Passed::AsExport);
        };

        let text = format!("a write to table \"{table}\" would store {leak}");
        Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, text).with_hint(format!(
            "Give the table a LOCALITY or RESIDENCY that keeps the values in their region. To export them, \
             SET {MAY_EXPORT} = on as the database's owner, or in the definition of a function."
        )))
    }

    fn leak_into(&self, region: &str) -> Option<Leak> {
        let (GuardContext { catalog, database, .. }, untraced) = (&*self.context, self.untraced());
        let of_scans =
            self.present().map(|own| (&own.table.descriptor, own.domicile, Some(&own.columns[..])));
        let others = untraced.tables.iter().map(|((_, domicile), table)| (table, *domicile, None));

        let leak = of_scans.chain(others).find_map(|(table, domicile, columns)| {
            let rule = residency::rule_against_copy(
                &catalog.snapshot,
                database,
                (table, domicile),
                columns,
                region,
            )?;
            Some(Leak::of_table(table, region, rule))
        });
        // System views show values of the router's region.
        leak.or_else(|| {
            untraced.leak_of_system_views(catalog, region).filter(|_| region != &*catalog.gateway_region)
        })
    }
}

impl Reads {
    /// The reads of a table, and of its partitions and children.
    fn at_or_below(&self, id: u32, catalog: &SessionCatalog) -> Vec<(TableRef, DomicileId)> {
        let is_at_or_below = |table: &TableRef| {
            let mut pending = vec![table.clone()];
            while let Some(table) = pending.pop() {
                if table.id == id {
                    return true;
                }
                let above =
                    table.descriptor.parent_id().into_iter().chain(table.descriptor.inherits_from.clone());
                pending.extend(above.filter_map(|id| catalog.snapshot.table(id)));
            }
            false
        };
        let all =
            self.tables.keys().filter_map(|(id, domicile)| Some((catalog.snapshot.table(*id)?, *domicile)));
        all.filter(|(table, _)| is_at_or_below(table)).collect()
    }

    /// The part of a plan's reads that is among `sources` with more than ids.
    pub fn among(&self, sources: &Sources, catalog: &SessionCatalog) -> Reads {
        let mut reads = Reads::default();
        reads
            .system_views
            .extend(sources.system_views.iter().filter_map(|name| residency::view_of_values(name)));
        for source in &sources.tables {
            let columns = residency::column_names(source);
            for (table, domicile) in self.at_or_below(source.table.id, catalog) {
                if !residency::are_open_ids(&catalog.snapshot, (&table.descriptor, domicile), &columns) {
                    reads.add(&table, vec![domicile]);
                }
            }
        }
        reads
    }
}
