//! Takes a tree of joins apart into leaves and the conditions between them.
//!
//! The right side of a left, semi or anti join is an *attached* leaf: it may be joined to any set of other leaves that has
//! the columns which its condition names. Every other condition holds for the final rows, and may be tested as soon as its
//! columns are there.

use super::{Set, contains};
use crate::plan::*;
use crate::rules::split_or::cannot_fail;
use crate::rules::unnest_subqueries::common_side;
use crate::rules::{Rules, ids, is_volatile, used_by};
use crate::scalar::Scalar;
use datum::{CastContext, TypeId};
use std::collections::HashMap;

/// How a leaf is joined, if not by an inner join.
pub struct Attachment {
    pub kind: JoinKind,
    pub null_aware: bool,
    /// The leaves that must be joined before it. Never empty.
    pub requires: Set,
    /// Their right expressions are over the leaf.
    pub keys: Vec<JoinKey>,
    pub residual: Vec<Scalar>,
}

pub struct Condition {
    pub scalar: Scalar,
    /// The leaves that must be joined before it is tested.
    pub leaves: Set,
    /// If it is an equality: the leaves of each of its sides.
    pub key: Option<(Set, Set, JoinKey)>,
    /// What the leaves have been given of it as filters.
    pub implied: Vec<Scalar>,
}

#[derive(Default)]
pub struct Parts {
    pub leaves: Vec<(Rel, Option<Attachment>)>,
    pub conditions: Vec<Condition>,
    /// The leaf of each column that comes out.
    pub owners: HashMap<usize, usize>,
    joins: u32,
}

impl Parts {
    pub fn leaves_of(&self, expr: &Scalar) -> Set {
        used_by(expr).iter().filter_map(|id| self.owners.get(id)).fold(0, |set: Set, leaf| set | 1 << *leaf)
    }

    fn add_leaf(&mut self, rel: Rel, attachment: Option<Attachment>) -> Set {
        let at = self.leaves.len();
        if !attachment.as_ref().is_some_and(|a| matches!(a.kind, JoinKind::Semi | JoinKind::Anti)) {
            self.owners.extend(rel.columns.iter().map(|column| (column.id, at)));
        }
        self.leaves.push((rel, attachment));
        1 << at
    }
}

pub fn equality(key: JoinKey) -> Scalar {
    Scalar::Operator { operator: key.equal, args: vec![key.left, key.right], ty: TypeId::BOOL.plain() }
}

/// Columns go by identity, so a projection that only passes some on hides nothing that matters.
fn without_projections(rel: Rel) -> Rel {
    let passes = |(expr, column): (&Scalar, &Column)| matches!(expr, Scalar::Column { index, .. } if *index == column.id);
    match rel.kind {
        RelKind::Project { input, ref exprs } if exprs.iter().zip(&rel.columns).all(passes) => {
            without_projections(*input)
        }
        kind => Rel { kind, ..rel },
    }
}

/// Whether a tree has a join at its top that can be taken apart.
fn is_open(rel: &Rel) -> bool {
    match &rel.kind {
        RelKind::Join(join) => join.kind != JoinKind::Full,
        RelKind::Filter { input, predicate } => !is_volatile(predicate) && is_open(input),
        _ => false,
    }
}

impl Rules<'_, '_> {
    pub(super) fn flatten(&mut self, rel: Rel) -> Parts {
        let mut parts = Parts::default();
        self.add_tree(rel, &mut parts);
        parts
    }

    /// Returns the leaves that the tree has become.
    fn add_tree(&mut self, rel: Rel, parts: &mut Parts) -> Set {
        let rel = without_projections(rel);
        if parts.joins > 0 && !is_open(&rel) || parts.joins + 1 == Set::BITS {
            return parts.add_leaf(rel, None);
        }
        match rel.kind {
            RelKind::Filter { input, predicate } => {
                let set = self.add_tree(*input, parts);
                self.add_conditions(predicate.conjuncts(), set, parts);
                set
            }
            RelKind::Join(join) => self.add_join(*join, parts),
            kind => parts.add_leaf(Rel { kind, ..rel }, None),
        }
    }

    fn add_join(&mut self, join: Join, parts: &mut Parts) -> Set {
        let Join { kind, left, right, on, residual, null_aware, .. } = join;
        let conditions = on.into_iter().map(equality).chain(residual.into_iter().flat_map(Scalar::conjuncts));
        parts.joins += 1;
        let left =
            if kind == JoinKind::Full { parts.add_leaf(left, None) } else { self.add_tree(left, parts) };
        if kind == JoinKind::Inner {
            let both = left | self.add_tree(right, parts);
            self.add_conditions(conditions.collect(), both, parts);
            return both;
        }

        let right = without_projections(right);
        let own = ids(&right);
        let mut attachment = Attachment { kind, null_aware, requires: 0, keys: vec![], residual: vec![] };
        for condition in conditions {
            // A condition that may fail must not see rows that earlier joins have kept from it.
            attachment.requires |= if cannot_fail(&condition) { parts.leaves_of(&condition) } else { left };
            let side = |expr: &Scalar| {
                parts.leaves_of(expr).min(1) | Set::from(!used_by(expr).is_disjoint(&own)) << 1
            };
            match self.key_of(&condition, &side) {
                Some((1, 2, key)) => attachment.keys.push(key),
                Some((2, 1, key)) => {
                    attachment.keys.push(JoinKey { left: key.right, right: key.left, ..key })
                }
                _ => attachment.residual.push(condition),
            }
        }
        if attachment.requires == 0 || !contains(left, attachment.requires) {
            attachment.requires = left;
        }
        left | parts.add_leaf(right, Some(attachment))
    }

    /// `below`: the leaves of the tree above which the conditions stood.
    fn add_conditions(&mut self, conditions: Vec<Scalar>, below: Set, parts: &mut Parts) {
        for scalar in conditions {
            let named = parts.leaves_of(&scalar);
            let stays = is_volatile(&scalar) || named == 0;
            let key = if stays { None } else { self.key_of(&scalar, &|expr| parts.leaves_of(expr)) };
            let leaves = if stays { below } else { named };
            parts.conditions.push(Condition { scalar, leaves, key, implied: vec![] });
        }
    }

    /// An equality of two different sides as a key of one type, with the sides that `side` gives its operands.
    fn key_of(&mut self, condition: &Scalar, side: &dyn Fn(&Scalar) -> Set) -> Option<(Set, Set, JoinKey)> {
        let Scalar::Operator { operator, args, .. } = condition else { return None };
        let ("=", [left, right]) = (operator.name, &args[..]) else { return None };
        let (a, b) = (side(left), side(right));
        if a == 0 || b == 0 || a & b != 0 {
            return None;
        }

        let common = common_side(left.ty().id, right.ty().id)?;
        let (equal, ty) = self.binder.self_operator("=", common, 0).ok()?;
        let left = self.binder.coerce(left.clone(), ty.plain(), CastContext::Implicit, 0).ok()?;
        let right = self.binder.coerce(right.clone(), ty.plain(), CastContext::Implicit, 0).ok()?;
        Some((a, b, JoinKey { left, right, equal }))
    }
}
