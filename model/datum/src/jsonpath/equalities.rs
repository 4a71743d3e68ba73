//! Finds scalars that a document must hold if a path is to match it, so that an index can narrow the search.

use super::JsonPath;
use super::syntax::{Comparison, Expr, Predicate, Primary, Step};
use crate::jsonb::Node;

/// The document has this scalar under these keys, with any arrays between them.
pub(crate) struct Equality<'a> {
    pub keys: Vec<&'a str>,
    pub value: Node<'a>,
}

/// What holds of each document for which `@?` is true.
pub(crate) fn if_exists(path: &JsonPath) -> Vec<Equality<'_>> {
    let mut found = Vec::new();
    keys_of(&path.0.expr, &[], &mut found);
    found
}

/// What holds of each document for which `@@` is true.
pub(crate) fn if_matches(path: &JsonPath) -> Vec<Equality<'_>> {
    let mut found = Vec::new();
    if let Some(predicate) = path.0.expr.as_predicate() {
        if_true(predicate, &[], &mut found);
    }
    found
}

/// `current`: the keys that lead to `@`.
fn if_true<'a>(predicate: &'a Predicate, current: &[&'a str], found: &mut Vec<Equality<'a>>) {
    match predicate {
        Predicate::And(both) => both.iter().for_each(|side| if_true(side, current, found)),
        Predicate::Exists(expr) => {
            keys_of(expr, current, found);
        }
        Predicate::Compare(Comparison::Equal, left, right) => {
            for (path, other) in [(left, right), (right, left)] {
                if let (Some(keys), Some(literal)) = (keys_of(path, current, found), other.as_literal()) {
                    found.push(Equality { keys, value: literal.root() });
                }
            }
        }
        _ => {}
    }
}

/// The keys that lead to each item of an expression, if they are known. Notes what its filters ask for.
fn keys_of<'a>(expr: &'a Expr, current: &[&'a str], found: &mut Vec<Equality<'a>>) -> Option<Vec<&'a str>> {
    let mut keys = match expr.primary {
        Primary::Root => Vec::new(),
        Primary::Current => current.to_vec(),
        _ => return None,
    };
    for step in &expr.steps {
        match step {
            Step::Key(key) => keys.push(key),
            Step::AnyElement | Step::Elements(_) => {}
            Step::Filter(predicate) => if_true(predicate, &keys, found),
            _ => return None,
        }
    }
    Some(keys)
}
