//! Finds, from the scans upwards, how a subtree can run in slices.
//!
//! ```text
//! join       co-located   both sides are cut alike by columns that the join compares, or one side can be read from every slice
//!            broadcast    every slice gets all rows of one side
//!            shuffle      both sides are cut anew by the hash of their keys
//! groups     co-located   the keys include the columns that decide the slice
//!            shuffle      otherwise
//! ```
//! A side that every slice sees whole must never yield a row by itself: it would come once for each slice. So only an inner join may
//! have its left side whole, and a full join neither. NOT IN must see every NULL of its right side, so that side is always whole.

use super::cut::{Cut, Home, KeyCut};
use super::gateway::{Exchanges, Gateway};
use super::stage::{Input, Method, Stage, Way};
use super::survey::{domicile_of, domiciles_of, lies_with_its_rows, scans};
use super::worth::bytes;
use crate::plan::{ColumnConstraint, IndexSpan, Join, JoinKey, JoinKind, JoinStrategy, Rel, RelKind, Scan};
use crate::policy::reads_by_residency_policy;
use crate::scalar::Scalar;
use datum::TypeId;
use kv::DomicileId;

/// What a side may be expected to have if it is to be broadcast: an eighth of what a fragment can carry.
const BROADCAST_BYTES_MAX: f64 = (512 << 10) as f64;
/// Less than this is never worth a shuffle, however little memory the query has.
const SHUFFLE_BYTES_MIN: usize = 16 << 20;
/// What a hash table adds to a row.
const HELD_ROW_BYTES: f64 = 32.0;

/// A subtree that can run in slices.
pub(super) struct Sliced {
    pub stage: Stage,
    /// For each value that decides the slice of a row, the columns that hold it.
    keys: Vec<Vec<usize>>,
}

impl Sliced {
    /// Whether rows that are equal in these expressions lie in one slice.
    pub fn is_keyed_by(&self, exprs: &[Scalar]) -> bool {
        self.keys.iter().all(|key| exprs.iter().filter_map(column).any(|at| key.contains(&at)))
    }

    /// For an operator whose columns show those of its input that `sources` name.
    fn through(self, sources: &[Option<usize>]) -> Sliced {
        let shown = |key: &Vec<usize>| -> Vec<usize> {
            (0..sources.len()).filter(|at| sources[*at].is_some_and(|source| key.contains(&source))).collect()
        };
        Sliced { keys: self.keys.iter().map(shown).collect(), stage: self.stage }
    }

    fn by(mut self, rel: &Rel, method: Method) -> Sliced {
        self.stage.methods.push((rel.number, method));
        self
    }

    /// The rows of `top` after a shuffle by `keys`.
    fn shuffled(self, top: &Rel, keys: Vec<Scalar>, home: &Home) -> Sliced {
        let columns = keys.iter().map(|key| column(key).into_iter().collect()).collect();
        let mut stage = Stage::over(Cut::Hash(home.clone()));
        stage.inputs.push(Input { top: top.number, way: Way::Shuffle { keys, from: Box::new(self.stage) } });
        Sliced { stage, keys: columns }
    }

    /// For the right side of a join: its columns follow so many of the left side.
    fn after(mut self, width: usize) -> Sliced {
        self.keys.iter_mut().flatten().for_each(|at| *at += width);
        self
    }
}

#[derive(Clone, Copy)]
pub(super) struct Slicing<'a>(pub Gateway<'a>);

impl Slicing<'_> {
    /// `rel` holds only operators that `scans` accepts.
    pub fn of(self, rel: &Rel) -> Option<Sliced> {
        match &rel.kind {
            RelKind::Scan(scan) if scan.limit.is_none() => self.scan(rel, scan),
            RelKind::Filter { input, .. } | RelKind::Sort { input, fetch: None, .. } => self.of(input),
            RelKind::Project { input, exprs } => {
                Some(self.of(input)?.through(&exprs.iter().map(column).collect::<Vec<_>>()))
            }
            RelKind::Join(join) => {
                let sources: Vec<_> = join.output.iter().copied().map(Some).collect();
                Some(self.join(rel, join)?.through(&sources))
            }
            _ => {
                let (input, keys) = grouping(rel)?;
                self.grouped(rel, self.of(input)?, &keys).ok()
            }
        }
    }

    /// Lets an operator that `grouping` knows run whole in each slice. Gives the input back if it cannot, or should not.
    pub fn grouped(self, rel: &Rel, input: Sliced, keys: &[Scalar]) -> Result<Sliced, Sliced> {
        let below = rel.inputs()[0];
        let sliced = if input.is_keyed_by(keys) {
            input.by(rel, Method::Colocated)
        } else {
            let is_wanted = !keys.is_empty() && !has_order(below) && self.wants_shuffle(rel);
            let home =
                self.shuffle_home(&input).filter(|home| is_wanted && self.may_shuffle(below, &input, home));
            let Some(home) = home else { return Err(input) };
            input.shuffled(below, keys.to_vec(), &home).by(rel, Method::Shuffle)
        };

        Ok(match rel.kind {
            RelKind::Aggregate(_) => sliced.through(&keys.iter().map(column).collect::<Vec<_>>()),
            _ => sliced,
        })
    }

    fn scan(self, rel: &Rel, scan: &Scan) -> Option<Sliced> {
        let (cut, deciding) = match domicile_of(scan) {
            Some(domicile) => match (self.home(domicile)?, KeyCut::of(scan, domicile)) {
                (home, Some((cut, deciding))) => (Cut::Keys(home, cut), deciding),
                (home, None) => (Cut::Whole(home), Vec::new()),
            },
            None => {
                let index = scan.index().filter(|_| has_regions_of_its_rows(scan))?;
                let homes = index.partitions.iter().map(|part| {
                    self.home(DomicileId(part.domicile_id)).filter(|home| home.region == part.region)
                });
                (Cut::Regions(homes.collect::<Option<_>>()?), vec![index.region_column_id])
            }
        };

        let showing = |id: &u32| -> Vec<usize> {
            (0..scan.output.len()).filter(|at| scan.fetch[scan.output[*at]] == *id).collect()
        };
        let stage = Stage { narrowed: vec![rel.number], ..Stage::over(cut) };
        Some(Sliced { stage, keys: deciding.iter().map(showing).collect() })
    }

    /// `None`: it is that of GLOBAL tables, or of another database.
    fn home(self, domicile: DomicileId) -> Option<Home> {
        let database = self.0.database;
        let region = match database.regions.is_empty() {
            true => Some("").filter(|_| domicile.0 == database.domicile_id),
            false => database.region_of(domicile),
        };
        Some(Home { region: region?.to_owned(), domicile })
    }

    /// Its keys are positions in the left row ++ the right row.
    fn join(self, rel: &Rel, join: &Join) -> Option<Sliced> {
        if join.strategy == JoinStrategy::Lookup {
            let left = self.of(&join.left)?;
            return self.can_look_up(&left, &join.right).then(|| left.by(rel, Method::Colocated));
        }

        let (left, right) = match (self.of(&join.left), self.of(&join.right)) {
            (Some(left), Some(right)) if are_colocated(join, &left, &right) => {
                return Some(together(join, left, right).by(rel, Method::Colocated));
            }
            sides => sides,
        };
        let shuffle = left.as_ref().zip(right.as_ref()).and_then(|(l, r)| self.join_home(join, l, r));
        let whole_right = left.as_ref().filter(|_| join.kind != JoinKind::Full);
        let whole_right = whole_right.and_then(|left| self.replication(&join.right, left));
        let whole_left = right.as_ref().filter(|_| join.kind == JoinKind::Inner);
        let whole_left = whole_left.and_then(|right| self.replication(&join.left, right));

        let must_shuffle = self.0.exchanges == Exchanges::Shuffle || whole_right.or(whole_left).is_none();
        if let Some(home) = shuffle.filter(|_| must_shuffle) {
            let left =
                left?.shuffled(&join.left, join.on.iter().map(|key| key.left.clone()).collect(), &home);
            let right =
                right?.shuffled(&join.right, join.on.iter().map(|key| key.right.clone()).collect(), &home);
            return Some(together(join, left, right).by(rel, Method::Shuffle));
        }

        let whole_right =
            whole_right.filter(|_| whole_left.is_none() || bytes(&join.right) <= bytes(&join.left));
        let (mut sliced, whole, method) = match whole_right {
            Some(method) => (left?, &join.right, method),
            None => (right?.after(join.left.columns.len()), &join.left, whole_left?),
        };
        if method == Method::Broadcast {
            sliced.stage.inputs.push(Input { top: whole.number, way: Way::Broadcast });
        }
        Some(sliced.by(rel, method))
    }

    /// Whether each slice finds in its own region all rows that it looks up.
    fn can_look_up(self, left: &Sliced, right: &Rel) -> bool {
        let RelKind::Scan(scan) = &right.kind else { return false };
        if let Some(domicile) = domicile_of(scan) {
            let is_near = |home: Home| left.stage.cut.is_within(&home.region);
            return self.is_global(domicile) || self.home(domicile).is_some_and(is_near);
        }

        let (Cut::Regions(_), [regions]) = (&left.stage.cut, &left.keys[..]) else { return false };
        let is_of_left_row = |span: &IndexSpan| match &span.region {
            Some(ColumnConstraint::Equal(Scalar::Outer { level: 1, index, .. })) => regions.contains(index),
            _ => false,
        };
        has_regions_of_its_rows(scan) && scan.all_spans().all(is_of_left_row)
    }

    fn is_global(self, domicile: DomicileId) -> bool {
        domicile.0 == self.0.database.global_domicile_id
    }

    /// How each slice of `other` can have all rows of `side`.
    fn replication(self, side: &Rel, other: &Sliced) -> Option<Method> {
        let cut = &other.stage.cut;
        if matches!(cut, Cut::Regions(_) | Cut::Whole(_)) && self.is_everywhere(side) {
            return Some(Method::Colocated);
        }
        let is_small = self.0.exchanges.are_forced() || bytes(side) <= BROADCAST_BYTES_MAX;
        let may_travel = || cut.homes().iter().all(|home| self.may_travel(side, &home.region));
        (is_small && may_travel()).then_some(Method::Broadcast)
    }

    /// Whether every region computes the same rows from its own replicas. A limit might choose others in each.
    fn is_everywhere(self, rel: &Rel) -> bool {
        match &rel.kind {
            RelKind::Scan(scan) => {
                scan.limit.is_none() && domicile_of(scan).is_some_and(|d| self.is_global(d))
            }
            RelKind::Values(_) | RelKind::Filter { .. } | RelKind::Project { .. } | RelKind::Join(_) => {
                rel.inputs().into_iter().all(|input| self.is_everywhere(input))
            }
            _ => false,
        }
    }

    /// Whether an exchange may bring the rows of a subtree to a region. No policy is asked about that way, so its rows stay out.
    fn may_travel(self, rel: &Rel, region: &str) -> bool {
        let database = self.0.database;
        let stays = |domicile: DomicileId| {
            self.is_global(domicile)
                || database
                    .region_of(domicile)
                    .is_some_and(|home| database.reach_of_region(home).allows(region))
        };
        let all_stay = |scans: Vec<&Scan>| scans.into_iter().flat_map(domiciles_of).all(stays);
        !reads_by_residency_policy(rel) && (!database.confines_any() || scans(rel).is_some_and(all_stay))
    }

    /// Whether what `rel` yields would not fit into a hash table at the gateway.
    fn wants_shuffle(self, rel: &Rel) -> bool {
        let held_bytes = bytes(rel) + rel.rows * HELD_ROW_BYTES;
        self.0.exchanges == Exchanges::Shuffle
            || held_bytes > (self.0.memory_bytes / 2).max(SHUFFLE_BYTES_MIN) as f64
    }

    /// The one region of the rows, else the gateway's, else the first.
    fn shuffle_home(self, sliced: &Sliced) -> Option<Home> {
        let homes = sliced.stage.cut.homes();
        homes.iter().find(|home| home.region == self.0.region).or(homes.first()).cloned()
    }

    /// A cell cannot tell where rows that it has received are from, so it sends them to no other region.
    fn may_shuffle(self, rel: &Rel, sliced: &Sliced, home: &Home) -> bool {
        let stage = &sliced.stage;
        self.may_travel(rel, &home.region)
            && (stage.cut.is_within(&home.region) || stage.shuffles().next().is_none())
    }

    /// Where both sides of a join meet, if they should be shuffled and may: at the larger one.
    fn join_home(self, join: &Join, left: &Sliced, right: &Sliced) -> Option<Home> {
        let JoinStrategy::Hash { build_left } = join.strategy else { return None };
        let has_keys = !join.on.is_empty() && !join.null_aware && join.on.iter().all(hashes_alike);
        if !has_keys
            || !self.wants_shuffle(if build_left { &join.left } else { &join.right })
            || has_order(&join.left)
            || has_order(&join.right)
        {
            return None;
        }

        let home = self.shuffle_home(if bytes(&join.left) < bytes(&join.right) { right } else { left })?;
        (self.may_shuffle(&join.left, left, &home) && self.may_shuffle(&join.right, right, &home))
            .then_some(home)
    }
}

/// The input and the keys of an operator that treats each group of rows by itself.
pub(super) fn grouping(rel: &Rel) -> Option<(&Rel, Vec<Scalar>)> {
    Some(match &rel.kind {
        RelKind::Aggregate(aggregate) if aggregate.sets.is_none() => {
            (&aggregate.input, aggregate.groups.clone())
        }
        RelKind::Window(window) => (&window.input, window.partition.clone()),
        RelKind::DistinctOn { input, keys } => (&**input, keys.clone()),
        RelKind::Distinct { input } => {
            (&**input, input.columns.iter().enumerate().map(|(at, c)| Scalar::column(at, c.ty)).collect())
        }
        _ => return None,
    })
}

/// Whether an operator above may rely on the order of the rows.
pub(super) fn has_order(rel: &Rel) -> bool {
    match &rel.kind {
        RelKind::Scan(scan) => scan.ordered,
        RelKind::Sort { .. } => true,
        RelKind::Aggregate(_) => false,
        _ => rel.inputs().into_iter().any(has_order),
    }
}

/// Whether a scan of an index with a part for each region finds its rows in the region of their entries.
fn has_regions_of_its_rows(scan: &Scan) -> bool {
    scan.index().is_some_and(|index| !index.partitions.is_empty()) && lies_with_its_rows(scan)
}

fn are_colocated(join: &Join, left: &Sliced, right: &Sliced) -> bool {
    let is_compared = |(of_left, of_right): (&Vec<usize>, &Vec<usize>)| {
        let shows = |expr: &Scalar, columns: &[usize]| column(expr).is_some_and(|at| columns.contains(&at));
        join.on
            .iter()
            .any(|key| hashes_alike(key) && shows(&key.left, of_left) && shows(&key.right, of_right))
    };
    !join.null_aware
        && left.stage.cut.is_like(&right.stage.cut)
        && left.keys.len() == right.keys.len()
        && left.keys.iter().zip(&right.keys).all(is_compared)
}

/// The join of sides that are cut alike. A column that an outer join fills with NULL says nothing of the slice.
fn together(join: &Join, left: Sliced, right: Sliced) -> Sliced {
    let (Sliced { mut stage, mut keys }, right) = (left, right.after(join.left.columns.len()));
    for (key, of_right) in keys.iter_mut().zip(right.keys) {
        match join.kind {
            JoinKind::Inner => key.extend(of_right),
            JoinKind::Full => key.clear(),
            JoinKind::Left | JoinKind::Semi | JoinKind::Anti => {}
        }
    }

    // The ranges of the larger side give the borders.
    let mut other = right.stage;
    if join.left.cost.total_ns < join.right.cost.total_ns {
        std::mem::swap(&mut stage, &mut other);
    }
    stage.absorb(other);
    Sliced { stage, keys }
}

/// Whether equal values of the two sides get the same hash in a shuffle.
fn hashes_alike(key: &JoinKey) -> bool {
    let types = [key.left.ty().id, key.right.ty().id];
    let are_among = |family: &[TypeId]| types.iter().all(|ty| family.contains(ty));
    types[0] == types[1]
        || are_among(&[TypeId::INT2, TypeId::INT4, TypeId::INT8])
        || are_among(&[TypeId::TEXT, TypeId::VARCHAR])
}

/// The column that an expression shows, with the same equality.
fn column(expr: &Scalar) -> Option<usize> {
    match expr {
        Scalar::Column { index, .. } => Some(*index),
        Scalar::Relabel { arg, ty } if ty.id == TypeId::TEXT && arg.ty().id == TypeId::VARCHAR => column(arg),
        _ => None,
    }
}
