//! The pass that asks a residency policy about stored rows, and moves those that it wants elsewhere.

use crate::jobs::context::Context;
use crate::jobs::pages::PageWork;
use crate::jobs::pass::Part;
use crate::jobs::{failure, pass};
use crate::rows;
use catalog::row::IndexCodec;
use catalog::{Descriptor, DescriptorKind, LocalityKind, TableDescriptor, reserved};
use datum::{Datum, DatumError, EvalContext};
use futures::future::BoxFuture;
use kv::reply::Row;
use kv::request::WaitPolicy;
use kv::{Bytes, Key, Span, Timestamp};
use parking_lot::Mutex;
use planner::TableRef;
use planner::parse::ddl::ConstraintMode;
use planner::plan::Generated;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;
use tables::compiled::eval::Env;
use tables::compiled::foreign_key::{self, Changes, Deferred, Links, Scope};
use tables::compiled::generate::compute_by;
use tables::compiled::stored::{bound_insert, enums};
use tables::compiled::table::TableCodec;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::policy;
use tables::policy::{PolicyModule, Purpose};
use tables::snapshot::CatalogSnapshot;
use txn::{Db, Transaction};

/// Rows that one transaction locks and moves.
const MOVED_TOGETHER: usize = 200;

/// The module that says where a table's rows live.
pub fn module_of(table: &TableDescriptor) -> Option<u32> {
    policy::uses(table).find(|(_, used)| used.purpose == Purpose::Region).map(|(_, used)| used.module)
}

/// Position of the column that says the region of each row.
pub fn region_column(table: &TableDescriptor) -> Option<usize> {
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
/// 23514: the policy refuses a row; others for the store.
pub async fn run_in(
    cx: &Context,
    part: &Part,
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
    let written = if moves { source.spans().collect() } else { Vec::new() };
    let work = Arc::new(Pass { snapshot, rule, version, moves, written, refusal: Mutex::default() });
    let passed = pass::run_in(cx, part, &source, work).await;

    // The statistics of this region may hold values of rows that have left it.
    if moves {
        let table_span = kv::key::table_span(part.domicile, table.id);
        rows::statistics::erase_values(&cx.db, table.id, part.domicile, &[table_span]).await?;
    }
    passed
}

struct Pass {
    snapshot: Arc<CatalogSnapshot>,
    rule: Rule,
    version: Option<Arc<PolicyModule>>,
    moves: bool,
    /// The spans between which rows move.
    written: Vec<Span>,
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
                let moved = db.transact(Default::default(), move |txn| {
                    let (me, keys) = (me.clone(), keys.clone());
                    async move { me.move_rows(&txn, &keys).await }
                });
                moved.await?;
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

    fn written_spans(&self) -> &[Span] {
        &self.written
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
        let database = self.snapshot.database_by_id(table.descriptor.database_id).map(Arc::as_ref);
        for row in &moved {
            rule.codec.update(txn, &row.old, &row.new).await?;
            rule.codec.mark_move(txn, database, &row.old, (&rule.codec, &row.new)).await?;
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
        if !is_known || !self.knows_related(txn, table.id).await? {
            let text =
                format!("the catalog has changed while rows of table \"{}\" moved", table.descriptor.name);
            return Err(SqlError::new(SqlState::SERIALIZATION_FAILURE, text));
        }

        let eval = EvalContext { enums: self.snapshot.enums(), ..EvalContext::default() };
        let scope = Scope { links, txn: txn.clone(), eval, role_id: table.descriptor.owner };
        let mut deferred = Deferred::default();
        deferred.set_all(ConstraintMode::Immediate);
        Box::pin(foreign_key::end_statement(&scope, changes, &mut deferred)).await
    }

    /// Whether this pass has the stored versions of all tables that foreign keys connect with a table.
    async fn knows_related(&self, txn: &Transaction, id: u32) -> SqlResult<bool> {
        let (mut known, mut next) = (BTreeMap::new(), vec![id]);
        while let Some(id) = next.pop() {
            if let Some(table) = self.snapshot.table(id)
                && known.insert(id, table.version).is_none()
            {
                next.extend(&table.descriptor.referenced_by);
                next.extend(table.descriptor.referenced_above());
                next.extend(table.descriptor.members().iter().map(|member| member.table_id));
                next.extend(table.descriptor.foreign_keys.iter().map(|key| key.parent_id));
            }
        }

        let ids: Vec<u32> = known.keys().copied().collect();
        let stored = rows::read(txn, &ids).await?;
        Ok(stored.iter().flatten().map(|descriptor| descriptor.version).eq(known.into_values()))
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
            failure::about_row(text, error)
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
