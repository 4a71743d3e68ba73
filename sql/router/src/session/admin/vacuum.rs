//! ANALYZE, and VACUUM, which does nothing else here. It reads beside the session's transaction, and so takes no lease and never restarts.

use super::context::AdminContext;
use crate::statistics::exchange;
use catalog::descriptor::privilege::MAINTAIN;
use catalog::rights::{Need, Object};
use catalog::{DatabaseDescriptor, TableDescriptor};
use futures::{StreamExt, stream};
use planner::parse::ddl::{Analyze, ObjectName};
use planner::{CatalogView, Relation, TableRef};
use schema::statistics::store::{self, BATCH_TABLES_MAX, Updates};
use schema::statistics::{Analyst, Request, Trigger};
use std::collections::BTreeMap;
use std::sync::Arc;
use tables::error::Severity;
use tables::statistics::Analysis;
use tables::{SessionCatalog, SqlError, SqlResult, SqlState};

/// Small tables cost little but their round trips.
const TABLES_AT_ONCE: usize = 16;

struct Target {
    table: TableRef,
    /// `None`: all.
    column_ids: Option<Vec<u32>>,
}

fn skipping(name: &str, why: &str) -> SqlError {
    SqlError::warning(SqlState::WARNING, format!("skipping \"{name}\" --- {why}"))
}

/// Returns the statistics that must wait for the commit. A table that cannot be read is skipped with a warning.
///
/// # Errors
/// 42P01, 42703, 25006; the statistics cannot be stored.
pub(crate) async fn analyze_tables(
    admin: &mut AdminContext<'_>,
    catalog: &SessionCatalog,
    statement: &Analyze,
) -> SqlResult<Updates> {
    if has_old_catalog(admin) {
        let text = "cannot execute ANALYZE in a transaction that reads by the catalog of an earlier time";
        return Err(SqlError::new(SqlState::READ_ONLY_SQL_TRANSACTION, text)
            .with_hint("Run it in a new transaction."));
    }
    let database = catalog.snapshot.database_by_id(catalog.database_id);
    let database = database.ok_or_else(|| SqlError::internal("a session without its database"))?;
    let mut targets = targets(admin, catalog, database, statement)?;
    catalog.snapshot.check_answered()?;

    let mut at_commit = Updates::new();
    if statement.gathers {
        add_analysed_columns(admin, &mut targets).await?;
        for batch in targets.chunks(BATCH_TABLES_MAX) {
            let (at, found) = (admin.now(), gather(admin, database, batch).await?);
            let mut updates = Updates::new();
            for (Target { table, .. }, analysis) in batch.iter().zip(found) {
                match analysis {
                    Ok(analysis) => {
                        admin.notices.extend(report(catalog, table, &analysis).filter(|_| statement.verbose));
                        updates.insert(table.id, Some(Arc::new(analysis)));
                    }
                    Err(error) => admin.notices.push(skipping(&table.descriptor.name, &error.0.message)),
                }
            }

            // What has not been committed must not show in the statistics of others.
            if admin.has_changes() || !admin.txn.statistics.updates.is_empty() {
                at_commit.extend(updates);
            } else {
                exchange::publish(admin.services, catalog.database_id, at, updates).await?;
            }
        }
    }
    Ok(at_commit)
}

/// Whether the session goes by an old catalog, which could let values travel that must stay at home now.
fn has_old_catalog(admin: &AdminContext<'_>) -> bool {
    let newest = || admin.services.catalog.current().map(|newest| newest.version);
    admin.txn.as_of.is_some()
        || admin.txn.kept_catalog.as_ref().is_some_and(|kept| Some(kept.version) != newest())
}

/// The tables that the statement means and that the role may analyse.
fn targets(
    admin: &mut AdminContext<'_>,
    catalog: &SessionCatalog,
    database: &DatabaseDescriptor,
    statement: &Analyze,
) -> SqlResult<Vec<Target>> {
    let verb = if statement.is_vacuum { "vacuum" } else { "analyze" };
    let mut named = Vec::new();
    for (name, columns) in &statement.tables {
        catalog.use_schema_of(name)?;
        match catalog.relation(name.schema.as_deref(), &name.name) {
            Some(Relation::Table(table)) => {
                let partitions =
                    if name.only { Vec::new() } else { planner::partitions::descendants(&table, catalog) };
                named.extend([table].into_iter().chain(partitions).map(|table| (table, &columns[..])));
            }
            Some(Relation::Virtual(_)) => {}
            None if catalog.find_index(name)?.is_none() => return Err(undefined(name)),
            _ => admin
                .notices
                .push(skipping(&name.name, &format!("cannot {verb} non-tables or special system tables"))),
        }
    }
    if statement.tables.is_empty() {
        let all =
            catalog.snapshot.tables(catalog.database_id).filter_map(|(id, _)| catalog.snapshot.table(id));
        named.extend(all.map(|table| (table, &[][..])));
    }

    let mut targets: BTreeMap<u32, Target> = BTreeMap::new();
    for (table, columns) in named {
        let descriptor = table.descriptor.clone();
        if is_temporary_of_another(catalog, &descriptor) {
            continue;
        }
        if let Some(warning) = refusal(catalog, database, &descriptor, verb) {
            admin.notices.push(warning);
            continue;
        }

        let ids =
            columns.iter().map(|name| Ok(descriptor.columns[schema::column_position(&descriptor, name)?].id));
        let ids = ids.collect::<SqlResult<Vec<u32>>>()?;
        let target = targets.entry(table.id).or_insert(Target { table, column_ids: Some(Vec::new()) });
        match &mut target.column_ids {
            Some(wanted) if !ids.is_empty() => wanted.extend(ids),
            all => *all = None,
        }
    }

    // The rows of a draft have not been converted yet.
    Ok(targets.into_values().filter(|target| !target.table.descriptor.is_draft()).collect())
}

/// The warning that the role may not analyse the table.
fn refusal(
    catalog: &SessionCatalog,
    database: &DatabaseDescriptor,
    table: &TableDescriptor,
    verb: &str,
) -> Option<SqlError> {
    let version = catalog.postgres_version();
    let object = Object::table(table).in_version(version);
    let need = if version.is_18() { Need::All(object, MAINTAIN) } else { Need::Own(object) };
    if catalog.may(Need::Own(Object::database(database))).is_ok() || catalog.may(need).is_ok() {
        return None;
    }

    Some(if version.is_18() {
        SqlError::warning(
            SqlState::WARNING,
            format!("permission denied to {verb} \"{}\", skipping it", table.name),
        )
    } else {
        skipping(&table.name, &format!("only table or database owner can {verb} it"))
    })
}

/// The statistics of a table are replaced as a whole, so a list of columns also renews those that have some.
async fn add_analysed_columns(admin: &AdminContext<'_>, targets: &mut [Target]) -> SqlResult<()> {
    let ids: Vec<u32> = targets.iter().filter(|t| t.column_ids.is_some()).map(|t| t.table.id).collect();
    if ids.is_empty() {
        return Ok(());
    }

    let stored = store::read_counts(&admin.services.db, &ids).await?;
    for Target { table, column_ids } in targets {
        let own = admin.txn.statistics.updates.iter().filter(|(id, _)| *id == table.id);
        let earlier = own.filter_map(|(_, own)| Some(&own.as_ref()?.counts)).chain(stored.get(&table.id));
        if let Some(ids) = column_ids {
            ids.extend(earlier.flat_map(|counts| &counts.columns).map(|column| column.id));
        }
    }
    Ok(())
}

/// # Errors
/// The session's own writes cannot be sent.
async fn gather(
    admin: &AdminContext<'_>,
    database: &DatabaseDescriptor,
    targets: &[Target],
) -> SqlResult<Vec<SqlResult<Analysis>>> {
    let is_written = |table: &TableRef| {
        let domiciles = table.descriptor.primary.domiciles();
        let mut spans = domiciles.iter().map(|domicile| kv::key::table_span(*domicile, table.id));
        admin.txn.txn.as_ref().is_some_and(|txn| spans.any(|span| txn.may_have_written(&span)))
    };
    let writer = match &admin.txn.txn {
        Some(txn) if txn.has_writes() && targets.iter().any(|target| is_written(&target.table)) => {
            Some(txn.share_writes().await?)
        }
        _ => None,
    };

    let services = admin.services;
    let analyst = Analyst {
        db: &services.db,
        database,
        region: &services.options.region,
        at: admin.now(),
        trigger: Trigger::Manual,
        long_passes: Default::default(),
    };
    let mut passes = Vec::new();
    for Target { table, column_ids } in targets {
        let (column_ids, writer) = (column_ids.clone(), writer.clone().filter(|_| is_written(table)));
        passes.push(analyst.analyze(Request {
            table_id: table.id,
            table: &table.descriptor,
            column_ids,
            writer,
        }));
    }
    Ok(stream::iter(passes).buffered(TABLES_AT_ONCE).collect().await)
}

fn undefined(name: &ObjectName) -> SqlError {
    SqlError::new(SqlState::UNDEFINED_TABLE, format!("relation \"{name}\" does not exist"))
        .with_position(name.at)
}

fn is_temporary_of_another(catalog: &SessionCatalog, table: &TableDescriptor) -> bool {
    let schema = catalog.snapshot.schema_by_id(table.schema_id);
    schema.is_some_and(|s| s.temporary.is_some() && catalog.temporary_schema.as_deref() != Some(&s.name))
}

/// The messages of ANALYZE VERBOSE for one table.
fn report(catalog: &SessionCatalog, table: &TableRef, analysis: &Analysis) -> impl Iterator<Item = SqlError> {
    let (name, counts) = (&table.descriptor.name, &analysis.counts);
    let schema = catalog.snapshot.schema_name(table.descriptor.schema_id).unwrap_or_default();
    let lines = [
        format!("analyzing \"{schema}.{name}\""),
        format!("\"{name}\": {} estimated total rows in {} bytes", counts.rows(), counts.bytes),
    ];
    lines.into_iter().map(|line| SqlError::notice(line).with_severity(Severity::Info))
}
