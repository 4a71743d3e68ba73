//! Where sequences stand. As in PostgreSQL, that is of the present and not of the transaction's snapshot.

use super::definition::{Rows, row};
use super::{ClusterInfo, names, relations};
use catalog::SequenceDescriptor;
use catalog::descriptor::privilege::{SELECT, USAGE};
use datum::Datum;
use tables::SessionCatalog;
use tables::query::QueryError;
use tables::sequence;

/// Counters that are read at the same time.
const READS_MAX: usize = 32;

/// `last_value` and `is_called`.
async fn position(
    cluster: &dyn ClusterInfo,
    catalog: &SessionCatalog,
    id: u32,
    descriptor: &SequenceDescriptor,
) -> Result<(i64, bool), QueryError> {
    let counter = cluster.counter(sequence::key(id, descriptor)).await?;
    Ok(match catalog.session() {
        Some(session) => session.sequences().lock().position(id, descriptor, counter),
        None => sequence::position(descriptor, counter.as_deref()),
    })
}

/// The row of a sequence that is read as a table.
pub async fn as_table(
    cluster: &dyn ClusterInfo,
    catalog: &SessionCatalog,
    id: &str,
) -> Result<Vec<Datum>, QueryError> {
    let found = id.parse().ok().and_then(|id| Some((id, catalog.snapshot.sequence(id)?.1)));
    let (id, descriptor) = found.ok_or_else(|| QueryError::Internal(format!("no sequence {id}")))?;

    let (last_value, is_called) = position(cluster, catalog, id, descriptor).await?;
    Ok(vec![Datum::Int8(last_value), Datum::Int8(0), Datum::Bool(is_called)])
}

pub async fn pg_sequences(
    rows: &mut Rows<'_>,
    cluster: &dyn ClusterInfo,
    catalog: &SessionCatalog,
) -> Result<(), QueryError> {
    let all: Vec<_> = rows.selected.sequences(catalog).collect();
    for some in all.chunks(READS_MAX) {
        let reads: Vec<_> = some.iter().map(|(id, s)| position(cluster, catalog, *id, s)).collect();
        let positions = futures::future::try_join_all(reads).await?;

        for ((id, s), (last_value, is_called)) in some.iter().zip(positions) {
            let is_shown = is_called && catalog.allow_sequence(*id, USAGE | SELECT).is_ok();
            row!(rows, {
                schemaname: catalog.snapshot.schema_name(s.schema_id), sequencename: &s.name,
                sequenceowner: names::role_name(&catalog.snapshot, s.owner), data_type: relations::sequence_type(s),
                start_value: s.start, min_value: s.min, max_value: s.max, increment_by: s.increment, cycle: s.cycle,
                cache_size: s.cache, last_value: is_shown.then_some(last_value),
            });
        }
    }
    Ok(())
}
