//! Changes the tenants of a domicile, and lets its ranges follow. That happens in this router, or else as a remote task in a cell that may
//! know the domicile's keys.

use super::marks::{Marker, published, range_at};
use super::record::{self, Tenant, TenantValue, Tenants};
use super::spans::Groups;
use crate::cache::CatalogCache;
use crate::{cuts, rows};
use catalog::reserved::{tenants_lock_key, tenants_span};
use catalog::{DatabaseDescriptor, Feature};
use futures::future::BoxFuture;
use kv::request::WaitPolicy;
use kv::wishes::TenantWish;
use kv::{Bytes, DomicileId, Key, Span, Timestamp};
use prost::Message;
use std::collections::BTreeSet;
use tables::snapshot::Lack;
use tables::{SqlError, SqlResult, SqlState};
use txn::{Db, RemoteTask, ScanOptions, TxnOptions, Values};

/// Isolated tenants in one domicile. Each takes up to two ranges in each table of its group.
const TENANTS_MAX: usize = 1_000;

/// Its tags differ from those in the orders of other tasks.
#[derive(Clone, PartialEq, Message)]
struct Order {
    #[prost(uint32, tag = "890")]
    domicile_id: u32,
    #[prost(message, repeated, tag = "891")]
    changes: Vec<Change>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub enum Verb {
    Isolate = 0,
    /// Isolates too, and replaces the wishes.
    Place = 1,
    Release = 2,
    /// For somebody who may not take wishes away.
    ReleaseUnlessPlaced = 3,
}

#[derive(Clone, PartialEq, Message)]
pub struct Change {
    #[prost(enumeration = "Verb", tag = "1")]
    pub verb: i32,
    #[prost(uint32, tag = "2")]
    pub table_id: u32,
    #[prost(message, required, tag = "3")]
    pub value: TenantValue,
    #[prost(string, tag = "4")]
    pub class: String,
    #[prost(uint32, tag = "5")]
    pub voters: u32,
}

#[derive(Clone, PartialEq, Message)]
pub struct Outcome {
    /// Of the table's range that holds the tenant's first key.
    #[prost(uint64, tag = "1")]
    pub range_id: u64,
    /// It had a record before.
    #[prost(bool, tag = "2")]
    pub was_isolated: bool,
    /// And that had wishes.
    #[prost(bool, tag = "3")]
    pub was_placed: bool,
    /// No range of the domicile had to change.
    #[prost(bool, tag = "4")]
    pub was_complete: bool,
}

#[derive(Clone, PartialEq, Message)]
struct Answer {
    #[prost(message, repeated, tag = "1")]
    outcomes: Vec<Outcome>,
    /// The SQLSTATE of a failure. Its message could show a value.
    #[prost(string, optional, tag = "2")]
    failure: Option<String>,
}

/// Makes the changes in one domicile of a database, and gives an outcome for each. No rollback takes them back.
///
/// # Errors
/// For the client. The same call completes what this one has begun.
pub fn change<'a>(
    db: &'a Db,
    database: &'a DatabaseDescriptor,
    domicile: DomicileId,
    changes: Vec<Change>,
) -> BoxFuture<'a, SqlResult<Vec<Outcome>>> {
    Box::pin(async move {
        let carrier = db.begin(TxnOptions { name: "tenants".to_owned(), ..Default::default() });
        if !database.hides(domicile, carrier.gateway_region()) {
            return carry_out(db, domicile, &changes).await;
        }

        let work = Order { domicile_id: domicile.0, changes }.encode_to_vec().into();
        let answer = Box::pin(carrier.run_task(RemoteTask { domicile, work, writes: None })).await?;
        carrier.rollback().await;
        let answer = Answer::decode(answer).map_err(|error| {
            SqlError::internal(format!("the answer of a remote task is malformed: {error}"))
        })?;

        let Some(code) = &answer.failure else { return Ok(answer.outcomes) };
        let text = format!(
            "the tenants in region \"{}\" could not be changed",
            database.region_of(domicile).unwrap_or_default()
        );
        Err(SqlError::new(SqlState::from_code(code).unwrap_or(SqlState::INTERNAL_ERROR), text)
            .with_hint("A router in that region shows the reason."))
    })
}

/// Does a remote task in a cell. `None`: the task is of another kind.
pub async fn serve(db: &Db, task: Bytes) -> Option<Bytes> {
    let order = Order::decode(task).ok().filter(|order| order.domicile_id != 0)?;
    let answer = match carry_out(db, DomicileId(order.domicile_id), &order.changes).await {
        Ok(outcomes) => Answer { outcomes, failure: None },
        Err(error) => Answer { outcomes: Vec::new(), failure: Some(error.code().to_string()) },
    };
    Some(answer.encode_to_vec().into())
}

/// Isolates the tenants of their groups in tables that have joined one, or have a new shape. `tables` have their databases in front.
///
/// # Errors
/// A warning for the client.
pub async fn follow_tables(db: &Db, cache: &CatalogCache, tables: &[(u32, u32)]) -> SqlResult<()> {
    let followed = async {
        let mut seen = BTreeSet::new();
        for (database_id, id) in tables {
            let snapshot = cache.provide(&[Lack::Database(*database_id)]).await?;
            let found = snapshot.database_by_id(*database_id).cloned().zip(snapshot.table(*id));
            let Some((database, table)) = found.filter(|_| snapshot.cluster_version.allows(Feature::TENANTS))
            else {
                continue;
            };
            for domicile in table.descriptor.primary.domiciles() {
                if seen.insert(domicile) && has_tenants(db, domicile).await? {
                    change(db, &database, domicile, Vec::new()).await?;
                }
            }
        }
        Ok::<_, SqlError>(())
    };
    followed.await.map_err(|error| {
        SqlError::warning(
            SqlState::WARNING,
            "the change is committed, but not all tenants are isolated in its tables",
        )
        .with_detail(error.to_string())
        .with_hint("Call isolate_tenant_to_new_shard for one of them again, which completes all.")
    })
}

/// Takes the marks from the ranges of indexes that were erased, so that they can merge. The caller may know the domicile's keys.
///
/// # Errors
/// A range does not answer.
pub async fn follow_erased(db: &Db, domicile: DomicileId, spans: &[Span]) -> SqlResult<()> {
    if !has_tenants(db, domicile).await? {
        return Ok(());
    }

    let ranges = published(db, domicile).await?;
    if ranges
        .iter()
        .any(|range| range.tenant().is_some() && spans.iter().any(|span| span.overlaps(&range.span)))
    {
        carry_out(db, domicile, &[]).await?;
    }
    Ok(())
}

pub(super) async fn has_tenants(db: &Db, domicile: DomicileId) -> SqlResult<bool> {
    let first_key = ScanOptions { keys_max: 1, values: Values::None, ..Default::default() };
    Ok(!db.scan(tenants_span(domicile), first_key).await?.rows.is_empty())
}

fn carry_out<'a>(
    db: &'a Db,
    domicile: DomicileId,
    changes: &'a [Change],
) -> BoxFuture<'a, SqlResult<Vec<Outcome>>> {
    Box::pin(async move {
        // Two at once could mark a range by records that are outdated.
        let guard = db.begin(TxnOptions { name: "tenants".to_owned(), ..Default::default() });
        guard.await_release_at_end();
        guard.get_for_update(tenants_lock_key(domicile), WaitPolicy::Block).await?;
        let outcomes = change_alone(db, domicile, changes).await;
        guard.rollback().await;
        outcomes
    })
}

async fn change_alone(db: &Db, domicile: DomicileId, changes: &[Change]) -> SqlResult<Vec<Outcome>> {
    // The descriptors are no older than the records, or a record would go for a table that seems to be missing.
    let before = record::read(&db.begin(Default::default()), domicile).await?;
    let groups = Groups::new(&rows::read_all(&db.begin(Default::default())).await?, domicile)?;

    let mut tenants = before.clone();
    let edited =
        changes.iter().map(|change| edit(&mut tenants, &groups, change)).collect::<SqlResult<Vec<_>>>()?;
    let marks = groups.marks(&mut tenants);
    if tenants.len() > TENANTS_MAX {
        let text = format!(
            "a domicile has at most {TENANTS_MAX} isolated tenants, and this would make {}",
            tenants.len()
        );
        return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, text)
            .with_hint("meridian_release_tenant ends an isolation."));
    }
    record::write(db, domicile, &before, &tenants).await?;

    let was_complete = !Marker::new(db, &marks).apply(domicile).await?;
    if !was_complete {
        let starts: BTreeSet<Key> = marks.keys().cloned().collect();
        for members in groups.with_tenants(&tenants)? {
            // It only saves time, and reaches into other regions.
            if let Err(error) = cuts::align(db, &members, &starts, Some(Timestamp::ZERO)).await {
                tracing::info!(code = %error.code(), "the tables of a tenant's group are not cut alike yet");
            }
        }
    }

    let mut outcomes = Vec::with_capacity(edited.len());
    for (start, outcome) in edited {
        outcomes.push(Outcome { range_id: range_at(db, start).await?.range_id, was_complete, ..outcome });
    }
    Ok(outcomes)
}

/// Returns where the tenant's keys begin in the table of the change, and what its record was.
fn edit(tenants: &mut Tenants, groups: &Groups, change: &Change) -> SqlResult<(Key, Outcome)> {
    let number = tenants.keys().next_back().map_or(1, |last| last + 1);
    let wish = TenantWish { number, class: change.class.clone(), voters: change.voters };
    let columns =
        groups.column_of(change.table_id).map(|column| (change.table_id, column)).into_iter().collect();
    let new = Tenant { wish, value: change.value.clone(), columns };
    let start = groups.start_in(&new, change.table_id).ok_or_else(|| {
        SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, "the table has left its group meanwhile")
    })?;

    // Two records have the same keys once their groups have become one.
    let is_same = |old: &Tenant| groups.start_in(old, change.table_id).as_ref() == Some(&start);
    let same: Vec<u64> = tenants.iter().filter(|(_, old)| is_same(old)).map(|(number, _)| *number).collect();
    let was_placed =
        same.iter().map(|number| &tenants[number].wish).any(|wish| !wish.class.is_empty() || wish.voters > 0);

    match change.verb() {
        Verb::Isolate | Verb::Place if same.is_empty() => {
            tenants.insert(number, new);
        }
        Verb::Isolate => {}
        Verb::Place => {
            for (_, old) in tenants.iter_mut().filter(|(number, _)| same.contains(number)) {
                old.wish = TenantWish { number: old.wish.number, ..new.wish.clone() };
            }
        }
        Verb::ReleaseUnlessPlaced if was_placed => {}
        Verb::Release | Verb::ReleaseUnlessPlaced => tenants.retain(|number, _| !same.contains(number)),
    }
    Ok((start, Outcome { was_isolated: !same.is_empty(), was_placed, ..Default::default() }))
}
