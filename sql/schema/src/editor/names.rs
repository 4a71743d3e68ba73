//! Finds the objects that a statement names, and chooses names for new ones.

use super::edit::Editor;
use catalog::not_null::object_name;
use catalog::{DatabaseDescriptor, SchemaDescriptor, SequenceDescriptor, TableDescriptor};
use planner::parse::ddl::ObjectName;
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::snapshot::Object;

impl Editor<'_> {
    /// The database of the session.
    pub fn database(&self) -> SqlResult<Arc<DatabaseDescriptor>> {
        self.snapshot().database_by_id(self.session.database_id).cloned().ok_or_else(|| {
            SqlError::new(
                SqlState::INVALID_CATALOG_NAME,
                format!("database \"{}\" does not exist", self.catalog.database),
            )
        })
    }

    /// A schema of this database, by name.
    pub fn schema(&self, name: &str) -> SqlResult<(u32, Arc<SchemaDescriptor>)> {
        self.catalog.schema(name)
    }

    /// A table or a materialised view by name, if there is one.
    ///
    /// # Errors
    /// 42809 if the name is of something else.
    pub fn find_table(&self, name: &ObjectName) -> SqlResult<Option<(u32, Arc<TableDescriptor>)>> {
        match self.find_relation(name)? {
            Some((_, view)) if view.is_plain_view() => Err(wrong_kind(name, "table")),
            found => Ok(found),
        }
    }

    /// As `find_table`, and finds views too.
    ///
    /// # Errors
    /// As `find_table`.
    pub fn find_relation(&self, name: &ObjectName) -> SqlResult<Option<(u32, Arc<TableDescriptor>)>> {
        let Some((_, id)) = self.catalog.find_relation(name)? else {
            if self.find_index(name)?.is_some() {
                return Err(wrong_kind(name, "table"));
            }
            return Ok(None);
        };
        match self.snapshot().entry(id).map(|e| &e.object) {
            Some(Object::Table(t)) => Ok(Some((id, t.clone()))),
            _ => Err(wrong_kind(name, "table")),
        }
    }

    /// A table by name that the statement may change.
    ///
    /// # Errors
    /// 42P01, 42501.
    pub fn owned_table(&self, name: &ObjectName) -> SqlResult<(u32, Arc<TableDescriptor>)> {
        let (id, table) = self.find_table(name)?.ok_or_else(|| undefined_table(name))?;
        self.covered(id)?;
        Ok((id, table))
    }

    pub fn find_sequence(&self, name: &ObjectName) -> SqlResult<Option<(u32, Arc<SequenceDescriptor>)>> {
        let Some((_, id)) = self.catalog.find_relation(name)? else { return Ok(None) };
        match self.snapshot().entry(id).map(|e| &e.object) {
            Some(Object::Sequence(s)) => Ok(Some((id, s.clone()))),
            _ => Err(wrong_kind(name, "sequence")),
        }
    }

    /// Table id, table, and the index's number within it.
    pub fn find_index(&self, name: &ObjectName) -> SqlResult<Option<(u32, Arc<TableDescriptor>, u32)>> {
        self.catalog.find_index(name)
    }

    /// Whether a relation or index of that name is in the schema.
    pub fn name_taken(&self, schema_id: u32, name: &str) -> bool {
        let database = self.session.database_id;
        let will_have = |table: &TableDescriptor| {
            table.schema_id == schema_id && !table.is_draft() && table.other_indexes().any(|i| i.name == name)
        };
        self.snapshot().relation(database, schema_id, name).is_some()
            || self.snapshot().rewritten_tables().iter().any(|table| will_have(&table.descriptor))
            || self.snapshot().index(database, schema_id, name).is_some()
    }

    /// Refuses a name that the statement has given to two objects, as to a key and to the sequence of a column.
    ///
    /// # Errors
    /// 42P07.
    pub fn check_distinct_names(&self) -> SqlResult<()> {
        let mut given = BTreeSet::new();
        for change in self.touched.iter().filter_map(|id| self.schema.change(*id)) {
            if let Some(name) = change.new_names().into_iter().find_map(|name| given.replace(name)) {
                return Err(SqlError::new(SqlState::DUPLICATE_TABLE, format!("{name} already exists")));
            }
        }
        Ok(())
    }

    /// `{table}_{columns}_{suffix}`, shortened to 63 bytes and numbered as PostgreSQL does, free in the schema and in `also`.
    pub fn choose_name(
        &self,
        schema_id: u32,
        table: &str,
        columns: &str,
        suffix: &str,
        also: &[String],
    ) -> String {
        (0u32..)
            .map(|n| {
                object_name(table, columns, &if n == 0 { suffix.to_owned() } else { format!("{suffix}{n}") })
            })
            .find(|name| !self.name_taken(schema_id, name) && !also.contains(name))
            .expect("numbers do not end before names do")
    }

    /// The names, in PostgreSQL's order, that are free in its schema for a foreign key over these columns of a table.
    pub fn foreign_key_names(
        &self,
        table: &TableDescriptor,
        column_ids: &[u32],
    ) -> impl Iterator<Item = String> {
        let columns: Vec<&str> =
            column_ids.iter().filter_map(|id| Some(table.column(*id)?.name.as_str())).collect();
        let columns = columns.join("_");
        let suffixes = (0u32..).map(|n| if n == 0 { "fkey".to_owned() } else { format!("fkey{n}") });
        suffixes.map(move |suffix| object_name(&table.name, &columns, &suffix)).filter(move |name| {
            self.snapshot().tables_with_constraint(table.schema_id, name).next().is_none()
        })
    }

    /// A role by name.
    pub fn role(&self, name: &str) -> SqlResult<(u32, Arc<catalog::RoleDescriptor>)> {
        self.catalog.role_named(name)
    }
}

pub fn undefined_table(name: &ObjectName) -> SqlError {
    SqlError::new(SqlState::UNDEFINED_TABLE, format!("relation \"{name}\" does not exist"))
        .with_position(name.at)
}

fn wrong_kind(name: &ObjectName, kind: &str) -> SqlError {
    let article = if kind.starts_with(['a', 'e', 'i', 'o', 'u']) { "an" } else { "a" };
    SqlError::new(SqlState::WRONG_OBJECT_TYPE, format!("\"{}\" is not {article} {kind}", name.name))
}
