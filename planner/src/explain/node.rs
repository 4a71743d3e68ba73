//! One node of EXPLAIN, and the two forms in which a tree of them prints: PostgreSQL's text and its JSON.

use crate::plan::Cost;
use std::fmt::Write;

/// EXPLAIN shows costs in units of ten microseconds, about what a unit of PostgreSQL's takes.
const COST_UNIT_NS: f64 = 10_000.0;

#[derive(Clone, Debug, Default)]
pub struct Node {
    /// The first line of the text.
    pub title: String,
    /// "Node Type" of the JSON.
    pub kind: String,
    /// What else the title says, for the JSON alone.
    pub fields: Vec<(String, Value)>,
    /// The planner's cost and rows.
    pub estimate: Option<(Cost, f64)>,
    pub actual: Option<Actual>,
    /// A line of the text and a member of the JSON each.
    pub properties: Vec<(String, Value)>,
    /// Set at the top of a slot or of a common table expression.
    pub subplan: Option<String>,
    pub children: Vec<Node>,
}

/// What an operator did. Times and rows are averages over its runs; an operator without a run was never executed.
#[derive(Clone, Copy, Debug, Default)]
pub struct Actual {
    /// Until the first row and until the last; absent under TIMING OFF.
    pub times_ms: Option<(f64, f64)>,
    pub rows: f64,
    pub loops: u64,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Value {
    Text(String),
    /// Separated by commas in the text, an array in the JSON.
    List(Vec<String>),
    /// A document, which is shown as it is.
    Json(String),
    /// A number that is rounded to `decimals`. Only the text shows its unit.
    Number {
        value: f64,
        decimals: usize,
        unit: &'static str,
    },
}

impl Value {
    pub fn count(value: f64) -> Value {
        Value::Number { value, decimals: 0, unit: "" }
    }

    pub fn milliseconds(value: f64) -> Value {
        Value::Number { value, decimals: 3, unit: " ms" }
    }

    pub(super) fn cost(ns: f64) -> Value {
        Value::Number { value: ns / COST_UNIT_NS, decimals: 2, unit: "" }
    }

    fn json(&self) -> String {
        match self {
            Value::Text(text) => quoted(text),
            Value::Json(document) => document.clone(),
            Value::List(items) => {
                format!("[{}]", items.iter().map(|i| quoted(i)).collect::<Vec<_>>().join(", "))
            }
            Value::Number { value, decimals, .. } if value.is_finite() => format!("{value:.decimals$}"),
            Value::Number { .. } => "null".to_owned(),
        }
    }
}

impl From<String> for Value {
    fn from(text: String) -> Value {
        Value::Text(text)
    }
}

impl From<&str> for Value {
    fn from(text: &str) -> Value {
        Value::Text(text.to_owned())
    }
}

impl std::fmt::Display for Value {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Value::Text(text) | Value::Json(text) => f.write_str(text),
            Value::List(items) => f.write_str(&items.join(", ")),
            Value::Number { value, decimals, unit } => write!(f, "{value:.decimals$}{unit}"),
        }
    }
}

impl Node {
    /// A node whose title is its kind.
    pub fn new(kind: &str) -> Node {
        Node { title: kind.to_owned(), kind: kind.to_owned(), ..Node::default() }
    }

    pub(super) fn name(&mut self, kind: &str, title: impl Into<String>) {
        (self.kind, self.title) = (kind.to_owned(), title.into());
    }

    pub(super) fn field(&mut self, name: &str, value: impl Into<Value>) {
        self.fields.push((name.to_owned(), value.into()));
    }

    /// Adds a property.
    pub fn add(&mut self, name: &str, value: impl Into<Value>) {
        self.properties.push((name.to_owned(), value.into()));
    }

    /// Rewrites the titles and the texts of properties in the whole tree.
    pub fn rewrite(&mut self, f: &dyn Fn(&str) -> String) {
        self.title = f(&self.title);
        for (_, value) in &mut self.properties {
            match value {
                Value::Text(text) => *text = f(text),
                Value::List(items) => items.iter_mut().for_each(|item| *item = f(item)),
                Value::Json(_) | Value::Number { .. } => {}
            }
        }
        self.children.iter_mut().for_each(|child| child.rewrite(f));
    }

    /// The lines of the tree.
    pub fn text(&self) -> Vec<String> {
        let mut lines = Vec::new();
        self.write_text(0, &mut lines);
        lines
    }

    fn write_text(&self, depth: usize, lines: &mut Vec<String>) {
        let mut line = if depth == 0 { String::new() } else { format!("{}->  ", "  ".repeat(depth * 3 - 2)) };
        line.push_str(&self.title);
        if let Some((cost, rows)) = self.estimate {
            let (startup, total) = (Value::cost(cost.startup_ns), Value::cost(cost.total_ns));
            let _ = write!(line, "  (cost={startup}..{total} rows={rows:.0} width={:.0})", cost.width_bytes);
        }
        match self.actual {
            Some(Actual { loops: 0, .. }) => line.push_str(" (never executed)"),
            Some(Actual { times_ms, rows, loops }) => {
                let time = times_ms.map(|(startup, total)| format!("time={startup:.3}..{total:.3} "));
                let _ = write!(line, " (actual {}rows={rows:.0} loops={loops})", time.unwrap_or_default());
            }
            None => {}
        }
        lines.push(line);

        let indent = " ".repeat(depth * 6 + 2);
        lines.extend(self.properties.iter().map(|(name, value)| format!("{indent}{name}: {value}")));
        for child in &self.children {
            lines.extend(child.subplan.iter().map(|name| format!("{indent}{name}")));
            child.write_text(depth + 1 + usize::from(child.subplan.is_some()), lines);
        }
    }

    /// The document of FORMAT JSON. `summary` stands beside the plan, as "Execution Time" does.
    pub fn json(&self, summary: &[(String, Value)]) -> String {
        let mut members = vec![("Plan".to_owned(), self.object(None, 4))];
        members.extend(summary.iter().map(|(name, value)| (name.clone(), value.json())));
        format!("[\n  {}\n]", object(&members, 2))
    }

    fn object(&self, relationship: Option<&str>, indent: usize) -> String {
        let mut members: Vec<(String, Value)> = Vec::new();
        let mut put = |name: &str, value: Value| match members.iter_mut().find(|(known, _)| known == name) {
            // A name occurs once in an object.
            Some((_, Value::List(items))) => items.push(value.to_string()),
            Some((_, first)) => *first = Value::List(vec![first.to_string(), value.to_string()]),
            None => members.push((name.to_owned(), value)),
        };
        put("Node Type", self.kind.as_str().into());
        relationship.into_iter().for_each(|name| put("Parent Relationship", name.into()));
        self.subplan.iter().for_each(|name| put("Subplan Name", name.as_str().into()));
        self.fields.iter().for_each(|(name, value)| put(name, value.clone()));
        if let Some((cost, rows)) = self.estimate {
            put("Startup Cost", Value::cost(cost.startup_ns));
            put("Total Cost", Value::cost(cost.total_ns));
            put("Plan Rows", Value::count(rows));
            put("Plan Width", Value::count(cost.width_bytes));
        }
        if let Some(actual) = self.actual {
            if let Some((startup_ms, total_ms)) = actual.times_ms {
                put("Actual Startup Time", Value::milliseconds(startup_ms));
                put("Actual Total Time", Value::milliseconds(total_ms));
            }
            put("Actual Rows", Value::count(actual.rows));
            put("Actual Loops", Value::count(actual.loops as f64));
        }
        self.properties.iter().for_each(|(name, value)| put(name, value.clone()));

        let mut members: Vec<_> = members.into_iter().map(|(name, value)| (name, value.json())).collect();
        let child = |(at, child): (usize, &Node)| {
            let side = if at == 0 { "Outer" } else { "Inner" };
            let relationship = if child.subplan.is_some() { "InitPlan" } else { side };
            format!("{}{}", " ".repeat(indent + 4), child.object(Some(relationship), indent + 4))
        };
        let children: Vec<String> = self.children.iter().enumerate().map(child).collect();
        if !children.is_empty() {
            members
                .push(("Plans".into(), format!("[\n{}\n{}]", children.join(",\n"), " ".repeat(indent + 2))));
        }
        object(&members, indent)
    }
}

/// An object whose closing brace stands at `indent`. The values are JSON already.
fn object(members: &[(String, String)], indent: usize) -> String {
    let outer = " ".repeat(indent);
    let lines: Vec<_> =
        members.iter().map(|(name, value)| format!("{outer}  {}: {value}", quoted(name))).collect();
    format!("{{\n{}\n{outer}}}", lines.join(",\n"))
}

fn quoted(text: &str) -> String {
    let mut out = String::from('"');
    for c in text.chars() {
        match c {
            '"' | '\\' => out.extend(['\\', c]),
            c if c < ' ' => out.push_str(&format!("\\u{:04x}", c as u32)),
            c => out.push(c),
        }
    }
    out + "\""
}
