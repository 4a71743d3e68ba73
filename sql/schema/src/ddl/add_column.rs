//! ADD COLUMN: gives the stored rows their values.

use super::{alter, draft, in_steps, table as create_table};
use crate::attached::{self, Effects, Need, Unfilled};
use crate::editor::Editor;
use catalog::descriptor::ElementState;
use catalog::rewrite::Assignment;
use catalog::{ColumnDescriptor, TableDescriptor};
use datum::functions::string_any::quote_literal;
use datum::{Datum, TypeId, functions::session::NEXT_IDENTITY};
use kv::Bytes;
use planner::Scalar;
use planner::bind::conversion::assigned_value;
use planner::calls::{follows_time_zone, needs_session};
use planner::parse::ddl::ColumnDef;
use tables::error::{SqlError, SqlResult, SqlState};

/// Where the stored rows get their values from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Filling {
    /// All rows have the same value, which the descriptor keeps. That of a virtual column is NULL.
    Constant,
    Generated,
    /// The default is written into each row, because it is volatile or counts towards the row's size limit.
    PerRow,
    /// The value needs the client's session, for example for a sequence, a sleep or the clock.
    Numbered,
}

impl Filling {
    pub fn of(edit: &Editor<'_>, def: &ColumnDef) -> SqlResult<Filling> {
        if def.serial || def.identity.is_some() {
            return Ok(Filling::Numbered);
        }
        if let Some(generation) = &def.generated {
            return Ok(if generation.is_virtual { Filling::Constant } else { Filling::Generated });
        }

        let default = bind(edit, None, def, default_of(edit, def)?.as_deref())?;
        let is_volatile = planner::rules::is_volatile(&default);
        Ok(if is_volatile && needs_session(&default) {
            Filling::Numbered
        } else if is_volatile || large_constant(edit, def, &default).is_some() {
            Filling::PerRow
        } else {
            Filling::Constant
        })
    }
}

/// Whether a generated column calls a built-in function that reads the session's time zone. A rewrite keeps that zone, but the job
/// for a single column computes in UTC.
pub fn needs_time_zone(edit: &Editor<'_>, table: &TableDescriptor, def: &ColumnDef) -> bool {
    let sql = def.generated.as_ref().map(|generation| generation.sql.as_str());
    bind(edit, Some(table), def, sql).is_ok_and(|value| follows_time_zone(&value))
}

/// The value of a default that is the same for all rows, if it is large (`IndexCodec::check_size`). `missing_value` reports a failure.
fn large_constant(edit: &Editor<'_>, def: &ColumnDef, default: &Scalar) -> Option<Datum> {
    if def.ty.id.width() >= 0 || planner::rules::is_volatile(default) {
        return None;
    }
    let value = datum::budget::for_row(|| planner::eval(default, &[], &[], &[], &edit.session.eval)).ok()?;
    (encode(&value).len() >= kv::large::VALUE_BYTES_MIN).then_some(value)
}

/// Lets the rewrite of a draft fill its last column. A large constant is computed here, because the rewrite has no session.
fn fill_draft(edit: &Editor<'_>, table: &mut TableDescriptor, def: &ColumnDef) -> SqlResult<()> {
    let column = table.columns.last().expect("the column was just added").clone();
    let default = bind(edit, None, def, default_of(edit, def)?.as_deref())?;
    let Some(value) = large_constant(edit, def, &default) else {
        return draft::fill_column(edit, table, column.id);
    };

    let sql = quote_literal(&datum::text_format::output(&value, def.ty.id, &edit.session.eval));
    draft::add_step(edit, table, &[], vec![Assignment { column, sql }])
}

fn encode(value: &Datum) -> Bytes {
    let mut bytes = Vec::new();
    datum::value_format::encode(&mut bytes, value);
    bytes.into()
}

fn default_of(edit: &Editor<'_>, def: &ColumnDef) -> SqlResult<Option<String>> {
    Ok(planner::bind::domains::default_sql(&edit.catalog, def.ty, def.default_sql.as_ref())?)
}

/// Binds an expression over a row of `table` as the value of the new column.
fn bind(
    edit: &Editor<'_>,
    table: Option<&TableDescriptor>,
    def: &ColumnDef,
    sql: Option<&str>,
) -> SqlResult<Scalar> {
    let Some(sql) = sql else { return Ok(Scalar::null(def.ty)) };
    let column = ColumnDescriptor {
        name: def.name.clone(),
        type_oid: def.ty.id.0,
        typmod: def.ty.typmod,
        domain_oid: def.ty.domain.0,
        ..Default::default()
    };
    let (name, inputs) = table.map_or(("", &[][..]), |own| (own.name.as_str(), own.columns.as_slice()));
    assigned_value(&edit.catalog, name, inputs, &Assignment { column, sql: sql.to_owned() })
        .map_err(draft::without_position)
}

/// 42701, if the table has a column of that name.
pub fn name_taken(table: &TableDescriptor, def: &ColumnDef) -> Option<SqlError> {
    table.columns.iter().any(|column| column.name == def.name).then(|| {
        let text = format!("column \"{}\" of relation \"{}\" already exists", def.name, table.name);
        SqlError::new(SqlState::DUPLICATE_COLUMN, text)
    })
}

pub async fn add(
    edit: &mut Editor<'_>,
    id: u32,
    mut table: TableDescriptor,
    def: &ColumnDef,
) -> SqlResult<()> {
    if table.columns.len() >= create_table::COLUMNS_MAX {
        let text = format!("tables can have at most {} columns", create_table::COLUMNS_MAX);
        return Err(SqlError::new(SqlState::TOO_MANY_COLUMNS, text));
    }
    if table.new_primary.is_some() {
        return Err(alter::being_built(&table, "primary key"));
    }

    let filling = Filling::of(edit, def)?;
    let missing = match filling == Filling::Constant && !table.is_draft() {
        true => missing_value(edit, def).await,
        false => Ok(None),
    };
    // A default that the column's domain refuses harms no empty table.
    let missing = match missing {
        Err(error) if [SqlState::NOT_NULL_VIOLATION, SqlState::CHECK_VIOLATION].contains(&error.code()) => {
            if Box::pin(super::types::has_rows(edit, id)).await? {
                return Err(error);
            }
            table = edit.table_to_edit(id)?;
            None
        }
        other => other?,
    };

    let column_id = table.take_column_id();
    create_table::add_column(edit, id, &mut table, (column_id, def), ElementState::Public).await?;
    if table.is_draft() {
        if filling == Filling::PerRow {
            fill_draft(edit, &mut table, def)?;
        } else {
            draft::fill_column(edit, &mut table, column_id)?;
        }
        return edit.put_table(id, table).await;
    }

    let column = table.columns.last_mut().expect("the column was just added");
    column.missing_value = missing;
    let needs_no_rows = column.not_null && column.missing_value.is_none();

    if filling == Filling::Generated {
        edit.renew_time_zone(&mut table);
    }
    if in_steps::is_needed(edit, id, &table) || filling == Filling::Generated && !attached::owns(edit, id) {
        return in_steps::add_column(edit, id, table).await;
    }
    match filling {
        Filling::Constant if needs_no_rows => {
            attached::declare(edit, id, table, Need::NotNull(column_id)).await
        }
        Filling::Constant => edit.put_table(id, table).await,
        _ => compute(edit, id, table, def).await,
    }
}

/// What rows from before the column hold: the default, evaluated once.
async fn missing_value(edit: &Editor<'_>, def: &ColumnDef) -> SqlResult<Option<Bytes>> {
    let default = bind(edit, None, def, default_of(edit, def)?.as_deref())?;
    let value = edit.evaluate(&default, &[]).await?;
    Ok((!value.is_null()).then(|| encode(&value)))
}

/// Computes the table's last column for each row, in the transaction.
async fn compute(edit: &mut Editor<'_>, id: u32, table: TableDescriptor, def: &ColumnDef) -> SqlResult<()> {
    let column = table.columns.last().expect("the column was just added");
    let value = match column.owned_sequence {
        0 => {
            let sql = column.generated_sql.clone().or(default_of(edit, def)?);
            let mut value = bind(edit, Some(&table), def, sql.as_deref())?;
            resolve_new_sequence(edit, column, &mut value);
            value
        }
        sequence => next_value(edit, def, sequence)?,
    };
    let column_id = column.id;
    edit.put_table(id, table.clone()).await?;
    if attached::compute_column(edit, id, column_id, &value).await? == Unfilled::None {
        return Ok(());
    }

    // A row abroad would be left with a NULL.
    let text = format!(
        "column \"{}\" cannot be numbered: table \"{}\" has rows that may not leave their region",
        def.name, table.name
    );
    let hint =
        "Add a plain column, fill it by an UPDATE in each region, then give it its default or identity.";
    attached::declare(edit, id, table, Need::NotNull(column_id)).await?;
    attached::run_declared(edit, Effects::Several).await.map_err(|error| {
        if error.code() == SqlState::NOT_NULL_VIOLATION {
            SqlError::unsupported(text).with_hint(hint)
        } else {
            error
        }
    })
}

/// The next value of the column's own sequence, which the session cannot name before the statement has ended.
fn next_value(edit: &Editor<'_>, def: &ColumnDef, sequence: u32) -> SqlResult<Scalar> {
    let next = ColumnDescriptor {
        name: "drawn".to_owned(),
        type_oid: TypeId::INT8.0,
        typmod: -1,
        ..Default::default()
    };
    let row = TableDescriptor { columns: vec![next], ..Default::default() };
    let mut value = bind(edit, Some(&row), def, Some("drawn"))?;
    value.transform(&mut |s| {
        if matches!(s, Scalar::Column { .. }) {
            *s = next_of(sequence);
        }
    });
    Ok(value)
}

/// The session cannot name the sequence of a parent's new serial column either, which the defaults of its children use.
fn resolve_new_sequence(edit: &Editor<'_>, column: &ColumnDescriptor, value: &mut Scalar) {
    let [sequence] = tables::defaults::relations(&edit.catalog, column)[..] else { return };
    if !edit.schema.has_made(sequence) || edit.session.catalog.snapshot.loaded(sequence).is_some() {
        return;
    }
    value.transform(&mut |s| {
        if matches!(s, Scalar::Call { function, .. } if function.name == "nextval") {
            *s = next_of(sequence);
        }
    });
}

fn next_of(sequence: u32) -> Scalar {
    let args = vec![Scalar::constant(Datum::Oid(sequence), TypeId::REGCLASS)];
    Scalar::Call { function: &NEXT_IDENTITY, args, spread: false, ty: TypeId::INT8.plain() }
}
