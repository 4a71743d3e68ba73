//! `pg_get_sequence_data`, by which pg_dump 18 reads the positions of all sequences in one query, and `pg_sequence_last_value`.
//!
//! A function cannot wait for a cell, so the session reads the sequences before the statement runs, and follows its own calls.

use crate::session::shared::SessionShared;
use catalog::descriptor::privilege::{SELECT, USAGE};
use datum::table_functions::SEQUENCE_DATA;
use datum::{Datum, DatumError, TypeId};
use planner::{Plan, VirtualTable};
use std::collections::BTreeMap;
use std::sync::Arc;
use tables::sequence::CACHE_DEFAULT;
use tables::snapshot::Object;
use tables::{SessionCatalog, SqlResult};

/// Sequences that are read at the same time.
const READS_MAX: usize = 32;

/// Keeps the positions that a plan may ask for: of the sequences that it names, or of all if it computes an argument.
///
/// # Errors
/// A sequence cannot be read.
pub(crate) async fn read_sequence_data(
    shared: &SessionShared,
    catalog: &Arc<SessionCatalog>,
    plan: &Plan,
) -> SqlResult<()> {
    if plan.lookups.views.iter().all(|(_, name)| name != SEQUENCE_DATA) {
        return Ok(());
    }

    let resolve = |name: &String| {
        name.parse().ok().or_else(|| catalog.virtuals.reg_in(catalog, TypeId::REGCLASS.0, name).ok()?)
    };
    let named: Vec<u32> = plan.lookups.names.iter().filter_map(resolve).collect();
    let ids: Vec<u32> = catalog
        .snapshot
        .in_database(catalog.database_id)
        .filter(|entry| matches!(entry.object, Object::Sequence(_)))
        .map(|entry| entry.id)
        .filter(|id| plan.lookups.by_rows || named.contains(id))
        .filter(|id| catalog.allow_sequence(*id, USAGE | SELECT).is_ok())
        .collect();

    let mut positions = BTreeMap::new();
    for some in ids.chunks(READS_MAX) {
        let reads: Vec<_> = some.iter().map(|id| position(catalog, *id)).collect();
        positions.extend(some.iter().copied().zip(futures::future::try_join_all(reads).await?));
    }
    // An enclosing statement may still ask for other sequences.
    let known = positions.into_iter().map(|(id, position)| (id, Some(position)));
    shared.others.lock().sequence_data.get_or_insert_default().extend(known);
    Ok(())
}

/// `last_value` and `is_called`.
async fn position(catalog: &Arc<SessionCatalog>, id: u32) -> SqlResult<[Datum; 2]> {
    let (name, pinned) = (id.to_string(), planner::plan::Pinned::default());
    let rows = catalog.virtuals.scan(VirtualTable::SEQUENCES, &name, &pinned, catalog).await?;
    Ok(match rows.first().map(Vec::as_slice) {
        Some([last_value, _, is_called]) => [last_value.clone(), is_called.clone()],
        _ => [Datum::Null, Datum::Null],
    })
}

impl SessionShared {
    /// The function's one row, as an array of records. It holds NULLs unless the argument is a sequence that the role may read.
    pub(crate) fn sequence_data(&self, args: &[Datum]) -> Result<Datum, DatumError> {
        let may_read = matches!(args, [Datum::Oid(id)] if self.catalog().allow_sequence(*id, SELECT).is_ok());
        let fields = self.kept_position(SEQUENCE_DATA, args)?.filter(|_| may_read);
        Ok(Datum::array(
            TypeId::RECORD,
            vec![Datum::Record(fields.unwrap_or([Datum::Null, Datum::Null]).into())],
        ))
    }

    /// NULL until a value has been allocated.
    pub(crate) fn sequence_last_value(&self, args: &[Datum]) -> Result<Datum, DatumError> {
        const NAME: &str = "pg_sequence_last_value";
        self.catalog().may_call(NAME, args)?;
        Ok(match self.kept_position(NAME, args)? {
            Some([last_value, Datum::Bool(true)]) => last_value,
            _ => Datum::Null,
        })
    }

    /// Updates the kept position after `setval`.
    pub(crate) fn note_position(&self, id: u32, last_value: i64, is_called: bool) {
        if let Some(kept) = self.others.lock().sequence_data.as_mut().and_then(|all| all.get_mut(&id)) {
            *kept = Some([Datum::Int8(last_value), Datum::Bool(is_called)]);
        }
    }

    /// Updates the kept position after `nextval`. With a cache, the value does not tell where the counter is.
    pub(crate) fn note_drawn(&self, id: u32, value: i64) {
        if self.others.lock().sequence_data.is_none() {
            return;
        }

        let catalog = self.catalog();
        let is_exact = catalog.snapshot.sequence(id).is_some_and(|(_, own)| own.cache <= CACHE_DEFAULT);
        if let Some(kept) = self.others.lock().sequence_data.as_mut().and_then(|all| all.get_mut(&id)) {
            *kept = is_exact.then_some([Datum::Int8(value), Datum::Bool(true)]);
        }
    }

    fn kept_position(&self, function: &str, args: &[Datum]) -> Result<Option<[Datum; 2]>, DatumError> {
        match (&self.others.lock().sequence_data, args) {
            (Some(positions), [Datum::Oid(id)]) => match positions.get(id) {
                Some(None) => Err(DatumError::FeatureNotSupported(format!(
                    "{function} cannot follow nextval of a sequence with CACHE; call it in a separate statement"
                ))),
                kept => Ok(kept.cloned().flatten()),
            },
            _ => Err(DatumError::FeatureNotSupported(format!("{function} can only be called in a query"))),
        }
    }
}
