//! The job that fills indexes and checks constraints for an open transaction, by the descriptors and rows that this one sees.
//!
//! The rows that the transaction has written need no care of their own: nobody else can change them, and a rollback that undoes
//! them also takes the job back.

use super::fill_index::{self, Fill};
use super::foreign_key;
use crate::jobs::context::Context;
use crate::jobs::everywhere::everywhere;
use crate::jobs::failure;
use crate::jobs::kind::{JobKind, RowWork, TakenBack};
use crate::jobs::pages::PageWork;
use crate::jobs::pass::{self, Part};
use crate::jobs::step::Descriptors;
use crate::jobs::worker::Worker;
use crate::publish::Users;
use catalog::descriptor::ElementState;
use catalog::job::{FitRows, ValidateForeignKey};
use catalog::{DescriptorKind, TableDescriptor};
use futures::future::BoxFuture;
use kv::{Timestamp, reply::Row};
use planner::TableRef;
use std::sync::Arc;
use tables::compiled::fitting::Fitting;
use tables::compiled::rewrite::settings;
use tables::compiled::stored::enums;
use tables::error::SqlResult;
use txn::Db;

impl JobKind for FitRows {
    fn objects(&self) -> Vec<u32> {
        self.scaffolded_ids.clone()
    }

    fn row_work(&self) -> RowWork {
        match self.index_ids[..] {
            [_, ..] => RowWork::Index,
            [] if self.reads_rows() => RowWork::Read,
            [] => RowWork::None,
        }
    }

    fn awaited_users(&self) -> Users {
        if self.is_enforced { Users::None } else { Users::Writers }
    }

    fn prepare<'a>(&'a self, worker: &'a Worker) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            if !self.reads_rows() {
                return Ok(());
            }
            if !self.index_ids.is_empty() {
                worker.step_table(self.table_id, |table| let_writers_fill(table, worker.job.id)).await?;
            }

            let table = own_table(self)?;
            everywhere(worker, self, table.descriptor.primary.domiciles()).await?;
            let fill = Fill::of_indexes(&table, &self.index_ids)?;
            Box::pin(fill_index::check_exclusions(worker, self, &fill)).await?;
            fill_index::check_over_regions(worker, table.id, &fill).await
        })
    }

    fn work_in<'a>(&'a self, cx: &'a Context, part: &'a Part) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            if let [oid] = self.foreign_key_oids[..] {
                return check_foreign_key(cx, part, self, oid).await;
            }

            let table = own_table(self)?;
            if self.index_ids.is_empty() {
                let ctx = settings::restore(&self.settings, enums(&table.descriptor));
                let fitting = Arc::new(Fitting::new(&table, self, ctx)?);
                return pass::run_in(cx, part, fitting.codec.primary(), fitting.clone()).await;
            }

            fill_index::fill_in(cx, part, Fill::of_indexes(&table, &self.index_ids)?).await
        })
    }

    /// The transaction's own descriptors replace the stored ones.
    fn last_step(&self, _job_id: u64, _descriptors: &mut Descriptors) {}

    fn take_back<'a>(&'a self, worker: &'a Worker) -> BoxFuture<'a, SqlResult<TakenBack>> {
        Box::pin(async move {
            let remove = |all: &mut Descriptors| {
                for id in &self.scaffolded_ids {
                    if let Some(table) = all.table(*id) {
                        table.remove_scaffolds(|scaffold| scaffold.job_id == worker.job.id);
                    }
                }
            };
            worker.step_without_wait(&self.scaffolded_ids, remove).await?;
            Ok(TakenBack::Yes)
        })
    }
}

fn own_table(fit: &FitRows) -> SqlResult<TableRef> {
    match fit.tables.iter().find(|table| table.id == fit.table_id).and_then(|table| table.kind.clone()) {
        Some(DescriptorKind::Table(table)) => {
            Ok(TableRef { id: fit.table_id, version: 0, descriptor: Arc::new(table) })
        }
        _ => Err(failure::table_gone(fit.table_id)),
    }
}

fn let_writers_fill(table: &mut TableDescriptor, job_id: u64) {
    let own =
        table.scaffolds.iter_mut().filter(|scaffold| scaffold.job_id == job_id && !scaffold.holds_writers);
    own.flat_map(|scaffold| &mut scaffold.indexes).for_each(|index| index.set_state(ElementState::WriteOnly));
}

async fn check_foreign_key(cx: &Context, part: &Part, fit: &FitRows, constraint_oid: u32) -> SqlResult<()> {
    let mut catalog = (*cx.cache.with_objects(&fit.scaffolded_ids).await?).clone();
    fit.tables.iter().for_each(|table| catalog.put(table.clone()));

    let key = ValidateForeignKey { table_id: fit.table_id, constraint_oid, ..Default::default() };
    foreign_key::check_in(cx, Arc::new(catalog), part, &key).await
}

impl PageWork for Fitting {
    fn page(self: Arc<Self>, _: Db, _: Timestamp, rows: Vec<Row>) -> BoxFuture<'static, SqlResult<()>> {
        Box::pin(async move { rows.iter().try_for_each(|row| self.check(row).map(drop)) })
    }
}
