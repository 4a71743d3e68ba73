//! What a picture says of each operator, read from the JSON of EXPLAIN.

use anyhow::Context;
use serde_json::{Map, Value};

/// Members that have a place of their own in the picture, or are of no use there.
const NOT_LISTED: [&str; 19] = [
    "Actual Loops",
    "Actual Rows",
    "Actual Startup Time",
    "Actual Total Time",
    "Alias",
    "Computed By",
    "Crosses",
    "Join Type",
    "Node Type",
    "Output",
    "Parent Relationship",
    "Plan Rows",
    "Plan Width",
    "Plans",
    "Relation Name",
    "Schema",
    "Startup Cost",
    "Subplan Name",
    "Total Cost",
];

pub struct Operator {
    pub title: String,
    /// Conditions, keys and other properties.
    pub details: Vec<String>,
    /// Rows and time, as far as they are known.
    pub figures: String,
    /// Empty for a plan without DISTSQL.
    pub computed_by: String,
    /// What its result takes over a border.
    pub crosses: Option<String>,
    pub inputs: Vec<Operator>,
}

impl Operator {
    /// The root of the plan in a document of `EXPLAIN (FORMAT JSON)`.
    ///
    /// # Errors
    /// It is none, or more than about 60 operators deep.
    pub fn of_document(text: &str) -> anyhow::Result<Operator> {
        let document: Value = serde_json::from_str(text).map_err(|error| {
            if error.to_string().starts_with("recursion limit") {
                anyhow::anyhow!("the plan is more than 60 operators deep, too deep to draw")
            } else {
                anyhow::anyhow!("the plan is not JSON ({error}); psql prints it bare with -At")
            }
        })?;
        Operator::of(&document[0]["Plan"])
    }

    fn of(node: &Value) -> anyhow::Result<Operator> {
        let members = node.as_object().filter(|members| members.contains_key("Node Type"));
        let members = members.context("the document is not the output of EXPLAIN (FORMAT JSON)")?;
        let listed = members.iter().filter(|(name, _)| !NOT_LISTED.contains(&name.as_str()));
        let inputs = node["Plans"].as_array().into_iter().flatten().map(Operator::of);

        Ok(Operator {
            title: title(members),
            details: listed.flat_map(|(name, value)| details(name, value)).collect(),
            figures: figures(members),
            computed_by: members.get("Computed By").map(text).unwrap_or_default(),
            crosses: members.get("Crosses").map(text),
            inputs: inputs.collect::<anyhow::Result<_>>()?,
        })
    }
}

fn text(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(items) => items.iter().map(text).collect::<Vec<_>>().join(", "),
        other => other.to_string(),
    }
}

/// One text for a property, but one for each cell. The JSON has no units.
fn details(name: &str, value: &Value) -> Vec<String> {
    if let Some(cells) = value.as_array().filter(|_| name == "In Cells") {
        return cells.iter().map(text).collect();
    }
    let unit = if value.is_number() && name.ends_with(" Usage") { " kB" } else { "" };
    vec![format!("{name}: {}{unit}", text(value))]
}

fn title(members: &Map<String, Value>) -> String {
    let get = |name: &str| members.get(name).map(text);
    let relation = get("Relation Name");
    let words = [
        get("Subplan Name").map(|name| format!("{name}:")),
        get("Node Type"),
        get("Join Type").filter(|kind| kind != "Inner").map(|kind| format!("({})", kind.to_lowercase())),
        relation.as_ref().map(|name| format!("on {name}")),
        get("Alias").filter(|alias| Some(alias) != relation.as_ref()),
    ];
    words.into_iter().flatten().collect::<Vec<_>>().join(" ")
}

fn figures(members: &Map<String, Value>) -> String {
    let get = |name: &str| members.get(name).and_then(Value::as_f64);
    let rows = |rows: f64| if rows == 1.0 { "1 row".to_owned() } else { format!("{rows:.0} rows") };
    let Some(loops) = get("Actual Loops") else {
        return get("Plan Rows").map(|planned| format!("about {}", rows(planned))).unwrap_or_default();
    };
    if loops == 0.0 {
        return "never executed".to_owned();
    }

    let parts = [
        get("Actual Rows").map(rows),
        get("Plan Rows").map(|planned| format!("{planned:.0} planned")),
        get("Actual Total Time").map(|ms| format!("{ms:.1} ms")),
        (loops > 1.0).then(|| format!("{loops:.0} loops")),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refusal(text: &str) -> String {
        Operator::of_document(text).err().expect("a refusal").to_string()
    }

    #[test]
    fn each_cell_has_a_text_of_its_own_and_sizes_have_a_unit() {
        let plan = r#"[{"Plan": {"Node Type": "Sort", "Disk Usage": 8, "In Cells": ["a", "b"]}}]"#;
        assert_eq!(Operator::of_document(plan).unwrap().details, ["Disk Usage: 8 kB", "a", "b"]);
    }

    #[test]
    fn what_is_no_plan_is_refused_with_the_cause() {
        assert!(refusal("  QUERY PLAN\n------\n [").contains("-At"));
        for other in ["[]", "{}", "7", r#"[{"Plan": {"Node Type": "Sort", "Plans": [1]}}]"#] {
            assert!(refusal(other).contains("not the output of EXPLAIN"), "{other}");
        }

        let nested = |depth: usize| {
            let (open, close) = (r#"{"Node Type": "Sort", "Plans": ["#.repeat(depth), "]}".repeat(depth));
            format!(r#"[{{"Plan": {open}{close}}}]"#)
        };
        assert!(Operator::of_document(&nested(60)).is_ok());
        assert!(refusal(&nested(10_000)).contains("too deep"));
    }
}
