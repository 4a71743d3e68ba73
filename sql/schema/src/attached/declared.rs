//! Collects the needs of a statement, and chooses how each table's are met.

use super::attach::{self, is_allowed, is_lone, is_private, owns};
use super::detach::{detach, detach_alone};
use super::in_place::{self, own_table, readable_spans};
use super::mirror;
use super::scaffold::Versions;
use crate::editor::Editor;
use catalog::job::FitRows;
use catalog::scaffold::Scaffold;
use catalog::{Descriptor, DescriptorKind, ForeignKey, TableDescriptor};
use futures::FutureExt;
use kv::reply::Row;
use planner::parse::ddl::{AlterTable, Ddl, TableConstraint};
use std::collections::BTreeSet;
use tables::error::SqlResult;

/// What a new element of a table needs of the stored rows.
#[derive(Clone, Copy)]
pub enum Need {
    /// Entries in the index with this id.
    Index(u32),
    /// No NULL in the column with this id.
    NotNull(u32),
    /// That they meet the constraint with this OID.
    Check(u32),
    ForeignKey(u32),
}

/// How much a statement does besides its need.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Effects {
    /// Nothing, so a job that fails after the commit leaves nothing of the statement.
    One,
    /// The same, and the client has asked for such a job.
    Concurrent,
    Several,
}

impl Effects {
    pub fn of(ddl: &Ddl) -> Effects {
        use AlterTable::{AddConstraint, SetNotNull, ValidateConstraint};
        match ddl {
            Ddl::CreateIndex(create) if create.concurrently => Effects::Concurrent,
            Ddl::CreateIndex(_) => Effects::One,
            Ddl::AlterTable { actions, .. } => match actions[..] {
                // It may replace the index, which must keep rows apart until the new one is filled.
                [AddConstraint(TableConstraint::UsingIndex { .. })] => Effects::Several,
                [AddConstraint(_) | SetNotNull { .. } | ValidateConstraint { .. }] => Effects::One,
                _ => Effects::Several,
            },
            _ => Effects::Several,
        }
    }
}

/// Puts a table that shows a new element as finished. `run_declared` makes that true.
pub async fn declare(
    edit: &mut Editor<'_>,
    table_id: u32,
    table: TableDescriptor,
    need: Need,
) -> SqlResult<()> {
    if let Need::Check(oid) = need {
        edit.may_compute_check(&table, oid)?;
    }

    // The conversion of a draft fills and checks all of its own table. A partitioned table has no rows.
    let is_met = table.is_draft() && !matches!(need, Need::ForeignKey(_)) || table.is_partitioned();
    edit.put_table(table_id, table).await?;
    if is_met || matches!(need, Need::Check(_)) && edit.session.checked_by == crate::seam::CheckedBy::Session
    {
        return Ok(());
    }

    let fit = edit.declared.entry(table_id).or_insert_with(|| FitRows { table_id, ..Default::default() });
    match need {
        Need::Index(id) => fit.index_ids.push(id),
        Need::NotNull(id) => fit.not_null_column_ids.push(id),
        Need::Check(oid) => fit.check_oids.push(oid),
        Need::ForeignKey(oid) => fit.foreign_key_oids.push(oid),
    }

    // Jobs that follow the commit run in the order of the actions.
    if is_allowed(edit) { Ok(()) } else { run_declared(edit, Effects::Several).await }
}

/// Meets the needs that were declared so far.
///
/// # Errors
/// 23502, 23503, 23505, 23514; as `attach::run`.
pub async fn run_declared(edit: &mut Editor<'_>, effects: Effects) -> SqlResult<()> {
    let mut foreign_keys = Vec::new();
    for (table_id, all) in std::mem::take(&mut edit.declared) {
        let FitRows { index_ids, check_oids, not_null_column_ids, foreign_key_oids, .. } = all;
        let none = || FitRows { table_id, ..Default::default() };
        let passes = [FitRows { check_oids, not_null_column_ids, ..none() }, FitRows { index_ids, ..none() }];

        let table = own_table(edit, table_id)?.descriptor;
        let keys = foreign_key_oids.iter().filter_map(|oid| table.foreign_key(*oid));
        let keys = keys.filter(|key| !is_null_everywhere(edit, table_id, &table, key));
        let keys = keys.filter(|key| !key.not_enforced && !is_still_proven(edit, table_id, key));
        foreign_keys.extend(keys.map(|key| FitRows { foreign_key_oids: vec![key.oid], ..none() }));

        for fit in passes.into_iter().filter(FitRows::reads_rows) {
            meet(edit, fit, effects).boxed().await?;
        }
    }

    // Foreign keys come last, since they may refer to one of the new indexes.
    for fit in foreign_keys {
        meet(edit, fit, effects).boxed().await?;
    }
    Ok(())
}

async fn meet(edit: &mut Editor<'_>, fit: FitRows, effects: Effects) -> SqlResult<()> {
    let (id, tables) = (fit.table_id, tables_of(edit, &fit)?);
    let awaits_job = |id: &u32| {
        edit.snapshot()
            .table(*id)
            .is_some_and(|t| t.descriptor.rewrite.is_some() || t.descriptor.new_primary.is_some())
    };
    if tables.iter().any(awaits_job) || !is_allowed(edit) && !is_private(edit, id) {
        return detach(edit, &fit).await;
    }

    edit.txn.see_own_writes();
    if is_private(edit, id) {
        let is_empty = edit.schema.has_made(id) && !has_written(edit, id);
        let work = crate::jobs::kind_of(&catalog::job::JobDetails::FitRows(fit.clone())).row_work();
        if is_empty || edit.skips(id, work) {
            return Ok(());
        }

        // The parents' writers do not know a new foreign key yet, so their deletes would fail the commit.
        if edit.txn.isolation() == txn::Isolation::ReadCommitted && is_allowed(edit) && !is_lone(edit) {
            attach::hold(edit, &Vec::from_iter(tables)).boxed().await?;
        }
        return in_place::fit(edit, &fit, None).await;
    }

    // A writer that interferes makes the commit fail, and the next attempt leaves the rows to a job.
    let is_hopeful = is_lone(edit) && !edit.session.is_repeated && effects != Effects::Concurrent;
    let is_owned = tables.iter().all(|id| owns(edit, *id));
    if (is_hopeful || is_owned) && may_be_small(edit, id)? {
        match few_rows(edit, id).await? {
            Some(rows) => {
                edit.run.has_written_rows |= is_hopeful && !rows.is_empty();
                return in_place::fit(edit, &fit, Some(rows)).await;
            }
            // The restart forgets this read, which any writer of the table could spoil.
            None if !is_owned => {
                return Err(edit.txn.retry("the table has too many rows for one transaction").into());
            }
            None => {}
        }
    }

    // Only a switch tells the partitions of a parent that they are referenced.
    let is_partitioned = |id: &u32| edit.snapshot().table(*id).is_some_and(|t| t.descriptor.is_partitioned());
    if is_lone(edit) && effects != Effects::Several && !tables.iter().any(is_partitioned) {
        return detach_alone(edit, &fit).await;
    }
    match mirror::draft_for(edit, &fit)? {
        Some(draft) => mirror::fill(edit, id, draft).await,
        None => run_attached(edit, fit, &tables).await,
    }
}

/// The table, and the parents of the foreign keys with their partitions.
fn tables_of(edit: &Editor<'_>, fit: &FitRows) -> SqlResult<BTreeSet<u32>> {
    let table = own_table(edit, fit.table_id)?;
    let keys = fit.foreign_key_oids.iter().filter_map(|oid| table.descriptor.foreign_key(*oid));
    let parents = keys.flat_map(|key| edit.snapshot().subtree(key.parent_id));
    let ids = parents.map(|parent| parent.id).chain([table.id]).collect();
    edit.check_answered().map(|()| ids)
}

fn may_be_small(edit: &Editor<'_>, id: u32) -> SqlResult<bool> {
    Ok(!edit.is_dry_run() && edit.desk.small_table_rows_max > 0 && in_place::reads_all_rows(edit, id)?)
}

/// Reads a small table, and takes the statement's locks beside that. Those of an empty table may still be deferred, and
/// so may the read of a new one.
async fn few_rows(edit: &mut Editor<'_>, id: u32) -> SqlResult<Option<Vec<Row>>> {
    let spans = readable_spans(edit, &own_table(edit, id)?)?;
    if edit.may_defer_locks() && edit.session.waiter.expects_empty(id) {
        edit.defer_empty(id, spans);
        return Ok(Some(Vec::new()));
    }

    let read = in_place::few_rows(edit.txn, spans, edit.desk.small_table_rows_max);
    if edit.may_defer_locks() {
        let rows = read.await?;
        if rows.as_ref().is_some_and(|rows| !rows.is_empty()) {
            edit.lock(&[]).await?;
        }
        return Ok(rows);
    }

    let (rows, locked) = tokio::join!(biased; read, edit.lock(&[]));
    locked.and(rows)
}

async fn run_attached(edit: &mut Editor<'_>, mut fit: FitRows, tables: &BTreeSet<u32>) -> SqlResult<()> {
    let own = own_table(edit, fit.table_id)?.descriptor;
    let online = online_scaffold(edit, &fit, &own);
    fit.is_enforced = online.is_some() && is_enforced(edit, &fit);
    let online = if fit.is_enforced { Some(Scaffold::default()) } else { online };
    let scaffold = online.unwrap_or_else(|| Scaffold {
        holds_writers: true,
        indexes: fit.index_ids.iter().filter_map(|id| own.index(*id)).cloned().collect(),
        ..Default::default()
    });

    let of_parent = Scaffold { holds_writers: scaffold.holds_writers, ..Default::default() };
    let mut scaffolds = vec![(fit.table_id, scaffold)];
    for &id in tables {
        fit.tables.push(Descriptor::new(id, DescriptorKind::Table(edit.table_to_edit(id)?)));
        if id != fit.table_id && !owns(edit, id) {
            scaffolds.push((id, of_parent.clone()));
        }
    }
    fit.settings = tables::compiled::rewrite::settings::capture(&edit.session.eval);
    attach::run_behind(edit, fit, scaffolds).await
}

/// Whether the needs are only constraints that all writers enforce already, as NOT VALID ones.
fn is_enforced(edit: &Editor<'_>, fit: &FitRows) -> bool {
    let Some(stored) = edit.schema.stored_table(fit.table_id) else { return false };
    let has_check = |oid: &u32| {
        stored.declared_checks().any(|check| check.oid == *oid && check.not_valid && !check.not_enforced)
    };
    let has_key = |oid: &u32| stored.foreign_key(*oid).is_some_and(|key| key.not_valid && !key.not_enforced);
    fit.index_ids.is_empty()
        && fit.not_null_column_ids.is_empty()
        && fit.check_oids.iter().all(has_check)
        && fit.foreign_key_oids.iter().all(has_key)
}

/// The scaffold that lets other writers go on, if there is one.
fn online_scaffold(edit: &Editor<'_>, fit: &FitRows, own: &TableDescriptor) -> Option<Scaffold> {
    for oid in &fit.foreign_key_oids {
        let key = own.foreign_key(*oid)?;
        let parent = edit.snapshot().table(key.parent_id)?.descriptor;
        let stored = edit.schema.stored_table(key.parent_id).unwrap_or(&parent);

        // The checks of other writers do not see the rows that this transaction has written.
        let is_shared =
            [fit.table_id, key.parent_id].into_iter().all(|id| !has_written(edit, id) && !owns(edit, id));
        let is_enforced =
            edit.schema.stored_table(fit.table_id)?.foreign_key(*oid).is_some_and(|old| !old.not_enforced);
        if !(is_enforced || is_shared && (Versions { stored, own: &parent }).can_guard(key)) {
            return None;
        }
    }

    let stored = edit.schema.stored_table(fit.table_id).filter(|_| !owns(edit, fit.table_id))?;
    Versions { stored, own }.scaffold(fit)
}

/// Whether the columns of a key are new, so that no row has a value in them.
fn is_null_everywhere(edit: &Editor<'_>, id: u32, own: &TableDescriptor, key: &ForeignKey) -> bool {
    let Some(versions) = edit.schema.stored_table(id).map(|stored| Versions { stored, own }) else {
        return false;
    };
    let is_null = |id: &u32| versions.added_column(*id).is_some_and(|column| column.missing_value.is_none());
    versions.share_rows() && !has_written(edit, id) && key.column_ids.iter().all(is_null)
}

/// Whether a key is validated for all other transactions, and this one has touched no row at either end. So a transaction may turn all
/// keys NOT ENFORCED and back, and pays only for the tables that it has written meanwhile.
fn is_still_proven(edit: &Editor<'_>, id: u32, key: &ForeignKey) -> bool {
    let is_untouched = |table: planner::TableRef| {
        let (own, stored) = (&table.descriptor, edit.schema.stored_table(table.id));
        !edit.schema.has_made(table.id)
            && !has_written(edit, table.id)
            && stored
                .is_none_or(|stored| stored.shape() == own.shape() && stored.partitioning == own.partitioning)
    };
    let is_validated =
        |stored: &TableDescriptor| stored.foreign_key(key.oid).is_some_and(|old| !old.not_valid);
    edit.schema.stored_table(id).is_some_and(is_validated)
        && edit
            .snapshot()
            .table(id)
            .into_iter()
            .chain(edit.snapshot().subtree(key.parent_id))
            .all(is_untouched)
}

fn has_written(edit: &Editor<'_>, id: u32) -> bool {
    edit.snapshot().table(id).is_some_and(|table| crate::change::has_written(edit.txn, id, &table.descriptor))
}
