//! Finds mistyped IDs among the stores that the administrator names as lost. Pure.
//!
//! The survivors' address books may lack a cell that joined shortly before the loss. The repair must still accept that cell, so that
//! the survivors refuse it afterwards and no new cell gets its ID.

use super::choice::{Choice, Surveys, judge};
use super::domiciles_at_risk;
use kv::{DomicileId, StoreId};
use std::collections::BTreeSet;

/// How far the ID of a cell that no survivor has seen may lie above all known ones. Each earlier loss of the catalog left a gap.
const UNSEEN_IDS_MAX: u64 = 100_000;

/// Returns the stores of `lost` that cannot have been cells. `known` has the stores that the survivors list or have given up.
pub(super) fn mistyped(
    lost: &BTreeSet<StoreId>,
    known: &BTreeSet<StoreId>,
    surveys: &Surveys,
) -> BTreeSet<StoreId> {
    let replicas = surveys.values().flat_map(|survey| &survey.replicas);
    let members = replicas.flat_map(|replica| &replica.members).map(|member| StoreId(member.store_id));
    let seen: BTreeSet<StoreId> = members.chain(known.iter().copied()).collect();
    let mut unseen = lost - &seen;

    // The lost commits may include a cell's registration. The repair then moves the counter of IDs past every lost store.
    let at_risk = domiciles_at_risk(&judge(surveys, lost, Choice::LongestLog).ranges);
    if at_risk.contains(&DomicileId::SYSTEM) {
        let highest = seen.last().map_or(0, |store| store.0);
        unseen.retain(|store| !(1..=highest + UNSEEN_IDS_MAX).contains(&store.0));
    }
    unseen
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::wire::{GroupMember, RepairReply, ReplicaReport, VoterSet};

    /// Store 1 survives and lists the stores 1 to 3. It has one replica of a range with these voters.
    fn mistyped_among(lost: &[u64], domicile: DomicileId, voters: [u64; 3]) -> Vec<u64> {
        let replica = ReplicaReport {
            domicile_id: domicile.0,
            replica_id: 1,
            voters: vec![VoterSet { replica_ids: voters.to_vec() }],
            members: voters.map(|id| GroupMember { replica_id: id, store_id: id, votes: true }).to_vec(),
            ..Default::default()
        };
        let surveys = [(StoreId(1), RepairReply { replicas: vec![replica], ..Default::default() })];
        let lost = lost.iter().copied().map(StoreId).collect();
        let found = mistyped(&lost, &[1, 2, 3].map(StoreId).into(), &surveys.into());
        found.into_iter().map(|store| store.0).collect()
    }

    #[test]
    fn a_member_of_a_range_is_a_cell_although_nobody_lists_it() {
        assert_eq!(mistyped_among(&[2, 3, 4, 5], DomicileId(16), [1, 2, 4]), [5]);
    }

    #[test]
    fn an_unseen_cell_is_plausible_only_if_the_catalog_loses_commits() {
        assert_eq!(mistyped_among(&[2, 3, 4], DomicileId(16), [1, 2, 3]), [4]);
        let lost = [0, 2, 3, 4, u64::MAX];
        assert_eq!(mistyped_among(&lost, DomicileId::SYSTEM, [1, 2, 3]), [0, u64::MAX]);
    }
}
