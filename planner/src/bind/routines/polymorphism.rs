//! The types for which `anyelement`, `anycompatible` and their kin stand in one call.
//!
//! Source: PostgreSQL's manual, 38.2.5.

use crate::bind::resolve::{can_coerce, common_type};
use crate::error::{PlanErrorKind, Result};
use datum::range_types::RangeType;
use datum::{CastContext, SqlType, TypeId};

/// What the arguments say about one family of polymorphic types.
#[derive(Default)]
struct Family {
    element: Option<SqlType>,
    /// The type of an argument, which need not be that of the arrays of `element`: `int2vector` is an array too.
    array: Option<SqlType>,
    range: Option<RangeType>,
}

#[derive(Default)]
pub(super) struct Implied {
    simple: Family,
    compatible: Family,
}

fn without_modifier(ty: SqlType) -> SqlType {
    if ty.domain.0 == 0 { ty.id.plain() } else { ty }
}

/// Fills an empty place. `None`: it holds another value.
fn agree<T: Copy + PartialEq>(place: &mut Option<T>, value: T) -> Option<()> {
    (*place.get_or_insert(value) == value).then_some(())
}

impl Implied {
    /// From the declared and the actual type of each argument. `None`: they contradict each other.
    pub fn of(arguments: &[(TypeId, SqlType)]) -> Option<Implied> {
        let (mut implied, mut compatible) = (Implied::default(), Vec::new());
        for &(declared, actual) in arguments.iter().filter(|(_, actual)| actual.id != TypeId::UNKNOWN) {
            if !declared.is_polymorphic() {
                continue;
            }
            if !can_coerce(actual.id, declared, CastContext::Implicit) {
                return None;
            }

            let actual = without_modifier(actual);
            let below_domain = if actual.domain.is_domain() { actual.id.plain() } else { actual };
            match declared {
                TypeId::ANYARRAY => {
                    agree(&mut implied.simple.array, below_domain)?;
                    agree(&mut implied.simple.element, below_domain.element()?)?;
                }
                TypeId::ANYRANGE | TypeId::ANYMULTIRANGE => {
                    agree(&mut implied.simple.range, actual.id.range_type()?)?;
                }
                TypeId::ANYCOMPATIBLE | TypeId::ANYCOMPATIBLENONARRAY => compatible.push(actual),
                TypeId::ANYCOMPATIBLEARRAY => compatible.push(below_domain.element()?),
                TypeId::ANYCOMPATIBLERANGE | TypeId::ANYCOMPATIBLEMULTIRANGE => {
                    agree(&mut implied.compatible.range, actual.id.range_type()?)?;
                }
                _ => agree(&mut implied.simple.element, actual)?,
            }
        }

        compatible.extend(implied.compatible.range.map(|range| range.subtype.plain()));
        implied.compatible.element = Some(match compatible.first() {
            Some(first) if compatible.iter().all(|ty| ty == first) => *first,
            _ => common_type(&compatible.iter().map(|ty| ty.id).collect::<Vec<_>>())?.plain(),
        });
        let declares = |ty: TypeId| arguments.iter().any(|(declared, _)| *declared == ty);
        implied.simple.settle(declares(TypeId::ANYNONARRAY))?;
        implied.compatible.settle(declares(TypeId::ANYCOMPATIBLENONARRAY))?;

        let is_enum = implied.simple.element.is_some_and(|element| element.declared().id.is_enum());
        (is_enum || !declares(TypeId::ANYENUM)).then_some(implied)
    }

    /// A declared type in this call.
    ///
    /// # Errors
    /// The arguments do not tell, or their type has no arrays.
    pub fn concrete(&self, declared: SqlType) -> Result<SqlType> {
        if !declared.id.is_polymorphic() {
            return Ok(declared);
        }
        let family = if declared.id.is_of_compatible_family() { &self.compatible } else { &self.simple };
        let unknown = |ty: &str| {
            let what = format!("could not determine polymorphic type {ty}because input has type unknown");
            PlanErrorKind::DatatypeMismatch(what)
        };
        let element = family.element.ok_or_else(|| unknown(""))?;
        let range = || family.range.ok_or_else(|| unknown(&format!("{} ", declared.id)));

        Ok(match declared.id {
            TypeId::ANYARRAY | TypeId::ANYCOMPATIBLEARRAY => {
                family.array.or(element.array()).ok_or_else(|| {
                    PlanErrorKind::UndefinedObject(format!(
                        "could not find array type for data type {element}"
                    ))
                })?
            }
            TypeId::ANYRANGE | TypeId::ANYCOMPATIBLERANGE => range()?.range.plain(),
            TypeId::ANYMULTIRANGE | TypeId::ANYCOMPATIBLEMULTIRANGE => range()?.multirange.plain(),
            _ => element,
        })
    }
}

impl Family {
    /// Takes the element from the range, and checks that both fit. `None`: they do not.
    fn settle(&mut self, refuses_arrays: bool) -> Option<()> {
        if let Some(range) = self.range
            && self.element.get_or_insert(range.subtype.plain()).id != range.subtype
        {
            return None;
        }
        let is_array = self.element.is_some_and(|element| element.id.element().is_some());
        (!(refuses_arrays && is_array)).then_some(())
    }
}
