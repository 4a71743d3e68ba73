//! The definitions that a child or a partition shares with its parent, and the actions of ALTER TABLE that would make them differ.

use super::{invalid_object, invalid_table, mismatch};
use crate::editor::Editor;
use catalog::inheritance::Part;
use catalog::not_null::NotNull;
use catalog::{ColumnDescriptor, ConstraintDescriptor, TableDescriptor};
use planner::bind::partitions::is_same_check;
use planner::parse::ddl::{AlterTable, TableConstraint};
use planner::parse::stored::column_names;
use tables::error::{SqlError, SqlResult, SqlState};

/// Whether two defaults or generation expressions compute the same for the rows of a table.
pub fn is_same_value(edit: &Editor<'_>, table: &TableDescriptor, a: &str, b: &str) -> bool {
    is_same_check(&edit.catalog, table, &format!("({a}\n) IS NULL"), &format!("({b}\n) IS NULL"))
}

/// The checks that the children of a table inherit.
pub fn inheritable_checks(table: &TableDescriptor) -> impl Iterator<Item = &ConstraintDescriptor> {
    table.declared_checks().filter(|check| !check.not_inherited)
}

/// Checks that an existing table has the columns and checks of its new parent.
pub fn check_definition(edit: &Editor<'_>, parent: &TableDescriptor, own: &TableDescriptor) -> SqlResult<()> {
    for wanted in parent.visible_columns() {
        let name = &wanted.name;
        let missing = || mismatch(format!("child table is missing column \"{name}\""));
        let column = own.shared_column(wanted).ok_or_else(missing)?;
        check_type(own, column, wanted)?;
        // A partition is given a constraint that is NOT VALID.
        let allows_null = if wanted.not_null {
            !column.not_null
        } else {
            !parent.is_partitioned() && !own.refuses_null(column)
        };

        return Err(mismatch(match (&wanted.generated_sql, &column.generated_sql) {
            _ if parent.passes_on(Part::NotNull(name)) && allows_null => {
                format!("column \"{name}\" in child table must be marked NOT NULL")
            }
            (Some(_), None) => format!("column \"{name}\" in child table must be a generated column"),
            // Rows are routed before it is computed, and a scan of the parent would not compute a virtual one.
            (None, Some(_)) if parent.is_partitioned() || column.is_virtual => {
                format!("column \"{name}\" in child table must not be a generated column")
            }
            (Some(_), Some(_)) if wanted.is_virtual != column.is_virtual => {
                format!("column \"{name}\" inherits from generated column of different kind")
            }
            (Some(a), Some(b)) if !is_same_value(edit, own, a, b) => {
                format!("column \"{name}\" in child table has a conflicting generation expression")
            }
            _ => continue,
        }));
    }

    for ConstraintDescriptor { name, check_sql, .. } in inheritable_checks(parent) {
        let Some(check) = own.checks.iter().find(|check| check.name == *name) else {
            return Err(mismatch(format!("child table is missing constraint \"{name}\"")));
        };
        if !is_same_check(&edit.catalog, own, &check.check_sql, check_sql) {
            return Err(mismatch(format!(
                "child table \"{}\" has different definition for check constraint \"{name}\"",
                own.name
            )));
        }
    }
    Ok(())
}

/// Checks that a column of `own` has the type and the collation that its parent wants.
pub fn check_type(
    own: &TableDescriptor,
    column: &ColumnDescriptor,
    wanted: &ColumnDescriptor,
) -> SqlResult<()> {
    let text =
        |what| format!("child table \"{}\" has different {what} for column \"{}\"", own.name, column.name);
    if column.sql_type() != wanted.sql_type() {
        return Err(mismatch(text("type")));
    }
    if column.collation_oid() != wanted.collation_oid() {
        return Err(SqlError::new(SqlState::COLLATION_MISMATCH, text("collation")));
    }
    Ok(())
}

/// Checks that a child's check is as strong as the parent's of the same name. Messages call the child `place`.
pub fn check_strength(
    own: &ConstraintDescriptor,
    wanted: &ConstraintDescriptor,
    place: &str,
) -> SqlResult<()> {
    let kind = if own.not_inherited {
        "non-inherited"
    } else if own.not_enforced && !wanted.not_enforced {
        "NOT ENFORCED"
    } else if own.not_valid && !wanted.not_valid && !wanted.not_enforced {
        "NOT VALID"
    } else {
        return Ok(());
    };
    Err(invalid_object(format!("constraint \"{}\" conflicts with {kind} constraint on {place}", own.name)))
}

/// Returns a NOT NULL constraint of `own` that is NO INHERIT, although `parent` passes it on.
pub fn withheld_not_null<'t>(parent: &TableDescriptor, own: &'t TableDescriptor) -> Option<NotNull<'t>> {
    own.not_nulls()
        .into_iter()
        .find(|it| it.not_inherited && parent.passes_on(Part::NotNull(&it.column.name)))
}

/// Checks that a new check may merge with the one of the same name that a table has, and tells the client that it does.
pub fn merge_check(
    edit: &mut Editor<'_>,
    table: &TableDescriptor,
    existing: &ConstraintDescriptor,
    new: &ConstraintDescriptor,
) -> SqlResult<()> {
    let (name, place) = (&new.name, format!("relation \"{}\"", table.name));
    if !is_same_check(&edit.catalog, table, &existing.check_sql, &new.check_sql) {
        return Err(duplicate_constraint(table, name));
    }
    check_strength(existing, new, &place)?;
    if new.not_inherited {
        return Err(invalid_object(format!(
            "constraint \"{name}\" conflicts with inherited constraint on {place}"
        )));
    }

    edit.notice(format!("merging constraint \"{name}\" with inherited definition"));
    Ok(())
}

pub fn duplicate_constraint(table: &TableDescriptor, name: &str) -> SqlError {
    let text = format!("constraint \"{name}\" for relation \"{}\" already exists", table.name);
    SqlError::new(SqlState::DUPLICATE_OBJECT, text)
}

/// Checks that a child can evaluate a check of its parent, which may name the parent's whole row or a hidden column.
pub fn check_names(own: &TableDescriptor, check: &ConstraintDescriptor) -> SqlResult<()> {
    let names = column_names(&planner::parse::parse_expr(&check.check_sql)?);
    let is_missing =
        |name: &&String| *name != "tableoid" && own.columns.iter().all(|column| column.name != **name);
    let Some(name) = names.iter().find(is_missing) else { return Ok(()) };

    Err(SqlError::unsupported(format!("table \"{}\" cannot inherit constraint \"{}\"", own.name, check.name))
        .with_detail(format!("The constraint refers to \"{name}\", which is not a column of that table."))
        .with_hint("Declare the constraint NO INHERIT."))
}

/// A scan of a parent adds this column (`planner::partitions::widened`).
pub fn check_no_tableoid(parent: &TableDescriptor) -> SqlResult<()> {
    if parent.column_by_name("tableoid").is_none() {
        return Ok(());
    }
    let text = "column name \"tableoid\" conflicts with a system column name";
    Err(SqlError::new(SqlState::DUPLICATE_COLUMN, text))
}

/// Refuses an action that ONLY would keep from the children of `parent`, although they need it too.
pub fn check_only(parent: &TableDescriptor, action: &AlterTable) -> SqlResult<()> {
    let is_check = |name: &str| parent.passes_on(Part::Check(name));
    Err(invalid_table(match action {
        AlterTable::DropExpression { .. } => {
            return Err(SqlError::unsupported(
                "ALTER TABLE / DROP EXPRESSION must be applied to child tables too",
            ));
        }
        AlterTable::AddColumn { .. } => "column must be added to child tables too".to_owned(),
        AlterTable::SetExpression { column, .. } if is_virtual(parent, column) => {
            return Err(SqlError::unsupported("expression must be set in child tables too"));
        }
        AlterTable::AddConstraint(TableConstraint::Check { not_inherited: false, .. }) => {
            "constraint must be added to child tables too".to_owned()
        }
        AlterTable::AlterColumnType { name, .. } => {
            format!("type of inherited column \"{name}\" must be changed in child tables too")
        }
        AlterTable::RenameColumn { from, .. } => {
            format!("inherited column \"{from}\" must be renamed in child tables too")
        }
        AlterTable::RenameConstraint { from, .. } if is_check(from) => {
            format!("inherited constraint \"{from}\" must be renamed in child tables too")
        }
        AlterTable::ValidateConstraint { name }
            if inheritable_checks(parent).any(|check| check.name == *name && check.not_valid) =>
        {
            "constraint must be validated on child tables too".to_owned()
        }
        _ => return Ok(()),
    }))
}

/// Refuses an action of a statement that names `own`, if it would change something that comes from `parent`.
pub fn check_on_child(own: &TableDescriptor, parent: &TableDescriptor, action: &AlterTable) -> SqlResult<()> {
    let is_column = |name: &str| parent.passes_on(Part::Column(name));
    let is_check = |name: &str| parent.passes_on(Part::Check(name));
    Err(invalid_table(match action {
        AlterTable::DropColumn { name, .. } if is_column(name) => {
            format!("cannot drop inherited column \"{name}\"")
        }
        AlterTable::AlterColumnType { name, .. } if is_column(name) => {
            format!("cannot alter inherited column \"{name}\"")
        }
        AlterTable::RenameColumn { from, .. } if is_column(from) => {
            format!("cannot rename inherited column \"{from}\"")
        }
        AlterTable::DropExpression { column, .. } if is_column(column) => {
            "cannot drop generation expression from inherited column".to_owned()
        }
        AlterTable::SetExpression { column, .. } if is_column(column) && is_virtual(own, column) => {
            return Err(SqlError::unsupported("a child cannot have its own expression for a virtual column")
                .with_hint("Set the expression of the parent."));
        }
        AlterTable::DropConstraint { name, .. } if is_check(name) => {
            return Err(inherited_constraint(own, name));
        }
        AlterTable::RenameConstraint { from, .. } if is_check(from) => {
            format!("cannot rename inherited constraint \"{from}\"")
        }
        _ => return Ok(()),
    }))
}

/// A scan of a parent computes a virtual column by the parent's expression, so all children must have the same one.
fn is_virtual(table: &TableDescriptor, column: &str) -> bool {
    table.column_by_name(column).is_some_and(|own| own.is_virtual)
}

/// Checks that a column of `own` may merge with a new one of its parent, whose expression is `wanted` if it is virtual.
pub fn check_virtual(
    edit: &Editor<'_>,
    own: &TableDescriptor,
    column: &ColumnDescriptor,
    wanted: Option<&str>,
) -> SqlResult<()> {
    match (column.virtual_sql(), wanted) {
        (None, None) => Ok(()),
        (Some(a), Some(b)) if is_same_value(edit, own, a, b) => Ok(()),
        _ => Err(mismatch(format!("inherited column \"{}\" has a generation conflict", column.name))),
    }
}

/// The error for a drop of a constraint that a parent requires.
pub fn inherited_constraint(own: &TableDescriptor, name: &str) -> SqlError {
    invalid_table(format!("cannot drop inherited constraint \"{name}\" of relation \"{}\"", own.name))
}
