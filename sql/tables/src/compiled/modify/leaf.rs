//! The write of a statement to one partition of the table that it names.
//!
//! The statement's expressions stay as they are, over a row of the named table (`planner::partitions::widened`). The partition's own
//! checks and generated columns are put into the same terms.

use super::Write;
use crate::compiled::stored::bound_insert;
use crate::compiled::table::Tables;
use crate::error::{SqlError, SqlResult, SqlState};
use catalog::LocalityKind;
use catalog::partitioning::is_bound_check;
use catalog::row::XMIN_STAMP_ID;
use catalog::trigger::{Moment, Operation};
use datum::functions::ctid::OF_KEY;
use datum::{Datum, EvalContext, TypeId};
use planner::bind::ctid::{self, tagged_region_column};
use planner::bind::xmin::stamped_like;
use planner::partitions::{CTID_ID, OWN_COLUMNS_ID, REGION_TAG_ID, TABLEOID_ID, Tree};
use planner::plan::{Check, ConflictAction, Delete, Generated, Insert, PlanKind, RelKind, Update};
use planner::{Scalar, TableRef};

/// The position of a column of the named table that the partition does not store.
pub(super) const ABSENT: usize = usize::MAX;

/// Where a row of the named table says which partition holds it, and carries the columns that only the partition has.
#[derive(Clone, Copy)]
pub(super) struct Carried {
    pub tableoid: usize,
    pub own: usize,
}

/// What `Write::positions` leaves unsaid of a partition.
pub(super) struct OwnColumns {
    carried: Carried,
    table_id: u32,
    /// In the partition's descriptor, for each field of the record.
    positions: Vec<usize>,
    /// The position of the row id in the named table's row, and in the partition's descriptor.
    row_id: Option<(usize, usize)>,
    /// The position of the region tag in the named table's row, and that of the region in the partition's descriptor.
    region_tag: Option<(usize, Option<usize>)>,
}

pub(super) struct Leaf {
    pub write: Write,
    /// The record of a new row's own columns.
    pub defaults: Scalar,
    /// The field of that record which says where a row lives.
    pub region: Option<usize>,
    /// All of a new row.
    pub generated: Vec<Generated>,
    pub checks: Vec<Check>,
}

impl Carried {
    pub fn of(columns: &[u32]) -> SqlResult<Carried> {
        let position = |id| columns.iter().position(|column| *column == id);
        let found = position(TABLEOID_ID)
            .zip(position(OWN_COLUMNS_ID))
            .map(|(tableoid, own)| Carried { tableoid, own });
        found.ok_or_else(|| SqlError::internal("a row of a partitioned table does not say its partition"))
    }
}

impl OwnColumns {
    /// From the named table's row to the partition's.
    pub fn unpack(&self, row: &[Datum], full: &mut [Datum]) {
        if let Datum::Record(values) = &row[self.carried.own] {
            self.positions.iter().zip(values.iter()).for_each(|(at, value)| full[*at] = value.clone());
        }
    }

    pub fn pack(&self, full: &[Datum], row: &mut [Datum]) {
        let values: Vec<Datum> = self.positions.iter().map(|at| full[*at].clone()).collect();
        row[self.carried.tableoid] = Datum::Oid(self.table_id);
        row[self.carried.own] = Datum::Record(values.into());
        if let Some((named, own)) = self.row_id {
            row[named] = full[own].clone();
        }
        if let Some((named, own)) = self.region_tag {
            let tag = |at: usize| {
                (OF_KEY.eval)(&EvalContext::default(), &full[at..=at]).expect("every key has a ctid")
            };
            row[named] = own.filter(|at| !full[*at].is_null()).map_or(Datum::Null, tag);
        }
    }
}

impl Leaf {
    /// `statement`: a write to the first level of `tree`, whose rows are `columns` of `named`.
    ///
    /// # Errors
    /// 42P10: the partition lacks an arbiter. A descriptor is malformed.
    pub fn new(
        statement: &PlanKind,
        named: &TableRef,
        columns: &[u32],
        tree: &Tree,
        at: usize,
    ) -> SqlResult<Leaf> {
        let (table, carried) =
            (stamped_like(tree.leaves[at].table.clone(), &named.descriptor), Carried::of(columns)?);
        let (above, own) = (&*named.descriptor, table.descriptor.clone());
        let shared = |id: &u32| Some(own.shared_column(above.column(*id)?)?.id);
        let (shared_ids, beyond): (Vec<_>, Vec<_>) =
            (columns.iter().map(shared).collect(), own.columns_beyond(above).collect());

        // Each written column of the partition as a value of the named table's row.
        let (bound, _) = bound_insert(&table)?;
        let field = |index: usize| {
            let arg = Box::new(Scalar::column(carried.own, TypeId::RECORD));
            Scalar::Field { arg, index, ty: beyond[index].sql_type() }
        };
        let place = |id: u32| shared_ids.iter().position(|shared| *shared == Some(id));
        let field_of = |id: u32| beyond.iter().position(|column| column.id == id);
        let over_row = |mut expr: Scalar| {
            expr.transform(&mut |part| {
                if let Scalar::Column { index, ty } = *part {
                    let id = bound.columns[index];
                    *part = place(id)
                        .map(|at| Scalar::column(at, ty))
                        .or(field_of(id).map(field))
                        .unwrap_or(Scalar::null(ty));
                }
            });
            expr
        };

        let generate = |Generated { column, value }: &Generated| {
            let (id, value) = (bound.columns[*column], over_row(value.clone()));
            let Some(changed) = field_of(id) else {
                return place(id).map(|column| Generated { column, value });
            };
            let fields = (0..beyond.len()).map(|at| if at == changed { value.clone() } else { field(at) });
            Some(Generated { column: carried.own, value: Scalar::Row(fields.collect()) })
        };
        let mut generated: Vec<Generated> = bound.generated.iter().filter_map(generate).collect();
        if let Some(column) = columns.iter().position(|id| *id == CTID_ID) {
            let value = ctid::of_row(&own, |key| {
                let shared = place(key.id).map(|at| Scalar::column(at, key.sql_type()));
                shared.or(field_of(key.id).map(field)).unwrap_or(Scalar::null(key.sql_type()))
            });
            generated.push(Generated { column, value });
        }

        // A row that was routed here meets the bound.
        let check = |check: &Check| Check { condition: over_row(check.condition.clone()), ..check.clone() };
        let (bounds, checks): (Vec<_>, Vec<_>) =
            bound.checks.iter().map(check).partition(|check| is_bound_check(&check.name));

        let RelKind::Values(rows) = &bound.source.kind else {
            return Err(SqlError::internal("defaults that are no values"));
        };
        let default =
            |id: u32| rows.first()?.get(bound.columns.iter().position(|column| *column == id)?).cloned();
        let defaults =
            Scalar::Row(beyond.iter().map(|c| default(c.id).unwrap_or(Scalar::null(c.sql_type()))).collect());

        let is_by_row = own.locality.kind() == LocalityKind::ByRow;
        let region = field_of(own.locality.column_id).filter(|_| is_by_row);

        let may_change_all = own.has_row_trigger(Moment::Before, Operation::Update);
        let tables = &mut Tables::default();
        let mut write = match statement {
            PlanKind::Insert(insert) => {
                let (mut on_conflict, mut checks) = (insert.on_conflict.clone(), checks.clone());
                if let Some(conflict) = &mut on_conflict {
                    conflict.arbiters = arbiters(&conflict.arbiters, tree, at)?;
                    if let ConflictAction::Update { assignments, .. } = &conflict.action {
                        let assigned: Vec<usize> = assignments.iter().map(|(at, _)| *at).collect();
                        checks.extend(
                            bounds
                                .into_iter()
                                .filter(|bound| may_change_all || bound.condition.reads_any(&assigned)),
                        );
                    }
                }
                let (made_unique, generated) =
                    (insert.made_unique.iter().filter_map(shared).collect(), generated.clone());
                Write::insert(
                    &Insert {
                        table,
                        columns: Vec::new(),
                        generated,
                        checks,
                        on_conflict,
                        made_unique,
                        ..(**insert).clone()
                    },
                    tables,
                )?
            }
            PlanKind::Update(update) => {
                let mut changed: Vec<usize> = update.assignments.iter().map(|(at, _)| *at).collect();
                let mut unshared = changed
                    .iter()
                    .filter(|at| shared_ids[**at].is_none())
                    .filter_map(|at| above.column(columns[*at]));
                if let Some(lacking) =
                    unshared.find(|column| column.hidden && column.is_public() && above.has_children())
                {
                    let text = format!(
                        "child table \"{}\" does not have the hidden column \"{}\"",
                        own.name, lacking.name
                    );
                    return Err(
                        SqlError::unsupported(text).with_hint("Update the tables one by one, with ONLY.")
                    );
                }

                // A column on its way in may still be empty.
                changed.extend(own.filling_column().map(|_| carried.own));
                changed.extend(place(XMIN_STAMP_ID));
                let is_due = |generated: &&Generated| {
                    may_change_all
                        || changed.contains(&generated.column)
                        || generated.value.reads_any(&changed)
                };
                let generated = generated.iter().filter(is_due).cloned().collect();
                let applies = |check: &&Check| !update.fills_column || check.is_of_residency();
                let checks = checks.iter().filter(applies).cloned().collect();
                Write::update(
                    &Update { table, columns: Vec::new(), generated, checks, ..(**update).clone() },
                    tables,
                )?
            }
            PlanKind::Delete(delete) => {
                Write::delete(&Delete { table, columns: Vec::new(), ..(**delete).clone() }, tables)?
            }
            _ => return Err(SqlError::internal("a statement that writes no partition")),
        };

        let position = |id: &Option<u32>| id.map_or(Ok(ABSENT), |id| write.codec.position(id));
        write.positions = shared_ids.iter().map(position).collect::<SqlResult<_>>()?;
        let positions =
            beyond.iter().map(|column| write.codec.position(column.id)).collect::<SqlResult<_>>()?;
        let row_id = columns.iter().position(|id| Some(*id) == above.row_id()).zip(write.codec.row_id);
        let tagged = tagged_region_column(&own).map(|id| write.codec.position(id)).transpose()?;
        let region_tag = columns.iter().position(|id| *id == REGION_TAG_ID).map(|at| (at, tagged));
        write.named_id = named.id;
        write.own_columns = Some(Box::new(OwnColumns {
            carried,
            table_id: write.codec.table.id,
            positions,
            row_id,
            region_tag,
        }));
        Ok(Leaf { write, defaults, region, generated, checks })
    }
}

/// The ids of a leaf's indexes that stand for these of the first level.
fn arbiters(ids: &[u32], tree: &Tree, at: usize) -> SqlResult<Vec<u32>> {
    let leaf = &tree.leaves[at];
    let mut path: Vec<&TableRef> = tree.path(Some(leaf.above)).map(|level| &level.table).collect();
    path.reverse();
    path.push(&leaf.table);

    let own = |id: &u32| {
        let first = path[0].descriptor.index(*id)?;
        Some(path[1..].iter().try_fold(first, |above, table| table.descriptor.index_for(above.oid))?.id)
    };
    ids.iter().map(own).collect::<Option<_>>().ok_or_else(|| {
        let text = "there is no unique or exclusion constraint matching the ON CONFLICT specification";
        SqlError::new(SqlState::INVALID_COLUMN_REFERENCE, text).with_detail(format!(
            "Partition \"{}\" has no index that is attached to the parent's.",
            leaf.table.descriptor.name
        ))
    })
}
