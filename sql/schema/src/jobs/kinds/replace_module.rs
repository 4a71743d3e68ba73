//! Puts another version of a module in force: only if all rows have the shard keys that it makes, and it refuses none.
//!
//! ```text
//! ask      the new version is asked about every stored row, and by nobody else
//! agree    each new row must do for both versions; what was written before everybody did so is asked about now
//! switch   the new version is in force; who still goes by the old one finds every row, since both agree on all there are
//! move     rows go to where a residency policy wants them now
//! forget   the old version is asked no more
//! ```
//! After each the job waits until no router is at an older catalog. Without the second look a row could get its old key, or be one that the
//! new version refuses, after the first one has passed; without `agree` after the switch, a new row could lie where a router before it does
//! not look, and a job that is taken back while rows move could leave some that the old version refuses.
//!
//! If a look finds a row with another shard key, the job becomes one that reshards the module's tables.

use super::move_rows::{self, Candidate};
use super::place_rows;
use crate::jobs::context::Context;
use crate::jobs::kind::{JobKind, RowWork, TakenBack};
use crate::jobs::pages::PageWork;
use crate::jobs::pass::Part;
use crate::jobs::step::Descriptors;
use crate::jobs::worker::Worker;
use crate::jobs::{errand, failure, pass, record};
use crate::rows;
use crate::rows::locks::{Fact, Lock};
use catalog::job::{JobDetails, ReplaceModule};
use catalog::reshard::{Goal, ModuleChange, ReshardTables};
use catalog::row::IndexCodec;
use catalog::{
    Descriptor, DescriptorKind, Feature, PolicyKind, PolicyModuleDescriptor, PolicyVersion, ResidencyStage,
    reserved,
};
use datum::{Datum, EvalContext};
use futures::future::BoxFuture;
use kv::reply::Row;
use kv::{DomicileId, Timestamp};
use planner::TableRef;
use planner::plan::Generated;
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::compiled::eval::Env;
use tables::compiled::generate::compute_by;
use tables::compiled::stored::{bound_insert, enums};
use tables::error::{SqlError, SqlResult, SqlState};
use tables::policy;
use tables::policy::PolicyModule;
use tables::snapshot::CatalogSnapshot;
use txn::{Db, Transaction, TxnOptions};

impl JobKind for ReplaceModule {
    fn objects(&self) -> Vec<u32> {
        vec![self.module_id]
    }

    fn row_work(&self) -> RowWork {
        RowWork::Read
    }

    fn last_step_objects<'a>(&'a self, cx: &'a Context, job_id: u64) -> BoxFuture<'a, SqlResult<Vec<u32>>> {
        Box::pin(async move {
            let Some(module) = module(cx, self.module_id).await? else { return Ok(self.objects()) };
            let catalog = cx.cache.with_database(module.database_id).await?;
            let tables = place_rows::tables_of(&catalog, module.database_id, job_id);
            Ok(tables.iter().map(|table| table.id).chain([self.module_id]).collect())
        })
    }

    /// # Errors
    /// 55000: rows would get other keys during an upgrade, or another job has changed the module; 23514: the new version refuses rows; 38000: it has no
    /// answer for one.
    fn prepare<'a>(&'a self, worker: &'a Worker) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let Some(module) = module(&worker.cx, self.module_id).await? else { return Ok(()) };
            if Some(module.version()) != self.new {
                if module.other != self.new {
                    let text = format!("policy module \"{}\" was changed by another job", module.name);
                    return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text));
                }
                if !module.must_agree {
                    look(worker, self, &module).await?;
                    worker
                        .step(&self.objects(), |all| edit(all, self, |module| module.must_agree = true))
                        .await?;
                }
                look(worker, self, &module).await?;
                switch(worker, self).await?;
            }

            if module.policy_kind() == Some(PolicyKind::Residency) {
                look(worker, self, &module).await?;
            }
            Ok(())
        })
    }

    fn work_in<'a>(&'a self, cx: &'a Context, part: &'a Part) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let Some(stored) = module(cx, self.module_id).await? else { return Ok(()) };
            let snapshot = cx.cache.with_database(stored.database_id).await?;
            let Some(module) = snapshot.policy_module(self.module_id) else { return Ok(()) };
            let new = module.other.clone().filter(|new| self.new.as_ref() == Some(&new.descriptor.version()));

            for table in users(&snapshot, self.module_id).collect::<Vec<_>>() {
                if module.descriptor.policy_kind() == Some(PolicyKind::Residency) {
                    let new = new.clone().map(Candidate::Version);
                    move_rows::run_in(cx, part, snapshot.clone(), &table, new).await?;
                } else if let Some(new) = &new {
                    let work = Compare::new(snapshot.clone(), new.clone(), table)?;
                    let source = work.source.clone();
                    pass::run_in(cx, part, &source, Arc::new(work)).await?;
                }
            }
            Ok(())
        })
    }

    fn last_step(&self, job_id: u64, descriptors: &mut Descriptors) {
        forget_other(descriptors, self, job_id, Some(ResidencyStage::Move));
    }

    fn clean_up<'a>(&'a self, worker: &'a Worker) -> Option<BoxFuture<'a, SqlResult<()>>> {
        Some(Box::pin(forget_code(&worker.cx, self)))
    }

    /// For shard keys it is too late once the new version is in force: all rows have its keys.
    fn take_back<'a>(&'a self, worker: &'a Worker) -> BoxFuture<'a, SqlResult<TakenBack>> {
        Box::pin(async move {
            let (cx, job_id) = (&worker.cx, worker.job.id);
            let Some(module) = module(cx, self.module_id).await? else { return Ok(TakenBack::Yes) };
            let is_residency = module.policy_kind() == Some(PolicyKind::Residency);
            let is_done = Some(module.version()) == self.new && !(is_residency && module.other.is_some());

            let (ids, mut placed) = (self.last_step_objects(cx, job_id).await?, None);
            if module.other != self.new {
                worker.wait_for_older(&ids).await?;
                if is_residency && !is_done {
                    worker.step(&ids, |all| switch_back(all, self, job_id)).await?;
                    let homes = homes(&*cx.cache.with_database(module.database_id).await?, self.module_id);
                    placed =
                        place_rows::move_back(worker, self, homes).await?.then_some(ResidencyStage::Return);
                }
            }

            worker.step_without_wait(&ids, |all| forget_other(all, self, job_id, placed)).await?;
            forget_code(cx, self).await?;
            Ok(if is_done { TakenBack::TooLate } else { TakenBack::Yes })
        })
    }
}

/// `None`: it was dropped, with all its tables.
async fn module(cx: &Context, id: u32) -> SqlResult<Option<PolicyModuleDescriptor>> {
    let Some(DescriptorKind::PolicyModule(module)) = cx.object(id).await? else { return Ok(None) };
    Ok(Some(module))
}

/// Changes the module while it has both versions of this job. After the last step another job may have it.
fn edit(all: &mut Descriptors, replace: &ReplaceModule, change: impl Fn(&mut PolicyModuleDescriptor)) {
    if let Some(DescriptorKind::PolicyModule(module)) = all.0.get_mut(&replace.module_id)
        && (module.other == replace.old || module.other == replace.new)
    {
        change(module);
    }
}

async fn switch(worker: &Worker, replace: &ReplaceModule) -> SqlResult<()> {
    let job_id = worker.job.id;
    let switch = |all: &mut Descriptors| {
        edit(all, replace, |module| {
            if module.other == replace.new {
                module.switch();
            }
        });
        all.tables().for_each(|table| {
            place_rows::advance(table, job_id, [ResidencyStage::Ask, ResidencyStage::Move])
        });
    };
    worker.step(&replace.last_step_objects(&worker.cx, job_id).await?, switch).await
}

fn switch_back(all: &mut Descriptors, replace: &ReplaceModule, job_id: u64) {
    edit(all, replace, |module| {
        if let Some(old) = replace.old.clone().filter(|_| module.other == replace.old) {
            *module = module.with(old);
        }
    });
    all.tables()
        .for_each(|table| place_rows::advance(table, job_id, [ResidencyStage::Move, ResidencyStage::Return]));
}

/// Takes away the version that is not in force. `placed`: as `place_rows::settle`.
fn forget_other(all: &mut Descriptors, replace: &ReplaceModule, job_id: u64, placed: Option<ResidencyStage>) {
    edit(all, replace, |module| (module.other, module.must_agree) = (None, false));
    all.tables().for_each(|table| place_rows::settle(table, job_id, placed));
}

/// Deletes the code of the two versions, unless a module needs it.
async fn forget_code(cx: &Context, replace: &ReplaceModule) -> SqlResult<()> {
    for version in [&replace.old, &replace.new] {
        let Some(version) = version else { continue };
        forget_unused_code(cx, version).await?;
    }
    Ok(())
}

pub(super) async fn forget_unused_code(cx: &Context, version: &PolicyVersion) -> SqlResult<()> {
    let delete = |txn| async move { delete_unused(cx, &txn, &version.sha256).await };
    cx.db.transact(Default::default(), delete).await
}

async fn delete_unused(cx: &Context, txn: &Transaction, sha256: &[u8]) -> SqlResult<()> {
    // No statement may make a module of this code meanwhile.
    if cx.is_upgraded().await? {
        rows::locks::take_all(txn, &BTreeSet::from([Lock::Withdraw(Fact::Code(sha256.to_vec()))])).await?;
    } else {
        rows::locked_version(txn).await?;
    }

    // Read beside the transaction, which changes of other objects then do not restart.
    let reader = cx.db.begin(TxnOptions { start: Some(txn.read_ts().max(cx.now())), ..Default::default() });
    let needs = |stored: &Descriptor| matches!(&stored.kind, Some(DescriptorKind::PolicyModule(m)) if m.needs_code(sha256));
    if !rows::read_all(&reader).await?.iter().any(needs) {
        txn.delete(reserved::policy_code_key(sha256)).await?;
    }
    Ok(())
}

/// Tables that go by a module.
fn users(snapshot: &CatalogSnapshot, module: u32) -> impl Iterator<Item = TableRef> {
    let database = snapshot.policy_module(module).map_or(0, |m| m.descriptor.database_id);
    let tables = snapshot
        .tables(database)
        .filter(move |(_, table)| policy::uses(table).any(|(_, used)| used.module == module));
    tables.filter_map(move |(id, _)| snapshot.table(id))
}

/// Where their rows are.
fn homes(snapshot: &CatalogSnapshot, module: u32) -> Vec<DomicileId> {
    let homes = users(snapshot, module).flat_map(|table| table.descriptor.primary.domiciles());
    homes.collect::<BTreeSet<_>>().into_iter().collect()
}

async fn look(worker: &Worker, replace: &ReplaceModule, module: &PolicyModuleDescriptor) -> SqlResult<()> {
    let catalog = worker.cx.cache.with_database(module.database_id).await?;
    let error = match place_rows::ask_everywhere(worker, replace, homes(&catalog, replace.module_id)).await {
        Err(error) if error.code() == SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE => error,
        asked => return asked,
    };
    if module.policy_kind() != Some(PolicyKind::ShardKey) {
        return Err(error);
    }
    if !catalog.cluster_version.allows(Feature::RESHARDING) {
        return Err(error.with_hint(policy::OTHER_KEYS_HINT));
    }

    become_reshard(worker, replace, module.database_id).await?;
    Err(failure::try_again("the new version of the module makes other shard keys"))
}

/// The next attempt of the worker is of the new kind. It finds the module with both versions, as a statement would leave it.
async fn become_reshard(worker: &Worker, replace: &ReplaceModule, database_id: u32) -> SqlResult<()> {
    let (old, new) = (replace.old.clone().unwrap_or_default(), replace.new.clone().unwrap_or_default());
    let module = Some(ModuleChange { id: replace.module_id, old, new });
    let details = ReshardTables { database_id, goal: Goal::Complete as i32, module, ..Default::default() };

    errand::recall(&worker.cx, worker.job.id).await?;
    let changed = worker.update(|job| {
        record::end_pass(job, job.read_at);
        job.details = Some(JobDetails::ReshardTables(details.clone()));
    });
    changed.await.map(drop)
}

struct Compare {
    snapshot: Arc<CatalogSnapshot>,
    new: Arc<PolicyModule>,
    table: TableRef,
    source: IndexCodec,
    /// The shard key's column, over the row of `positions`.
    generated: Generated,
    /// Where in the descriptor the columns of that row are.
    positions: Vec<usize>,
}

impl PageWork for Compare {
    fn page(self: Arc<Self>, _: Db, _: Timestamp, rows: Vec<Row>) -> BoxFuture<'static, SqlResult<()>> {
        Box::pin(async move { self.compare(&rows) })
    }
}

impl Compare {
    fn new(snapshot: Arc<CatalogSnapshot>, new: Arc<PolicyModule>, table: TableRef) -> SqlResult<Compare> {
        let descriptor = &table.descriptor;
        let (insert, positions) = bound_insert(&table)?;
        let column = descriptor.columns.iter().position(|c| c.id == descriptor.primary.shard_column_id);
        let generated = insert.generated.into_iter().find(|g| Some(positions[g.column]) == column);
        let generated = generated.ok_or_else(|| SqlError::internal("a shard key was not bound"))?;
        let source = IndexCodec::new(table.id, descriptor, &descriptor.primary)?;
        Ok(Compare { snapshot, new, table, source, generated, positions })
    }
    fn compare(&self, rows: &[Row]) -> SqlResult<()> {
        if rows.is_empty() {
            return Ok(());
        }
        let (descriptor, column) = (&self.table.descriptor, self.generated.column);
        let wanted = vec![true; descriptor.columns.len()];
        let mut row = vec![Datum::Null; wanted.len()];
        let (mut seen, mut keys) = (Vec::with_capacity(rows.len()), Vec::with_capacity(rows.len()));
        for stored in rows {
            self.source.decode(&stored.key, &stored.value, &wanted, &mut row)?;
            seen.push(self.positions.iter().map(|p| row[*p].clone()).collect::<Vec<_>>());
            keys.push(row[self.positions[column]].clone());
        }
        let ask = |_: &str, asked: &[&[Datum]]| policy::shard_keys(&self.snapshot, &self.new, asked);
        let ctx = EvalContext { enums: enums(descriptor), ..EvalContext::default() };
        let env = Env { ctx: &ctx, params: &[], slots: &[] };
        compute_by(std::slice::from_ref(&self.generated), &mut seen, env, &ask).map_err(|error| {
            let text = format!(
                "the new version of policy module \"{}\" has no shard key for a stored row of table \"{}\"",
                self.new.descriptor.name, descriptor.name
            );
            failure::about_row(text, error)
        })?;
        let others =
            seen.iter().zip(&keys).filter(|(row, key)| !policy::is_same_key(&row[column], key)).count();
        if others == 0 {
            return Ok(());
        }
        let text = format!(
            "the new version of policy module \"{}\" makes other shard keys for {others} of {} rows of table \"{}\" that were compared",
            self.new.descriptor.name,
            rows.len(),
            descriptor.name
        );
        Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text))
    }
}
