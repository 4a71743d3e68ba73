//! Finds what the conditions of a join imply: classes of equal columns, and filters for single leaves.

use super::flatten::{Condition, Parts};
use super::{Set, members};
use crate::bind::same::same;
use crate::plan::*;
use crate::rules::push_down_filter::{is_made_safely, push_down};
use crate::rules::split_or::{cannot_fail, conjuncts, implied};
use crate::rules::{used_by, wrap};
use crate::scalar::Scalar;
use datum::{Operator, TypeId};

/// Columns of one type that are equal in every final row. Any two of them may be the key of a join.
pub struct Class {
    /// At most one for each leaf.
    pub members: Vec<Member>,
    pub leaves: Set,
    pub equal: &'static Operator,
    /// Each member's leaf has a filter that gives it the same constant.
    pub is_fixed: bool,
}

pub struct Member {
    pub leaf: usize,
    pub column: usize,
    pub scalar: Scalar,
}

/// The column that an expression shows unchanged.
pub fn plain_column(expr: &Scalar) -> Option<usize> {
    match expr {
        Scalar::Column { index, .. } => Some(*index),
        Scalar::Relabel { arg, .. } => plain_column(arg),
        _ => None,
    }
}

impl Parts {
    /// Moves the equalities between columns out of the conditions and into classes.
    pub fn take_classes(&mut self) -> Vec<Class> {
        let mut classes = Vec::new();
        for condition in std::mem::take(&mut self.conditions) {
            if self.merge(&condition, &mut classes).is_none() {
                self.conditions.push(condition);
            }
        }
        classes
    }

    /// `None`: the classes do not take the condition.
    fn merge(&self, condition: &Condition, classes: &mut Vec<Class>) -> Option<()> {
        let (.., key) = condition.key.as_ref()?;
        let mut class_of = |scalar: &Scalar| {
            let column = plain_column(scalar)?;
            let leaf = *self.owners.get(&column).filter(|leaf| self.leaves[**leaf].1.is_none())?;
            let has = |class: &Class| {
                std::ptr::eq(class.equal, key.equal) && class.members.iter().any(|m| m.column == column)
            };
            Some(classes.iter().position(has).unwrap_or_else(|| {
                let members = vec![Member { leaf, column, scalar: scalar.clone() }];
                classes.push(Class { members, leaves: 1 << leaf, equal: key.equal, is_fixed: false });
                classes.len() - 1
            }))
        };
        let (a, b) = (class_of(&key.left)?, class_of(&key.right)?);
        if a != b {
            if classes[a].leaves & classes[b].leaves != 0 {
                return None;
            }
            let later = classes.remove(a.max(b));
            classes[a.min(b)].leaves |= later.leaves;
            classes[a.min(b)].members.extend(later.members);
        }
        Some(())
    }

    /// Gives the constant that one column is filtered by to the columns that are joined with it.
    pub fn spread_constants(&mut self, classes: &mut [Class]) {
        for class in classes {
            // A locking scan is better reached by a look-up, which locks only rows that have a partner.
            if class.members.iter().any(|member| self.locks(member.leaf)) {
                continue;
            }
            let Some(constant) = class.members.iter().find_map(|member| self.constant_of(&member.scalar))
            else {
                continue;
            };
            class.members.iter().for_each(|member| self.add_filter(member.leaf, constant.of(&member.scalar)));
            class.is_fixed = true;
        }

        for leaf in 0..self.leaves.len() {
            let Some(attachment) = &self.leaves[leaf].1 else { continue };
            if attachment.kind == JoinKind::Full || attachment.null_aware || self.locks(leaf) {
                continue;
            }
            let plain = attachment.keys.iter().filter(|key| plain_column(&key.right).is_some());
            let filters: Vec<_> =
                plain.filter_map(|key| Some(self.constant_of(&key.left)?.of(&key.right))).collect();
            filters.into_iter().for_each(|filter| self.add_filter(leaf, filter));
        }
    }

    /// Gives each leaf what a disjunction over several says of it.
    pub fn spread_disjunctions(&mut self) {
        for at in 0..self.conditions.len() {
            for leaf in members(self.conditions[at].leaves) {
                let is_own = |id| self.owners.get(&id) == Some(&leaf);
                let filter = implied(&self.conditions[at].scalar, &is_own);
                if let (Some(filter), None) = (filter, &self.leaves[leaf].1) {
                    self.conditions[at].implied.push(filter.clone());
                    self.add_filter(leaf, filter);
                }
            }
        }
    }

    fn locks(&self, leaf: usize) -> bool {
        matches!(&self.leaves[leaf].0.kind, RelKind::Scan(scan) if scan.lock.is_some())
    }

    fn filters(&self, leaf: usize) -> Vec<&Scalar> {
        match &self.leaves[leaf].0.kind {
            RelKind::Scan(scan) => scan.filter.iter().flat_map(conjuncts).collect(),
            RelKind::VirtualScan(scan) => scan.filter.iter().flat_map(conjuncts).collect(),
            _ => Vec::new(),
        }
    }

    fn add_filter(&mut self, leaf: usize, filter: Scalar) {
        if self.filters(leaf).into_iter().any(|known| same(known, &filter)) {
            return;
        }
        let rel = std::mem::replace(&mut self.leaves[leaf].0, Rel::one_row());
        let may_move = used_by(&filter).into_iter().all(|id| is_made_safely(&rel, id));
        self.leaves[leaf].0 = if may_move { push_down(rel, vec![filter]) } else { wrap(rel, vec![filter]) };
    }

    /// The constant or parameter that a leaf's filter sets a column equal to.
    fn constant_of(&self, column: &Scalar) -> Option<Constant> {
        let (id, ty) = (plain_column(column)?, column.ty().id);
        let is_integer = |ty| matches!(ty, TypeId::INT2 | TypeId::INT4 | TypeId::INT8);
        self.filters(*self.owners.get(&id)?).into_iter().find_map(|filter| {
            let Scalar::Operator { operator, args, .. } = filter else { return None };
            let ("=", [_, _]) = (operator.name, &args[..]) else { return None };
            let at = args.iter().position(|arg| plain_column(arg) == Some(id) && arg.ty().id == ty)?;
            let value = &args[1 - at];
            let is_exact = value.ty().id == ty || is_integer(ty) && is_integer(value.ty().id);
            (is_exact && used_by(value).is_empty() && cannot_fail(value))
                .then(|| Constant { filter: filter.clone(), at })
        })
    }
}

/// An equality with a constant, and the place of the column in it.
struct Constant {
    filter: Scalar,
    at: usize,
}

impl Constant {
    /// The same equality for another column.
    fn of(&self, column: &Scalar) -> Scalar {
        let mut filter = self.filter.clone();
        if let Scalar::Operator { args, .. } = &mut filter {
            args[self.at] = column.clone();
        }
        filter
    }
}
