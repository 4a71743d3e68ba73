//! What a condition that is no comparison implies about the keys of an index: the prefix of a pattern, the two ends of a
//! subnet. The span may hold more rows than the condition admits, so the condition stays in the filter.

use super::prefix;
use crate::bind::Binder;
use crate::plan::ColumnConstraint;
use crate::rules::fold;
use crate::scalar::Scalar;
use datum::pattern::like;
use datum::{CastContext, Datum, Function, TypeId};

/// A condition that confines its subject by a value.
pub(super) struct Confinement<'a> {
    pub subject: &'a Scalar,
    pub value: &'a Scalar,
    kind: Kind,
}

enum Kind {
    Pattern { prefix: &'static Function, ignores_case: bool },
    StartsWith,
    InSubnet,
}

impl<'a> Confinement<'a> {
    pub fn of(condition: &'a Scalar) -> Option<Confinement<'a>> {
        let (name, args) = match condition {
            Scalar::Operator { operator, args, .. } => (operator.name, args),
            Scalar::Call { function, args, .. } => (function.name, args),
            _ => return None,
        };
        let [left, right] = &args[..] else { return None };

        let is_text = matches!(left.ty().id, TypeId::TEXT | TypeId::VARCHAR | TypeId::NAME | TypeId::BPCHAR);
        let pattern = |prefix| Kind::Pattern { prefix, ignores_case: name.ends_with('*') };
        let (subject, value, kind) = match (name, right.ty().id) {
            ("~~" | "~~*", TypeId::TEXT) if is_text => (left, right, pattern(&prefix::OF_LIKE)),
            ("~" | "~*", TypeId::TEXT) if is_text => (left, right, pattern(&prefix::OF_REGEX)),
            ("^@" | "starts_with", TypeId::TEXT) if is_text => (left, right, Kind::StartsWith),
            ("<<" | "<<=", TypeId::INET) => (left, right, Kind::InSubnet),
            (">>" | ">>=", TypeId::INET) => (right, left, Kind::InSubnet),
            _ => return None,
        };
        Some(Confinement { subject, value, kind })
    }

    /// Gives `None` if it is known that no key is ruled out.
    pub fn constraint(&self, key: TypeId, binder: &mut Binder<'_>) -> Option<ColumnConstraint> {
        let value = self.value.clone();
        let mut prefix = match self.kind {
            Kind::InSubnet => return subnet(binder, value),
            Kind::StartsWith => value,
            Kind::Pattern { prefix: function, ignores_case } => {
                if !ignores_case && let Some(only) = only_match(function, &value) {
                    return Some(ColumnConstraint::Equal(Scalar::constant(Datum::text(only), key)));
                }
                let args = std::iter::once(value).chain(ignores_case.then(|| Scalar::bool(true))).collect();
                Scalar::Call { function, args, spread: false, ty: TypeId::TEXT.plain() }
            }
        };

        fold(&mut prefix);
        let is_empty = prefix.as_const().and_then(Datum::as_str) == Some("");
        (!is_empty).then_some(ColumnConstraint::Prefix(prefix))
    }
}

/// The text of a constant pattern that has no wildcard.
fn only_match(function: &Function, pattern: &Scalar) -> Option<String> {
    let prefix_of = if std::ptr::eq(function, &prefix::OF_LIKE) { like::prefix } else { prefix::of_regex };
    let (text, is_whole) = prefix_of(pattern.as_const()?.as_str()?);
    is_whole.then_some(text)
}

/// Whatever a network contains sorts between the network itself and its last host.
fn subnet(binder: &mut Binder<'_>, network: Scalar) -> Option<ColumnConstraint> {
    let mut call = |name, args| {
        let result = binder.scalar_call(name, args, false, &[], 0).ok()?;
        let mut address = binder.coerce(result, TypeId::INET.plain(), CastContext::Implicit, 0).ok()?;
        fold(&mut address);
        Some(address)
    };

    let first = call("network", vec![network.clone()])?;
    let broadcast = call("broadcast", vec![network])?;
    let last = call("set_masklen", vec![broadcast, Scalar::constant(Datum::Int4(-1), TypeId::INT4)])?;
    Some(ColumnConstraint::Range { low: Some((first, true)), high: Some((last, true)) })
}
