//! Makes the approval of a wider border count only once.
//!
//! An old manifest may still list the hash that once let a region join. If that region has left since, the same statement would have the
//! same hash. So each widening replaces a record in the catalog in its own transaction, and the next plan's hash covers that record.

use crate::approval::Estimate;
use crate::sql::{MAINTENANCE, literal};
use sha2::{Digest, Sha256};
use tokio_postgres::{Client, Error};

/// A step that lets rows into further regions.
pub struct Widening {
    /// Whose rows may then be stored where.
    effects: Vec<String>,
    record_name: String,
    /// The record of the database's last widening, or empty.
    last_record: String,
}

impl Widening {
    /// Returns `None` if there are no `effects`.
    ///
    /// # Errors
    /// As of the query.
    pub async fn of(admin: &Client, database: &str, effects: Vec<String>) -> Result<Option<Widening>, Error> {
        if effects.is_empty() {
            return Ok(None);
        }

        let record_name = format!("widenBorder/{database}");
        let sql = "select sha256 from meridian_catalog.scripts where database = $1 and name = $2";
        let row = admin.query_opt(sql, &[&MAINTENANCE, &record_name]).await?;
        let last_record: String = row.map(|row| row.get(0)).unwrap_or_default();
        Ok(Some(Widening { effects, record_name, last_record }))
    }

    /// Adds the change of borders to the estimate of what the step moves, if it moves anything.
    /// The hash covers only the borders, so an approval holds while replicas move or tables grow.
    pub fn estimate(&self, moves: Option<Estimate>) -> Estimate {
        let moved = moves.map(|moves| moves.effects).unwrap_or_default();
        Estimate {
            effects: [self.effects.clone(), moved].concat(),
            totals: format!("{}; after {}", self.effects.join("; "), self.last_record),
        }
    }

    /// Extends the step's transaction so that it declares the export, and uses up its approval.
    pub fn recorded(&self, sql: &str) -> String {
        let (name, record) = (literal(&self.record_name), self.next_record());
        format!(
            "SET LOCAL meridian.may_export = on; {sql}; ALTER DATABASE {MAINTENANCE} RECORD SCRIPT {name} HASH '{record}'"
        )
    }

    fn next_record(&self) -> String {
        hex::encode(Sha256::digest(&self.last_record))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::approval::Approvals;
    use crds::MoveKind;
    use serde_json::{from_value, json};

    #[test]
    fn a_widening_needs_a_new_approval_each_time_even_without_manual_approval() {
        let effects = vec!["Lets rows of de into uk".to_owned()];
        let mut widening = Widening { effects, record_name: String::new(), last_record: String::new() };
        let approvals = |hashes: &[String]| {
            Approvals::of(&from_value(json!({ "regions": [], "approvedPlans": hashes })).unwrap())
        };

        let mut hashes: Vec<String> = Vec::new();
        for _ in 0..3 {
            let plan = widening.estimate(None).into_plan(MoveKind::WidenBorder, "join".to_owned());
            assert!(!approvals(&hashes).cover(&plan));
            hashes.push(plan.hash.clone());
            assert!(approvals(&hashes).cover(&plan));
            widening.last_record = widening.next_record();
        }
    }
}
