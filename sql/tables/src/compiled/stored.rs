//! Binds a table's definition by its descriptor alone, and words the errors of stored rows that do not fit it.

use crate::error::{SqlError, SqlResult, SqlState};
use catalog::TableDescriptor;
use catalog::partitioning::{BOUND_CHECK, UPDATED_BOUND_CHECK};
use datum::EnumTypes;
use planner::{CatalogView, PlanKind, Relation, TableRef, plan::Insert};
use std::sync::Arc;

/// A catalog of one table, enough to bind its constraints.
pub struct OneTable<'a>(pub &'a TableRef);

impl CatalogView for OneTable<'_> {
    /// The expressions name routines by id, so one that binds in 15 means the same in 18.
    fn postgres_version(&self) -> datum::PostgresVersion {
        datum::PostgresVersion::V18
    }
    fn current_database(&self) -> &str {
        ""
    }
    fn current_user(&self) -> &str {
        ""
    }
    fn search_path(&self) -> Vec<String> {
        vec!["public".to_owned()]
    }
    fn schema_exists(&self, _: &str) -> bool {
        true
    }
    fn relation(&self, _: Option<&str>, _: &str) -> Option<Relation> {
        let mut table = self.0.clone();
        if table.descriptor.is_partitioned() {
            // Its definition does not depend on its partitions.
            Arc::make_mut(&mut table.descriptor).partitioning = None;
        }
        Some(Relation::Table(table))
    }
    fn table_by_id(&self, id: u32) -> Option<TableRef> {
        (id == self.0.id).then(|| self.0.clone())
    }
    fn schema_name(&self, _: u32) -> Option<String> {
        Some("public".to_owned())
    }
    fn role(&self, _: &str) -> Option<Arc<catalog::RoleDescriptor>> {
        None
    }
    fn has_own_collation(&self) -> bool {
        self.0.descriptor.has_own_collation()
    }
    fn collation(&self, oid: u32) -> Option<datum::collation::Collation> {
        self.0.descriptor.collation(oid)
    }
    fn enums(&self) -> EnumTypes {
        enums(&self.0.descriptor)
    }
    fn routine_copies(&self) -> Option<&catalog::routine_copies::RoutineCopies> {
        self.0.descriptor.routines.as_deref()
    }
}

pub fn enums(table: &TableDescriptor) -> EnumTypes {
    table.used_types()
}

/// How writers compute and check a row, and where in the descriptor the columns of that row are.
pub fn bound_insert(table: &TableRef) -> SqlResult<(Insert, Vec<usize>)> {
    let unbound = || SqlError::internal(format!("an insertion into table {} was not bound", table.id));
    // Nobody inserts into a materialised view, but a domain has its rows checked.
    let as_table = |_| TableRef {
        descriptor: Arc::new(TableDescriptor { view: None, ..(*table.descriptor).clone() }),
        ..*table
    };
    let as_table = table.descriptor.view.as_ref().map(as_table);
    let table = as_table.as_ref().unwrap_or(table);
    let statements = planner::parse("INSERT INTO t DEFAULT VALUES")?;
    let plan = planner::bind(statements.first().ok_or_else(unbound)?, &OneTable(table), &[])?;
    let PlanKind::Insert(insert) = plan.kind else { return Err(unbound()) };
    let position = |id: &u32| table.descriptor.columns.iter().position(|c| c.id == *id);
    let positions = insert.columns.iter().map(position).collect::<Option<Vec<_>>>().ok_or_else(unbound)?;
    Ok((*insert, positions))
}

/// 23502.
pub fn contains_nulls(table: &TableDescriptor, position: usize) -> SqlError {
    let column = &table.columns[position].name;
    let text = format!("column \"{column}\" of relation \"{}\" contains null values", table.name);
    of_table(table, SqlError::new(SqlState::NOT_NULL_VIOLATION, text).with_column(column.clone()))
}

/// 23514, or 23502 for the NOT NULL constraint of a virtual column.
pub fn violated_by_some_row(table: &TableDescriptor, check: &str) -> SqlError {
    if let Some(position) = table.position_of_virtual_check(check) {
        return contains_nulls(table, position);
    }
    let (name, error) =
        (&table.name, |text: String| of_table(table, SqlError::new(SqlState::CHECK_VIOLATION, text)));
    match check {
        BOUND_CHECK => error(format!("partition constraint of relation \"{name}\" is violated by some row")),
        UPDATED_BOUND_CHECK => error(format!(
            "updated partition constraint for default partition \"{name}\" would be violated by some row"
        )),
        _ => error(format!("check constraint \"{check}\" of relation \"{name}\" is violated by some row"))
            .with_constraint(check),
    }
}

/// Fills the fields of an error that name its table.
pub fn of_table(table: &TableDescriptor, mut error: SqlError) -> SqlError {
    error.0.table = Some(table.name.clone());
    error.0.schema_id = table.schema_id;
    error
}
