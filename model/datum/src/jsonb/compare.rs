//! The order of `jsonb` values, containment and existence. Source: PostgreSQL's manual, 8.14.3 and 8.14.4.

use super::Node;
use crate::DatumError;
use crate::json::Kind;
use crate::value_format::small_numeric;
use std::cmp::Ordering;

/// To find more scalars than this in an array, sorting it first is cheaper.
const SEARCHES_UNSORTED_MAX: usize = 16;
/// Steps of one test of containment, which can be quadratic and cannot be cancelled.
const STEPS_MAX: usize = 50_000_000;
const BYTES_PER_STEP: usize = 64;

/// Compares two documents. Kinds sort as `Kind` does, but PostgreSQL puts the document `[]` before all others.
pub fn compare(a: Node<'_>, b: Node<'_>) -> Ordering {
    is_empty_array(b).cmp(&is_empty_array(a)).then_with(|| compare_values(a, b))
}

pub(crate) fn is_empty_array(node: Node<'_>) -> bool {
    node.kind() == Kind::Array && node.count() == 0
}

/// Compares values within documents: containers by their number of children, and then child by child.
pub(crate) fn compare_values(a: Node<'_>, b: Node<'_>) -> Ordering {
    let by_count = || a.count().cmp(&b.count());
    a.kind().cmp(&b.kind()).then_with(|| match a.kind() {
        // After the tags, which put false before true, strings compare by their bytes.
        Kind::Null | Kind::Boolean | Kind::String => a.0.cmp(b.0),
        Kind::Number => match (small_numeric(a.0), small_numeric(b.0)) {
            (Some(a), Some(b)) => a.compare(b),
            _ => a.as_number().cmp(&b.as_number()),
        },
        Kind::Array => by_count().then_with(|| {
            first_difference(a.elements().zip(b.elements()).map(|(x, y)| compare_values(x, y)))
        }),
        Kind::Object => by_count().then_with(|| {
            let pairs = a.members().zip(b.members());
            first_difference(pairs.map(|(x, y)| x.0.cmp(y.0).then_with(|| compare_values(x.1, y.1))))
        }),
    })
}

fn first_difference(mut orders: impl Iterator<Item = Ordering>) -> Ordering {
    orders.find(|order| order.is_ne()).unwrap_or(Ordering::Equal)
}

/// `whole @> part`. Only at the top does an array contain a bare scalar.
///
/// # Errors
/// For the client: the test takes too many steps.
pub fn contains(whole: Node<'_>, part: Node<'_>) -> Result<bool, DatumError> {
    Containment { steps: 0, steps_max: STEPS_MAX }.test(whole, part)
}

/// One test of containment. Once its steps are spent, nothing contains anything, so all its loops end soon.
struct Containment {
    steps: usize,
    steps_max: usize,
}

impl Containment {
    fn test(mut self, whole: Node<'_>, part: Node<'_>) -> Result<bool, DatumError> {
        let found = if whole.kind() == Kind::Array && part.kind().is_scalar() {
            self.any_contains(whole.elements(), part)
        } else {
            self.contains_value(whole, part)
        };

        if self.steps <= self.steps_max {
            return Ok(found);
        }
        let what = format!("jsonb containment takes more than {} steps over these documents", self.steps_max);
        Err(DatumError::ProgramLimitExceeded(what))
    }

    /// Counts a step that reads so many bytes, and says whether the test may go on.
    fn spend(&mut self, bytes: usize) -> bool {
        self.steps += 1 + bytes / BYTES_PER_STEP;
        self.steps <= self.steps_max
    }

    fn any_contains<'a>(&mut self, mut candidates: impl Iterator<Item = Node<'a>>, part: Node<'_>) -> bool {
        candidates.any(|own| self.spend(0) && self.contains_value(own, part))
    }

    fn contains_value(&mut self, whole: Node<'_>, part: Node<'_>) -> bool {
        match part.kind() {
            kind if kind != whole.kind() => false,
            Kind::Object => part.members().all(|(key, value)| {
                self.spend(key.len()) && whole.field(key).is_some_and(|own| self.contains_value(own, value))
            }),
            Kind::Array => self.contains_elements(whole, part),
            _ => {
                self.steps += whole.size().min(part.size()) / BYTES_PER_STEP;
                compare_values(whole, part).is_eq()
            }
        }
    }

    fn contains_elements(&mut self, whole: Node<'_>, part: Node<'_>) -> bool {
        if part.count() <= SEARCHES_UNSORTED_MAX {
            return part.elements().all(|wanted| self.any_contains(whole.elements(), wanted));
        }

        self.steps += whole.count();
        if !self.spend(whole.size()) {
            return false;
        }
        let mut sorted: Vec<Node<'_>> = whole.elements().collect();
        sorted.sort_unstable_by(|a, b| compare_values(*a, *b));
        part.elements().all(|wanted| {
            self.spend(wanted.size())
                && (sorted.binary_search_by(|own| compare_values(*own, wanted)).is_ok()
                    || !wanted.kind().is_scalar() && self.any_contains(sorted.iter().copied(), wanted))
        })
    }
}

/// `document ? text`: a key of an object, a string in an array, or the string itself.
pub fn exists(document: Node<'_>, text: &str) -> bool {
    match document.kind() {
        Kind::Object => document.field(text).is_some(),
        Kind::Array => document.elements().any(|element| element.as_str() == Some(text)),
        _ => document.as_str() == Some(text),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Jsonb;

    #[test]
    fn the_work_of_containment_is_bounded() {
        let objects = |rest: &str| {
            let elements: Vec<String> = (0..200).map(|at| format!("{{\"a\":{at}{rest}}}")).collect();
            Jsonb::parse(&format!("[{}]", elements.join(","))).unwrap()
        };
        let (whole, part) = (objects(",\"b\":0"), objects(""));
        let bounded =
            |wanted: &Jsonb| Containment { steps: 0, steps_max: 10_000 }.test(whole.root(), wanted.root());

        assert_eq!(contains(whole.root(), part.root()), Ok(true));
        assert_eq!(bounded(&whole), Ok(true));
        assert!(matches!(bounded(&part), Err(DatumError::ProgramLimitExceeded(_))));
    }
}
