//! SPLIT AT, UNSPLIT, and the functions of Citus. Each runs its query to the end, and then acts on the rows.

use crate::session::Session;
use crate::session::execution::run::{Bound, Mode, read_only};
use crate::session::plans::prepared::Prepared;
use crate::session::shared::POSTGRES_EPOCH_MICROS;
use crate::session::transactions::transaction::Block;
use catalog::moves::MovePlan;
use catalog::row::IndexCodec;
use catalog::{IndexDescriptor, LocalityKind, TableDescriptor};
use datum::{Datum, SqlType, TypeId};
use kv::{Span, Timestamp};
use planner::parse::Statement;
use planner::parse::ddl::{AlterTable, Ddl, ObjectName};
use planner::parse::distribute::{
    CitusCall, CitusFunction, Colocation, Distribution, NewDistribution, Pace, ReshardAction,
    ReshardStatement, ReshardTarget, Split, SplitVerb, WantedKey,
};
use planner::parse::redact::without_literals;
use planner::plan::{AccessObject, Plan, PlanKind};
use planner::{CatalogView, Relation};
use schema::cuts::{self, CUTS_MAX, Cut};
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::compiled::{Compiled, CompiledKind};
use tables::{SessionCatalog, SqlError, SqlResult, SqlState};
use tokio_util::sync::CancellationToken;

/// What CockroachDB shows for a split that never expires: 2262-04-11 23:47:16.854776.
const FOR_EVER_MICROS: i64 = 8_276_687_236_854_776;
/// Tables that one statement distributes at most.
const CALLS_MAX: usize = 1_024;
const SHARD_COUNT_SETTING: &str = "citus.shard_count";

impl Session {
    /// Cuts the ranges at once. Only a table that the transaction has changed waits for the commit, which decides on its indexes.
    ///
    /// # Errors
    /// For the client.
    pub(crate) async fn split(
        &mut self,
        catalog: &Arc<SessionCatalog>,
        split: &Split,
        bound: &Bound,
        types: &[SqlType],
    ) -> SqlResult<Vec<Vec<Datum>>> {
        let verb = if split.verb == SplitVerb::Unsplit { "UNSPLIT" } else { "SPLIT AT" };
        if self.txn.read_only || self.txn.as_of.is_some() {
            return Err(read_only(verb));
        }
        let (id, table, index) = target(catalog, split)?;
        cuts::must_last(&catalog.snapshot, &table, verb)?;

        let mut found: Vec<Cut> = Vec::new();
        if let Some(query) = &split.query {
            let (compiled, rows) = self.first_of(query, bound, types, CUTS_MAX).await?;
            check_residency(catalog, &compiled.plan, &index, verb)?;
            if rows.len() > CUTS_MAX {
                return Err(cuts::too_many_cuts());
            }

            let (codec, ctx) = (IndexCodec::new(id, &table, &index)?, self.eval_context());
            for row in rows {
                let values: Vec<_> =
                    row.into_iter().zip(compiled.fields.iter().map(|field| field.ty.id)).collect();
                found.extend(cuts::cuts_at(&codec, &values, &ctx)?);
            }
        }

        // It is no error, because release 0.8 accepts it.
        if table.is_partitioned() {
            let text = format!("{verb} has no effect on the partitions of \"{}\"", table.name);
            let hint = "A partitioned table holds no rows itself. Name a partition, or an index of one.";
            self.notice(SqlError::warning(SqlState::WARNING, text).with_hint(hint));
        }

        let shown = |cut: &Cut| vec![Datum::bytea(&cut.key), Datum::text(&cut.pretty)];
        let keys: BTreeSet<kv::Key> = found.iter().map(|cut| cut.key.clone()).collect();
        let until_cold = cuts::until_cold(catalog.snapshot.cluster_version);
        if until_cold.is_none() && (split.verb == SplitVerb::Unsplit || split.expiration.is_some()) {
            let what = if split.verb == SplitVerb::Unsplit { "UNSPLIT" } else { "WITH EXPIRATION" };
            let text = format!("{what} has no effect before the upgrade is finished");
            self.notice(SqlError::warning(SqlState::WARNING, text));
        }
        if split.verb == SplitVerb::Unsplit {
            if until_cold.is_some() {
                let named = split.query.is_some().then_some(keys);
                self.unsplit(&IndexCodec::new(id, &table, &index)?, named).await?;
            }
            return Ok(found.iter().map(shown).collect());
        }

        let mut until_micros = FOR_EVER_MICROS;
        if let Some(query) = split.expiration.as_ref().filter(|_| until_cold.is_some()) {
            until_micros = self.expiration(query, bound, types).await?;
        }
        let kept_until = (until_micros < FOR_EVER_MICROS)
            .then(|| Timestamp::new((until_micros + POSTGRES_EPOCH_MICROS).unsigned_abs() * 1_000, 0));

        if !self.txn.schema.has_changed(id) {
            let members = self.unchanged_members(catalog, &table)?;
            self.loading.wanted.lacks.check()?;
            cuts::split_until(&self.services.db, &keys, kept_until).await?;
            cuts::align(&self.services.db, &members, &keys, until_cold).await?;
        } else if kept_until.is_none() {
            self.txn.schema.cuts.extend(keys);
        } else {
            return Err(SqlError::unsupported(
                "WITH EXPIRATION is not supported for a table that this transaction has changed",
            )
            .with_hint("Commit first, and split the table then."));
        }
        Ok(found.iter().map(|cut| [shown(cut), vec![Datum::Timestamp(until_micros)]].concat()).collect())
    }

    /// Releases the `named` cuts of an index, or else all but those between its buckets. Cuts that wait for the commit are not made.
    async fn unsplit(&mut self, codec: &IndexCodec, named: Option<BTreeSet<kv::Key>>) -> SqlResult<()> {
        let parts: Vec<Span> = codec.parts().iter().map(|part| Span::prefix(&part.prefix[..])).collect();
        let is_meant = |key: &kv::Key| match &named {
            Some(keys) => keys.contains(key),
            None => parts.iter().any(|part| part.contains(key)),
        };
        self.txn.schema.cuts = self.txn.schema.cuts.iter().filter(|key| !is_meant(key)).cloned().collect();

        if let Some(keys) = named {
            return cuts::release(&self.services.db, keys.into_iter().collect()).await;
        }
        for part in &parts {
            cuts::release_within(&self.services.db, part, codec.columns_at() + 1).await?;
        }
        Ok(())
    }

    /// The time of WITH EXPIRATION, as SQL counts it. It lies in the future, and not above `FOR_EVER_MICROS`.
    async fn expiration(&mut self, query: &Statement, bound: &Bound, types: &[SqlType]) -> SqlResult<i64> {
        let (compiled, rows) = self.first_of(query, bound, types, 1).await?;
        // All regions can read it in the range's descriptor.
        let plan = &compiled.plan;
        if !plan.lookups.views.is_empty()
            || plan.access.iter().any(|a| matches!(a.object, AccessObject::Table(_)))
        {
            return Err(SqlError::unsupported("WITH EXPIRATION cannot read a table or a view")
                .with_hint("Give a time, such as now() + interval '1 day'."));
        }

        let now_micros = (self.services.db.clock().now().wall_ns / 1_000) as i64 - POSTGRES_EPOCH_MICROS;
        match rows.first().and_then(|row| row.first()) {
            Some(Datum::Timestamptz(micros)) if *micros > now_micros => Ok((*micros).min(FOR_EVER_MICROS)),
            _ => Err(SqlError::new(
                SqlState::INVALID_PARAMETER_VALUE,
                "WITH EXPIRATION needs a time in the future",
            )
            .with_hint("UNSPLIT AT ends a split now.")),
        }
    }

    /// The tables of a group that can be cut now.
    fn unchanged_members(
        &self,
        catalog: &SessionCatalog,
        table: &TableDescriptor,
    ) -> SqlResult<Vec<cuts::Member>> {
        let Some(group) = table.group() else { return Ok(Vec::new()) };
        let tables = catalog.snapshot.tables(table.database_id).map(|(id, table)| (id, &**table));
        cuts::members(tables.filter(|(id, _)| !self.txn.schema.has_changed(*id)), &group)
    }

    /// Changes the table of each call, all or none. Returns a row for each.
    ///
    /// # Errors
    /// For the client, or for a retry.
    pub(crate) async fn call_citus(
        &mut self,
        call: &CitusCall,
        (bound, types): (&Bound, &[SqlType]),
        mode: Mode,
    ) -> SqlResult<Vec<Vec<Datum>>> {
        let (compiled, rows) = self.first_of(&call.query, bound, types, CALLS_MAX).await?;
        if rows.len() > CALLS_MAX {
            let text = match call.function {
                CitusFunction::Tenant(_) | CitusFunction::Rebalance(_) => {
                    format!("one statement can make at most {CALLS_MAX} such calls")
                }
                _ => format!("one statement can distribute at most {CALLS_MAX} tables"),
            };
            return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, text));
        }
        let results = match call.function {
            CitusFunction::Tenant(function) => {
                Some(Box::pin(self.change_tenants(function, &compiled, &rows)).await?)
            }
            CitusFunction::Rebalance(function) => {
                Some(Box::pin(self.call_rebalancer(function, &rows)).await?)
            }
            _ => None,
        };
        if let Some(results) = results {
            if mode.autocommit {
                self.commit().await?;
            }
            return Ok(results.into_iter().map(|result| vec![result]).collect());
        }

        let setting = self.shared.settings.lock().get(SHARD_COUNT_SETTING);
        let change = |row: &Vec<Datum>| change_of(call.function, row, setting.as_deref());
        let changes = rows.iter().map(change).collect::<SqlResult<Vec<Ddl>>>()?;

        // A change that is alone may leave its rows to a job after the commit. Several must not.
        let block = self.txn.block;
        if changes.len() > 1 && block == Block::None {
            self.txn.block = Block::Implicit;
        }
        let text = &bound.prepared.statement.text;
        let before = self.mark_steps();
        let changed = Box::pin(self.change_tables(&changes, text)).await;
        self.txn.block = block;
        self.end_steps(before, changed)?;

        if mode.autocommit {
            self.commit().await?;
        }
        Ok(vec![vec![Datum::Void]; changes.len()])
    }

    /// EXPLAIN of a call that changes a table; `None`: it is of another function.
    ///
    /// # Errors
    /// For the client.
    pub(crate) async fn forecast_call(
        &mut self,
        call: &CitusCall,
        bound: &Bound,
        types: &[SqlType],
    ) -> SqlResult<Option<(Vec<String>, Option<MovePlan>)>> {
        if matches!(call.function, CitusFunction::Tenant(_) | CitusFunction::Rebalance(_)) {
            return Ok(None);
        }

        // The arguments must be computed, and EXPLAIN must change nothing.
        let prepared = Prepared::new(Arc::new(call.query.clone()), types.iter().copied().map(Some).collect());
        let (_, choice) = self.planned(&prepared, None, None).await?;
        if !choice.planned.compiled.plan.read_only {
            return Err(SqlError::unsupported(
                "EXPLAIN of a call whose arguments are volatile, or write or lock rows, is not supported",
            )
            .with_hint("Compute the arguments first, and give their values."));
        }

        let (_, rows) = self.first_of(&call.query, bound, types, 1).await?;
        let [arguments] = &rows[..] else {
            return Err(SqlError::unsupported(
                "EXPLAIN of a change of no table or of several is not supported",
            )
            .with_hint("Explain the call for each table by itself."));
        };

        let setting = self.shared.settings.lock().get(SHARD_COUNT_SETTING);
        let ddl = change_of(call.function, arguments, setting.as_deref())?;
        let (catalog, ()) = self.look_up(None, |catalog| schema::look_ahead(&ddl, catalog)).await?;
        self.forecast(&catalog, &bound.prepared.statement.text, &ddl).await.map(Some)
    }

    async fn change_tables(&mut self, changes: &[Ddl], text: &Arc<str>) -> SqlResult<()> {
        for ddl in changes {
            let (catalog, ()) = self.look_up(None, |catalog| schema::look_ahead(ddl, catalog)).await?;
            self.use_ddl(ddl, &catalog).await?;
            self.ddl(&catalog, text, ddl).await?;
        }
        Ok(())
    }

    /// The rows of a query within a statement. It stops when it has more than `rows_max`.
    async fn first_of(
        &mut self,
        query: &Statement,
        bound: &Bound,
        types: &[SqlType],
        rows_max: usize,
    ) -> SqlResult<(Arc<Compiled>, Vec<Vec<Datum>>)> {
        let prepared = Prepared::new(Arc::new(query.clone()), types.iter().copied().map(Some).collect());
        let (catalog, choice) = self.planned(&prepared, None, None).await?;
        let compiled = choice.planned.compiled.clone();
        let allowed = catalog.allow(compiled.clone())?;
        if let Some(error) = &compiled.plan.failure {
            return Err(error.clone().into());
        }
        let (PlanKind::Query(rel), CompiledKind::Query(reader)) = (&compiled.plan.kind, &compiled.kind)
        else {
            return Err(SqlError::internal("a query was planned as something else"));
        };
        if self.txn.schema.has_changes() {
            Box::pin(self.hold_altered(&compiled.plan, &catalog.snapshot)).await?;
        }

        let (bound, ctx) = (Bound { prepared, ..bound.clone() }, self.eval_context());
        let token = CancellationToken::new();
        let _ends_query = token.clone().drop_guard();
        let mut source = self.open(&allowed, rel, reader, &bound, &catalog, &ctx, &token).await?;
        let mut rows = Vec::new();
        while rows.len() <= rows_max
            && let Some(batch) = self.next_rows(&mut source).await?
        {
            rows.extend(batch);
        }
        self.loading.wanted.lacks.check()?;
        Ok((compiled.clone(), rows))
    }
}

/// The text by which the jobs of a statement are known. They lie in the system domicile, where no boundary of a range may.
pub(crate) fn description(ddl: &Ddl, text: &Arc<str>) -> Arc<str> {
    let layout = match ddl {
        Ddl::CreateTable(create) => &create.layout.primary,
        Ddl::CreateIndex(create) => &create.layout,
        _ => return text.clone(),
    };
    if layout.split_at.is_empty() { text.clone() } else { without_literals(text).into() }
}

fn target(
    catalog: &SessionCatalog,
    split: &Split,
) -> SqlResult<(u32, Arc<TableDescriptor>, IndexDescriptor)> {
    let name = &split.relation;
    let refuse = |state, text: String| SqlError::new(state, text).with_position(name.at);
    let (id, table, index_id) = match catalog.relation(name.schema.as_deref(), &name.name) {
        Some(Relation::Table(table)) => (table.id, table.descriptor.clone(), table.descriptor.primary.id),
        Some(_) => {
            return Err(refuse(SqlState::WRONG_OBJECT_TYPE, format!("\"{name}\" is not a table or index")));
        }
        None => catalog.find_index(name)?.ok_or_else(|| {
            refuse(SqlState::UNDEFINED_TABLE, format!("relation \"{name}\" does not exist"))
        })?,
    };

    let index = match &split.index {
        Some(wanted) => table.all_indexes().find(|index| index.is_named() && index.name == *wanted),
        None => table.index(index_id),
    };
    let missing = || format!("index \"{}\" does not exist", split.index.as_deref().unwrap_or_default());
    let index = index.cloned().ok_or_else(|| refuse(SqlState::UNDEFINED_OBJECT, missing()))?;
    Ok((id, table, index))
}

/// A boundary lies on the disks of its range's region, so values of rows may become one only where these rows live.
pub(crate) fn check_residency(
    catalog: &SessionCatalog,
    plan: &Plan,
    index: &IndexDescriptor,
    what: &str,
) -> SqlResult<()> {
    if !catalog.snapshot.database_by_id(catalog.database_id).is_some_and(|database| database.restricted) {
        return Ok(());
    }
    if let Some(view) =
        plan.lookups.views.iter().find_map(|(_, name)| tables::residency::view_of_values(name))
    {
        let text = format!(
            "{what} could take values of {view} to another region, which PLACEMENT RESTRICTED forbids"
        );
        return Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, text)
            .with_hint("Name the places by VALUES, or select them from the table itself."));
    }

    for access in &plan.access {
        let AccessObject::Table(id) = access.object else { continue };
        let Some(source) = catalog.snapshot.table(id).map(|table| table.descriptor) else { continue };
        let stays = index.partitions.is_empty() && source.primary.domiciles() == index.domiciles();
        if !stays && source.locality.kind != LocalityKind::Global as i32 {
            let text = format!(
                "{what} could take values of table \"{}\" to another region, which PLACEMENT RESTRICTED forbids",
                source.name
            );
            return Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, text)
                .with_hint("Name the places by VALUES, or compute them without reading that table."));
        }
    }
    Ok(())
}

/// The change that a call with these arguments stands for. `setting`: the session's number of shards.
fn change_of(function: CitusFunction, arguments: &[Datum], setting: Option<&str>) -> SqlResult<Ddl> {
    let text = |at: usize| arguments.get(at).and_then(Datum::as_str);
    let required = |at: usize, name: &str| {
        text(at).ok_or_else(|| {
            SqlError::new(SqlState::NULL_VALUE_NOT_ALLOWED, format!("{name} must not be null"))
        })
    };
    let name = relation_name(required(0, "table_name")?)?;

    let distribution = match function {
        CitusFunction::CreateDistributedTable => {
            if let Some(other) = text(2).filter(|kind| *kind != "hash") {
                return Err(SqlError::unsupported(format!("distribution type \"{other}\" is not supported"))
                    .with_hint(
                        "Use 'hash'. A table that is not distributed is cut into ranges of its primary key.",
                    ));
            }
            let colocation = colocation(text(3).unwrap_or("default"))?;
            let setting =
                setting.filter(|value| !value.is_empty() && !matches!(colocation, Colocation::With(_)));
            let shard_count = match arguments.get(4) {
                Some(Datum::Int4(count)) => Some(*count),
                _ => setting.map(shard_count).transpose()?,
            };
            Distribution::ByColumn {
                column: required(1, "distribution_column")?.to_owned(),
                colocation,
                shard_count,
            }
        }
        CitusFunction::CreateReferenceTable => Distribution::Reference,
        CitusFunction::Tenant(_) | CitusFunction::Rebalance(_) => {
            return Err(SqlError::internal("this function changes no table"));
        }
        CitusFunction::UndistributeTable if matches!(arguments.get(1), Some(Datum::Bool(true))) => {
            return Err(SqlError::unsupported("cascade_via_foreign_keys is not supported")
                .with_hint("Foreign keys hold between any tables, so undistribute each table by itself."));
        }
        CitusFunction::UndistributeTable => Distribution::None,
        CitusFunction::AlterDistributedTable => return reshard_of(name, arguments),
    };
    Ok(Ddl::AlterTable { name, if_exists: false, actions: vec![AlterTable::Distribute(distribution)] })
}

/// The statement that a call of `alter_distributed_table` stands for.
fn reshard_of(name: ObjectName, arguments: &[Datum]) -> SqlResult<Ddl> {
    let text = |at: usize| arguments.get(at).and_then(Datum::as_str);
    let flag = |at: usize| arguments.get(at).and_then(Datum::as_bool);
    let wanted = NewDistribution {
        column: text(1).map(str::to_owned),
        shard_count: if let Some(Datum::Int4(count)) = arguments.get(2) { Some(*count) } else { None },
        colocation: text(3).map(colocation).transpose()?,
        cascades: flag(4),
    };

    let goal = match text(5) {
        None => Pace::THROUGH.goal,
        Some(stage) => Pace::goal_before(stage).ok_or_else(|| {
            let text = format!("invalid value for parameter \"rest_before\": \"{stage}\"");
            SqlError::new(SqlState::INVALID_PARAMETER_VALUE, text).with_hint("It is 'switch' or 'complete'.")
        })?,
    };
    Ok(Ddl::Reshard(Box::new(ReshardStatement {
        target: ReshardTarget::Table { name, if_exists: false },
        action: ReshardAction::To(WantedKey::Distribution(wanted)),
        pace: Pace { goal, is_detached: flag(6) == Some(true) },
    })))
}

fn colocation(argument: &str) -> SqlResult<Colocation> {
    Ok(match argument {
        word if word.eq_ignore_ascii_case("default") => Colocation::Default,
        word if word.eq_ignore_ascii_case("none") => Colocation::None,
        other => Colocation::With(relation_name(other)?),
    })
}

fn shard_count(setting: &str) -> SqlResult<i32> {
    setting.parse().map_err(|_| {
        let text = format!("invalid value for parameter \"{SHARD_COUNT_SETTING}\": \"{setting}\"");
        SqlError::new(SqlState::INVALID_PARAMETER_VALUE, text)
    })
}

pub(crate) fn relation_name(text: &str) -> SqlResult<ObjectName> {
    let mut parts = tables::names::split_name(text)?;
    let (name, schema, database) = (parts.pop().unwrap_or_default(), parts.pop(), parts.pop());
    if !parts.is_empty() {
        let text = format!("improper relation name (too many dotted names): {text}");
        return Err(SqlError::new(SqlState::SYNTAX_ERROR, text));
    }
    Ok(ObjectName { database, schema, name, at: 1, only: false })
}

/// The columns of the result of SPLIT AT, of which UNSPLIT has the first two.
pub(crate) fn split_columns(split: &Split) -> &'static [(&'static str, TypeId)] {
    const COLUMNS: &[(&str, TypeId)] =
        &[("key", TypeId::BYTEA), ("pretty", TypeId::TEXT), ("split_enforced_until", TypeId::TIMESTAMP)];
    if split.verb == SplitVerb::Unsplit { &COLUMNS[..2] } else { COLUMNS }
}
