//! What a node does for each step of `crate::repair`. Every step may be repeated.

use super::Node;
use crate::domiciles::first_range;
use crate::error::{ControlError, ControlResult};
use crate::identity::Stores;
use crate::registry::{self, Order};
use cell::node::{Cell, SurvivingIds};
use kv::{DomicileId, RangeDescriptor, RangeId, StoreId, key, wishes::COLUMNAR_CLASS};
use prost::Message;
use proto::admin::AdminError;
use proto::wire::{Epoch, RepairReply, RepairRequest, RepairStep};

/// The margins above the highest surviving id, for ids that only logs and monitoring still mention.
const RANGE_IDS_SKIPPED: i64 = 1_000_000;
const OTHER_IDS_SKIPPED: i64 = 10_000;
/// A recreated range starts at this generation times the epoch, above the addressing rows and columnar segments of every lost range.
const GENERATIONS_PER_EPOCH: u64 = 1 << 40;

impl Node {
    pub(super) async fn take_repair_step(&self, request: RepairRequest) -> Result<RepairReply, AdminError> {
        let cell = self.cell().ok_or(ControlError::NotMember)?;
        let (store, mut reply) = (cell.store_id(), RepairReply::default());
        let step =
            RepairStep::try_from(request.step).map_err(|error| AdminError::Refused(error.to_string()))?;
        if request.store_id != store.0 && (step, request.store_id) != (RepairStep::Survey, 0) {
            return Err(AdminError::Refused(format!(
                "the step is for s{}, and this is {store}",
                request.store_id
            )));
        }
        if request.lost_stores.iter().any(|lost| [0, store.0].contains(lost)) {
            return Err(AdminError::Refused(format!("{store} gives up neither itself nor a store 0")));
        }

        let epoch = match request.epoch {
            Some(epoch) => epoch,
            None if matches!(step, RepairStep::Survey | RepairStep::Cover) => Epoch::default(),
            None => return Err(AdminError::Refused("run the repair with release 0.10 or later".to_owned())),
        };

        match step {
            RepairStep::Survey => {
                reply = RepairReply {
                    book: Some(self.book()),
                    ..cell.survey().await.map_err(ControlError::from)?
                };
            }
            RepairStep::Cover => {
                reply = cell.coverage(request.domicile_ids, &request.range_ids, &request.survivors).await?;
            }
            RepairStep::Discard => {
                for range in request.range_ids {
                    cell.discard_stopped(RangeId(range)).await.map_err(ControlError::from)?;
                }
            }
            RepairStep::Seal => {
                // The previous release would neither refuse the lost stores nor apply a repair.
                self.write_stores(Stores::raise_version).await?;
                self.give_up(&request.lost_stores);
                self.enter_epoch(epoch).await?;
                reply.is_restarting = self.peers.superseded().is_cancelled();
                tracing::warn!(stores = ?request.lost_stores, "a repair has given up stores for good");
            }
            RepairStep::Revive => cell.revive(request.revivals, &request.survivors).await?,
            RepairStep::Publish => cell.publish_anew().await,
            RepairStep::Record => {
                if may_have_lost_ids(&epoch) {
                    let mut ids = cell.surviving_ids(&request.survivors).await?;
                    ids.store = request
                        .survivors
                        .iter()
                        .chain(&request.lost_stores)
                        .copied()
                        .fold(ids.store, u64::max);
                    self.skip_ids(&ids).await?;
                }
                for store in request.lost_stores {
                    registry::set_order(&self.db, StoreId(store), Some(Order::Gone)).await?;
                }
            }
            RepairStep::Recreate => {
                for id in request.domicile_ids {
                    match self.may_store(DomicileId(id)).await? {
                        true => self.recreate_ranges(cell, DomicileId(id), &request.survivors).await?,
                        false => reply.uncovered_domicile_ids.push(id),
                    }
                }
            }
            RepairStep::Advance => {
                let ids = match may_have_lost_ids(&epoch) {
                    true => cell.surviving_ids(&request.survivors).await?,
                    false => SurvivingIds::default(),
                };
                let unavailable = self.catalog.advance_counters(&self.db, &epoch, &ids).await?;
                reply.uncovered_domicile_ids = unavailable.into_iter().map(|domicile| domicile.0).collect();
            }
            RepairStep::Open => self.enter_epoch(Epoch { is_pending: false, ..epoch }).await?,
        }
        Ok(reply)
    }

    /// Whether this cell may be the only voter of a range of the domicile.
    async fn may_store(&self, domicile: DomicileId) -> ControlResult<bool> {
        let Some(row) = registry::domicile(&self.db, domicile).await? else { return Ok(false) };
        let is_permitted = row.regions.is_empty() || row.regions.contains(&self.options.region);
        Ok(is_permitted && !self.options.is_witness && self.options.class != COLUMNAR_CLASS)
    }

    /// Fills each gap of a domicile with an empty range on this cell. The placement driver adds the other replicas.
    async fn recreate_ranges(
        &self,
        cell: &Cell,
        domicile: DomicileId,
        survivors: &[u64],
    ) -> Result<(), AdminError> {
        let generation = self.epoch().number.saturating_mul(GENERATIONS_PER_EPOCH);
        for span in cell.gaps(domicile, survivors).await? {
            let number: u64 = registry::next_number(&self.db, key::range_id_counter()).await?;
            let whole = first_range(number + key::RANGE_ID_FIRST - 1, domicile, &[cell.store_id()]);
            let range = RangeDescriptor { span, generation, ..whole };

            cell.create_range(range.clone()).await.map_err(ControlError::from)?;
            tracing::warn!(range = %range.id(), %domicile, "a repair has replaced lost ranges by an empty one");
            if range.is_first() {
                self.db.put(key::root(domicile), range.encode_to_vec()).await.map_err(ControlError::from)?;
            }
        }
        Ok(())
    }

    /// An id is never below the value of the counter that it came from, so each counter ends above all surviving ids.
    async fn skip_ids(&self, surviving: &SurvivingIds) -> ControlResult<()> {
        for (counter, highest, margin) in [
            (key::range_id_counter(), surviving.range, RANGE_IDS_SKIPPED),
            (key::domicile_id_counter(), u64::from(surviving.domicile), OTHER_IDS_SKIPPED),
            (registry::store_id_counter(), surviving.store, OTHER_IDS_SKIPPED),
        ] {
            let highest = i64::try_from(highest).map_err(|_| ControlError::Corrupt("a surviving id"))?;
            let before = self.db.increment(counter.clone(), margin).await? - margin;
            if before < highest {
                self.db.increment(counter, highest - before).await?;
            }
        }
        Ok(())
    }
}

fn may_have_lost_ids(epoch: &Epoch) -> bool {
    epoch.is_pending && epoch.domicile_ids.contains(&DomicileId::SYSTEM.0)
}
