//! Rows on *standby*: they are complete and writers keep them right, but no client reads them yet.
//!
//! Those are the rows of a table's new shape or new primary index before the switch, and those of a restored database before it opens.
//! Nothing is ingested there any more, so backups can follow their changes, and copy them before a restore needs them. A job puts its
//! rows on standby only if a backup schedule covers them.

use crate::descriptor::{DatabaseDescriptor, IndexDescriptor, TableDescriptor};

impl TableDescriptor {
    /// Marks the filled new shape on which this job works, if the table has one. Returns the job under which it is on standby.
    pub fn put_shape_on_standby(&mut self, job_id: u64) -> Option<u64> {
        let of_scaffolds =
            self.scaffolds.iter_mut().filter_map(|scaffold| scaffold.rewritten.as_mut()?.rewrite.as_mut());
        let rewrite = self.rewrite.iter_mut().chain(of_scaffolds).find(|own| own.job_id == job_id)?;
        if rewrite.standby_job_id == 0 {
            rewrite.standby_job_id = job_id;
        }
        Some(rewrite.standby_job_id)
    }

    /// The primary indexes on standby, each with the job that has filled it.
    pub fn standby_primaries(&self) -> impl Iterator<Item = (u64, &IndexDescriptor)> {
        let of_rewrites = self.rewritten_versions().filter_map(|version| {
            let rewrite = version.rewrite.as_deref().filter(|rewrite| rewrite.standby_job_id != 0)?;
            (rewrite.other.primary.id > version.primary.id)
                .then_some((rewrite.standby_job_id, &rewrite.other.primary))
        });

        let job_id = self.standby_job_id;
        let built =
            self.new_primary.as_deref().filter(|new| new.is_coming() && self.job_ids.contains(&job_id));
        of_rewrites.chain(built.map(|new| (job_id, new)))
    }

    /// The primary index of the old shape, while a rewrite that has switched may still go back to it.
    pub fn former_primary(&self) -> Option<&IndexDescriptor> {
        let rewrite = self.rewrite.as_deref().filter(|rewrite| rewrite.standby_job_id != 0)?;
        Some(&rewrite.other.primary).filter(|other| other.id < self.primary.id)
    }

    /// The jobs whose rows are on standby, or will be again if the job goes back.
    pub fn standby_job_ids(&self) -> impl Iterator<Item = u64> {
        let switched = self.rewrite.as_deref().map(|own| own.standby_job_id).filter(|id| *id != 0);
        self.standby_primaries().map(|(job_id, _)| job_id).chain(switched)
    }
}

impl DatabaseDescriptor {
    /// The job that restores it, once all its rows are in.
    pub fn standby_job_id(&self) -> Option<u64> {
        Some(self.restoring_job_id).filter(|id| *id != 0 && self.is_on_standby && !self.dropped)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::descriptor::ElementState;
    use crate::rewrite::{Rewrite, RewriteStage};
    use crate::scaffold::Scaffold;

    const JOB: u64 = 7;

    fn with_primary(id: u32) -> TableDescriptor {
        TableDescriptor { primary: IndexDescriptor { id, ..Default::default() }, ..Default::default() }
    }

    fn rewritten(from: u32, to: u32) -> TableDescriptor {
        let rewrite = Rewrite { job_id: JOB, other: with_primary(to), ..Default::default() };
        TableDescriptor { rewrite: Some(Box::new(rewrite)), ..with_primary(from) }
    }

    fn on_standby(table: &TableDescriptor) -> Vec<(u64, u32)> {
        table.standby_primaries().map(|(job_id, index)| (job_id, index.id)).collect()
    }

    #[test]
    fn a_new_shape_is_on_standby_from_its_mark_to_the_switch() {
        let mut table = rewritten(1, 2);
        table.put_shape_on_standby(JOB + 1);
        assert!(on_standby(&table).is_empty());
        table.put_shape_on_standby(JOB);
        assert_eq!((on_standby(&table), table.former_primary()), (vec![(JOB, 2)], None));

        table.flip(RewriteStage::Filled);
        assert!(on_standby(&table).is_empty());
        assert_eq!(table.former_primary().map(|index| index.id), Some(1));
        assert_eq!(Vec::from_iter(table.standby_job_ids()), [JOB]);

        // A later job goes back, and finds the copy of the first.
        table.flip(RewriteStage::Filled);
        table.rewrite.iter_mut().for_each(|rewrite| rewrite.job_id = JOB + 1);
        assert_eq!(table.put_shape_on_standby(JOB + 1), Some(JOB));
        assert_eq!(on_standby(&table), [(JOB, 2)]);
    }

    #[test]
    fn the_mark_of_an_open_transaction_goes_with_its_scaffold() {
        let scaffold =
            Scaffold { job_id: JOB, rewritten: Some(Box::new(rewritten(1, 2))), ..Default::default() };
        let mut table = TableDescriptor { scaffolds: vec![scaffold], ..with_primary(1) };
        table.put_shape_on_standby(JOB);
        assert_eq!(on_standby(&table), [(JOB, 2)]);

        table.remove_scaffolds(|_| true);
        assert_eq!(table, with_primary(1));
    }

    #[test]
    fn the_mark_of_a_new_primary_index_counts_only_while_its_job_does() {
        let new = IndexDescriptor { id: 2, state: ElementState::WriteOnly as i32, ..Default::default() };
        let mut table =
            TableDescriptor { new_primary: Some(Box::new(new)), job_ids: vec![JOB], ..with_primary(1) };
        assert!(on_standby(&table).is_empty());
        table.standby_job_id = JOB;
        assert_eq!(on_standby(&table), [(JOB, 2)]);
        table.job_ids = vec![JOB + 1];
        assert!(on_standby(&table).is_empty());
    }
}
