//! Checks the options by which rows expire (`catalog::expiry`), and keeps their expression in step with the columns.
//!
//! The expression is stored as text and bound by each pass. It may therefore name only columns and built-in objects.

use catalog::cron::Cron;
use catalog::expiry::{self, COLUMN, EXPIRE_AFTER, EXPRESSION, Expiry, JOB_CRON, PAUSE, TTL};
use catalog::rewrite::Assignment;
use catalog::{ColumnDescriptor, TableDescriptor};
use datum::functions::string_any::quote_literal;
use datum::text_format::{self, parse_bool};
use datum::{Datum, EvalContext, TypeId};
use planner::Scalar;
use planner::bind::conversion::assigned_value;
use planner::parse::ast::ExprKind;
use planner::parse::ddl::ColumnDef;
use planner::parse::storage::{ParameterChange, Parameters};
use planner::parse::stored::{names_column, rename_columns};
use tables::SessionCatalog;
use tables::error::{SqlError, SqlResult, SqlState};

fn invalid(text: String) -> SqlError {
    SqlError::new(SqlState::INVALID_PARAMETER_VALUE, text)
}

fn is_option(name: &str) -> bool {
    expiry::OPTIONS.contains(&name)
}

/// Returns the options of expiry, and the other storage parameters.
pub fn partition(all: &[(String, String)]) -> (Parameters, Parameters) {
    all.iter().cloned().partition(|(name, _)| is_option(name))
}

/// As `partition`, for SET and RESET.
pub fn split(change: &ParameterChange) -> (Option<ParameterChange>, ParameterChange) {
    match change {
        ParameterChange::Set(all) => {
            let (own, rest) = partition(all);
            ((!own.is_empty()).then_some(ParameterChange::Set(own)), ParameterChange::Set(rest))
        }
        ParameterChange::Reset(all) => {
            let (own, rest): (Vec<_>, Vec<_>) = all.iter().cloned().partition(|name| is_option(name));
            ((!own.is_empty()).then_some(ParameterChange::Reset(own)), ParameterChange::Reset(rest))
        }
    }
}

/// The options after SET or RESET. `None`: no option says when a row expires.
///
/// # Errors
/// 22023; 42601 for the expression.
pub fn changed(old: Option<&Expiry>, change: &ParameterChange) -> SqlResult<Option<Expiry>> {
    let mut new = old.cloned().unwrap_or_default();
    new.set(TTL, "on");
    match change {
        ParameterChange::Reset(names) => new.options.retain(|name, _| !names.contains(name)),
        ParameterChange::Set(written) => {
            for (at, (name, value)) in written.iter().enumerate() {
                if written[..at].iter().any(|(earlier, _)| earlier == name) {
                    return Err(invalid(format!("parameter \"{name}\" specified more than once")));
                }
                new.set(name, &stored_value(name, value)?);
            }
        }
    }

    let (is_on, has_time) = (new.get(TTL) == Some("on"), new.has_column() || new.get(EXPRESSION).is_some());
    if is_on && !has_time && matches!(change, ParameterChange::Set(_)) {
        return Err(invalid(format!("none of the {TTL} options says when a row expires"))
            .with_hint(format!("Set {EXPRESSION} or {EXPIRE_AFTER} too.")));
    }
    Ok((is_on && has_time).then_some(new))
}

fn stored_value(name: &str, value: &str) -> SqlResult<String> {
    let refuse =
        |hint: &str| invalid(format!("invalid value for option \"{name}\": {value}")).with_hint(hint);
    match name {
        TTL | PAUSE => {
            let is_on = value.is_empty() || parse_bool(value).map_err(|_| refuse("Give true or false."))?;
            Ok(if name == TTL && is_on { "on".to_owned() } else { is_on.to_string() })
        }
        // This also removes the table's name from columns, so that the table can be renamed.
        EXPRESSION => rename_columns(value.trim(), |_| None).map_err(|error| in_expression(error.into())),
        EXPIRE_AFTER if is_lifetime(value) => Ok(value.to_owned()),
        EXPIRE_AFTER => {
            Err(refuse("Give an interval that has a unit and is not negative, such as '30 days'."))
        }
        JOB_CRON => match Cron::check_length(value).map(|()| Cron::parse(value))? {
            Some(_) => Ok(value.to_owned()),
            None => Err(refuse(
                "Give cron's five fields, @hourly, @daily, @weekly, @monthly, or @every and a time.",
            )),
        },
        _ => match value.trim().parse::<u32>() {
            Ok(number) => Ok(number.to_string()),
            Err(_) => Err(refuse("Give a number of rows, or 0 for the default.")),
        },
    }
}

/// A negative interval would delete every row, and so would a number of days that is read as seconds.
fn is_lifetime(text: &str) -> bool {
    let parsed = text_format::input(TypeId::INTERVAL.plain(), text, &EvalContext::default());
    let has_unit = text.trim().parse::<f64>().is_err();
    has_unit && matches!(parsed, Ok(Datum::Interval(interval)) if interval.comparison_value() >= 0)
}

/// A position in the expression is none in the client's statement.
fn in_expression(mut error: SqlError) -> SqlError {
    error.0.position = None;
    error.0.message = format!("invalid {EXPRESSION}: {}", error.0.message);
    error
}

/// Checks that a table can have the options at all.
///
/// # Errors
/// 0A000.
pub fn check_table(catalog: &SessionCatalog, table: &TableDescriptor) -> SqlResult<()> {
    let (kind, hint) = if table.view.is_some() {
        ("a materialized view", "Set the options on the tables that it reads.")
    } else if catalog.snapshot.is_temporary(table.schema_id) {
        ("a temporary table", "Delete them with a statement.")
    } else {
        return Ok(());
    };
    Err(SqlError::unsupported(format!("the rows of {kind} cannot expire")).with_hint(hint))
}

/// Checks the table's expression, if it has one, against its columns.
///
/// # Errors
/// For the client.
pub fn check_expression(catalog: &SessionCatalog, table: &TableDescriptor) -> SqlResult<()> {
    let Some(expiry) = table.expiry() else { return Ok(()) };
    let column_type = table.column_by_name(COLUMN).map(|column| column.sql_type().id);
    if expiry.has_column() && column_type.is_some_and(|ty| ty != TypeId::TIMESTAMPTZ) {
        let text = format!("{EXPIRE_AFTER} needs the column \"{COLUMN}\" to be of type timestamptz");
        return Err(SqlError::new(SqlState::DATATYPE_MISMATCH, text));
    }

    let sql = expiry.expression().to_owned();
    // The bound expression would not show a routine that the binder has inlined.
    let is_routine = |name: &String| !catalog.snapshot.routines_named(table.database_id, name).is_empty();
    let is_whole_row = |name: &String| *name == table.name && table.column_by_name(name).is_none();
    let mut names_own_object = false;
    planner::parse::stored::visit_expressions(&sql, &mut |expr| {
        names_own_object |= match &expr.kind {
            ExprKind::Cast { ty, .. } => planner::parse::types::resolve_type(ty).is_err(),
            ExprKind::Call(call) => call.name[0] != "pg_catalog" && call.name.last().is_some_and(is_routine),
            ExprKind::Column(parts) => parts.last().is_some_and(is_whole_row),
            _ => false,
        };
    });
    let column = ColumnDescriptor { type_oid: TypeId::TIMESTAMPTZ.0, typmod: -1, ..Default::default() };
    let value = assigned_value(catalog, &table.name, &table.columns, &Assignment { column, sql })
        .map_err(SqlError::from)
        .map_err(|error| match error.code() == SqlState::DATATYPE_MISMATCH {
            true => SqlError::new(error.code(), "it must be of type timestamptz, timestamp or date"),
            false => error,
        })
        .map_err(in_expression)?;

    let calls_routine = value.any(&mut |part| matches!(part, Scalar::Routine { .. } | Scalar::Pure { .. }));
    if names_own_object || calls_routine || planner::rules::is_volatile(&value) {
        let text = format!(
            "{EXPRESSION} can use only columns, built-in types, and built-in functions that are not volatile"
        );
        return Err(SqlError::unsupported(text).with_hint("Store the time in a column, and name that."));
    }
    Ok(())
}

/// The column of `ttl_expire_after`.
pub fn column(interval: &str) -> ColumnDef {
    ColumnDef {
        name: COLUMN.to_owned(),
        ty: TypeId::TIMESTAMPTZ.plain(),
        type_name: None,
        collate: Default::default(),
        not_null: true,
        default_sql: Some(format!("current_timestamp + {}::interval", quote_literal(interval))),
        serial: false,
        identity: None,
        generated: None,
        hidden: true,
        at: 0,
    }
}

/// Whether the table's options need the column.
///
/// # Errors
/// The stored expression does not parse.
pub fn needs_column(table: &TableDescriptor, name: &str) -> SqlResult<bool> {
    let Some(expiry) = table.expiry() else { return Ok(false) };
    Ok(expiry.has_column() && name == COLUMN || names_column(expiry.expression(), name)?)
}

/// # Errors
/// 2BP01: the options need the column.
pub fn refuse_drop(table: &TableDescriptor, name: &str) -> SqlResult<()> {
    if !needs_column(table, name)? {
        return Ok(());
    }
    let text = format!(
        "cannot drop column {name} of table {} because the expiry of its rows depends on it",
        table.name
    );
    Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, text)
        .with_hint(format!("Change {EXPRESSION} first, or end the expiry with RESET (ttl) or CASCADE.")))
}

/// # Errors
/// 0A000: it is the column of `ttl_expire_after`.
pub fn follow_rename(table: &mut TableDescriptor, from: &str, to: &str) -> SqlResult<()> {
    let Some(mut expiry) = table.expiry().cloned() else { return Ok(()) };
    if expiry.has_column() && from == COLUMN {
        return Err(SqlError::unsupported(format!("the column of {EXPIRE_AFTER} cannot be renamed"))
            .with_hint(format!("Use a column of your own with {EXPRESSION}.")));
    }

    if let Some(sql) = expiry.options.get_mut(EXPRESSION) {
        *sql = rename_columns(sql, |name| (name == from).then(|| to.to_owned()))?;
    }
    table.edit_storage(|storage| storage.expiry = Some(expiry));
    Ok(())
}
