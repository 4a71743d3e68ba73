//! Searches what the state store and the log can read.

use super::found::{Audit, Place};
use super::pace::{Pace, SEEK_BYTES};
use super::sightings::Sightings;
use crate::{
    cleared::{self, gaps},
    replica::{
        install,
        state::{self, LocalState},
    },
    seam::{LogStore, StateReader, StoreError},
};
use kv::{DomicileId, RangeId, Span, StoreId, command::Keyspace, key};
use std::collections::{BTreeMap, BTreeSet};

/// Keys of one domicile that are counted outside of its replicas.
const KEYS_MAX: u64 = 10_000;
const LOG_READ_BYTES: usize = 1 << 20;

/// The parts of the keyspace that something on this store accounts for.
type Claims = Vec<(Span, Place)>;

/// `state` must be a snapshot, or a replica that comes or goes meanwhile would look like stray keys.
///
/// # Errors
/// The store failed, or the search was given up.
pub(crate) fn search_stores(
    store: StoreId,
    state: &dyn StateReader,
    log: &dyn LogStore,
    forbidden: &BTreeSet<DomicileId>,
    pace: &mut Pace<'_>,
) -> Result<Audit, StoreError> {
    let ranges = LocalState::list(state)?;
    let mut claims = replicas(store, state, &ranges, pace)?;
    claims.extend(snapshots(state)?);
    // The record of a cleared span holds range boundaries, and can outlast its replica by a moment.
    claims.extend(cleared::list(state)?.into_iter().map(|span| (span, Place::DepartingReplica)));

    let mut audit = Audit::default();
    let mut claimed: BTreeMap<DomicileId, Vec<Span>> = forbidden.iter().map(|id| (*id, Vec::new())).collect();
    for (span, place) in claims {
        let domicile = key::domicile_of(&span.start)?;
        if let Some(spans) = claimed.get_mut(&domicile) {
            audit.add(domicile, place, 1);
            spans.push(span);
        }
    }
    for (domicile, spans) in claimed {
        let gaps = gaps(key::domicile_span(domicile), spans);
        audit.add(domicile, Place::Store, count_keys(state, &gaps, pace)?);
    }

    for group in log.groups().into_iter().filter(|group| ranges.binary_search(group).is_err()) {
        for domicile in domiciles_in_log(log, group, pace)?.intersection(forbidden) {
            audit.add(*domicile, Place::Log, 1);
        }
    }
    Ok(audit)
}

fn advance(pace: &mut Pace<'_>, bytes: usize) -> Result<(), StoreError> {
    pace.advance(bytes).map_err(|error| StoreError::Refused(error.to_string()))
}

fn replicas(
    store: StoreId,
    state: &dyn StateReader,
    ranges: &[RangeId],
    pace: &mut Pace<'_>,
) -> Result<Claims, StoreError> {
    let mut claims = Claims::new();
    for range in ranges {
        advance(pace, SEEK_BYTES)?;
        let Some(descriptor) = state::descriptor(state, *range)? else { continue };
        let departs = descriptor.replica_on(store).is_none_or(|own| own.goes());
        claims.push((descriptor.span, if departs { Place::DepartingReplica } else { Place::Replica }));
    }

    for (range, _) in state::tombstones(state)? {
        advance(pace, SEEK_BYTES)?;
        claims.extend(install::uncleared(state, range)?.map(|span| (span, Place::DepartingReplica)));
    }
    Ok(claims)
}

/// It reads the first part of each. That is the head, unless the snapshot is just being discarded.
fn snapshots(state: &dyn StateReader) -> Result<Claims, StoreError> {
    let (mut claims, mut rest) = (Claims::new(), Span::prefix(install::STAGED));
    while let Some((stored_key, value)) = state.first(Keyspace::Store, &rest.start, &rest.end)? {
        let Some((range, part)) = install::staged_part(&stored_key) else {
            return Err(StoreError::Corrupt("a part of a snapshot has no range".to_owned()));
        };
        if part == 0 {
            claims.push((LocalState::decode_head(value)?.descriptor.span, Place::Snapshot));
        }
        rest.start = install::staged_span(range).1.into();
    }
    Ok(claims)
}

fn count_keys(state: &dyn StateReader, spans: &[Span], pace: &mut Pace<'_>) -> Result<u64, StoreError> {
    let mut count = 0;
    for span in spans {
        for keyspace in install::DATA {
            advance(pace, SEEK_BYTES)?;
            for row in state.range(keyspace, &span.start, &span.end, false) {
                advance(pace, row?.1.len())?;
                count += 1;
                if count == KEYS_MAX {
                    return Ok(count);
                }
            }
        }
    }
    Ok(count)
}

/// A log may be removed while it is read. Whatever does not read here is left to the search of the files.
fn domiciles_in_log(
    log: &dyn LogStore,
    group: RangeId,
    pace: &mut Pace<'_>,
) -> Result<BTreeSet<DomicileId>, StoreError> {
    let mut seen = Sightings::default();
    let (mut next, end) =
        (log.first_index(group).unwrap_or(0), log.last_index(group).map_or(0, |last| last + 1));
    while next < end && seen.domiciles.is_empty() {
        let entries = log.read(group, next, end, LOG_READ_BYTES).unwrap_or_default();
        next = entries.last().map_or(end, |last| last.index + 1);
        for entry in entries {
            advance(pace, entry.data.len())?;
            seen.note_entry(&entry.data);
        }
    }
    Ok(seen.domiciles)
}
