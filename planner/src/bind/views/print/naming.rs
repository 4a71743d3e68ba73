//! Chooses the names of the columns of a FROM clause so that the printed text means what the view does, as PostgreSQL chooses them.
//!
//! Both sides of USING must have one name, whatever their tables call them today, and no other column below that join may have it.
//! These names are chosen first, from the top. Then each item numbers those of its other columns whose names are taken (`c_1`).

use super::Label;
use super::layout::{Item, ItemColumn, Joined, Sight};
use super::text::unused;
use std::collections::HashMap;

#[derive(Default)]
pub(super) struct Naming {
    /// By the identity of a column.
    names: HashMap<usize, String>,
    /// Present if a merged column is printed without a table. No other column of the clause may then be called as one of USING.
    exclusive: Option<Vec<String>>,
}

/// Whether a column of USING can be reached only by its bare name.
fn has_bare_column(item: &Item<'_>) -> bool {
    item.join.as_ref().is_some_and(|join| {
        item.label.is_none() && join.merged.iter().any(|merged| merged.shown.is_none())
            || has_bare_column(&join.left)
            || has_bare_column(&join.right)
    })
}

impl Naming {
    pub fn of(items: &[Item<'_>]) -> Naming {
        let mut naming =
            Naming { exclusive: items.iter().any(has_bare_column).then(Vec::new), ..Naming::default() };
        items.iter().for_each(|item| naming.name_merged(item, &[]));
        items.iter().for_each(|item| naming.name_others(item, &[]));
        naming
    }

    pub fn name(&self, id: usize) -> String {
        self.names.get(&id).cloned().unwrap_or_default()
    }

    /// The list of an alias for the item.
    pub fn listed(&self, item: &Item<'_>) -> Vec<String> {
        item.columns
            .iter()
            .filter(|column| column.sight != Sight::Hidden)
            .map(|column| self.name(column.id))
            .collect()
    }

    /// Whether a column of the item is called otherwise than it would be without that list.
    pub fn renames(&self, item: &Item<'_>) -> bool {
        item.columns.iter().any(|column| self.name(column.id) != self.inherited(item, column))
    }

    /// The names of a join's USING.
    pub fn using(&self, join: &Joined<'_>) -> Vec<String> {
        join.merged.iter().map(|merged| self.name(merged.id)).collect()
    }

    /// Notes what the text calls the columns of an item and of those within it.
    pub fn label(&self, item: &Item<'_>, labels: &mut HashMap<usize, Label>) {
        if let Some(join) = &item.join {
            self.label(&join.left, labels);
            self.label(&join.right, labels);
            for merged in &join.merged {
                let shown = merged.shown.and_then(|side| labels.get(&side)).cloned();
                let table = join.using_label.as_deref().unwrap_or_default();
                let label = shown.unwrap_or_else(|| Label::new(table, self.name(merged.id)));
                labels.insert(merged.id, Label { is_merged: true, ..label });
            }
        }
        if let Some(table) = &item.label {
            labels.extend(
                item.columns.iter().map(|column| (column.id, Label::new(table, self.name(column.id)))),
            );
        }
    }

    fn inherited(&self, item: &Item<'_>, column: &ItemColumn) -> String {
        if item.join.is_some() { self.name(column.inner_id) } else { column.own.clone() }
    }

    /// What no further column of the item may be called. `above`: the names of USING in the joins around it.
    fn taken(&self, item: &Item<'_>, above: &[String]) -> Vec<String> {
        let own = item.columns.iter().filter_map(|column| self.names.get(&column.id));
        own.chain(self.exclusive.iter().flatten()).chain(above).cloned().collect()
    }

    fn name_merged(&mut self, item: &Item<'_>, above: &[String]) {
        let Some(join) = &item.join else { return };
        for (merged, column) in join.merged.iter().zip(&item.columns) {
            let name = match self.names.get(&column.id).cloned() {
                Some(required) => required,
                None => {
                    let name = unused(column.alias.as_ref().unwrap_or(&column.own), &self.taken(item, above));
                    self.exclusive.iter_mut().for_each(|names| names.push(name.clone()));
                    name
                }
            };
            self.names.extend(
                [column.id, merged.id, merged.sides[0], merged.sides[1]].map(|id| (id, name.clone())),
            );
        }

        let above = [above.to_vec(), self.using(join)].concat();
        self.name_merged(&join.left, &above);
        self.name_merged(&join.right, &above);
    }

    fn name_others(&mut self, item: &Item<'_>, above: &[String]) {
        if let Some(join) = &item.join {
            let above = [above.to_vec(), self.using(join)].concat();
            self.name_others(&join.left, &above);
            self.name_others(&join.right, &above);
        }

        // The columns that the view knows have the first choice.
        let mut taken = self.taken(item, above);
        for sight in [Sight::Known, Sight::Added, Sight::Hidden] {
            for column in item.columns.iter().filter(|column| column.sight == sight) {
                if self.names.contains_key(&column.id) {
                    continue;
                }
                let wanted = column.alias.clone().unwrap_or_else(|| self.inherited(item, column));
                let name = if sight == Sight::Hidden { wanted } else { unused(&wanted, &taken) };
                taken.push(name.clone());
                self.names.insert(column.id, name);
            }
        }
    }
}
