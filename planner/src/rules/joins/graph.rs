//! The leaves of a join with their estimates: which sets of them may be joined, on what, and how many rows that gives.
//!
//! The rows of a set do not depend on the order in which it is joined.

use super::derive::{Class, plain_column};
use super::flatten::{Attachment, Condition};
use super::{Set, contains, members};
use crate::plan::*;
use crate::rules::Rules;
use crate::rules::estimate::cost::{self, Input};
use crate::rules::estimate::{Profile, bounded, selectivity};
use crate::rules::goal::Wanted;
use crate::scalar::Scalar;
use datum::Operator;

/// However many rows seem to have a partner, this share is taken to have none.
const UNMATCHED_MIN: f64 = 0.1;

pub struct Leaf {
    pub rel: Rel,
    pub profile: Profile,
    /// What reading it on its own takes.
    pub input: Input,
    pub attachment: Option<Attachment>,
    /// By what it multiplies the rows of a set, before classes and conditions.
    factor: f64,
}

pub struct Graph {
    pub leaves: Vec<Leaf>,
    pub classes: Vec<Class>,
    conditions: Vec<Condition>,
    attached: Set,
    /// The columns of all leaves.
    pub columns: Profile,
    /// Leaves, with the share of their rows that the conditions among them let through.
    shares: Vec<(Set, f64)>,
    /// Two leaves that are joined on a key of several columns, with what that gives beyond independent columns.
    corrections: Vec<(usize, usize, f64)>,
}

#[derive(Clone, Copy)]
pub struct Key<'g> {
    pub left: &'g Scalar,
    pub right: &'g Scalar,
    pub equal: &'static Operator,
}

impl Key<'_> {
    pub fn swapped(self) -> Self {
        Key { left: self.right, right: self.left, ..self }
    }

    pub fn owned(&self) -> JoinKey {
        JoinKey { left: self.left.clone(), right: self.right.clone(), equal: self.equal }
    }
}

impl<'g> From<&'g JoinKey> for Key<'g> {
    fn from(key: &'g JoinKey) -> Key<'g> {
        Key { left: &key.left, right: &key.right, equal: key.equal }
    }
}

/// What joins two sets.
pub struct Link<'g> {
    pub kind: JoinKind,
    pub null_aware: bool,
    pub keys: Vec<Key<'g>>,
    pub residual: Vec<&'g Scalar>,
    /// Conditions for the rows that come out of an outer join.
    pub above: Vec<&'g Scalar>,
}

impl Rules<'_, '_> {
    pub(super) fn graph(&mut self, rel: Rel) -> Graph {
        let mut parts = self.flatten(rel);
        let mut classes = parts.take_classes();
        classes.retain(|class| class.members.len() > 1);
        parts.spread_constants(&mut classes);
        parts.spread_disjunctions();

        let (mut leaves, mut columns, mut attached) = (Vec::new(), Profile::default(), 0);
        for (rel, attachment) in parts.leaves {
            let (rel, profile) = self.order_joins(rel);
            columns.columns.extend(profile.columns.clone());
            let factor = attachment.as_ref().map_or(profile.rows, |a| attach(a, &profile, &mut columns));
            attached |= Set::from(attachment.is_some()) << leaves.len();
            leaves.push(Leaf { input: self.input(&rel), rel, profile, attachment, factor });
        }

        let shares = shares(&parts.conditions, &columns);
        let corrections = corrections(&leaves, &classes);
        Graph { leaves, classes, conditions: parts.conditions, attached, columns, shares, corrections }
    }

    /// What a tree with ordered joins takes, if its indexes are chosen without regard to a join above.
    pub(super) fn input(&mut self, rel: &Rel) -> Input {
        let mut trial = self.best_path(rel.clone(), Wanted::All).plan;
        trial.columns.retain(|column| self.needed.contains(&column.id));
        cost::annotate(&mut trial, &self.tables);

        let mut input = cost::input(&trial, &self.tables);
        if !self.methods.seq_scan && cost::access(&trial, &self.tables).is_some_and(|access| access.is_whole)
        {
            input.cost.total_ns += cost::DISABLED_NS;
        }
        input
    }
}

/// By what an attached leaf multiplies rows. Notes in `columns` that an outer join brings NULLs.
fn attach(attachment: &Attachment, leaf: &Profile, columns: &mut Profile) -> f64 {
    let (mut combinations, mut matched) = (1.0, 1.0);
    for key in &attachment.keys {
        let (left, right) = (columns.of_expression(&key.left), leaf.of_expression(&key.right));
        let domain = left.domain.max(right.domain);
        combinations *= domain;
        matched *= (right.distinct / domain).min(1.0) * (1.0 - left.null_fraction);
    }
    if attachment.keys.len() > 1 {
        let own: Vec<usize> =
            attachment.keys.iter().filter_map(|key| Some(leaf.column(&key.right)?.0)).collect();
        combinations = leaf.key_domain(&own).unwrap_or(leaf.rows).min(combinations);
    }

    let partners = leaf.rows / combinations;
    let passing = selectivity(&attachment.residual.iter().collect::<Vec<_>>(), columns);
    let matched = f64::min(matched, partners).max(f64::MIN_POSITIVE);
    let matched = matched * (1.0 - (1.0 - passing).powf((partners / matched).max(1.0)));
    let unmatched = (1.0 - matched).max(UNMATCHED_MIN);
    match attachment.kind {
        JoinKind::Semi => matched,
        JoinKind::Anti => unmatched,
        _ => {
            for column in columns.columns.iter_mut().filter(|(id, _)| leaf.columns.contains_key(id)) {
                column.1.null_fraction = column.1.null_fraction.max(unmatched.min(1.0 - UNMATCHED_MIN));
            }
            (partners * passing).max(1.0)
        }
    }
}

fn shares(conditions: &[Condition], columns: &Profile) -> Vec<(Set, f64)> {
    let mut sets: Vec<Set> = conditions.iter().map(|condition| condition.leaves).collect();
    sets.sort_unstable();
    sets.dedup();
    let share = |set: Set| {
        let own = || conditions.iter().filter(|condition| condition.leaves == set);
        let all = selectivity(&own().map(|condition| &condition.scalar).collect::<Vec<_>>(), columns);
        // The leaves' rows already reflect what was implied.
        let counted: f64 =
            own().flat_map(|c| &c.implied).map(|filter| selectivity(&[filter], columns)).product();
        (set, (all / counted.max(f64::MIN_POSITIVE)).min(1.0))
    };
    sets.into_iter().map(share).collect()
}

/// The columns of a unique key are not independent: a row that refers to one has one of its combinations. Every foreign key
/// refers to such a key.
fn corrections(leaves: &[Leaf], classes: &[Class]) -> Vec<(usize, usize, f64)> {
    let mut found = Vec::new();
    for (a, b) in (0..leaves.len()).flat_map(|b| (0..b).map(move |a| (a, b))) {
        let shared = || classes.iter().filter(move |class| contains(class.leaves, 1 << a | 1 << b));
        if shared().count() < 2 {
            continue;
        }
        let columns = |leaf: usize| -> Vec<usize> {
            shared().flat_map(|class| &class.members).filter(|m| m.leaf == leaf).map(|m| m.column).collect()
        };
        let (of_a, of_b) = (columns(a), columns(b));
        let domain = |leaf: usize, id: &usize| leaves[leaf].profile.columns.get(id).map_or(1.0, |c| c.domain);
        let independent: f64 = of_a.iter().zip(&of_b).map(|(x, y)| domain(a, x).max(domain(b, y))).product();

        let (left, right) = (&leaves[a].profile, &leaves[b].profile);
        let keys = left.key_domain(&of_a).into_iter().chain(right.key_domain(&of_b));
        let combinations = keys.reduce(f64::max).unwrap_or(left.rows.max(right.rows));
        found.push((a, b, (independent / combinations).max(1.0)));
    }
    found
}

impl Graph {
    pub fn all(&self) -> Set {
        Set::MAX >> (Set::BITS as usize - self.leaves.len())
    }

    /// The leaf of a set that has only one.
    pub fn only(&self, set: Set) -> Option<&Leaf> {
        set.is_power_of_two().then(|| &self.leaves[set.trailing_zeros() as usize])
    }

    fn attachment(&self, set: Set) -> Option<&Attachment> {
        self.only(set & self.attached).filter(|_| set.is_power_of_two())?.attachment.as_ref()
    }

    /// Whether a set is an attached leaf that has not been joined yet.
    pub fn is_unattached(&self, set: Set) -> bool {
        self.attachment(set).is_some()
    }

    /// Two sets without a common leaf as the left and the right side of a join. `None`: they cannot be joined yet.
    pub fn sides(&self, a: Set, b: Set) -> Option<(Set, Set)> {
        match (self.attachment(a), self.attachment(b)) {
            (None, None) => Some(if a.trailing_zeros() < b.trailing_zeros() { (a, b) } else { (b, a) }),
            (None, Some(attachment)) => contains(a, attachment.requires).then_some((a, b)),
            (Some(attachment), None) => contains(b, attachment.requires).then_some((b, a)),
            (Some(_), Some(_)) => None,
        }
    }

    /// Whether an equality or an attachment ties two sides together. Other pairs are joined only when none of these is
    /// left, because their cost is quadratic and the statistics that call them small may be stale.
    pub fn is_connected(&self, left: Set, right: Set) -> bool {
        self.is_unattached(right)
            || self.classes.iter().any(|c| !c.is_fixed && c.leaves & left != 0 && c.leaves & right != 0)
            || self.conditions.iter().any(|condition| key_between(condition, left, right).is_some())
    }

    pub fn link(&self, left: Set, right: Set) -> Link<'_> {
        let is_tested =
            |set: Set, condition: &Condition| !set.is_power_of_two() && contains(set, condition.leaves);
        let due = self.conditions.iter().filter(|condition| {
            contains(left | right, condition.leaves)
                && !is_tested(left, condition)
                && !is_tested(right, condition)
        });
        if let Some(Attachment { kind, null_aware, keys, residual, .. }) = self.attachment(right) {
            let (keys, residual) = (keys.iter().map(Key::from).collect(), residual.iter().collect());
            let above = due.map(|condition| &condition.scalar).collect();
            return Link { kind: *kind, null_aware: *null_aware, keys, residual, above };
        }

        let keys_of = |is_fixed: bool| {
            self.classes.iter().filter(move |class| class.is_fixed == is_fixed).filter_map(move |class| {
                let within =
                    |set: Set| class.members.iter().find(|m| set >> m.leaf & 1 == 1).map(|m| &m.scalar);
                Some(Key { left: within(left)?, right: within(right)?, equal: class.equal })
            })
        };
        let (mut keys, mut residual): (Vec<_>, _) = (keys_of(false).collect(), Vec::new());
        for condition in due {
            match key_between(condition, left, right) {
                Some(key) => keys.push(key),
                None => residual.push(&condition.scalar),
            }
        }
        if keys.is_empty() {
            keys.extend(keys_of(true));
        }
        Link { kind: JoinKind::Inner, null_aware: false, keys, residual, above: vec![] }
    }

    /// The rows of a set of several leaves.
    pub fn rows(&self, set: Set) -> f64 {
        // Logarithms, because the product of many tables overflows before their conditions are counted.
        let mut log: f64 = members(set).map(|leaf| self.leaves[leaf].factor.ln()).sum();
        log += self
            .shares
            .iter()
            .filter(|(own, _)| contains(set, *own))
            .map(|(_, share)| share.ln())
            .sum::<f64>();

        // The values of the member with the fewest are among those of each other member.
        for class in self.classes.iter().filter(|class| (class.leaves & set).count_ones() > 1) {
            let present = class.members.iter().filter(|member| set >> member.leaf & 1 == 1);
            let columns = present.filter_map(|member| self.columns.columns.get(&member.column));
            log += columns.clone().map(|c| ((1.0 - c.null_fraction) / c.domain).ln()).sum::<f64>();
            log += columns.map(|column| column.domain).reduce(f64::min).map_or(0.0, f64::ln);
        }

        // Three leaves that share one key need two corrections.
        let mut united: Vec<Set> = Vec::new();
        for &(a, b, factor) in &self.corrections {
            let pair: Set = 1 << a | 1 << b;
            if contains(set, pair) && !united.iter().any(|group| contains(*group, pair)) {
                let group =
                    united.iter().filter(|group| *group & pair != 0).fold(pair, |all, group| all | group);
                united.retain(|other| other & group == 0);
                united.push(group);
                log += factor.ln();
            }
        }

        match &self.leaves[..] {
            [_, Leaf { attachment: Some(Attachment { kind: JoinKind::Full, .. }), profile, .. }] => {
                bounded(log.exp().max(profile.rows))
            }
            _ => bounded(log.exp()),
        }
    }

    /// The rows of the whole join.
    pub fn into_profile(self) -> Profile {
        let rows = self.rows(self.all());
        let kind = |leaf: &Leaf| leaf.attachment.as_ref().map_or(JoinKind::Inner, |a| a.kind);
        let shown: Vec<&Leaf> =
            self.leaves.iter().filter(|l| !matches!(kind(l), JoinKind::Semi | JoinKind::Anti)).collect();
        let is_single = shown.iter().all(|leaf| leaf.profile.is_single && kind(leaf) != JoinKind::Full);
        let keys = if let [only] = shown[..] { only.profile.keys.clone() } else { Vec::new() };

        let mut out = Profile { rows, columns: self.columns.columns, keys, is_single };
        for class in &self.classes {
            let distinct =
                class.members.iter().filter_map(|m| out.columns.get(&m.column)).map(|c| c.distinct);
            let fewest = distinct.fold(rows, f64::min);
            for member in &class.members {
                out.columns.entry(member.column).and_modify(|column| column.distinct = fewest);
            }
        }
        for leaf in self.leaves.iter().filter(|leaf| kind(leaf) == JoinKind::Semi) {
            for key in leaf.attachment.iter().flat_map(|attachment| &attachment.keys) {
                let asked = leaf.profile.of_expression(&key.right).distinct;
                let column = plain_column(&key.left).and_then(|id| out.columns.get_mut(&id));
                column.into_iter().for_each(|column| column.distinct = column.distinct.min(asked));
            }
        }
        out.columns.values_mut().for_each(|column| column.distinct = column.distinct.min(rows));
        out
    }
}

fn key_between(condition: &Condition, left: Set, right: Set) -> Option<Key<'_>> {
    let (a, b, key) = condition.key.as_ref()?;
    if contains(left, *a) && contains(right, *b) {
        return Some(key.into());
    }
    (contains(left, *b) && contains(right, *a)).then(|| Key::from(key).swapped())
}
