//! A table's own copies of routines (`catalog::routine_copies`). Each edit of the table makes them anew.

use super::edit::Editor;
use catalog::partitioning::is_bound_check;
use catalog::routine_copies::{RoutineCopies, marked};
use catalog::{ColumnDescriptor, TableDescriptor};
use planner::bind::literals::Site;
use planner::bind::lowering::{Copier, is_computed_alike, is_steady};
use tables::error::{SqlError, SqlResult, SqlState};

/// Copies that a table may not have yet.
pub struct NewCopies(Option<Box<RoutineCopies>>);

impl Editor<'_> {
    pub fn copies_of_today(&self, table: &TableDescriptor) -> NewCopies {
        if !table.calls_routines() {
            return NewCopies(None);
        }
        let mut copier = Copier::new(&self.catalog, table, table.routines.as_deref(), &self.session.eval);
        copier.add_table(table);
        NewCopies(copier.finish())
    }

    /// Lets the job that fills a new generated column use the session's time zone, unless other values depend on the earlier one.
    pub fn renew_time_zone(&self, table: &mut TableDescriptor) {
        let calls = |sql: &String| marked(sql).next().is_some();
        let is_fixed = |column: &ColumnDescriptor| {
            column.generated_sql.as_ref().is_some_and(calls) && !table.follows_writer(column)
        };
        let is_needed = table.columns.iter().any(is_fixed)
            || table.checks.iter().any(|check| is_bound_check(&check.name) && calls(&check.check_sql));

        if let Some(copies) = table.routines.as_mut().filter(|_| !is_needed) {
            copies.time_zone = self.session.eval.time_zone.to_string();
        }
    }

    /// Call it before stored rows are checked. A job runs the routines without asking for rights.
    ///
    /// # Errors
    /// 42501: the role may not execute one of them.
    pub fn may_compute_check(&self, table: &TableDescriptor, oid: u32) -> SqlResult<()> {
        let mut copier = Copier::new(&self.catalog, table, table.routines.as_deref(), &self.session.eval);
        for check in table.checks.iter().filter(|check| check.oid == oid) {
            copier.add(&check.check_sql, Site::Row { table: &table.name, columns: &table.columns, ty: None });
        }
        Ok(copier.check_rights()?)
    }

    /// A generated column keeps its copies where those of today would break it, as when a routine that they call was dropped.
    pub fn used_routines(&self, table: &TableDescriptor) -> Option<Box<RoutineCopies>> {
        let new = self.copies_of_today(table);
        let Some(mut kept) = table.routines.clone().filter(|_| new.check(self, table).is_err()) else {
            return new.0;
        };
        new.0.iter().for_each(|new| kept.merge(new));
        Some(kept)
    }
}

impl NewCopies {
    /// # Errors
    /// 42P17: a generated column would not be immutable. 0A000: queries would look for its rows in the wrong place.
    pub fn check(&self, edit: &Editor<'_>, table: &TableDescriptor) -> SqlResult<()> {
        let Some(new) = self.0.as_deref() else { return Ok(()) };
        let marks = |column: &ColumnDescriptor| {
            column.generated_sql.iter().flat_map(|sql| marked(sql)).collect::<Vec<_>>()
        };

        for column in table.columns.iter().filter(|column| !column.is_leaving() && !marks(column).is_empty())
        {
            let what = format!("generated column \"{}\" of table \"{}\"", column.name, table.name);
            if !is_steady(&edit.catalog, table, column, new) {
                return Err(SqlError::new(
                    SqlState::INVALID_OBJECT_DEFINITION,
                    "generation expression is not immutable",
                )
                .with_detail(format!("The {what} needs IMMUTABLE functions that touch no table.")));
            }

            let old = table
                .routines
                .as_deref()
                .filter(|old| marks(column).iter().all(|id| old.routine(*id).is_some()));
            if table.places_rows_by(column.id)
                && old.is_some_and(|old| !is_computed_alike(&edit.catalog, table, column, [old, new]))
            {
                return Err(SqlError::unsupported(format!(
                    "cannot change a function of the {what}, which places its rows"
                )));
            }
        }
        Ok(())
    }
}
