//! How the descriptor of a table enters a reshard, and changes between its two shapes.

use crate::descriptor::TableDescriptor;
use crate::reshard::{Reshard, Side};
use crate::rewrite::{Rewrite, RewriteStage};
use kv::Timestamp;

impl TableDescriptor {
    pub fn reshard(&self) -> Option<&Reshard> {
        self.rewrite.as_ref()?.reshard.as_deref()
    }

    pub fn reshard_mut(&mut self) -> Option<&mut Reshard> {
        self.rewrite.as_mut()?.reshard.as_deref_mut()
    }

    /// Its rewrite, unless that is a reshard which rests.
    pub fn running_rewrite(&self) -> Option<&Rewrite> {
        self.rewrite.as_deref().filter(|own| own.reshard.is_none() || self.job_ids.contains(&own.job_id))
    }

    /// Whether this job is the latest of its reshard.
    pub fn is_resharded_by(&self, job_id: u64) -> bool {
        self.rewrite.as_ref().is_some_and(|own| own.reshard.is_some() && own.job_id == job_id)
    }

    /// Declares a second shape. `new` is the table with another shard key, and with the ids of its present indexes.
    ///
    /// The entries of other indexes hold the key columns of their rows, but no bucket. If only the buckets change, both shapes
    /// share those indexes.
    pub fn begin_reshard(&mut self, mut new: TableDescriptor, reshard: Reshard) {
        if self.primary.policy_column_id() == 0 && self.primary.key_columns().eq(new.primary.key_columns()) {
            new.primary.id = self.next_index_id;
            self.next_index_id += 1;
        } else {
            self.next_index_id = new.renumber_indexes(self.next_index_id);
        }

        self.next_column_id = new.next_column_id;
        self.job_ids.push(reshard.id);
        self.rewrite = Some(Box::new(Rewrite {
            job_id: reshard.id,
            stage: RewriteStage::Declared as i32,
            other: new.shape(),
            reshard: Some(Box::new(reshard)),
            ..Default::default()
        }));
    }

    /// Puts one shape of a filled reshard in force. A second call changes nothing.
    pub fn switch_to(&mut self, side: Side) {
        let Some(reshard) = self.reshard_mut().filter(|reshard| reshard.in_force() != side) else { return };
        (reshard.is_switched, reshard.switched_at) = (side == Side::New, Timestamp::ZERO);
        self.flip(RewriteStage::Filled);
    }

    /// The table in one shape of its reshard, and without the reshard.
    pub fn on_side(&self, side: Side) -> Option<TableDescriptor> {
        match self.reshard()?.in_force() == side {
            true => Some(TableDescriptor { rewrite: None, ..self.clone() }),
            false => self.in_other_shape(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::together::Buckets;
    use crate::{IndexColumn, IndexDescriptor};

    const JOB: u64 = 7;

    /// Has the primary key (1, 2) and one more index.
    fn distributed(shard_column_id: u32, count: u32) -> TableDescriptor {
        let primary = IndexDescriptor {
            id: 1,
            columns: [1, 2].map(|column_id| IndexColumn { column_id, ..Default::default() }).into(),
            shard_column_id,
            buckets: Some(Buckets::cut(count, 1)),
            ..Default::default()
        };
        let indexes = vec![IndexDescriptor { id: 2, ..Default::default() }];
        TableDescriptor { primary, indexes, next_index_id: 3, ..Default::default() }
    }

    fn resharded(new: TableDescriptor) -> TableDescriptor {
        let mut table = distributed(1, 4);
        table.begin_reshard(new, Reshard { id: JOB, ..Default::default() });
        table
    }

    #[test]
    fn other_indexes_are_built_anew_only_if_the_key_columns_change() {
        let ids = |table: &TableDescriptor| Vec::from_iter(table.other_indexes().map(|index| index.id));
        assert_eq!(ids(&resharded(distributed(1, 8))), [3, 2]);
        assert_eq!(ids(&resharded(distributed(2, 4))), [3, 4]);
    }

    #[test]
    fn a_second_switch_leads_back() {
        let mut table = resharded(distributed(2, 4));
        let sides = |table: &TableDescriptor| [Side::Old, Side::New].map(|side| table.on_side(side));
        let before = sides(&table);

        for (side, primary_id) in [(Side::New, 3), (Side::New, 3), (Side::Old, 1), (Side::Old, 1)] {
            table.switch_to(side);
            assert_eq!((table.primary.id, table.reshard().unwrap().in_force()), (primary_id, side));
            assert_eq!(sides(&table), before);
        }
    }

    #[test]
    fn a_reshard_rests_without_its_job() {
        let mut table = resharded(distributed(2, 4));
        assert!(table.running_rewrite().is_some() && table.is_resharded_by(JOB));
        table.job_ids.clear();
        assert!(table.running_rewrite().is_none() && table.reshard().is_some());
    }
}
