//! Cells that run a toy program, with a way to disturb them between two pages.

use crate::{bytes, cells::Cells, number, row};
use cell::node::{CellConfig, Evaluate, ProgramLimits};
use futures::{FutureExt, future::BoxFuture};
use kv::{
    BatchReply, BatchRequest, Bytes, KvError, Request, Span,
    program::{Appetite, Program, ProgramRun, ProgramRunner, RowRef},
    request::ColumnIds,
};
use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};
use txn::{Db, ScanOptions, ScanPage, Transaction, TxnError, TxnOptions, Values};

pub const D: u32 = 16;
/// Row `n` has the value `n` at first.
pub const ROWS: u64 = 200;
pub const FIRST_PAGE_ROWS: u64 = 4;
/// The program panics at a row of this value.
pub const POISON: i64 = i64::MIN;
const VERSION: u32 = 1;

/// Count and sum of the values that are not negative.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Total {
    pub count: i64,
    pub sum: i64,
}

impl Total {
    pub fn of(values: impl IntoIterator<Item = u64>) -> Total {
        values.into_iter().fold(Total::default(), |total, value| total.plus(1, value as i64))
    }

    /// Of an answer of the program.
    pub fn of_page(page: &ScanPage) -> Total {
        assert!(page.rows.is_empty(), "rows have come beside the output");
        let output = page.output.as_ref().expect("the program has run");
        Total { count: number(Some(output.slice(..8))), sum: number(Some(output.slice(8..))) }
    }

    pub fn plus(self, count: i64, sum: i64) -> Total {
        Total { count: self.count + count, sum: self.sum + sum }
    }
}

struct Summing {
    total: Total,
    enough: i64,
}

impl ProgramRun for Summing {
    fn feed(&mut self, rows: &[RowRef<'_>]) -> Appetite {
        for value in rows.iter().map(|row| number(Some(row.to_row().value))) {
            assert_ne!(value, POISON, "a secret value");
            if value >= 0 {
                self.total = self.total.plus(1, value);
            }
        }
        if self.total.count < self.enough { Appetite::More } else { Appetite::Enough }
    }

    fn finish(self: Box<Self>) -> Bytes {
        [bytes(self.total.count), bytes(self.total.sum)].concat().into()
    }
}

struct Runner;

impl ProgramRunner for Runner {
    fn start(&self, program: &Program, _: &[u32]) -> Option<Box<dyn ProgramRun>> {
        let run = Summing { total: Total::default(), enough: number(Some(program.code.clone())) };
        (program.version == VERSION).then(|| Box::new(run) as _)
    }
}

/// A program that has enough once it has counted so many rows.
pub fn program(enough: i64) -> Program {
    Program { version: VERSION, code: bytes(enough), prefers_columns: false }
}

pub fn with(program: Program) -> ScanOptions {
    ScanOptions { values: Values::Program(ColumnIds { ids: vec![7] }, program), ..Default::default() }
}

pub fn summing() -> ScanOptions {
    with(program(i64::MAX))
}

pub fn table() -> Span {
    Span::new(row(D, 0), row(D, 1 << 20))
}

/// Scans to the end; returns the total and the number of answers.
pub async fn sum(txn: &Transaction, span: Span, options: ScanOptions) -> Result<(Total, usize), TxnError> {
    let (mut total, mut answers, mut rest) = (Total::default(), 0, Some(span));
    while let Some(span) = rest {
        let page = txn.scan(span, options.clone()).await?;
        let Total { count, sum } = Total::of_page(&page);
        (total, answers, rest) = (total.plus(count, sum), answers + 1, page.resume);
    }
    Ok((total, answers))
}

/// What happens before a page of the table is read, and how many pages pass until then.
type Disturbance = Arc<Mutex<Option<(usize, BoxFuture<'static, ()>)>>>;

struct Disturbed(Arc<dyn Evaluate>, Disturbance);

impl Evaluate for Disturbed {
    fn evaluate(&self, batch: BatchRequest) -> BoxFuture<'_, Result<BatchReply, KvError>> {
        let is_page = batch.iter().any(|r| matches!(r, Request::Scan(scan) if table().overlaps(&scan.span)));
        let due = self.1.lock().take_if(|(pages, _)| {
            *pages -= usize::from(is_page);
            *pages == 0
        });
        Box::pin(async move {
            if let Some((_, disturbance)) = due {
                disturbance.await;
            }
            self.0.evaluate(batch).await
        })
    }
}

pub struct Fixture {
    pub cells: Cells,
    pub db: Db,
    disturbance: Disturbance,
}

impl Fixture {
    pub async fn start() -> Fixture {
        Fixture::start_with(0, |_| {}).await
    }

    pub async fn start_with(max_offset_ns: u64, configure: impl Fn(&mut CellConfig)) -> Fixture {
        let disturbance = Disturbance::default();
        let cells = Cells::start_configured(&[D], max_offset_ns, |config| {
            let (make, disturbance) = (config.evaluator.clone(), disturbance.clone());
            config.evaluator = Arc::new(move |replica, concurrency| {
                Arc::new(Disturbed(make(replica, concurrency), disturbance.clone()))
            });
            config.programs = Some(Arc::new(Runner));
            config.program_limits = ProgramLimits {
                turns_max: 1,
                first_page_rows: FIRST_PAGE_ROWS,
                page_rows_max: 32,
                answer_time: Duration::from_secs(60),
                ..Default::default()
            };
            configure(config);
        })
        .await;

        let fixture = Fixture { db: cells.db(), cells, disturbance };
        fixture.fill(ROWS).await;
        fixture
    }

    pub async fn fill(&self, rows: u64) {
        let txn = self.begin();
        for n in 0..rows {
            txn.put(row(D, n), bytes(n as i64)).await.unwrap();
        }
        txn.commit().await.unwrap();
    }

    pub fn begin(&self) -> Transaction {
        self.db.begin(TxnOptions::default())
    }

    /// Has a cell await `disturbance` before it reads the `page`th page from now.
    pub fn before_page(&self, page: usize, disturbance: impl Future<Output = ()> + Send + 'static) {
        *self.disturbance.lock() = Some((page, disturbance.boxed()));
    }
}
