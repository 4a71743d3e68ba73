//! Changes the residency policy of a table that has rows.
//!
//! ```text
//! ask      the new policy says of every stored row where it lives; if it refuses one, the job ends and nothing has changed.
//!          Of a table that is not REGIONAL BY ROW, the job that makes it so does this first.
//! move     it is in force, and each row that lies elsewhere is written anew as it is then, in one transaction
//! return   the job is taken back: what was in force before is so again, and if that was a policy, rows go back
//! ```
//! As long as a job may go either way, a new row must do for both policies (`TableDescriptor::residency_change`). So whichever is in force
//! at the end takes all rows that there are.

use super::errands;
use super::jobs;
use super::pass::{self, PageWork, Part};
use super::steps;
use super::store::KvCatalogStore;
use crate::seam::CatalogStore;
use catalog::job::{BuildIndex, Job, PlaceRows};
use catalog::{
    Descriptor, DescriptorKind, LocalityKind, ResidencyChange, ResidencyStage, TableDescriptor, reserved,
    row::IndexCodec,
};
use datum::{Datum, DatumError, EvalContext};
use futures::future::BoxFuture;
use kv::{Bytes, DomicileId, Key, Timestamp, reply::Row, request::WaitPolicy};
use parking_lot::Mutex;
use planner::TableRef;
use planner::parse::ddl::ConstraintMode;
use planner::plan::Generated;
use std::cell::RefCell;
use std::sync::Arc;
use tables::compiled::eval::Env;
use tables::compiled::foreign_key::{self, Changes, Deferred, Links, Scope};
use tables::compiled::generate::compute_by;
use tables::compiled::stored::{bound_insert, enums};
use tables::compiled::table::TableCodec;
use tables::error::{SqlError, SqlResult, SqlState, came_of};
use tables::policy::{self, PolicyModule, Purpose};
use tables::snapshot::CatalogSnapshot;
use txn::{Db, Transaction};

/// Rows that one transaction locks and moves.
const MOVED_TOGETHER: usize = 200;

/// # Errors
/// 23514: the policy refuses a row; 55000: the table is not REGIONAL BY ROW; others for the store.
pub async fn place(store: &Arc<KvCatalogStore>, job: &Job, place: &PlaceRows) -> SqlResult<()> {
    // A job before this one makes the table REGIONAL BY ROW, if it is not.
    let table = loop {
        let Some(table) = steps::table(&store.db, place.table_id).await? else { return Ok(()) };
        if table.new_primary.is_none() {
            break table;
        }
        tokio::time::sleep(jobs::WATCH).await;
    };
    if region_column(&table).is_none() {
        let text = format!("table \"{}\" has not become REGIONAL BY ROW", table.name);
        return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text));
    }
    let is_dropped = place.generated_sql.is_empty(); // rows stay where they are
    if let Some(stage @ (ResidencyStage::Ask | ResidencyStage::Asked)) = stage(&table, job.id) {
        if !is_dropped && stage == ResidencyStage::Ask {
            ask_everywhere(store, job, table.primary.domiciles()).await?;
        }
        let (id, next) = (job.id, [stage, ResidencyStage::Move]);
        steps::step(store, place.table_id, move |t| exchange(t, id, next)).await?;
    }
    if is_dropped {
        return Ok(());
    }
    errands::everywhere(store, job, table.primary.domiciles()).await
}

/// The policy that is to have its say in the table once `build` has made that REGIONAL BY ROW, unless it has been asked.
fn follows(table: &TableDescriptor, build: &BuildIndex) -> Option<String> {
    let builds = table.new_primary.as_ref().is_some_and(|p| p.id == build.index_id);
    let change = table.residency_change.as_ref().filter(|c| builds && c.stage() == ResidencyStage::Ask);
    change.and_then(|c| c.generated_sql.clone())
}
/// Asks the policy that a table becomes REGIONAL BY ROW for about all rows: if it refuses one, the table stays as it is. `false`: there is
/// no such policy.
///
/// # Errors
/// As `place`.
pub async fn ask_first(store: &Arc<KvCatalogStore>, job: &Job, build: &BuildIndex) -> SqlResult<bool> {
    let Some(table) = steps::table(&store.db, build.table_id).await? else { return Ok(false) };
    if follows(&table, build).is_none() {
        return Ok(false);
    }
    ask_everywhere(store, job, table.primary.domiciles()).await.map(|()| true)
}
/// The same for the rows of one domicile.
///
/// # Errors
/// As `place`.
pub async fn ask_first_in(store: &KvCatalogStore, part: Part, build: &BuildIndex) -> SqlResult<bool> {
    let snapshot = store.refresh().await?;
    let Some(table) = snapshot.table(build.table_id) else { return Ok(false) };
    let Some(policy) = follows(&table.descriptor, build) else { return Ok(false) };
    run_in(store, part, snapshot, &table, Some(Candidate::Policy(policy))).await.map(|()| true)
}

/// As `errands::everywhere`, for rows that a policy may refuse.
///
/// # Errors
/// As `place`.
pub async fn ask_everywhere(
    store: &Arc<KvCatalogStore>,
    job: &Job,
    domiciles: Vec<DomicileId>,
) -> SqlResult<()> {
    errands::everywhere(store, job, domiciles).await.map_err(|error| match error.code() {
        SqlState::CHECK_VIOLATION => error.with_hint(
            "EXPLAIN RESIDENCY FOR module(column) ON table counts what a module says of all rows, be it in use or not.",
        ),
        _ => error,
    })
}

/// Does what the job is at with the rows of one domicile.
///
/// # Errors
/// As `place`.
pub async fn place_in(store: &KvCatalogStore, part: Part, place: &PlaceRows) -> SqlResult<()> {
    let snapshot = store.refresh().await?;
    let Some(table) = snapshot.table(place.table_id) else { return Ok(()) };
    let Some(stage) = stage(&table.descriptor, part.job) else { return Ok(()) };
    let change = table.descriptor.residency_change.as_ref().filter(|_| stage == ResidencyStage::Ask);
    let new = change.and_then(|c| c.generated_sql.clone());
    run_in(store, part, snapshot, &table, new.map(Candidate::Policy)).await
}

/// Puts in force again what was so before, and moves rows back. `false`: the job had done all of its work.
///
/// # Errors
/// As steps of jobs.
pub async fn revert(store: &Arc<KvCatalogStore>, job: &Job, place: &PlaceRows) -> SqlResult<bool> {
    let id = job.id;
    steps::step(store, place.table_id, move |t| {
        let is_back = exchange(t, id, [ResidencyStage::Move, ResidencyStage::Return]);
        if let Some(change) = t.residency_change.as_mut().filter(|_| is_back) {
            // Nobody asks that policy any more: the job may have failed because it has no answers.
            change.generated_sql = None;
        }
        is_back
    })
    .await?;
    let Some(table) = steps::table(&store.db, place.table_id).await? else { return Ok(true) };
    let stage = stage(&table, id);
    if stage == Some(ResidencyStage::Return)
        && module_of(&table).is_some()
        && move_back(store, job, table.primary.domiciles()).await?
    {
        steps::step(store, place.table_id, settle(id, Some(ResidencyStage::Return))).await?;
    }
    let region = region_column(&table).map(|at| &table.columns[at]);
    let filled_by = region.map(|c| c.generated_sql.as_deref().unwrap_or_default());
    Ok(stage.is_some() || filled_by != Some(place.generated_sql.as_str()))
}

/// Moves rows to where the policy wants them that is in force again. If it has no answer, they stay where they are: it gave one before,
/// and a job that is taken back must end. `false`: some may lie elsewhere.
///
/// # Errors
/// It is to be tried again.
pub async fn move_back(
    store: &Arc<KvCatalogStore>,
    job: &Job,
    domiciles: Vec<DomicileId>,
) -> SqlResult<bool> {
    match errands::everywhere(store, job, domiciles).await {
        Err(error) if !jobs::is_transient(&error) => {
            tracing::warn!(job = job.id, error = jobs::without_values(&error), "not all rows went back");
            errands::recall(&store.db, job.id).await.map(|()| false)
        }
        done => done.map(|()| true),
    }
}

fn stage(table: &TableDescriptor, job: u64) -> Option<ResidencyStage> {
    table.residency_change.as_ref().filter(|c| c.job_id == job).map(|c| c.stage())
}

/// The stage in which a job moves rows, also of a table with a policy that is newer than the job. `false`: nothing moves.
pub fn begin(table: &mut TableDescriptor, job_id: u64) -> bool {
    let is_free = table.residency_change.as_ref().is_none_or(|change| change.job_id == job_id);
    let moves = is_free && module_of(table).is_some();
    if moves {
        let stage = ResidencyStage::Move as i32;
        table.residency_change = Some(ResidencyChange { job_id, stage, ..Default::default() });
        table.placed = false;
    }
    moves
}
/// The next stage of a job, in which rows move.
pub fn advance(table: &mut TableDescriptor, job: u64, [from, to]: [ResidencyStage; 2]) -> bool {
    let Some(change) = table.residency_change.as_mut().filter(|c| c.job_id == job && c.stage() == from)
    else {
        return false;
    };
    (change.stage, table.placed) = (to as i32, false);
    true
}
/// Ends a job's work with a table. `placed`: the stage in which all rows have been brought to where the policy in force wants them.
pub fn settle(
    job: u64,
    placed: Option<ResidencyStage>,
) -> impl Fn(&mut TableDescriptor) -> bool + Send + Sync + Clone {
    let forget = steps::forget_job(job);
    move |table| {
        table.placed |= placed.is_some() && stage(table, job) == placed && module_of(table).is_some();
        forget(table)
    }
}
/// Tables whose rows a job may move.
pub fn tables_of(snapshot: &CatalogSnapshot, job: u64) -> Vec<TableRef> {
    let all = snapshot.entries().filter_map(|entry| snapshot.table(entry.id));
    all.filter(|table| stage(&table.descriptor, job).is_some()).collect()
}

/// Lets the other policy of a change, or the default, fill the region column.
fn exchange(table: &mut TableDescriptor, job: u64, [from, to]: [ResidencyStage; 2]) -> bool {
    let Some(at) = region_column(table).filter(|_| stage(table, job) == Some(from)) else { return false };
    let (region, Some(change)) = (&mut table.columns[at], &mut table.residency_change) else { return false };
    std::mem::swap(&mut region.generated_sql, &mut change.generated_sql);
    std::mem::swap(&mut region.default_sql, &mut change.default_sql);
    if region.generated_sql.is_some() {
        table.watched_residency = None; // what was only watched is over with a policy in force, not before
    }
    advance(table, job, [from, to])
}

/// The module that says where a table's rows live.
fn module_of(table: &TableDescriptor) -> Option<u32> {
    policy::uses(table).find(|(_, used)| used.purpose == Purpose::Region).map(|(_, used)| used.module)
}
/// Position of the column that says the region of each row.
fn region_column(table: &TableDescriptor) -> Option<usize> {
    let is_it = |id: u32| table.locality.kind == LocalityKind::ByRow as i32 && id == table.locality.column_id;
    table.columns.iter().position(|c| is_it(c.id))
}

/// Who is asked about rows in place of the policy in force.
pub enum Candidate {
    /// What would fill the region column.
    Policy(String),
    /// Another version of its module.
    Version(Arc<PolicyModule>),
}

/// Asks about a table's rows in one domicile whether any is refused. Without a candidate, moves all others to where the policy in force
/// wants them, and then says so.
///
/// # Errors
/// As `place`.
pub async fn run_in(
    store: &KvCatalogStore,
    part: Part,
    snapshot: Arc<CatalogSnapshot>,
    table: &TableRef,
    candidate: Option<Candidate>,
) -> SqlResult<()> {
    let moves = candidate.is_none();
    let (new, version) = match candidate {
        Some(Candidate::Policy(generated_sql)) => (Some(generated_sql), None),
        Some(Candidate::Version(version)) => (None, Some(version)),
        None => (None, None),
    };
    let Some(rule) = Rule::new(table, new)? else { return Ok(()) };
    let source = IndexCodec::new(table.id, &table.descriptor, &table.descriptor.primary)?;
    let work = Arc::new(Pass { snapshot, rule, version, moves, refusal: Mutex::default() });
    pass::run_in(&store.db, part, &source, work).await
}

struct Pass {
    snapshot: Arc<CatalogSnapshot>,
    rule: Rule,
    version: Option<Arc<PolicyModule>>,
    moves: bool,
    /// While rows move: the first refusal, for the end.
    refusal: Mutex<Option<SqlError>>,
}

impl PageWork for Pass {
    fn page(self: Arc<Self>, db: Db, _: Timestamp, rows: Vec<Row>) -> BoxFuture<'static, SqlResult<()>> {
        Box::pin(async move {
            let (elsewhere, refused) = self.ask(&self.rule, rows.iter().map(|r| (&r.key, &r.value)))?;
            let refusal = refused.first().map(|why| self.refusal(refused.len(), rows.len(), why));
            let keys: Vec<Key> = elsewhere.into_iter().filter(|_| self.moves).map(|row| row.key).collect();
            for lot in keys.chunks(MOVED_TOGETHER) {
                let (me, keys) = (self.clone(), Arc::new(lot.to_vec()));
                let moved = db.run(Default::default(), move |txn| {
                    let (me, keys) = (me.clone(), keys.clone());
                    async move { came_of(me.move_rows(&txn, &keys).await) }
                });
                moved.await??;
            }
            match refusal {
                Some(refusal) if self.moves => {
                    self.refusal.lock().get_or_insert(refusal);
                    Ok(())
                }
                refusal => refusal.map_or(Ok(()), Err),
            }
        })
    }
    fn outcome(&self) -> SqlResult<()> {
        self.refusal.lock().clone().map_or(Ok(()), Err)
    }
}

impl Pass {
    async fn move_rows(&self, txn: &Transaction, keys: &[Key]) -> SqlResult<()> {
        // The table and its policy may change meanwhile: this transaction commits before the change, or goes by it.
        let id = self.rule.table;
        let Some(table) = txn.get(reserved::descriptor_key(id)).await? else { return Ok(()) };
        let Descriptor { version, kind, .. } = Descriptor::decode_checked(id, &table)?;
        let table = match kind {
            Some(DescriptorKind::Table(t)) if !t.dropped => TableRef { id, version, descriptor: Arc::new(t) },
            _ => return Ok(()),
        };
        let Some(module) = module_of(&table.descriptor) else { return Ok(()) }; // taken away since
        if !self.knows(module, txn.get(reserved::descriptor_key(module)).await?) {
            let text = format!("the policy of table \"{}\" has changed meanwhile", table.descriptor.name);
            return Err(SqlError::new(SqlState::SERIALIZATION_FAILURE, text));
        }
        let Some(rule) = Rule::new(&table, None)? else { return Ok(()) };
        let found = txn.get_many_for_update(keys, WaitPolicy::Block).await?;
        let stored: Vec<(&Key, Bytes)> =
            keys.iter().zip(found).filter_map(|(key, row)| Some((key, row.value?))).collect();
        let (moved, _) = self.ask(&rule, stored.iter().map(|(key, value)| (*key, value)))?;
        for row in &moved {
            rule.codec.update(txn, &row.old, &row.new).await?;
        }
        if table.descriptor.has_references() {
            self.enforce_foreign_keys(txn, &table, &moved).await?;
        }
        Ok(())
    }

    /// A move is an update of the region column, which a foreign key may hold: children follow their parent, or the move fails.
    async fn enforce_foreign_keys(
        &self,
        txn: &Transaction,
        table: &TableRef,
        moved: &[Misplaced],
    ) -> SqlResult<()> {
        let links = Links::new(self.snapshot.clone());
        let is_known = self.snapshot.table(table.id).is_some_and(|known| known.version == table.version);
        let mut changes = Changes::default();
        if is_known {
            changes = Changes::of(&links, table)?;
            moved.iter().try_for_each(|row| changes.updated(&row.old, &row.new))?;
            if changes.is_empty() {
                return Ok(());
            }
        }

        // Actions write to other tables, on whose descriptors this pass holds no lease.
        let counter = txn.get(reserved::catalog_version_key()).await?;
        if !is_known || counter.map_or(Ok(0), |b| super::editor::counter_value(&b))? != self.snapshot.version
        {
            let text =
                format!("the catalog has changed while rows of table \"{}\" moved", table.descriptor.name);
            return Err(SqlError::new(SqlState::SERIALIZATION_FAILURE, text));
        }

        let eval = EvalContext { enums: self.snapshot.enums().clone(), ..EvalContext::default() };
        let scope = Scope { links, txn: txn.clone(), eval, role_id: table.descriptor.owner };
        let mut deferred = Deferred::default();
        deferred.set_all(ConstraintMode::Immediate);
        Box::pin(foreign_key::end_statement(&scope, changes, &mut deferred)).await
    }

    /// Whether this pass goes by the version of a module that is in force.
    fn knows(&self, module: u32, stored: Option<Bytes>) -> bool {
        let stored = stored.and_then(|b| Descriptor::decode_checked(module, &b).ok()?.kind);
        match (stored, self.snapshot.policy_module(module)) {
            (Some(DescriptorKind::PolicyModule(m)), Some(known)) => m.same_policy(&known.descriptor),
            _ => false,
        }
    }

    /// Asks the policy about stored rows: gives those that it wants elsewhere, and why it refuses others.
    fn ask<'r>(
        &self,
        rule: &Rule,
        stored: impl Iterator<Item = (&'r Key, &'r Bytes)>,
    ) -> SqlResult<(Vec<Misplaced>, Vec<String>)> {
        let descriptor = rule.codec.descriptor();
        let wanted = vec![true; descriptor.columns.len()];
        let (mut rows, mut seen) = (Vec::new(), Vec::new());
        for (key, value) in stored {
            let mut row = vec![Datum::Null; wanted.len()];
            rule.codec.primary().decode(key, value, &wanted, &mut row)?;
            seen.push(rule.positions.iter().map(|p| row[*p].clone()).collect::<Vec<_>>());
            rows.push((key.clone(), row));
        }
        if rows.is_empty() {
            return Ok(Default::default());
        }
        let refused = RefCell::new(Vec::new());
        let ask = |_: &str, asked: &[&[Datum]]| {
            let id = asked.first().and_then(|row| row.first()?.as_i64()).unwrap_or(0);
            let in_force = || self.snapshot.policy_module(u32::try_from(id).ok()?);
            let gone = || DatumError::UndefinedObject(format!("policy module {id} does not exist"));
            let module = self.version.as_ref().or_else(in_force).ok_or_else(gone)?;
            let region = |answer: Result<Datum, String>| {
                answer.unwrap_or_else(|reason| {
                    refused.borrow_mut().push(reason);
                    Datum::Null
                })
            };
            Ok(policy::place(&self.snapshot, module, asked)?.into_iter().map(region).collect())
        };
        let ctx = EvalContext { enums: enums(descriptor), ..EvalContext::default() };
        let env = Env { ctx: &ctx, params: &[], slots: &[] };
        compute_by(std::slice::from_ref(&rule.generated), &mut seen, env, &ask).map_err(|error| {
            let text = format!("the policy has no answer for a stored row of table \"{}\"", descriptor.name);
            jobs::about_row(text, error)
        })?;
        let misplaced = |((key, old), mut seen): ((Key, Vec<Datum>), Vec<Datum>)| {
            let region = std::mem::replace(&mut seen[rule.generated.column], Datum::Null);
            if region.is_null() || region.label() == old[rule.region].label() {
                return None;
            }
            let mut new = old.clone();
            new[rule.region] = region;
            Some(Misplaced { key, old, new })
        };
        Ok((rows.into_iter().zip(seen).filter_map(misplaced).collect(), refused.into_inner()))
    }
    /// The job's own row keeps the message, in another region perhaps: a reason, which may have values, is apart.
    fn refusal(&self, refused: usize, asked: usize, why: &str) -> SqlError {
        let policy = if self.version.is_some() { "the new version of the policy" } else { "the policy" };
        let table = &self.rule.codec.descriptor().name;
        let text = format!(
            "{policy} refuses {refused} of {asked} rows of table \"{table}\" that it was asked about"
        );
        SqlError::new(SqlState::CHECK_VIOLATION, text).with_detail(why)
    }
}

/// A policy over a table.
struct Rule {
    table: u32,
    codec: TableCodec,
    generated: Generated,
    /// Where in the descriptor the columns are that the expression is over.
    positions: Vec<usize>,
    /// Position of the region column in the descriptor.
    region: usize,
}

/// A row that lies where the policy does not want it.
struct Misplaced {
    key: Key,
    old: Vec<Datum>,
    new: Vec<Datum>,
}

impl Rule {
    /// `new`: in place of what fills the region column now. `None`: no policy does.
    fn new(table: &TableRef, new: Option<String>) -> SqlResult<Option<Rule>> {
        let Some(region) = region_column(&table.descriptor) else { return Ok(None) };
        let mut table = table.clone();
        if new.is_some() {
            let column = &mut Arc::make_mut(&mut table.descriptor).columns[region];
            (column.generated_sql, column.default_sql) = (new, None);
        }
        let (insert, positions) = bound_insert(&table)?;
        let Some(generated) = insert.generated.into_iter().find(|g| positions[g.column] == region) else {
            return Ok(None);
        };
        Ok(Some(Rule { table: table.id, codec: TableCodec::new(&table)?, generated, positions, region }))
    }
}
