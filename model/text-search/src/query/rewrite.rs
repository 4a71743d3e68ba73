//! `ts_rewrite`: replaces a part of a query by another.
//!
//! A chain of AND or of OR counts as a set, so `a & c` is found in `a & b & c`. The result has such sets in PostgreSQL's order.

use super::formats::NOT;
use super::tree::{Node, Operand, Operator, Query, Tree};
use crate::error::{Host, Result};
use std::cmp::{Ordering, Reverse};

#[derive(Clone)]
struct Term<'q> {
    shape: Shape<'q>,
    /// It has been put in, and is not searched.
    is_new: bool,
}

#[derive(Clone)]
enum Shape<'q> {
    Operand(&'q Operand),
    /// Without an operator it is NOT. The members are from right to left.
    Group(Option<Operator>, Vec<Term<'q>>),
}

fn code(operator: Option<Operator>) -> u8 {
    operator.map_or(NOT, Operator::code)
}

/// Ignores weights and prefixes.
fn compare(a: &Term<'_>, b: &Term<'_>) -> Ordering {
    match (&a.shape, &b.shape) {
        (Shape::Operand(a), Shape::Operand(b)) => (a.rank(), &a.lexeme).cmp(&(b.rank(), &b.lexeme)),
        (Shape::Group(..), Shape::Operand(_)) => Ordering::Less,
        (Shape::Operand(_), Shape::Group(..)) => Ordering::Greater,
        (Shape::Group(a, of_a), Shape::Group(b, of_b)) => {
            let distance =
                |operator| if let Some(Operator::Phrase(distance)) = operator { distance } else { 0 };
            let members = || of_a.iter().zip(of_b).map(|(a, b)| compare(a, b)).find(|order| order.is_ne());
            Reverse((code(*a), of_a.len()))
                .cmp(&Reverse((code(*b), of_b.len())))
                .then_with(|| members().unwrap_or_else(|| distance(*b).cmp(&distance(*a))))
        }
    }
}

impl<'q> Term<'q> {
    fn of(shape: Shape<'q>) -> Term<'q> {
        Term { shape, is_new: false }
    }

    /// With each operator as it is.
    fn plain(node: &'q Node) -> Term<'q> {
        Term::of(match node {
            Node::Operand(operand) => Shape::Operand(operand),
            Node::Not(inner) => Shape::Group(None, vec![Term::plain(inner)]),
            Node::Pair(operator, sides) => {
                Shape::Group(Some(*operator), sides.iter().rev().map(Term::plain).collect())
            }
        })
    }

    /// With chains as sorted sets.
    fn canonical(node: &'q Node) -> Term<'q> {
        let mut term = Term::plain(node);
        term.flatten();
        term.sort();
        term
    }

    fn flatten(&mut self) {
        let Shape::Group(operator, members) = &mut self.shape else { return };
        let is_chain = matches!(operator, Some(Operator::And | Operator::Or));
        let mut waiting: Vec<Term<'q>> = members.drain(..).rev().collect();
        while let Some(mut member) = waiting.pop() {
            match member.shape {
                Shape::Group(inner, own) if is_chain && inner == *operator => {
                    waiting.extend(own.into_iter().rev())
                }
                _ => {
                    member.flatten();
                    members.push(member);
                }
            }
        }
    }

    fn sort(&mut self) {
        let Shape::Group(operator, members) = &mut self.shape else { return };
        members.iter_mut().for_each(Term::sort);
        if !matches!(operator, Some(Operator::Phrase(_))) {
            members.sort_by(compare);
        }
    }

    fn query(&self) -> Result<Query> {
        match &self.shape {
            Shape::Operand(operand) => Ok(Query(Some(Tree::operand((*operand).clone())))),
            Shape::Group(None, members) => {
                members.first().map_or(Ok(Query(None)), |inner| inner.query()?.negated())
            }
            Shape::Group(Some(operator), members) => {
                // The first two make the innermost pair, and the others join it from the last on.
                let (innermost, others) = members.split_at(members.len().min(2));
                let mut all = innermost.iter().chain(others.iter().rev());
                all.try_fold(Query(None), |right, left| left.query()?.joined(*operator, right))
            }
        }
    }
}

struct Rule<'q> {
    target: Term<'q>,
    substitute: Option<Term<'q>>,
    /// What each use of the substitute counts for.
    steps: usize,
    host: &'q dyn Host,
}

impl<'q> Rule<'q> {
    fn substitute(&self) -> Result<Option<Term<'q>>> {
        self.host.spend(self.steps)?;
        Ok(self.substitute.clone())
    }

    /// `None`: nothing is left.
    fn apply(&self, mut term: Term<'q>) -> Result<Option<Term<'q>>> {
        self.host.spend(self.steps)?;
        if term.is_new {
            return Ok(Some(term));
        }
        if compare(&term, &self.target).is_eq() {
            return self.substitute();
        }
        self.replace_subset(&mut term)?;

        let Shape::Group(operator, members) = term.shape else { return Ok(Some(term)) };
        let kept = members.into_iter().filter_map(|member| self.apply(member).transpose());
        let mut kept = kept.collect::<Result<Vec<_>>>()?;
        Ok(match kept.len() {
            0 => None,
            1 if operator.is_some() => kept.pop(),
            _ => Some(Term::of(Shape::Group(operator, kept))),
        })
    }

    fn replace_subset(&self, term: &mut Term<'q>) -> Result<()> {
        let (Shape::Group(operator, members), Shape::Group(sought, wanted)) =
            (&mut term.shape, &self.target.shape)
        else {
            return Ok(());
        };
        if operator != sought || members.len() <= wanted.len() {
            return Ok(());
        }

        let mut wanted = wanted.iter().peekable();
        let is_wanted = |member| wanted.next_if(|next| compare(member, next).is_eq()).is_some();
        let mut found = members.iter().map(is_wanted).collect::<Vec<_>>().into_iter();
        if wanted.next().is_none() {
            members.retain(|_| found.next() != Some(true));
            members.extend(self.substitute()?);
            term.sort();
        }
        Ok(())
    }
}

impl Query {
    /// An empty substitute removes the target.
    ///
    /// # Errors
    /// `TooLarge`, `Interrupted`.
    pub fn rewritten(&self, target: &Query, substitute: &Query, host: &dyn Host) -> Result<Query> {
        let (Some(root), Some(sought)) = (self.root(), target.root()) else { return Ok(self.clone()) };
        let rule = Rule {
            target: Term::canonical(sought),
            substitute: substitute.root().map(|root| Term { is_new: true, ..Term::plain(root) }),
            steps: 16 * (target.node_count() + substitute.node_count()),
            host,
        };
        rule.apply(Term::canonical(root))?.map_or(Ok(Query(None)), |term| term.query())
    }
}
