//! IN and NOT IN over a list or an array that is the same for all rows.

use super::compare::{Comparison, Order};
use super::text::unpadded;
use super::values::{Values, Vector, int_parts};
use datafusion_common::HashSet;
use datum::numeric::Small;
use datum::{Datum, Operator};
use planner::{Env, Scalar, eval_in};
use std::borrow::Borrow;
use std::hash::Hash;
use std::sync::OnceLock;

/// A longer list is hashed.
const LINEAR_ITEMS_MAX: usize = 8;

pub(super) struct Membership {
    order: Order,
    /// The result for a member: false for NOT IN.
    found: bool,
    /// The items, if they are literals and so the same for every batch.
    literals: OnceLock<Items>,
}

struct Items {
    members: Members,
    has_null: bool,
}

enum Members {
    Int(Set<i64>),
    Numeric(Set<Small>),
    Text(Set<String>),
}

enum Set<T> {
    Linear(Vec<T>),
    Hashed(HashSet<T>),
}

impl<T: Hash + Eq> Set<T> {
    fn of(items: &[Datum], member: impl Fn(&Datum) -> Option<T>) -> Option<Set<T>> {
        let members = items.iter().filter(|item| !item.is_null()).map(member);
        match items.len() {
            ..=LINEAR_ITEMS_MAX => members.collect::<Option<_>>().map(Set::Linear),
            _ => members.collect::<Option<_>>().map(Set::Hashed),
        }
    }

    #[inline]
    fn contains<Q: Hash + Eq + ?Sized>(&self, value: &Q) -> bool
    where
        T: Borrow<Q>,
    {
        match self {
            Set::Linear(members) => members.iter().any(|member| member.borrow() == value),
            Set::Hashed(members) => members.contains(value),
        }
    }
}

impl Membership {
    /// The kernel of `= ANY` and of `<> ALL`.
    pub fn of(operator: &Operator, all: bool) -> Option<Membership> {
        let order = Comparison::of(operator)?.order;
        let applies = operator.name == if all { "<>" } else { "=" };
        applies.then(|| Membership { order, found: !all, literals: OnceLock::new() })
    }

    /// `test` is the `InList` or `Quantified` whose left side has the values `arg`.
    pub fn apply<'a>(&self, test: &Scalar, arg: &Vector<'_>, env: &Env<'_>) -> Option<Vector<'a>> {
        let computed;
        let items = match self.literals.get() {
            Some(items) => items,
            None if test.children()[1..].iter().all(|item| item.as_const().is_some()) => {
                let items = self.items(test, env)?;
                self.literals.get_or_init(|| items)
            }
            None => {
                computed = self.items(test, env)?;
                &computed
            }
        };

        let is_member: Vec<bool> = match (&items.members, &arg.values) {
            (Members::Int(set), Values::Int(_, values)) => values.iter().map(|v| set.contains(v)).collect(),
            (Members::Numeric(set), Values::Numeric(values)) => {
                values.iter().map(|v| set.contains(&v.trim_scale())).collect()
            }
            (Members::Text(set), _) => arg.texts()?.iter().map(|v| set.contains(self.compared(v))).collect(),
            _ => return None,
        };

        let is_unknown = |(row, is_member): (usize, &bool)| arg.is_null(row) || !is_member;
        let nulls = match items.has_null {
            true => Some(is_member.iter().enumerate().map(is_unknown).collect()),
            false => arg.nulls.clone(),
        };
        let results = is_member.into_iter().map(|is_member| is_member == self.found).collect();
        Some(Vector { values: Values::Bool(results), nulls })
    }

    fn items(&self, test: &Scalar, env: &Env<'_>) -> Option<Items> {
        let value = |scalar: &Scalar| eval_in(scalar, &[], env).ok();
        let items: Vec<Datum> = match test {
            Scalar::InList { list, .. } => list.iter().map(value).collect::<Option<_>>()?,
            Scalar::Quantified { array, .. } => match value(array)? {
                Datum::Array(array) => array.values.clone(),
                _ => return None,
            },
            _ => return None,
        };
        // Without items, even NULL has a result.
        if items.is_empty() {
            return None;
        }

        let members = match self.order {
            Order::Int => Members::Int(Set::of(&items, |item| Some(int_parts(item)?.1))?),
            Order::Numeric => Members::Numeric(Set::of(&items, |item| match item {
                Datum::Numeric(numeric) => Small::of(numeric).map(Small::trim_scale),
                _ => None,
            })?),
            Order::Text | Order::Bpchar => {
                Members::Text(Set::of(&items, |item| Some(self.compared(item.as_str()?).to_owned()))?)
            }
            Order::Moment | Order::Float => return None,
        };
        Some(Items { members, has_null: items.iter().any(Datum::is_null) })
    }

    #[inline]
    fn compared<'t>(&self, text: &'t str) -> &'t str {
        if self.order == Order::Bpchar { unpadded(text) } else { text }
    }
}
