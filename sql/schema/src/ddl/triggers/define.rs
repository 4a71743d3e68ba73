//! What CREATE TRIGGER means. The checks come in PostgreSQL's order.

use crate::ddl::views;
use crate::editor::{Editor, undefined_table};
use catalog::TableDescriptor;
use catalog::descriptor::privilege;
use catalog::routine::RoutineKind;
use catalog::trigger::{BuiltIn, Constraint, Level, Moment, Operation, Trigger};
use catalog::view::ViewDefinition;
use datum::TypeId;
use planner::CatalogView;
use planner::bind::views::{condition_query, describe_condition};
use planner::parse::ddl::ObjectName;
use planner::parse::triggers::{ConstraintClauses, CreateTrigger};
use tables::error::{SqlError, SqlResult, SqlState};

/// The trigger, without its OIDs.
///
/// # Errors
/// For the client.
pub fn trigger(
    edit: &Editor<'_>,
    name: &str,
    (table_name, table): (&ObjectName, &TableDescriptor),
    create: &CreateTrigger,
) -> SqlResult<Trigger> {
    check_relation(table, create)?;
    let constraint = create.constraint.as_ref().map(|clauses| constraint(edit, name, clauses)).transpose()?;
    check_kind(create)?;
    let [old_table, new_table] = transition_names(table, create)?;

    Ok(Trigger {
        name: name.to_owned(),
        moment: create.moment as i32,
        level: create.level as i32,
        operations: create.operations.iter().map(|operation| *operation as u32).sum(),
        condition: condition(edit, (table_name, table), create)?,
        routine_id: function(edit, &create.function)?,
        arguments: create.arguments.clone(),
        column_ids: column_ids(table, &create.columns)?,
        old_table,
        new_table,
        constraint,
        ..Trigger::default()
    })
}

fn invalid(text: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::INVALID_OBJECT_DEFINITION, text)
}

fn wrong_kind(table: &TableDescriptor, kind: &str, detail: &str) -> SqlError {
    SqlError::new(SqlState::WRONG_OBJECT_TYPE, format!("\"{}\" is a {kind}", table.name)).with_detail(detail)
}

fn check_relation(table: &TableDescriptor, create: &CreateTrigger) -> SqlResult<()> {
    let (is_instead, is_for_rows) = (create.moment == Moment::InsteadOf, create.level == Level::Row);
    let has_transitions = !create.transitions.is_empty();

    if table.is_plain_view() {
        let detail = match () {
            () if is_for_rows && !is_instead => "Views cannot have row-level BEFORE or AFTER triggers.",
            () if create.operations.contains(&Operation::Truncate) => "Views cannot have TRUNCATE triggers.",
            () if has_transitions => "Triggers on views cannot have transition tables.",
            () => return Ok(()),
        };
        return Err(wrong_kind(table, "view", detail));
    }
    if is_instead {
        return Err(wrong_kind(table, "table", "Tables cannot have INSTEAD OF triggers."));
    }
    if !table.inherits_from.is_empty() && is_for_rows && has_transitions {
        return Err(SqlError::unsupported(
            "ROW triggers with transition tables are not supported on inheritance children",
        ));
    }
    if table.is_partitioned() && is_for_rows && has_transitions {
        return Err(SqlError::unsupported(format!("\"{}\" is a partitioned table", table.name))
            .with_detail("ROW triggers with transition tables are not supported on partitioned tables."));
    }
    Ok(())
}

fn constraint(edit: &Editor<'_>, name: &str, clauses: &ConstraintClauses) -> SqlResult<Constraint> {
    let mut other_table_id = 0;
    if let Some(from) = &clauses.from {
        (other_table_id, _) = edit.find_relation(from)?.ok_or_else(|| undefined_table(from))?;
        edit.catalog.need(other_table_id, privilege::TRIGGER)?;
    }
    Ok(Constraint {
        name: name.to_owned(),
        timing: clauses.timing as i32,
        other_table_id,
        ..Default::default()
    })
}

fn check_kind(create: &CreateTrigger) -> SqlResult<()> {
    let refusal = match (create.moment, create.level) {
        (_, Level::Row) if create.operations.contains(&Operation::Truncate) => {
            "TRUNCATE FOR EACH ROW triggers are not supported"
        }
        (Moment::InsteadOf, Level::Statement) => "INSTEAD OF triggers must be FOR EACH ROW",
        (Moment::InsteadOf, _) if create.condition.is_some() => {
            "INSTEAD OF triggers cannot have WHEN conditions"
        }
        (Moment::InsteadOf, _) if !create.columns.is_empty() => {
            "INSTEAD OF triggers cannot have column lists"
        }
        _ => return Ok(()),
    };
    Err(SqlError::unsupported(refusal))
}

/// The names of OLD TABLE and NEW TABLE.
fn transition_names(table: &TableDescriptor, create: &CreateTrigger) -> SqlResult<[Option<String>; 2]> {
    let mut names = [None, None];
    for transition in &create.transitions {
        let operation = transition_operation(table, create)?;
        let (word, other) = if transition.is_new { ("NEW", "an INSERT") } else { ("OLD", "a DELETE") };
        if operation == if transition.is_new { Operation::Delete } else { Operation::Insert } {
            return Err(invalid(format!("{word} TABLE can only be specified for {other} or UPDATE trigger")));
        }
        if names[usize::from(transition.is_new)].replace(transition.name.clone()).is_some() {
            return Err(invalid(format!("{word} TABLE cannot be specified multiple times")));
        }
    }

    if names[0].is_some() && names[0] == names[1] {
        return Err(invalid("OLD TABLE name and NEW TABLE name cannot be the same"));
    }
    Ok(names)
}

/// The one operation of a trigger with transition tables.
fn transition_operation(table: &TableDescriptor, create: &CreateTrigger) -> SqlResult<Operation> {
    Err(SqlError::unsupported(match create.operations[..] {
        _ if create.level == Level::Row && table.partition_of.is_some() => {
            "ROW triggers with transition tables are not supported on partitions"
        }
        _ if create.moment != Moment::After => {
            return Err(invalid("transition table name can only be specified for an AFTER trigger"));
        }
        _ if create.operations.contains(&Operation::Truncate) => {
            "TRUNCATE triggers with transition tables are not supported"
        }
        [only] if create.columns.is_empty() => return Ok(only),
        [_] => "transition tables cannot be specified for triggers with column lists",
        _ => "transition tables cannot be specified for triggers with more than one event",
    }))
}

fn condition(
    edit: &Editor<'_>,
    table: (&ObjectName, &TableDescriptor),
    create: &CreateTrigger,
) -> SqlResult<Option<ViewDefinition>> {
    let Some(written) = &create.condition else { return Ok(None) };
    let described = describe_condition(table, create, &written.expr, &edit.catalog)?;
    views::definition_of(edit, &condition_query(table.0, &written.sql), described).map(Some)
}

/// As in PostgreSQL, whoever creates the trigger needs EXECUTE, and whoever fires it does not.
fn function(edit: &Editor<'_>, name: &ObjectName) -> SqlResult<u32> {
    let schema = name.schema.as_deref();
    let built_in = BuiltIn::ALL.into_iter().find(|function| function.name() == name.name);
    if let Some(function) = built_in.filter(|_| schema.is_none_or(|schema| schema == "pg_catalog")) {
        return Ok(function as u32);
    }

    edit.catalog.use_schema_of(name)?;
    let mut candidates = edit.catalog.routines(schema, &name.name).into_iter();
    let Some(routine) = candidates.find(|routine| routine.descriptor.inputs().next().is_none()) else {
        return Err(SqlError::new(SqlState::UNDEFINED_FUNCTION, format!("function {name}() does not exist")));
    };
    edit.catalog.need(routine.id, privilege::EXECUTE)?;

    if routine.descriptor.kind() != RoutineKind::Function
        || routine.descriptor.result_type().id != TypeId::TRIGGER
    {
        return Err(invalid(format!("function {name} must return type trigger")));
    }
    Ok(routine.id)
}

fn column_ids(table: &TableDescriptor, names: &[String]) -> SqlResult<Vec<u32>> {
    let mut ids = Vec::new();
    for name in names {
        let Some(column) = planner::bind::column_named(table, name) else {
            let text = format!("column \"{name}\" of relation \"{}\" does not exist", table.name);
            return Err(SqlError::new(SqlState::UNDEFINED_COLUMN, text));
        };
        if ids.contains(&column.id) {
            let text = format!("column \"{name}\" specified more than once");
            return Err(SqlError::new(SqlState::DUPLICATE_COLUMN, text));
        }
        ids.push(column.id);
    }
    Ok(ids)
}
