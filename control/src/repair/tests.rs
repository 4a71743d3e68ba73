//! Tests of whole repairs against a scripted survivor.

use super::*;
use parking_lot::Mutex;
use proto::wire::{GroupMember, PeersReply, VoterSet};

const MERGED_RANGE: u64 = 7;

/// Cell 1 of three. It lags, so it still has a replica of a range that was merged away.
struct LaggingCell {
    /// It removes that replica just before it has answered this many `Cover` steps.
    covers_left: Mutex<u32>,
    /// Whether another replica shows that the range was merged.
    shows_merge: bool,
}

impl LaggingCell {
    fn replica(range_id: u64, voters: &[u64]) -> ReplicaReport {
        ReplicaReport {
            range_id,
            domicile_id: DomicileId::SYSTEM.0,
            replica_id: 1,
            voters: vec![VoterSet { replica_ids: voters.to_vec() }],
            members: voters
                .iter()
                .map(|&id| GroupMember { replica_id: id, store_id: id, votes: true })
                .collect(),
            ..Default::default()
        }
    }

    fn survey(&self) -> RepairReply {
        let cell =
            |store_id| CellDescriptor { store_id, address: format!("cell-{store_id}"), ..Default::default() };
        let cells = (1..=3).map(|id| cell(id).encode_to_vec().into()).collect();
        let book = PeersReply { cells, epoch: Some(Epoch::default()), ..Default::default() };

        let mut replicas = vec![Self::replica(1, &[1])];
        if *self.covers_left.lock() > 0 {
            replicas.push(Self::replica(MERGED_RANGE, &[1, 2, 3]));
        }
        RepairReply { store_id: 1, book: Some(book), replicas, ..Default::default() }
    }

    fn cover(&self) -> RepairReply {
        let mut covers_left = self.covers_left.lock();
        *covers_left = covers_left.saturating_sub(1);
        let merged_ranges =
            if self.shows_merge && *covers_left > 0 { vec![MERGED_RANGE] } else { Vec::new() };
        RepairReply { merged_ranges, ..Default::default() }
    }
}

#[async_trait]
impl Cells for LaggingCell {
    async fn ask(&self, address: &str, request: RepairRequest) -> Result<RepairReply, AdminError> {
        if address != "cell-1" {
            return Err(AdminError::Failed("the cell is lost".to_owned()));
        }
        match request.step() {
            RepairStep::Survey => Ok(self.survey()),
            RepairStep::Cover => Ok(self.cover()),
            RepairStep::Revive => panic!("a range is revived: {:?}", request.revivals),
            _ => Ok(RepairReply::default()),
        }
    }
}

async fn repair_without_consent(cell: &LaggingCell) -> ControlResult<Vec<RangeRepair>> {
    let join = ["cell-1".to_owned()];
    let repair = Repair::find(cell, &join, [StoreId(2), StoreId(3)].into()).await?;
    repair.carry_out(&repair.plan().await?, Loss::Refused).await
}

#[tokio::test(start_paused = true)]
async fn a_merged_range_needs_no_consent_whenever_its_last_replica_is_removed() {
    // The plan takes the first `Cover` step, and each round of revivals takes another.
    for covers in [1, 2, 3, u32::MAX] {
        let cell = LaggingCell { covers_left: Mutex::new(covers), shows_merge: true };
        let left = repair_without_consent(&cell).await;
        assert!(left.as_ref().is_ok_and(Vec::is_empty), "removed at step {covers}: {left:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_range_that_keeps_its_last_replica_needs_consent() {
    let cell = LaggingCell { covers_left: Mutex::new(u32::MAX), shows_merge: false };
    let error = repair_without_consent(&cell).await.unwrap_err();
    assert!(error.to_string().contains("give --accept-loss"), "{error}");
}
