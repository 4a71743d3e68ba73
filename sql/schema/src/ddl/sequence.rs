//! Sequences: options as PostgreSQL checks them. The counter is a row of the sequence's domicile.

use super::defaults::{Dropped, release_expressions};
use crate::editor::Editor;
use catalog::rights::Dependents;
use catalog::{ColumnDescriptor, DescriptorKind, SequenceDescriptor, TableDescriptor};
use datum::TypeId;
use planner::parse::ddl::{ObjectName, SequenceOptions};
use tables::defaults;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::sequence::CACHE_DEFAULT;
use tables::sequence::alter::Counter;

fn invalid(message: String) -> SqlError {
    SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message)
}

/// A descriptor without name and owner.
pub fn descriptor(
    edit: &Editor<'_>,
    schema_id: u32,
    ty: TypeId,
    options: &SequenceOptions,
) -> SqlResult<SequenceDescriptor> {
    let ty = options.ty.unwrap_or(ty);
    let bounds = match ty {
        TypeId::INT2 => (i64::from(i16::MIN), i64::from(i16::MAX)),
        TypeId::INT4 => (i64::from(i32::MIN), i64::from(i32::MAX)),
        TypeId::INT8 => (i64::MIN, i64::MAX),
        _ => return Err(invalid("sequence type must be smallint, integer, or bigint".into())),
    };
    let base = SequenceDescriptor {
        database_id: edit.session.database_id,
        schema_id,
        owner: edit.session.role_id,
        domicile_id: edit.database()?.domicile_id,
        type_oid: ty.0,
        ..Default::default()
    };
    with_options(base, bounds, options, true)
}

fn with_options(
    mut s: SequenceDescriptor,
    bounds: (i64, i64),
    options: &SequenceOptions,
    new: bool,
) -> SqlResult<SequenceDescriptor> {
    if new {
        s.increment = 1;
        s.cache = CACHE_DEFAULT;
    }
    if let Some(by) = options.increment {
        if by == 0 {
            return Err(invalid("INCREMENT must not be zero".into()));
        }
        s.increment = by;
    }
    let (low, high) = if s.increment > 0 { (1, bounds.1) } else { (bounds.0, -1) };
    match options.min {
        Some(Some(v)) => s.min = v,
        Some(None) => s.min = low,
        None if new => s.min = low,
        None => {}
    }
    match options.max {
        Some(Some(v)) => s.max = v,
        Some(None) => s.max = high,
        None if new => s.max = high,
        None => {}
    }
    if s.min < bounds.0 || s.max > bounds.1 {
        let (what, v) = if s.min < bounds.0 { ("MINVALUE", s.min) } else { ("MAXVALUE", s.max) };
        return Err(invalid(format!(
            "{what} ({v}) is out of range for sequence data type {}",
            TypeId(s.type_oid)
        )));
    }
    if s.min >= s.max {
        return Err(invalid(format!("MINVALUE ({}) must be less than MAXVALUE ({})", s.min, s.max)));
    }
    match options.start {
        Some(v) => s.start = v,
        None if new => s.start = if s.increment > 0 { s.min } else { s.max },
        None => {}
    }
    if s.start < s.min {
        return Err(invalid(format!("START value ({}) cannot be less than MINVALUE ({})", s.start, s.min)));
    }
    if s.start > s.max {
        return Err(invalid(format!(
            "START value ({}) cannot be greater than MAXVALUE ({})",
            s.start, s.max
        )));
    }
    if let Some(cache) = options.cache {
        if cache < 1 {
            return Err(invalid(format!("CACHE ({cache}) must be greater than zero")));
        }
        s.cache = cache;
    }
    if let Some(cycle) = options.cycle {
        s.cycle = cycle;
    }
    Ok(s)
}

/// `nextval('schema.name'::regclass)`, without the schema where the search path finds it.
pub fn default_sql(edit: &Editor<'_>, schema_id: u32, name: &str) -> String {
    let schema = edit.snapshot().schema_name(schema_id).unwrap_or_else(|| "public".to_owned());
    let text = if schema == "public" { quote(name) } else { format!("{}.{}", quote(&schema), quote(name)) };
    format!("nextval('{}'::regclass)", text.replace('\'', "''"))
}
fn quote(name: &str) -> String {
    let plain = name.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_')
        && !name.starts_with(|c: char| c.is_ascii_digit());
    if plain { name.to_owned() } else { format!("\"{}\"", name.replace('"', "\"\"")) }
}

/// The name for the sequence of a serial or identity column: that of SEQUENCE NAME, or else a free one.
pub fn name_for_column(
    edit: &Editor<'_>,
    table: &TableDescriptor,
    column: &str,
    options: &SequenceOptions,
) -> SqlResult<String> {
    let Some(given) = &options.name else {
        return Ok(edit.choose_name(table.schema_id, &table.name, column, "seq", &[]));
    };

    if let Some(schema) = &given.schema
        && edit.schema(schema)?.0 != table.schema_id
    {
        let text = "sequence must be in same schema as table it is linked to";
        return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text));
    }
    if given.name == table.name || edit.name_taken(table.schema_id, &given.name) {
        let text = format!("relation \"{}\" already exists", given.name);
        return Err(SqlError::new(SqlState::DUPLICATE_TABLE, text));
    }
    Ok(given.name.clone())
}

pub async fn create(
    edit: &mut Editor<'_>,
    name: &ObjectName,
    if_not_exists: bool,
    options: &SequenceOptions,
) -> SqlResult<()> {
    let (schema_id, _) = edit.catalog.creation_schema(name)?;
    if edit.name_taken(schema_id, &name.name) {
        if if_not_exists {
            edit.notice_exists(SqlState::DUPLICATE_TABLE, &format!("relation \"{}\"", name.name));
            return Ok(());
        }
        return Err(SqlError::new(
            SqlState::DUPLICATE_TABLE,
            format!("relation \"{}\" already exists", name.name),
        ));
    }
    let mut s =
        SequenceDescriptor { name: name.name.clone(), ..descriptor(edit, schema_id, TypeId::INT8, options)? };
    let id = edit.new_id().await?;
    set_owned_by(edit, id, &mut s, options).await?;
    put(edit, id, s, options).await
}

async fn put(
    edit: &mut Editor<'_>,
    id: u32,
    s: SequenceDescriptor,
    options: &SequenceOptions,
) -> SqlResult<()> {
    let table_id = s.owned_by_table;
    edit.put(id, DescriptorKind::Sequence(s)).await?;
    if options.owned_by.is_some() {
        Box::pin(super::sequence_home::follow_owner(edit, id, table_id)).await?;
    }
    Ok(())
}

async fn set_owned_by(
    edit: &mut Editor<'_>,
    id: u32,
    s: &mut SequenceDescriptor,
    options: &SequenceOptions,
) -> SqlResult<()> {
    let Some(target) = &options.owned_by else { return Ok(()) };
    if s.owned_by_table != 0
        && let Some(old) = edit.snapshot().table(s.owned_by_table)
    {
        let mut table = (*old.descriptor).clone();
        table.columns.iter_mut().filter(|c| c.owned_sequence == id).for_each(|c| c.owned_sequence = 0);
        edit.put_table(old.id, table).await?;
    }
    (s.owned_by_table, s.owned_by_column) = (0, 0);
    if let Some((name, column)) = target {
        super::views::find(edit, name, None)?;
        let (table_id, table) = edit.owned_table(name)?;
        if table.owner != s.owner {
            let text = "sequence must have same owner as table it is linked to";
            return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text));
        }
        if table.schema_id != s.schema_id {
            let text = "sequence must be in same schema as table it is linked to";
            return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text));
        }

        let mut table: TableDescriptor = (*table).clone();
        let found =
            table.columns.iter_mut().find(|c| c.is_public() && c.name == *column).ok_or_else(|| {
                SqlError::new(
                    SqlState::UNDEFINED_COLUMN,
                    format!("column \"{column}\" of relation \"{}\" does not exist", name.name),
                )
            })?;
        // An identity column goes on drawing from its own sequence.
        if found.identity == 0 || found.owned_sequence == 0 {
            found.owned_sequence = id;
        }
        (s.owned_by_table, s.owned_by_column) = (table_id, found.id);
        edit.put_table(table_id, table).await?;
    }
    Ok(())
}

/// The sequence that an ALTER names. `None`: it does not exist, and the statement says IF EXISTS.
fn find_to_alter(
    edit: &mut Editor<'_>,
    name: &ObjectName,
    if_exists: bool,
) -> SqlResult<Option<(u32, SequenceDescriptor)>> {
    let Some((id, sequence)) = edit.find_sequence(name)? else {
        if if_exists {
            edit.notice(format!("relation \"{}\" does not exist, skipping", name.name));
            return Ok(None);
        }
        return Err(crate::editor::undefined_table(name));
    };
    edit.covered(id)?;
    Ok(Some((id, (*sequence).clone())))
}

fn is_identity(edit: &Editor<'_>, id: u32, sequence: &SequenceDescriptor) -> bool {
    let table = edit.snapshot().table(sequence.owned_by_table);
    table.is_some_and(|table| {
        table.descriptor.columns.iter().any(|c| c.identity != 0 && c.owned_sequence == id)
    })
}

pub async fn alter(
    edit: &mut Editor<'_>,
    name: &ObjectName,
    if_exists: bool,
    options: &SequenceOptions,
) -> SqlResult<()> {
    let Some((id, old)) = find_to_alter(edit, name, if_exists)? else { return Ok(()) };
    if options.owned_by.is_some() && is_identity(edit, id, &old) {
        return Err(SqlError::unsupported("cannot change ownership of identity sequence"));
    }
    set_options(edit, id, old, options).await
}

pub async fn set_options(
    edit: &mut Editor<'_>,
    id: u32,
    old: SequenceDescriptor,
    options: &SequenceOptions,
) -> SqlResult<()> {
    let ty = options.ty.unwrap_or(TypeId(old.type_oid));
    let bounds = match ty {
        TypeId::INT2 => (i64::from(i16::MIN), i64::from(i16::MAX)),
        TypeId::INT4 => (i64::from(i32::MIN), i64::from(i32::MAX)),
        _ => (i64::MIN, i64::MAX),
    };
    let mut typed = old.clone();
    typed.set_type(ty);
    let mut s = with_options(typed, bounds, options, false)?;
    set_owned_by(edit, id, &mut s, options).await?;

    let restart = options.restart.map(|value| value.unwrap_or(s.start));
    if let Some(value) = restart.filter(|value| !(s.min..=s.max).contains(value)) {
        return Err(invalid(format!("RESTART value ({value}) is out of bounds ({}..{})", s.min, s.max)));
    }

    let values = |s: &SequenceDescriptor| (s.start, s.increment, s.min, s.max, s.cache);
    if (restart.is_some() || values(&s) != values(&old)) && !edit.is_dry_run() {
        edit.lock(&[id]).await?;
        let session = edit.catalog.session().ok_or_else(|| SqlError::internal("the session has ended"))?;
        let counter = Counter { db: edit.db, sequences: session.sequences(), id, sequence: &old };
        counter.hand_over(&mut s, restart).await?;
    }
    put(edit, id, s, options).await
}

pub async fn drop_all(
    edit: &mut Editor<'_>,
    names: &[ObjectName],
    if_exists: bool,
    dependents: Dependents,
) -> SqlResult<()> {
    for name in names {
        let Some((id, s)) = edit.find_sequence(name)? else {
            if if_exists {
                edit.notice(format!("sequence \"{}\" does not exist, skipping", name.name));
                continue;
            }
            return Err(SqlError::new(
                SqlState::UNDEFINED_TABLE,
                format!("sequence \"{}\" does not exist", name.name),
            ));
        };
        edit.covered(id)?;
        detach(edit, id, &s.name, dependents).await?;
        super::table::forget(edit, id).await?;
    }
    Ok(())
}

/// Frees all columns of a sequence that is about to be dropped. CASCADE drops what names it.
pub async fn detach(edit: &mut Editor<'_>, id: u32, name: &str, dependents: Dependents) -> SqlResult<()> {
    super::views::release(edit, super::views::Going::Objects(&[id]), dependents).await?;
    let what = format!("sequence {name}");
    super::types::release_sequence(edit, id, &[], &what, dependents).await?;
    release_expressions(edit, id, Dropped::Relations(&[]), &what, dependents).await?;

    let catalog = edit.catalog.clone();
    let in_default = |c: &ColumnDescriptor| defaults::relations(&catalog, c).contains(&id);
    let is_tied = |c: &ColumnDescriptor| c.owned_sequence == id || in_default(c);
    let refusal = |why: &str| {
        SqlError::new(
            SqlState::DEPENDENT_OBJECTS_STILL_EXIST,
            format!("cannot drop sequence {name} because {why}"),
        )
    };

    for (table_id, old) in catalog.snapshot.tables_naming(&[id]) {
        if !old.columns.iter().any(is_tied) {
            continue;
        }
        let mut table = (**old).clone();
        for column in table.columns.iter_mut().filter(|c| is_tied(c)) {
            let user = format!("column {} of table {}", column.name, old.name);
            if column.identity != 0 {
                return Err(refusal(&format!("{user} requires it"))
                    .with_hint(format!("You can drop {user} instead.")));
            }
            if in_default(column) {
                if dependents == Dependents::Restrict {
                    return Err(refusal("other objects depend on it")
                        .with_detail(format!("default value for {user} depends on sequence {name}"))
                        .with_hint("Use DROP ... CASCADE to drop the dependent objects too."));
                }
                edit.notice(format!("drop cascades to default value for {user}"));
                column.default_sql = None;
            }
            if column.owned_sequence == id {
                column.owned_sequence = 0;
            }
        }
        edit.put_table(table_id, table).await?;
    }
    Ok(())
}

pub async fn set_schema(
    edit: &mut Editor<'_>,
    name: &ObjectName,
    if_exists: bool,
    to: &str,
) -> SqlResult<()> {
    let Some((id, sequence)) = find_to_alter(edit, name, if_exists)? else { return Ok(()) };
    if sequence.owned_by_table != 0 {
        return Err(SqlError::unsupported("cannot move an owned sequence into another schema")
            .with_hint("Move its table instead."));
    }

    let schema_id = super::moving::destination(edit, sequence.schema_id, to)?;
    if schema_id != sequence.schema_id && edit.name_taken(schema_id, &sequence.name) {
        let text = format!("relation \"{}\" already exists in schema \"{to}\"", sequence.name);
        return Err(SqlError::new(SqlState::DUPLICATE_TABLE, text));
    }

    let before = edit.catalog.clone();
    edit.put(id, DescriptorKind::Sequence(SequenceDescriptor { schema_id, ..sequence })).await?;
    super::moving::follow_sequences(edit, &before).await
}

pub async fn rename(edit: &mut Editor<'_>, name: &ObjectName, if_exists: bool, to: &str) -> SqlResult<()> {
    let Some((id, s)) = find_to_alter(edit, name, if_exists)? else { return Ok(()) };
    if edit.name_taken(s.schema_id, to) {
        return Err(SqlError::new(SqlState::DUPLICATE_TABLE, format!("relation \"{to}\" already exists")));
    }

    let before = edit.catalog.clone();
    edit.put(id, DescriptorKind::Sequence(SequenceDescriptor { name: to.to_owned(), ..s })).await?;
    super::moving::follow_sequences(edit, &before).await
}
