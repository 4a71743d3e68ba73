//! Refuses a supplied key whose uniqueness check would take protected columns across a border.

use super::rewrite::draft::is_same;
use super::table::{IndexEntry, TableCodec};
use crate::error::{SqlResult, SqlState};
use crate::policy::{self, Border, KeyPolicy};
use datum::{Datum, EvalContext};

impl KeyPolicy {
    fn check(&self, index: &IndexEntry, row: &[Datum], ctx: &EvalContext) -> SqlResult<()> {
        let Some(home) = index.codec.region().and_then(|at| row[at].label()) else { return Ok(()) };
        if index.key(row)?.is_none_or(|key| index.codec.has_null(&key)) {
            return Ok(());
        }

        // The members of a super region store each other's keys anyway.
        for other in
            index.codec.parts().iter().filter_map(|part| part.region.label()).filter(|it| *it != home)
        {
            let asked = policy::check_travel(
                ctx.session.as_ref(),
                self.module,
                Border::SuperRegion,
                &self.columns,
                home,
                other,
            );
            asked.map_err(|mut error| {
                if error.code() != SqlState::INSUFFICIENT_PRIVILEGE {
                    return error;
                }
                let text = format!("a supplied key of \"{}\" cannot be checked in other regions", index.name);
                let cause = std::mem::replace(&mut error.0.message, text);
                error.with_detail(cause).with_hint(
                    "Let the column's default generate the key, or add the policy's input columns to the key. \
                     If it has them already, wait until the job that moves the table's rows has ended.",
                )
            })?;
        }
        Ok(())
    }
}

impl TableCodec {
    /// Call it before `insert`, with the same `known_unique`.
    ///
    /// # Errors
    /// 42501, or the policy has no answer.
    pub fn check_new_keys(&self, row: &[Datum], known_unique: &[usize], ctx: &EvalContext) -> SqlResult<()> {
        for (tag, index) in self.indexes.iter().enumerate() {
            if let Some(policy) = index.key_policy.as_ref().filter(|_| !known_unique.contains(&tag)) {
                policy.check(index, row, ctx)?;
            }
        }
        Ok(())
    }

    /// Call it before `update`.
    ///
    /// # Errors
    /// As `check_new_keys`.
    pub fn check_changed_keys(&self, old: &[Datum], new: &[Datum], ctx: &EvalContext) -> SqlResult<()> {
        for index in &self.indexes {
            let is_changed =
                |policy: &&KeyPolicy| policy.positions.iter().any(|at| !is_same(&old[*at], &new[*at]));
            if let Some(policy) = index.key_policy.as_deref().filter(is_changed) {
                policy.check(index, new, ctx)?;
            }
        }
        Ok(())
    }
}
