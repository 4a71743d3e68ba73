//! Boolean expressions of `!`, `&`, `|` and parentheses, as the types `ltxtquery` and `query_int` have them.
//!
//! A query is a list in postfix order. Nothing here recurses, so a deep query needs no more stack than a flat one.

use datum::terms::{Groups, any_of};
use datum::{DatumError, budget};
use std::fmt::{self, Display};

/// The leaves of a query.
pub trait Operand<'a>: Display + Sized {
    /// The most operands and operators of one query, and its deepest nesting.
    const ITEMS_MAX: usize;
    /// The message for a query that exceeds `ITEMS_MAX`.
    const TOO_LARGE: &'static str;

    fn is_space(character: char) -> bool;

    /// Reads the operand at the start of `text`, and returns it with the rest.
    fn read(text: &'a str) -> Result<(Self, &'a str), DatumError>;
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Connective {
    Not,
    And,
    Or,
}

enum Item<O> {
    Operand(O),
    Connective(Connective),
}

/// Well-formed and not empty: each connective follows its operands.
pub struct Query<O>(Vec<Item<O>>);

pub fn syntax_error() -> DatumError {
    DatumError::SyntaxError("syntax error".into())
}

/// The state of the shunting-yard algorithm.
struct Parser<O> {
    output: Vec<Item<O>>,
    /// Connectives that wait for their last operand. `None` is an open parenthesis.
    pending: Vec<Option<Connective>>,
    depth: usize,
}

impl<O> Parser<O> {
    /// Moves the pending connectives that are complete to the output.
    fn reduce(&mut self, is_complete: impl Fn(Connective) -> bool) {
        while let Some(&Some(connective)) = self.pending.last()
            && is_complete(connective)
        {
            self.pending.pop();
            self.output.push(Item::Connective(connective));
        }
    }

    /// Takes a character that follows an operand. Says whether another operand must follow it.
    fn after_operand(&mut self, character: char) -> Result<bool, DatumError> {
        match character {
            '&' => {
                self.reduce(|connective| connective != Connective::Or);
                self.pending.push(Some(Connective::And));
            }
            '|' => {
                self.reduce(|_| true);
                self.pending.push(Some(Connective::Or));
            }
            ')' if self.depth > 0 => {
                self.reduce(|_| true);
                self.pending.pop();
                self.depth -= 1;
            }
            _ => return Err(syntax_error()),
        }
        Ok(character != ')')
    }
}

impl<'a, O: Operand<'a>> Query<O> {
    pub fn parse(text: &'a str) -> Result<Query<O>, DatumError> {
        let mut parser = Parser { output: Vec::new(), pending: Vec::new(), depth: 0 };
        let (mut rest, mut wants_operand) = (text, true);
        loop {
            budget::poll()?;
            let items = parser.output.len() + parser.pending.len() - parser.depth;
            if items.max(parser.depth) > O::ITEMS_MAX {
                return Err(DatumError::ProgramLimitExceeded(O::TOO_LARGE.into()));
            }

            rest = rest.trim_start_matches(O::is_space);
            let mut characters = rest.chars();
            match (wants_operand, characters.next()) {
                (true, Some('!')) => parser.pending.push(Some(Connective::Not)),
                (true, Some('(')) => {
                    parser.pending.push(None);
                    parser.depth += 1;
                }
                (true, _) => {
                    let (operand, after) = O::read(rest)?;
                    parser.output.push(Item::Operand(operand));
                    (characters, wants_operand) = (after.chars(), false);
                }
                (false, Some(character)) => wants_operand = parser.after_operand(character)?,
                (false, None) if parser.depth > 0 => return Err(syntax_error()),
                (false, None) => break,
            }
            rest = characters.as_str();
        }

        parser.reduce(|_| true);
        Ok(Query(parser.output))
    }
}

impl<O> Query<O> {
    /// Computes a result from the leaves upwards.
    fn fold<V: Default>(
        &self,
        mut leaf: impl FnMut(&O) -> Result<V, DatumError>,
        not: impl Fn(V) -> V,
        mut pair: impl FnMut(Connective, V, V) -> Result<V, DatumError>,
    ) -> Result<V, DatumError> {
        let mut stack: Vec<V> = Vec::new();
        for item in &self.0 {
            let value = match item {
                Item::Operand(operand) => leaf(operand)?,
                Item::Connective(Connective::Not) => not(stack.pop().unwrap_or_default()),
                Item::Connective(connective) => {
                    let right = stack.pop().unwrap_or_default();
                    pair(*connective, stack.pop().unwrap_or_default(), right)?
                }
            };
            stack.push(value);
        }
        Ok(stack.pop().unwrap_or_default())
    }

    /// Whether the query is true, given the truth of each operand.
    pub fn evaluate(&self, test: impl FnMut(&O) -> Result<bool, DatumError>) -> Result<bool, DatumError> {
        let pair =
            |connective, a: bool, b: bool| Ok(if connective == Connective::And { a && b } else { a || b });
        self.fold(test, |truth| !truth, pair)
    }

    /// The terms that a matching value must have, given those for each operand. Negations are left to the filter.
    pub fn search(&self, of_operand: impl Fn(&O) -> Groups) -> Result<Groups, DatumError> {
        // Each intermediate result is a list of alternatives, so that a chain of `|` is united only once.
        let united = |alternatives: Vec<Groups>| -> Result<Groups, DatumError> {
            if alternatives.len() > 1 {
                let groups = alternatives.iter().flatten();
                budget::spend(groups.map(|group| 64 * (group.terms.len() + group.ranges.len())).sum())?;
            }
            Ok(any_of(alternatives))
        };
        let pair = |connective, left: Vec<Groups>, right: Vec<Groups>| match connective {
            Connective::And => Ok(vec![joined(united(left)?, united(right)?)]),
            _ => Ok(joined(left, right)),
        };
        united(self.fold(|operand| Ok(vec![of_operand(operand)]), |_| vec![Groups::new()], pair)?)
    }

    /// For each item, the position of the first item of its subexpression.
    fn starts(&self) -> Vec<usize> {
        let mut starts: Vec<usize> = Vec::with_capacity(self.0.len());
        for (at, item) in self.0.iter().enumerate() {
            starts.push(match item {
                Item::Operand(_) => at,
                Item::Connective(Connective::Not) => starts[at - 1],
                Item::Connective(_) => starts[starts[at - 1] - 1],
            });
        }
        starts
    }
}

/// Appends the shorter list to the longer one.
fn joined<V>(a: Vec<V>, b: Vec<V>) -> Vec<V> {
    let (mut longer, shorter) = if a.len() < b.len() { (b, a) } else { (a, b) };
    longer.extend(shorter);
    longer
}

/// PostgreSQL's form, which has parentheses around every inner `|` and after `!`, unless an operand follows that.
impl<O: Display> Display for Query<O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        enum Step {
            Text(&'static str),
            Item(usize),
        }
        // Steps are taken from the end.
        let push = |steps: &mut Vec<Step>, at: usize, parent: Connective| match self.0[at] {
            Item::Connective(own) if own == Connective::Or || parent == Connective::Not => {
                steps.extend([Step::Text(" )"), Step::Item(at), Step::Text("( ")]);
            }
            _ => steps.push(Step::Item(at)),
        };

        let starts = self.starts();
        let mut steps = vec![Step::Item(self.0.len() - 1)];
        while let Some(step) = steps.pop() {
            match step {
                Step::Text(text) => f.write_str(text)?,
                Step::Item(at) => match &self.0[at] {
                    Item::Operand(operand) => write!(f, "{operand}")?,
                    Item::Connective(Connective::Not) => {
                        f.write_str("!")?;
                        push(&mut steps, at - 1, Connective::Not);
                    }
                    Item::Connective(connective) => {
                        push(&mut steps, at - 1, *connective);
                        steps.push(Step::Text(if *connective == Connective::And { " & " } else { " | " }));
                        push(&mut steps, starts[at - 1] - 1, *connective);
                    }
                },
            }
        }
        Ok(())
    }
}
