//! SPLIT AT and UNSPLIT. They act at once, except on a table that the transaction has changed: its commit decides which indexes exist.

use super::context::AdminContext;
use super::distribute::Arguments;
use super::split_targets::{SplitPoint, Target};
use crate::session::shared::POSTGRES_EPOCH_MICROS;
use catalog::row::IndexCodec;
use datum::{Datum, TypeId};
use kv::{Key, Span, Timestamp};
use planner::parse::distribute::{Split, SplitVerb};
use planner::plan::AccessObject;
use schema::cuts::{self, CUTS_MAX, Member};
use std::collections::BTreeSet;
use tables::{SessionCatalog, SqlError, SqlResult, SqlState};

/// CockroachDB shows this time for a split that never expires: 2262-04-11 23:47:16.854776.
const FOR_EVER_MICROS: i64 = 8_276_687_236_854_776;

/// The checked work on one index.
struct IndexSplit {
    codec: IndexCodec,
    keys: BTreeSet<Key>,
    waits_for_commit: bool,
    /// The tables of its colocation group, which get the same split points.
    colocated: Vec<Member>,
}

pub(crate) fn command_name(split: &Split) -> &'static str {
    if split.verb == SplitVerb::Unsplit { "UNSPLIT" } else { "SPLIT AT" }
}

/// The columns of the result of SPLIT AT, of which UNSPLIT has the first two.
pub(crate) fn result_columns(split: &Split) -> &'static [(&'static str, TypeId)] {
    const COLUMNS: &[(&str, TypeId)] =
        &[("key", TypeId::BYTEA), ("pretty", TypeId::TEXT), ("split_enforced_until", TypeId::TIMESTAMP)];
    if split.verb == SplitVerb::Unsplit { &COLUMNS[..2] } else { COLUMNS }
}

/// Returns a row for each split point. All indexes are checked before the first is changed.
///
/// # Errors
/// For the client.
pub(crate) async fn execute(
    admin: &mut AdminContext<'_>,
    catalog: &SessionCatalog,
    split: &Split,
    points: Option<&Arguments>,
    expiration: Option<&Arguments>,
) -> SqlResult<Vec<Vec<Datum>>> {
    let (indexes, mut rows) = prepare(admin, catalog, split, points)?;
    catalog.snapshot.check_answered()?;

    let until_cold = cuts::until_cold(catalog.snapshot.cluster_version);
    if until_cold.is_none() && (split.verb == SplitVerb::Unsplit || expiration.is_some()) {
        let what = if split.verb == SplitVerb::Unsplit { "UNSPLIT" } else { "WITH EXPIRATION" };
        let text = format!("{what} has no effect before the upgrade is finished");
        admin.notices.push(SqlError::warning(SqlState::WARNING, text));
    }
    if split.verb == SplitVerb::Unsplit {
        if until_cold.is_some() {
            for index in indexes {
                unsplit(admin, &index.codec, points.is_some().then_some(index.keys)).await?;
            }
        }
        return Ok(rows);
    }

    let until_micros = match expiration.filter(|_| until_cold.is_some()) {
        Some(argument) => expiration_micros(argument, admin.now())?,
        None => FOR_EVER_MICROS,
    };
    let kept_until = (until_micros < FOR_EVER_MICROS)
        .then(|| Timestamp::new((until_micros + POSTGRES_EPOCH_MICROS).unsigned_abs() * 1_000, 0));
    if kept_until.is_some() && indexes.iter().any(|index| index.waits_for_commit) {
        let text = "WITH EXPIRATION is not supported for a table that this transaction has changed";
        return Err(SqlError::unsupported(text).with_hint("Commit first, and split the table then."));
    }

    for index in indexes {
        if index.waits_for_commit {
            admin.txn.schema.cuts.extend(index.keys);
        } else {
            cuts::split_until(&admin.services.db, &index.keys, kept_until).await?;
            cuts::align(&admin.services.db, &index.colocated, &index.keys, until_cold).await?;
        }
    }
    rows.iter_mut().for_each(|row| row.push(Datum::Timestamp(until_micros)));
    Ok(rows)
}

/// Encodes the split points. It also returns the key and the text of each, for the client.
fn prepare(
    admin: &mut AdminContext<'_>,
    catalog: &SessionCatalog,
    split: &Split,
    arguments: Option<&Arguments>,
) -> SqlResult<(Vec<IndexSplit>, Vec<Vec<Datum>>)> {
    let points = arguments.map(typed_rows).unwrap_or_default();
    let named = Target::named(catalog, split, &points)?;
    cuts::must_last(&catalog.snapshot, &named.table.descriptor, command_name(split))?;
    let targets = named.leaves(catalog, &admin.eval, &mut admin.notices)?;
    let point_count = points.len().max(targets.iter().map(|target| target.points.len()).sum());

    let (mut indexes, mut rows) = (Vec::new(), Vec::new());
    for Target { table, index, points } in targets {
        if let Some(arguments) = arguments {
            arguments.reads.check_boundaries(catalog, &index.domiciles(), command_name(split))?;
            admin.check_trigger_write(&table.descriptor.name, &index.domiciles())?;
        }
        if point_count > CUTS_MAX {
            let error = cuts::too_many_cuts();
            let hint = "A row without the partition key counts once for each partition. Split one partition at a time.";
            return Err(if table.descriptor.is_in_partition_tree() { error.with_hint(hint) } else { error });
        }

        let (codec, mut keys) = (IndexCodec::new(table.id, &table.descriptor, &index)?, BTreeSet::new());
        for point in points {
            let (eval, warnings) = (&admin.eval, &mut admin.notices);
            let point =
                cuts::with_shard_key(&catalog.snapshot, &table.descriptor, &index, point, eval, warnings);
            for cut in cuts::cuts_at(&codec, &point, &admin.eval)? {
                rows.push(vec![Datum::bytea(&cut.key), Datum::text(&cut.pretty)]);
                keys.insert(cut.key);
            }
        }

        let mut colocated = Vec::new();
        if let Some(group) = table.descriptor.group() {
            let tables = catalog.snapshot.tables(catalog.database_id).map(|(id, table)| (id, &**table));
            colocated = cuts::members(tables.filter(|(id, _)| !admin.txn.schema.has_changed(*id)), &group)?;
        }
        indexes.push(IndexSplit {
            codec,
            keys,
            waits_for_commit: admin.txn.schema.has_changed(table.id),
            colocated,
        });
    }
    Ok((indexes, rows))
}

fn typed_rows(arguments: &Arguments) -> Vec<SplitPoint> {
    let types = arguments.query.fields.iter().map(|field| field.ty.id);
    arguments.rows.iter().map(|row| row.iter().cloned().zip(types.clone()).collect()).collect()
}

/// Releases the `named` split points of an index, or else all but those between its buckets. This includes those that await the commit.
async fn unsplit(
    admin: &mut AdminContext<'_>,
    codec: &IndexCodec,
    named: Option<BTreeSet<Key>>,
) -> SqlResult<()> {
    let parts: Vec<Span> = codec.parts().iter().map(|part| Span::prefix(&part.prefix[..])).collect();
    let is_released = |key: &Key| match &named {
        Some(keys) => keys.contains(key),
        None => parts.iter().any(|part| part.contains(key)),
    };
    admin.txn.schema.cuts = admin.txn.schema.cuts.iter().filter(|key| !is_released(key)).cloned().collect();

    if let Some(keys) = named {
        return cuts::release(&admin.services.db, keys.into_iter().collect()).await;
    }
    for part in &parts {
        cuts::release_within(&admin.services.db, part, codec.columns_at() + 1).await?;
    }
    Ok(())
}

/// The time of WITH EXPIRATION since PostgreSQL's epoch, at most `FOR_EVER_MICROS`.
fn expiration_micros(argument: &Arguments, now: Timestamp) -> SqlResult<i64> {
    // All regions can read it in the range's descriptor.
    let plan = &argument.query.plan;
    if !plan.lookups.views.is_empty()
        || plan.access.iter().any(|a| matches!(a.object, AccessObject::Table(_)))
    {
        return Err(SqlError::unsupported("WITH EXPIRATION cannot read a table or a view")
            .with_hint("Give a time, such as now() + interval '1 day'."));
    }

    let now_micros = (now.wall_ns / 1_000) as i64 - POSTGRES_EPOCH_MICROS;
    match argument.rows.first().and_then(|row| row.first()) {
        Some(Datum::Timestamptz(micros)) if *micros > now_micros => Ok((*micros).min(FOR_EVER_MICROS)),
        _ => Err(SqlError::new(
            SqlState::INVALID_PARAMETER_VALUE,
            "WITH EXPIRATION needs a time in the future",
        )
        .with_hint("UNSPLIT AT ends a split now.")),
    }
}
