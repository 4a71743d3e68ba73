//! Says which operators of extensions an operation may mean.
//!
//! The operators of an operand's own type are always in sight, because sorts, joins and foreign keys need them under any search path.
//! Others, such as intarray's on `integer[]`, need the search path. A stored expression has none: it tries them only if no other
//! operator fits, or if it qualifies the operator. So a new stored expression gets a qualifier where one of them hides a built-in one.

use crate::bind::Binder;
use crate::bind::resolve::{Signature, can_coerce, choose_operator};
use crate::error::Result;
use crate::parse::ast::OperatorName;
use datum::extensions::{self, Extension};
use datum::{CastContext, Operator, TypeId};

fn has_type_among(extension: &Extension, operands: &[TypeId]) -> bool {
    let mut types = operands.iter().map(|ty| ty.extension_base().unwrap_or(*ty));
    types.any(|ty| ty.extension().is_some_and(|own| own.name == extension.name))
}

/// The operators of a name that take so many operands. One of an extension must fit them, and pass `admits`.
fn operators_where(
    name: &OperatorName,
    operands: &[TypeId],
    admits: impl Fn(&Extension) -> Result<bool>,
) -> Result<Vec<&'static Operator>> {
    let mut found = Vec::new();
    for operator in datum::operators::by_name(&name.name) {
        if operator.left.is_some() != (operands.len() == 2) {
            continue;
        }
        let is_found = match extensions::of_operator(operator.oid) {
            Some(extension) => {
                let mut pairs = operands.iter().zip(operator.left.into_iter().chain([operator.right]));
                pairs.all(|(from, to)| can_coerce(*from, to, CastContext::Implicit)) && admits(extension)?
            }
            None => name.schema.as_deref().is_none_or(|schema| schema == "pg_catalog"),
        };
        found.extend(is_found.then_some(*operator));
    }
    Ok(found)
}

impl Binder<'_> {
    /// The built-in operators and those of extensions that a name finds for one or two operands.
    pub(in crate::bind) fn visible_operators(
        &self,
        name: &OperatorName,
        operands: &[TypeId],
        at: usize,
    ) -> Result<Vec<&'static Operator>> {
        let schema = name.schema.as_deref();
        let is_qualified = schema.is_some_and(|schema| schema != "pg_catalog");
        operators_where(name, operands, |extension| {
            if schema.is_none() && has_type_among(extension, operands) {
                Ok(true)
            } else if self.binds_stored_text() {
                Ok(is_qualified)
            } else if self.views.is_inside() {
                Ok((schema.is_none() || is_qualified) && self.views.lists_extension(extension.name))
            } else {
                self.finds(extension, schema, at)
            }
        })
    }

    /// Chooses among `visible_operators`. A definition that none of them fits may mean that of any extension.
    pub(in crate::bind) fn built_in_operator(
        &self,
        name: &OperatorName,
        operands: &[TypeId],
        at: usize,
    ) -> Result<(&'static Operator, Signature)> {
        let mut chosen = choose_operator(&self.visible_operators(name, operands, at)?, name, operands, at);
        if chosen.is_err() && (self.is_stored || self.views.is_inside() || self.has_no_catalog()) {
            let is_new = self.lowering.takes_names;
            let all =
                operators_where(name, operands, |extension| Ok(!is_new || self.has_extension(extension)))?;
            chosen = choose_operator(&all, name, operands, at).or(chosen);
        }

        let (operator, signature) = chosen?;
        if self.views.binds_definition()
            && let Some(extension) = extensions::of_operator(operator.oid)
        {
            self.views.note_extension(extension.name);
        }
        Ok((operator, signature))
    }

    /// Notes that a new stored expression must qualify the operator at a position, if its text alone would mean a built-in one.
    pub(in crate::bind) fn note_hiding_operator(
        &mut self,
        operator: &Operator,
        name: &OperatorName,
        operands: &[TypeId],
        at: usize,
    ) -> Result<()> {
        if self.lowering.takes_names
            && let Some(extension) = extensions::of_operator(operator.oid)
            && !has_type_among(extension, operands)
            && choose_operator(&operators_where(name, operands, |_| Ok(false))?, name, operands, at).is_ok()
        {
            self.lowering.hiding_operators.push((at, extension.name));
        }
        Ok(())
    }
}
