//! The share of rows that conditions let through. Conditions count as independent, except the bounds of one column.

use super::profile::{ColumnProfile, DISTINCT, Origin, Profile};
use crate::eval::eval;
use crate::scalar::{RowComparison, Scalar};
use datum::{Datum, EvalContext, TypeId};

/// Guesses for values that are not known when the plan is made.
const OPEN_RANGE: f64 = 1.0 / 3.0;
const CLOSED_RANGE: f64 = 0.005;
const OTHER: f64 = 0.25;
const PATTERN: f64 = 0.05;
/// Applications search arrays and documents for what few rows have.
const CONTAINED: f64 = 0.005;
const ARRAY_ELEMENTS: f64 = 10.0;
/// A bound on an aggregate usually picks the exceptional groups.
const AGGREGATE_RANGE: f64 = 0.05;
/// Elements of a longer list are not looked at one by one.
const LISTED_MAX: usize = 32;

/// Functions that are cheap enough to be tried on the values in a column's statistics.
const TRIED: [&str; 9] =
    ["extract", "left", "length", "lower", "right", "starts_with", "substr", "substring", "upper"];

/// A value, and whether it belongs to the range that it bounds.
pub type Bound<'a> = Option<(&'a Scalar, bool)>;

impl ColumnProfile {
    fn not_null(&self) -> f64 {
        1.0 - self.null_fraction
    }

    pub fn equal(&self, value: &Scalar) -> f64 {
        value.as_const().map_or(self.not_null() / self.domain, |value| self.equal_to(value))
    }

    fn equal_to(&self, value: &Datum) -> f64 {
        match self.values() {
            _ if value.is_null() => 0.0,
            Some(values) => values.equal(value),
            None => self.not_null() / self.domain,
        }
    }

    pub fn listed(&self, list: &[Scalar]) -> f64 {
        if list.len() > LISTED_MAX {
            return self.any_of(list.len() as f64);
        }
        list.iter().map(|value| self.equal(value)).sum::<f64>().min(self.not_null())
    }

    pub fn in_array(&self, array: &Scalar) -> f64 {
        match array.as_const() {
            Some(Datum::Array(array)) if array.values.len() <= LISTED_MAX => {
                array.values.iter().map(|value| self.equal_to(value)).sum::<f64>().min(self.not_null())
            }
            _ => self.any_of(elements(array)),
        }
    }

    fn any_of(&self, values: f64) -> f64 {
        self.not_null() * (values / self.domain).min(1.0)
    }

    pub fn range(&self, low: Bound<'_>, high: Bound<'_>) -> f64 {
        let known = |bound: Bound<'_>| match bound {
            Some((value, is_inclusive)) => Some(Some((approximate_value(value)?, is_inclusive))),
            None => Some(None),
        };
        let guess = match (low, high) {
            (None, None) => return self.not_null(),
            (Some(_), Some(_)) => CLOSED_RANGE.max(1.0 / self.domain),
            _ if matches!(self.origin, Origin::Aggregate) => AGGREGATE_RANGE,
            _ => OPEN_RANGE,
        };
        let share = self.values().and_then(|values| {
            let bounds = [known(low)?, known(high)?];
            let [low, high] = bounds.each_ref().map(|bound| bound.as_ref().map(|bound| (&bound.0, bound.1)));
            values.range(low, high)
        });
        share.unwrap_or(guess)
    }
}

/// A constant, or a date or timestamp literal that is read at execution although only the session's time zone can change it.
fn approximate_value(value: &Scalar) -> Option<Datum> {
    let Scalar::CastViaText { arg, ty } = value else { return value.as_const().cloned() };
    let text = arg.as_const()?.as_str()?.trim().to_ascii_lowercase();
    let starts_with_year = text.bytes().take_while(u8::is_ascii_digit).count() >= 4;
    let is_fixed = matches!(ty.id, TypeId::DATE | TypeId::TIMESTAMP | TypeId::TIMESTAMPTZ)
        && (starts_with_year || text.ends_with("infinity"));
    is_fixed.then(|| eval(value, &[], &[], &[], &EvalContext::default()).ok())?
}

/// The length of an array value.
pub fn elements(array: &Scalar) -> f64 {
    match (array.as_const(), array) {
        (Some(Datum::Array(array)), _) => array.values.len() as f64,
        (_, Scalar::Array { items, .. }) => items.len() as f64,
        _ => ARRAY_ELEMENTS,
    }
}

/// What conditions do to rows.
struct Effect {
    share: f64,
    /// Columns with the number of values that they keep.
    narrowed: Vec<(usize, f64)>,
    /// Columns that keep exactly one.
    pinned: Vec<usize>,
}

pub fn selectivity(conditions: &[&Scalar], rows: &Profile) -> f64 {
    effect(conditions, rows).share
}

impl Profile {
    /// Keeps the rows that pass a condition.
    pub fn filter(&mut self, condition: &Scalar) {
        let Effect { share, narrowed, pinned } = effect(&[condition], self);
        self.is_single |= self.key_domain(&pinned).is_some();
        self.resize(if self.is_single { 1.0 } else { self.rows * share });
        narrowed.into_iter().for_each(|(id, values)| self.narrow(id, values));
    }
}

fn effect(conditions: &[&Scalar], rows: &Profile) -> Effect {
    let mut effect = Effect { share: 1.0, narrowed: Vec::new(), pinned: Vec::new() };
    let mut ranges: Vec<(usize, Bound<'_>, Bound<'_>)> = Vec::new();
    let mut pending: Vec<&Scalar> = conditions.iter().rev().copied().collect();
    while let Some(condition) = pending.pop() {
        if let Scalar::And(args) = condition {
            pending.extend(args.iter().rev());
            continue;
        }
        match comparison(condition, rows) {
            Some((id, name @ ("<" | "<=" | ">" | ">="), value)) => {
                let at = ranges.iter().position(|range| range.0 == id).unwrap_or(ranges.len());
                if at == ranges.len() {
                    ranges.push((id, None, None));
                }
                let (_, low, high) = &mut ranges[at];
                let bound = if name.starts_with('>') { low } else { high };
                bound.get_or_insert((value, name.ends_with('=')));
                continue;
            }
            Some((id, "=", value)) if !rows.is_named_by(value) => {
                if effect.pinned.contains(&id) {
                    continue;
                }
                effect.pinned.push(id);
                effect.narrowed.push((id, 1.0));
            }
            _ => {}
        }
        if let Scalar::InList { operator, all: false, arg, list } = condition
            && operator.name == "="
        {
            effect.narrowed.extend(rows.column(arg).map(|(id, _)| (id, list.len() as f64)));
        }
        effect.share *= single(condition, rows).clamp(0.0, 1.0);
    }

    for (id, low, high) in ranges {
        let column = &rows.columns[&id];
        let share = column.range(low, high).clamp(0.0, 1.0);
        effect.share *= share;
        effect.narrowed.push((id, column.domain * share));
    }
    effect
}

/// A column, an operator as seen from it, and the other operand.
fn comparison<'a>(condition: &'a Scalar, rows: &Profile) -> Option<(usize, &'static str, &'a Scalar)> {
    let (name, left, right) = match condition {
        Scalar::Operator { operator, args, .. } if args.len() == 2 => (operator.name, &args[0], &args[1]),
        // The first fields decide an order for most rows.
        Scalar::RowCompare { comparison, left, right, .. } if comparison.is_order() => {
            let is_less = matches!(comparison, RowComparison::Less | RowComparison::LessEqual);
            (if is_less { "<=" } else { ">=" }, left.first()?, right.first()?)
        }
        _ => return None,
    };
    if let Some((id, _)) = rows.column(left) {
        return Some((id, name, right));
    }
    let name = match name {
        "<" => ">",
        "<=" => ">=",
        ">" => "<",
        ">=" => "<=",
        name @ ("=" | "<>") => name,
        _ => return None,
    };
    Some((rows.column(right)?.0, name, left))
}

/// One condition that is neither a conjunction nor a bound of a column.
fn single(condition: &Scalar, rows: &Profile) -> f64 {
    let of = |inner: &Scalar| selectivity(&[inner], rows);
    match condition {
        Scalar::Const { value, .. } => f64::from(value.as_bool() == Some(true)),
        // It decides for all rows alike, and the plan has to serve the case in which they pass.
        _ if !rows.is_named_by(condition) => 1.0,
        Scalar::Or(args) => 1.0 - args.iter().map(|arg| 1.0 - of(arg)).product::<f64>(),
        Scalar::Not(arg) => 1.0 - of(arg),
        Scalar::Column { index, .. } => rows.columns[index].equal_to(&Datum::Bool(true)),
        Scalar::IsNull { arg, negated } => negate(rows.of_expression(arg).null_fraction, *negated),
        Scalar::IsBool { arg, value: Some(value), negated } => negate(negate(of(arg), !value), *negated),
        Scalar::IsDistinct { left, right, negated, .. } => negate(equality(left, right, rows), !negated),
        Scalar::InList { operator, all, arg, list } => {
            let by_sample = if rows.column(arg).is_none() { tried(condition, OTHER, rows) } else { None };
            let column = compared(arg, rows);
            by_sample.unwrap_or_else(|| quantified(operator.name, *all, &column, column.listed(list)))
        }
        Scalar::Quantified { operator, all, arg, array } => {
            let column = compared(arg, rows);
            quantified(operator.name, *all, &column, column.in_array(array))
        }
        Scalar::Operator { operator, args, .. } if args.len() == 2 => {
            binary(condition, operator.name, (&args[0], &args[1]), rows)
        }
        _ => tried(condition, OTHER, rows).unwrap_or(OTHER),
    }
}

fn binary(condition: &Scalar, name: &str, (left, right): (&Scalar, &Scalar), rows: &Profile) -> f64 {
    let guess = match name {
        "=" | "<>" => {
            let equal = equality(left, right, rows);
            match comparison(condition, rows) {
                Some((id, ..)) if name == "<>" => return rows.columns[&id].not_null() - equal,
                Some(_) => return equal,
                None => negate(equal, name == "<>"),
            }
        }
        "<" | "<=" | ">" | ">=" => OPEN_RANGE,
        "~~" | "~~*" | "~" | "~*" | "^@" => pattern(right),
        "!~~" | "!~~*" | "!~" | "!~*" => 1.0 - pattern(right),
        "@>" | "<@" | "&&" | "?" | "?|" | "?&" | "@?" | "@@" => CONTAINED,
        _ => PATTERN,
    };
    tried(condition, guess, rows).unwrap_or(guess)
}

/// A pattern lets fewer rows through for each character that it fixes.
fn pattern(pattern: &Scalar) -> f64 {
    let Some(text) = pattern.as_const().and_then(Datum::as_str) else { return PATTERN };
    let fixed = text.chars().filter(|c| c.is_alphanumeric()).take(10).count();
    0.5f64.powi(fixed as i32)
}

fn equality(left: &Scalar, right: &Scalar, rows: &Profile) -> f64 {
    match (rows.is_named_by(left), rows.is_named_by(right)) {
        (true, true) => {
            let (a, b) = (rows.of_expression(left), rows.of_expression(right));
            a.not_null() * b.not_null() / a.domain.max(b.domain)
        }
        (true, false) => compared(left, rows).equal(right),
        (false, _) => compared(right, rows).equal(left),
    }
}

/// What is compared with values. An expression may have far fewer than its columns.
fn compared(expr: &Scalar, rows: &Profile) -> ColumnProfile {
    let column = rows.of_expression(expr);
    let domain = if rows.column(expr).is_some() { column.domain } else { column.domain.min(DISTINCT) };
    ColumnProfile { domain, ..column }
}

fn quantified(name: &str, all: bool, column: &ColumnProfile, listed: f64) -> f64 {
    match (name, all) {
        ("=", false) => listed,
        ("<>", true) => column.not_null() - listed,
        _ => OTHER,
    }
}

fn negate(share: f64, negated: bool) -> f64 {
    if negated { 1.0 - share } else { share }
}

/// Evaluates a cheap condition over one column for the values in that column's statistics.
fn tried(condition: &Scalar, guess: f64, rows: &Profile) -> Option<f64> {
    let mut named = None;
    let is_unfit = condition.any(&mut |part| match part {
        Scalar::Column { index, ty } => *named.get_or_insert((*index, ty.id)) != (*index, ty.id),
        Scalar::Call { function, .. } => !TRIED.contains(&function.name),
        // A regular expression may take any time.
        Scalar::Operator { operator, .. } => {
            !matches!(operator.name, "=" | "<>" | "<" | "<=" | ">" | ">=" | "%" | "~~" | "!~~" | "~~*" | "^@")
        }
        Scalar::InList { list, .. } => list.len() > LISTED_MAX,
        Scalar::Const { .. } | Scalar::Relabel { .. } | Scalar::Cast { .. } => false,
        _ => true,
    });
    let (id, ty) = named.filter(|_| !is_unfit)?;
    let values = rows.columns.get(&id)?.values().filter(|values| values.ty == ty)?;

    let mut test = condition.clone();
    test.transform(&mut |part| {
        if let Scalar::Column { index, .. } = part {
            *index = 0;
        }
    });
    let context = EvalContext::default();
    values
        .passing(guess, &|value| eval(&test, std::slice::from_ref(value), &[], &[], &context).ok()?.as_bool())
}
