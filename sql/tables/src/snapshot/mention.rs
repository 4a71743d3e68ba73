//! Mentions: what a descriptor says of something that has no list of those who say it.
//!
//! ```text
//! /system/65/2/ database, kind, subject, id of the descriptor   -> that id
//! ```
//! These rows let a router load the descriptors with one mention, instead of their database. They follow from the descriptors, and none
//! that is *required* is missing from `Feature::MentionRows` on. One too many only loads a descriptor in vain.
//!
//! What only a check or a statistics object names is not required, because some routers of release 0.8 do not write its row.

use crate::names::split_relation;
use catalog::names::TABLE_NAMES;
use catalog::routine_copies::RoutineCopies;
use catalog::{DescriptorKind, SequenceDescriptor, TableDescriptor};
use kv::{DomicileId, Key, Span, encoding, key};
use planner::parse::stored::rename_relations;
use std::collections::BTreeSet;

const INDEX_MENTIONS: u32 = 2;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Mention {
    pub database: u32,
    pub(super) subject: Subject,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Subject {
    /// A view or a row-security policy names this relation.
    InQuery(u32),
    /// Some part of a table or a view calls this routine.
    Calls(u32),
    /// A function of a table's key or generated column names an object that does not exist yet.
    Unresolved,
    /// A default, a check or a statistics object names a relation so. `schema` is empty if it names none.
    InExpression { schema: String, name: String },
    /// A sequence belongs to a column of this table.
    OwningTable(u32),
    /// A constraint has this name. Only names that may be generated for a foreign key have rows.
    Constraint { schema: u32, name: String },
}

impl Subject {
    pub(super) fn constraint(schema: u32, name: &str) -> Option<Subject> {
        name.contains("_fkey").then(|| Subject::Constraint { schema, name: name.to_owned() })
    }

    fn in_expression(sql: &str) -> Vec<Subject> {
        let mut subjects = Vec::new();
        rename_relations(sql, |text| {
            let (schema, name) = split_relation(text)?;
            subjects.push(Subject::InExpression { schema: schema.unwrap_or_default(), name });
            None
        });
        subjects
    }
}

impl Mention {
    pub fn all_of(descriptor: &DescriptorKind) -> BTreeSet<Mention> {
        match descriptor {
            DescriptorKind::Table(table) if !table.dropped => Mention::of_table(table).collect(),
            DescriptorKind::Sequence(sequence) if !sequence.dropped => {
                Mention::of_sequence(sequence).into_iter().collect()
            }
            _ => BTreeSet::new(),
        }
    }

    /// The mentions whose rows every router writes.
    pub fn required_of(descriptor: &DescriptorKind) -> BTreeSet<Mention> {
        match descriptor {
            DescriptorKind::Table(table) if !table.dropped => Mention::required_of_table(table).collect(),
            _ => Mention::all_of(descriptor),
        }
    }

    pub(super) fn of_table(table: &TableDescriptor) -> impl Iterator<Item = Mention> {
        let database = table.database_id;
        let others = table.checks_and_statistics_sql().flat_map(Subject::in_expression);
        Mention::required_of_table(table).chain(others.map(move |subject| Mention { database, subject }))
    }

    fn required_of_table(table: &TableDescriptor) -> impl Iterator<Item = Mention> {
        let mut subjects: Vec<Subject> =
            table.constraints().filter_map(|(name, _)| Subject::constraint(table.schema_id, name)).collect();
        subjects.extend(table.view.iter().flat_map(|view| view.relation_ids()).map(Subject::InQuery));
        subjects.extend(
            table.row_policies().iter().flat_map(|policy| policy.other_relation_ids()).map(Subject::InQuery),
        );
        let copied = table.all_routine_copies().flat_map(RoutineCopies::routine_ids);
        subjects.extend(table.called_routine_ids().into_iter().chain(copied).map(Subject::Calls));
        subjects.extend(table.has_unresolved_routines().then_some(Subject::Unresolved));

        for sql in table.columns.iter().filter_map(|column| column.default_sql.as_ref()) {
            subjects.extend(Subject::in_expression(sql));
        }
        let database = table.database_id;
        subjects.into_iter().map(move |subject| Mention { database, subject })
    }

    pub(super) fn of_sequence(sequence: &SequenceDescriptor) -> Option<Mention> {
        let subject = Subject::OwningTable(sequence.owned_by_table);
        (sequence.owned_by_table != 0).then_some(Mention { database: sequence.database_id, subject })
    }

    /// The row that says that the descriptor `id` has this mention.
    pub fn key(&self, id: u32) -> Key {
        let mut out = self.prefix();
        encoding::put_u32(&mut out, id);
        out.into()
    }

    /// The rows of all descriptors with this mention.
    pub fn span(&self) -> Span {
        Span::prefix(&self.prefix())
    }

    pub fn all_span() -> Span {
        key::index_span(DomicileId::SYSTEM, TABLE_NAMES, INDEX_MENTIONS)
    }

    fn prefix(&self) -> Vec<u8> {
        // The numbers of the kinds are stored.
        let (kind, id, names): (u32, u32, Vec<&String>) = match &self.subject {
            Subject::InQuery(relation) => (1, *relation, Vec::new()),
            Subject::InExpression { schema, name } => (2, 0, vec![schema, name]),
            Subject::OwningTable(table) => (3, *table, Vec::new()),
            Subject::Constraint { schema, name } => (4, *schema, vec![name]),
            Subject::Calls(routine) => (5, *routine, Vec::new()),
            Subject::Unresolved => (6, 0, Vec::new()),
        };

        let mut out = key::index_prefix(DomicileId::SYSTEM, TABLE_NAMES, INDEX_MENTIONS);
        [self.database, kind, id].into_iter().for_each(|part| encoding::put_u32(&mut out, part));
        names.into_iter().for_each(|name| encoding::put_bytes(&mut out, name.as_bytes()));
        out
    }
}
