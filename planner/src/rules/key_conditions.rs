//! What the filter of a scan implies of the keys of its table's partitions.

use super::index_match::independent;
use crate::bind::Binder;
use crate::bind::collate::index::restate;
use crate::bind::collate::keyed_value;
use crate::bind::same::same;
use crate::partitions::{Condition, Level, Operand};
use crate::plan::Scan;
use crate::scalar::Scalar;
use datum::{CastContext, Datum, TypeId};

const COMPARISONS: [(&str, &str); 6] =
    [("=", "="), ("<>", "<>"), ("<", ">"), ("<=", ">="), (">", "<"), (">=", "<=")];
const ANY_ROW: Condition = Condition::And(Vec::new());

pub(super) struct KeyConditions<'r, 'a> {
    pub binder: &'r mut Binder<'a>,
    pub scan: &'r Scan,
    /// Those of all levels so far.
    pub operands: Vec<Scalar>,
}

/// Integers of all widths compare and hash alike.
fn is_integer(ty: TypeId) -> bool {
    matches!(ty, TypeId::INT2 | TypeId::INT4 | TypeId::INT8)
}

/// Whether a type orders the values of another as that does.
fn orders_alike(a: TypeId, b: TypeId) -> bool {
    let is_text = |ty| matches!(ty, TypeId::TEXT | TypeId::VARCHAR | TypeId::NAME);
    let is_network = |ty| matches!(ty, TypeId::INET | TypeId::CIDR);
    a == b || is_integer(a) && is_integer(b) || is_text(a) && is_text(b) || is_network(a) && is_network(b)
}

/// An expression without the casts that keep its order.
fn bare(expr: &Scalar) -> &Scalar {
    match expr {
        Scalar::Relabel { arg, ty } if orders_alike(arg.ty().id, ty.id) => bare(arg),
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
        let position = |expr: &Scalar| keys.iter().position(|key| same(bare(key), bare(expr)));
        let is = |key, value| Condition::Compare {
            key,
            operator: "=",
            operand: Operand::Known(Datum::Bool(value)),
        };
        if let Some(key) = position(filter) {
            return is(key, true);
        }

        let found = match filter {
            Scalar::Const { value: Datum::Bool(false) | Datum::Null, .. } => Some(Condition::Or(Vec::new())),
            Scalar::And(parts) => {
                Some(Condition::And(parts.iter().map(|part| self.implied(part, keys)).collect()))
            }
            Scalar::Or(parts) => {
                Some(Condition::Or(parts.iter().map(|part| self.implied(part, keys)).collect()))
            }
            Scalar::Not(arg) => position(arg).map(|key| is(key, false)),
            Scalar::IsBool { arg, value: Some(value), negated: false } => {
                position(arg).map(|key| is(key, *value))
            }
            // Of a record it says something about the fields.
            Scalar::IsNull { arg, negated } if !matches!(arg.ty().id.category(), 'C' | 'P') => {
                position(arg).map(|key| Condition::IsNull { key, negated: *negated })
            }
            Scalar::Operator { operator, args, .. } => {
                match (&args[..], COMPARISONS.iter().find(|(name, _)| *name == operator.name)) {
                    ([left, right], Some((name, mirrored))) => match (position(left), position(right)) {
                        (Some(key), _) => self.compared(keys, key, name, right),
                        (_, Some(key)) => self.compared(keys, key, mirrored, left),
                        _ => None,
                    },
                    _ => None,
                }
            }
            Scalar::InList { operator, all: false, arg, list } if operator.name == "=" => position(arg)
                .and_then(|key| {
                    list.iter()
                        .map(|value| self.compared(keys, key, "=", value))
                        .collect::<Option<_>>()
                        .map(Condition::Or)
                }),
            Scalar::Quantified { operator, all: false, arg, array } if operator.name == "=" => position(arg)
                .filter(|key| array.ty().id.element().is_some_and(|ty| orders_alike(ty, keys[*key].ty().id)))
                .and_then(|key| Some(Condition::InArray { key, array: self.operand((**array).clone())? })),
            _ => None,
        };
        found.unwrap_or(ANY_ROW)
    }

    fn compared(
        &mut self,
        keys: &[Scalar],
        key: usize,
        operator: &'static str,
        value: &Scalar,
    ) -> Option<Condition> {
        let (from, to) = (value.ty().id, keys[key].ty().id);
        let is_wider = matches!(
            (from, to),
            (TypeId::DATE, TypeId::TIMESTAMP) | (TypeId::DATE | TypeId::TIMESTAMP, TypeId::TIMESTAMPTZ)
        );
        let value = match value {
            _ if is_wider => self.binder.coerce(value.clone(), to.plain(), CastContext::Implicit, 0).ok()?,
            _ if orders_alike(from, to) => value.clone(),
            _ => return None,
        };

        let operand = self.operand(value)?;
        let by = |operator| Condition::Compare { key, operator, operand: operand.clone() };
        Some(if operator == "<>" { Condition::Or(vec![by("<"), by(">")]) } else { by(operator) })
    }

    /// `None`: it differs from row to row.
    fn operand(&mut self, mut value: Scalar) -> Option<Operand> {
        super::fold(&mut value);
        if let Some(known) = value.as_const() {
            return Some(Operand::Known(known.clone()));
        }
        if !independent(&value, &self.scan.fetch_ids) {
            return None;
        }

        let at = self.operands.iter().position(|other| same(other, &value)).unwrap_or(self.operands.len());
        if at == self.operands.len() {
            self.operands.push(value);
        }
        Some(Operand::Given(at))
    }
}
