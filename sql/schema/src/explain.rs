//! EXPLAIN of a schema change. It knows no rules of its own: it runs the statement dry, and reports the jobs, locks and changes of that.

use crate::ddl::truncate;
use crate::editor::{Desk, Editor};
use crate::estimate::COUNTED_MAX;
use crate::inspect::Inspector;
use crate::jobs::{self, RowWork};
use crate::lease::Use;
use crate::proposal::{self, Pretence};
use crate::publish::{Publisher, Users};
use crate::rows::locks::Lock;
use crate::seam::{DdlSession, Forecast, Obstacle, Outlook};
use crate::statement::Statement;
use crate::transaction::SchemaTransaction;
use crate::widening;
use catalog::Feature;
use catalog::job::JobDetails;
use kv::{TxnId, request::WaitPolicy};
use planner::TableRef;
use planner::parse::ddl::Ddl;
use sha2::{Digest, Sha256};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tables::policy::{self, Reader};
use tables::{SqlError, SqlResult, SqlState};
use txn::{TxnError, Values};

/// How long routers have to name their users.
const ANSWER_WAIT_MAX: Duration = Duration::from_secs(2);

/// The work of a statement that touches no row itself.
pub const ONLY_THE_CATALOG: &str = "Changes only the catalog";

/// Whether a statement has a dry run. Others, such as CREATE DATABASE, have effects outside of their transaction.
pub fn is_explainable(ddl: &Ddl) -> bool {
    matches!(
        ddl,
        Ddl::AlterTable { .. }
            | Ddl::CreateIndex(_)
            | Ddl::DropIndex { .. }
            | Ddl::DropTable { .. }
            | Ddl::Truncate { .. }
            | Ddl::ReplacePolicyModule { .. }
    ) || proposal::may_move(ddl)
}

/// # Errors
/// Those of the statement that do not depend on rows, 42501 among them.
pub async fn forecast(
    statement: &Statement<'_>,
    schema: &SchemaTransaction,
    publisher: &Publisher,
) -> SqlResult<Forecast> {
    let emptied = truncate::tables_of(statement.session, statement.ddl, &mut Vec::new())?;
    let pinned_table_ids = emptied_row_by_row(statement, &emptied).await?;
    let session = &DdlSession { pinned_table_ids, ..statement.session.clone() };
    let domiciles = Pretence::over(statement.desk.domiciles);
    let statement =
        &Statement { desk: Desk { domiciles: &domiciles, ..statement.desk }, session, ..*statement };
    let (edit, ran) = statement.dry_run(schema).await?;
    let mut obstacles: BTreeSet<Obstacle> = edit.run.jobs_ahead.iter().copied().map(Obstacle::Job).collect();
    if ran.is_err() && !obstacles.is_empty() {
        return Ok(Forecast {
            work: vec!["Depends on what a running job leaves".to_owned()],
            obstacles,
            proposal: None,
            outlook: Outlook::DependsOnJob,
        });
    }

    let has_plan =
        proposal::may_move(statement.ddl) && edit.snapshot().cluster_version.allows(Feature::PLANS_OF_MOVES);
    if let Err(error) = ran {
        let Some(refused) = proposal::refused(&error).filter(|_| has_plan) else { return Err(error) };
        let outlook = Outlook::Refused(error);
        return Ok(Forecast { work: Vec::new(), obstacles, proposal: Some(refused), outlook });
    }

    let (row_work, mut uses) = of_jobs(&edit, schema);
    let mut work = Vec::new();
    for table in emptied {
        let verb = if session.pinned_table_ids.contains(&table.id) { "Deletes" } else { "Discards" };
        work.push(rows_line(statement, verb, table.id).await?);
        uses.push(Use::write(table.id));
    }
    for (id, kind) in row_work {
        let verb = match kind {
            RowWork::None => continue,
            RowWork::Read => "Reads",
            RowWork::Index => "Indexes",
            RowWork::Rewrite => "Rewrites",
        };
        work.push(rows_line(statement, verb, id).await?);
    }
    for id in tables_gaining_columnar_replicas(&edit, schema) {
        work.push(rows_line(statement, "Builds columnar replicas from", id).await?);
    }
    if work.is_empty() {
        work.push(if edit.touched.is_empty() { "Changes nothing" } else { ONLY_THE_CATALOG }.to_owned());
    }

    let held = edit.schema.attached.held.iter().filter(|id| !schema.attached.held.contains(*id));
    for table in held.filter_map(|id| edit.snapshot().table(*id)) {
        work.push(format!("Makes writers of \"{}\" wait until the transaction ends", table.descriptor.name));
    }

    for warning in Box::pin(statement.isolation_warnings(&edit)).await? {
        work.push(format!("Warning: {}", warning.0.message));
    }
    work.extend(border_notices(&edit, schema));

    obstacles.extend(transactions_ahead(&edit, uses, publisher).await?);
    let proposal = if has_plan { Some(Box::pin(proposal::of(&edit, schema)).await?) } else { None };
    Ok(Forecast { work, obstacles, proposal, outlook: outlook(&edit).await? })
}

/// Compares with the committed catalog, so that EXPLAIN of a transaction's last statement covers the whole transaction.
async fn outlook(edit: &Editor<'_>) -> SqlResult<Outlook> {
    let (before, after) = (&*edit.run.committed, edit.snapshot());
    edit.desk.policies.provide(before, Reader::Transaction(edit.txn)).await?;

    let (mut database_ids, mut versions) = (BTreeSet::new(), Sha256::new());
    for entry in edit.touched.iter().filter_map(|id| before.loaded(*id)) {
        database_ids.insert(entry.database_id().unwrap_or(entry.id));
        versions.update(format!("{} {},", entry.id, entry.version));
    }

    let widenings = database_ids.into_iter().flat_map(|id| widening::between(before, after, id)).collect();
    let basis = versions.finalize().iter().take(8).fold(0, |hash, byte| (hash << 8) | u64::from(*byte));
    Ok(Outlook::Known { widenings, basis })
}

/// Predicts which of its tables a TRUNCATE would not give new indexes.
async fn emptied_row_by_row(statement: &Statement<'_>, tables: &[TableRef]) -> SqlResult<BTreeSet<u32>> {
    let (desk, catalog) = (statement.desk, &*statement.session.catalog);
    let mut ids = BTreeSet::new();
    let limits = truncate::deletion_limits(statement.session, tables, desk.small_table_rows_max);
    for (table, limit) in tables.iter().zip(limits) {
        let parts = Inspector { db: desk.db, catalog }.estimate(table.id, &table.descriptor.primary).await?;
        if limit.is_some_and(|limit| parts.iter().sum::<u64>() <= limit) {
            ids.insert(table.id);
        }
    }
    Ok(ids)
}

/// The heaviest work on each table, and the uses that the steps of the statement's jobs wait for.
fn of_jobs(edit: &Editor<'_>, before: &SchemaTransaction) -> (BTreeMap<u32, RowWork>, Vec<Use>) {
    let (mut work, mut uses) = (edit.run.skipped_work.clone(), Vec::new());
    for job in edit.schema.jobs.values().filter(|job| !before.jobs.contains_key(&job.id)) {
        let Some(kind) = job.details.as_ref().map(jobs::kind_of) else { continue };
        let is_rewritten = |id: &u32| {
            let table = edit.snapshot().table(*id);
            table.is_some_and(|table| {
                table.descriptor.rewrite.as_ref().is_some_and(|rewrite| rewrite.job_id == job.id)
            })
        };
        // The other objects of a job are the parents of foreign keys.
        let objects = kind.objects().into_iter().take(1);
        let tables = objects
            .flat_map(|id| tables_behind(edit, id))
            .chain(edit.touched.iter().copied().filter(is_rewritten));
        work.extend(tables.map(|id| (id, kind.row_work())));

        let awaited = match kind.awaited_users() {
            Users::None => continue,
            Users::Writers => Use::write,
            Users::All => Use::read,
        };
        uses.extend(kind.objects().into_iter().map(awaited));
    }

    // Of the pairs with one key, the map keeps the last.
    work.sort_unstable();
    (work.into_iter().collect(), uses)
}

/// The tables whose rows a job on this object works on.
fn tables_behind(edit: &Editor<'_>, id: u32) -> Vec<u32> {
    let catalog = edit.snapshot();
    let Some(module) = catalog.policy_module(id) else {
        return if catalog.database_by_id(id).is_some() { Vec::new() } else { vec![id] };
    };
    let tables = catalog.tables(module.descriptor.database_id);
    tables
        .filter(|(_, table)| policy::uses(table).any(|(_, used)| used.module == id))
        .map(|(id, _)| id)
        .collect()
}

/// The cells build these replicas, so the job that waits for them reports no work on rows.
fn tables_gaining_columnar_replicas(edit: &Editor<'_>, before: &SchemaTransaction) -> Vec<u32> {
    let mut ids = Vec::new();
    for job in edit.schema.jobs.values().filter(|job| !before.jobs.contains_key(&job.id)) {
        if let Some(JobDetails::BuildCopies(build)) = &job.details {
            ids.extend(build.earlier.iter().filter(|(_, count)| **count < build.replicas).map(|(id, _)| *id));
        }
    }
    ids.retain(|id| edit.snapshot().table(*id).is_some_and(|table| !table.descriptor.is_partitioned()));
    ids
}

/// Returns the notices and warnings of a change of super regions, which say whose rows may go where.
fn border_notices(edit: &Editor<'_>, before: &SchemaTransaction) -> Vec<String> {
    let mut new_jobs = edit.schema.jobs.values().filter(|job| !before.jobs.contains_key(&job.id));
    if !new_jobs.any(|job| matches!(job.details, Some(JobDetails::MoveReplicas(_)))) {
        return Vec::new();
    }

    let line = |notice: &SqlError| {
        let label = if notice.code() == SqlState::WARNING { "Warning" } else { "Note" };
        format!("{label}: {}", notice.0.message)
    };
    edit.outcome.notices.iter().map(line).collect()
}

async fn rows_line(statement: &Statement<'_>, verb: &str, id: u32) -> SqlResult<String> {
    let catalog = &*statement.session.catalog;
    let table = catalog
        .snapshot
        .table(id)
        .ok_or_else(|| SqlError::internal(format!("table {id} is gone")))?
        .descriptor;
    let parts = Inspector { db: statement.desk.db, catalog }.estimate(id, &table.primary).await?;

    let rows = match parts.iter().sum::<u64>() {
        1 => "1 row".to_owned(),
        rows if parts.iter().all(|part| *part <= COUNTED_MAX) => format!("{rows} rows"),
        rows => {
            let unit = 10u64.pow(rows.ilog10() - 1);
            format!("about {} rows", (rows + unit / 2) / unit * unit)
        }
    };
    Ok(format!("{verb} {rows} of \"{}\"", table.name))
}

async fn transactions_ahead(
    edit: &Editor<'_>,
    uses: Vec<Use>,
    publisher: &Publisher,
) -> SqlResult<Vec<Obstacle>> {
    if !edit.snapshot().cluster_version.allows(Feature::IndependentChanges) {
        return Ok(vec![Obstacle::Upgrade]);
    }

    let mut ahead = Vec::new();
    for lock in &edit.wanted {
        ahead.extend(holder(edit.db, lock).await?.filter(|id| *id != edit.txn.id()).map(Obstacle::Change));
    }

    let changes: Vec<_> = edit.touched.iter().filter_map(|id| edit.schema.change(*id)).collect();
    let asking = Box::pin(publisher.would_wait_for(&changes, uses, &edit.session.waiter));
    match tokio::time::timeout(ANSWER_WAIT_MAX, asking).await {
        Ok(users) => ahead.extend(users?.iter().map(|user| Obstacle::User { pid: user.pid })),
        Err(_) => ahead.push(Obstacle::SilentRouter),
    }
    Ok(ahead)
}

/// A range names the holder of a lock only to somebody who wants it. So this asks without waiting, and gives a free lock back before
/// it returns, or the next EXPLAIN would take it for that of a schema change.
async fn holder(db: &txn::Db, lock: &Lock) -> SqlResult<Option<TxnId>> {
    let probe = db.begin(Default::default());
    probe.allow_weak_locks();
    probe.await_release_at_end();
    let tried = probe.lock_many(&[lock.key()], Values::None, lock.strength(), WaitPolicy::Error).await;
    probe.rollback().await;

    match tried {
        Ok(_) => Ok(None),
        Err(TxnError::LockNotAvailable { holder, .. }) => Ok(Some(holder)),
        Err(error) => Err(error.into()),
    }
}
