//! Checks the rows that a table has in one domicile against its indexes and constraints.

use super::finding::Finding;
use super::index::IndexCheck;
use super::subject::Subject;
use catalog::job::{Job, JobDetails};
use datum::{Datum, EvalContext};
use kv::DomicileId;
use planner::Scalar;
use prost::Message;
use std::sync::Arc;
use tables::compiled::foreign_key::{Link, Links, Scope, count_orphans};
use tables::compiled::stored::bound_insert;
use tables::{SqlError, SqlResult};

enum Rule {
    NotNull(usize),
    /// The condition takes these positions of the row.
    Check(Scalar, Vec<usize>),
    ForeignKey(Arc<Link>),
}

/// A finding for each of `Subject::indexes`, then for each constraint. The order is the same in every domicile.
pub async fn check(subject: &Subject, domicile: DomicileId, eval: EvalContext) -> SqlResult<Vec<Finding>> {
    // No role has the id 0, so no error shows a key.
    let scope =
        Scope { links: Links::new(subject.catalog.clone()), txn: subject.reader.clone(), eval, role_id: 0 };
    let mut rules = match subject.only_index {
        Some(_) => Vec::new(),
        None => rules(subject, &scope.links, &unproven_columns(subject).await?)?,
    };
    let mut indexes = subject
        .indexes()
        .skip(1)
        .map(|index| IndexCheck::new(subject, index))
        .collect::<SqlResult<Vec<_>>>()?;
    let table = &subject.table.descriptor;
    let mut primary = match table.has_hidden_primary() {
        true => Finding::new(&table.name, "rows"),
        false => Finding::new(&table.primary.name, "primary key"),
    };

    let mut pages = subject.pages(&subject.primary, domicile);
    while let Some(page) = pages.read().await? {
        let rows = subject.rows(&page);
        primary.checked += page.len() as u64;
        primary.wrong += (page.len() - rows.len()) as u64;
        indexes.iter_mut().for_each(|index| index.note_rows(&rows));
        for (rule, finding) in &mut rules {
            rule.apply(&scope, &rows, finding).await?;
        }
    }

    let mut findings = vec![primary];
    for index in indexes {
        findings.push(index.finish(domicile).await?);
    }
    findings.extend(rules.into_iter().map(|(_, finding)| finding));
    Ok(findings)
}

/// The columns that are NOT NULL for writers while a job still looks at the older rows.
async fn unproven_columns(subject: &Subject) -> SqlResult<Vec<u32>> {
    let mut columns = Vec::new();
    for id in &subject.table.descriptor.job_ids {
        let row = subject.reader.get(catalog::reserved::job_key(*id)).await?;
        match row.and_then(|row| Job::decode(row).ok()?.details) {
            Some(JobDetails::Validate(validate)) => columns.push(validate.column_id),
            Some(JobDetails::BuildIndex(build)) => columns.extend(build.made_not_null),
            _ => {}
        }
    }
    Ok(columns)
}

/// The constraints that are said to hold for all stored rows.
fn rules(subject: &Subject, links: &Links, unproven: &[u32]) -> SqlResult<Vec<(Rule, Finding)>> {
    let table = &subject.table.descriptor;
    let unbound = |name: &str| {
        SqlError::internal(format!("constraint \"{name}\" does not fit table \"{}\"", table.name))
    };
    let mut rules = Vec::new();

    let mut checks = Vec::new();
    for (at, column) in table.columns.iter().enumerate() {
        if column.not_null && column.is_public() && !column.hidden && !unproven.contains(&column.id) {
            let finding = Finding::new(&column.name, "not null");
            match column.is_virtual {
                true => checks.push((catalog::not_null::virtual_check(column), finding)),
                false => rules.push((Rule::NotNull(at), finding)),
            }
        }
    }

    let valid = table.checks.iter().filter(|check| !check.not_valid);
    checks.extend(valid.map(|check| (check.name.clone(), Finding::new(&check.name, "check"))));
    if !checks.is_empty() {
        let (insert, positions) = bound_insert(&subject.table)?;
        for (name, finding) in checks {
            let bound =
                insert.checks.iter().find(|bound| bound.name == name).ok_or_else(|| unbound(&name))?;
            rules.push((Rule::Check(bound.condition.clone(), positions.clone()), finding));
        }
    }

    for key in table.foreign_keys.iter().filter(|key| !key.not_valid) {
        let link = links.get(subject.table.id, key.oid)?.ok_or_else(|| unbound(&key.name))?;
        rules.push((Rule::ForeignKey(link), Finding::new(&key.name, "foreign key")));
    }
    Ok(rules)
}

impl Rule {
    async fn apply(&self, scope: &Scope, rows: &[Vec<Datum>], finding: &mut Finding) -> SqlResult<()> {
        finding.checked += rows.len() as u64;
        match self {
            Rule::NotNull(at) => {
                finding.violating += rows.iter().filter(|row| row[*at].is_null()).count() as u64
            }
            Rule::ForeignKey(link) => finding.violating += count_orphans(scope, link, rows).await? as u64,
            Rule::Check(condition, _) if planner::calls::follows_time_zone(condition) => {
                finding.checked = 0;
                finding.gap = Some("the condition depends on the time zone of each row's writer".to_owned());
            }
            Rule::Check(condition, positions) => {
                for row in rows {
                    let seen: Vec<Datum> = positions.iter().map(|at| row[*at].clone()).collect();
                    match planner::eval(condition, &seen, &[], &[], &scope.eval) {
                        Ok(holds) => finding.violating += u64::from(holds.as_bool() == Some(false)),
                        Err(error) => {
                            finding.checked -= 1;
                            finding.gap = Some(format!(
                                "the condition fails with SQLSTATE {}",
                                SqlError::from(error).code().as_str()
                            ));
                        }
                    }
                }
            }
        }
        Ok(())
    }
}
