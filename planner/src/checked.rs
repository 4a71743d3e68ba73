//! The constraints of domains, bound: what a value must meet to have a type.

use crate::eval::{Env, eval_in};
use crate::scalar::Scalar;
use datum::{Datum, DatumError, TypeId};
use std::sync::Arc;

/// What a type asks of its values. Its depth is that of the type, which the binder bounds.
pub enum Rules {
    Domain {
        id: TypeId,
        /// Of the elements or fields of its base type.
        parts: Option<Arc<Rules>>,
        not_null: bool,
        /// Names, and conditions over a row that holds only the value. Those of a domain below come first.
        checks: Vec<(String, Scalar)>,
    },
    Elements(Arc<Rules>),
    /// Of a range value or a multirange.
    Bounds(Arc<Rules>),
    /// By position.
    Fields(Vec<(usize, Arc<Rules>)>),
}

impl Rules {
    /// # Errors
    /// `DomainNotNull`, `DomainCheck`, or what a condition says.
    pub fn check(&self, value: &Datum, env: &Env<'_>) -> Result<(), DatumError> {
        match (self, value) {
            (Rules::Domain { id, not_null: true, .. }, Datum::Null) => Err(DatumError::DomainNotNull(*id)),
            (Rules::Domain { id, parts, checks, .. }, _) => {
                parts.iter().try_for_each(|parts| parts.check(value, env))?;
                for (name, condition) in checks {
                    if eval_in(condition, std::slice::from_ref(value), env)?.as_bool() == Some(false) {
                        return Err(DatumError::DomainCheck { domain: *id, constraint: name.clone() });
                    }
                }
                Ok(())
            }
            (Rules::Elements(rules), Datum::Array(array)) => {
                array.values.iter().try_for_each(|element| rules.check(element, env))
            }
            (Rules::Fields(fields), Datum::Record(row)) => fields
                .iter()
                .try_for_each(|(at, rules)| rules.check(row.get(*at).unwrap_or(&Datum::Null), env)),
            (Rules::Bounds(rules), Datum::Range(range)) => {
                let cuts = range.pieces().iter().flat_map(|piece| [&piece.lower, &piece.upper]);
                cuts.filter_map(|cut| cut.value()).try_for_each(|bound| rules.check(bound, env))
            }
            (Rules::Elements(_) | Rules::Bounds(_) | Rules::Fields(_), _) => Ok(()),
        }
    }
}
