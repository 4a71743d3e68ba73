//! The job that checks a CHECK constraint, or that a column holds no NULL, over the stored rows. Writers enforce it already.

use crate::jobs::context::Context;
use crate::jobs::everywhere::everywhere;
use crate::jobs::kind::{JobKind, RowWork, TakenBack, forget_job};
use crate::jobs::pages::PageWork;
use crate::jobs::pass::Part;
use crate::jobs::step::Descriptors;
use crate::jobs::worker::Worker;
use crate::jobs::{failure, pass};
use crate::publish::Users;
use catalog::TableDescriptor;
use catalog::job::Validate;
use catalog::row::IndexCodec;
use datum::{Datum, EvalContext};
use futures::future::BoxFuture;
use kv::Timestamp;
use kv::reply::Row;
use planner::TableRef;
use std::sync::Arc;
use tables::compiled::stored::{bound_insert, contains_nulls, enums, violated_by_some_row};
use tables::error::{SqlError, SqlResult};
use txn::Db;

impl JobKind for Validate {
    fn objects(&self) -> Vec<u32> {
        vec![self.table_id]
    }

    fn row_work(&self) -> RowWork {
        RowWork::Read
    }

    /// The commit that added a NOT VALID constraint has waited for the writers that did not enforce it.
    fn awaited_users(&self) -> Users {
        if self.keeps_constraint { Users::None } else { Users::Writers }
    }

    fn prepare<'a>(&'a self, worker: &'a Worker) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let table =
                worker.cx.table(self.table_id).await?.ok_or_else(|| failure::table_gone(self.table_id))?;
            everywhere(worker, self, table.primary.domiciles()).await
        })
    }

    fn work_in<'a>(&'a self, cx: &'a Context, part: &'a Part) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let id = self.table_id;
            let snapshot = cx.cache.with_objects(&[id]).await?;
            let table = snapshot.table(id).ok_or_else(|| failure::table_gone(id))?;
            let descriptor = (*table.descriptor).clone();

            let rule = if self.constraint_oid == 0 {
                let at = descriptor.columns.iter().position(|c| c.id == self.column_id);
                let Some(at) = at else { return Ok(()) }; // the column is gone
                match &descriptor.columns[at] {
                    column if column.is_virtual => {
                        bound_check(&table, &catalog::not_null::virtual_check(column))?
                    }
                    _ => Rule::NotNull(at),
                }
            } else {
                let check = descriptor.checks.iter().find(|c| c.oid == self.constraint_oid);
                let Some(check) = check else { return Ok(()) }; // the constraint is gone
                bound_check(&table, &check.name)?
            };

            let source = IndexCodec::new(id, &descriptor, &descriptor.primary)?;
            let work = Arc::new(Validation { table: descriptor, source: source.clone(), rule });
            pass::run_in(cx, part, &source, work).await
        })
    }

    fn last_step(&self, job_id: u64, descriptors: &mut Descriptors) {
        let Some(table) = descriptors.table(self.table_id) else { return };
        if let Some(check) = table.checks.iter_mut().find(|check| check.oid == self.constraint_oid) {
            check.not_valid = false;
        }
        forget_job(table, job_id);
    }

    fn take_back<'a>(&'a self, worker: &'a Worker) -> BoxFuture<'a, SqlResult<TakenBack>> {
        Box::pin(async move {
            let remove = |all: &mut Descriptors| {
                let Some(table) = all.table(self.table_id) else { return };
                if !self.keeps_constraint && table.job_ids.contains(&worker.job.id) {
                    table.checks.retain(|check| check.oid != self.constraint_oid);
                    table
                        .columns
                        .iter_mut()
                        .filter(|c| c.id == self.column_id)
                        .for_each(|c| c.not_null = false);
                }
                forget_job(table, worker.job.id);
            };
            worker.step_without_wait(&self.objects(), remove).await?;

            // Earlier releases took the last step before they ended the job.
            let is_valid = |table: TableDescriptor| {
                table.checks.iter().any(|check| check.oid == self.constraint_oid && !check.not_valid)
                    || table.column(self.column_id).is_some_and(|column| column.not_null)
            };
            let stays = worker.cx.table(self.table_id).await?.is_some_and(is_valid);
            Ok(if stays { TakenBack::TooLate } else { TakenBack::Yes })
        })
    }
}

enum Rule {
    NotNull(usize),
    /// The condition is over these positions of the row.
    Check {
        name: String,
        condition: planner::Scalar,
        positions: Vec<usize>,
    },
}

fn bound_check(table: &TableRef, name: &str) -> SqlResult<Rule> {
    let (insert, positions) = bound_insert(table)?;
    let check = insert.checks.iter().find(|c| c.name == name);
    let missing = || SqlError::internal(format!("constraint \"{name}\" was not bound"));
    let check = check.ok_or_else(missing)?;
    Ok(Rule::Check { name: name.to_owned(), condition: check.condition.clone(), positions })
}

struct Validation {
    table: TableDescriptor,
    source: IndexCodec,
    rule: Rule,
}

impl PageWork for Validation {
    fn page(self: Arc<Self>, _: Db, _: Timestamp, rows: Vec<Row>) -> BoxFuture<'static, SqlResult<()>> {
        Box::pin(async move { self.check(&rows) })
    }
}

impl Validation {
    fn check(&self, rows: &[Row]) -> SqlResult<()> {
        let wanted = vec![true; self.table.columns.len()];
        let mut row = vec![Datum::Null; self.table.columns.len()];
        let ctx = EvalContext { enums: enums(&self.table), ..EvalContext::default() };
        for stored in rows {
            self.source.decode(&stored.key, &stored.value, &wanted, &mut row)?;
            match &self.rule {
                Rule::NotNull(at) if row[*at].is_null() => return Err(contains_nulls(&self.table, *at)),
                Rule::NotNull(_) => {}
                Rule::Check { name, condition, positions } => {
                    let seen: Vec<Datum> = positions.iter().map(|p| row[*p].clone()).collect();
                    let holds = planner::eval(condition, &seen, &[], &[], &ctx)?;
                    if holds.as_bool() == Some(false) {
                        return Err(violated_by_some_row(&self.table, name));
                    }
                }
            }
        }
        Ok(())
    }
}
