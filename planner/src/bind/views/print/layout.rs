//! Binds a FROM clause for the printer, and keeps its tree with the columns of each item.
//!
//! The binder lets a join show the columns of its sides. The printed text may call a column otherwise behind USING or behind an alias
//! of the join, so there it gets an identity of its own.

use super::Printer;
use super::from::Labels;
use super::text::unused;
use crate::bind::from::rename;
use crate::bind::scope::{Scope, ScopeColumn, ScopeTable};
use crate::error::{PlanError, Result};
use crate::parse::ast::{Alias, JoinConstraint, JoinType, TableExpr};
use crate::plan::Rel;

/// An item of FROM.
pub(super) struct Item<'q> {
    pub written: &'q TableExpr,
    /// What LATERAL may see.
    pub before: Scope,
    /// It names a column of `before`.
    pub is_lateral: bool,
    /// The names in force behind it.
    pub scope: Scope,
    /// A join without an alias has none.
    pub label: Option<String>,
    /// In the order of `*` today.
    pub columns: Vec<ItemColumn>,
    pub join: Option<Box<Joined<'q>>>,
}

pub(super) struct Joined<'q> {
    pub left: Item<'q>,
    pub right: Item<'q>,
    /// What its condition sees.
    pub scope: Scope,
    /// The first of its columns.
    pub merged: Vec<Merged>,
    /// What the text calls the merged columns that neither side shows.
    pub using_label: Option<String>,
}

/// A column of USING, by identities.
pub(super) struct Merged {
    pub id: usize,
    pub sides: [usize; 2],
    /// The side whose value it has without a cast, if there is one.
    pub shown: Option<usize>,
}

#[derive(Clone)]
pub(super) struct ItemColumn {
    pub id: usize,
    /// Its identity inside of a join with an alias; else `id`.
    pub inner_id: usize,
    /// What its table calls it today.
    pub own: String,
    /// What the alias of the item calls it.
    pub alias: Option<String>,
    pub sight: Sight,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Sight {
    Known,
    /// Its table has gained it since the view was made.
    Added,
    /// No alias can rename it.
    Hidden,
}

/// Whether it has a descriptor, which says what its columns are called now.
pub(super) fn is_stored(table: &ScopeTable) -> bool {
    table.columns.iter().any(|column| column.column.source.is_some_and(|(id, _)| id == table.oid))
}

pub(super) fn alias_of(item: &TableExpr) -> Option<&Alias> {
    match item {
        TableExpr::Table { alias, .. }
        | TableExpr::Function { alias, .. }
        | TableExpr::Subquery { alias, .. }
        | TableExpr::Join { alias, .. } => alias.as_ref(),
        TableExpr::Sampled { table, .. } => alias_of(table),
    }
}

/// The name that an alias gives the column with this identity.
fn aliased(alias: Option<&Alias>, columns: &[ScopeColumn], id: usize) -> Option<String> {
    let mut renamed = columns.iter().filter(|column| !column.hidden).zip(&alias?.columns);
    renamed.find(|(column, _)| column.column.id == id).map(|(_, name)| name.clone())
}

fn next_label(labels: &mut Labels) -> Result<String> {
    labels.pop_front().ok_or_else(|| PlanError::internal("an item of FROM without a label"))
}

fn shared_names(constraint: &JoinConstraint, left: &Scope, right: &Scope) -> Vec<String> {
    let shown = |scope: &Scope| -> Vec<String> {
        scope.columns.iter().filter(|c| !c.hidden).map(|c| c.column.name.to_string()).collect()
    };
    match constraint {
        JoinConstraint::None | JoinConstraint::On(_) => Vec::new(),
        JoinConstraint::Using { columns, .. } => columns.clone(),
        JoinConstraint::Natural => {
            let (mut common, of_right) = (shown(left), shown(right));
            common.retain(|name| of_right.contains(name));
            common
        }
    }
}

impl Printer<'_> {
    pub(super) fn lay_out<'q>(
        &mut self,
        written: &'q TableExpr,
        before: &Scope,
        labels: &mut Labels,
    ) -> Result<Item<'q>> {
        let TableExpr::Join { left, right, kind, constraint, alias, .. } = written else {
            return self.lay_out_leaf(written, before, labels);
        };
        let left = self.lay_out(left, before, labels)?;
        let mut visible = before.clone();
        visible.merge(left.scope.clone());
        let right = self.lay_out(right, &visible, labels)?;
        let mut join = self.merge_columns(left, right, *kind, constraint)?;
        if alias.is_none() && join.merged.iter().any(|merged| merged.shown.is_none()) {
            join.using_label = self.label_using(constraint);
        }

        // A column that has been dropped is in the scope, but in no item.
        let mut columns = Vec::new();
        for (at, ScopeColumn { column, .. }) in join.scope.columns.iter().enumerate() {
            let below =
                join.left.columns.iter().chain(&join.right.columns).find(|below| below.id == column.id);
            let (own, sight) = match below {
                Some(below) => (below.own.clone(), below.sight),
                None if at < join.merged.len() => (column.name.to_string(), Sight::Known),
                None => continue,
            };
            let alias = aliased(alias.as_ref(), &join.scope.columns, column.id);
            columns.push(ItemColumn { id: column.id, inner_id: column.id, own, alias, sight });
        }

        let (mut scope, mut label) = (join.scope.clone(), None);
        if alias.is_some() {
            for column in &mut scope.columns {
                if let Some(own) = columns.iter_mut().find(|own| own.id == column.column.id) {
                    own.id = self.renew(column);
                }
            }
            scope = rename(scope.columns, alias.as_ref(), "", 0, 0)?;
            label = Some(next_label(labels)?);
        }
        Ok(Item {
            written,
            before: before.clone(),
            is_lateral: false,
            scope,
            label,
            columns,
            join: Some(Box::new(join)),
        })
    }

    fn lay_out_leaf<'q>(
        &mut self,
        written: &'q TableExpr,
        before: &Scope,
        labels: &mut Labels,
    ) -> Result<Item<'q>> {
        let (rel, scope) = self.binder.table_expr(written, before)?;
        let is_lateral = crate::rules::free_columns(&rel).into_iter().any(|id| before.holds(id));
        let table = &scope.tables[0];
        let stored = is_stored(table).then(|| self.binder.view.table_by_id(table.oid)).flatten();

        // The columns of a function have the alias's names already, and those of dropped fields are gone.
        let alias = alias_of(written).filter(|_| !matches!(written, TableExpr::Function { .. }));
        let mut columns = Vec::new();
        for ScopeColumn { column, hidden, .. } in scope.columns.iter().filter(|column| column.expr.is_none())
        {
            let today =
                stored.as_ref().zip(column.source).and_then(|(table, (_, id))| table.descriptor.column(id));
            let sight = match (*hidden, column.name.is_empty()) {
                (false, _) => Sight::Known,
                (true, true) => Sight::Added,
                (true, false) => Sight::Hidden,
            };
            columns.push(ItemColumn {
                id: column.id,
                inner_id: column.id,
                own: today.map_or_else(|| column.name.to_string(), |today| today.name.clone()),
                alias: aliased(alias, &scope.columns, column.id),
                sight,
            });
        }
        Ok(Item {
            written,
            before: before.clone(),
            is_lateral,
            scope,
            label: Some(next_label(labels)?),
            columns,
            join: None,
        })
    }

    fn merge_columns<'q>(
        &mut self,
        left: Item<'q>,
        right: Item<'q>,
        kind: JoinType,
        constraint: &JoinConstraint,
    ) -> Result<Joined<'q>> {
        let side = |item: &Item<'_>| (Rel::one_row(), item.scope.clone());
        let (_, mut scope) = self.binder.join_tables(side(&left), side(&right), kind, constraint, 0)?;

        let mut merged = Vec::new();
        for (name, column) in
            shared_names(constraint, &left.scope, &right.scope).iter().zip(&mut scope.columns)
        {
            let of = |item: &Item<'_>| {
                let found = item.scope.columns.iter().find(|c| *c.column.name == **name);
                found.map(|c| c.column.clone()).ok_or_else(|| PlanError::internal("USING names no column"))
            };
            let (l, r) = (of(&left)?, of(&right)?);
            let common = if l.ty == r.ty { l.ty } else { column.column.ty.id.plain() };
            let candidates = match kind {
                JoinType::Inner => vec![&l, &r],
                JoinType::Left => vec![&l],
                JoinType::Right => vec![&r],
                JoinType::Full => vec![],
            };
            let shown = candidates.into_iter().find(|side| side.ty == common).map(|side| side.id);
            merged.push(Merged { id: self.renew(column), sides: [l.id, r.id], shown });
        }

        if let (JoinConstraint::Using { alias: Some(_), .. }, Some(shared)) =
            (constraint, scope.tables.last_mut())
        {
            shared.columns = scope.columns[..merged.len()].to_vec();
        }
        Ok(Joined { left, right, scope, merged, using_label: None })
    }

    fn label_using(&mut self, constraint: &JoinConstraint) -> Option<String> {
        let wanted = match constraint {
            JoinConstraint::Using { alias: Some(alias), .. } => alias.as_str(),
            _ if self.labels_using => "unnamed_join",
            _ => return None,
        };
        let label = unused(wanted, &self.taken);
        self.taken.push(label.clone());
        Some(label)
    }

    /// Gives a column a new identity, and returns that.
    fn renew(&mut self, column: &mut ScopeColumn) -> usize {
        let (id, value) = (self.binder.fresh(), column.scalar());
        self.binder.note_column(id, [&value]);
        (column.column.id, column.expr) = (id, None);
        id
    }
}
