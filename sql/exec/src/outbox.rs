//! A cell's half of a fragment: runs it to its end, and keeps in pages what does not go with the answer.
//!
//! Pages can be read any number of times, so a fragment that reads them may run again in another cell. They are charged to the
//! fragment's memory, and beyond a share of it, or of the process's, they lie in a file, which is made as every other file of a query.

use crate::aggregate::Groups;
use crate::engine::scope;
use crate::memory::PageShare;
use crate::meter::Meter;
use crate::resources::task;
use crate::rows::{Row, RowStream, types};
use crate::scope::Scope;
use crate::{ExecContext, ExecError};
use datafusion_common::Result as DfResult;
use datafusion_execution::TaskContext;
use datafusion_execution::memory_pool::{MemoryConsumer, MemoryReservation};
use datafusion_execution::spill_file::{SpillFile, SpillWriter};
use datum::{Datum, TypeId};
use futures::future::BoxFuture;
use futures::{StreamExt, TryStreamExt, stream};
use planner::distribute::{Fragment, Output};
use planner::program::{Chain, KeyFilter};
use planner::wire::fragment::{self as wire, Answer};
use planner::{Rel, RelKind, Scalar};
use std::fs::File;
use std::io::Write;
use std::os::unix::fs::FileExt;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use tokio::sync::OnceCell;

/// A page ends with the row that fills it.
const PAGE_BYTES: usize = 512 << 10;
/// Pages take one of so many parts of the fragment's memory before they go to disk. They outlive the fragment.
const MEMORY_PARTS: usize = 16;
/// A partial aggregate sends its groups when they take so much, and begins anew.
const GROUPS_BYTES_MAX: usize = 8 << 20;

enum Page {
    Held(Vec<u8>),
    Spilled { offset: u64, len: usize },
}

/// The pages of a complete fragment. Dropping it frees their memory and their file.
pub struct Outbox {
    partitions: Vec<Vec<Page>>,
    file: Option<Arc<dyn SpillFile>>,
    reservation: MemoryReservation,
    share: PageShare,
}

impl Outbox {
    /// Runs a fragment. The answer does not name the outbox yet; the number is that of the rows in all pages.
    ///
    /// # Errors
    /// As `ExecError` says.
    pub fn fill(
        fragment: &Fragment,
        ctx: ExecContext,
    ) -> BoxFuture<'_, Result<(Outbox, Answer, u64), ExecError>> {
        Box::pin(async move {
            let (plan, task) = (Arc::new(fragment.to_plan()), task(&ctx)?);
            let ctes: Arc<[OnceCell<_>]> = plan.ctes.iter().map(|_| OnceCell::new()).collect();
            let scope = scope(&plan, &ctx, Arc::default(), &ctes, &task);

            let mut batches = match &fragment.delivery.output {
                Output::States => states(&fragment.rel, &scope)?,
                Output::Summary(terms) => {
                    crate::summary::states(&fragment.rel, terms, &scope, states_by_programs)?
                }
                Output::Rows | Output::Shuffle { .. } => scope.stream(&fragment.rel)?,
            };
            let (mut packer, mut rows, mut key) = (Packer::new(fragment, &scope), 0, Vec::new());
            while let Some(batch) = batches.try_next().await? {
                for row in &batch {
                    let partition = match &fragment.delivery.output {
                        Output::Shuffle { keys, partitions } => {
                            hash(keys, row, &scope, &mut key)? % partitions
                        }
                        Output::Rows | Output::States | Output::Summary(_) => 0,
                    };
                    packer.push(partition, row).map_err(scope.fail())?;
                }
                rows += batch.len() as u64;
                // The operators below may never wait: let a cancellation through.
                tokio::task::consume_budget().await;
            }
            drop(batches);

            packer.finish().map_err(scope.fail())?;
            let Packer { outbox, mut answer, spilled_bytes, .. } = packer;
            answer.pages = outbox.partitions.iter().map(Vec::len).collect();
            if let Some(profile) = &ctx.profile {
                profile.counters(&fragment.rel).spilled_bytes.fetch_add(spilled_bytes, Relaxed);
                answer.figures = profile.figures();
            }
            Ok((outbox, answer, rows))
        })
    }

    pub fn is_empty(&self) -> bool {
        self.partitions.iter().all(Vec::is_empty)
    }

    fn charge(&mut self, bytes: usize) -> DfResult<()> {
        self.reservation.try_grow(bytes)?;
        self.share.try_grow(bytes).inspect_err(|_| self.reservation.shrink(bytes))
    }

    /// Blocks the thread. `None`: there is no such page, or the disk refuses.
    pub fn page(&self, partition: usize, number: usize) -> Option<Vec<u8>> {
        match self.partitions.get(partition)?.get(number)? {
            Page::Held(page) => Some(page.clone()),
            Page::Spilled { offset, len } => {
                let mut page = vec![0; *len];
                File::open(self.file.as_ref()?.path()?).ok()?.read_exact_at(&mut page, *offset).ok()?;
                Some(page)
            }
        }
    }
}

/// An outbox that is being filled.
struct Packer {
    outbox: Outbox,
    answer: Answer,
    /// What the answer has room for; `None`: it has its page, or takes none.
    first_page_bytes: Option<usize>,
    /// The last page of each partition.
    open: Vec<Vec<u8>>,
    task: Arc<TaskContext>,
    held_bytes_max: usize,
    writer: Option<Box<dyn SpillWriter>>,
    spilled_bytes: u64,
}

impl Packer {
    fn new(fragment: &Fragment, scope: &Scope) -> Packer {
        let (partitions, first_page_bytes) = match fragment.delivery.output {
            Output::Shuffle { partitions, .. } => (partitions, None),
            Output::Rows | Output::States | Output::Summary(_) => {
                (1, Some(fragment.delivery.first_page_bytes))
            }
        };
        let task = scope.run.task.clone();
        let reservation = MemoryConsumer::new("outbox").register(&task.runtime_env().memory_pool);
        Packer {
            outbox: Outbox {
                partitions: (0..partitions).map(|_| Vec::new()).collect(),
                file: None,
                reservation,
                share: PageShare::new(scope.run.ctx.shared_memory.clone()),
            },
            answer: Answer::default(),
            first_page_bytes,
            open: vec![Vec::new(); partitions],
            task,
            held_bytes_max: scope.run.ctx.memory_limit_bytes / MEMORY_PARTS,
            writer: None,
            spilled_bytes: 0,
        }
    }

    fn push(&mut self, partition: usize, row: &[Datum]) -> DfResult<()> {
        wire::put_row(&mut self.open[partition], row);
        if self.open[partition].len() >= self.first_page_bytes.unwrap_or(PAGE_BYTES) {
            self.close(partition)?;
        }
        Ok(())
    }

    fn close(&mut self, partition: usize) -> DfResult<()> {
        let page = std::mem::take(&mut self.open[partition]);
        self.answer.bytes += page.len() as u64;
        if self.first_page_bytes.take().is_some() {
            self.answer.first_page = page;
        } else if !page.is_empty() {
            let page = self.keep(page)?;
            self.outbox.partitions[partition].push(page);
        }
        Ok(())
    }

    fn keep(&mut self, mut page: Vec<u8>) -> DfResult<Page> {
        let disk = self.task.runtime_env().disk_manager.clone();
        if !disk.tmp_files_enabled() || self.outbox.reservation.size() + page.len() <= self.held_bytes_max {
            match self.outbox.charge(page.len()) {
                Ok(()) => {
                    page.shrink_to_fit();
                    return Ok(Page::Held(page));
                }
                Err(error) if !disk.tmp_files_enabled() => return Err(error),
                Err(_) => {}
            }
        }

        let writer = match &mut self.writer {
            Some(writer) => writer,
            None => {
                self.writer.insert(self.outbox.file.insert(disk.create_tmp_file("outbox")?).open_writer()?)
            }
        };
        writer.write_all(&page)?;
        let offset = self.spilled_bytes;
        self.spilled_bytes += page.len() as u64;
        Ok(Page::Spilled { offset, len: page.len() })
    }

    fn finish(&mut self) -> DfResult<()> {
        (0..self.open.len()).try_for_each(|partition| self.close(partition))?;
        if let Some(writer) = &mut self.writer {
            writer.flush()?;
            writer.finish()?;
        }
        Ok(())
    }
}

/// The same in every process for keys that are equal, also if they are integers of different sizes. `key` is a buffer.
fn hash(keys: &[Scalar], row: &[Datum], scope: &Scope, key: &mut Vec<u8>) -> Result<usize, ExecError> {
    key.clear();
    for expr in keys {
        match scope.eval(expr, row)? {
            Datum::Int2(value) => datum::key::encode(key, TypeId::INT8, &Datum::Int8(value.into())),
            Datum::Int4(value) => datum::key::encode(key, TypeId::INT8, &Datum::Int8(value.into())),
            value => datum::key::encode(key, expr.ty().id, &value),
        }
    }
    Ok((KeyFilter::hash_bytes(key) >> 32) as usize)
}

/// As `states`. The cells that have the rows compute them, if they can.
fn states_by_programs(rel: &Rel, scope: &Scope) -> Result<RowStream, ExecError> {
    match Chain::ending_in(rel) {
        Some(chain) => crate::scan::states(&chain, scope),
        None => states(rel, scope),
    }
}

/// Rows of `Groups::into_states` for an aggregate, any number for each group.
fn states(rel: &Rel, scope: &Scope) -> Result<RowStream, ExecError> {
    let aggregate = match &rel.kind {
        RelKind::Aggregate(a) if a.sets.is_none() && a.calls.iter().all(|call| call.can_be_partial()) => a,
        _ => return Err(ExecError::Internal("this fragment has no states of groups".into())),
    };
    let input = scope.lower(&aggregate.input)?.execute(0, scope.run.task.clone()).map_err(scope.fail())?;
    let shared = Arc::new((scope.clone(), aggregate.clone()));

    let states = stream::try_unfold(input.fuse(), move |mut input| {
        let shared = shared.clone();
        async move {
            let (scope, aggregate) = &*shared;
            let mut groups = Groups::new(&aggregate.groups, &aggregate.calls, &types(&aggregate.input));
            let mut has_rows = false;
            while let Some(batch) = input.try_next().await.map_err(scope.fail())? {
                tokio::task::consume_budget().await;
                if batch.num_rows() > 0 {
                    scope.with_env(|env| groups.add(&batch, env))?;
                    has_rows = true;
                }
                if has_rows && groups.size_bytes() >= GROUPS_BYTES_MAX {
                    break;
                }
            }
            let rows: Option<Vec<Row>> = has_rows.then(|| groups.into_states()).transpose()?;
            Ok::<_, ExecError>(rows.map(|rows| (rows, input)))
        }
    });
    Ok(match &scope.run.ctx.profile {
        Some(profile) => Meter::new(profile, rel).count(states.boxed(), Vec::len),
        None => states.boxed(),
    })
}
