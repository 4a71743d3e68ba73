//! Plans and their hashes, for `approval: Manual` and for changes that widen a border. Pure.
//!
//! A hash covers a change and its totals, which are rounded up to powers of two. So it outlasts splits, the moves of leases and
//! ordinary growth, and it is the same in every operator.

use crds::{Approval, DatabaseSpec, MoveKind, MovePlan};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

const HASH_BYTES: usize = 8;
/// Lines of a plan in the status.
const EFFECTS_MAX: usize = 40;
/// Fewer rows than this count as this many.
const ROWS_MIN: u64 = 1 << 17;

/// The plans that the manifest lets run.
#[derive(Clone, Debug, Default, Hash)]
pub struct Approvals {
    is_manual: bool,
    hashes: Vec<String>,
}

impl Approvals {
    pub fn of(spec: &DatabaseSpec) -> Approvals {
        let is_manual = spec.approval == Some(Approval::Manual);
        Approvals { is_manual, hashes: spec.approved_plans.clone().unwrap_or_default() }
    }

    /// Whether every change that moves data needs one.
    pub fn are_needed(&self) -> bool {
        self.is_manual
    }

    pub fn are_needed_for(&self, kind: MoveKind) -> bool {
        self.is_manual || kind == MoveKind::WidenBorder
    }

    pub fn cover(&self, plan: &MovePlan) -> bool {
        !self.are_needed_for(plan.kind) || self.hashes.contains(&plan.hash)
    }
}

/// Whether a plan changes SQL rather than cells.
pub fn is_statement(plan: &MovePlan) -> bool {
    matches!(plan.kind, MoveKind::Statement | MoveKind::WidenBorder)
}

/// How the dry run of a statement has ended.
#[derive(Debug, PartialEq, Eq)]
pub enum Outcome {
    Known,
    /// `why` begins with the code, like the text of a statement's own error.
    Refused {
        code: String,
        why: String,
    },
    DependsOnJob,
    /// Routers before release 0.11 do not say.
    Untold,
}

impl Outcome {
    /// Reads it from the node "Plan" of `EXPLAIN (FORMAT JSON)` of a schema change.
    pub fn of(node: &Value) -> Outcome {
        match node["Outcome"].as_str() {
            Some("known") => Outcome::Known,
            Some("depends on a job") => Outcome::DependsOnJob,
            Some("refused") => {
                let [code, message, hint] =
                    ["Code", "Message", "Hint"].map(|key| node["Error"][key].as_str());
                let (code, message) = (code.unwrap_or_default(), message.unwrap_or_default());
                let hint = hint.map(|hint| format!(" ({hint})")).unwrap_or_default();
                Outcome::Refused { code: code.to_owned(), why: format!("{code} {message}{hint}") }
            }
            _ => Outcome::Untold,
        }
    }
}

/// What a change would move.
#[derive(Clone, Debug, PartialEq)]
pub struct Estimate {
    /// For people.
    pub effects: Vec<String>,
    /// For the hash.
    pub totals: String,
}

impl Estimate {
    /// Of the node "Plan" of `EXPLAIN (FORMAT JSON)` of a schema change. `None`: it is known to move nothing.
    pub fn of_explain(node: &Value) -> Option<Estimate> {
        let (effects, moves) = (Estimate::effects_of(node), &node["Moves"]);
        let Some(digest) = moves["Digest"].as_str() else {
            // As during an upgrade, SQL has no plan. So a person decides.
            return Some(Estimate { effects, totals: String::new() });
        };

        // A note says that the plan is not exact.
        let is_harmless = moves["Moves Data"] == false
            && texts(&moves["Refusals"]).is_empty()
            && texts(&moves["Notes"]).is_empty();
        (!is_harmless).then(|| Estimate { effects, totals: digest.to_owned() })
    }

    /// The lines of that node for people. Routers before release 0.11 also list the sessions that the statement would wait for.
    pub fn effects_of(node: &Value) -> Vec<String> {
        texts(node.get("Effects").unwrap_or(&node["Forecast"]))
    }

    pub fn of_rows(effects: Vec<String>, rows: u64) -> Estimate {
        Estimate { effects, totals: format!("up to {} rows", rounded(rows, ROWS_MIN)) }
    }

    /// Of a change for which nothing is counted.
    pub fn uncounted(effect: String) -> Estimate {
        Estimate { effects: vec![effect], totals: String::new() }
    }

    pub fn into_plan(self, kind: MoveKind, change: String) -> MovePlan {
        let Estimate { mut effects, totals } = self;
        let digest = Sha256::digest(json!([change, totals]).to_string());

        if effects.len() > EFFECTS_MAX {
            let left_out = effects.len() - EFFECTS_MAX;
            // Refusals come first, and risks last.
            effects.drain(EFFECTS_MAX / 2..EFFECTS_MAX / 2 + left_out);
            effects.insert(EFFECTS_MAX / 2, format!("({left_out} more lines)"));
        }
        MovePlan { hash: hex::encode(&digest[..HASH_BYTES]), kind, change, effects, emptying: Vec::new() }
    }
}

/// The next power of two, and at least `least`.
pub fn rounded(total: u64, least: u64) -> u64 {
    total.max(least).checked_next_power_of_two().unwrap_or(u64::MAX)
}

fn texts(list: &Value) -> Vec<String> {
    list.as_array().into_iter().flatten().filter_map(Value::as_str).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plan(change: &str, node: &Value) -> Option<MovePlan> {
        Estimate::of_explain(node).map(|estimate| estimate.into_plan(MoveKind::Statement, change.to_owned()))
    }

    fn moving(line: &str, digest: &str) -> Value {
        json!({ "Forecast": [line, "Waits for nobody"], "Effects": [line], "Moves": { "Moves Data": true, "Digest": digest } })
    }

    #[test]
    fn a_hash_covers_the_change_and_its_rounded_totals() {
        let first = plan("a", &moving("Sends 300 MB", "up to 512 MB")).unwrap();
        assert_eq!((first.hash.len(), first.effects.join("|")), (16, "Sends 300 MB".to_owned()));

        let hash = |change: &str, line: &str, digest: &str| plan(change, &moving(line, digest)).unwrap().hash;
        assert_eq!(hash("a", "Sends 400 MB", "up to 512 MB"), first.hash);
        assert_ne!(hash("a", "Sends 600 MB", "up to 1024 MB"), first.hash);
        assert_ne!(hash("b", "Sends 300 MB", "up to 512 MB"), first.hash);
    }

    #[test]
    fn only_what_is_known_to_move_nothing_needs_no_plan() {
        let still = |refusals: Value, notes: Value| {
            let moves = json!({ "Moves Data": false, "Digest": "moves nothing", "Refusals": refusals, "Notes": notes });
            plan("a", &json!({ "Forecast": [], "Moves": moves }))
        };
        assert_eq!(still(json!([]), json!([])), None);
        assert!(still(json!(["no place"]), json!([])).is_some());
        assert!(still(json!([]), json!(["app/eu does not answer, so its ranges are not known"])).is_some());
        assert!(plan("a", &json!({ "Forecast": ["Changes only the catalog"] })).is_some());
    }

    #[test]
    fn under_manual_approval_only_a_listed_hash_runs() {
        let plan = Estimate::uncounted("x".to_owned()).into_plan(MoveKind::Statement, "a".to_owned());
        let covers = |approval: Value, hash: &str| {
            let spec = json!({ "regions": [], "approval": approval, "approvedPlans": [hash] });
            Approvals::of(&serde_json::from_value(spec).unwrap()).cover(&plan)
        };
        assert!(covers(json!("Manual"), &plan.hash) && !covers(json!("Manual"), "0123456789abcdef"));
        assert!(covers(json!("Automatic"), "") && covers(Value::Null, ""));
    }

    #[test]
    fn a_long_plan_keeps_both_its_ends() {
        let effects = (0..100).map(|line| line.to_string()).collect();
        let effects = Estimate::of_rows(effects, 0).into_plan(MoveKind::Statement, String::new()).effects;
        assert_eq!([0, 20, 40].map(|at| effects[at].as_str()), ["0", "(60 more lines)", "99"]);
    }
}
