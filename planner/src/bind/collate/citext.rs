//! The type citext: its name, and the operators and functions of text that ignore case for it.
//!
//! As in PostgreSQL, they do so only where no operand is text: `citext = text` compares as text does.

use super::call;
use crate::bind::Binder;
use crate::bind::resolve::{Signature, can_coerce};
use crate::error::Result;
use crate::parse::ast::{OperatorName, TypeName};
use crate::scalar::Scalar;
use datum::extensions::{self, citext};
use datum::{CastContext, Datum, Operator, TypeId};

pub(super) fn is_pattern_order(operator: &str) -> bool {
    matches!(operator, "~<~" | "~<=~" | "~>~" | "~>=~")
}

/// Whether some of the types are citext, and the others unknown.
fn are_citext(types: &[TypeId]) -> bool {
    types.contains(&TypeId::CITEXT) && types.iter().all(|ty| matches!(*ty, TypeId::CITEXT | TypeId::UNKNOWN))
}

impl Binder<'_> {
    /// The type, if a name means citext or its arrays.
    pub(in crate::bind) fn citext_named(&self, name: &TypeName) -> Result<Option<TypeId>> {
        let info = citext::TYPES.iter().find(|info| info.name == name.name && name.modifiers.is_empty());
        let Some((info, extension)) = info.zip(extensions::by_name(citext::NAME)) else { return Ok(None) };
        if !self.views.is_inside() && !self.finds(extension, name.schema.as_deref(), name.at)? {
            return Ok(None);
        }
        self.views.note_extension(citext::NAME);
        Ok(Some(if name.array { TypeId::CITEXT_ARRAY } else { info.id }))
    }

    /// The operator of text that stands for one of citext. A comparison keeps its operands' type, by which `collated` knows it.
    pub(in crate::bind) fn citext_operator(
        &self,
        name: &OperatorName,
        types: [TypeId; 2],
        at: usize,
    ) -> Result<Option<(&'static Operator, Signature)>> {
        let is_searched =
            types[0] == TypeId::CITEXT && (types[1] == TypeId::UNKNOWN || types[1].category() == 'S');
        let (own, operand) = match name.name.as_str() {
            own @ ("=" | "<>" | "!=" | "<" | "<=" | ">" | ">=") if are_citext(&types) => {
                (own.to_owned(), TypeId::CITEXT)
            }
            own if is_pattern_order(own) && are_citext(&types) => (own.to_owned(), TypeId::CITEXT),
            own @ ("~~" | "!~~" | "~" | "!~") if is_searched || are_citext(&types) => {
                (format!("{own}*"), TypeId::TEXT)
            }
            own @ ("~~*" | "!~~*" | "~*" | "!~*") if is_searched => (own.to_owned(), TypeId::TEXT),
            _ => return Ok(None),
        };

        // The operators of `pg_catalog` are those of text.
        let is_found = |schema: &str| {
            self.views.is_inside()
                || self.view.extension_schema(citext::NAME).is_none_or(|home| home == schema)
        };
        if name.schema.as_deref().is_some_and(|schema| !is_found(schema)) {
            return Ok(None);
        }
        let (operator, _) = self.self_operator(&own, TypeId::TEXT, at)?;
        Ok(Some((operator, Signature { args: vec![operand; 2], result: TypeId::BOOL })))
    }

    /// The call, if it is one of citext's own searches, or a cast by the type's name.
    pub(in crate::bind) fn citext_call(
        &mut self,
        name: &str,
        args: &[Scalar],
        at: usize,
    ) -> Result<Option<Scalar>> {
        if let (citext::NAME, [value]) = (name, args)
            && self.view.extension_schema(citext::NAME).is_some()
        {
            self.views.note_extension(citext::NAME);
            return self.coerce(value.clone(), TypeId::CITEXT.plain(), CastContext::Explicit, at).map(Some);
        }

        if !args.iter().any(|arg| arg.ty().id == TypeId::CITEXT) {
            return Ok(None);
        }
        let fits = |types: &[TypeId]| {
            types.len() == args.len()
                && args.iter().zip(types).all(|(arg, ty)| can_coerce(arg.ty().id, *ty, CastContext::Implicit))
        };
        let Some(function) = citext::SEARCHES.iter().find(|own| own.name == name && fits(own.args)) else {
            return Ok(None);
        };
        let args = args
            .iter()
            .zip(function.args)
            .map(|(arg, ty)| self.coerce(arg.clone(), ty.plain(), CastContext::Implicit, at));
        Ok(Some(call(function, args.collect::<Result<_>>()?, function.result)))
    }

    /// Puts `i` before the flags of a regular expression over citext, where a `c` of the caller's still overrides it.
    pub(in crate::bind) fn citext_flags(
        &mut self,
        name: &str,
        args: &mut Vec<Scalar>,
        at: usize,
    ) -> Result<()> {
        let place = match name {
            "regexp_match" | "regexp_matches" | "regexp_split_to_array" | "regexp_split_to_table" => 2,
            "regexp_replace" => 3,
            _ => return Ok(()),
        };
        let types: Vec<TypeId> = args.iter().map(|arg| arg.ty().id).collect();
        let has_flags =
            types.len() == place + 1 && can_coerce(types[place], TypeId::TEXT, CastContext::Implicit);
        if types.len() != place && !has_flags || !are_citext(&types[..2]) {
            return Ok(());
        }

        let mut flags = Scalar::constant(Datum::text("i"), TypeId::TEXT);
        if let Some(own) = args.drain(place..).next() {
            flags = self.operator(&OperatorName::plain("||"), Some(flags), own, at)?;
        }
        args.push(flags);
        Ok(())
    }
}
