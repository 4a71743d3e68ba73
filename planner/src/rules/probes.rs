//! Tells values of parameters apart as far as the rules would, at a small part of the cost of planning.
//!
//! While a generic plan is made, a *probe* is kept of each place where a value could change a choice. Given values, the probes yield
//! a *situation*: which branches of the conditions are left, the magnitudes of estimated rows, limits and arrays, how patterns
//! begin, and which partial and expression indexes apply. Values in one situation are expected to get the same plan. No answer
//! depends on that.

use super::estimate::{Profile, selectivity};
use super::split_or::conjuncts;
use super::{Rules, fold, implies, is_volatile, node_scalars_mut, used_by};
use crate::bind::same::same;
use crate::plan::{Rel, RelKind, Scan};
use crate::scalar::Scalar;
use datum::{Datum, TypeId};
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};

/// With more, asking them would not be much quicker than planning.
const PROBES_MAX: usize = 64;
/// Numbers of rows count as alike within this factor.
const MAGNITUDE_BASE: f64 = 4.0;
/// So many letters make a trigram.
const PATTERN_LETTERS: usize = 3;

#[derive(Default)]
pub struct Probes {
    kept: Vec<Probe>,
    is_overfull: bool,
    parameters: BTreeSet<usize>,
}

enum Probe {
    Scan(Box<ScanProbe>),
    Expression(Scalar),
    /// LIMIT and OFFSET.
    Counts(Vec<Scalar>),
    /// Of a function in FROM.
    Arguments(Vec<Scalar>),
}

/// All expressions are over the identities of the scan's columns.
struct ScanProbe {
    /// The conditions, by the columns that they name.
    groups: Vec<Vec<Scalar>>,
    rows: Profile,
    /// Of the table's partial indexes.
    predicates: Vec<Scalar>,
    /// The keys of its indexes that are expressions.
    keys: Vec<Scalar>,
}

impl Probes {
    /// Whether the generic plan is the plan for all values.
    pub fn is_empty(&self) -> bool {
        self.kept.is_empty()
    }

    /// Whether the parameter at this position may change the plan.
    pub fn depend_on(&self, parameter: usize) -> bool {
        self.parameters.contains(&parameter)
    }

    /// `None`: only planning can tell.
    pub fn situation(&self, values: &[Datum]) -> Option<u64> {
        if self.is_overfull {
            return None;
        }

        let mut hasher = DefaultHasher::new();
        let number = |scalar: &Scalar| given(scalar, values).as_const().and_then(Datum::as_i64);
        for probe in &self.kept {
            match probe {
                Probe::Scan(scan) => scan.add_situation(values, &mut hasher),
                Probe::Expression(scalar) => add_outline(&given(scalar, values), &mut hasher),
                Probe::Counts(counts) => {
                    counts
                        .iter()
                        .for_each(|count| number(count).map(|n| magnitude(n as f64)).hash(&mut hasher));
                }
                Probe::Arguments(arguments) => {
                    arguments.iter().for_each(|argument| add_outline(&given(argument, values), &mut hasher));
                    if let [from, to, ..] = &arguments[..] {
                        let length = number(from).zip(number(to)).map(|(from, to)| from.abs_diff(to));
                        length.map(|length| magnitude(length as f64)).hash(&mut hasher);
                    }
                }
            }
        }
        Some(hasher.finish())
    }

    /// Notes the parameters of expressions, and says whether there is any.
    fn note_parameters<'s>(&mut self, scalars: impl IntoIterator<Item = &'s Scalar>) -> bool {
        let mut is_found = false;
        for scalar in scalars {
            scalar.any(&mut |part| {
                if let Scalar::Param { index, .. } = part {
                    self.parameters.insert(*index);
                    is_found = true;
                }
                false
            });
        }
        is_found
    }

    fn add(&mut self, probe: impl FnOnce() -> Probe) {
        self.is_overfull |= self.kept.len() == PROBES_MAX;
        if !self.is_overfull {
            self.kept.push(probe());
        }
    }
}

impl ScanProbe {
    fn add_situation(&self, values: &[Datum], hasher: &mut DefaultHasher) {
        let mut all = Vec::new();
        for group in &self.groups {
            let first = all.len();
            all.extend(group.iter().flat_map(|condition| given(condition, values).conjuncts()));
            all[first..].iter().for_each(|condition| add_outline(condition, hasher));
            let share = selectivity(&all[first..].iter().collect::<Vec<_>>(), &self.rows);
            magnitude(share * self.rows.rows).hash(hasher);
        }

        for predicate in &self.predicates {
            implies(&all, predicate).hash(hasher);
        }
        for key in &self.keys {
            all.iter().any(|condition| condition.any(&mut |part| same(part, key))).hash(hasher);
        }
    }
}

impl Rules<'_, '_> {
    /// Adds the probes of a tree whose conditions have reached their scans, and whose scans have no spans yet.
    pub(super) fn note_probes(&mut self, rel: &mut Rel) {
        if let Some(probes) = self.probes.take() {
            self.probe(rel, probes);
            self.probes = Some(probes);
        }
    }

    fn probe(&mut self, rel: &mut Rel, probes: &mut Probes) {
        rel.inputs_mut().into_iter().for_each(|input| self.probe(input, probes));

        match &rel.kind {
            RelKind::Scan(scan) => {
                if !is_point_read(scan) && probes.note_parameters(&scan.filter) {
                    probes.add(|| Probe::Scan(Box::new(self.scan_probe(scan))));
                }
            }
            RelKind::Limit { input, limit, offset, .. } => {
                if !is_one_row(input) && probes.note_parameters(limit.iter().chain(offset)) {
                    probes.add(|| Probe::Counts(limit.iter().chain(offset).cloned().collect()));
                }
            }
            RelKind::TableFunction { calls, .. } => {
                for call in calls {
                    if probes.note_parameters(&call.args) {
                        probes.add(|| Probe::Arguments(call.args.clone()));
                    }
                }
            }
            // Partitions and computed tables are chosen by parameters when the plan runs.
            RelKind::Values(_) | RelKind::Append(_) | RelKind::VirtualScan(_) => {}
            _ if is_one_row(rel) => {}
            kind => {
                // Elsewhere a value matters only if it picks the expression that rows are sorted or grouped by.
                let has_conditions =
                    matches!(kind, RelKind::Filter { .. } | RelKind::Join(_) | RelKind::Apply(_));
                for scalar in node_scalars_mut(rel) {
                    let matters = has_conditions || matches!(scalar, Scalar::Case { .. });
                    if matters && probes.note_parameters([&*scalar]) {
                        probes.add(|| Probe::Expression(scalar.clone()));
                    }
                }
            }
        }
    }

    fn scan_probe(&mut self, scan: &Scan) -> ScanProbe {
        let mut groups: BTreeMap<BTreeSet<usize>, Vec<Scalar>> = BTreeMap::new();
        for condition in scan.filter.iter().flat_map(conjuncts) {
            groups.entry(used_by(condition).into_iter().collect()).or_default().push(condition.clone());
        }

        let facts = self.facts(&scan.table);
        let (mut predicates, mut keys) = (Vec::new(), Vec::new());
        for index in scan.table.descriptor.indexes.iter().filter_map(|index| facts.computed_index(index.id)) {
            let computed = index.bound.keys.iter().filter(|key| !matches!(key, Scalar::Column { .. }));
            keys.extend(computed.map(|key| super::index_candidate::by_identities(scan, key)));
            predicates
                .extend(index.bound.predicate.iter().map(|p| super::index_candidate::by_identities(scan, p)));
        }
        ScanProbe {
            groups: groups.into_values().collect(),
            rows: Profile::of_table(scan, &facts),
            predicates,
            keys,
        }
    }
}

/// Whether a tree yields a row without a table, or a row by its key.
fn is_one_row(rel: &Rel) -> bool {
    match &rel.kind {
        RelKind::Values(rows) => rows.len() <= 1,
        RelKind::Scan(scan) => is_point_read(scan),
        RelKind::Project { input, .. }
        | RelKind::Filter { input, .. }
        | RelKind::Sort { input, .. }
        | RelKind::Limit { input, .. } => is_one_row(input),
        _ => false,
    }
}

/// Whether the conditions give each column of a unique key one value. No value makes another plan better then.
fn is_point_read(scan: &Scan) -> bool {
    let is_integer = |ty: TypeId| matches!(ty, TypeId::INT2 | TypeId::INT4 | TypeId::INT8);
    let fixed = |column: &Scalar, value: &Scalar| {
        let (a, b) = (column.ty().id, value.ty().id);
        let column = if let Scalar::Relabel { arg, .. } = column { &**arg } else { column };
        let Scalar::Column { index, .. } = column else { return None };
        let is_given = !is_volatile(value) && used_by(value).iter().all(|id| !scan.fetch_ids.contains(id));
        let at = scan.fetch_ids.iter().position(|id| id == index)?;
        (is_given && (a == b || is_integer(a) && is_integer(b))).then(|| scan.fetch[at])
    };
    let of_condition = |condition: &Scalar| match condition {
        Scalar::Operator { operator, args, .. } if operator.name == "=" => {
            fixed(&args[0], &args[1]).or_else(|| fixed(&args[1], &args[0]))
        }
        _ => None,
    };
    let columns: Vec<u32> = scan.filter.iter().flat_map(conjuncts).filter_map(of_condition).collect();

    let table = &scan.table.descriptor;
    let unique = table
        .indexes
        .iter()
        .filter(|index| index.is_always_unique() && index.is_public() && !index.is_computed());
    std::iter::once(&table.primary)
        .chain(unique)
        .any(|index| index.columns.iter().all(|key| columns.contains(&key.column_id)))
}

/// An expression as the rules would see it with these values.
fn given(scalar: &Scalar, values: &[Datum]) -> Scalar {
    let mut scalar = scalar.clone();
    scalar.transform(&mut |part| {
        if let Scalar::Param { index, ty } = part
            && let Some(value) = values.get(*index)
        {
            *part = Scalar::constant(value.clone(), *ty);
        }
    });
    fold(&mut scalar);
    scalar
}

/// None and one stand for themselves.
fn magnitude(number: f64) -> u8 {
    if number < 1.0 { 0 } else { 1 + number.log(MAGNITUDE_BASE).ceil().min(64.0) as u8 }
}

/// Adds the nodes of an expression, and of its constants only what the rules go by.
fn add_outline(scalar: &Scalar, hasher: &mut DefaultHasher) {
    scalar.any(&mut |part| {
        std::mem::discriminant(part).hash(hasher);
        match part {
            Scalar::Column { index, .. } => index.hash(hasher),
            Scalar::Const { value: Datum::Array(array), .. } => {
                magnitude(array.values.len() as f64).hash(hasher)
            }
            Scalar::Const { value, .. } => (value.is_null(), value.as_bool()).hash(hasher),
            Scalar::Operator { operator, args, .. } if operator.name.contains(['~', '^', '%']) => {
                args.last().and_then(Scalar::as_const).and_then(Datum::as_str).map(pattern_kind).hash(hasher);
            }
            _ => {}
        }
        false
    });
}

/// Whether a pattern is anchored, how long a prefix it has, and whether it has a trigram and alternatives.
fn pattern_kind(pattern: &str) -> (bool, usize, bool, bool) {
    let rest = pattern.strip_prefix('^').unwrap_or(pattern);
    let prefix = rest.chars().take(PATTERN_LETTERS).take_while(|c| !"%_.*+?([{\\".contains(*c)).count();
    let has_trigram = rest.split(|c: char| !c.is_alphanumeric()).any(|word| word.len() >= PATTERN_LETTERS);
    (rest.len() < pattern.len(), prefix, has_trigram, rest.contains('|'))
}
