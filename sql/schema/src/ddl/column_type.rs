//! ALTER COLUMN TYPE. If every stored value is also a value of the new type, only the descriptor changes. Otherwise the change is a
//! step in the conversion of a draft.

use super::alter::{generated_from, position, says_region};
use super::collation::stored_id;
use super::draft;
use crate::editor::{Editor, rewrite_must_rest};
use catalog::rewrite::Assignment;
use catalog::{ColumnDescriptor, TableDescriptor};
use datum::collation::{Collation, DEFAULT};
use datum::functions::string_any::quote_ident;
use datum::{CastContext, SqlType, TypeId};
use planner::bind::conversion::{assigned_value, converted_default, has_own_cast, is_plain_cast, no_cast};
use planner::bind::resolve::can_coerce;
use planner::parse::collation::Collate;
use planner::parse::ddl::AlterTable;
use planner::{CatalogView, Scalar};
use tables::compiled::rewrite::references::foreign_keys_of;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::policy;

/// The fractional digits of a timestamp without a precision.
const TIMESTAMP_DIGITS: i32 = 6;
/// The bits of a numeric's type modifier that hold its scale; the precision lies above them.
const NUMERIC_SCALE_MASK: i32 = 0xFFFF;

/// One ALTER COLUMN TYPE of a statement.
pub struct TypeChange<'a> {
    column: &'a str,
    ty: SqlType,
    collate: &'a Collate,
    using_sql: Option<&'a str>,
}

impl TypeChange<'_> {
    pub fn of(action: &AlterTable) -> Option<TypeChange<'_>> {
        let AlterTable::AlterColumnType { name, ty, collate, using_sql, .. } = action else { return None };
        Some(TypeChange { column: name, ty: *ty, collate, using_sql: using_sql.as_deref() })
    }

    fn is_cast(&self, edit: &Editor<'_>) -> bool {
        self.using_sql.is_none_or(|sql| is_plain_cast(&edit.catalog, sql, self.column, self.ty))
    }

    /// Whether every value that converts stays equal to what it was.
    fn keeps_values(&self, edit: &Editor<'_>, old: SqlType) -> bool {
        self.is_cast(edit)
            && is_integer(old.id)
            && (is_integer(self.ty.id) || self.ty == TypeId::NUMERIC.plain())
    }

    /// Whether the stored rows have to be converted.
    pub fn rewrites(&self, edit: &Editor<'_>, table: &TableDescriptor) -> bool {
        let is_cast = self.is_cast(edit);
        position(table, self.column).map(|at| &table.columns[at]).is_ok_and(|old| {
            // Indexes and checks must be made anew under other rules. Only strict ones tell "C" from another order of bytes.
            let has_strict = table.stored_expressions().any(|sql| catalog::strict::is_strict(sql));
            let rules = |oid| {
                let own = edit.catalog.collation(if oid == 0 { DEFAULT } else { oid })?;
                Some(Collation { oid: 0, is_ascii: has_strict && own.is_ascii, ..own })
            };
            !is_cast
                || !keeps_rows(old.sql_type(), self.ty)
                || rules(old.collation_id) != rules(stored_id(edit, self.collate))
        })
    }
}

fn is_integer(ty: TypeId) -> bool {
    matches!(ty, TypeId::INT2 | TypeId::INT4 | TypeId::INT8)
}

/// Whether stored values of the old type are values of the new one.
fn keeps_rows(old: SqlType, new: SqlType) -> bool {
    let is_wider = new.typmod < 0 || (old.typmod >= 0 && new.typmod >= old.typmod);
    match (old.id, new.id) {
        // The rewrite checks the constraints.
        _ if new.domain.0 != 0 => old == new,
        (TypeId::VARCHAR | TypeId::TEXT, TypeId::VARCHAR | TypeId::TEXT) => is_wider,
        (TypeId::NUMERIC, TypeId::NUMERIC) => {
            new.typmod < 0 || is_wider && old.typmod & NUMERIC_SCALE_MASK == new.typmod & NUMERIC_SCALE_MASK
        }
        (TypeId::VARBIT, TypeId::VARBIT) => is_wider,
        (TypeId::TIME, TypeId::TIME)
        | (TypeId::TIMETZ, TypeId::TIMETZ)
        | (TypeId::TIMESTAMP, TypeId::TIMESTAMP)
        | (TypeId::TIMESTAMPTZ, TypeId::TIMESTAMPTZ) => is_wider || new.typmod >= TIMESTAMP_DIGITS,
        _ => old.base() == new,
    }
}

/// Changes the types of several columns at once: each USING reads the columns as they were `before` the statement.
///
/// # Errors
/// For the client.
pub async fn change(
    edit: &mut Editor<'_>,
    id: u32,
    before: &[ColumnDescriptor],
    changes: &[TypeChange<'_>],
) -> SqlResult<()> {
    let mut table = edit.table_to_edit(id)?;
    let mut assignments: Vec<Assignment> = Vec::new();
    for change in changes {
        let at = position(&table, change.column)?;
        let old = table.columns[at].clone();
        if before.iter().any(|column| column.id == old.id && column.sql_type() != old.sql_type()) {
            return Err(SqlError::unsupported(format!("cannot alter type of column \"{}\" twice", old.name)));
        }
        assignments.retain(|earlier| earlier.column.id != old.id);

        let rewrites = change.rewrites(edit, &table);
        if !rewrites && old.sql_type() == change.ty && old.collation_id == stored_id(edit, change.collate) {
            continue;
        }

        let mut new = ColumnDescriptor {
            collation_id: stored_id(edit, change.collate),
            ..old.clone().with_type(change.ty)
        };
        check_use(&table, &new)?;
        super::publication::check_retyped_column(edit, id, &old)?;
        if rewrites {
            check_placement(&table, &old)?;
            let assignment = Assignment { column: new.clone(), sql: conversion_sql(edit, &old, change)? };
            let value = assigned_value(&edit.catalog, &table.name, before, &assignment)
                .map_err(draft::without_position)?;
            check_no_name_is_printed(&value, &old)?;
            planner::bind::locale::check_for_job(&value, &edit.session.eval)?;
            check_generation(edit, &table, &new)?;
            new.default_sql = converted_default(&edit.catalog, &old, change.ty)?;
            assignments.push(assignment);
            if let Some(rewrite) =
                table.rewrite.as_mut().filter(|_| !change.keeps_values(edit, old.sql_type()))
            {
                rewrite.changed_column_ids.push(old.id);
            }
        }
        table.columns[at] = new;
    }

    super::types::literals::settle_readers(edit, &mut table, before, &assignments)?;
    super::index_keys::follow_types(edit, &mut table)?;
    for index in table.all_indexes() {
        if index.keeps_rows_apart() && assignments.iter().any(|own| index.holds_column(own.column.id)) {
            super::index_keys::check_unique_keys(&table, &index.columns)?;
            super::index_keys::check_time_zone(edit, &table, index)?;
        }
    }

    if !assignments.is_empty() {
        draft::add_step(edit, &mut table, before, assignments)?;
    }
    edit.put_table(id, table).await?;
    check_foreign_keys(edit, id)
}

/// Both ends of each foreign key must stay comparable, which is not known while another job rewrites one of them.
fn check_foreign_keys(edit: &Editor<'_>, id: u32) -> SqlResult<()> {
    let catalog = edit.snapshot();
    for (child, key) in catalog.table(id).iter().flat_map(|table| foreign_keys_of(catalog, table)) {
        let Some(parent) = catalog.table(key.parent_id) else { continue };
        let (child, parent) = (&*child.descriptor, &*parent.descriptor);
        [child, parent].into_iter().filter(|end| !end.is_draft()).try_for_each(rewrite_must_rest)?;
        super::foreign_key::check_types(&key, child, parent)?;
    }
    Ok(())
}

/// The expression that gives a row's new value.
fn conversion_sql(edit: &Editor<'_>, old: &ColumnDescriptor, change: &TypeChange<'_>) -> SqlResult<String> {
    let (name, ty) = (quote_ident(&old.name), change.ty);
    match change.using_sql {
        Some(_) if old.generated_sql.is_some() => {
            let text = "cannot specify USING when altering type of generated column";
            Err(SqlError::new(SqlState::INVALID_COLUMN_DEFINITION, text)
                .with_detail(format!("Column \"{}\" is a generated column.", old.name)))
        }
        Some(sql) => Ok(sql.to_owned()),
        None if old.is_virtual => Ok("NULL".to_owned()),
        None if has_own_cast(&edit.catalog, old.sql_type().id, ty.id) => {
            let text = format!(
                "cannot alter type of column \"{}\" by a cast of CREATE CAST without USING",
                old.name
            );
            Err(SqlError::unsupported(text).with_hint(format!("Specify \"USING {name}::{ty}\".")))
        }
        None if can_coerce(old.sql_type().id, ty.id, CastContext::Assignment) => Ok(name.to_string()),
        None => Err(SqlError::from(no_cast("column", &old.name, ty))
            .with_hint(format!("You might need to specify \"USING {name}::{ty}\"."))),
    }
}

/// Refuses a type that does not fit what the column is used for.
fn check_use(table: &TableDescriptor, new: &ColumnDescriptor) -> SqlResult<()> {
    let (name, ty) = (&new.name, new.sql_type().id);
    if let Some(reader) = generated_from(table, name)?.first() {
        return Err(SqlError::unsupported("cannot alter type of a column used by a generated column")
            .with_detail(format!("Column \"{name}\" is used by generated column \"{reader}\".")));
    }
    if matches!(ty.category(), 'P' | 'X') {
        let text = format!("column \"{name}\" has pseudo-type {ty}");
        return Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, text));
    }
    if new.identity != 0 && !is_integer(ty) {
        let text = "identity column type must be smallint, integer, or bigint";
        return Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, text));
    }
    Ok(())
}

/// A rewrite has no catalog, so it would store the OID of a relation where its name is meant.
fn check_no_name_is_printed(value: &Scalar, column: &ColumnDescriptor) -> SqlResult<()> {
    let mut prints_name = |part: &Scalar| match part {
        Scalar::Cast { arg, ty, .. }
        | Scalar::CastArray { arg, ty, .. }
        | Scalar::CastViaText { arg, ty } => {
            arg.ty().id.innermost() == TypeId::REGCLASS && ty.id.innermost().category() == 'S'
        }
        _ => false,
    };
    if !value.any(&mut prints_name) {
        return Ok(());
    }

    let text = format!("cannot alter type of column \"{}\" by a cast from regclass to text", column.name);
    Err(SqlError::unsupported(text).with_hint("Write the cast in USING."))
}

/// A rewrite leaves every row in its region.
fn check_placement(table: &TableDescriptor, column: &ColumnDescriptor) -> SqlResult<()> {
    let hint = if policy::all_uses(table).any(|used| used.columns.contains(&column.name)) {
        "ALTER TABLE ... DROP RESIDENCY first."
    } else if says_region(table, column.id) {
        "ALTER TABLE ... SET LOCALITY REGIONAL BY TABLE first."
    } else {
        return Ok(());
    };
    let text = format!(
        "cannot alter type of column \"{}\": it says where rows of table \"{}\" live",
        column.name, table.name
    );
    Err(SqlError::unsupported(text).with_hint(hint))
}

fn check_generation(edit: &Editor<'_>, table: &TableDescriptor, new: &ColumnDescriptor) -> SqlResult<()> {
    let Some(sql) = new.generated_sql.clone() else { return Ok(()) };
    let bound =
        assigned_value(&edit.catalog, &table.name, &table.columns, &Assignment { column: new.clone(), sql });
    let value = bound.map_err(|_| no_cast("generation expression for column", &new.name, new.sql_type()))?;
    if !planner::rules::is_immutable(&value) {
        return Err(SqlError::new(
            SqlState::INVALID_OBJECT_DEFINITION,
            "generation expression is not immutable",
        ));
    }
    Ok(())
}
