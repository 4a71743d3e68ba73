//! The outline of a plan: its operators, tables and indexes as a tree of text.
//!
//! EXPLAIN prints expressions, and so constants. An outline is kept and sent to other regions, so it prints no expression at all.

use crate::plan::{JoinKind, JoinStrategy, Plan, PlanKind, Rel, RelKind, Scan, Store};
use std::fmt::{Result, Write};

/// One line for each operator, `bytes_max` at most in all. Empty for a statement without operators.
pub fn outline(plan: &Plan, bytes_max: usize) -> String {
    let mut tree = Tree { text: String::new(), bytes_max };
    // The only error is that the text is full.
    let _ = tree.plan(plan);
    tree.text.truncate(tree.text.floor_char_boundary(bytes_max));
    tree.text
}

struct Tree {
    text: String,
    bytes_max: usize,
}

impl Write for Tree {
    fn write_str(&mut self, text: &str) -> Result {
        self.text.push_str(text);
        if self.text.len() < self.bytes_max { Ok(()) } else { Err(std::fmt::Error) }
    }
}

impl Tree {
    fn plan(&mut self, plan: &Plan) -> Result {
        let (write, source) = match &plan.kind {
            PlanKind::Query(rel) => (None, rel.as_ref()),
            PlanKind::CopyTo(copy) => (None, &copy.source),
            PlanKind::Insert(insert) => (Some(("Insert", &insert.table)), &insert.source),
            PlanKind::Update(update) => (Some(("Update", &update.table)), &update.source),
            PlanKind::Delete(delete) => (Some(("Delete", &delete.table)), &delete.source),
            PlanKind::Explain(explain) => return self.plan(&explain.statement),
            PlanKind::Empty
            | PlanKind::CopyFrom(_)
            | PlanKind::Call(_)
            | PlanKind::Ddl(_)
            | PlanKind::Session(_) => {
                return Ok(());
            }
        };
        if let Some((verb, table)) = write {
            write!(self, "{verb} on {}", table.descriptor.name)?;
        }
        self.rel(source, usize::from(write.is_some()))?;

        let slots = plan.slots.iter().enumerate().map(|(at, slot)| ("InitPlan", at, &slot.rel));
        let ctes = plan.ctes.iter().enumerate().map(|(at, cte)| ("CTE", at, &cte.rel));
        for (what, at, rel) in slots.chain(ctes) {
            write!(self, "\n{what} {}", at + 1)?;
            self.rel(rel, 1)?;
        }
        Ok(())
    }

    fn rel(&mut self, rel: &Rel, depth: usize) -> Result {
        // A projection shows no choice of the planner.
        if let RelKind::Project { input, .. } = &rel.kind {
            return self.rel(input, depth);
        }

        if !self.text.is_empty() {
            write!(self, "\n{:1$}", "", 2 * depth)?;
        }
        self.operator(&rel.kind)?;
        rel.inputs().into_iter().try_for_each(|input| self.rel(input, depth + 1))
    }

    fn operator(&mut self, kind: &RelKind) -> Result {
        let name = match kind {
            RelKind::Scan(scan) => return self.scan(scan),
            RelKind::VirtualScan(scan) => {
                return write!(self, "Virtual Scan on {}.{}", scan.schema, scan.name);
            }
            RelKind::CteScan { cte, .. } => return write!(self, "CTE Scan {}", cte + 1),
            RelKind::SetOp { op, all, .. } => {
                return write!(self, "{op:?}{}", if *all { " All" } else { "" });
            }
            RelKind::Join(join) => return self.join(join.strategy, join.kind),
            RelKind::Append(_) => "Append",
            RelKind::Values(_) => "Values",
            RelKind::TableFunction { .. } => "Function Scan",
            RelKind::Filter { .. } => "Filter",
            RelKind::Project { .. } => "Project",
            RelKind::ProjectSet { .. } => "ProjectSet",
            RelKind::Apply(_) => "Apply",
            RelKind::Aggregate(_) => "Aggregate",
            RelKind::Window(_) => "WindowAgg",
            RelKind::Sort { presorted: 1.., .. } => "Incremental Sort",
            RelKind::Sort { fetch: Some(_), .. } => "Top-N Sort",
            RelKind::Sort { .. } => "Sort",
            RelKind::Limit { .. } => "Limit",
            RelKind::Distinct { .. } | RelKind::DistinctOn { .. } => "Distinct",
            RelKind::Recursive { .. } => "Recursive Union",
            RelKind::WorkingTable { .. } => "WorkTable Scan",
        };
        self.write_str(name)
    }

    fn join(&mut self, strategy: JoinStrategy, kind: JoinKind) -> Result {
        match strategy {
            JoinStrategy::Hash { .. } => self.write_str("Hash")?,
            JoinStrategy::Nested => self.write_str("Nested Loop")?,
            other => write!(self, "{other:?}")?,
        }
        if kind == JoinKind::Inner { self.write_str(" Join") } else { write!(self, " {kind:?} Join") }
    }

    fn scan(&mut self, scan: &Scan) -> Result {
        let table = &scan.table.descriptor;
        let is_whole = scan.spans.iter().all(|span| span.columns.is_empty());
        match scan.index() {
            _ if scan.store == Store::Columns => write!(self, "Columnar Scan on {}", table.name),
            Some(index) if !is_whole || scan.ordered || index.id != table.primary.id => {
                write!(self, "Index Scan using {} on {}", index.name, table.name)
            }
            _ => write!(self, "Seq Scan on {}", table.name),
        }
    }
}
