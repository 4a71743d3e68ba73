//! The rows of a draft: a transaction converts them itself.
//!
//! Until the upgrade to 0.4 is finished, a draft outlasts its statement, and the old shape stays the truth until the job switches.
//! A transaction that uses the table before then gets a private copy in the
//! new shape, which nobody uses after the commit. Each of its writes also goes to the old shape, as the row that converts into the
//! written one. A write for which no such row is found is refused.

use super::conversion::Conversion;
use crate::compiled::stored::OneTable;
use crate::error::{SqlError, SqlResult};
use catalog::ColumnDescriptor;
use catalog::rewrite::Assignment;
use datum::Datum;
use datum::functions::string_any::quote_ident;
use kv::{Span, reply::Row};
use planner::Scalar;
use planner::bind::conversion::assigned_value;
use std::collections::VecDeque;
use txn::{ScanOptions, Transaction, TxnError, Values};

/// Rows and bytes that one read brings.
const PAGE_ROWS: u64 = 1_000;
const PAGE_BYTES: u64 = 1 << 20;

/// Reads spans one after the other, a page at a time.
pub struct Pages {
    spans: VecDeque<Span>,
    options: ScanOptions,
}

impl Pages {
    pub fn of_rows(spans: impl IntoIterator<Item = Span>) -> Pages {
        let options = ScanOptions { keys_max: PAGE_ROWS, bytes_max: PAGE_BYTES, ..Default::default() };
        Pages { spans: spans.into_iter().collect(), options }
    }

    pub fn of_keys(spans: impl IntoIterator<Item = Span>) -> Pages {
        let mut pages = Pages::of_rows(spans);
        pages.options.values = Values::None;
        pages
    }

    /// Locks the rows that it reads, as a DELETE does.
    pub fn locking(mut self) -> Pages {
        self.options.lock = kv::mvcc::LockStrength::Exclusive;
        self
    }

    /// The next page, which may be empty. After an error the next call goes on with the next span.
    pub async fn next(&mut self, reader: &Transaction) -> Result<Option<Vec<Row>>, TxnError> {
        let Some(span) = self.spans.pop_front() else { return Ok(None) };
        let page = reader.scan(span, self.options.clone()).await?;
        if let Some(rest) = page.resume {
            self.spans.push_front(rest);
        }
        Ok(Some(page.rows))
    }
}

/// Replaces the entries of the new shape by the converted rows of the old one, within a transaction.
///
/// # Errors
/// A row does not convert or violates a constraint; 0A000 for more than `rows_max` rows.
pub async fn copy_rows(txn: &Transaction, conversion: &Conversion, rows_max: usize) -> SqlResult<()> {
    let Conversion { old, new, .. } = conversion;
    let mut stale = Pages::of_keys(new.codec.indexes.iter().flat_map(|index| index.codec.spans()));
    while let Some(page) = stale.next(txn).await? {
        for entry in page {
            txn.delete(entry.key).await?;
        }
    }

    let copied: SqlResult<()> = async {
        let (mut pages, mut count) = (Pages::of_rows(old.codec.primary().spans()), 0);
        while let Some(page) = pages.next(txn).await? {
            count += page.len();
            if count > rows_max {
                return Err(not_before_commit(conversion, &format!("it has more than {rows_max} rows")));
            }
            for stored in page {
                let row =
                    conversion.convert_checked(&old.decode(&stored.key, &stored.value)?, txn.read_ts())?;
                new.codec.insert(txn, &row, &[]).await?;
            }
        }
        Ok(txn.end_statement().await?)
    }
    .await;

    copied.map_err(|error| match &error.0.txn {
        Some(TxnError::ConditionFailed { key, .. }) => {
            let index = new.codec.indexes.iter().find(|index| index.codec.split(key).is_some());
            index.map(|index| new.duplicate(index, Some(key))).unwrap_or(error)
        }
        _ => error,
    })
}

/// 0A000 for a use of a draft that has to wait for the job.
pub fn not_before_commit(conversion: &Conversion, why: &str) -> SqlError {
    let table = &conversion.new.codec.descriptor().name;
    SqlError::unsupported(format!("cannot use table \"{table}\" in the transaction that rewrites it: {why}"))
        .with_hint("Commit the ALTER TABLE first, or run this statement before it.")
}

/// Finds the old row that converts into a new one: it casts the values back, and converts them again to be sure.
pub struct Reversal {
    /// For each column of the old shape, its value over a new row. `None`: the new shape does not give it.
    values: Vec<Option<Scalar>>,
}

impl Reversal {
    pub fn new(Conversion { old, new, .. }: &Conversion) -> Reversal {
        let table = &new.codec.table;
        let cast_back = |column: &ColumnDescriptor| {
            // Routers that do not know a column yet would lose what is written into it.
            let name = quote_ident(&table.descriptor.column(column.id).filter(|_| column.is_public())?.name);
            let ty = column.sql_type();
            [name.to_string(), format!("{name}::{ty}"), format!("{name}::text::{ty}")].into_iter().find_map(
                |sql| {
                    let assignment = Assignment { column: column.clone(), sql };
                    assigned_value(
                        &OneTable(table),
                        &table.descriptor.name,
                        &table.descriptor.columns,
                        &assignment,
                    )
                    .ok()
                },
            )
        };
        Reversal { values: old.codec.descriptor().columns.iter().map(cast_back).collect() }
    }

    /// Reads the old row from which a row of the copy was made.
    pub async fn stored(
        &self,
        txn: &Transaction,
        conversion: &Conversion,
        row: &[Datum],
    ) -> SqlResult<Vec<Datum>> {
        let key = conversion.old.codec.primary().encode_key(&self.cast_back(conversion, row))?;
        let stored =
            txn.get(key.clone()).await?.map(|value| conversion.old.decode(&key, &value)).transpose()?;
        let found = stored.filter(|stored| converts_into(conversion, stored, row));
        found.ok_or_else(|| not_before_commit(conversion, "the primary key of a row has changed"))
    }

    /// The old row to write for `row`. An update passes the `stored` row, whose values stay where the update left them alone.
    pub fn written(
        &self,
        txn: &Transaction,
        conversion: &Conversion,
        row: &[Datum],
        stored: Option<&[Datum]>,
    ) -> SqlResult<Vec<Datum>> {
        let Conversion { old, new, .. } = conversion;
        let mut written = self.cast_back(conversion, row);
        if let Some(stored) = stored {
            let before = conversion.convert(stored)?;
            for (at, column) in old.codec.descriptor().columns.iter().enumerate() {
                if !new.codec.position(column.id).is_ok_and(|new_at| !is_same(&before[new_at], &row[new_at]))
                {
                    written[at] = stored[at].clone();
                }
            }
        }

        let has_key = old.codec.primary().row_key().all(|at| !written[at].is_null());
        if !has_key
            || old.check(&written, txn.read_ts()).is_err()
            || !converts_into(conversion, &written, row)
        {
            return Err(not_before_commit(
                conversion,
                "the new row does not fit the table's former definition",
            ));
        }
        Ok(written)
    }

    /// A value that cannot be cast back becomes NULL.
    fn cast_back(&self, conversion: &Conversion, row: &[Datum]) -> Vec<Datum> {
        let cast =
            |value: &Option<Scalar>| planner::eval(value.as_ref()?, row, &[], &[], conversion.ctx()).ok();
        self.values.iter().map(|value| cast(value).unwrap_or(Datum::Null)).collect()
    }
}

fn converts_into(conversion: &Conversion, old: &[Datum], new: &[Datum]) -> bool {
    conversion.convert(old).is_ok_and(|converted| converted.iter().zip(new).all(|(a, b)| is_same(a, b)))
}

/// Whether two values are stored alike, which is more than equal: 1.0 is not 1.00.
pub fn is_same(a: &Datum, b: &Datum) -> bool {
    let stored = |value| {
        let mut bytes = Vec::new();
        datum::value_format::encode(&mut bytes, value);
        bytes
    };
    stored(a) == stored(b)
}
