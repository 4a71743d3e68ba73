//! `approval: Manual` of the Database, for a new version of a module that tables use: it may move or reshard their rows.

use super::load::{self, Found};
use super::wanted::{Code, Wanted};
use crate::approval::{Approvals, Estimate};
use crate::sql::SqlProblem;
use crds::{MoveKind, MovePlan};
use tokio_postgres::Client;

/// What becomes of the module that SQL has.
pub enum Version {
    /// It is the wanted one after all.
    Same,
    Approved,
}

/// # Errors
/// `Refused`: the new version waits, and the message has its hash. Others: as [`load::digest_of_builtin`].
pub async fn check(
    sql: &mut Client,
    name: &str,
    wanted: &Wanted,
    found: &Found,
    approvals: &Approvals,
) -> Result<Version, SqlProblem> {
    let mut wanted = wanted.clone();
    if let Code::Builtin { name, sha256: None } = &wanted.code {
        let sha256 = load::digest_of_builtin(sql, &wanted).await?;
        wanted.code = Code::Builtin { name: name.clone(), sha256 };
    }
    if found.is(&wanted) {
        return Ok(Version::Same);
    }

    let plan = plan(name, &wanted, found);
    if approvals.cover(&plan) {
        return Ok(Version::Approved);
    }
    let message = format!(
        "plan {} waits for spec.approvedPlans of the Database: {}",
        plan.hash,
        plan.effects.join("; ")
    );
    Err(SqlProblem::Refused { reason: "AwaitingApproval", message })
}

/// SQL cannot count the rows before it has the new version. So the hash covers the code, the settings and the tables.
fn plan(name: &str, wanted: &Wanted, found: &Found) -> MovePlan {
    let tables = found.used_by.join(", ");
    let change = format!("{} {}", wanted.statement(name, true), wanted.sha256().unwrap_or_default());
    let effects = vec![format!("the new version may move or reshard all rows of {tables}")];
    Estimate { effects, totals: tables }.into_plan(MoveKind::Statement, change)
}
