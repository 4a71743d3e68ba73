//! The parameters of a template that stand for strings. Unlike a client's parameter, a string may get another type in each place
//! that it is copied to, and is read with that type's modifier.

use crate::scalar::Scalar;
use datum::{CastContext, SqlType, TypeId};

#[derive(Default)]
pub(crate) struct Strings {
    /// For each parameter that was added: the parameter that holds its text, and the type by which that is read.
    pub read: Vec<(usize, SqlType)>,
}

impl Strings {
    /// What the binder makes of a string of this type, with a further one of `parameters` in the place of the constant.
    pub fn typed(
        &mut self,
        index: usize,
        to: SqlType,
        context: CastContext,
        parameters: &mut Vec<Option<SqlType>>,
    ) -> Scalar {
        let explicit = context == CastContext::Explicit;
        let ty = if explicit && to.id != TypeId::INTERVAL { to.id.plain() } else { to };
        let value = Scalar::Param { index: parameters.len(), ty };
        parameters.push(Some(ty));
        self.read.push((index, ty));

        if explicit && to.typmod >= 0 {
            Scalar::Typmod { arg: Box::new(value), ty: to, explicit }
        } else {
            value
        }
    }
}
