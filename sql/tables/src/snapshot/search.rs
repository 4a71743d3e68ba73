//! Look-ups by which the views of the catalog find the relations that a question is about. Each needs the whole database, costs what it
//! returns, and gives ids in no order, some more than once.

use super::CatalogSnapshot;
use super::index::Key;
use super::lack::Lack;
use super::mention::{Mention, Subject};

#[derive(Clone, Copy)]
pub enum Name<'a> {
    Whole(&'a str),
    Prefix(&'a str),
}

impl Name<'_> {
    pub fn admits(self, name: &str) -> bool {
        match self {
            Name::Whole(own) => name == own,
            Name::Prefix(own) => name.starts_with(own),
        }
    }
}

impl CatalogSnapshot {
    /// The relations of all schemas that have such a name, or an index or a constraint with one.
    pub fn relations_called(&self, database: u32, name: Name<'_>) -> Vec<u32> {
        self.need(Lack::Database(database));
        let (Name::Whole(first) | Name::Prefix(first)) = name;
        let is_found =
            |key: &Key| matches!(key, Key::Called(own, called) if *own == database && name.admits(called));
        self.index
            .starting_at(Key::Called(database, first.into()))
            .take_while(|(key, _)| is_found(key))
            .map(|(_, id)| *id)
            .collect()
    }

    /// The tables and views with an index, a constraint, a default, a rule, a row-security policy or a statistics object of this OID.
    pub fn tables_with_part(&self, database: u32, oid: u32) -> Vec<u32> {
        self.need(Lack::Database(database));
        // Hidden indexes have no OID.
        if oid == 0 {
            return Vec::new();
        }
        self.index.ids(Key::HasElement(oid)).chain(self.index.ids(Key::HasPart(oid))).collect()
    }

    /// The relations that may name a relation: by a foreign key, as its partition or sequence, in a query or in an expression.
    pub fn relations_using(&self, id: u32) -> Vec<u32> {
        let Some(entry) = self.loaded(id).filter(|entry| entry.is_relation()) else { return Vec::new() };
        let ((database, schema), name) = entry.place();
        self.need(Lack::Database(database));

        let in_expression =
            |schema: String, name: &str| Subject::InExpression { schema, name: name.to_owned() };
        let subjects = [
            Subject::InQuery(id),
            Subject::OwningTable(id),
            in_expression(String::new(), &id.to_string()),
            in_expression(String::new(), name),
            in_expression(self.schema_name(schema).unwrap_or_default(), name),
        ];
        let keys = subjects.into_iter().map(|subject| Key::Has(Mention { database, subject }));
        keys.chain([Key::Uses(id)]).flat_map(|key| self.index.ids(key)).collect()
    }
}
