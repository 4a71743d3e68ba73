//! The triggers of a table at one catalog: their functions looked up, and their conditions bound.

use crate::compiled::rewrite::draft::is_same;
use crate::compiled::stored::bound_insert;
use crate::error::{SqlError, SqlResult};
use crate::origin::Origin;
use crate::residency::are_open_ids;
use crate::session_catalog::SessionCatalog;
use catalog::partitioning::is_bound_check;
use catalog::trigger::{BuiltIn, Moment, Operation, Trigger};
use datum::record::{Record, RowType};
use datum::{Datum, value_format};
use parking_lot::Mutex;
use planner::bind::views::{BoundCondition, bind_condition};
use planner::callee::Callee;
use planner::plan::Check;
use planner::{CatalogView, Scalar, TableRef, routine};
use std::collections::HashMap;
use std::sync::Arc;

/// The triggers of one catalog. Those of a table are prepared when it is first written.
pub struct Triggers {
    pub catalog: Arc<SessionCatalog>,
    tables: Mutex<HashMap<u32, Arc<TableTriggers>>>,
}

pub(super) struct TableTriggers {
    pub table: TableRef,
    pub row_type: Arc<RowType>,
    /// The position in the descriptor of each field of `row_type`.
    pub positions: Vec<usize>,
    /// In the order in which they fire.
    pub all: Vec<Prepared>,
    /// Of a partition whose triggers may change new rows.
    pub bound: Option<Check>,
    homes: Homes,
    /// The positions of the fields whose old values must not follow a row across a border: all but ids and the region.
    private: Vec<usize>,
}

pub(super) struct Prepared {
    pub stored: Trigger,
    pub function: Function,
    pub condition: Option<BoundCondition>,
    /// What the function is told, for each operation of the trigger.
    contexts: Vec<(Operation, Arc<routine::Trigger>)>,
}

pub(super) enum Function {
    BuiltIn(BuiltIn),
    Routine(Arc<Callee>),
}

/// Where the rows of a table lie.
enum Homes {
    Same(Option<Arc<Origin>>),
    /// The position of the region column, each region's origin, and that of a row which names none of them.
    ByRow(usize, Vec<Arc<Origin>>, Arc<Origin>),
}

impl Triggers {
    pub fn new(catalog: Arc<SessionCatalog>) -> Arc<Triggers> {
        Arc::new(Triggers { catalog, tables: Mutex::default() })
    }

    /// `None`: the table has no triggers.
    ///
    /// # Errors
    /// A part of the catalog is not loaded, or a condition does not bind.
    pub(super) fn of(&self, table: &TableRef) -> SqlResult<Option<Arc<TableTriggers>>> {
        if table.descriptor.triggers.is_empty() {
            return Ok(None);
        }
        self.with_homes(table).map(Some)
    }

    /// As `of`, also for a table without triggers, of which only the places of its rows are wanted.
    pub(super) fn with_homes(&self, table: &TableRef) -> SqlResult<Arc<TableTriggers>> {
        if let Some(known) = self.tables.lock().get(&table.id) {
            return Ok(known.clone());
        }

        // A parent's row triggers see its rows as they are stored.
        let stored = planner::partitions::spans_children(&table.descriptor)
            .then(|| self.catalog.snapshot.table(table.id))
            .flatten();
        let prepared = TableTriggers::new(stored.as_ref().unwrap_or(table), &self.catalog);
        self.catalog.snapshot.check_answered()?;
        let prepared = Arc::new(prepared?);
        self.tables.lock().insert(table.id, prepared.clone());
        Ok(prepared)
    }
}

impl TableTriggers {
    fn new(table: &TableRef, catalog: &SessionCatalog) -> SqlResult<TableTriggers> {
        let descriptor = &table.descriptor;
        let row_type = Arc::new(descriptor.row_type(table.id));
        let columns = descriptor.columns.iter().enumerate();
        let positions = columns.filter(|(_, column)| column.is_public() && !column.hidden).map(|(at, _)| at);

        let prepare = |stored| Prepared::new(stored, table, &row_type, catalog);
        let positions: Vec<usize> = positions.collect();
        let homes = Homes::of(table, catalog);
        let private = match homes {
            Homes::Same(_) => Vec::new(),
            Homes::ByRow(region, ..) => private_fields(table, region, &positions, catalog),
        };
        Ok(TableTriggers {
            table: table.clone(),
            positions,
            all: descriptor.triggers.iter().map(prepare).collect::<SqlResult<_>>()?,
            row_type,
            bound: bound_of(table)?,
            homes,
            private,
        })
    }

    /// The value of OLD or NEW.
    pub fn record(&self, row: &[Datum]) -> Datum {
        self.record_of(self.positions.iter().map(|at| row[*at].clone()).collect())
    }

    pub fn record_of(&self, fields: Vec<Datum>) -> Datum {
        Datum::Record(Record::typed(self.row_type.clone(), fields))
    }

    /// Appends the fields of a row that waits for its triggers.
    pub fn pack(&self, row: &[Datum], out: &mut Vec<u8>) {
        self.positions.iter().for_each(|at| value_format::encode_named(out, &row[*at]));
    }

    /// OLD and NEW, of which `pack` has appended those that the operation has.
    ///
    /// # Errors
    /// The bytes are of another version of the table: a bug.
    pub fn unpack(&self, operation: Operation, mut packed: &[u8]) -> SqlResult<[Datum; 2]> {
        let mut row = |is_absent: bool| -> SqlResult<Datum> {
            if is_absent {
                return Ok(Datum::Null);
            }
            let fields = self.positions.iter().map(|_| value_format::decode(&mut packed));
            Ok(self.record_of(fields.collect::<Result<_, _>>()?))
        };
        Ok([row(operation == Operation::Insert)?, row(operation == Operation::Delete)?])
    }

    /// `None`: its place is of no concern.
    pub fn origin_of(&self, row: &[Datum]) -> Option<&Arc<Origin>> {
        match &self.homes {
            Homes::Same(origin) => origin.as_ref(),
            Homes::ByRow(at, regions, unknown) => {
                Some(regions.iter().find(|origin| origin.region() == row[*at].label()).unwrap_or(unknown))
            }
        }
    }

    /// The origin of a row after its change. A row that moves takes its values along, but not those that the same update replaces.
    pub fn origin_after(&self, [old, new]: [Option<&[Datum]>; 2]) -> Option<Arc<Origin>> {
        let own = self.origin_of(new.or(old)?)?;
        let Some((old, new)) = old.zip(new) else { return Some(own.clone()) };

        let is_replaced = |at: &usize| !old[*at].is_null() && !is_same(&old[*at], &new[*at]);
        match self.origin_of(old) {
            Some(left) if !Arc::ptr_eq(left, own) && self.private.iter().any(is_replaced) => {
                Some(Arc::new(own.with_values_of(left)))
            }
            _ => Some(own.clone()),
        }
    }
}

/// See `TableTriggers::private`. `region` is the position of the region column.
fn private_fields(table: &TableRef, region: usize, fields: &[usize], catalog: &SessionCatalog) -> Vec<usize> {
    let own = &*table.descriptor;
    let is_private = |at: &usize| {
        let name = &own.columns[*at].name;
        let is_open = |domicile| are_open_ids(&catalog.snapshot, (own, domicile), std::slice::from_ref(name));
        *at != region && !own.primary.domiciles().into_iter().all(is_open)
    };
    fields.iter().copied().filter(is_private).collect()
}

fn bound_of(table: &TableRef) -> SqlResult<Option<Check>> {
    if table.descriptor.parent_id().is_none()
        || !table.descriptor.has_row_trigger(Moment::Before, Operation::Insert)
    {
        return Ok(None);
    }
    let (insert, positions) = bound_insert(table)?;
    let mut bound = insert.checks.into_iter().find(|check| is_bound_check(&check.name));
    if let Some(bound) = &mut bound {
        bound.condition.transform(&mut |part| {
            if let Scalar::Column { index, .. } = part {
                *index = positions[*index];
            }
        });
    }
    Ok(bound)
}

impl Homes {
    fn of(table: &TableRef, catalog: &SessionCatalog) -> Homes {
        let (own, primary) = (&*table.descriptor, &table.descriptor.primary);
        let database = catalog.snapshot.database_by_id(own.database_id);
        let Some(database) = database.filter(|database| database.regions.len() > 1 && !own.is_plain_view())
        else {
            return Homes::Same(None);
        };

        let origin = |domicile_id| Origin::of(database, own, kv::DomicileId(domicile_id)).map(Arc::new);
        let column = own.columns.iter().position(|column| column.id == primary.region_column_id);
        let Some(at) = column.filter(|_| !primary.partitions.is_empty()) else {
            return Homes::Same(origin(primary.domicile_id));
        };
        let regions: Vec<_> = primary.partitions.iter().filter_map(|part| origin(part.domicile_id)).collect();
        let unknown = regions.iter().fold(Origin::default(), |all, one| all.mixed_with(one));
        Homes::ByRow(at, regions, Arc::new(unknown))
    }
}

impl Prepared {
    fn new(
        stored: &Trigger,
        table: &TableRef,
        row_type: &Arc<RowType>,
        catalog: &SessionCatalog,
    ) -> SqlResult<Prepared> {
        let function = match stored.built_in() {
            Some(function) => Function::BuiltIn(function),
            None => {
                let gone =
                    || SqlError::internal(format!("the function of trigger \"{}\" is gone", stored.name));
                let routine = catalog.routine_by_id(stored.routine_id).ok_or_else(gone)?;
                Function::Routine(Arc::new(Callee::declared(routine)))
            }
        };
        let condition =
            stored.condition.as_ref().map(|query| bind_condition(table, query, catalog)).transpose()?;

        let context = |operation: Operation| routine::Trigger {
            name: stored.name.as_str().into(),
            when: stored.moment().keyword(),
            level: stored.level().keyword(),
            operation: operation.keyword(),
            table_id: table.id,
            table_name: table.descriptor.name.as_str().into(),
            table_schema: catalog.schema_name(table.descriptor.schema_id).unwrap_or_default().into(),
            arguments: stored.arguments.clone(),
            tables: stored.old_table.iter().chain(&stored.new_table).cloned().collect(),
            row_type: row_type.clone(),
        };
        let contexts =
            stored.each_operation().map(|operation| (operation, Arc::new(context(operation)))).collect();
        Ok(Prepared { stored: stored.clone(), function, condition, contexts })
    }

    /// # Panics
    /// If the trigger is not one for this operation.
    pub fn context(&self, operation: Operation) -> Arc<routine::Trigger> {
        let found = self.contexts.iter().find(|(own, _)| *own == operation);
        found.expect("a trigger fires only for its operations").1.clone()
    }
}
