//! Plans as a tree of nodes, which print as PostgreSQL's EXPLAIN does. Golden tests read the text, too.

mod expression;
mod node;
mod placement;
mod profile;
mod fragments;
mod scan;

pub use expression::show;
pub use fragments::Fragments;
pub use node::{Actual, Node, Value};
pub use placement::place;
pub use profile::{Counters, Figures, Profile, Timing};

use crate::eval::{Env, computed_regions};
use crate::partitions::AppendOrder;
use crate::plan::*;
use crate::rules::catalog_keys::searches;
use crate::rules::for_each_rel_mut;
use crate::scalar::Scalar;
use crate::view::TableRef;
use datum::EvalContext;
use expression::list;
use scan::alias;
use std::collections::BTreeSet;
use std::fmt::Write;

/// Whether nodes carry the planner's estimates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Costs {
    Shown,
    Hidden,
}

/// Sees each operator of the plan with its finished node, and may add to the node.
pub type Hook<'a> = &'a mut dyn FnMut(&Rel, &mut Node);

/// The lines of EXPLAIN (COSTS OFF).
pub fn explain(plan: &Plan) -> Vec<String> {
    tree(plan, Costs::Hidden, &mut |_, _| {}).text()
}

/// The nodes of a plan. Steps, slots and common table expressions are the last children of the root.
pub fn tree(plan: &Plan, costs: Costs, hook: Hook<'_>) -> Node {
    let mut root = part(&plan.kind, costs, hook);
    let mut steps: Vec<Node> = plan.steps.kinds().map(|kind| part(kind, costs, hook)).collect();
    for (node, step) in steps.iter_mut().zip(plan.steps.iter()) {
        let number = step.cte.map(|cte| format!(" (CTE {})", cte + 1)).unwrap_or_default();
        node.subplan = Some(format!("Step {}{number}", step.name));
    }
    if let Some(table) = plan.kind.written_table().filter(|_| plan.steps.first_action.is_some()) {
        root = write("Merge", table, root);
    }
    root.children.append(&mut steps);

    let mut of = |rel: &Rel| operator(rel, costs, hook);
    let ctes =
        plan.ctes.iter().enumerate().filter(|(at, _)| plan.steps.iter().all(|step| step.cte != Some(*at)));
    let slots = plan.slots.iter().zip(1..).map(|(s, i)| (format!("InitPlan {i} ({:?})", s.kind), &s.rel));
    for (name, rel) in slots.chain(ctes.map(|(_, c)| (format!("CTE {}", c.name), &c.rel))) {
        let node = Node { subplan: Some(name), ..of(rel) };
        if let (Some((cost, _)), Some((before, _))) = (&mut root.estimate, node.estimate) {
            cost.startup_ns += before.total_ns;
            cost.total_ns += before.total_ns;
        }
        root.children.push(node);
    }
    root
}

/// A statement's own part, or one of its steps.
fn part(kind: &PlanKind, costs: Costs, hook: Hook<'_>) -> Node {
    let mut of = |rel: &Rel| operator(rel, costs, hook);
    match kind {
        PlanKind::Query(rel) => of(rel),
        PlanKind::Insert(i) => {
            let mut node = write("Insert", &i.table, of(&i.source));
            match i.on_conflict.as_ref().map(|conflict| &conflict.action) {
                Some(ConflictAction::Nothing) => node.add("Conflict Resolution", "NOTHING"),
                Some(_) => node.add("Conflict Resolution", "UPDATE"),
                None => {}
            }
            computed(&i.generated, &i.table, &i.columns, &mut node);
            node
        }
        PlanKind::Update(u) => {
            let mut node = write("Update", &u.table, of(&u.source));
            let set = |(i, e): &(usize, Scalar)| {
                let name = u.table.descriptor.column(u.columns[*i]).map_or("?", |c| &c.name);
                format!("{name} = {}", show(e, &names(&u.source)))
            };
            node.add("Set", list(&u.assignments.iter().map(set).collect::<Vec<_>>()));
            computed(&u.generated, &u.table, &u.columns, &mut node);
            node
        }
        PlanKind::Delete(d) => write("Delete", &d.table, of(&d.source)),
        PlanKind::CopyTo(c) => Node { children: vec![of(&c.source)], ..Node::new("Copy") },
        PlanKind::CopyFrom(c) => {
            let mut node = Node::default();
            node.name("Copy", format!("Copy into {}", c.table.descriptor.name));
            computed(&c.generated, &c.table, &c.columns, &mut node);
            node
        }
        PlanKind::Explain(e) => tree(&e.statement, costs, hook),
        PlanKind::Empty | PlanKind::Call(_) | PlanKind::Ddl(_) | PlanKind::Session(_) => {
            Node::new("Utility Statement")
        }
    }
}

fn write(operation: &str, table: &TableRef, source: Node) -> Node {
    let estimate = source.estimate.map(|(cost, _)| (Cost { width_bytes: 0.0, ..cost }, 0.0));
    let mut node = Node { estimate, children: vec![source], ..Node::default() };
    node.name("ModifyTable", format!("{operation} on {}", table.descriptor.name));
    node.field("Operation", operation);
    node.field("Relation Name", table.descriptor.name.as_str());
    node
}

/// The plan with regions in place of what they are computed from, where that is known without running it.
pub fn with_regions(plan: &Plan, ctx: &EvalContext) -> Plan {
    let (mut plan, env) = (plan.clone(), Env { params: &[], slots: &[], outer: &[], answers: None, ctx });
    let held = plan.slots.iter_mut().map(|s| &mut s.rel).chain(plan.ctes.iter_mut().map(|c| &mut c.rel));
    for rel in held.chain(plan.steps.sources_mut()).chain(plan.kind.source_mut()) {
        for_each_rel_mut(rel, &mut |rel| {
            let RelKind::Scan(scan) = &mut rel.kind else { return };
            for span in scan.all_spans_mut().filter(|span| span.is_computed) {
                let Some(ColumnConstraint::In(values)) = &mut span.region else { continue };
                let Some(ty) = values.first().map(|value| value.ty().id) else { continue };
                if let Some(regions) = computed_regions(values, &env) {
                    *values = regions.into_iter().map(|region| Scalar::constant(region, ty)).collect();
                }
            }
        });
    }
    plan
}

/// What a write fills beyond what it is given.
fn computed(generated: &[Generated], table: &TableRef, columns: &[u32], node: &mut Node) {
    let name = |id: &u32| table.descriptor.column(*id).map_or_else(|| "?".to_owned(), |c| c.name.clone());
    let row: Vec<String> = columns.iter().map(name).collect();
    for g in generated {
        node.add("Generated", format!("{} = {}", row[g.column], show(&g.value, &row)));
    }
}
fn names(rel: &Rel) -> Vec<String> {
    rel.columns.iter().map(|c| c.name.to_string()).collect()
}

fn operator(rel: &Rel, costs: Costs, hook: Hook<'_>) -> Node {
    let mut node = Node::default();
    describe(rel, &mut node);
    node.estimate = (costs == Costs::Shown).then_some((rel.cost, rel.rows));
    if let (RelKind::Scan(scan), Costs::Shown) = (&rel.kind, costs)
        && let Some(prices) = scan.prices
    {
        node.add("Cost by Rows", Value::cost(prices.rows_ns));
        node.add("Cost by Columns", Value::cost(prices.columns_ns));
    }
    node.children = rel.inputs().into_iter().map(|input| operator(input, costs, hook)).collect();
    hook(rel, &mut node);
    node
}

/// Gives a node the title and the properties of one operator.
fn describe(rel: &Rel, node: &mut Node) {
    let inputs: Vec<String> = rel.inputs().into_iter().flat_map(names).collect();
    let s = |e: &Scalar| show(e, &inputs);
    let keys = |ks: &[SortKey]| -> Vec<String> {
        let one = |k: &SortKey| {
            let nulls = match (k.descending, k.nulls_first) {
                (false, true) => " NULLS FIRST",
                (true, false) => " NULLS LAST",
                _ => "",
            };
            format!("{}{}{nulls}", s(&k.expr), if k.descending { " DESC" } else { "" })
        };
        ks.iter().map(one).collect()
    };
    match &rel.kind {
        RelKind::Values(rows) if rows.len() == 1 => {
            *node = Node::new("Result");
            if !rows[0].is_empty() {
                node.add("Output", Value::List(rows[0].iter().map(s).collect()));
            }
        }
        RelKind::Values(rows) => node.name("Values Scan", format!("Values Scan ({} rows)", rows.len())),
        RelKind::Scan(scan) => scan::describe(scan, node),
        RelKind::VirtualScan(v) => {
            let title = format!("Virtual Scan on {}.{}{}", v.schema, v.name, alias(&v.alias, &v.name));
            node.name("Virtual Scan", title);
            node.field("Relation Name", &*v.name);
            node.field("Alias", &*v.alias);
            for (label, searches) in [("Search Key", &searches(v)), ("Key From Join", &v.awaited)] {
                let keys =
                    searches.iter().flat_map(|search| &search.0).filter_map(|probe| v.key(probe.column));
                let names: BTreeSet<String> = keys.map(|key| key.name.to_string()).collect();
                if !names.is_empty() {
                    node.add(label, Value::List(names.into_iter().collect()));
                }
            }
            if let Some(f) = &v.filter {
                let fetch: Vec<String> = v.fetch.iter().map(|i| format!("#{i}")).collect();
                node.add("Filter", show(f, &fetch));
            }
        }
        RelKind::TableFunction { calls, .. } => {
            let calls: Vec<String> = calls.iter().map(|c| set_call(c, &inputs)).collect();
            node.name("Function Scan", format!("Function Scan: {}", list(&calls)));
        }
        RelKind::Filter { predicate, .. } => {
            *node = Node::new("Filter");
            node.add("Filter", s(predicate));
        }
        RelKind::Project { exprs, .. } => {
            *node = Node::new("Project");
            node.add("Output", Value::List(exprs.iter().map(s).collect()));
        }
        RelKind::ProjectSet { exprs, .. } => {
            *node = Node::new("ProjectSet");
            let items: Vec<String> = exprs
                .iter()
                .map(|e| match e {
                    ProjectItem::Scalar(e) => s(e),
                    ProjectItem::Set(c) => set_call(c, &inputs),
                })
                .collect();
            node.add("Output", Value::List(items));
        }
        RelKind::Join(j) => {
            let kind = match j.kind {
                JoinKind::Inner => "",
                JoinKind::Left => " Left",
                JoinKind::Full => " Full",
                JoinKind::Semi => " Semi",
                JoinKind::Anti => " Anti",
            };
            let (name, title) = match j.strategy {
                JoinStrategy::Hash { build_left } => {
                    let side = if build_left { "left" } else { "right" };
                    node.field("Build Side", side);
                    ("Hash Join", format!("Hash{kind} Join (build {side})"))
                }
                JoinStrategy::Merge => ("Merge Join", format!("Merge{kind} Join")),
                JoinStrategy::Nested => ("Nested Loop", format!("Nested Loop{kind}")),
                JoinStrategy::Lookup => ("Lookup Join", format!("Lookup{kind} Join")),
                JoinStrategy::Interval => ("Interval Join", format!("Interval{kind} Join")),
            };
            node.name(name, title);
            node.field("Join Type", format!("{:?}", j.kind));
            let (l, r) = (names(&j.left), names(&j.right));
            if !j.on.is_empty() {
                let on: Vec<String> =
                    j.on.iter().map(|k| format!("{} = {}", show(&k.left, &l), show(&k.right, &r))).collect();
                node.add("Cond", on.join(" AND "));
            }
            if let Some(f) = &j.residual {
                node.add("Join Filter", s(f));
            }
        }
        RelKind::Apply(a) => {
            let kind = match &a.kind {
                ApplyKind::Lateral { left: true, .. } => "Lateral Left",
                ApplyKind::Lateral { .. } => "Lateral",
                ApplyKind::Scalar | ApplyKind::Lock(_) => "Scalar",
                ApplyKind::Exists => "Exists",
                ApplyKind::Array => "Array",
                ApplyKind::Quantified { all: false, .. } => "Any",
                ApplyKind::Quantified { .. } => "All",
            };
            node.name("Apply", format!("Apply {kind}"));
            node.field("Apply Type", kind);
            match &a.kind {
                ApplyKind::Lateral { on: Some(e), .. } | ApplyKind::Quantified { test: e, .. } => {
                    node.add("Cond", s(e));
                }
                _ => {}
            }
        }
        RelKind::Aggregate(a) => {
            let (title, strategy) = match (&a.groups[..], &a.presorted[..]) {
                ([], _) => ("Aggregate", "Plain"),
                (_, []) => ("HashAggregate", "Hashed"),
                _ => ("GroupAggregate", "Sorted"),
            };
            node.name("Aggregate", title);
            node.field("Strategy", strategy);
            if !a.groups.is_empty() {
                node.add("Group Key", Value::List(a.groups.iter().map(s).collect()));
            }
            if !a.presorted.is_empty() {
                node.add(
                    "Presorted Key",
                    Value::List(a.presorted.iter().map(|at| s(&a.groups[*at])).collect()),
                );
            }
            let calls: Vec<String> = a
                .calls
                .iter()
                .map(|c| {
                    let args = list(&c.args.iter().map(s).collect::<Vec<_>>());
                    let mut text = match &c.function {
                        AggregateFunction::Registered(f) if c.args.is_empty() => format!("{}(*)", f.name),
                        AggregateFunction::Registered(f) => {
                            format!("{}({}{args})", f.name, if c.distinct { "DISTINCT " } else { "" })
                        }
                        AggregateFunction::Own(f) => {
                            format!("{}({}{args})", f.name, if c.distinct { "DISTINCT " } else { "" })
                        }
                        AggregateFunction::Grouping(g) => format!("GROUPING{g:?}"),
                    };
                    if let Some(f) = &c.filter {
                        let _ = write!(text, " FILTER (WHERE {})", s(f));
                    }
                    text
                })
                .collect();
            if !calls.is_empty() {
                node.add("Calls", list(&calls));
            }
        }
        RelKind::Window(w) => {
            *node = Node::new("WindowAgg");
            let partition = list(&w.partition.iter().map(s).collect::<Vec<_>>());
            node.add("Partition", format!("{partition}; Order: {}", list(&keys(&w.order))));
            if w.is_sorted {
                node.add("Input", "sorted");
            }
        }
        RelKind::Sort { keys: ks, presorted: presorted @ 1.., .. } => {
            *node = Node::new("Incremental Sort");
            node.add("Sort Key", Value::List(keys(ks)));
            node.add("Presorted Key", Value::List(keys(&ks[..*presorted])));
        }
        RelKind::Sort { keys: ks, fetch, .. } => {
            node.name("Sort", if fetch.is_some() { "Top-N Sort" } else { "Sort" });
            node.add("Sort Key", Value::List(keys(ks)));
        }
        RelKind::Limit { limit, offset, .. } => {
            let mut text = "Limit".to_string();
            if let Some(l) = limit {
                let _ = write!(text, " {}", s(l));
            }
            if let Some(o) = offset {
                let _ = write!(text, " Offset {}", s(o));
            }
            node.name("Limit", text);
        }
        RelKind::Distinct { .. } => node.name("Aggregate", "HashAggregate (distinct)"),
        RelKind::DistinctOn { keys, .. } => {
            *node = Node::new("Unique");
            node.add("Key", list(&keys.iter().map(s).collect::<Vec<_>>()));
        }
        RelKind::SetOp { op, all, .. } => {
            let title = format!("{op:?}{}", if *all { " All" } else { "" });
            node.field("Command", title.as_str());
            node.name("SetOp", title);
        }
        RelKind::Append(append) => {
            match &append.order {
                AppendOrder::Forward => *node = Node::new("Append"),
                AppendOrder::Backward => node.name("Append", "Append Backward"),
                AppendOrder::Fallback(rows) => {
                    *node = Node::new("Fallback");
                    node.add("Rows Needed", show(rows, &[]));
                }
                AppendOrder::Merged(by) => {
                    *node = Node::new("Merge Append");
                    node.add("Sort Key", Value::List(keys(by)));
                }
            }
            if !append.operands.is_empty() {
                node.add(
                    "Pruned By",
                    list(&append.operands.iter().map(|e| show(e, &[])).collect::<Vec<_>>()),
                );
            }
        }
        RelKind::CteScan { cte, .. } => node.name("CTE Scan", format!("CTE Scan {}", cte + 1)),
        RelKind::Recursive { all, .. } => {
            node.name("Recursive Union", if *all { "Recursive Union" } else { "Recursive Union (distinct)" });
        }
        RelKind::WorkingTable { .. } => *node = Node::new("WorkTable Scan"),
    }
}

fn set_call(c: &SetCall, inputs: &[String]) -> String {
    let args: Vec<String> = expression::written(&c.args).iter().map(|a| show(a, inputs)).collect();
    match c.function {
        SetFunction::Table(f) => format!("{}({})", f.name, list(&args)),
        SetFunction::Scalar | SetFunction::Routine => list(&args),
    }
}

impl std::fmt::Debug for Rel {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&operator(self, Costs::Hidden, &mut |_, _| {}).text().join("\n"))
    }
}
