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
use crate::partitions::{Append, AppendOrder};
use crate::plan::*;
use crate::rules::catalog_keys::searches;
use crate::rules::for_each_rel_mut;
use crate::scalar::Scalar;
use crate::view::TableRef;
use datum::EvalContext;
use expression::list;
use scan::alias;
use std::collections::BTreeSet;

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
    match &rel.kind {
        RelKind::Values(rows) if rows.len() == 1 => {
            *node = Node::new("Result");
            if !rows[0].is_empty() {
                node.add("Output", Value::List(show_all(&rows[0], &inputs)));
            }
        }
        RelKind::Values(rows) => node.name("Values Scan", format!("Values Scan ({} rows)", rows.len())),
        RelKind::Scan(scan) => scan::describe(scan, node),
        RelKind::VirtualScan(scan) => describe_virtual_scan(scan, node),
        RelKind::TableFunction { calls, .. } => {
            let calls: Vec<String> = calls.iter().map(|call| set_call(call, &inputs)).collect();
            node.name("Function Scan", format!("Function Scan: {}", list(&calls)));
        }
        RelKind::CteScan { cte, .. } => node.name("CTE Scan", format!("CTE Scan {}", cte + 1)),
        RelKind::WorkingTable { .. } => *node = Node::new("WorkTable Scan"),

        RelKind::Filter { predicate, .. } => {
            *node = Node::new("Filter");
            node.add("Filter", show(predicate, &inputs));
        }
        RelKind::Project { exprs, .. } => {
            *node = Node::new("Project");
            node.add("Output", Value::List(show_all(exprs, &inputs)));
        }
        RelKind::ProjectSet { exprs, .. } => describe_project_set(exprs, &inputs, node),
        RelKind::Aggregate(aggregate) => describe_aggregate(aggregate, &inputs, node),
        RelKind::Window(window) => describe_window(window, &inputs, node),
        RelKind::Sort { keys, presorted: presorted @ 1.., .. } => {
            *node = Node::new("Incremental Sort");
            node.add("Sort Key", Value::List(sort_keys(keys, &inputs)));
            node.add("Presorted Key", Value::List(sort_keys(&keys[..*presorted], &inputs)));
        }
        RelKind::Sort { keys, fetch, .. } => {
            node.name("Sort", if fetch.is_some() { "Top-N Sort" } else { "Sort" });
            node.add("Sort Key", Value::List(sort_keys(keys, &inputs)));
        }
        RelKind::Limit { limit, offset, .. } => {
            let limit = limit.as_ref().map(|rows| format!(" {}", show(rows, &inputs))).unwrap_or_default();
            let offset =
                offset.as_ref().map(|rows| format!(" Offset {}", show(rows, &inputs))).unwrap_or_default();
            node.name("Limit", format!("Limit{limit}{offset}"));
        }
        RelKind::Distinct { .. } => node.name("Aggregate", "HashAggregate (distinct)"),
        RelKind::DistinctOn { keys, .. } => {
            *node = Node::new("Unique");
            node.add("Key", list(&show_all(keys, &inputs)));
        }

        RelKind::Join(join) => describe_join(join, &inputs, node),
        RelKind::Apply(apply) => describe_apply(apply, &inputs, node),
        RelKind::Append(append) => describe_append(append, &inputs, node),
        RelKind::SetOp { op, all, .. } => {
            let title = format!("{op:?}{}", if *all { " All" } else { "" });
            node.field("Command", title.as_str());
            node.name("SetOp", title);
        }
        RelKind::Recursive { all, .. } => {
            node.name("Recursive Union", if *all { "Recursive Union" } else { "Recursive Union (distinct)" });
        }
    }
}

fn describe_virtual_scan(scan: &VirtualScan, node: &mut Node) {
    let title = format!("Virtual Scan on {}.{}{}", scan.schema, scan.name, alias(&scan.alias, &scan.name));
    node.name("Virtual Scan", title);
    node.field("Relation Name", &*scan.name);
    node.field("Alias", &*scan.alias);

    for (label, searches) in [("Search Key", &searches(scan)), ("Key From Join", &scan.awaited)] {
        let keys = searches.iter().flat_map(|search| &search.0).filter_map(|probe| scan.key(probe.column));
        let names: BTreeSet<String> = keys.map(|key| key.name.to_string()).collect();
        if !names.is_empty() {
            node.add(label, Value::List(names.into_iter().collect()));
        }
    }

    if let Some(filter) = &scan.filter {
        let fetch: Vec<String> = scan.fetch.iter().map(|at| format!("#{at}")).collect();
        node.add("Filter", show(filter, &fetch));
    }
}

fn describe_project_set(items: &[ProjectItem], inputs: &[String], node: &mut Node) {
    let text = |item: &ProjectItem| match item {
        ProjectItem::Scalar(expr) => show(expr, inputs),
        ProjectItem::Set(call) => set_call(call, inputs),
    };
    *node = Node::new("ProjectSet");
    node.add("Output", Value::List(items.iter().map(text).collect()));
}

fn describe_aggregate(aggregate: &AggregateRel, inputs: &[String], node: &mut Node) {
    let (title, strategy) = match (&aggregate.groups[..], &aggregate.presorted[..]) {
        ([], _) => ("Aggregate", "Plain"),
        (_, []) => ("HashAggregate", "Hashed"),
        _ => ("GroupAggregate", "Sorted"),
    };
    node.name("Aggregate", title);
    node.field("Strategy", strategy);

    if !aggregate.groups.is_empty() {
        node.add("Group Key", Value::List(show_all(&aggregate.groups, inputs)));
    }
    if !aggregate.presorted.is_empty() {
        let keys = aggregate.presorted.iter().map(|at| show(&aggregate.groups[*at], inputs));
        node.add("Presorted Key", Value::List(keys.collect()));
    }

    let calls: Vec<String> = aggregate.calls.iter().map(|call| aggregate_call(call, inputs)).collect();
    if !calls.is_empty() {
        node.add("Calls", list(&calls));
    }
}

fn describe_window(window: &WindowRel, inputs: &[String], node: &mut Node) {
    *node = Node::new("WindowAgg");
    let partition = list(&show_all(&window.partition, inputs));
    node.add("Partition", format!("{partition}; Order: {}", list(&sort_keys(&window.order, inputs))));
    if window.is_sorted {
        node.add("Input", "sorted");
    }
}

fn describe_join(join: &Join, inputs: &[String], node: &mut Node) {
    let kind = match join.kind {
        JoinKind::Inner => "",
        JoinKind::Left => " Left",
        JoinKind::Full => " Full",
        JoinKind::Semi => " Semi",
        JoinKind::Anti => " Anti",
    };
    let (name, title) = match join.strategy {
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
    node.field("Join Type", format!("{:?}", join.kind));

    if !join.on.is_empty() {
        let (left, right) = (names(&join.left), names(&join.right));
        let equality = |key: &JoinKey| format!("{} = {}", show(&key.left, &left), show(&key.right, &right));
        node.add("Cond", join.on.iter().map(equality).collect::<Vec<_>>().join(" AND "));
    }
    if let Some(residual) = &join.residual {
        node.add("Join Filter", show(residual, inputs));
    }
}

fn describe_apply(apply: &Apply, inputs: &[String], node: &mut Node) {
    let kind = match &apply.kind {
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

    if let ApplyKind::Lateral { on: Some(condition), .. } | ApplyKind::Quantified { test: condition, .. } =
        &apply.kind
    {
        node.add("Cond", show(condition, inputs));
    }
}

fn describe_append(append: &Append, inputs: &[String], node: &mut Node) {
    match &append.order {
        AppendOrder::Forward => *node = Node::new("Append"),
        AppendOrder::Backward => node.name("Append", "Append Backward"),
        AppendOrder::Fallback(rows) => {
            *node = Node::new("Fallback");
            node.add("Rows Needed", show(rows, &[]));
        }
        AppendOrder::Merged(keys) => {
            *node = Node::new("Merge Append");
            node.add("Sort Key", Value::List(sort_keys(keys, inputs)));
        }
    }

    if !append.operands.is_empty() {
        node.add("Pruned By", list(&show_all(&append.operands, &[])));
    }
}

fn show_all(exprs: &[Scalar], inputs: &[String]) -> Vec<String> {
    exprs.iter().map(|expr| show(expr, inputs)).collect()
}

fn sort_keys(keys: &[SortKey], inputs: &[String]) -> Vec<String> {
    let text = |key: &SortKey| {
        let order = match (key.descending, key.nulls_first) {
            (false, false) => "",
            (false, true) => " NULLS FIRST",
            (true, true) => " DESC",
            (true, false) => " DESC NULLS LAST",
        };
        format!("{}{order}", show(&key.expr, inputs))
    };
    keys.iter().map(text).collect()
}

fn aggregate_call(call: &AggregateCall, inputs: &[String]) -> String {
    let (args, distinct) =
        (list(&show_all(&call.args, inputs)), if call.distinct { "DISTINCT " } else { "" });
    let text = match &call.function {
        AggregateFunction::Registered(function) if call.args.is_empty() => format!("{}(*)", function.name),
        AggregateFunction::Registered(function) => format!("{}({distinct}{args})", function.name),
        AggregateFunction::Own(function) => format!("{}({distinct}{args})", function.name),
        AggregateFunction::Grouping(groups) => format!("GROUPING{groups:?}"),
    };

    match &call.filter {
        Some(filter) => format!("{text} FILTER (WHERE {})", show(filter, inputs)),
        None => text,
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
