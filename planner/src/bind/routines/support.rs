//! The functions from which aggregates, operators and casts are built.

use super::candidates::{Calling, Candidate, Notation};
use super::polymorphism::Implied;
use crate::bind::Binder;
use crate::bind::resolve::{can_coerce, is_binary_coercible, is_polymorphic};
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ddl::ObjectName;
use crate::pure::{Body, Pure, Reads};
use crate::scalar::Scalar;
use crate::view::CatalogView;
use catalog::built_routines::Support;
use catalog::routine::{Mode, RoutineKind};
use datum::function::Volatility;
use datum::{CastContext, Function, SqlType, TypeId};
use std::sync::Arc;

/// A function as CREATE has found it. Types are as the catalog lists them, and may be polymorphic.
pub struct FoundSupport {
    pub support: Support,
    pub inputs: Vec<TypeId>,
    /// For the types that were asked for.
    pub result: TypeId,
    pub is_strict: bool,
    pub returns_set: bool,
}

/// A type that the catalog lists, with its base type if it is a domain.
///
/// # Errors
/// The domain is gone.
pub fn listed_type(view: &dyn CatalogView, ty: TypeId) -> Result<SqlType> {
    Ok(if ty.catalog_type().is_some_and(TypeId::is_domain) { view.enums().sql_type(ty)? } else { ty.plain() })
}

/// The functions of a name, in the order of the search path.
pub fn functions_named(view: &dyn CatalogView, name: &ObjectName) -> Vec<FoundSupport> {
    let is_in_sight = match datum::extensions::of_function(&name.name) {
        Some(extension) => view.extension_schema(extension.name).is_some(),
        None => name.schema.as_deref().is_none_or(|schema| schema == "pg_catalog"),
    };
    let is_installed = |function: &&Function| {
        let home =
            datum::extensions::of_routine(function.oid).and_then(|own| view.extension_schema(own.name));
        home.is_some_and(|home| name.schema.as_ref().is_none_or(|schema| *schema == home))
    };
    let listed = view.postgres_version().functions(&name.name).into_iter().filter(|_| is_in_sight);
    let added = datum::extensions::functions(&name.name).filter(is_installed);
    let built_in = listed.chain(added).map(|function| FoundSupport {
        support: Support { oid: function.oid, built_in: Some(function.name.to_owned()) },
        inputs: function.args.to_vec(),
        result: function.result,
        is_strict: function.strict,
        returns_set: false,
    });

    let own = view.routines(name.schema.as_deref(), &name.name).into_iter();
    let own = own.filter(|routine| routine.descriptor.kind() == RoutineKind::Function).map(|routine| {
        FoundSupport {
            support: Support { oid: routine.id, built_in: None },
            inputs: routine.descriptor.signature(),
            result: routine.descriptor.result.declared(),
            is_strict: routine.descriptor.is_strict,
            returns_set: routine.descriptor.returns_set,
        }
    });
    built_in.chain(own).collect()
}

/// The function that takes values of these types as they are.
///
/// # Errors
/// `UndefinedFunction`.
pub fn find_support(view: &dyn CatalogView, name: &ObjectName, actual: &[TypeId]) -> Result<FoundSupport> {
    name.schema.iter().try_for_each(|schema| view.use_schema(schema))?;
    let takes = |(declared, actual): (&TypeId, &TypeId)| {
        let base = listed_type(view, *actual).map_or(*actual, |ty| ty.id);
        match (*declared, actual.is_polymorphic()) {
            _ if declared == actual => true,
            (TypeId::ANY | TypeId::ANYELEMENT | TypeId::ANYCOMPATIBLE, _) => true,
            (TypeId::ANYARRAY | TypeId::ANYCOMPATIBLEARRAY, true) => is_any_array(*actual),
            (_, true) => false,
            (declared, false) if is_polymorphic(declared) => {
                can_coerce(base, declared, CastContext::Implicit)
            }
            (declared, false) => is_binary_coercible(base, declared),
        }
    };

    let mut fitting = functions_named(view, name);
    fitting.retain(|found| found.inputs.len() == actual.len() && found.inputs.iter().zip(actual).all(takes));
    fitting.retain(|found| agrees(view, &found.inputs, actual));
    let others =
        |found: &FoundSupport| found.inputs.iter().zip(actual).filter(|(own, actual)| own != actual).count();
    let Some(mut found) = fitting.into_iter().min_by_key(others) else {
        let types: Vec<String> = actual.iter().map(TypeId::to_string).collect();
        let what = format!("function {name}({}) does not exist", types.join(", "));
        return Err(PlanError::new(PlanErrorKind::UndefinedFunction(what)));
    };
    let implied = Implied::of(&typed_pairs(view, &found.inputs, actual))
        .filter(|_| actual.iter().all(|ty| !ty.is_polymorphic()))
        .and_then(|implied| implied.concrete(found.result.plain()).ok());
    found.result =
        implied.map(|ty| ty.declared().id).or_else(|| result_for(&found, actual)).unwrap_or(found.result);
    Ok(found)
}

/// Whether the types leave one meaning for each polymorphic input. A known type and a polymorphic one may differ in a call.
fn agrees(view: &dyn CatalogView, inputs: &[TypeId], actual: &[TypeId]) -> bool {
    let (open, known): (Vec<_>, Vec<_>) =
        typed_pairs(view, inputs, actual).into_iter().partition(|(_, actual)| actual.id.is_polymorphic());
    let is_simple = |(own, _): &(TypeId, SqlType)| !own.is_of_compatible_family();
    !(open.iter().any(is_simple) && known.iter().any(is_simple)) && Implied::of(&known).is_some()
}

/// Each polymorphic input with the type that it gets.
fn typed_pairs(view: &dyn CatalogView, inputs: &[TypeId], actual: &[TypeId]) -> Vec<(TypeId, SqlType)> {
    let pairs = inputs.iter().zip(actual).filter(|(own, _)| own.is_polymorphic());
    pairs.map(|(own, ty)| (*own, listed_type(view, *ty).unwrap_or(ty.plain()))).collect()
}

fn is_any_array(ty: TypeId) -> bool {
    matches!(ty, TypeId::ANYARRAY | TypeId::ANYCOMPATIBLEARRAY)
}

/// What a polymorphic result is for these inputs.
fn result_for(found: &FoundSupport, actual: &[TypeId]) -> Option<TypeId> {
    use TypeId as T;

    let result = Some(found.result).filter(|ty| ty.is_polymorphic())?;
    let is_kin = |declared: &T| {
        declared.is_polymorphic() && declared.is_of_compatible_family() == result.is_of_compatible_family()
    };
    let pairs =
        || found.inputs.iter().copied().zip(actual.iter().copied()).filter(|(declared, _)| is_kin(declared));
    if let Some((_, same)) = pairs().find(|(declared, _)| *declared == result) {
        return Some(same);
    }

    let (declared, actual) = pairs().next()?;
    let element = match actual {
        T::ANYARRAY | T::ANYRANGE | T::ANYMULTIRANGE => T::ANYELEMENT,
        T::ANYCOMPATIBLEARRAY | T::ANYCOMPATIBLERANGE | T::ANYCOMPATIBLEMULTIRANGE => T::ANYCOMPATIBLE,
        _ if is_any_array(declared) => actual.element()?,
        _ => actual.range_type().map_or(actual, |kind| kind.subtype),
    };
    match (is_any_array(result), element.is_polymorphic()) {
        (true, true) if element.is_of_compatible_family() => Some(T::ANYCOMPATIBLEARRAY),
        (true, true) => Some(T::ANYARRAY),
        (true, false) => element.array(),
        (false, _) => Some(element),
    }
}

impl Binder<'_> {
    /// A call of such a function.
    pub(super) fn support_call(&mut self, support: &Support, args: Vec<Scalar>, at: usize) -> Result<Scalar> {
        if let Some(name) = &support.built_in {
            return self.scalar_call(name, args, false, &[], at);
        }

        let gone = || PlanError::internal(format!("function {} is gone, or does not fit", support.oid));
        let routine = self.marked_routine(support.oid).ok_or_else(gone)?;
        let passes_array = routine.descriptor.inputs().any(|input| input.mode() == Mode::Variadic);
        let notation = Notation { names: vec![None; args.len()], passes_array, calling: Calling::Function };
        let chosen = Candidate::of_routine(&routine, &notation, 0).ok_or_else(gone)?;

        let bound = self.complete_call(routine, &chosen, args.into_iter().map(|arg| (arg, at)).collect())?;
        self.lowered(Arc::new(bound.callee), bound.args, at)
    }

    pub(super) fn is_strict(&self, support: &Support) -> bool {
        match &support.built_in {
            Some(name) => self.functions_called(name).iter().any(|own| own.oid == support.oid && own.strict),
            None => self.marked_routine(support.oid).is_some_and(|routine| routine.descriptor.is_strict),
        }
    }
}

/// Parameters of these types.
pub(super) fn parameters(types: impl IntoIterator<Item = SqlType>) -> Vec<Scalar> {
    types.into_iter().enumerate().map(|(index, ty)| Scalar::Param { index, ty }).collect()
}

/// A routine that the binder has made, to apply an operator or a cast to the elements of an array.
pub(super) fn composed(name: String, reads: Reads, fingerprint: u64, body: impl Body + 'static) -> Arc<Pure> {
    Arc::new(Pure {
        name,
        volatility: if reads == Reads::Chance { Volatility::Volatile } else { Volatility::Stable },
        reads,
        reads_time_zone: false,
        is_strict: false,
        is_leakproof: false,
        cost: 100,
        fields: None,
        fingerprint,
        calls_wasm: false,
        fails_in_jobs: false,
        body: Box::new(body),
    })
}
