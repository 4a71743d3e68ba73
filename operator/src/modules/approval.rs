//! Approval of a new version of a module that tables use. One that widens a border always needs it, and any other does under
//! `approval: Manual`, because it may move or reshard their rows.

use super::load::{self, Found};
use super::wanted::{Code, Wanted};
use crate::approval::{Approvals, Estimate, Outcome};
use crate::sql::SqlProblem;
use crate::widening;
use crds::{MoveKind, PolicyKind};
use tokio_postgres::Client;

/// What becomes of the module that SQL has.
#[derive(Debug, PartialEq, Eq)]
pub enum Version {
    /// It is the wanted one after all.
    Same,
    Approved,
}

/// # Errors
/// `Refused`: the new version waits, and the message has its hash. Others: as `load::load`.
pub async fn check(
    sql: &mut Client,
    name: &str,
    (wanted, code): (&Wanted, Option<&[u8]>),
    found: &Found,
    approvals: &Approvals,
) -> Result<Version, SqlProblem> {
    let may_widen = found.kind != Some(PolicyKind::ShardKey);
    if found.used_by.is_empty() || !(may_widen || approvals.are_needed()) {
        return Ok(Version::Approved);
    }

    let mut wanted = wanted.clone();
    if let Code::Builtin { name, sha256: None } = &wanted.code {
        let sha256 = load::digest_of_builtin(sql, &wanted).await?;
        wanted.code = Code::Builtin { name: name.clone(), sha256 };
    }
    if found.is(&wanted) {
        return Ok(Version::Same);
    }

    let statement = wanted.statement(name, true);
    let widening = if may_widen { widening_of(sql, &statement, code).await? } else { None };
    let change = format!("{statement} {}", wanted.sha256().unwrap_or_default());
    let plan = match widening {
        Some(widening) => widening.into_plan(MoveKind::WidenBorder, change),
        None => moves_of(found).into_plan(MoveKind::Statement, change),
    };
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

async fn widening_of(
    sql: &Client,
    statement: &str,
    code: Option<&[u8]>,
) -> Result<Option<Estimate>, SqlProblem> {
    let node = load::explained(sql, statement, code).await?;
    if Outcome::of(&node) == Outcome::DependsOnJob {
        return Err(SqlProblem::Busy("the new version has no plan until a job has ended".to_owned()));
    }
    Ok(widening::estimate(&node, None))
}

/// SQL cannot count the rows before it has the new version. So the hash covers the tables.
fn moves_of(found: &Found) -> Estimate {
    let tables = found.used_by.join(", ");
    Estimate {
        effects: vec![format!("the new version may move or reshard all rows of {tables}")],
        totals: tables,
    }
}
