//! CREATE TABLE ... INHERITS: merges the columns and checks of the parents with each other, and then with the new table's own.
//!
//! Inherited columns come first. Their ids are reserved before the table's own columns are defined, and an own column of the same name
//! takes the reserved id. Its sequence, comment and storage options thus need no renumbering.

use super::compatible::{self, inheritable_checks, is_same_value};
use super::placement::Placement;
use super::{invalid_object, links, mismatch};
use crate::editor::Editor;
use catalog::inheritance::Part;
use catalog::storage::ColumnStorage;
use catalog::{ColumnDescriptor, ConstraintDescriptor, TableDescriptor};
use planner::TableRef;
use planner::bind::partitions::is_same_check;
use planner::parse::ddl::CreateTable;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::{defaults, policy};

/// The parents of a new table and their merged columns. It is empty for a table without INHERITS.
#[derive(Default)]
pub struct Inherited {
    parents: Vec<TableRef>,
    columns: Vec<InheritedColumn>,
    /// The table has no clause of its own that places its rows.
    follows_placement: bool,
}

struct InheritedColumn {
    column: ColumnDescriptor,
    storage: ColumnStorage,
    /// The parents give it different defaults or generation expressions.
    is_ambiguous: bool,
}

fn invalid_column(text: String) -> SqlError {
    SqlError::new(SqlState::INVALID_COLUMN_DEFINITION, text)
}

impl Inherited {
    /// Finds the parents, and reserves column ids in `table`, which has no columns yet.
    pub fn of(
        edit: &mut Editor<'_>,
        create: &CreateTable,
        table: &mut TableDescriptor,
    ) -> SqlResult<Inherited> {
        if !create.inherits.is_empty() && create.partitioning.by.is_some() {
            return Err(invalid_object("cannot create partitioned table as inheritance child"));
        }

        let follows_placement =
            create.locality.is_none() && create.residency.is_none() && create.layout.interleave.is_none();
        let mut inherited = Inherited { follows_placement, ..Inherited::default() };
        for name in &create.inherits {
            let parent = links::find_parent(edit, name, table, &table.inherits_from)?;
            for column in parent.descriptor.visible_columns() {
                inherited.add_column(edit, table, &parent.descriptor, column)?;
            }
            table.inherits_from.push(parent.id);
            inherited.parents.push(parent);
        }
        Ok(inherited)
    }

    fn add_column(
        &mut self,
        edit: &mut Editor<'_>,
        table: &mut TableDescriptor,
        parent: &TableDescriptor,
        source: &ColumnDescriptor,
    ) -> SqlResult<()> {
        let (column, name) = (copy(edit, parent, source), &source.name);
        let ColumnStorage { strategy, compression, .. } =
            parent.column_storage(source.id).cloned().unwrap_or_default();
        let storage = ColumnStorage { strategy, compression, ..Default::default() };
        let Some(earlier) = self.columns.iter_mut().find(|earlier| earlier.column.name == *name) else {
            let column = ColumnDescriptor { id: table.take_column_id(), ..column };
            self.columns.push(InheritedColumn { column, storage, is_ambiguous: false });
            return Ok(());
        };

        edit.notice(format!("merging multiple inherited definitions of column \"{name}\""));
        check_same_type(edit, "inherited column", &earlier.column, &column)?;
        merge_storage("inherited column", name, &mut earlier.storage, &storage)?;
        let kind = |own: &ColumnDescriptor| (own.generated_sql.is_some(), own.is_virtual);
        if kind(&earlier.column) != kind(&column) {
            return Err(mismatch(format!("inherited column \"{name}\" has a generation conflict")));
        }

        let merged = &mut earlier.column;
        let values = [&*merged, &column].map(|own| own.default_sql.as_ref().or(own.generated_sql.as_ref()));
        earlier.is_ambiguous |= matches!(values, [Some(a), Some(b)] if !is_same_value(edit, parent, a, b));
        merged.not_null |= column.not_null;
        merged.default_sql = merged.default_sql.take().or(column.default_sql);
        Ok(())
    }

    /// The id for a column that the statement defines itself.
    pub fn column_id(&self, table: &mut TableDescriptor, name: &str) -> u32 {
        let reserved = self.columns.iter().find(|inherited| inherited.column.name == name);
        reserved.map_or_else(|| table.take_column_id(), |inherited| inherited.column.id)
    }

    /// Call it when `table` has all its own columns.
    pub fn merge_columns(&self, edit: &mut Editor<'_>, table: &mut TableDescriptor) -> SqlResult<()> {
        let own_len = table.columns.len();
        for (position, inherited) in self.columns.iter().enumerate() {
            let (id, name) = (inherited.column.id, inherited.column.name.as_str());
            let mut storage = table.column_storage(id).cloned().unwrap_or_default();
            match table.columns[..own_len].iter().position(|own| own.id == id) {
                Some(at) => {
                    edit.outcome.notices.push(merge_notice(name, at, position));
                    let declares_not_null = table.columns[at].not_null;
                    table.columns[at] = inherited.merged_with(edit, table, &table.columns[at])?;
                    if !declares_not_null && inherited.column.not_null {
                        table.mark_inherited(Part::NotNull(name));
                    }
                }
                None => {
                    inherited.check_unambiguous()?;
                    table.columns.push(inherited.column.clone());
                    table.mark_inherited(Part::Column(name));
                    if inherited.column.not_null {
                        table.mark_inherited(Part::NotNull(name));
                    }
                }
            }
            merge_storage("column", name, &mut storage, &inherited.storage)?;
            table.edit_storage(|all| drop(all.columns.insert(id, storage)));
        }

        table.columns.sort_by_key(|column| column.id);
        self.copy_hidden_columns(edit, table);
        Ok(())
    }

    /// They come last, so that the visible columns have PostgreSQL's numbers. A row id and the result of a policy are each table's own.
    fn copy_hidden_columns(&self, edit: &Editor<'_>, table: &mut TableDescriptor) {
        for parent in self.parents.iter().map(|parent| &*parent.descriptor) {
            let mut own_ids: Vec<u32> = policy::uses(parent).map(|(filled, _)| filled.id).collect();
            own_ids.extend(parent.row_id());
            own_ids.extend((!self.follows_placement).then_some(parent.locality.column_id));

            let hidden = parent.columns.iter().filter(|column| column.hidden && column.is_public());
            for source in hidden.filter(|column| !own_ids.contains(&column.id)) {
                if table.columns.iter().all(|column| column.name != source.name) {
                    let id = table.take_column_id();
                    table.columns.push(ColumnDescriptor {
                        id,
                        not_null: source.not_null,
                        ..copy(edit, parent, source)
                    });
                }
            }
        }
    }

    /// The placement that the table takes from its parents.
    pub fn placement(&self, edit: &Editor<'_>) -> SqlResult<Placement> {
        if self.follows_placement {
            Placement::of_parents(edit, &self.parents)
        } else {
            Ok(Placement::default())
        }
    }

    /// Call it when `table` has all its own constraints. It has no rows, so every inherited check is valid.
    pub async fn merge_checks(&self, edit: &mut Editor<'_>, table: &mut TableDescriptor) -> SqlResult<()> {
        for parent in &self.parents {
            if let Some(own) = compatible::withheld_not_null(&parent.descriptor, table) {
                let name = &own.column.name;
                return Err(mismatch(format!(
                    "cannot define not-null constraint with NO INHERIT on column \"{name}\""
                ))
                .with_detail("The column has an inherited not-null constraint."));
            }
        }

        let mut merged: Vec<ConstraintDescriptor> = Vec::new();
        for check in self.parents.iter().flat_map(|parent| inheritable_checks(&parent.descriptor)) {
            compatible::check_names(table, check)?;
            match merged.iter().find(|earlier| earlier.name == check.name) {
                None => merged.push(ConstraintDescriptor {
                    not_valid: check.not_valid && check.not_enforced,
                    ..check.clone()
                }),
                Some(earlier)
                    if is_same_check(&edit.catalog, table, &earlier.check_sql, &check.check_sql) => {}
                Some(_) => {
                    let text = format!(
                        "check constraint name \"{}\" appears multiple times but with different expressions",
                        check.name
                    );
                    return Err(SqlError::new(SqlState::DUPLICATE_OBJECT, text));
                }
            }
        }

        for check in merged {
            let name = check.name.clone();
            if let Some(own) = table.checks.iter().find(|own| own.name == name) {
                compatible::merge_check(edit, table, &check, own)?;
            } else if table.constraints().any(|(taken, _)| *taken == name) {
                return Err(compatible::duplicate_constraint(table, &name));
            } else {
                table.checks.push(ConstraintDescriptor { oid: edit.new_id().await?, ..check });
                table.mark_inherited(Part::Check(&name));
            }
        }
        Ok(())
    }

    /// Makes the parents list the new table.
    pub async fn link(&self, edit: &mut Editor<'_>, id: u32) -> SqlResult<()> {
        for parent in &self.parents {
            links::list_child(edit, parent.id, id).await?;
        }
        Ok(())
    }
}

impl InheritedColumn {
    fn check_unambiguous(&self) -> SqlResult<()> {
        let text = |what| format!("column \"{}\" inherits conflicting {what}", self.column.name);
        match (self.is_ambiguous, &self.column.generated_sql) {
            (false, _) => Ok(()),
            (true, Some(_)) => Err(invalid_column(text("generation expressions"))),
            (true, None) => Err(invalid_column(text("default values"))
                .with_hint("To resolve the conflict, specify a default explicitly.")),
        }
    }

    /// The definition of a column that the new table declares too.
    fn merged_with(
        &self,
        edit: &Editor<'_>,
        table: &TableDescriptor,
        own: &ColumnDescriptor,
    ) -> SqlResult<ColumnDescriptor> {
        let (inherited, name) = (&self.column, &own.name);
        check_same_type(edit, "column", inherited, own)?;
        if own.hidden {
            return Err(invalid_column(format!("inherited column \"{name}\" cannot be NOT VISIBLE")));
        }

        let not_null = own.not_null || inherited.not_null;
        match (&inherited.generated_sql, &own.generated_sql, &own.default_sql) {
            (_, None, None) => {
                self.check_unambiguous()?;
                let (default_sql, generated_sql) =
                    (inherited.default_sql.clone(), inherited.generated_sql.clone());
                Ok(ColumnDescriptor {
                    not_null,
                    default_sql,
                    generated_sql,
                    is_virtual: inherited.is_virtual,
                    ..own.clone()
                })
            }
            (None, Some(_), _) if own.is_virtual => {
                Err(invalid_column(format!("child column \"{name}\" specifies generation expression")))
            }
            (Some(_), Some(_), _) if own.is_virtual != inherited.is_virtual => Err(invalid_column(format!(
                "column \"{name}\" inherits from generated column of different kind"
            ))),
            // LIKE ... INCLUDING ALL repeats the parent's expression.
            (Some(a), Some(b), _) if !is_same_value(edit, table, a, b) => {
                let error = if edit.catalog.postgres_version().is_18() {
                    SqlError::unsupported("a new child cannot have a generation expression of its own")
                } else {
                    invalid_column(format!("child column \"{name}\" specifies generation expression"))
                };
                Err(error.with_hint("Omit the expression, and the column inherits that of the parent table."))
            }
            (Some(_), None, Some(_)) => {
                let what = if own.identity == 0 { "default" } else { "identity" };
                Err(invalid_column(format!(
                    "column \"{name}\" inherits from generated column but specifies {what}"
                )))
            }
            _ => Ok(ColumnDescriptor { not_null, ..own.clone() }),
        }
    }
}

/// A parent's column for its child. An identity is not inherited, but a serial column's default is, and uses the parent's sequence.
fn copy(edit: &Editor<'_>, parent: &TableDescriptor, source: &ColumnDescriptor) -> ColumnDescriptor {
    let default_sql = defaults::renamed(&edit.catalog, source, |id| defaults::qualified(&edit.catalog, id));
    ColumnDescriptor {
        default_sql: default_sql.filter(|_| source.identity == 0),
        not_null: parent.passes_on(Part::NotNull(&source.name)),
        owned_sequence: 0,
        identity: 0,
        missing_value: None,
        ..source.clone()
    }
}

fn merge_notice(name: &str, own_position: usize, inherited_position: usize) -> SqlError {
    if own_position == inherited_position {
        return SqlError::notice(format!("merging column \"{name}\" with inherited definition"));
    }
    SqlError::notice(format!("moving and merging column \"{name}\" with inherited definition"))
        .with_detail("User-specified column moved to the position of the inherited column.")
}

/// Messages call the column `kind`.
fn check_same_type(
    edit: &Editor<'_>,
    kind: &str,
    a: &ColumnDescriptor,
    b: &ColumnDescriptor,
) -> SqlResult<()> {
    let text = |what| format!("{kind} \"{}\" has a {what} conflict", a.name);
    if a.sql_type() != b.sql_type() {
        let detail = format!("{} versus {}", a.sql_type().declared(), b.sql_type().declared());
        return Err(mismatch(text("type")).with_detail(detail));
    }
    if a.collation_oid() != b.collation_oid() {
        let [a, b] = [a, b].map(|own| own.collation_oid().and_then(|oid| edit.catalog.shown_collation(oid)));
        let detail = format!("{} versus {}", a.unwrap_or_default(), b.unwrap_or_default());
        return Err(SqlError::new(SqlState::COLLATION_MISMATCH, text("collation")).with_detail(detail));
    }
    Ok(())
}

fn merge_storage(kind: &str, name: &str, into: &mut ColumnStorage, other: &ColumnStorage) -> SqlResult<()> {
    let options = [
        ("storage parameter", &mut into.strategy, &other.strategy),
        ("compression method", &mut into.compression, &other.compression),
    ];
    for (what, own, other) in options {
        if own.is_empty() {
            own.clone_from(other);
        } else if !other.is_empty() && *own != *other {
            return Err(mismatch(format!("{kind} \"{name}\" has a {what} conflict"))
                .with_detail(format!("{own} versus {other}")));
        }
    }
    Ok(())
}
