//! Ranges of terms in an inverted index, as a prefix or a comparison asks for them.
//!
//! The entries of a range are sorted by term first. So they are either read straight through, or taken apart into one list for
//! each term, which can be merged with other lists.

use crate::compiled::entries::Entry;
use crate::error::{SqlError, SqlResult};
use datum::TypeId;
use kv::{Key, Span};
use std::collections::HashSet;
use txn::{ScanOptions, Transaction};

/// A page shows this many entries of a common term before the search skips to the next term.
const PAGE_ROWS: u64 = 256;

/// The entries of one term that have been read.
pub struct Beginning {
    /// What their keys begin with.
    pub prefix: Vec<u8>,
    pub entries: Vec<Entry>,
    /// The term may have more.
    pub is_cut: bool,
}

/// How much of ranges may still be read to find their terms.
pub struct Allowance {
    pub terms: usize,
    pub entries: usize,
}

/// Where the row begins in the key of an entry, whose term begins at `from`.
fn term_end(key: &Key, from: usize) -> SqlResult<usize> {
    let mut rest =
        key.get(from..).ok_or_else(|| SqlError::internal("an entry of an inverted index has no term"))?;
    datum::key::decode(TypeId::BYTEA, &mut rest)?;
    Ok(key.len() - rest.len())
}

/// The terms in a span of the part whose prefix has `part_bytes`. `None`: they exceed the allowance.
///
/// # Errors
/// As reads of the transaction.
pub async fn terms_in(
    txn: &Transaction,
    mut span: Span,
    part_bytes: usize,
    options: &ScanOptions,
    allowance: &mut Allowance,
) -> SqlResult<Option<Vec<Beginning>>> {
    let mut terms: Vec<Beginning> = Vec::new();
    while span.start < span.end {
        let page = txn.scan(span.clone(), ScanOptions { keys_max: PAGE_ROWS, ..options.clone() }).await?;
        let (known, count) = (terms.len(), page.rows.len());
        for row in page.rows {
            if !terms.last().is_some_and(|last| row.key.starts_with(&last.prefix)) {
                let prefix = row.key[..term_end(&row.key, part_bytes)?].to_vec();
                terms.push(Beginning { prefix, entries: Vec::new(), is_cut: false });
            }
            terms.last_mut().expect("one has just been added").entries.push((row.key, row.value));
        }

        let left = allowance.terms.checked_sub(terms.len() - known).zip(allowance.entries.checked_sub(count));
        let Some((terms_left, entries)) = left else { return Ok(None) };
        *allowance = Allowance { terms: terms_left, entries };

        let Some(rest) = page.resume else { break };
        span.start = match terms.last_mut().filter(|last| rest.start.starts_with(&last.prefix)) {
            Some(last) => {
                last.is_cut = true;
                Span::prefix(&last.prefix).end
            }
            None => rest.start,
        };
    }
    Ok(Some(terms))
}

/// Reads spans straight through, and gives one entry for each row.
pub struct Sweep {
    spans: Vec<Span>,
    part_bytes: usize,
    /// The rows so far; `None`: no row has two terms. They count for the statement's memory.
    met: Option<HashSet<Key>>,
}

impl Sweep {
    pub fn of_single_terms(spans: Vec<Span>, part_bytes: usize) -> Sweep {
        Sweep { spans, part_bytes, met: None }
    }

    pub fn new(spans: Vec<Span>, part_bytes: usize) -> Sweep {
        Sweep { spans, part_bytes, met: Some(HashSet::new()) }
    }

    /// Perhaps none; `None` at the end.
    ///
    /// # Errors
    /// As reads of the transaction, and the statement's budget.
    pub async fn next(&mut self, txn: &Transaction, options: ScanOptions) -> SqlResult<Option<Vec<Entry>>> {
        let Some(span) = self.spans.pop() else { return Ok(None) };
        let page = txn.scan(span, options).await?;
        self.spans.extend(page.resume.filter(|rest| rest.start < rest.end));

        let mut entries = Vec::with_capacity(page.rows.len());
        for row in page.rows {
            datum::budget::poll()?;
            let is_new = match &mut self.met {
                // The key may be a slice of a whole page.
                Some(met) => {
                    met.insert(Key::copy_from_slice(&row.key[term_end(&row.key, self.part_bytes)?..]))
                }
                None => true,
            };
            entries.extend(is_new.then_some((row.key, row.value)));
        }
        Ok(Some(entries))
    }
}
