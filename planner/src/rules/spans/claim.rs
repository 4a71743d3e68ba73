//! Reads a condition as what it says of some keys. NOT goes down to the single tests, and each value gets the type of its key.

use super::confinement::Confinement;
use super::kindred::{self, Kinship};
use crate::bind::Binder;
use crate::budget::step;
use crate::plan::ColumnConstraint;
use crate::rules::split_or::{cannot_fail, conjuncts};
use crate::rules::{is_volatile, used_by};
use crate::scalar::Scalar;
use datum::{Datum, TypeId};

/// Further fields of a row comparison are left to the filter.
const ROW_FIELDS_MAX: usize = 32;

/// A condition that is true of the same rows as the one that it was read from. It is never NULL.
pub enum Claim {
    /// Without parts it is true.
    All(Vec<Claim>),
    /// Without parts it is false.
    Any(Vec<Claim>),
    /// Of the key at this position.
    Key(usize, ColumnConstraint),
    /// Something that the keys do not tell.
    Other,
}

impl Claim {
    fn all(mut parts: Vec<Claim>) -> Claim {
        match &parts[..] {
            [_] => parts.remove(0),
            [_, ..] if parts.iter().all(|part| matches!(part, Claim::Other)) => Claim::Other,
            _ => Claim::All(parts),
        }
    }

    /// Equalities of one key become one list.
    fn any(parts: Vec<Claim>) -> Claim {
        let (mut pending, mut out) = (parts, Vec::new());
        let mut lists: Vec<(usize, Vec<Scalar>)> = Vec::new();
        pending.reverse();
        while let Some(part) = pending.pop() {
            let (key, values) = match part {
                Claim::Other => return Claim::Other,
                Claim::Key(key, ColumnConstraint::Equal(value)) => (key, vec![value]),
                Claim::Key(key, ColumnConstraint::In(values)) => (key, values),
                Claim::Any(parts) => {
                    pending.extend(parts.into_iter().rev());
                    continue;
                }
                other => {
                    out.push(other);
                    continue;
                }
            };
            match lists.iter_mut().find(|(own, _)| *own == key) {
                Some((_, list)) => list.extend(values),
                None => lists.push((key, values)),
            }
        }

        out.splice(..0, lists.into_iter().map(|(key, values)| Claim::Key(key, listed(values))));
        if out.len() == 1 { out.remove(0) } else { Claim::Any(out) }
    }

    /// A claim that follows from the condition, but lets more rows in.
    fn loose(self) -> Claim {
        Claim::all(vec![self, Claim::Other])
    }

    /// Forgets the constraints that `keep` refuses.
    pub fn retain(&mut self, keep: &mut dyn FnMut(usize, &ColumnConstraint) -> bool) {
        match self {
            Claim::All(parts) | Claim::Any(parts) => parts.iter_mut().for_each(|part| part.retain(keep)),
            Claim::Key(key, constraint) if !keep(*key, constraint) => *self = Claim::Other,
            _ => {}
        }
    }

    /// Values of which a key has one wherever the claim holds.
    pub fn values_of(&self, key: usize) -> Option<Vec<Scalar>> {
        match self {
            Claim::All(parts) => parts.iter().find_map(|part| part.values_of(key)),
            Claim::Any(parts) => {
                let each = parts.iter().map(|part| part.values_of(key)).collect::<Option<Vec<_>>>()?;
                Some(each.into_iter().flatten().collect())
            }
            Claim::Key(own, ColumnConstraint::Equal(value)) if *own == key => Some(vec![value.clone()]),
            Claim::Key(own, ColumnConstraint::In(values)) if *own == key => Some(values.clone()),
            _ => None,
        }
    }
}

fn listed(mut values: Vec<Scalar>) -> ColumnConstraint {
    if values.len() == 1 { ColumnConstraint::Equal(values.remove(0)) } else { ColumnConstraint::In(values) }
}

/// Names none of the scan's own columns and may be computed beforehand.
pub fn independent(value: &Scalar, own: &[usize]) -> bool {
    !is_volatile(value) && used_by(value).iter().all(|c| !own.contains(c))
}

/// For each conjunct, whether its values may be computed before any row is read. In `x <> 0 AND id = 10 / x` that would be too early.
pub fn unguarded(parts: &[&Scalar], own: &[usize]) -> Vec<bool> {
    let guard = parts.iter().position(|part| independent(part, own)).unwrap_or(parts.len());
    parts.iter().enumerate().map(|(at, part)| at <= guard || cannot_fail(part)).collect()
}

/// An operator, the one for exchanged operands, and the one that is true where it is false.
const COMPARISONS: [[&str; 3]; 6] = [
    ["=", "=", "<>"],
    ["<>", "<>", "="],
    ["<", ">", ">="],
    ["<=", ">=", ">"],
    [">", "<", "<="],
    [">=", "<=", "<"],
];

/// The comparison that is true where an operator has this outcome.
fn comparison(operator: &str, outcome: bool) -> Option<&'static str> {
    // Text compares by bytes, so the operators of the pattern classes (`~<~`) are the ordinary ones.
    let bare = operator.strip_prefix('~').and_then(|rest| rest.strip_suffix('~')).unwrap_or(operator);
    COMPARISONS.iter().find(|[name, ..]| *name == bare).map(|names| names[if outcome { 0 } else { 2 }])
}

fn mirrored(operator: &'static str) -> &'static str {
    COMPARISONS.iter().find(|[name, ..]| *name == operator).map_or(operator, |names| names[1])
}

/// The keys that claims are about.
pub struct Keys<'r, 'a> {
    pub binder: &'r mut Binder<'a>,
    pub types: &'r [TypeId],
    /// Which key an expression is.
    pub position: &'r dyn Fn(&Scalar) -> Option<usize>,
    /// The identities of the scan's columns.
    pub own: &'r [usize],
}

/// A key as the operand of a test.
#[derive(Clone, Copy)]
struct Subject {
    key: usize,
    ty: TypeId,
    /// That of the operand, which may be a cast of the key.
    shown: TypeId,
}

impl Keys<'_, '_> {
    pub fn claim(&mut self, condition: &Scalar) -> Claim {
        self.of(condition, true)
    }

    /// The claim that a condition has this outcome.
    fn of(&mut self, condition: &Scalar, outcome: bool) -> Claim {
        step();
        self.taken_apart(condition, outcome).unwrap_or(Claim::Other)
    }

    fn taken_apart(&mut self, condition: &Scalar, outcome: bool) -> Option<Claim> {
        if let Some(key) = (self.position)(condition) {
            return Some(Claim::Key(key, ColumnConstraint::Equal(Scalar::bool(outcome))));
        }

        Some(match condition {
            Scalar::Const { value, .. } if value.as_bool() == Some(outcome) => Claim::All(Vec::new()),
            Scalar::Const { .. } => Claim::Any(Vec::new()),
            Scalar::Not(arg) => self.of(arg, !outcome),
            Scalar::And(_) if outcome => self.each(&conjuncts(condition), outcome),
            Scalar::Or(args) if !outcome => self.each(&args.iter().collect::<Vec<_>>(), outcome),
            Scalar::And(args) | Scalar::Or(args) => {
                Claim::any(args.iter().map(|arg| self.of(arg, outcome)).collect())
            }
            Scalar::IsNull { arg, negated } => self.is_null(arg, *negated != outcome)?,
            Scalar::IsBool { arg, value: None, negated } => self.is_null(arg, *negated != outcome)?,
            Scalar::IsBool { arg, value: Some(value), negated } if *negated != outcome => {
                self.of(arg, *value)
            }
            Scalar::IsBool { arg, value: Some(value), .. } => {
                Claim::any(vec![self.is_null(arg, true)?, self.of(arg, !value)])
            }
            Scalar::IsDistinct { left, right, negated, .. } if *negated == outcome => {
                match right.as_const()? {
                    Datum::Null => self.is_null(left, true)?,
                    _ => self.compares(left, "=", right)?,
                }
            }
            Scalar::InList { operator, all, arg, list } => {
                self.in_list(self.subject(arg)?, comparison(operator.name, outcome)?, *all == outcome, list)?
            }
            Scalar::Quantified { operator, all, arg, array } => self.in_array(
                self.subject(arg)?,
                comparison(operator.name, outcome)?,
                *all == outcome,
                array,
            )?,
            Scalar::RowCompare { comparison: order, left, right, .. } => {
                self.rows(left, comparison(order.symbol(), outcome)?, right)?
            }
            Scalar::Operator { operator, args, .. } => {
                match (&args[..], comparison(operator.name, outcome)) {
                    ([left, right], Some(operator)) => self.compares(left, operator, right)?,
                    _ => self.confines(condition).filter(|_| outcome)?,
                }
            }
            _ => self.confines(condition).filter(|_| outcome)?,
        })
    }

    /// All parts have the outcome.
    fn each(&mut self, parts: &[&Scalar], outcome: bool) -> Claim {
        let parts = parts.iter().zip(unguarded(parts, self.own));
        Claim::all(
            parts
                .map(|(part, is_free)| if is_free { self.of(part, outcome) } else { Claim::Other })
                .collect(),
        )
    }

    /// The key under relabellings, and under casts that a comparison would make anyway.
    fn subject(&self, operand: &Scalar) -> Option<Subject> {
        let mut inner = operand;
        loop {
            if let Some(key) = (self.position)(inner) {
                return Some(Subject { key, ty: self.types[key], shown: operand.ty().id });
            }
            inner = match inner {
                Scalar::Relabel { arg, .. } => arg,
                Scalar::Cast { cast, arg, ty, .. }
                    if ty.typmod < 0 && kindred::is_promotion(cast.from, cast.to) =>
                {
                    arg
                }
                _ => return None,
            };
        }
    }

    /// `None`: the key's order does not answer a comparison with values of this type.
    fn kinship(subject: Subject, value: TypeId) -> Option<Kinship> {
        // Two local times that are compared as instants are not in their own order.
        let as_instants =
            subject.shown == TypeId::TIMESTAMPTZ && ![subject.ty, value].contains(&subject.shown);
        kindred::kinship(value, subject.ty).filter(|_| !as_instants)
    }

    fn is_null(&self, operand: &Scalar, is_null: bool) -> Option<Claim> {
        // Of a record it says something about the fields.
        let subject = self.subject(operand).filter(|subject| !subject.shown.is_row())?;
        let not_null = ColumnConstraint::Range { low: None, high: None };
        Some(Claim::Key(subject.key, if is_null { ColumnConstraint::IsNull } else { not_null }))
    }

    fn compares(&self, left: &Scalar, operator: &'static str, right: &Scalar) -> Option<Claim> {
        match self.subject(left) {
            Some(subject) => self.compared(subject, operator, right),
            None => self.compared(self.subject(right)?, mirrored(operator), left),
        }
    }

    fn compared(&self, subject: Subject, operator: &'static str, value: &Scalar) -> Option<Claim> {
        if matches!(operator, "=" | "<>") {
            return self.in_list(subject, operator, operator == "<>", std::slice::from_ref(value));
        }

        let kinship = Self::kinship(subject, value.ty().id).filter(|_| independent(value, self.own))?;
        let bound = Some(kindred::key_for(value, subject.ty, operator)?);
        let (low, high) = if operator.starts_with('>') { (bound, None) } else { (None, bound) };
        let claim = Claim::Key(subject.key, ColumnConstraint::Range { low, high });
        Some(if kinship == Kinship::Zoned { claim.loose() } else { claim })
    }

    /// The comparison holds for all values, or for any.
    fn in_list(&self, subject: Subject, operator: &'static str, all: bool, list: &[Scalar]) -> Option<Claim> {
        if !matches!((operator, all), ("=", false) | ("<>", true)) {
            let each =
                list.iter().map(|value| self.compared(subject, operator, value).unwrap_or(Claim::Other));
            return Some(if all { Claim::all(each.collect()) } else { Claim::any(each.collect()) });
        }

        let element = list.first()?.ty().id;
        if Self::kinship(subject, element)? == Kinship::Zoned {
            let array = Scalar::Array { element, items: list.to_vec(), ty: element.array()?.plain() };
            return self.in_array(subject, operator, all, &array);
        }

        let mut keys = Vec::with_capacity(list.len());
        for value in list {
            let kinship = Self::kinship(subject, value.ty().id).filter(|_| independent(value, self.own))?;
            let (key, _) = kindred::key_for(value, subject.ty, "=")?;
            // NULL in the place of a value that no key equals would keep all rows out.
            if all && kinship == Kinship::Rounded && key.as_const().is_none_or(Datum::is_null) {
                return None;
            }
            keys.push(key);
        }
        Some(Claim::Key(subject.key, if all { ColumnConstraint::NotIn(keys) } else { listed(keys) }))
    }

    fn in_array(&self, subject: Subject, operator: &'static str, all: bool, array: &Scalar) -> Option<Claim> {
        let element = array.ty().id.element().filter(|_| independent(array, self.own))?;
        Self::kinship(subject, element)?;

        match (operator, all, array.as_const()) {
            ("=", false, _) => Some(Claim::Key(
                subject.key,
                ColumnConstraint::InArray(kindred::keys_for(array, subject.ty)?),
            )),
            // The order of local times is not that of the instants that they mean.
            ("<" | "<=" | ">" | ">=", false, None)
                if subject.shown != TypeId::TIMESTAMPTZ || element == subject.shown =>
            {
                let args = vec![array.clone(), Scalar::bool(operator.starts_with('<'))];
                let extreme =
                    Scalar::Call { function: &kindred::EXTREME, args, spread: false, ty: element.plain() };
                self.compared(subject, operator, &extreme)
            }
            (.., Some(Datum::Array(array))) if !array.values.is_empty() => {
                let list: Vec<Scalar> =
                    array.values.iter().map(|value| Scalar::constant(value.clone(), element)).collect();
                self.in_list(subject, operator, all, &list)
            }
            _ => None,
        }
    }

    /// `(a, b) > (x, y)` is `a > x OR a = x AND b > y`.
    fn rows(&self, left: &[Scalar], operator: &'static str, right: &[Scalar]) -> Option<Claim> {
        let field =
            |at: usize, operator| self.compares(&left[at], operator, &right[at]).unwrap_or(Claim::Other);
        let (strict, wide) = match operator {
            "=" => return Some(Claim::all((0..left.len()).map(|at| field(at, "=")).collect())),
            "<>" => return None,
            "<" | "<=" => ("<", "<="),
            _ => (">", ">="),
        };

        let mut rest = Claim::Other;
        for at in (0..left.len().min(ROW_FIELDS_MAX)).rev() {
            rest = match rest {
                _ if at + 1 == left.len() => field(at, operator),
                Claim::Other => field(at, wide).loose(),
                rest => Claim::any(vec![field(at, strict), Claim::all(vec![field(at, "="), rest])]),
            };
        }
        Some(rest)
    }

    fn confines(&mut self, condition: &Scalar) -> Option<Claim> {
        let confinement = Confinement::of(condition).filter(|found| independent(found.value, self.own))?;
        let subject = self.subject(confinement.subject)?;
        kindred::kinship(subject.shown, subject.ty)?;
        Some(Claim::Key(subject.key, confinement.constraint(subject.ty, self.binder)?).loose())
    }
}
