//! What a condition that is no comparison implies about the keys of an index: the prefix of a LIKE pattern, the two ends of a
//! subnet. The span may hold more rows than the condition admits, so the condition stays in the filter.

use super::fold;
use crate::bind::Binder;
use crate::plan::ColumnConstraint;
use crate::scalar::Scalar;
use datum::function::Volatility;
use datum::pattern::like;
use datum::{CastContext, Datum, Function, TypeId};

/// Gives the prefix of a pattern, which may be known only at execution. SQL cannot call it.
static LIKE_PREFIX: Function = Function {
    oid: 0,
    name: "like_prefix",
    args: &[TypeId::TEXT],
    variadic: false,
    optional: 0,
    result: TypeId::TEXT,
    strict: true,
    volatility: Volatility::Immutable,
    eval: |_, args| {
        Ok(args.first().and_then(Datum::as_str).map(|p| like::prefix(p).0).map_or(Datum::Null, Datum::text))
    },
    since: datum::Release::Earlier,
};

/// A condition that confines its subject by a value.
pub(super) struct Confinement<'a> {
    pub subject: &'a Scalar,
    pub value: &'a Scalar,
    kind: Kind,
}

enum Kind {
    Like,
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

        let (subject, value, kind) = match (name, right.ty().id) {
            ("~~", TypeId::TEXT) => (left, right, Kind::Like),
            ("^@" | "starts_with", TypeId::TEXT) => (left, right, Kind::StartsWith),
            ("<<" | "<<=", TypeId::INET) => (left, right, Kind::InSubnet),
            (">>" | ">>=", TypeId::INET) => (right, left, Kind::InSubnet),
            _ => return None,
        };
        Some(Confinement { subject, value, kind })
    }

    /// Gives `None` if it is known that no key is ruled out.
    pub fn constraint(&self, binder: &mut Binder<'_>) -> Option<ColumnConstraint> {
        let value = self.value.clone();
        let mut prefix = match self.kind {
            Kind::InSubnet => return subnet(binder, value),
            Kind::StartsWith => value,
            Kind::Like => Scalar::Call {
                function: &LIKE_PREFIX,
                args: vec![value],
                spread: false,
                ty: TypeId::TEXT.plain(),
            },
        };

        fold(&mut prefix);
        let is_empty = prefix.as_const().and_then(Datum::as_str) == Some("");
        (!is_empty).then_some(ColumnConstraint::Prefix(prefix))
    }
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
