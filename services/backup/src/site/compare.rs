//! Checks the restored rows of a domicile: against their own indexes and constraints, and against the rows that were backed up. Only
//! names and counts leave the region.

use super::stored::{Stored, is_built};
use super::write::split_at;
use crate::context::Context;
use crate::failure::without_values;
use crate::order::{Answer, Check, Order, Part};
use crate::transplant::Transplant;
use futures::{StreamExt, stream};
use kv::reply::Row;
use kv::{DomicileId, Span, Timestamp, key};
use runtime::background::Class;
use schema::{Finding, Report};
use sha2::{Digest, Sha256};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tables::error::{SqlError, SqlResult};
use tokio_util::task::AbortOnDropHandle;
use txn::{Db, ScanOptions, TxnOptions};

const PROBLEMS_MAX: usize = 5;
/// The check of one table computes and waits for its next page in turn, so it leaves cores idle.
const TABLES_AT_ONCE: usize = 3;
const PAGE_BYTES: u64 = 1 << 20;

/// The number of entries and the sum of their hashes, by the id of the restored table.
type Sums = BTreeMap<u32, (u64, u128)>;

pub async fn check(cx: &Context, order: &Order, asked: &Check, report: &Report) -> SqlResult<Answer> {
    let unpublished = match &asked.unpublished {
        Some(part) => Stored::open(cx, order, part.moment).await?.transplant(part).await?.1,
        None => Arc::default(),
    };
    cx.db.clock().reach(asked.at).await;
    let checked = async {
        let (db, domicile, at) = (cx.db.clone(), DomicileId(asked.domicile_id), asked.at);
        let begin = move |id: u32| {
            AbortOnDropHandle::new(tokio::spawn(check_table(
                db.clone(),
                id,
                domicile,
                at,
                unpublished.clone(),
            )))
        };
        let mut checks = stream::iter(asked.table_ids.clone()).map(begin).buffer_unordered(TABLES_AT_ONCE);

        let mut answer = Answer::default();
        while let Some(findings) = checks.next().await {
            let findings = findings.map_err(SqlError::internal)??;
            report.advance(findings.first().map_or(0, |rows| rows.checked));
            for finding in findings {
                let Finding { name, kind, missing, dangling, wrong, duplicate, violating, .. } = finding;
                answer.violations += violating;
                if missing + dangling + wrong + duplicate > 0 && answer.problems.len() < PROBLEMS_MAX {
                    answer.problems.push(format!(
                        "{kind} \"{name}\" has {missing} missing, {dangling} dangling, {wrong} wrong and {duplicate} duplicate entries"
                    ));
                }
            }
        }
        Ok::<_, SqlError>(answer)
    };
    txn::history::keep(&cx.db, asked.at, Box::pin(checked)).await
}

async fn check_table(
    db: Db,
    id: u32,
    domicile: DomicileId,
    at: Timestamp,
    unpublished: Arc<Transplant>,
) -> SqlResult<Vec<Finding>> {
    let findings = schema::check_here(&db, id, domicile, at, &unpublished.descriptors).await;
    findings.map_err(|error| without_values("the check", id, error))
}

/// The originals are read by plain scans, so that no fault of the read of changes can hide on both sides.
pub async fn compare(cx: &Context, order: &Order, part: &Part, report: &Report) -> SqlResult<Answer> {
    let old = DomicileId(part.domicile_id);
    if cx.db.get(key::domicile_row(old)).await?.is_none() {
        return Ok(Answer { is_collected: true, ..Default::default() });
    }
    let _turn = cx.turn_at(&order.site).await;
    let stored = Stored::open(cx, order, part.moment).await?;
    let transplant = stored.transplant(part).await?.1;
    let new = part
        .destination
        .domiciles
        .get(&old.0)
        .ok_or_else(|| SqlError::internal("a domicile without its new one"))?;

    let tables = transplant.descriptors.iter().filter(|own| own.table().is_some());
    let mut spans: Vec<Span> = tables.map(|own| key::table_span(DomicileId(*new), own.id)).collect();

    // An index that the restore has built is checked against its rows already, and the original may encode the same values otherwise.
    let (stack, mut copied) = (stored.stack(old).await?, Vec::new());
    for span in transplant.spans(old) {
        match transplant.secondary_index(&span).filter(|_| is_built(&transplant, &stack, &span, part.moment))
        {
            Some((table_id, index_id)) => {
                let built = key::index_span(DomicileId(*new), table_id, index_id);
                spans = [split_at(spans.clone(), &built.start).0, split_at(spans, &built.end).1].concat();
            }
            None => copied.push(span),
        }
    }

    let originals = sums(cx, copied, part.moment, Some(transplant.clone()), report).await?;
    cx.db.clock().reach(part.at).await;
    let restored = sums(cx, spans, part.at, None, report).await?;

    let ids: BTreeSet<u32> = originals.keys().chain(restored.keys()).copied().collect();
    let problem = |id: u32| {
        let table = transplant.table(id);
        let [before, after] =
            [&originals, &restored].map(|sums| sums.get(&id).map_or(0, |(count, _)| *count));
        let name = table.map_or("", |table| table.name.as_str());
        format!("table \"{name}\" differs from its original, with {after} entries against {before}")
    };
    let differing = ids.into_iter().filter(|id| originals.get(id) != restored.get(id));
    Ok(Answer { problems: differing.take(PROBLEMS_MAX).map(problem).collect(), ..Default::default() })
}

/// With a `transplant` the rows count as they would be restored.
async fn sums(
    cx: &Context,
    spans: Vec<Span>,
    at: Timestamp,
    transplant: Option<Arc<Transplant>>,
    report: &Report,
) -> SqlResult<Sums> {
    let options = TxnOptions {
        name: "verify backup".to_owned(),
        start: Some(at),
        is_background: true,
        ..Default::default()
    };
    let (reader, mut sums) = (cx.db.begin(options), Sums::new());
    for span in spans {
        let mut unread = Some(span);
        while let Some(span) = unread {
            let page = reader.scan(span, ScanOptions { bytes_max: PAGE_BYTES, ..Default::default() }).await?;
            report.advance(page.rows.len() as u64);
            unread = page.resume;

            let (rows, transplant) = (page.rows, transplant.clone());
            sums = Class::Background.run(move || add(sums, rows, transplant.as_deref())).await?;
        }
    }
    Ok(sums)
}

fn add(mut sums: Sums, rows: Vec<Row>, transplant: Option<&Transplant>) -> SqlResult<Sums> {
    for row in rows {
        let restored = match transplant {
            Some(transplant) => transplant.row(&row.key, &row.value)?,
            None => Some((row.key, row.value)),
        };
        let Some((key, value)) = restored else { continue };

        let digest = Sha256::new()
            .chain_update((key.len() as u64).to_be_bytes())
            .chain_update(&key)
            .chain_update(&value)
            .finalize();
        let hash = digest.iter().take(16).fold(0u128, |hash, byte| (hash << 8) | u128::from(*byte));
        let (count, sum) =
            sums.entry(key::split_prefix(&key).map_or(0, |(_, table_id, _, _)| table_id)).or_default();
        (*count, *sum) = (*count + 1, sum.wrapping_add(hash));
        runtime::background::step();
    }
    Ok(sums)
}
