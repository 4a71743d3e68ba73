//! The predicates of a path, in three-valued logic.

use super::item::{Item, Stop};
use super::run::{Run, Scope};
use super::syntax::{Comparison, Expr, Predicate};
use crate::json::Kind;
use crate::jsonb::compare::compare_values;
use std::cmp::Ordering;

/// `None` is unknown.
type Truth = Option<bool>;

impl<'a> Run<'a> {
    /// What does not fit the document is unknown.
    pub(super) fn predicate(&mut self, predicate: &'a Predicate, scope: &Scope<'a>) -> Result<Truth, Stop> {
        self.spend(0)?;
        let truth = match predicate {
            Predicate::And(both) => self.connected(both, false, scope),
            Predicate::Or(both) => self.connected(both, true, scope),
            Predicate::Not(inner) => Ok(self.predicate(inner, scope)?.map(|truth| !truth)),
            Predicate::IsUnknown(inner) => Ok(Some(self.predicate(inner, scope)?.is_none())),
            Predicate::Exists(expr) => self.exists(expr, scope).map(Some),
            Predicate::Compare(comparison, left, right) => self.compare(*comparison, left, right, scope),
            Predicate::StartsWith(text, prefix) => self.starts_with(text, prefix, scope),
            Predicate::LikeRegex { text, engine, .. } => {
                self.of_any_text(text, scope, |text| engine.is_match(text).map(Some).map_err(Stop::Failed))
            }
        };
        if let Err(Stop::Unfit(_)) = truth { Ok(None) } else { truth }
    }

    /// `decisive` is the truth of one operand that makes the other irrelevant.
    fn connected(
        &mut self,
        both: &'a [Predicate; 2],
        decisive: bool,
        scope: &Scope<'a>,
    ) -> Result<Truth, Stop> {
        let left = self.predicate(&both[0], scope)?;
        if left == Some(decisive) {
            return Ok(left);
        }
        let right = self.predicate(&both[1], scope)?;
        Ok(if right == Some(!decisive) { left } else { right })
    }

    /// Whether a test holds for any case. In lax mode true outweighs unknown, and in strict mode unknown outweighs true.
    fn of_any<T>(
        &mut self,
        cases: impl Iterator<Item = T>,
        mut test: impl FnMut(&mut Self, T) -> Result<Truth, Stop>,
    ) -> Result<Truth, Stop> {
        let decisive = self.is_lax.then_some(true);
        let mut so_far = Some(false);
        for case in cases {
            match test(self, case)? {
                truth if truth == decisive => return Ok(truth),
                Some(false) => {}
                truth => so_far = truth,
            }
        }
        Ok(so_far)
    }

    fn of_any_text(
        &mut self,
        texts: &'a Expr,
        scope: &Scope<'a>,
        test: impl Fn(&str) -> Result<Truth, Stop>,
    ) -> Result<Truth, Stop> {
        let items = self.operand(texts, scope)?;
        self.of_any(items.iter().map(Item::as_str), |run, text| {
            run.spend(text.map_or(0, str::len))?;
            text.map_or(Ok(None), &test)
        })
    }

    fn starts_with(&mut self, texts: &'a Expr, prefix: &'a Expr, scope: &Scope<'a>) -> Result<Truth, Stop> {
        let prefix = self.sequence(prefix, scope)?;
        let prefix = prefix.first().and_then(Item::as_str);
        self.of_any_text(texts, scope, |text| Ok(prefix.map(|prefix| text.starts_with(prefix))))
    }

    fn compare(
        &mut self,
        comparison: Comparison,
        left: &'a Expr,
        right: &'a Expr,
        scope: &Scope<'a>,
    ) -> Result<Truth, Stop> {
        let (left, right) = (self.operand(left, scope)?, self.operand(right, scope)?);
        let pairs = left.iter().flat_map(|a| right.iter().map(move |b| (a, b)));
        self.of_any(pairs, |run, (a, b)| {
            // Null differs from all else, but is neither less nor greater.
            if a.is(Kind::Null) != b.is(Kind::Null) {
                return run.spend(0).map(|()| Some(comparison == Comparison::NotEqual));
            }
            Ok(run.order(a, b)?.map(|order| match comparison {
                Comparison::Equal => order.is_eq(),
                Comparison::NotEqual => order.is_ne(),
                Comparison::Less => order.is_lt(),
                Comparison::LessEqual => order.is_le(),
                Comparison::Greater => order.is_gt(),
                Comparison::GreaterEqual => order.is_ge(),
            }))
        })
    }

    /// Only scalars of one kind have an order.
    fn order(&mut self, a: &Item<'_>, b: &Item<'_>) -> Result<Option<Ordering>, Stop> {
        self.spend(0)?;
        if let (Item::Moment(a), Item::Moment(b)) = (a, b) {
            return a.compare(*b, self.query.session).map_err(Stop::Failed);
        }
        let Some((a, b)) =
            a.node().zip(b.node()).filter(|(a, b)| a.kind() == b.kind() && a.kind().is_scalar())
        else {
            return Ok(None);
        };
        self.spend(a.size().max(b.size()))?;
        Ok(Some(compare_values(a, b)))
    }
}
