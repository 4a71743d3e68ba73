//! The routines that the descriptor of a table, a view or a domain calls.

use crate::descriptor::{EnumDescriptor, TableDescriptor};
use crate::routine_copies::{RoutineCopies, marked};
use crate::trigger::Trigger;
use crate::view::ViewDefinition;

impl TableDescriptor {
    /// The routines without which one of its parts cannot be. One may come several times.
    pub fn called_routine_ids(&self) -> Vec<u32> {
        let policies = self.row_policies().iter().flat_map(|policy| policy.expressions());
        policies
            .chain(self.view.as_deref())
            .flat_map(ViewDefinition::routine_ids)
            .chain(self.triggers.iter().flat_map(Trigger::routine_ids))
            .chain(self.marked_routine_ids())
            .collect()
    }

    /// The routines that its expressions name. One may come several times.
    pub fn marked_routine_ids(&self) -> Vec<u32> {
        let leaving = |sql: &&String| {
            let mut gone = self.columns.iter().filter(|column| column.is_leaving());
            gone.any(|column| {
                [&column.default_sql, &column.generated_sql]
                    .into_iter()
                    .flatten()
                    .any(|own| std::ptr::eq(own, *sql))
            })
        };
        self.stored_expressions().filter(|sql| !leaving(sql)).flat_map(|sql| marked(sql)).collect()
    }

    /// Whether a writer of its rows calls routines, other than for keys.
    pub fn calls_routines(&self) -> bool {
        let of_domains =
            self.enums.iter().flat_map(|used| &used.definition).flat_map(|own| own.expressions());
        self.row_expressions().chain(of_domains).any(|sql| marked(sql).next().is_some())
    }

    /// Whether a function of a key or a generated column names an object that does not exist yet.
    pub fn has_unresolved_routines(&self) -> bool {
        self.all_routine_copies().flat_map(|copies| &copies.routines).any(|copy| copy.is_unresolved)
    }

    /// Its own copies of routines, and those of its keys.
    pub fn all_routine_copies(&self) -> impl Iterator<Item = &RoutineCopies> {
        let of_indexes = self.indexes.iter().flat_map(|index| index.expressions());
        let keys = of_indexes.chain(self.partition_keys().iter().flat_map(|key| &key.expression));
        keys.map(|key| &key.routines).chain([&self.routines]).filter_map(Option::as_deref)
    }
}

impl EnumDescriptor {
    /// Those of a domain's default and checks. One may come several times.
    pub fn called_routine_ids(&self) -> Vec<u32> {
        self.definition.iter().flat_map(|own| own.expressions()).flat_map(|sql| marked(sql)).collect()
    }
}
