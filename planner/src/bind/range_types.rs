//! What range types add to the resolution of calls and literals.

use datum::TypeId;
use datum::range_types::RangeType;

/// The arguments of a call are of different range types, or of none where one is declared.
pub(super) struct Contradiction;

/// The range type for which `anyrange` and `anymultirange` stand in a call. `None`: no argument tells.
pub(super) fn implied(declared: &[TypeId], actual: &[TypeId]) -> Result<Option<RangeType>, Contradiction> {
    let mut implied = None;
    for (declared, actual) in declared.iter().zip(actual).filter(|(_, actual)| **actual != TypeId::UNKNOWN) {
        let fits = match *declared {
            TypeId::ANYRANGE => actual.is_range(),
            TypeId::ANYMULTIRANGE => actual.is_multirange(),
            _ => continue,
        };
        if !fits || implied.is_some() && implied != actual.range_type() {
            return Err(Contradiction);
        }
        implied = actual.range_type();
    }
    Ok(implied)
}

/// The bounds in the text of a range value or multirange of dates or timestamps, whose own texts have no brackets or commas.
pub(super) fn written_bounds(text: &str) -> impl Iterator<Item = &str> {
    let parts = text.split(['{', '}', '[', ']', '(', ')', ',', '"']).map(str::trim);
    parts.filter(|part| !["", "empty", "infinity", "-infinity"].contains(part))
}
