//! Descriptors of releases before 0.4, which kept states in names. No other code reads a fact from a name.
//!
//! Those releases drop the fields that they do not know when they write a descriptor, `Descriptor::has_states` among them. The
//! names that they go by are still written: whatever leaves has to give up its name anyway.

use crate::descriptor::{
    ColumnDescriptor, DESCRIPTOR_FORMAT, Descriptor, DescriptorKind, Direction, ElementState,
    IndexDescriptor, TableDescriptor, TemporarySession,
};
use crate::error::CatalogError;
use prost::Message;

const DROPPED_COLUMN_PREFIX: &str = "........pg.dropped.";
const TEMPORARY_SCHEMA_PREFIX: &str = "pg_temp_";

impl Descriptor {
    /// Reads a descriptor that this release or an earlier one has stored.
    ///
    /// # Errors
    /// `MalformedDescriptor`, `NewerFormat`: stop and say so.
    pub fn decode_checked(id: u32, bytes: &[u8]) -> Result<Descriptor, CatalogError> {
        let mut stored = Descriptor::decode(bytes)
            .map_err(|e| CatalogError::MalformedDescriptor { id, why: e.to_string() })?;
        if stored.format > DESCRIPTOR_FORMAT {
            return Err(CatalogError::NewerFormat { id, found: stored.format, known: DESCRIPTOR_FORMAT });
        }
        if stored.has_states {
            return Ok(stored);
        }

        match &mut stored.kind {
            Some(DescriptorKind::Table(table)) => derive_states(table),
            Some(DescriptorKind::Schema(schema)) => schema.temporary = TemporarySession::named(&schema.name),
            _ => {}
        }
        Ok(Descriptor { has_states: true, ..stored })
    }
}

fn derive_states(table: &mut TableDescriptor) {
    for column in &mut table.columns {
        if !column.is_public() && column.name.starts_with(DROPPED_COLUMN_PREFIX) {
            column.set_direction(Direction::Leaving);
        }
    }
    for index in table.indexes.iter_mut().filter(|index| index.name.is_empty()) {
        index.set_direction(Direction::Leaving);
    }

    table.primary.over_row_ids = !table.primary.constraint;
    if let Some(other) = &mut table.new_primary {
        other.over_row_ids = !other.constraint;
        if other.id < table.primary.id {
            other.set_direction(Direction::Leaving);
        }
    }

    if let Some(rewrite) = &mut table.rewrite {
        derive_states(&mut rewrite.other);
    }
}

impl ColumnDescriptor {
    /// Sends the column on its way out. It gives up its name and its rules at once.
    pub fn retire(&mut self) {
        self.set_state(ElementState::WriteOnly);
        self.set_direction(Direction::Leaving);
        self.name = format!("{DROPPED_COLUMN_PREFIX}{}........", self.id);
        (self.not_null, self.default_sql, self.generated_sql) = (false, None, None);
        self.is_virtual = false;
    }
}

impl IndexDescriptor {
    /// Sends the index on its way out, and returns the name that it gives up.
    pub fn retire(&mut self) -> String {
        self.set_state(ElementState::WriteOnly);
        self.set_direction(Direction::Leaving);
        std::mem::take(&mut self.name)
    }
}

impl TableDescriptor {
    /// Whether a job has put its policy in force for good. If the table names no job, only the policy's call can tell.
    pub fn has_residency_of(&self, job_id: u64, call_sql: &str) -> bool {
        if self.residency_job_id != 0 {
            return self.residency_job_id == job_id;
        }
        let region = self.column(self.locality.column_id);
        region.is_some_and(|column| column.generated_sql.as_deref().unwrap_or_default() == call_sql)
    }
}

impl TemporarySession {
    /// The name of the session's schema.
    pub fn schema_name(&self) -> String {
        format!("{TEMPORARY_SCHEMA_PREFIX}{}_{}_{}", self.router_id, self.started_micros, self.pid)
    }

    /// The reverse of `schema_name`.
    pub fn named(schema: &str) -> Option<TemporarySession> {
        let mut numbers = schema.strip_prefix(TEMPORARY_SCHEMA_PREFIX)?.split('_');
        Some(TemporarySession {
            router_id: numbers.next()?.parse().ok()?,
            started_micros: numbers.next()?.parse().ok()?,
            pid: numbers.next()?.parse().ok()?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::descriptor::SchemaDescriptor;

    fn read_back(descriptor: &Descriptor) -> DescriptorKind {
        Descriptor::decode_checked(1, &descriptor.encode_to_vec()).unwrap().kind.unwrap()
    }

    fn of_old_release(kind: DescriptorKind) -> DescriptorKind {
        read_back(&Descriptor { has_states: false, ..Descriptor::new(1, kind) })
    }

    fn table_with_states_in_names(new_primary_id: u32) -> DescriptorKind {
        let state = ElementState::WriteOnly as i32;
        let column = |name: &str| ColumnDescriptor { name: name.into(), state, ..Default::default() };
        let index = |id, name: &str| IndexDescriptor { id, name: name.into(), state, ..Default::default() };
        DescriptorKind::Table(TableDescriptor {
            columns: vec![column("added"), column("........pg.dropped.2........")],
            primary: IndexDescriptor { id: 2, ..Default::default() },
            new_primary: Some(index(new_primary_id, "").into()),
            indexes: vec![index(4, "built"), index(5, "")],
            ..Default::default()
        })
    }

    #[test]
    fn names_of_an_old_release_give_directions() {
        for (new_primary_id, leaving) in [(1, vec![1, 5]), (3, vec![5])] {
            let DescriptorKind::Table(table) = of_old_release(table_with_states_in_names(new_primary_id))
            else {
                panic!("a table was stored");
            };
            let found: Vec<u32> = table.all_indexes().filter(|i| i.is_leaving()).map(|i| i.id).collect();
            assert_eq!(found, leaving);
            assert!(!table.columns[0].is_leaving() && table.columns[1].is_leaving());
            assert!(table.primary.over_row_ids);
        }
    }

    #[test]
    fn names_of_this_release_say_nothing() {
        let table = table_with_states_in_names(1);
        assert_eq!(read_back(&Descriptor::new(1, table.clone())), table);
    }

    #[test]
    fn an_old_temporary_schema_gets_its_session() {
        let old = SchemaDescriptor { name: "pg_temp_7_800_9".into(), ..Default::default() };
        let session = TemporarySession { router_id: 7, started_micros: 800, pid: 9 };
        assert_eq!(session.schema_name(), old.name);

        let new = SchemaDescriptor { temporary: Some(session), ..old.clone() };
        assert_eq!(of_old_release(DescriptorKind::Schema(old)), DescriptorKind::Schema(new));
    }
}
