//! Marks the rows that move across a border, for residency reports (`crossings`).

use super::table::TableCodec;
use crate::crossings::{Crossing, Marks};
use crate::error::{SqlError, SqlResult};
use catalog::DatabaseDescriptor;
use datum::Datum;
use kv::DomicileId;
use txn::Transaction;

impl TableCodec {
    /// Call it when the row `old` of this table becomes the row `new` of `to`. Without a `database`, no border is crossed.
    ///
    /// # Errors
    /// The new row has no region, or as `Transaction::put`.
    pub async fn mark_move(
        &self,
        txn: &Transaction,
        database: Option<&DatabaseDescriptor>,
        old: &[Datum],
        (to, new): (&TableCodec, &[Datum]),
    ) -> SqlResult<()> {
        let is_in_place = || {
            self.table.id == to.table.id
                && self.primary().region().is_none_or(|at| old[at].label() == new[at].label())
        };
        let Some(database) = database.filter(|_| !is_in_place()) else { return Ok(()) };

        let (from, to) = (self.domicile_of(old)?, to.domicile_of(new)?);
        if database.reach(to).covers(database.reach(from)) {
            return Ok(());
        }
        let marks =
            Marks { kind: Crossing::Move, database_id: self.descriptor().database_id, domicile: from };
        Ok(Box::pin(marks.add(txn, self.table.id)).await?)
    }

    fn domicile_of(&self, row: &[Datum]) -> SqlResult<DomicileId> {
        self.primary().check_region(row)?;
        kv::key::domicile_of(&self.primary().encode_key(row)?).map_err(SqlError::internal)
    }
}
