//! What a node does for each step of `crate::repair`. Every step may be repeated.

use super::Node;
use crate::error::{ControlError, ControlResult};
use crate::identity::Stores;
use crate::registry::{self, Order};
use kv::{StoreId, key};
use proto::admin::AdminError;
use proto::wire::{RepairReply, RepairRequest, RepairStep};

/// More ids of ranges, and of stores or domiciles, than lost commits can have given out.
const RANGE_IDS_SKIPPED: i64 = 1_000_000;
const OTHER_IDS_SKIPPED: i64 = 10_000;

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

        match step {
            RepairStep::Survey => {
                reply = RepairReply {
                    book: Some(self.book()),
                    ..cell.survey().await.map_err(ControlError::from)?
                };
            }
            RepairStep::Cover => {
                reply.uncovered_domicile_ids =
                    cell.uncovered(request.domicile_ids, &request.survivors).await?;
            }
            RepairStep::Seal => {
                // The previous release would neither refuse the lost stores nor apply a repair.
                self.write_stores(Stores::raise_version).await?;
                self.give_up(&request.lost_stores);
                self.save_book().await?;
                tracing::warn!(stores = ?request.lost_stores, "a repair has given up stores for good");
            }
            RepairStep::Revive => cell.revive(request.revivals, &request.survivors).await?,
            RepairStep::Publish => cell.publish_anew().await,
            RepairStep::Record => self.record_repair(&request).await?,
        }
        Ok(reply)
    }

    async fn record_repair(&self, request: &RepairRequest) -> ControlResult<()> {
        if request.may_have_lost {
            self.db.increment(key::range_id_counter(), RANGE_IDS_SKIPPED).await?;
            self.db.increment(key::domicile_id_counter(), OTHER_IDS_SKIPPED).await?;
            self.db.increment(registry::store_id_counter(), OTHER_IDS_SKIPPED).await?;
        }
        for store in &request.lost_stores {
            registry::set_order(&self.db, StoreId(*store), Some(Order::Gone)).await?;
        }
        Ok(())
    }
}
