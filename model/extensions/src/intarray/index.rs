//! The terms of an integer array in inverted indexes: its elements. The classes also serve the built-in operators of arrays,
//! so they accept NULL elements, which have no term.

use super::query;
use datum::functions::args::FromDatum;
use datum::terms::{Group, Groups, Term, all_of};
use datum::{Array, Datum, DatumError};

/// The term of an array that has no element but NULL.
const NO_ELEMENT: Term = Vec::new();

fn term(item: i32) -> Term {
    item.to_be_bytes().to_vec()
}

fn element_terms(value: &Datum) -> Vec<Term> {
    let elements = <&Array>::from_datum(value).into_iter().flat_map(|array| &array.values);
    elements.filter_map(i32::from_datum).map(term).collect()
}

pub fn terms(value: &Datum) -> Result<Vec<Term>, DatumError> {
    let terms = element_terms(value);
    Ok(if terms.is_empty() { vec![NO_ELEMENT] } else { terms })
}

pub fn search(operator: &str, operand: &Datum) -> Result<Groups, DatumError> {
    Ok(match operator {
        "@@" => query::of(operand)?.search(|item| all_of([term(*item)]))?,
        "@>" => all_of(element_terms(operand)),
        "&&" => vec![Group::any(element_terms(operand))],
        "<@" => vec![Group::any([element_terms(operand), vec![NO_ELEMENT]].concat())],
        _ => all_of(terms(operand)?),
    })
}
