//! Finds the highest ids under which the survivors of a repair store anything.
//!
//! A counter may have fallen back by any amount, so a repair continues it from these ids. The search costs one seek for each index
//! of each replica, and its result contains no key or value of a row.

use super::{Cell, Inner};
use crate::{
    raft::codec::kind,
    replica::state::{self, LocalState},
    seam::{StateReader, StoreError},
    transport::TransportError,
};
use futures::future::try_join_all;
use kv::{Bytes, DomicileId, RangeId, Span, StoreId, command::Keyspace, encoding, key};
use prost::Message;
use proto::admin::AdminError;
use std::{collections::BTreeMap, sync::Arc, time::Duration};

const ANSWER_WAIT: Duration = Duration::from_secs(90);

/// The highest id of each kind that is in use, or 0.
#[derive(Clone, PartialEq, Message)]
pub struct SurvivingIds {
    #[prost(uint64, tag = "1")]
    pub range: u64,
    #[prost(uint32, tag = "2")]
    pub domicile: u32,
    #[prost(uint64, tag = "3")]
    pub store: u64,
    /// Tables, sequences and jobs share one counter.
    #[prost(uint64, tag = "4")]
    pub object: u64,
    #[prost(btree_map = "uint32, uint32", tag = "5")]
    pub index_by_table: BTreeMap<u32, u32>,
}

impl SurvivingIds {
    fn of_store(reader: &dyn StateReader) -> Result<SurvivingIds, StoreError> {
        let removed = state::tombstones(reader)?.into_iter().map(|(range, _)| range.0);
        let mut ids = SurvivingIds { range: removed.max().unwrap_or(0), ..Default::default() };
        for range in LocalState::list(reader)? {
            match ids.include_replica(reader, range) {
                // One damaged file must not keep the whole cluster closed.
                Err(error @ StoreError::Corrupt(_)) => {
                    tracing::warn!(%range, %error, "a repair cannot read all ids of a damaged replica");
                }
                other => other?,
            }
        }
        Ok(ids)
    }

    fn include_replica(&mut self, reader: &dyn StateReader, range: RangeId) -> Result<(), StoreError> {
        self.range = self.range.max(range.0);
        let Some(descriptor) = state::descriptor(reader, range)? else { return Ok(()) };
        self.domicile = self.domicile.max(descriptor.domicile_id);
        self.store = descriptor.replicas.iter().map(|member| member.store_id).fold(self.store, u64::max);

        self.include_keys(reader, Keyspace::Versions, descriptor.span.clone())?;
        self.include_keys(reader, Keyspace::Locks, descriptor.span)
    }

    /// Visits the last key of each index, from right to left.
    fn include_keys(
        &mut self,
        reader: &dyn StateReader,
        keyspace: Keyspace,
        mut rest: Span,
    ) -> Result<(), StoreError> {
        while rest.start < rest.end {
            let Some(last) = reader.range(keyspace, &rest.start, &rest.end, true).next() else { break };
            let (stored_key, _) = last?;
            let (domicile, table, index, mut columns) = key::split_prefix(&stored_key)?;
            rest.end = key::index_prefix(domicile, table, index).into();

            let object: u64 = match table {
                key::TABLE_FIRST_USER.. => {
                    self.include_index(table, index);
                    table.into()
                }
                key::TABLE_SEQUENCE if domicile != DomicileId::SYSTEM => {
                    encoding::take_u32(&mut columns)?.into()
                }
                key::TABLE_JOB => encoding::take_u64(&mut columns)?,
                _ => 0,
            };
            self.object = self.object.max(object);
        }
        Ok(())
    }

    fn include_index(&mut self, table: u32, index: u32) {
        let highest = self.index_by_table.entry(table).or_default();
        *highest = index.max(*highest);
    }

    fn include(&mut self, other: SurvivingIds) {
        self.range = self.range.max(other.range);
        self.domicile = self.domicile.max(other.domicile);
        self.store = self.store.max(other.store);
        self.object = self.object.max(other.object);
        for (table, index) in other.index_by_table {
            self.include_index(table, index);
        }
    }
}

impl Cell {
    /// Searches the stores of all `survivors`, including their stopped and quarantined replicas.
    ///
    /// # Errors
    /// A survivor does not answer, or its store failed.
    pub async fn surviving_ids(&self, survivors: &[u64]) -> Result<SurvivingIds, AdminError> {
        let failed = |why: &dyn std::fmt::Display| {
            AdminError::Failed(format!("a survivor has not reported the ids that it stores: {why}"))
        };
        let others = survivors.iter().copied().map(StoreId).filter(|store| *store != self.store_id());
        let mut calls: Vec<_> =
            others.map(|store| self.inner.ask_cell(store, kind::IDS, Vec::new())).collect();
        calls.push(Box::pin(self.inner.clone().tell_ids()));
        let answers = tokio::time::timeout(ANSWER_WAIT, try_join_all(calls)).await;

        let mut ids = SurvivingIds::default();
        for answer in answers.map_err(|error| failed(&error))?.map_err(|error| failed(&error))? {
            ids.include(SurvivingIds::decode(answer).map_err(|error| failed(&error))?);
        }
        Ok(ids)
    }
}

impl Inner {
    /// Answers `kind::IDS`.
    pub(super) async fn tell_ids(self: Arc<Self>) -> Result<Bytes, TransportError> {
        let state = self.config.state.clone();
        let ids = self.config.blocking.run(move || SurvivingIds::of_store(&*state.snapshot())).await;
        Ok(ids.map_err(|error| TransportError::Refused(error.to_string()))?.encode_to_vec().into())
    }
}
