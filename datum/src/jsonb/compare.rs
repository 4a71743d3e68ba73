//! The order of `jsonb` values, containment and existence. Source: PostgreSQL's manual, 8.14.3 and 8.14.4.

use super::Node;
use crate::json::Kind;
use crate::value_format::small_numeric;
use std::cmp::Ordering;

/// To find more scalars than this in an array, sorting it first is cheaper.
const SEARCHES_UNSORTED_MAX: usize = 16;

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
pub fn contains(whole: Node<'_>, part: Node<'_>) -> bool {
    if whole.kind() == Kind::Array && part.kind().is_scalar() {
        return whole.elements().any(|element| contains_value(element, part));
    }
    contains_value(whole, part)
}

fn contains_value(whole: Node<'_>, part: Node<'_>) -> bool {
    match part.kind() {
        kind if kind != whole.kind() => false,
        Kind::Object => {
            part.members().all(|(key, value)| whole.field(key).is_some_and(|own| contains_value(own, value)))
        }
        Kind::Array => contains_elements(whole, part),
        _ => compare_values(whole, part).is_eq(),
    }
}

fn contains_elements(whole: Node<'_>, part: Node<'_>) -> bool {
    if part.count() <= SEARCHES_UNSORTED_MAX {
        return part.elements().all(|wanted| whole.elements().any(|own| contains_value(own, wanted)));
    }

    let mut sorted: Vec<Node<'_>> = whole.elements().collect();
    sorted.sort_unstable_by(|a, b| compare_values(*a, *b));
    part.elements().all(|wanted| {
        sorted.binary_search_by(|own| compare_values(*own, wanted)).is_ok()
            || !wanted.kind().is_scalar() && sorted.iter().any(|own| contains_value(*own, wanted))
    })
}

/// `document ? text`: a key of an object, a string in an array, or the string itself.
pub fn exists(document: Node<'_>, text: &str) -> bool {
    match document.kind() {
        Kind::Object => document.field(text).is_some(),
        Kind::Array => document.elements().any(|element| element.as_str() == Some(text)),
        _ => document.as_str() == Some(text),
    }
}
