//! Turns a row of a table's old shape into a row of its new shape.

use super::settings;
use crate::compiled::stored::{OneTable, bound_insert, contains_nulls, enums, violated_by_some_row};
use crate::compiled::table::{IndexEntry, TableCodec};
use crate::error::{SqlError, SqlResult, SqlState};
use catalog::rewrite::{ConversionStep, Rewrite};
use catalog::{ClusterVersion, Feature, TableDescriptor};
use datum::{Datum, EvalContext};
use kv::{Key, Timestamp, reply::Row};
use planner::bind::conversion::assigned_value;
use planner::plan::Check;
use planner::{Scalar, TableRef};
use sha2::{Digest, Sha256};
use std::collections::BTreeSet;
use std::sync::Arc;

/// `RowIds` makes no id below this.
const MADE_ROW_ID_MIN: i64 = 1 << 62;
/// Microseconds from 1970 to 2000, PostgreSQL's epoch.
const EPOCH_MICROS: i64 = 946_684_800_000_000;

type RowSink<'a> = dyn FnMut(&[Datum]) -> SqlResult<()> + 'a;

/// One of the two shapes.
pub struct Shape {
    pub codec: TableCodec,
    /// The validated checks: stored rows may violate the others.
    checks: Vec<Check>,
    /// The positions of the columns that the checks read.
    positions: Vec<usize>,
    ctx: EvalContext,
}

impl Shape {
    fn new(table: &TableRef, descriptor: TableDescriptor, ctx: EvalContext) -> SqlResult<Shape> {
        let table = TableRef { descriptor: Arc::new(descriptor), ..*table };
        let (insert, positions) = bound_insert(&table)?;
        let is_valid = |check: &Check| match table.descriptor.position_of_virtual_check(&check.name) {
            Some(at) => table.descriptor.columns[at].not_null,
            None => table.descriptor.checks.iter().any(|c| c.name == check.name && !c.not_valid),
        };
        let checks = insert.checks.into_iter().filter(is_valid).collect();

        let codec = TableCodec::for_stored_rows(&table)?;
        Ok(Shape { codec, checks, positions, ctx })
    }

    /// Keeps the keys that the `old` shape enforces from crossing a border to be compared again, unless the rewrite changes them.
    fn skip_proven_keys(&mut self, old: &TableDescriptor, rewrite: &Rewrite) {
        let table = self.codec.table.descriptor.clone();
        for entry in &mut self.codec.indexes {
            let Some(index) = table.index(entry.id).filter(|index| index.may_repeat_keys) else { continue };
            let is_enforced = old.all_indexes().any(|own| {
                own.is_public()
                    && own.unique
                    && own.columns == index.columns
                    && own.predicate == index.predicate
            });
            entry.over_regions &=
                !is_enforced || rewrite.changed_column_ids.iter().any(|id| index.holds_column(*id));
        }
    }

    /// Leaves out the checks that the `old` shape has validated, unless they read a column that the rewrite assigns.
    fn skip_proven_checks(&mut self, old: &TableDescriptor, rewrite: &Rewrite) {
        // A bound check does not show which virtual columns it names.
        if rewrite.assignments().any(|assignment| assignment.column.is_virtual) {
            return;
        }

        let table = self.codec.descriptor();
        let is_assigned =
            |at: usize| rewrite.assignments().any(|a| a.column.id == table.columns[self.positions[at]].id);
        self.checks.retain(|check| {
            let oid = table.checks.iter().find(|c| c.name == check.name).map(|c| c.oid);
            !old.checks.iter().any(|c| Some(c.oid) == oid && !c.not_valid)
                || check
                    .condition
                    .any(&mut |s| matches!(s, Scalar::Column { index, .. } if is_assigned(*index)))
        });
    }

    /// Reads a whole row from its entry in the primary index.
    pub fn decode(&self, key: &[u8], value: &[u8]) -> SqlResult<Vec<Datum>> {
        let mut row = vec![Datum::Null; self.codec.columns_len()];
        self.codec.primary().decode(key, value, &vec![true; row.len()], &mut row)?;
        Ok(row)
    }

    /// Checks a row with `now` as the time: it may be younger than the statement that began the rewrite.
    ///
    /// # Errors
    /// 23502, 23514: the row does not fit the shape.
    pub fn check(&self, row: &[Datum], now: Timestamp) -> SqlResult<()> {
        let table = self.codec.descriptor();
        if let Some(at) = self.codec.not_null.iter().find(|at| row[**at].is_null()) {
            return Err(contains_nulls(table, *at));
        }
        if self.checks.is_empty() {
            return Ok(());
        }

        let micros = (now.wall_ns / 1_000) as i64 - EPOCH_MICROS;
        let ctx = EvalContext { transaction_micros: micros, statement_micros: micros, ..self.ctx.clone() };
        let seen: Vec<Datum> = self.positions.iter().map(|at| row[*at].clone()).collect();
        for check in &self.checks {
            if planner::eval(&check.condition, &seen, &[], &[], &ctx)?.as_bool() == Some(false) {
                return Err(violated_by_some_row(table, &check.name));
            }
        }
        Ok(())
    }

    /// 23505: two stored rows have got the same key in a unique index.
    pub fn duplicate(&self, index: &IndexEntry, key: Option<&Key>) -> SqlError {
        index.duplicated(&self.codec.table, key, &self.ctx)
    }
}

/// A bound `ConversionStep`. Columns are given by their ids.
struct Step {
    inputs: Vec<usize>,
    assignments: Vec<(usize, Scalar)>,
    ctx: EvalContext,
    allows_dimensions: bool,
}

impl Step {
    fn new(table: &TableRef, step: &ConversionStep) -> SqlResult<Step> {
        let mut assignments = Vec::new();
        for assignment in &step.assignments {
            let value = assigned_value(&OneTable(table), &table.descriptor.name, &step.inputs, assignment)?;
            assignments.push((assignment.column.id as usize, value));
        }
        let inputs = step.inputs.iter().map(|column| column.id as usize).collect();
        let ctx = settings::restore(&step.settings, enums(&table.descriptor));
        Ok(Step { inputs, assignments, ctx, allows_dimensions: step.settings.allows_dimensions })
    }
}

/// A conversion has no session, so it misses the relations that `value` looks up by name, and cannot call what needs one.
fn without_session(error: SqlError, value: &Scalar, table: &TableDescriptor) -> SqlError {
    let lacks_session =
        error.code() == SqlState::FEATURE_NOT_SUPPORTED && planner::calls::needs_session(value);
    if error.code() != SqlState::UNDEFINED_TABLE && !lacks_session {
        return error;
    }
    let name = &table.name;
    SqlError::unsupported(format!(
        "cannot use a sequence, another relation or the session to rewrite table \"{name}\""
    ))
    .with_hint("Change the table first, and then UPDATE the column.")
}

/// Both shapes of a table, and the steps from the old one to the new one.
pub struct Conversion {
    pub old: Shape,
    pub new: Shape,
    steps: Vec<Step>,
    job_id: u64,
    hashes_row_ids: bool,
}

impl Conversion {
    /// # Errors
    /// The table is not being rewritten, or an expression of its new shape does not fit the new types.
    pub fn new(table: &TableRef) -> SqlResult<Conversion> {
        let descriptor = &*table.descriptor;
        let Some((rewrite, other)) = descriptor.rewrite.as_ref().zip(descriptor.in_other_shape()) else {
            return Err(SqlError::internal(format!("table {} is not being rewritten", table.id)));
        };
        let own = TableDescriptor { rewrite: None, ..descriptor.clone() };
        let (old, new) = if descriptor.is_draft() { (other, own) } else { (own, other) };

        let steps = rewrite.steps.iter().map(|step| Step::new(table, step)).collect::<SqlResult<_>>()?;
        let ctx = settings::restore(&rewrite.settings, enums(descriptor));
        let (old, mut new) = (Shape::new(table, old, ctx.clone())?, Shape::new(table, new, ctx)?);
        new.skip_proven_checks(old.codec.descriptor(), rewrite);
        new.skip_proven_keys(old.codec.descriptor(), rewrite);
        Ok(Conversion { old, new, steps, job_id: rewrite.job_id, hashes_row_ids: rewrite.hashes_row_ids })
    }

    /// The indexes of the new shape that begin empty. If the rows stay as they are, both shapes share the others.
    pub fn new_indexes(&self) -> impl Iterator<Item = &IndexEntry> {
        self.new.codec.indexes.iter().filter(|index| self.old.codec.index(index.id).is_none())
    }

    /// The context of the statement that began the rewrite.
    pub fn ctx(&self) -> &EvalContext {
        &self.new.ctx
    }

    /// Converts a row. Both rows are laid out as their descriptors' columns.
    ///
    /// # Errors
    /// What an expression or a cast says of the row.
    pub fn convert(&self, old: &[Datum]) -> SqlResult<Vec<Datum>> {
        let mut new = Vec::new();
        self.convert_into(old, &mut Vec::new(), &mut new)?;
        Ok(new)
    }

    /// Converts and checks stored rows, and gives them to `each`.
    pub fn convert_stored(&self, rows: &[Row], now: Timestamp, each: &mut RowSink<'_>) -> SqlResult<()> {
        let mut old = vec![Datum::Null; self.old.codec.columns_len()];
        let (wanted, mut by_id, mut new) = (vec![true; old.len()], Vec::new(), Vec::new());
        for row in rows {
            self.old.codec.primary().decode(&row.key, &row.value, &wanted, &mut old)?;
            self.convert_into(&old, &mut by_id, &mut new)?;
            self.new.check(&new, now)?;
            each(&new)?;
        }
        Ok(())
    }

    fn convert_into(&self, old: &[Datum], by_id: &mut Vec<Datum>, new: &mut Vec<Datum>) -> SqlResult<()> {
        let new_table = self.new.codec.descriptor();
        by_id.clear();
        by_id.resize_with(new_table.next_column_id as usize, || Datum::Null);
        for (column, value) in self.old.codec.descriptor().columns.iter().zip(old) {
            by_id[column.id as usize] = value.clone();
        }

        for step in &self.steps {
            let inputs: Vec<Datum> = step.inputs.iter().map(|id| by_id[*id].clone()).collect();
            for (id, value) in &step.assignments {
                by_id[*id] = planner::eval(value, &inputs, &[], &[], &step.ctx)
                    .map_err(|error| without_session(error.into(), value, new_table))?;
                if !step.allows_dimensions
                    && matches!(&by_id[*id], Datum::Array(array) if array.is_multidimensional())
                {
                    ClusterVersion::V0_5.require(Feature::TimeAndBitTypes)?;
                }
            }
        }

        new.clear();
        new.extend(
            new_table.columns.iter().map(|c| std::mem::replace(&mut by_id[c.id as usize], Datum::Null)),
        );
        if let Some(at) = self.new.codec.row_id.filter(|at| new[*at].is_null()) {
            new[at] = Datum::Int8(self.row_id(old)?);
        }
        Ok(())
    }

    /// Converts a row and checks the constraints of the new shape.
    pub fn convert_checked(&self, old: &[Datum], now: Timestamp) -> SqlResult<Vec<Datum>> {
        let new = self.convert(old)?;
        self.new.check(&new, now)?;
        Ok(new)
    }

    /// The id of a row whose table loses its primary key. It follows from that key, so that writers and the job agree on it.
    /// If two hashes collide, the job fails as for any duplicate, and the next job hashes differently.
    fn row_id(&self, old: &[Datum]) -> SqlResult<i64> {
        let primary = self.old.codec.primary();
        if !self.hashes_row_ids
            && let [only] = &primary.key_columns[..]
            && let value @ (Datum::Int2(_) | Datum::Int4(_) | Datum::Int8(_)) = &old[only.position]
            && let Some(id) = value.as_i64().filter(|id| *id < MADE_ROW_ID_MIN)
        {
            return Ok(id);
        }
        let hash =
            Sha256::new().chain_update(self.job_id.to_be_bytes()).chain_update(primary.encode_key(old)?);
        Ok(hash.finalize().iter().take(8).fold(0, |id, byte| id << 8 | i64::from(*byte)) | i64::MIN)
    }

    /// The name of an indexed column whose values are volatile. Nobody could find a row's entry by converting the row again.
    pub fn volatile_key(&self) -> Option<&str> {
        let (codec, volatile) = (&self.new.codec, self.volatile_columns());
        let is_indexed = |at: usize| {
            codec.primary().row_key().any(|key| key == at)
                || codec.indexes.iter().any(|index| !index.holds_rows && index.codec.depends_on(at))
        };
        let mut columns = codec.descriptor().columns.iter().enumerate();
        columns
            .find(|(at, column)| volatile.contains(&column.id) && is_indexed(*at))
            .map(|(_, column)| &*column.name)
    }

    /// The ids of the columns that get another value each time a row is converted.
    pub fn volatile_columns(&self) -> BTreeSet<u32> {
        let mut volatile = BTreeSet::new();
        for step in &self.steps {
            let before = volatile.clone();
            let mut reads_volatile = |s: &Scalar| matches!(s, Scalar::Column { index, .. } if before.contains(&(step.inputs[*index] as u32)));
            for (id, value) in &step.assignments {
                if planner::rules::is_volatile(value) || value.any(&mut reads_volatile) {
                    volatile.insert(*id as u32);
                }
            }
        }
        volatile
    }
}
