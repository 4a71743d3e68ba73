//! Compiles an UPDATE or upsert by primary key into a program that the row's leaseholder runs (`update_runner`).
//!
//! A statement qualifies if the row's own entry is all that it reads and writes, whatever the values are. It must also be free of
//! side effects, because the router runs it from the start when the cell declines.

use super::{Conflict, Kind, Write};
use crate::compiled::eval::{Env, eval};
use crate::compiled::pipeline::SingleRow;
use crate::compiled::table::{TableCodec, unused_columns};
use crate::error::SqlResult;
use catalog::change_log::{StepKind, lone_step};
use catalog::descriptor::ElementState;
use catalog::row::Layout;
use datum::{Datum, TypeId};
use kv::large::{RowView, UnusedColumns};
use kv::update::Update;
use kv::{Bytes, Key};
use planner::plan::{Check, ConflictAction};
use planner::program::RowUpdate;
use planner::{Scalar, wire};
use std::sync::Arc;

/// A program runs under a latch, on a thread that serves statements. Larger rows and arguments are left to the router.
pub(crate) const VALUE_BYTES_MAX: usize = 1 << 20;

/// The program of a statement, made once for its plan.
pub struct CellUpdate {
    codec: Arc<TableCodec>,
    code: Bytes,
    /// In an upsert these may read the proposed row, which follows the stored one.
    arguments: Vec<Scalar>,
    /// The constraints of the proposed row. Only an upsert has one.
    proposed_checks: Option<Vec<Check>>,
    returning: Vec<Scalar>,
    unused: UnusedColumns,
}

impl CellUpdate {
    /// `None`: the statement does not qualify. The caller has ruled out triggers, routines and subqueries.
    pub fn of(write: &Write, source: &SingleRow) -> Option<CellUpdate> {
        let (codec, table) = (&write.codec, write.codec.descriptor());
        let (assignments, filter, checks, returning) = match &write.kind {
            Kind::Update { assignments, checks, returning } => {
                (assignments, source.conditions_of_whole_row()?.pop(), checks, returning)
            }
            Kind::Insert { conflict: Some(Conflict { action, arbiters, .. }), checks, returning, .. } => {
                let ConflictAction::Update { assignments, filter } = action else { return None };
                let inserts_one_entry =
                    codec.indexes.len() == 1 && table.foreign_keys.is_empty() && codec.row_id.is_none();
                if !inserts_one_entry || arbiters[..] != [0] || !source.is_repeatable_values() {
                    return None;
                }
                (assignments, filter.clone(), checks, returning)
            }
            _ => return None,
        };

        let columns = codec.columns_len();
        let returning = returning.as_ref().map_or_else(Vec::new, |returning| returning.exprs.clone());
        let qualifies = is_plain_write(write)
            && is_plain_table(codec)
            && assignments.iter().all(|(position, _)| is_only_in_row(codec, *position))
            && returning.iter().all(|value| can_follow_commit(value, columns));
        if !qualifies {
            return None;
        }

        let mut program = RowUpdate {
            layout: Layout::new(codec.table.id, table, &table.primary, &codec.column_ids().ids),
            columns,
            arguments: 0,
            filter,
            assignments: assignments.clone(),
            not_null: codec.not_null.clone(),
            checks: checks.iter().map(|check| check.condition.clone()).collect(),
            returning: returning
                .iter()
                .filter(|value| !matches!(value, Scalar::Column { .. }))
                .cloned()
                .collect(),
        };
        let unused = unused_columns(codec, |position| {
            let assigned = program.assignments.iter().map(|(_, value)| value);
            let mut exprs = assigned.chain(&program.filter).chain(&program.checks).chain(&returning);
            exprs.any(|expr| expr.reads_any(&[position]))
        });
        let arguments = program.extract_arguments()?;
        let code = wire::update::encode(&program)?.into();
        let proposed_checks = matches!(write.kind, Kind::Insert { .. }).then(|| checks.clone());
        Some(CellUpdate { codec: codec.clone(), code, arguments, proposed_checks, returning, unused })
    }

    /// The request of one execution. `None`: something fails, and the ordinary path must decide whether the client hears of it.
    pub fn request(&self, source: &SingleRow, env: Env<'_>) -> Option<Update> {
        let (key, if_absent, row) = match &self.proposed_checks {
            None => (source.key(env).ok()??, None, Vec::new()),
            Some(checks) => {
                let proposed = source.row(None, env).ok()?.filter(|row| row.iter().all(is_small))?;
                self.codec.check_row(checks, &proposed, &proposed, env).ok()?;
                self.returned(&proposed, env).ok().filter(|row| row.iter().all(is_small))?;

                let primary = self.codec.primary();
                let (key, value) = (primary.encode_key(&proposed).ok()?, primary.encode_value(&proposed));
                let stored = std::iter::repeat_n(Datum::Null, self.codec.columns_len());
                (key, Some(value), stored.chain(proposed).collect())
            }
        };

        let values = self.arguments.iter().map(|argument| eval(argument, &row, env).ok().filter(is_small));
        let arguments = Bytes::from(wire::update::encode_arguments(values, env.ctx)?);
        let bytes = arguments.len() + if_absent.as_ref().map_or(0, Bytes::len);
        let log = |kind| match self.codec.logged {
            Some(_) => Bytes::from(lone_step(kind, &key)),
            None => Bytes::new(),
        };
        let log_if_absent = if if_absent.is_some() { log(StepKind::Insert) } else { Bytes::new() };
        let log = log(StepKind::Update);
        (bytes <= VALUE_BYTES_MAX).then(|| Update {
            log,
            log_if_absent,
            key,
            code: self.code.clone(),
            arguments,
            if_absent,
            unused_columns: self.unused.0,
        })
    }

    /// Computes RETURNING from the entry that the cell has written.
    ///
    /// # Errors
    /// The entry is malformed.
    pub fn returned_for(&self, key: &Key, value: &[u8], env: Env<'_>) -> SqlResult<Vec<Datum>> {
        let mut row = vec![Datum::Null; self.codec.columns_len()];
        self.codec.primary().decode(
            key,
            RowView::of(key, value).columns,
            &vec![true; row.len()],
            &mut row,
        )?;
        self.returned(&row, env)
    }

    fn returned(&self, row: &[Datum], env: Env<'_>) -> SqlResult<Vec<Datum>> {
        self.returning.iter().map(|value| Ok(eval(value, row, env)?)).collect()
    }
}

fn is_small(value: &Datum) -> bool {
    value.extent().encoded_bytes() <= VALUE_BYTES_MAX
}

/// Whether the statement needs no view, row policy, generated column or routing to a partition.
fn is_plain_write(write: &Write) -> bool {
    write.is_in_place()
        && write.generated.is_empty()
        && write.row_checks.is_empty()
        && write.routes.is_none()
        && !write.is_through_view()
        && !write.has_extra
}

/// Whether the table is stored in one domicile, has no policy, logs no old rows, and is not being changed.
fn is_plain_table(codec: &TableCodec) -> bool {
    let table = codec.descriptor();
    let is_settled = codec.mirrors.is_empty()
        && codec.resharded.is_none()
        && table.scaffolds.is_empty()
        && table.new_primary.is_none()
        && table.columns.iter().all(|column| column.is_public())
        && codec.indexes.iter().all(|index| index.state == ElementState::Public);
    let has_policy = table.watched_residency.is_some()
        || table.residency_change.is_some()
        || crate::policy::uses(table).next().is_some();
    let has_defined_types = table
        .columns
        .iter()
        .filter_map(|column| TypeId(column.type_oid).catalog_type())
        .any(|ty| !ty.is_enum());

    is_settled
        && !has_policy
        && !codec.logs_whole_old_rows()
        && !has_defined_types
        && table.view.is_none()
        && table.partition_of.is_none()
        && codec.primary().region().is_none()
        && codec.indexes[0].has_point_keys()
}

/// Whether no key, index entry or foreign key depends on a column. A column that other tables reference is in a unique index.
fn is_only_in_row(codec: &TableCodec, position: usize) -> bool {
    let table = codec.descriptor();
    let (id, primary) = (table.columns[position].id, &table.primary);
    !codec.primary().row_key().any(|key| key == position)
        && !primary.columns.iter().any(|key| key.declared_column_id() == id)
        && !codec.indexes[1..].iter().any(|index| index.codec.depends_on(position))
        && !table.foreign_keys.iter().any(|key| key.column_ids.contains(&id))
}

/// Whether a value of RETURNING needs only the new row, and can be printed without a look-up in the catalog.
fn can_follow_commit(value: &Scalar, columns: usize) -> bool {
    let ty = value.ty().id.innermost();
    !(ty.is_reg()
        || ty.is_row()
        || value.any(&mut |part| matches!(part, Scalar::Column { index, .. } if *index >= columns)))
}
