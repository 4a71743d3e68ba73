//! A program for scans, and how clients read by it.
//!
//! Its output lists the rows that it was fed. Audits sum that list, and the other workloads judge it as they judge rows, so a row
//! that is lost, fed twice or read at another timestamp is found.

use crate::{columns::Stretches, tally::Tally};
use cell::node::ProgramLimits;
use futures::future::try_join_all;
use kv::{
    Bytes, Key, KvError, Span,
    program::{Appetite, Program, ProgramRun, ProgramRunner, RowRef, columnar::ColumnarRun},
    reply::{Row, ScanReply},
    request::ColumnIds,
    update::{Computed, Update},
};
use prost::Message;
use std::{sync::Arc, time::Duration};
use txn::{ScanOptions, Transaction, TxnError, Values};

/// Tables have few rows here, so pages have fewer.
pub const LIMITS: ProgramLimits = ProgramLimits {
    turns_max: 2,
    first_page_rows: 1,
    page_rows_max: 3,
    answer_time: Duration::from_secs(1),
    answer_scanned_bytes: 1 << 20,
};
/// Of so many cells one answers with rows, as the release before does.
pub const WITHOUT_RUNNER_ONE_IN: usize = 6;
/// What the tally calls answers of several pages.
pub const LONG_ANSWERS: &str = "answers of programs with several pages";
/// Rows after which a run has enough.
const OUTPUT_ROWS: usize = 6;

/// How the workloads scan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scans {
    Rows,
    /// By the program, all parts of a span at once. Single rows are prefetched.
    Programs,
}

/// The runner of the cells.
#[derive(Clone)]
pub struct Lister(pub Tally);

impl ProgramRunner for Lister {
    /// Adds the argument to a counter.
    fn update(&self, update: &Update, row: &[u8]) -> Computed {
        let number = |bytes: &[u8]| bytes.try_into().ok().map(i64::from_be_bytes);
        match (number(row), number(&update.arguments)) {
            (Some(old), Some(added)) => Computed::Value((old + added).to_be_bytes().to_vec().into()),
            _ => Computed::Declined,
        }
    }

    fn start(&self, program: &Program, _: &[u32]) -> Option<Box<dyn ProgramRun>> {
        let (tally, prefers_columns) = (self.0.clone(), program.prefers_columns);
        Some(Box::new(Listing { list: ScanReply::default(), pages: 0, tally, prefers_columns }))
    }
}

struct Listing {
    list: ScanReply,
    pages: usize,
    tally: Tally,
    prefers_columns: bool,
}

impl ProgramRun for Listing {
    fn feed(&mut self, rows: &[RowRef<'_>]) -> Appetite {
        self.list.rows.extend(rows.iter().map(|row| row.to_row()));
        self.pages += 1;
        if self.list.rows.len() < OUTPUT_ROWS { Appetite::More } else { Appetite::Enough }
    }

    fn finish(self: Box<Self>) -> Bytes {
        if self.pages > 1 {
            self.tally.count(LONG_ANSWERS);
        }
        self.list.encode_to_vec().into()
    }

    fn over_columns(&self) -> Option<Arc<dyn ColumnarRun>> {
        if !self.prefers_columns {
            return None;
        }
        Some(Arc::new(Stretches::new(self.tally.clone())))
    }
}

/// The rows of a span, in order.
///
/// # Errors
/// As `Transaction::scan`.
pub async fn scan(txn: &Transaction, span: Span) -> Result<Vec<(Key, Bytes)>, TxnError> {
    scan_by(txn, span, Program::default()).await
}

/// As [`scan`], from columnar copies where there are some.
///
/// # Errors
/// As `Transaction::scan`.
pub async fn scan_columns(txn: &Transaction, span: Span) -> Result<Vec<(Key, Bytes)>, TxnError> {
    scan_by(txn, span, Program { prefers_columns: true, ..Default::default() }).await
}

async fn scan_by(txn: &Transaction, span: Span, program: Program) -> Result<Vec<(Key, Bytes)>, TxnError> {
    let parts = txn.parts(span).await?;
    let rows = try_join_all(parts.into_iter().map(|part| scan_part(txn, part, program.clone()))).await?;
    Ok(rows.into_iter().flatten().map(|row| (row.key, row.value)).collect())
}

async fn scan_part(txn: &Transaction, part: Span, program: Program) -> Result<Vec<Row>, TxnError> {
    let values = Values::Program(ColumnIds::default(), program);
    let (mut rows, mut rest) = (Vec::new(), Some(part));
    while let Some(span) = rest {
        let page = txn.scan(span, ScanOptions { values: values.clone(), ..Default::default() }).await?;
        let listed = ScanReply::decode(page.output.unwrap_or_default());
        rows.extend(listed.map_err(|e| KvError::bug(format!("output of a program: {e}")))?.rows);
        rows.extend(page.rows);
        rest = page.resume;
    }
    Ok(rows)
}
