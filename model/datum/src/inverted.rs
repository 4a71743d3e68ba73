//! The operator classes of inverted indexes: the *terms* under which such an index lists a value, and those that a condition asks for.
//!
//! A search may find more values than meet its condition, never fewer. The bytes of terms are on disk.

mod texts;

pub use crate::terms::{Group, Groups, Term, TermRange, any_of};

use crate::extensions::{self, Inverted};
use crate::jsonb::gin::{self, Search};
use crate::operator_class::OperatorClass;
use crate::terms::all_of;
use crate::{Datum, DatumError, EvalContext, TypeId, key};

/// The term of an array that has no element but NULL. No element has an empty key.
const NO_ELEMENT: Term = Vec::new();

/// Pairs of operators that say the same of exchanged operands.
const COMMUTATORS: [[&str; 2]; 10] = [
    ["@>", "<@"],
    ["&&", "&&"],
    ["=", "="],
    ["<", ">"],
    ["<=", ">="],
    ["@@", "@@"],
    ["@@@", "@@@"],
    ["%", "%"],
    ["<%", "%>"],
    ["<<%", "%>>"],
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Class {
    /// `array_ops`, with the type of the elements.
    Array(TypeId),
    Jsonb(gin::Class),
    /// Of `tsvector`.
    Lexemes,
    Trigrams,
    /// In a database that knows only ASCII. Patterns search the terms of `Trigrams`, and similarity those of the words in ASCII.
    AsciiTrigrams,
    /// The value is its only term, as with `btree_gin`. It has the type whose keys the terms are.
    Scalar(TypeId),
    /// The class with this OID, which an added extension declares.
    Extension(u32),
}

fn declared(oid: u32) -> Option<&'static Inverted> {
    extensions::class(oid)?.1.inverted.as_ref()
}

fn undeclared(oid: u32) -> DatumError {
    DatumError::Internal(format!("operator class {oid} has no terms"))
}

impl Class {
    /// The class of GIN for a key of this type. `named`: an OID, or 0 for the default.
    pub fn listed(ty: TypeId, named: u32) -> Option<&'static OperatorClass> {
        let is_meant = |class: &OperatorClass| match named {
            0 => class.is_default && class.is_native_to(ty),
            _ => class.oid == named && class.accepts(ty),
        };
        OperatorClass::of_method("gin").iter().find(|class| is_meant(class))
    }

    /// As `listed`; `named` may also be a class of GiST.
    pub fn of(ty: TypeId, named: u32) -> Class {
        match (OperatorClass::by_oid(named).map(|class| class.name), ty.element()) {
            (Some("jsonb_path_ops"), _) => Class::Jsonb(gin::Class::Paths),
            (Some("gin_trgm_ops" | "gist_trgm_ops"), _) => Class::Trigrams,
            _ if declared(named).is_some() => Class::Extension(named),
            (_, Some(element)) => Class::Array(element),
            _ if ty == TypeId::JSONB => Class::Jsonb(gin::Class::KeysAndValues),
            _ if ty == TypeId::TSVECTOR => Class::Lexemes,
            _ => Class::Scalar(compared_as(ty)),
        }
    }

    /// In any order, perhaps with repetitions. NULL has none.
    ///
    /// # Errors
    /// Those of the statement's budget.
    pub fn terms(self, value: &Datum) -> Result<Vec<Term>, DatumError> {
        Ok(match (self, value) {
            (Class::Jsonb(class), Datum::Jsonb(document)) => class.keys(document),
            (_, Datum::Null) | (Class::Jsonb(_), _) => Vec::new(),
            (Class::Array(element), _) => {
                let terms = element_terms(element, value);
                if terms.is_empty() { vec![NO_ELEMENT] } else { terms }
            }
            (Class::Lexemes, _) => texts::lexemes(value),
            (Class::Trigrams, _) => texts::trigrams(value.as_str().unwrap_or_default())?,
            (Class::AsciiTrigrams, _) => texts::both_trigrams(value.as_str().unwrap_or_default())?,
            (Class::Scalar(ty), _) => vec![scalar_term(ty, value)],
            (Class::Extension(oid), _) => (declared(oid).ok_or_else(|| undeclared(oid))?.terms)(value)?,
        })
    }

    /// Whether `search` knows an operator that has the indexed value on its left, and an operand of this type on its right.
    pub fn serves(self, operator: &str, operand: TypeId) -> bool {
        match self {
            // ltree has operators with these names between an array and one path.
            Class::Array(_) => matches!(operator, "@>" | "<@" | "&&" | "=") && operand.element().is_some(),
            Class::Jsonb(class) => class.serves(operator),
            Class::Lexemes => matches!(operator, "@@" | "@@@"),
            Class::Trigrams | Class::AsciiTrigrams => {
                matches!(operator, "~~" | "~~*" | "=" | "%" | "%>" | "%>>") && operand == TypeId::TEXT
            }
            Class::Scalar(ty) => {
                matches!(operator, "=" | "<" | "<=" | ">" | ">=") && compared_as(operand) == ty
            }
            Class::Extension(oid) => declared(oid).is_some_and(|class| {
                class.operators.iter().any(|(name, ty)| *name == operator && *ty == operand)
            }),
        }
    }

    /// The operator that says the same with its operands exchanged, if the class may serve that.
    pub fn commutator(self, operator: &str) -> Option<&'static str> {
        let own = if let Class::Extension(oid) = self { declared(oid) } else { None };
        let pairs = own.into_iter().flat_map(|class| class.commutators).copied();
        let common = COMMUTATORS.into_iter().flat_map(|[a, b]| [(a, b), (b, a)]);
        pairs.chain(common).find(|(written, _)| *written == operator).map(|(_, meant)| meant)
    }

    /// What an indexed value must have for `value operator operand` to be true. `ctx` has the thresholds of similarity.
    ///
    /// # Errors
    /// Those of the statement's budget.
    pub fn search(self, operator: &str, operand: &Datum, ctx: &EvalContext) -> Result<Groups, DatumError> {
        Ok(match (self, operator) {
            _ if operand.is_null() => vec![Group::any(Vec::new())],
            (Class::Array(element), "@>") => all_of(element_terms(element, operand)),
            (Class::Array(element), "&&") => vec![Group::any(element_terms(element, operand))],
            (Class::Array(element), "<@") => {
                vec![Group::any([element_terms(element, operand), vec![NO_ELEMENT]].concat())]
            }
            (Class::Array(_) | Class::Scalar(_), "=") => all_of(self.terms(operand)?),
            (Class::Array(_), _) => Vec::new(),
            (Class::Jsonb(class), _) => match class.search(operator, operand) {
                Search::All(terms) => all_of(terms),
                Search::Any(terms) => vec![Group::any(terms)],
                Search::Everything => Vec::new(),
            },
            (Class::Lexemes, _) => texts::search_lexemes(operand)?,
            (Class::Trigrams | Class::AsciiTrigrams, _) => {
                texts::search_trigrams(operator, operand.as_str().unwrap_or_default(), ctx)?
            }
            (Class::Scalar(ty), "<" | "<=") => vec![Group::between(Term::new(), scalar_term(ty, operand))],
            (Class::Scalar(ty), _) => vec![Group::between(scalar_term(ty, operand), Term::new())],
            (Class::Extension(oid), _) => {
                (declared(oid).ok_or_else(|| undeclared(oid))?.search)(operator, operand)?
            }
        })
    }
}

/// Types whose values compare with each other have the same terms.
fn compared_as(ty: TypeId) -> TypeId {
    match ty {
        TypeId::INT2 | TypeId::INT4 => TypeId::INT8,
        TypeId::VARCHAR => TypeId::TEXT,
        TypeId::CIDR => TypeId::INET,
        _ => ty,
    }
}

fn term(ty: TypeId, value: &Datum) -> Term {
    let mut term = Vec::new();
    key::encode(&mut term, ty, value);
    term
}

fn scalar_term(ty: TypeId, value: &Datum) -> Term {
    match value.as_i64().filter(|_| ty == TypeId::INT8) {
        Some(integer) => term(ty, &Datum::Int8(integer)),
        None => term(ty, value),
    }
}

fn element_terms(element: TypeId, array: &Datum) -> Vec<Term> {
    let Datum::Array(array) = array else { return Vec::new() };
    array.values.iter().filter(|value| !value.is_null()).map(|value| term(element, value)).collect()
}
