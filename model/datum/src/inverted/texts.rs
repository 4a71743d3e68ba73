//! The terms of texts: the lexemes of a `tsvector`, or trigrams.

use crate::extensions::pg_trgm::{Measure, ascii_words};
use crate::functions::args::FromDatum;
use crate::packed::search::Caller;
use crate::terms::{Group, Groups, Term, all_of, any_of};
use crate::{Datum, DatumError, EvalContext, budget};
use text_search::query::{Node, Operator};
use text_search::trigram::{self, Trigram};
use text_search::{Query, Vector};

pub(super) fn lexemes(vector: &Datum) -> Vec<Term> {
    Vector::from_datum(vector)
        .into_iter()
        .flat_map(Vector::entries)
        .map(|entry| entry.lexeme().into())
        .collect()
}

/// Weights, distances and negations are left to the filter.
pub(super) fn search_lexemes(query: &Datum) -> Result<Groups, DatumError> {
    match Query::from_datum(query).as_ref().map(Query::root) {
        Some(Some(root)) => groups_of(root),
        Some(None) => Ok(vec![Group::any(Vec::new())]),
        None => Ok(Groups::new()),
    }
}

fn groups_of(node: &Node) -> Result<Groups, DatumError> {
    let is_or = match node {
        Node::Operand(operand) => {
            let term = Term::from(operand.lexeme.as_str());
            return Ok(if operand.is_prefix {
                vec![Group::between(term.clone(), term)]
            } else {
                all_of([term])
            });
        }
        Node::Not(_) => return Ok(Groups::new()),
        Node::Pair(operator, _) => *operator == Operator::Or,
    };

    // A chain of operators of one kind is taken at once.
    let (mut waiting, mut members) = (vec![node], Vec::new());
    while let Some(node) = waiting.pop() {
        match node {
            Node::Pair(operator, sides) if (*operator == Operator::Or) == is_or => {
                waiting.extend(sides.iter())
            }
            member => members.push(groups_of(member)?),
        }
    }
    budget::spend(members.iter().flatten().map(|group| 64 * (group.terms.len() + group.ranges.len())).sum())?;
    Ok(if is_or { any_of(members) } else { members.into_iter().flatten().collect() })
}

fn as_terms(trigrams: Vec<Trigram>) -> Vec<Term> {
    trigrams.into_iter().map(|trigram| trigram.bytes().into()).collect()
}

pub(super) fn trigrams(text: &str) -> Result<Vec<Term>, DatumError> {
    Ok(as_terms(trigram::of_text(text, &Caller(None))?))
}

/// The trigrams of a text, and those of its words in ASCII.
pub(super) fn both_trigrams(text: &str) -> Result<Vec<Term>, DatumError> {
    let mut terms = trigrams(text)?;
    if !text.is_ascii() {
        terms.extend(trigrams(&ascii_words(text))?);
    }
    Ok(terms)
}

/// `operator` has the indexed text on its left.
pub(super) fn search_trigrams(
    operator: &str,
    operand: &str,
    ctx: &EvalContext,
) -> Result<Groups, DatumError> {
    budget::reserve(4 * operand.len())?;
    let threshold = match operator {
        "%" => Measure::Whole.threshold(ctx)?,
        "%>" => Measure::Word.threshold(ctx)?,
        "%>>" => Measure::StrictWord.threshold(ctx)?,
        "=" => return trigrams(operand).map(all_of),
        _ => return Ok(all_of(as_terms(trigram::of_like_pattern(operand)))),
    };
    if threshold <= 0.0 {
        return Ok(Groups::new());
    }

    let terms = trigrams(operand)?;
    Ok(vec![Group { needed: trigram::common_min(terms.len(), threshold).max(1), ..Group::any(terms) }])
}
