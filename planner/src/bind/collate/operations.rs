//! Gives operators and functions of text the form that obeys their operands' collation.

use super::{Purpose, arguments_of, call, collate_clause, constant, sort_key};
use crate::bind::Binder;
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::scalar::{RowComparison, Scalar, SubqueryKind};
use catalog::ClusterVersion;
use datum::collation::functions::{
    ARRAY_REMOVE, ARRAY_REPLACE, ASCII_ILIKE, ASCII_INITCAP, ASCII_LOWER, ASCII_PATTERN, ASCII_UPPER,
    ASCII_WORDS, CASEFOLD, GREATEST, ILIKE, INITCAP, LEAST, LIKE, LOWER, NULLIF, UPPER,
};
use datum::collation::{Collation, Order};
use datum::extensions::{citext_support, pg_trgm};
use datum::functions::partitions::SATISFIES_HASH;
use datum::pattern::ascii;
use datum::{Datum, Operator, TypeId};

fn purpose_of(operator: &Operator) -> Option<Purpose> {
    match operator.name {
        "@>" | "<@" | "&&" if operator.right == TypeId::TSQUERY => None,
        "=" | "<>" | "@>" | "<@" | "&&" => Some(Purpose::Equate),
        "<" | "<=" | ">" | ">=" => Some(Purpose::Compare),
        _ => None,
    }
}

const REGULAR_EXPRESSIONS: &str = "regular expressions";

/// What errors call an operator or function that searches in text.
fn search_of(name: &str) -> Option<&'static str> {
    Some(match name {
        "~~" | "!~~" | "like" | "notlike" => "LIKE",
        "~~*" | "!~~*" => "ILIKE",
        "~" | "!~" | "~*" | "!~*" => REGULAR_EXPRESSIONS,
        "^@" | "starts_with" | "strpos" | "position" | "replace" | "split_part" => "substring searches",
        "string_to_array" | "string_to_table" => "substring searches",
        _ if name.starts_with("regexp_") => REGULAR_EXPRESSIONS,
        _ => return None,
    })
}

fn locale(collation: &Collation) -> Scalar {
    Scalar::constant(Datum::Text(collation.locale.clone()), TypeId::TEXT)
}

fn is_plain_value(value: &Scalar) -> bool {
    match value {
        Scalar::Relabel { arg, .. } => is_plain_value(arg),
        Scalar::Column { .. } | Scalar::Const { .. } | Scalar::Param { .. } => true,
        _ => collate_clause(value).is_some_and(|(value, _)| is_plain_value(value)),
    }
}

/// Whether the right operand is a regular expression whose matches may depend on the collation.
fn may_need_mark(operator: &str, pattern: &Scalar) -> bool {
    match operator {
        "~" | "!~" => pattern.as_const().and_then(Datum::as_str).is_none_or(ascii::is_affected),
        _ => search_of(operator) == Some(REGULAR_EXPRESSIONS),
    }
}

/// The operands that a function or an operator of `pg_trgm` splits into words. Any other node has none.
fn trigram_operands(node: &mut Scalar) -> Vec<&mut Scalar> {
    let is_own = |operator: &Operator| pg_trgm::OPERATORS.iter().any(|own| own.oid == operator.oid);
    let takes_texts =
        |oid: u32| pg_trgm::FUNCTIONS.iter().any(|own| own.oid == oid && own.args.contains(&TypeId::TEXT));
    match node {
        Scalar::Call { function, args, .. } if takes_texts(function.oid) => args.iter_mut().collect(),
        Scalar::Operator { operator, args, .. } if is_own(operator) => args.iter_mut().collect(),
        Scalar::Quantified { operator, arg, array, .. } if is_own(operator) => vec![&mut **arg, &mut **array],
        Scalar::Subquery(query) => match &mut query.kind {
            SubqueryKind::Quantified { tests, left, right, .. } => {
                let pairs = tests.iter().zip(left.iter_mut().zip(right.iter_mut()));
                pairs.filter(|(test, _)| is_own(test)).flat_map(|(_, (left, right))| [left, right]).collect()
            }
            _ => Vec::new(),
        },
        _ => Vec::new(),
    }
}

fn put_key(value: &mut Scalar, order: &Order) {
    *value = sort_key(std::mem::replace(value, Scalar::bool(true)), order);
}

impl Binder<'_> {
    /// Takes one operation whose operands have been through here, and have the types that it declares.
    ///
    /// # Errors
    /// `CollationMismatch`, `IndeterminateCollation`; `FeatureNotSupported` for a search under a nondeterministic collation.
    pub(in crate::bind) fn collated(&self, mut expr: Scalar, at: usize) -> Result<Scalar> {
        // Every comparison passes through here. A view is printed with the operators that it names.
        if !self.binds_leniently() && !self.views.is_describing() {
            crate::eval::incomparable::guard(&mut expr, |row| self.is_incomparable_row(row));
        }

        // Trigrams follow the database's letters, whatever the collation of their operands is.
        for operand in trigram_operands(&mut expr) {
            if self.knows_only_ascii() {
                let ty = operand.ty();
                *operand = call(&ASCII_WORDS, vec![std::mem::replace(operand, Scalar::bool(true))], ty);
            }
        }

        match &mut expr {
            Scalar::Operator { operator, args, .. } => {
                let Some(ty) = args.first().map(|first| first.ty().id) else { return Ok(expr) };
                if ty.is_row() {
                    self.compare_records(operator, args.iter_mut().collect(), at)?;
                } else if let Some(found) = self.inexact_like(operator, args, at)? {
                    return Ok(found);
                } else if self.may_have_keys(ty) || ty.innermost().is_composite() {
                    let searched = self.compare(operator, args.iter_mut().collect(), at)?;
                    let found = match searched.filter(|_| operator.name.ends_with("~~*")) {
                        Some(own) if own.is_icu => {
                            call(&ILIKE, [&args[..], &[locale(&own)]].concat(), TypeId::BOOL)
                        }
                        Some(own) if self.is_ascii(&own) => call(&ASCII_ILIKE, args.clone(), TypeId::BOOL),
                        _ => return Ok(expr),
                    };
                    if operator.name != "~~*" {
                        return Ok(Scalar::Not(Box::new(found)));
                    }

                    // The operator matches all that ASCII matches, and a trigram index can serve it.
                    let is_indexable =
                        arguments_of(&ASCII_ILIKE, &found).is_some() && args.iter().all(is_plain_value);
                    return Ok(if is_indexable { Scalar::And(vec![expr, found]) } else { found });
                }
            }
            Scalar::IsDistinct { equal: operator, left, right, .. }
            | Scalar::Quantified { operator, arg: left, array: right, .. } => {
                let searched = self.compare(operator, vec![&mut **left, &mut **right], at)?;
                if operator.name.ends_with("~~*") {
                    self.mark_pattern(right, searched.as_ref());
                }
            }
            Scalar::InList { operator, arg, list, .. } => {
                self.compare(operator, std::iter::once(&mut **arg).chain(list).collect(), at)?;
            }
            Scalar::RowCompare { comparison, equal, strict, left, right } => {
                for (n, (left, right)) in left.iter_mut().zip(right).enumerate() {
                    let deciding =
                        if *comparison == RowComparison::NotEqual { &mut equal[n] } else { &mut strict[n] };
                    let before = left.ty();
                    self.compare(deciding, vec![&mut *left, right], at)?;
                    if left.ty() != before {
                        equal[n] = self.self_operator("=", left.ty().id, at)?.0;
                        strict[n] = self.self_operator(strict[n].name, left.ty().id, at)?.0;
                    }
                }
            }
            Scalar::Subquery(query) => {
                if let SubqueryKind::Quantified { tests, left, right, .. } = &mut query.kind {
                    for ((test, left), right) in tests.iter_mut().zip(left).zip(right) {
                        self.compare(test, vec![left, right], at)?;
                    }
                }
            }
            Scalar::NullIf { left, right, ty, .. } => {
                if let Some(order) = self.order_of(&[&**left, &**right], Purpose::Equate, at)? {
                    return Ok(call(
                        &NULLIF,
                        vec![(**left).clone(), (**right).clone(), constant(&order)],
                        *ty,
                    ));
                }
            }
            Scalar::MinMax { greatest, args, ty, .. } => {
                if let Some(order) = self.order_of(&args.iter().collect::<Vec<_>>(), Purpose::Compare, at)? {
                    let function = if *greatest { &GREATEST } else { &LEAST };
                    return Ok(call(function, [&[constant(&order)], &args[..]].concat(), *ty));
                }
            }
            Scalar::Call { args, .. }
                if args
                    .iter()
                    .map(|arg| arg.ty().id)
                    .any(|ty| self.may_have_keys(ty) || ty.element().is_some_and(TypeId::is_composite)) =>
            {
                return self.collated_call(expr, at);
            }
            _ => {}
        }
        Ok(expr)
    }

    /// LIKE or NOT LIKE under a nondeterministic collation, which PostgreSQL has since 18. The definition of a table cannot use it,
    /// because a router of 0.10 must be able to bind that.
    fn inexact_like(&self, operator: &Operator, args: &[Scalar], at: usize) -> Result<Option<Scalar>> {
        let is_like = matches!(operator.name, "~~" | "!~~") && self.may_have_keys(args[0].ty().id);
        if !is_like || !self.collations.is_used || self.is_stored || !self.view.postgres_version().is_18() {
            return Ok(None);
        }
        let collation = self.collation_for(args, "LIKE", at)?;
        if collation.is_deterministic {
            return Ok(None);
        }

        let found = call(&LIKE, [args, &[locale(&collation)]].concat(), TypeId::BOOL);
        Ok(Some(if operator.name == "~~" { found } else { Scalar::Not(Box::new(found)) }))
    }

    /// Whether only the letters of ASCII have a case under a collation.
    fn is_ascii(&self, collation: &Collation) -> bool {
        collation.is_ascii && self.obeys_collations()
    }

    /// Makes a pattern know only ASCII, if its collation does. Cells of 0.10 would take the mark for a part of the pattern.
    fn mark_pattern(&self, pattern: &mut Scalar, collation: Option<&Collation>) {
        if collation.is_some_and(|own| self.is_ascii(own))
            && self.view.cluster_version() >= ClusterVersion::V0_11
        {
            let ty = pattern.ty();
            *pattern = call(&ASCII_PATTERN, vec![std::mem::replace(pattern, Scalar::bool(true))], ty);
        }
    }

    /// Checks the arguments of any function, and applies their collation if the second is a regular expression.
    pub(in crate::bind) fn collate_search(&self, name: &str, args: &mut [Scalar], at: usize) -> Result<()> {
        let collation = self.check_search(name, &args.iter().collect::<Vec<_>>(), at)?;
        if let Some(pattern) = args.get_mut(1).filter(|_| search_of(name) == Some(REGULAR_EXPRESSIONS)) {
            self.mark_pattern(pattern, collation.as_ref());
        }
        Ok(())
    }

    /// Makes a comparison one of sort keys. Of a search it gives the collation.
    fn compare(
        &self,
        operator: &mut &'static Operator,
        mut operands: Vec<&mut Scalar>,
        at: usize,
    ) -> Result<Option<Collation>> {
        let ty = operands[0].ty().id;
        if ty.innermost().is_composite() && !self.binds_kept_text() {
            if operands.iter().all(|operand| operand.ty().id.is_row()) {
                self.compare_records(operator, operands, at)?;
            } else if let Some(purpose) = purpose_of(operator) {
                self.refuse_keyed_rows(ty, purpose, at)?;
            }
            return Ok(None);
        }
        if !operands.iter().all(|operand| self.may_have_keys(operand.ty().id)) {
            return Ok(None);
        }
        let values: Vec<&Scalar> = operands.iter().map(|operand| &**operand).collect();
        let order = match purpose_of(operator) {
            Some(purpose) => self.order_of(&values, purpose, at)?,
            None if ty == TypeId::CITEXT && super::citext::is_pattern_order(operator.name) => {
                self.order_under(&Collation::by_bytes(0), ty)
            }
            None => {
                let collation = self.check_search(operator.name, &values, at)?;
                for pattern in operands.iter_mut().skip(1).filter(|own| may_need_mark(operator.name, own)) {
                    self.mark_pattern(pattern, collation.as_ref());
                }
                return Ok(collation);
            }
        };

        let Some(order) = order else { return Ok(None) };
        operands.iter_mut().for_each(|operand| put_key(operand, &order));
        *operator = self.self_operator(operator.name.trim_matches('~'), operands[0].ty().id, at)?.0;
        Ok(None)
    }

    /// Rows that are values compare under the collations of the first one whose fields are known.
    fn compare_records(&self, operator: &Operator, args: Vec<&mut Scalar>, at: usize) -> Result<()> {
        let mut values = args.iter().map(|arg| &**arg);
        let model = values.find(|arg| self.fields_of(arg).is_some() || arg.ty().id.is_composite()).cloned();
        let Some((purpose, model)) = purpose_of(operator).zip(model) else { return Ok(()) };
        for arg in args {
            if let Some(key) = self.key_like(arg, &model, purpose, at)? {
                *arg = key;
            }
        }
        Ok(())
    }

    /// Checks the arguments of any function, and gives their collation if it searches in text.
    fn check_search(&self, name: &str, values: &[&Scalar], at: usize) -> Result<Option<Collation>> {
        if !self.collations.is_used {
            return Ok(None);
        }
        let Some(what) = search_of(name) else {
            return self.derive_common(values.iter().copied(), at).map(|_| None);
        };

        let collation = self.collation_for(values.iter().copied(), what, at)?;
        if !collation.is_deterministic {
            let text = format!("nondeterministic collations are not supported for {what}");
            return Err(PlanError::new(PlanErrorKind::FeatureNotSupported(text)));
        }
        Ok(Some(collation))
    }

    fn collated_call(&self, expr: Scalar, at: usize) -> Result<Scalar> {
        let Scalar::Call { mut function, mut args, spread, ty } = expr else { return Ok(expr) };
        let values: Vec<&Scalar> = args.iter().collect();
        match function.name {
            name @ ("upper" | "lower" | "initcap" | "casefold") => {
                let collation = self.collation_for(values, &format!("{name}() function"), at)?;
                if collation.is_icu {
                    function = [&UPPER, &LOWER, &CASEFOLD]
                        .into_iter()
                        .find(|own| own.name == name)
                        .unwrap_or(&INITCAP);
                    args.push(locale(&collation));
                } else if self.is_ascii(&collation) {
                    function = match name {
                        "upper" => &ASCII_UPPER,
                        "initcap" => &ASCII_INITCAP,
                        _ => &ASCII_LOWER,
                    };
                }
            }
            name if name.starts_with("citext_") => {
                let collation = self.collation_for(values, "string comparison", at)?;
                let default = self.view.collation(datum::collation::DEFAULT);
                args.extend(
                    citext_support::order_for(name, &collation, default.as_ref()).as_ref().map(constant),
                );
            }
            "array_position" | "array_positions" => {
                if let Some(order) = self.order_of(&values, Purpose::Equate, at)? {
                    args.iter_mut().take(2).for_each(|arg| put_key(arg, &order));
                }
            }
            name @ ("array_remove" | "array_replace") => {
                if let Some(order) = self.order_of(&values, Purpose::Equate, at)? {
                    function = if name == "array_remove" { &ARRAY_REMOVE } else { &ARRAY_REPLACE };
                    args.push(constant(&order));
                }
            }
            // In the check of a partition it hashes what the writers of the parent hash.
            SATISFIES_HASH if matches!(args[0].as_const(), Some(Datum::Oid(0))) => {
                for arg in &mut args {
                    if let Some(order) = self.order_of(&[&*arg], Purpose::Equate, at)? {
                        put_key(arg, &order.for_hash());
                    }
                }
            }
            "array_sort" => {
                if let Some(order) = self.order_of(&values[..1], Purpose::Compare, at)? {
                    function = &datum::functions::array_order::COLLATED_SORT;
                    args.insert(0, constant(&order));
                }
            }
            "width_bucket" => {
                if let Some(order) = self.order_of(&values, Purpose::Compare, at)? {
                    args.iter_mut().for_each(|arg| put_key(arg, &order));
                }
            }
            // Without a delimiter nothing is searched. The pieces are only compared with the text that stands for NULL.
            "string_to_array" if args[1].as_const().is_some_and(Datum::is_null) => {
                let order = self.order_of(&values, Purpose::Equate, at)?;
                if let Some((order, null_text)) = order.zip(args.get(2).cloned()) {
                    let pieces = Scalar::Call { function, args, spread, ty };
                    let args = vec![pieces, null_text, Scalar::null(TypeId::TEXT), constant(&order)];
                    return Ok(call(&ARRAY_REPLACE, args, ty));
                }
            }
            "substring" if function.args.get(1) == Some(&TypeId::TEXT) => {
                self.collate_search("~", &mut args, at)?;
            }
            name => self.collate_search(name, &mut args, at)?,
        }
        Ok(Scalar::Call { function, args, spread, ty })
    }
}
