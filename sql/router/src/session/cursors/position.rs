//! Where a cursor stands, and how FETCH and MOVE take it on.
//!
//! The query runs once and only forward. A cursor that can go back keeps the rows that it has read; any other keeps only the last.

use super::own_changes::OwnChanges;
use crate::session::plans::prepared::Suspended;
use datum::Datum;
use planner::parse::cursor::Scroll;
use planner::parse::ddl::FetchCount;
use tables::error::{SqlError, SqlResult, SqlState};

/// A cursor that does not say SCROLL forgets its rows once they take more memory than this.
const SMALL_BYTES_MAX: usize = 16 << 20;

/// Memory that the rows of a cursor WITH HOLD may take after its transaction, the rows that are read ahead, and those that
/// a SCROLL cursor has read.
pub(crate) const HELD_BYTES_MAX: usize = 256 << 20;

/// Memory of a row, an estimate.
pub(crate) fn row_bytes(row: &[Datum]) -> usize {
    datum::value::Extent::of(row).memory_bytes()
}

#[derive(Default)]
pub struct Place {
    pub scroll: Scroll,
    /// The number of the current row; 0 is before the first, and `read + 1` behind the last.
    at: u64,
    read: u64,
    /// Rows that were passed over, because the transaction had changed them.
    skipped: u64,
    /// The query has no further rows.
    pub is_exhausted: bool,
    /// The last rows of those that were read.
    kept: Vec<Vec<Datum>>,
    kept_bytes: usize,
    /// Present while the cursor has rows of tables, and its transaction lasts.
    pub changes: Option<OwnChanges>,
    /// The role under which a cursor's query has started.
    pub role_id: Option<u32>,
}

/// The rows that a FETCH visits, from where the cursor stands.
#[derive(Clone, Copy)]
pub enum Walk {
    Forward(u64),
    Backward(u64),
    /// The row that it stands on.
    Current,
}

impl Place {
    pub fn new(scroll: Scroll, changes: Option<OwnChanges>) -> Place {
        Place { scroll, changes, ..Place::default() }
    }

    /// Goes to where a FETCH begins.
    ///
    /// # Errors
    /// For the client: 55000 if it would go back without SCROLL, and as `go_to`.
    pub async fn begin(
        &mut self,
        mut rest: Option<&mut Suspended>,
        count: FetchCount,
        is_move: bool,
    ) -> SqlResult<Walk> {
        let target = match count {
            FetchCount::All => return Ok(Walk::Forward(u64::MAX)),
            FetchCount::BackwardAll => return self.backward(u64::MAX),
            FetchCount::Forward(0) | FetchCount::Backward(0) | FetchCount::Relative(0) => {
                // PostgreSQL reads the row again, by a step back and one forward.
                if !is_move && self.row().is_some() {
                    self.need_scroll()?;
                }
                return Ok(Walk::Current);
            }
            FetchCount::Forward(n @ 1..) | FetchCount::Backward(n @ ..0) => {
                return Ok(Walk::Forward(n.unsigned_abs()));
            }
            FetchCount::Forward(n) | FetchCount::Backward(n) => return self.backward(n.unsigned_abs()),
            FetchCount::Relative(n) => self.at.saturating_add_signed(n),
            FetchCount::First => 1,
            FetchCount::Absolute(n @ 0..) => n.unsigned_abs(),
            FetchCount::Absolute(n) => self.counted_from_end(rest.as_deref_mut(), n).await?,
            FetchCount::Last => self.counted_from_end(rest.as_deref_mut(), -1).await?,
        };

        if target <= self.at && self.at > 0 {
            self.need_scroll()?;
        }
        self.go_to(rest, target).await?;
        Ok(Walk::Current)
    }

    /// Takes the next step of a walk; gives the row that it comes to, or `None` at the walk's end.
    ///
    /// # Errors
    /// As `go_to`.
    pub async fn step(
        &mut self,
        rest: Option<&mut Suspended>,
        walk: &mut Walk,
    ) -> SqlResult<Option<&[Datum]>> {
        let (target, further) = match *walk {
            Walk::Forward(0) | Walk::Backward(0) => return Ok(None),
            Walk::Forward(n) => (self.at + 1, Walk::Forward(n - 1)),
            Walk::Backward(n) => (self.at.saturating_sub(1), Walk::Backward(n - 1)),
            Walk::Current => (self.at, Walk::Forward(0)),
        };
        *walk = further;
        self.go_to(rest, target).await?;
        Ok(self.row())
    }

    /// The row that it stands on.
    pub fn row(&self) -> Option<&[Datum]> {
        let behind = usize::try_from(self.read.checked_sub(self.at)?).ok()?;
        self.kept.iter().rev().nth(behind).map(Vec::as_slice)
    }

    fn need_scroll(&self) -> SqlResult<()> {
        if self.scroll != Scroll::Never {
            return Ok(());
        }
        Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, "cursor can only scan forward")
            .with_hint("Declare it with SCROLL option to enable backward scan."))
    }

    fn backward(&self, rows: u64) -> SqlResult<Walk> {
        self.need_scroll().map(|()| Walk::Backward(rows))
    }

    /// The number of the row that a negative count means; -1 is the last.
    async fn counted_from_end(&mut self, rest: Option<&mut Suspended>, count: i64) -> SqlResult<u64> {
        self.need_scroll()?;
        self.go_to(rest, u64::MAX).await?;
        self.need_scroll()?; // it may have forgotten its rows on the way
        Ok(self.at.saturating_add_signed(count))
    }

    /// Stops behind the last row if there are fewer than `target`.
    ///
    /// # Errors
    /// As reads; 53200 for more rows than may be kept.
    async fn go_to(&mut self, mut rest: Option<&mut Suspended>, target: u64) -> SqlResult<()> {
        while self.read < target && !self.is_exhausted {
            let row = match rest.as_deref_mut() {
                Some(rest) => self.next_unchanged_row(rest).await?,
                None => None,
            };
            match row {
                Some(row) => self.keep(row)?,
                None => self.is_exhausted = true,
            }
        }
        self.at = target.min(self.read + 1);
        Ok(())
    }

    /// The query skips the rows that have changed before it reads them. This skips those that have changed since.
    async fn next_unchanged_row(&mut self, rest: &mut Suspended) -> SqlResult<Option<Vec<Datum>>> {
        while let Some(row) = rest.next_row().await? {
            let keys = &rest.compiled.plan.cursor_keys;
            if !self.changes.as_ref().map_or(Ok(false), |own| own.skips(keys, &row))? {
                return Ok(Some(row));
            }
            self.skipped += 1;
        }

        let limit_rows = rest.compiled.plan.cursor_keys.limit_rows;
        if self.skipped > 0 && limit_rows.is_some_and(|rows| self.read + self.skipped >= rows) {
            let text =
                "a locking cursor with LIMIT cannot replace rows that were changed after it had read them";
            return Err(
                SqlError::unsupported(text).with_hint("Omit LIMIT, and fetch only as many rows as you need.")
            );
        }
        Ok(None)
    }

    fn keep(&mut self, row: Vec<Datum>) -> SqlResult<()> {
        if self.scroll == Scroll::WhileSmall && self.kept_bytes > SMALL_BYTES_MAX {
            (self.scroll, self.kept, self.kept_bytes) = (Scroll::Never, Vec::new(), 0);
        }
        if self.scroll == Scroll::Never {
            self.kept.clear();
        } else {
            self.kept_bytes += size_of::<Vec<Datum>>() + row_bytes(&row);
        }
        if self.kept_bytes > HELD_BYTES_MAX {
            let text = format!("a SCROLL cursor has read more than {HELD_BYTES_MAX} bytes of rows");
            return Err(SqlError::new(SqlState::OUT_OF_MEMORY, text).with_hint("Declare it without SCROLL."));
        }
        self.kept.push(row);
        self.read += 1;
        Ok(())
    }
}

impl Suspended {
    async fn next_row(&mut self) -> SqlResult<Option<Vec<Datum>>> {
        while self.left.is_empty() {
            let batch = self.source.next().await;
            self.lacks.check()?;
            let Some(mut batch) = batch? else { return Ok(None) };
            batch.reverse();
            self.left = batch;
        }
        Ok(self.left.pop())
    }
}
