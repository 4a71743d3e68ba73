//! INTERLEAVE IN: a new table joins the group of its parent, whose primary key its own begins with.
//!
//! The rows of the two tables do not alternate on disk. They are cut at the same keys of the root, the topmost parent.

use super::inheritance::placement::Placement;
use super::{foreign_key, index, policy_column};
use crate::cuts::must_last;
use crate::editor::{Editor, undefined_table};
use catalog::foreign_key::{Action, Timing};
use catalog::together::{Role, Together};
use catalog::{IndexColumn, LocalityKind, TableDescriptor};
use planner::parse::ddl::{CreateTable, ForeignKeyDef, LocalityClause, PolicyCall};
use planner::parse::layout::Interleave;
use tables::error::{SqlError, SqlResult, SqlState};

/// The locality that a new table takes from its parent unless it names one.
pub fn locality(edit: &Editor<'_>, create: &CreateTable) -> SqlResult<Option<LocalityClause>> {
    let Some(clause) = &create.layout.interleave else { return Ok(None) };
    let (_, parent) = edit.find_table(&clause.parent)?.ok_or_else(|| undefined_table(&clause.parent))?;
    let locality = &parent.locality;
    Ok(match locality.kind() {
        LocalityKind::Global => Some(LocalityClause::Global),
        LocalityKind::ByTable if locality.region.is_empty() => None,
        LocalityKind::ByTable => Some(LocalityClause::ByTable { region: Some(locality.region.clone()) }),
        LocalityKind::ByRow => {
            let name = parent.column(locality.column_id).map(|column| column.name.clone());
            let column = name.filter(|name| create.columns.iter().any(|own| own.name == *name));
            Some(LocalityClause::ByRow { column })
        }
    })
}

/// The parent's policy, if the shared part of the primary key has all of its columns. Each row is then stored with its parent.
pub fn residency(edit: &Editor<'_>, create: &CreateTable) -> SqlResult<Option<PolicyCall>> {
    let Some(clause) = create.layout.interleave.as_ref().filter(|_| create.locality.is_none()) else {
        return Ok(None);
    };
    let (_, parent) = edit.find_table(&clause.parent)?.ok_or_else(|| undefined_table(&clause.parent))?;
    let Some(call) = Placement::of_table(edit, &parent).residency else { return Ok(None) };

    let own_name = |name: &String| {
        let id = parent.column_by_name(name)?.id;
        let at = parent.primary.columns.iter().position(|key| key.column_id == id)?;
        Some(clause.columns.get(at).unwrap_or(name).clone())
    };
    let columns: Option<Vec<String>> = call.columns.iter().map(own_name).collect();
    Ok(columns.map(|columns| PolicyCall { columns, ..call }))
}

/// Puts a table that was just made into the group of its parent, and adds the foreign key that the clause implies.
///
/// # Errors
/// 42P16: the keys or the localities of the two do not fit.
pub async fn join(edit: &mut Editor<'_>, id: u32, clause: &Interleave) -> SqlResult<()> {
    let (parent_id, _) = edit.find_table(&clause.parent)?.ok_or_else(|| undefined_table(&clause.parent))?;
    edit.covered(parent_id)?;
    edit.let_jobs_end(parent_id)?;
    let (mut parent, mut table) = (edit.table_to_edit(parent_id)?, edit.table_to_edit(id)?);
    if parent.is_partitioned() && clause.on_delete.is_some() {
        let text = format!("INTERLEAVE IN PARENT of partitioned table \"{}\" is not supported", parent.name);
        return Err(SqlError::unsupported(text).with_hint("It holds no rows. Name one of its partitions."));
    }
    must_last(edit.snapshot(), &parent, "INTERLEAVE")?;
    must_last(edit.snapshot(), &table, "INTERLEAVE")?;
    index::must_rest(&parent)?;
    let columns = parent_key(&table, &parent, clause).map_err(|why| {
        let text = format!("table \"{}\" cannot be interleaved in \"{}\": {why}", table.name, parent.name);
        SqlError::new(SqlState::INVALID_TABLE_DEFINITION, text).with_position(clause.parent.at)
    })?;

    policy_column::inherit_shard_key(edit, &mut table, &parent)?;

    let (role, shared) = (Role::Interleaved as i32, parent.primary.key_columns().count() as u32);
    let root = Together { role, group: parent_id, columns: shared, ..Default::default() };
    let group = *parent.primary.together.get_or_insert(root);
    table.primary.buckets = parent.primary.buckets;
    table.primary.together = Some(Together { role, parent_id, foreign_key_oid: 0, ..group });
    edit.put_table(parent_id, parent).await?;
    edit.put_table(id, table).await?;

    let Some(on_delete) = clause.on_delete else { return Ok(()) };
    let key = ForeignKeyDef {
        name: None,
        columns,
        parent: clause.parent.clone(),
        parent_columns: Vec::new(),
        has_period: false,
        parent_has_period: false,
        match_full: false,
        on_delete,
        on_update: Action::NoAction,
        delete_set_columns: Vec::new(),
        timing: Timing::NotDeferrable,
        not_valid: false,
        not_enforced: false,
    };
    foreign_key::add(edit, id, &key).await?;

    let mut table = edit.table_to_edit(id)?;
    let foreign_key_oid = table.foreign_keys.last().map_or(0, |key| key.oid);
    table.primary.together = Some(Together { role, parent_id, foreign_key_oid, ..group });
    edit.put_table(id, table).await
}

/// The names of the table's columns that hold its parent's primary key, or why it has none.
fn parent_key(
    table: &TableDescriptor,
    parent: &TableDescriptor,
    clause: &Interleave,
) -> Result<Vec<String>, String> {
    let (own, theirs) = (&table.primary, &parent.primary);
    let is_deferrable = |table: &TableDescriptor| table.primary_key().is_some_and(|key| key.is_deferrable());
    let given = theirs.key_columns().skip(usize::from(theirs.policy_column_id() != 0));
    let obstacles = [
        (own.oid == theirs.oid && own.constraint, "it is the same table"),
        (is_deferrable(table) || is_deferrable(parent), "a deferrable primary key does not order the rows"),
        (!own.constraint || !theirs.constraint, "both need a primary key"),
        (own.buckets.is_some() || own.shard_column_id != 0, "it takes its hash from its parent"),
        (parent.role() == Some(Role::Reference), "that is a reference table"),
        (!given.eq(theirs.columns.iter().cloned()), "that is not stored by its primary key"),
        (own.domiciles() != theirs.domiciles(), "their localities differ"),
    ];
    if let Some((_, why)) = obstacles.into_iter().find(|(is_there, _)| *is_there) {
        return Err(why.to_owned());
    }

    // Name, and type with direction.
    let described = |table: &TableDescriptor, keys: &[IndexColumn]| -> (Vec<String>, Vec<String>) {
        let describe = |key: &IndexColumn| {
            let column = table.column(key.column_id)?;
            let direction = if key.descending { " DESC" } else { "" };
            Some((column.name.clone(), format!("{}{direction}", column.sql_type().id)))
        };
        keys.iter().take(theirs.columns.len()).filter_map(describe).unzip()
    };
    let (names, types) = described(table, &own.columns);
    let (parent_names, parent_types) = described(parent, &theirs.columns);

    let wanted = if clause.columns.is_empty() { &parent_names } else { &clause.columns };
    if names != *wanted || types != parent_types {
        let (names, types) = (wanted.join(", "), parent_types.join(", "));
        return Err(format!("its primary key must begin with ({names}), of the types ({types})"));
    }
    Ok(names)
}
