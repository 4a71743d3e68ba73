//! The operator classes of GIN: the *terms* under which an inverted index lists a value, and those that a condition asks for.
//!
//! A search may find more values than meet its condition, never fewer. The bytes of terms are on disk.

use crate::jsonb::gin::{self, Search};
use crate::operator_class::{INVERTED_CLASSES, OperatorClass};
use crate::{Datum, TypeId, key};

pub type Term = Vec<u8>;

/// A value can meet a condition only if it has some term of each group. Without groups any value can.
pub type Groups = Vec<Vec<Term>>;

/// The term of an array that has no element but NULL. No element has an empty key.
const NO_ELEMENT: Term = Vec::new();

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Class {
    /// `array_ops`, with the type of the elements.
    Array(TypeId),
    Jsonb(gin::Class),
}

impl Class {
    /// The row of `pg_opclass` for a key of this type. `named`: an OID, or 0 for the default.
    pub fn listed(ty: TypeId, named: u32) -> Option<&'static OperatorClass> {
        let is_meant = |class: &OperatorClass| if named == 0 { class.is_default } else { class.oid == named };
        INVERTED_CLASSES.iter().find(|class| is_meant(class) && class.is_native_to(ty))
    }

    /// As `listed`.
    pub fn of(ty: TypeId, named: u32) -> Option<Class> {
        match Class::listed(ty, named)?.name {
            "jsonb_ops" => Some(Class::Jsonb(gin::Class::KeysAndValues)),
            "jsonb_path_ops" => Some(Class::Jsonb(gin::Class::Paths)),
            _ => ty.element().map(Class::Array),
        }
    }

    /// In any order, perhaps with repetitions. NULL has none.
    pub fn terms(self, value: &Datum) -> Vec<Term> {
        match (self, value) {
            (Class::Jsonb(class), Datum::Jsonb(document)) => class.keys(document),
            (_, Datum::Null) | (Class::Jsonb(_), _) => Vec::new(),
            (Class::Array(element), _) => {
                let terms = element_terms(element, value);
                if terms.is_empty() { vec![NO_ELEMENT] } else { terms }
            }
        }
    }

    /// Whether `search` knows an operator that has the indexed value on its left.
    pub fn serves(self, operator: &str) -> bool {
        match self {
            Class::Array(_) => matches!(operator, "@>" | "<@" | "&&" | "="),
            Class::Jsonb(class) => class.serves(operator),
        }
    }

    /// What an indexed value must have for `value operator operand` to be true.
    pub fn search(self, operator: &str, operand: &Datum) -> Groups {
        match (self, operator) {
            _ if operand.is_null() => vec![Vec::new()],
            (Class::Array(element), "@>") => all_of(element_terms(element, operand)),
            (Class::Array(element), "&&") => vec![element_terms(element, operand)],
            (Class::Array(element), "<@") => {
                vec![[element_terms(element, operand), vec![NO_ELEMENT]].concat()]
            }
            (Class::Array(_), "=") => all_of(self.terms(operand)),
            (Class::Array(_), _) => Vec::new(),
            (Class::Jsonb(class), _) => match class.search(operator, operand) {
                Search::All(terms) => all_of(terms),
                Search::Any(terms) => vec![terms],
                Search::Everything => Vec::new(),
            },
        }
    }
}

fn all_of(terms: Vec<Term>) -> Groups {
    terms.into_iter().map(|term| vec![term]).collect()
}

fn element_terms(element: TypeId, array: &Datum) -> Vec<Term> {
    let Datum::Array(array) = array else { return Vec::new() };
    let term = |value| {
        let mut term = Vec::new();
        key::encode(&mut term, element, value);
        term
    };
    array.values.iter().filter(|value| !value.is_null()).map(term).collect()
}
