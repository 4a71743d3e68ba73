//! The expressions that tables and domains keep as text. Only the binder knows what their words mean, so each comes with a query
//! in which it can be bound.

use crate::editor::Editor;
use catalog::{EnumDescriptor, TableDescriptor};
use datum::functions::string_any::quote_ident;
use planner::bind::index::{with_aliases, with_names};
use tables::error::SqlResult;

/// A part of a table or of a type.
#[derive(Clone, PartialEq, Eq)]
pub enum Part {
    Whole,
    Column(String),
    Default(String),
    Check(String),
    Index(u32),
    Rewrite,
}

/// Where an expression is kept, and the text around it that makes a query of it.
pub struct Place<'a> {
    pub part: Part,
    pub before: &'a str,
    pub after: &'a str,
}

pub type Visit<'a> = &'a mut dyn FnMut(&mut String, Place<'_>) -> SqlResult<()>;

/// Lets `visit` read and change each default, generated column, check and index expression.
pub fn of_table(edit: &Editor<'_>, table: &mut TableDescriptor, visit: Visit<'_>) -> SqlResult<()> {
    let schema = edit.snapshot().schema_name(table.schema_id).unwrap_or_default();
    let from = format!(") FROM {}.{}", quote_ident(&schema), quote_ident(&table.name));
    let over_row = |part| Place { part, before: "SELECT (", after: &from };

    for column in &mut table.columns {
        let (name, cast) = (column.name.clone(), format!(" AS {})", column.sql_type()));
        if let Some(sql) = &mut column.default_sql {
            visit(sql, Place { part: Part::Default(name.clone()), before: "SELECT CAST(", after: &cast })?;
        }
        if let Some(sql) = &mut column.generated_sql {
            visit(sql, over_row(Part::Column(name)))?;
        }
    }
    for check in &mut table.checks {
        visit(&mut check.check_sql, over_row(Part::Check(check.name.clone())))?;
    }

    let mut indexes = std::mem::take(&mut table.indexes);
    for index in &mut indexes {
        let id = index.id;
        for expression in index.expressions_mut() {
            let named = with_names(table, expression);
            let mut sql = named.clone();
            visit(&mut sql, over_row(Part::Index(id)))?;
            if sql != named {
                expression.sql = with_aliases(table, &sql)?;
            }
        }
    }
    table.indexes = indexes;
    Ok(())
}

/// Lets `visit` read and change the default and each check. Other kinds of types have neither.
pub fn of_domain(ty: &mut EnumDescriptor, visit: Visit<'_>) -> SqlResult<()> {
    let Some(definition) = &mut ty.definition else { return Ok(()) };
    let Some(value) = definition.columns.first_mut() else { return Ok(()) };
    let (name, base) = (value.name.clone(), value.sql_type().base());

    if let Some(sql) = &mut value.default_sql {
        let cast = format!(" AS {base})");
        visit(sql, Place { part: Part::Default(name), before: "SELECT CAST(", after: &cast })?;
    }
    let from = format!(") FROM (SELECT NULL::{base}) AS domain (value)");
    for check in &mut definition.checks {
        let part = Part::Check(check.name.clone());
        visit(&mut check.check_sql, Place { part, before: "SELECT (", after: &from })?;
    }
    Ok(())
}
