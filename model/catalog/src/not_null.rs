//! NOT NULL as a constraint with a name, as PostgreSQL 18 has it.
//!
//! A column's `not_null` says that no row has a NULL there, and the planner relies on it. The constraint is derived from that flag,
//! so a table from a database of 15 needs no conversion. `TableDescriptor::not_null_options` holds only what cannot be derived:
//! a name other than `table_column_not_null`, NO INHERIT, NOT VALID and a comment.

use crate::descriptor::{ColumnDescriptor, NotNullOptions, TableDescriptor, TypeDefinition};
use std::collections::BTreeSet;

const NAME_BYTES_MAX: usize = 63;
pub const SUFFIX: &str = "not_null";

/// A virtual column has no value to test, so writers enforce its constraint as a check. The name of that check is this prefix, which
/// is too long for an identifier, and the column's name.
const VIRTUAL_CHECK_PREFIX: &str = "not-null constraint, which tests the expression of the virtual column ";

/// The name of the check that stands for the NOT NULL constraint of a virtual column.
pub fn virtual_check(column: &ColumnDescriptor) -> String {
    format!("{VIRTUAL_CHECK_PREFIX}{}", column.name)
}

/// A NOT NULL constraint. It is validated if its column's `not_null` is set.
pub struct NotNull<'t> {
    pub column: &'t ColumnDescriptor,
    pub name: String,
    pub not_inherited: bool,
    pub comment: Option<&'t String>,
}

/// Joins the parts of a default name as PostgreSQL does. The longer of the first two is shortened until the name fits.
pub fn object_name(table: &str, columns: &str, suffix: &str) -> String {
    let room = NAME_BYTES_MAX - suffix.len() - if columns.is_empty() { 1 } else { 2 };
    let of_columns = columns.len().min(room.saturating_sub(table.len()).max(room / 2));

    let table = &table[..table.floor_char_boundary(room - of_columns)];
    let columns = &columns[..columns.floor_char_boundary(of_columns)];
    if columns.is_empty() { format!("{table}_{suffix}") } else { format!("{table}_{columns}_{suffix}") }
}

impl TypeDefinition {
    /// The name of the NOT NULL constraint of the domain `domain`, if it has one.
    pub fn not_null_of(&self, domain: &str) -> Option<String> {
        let is_default = self.not_null_name.is_empty();
        let name = || if is_default { object_name(domain, "", SUFFIX) } else { self.not_null_name.clone() };
        self.columns.first()?.not_null.then(name)
    }
}

impl TableDescriptor {
    /// Whether writers refuse a NULL in the column, although older rows may have one.
    pub fn guards_new_rows(&self, column_id: u32) -> bool {
        self.not_null_options.get(&column_id).is_some_and(|options| options.guards_new_rows)
    }

    /// Whether the column has a NOT NULL constraint, validated or not.
    pub fn refuses_null(&self, column: &ColumnDescriptor) -> bool {
        column.not_null || self.guards_new_rows(column.id)
    }

    /// As `refuses_null`, or an open transaction is adding such a constraint.
    pub fn writers_refuse_null(&self, column: &ColumnDescriptor) -> bool {
        self.refuses_null(column)
            || self.scaffolds.iter().any(|own| own.not_null_column_ids.contains(&column.id))
    }

    /// The position of the column whose `virtual_check` has this name.
    pub fn position_of_virtual_check(&self, check: &str) -> Option<usize> {
        let name = check.strip_prefix(VIRTUAL_CHECK_PREFIX)?;
        self.columns.iter().position(|column| column.name == name)
    }

    /// The table's NOT NULL constraints, in the order of their columns. Their names differ from those of its other constraints.
    pub fn not_nulls(&self) -> Vec<NotNull<'_>> {
        let columns = self.columns.iter().filter(|c| !c.hidden && !c.is_leaving() && self.refuses_null(c));
        let mut taken: BTreeSet<String> = self.constraints().map(|(name, _)| name.clone()).collect();

        // Stored names come first, so that no default name takes one of them.
        let mut all = Vec::new();
        for column in columns {
            let options = self.not_null_options.get(&column.id);
            let stored = options.map(|own| &own.name).filter(|name| !name.is_empty());
            all.push(NotNull {
                column,
                name: stored.filter(|name| taken.insert((*name).clone())).cloned().unwrap_or_default(),
                not_inherited: options.is_some_and(|own| own.not_inherited),
                comment: options.and_then(|own| own.comment.as_ref()),
            });
        }

        for own in all.iter_mut().filter(|own| own.name.is_empty()) {
            let numbered = (1u32..).map(|number| format!("{SUFFIX}{number}"));
            let suffixes = std::iter::once(SUFFIX.to_owned()).chain(numbered);
            let mut names = suffixes.map(|suffix| object_name(&self.name, &own.column.name, &suffix));
            own.name = names.find(|name| taken.insert(name.clone())).unwrap_or_default();
        }
        all
    }

    pub fn not_null_named(&self, name: &str) -> Option<NotNull<'_>> {
        self.not_nulls().into_iter().find(|own| own.name == name)
    }

    pub fn not_null_on(&self, column: &str) -> Option<NotNull<'_>> {
        self.not_nulls().into_iter().find(|own| own.column.name == column)
    }

    /// The options of the constraint on a column, for an edit.
    pub fn not_null_options_mut(&mut self, column_id: u32) -> &mut NotNullOptions {
        self.not_null_options.entry(column_id).or_default()
    }

    /// Stores the present names unless they are the default ones, and forgets the options of constraints that are gone.
    pub fn settle_not_null_options(&mut self) {
        let settled = self.not_nulls().into_iter().map(|own| {
            let is_default = own.name == object_name(&self.name, &own.column.name, SUFFIX);
            let old = self.not_null_options.get(&own.column.id).cloned().unwrap_or_default();
            (own.column.id, NotNullOptions { name: if is_default { String::new() } else { own.name }, ..old })
        });
        self.not_null_options =
            settled.filter(|(_, options)| *options != NotNullOptions::default()).collect();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn table(columns: &[&str]) -> TableDescriptor {
        let column = |(id, name): (u32, &&str)| ColumnDescriptor {
            id,
            name: (*name).to_owned(),
            not_null: true,
            ..Default::default()
        };
        let columns = (1..).zip(columns).map(column).collect();
        TableDescriptor { name: "t".to_owned(), columns, ..Default::default() }
    }

    #[test]
    fn default_names_avoid_stored_ones_and_are_not_stored() {
        let mut table = table(&["a", "b", "c"]);
        table.not_null_options_mut(2).name = "t_a_not_null".to_owned();
        table.settle_not_null_options();

        let names: Vec<String> = table.not_nulls().into_iter().map(|own| own.name).collect();
        assert_eq!(names, ["t_a_not_null1", "t_a_not_null", "t_c_not_null"]);
        assert_eq!(Vec::from_iter(table.not_null_options.keys().copied()), [1, 2]);
    }

    #[test]
    fn shortened_names_stay_distinct() {
        let long = "x".repeat(60);
        let table = table(&[&format!("{long}a"), &format!("{long}b")]);
        let all = table.not_nulls();
        assert_ne!(all[0].name, all[1].name);
        assert!(all.iter().all(|own| own.name.len() == NAME_BYTES_MAX));
    }
}
