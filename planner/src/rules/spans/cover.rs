//! Covers what claims say of an index's keys with spans.
//!
//! It begins with the constraints that all rows meet. An OR then splits each span into one for each of its alternatives, provided that
//! every one of these is narrower. An OR that does not is left to the filter, and so is one that would make too many spans.

use super::claim::Claim;
use crate::plan::ColumnConstraint;

/// Spans that two ORs may multiply to. One OR may give as many as it has alternatives.
const PRODUCT_MAX: usize = 256;
/// Values that are copied into the spans of alternatives, all together. An array of unknown length counts as the second number.
const COPIED_VALUES_MAX: usize = 200_000;
const ARRAY_VALUES: usize = 1_000;

/// What else is known of a key.
#[derive(Default)]
pub struct KeyShape {
    /// All values that it can have, if they are so few that later keys are sought behind each.
    pub values: Option<ColumnConstraint>,
    /// IS NOT NULL alone is worth a span.
    pub skips_null: bool,
}

pub struct Cover {
    /// The constraints of each span. Never empty.
    pub spans: Vec<Vec<ColumnConstraint>>,
    /// Positions of claims.
    pub proven: Vec<usize>,
}

/// A constraint of one key, and the claim that it is a part of.
#[derive(Clone, Copy)]
struct Atom<'c> {
    claim: usize,
    key: usize,
    constraint: &'c ColumnConstraint,
}

/// Atoms that hold together.
type Branch<'c> = Vec<Atom<'c>>;

struct Search<'k> {
    keys: &'k [KeyShape],
    /// One value for each key names one row at most.
    is_unique: bool,
    is_proven: Vec<bool>,
    values_left: usize,
}

/// `unique_keys`: how many keys identify a row, if any do.
pub fn cover(claims: &[Claim], keys: &[KeyShape], unique_keys: Option<usize>) -> Cover {
    let (is_unique, is_proven) = (unique_keys == Some(keys.len()), vec![true; claims.len()]);
    let mut search = Search { keys, is_unique, is_proven, values_left: COPIED_VALUES_MAX };
    let branches = search.branches(Vec::new(), claims.iter().enumerate().rev().collect());
    if branches.is_empty() {
        return Cover { spans: vec![vec![ColumnConstraint::In(Vec::new())]], proven: Vec::new() };
    }

    let spans = branches.iter().map(|branch| search.span(branch)).collect();
    Cover { spans, proven: (0..claims.len()).filter(|at| search.is_proven[*at]).collect() }
}

impl Search<'_> {
    /// The branches in which claims hold, beside some atoms. The first claim is the last of `pending`.
    fn branches<'c>(
        &mut self,
        mut atoms: Branch<'c>,
        mut pending: Vec<(usize, &'c Claim)>,
    ) -> Vec<Branch<'c>> {
        let mut choices = Vec::new();
        while let Some((number, claim)) = pending.pop() {
            match claim {
                Claim::All(parts) => pending.extend(parts.iter().rev().map(|part| (number, part))),
                Claim::Any(parts) if parts.is_empty() => return Vec::new(),
                Claim::Any(parts) => choices.push((number, claim, parts)),
                Claim::Key(key, constraint) => atoms.push(Atom { claim: number, key: *key, constraint }),
                Claim::Other => self.is_proven[number] = false,
            }
        }

        // What is said of a later key counts only once the earlier ones are fixed.
        choices.sort_by_cached_key(|(_, claim, _)| first_key(claim));
        let mut branches = vec![atoms];
        for (number, _, alternatives) in choices {
            if branches.len() > 1 && branches.len() * alternatives.len() > PRODUCT_MAX {
                self.is_proven[number] = false;
                continue;
            }
            for branch in std::mem::take(&mut branches) {
                let split = self.split(&branch, number, alternatives);
                self.is_proven[number] &= split.is_some();
                branches.extend(split.unwrap_or_else(|| vec![branch]));
            }
        }
        branches
    }

    /// `None`: some alternative adds nothing to the span of the branch, or there is no room.
    fn split<'c>(
        &mut self,
        branch: &Branch<'c>,
        number: usize,
        alternatives: &'c [Claim],
    ) -> Option<Vec<Branch<'c>>> {
        let values = |atom: &Atom<'_>| match atom.constraint {
            ColumnConstraint::In(list) | ColumnConstraint::NotIn(list) => list.len().max(1),
            ColumnConstraint::InArray(_) => ARRAY_VALUES,
            _ => 1,
        };
        let copied: usize = branch.iter().map(values).sum();

        let mut out = Vec::new();
        for alternative in alternatives {
            self.values_left = self.values_left.checked_sub(copied)?;
            for narrower in self.branches(branch.clone(), vec![(number, alternative)]) {
                self.taken(&narrower).iter().flatten().find(|at| **at >= branch.len())?;
                out.push(narrower);
            }
        }
        Some(out)
    }

    /// For each key of a branch's span, the positions of its atoms. A key without any has all of its values.
    fn taken(&self, atoms: &[Atom<'_>]) -> Vec<Vec<usize>> {
        let of_key = |key: usize| (0..atoms.len()).filter(move |at| atoms[*at].key == key);

        // One row is read whatever else is said, and a plain key is the quickest way to it.
        let equal = |key: usize| {
            let first = of_key(key).find(|at| matches!(atoms[*at].constraint, ColumnConstraint::Equal(_)))?;
            Some(
                of_key(key)
                    .filter(|at| *at == first || atoms[*at].constraint.is_not_null())
                    .collect::<Vec<_>>(),
            )
        };
        if self.is_unique
            && let Some(point) = (0..self.keys.len()).map(equal).collect::<Option<Vec<_>>>()
        {
            return point;
        }

        let mut taken = Vec::new();
        for (key, shape) in self.keys.iter().enumerate() {
            let own: Vec<usize> = of_key(key).collect();
            let is_worth = own.iter().any(|at| shape.skips_null || !atoms[*at].constraint.is_not_null());
            if !is_worth && shape.values.is_some() {
                taken.push(Vec::new());
                continue;
            }

            let is_last = own.iter().all(|at| atoms[*at].constraint.is_range());
            taken.extend(is_worth.then_some(own));
            if is_last {
                break;
            }
        }
        while taken.pop_if(|own| own.is_empty()).is_some() {}
        taken
    }

    fn span(&mut self, atoms: &[Atom<'_>]) -> Vec<ColumnConstraint> {
        let taken = self.taken(atoms);
        let mut is_taken = vec![false; atoms.len()];
        taken.iter().flatten().for_each(|at| is_taken[*at] = true);
        atoms.iter().zip(is_taken).for_each(|(atom, is_taken)| self.is_proven[atom.claim] &= is_taken);

        let of_key = |(own, shape): (&Vec<usize>, &KeyShape)| match &shape.values {
            Some(all) if own.is_empty() => all.clone(),
            _ => intersection(own.iter().map(|at| atoms[*at].constraint.clone()).collect()),
        };
        taken.iter().zip(self.keys).map(of_key).collect()
    }
}

fn first_key(claim: &Claim) -> usize {
    match claim {
        Claim::All(parts) | Claim::Any(parts) => parts.iter().map(first_key).min().unwrap_or(usize::MAX),
        Claim::Key(key, _) => *key,
        Claim::Other => usize::MAX,
    }
}

/// The values that meet all of some constraints.
fn intersection(constraints: Vec<ColumnConstraint>) -> ColumnConstraint {
    let (mut parts, mut lows, mut highs) = (Vec::new(), Vec::new(), Vec::new());
    let mut has_range = false;
    for constraint in constraints {
        match constraint {
            ColumnConstraint::Range { low, high } => {
                has_range = true;
                lows.extend(low);
                highs.extend(high);
            }
            other => parts.push(other),
        }
    }
    parts.sort_by_key(|part| (!matches!(part, ColumnConstraint::Equal(_)), part.is_range()));

    // IS NOT NULL goes without saying beside any other constraint but IS NULL.
    let says_not_null = has_range && parts.iter().all(ColumnConstraint::admits_null);
    let ranges = lows.len().max(highs.len()).max(says_not_null.into());
    let (mut lows, mut highs) = (lows.into_iter(), highs.into_iter());
    parts.extend((0..ranges).map(|_| ColumnConstraint::Range { low: lows.next(), high: highs.next() }));
    if parts.len() == 1 { parts.remove(0) } else { ColumnConstraint::All(parts) }
}
