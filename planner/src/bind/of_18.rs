//! Chooses the functions that give other results in version 18 (`datum::functions::of_18`).
//!
//! A statement follows its database. A stored expression follows its mark, so neither an upgrade nor a change of the database's version
//! changes the values of an index. A statement does not use an index of the other version for such an expression.

use super::Binder;
use crate::scalar::Scalar;
use catalog::ClusterVersion;
use datum::Function;
use datum::functions::of_18::{self, POWER_OPERATOR_OID};

/// The function that version 18 calls for this node, if it differs from that of 15.
pub(super) fn form_of(node: &Scalar) -> Option<&'static Function> {
    match node {
        Scalar::Operator { operator, .. } if operator.oid == POWER_OPERATOR_OID => {
            of_18::form_of(POWER_OPERATOR_OID, None)
        }
        Scalar::Call { function, args, .. } => {
            of_18::form_of(function.oid, args.first().and_then(Scalar::as_const))
        }
        _ => None,
    }
}

/// Turns all such calls in an expression back into those that its text names.
pub(super) fn as_written(expr: &mut Scalar) {
    expr.transform(&mut |part| {
        let Scalar::Call { function, args, ty, .. } = part else { return };
        let Some(oid) = of_18::by_name(function.name).map(|own| own.oid) else { return };
        match datum::operators::by_oid(oid).filter(|_| oid == POWER_OPERATOR_OID) {
            Some(operator) => *part = Scalar::Operator { operator, args: std::mem::take(args), ty: *ty },
            None => *function = datum::functions::by_oid(oid).unwrap_or(*function),
        }
    });
}

impl Binder<'_> {
    /// Gives one call or operator the form of the version in force.
    pub(super) fn in_own_version(&self, node: Scalar) -> Scalar {
        match (form_of(&node).filter(|_| self.computes_as_18()), node) {
            (Some(function), Scalar::Operator { args, ty, .. } | Scalar::Call { args, ty, .. }) => {
                Scalar::Call { function, args, spread: false, ty }
            }
            (_, node) => node,
        }
    }

    fn computes_as_18(&self) -> bool {
        if self.is_stored {
            return self.lowering.is_of_18;
        }

        // The routines of an older stored expression keep their results too.
        self.view.postgres_version().is_18()
            && self.view.cluster_version() >= ClusterVersion::V0_11
            && self.view.enclosing().is_none_or(|own| !own.ignores_collations)
            && !self.views.is_describing()
    }
}
