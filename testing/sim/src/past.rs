//! Reads of a moment ago: what a replica near by says must be what the leaseholder says, and the accounts must add up to what
//! they always do.

use crate::{
    client::{SimClient, cell_key},
    programs::{self, Scans},
};
use kv::{Bytes, Key, Span, Timestamp, timestamp::CLOSED_LAG_NS};
use rand::{RngExt, rngs::StdRng};
use txn::{ScanOptions, TxnError, TxnErrorKind, TxnOptions};

/// Longest time of a read, milliseconds.
const TIMEOUT_MS: u64 = 5_000;

/// The rows of `tables` as of `at`.
async fn read(
    client: &SimClient,
    tables: &[String],
    at: Timestamp,
    follower_read: bool,
) -> Result<Vec<(Key, Bytes)>, TxnError> {
    let txn = client.process.db.begin(TxnOptions {
        start: Some(at),
        follower_read,
        lock_timeout_ms: TIMEOUT_MS,
        statement_timeout_ms: TIMEOUT_MS,
        ..Default::default()
    });
    let mut rows = Vec::new();
    for table in tables {
        let span = Span::new(cell_key(table, 0), cell_key(table, i64::MAX));
        if follower_read && client.scans == Scans::Programs {
            rows.extend(programs::scan(&txn, span).await?);
            continue;
        }

        let mut rest = Some(span);
        while let Some(span) = rest {
            let page = txn.scan(span, ScanOptions { keys_max: 100, ..Default::default() }).await?;
            rows.extend(page.rows.into_iter().map(|r| (r.key, r.value)));
            rest = page.resume;
        }
    }
    Ok(rows)
}

/// Reads `tables` as of a time up to twice the closed timestamp's lag ago, near by and then at the leaseholder. Returns the rows
/// and their time; `None`: somebody did not answer, or the time is gone.
///
/// # Errors
/// The two differ.
pub async fn compare(
    client: &SimClient,
    rng: &mut StdRng,
    tables: &[String],
) -> Result<Option<(Timestamp, Vec<(Key, Bytes)>)>, String> {
    let now = client.process.db.clock().now().to_timestamp();
    let at = now.saturating_sub_ns(rng.random_range(0..2 * CLOSED_LAG_NS));
    let mut seen = Vec::new();
    for follower_read in [true, false] {
        match read(client, tables, at, follower_read).await {
            Ok(rows) => seen.push(rows),
            Err(e) if matches!(e.kind(), TxnErrorKind::Corrupt | TxnErrorKind::Bug) => {
                return Err(format!("{e:?}"));
            }
            Err(_) => return Ok(None),
        }
    }
    let leaseholder = seen.pop().unwrap_or_default();
    let near = seen.pop().unwrap_or_default();
    if near != leaseholder {
        let text = format!("{tables:?} as of {at}: near by {near:?}, at the leaseholder {leaseholder:?}");
        return Err(text);
    }
    Ok(Some((at, near)))
}
