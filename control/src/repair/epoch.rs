//! Decides whether a repair continues the epoch of an interrupted one, or starts the next. Pure.

use kv::DomicileId;
use proto::wire::{Epoch, FailedCommand};
use std::collections::BTreeSet;

/// The epoch into which a repair leads the survivors.
#[derive(Clone, Debug)]
pub(super) struct TargetEpoch {
    pub epoch: Epoch,
    /// No cell has opened the epoch and no further store was lost, so the loss that it was started for is still the only one.
    pub is_resumable: bool,
}

impl TargetEpoch {
    /// The newest of the survivors' epochs. It counts as pending until all of them have opened it.
    pub fn newest(known: &[Epoch]) -> TargetEpoch {
        let epoch =
            known.iter().max_by_key(|epoch| (epoch.number, epoch.is_pending)).cloned().unwrap_or_default();
        let is_resumable = known.iter().all(|other| other.number < epoch.number || other.is_pending);
        TargetEpoch { epoch, is_resumable }
    }

    /// Makes the epoch account for lost commits in `at_risk`, and for `skipped`. Returns true if that takes a new epoch.
    pub fn include(&mut self, at_risk: &BTreeSet<DomicileId>, skipped: &[FailedCommand]) -> bool {
        let epoch = &mut self.epoch;
        let unskipped: Vec<_> = skipped.iter().filter(|command| !epoch.skipped.contains(command)).collect();
        let is_included =
            |domicile: &DomicileId| self.is_resumable && epoch.domicile_ids.contains(&domicile.0);
        if unskipped.is_empty() && at_risk.iter().all(is_included) {
            return false;
        }

        // The counters of an unfinished epoch may still have to be advanced.
        let inherited = epoch.domicile_ids.iter().copied().filter(|_| epoch.is_pending);
        let domicile_ids: BTreeSet<u32> =
            inherited.chain(at_risk.iter().map(|domicile| domicile.0)).collect();

        epoch.domicile_ids = Vec::from_iter(domicile_ids);
        epoch.skipped.extend(unskipped);
        epoch.number += 1;
        epoch.is_pending = true;
        self.is_resumable = true;
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pending(number: u64, domicile_ids: &[u32]) -> Epoch {
        Epoch { number, is_pending: true, domicile_ids: domicile_ids.to_vec(), skipped: Vec::new() }
    }

    fn open(number: u64) -> Epoch {
        Epoch { is_pending: false, ..pending(number, &[16]) }
    }

    fn target(known: &[Epoch], at_risk: &[u32]) -> Epoch {
        let mut target = TargetEpoch::newest(known);
        target.include(&at_risk.iter().copied().map(DomicileId).collect(), &[]);
        target.epoch
    }

    #[test]
    fn only_a_loss_starts_an_epoch() {
        assert_eq!(target(&[open(1), open(1)], &[]), open(1));
        assert_eq!(target(&[open(1), open(1)], &[17]), pending(2, &[17]));
    }

    #[test]
    fn an_interrupted_epoch_is_finished_or_inherited() {
        let interrupted = || pending(2, &[16]);
        assert_eq!(target(&[open(1), interrupted()], &[16]), interrupted());
        assert_eq!(target(&[open(2), interrupted()], &[]), interrupted());
        assert_eq!(target(&[open(2), interrupted()], &[16]), pending(3, &[16]));
        assert_eq!(target(&[interrupted()], &[17]), pending(3, &[16, 17]));
    }
}
