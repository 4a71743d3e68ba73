//! Finds in conditions the values that keys of a computed table must have. The conditions stay where they are, so a search may
//! bring more rows than they pass.

use super::is_volatile;
use super::split_or::{branches, conjuncts};
use crate::eval::eval;
use crate::plan::{Pin, Probe, ProbeKind, Search, Sought, VirtualScan};
use crate::scalar::Scalar;
use datum::function::Volatility;
use datum::pattern::like;
use datum::{Datum, EvalContext, Operator, TypeId};

/// The side of a condition whose rows are searched.
pub(super) struct Searched<'a> {
    /// Whether a column is one of its own.
    pub has: &'a dyn Fn(usize) -> bool,
    /// What a probe calls one of them; `None`: it is no key.
    pub key: &'a dyn Fn(usize) -> Option<usize>,
}

impl Searched<'_> {
    /// One for each conjunct that confines keys.
    pub fn searches(&self, condition: &Scalar) -> Vec<Search> {
        conjuncts(condition).into_iter().filter_map(|part| self.search(part)).collect()
    }

    fn search(&self, condition: &Scalar) -> Option<Search> {
        if let Some(branches) = branches(condition) {
            let of_branch = |branch: &Vec<&Scalar>| Some(branch.iter().find_map(|part| self.search(part))?.0);
            return Some(Search(branches.iter().map(of_branch).collect::<Option<Vec<_>>>()?.concat()));
        }

        let probes = match condition {
            Scalar::Operator { operator, args, .. } => {
                let [left, right] = &args[..] else { return None };
                let kind = kind_of(operator)?;
                let turned = || self.probe(right, kind, left).filter(|_| kind == ProbeKind::Equal);
                vec![self.probe(left, kind, right).or_else(turned)?]
            }
            Scalar::InList { operator, all: false, arg, list } => {
                let kind = kind_of(operator)?;
                list.iter().map(|value| self.probe(arg, kind, value)).collect::<Option<_>>()?
            }
            Scalar::Quantified { operator, all: false, arg, array } => {
                vec![self.probe(arg, kind_of(operator)?, array)?]
            }
            _ => return None,
        };
        Some(Search(probes))
    }

    fn probe(&self, subject: &Scalar, kind: ProbeKind, value: &Scalar) -> Option<Probe> {
        let column = shown_column(subject).filter(|column| (self.has)(*column)).and_then(self.key)?;
        let is_own =
            value.any(&mut |part| matches!(part, Scalar::Column { index, .. } if (self.has)(*index)));
        (!is_own && !is_volatile(value)).then(|| Probe { column, kind, value: value.clone() })
    }
}

fn is_number(ty: TypeId) -> bool {
    matches!(ty, TypeId::OID | TypeId::INT8) || ty.is_reg()
}

fn is_name(ty: TypeId) -> bool {
    matches!(ty, TypeId::NAME | TypeId::TEXT | TypeId::VARCHAR)
}

/// Only types count whose equal values have the same bytes. A collation that says otherwise has made the operands sort keys.
fn kind_of(operator: &Operator) -> Option<ProbeKind> {
    let both = |test: fn(TypeId) -> bool| operator.left.is_some_and(test) && test(operator.right);
    match operator.name {
        "=" if both(|ty| is_number(ty) || ty == TypeId::INT4)
            || both(is_name)
            || both(|ty| ty == TypeId::CHAR) =>
        {
            Some(ProbeKind::Equal)
        }
        "~~" if both(is_name) => Some(ProbeKind::Like),
        "~" if both(is_name) => Some(ProbeKind::Regex),
        _ => None,
    }
}

/// The column whose OID or name an expression shows, perhaps as another type.
pub(super) fn shown_column(value: &Scalar) -> Option<usize> {
    match value {
        Scalar::Column { index, .. } => Some(*index),
        Scalar::Relabel { arg, ty } | Scalar::Cast { arg, ty, .. } => {
            let from = arg.ty().id;
            // A cast to `name` may cut a text short, and one from `bigint` may fail.
            let is_kept = is_number(from) && from != TypeId::INT8 && is_number(ty.id)
                || is_name(from)
                    && is_name(ty.id)
                    && (ty.id != TypeId::NAME || from == ty.id)
                    && ty.typmod < 0;
            shown_column(arg).filter(|_| is_kept)
        }
        _ => None,
    }
}

/// The searches in the filter of a scan whose columns still go by their identities.
pub(super) fn unnumbered_searches(scan: &VirtualScan, filter: &Scalar) -> Vec<Search> {
    let has = |id: usize| scan.fetch_ids.contains(&id);
    Searched { has: &has, key: &|id| Some(scan.key_of(id)?.column) }.searches(filter)
}

/// The searches in the filter of a scan of a finished plan.
pub fn searches(scan: &VirtualScan) -> Vec<Search> {
    let key = |at: usize| Some(scan.key(*scan.fetch.get(at)?)?.column);
    scan.filter
        .as_ref()
        .map_or_else(Vec::new, |filter| Searched { has: &|_| true, key: &key }.searches(filter))
}

/// Whether constants and parameters alone decide a search.
pub(super) fn is_early(search: &Search) -> bool {
    let needs_more = |part: &Scalar| match part {
        Scalar::Const { .. } | Scalar::Param { .. } | Scalar::Relabel { .. } | Scalar::Array { .. } => false,
        Scalar::Cast { cast, .. } | Scalar::CastArray { cast, .. } => {
            cast.volatility != Volatility::Immutable
        }
        _ => true,
    };
    !search.0.iter().any(|probe| probe.value.any(&mut |part| needs_more(part)))
}

/// The values of a search. `None`: one of them cannot be computed, or rules out no row.
pub fn pin(search: &Search, mut value_of: impl FnMut(&Scalar) -> Option<Datum>) -> Option<Pin> {
    let mut pin = Pin { values: Default::default(), is_early: is_early(search) };
    for probe in &search.0 {
        let value = value_of(&probe.value)?;
        let values = match &value {
            Datum::Array(array) => &array.values[..],
            one => std::slice::from_ref(one),
        };
        for value in values.iter().filter(|value| !value.is_null()) {
            pin.values.insert((probe.column, sought(probe.kind, value)?));
        }
    }
    Some(pin)
}

/// The values of searches that constants and parameters decide.
pub fn early_pins(searches: &[Search], parameters: &[Datum]) -> Vec<Pin> {
    let ctx = EvalContext::default();
    searches
        .iter()
        .filter_map(|search| pin(search, |value| eval(value, &[], parameters, &[], &ctx).ok()))
        .collect()
}

fn sought(kind: ProbeKind, value: &Datum) -> Option<Sought> {
    let (start, is_whole) = match (kind, value) {
        (ProbeKind::Equal, Datum::Char(letter)) => return Some(Sought::Letter(*letter)),
        (ProbeKind::Equal, Datum::Text(name)) => return Some(Sought::Name(name.clone())),
        (ProbeKind::Equal, number) => return u32::try_from(number.as_i64()?).ok().map(Sought::Oid),
        (ProbeKind::Like, pattern) => like::prefix(pattern.as_str()?),
        (ProbeKind::Regex, pattern) => regex_start(datum::pattern::ascii::unmarked(pattern.as_str()?).0),
    };
    match is_whole {
        true => Some(Sought::Name(start.into())),
        false => (!start.is_empty()).then(|| Sought::Prefix(start.into())),
    }
}

/// What all texts that match a regular expression begin with, and whether nothing may follow. It knows the forms that psql makes of a
/// pattern: `^(orders)$` and `^(order.*)$`.
fn regex_start(pattern: &str) -> (String, bool) {
    let nothing = (String::new(), false);
    let Some(rest) = pattern.strip_prefix('^').filter(|rest| !rest.contains('|')) else { return nothing };
    let (body, is_closed) = match rest.strip_prefix('(').and_then(|rest| rest.strip_suffix(")$")) {
        Some(inner) if inner.contains(['(', ')']) => return nothing,
        Some(inner) => (inner, true),
        None => (rest, false),
    };

    let (mut start, mut chars) = (String::new(), body.chars());
    while let Some(c) = chars.next() {
        match c {
            '\\' => match chars.next() {
                Some(escaped) if escaped.is_ascii_punctuation() => start.push(escaped),
                _ => return (start, false),
            },
            // These may take the last character back.
            '*' | '?' | '{' => {
                start.pop();
                return (start, false);
            }
            '$' => return (start, chars.as_str().is_empty()),
            // A comment in parentheses may stand between a character and what repeats it.
            '(' => return nothing,
            '.' | '+' | '[' | ')' | '^' => return (start, false),
            c => start.push(c),
        }
    }
    (start, is_closed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_regular_expression_gives_no_more_than_all_its_matches_begin_with() {
        for (pattern, start, is_whole) in [
            ("^(orders)$", "orders", true),
            ("^orders$", "orders", true),
            ("^(a\\$b c)$", "a$b c", true),
            ("^(order.*)$", "order", false),
            ("^orders", "orders", false),
            ("^orders?", "order", false),
            ("^ab{0,2}", "a", false),
            ("^ab+", "ab", false),
            ("^a\\d", "a", false),
            ("^(a|b)$", "", false),
            ("^(a)?(b)$", "", false),
            ("^(ab)*", "", false),
            ("^ab(?#note)*", "", false),
            ("^(?:a)$", "", false),
            ("orders$", "", false),
        ] {
            assert_eq!(regex_start(pattern), (start.to_owned(), is_whole), "{pattern}");
        }
    }
}
