//! Adds to an equality of `ctid` what it says of the columns of the key, so that scans and joins can look its rows up.
//!
//! The equality itself stays and decides. What is added only follows from it, so it may leave columns out.

use super::{Rules, fold, is_volatile};
use crate::bind::ctid::key_of_ctid;
use crate::plan::{Rel, RelKind};
use crate::scalar::Scalar;
use datum::functions::ctid::{KEY_COLUMN, is_recoverable};
use datum::{CastContext, Datum, Operator, SqlType, TypeId};

fn types_of(key: &[Scalar]) -> Vec<TypeId> {
    key.iter().map(|column| column.ty().id).collect()
}

/// What `ctid`, which may be an array, holds for the last of these columns. They are the first of a key.
fn recovered(ctid: &Scalar, columns: &[Scalar], ty: TypeId) -> Scalar {
    let types = types_of(columns).into_iter().map(|ty| Scalar::constant(Datum::Oid(ty.0), TypeId::OID));
    let args = std::iter::once(ctid.clone()).chain(types).collect();
    Scalar::Call { function: &KEY_COLUMN, args, spread: false, ty: ty.plain() }
}

impl Rules<'_, '_> {
    /// Runs when conditions have reached the scans and joins.
    pub(super) fn look_up_ctids(&mut self, rel: &mut Rel) {
        rel.inputs_mut().into_iter().for_each(|input| self.look_up_ctids(input));

        let condition = match &mut rel.kind {
            RelKind::Scan(scan) => &mut scan.filter,
            RelKind::Join(join) if !join.null_aware => &mut join.residual,
            _ => return,
        };
        let mut implied = condition.as_ref().map_or_else(Vec::new, |own| self.implied_of_key(own));
        if !implied.is_empty() {
            implied.iter_mut().for_each(fold);
            implied.extend(condition.take().into_iter().flat_map(Scalar::conjuncts));
            *condition = Scalar::conjunction(implied);
        }
    }

    fn implied_of_key(&mut self, condition: &Scalar) -> Vec<Scalar> {
        let found = match condition {
            Scalar::And(parts) => Some(parts.iter().flat_map(|part| self.implied_of_key(part)).collect()),
            Scalar::Operator { operator, args, .. } if operator.name == "=" => match &args[..] {
                [left, right] => self.key_equals(left, right).or_else(|| self.key_equals(right, left)),
                _ => None,
            },
            Scalar::InList { operator, all: false, arg, list } if operator.name == "=" => {
                self.key_in_list(arg, list).map(|implied| vec![implied])
            }
            Scalar::Quantified { operator, all: false, arg, array } if operator.name == "=" => {
                self.key_in_array(arg, array).map(|implied| vec![implied])
            }
            _ => None,
        };
        found.unwrap_or_default()
    }

    fn key_equals(&mut self, ctid: &Scalar, value: &Scalar) -> Option<Vec<Scalar>> {
        let key = key_of_ctid(ctid).filter(|_| !is_volatile(value))?;
        let twin = key_of_ctid(value).filter(|other| types_of(other) == types_of(key));

        let mut implied = Vec::new();
        for (at, own) in key.iter().enumerate() {
            let Some((operator, column)) = self.comparable(own) else { break };
            let wanted =
                twin.map_or_else(|| recovered(value, &key[..=at], own.ty().id), |twin| twin[at].clone());
            let args = vec![column.clone(), self.converted(wanted, column.ty())?];
            implied.push(Scalar::Operator { operator, args, ty: TypeId::BOOL.plain() });
        }
        Some(implied)
    }

    /// Of the first column alone, as `key_in_array`: lists for several would multiply.
    fn key_in_list(&mut self, ctid: &Scalar, list: &[Scalar]) -> Option<Scalar> {
        let first = key_of_ctid(ctid).filter(|_| !list.iter().any(is_volatile))?.get(..1)?;
        let (operator, column) = self.comparable(&first[0])?;
        let wanted =
            list.iter().map(|value| self.converted(recovered(value, first, first[0].ty().id), column.ty()));
        let list = wanted.collect::<Option<Vec<_>>>()?;
        Some(Scalar::InList { operator, all: false, arg: Box::new(column), list })
    }

    fn key_in_array(&mut self, ctid: &Scalar, array: &Scalar) -> Option<Scalar> {
        let first = key_of_ctid(ctid).filter(|_| !is_volatile(array))?.get(..1)?;
        let (operator, column) = self.comparable(&first[0])?;
        let array = Box::new(recovered(array, first, first[0].ty().id.array()?));
        Some(Scalar::Quantified { operator, all: false, arg: Box::new(column), array })
    }

    /// The equality for a column of a key, and the column as its operand.
    fn comparable(&mut self, column: &Scalar) -> Option<(&'static Operator, Scalar)> {
        let own = column.ty().id;
        if !is_recoverable(own) || !matches!(column, Scalar::Column { .. }) {
            return None;
        }
        let (operator, ty) = self.binder.self_operator("=", own, 0).ok()?;
        Some((operator, self.converted(column.clone(), ty.plain())?))
    }

    fn converted(&mut self, value: Scalar, to: SqlType) -> Option<Scalar> {
        if value.ty().id == to.id {
            return Some(value);
        }
        self.binder.coerce(value, to.id.plain(), CastContext::Implicit, 0).ok()
    }
}
