//! The approval of a wider border. SQL says what a statement widens, and this module makes the approval of that count only once.
//!
//! An old manifest may still list the hash that once let a region join. If that region has left since, the same statement would have the
//! same hash. So the hash also covers something that the statement changes. For a table or a module, that is its version. For a
//! database, it is a record in the catalog, which each widening replaces in its own transaction.

use crate::approval::{Estimate, Outcome};
use crate::sql::{MAINTENANCE, literal};
use serde_json::Value;
use sha2::{Digest, Sha256};
use tokio_postgres::{Client, Error};

const UNTOLD: &str = "May widen a border: routers before release 0.11 cannot tell";

/// Returns the estimate for a plan of the kind `WidenBorder`, unless the top node of EXPLAIN says that the statement widens nothing.
///
/// Its totals cover the regions and columns, so an approval holds while replicas move or tables grow.
pub fn estimate(node: &Value, record: Option<&Record>) -> Option<Estimate> {
    let mut effects = Estimate::effects_of(node);
    let gains = match (Outcome::of(node), node["Widenings"].as_array()) {
        (Outcome::Known, Some(widenings)) if widenings.is_empty() => return None,
        (Outcome::Known, Some(widenings)) => {
            let gain = |it: &Value| {
                ["Access", "Home", "Regions", "Columns"].map(|key| it[key].to_string()).join(" ")
            };
            widenings.iter().map(gain).collect::<Vec<_>>().join("; ")
        }
        _ => {
            effects.insert(0, UNTOLD.to_owned());
            "unknown".to_owned()
        }
    };
    let basis = record.map_or(node["Basis"].as_str().unwrap_or_default(), |record| &record.last);
    Some(Estimate { effects, totals: format!("{gains}; after {basis}") })
}

/// The record of a database's last widening.
pub struct Record {
    name: String,
    /// Empty before the first one.
    last: String,
}

impl Record {
    /// # Errors
    /// As of the query.
    pub async fn read(admin: &Client, database: &str) -> Result<Record, Error> {
        let name = format!("widenBorder/{database}");
        let sql = "select sha256 from meridian_catalog.scripts where database = $1 and name = $2";
        let row = admin.query_opt(sql, &[&MAINTENANCE, &name]).await?;
        Ok(Record { name, last: row.map(|row| row.get(0)).unwrap_or_default() })
    }

    /// Extends the step's transaction so that it declares the export, and uses up its approval.
    pub fn extend(&self, sql: &str) -> String {
        let (name, next) = (literal(&self.name), hex::encode(Sha256::digest(&self.last)));
        format!(
            "SET LOCAL meridian.may_export = on; {sql}; ALTER DATABASE {MAINTENANCE} RECORD SCRIPT {name} HASH '{next}'"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_router_that_cannot_tell_needs_an_approval() {
        let old = json!({ "Forecast": ["Changes only the catalog"], "Moves": { "Moves Data": false } });
        assert_eq!(estimate(&old, None).unwrap().effects, [UNTOLD, "Changes only the catalog"]);
        assert!(estimate(&Value::Null, None).is_some());
        assert!(estimate(&json!({ "Outcome": "known" }), None).is_some());
        assert_eq!(estimate(&json!({ "Outcome": "known", "Widenings": [] }), None), None);
    }

    #[test]
    fn an_approval_covers_the_regions_and_the_basis_but_not_the_tables() {
        let totals = |region: &str, table: &str, basis: &str| {
            let widening = json!({ "Access": "store", "Home": "de", "Regions": [region], "Tables": [table] });
            estimate(&json!({ "Outcome": "known", "Widenings": [widening], "Basis": basis }), None)
                .unwrap()
                .totals
        };
        assert_eq!(totals("uk", "a", "1"), totals("uk", "b", "1"));
        assert_ne!(totals("uk", "a", "1"), totals("us", "a", "1"));
        assert_ne!(totals("uk", "a", "1"), totals("uk", "a", "2"));
    }
}
