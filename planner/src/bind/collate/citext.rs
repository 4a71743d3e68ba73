//! The operators and functions of text that ignore case for the type citext.
//!
//! As in PostgreSQL, they do so only where no operand is text: `citext = text` compares as text does.

use super::call;
use crate::bind::Binder;
use crate::bind::resolve::{Signature, can_coerce};
use crate::error::Result;
use crate::parse::ast::OperatorName;
use crate::scalar::Scalar;
use datum::extensions::citext;
use datum::{CastContext, Datum, Function, Operator, TypeId};

pub(super) fn is_pattern_order(operator: &str) -> bool {
    matches!(operator, "~<~" | "~<=~" | "~>~" | "~>=~")
}

/// Whether some of the types are citext, and the others unknown.
fn are_citext(types: &[TypeId]) -> bool {
    types.contains(&TypeId::CITEXT) && types.iter().all(|ty| matches!(*ty, TypeId::CITEXT | TypeId::UNKNOWN))
}

fn search_function(
    name: &str,
    types: impl ExactSizeIterator<Item = TypeId> + Clone,
) -> Option<&'static Function> {
    let function = citext::SEARCHES.iter().find(|own| own.name == name && own.args.len() == types.len())?;
    let fits = types.clone().any(|ty| ty == TypeId::CITEXT)
        && types.zip(function.args).all(|(from, to)| can_coerce(from, *to, CastContext::Implicit));
    fits.then_some(function)
}

/// The parameter types of the citext overload that a call with these argument types means, if it means one.
pub(in crate::bind) fn overload_types(name: &str, types: &[TypeId]) -> Option<Vec<TypeId>> {
    if let ("min" | "max", [TypeId::CITEXT]) = (name, types) {
        return Some(types.to_vec());
    }
    let Some(place) = citext::flags_position(name) else {
        return search_function(name, types.iter().copied()).map(|function| function.args.to_vec());
    };

    let has_flags = types.len() == place + 1 && can_coerce(types[place], TypeId::TEXT, CastContext::Implicit);
    let fits = (types.len() == place || has_flags) && are_citext(&types[..2]);
    fits.then(|| [TypeId::CITEXT, TypeId::CITEXT, TypeId::TEXT, TypeId::TEXT][..types.len()].to_vec())
}

impl Binder<'_> {
    /// Whether a qualifier means the extension's schema. A definition keeps the name that the schema had when it was written.
    fn is_citext_schema(&self, schema: &str) -> bool {
        (self.is_stored || self.views.is_inside()) && schema != "pg_catalog"
            || self.view.extension_schema(citext::NAME).is_some_and(|home| home == schema)
    }

    pub(in crate::bind) fn may_name_citext_overload(&self, schema: &str, name: &str) -> bool {
        citext::overloads(name) && self.is_citext_schema(schema)
    }

    /// Whether a qualified call means a citext overload, as `public.strpos(mail, '@')` does in a dump.
    pub(in crate::bind) fn names_citext_overload(&self, schema: &str, name: &str, types: &[TypeId]) -> bool {
        self.is_citext_schema(schema) && overload_types(name, types).is_some()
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
                || self.is_citext_schema(schema)
                || self.view.extension_schema(citext::NAME).is_none()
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

        let Some(function) = search_function(name, args.iter().map(|arg| arg.ty().id)) else {
            return Ok(None);
        };
        let args = args
            .iter()
            .zip(function.args)
            .map(|(arg, ty)| self.coerce(arg.clone(), ty.plain(), CastContext::Implicit, at));
        let mut args: Vec<Scalar> = args.collect::<Result<_>>()?;

        let is_ascii = self.knows_only_ascii() && self.collation_for(&args, "lower() function", at)?.is_ascii;
        args.extend(is_ascii.then(|| Scalar::bool(true)));
        Ok(Some(call(function, args, function.result)))
    }

    /// Puts `i` before the flags of a regular expression over citext, where a `c` of the caller's still overrides it.
    pub(in crate::bind) fn citext_flags(
        &mut self,
        name: &str,
        args: &mut Vec<Scalar>,
        at: usize,
    ) -> Result<()> {
        let Some(place) = citext::flags_position(name) else { return Ok(()) };
        let types: Vec<TypeId> = args.iter().map(|arg| arg.ty().id).collect();
        if overload_types(name, &types).is_none() {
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
