//! An index as one scan sees it. Each expression of its key becomes a column of its own, in the scan's conditions and order too,
//! so that `index_match` matches it like any other.

use super::push_down_not::push_down_not;
use super::spans::independent;
use super::split_or::branches;
use super::{Rules, implies};
use crate::bind::collate::arguments_of;
use crate::bind::collate::index::restate;
use crate::bind::same::same;
use crate::plan::{ColumnConstraint, Scan};
use crate::scalar::Scalar;
use catalog::{ColumnDescriptor, IndexDescriptor};
use datum::TypeId;
use datum::collation::functions::ASCII_WORDS;
use datum::inverted::Class;
use std::borrow::Cow;

/// No column has this id.
const NO_COLUMN: u32 = 0;

/// One key of the order that a scan's rows should come in.
pub(super) struct OrderKey {
    pub subject: Subject,
    pub descending: bool,
    pub nulls_first: bool,
}

pub(super) enum Subject {
    Column(u32),
    /// Over the identities of the scan's columns.
    Expression(Scalar),
}

pub(super) struct Candidate<'a> {
    /// Its computed keys name the columns of `computed`.
    pub index: Cow<'a, IndexDescriptor>,
    /// The scan's, at the same positions.
    pub conditions: Cow<'a, [Scalar]>,
    computed: Vec<ComputedKey>,
    /// The identities of the scan's columns and of the computed keys.
    pub own: Cow<'a, [usize]>,
    /// The positions of the conditions that every row of a partial index meets.
    pub proven: Vec<usize>,
    /// What an inverted index is asked.
    pub searches: Vec<ColumnConstraint>,
}

struct ComputedKey {
    column: ColumnDescriptor,
    identity: usize,
    expr: Scalar,
}

impl<'a> Candidate<'a> {
    pub fn plain(scan: &'a Scan, index: &'a IndexDescriptor, conditions: &'a [Scalar]) -> Candidate<'a> {
        Candidate {
            index: Cow::Borrowed(index),
            conditions: Cow::Borrowed(conditions),
            computed: Vec::new(),
            own: Cow::Borrowed(&scan.fetch_ids),
            proven: Vec::new(),
            searches: Vec::new(),
        }
    }

    /// A column of the key, and its identity in `conditions`. `None`: the scan does not fetch it.
    pub fn column<'c>(&'c self, scan: &'c Scan, id: u32) -> Option<(&'c ColumnDescriptor, usize)> {
        if let Some(key) = self.computed.iter().find(|key| key.column.id == id) {
            return Some((&key.column, key.identity));
        }
        let at = scan.fetch.iter().position(|fetched| *fetched == id)?;
        Some((scan.table.descriptor.column(id)?, scan.fetch_ids[at]))
    }

    /// The id of the column that an order is by.
    pub fn column_id(&self, key: &OrderKey) -> u32 {
        match &key.subject {
            Subject::Column(id) => *id,
            Subject::Expression(expr) => {
                self.computed.iter().find(|key| same(&key.expr, expr)).map_or(NO_COLUMN, |key| key.column.id)
            }
        }
    }
}

impl Rules<'_, '_> {
    /// `None`: the index may lack rows that the scan wants.
    pub(super) fn candidate<'a>(
        &mut self,
        scan: &'a Scan,
        index: &'a IndexDescriptor,
        conditions: &'a [Scalar],
    ) -> Option<Candidate<'a>> {
        let mut candidate = Candidate::plain(scan, index, conditions);
        if !index.is_computed() {
            return Some(candidate);
        }
        let facts = self.facts(&scan.table);
        let bound = &facts.computed_index(index.id)?.bound;

        if let Some(predicate) = &bound.predicate {
            let predicate = [push_down_not(by_identities(scan, predicate))];
            if !implies(conditions, &predicate[0]) {
                return None;
            }
            candidate.proven =
                (0..conditions.len()).filter(|at| implies(&predicate, &conditions[*at])).collect();
        }

        let mut keys: Vec<Scalar> = bound.keys.iter().map(|key| by_identities(scan, key)).collect();
        if index.is_inverted() {
            candidate.searches = searches(scan, index, &keys, conditions);
            return (!candidate.searches.is_empty()).then_some(candidate);
        }

        // No condition or order matches the vector of a vector index, and its entries do not hold it.
        if index.is_vector() {
            keys.pop();
            candidate.index.to_mut().columns[keys.len()].column_id = u32::MAX - keys.len() as u32;
        }

        for (at, expr) in
            keys.into_iter().enumerate().filter(|(at, _)| index.columns[*at].expression.is_some())
        {
            let (id, identity) = (u32::MAX - at as u32, self.binder.fresh());
            let column = ColumnDescriptor { id, type_oid: expr.ty().id.0, typmod: -1, ..Default::default() };
            candidate.index.to_mut().columns[at].column_id = id;
            candidate.own.to_mut().push(identity);
            candidate.computed.push(ComputedKey { column, identity, expr });
        }
        if !candidate.computed.is_empty() {
            let Candidate { conditions, computed, .. } = &mut candidate;
            for condition in conditions.to_mut() {
                condition.transform(&mut |part| computed.iter().for_each(|key| restate(part, &key.expr)));
                name_keys(condition, computed);
            }
        }
        Some(candidate)
    }
}

/// Turns an expression over a table's row into one over a scan's columns. Those that it does not fetch match nothing.
pub(super) fn by_identities(scan: &Scan, expr: &Scalar) -> Scalar {
    let mut expr = expr.clone();
    expr.transform(&mut |part| {
        if let Scalar::Column { index, .. } = part {
            let id = scan.table.descriptor.columns[*index].id;
            *index = scan
                .fetch
                .iter()
                .position(|fetched| *fetched == id)
                .map_or(usize::MAX, |at| scan.fetch_ids[at]);
        }
    });
    expr
}

fn name_keys(expr: &mut Scalar, keys: &[ComputedKey]) {
    match keys.iter().find(|key| expr.as_const().is_none() && same(&key.expr, expr)) {
        Some(key) => *expr = Scalar::column(key.identity, expr.ty()),
        None => expr.for_each_child_mut(&mut |child| name_keys(child, keys)),
    }
}

fn searches(
    scan: &Scan,
    index: &IndexDescriptor,
    keys: &[Scalar],
    conditions: &[Scalar],
) -> Vec<ColumnConstraint> {
    let mut found = Vec::new();
    for (number, condition) in conditions.iter().enumerate() {
        // Of a disjunction the index must serve some part of every branch.
        let all = branches(condition).unwrap_or_else(|| vec![vec![condition]]);
        let served =
            all.iter().map(|parts| parts.iter().find_map(|part| search(scan, index, keys, part, number)));
        found.extend(served.collect::<Option<Vec<_>>>().unwrap_or_default());
    }
    found
}

/// What an inverted index is asked for one test within the condition with this number.
fn search(
    scan: &Scan,
    index: &IndexDescriptor,
    keys: &[Scalar],
    test: &Scalar,
    condition: usize,
) -> Option<ColumnConstraint> {
    let Scalar::Operator { operator, args, .. } = test else { return None };
    let [left, right] = &args[..] else { return None };

    let of_key = |key: usize, is_commuted: bool| {
        let class = index.columns[key].inverted_class(&scan.table.descriptor);
        let (operator, subject, operand) = match is_commuted {
            true => (class.commutator(operator.name)?, right, left),
            false => (operator.name, left, right),
        };
        let subject = match arguments_of(&ASCII_WORDS, subject) {
            Some([text]) if class == Class::AsciiTrigrams => text,
            _ => subject,
        };
        let is_served = same(unlabelled(&keys[key]), unlabelled(subject))
            && class.serves(operator, operand.ty().id)
            && independent(operand, &scan.fetch_ids);
        is_served.then(|| ColumnConstraint::Search { condition, key, operator, operand: operand.clone() })
    };
    [false, true].into_iter().find_map(|is_commuted| (0..keys.len()).find_map(|key| of_key(key, is_commuted)))
}

/// A value without a relabelling that leaves its equality as it is, or that of its elements.
pub(super) fn unlabelled(expr: &Scalar) -> &Scalar {
    let is_text = |expr: &Scalar| matches!(expr.ty().id.innermost(), TypeId::TEXT | TypeId::VARCHAR);
    match expr {
        Scalar::Relabel { arg, ty }
            if ty.id == arg.ty().id
                || arg.ty().id.extension_base() == Some(ty.id)
                || is_text(expr) && is_text(arg) =>
        {
            unlabelled(arg)
        }
        _ => expr,
    }
}
