//! The stored texts that read an attribute of a composite type: they follow its new name, and keep it from being dropped.
//!
//! Kept text names an attribute by a word after a dot. To learn whether such a word means this type, it is replaced by a name that no
//! attribute has: the binder's refusal then tells the type. All of this runs before the type changes.

use super::followers::{Followers, users_of};
use super::texts::{self, Part, Place};
use super::{dependents, shown};
use crate::editor::Editor;
use catalog::TableDescriptor;
use catalog::rights::Dependents;
use datum::functions::string_any::quote_ident;
use datum::{TypeId, TypeKind};
use planner::PlanErrorKind;
use planner::bind::kept::{NO_ATTRIBUTE, with_renamed_field};
use planner::parse::stored::after_dots;
use std::ops::Range;
use tables::error::{SqlError, SqlResult, SqlState};

pub struct Attribute<'a> {
    pub ty: TypeId,
    pub name: &'a str,
}

fn replaced(sql: &str, word: &Range<usize>, by: &str) -> String {
    format!("{}{by}{}", &sql[..word.start], &sql[word.end..])
}

impl<'a> Attribute<'a> {
    /// A table's column, as an attribute of its row type. `None`: nothing else holds values of that.
    pub fn of_column(id: u32, table: &TableDescriptor, name: &'a str) -> Option<Attribute<'a>> {
        table.lends_row_type.then_some(Attribute { ty: TypeKind::TableRow.type_id(id), name })
    }

    /// The words that select it, the last one first.
    fn words(&self, edit: &Editor<'_>, sql: &str, place: &Place<'_>) -> Vec<Range<usize>> {
        let selects = |word: &Range<usize>| {
            place.refusal(edit, &replaced(sql, word, &quote_ident(NO_ATTRIBUTE))).is_some_and(|error| {
                matches!(error.kind(), PlanErrorKind::UndefinedField { name, ty } if name == NO_ATTRIBUTE && ty.id == self.ty)
            })
        };
        after_dots(sql, self.name).into_iter().rev().filter(selects).collect()
    }

    /// The texts for the time after it has got the name `to`.
    pub fn followers(&self, edit: &Editor<'_>, to: &str) -> SqlResult<Followers> {
        let mut rename = |sql: &mut String, place: Place<'_>| -> SqlResult<()> {
            for word in self.words(edit, sql, &place) {
                *sql = match place.holds_query() {
                    true => with_renamed_field(sql, word, self.name, to),
                    false => replaced(sql, &word, &quote_ident(to)),
                };
            }
            Ok(())
        };

        Followers::changed_by(edit, self.ty, &mut rename)
    }

    /// The parts of objects that read it, each with its name in messages.
    fn readers(&self, edit: &Editor<'_>) -> SqlResult<Vec<(u32, Part, String)>> {
        let mut found = Vec::new();
        for (id, ty) in edit.snapshot().enum_descriptors(edit.session.database_id) {
            texts::of_domain(&mut (**ty).clone(), &mut |sql, place| {
                if !self.words(edit, sql, &place).is_empty() {
                    let what = match &place.part {
                        Part::Check(name) => format!("constraint {name}"),
                        _ => format!("type {}", ty.name),
                    };
                    found.push((id, place.part, what));
                }
                Ok(())
            })?;
        }

        for relation in users_of(edit, self.ty) {
            let table = &*relation.descriptor;
            texts::of_table(edit.snapshot(), &mut table.clone(), &mut |sql, place| {
                if !self.words(edit, sql, &place).is_empty() {
                    let what = described(table, &place.part);
                    found.push((relation.id, place.part, what));
                }
                Ok(())
            })?;
        }

        // The parts and the partitions of a table go with it.
        let whole: Vec<u32> =
            found.iter().filter(|(_, part, _)| *part == Part::Whole).map(|(id, ..)| *id).collect();
        let below: Vec<u32> = whole
            .iter()
            .flat_map(|id| edit.snapshot().subtree(*id).into_iter().skip(1))
            .map(|t| t.id)
            .collect();
        found.retain(|(id, part, _)| !below.contains(id) && (*part == Part::Whole || !whole.contains(id)));
        found.dedup();
        Ok(found)
    }

    /// # Errors
    /// 0A000: a view reads it, and would compute something else from another type.
    pub fn check_new_type(&self, edit: &Editor<'_>) -> SqlResult<()> {
        let is_view =
            |id: u32| edit.snapshot().table(id).is_some_and(|table| table.descriptor.view.is_some());
        let mut readers = self.readers(edit)?.into_iter();
        let Some((_, _, view)) = readers.find(|(id, part, _)| *part == Part::Whole && is_view(*id)) else {
            return Ok(());
        };
        Err(SqlError::unsupported("cannot alter type of a column used by a view or rule")
            .with_detail(format!("rule _RETURN on {view} depends on column \"{}\"", self.name)))
    }

    /// Drops, under CASCADE, what reads it, whoever owns that.
    ///
    /// # Errors
    /// 2BP01 without CASCADE.
    pub async fn release(&self, edit: &mut Editor<'_>, users: Dependents) -> SqlResult<()> {
        let found = self.readers(edit)?;
        if users == Dependents::Restrict && !found.is_empty() {
            let kind = if self.ty.table_id().is_some() { "table" } else { "composite type" };
            let going = format!("column {} of {kind} {}", self.name, shown(edit, self.ty));
            let lines: Vec<_> =
                found.iter().map(|(_, _, what)| format!("{what} depends on {going}")).collect();
            let text = format!("cannot drop {going} because other objects depend on it");
            return Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, text)
                .with_detail(lines.join("\n"))
                .with_hint("Use DROP ... CASCADE to drop the dependent objects too."));
        }

        for (id, part, what) in found {
            dependents::drop_part(edit, id, part, &what).await?;
        }
        Ok(())
    }
}

fn described(table: &TableDescriptor, part: &Part) -> String {
    let own = format!("{} {}", table.kind_name(), table.name);
    match part {
        Part::Column(name) => format!("column {name} of {own}"),
        Part::Default(name) => format!("default value for column {name} of {own}"),
        Part::Check(name) => format!("constraint {name} on {own}"),
        Part::Index(id) => format!("index {}", table.index(*id).map_or("", |index| &index.name)),
        Part::Statistics(oid) => {
            let object = table.defined_statistics.iter().find(|object| object.oid == *oid);
            format!("statistics object {}", object.map_or("", |object| &object.name))
        }
        Part::Policy(oid) => {
            let policy = table.row_policies().iter().find(|policy| policy.oid == *oid);
            format!("policy {} on {own}", policy.map_or("", |policy| &policy.name))
        }
        Part::Trigger(oid) => {
            let trigger = table.triggers.iter().find(|trigger| trigger.oid == *oid);
            format!("trigger {} on {own}", trigger.map_or("", |trigger| &trigger.name))
        }
        Part::Whole | Part::Rewrite => own,
    }
}
