//! What the filter of a scan implies of the keys of its table's partitions.

use super::spans::{Claim, Keys};
use super::split_or::conjuncts;
use crate::bind::Binder;
use crate::bind::collate::index::restate;
use crate::bind::collate::keyed_value;
use crate::bind::same::same;
use crate::partitions::{Condition, Level, Operand};
use crate::plan::{ColumnConstraint, Scan};
use crate::scalar::Scalar;
use datum::TypeId;

const ANY_ROW: Condition = Condition::And(Vec::new());

pub(super) struct KeyConditions<'r, 'a> {
    pub binder: &'r mut Binder<'a>,
    pub scan: &'r Scan,
    /// Those of all levels so far.
    pub operands: Vec<Scalar>,
}

/// An expression without the casts that keep its order.
fn bare(expr: &Scalar) -> &Scalar {
    let is_text = |ty| matches!(ty, TypeId::TEXT | TypeId::VARCHAR | TypeId::NAME);
    let is_integer = |ty| matches!(ty, TypeId::INT2 | TypeId::INT4 | TypeId::INT8);
    match expr {
        Scalar::Relabel { arg, ty } if arg.ty().id == ty.id || is_text(arg.ty().id) && is_text(ty.id) => {
            bare(arg)
        }
        Scalar::Cast { arg, ty, .. } if is_integer(arg.ty().id) && ty.id == TypeId::INT8 => bare(arg),
        _ => expr,
    }
}

impl KeyConditions<'_, '_> {
    pub fn of_level(&mut self, level: &Level) -> Condition {
        let (scan, mut keys) = (self.scan, level.keys.clone());
        for key in &mut keys {
            key.transform(&mut |part| {
                if let Scalar::Column { index, .. } = part {
                    let fetched = scan.fetch.iter().position(|id| *id as usize == *index);
                    *index = fetched.map_or(usize::MAX, |at| scan.fetch_ids[at]);
                }
            });
        }

        let Some(filter) = &scan.filter else { return ANY_ROW };
        if keys.iter().all(|key| keyed_value(key).is_none()) {
            return self.implied(filter, &keys);
        }
        let mut filter = filter.clone();
        filter.transform(&mut |part| keys.iter().for_each(|key| restate(part, key)));
        self.implied(&filter, &keys)
    }

    fn implied(&mut self, filter: &Scalar, keys: &[Scalar]) -> Condition {
        let types: Vec<TypeId> = keys.iter().map(|key| key.ty().id).collect();
        let position = |expr: &Scalar| keys.iter().position(|key| same(bare(key), bare(expr)));
        let mut of_keys =
            Keys { binder: self.binder, types: &types, position: &position, own: &self.scan.fetch_ids };
        let claims = conjuncts(filter).into_iter().map(|condition| of_keys.claim(condition)).collect();
        self.condition(Claim::All(claims))
    }

    fn condition(&mut self, claim: Claim) -> Condition {
        match claim {
            Claim::All(parts) => Condition::And(parts.into_iter().map(|part| self.condition(part)).collect()),
            Claim::Any(parts) => Condition::Or(parts.into_iter().map(|part| self.condition(part)).collect()),
            Claim::Key(key, constraint) => self.constrained(key, constraint),
            Claim::Other => ANY_ROW,
        }
    }

    fn constrained(&mut self, key: usize, constraint: ColumnConstraint) -> Condition {
        let mut compare =
            |operator, value| Condition::Compare { key, operator, operand: self.operand(value) };
        match constraint {
            ColumnConstraint::Equal(value) => compare("=", value),
            ColumnConstraint::In(values) => {
                Condition::Or(values.into_iter().map(|value| compare("=", value)).collect())
            }
            ColumnConstraint::NotIn(values) => {
                let differs =
                    |value: Scalar| Condition::Or(vec![compare("<", value.clone()), compare(">", value)]);
                Condition::And(values.into_iter().map(differs).collect())
            }
            ColumnConstraint::InArray(array) => Condition::InArray { key, array: self.operand(array) },
            ColumnConstraint::IsNull => Condition::IsNull { key, negated: false },
            ColumnConstraint::Range { low, high } => {
                let mut parts = vec![Condition::IsNull { key, negated: true }];
                parts.extend(
                    low.map(|(value, is_inclusive)| compare(if is_inclusive { ">=" } else { ">" }, value)),
                );
                parts.extend(
                    high.map(|(value, is_inclusive)| compare(if is_inclusive { "<=" } else { "<" }, value)),
                );
                Condition::And(parts)
            }
            ColumnConstraint::Prefix(_) | ColumnConstraint::Search { .. } | ColumnConstraint::All(_) => {
                ANY_ROW
            }
        }
    }

    fn operand(&mut self, mut value: Scalar) -> Operand {
        super::fold(&mut value);
        if let Some(known) = value.as_const() {
            return Operand::Known(known.clone());
        }

        let at = self.operands.iter().position(|other| same(other, &value)).unwrap_or(self.operands.len());
        if at == self.operands.len() {
            self.operands.push(value);
        }
        Operand::Given(at)
    }
}
