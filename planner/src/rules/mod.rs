//! Rewrites of bound trees, one file for each rule, and the passes that finish a plan. Until `number_columns` runs, columns
//! are identities: a rule moves an expression without renumbering it.

pub mod backends;
mod barriers;
pub mod catalog_keys;
mod lookups;
mod choose_index;
mod computed_region;
mod conditions;
mod copies;
mod defer_conditions;
pub mod effects;
mod equal_keys;
mod estimate;
mod exclude_children;
mod expand_partitions;
mod fence_summaries;
mod fold;
mod goal;
mod group_subqueries;
mod hoist_subqueries;
mod hold_repeated;
mod implication;
mod index_candidate;
mod index_match;
mod index_order;
mod index_union;
mod inline_ctes;
mod joins;
mod key_conditions;
mod leakproof;
mod lift_calls;
mod limit_windows;
mod lock_recheck;
mod lock_step;
mod look_up;
mod look_up_ctids;
pub(crate) mod nearest;
mod number_columns;
mod path;
mod paths;
mod postpone_locks;
mod postpone_subqueries;
mod probes;
mod prune_columns;
mod push_down_filter;
mod push_down_not;
mod read_ends;
pub mod search_catalogs;
mod shard_key;
mod skip_unread;
pub mod spans;
mod split_or;
mod steps;
mod trace_sources;
mod unnest_subqueries;
mod xmin_uses;

pub(crate) use conditions::fails_by_row;
pub use conditions::stopping_at_null;
pub(crate) use copies::{check_forced_copies, is_too_large_to_copy};
pub use fold::fold;
pub(crate) use fold::is_foldable;
pub use implication::implies;
pub(crate) use leakproof::barrier;
pub(crate) use lock_recheck::{is_filtered_scan, pass_on};
pub use number_columns::number_scalar;
pub use probes::Probes;

use crate::bind::Binder;
use crate::budget::too_complex;
use crate::calls::Calls;
use crate::error::Result;
use crate::partitions::AppendOrder;
use crate::plan::*;
use crate::program::Chain;
use crate::row_check::{RowCheck, RowTest};
use crate::row_query::ViewCheck;
use crate::scalar::{Scalar, SubqueryKind};
use crate::view::Methods;
use datum::function::Volatility;
use datum::{Cast, SqlType, TypeId};
use goal::{Goal, Wanted};
use path::Path;
use std::collections::{HashMap, HashSet};

/// Scans and projections that the compiled road takes have at most so many rows of VALUES.
const COMPILED_VALUES_MAX: usize = 10_000;
/// The estimated time of a scan with a filter that it takes at most: that of about 20,000 rows.
pub const COMPILED_SCAN_NS_MAX: f64 = 4e6;

/// Aggregates of one statement that are planned again with fewer groups. Each attempt may contain others.
const REDUCTIONS_MAX: usize = 24;
/// The same for the joins within a leaf of another, which are ordered again for their first rows.
const REORDERINGS_MAX: usize = 16;
/// Times that one statement plans a leaf of a join as a subplan, to learn its cost.
const SUBPLANS_MAX: usize = 32;

/// How deep the operators of a plan may lie within one another. The executors descend through them by recursion.
const PLAN_DEPTH_MAX: usize = 4_000;

/// Applies f to each expression of one operator (not of its inputs).
pub fn node_scalars_mut(rel: &mut Rel) -> Vec<&mut Scalar> {
    match &mut rel.kind {
        RelKind::Values(rows) => rows.iter_mut().flatten().collect(),
        RelKind::Scan(s) => s.scalars_mut(),
        RelKind::Append(append) => {
            let own = match &mut append.order {
                AppendOrder::Merged(keys) => keys.iter_mut().map(|key| &mut key.expr).collect(),
                AppendOrder::Fallback(rows) => vec![rows],
                AppendOrder::Forward | AppendOrder::Backward => Vec::new(),
            };
            append.operands.iter_mut().chain(own).collect()
        }
        RelKind::VirtualScan(s) => s.filter.iter_mut().collect(),
        RelKind::TableFunction { calls, .. } => calls.iter_mut().flat_map(|c| &mut c.args).collect(),
        RelKind::Filter { predicate, .. } => vec![predicate],
        RelKind::Project { exprs, .. } => exprs.iter_mut().collect(),
        RelKind::ProjectSet { exprs, .. } => exprs
            .iter_mut()
            .flat_map(|e| match e {
                ProjectItem::Scalar(s) => std::slice::from_mut(s).iter_mut(),
                ProjectItem::Set(c) => c.args.iter_mut(),
            })
            .collect(),
        RelKind::Join(j) => {
            j.on.iter_mut().flat_map(|k| [&mut k.left, &mut k.right]).chain(&mut j.residual).collect()
        }
        RelKind::Apply(a) => {
            let mut out: Vec<&mut Scalar> = a.guard.iter_mut().collect();
            match &mut a.kind {
                ApplyKind::Lateral { on: Some(e), .. } | ApplyKind::Quantified { test: e, .. } => out.push(e),
                ApplyKind::Lock(step) => {
                    out.extend(
                        step.tables.iter_mut().flat_map(|table| &mut table.columns).chain(&mut step.values),
                    );
                }
                _ => {}
            }
            out
        }
        RelKind::Aggregate(a) => {
            let mut out: Vec<&mut Scalar> = a.groups.iter_mut().collect();
            for c in &mut a.calls {
                out.extend(
                    c.args.iter_mut().chain(&mut c.filter).chain(c.order_by.iter_mut().map(|k| &mut k.expr)),
                );
            }
            out
        }
        RelKind::Window(w) => {
            let mut out: Vec<&mut Scalar> = w.partition.iter_mut().collect();
            out.extend(w.order.iter_mut().map(|k| &mut k.expr));
            for c in &mut w.calls {
                out.extend(c.args.iter_mut().chain(&mut c.filter));
                for bound in [&mut c.frame.start, &mut c.frame.end] {
                    if let FrameBound::Preceding(e) | FrameBound::Following(e) = bound {
                        out.push(e);
                    }
                }
            }
            out
        }
        RelKind::Sort { keys, fetch, .. } => keys.iter_mut().map(|k| &mut k.expr).chain(fetch).collect(),
        RelKind::Limit { limit, offset, ties, .. } => {
            limit.iter_mut().chain(offset).chain(ties.iter_mut().map(|k| &mut k.expr)).collect()
        }
        RelKind::DistinctOn { keys, .. } => keys.iter_mut().collect(),
        RelKind::Distinct { .. }
        | RelKind::SetOp { .. }
        | RelKind::Recursive { .. }
        | RelKind::WorkingTable { .. }
        | RelKind::CteScan { .. } => vec![],
    }
}
/// Applies `f` to each expression of a tree (whole expressions; not inside subqueries).
pub fn for_each_scalar_mut(rel: &mut Rel, f: &mut dyn FnMut(&mut Scalar)) {
    node_scalars_mut(rel).into_iter().for_each(&mut *f);
    for input in rel.inputs_mut() {
        for_each_scalar_mut(input, f);
    }
}
/// Applies `f` to each operator of a tree, those inside subqueries of expressions too, inputs first.
pub fn for_each_rel_mut(rel: &mut Rel, f: &mut dyn FnMut(&mut Rel)) {
    for input in rel.inputs_mut() {
        for_each_rel_mut(input, f);
    }
    for s in node_scalars_mut(rel) {
        s.transform(&mut |s| {
            if let Scalar::Subquery(sub) = s {
                for_each_rel_mut(&mut sub.rel, f);
            }
        });
    }
    f(rel);
}

/// The columns that an expression names, with those inside its subqueries that they do not produce.
pub fn used(s: &Scalar, out: &mut HashSet<usize>) {
    match s {
        Scalar::Column { index, .. } => {
            out.insert(*index);
        }
        Scalar::Subquery(sub) => {
            out.extend(free_columns(&sub.rel));
            if let SubqueryKind::Quantified { right, .. } = &sub.kind {
                let mut inner = HashSet::new();
                right.iter().for_each(|r| used(r, &mut inner));
                let own: HashSet<usize> = sub.rel.columns.iter().map(|c| c.id).collect();
                out.extend(inner.difference(&own));
            }
        }
        _ => {}
    }
    s.children().into_iter().for_each(|c| used(c, out));
}
pub fn used_by(s: &Scalar) -> HashSet<usize> {
    let mut out = HashSet::new();
    used(s, &mut out);
    out
}
/// Columns that a tree names but does not produce: what makes it correlated.
pub fn free_columns(rel: &Rel) -> HashSet<usize> {
    fn walk(rel: &mut Rel, used_ids: &mut HashSet<usize>, made: &mut HashSet<usize>) {
        made.extend(rel.columns.iter().map(|c| c.id));
        match &rel.kind {
            RelKind::Scan(s) => made.extend(&s.fetch_ids),
            RelKind::VirtualScan(s) => made.extend(&s.fetch_ids),
            _ => {}
        }
        for s in node_scalars_mut(rel) {
            used(s, used_ids);
        }
        for input in rel.inputs_mut() {
            walk(input, used_ids, made);
        }
    }
    let (mut used_ids, mut made) = (HashSet::new(), HashSet::new());
    walk(&mut rel.clone(), &mut used_ids, &mut made);
    used_ids.difference(&made).copied().collect()
}

/// Puts a filter with these conditions above `rel`, if there are any.
fn wrap(rel: Rel, predicates: Vec<Scalar>) -> Rel {
    match Scalar::conjunction(predicates) {
        None => rel,
        Some(predicate) => {
            let columns = rel.columns.clone();
            Rel::new(RelKind::Filter { input: Box::new(rel), predicate }, columns)
        }
    }
}

pub fn ids(rel: &Rel) -> HashSet<usize> {
    rel.columns.iter().map(|c| c.id).collect()
}
/// Whether evaluating twice, or not at all, may be noticed. Any call in the session counts, since few operators can wait for one.
pub fn is_volatile(s: &Scalar) -> bool {
    varies(s, Calls::Sequence)
}

/// As `is_volatile`, for a rule that only moves a whole condition, or drops an expression.
fn is_declared_volatile(s: &Scalar) -> bool {
    varies(s, Calls::Volatile)
}

fn varies(s: &Scalar, least: Calls) -> bool {
    s.any(&mut |s| match s {
        Scalar::Routine { .. } | Scalar::Checked { .. } => Calls::of(s) >= least,
        Scalar::Pure { routine, .. } => routine.volatility == Volatility::Volatile,
        Scalar::Call { function, .. } => function.volatility == Volatility::Volatile,
        Scalar::Operator { operator, .. } => operator.volatility == Volatility::Volatile,
        Scalar::Subquery(_) => true,
        _ => false,
    })
}

/// Whether an expression calls a volatile function, in its subqueries too.
pub fn calls_volatile(s: &Scalar) -> bool {
    s.any(&mut |s| match s {
        Scalar::Call { function, .. } => function.volatility == Volatility::Volatile,
        Scalar::Routine { callee, .. } => callee.descriptor().volatility() == Volatility::Volatile,
        Scalar::Pure { routine, .. } => routine.volatility == Volatility::Volatile,
        Scalar::Subquery(sub) => tree_calls_volatile(&mut sub.rel.clone()),
        _ => false,
    })
}

fn tree_calls_volatile(rel: &mut Rel) -> bool {
    let mut found = false;
    for_each_scalar_mut(rel, &mut |s| found |= calls_volatile(s));
    found
}

/// Takes the conjuncts out of the filter of a lookup join's scan that differ from one left row to the next, as conditions over
/// left row ++ right row. The columns that they need are appended to the scan's output.
pub fn take_conditions_on_pairs(scan: &mut Scan, left_len: usize) -> Vec<Scalar> {
    let conjuncts = scan.filter.take().map_or(Vec::new(), Scalar::conjuncts);
    let (mut on_pairs, own): (Vec<_>, Vec<_>) =
        conjuncts.into_iter().partition(|c| names_left(c) || is_volatile(c));
    scan.filter = Scalar::conjunction(own);

    for condition in &mut on_pairs {
        condition.transform(&mut |scalar| match scalar {
            Scalar::Column { index, .. } => {
                scan.output.push(*index);
                *index = left_len + scan.output.len() - 1;
            }
            Scalar::Outer { level: 1, index, ty } => *scalar = Scalar::column(*index, *ty),
            Scalar::Outer { level, .. } => *level -= 1,
            _ => {}
        });
    }
    on_pairs
}

/// Whether the right side of a lookup join must lock the rows of each left row by a scan of their own.
///
/// A batch would lock rows that a LIMIT never fetches. It also locks before the conditions on pairs are tested. That is acceptable
/// only if each key names at most one row, and no such condition is volatile, since a row security policy may be among those.
pub fn locks_singly(scan: &Scan) -> bool {
    let Some(lock) = scan.lock else { return false };
    let has_points = reads_points(scan);
    !lock.is_of_write && !locks_by_key(scan)
        || scan.filter.iter().any(|filter| is_volatile(filter) || names_left(filter) && !has_points)
}

/// Whether a scan waits for the locks of rows that their keys alone have chosen. One request then takes the locks of many, in order.
pub fn locks_by_key(scan: &Scan) -> bool {
    let waits = scan.lock.is_some_and(|lock| lock.wait == kv::request::WaitPolicy::Block);
    waits && scan.filter.is_none() && scan.index_id == scan.table.descriptor.primary.id && reads_points(scan)
}

fn reads_points(scan: &Scan) -> bool {
    let are_points = |index| scan.spans.iter().all(|span| span.is_point(&scan.table.descriptor, index));
    scan.index().is_some_and(are_points)
}

fn names_left(condition: &Scalar) -> bool {
    condition.any(&mut |s| matches!(s, Scalar::Outer { level: 1, .. }))
}

/// Whether a tree depends on an outer row, or on the round of a recursion around it.
fn is_correlated(rel: &mut Rel) -> bool {
    let mut recursions = Vec::new();
    for_each_rel_mut(rel, &mut |r| match r.kind {
        RelKind::WorkingTable { number } => recursions.push(number),
        RelKind::Recursive { number, .. } => recursions.retain(|n| *n != number),
        _ => {}
    });
    !recursions.is_empty() || !free_columns(rel).is_empty()
}

/// Whether an expression gives the same for the same row forever, by what PostgreSQL calls immutable.
pub fn is_immutable(s: &Scalar) -> bool {
    // Text of these is called immutable, although settings change how it prints.
    let printed = |ty: TypeId| matches!(ty, TypeId::FLOAT4 | TypeId::FLOAT8 | TypeId::BYTEA);
    // Without an entry (json) there is nothing but the text.
    let by_cast = |from: TypeId, to: TypeId, cast: Option<&Cast>| {
        printed(from) || printed(to) || cast.is_none_or(|c| c.volatility == Volatility::Immutable)
    };
    !s.any(&mut |s| match s {
        Scalar::Call { function, .. } => function.volatility != Volatility::Immutable,
        // Text and another value are joined by that value's cast to text.
        Scalar::Operator { operator, args, ty } if operator.name == "||" && ty.id == TypeId::TEXT => {
            let is_fixed = |from: TypeId| match datum::cast::find_cast(from, TypeId::TEXT) {
                None => from.category() == 'S' || matches!(from, TypeId::JSON | TypeId::JSONB),
                cast => by_cast(from, TypeId::TEXT, cast),
            };
            operator.volatility != Volatility::Immutable && !args.iter().all(|arg| is_fixed(arg.ty().id))
        }
        Scalar::Operator { operator, .. }
        | Scalar::InList { operator, .. }
        | Scalar::Quantified { operator, .. }
        | Scalar::IsDistinct { equal: operator, .. }
        | Scalar::NullIf { equal: operator, .. }
        | Scalar::MinMax { less: operator, .. } => operator.volatility != Volatility::Immutable,
        Scalar::Cast { cast, .. } | Scalar::CastArray { cast, .. } => {
            !by_cast(cast.from, cast.to, Some(*cast))
        }
        Scalar::CastViaText { arg, ty } => {
            let from = arg.ty().id;
            !by_cast(from, ty.id, datum::cast::find_cast(from, ty.id))
        }
        Scalar::Pure { routine, .. } => routine.volatility != Volatility::Immutable,
        Scalar::Routine { .. } | Scalar::Subquery(_) => true,
        _ => false,
    })
}

/// What rules share: fresh identities, slots, the catalog.
pub(crate) struct Rules<'b, 'a> {
    pub binder: &'b mut Binder<'a>,
    pub slots: Vec<Slot>,
    /// The common table expressions that become part of their readers, by number.
    inlined: HashMap<usize, inline_ctes::Inlined>,
    /// The first error of a constant expression.
    failure: Option<datum::DatumError>,
    /// Columns of the tree at hand that somebody asks for: an index need not hold the others.
    pub needed: HashSet<usize>,
    methods: Methods,
    /// As `Methods::region_round_trip_ms`; `None`: the joins run there.
    round_trip_ms: Option<u32>,
    tables: estimate::cost::Tables,
    /// The columns and rows of common table expressions, by number.
    cte_profiles: HashMap<usize, (Vec<Scalar>, estimate::Profile)>,
    reductions_left: usize,
    reorderings_left: usize,
    subplans_left: usize,
    /// The tree at hand is a subquery that runs only if its value is needed.
    is_deferred: bool,
    /// The statement calls `set_config`, so the value of any subquery may depend on when it runs.
    changes_settings: bool,
    /// Absent unless the plan is a generic one whose values will be looked at.
    probes: Option<&'b mut Probes>,
}

impl Rules<'_, '_> {
    /// All rules over one tree, of which all rows are read.
    fn run(&mut self, rel: Rel) -> Result<Rel> {
        self.run_for(rel, Wanted::All)
    }

    fn run_for(&mut self, mut rel: Rel, wanted: Wanted) -> Result<Rel> {
        self.inline_ctes(&mut rel);
        for_each_rel_mut(&mut rel, &mut |rel| self.derive_recheck(rel));
        skip_unread::skip_unread(&mut rel);
        for_each_scalar_mut(&mut rel, &mut effects::limit_exists);
        let has_calls = lift_calls::tree_suspends(&mut rel);
        if has_calls {
            for_each_rel_mut(&mut rel, &mut lift_calls::postpone_calls);
        }
        postpone_subqueries::postpone_subqueries(&mut rel);
        postpone_locks::postpone_locks(&mut rel);
        for_each_scalar_mut(&mut rel, &mut |s| self.fold(s));
        let columns: Vec<usize> = rel.columns.iter().map(|c| c.id).collect();
        rel = self.unnest(rel)?;
        if has_join(&rel) {
            // What stood in subqueries has not been folded, and estimates need its constants.
            for_each_scalar_mut(&mut rel, &mut fold);
        }
        if has_calls {
            self.settle_calls(&mut rel);
        }
        if self.binder.has_policies && !(self.changes_settings && self.is_deferred) {
            self.settle_operands(&mut rel);
        }
        let has_summaries = self.fence_summaries(&mut rel);
        rel = push_down_filter::push_down(rel, vec![]);
        if has_summaries {
            fence_summaries::pass_conditions(&mut rel);
        }
        if has_calls {
            self.free_joins_of_calls(&mut rel)?;
        }
        self.look_up_ctids(&mut rel);
        if self.binder.has_policies {
            barriers::lift(&mut rel);
        }
        self.limit_windows(&mut rel);
        self.read_ends(&mut rel)?;
        let has_searches = nearest::branch(&mut rel, &self.methods, self.binder);
        rel = self.choose(rel, wanted)?.plan;
        self.plan_lock_steps(&mut rel)?;
        if has_searches {
            nearest::settle(&mut rel);
        }
        if has_summaries {
            fence_summaries::remove_fences(&mut rel);
        }
        if has_calls {
            self.lift_calls(&mut rel)?;
        }
        self.complete(&mut rel, wanted);

        // joins may have changed the order of the columns
        if rel.columns.iter().map(|c| c.id).ne(columns.iter().copied()) {
            let out: Vec<Column> =
                columns.iter().filter_map(|id| rel.columns.iter().find(|c| c.id == *id).cloned()).collect();
            let exprs = out.iter().map(|c| Scalar::column(c.id, c.ty)).collect();
            let (rows, cost) = (rel.rows, rel.cost);
            rel = Rel { rows, cost, ..Rel::new(RelKind::Project { input: Box::new(rel), exprs }, out) };
        }
        Ok(rel)
    }

    /// The rules that go by cost. Conditions have reached the scans.
    fn choose(&mut self, mut rel: Rel, wanted: Wanted) -> Result<Path> {
        if has_join(&rel) {
            self.needed = prune_columns::needed(&mut rel);
        }
        rel = self.order_joins_for(rel, &Goal::of(wanted)).0;
        self.expand_partitions(&mut rel)?;
        Ok(self.choose_path(rel, wanted))
    }

    /// The last of these rules. Joins are ordered, and partitions expanded.
    fn choose_path(&mut self, mut rel: Rel, wanted: Wanted) -> Path {
        self.note_probes(&mut rel);
        self.needed = prune_columns::needed(&mut rel);
        self.best_path(rel, wanted)
    }

    /// The rules for a tree whose path has been chosen.
    fn complete(&mut self, rel: &mut Rel, wanted: Wanted) {
        let rows = (wanted != Wanted::All).then(|| rel.rows * wanted.share(rel.rows, 1.0));
        self.size_first_pages(rel, rows);
        hold_repeated::lift_outer_conditions(rel);
        effects::lift_from_scans(rel);
        prune_columns::prune(rel);
        estimate::cost::annotate(rel, &self.tables);
        search_catalogs::search_catalogs(rel);
        self.hold_repeated(rel);
    }

    fn fold(&mut self, s: &mut Scalar) {
        fold(s);
        self.failure = self.failure.take().or_else(|| fold::failure(s));
        self.binder.check_inlined_literals(s);
    }
}

fn depth(rel: &Rel) -> usize {
    1 + rel.inputs().into_iter().map(depth).max().unwrap_or(0)
}

fn has_join(rel: &Rel) -> bool {
    matches!(rel.kind, RelKind::Join(_)) || rel.inputs().into_iter().any(has_join)
}

/// Runs the rules over a query or a write, and gives its result columns.
fn run_kind(r: &mut Rules<'_, '_>, kind: &mut PlanKind) -> Result<Vec<Column>> {
    let mut columns = Vec::new();
    let empty = || Rel::one_row();
    match kind {
        PlanKind::Query(rel) => {
            let wanted = if r.binder.is_cursor { Wanted::OF_CURSOR } else { Wanted::All };
            **rel = r.run_for(std::mem::replace(rel, empty()), wanted)?;
            columns = rel.columns.clone();
        }
        PlanKind::Insert(i) => {
            i.source = r.run(std::mem::replace(&mut i.source, empty()))?;
            let mut rest: Vec<&mut Scalar> = i.returning.iter_mut().flat_map(|x| &mut x.exprs).collect();
            if let Some(OnConflict {
                action: ConflictAction::Update { assignments, filter }, visible, ..
            }) = &mut i.on_conflict
            {
                rest.extend(assignments.iter_mut().map(|(_, e)| e).chain(filter));
                rest.extend(visible.iter_mut().map(|check| &mut check.condition));
            }
            r.only_slots(rest)?;
            run_view_checks(r, &mut i.view_checks)?;
            columns = i.returning.as_ref().map_or(vec![], |x| x.columns.clone());
        }
        PlanKind::Update(u) => {
            u.assignments.iter_mut().for_each(|(_, e)| r.fold(e));
            lock_recheck::add_step_of_write(&mut u.source);
            u.source = r.run(std::mem::replace(&mut u.source, empty()))?;
            r.only_slots(u.returning.iter_mut().flat_map(|x| &mut x.exprs).collect())?;
            run_view_checks(r, &mut u.view_checks)?;
            columns = u.returning.as_ref().map_or(vec![], |x| x.columns.clone());
        }
        PlanKind::Delete(d) => {
            lock_recheck::add_step_of_write(&mut d.source);
            d.source = r.run(std::mem::replace(&mut d.source, empty()))?;
            r.only_slots(d.returning.iter_mut().flat_map(|x| &mut x.exprs).collect())?;
            columns = d.returning.as_ref().map_or(vec![], |x| x.columns.clone());
        }
        PlanKind::CopyTo(c) => c.source = r.run(std::mem::replace(&mut c.source, empty()))?,
        PlanKind::Call(procedure) => {
            let fields = procedure.callee.fields.iter().flat_map(|row| row.names.iter().zip(&row.types));
            columns = fields
                .map(|(name, ty)| Column { id: 0, name: name.clone(), ty: *ty, source: None })
                .collect();
        }
        _ => {}
    }
    for condition in kind.row_checks_mut().iter_mut().filter_map(RowCheck::condition_mut) {
        fold(condition);
        r.only_slots(vec![condition])?;
    }
    Ok(columns)
}

fn run_view_checks(r: &mut Rules<'_, '_>, checks: &mut Option<Vec<ViewCheck>>) -> Result<()> {
    r.only_slots(checks.iter_mut().flatten().map(|check| &mut check.condition).collect())
}

/// Runs the rules over what the binder made, and completes the plan.
///
/// # Errors
/// `FeatureNotSupported`: a correlation that no operator runs; `Internal`.
pub(crate) fn finish(
    mut b: Binder<'_>,
    mut kind: PlanKind,
    parameters: Vec<SqlType>,
    probes: Option<&mut Probes>,
) -> Result<Plan> {
    if let PlanKind::Query(rel) = &mut kind {
        b.inline_queries(rel);
    }
    if b.names_xmin {
        xmin_uses::check(&b, &kind)?;
    }
    let result_sources = trace_sources::trace_statement(&mut b, &mut kind).into();
    let methods = b.view.methods();
    let ctes = b.ctes.iter_mut().filter_map(|cte| cte.rel.as_mut());
    let is_near = methods.fragments && estimate::joins_run_near_rows(&mut kind, ctes, b.view);
    let ctes = b.ctes.iter_mut().filter_map(|cte| cte.rel.as_mut());
    let changes_settings = ctes.chain(kind.source_mut()).any(effects::changes_settings);
    let mut r = Rules {
        methods,
        round_trip_ms: (!is_near).then_some(methods.region_round_trip_ms),
        binder: &mut b,
        slots: vec![],
        inlined: HashMap::new(),
        failure: None,
        needed: HashSet::new(),
        tables: HashMap::new(),
        cte_profiles: HashMap::new(),
        reductions_left: REDUCTIONS_MAX,
        reorderings_left: REORDERINGS_MAX,
        subplans_left: SUBPLANS_MAX,
        is_deferred: false,
        changes_settings,
        probes,
    };
    r.hold_steps();
    r.choose_inlined()?;
    let mut steps = r.run_steps()?;
    let first_slot = r.slots.len();
    let columns = run_kind(&mut r, &mut kind)?;
    steps.own_slots = first_slot..r.slots.len();

    // CTEs that are still read, in order; their scans are renumbered.
    let mut ctes = Vec::new();
    let mut numbers: Vec<Option<usize>> = Vec::new();
    // The rules may add some.
    while let Some(entry) = r.binder.ctes.get_mut(numbers.len()) {
        let (name, planned) = (entry.name.clone(), entry.planned);
        let read = entry.references > 0;
        match entry.rel.take().filter(|_| read) {
            None => numbers.push(None),
            Some(rel) => {
                let rel = if planned { rel } else { r.run(rel)? };
                numbers.push(Some(ctes.len()));
                ctes.push(Cte { name, rel });
            }
        }
    }
    for part in steps.iter_mut().map(|step| &mut step.kind).chain([&mut kind]) {
        part.row_queries_mut()
            .into_iter()
            .for_each(|query| query.cte = numbers[query.cte].unwrap_or(query.cte));
    }
    let Rules { mut slots, failure, .. } = r;
    let mut trees: Vec<&mut Rel> =
        slots.iter_mut().map(|s| &mut s.rel).chain(ctes.iter_mut().map(|c| &mut c.rel)).collect();
    steps.iter_mut().for_each(|step| step.cte = step.cte.and_then(|cte| numbers[cte]));
    trees.extend(steps.sources_mut().chain(kind.source_mut()));
    let (mut volatile, mut calls) = (false, Calls::None);
    let mut locks = false;
    let mut needs_backends = false;
    let (mut lookups, mut scans) = (crate::plan::Lookups::default(), 0);
    for rel in trees {
        if depth(rel) > PLAN_DEPTH_MAX {
            return Err(too_complex(format!("plan has more than {PLAN_DEPTH_MAX} levels of operators")));
        }
        for_each_rel_mut(rel, &mut |x| {
            if let RelKind::CteScan { cte, .. } = &mut x.kind {
                *cte = numbers[*cte].unwrap_or(*cte);
            }
            if let RelKind::Scan(s) = &x.kind {
                locks |= s.lock.is_some();
                scans += 1;
            }
            needs_backends |= backends::are_needed_by(x);
            lookups::add(&mut lookups, x);
        });
        for_each_scalar_mut(rel, &mut |s| {
            if is_volatile(s) {
                volatile |= is_declared_volatile(s);
                calls = calls.max(Calls::of(s));
            }
        });
        number_columns::number_rel(rel, &mut Vec::new())?;
    }
    calls = steps.kinds().chain([&kind]).map(own_calls).fold(calls, Calls::max);
    lookups::add_result(&mut lookups, &columns, scans);
    let reads = matches!(kind, PlanKind::Query(_) | PlanKind::CopyTo(_)) && steps.is_empty();
    let partitions = b.written_trees(steps.kinds().chain([&kind]))?;
    let fires_triggers =
        steps.kinds().chain([&kind]).any(|part| crate::triggers::are_fired_by(part, &partitions));
    if matches!(kind, PlanKind::Ddl(_)) {
        // A schema change reads its literals itself, and they may name the object that it creates.
        b.open_literals.clear();
    }
    let mut plan = Plan {
        kind,
        column_collations: b.result_collations(&columns),
        columns,
        result_sources,
        parameters,
        slots,
        ctes,
        steps,
        partitions,
        read_only: reads && !locks && !volatile,
        volatile,
        calls,
        fires_triggers,
        needs_backends,
        lookups,
        access: std::mem::take(&mut b.access),
        policy_inputs: std::mem::take(&mut b.policy_inputs),
        versions: std::mem::take(&mut b.versions),
        road: Road::Router,
        failure,
        open_literals: std::mem::take(&mut b.open_literals),
        labels: std::mem::take(&mut b.labels),
        is_cursor: b.is_cursor,
        cursor_keys: std::mem::take(&mut b.cursor_keys),
    };
    if let PlanKind::Explain(e) = &plan.kind {
        plan.access = e.statement.access.clone();
        plan.policy_inputs = e.statement.policy_inputs.clone();
        plan.versions = e.statement.versions.clone();
        plan.open_literals = e.statement.open_literals.clone();
        let ty = if e.json { TypeId::JSON } else { TypeId::TEXT };
        plan.columns = vec![Column { id: 0, name: "QUERY PLAN".into(), ty: ty.plain(), source: None }];
    }
    plan.road = road(&plan);
    Ok(plan)
}

/// The calls of a statement beyond those in its trees.
fn own_calls(kind: &PlanKind) -> Calls {
    let of_queries = kind.row_checks().iter().filter_map(|check| match &check.test {
        RowTest::Query { plan, .. } => Some(plan.calls),
        RowTest::Condition(_) => None,
    });
    of_queries.fold(Calls::of_all(kind.own_scalars()), Calls::max)
}

/// Which executor runs it: key-value requests for what reads few keys, DataFusion for the rest.
fn road(plan: &Plan) -> Road {
    let simple =
        |rel: &Rel| plan.ctes.is_empty() && is_compiled(rel) && plan.slots.iter().all(is_compiled_slot);
    let by = |compiled: bool| if compiled { Road::Compiled } else { Road::DataFusion };
    match &plan.kind {
        PlanKind::Query(rel) => by(simple(rel)),
        PlanKind::Insert(i) => by(simple(&i.source)),
        PlanKind::Update(u) => by(simple(&u.source)),
        PlanKind::Delete(d) => by(simple(&d.source)),
        PlanKind::CopyTo(c) => by(simple(&c.source)),
        PlanKind::CopyFrom(_) => Road::Compiled,
        PlanKind::Empty
        | PlanKind::Call(_)
        | PlanKind::Explain(_)
        | PlanKind::Ddl(_)
        | PlanKind::Session(_) => Road::Router,
    }
}

/// EXISTS stops at the first row, which bounds a scan of everything as a limit does.
fn is_compiled_slot(slot: &Slot) -> bool {
    is_compiled(&slot.rel) || slot.kind == SlotKind::Exists && is_one_scan(&slot.rel)
}

fn is_one_scan(rel: &Rel) -> bool {
    match &rel.kind {
        RelKind::Scan(scan) => scan.store == Store::Rows,
        RelKind::Filter { input, .. } | RelKind::Project { input, .. } => is_one_scan(input),
        _ => false,
    }
}

fn is_compiled(rel: &Rel) -> bool {
    match &rel.kind {
        RelKind::Values(rows) => rows.len() <= COMPILED_VALUES_MAX,
        RelKind::Append(append) => {
            !matches!(append.order, AppendOrder::Merged(_)) && append.inputs.iter().all(is_compiled)
        }
        RelKind::Scan(s) if s.store == Store::Columns => false,
        // A scan of everything is compiled only if a limit or a lock bounds or needs it.
        RelKind::Scan(s) => {
            let is_whole = |span: &IndexSpan| span.columns.iter().all(ColumnConstraint::is_not_null);
            s.lock.is_some()
                || (s.limit.is_some() || !s.spans.iter().any(is_whole)) && !sifts_many_rows(rel, s)
        }
        RelKind::Filter { input, .. } | RelKind::Project { input, .. } | RelKind::Limit { input, .. } => {
            is_compiled(input)
        }
        _ => false,
    }
}

/// Whether a scan is known to read so many rows for its filter that a program in the cells is quicker.
fn sifts_many_rows(rel: &Rel, scan: &Scan) -> bool {
    let bounds = scan.spans.iter().flat_map(IndexSpan::constraints).flat_map(ColumnConstraint::scalars);
    if scan.filter.is_none() || !bounds.chain(&scan.limit).all(|value| value.as_const().is_some()) {
        return false;
    }

    let limit = scan.limit.as_ref().and_then(|limit| limit.as_const()?.as_i64());
    let share = limit.map_or(1.0, |limit| (limit as f64 / rel.rows).min(1.0));
    (rel.cost.total_ns - rel.cost.startup_ns) * share > COMPILED_SCAN_NS_MAX
        && Chain::ending_in(rel).is_some()
}
